/* See upkeep.h. */
#include "server/parts/upkeep.h"

#include "cql/schema/rounds.h"
#include "repair/replica.h"
#include "server/parts/damage.h"
#include "server/shard/shard.h"
#include "storage/jobs/copy_job.h"
#include "storage/jobs/restore.h"

#include <stdlib.h>

enum { RELEASE_PAUSE_US = 1000, FOLLOW_US = 10 * 1000 };

struct upkeep {
    struct part part;
    struct sender sender;
    struct shard *shard;
    struct message_queue asks; /* the first one is under way */
    bool begun, drained;
    size_t next;              /* of the ask's tables: the one under way, or to begin with */
    struct message_copy copy; /* … */
    bool copy_out;
    /* The copy has had all once, and counts in file_jobs; no other job ran when its last step was
     * sent; the next is sent then. */
    bool copy_ends, copy_is_alone;
    struct mono_us copy_due;
    /* How it has ended, while the file that it leaves is shed. */
    err_t copy_err;
    struct copy_result copy_result;
    /* The copy is a compaction that nobody asked for. */
    bool is_unasked;
    struct arena arena;
    struct fail fail;
    /* Since when the file is mostly free; 0: it is not. */
    struct mono_us sparse_since;
    struct mono_us release_due;
    struct message_repair check; /* … */
    struct repair_ask check_ask;
    struct repair_range check_range;
    bool check_out;
    bool dropping; /* the damaged entries of the table that was checked: from drop_at on */
    struct tree_position drop_at;
    uint64_t dropped;
    struct restore *restore; /* … */
    uint64_t restore_seq;
    bool restore_full; /* the memtables were full */
};

static const struct part_calls upkeep_calls;
static void reply(struct sender *sender, struct message *m);

void upkeep_new(struct shard *s)
{
    struct upkeep *u = calloc(1, sizeof *u);
    ensure(u != NULL);
    u->part.calls = &upkeep_calls;
    u->sender.reply = reply;
    u->shard = s;
    u->copy_due = u->release_due = MONO_NEVER;
    arena_init(&u->arena, 0);
    shard_add_part(s, &u->part);
}

static struct upkeep *upkeep_of(const struct part *p)
{
    return container_of(p, struct upkeep, part);
}

static bool is_copying(const struct upkeep *u)
{
    return u->copy.job || u->copy_out;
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

static struct message_admin *ask_of(const struct upkeep *u)
{
    return container_of(u->asks.head, struct message_admin, head);
}

/* The ask under way is answered, when the log is synced up to seq. */
static void answer(struct upkeep *u, err_t err, uint64_t seq)
{
    struct message *m = message_pop(&u->asks);
    store_restore_end(u->restore);
    u->restore = NULL;
    tree_position_free(&u->drop_at);
    u->drop_at = (struct tree_position){0};
    u->begun = u->dropping = false;
    u->next = 0;
    if (err == ERR_CORRUPT && store_is_damaged(u->shard->store))
        fail_set(&container_of(m, struct message_admin, head)->fail, err,
                 "shard %u: a page of its data file is damaged: see nodetool health", u->shard->id);
    if (err == OK)
        shard_answer_synced(u->shard, m, seq);
    else
        message_reply(&u->shard->out, m, err);
}

/* "keyspace.table" of the schema; NULL with fail when it is not there. */
static const struct table *find_table(const struct schema *s, const char *name, struct fail *fail)
{
    const char *dot = name ? strchr(name, '.') : NULL;
    const struct table *t =
        dot ? schema_table(s, bytes_of(name, (size_t)(dot - name)), bytes_str(dot + 1)) : NULL;
    if (t == NULL)
        fail_set(fail, ERR_NOT_FOUND, "table %s does not exist", name ? name : "?");
    return t;
}

static const char *text(const json_t *o, const char *key)
{
    return json_string_value(json_object_get(o, key));
}

/* --- Copies ----------------------------------------------------------------------------------- */

static bool no_job_runs(const struct upkeep *u)
{
    const struct shard *s = u->shard;
    return !s->flush_out && !s->purge_out && !s->file_jobs;
}

static bool copy_has_file(const struct upkeep *u)
{
    return u->copy_ends && u->shard->file_jobs == 1 && !store_is_busy(u->shard->store);
}

static void send_copy(struct upkeep *u)
{
    u->copy.head = (struct message){.sender = &u->sender,
                                    .from = u->shard->id,
                                    .to = ENDPOINT_JOBS,
                                    .verb = VERB_COPY,
                                    .needs_reply = true};
    u->copy_out = true;
    u->copy_due = MONO_NEVER;
    u->copy_is_alone = copy_has_file(u);
    message_push(&u->shard->out, &u->copy.head);
}

static void begin_copy(struct upkeep *u, struct copy_job *job, struct fail *fail)
{
    u->copy = (struct message_copy){.job = job, .store = u->shard->store, .fail = fail};
    send_copy(u);
}

/* What was dropped is not worth copying. */
static void begin_compact(struct upkeep *u)
{
    struct fail *fail = &ask_of(u)->fail;
    if (store_is_releasing(u->shard->store))
        return;
    struct copy_job *j = store_compact_begin(u->shard->store, fail);
    if (j)
        begin_copy(u, j, fail);
    else
        answer(u, fail->err, 0);
}

/* After a failure the file has to be mostly free for as long again. */
static void unasked_ended(struct upkeep *u, err_t err, const struct copy_result *result)
{
    struct shard *s = u->shard;
    struct buf line = {0};
    u->is_unasked = false;
    room_end_compaction(s->node->room);
    if (err == ERR_CANCELLED)
        return;
    u->sparse_since.us = 0;
    if (err == OK)
        buf_printf(&line, "the file of shard %u was mostly free, and is compacted: %zu to %zu MiB",
                   (unsigned)s->id, result->bytes_before >> 20, result->bytes_after >> 20);
    else
        buf_printf(&line, "the file of shard %u is mostly free, and was not compacted: %.*s",
                   (unsigned)s->id, BYTES_FMT(u->fail.message));
    shard_say(s, err != OK, &line);
}

static void maybe_compact_unasked(struct upkeep *u)
{
    struct shard *s = u->shard;
    const struct node *n = s->node;
    struct store_room r = store_room(s->store);
    if (n->room == NULL || n->auto_compact_us == 0 || r.unused_bytes < n->auto_compact_bytes ||
        r.unused_bytes <= r.used_bytes) {
        u->sparse_since.us = 0;
        return;
    }
    if (u->sparse_since.us == 0)
        u->sparse_since = s->host.now.mono;
    if (s->host.now.mono.us - u->sparse_since.us < n->auto_compact_us || u->asks.head ||
        is_copying(u) || u->drained || store_is_releasing(s->store) ||
        room_spare_bytes(n->room) <= r.used_bytes + r.used_bytes / 4 ||
        !room_begin_compaction(n->room))
        return;
    arena_reset(&u->arena);
    u->fail = (struct fail){.arena = &u->arena};
    u->is_unasked = true;
    struct copy_job *j = store_compact_begin(s->store, &u->fail);
    if (j)
        begin_copy(u, j, &u->fail);
    else
        unasked_ended(u, ERR_IO, NULL);
}

/* The next table of which something is stored here; the ask is answered after the last. */
static void begin_table_copy(struct upkeep *u)
{
    struct message_admin *m = ask_of(u);
    const json_t *tables = json_object_get(m->args, "tables");
    if (store_is_rebuilding(u->shard->store)) {
        answer(u,
               fail_set(&m->fail, ERR_UNAVAILABLE,
                        "shard %u is being rebuilt: it lacks rows until a full repair has ended",
                        (unsigned)u->shard->id),
               0);
        return;
    }
    for (; u->next < json_array_size(tables); u->next++) {
        const char *name = json_string_value(json_array_get(tables, u->next)),
                   *dot = strchr(name, '.');
        const struct table *t = find_table(u->shard->host.schema, name, &m->fail);
        if (t == NULL) {
            answer(u, ERR_NOT_FOUND, 0);
            return;
        }
        struct bytes path = arena_printf(&m->arena, "%s/%.*s/%s/%03u", text(m->args, "directory"),
                                         (int)(dot - name), name, dot + 1, (unsigned)u->shard->id);
        struct copy_job *j =
            store_table_copy_begin(u->shard->store, t, arena_cstr(&m->arena, path), &m->fail);
        if (j) {
            begin_copy(u, j, &m->fail);
            return;
        }
        if (m->fail.err != ERR_NOT_FOUND) {
            answer(u, m->fail.err, 0);
            return;
        }
        m->fail = (struct fail){.arena = &m->arena};
    }
    answer(u, OK, 0);
}

static void end_copy(struct upkeep *u, err_t err)
{
    err_t end_err =
        store_copy_end(u->shard->store, u->copy.job, err == OK, &u->copy_result, u->copy.fail);
    u->copy_err = err == OK ? end_err : err;
    u->copy.job = NULL;
    u->shard->file_jobs -= u->copy_ends;
    u->copy_ends = false;
    send_copy(u);
}

static void copy_ended(struct upkeep *u)
{
    struct copy_result result = u->copy_result;
    err_t err = u->copy_err;
    if (u->is_unasked) {
        unasked_ended(u, err, &result);
        return;
    }
    struct message_admin *m = ask_of(u);
    if (err == ERR_BUSY && !u->drained) {
        m->fail = (struct fail){.arena = &m->arena}; /* once more, of the table as it is now */
    } else if (err != OK || u->drained) {
        answer(u, u->drained ? ERR_CANCELLED : err, 0);
    } else if (m->call == ADMIN_COMPACT) {
        m->result = json_pack("{s:I}", "bytes_after", (json_int_t)result.bytes_after);
        answer(u, OK, 0);
    } else {
        const char *name =
            json_string_value(json_array_get(json_object_get(m->args, "tables"), u->next++));
        json_object_set_new(m->result, name, json_integer((json_int_t)result.bytes_after));
    }
}

static void copy_returned(struct upkeep *u, err_t err)
{
    u->copy_out = false;
    if (u->copy.job == NULL) {
        copy_ended(u);
        return;
    }
    if (err == OK && u->copy.given_up)
        err = ERR_CANCELLED;
    if (err != OK || (u->copy_is_alone && copy_has_file(u))) {
        end_copy(u, err);
        return;
    }
    u->shard->file_jobs += !u->copy_ends;
    u->copy_ends = true;
    u->copy_due.us = u->shard->host.now.mono.us + FOLLOW_US;
}

/* --- Checks ----------------------------------------------------------------------------------- */

static void begin_check(struct upkeep *u)
{
    struct message_admin *m = ask_of(u);
    const struct table *t = find_table(u->shard->host.schema, text(m->args, "table"), &m->fail);
    if (t == NULL) {
        answer(u, ERR_NOT_FOUND, 0);
        return;
    }
    u->check_range = (struct repair_range){TOKEN_MIN, TOKEN_MAX};
    u->check_ask = (struct repair_ask){.kind = ASK_CHECK,
                                       .table_id = t->id,
                                       .incarnation = t->incarnation,
                                       .ranges = &u->check_range,
                                       .ranges_count = 1};
    u->check =
        (struct message_repair){.head = {.sender = &u->sender,
                                         .from = u->shard->id,
                                         .to = u->shard->id,
                                         .verb = VERB_REPAIR_ASK,
                                         .needs_reply = true},
                                .ask = &u->check_ask,
                                .only_look = !json_is_true(json_object_get(m->args, "heal"))};
    u->check_out = true;
    message_push(&u->shard->out, &u->check.head);
}

static void answer_check(struct upkeep *u, err_t err)
{
    const struct check_result *r = &u->check.result;
    ask_of(u)->result =
        json_pack("{s:I,s:I,s:I,s:I,s:I,s:I}", "entries", (json_int_t)r->entries, "damaged",
                  (json_int_t)r->damaged, "leaves", (json_int_t)r->leaves, "leaves_wrong",
                  (json_int_t)r->leaves_wrong, "bytes", (json_int_t)r->bytes, "dropped",
                  (json_int_t)u->dropped);
    answer(u, err, 0);
}

static void drop_some(struct upkeep *u)
{
    const struct table *t = schema_table_by_id(u->shard->host.schema, &u->check_ask.table_id);
    bool more = false;
    err_t err = t ? damage_drop_some(u->shard, t, &u->drop_at, &u->dropped, &more) : ERR_NOT_FOUND;
    if (err != OK || !more)
        answer_check(u, err);
}

/* A replica that gave up votes would vote as if it had never had them: repair brings them back. */
static bool has_shared_votes(const struct upkeep *u)
{
    const struct table *t = schema_table_by_id(u->shard->host.schema, &u->check_ask.table_id);
    return t && table_is_rounds(t) && replication_factor_total(&t->ks->replication) > 1 &&
           !view_is_alone(u->shard->host.coord.view);
}

static void check_ended(struct upkeep *u, err_t err)
{
    u->check_out = false;
    u->dropped = 0;
    u->dropping = err == OK && u->check.result.damaged && !u->drained && !has_shared_votes(u) &&
                  json_is_true(json_object_get(ask_of(u)->args, "drop_damaged"));
    if (!u->dropping)
        answer_check(u, err);
}

/* --- Rows taken back -------------------------------------------------------------------------- */

static bool has_shard(const json_t *entry, uint16_t shard)
{
    size_t i;
    json_t *v;
    json_array_foreach(json_object_get(entry, "shards"), i, v)
    {
        if (json_integer_value(v) == shard)
            return true;
    }
    return false;
}

static int nibble(char c)
{
    return c <= '9' ? c - '0' : c - 'a' + 10;
}

static err_t decode_schema(struct message_admin *m, struct schema **out)
{
    const char *hex = text(m->args, "schema");
    size_t n = strlen(hex) / 2;
    uint8_t *b = arena_alloc(&m->arena, n + 1);
    for (size_t i = 0; i < n; i++)
        b[i] = (uint8_t)(nibble(hex[2 * i]) << 4 | nibble(hex[2 * i + 1]));
    return schema_decode(bytes_of(b, n), out, &m->fail);
}

static err_t open_copy(struct upkeep *u, const json_t *entry)
{
    struct message_admin *m = ask_of(u);
    struct schema *was;
    const char *name = text(entry, "table"), *dot = strchr(name, '.');
    const struct table *t = find_table(u->shard->host.schema, name, &m->fail);
    if (t == NULL)
        return ERR_NOT_FOUND;
    TRY(decode_schema(m, &was));
    const struct table *from = find_table(was, name, &m->fail);
    err_t err = from ? OK : ERR_NOT_FOUND;
    if (from) {
        const char *directory = text(entry, "directory"), *path = NULL;
        if (directory)
            path = arena_cstr(&m->arena, arena_printf(&m->arena, "%s/%.*s/%s/%03u", directory,
                                                      (int)(dot - name), name, dot + 1,
                                                      (unsigned)u->shard->id));
        err = store_restore_begin(u->shard->store, path, was, from, t, &u->restore, &m->fail);
    }
    schema_unref(was);
    return err;
}

static void table_restored(struct upkeep *u)
{
    struct message_admin *m = ask_of(u);
    json_int_t rows = json_integer_value(json_object_get(m->result, "rows"));
    json_object_set_new(m->result, "rows",
                        json_integer(rows + (json_int_t)store_restore_rows(u->restore)));
    store_restore_end(u->restore);
    u->restore = NULL;
    u->next++;
}

/* A chunk of the table under way, or the next one's beginning. */
static void restore_some(struct upkeep *u)
{
    struct message_admin *m = ask_of(u);
    const json_t *tables = json_object_get(m->args, "tables");
    bool done = false;
    u->restore_full = false;
    while (!u->restore && u->next < json_array_size(tables)) {
        const json_t *entry = json_array_get(tables, u->next);
        err_t err = has_shard(entry, u->shard->id) ? open_copy(u, entry) : OK;
        if (err != OK) {
            answer(u, err, 0);
            return;
        }
        u->next += u->restore == NULL;
    }
    if (!u->restore) {
        answer(u, OK, u->restore_seq);
        return;
    }
    err_t err = store_restore_step(u->restore, u->shard->host.now, &u->restore_seq, &done);
    if (err == ERR_OVERLOADED)
        u->restore_full = true;
    else if (err != OK)
        answer(u, err, 0);
    else if (done)
        table_restored(u);
}

/* --- Turns ------------------------------------------------------------------------------------ */

/* One chunk at a time is on its way to the log, and none while ranges are being emptied. */
static bool may_restore(const struct upkeep *u)
{
    return u->restore_seq <= u->shard->written_seq && !shard_is_fenced(u->shard);
}

static bool is_restoring(const struct upkeep *u)
{
    return u->asks.head && ask_of(u)->call == ADMIN_RESTORE;
}

static void upkeep_end_turn(struct part *p)
{
    struct upkeep *u = upkeep_of(p);
    if (u->copy.job && !u->copy_out &&
        (u->copy_due.us <= u->shard->host.now.mono.us || copy_has_file(u)))
        send_copy(u);
    if (u->asks.head == NULL || is_copying(u) || u->check_out)
        return;
    if (u->dropping) {
        if (no_job_runs(u))
            drop_some(u);
        return;
    }
    enum admin_call_kind call = ask_of(u)->call;
    if (!u->begun && (call == ADMIN_COPY || call == ADMIN_RESTORE))
        ask_of(u)->result = json_object();
    u->begun = true;
    if (call == ADMIN_CHECK)
        begin_check(u);
    else if (call == ADMIN_RESTORE && may_restore(u))
        restore_some(u);
    else if (call == ADMIN_COMPACT)
        begin_compact(u);
    else if (call == ADMIN_COPY)
        begin_table_copy(u);
}

static struct mono_us upkeep_deadline(const struct part *p)
{
    const struct upkeep *u = upkeep_of(p);
    if (is_copying(u))
        return u->copy_due.us < u->release_due.us ? u->copy_due : u->release_due;
    bool has_work =
        (u->dropping && no_job_runs(u)) || (is_restoring(u) && may_restore(u) && !u->restore_full);
    return has_work ? u->shard->host.now.mono : u->release_due;
}

static void upkeep_flushed(struct part *p)
{
    struct upkeep *u = upkeep_of(p);
    if (store_is_releasing(u->shard->store) && !u->drained)
        u->release_due.us = u->shard->host.now.mono.us + RELEASE_PAUSE_US;
}

static void upkeep_tick(struct part *p)
{
    struct upkeep *u = upkeep_of(p);
    if (u->release_due.us <= u->shard->host.now.mono.us) {
        u->release_due = MONO_NEVER;
        store_release_more(u->shard->store);
    }
    maybe_compact_unasked(u);
}

static void reply(struct sender *sender, struct message *m)
{
    struct upkeep *u = container_of(sender, struct upkeep, sender);
    if (m == &u->copy.head)
        copy_returned(u, m->err);
    else
        check_ended(u, m->err);
}

static void upkeep_drain(struct part *p)
{
    struct upkeep *u = upkeep_of(p);
    bool is_running = (is_copying(u) && !u->is_unasked) || u->check_out;
    struct message *running = is_running ? message_pop(&u->asks) : NULL;
    u->drained = true;
    __atomic_store_n(&u->copy.given_up, true, __ATOMIC_RELAXED);
    while (u->asks.head)
        answer(u, ERR_CANCELLED, 0);
    if (running)
        message_push(&u->asks, running);
}

/* --- Asks: see admin_calls.def ---------------------------------------------------------------- */

/* Those that wait for their turn:
 *
 *   COMPACT  → {"bytes_after"} of the shard's file
 *   CHECK    {"table": "keyspace.table", "heal": put right what can be, "drop_damaged": entries
 *            that cannot be read} → {"entries", "damaged", "leaves", "leaves_wrong", "bytes",
 *            "dropped"}
 *   COPY     {"directory", "tables": ["keyspace.table"]}: copies each into
 *            directory/keyspace/table/<shard>, whose parent is there → {"keyspace.table": bytes}
 *            of those of which something is stored. What is in memory only is left out
 *   RESTORE  {"schema": of the copies, as hex, "tables": [{"table": "keyspace.table", "directory":
 *            as of the copy, or none: the store keeps it, "shards": [those that have one]}]}
 *            → {"rows"} written */
static void queue_ask(struct upkeep *u, struct message_admin *m)
{
    if (u->is_unasked)
        __atomic_store_n(&u->copy.given_up, true, __ATOMIC_RELAXED);
    if (u->drained)
        message_reply(&u->shard->out, &m->head, ERR_CANCELLED);
    else
        message_push(&u->asks, &m->head);
}

/* "e5ba8f8e-fb2a-11f1-af36-9f2cfed17841" */
static struct uuid uuid_of(const char *s)
{
    struct uuid id = {{0}};
    for (size_t digits = 0; s && *s && digits < 32; s++)
        if (*s != '-') {
            id.b[digits / 2] = (uint8_t)(id.b[digits / 2] << 4 | (nibble(*s) & 15));
            digits++;
        }
    return id;
}

void upkeep_keep(struct store *store, const json_t *manifests)
{
    struct kept_table *tables = NULL;
    size_t count = 0, i, k;
    json_t *m, *t;
    json_array_foreach((json_t *)manifests, i, m)
    {
        if (!json_is_true(json_object_get(m, "kept")))
            continue;
        json_array_foreach(json_object_get(m, "tables"), k, t)
        {
            tables = realloc(tables, (count + 1) * sizeof *tables);
            ensure(tables != NULL);
            tables[count++] = (struct kept_table){
                .id = uuid_of(text(t, "id")),
                .incarnation = (uint64_t)json_integer_value(json_object_get(t, "incarnation"))};
        }
    }
    store_keep(store, tables, count);
    free(tables);
}

/* {"manifests"}: see upkeep_keep(); they take the place of those before. No result. */
static void admin_keep(struct shard *s, struct message_admin *m)
{
    upkeep_keep(s->store, json_object_get(m->args, "manifests"));
    message_reply(&s->out, &m->head, OK);
}

/* {"tables": ["keyspace.table"]} → {"memory", "level": is something of any of them there} */
static void admin_holds(struct shard *s, struct message_admin *m)
{
    bool memory = false, level = false;
    size_t i;
    json_t *v;
    json_array_foreach(json_object_get(m->args, "tables"), i, v)
    {
        bool in_memory = false, in_level = false;
        struct fail ignored = {.arena = &m->arena};
        const struct table *t = find_table(s->host.schema, json_string_value(v), &ignored);
        if (t)
            store_holds(s->store, t, &in_memory, &in_level);
        memory |= in_memory;
        level |= in_level;
    }
    m->result = json_pack("{s:b,s:b}", "memory", (int)memory, "level", (int)level);
    message_reply(&s->out, &m->head, OK);
}

static json_t *progress(const char *kind, const char *table, uint64_t completed, uint64_t total,
                        const char *unit)
{
    return json_pack("{s:s,s:s,s:I,s:I,s:s}", "kind", kind, "table", table ? table : "",
                     "completed", (json_int_t)completed, "total", (json_int_t)total, "unit", unit);
}

/* Returns NULL unless somebody waits for a walk, and that is at a table. */
static json_t *progress_of_walk(const struct shard *s, struct arena *a)
{
    if (s->purge_asked.head == NULL && s->purge_asks.head == NULL)
        return NULL;
    struct purge_progress p = store_purge_progress(s->store);
    if (p.table == NULL)
        return NULL;
    struct bytes name =
        arena_printf(a, "%.*s.%.*s", BYTES_FMT(p.table->keyspace), BYTES_FMT(p.table->name));
    return progress(p.repacks ? "Repack" : "Purge", arena_cstr(a, name), p.parts, PURGE_PARTS,
                    "ranges");
}

/* What is under way: {"kind": "Purge", "Repack", "Compaction", "Snapshot", "Verify", "Scrub" or
 * "Restore", "table": "keyspace.table" or "", "completed", "total": 0 when unknown, "unit"};
 * nothing: null */
static void admin_upkeep(const struct upkeep *u, struct message_admin *m)
{
    const json_t *args = u->asks.head && !u->is_unasked ? ask_of(u)->args : NULL;
    const json_t *entry = json_array_get(json_object_get(args, "tables"), u->next);
    size_t bytes, total;
    if (u->copy.job) {
        copy_job_progress(u->copy.job, &bytes, &total);
        m->result = progress(entry ? "Snapshot" : "Compaction", json_string_value(entry), bytes,
                             total, "bytes");
    } else if (u->check_out) {
        uint64_t leaf = u->check.after.value == INT64_MIN ? 0 : tree_leaf(u->check.after) + 1;
        m->result = progress(u->check.only_look ? "Verify" : "Scrub", text(args, "table"), leaf,
                             TREE_LEAVES, "ranges");
    } else if (u->restore) {
        m->result =
            progress("Restore", text(entry, "table"), store_restore_rows(u->restore), 0, "rows");
    } else {
        m->result = progress_of_walk(u->shard, &m->arena);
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
    case ADMIN_KEEP: admin_keep(u->shard, m); return true;
    case ADMIN_HOLDS: admin_holds(u->shard, m); return true;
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
