/* See range_limit.h. */
#include "server/coord/range_limit.h"

#include <stdatomic.h>

enum { LIMITED_US = 10 * 1000 * 1000 };

bool range_limit_has_room(const struct range_limit *l)
{
    return atomic_load_explicit(&l->running, memory_order_relaxed) < RANGES_RUNNING_MAX;
}

void range_limit_count(struct range_limit *l, int change)
{
    atomic_fetch_add_explicit(&l->running, (uint32_t)change, memory_order_relaxed);
}

static uint64_t bit_of(const struct unpaged_scan *x)
{
    return UINT64_C(1) << x->table_slot % 64;
}

static uint64_t limited_tables(const struct range_limit *l, struct mono_us now)
{
    return now.us < l->limited_until_us ? l->tables : 0;
}

bool range_limit_begin_unpaged(struct range_limit *l, const struct unpaged_scan *x)
{
    if (limited_tables(l, x->began) & bit_of(x) && l->unpaged >= l->unpaged_max) {
        l->limited_until_us = x->began.us + LIMITED_US;
        return false;
    }
    l->unpaged++;
    return true;
}

void range_limit_end_unpaged(struct range_limit *l, const struct unpaged_scan *x,
                             bool is_informative, struct mono_us now)
{
    uint32_t count = l->unpaged--, max = l->unpaged_max;
    uint64_t tables = limited_tables(l, now);
    int64_t took_us = now.us - x->began.us, allowed_us = x->deadline.us - x->began.us;
    if (!is_informative)
        return;
    /* One that is alone is too large, whatever the limit. */
    if (took_us >= allowed_us && count > 1) {
        l->unpaged_max = 1;
        l->tables = tables | bit_of(x);
        l->limited_until_us = now.us + LIMITED_US;
    } else if (tables & bit_of(x) && took_us > allowed_us / 2 && max > 1) {
        l->unpaged_max = max - 1;
    } else if (tables & bit_of(x) && took_us < allowed_us / 4 && 2 * count >= max) {
        l->unpaged_max = max + 1;
    }
}
