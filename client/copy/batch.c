/* Batches by ring position: a sort of (position, row) pairs, then two passes. */
#include "client/copy/batch.h"

#include "cql/base/heap.h"

#include <stdlib.h>

struct placed {
    uint32_t position, row;
};

static int placed_compare(const void *a, const void *b)
{
    const struct placed *x = a, *y = b;
    if (x->position != y->position)
        return x->position < y->position ? -1 : 1;
    return x->row < y->row ? -1 : x->row > y->row;
}

/* Index of the first ring token > t; 0 beyond the last one. */
static uint32_t ring_position(const struct token *ring, uint32_t count, struct token t)
{
    uint32_t low = 0, high = count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (ring[middle].value > t.value)
            high = middle;
        else
            low = middle + 1;
    }
    return low < count ? low : 0;
}

uint32_t batch_plan(const struct token *tokens, uint32_t count, const struct token *ring,
                    uint32_t ring_count, uint32_t min, uint32_t max, uint32_t *order,
                    uint32_t *ends)
{
    uint32_t batches = 0, n = 0, rest = 0;
    if (count == 0)
        return 0;
    struct placed *placed = xcalloc(count, 2 * sizeof *placed), *left = placed + count;
    for (uint32_t i = 0; i < count; i++)
        placed[i] = (struct placed){ring_position(ring, ring_count, tokens[i]), i};
    if (ring_count) /* else they are in order */
        qsort(placed, count, sizeof *placed, placed_compare);
    for (uint32_t i = 0, j; i < count; i = j) {
        for (j = i; j < count && placed[j].position == placed[i].position;)
            j++;
        for (uint32_t k = i; k < j; k++) {
            if (j - i <= min) {
                left[rest++] = placed[k];
                continue;
            }
            order[n++] = placed[k].row;
            if ((k - i + 1) % max == 0 || k + 1 == j)
                ends[batches++] = n;
        }
    }
    for (uint32_t k = 0; k < rest; k++) {
        order[n++] = left[k].row;
        if ((k + 1) % max == 0 || k + 1 == rest)
            ends[batches++] = n;
    }
    free(placed);
    return batches;
}
