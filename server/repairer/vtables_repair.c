/* system_views.auto_repair, repairs, repair_participates, repair_sessions, repair_jobs. What has
 * ended is in system_distributed.repair_history. */
#include "cql/base/order.h"
#include "server/repairer/repairer_priv.h"
#include "server/views/vtables_make.h"

#include <stdlib.h>

static const char *text_in(const json_t *o, const char *key)
{
    return json_string_value(json_object_get(o, key));
}

static void set_text(struct made_row *r, const char *column, const char *text)
{
    set(r, column, text && *text ? arena_dup(r->a, bytes_str(text)) : BYTES_NULL);
}

/* ms: an integer, or null. */
static void set_ms(struct made_row *r, const char *column, const json_t *ms)
{
    if (json_is_integer(ms))
        set(r, column, value_of_i64(r->a, json_integer_value(ms)));
}

static void set_s(struct made_row *r, const char *column, const json_t *s)
{
    if (json_is_integer(s))
        set(r, column, value_of_i64(r->a, json_integer_value(s) * 1000));
}

static void set_flag(struct made_row *r, const char *column, bool value)
{
    set(r, column, value_of_bool(r->a, value));
}

static void set_uuid(struct made_row *r, const char *column, const char *text)
{
    struct bytes id;
    if (text && type_from_text(type_native(TYPE_UUID), bytes_str(text), r->a, &id, NULL) == OK)
        set(r, column, id);
}

/* A list (or, sorted, a set) of texts. */
static struct bytes texts_of(struct arena *a, const json_t *all, bool sorted)
{
    size_t n = json_array_size(all);
    struct bytes *texts = arena_array(a, struct bytes, n);
    for (size_t i = 0; i < n; i++)
        texts[i] = arena_dup(a, bytes_str(json_string_value(json_array_get(all, i))));
    if (sorted && n)
        qsort(texts, n, sizeof *texts, order_bytes);
    struct buf b = buf_in(a);
    collection_begin(&b, (uint32_t)n);
    for (size_t i = 0; i < n; i++)
        value_put(&b, texts[i]);
    return buf_bytes(&b);
}

/* --- auto_repair ------------------------------------------------------------------------------ */

static json_t *addresses_of(const struct view *v, const json_t *numbers)
{
    json_t *all = json_array(), *number;
    size_t i;
    json_array_foreach((json_t *)numbers, i, number)
    {
        const struct member *m = view_member(v, (member_number)json_integer_value(number));
        char address[ADDRESS_TEXT_MAX];
        if (m == NULL)
            continue;
        address_format(m->internode, address);
        json_array_append_new(all, json_string(address));
    }
    return all;
}

static void put_range(struct maker *mk, const struct table *t, const json_t *unit,
                      const json_t *replicas, const char *range)
{
    struct made_row r = row_new(t, &mk->arena);
    char *end;
    set_text(&r, "keyspace_name", text_in(unit, "keyspace"));
    set_text(&r, "table_name", text_in(unit, "table"));
    set(&r, "range_begin", value_of_i64(r.a, strtoll(range + 1, &end, 10)));
    set(&r, "range_end", value_of_i64(r.a, strtoll(end + 1, NULL, 10)));
    set_text(&r, "state", text_in(unit, "state"));
    set_flag(&r, "overdue", json_is_true(json_object_get(unit, "overdue")));
    set_flag(&r, "forced", json_is_true(json_object_get(unit, "forced")));
    set_s(&r, "repaired_at", json_object_get(unit, "repaired_at"));
    set_s(&r, "due_at", json_object_get(unit, "due_at"));
    set_s(&r, "began_at", json_object_get(unit, "began_at"));
    set_s(&r, "ended_at", json_object_get(unit, "ended_at"));
    set_int(&r, "failures", (int32_t)json_integer_value(json_object_get(unit, "failures")));
    set_int(&r, "priority", (int32_t)json_integer_value(json_object_get(unit, "priority")));
    set_ms(&r, "sessions", json_object_get(unit, "sessions"));
    set_text(&r, "error", text_in(unit, "error"));
    set(&r, "replicas", texts_of(r.a, replicas, false));
    vtables_put_row(mk, t, r.values);
}

static void make_auto_repair(struct maker *mk, const struct table *t, const struct view *v,
                             const json_t *answers)
{
    json_t *unit, *range;
    size_t i, k;
    json_array_foreach(json_object_get(json_array_get(answers, 0), "units"), i, unit)
    {
        json_t *replicas = addresses_of(v, json_object_get(unit, "replicas"));
        json_array_foreach(json_object_get(unit, "ranges"), k, range)
            put_range(mk, t, unit, replicas, json_string_value(range));
        json_decref(replicas);
    }
}

/* --- repairs ---------------------------------------------------------------------------------- */

static void set_options(struct made_row *r, const json_t *o)
{
    static const char *const flags[][2] = {
        {"options_force_repair", "force"},
        {"options_ignore_unreplicated_keyspaces", "ignore_unreplicated"},
        {"options_optimise_streams", "optimise_streams"},
        {"options_primary_range", "primary_range"},
        {"options_pull_repair", "pull"},
        {"options_trace", "trace"}};
    static const char *const sets[][2] = {{"options_column_families", "tables"},
                                          {"options_data_centers", "dcs"},
                                          {"options_hosts", "hosts"},
                                          {"options_ranges", "ranges"}};
    for (size_t i = 0; i < sizeof flags / sizeof *flags; i++)
        set_flag(r, flags[i][0], json_is_true(json_object_get(o, flags[i][1])));
    for (size_t i = 0; i < sizeof sets / sizeof *sets; i++)
        set(r, sets[i][0], texts_of(r->a, json_object_get(o, sets[i][1]), true));
    set_int(r, "options_job_threads",
            (int32_t)json_integer_value(json_object_get(o, "job_threads")));
    set_text(r, "options_parallelism", text_in(o, "parallelism"));
    set_text(r, "options_preview_kind", text_in(o, "preview"));
    set_flag(r, "options_subrange_repair", json_array_size(json_object_get(o, "ranges")) > 0);
}

static void set_plan(struct made_row *r, const json_t *plan)
{
    const json_t *groups = json_object_get(plan, "groups");
    struct buf b = buf_in(r->a);
    collection_begin(&b, (uint32_t)json_array_size(groups));
    for (size_t i = 0; i < json_array_size(groups); i++)
        value_put(&b, texts_of(r->a, json_array_get(groups, i), false));
    set(r, "ranges", buf_bytes(&b));
    set(r, "unfiltered_ranges", buf_bytes(&b));
    set(r, "participants", texts_of(r->a, json_object_get(plan, "participants"), false));
    set(r, "table_names", texts_of(r->a, json_object_get(plan, "tables"), false));
}

static const char *type_of(const json_t *repair)
{
    const char *preview = text_in(json_object_get(repair, "options"), "preview");
    if (json_is_false(json_object_get(repair, "preview")))
        return json_is_true(json_object_get(repair, "incremental")) ? "incremental" : "full";
    return strcmp(preview, "REPAIRED") == 0     ? "preview repaired"
           : strcmp(preview, "UNREPAIRED") == 0 ? "preview unrepaired"
                                                : "preview full";
}

static void set_outcome(struct made_row *r, const json_t *repair)
{
    const json_t *began = json_object_get(repair, "started_ms"),
                 *ended = json_object_get(repair, "ended_ms");
    bool over = json_is_integer(ended), well = strcmp(text_in(repair, "state"), "completed") == 0;
    set_ms(r, "state_init_timestamp", began);
    set_ms(r, "state_start_timestamp", began);
    set_ms(r, "state_repair_start_timestamp", began);
    set_ms(r, "last_updated_at", over ? ended : began);
    set_flag(r, "completed", over);
    set_str(r, "status", !over ? "repair_start" : well ? "success" : "failure");
    if (!over)
        return;
    set(r, "duration_millis",
        value_of_i64(r->a, json_integer_value(ended) - json_integer_value(began)));
    set_ms(r, well ? "state_success_timestamp" : "state_failure_timestamp", ended);
    if (well)
        set_str(r, "success_message", "Repair completed successfully");
    else
        set_text(r, "failure_cause", text_in(repair, "error"));
}

static void make_repairs(struct maker *mk, const struct table *t, const struct view *v,
                         const json_t *answers)
{
    json_t *repair;
    size_t i;
    (void)v;
    json_array_foreach(json_object_get(json_array_get(answers, 0), "repairs"), i, repair)
    {
        struct made_row r = row_new(t, &mk->arena);
        set_uuid(&r, "id", text_in(repair, "id"));
        set_int(&r, "command_id", (int32_t)json_integer_value(json_object_get(repair, "command")));
        set_text(&r, "keyspace_name", text_in(repair, "keyspace"));
        set_str(&r, "type", type_of(repair));
        set_outcome(&r, repair);
        set_options(&r, json_object_get(repair, "options"));
        set_plan(&r, json_object_get(repair, "plan"));
        vtables_put_row(mk, t, r.values);
    }
}

/* --- What is under way ------------------------------------------------------------------------ */

static void set_running(struct made_row *r, const json_t *session)
{
    set_ms(r, "state_init_timestamp", json_object_get(session, "began_ms"));
    set_ms(r, "state_start_timestamp", json_object_get(session, "began_ms"));
    set_ms(r, "last_updated_at", json_object_get(session, "began_ms"));
    set_flag(r, "completed", false);
    set_str(r, "status", "start");
}

/* The names of all tables that sessions of that command are of, as "keyspace.table". */
static json_t *tables_of(const json_t *sessions, const char *parent)
{
    json_t *all = json_array(), *s;
    size_t i;
    json_array_foreach((json_t *)sessions, i, s)
    {
        bool is_new = text_in(s, "table") && strcmp(text_in(s, "parent"), parent) == 0;
        json_t *name = json_sprintf("%s.%s", text_in(s, "keyspace"), text_in(s, "table"));
        for (size_t k = 0; is_new && k < json_array_size(all); k++)
            is_new = !json_equal(name, json_array_get(all, k));
        if (is_new)
            json_array_append(all, name);
        json_decref(name);
    }
    return all;
}

static void make_participations(struct maker *mk, const struct table *t, const struct view *v,
                                const json_t *answers)
{
    const json_t *sessions = json_object_get(json_array_get(answers, 0), "sessions");
    (void)v;
    for (size_t i = 0; i < json_array_size(sessions); i++) {
        const json_t *s = json_array_get(sessions, i);
        struct made_row r = row_new(t, &mk->arena);
        json_t *tables = tables_of(sessions, text_in(s, "parent"));
        set_uuid(&r, "id", text_in(s, "parent")); /* the row of each of its sessions is the same */
        set_text(&r, "initiator", text_in(s, "coordinator"));
        set(&r, "tables", texts_of(r.a, tables, true));
        set_running(&r, s);
        vtables_put_row(mk, t, r.values);
        json_decref(tables);
    }
}

static void make_sessions(struct maker *mk, const struct table *t, const struct view *v,
                          const json_t *answers)
{
    const struct member *self = view_self(v);
    char own[ADDRESS_TEXT_MAX] = "";
    json_t *s;
    size_t i;
    if (self)
        address_format(self->internode, own);
    json_array_foreach(json_object_get(json_array_get(answers, 0), "sessions"), i, s)
    {
        const char *coordinator = text_in(s, "coordinator");
        struct made_row r = row_new(t, &mk->arena);
        if (coordinator == NULL || strcmp(coordinator, own) != 0)
            continue;
        json_t *table = json_pack("[O]", json_object_get(s, "table"));
        set_uuid(&r, "id", text_in(s, "id"));
        set_uuid(&r, "session_id", text_in(s, "id"));
        set_uuid(&r, "repair_id", text_in(s, "parent"));
        set_text(&r, "keyspace_name", text_in(s, "keyspace"));
        set_text(&r, "table_name", text_in(s, "table"));
        if (text_in(s, "table"))
            set(&r, "table_names", texts_of(r.a, table, false));
        set_running(&r, s);
        vtables_put_row(mk, t, r.values);
        json_decref(table);
    }
}

/* Out of the answers to ADMIN_AUTO_STATUS and ADMIN_REPAIR_LIST of shard 0. A session here is of
 * one table, so each is one job too. */
static const struct asked_table tables[] = {
    {"auto_repair", ADMIN_AUTO_STATUS, .make = make_auto_repair},
    {"repairs", ADMIN_REPAIR_LIST, .make = make_repairs},
    {"repair_participates", ADMIN_REPAIR_LIST, .make = make_participations},
    {"repair_sessions", ADMIN_REPAIR_LIST, .make = make_sessions},
    {"repair_jobs", ADMIN_REPAIR_LIST, .make = make_sessions},
};

void vtables_add_repairs(struct shard *s)
{
    vtables_add(s, tables, sizeof tables / sizeof *tables);
}
