/* The commit log's endpoint (ENDPOINT_LOG), on a thread of its own: it appends what the shards
 * send, syncs once for all of it and answers. In periodic mode a job thread does the syncs, now and
 * then, and writes are answered meanwhile. In any mode that thread makes the next segment ready
 * before it is needed. If it has no other jobs (server/message/job_threads.h), it also syncs large
 * groups in the other modes, while the next group is written. */
#ifndef SERVER_NODE_LOG_WRITER_H
#define SERVER_NODE_LOG_WRITER_H

#include "server/shard/node.h"

struct log_writer {
    const struct node *node;
    struct commitlog *log;
    struct message_queue out;
    /* What came is appended together, and answered after the sync that covers it. */
    struct message_queue arrived, appended;
    /* VERB_ADMIN that could not be answered yet. */
    struct message_queue asks;
    /* Of those that arrived: one a shard at most. */
    struct commitlog_batch *batches;
    /* Up to where each shard's records are in its level. */
    uint64_t *flushed_seq;
    /* Something was appended since the last sync began. */
    bool dirty;
    /* No mark follows the last records. Once they are synced, one is due (commitlog_mark()). */
    bool lacks_mark;
    struct mono_us mark_due;
    /* In periodic mode: something was not synced when the last turn ended. */
    bool was_dirty;
    /* The job thread has a sync if the two counts differ. It began at sync_began. */
    uint32_t syncs_begun, syncs_ended;
    struct mono_us sync_began;
    /* When the last sync began that has ended: what was written before then is synced. */
    struct mono_us synced_at;
    /* The same as flushed_seq, but UINT64_MAX for the pressed_count shards that were asked to flush
     * and have not reported a flush since. */
    uint64_t *expected_seq;
    uint32_t pressed_count;
    /* Not OK if the log cannot be trusted any more: the node must stop. fail says why. */
    err_t failed;
    struct arena arena;
    struct fail fail;
};

/* Takes a log that is open and replayed, and up to where each shard was flushed. */
void log_writer_init(struct log_writer *w, const struct node *node, struct commitlog *log,
                     const uint64_t *flushed_seq);
void log_writer_free(struct log_writer *w);
/* Takes a VERB_LOG_APPEND or VERB_LOG_TRIM, a VERB_LOG_SYNC that the jobs have done, or a
 * VERB_ADMIN:
 *
 *   LOG_ROTATE   → {"segment": the number of the new one}; see commitlog_rotate()
 *   LOG_TRIMMED  {"segment"} → no result, once all segments before it are gone. The sender must
 *                have had all shards flush since that segment was begun
 *   LOG_UNSENT   {"from": see commitlog_keep_unsent(); or none} → {"segment", "offset": the
 *                position before which all writes lie that were acknowledged "age_us" ago,
 *                "unsent_bytes"} */
void log_writer_message(struct log_writer *w, struct message *m);
/* Appends what has come so far. log_writer_end_turn() does it anyway: a simulated disk is given
 * time between the two. */
void log_writer_append(struct log_writer *w);
/* Appends, syncs and answers; to be called after all messages at hand. If w->failed is set
 * afterwards, the driver stops the process at once, before it delivers any of the messages in
 * out. */
void log_writer_end_turn(struct log_writer *w, struct now now);
/* Returns when log_writer_end_turn() must be called at the latest. */
struct mono_us log_writer_deadline(const struct log_writer *w);

#endif
