/* Writes of one request on a node that is alone: one message a mutation, answered when every shard
 * has said yes. A cluster's are in write_spread.c, which also takes over what a shard refuses as
 * the node is no longer alone. See coord.h. */
#include "server/coord/write_priv.h"

#include "cql/types/value.h"
#include "server/coord/outcome.h"

#include <stdlib.h>

static int64_t ticks_now(const struct coord_env *e)
{
    return uuid_ticks_of_us(e->now.wall.us);
}

static void next_id(const struct coord_env *e, int64_t *last_ticks, uint8_t *out)
{
    int64_t ticks = ticks_now(e);
    if (ticks <= *last_ticks)
        ticks = *last_ticks + 1;
    *last_ticks = ticks;
    uuid_of_ticks(ticks, e->clock_seq_node, out);
}

void coord_timeuuid(struct coord_env *e, uint8_t *out)
{
    next_id(e, &e->last_ticks, out);
}

void coord_hint_id(struct coord_env *e, uint8_t *out)
{
    next_id(e, &e->last_hint_ticks, out);
}

/* One of the future is of a life whose clock was ahead. What that life has taken out may lie behind
 * it, with timestamps that would cover new hints: these keep a day clear of it. */
void coord_hint_read(struct coord_env *e, const uint8_t *id)
{
    const int64_t day_ticks = INT64_C(86400) * 10000000;
    int64_t ticks = uuid_ticks(bytes_of(id, 16));
    if (ticks > e->last_hint_ticks)
        e->last_hint_ticks = ticks > ticks_now(e) ? ticks + day_ticks : ticks;
}

/* What it takes to begin again, and the messages. */
struct alone {
    struct coord_write_options o;
    uint64_t epoch; /* that they carry */
    struct message_write messages[];
};

static bool is_logged_batch(const struct coord_write_options *o)
{
    return o->count > 1 && strcmp(o->type, "BATCH") == 0;
}

static bool has_pointers(const struct coord_write_options *o)
{
    return __builtin_expect(o->env->view->schema->marks & SCHEMA_HAS_DIRECTORIES, 0) &&
           pointers_concern(o);
}

/* The mutations' keyspaces are few: mostly one, whose level is checked once. */
static err_t check_levels(const struct coord_write_options *o, struct fail *fail)
{
    const struct keyspace *checked = NULL;
    for (size_t i = 0; i < o->count; i++) {
        const struct keyspace *ks = o->mutations[i].table->ks;
        if (ks == checked)
            continue;
        TRY(coord_check(o->cl, ks, o->env->topology, true, fail));
        checked = ks;
    }
    return OK;
}

err_t coord_write_start(struct coord_write *w, const struct coord_write_options *o,
                        struct message_queue *out, struct fail *fail)
{
    *w = (struct coord_write){.err = OK};
    if (__builtin_expect(o->counts, 0))
        return counting_start(w, o, out, fail);
    if (!view_is_alone(o->env->view) || is_logged_batch(o) || o->replay || o->pointers.are_all ||
        has_pointers(o))
        return spread_start(w, o, out, fail);
    TRY(check_levels(o, fail));
    w->pending = (uint32_t)o->count;
    struct alone *a = arena_alloc(o->arena, sizeof *a + sizeof *a->messages * o->count);
    a->o = *o;
    a->epoch = o->env->view->epoch;
    w->alone = a;
    for (size_t i = 0; i < o->count; i++) {
        const struct coord_mutation *m = &o->mutations[i];
        a->messages[i] = (struct message_write){
            .head = {.sender = o->sender,
                     .from = o->env->self,
                     .to = topology_shard(o->env->topology, m->token),
                     .verb = VERB_WRITE,
                     .needs_reply = true,
                     .epoch = a->epoch},
            .mutation = m->bytes,
            .token = m->token,
            .log = m->table->ks->durable_writes,
            .kind = o->kind,
            .role = o->role,
        };
        message_push(out, &a->messages[i].head);
    }
    return OK;
}

enum coord_progress coord_write_progress(const struct coord_write *w)
{
    if (w->pending == 0)
        return COORD_ENDED;
    if (w->counting)
        return counting_is_decided(w) ? COORD_DECIDED : COORD_WAIT;
    return w->spread && w->spread->decided ? COORD_DECIDED : COORD_WAIT;
}

enum coord_progress coord_write_reply(struct coord_write *w, struct message *m,
                                      struct message_queue *out)
{
    free(coord_write_loss(m)); /* nobody wanted it */
    if (w->spread)
        return spread_reply(w, m, out);
    if (__builtin_expect(w->counting != NULL, 0))
        return counting_reply(w, m, out);
    if (m->err != OK) {
        w->failed++;
        if (w->err == OK || m->err == ERR_STALE_EPOCH)
            w->err = m->err;
    }
    if (--w->pending)
        return COORD_WAIT;
    if (w->err != ERR_STALE_EPOCH)
        return COORD_ENDED;
    w->err = OK;
    spread_take_over(w, &w->alone->o, w->alone->epoch, out);
    return coord_write_progress(w);
}

void coord_write_note_ideal(struct coord_write *w, uint16_t cl, struct mono_us started,
                            bool has_failed)
{
    struct spread *s = w->spread;
    if (w->counting || w->is_outdated ||
        (s ? s->ideal_count == s->o.count : w->pending || w->failed))
        return;
    struct coord_write_options o = s ? s->o : w->alone->o;
    o.cl = cl;
    for (; s && s->ideal_count < o.count; s->ideal_count++) {
        const struct part *p = &s->parts[s->ideal_count];
        if (!level_reached(cl, &p->all, p->acked, p->hinted != 0))
            break;
    }
    if (s ? s->ideal_count == o.count : check_levels(&o, NULL) == OK)
        histogram_record(&o.env->metrics.ideal_latency, o.env->now.mono.us - started.us, 1);
    else if (w->pending == 0 && !has_failed && (s == NULL || s->parts_left == 0))
        o.env->metrics.ideal_missed++;
}

void coord_write_timeout(struct coord_write *w)
{
    if (w->spread && !w->spread->decided)
        w->spread->decided = w->spread->timed_out = true;
    if (w->counting)
        counting_timeout(w);
}

err_t coord_write_err(const struct coord_write *w, struct fail *fail)
{
    if (__builtin_expect(w->counting != NULL, 0))
        return counting_err(w, fail);
    /* A node that is alone tells what its shard has said. But the error may also be that of the
     * last other replica, which has left since. */
    const struct spread *s = w->spread;
    if (s && (w->err == OK || !view_is_alone(s->view) || s->parts_left == 0))
        return spread_err(s, fail);
    if (w->err == OK)
        return OK;
    const struct coord_write_options *o = s ? &s->o : &w->alone->o;
    return outcome_of_shard(o->env, o->cl, o->type, NULL, w->err, fail);
}

uint64_t coord_write_epoch(const struct coord_write *w)
{
    return w->spread ? w->spread->view->epoch : 0;
}

const struct coord_write_options *coord_write_outdated(const struct coord_write *w)
{
    ensure(w->is_outdated);
    return &w->spread->o;
}

void coord_write_keep_schema(struct coord_write *w, struct schema *s)
{
    w->schema = schema_ref(s);
}

void coord_write_end(struct coord_write *w)
{
    ensure(w->pending == 0);
    if (w->schema)
        schema_unref(w->schema);
    w->schema = NULL;
    if (w->spread && w->spread->pointing)
        pointers_free(w->spread->pointing);
    if (w->spread)
        view_unref(w->spread->view);
    w->spread = NULL;
}
