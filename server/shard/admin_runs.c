/* What operators ask of a shard's compactions and sweeps. */
#include "server/shard/admin_call.h"
#include "server/shard/shard.h"

/* {"tables": ["keyspace.table"], or none for all; "skip_flush"}. Answered when all that was written
 * to them before is in the level. No result. */
void admin_sweep(struct shard *s, struct message_admin *m)
{
    const json_t *names = json_object_get(m->args, "tables");
    struct uuid *ids = arena_array(&m->arena, struct uuid, json_array_size(names) + 1);
    struct sweep_ask ask = {.tables = names ? ids : NULL,
                            .skips_flush = json_is_true(json_object_get(m->args, "skip_flush"))};
    for (size_t i = 0; i < json_array_size(names); i++) {
        const struct table *t =
            admin_find_table(s->host.schema, json_string_value(json_array_get(names, i)));
        if (t)
            ids[ask.tables_count++] = t->id;
    }
    s->flush_now |= !ask.skips_flush;
    shard_sweep(s, &m->head, &ask);
}

/* {"tables": ["keyspace.table"], "all": they stand for all tables, also future ones, "enabled": or
 * none, to change nothing} → {"keyspace.table": whether it is enabled} */
void admin_autocompaction(struct shard *s, struct message_admin *m)
{
    const json_t *enabled = json_object_get(m->args, "enabled");
    size_t i;
    json_t *name;
    if (enabled && json_is_true(json_object_get(m->args, "all")))
        store_runs_pause(s->store, NULL, !json_is_true(enabled));
    m->result = json_object();
    json_array_foreach(json_object_get(m->args, "tables"), i, name)
    {
        const struct table *t = admin_find_table(s->host.schema, json_string_value(name));
        if (t && enabled)
            store_runs_pause(s->store, t, !json_is_true(enabled));
        if (t)
            json_object_set_new(m->result, json_string_value(name),
                                json_boolean(!store_runs_are_paused(s->store, t)));
    }
    message_reply(&s->out, &m->head, OK);
}

/* No result. */
void admin_stop_compaction(struct shard *s, struct message_admin *m)
{
    store_runs_stop(s->store);
    message_reply(&s->out, &m->head, OK);
}
