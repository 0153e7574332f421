/* See kept_logs.h. */
#include "cql/schema/kept_logs.h"

#include "cql/schema/cdc.h"
#include "cql/schema/items.h"
#include "cql/schema/schema_priv.h"

#define EXTENSION "dynamodb_dropped"
enum { STEM_BYTES_MAX = 160 };

const struct item_table *kept_log_read(const struct table *t, struct arena *a)
{
    struct bytes text = option_map_get_str(&t->options.extensions, EXTENSION);
    if (t->kind != TABLE_KIND_CHANGE_LOG || text.n == 0)
        return NULL;
    struct item_table *out = arena_new(a, struct item_table);
    if (item_table_parse(text, t->name, a, out, NULL) != OK || out->streams.count == 0)
        return NULL;
    out->name = json_get_text(out->json, "TableName");
    return out;
}

static struct bytes kept_definition(const struct item_table *t, struct wall_us now, struct arena *a)
{
    struct json *j = json_pick(a, t->json, item_stream_members);
    struct buf text = buf_in(a);
    json_set(a, j, "KeySchema", json_get(t->json, "KeySchema"));
    json_set(a, j, "AttributeDefinitions", json_get(t->json, "AttributeDefinitions"));
    json_set(a, j, "TableName", json_of_text(a, t->name));
    if (item_streams_latest(t->streams)->ends_us == INT64_MAX)
        item_stream_end(j, now.us / 1000, a);
    json_put_canonical(&text, j);
    return buf_bytes(&text);
}

static err_t check_time(const struct schema_env *env, struct fail *fail)
{
    return !env->time_is_unsure ? OK
                                : fail_set(fail, ERR_BOOTSTRAPPING,
                                           "This node begins and ends no stream until a majority "
                                           "agrees with its clock");
}

err_t schema_keep_log(const struct schema *s, const struct table *base,
                      const struct schema_env *env, struct schema **out, struct fail *fail)
{
    const struct table *log = cdc_log_of(s, base);
    const struct item_stream *latest = item_streams_latest(base->items->streams);
    *out = NULL;
    if (log == NULL || latest == NULL ||
        (!env->time_is_unsure && item_stream_is_gone(latest, env->now.us)))
        return OK;
    if (latest->ends_us == INT64_MAX)
        TRY(check_time(env, fail));
    struct schema *next = *out = schema_clone(s);
    struct arena *a = &next->arena;
    struct table *kept = schema_edit_table(next, log);
    int stem_bytes = base->name.n < STEM_BYTES_MAX ? (int)base->name.n : STEM_BYTES_MAX;
    schema_remove(next, log->keyspace, RECORD_TABLE, log->name);
    kept->name =
        arena_printf(a, "%.*s-dropped-%u" CDC_LOG_SUFFIX, stem_bytes, base->name.p, log->slot);
    kept->options.comment = arena_printf(a, "The streams of the dropped table %.*s.%.*s",
                                         BYTES_FMT(base->keyspace), BYTES_FMT(base->name));
    option_map_put(a, &kept->options.extensions, bytes_str(EXTENSION),
                   kept_definition(base->items, env->now, a));
    schema_finish(next);
    return OK;
}

static bool shares_label(struct item_streams a, struct item_streams b)
{
    for (size_t i = 0; i < a.count; i++)
        for (size_t k = 0; k < b.count; k++)
            if (bytes_equal(a.all[i].label, b.all[k].label))
                return true;
    return false;
}

static bool hides_kept_stream(const struct schema *s, const struct table *t)
{
    const struct keyspace *ks = schema_keyspace(s, t->keyspace);
    const struct table *log;
    for (size_t i = 0; s->marks & SCHEMA_HAS_KEPT_LOGS && (log = schema_next_table(s, ks, &i));)
        if (log->dropped_items && bytes_equal(log->dropped_items->name, t->items->name) &&
            shares_label(log->dropped_items->streams, t->items->streams))
            return true;
    return false;
}

err_t schema_renew_stream(const struct schema *s, const struct table *t,
                          const struct schema_env *env, struct schema **out, struct fail *fail)
{
    *out = NULL;
    if (t->items->streams.count == 0 || !hides_kept_stream(s, t))
        return OK;
    if (items_have_stream(t))
        TRY(check_time(env, fail));
    struct schema *next = *out = schema_clone(s);
    struct arena *a = &next->arena;
    struct json *j = json_copy_map(a, t->items->json);
    struct buf text = buf_in(a);
    int64_t ms = item_stream_created_ms(item_streams_latest(t->items->streams)) + 1;
    for (const char *const *name = item_stream_members; *name; name++)
        json_set(a, j, *name, NULL);
    bool fits = !items_have_stream(t) ||
                item_stream_begin(j, (struct item_streams){0}, t->items->stream_view_type,
                                  env->now.us / 1000 > ms ? env->now.us / 1000 : ms, a);
    ensure(fits);
    json_put_canonical(&text, j);
    option_map_put(a, &schema_edit_table(next, t)->options.extensions, bytes_str(ITEMS_OPTION),
                   buf_bytes(&text));
    schema_finish(next);
    return OK;
}

struct schema *schema_drop_kept_logs(const struct schema *s, struct wall_us now)
{
    struct schema *next = NULL;
    const struct table *t;
    for (size_t i = 0; s->marks & SCHEMA_HAS_KEPT_LOGS && (t = schema_next_table(s, NULL, &i));) {
        if (t->dropped_items == NULL ||
            !item_stream_is_gone(item_streams_latest(t->dropped_items->streams), now.us))
            continue;
        next = next ? next : schema_clone(s);
        schema_remove(next, t->keyspace, RECORD_TABLE, t->name);
    }
    if (next)
        schema_finish(next);
    return next;
}
