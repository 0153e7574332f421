/* A shard's side of snapshots: tables are copied out of its file, kept in it, or taken back. These
 * are asks of server/parts/upkeep.c, which does one at a time. */
#include "server/backup/rows/snapshot_rows.h"

#include "server/parts/ranges_given_up.h"
#include "server/parts/upkeep_priv.h"
#include "storage/jobs/saved_runs.h"
#include "storage/sample.h"

bool shard_list_has(const struct shard_list *list, uint32_t shard)
{
    for (size_t i = 0; i < list->count; i++)
        if (list->ids[i] == shard)
            return true;
    return false;
}

static const struct snapshot_copy *copy_of(const struct upkeep *u)
{
    return (const void *)ask_of(u)->data.p;
}

static const struct snapshot_restore *restore_of(const struct upkeep *u)
{
    return (const void *)ask_of(u)->data.p;
}

const char *upkeep_snapshot_table(const struct upkeep *u)
{
    enum admin_call_kind call = ask_of(u)->call;
    if (call != ADMIN_COPY && call != ADMIN_RESTORE)
        return NULL;
    const struct snapshot_tables *tables =
        call == ADMIN_COPY ? &copy_of(u)->tables : &restore_of(u)->tables;
    return u->next < tables->count ? tables->items[u->next].name : NULL;
}

/* Returns directory/keyspace/table. */
static const char *directory_of(struct arena *a, const char *directory, const char *name)
{
    const char *dot = strchr(name, '.');
    return arena_cstr(a,
                      arena_printf(a, "%s/%.*s/%s", directory, (int)(dot - name), name, dot + 1));
}

static const char *directory_of_shard(struct upkeep *u, const char *directory, const char *name)
{
    struct arena *a = &ask_of(u)->arena;
    return arena_cstr(
        a, arena_printf(a, "%s/%03u", directory_of(a, directory, name), (unsigned)u->shard->id));
}

/* --- Taking ----------------------------------------------------------------------------------- */

static const char *name_at(const struct upkeep *u, size_t i)
{
    return i < copy_of(u)->tables.count ? copy_of(u)->tables.items[i].name : NULL;
}

void upkeep_note_copy(struct upkeep *u, struct copy_result result)
{
    struct snapshot_part *parts = copy_of(u)->parts;
    if (u->dumps_count == 0)
        parts[u->next++] = (struct snapshot_part){
            .is_stored = true, .has_runs = result.has_runs, .bytes = result.bytes_after};
    for (size_t i = 0; i < u->dumps_count; i++)
        if (u->dumps[i].bytes)
            parts[i] = (struct snapshot_part){
                .is_stored = true, .is_dump = true, .bytes = u->dumps[i].bytes};
    u->dumps_count = 0;
}

/* A dump has no place for runs. */
static bool may_be_dumped(const struct upkeep *u, const struct table *t)
{
    const struct store *s = u->shard->store;
    return store_can_copy(s, t) && !store_has_runs(s, t) && !store_has_damaged_runs(s, t);
}

static struct table_copy place_of_copy(struct upkeep *u, const char *name)
{
    const struct snapshot_copy *c = copy_of(u);
    const char *earlier = c->earlier[u->next];
    return (struct table_copy){.directory = directory_of_shard(u, c->directory, name),
                               .earlier = earlier ? directory_of_shard(u, earlier, name) : NULL};
}

/* A table that has been dropped is left to begin_next_copy(), which reports it. */
static struct copy_job *begin_dumps(struct upkeep *u)
{
    struct message_admin *m = ask_of(u);
    u->dumps_count = copy_of(u)->tables.count;
    u->dumps = arena_array(&m->arena, struct dump_item, u->dumps_count);
    for (size_t i = 0; i < u->dumps_count; i++) {
        const struct table *t = admin_find_table(u->shard->host.schema, name_at(u, i));
        u->dumps[i] = (struct dump_item){0};
        if (t && may_be_dumped(u, t))
            u->dumps[i] = (struct dump_item){
                .slot = t->slot,
                .directory = directory_of(&m->arena, copy_of(u)->directory, name_at(u, i))};
    }
    return store_dump_begin(u->shard->store, u->dumps, u->dumps_count, &m->fail);
}

/* Returns NULL behind the last table, or with an error in the ask's fail. */
static struct copy_job *begin_next_copy(struct upkeep *u)
{
    struct message_admin *m = ask_of(u);
    for (const char *name; (name = name_at(u, u->next)) != NULL; u->next++) {
        if (copy_of(u)->parts[u->next].is_stored)
            continue;
        const struct table *t = upkeep_find_table(u->shard->host.schema, name, &m->fail);
        if (t == NULL)
            return NULL;
        if (store_can_copy(u->shard->store, t))
            return store_table_copy_begin(u->shard->store, t, place_of_copy(u, name), &m->fail);
    }
    return NULL;
}

/* The copy of a table with a hole could not be restored. The first job may take all tables. */
static err_t refuse_holes(struct upkeep *u)
{
    const struct store *s = u->shard->store;
    for (size_t i = u->next; store_has_holes(s, NULL) && name_at(u, i); i++) {
        const struct table *t = admin_find_table(u->shard->host.schema, name_at(u, i));
        if (t && store_has_holes(s, t))
            return fail_set(&ask_of(u)->fail, ERR_UNAVAILABLE,
                            "shard %u is missing damaged rows of %s until they are repaired, or "
                            "dropped with 'nodetool scrub -s'",
                            (unsigned)u->shard->id, name_at(u, i));
    }
    return OK;
}

/* The rows of such ranges are deleted in many steps, some of which the copies may have seen. */
static err_t refuse_given_up(struct upkeep *u)
{
    const struct snapshot_copy *c = copy_of(u);
    for (const struct snapshot_ranges *x = c->ranges; x < c->ranges + c->ranges_count; x++)
        if (ranges_given_up_since(u->shard, c->began, bytes_str(x->keyspace), &x->tokens))
            return fail_set(&ask_of(u)->fail, ERR_ALREADY_EXISTS, /* a conflict */
                            "this node gave up token ranges of keyspace %s while the snapshot was "
                            "being taken: take it again, also on the nodes that have gained them",
                            x->keyspace);
    return OK;
}

/* One job dumps all small tables. Each of the others then has a job of its own. */
void upkeep_begin_table_copy(struct upkeep *u)
{
    struct message_admin *m = ask_of(u);
    if (store_is_rebuilding(u->shard->store)) {
        upkeep_answer(
            u,
            fail_set(
                &m->fail, ERR_UNAVAILABLE,
                "shard %u is being rebuilt: it is missing rows until a full repair has finished",
                (unsigned)u->shard->id),
            0);
        return;
    }
    bool dumps = !u->dumps && name_at(u, 0);
    bool is_refused = refuse_holes(u) != OK || refuse_given_up(u) != OK;
    struct copy_job *j = is_refused ? NULL : dumps ? begin_dumps(u) : begin_next_copy(u);
    if (j)
        upkeep_begin_copy(u, j, &m->fail);
    else
        upkeep_answer(u, m->fail.err, 0);
}

/* --- Restoring -------------------------------------------------------------------------------- */

static struct snapshot_route *route_of(const struct upkeep *u)
{
    return &restore_of(u)->routes[u->next];
}

static err_t open_copy(struct upkeep *u, const struct snapshot_table *entry)
{
    struct message_admin *m = ask_of(u);
    const char *name = entry->name, *directory = restore_of(u)->directory;
    if (u->restore_schema == NULL)
        TRY(schema_decode(restore_of(u)->schema, &u->restore_schema, &m->fail));
    const struct table *t = upkeep_find_table(u->shard->host.schema, name, &m->fail),
                       *from = upkeep_find_table(u->restore_schema, name, &m->fail);
    if (t == NULL || from == NULL)
        return ERR_NOT_FOUND;
    struct restore_source source = {.is_dump = shard_list_has(&entry->dumped, u->shard->id),
                                    .has_runs = shard_list_has(&entry->with_runs, u->shard->id),
                                    .tokens = route_of(u)->tokens};
    u->sending = (struct snapshot_sending){.write = {.table = t->id, .cl = route_of(u)->cl}};
    if (!restore_of(u)->is_kept)
        source.directory = source.is_dump ? directory_of(&m->arena, directory, name)
                                          : directory_of_shard(u, directory, name);
    struct fail fail = {.arena = &m->arena};
    err_t err = store_restore_begin(u->shard->store, source, u->restore_schema, from, t,
                                    &u->restore, &fail);
    if (err == ERR_NOT_FOUND && restore_of(u)->is_unflushed)
        return OK;
    m->fail = fail;
    return err;
}

static void table_restored(struct upkeep *u)
{
    ask_of(u)->number += store_restore_rows(u->restore) + u->sending.rows;
    if (store_restore_has_left_out(u->restore))
        route_of(u)->has_left_out = true;
    store_restore_end(u->restore);
    u->restore = NULL;
    u->next++;
}

/* The replicas may change between any two chunks. */
static bool must_send(struct upkeep *u)
{
    const struct view *v = u->shard->host.coord.view;
    struct snapshot_sending *x = &u->sending;
    if (x->epoch != v->epoch) {
        const char *name = upkeep_snapshot_table(u);
        struct arena a = {0};
        uint64_t digest = snapshot_ranges_of(v, bytes_of(name, strcspn(name, ".")), &a).digest;
        x->is_needed = !view_is_alone(v) && (digest == 0 || digest != route_of(u)->digest);
        x->epoch = v->epoch;
        arena_free(&a);
    }
    return x->is_needed;
}

static err_t send_chunk(struct upkeep *u, bool *done)
{
    struct snapshot_sending *x = &u->sending;
    TRY(store_restore_take(u->restore, u->shard->host.now, &x->write.rows, done, &ask_of(u)->fail));
    if (x->write.rows.n == 0)
        return OK;
    x->write.map = store_restore_map(u->restore);
    x->message = (struct message_admin){.head = {.sender = &u->sender,
                                                 .from = u->shard->id,
                                                 .to = u->shard->id,
                                                 .verb = VERB_ADMIN,
                                                 .needs_reply = true},
                                        .call = ADMIN_BACKUP_WRITE,
                                        .data = bytes_of(&x->write, sizeof x->write),
                                        .fail = {.arena = &x->message.arena}};
    x->is_out = true;
    route_of(u)->has_sent = true;
    message_push(&u->shard->out, &x->message.head);
    return OK;
}

void upkeep_chunk_sent(struct upkeep *u, err_t err)
{
    struct snapshot_sending *x = &u->sending;
    struct bytes why =
        x->message.fail.message.n ? x->message.fail.message : bytes_str(err_text(err));
    x->is_out = false;
    x->rows += x->write.rows_count;
    if (u->shard->is_drained)
        err = ERR_CANCELLED;
    else if (err == ERR_INVALID)
        fail_set(&ask_of(u)->fail, err, "%.*s", BYTES_FMT(why));
    else if (err != OK)
        fail_set(&ask_of(u)->fail, err,
                 "the rows of %s cannot be sent to their replicas: %.*s. Run the command again "
                 "when the replicas are up, or give a lower consistency level with -cl",
                 upkeep_snapshot_table(u), BYTES_FMT(why));
    json_decref(x->message.result);
    arena_free(&x->message.arena);
    if (err != OK)
        upkeep_answer(u, err, 0);
}

/* A chunk of the table under way, or the next one's beginning. */
void upkeep_restore_some(struct upkeep *u)
{
    const struct snapshot_tables *tables = &restore_of(u)->tables;
    bool done = false;
    u->restore_full = false;
    while (!u->restore && u->next < tables->count) {
        const struct snapshot_table *entry = &tables->items[u->next];
        err_t err = shard_list_has(&entry->shards, u->shard->id) ? open_copy(u, entry) : OK;
        if (err != OK) {
            upkeep_answer(u, err, 0);
            return;
        }
        u->next += u->restore == NULL;
    }
    if (!u->restore) {
        upkeep_answer(u, OK, u->restore_seq);
        return;
    }
    err_t err = must_send(u) ? send_chunk(u, &done)
                             : store_restore_step(u->restore, u->shard->host.now, &u->restore_seq,
                                                  &done, &ask_of(u)->fail);
    if (err == ERR_OVERLOADED)
        u->restore_full = true;
    else if (err != OK)
        upkeep_answer(u, err, 0);
    else if (done)
        table_restored(u);
}

/* --- Keeping ---------------------------------------------------------------------------------- */

void upkeep_keep(struct store *store, struct bytes tables)
{
    store_keep(store, (const void *)tables.p, tables.n / sizeof(struct kept_table));
}

void upkeep_admin_keep(struct shard *s, struct message_admin *m)
{
    if (m->data.p)
        upkeep_keep(s->store, m->data);
    message_reply(&s->out, &m->head, OK);
}

void upkeep_admin_holds(struct shard *s, struct message_admin *m)
{
    const struct snapshot_tables *tables = (const void *)m->data.p;
    struct snapshot_holding *all = arena_array(&m->arena, struct snapshot_holding, tables->count);
    for (size_t i = 0; i < tables->count; i++) {
        struct kept_table key = {tables->items[i].id, tables->items[i].incarnation};
        if (store_pending_holds(s->store, key, &all[i].is_in_memory, &all[i].disk_bytes))
            all[i].is_on_disk = all[i].disk_bytes > 0;
        const struct table *t = schema_live_table(s->host.schema, &key.id, key.incarnation);
        if (t == NULL || all[i].is_in_memory || all[i].is_on_disk)
            continue;
        store_holds(s->store, t, &all[i].is_in_memory, &all[i].is_on_disk);
        all[i].disk_bytes = all[i].is_on_disk ? store_table_bytes(s->store, t) : 0;
        all[i].was_written = all[i].is_in_memory || store_has_flushed(s->store, t);
        all[i].has_holes = store_has_holes(s->store, t) || store_has_damaged_runs(s->store, t);
    }
    m->data = bytes_of(all, tables->count * sizeof *all);
    message_reply(&s->out, &m->head, OK);
}
