/* What tables hold that are dropped or truncated is kept as a snapshot (options auto_snapshot and
 * auto_snapshot_ttl, the table's allow_auto_snapshot):
 *
 *   control has a schema that lacks tables ─▶ shards that have some in memory flush ─▶ how much is there of them? ─▶ a manifest ─▶ shards are told ─▶ control_go_on()
 *
 * Nothing is copied: the shards leave the tables in their files (store_keep()) until the snapshot
 * is cleared or expires. So DROP waits for a flush, however large the table is. The shards get no
 * new view of the cluster meanwhile, so that wait is limited. After it, the snapshot has what is on
 * disk and what the flushes under way still write. Every node does this for its own part. A node
 * that stops before the manifest is written does it again at its next start: see
 * metadata_before_loss().
 *
 * By then the statement is decided, and cannot be refused. So it is rehearsed before it is
 * proposed: every node that is up flushes in the same way, and tries to write the snapshot's files.
 * If one of them cannot, the statement is refused. */
#include "cql/types/type.h"
#include "server/admin/admin_priv.h"
#include "server/admin/relay.h"
#include "server/admin/route_tools.h"
#include "server/backup/commands/route_snapshot.h"
#include "server/backup/rows/backup.h"

/* Each snapshot has a copy of the schema, and all manifests are read at each DROP. So the oldest
 * beyond SNAPSHOTS_MAX are deleted. The timeout of cankeep in routes.def is above WAIT_US. */
enum { SNAPSHOTS_MAX = 256, WAIT_US = 10 * 1000 * 1000 };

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
    for (size_t i = 0; i + SNAPSHOTS_MAX < kept.count; i++) {
        const struct snapshot_manifest *m = &kept.items[i];
        struct fail fail = {.arena = &r->arena};
        if (files(r)->remove(ctx_of(r), m->directory, &fail) != OK)
            note(r->admin, m->tag, fail.message);
        else
            control_log(r->admin->control, EVENT_DELETION, EVENT_INFO,
                        "snapshot %s was deleted, because there are %d newer automatic snapshots",
                        m->tag, SNAPSHOTS_MAX);
    }
}

struct bytes admin_note_kept(struct admin *a, const struct snapshot_list *all, struct arena *arena)
{
    struct bytes kept = snapshot_list_kept(all, arena);
    control_set_kept_tables(a->control, kept.n / sizeof(struct kept_table));
    return kept;
}

void admin_tell_kept(struct admin_request *r, admin_route *then)
{
    struct snapshot_list all = snapshot_list_all(r->admin, &r->arena);
    snapshot_ask_shards(r, ADMIN_KEEP, admin_note_kept(r->admin, &all, &r->arena), then);
}

/* --- A schema that lacks tables --------------------------------------------------------------- */

/* The state of a request that takes or rehearses an automatic snapshot. */
struct lost {
    admin_route *sized; /* gets the holdings of the shards after the flush */
    struct snapshot_tables tables;
    struct names truncated;      /* the other tables were dropped */
    struct admin_request *flush; /* NULL unless it is awaited */
    struct mono_us flush_deadline;
    bool is_flushed;
    struct bytes flush_error; /* empty unless the flush has failed */
};

static bool is_keeping(const struct admin *a)
{
    const struct admin_driver *d = a->options.driver;
    return a->options.auto_snapshot && !a->drained && d && d->snapshots;
}

/* Sets *t to the next table whose rows the change loses, and which wants a snapshot of them. */
static bool next_lost(struct schema_changes *c, const struct table **t)
{
    const struct table *next;
    while (schema_next_change(c, t, &next))
        if (*t && table_is_lost(*t, next) && table_traits(*t)->is_in_backups &&
            (*t)->options.allow_auto_snapshot)
            return true;
    return false;
}

static struct bytes key_of(struct uuid id, uint64_t incarnation, struct arena *a)
{
    struct buf key = buf_in(a);
    buf_put(&key, id.b, sizeof id.b);
    buf_be64(&key, incarnation);
    return buf_bytes(&key);
}

/* Returns the set of the kept tables, by key_of(). The caller frees it. */
static struct map kept_tables(struct admin_request *r)
{
    struct snapshot_list kept = kept_manifests(r);
    struct map set = {0};
    snapshot_list_for_each (m, &kept)
        snapshot_tables_for_each (t, &m->tables)
            map_put(&set, key_of(t->id, t->incarnation, &r->arena), t);
    return set;
}

static struct lost *lost_tables(struct admin_request *r, const struct schema *was,
                                const struct schema *is)
{
    struct lost *lost = arena_new(&r->arena, struct lost);
    struct buf tables = buf_in(&r->arena);
    struct schema_changes c = schema_changes(was, is);
    const struct table *t;
    lost->truncated = names_in(&r->arena);
    if (!next_lost(&c, &t))
        return lost;
    struct map kept = kept_tables(r);
    do {
        if (map_get(&kept, key_of(t->id, t->incarnation, &r->arena)))
            continue;
        struct snapshot_table entry = snapshot_table_new(r, t);
        buf_put(&tables, &entry, sizeof entry);
        if (schema_table_by_id(is, &t->id))
            names_add(&lost->truncated, bytes_str(entry.name));
    } while (next_lost(&c, &t));
    map_free(&kept);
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
    err_t err = count ? write_snapshot(r, lost, is_unflushed, &fail) : OK;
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
    for (const struct message_admin *m = flush->answers; m < flush->answers + flush->answers_count;
         m++) {
        if (m->head.err == OK)
            continue;
        lost->is_flushed = false;
        lost->flush_error = arena_dup(
            &r->arena, m->fail.message.n ? m->fail.message : bytes_str(err_text(m->head.err)));
    }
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
    snapshot_ask_holdings(r, &lost->tables, lost->sized);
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
        lost->sized(r);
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
    if (!is_keeping(a) || a->keeping)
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
    lost->sized = sized;
    r->done = keeping_done;
    r->ctx = a;
    snapshot_ask_holdings(r, &lost->tables, held);
    return true;
}

/* --- The rehearsal ---------------------------------------------------------------------------- */

static err_t try_snapshot(struct admin_request *r, struct lost *lost, struct fail *fail)
{
    const struct schema *s = control_view(r->admin->control)->schema;
    bool is_unflushed = add_shards(r, lost);
    if (is_unflushed && lost->flush_error.n)
        return fail_set(fail, ERR_IO, "the newest rows cannot be flushed: %.*s",
                        BYTES_FMT(lost->flush_error));
    if (is_unflushed)
        return fail_set(fail, ERR_TIMED_OUT,
                        "the flush of the newest rows has not ended in %d s; try again later",
                        WAIT_US / 1000000);
    snapshot_tables_remove_empty(&lost->tables);
    if (lost->tables.count == 0)
        return OK;
    struct snapshot_manifest m = snapshot_manifest_new(r, lost->tables, "rehearsal", 0);
    struct buf schema = buf_in(&r->arena);
    schema_encode(s, &schema);
    return files(r)->try_out(ctx_of(r), &m, snapshot_describe(s, &m.tables, &r->arena),
                             buf_bytes(&schema), fail);
}

static void rehearsed(struct admin_request *r)
{
    struct fail fail = {.arena = &r->arena};
    if (admin_refuse_failed(r))
        return;
    if (try_snapshot(r, r->state, &fail) == OK)
        admin_answer(r, json_object());
    else
        admin_answer(r, json_pack("{s:o,s:o}", "address", json_of_ip(r->admin->node->internode),
                                  "obstacle", json_of_text(fail.message)));
}

/* GET {"tables": ["keyspace.table"]} → {}, or {"address", "obstacle"} if this node could not keep
 * their rows now. */
void route_cankeep(struct admin_request *r)
{
    struct lost *lost = r->state = arena_new(&r->arena, struct lost);
    lost->sized = rehearsed;
    lost->tables = snapshot_named_tables(r);
    if (is_keeping(r->admin))
        snapshot_ask_holdings(r, &lost->tables, held);
    else
        admin_answer(r, json_object());
}

void cankeep_merge(json_t *sum, json_t *answer)
{
    json_object_update_missing(sum, answer);
}

static const char *refusal_of(struct admin_request *r, const char *obstacle, const char *address)
{
    const char *const *tables;
    size_t count = admin_list(r, "tables", &tables), dot = strcspn(tables[0], ".");
    struct buf text = buf_in(&r->arena);
    buf_printf(&text,
               "Nothing was deleted, because %s cannot keep the automatic snapshot: %s. To go on "
               "without a snapshot, first run ALTER TABLE ",
               address ? address : "a node", obstacle);
    identifier_print(bytes_of(tables[0], dot), &text);
    buf_u8(&text, '.');
    identifier_print(bytes_str(tables[0] + dot + 1), &text);
    buf_put_str(&text, " WITH allow_auto_snapshot = false");
    if (count > 1)
        buf_put_str(&text, ", and the same for the other tables, or restart that node with "
                           "auto_snapshot: false");
    return arena_cstr(&r->arena, buf_bytes(&text));
}

/* A node that has not answered counts as one that is down, which does not hold up a DROP. */
static void rehearsals_done(struct admin_request *r)
{
    const char *obstacle = text_at(relay_sum(r), "obstacle");
    if (obstacle)
        obstacle = refusal_of(r, obstacle, text_at(relay_sum(r), "address"));
    control_loss_checked(r->admin->control, r->admin->now, r->state, obstacle);
    admin_request_free(r);
}

static void ask_for_rehearsals(struct admin_request *r)
{
    relay_ask(r, "cankeep", RELAY_TO_ALL, json_incref(r->args), rehearsals_done);
}

bool admin_check_loss(struct admin *a, struct now now, const struct schema *was,
                      const struct schema *is, struct message_change *m)
{
    struct schema_changes c = schema_changes(was, is);
    const struct table *t;
    if (!next_lost(&c, &t))
        return false;
    json_t *names = json_array();
    struct admin_request *r = admin_request_of_own(a, json_pack("{s:o}", "tables", names), NULL);
    do
        json_array_append_new(names, json_string(backup_table_of(t, &r->arena).name));
    while (next_lost(&c, &t));
    r->state = m;
    a->now = now;
    admin_sleep(r, now.mono, ask_for_rehearsals); /* control must not be called back from here */
    return true;
}
