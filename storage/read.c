/* Reading: the merge of memtables, runs and level (source.h) into the stream of cql/data/read.h.
 *
 * The sources give their rows in step, by clustering key. Of a row only what some source has is
 * looked at, so a partition of any size is read in the memory of one row. Tombstones of every
 * source act on the rows of all. What the level or a run stores is canonical: its own tombstones
 * need not be asked about its own rows, and are only looked up where another source has a part of
 * the partition too, or where the caller wants the tombstones themselves. */
#include "cql/data/bucket.h"
#include "cql/data/plain.h"
#include "storage/read_ranges.h"
#include "storage/read_skip.h"
#include "storage/store_priv.h"

enum { RANGE_OP_BYTES = 16 };

static const uint8_t top[1] = {0xFF};
#define TOP    bytes_of(top, 1)
#define BOTTOM bytes_of("", 0)
static const uint8_t least[1] = {LEAST_CLUSTERING};
#define LEAST bytes_of(least, 1)

struct reader {
    struct read_sources *from;
    const struct read_command *cmd;
    struct read_position *pos;
    const struct read_budget *budget;
    struct arena *arena;
    struct buf *out;
    size_t out_start;
    uint64_t seq_used;
    uint32_t rows, scanned, steps; /* by this call; a step is what moves the position on */
    /* Of all of the answer; 0 once its live rows, or what is unsure, have used up the budget. */
    size_t bytes_max;
    /* Of an answer with tombstones: see struct read_budget. */
    size_t live_bytes;
    uint64_t unsure;
    struct bucket_rule buckets;
    size_t sources_count;
    struct row_reader row;
    struct plain_shape shape;
    struct read_skip skip;
    /* True if no tombstones are wanted, and partitions are read from end to end. */
    bool whole;

    /* The partition in hand. */
    struct token token;
    struct bytes pk;
    uint32_t tombstones_before;
    /* True if its head is in out; and where that ends. */
    bool begun;
    size_t ops_at;
    /* The only source that has a part of it; NULL: several have. */
    struct source *lone;
    /* True if only the level, or only one run, has a part of it. */
    bool canonical;
    struct deletion deletion;
    /* The last row or place looked at; null: none. */
    struct bytes last_ck;
    uint32_t live_rows;
    /* The slice in hand, and live_rows at its start. */
    const struct slice *slice;
    uint32_t live_rows_before;
    /* Its range tombstones, where they are wanted, and the bytes of those that were passed. */
    struct read_ranges ranges;
    size_t ranges_bytes;
    /* Last, as most reads use only the first few. */
    struct source sources[SOURCES_MAX];
};

static uint32_t left_of(uint32_t used, uint32_t most)
{
    return used < most ? most - used : 0;
}

static bool used_up(const struct reader *r)
{
    return r->rows >= r->budget->rows_max || r->scanned >= r->budget->scanned_max ||
           r->out->n - r->out_start + r->ranges_bytes >= r->bytes_max;
}

/* Counts what was looked at, and need not be on another replica that holds the same. */
static void count_unsure(struct reader *r, uint32_t count)
{
    r->unsure += count;
    if (r->unsure >= (uint64_t)r->budget->scanned_max * READ_UNSURE_TIMES)
        r->bytes_max = 0;
}

static void count_tombstones(struct reader *r, uint64_t recent, uint64_t lapsed)
{
    r->from->tombstones_read += recent;
    r->from->lapsed_read += lapsed;
}

static void use_seq(struct reader *r, uint64_t seq)
{
    if (seq > r->seq_used)
        r->seq_used = seq;
}

static void mark_partition(struct reader *r, uint32_t tombstones_before)
{
    if (r->budget->marks) {
        struct read_mark *m = (void *)buf_extend(r->budget->marks, sizeof *m);
        *m = (struct read_mark){r->token, (uint32_t)(r->out->n - r->out_start), tombstones_before};
    }
}

static void begin_partition(struct reader *r)
{
    if (r->begun)
        return;
    mark_partition(r, r->tombstones_before);
    result_begin_partition(r->out, r->pk);
    r->begun = true;
    r->ops_at = r->out->n;
}

static err_t find_deletion(struct reader *r)
{
    r->deletion = DELETION_NONE;
    if (r->canonical && !r->cmd->with_tombstones)
        return OK;
    for (size_t i = 0; i < r->sources_count; i++) {
        struct deletion d;
        uint64_t seq;
        if (!r->sources[i].in)
            continue;
        TRY(source_deletion(&r->sources[i], &d, &seq));
        r->deletion = deletion_max(r->deletion, d);
        use_seq(r, seq);
    }
    return OK;
}

/* True if a row need not be copied, as the reader has no use for it. It counts as read all the
 * same. The last of the rows that the budget has left is copied in any case: so the reader learns
 * how far the read is. */
static inline bool is_rejected(struct reader *r, struct bytes body, uint32_t rows_left)
{
    const struct projection *p = &r->cmd->projection;
    return p->rejects && rows_left > 1 && p->rejects(p->ctx, &r->shape, body);
}

/* Rows have markers, static rows have none: *body without one, in a scratch buffer. */
static err_t drop_marker(struct reader *r, struct bytes *body)
{
    struct buf *to = &r->from->scratch->ops;
    struct row row;
    struct row_builder b;
    TRY(row_decode(*body, &row));
    if (row.marker.timestamp == TIMESTAMP_NONE)
        return OK;
    to->n = 0;
    row_begin(&b, to, row.base_timestamp, LIVENESS_NONE, row.deletion);
    buf_put_bytes(to, row.cells);
    *body = row.cells.n || !deletion_is_none(row.deletion) ? buf_bytes(to) : BYTES_NULL;
    return OK;
}

static err_t read_static(struct reader *r, bool *is_live)
{
    struct bytes bodies[SOURCES_MAX], body;
    struct memtable_row row;
    size_t count = 0;
    *is_live = false;
    for (size_t i = 0; i < r->sources_count; i++) {
        struct source *s = &r->sources[i];
        err_t err = s->in ? source_static_row(s, &row) : ERR_NOT_FOUND;
        if (err == ERR_NOT_FOUND)
            continue;
        TRY(err);
        use_seq(r, row.seq);
        bodies[count++] = row.body;
    }
    if (count == 0)
        return OK;
    TRY(read_row_merge(&r->row, bodies, count, r->deletion, &body));
    count_tombstones(r, r->row.dead, r->row.lapsed);
    if (r->cmd->table->statics_in_rows && !bytes_is_null(body))
        TRY(drop_marker(r, &body));
    if (bytes_is_null(body))
        return OK;
    struct row_census c = {.is_live = true};
    if (r->cmd->with_tombstones)
        TRY(row_take_census(body, r->cmd->now_s, read_lapsed_s(r->cmd), r->buckets, &c));
    *is_live = c.is_live;
    count_tombstones(r, c.counted, c.lapsed);
    begin_partition(r);
    op_put_static_row(r->out, body);
    return OK;
}

/* --- Rows ----------------------------------------------------------------------------------- */

static err_t begin_slice(struct reader *r, struct bytes lower, struct bytes upper)
{
    for (size_t i = 0; i < r->sources_count; i++) {
        r->sources[i].has_row = false;
        if (r->sources[i].in)
            TRY(source_begin_rows(&r->sources[i], lower, upper));
    }
    return OK;
}

static err_t covering_at(const struct reader *r, struct bytes ck, struct deletion *out)
{
    *out = r->deletion;
    if (r->canonical)
        return OK;
    for (size_t i = 0; i < r->sources_count; i++) {
        struct deletion d;
        if (!r->sources[i].in)
            continue;
        TRY(source_range_at(&r->sources[i], ck, &d));
        *out = deletion_max(*out, d);
    }
    return OK;
}

/* The next row of all sources into r->last_ck and bodies; the sources that have it move on only in
 * take_row(). */
static bool pick_row(struct reader *r, struct bytes *ck)
{
    bool found = false;
    if (r->lone) {
        *ck = r->lone->row.ck;
        return r->lone->has_row;
    }
    for (size_t i = 0; i < r->sources_count; i++) {
        const struct source *s = &r->sources[i];
        if (!s->has_row)
            continue;
        if (found) {
            int c = bytes_compare(s->row.ck, *ck);
            if (r->cmd->reversed ? c <= 0 : c >= 0)
                continue;
        }
        *ck = s->row.ck;
        found = true;
    }
    return found;
}

static err_t take_row(struct reader *r, struct bytes ck, struct bytes *body)
{
    struct source *having[SOURCES_MAX];
    size_t count = 0;
    struct deletion covering;
    for (struct source *s = r->sources; s < r->sources + r->sources_count; s++)
        if (s == r->lone || (s->has_row && bytes_equal(s->row.ck, ck))) {
            use_seq(r, s->row.seq);
            having[count++] = s;
        }
    TRY(covering_at(r, ck, &covering));
    TRY(read_row(&r->row, having, count, covering, body));
    for (size_t i = 0; i < count; i++)
        TRY(source_next_row(having[i]));
    return OK;
}

enum rows_end { ROWS_ALL, ROWS_BUDGET };

/* Does what one source has go straight through, as far as its rows are plain: nothing covers them,
 * and no limit counts them. */
static bool rows_may_pass(const struct reader *r)
{
    const struct source *s = r->lone;
    return s && !r->cmd->with_tombstones && deletion_is_none(r->deletion) && !r->cmd->static_only &&
           !r->cmd->partition_limit && !source_covers_itself(s);
}

/* Rows of the lone source that go straight through. They are counted once, at the end. */
struct passing {
    struct source *from;
    uint32_t count, count_max;
    /* The answer is not to grow once it has so many bytes. */
    size_t bytes_end;
};

static struct passing begin_passing(const struct reader *r)
{
    uint32_t rows = left_of(r->rows, r->budget->rows_max);
    uint32_t scanned = left_of(r->scanned, r->budget->scanned_max);
    size_t end = r->bytes_max < SIZE_MAX - r->out_start ? r->out_start + r->bytes_max : SIZE_MAX;
    return (struct passing){r->lone, 0, rows < scanned ? rows : scanned, end};
}

static inline bool may_pass_next(const struct reader *r, const struct passing *x)
{
    return x->from->has_row && !source_row_is_large(x->from) && x->count < x->count_max &&
           r->out->n < x->bytes_end;
}

static inline err_t leave_passed_row(struct reader *r, struct passing *x)
{
    use_seq(r, x->from->row.seq);
    r->last_ck = x->from->row.ck;
    x->count++;
    return source_next_row(x->from);
}

static void count_passed(struct reader *r, uint32_t count)
{
    r->scanned += count;
    r->steps += count;
    r->rows += count;
    r->live_rows += count;
    r->from->rows_read += count;
}

static err_t pass_rows(struct reader *r)
{
    struct passing x = begin_passing(r);
    while (may_pass_next(r, &x)) {
        struct bytes body = x.from->row.body;
        if (!is_rejected(r, body, x.count_max - x.count)) {
            if (!read_row_passes(r->cmd, &body))
                break;
            begin_partition(r);
            op_put_row(r->out, x.from->row.ck, body);
        }
        TRY(leave_passed_row(r, &x));
    }
    count_passed(r, x.count);
    return OK;
}

/* Rows as the reader takes them, up to the first one that is not so simple. */
static err_t project_rows(struct reader *r)
{
    const struct projection *p = &r->cmd->projection;
    const struct memtable_row *row = &r->lone->row;
    struct passing x = begin_passing(r);
    struct buf *to = r->out;
    size_t before = to->n;
    bool begun = r->begun;
    begin_partition(r);
    size_t begin = result_begin_projected(to);
    while (may_pass_next(r, &x) && p->put(p->ctx, &r->shape, r->pk, row->ck, row->body, to))
        TRY(leave_passed_row(r, &x));
    count_passed(r, x.count);
    if (x.count) {
        result_end_projected(to, begin, x.count, r->last_ck);
    } else {
        to->n = before;
        r->begun = begun;
    }
    return OK;
}

/* Tells the watch of a dead row or a range tombstone. */
static __attribute__((noinline)) err_t watch_dead(struct reader *r, struct bytes ck,
                                                  bool is_covered)
{
    struct dead_place at = {ck, r->live_rows, BYTES_NULL};
    if (r->from->watch == NULL || (is_covered && !r->from->watch->counts_covered))
        return OK;
    if (r->live_rows == r->live_rows_before)
        at.slice_from = r->cmd->reversed ? r->slice->upper : r->slice->lower;
    return dead_watch_note(r->from->watch, r->cmd->reversed, &at) ? ERR_BUSY : OK;
}

/* Passes the range tombstones before the row ck, or before the end of the slice if that is null. */
static err_t pass_ranges(struct reader *r, struct bytes ck, enum rows_end *end)
{
    for (struct ranges_step step;;) {
        TRY(read_ranges_pass(&r->ranges, ck, &step));
        if (bytes_is_null(step.place))
            return OK;
        if (used_up(r) && r->steps > 0) {
            *end = ROWS_BUDGET;
            return OK;
        }
        const struct range_tombstone *t = step.tombstone;
        r->last_ck = step.place;
        r->steps++;
        if (t == NULL) {
            count_unsure(r, step.looked_at);
            continue;
        }
        TRY(watch_dead(r, step.place, false));
        r->ranges_bytes += t->lower.n + t->upper.n + RANGE_OP_BYTES;
        if (bucket_is_purgeable(t->deletion.local_deletion_s, 0, r->buckets, r->budget->horizon_s))
            count_unsure(r, 1);
        else
            r->scanned++;
    }
}

/* Counts a row of an answer with tombstones. body: null if nothing is left of it. */
static err_t weigh_row(struct reader *r, struct bytes ck, struct bytes body, bool *is_live)
{
    struct row_census c = {.gone_s = INT64_MIN};
    if (!bytes_is_null(body))
        TRY(row_take_census(body, r->cmd->now_s, read_lapsed_s(r->cmd), r->buckets, &c));
    *is_live = c.is_live;
    count_tombstones(r, c.counted, c.lapsed);
    if (!c.is_live && c.gone_s <= r->budget->horizon_s)
        count_unsure(r, 1);
    else
        r->scanned++;
    r->live_bytes += c.is_live ? ck.n + body.n : 0;
    if (c.is_live && r->live_bytes >= r->budget->bytes_max)
        r->bytes_max = 0;
    return OK;
}

/* True if a chunk ends with its last wanted row without a look at what follows: that may be what
 * one replica has purged and another has not, and their digests are to agree. */
static bool ends_blindly(const struct reader *r)
{
    const struct read_command *cmd = r->cmd;
    return r->rows >= r->budget->rows_max && cmd->with_tombstones && !cmd->is_range &&
           cmd->table->ck_count > 0;
}

/* A dead row was read, so the level may stand in a dead piece. A skipped piece counts as one row,
 * but only at the next dead row: a chunk that ended here would not get past the skipped rows. */
static __attribute__((noinline)) err_t skip_dead(struct reader *r)
{
    if (r->cmd->with_tombstones)
        count_unsure(r, r->skip.pieces);
    else
        r->scanned += r->skip.pieces;
    r->skip.pieces = 0;
    if (used_up(r))
        return OK;
    return read_skip_dead(&r->skip, r->sources, r->sources_count, r->token, r->budget->horizon_s,
                          r->arena, &r->last_ck);
}

/* Reads the rows of one slice. */
static err_t read_slice(struct reader *r, const struct slice *slice, bool *limit_reached,
                        enum rows_end *end)
{
    const struct read_command *cmd = r->cmd;
    struct bytes ck, body;
    r->slice = slice;
    r->live_rows_before = r->live_rows;
    TRY(begin_slice(r, slice->lower, slice->upper));
    if (rows_may_pass(r)) {
        if (cmd->projection.put)
            TRY(project_rows(r));
        TRY(pass_rows(r));
    }
    if (cmd->with_tombstones)
        read_ranges_begin(&r->ranges, *slice);
    while (pick_row(r, &ck)) {
        if (cmd->with_tombstones)
            TRY(pass_ranges(r, ck, end));
        if (used_up(r) && r->steps > 0) {
            *end = ROWS_BUDGET;
            return OK;
        }
        TRY(take_row(r, ck, &body));
        r->last_ck = ck;
        r->steps++;
        count_tombstones(r, r->row.dead, r->row.lapsed);
        /* A row that is gone without an atom to tell of is covered by another's tombstone. */
        bool is_covered = r->row.dead + r->row.lapsed == 0 && bytes_is_null(body);
        r->from->covered_read += is_covered;
        bool is_live = true;
        if (cmd->with_tombstones)
            TRY(weigh_row(r, ck, body, &is_live));
        else
            r->scanned++;
        if (!bytes_is_null(body)) {
            begin_partition(r);
            op_put_row(r->out, ck, body);
        }
        if (bytes_is_null(body) || !is_live) {
            TRY(watch_dead(r, ck, is_covered));
            TRY(skip_dead(r));
            continue;
        }
        r->rows++;
        r->live_rows++;
        r->from->rows_read++;
        if (cmd->static_only || (cmd->partition_limit && r->live_rows >= cmd->partition_limit)) {
            *limit_reached = true;
            return OK;
        }
        if (ends_blindly(r)) {
            *end = ROWS_BUDGET;
            return OK;
        }
    }
    return cmd->with_tombstones ? pass_ranges(r, BYTES_NULL, end) : OK;
}

/* --- One partition -------------------------------------------------------------------------- */

static void stop_inside(struct reader *r, struct bytes ck)
{
    *r->pos = (struct read_position){.set = true,
                                     .pk = arena_dup(r->arena, r->pk),
                                     .rows_begun = !bytes_is_null(ck),
                                     .ck = arena_dup(r->arena, ck),
                                     .partition_rows = r->live_rows};
}

static void stop_behind(struct reader *r)
{
    *r->pos = (struct read_position){
        .set = true, .pk = arena_dup(r->arena, r->pk), .partition_done = true};
}

/* Reads the slices within the span. */
static err_t read_slices(struct reader *r, struct slice span, bool *limit_reached,
                         enum rows_end *end)
{
    const struct read_command *cmd = r->cmd;
    const uint8_t *kept = NULL;
    for (size_t i = 0; i < cmd->slices_count && !*limit_reached && *end == ROWS_ALL; i++) {
        struct slice s = cmd->slices[cmd->reversed ? cmd->slices_count - 1 - i : i];
        if (bytes_compare(s.lower, span.lower) < 0)
            s.lower = span.lower;
        if (bytes_compare(s.upper, span.upper) > 0)
            s.upper = span.upper;
        if (i > 0 && r->last_ck.p != kept)
            kept = (r->last_ck = arena_dup(r->arena, r->last_ck)).p;
        if (bytes_compare(s.lower, s.upper) < 0)
            TRY(read_slice(r, &s, limit_reached, end));
    }
    return OK;
}

static void insert_ranges(struct reader *r, size_t at)
{
    struct buf *ops = &r->from->scratch->ops;
    size_t rows_bytes = r->out->n - at;
    ops->n = 0;
    read_ranges_put(&r->ranges, ops);
    buf_extend(r->out, ops->n);
    memmove(r->out->p + at + ops->n, r->out->p + at, rows_bytes);
    memcpy(r->out->p + at, ops->p, ops->n);
}

/* Reads them with their range tombstones, which stand before the rows in an answer. */
static err_t read_slices_with_ranges(struct reader *r, struct slice span, bool *limit_reached,
                                     enum rows_end *end)
{
    struct buf *found = &r->from->scratch->ranges;
    size_t rows_at = r->begun ? r->out->n : 0;
    found->n = 0;
    r->ranges = (struct read_ranges){.sources = r->sources,
                                     .sources_count = r->sources_count,
                                     .reversed = r->cmd->reversed,
                                     .covering = r->deletion,
                                     .arena = r->arena,
                                     .found = found};
    TRY(read_slices(r, span, limit_reached, end));
    r->ranges_bytes = 0;
    bool is_cut = *end == ROWS_BUDGET || *limit_reached;
    if (found->n == 0 || (is_cut && bytes_is_null(r->last_ck)))
        return OK;
    if (is_cut && r->cmd->reversed)
        span.lower = r->last_ck;
    else if (is_cut)
        span.upper = key_just_after(r->arena, r->last_ck);
    size_t count = read_ranges_clip(&r->ranges, span);
    if (count == 0)
        return OK;
    size_t lapsed = read_ranges_count_before(&r->ranges, read_lapsed_s(r->cmd));
    count_tombstones(r, 2 * (count - lapsed), 2 * lapsed); /* their ends, as Cassandra counts */
    begin_partition(r);
    insert_ranges(r, rows_at ? rows_at : r->ops_at);
    return OK;
}

/* Reads what the sources that are `in` have of (r->token, r->pk). resume: the position to go on
 * from, or NULL. *stopped: the budget ended inside it and r->pos says where. */
static err_t read_partition(struct reader *r, const struct read_position *resume, bool *stopped)
{
    const struct read_command *cmd = r->cmd;
    struct slice span = {cmd->table->statics_in_rows ? LEAST : BOTTOM, TOP};
    bool limit_reached = false, static_is_live = false;
    enum rows_end end = ROWS_ALL;
    r->begun = *stopped = false;
    r->tombstones_before = (uint32_t)r->from->tombstones_read;
    r->last_ck = BYTES_NULL;
    r->live_rows = resume ? resume->partition_rows : 0;
    r->canonical = r->lone && r->lone->level;
    r->scanned++;
    r->steps += !resume;
    TRY(find_deletion(r));
    if (cmd->with_tombstones && !deletion_is_none(r->deletion)) {
        begin_partition(r);
        op_put_partition_deletion(r->out, r->deletion);
    }
    if ((!resume || resume->static_again) && (cmd->want_static || cmd->static_only))
        TRY(read_static(r, &static_is_live));
    if (resume && resume->rows_begun) {
        if (cmd->reversed)
            span.upper = resume->ck;
        else
            span.lower = key_just_after(r->arena, resume->ck);
    }
    if (!(cmd->static_only && static_is_live) &&
        !(cmd->partition_limit && r->live_rows >= cmd->partition_limit)) {
        TRY(cmd->with_tombstones ? read_slices_with_ranges(r, span, &limit_reached, &end)
                                 : read_slices(r, span, &limit_reached, &end));
    }
    if (r->begun)
        op_put_end(r->out);
    if (end == ROWS_BUDGET) {
        if (r->from->watch && dead_watch_is_inside(r->from->watch, r->live_rows))
            return ERR_BUSY;
        stop_inside(r, bytes_is_null(r->last_ck) && resume && resume->rows_begun ? resume->ck
                                                                                 : r->last_ck);
        *stopped = true;
    }
    return OK;
}

/* --- Many partitions ------------------------------------------------------------------------ */

/* Leads all sources to the partition of pk. *any: one of them has a part of it. */
static err_t find_partition(struct reader *r, struct bytes pk, bool *any)
{
    r->pk = pk;
    r->token = token_of_key(pk);
    r->lone = NULL;
    *any = false;
    for (size_t i = 0; i < r->sources_count; i++) {
        struct source *s = &r->sources[i];
        TRY(source_find(s, r->token, pk));
        if (s->in) {
            r->lone = *any ? NULL : s;
            *any = true;
        }
    }
    return OK;
}

/* The usual partition of a key-value table, one row in one source and nothing else, goes straight
 * through. *passed: cleared when it is another and nothing was done. */
static inline err_t pass_partition(struct reader *r, bool *passed)
{
    struct memtable_row row;
    *passed = false;
    if (!r->whole || !r->lone)
        return OK;
    err_t err = source_lone_row(r->lone, &row);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    if (!is_rejected(r, row.body, left_of(r->rows, r->budget->rows_max))) {
        if (!read_row_passes(r->cmd, &row.body))
            return OK;
        mark_partition(r, (uint32_t)r->from->tombstones_read);
        result_put_lone_row(r->out, r->pk, row.ck, row.body);
    }
    use_seq(r, row.seq);
    r->rows++;
    r->from->rows_read++;
    r->scanned += 2;
    r->steps += 2;
    *passed = true;
    return OK;
}

static err_t read_keys(struct reader *r, bool *more)
{
    const struct read_command *cmd = r->cmd;
    size_t i = 0;
    struct read_position from = *r->pos;
    *more = false;
    if (from.set) {
        while (i < cmd->keys_count && !bytes_equal(cmd->keys[i], from.pk))
            i++;
        if (from.partition_done && i < cmd->keys_count)
            i++;
    }
    for (bool first = true; i < cmd->keys_count; i++, first = false) {
        bool any, passed = false, stopped;
        if (!first && used_up(r)) {
            *more = true;
            stop_behind(r);
            return OK;
        }
        TRY(find_partition(r, cmd->keys[i], &any));
        if (!any)
            continue;
        bool resume = first && from.set && !from.partition_done;
        if (!resume)
            TRY(pass_partition(r, &passed));
        if (passed)
            continue;
        TRY(read_partition(r, resume ? &from : NULL, &stopped));
        if (stopped) {
            *more = true;
            return OK;
        }
    }
    return OK;
}

/* Every source stands before its first partition of the range. */
static err_t seek_all(struct reader *r, bool *none)
{
    const struct read_command *cmd = r->cmd;
    struct token token = cmd->start;
    struct bytes pk = BYTES_NULL;
    *none = false;
    if (r->pos->set) {
        pk = r->pos->pk;
        token = token_of_key(pk);
    } else if (!cmd->start_inclusive) {
        *none = token.value == INT64_MAX;
        if (!*none)
            token.value++;
    }
    if (*none)
        return OK;
    for (size_t i = 0; i < r->sources_count; i++)
        TRY(source_seek(&r->sources[i], token, pk, r->pos->set && r->pos->partition_done));
    return OK;
}

/* The least next partition of all sources; those that have it are `in`, and r->lone when there is
 * but one. */
static bool pick_partition(struct reader *r)
{
    struct source *best = NULL;
    if (r->sources_count == 1) {
        r->lone = best = &r->sources[0];
        best->in = best->has_partition;
        r->token = source_key(best, &r->pk);
        return best->in;
    }
    for (size_t i = 0; i < r->sources_count; i++) {
        struct source *s = &r->sources[i];
        s->in = false;
        if (!s->has_partition)
            continue;
        struct bytes pk;
        struct token token = source_key(s, &pk);
        int c = best ? partition_compare(token, pk, r->token, r->pk) : -1;
        if (c > 0)
            continue;
        if (c < 0)
            for (size_t k = 0; k < i; k++)
                r->sources[k].in = false;
        r->lone = c == 0 ? NULL : s;
        best = s;
        r->token = token;
        r->pk = pk;
        s->in = true;
    }
    return best != NULL;
}

/* Leads on the sources that have the partition in hand. passed: pass_partition() did it. */
static err_t advance(struct reader *r, bool passed)
{
    if (r->lone)
        return source_next_partition(r->lone, passed);
    for (size_t i = 0; i < r->sources_count; i++)
        if (r->sources[i].in)
            TRY(source_next_partition(&r->sources[i], false));
    return OK;
}

static bool past_end(const struct reader *r)
{
    int64_t end = r->cmd->end.value;
    return r->cmd->end_exclusive ? r->token.value >= end : r->token.value > end;
}

static err_t read_range(struct reader *r, bool *more)
{
    struct read_position from = *r->pos;
    bool none, full = false;
    *more = false;
    TRY(seek_all(r, &none));
    while (!none && pick_partition(r) && !past_end(r)) {
        bool resume = from.set && !from.partition_done && bytes_equal(from.pk, r->pk);
        bool passed = false, stopped = false;
        if (full) {
            *more = true;
            return OK;
        }
        from.set = false;
        if (!resume)
            TRY(pass_partition(r, &passed));
        if (!passed)
            TRY(read_partition(r, resume ? &from : NULL, &stopped));
        if (stopped) {
            *more = true;
            return OK;
        }
        full = used_up(r);
        if (full)
            stop_behind(r);
        TRY(advance(r, passed));
    }
    return OK;
}

static void set_scans(const struct reader *r, bool scans)
{
    for (size_t i = 0; i < r->sources_count; i++)
        if (r->sources[i].level)
            kv_cursor_set_scans(r->sources[i].level->map.kv, scans);
}

err_t read_sources(struct read_sources *sources, const struct read_command *cmd,
                   struct read_position *pos, const struct read_budget *budget, struct arena *a,
                   struct buf *out, bool *more, uint64_t *seq_used)
{
    struct reader r;
    r.from = sources;
    r.cmd = cmd;
    r.pos = pos;
    r.budget = budget;
    r.arena = a;
    r.out = out;
    r.out_start = out->n;
    r.seq_used = 0;
    r.rows = r.scanned = r.steps = 0;
    r.bytes_max = budget->bytes_max;
    r.ranges_bytes = 0;
    if (cmd->with_tombstones) {
        r.bytes_max = read_budget_bytes_in_all(budget);
        r.live_bytes = r.unsure = 0;
        r.buckets = table_buckets(cmd->table);
    }
    r.skip = (struct read_skip){.store = sources->store};
    r.sources_count = 0;
    r.shape.n = r.shape.seen_n = 0;
    r.row = (struct row_reader){.cmd = cmd, .scratch = sources->scratch};
    r.whole = !cmd->with_tombstones && !cmd->table->statics_in_rows && cmd->slices_count == 1 &&
              cmd->slices[0].lower.n == 0 && bytes_equal(cmd->slices[0].upper, TOP);
    r.lone = NULL;
    for (size_t i = 0; i < 2; i++)
        if (sources->memtables[i] &&
            source_of_memtable(&r.sources[r.sources_count], sources->memtables[i], cmd))
            r.sources_count++;
    const struct source *runs = &r.sources[r.sources_count];
    for (size_t i = 0; i < sources->runs_count; i++)
        source_of_run(&r.sources[r.sources_count++], sources->runs[i], cmd);
    if (sources->level)
        source_of_level(&r.sources[r.sources_count++], sources->level, cmd);
    for (size_t i = 0; i < r.sources_count; i++)
        r.sources[i].scratch = &sources->scratch->of_sources[i];
    *more = false;
    err_t err = OK;
    bool scans = cmd->is_range || pos->set; /* a read that has filled a chunk may go far, too */
    if (scans)
        set_scans(&r, true);
    if (r.sources_count > 0 && cmd->slices_count > 0)
        err = cmd->is_range ? read_range(&r, more) : read_keys(&r, more);
    if (scans)
        set_scans(&r, false);
    for (size_t i = 0; i < r.sources_count; i++)
        source_end(&r.sources[i]);
    for (size_t i = 0; i < sources->runs_count; i++)
        sources->runs_searched += runs[i].was_searched;
    if (r.row.met_large)
        read_scratch_trim(sources->scratch);
    sources->scanned += r.scanned;
    *seq_used = r.seq_used;
    return err;
}

err_t read_memtable(const struct memtable *m, const struct read_command *cmd,
                    struct read_position *pos, const struct read_budget *budget, struct arena *a,
                    struct buf *out, bool *more, uint64_t *seq_used)
{
    struct read_scratch scratch = {0};
    struct read_sources sources = {.memtables = {m, NULL}, .scratch = &scratch};
    err_t err = read_sources(&sources, cmd, pos, budget, a, out, more, seq_used);
    read_scratch_free(&scratch);
    return err;
}
