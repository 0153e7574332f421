/* Which sweeps and compactions are due, how far they are behind, and the throttle that slows writes
 * down to their speed.
 *
 * A table's *backlog* is the runs that no sweep of all tokens is merging. The throttle begins when
 * they hold twice the bytes that make a sweep due, or are four times as many as a compaction takes.
 * It admits writes at one and a half times the speed at which jobs read runs, and at less as the
 * backlog grows. It is off while jobs are paused or fail, since waiting would not help then. */
#include "storage/store_priv.h"

enum {
    /* In thousandths of the throttle's threshold. */
    BACKLOG_BEHIND = 750,
    BACKLOG_THROTTLED = 1000,
    /* A sweep joins the spans at which a run is void, if they have become so many. */
    VOID_SPANS_MAX = 4096,
    /* The speed of jobs is averaged over this time. */
    WINDOW_US = 2 * 1000 * 1000,
    BYTES_PER_S_MIN = 128 << 10,
    CREDIT_US_MAX = 100 * 1000,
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
    uint64_t swept = runs_being_swept(s, t), count = 0, bytes = 0;
    uint64_t level_bytes = catalogue_record(&s->tables, t)->blocks.entry_bytes;
    for (const struct run *r = l->runs; r < l->runs + l->count; r++) {
        count += r->last > swept;
        *(r->last > swept ? &bytes : &level_bytes) += run_live_part(r, entry_bytes(r));
    }
    uint64_t by_bytes = bytes * 1000 / (2 * level_bytes * p->dense_permille / 1000 + 1);
    uint64_t by_count = count * 1000 / (4 * p->fan_in);
    return by_bytes > by_count ? by_bytes : by_count;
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
    if (is_damaged || !table_may_have_runs(s, t) || s->runs.lacks_room || s->room.verdict.lack ||
        backlog_of(s, t, l) >= BACKLOG_THROTTLED)
        return SWEEP_PRESSING;
    /* The clock may have been set back. */
    int64_t made_s = l->runs[0].made_s, age_max_s = s->options.runs->age_max_s;
    bool is_old = made_s <= now_s - age_max_s || made_s >= now_s + age_max_s;
    return is_old || is_ragged || rows_are_dense(s, t, bytes, partitions) ? SWEEP_DUE
                                                                          : SWEEP_NOT_DUE;
}

/* The output of a compaction is void only where all inputs are. If a sweep had only some of them,
 * their rows would show again after the level's tombstones for them were purged. */
static bool crosses_sweep(const struct store *s, const struct table *t, const struct run *first,
                          const struct run *last)
{
    for (size_t i = 0; i < s->runs.sweeps_count; i++) {
        const struct sweep *w = s->runs.sweeps[i];
        if (is_of(w, t) && first->last <= w->last && (w->is_whole || w->last < last->last))
            return true;
    }
    return false;
}

/* Takes the cheapest neighbors of similar size; among many runs, the cheapest of any size. */
size_t runs_to_compact(const struct store *s, const struct table *t, const struct run_list *l,
                       size_t *first)
{
    size_t fan_in = s->options.runs ? s->options.runs->fan_in : SIZE_MAX;
    uint64_t least = UINT64_MAX;
    for (size_t at = 0; l->count - at >= fan_in; at++) {
        const struct run *r = &l->runs[at];
        uint64_t bytes = 0, largest = 0;
        for (size_t i = 0; i < fan_in; i++) {
            uint64_t own = run_live_part(&r[i], entry_bytes(&r[i]));
            bytes += own;
            largest = own > largest ? own : largest;
        }
        bool are_similar = 2 * largest * fan_in <= 3 * bytes;
        if ((are_similar || l->count >= 3 * fan_in) && bytes < least &&
            !crosses_sweep(s, t, r, r + fan_in - 1)) {
            least = bytes;
            *first = at;
        }
    }
    return least == UINT64_MAX ? 0 : fan_in;
}

/* --- The throttle ----------------------------------------------------------------------------- */

void runs_judge_backlog(struct store *s, struct mono_us now, uint64_t merged_bytes)
{
    struct run_throttle *x = &s->runs.throttle;
    bool has_work = s->runs.sweeps_count || s->runs.compaction, was_on = x->is_on;
    if (merged_bytes && x->measured.us)
        x->bytes_per_s = (x->bytes_per_s * (WINDOW_US / 1000) + merged_bytes * 1000) /
                         (uint64_t)((WINDOW_US + now.us - x->measured.us) / 1000);
    if (merged_bytes || !has_work || x->measured.us == 0)
        x->measured.us = has_work ? now.us : 0;
    x->backlog = 0;
    for (size_t i = 0; s->options.runs && i < s->tables.runs.count; i++) {
        const struct run_list *l = &s->tables.runs.items[i];
        const struct table *t = store_table_of_runs(s, l);
        uint64_t backlog = t && !store_runs_are_paused(s, t) ? backlog_of(s, t, l) : 0;
        x->backlog = backlog > x->backlog ? backlog : x->backlog;
    }
    x->is_on = x->backlog >= BACKLOG_THROTTLED && has_work && !x->has_failed;
    if (x->is_on && !was_on) {
        x->credit_bytes = 1;
        x->credited = now;
    }
}

void runs_give_credit(struct store *s, struct mono_us now)
{
    struct run_throttle *x = &s->runs.throttle;
    double excess = (double)x->backlog / BACKLOG_THROTTLED, share = 1.5 / (excess * excess);
    double bytes_per_s = (double)x->bytes_per_s * (share > 0.25 ? share : 0.25);
    double bytes_per_us = (bytes_per_s > BYTES_PER_S_MIN ? bytes_per_s : BYTES_PER_S_MIN) / 1e6;
    int64_t given = (int64_t)(bytes_per_us * (double)(now.us - x->credited.us));
    int64_t most = (int64_t)(bytes_per_us * CREDIT_US_MAX);
    if (given <= 0)
        return;
    x->credit_bytes = x->credit_bytes + given < most ? x->credit_bytes + given : most;
    x->credited = now;
}

bool runs_are_behind(const struct store *s)
{
    return s->runs.throttle.backlog >= BACKLOG_BEHIND;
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
    return s->runs.all_paused != (find_paused(s, t) < s->runs.paused_ids.n);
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
        out->runs++;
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
        out->pending += is_of(s->runs.sweeps[i], t);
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
