/* Reads from every combination of fast, slow, silent and failing replicas, in virtual time. A read
 * must succeed if enough replicas are fast or slow. In any case it must send few messages. */
/* Tiers: rest, and long with sanitizers. */
#include "tests/unit/coord/read_world.h"

#include "server/cluster/features.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { FAST_US = 1000, SLOW_US = 150 * 1000, TIMEOUT_US = 5000 * 1000 };
enum { KEYS = 2, MESSAGES_PER_REPLICA_MAX = 40 };

enum reaction { FAST, SLOW, SILENT, FAILING };
static const char *const reaction_names[] = {"fast", "slow", "silent", "failing"};

/* A replica that answers no read gets no repair. */
static const struct behaviour {
    enum reaction read, repair;
} behaviours[] = {{FAST, FAST},     {FAST, SLOW},      {FAST, SILENT}, {FAST, FAILING},
                  {SLOW, FAST},     {SLOW, SLOW},      {SLOW, SILENT}, {SLOW, FAILING},
                  {SILENT, SILENT}, {FAILING, FAILING}};
enum { BEHAVIOURS = sizeof behaviours / sizeof *behaviours };

enum shape { ONE_KEY, SEVERAL_KEYS, RANGE, LISTING, SHAPES };
/* With KEEP_DIFFERING, each replica gets a new write before each read, so every attempt needs a
 * repair. */
enum data { ONE_IS_NEWER, ALL_DIFFER, KEEP_DIFFERING, DATA_KINDS };
static const struct retry_policy policies[] = {{.kind = RETRY_FIXED, .fixed_ms = 50},
                                               {.kind = RETRY_ALWAYS}};
enum { VARIANTS = SHAPES * DATA_KINDS * 2 };

struct scenario {
    struct world w;
    uint16_t cl;
    struct behaviour replicas[NODES_MAX];
    enum shape shape;
    enum data data;
    int64_t timestamp, deadline_us;
    int64_t due_us[FLYING_MAX]; /* of each message in w.flying */
    uint32_t sent, sent_in_vain;
};

static err_t discard(void *ctx, struct bytes result, bool more, bool *want_more)
{
    (void)ctx;
    (void)result;
    *want_more = more;
    return OK;
}

static uint32_t all_rows(void *ctx)
{
    (void)ctx;
    return UINT32_MAX;
}

static void write_only_to(struct scenario *s, uint32_t node)
{
    for (uint32_t key = 0; key < KEYS; key++)
        world_write_cell(&s->w, node, key, node, ++s->timestamp, bytes_str("v"));
}

static enum reaction reaction_to(const struct scenario *s, const struct message *m)
{
    const struct behaviour *b = &s->replicas[world_node_of(m)];
    return m->verb == VERB_WRITE ? b->repair : b->read;
}

static void send_all(struct scenario *s)
{
    struct world *w = &s->w;
    for (struct message *m; (m = message_pop(&w->out)) != NULL; s->sent++) {
        enum reaction r = reaction_to(s, m);
        s->sent_in_vain += r >= SILENT;
        s->due_us[w->flying_count] =
            r == SILENT ? s->deadline_us : w->env.now.mono.us + (r == SLOW ? SLOW_US : FAST_US);
        w->flying[w->flying_count++] = m;
    }
}

static err_t serve(struct scenario *s, struct message *m)
{
    if (s->w.env.now.mono.us >= s->deadline_us)
        return ERR_TIMED_OUT;
    if (reaction_to(s, m) == FAILING)
        return ERR_IO;
    if (s->shape == LISTING) {
        container_of(m, struct message_read, head)->more = false;
        return OK;
    }
    if (s->data == KEEP_DIFFERING && m->verb != VERB_WRITE)
        write_only_to(s, world_node_of(m));
    return world_serve(&s->w, m);
}

/* Fires the read's timer or delivers a reply to any read, whichever is due first. */
static void step(struct scenario *s, struct coord_read *r)
{
    struct world *w = &s->w;
    struct message_queue reply = {0};
    uint32_t first = 0;
    send_all(s);
    assert_true(w->flying_count > 0);
    for (uint32_t i = 1; i < w->flying_count; i++)
        first = s->due_us[i] < s->due_us[first] ? i : first;
    if (coord_read_deadline(r).us < s->due_us[first]) {
        w->env.now.mono = coord_read_deadline(r);
        coord_read_tick(r, &w->out);
        return;
    }
    struct message *m = w->flying[first];
    w->env.now.mono.us = s->due_us[first];
    w->flying[first] = w->flying[--w->flying_count];
    s->due_us[first] = s->due_us[w->flying_count];
    message_reply(&reply, m, serve(s, m));
    struct coord_read *asker = coord_read_of(m);
    bool has_ended = coord_read_reply(asker, message_pop(&reply), &w->out) == COORD_ENDED;
    assert_int_equal(has_ended, coord_read_progress(asker) == COORD_ENDED);
}

static struct coord_read *start_read(struct scenario *s, const struct replica_plan *earlier)
{
    static struct sender asker;
    static const struct read_position from;
    static const struct find entries;
    struct world *w = &s->w;
    struct table *view = arena_new(&w->arena, struct table);
    struct read_command *c = arena_new(&w->arena, struct read_command);
    *view = w->table;
    view->base = &w->table;
    *c = read_command_of_partition(s->shape == LISTING ? view : &w->table, w->pks, NOW_S);
    c->keys_count = s->shape == SEVERAL_KEYS ? KEYS : 1;
    c->is_range = s->shape == RANGE;
    c->find = s->shape == LISTING ? &entries : NULL;
    c->start = TOKEN_MIN;
    c->end = TOKEN_MAX;
    struct coord_read_options o = {.env = &w->env,
                                   .cl = s->cl,
                                   .command = c,
                                   .position = &from,
                                   .sink = {.ctx = w, .consume = discard, .rows_wanted = all_rows},
                                   .deadline = {s->deadline_us},
                                   .arena = &w->arena,
                                   .sender = &asker,
                                   .spares = &w->spares,
                                   .earlier_plan = earlier};
    return coord_read_start(&o, &w->out);
}

static err_t finish_read(struct scenario *s, struct coord_read *r)
{
    while (coord_read_progress(r) != COORD_ENDED) {
        step(s, r);
        coord_read_check_invariants(r);
    }
    err_t err = coord_read_err(r, &(struct fail){.arena = &s->w.arena});
    coord_read_end(r);
    return err;
}

/* Makes the replicas differ, and lets the dynamic snitch forget the previous read. */
static void prepare(struct scenario *s, uint32_t variant)
{
    struct world *w = &s->w;
    s->shape = variant % SHAPES;
    s->data = variant / SHAPES % DATA_KINDS;
    w->table.options.speculative = policies[variant / SHAPES / DATA_KINDS];
    s->deadline_us = w->env.now.mono.us + TIMEOUT_US;
    s->sent = s->sent_in_vain = 0;
    arena_reset(&w->arena);
    latency_free(w->env.latency);
    w->env.latency = latency_new(variant);
    for (uint32_t i = 0; i < w->nodes_count; i++) {
        for (int shard = 0; shard < SHARDS; shard++) {
            memtable_free(w->nodes[i].memtables[shard]);
            w->nodes[i].memtables[shard] = memtable_new();
        }
        if (i == 0 || s->data != ONE_IS_NEWER)
            write_only_to(s, i);
    }
}

static bool has_enough_healthy(const struct scenario *s)
{
    uint32_t healthy = 0;
    for (uint32_t i = 0; i < s->w.nodes_count; i++)
        healthy += s->replicas[i].repair <= SLOW;
    return healthy > (s->cl == CL_ONE ? 0 : s->w.nodes_count / 2);
}

static bool behaves_well(struct scenario *s, uint32_t variant)
{
    prepare(s, variant);
    err_t err = finish_read(s, start_read(s, NULL));
    if ((err == OK || !has_enough_healthy(s)) &&
        s->sent <= MESSAGES_PER_REPLICA_MAX * s->w.nodes_count)
        return true;
    print_message("variant %u: %s after %u messages; reads/repairs:", variant, err_name(err),
                  s->sent);
    for (uint32_t i = 0; i < s->w.nodes_count; i++)
        print_message(" %s/%s", reaction_names[s->replicas[i].read],
                      reaction_names[s->replicas[i].repair]);
    print_message("\n");
    return false;
}

static void set_up(struct scenario *s, uint32_t replicas, uint16_t cl)
{
    uint64_t seed = 0;
    for (world_init(&s->w, seed); s->w.nodes_count != replicas || s->w.ks.replication.dcs_count;
         world_init(&s->w, ++seed))
        world_free(&s->w);
    for (uint32_t i = 0; i < replicas; i++)
        s->w.members[i].features = FEATURES_KNOWN;
    s->w.ks.replication.factor = (int32_t)replicas;
    s->w.uncut = true;
    s->cl = cl;
    world_set_view(&s->w, 6);
}

/* Without all_variants, only the combinations that must succeed are read, in one variant each. */
static void try_all(uint32_t replicas, uint16_t cl, bool all_variants)
{
    static struct scenario s;
    uint32_t combinations = 1, failures = 0;
    set_up(&s, replicas, cl);
    for (uint32_t i = 0; i < replicas; i++)
        combinations *= BEHAVIOURS;
    for (uint32_t n = 0; n < combinations; n++) {
        for (uint32_t i = 0, digits = n; i < replicas; i++, digits /= BEHAVIOURS)
            s.replicas[i] = behaviours[digits % BEHAVIOURS];
        for (uint32_t variant = 0; all_variants && variant < VARIANTS; variant++)
            failures += !behaves_well(&s, variant);
        if (!all_variants && has_enough_healthy(&s))
            failures += !behaves_well(&s, below(&s.w, VARIANTS));
    }
    world_free(&s.w);
    assert_int_equal(failures, 0);
}

static void one_of_three(void **state)
{
    (void)state;
    try_all(3, CL_ONE, false);
}

static void quorum_of_three(void **state)
{
    (void)state;
    try_all(3, CL_QUORUM, true);
}

static void quorum_of_five(void **state)
{
    (void)state;
    try_all(5, CL_QUORUM, false);
}

enum { READS_IN_TURN = 8, NO_NODE = NODES_MAX };

static void break_only(struct scenario *s, uint32_t node, enum reaction r)
{
    for (uint32_t i = 0; i < s->w.nodes_count; i++)
        s->replicas[i] = i == node ? (struct behaviour){r, r} : (struct behaviour){FAST, FAST};
}

/* Runs the reads of one request, each until it is decided. From the middle on, the node `later` is
 * the broken one, unless that is NO_NODE. Returns how many reads have asked a broken node. */
static uint32_t read_in_turn(struct scenario *s, uint32_t later, enum reaction r)
{
    struct coord_read *reads[READS_IN_TURN];
    uint32_t count = 0;
    latency_free(s->w.env.latency); /* the snitch would send probes, and remember too */
    s->w.env.latency = NULL;
    for (int i = 0; i < READS_IN_TURN; i++) {
        if (i == READS_IN_TURN / 2 && later != NO_NODE)
            break_only(s, later, r);
        s->sent_in_vain = 0;
        reads[i] = start_read(s, i ? coord_read_plan(reads[i - 1]) : NULL);
        while (coord_read_progress(reads[i]) == COORD_WAIT) {
            step(s, reads[i]);
            coord_read_check_invariants(reads[i]);
        }
        send_all(s);
        count += s->sent_in_vain > 0;
    }
    assert_true(s->w.env.now.mono.us < s->deadline_us);
    for (int i = 0; i < READS_IN_TURN; i++)
        assert_int_equal(finish_read(s, reads[i]), OK);
    return count;
}

/* A request asks a broken node in one of its reads only. It returns to that node if another one
 * breaks in its place. */
static void reads_in_turn_remember(void **state)
{
    (void)state;
    static struct scenario s;
    set_up(&s, 3, CL_QUORUM);
    for (enum shape shape = 0; shape < SHAPES; shape++)
        for (enum reaction r = SILENT; r <= FAILING; r++)
            for (uint32_t node = 0; node < 3; node++) {
                prepare(&s, shape);
                break_only(&s, node, r);
                assert_in_range(read_in_turn(&s, NO_NODE, r), 0, 1);
                prepare(&s, shape);
                assert_in_range(read_in_turn(&s, (node + 1) % 3, r), 1, 2);
            }
    world_free(&s.w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_of_three), cmocka_unit_test(quorum_of_three),
        cmocka_unit_test(quorum_of_five), cmocka_unit_test(reads_in_turn_remember)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
