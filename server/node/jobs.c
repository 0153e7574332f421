/* See jobs.h. */
#include "server/node/jobs.h"

#include "server/shard/node.h"
#include "storage/jobs/copy_job.h"
#include "storage/jobs/emptying.h"
#include "storage/runs/runs.h"

enum {
    FLUSH_BUDGET_US = 32 * 1000,
    STEP_BUDGET_US = 4 * 1000, /* of what else there is, unless something is urgent */
    REST_MAX_US = 100 * 1000,
    COPY_BYTES = 1 << 20, /* of a step */
};

void jobs_init(struct jobs *j)
{
    *j = (struct jobs){.began = MONO_NEVER};
    arena_init(&j->arena, 0);
    j->fail.arena = &j->arena;
}

void jobs_free(struct jobs *j)
{
    for (struct message *m; (m = message_pop(&j->syncs));)
        message_free(m);
    arena_free(&j->arena);
}

void jobs_message(struct jobs *j, struct message *m)
{
    if (m->verb == VERB_LOG_SYNC) {
        message_push(&j->syncs, m);
        return;
    }
    ensure(m->verb == VERB_FLUSH || m->verb == VERB_PURGE || m->verb == VERB_CHECK ||
           m->verb == VERB_COPY || m->verb == VERB_MERGE);
    message_push(m->verb == VERB_FLUSH ? &j->flushes : &j->others, m);
}

static bool is_urgent(const struct message *m)
{
    if (m->verb == VERB_MERGE) /* shards rest between their slices, without the level's turn */
        return true;
    if (m->verb != VERB_FLUSH)
        return m->verb == VERB_PURGE && container_of(m, const struct message_purge, head)->urgent;
    const struct message_flush *f = container_of(m, const struct message_flush, head);
    return __atomic_load_n(&f->urgent, __ATOMIC_RELAXED) || flush_job_is_urgent(f->job);
}

static bool has_urgent(const struct message_queue *q)
{
    for (const struct message *m = q->head; m; m = m->next)
        if (is_urgent(m))
            return true;
    return false;
}

static bool any_is_urgent(const struct jobs *j)
{
    return has_urgent(&j->flushes) || has_urgent(&j->others);
}

static bool is_idle(const struct jobs *j)
{
    return j->flushes.head == NULL && j->others.head == NULL;
}

static bool holds_up_flush(const struct message *m)
{
    return m->verb == VERB_MERGE &&
           run_job_holds_up_flush(container_of(m, const struct message_merge, head)->job);
}

/* All shards sweep at once for a repair or a snapshot. A flush, and with it all writes of the node,
 * must not wait for a job of each. */
static void prefer_what_holds_up_flush(struct message_queue *q)
{
    struct message_queue all = *q;
    *q = (struct message_queue){0};
    for (struct message *m; (m = message_pop(&all));)
        if (holds_up_flush(m))
            message_push_first(q, m);
        else
            message_push(q, m);
}

static struct message *take_next(struct jobs *j)
{
    prefer_what_holds_up_flush(&j->others);
    j->flushed = j->flushes.head && !(j->flushed && j->others.head);
    return message_pop(j->flushed ? &j->flushes : &j->others);
}

static uint32_t share_of(const struct message *m)
{
    switch (m->verb) {
    case VERB_FLUSH: return container_of(m, const struct message_flush, head)->share;
    case VERB_PURGE: return container_of(m, const struct message_purge, head)->share;
    case VERB_COPY:
        return __atomic_load_n(&container_of(m, const struct message_copy, head)->share,
                               __ATOMIC_RELAXED);
    default: return JOB_SHARE_HALF;
    }
}

/* The step that began is over. */
static void rest_after_step(struct jobs *j, struct mono_us now)
{
    if (j->began.us == MONO_NEVER.us)
        return;
    int64_t rest_us = job_rest_us(now.us - j->began.us, j->share);
    j->rest.us = now.us + (rest_us < REST_MAX_US ? rest_us : REST_MAX_US);
    j->began = MONO_NEVER;
}

/* What fails is told to who wanted the copy; the level is as it was. */
static err_t copy_some(struct message_copy *m, bool *done)
{
    if (m->job == NULL) {
        *done = store_shed_step(m->store);
        return OK;
    }
    if (__atomic_load_n(&m->given_up, __ATOMIC_RELAXED))
        return ERR_CANCELLED;
    return copy_job_step(m->job, COPY_BYTES, done, m->fail);
}

static err_t step(struct jobs *j, struct message *m, int64_t budget_us, bool *done)
{
    switch (m->verb) {
    case VERB_FLUSH:
        return flush_job_step(container_of(m, struct message_flush, head)->job, budget_us, done,
                              &j->fail);
    case VERB_CHECK:
        return check_job_step(container_of(m, struct message_check, head)->job, budget_us, done,
                              &j->fail);
    case VERB_COPY: return copy_some(container_of(m, struct message_copy, head), done);
    case VERB_MERGE: {
        struct message_merge *x = container_of(m, struct message_merge, head);
        x->began = x->began.us == MONO_NEVER.us ? j->began : x->began;
        return run_job_step(x->job, budget_us, done, &j->fail);
    }
    default: {
        struct message_purge *p = container_of(m, struct message_purge, head);
        return p->emptying ? emptying_step(p->emptying, budget_us, done, &j->fail)
                           : purge_job_step(p->job, budget_us, done, &j->fail);
    }
    }
}

/* A purge walk keeps flushes of its shard waiting: it gets one step at a time, where it can go on
 * from there. */
static bool ends_turn(const struct message *m)
{
    if (m->verb != VERB_PURGE)
        return false;
    const struct message_purge *p = container_of(m, const struct message_purge, head);
    return p->emptying || !purge_job_keeps_turn(p->job);
}

static void serve_log(struct jobs *j, struct message *m)
{
    const struct message_sync *s = container_of(m, struct message_sync, head);
    if (s->sync)
        commitlog_sync_run(s->sync);
    else
        commitlog_next_run(s->next);
    message_reply(&j->out, m, OK);
}

bool jobs_step(struct jobs *j, struct now now)
{
    arena_reset(&j->arena);
    j->fail = (struct fail){.arena = &j->arena};
    if (j->syncs.head) {
        serve_log(j, message_pop(&j->syncs));
        return true;
    }
    rest_after_step(j, now.mono);
    if (is_idle(j))
        return false;
    bool urgent = any_is_urgent(j);
    if (now.mono.us < j->rest.us && !urgent)
        return false;
    j->began = now.mono;
    struct message *m = take_next(j);
    j->share = share_of(m);
    int64_t budget_us = urgent || m->verb == VERB_FLUSH ? FLUSH_BUDGET_US : STEP_BUDGET_US;
    bool done = false;
    err_t err = step(j, m, budget_us, &done);
    if (err == ERR_IO && m->verb != VERB_COPY)
        j->failed = err;
    if (err != OK || done || ends_turn(m)) {
        if (m->verb == VERB_PURGE)
            container_of(m, struct message_purge, head)->done = done;
        message_reply(&j->out, m, err);
    } else if (m->verb == VERB_FLUSH) {
        message_push_first(&j->flushes, m);
    } else if (m->verb == VERB_MERGE) { /* it may keep a flush waiting */
        message_push_first(&j->others, m);
    } else {
        message_push(&j->others, m);
    }
    return true;
}

struct mono_us jobs_deadline(const struct jobs *j)
{
    /* The next call takes the time of the last step, which must not include idle time. */
    if (j->syncs.head || any_is_urgent(j) || j->began.us != MONO_NEVER.us)
        return (struct mono_us){0};
    return is_idle(j) ? MONO_NEVER : j->rest;
}
