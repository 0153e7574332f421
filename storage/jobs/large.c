/* See large.h. */
#include "storage/jobs/large.h"

#include "storage/store_priv.h"

#include <stdlib.h>

bool large_is_watched(const struct large_list *l)
{
    return l->bounds.bytes || l->bounds.tombstones;
}

void large_note(struct large_list *l, const struct table *t, struct bytes pk,
                const struct partition_extent *extent)
{
    if ((l->bounds.bytes && extent->bytes >= l->bounds.bytes) ||
        (l->bounds.tombstones && extent->tombstones >= l->bounds.tombstones))
        large_add(l, t, pk, extent);
}

void large_add(struct large_list *l, const struct table *t, struct bytes pk,
               const struct partition_extent *extent)
{
    if (l->count == LARGE_NOTED_MAX)
        return;
    if (l->items == NULL)
        l->items = xcalloc(LARGE_NOTED_MAX, sizeof *l->items);
    uint8_t *key = xmalloc(pk.n + 1);
    memcpy(key, pk.p, pk.n);
    l->items[l->count++] = (struct large_partition){
        .table_id = t->id, .pk = bytes_of(key, pk.n), .extent = *extent, .is_whole = l->is_whole};
}

void large_cut(struct large_list *l, size_t count)
{
    while (l->count > count)
        free((void *)l->items[--l->count].pk.p);
    if (l->count == 0) {
        free(l->items);
        l->items = NULL;
    }
}

void large_move(struct large_list *l, struct large_list *from)
{
    if (l->items == NULL) {
        l->items = from->items;
        l->count = from->count;
        from->items = NULL;
        from->count = 0;
    }
    size_t moved = 0;
    for (; moved < from->count && l->count < LARGE_NOTED_MAX; moved++)
        l->items[l->count++] = from->items[moved];
    for (size_t i = moved; i < from->count; i++)
        free((void *)from->items[i].pk.p);
    free(from->items);
    from->items = NULL;
    from->count = 0;
}

void store_watch_partitions(struct store *s, struct partition_extent bounds)
{
    s->large.bounds = bounds;
}

bool store_next_large(struct store *s, struct arena *a, struct large_partition *out)
{
    if (s->large.count == 0)
        return false;
    *out = s->large.items[s->large.count - 1];
    out->pk = arena_dup(a, out->pk);
    large_cut(&s->large, s->large.count - 1);
    return true;
}
