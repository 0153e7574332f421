/* Repair for the admin interface: starting, watching, listing and cancelling commands. */
#include "server/repairer/repairer_priv.h"

enum { LINES_MAX = 200, LISTED_MAX = 256, LINES_BYTES_MAX = 256 * 1024 };

static void reply(struct repairer *r, struct message_admin *m, json_t *result)
{
    m->result = result;
    message_reply(&r->shard->out, &m->head, result ? OK : ERR_SERVER);
}

static void refuse(struct repairer *r, struct message_admin *m, err_t err)
{
    message_reply(&r->shard->out, &m->head, err);
}

/* --- Start ------------------------------------------------------------------------------------ */

/* A value as the options map has it: lists with commas. ERR_INVALID: it is an object. */
static err_t value_text(const json_t *v, struct buf *out, struct fail *fail)
{
    if (json_is_string(v))
        buf_put(out, json_string_value(v), json_string_length(v));
    else if (json_is_boolean(v))
        buf_put_str(out, json_is_true(v) ? "true" : "false");
    else if (json_is_integer(v))
        buf_printf(out, "%lld", (long long)json_integer_value(v));
    else if (json_is_array(v))
        for (size_t i = 0; i < json_array_size(v); i++) {
            if (i)
                buf_u8(out, ',');
            if (!json_is_string(json_array_get(v, i)))
                return fail_set(fail, ERR_INVALID, "A list in an option must contain only strings");
            TRY(value_text(json_array_get(v, i), out, fail));
        }
    else
        return fail_set(fail, ERR_INVALID,
                        "The value of an option must be a string, a number, a boolean or a list");
    return OK;
}

static err_t set_option(struct repair_options *o, const char *name, const json_t *value,
                        struct fail *fail)
{
    struct buf text = buf_in(o->arena);
    TRY(value_text(value, &text, fail));
    return repair_options_set(o, bytes_str(name), buf_bytes(&text), fail);
}

static err_t read_options(const json_t *args, struct repair_options *o, struct fail *fail)
{
    const char *name;
    json_t *value, *options = json_object_get(args, "options");
    if (options && !json_is_object(options))
        return fail_set(fail, ERR_INVALID, "\"options\" must be an object");
    json_object_foreach(options, name, value) TRY(set_option(o, name, value, fail));
    value = json_object_get(args, "tables");
    if (value)
        TRY(set_option(o, "columnFamilies", value, fail));
    return OK;
}

/* args: {"keyspace": text, "tables": [text] (optional), "options": {name: value} as Cassandra's
 * RepairOption (optional)} → {"command": number, "id": uuid}, or {"command": 0, "message": why
 * there is nothing to do}. If some replicas are not alive there is a command all the same: it has
 * failed, and its lines say why. */
static void start(struct repairer *r, struct message_admin *m)
{
    struct repair_options o;
    repair_options_init(&o, &m->arena);
    const json_t *keyspace = json_object_get(m->args, "keyspace");
    if (!json_is_string(keyspace)) {
        refuse(r, m, fail_set(&m->fail, ERR_INVALID, "keyspace is required"));
        return;
    }
    err_t err = read_options(m->args, &o, &m->fail);
    if (err != OK) {
        refuse(r, m, err);
        return;
    }
    struct repairer_command c = {
        .keyspace = bytes_of(json_string_value(keyspace), json_string_length(keyspace)),
        .options = &o};
    uint32_t number = 0;
    struct uuid id = {{0}};
    struct bytes skipped;
    err = repairer_start(r, &c, &number, &id, &skipped, &m->fail);
    if (number)
        reply(r, m, json_pack("{s:I,s:o}", "command", (json_int_t)number, "id", json_of_uuid(&id)));
    else if (err != OK)
        refuse(r, m, err);
    else
        reply(r, m, json_pack("{s:i,s:o}", "command", 0, "message", json_of_text(skipped)));
}

/* --- Status ----------------------------------------------------------------------------------- */

static const char *const states[] = {"running", "completed", "failed", "cancelled"};
static const char *const kinds[] = {"START", "PROGRESS", "NOTIFICATION",
                                    "ERROR", "SUCCESS",  "COMPLETE"};

static json_t *progress_json(const struct repair_progress *p)
{
    return json_pack("{s:i,s:I,s:I,s:I,s:I,s:I,s:I,s:I}", "percent", (int)p->percent,
                     "leaves_compared", (json_int_t)p->leaves_compared, "leaves_differed",
                     (json_int_t)p->leaves_differed, "rows_differed", (json_int_t)p->rows_differed,
                     "rows_moved", (json_int_t)p->rows_moved, "rows_healed",
                     (json_int_t)p->rows_healed, "bytes_compared", (json_int_t)p->bytes_compared,
                     "bytes_moved", (json_int_t)p->bytes_moved);
}

static json_t *info_json(const struct repair_command_info *i)
{
    bool over = i->state != REPAIR_COMMAND_RUNNING;
    return json_pack(
        "{s:I,s:o,s:o,s:s,s:o,s:b,s:b,s:b,s:b,s:I,s:o,s:I,s:I,s:I,s:I,s:I,s:o,s:I}", "command",
        (json_int_t)i->number, "id", json_of_uuid(&i->id), "keyspace", json_of_text(i->keyspace),
        "state", states[i->state], "error", i->error.n ? json_of_text(i->error) : json_null(),
        "automatic", (int)i->automatic, "moves", (int)i->moves, "incremental",
        (int)i->options->incremental, "preview", (int)(i->options->preview != REPAIR_PREVIEW_NONE),
        "started_ms", (json_int_t)(i->began.wall.us / 1000), "ended_ms",
        over ? json_integer(i->ended.wall.us / 1000) : json_null(), "tables",
        (json_int_t)i->tables_count, "ranges", (json_int_t)i->ranges_count, "sessions",
        (json_int_t)i->sessions_count, "sessions_ended", (json_int_t)i->sessions_ended,
        "sessions_failed", (json_int_t)i->sessions_failed, "progress", progress_json(&i->progress),
        "lines_said", (json_int_t)i->lines);
}

static void put_lines(const struct repairer *r, uint32_t number, uint64_t since, json_t *out)
{
    json_t *lines = json_array();
    struct repair_line l;
    bool forgotten;
    uint64_t n = since;
    size_t bytes = 0;
    for (; json_array_size(lines) < LINES_MAX && bytes < LINES_BYTES_MAX; n++) {
        if (repairer_line(r, number, n, &l, &forgotten)) {
            json_array_append_new(lines, json_pack("{s:I,s:I,s:s,s:o}", "n", (json_int_t)n,
                                                   "time_ms", (json_int_t)(l.at.us / 1000), "kind",
                                                   kinds[l.kind], "text", json_of_text(l.text)));
            bytes += l.text.n;
        } else if (!forgotten) {
            break;
        }
    }
    json_object_set_new(out, "lines", lines);
    json_object_set_new(out, "next", json_integer((json_int_t)n));
}

static json_int_t number_of(const json_t *args, const char *name)
{
    const json_t *v = json_object_get(args, name);
    return json_is_integer(v) ? json_integer_value(v) : 0;
}

/* args: {"command": number, "since": line} → {"command", "id", "keyspace", "state": "running",
 * "completed", "failed" or "cancelled", "error": text or null, "moved": the error is that replicas
 * changed, "automatic", "incremental", "preview": bool, "started_ms", "ended_ms": or null,
 * "tables", "ranges", "sessions", "sessions_ended", "sessions_failed", "progress": {"percent",
 * "leaves_compared", "leaves_differed", "rows_differed", "rows_moved", "rows_healed",
 * "bytes_compared", "bytes_moved"}, "lines_said", "lines": [{"n", "time_ms", "kind", "text"}],
 * "next": the line to ask for next}. It is all said when the state is not running and next =
 * lines_said. */
static void status(struct repairer *r, struct message_admin *m)
{
    json_int_t number = number_of(m->args, "command"), since = number_of(m->args, "since");
    struct repair_command_info i;
    if (number <= 0 || number > UINT32_MAX || !repairer_info(r, (uint32_t)number, &i)) {
        refuse(r, m,
               fail_set(&m->fail, ERR_NOT_FOUND, "There is no repair command #%lld",
                        (long long)number));
        return;
    }
    json_t *out = info_json(&i);
    if (out) {
        json_object_set_new(out, "moved", json_boolean(i.err == ERR_STALE_EPOCH));
        put_lines(r, (uint32_t)number, since > 0 ? (uint64_t)since : 0, out);
    }
    reply(r, m, out);
}

/* --- List, cancel ----------------------------------------------------------------------------- */

static json_t *participation_json(const struct shard *s, const struct repair_replica_session *p)
{
    const struct table *t = schema_table_by_id(s->host.schema, &p->table_id);
    const struct member *c = view_member(s->host.coord.view, p->coordinator);
    char address[ADDRESS_TEXT_MAX] = "";
    if (c)
        address_format(c->internode, address);
    int64_t age_us = s->host.now.mono.us - p->began.us;
    return json_pack("{s:o,s:o,s:o,s:o,s:o,s:b,s:I,s:I}", "id", json_of_uuid(&p->id), "parent",
                     json_of_uuid(&p->parent), "keyspace",
                     t ? json_of_text(t->keyspace) : json_null(), "table",
                     t ? json_of_text(t->name) : json_null(), "coordinator",
                     c ? json_string(address) : json_null(), "preview", (int)p->preview, "age_s",
                     (json_int_t)(age_us / 1000000), "began_ms",
                     (json_int_t)((s->host.now.wall.us - age_us) / 1000));
}

static json_t *names_json(const struct repair_names *names)
{
    json_t *all = json_array();
    for (size_t i = 0; i < names->count; i++)
        json_array_append_new(all, json_of_text(names->items[i]));
    return all;
}

static json_t *ranges_json(const struct repair_range *ranges, size_t count)
{
    json_t *all = json_array();
    for (size_t i = 0; i < count; i++)
        json_array_append_new(all, json_sprintf("(%lld,%lld]", (long long)ranges[i].after.value,
                                                (long long)ranges[i].to.value));
    return all;
}

/* What was asked for, and what the plan made of it. */
static void add_plan(const struct repair_command_info *i, json_t *out)
{
    static const char *const parallelisms[] = {"sequential", "parallel", "dc_parallel"},
                             *const previews[] = {"NONE", "ALL", "UNREPAIRED", "REPAIRED"};
    const struct repair_options *o = i->options;
    json_t *tables = json_array(), *groups = json_array(), *participants = json_array();
    uint64_t seen[65536 / 64] = {0};
    for (size_t k = 0; k < i->plan->tables_count; k++)
        json_array_append_new(tables, json_of_text(i->plan->tables[k]->name));
    for (size_t k = 0; k < i->plan->groups_count; k++) {
        const struct repair_group *g = &i->plan->groups[k];
        json_array_append_new(groups, ranges_json(g->ranges, g->ranges_count));
        for (size_t n = 0; n < g->participants_count; n++) {
            member_number number = g->participants[n];
            const struct member *m = view_member(i->view, number);
            char address[ADDRESS_TEXT_MAX];
            if (m == NULL || seen[number / 64] >> number % 64 & 1)
                continue;
            seen[number / 64] |= 1ull << number % 64;
            address_format(m->internode, address);
            json_array_append_new(participants, json_string(address));
        }
    }
    json_object_set_new(out, "plan",
                        json_pack("{s:o,s:o,s:o}", "tables", tables, "groups", groups,
                                  "participants", participants));
    json_object_set_new(
        out, "options",
        json_pack("{s:o,s:o,s:o,s:o,s:s,s:s,s:i,s:b,s:b,s:b,s:b,s:b,s:b}", "tables",
                  names_json(&o->tables), "dcs", names_json(&o->dcs), "hosts",
                  names_json(&o->hosts), "ranges", ranges_json(o->ranges, o->ranges_count),
                  "parallelism", parallelisms[o->parallelism], "preview", previews[o->preview],
                  "job_threads", o->job_threads, "primary_range", (int)o->primary_range, "trace",
                  (int)o->trace, "pull", (int)o->pull, "force", (int)o->force, "optimise_streams",
                  (int)o->optimise_streams, "ignore_unreplicated",
                  (int)o->ignore_unreplicated_keyspaces));
}

/* args: {"whole": true: with "options" and "plan"} → {"repairs": [as status, without lines; newest
 * first], "sessions": [{"id", "parent", "keyspace", "table", "coordinator": address, "preview",
 * "age_s", "began_ms"}]: in which this node takes part} */
static void list(struct repairer *r, struct message_admin *m)
{
    struct repair_command_info i;
    json_t *repairs = json_array(), *sessions = json_array();
    bool whole = json_is_true(json_object_get(m->args, "whole"));
    for (uint32_t n = UINT32_MAX; repairer_list(r, &n, &i);) {
        json_t *info = info_json(&i);
        if (info && whole)
            add_plan(&i, info);
        json_array_append_new(repairs, info);
    }
    struct repair_replica_session *all =
        arena_array(&m->arena, struct repair_replica_session, LISTED_MAX);
    size_t count = repairer_participations(r, all, LISTED_MAX);
    for (size_t k = 0; k < count; k++)
        json_array_append_new(sessions, participation_json(r->shard, &all[k]));
    reply(r, m, json_pack("{s:o,s:o}", "repairs", repairs, "sessions", sessions));
}

/* The command that runs under that id: a command's, or a session's of it here. 0: none. */
static uint32_t command_of_id(const struct repairer *r, struct message_admin *m, const char *id)
{
    struct repair_command_info i;
    uint32_t found = 0;
    struct repair_replica_session *all =
        arena_array(&m->arena, struct repair_replica_session, LISTED_MAX);
    size_t count = repairer_participations(r, all, LISTED_MAX);
    for (uint32_t n = UINT32_MAX; !found && repairer_list(r, &n, &i);) {
        json_t *u = json_of_uuid(&i.id);
        if (strcmp(json_string_value(u), id) == 0)
            found = i.number;
        json_decref(u);
        for (size_t k = 0; k < count && !found; k++) {
            u = json_of_uuid(&all[k].id);
            if (uuid_equal(&all[k].parent, &i.id) && strcmp(json_string_value(u), id) == 0)
                found = i.number;
            json_decref(u);
        }
    }
    return found;
}

/* args: {"command": number}, {"id": uuid of it or of one of its sessions}, or {"all": true} →
 * {"cancelled": how many} */
static void cancel(struct repairer *r, struct message_admin *m)
{
    json_int_t number = number_of(m->args, "command");
    const char *id = json_string_value(json_object_get(m->args, "id"));
    bool all = json_is_true(json_object_get(m->args, "all"));
    if (id)
        number = command_of_id(r, m, id);
    int cancelled = 0;
    struct repair_command_info i;
    for (uint32_t n = UINT32_MAX; repairer_list(r, &n, &i);)
        if ((all || i.number == number) && i.state == REPAIR_COMMAND_RUNNING)
            cancelled += repairer_cancel(r, i.number) == OK;
    if (cancelled == 0 && !all) {
        refuse(r, m, fail_set(&m->fail, ERR_NOT_FOUND, "No such repair is running on this node"));
        return;
    }
    reply(r, m, json_pack("{s:i}", "cancelled", cancelled));
}

bool repairer_admin(struct repairer *r, struct message_admin *m)
{
    switch (m->call) {
    case ADMIN_REPAIR_START: start(r, m); return true;
    case ADMIN_REPAIR_STATUS: status(r, m); return true;
    case ADMIN_REPAIR_LIST: list(r, m); return true;
    case ADMIN_REPAIR_CANCEL: cancel(r, m); return true;
    default: return false;
    }
}
