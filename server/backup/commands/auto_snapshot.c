/* What tables hold that are dropped or truncated is kept as a snapshot (options auto_snapshot and
 * auto_snapshot_ttl, the table's allow_auto_snapshot):
 *
 *   control has a schema that lacks tables ─▶ shards that have some in memory flush ─▶ how much is there of them? ─▶ a manifest ─▶ shards are told ─▶ control_go_on()
 *
 * Nothing is copied: the shards leave the tables in their files (store_keep()) until the snapshot
 * is cleared or expires. So DROP waits for a flush, however large the table is. The shards get no
 * new view of the cluster meanwhile, so that wait is limited. After it, the snapshot has what is on
 * disk and what the flushes under way still write. Every node does this for its own part. */
#include "server/admin/admin_priv.h"
#include "server/backup/commands/route_snapshot.h"

/* A shard's file has room for some more tables than there may be in the schema: the oldest are let
 * go. */
enum { KEPT_MAX = 256, WAIT_US = 10 * 1000 * 1000 };

static void note(struct admin *a, const char *what, struct bytes why)
{
    control_log(a->control, EVENT_CLUSTER, EVENT_WARN, "auto_snapshot: %s: %.*s", what,
                BYTES_FMT(why));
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
        else
            control_log(
                r->admin->control, EVENT_DELETION, EVENT_INFO,
                "snapshot %s was deleted, because automatic snapshots held more than %d tables",
                m->tag, KEPT_MAX);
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
    struct names truncated;      /* the other tables were dropped */
    struct admin_request *flush; /* NULL unless it is awaited */
    struct mono_us flush_deadline;
    bool is_flushed;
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
        if (t == NULL || !table_is_lost(t, next) || !table_traits(t)->is_in_backups ||
            !t->options.allow_auto_snapshot)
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

static err_t write_snapshot(struct admin_request *r, const struct lost *lost, bool is_unflushed,
                            struct fail *fail)
{
    struct admin *a = r->admin;
    const char *directory, *whole;
    struct snapshot_manifest m = snapshot_manifest_new(r, lost->tables, tag_of(r, lost),
                                                       a->options.auto_snapshot_ttl_us / 1000);
    struct buf schema = buf_in(&r->arena);
    schema_encode(a->keeping, &schema);
    m.is_kept = true;
    m.is_unflushed = is_unflushed;
    if (is_unflushed)
        note(a, m.tag, bytes_str(SNAPSHOT_UNFLUSHED_TEXT));
    TRY(files(r)->begin(ctx_of(r), m.tag, &(struct snapshot_tables){0}, &directory, fail));
    TRY(files(r)->end(ctx_of(r), directory, &m, snapshot_describe(a->keeping, &m.tables, &r->arena),
                      buf_bytes(&schema), &whole, fail));
    control_log(a->control, EVENT_DELETION, EVENT_INFO,
                "the automatic snapshot %s keeps the rows of %s%s", m.tag, m.tables.items[0].name,
                m.tables.count > 1 ? " and other tables" : "");
    return OK;
}

/* Lists the shards of each table. Returns true if any has rows that should have been flushed. */
static bool add_shards(const struct admin_request *r, struct lost *lost)
{
    bool any_is_unflushed = false;
    for (size_t i = 0; i < lost->tables.count; i++) {
        struct snapshot_table *t = &lost->tables.items[i];
        for (uint32_t shard = 0; shard < r->answers_count; shard++) {
            struct snapshot_holding h = snapshot_holding_of(r, shard, i);
            bool is_unflushed = h.is_in_memory && !lost->is_flushed;
            any_is_unflushed |= is_unflushed;
            t->bytes += h.disk_bytes;
            if (h.is_on_disk || is_unflushed)
                t->shards.ids[t->shards.count++] = shard;
        }
    }
    return any_is_unflushed;
}

static void sized(struct admin_request *r)
{
    struct fail fail = {.arena = &r->arena};
    if (admin_refuse_failed(r))
        return;
    struct lost *lost = r->state;
    bool is_unflushed = add_shards(r, lost);
    snapshot_tables_remove_empty(&lost->tables);
    size_t count = lost->tables.count;
    err_t err = OK;
    if (count > KEPT_MAX)
        err = fail_set(&fail, ERR_FULL, "there are %zu tables, more than %d", count, KEPT_MAX);
    else if (count)
        err = write_snapshot(r, lost, is_unflushed, &fail);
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

static void flushed(struct admin_request *flush)
{
    struct admin_request *r = flush->state;
    struct lost *lost = r->state;
    lost->is_flushed = true;
    for (uint32_t i = 0; i < flush->answers_count; i++)
        lost->is_flushed &= flush->answers[i].head.err == OK;
    lost->flush = NULL;
    admin_request_free(flush);
    admin_wake(r);
}

static void await_flush(struct admin_request *r)
{
    struct lost *lost = r->state;
    if (lost->flush && r->admin->now.mono.us < lost->flush_deadline.us) {
        admin_sleep(r, lost->flush_deadline, await_flush);
        return;
    }
    if (lost->flush)
        admin_request_free(lost->flush);
    lost->flush = NULL;
    snapshot_ask_holdings(r, &lost->tables, sized);
}

/* Only shards that have some of it in memory need to flush. */
static void held(struct admin_request *r)
{
    struct lost *lost = r->state;
    uint16_t *endpoints = arena_array(&r->arena, uint16_t, r->answers_count), count = 0;
    if (admin_refuse_failed(r))
        return;
    for (uint16_t shard = 0; shard < r->answers_count; shard++) {
        bool is_in_memory = false;
        for (size_t i = 0; i < lost->tables.count; i++)
            is_in_memory |= snapshot_holding_of(r, shard, i).is_in_memory;
        if (is_in_memory)
            endpoints[count++] = shard;
    }
    if (count == 0) {
        sized(r);
        return;
    }
    lost->flush = admin_request_of_own(r->admin, NULL, NULL);
    lost->flush->state = r;
    lost->flush_deadline.us = r->admin->now.mono.us + WAIT_US;
    admin_ask(lost->flush, endpoints, count, ADMIN_FLUSH, NULL, flushed);
    await_flush(r);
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
    r->args = json_object();
    r->state = lost;
    r->done = keeping_done;
    r->ctx = a;
    snapshot_ask_holdings(r, &lost->tables, held);
    return true;
}
