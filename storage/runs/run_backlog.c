/* Which sweeps and compactions are due, how far they are behind, and the throttle that slows writes
 * down to their speed. Also, when the level is so fragmented that its file should be copied.
 *
 * A table's *backlog* is 1000 when its runs hold twice the bytes that make a sweep due, not
 * counting those that are being swept, or when they are four times as many as a compaction takes.
 * From there on the throttle limits writes to a little over the store's recent rate, divided by the
 * square of the backlog's growth. It is off while jobs are paused or fail, since waiting would not
 * help then.
 *
 * Only as many stores of a node sweep at a time as it has merge threads. That evens the load, lets
 * whole files go, and keeps what is read ahead within memory. Stores that wait bid with their
 * backlog, and the highest goes next. */
#include "storage/store_priv.h"

enum {
    /* In thousandths of the throttle's threshold. */
    BACKLOG_HURRY = 600,
    BACKLOG_BEHIND = 800,
    BACKLOG_THROTTLED = 1000,
    /* A sweep joins the spans at which a run is void, if they have become so many. */
    VOID_SPANS_MAX = 4096,
    /* A bid that is not repeated expires after this time. */
    BID_S = 2,
    BYTES_PER_S_MIN = 128 << 10,
    CREDIT_US_MAX = 100 * 1000,
    MEASURE_US_MIN = 1000 * 1000,
    /* A level is fragmented if sweeps write less than this at once, on average. */
    STRETCH_BYTES_MIN = 64 << 10,
    /* A copy of the file costs as much as one sweep of all of it. Where it does not help, it still
     * follows only after so many. */
    SWEEPS_BETWEEN_COPIES = 6,
};

static bool is_of(const struct sweep *w, const struct table *t)
{
    return uuid_equal(&w->table_id, &t->id) && w->incarnation == t->incarnation;
}

uint64_t runs_being_swept(const struct store *s, const struct table *t)
{
    uint64_t last = 0;
    for (size_t i = 0; i < s->runs.sweeps_count; i++) {
        const struct sweep *w = s->runs.sweeps[i];
        if (is_of(w, t) && w->is_whole && w->last > last)
            last = w->last;
    }
    return last;
}

static uint64_t entry_bytes(const struct run *r)
{
    return r->content.blocks.entry_bytes;
}

/* In thousandths of the throttle's threshold. */
static uint64_t backlog_of(const struct store *s, const struct table *t, const struct run_list *l)
{
    const struct run_policy *p = s->options.runs;
    uint64_t swept = runs_being_swept(s, t), bytes = 0;
    uint64_t level_bytes = catalogue_record(&s->tables, t)->blocks.entry_bytes;
    for (const struct run *r = l->runs; r < l->runs + l->count; r++)
        *(r->last > swept ? &bytes : &level_bytes) += run_live_part(r, entry_bytes(r));
    uint64_t by_bytes = bytes * 1000 / (2 * level_bytes * p->dense_permille / 1000 + 1);
    uint64_t by_count = l->count * 1000 / (4 * p->fan_in);
    /* Writes have all but stopped before there are RUNS_MAX. */
    if (by_count > BACKLOG_THROTTLED)
        by_count += 7 * (by_count - BACKLOG_THROTTLED);
    return by_bytes > by_count ? by_bytes : by_count;
}

/* The clock may have been set back. */
static bool is_old(const struct store *s, const struct run_list *l, int64_t now_s)
{
    const struct run_policy *p = s->options.runs;
    int64_t made_s = l->runs[0].made_s;
    int64_t age_max_s = store_is_large(s) ? p->age_max_s : p->small_age_max_s;
    return made_s <= now_s - age_max_s || made_s >= now_s + age_max_s;
}

enum sweep_need runs_sweep_need(const struct store *s, const struct table *t,
                                const struct run_list *l, int64_t now_s)
{
    uint64_t bytes = 0, partitions = 0;
    bool is_damaged = false, is_ragged = false;
    if (l->count == 0 || runs_being_swept(s, t))
        return SWEEP_NOT_DUE;
    for (const struct run *r = l->runs; r < l->runs + l->count; r++) {
        bytes += entry_bytes(r);
        partitions = r->partitions > partitions ? r->partitions : partitions;
        is_damaged |= run_file_is_damaged(r->file);
        is_ragged |= r->void_tokens.count > VOID_SPANS_MAX;
    }
    if (is_damaged || !table_may_have_runs(s, t))
        return SWEEP_AT_ONCE;
    uint64_t backlog = backlog_of(s, t, l);
    if (s->runs.lacks_room || store_has_pressure(s, DISK_IS_SHORT) || backlog >= BACKLOG_THROTTLED)
        return SWEEP_OVERDUE;
    bool has_expired = t->base == NULL && store_expiry_wants_sweep(s, l, now_s);
    if (!is_old(s, l, now_s) && !is_ragged && !has_expired &&
        !rows_are_dense(s, t, bytes, partitions))
        return SWEEP_NOT_DUE;
    return backlog >= BACKLOG_HURRY ? SWEEP_LATE : SWEEP_DUE;
}

/* A bid is the monotonic second at which it was made, in the upper half, and a backlog. */
static uint64_t bid_of(struct mono_us now, uint64_t backlog)
{
    return (uint64_t)(now.us / 1000000) << 32 | backlog;
}

/* Returns the backlog of the highest bid, or 0 if that has expired. Another thread's clock may be
 * slightly ahead. */
static uint32_t highest_bid(const struct run_policy *p, struct mono_us now)
{
    uint64_t bid = __atomic_load_n(&p->bid, __ATOMIC_RELAXED);
    return now.us / 1000000 - (int64_t)(bid >> 32) <= BID_S ? (uint32_t)bid : 0;
}

/* Where two stores race, one too many sweeps, which does no harm. */
bool runs_bid_for_sweep(struct store *s, const struct table *t, const struct run_list *l,
                        struct now now)
{
    struct run_policy *p = s->options.runs;
    uint64_t own = backlog_of(s, t, l) + (is_old(s, l, wall_s(now.wall)) ? BACKLOG_THROTTLED : 0);
    /* A store whose jobs fail must not keep the others waiting. */
    own = s->runs.throttle.job_err != OK ? 0 : own < UINT32_MAX ? own : UINT32_MAX;
    if (own < highest_bid(p, now.mono))
        return false;
    bool is_free = __atomic_load_n(&p->sweeping, __ATOMIC_RELAXED) < p->sweeps_max;
    __atomic_store_n(&p->bid, is_free ? 0 : bid_of(now.mono, own), __ATOMIC_RELAXED);
    return is_free;
}

/* The output of a compaction is void only where all inputs are. If a sweep had only some of them,
 * their rows would show again after the level's tombstones for them were purged. */
static bool crosses_sweep(const struct store *s, const struct table *t, const struct run *first,
                          const struct run *last)
{
    for (size_t i = 0; i < s->runs.sweeps_count; i++) {
        const struct sweep *w = s->runs.sweeps[i];
        if (is_of(w, t) && first->last <= w->last && w->last < last->last)
            return true;
    }
    return false;
}

/* Takes the cheapest neighbors of similar size. The output lacks corrections where an input does,
 * which would slow down a repair that sees it. Runs that are being swept will soon be gone.
 *
 * Among many runs it takes the cheapest of any kind. Otherwise a long sweep could hold nearly all
 * places in the list, and the flushes, which must then write the level, would starve that sweep. */
size_t runs_to_compact(const struct store *s, const struct table *t, const struct run_list *l,
                       size_t *first)
{
    size_t fan_in = s->options.runs ? s->options.runs->fan_in : SIZE_MAX;
    uint64_t least = UINT64_MAX, swept = runs_being_swept(s, t);
    for (size_t at = 0; l->count - at >= fan_in; at++) {
        const struct run *r = &l->runs[at];
        uint64_t bytes = 0, largest = 0;
        for (size_t i = 0; i < fan_in; i++) {
            uint64_t own = run_live_part(&r[i], entry_bytes(&r[i]));
            bytes += own;
            largest = own > largest ? own : largest;
        }
        bool are_similar = 2 * largest * fan_in <= 3 * bytes;
        bool is_welcome = are_similar && r->last > swept && !runs_cross_pin(s, r, r + fan_in - 1);
        if ((is_welcome || l->count >= 3 * fan_in) && bytes < least &&
            !crosses_sweep(s, t, r, r + fan_in - 1)) {
            least = bytes;
            *first = at;
        }
    }
    return least == UINT64_MAX ? 0 : fan_in;
}

/* --- Fragmentation ---------------------------------------------------------------------------- */

static uint64_t level_block_bytes(const struct store *s)
{
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < s->tables.cap; i++)
        bytes += s->tables.by_slot[i] ? s->tables.by_slot[i]->blocks.block_bytes : 0;
    return bytes;
}

/* LMDB reuses free pages wherever they lie, so the stretches that sweeps write become shorter and
 * shorter. They are judged whenever sweeps have written as much as the file holds. */
void runs_note_swept(struct store *s, uint64_t bytes, uint64_t stretches)
{
    struct run_layout *x = &s->runs.layout;
    x->bytes += bytes;
    x->stretches += stretches;
    if (x->bytes <= level_block_bytes(s))
        return;
    if (x->skipped)
        x->skipped--;
    else
        x->is_fragmented = x->bytes < STRETCH_BYTES_MIN * x->stretches;
    x->bytes = x->stretches = 0;
}

bool store_is_fragmented(const struct store *s)
{
    return s->runs.layout.is_fragmented;
}

void store_forget_fragmentation(struct store *s)
{
    s->runs.layout = (struct run_layout){.skipped = SWEEPS_BETWEEN_COPIES - 1};
}

/* --- The throttle ----------------------------------------------------------------------------- */

/* Measures the rate of the writes themselves, because flushes that have waited follow each other
 * much faster. Pauses between bursts lower it only slowly. */
static void measure_writes(struct run_throttle *x, struct mono_us now)
{
    if (x->written_bytes == 0 || now.us - x->measured.us < MEASURE_US_MIN)
        return;
    uint64_t rate = x->written_bytes * 1000 / ((uint64_t)(now.us - x->measured.us) / 1000);
    uint64_t before = x->is_on ? x->bytes_per_s : x->bytes_per_s - x->bytes_per_s / 8;
    x->bytes_per_s = x->measured.us && rate > before ? rate : before;
    x->written_bytes = 0;
    x->measured = now;
}

void runs_judge_backlog(struct store *s, struct mono_us now)
{
    struct run_throttle *x = &s->runs.throttle;
    bool has_work = s->runs.sweeps_count || s->runs.compaction || x->waits_to_sweep;
    bool was_on = x->is_on;
    measure_writes(x, now);
    x->backlog = 0;
    for (size_t i = 0; s->options.runs && i < s->tables.runs.count; i++) {
        const struct run_list *l = &s->tables.runs.items[i];
        const struct table *t = store_table_of_runs(s, l);
        uint64_t backlog = t && !store_runs_are_paused(s, t) ? backlog_of(s, t, l) : 0;
        x->backlog = backlog > x->backlog ? backlog : x->backlog;
    }
    x->must_hurry = x->backlog >= BACKLOG_HURRY ||
                    (s->options.runs && highest_bid(s->options.runs, now) >= BACKLOG_HURRY);
    x->is_on = x->backlog >= BACKLOG_THROTTLED && has_work && x->job_err == OK;
    if (x->is_on && !was_on) {
        x->credit_bytes = 1;
        x->credited = now;
    }
}

void runs_give_credit(struct store *s, struct mono_us now)
{
    struct run_throttle *x = &s->runs.throttle;
    double growth = (double)x->backlog / BACKLOG_THROTTLED;
    double bytes_per_s = 1.25 * (double)x->bytes_per_s / (growth * growth);
    double bytes_per_us = (bytes_per_s > BYTES_PER_S_MIN ? bytes_per_s : BYTES_PER_S_MIN) / 1e6;
    int64_t given = (int64_t)(bytes_per_us * (double)(now.us - x->credited.us));
    int64_t most = x->credit_bytes_max = (int64_t)(bytes_per_us * CREDIT_US_MAX);
    if (given <= 0)
        return;
    x->credit_bytes = x->credit_bytes + given < most ? x->credit_bytes + given : most;
    x->credited = now;
}

/* --- For operators ---------------------------------------------------------------------------- */

static size_t find_paused(const struct store *s, const struct table *t)
{
    const struct buf *ids = &s->runs.paused_ids;
    size_t at = 0;
    while (at < ids->n && memcmp(ids->p + at, t->id.b, sizeof t->id.b) != 0)
        at += sizeof t->id.b;
    return at;
}

bool store_runs_are_paused(const struct store *s, const struct table *t)
{
    return s->runs.all_paused != (find_paused(s, t->base ? t->base : t) < s->runs.paused_ids.n);
}

void store_runs_pause(struct store *s, const struct table *t, bool is_paused)
{
    struct buf *ids = &s->runs.paused_ids;
    if (t == NULL) {
        s->runs.all_paused = is_paused;
        ids->n = 0;
    } else if (store_runs_are_paused(s, t) != is_paused) {
        size_t at = find_paused(s, t);
        if (at == ids->n)
            buf_put(ids, t->id.b, sizeof t->id.b);
        else
            memmove(ids->p + at, ids->p + (ids->n -= sizeof t->id.b), sizeof t->id.b);
    }
}

static void add_stats(const struct store *s, const struct run_list *l, struct run_stats *out)
{
    const struct table *t = store_table_of_runs(s, l);
    const struct run_compaction *c = s->runs.compaction;
    size_t first;
    for (const struct run *r = l->runs; r < l->runs + l->count; r++) {
        out->count++;
        out->bytes_max = r->identity.bytes > out->bytes_max ? r->identity.bytes : out->bytes_max;
        out->bytes += r->identity.bytes;
        out->filter_bytes += r->file->filter.n;
    }
    if (t == NULL || s->options.runs == NULL)
        return;
    uint64_t backlog = backlog_of(s, t, l);
    out->is_behind |= backlog >= BACKLOG_BEHIND;
    out->is_throttled |= backlog >= BACKLOG_THROTTLED && s->runs.throttle.is_on;
    out->pending += (c && uuid_equal(&c->table_id, &t->id)) || runs_to_compact(s, t, l, &first);
    out->pending += runs_sweep_need(s, t, l, s->runs.wall_s) != SWEEP_NOT_DUE;
    for (size_t i = 0; i < s->runs.sweeps_count; i++)
        out->pending += is_of(s->runs.sweeps[i], t) && !s->runs.sweeps[i]->only_sums;
}

struct run_stats store_run_stats(const struct store *s, const struct table *t)
{
    struct run_stats out = t ? (struct run_stats){0} : s->runs.totals;
    const struct run_list *own = t ? catalogue_runs(&s->tables, t) : NULL;
    for (size_t i = 0; i < s->tables.runs.count; i++)
        if (t == NULL || &s->tables.runs.items[i] == own)
            add_stats(s, &s->tables.runs.items[i], &out);
    return out;
}
