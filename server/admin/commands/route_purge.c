/* Purging and cleaning up on demand. */
#include "cql/schema/purge_records.h"
#include "server/admin/admin_priv.h"
#include "server/admin/route_tools.h"
#include "server/coord/replicas.h"

/* --- Reports ---------------------------------------------------------------------------------- */

void purge_report_begin(struct admin_request *r)
{
    const char *name;
    json_t *table;
    keep(r, json_object());
    for (uint32_t i = 0; i < r->answers_count; i++)
        json_object_foreach(r->answers[i].result, name, table)
            add_number(kept(r), name, number_at(table, "purged"));
}

static void add_kept(json_t *sum, const char *reason, const json_t *part)
{
    json_t *all = json_member(json_member(sum, "kept", json_object), reason, json_object);
    add_number(all, "count", number_at(part, "count"));
    if (number_at(part, "until_s") > number_at(all, "until_s"))
        json_object_set_new(all, "until_s", json_integer(number_at(part, "until_s")));
}

static void add_shard(json_t *sum, const json_t *table)
{
    size_t i;
    json_t *part;
    add_number(sum, "purged", number_at(table, "purged"));
    json_array_foreach(json_object_get(table, "kept"), i, part)
        add_kept(sum, text_at(part, "reason"), part);
}

json_t *purge_report_end(struct admin_request *r)
{
    const struct schema *schema = control_view(r->admin->control)->schema;
    json_t *names = request_tables(r), *report = json_array(), *v;
    size_t i;
    json_array_foreach(names, i, v)
    {
        const char *name = json_string_value(v);
        const struct table *t = admin_find_table(schema, name);
        if (t == NULL || t->is_hidden || (t->is_system && admin_text(r, "keyspace") == NULL))
            continue;
        json_t *sum =
            json_pack("{s:s,s:I,s:{}}", "name", name, "purged", -number_at(kept(r), name), "kept");
        for (uint32_t k = 0; k < r->answers_count; k++)
            add_shard(sum, json_object_get(r->answers[k].result, name));
        if (number_at(sum, "purged") > 0 || json_object_size(json_object_get(sum, "kept")))
            json_array_append(report, sum);
        json_decref(sum);
    }
    json_decref(names);
    return report;
}

static void answer_report(struct admin_request *r)
{
    if (!admin_refuse_failed(r))
        admin_answer(r, json_pack("{s:o}", "tombstones", purge_report_end(r)));
}

/* --- garbagecollect --------------------------------------------------------------------------- */

static void walked(struct admin_request *r)
{
    if (!admin_refuse_failed(r))
        admin_ask_shards(r, ADMIN_PURGED, NULL, answer_report);
}

/* A walk leaves what has expired since the last flush. Where this one has failed, as on a full
 * disk, it frees what it can all the same. */
static void purge_flushed(struct admin_request *r)
{
    admin_ask_shards(r, ADMIN_PURGE, NULL, walked);
}

static void sweep_counted(struct admin_request *r)
{
    purge_report_begin(r);
    admin_ask_shards(r, ADMIN_SWEEP, json_pack("{s:o}", "tables", request_tables(r)),
                     purge_flushed);
}

/* Answers when the tombstones and expired data that may go are gone from the level of every shard:
 * {"tombstones": [{"name", "purged", "kept": {reason: {"count", "until_s"}}}]}. The arguments
 * keyspace and tables select what is reported. The walk takes in all tables. */
void route_garbagecollect(struct admin_request *r)
{
    if (request_check_tables(r))
        admin_ask_shards(r, ADMIN_PURGED, NULL, sweep_counted);
}

/* --- forcecompact: see server/parts/forced_purges.h ------------------------------------------- */

static void force_recorded(struct admin_request *r)
{
    if (!admin_refuse_failed(r))
        admin_ask_shards(r, ADMIN_FORCED_PURGE, json_incref(r->kept), answer_report);
}

static void force_counted(struct admin_request *r)
{
    purge_report_begin(r);
    admin_ask_shard(r, 0, ADMIN_FORCED_RECORD, json_incref(r->kept), force_recorded);
}

static bool are_tokens(const json_t *list)
{
    size_t i;
    json_t *v;
    json_array_foreach(list, i, v) if (!json_is_integer(v) ||
                                       json_integer_value(v) == INT64_MIN) return false;
    return i > 0 && i <= FORCED_PURGES_MAX;
}

/* Puts the arguments for the shards into r->kept. Returns false if it has refused the request. */
static bool take_partitions(struct admin_request *r)
{
    const char *keyspace = admin_text(r, "keyspace"), *table = admin_text(r, "table");
    json_t *tokens = json_object_get(r->args, "tokens");
    if (keyspace == NULL || table == NULL || !are_tokens(tokens)) {
        admin_refuse(r, 400,
                     "a keyspace, a table and the tokens of 1 to %d partitions are required",
                     FORCED_PURGES_MAX);
        return false;
    }
    json_object_set_new(r->args, "tables", json_pack("[s]", table));
    r->kept = json_pack("{s:s++,s:O,s:b}", "table", keyspace, ".", table, "tokens", tokens, "check",
                        admin_flag(r, "check"));
    return true;
}

static void force_checked(struct admin_request *r)
{
    const struct view *v = control_view(r->admin->control);
    const struct table *t = admin_find_table(v->schema, text_at(r->kept, "table"));
    const json_t *tokens = json_object_get(r->kept, "tokens");
    if (admin_refuse_failed(r))
        return;
    bool *is_listed = arena_array(&r->arena, bool, v->members_count);
    json_t *others = json_member(r->answers[0].result, "other_replicas", json_array);
    for (size_t i = 0; t && i < json_array_size(tokens); i++) {
        struct replicas all;
        replicas_in(v, t->ks, (struct token){json_integer_value(json_array_get(tokens, i))}, &all);
        for (uint16_t k = 0; k < all.count; k++) {
            const struct member *m = &v->members[all.nodes[k]];
            if (all.nodes[k] != v->self && !is_listed[all.nodes[k]])
                json_array_append_new(others,
                                      json_pack("{s:o,s:o}", "address", json_of_ip(m->internode),
                                                "host_id", json_of_uuid(&m->host_id)));
            is_listed[all.nodes[k]] = true;
        }
    }
    pass_on(r);
}

/* {"keyspace", "table", "tokens": [number]} → as garbagecollect, of this node. All replicas purge
 * as far as the last repair of each token allows. With "check": true it changes nothing, and
 * answers {"wait_s": how long after a deletion the repair must begin, "needs_repair",
 * "other_replicas": [{"address", "host_id"}]}. */
void route_forcecompact(struct admin_request *r)
{
    if (!take_partitions(r))
        return;
    if (admin_flag(r, "check"))
        admin_ask_shard(r, 0, ADMIN_FORCED_RECORD, json_incref(r->kept), force_checked);
    else
        admin_ask_shards(r, ADMIN_PURGED, NULL, force_counted);
}

static void answer_kept(struct admin_request *r)
{
    if (admin_refuse_failed(r))
        return;
    json_t *sum = json_pack("{s:{}}", "kept");
    for (uint32_t i = 0; i < r->answers_count; i++)
        add_shard(sum, json_object_get(r->answers[i].result, text_at(r->kept, "table")));
    json_object_del(sum, "purged");
    admin_answer(r, sum);
}

/* The same arguments → {"kept": as in garbagecollect}, when this node has done the recorded purges
 * of these tokens. */
void route_forcecompact_finish(struct admin_request *r)
{
    if (take_partitions(r))
        admin_ask_shards(r, ADMIN_FORCED_PURGE, json_incref(r->kept), answer_kept);
}

void forcecompact_merge(json_t *sum, json_t *answer)
{
    const char *reason;
    json_t *part;
    json_object_foreach(json_object_get(answer, "kept"), reason, part) add_kept(sum, reason, part);
}

static void answer_progress(struct admin_request *r)
{
    if (!admin_refuse_failed(r))
        admin_answer(r,
                     json_pack("{s:I,s:I,s:I}", "partitions_left", admin_sum(r, "partitions_left"),
                               "waiting_for_paxos", admin_sum(r, "waiting_for_paxos"), "purged",
                               admin_sum(r, "purged")));
}

/* {"keyspace", "table"} → the sums of ADMIN_FORCED_PROGRESS. */
void route_forcecompact_status(struct admin_request *r)
{
    const char *keyspace = admin_text(r, "keyspace"), *table = admin_text(r, "table");
    if (keyspace == NULL || table == NULL)
        return admin_refuse(r, 400, "a keyspace and a table are required");
    admin_ask_shards(r, ADMIN_FORCED_PROGRESS, json_pack("{s:s++}", "table", keyspace, ".", table),
                     answer_progress);
}

/* --- cleanup ---------------------------------------------------------------------------------- */

static void cleaned(struct admin_request *r)
{
    if (!admin_refuse_failed(r))
        admin_answer(r, json_pack("{s:I}", "partitions", admin_sum(r, "partitions")));
}

/* keyspace=: only this one → {"partitions": so many dropped} when the node holds nothing any more
 * that it is no replica of. tables=[…] are checked, but a node gives up a token range for all
 * tables of a keyspace together. */
void route_cleanup(struct admin_request *r)
{
    const char *const *tables, *keyspace = admin_text(r, "keyspace");
    if (!request_check_tables(r))
        return;
    if (admin_list(r, "tables", &tables))
        buf_printf(&r->note,
                   "%sThe cleanup covers all tables of %s, because they share their token ranges.",
                   r->note.n ? " " : "", keyspace);
    admin_ask_shards(r, ADMIN_CLEANUP, keyspace ? json_pack("{s:s}", "keyspace", keyspace) : NULL,
                     cleaned);
}
