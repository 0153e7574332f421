/* See shard_runs.h. */
#include "server/shard/shard_priv.h"

#include "server/shard/compaction_history.h"
#include "storage/horizon.h"

#include <stdlib.h>

enum {
    /* Runs also become due by their age, and when another shard ends its sweep. */
    LOOK_US = 100 * 1000,
    IDLE_US = 1000 * 1000, /* while there are no runs */
    COPY_US = 10 * 1000,   /* while a sweep waits for a copy of the file to catch up */
    RETRY_US = 1000 * 1000,
    REST_US_MAX = 60 * 1000 * 1000,
};

struct sweep_wait {
    struct list item;
    struct shard *shard;
    struct message *asker;
    struct sender sender;
    struct message flush;
    bool is_flushing;
    struct token_set tokens;
    /* A ticket for each table; 0 if it has nothing to sweep. */
    struct swept_table {
        struct uuid id;
        uint64_t ticket;
    } *tables;
    size_t tables_count;
    bool has_all_tables, has_all_tokens;
    bool only_sums, sums_again, has_session;
    struct uuid session;
};

/* --- Requests that wait ----------------------------------------------------------------------- */

static bool is_pending(const struct sweep_wait *w)
{
    for (size_t i = 0; i < w->tables_count; i++)
        if (w->tables[i].ticket && store_sweep_is_pending(w->shard->store, w->tables[i].ticket))
            return true;
    return false;
}

static void end_wait(struct sweep_wait *w, err_t err)
{
    for (size_t i = 0; i < w->tables_count; i++)
        if (w->tables[i].ticket)
            store_sweep_cancel(w->shard->store, w->tables[i].ticket);
    message_reply(&w->shard->out, w->asker, err);
    list_remove(&w->item);
    token_set_free(&w->tokens);
    free(w->tables);
    free(w);
}

/* Answers the requests whose sweeps have ended, and after an error all that wait for a sweep. */
static void end_waits(struct shard *s, err_t err)
{
    list_for_each_safe(at, next, &s->runs.waits)
    {
        struct sweep_wait *w = container_of(at, struct sweep_wait, item);
        bool has_ended = !is_pending(w);
        if (!w->is_flushing && (has_ended || err != OK))
            end_wait(w, has_ended ? OK : err);
    }
}

static bool any_waits_for_sweep(const struct shard *s)
{
    list_for_each(at, &s->runs.waits)
    {
        if (!container_of(at, struct sweep_wait, item)->is_flushing)
            return true;
    }
    return false;
}

static void begin_sweeps(struct sweep_wait *w)
{
    struct shard *s = w->shard;
    const struct token_set *tokens = w->has_all_tokens ? NULL : &w->tokens;
    w->is_flushing = false;
    for (size_t i = 0; i < w->tables_count; i++) {
        const struct table *t = schema_table_by_id(s->host.schema, &w->tables[i].id);
        if (t && w->only_sums)
            w->tables[i].ticket = store_sums_ask(
                s->store, t, tokens, w->has_session ? &w->session : NULL, w->sums_again);
        else if (t || w->has_all_tables)
            w->tables[i].ticket = store_sweep_ask(s->store, w->has_all_tables ? NULL : t, tokens);
    }
    if (!is_pending(w))
        end_wait(w, OK);
    else if (s->is_drained)
        end_wait(w, ERR_CANCELLED);
    else
        s->runs.due = s->host.now.mono;
}

static void flush_reply(struct sender *sender, struct message *m)
{
    struct sweep_wait *w = container_of(sender, struct sweep_wait, sender);
    if (m->err == OK)
        begin_sweeps(w);
    else
        end_wait(w, m->err);
}

void shard_sweep(struct shard *s, struct message *m, const struct sweep_ask *ask)
{
    if (s->is_drained) {
        message_reply(&s->out, m, ERR_CANCELLED);
        return;
    }
    struct sweep_wait *w = xmalloc(sizeof *w);
    size_t count = ask->tables ? ask->tables_count : 1;
    *w = (struct sweep_wait){.shard = s,
                             .asker = m,
                             .sender.reply = flush_reply,
                             .flush = {.sender = &w->sender,
                                       .from = s->id,
                                       .to = s->id,
                                       .verb = VERB_FLUSH,
                                       .needs_reply = true},
                             .is_flushing = true,
                             .tokens = token_set_copy(ask->tokens),
                             .tables = xcalloc(count + 1, sizeof *w->tables),
                             .tables_count = count,
                             .has_all_tables = ask->tables == NULL,
                             .has_all_tokens = ask->tokens == NULL,
                             .only_sums = ask->only_sums,
                             .sums_again = ask->sums_again,
                             .has_session = ask->session != NULL,
                             .session = ask->session ? *ask->session : (struct uuid){{0}}};
    if (ask->session)
        store_runs_pin(s->store, ask->session);
    for (size_t i = 0; ask->tables && i < count; i++)
        w->tables[i].id = ask->tables[i];
    list_push_back(&s->runs.waits, &w->item);
    if (ask->skips_flush)
        begin_sweeps(w);
    else
        shard_flush(s, &w->flush);
}

/* --- Jobs ------------------------------------------------------------------------------------- */

/* Delays the next job of every shard of the node. Each job is charged for its time, and unless it
 * is urgent, for the rest that the node's pace asks for; the merge threads share that charge.
 * compaction_throughput may charge more. */
static void rest_after(struct shard *s, const struct run_job *j)
{
    int64_t began_us = s->runs.job.began.us, took_us = s->host.now.mono.us - began_us;
    uint32_t share = shard_job_share(s);
    int64_t rest_us = run_job_is_urgent(j) ? 0 : job_rest_us(took_us, share);
    int64_t charge_us = rest_us > 0 ? (took_us + rest_us) / s->node->job_threads.merge : 0;
    if (s->compaction_bytes_per_s > 0) {
        double limit_us = 1e6 * (double)run_job_read_bytes(j) / (double)s->compaction_bytes_per_s;
        int64_t owed_us = limit_us < REST_US_MAX ? (int64_t)limit_us : REST_US_MAX;
        charge_us = owed_us > charge_us ? owed_us : charge_us;
    }
    if (charge_us <= 0 || any_waits_for_sweep(s))
        return;
    int64_t *until_us = &s->node->job_pace->merges_rest_until_us;
    int64_t was_us = __atomic_load_n(until_us, __ATOMIC_RELAXED);
    while (!__atomic_compare_exchange_n(until_us, &was_us,
                                        (was_us > began_us ? was_us : began_us) + charge_us, true,
                                        __ATOMIC_RELAXED, __ATOMIC_RELAXED))
        ;
}

static err_t step(struct file_job *job, int64_t budget_us, bool *done, struct fail *fail)
{
    return run_job_step(container_of(job, struct shard_runs, job)->slice, budget_us, done, fail);
}

static bool delays_writes(const struct file_job *job)
{
    return run_job_holds_up_flush(container_of(job, const struct shard_runs, job)->slice);
}

void shard_runs_look(struct shard *s)
{
    if (!s->is_drained && !s->runs.waits_to_retry)
        s->runs.due = s->host.now.mono;
}

static void end(struct file_job *job, err_t err)
{
    struct shard *s = container_of(job, struct shard, runs.job);
    struct run_job *j = s->runs.slice;
    if (err == OK)
        rest_after(s, j);
    s->runs.slice = NULL;
    struct run_result result = store_run_job_end(s->store, j, err, s->host.now);
    if (result.table)
        compaction_history_add(s, result.is_sweep ? "Sweep" : "Compaction", result.table,
                               result.input_bytes, result.written_bytes);
    end_waits(s, err);
    s->runs.waits_to_retry = err != OK;
    if (!s->is_drained)
        s->runs.due.us = s->host.now.mono.us + (err == OK ? 0 : RETRY_US);
    if (file_job_is_writer(job))
        shard_each_part(p, s, flushed) p->calls->flushed(p);
}

/* Sends the next slice. Returns true if there is none, because the next one must write the level
 * and cannot now. */
static bool send_slice(struct shard *s)
{
    struct shard_runs *r = &s->runs;
    bool waits;
    r->slice = store_run_job_begin(s->store, s->host.now, file_job_is_writer(&r->job), &waits);
    /* A sweep that cannot begin although the level is free has a run that cannot be opened. */
    end_waits(s, r->slice || waits ? OK : ERR_IO);
    if (r->slice == NULL)
        return waits;
    file_job_set_urgent(&r->job, true); /* it rests between slices instead, without the file */
    file_job_send(&r->job, JOB_SHARE_HALF);
    return false;
}

static bool begin(struct file_job *job)
{
    struct shard *s = container_of(job, struct shard, runs.job);
    if (send_slice(s))
        s->runs.due.us = s->host.now.mono.us + COPY_US;
    return s->runs.slice && run_job_writes_level(s->runs.slice);
}

void shard_runs_go_on(struct shard *s)
{
    struct shard_runs *r = &s->runs;
    struct now now = s->host.now;
    bool is_awaited = any_waits_for_sweep(s);
    bool has_work = is_awaited || store_has_run_work(s->store);
    r->due.us = now.mono.us + (has_work ? LOOK_US : IDLE_US);
    r->waits_to_retry = false;
    store_runs_tell_others(s->store, wall_s(now.wall), view_is_only_replica, s->host.coord.view);
    if (r->slice || !has_work)
        return;
    int64_t until_us = __atomic_load_n(&s->node->job_pace->merges_rest_until_us, __ATOMIC_RELAXED);
    if (!is_awaited && now.mono.us < until_us) {
        r->due.us = until_us < r->due.us ? until_us : r->due.us;
        return;
    }
    /* While another job has the file, a compaction of runs can go on without it. It leaves the
     * queue, so that the file is not kept free for it. That delays a sweep by one compaction at
     * most: its last slice needs the file too, and the store then lets the sweep go first. */
    if (s->file.writer == NULL || send_slice(s))
        file_job_ask(&r->job, false);
    else
        file_job_withdraw(&r->job);
}

void shard_runs_limit_changed(struct shard *s)
{
    __atomic_store_n(&s->node->job_pace->merges_rest_until_us, 0, __ATOMIC_RELAXED);
}

void shard_runs_init(struct shard *s)
{
    static const struct file_job_calls calls = {JOB_CLASS_MERGE, begin, step, end, delays_writes};
    file_job_init(&s->runs.job, &s->file, &calls);
    list_init(&s->runs.waits);
}

void shard_runs_drain(struct shard *s)
{
    s->runs.due = MONO_NEVER;
    file_job_withdraw(&s->runs.job);
    end_waits(s, ERR_CANCELLED);
}

bool shard_runs_are_idle(const struct shard *s)
{
    return s->runs.slice == NULL && list_empty(&s->runs.waits);
}
