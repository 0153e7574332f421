/* See forced_purges.h. */
#include "server/parts/forced_purges.h"

#include "cql/schema/purged.h"
#include "server/shard/admin_purged.h"
#include "server/shard/shard.h"
#include "storage/horizon.h"
#include "storage/jobs/forced_purge.h"

#include <stdlib.h>

/* How often a purge looks whether a repair session or a Paxos floor still holds its token, and how
 * long a task waits for floors. */
enum { HELD_US = 200 * 1000, FLOOR_US_MAX = 300 * 1000 * 1000 };

/* The tokens of one table that this shard is to purge. Tasks run in their order. */
struct task {
    struct list item;
    /* The table as it was when the task was added, and a reference to its schema. A horizon that is
     * recorded later needs a sweep of its own. */
    const struct table *table;
    struct schema *schema;
    struct token_set tokens;
    struct message_admin *asked; /* NULL, or who waits for it */
    struct mono_us added, due;
    bool is_swept;
    struct token done_to;
    struct buf kept;
};

struct forcer {
    struct part part;
    struct shard *shard;
    struct schema *seen; /* a reference */
    struct list tasks;
    /* NULL, or the last task, if it has succeeded with nobody waiting for it. */
    struct task *unreported;
    uint32_t messages_out;
    /* Of the first task. */
    struct sender sender;
    struct message sweep;
    struct file_job job;
    struct forced_job *work;
    bool is_token_done;
};

static struct forcer *of_part(const struct part *p)
{
    return container_of(p, struct forcer, part);
}

/* Returns how far apart clocks are assumed to be. */
static int64_t skew_s(const struct shard *s, const struct table *t)
{
    return view_is_alone(s->host.coord.view) ? 0 : purge_skew_s(t);
}

/* Returns for how long a write may be on its way. */
static int64_t flight_s(const struct shard *s)
{
    return (s->host.limits->write_timeout_us + 999999) / 1000000;
}

static size_t tokens_count(const struct message_admin *m)
{
    return json_array_size(json_object_get(m->args, "tokens"));
}

static struct token token_at(const struct message_admin *m, size_t i)
{
    return (struct token){
        json_integer_value(json_array_get(json_object_get(m->args, "tokens"), i))};
}

/* --- Recording -------------------------------------------------------------------------------- */

/* It lives in the arena of the question. */
struct recording {
    struct sender sender;
    struct forcer *forcer;
    struct message_admin *asked;
    struct forced_change forced;
    struct message_change change;
};

static err_t check_table(const struct view *v, const struct table *t, struct fail *fail)
{
    if (!table_traits(t)->takes_forced_purges)
        return fail_set(fail, ERR_INVALID, "forcecompact works only on tables that clients write");
    if (table_never_purges(t))
        return fail_set(fail, ERR_INVALID, "The table's tombstone_gc is disabled");
    if (v->has_down)
        return fail_set(fail, ERR_UNAVAILABLE,
                        "forcecompact needs all nodes to be up, because one that is down may hold "
                        "hints for these partitions: see nodetool status");
    if (view_is_copying(v, t->ks) || v->changes.time_is_unsure)
        return fail_set(fail, ERR_UNAVAILABLE,
                        "No tombstones are purged while replicas change, or before this node has "
                        "compared its clock with the others");
    return OK;
}

static bool needs_repair(const struct view *v, const struct table *t)
{
    struct replicas all;
    replicas_in(v, t->ks, TOKEN_MAX, &all);
    return all.count > 1;
}

/* Every write from before the fence had reached a replica when the repair began. A tombstone from
 * before the horizon covers no later write. */
static err_t plan_purge(const struct shard *s, const struct table *t, struct token token,
                        bool is_check, struct forced_purge *out, struct fail *fail)
{
    const struct view *v = s->host.coord.view;
    int64_t now_s = wall_s(s->host.now.wall), frozen_s = now_s;
    struct replicas all;
    replicas_in(v, t->ks, token, &all);
    if (!replicas_have(&all, v->self))
        return fail_set(fail, ERR_INVALID,
                        "This node is not a replica of the partition with token %lld: run the "
                        "command on a node that nodetool getendpoints names",
                        (long long)token.value);
    if (all.count > 1 && !is_check)
        frozen_s = horizon_repaired_s(s->horizons, t, token_before(token), token);
    if (frozen_s == INT64_MIN)
        return fail_set(fail, ERR_INVALID, "Token %lld has not been repaired with all replicas",
                        (long long)token.value);
    int64_t fence_s = (frozen_s < now_s ? frozen_s : now_s) - skew_s(s, t) - flight_s(s);
    *out = (struct forced_purge){token.value, fence_s - skew_s(s, t), fence_s};
    return OK;
}

static void recorded(struct sender *sender, struct message *m)
{
    struct recording *x = container_of(sender, struct recording, sender);
    x->forcer->messages_out--;
    x->asked->fail = x->change.fail;
    message_reply(&x->forcer->shard->out, &x->asked->head, m->err);
}

static err_t record(struct forcer *f, struct message_admin *m, const struct table *t)
{
    struct shard *s = f->shard;
    const struct view *v = s->host.coord.view;
    struct forced_purge *purges = arena_array(&m->arena, struct forced_purge, tokens_count(m));
    bool is_check = json_is_true(json_object_get(m->args, "check"));
    TRY(check_table(v, t, &m->fail));
    for (size_t i = 0; i < tokens_count(m); i++)
        TRY(plan_purge(s, t, token_at(m, i), is_check, &purges[i], &m->fail));
    struct forced_change change = {t->id, purges, tokens_count(m)};
    if (is_check) {
        TRY(table_check_forced(t, &change, s->host.now.wall, &m->fail));
        json_int_t wait_s = wall_s(s->host.now.wall) + 1 - purges[0].horizon_s;
        m->result = json_pack("{s:I,s:b}", "wait_s", wait_s, "needs_repair", needs_repair(v, t));
        message_reply(&s->out, &m->head, OK);
        return OK;
    }
    struct recording *x = arena_new(&m->arena, struct recording);
    *x = (struct recording){{recorded}, f, m, .forced = change};
    x->change = shard_own_change(s, &x->sender, &m->arena);
    x->change.forced = &x->forced;
    f->messages_out++;
    message_push(&s->out, &x->change.head);
    return OK;
}

/* --- Purging ---------------------------------------------------------------------------------- */

static struct task *first_task(const struct forcer *f)
{
    return list_empty(&f->tasks) ? NULL : container_of(f->tasks.next, struct task, item);
}

static void include_if_own(const struct shard *s, const struct table *t, struct token token,
                           struct token_set *set)
{
    struct replicas all;
    replicas_of(&s->host.coord, t->ks, token, &all);
    if (token.value > INT64_MIN && replicas_have(&all, all.view->self) &&
        topology_shard(s->host.topology, token) == s->id)
        token_set_include(set, token_before(token), token);
}

/* Takes over the tokens. */
static struct task *add_task(struct forcer *f, const struct table *t, struct token_set tokens,
                             int64_t wait_s)
{
    struct task *x = xmalloc(sizeof *x);
    *x = (struct task){.table = t,
                       .schema = schema_ref(f->shard->host.coord.view->schema),
                       .tokens = tokens,
                       .added = f->shard->host.now.mono,
                       .due = {f->shard->host.now.mono.us + wait_s * 1000000},
                       .done_to = TOKEN_MIN};
    list_push_back(&f->tasks, &x->item);
    return x;
}

static void free_task(struct task *x)
{
    if (x == NULL)
        return;
    schema_unref(x->schema);
    token_set_free(&x->tokens);
    buf_free(&x->kept);
    free(x);
}

static void end_task(struct forcer *f, err_t err)
{
    struct task *x = first_task(f);
    if (x->asked) {
        x->asked->result = admin_purged_json(f->shard, buf_bytes(&x->kept));
        message_reply(&f->shard->out, &x->asked->head, err);
    }
    forced_job_free(f->work);
    f->work = NULL;
    list_remove(&x->item);
    free_task(f->unreported);
    f->unreported = err == OK && x->asked == NULL ? x : NULL;
    if (f->unreported == NULL)
        free_task(x);
}

/* True if the task `done` has had the same tokens and horizons. */
static bool repeats(const struct task *x, const struct task *done)
{
    return done && done->table == x->table && done->tokens.count == x->tokens.count &&
           memcmp(done->tokens.spans, x->tokens.spans, x->tokens.count * sizeof *x->tokens.spans) ==
               0;
}

static bool next_token(const struct task *x, struct token after, struct token *out)
{
    struct token_span span;
    if (!token_set_next(&x->tokens, after, &span))
        return false;
    out->value = span.after.value + 1;
    return true;
}

static void step_ended(struct forcer *f, err_t err)
{
    if (err != OK)
        end_task(f, err);
    else
        first_task(f)->due = f->shard->host.now.mono;
}

static void swept(struct sender *sender, struct message *m)
{
    step_ended(container_of(sender, struct forcer, sender), m->err);
}

static bool begin_turn(struct file_job *j)
{
    struct forcer *f = container_of(j, struct forcer, job);
    forced_job_begin(f->work, wall_s(f->shard->host.now.wall));
    file_job_send(j, shard_pass_share(f->shard));
    return true;
}

static err_t take_step(struct file_job *j, int64_t budget_us, bool *done, struct fail *fail)
{
    struct forcer *f = container_of(j, struct forcer, job);
    *done = true;
    return forced_job_step(f->work, budget_us, &f->is_token_done, fail);
}

static void end_turn(struct file_job *j, err_t err)
{
    struct forcer *f = container_of(j, struct forcer, job);
    err_t end_err = forced_job_end(f->work);
    shard_each_part(p, f->shard, flushed) p->calls->flushed(p);
    if (f->is_token_done) {
        next_token(first_task(f), first_task(f)->done_to, &first_task(f)->done_to);
        forced_job_free(f->work);
        f->work = NULL;
    }
    step_ended(f, err != OK ? err : end_err);
}

/* While a sweep or a turn is under way, the task is due never. */
static struct mono_us deadline(const struct part *p)
{
    const struct shard *s = of_part(p)->shard;
    const struct task *x = first_task(of_part(p));
    return x == NULL                                     ? MONO_NEVER
           : s->is_drained && x->due.us != MONO_NEVER.us ? s->host.now.mono
                                                         : x->due;
}

/* server/repairer/paxos_cleanup.h raises the floors, unless a replica is down or changes. */
static bool waits_for_floor(const struct shard *s, const struct task *x)
{
    const struct view *v = s->host.coord.view;
    struct token token = TOKEN_MIN;
    if (x->is_swept || v->has_down || view_is_copying(v, x->table->ks) ||
        s->host.now.mono.us > x->added.us + FLOOR_US_MAX)
        return false;
    while (next_token(x, token, &token))
        if (horizon_forced_waits(s->horizons, x->table, token, wall_s(s->host.now.wall)))
            return true;
    return false;
}

static void tick(struct part *p)
{
    struct forcer *f = of_part(p);
    struct shard *s = f->shard;
    struct task *x = first_task(f);
    struct token token;
    if (deadline(p).us > s->host.now.mono.us)
        return;
    const struct table *t = schema_table_by_id(s->host.schema, &x->table->id);
    x->due = MONO_NEVER;
    if (s->is_drained || t == NULL || !next_token(x, x->done_to, &token)) {
        end_task(f, s->is_drained ? ERR_CANCELLED : OK);
    } else if (repeats(x, f->unreported)) {
        buf_put_bytes(&x->kept, buf_bytes(&f->unreported->kept));
        end_task(f, OK);
    } else if (waits_for_floor(s, x)) {
        x->due.us = s->host.now.mono.us + HELD_US;
    } else if (!x->is_swept) {
        x->is_swept = s->flush_now = true;
        f->sweep = (struct message){.sender = &f->sender,
                                    .from = s->id,
                                    .to = s->id,
                                    .verb = VERB_FLUSH,
                                    .needs_reply = true};
        shard_sweep(s, &f->sweep,
                    &(struct sweep_ask){.tables = &t->id, .tables_count = 1, .tokens = &x->tokens});
    } else if (horizon_is_held(s->horizons, t, token)) {
        x->due.us = s->host.now.mono.us + HELD_US;
    } else {
        if (f->work == NULL)
            f->work = forced_job_new(s->store, &t->id, token,
                                     table_forced_purge(x->table, token.value).horizon_s, &x->kept);
        file_job_ask(&f->job, false);
    }
}

/* --- The part --------------------------------------------------------------------------------- */

static void view_changed(struct part *p)
{
    struct forcer *f = of_part(p);
    struct schema *now = f->shard->host.coord.view->schema;
    struct schema_changes c = schema_changes(f->seen, now);
    const struct table *was, *is;
    while (now->marks & SCHEMA_HAS_FORCED_PURGES && schema_next_change(&c, &was, &is)) {
        struct token_set tokens = {0};
        for (size_t i = 0; was && is && i < table_forced_count(is); i++) {
            struct forced_purge x = table_forced_at(is, i);
            if (x.horizon_s > table_forced_purge(was, x.token).horizon_s)
                include_if_own(f->shard, is, (struct token){x.token}, &tokens);
        }
        if (tokens.count)
            add_task(f, is, tokens,
                     skew_s(f->shard, is) ? f->shard->host.limits->read_timeout_us / 1000000 : 0);
    }
    schema_ref(now);
    schema_unref(f->seen);
    f->seen = now;
}

/* The task runs behind the one that the schema change has started, and takes its result. It purges
 * by itself if there is none, as after a restart. */
static err_t purge_for(struct forcer *f, struct message_admin *m, const struct table *t)
{
    struct token_set tokens = {0};
    for (size_t i = 0; i < tokens_count(m); i++)
        include_if_own(f->shard, t, token_at(m, i), &tokens);
    add_task(f, t, tokens, 0)->asked = m;
    return OK;
}

static err_t tell_progress(struct forcer *f, struct message_admin *m, const struct table *t)
{
    struct store_table_stats stats;
    json_int_t left = 0, waits = 0;
    list_for_each(it, &f->tasks)
    {
        const struct task *x = container_of(it, struct task, item);
        if (left || !uuid_equal(&x->table->id, &t->id))
            continue;
        for (struct token token = x->done_to; next_token(x, token, &token);)
            left++;
        waits = waits_for_floor(f->shard, x);
    }
    store_table_stats(f->shard->store, t, &stats);
    m->result = json_pack("{s:I,s:I,s:I}", "partitions_left", left, "waiting_for_paxos", waits,
                          "purged", (json_int_t)stats.atoms_purged);
    message_reply(&f->shard->out, &m->head, OK);
    return OK;
}

static bool admin(struct part *p, struct message_admin *m)
{
    struct shard *s = of_part(p)->shard;
    if (m->call != ADMIN_FORCED_RECORD && m->call != ADMIN_FORCED_PURGE &&
        m->call != ADMIN_FORCED_PROGRESS)
        return false;
    const struct table *t = admin_find_table(s->host.coord.view->schema, text_at(m->args, "table"));
    err_t err = s->is_drained ? fail_set(&m->fail, ERR_UNAVAILABLE, "This node is drained")
                : t == NULL   ? fail_set(&m->fail, ERR_NOT_FOUND, "Unknown table: %s",
                                         text_at(m->args, "table"))
                              : (m->call == ADMIN_FORCED_RECORD  ? record
                                 : m->call == ADMIN_FORCED_PURGE ? purge_for
                                                                 : tell_progress)(of_part(p), m, t);
    if (err != OK)
        message_reply(&s->out, &m->head, err);
    return true;
}

static bool is_idle(const struct part *p)
{
    return of_part(p)->messages_out == 0 && first_task(of_part(p)) == NULL;
}

static void free_part(struct part *p)
{
    while (first_task(of_part(p)))
        end_task(of_part(p), ERR_CANCELLED);
    free_task(of_part(p)->unreported);
    schema_unref(of_part(p)->seen);
    free(of_part(p));
}

void forced_purges_new(struct shard *s)
{
    static const struct part_calls calls = {.admin = admin,
                                            .view_changed = view_changed,
                                            .tick = tick,
                                            .deadline = deadline,
                                            .is_idle = is_idle,
                                            .free = free_part};
    static const struct file_job_calls job = {JOB_CLASS_MAINTENANCE, begin_turn, take_step,
                                              end_turn, NULL};
    struct forcer *f = xmalloc(sizeof *f);
    *f = (struct forcer){.part = {&calls},
                         .shard = s,
                         .seen = schema_ref(s->host.coord.view->schema),
                         .sender = {swept}};
    list_init(&f->tasks);
    file_job_init(&f->job, &s->file, &job);
    shard_add_part(s, &f->part);
}
