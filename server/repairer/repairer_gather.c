/* One ask of a repair session, put to all shards of this node that it concerns, and their answers
 * as one. See repairer_priv.h.
 *
 * Entries of several shards are merged up to the least place where one of them stopped, or to where
 * the answer is full; from there all go on, so that where a list goes on is one key, whatever the
 * number of shards. Mostly one shard has the whole range: then its bytes are passed on as they
 * are. */
#include "server/repairer/repairer_priv.h"

#include "repair/floors.h"
#include "storage/stream_piece.h"

#include <stdlib.h>

/* What a shard may answer at least, however many share an answer: of leaves here and there each has
 * a few, and one that stops early stops all. */
enum { SHARD_BYTES_MIN = 4 * 1024 };
/* A shard has the view of shard 0 by then. What a session holds is let go however late that is: who
 * gave up would never ask again. */
enum { EARLY_US = 10 * 1000 * 1000 };

struct merged_ask {
    struct sender sender;
    struct list item; /* of repairer.gathers */
    struct repairer *repairer;
    struct arena arena;
    struct repair_ask ask;    /* copied; its bytes_max is of one shard */
    size_t bytes_max;         /* of the answer */
    struct message_bytes *to; /* NULL: the replica machine is told */
    struct gather asked;
    struct message_repair *parts; /* its messages */
    /* LEAVES: whose turn it is, as next_turn() has it. */
    uint32_t turn;
    /* TAKE: by shard, whether any of the mutations is its own. */
    bool *takes;
};

/* --- The ask ---------------------------------------------------------------------------------- */

static void *copy(struct arena *a, const void *p, size_t bytes)
{
    void *out = arena_alloc(a, bytes);
    if (bytes)
        memcpy(out, p, bytes);
    return out;
}

/* The replica machine's pointers live until it is called again. */
static void copy_ask(struct merged_ask *g, const struct repair_ask *ask)
{
    struct arena *a = &g->arena;
    g->ask = *ask;
    g->ask.ranges = copy(a, ask->ranges, ask->ranges_count * sizeof *ask->ranges);
    g->ask.bounds = copy(a, ask->bounds, ask->bounds_count * sizeof *ask->bounds);
    g->ask.tables = copy(a, ask->tables, ask->tables_count * sizeof *ask->tables);
    g->ask.position = arena_dup(a, ask->position);
    g->ask.pk = arena_dup(a, ask->pk);
    struct tree_entry *keys = copy(a, ask->keys, ask->keys_count * sizeof *keys);
    for (size_t i = 0; i < ask->keys_count; i++) {
        keys[i].pk = arena_dup(a, keys[i].pk);
        keys[i].ck = arena_dup(a, keys[i].ck);
    }
    g->ask.keys = keys;
}

static bool owns_some(const struct topology *t, const struct repair_ask *ask, uint16_t shard)
{
    for (size_t i = 0; i < ask->ranges_count; i++)
        if (repair_shard_owns(t, shard, ask->ranges[i].after, ask->ranges[i].to))
            return true;
    return false;
}

/* Mutations are not merged: the shards answer for LEAVES in turn, each until it has told all, and
 * not the same one first for all ranges. */
static uint16_t shard_of_turn(const struct topology *t, const struct repair_ask *ask, uint32_t turn)
{
    return (uint16_t)((tree_leaf(ask->ranges[0].to) + turn) % t->shards);
}

/* The first turn from that one on of a shard that has something of it; t->shards: none has. */
static uint32_t next_turn(const struct topology *t, const struct repair_ask *ask, uint32_t turn)
{
    while (turn < t->shards && !owns_some(t, ask, shard_of_turn(t, ask, turn)))
        turn++;
    return turn;
}

/* A position of LEAVES is the turn, be16, and the shard's position. */
static void take_turn(struct merged_ask *g, const struct topology *t)
{
    struct cur c = cur_of(g->ask.position);
    uint32_t turn = g->ask.position.n ? cur_be16(&c) : 0;
    g->turn = next_turn(t, &g->ask, cur_ok(&c) ? turn : t->shards);
    g->ask.position = g->turn == turn ? cur_take(&c, cur_left(&c)) : BYTES_NULL;
}

/* Mostly all are one shard's, as they come from one of another node. What cannot be read is told by
 * whoever looks at it. */
static void find_takers(struct merged_ask *g, const struct topology *t)
{
    struct token token;
    g->takes = arena_array(&g->arena, bool, t->shards);
    for (struct cur c = cur_of(g->ask.mutations); !cur_at_end(&c);) {
        bool good = item_token(cur_take(&c, cur_be32(&c)), &token) == OK;
        g->takes[good ? topology_shard(t, token) : 0] = true;
    }
}

/* Does the ask concern that shard. */
static bool concerns(const struct topology *t, const struct merged_ask *g, uint16_t shard)
{
    const struct repair_ask *ask = &g->ask;
    switch (ask->kind) {
    case ASK_ROWS:
    case ASK_HEAL: return topology_shard(t, ask->token) == shard;
    case ASK_LEAVES: return g->turn < t->shards && shard_of_turn(t, ask, g->turn) == shard;
    case ASK_SETTLE:
    case ASK_DAMAGE:
    case ASK_RANGE_SUMS:
    case ASK_ENTRIES: return owns_some(t, ask, shard);
    case ASK_TAKE: return g->takes[shard];
    case ASK_SUMS:
        return repair_shard_owns(t, shard, ask->bounds[0], ask->bounds[ask->bounds_count - 1]);
    default: return true;
    }
}

/* --- The answers ------------------------------------------------------------------------------ */

struct head {
    struct tree_entry_iter it;
    struct tree_entry entry;
    bool there;
};

static bool advance(struct head *h)
{
    h->there = tree_entry_next(&h->it, &h->entry);
    return !h->it.cur.bad;
}

/* The least place where a shard stopped; false: none did. */
static err_t least_position(const struct merged_ask *g, struct bytes *position,
                            struct tree_entry *key)
{
    *position = BYTES_NULL;
    for (size_t i = 0; i < g->asked.count; i++) {
        struct tree_entry k;
        if (!g->parts[i].more)
            continue;
        TRY(repair_shard_position_entry(buf_bytes(&g->parts[i].position), &k));
        if (position->p && tree_entry_compare(&k, key) >= 0)
            continue;
        *key = k;
        *position = buf_bytes(&g->parts[i].position);
    }
    return OK;
}

static bool is_behind(const struct tree_entry *e, const struct tree_entry *limit)
{
    if (limit->kind == UINT8_MAX) /* behind all that its token has */
        return e->token.value > limit->token.value;
    return tree_entry_compare(e, limit) > 0;
}

static struct head *least_head(struct head *heads, size_t count)
{
    struct head *least = NULL;
    for (size_t i = 0; i < count; i++)
        if (heads[i].there &&
            (least == NULL || tree_entry_compare(&heads[i].entry, &least->entry) < 0))
            least = &heads[i];
    return least;
}

static err_t merge_entries(struct merged_ask *g, struct repair_answer *a)
{
    struct tree_entry limit;
    TRY(least_position(g, &a->position, &limit));
    a->more = a->position.p != NULL;
    if (g->asked.count == 1) {
        a->bytes = buf_bytes(&g->parts[0].bytes);
        return OK;
    }
    struct head *heads = arena_array(&g->arena, struct head, g->asked.count);
    for (size_t i = 0; i < g->asked.count; i++) {
        heads[i].it.cur = cur_of(buf_bytes(&g->parts[i].bytes));
        if (!advance(&heads[i]))
            return ERR_CORRUPT;
    }
    struct buf out = buf_in(&g->arena);
    struct tree_entry before;
    bool any = false;
    for (struct head *h; (h = least_head(heads, g->asked.count));) {
        if (a->more && is_behind(&h->entry, &limit))
            break;
        if (any && out.n >= g->bytes_max) {
            struct buf position = buf_in(&g->arena);
            repair_shard_position(&position, &before);
            a->position = buf_bytes(&position);
            a->more = true;
            break;
        }
        tree_entry_put(&out, any ? &before : NULL, &h->entry);
        before = h->entry; /* points into the shard's bytes */
        any = true;
        if (!advance(h))
            return ERR_CORRUPT;
    }
    a->bytes = buf_bytes(&out);
    return OK;
}

static void add_sums(struct merged_ask *g, struct repair_answer *a)
{
    size_t count = repair_ask_sums(&g->ask);
    struct tree_sum *sums = arena_array(&g->arena, struct tree_sum, count);
    for (size_t i = 0; i < g->asked.count; i++)
        for (size_t k = 0; k < count; k++)
            tree_sum_add(&sums[k], g->parts[i].sums[k]);
    a->sums = sums;
}

/* Of the one shard whose turn it was. */
static void take_leaves(struct merged_ask *g, struct repair_answer *a)
{
    const struct topology *t = &g->repairer->shard->node->topology;
    if (g->asked.count == 0)
        return;
    const struct message_repair *part = &g->parts[0];
    uint32_t next = part->more ? g->turn : next_turn(t, &g->ask, g->turn + 1);
    struct buf position = buf_in(&g->arena);
    a->bytes = buf_bytes(&part->bytes);
    a->done = part->done;
    a->more = next < t->shards;
    if (a->more) {
        buf_be16(&position, (uint16_t)next);
        if (part->more)
            buf_put_bytes(&position, buf_bytes(&part->position));
    }
    a->position = buf_bytes(&position);
}

static err_t merge_floors(struct merged_ask *g, struct repair_answer *a)
{
    struct floors all = {0};
    struct buf reply = buf_in(&g->arena);
    err_t err = OK;
    for (size_t i = 0; i < g->asked.count && err == OK; i++)
        err = floors_merge(&all, buf_bytes(&g->parts[i].bytes), NULL);
    buf_zigzag(&reply, wall_s(repairer_env(g->repairer)->now.wall));
    floors_put(&reply, &all);
    a->bytes = buf_bytes(&reply);
    token_times_free(&all.times);
    return err;
}

static void join_bytes(struct merged_ask *g, struct repair_answer *a)
{
    struct buf all = buf_in(&g->arena);
    for (size_t i = 0; i < g->asked.count; i++)
        buf_put_bytes(&all, buf_bytes(&g->parts[i].bytes));
    a->bytes = buf_bytes(&all);
}

static void merge(struct merged_ask *g, struct repair_answer *a)
{
    *a = (struct repair_answer){.err = OK};
    for (size_t i = 0; i < g->asked.count && a->err == OK; i++)
        a->err = g->parts[i].head.err;
    if (a->err != OK)
        return;
    switch (g->ask.kind) {
    case ASK_HOLD:
        if (g->ask.asks_grid)
            a->grid_bits = repairer_grid_bits(g->repairer, &g->ask.table_id, g->ask.ranges,
                                              g->ask.ranges_count);
        for (size_t i = 0; i < g->asked.count; i++)
            a->lacks |= g->parts[i].lacks;
        return;
    case ASK_SUMS:
    case ASK_RANGE_SUMS:
    case ASK_TABLES: add_sums(g, a); return;
    case ASK_ENTRIES: a->err = merge_entries(g, a); return;
    case ASK_FLOORS: a->err = merge_floors(g, a); return;
    case ASK_LEAVES: take_leaves(g, a); return;
    case ASK_DAMAGE: join_bytes(g, a); return;
    case ASK_ROWS:
        a->bytes = buf_bytes(&g->parts[0].bytes);
        a->done = g->parts[0].done;
        return;
    default: return;
    }
}

static void merged_ask_free(struct merged_ask *g)
{
    for (size_t i = 0; i < g->asked.count; i++) {
        buf_free(&g->parts[i].bytes);
        buf_free(&g->parts[i].position);
    }
    list_remove(&g->item);
    gather_free(&g->asked);
    arena_free(&g->arena);
    free(g);
}

/* Starts the ask that follows one without a session. Returns true if that takes over the reply. */
static bool follow_sessionless(struct merged_ask *g, err_t err)
{
    struct repairer *r = g->repairer;
    struct repair_ask next = g->ask;
    bool has_flushed = g->ask.kind == ASK_FLUSH && err == OK;
    if (has_flushed)
        repair_replica_flushed(r->replica, &g->ask.parent);
    next.kind = has_flushed ? ASK_RANGE_SUMS : ASK_RELEASE;
    next.is_sessionless = has_flushed;
    if (has_flushed || !r->shard->is_drained)
        gather_start(r, &next, has_flushed ? g->to : NULL);
    return has_flushed;
}

static void finish(struct merged_ask *g)
{
    struct repairer *r = g->repairer;
    struct repair_answer a;
    merge(g, &a);
    if (g->ask.is_sessionless && follow_sessionless(g, a.err)) {
        merged_ask_free(g);
        return;
    }
    if (g->to == NULL) {
        bool is_task = g->ask.kind != ASK_RELEASE;
        if (is_task)
            repair_replica_finished(r->replica, &g->ask.session, g->ask.kind, a.err);
        merged_ask_free(g);
        if (is_task)
            repairer_serve_waiting(r);
        return;
    }
    struct buf reply = {0};
    if (a.err == OK)
        repair_replica_answer(&g->ask, &a, &reply);
    struct message_bytes *to = g->to;
    repairer_pace_answered(r, &g->ask, reply.n);
    merged_ask_free(g);
    repairer_answer(r, to, a.err, &reply);
}

static void take_part(struct sender *sender, struct message *m)
{
    struct merged_ask *g = container_of(sender, struct merged_ask, sender);
    (void)m;
    if (gather_reply(&g->asked))
        finish(g);
}

void gather_start(struct repairer *r, const struct repair_ask *ask, struct message_bytes *to)
{
    const struct topology *t = &r->shard->node->topology;
    struct merged_ask *g = xcalloc(1, sizeof *g);
    arena_init(&g->arena, 0);
    g->sender.reply = take_part;
    g->repairer = r;
    g->to = to;
    copy_ask(g, ask);
    list_push_back(&r->gathers, &g->item);
    if (ask->kind == ASK_LEAVES)
        take_turn(g, t);
    if (ask->kind == ASK_TAKE)
        find_takers(g, t);
    uint16_t *shards = arena_array(&g->arena, uint16_t, t->shards), count = 0;
    for (uint16_t i = 0; i < t->shards; i++)
        if (concerns(t, g, i))
            shards[count++] = i;
    struct message_repair question = {
        .head = {.sender = &g->sender,
                 .from = r->shard->id,
                 .verb = VERB_REPAIR_ASK,
                 .deadline = {ask->kind == ASK_RELEASE ? 0
                                                       : repairer_env(r)->now.mono.us + EARLY_US},
                 .epoch = ask->kind == ASK_TAKE || ask->is_sessionless
                              ? to->head.epoch
                              : repairer_env(r)->view->epoch},
        .ask = &g->ask};
    gather_ask(&g->asked, &question.head, sizeof question, shards, count, &r->shard->out);
    g->parts = g->asked.messages;
    for (size_t i = 0; i < count && repair_ask_sums(ask); i++)
        g->parts[i].sums = arena_array(&g->arena, struct tree_sum, repair_ask_sums(ask));
    g->bytes_max = ask->bytes_max;
    if (g->asked.count > 1) {
        size_t share = ask->bytes_max / g->asked.count;
        g->ask.bytes_max = share > SHARD_BYTES_MIN ? share : SHARD_BYTES_MIN;
    }
    if (count == 0)
        finish(g);
}
