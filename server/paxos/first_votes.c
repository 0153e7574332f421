/* See first_votes.h. */
#include "server/paxos/first_votes.h"

#include "cql/schema/rounds.h"
#include "server/shard/shard.h"
#include "storage/horizon.h"
#include "storage/sample.h"

#include <stdlib.h>

enum { RETRY_US = 5 * 1000 * 1000 };

struct first_votes {
    struct part part;
    struct shard *shard;
    /* The ids of the reserved tables that have votes here. */
    struct uuid *ids;
    size_t count;
    struct mono_us due;
    bool is_asking;
    struct uuid asked_id;
    struct sender sender;
    struct message_change change;
    struct arena arena;
};

static struct first_votes *of_part(const struct part *p)
{
    return container_of(p, struct first_votes, part);
}

static void tick(struct part *p)
{
    struct first_votes *f = of_part(p);
    struct shard *s = f->shard;
    while (f->count) {
        const struct table *t = schema_table_by_id(s->host.schema, &f->ids[f->count - 1]);
        if (t && table_is_reserved(t))
            break;
        f->count--;
    }
    if (f->count == 0 || f->is_asking || s->is_drained || s->host.now.mono.us < f->due.us)
        return;
    f->is_asking = true;
    f->asked_id = f->ids[f->count - 1];
    f->change = shard_own_change(s, &f->sender, &f->arena);
    f->change.used_rounds = &f->asked_id;
    message_push(&s->out, &f->change.head);
}

static void take_outcome(struct sender *sender, struct message *m)
{
    struct first_votes *f = container_of(sender, struct first_votes, sender);
    f->is_asking = false;
    f->due.us = m->err == OK ? 0 : f->shard->host.now.mono.us + RETRY_US;
    arena_reset(&f->arena);
}

static void add(struct first_votes *f, const struct table *rounds)
{
    f->ids = xrealloc(f->ids, (f->count + 1) * sizeof *f->ids);
    f->ids[f->count++] = rounds->id;
    horizons_set_votes(f->shard->horizons, rounds->keyspace, rounds);
}

void first_votes_note(struct first_votes *f, const struct table *rounds)
{
    if (!table_is_reserved(rounds))
        return;
    for (size_t i = 0; i < f->count; i++)
        if (uuid_equal(&f->ids[i], &rounds->id))
            return;
    add(f, rounds);
    tick(&f->part);
}

static bool has_votes(struct store *store, const struct table *rounds)
{
    bool in_memory, in_level;
    store_holds(store, rounds, &in_memory, &in_level);
    return in_memory || in_level;
}

static bool is_idle(const struct part *p)
{
    return !of_part(p)->is_asking;
}

static void free_part(struct part *p)
{
    struct first_votes *f = of_part(p);
    arena_free(&f->arena);
    free(f->ids);
    free(f);
}

struct first_votes *first_votes_new(struct shard *s)
{
    static const struct part_calls calls = {.tick = tick, .is_idle = is_idle, .free = free_part};
    struct first_votes *f = xmalloc(sizeof *f);
    const struct table *t;
    *f = (struct first_votes){.part.calls = &calls, .shard = s, .sender.reply = take_outcome};
    arena_init(&f->arena, 0);
    shard_add_part(s, &f->part);
    for (size_t i = 0; (t = schema_next_table(s->host.schema, NULL, &i));)
        if (table_is_reserved(t) && has_votes(s->store, t))
            add(f, t);
    return f;
}
