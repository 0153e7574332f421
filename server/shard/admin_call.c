/* See admin_call.h. The calls that take a few lines are here. */
#include "server/shard/admin_call.h"

#include "server/execute/audit.h"
#include "server/shard/shard.h"

void shard_admin(struct shard *s, struct message_admin *m)
{
    static admin_function *const functions[ADMIN_CALLS] = {
#define X(name, text, function) [ADMIN_##name] = function,
#define PART(name, text)
#include "server/shard/admin_calls.def"
#undef PART
#undef X
    };
    ensure(m->call < ADMIN_CALLS);
    if (functions[m->call]) {
        functions[m->call](s, m);
        return;
    }
    shard_each_part(p, s, admin)
    {
        if (p->calls->admin(p, m))
            return;
    }
    message_reply(&s->out, &m->head,
                  fail_set(&m->fail, ERR_INVALID, "Shard %u has no handler for this request",
                           (unsigned)s->id));
}

/* The question lends a struct audit_command. */
void admin_audit(struct shard *s, struct message_admin *m)
{
    audit_command(&s->host, (const void *)m->data.p);
    message_reply(&s->out, &m->head, OK);
}

void admin_store(struct shard *s, struct message_admin *m)
{
    struct store_stats t;
    store_stats(s->store, &t);
    m->result =
        json_pack("{s:I,s:I,s:I,s:I,s:I,s:I,s:I,s:I}", "memtable_bytes",
                  (json_int_t)t.memtable_bytes, "frozen_bytes", (json_int_t)t.frozen_bytes,
                  "level_bytes", (json_int_t)t.level_bytes, "runs_bytes", (json_int_t)t.runs.bytes,
                  "writes", (json_int_t)t.writes, "reads", (json_int_t)t.reads, "flushes",
                  (json_int_t)t.flushes, "corrupt_values", (json_int_t)t.corrupt_values);
    message_reply(&s->out, &m->head, m->result ? OK : ERR_SERVER);
}

/* `nodetool acceptloss`: what a damaged file held of tables without another replica is given up, so
 * that they are read again (rebuild.h). {} */
void admin_accept_loss(struct shard *s, struct message_admin *m)
{
    m->result = json_object();
    message_reply(&s->out, &m->head, store_accept_loss(s->store));
}

/* `nodetool garbagecollect` and `compact`: {"repack": all blocks are to be made anew} → {} once a
 * walk over the level, begun after the question, has purged what the shard's horizons let go. */
void admin_purge(struct shard *s, struct message_admin *m)
{
    bool repacks = json_is_true(json_object_get(m->args, "repack"));
    store_renew(s->store, repacks ? RENEW_BLOCKS : RENEW_DICTIONARIES);
    m->result = json_object();
    shard_purge(s, &m->head);
}

/* `nodetool rebuild_index`: {"slots": of the indexes} → {} once a walk has made them anew. */
void admin_rebuild_index(struct shard *s, struct message_admin *m)
{
    const json_t *slots = json_object_get(m->args, "slots");
    for (size_t i = 0; i < json_array_size(slots); i++)
        store_rebuild_index(s->store, (uint32_t)json_integer_value(json_array_get(slots, i)));
    m->result = json_object();
    shard_purge(s, &m->head);
}

/* number: the epoch of the asker's view → ERR_UNINDEXED while the shard is behind it, or makes
 * entries. */
void admin_view_built(struct shard *s, struct message_admin *m)
{
    bool is_built = s->host.coord.view->epoch >= m->number && !store_builds_indexes(s->store);
    message_reply(&s->out, &m->head, is_built ? OK : ERR_UNINDEXED);
}

json_t *json_member(json_t *o, const char *key, json_t *(*make)(void))
{
    if (json_object_get(o, key) == NULL)
        json_object_set_new(o, key, make());
    return json_object_get(o, key);
}

json_t *json_of_table_in(json_t *o, const struct table *t)
{
    json_t *name = json_sprintf("%.*s.%.*s", BYTES_FMT(t->keyspace), BYTES_FMT(t->name));
    json_t *member = json_member(o, json_string_value(name), json_object);
    json_decref(name);
    return member;
}

void admin_gather(struct gather *g, struct message_admin question, const uint16_t *to,
                  uint32_t count, struct message_queue *out)
{
    ensure(g->missing == 0);
    admin_gather_free(g);
    question.head.verb = VERB_ADMIN;
    gather_ask(g, &question.head, sizeof question, to, count, out);
    for (struct message_admin *m = g->messages, *end = m + count; m < end; m++) {
        m->args = json_deep_copy(question.args);
        arena_init(&m->arena, 0);
        m->fail.arena = &m->arena;
    }
    json_decref(question.args);
}

void admin_gather_free(struct gather *g)
{
    struct message_admin *all = g->messages;
    for (uint32_t i = 0; i < g->count; i++) {
        json_decref(all[i].args);
        json_decref(all[i].result);
        arena_free(&all[i].arena);
    }
    gather_free(g);
}
