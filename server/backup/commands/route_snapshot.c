/* Snapshots are taken and listed. The driver does the I/O on their directories
 * (server/backup/files/snapshots.h), and the shards copy the tables (server/parts/upkeep.h).
 *
 * To take one, all shards flush, and then copy their part of the tables, one shard after another.
 * The snapshot is listed once its files are synced and its directory has its name. */
#include "server/backup/commands/route_snapshot.h"

#include "cql/schema/describe/describe.h"
#include "cql/schema/table_label.h"
#include "cql/types/calendar.h"
#include "server/admin/admin_priv.h"
#include "server/admin/route_tools.h"
#include "server/backup/commands/permissions.h"

#include <errno.h>
#include <stdlib.h>

enum { TAG_BYTES_MAX = 200, TTL_MIN_S = 60 };

bool snapshot_has_files(struct admin_request *r)
{
    const struct admin_driver *d = r->admin->options.driver;
    if (d && d->snapshots)
        return true;
    admin_refuse(r, 501, "this node has no directory for snapshots");
    return false;
}

struct snapshot_list snapshot_list_all(const struct admin *a, struct arena *arena)
{
    const struct admin_driver *d = a->options.driver;
    return d && d->snapshots ? d->snapshots->list(a->options.ctx, arena)
                             : (struct snapshot_list){0};
}

void snapshot_ask_shards(struct admin_request *r, enum admin_call_kind call, struct bytes data,
                         admin_route *then)
{
    admin_ask_shards(r, call, NULL, then);
    admin_lend(r, data);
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

struct snapshot_tables snapshot_asked_tables(struct admin_request *r,
                                             const struct snapshot_manifest *m)
{
    struct snapshot_tables asked = {
        .items = arena_array(&r->arena, struct snapshot_table, m->tables.count)};
    snapshot_tables_for_each (t, &m->tables)
        if (snapshot_is_asked(r, t->name))
            asked.items[asked.count++] = *t;
    return asked;
}

err_t snapshot_read_schema(struct admin_request *r, const struct snapshot_manifest *m,
                           struct schema **was, struct fail *fail)
{
    struct bytes bytes;
    if (*was)
        return OK;
    TRY(files(r)->schema(m->directory, &r->arena, &bytes, fail));
    return schema_decode(bytes, was, fail);
}

bool snapshot_parse_duration(struct admin_request *r, const char *value, int64_t *out)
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
    const struct schema *s = control_view(r->admin->control)->schema;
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
        const struct table *t = admin_find_table(s, names[i]);
        if (!table_traits(t)->is_in_snapshots && !t->is_system) {
            admin_refuse(r, 400, "%s is %s, which a snapshot cannot contain", names[i],
                         table_traits(t)->phrase);
            return false;
        }
    }
    return true;
}

/* --- snapshot --------------------------------------------------------------------------------- */

struct taking {
    struct snapshot_manifest manifest;
    struct bytes cql, schema;  /* of the beginning */
    uint16_t shard;            /* the one that copies */
    struct snapshot_copy copy; /* lent to that shard */
    struct names damaged;      /* the tables that are left out */
    /* For sync_dumps() and sync_places(), which run aside. */
    const struct admin_options *options;
    struct fail fail;
};

struct snapshot_table snapshot_table_new(struct admin_request *r, const struct table *t)
{
    uint16_t shards_count = r->admin->node->topology.shards;
    return (struct snapshot_table){.name = backup_table_of(t, &r->arena).name,
                                   .id = t->id,
                                   .incarnation = t->incarnation,
                                   .shards.ids = arena_array(&r->arena, uint32_t, shards_count),
                                   .dumped.ids = arena_array(&r->arena, uint32_t, shards_count),
                                   .with_runs.ids = arena_array(&r->arena, uint32_t, shards_count)};
}

struct snapshot_tables snapshot_named_tables(struct admin_request *r)
{
    const char *const *names;
    size_t count = admin_list(r, "tables", &names);
    struct snapshot_tables tables = {.items = arena_array(&r->arena, struct snapshot_table, count)};
    for (size_t i = 0; i < count; i++) {
        const struct table *t = admin_find_table(control_view(r->admin->control)->schema, names[i]);
        if (t)
            tables.items[tables.count++] = snapshot_table_new(r, t);
    }
    return tables;
}

/* The tables asked for that clients' rows are in: a node's own (hints, batches), votes, and logs
 * of changes say nothing later. */
static struct snapshot_tables tables_to_take(struct admin_request *r)
{
    const struct schema *s = control_view(r->admin->control)->schema;
    struct buf all = buf_in(&r->arena);
    const struct table *t;
    for (size_t i = 0; (t = schema_next_table(s, NULL, &i));) {
        if (!table_traits(t)->is_in_snapshots ||
            !snapshot_is_asked(r, backup_table_of(t, &r->arena).name))
            continue;
        struct snapshot_table entry = snapshot_table_new(r, t);
        buf_put(&all, &entry, sizeof entry);
    }
    return (struct snapshot_tables){(void *)all.p, all.n / sizeof(struct snapshot_table)};
}

/* A tag may be taken again for other tables. */
static bool tag_is_taken(struct admin_request *r, const char *tag,
                         const struct snapshot_tables *tables)
{
    struct snapshot_list all = snapshot_list_all(r->admin, &r->arena);
    struct map wanted = snapshot_tables_by_name(tables);
    bool taken = false;
    snapshot_list_for_each (m, &all)
        snapshot_tables_for_each (t, &m->tables)
            taken |= strcmp(m->tag, tag) == 0 && map_get(&wanted, bytes_str(t->name));
    map_free(&wanted);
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

struct bytes snapshot_describe(const struct schema *s, const struct snapshot_tables *tables,
                               struct arena *a)
{
    struct buf out = buf_in(a);
    const struct keyspace *begun = NULL;
    struct map wanted = snapshot_tables_by_name(tables);
    const struct table *t;
    for (size_t i = 0; (t = schema_next_table(s, NULL, &i));) {
        struct bytes name =
            arena_printf(a, "%.*s.%.*s", BYTES_FMT(t->keyspace), BYTES_FMT(t->name));
        if (t->is_system || !map_get(&wanted, name))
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
    map_free(&wanted);
    return buf_bytes(&out);
}

static void record_ranges(struct admin_request *r, const struct view *v,
                          struct snapshot_manifest *m)
{
    m->ranges = arena_array(&r->arena, struct snapshot_ranges, m->tables.count);
    snapshot_tables_for_each (t, &m->tables) {
        struct bytes keyspace = bytes_of(t->name, strcspn(t->name, "."));
        if (snapshot_manifest_ranges(m, keyspace) == NULL)
            m->ranges[m->ranges_count++] = snapshot_ranges_of(v, keyspace, &r->arena);
    }
}

struct snapshot_manifest snapshot_manifest_new(struct admin_request *r, const struct view *v,
                                               struct snapshot_tables tables, const char *tag,
                                               int64_t ttl_ms)
{
    const struct node *n = r->admin->node;
    int64_t ms = snapshot_now_ms(r->admin);
    struct snapshot_manifest m = {.version = SNAPSHOT_WITHOUT_DUMPS,
                                  .tag = tag,
                                  .product = arena_cstr(&r->arena, n->product_version),
                                  .created_ms = ms,
                                  .expires_ms = ttl_ms ? ms + ttl_ms : 0,
                                  .shards_count = n->topology.shards,
                                  .ignore_msb = n->topology.ignore_msb,
                                  .cluster_id = uuid_text(v->cluster_id.b, &r->arena),
                                  .tables = tables};
    record_ranges(r, v, &m);
    return m;
}

/* What cannot be removed now is removed at the next start. */
static void give_up(struct admin_request *r, err_t why, struct bytes message)
{
    const struct taking *t = r->state;
    struct fail ignored = {.arena = &r->arena};
    err_t err = t->copy.directory ? files(r)->remove(ctx_of(r), t->copy.directory, &ignored) : OK;
    (void)err;
    snapshot_end_removal(r, why, message);
}

/* True if a shard has failed. The snapshot has then been given up. */
static bool taking_failed(struct admin_request *r)
{
    for (uint32_t i = 0; i < r->answers_count; i++)
        if (r->answers[i].head.err != OK) {
            give_up(r, r->answers[i].head.err, r->answers[i].fail.message);
            return true;
        }
    return false;
}

static void note_copies(struct admin_request *r)
{
    const struct taking *t = r->state;
    for (size_t i = 0; i < t->manifest.tables.count; i++) {
        struct snapshot_table *table = &t->manifest.tables.items[i];
        const struct snapshot_part *part = &t->copy.parts[i];
        table->bytes += part->bytes;
        if (part->is_stored)
            table->shards.ids[table->shards.count++] = t->shard;
        if (part->is_dump)
            table->dumped.ids[table->dumped.count++] = t->shard;
        if (part->has_runs)
            table->with_runs.ids[table->with_runs.count++] = t->shard;
    }
}

/* Built-in tables in which nothing is stored are not worth a line. */
static void drop_empty(struct snapshot_tables *tables, const struct schema *s)
{
    size_t count = 0;
    snapshot_tables_for_each (t, tables) {
        const struct keyspace *ks = schema_keyspace(s, bytes_of(t->name, strcspn(t->name, ".")));
        if (t->shards.count || ks == NULL || !ks->is_system)
            tables->items[count++] = *t;
    }
    tables->count = count;
}

static void sync_dumps(void *arg)
{
    struct taking *t = arg;
    t->fail.err = t->options->driver->snapshots->sync_dumps(t->copy.directory, &t->fail);
}

static void sync_places(void *arg)
{
    struct taking *t = arg;
    t->fail.err =
        t->options->driver->snapshots->sync_places(t->options->ctx, &t->manifest, &t->fail);
}

/* True if one of those has failed. The snapshot has then been given up. */
static bool sync_failed(struct admin_request *r)
{
    const struct taking *t = r->state;
    if (t->fail.err != OK)
        give_up(r, t->fail.err, t->fail.message);
    return t->fail.err != OK;
}

static void places_synced(struct admin_request *r)
{
    const struct taking *t = r->state;
    if (sync_failed(r))
        return;
    if (t->damaged.count)
        admin_refuse(r, 503,
                     "the snapshot %s was taken without the tables that are missing damaged rows: "
                     "%s. Take it for these when the rows have been repaired, or dropped with "
                     "'nodetool scrub -s'",
                     t->manifest.tag, names_text(&t->damaged, &r->arena));
    else
        admin_answer(
            r, json_pack("{s:s,s:s}", "tag", t->manifest.tag, "directory", t->copy.directory));
}

static void copies_synced(struct admin_request *r)
{
    struct taking *t = r->state;
    if (sync_failed(r))
        return;
    drop_empty(&t->manifest.tables, control_view(r->admin->control)->schema);
    t->manifest.version = SNAPSHOT_WITH_DUMPS;
    snapshot_tables_for_each (table, &t->manifest.tables)
        if (table->with_runs.count)
            t->manifest.version = SNAPSHOT_WITH_RUNS;
    err_t err = files(r)->end(ctx_of(r), t->copy.directory, &t->manifest, t->cql, t->schema,
                              &t->copy.directory, &t->fail);
    if (err != OK) {
        snapshot_end_removal(r, err, t->fail.message);
        return;
    }
    if (t->manifest.expires_ms)
        r->admin->snapshot_due = r->admin->now.mono;
    admin_do_aside(r, sync_places, t, places_synced);
}

static void copied(struct admin_request *r);

static void copy_next(struct admin_request *r)
{
    const struct taking *t = r->state;
    memset(t->copy.parts, 0, t->copy.tables.count * sizeof *t->copy.parts);
    admin_ask_shard(r, t->shard, ADMIN_COPY, NULL, copied);
    r->answers[0].data = bytes_of(&t->copy, sizeof t->copy);
}

/* Returns a table that has been dropped or truncated since the snapshot began, or NULL. */
static const char *find_lost_table(const struct snapshot_tables *tables, const struct schema *s)
{
    snapshot_tables_for_each (entry, tables) {
        const struct table *t = admin_find_table(s, entry->name);
        if (t == NULL || !uuid_equal(&t->id, &entry->id) || t->incarnation != entry->incarnation)
            return entry->name;
    }
    return NULL;
}

static void copied(struct admin_request *r)
{
    struct taking *t = r->state;
    if (taking_failed(r))
        return;
    const char *lost =
        find_lost_table(&t->manifest.tables, control_view(r->admin->control)->schema);
    if (lost) {
        give_up(r, ERR_ALREADY_EXISTS, /* a conflict */
                arena_printf(&r->arena,
                             "%s was dropped or truncated while the snapshot was being taken",
                             lost));
        return;
    }
    note_copies(r);
    if (++t->shard < r->admin->node->topology.shards)
        copy_next(r);
    else
        admin_do_aside(r, sync_dumps, t, copies_synced);
}

/* The copy of a table with a hole could not be restored. If all have one, the shards refuse. */
static void leave_out_damaged(struct admin_request *r)
{
    struct taking *t = r->state;
    struct snapshot_tables *tables = &t->manifest.tables;
    struct names damaged = names_in(&r->arena);
    size_t count = 0;
    for (size_t i = 0; i < tables->count; i++) {
        bool has_holes = false;
        for (uint32_t shard = 0; shard < r->answers_count; shard++)
            has_holes |= snapshot_holding_of(r, shard, i).has_holes;
        if (has_holes)
            names_add(&damaged, bytes_str(tables->items[i].name));
        else
            tables->items[count++] = tables->items[i];
    }
    if (count) {
        tables->count = t->copy.tables.count = count;
        t->damaged = damaged;
    }
}

/* Returns for each table the directory of the newest snapshot with a copy of it, or NULL. A level
 * that has changed since that one is not what an older one has either. */
static const char **find_earlier(struct admin_request *r, const struct snapshot_tables *tables)
{
    struct snapshot_list all = snapshot_list_all(r->admin, &r->arena);
    const char **directories = arena_array(&r->arena, const char *, tables->count);
    int64_t *created_ms = arena_array(&r->arena, int64_t, tables->count);
    struct map wanted = snapshot_tables_by_name(tables);
    snapshot_list_for_each (m, &all) {
        if (m->is_kept || m->created_ms > snapshot_now_ms(r->admin))
            continue;
        snapshot_tables_for_each (t, &m->tables) {
            const struct snapshot_table *now = map_get(&wanted, bytes_str(t->name));
            if (now == NULL || t->shards.count <= t->dumped.count ||
                m->created_ms < created_ms[now - tables->items])
                continue;
            directories[now - tables->items] = m->directory;
            created_ms[now - tables->items] = m->created_ms;
        }
    }
    map_free(&wanted);
    return directories;
}

static void begin_copies(struct admin_request *r)
{
    struct taking *t = r->state;
    struct fail fail = {.arena = &r->arena};
    if (taking_failed(r))
        return;
    leave_out_damaged(r);
    t->copy.earlier = find_earlier(r, &t->manifest.tables);
    err_t err =
        files(r)->begin(ctx_of(r), t->manifest.tag, &t->manifest.tables, &t->copy.directory, &fail);
    if (err != OK)
        admin_refuse_err(r, err, fail.message);
    else
        copy_next(r);
}

static void flushed(struct admin_request *r)
{
    const struct taking *t = r->state;
    if (!taking_failed(r))
        snapshot_ask_holdings(r, &t->manifest.tables, begin_copies);
}

static void flush(struct admin_request *r)
{
    admin_ask_shards(
        r, ADMIN_SWEEP,
        json_pack("{s:[],s:b}", "tables", "skip_flush", (int)admin_flag(r, "skip_flush")), flushed);
}

/* The tag given, or the time; NULL after a refusal. */
static const char *tag_of(struct admin_request *r)
{
    const char *tag = admin_text(r, "tag");
    if (tag == NULL || *tag == 0)
        return arena_cstr(&r->arena,
                          arena_printf(&r->arena, "%lld", (long long)snapshot_now_ms(r->admin)));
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
    if (!snapshot_has_files(r) || !check_names(r) ||
        (ttl && !snapshot_parse_duration(r, ttl, &ttl_ms)) || (tag = tag_of(r)) == NULL)
        return;
    if (ttl && ttl_ms < TTL_MIN_S * 1000) {
        admin_refuse(r, 400, "ttl for snapshot must be at least %d seconds", TTL_MIN_S);
        return;
    }
    struct snapshot_tables tables = tables_to_take(r);
    if (!permissions_allow_snapshot(r, &tables))
        return;
    if (tag_is_taken(r, tag, &tables)) {
        admin_refuse(r, 409, "Snapshot %s already exists.", tag);
        return;
    }
    struct taking *t = arena_new(&r->arena, struct taking);
    struct buf schema = buf_in(&r->arena);
    schema_encode(control_view(r->admin->control)->schema, &schema);
    *t = (struct taking){
        .manifest = snapshot_manifest_new(r, control_view(r->admin->control), tables, tag, ttl_ms),
        .cql = snapshot_describe(control_view(r->admin->control)->schema, &tables, &r->arena),
        .schema = buf_bytes(&schema),
        .copy = {.tables = tables,
                 .parts = arena_array(&r->arena, struct snapshot_part, tables.count)},
        .options = &r->admin->options,
        .fail = {.arena = &r->arena}};
    t->copy.ranges = t->manifest.ranges;
    t->copy.ranges_count = t->manifest.ranges_count;
    t->copy.began = r->admin->now.mono;
    r->state = t;
    r->goes_on = true;
    flush(r);
}

/* --- listsnapshots ---------------------------------------------------------------------------- */

static json_t *time_text(struct admin_request *r, int64_t ms)
{
    struct buf b = buf_in(&r->arena);
    if (ms)
        timestamp_print(ms, &b);
    return json_stringn(b.n ? (const char *)b.p : "", b.n);
}

/* Only the schema of its snapshot, which is read into *was unless it has been, still has the own
 * name of a DynamoDB table that was deleted. */
static struct bytes listed_name(struct admin_request *r, const struct snapshot_manifest *m,
                                const char *table, struct schema **was)
{
    struct bytes name = bytes_str(strchr(table, '.') + 1);
    struct fail fail = {.arena = &r->arena};
    if (!starts_with_keyspace(table, DYNAMODB_KEYSPACE) ||
        admin_find_table(control_view(r->admin->control)->schema, table) ||
        snapshot_read_schema(r, m, was, &fail) != OK)
        return name;
    return table_shown_name(*was, bytes_str(DYNAMODB_KEYSPACE), name);
}

/* ?no_ttl: {"snapshots": [{"tag", "keyspace", "table", "true_bytes", "disk_bytes", "created",
 * "expires": text or "", "directory"}], "true_bytes": of all}. The true size counts a linked file
 * once, and not at all while it is live. It is not known how many blocks a clone still shares. */
void route_listsnapshots(struct admin_request *r)
{
    if (!snapshot_has_files(r))
        return;
    bool no_ttl = admin_flag(r, "no_ttl");
    struct snapshot_list all = snapshot_list_all(r->admin, &r->arena);
    json_t *list = json_array();
    json_int_t sum = 0;
    snapshot_list_for_each (m, &all) {
        if (no_ttl && m->expires_ms)
            continue;
        struct schema *was = NULL;
        snapshot_tables_for_each (t, &m->tables) {
            const char *dot = strchr(t->name, '.');
            json_int_t bytes = (json_int_t)(t->bytes - t->shared_bytes);
            sum += bytes;
            json_array_append_new(
                list, json_pack("{s:s,s:o,s:o,s:I,s:I,s:o,s:o,s:s}", "tag", m->tag, "keyspace",
                                json_stringn(t->name, (size_t)(dot - t->name)), "table",
                                json_of(listed_name(r, m, t->name, &was)), "true_bytes", bytes,
                                "disk_bytes", (json_int_t)t->bytes, "created",
                                time_text(r, m->created_ms), "expires", time_text(r, m->expires_ms),
                                "directory", m->directory));
        }
        if (was)
            schema_unref(was);
    }
    admin_answer(r, json_pack("{s:o,s:I}", "snapshots", list, "true_bytes", sum));
}

struct map snapshot_sizes(struct admin_request *r)
{
    struct snapshot_list all = snapshot_list_all(r->admin, &r->arena);
    struct map sizes = {0};
    snapshot_list_for_each (m, &all)
        snapshot_tables_for_each (t, &m->tables) {
            uint64_t *sum = map_get(&sizes, bytes_str(t->name));
            if (sum == NULL)
                map_put(&sizes, bytes_str(t->name), sum = arena_array(&r->arena, uint64_t, 1));
            *sum += t->bytes - t->shared_bytes;
        }
    return sizes;
}
