/* See entries.h. */
#include "storage/index/entries.h"

#include "storage/catalogue.h"
#include "storage/level/entry_scan.h"
#include "storage/repair_view.h"

#include <stdlib.h>

/* A row with a marker of the time 0, and nothing else. */
static const uint8_t stored_entry[] = {ROW_MARKER, 0, 0};

/* Bytes of entries that a mutation may put into memory for each of its own, as each entry repeats
 * the partition key. */
enum { ENTRIES_SCALE = 16 };

/* --- In memory -------------------------------------------------------------------------------- */

static err_t put_in_memory(struct memtable *m, const struct index *x, struct bytes entry,
                           struct bytes body, struct buf *scratch)
{
    const struct table *t = x->entries;
    scratch->n = 0;
    op_put_row(scratch, entry, body);
    struct mutation w = {.table_id = t->id,
                         .incarnation = t->incarnation,
                         .token = token_of_key(bytes_str("")),
                         .pk = bytes_str(""),
                         .ops = buf_bytes(scratch)};
    return memtable_apply(m, t, &w, 0);
}

static err_t put_living(struct memtable *m, const struct index *x, struct bytes entry,
                        uint64_t *clock, struct buf *scratch)
{
    uint8_t space[64];
    struct buf body = {.p = space, .cap = sizeof space};
    struct row_builder b;
    int64_t at = (int64_t)++ * clock;
    row_begin(&b, &body, at, (struct liveness){at, 0, LOCAL_DELETION_NEVER, NULL}, DELETION_NONE);
    return put_in_memory(m, x, entry, buf_bytes(&body), scratch);
}

err_t entries_bury(struct memtable *m, const struct index *x, struct bytes term, struct bytes pk,
                   struct bytes ck, uint64_t *clock)
{
    uint8_t space[64];
    struct buf body = {.p = space, .cap = sizeof space}, entry = {0}, scratch = {0};
    struct row_builder b;
    int64_t at = (int64_t)++ * clock;
    row_begin(&b, &body, at, LIVENESS_NONE, (struct deletion){at, 0});
    entry_put(&entry, x, term, token_of_key(pk), pk, ck);
    err_t err = put_in_memory(m, x, buf_bytes(&entry), buf_bytes(&body), &scratch);
    buf_free(&entry);
    buf_free(&scratch);
    return err;
}

err_t entries_of_mutation(struct memtable *m, const struct table *t, const struct mutation *write,
                          uint64_t *clock)
{
    struct arena a;
    struct buf entry = {0}, scratch = {0};
    struct cur c = cur_of(write->ops);
    struct op op;
    err_t err;
    arena_init(&a, 0);
    size_t bytes = 0, bytes_max = TERMS_BYTES_MAX + ENTRIES_SCALE * write->ops.n;
    while ((err = op_next(&c, &op)) == OK && op.kind != OP_END && bytes <= bytes_max) {
        if (op.kind != OP_ROW && op.kind != OP_STATIC_ROW)
            continue;
        struct bytes ck = op.kind == OP_ROW ? op.ck : bytes_str("");
        for (size_t i = 0; i < t->lists_count && err == OK; i++) {
            const struct index *x = &t->indexes[i];
            struct terms terms;
            /* What cannot be taken apart is found by no condition either. */
            if (terms_of_row(t, x, write->pk, op.kind == OP_STATIC_ROW, ck, op.body, &a, &terms) !=
                OK)
                continue;
            for (size_t k = 0; k < terms.count && err == OK; k++) {
                entry.n = 0;
                entry_put(&entry, x, terms.items[k], write->token, write->pk, ck);
                err = put_living(m, x, buf_bytes(&entry), clock, &scratch);
                bytes += entry.n;
            }
        }
        arena_reset(&a);
    }
    /* Too many: every search looks at the whole partition instead. */
    for (size_t i = 0; i < t->lists_count && err == OK && bytes > bytes_max; i++) {
        entry.n = 0;
        entry_put(&entry, &t->indexes[i], TERM_ANY, write->token, write->pk, bytes_str(""));
        err = put_living(m, &t->indexes[i], buf_bytes(&entry), clock, &scratch);
    }
    buf_free(&entry);
    buf_free(&scratch);
    arena_free(&a);
    return err;
}

/* --- In the level ----------------------------------------------------------------------------- */

static err_t make_record(struct catalogue *tables, const struct table *t, bool is_fresh,
                         struct level_table **out)
{
    struct level_table r = {.slot = t->slot,
                            .id = t->id,
                            .incarnation = t->incarnation,
                            .tree_leaves = is_fresh ? TREE_LEAVES : 0};
    if (!catalogue_find_room(tables, &r.kv_slot))
        return ERR_FULL;
    catalogue_set(tables, &r);
    *out = catalogue_find(tables, t->slot);
    return OK;
}

static err_t begin_index(struct entries_writer *e, struct kv_txn *txn, struct catalogue *tables,
                         const struct index *x, const struct level_setup *setup,
                         const bool *is_fresh)
{
    struct level_table *r = catalogue_record(tables, x->entries);
    if (r == NULL && is_fresh == NULL)
        return OK;
    if (r == NULL)
        TRY(make_record(tables, x->entries, *is_fresh, &r));
    struct entries_of_index *o = &e->indexes[e->count];
    bool found;
    *o = (struct entries_of_index){.index = x};
    TRY(kv_slot_create(txn, r->kv_slot));
    e->count++;
    TRY(level_writer_begin(&o->writer, txn, r, setup));
    return level_prefix_find(&o->writer.view, token_of_key(bytes_str("")), bytes_str(""),
                             &o->prefix, &found);
}

err_t entries_open(struct entries_writer *e, struct kv_txn *txn, struct catalogue *tables,
                   const struct table *t, const struct level_setup *setup, const bool *is_fresh)
{
    *e = (struct entries_writer){.table = t};
    arena_init(&e->arena, 0);
    e->indexes = xcalloc(t->lists_count + 1, sizeof *e->indexes);
    err_t err = OK;
    for (size_t i = 0; i < t->lists_count && err == OK; i++)
        if (!index_is_of_vectors(t, &t->indexes[i]))
            err = begin_index(e, txn, tables, &t->indexes[i], setup, is_fresh);
    return err == OK ? OK : entries_close(e, err);
}

static void note(struct entries_writer *e, struct entries_of_index *of, struct bytes term,
                 struct bytes ck, bool is_new)
{
    if (e->changes_count == e->changes_cap) {
        e->changes_cap = e->changes_cap ? 2 * e->changes_cap : 16;
        e->changes = xrealloc(e->changes, e->changes_cap * sizeof *e->changes);
    }
    struct buf entry = buf_in(&e->arena);
    entry_put(&entry, of->index, term, e->token, e->pk, ck);
    e->changes[e->changes_count++] = (struct entry_change){of, buf_bytes(&entry), is_new};
}

err_t entries_note(struct entries_writer *e, enum level_kind kind, struct bytes ck,
                   struct bytes stored, struct bytes body)
{
    if (bytes_equal(stored, body))
        return OK;
    bool is_static = kind == LEVEL_STATIC;
    if (is_static)
        ck = bytes_str("");
    for (size_t i = 0; i < e->count; i++) {
        struct entries_of_index *of = &e->indexes[i];
        struct terms was, is;
        if (terms_of_row(e->table, of->index, e->pk, is_static, ck, stored, &e->arena, &was) != OK)
            was.count = 0;
        if (terms_of_row(e->table, of->index, e->pk, is_static, ck, body, &e->arena, &is) != OK)
            is.count = 0;
        for (size_t a = 0, b = 0; a < was.count || b < is.count;) {
            int order = a == was.count  ? 1
                        : b == is.count ? -1
                                        : bytes_compare(was.items[a], is.items[b]);
            if (order)
                note(e, of, order < 0 ? was.items[a] : is.items[b], ck, order > 0);
            a += order <= 0;
            b += order >= 0;
        }
    }
    return OK;
}

err_t entries_check(struct entries_writer *e, enum level_kind kind, struct bytes ck,
                    struct bytes body)
{
    bool is_static = kind == LEVEL_STATIC;
    if (is_static)
        ck = bytes_str("");
    for (size_t i = 0; i < e->count; i++) {
        struct entries_of_index *of = &e->indexes[i];
        struct terms terms;
        if (terms_of_row(e->table, of->index, e->pk, is_static, ck, body, &e->arena, &terms) != OK)
            terms.count = 0;
        for (size_t k = 0; k < terms.count; k++) {
            struct buf entry = buf_in(&e->arena);
            struct bytes payload;
            entry_put(&entry, of->index, terms.items[k], e->token, e->pk, ck);
            err_t err =
                level_get(&of->writer.view, &of->prefix, LEVEL_ROW, buf_bytes(&entry), &payload);
            if (err == ERR_NOT_FOUND || err == ERR_CORRUPT)
                e->lacking = of->index->slot;
            else if (err != OK)
                return err;
        }
    }
    arena_reset(&e->arena);
    return OK;
}

/* An entry that is damaged stays so, and whoever searches through it looks at all rows. */
static err_t write_change(struct entry_change *c)
{
    struct level_writer *w = &c->of->writer;
    struct bytes payload;
    err_t err = level_get(&w->view, &c->of->prefix, LEVEL_ROW, c->entry, &payload);
    if (err == ERR_NOT_FOUND && c->is_new)
        return level_put(w, &c->of->prefix, LEVEL_ROW, c->entry,
                         bytes_of(stored_entry, sizeof stored_entry), true, false);
    if (err == OK && !c->is_new)
        return level_del(w, &c->of->prefix, LEVEL_ROW, c->entry);
    return err == ERR_NOT_FOUND || err == ERR_CORRUPT ? OK : err;
}

err_t entries_write(struct entries_writer *e)
{
    err_t err = OK;
    for (size_t i = 0; i < e->changes_count && err == OK; i++)
        err = write_change(&e->changes[i]);
    e->puts += e->changes_count;
    e->changes_count = 0;
    arena_reset(&e->arena);
    return err;
}

err_t entries_close(struct entries_writer *e, err_t err)
{
    for (size_t i = 0; i < e->count; i++) {
        struct level_writer *w = &e->indexes[i].writer;
        struct kv_txn *txn = w->view.map.txn;
        err = level_writer_end(w, err);
        if (err == OK)
            err = level_table_put(txn, w->table);
    }
    free(e->indexes);
    free(e->changes);
    arena_free(&e->arena);
    *e = (struct entries_writer){0};
    return err;
}

/* --- Building --------------------------------------------------------------------------------- */

bool entries_are_built(const struct catalogue *tables, const struct index *x)
{
    if (index_is_of_vectors(x->entries->base, x))
        return true;
    const struct level_table *r = catalogue_record(tables, x->entries);
    return r ? r->tree_leaves == TREE_LEAVES : catalogue_record(tables, x->entries->base) == NULL;
}

const struct table *entries_find_unbuilt(const struct catalogue *tables,
                                         const struct schema *schema)
{
    for (uint32_t i = 0; i < tables->cap; i++) {
        const struct level_table *r = tables->by_slot[i];
        const struct table *t = r ? schema_table_by_id(schema, &r->id) : NULL;
        for (size_t k = 0; t && k < t->lists_count; k++)
            if (!entries_are_built(tables, &t->indexes[k]))
                return t;
    }
    return NULL;
}

void entries_build_free(struct entries_build *b)
{
    buf_free(&b->pk);
    buf_free(&b->ck);
}

static void remember(struct entries_build *b, const struct scan_entry *e)
{
    b->in_leaf = true;
    b->token = e->token;
    b->kind = e->kind;
    b->pk.n = b->ck.n = 0;
    buf_put_bytes(&b->pk, e->pk);
    buf_put_bytes(&b->ck, e->ck);
}

/* Goes over the stored rows from where b stands. *done: to their end. */
static err_t build_some(struct entries_build *b, struct entries_writer *e,
                        const struct level_view *rows, uint64_t work_max, bool *done)
{
    struct entry_scan scan = {0};
    struct scan_entry x;
    err_t err;
    if (b->in_leaf)
        entry_scan_resume(&scan, rows, b->token, buf_bytes(&b->pk), b->kind, buf_bytes(&b->ck),
                          TOKEN_MAX);
    else
        entry_scan_begin(&scan, rows, tree_leaf_after(b->leaf), TOKEN_MAX);
    for (uint64_t work = 0; (err = entry_scan_next(&scan, &x)) == OK; work++) {
        b->leaf = tree_leaf(x.token);
        if (x.state == SCAN_GOOD && (x.kind == LEVEL_ROW || x.kind == LEVEL_STATIC)) {
            entries_partition(e, x.token, x.pk);
            err = entries_note(e, x.kind, x.ck, BYTES_NULL, x.payload);
            if (err == OK)
                err = entries_write(e);
        }
        if (err != OK)
            break;
        if (work + e->puts >= work_max && x.state != SCAN_NAMELESS) {
            remember(b, &x);
            break;
        }
    }
    entry_scan_end(&scan);
    *done = err == ERR_NOT_FOUND;
    return *done ? OK : err;
}

err_t entries_build(struct entries_build *b, struct kv_txn *txn, struct catalogue *tables,
                    const struct table *t, const struct level_setup *setup, uint64_t work_max)
{
    struct entries_writer e;
    struct level_writer rows = {0};
    struct level_table *stored = catalogue_record(tables, t);
    bool is_fresh = stored == NULL, done = is_fresh;
    if (!uuid_equal(&b->table_id, &t->id))
        b->in_leaf = false;
    b->table_id = t->id;
    TRY(entries_open(&e, txn, tables, t, setup, &is_fresh));
    uint32_t least = TREE_LEAVES;
    for (size_t i = 0; i < e.count; i++)
        if (e.indexes[i].writer.table->tree_leaves < least)
            least = e.indexes[i].writer.table->tree_leaves;
    if (!b->in_leaf || b->leaf != least) {
        b->in_leaf = false;
        b->leaf = least;
    }
    err_t err = OK;
    if (!is_fresh)
        err = level_writer_begin(&rows, txn, stored, setup);
    if (err == OK && !is_fresh)
        err = build_some(b, &e, &rows.view, work_max, &done);
    if (!is_fresh)
        err = level_writer_end(&rows, err);
    if (err == OK && rows.puts)
        err = level_table_put(txn, stored);
    for (size_t i = 0; i < e.count && err == OK; i++) {
        struct level_table *r = e.indexes[i].writer.table;
        if (done || r->tree_leaves < b->leaf)
            r->tree_leaves = done ? TREE_LEAVES : b->leaf;
    }
    return entries_close(&e, err);
}
