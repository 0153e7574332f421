/* A copy of the shard's file, or of one table: a compaction, asked for or not, or a snapshot. */
#include "server/parts/upkeep_priv.h"

#include "server/shard/compaction_history.h"

enum { FOLLOW_US = 10 * 1000 };

static bool copy_has_file(const struct upkeep *u)
{
    return u->claims_file && u->shard->file_jobs == 1 && !store_is_busy(u->shard->store);
}

bool upkeep_claim_file(struct upkeep *u)
{
    u->shard->file_jobs += !u->claims_file;
    u->claims_file = true;
    return copy_has_file(u);
}

void upkeep_give_up_file(struct upkeep *u)
{
    u->shard->file_jobs -= u->claims_file;
    u->claims_file = false;
}

static void update_share(struct upkeep *u)
{
    __atomic_store_n(&u->copy.share, shard_pass_share(u->shard), __ATOMIC_RELAXED);
    u->copy_due = u->shard->pace.due;
}

static void send_copy(struct upkeep *u)
{
    u->copy.head = (struct message){.sender = &u->sender,
                                    .from = u->shard->id,
                                    .to = ENDPOINT_JOBS,
                                    .verb = VERB_COPY,
                                    .needs_reply = true};
    u->copy_out = true;
    update_share(u);
    u->copy_is_alone = copy_has_file(u);
    message_push(&u->shard->out, &u->copy.head);
}

void upkeep_begin_copy(struct upkeep *u, struct copy_job *job, struct fail *fail)
{
    upkeep_give_up_file(u);
    u->copy = (struct message_copy){.job = job, .store = u->shard->store, .fail = fail};
    send_copy(u);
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

/* After a failure the file has to be mostly free for as long again. */
static void unasked_ended(struct upkeep *u, err_t err, const struct copy_result *result)
{
    struct shard *s = u->shard;
    struct buf line = {0};
    u->is_unasked = false;
    room_end_compaction(s->node->room);
    if (err == ERR_CANCELLED)
        return;
    const char *state = u->sparse_since.us ? "mostly free space" : "fragmented";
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
    if (r.unused_bytes < n->auto_compact_bytes || r.unused_bytes <= r.used_bytes)
        u->sparse_since.us = 0;
    else if (u->sparse_since.us == 0)
        u->sparse_since = s->host.now.mono;
    /* Other shards and the commit log cannot use this file's free pages. So it does not wait while
     * they are more than half of the free space that this shard sees. */
    bool is_urgent = r.unused_bytes > r.free_bytes / 2 && !u->unasked_has_failed;
    bool is_sparse = u->sparse_since.us &&
                     (is_urgent || s->host.now.mono.us - u->sparse_since.us >= n->auto_compact_us);
    if (!(is_sparse || store_is_fragmented(s->store)) || u->asks.head || u->drained ||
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
        store_copy_end(u->shard->store, u->copy.job, err == OK, &u->copy_result, u->copy.fail);
    u->copy_err = err == OK ? end_err : err;
    u->copy.job = NULL;
    upkeep_give_up_file(u);
    send_copy(u);
}

static void copy_ended(struct upkeep *u)
{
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
    if (err == ERR_BUSY && !u->drained) {
        m->fail = (struct fail){.arena = &m->arena}; /* once more, of the table as it is now */
    } else if (err != OK || u->drained) {
        upkeep_answer(u, u->drained ? ERR_CANCELLED : err, 0);
    } else if (m->call == ADMIN_COMPACT) {
        store_forget_fragmentation(u->shard->store);
        m->result = json_pack("{s:I}", "bytes_after", (json_int_t)result.bytes_after);
        upkeep_answer(u, OK, 0);
    } else {
        upkeep_note_copy(u, result.bytes_after);
    }
}

void upkeep_copy_returned(struct upkeep *u, err_t err)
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
    (void)upkeep_claim_file(u);
    u->copy_due.us = u->shard->host.now.mono.us + FOLLOW_US;
}

void upkeep_follow_copy(struct upkeep *u)
{
    if (u->copy_out)
        update_share(u);
    else if (u->copy.job && (u->copy_due.us <= u->shard->host.now.mono.us || copy_has_file(u)))
        send_copy(u);
}
