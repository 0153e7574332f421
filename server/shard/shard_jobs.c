/* The shard's own jobs on its data file (file_job.h): memtable flushes and background purges. A
 * drain ends with a flush. */
#include "server/shard/shard_priv.h"

#include <stdlib.h>

enum { FLUSH_RETRY_US = 1000 * 1000, PURGE_STEP_US = 1000 * 1000 };
/* A walk is to end within a week. The rest is a margin for steps that rewrite rows, and so cover
 * fewer. */
enum { WALK_S = 5 * 24 * 3600 };
/* It may be late by this fraction of that time, an hour, before it makes up for it. */
enum { WALK_SLACK = 120 };
/* The usual budget of a step, and what a walk covers with it (storage/jobs/purge.c). The scrub
 * reads 4 MiB in a step, whatever its budget, and may read a page twice. */
enum { STEP_BUDGET_US = 4000, STEP_ENTRIES = 200, STEP_FILE_BYTES = 2 << 20 };
/* This makes a step as long as one of a flush. */
enum { STEP_SCALE_MAX = 8 };
/* A single step is too short to tell whether a shard has clients. */
enum { SHARE_PERIOD_US = 100 * 1000 };

/* A flush ended: whoever asked for it, or one before, is told. */
static void answer_flushes(struct shard *s, err_t err)
{
    s->flushes_ended = s->flushes_begun;
    while (s->flushing.head && (err != OK || s->flushing.head->seq <= s->flushes_ended))
        message_reply(&s->out, message_pop(&s->flushing), err);
}

void shard_flush(struct shard *s, struct message *m)
{
    m->seq = s->flushes_begun + 1; /* one that is under way froze before */
    message_push(&s->flushing, m);
}

static bool memtable_is_due(struct shard *s)
{
    bool asked = s->flushing.tail && s->flushing.tail->seq > s->flushes_begun;
    return s->flush_now || asked || store_flush_wanted(s->store, s->host.now);
}

static void ask_for_flush(struct shard *s)
{
    if (s->flush_work == NULL && s->host.now.mono.us >= s->flush_retry.us &&
        (memtable_is_due(s) || store_copied_is_due(s->store)))
        file_job_ask(&s->flush, s->flush_now);
}

static bool begin_flush(struct file_job *j)
{
    struct shard *s = container_of(j, struct shard, flush);
    s->flush_of_copied = !memtable_is_due(s);
    if (s->flush_of_copied) {
        s->flush_work = store_flush_copied(s->store, s->host.now);
        return s->flush_work != NULL;
    }
    /* Who waits needs what was written since, too: that is for the flush after this one. */
    bool repeats = store_flush_is_unfinished(s->store);
    s->flush_work = store_flush_begin(s->store, s->host.now);
    s->flush_now &= repeats;
    s->flushes_begun += !repeats;
    if (s->flush_work == NULL) /* there is nothing to flush */
        answer_flushes(s, OK);
    return s->flush_work != NULL;
}

/* Sends the flush that has begun, as soon as the log has all that it has frozen. */
static void follow_flush(struct shard *s)
{
    if (s->draining || s->flush_now) /* somebody waits */
        file_job_set_urgent(&s->flush, true);
    if (flush_awaits_log(s) && store_synced_seq(s->store) >= flush_job_freeze_seq(s->flush_work))
        file_job_send(&s->flush, s->flush_of_copied ? shard_job_share(s) : JOB_SHARE_HALF);
}

static err_t step_flush(struct file_job *j, int64_t budget_us, bool *done, struct fail *fail)
{
    return flush_job_step(container_of(j, struct shard, flush)->flush_work, budget_us, done, fail);
}

static bool flush_delays_writes(const struct file_job *j)
{
    return flush_job_is_urgent(container_of(j, const struct shard, flush)->flush_work);
}

void shard_trim_log(struct shard *s)
{
    struct message_trim *t = xcalloc(1, sizeof *t);
    t->head = (struct message){.from = s->id, .to = ENDPOINT_LOG, .verb = VERB_LOG_TRIM};
    t->shard = s->id;
    t->flushed_seq = store_flushed_seq(s->store);
    message_push(&s->out, &t->head);
}

static void say_patched(struct shard *s)
{
    struct buf b = {0};
    uint64_t pages = store_take_patched(s->store);
    if (pages == 0)
        return;
    buf_printf(&b,
               "shard %u: %llu damaged pages were taken out of its data file, and the rest of the "
               "file is kept; check the disk",
               s->id, (unsigned long long)pages);
    shard_say(s, true, &b);
}

static void end_flush(struct file_job *j, err_t err)
{
    struct shard *s = container_of(j, struct shard, flush);
    store_flush_end(s->store, s->flush_work, err);
    s->flush_work = NULL;
    s->flush_met_damage = err == ERR_CORRUPT;
    say_patched(s);
    shard_runs_look(s); /* it may have written a run */
    shard_each_part(p, s, flushed) p->calls->flushed(p);
    if (!s->flush_of_copied || err != OK)
        answer_flushes(s, err);
    if (err != OK)
        s->flush_retry.us = s->host.now.mono.us + FLUSH_RETRY_US;
    if (err == OK && !s->flush_of_copied)
        shard_trim_log(s);
}

uint32_t shard_job_share(struct shard *s)
{
    if (s->pace.due.us <= s->host.now.mono.us) {
        uint64_t requests = store_requests(s->store);
        s->pace.has_clients = requests != s->pace.requests;
        s->pace.requests = requests;
        s->pace.share = job_pace_share(s->node->job_pace, s->pace.has_clients);
        s->pace.due.us = s->host.now.mono.us + SHARE_PERIOD_US;
    }
    return s->pace.share;
}

uint32_t shard_loop_share(struct shard *s)
{
    uint32_t share = shard_job_share(s);
    return s->pace.has_clients ? JOB_SHARE_LEAST : share;
}

uint32_t shard_pass_share(struct shard *s)
{
    uint32_t share = shard_job_share(s);
    return share > JOB_SHARE_HALF ? share : JOB_SHARE_HALF;
}

/* Otherwise pace_walk() decides. */
static bool walk_hurries(struct shard *s)
{
    return s->purge_asked.head || s->purge_asks.head || store_wants_walk(s->store, s->host.now);
}

/* Plans the step that begins. A walk takes one step a second if that ends it in time. A larger one
 * first takes longer steps, because each waits for its turn at the file, and then more of them. */
static void pace_walk(struct shard *s)
{
    struct walk_size size = store_walk_size(s->store);
    uint64_t steps = size.entries / STEP_ENTRIES;
    uint64_t scale = 1 + steps * PURGE_STEP_US / (uint64_t)s->walk.whole_us;
    s->walk.scale = scale < STEP_SCALE_MAX ? (uint32_t)scale : STEP_SCALE_MAX;
    steps = 1 + steps / s->walk.scale + size.file_bytes / STEP_FILE_BYTES;
    s->walk.latest.us += s->walk.whole_us / (int64_t)steps;
}

/* A walk that other jobs have delayed does not pause until it has caught up. */
static struct mono_us next_step_due(struct shard *s)
{
    struct mono_us usual = {s->host.now.mono.us + PURGE_STEP_US};
    if (purge_job_is_waiting(s->purge_work))
        return usual;
    if (walk_hurries(s))
        return s->host.now.mono;
    return s->walk.latest.us < usual.us ? s->walk.latest : usual;
}

static void ask_for_purge(struct shard *s)
{
    struct now now = s->host.now;
    if (s->purge_due.us == 0)
        s->purge_due.us = now.mono.us + s->node->purge_period_us;
    bool awaits_retry = s->purge_walking && s->purge_err != OK;
    if (!awaits_retry && s->purge_work == NULL && store_wants_walk(s->store, now))
        s->purge_due = now.mono;
    if (now.mono.us >= s->purge_due.us && s->purge_work == NULL && !s->is_drained)
        file_job_ask(&s->purge, false);
}

static bool begin_purge(struct file_job *j)
{
    struct shard *s = container_of(j, struct shard, purge);
    struct now now = s->host.now;
    /* A command needs a whole walk of its own, which makes the rest of a background walk needless.
     * One that began in the middle of a table would also repack that table twice. */
    if (s->purge_asks.head && !s->purge_asked.head) {
        store_purge_rewind(s->store);
        s->purge_walking = false;
    }
    bool hurry = walk_hurries(s);
    uint32_t share = hurry ? shard_pass_share(s) : JOB_SHARE_HALF;
    s->purge_work = store_purge_begin(s->store, now, s->node->purge_lag_s);
    if (s->purge_work == NULL)
        return false;
    s->purge_due.us = now.mono.us + s->node->purge_period_us;
    if (!s->purge_walking) {
        s->purge_asked = s->purge_asks;
        s->purge_asks = (struct message_queue){0};
        s->walk.latest.us = now.mono.us + s->walk.whole_us / WALK_SLACK;
    }
    s->walk.scale = 1;
    if (!hurry)
        pace_walk(s);
    s->purge_walking = true;
    s->purge_done = false;
    file_job_send(j, share);
    return true;
}

/* A walk keeps flushes waiting, so its turn ends as soon as it can go on from there later. */
static err_t step_purge(struct file_job *j, int64_t budget_us, bool *done, struct fail *fail)
{
    struct shard *s = container_of(j, struct shard, purge);
    int64_t paced_us = s->walk.scale * STEP_BUDGET_US;
    TRY(purge_job_step(s->purge_work, paced_us > budget_us ? paced_us : budget_us, &s->purge_done,
                       fail));
    *done = s->purge_done || !purge_job_keeps_turn(s->purge_work);
    return OK;
}

void shard_purge(struct shard *s, struct message *m)
{
    if (s->is_drained) {
        message_reply(&s->out, m, ERR_CANCELLED);
        return;
    }
    message_push(&s->purge_asks, m);
    s->purge_due = s->host.now.mono;
}

err_t shard_walk_failure(struct shard *s)
{
    err_t err = s->purge_err;
    if (err != OK)
        s->purge_due = s->host.now.mono;
    s->purge_err = OK;
    return err;
}

bool shard_cannot_go_on(struct shard *s)
{
    struct buf b = {0};
    if (!store_is_damaged(s->store))
        return false;
    if (s->flush_met_damage || !view_is_alone(s->host.coord.view))
        return true;
    if (!s->damage_is_said) {
        buf_printf(&b,
                   "shard %u: its data file is damaged, and some reads fail. No other node has its "
                   "rows: export the readable data now, because the next start sets the file aside",
                   s->id);
        shard_say(s, true, &b);
    }
    s->damage_is_said = true;
    return false;
}

static void answer_purges(struct shard *s, struct message_queue *asks, err_t err)
{
    for (struct message *m; (m = message_pop(asks));)
        message_reply(&s->out, m, err);
}

static void say_rewritten(struct shard *s)
{
    struct buf b = {0};
    uint64_t pages = store_take_rewritten(s->store);
    if (pages == 0)
        return;
    buf_printf(
        &b,
        "shard %u: the disk has lost or damaged %llu pages of its data file. They were still "
        "in memory and have been written again; check the disk",
        s->id, (unsigned long long)pages);
    shard_say(s, true, &b);
}

static void end_purge(struct file_job *j, err_t job_err)
{
    struct shard *s = container_of(j, struct shard, purge);
    s->purge_err = job_err;
    if (job_err == OK && !s->purge_done)
        s->purge_due = next_step_due(s);
    if (job_err != OK || s->purge_done) {
        s->purge_walking = !s->purge_done;
        answer_purges(s, &s->purge_asked, job_err);
        /* Those who wait for the next walk would wait for ever, if this one keeps failing. */
        if (job_err != OK)
            answer_purges(s, &s->purge_asks, job_err);
        /* A damaged page is patched by the next step. */
        if (s->purge_asks.head || (job_err == ERR_CORRUPT && store_has_damaged_page(s->store)))
            s->purge_due = s->host.now.mono;
    }
    /* What failed is tried again by the next walk; jobs has logged why. */
    err_t err = store_purge_end(s->store, s->purge_work);
    (void)err;
    s->purge_work = NULL;
    say_rewritten(s);
    say_patched(s);
    shard_each_part(p, s, flushed) p->calls->flushed(p);
}

void shard_jobs_init(struct shard *s)
{
    static const struct file_job_calls flush = {JOB_CLASS_FLUSH, begin_flush, step_flush, end_flush,
                                                flush_delays_writes};
    static const struct file_job_calls purge = {JOB_CLASS_MAINTENANCE, begin_purge, step_purge,
                                                end_purge, NULL};
    file_scheduler_init(&s->file, s->id, &s->out, s->node);
    file_job_init(&s->flush, &s->file, &flush);
    file_job_init(&s->purge, &s->file, &purge);
    s->walk.whole_us = WALK_S * 1000000ll;
}

void shard_schedule_jobs(struct shard *s)
{
    ask_for_flush(s);
    if (__builtin_expect(s->host.now.mono.us >= s->runs.due.us, 0))
        shard_runs_go_on(s);
    ask_for_purge(s);
    if (__builtin_expect(!list_empty(&s->file.queue), 0))
        file_scheduler_dispatch(&s->file);
    if (s->flush_work)
        follow_flush(s);
}

void shard_end_drain(struct shard *s)
{
    if (s->draining == NULL || !file_scheduler_is_idle(&s->file) || s->log_out ||
        shard_wants_log(s) || !shard_runs_are_idle(s) || !shard_parts_are_idle(s))
        return;
    struct store_stats stats;
    store_stats(s->store, &stats);
    if (stats.memtable_bytes + stats.frozen_bytes > 0 && !log_has_failed(s) &&
        s->flush_retry.us <= s->host.now.mono.us) {
        /* One more flush: what was written after the last freeze. An empty one ends it. */
        s->flush_now = true;
        shard_schedule_jobs(s);
        if (s->flush_work)
            return;
    }
    /* What a flush could not store is left to the log. */
    if (s->flush_retry.us > s->host.now.mono.us)
        s->flush_retry = MONO_NEVER;
    struct message *m = s->draining;
    s->draining = NULL;
    message_reply(&s->out, m, OK);
}

void shard_drain_jobs(struct shard *s)
{
    s->is_drained = true;
    answer_purges(s, &s->purge_asks, ERR_CANCELLED);
    answer_purges(s, &s->purge_asked, ERR_CANCELLED);
    file_job_withdraw(&s->purge);
    shard_runs_drain(s);
}

void shard_drain(struct shard *s, struct message *m)
{
    s->draining = m;
    s->flush_now = true;
    s->flush_retry = s->host.now.mono;
    cold_reads_drain(s);
    shard_drain_jobs(s);
    shard_drain_parts(s);
}
