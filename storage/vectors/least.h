/* Selects the items with the least values from a stream, in constant time for each. */
#ifndef STORAGE_VECTORS_LEAST_H
#define STORAGE_VECTORS_LEAST_H

#include "cql/base/arena.h"

#include <math.h>

struct valued {
    float value; /* never NaN */
    uint32_t id;
};

struct least {
    struct valued *items;
    uint32_t count, wanted;
    /* So many items have at most this value. It lags behind until least_trim(). */
    float limit;
};

static inline struct least least_in(struct arena *a, uint32_t wanted)
{
    return (struct least){arena_alloc(a, sizeof(struct valued) * 2 * wanted), 0, wanted, INFINITY};
}
/* Drops all but the wanted items. */
void least_trim(struct least *l);
/* Does so, and sorts the items by value and id. */
void least_sort(struct least *l);

static inline void least_add(struct least *l, float value, uint32_t id)
{
    if (!(value < l->limit))
        return;
    l->items[l->count++] = (struct valued){value, id};
    if (l->count == 2 * l->wanted)
        least_trim(l);
}

/* A faster selection of a few items, without branches. The items arrive in 32 lanes, and only the
 * least of each lane is kept. So it finds the least item, and most of the next ones. A zeroed one
 * is empty. */
enum { MINIMA_LANES = 32 };
struct lane_minima {
    /* Higher for a lower value; 0: the lane has no item. */
    int32_t ranks[MINIMA_LANES], ids[MINIMA_LANES];
};
/* Adds 32 values with the ids from `first` on, except those from `end` on. */
void lane_minima_add(struct lane_minima *m, const float *values, uint32_t first, uint32_t end);
/* Returns the ids of up to so many items, the least first, and empties m. */
struct least lane_minima_take(struct lane_minima *m, uint32_t wanted, struct arena *a);

#endif
