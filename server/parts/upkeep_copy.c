/* A copy of the shard's file, or of one table: a compaction, asked for or not, or a snapshot. */
#include "server/parts/upkeep_priv.h"

#include "server/shard/compaction_history.h"

enum { FOLLOW_US = 10 * 1000, STEP_BYTES = 1 << 20 };
/* An unasked compaction writes at most so many bytes for each one that it gives back. So a file is
 * *sparse* when a quarter of it is free. */
enum { WRITTEN_PER_FREED_MAX = 3 };

/* Returns the share of the time, and notes when it is to be updated. */
static uint32_t next_share(struct upkeep *u)
{
    uint32_t share = shard_pass_share(u->shard);
    u->copy_due = u->shard->pace.due;
    return share;
}

void upkeep_begin_copy(struct upkeep *u, struct copy_job *job, struct fail *fail)
{
    u->copy = job;
    u->copy_fail = fail;
    u->copy_is_given_up = false;
    file_job_set_urgent(&u->copier, false);
    file_job_send(&u->copier, next_share(u));
}

/* What was dropped is not worth copying. */
void upkeep_begin_compact(struct upkeep *u)
{
    struct fail *fail = &ask_of(u)->fail;
    if (store_is_releasing(u->shard->store))
        return;
    struct copy_job *j = store_compact_begin(u->shard->store, fail);
    if (j)
        upkeep_begin_copy(u, j, fail);
    else
        upkeep_answer(u, fail->err, 0);
}

/* After a failure the file has to be sparse for as long again. */
static void unasked_ended(struct upkeep *u, err_t err, const struct copy_result *result)
{
    struct shard *s = u->shard;
    struct buf line = {0};
    u->is_unasked = false;
    room_end_compaction(s->node->room);
    if (err == ERR_CANCELLED)
        return;
    const char *state = u->sparse_since.us ? "at least a quarter free space" : "fragmented";
    u->sparse_since.us = 0;
    u->unasked_has_failed = err != OK;
    store_forget_fragmentation(s->store);
    if (err == OK)
        buf_printf(&line,
                   "the data file of shard %u was %s and has been compacted from %zu to %zu MiB",
                   (unsigned)s->id, state, result->bytes_before >> 20, result->bytes_after >> 20);
    else
        buf_printf(&line, "the data file of shard %u is %s, but was not compacted: %.*s",
                   (unsigned)s->id, state, BYTES_FMT(u->fail.message));
    shard_say(s, err != OK, &line);
}

void upkeep_compact_unasked(struct upkeep *u)
{
    struct shard *s = u->shard;
    const struct node *n = s->node;
    struct store_room r = store_room(s->store);
    if (n->room == NULL || n->auto_compact_us == 0 || is_copying(u))
        return;
    if (r.unused_bytes < n->auto_compact_bytes ||
        r.unused_bytes < r.used_bytes / WRITTEN_PER_FREED_MAX)
        u->sparse_since.us = 0;
    else if (u->sparse_since.us == 0)
        u->sparse_since = s->host.now.mono;
    /* Other shards and the commit log cannot use this file's free pages. So it does not wait while
     * they are more than half of the free space that this shard sees. */
    bool is_urgent = r.unused_bytes > r.free_bytes / 2 && !u->unasked_has_failed;
    bool is_sparse = u->sparse_since.us &&
                     (is_urgent || s->host.now.mono.us - u->sparse_since.us >= n->auto_compact_us);
    if (!(is_sparse || store_is_fragmented(s->store)) || u->asks.head || u->shard->is_drained ||
        store_is_releasing(s->store) || !store_has_room_to_compact(s->store) ||
        !room_begin_compaction(n->room))
        return;
    arena_reset(&u->arena);
    u->fail = (struct fail){.arena = &u->arena};
    u->is_unasked = true;
    struct copy_job *j = store_compact_begin(s->store, &u->fail);
    if (j)
        upkeep_begin_copy(u, j, &u->fail);
    else
        unasked_ended(u, ERR_IO, NULL);
}

static void end_copy(struct upkeep *u, err_t err)
{
    err_t end_err =
        store_copy_end(u->shard->store, u->copy, err == OK, &u->copy_result, u->copy_fail);
    u->copy_err = err == OK ? end_err : err;
    u->copy = NULL;
    file_job_withdraw(&u->copier);
    file_job_send(&u->shedder, next_share(u));
}

static err_t shed_some(struct file_job *j, int64_t budget_us, bool *done, struct fail *fail)
{
    (void)budget_us;
    (void)fail;
    *done = store_shed_step(container_of(j, struct upkeep, shedder)->shard->store);
    return OK;
}

static void copy_ended(struct file_job *j, err_t shed_err)
{
    struct upkeep *u = container_of(j, struct upkeep, shedder);
    (void)shed_err;
    struct copy_result result = u->copy_result;
    err_t err = u->copy_err;
    if (err == OK && (u->is_unasked || ask_of(u)->call == ADMIN_COMPACT))
        compaction_history_add(u->shard, "Major compaction", NULL, result.bytes_before,
                               result.bytes_after);
    if (u->is_unasked) {
        unasked_ended(u, err, &result);
        return;
    }
    struct message_admin *m = ask_of(u);
    if (err == ERR_BUSY && !u->shard->is_drained) {
        m->fail = (struct fail){.arena = &m->arena}; /* once more, of the table as it is now */
    } else if (err != OK || u->shard->is_drained) {
        upkeep_answer(u, u->shard->is_drained ? ERR_CANCELLED : err, 0);
    } else if (m->call == ADMIN_COMPACT) {
        store_forget_fragmentation(u->shard->store);
        m->result = json_pack("{s:I}", "bytes_after", (json_int_t)result.bytes_after);
        upkeep_answer(u, OK, 0);
    } else {
        upkeep_note_copy(u, result);
    }
}

/* The copy of a table needs the file for a moment to begin. Every copy needs it for its last
 * step. */
static bool take_file(struct file_job *j)
{
    struct upkeep *u = container_of(j, struct upkeep, copier);
    if (u->copy == NULL) {
        upkeep_begin_table_copy(u);
        return false;
    }
    file_job_send(j, next_share(u));
    return true;
}

/* A failure is reported to whoever asked for the copy. */
static err_t copy_some(struct file_job *j, int64_t budget_us, bool *done, struct fail *fail)
{
    struct upkeep *u = container_of(j, struct upkeep, copier);
    (void)budget_us;
    (void)fail;
    if (__atomic_load_n(&u->copy_is_given_up, __ATOMIC_RELAXED))
        return ERR_CANCELLED;
    return copy_job_step(u->copy, STEP_BYTES, done, u->copy_fail);
}

/* Unless it has failed, the copy has all that is in the file now. */
static void copy_returned(struct file_job *j, err_t err)
{
    struct upkeep *u = container_of(j, struct upkeep, copier);
    if (err == OK && u->copy_is_given_up)
        err = ERR_CANCELLED;
    bool has_more = false;
    if (err == OK && file_job_is_writer(j))
        err = store_copy_settle(u->shard->store, u->copy, &has_more, u->copy_fail);
    if (err == OK && has_more) {
        u->copy_due = u->shard->host.now.mono; /* it goes on without the file */
        return;
    }
    if (err != OK || file_job_is_writer(j)) {
        end_copy(u, err);
        return;
    }
    file_job_ask(j, false);
    u->copy_due.us = u->shard->host.now.mono.us + FOLLOW_US;
}

void upkeep_follow_copy(struct upkeep *u)
{
    if (!is_copying(u))
        return;
    struct file_job *j = u->copy ? &u->copier : &u->shedder;
    if (file_job_is_out(j))
        file_job_set_share(j, next_share(u));
    else if (u->copy_due.us <= u->shard->host.now.mono.us)
        file_job_send(j, next_share(u));
}

void upkeep_copy_init(struct upkeep *u)
{
    static const struct file_job_calls copier = {JOB_CLASS_COPY, take_file, copy_some,
                                                 copy_returned, NULL};
    static const struct file_job_calls shedder = {JOB_CLASS_COPY, NULL, shed_some, copy_ended,
                                                  NULL};
    file_job_init(&u->copier, &u->shard->file, &copier);
    file_job_init(&u->shedder, &u->shard->file, &shedder);
}
