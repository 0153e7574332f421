/* Delivering hints: see hints.h. */
#include "repair/hints.h"

#include "cql/base/backoff.h"
#include "cql/base/rate.h"
#include "cql/data/mutation.h"
#include "cql/schema/purged.h"

#include <stdatomic.h>

enum { RATE_MIN = 1024 };

bool hints_may_read(const struct hints_delivery *d, struct now now)
{
    uint32_t window = d->window ? d->window : 1;
    return now.mono.us >= d->due.us && !d->failing && d->on_way < window;
}

bool hints_fits(const struct hints_batch *b, const struct hints_options *o, size_t bytes)
{
    if (b->count == 0)
        return true;
    return b->count < o->batch_count && b->count < HINTS_BATCH_MAX &&
           b->bytes + bytes <= o->batch_bytes;
}

uint32_t hints_add(struct hints_batch *b, struct bytes ck, int64_t timestamp, size_t bytes)
{
    ensure(b->count < HINTS_BATCH_MAX);
    b->slots[b->count] = (struct hint_slot){.ck = ck, .timestamp = timestamp};
    b->bytes += bytes;
    return b->count++;
}

void hints_sent(struct hints_delivery *d, struct mono_us due)
{
    d->on_way++;
    if (due.us > d->due.us)
        d->due = due;
}

enum hint_outcome hint_outcome_of(err_t err)
{
    switch (err) {
    case OK: return HINT_DELIVERED;
    case ERR_STALE: return HINT_PUT_OFF;
    case ERR_NOT_FOUND:
    case ERR_INVALID:
    case ERR_CORRUPT: return HINT_DROPPED;
    default: return HINT_FAILED;
    }
}

void hints_answer(struct hints_delivery *d, struct hints_batch *b, uint32_t slot,
                  enum hint_outcome outcome)
{
    ensure(slot < b->count && !b->slots[slot].done);
    b->slots[slot].done = true;
    b->slots[slot].failed = outcome == HINT_FAILED;
    b->slots[slot].is_put_off = outcome == HINT_PUT_OFF;
    b->answered++;
    d->has_put_off |= outcome == HINT_PUT_OFF;
    d->delivered += outcome == HINT_DELIVERED;
    d->dropped += outcome == HINT_DROPPED;
    d->failures += outcome == HINT_FAILED || outcome == HINT_PUT_OFF;
}

bool hints_all_answered(const struct hints_batch *b)
{
    return b->count > 0 && b->answered == b->count;
}

/* What was sent together fails together: that is one reason for a pause, not many. */
static void fail(struct hints_delivery *d, const struct hints_options *o, struct now now)
{
    if (d->failing)
        return;
    d->failing = true;
    d->window = 1;
    struct backoff b = {.first_us = o->backoff_us_min, .max_us = o->backoff_us_max};
    d->backoff_us = backoff_next_us(b, d->backoff_us);
    d->due.us = now.mono.us + d->backoff_us;
}

uint32_t hints_end(struct hints_delivery *d, const struct hints_options *o, struct now now,
                   const struct hints_batch *b, int64_t *timestamp)
{
    ensure(hints_all_answered(b) && d->on_way > 0);
    uint32_t good = 0;
    *timestamp = INT64_MIN;
    while (good < b->count && !b->slots[good].failed) {
        if (b->slots[good].timestamp > *timestamp)
            *timestamp = b->slots[good].timestamp;
        good++;
    }
    if (good < b->count) {
        fail(d, o, now);
    } else if (!d->failing) {
        d->backoff_us = 0;
        uint32_t window = d->window ? d->window : 1;
        d->window = window < HINTS_WINDOW_MAX ? window + 1 : HINTS_WINDOW_MAX;
    }
    if (--d->on_way == 0)
        d->failing = false;
    return good;
}

bool hint_is_useless(const struct schema *s, struct bytes mutation, struct wall_us now)
{
    struct mutation m;
    if (mutation_decode(mutation, &m) != OK)
        return true;
    const struct table *t = schema_table_by_id(s, &m.table_id);
    if (t == NULL || m.incarnation < t->incarnation)
        return true;
    return purge_may_uncover(
        t, &(struct old_data){SOURCE_HINT, m.token.value, .created = m.created}, now);
}

/* --- Pace ------------------------------------------------------------------------------------- */

static struct hints_pace_lane *lane_of(struct hints_pace *p, uint16_t member)
{
    return &p->lanes[member % HINTS_PACE_LANES];
}

void hints_pace_join(struct hints_pace *p, uint16_t member)
{
    if (atomic_fetch_add_explicit(&lane_of(p, member)->shards, 1, memory_order_relaxed) == 0)
        atomic_fetch_add_explicit(&p->nodes, 1, memory_order_relaxed);
}

void hints_pace_leave(struct hints_pace *p, uint16_t member)
{
    if (atomic_fetch_sub_explicit(&lane_of(p, member)->shards, 1, memory_order_relaxed) == 1)
        atomic_fetch_sub_explicit(&p->nodes, 1, memory_order_relaxed);
}

struct mono_us hints_pace_take(struct hints_pace *p, uint16_t member, struct now now, size_t bytes,
                               int64_t bytes_per_s, uint32_t live_count)
{
    if (bytes_per_s <= 0)
        return now.mono;
    uint32_t nodes = atomic_load_explicit(&p->nodes, memory_order_relaxed);
    int64_t rate = bytes_per_s / (live_count > nodes ? live_count - nodes : 1);
    _Atomic int64_t *at = &lane_of(p, member)->busy_until_us;
    int64_t before = atomic_load_explicit(at, memory_order_relaxed), until;
    do
        until =
            rate_take((struct mono_us){before}, now.mono, bytes, rate > RATE_MIN ? rate : RATE_MIN)
                .us;
    while (!atomic_compare_exchange_weak_explicit(at, &before, until, memory_order_relaxed,
                                                  memory_order_relaxed));
    return (struct mono_us){until};
}
