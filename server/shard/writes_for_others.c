/* See writes_for_others.h. */
#include "server/shard/writes_for_others.h"

#include "repair/local.h"
#include "server/coord/hint_news.h"
#include "server/shard/shard.h"

err_t write_for_others(struct shard *s, const struct message_write *w, uint64_t *seq)
{
    struct coord_env *e = &s->host.coord;
    const struct table *hints = local_hints_table(e->view->schema), *t = NULL;
    const struct member *target = view_member(e->view, w->keeps_for);
    struct mutation m;
    if (mutation_decode(w->mutation, &m) == OK)
        t = schema_table_by_id(e->view->schema, &m.table_id);
    if (hints == NULL || target == NULL || t == NULL || table_is_local(t) ||
        t->options.gc_grace_seconds <= 0 || hint_limit_is_reached(e, target->number))
        return ERR_NOT_FOUND;
    uint8_t id[16];
    struct arena a;
    struct buf row = {0};
    arena_init(&a, 0);
    coord_hint_id(e, id);
    hint_put(&row, hints,
             &(struct hint){.target = target->host_id,
                            .id = id,
                            .mutation = w->mutation,
                            .created = e->now.wall,
                            .ttl_s = t->options.gc_grace_seconds},
             &a);
    err_t err = store_write(s->store, buf_bytes(&row), true, seq);
    if (err == OK)
        hint_stored(e, target->number, w->mutation.n);
    buf_free(&row);
    arena_free(&a);
    return err;
}
