/* See read_stretches.h. */
#include "storage/read_stretches.h"

#include "cql/base/order.h"
#include "storage/read_ranges.h"

enum {
    /* A read that was stopped sums up at most so many further rows before others have a turn. */
    AHEAD_ROWS_MAX = 16384,
    STEP_BYTES = 16 * 1024,
    /* So many bytes are as much work as a row. */
    ROW_BYTES = 128,
};

/* How a read divides what is left of its slice. Stretch i lies between the slices i and i + 1,
 * which may be empty. All keys are in the arena, or the caller's. */
struct plan {
    const struct stretch_read *read;
    struct arena arena;
    struct slice span;
    /* Of the sums: of those that the read returns, and of those that it remembers. */
    int64_t horizon_s;
    struct stretch *stretches;
    struct slice *slices;
    size_t stretches_count;
    uint64_t seq;
};

static struct slice intersect(struct slice a, struct slice b)
{
    return (struct slice){bytes_compare(a.lower, b.lower) > 0 ? a.lower : b.lower,
                          bytes_compare(a.upper, b.upper) < 0 ? a.upper : b.upper};
}

static bool is_empty(struct slice s)
{
    return bytes_compare(s.lower, s.upper) >= 0;
}

/* Returns the keys between two bounds that are given in the order of the read. */
static struct slice between(const struct read_command *cmd, struct bytes from, struct bytes to)
{
    return cmd->reversed ? (struct slice){to, from} : (struct slice){from, to};
}

/* Returns the part of a span that follows a position. */
static struct slice behind(struct plan *p, struct slice span, const struct read_position *pos)
{
    if (!pos->set || !pos->rows_begun)
        return span;
    return intersect(span, p->read->cmd->reversed
                               ? (struct slice){span.lower, arena_dup(&p->arena, pos->ck)}
                               : (struct slice){key_just_after(&p->arena, pos->ck), span.upper});
}

/* What is remembered is of the store's version of the table. A position of another key, or behind
 * the partition, leaves nothing to be read. */
static bool may_use_memory(const struct stretch_read *x)
{
    const struct store *s = x->store;
    const struct read_position *pos = x->pos;
    return s->schema && schema_table_by_id(s->schema, &x->cmd->table->id) == x->cmd->table &&
           (!pos->set || (!pos->partition_done && bytes_equal(pos->pk, x->cmd->keys[0])));
}

static void plan_begin(struct plan *p, const struct stretch_read *x,
                       const struct read_position *from)
{
    const struct read_command *cmd = x->cmd;
    *p = (struct plan){.read = x, .slices = &p->span, .horizon_s = INT64_MIN};
    arena_init(&p->arena, 0);
    p->span = behind(p, cmd->slices[0], from);
    if (cmd->with_tombstones)
        p->horizon_s = x->budget->horizon_s;
    else if (x->store->horizons)
        p->horizon_s =
            horizon_at(x->store->horizons, cmd->table, token_of_key(cmd->keys[0]), cmd->now_s);
    p->horizon_s = table_cap_horizon(cmd->table, p->horizon_s, cmd->now_s);
}

/* --- Leaving out ------------------------------------------------------------------------------ */

/* is_whole: the segment lies within the span in which stretches are wanted. */
static bool may_leave_out(const struct plan *p, const struct dead_segment *s, bool is_whole)
{
    const struct read_command *cmd = p->read->cmd;
    return s->dead_s <= cmd->now_s &&
           (!cmd->with_tombstones || dead_segment_is_gone(s, p->horizon_s) ||
            (is_whole && dead_segment_has_sum(s, p->horizon_s)));
}

static uint32_t rows_counted(const struct plan *p, const struct dead_segment *s)
{
    return dead_segment_is_gone(s, p->horizon_s) ? 0 : s->rows;
}

/* Takes those segments off [*first, *end) that the level wants to be sent. */
static void shorten(const struct plan *p, const struct dead_segment **first,
                    const struct dead_segment **end)
{
    uint64_t rows = 0;
    for (const struct dead_segment *s = *first; s < *end; s++)
        rows += rows_counted(p, s);
    uint64_t wanted = stretch_rows_at_level(rows, p->read->budget->stretch.level);
    while (*first < *end && (rows > wanted || wanted == 0))
        rows -= rows_counted(p, p->read->cmd->reversed ? (*first)++ : --*end);
}

static void add_stretch(struct plan *p, struct slice within, const struct dead_segment *first,
                        const struct dead_segment *end)
{
    if (p->read->budget->stretch.level > STRETCH_FIRST)
        shorten(p, &first, &end);
    if (first == end)
        return;
    struct slice span = intersect(within, (struct slice){first->span.lower, end[-1].span.upper});
    struct stretch *x = &p->stretches[p->stretches_count++];
    *x = (struct stretch){
        .span = {arena_dup(&p->arena, span.lower), arena_dup(&p->arena, span.upper)}};
    for (const struct dead_segment *s = first; s < end; s++) {
        p->seq = max_u64(p->seq, s->seq);
        if (!dead_segment_is_gone(s, p->horizon_s))
            tree_sum_add(&x->sum, s->sum);
    }
}

static bool lies_within(const struct dead_segment *s, struct slice span)
{
    return bytes_compare(s->span.lower, span.lower) >= 0 &&
           bytes_compare(s->span.upper, span.upper) <= 0;
}

/* Makes a stretch of each sequence of adjacent segments that the read can use. */
static void plan_stretches(struct plan *p, struct slice within, const struct dead_segment *segments,
                           size_t count)
{
    const struct dead_segment *end = segments + count, *first = segments;
    struct buf ends = buf_in(&p->arena);
    for (const struct dead_segment *s = segments; s <= end; s++) {
        bool is_inner = s > segments && s + 1 < end;
        bool is_usable = s < end && may_leave_out(p, s, is_inner || lies_within(s, within));
        if (is_usable && (s == first || bytes_equal(s[-1].span.upper, s->span.lower)))
            continue;
        if (s > first)
            buf_put(&ends, (const struct dead_segment *[]){first, s}, 2 * sizeof s);
        first = is_usable || s == end ? s : s + 1;
        if (s == end)
            break;
    }
    const struct dead_segment *pair[2];
    p->stretches = arena_array(&p->arena, struct stretch, ends.n / sizeof pair + 1);
    for (size_t at = 0; at < ends.n; at += sizeof pair) {
        memcpy(pair, ends.p + at, sizeof pair);
        add_stretch(p, within, pair[0], pair[1]);
    }
}

static void plan_slices(struct plan *p)
{
    p->slices = arena_array(&p->arena, struct slice, p->stretches_count + 1);
    p->slices[0].lower = p->span.lower;
    for (size_t i = 0; i < p->stretches_count; i++) {
        p->slices[i].upper = p->stretches[i].span.lower;
        p->slices[i + 1].lower = p->stretches[i].span.upper;
    }
    p->slices[p->stretches_count].upper = p->span.upper;
}

static void plan_read(struct plan *p)
{
    const struct stretch_read *x = p->read;
    struct bytes bound = x->budget->stretch.bound;
    struct slice within = p->span;
    size_t count;
    if (!bytes_is_null(bound))
        within = intersect(within, x->cmd->reversed ? (struct slice){bound, within.upper}
                                                    : (struct slice){within.lower, bound});
    const struct dead_segment *segments =
        stretch_memory_find(&x->store->stretches, x->cmd->table, x->cmd->keys[0], within, &count);
    if (count)
        plan_stretches(p, within, segments, count);
    if (p->stretches_count)
        plan_slices(p);
}

/* Returns where the answer ends. rows_before: the live rows of the partition in earlier chunks. */
static struct read_position end_of_answer(const struct stretch_read *x, uint32_t rows_before)
{
    uint32_t limit = x->cmd->partition_limit;
    if (*x->more)
        return *x->pos;
    if (limit == 0 || rows_before + x->sources->rows_read < limit)
        return (struct read_position){.partition_done = true};
    struct read_position end = {0};
    for (struct result_ops it = result_ops(bytes_skip(buf_bytes(x->out), x->begin));
         result_next_row(&it);)
        end = (struct read_position){.rows_begun = true, .ck = it.op.ck};
    return end;
}

static void report(const struct plan *p, const struct read_position *end)
{
    const struct stretch_read *x = p->read;
    struct buf list = buf_in(x->arena);
    for (size_t i = 0; i < p->stretches_count; i++)
        if (!stretch_is_beyond(x->cmd, p->stretches[i].span, end))
            stretch_put(&list, &p->stretches[i]);
    *x->budget->stretch.list_out = buf_bytes(&list);
}

/* Replicas that hold the same have different sums if one remembers atoms that it has purged, and
 * the horizon has fallen since. So what had to be sent after a mismatch is summed up anew. */
static void forget_sent(const struct plan *p, const struct read_position *end)
{
    const struct stretch_read *x = p->read;
    const struct read_command *cmd = x->cmd;
    if (!end->rows_begun && !end->partition_done)
        return;
    struct slice sent = end->partition_done
                            ? p->span
                            : between(cmd, cmd->reversed ? p->span.upper : p->span.lower, end->ck);
    for (size_t i = 0; i <= p->stretches_count; i++)
        stretch_memory_forget_span(&x->store->stretches, cmd->table, cmd->keys[0],
                                   intersect(sent, p->slices[i]));
}

/* --- Remembering ------------------------------------------------------------------------------ */

struct learner {
    struct plan *plan;
    struct buf result;
    /* The rows that may still be read, and those of their tombstones that were remembered. */
    int64_t work_left;
    uint64_t tombstones, segments;
    /* True once it has met a live row or an error, or the memory is full. */
    bool is_stopped;
    err_t err;
};

static void take_sums(struct dead_segment *s, const struct bucket_sums *sums, int64_t horizon_s)
{
    bucket_sums_total(sums, horizon_s, &s->sum);
    s->low_s = s->gone_s = INT64_MIN;
    s->high_s = INT64_MAX;
    for (const struct bucket_sum *b = sums->items; b && b < sums->items + sums->count; b++) {
        s->gone_s = b->end_s;
        if (b->end_s <= horizon_s)
            s->low_s = b->end_s;
        else
            s->high_s = min_i64(s->high_s, b->end_s);
    }
    if (sums->any_undying)
        s->gone_s = INT64_MAX;
    if (dead_segment_is_gone(s, horizon_s))
        s->rows = 0;
}

/* Reads the first segment of *span, and takes that off the span. Returns ERR_NOT_FOUND if it has a
 * live row. */
static err_t read_segment(struct learner *l, struct slice *span, struct read_sources *met,
                          struct dead_segment *out)
{
    struct plan *p = l->plan;
    const struct stretch_read *x = p->read;
    struct slice slice = *span;
    struct read_command cmd = read_command_of_partition(x->cmd->table, x->cmd->keys, x->cmd->now_s);
    cmd.slices = &slice;
    cmd.reversed = x->cmd->reversed;
    cmd.with_tombstones = true;
    struct read_budget budget = {.rows_max = 1,
                                 .bytes_max = STEP_BYTES,
                                 .scanned_max = DEAD_SEGMENT_ROWS_MAX,
                                 .horizon_s = p->horizon_s,
                                 .leaves_cold = x->budget->leaves_cold};
    struct read_position pos = {0};
    struct stretch_tally tally = {0};
    struct arena scratch;
    bool more;
    *out = (struct dead_segment){.dead_s = cmd.now_s};
    l->result.n = 0;
    arena_init(&scratch, 0);
    err_t err = store_read_sources(x->store, met, &cmd, &pos, &budget, &scratch, &l->result, &more,
                                   &out->seq);
    if (err == OK) {
        *span = more ? behind(p, slice, &pos) : (struct slice){slice.upper, slice.upper};
        out->span = !more          ? slice
                    : cmd.reversed ? (struct slice){span->upper, slice.upper}
                                   : (struct slice){slice.lower, span->lower};
        err = met->rows_read || is_empty(out->span)
                  ? ERR_NOT_FOUND
                  : stretch_split(&cmd, buf_bytes(&l->result), &out->span, 1, &tally, NULL);
    }
    out->rows = (uint32_t)met->scanned;
    take_sums(out, &tally.sums, p->horizon_s);
    bucket_sums_free(&tally.sums);
    arena_free(&scratch);
    return err;
}

static void learn_span(struct learner *l, struct slice span)
{
    const struct plan *p = l->plan;
    const struct stretch_read *x = p->read;
    struct segment_finder by = {x->cmd->table, x->cmd->keys[0], p->span, x->cmd->now_s,
                                p->horizon_s};
    while (!is_empty(span) && !l->is_stopped && l->work_left > 0) {
        struct read_sources met = {.store = x->store};
        struct dead_segment s;
        l->err = read_segment(l, &span, &met, &s);
        uint64_t work = met.scanned + met.lapsed_read + met.covered_read + l->result.n / ROW_BYTES;
        l->work_left -= (int64_t)work;
        x->sources->scanned += work;
        l->is_stopped = l->err != OK || !stretch_memory_add(&x->store->stretches, &by, &s);
        l->segments += !l->is_stopped;
        l->tombstones += l->is_stopped ? 0 : met.tombstones_read;
    }
}

/* Remembers the dead rows at the start of a span, except for those that were left out. */
static void learn(struct learner *l, struct slice span)
{
    const struct plan *p = l->plan;
    size_t last = p->stretches_count;
    l->is_stopped = false;
    for (size_t i = 0; i <= last; i++)
        learn_span(l, intersect(span, p->slices[p->read->cmd->reversed ? last - i : i]));
}

static err_t read_slices(const struct plan *p)
{
    const struct stretch_read *x = p->read;
    struct read_command cmd = *x->cmd;
    if (p->stretches_count) {
        cmd.slices = p->slices;
        cmd.slices_count = p->stretches_count + 1;
    }
    return store_read_sources(x->store, x->sources, &cmd, x->pos, x->budget, x->arena, x->out,
                              x->more, x->seq_used);
}

/* Remembers what the watch has found. A read that it has stopped is undone, and goes on summing up.
 * If that brings no progress, the chunk is read without the watch. */
static err_t learn_found(struct plan *p, err_t err, bool may_learn)
{
    const struct stretch_read *x = p->read;
    struct dead_watch *w = &x->store->watch;
    struct learner l = {.plan = p, .work_left = INT64_MAX};
    struct bytes to = BYTES_NULL;
    /* A flush is writing streamed rows that no write has announced. */
    may_learn &= (err == OK || err == ERR_BUSY) && x->store->copying.n == 0;
    dead_watch_close(w);
    for (struct cur c = cur_of(buf_bytes(&w->found)); may_learn && !cur_at_end(&c);) {
        struct bytes from = cur_lstr(&c);
        to = cur_lstr(&c);
        learn(&l, between(x->cmd, from, to));
    }
    if (err == ERR_BUSY && may_learn && !l.is_stopped) {
        l.work_left = (int64_t)min_u64(x->budget->scanned_max, AHEAD_ROWS_MAX);
        l.tombstones = 0;
        learn(&l, between(x->cmd, to, x->cmd->reversed ? p->span.lower : p->span.upper));
        x->sources->tombstones_read += l.tombstones;
    }
    dead_watch_reset(w);
    buf_free(&l.result);
    if (err != ERR_BUSY)
        return err;
    x->out->n = x->begin;
    *x->more = false;
    if (l.segments)
        return ERR_BUSY;
    *x->sources = (struct read_sources){.store = x->store};
    return read_slices(p);
}

/* --- The read --------------------------------------------------------------------------------- */

err_t read_around_stretches(const struct stretch_read *x)
{
    struct plan p;
    uint32_t rows_before = x->pos->set ? x->pos->partition_rows : 0;
    bool may_use = may_use_memory(x);
    plan_begin(&p, x, x->pos);
    if (may_use)
        plan_read(&p);
    x->store->watch.counts_covered = p.stretches_count > 0;
    err_t err = read_slices(&p);
    x->store->watch.counts_covered = false;
    if (x->store->watch.is_used)
        err = learn_found(&p, err, may_use);
    if (err == OK)
        *x->seq_used = max_u64(*x->seq_used, p.seq);
    bool follows_mismatch = x->budget->stretch.level > STRETCH_FIRST;
    if (err == OK && x->cmd->with_tombstones && (p.stretches_count || follows_mismatch)) {
        struct read_position end = end_of_answer(x, rows_before);
        report(&p, &end);
        if (follows_mismatch)
            forget_sent(&p, &end);
    }
    arena_free(&p.arena);
    return err;
}

/* The position may have moved on. It is not needed: the watch has reported nothing before it, and
 * the store remembers no segment there that a new one could be joined with. */
err_t read_learn_stretches(const struct stretch_read *x, err_t err)
{
    struct dead_watch *w = &x->store->watch;
    struct plan p;
    dead_watch_close(w);
    if (w->found.n == 0) {
        dead_watch_reset(w);
        return err;
    }
    plan_begin(&p, x, &(struct read_position){0});
    err = learn_found(&p, err, may_use_memory(x));
    arena_free(&p.arena);
    return err;
}
