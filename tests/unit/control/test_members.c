/* One node's control in a cluster of many members, five datacenters of three racks: what each thing
 * that happens costs it. The others are played by one gossip machine, which is told what they say,
 * and one voter.
 *
 * It prints CPU times and asserts none. MEMBERS and TOKENS say how large the cluster is;
 * tests/counts/members.py counts the instructions of take_step() up to each report(). */
#include "server/cluster/gossip/gossip_codec.h"
#include "server/control/control_priv.h"
#include "server/coord/moves.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include <cmocka.h>

enum { ROUND_US = 500 * 1000, STEP_US = 50 * 1000, DCS = 5, JOINERS = 20, GENERATION = 1000 };
/* Members by their index: this node is the first voter, and the second speaks for all. */
enum { SELF = 0, SPEAKER = 1 };

struct other {
    uint64_t version;
    bool is_silent;
};

static struct {
    struct arena arena;
    uint32_t members_count, tokens_count;
    struct node node;
    struct control *control;
    struct gossip *speaker;
    struct metadata *voter;
    struct other others[MEMBERS_MAX];
    struct buf state; /* on this node's disk */
    struct now now;
    struct {
        double all_ms, step_ms_max;
        uint64_t sent_bytes, views;
    } cost; /* since the last report */
} w;

static uint32_t setting(const char *name, uint32_t usual)
{
    const char *text = getenv(name);
    return text ? (uint32_t)strtoul(text, NULL, 10) : usual;
}

static struct uuid id_of(uint32_t i)
{
    return (struct uuid){.b = {(uint8_t)i, (uint8_t)(i >> 8), 1}};
}

static struct address address_of(uint32_t i)
{
    return (struct address){{10, 0, (uint8_t)(i >> 8), (uint8_t)i}, 4, 0, 7000};
}

static struct bytes dc_of(uint32_t i)
{
    static const char *const names[DCS] = {"dc1", "dc2", "dc3", "dc4", "dc5"};
    return bytes_str(names[i % DCS]);
}

static struct bytes rack_of(uint32_t i)
{
    static const char *const names[] = {"rack1", "rack2", "rack3"};
    return bytes_str(names[i / DCS % 3]);
}

/* --- What is measured ------------------------------------------------------------------------- */

static double cpu_ms(void)
{
    struct timespec t;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    return (double)t.tv_sec * 1e3 + (double)t.tv_nsec / 1e6;
}

/* Control takes a message, or with NULL does what is due. */
__attribute__((noinline)) static void take_step(struct message *m)
{
    double began = cpu_ms();
    if (m)
        control_message(w.control, w.now, m);
    else
        control_tick(w.control, w.now);
    double ms = cpu_ms() - began;
    w.cost.all_ms += ms;
    w.cost.step_ms_max = ms > w.cost.step_ms_max ? ms : w.cost.step_ms_max;
}

__attribute__((noinline)) static void report(const char *what)
{
    printf("cost: %-42s %8.2f ms, the longest step %6.2f ms, %3llu views, %7llu bytes of gossip\n",
           what, w.cost.all_ms, w.cost.step_ms_max, (unsigned long long)w.cost.views,
           (unsigned long long)w.cost.sent_bytes);
    memset(&w.cost, 0, sizeof w.cost);
}

/* --- The others ------------------------------------------------------------------------------- */

struct said {
    enum gossip_key key;
    struct bytes value;
};

/* The speaker hears a heartbeat of node i, and these values. */
static void say(uint32_t i, const struct said *values, uint8_t count)
{
    struct other *o = &w.others[i];
    struct buf b = {0};
    for (uint8_t k = 0; i == SPEAKER && k < count; k++)
        if (values[k].key != GOSSIP_ADDRESS)
            gossip_announce(w.speaker, values[k].key, values[k].value);
    if (i == SELF || i == SPEAKER || o->is_silent)
        return;
    uint64_t upto = o->version + count + 1;
    gossip_put_sender(&b, GOSSIP_STATES,
                      &(struct gossip_sender){id_of(i), GENERATION, upto, address_of(i)});
    gossip_end_count(&b, gossip_begin_count(&b), 1);
    gossip_put_state(&b, &(struct gossip_state){.host_id = id_of(i),
                                                .generation = GENERATION,
                                                .since = o->version,
                                                .upto = upto,
                                                .heartbeat = upto,
                                                .values_count = count});
    for (uint8_t k = 0; k < count; k++)
        gossip_put_entry(&b, &(struct gossip_entry){(uint8_t)values[k].key, o->version + k + 1,
                                                    values[k].value});
    o->version = upto;
    assert_int_equal(gossip_receive(w.speaker, w.now, address_of(i), buf_bytes(&b)), OK);
    buf_free(&b);
}

static void say_hello(uint32_t i)
{
    uint8_t features[2], room[8];
    struct buf address = buf_in(&w.arena);
    store_be16(features, FEATURES_KNOWN);
    store_be64(room, UINT64_C(1) << 40);
    gossip_put_address(&address, address_of(i));
    const struct said all[] = {{GOSSIP_ADDRESS, buf_bytes(&address)},
                               {GOSSIP_NATIVE_ADDRESS, buf_bytes(&address)},
                               {GOSSIP_STATUS, bytes_str("NORMAL")},
                               {GOSSIP_DC, dc_of(i)},
                               {GOSSIP_RACK, rack_of(i)},
                               {GOSSIP_RELEASE_VERSION, bytes_str("5.0.0")},
                               {GOSSIP_CLUSTER_NAME, w.node.cluster_name},
                               {GOSSIP_RPC_READY, bytes_str("1")},
                               {GOSSIP_ROOM, bytes_of(room, 8)},
                               {GOSSIP_FEATURES, bytes_of(features, 2)}};
    say(i, all, sizeof all / sizeof *all);
}

static void all_serve_the_epoch(void)
{
    uint8_t epoch[8];
    store_be64(epoch, w.control->view->epoch);
    const struct said all[] = {{GOSSIP_EPOCH, bytes_of(epoch, 8)},
                               {GOSSIP_SCHEMA, bytes_of(w.control->view->schema->version.b, 16)}};
    for (uint32_t i = 0; i < w.members_count; i++)
        say(i, all, 2);
}

/* --- Messages --------------------------------------------------------------------------------- */

static void take_from_control(struct message *m)
{
    struct message_queue back = {0};
    if (m->verb == VERB_VIEW) {
        w.cost.views += m->to == 0;
        message_reply(&back, m, OK);
    } else if (m->verb == VERB_GOSSIP) {
        struct message_bytes *b = container_of(m, struct message_bytes, head);
        w.cost.sent_bytes += b->request.n;
        assert_int_equal(gossip_receive(w.speaker, w.now, address_of(SELF),
                                        bytes_skip(buf_bytes(&b->request), 8)),
                         OK);
        message_bytes_free(b);
    } else if (m->verb == VERB_METADATA && !m->is_reply) {
        struct message_bytes *b = container_of(m, struct message_bytes, head);
        uint64_t later;
        message_reply(&back, m,
                      metadata_request(w.voter, w.now, buf_bytes(&b->request), &b->reply, &later));
    }
    if (back.head)
        take_step(message_pop(&back));
}

/* What the speaker has for anybody goes to this node, if it begins or goes on an exchange. */
static bool take_from_speaker(void)
{
    struct gossip_send s;
    for (struct gossip_event e; gossip_next_event(w.speaker, &e);)
        ;
    if (!gossip_next_send(w.speaker, &s))
        return false;
    if (!address_equal(s.to, address_of(SELF)) && s.message.p[1] != GOSSIP_BRIEF)
        return true;
    struct message_bytes *b = calloc(1, sizeof *b);
    b->head = (struct message){.to = ENDPOINT_CONTROL, .verb = VERB_GOSSIP};
    b->from_address = address_of(SPEAKER);
    buf_be64(&b->request, (uint64_t)w.now.wall.us);
    buf_put_bytes(&b->request, s.message);
    take_step(&b->head);
    return true;
}

static void carry(void)
{
    for (struct message *m; (m = message_pop(&w.control->out)) || take_from_speaker();)
        if (m)
            take_from_control(m);
}

static void run(int64_t us)
{
    for (; us > 0; us -= STEP_US) {
        w.now.mono.us += STEP_US;
        w.now.wall.us += STEP_US;
        for (uint32_t i = 0; w.now.mono.us % ROUND_US == 0 && i < MEMBERS_MAX; i++)
            if (w.others[i].version)
                say(i, NULL, 0);
        if (gossip_deadline(w.speaker).us <= w.now.mono.us)
            gossip_tick(w.speaker, w.now);
        carry();
        for (int turn = 0; turn < 100 && control_deadline(w.control).us <= w.now.mono.us; turn++) {
            take_step(NULL);
            carry();
        }
    }
}

static void change(const char *text)
{
    struct message_change m = {
        .head = {.to = ENDPOINT_CONTROL, .verb = VERB_CHANGE, .needs_reply = true},
        .text = bytes_str(text),
        .arena = &w.arena,
        .fail = {.arena = &w.arena},
        .warnings = buf_in(&w.arena)};
    take_step(&m.head);
    carry();
    all_serve_the_epoch();
    run(3 * ROUND_US);
    assert_true(m.head.is_reply);
    assert_int_equal(m.head.err, OK);
}

/* --- The cluster ------------------------------------------------------------------------------ */

static err_t persist(void *ctx, struct bytes key, struct bytes value)
{
    (void)ctx;
    (void)key;
    (void)value;
    return OK;
}

static err_t load(void *ctx, struct bytes key, struct arena *a, struct bytes *value)
{
    (void)ctx;
    *value =
        bytes_equal_str(key, "metadata/state") ? arena_dup(a, buf_bytes(&w.state)) : BYTES_NULL;
    return OK;
}

static struct metadata_member make_member(uint32_t i, struct prng *random)
{
    struct token *tokens = arena_array(&w.arena, struct token, w.tokens_count);
    uint64_t each = UINT64_MAX / w.tokens_count;
    for (uint32_t k = 0; k < w.tokens_count; k++)
        tokens[k].value = (int64_t)((UINT64_C(1) << 63) + k * each + prng_below(random, each));
    return (struct metadata_member){.number = (member_number)(i + 1),
                                    .host_id = id_of(i),
                                    .dc = dc_of(i),
                                    .rack = rack_of(i),
                                    .tokens = tokens,
                                    .tokens_count = w.tokens_count};
}

/* The state of the log: the first of each datacenter vote. The last may wait to join. */
static void make_state(struct schema *schema, uint8_t joiners)
{
    uint32_t count = w.members_count + joiners;
    struct metadata_state s = {.epoch = 10000,
                               .cluster_id = id_of(MEMBERS_MAX),
                               .cluster_name = w.node.cluster_name,
                               .members = arena_array(&w.arena, struct metadata_member, count),
                               .members_count = count,
                               .next_number = (member_number)(count + 1),
                               .voters = {1, 2, 3, 4, 5},
                               .voters_count = 5,
                               .features = FEATURES_KNOWN,
                               .changes = {.count = joiners, .changed_epoch = 10000},
                               .schema = schema};
    struct prng random;
    prng_init(&random, 1);
    for (uint32_t i = 0; i < count; i++)
        s.members[i] = make_member(i, &random);
    for (uint8_t i = 0; i < joiners; i++)
        s.changes.items[i] = (struct change){
            .id = 1u + i, .kind = CHANGE_JOIN, .member = s.members[w.members_count + i].number};
    w.state.n = 0;
    metadata_state_encode(&s, &w.state);
    schema_unref(schema);
}

static void start(uint32_t generation)
{
    static struct address seed;
    seed = address_of(SPEAKER);
    struct control_options o = {.node = &w.node,
                                .seeds = &seed,
                                .seeds_count = 1,
                                .generation = generation,
                                .gossip_interval_us = ROUND_US,
                                .phi_threshold = 8,
                                .lanes = 1,
                                .persist = persist,
                                .load = load};
    struct fail fail = {.arena = &w.arena};
    w.control = control_new();
    assert_int_equal(control_init(w.control, &o, NULL, w.now, &fail), OK);
    struct metadata_options voter = {.host_id = id_of(SPEAKER),
                                     .cluster_name = w.node.cluster_name,
                                     .attempt_us = ROUND_US,
                                     .proposal_us = ROUND_US,
                                     .voter_down_us = ROUND_US,
                                     .persist = persist,
                                     .features = FEATURES_KNOWN};
    assert_int_equal(metadata_open(&voter, load, NULL, NULL, &w.voter, &fail), OK);
}

static void stop_node(void)
{
    control_free(w.control);
    metadata_free(w.voter);
}

static int begin(void **state)
{
    (void)state;
    arena_init(&w.arena, 0);
    w.members_count = setting("MEMBERS", 100);
    w.tokens_count = setting("TOKENS", 16);
    w.now = (struct now){{ROUND_US}, {1700000000000000}};
    w.node = (struct node){.job_threads = {.flush = 1, .merge = 1},
                           .topology = {.shards = 1, .local_dc = dc_of(SELF)},
                           .host_id = id_of(SELF),
                           .cluster_name = bytes_str("test"),
                           .data_center = dc_of(SELF),
                           .rack = rack_of(SELF),
                           .release_version = bytes_str("5.0.0"),
                           .internode = address_of(SELF),
                           .native = address_of(SELF)};
    w.speaker = gossip_new(&(struct gossip_options){.host_id = id_of(SPEAKER),
                                                    .generation = GENERATION,
                                                    .address = address_of(SPEAKER),
                                                    .interval_us = ROUND_US,
                                                    .phi_threshold = 8,
                                                    .silent_us_max = 20 * ROUND_US},
                           w.now);
    for (uint32_t i = 0; i < w.members_count; i++)
        say_hello(i);
    make_state(schema_initial(), 0);
    start(GENERATION);
    return 0;
}

static int end(void **state)
{
    (void)state;
    stop_node();
    gossip_free(w.speaker);
    buf_free(&w.state);
    arena_free(&w.arena);
    return 0;
}

/* --- What happens ----------------------------------------------------------------------------- */

static void test_at_rest(void **state)
{
    (void)state;
    all_serve_the_epoch();
    run(24 * ROUND_US);
    assert_true(control_is_ready(w.control) && !w.control->view->has_down);
    report("it starts, and hears of all");
    run(20 * ROUND_US);
    assert_int_equal(w.cost.views, 0);
    assert_in_range(w.cost.sent_bytes / 10, 1, 1000 + 15 * w.members_count);
    report("ten seconds at rest");
}

static void test_schema(void **state)
{
    (void)state;
    change("CREATE KEYSPACE k WITH replication = {'class': 'NetworkTopologyStrategy', "
           "'replication_factor': 3}");
    report("a keyspace is made, and all say so");
    change("CREATE TABLE k.t (a int PRIMARY KEY)");
    report("a table is made, and all say so");
}

static void test_one_goes_down(void **state)
{
    (void)state;
    struct view *before = view_ref(w.control->view);
    w.others[7].is_silent = true;
    gossip_unreached(w.control->gossip, w.now, address_of(7));
    take_step(NULL);
    carry();
    assert_int_equal(w.cost.views, 1);
    report("a member goes down");
    for (uint32_t i = 0; i < w.members_count; i++)
        assert_int_equal(w.control->view->members[i].up, i != 7);
    assert_ptr_equal(view_keyspace(before, bytes_str("k"))->placement,
                     view_keyspace(w.control->view, bytes_str("k"))->placement);
    view_unref(before);
}

static void test_many_join(void **state)
{
    (void)state;
    struct schema *schema = schema_ref(w.control->view->schema);
    stop_node();
    make_state(schema, JOINERS);
    start(GENERATION + 1);
    run(4 * ROUND_US);
    report("it starts again");
    for (uint32_t i = 0; i < JOINERS; i++)
        say_hello(w.members_count + i);
    run(4 * ROUND_US);
    const struct changes *q = &metadata_current(w.control->metadata)->changes;
    assert_int_equal(q->step, CHANGE_COPY);
    assert_int_equal(w.control->view->next->members_count, w.members_count + JOINERS);
    report("twenty begin to join");
    /* One that gives up ranges to some of them goes down. */
    uint32_t giver = 2 * DCS;
    while (moves_may_pass_over(w.control->view->next, &(member_number){giver + 1}, 1))
        giver++;
    w.others[giver].is_silent = true;
    gossip_unreached(w.control->gossip, w.now, address_of(giver));
    run(16 * ROUND_US);
    q = &metadata_current(w.control->metadata)->changes;
    uint32_t planned = 0;
    for (uint8_t i = 0; i < q->count; i++)
        planned += q->items[i].is_planned;
    assert_in_range(planned, 1, JOINERS - 1);
    report("those go on that need nobody who is down");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_at_rest),
        cmocka_unit_test(test_schema),
        cmocka_unit_test(test_one_goes_down),
        cmocka_unit_test(test_many_join),
    };
    return cmocka_run_group_tests(tests, begin, end);
}
