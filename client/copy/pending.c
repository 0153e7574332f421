/* See pending.h: open addressing, at most half full; what a removal leaves in the way of others is
 * moved up. */
#include "client/copy/pending.h"

#include <stdlib.h>

void pending_init(struct pending *p, uint32_t max)
{
    uint32_t size = 16;
    while (size < 2 * (uint64_t)max)
        size *= 2;
    p->hashes = xcalloc(size, sizeof *p->hashes);
    p->mask = size - 1;
}

void pending_clear(struct pending *p)
{
    memset(p->hashes, 0, (p->mask + (size_t)1) * sizeof *p->hashes);
}

void pending_free(struct pending *p)
{
    free(p->hashes);
    *p = (struct pending){0};
}

/* The lowest bit is set in all hashes. */
static uint32_t home(const struct pending *p, uint64_t hash)
{
    return (uint32_t)(hash >> 1) & p->mask;
}

/* Where hash is, or would be. */
static uint32_t find_hash(const struct pending *p, uint64_t hash)
{
    uint32_t i = home(p, hash);
    while (p->hashes[i] != 0 && p->hashes[i] != hash)
        i = (i + 1) & p->mask;
    return i;
}

bool pending_add(struct pending *p, uint64_t hash)
{
    if (hash == 0)
        return true;
    uint32_t i = find_hash(p, hash);
    if (p->hashes[i] == hash)
        return false;
    p->hashes[i] = hash;
    return true;
}

void pending_remove(struct pending *p, uint64_t hash)
{
    if (hash == 0)
        return;
    uint32_t hole = find_hash(p, hash);
    for (uint32_t i = (hole + 1) & p->mask; p->hashes[i] != 0; i = (i + 1) & p->mask)
        if (((i - home(p, p->hashes[i])) & p->mask) >= ((i - hole) & p->mask)) {
            p->hashes[hole] = p->hashes[i];
            hole = i;
        }
    p->hashes[hole] = 0;
}
