/* See restore_drops.h. */
#include "server/backup/commands/restore_drops.h"

#include "server/backup/commands/permissions.h"
#include "server/backup/commands/route_snapshot.h"

static const struct schema *present(const struct restore_drops *d)
{
    return control_view(d->request->admin->control)->schema;
}

static void list_drops(struct restore_drops *d)
{
    struct snapshot_list all = snapshot_list_all(d->request->admin, &d->request->arena);
    d->items = arena_array(&d->request->arena, struct restore_drop, all.count + 1);
    snapshot_list_for_each (m, &all)
        if (snapshot_is_of_drop(m) && !m->bad_key)
            d->items[d->count++].manifest = m;
}

/* True if the schema has that table, or with NULL any saved table of the keyspace. */
static bool has_original(const struct schema *s, const struct schema *saved, struct bytes keyspace,
                         const struct table *t)
{
    const struct keyspace *ks = schema_keyspace(saved, keyspace);
    if (t)
        return permissions_original_of(s, t) != NULL;
    for (size_t i = 0; ks && (t = schema_next_table(saved, ks, &i));)
        if (permissions_original_of(s, t))
            return true;
    return false;
}

/* Only the last DROP of the name counts. It may be that of a restored copy with newer masks. */
static struct restore_drop *last_drop(struct restore_drops *d, struct bytes keyspace,
                                      struct bytes name)
{
    struct restore_drop *last = NULL;
    if (d->items == NULL)
        list_drops(d);
    for (struct restore_drop *x = d->items; x < d->items + d->count; x++)
        if ((last == NULL || x->manifest->created_ms > last->manifest->created_ms) &&
            snapshot_has_dropped(x->manifest, keyspace, name))
            last = x;
    return last && !last->manifest->is_superseded ? last : NULL;
}

bool restore_drops_is_last(struct restore_drops *d, const struct snapshot_manifest *m,
                           const struct table *t)
{
    const struct restore_drop *last = last_drop(d, t->keyspace, t->name);
    return last && strcmp(last->manifest->directory, m->directory) == 0;
}

const struct restore_drop *restore_drops_find(struct restore_drops *d, const struct schema *saved,
                                              struct bytes keyspace, struct bytes name)
{
    const struct table *t = name.p ? schema_table(saved, keyspace, name) : NULL;
    if (has_original(present(d), saved, keyspace, t))
        return NULL;
    struct restore_drop *last = last_drop(d, keyspace, name);
    struct fail ignored = {.arena = &d->request->arena};
    return last && last->manifest->has_grants &&
                   snapshot_read_schema(d->request, last->manifest, &last->schema, &ignored) ==
                       OK &&
                   has_original(last->schema, saved, keyspace, t)
               ? last
               : NULL;
}

const struct schema *restore_drops_schema(struct restore_drops *d, const struct schema *saved,
                                          struct bytes keyspace, struct bytes name)
{
    const struct restore_drop *drop = restore_drops_find(d, saved, keyspace, name);
    return drop ? drop->schema : present(d);
}

void restore_drops_free(struct restore_drops *d)
{
    for (size_t i = 0; i < d->count; i++)
        if (d->items[i].schema)
            schema_unref(d->items[i].schema);
    d->count = 0;
}
