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
#include "server/backup/commands/route_snapshot.h"
#include "server/shard/admin_metrics.h"

/* A shard's file has room for some more tables than there may be in the schema: the oldest are let
 * go. */
enum { KEPT_MAX = 256, WAIT_US = 10 * 1000 * 1000 };

static void note(struct admin *a, const char *what, struct bytes why)
{
    buf_printf(control_notes(a->control), "auto_snapshot: %s: %.*s\n", what, BYTES_FMT(why));
}

/* --- What is kept ----------------------------------------------------------------------------- */

/* The manifests of kept tables, the oldest first. */
static struct snapshot_list kept_manifests(struct admin_request *r)
{
    struct snapshot_list all = snapshot_list_all(r->admin, &r->arena);
    struct snapshot_list kept = {.items =
                                     arena_array(&r->arena, struct snapshot_manifest, all.count)};
    snapshot_list_for_each (m, &all) {
        if (!m->is_kept)
            continue;
        size_t at = kept.count++;
        for (; at > 0 && kept.items[at - 1].created_ms > m->created_ms; at--)
            kept.items[at] = kept.items[at - 1];
        kept.items[at] = *m;
    }
    return kept;
}

static void let_oldest_go(struct admin_request *r)
{
    struct snapshot_list kept = kept_manifests(r);
    size_t count = 0;
    snapshot_list_for_each (m, &kept)
        count += m->tables.count;
    snapshot_list_for_each (m, &kept) {
        struct fail fail = {.arena = &r->arena};
        if (count <= KEPT_MAX)
            break;
        if (files(r)->remove(ctx_of(r), m->directory, &fail) != OK)
            note(r->admin, m->tag, fail.message);
        count -= m->tables.count;
    }
}

void admin_tell_kept(struct admin_request *r, admin_route *then)
{
    struct snapshot_list all = snapshot_list_all(r->admin, &r->arena);
    snapshot_ask_shards(r, ADMIN_KEEP, snapshot_list_kept(&all, &r->arena), then);
}

/* --- A schema that lacks tables --------------------------------------------------------------- */

/* The state of the request that takes an automatic snapshot. */
struct lost {
    struct snapshot_tables tables;
    struct names truncated; /* the other tables were dropped */
};

static bool is_kept(const struct snapshot_list *kept, const struct table *t)
{
    snapshot_list_for_each (m, kept)
        snapshot_tables_for_each (entry, &m->tables)
            if (uuid_equal(&entry->id, &t->id) && entry->incarnation == t->incarnation)
                return true;
    return false;
}

static struct lost *lost_tables(struct admin_request *r, const struct schema *was,
                                const struct schema *is)
{
    struct lost *lost = arena_new(&r->arena, struct lost);
    struct buf tables = buf_in(&r->arena);
    struct snapshot_list kept = {0};
    struct schema_changes c = schema_changes(was, is);
    const struct table *t, *next;
    lost->truncated = names_in(&r->arena);
    while (schema_next_change(&c, &t, &next)) {
        if (t == NULL || !table_is_lost(t, next) || t->is_system || table_is_rounds(t) ||
            t->is_log || !t->options.allow_auto_snapshot)
            continue;
        if (kept.items == NULL)
            kept = kept_manifests(r);
        if (is_kept(&kept, t))
            continue;
        struct snapshot_table entry = snapshot_table_new(r, t);
        buf_put(&tables, &entry, sizeof entry);
        if (schema_table_by_id(is, &t->id))
            names_add(&lost->truncated, bytes_str(entry.name));
    }
    lost->tables =
        (struct snapshot_tables){(void *)tables.p, tables.n / sizeof(struct snapshot_table)};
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
    control_go_on(a->control, a->now);
}

void admin_keep_no_longer(struct admin *a)
{
    a->keeping_until = MONO_NEVER;
    note(a, "the automatic snapshot of the dropped data failed",
         bytes_str("the flush did not finish in time"));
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

/* "dropped-<ms>-<table>", or the keyspace's name for several tables. */
static const char *tag_of(struct admin_request *r, const struct lost *lost)
{
    const char *first = lost->tables.items[0].name, *dot = strchr(first, '.');
    const char *how = names_have(&lost->truncated, bytes_str(first)) ? "truncated" : "dropped";
    struct bytes what =
        lost->tables.count == 1 ? bytes_str(dot + 1) : bytes_of(first, (size_t)(dot - first));
    return arena_cstr(&r->arena,
                      arena_printf(&r->arena, "%s-%lld-%.*s", how,
                                   (long long)(r->admin->now.wall.us / 1000), BYTES_FMT(what)));
}

static err_t write_snapshot(struct admin_request *r, const struct lost *lost, struct fail *fail)
{
    const struct admin *a = r->admin;
    const char *directory, *whole;
    struct snapshot_manifest m = snapshot_manifest_new(r, lost->tables, tag_of(r, lost),
                                                       a->options.auto_snapshot_ttl_us / 1000);
    struct buf schema = buf_in(&r->arena);
    schema_encode(a->keeping, &schema);
    m.is_kept = true;
    TRY(files(r)->begin(ctx_of(r), m.tag, &(struct snapshot_tables){0}, &directory, fail));
    return files(r)->end(ctx_of(r), directory, &m,
                         snapshot_describe(a->keeping, &m.tables, &r->arena), buf_bytes(&schema),
                         &whole, fail);
}

/* Adds what the shards store of the lost tables: of ADMIN_TABLES. */
static void add_sizes(struct admin_request *r, struct snapshot_tables *tables)
{
    struct map by_id = {0};
    snapshot_tables_for_each (t, tables)
        map_put(&by_id, bytes_of(&t->id, sizeof t->id), t);
    for (uint32_t i = 0; i < r->answers_count; i++) {
        const struct table_counts *all = (const void *)r->answers[i].data.p;
        for (size_t k = 0; k < r->answers[i].data.n / sizeof *all; k++) {
            struct snapshot_table *t = map_get(&by_id, bytes_of(&all[k].id, sizeof all[k].id));
            if (t == NULL || all[k].disk_bytes == 0)
                continue;
            t->bytes += all[k].disk_bytes;
            if (!shard_list_has(&t->shards, i))
                t->shards.ids[t->shards.count++] = i;
        }
    }
    map_free(&by_id);
}

static void sized(struct admin_request *r)
{
    struct fail fail = {.arena = &r->arena};
    if (admin_refuse_failed(r) || is_late(r))
        return;
    struct lost *lost = r->state;
    add_sizes(r, &lost->tables);
    snapshot_tables_remove_empty(&lost->tables);
    size_t count = lost->tables.count;
    err_t err = OK;
    if (count > KEPT_MAX)
        err = fail_set(&fail, ERR_FULL, "there are %zu tables, more than %d", count, KEPT_MAX);
    else if (count)
        err = write_snapshot(r, lost, &fail);
    if (err != OK) {
        admin_refuse_err(r, err, fail.message);
    } else if (count == 0) {
        admin_answer(r, json_object());
    } else {
        let_oldest_go(r);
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
        any |= (r->answers[i].number & SNAPSHOT_IN_LEVEL) != 0;
        if (r->answers[i].number & SNAPSHOT_IN_MEMORY)
            endpoints[count++] = (uint16_t)i;
    }
    if (count)
        admin_ask(r, endpoints, count, ADMIN_FLUSH, NULL, flushed);
    else if (any)
        admin_ask_shards(r, ADMIN_TABLES, NULL, sized);
    else
        admin_answer(r, json_object());
}

bool admin_before_schema(struct admin *a, struct now now, struct schema *was, struct schema *is)
{
    const struct admin_driver *d = a->options.driver;
    if (!a->options.auto_snapshot || a->keeping || a->drained || d == NULL || d->snapshots == NULL)
        return false;
    struct admin_request *r = admin_request_new(a);
    struct lost *lost = lost_tables(r, was, is);
    if (lost->tables.count == 0) {
        admin_request_free(r);
        return false;
    }
    a->now = now;
    a->keeping = schema_ref(was);
    a->keeping_until.us = now.mono.us + WAIT_US;
    r->args = json_object();
    r->state = lost;
    r->done = keeping_done;
    r->ctx = a;
    snapshot_ask_shards(r, ADMIN_HOLDS, bytes_of(&lost->tables, sizeof lost->tables), held);
    return true;
}
