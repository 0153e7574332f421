/* A cursor over the entries that an index has for one condition, in the order of the rows (see
 * find.h). It merges two lists: the entries of the condition's term, and those of TERM_ANY. Where
 * there are many terms, find_terms.c makes one list of theirs. */
#include "storage/index/find.h"

#include "cql/base/order.h"

/* A page after a skip that has left out most of the page before. */
enum { HITS_FEW = 4 };
/* Entries of many terms that are put in order at a time: at first, at last, and how that grows. */
enum { MANY_MIN = 128, MANY_FIRST_MAX = 4096, MANY_MAX = 32768, MANY_GROWTH = 8 };

err_t find_read_entries(struct store *s, const struct index *x, int64_t now_s,
                        const struct slice *slices, size_t slices_count, struct read_position *pos,
                        const struct read_budget *budget, struct arena *a, struct buf *out,
                        bool *more, struct read_sources *met)
{
    struct bytes key = bytes_str("");
    struct read_command cmd = {.table = x->entries,
                               .now_s = now_s,
                               .keys = &key,
                               .keys_count = 1,
                               .slices = slices,
                               .slices_count = slices_count,
                               .bodies_unneeded = true};
    uint64_t seq, before = met->rows_read;
    out->n = 0;
    err_t err = store_read_sources(s, met, &cmd, pos, budget, a, out, more, &seq);
    s->index_entries_read += met->rows_read - before;
    return err;
}

/* --- One list --------------------------------------------------------------------------------- */

/* All entries of the terms are looked at each time, so more and more are kept where the first ones
 * name too few rows. */
static err_t read_many(const struct hits *h, struct entries_list *l, bool *more)
{
    uint8_t end[11]; /* behind the last token */
    struct terms_search s = h->of;
    int64_t last = s.cmd->end_exclusive ? s.cmd->end.value - 1 : s.cmd->end.value;
    memset(end, 0xFF, sizeof end);
    if (last < INT64_MAX)
        token_store((struct token){last + 1}, end);
    s.from = buf_bytes(&l->from);
    s.to = bytes_of(end, last < INT64_MAX ? 8 : sizeof end);
    TRY(find_terms(&s, l->wanted, &l->page, more));
    l->wanted *= l->wanted < MANY_MAX ? MANY_GROWTH : 1;
    return OK;
}

static err_t read_term(const struct hits *h, struct entries_list *l, bool *more)
{
    struct read_sources met = {0};
    struct read_position pos = {0};
    arena_reset(&l->arena);
    struct buf lower = buf_in(&l->arena);
    buf_put_bytes(&lower, l->term);
    buf_put_bytes(&lower, buf_bytes(&l->from));
    struct slice slice = {buf_bytes(&lower), terms_alike(l->term, &l->arena).upper};
    struct read_budget budget = {.rows_max = l->wanted,
                                 .bytes_max = SIZE_MAX,
                                 .scanned_max = UINT32_MAX,
                                 .leaves_cold = h->of.leaves_cold};
    l->wanted = (uint32_t)min_u64(4 * l->wanted, HITS_MAX);
    return find_read_entries(h->of.store, h->of.index, h->of.cmd->now_s, &slice, 1, &pos, &budget,
                             &l->arena, &l->page, more, &met);
}

/* Reads the entries from l->from on. */
static err_t read_page(const struct hits *h, struct entries_list *l)
{
    struct bytes key;
    bool more;
    TRY(l->of_many ? read_many(h, l, &more) : read_term(h, l, &more));
    struct result_iter it = result_iter(buf_bytes(&l->page));
    if (!result_next(&it, &key, &l->ops))
        l->ops = cur_of(bytes_str(""));
    l->at_end = !more;
    l->uses = 0;
    return OK;
}

/* Moves to the next entry of the page, if there is one. */
static err_t next_in_page(struct hits *h, struct entries_list *l)
{
    struct op op = {.kind = OP_END};
    if (!cur_at_end(&l->ops))
        TRY(op_next(&l->ops, &op));
    l->has_hit = op.kind == OP_ROW;
    if (!l->has_hit)
        return OK;
    l->rest = bytes_skip(op.ck, l->term.n);
    h->count++;
    if (entry_read(l->rest, &l->hit.token, &l->hit.pk, &l->hit.ck) == OK)
        return OK;
    store_rebuild_index(h->of.store, h->of.index->slot);
    return ERR_CORRUPT;
}

static err_t list_next(struct hits *h, struct entries_list *l)
{
    TRY(next_in_page(h, l));
    if (l->has_hit || l->at_end)
        return OK;
    l->from.n = 0;
    buf_put_bytes(&l->from, l->rest);
    buf_u8(&l->from, 0);
    TRY(read_page(h, l));
    return next_in_page(h, l);
}

static err_t list_seek(struct hits *h, struct entries_list *l, const struct hit *to)
{
    l->from.n = 0;
    if (bytes_is_null(to->pk))
        token_store(to->token, buf_extend(&l->from, 8));
    else
        entry_put_rest(&l->from, to->token, to->pk, to->ck);
    TRY(read_page(h, l));
    return next_in_page(h, l);
}

static int hit_compare(const struct hit *a, const struct hit *b)
{
    int c = partition_compare(a->token, a->pk, b->token, b->pk);
    return c ? c : bytes_compare(a->ck, b->ck);
}

/* Pages grow as long as each serves several skips. */
static err_t list_skip_to(struct hits *h, struct entries_list *l, const struct hit *to)
{
    if (!l->has_hit || hit_compare(&l->hit, to) >= 0)
        return OK;
    l->uses++;
    do
        TRY(next_in_page(h, l));
    while (l->has_hit && hit_compare(&l->hit, to) < 0);
    if (l->has_hit || l->at_end)
        return OK;
    if (l->uses <= 2 && !l->of_many)
        l->wanted = HITS_FEW;
    return list_seek(h, l, to);
}

static bool list_has(const struct entries_list *l, const struct hit *row)
{
    return l->has_hit && l->hit.token.value == row->token.value &&
           bytes_equal(l->hit.pk, row->pk) && (l->hit.ck.n == 0 || bytes_equal(l->hit.ck, row->ck));
}

/* --- Both ------------------------------------------------------------------------------------- */

void hits_init(struct hits *h, const struct terms_search *of, uint32_t rows_max)
{
    bool of_many = of->find->ranges_count > 0;
    uint32_t many = (uint32_t)min_u64(max_u64(rows_max, MANY_MIN), MANY_FIRST_MAX);
    uint32_t few = (uint32_t)min_u64((uint64_t)rows_max + 1, HITS_FIRST);
    *h = (struct hits){.of = *of,
                       .lists = {{.term = of_many ? bytes_str("") : of->find->term,
                                  .of_many = of_many,
                                  .wanted = of_many ? many : few},
                                 {.term = TERM_ANY, .wanted = HITS_FIRST}}};
    for (int i = 0; i < 2; i++)
        arena_init(&h->lists[i].arena, 0);
}

void hits_free(struct hits *h)
{
    for (int i = 0; i < 2; i++) {
        buf_free(&h->lists[i].from);
        buf_free(&h->lists[i].page);
        arena_free(&h->lists[i].arena);
    }
}

err_t hits_seek(struct hits *h, const struct hit *to)
{
    TRY(list_seek(h, &h->lists[0], to));
    return list_seek(h, &h->lists[1], to);
}

const struct hit *hits_first(const struct hits *h)
{
    const struct entries_list *a = &h->lists[0], *b = &h->lists[1];
    if (!a->has_hit || !b->has_hit)
        return a->has_hit ? &a->hit : b->has_hit ? &b->hit : NULL;
    return hit_compare(&a->hit, &b->hit) <= 0 ? &a->hit : &b->hit;
}

err_t hits_next(struct hits *h)
{
    const struct hit *first = hits_first(h);
    struct entries_list *l = &h->lists[first != &h->lists[0].hit];
    struct entries_list *other = &h->lists[first == &h->lists[0].hit];
    if (other->has_hit && hit_compare(&other->hit, first) == 0)
        TRY(list_next(h, other));
    return list_next(h, l);
}

err_t hits_skip(struct hits *h, const struct hit *row)
{
    struct hit partition = {row->token, row->pk, bytes_str("")};
    for (struct entries_list *l = h->lists; l < h->lists + 2; l++) {
        TRY(list_skip_to(h, l, &partition));
        if (row->ck.n && !list_has(l, row))
            TRY(list_skip_to(h, l, row));
    }
    return OK;
}

err_t hits_leave(struct hits *h, const struct hit *row)
{
    struct hit behind = {row->token, row->pk, bytes_str("\xFF")};
    TRY(list_skip_to(h, &h->lists[0], &behind));
    return list_skip_to(h, &h->lists[1], &behind);
}

bool hits_have(const struct hits *h, const struct hit *row)
{
    return list_has(&h->lists[0], row) || list_has(&h->lists[1], row);
}

bool hits_last_read(const struct hits *h, struct hit *out)
{
    const struct entries_list *l = &h->lists[0];
    struct cur ops = l->ops;
    struct op op, last = {0};
    if (l->of_many || l->at_end || !l->has_hit)
        return false;
    while (op_next(&ops, &op) == OK && op.kind == OP_ROW)
        last = op;
    return last.kind == OP_ROW &&
           entry_read(bytes_skip(last.ck, l->term.n), &out->token, &out->pk, &out->ck) == OK;
}
