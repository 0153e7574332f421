/* Takes the automatic snapshots of dropped and truncated tables (options auto_snapshot and
 * auto_snapshot_ttl, the table's allow_auto_snapshot). Every node does this for its own part.
 *
 * The shards keep all rows of such a table from the moment of the statement, also across restarts:
 * it is *pending* (server/control/control_losses.h). One attempt serves all pending tables:
 *
 *   what do the shards hold? ─▶ those with rows in memory flush ─▶ manifests ─▶ the shards are told ─▶ not pending any more
 *
 * An attempt that fails is repeated, and health shows it. Nothing is copied: the shards leave the
 * tables in their files (store_keep()) until the snapshot is cleared or expires.
 *
 * Before the statement is proposed, every node that is up says whether it has reached its limit of
 * snapshots. Afterwards no limit counts, because the rows would be lost. */
#include "cql/access/resource.h"
#include "cql/types/type.h"
#include "server/admin/admin_priv.h"
#include "server/admin/relay.h"
#include "server/admin/route_tools.h"
#include "server/backup/commands/route_snapshot.h"
#include "server/backup/rows/backup.h"
#include "server/control/control_losses.h"

/* Each snapshot has a copy of the schema, and all manifests are read at each DROP. So a node has
 * only so many, and one table cannot take them all. */
enum { NODE_SNAPSHOTS_MAX = 512, TABLE_SNAPSHOTS_MAX = 256 };
enum { RETRY_US = 2 * 1000 * 1000, OVERDUE_US = 10 * 1000 * 1000 };

static const struct metadata *metadata_of(const struct admin *a)
{
    return control_metadata(a->control);
}

/* "dropped-<ms>-<table>", or the keyspace's name for several tables. */
static const char *tag_of(const struct metadata_loss *x, struct arena *a)
{
    const struct table *t = x->tables[0];
    return arena_cstr(a, arena_printf(a, "%s-%lld-%.*s", x->is_truncation ? "truncated" : "dropped",
                                      (long long)(x->at.us / 1000),
                                      BYTES_FMT(x->tables_count == 1 ? t->name : t->keyspace)));
}

/* --- What is kept ----------------------------------------------------------------------------- */

struct bytes admin_note_kept(struct admin *a, const struct snapshot_list *all, struct arena *arena)
{
    struct bytes kept = snapshot_list_kept(all, arena);
    if (!all->error)
        control_set_kept_tables(a->control, kept.n / sizeof(struct kept_table));
    a->kept_is_untold = all->error != 0;
    return kept;
}

void admin_tell_kept(struct admin_request *r, admin_route *then)
{
    struct snapshot_list all = snapshot_list_all(r->admin, &r->arena);
    if (all.error)
        r->admin->snapshot_due = r->admin->now.mono;
    snapshot_ask_shards(r, ADMIN_KEEP, admin_note_kept(r->admin, &all, &r->arena), then);
}

static struct bytes key_of(struct uuid id, uint64_t incarnation, struct arena *a)
{
    struct buf key = buf_in(a);
    buf_put(&key, id.b, sizeof id.b);
    buf_be64(&key, incarnation);
    return buf_bytes(&key);
}

/* Returns the set of the tables in automatic snapshots, by key_of(). The caller frees it. */
static struct map kept_tables(const struct snapshot_list *all, struct arena *a)
{
    struct map set = {0};
    snapshot_list_for_each (m, all)
        snapshot_tables_for_each (t, &m->tables)
            if (m->is_kept)
                map_put(&set, key_of(t->id, t->incarnation, a), t);
    return set;
}

/* --- The limits ------------------------------------------------------------------------------- */

struct room_for_snapshot {
    bool is_full;
    /* NULL, or the oldest snapshot all of whose tables have namesakes in the new one. */
    struct snapshot_manifest *displaced;
};

/* Decides whether a snapshot of these tables can be added to the automatic ones in the list, and to
 * so many that are pending. */
static struct room_for_snapshot find_room(struct admin *a, const struct snapshot_list *all,
                                          size_t pending_count,
                                          const struct snapshot_tables *tables)
{
    struct map names = snapshot_tables_by_name(tables);
    struct snapshot_manifest *oldest = NULL;
    size_t count = pending_count, namesakes_count = 0;
    snapshot_list_for_each (m, all) {
        bool is_namesake = m->is_kept;
        snapshot_tables_for_each (t, &m->tables)
            is_namesake &= map_get(&names, bytes_str(t->name)) != NULL;
        count += m->is_kept;
        namesakes_count += is_namesake;
        if (is_namesake && (oldest == NULL || m->created_ms < oldest->created_ms) &&
            !snapshot_is_being_restored(a, m))
            oldest = m;
    }
    map_free(&names);
    bool is_at_limit = count >= NODE_SNAPSHOTS_MAX || namesakes_count >= TABLE_SNAPSHOTS_MAX;
    /* A pending snapshot displaces nothing, so those could grow without bounds. */
    return (struct room_for_snapshot){
        .is_full = is_at_limit && (oldest == NULL || pending_count >= TABLE_SNAPSHOTS_MAX),
        .displaced = is_at_limit ? oldest : NULL};
}

/* --- An attempt ------------------------------------------------------------------------------- */

struct attempt {
    struct attempted_loss {
        uint64_t epoch;
        /* Its part of `tables`, as the loss had them when the attempt began. */
        size_t first, count;
        bool is_done; /* it has its manifest, or needs none */
    } *losses;
    size_t losses_count;
    struct snapshot_tables tables;
    bool has_flushed, has_written;
    struct fail fail; /* why some loss is not done */
    /* By key_of(): the tables with rows, and those that the shards have been told to keep. */
    struct map stored, kept;
    struct arena *arena;
};

static void attempt_free(struct admin_request *r)
{
    struct attempt *x = r->state;
    map_free(&x->stored);
    map_free(&x->kept);
}

static void note_failure(struct admin_request *r, const char *step)
{
    struct attempt *x = r->state;
    for (const struct message_admin *m = r->answers; m < r->answers + r->answers_count; m++) {
        struct bytes why = m->fail.message.n ? m->fail.message : bytes_str(err_text(m->head.err));
        if (m->head.err != OK)
            fail_set(&x->fail, m->head.err, "%s: %.*s", step, BYTES_FMT(why));
    }
}

static bool have_all_answered(const struct admin_request *r)
{
    for (uint32_t i = 0; i < r->answers_count; i++)
        if (r->answers[i].head.err != OK)
            return false;
    return true;
}

static void end_attempt(struct admin_request *r)
{
    struct admin *a = r->admin;
    const struct attempt *x = r->state;
    uint64_t last_epoch = x->losses[x->losses_count - 1].epoch;
    if (x->fail.err != OK && a->attempt.failure.n == 0)
        control_log(a->control, EVENT_CLUSTER, EVENT_WARN,
                    "an automatic snapshot cannot be written yet, so its rows are kept: %.*s",
                    BYTES_FMT(x->fail.message));
    a->attempt.failure.n = 0;
    if (x->fail.err != OK)
        buf_put_bytes(&a->attempt.failure, x->fail.message);
    a->attempt.is_running = false;
    a->attempt.retry_due.us = a->now.mono.us + RETRY_US;
    admin_request_free(r);
    control_losses_tried(a->control, a->now, last_epoch);
}

static bool is_safe(void *attempt, const struct table *t)
{
    struct attempt *x = attempt;
    struct bytes key = key_of(t->id, t->incarnation, x->arena);
    return map_get(&x->kept, key) || !map_get(&x->stored, key);
}

static void forget_done(struct admin_request *r)
{
    struct attempt *x = r->state;
    for (const struct attempted_loss *l = x->losses; l < x->losses + x->losses_count; l++) {
        err_t err =
            l->is_done ? control_forget_loss(r->admin->control, r->admin->now, l->epoch, is_safe, x)
                       : OK;
        if (err != OK)
            fail_set(&x->fail, err, "the node's state cannot be written: %s", err_text(err));
        else if (l->is_done && metadata_loss_of(metadata_of(r->admin), l->epoch))
            fail_set(&x->fail, ERR_IO, "its manifest cannot be read back");
    }
    end_attempt(r);
}

static void shards_told(struct admin_request *r)
{
    note_failure(r, "the shards cannot keep its tables");
    (have_all_answered(r) ? forget_done : end_attempt)(r);
}

static void record_grants(struct admin_request *r, const struct access *a,
                          struct snapshot_manifest *m)
{
    struct buf all = buf_in(&r->arena);
    for (uint32_t i = 0; a && i < a->roles_count; i++)
        for (uint32_t k = 0; k < a->roles[i].grants_count; k++) {
            const struct access_grant *g = &a->roles[i].grants[k];
            if (!snapshot_has_dropped(m, resource_keyspace(g->resource),
                                      resource_table(g->resource)))
                continue;
            struct snapshot_grant one = {arena_cstr(&r->arena, g->resource), a->roles[i].id,
                                         g->permissions};
            buf_put(&all, &one, sizeof one);
        }
    m->has_grants = true;
    m->grants = (void *)all.p;
    m->grants_count = all.n / sizeof *m->grants;
}

static err_t write_manifest(struct admin_request *r, const struct metadata_loss *loss,
                            struct snapshot_tables tables, struct fail *fail)
{
    struct admin *a = r->admin;
    const char *directory;
    struct view *v = control_view_before(a->control, loss);
    struct snapshot_manifest m = snapshot_manifest_new(r, v, tables, tag_of(loss, &r->arena),
                                                       a->options.auto_snapshot_ttl_us / 1000);
    m.is_kept = true;
    m.drops_keyspace = loss->drops_keyspace;
    if (!loss->is_truncation && !loss->has_gap)
        record_grants(r, v->access, &m);
    view_unref(v);
    m.created_ms = loss->at.us / 1000;
    struct buf schema = buf_in(&r->arena);
    schema_encode(loss->before->schema, &schema);
    struct bytes cql = snapshot_describe(loss->before->schema, &tables, &r->arena);
    TRY(files(r)->begin(ctx_of(r), m.tag, &(struct snapshot_tables){0}, &directory, fail));
    TRY(files(r)->end(ctx_of(r), directory, &m, cql, buf_bytes(&schema), &directory, fail));
    control_log(a->control, EVENT_DELETION, EVENT_INFO,
                "the automatic snapshot %s keeps the rows of %s%s", m.tag, tables.items[0].name,
                tables.count > 1 ? " and other tables" : "");
    if (m.expires_ms && a->snapshot_due.us > a->now.mono.us + a->options.auto_snapshot_ttl_us)
        a->snapshot_due.us = a->now.mono.us + a->options.auto_snapshot_ttl_us;
    return OK;
}

/* The snapshot stays in the list, but does not count as an automatic one any more. */
static void displace(struct admin_request *r, struct snapshot_manifest *m)
{
    struct fail fail = {.arena = &r->arena};
    m->is_kept = false;
    if (files(r)->remove(ctx_of(r), m->directory, &fail) != OK) {
        control_log(r->admin->control, EVENT_CLUSTER, EVENT_WARN,
                    "snapshot %s cannot be deleted: %.*s", m->tag, BYTES_FMT(fail.message));
        return;
    }
    snapshot_log_deletion(r->admin, m->tag,
                          "was deleted, to make room for a newer snapshot of the same tables");
    r->admin->snapshot_due = r->admin->now.mono; /* which empties the trash */
}

/* Returns the tables of a loss that have rows and no snapshot. It may have lost some of its tables
 * to clearsnapshot since the attempt began, but their order is the same. */
static struct snapshot_tables tables_to_save(struct admin_request *r,
                                             const struct attempted_loss *l,
                                             const struct metadata_loss *loss, bool *is_in_memory)
{
    struct attempt *x = r->state;
    struct snapshot_tables out = {.items = arena_array(&r->arena, struct snapshot_table, l->count)};
    for (size_t i = l->first, k = 0; i < l->first + l->count && k < loss->tables_count; i++) {
        struct snapshot_table *t = &x->tables.items[i];
        if (!uuid_equal(&t->id, &loss->tables[k]->id))
            continue;
        k++;
        for (uint32_t shard = 0; shard < r->answers_count; shard++) {
            struct snapshot_holding h = snapshot_holding_of(r, shard, i);
            *is_in_memory |= h.is_in_memory;
            t->bytes += h.disk_bytes;
            if (h.is_on_disk)
                t->shards.ids[t->shards.count++] = shard;
        }
        struct bytes key = key_of(t->id, t->incarnation, &r->arena);
        if (t->shards.count)
            map_put(&x->stored, key, t);
        if (t->shards.count && !map_get(&x->kept, key))
            out.items[out.count++] = *t;
    }
    return out;
}

static bool drops_again(const struct metadata_loss *loss, const struct snapshot_manifest *m)
{
    if (loss->is_truncation || !snapshot_is_of_drop(m) || m->created_ms >= loss->at.us / 1000)
        return false;
    for (size_t i = 0; i < loss->tables_count; i++)
        if (snapshot_has_dropped(m, loss->tables[i]->keyspace, loss->tables[i]->name))
            return true;
    return false;
}

/* Marks the snapshots of earlier DROPs of the same names. A damaged one is not trusted anyway. */
static err_t supersede(struct admin_request *r, const struct metadata_loss *loss,
                       struct snapshot_list *all, struct fail *fail)
{
    snapshot_list_for_each (m, all) {
        struct fail own = {.arena = &r->arena};
        if (m->is_superseded || !drops_again(loss, m))
            continue;
        err_t err = files(r)->supersede(ctx_of(r), m->directory, &own);
        if (err != OK && err != ERR_CORRUPT)
            return fail_set(fail, err, "%.*s", BYTES_FMT(own.message));
        m->is_superseded = true;
    }
    return OK;
}

static void save(struct admin_request *r, struct attempted_loss *l, struct snapshot_list *all)
{
    struct attempt *x = r->state;
    const struct metadata_loss *loss = metadata_loss_of(metadata_of(r->admin), l->epoch);
    bool is_in_memory = false;
    if (loss == NULL)
        return;
    struct snapshot_tables tables = tables_to_save(r, l, loss, &is_in_memory);
    /* While the shards still have the tables, there may always be newer writes. */
    if (is_in_memory && !(x->has_flushed && control_holds_loss(r->admin->control, loss)))
        return;
    if (tables.count && all->error) {
        fail_set(&x->fail, ERR_IO, SNAPSHOT_PARTIAL_TEXT, strerror(all->error));
        return;
    }
    if (supersede(r, loss, all, &x->fail) != OK)
        return;
    l->is_done = tables.count == 0 || write_manifest(r, loss, tables, &x->fail) == OK;
    if (tables.count == 0 || !l->is_done)
        return;
    x->has_written = true;
    struct snapshot_manifest *displaced = find_room(r->admin, all, 0, &tables).displaced;
    if (displaced)
        displace(r, displaced);
}

/* Tables stop being pending only when the shards have been told of their manifests. */
static void save_all(struct admin_request *r)
{
    struct attempt *x = r->state;
    struct snapshot_list all = snapshot_list_all(r->admin, &r->arena);
    x->kept = kept_tables(&all, &r->arena);
    for (size_t i = 0; i < x->losses_count; i++)
        save(r, &x->losses[i], &all);
    if (x->has_written) {
        all = snapshot_list_all(r->admin, &r->arena);
        map_free(&x->kept);
        x->kept = kept_tables(&all, &r->arena);
    }
    /* A directory that seems empty because it has failed must not cost the older snapshots. */
    if (x->kept.count == 0 || all.error) {
        map_free(&x->kept);
        x->kept = (struct map){0};
        forget_done(r);
        return;
    }
    snapshot_ask_shards(r, ADMIN_KEEP, admin_note_kept(r->admin, &all, &r->arena), shards_told);
}

static void held_after_flush(struct admin_request *r)
{
    note_failure(r, "its rows cannot be counted");
    (have_all_answered(r) ? save_all : end_attempt)(r);
}

/* Losses that have no rows in memory are saved even if the flush has failed. */
static void flushed(struct admin_request *r)
{
    struct attempt *x = r->state;
    note_failure(r, "its newest rows cannot be flushed");
    x->has_flushed = have_all_answered(r);
    snapshot_ask_holdings(r, &x->tables, held_after_flush);
}

static bool may_flush(const struct admin *a)
{
    return !a->is_stopping || control_delays_drain(a->control);
}

static void held(struct admin_request *r)
{
    const struct attempt *x = r->state;
    uint16_t *endpoints = arena_array(&r->arena, uint16_t, r->answers_count), count = 0;
    bool may_ask = have_all_answered(r) && may_flush(r->admin);
    for (uint16_t shard = 0; may_ask && shard < r->answers_count; shard++) {
        bool is_in_memory = false;
        for (size_t i = 0; i < x->tables.count; i++)
            is_in_memory |= snapshot_holding_of(r, shard, i).is_in_memory;
        if (is_in_memory)
            endpoints[count++] = shard;
    }
    if (count)
        admin_ask(r, endpoints, count, ADMIN_FLUSH, NULL, flushed);
    else
        held_after_flush(r);
}

struct mono_us admin_auto_snapshots_due(const struct admin *a)
{
    if (a->attempt.is_running || control_due_loss(a->control, 0) == NULL || !may_flush(a))
        return MONO_NEVER;
    return control_has_new_loss(a->control) ? a->now.mono : a->attempt.retry_due;
}

void admin_take_auto_snapshots(struct admin *a)
{
    struct admin_request *r = admin_request_of_own(a, json_object(), attempt_free);
    struct attempt *x = r->state = arena_new(&r->arena, struct attempt);
    struct buf losses = buf_in(&r->arena), tables = buf_in(&r->arena);
    const struct metadata_loss *loss;
    for (; (loss = control_due_loss(a->control, x->losses_count)); x->losses_count++) {
        struct attempted_loss l = {
            .epoch = loss->before->epoch, .first = x->tables.count, .count = loss->tables_count};
        buf_put(&losses, &l, sizeof l);
        for (size_t i = 0; i < loss->tables_count; i++, x->tables.count++) {
            struct snapshot_table entry = snapshot_table_new(r, loss->tables[i]);
            buf_put(&tables, &entry, sizeof entry);
        }
    }
    x->losses = (void *)losses.p;
    x->tables.items = (void *)tables.p;
    x->arena = x->fail.arena = &r->arena;
    a->attempt.is_running = true;
    a->attempt.began = a->now.mono;
    snapshot_ask_holdings(r, &x->tables, held);
}

/* --- Pending snapshots, as an operator sees them ---------------------------------------------- */

static size_t count_pending(const struct admin *a)
{
    size_t count = 0;
    while (metadata_loss_at(metadata_of(a), count))
        count++;
    return count;
}

json_t *admin_overdue_snapshots(const struct admin *a)
{
    const struct metadata_loss *oldest = metadata_loss_at(metadata_of(a), 0);
    bool is_slow = a->attempt.is_running && a->now.mono.us - a->attempt.began.us >= OVERDUE_US;
    if (oldest == NULL || (a->attempt.failure.n == 0 && !is_slow))
        return NULL;
    struct arena arena = {0};
    struct buf text = buf_in(&arena);
    buf_printf(&text, "the automatic snapshot %s has not been written: %.*s",
               tag_of(oldest, &arena),
               BYTES_FMT(is_slow ? bytes_str("the flush of its newest rows has not ended")
                                 : buf_bytes(&a->attempt.failure)));
    if (count_pending(a) > 1)
        buf_printf(&text, "; newer ones that wait: %zu", count_pending(a) - 1);
    json_t *out = json_of_text(buf_bytes(&text));
    arena_free(&arena);
    return out;
}

static bool is_asked(void *request, const struct table *t)
{
    struct admin_request *r = request;
    return snapshot_is_asked(r, backup_table_of(t, &r->arena).name);
}

err_t snapshot_clear_pending(struct admin_request *r, const char *tag, int64_t limit_ms,
                             struct fail *fail)
{
    struct admin *a = r->admin;
    for (size_t i = count_pending(a); i-- > 0;) {
        const struct metadata_loss *x = metadata_loss_at(metadata_of(a), i);
        const char *own = tag_of(x, &r->arena);
        uint64_t epoch = x->before->epoch;
        size_t count = x->tables_count;
        if ((tag && strcmp(tag, own) != 0) || x->at.us / 1000 >= limit_ms)
            continue;
        err_t err = control_forget_loss(a->control, a->now, epoch, is_asked, r);
        if (err != OK)
            return fail_set(fail, err, "the node's state cannot be written: %s", err_text(err));
        x = metadata_loss_of(metadata_of(a), epoch);
        if (x == NULL || x->tables_count < count)
            snapshot_log_deletion(a, own,
                                  x ? "was given up in part by clearsnapshot before it was written"
                                    : "was given up by clearsnapshot before it was written");
    }
    if (count_pending(a) == 0)
        a->attempt.failure.n = 0;
    return OK;
}

/* --- The check before the statement ----------------------------------------------------------- */

static bool has_room(struct admin_request *r)
{
    struct snapshot_list all = snapshot_list_all(r->admin, &r->arena);
    return !find_room(r->admin, &all, count_pending(r->admin), r->state).is_full;
}

/* An empty table gets no snapshot, and displaces none. */
static void answer_by_holdings(struct admin_request *r)
{
    struct snapshot_tables *tables = r->state;
    size_t count = 0;
    if (admin_refuse_failed(r))
        return;
    for (size_t i = 0; i < tables->count; i++) {
        bool has_rows = false;
        for (uint32_t shard = 0; shard < r->answers_count; shard++)
            has_rows |= snapshot_holding_of(r, shard, i).is_in_memory ||
                        snapshot_holding_of(r, shard, i).is_on_disk;
        if (has_rows)
            tables->items[count++] = tables->items[i];
    }
    tables->count = count;
    if (count == 0 || has_room(r))
        admin_answer(r, json_object());
    else
        admin_answer(
            r, json_pack("{s:o,s:o}", "address", json_of_ip(r->admin->node->internode), "obstacle",
                         json_sprintf("it has reached its limit of %d automatic snapshots. "
                                      "Delete some there with nodetool clearsnapshot",
                                      NODE_SNAPSHOTS_MAX)));
}

/* GET {"tables": ["keyspace.table"]} → {}, or {"address", "obstacle"} if this node has no room for
 * a snapshot of them. */
void route_cankeep(struct admin_request *r)
{
    struct snapshot_tables *tables = r->state = arena_new(&r->arena, struct snapshot_tables);
    *tables = snapshot_named_tables(r);
    if (control_options(r->admin->control)->takes_snapshots)
        snapshot_ask_holdings(r, tables, answer_by_holdings);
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
static void nodes_answered(struct admin_request *r)
{
    const char *obstacle = text_at(relay_sum(r), "obstacle");
    if (obstacle)
        obstacle = refusal_of(r, obstacle, text_at(relay_sum(r), "address"));
    control_loss_checked(r->admin->control, r->admin->now, r->state, obstacle);
    admin_request_free(r);
}

static void ask_nodes(struct admin_request *r)
{
    relay_ask(r, "cankeep", RELAY_TO_ALL, json_incref(r->args), nodes_answered);
}

bool admin_check_loss(struct admin *a, struct now now, const struct schema *was,
                      const struct schema *is, struct message_change *m)
{
    struct schema_changes c = schema_changes(was, is);
    const struct table *t;
    if (!metadata_next_lost_table(&c, &t))
        return false;
    json_t *names = json_array();
    struct admin_request *r = admin_request_of_own(a, json_pack("{s:o}", "tables", names), NULL);
    do
        json_array_append_new(names, json_string(backup_table_of(t, &r->arena).name));
    while (metadata_next_lost_table(&c, &t));
    r->state = m;
    a->now = now;
    admin_sleep(r, now.mono, ask_nodes); /* control must not be called back from here */
    return true;
}
