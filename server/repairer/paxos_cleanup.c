/* See paxos_cleanup.h. */
#include "server/repairer/paxos_cleanup.h"

#include "cql/base/backoff.h"
#include "cql/base/list.h"
#include "cql/schema/rounds.h"
#include "server/paxos/settler.h"
#include "server/repairer/repair_plan.h"
#include "server/repairer/repairer.h"
#include "server/shard/shard.h"
#include "storage/horizon.h"
#include "storage/sample.h"

#include <stdlib.h>

/* With the default timeouts, operations on the keyspace's other tables have ended by that age. */
enum { FLOOR_AGE_S = 2 };
/* How often horizons are looked at. One that follows the clock may always wait, so its floor is
 * raised less often. */
enum { LOOK_S = 30, BY_CLOCK_S = 300, JITTER_US = 1500 * 1000 };
/* A node's Paxos state of a keyspace is large above this size and this fraction of the data. */
enum { STATE_BYTES_MIN = 64 << 20, STATE_SHARE = 4 };
static const struct backoff pauses = {.first_us = (FLOOR_AGE_S + 2) * 1000000,
                                      .max_us = 600 * 1000000};

/* A keyspace whose floors must rise. */
struct wanted {
    struct list item;
    struct uuid rounds_id;
    /* When it has last lost a table, until the floors have passed that. Otherwise 0. */
    struct mono_us lost;
    struct mono_us due;
    uint32_t failures;
};

struct paxos_cleanup {
    struct part part;
    struct shard *shard;
    struct repairer *repairer;
    struct schema *schema; /* a reference to the last one that was seen */
    struct list wanted;
    struct wanted *running; /* NULL, or the one that is being repaired */
    struct mono_us look_due;
};

static struct paxos_cleanup *of_part(const struct part *p)
{
    return container_of(p, struct paxos_cleanup, part);
}

/* All replicas of a range may want the same repair. The first one spares the others theirs. */
static void postpone_by(struct paxos_cleanup *c, struct wanted *w, int64_t us)
{
    w->due.us =
        c->shard->host.now.mono.us + us + (int64_t)prng_below(&c->shard->host.random, JITTER_US);
}

static void postpone(struct paxos_cleanup *c, struct wanted *w)
{
    postpone_by(c, w, backoff_after_us(pauses, w->failures));
}

static void forget(struct wanted *w)
{
    list_remove(&w->item);
    free(w);
}

static struct wanted *want(struct paxos_cleanup *c, const struct table *rounds)
{
    list_for_each(it, &c->wanted)
    {
        struct wanted *w = container_of(it, struct wanted, item);
        if (uuid_equal(&w->rounds_id, &rounds->id))
            return w;
    }
    struct wanted *w = xcalloc(1, sizeof *w);
    w->rounds_id = rounds->id;
    postpone(c, w);
    list_push_back(&c->wanted, &w->item);
    return w;
}

/* A new reason does not wait for the pause that earlier tries have earned. */
static struct wanted *want_soon(struct paxos_cleanup *c, const struct table *rounds)
{
    struct wanted *w = want(c, rounds);
    if (w->failures) {
        w->failures = 0;
        postpone(c, w);
    }
    return w;
}

static void view_changed(struct part *p)
{
    struct paxos_cleanup *c = of_part(p);
    struct schema *old = c->schema;
    const struct table *was, *is;
    c->schema = schema_ref(c->shard->host.coord.view->schema);
    struct schema_changes changes = schema_changes(old, c->schema);
    while ((old->marks & SCHEMA_HAS_ROUNDS) && schema_next_change(&changes, &was, &is)) {
        const struct table *rounds = was ? rounds_in_use(old, was->keyspace) : NULL;
        if (rounds && table_is_lost(was, is) && !table_traits(was)->is_derived)
            want_soon(c, rounds)->lost = c->shard->host.now.mono;
        if (rounds && is && !bytes_equal(is->purged.forced, was->purged.forced))
            want_soon(c, rounds);
    }
    schema_unref(old);
}

/* The keyspace stays wanted until start_repair() finds nothing left to do. */
static void repair_over(void *ctx, const struct repair_command_info *info)
{
    struct paxos_cleanup *c = ctx;
    struct wanted *w = c->running;
    struct now now = c->shard->host.now;
    int64_t lost_s = (now.wall.us - (now.mono.us - w->lost.us)) / 1000000;
    c->running = NULL;
    if (info->state == REPAIR_COMMAND_COMPLETED && info->options->primary_range &&
        info->floor_s > lost_s)
        w->lost.us = w->failures = 0;
    bool was_early = w->lost.us + pauses.first_us > info->began.mono.us;
    w->failures += info->state != REPAIR_COMMAND_COMPLETED || !was_early;
    postpone(c, w);
}

static bool can_repair(const struct view *v, const struct table *rounds, struct token token)
{
    struct replicas all;
    replicas_in(v, rounds->ks, token, &all);
    return replicas_have(&all, v->self) && replicas_up(&all) == replicas_all(&all);
}

/* Each shard has about the same share of every table, so this one stands for the node. */
static bool is_state_large(const struct paxos_cleanup *c, const struct table *rounds)
{
    const struct shard *s = c->shard;
    const struct table *t;
    uint64_t state = store_table_bytes(s->store, rounds), data = 0;
    if (state * s->host.topology->shards < STATE_BYTES_MIN)
        return false;
    for (size_t i = 0; (t = schema_next_table(c->schema, rounds->ks, &i));)
        data += table_is_rounds(t) ? 0 : store_table_bytes(s->store, t);
    return state > data / STATE_SHARE;
}

/* A repair now must raise the floor by enough to be worth it. */
static bool is_floor_awaited(const struct paxos_cleanup *c, const struct table *rounds,
                             struct repair_range range, bool is_large)
{
    const struct shard *s = c->shard;
    const struct table *t;
    int64_t now_s = wall_s(s->host.now.wall), age_s = s->node->paxos_grace_s;
    int64_t floor_s = settler_floor_s(s, rounds, range.after, range.to);
    if (is_large && floor_s < now_s - age_s - BY_CLOCK_S)
        return true;
    for (size_t i = 0; (t = schema_next_table(c->schema, rounds->ks, &i));)
        if (floor_s < now_s - age_s - (table_purges_by_time(t) ? BY_CLOCK_S : age_s / 4) &&
            horizon_waits_for_floor(s->horizons, t, range.after, range.to, now_s))
            return true;
    return false;
}

/* Appends this node's ranges in which a horizon waits, or all of them if the state is large. It
 * leaves out those with a replica that is down. */
static void add_awaited(const struct paxos_cleanup *c, const struct table *rounds,
                        struct buf *ranges)
{
    const struct view *v = c->shard->host.coord.view;
    bool is_large = is_state_large(c, rounds);
    for (uint32_t i = 0; v->ring->tokens_count && i <= v->ring->tokens_count; i++) {
        struct repair_range x;
        if (ring_piece(v->ring, i, &x.after, &x.to) && can_repair(v, rounds, x.to) &&
            is_floor_awaited(c, rounds, x, is_large))
            repair_plan_add_range(ranges, x.after, x.to);
    }
}

/* Does the same for the tokens whose forced purges wait. */
static void add_forced(const struct paxos_cleanup *c, const struct table *rounds,
                       struct buf *ranges)
{
    const struct shard *s = c->shard;
    const struct table *t;
    for (size_t k = 0; (t = schema_next_table(c->schema, rounds->ks, &k));) {
        for (size_t i = 0; i < table_forced_count(t); i++) {
            struct token token = {table_forced_at(t, i).token};
            if (token.value > INT64_MIN &&
                horizon_forced_waits(s->horizons, t, token, wall_s(s->host.now.wall)) &&
                can_repair(s->host.coord.view, rounds, token))
                repair_plan_add_range(ranges, token_before(token), token);
        }
    }
}

/* Chooses what is repaired next, and how young a floor it needs. Returns false if nothing is. */
static bool choose_ranges(const struct paxos_cleanup *c, const struct wanted *w,
                          const struct table *rounds, struct repair_options *o,
                          int64_t *floor_age_s)
{
    struct buf ranges = buf_in(o->arena);
    *floor_age_s = FLOOR_AGE_S;
    o->primary_range = w->lost.us != 0;
    if (o->primary_range || view_is_copying(c->shard->host.coord.view, rounds->ks))
        return o->primary_range;
    add_forced(c, rounds, &ranges);
    if (ranges.n == 0) {
        *floor_age_s = 0;
        add_awaited(c, rounds, &ranges);
    }
    o->ranges = (void *)ranges.p;
    o->ranges_count = ranges.n / sizeof *o->ranges;
    return o->ranges_count > 0;
}

static void look_if_due(struct paxos_cleanup *c)
{
    const struct keyspace *ks;
    if (!(c->schema->marks & SCHEMA_HAS_ROUNDS) || c->shard->host.now.mono.us < c->look_due.us)
        return;
    c->look_due.us = c->shard->host.now.mono.us + LOOK_S * 1000000;
    for (size_t i = 0; (ks = schema_next_keyspace(c->schema, &i));)
        if (rounds_in_use(c->schema, ks->name))
            want(c, rounds_in_use(c->schema, ks->name));
}

/* Returns OK also if this node has nothing to repair. */
static err_t start_repair(struct paxos_cleanup *c, struct wanted *w, struct arena *a)
{
    const struct table *rounds = schema_table_by_id(c->schema, &w->rounds_id);
    struct repair_options o;
    struct repair_plan plan;
    struct fail fail = {.arena = a};
    struct uuid id;
    uint32_t number;
    int64_t floor_age_s;
    repair_options_init(&o, a);
    o.incremental = o.paxos_only = true;
    if (rounds == NULL || !choose_ranges(c, w, rounds, &o, &floor_age_s))
        return OK;
    /* A replica that is down should not fill the history with failed commands. */
    TRY(repair_plan_make(c->shard->host.coord.view, rounds->keyspace, &o, &plan, &fail));
    struct repairer_command command = {.keyspace = rounds->keyspace,
                                       .options = &o,
                                       .automatic = true,
                                       .floor_age_s = floor_age_s,
                                       .over = repair_over,
                                       .ctx = c};
    TRY(repairer_start(c->repairer, &command, &number, &id, &plan.skipped, &fail));
    c->running = number ? w : NULL;
    return OK;
}

static void tick(struct part *p)
{
    struct paxos_cleanup *c = of_part(p);
    look_if_due(c);
    list_for_each_safe(it, tmp, &c->wanted)
    {
        struct wanted *w = container_of(it, struct wanted, item);
        struct arena a;
        if (c->running || c->shard->is_drained || w->due.us > c->shard->host.now.mono.us)
            continue;
        /* Nodes that were suspended together would all begin at once, and refuse each other. */
        if (w->due.us + LOOK_S * 1000000 < c->shard->host.now.mono.us) {
            postpone_by(c, w, 0);
            continue;
        }
        arena_init(&a, 0);
        if (start_repair(c, w, &a) != OK)
            postpone(c, w);
        else if (c->running == NULL)
            forget(w);
        arena_free(&a);
    }
}

static void free_part(struct part *p)
{
    struct paxos_cleanup *c = of_part(p);
    while (!list_empty(&c->wanted))
        forget(container_of(c->wanted.next, struct wanted, item));
    schema_unref(c->schema);
    free(c);
}

void paxos_cleanup_new(struct shard *s, struct repairer *r)
{
    static const struct part_calls calls = {
        .view_changed = view_changed, .tick = tick, .free = free_part};
    struct paxos_cleanup *c = xmalloc(sizeof *c);
    *c = (struct paxos_cleanup){.part.calls = &calls,
                                .shard = s,
                                .repairer = r,
                                .schema = schema_ref(s->host.coord.view->schema)};
    list_init(&c->wanted);
    shard_add_part(s, &c->part);
}
