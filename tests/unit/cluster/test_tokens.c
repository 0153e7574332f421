/* Tokens given to nodes that join one after another, and the choice of voters. */
/* Tiers: rest, and long with sanitizers. */
#include "server/cluster/metadata/metadata.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { NODES_MAX = 12 };

struct world {
    struct arena arena;
    struct metadata_member members[NODES_MAX];
    size_t count;
    struct prng random;
};

static void join(struct world *w, struct bytes dc, struct bytes rack, uint32_t count,
                 uint32_t factor)
{
    struct token *tokens = arena_array(&w->arena, struct token, count);
    tokens_allocate(w->members, w->count, dc, rack, count, factor, &w->random, tokens);
    for (uint32_t i = 1; i < count; i++)
        assert_true(tokens[i - 1].value < tokens[i].value);
    struct metadata_member m = {.number = (member_number)(w->count + 1),
                                .dc = dc,
                                .rack = rack,
                                .tokens = tokens,
                                .tokens_count = count};
    m.host_id.b[0] = (uint8_t)(w->count + 1);
    w->members[w->count++] = m;
}

/* What the node of a datacenter that holds most holds, of what it should. ring_new() also sees that
 * no token is there twice. */
static double spread(const struct world *w, struct bytes dc, uint32_t factor)
{
    struct ring_node nodes[NODES_MAX];
    size_t in_dc = 0;
    for (size_t i = 0; i < w->count; i++) {
        const struct metadata_member *m = &w->members[i];
        nodes[i] = (struct ring_node){.host_id = m->host_id,
                                      .dc = m->dc,
                                      .rack = m->rack,
                                      .tokens = m->tokens,
                                      .tokens_count = m->tokens_count};
        in_dc += bytes_equal(m->dc, dc);
    }
    struct ring *ring;
    assert_int_equal(ring_new(nodes, w->count, &ring, NULL), OK);
    struct replication_dc rdc = {.dc = dc, .factor = (int32_t)factor};
    struct replication r = {.class = REPLICATION_NETWORK_TOPOLOGY, .dcs = &rdc, .dcs_count = 1};
    struct placement *p = placement_new(ring, &r);
    double held[NODES_MAX] = {0}, most = 0, all = 0;
    for (uint32_t i = 0; i < ring->tokens_count; i++) {
        const struct ring_token *before = &ring->tokens[i ? i - 1 : ring->tokens_count - 1];
        uint64_t size = (uint64_t)ring->tokens[i].token.value - (uint64_t)before->token.value;
        for (uint16_t k = 0; k < p->counts[i]; k++) {
            held[p->nodes[i * p->width + k]] += (double)size;
            all += (double)size;
        }
    }
    for (size_t i = 0; i < w->count; i++)
        if (held[i] > most)
            most = held[i];
    placement_unref(p);
    ring_unref(ring);
    return most / (all / (double)in_dc);
}

static void world_init(struct world *w, uint64_t seed)
{
    *w = (struct world){0};
    arena_init(&w->arena, 0);
    prng_init(&w->random, seed);
}

/* One rack, 1 to 12 nodes, 16 and 256 tokens, factors 1 to 3: the fullest node holds at most so
 * much more than its share. */
static void test_even(void **state)
{
    (void)state;
    static const struct {
        uint32_t tokens, factor;
        double most;
    } cases[] = {{16, 1, 1.02},  {16, 2, 1.11},  {16, 3, 1.14},
                 {256, 1, 1.01}, {256, 2, 1.05}, {256, 3, 1.10}};
    struct bytes dc = bytes_str("dc"), rack = bytes_str("r");
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        double worst = 1;
        for (uint64_t seed = 0; seed < (cases[i].tokens == 16 ? 20 : 3); seed++) {
            struct world w;
            world_init(&w, seed);
            while (w.count < NODES_MAX) {
                join(&w, dc, rack, cases[i].tokens, cases[i].factor);
                double s = spread(&w, dc, cases[i].factor);
                worst = s > worst ? s : worst;
            }
            arena_free(&w.arena);
        }
        print_message("%3u tokens, factor %u: the fullest node holds %.3f of its share\n",
                      cases[i].tokens, cases[i].factor, worst);
        assert_true(worst <= cases[i].most);
    }
}
/* Where each rack holds one of everything the nodes of a rack share it. */
static void test_racks(void **state)
{
    (void)state;
    static const char *const racks[] = {"r1", "r2", "r3"};
    double worst = 1;
    for (uint64_t seed = 0; seed < 10; seed++) {
        struct world w;
        world_init(&w, seed);
        for (int i = 0; i < NODES_MAX; i++) {
            join(&w, bytes_str("dc"), bytes_str(racks[i % 3]), 16, 3);
            double s = i % 3 == 2 ? spread(&w, bytes_str("dc"), 3) : 1;
            worst = s > worst ? s : worst;
        }
        arena_free(&w.arena);
    }
    print_message("3 racks, factor 3: the fullest node holds %.3f of its share\n", worst);
    assert_true(worst <= 1.05);
}

/* Datacenters do not share: each is even by itself. */
static void test_datacenters(void **state)
{
    (void)state;
    static const char *const dcs[] = {"us-east", "eu-west"};
    for (uint64_t seed = 0; seed < 10; seed++) {
        struct world w;
        world_init(&w, seed);
        for (int i = 0; i < NODES_MAX; i++)
            join(&w, bytes_str(dcs[i % 2]), bytes_str("r"), 16, 3);
        assert_true(spread(&w, bytes_str(dcs[0]), 3) <= 1.12);
        assert_true(spread(&w, bytes_str(dcs[1]), 3) <= 1.12);
        arena_free(&w.arena);
    }
}

/* Nodes with different numbers of tokens; more tokens than all others have; none even. */
static void test_odd_numbers(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 20; seed++) {
        struct world w;
        world_init(&w, seed);
        for (int i = 0; i < NODES_MAX; i++)
            join(&w, bytes_str("dc"), bytes_str("r"), 1 + (uint32_t)prng_below(&w.random, 100),
                 (uint32_t)prng_below(&w.random, 5));
        spread(&w, bytes_str("dc"), 2); /* no token twice */
        arena_free(&w.arena);
    }
}

static void test_the_same_seed_gives_the_same(void **state)
{
    (void)state;
    struct world a, b;
    world_init(&a, 7);
    world_init(&b, 7);
    for (int i = 0; i < 6; i++) {
        join(&a, bytes_str("dc"), bytes_str("r"), 16, 3);
        join(&b, bytes_str("dc"), bytes_str("r"), 16, 3);
        assert_memory_equal(a.members[i].tokens, b.members[i].tokens, 16 * sizeof(struct token));
    }
    arena_free(&a.arena);
    arena_free(&b.arena);
}

/* --- Voters ----------------------------------------------------------------------------------- */

/* Members as "dc:rack dc:rack ...", avoided as a list of numbers; voters as one. */
static void check_voters(const char *text, const char *avoided, const char *expected)
{
    struct metadata_member members[32] = {0};
    member_number avoid[8], voters[METADATA_VOTERS_MAX];
    size_t count = 0, avoid_count = 0;
    for (const char *p = text; *p;) {
        size_t n = strcspn(p, " "), dc = strcspn(p, ":");
        members[count] = (struct metadata_member){.number = (member_number)(count + 1),
                                                  .dc = bytes_of(p, dc),
                                                  .rack = bytes_of(p + dc + 1, n - dc - 1)};
        count++;
        p += n + (p[n] == ' ');
    }
    for (const char *p = avoided; *p; p++)
        if (*p != ' ')
            avoid[avoid_count++] = (member_number)(*p - '0');
    uint8_t n = voters_choose(members, count, avoid, avoid_count, voters);
    char got[32];
    size_t at = 0;
    for (uint8_t i = 0; i < n; i++)
        at += (size_t)snprintf(got + at, sizeof got - at, i ? " %u" : "%u", voters[i]);
    assert_string_equal(got, expected);
}

static void test_voters(void **state)
{
    (void)state;
    check_voters("a:r", "", "1");
    check_voters("a:r a:r", "", "1");
    check_voters("a:r a:r a:r", "", "1 2 3");
    check_voters("a:r a:r a:r a:r", "", "1 2 3");
    check_voters("a:r a:r a:r a:r a:r", "", "1 2 3 4 5");
    check_voters("a:r a:r a:r b:r", "", "1 2 4");
    /* Two datacenters of three: three and two. */
    check_voters("a:r a:r a:r b:r b:r b:r", "", "1 2 3 4 5");
    /* Three of three: one more in two of them. */
    check_voters("a:r a:r a:r b:r b:r b:r c:r c:r c:r", "", "1 2 4 5 7");
    /* Racks. */
    check_voters("a:r a:r a:s a:t", "", "1 3 4");
    check_voters("a:r a:r a:r a:r a:r a:s", "", "1 2 3 4 6");
    /* The dead only where there is nobody else. */
    check_voters("a:r a:r a:r a:r", "2", "1 3 4");
    check_voters("a:r a:r a:r", "2", "1 2 3");
    check_voters("a:r a:r a:r a:r a:r a:r", "1 3", "1 2 4 5 6");
    check_voters("a:r a:r", "1", "2");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_even),
        cmocka_unit_test(test_racks),
        cmocka_unit_test(test_datacenters),
        cmocka_unit_test(test_odd_numbers),
        cmocka_unit_test(test_the_same_seed_gives_the_same),
        cmocka_unit_test(test_voters),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
