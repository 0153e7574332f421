/* See compaction_history.h. */
#include "server/shard/compaction_history.h"

#include "cql/func/func.h"
#include "server/shard/admin_call.h"
#include "server/shard/shard.h"

void compaction_history_add(struct shard *s, const char *type, const struct table *t,
                            uint64_t bytes_in, uint64_t bytes_out)
{
    struct uuid id;
    struct timeuuid_gen *ids = &s->host.timeuuid;
    struct wall_us now = s->host.now.wall;
    uuid_of_ticks(func_next_ticks(now, &ids->last_ticks), ids->clock_seq_node, id.b);
    json_t *entry = json_pack("{s:o,s:I,s:i,s:s,s:I,s:I}", "id", json_of_uuid(&id), "us",
                              (json_int_t)now.us, "shard", (int)s->id, "type", type, "bytes_in",
                              (json_int_t)bytes_in, "bytes_out", (json_int_t)bytes_out);
    json_object_set_new(entry, "keyspace", json_of_text(t ? t->keyspace : bytes_str("*")));
    json_object_set_new(entry, "table", json_of_text(t ? t->name : bytes_str("*")));
    if (s->compaction_history == NULL)
        s->compaction_history = json_array();
    if (json_array_size(s->compaction_history) == COMPACTION_HISTORY_MAX)
        json_array_remove(s->compaction_history, 0);
    json_array_append_new(s->compaction_history, entry);
}

/* [{"id", "us": when it ended, wall clock, "shard", "type", "bytes_in", "bytes_out", "keyspace",
 * "table": both "*" for the whole data file}] */
void admin_compaction_history(struct shard *s, struct message_admin *m)
{
    /* A copy, because another thread reads and frees the result. */
    m->result = s->compaction_history ? json_deep_copy(s->compaction_history) : json_array();
    message_reply(&s->out, &m->head, OK);
}
