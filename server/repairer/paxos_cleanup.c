/* See paxos_cleanup.h. */
#include "server/repairer/paxos_cleanup.h"

#include "cql/base/backoff.h"
#include "cql/base/list.h"
#include "cql/schema/rounds.h"
#include "server/repairer/repair_plan.h"
#include "server/repairer/repairer.h"
#include "server/shard/shard.h"

#include <stdlib.h>

/* With the default timeouts, operations on the keyspace's other tables have ended by that age. */
enum { FLOOR_AGE_S = 2 };
static const struct backoff pauses = {.first_us = (FLOOR_AGE_S + 2) * 1000000,
                                      .max_us = 600 * 1000000};

/* A keyspace whose floors must pass the moment at which it has last lost a table. */
struct wanted {
    struct list item;
    struct uuid rounds_id;
    struct mono_us lost, due;
    uint32_t failures;
};

struct paxos_cleanup {
    struct part part;
    struct shard *shard;
    struct repairer *repairer;
    struct schema *schema; /* a reference to the last one that was seen */
    struct list wanted;
    struct wanted *running; /* NULL, or the one that is being repaired */
};

static struct paxos_cleanup *of_part(const struct part *p)
{
    return container_of(p, struct paxos_cleanup, part);
}

static void postpone(struct paxos_cleanup *c, struct wanted *w)
{
    w->due.us = c->shard->host.now.mono.us + backoff_after_us(pauses, w->failures);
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

static void view_changed(struct part *p)
{
    struct paxos_cleanup *c = of_part(p);
    struct schema *old = c->schema;
    const struct table *was, *is;
    c->schema = schema_ref(c->shard->host.coord.view->schema);
    struct schema_changes changes = schema_changes(old, c->schema);
    while ((old->marks & SCHEMA_HAS_ROUNDS) && schema_next_change(&changes, &was, &is)) {
        const struct table *rounds = was ? rounds_of(old, was->keyspace) : NULL;
        if (rounds && table_is_lost(was, is) && !was->is_log && !was->is_directory)
            want(c, rounds)->lost = c->shard->host.now.mono;
    }
    schema_unref(old);
}

static void repair_over(void *ctx, const struct repair_command_info *info)
{
    struct paxos_cleanup *c = ctx;
    struct wanted *w = c->running;
    struct now now = c->shard->host.now;
    int64_t lost_s = (now.wall.us - (now.mono.us - w->lost.us)) / 1000000;
    c->running = NULL;
    if (info->state == REPAIR_COMMAND_COMPLETED && info->floor_s > lost_s) {
        forget(w);
        return;
    }
    bool was_early = w->lost.us + pauses.first_us > info->began.mono.us;
    w->failures += info->state != REPAIR_COMMAND_COMPLETED || !was_early;
    postpone(c, w);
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
    if (rounds == NULL)
        return OK;
    repair_options_init(&o, a);
    o.incremental = o.primary_range = o.paxos_only = true;
    /* A replica that is down should not fill the history with failed commands. */
    TRY(repair_plan_make(c->shard->host.coord.view, rounds->keyspace, &o, &plan, &fail));
    struct repairer_command command = {.keyspace = rounds->keyspace,
                                       .options = &o,
                                       .automatic = true,
                                       .floor_age_s = FLOOR_AGE_S,
                                       .over = repair_over,
                                       .ctx = c};
    TRY(repairer_start(c->repairer, &command, &number, &id, &plan.skipped, &fail));
    c->running = number ? w : NULL;
    return OK;
}

static void tick(struct part *p)
{
    struct paxos_cleanup *c = of_part(p);
    list_for_each_safe(it, tmp, &c->wanted)
    {
        struct wanted *w = container_of(it, struct wanted, item);
        struct arena a;
        if (c->running || c->shard->draining || w->due.us > c->shard->host.now.mono.us)
            continue;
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
