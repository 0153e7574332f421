/* See batch_replay.h. */
#include "server/parts/batch_replay.h"

#include "repair/hints.h"
#include "repair/local.h"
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
    struct sender sender;
    struct shard *shard;
    struct mono_us due;
    bool replayed_once, walking, writing, drained;
    struct cursor cursor;
    struct coord_write write; /* of the batch being replayed */
    struct arena write_arena;
    uint8_t batch_id[16];
    uint64_t replayed;
};

static struct batch_replay *of_part(const struct part *p)
{
    return container_of(p, struct batch_replay, part);
}

static void batch_done(struct batch_replay *b)
{
    struct coord_env *e = &b->shard->host.coord;
    struct buf removal = {0};
    batch_put_removal(&removal, local_batches_table(e->view->schema), b->batch_id, e->now.wall);
    uint64_t seq;
    err_t err = store_write(b->shard->store, buf_bytes(&removal), true, &seq);
    (void)err; /* without room it is found, and replayed, again */
    buf_free(&removal);
    b->replayed++;
}

/* False: the batch stays, for the next walk. */
static bool end_replay(struct batch_replay *b)
{
    bool is_settled = coord_write_is_settled(&b->write);
    b->writing = false;
    if (is_settled)
        batch_done(b);
    coord_write_end(&b->write);
    return is_settled;
}

/* Its mutations that are still of use, as the coordinator takes them. */
static size_t useful(struct batch_replay *b, const struct buf *list, struct coord_mutation *out)
{
    struct coord_env *e = &b->shard->host.coord;
    const struct bytes *all = (const struct bytes *)(const void *)list->p;
    size_t count = 0;
    for (size_t i = 0; i < list->n / sizeof *all; i++) {
        struct mutation m;
        if (hint_is_useless(e->view->schema, all[i], e->now.wall) ||
            mutation_decode(all[i], &m) != OK)
            continue;
        out[count++] =
            (struct coord_mutation){.table = schema_table_by_id(e->view->schema, &m.table_id),
                                    .token = m.token,
                                    .bytes = arena_dup(&b->write_arena, all[i])};
    }
    return count;
}

static void replay(struct batch_replay *b, struct bytes id, struct bytes body)
{
    struct coord_env *e = &b->shard->host.coord;
    memcpy(b->batch_id, id.p, sizeof b->batch_id);
    arena_reset(&b->write_arena);
    struct buf list = buf_in(&b->write_arena);
    /* What does not decode is of no use to anybody, now or later. */
    if (batch_of_row(local_batches_table(e->view->schema), body, &list) != OK)
        list.n = 0;
    struct coord_mutation *mutations =
        arena_alloc(&b->write_arena, sizeof *mutations * (list.n / sizeof(struct bytes) + 1));
    size_t count = useful(b, &list, mutations);
    if (count == 0) {
        batch_done(b);
        return;
    }
    struct coord_write_options o = {
        .env = e,
        .type = "BATCH",
        .mutations = mutations,
        .count = count,
        .deadline = {e->now.mono.us + b->shard->host.limits->write_timeout_us},
        .arena = &b->write_arena,
        .sender = &b->sender,
        .replay = true,
    };
    err_t err = coord_write_start(&b->write, &o, &b->shard->out, NULL);
    ensure(err == OK);
    coord_write_keep_schema(&b->write, e->view->schema);
    b->writing = true;
    if (b->write.pending == 0)
        end_replay(b);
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

/* One batch further. False: the walk has to wait, as one is written or there were only dead ones,
 * or is over. */
static bool walk_batches(struct batch_replay *b)
{
    struct coord_env *e = &b->shard->host.coord;
    struct cursor *c = &b->cursor;
    struct read_command command =
        read_command_of_table(local_batches_table(e->view->schema), wall_s(e->now.wall));
    struct read_budget budget = {
        .rows_max = 1, .bytes_max = READ_BYTES_MAX, .scanned_max = SCANNED_MAX};
    command.partition_limit = 1;
    cursor_aim(c, b->shard->store, command, budget, 1);
    bool found = cursor_next(c);
    if (found && c->row.pk.n == sizeof b->batch_id && is_due(b, c->row.pk))
        replay(b, c->row.pk, c->row.op.body);
    b->walking = c->err == OK && c->more;
    if (b->walking)
        return found && !b->writing;
    cursor_close(c);
    b->replayed_once = true;
    b->due.us = e->now.mono.us + REPLAY_US;
    return false;
}

static void walk_on(struct batch_replay *b)
{
    for (int i = 0; i < BATCHES_A_STEP && walk_batches(b); i++) {
    }
}

static void reply(struct sender *sender, struct message *m)
{
    struct batch_replay *b = container_of(sender, struct batch_replay, sender);
    if (coord_write_reply(&b->write, m, &b->shard->out) != COORD_ENDED)
        return;
    /* While replicas are down coordinators leave batches as fast as clients send them. */
    if (end_replay(b) && b->walking && !b->drained)
        walk_on(b);
}

/* --- The part --------------------------------------------------------------------------------- */

static void tick(struct part *p)
{
    struct batch_replay *b = of_part(p);
    const struct coord_env *e = &b->shard->host.coord;
    if (view_self(e->view) == NULL || b->drained || b->writing || e->now.mono.us < b->due.us)
        return;
    b->due.us = e->now.mono.us + STEP_US;
    walk_on(b);
}

static void drain(struct part *p)
{
    of_part(p)->drained = true;
}

/* Some writes of a batch may wait for a later view. */
static bool is_idle(const struct part *p)
{
    return !of_part(p)->writing;
}

static void metrics(const struct part *p, struct shard_metrics *out)
{
    out->hints.batches_replayed = of_part(p)->replayed;
}

static void free_part(struct part *p)
{
    struct batch_replay *b = of_part(p);
    ensure(!b->writing);
    cursor_close(&b->cursor);
    arena_free(&b->write_arena);
    free(b);
}

void batch_replay_new(struct shard *s)
{
    static const struct part_calls calls = {.view_changed = tick,
                                            .tick = tick,
                                            .drain = drain,
                                            .is_idle = is_idle,
                                            .metrics = metrics,
                                            .free = free_part};
    struct batch_replay *b = xcalloc(1, sizeof *b);
    b->part.calls = &calls;
    b->sender.reply = reply;
    b->shard = s;
    arena_init(&b->write_arena, 0);
    shard_add_part(s, &b->part);
}
