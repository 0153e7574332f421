/* See upkeep.h. */
#include "server/parts/upkeep.h"

#include "server/parts/upkeep_priv.h"

#include <stdlib.h>

enum { RELEASE_PAUSE_US = 1000 };

static const struct part_calls upkeep_calls;
static void reply(struct sender *sender, struct message *m);

void upkeep_new(struct shard *s)
{
    struct upkeep *u = xcalloc(1, sizeof *u);
    u->part.calls = &upkeep_calls;
    u->sender.reply = reply;
    u->shard = s;
    u->copy_due = u->release_due = MONO_NEVER;
    upkeep_copy_init(u);
    file_job_init(&u->dropper, &s->file, &upkeep_dropper_calls);
    arena_init(&u->arena, 0);
    shard_add_part(s, &u->part);
}

static struct upkeep *upkeep_of(const struct part *p)
{
    return container_of(p, struct upkeep, part);
}

static bool upkeep_is_idle(const struct part *p)
{
    return upkeep_of(p)->asks.head == NULL && !is_copying(upkeep_of(p));
}

static void upkeep_free(struct part *p)
{
    ensure(upkeep_is_idle(p));
    arena_free(&upkeep_of(p)->arena);
    free(upkeep_of(p));
}

/* The ask under way is answered, when the log is synced up to seq. */
void upkeep_answer(struct upkeep *u, err_t err, uint64_t seq)
{
    struct message *m = message_pop(&u->asks);
    store_restore_end(u->restore);
    u->restore = NULL;
    if (u->restore_schema)
        schema_unref(u->restore_schema);
    u->restore_schema = NULL;
    if (!is_copying(u)) {
        file_job_withdraw(&u->copier);
        u->dumps = NULL;
        u->dumps_count = 0;
    }
    tree_position_free(&u->drop_at);
    u->drop_at = (struct tree_position){0};
    u->dropping = false;
    file_job_withdraw(&u->dropper);
    u->next = 0;
    if (err == ERR_CORRUPT && store_is_damaged(u->shard->store))
        fail_set(&container_of(m, struct message_admin, head)->fail, err,
                 "shard %u: a page of its data file is damaged: see nodetool health", u->shard->id);
    else if (err == ERR_CORRUPT && store_has_damaged_page(u->shard->store))
        fail_set(&container_of(m, struct message_admin, head)->fail, err,
                 "shard %u: a page of its data file is damaged. The node is taking it out of the "
                 "file: run the command again",
                 u->shard->id);
    if (err == OK)
        shard_answer_synced(u->shard, m, seq);
    else
        message_reply(&u->shard->out, m, err);
}

/* "keyspace.table" of the schema; NULL with fail when it is not there. */
const struct table *upkeep_find_table(const struct schema *s, const char *name, struct fail *fail)
{
    const struct table *t = admin_find_table(s, name);
    if (t == NULL)
        fail_set(fail, ERR_NOT_FOUND, "table %s does not exist", name ? name : "?");
    return t;
}

/* --- Turns ------------------------------------------------------------------------------------ */

/* One chunk at a time is on its way to the log, and none while ranges are being emptied. */
static bool may_restore(const struct upkeep *u)
{
    return u->restore_seq <= u->shard->written_seq && !u->sending.is_out &&
           !shard_is_fenced(u->shard);
}

static bool is_restoring(const struct upkeep *u)
{
    return u->asks.head && ask_of(u)->call == ADMIN_RESTORE;
}

static void upkeep_end_turn(struct part *p)
{
    struct upkeep *u = upkeep_of(p);
    upkeep_follow_copy(u);
    if (u->asks.head == NULL || is_copying(u) || u->check_out)
        return;
    if (u->dropping) {
        file_job_ask(&u->dropper, false);
        return;
    }
    enum admin_call_kind call = ask_of(u)->call;
    if (call == ADMIN_CHECK)
        upkeep_begin_check(u);
    else if (call == ADMIN_RESTORE && may_restore(u))
        upkeep_restore_some(u);
    else if (call == ADMIN_COMPACT)
        upkeep_begin_compact(u);
    else if (call == ADMIN_COPY)
        file_job_ask(&u->copier, false);
}

static struct mono_us upkeep_deadline(const struct part *p)
{
    const struct upkeep *u = upkeep_of(p);
    if (is_copying(u))
        return u->copy_due.us < u->release_due.us ? u->copy_due : u->release_due;
    bool has_work = (u->dropping && u->shard->file.writer == NULL) ||
                    (is_restoring(u) && may_restore(u) && !u->restore_full);
    return has_work ? u->shard->host.now.mono : u->release_due;
}

static void upkeep_flushed(struct part *p)
{
    struct upkeep *u = upkeep_of(p);
    if (store_is_releasing(u->shard->store) && !u->shard->is_drained)
        u->release_due.us = u->shard->host.now.mono.us + RELEASE_PAUSE_US;
}

static void upkeep_tick(struct part *p)
{
    struct upkeep *u = upkeep_of(p);
    if (u->release_due.us <= u->shard->host.now.mono.us) {
        u->release_due = MONO_NEVER;
        store_release_more(u->shard->store);
    }
    upkeep_compact_unasked(u);
}

static void reply(struct sender *sender, struct message *m)
{
    struct upkeep *u = container_of(sender, struct upkeep, sender);
    if (m == &u->sending.message.head)
        upkeep_chunk_sent(u, m->err);
    else
        upkeep_check_ended(u, m->err);
}

static void upkeep_drain(struct part *p)
{
    struct upkeep *u = upkeep_of(p);
    bool is_running = (is_copying(u) && !u->is_unasked) || u->check_out || u->sending.is_out;
    struct message *running = is_running ? message_pop(&u->asks) : NULL;
    __atomic_store_n(&u->copy_is_given_up, true, __ATOMIC_RELAXED);
    /* upkeep_answer() would free the chunk that is being sent. */
    while (u->asks.head && u->sending.is_out)
        message_reply(&u->shard->out, message_pop(&u->asks), ERR_CANCELLED);
    while (u->asks.head)
        upkeep_answer(u, ERR_CANCELLED, 0);
    if (running)
        message_push(&u->asks, running);
}

/* --- Asks: see admin_calls.def ---------------------------------------------------------------- */

/* Those that wait for their turn:
 *
 *   COMPACT  → {"bytes_after"} of the shard's file
 *   CHECK    {"table": "keyspace.table", "heal": put right what can be, "drop_damaged": entries
 *            that cannot be read} → {"entries", "damaged", "leaves", "leaves_wrong", "bytes",
 *            "dropped", "heads_wrong"}
 *   COPY, RESTORE: see server/backup/rows/snapshot_rows.h */
static void queue_ask(struct upkeep *u, struct message_admin *m)
{
    if (u->is_unasked)
        __atomic_store_n(&u->copy_is_given_up, true, __ATOMIC_RELAXED);
    if (u->shard->is_drained)
        message_reply(&u->shard->out, &m->head, ERR_CANCELLED);
    else
        message_push(&u->asks, &m->head);
}

static json_t *progress(const char *kind, const char *table, uint64_t completed, uint64_t total,
                        const char *unit)
{
    return json_pack("{s:s,s:s,s:I,s:I,s:s}", "kind", kind, "table", table ? table : "",
                     "completed", (json_int_t)completed, "total", (json_int_t)total, "unit", unit);
}

/* Returns NULL unless the walk is at a table, and builds something or somebody waits for it. */
static json_t *progress_of_walk(const struct shard *s, struct arena *a)
{
    struct purge_progress p = store_purge_progress(s->store);
    bool builds = p.activity == WALK_BUILDS_INDEX || p.activity == WALK_BUILDS_FILTER;
    if (p.table == NULL || !(builds || s->purge_asked.head || s->purge_asks.head))
        return NULL;
    struct bytes name =
        arena_printf(a, "%.*s.%.*s", BYTES_FMT(p.table->keyspace), BYTES_FMT(p.table->name));
    static const char *const kinds[] = {[WALK_PURGES] = "Purge",
                                        [WALK_REPACKS] = "Repack",
                                        [WALK_BUILDS_INDEX] = "Secondary index build",
                                        [WALK_BUILDS_FILTER] = "Bloom filter build"};
    return progress(kinds[p.activity], arena_cstr(a, name), p.parts, PURGE_PARTS, "ranges");
}

/* Returns NULL if nothing is under way. */
static json_t *progress_of_own(const struct upkeep *u, struct arena *a)
{
    bool is_asked = u->asks.head && !u->is_unasked;
    const json_t *args = is_asked ? ask_of(u)->args : NULL;
    const char *table = is_asked ? upkeep_snapshot_table(u) : NULL;
    size_t bytes, total;
    if (u->copy) {
        copy_job_progress(u->copy, &bytes, &total);
        return progress(table ? "Snapshot" : "Compaction", table, bytes, total, "bytes");
    }
    if (u->check_out) {
        uint64_t leaf = u->check.after.value == INT64_MIN ? 0 : tree_leaf(u->check.after) + 1;
        return progress(u->check.only_look ? "Verify" : "Scrub", text_at(args, "table"), leaf,
                        TREE_LEAVES, "ranges");
    }
    if (u->restore)
        return progress("Restore", table, store_restore_rows(u->restore) + u->sending.rows, 0,
                        "rows");
    return progress_of_walk(u->shard, a);
}

/* What is under way: [{"kind": "Purge", "Repack", "Compaction", "Sweep", "Snapshot", "Verify",
 * "Scrub", "Restore", "Bloom filter build" or "Secondary index build", "table": "keyspace.table" or
 * "", "completed", "total": 0 when unknown, "unit", "of_runs": true if it merges runs}] */
static void admin_upkeep(const struct upkeep *u, struct message_admin *m)
{
    json_t *one = progress_of_own(u, &m->arena);
    struct run_task t;
    m->result = json_array();
    if (json_is_object(one))
        json_array_append_new(m->result, one);
    for (size_t i = 0; store_next_run_task(u->shard->store, &i, &t);) {
        struct bytes name = arena_printf(&m->arena, "%.*s.%.*s", BYTES_FMT(t.table->keyspace),
                                         BYTES_FMT(t.table->name));
        one = progress(t.is_sweep ? "Sweep" : "Compaction", arena_cstr(&m->arena, name),
                       t.done_bytes, t.total_bytes, "bytes");
        json_object_set_new(one, "of_runs", json_true());
        json_array_append_new(m->result, one);
    }
    message_reply(&u->shard->out, &m->head, OK);
}

static bool upkeep_admin(struct part *p, struct message_admin *m)
{
    struct upkeep *u = upkeep_of(p);
    switch (m->call) {
    case ADMIN_COMPACT:
    case ADMIN_CHECK:
    case ADMIN_COPY:
    case ADMIN_RESTORE: queue_ask(u, m); return true;
    case ADMIN_KEEP: upkeep_admin_keep(u->shard, m); return true;
    case ADMIN_HOLDS: upkeep_admin_holds(u->shard, m); return true;
    case ADMIN_UPKEEP: admin_upkeep(u, m); return true;
    default: return false;
    }
}

static const struct part_calls upkeep_calls = {.admin = upkeep_admin,
                                               .flushed = upkeep_flushed,
                                               .tick = upkeep_tick,
                                               .deadline = upkeep_deadline,
                                               .end_turn = upkeep_end_turn,
                                               .drain = upkeep_drain,
                                               .is_idle = upkeep_is_idle,
                                               .free = upkeep_free};
