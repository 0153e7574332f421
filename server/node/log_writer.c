/* One sync for many writes: see log_writer.h. A failed write or sync is final: nothing is
 * acknowledged after it (fsync does not say what of the data it lost, and a second one would
 * succeed). A full disk before the write is the exception: the log is as it was. */
#include "server/node/log_writer.h"

#include "server/shard/admin_call.h"

#include <stdlib.h>

/* Writes that no others have followed for so long get a mark of their own. */
enum { MARK_US = 1000 * 1000 };

static void tell_room(struct log_writer *w)
{
    struct room *room = w->node->room;
    if (room == NULL)
        return;
    if (room_wants_blocks(room))
        commitlog_drop_spares(w->log);
    commitlog_set_cramped(w->log, room_note_log(room, commitlog_room(w->log)));
}

void log_writer_init(struct log_writer *w, const struct node *node, struct commitlog *log,
                     const uint64_t *flushed_seq)
{
    *w = (struct log_writer){.node = node, .log = log, .mark_due = MONO_NEVER};
    size_t n = node->topology.shards;
    w->flushed_seq = xmalloc(n * sizeof *w->flushed_seq);
    memcpy(w->flushed_seq, flushed_seq, n * sizeof *w->flushed_seq);
    w->expected_seq = xmalloc(n * sizeof *w->expected_seq);
    memcpy(w->expected_seq, flushed_seq, n * sizeof *w->expected_seq);
    w->batches = xmalloc(n * sizeof *w->batches);
    arena_init(&w->arena, 0);
    w->fail.arena = &w->arena;
    tell_room(w);
}

void log_writer_free(struct log_writer *w)
{
    free(w->flushed_seq);
    free(w->expected_seq);
    free(w->batches);
    arena_free(&w->arena);
}

/* The first `count` of the batches that arrived are in the log; for the others there was no room:
 * on the disk, or (err is ERR_BUSY) in the segment, which they wait for. */
static void sort_arrived(struct log_writer *w, size_t count, err_t err)
{
    struct message_queue waiting = {0};
    for (struct message *m; (m = message_pop(&w->arrived));) {
        struct message_log *l = container_of(m, struct message_log, head);
        if (l->batch.n > 0 && count == 0) {
            if (err == ERR_BUSY)
                message_push(&waiting, m);
            else
                message_reply(&w->out, m, ERR_DISK_FULL);
            continue;
        }
        count -= l->batch.n > 0;
        l->syncs_begun = w->syncs_begun;
        l->appended_at.us = 0;
        message_push(&w->appended, m);
    }
    w->arrived = waiting;
}

/* Begins a short segment for the first batch, if any, with space from the reserve. Then appends as
 * commitlog_append_all() does: small batches may fit into the same segment. */
static err_t append_from_reserve(struct log_writer *w, const struct commitlog_batch *batches,
                                 size_t count, size_t *appended)
{
    enum { SLACK_BYTES = 16 << 10 }; /* for the header, and for the file system */
    struct reserve *reserve = room_share(w->node->room, SHARE_LEVELS);
    size_t bytes = count ? batches[0].bytes.n : 0;
    *appended = 0;
    arena_reset(&w->arena); /* it holds the message of the last refusal */
    reserve_lend_bytes(reserve, RESERVE_FOR_LOG, bytes + SLACK_BYTES);
    err_t err = commitlog_add_short_segment(w->log, bytes, &w->fail);
    if (err == OK)
        err = commitlog_append_all(w->log, batches, count, appended, &w->fail);
    reserve_take_back(reserve);
    return err;
}

void log_writer_append(struct log_writer *w)
{
    size_t count = 0, appended = 0;
    if (w->failed != OK)
        return;
    for (struct message *m = w->arrived.head; m; m = m->next) {
        const struct message_log *l = container_of(m, struct message_log, head);
        if (l->batch.n == 0)
            continue;
        ensure(count < w->node->topology.shards);
        w->batches[count++] =
            (struct commitlog_batch){m->from, buf_bytes(&l->batch), l->last_seq, l->cost};
    }
    err_t err = commitlog_append_all(w->log, w->batches, count, &appended, &w->fail);
    /* A shard cannot flush before its batch is in the log, and the log cannot free a segment before
     * the shard has flushed. */
    for (size_t more = 1; err == ERR_DISK_FULL && more > 0; appended += more)
        err = append_from_reserve(w, w->batches + appended, count - appended, &more);
    w->dirty |= appended > 0;
    w->lacks_mark |= appended > 0;
    if (appended > 0)
        w->mark_due = MONO_NEVER;
    if (err == OK || err == ERR_DISK_FULL || err == ERR_BUSY)
        sort_arrived(w, appended, err);
    else
        w->failed = err;
}

static void trim(struct log_writer *w)
{
    err_t err = commitlog_trim(w->log, w->flushed_seq, &w->fail);
    if (err != OK)
        w->failed = err;
    /* Returns what short segments have borrowed, before a flush takes it for good. */
    reserve_fill(room_share(w->node->room, SHARE_LEVELS));
}

static void take_trim(struct log_writer *w, const struct message_trim *t)
{
    if (t->flushed_seq > w->flushed_seq[t->shard])
        w->flushed_seq[t->shard] = t->flushed_seq;
    w->pressed_count -= w->expected_seq[t->shard] == UINT64_MAX;
    w->expected_seq[t->shard] = w->flushed_seq[t->shard];
    trim(w);
}

/* What the jobs have done. */
static void take_sync(struct log_writer *w, struct message *m)
{
    bool was_next = container_of(m, struct message_sync, head)->next != NULL;
    message_free(m);
    if (was_next) {
        commitlog_next_end(w->log);
        return;
    }
    err_t err = commitlog_sync_end(w->log, &w->fail);
    if (err != OK)
        w->failed = err;
    w->syncs_ended = w->syncs_begun;
    w->synced_at = w->sync_began;
}

void log_writer_message(struct log_writer *w, struct message *m)
{
    if (m->verb == VERB_LOG_SYNC) {
        take_sync(w, m);
        return;
    }
    if (m->verb == VERB_LOG_APPEND) {
        message_push(&w->arrived, m);
        return;
    }
    if (m->verb == VERB_ADMIN) {
        message_push(&w->asks, m);
        return;
    }
    ensure(m->verb == VERB_LOG_TRIM);
    if (w->failed == OK)
        take_trim(w, container_of(m, struct message_trim, head));
    message_free(m);
}

static void send_to_jobs(struct log_writer *w, struct commitlog_sync *sync,
                         struct commitlog_next *next)
{
    struct message_sync *m = xcalloc(1, sizeof *m);
    uint16_t to = (uint16_t)(ENDPOINT_JOBS + job_thread_of_log(w->node->job_threads));
    m->head = (struct message){.from = ENDPOINT_LOG, .to = to, .verb = VERB_LOG_SYNC};
    m->sync = sync;
    m->next = next;
    message_push(&w->out, &m->head);
}

/* The shards that keep the oldest segments alive are asked to flush, one for each flush thread. If
 * none does, no flush may come that would have the segment removed: where rows are overwritten a
 * memtable need never fill. */
static void press(struct log_writer *w)
{
    tell_room(w);
    /* The newest segment is never trimmed, so a log with one file needs a short segment before it
     * can reuse that file. Until the flush, the rest of the file is kept for the writes that a full
     * node still accepts. */
    if (w->node->room && room_log_is_full(w->node->room) &&
        commitlog_is_one_flushed_segment(w->log, w->flushed_seq)) {
        size_t appended;
        err_t err = append_from_reserve(w, NULL, 0, &appended);
        if (err != ERR_DISK_FULL && err != ERR_BUSY)
            w->failed = err;
    }
    if (w->failed != OK)
        return;
    if (commitlog_wants_trim(w->log, w->flushed_seq)) {
        trim(w);
        tell_room(w);
    }
    while (w->pressed_count < w->node->job_threads.flush) {
        int shard = commitlog_pressure(w->log, w->expected_seq);
        if (shard < 0)
            return;
        struct message *f = xcalloc(1, sizeof *f);
        *f = (struct message){.from = ENDPOINT_LOG, .to = (uint16_t)shard, .verb = VERB_FLUSH};
        w->expected_seq[shard] = UINT64_MAX;
        w->pressed_count++;
        message_push(&w->out, f);
    }
}

/* --- What nodetool compact and continuous backups ask for ------------------------------------- */

static err_t rotate(struct log_writer *w, struct message_admin *m)
{
    uint64_t number;
    err_t err = commitlog_rotate(w->log, &number, &m->fail);
    if (err == OK) {
        m->result = json_pack("{s:I}", "segment", (json_int_t)number);
        trim(w);
    } else if (err != ERR_BUSY && err != ERR_DISK_FULL) {
        w->failed = fail_set(&w->fail, err, "%.*s", BYTES_FMT(m->fail.message));
    }
    return err;
}

/* True if a stopping node waits to archive the log up to its very end. */
static bool asks_for_all(const struct message *ask)
{
    return json_is_true(
        json_object_get(container_of(ask, struct message_admin, head)->args, "all"));
}

static err_t keep_unsent(struct log_writer *w, struct message_admin *m, struct now now)
{
    const json_t *from = json_object_get(m->args, "from");
    struct commitlog_position end;
    bool is_ahead = w->node->sync_mode == SYNC_PERIODIC && w->was_dirty;
    commitlog_keep_unsent(w->log, from ? (uint64_t)json_integer_value(from) : UINT64_MAX);
    if ((is_ahead && asks_for_all(&m->head)) || !commitlog_synced_end(w->log, &end))
        return ERR_BUSY;
    m->result = json_pack("{s:I,s:I,s:I,s:I}", "segment", (json_int_t)end.segment, "offset",
                          (json_int_t)end.offset, "age_us",
                          (json_int_t)(is_ahead ? now.mono.us - w->synced_at.us : 0),
                          "unsent_bytes", (json_int_t)commitlog_unsent_bytes(w->log));
    return OK;
}

/* ERR_BUSY: it has to wait. */
static err_t try_ask(struct log_writer *w, struct message_admin *m, struct now now)
{
    if (m->call == ADMIN_LOG_UNSENT)
        return keep_unsent(w, m, now);
    if (m->call == ADMIN_LOG_ROTATE)
        return rotate(w, m);
    ensure(m->call == ADMIN_LOG_TRIMMED);
    uint64_t number = (uint64_t)json_integer_value(json_object_get(m->args, "segment"));
    return commitlog_has_before(w->log, number) ? ERR_BUSY : OK;
}

static void answer_asks(struct log_writer *w, struct now now)
{
    struct message_queue waiting = {0};
    for (struct message *m; (m = message_pop(&w->asks));) {
        err_t err = w->failed == OK ? try_ask(w, container_of(m, struct message_admin, head), now)
                                    : w->failed;
        if (err == ERR_BUSY)
            message_push(&waiting, m);
        else
            message_reply(&w->out, m, err);
    }
    w->asks = waiting;
}

/* --- Group and batch: a sync for all that has come ------------------------------------------- */

static void sync_and_answer(struct log_writer *w)
{
    err_t err = w->dirty ? commitlog_sync(w->log, &w->fail) : OK;
    if (err != OK) {
        w->failed = err;
        return;
    }
    w->dirty = false;
    for (struct message *m; (m = message_pop(&w->appended));) {
        container_of(m, struct message_log, head)->synced = true;
        message_reply(&w->out, m, OK);
    }
}

/* --- Periodic: a sync now and then, while writing goes on -------------------------------------
 *
 * As in Cassandra (PeriodicCommitLogService), a write waits only if the last sync that has ended
 * began longer before it than sync_lag_us. */

static bool is_syncing(const struct log_writer *w)
{
    return w->syncs_begun != w->syncs_ended;
}

static bool is_synced(const struct log_writer *w, const struct message_log *l)
{
    return (int32_t)(w->syncs_ended - l->syncs_begun) > 0; /* the counts wrap around */
}

static bool wants_sync(const struct log_writer *w, struct now now)
{
    if (w->dirty &&
        (now.mono.us - w->synced_at.us >= w->node->sync_period_us || commitlog_wants_sync(w->log)))
        return true;
    for (const struct message *m = w->asks.head; m && w->dirty; m = m->next)
        if (asks_for_all(m))
            return true;
    for (struct message *m = w->appended.head; m; m = m->next) {
        const struct message_log *l = container_of(m, struct message_log, head);
        if (l->sync && !is_synced(w, l))
            return true;
    }
    return false;
}

static void begin_sync(struct log_writer *w, struct now now)
{
    struct commitlog_sync *sync = commitlog_sync_begin(w->log);
    w->dirty = false;
    w->syncs_begun++;
    w->sync_began = now.mono;
    if (sync == NULL) { /* all of it is synced: a new segment was begun */
        w->syncs_ended = w->syncs_begun;
        w->synced_at = now.mono;
        return;
    }
    send_to_jobs(w, sync, NULL);
}

static void answer_written(struct log_writer *w, struct now now)
{
    struct message_queue waiting = {0};
    for (struct message *m; (m = message_pop(&w->appended));) {
        struct message_log *l = container_of(m, struct message_log, head);
        if (l->appended_at.us == 0)
            l->appended_at = now.mono;
        l->synced = is_synced(w, l);
        if (l->synced || (!l->sync && l->appended_at.us - w->synced_at.us <= w->node->sync_lag_us))
            message_reply(&w->out, m, OK);
        else
            message_push(&waiting, m);
    }
    w->appended = waiting;
}

static void go_on_writing(struct log_writer *w, struct now now)
{
    bool syncing = is_syncing(w);
    /* Until now there was nothing to sync. */
    if (w->dirty && !w->was_dirty && !syncing)
        w->synced_at = now.mono;
    if (!syncing && wants_sync(w, now))
        begin_sync(w, now);
    w->was_dirty = w->dirty || is_syncing(w);
    answer_written(w, now);
}

/* --- Group and batch with a thread for syncs: large groups overlap ---------------------------- */

/* Answers leave at the end of the turn. So a turn that has some does not wait for another sync:
 * log_writer_deadline() asks for the next turn instead. */
static void overlap_and_answer(struct log_writer *w, struct now now)
{
    bool has_answers =
        w->appended.head && is_synced(w, container_of(w->appended.head, struct message_log, head));
    if (!is_syncing(w) && commitlog_sync_may_overlap(w->log))
        begin_sync(w, now);
    if (has_answers)
        answer_written(w, now);
    else if (!is_syncing(w))
        sync_and_answer(w);
}

static void mark_if_idle(struct log_writer *w, struct now now)
{
    if (now.mono.us < w->mark_due.us || w->failed != OK)
        return;
    w->mark_due = MONO_NEVER;
    w->lacks_mark = false;
    w->failed = commitlog_mark(w->log, &w->fail);
    w->dirty = true;
}

void log_writer_end_turn(struct log_writer *w, struct now now)
{
    if (w->asks.head)
        answer_asks(w, now);
    log_writer_append(w);
    mark_if_idle(w, now);
    if (w->failed == OK && w->node->sync_mode == SYNC_PERIODIC)
        go_on_writing(w, now);
    else if (w->failed == OK && w->node->job_threads.log)
        overlap_and_answer(w, now);
    else if (w->failed == OK)
        sync_and_answer(w);
    if (w->failed != OK)
        return;
    if (w->lacks_mark && w->mark_due.us == MONO_NEVER.us && !w->dirty && !is_syncing(w))
        w->mark_due.us = now.mono.us + MARK_US;
    if (w->asks.head) /* it may have waited for this turn's sync */
        answer_asks(w, now);
    press(w);
    /* A rotation waits for that work, and would throw its file away. */
    struct commitlog_next *next = w->asks.head ? NULL : commitlog_next_begin(w->log);
    if (next)
        send_to_jobs(w, NULL, next);
}

struct mono_us log_writer_deadline(const struct log_writer *w)
{
    if (w->node->sync_mode != SYNC_PERIODIC)
        return w->appended.head && !is_syncing(w) ? (struct mono_us){0} : w->mark_due;
    if (!w->dirty || is_syncing(w))
        return w->mark_due;
    return (struct mono_us){w->synced_at.us + w->node->sync_period_us};
}
