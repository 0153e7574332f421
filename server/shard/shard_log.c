/* Group commit: a shard's batches for the commit log, and the answers that wait for them. */
#include "server/shard/shard_priv.h"

enum { LOG_RETRY_US = 500 * 1000 };

/* A write that waits for the log up to seq. While there is no room for more of them it counts as of
 * the last one's table. */
void shard_measure_later(struct shard *s, uint64_t seq, struct histogram *also)
{
    struct shard_writes *w = &s->writes[(s->writes_first + s->writes_count - 1) % SHARD_WRITES];
    if (s->writes_count < SHARD_WRITES &&
        (s->writes_count == 0 || w->since.us != s->host.now.mono.us || w->also != also)) {
        w = &s->writes[(s->writes_first + s->writes_count++) % SHARD_WRITES];
        *w = (struct shard_writes){.since = s->host.now.mono, .also = also};
    }
    w->seq = seq;
    w->count++;
}

/* What waited for the log up to `safe` waits no longer. The turn's time is near enough, and needs
 * no note. */
static void measure_writes(struct shard *s, uint64_t safe)
{
    while (s->writes_count && s->writes[s->writes_first].seq <= safe) {
        const struct shard_writes *w = &s->writes[s->writes_first];
        int64_t us = s->host.now.mono.us - w->since.us;
        histogram_record(&s->host.coord.metrics.latency[LATENCY_REPLICA_WRITE], us, w->count);
        histogram_record(w->also, us, w->count);
        s->writes_first = (s->writes_first + 1) % SHARD_WRITES;
        s->writes_count--;
    }
}

/* Answers m now, or once the log is safe up to seq. What a read has shown is as safe as what a
 * write was told. */
void shard_answer_at(struct shard *s, struct message *m, uint64_t seq)
{
    if (seq <= safe_seq(s)) {
        message_reply(&s->out, m, OK);
        return;
    }
    m->seq = seq;
    message_push(&s->waiting, m);
}

/* Hints, batches and facts of repairs are spoken of when they are synced, in every mode. */
static bool waits_for_its_sync(const struct message *m)
{
    if (m->verb == VERB_WRITE)
        return write_kind_needs_sync(
            container_of((struct message *)m, struct message_write, head)->kind);
    return m->verb != VERB_READ;
}

void shard_answer_synced(struct shard *s, struct message *m, uint64_t seq)
{
    if (seq <= store_synced_seq(s->store)) {
        message_reply(&s->out, m, OK);
        return;
    }
    if (seq > s->sync_seq)
        s->sync_seq = seq;
    m->seq = seq;
    message_push(&s->waiting, m);
}

bool shard_syncs(const struct shard *s, const struct table *t)
{
    return t->ks->durable_writes && waits_for_sync(s);
}

static void release(struct shard *s, uint64_t synced, err_t err)
{
    struct message_queue all = s->waiting;
    s->waiting = (struct message_queue){0};
    measure_writes(s, synced);
    bool periodic = !waits_for_sync(s);
    for (struct message *m; (m = message_pop(&all));) {
        bool failed = err != OK && m->verb == VERB_WRITE;
        uint64_t safe = periodic && waits_for_its_sync(m) ? store_synced_seq(s->store) : synced;
        if (!failed && m->seq > safe) {
            message_push(&s->waiting, m);
            continue;
        }
        if (m->trace && waits_for_sync(s) && !failed)
            shard_trace(s, m, STEP_SYNCED, 0, 0);
        message_reply(&s->out, m, failed ? err : OK);
    }
}

void shard_log_reply(struct sender *sender, struct message *m)
{
    struct shard *s = container_of(sender, struct shard, log_sender);
    if (m == &s->log_sync.head) {
        s->log_out &= ~LOG_SYNC;
        store_log_synced(s->store, s->log_sync.last_seq);
        release(s, safe_seq(s), OK);
        return;
    }
    s->log_out &= ~LOG_BATCH;
    list_remove(&s->log_item);
    if (m->err == ERR_DISK_FULL) {
        /* What waits was not written: its clients hear so now. The batch itself stays first in
         * line: its records are in the memtable, and sequence numbers have no gaps. */
        store_set_log_disk_full(s->store, true);
        s->log_retry.us = s->host.now.mono.us + LOG_RETRY_US;
        release(s, safe_seq(s), ERR_DISK_FULL);
        return;
    }
    histogram_record(&s->host.coord.metrics.latency[LATENCY_LOG],
                     s->host.now.mono.us - s->log_since.us, 1);
    ensure(m->err == OK); /* any other failure has stopped the node */
    if (log_has_failed(s))
        store_set_log_disk_full(s->store, false);
    s->log_retry.us = 0;
    s->written_seq = s->log.last_seq;
    if (s->log.synced)
        store_log_synced(s->store, s->log.last_seq);
    release(s, safe_seq(s), OK);
    store_log_give_back(s->store, &s->log.batch);
}

static void send_to_log(struct shard *s, struct message_log *l, uint8_t which, bool sync)
{
    l->head = (struct message){.sender = &s->log_sender,
                               .from = s->id,
                               .to = ENDPOINT_LOG,
                               .verb = VERB_LOG_APPEND,
                               .needs_reply = true};
    l->sync = sync;
    l->synced = false;
    s->log_out |= which;
    message_push(&s->out, &l->head);
}

void shard_log_send(struct shard *s)
{
    s->log_since = s->host.now.mono;
    send_to_log(s, &s->log, LOG_BATCH, waits_for_sync(s));
}

/* Up to where somebody waits for a sync whatever the mode. */
static uint64_t wanted_seq(const struct shard *s)
{
    uint64_t freeze = flush_awaits_log(s) ? flush_job_freeze_seq(s->flush_work) : 0;
    return freeze > s->sync_seq ? freeze : s->sync_seq;
}

/* In periodic mode batches do not wait for syncs: they are asked for besides. */
void shard_ask_sync(struct shard *s)
{
    uint64_t wanted = wanted_seq(s);
    if (s->log_out & LOG_SYNC || wanted <= store_synced_seq(s->store) || wanted > s->written_seq)
        return;
    s->log_sync.last_seq = s->written_seq;
    send_to_log(s, &s->log_sync, LOG_SYNC, true);
}

bool shard_wants_log(const struct shard *s)
{
    if (s->log_out & LOG_BATCH || log_has_failed(s))
        return false;
    return !store_log_is_empty(s->store) ||
           (flush_awaits_log(s) && waits_for_sync(s) && wanted_seq(s) > store_synced_seq(s->store));
}

void shard_send_log(struct shard *s, struct log_compressor *compressor)
{
    s->log.batch = store_log_take(s->store, &s->log.last_seq);
    s->log.cost = log_cost_of_batch(s->host.coord.view->schema, buf_bytes(&s->log.batch));
    if (s->node->compress_log_from_bytes && s->log.batch.n >= s->node->compress_log_from_bytes)
        log_bundle_compress(compressor, &s->log.batch);
    shard_log_send(s);
}
