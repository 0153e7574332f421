/* A sorted array of tokens: see ring.h. */
#include "tools/stress/ring.h"

#include <errno.h>
#include <stdlib.h>

void ring_free(struct ring *r)
{
    free(r->entries);
    *r = (struct ring){0};
}

bool ring_add(struct ring *r, struct bytes text, uint32_t host)
{
    char number[24];
    if (text.n == 0 || text.n >= sizeof number)
        return false;
    memcpy(number, text.p, text.n);
    number[text.n] = 0;
    char *end;
    errno = 0;
    long long token = strtoll(number, &end, 10);
    if (*end || errno)
        return false;
    if (r->count == r->capacity) {
        r->capacity = r->capacity ? 2 * r->capacity : 64;
        r->entries = xrealloc(r->entries, r->capacity * sizeof *r->entries);
    }
    r->entries[r->count++] = (struct ring_entry){token, host};
    return true;
}

static int compare(const void *a, const void *b)
{
    int64_t x = ((const struct ring_entry *)a)->token, y = ((const struct ring_entry *)b)->token;
    if (x != y)
        return x > y ? 1 : -1;
    uint32_t h = ((const struct ring_entry *)a)->host, g = ((const struct ring_entry *)b)->host;
    return (h > g) - (h < g); /* a peer that is given as host too comes second */
}

void ring_sort(struct ring *r)
{
    if (r->count == 0)
        return;
    qsort(r->entries, r->count, sizeof *r->entries, compare);
    uint32_t kept = 1;
    for (uint32_t i = 1; i < r->count; i++)
        if (r->entries[i].token != r->entries[kept - 1].token)
            r->entries[kept++] = r->entries[i];
    r->count = kept;
}

uint32_t ring_host(const struct ring *r, struct token t)
{
    if (r->count == 0)
        return RING_NO_HOST;
    uint32_t low = 0, high = r->count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (r->entries[middle].token < t.value)
            low = middle + 1;
        else
            high = middle;
    }
    return r->entries[low == r->count ? 0 : low].host;
}
