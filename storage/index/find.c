/* The search in a store's indexes (entries.h).
 *
 * A search goes over two lists of entries, those with the term and those with TERM_ANY, in the
 * order of the rows; where there are many terms find_terms.c makes one list of theirs. It reads
 * each row that they name, from all sources, as any read does: an entry may be stale, but
 * no row lacks one. */
#include "storage/index/find.h"

#include <stdlib.h>

enum { HITS_FIRST = 16, HITS_MAX = 256 };
/* What the row of an entry costs, in rows that are read one after another. */
enum { ROWS_OF_HIT = 8 };
/* Entries of many terms that are put in order at a time: at first, at last, and how that grows. */
enum { MANY_MIN = 128, MANY_FIRST_MAX = 4096, MANY_MAX = 32768, MANY_GROWTH = 8 };

/* --- A list of entries ------------------------------------------------------------------------ */

struct hit {
    struct token token;
    struct bytes pk, ck; /* ck empty: the whole partition */
};

struct entries_list {
    struct bytes term;
    bool of_many; /* terms: then it has none, and its entries are without theirs */
    /* Where to go on: the rest of an entry, behind the term. */
    struct buf from;
    bool at_end;
    uint32_t wanted;
    struct buf page;
    struct cur ops;
    bool has_hit;
    struct hit hit;
    struct arena arena; /* of the hits of a page */
};

struct search {
    struct store *store;
    const struct read_command *cmd;
    const struct index *index;
    struct read_position *pos;
    const struct read_budget *budget;
    struct arena *arena;
    struct buf *out;
    size_t out_start;
    uint64_t seq_used;
    struct read_sources rows;
    uint64_t hits;
    bool by_term; /* all entries of the partition in hand are of the term */
    /* The key of the last partition that is done, if there is one. */
    bool has_done;
    struct buf done_pk;
    struct entries_list lists[2];
    /* Clustering keys of the partition in hand, and the slices to read. */
    struct bytes cks[HITS_MAX];
    struct slice slices[HITS_MAX];
    struct arena partition;
};

static void begin_page(struct entries_list *l)
{
    struct result_iter it = result_iter(buf_bytes(&l->page));
    struct bytes key;
    if (!result_next(&it, &key, &l->ops))
        l->ops = cur_of(bytes_str(""));
}

/* Does so where they are of many terms. All of these are looked at each time, so more and more are
 * kept where the first ones name too few rows. */
static err_t read_many(struct search *x, struct entries_list *l)
{
    uint8_t end[11]; /* behind the last token */
    bool more;
    const struct read_command *cmd = x->cmd;
    int64_t last = cmd->end_exclusive ? cmd->end.value - 1 : cmd->end.value;
    memset(end, 0xFF, sizeof end);
    if (last < INT64_MAX)
        token_store((struct token){last + 1}, end);
    struct terms_search s = {.store = x->store,
                             .table = cmd->table,
                             .index = x->index,
                             .find = cmd->find,
                             .now_s = cmd->now_s,
                             .from = buf_bytes(&l->from),
                             .to = bytes_of(end, last < INT64_MAX ? 8 : sizeof end),
                             .leaves_cold = x->budget->leaves_cold};
    TRY(find_terms(&s, l->wanted, &l->page, &more));
    l->wanted *= l->wanted < MANY_MAX ? MANY_GROWTH : 1;
    l->at_end = !more;
    begin_page(l);
    return OK;
}

/* Reads the next entries of a list. */
static err_t read_page(struct search *x, struct entries_list *l)
{
    if (l->of_many)
        return read_many(x, l);
    struct read_sources sources = {0};
    struct buf lower = buf_in(&l->arena), upper = buf_in(&l->arena);
    uint64_t seq;
    bool more;
    l->page.n = 0;
    arena_reset(&l->arena);
    buf_put_bytes(&lower, l->term);
    buf_put_bytes(&lower, buf_bytes(&l->from));
    buf_put_bytes(&upper, l->term);
    memset(buf_extend(&upper, 9), 0xFF, 9); /* behind every token */
    struct bytes key = bytes_str("");
    struct slice slice = {buf_bytes(&lower), buf_bytes(&upper)};
    struct read_command cmd = {.table = x->index->entries,
                               .now_s = x->cmd->now_s,
                               .keys = &key,
                               .keys_count = 1,
                               .slices = &slice,
                               .slices_count = 1,
                               .bodies_unneeded = true};
    struct read_budget budget = {.rows_max = l->wanted,
                                 .bytes_max = SIZE_MAX,
                                 .scanned_max = UINT32_MAX,
                                 .leaves_cold = x->budget->leaves_cold};
    struct read_position pos = {0};
    TRY(store_read_sources(x->store, &sources, &cmd, &pos, &budget, &l->arena, &l->page, &more,
                           &seq));
    l->wanted = l->wanted < HITS_MAX ? 4 * l->wanted : HITS_MAX;
    l->at_end = !more;
    begin_page(l);
    return OK;
}

/* Leads a list to its next entry. */
static err_t list_next(struct search *x, struct entries_list *l)
{
    struct op op = {.kind = OP_END};
    l->has_hit = false;
    for (;;) {
        if (!cur_at_end(&l->ops))
            TRY(op_next(&l->ops, &op));
        if (op.kind == OP_ROW)
            break;
        if (l->at_end)
            return OK;
        TRY(read_page(x, l));
        op.kind = OP_END;
    }
    struct bytes rest = bytes_skip(op.ck, l->term.n);
    if (entry_read(rest, &l->hit.token, &l->hit.pk, &l->hit.ck) != OK) {
        store_rebuild_index(x->store, x->index->slot);
        return ERR_CORRUPT;
    }
    l->from.n = 0;
    buf_put_bytes(&l->from, rest);
    *buf_extend(&l->from, 1) = 0;
    l->has_hit = true;
    x->hits++;
    return OK;
}

/* Leads the lists to the first entry at or behind a clustering key of a partition, or, where pk is
 * null, of a token. */
static err_t lists_seek(struct search *x, struct token token, struct bytes pk, struct bytes ck)
{
    for (int i = 0; i < 2; i++) {
        struct entries_list *l = &x->lists[i];
        l->from.n = 0;
        if (bytes_is_null(pk))
            token_store(token, buf_extend(&l->from, 8));
        else
            entry_put_rest(&l->from, token, pk, ck);
        l->at_end = false;
        l->ops = cur_of(bytes_str(""));
        TRY(list_next(x, l));
    }
    return OK;
}

static int hit_compare(const struct hit *a, const struct hit *b)
{
    int c = partition_compare(a->token, a->pk, b->token, b->pk);
    return c ? c : bytes_compare(a->ck, b->ck);
}

/* The first entry of both lists; NULL at their end. */
static const struct hit *first_hit(const struct search *x)
{
    const struct entries_list *a = &x->lists[0], *b = &x->lists[1];
    if (!a->has_hit || !b->has_hit)
        return a->has_hit ? &a->hit : b->has_hit ? &b->hit : NULL;
    return hit_compare(&a->hit, &b->hit) <= 0 ? &a->hit : &b->hit;
}

/* Moves behind the first entry, in both lists. */
static err_t pass_hit(struct search *x)
{
    const struct hit *h = first_hit(x);
    struct entries_list *l = h == &x->lists[0].hit ? &x->lists[0] : &x->lists[1];
    struct entries_list *other = l == &x->lists[0] ? &x->lists[1] : &x->lists[0];
    if (other->has_hit && hit_compare(&other->hit, h) == 0)
        TRY(list_next(x, other));
    return list_next(x, l);
}

/* --- Reading the rows ------------------------------------------------------------------------- */

static bool is_wanted(const struct read_command *cmd, struct bytes ck)
{
    for (size_t i = 0; i < cmd->slices_count; i++)
        if (bytes_compare(cmd->slices[i].lower, ck) <= 0 &&
            bytes_compare(ck, cmd->slices[i].upper) < 0)
            return true;
    return false;
}

static struct bytes behind(struct arena *a, struct bytes ck)
{
    struct buf b = buf_in(a);
    buf_put_bytes(&b, ck);
    *buf_extend(&b, 1) = 0;
    return buf_bytes(&b);
}

/* True if no row from that one on is wanted. */
static bool is_behind_slices(const struct read_command *cmd, struct bytes ck)
{
    return ck.n && bytes_compare(ck, cmd->slices[cmd->slices_count - 1].upper) >= 0;
}

/* Takes the entries of the partition in hand. *whole: it is to be read whole. *count: how many rows
 * are to be read of it. */
static err_t take_hits(struct search *x, struct token token, struct bytes pk, bool *whole,
                       size_t *count)
{
    const struct hit *h;
    *whole = false;
    *count = 0;
    x->by_term = true;
    while (!*whole && *count < HITS_MAX && (h = first_hit(x)) && h->token.value == token.value &&
           bytes_equal(h->pk, pk) && !is_behind_slices(x->cmd, h->ck)) {
        *whole = h->ck.n == 0;
        x->by_term &= h == &x->lists[0].hit;
        if (!*whole && is_wanted(x->cmd, h->ck)) {
            struct bytes after = behind(&x->partition, h->ck);
            x->cks[*count] = bytes_of(after.p, after.n - 1);
            x->slices[(*count)++] = (struct slice){bytes_of(after.p, after.n - 1), after};
        }
        TRY(pass_hit(x));
    }
    return OK;
}

/* True if the last entry that was taken is not the last of its partition. */
static bool has_more_of(const struct search *x, struct bytes pk)
{
    const struct hit *h = first_hit(x);
    return h && bytes_equal(h->pk, pk);
}

static uint32_t left(uint32_t max, uint64_t used)
{
    return used >= max ? 1 : max - (uint32_t)used;
}

static uint64_t scanned(const struct search *x)
{
    return x->hits + x->rows.rows_read + x->rows.tombstones_read + x->rows.lapsed_read;
}

static bool used_up(const struct search *x)
{
    return x->rows.rows_read >= x->budget->rows_max || scanned(x) >= x->budget->scanned_max ||
           x->out->n - x->out_start >= x->budget->bytes_max;
}

/* Reads what was found of a partition, from pos on, which says where a read of before stopped.
 * *more: this one stopped too. */
static err_t read_found(struct search *x, struct token token, struct bytes pk, bool whole,
                        size_t count, struct read_position *pos, bool *more)
{
    struct read_command cmd = *x->cmd;
    size_t begin = x->out->n, used = begin - x->out_start;
    uint64_t seq = 0;
    uint32_t tombstones = (uint32_t)x->rows.tombstones_read;
    cmd.find = NULL;
    cmd.is_range = false;
    cmd.keys = &pk;
    cmd.keys_count = 1;
    if (!whole) {
        cmd.slices = x->slices;
        cmd.slices_count = count;
    }
    struct read_budget budget = {.rows_max = left(x->budget->rows_max, x->rows.rows_read),
                                 .bytes_max =
                                     used < x->budget->bytes_max ? x->budget->bytes_max - used : 1,
                                 .scanned_max = left(x->budget->scanned_max, scanned(x)),
                                 .leaves_cold = x->budget->leaves_cold};
    TRY(store_read_sources(x->store, &x->rows, &cmd, pos, &budget, x->arena, x->out, more, &seq));
    /* The tombstone that has made an entry stale must not count against the query's limit. */
    uint64_t met = x->rows.tombstones_read - tombstones, hits = whole ? 1 : count;
    x->rows.tombstones_read -= met < hits ? met : hits;
    if (seq > x->seq_used)
        x->seq_used = seq;
    if (x->out->n > begin && x->budget->marks) {
        struct read_mark *m = (void *)buf_extend(x->budget->marks, sizeof *m);
        *m = (struct read_mark){token, (uint32_t)used, tombstones};
    }
    return OK;
}

/* Of what was read of a partition, which begins there in the answer. */
static err_t bury_untrue(struct search *x, struct bytes pk, bool whole, size_t count, size_t begin)
{
    static const struct bytes none = {(const uint8_t *)"", 0};
    const struct table *t = x->cmd->table;
    const struct column *c = table_column_by_id(t, x->index->column_id);
    if (c->kind == COLUMN_STATIC || x->cmd->static_only || x->cmd->bodies_unneeded ||
        (whole && t->ck_count))
        return OK;
    return find_bury(x->store, t, x->index, x->cmd->find->term, whole ? &none : x->cks,
                     whole ? 1 : count, pk, bytes_of(x->out->p + begin, x->out->n - begin),
                     x->budget->leaves_cold, &x->partition);
}

static bool past_end(const struct read_command *cmd, struct token token)
{
    return cmd->end_exclusive ? token.value >= cmd->end.value : token.value > cmd->end.value;
}

/* Moves behind a partition that was read whole. */
static err_t pass_partition(struct search *x, struct token token, struct bytes pk)
{
    if (has_more_of(x, pk) && !x->lists[0].of_many)
        return lists_seek(x, token, pk, bytes_str("\xFF"));
    while (has_more_of(x, pk)) /* a new search would look at all entries again */
        TRY(pass_hit(x));
    return OK;
}

/* Reads one partition. *stopped: the budget ended inside it, and x->pos says where. */
static err_t read_partition(struct search *x, struct token token, struct bytes pk,
                            struct read_position from, bool *stopped)
{
    bool whole, more = false;
    size_t count, begin = x->out->n;
    TRY(take_hits(x, token, pk, &whole, &count));
    *stopped = false;
    if (whole || count)
        TRY(read_found(x, token, pk, whole, count, &from, &more));
    if (!more && !from.set && x->by_term && !x->lists[0].of_many)
        TRY(bury_untrue(x, pk, whole, count, begin));
    if (more) {
        *x->pos = from;
        *stopped = true;
        return OK;
    }
    if (whole || (x->cmd->static_only && x->out->n > begin) ||
        (has_more_of(x, pk) && is_behind_slices(x->cmd, first_hit(x)->ck)))
        return pass_partition(x, token, pk);
    if (count == 0 || !has_more_of(x, pk))
        return OK;
    /* The rest of a long partition is for the next call. */
    *x->pos = (struct read_position){.set = true,
                                     .pk = arena_dup(x->arena, pk),
                                     .rows_begun = true,
                                     .ck = arena_dup(x->arena, x->cks[count - 1])};
    *stopped = true;
    return OK;
}

/* Leads the lists to where the position says. A partition that is to be read whole says so in its
 * first entry. */
static err_t begin(struct search *x, const struct read_position *from, bool *none)
{
    const struct read_command *cmd = x->cmd;
    struct token token = cmd->start;
    *none = !from->set && !cmd->start_inclusive && token.value == INT64_MAX;
    if (*none)
        return OK;
    if (!from->set) {
        token.value += !cmd->start_inclusive;
        return lists_seek(x, token, BYTES_NULL, BYTES_NULL);
    }
    token = token_of_key(from->pk);
    if (from->partition_done)
        return lists_seek(x, token, from->pk, bytes_str("\xFF"));
    TRY(lists_seek(x, token, from->pk, bytes_str("")));
    const struct hit *h = first_hit(x);
    if (!from->rows_begun || (h && h->ck.n == 0 && bytes_equal(h->pk, from->pk)))
        return OK;
    return lists_seek(x, token, from->pk, behind(&x->partition, from->ck));
}

/* Of a search in one partition that goes on behind `from`: ERR_UNINDEXED if so many of the next
 * rows have the term that reading all of them costs less. */
static err_t look_whether_dense(struct search *x, const struct read_position *from)
{
    const struct entries_list *l = &x->lists[0];
    struct read_position pos = *from;
    struct read_sources sources = {0};
    enum { ROWS = HITS_FIRST * ROWS_OF_HIT };
    struct read_budget budget = {.rows_max = ROWS,
                                 .bytes_max = SIZE_MAX,
                                 .scanned_max = ROWS, /* deleted ones cost as much */
                                 .leaves_cold = x->budget->leaves_cold};
    struct cur ops = l->ops;
    struct op op, last = {0};
    struct token token;
    struct bytes pk, ck;
    struct buf rows = {0};
    uint64_t seq;
    bool more = true;
    if (!from->rows_begun || l->of_many || l->at_end || !l->has_hit)
        return OK;
    while (op_next(&ops, &op) == OK && op.kind == OP_ROW)
        last = op;
    if (last.kind != OP_ROW || entry_read(bytes_skip(last.ck, l->term.n), &token, &pk, &ck) != OK ||
        !bytes_equal(pk, from->pk))
        return OK;
    struct slice slice = {bytes_str(""), behind(&x->partition, ck)};
    struct read_command cmd = {.table = x->cmd->table,
                               .now_s = x->cmd->now_s,
                               .keys = &pk,
                               .keys_count = 1,
                               .slices = &slice,
                               .slices_count = 1,
                               .bodies_unneeded = true};
    err_t err = store_read_sources(x->store, &sources, &cmd, &pos, &budget, &x->partition, &rows,
                                   &more, &seq);
    buf_free(&rows);
    return err != OK || more ? err : ERR_UNINDEXED;
}

static void stop_behind(struct search *x, struct bytes pk)
{
    *x->pos =
        (struct read_position){.set = true, .pk = arena_dup(x->arena, pk), .partition_done = true};
}

static err_t search(struct search *x, bool *more)
{
    struct read_position from = *x->pos;
    const struct hit *h;
    bool none, stopped;
    *more = false;
    TRY(begin(x, &from, &none));
    if (read_command_has_one_token(x->cmd))
        TRY(look_whether_dense(x, &from));
    while (!none && (h = first_hit(x)) && !past_end(x->cmd, h->token)) {
        struct token token = h->token;
        struct bytes pk = arena_dup(&x->partition, h->pk);
        bool resumes = from.set && !from.partition_done && bytes_equal(from.pk, pk);
        size_t out_n = x->out->n;
        struct buf *marks = x->budget->marks;
        size_t marks_n = marks ? marks->n : 0;
        err_t err =
            read_partition(x, token, pk, resumes ? from : (struct read_position){0}, &stopped);
        /* Each partition may be on another cold page, so the chunk ends with what it has. No digest
         * is made of a search. */
        if (err == ERR_WOULD_BLOCK && x->has_done) {
            x->out->n = out_n;
            if (marks)
                marks->n = marks_n;
            stop_behind(x, buf_bytes(&x->done_pk));
            *more = true;
            return OK;
        }
        TRY(err);
        from.set = false;
        *more = stopped || (used_up(x) && first_hit(x));
        if (*more && !stopped)
            stop_behind(x, pk);
        if (*more)
            return OK;
        x->has_done = true;
        x->done_pk.n = 0;
        buf_put_bytes(&x->done_pk, pk);
        arena_reset(&x->partition);
    }
    return OK;
}

static uint32_t many_first(uint32_t rows_max)
{
    return rows_max < MANY_MIN ? MANY_MIN : rows_max > MANY_FIRST_MAX ? MANY_FIRST_MAX : rows_max;
}

err_t store_find(struct store *s, const struct read_command *cmd, struct read_position *pos,
                 const struct read_budget *budget, struct arena *a, struct buf *out, bool *more,
                 uint64_t *seq_used)
{
    const struct index *index = find_index(s, cmd->table, cmd->find->slot);
    if (index == NULL || index->engine == INDEX_VIEW || index_is_of_vectors(cmd->table, index) ||
        !cmd->is_range || cmd->reversed || cmd->with_tombstones || cmd->partition_limit > 1)
        return ERR_UNINDEXED;
    struct search *x = xcalloc(1, sizeof *x);
    *x = (struct search){.store = s,
                         .cmd = cmd,
                         .index = index,
                         .pos = pos,
                         .budget = budget,
                         .arena = a,
                         .out = out,
                         .out_start = out->n};
    struct read_position from = *pos;
    size_t marks = budget->marks ? budget->marks->n : 0;
    x->lists[0].of_many = cmd->find->ranges_count > 0;
    x->lists[0].term = x->lists[0].of_many ? bytes_str("") : cmd->find->term;
    x->lists[1].term = TERM_ANY;
    arena_init(&x->partition, 0);
    for (int i = 0; i < 2; i++) {
        x->lists[i].wanted = HITS_FIRST;
        arena_init(&x->lists[i].arena, 0);
    }
    if (x->lists[0].of_many)
        x->lists[0].wanted = many_first(budget->rows_max);
    err_t err = search(x, more);
    *seq_used = x->seq_used;
    if (s->has_writer || err != OK)
        store_reader_reset(s);
    if (err == OK) {
        store_count_read(s, cmd->table, &x->rows);
    } else { /* a page is cold, too many match, or a read of all rows will find the damage */
        out->n = x->out_start;
        *pos = from;
        if (budget->marks)
            budget->marks->n = marks;
    }
    for (int i = 0; i < 2; i++) {
        buf_free(&x->lists[i].from);
        buf_free(&x->lists[i].page);
        arena_free(&x->lists[i].arena);
    }
    arena_free(&x->partition);
    buf_free(&x->done_pk);
    free(x);
    return err == OK || err == ERR_WOULD_BLOCK ? err : ERR_UNINDEXED;
}
