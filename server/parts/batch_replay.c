/* See batch_replay.h. */
#include "server/parts/batch_replay.h"

#include "repair/hints.h"
#include "repair/local.h"
#include "server/coord/hint_news.h"
#include "server/shard/admin_metrics.h"
#include "server/shard/shard.h"
#include "storage/cursor.h"

#include <stdlib.h>

enum {
    REPLAY_US = 10 * 1000 * 1000, /* between two walks over the batchlog, as in Cassandra */
    STEP_US = 50 * 1000,          /* between two steps of a walk */
    BATCHES_A_STEP = 64,
    SCANNED_MAX = 2000,
    READ_BYTES_MAX = 128 * 1024,
};

struct batch_replay {
    struct part part;
    struct shard *shard;
    struct mono_us due;
    bool replayed_once, walking;
    bool is_hurried; /* an urgent batch was stored after the last walk began */
    struct cursor cursor;
    size_t mutations_in_flight, bytes_in_flight; /* the sums over its replays */
    uint64_t replayed;
};

/* A batch whose mutations are being written. */
struct replay {
    struct sender sender;
    struct batch_replay *owner;
    uint8_t id[LOCAL_ID_BYTES];
    size_t mutations;
    size_t bytes; /* of its row in the batchlog */
    struct arena arena;
    struct coord_write write;
};

static struct batch_replay *of_part(const struct part *p)
{
    return container_of(p, struct batch_replay, part);
}

static bool has_room(const struct batch_replay *b)
{
    return b->mutations_in_flight < BATCH_REPLAY_MUTATIONS_MAX &&
           b->bytes_in_flight < BATCH_REPLAY_BYTES_MAX;
}

static void remove_batch(struct batch_replay *b, const uint8_t *id)
{
    struct coord_env *e = &b->shard->host.coord;
    struct buf removal = {0};
    batch_put_removal(&removal, local_batches_table(e->view->schema), id, e->now.wall);
    uint64_t seq;
    err_t err = store_write(b->shard->store, buf_bytes(&removal), true, &seq);
    (void)err; /* without room it is found, and replayed, again */
    buf_free(&removal);
    b->replayed++;
}

/* Frees x. A batch that is not done stays in the batchlog for the next walk. */
static void end_replay(struct replay *x, bool is_done)
{
    struct batch_replay *b = x->owner;
    if (is_done)
        remove_batch(b, x->id);
    b->mutations_in_flight -= x->mutations;
    b->bytes_in_flight -= x->bytes;
    coord_write_end(&x->write);
    arena_free(&x->arena);
    free(x);
}

static void walk_on(struct batch_replay *b);

static void reply(struct sender *sender, struct message *m)
{
    struct replay *x = container_of(sender, struct replay, sender);
    struct batch_replay *b = x->owner;
    if (coord_write_reply(&x->write, m, &b->shard->out) != COORD_ENDED)
        return;
    bool is_settled = coord_write_is_settled(&x->write);
    end_replay(x, is_settled);
    /* Batches may be left as fast as clients write, so the walk does not wait for the next tick. */
    if (is_settled && b->walking && !b->shard->is_drained)
        walk_on(b);
}

/* Nobody knows which replicas the batch's coordinator has reached. */
static void give_up(struct coord_env *e, const struct mutation *m)
{
    const struct table *t = schema_table_by_id(e->view->schema, &m->table_id);
    struct replicas all;
    if (t == NULL)
        return;
    replicas_of(e, t->ks, m->token, &all);
    hint_lost_by_replicas(e, &all, replicas_all(&all), m);
}

/* Returns the mutations that are still of use, as the coordinator takes them, and gives up the
 * others. batch_of_row() has validated all of them. */
static size_t useful(struct replay *x, const struct buf *list, struct coord_mutation *out)
{
    struct coord_env *e = &x->owner->shard->host.coord;
    const struct bytes *all = (const struct bytes *)(const void *)list->p;
    size_t count = 0;
    for (size_t i = 0; i < list->n / sizeof *all; i++) {
        struct mutation m;
        err_t err = mutation_decode(all[i], &m);
        ensure(err == OK);
        if (hint_is_useless(e->view->schema, all[i], view_sure_time(e->view, e->now.wall))) {
            give_up(e, &m);
            continue;
        }
        out[count++] =
            (struct coord_mutation){.table = schema_table_by_id(e->view->schema, &m.table_id),
                                    .token = m.token,
                                    .bytes = arena_dup(&x->arena, all[i])};
    }
    return count;
}

static void begin_replay(struct batch_replay *b, struct bytes id, const struct buf *list,
                         size_t bytes)
{
    struct coord_env *e = &b->shard->host.coord;
    struct replay *x = xcalloc(1, sizeof *x);
    x->sender.reply = reply;
    x->owner = b;
    x->bytes = bytes;
    memcpy(x->id, id.p, sizeof x->id);
    arena_init(&x->arena, 0);
    struct coord_mutation *mutations =
        arena_alloc(&x->arena, sizeof *mutations * (list->n / sizeof(struct bytes) + 1));
    x->mutations = useful(x, list, mutations);
    b->mutations_in_flight += x->mutations;
    b->bytes_in_flight += x->bytes;
    if (x->mutations == 0) {
        end_replay(x, true);
        return;
    }
    struct coord_write_options o = {
        .env = e,
        .type = "BATCH",
        .mutations = mutations,
        .count = x->mutations,
        .deadline = {e->now.mono.us + b->shard->host.limits->write_timeout_us},
        .arena = &x->arena,
        .sender = &x->sender,
        .replay = true,
        .pointers = {.quorum = CL_QUORUM, .is_repeated = true},
    };
    err_t err = coord_write_start(&x->write, &o, &b->shard->out, NULL);
    ensure(err == OK);
    coord_write_keep_schema(&x->write, e->view->schema);
    if (x->write.pending == 0)
        end_replay(x, coord_write_is_settled(&x->write));
}

/* True if one of the mutations is of use now, but may be too old after the usual wait: until its
 * batch is due, the next walk finds it, and its writes arrive. */
static bool is_urgent(const struct batch_replay *b, const struct bytes *mutations, size_t count)
{
    const struct coord_env *e = &b->shard->host.coord;
    struct wall_us later = {e->now.wall.us + 3 * b->shard->host.limits->write_timeout_us +
                            REPLAY_US};
    for (size_t i = 0; i < count; i++)
        if (hint_is_useless(e->view->schema, mutations[i], later) &&
            !hint_is_useless(e->view->schema, mutations[i], e->now.wall))
            return true;
    return false;
}

/* Left by a coordinator that could not settle it, or died: of a node that is alone the one that was
 * it before this start. How old a batch of the future is nobody knows, as a clock was wrong: to
 * replay it too early does no harm. */
static bool is_due(struct batch_replay *b, struct bytes id)
{
    struct coord_env *e = &b->shard->host.coord;
    if (!b->replayed_once && view_is_alone(e->view))
        return true;
    int64_t age_us = e->now.wall.us - local_id_time(id.p).us,
            least_us = 2 * b->shard->host.limits->write_timeout_us;
    return age_us >= least_us || age_us <= -least_us;
}

static void replay_if_wanted(struct batch_replay *b, struct bytes id, struct bytes body)
{
    struct coord_env *e = &b->shard->host.coord;
    struct buf list = {0};
    bool due = is_due(b, id);
    /* What does not decode is of no use to anybody, now or later. */
    if (batch_of_row(local_batches_table(e->view->schema), body, &list) != OK) {
        if (due)
            hint_lost_by_all(e, local_id_time(id.p));
        list.n = 0;
    }
    if (due || is_urgent(b, (const void *)list.p, list.n / sizeof(struct bytes)))
        begin_replay(b, id, &list, body.n);
    buf_free(&list);
}

/* One batch further. False: the walk is over, or has to pause because it met only dead rows. */
static bool walk_batches(struct batch_replay *b)
{
    struct coord_env *e = &b->shard->host.coord;
    struct cursor *c = &b->cursor;
    struct read_command command =
        read_command_of_table(local_batches_table(e->view->schema), wall_s(e->now.wall));
    struct read_budget budget = {
        .rows_max = 1, .bytes_max = READ_BYTES_MAX, .scanned_max = SCANNED_MAX};
    command.partition_limit = 1;
    if (!b->walking)
        b->is_hurried = false;
    cursor_aim(c, b->shard->store, command, budget, 1);
    bool found = cursor_next(c);
    if (found && c->row.pk.n == LOCAL_ID_BYTES)
        replay_if_wanted(b, c->row.pk, c->row.op.body);
    b->walking = c->err == OK && c->more;
    if (b->walking)
        return found;
    cursor_close(c);
    b->replayed_once = true;
    b->due.us = e->now.mono.us + (b->is_hurried ? STEP_US : REPLAY_US);
    return false;
}

static void walk_on(struct batch_replay *b)
{
    for (int i = 0; i < BATCHES_A_STEP && has_room(b) && walk_batches(b); i++) {
    }
}

/* --- The part --------------------------------------------------------------------------------- */

static void tick(struct part *p)
{
    struct batch_replay *b = of_part(p);
    const struct coord_env *e = &b->shard->host.coord;
    if (view_self(e->view) == NULL || b->shard->is_drained || e->now.mono.us < b->due.us)
        return;
    /* A new walk would find the batches that are still in flight. */
    if (!b->walking && b->mutations_in_flight)
        return;
    b->due.us = e->now.mono.us + STEP_US;
    walk_on(b);
}

/* Some writes of a batch may wait for a later view. */
static bool is_idle(const struct part *p)
{
    return of_part(p)->mutations_in_flight == 0;
}

static void metrics(const struct part *p, struct shard_metrics *out)
{
    out->hints.batches_replayed = of_part(p)->replayed;
}

static void free_part(struct part *p)
{
    struct batch_replay *b = of_part(p);
    ensure(b->mutations_in_flight == 0);
    cursor_close(&b->cursor);
    free(b);
}

static const struct part_calls calls = {
    .view_changed = tick, .tick = tick, .is_idle = is_idle, .metrics = metrics, .free = free_part};

void batch_replay_new(struct shard *s)
{
    struct batch_replay *b = xcalloc(1, sizeof *b);
    b->part.calls = &calls;
    b->shard = s;
    shard_add_part(s, &b->part);
}

void batch_replay_note_stored(struct shard *s, const struct bytes *mutations, size_t count)
{
    struct batch_replay *b = of_part(shard_part(s, &calls));
    if (!is_urgent(b, mutations, count))
        return;
    b->is_hurried = true;
    if (!b->walking)
        b->due = s->host.coord.now.mono;
}
