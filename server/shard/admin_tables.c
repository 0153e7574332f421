/* The admin calls that measure a keyspace and pack tables. */
#include "server/shard/admin_call.h"
#include "server/shard/shard.h"
#include "storage/sample.h"

/* data: the name of a keyspace → number: its bytes in the shard's file */
void admin_keyspace_bytes(struct shard *s, struct message_admin *m)
{
    const struct keyspace *ks = schema_keyspace(s->host.schema, m->data);
    const struct table *t;
    for (size_t i = 0; ks && (t = schema_next_table(s->host.schema, ks, &i));)
        m->number += store_table_bytes(s->store, t);
    message_reply(&s->out, &m->head, OK);
}

/* args: {"tables": ["keyspace.table"], "anew": all their rows are to be packed again} → {"bytes":
 * of them with their indexes, "bytes_left": to be packed}.
 * Tables with pieces of an older format are packed again in any case. */
void admin_pack(struct shard *s, struct message_admin *m)
{
    uint64_t bytes = 0, left = 0;
    size_t i;
    json_t *v;
    json_array_foreach(json_object_get(m->args, "tables"), i, v)
    {
        const struct table *t = admin_find_table(s->host.schema, json_string_value(v));
        for (size_t k = 0; t && k <= t->lists_count; k++) {
            const struct table *part = k ? t->indexes[k - 1].entries : t;
            if (json_is_true(json_object_get(m->args, "anew")))
                store_pack_anew(s->store, part);
            else
                store_convert(s->store, part);
            bytes += store_table_bytes(s->store, part);
            left += store_bytes_to_pack(s->store, part);
        }
    }
    m->result = json_pack("{s:I,s:I}", "bytes", (json_int_t)bytes, "bytes_left", (json_int_t)left);
    err_t err = left ? shard_walk_failure(s) : OK;
    if (err != OK)
        fail_set(&m->fail, err,
                 "shard %u cannot continue: %s; it will retry, and the server log has details",
                 (unsigned)s->id, err_name(err));
    message_reply(&s->out, &m->head, err);
}
