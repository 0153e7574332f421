/* See rebuild.h. */
#include "server/repairer/rebuild.h"

#include "cql/schema/rounds.h"
#include "cql/types/value.h"
#include "server/coord/replicas.h"
#include "server/parts/counters.h"
#include "server/repairer/auto_repair.h"
#include "server/repairer/repairer.h"
#include "server/shard/admin_metrics.h"
#include "server/shard/shard.h"
#include "storage/horizon.h"
#include "storage/runs/runs.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    AGAIN_US = 1000 * 1000,          /* after a round that left something, doubled each time … */
    AGAIN_US_MAX = 60 * 1000 * 1000, /* … up to this */
};

/* --- A shard's side --------------------------------------------------------------------------- */

/* True if every range of it was repaired since the file was set aside, and since its table's holes
 * were made. */
static bool is_back(const struct shard *s, const struct auto_repair_unit *u)
{
    const struct table *t = schema_table_by_id(s->host.schema, &u->table_id);
    for (size_t i = 0; t && i < u->ranges_count; i++) {
        struct repair_range x = u->ranges[i];
        if (store_has_holes(s->store, t) && !store_is_refilled(s->store, t, x.after, x.to))
            return false;
        if (!store_is_rebuilding(s->store))
            continue;
        /* A repair of the whole keyspace leaves out a table of rounds while it is reserved. */
        if ((table_is_rounds(t)
                 ? horizon_frozen_s(s->horizons, &t->id, x.after, x.to)
                 : horizon_repaired_s(s->horizons, t, x.after, x.to)) <= store_damaged_s(s->store))
            return false;
    }
    return true;
}

/* Of the tables of which nobody else has all: those that were there when the file was set aside.
 * History and traces are no loss that anybody need decide about, and nothing is kept in
 * system_auth. */
static size_t lost_tables(const struct shard *s, const struct message_rebuild *m,
                          const struct table **out)
{
    size_t count = 0;
    for (size_t i = 0; i < m->alone_count; i++) {
        const struct table *t = m->alone[i];
        bool is_newer =
            (t->id.b[6] & 0xf0) == 0x10 && /* a time UUID */
            uuid_time_ms(bytes_of(t->id.b, sizeof t->id.b)) / 1000 > store_damaged_s(s->store);
        if (!t->ks->is_system && !table_is_reserved(t) && !is_newer)
            out[count++] = t;
    }
    return count;
}

static void say_rebuilt(struct shard *s, const struct table *const *lost, size_t count)
{
    struct buf b = {0};
    buf_printf(&b,
               "shard %u: the data of its damaged file has been rebuilt from other replicas; it "
               "answers reads again",
               s->id);
    shard_say(s, false, &b);
    if (count == 0)
        return;
    buf_printf(&b, "shard %u: no other node has a replica of all of", s->id);
    for (size_t i = 0; i < count; i++)
        buf_printf(&b, "%s %.*s.%.*s", i ? "," : "", BYTES_FMT(lost[i]->keyspace),
                   BYTES_FMT(lost[i]->name));
    buf_put_str(
        &b, ": the rows that the damaged file held cannot be rebuilt. Reads of them fail in this "
            "shard until a snapshot is restored or the loss is accepted (nodetool acceptloss)");
    shard_say(s, true, &b);
}

/* Nothing is missing any more. */
static err_t end_rebuild(struct shard *s, const struct message_rebuild *m)
{
    const struct table **lost = xmalloc((m->alone_count + 1) * sizeof *lost);
    size_t count = lost_tables(s, m, lost);
    err_t err = store_rebuilt(s->store, lost, count);
    if (err == OK)
        say_rebuilt(s, lost, count);
    free(lost);
    return err;
}

static bool is_among(const struct table *const *tables, size_t count, const struct table *t)
{
    while (count && tables[count - 1] != t)
        count--;
    return count > 0;
}

/* Returns the table of a unit if it has holes, and was repaired with other replicas throughout. */
static const struct table *refilled_table(const struct shard *s, const struct message_rebuild *m,
                                          size_t unit)
{
    const struct table *t = schema_table_by_id(s->host.schema, &m->units[unit].table_id);
    if (t == NULL || !store_has_holes(s->store, t) || is_among(m->alone, m->alone_count, t))
        return NULL;
    for (size_t i = 0; i < m->units_count; i++)
        if (m->missing[i] && uuid_equal(&m->units[i].table_id, &t->id))
            return NULL;
    return t;
}

static err_t close_holes(struct shard *s, const struct message_rebuild *m)
{
    for (size_t i = 0; i < m->units_count; i++) {
        const struct table *t = refilled_table(s, m, i);
        if (t == NULL)
            continue;
        struct buf b = {0};
        TRY(counters_close_holes(s, t));
        buf_printf(&b, "shard %u: the damaged rows of %.*s.%.*s were restored from other replicas",
                   s->id, BYTES_FMT(t->keyspace), BYTES_FMT(t->name));
        shard_say(s, false, &b);
    }
    return OK;
}

/* Fills in the reply. Returns true if the shard is rebuilding and has got back everything, or one
 * table: another one may be waiting for the operator. */
static bool survey(const struct shard *s, struct message_rebuild *m)
{
    m->missing_count = 0;
    m->rebuilding = store_is_rebuilding(s->store) || store_has_holes(s->store, NULL);
    for (size_t i = 0; m->rebuilding && i < m->units_count; i++) {
        m->missing[i] = !is_back(s, &m->units[i]);
        m->missing_count += m->missing[i];
    }
    bool has_any = m->missing_count == 0;
    for (size_t i = 0; !has_any && i < m->units_count; i++)
        has_any = !m->missing[i] && refilled_table(s, m, i);
    /* A schema that has moved on may have more. */
    return m->rebuilding && has_any && m->schema == s->host.schema;
}

/* Surveys again, because the jobs that had the file meanwhile may have found new holes. */
static bool finish(struct file_job *j)
{
    struct shard *s = container_of(j->scheduler, struct shard, file);
    struct message_rebuild *m = container_of(j, struct message_rebuild, job);
    err_t err = OK;
    if (survey(s, m)) {
        err = store_is_rebuilding(s->store) && m->missing_count == 0 ? end_rebuild(s, m) : OK;
        if (err == OK)
            err = close_holes(s, m);
        m->rebuilding = err != OK || m->missing_count;
    }
    message_reply(&s->out, &m->head, err);
    return false;
}

static void look_at_shard(struct shard *s, uint16_t shard);

void rebuild_answer(struct shard *s, struct message_rebuild *m)
{
    static const struct file_job_calls job = {.class = JOB_CLASS_MAINTENANCE, .begin = finish};
    if (!m->head.needs_reply) {
        look_at_shard(s, m->head.from);
        message_free(&m->head);
    } else if (survey(s, m)) {
        file_job_init(&m->job, &s->file, &job);
        file_job_ask(&m->job, false);
    } else {
        message_reply(&s->out, &m->head, OK);
    }
}

static void say_holes(struct shard *s, const struct table *t)
{
    struct buf b = {0};
    struct store_holes h = store_holes(s->store, t);
    buf_printf(&b,
               "shard %u: %llu or more entries of %.*s.%.*s between the tokens %lld and %lld are "
               "damaged, and reads of them fail. They will be restored from other replicas; if "
               "there are none, 'nodetool scrub -s' drops them",
               s->id, (unsigned long long)h.lost, BYTES_FMT(t->keyspace), BYTES_FMT(t->name),
               (long long)h.from.value, (long long)h.to.value);
    shard_say(s, true, &b);
}

static void say_refill_failed(struct shard *s, const struct table *t)
{
    struct buf b = {0};
    buf_printf(&b,
               "shard %u: %.*s.%.*s cannot be restored, because another replica is damaged in the "
               "same range. Reads of it fail. 'nodetool scrub -s' gives up the damaged rows, and "
               "shows those that they may have deleted",
               s->id, BYTES_FMT(t->keyspace), BYTES_FMT(t->name));
    shard_say(s, true, &b);
}

err_t rebuild_tell_damage(struct shard *s, const struct table *t, bool has_failed, struct buf *out)
{
    if (t == NULL)
        return ERR_NOT_FOUND;
    struct token_set all = token_set_of(TOKEN_MIN, TOKEN_MAX), holes = {0};
    struct token_set hidden = store_hidden_tokens(s->store, t);
    if (store_has_holes(s->store, t)) {
        struct store_holes h = store_holes(s->store, t);
        token_set_add(&holes, token_before(h.from), h.to);
    }
    token_set_put(out, store_lacks(s->store, t) ? &all : &holes);
    token_set_put(out, &holes);
    token_set_put(out, &hidden);
    if (has_failed && holes.count && store_note_refill_failed(s->store, t))
        say_refill_failed(s, t);
    token_set_free(&all);
    token_set_free(&holes);
    token_set_free(&hidden);
    return OK;
}

static void tell_of_holes(struct shard *s)
{
    const struct table *t;
    for (size_t i = 0; (t = schema_next_table(s->host.schema, NULL, &i));)
        if (store_has_holes(s->store, t) && !table_is_local(t)) /* see parts/damage.h */
            say_holes(s, t);
    struct message_rebuild *m = xcalloc(1, sizeof *m);
    m->head = (struct message){.from = s->id, .to = 0, .verb = VERB_REBUILD};
    message_push(&s->out, &m->head);
}

void rebuild_tell(struct shard *s, uint8_t *told)
{
    const struct table *lost;
    size_t i = 0;
    uint8_t lacks = store_is_rebuilding(s->store)          ? LACKS_ROWS
                    : store_next_lost(s->store, &i, &lost) ? LACKS_ONLY_COPIES
                                                           : LACKS_NOTHING;
    if (store_holes_are_new(s->store, s->host.now))
        tell_of_holes(s);
    if (lacks == *told)
        return;
    struct message_lacks *m = xcalloc(1, sizeof *m);
    *m = (struct message_lacks){.head = {.from = s->id, .to = ENDPOINT_CONTROL, .verb = VERB_LACKS},
                                .lacks = lacks};
    *told = lacks;
    message_push(&s->out, &m->head);
}

/* --- Shard 0: a round ------------------------------------------------------------------------- */

struct rebuilder {
    struct part part;
    struct sender sender;
    struct shard *shard;
    struct repairer *repairer;
    bool knows; /* which shards are rebuilding */
    /* Of each shard: it may be; it has told of holes since the round began. */
    uint8_t *rebuilding, *told;
    bool was_told;
    uint32_t rebuilding_count;
    struct mono_us due; /* of the next round */
    int64_t again_us;
    /* The round. */
    struct arena arena;
    struct view *view; /* NULL: none is under way */
    struct auto_repair_plan plan;
    struct gather asked;  /* the shards that are being rebuilt */
    uint8_t *lacking;     /* for each unit of the plan, whether any of them lacks it */
    size_t next, missing; /* units before `next` were tried */
    bool running, got_on;
    char waits_for[96];
};

static const struct part_calls calls;
static void reply(struct sender *sender, struct message *m);

void rebuilder_new(struct shard *s, struct repairer *repairer)
{
    struct rebuilder *r = xcalloc(1, sizeof *r);
    r->part.calls = &calls;
    r->sender.reply = reply;
    r->shard = s;
    r->repairer = repairer;
    r->again_us = AGAIN_US;
    r->rebuilding_count = s->node->topology.shards;
    r->rebuilding = xcalloc(2, r->rebuilding_count);
    r->told = r->rebuilding + r->rebuilding_count;
    memset(r->rebuilding, 1, r->rebuilding_count);
    arena_init(&r->arena, 0);
    shard_add_part(s, &r->part);
}

static struct rebuilder *of_part(const struct part *p)
{
    return container_of(p, struct rebuilder, part);
}

static void look_at_shard(struct shard *s, uint16_t shard)
{
    struct rebuilder *r = of_part(shard_part(s, &calls));
    r->told[shard] = r->was_told = true;
    r->again_us = AGAIN_US;
    r->due.us = s->host.now.mono.us + AGAIN_US; /* a repair counts from the next second on */
}

static void end_round(struct rebuilder *r)
{
    if (r->view)
        view_unref(r->view);
    r->view = NULL;
    arena_reset(&r->arena);
}

static bool is_idle(const struct part *p)
{
    return of_part(p)->asked.missing == 0 && !of_part(p)->running;
}

static void free_part(struct part *p)
{
    struct rebuilder *r = of_part(p);
    ensure(is_idle(p));
    end_round(r);
    arena_free(&r->arena);
    gather_free(&r->asked);
    free(r->rebuilding);
    free(r);
}

static struct now now_of(const struct rebuilder *r)
{
    return r->shard->host.coord.now;
}

static const struct table *const *tables_alone(struct rebuilder *r, size_t *count)
{
    const struct schema *s = r->view->schema;
    struct buf out = buf_in(&r->arena);
    const struct keyspace *ks;
    const struct table *t;
    for (size_t i = 0; (ks = schema_next_keyspace(s, &i));) {
        if (!view_is_only_replica(r->view, ks))
            continue;
        for (size_t n = 0; (t = schema_next_table(s, ks, &n));)
            if (table_traits(t)->is_repaired)
                buf_put(&out, &t, sizeof t);
    }
    *count = out.n / sizeof(struct table *);
    return (const struct table *const *)(const void *)out.p;
}

static void ask_shards(struct rebuilder *r)
{
    uint16_t shards = r->shard->node->topology.shards;
    struct message_rebuild ask = {.units = r->plan.units, .units_count = r->plan.count};
    if (r->knows) {
        ask.schema = r->view->schema;
        ask.alone = tables_alone(r, &ask.alone_count);
    }
    uint16_t *to = arena_array(&r->arena, uint16_t, shards), count = 0;
    for (uint16_t i = 0; i < shards; i++)
        if (r->rebuilding[i])
            to[count++] = i;
    ask.head = (struct message){.sender = &r->sender, .from = r->shard->id, .verb = VERB_REBUILD};
    gather_ask(&r->asked, &ask.head, sizeof ask, to, count, &r->shard->out);
    r->lacking = arena_zalloc(&r->arena, r->plan.count + 1, 1);
    for (uint16_t i = 0; i < count; i++)
        ((struct message_rebuild *)r->asked.messages)[i].missing =
            arena_zalloc(&r->arena, r->plan.count + 1, 1);
}

static void begin_round(struct rebuilder *r)
{
    r->view = view_ref(r->shard->host.coord.view);
    for (uint16_t i = 0; i < r->shard->node->topology.shards; i++) {
        r->rebuilding[i] |= r->told[i];
        r->told[i] = r->was_told = false;
    }
    r->next = 0;
    r->got_on = false;
    r->waits_for[0] = 0;
    r->plan = (struct auto_repair_plan){0};
    if (r->knows)
        auto_repair_plan_make(r->view, "", 0, false, &r->arena, &r->plan);
    ask_shards(r);
}

/* All have answered: the units that some shard lacks. */
static void take_answers(struct rebuilder *r)
{
    const struct message_rebuild *m = r->asked.messages;
    r->got_on = !r->knows; /* the round that matters comes at once */
    r->knows = true;
    r->missing = 0;
    r->rebuilding_count = 0;
    for (uint16_t i = 0; i < r->shard->node->topology.shards; i++) {
        if (!r->rebuilding[i])
            continue;
        r->rebuilding[i] = m->rebuilding;
        r->rebuilding_count += m->rebuilding;
        for (size_t k = 0; k < r->plan.count; k++)
            r->lacking[k] |= m->missing[k];
        m++;
    }
    for (size_t k = 0; k < r->plan.count; k++)
        r->missing += r->lacking[k];
}

static void reply(struct sender *sender, struct message *m)
{
    struct rebuilder *r = container_of(sender, struct rebuilder, sender);
    (void)m;
    if (gather_reply(&r->asked))
        take_answers(r);
}

/* --- Its repairs ------------------------------------------------------------------------------ */

static void command_over(void *ctx, const struct repair_command_info *info)
{
    struct rebuilder *r = ctx;
    r->running = false;
    if (info->state == REPAIR_COMMAND_COMPLETED) {
        r->got_on = true;
        r->missing--;
    } else {
        snprintf(r->waits_for, sizeof r->waits_for, "%.*s", BYTES_FMT(info->error));
    }
}

static bool is_possible(struct rebuilder *r, const struct auto_repair_unit *u)
{
    const struct view *v = r->shard->host.coord.view;
    for (size_t i = 0; i < u->replicas_count; i++) {
        const struct member *m = view_member(v, u->replicas[i]);
        char address[ADDRESS_TEXT_MAX] = "a node that has left";
        if (m && (m->up || m == view_self(v)))
            continue;
        if (m)
            address_format(m->internode, address);
        snprintf(r->waits_for, sizeof r->waits_for, "%s is down", address);
        return false;
    }
    return true;
}

static void repair(struct rebuilder *r, const struct auto_repair_unit *u)
{
    struct arena arena;
    struct repair_options o;
    struct bytes table = u->table, skipped;
    struct uuid id;
    uint32_t number;
    arena_init(&arena, 0);
    repair_options_init(&o, &arena);
    o.incremental = true;
    o.repair_paxos = false;
    o.tables = (struct repair_names){.items = &table, .count = 1};
    o.ranges = u->ranges;
    o.ranges_count = u->ranges_count;
    struct repairer_command c = {
        .keyspace = u->keyspace, .options = &o, .automatic = true, .over = command_over, .ctx = r};
    struct fail fail = {.arena = &arena};
    err_t err = repairer_start(r->repairer, &c, &number, &id, &skipped, &fail);
    r->running = err == OK && number != 0;
    if (!r->running)
        snprintf(r->waits_for, sizeof r->waits_for, "%.*s",
                 BYTES_FMT(err != OK ? fail.message : skipped));
    arena_free(&arena);
}

/* One unit after another; then, when some came back, what is left is looked at at once. */
static void go_on(struct rebuilder *r)
{
    const uint8_t *missing = r->lacking;
    while (!r->running && r->next < r->plan.count) {
        size_t i = r->next++;
        if (r->rebuilding_count && missing[i] && is_possible(r, &r->plan.units[i]))
            repair(r, &r->plan.units[i]);
    }
    if (r->running)
        return;
    r->again_us = r->got_on ? AGAIN_US : 2 * r->again_us;
    if (r->again_us > AGAIN_US_MAX)
        r->again_us = AGAIN_US_MAX;
    r->due.us = now_of(r).mono.us + (r->got_on ? 0 : r->again_us);
    end_round(r);
}

static void tick(struct part *p)
{
    struct rebuilder *r = of_part(p);
    if (r->shard->is_drained || r->asked.missing || r->running)
        return;
    if (r->view)
        go_on(r);
    else if ((r->rebuilding_count || r->was_told) && now_of(r).mono.us >= r->due.us &&
             view_self(r->shard->host.coord.view))
        begin_round(r);
}

static struct mono_us deadline(const struct part *p)
{
    const struct rebuilder *r = of_part(p);
    if (r->shard->is_drained || r->asked.missing || r->running ||
        (r->view == NULL && r->rebuilding_count == 0 && !r->was_told))
        return MONO_NEVER;
    if (r->view)
        return now_of(r).mono;
    return view_self(r->shard->host.coord.view) ? r->due : MONO_NEVER;
}

/* Somebody may be back. */
static void view_changed(struct part *p)
{
    struct rebuilder *r = of_part(p);
    r->again_us = AGAIN_US;
    if (r->view == NULL && r->due.us > now_of(r).mono.us + AGAIN_US)
        r->due.us = now_of(r).mono.us + AGAIN_US;
}

static void metrics(const struct part *p, struct shard_metrics *out)
{
    const struct rebuilder *r = of_part(p);
    out->rebuild = (struct rebuild_stats){.missing = r->missing, .units = r->plan.count};
    /* Before the first answers it is not known. */
    out->rebuild.shards = r->knows ? r->rebuilding_count : 0;
    memcpy(out->rebuild.waits_for, r->waits_for, sizeof r->waits_for);
}

static const struct part_calls calls = {.view_changed = view_changed,
                                        .tick = tick,
                                        .deadline = deadline,
                                        .is_idle = is_idle,
                                        .metrics = metrics,
                                        .free = free_part};
