/* See newcomers.h. */
#include "server/execute/newcomers.h"

#include "cql/base/hash.h"

void newcomers_init(struct newcomers *n, uint32_t max)
{
    *n = (struct newcomers){.max = max};
    list_init(&n->list);
}

/* Addresses that share a place count together. */
static struct newcomer *one_too_many(const struct newcomers *n)
{
    uint32_t most = 0;
    for (size_t i = 0; i < NEWCOMER_PLACES; i++)
        most = n->counts[i] > most ? n->counts[i] : most;
    list_for_each(it, &n->list)
    {
        struct newcomer *one = container_of(it, struct newcomer, item);
        if (n->counts[one->place] == most)
            return one;
    }
    return NULL;
}

struct newcomer *newcomers_add(struct newcomers *n, struct newcomer *one, struct bytes client)
{
    one->place = crc32c(0, client.p, client.n) % NEWCOMER_PLACES;
    n->counts[one->place]++;
    list_push_back(&n->list, &one->item);
    return ++n->count > n->max ? one_too_many(n) : NULL;
}

void newcomers_remove(struct newcomers *n, struct newcomer *one)
{
    if (one->item.next == NULL || list_empty(&one->item))
        return;
    list_remove(&one->item);
    n->counts[one->place]--;
    n->count--;
}
