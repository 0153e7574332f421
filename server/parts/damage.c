/* See damage.h. */
#include "server/parts/damage.h"

#include "repair/local.h"
#include "server/coord/hint_news.h"
#include "server/parts/counters.h"
#include "server/shard/admin_metrics.h"
#include "server/shard/shard.h"
#include "storage/runs/runs.h"

#include <stdlib.h>

enum { CHUNK_BYTES = 32 * 1024, STEP_PAUSE_US = 1000 };

/* --- Any table -------------------------------------------------------------------------------- */

static err_t note_promises(struct shard *s, const struct table *t)
{
    uint8_t value[8];
    if (!table_is_local(t) || !bytes_equal_str(t->name, "paxos"))
        return OK;
    store_be64(value, (uint64_t)wall_s(s->host.now.wall));
    return store_state_put(s->store, bytes_str(DAMAGE_PROMISES_KEY), bytes_of(value, sizeof value));
}

/* True if no repair can close the table's holes. A member that is declared dead takes part in no
 * repair, and the change that removes it waits for this node's rows. */
static bool cannot_be_refilled(struct shard *s, const struct table *t)
{
    const struct view *v = s->host.coord.view;
    for (const struct member *m = v->members; m < v->members + v->members_count; m++)
        if (m->is_dead)
            return true;
    return store_refill_has_failed(s->store, t) || view_is_only_replica(v, t->ks);
}

/* Hidden rows may be deleted ones, so they come back only if no repair can replace them. */
static bool awaits_refill(struct shard *s, const struct table *t)
{
    const struct view *v = s->host.coord.view;
    if (!store_has_hidden_rows(s->store, t) || cannot_be_refilled(s, t))
        return false;
    for (const struct member *m = v->members; m < v->members + v->members_count; m++)
        if (m->up && m != view_self(v))
            return true;
    return false;
}

static err_t close_holes(struct shard *s, const struct table *t, uint64_t *dropped)
{
    bool has_hidden;
    TRY(store_unhide_some(s->store, t, &has_hidden));
    if (has_hidden)
        return OK;
    uint64_t lost = store_holes(s->store, t).lost;
    TRY(note_promises(s, t));
    TRY(counters_close_holes(s, t));
    *dropped += lost;
    return OK;
}

static err_t drop_entries(struct shard *s, const struct table *t, struct bytes chunk,
                          uint64_t *dropped)
{
    struct tree_entry_iter it = {.cur = cur_of(chunk)};
    struct tree_entry e, *damaged = NULL;
    size_t count = 0;
    while (tree_entry_next(&it, &e)) {
        if (!e.damaged)
            continue;
        damaged = xrealloc(damaged, (count + 1) * sizeof *damaged);
        damaged[count++] = e;
    }
    err_t err = count ? note_promises(s, t) : OK;
    if (count && err == OK)
        err = counters_heal(s, t, damaged, count);
    *dropped += err == OK ? count : 0;
    free(damaged);
    return err;
}

err_t damage_drop_some(struct shard *s, const struct table *t, struct tree_position *at,
                       uint64_t *dropped, bool *more)
{
    struct buf chunk = {0};
    *more = !awaits_refill(s, t);
    if (!*more)
        return OK;
    if (store_has_holes(s->store, t))
        return close_holes(s, t, dropped);
    err_t err = store_tree_entries(s->store, t, TOKEN_MIN, TOKEN_MAX, INT64_MIN, ALL_ENTRIES, 1,
                                   CHUNK_BYTES, at, &chunk, more);
    if (err == OK)
        err = drop_entries(s, t, buf_bytes(&chunk), dropped);
    buf_free(&chunk);
    return err;
}

/* --- The shard's own tables ------------------------------------------------------------------- */

static const char *const own_tables[] = {"hints", "batches", "repaired_ranges", "paxos"};
enum { OWN_TABLES = sizeof own_tables / sizeof *own_tables };

struct damage {
    struct part part;
    struct shard *shard;
    struct own_table {
        /* store_table_damage() when its last walk began. */
        uint64_t met;
        bool is_walked;
        struct tree_position at;
    } tables[OWN_TABLES];
    struct file_job job;
    uint64_t dropped;
    /* It stays set until the view has other members, which the first one of a start may lack. */
    bool has_lost_batches;
    struct mono_us due;
};

static struct damage *of_part(const struct part *p)
{
    return container_of(p, struct damage, part);
}

static void say_dropped(struct shard *s, const struct table *t, uint64_t count)
{
    struct buf b = {0};
    buf_printf(&b,
               "shard %u: %llu damaged entries of system.%.*s were dropped. No action is needed: "
               "repair and the other replicas cover them",
               s->id, (unsigned long long)count, BYTES_FMT(t->name));
    shard_say(s, true, &b);
}

/* After an error the next read that fails begins another walk. */
static void step(struct damage *d, struct own_table *x, const struct table *t)
{
    struct shard *s = d->shard;
    uint64_t dropped = 0, met = store_table_damage(s->store, t);
    if (!x->is_walked && x->met == met && !store_has_holes(s->store, t))
        return;
    if (!x->is_walked)
        x->met = met;
    if (damage_drop_some(s, t, &x->at, &dropped, &x->is_walked) != OK)
        x->is_walked = false;
    if (dropped)
        say_dropped(s, t, dropped);
    d->dropped += dropped;
    if (dropped && t == local_hints_table(s->host.schema) && s->host.coord.hint_news)
        s->host.coord.hint_news->has_damage = true;
    d->has_lost_batches |= dropped && t == local_batches_table(s->host.schema);
    if (x->is_walked) {
        d->due.us = s->host.now.mono.us + STEP_PAUSE_US;
        return;
    }
    tree_position_free(&x->at);
    x->at = (struct tree_position){0};
}

/* The work is small, and is done at once on the shard's thread. */
static bool step_all(struct file_job *j)
{
    struct damage *d = container_of(j, struct damage, job);
    struct shard *s = d->shard;
    for (size_t i = 0; i < OWN_TABLES; i++) {
        const struct table *t =
            schema_table(s->host.schema, bytes_str("system"), bytes_str(own_tables[i]));
        if (t)
            step(d, &d->tables[i], t);
    }
    return false;
}

static void tick(struct part *p)
{
    struct damage *d = of_part(p);
    struct coord_env *e = &d->shard->host.coord;
    if (d->has_lost_batches && e->view->members_count > 1) {
        hint_lost_by_all(e, e->now.wall);
        d->has_lost_batches = false;
    }
    d->due = MONO_NEVER;
    if (!d->shard->is_drained && store_has_met_damage(d->shard->store))
        file_job_ask(&d->job, false);
}

static struct mono_us deadline(const struct part *p)
{
    return of_part(p)->due;
}

static void drain(struct part *p)
{
    file_job_withdraw(&of_part(p)->job);
}

static void metrics(const struct part *p, struct shard_metrics *out)
{
    struct shard *s = of_part(p)->shard;
    const struct table *t;
    out->own_entries_dropped = of_part(p)->dropped;
    for (size_t i = 0;
         store_has_holes(s->store, NULL) && (t = schema_next_table(s->host.schema, NULL, &i));) {
        if (!store_has_holes(s->store, t) || table_is_local(t))
            continue;
        out->tables_undecided += cannot_be_refilled(s, t);
        out->hiding_lacks_bytes += store_hiding_lacks_bytes(s->store, t);
    }
}

static void free_part(struct part *p)
{
    struct damage *d = of_part(p);
    for (size_t i = 0; i < OWN_TABLES; i++)
        tree_position_free(&d->tables[i].at);
    free(d);
}

void damage_new(struct shard *s)
{
    static const struct part_calls calls = {.tick = tick,
                                            .flushed = tick,
                                            .deadline = deadline,
                                            .drain = drain,
                                            .metrics = metrics,
                                            .free = free_part};
    static const struct file_job_calls job = {.class = JOB_CLASS_MAINTENANCE, .begin = step_all};
    struct damage *d = xcalloc(1, sizeof *d);
    *d = (struct damage){.part.calls = &calls, .shard = s, .due = MONO_NEVER};
    file_job_init(&d->job, &s->file, &job);
    shard_add_part(s, &d->part);
}
