/* The paging state: where to go on and how much of the limits is left, nothing of node, shard or
 * schema version, so that any node continues it, also after a restart or a schema change. A client
 * may send anything: every byte is checked.
 *
 *   state = version u8 (1), flags u8, pk lstr, ck lstr, remaining varint, rows of pk already given
 *   varint, [form lstr]
 *
 * The form is there if the page has ended between rows of a view that share a place. */
#include "cql/plan/read/select_priv.h"

#include "cql/data/mutation.h"

enum { PAGE_VERSION = 1 };
enum { PAGE_PARTITION_DONE = 1, PAGE_ROWS_BEGUN = 2, PAGE_LIMITED = 4, PAGE_HAS_FORM = 8 };
enum { PAGE_FLAGS = 15 };

struct bytes page_state_encode(const struct page_state *p, struct arena *a)
{
    struct buf out = buf_in(a);
    buf_reserve(&out, p->position.pk.n + p->position.ck.n + 32);
    buf_u8(&out, PAGE_VERSION);
    buf_u8(&out, (uint8_t)((p->position.partition_done ? PAGE_PARTITION_DONE : 0) |
                           (p->position.rows_begun ? PAGE_ROWS_BEGUN : 0) |
                           (p->limited ? PAGE_LIMITED : 0) | (p->next_form.n ? PAGE_HAS_FORM : 0)));
    buf_lstr(&out, p->position.pk);
    buf_lstr(&out, p->position.rows_begun ? p->position.ck : bytes_str(""));
    buf_varint(&out, p->limited ? p->remaining : 0);
    buf_varint(&out, p->partition_done);
    if (p->next_form.n)
        buf_lstr(&out, p->next_form);
    return buf_bytes(&out);
}

struct bytes select_state_after(const struct table *t, const struct bytes *key, struct arena *a)
{
    struct buf pk = buf_in(a), ck = buf_in(a);
    pk_encode(&pk, key, t->pk_count);
    for (uint16_t i = 0; i < t->ck_count; i++)
        type_key_encode(table_ck(t, i)->type, key[t->pk_count + i], table_ck(t, i)->desc, &ck);
    struct page_state p = {.position = {.set = true,
                                        .pk = buf_bytes(&pk),
                                        .ck = buf_bytes(&ck),
                                        .rows_begun = t->ck_count > 0,
                                        .partition_done = t->ck_count == 0}};
    return page_state_encode(&p, a);
}

/* Is ck the encoding of one clustering key of the table, and nothing after it. It may be one that
 * ends early (cql/schema/compact.h). */
static bool valid_clustering(const struct table *t, struct bytes ck)
{
    struct cur c = cur_of(ck);
    for (uint16_t i = 0; i < t->ck_count && !(i > 0 && cur_at_end(&c)); i++)
        if (type_key_skip(table_ck(t, i)->type, table_ck(t, i)->desc, &c) != OK)
            return false;
    return cur_at_end(&c);
}

static bool valid_pk(const struct table *t, struct bytes pk)
{
    if ((pk.n == 0 && t->kind != TABLE_KIND_VIEW) || pk.n > MUTATION_PK_MAX)
        return false;
    struct bytes small[16];
    /* Checked again when rows of it are decoded */
    if (t->pk_count > 16)
        return true;
    return pk_decode(pk, t->pk_count, small);
}

err_t page_state_decode(struct bytes b, const struct table *t, struct page_state *out,
                        struct fail *fail)
{
    struct cur c = cur_of(b);
    *out = (struct page_state){0};
    uint8_t version = cur_u8(&c), flags = cur_u8(&c);
    out->position.set = true;
    out->position.pk = cur_lstr(&c);
    out->position.ck = cur_lstr(&c);
    out->position.partition_done = flags & PAGE_PARTITION_DONE;
    out->position.rows_begun = flags & PAGE_ROWS_BEGUN;
    out->limited = flags & PAGE_LIMITED;
    out->remaining = cur_varint(&c);
    out->partition_done = cur_varint(&c);
    out->next_form = flags & PAGE_HAS_FORM ? cur_lstr(&c) : BYTES_NULL;
    bool good =
        cur_ok(&c) && cur_at_end(&c) && version == PAGE_VERSION && (flags & ~PAGE_FLAGS) == 0;
    good = good && valid_pk(t, out->position.pk);
    good = good && (!out->position.rows_begun || valid_clustering(t, out->position.ck));
    good = good && (!(flags & PAGE_HAS_FORM) || t->kind == TABLE_KIND_VIEW);
    good = good && out->remaining <= INT32_MAX && out->partition_done <= INT32_MAX;
    if (!good)
        return fail_set(fail, ERR_PROTOCOL, "Invalid value for the paging state");
    return OK;
}

err_t select_state_key(const struct table *t, struct bytes state, struct arena *a,
                       struct bytes *key_out)
{
    struct page_state p;
    struct fail fail = {.arena = a};
    if (page_state_decode(state, t, &p, &fail) != OK ||
        !pk_decode(p.position.pk, t->pk_count, key_out))
        return ERR_CORRUPT;
    struct cur ck = cur_of(p.position.ck);
    for (uint16_t i = 0; i < t->ck_count; i++) {
        struct bytes *value = &key_out[t->pk_count + i];
        *value = BYTES_NULL;
        if (!p.position.partition_done)
            TRY(type_key_decode(table_ck(t, i)->type, table_ck(t, i)->desc, &ck, a, value));
    }
    return OK;
}

/* True if the next page can begin at the position instead of behind the last row. That is not so
 * where the run counts the rows of a partition, or may still owe a row for its static columns. A
 * chunk may also end at the bound of a range tombstone, which is no row's key. */
static bool can_resume_at(const struct select_run *r, const struct read_position *at)
{
    const struct table *t = r->select->table;
    if (t->static_count || r->select->distinct || r->per_partition != UINT64_MAX)
        return false;
    if (at->partition_done)
        return !r->position.set || !bytes_equal(r->position.pk, at->pk);
    return at->rows_begun && valid_clustering(t, at->ck);
}

bool select_end_among_dead(struct select_run *r, const struct read_position *passed,
                           bool may_be_empty)
{
    if (!select_may_be_short(r) || r->select->post_order || r->rank || r->view_read ||
        (r->emitted == 0 && !may_be_empty))
        return false;
    if (can_resume_at(r, passed)) {
        r->position = *passed;
        r->position.pk = arena_dup(r->env->arena, passed->pk);
        r->position.ck = arena_dup(r->env->arena, passed->ck);
        r->partition_emitted = 0;
    } else if (r->emitted == 0 || !r->position.rows_begun) {
        return false;
    }
    r->page_full = true;
    return true;
}
