/* See least.h. */
#include "storage/vectors/least.h"

#include "cql/base/order.h"
#include "storage/vectors/lanes.h"

#include <stdlib.h>

/* After so many partitions, the order of the input is taken to defeat the pivots. */
enum { ROUNDS_MAX = 64 };

static int compare(const void *a, const void *b)
{
    const struct valued *x = a, *y = b;
    return x->value < y->value ? -1 : x->value > y->value ? 1 : order_unsigned(x->id, y->id);
}

/* Moves the items that come before the one in the middle to the front, and that one behind them.
 * Returns its place. The loop has no branch, because its outcome would be random. */
static uint32_t partition(struct valued *items, uint32_t low, uint32_t high)
{
    struct valued pivot = items[low + (high - low) / 2];
    uint32_t at = low;
    items[low + (high - low) / 2] = items[high - 1];
    for (uint32_t i = low; i < high - 1; i++) {
        struct valued v = items[i];
        items[i] = items[at];
        items[at] = v;
        at += (uint32_t)((v.value < pivot.value) | ((v.value == pivot.value) & (v.id < pivot.id)));
    }
    items[high - 1] = items[at];
    items[at] = pivot;
    return at;
}

void least_trim(struct least *l)
{
    uint32_t low = 0, high = l->count, last = l->wanted - 1;
    if (l->count < l->wanted)
        return;
    for (int round = 0; high - low > 1; round++) {
        if (round == ROUNDS_MAX) {
            qsort(l->items + low, high - low, sizeof *l->items, compare);
            break;
        }
        uint32_t at = partition(l->items, low, high);
        low = at < last ? at + 1 : at == last ? at : low;
        high = at > last ? at : at == last ? at : high;
    }
    l->count = l->wanted;
    l->limit = l->items[last].value;
}

/* A search may rank all lists, for which qsort() is several times slower. */
static void sort(struct valued *items, uint32_t count)
{
    struct range {
        uint32_t low, high, rounds;
    } waiting[ROUNDS_MAX + 1] = {{0, count, 0}};
    for (size_t left = 1; left > 0;) {
        struct range r = waiting[--left];
        while (r.high - r.low > 1 && r.rounds < ROUNDS_MAX) {
            uint32_t at = partition(items, r.low, r.high);
            waiting[left++] = (struct range){at + 1, r.high, ++r.rounds};
            r.high = at;
        }
        if (r.high - r.low > 1)
            qsort(items + r.low, r.high - r.low, sizeof *items, compare);
    }
}

void least_sort(struct least *l)
{
    least_trim(l);
    sort(l->items, l->count);
}

/* --- Minima of lanes -------------------------------------------------------------------------- */

#define INTS8(p)     (*(ints8 *)(void *)(p))
#define LANE_NUMBERS ((ints8){0, 1, 2, 3, 4, 5, 6, 7})

/* Positive floats are in the order of their bits, and the others count as 0. */
WIDE(int, add_lanes, (struct lane_minima * m, const float *values, int32_t first, int32_t end),
     (m, values, first, end))
{
#pragma GCC unroll 4
    for (int k = 0; k < MINIMA_LANES; k += 8) {
        ints8 bits = (ints8)FLOATS8(values + k), ids = LANE_NUMBERS + (first + k);
        ints8 ranks = ((INT32_MAX - (bits & (bits > 0))) | MINIMA_LANES) & (ids < end);
        ints8 wins = ranks > INTS8(m->ranks + k);
        INTS8(m->ranks + k) = INTS8_CHOOSE(wins, ranks, INTS8(m->ranks + k));
        INTS8(m->ids + k) = INTS8_CHOOSE(wins, ids, INTS8(m->ids + k));
    }
    return 0;
}

void lane_minima_add(struct lane_minima *m, const float *values, uint32_t first, uint32_t end)
{
    add_lanes(m, values, (int32_t)first, (int32_t)end);
}

/* With the lane in its lowest bits, each rank is unique. Its place is the number of higher ones. */
WIDE(uint32_t, sort_lanes, (struct lane_minima * m, struct valued *out), (m, out))
{
    ints8 ranks[MINIMA_LANES / 8], places[MINIMA_LANES / 8] = {0};
    uint32_t count = 0;
#pragma GCC unroll 4
    for (int k = 0; k < MINIMA_LANES; k += 8)
        INTS8(m->ranks + k) = ranks[k / 8] =
            (INTS8(m->ranks + k) & -MINIMA_LANES) | (LANE_NUMBERS + k);
    for (int lane = 0; lane < MINIMA_LANES; lane++)
#pragma GCC unroll 4
        for (int k = 0; k < MINIMA_LANES / 8; k++)
            places[k] -= ranks[k] < m->ranks[lane];
    int32_t place_of[MINIMA_LANES];
    memcpy(place_of, places, sizeof place_of);
    for (int lane = 0; lane < MINIMA_LANES; lane++) {
        out[place_of[lane]] = (struct valued){0, (uint32_t)m->ids[lane]};
        count += m->ranks[lane] >= MINIMA_LANES;
    }
    return count;
}

struct least lane_minima_take(struct lane_minima *m, uint32_t wanted, struct arena *a)
{
    struct least l = least_in(a, MINIMA_LANES / 2);
    l.count = (uint32_t)min_u64(sort_lanes(m, l.items), wanted);
    *m = (struct lane_minima){0};
    return l;
}
