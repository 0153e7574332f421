/* Replicas that move while clients read and write, in clusters whose members are given
 * (sim_oracle.c): every so often all nodes get other tokens, as if many joined and left at once.
 *
 *   the old replicas ──▶ both sets count ──(each node knows it; each key is copied)──▶ the new ones
 *
 * Nodes hear of each step at different times, and a thread's lane before its shards. Who has not
 * heard of it goes on judging by the old replicas: what keeps his late writes from being lost is
 * the fence, and that each message has the epoch of the view that judges it. */
#include "cql/base/map.h"
#include "cql/data/resolve.h"
#include "server/parts/hinter.h"
#include "tests/sim/faults.h"

enum { LOOK_US = 50000, HASTE_US = 500, HEAR_US_MAX = 100000, COPIES_MAX = 2 * 5 * SIM_DCS_FEW };

enum move_step { MOVE_NONE, MOVE_BOTH, MOVE_COPIED, MOVE_SPREAD };

/* --- News ------------------------------------------------------------------------------------- */

/* Some round trips: a request that each step refuses must get on between two of them. */
static int64_t pause_us(const struct sim *s)
{
    return HEAR_US_MAX + 6 * (s->options.dc_latency_us + s->options.latency_us_max);
}

static void tell(struct sim *s, const char *what)
{
    s->move_at = s->now_us + pause_us(s);
    s->ring.epoch++;
    coverage_happen(MIX(MOVES));
    sim_trace(s, "--- epoch %llu: %s", (unsigned long long)s->ring.epoch, what);
    for (uint32_t i = 0; i < s->options.nodes_count; i++)
        s->nodes[i].hears_at = s->now_us + sim_between(&s->faults, 0, HEAR_US_MAX);
}

static bool is_awake(const struct sim *s, const struct sim_node *n)
{
    return n->up && n->paused_until <= s->now_us;
}

static void hear(struct sim *s)
{
    for (uint32_t i = 0; i < s->options.nodes_count; i++) {
        struct sim_node *n = &s->nodes[i];
        if (!is_awake(s, n) || n->ring.epoch == s->ring.epoch || n->hears_at > s->now_us)
            continue;
        n->ring = s->ring;
        sim_oracle_publish(n);
        sim_delay_messages(n, MOMENT_NEW_RING);
    }
}

static bool all_have_heard(const struct sim *s)
{
    for (uint32_t i = 0; i < s->options.nodes_count; i++) {
        const struct sim_node *n = &s->nodes[i];
        if (!is_awake(s, n))
            return false;
        for (uint16_t k = 0; k < n->node.topology.shards; k++)
            if (n->machines.shards[k].host.coord.view->epoch != s->ring.epoch ||
                shard_is_fenced(&n->machines.shards[k])) /* it empties what it had of a range */
                return false;
    }
    return true;
}

/* --- Copying ---------------------------------------------------------------------------------- */

static struct shard *shard_of(struct sim_node *n, struct token token)
{
    const struct topology *t = &n->node.topology;
    return &n->machines.shards[token_shard(token, t->shards, t->ignore_msb)];
}

static struct read_command command_for(struct sim_node *n, const struct table *t)
{
    static const uint8_t above[] = {0xff};
    static struct slice whole = {.lower = {(const uint8_t *)"", 0}, .upper = {above, 1}};
    return (struct read_command){.table = t,
                                 .now_s = wall_s(sim_node_now(n).wall),
                                 .slices = &whole,
                                 .slices_count = 1,
                                 .want_static = true,
                                 .with_tombstones = true};
}

static struct bytes read_all(struct sim *s, struct shard *shard, const struct read_command *c,
                             struct arena *a)
{
    struct read_position from = {0};
    struct read_budget budget = {
        .rows_max = 1000000, .bytes_max = 64 << 20, .scanned_max = 10000000};
    struct buf out = buf_in(a);
    bool more;
    uint64_t seq;
    if (store_read(shard->store, c, &from, &budget, a, &out, &more, &seq) != OK || more)
        sim_fail(s, "shard %u: what is to be copied cannot be read", shard->id);
    return buf_bytes(&out);
}

/* Writes what a replica lacks. The log thread hears of it with the shard's next turn. */
static bool write_copy(struct sim_node *n, const struct result_repair *x)
{
    struct shard *shard = shard_of(n, x->token);
    struct sim_thread *t = sim_thread_of(n, shard->id);
    uint64_t seq = 0;
    turn_awake(&t->turn, shard);
    err_t err = store_write(shard->store, x->mutation, true, &seq);
    if (err != OK)
        shard->flush_now = true;
    if (seq > shard->sync_seq)
        shard->sync_seq = seq;
    sim_thread_wake(t, n->sim->now_us + 1);
    return err == OK;
}

/* Makes all replicas of a key equal, of both sets. False: one has no room now. */
static bool copy_key(struct sim *s, const struct table *t, struct bytes pk)
{
    const struct view *v = s->nodes[0].machines.shards[0].host.coord.view;
    struct token token = token_of_key(pk);
    struct replica_answer answers[COPIES_MAX];
    uint16_t count;
    const uint16_t *nodes =
        placement_replicas(view_keyspace(v, t->keyspace)->placement, token, &count);
    struct arena a;
    arena_init(&a, 0);
    struct read_command c = command_for(&s->nodes[0], t);
    c.keys = &pk;
    c.keys_count = 1;
    for (uint16_t i = 0; i < count; i++)
        answers[i] = (struct replica_answer){
            .result = read_all(s, shard_of(&s->nodes[nodes[i]], token), &c, &a)};
    struct read_position start = {0};
    struct resolution found = {.live = buf_in(&a),
                               .repairs_arena = &a,
                               .created = sim_node_now(&s->nodes[0]).wall,
                               .horizon_s = INT64_MIN};
    bool done = true;
    if (result_resolve(&c, &start, answers, count, &found) != OK)
        sim_fail(s, "a key of %.*s cannot be copied", BYTES_FMT(t->name));
    for (size_t i = 0; i < found.repairs_count && done; i++)
        done = write_copy(&s->nodes[nodes[found.repairs[i].answer]], &found.repairs[i]);
    arena_free(&a);
    return done;
}

/* Each key that a shard holds, unless it was copied already. */
static bool copy_shard(struct sim *s, struct sim_node *n, uint16_t shard, const struct table *t,
                       struct map *copied, struct arena *a)
{
    struct read_command c = command_for(n, t);
    c.is_range = c.start_inclusive = true;
    c.start = TOKEN_MIN;
    c.end = TOKEN_MAX;
    struct result_iter it = result_iter(read_all(s, &n->machines.shards[shard], &c, a));
    struct bytes pk;
    struct cur ops;
    while (result_next(&it, &pk, &ops)) {
        if (result_skip(&it, &ops) != OK)
            sim_fail(s, "node %u, shard %u: what was read does not decode", n->index, shard);
        if (map_get(copied, pk))
            continue;
        map_put(copied, pk, s);
        if (!copy_key(s, t, pk))
            return false;
    }
    return true;
}

static bool copy_table(struct sim *s, const struct table *t)
{
    struct map copied = {0};
    struct arena a;
    arena_init(&a, 0);
    bool done = true;
    for (uint32_t i = 0; i < s->options.nodes_count && done; i++)
        for (uint16_t k = 0; k < s->nodes[i].node.topology.shards && done; k++)
            done = copy_shard(s, &s->nodes[i], k, t, &copied, &a);
    map_free(&copied);
    arena_free(&a);
    return done;
}

static bool copy_all(struct sim *s)
{
    const struct schema *schema = s->nodes[0].machines.shards[0].host.schema;
    const struct keyspace *ks = schema_keyspace(schema, bytes_str("ks"));
    const struct table *t;
    for (size_t i = 0; (t = schema_next_table(schema, ks, &i));)
        if (!copy_table(s, t))
            return false;
    return true;
}

/* Restarts so far: what was copied to a node that was killed since may be lost. */
static uint64_t lives(const struct sim *s)
{
    uint64_t n = 0;
    for (uint32_t i = 0; i < s->options.nodes_count; i++)
        n += s->nodes[i].life;
    return n;
}

static bool copies_are_synced(const struct sim *s)
{
    for (uint32_t i = 0; i < s->options.nodes_count; i++)
        for (uint16_t k = 0; k < s->nodes[i].node.topology.shards; k++) {
            const struct shard *shard = &s->nodes[i].machines.shards[k];
            if (!s->nodes[i].up || shard->sync_seq > store_synced_seq(shard->store))
                return false;
        }
    return true;
}

/* Hints do not follow a range that moves: those of before are delivered first. */
static bool hints_wait(const struct sim *s)
{
    bool any = false;
    for (uint32_t i = 0; i < s->options.nodes_count && !any; i++)
        for (uint16_t k = 0; k < s->nodes[i].node.topology.shards && !any; k++) {
            json_t *pending = hinter_pending(&s->nodes[i].machines.shards[k]);
            any = json_array_size(pending) > 0;
            json_decref(pending);
        }
    return any;
}

/* --- The steps -------------------------------------------------------------------------------- */

static void draw_tokens(struct sim *s)
{
    for (uint32_t i = 0; i < s->options.nodes_count; i++) {
        struct token *t = arena_array(&s->nodes[i].arena, struct token, s->options.num_tokens);
        for (uint32_t k = 0; k < s->options.num_tokens; k++)
            t[k].value = (int64_t)(prng_u64(&s->faults) >> 1 << 1);
        s->ring.next[i] = t;
    }
}

static void go_on(struct sim *s)
{
    switch ((enum move_step)s->move_step) {
    case MOVE_NONE:
        if (s->phase != SIM_RUN || s->now_us < s->move_at)
            return;
        draw_tokens(s);
        tell(s, "two sets of replicas count");
        s->move_step = MOVE_BOTH;
        return;
    case MOVE_BOTH:
        if (!all_have_heard(s) || hints_wait(s) || !copy_all(s))
            return;
        s->move_lives = lives(s);
        s->move_step = MOVE_COPIED;
        return;
    case MOVE_COPIED:
        if (lives(s) != s->move_lives || hints_wait(s)) {
            s->move_step = MOVE_BOTH;
        } else if (s->now_us >= s->move_at && copies_are_synced(s)) {
            memcpy(s->ring.tokens, s->ring.next, sizeof s->ring.tokens);
            memset(s->ring.next, 0, sizeof s->ring.next);
            tell(s, "the new replicas count");
            s->move_step = MOVE_SPREAD;
        }
        return;
    case MOVE_SPREAD:
        if (!all_have_heard(s))
            return;
        s->counts.moves++;
        s->moved_us = s->now_us;
        s->move_at =
            s->now_us + pause_us(s) + sim_between(&s->faults, 0, s->options.every_us[MIX_MOVES]);
        s->move_step = MOVE_NONE;
        return;
    }
}

static void look(struct sim *s, void *ctx, uint64_t n)
{
    (void)ctx;
    (void)n;
    hear(s);
    go_on(s);
    sim_in(s, s->move_step == MOVE_NONE ? LOOK_US : HASTE_US, look, NULL, 0);
}

void sim_moves_start(struct sim *s)
{
    s->ring.epoch = 1;
    for (uint32_t i = 0; i < s->options.nodes_count; i++)
        s->ring.tokens[i] = s->nodes[i].node.own_tokens;
    for (uint32_t i = 0; i < s->options.nodes_count; i++)
        s->nodes[i].ring = s->ring;
    if (s->options.every_us[MIX_MOVES])
        sim_in(s, LOOK_US, look, NULL, 0);
}
