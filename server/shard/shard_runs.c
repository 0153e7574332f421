/* See shard_runs.h. */
#include "server/shard/shard_priv.h"

#include "server/shard/compaction_history.h"
#include "storage/horizon.h"

#include <stdlib.h>

enum {
    /* Runs also become due by their age, and when another shard ends its sweep. */
    LOOK_US = 100 * 1000,
    IDLE_US = 1000 * 1000, /* while there are no runs */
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
    } * tables;
    size_t tables_count;
    bool has_all_tables, has_all_tokens;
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
        if (t || w->has_all_tables)
            w->tables[i].ticket = store_sweep_ask(s->store, w->has_all_tables ? NULL : t, tokens);
    }
    if (!is_pending(w))
        end_wait(w, OK);
    else if (s->runs.is_drained)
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
    if (s->runs.is_drained) {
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
                             .has_all_tokens = ask->tokens == NULL};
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
    int64_t began_us = s->runs.step.began.us, took_us = s->host.now.mono.us - began_us;
    uint32_t share = shard_job_share(s);
    int64_t rest_us = run_job_is_urgent(j) ? 0 : job_rest_us(took_us, share);
    int64_t charge_us = rest_us > 0 ? (took_us + rest_us) / s->node->merge_threads : 0;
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

/* Returns the merge thread with the fewest jobs, and counts one more for it. */
static uint32_t take_thread(const struct node *n)
{
    uint32_t *jobs = n->job_pace->merge_jobs, best = 0;
    for (uint32_t i = 1; i < n->merge_threads; i++)
        if (__atomic_load_n(&jobs[i], __ATOMIC_RELAXED) <
            __atomic_load_n(&jobs[best], __ATOMIC_RELAXED))
            best = i;
    __atomic_fetch_add(&jobs[best], 1, __ATOMIC_RELAXED);
    return best;
}

static void step_reply(struct sender *sender, struct message *m)
{
    struct shard *s = container_of(sender, struct shard, runs.sender);
    struct run_job *j = s->runs.step.job;
    bool had_turn = run_job_writes_level(j);
    __atomic_fetch_sub(&s->node->job_pace->merge_jobs[s->runs.thread], 1, __ATOMIC_RELAXED);
    if (m->err == OK)
        rest_after(s, j);
    s->runs.step.job = NULL;
    s->file_jobs -= had_turn;
    struct run_result result = store_run_job_end(s->store, j, m->err, s->host.now);
    if (result.table)
        compaction_history_add(s, result.is_sweep ? "Sweep" : "Compaction", result.table,
                               result.input_bytes, result.written_bytes);
    end_waits(s, m->err);
    s->runs.waits_to_retry = m->err != OK;
    /* Other jobs get the turn first: the next one begins in a later turn of the loop. */
    if (!s->runs.is_drained)
        s->runs.due.us = s->host.now.mono.us + (m->err == OK ? had_turn : RETRY_US);
    if (had_turn)
        shard_each_part(p, s, flushed) p->calls->flushed(p);
}

/* A horizon that goes by repair has not passed what is in a run, since repair sweeps first. */
static void tell_horizon(struct shard *s, struct run_job *j)
{
    const struct table *t = run_job_swept_table(j);
    int64_t horizon_s = t ? horizon_by_clock(t, wall_s(s->host.now.wall)) : INT64_MIN;
    if (horizon_s != INT64_MIN && !view_is_only_replica(s->host.coord.view, t->ks))
        run_job_set_others_horizon(j, horizon_s);
}

void shard_runs_go_on(struct shard *s)
{
    struct shard_runs *r = &s->runs;
    struct now now = s->host.now;
    bool is_awaited = any_waits_for_sweep(s), waits;
    bool has_work = is_awaited || store_has_run_work(s->store);
    r->due.us = now.mono.us + (has_work ? LOOK_US : IDLE_US);
    r->waits_for_turn = r->waits_to_retry = false;
    if (r->step.job || !has_work)
        return;
    int64_t until_us = __atomic_load_n(&s->node->job_pace->merges_rest_until_us, __ATOMIC_RELAXED);
    if (!is_awaited && now.mono.us < until_us) {
        r->due.us = until_us < r->due.us ? until_us : r->due.us;
        return;
    }
    r->step.job = store_run_job_begin(s->store, now, !shard_has_job(s), &waits);
    r->waits_for_turn = r->step.job == NULL && waits;
    /* A sweep that cannot begin although the level is free has a run that cannot be opened. */
    end_waits(s, r->step.job || waits ? OK : ERR_IO);
    if (r->step.job == NULL)
        return;
    tell_horizon(s, r->step.job);
    s->file_jobs += run_job_writes_level(r->step.job);
    r->step.began = MONO_NEVER;
    r->thread = take_thread(s->node);
    r->step.head = (struct message){.sender = &r->sender,
                                    .from = s->id,
                                    .to = (uint16_t)(ENDPOINT_MERGES + r->thread),
                                    .verb = VERB_MERGE,
                                    .needs_reply = true};
    message_push(&s->out, &r->step.head);
}

void shard_runs_limit_changed(struct shard *s)
{
    __atomic_store_n(&s->node->job_pace->merges_rest_until_us, 0, __ATOMIC_RELAXED);
}

void shard_runs_init(struct shard *s)
{
    s->runs.sender.reply = step_reply;
    list_init(&s->runs.waits);
}

void shard_runs_drain(struct shard *s)
{
    s->runs.is_drained = true;
    s->runs.due = MONO_NEVER;
    s->runs.waits_for_turn = false;
    end_waits(s, ERR_CANCELLED);
}

bool shard_runs_are_idle(const struct shard *s)
{
    return s->runs.step.job == NULL && list_empty(&s->runs.waits);
}
