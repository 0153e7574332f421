/* What tables hold that are dropped or truncated is kept as a snapshot (options auto_snapshot and
 * auto_snapshot_ttl, the table's allow_auto_snapshot):
 *
 *   control has a schema that lacks tables ─▶ shards that have some in memory flush ─▶ how much is there of them? ─▶ a manifest ─▶ shards are told ─▶ control_go_on()
 *
 * Nothing is copied: the shards leave the tables in their files (store_keep()) until the snapshot
 * is cleared or expires. So DROP waits for a flush, however large the table is. What cannot be kept
 * in time is told in the log, and dropped. On every node, of its own part. */
#include "cql/schema/rounds.h"
#include "server/admin/admin_priv.h"
#include "server/admin/route_tools.h"
#include "server/shard/admin_metrics.h"

/* A shard's file has room for some more tables than there may be in the schema: the oldest are let
 * go. */
enum { KEPT_MAX = 256, WAIT_US = 10 * 1000 * 1000 };

static const struct admin_snapshots *files(const struct admin *a)
{
    return a->options.driver ? a->options.driver->snapshots : NULL;
}

static void note(struct admin *a, const char *what, struct bytes why)
{
    buf_printf(&a->control->notes, "auto_snapshot: %s: %.*s\n", what, BYTES_FMT(why));
}

/* --- What is kept ----------------------------------------------------------------------------- */

/* The manifests of kept tables, the oldest first. */
static json_t *kept_manifests(const struct admin *a)
{
    json_t *all = files(a) ? files(a)->list(a->options.ctx) : NULL, *kept = json_array(), *m;
    size_t i;
    json_array_foreach(all, i, m)
    {
        json_int_t ms = json_integer_value(json_object_get(m, "created_ms"));
        size_t at = json_array_size(kept);
        if (!json_is_true(json_object_get(m, "kept")))
            continue;
        while (at > 0 &&
               json_integer_value(json_object_get(json_array_get(kept, at - 1), "created_ms")) > ms)
            at--;
        json_array_insert(kept, at, m);
    }
    json_decref(all);
    return kept;
}

static void let_oldest_go(struct admin *a)
{
    json_t *kept = kept_manifests(a), *m;
    size_t count = 0, i;
    struct arena arena;
    arena_init(&arena, 0);
    json_array_foreach(kept, i, m) count += json_array_size(json_object_get(m, "tables"));
    json_array_foreach(kept, i, m)
    {
        struct fail fail = {.arena = &arena};
        if (count <= KEPT_MAX)
            break;
        if (files(a)->remove(a->options.ctx, text_at(m, "directory"), &fail) != OK)
            note(a, text_at(m, "tag"), fail.message);
        count -= json_array_size(json_object_get(m, "tables"));
    }
    arena_free(&arena);
    json_decref(kept);
}

void admin_tell_kept(struct admin_request *r, admin_route *then)
{
    admin_ask_shards(r, ADMIN_KEEP, json_pack("{s:o}", "manifests", kept_manifests(r->admin)),
                     then);
}

/* --- A schema that lacks tables --------------------------------------------------------------- */

static bool is_kept(const json_t *manifests, const struct table *t)
{
    json_t *id = json_of_uuid(&t->id), *m, *x;
    size_t i, k;
    bool found = false;
    json_array_foreach((json_t *)manifests, i, m)
    {
        json_array_foreach(json_object_get(m, "tables"), k, x)
        {
            json_int_t incarnation = json_integer_value(json_object_get(x, "incarnation"));
            found |=
                json_equal(json_object_get(x, "id"), id) && (uint64_t)incarnation == t->incarnation;
        }
    }
    json_decref(id);
    return found;
}

/* {"keyspace.table": {"how": "dropped" or "truncated", "bytes": 0, "shards": []}} */
static json_t *lost_tables(const struct admin *a, const struct schema *was, const struct schema *is)
{
    json_t *lost = json_object(), *manifests = NULL;
    struct schema_changes c = schema_changes(was, is);
    const struct table *t, *next;
    while (schema_next_change(&c, &t, &next)) {
        if (t == NULL || !table_is_lost(t, next) || t->is_system || table_is_rounds(t) ||
            t->is_log || !t->options.allow_auto_snapshot)
            continue;
        if (manifests == NULL)
            manifests = kept_manifests(a);
        char name[256];
        snprintf(name, sizeof name, "%.*s.%.*s", BYTES_FMT(t->keyspace), BYTES_FMT(t->name));
        const char *how = schema_table_by_id(is, &t->id) ? "truncated" : "dropped";
        if (!is_kept(manifests, t))
            json_object_set_new(lost, name,
                                json_pack("{s:s,s:i,s:[]}", "how", how, "bytes", 0, "shards"));
    }
    json_decref(manifests);
    return lost;
}

/* Whatever came of it. */
static void keeping_done(void *ctx, struct admin_request *r)
{
    struct admin *a = ctx;
    struct schema *was = a->keeping;
    if (r->status != 200)
        note(a, "the automatic snapshot of the dropped data failed", buf_bytes(&r->body));
    a->keeping = NULL;
    admin_request_free(r);
    schema_unref(was);
    if (a->control->held)
        control_go_on(a->control, a->now);
}

void admin_keep_no_longer(struct admin *a)
{
    a->keeping_until = MONO_NEVER;
    note(a, "the automatic snapshot of the dropped data failed",
         bytes_str("the flush did not finish in time"));
    if (a->control->held)
        control_go_on(a->control, a->now);
}

/* Shards may have the new schema already, and have emptied the tables. */
static bool is_late(struct admin_request *r)
{
    if (r->admin->keeping_until.us != MONO_NEVER.us)
        return false;
    admin_answer(r, json_object());
    return true;
}

/* Names of those that have something, in `lost`'s order; removes the others. */
static json_t *names_of_stored(json_t *lost)
{
    json_t *names = json_array(), *v;
    const char *name;
    void *next;
    json_object_foreach_safe(lost, next, name, v)
    {
        if (json_array_size(json_object_get(v, "shards")))
            json_array_append_new(names, json_string(name));
        else
            json_object_del(lost, name);
    }
    return names;
}

/* "dropped-<ms>-<table>", or the keyspace's name for several tables. */
static const char *tag_of(struct admin_request *r, const json_t *names, const char *how)
{
    const char *first = json_string_value(json_array_get(names, 0)), *dot = strchr(first, '.');
    struct bytes what =
        json_array_size(names) == 1 ? bytes_str(dot + 1) : bytes_of(first, (size_t)(dot - first));
    return arena_cstr(&r->arena,
                      arena_printf(&r->arena, "%s-%lld-%.*s", how,
                                   (long long)(r->admin->now.wall.us / 1000), BYTES_FMT(what)));
}

static err_t write_snapshot(struct admin_request *r, const json_t *names, struct fail *fail)
{
    struct admin *a = r->admin;
    const char *directory, *whole,
        *how =
            text_at(json_object_get(r->kept, json_string_value(json_array_get(names, 0))), "how");
    const char *tag = tag_of(r, names, how);
    json_t *none = json_array(), *t,
           *m =
               snapshot_manifest(a, a->keeping, names, tag, a->options.auto_snapshot_ttl_us / 1000);
    size_t i;
    struct buf schema = buf_in(&r->arena);
    schema_encode(a->keeping, &schema);
    json_object_set_new(m, "kept", json_true());
    json_array_foreach(json_object_get(m, "tables"), i, t)
    {
        const json_t *lost = json_object_get(r->kept, text_at(t, "table"));
        json_object_set(t, "bytes", json_object_get(lost, "bytes"));
        json_object_set(t, "shards", json_object_get(lost, "shards"));
    }
    err_t err = files(a)->begin(a->options.ctx, tag, none, &directory, fail);
    if (err == OK)
        err = files(a)->end(a->options.ctx, directory, m,
                            snapshot_describe(a->keeping, names, &r->arena), buf_bytes(&schema),
                            &whole, fail);
    json_decref(none);
    json_decref(m);
    return err;
}

/* Adds what the shards store of the lost tables: of ADMIN_TABLES. */
static void add_sizes(struct admin_request *r, json_t *lost)
{
    for (uint32_t i = 0; i < r->answers_count; i++) {
        const struct table_counts *all = (const void *)r->answers[i].data.p;
        for (size_t k = 0; k < r->answers[i].data.n / sizeof *all; k++) {
            const struct table *t = schema_table_by_id(r->admin->keeping, &all[k].id);
            if (t == NULL || all[k].disk_bytes == 0)
                continue;
            char name[256];
            snprintf(name, sizeof name, "%.*s.%.*s", BYTES_FMT(t->keyspace), BYTES_FMT(t->name));
            json_t *x = json_object_get(lost, name);
            if (x == NULL)
                continue;
            json_object_set_new(x, "bytes",
                                json_integer(json_integer_value(json_object_get(x, "bytes")) +
                                             (json_int_t)all[k].disk_bytes));
            json_array_append_new(json_object_get(x, "shards"), json_integer(i));
        }
    }
}

static void sized(struct admin_request *r)
{
    struct fail fail = {.arena = &r->arena};
    if (admin_refuse_failed(r) || is_late(r))
        return;
    add_sizes(r, r->kept);
    json_t *names = names_of_stored(r->kept);
    size_t count = json_array_size(names);
    err_t err = OK;
    if (count > KEPT_MAX)
        err = fail_set(&fail, ERR_FULL, "there are %zu tables, more than %d", count, KEPT_MAX);
    else if (count)
        err = write_snapshot(r, names, &fail);
    json_decref(names);
    if (err != OK) {
        admin_refuse_err(r, err, fail.message);
    } else if (count == 0) {
        admin_answer(r, json_object());
    } else {
        let_oldest_go(r->admin);
        r->admin->snapshot_due = r->admin->now.mono;
        admin_tell_kept(r, admin_answer_done);
    }
}

static void flushed(struct admin_request *r)
{
    if (!admin_refuse_failed(r) && !is_late(r))
        admin_ask_shards(r, ADMIN_TABLES, NULL, sized);
}

/* Only shards that have some of it in memory need to flush; an empty table needs nothing. */
static void held(struct admin_request *r)
{
    uint16_t *endpoints = arena_array(&r->arena, uint16_t, r->answers_count), count = 0;
    bool any = false;
    if (admin_refuse_failed(r))
        return;
    for (uint32_t i = 0; i < r->answers_count; i++) {
        const json_t *x = r->answers[i].result;
        any |= json_is_true(json_object_get(x, "level"));
        if (json_is_true(json_object_get(x, "memory")))
            endpoints[count++] = (uint16_t)i;
    }
    if (count)
        admin_ask(r, endpoints, count, ADMIN_FLUSH, NULL, flushed);
    else if (any)
        admin_ask_shards(r, ADMIN_TABLES, NULL, sized);
    else
        admin_answer(r, json_object());
}

static json_t *names_of(json_t *lost)
{
    json_t *names = json_array(), *v;
    const char *name;
    json_object_foreach(lost, name, v) json_array_append_new(names, json_string(name));
    return names;
}

bool admin_before_schema(struct admin *a, struct now now, struct schema *was, struct schema *is)
{
    if (!a->options.auto_snapshot || a->keeping || a->drained || files(a) == NULL)
        return false;
    json_t *lost = lost_tables(a, was, is);
    if (json_object_size(lost) == 0) {
        json_decref(lost);
        return false;
    }
    a->now = now;
    a->keeping = schema_ref(was);
    a->keeping_until.us = now.mono.us + WAIT_US;
    struct admin_request *r = admin_request_new(a);
    r->args = json_object();
    r->kept = lost;
    r->done = keeping_done;
    r->ctx = a;
    admin_ask_shards(r, ADMIN_HOLDS, json_pack("{s:o}", "tables", names_of(lost)), held);
    return true;
}
