/* Automatic repair for the admin interface: what it does, its settings, pausing and forcing. */
#include "cql/schema/table_label.h"
#include "server/repairer/auto_repair.h"
#include "server/shard/shard.h"

#include <stdio.h>

enum { UNITS_MAX = 4096 };

static void answer(struct shard *s, struct message_admin *m, err_t err, json_t *result)
{
    m->result = result;
    message_reply(&s->out, &m->head, err == OK && result == NULL ? ERR_SERVER : err);
}

static struct bytes text_arg(const struct message_admin *m, const char *name)
{
    const json_t *v = json_object_get(m->args, name);
    return json_is_string(v) ? bytes_of(json_string_value(v), json_string_length(v))
                             : bytes_str("");
}

/* null: never. */
static json_t *time_of(int64_t s)
{
    return s == INT64_MIN || s == INT64_MAX || s == 0 ? json_null() : json_integer(s);
}

/* --- Status ----------------------------------------------------------------------------------- */

struct listing {
    const struct schema *schema;
    struct arena *arena;
    json_t *units;
    struct bytes keyspace;
    bool whole, omitted;
};

static json_t *ranges_of(const struct auto_repair_unit *u)
{
    json_t *all = json_array();
    for (size_t i = 0; i < u->ranges_count; i++)
        json_array_append_new(all, json_sprintf("(%lld,%lld]", (long long)u->ranges[i].after.value,
                                                (long long)u->ranges[i].to.value));
    return all;
}

static void list_unit(void *ctx, const struct auto_repair_unit *u, const struct schedule_shown *x)
{
    struct listing *l = ctx;
    if (l->keyspace.n && !bytes_equal(l->keyspace, u->keyspace))
        return;
    if (json_array_size(l->units) >= UNITS_MAX && !l->whole) {
        l->omitted = true;
        return;
    }
    const struct keyspace *ks = schema_keyspace(l->schema, u->keyspace);
    const struct table *t = schema_table_by_id(l->schema, &u->table_id);
    json_t *replicas = json_array();
    for (size_t i = 0; i < u->replicas_count; i++)
        json_array_append_new(replicas, json_integer(u->replicas[i]));
    json_t *o = json_pack(
        "{s:o, s:o, s:o*, s:b, s:s, s:b, s:b, s:o, s:o, s:I, s:o, s:o, s:i, s:I, s:I, s:s, s:i, "
        "s:o, s:o}",
        "keyspace", json_of_text(u->keyspace), "table", json_of_text(u->table), "label",
        t && !table_traits(t)->is_visible ? json_of_text(table_label(t, l->arena)) : NULL, "system",
        ks && ks->is_system, "state", schedule_state_name(x->state), "overdue", x->overdue,
        "forced", x->forced, "repaired_at", time_of(x->repaired_s), "due_at", time_of(x->due_s),
        "unrepaired_s", (json_int_t)x->age_s, "began_at", time_of(x->began_s), "ended_at",
        time_of(x->ended_s), "failures", (int)x->failures, "sessions", (json_int_t)x->sessions,
        "sessions_failed", (json_int_t)x->failed, "error", x->text, "priority", (int)x->priority,
        "replicas", replicas, "ranges", ranges_of(u));
    if (o)
        json_array_append_new(l->units, o);
}

/* Makes the unit its keyspace's entry of that name, if its time is the latest or the earliest so
 * far. */
static void offer_entry(json_t *keyspace, const char *name, const struct auto_repair_unit *u,
                        const struct schedule_shown *x, int64_t at_s, bool wants_latest)
{
    const json_t *entry = json_object_get(keyspace, name);
    int64_t known_s = number_at(entry, "at");
    if (entry && (wants_latest ? at_s <= known_s : at_s >= known_s))
        return;
    json_object_set_new(keyspace, name,
                        json_pack("{s:o, s:I, s:s, s:o}", "table", json_of_text(u->table), "at",
                                  (json_int_t)at_s, "state", schedule_state_name(x->state), "error",
                                  json_of_text(bytes_str(x->text))));
}

static void note_outlook(void *ctx, const struct auto_repair_unit *u,
                         const struct schedule_shown *x)
{
    char name[256];
    snprintf(name, sizeof name, "%.*s", BYTES_FMT(u->keyspace));
    json_t *keyspace = json_member(ctx, name, json_object);
    int64_t due_s = x->forced ? 0 : x->due_s;
    if (x->state == SCHEDULE_DISABLED)
        return;
    if (x->state != SCHEDULE_RUNNING && due_s != INT64_MAX)
        offer_entry(keyspace, "next", u, x, due_s, false);
    if (x->failures && x->repaired_s <= x->ended_s)
        offer_entry(keyspace, "failed", u, x, x->ended_s, true);
    if (x->forced)
        add_number(keyspace, "forced", 1);
}

/* Returns {keyspace: {"next": the unit that is due first, "failed": the one that has failed last,
 * and that no node has repaired since, "forced": a number of units}}. Each may be missing. A unit
 * is {"table", "at", "state", "error"}. */
static json_t *outlook_of(const struct auto_repair *a)
{
    json_t *outlook = json_object();
    auto_repair_list(a, note_outlook, outlook);
    return outlook;
}

/* {"units": true to have them, "keyspace": of that only, "whole": true to have them all,
 * "outlook": true to have outlook_of() under that name} →
 * {"member": bool, "enabled", "paused", "in_window", "held_by_latency": bools, "units_count",
 * "disabled", "due", "overdue", "running", "backing_off", "replica_down", "permits_held",
 * "permits_wanted": counts of now, "started", "succeeded", "failed", "excluded", "cancelled":
 * counts since the start, "oldest_unrepaired_s", "bytes_per_s" (0: not throttled), "quiet_p99_us",
 * "units": [{"keyspace", "table", "state", "overdue", "forced", "repaired_at", "due_at",
 * "began_at", "ended_at" (unix seconds, or null), "unrepaired_s", "failures" (since the last
 * success), "sessions", "sessions_failed", "error", "priority", "replicas": [member numbers],
 * "ranges": ["(after,to]"], "system": true in a system keyspace, "label": table_label(), only if
 * the table is hidden}], "omitted": true where there are more than 4096} */
static void status(struct auto_repair *a, struct shard *s, struct message_admin *m)
{
    struct schedule_stats x;
    auto_repair_refresh(a);
    bool member = auto_repair_stats(a, &x);
    struct listing l = {.schema = s->host.schema,
                        .arena = &m->arena,
                        .units = json_array(),
                        .keyspace = text_arg(m, "keyspace"),
                        .whole = json_is_true(json_object_get(m->args, "whole"))};
    const json_t *wanted = json_object_get(m->args, "units");
    if (l.whole || json_is_true(wanted) || json_is_string(wanted))
        auto_repair_list(a, list_unit, &l);
    json_t *outlook = json_is_true(json_object_get(m->args, "outlook")) ? outlook_of(a) : NULL;
    answer(s, m, OK,
           json_pack(
               "{s:b, s:b, s:b, s:b, s:b, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, "
               "s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:o, s:b, s:o*}",
               "member", member, "enabled", x.enabled, "paused", x.paused, "in_window", x.in_window,
               "held_by_latency", x.held_by_latency, "units_count", (json_int_t)x.units, "disabled",
               (json_int_t)x.disabled, "due", (json_int_t)x.due, "overdue", (json_int_t)x.overdue,
               "running", (json_int_t)x.running, "backing_off", (json_int_t)x.backing_off,
               "replica_down", (json_int_t)x.replica_down, "permits_held",
               (json_int_t)x.permits_held, "permits_wanted", (json_int_t)x.permits_wanted,
               "started", (json_int_t)x.started, "succeeded", (json_int_t)x.succeeded, "failed",
               (json_int_t)x.failed, "excluded", (json_int_t)x.excluded, "cancelled",
               (json_int_t)x.cancelled, "oldest_unrepaired_s", (json_int_t)x.oldest_age_s,
               "bytes_per_s", (json_int_t)x.rate, "quiet_p99_us", (json_int_t)x.quiet_p99_us,
               "units", l.units, "omitted", l.omitted, "outlook", outlook));
}

/* --- Settings --------------------------------------------------------------------------------- */

/* → {"settings": [{"name", "value", "help"}], "paused": bool} */
static void config(struct auto_repair *a, struct shard *s, struct message_admin *m)
{
    struct schedule_stats x;
    json_t *all = json_array();
    const char *name, *help;
    struct buf value = {0};
    for (size_t i = 0; auto_repair_setting_show(auto_repair_settings(a), i, &name, &help, &value);
         i++) {
        json_array_append_new(all, json_pack("{s:s, s:o, s:s}", "name", name, "value",
                                             json_of_text(buf_bytes(&value)), "help", help));
        value.n = 0;
    }
    buf_free(&value);
    auto_repair_stats(a, &x);
    answer(s, m, OK, json_pack("{s:o, s:b}", "settings", all, "paused", x.paused));
}

/* {"name", "value"} → {}; it holds for the next starts too. */
static void change(struct auto_repair *a, struct shard *s, struct message_admin *m)
{
    err_t err = auto_repair_change(a, text_arg(m, "name"), text_arg(m, "value"), &m->fail);
    answer(s, m, err, err == OK ? json_object() : NULL);
}

/* {"action": "pause", "resume", "force" or "cancel", which takes a force back. The last two take
 * "keyspace" and "table", or apply to everything. With "primary": true, force takes only the units
 * that are this node's duty first} → {"units": how many were forced or cancelled} */
static void control(struct auto_repair *a, struct shard *s, struct message_admin *m)
{
    struct bytes action = text_arg(m, "action");
    bool is_primary = json_is_true(json_object_get(m->args, "primary"));
    enum schedule_forcing which = bytes_equal_str(action, "cancel") ? SCHEDULE_FORCE_NONE
                                  : is_primary                      ? SCHEDULE_FORCE_PRIMARY
                                                                    : SCHEDULE_FORCE_ALL;
    size_t count = 0;
    err_t err = OK;
    if (bytes_equal_str(action, "pause") || bytes_equal_str(action, "resume"))
        err = auto_repair_pause(a, bytes_equal_str(action, "pause"));
    else if (bytes_equal_str(action, "force") || which == SCHEDULE_FORCE_NONE)
        err = auto_repair_force(a, text_arg(m, "keyspace"), text_arg(m, "table"), which, &count,
                                &m->fail);
    else
        err = fail_set(&m->fail, ERR_INVALID, "action must be pause, resume, force or cancel");
    answer(s, m, err, err == OK ? json_pack("{s:I}", "units", (json_int_t)count) : NULL);
}

bool auto_repair_admin(struct auto_repair *a, struct shard *s, struct message_admin *m)
{
    switch (m->call) {
    case ADMIN_AUTO_STATUS: status(a, s, m); return true;
    case ADMIN_AUTO_CONFIG: config(a, s, m); return true;
    case ADMIN_AUTO_CHANGE: change(a, s, m); return true;
    case ADMIN_AUTO_CONTROL: control(a, s, m); return true;
    case ADMIN_REPAIR_AGES: auto_repair_ages(a, s, m); return true;
    default: return false;
    }
}
