// Replicas of random rings against those that Cassandra 5.0.9's own strategies name
// (placements.txt, written by Placement.java).
#include "server/cluster/ring/ring.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { NODES_MAX = 16, TOKENS_MAX = 32 };

struct reader {
    struct arena arena;
    struct ring_node nodes[NODES_MAX];
    struct token tokens[NODES_MAX][TOKENS_MAX];
    size_t nodes_count;
    struct ring *ring;
    struct placement *placement;
    size_t answers;
};

static void forget_placement(struct reader *r)
{
    placement_unref(r->placement);
    r->placement = NULL;
}

static void forget_ring(struct reader *r)
{
    forget_placement(r);
    ring_unref(r->ring);
    r->ring = NULL;
    r->nodes_count = 0;
}

static void read_node(struct reader *r, char *words)
{
    char *save;
    struct ring_node *n = &r->nodes[r->nodes_count];
    *n = (struct ring_node){.tokens = r->tokens[r->nodes_count]};
    r->nodes_count++;
    n->dc = arena_dup(&r->arena, bytes_str(strtok_r(words, " ", &save)));
    n->rack = arena_dup(&r->arena, bytes_str(strtok_r(NULL, " ", &save)));
    for (char *w; (w = strtok_r(NULL, " ", &save));)
        r->tokens[n - r->nodes][n->tokens_count++].value = strtoll(w, NULL, 10);
}

static void read_strategy(struct reader *r, struct replication replication)
{
    forget_placement(r);
    struct fail fail = {.arena = &r->arena};
    if (r->ring == NULL)
        assert_int_equal(ring_new(r->nodes, r->nodes_count, &r->ring, &fail), OK);
    r->placement = placement_new(r->ring, &replication);
}

static void read_network(struct reader *r, char *words)
{
    struct replication_dc dcs[8];
    size_t count = 0;
    char *save;
    for (char *w = strtok_r(words, " ", &save); w; w = strtok_r(NULL, " ", &save)) {
        char *equals = strchr(w, '=');
        *equals = 0;
        dcs[count++] = (struct replication_dc){.dc = bytes_str(w),
                                               .factor = (int32_t)strtol(equals + 1, NULL, 10)};
    }
    read_strategy(r, (struct replication){
                         .class = REPLICATION_NETWORK_TOPOLOGY, .dcs = dcs, .dcs_count = count});
}

static void check_answer(struct reader *r, char *words)
{
    char *save;
    struct token t = {strtoll(strtok_r(words, " ", &save), NULL, 10)};
    uint16_t count, n = 0;
    const uint16_t *nodes = placement_replicas(r->placement, t, &count);
    for (char *w; (w = strtok_r(NULL, " ", &save)); n++) {
        assert_true(n < count);
        assert_int_equal(nodes[n], strtol(w, NULL, 10));
    }
    assert_int_equal(n, count);
    r->answers++;
}

static void replicas_are_those_of_cassandra(void **state)
{
    (void)state;
    FILE *f = fopen(TEST_FOLDER "/placements.txt", "r");
    assert_non_null(f);
    struct reader r = {0};
    arena_init(&r.arena, 0);
    char line[4096];
    while (fgets(line, sizeof line, f)) {
        line[strcspn(line, "\n")] = 0;
        char *words = strchr(line, ' ');
        if (strcmp(line, "ring") == 0)
            forget_ring(&r);
        else if (strncmp(line, "node ", 5) == 0)
            read_node(&r, words + 1);
        else if (strncmp(line, "simple ", 7) == 0)
            read_strategy(&r, (struct replication){.class = REPLICATION_SIMPLE,
                                                   .factor = (int32_t)strtol(words + 1, NULL, 10)});
        else if (strncmp(line, "network", 7) == 0)
            read_network(&r, words ? words + 1 : line + 7);
        else
            check_answer(&r, words + 1);
    }
    fclose(f);
    assert_true(r.answers > 1000);
    forget_ring(&r);
    arena_free(&r.arena);
}

static void a_token_has_one_owner(void **state)
{
    (void)state;
    struct arena a;
    arena_init(&a, 0);
    struct fail fail = {.arena = &a};
    struct token same[] = {{5}, {9}}, other[] = {{9}};
    struct ring_node nodes[] = {
        {.dc = bytes_str("a"), .rack = bytes_str("r"), .tokens = same, .tokens_count = 2},
        {.dc = bytes_str("a"), .rack = bytes_str("r"), .tokens = other, .tokens_count = 1},
    };
    struct ring *ring;
    assert_int_equal(ring_new(nodes, 2, &ring, &fail), ERR_INVALID);
    assert_null(ring);
    nodes[1].tokens_count = 0;
    assert_int_equal(ring_new(nodes, 2, &ring, &fail), ERR_INVALID);
    assert_int_equal(ring_new(nodes, 1, &ring, &fail), OK);
    assert_int_equal(ring_find(ring, (struct token){5}), 0);
    assert_int_equal(ring_find(ring, (struct token){6}), 1);
    assert_int_equal(ring_find(ring, (struct token){10}), 0);
    assert_int_equal(ring_find(ring, TOKEN_MIN), 0);
    assert_int_equal(ring_dc(ring, bytes_str("a"))->nodes_count, 1);
    assert_null(ring_dc(ring, bytes_str("b")));
    ring_unref(ring);
    arena_free(&a);
}

/* --- Two sets --------------------------------------------------------------------------------- */

enum { JOINED_NODES = 7 };

/* That a placement has these replicas for t, as node i of it is node map[i] of the other ring. */
static void check_replicas(const struct placement *both, uint32_t set, const struct placement *one,
                           const uint16_t *map, struct token t)
{
    uint16_t all_count, count;
    const uint16_t *all = placement_replicas(both, t, &all_count);
    const uint16_t *replicas = placement_replicas(one, t, &count);
    assert_int_equal(__builtin_popcount(set), count);
    for (uint16_t i = 0; i < count; i++) {
        uint16_t k = 0;
        while (k < all_count && all[k] != map[replicas[i]])
            k++;
        assert_true(k < all_count && (set >> k & 1));
    }
}

/* The first node leaves, the last one comes, and the second and the third exchange their tokens. */
static void both_sets_are_there(void **state)
{
    (void)state;
    static const struct uuid ids[JOINED_NODES] = {{{1}}, {{2}}, {{3}}, {{4}}, {{5}}, {{6}}, {{7}}};
    struct token tokens[JOINED_NODES][4];
    struct ring_node nodes[JOINED_NODES], before[JOINED_NODES], after[JOINED_NODES];
    struct replication r = {.class = REPLICATION_SIMPLE, .factor = 3}, next = r;
    struct arena a;
    srand(5);
    for (int round = 0; round < 50; round++) {
        struct ring *rings[2];
        arena_init(&a, 0);
        for (int i = 0; i < JOINED_NODES; i++) {
            for (int k = 0; k < 4; k++)
                tokens[i][k].value = ((int64_t)rand() << 32) + rand();
            nodes[i] = (struct ring_node){.host_id = ids[i],
                                          .dc = bytes_str("a"),
                                          .rack = bytes_str("r"),
                                          .tokens = tokens[i],
                                          .tokens_count = 4};
        }
        memcpy(before, nodes, sizeof before);
        memcpy(after, nodes + 1, sizeof after - sizeof *after);
        after[0].tokens = tokens[2];
        after[1].tokens = tokens[1];
        next.factor = 1 + round % 4;
        assert_int_equal(ring_new(before, JOINED_NODES - 1, &rings[0], NULL), OK);
        assert_int_equal(ring_new(after, JOINED_NODES - 1, &rings[1], NULL), OK);
        struct ring *both = ring_join(nodes, JOINED_NODES, rings[0], rings[1]);
        assert_int_equal(both->nodes_count, JOINED_NODES);
        assert_int_equal(both->tokens_count, 4 * JOINED_NODES);
        struct placement *p = placement_new(rings[0], &r), *q = placement_new(rings[1], &next);
        struct placement *joined = placement_join(both, p, q);
        for (int i = 0; i < 200; i++) {
            struct token t = {(int64_t)((uint64_t)rand() << 33) - rand()};
            struct placement_sets sets = placement_sets(joined, t);
            check_replicas(joined, sets.before, p, ring_map(rings[0], both, &a), t);
            check_replicas(joined, sets.after, q, ring_map(rings[1], both, &a), t);
        }
        placement_unref(joined);
        placement_unref(p);
        placement_unref(q);
        ring_unref(both);
        ring_unref(rings[0]);
        ring_unref(rings[1]);
        arena_free(&a);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(replicas_are_those_of_cassandra),
        cmocka_unit_test(a_token_has_one_owner),
        cmocka_unit_test(both_sets_are_there),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
