/* Snapshots are taken, listed and cleared. The driver does the I/O on their directories
 * (server/backup/files/snapshots.h), and the shards copy the tables (server/parts/upkeep.h).
 *
 * To take one, all shards flush, and then copy their part of the tables, one shard after another.
 * The snapshot is listed once its files are synced and its directory has its name. */
#include "server/backup/commands/route_snapshot.h"

#include "cql/schema/describe/describe.h"
#include "cql/schema/rounds.h"
#include "cql/types/calendar.h"
#include "server/admin/admin_priv.h"
#include "server/admin/route_tools.h"
#include "server/backup/commands/permissions.h"
#include "server/cluster/features.h"

#include <errno.h>
#include <stdlib.h>

enum { TAG_BYTES_MAX = 200, TTL_MIN_S = 60, SNAPSHOT_LOOK_MS = 3600 * 1000 };

bool snapshot_has_files(struct admin_request *r)
{
    const struct admin_driver *d = r->admin->options.driver;
    if (d && d->snapshots)
        return true;
    admin_refuse(r, 501, "this node has no directory for snapshots");
    return false;
}

static int64_t now_ms(const struct admin *a)
{
    return a->now.wall.us / 1000;
}

/* --- What is asked for ------------------------------------------------------------------------ */

static bool starts_with_keyspace(const char *table, const char *keyspace)
{
    size_t n = strlen(keyspace);
    return strncmp(table, keyspace, n) == 0 && table[n] == '.';
}

bool snapshot_is_asked(struct admin_request *r, const char *table)
{
    const char *const *keyspaces, *const *tables;
    size_t keyspaces_count = admin_list(r, "keyspaces", &keyspaces),
           tables_count = admin_list(r, "tables", &tables);
    for (size_t i = 0; i < tables_count; i++)
        if (strcmp(tables[i], table) == 0)
            return true;
    for (size_t i = 0; i < keyspaces_count && tables_count == 0; i++)
        if (starts_with_keyspace(table, keyspaces[i]))
            return true;
    return tables_count + keyspaces_count == 0;
}

/* "1h": milliseconds; false after a refusal. */
static bool duration(struct admin_request *r, const char *value, int64_t *out)
{
    static const struct {
        const char *unit;
        int64_t ms;
    } units[] = {{"s", 1000}, {"m", 60000}, {"h", 3600000}, {"d", MS_PER_DAY}};
    char *unit;
    errno = 0;
    long long n = strtoll(value, &unit, 10);
    for (size_t i = 0; i < sizeof units / sizeof *units; i++)
        if (*value >= '0' && *value <= '9' && errno == 0 && strcmp(unit, units[i].unit) == 0 &&
            n <= INT32_MAX) {
            *out = n * units[i].ms;
            return true;
        }
    admin_refuse(r, 400,
                 "Invalid duration: %s Accepted units:[SECONDS, MINUTES, HOURS, DAYS] where case "
                 "matters and only non-negative values.",
                 value);
    return false;
}

/* Keyspaces and tables that are named must be there. */
static bool check_names(struct admin_request *r)
{
    const struct schema *s = r->admin->control->view->schema;
    const char *const *names;
    size_t count = admin_list(r, "keyspaces", &names);
    for (size_t i = 0; i < count; i++)
        if (schema_keyspace(s, bytes_str(names[i])) == NULL) {
            admin_refuse(r, 404, "Keyspace %s does not exist", names[i]);
            return false;
        }
    count = admin_list(r, "tables", &names);
    for (size_t i = 0; i < count; i++) {
        const char *dot = strchr(names[i], '.');
        struct bytes ks = dot ? bytes_of(names[i], (size_t)(dot - names[i])) : bytes_str(names[i]);
        if (dot == NULL || schema_keyspace(s, ks) == NULL) {
            admin_refuse(r, 404, "Keyspace %.*s does not exist", BYTES_FMT(ks));
            return false;
        }
        if (schema_table(s, ks, bytes_str(dot + 1)) == NULL) {
            admin_refuse(r, 404, "Unknown keyspace/cf pair (%.*s.%s)", BYTES_FMT(ks), dot + 1);
            return false;
        }
        if (admin_find_table(s, names[i])->is_log) {
            admin_refuse(r, 400, "%s is a change log, which a snapshot cannot contain", names[i]);
            return false;
        }
    }
    return true;
}

/* --- snapshot --------------------------------------------------------------------------------- */

/* r->kept: {"names": ["keyspace.table"], "manifest"} */
struct taking {
    const char *tag, *directory;
    struct bytes cql, schema; /* of the beginning */
    uint16_t shard;           /* the one that copies */
    bool has_dumps;
    /* For sync_dumps() and sync_places(), which run aside. */
    const struct admin_options *options;
    const json_t *manifest;
    struct fail fail;
};

/* The tables asked for that clients' rows are in: a node's own (hints, batches), votes, and logs
 * of changes say nothing later. */
static json_t *names_to_take(struct admin_request *r)
{
    const struct schema *s = r->admin->control->view->schema;
    json_t *names = json_array();
    const struct table *t;
    for (size_t i = 0; (t = schema_next_table(s, NULL, &i));) {
        struct bytes name =
            arena_printf(&r->arena, "%.*s.%.*s", BYTES_FMT(t->keyspace), BYTES_FMT(t->name));
        if (!table_is_local(t) && !table_is_rounds(t) && !t->is_log &&
            snapshot_is_asked(r, arena_cstr(&r->arena, name)))
            json_array_append_new(names, json_of(name));
    }
    return names;
}

/* Returns a new object with these keys. */
static json_t *set_of(const json_t *names)
{
    json_t *set = json_object();
    for (size_t i = 0; i < json_array_size(names); i++)
        json_object_set_new(set, json_string_value(json_array_get(names, i)), json_true());
    return set;
}

/* A tag may be taken again for other tables. */
static bool tag_is_taken(struct admin_request *r, const char *tag, const json_t *names)
{
    json_t *list = files(r)->list(ctx_of(r)), *wanted = set_of(names), *m, *t;
    size_t i, k;
    bool taken = false;
    json_array_foreach(list, i, m)
    {
        json_array_foreach(json_object_get(m, "tables"), k, t) taken |=
            strcmp(text_at(m, "tag"), tag) == 0 && json_object_get(wanted, text_at(t, "table"));
    }
    json_decref(list);
    json_decref(wanted);
    return taken;
}

/* The keyspace and its types. */
static void describe_place(const struct schema *s, const struct keyspace *ks, struct arena *a,
                           struct buf *out)
{
    size_t count;
    const struct user_type **types = describe_types_order(s, ks, a, &count);
    describe_keyspace(ks, out);
    for (size_t i = 0; i < count; i++) {
        buf_put_str(out, "\n\n");
        describe_type(types[i], out);
    }
    buf_put_str(out, "\n\n");
}

struct bytes snapshot_describe(const struct schema *s, const json_t *names, struct arena *a)
{
    struct buf out = buf_in(a);
    const struct keyspace *begun = NULL;
    json_t *wanted = set_of(names);
    const struct table *t;
    for (size_t i = 0; (t = schema_next_table(s, NULL, &i));) {
        struct bytes name =
            arena_printf(a, "%.*s.%.*s", BYTES_FMT(t->keyspace), BYTES_FMT(t->name));
        if (t->is_system || !json_object_get(wanted, arena_cstr(a, name)))
            continue;
        if (begun != t->ks)
            describe_place(s, t->ks, a, &out);
        begun = t->ks;
        describe_table(t, false, &out);
        buf_put_str(&out, "\n\n");
        for (size_t k = 0; k < t->indexes_count; k++) {
            describe_index(t, &t->indexes[k], &out);
            buf_put_str(&out, "\n\n");
        }
    }
    json_decref(wanted);
    return buf_bytes(&out);
}

json_t *snapshot_manifest(const struct admin *a, const struct schema *s, const json_t *names,
                          const char *tag, int64_t ttl_ms)
{
    const struct node *n = a->node;
    int64_t ms = now_ms(a);
    json_t *tables = json_array(), *v;
    size_t i;
    json_array_foreach((json_t *)names, i, v)
    {
        const char *name = json_string_value(v), *dot = strchr(name, '.');
        const struct table *t =
            schema_table(s, bytes_of(name, (size_t)(dot - name)), bytes_str(dot + 1));
        json_array_append_new(tables, json_pack("{s:O,s:o,s:I,s:i,s:[]}", "table", v, "id",
                                                json_of_uuid(&t->id), "incarnation",
                                                (json_int_t)t->incarnation, "bytes", 0, "shards"));
    }
    json_t *m = json_pack("{s:i,s:s,s:I,s:i,s:i,s:o,s:o}", "version", SNAPSHOT_WITHOUT_DUMPS, "tag",
                          tag, "created_ms", (json_int_t)ms, "shards", (int)n->topology.shards,
                          "ignore_msb", (int)n->topology.ignore_msb, "product",
                          json_of(n->product_version), "tables", tables);
    if (ttl_ms)
        json_object_set_new(m, "expires_ms", json_integer(ms + ttl_ms));
    return m;
}

/* What cannot be removed now is removed at the next start. */
static void remove_taken(struct admin_request *r)
{
    const struct taking *t = r->state;
    struct fail ignored = {.arena = &r->arena};
    err_t err = t->directory ? files(r)->remove(ctx_of(r), t->directory, &ignored) : OK;
    (void)err;
}

/* True if a shard has failed. The request has then been refused. */
static bool taking_failed(struct admin_request *r)
{
    for (uint32_t i = 0; i < r->answers_count; i++)
        if (r->answers[i].head.err != OK) {
            remove_taken(r);
            return admin_refuse_failed(r);
        }
    return false;
}

static void note_copies(struct admin_request *r)
{
    const struct taking *t = r->state;
    const json_t *copies = r->answers[0].result;
    size_t i;
    json_t *v;
    json_array_foreach(json_object_get(json_object_get(r->kept, "manifest"), "tables"), i, v)
    {
        const json_t *copy = json_object_get(copies, text_at(v, "table"));
        if (copy == NULL)
            continue;
        json_object_set_new(v, "bytes",
                            json_integer(number_at(v, "bytes") + number_at(copy, "bytes")));
        json_array_append_new(json_object_get(v, "shards"), json_integer(t->shard));
        if (!json_is_true(json_object_get(copy, "is_dump")))
            continue;
        if (json_object_get(v, "dumped") == NULL)
            json_object_set_new(v, "dumped", json_array());
        json_array_append_new(json_object_get(v, "dumped"), json_integer(t->shard));
    }
}

/* Built-in tables in which nothing is stored are not worth a line. */
static void drop_empty(json_t *manifest, const struct schema *s)
{
    json_t *tables = json_object_get(manifest, "tables");
    for (size_t i = json_array_size(tables); i-- > 0;) {
        const json_t *t = json_array_get(tables, i);
        const char *name = text_at(t, "table");
        const struct keyspace *ks = schema_keyspace(s, bytes_of(name, strcspn(name, ".")));
        if (ks && ks->is_system && json_array_size(json_object_get(t, "shards")) == 0)
            json_array_remove(tables, i);
    }
}

static void sync_dumps(void *arg)
{
    struct taking *t = arg;
    t->fail.err =
        t->options->driver->snapshots->sync_dumps(t->options->ctx, t->directory, &t->fail);
}

static void sync_places(void *arg)
{
    struct taking *t = arg;
    t->fail.err =
        t->options->driver->snapshots->sync_places(t->options->ctx, t->manifest, &t->fail);
}

/* True if one of those has failed. The request has then been refused. */
static bool sync_failed(struct admin_request *r)
{
    const struct taking *t = r->state;
    if (t->fail.err != OK) {
        remove_taken(r);
        admin_refuse_err(r, t->fail.err, t->fail.message);
    }
    return t->fail.err != OK;
}

static void places_synced(struct admin_request *r)
{
    const struct taking *t = r->state;
    if (!sync_failed(r))
        admin_answer(r, json_pack("{s:s,s:s}", "tag", t->tag, "directory", t->directory));
}

static void copies_synced(struct admin_request *r)
{
    struct taking *t = r->state;
    json_t *manifest = json_object_get(r->kept, "manifest");
    if (sync_failed(r))
        return;
    drop_empty(manifest, r->admin->control->view->schema);
    if (t->has_dumps)
        json_object_set_new(manifest, "version", json_integer(SNAPSHOT_WITH_DUMPS));
    err_t err = files(r)->end(ctx_of(r), t->directory, manifest, t->cql, t->schema, &t->directory,
                              &t->fail);
    if (err != OK) {
        admin_refuse_err(r, err, t->fail.message);
        return;
    }
    if (json_object_get(manifest, "expires_ms"))
        r->admin->snapshot_due = r->admin->now.mono;
    t->manifest = manifest;
    admin_do_aside(r, sync_places, t, places_synced);
}

static void copied(struct admin_request *r);

static void copy_next(struct admin_request *r)
{
    const struct taking *t = r->state;
    admin_ask_shard(r, t->shard, ADMIN_COPY,
                    json_pack("{s:s,s:O,s:b}", "directory", t->directory, "tables",
                              json_object_get(r->kept, "names"), "dumps", t->has_dumps),
                    copied);
}

/* Returns a table that has been dropped or truncated since the snapshot began, or NULL. */
static const char *find_lost_table(const struct admin_request *r)
{
    const json_t *tables = json_object_get(json_object_get(r->kept, "manifest"), "tables");
    for (size_t i = 0; i < json_array_size(tables); i++) {
        const json_t *entry = json_array_get(tables, i);
        const struct table *t =
            admin_find_table(r->admin->control->view->schema, text_at(entry, "table"));
        json_t *id = t ? json_of_uuid(&t->id) : NULL;
        bool is_same = t && json_equal(id, json_object_get(entry, "id")) &&
                       (json_int_t)t->incarnation == number_at(entry, "incarnation");
        json_decref(id);
        if (!is_same)
            return text_at(entry, "table");
    }
    return NULL;
}

static void copied(struct admin_request *r)
{
    struct taking *t = r->state;
    if (taking_failed(r))
        return;
    const char *lost = find_lost_table(r);
    if (lost) {
        remove_taken(r);
        admin_refuse(r, 409, "%s was dropped or truncated while the snapshot was being taken",
                     lost);
        return;
    }
    note_copies(r);
    if (++t->shard < r->admin->node->topology.shards)
        copy_next(r);
    else
        admin_do_aside(r, sync_dumps, t, copies_synced);
}

static void begin_copies(struct admin_request *r)
{
    struct taking *t = r->state;
    struct fail fail = {.arena = &r->arena};
    if (taking_failed(r))
        return;
    err_t err =
        files(r)->begin(ctx_of(r), t->tag, json_object_get(r->kept, "names"), &t->directory, &fail);
    if (err != OK)
        admin_refuse_err(r, err, fail.message);
    else
        copy_next(r);
}

/* The tag given, or the time; NULL after a refusal. */
static const char *tag_of(struct admin_request *r)
{
    const char *tag = admin_text(r, "tag");
    if (tag == NULL || *tag == 0)
        return arena_cstr(&r->arena, arena_printf(&r->arena, "%lld", (long long)now_ms(r->admin)));
    if (strchr(tag, '/')) {
        admin_refuse(r, 400, "Snapshot name cannot contain /");
        return NULL;
    }
    if (*tag == '.' || strlen(tag) > TAG_BYTES_MAX) {
        admin_refuse(r, 400, "Snapshot name cannot begin with a dot or be longer than %d bytes",
                     TAG_BYTES_MAX);
        return NULL;
    }
    return tag;
}

/* POST {"tag": or the time in ms, "keyspaces": […], "tables": ["keyspace.table"], "skip_flush",
 * "ttl": "1h"} → {"tag", "directory"} */
void route_snapshot(struct admin_request *r)
{
    const char *tag, *ttl = admin_text(r, "ttl");
    int64_t ttl_ms = 0;
    if (!snapshot_has_files(r) || !check_names(r) || (ttl && !duration(r, ttl, &ttl_ms)) ||
        (tag = tag_of(r)) == NULL)
        return;
    if (ttl && ttl_ms < TTL_MIN_S * 1000) {
        admin_refuse(r, 400, "ttl for snapshot must be at least %d seconds", TTL_MIN_S);
        return;
    }
    json_t *names = names_to_take(r);
    r->kept =
        json_pack("{s:o,s:o}", "names", names, "manifest",
                  snapshot_manifest(r->admin, r->admin->control->view->schema, names, tag, ttl_ms));
    if (!permissions_allow_snapshot(r, names))
        return;
    if (tag_is_taken(r, tag, names)) {
        admin_refuse(r, 409, "Snapshot %s already exists.", tag);
        return;
    }
    struct taking *t = arena_new(&r->arena, struct taking);
    struct buf schema = buf_in(&r->arena);
    schema_encode(r->admin->control->view->schema, &schema);
    *t =
        (struct taking){.tag = tag,
                        .cql = snapshot_describe(r->admin->control->view->schema, names, &r->arena),
                        .schema = buf_bytes(&schema),
                        .has_dumps = r->admin->control->view->features >= FEATURE_DUMPS,
                        .options = &r->admin->options,
                        .fail = {.arena = &r->arena}};
    r->state = t;
    r->goes_on = true;
    admin_ask_shards(
        r, ADMIN_SWEEP,
        json_pack("{s:O,s:b}", "tables", names, "skip_flush", (int)admin_flag(r, "skip_flush")),
        begin_copies);
}

/* --- listsnapshots ---------------------------------------------------------------------------- */

static json_t *time_text(struct admin_request *r, const json_t *ms)
{
    struct buf b = buf_in(&r->arena);
    if (ms)
        timestamp_print(json_integer_value(ms), &b);
    return json_stringn(b.n ? (const char *)b.p : "", b.n);
}

/* ?no_ttl: {"snapshots": [{"tag", "keyspace", "table", "true_bytes", "disk_bytes", "created",
 * "expires": text or "", "directory"}], "true_bytes": of all}. Both sizes are the same, as it is
 * not known how many blocks a clone still shares with the live file. */
void route_listsnapshots(struct admin_request *r)
{
    if (!snapshot_has_files(r))
        return;
    bool no_ttl = admin_flag(r, "no_ttl");
    json_t *all = files(r)->list(ctx_of(r)), *list = json_array(), *m, *t;
    json_int_t sum = 0;
    size_t i, k;
    json_array_foreach(all, i, m)
    {
        const json_t *expires = json_object_get(m, "expires_ms");
        if (no_ttl && expires)
            continue;
        json_array_foreach(json_object_get(m, "tables"), k, t)
        {
            const char *name = text_at(t, "table"), *dot = strchr(name, '.');
            json_int_t bytes = number_at(t, "bytes");
            sum += bytes;
            json_array_append_new(
                list,
                json_pack("{s:O,s:o,s:s,s:I,s:I,s:o,s:o,s:O}", "tag", json_object_get(m, "tag"),
                          "keyspace", json_stringn(name, (size_t)(dot - name)), "table", dot + 1,
                          "true_bytes", bytes, "disk_bytes", bytes, "created",
                          time_text(r, json_object_get(m, "created_ms")), "expires",
                          time_text(r, expires), "directory", json_object_get(m, "directory")));
        }
    }
    json_decref(all);
    admin_answer(r, json_pack("{s:o,s:I}", "snapshots", list, "true_bytes", sum));
}

json_t *snapshot_sizes(const struct admin *a)
{
    const struct admin_driver *d = a->options.driver;
    json_t *all = d && d->snapshots ? d->snapshots->list(a->options.ctx) : NULL,
           *sizes = json_object(), *m, *t;
    size_t i, k;
    json_array_foreach(all, i, m)
    {
        json_array_foreach(json_object_get(m, "tables"), k, t)
        {
            const char *name = text_at(t, "table");
            json_object_set_new(sizes, name,
                                json_integer(number_at(sizes, name) + number_at(t, "bytes")));
        }
    }
    json_decref(all);
    return sizes;
}

/* --- clearsnapshot ---------------------------------------------------------------------------- */

/* Of one snapshot the tables of the keyspaces asked for; all of it when none is left. */
static err_t clear(struct admin_request *r, json_t *m, struct fail *fail)
{
    json_t *left = json_array(), *gone = json_array(), *t;
    char *directory = arena_cstr(&r->arena, bytes_str(text_at(m, "directory")));
    size_t i;
    json_array_foreach(json_object_get(m, "tables"), i, t)
    {
        if (snapshot_is_asked(r, text_at(t, "table")))
            json_array_append(gone, json_object_get(t, "table"));
        else
            json_array_append(left, t);
    }
    err_t err = OK;
    json_object_set(m, "tables", left);
    json_object_del(m, "directory");
    if (json_array_size(left) == 0)
        err = files(r)->remove(ctx_of(r), directory, fail);
    else if (json_array_size(gone))
        err = files(r)->remove_tables(ctx_of(r), directory, gone, m, fail);
    json_decref(left);
    json_decref(gone);
    return err;
}

static void cleared(struct admin_request *r)
{
    struct fail fail = {.arena = &r->arena};
    if (files(r)->check_listed(ctx_of(r), admin_text(r, "tag"), &fail) != OK)
        admin_refuse(r, 409, "%.*s, so that directory was not cleared: delete it by hand",
                     BYTES_FMT(fail.message));
    else
        admin_answer_done(r);
}

/* POST {"tag" or "all", "keyspaces": […], "older_than": "1h", "older_than_timestamp":
 * "2022-12-03T10:15:30Z"}. What is not there is no error, as in Cassandra. */
void route_clearsnapshot(struct admin_request *r)
{
    const char *tag = admin_text(r, "tag"), *older = admin_text(r, "older_than"),
               *before = admin_text(r, "older_than_timestamp");
    int64_t age_ms, limit_ms = INT64_MAX;
    struct fail fail = {.arena = &r->arena};
    if (!snapshot_has_files(r) || (older && !duration(r, older, &age_ms)))
        return;
    if (older)
        limit_ms = now_ms(r->admin) - age_ms;
    if (older && before) {
        admin_refuse(r, 400, "Specify only one of --older-than or --older-than-timestamp");
        return;
    }
    if (before && !timestamp_parse(bytes_str(before), NULL, &limit_ms)) {
        admin_refuse(r, 400,
                     "older_than_timestamp: a time such as 2022-12-03T10:15:30Z is expected");
        return;
    }
    if (!tag && !older && !before && !admin_flag(r, "all")) {
        admin_refuse(r, 400, "Specify snapshot name or --all");
        return;
    }
    json_t *all = files(r)->list(ctx_of(r)), *m;
    size_t i;
    err_t err = OK;
    json_array_foreach(all, i, m)
    {
        if (err == OK && (tag == NULL || strcmp(tag, text_at(m, "tag")) == 0) &&
            number_at(m, "created_ms") < limit_ms)
            err = clear(r, m, &fail);
    }
    json_decref(all);
    if (err != OK)
        admin_refuse_err(r, err, fail.message);
    else
        admin_tell_kept(r, cleared);
}

static void expired_done(void *ctx, struct admin_request *r)
{
    (void)ctx;
    admin_request_free(r);
}

static void tell_expired(struct admin *a)
{
    struct admin_request *r = admin_request_new(a);
    r->args = json_object();
    r->done = expired_done;
    admin_tell_kept(r, admin_answer_done);
}

void admin_expire_snapshots(struct admin *a)
{
    const struct admin_driver *d = a->options.driver;
    json_t *all = d && d->snapshots ? d->snapshots->list(a->options.ctx) : NULL, *m;
    int64_t next_ms = SNAPSHOT_LOOK_MS; /* clocks may be set */
    struct arena arena;
    size_t i;
    bool any = false;
    arena_init(&arena, 0);
    json_array_foreach(all, i, m)
    {
        struct fail fail = {.arena = &arena};
        const json_t *expires = json_object_get(m, "expires_ms");
        int64_t left_ms = json_integer_value(expires) - now_ms(a);
        any |= expires && left_ms <= 0;
        if (expires && left_ms <= 0 &&
            d->snapshots->remove(a->options.ctx, text_at(m, "directory"), &fail) != OK)
            left_ms = TTL_MIN_S * 1000; /* to be tried again */
        if (expires && left_ms > 0 && left_ms < next_ms)
            next_ms = left_ms;
    }
    a->snapshot_due.us = a->now.mono.us + next_ms * 1000;
    if (any)
        tell_expired(a);
    json_decref(all);
    arena_free(&arena);
}
