/* Replicas of a range that change while clients read and write, as a model that is searched whole:
 * one write W, readers and coordinators of any epoch, nodes that hear of each step when they like.
 * Once W was acknowledged, or shown by a read, no read may miss it. What counts as enough answers,
 * who may be absent when replicas are made equal, and which steps follow each other, is decided by
 * the real functions. */
#include "cql/base/map.h"
#include "cql/data/consistency.h"
#include "server/cluster/metadata/change.h"
#include "server/coord/moves.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { NODES_MAX = 5, STEPS_MAX = 6, SETS_MAX = 32, NONE = 7 };

/* Rules that can be left out, to prove that the search finds what they prevent. */
enum rule {
    RULE_NONE,
    RULE_SYNC,    /* replicas are made equal before DONE */
    RULE_LEAVING, /* those that leave take part in it */
    RULE_ABSENT,  /* the absent are no quorum of either set */
    RULE_AFTER,   /* answers are judged among the new replicas too */
    RULE_FENCE,   /* replicas refuse requests that do not know them */
    RULE_LACKING, /* who has lost what it had counts as absent */
};

struct model {
    const char *before, *after; /* letters */
    uint16_t write_level, read_level;
    enum change_step steps[STEPS_MAX];
    int steps_count;
    enum rule without;
    bool shows; /* a read may show W before it is acknowledged */
    /* Who loses once what it had, and answers no reads from then on; or NULL. */
    const char *loser;
    /* Made of them. */
    int nodes;
    uint32_t old, new;
    struct member members[NODES_MAX];
    struct view view;
    struct replication replication[2];
    int placed[STEPS_MAX]; /* the step since which requests know the replicas of this one */
    uint32_t sets[SETS_MAX];
    int sets_count;
};

/* Bits: which nodes have W, acknowledged it, are frozen for the sync. NONE: no step, no set. */
struct state {
    uint8_t step, epoch, sync,
        synced; /* newest step; W's coordinator's; set; step that is synced */
    uint8_t knows[NODES_MAX];
    uint8_t has, acked_by, frozen;
    bool is_acked, found, is_lost;
};

static uint32_t bits(const char *letters)
{
    uint32_t set = 0;
    for (; letters && *letters; letters++)
        set |= 1u << (*letters - 'a');
    return set;
}

static bool is_both(const struct model *m, int step)
{
    return m->steps[step] == CHANGE_BOTH;
}

/* The replicas as a request of that step knows them. */
static struct replicas replicas_at(const struct model *m, int step)
{
    bool done = m->steps[step] == CHANGE_DONE;
    struct replicas r = {.view = &m->view,
                         .replication = &m->replication[done],
                         .next_replication = &m->replication[done || is_both(m, step)],
                         .before = done ? m->new : m->old,
                         .after = done || is_both(m, step) ? m->new : m->old,
                         .count = (uint16_t)m->nodes};
    for (uint16_t i = 0; i < r.count; i++)
        r.nodes[i] = i;
    if (m->without == RULE_AFTER && is_both(m, step)) {
        r.after = r.before;
        r.next_replication = r.replication;
    }
    return r;
}

static bool reached(const struct model *m, uint16_t level, int step, uint32_t answers)
{
    struct replicas r = replicas_at(m, step);
    return level_reached(level, &r, answers & (r.before | r.after), false);
}

static uint32_t asked(const struct model *m, int step)
{
    return m->steps[step] == CHANGE_DONE ? m->new : is_both(m, step) ? m->old | m->new : m->old;
}

/* A node hears of the step of a request before it serves it; 0: it refuses. *knows: its step
 * then. */
static bool serves(const struct model *m, const struct state *s, int node, int step, uint8_t *knows)
{
    *knows = s->knows[node] > step ? s->knows[node] : (uint8_t)step;
    bool owns = asked(m, *knows) >> node & 1;
    return owns && (m->without == RULE_FENCE || step >= m->placed[*knows]);
}

static uint32_t serving(const struct model *m, const struct state *s, int step)
{
    uint32_t set = 0;
    uint8_t knows;
    for (int i = 0; i < m->nodes; i++)
        set |= (uint32_t)((asked(m, step) >> i & 1) && serves(m, s, i, step, &knows)) << i;
    return set;
}

static uint32_t readable(const struct model *m, const struct state *s, int step)
{
    return serving(m, s, step) & ~(s->is_lost ? bits(m->loser) : 0);
}

static bool is_missed(const struct model *m, const struct state *s)
{
    for (int reader = 0; s->is_acked && reader <= s->step; reader++)
        if (reached(m, m->read_level, reader, readable(m, s, reader) & ~(uint32_t)s->has))
            return true;
    return false;
}

/* --- The search ------------------------------------------------------------------------------- */

struct search {
    const struct model *m;
    struct map seen;
    struct state *todo;
    size_t count, cap;
    struct arena arena;
};

static void go(struct search *x, struct state s)
{
    struct bytes key = bytes_of(&s, sizeof s);
    if (map_get(&x->seen, key))
        return;
    map_put(&x->seen, arena_dup(&x->arena, key), x);
    if (x->count == x->cap) {
        x->cap = x->cap ? 2 * x->cap : 1024;
        x->todo = realloc(x->todo, x->cap * sizeof *x->todo);
        ensure(x->todo != NULL);
    }
    x->todo[x->count++] = s;
}

static void next_step(struct search *x, const struct state *s)
{
    const struct model *m = x->m;
    if (s->step + 1 == m->steps_count ||
        (m->steps[s->step + 1] == CHANGE_DONE && m->without != RULE_SYNC && s->synced != s->step))
        return;
    struct state n = *s;
    n.step++;
    n.sync = NONE;
    n.frozen = 0;
    n.found = false;
    go(x, n);
}

/* Nodes hear of steps; who has lost the range drops its rows. */
static void nodes_go_on(struct search *x, const struct state *s)
{
    const struct model *m = x->m;
    for (int i = 0; i < m->nodes; i++) {
        struct state n = *s;
        if (s->knows[i] < s->step) {
            n.knows[i]++;
            go(x, n);
        }
        if (m->steps[s->knows[i]] == CHANGE_DONE && !(m->new >> i & 1) && (s->has >> i & 1)) {
            n = *s;
            n.has &= (uint8_t)~(1u << i);
            go(x, n);
        }
    }
}

/* W's coordinator takes a step, goes over to later ones, and counts who applied it. */
static void write_goes_on(struct search *x, const struct state *s)
{
    const struct model *m = x->m;
    struct state n = *s;
    if (s->is_acked)
        return;
    for (int e = 0; s->epoch == NONE && e <= s->step; e++) {
        n.epoch = (uint8_t)e;
        go(x, n);
    }
    if (s->epoch == NONE)
        return;
    if (s->epoch < s->step) {
        n.epoch++;
        go(x, n);
    }
    for (int i = 0; i < m->nodes; i++) {
        uint8_t knows;
        if (!(asked(m, s->epoch) >> i & 1) || (s->acked_by >> i & 1) ||
            !serves(m, s, i, s->epoch, &knows))
            continue;
        n = *s;
        n.knows[i] = knows;
        n.has |= (uint8_t)(1u << i);
        n.acked_by |= (uint8_t)(1u << i);
        go(x, n);
    }
    n = *s;
    n.is_acked = true;
    if (reached(m, m->write_level, s->epoch, s->acked_by))
        go(x, n);
}

/* A read that meets W brings it to all whom it asked, and shows it. */
static void read_shows(struct search *x, const struct state *s)
{
    const struct model *m = x->m;
    for (int e = 0; m->shows && !s->is_acked && e <= s->step; e++) {
        uint32_t all = readable(m, s, e);
        for (uint32_t set = all; set; set = (set - 1) & all) {
            if (!(set & s->has) || !reached(m, m->read_level, e, set))
                continue;
            struct state n = *s;
            n.has |= (uint8_t)set;
            n.is_acked = true;
            for (int i = 0; i < m->nodes; i++)
                if ((set >> i & 1) && n.knows[i] < e)
                    n.knows[i] = (uint8_t)e;
            go(x, n);
        }
    }
}

/* A restart, which ends the repair under way. */
static void file_is_lost(struct search *x, const struct state *s)
{
    struct state n = *s;
    if (x->m->loser == NULL || s->is_lost)
        return;
    n.is_lost = true;
    n.has &= (uint8_t)~bits(x->m->loser);
    n.sync = NONE;
    n.frozen = 0;
    n.found = false;
    go(x, n);
}

/* Each of a set freezes when it knows this BOTH; then all of them have what any had. */
static void sync_goes_on(struct search *x, const struct state *s)
{
    const struct model *m = x->m;
    struct state n = *s;
    if (!is_both(m, s->step) || s->synced == s->step)
        return;
    for (int i = 0; s->sync == NONE && i < m->sets_count; i++) {
        n.sync = (uint8_t)(NONE + 1 + i);
        go(x, n);
    }
    if (s->sync == NONE)
        return;
    uint32_t set = m->sets[s->sync - NONE - 1];
    for (int i = 0; i < m->nodes; i++)
        if ((set >> i & 1) && !(s->frozen >> i & 1)) {
            n = *s;
            n.knows[i] = s->step;
            n.frozen |= (uint8_t)(1u << i);
            n.found |= s->has >> i & 1;
            go(x, n);
        }
    if (s->frozen == set) {
        n = *s;
        n.synced = s->step;
        n.has |= s->found ? (uint8_t)set : 0;
        go(x, n);
    }
}

static void find_sets(struct model *m)
{
    static const struct keyspace users;
    struct replicas r = replicas_at(m, 0);
    r.after = m->new;
    r.next_replication = &m->replication[1];
    for (uint32_t set = 1; set < 1u << m->nodes; set++) {
        uint32_t leaving = m->without == RULE_LEAVING ? m->old & ~m->new : 0;
        uint32_t lacking = m->without == RULE_LACKING ? 0 : bits(m->loser) & m->old;
        bool good = m->without == RULE_ABSENT ? ((m->old ^ m->new) & ~set) == 0
                                              : moves_may_sync(&users, &r, set | leaving, lacking);
        /* The least ones say it all. */
        for (int i = 0; i < m->sets_count && good; i++)
            good = (m->sets[i] & set) != m->sets[i];
        if (good && m->sets_count < SETS_MAX)
            m->sets[m->sets_count++] = set;
    }
}

static void prepare(struct model *m)
{
    m->old = bits(m->before);
    m->new = bits(m->after);
    m->nodes = 32 - __builtin_clz(m->old | m->new);
    for (int i = 0; i < m->nodes; i++)
        m->members[i] = (struct member){.number = (member_number)(i + 1),
                                        .dc = bytes_str("dc"),
                                        .up = true,
                                        .is_local_dc = true};
    m->view = (struct view){.members = m->members, .members_count = (uint32_t)m->nodes};
    for (int i = 0; i < 2; i++)
        m->replication[i] = (struct replication){.class = REPLICATION_SIMPLE,
                                                 .factor = __builtin_popcount(i ? m->new : m->old)};
    for (int i = 1; i < m->steps_count; i++)
        m->placed[i] = m->steps[i] == m->steps[i - 1] ? m->placed[i - 1] : i;
    find_sets(m);
}

/* True if a read can miss W. */
static bool search(struct model m)
{
    prepare(&m);
    struct search x = {.m = &m};
    arena_init(&x.arena, 1 << 20);
    struct state first = {.epoch = NONE, .sync = NONE, .synced = NONE};
    go(&x, first);
    bool missed = false;
    while (x.count && !missed) {
        struct state s = x.todo[--x.count];
        missed = is_missed(&m, &s);
        next_step(&x, &s);
        nodes_go_on(&x, &s);
        write_goes_on(&x, &s);
        read_shows(&x, &s);
        file_is_lost(&x, &s);
        sync_goes_on(&x, &s);
    }
    map_free(&x.seen);
    free(x.todo);
    arena_free(&x.arena);
    return missed;
}

#define STEPS(...) .steps = {__VA_ARGS__}, .steps_count = sizeof((int[]){__VA_ARGS__}) / sizeof(int)
#define PLAIN      STEPS(CHANGE_COPY, CHANGE_BOTH, CHANGE_DONE)

static const char *const changes[][2] = {
    {"abc", "abd"}, {"ab", "ac"}, {"abc", "a"}, {"a", "abc"}, {"ab", "cd"}};

static void test_no_write_is_missed(void **state)
{
    (void)state;
    static const uint16_t levels[][2] = {
        {CL_QUORUM, CL_QUORUM}, {CL_ONE, CL_ALL}, {CL_ALL, CL_ONE}};
    for (size_t i = 0; i < sizeof changes / sizeof *changes; i++)
        for (size_t k = 0; k < sizeof levels / sizeof *levels; k++)
            assert_false(search((struct model){.before = changes[i][0],
                                               .after = changes[i][1],
                                               .write_level = levels[k][0],
                                               .read_level = levels[k][1],
                                               .shows = k == 0,
                                               PLAIN}));
}

static void test_steps_back(void **state)
{
    (void)state;
    assert_false(search(
        (struct model){.before = "abc",
                       .after = "abd",
                       .write_level = CL_QUORUM,
                       .read_level = CL_QUORUM,
                       STEPS(CHANGE_COPY, CHANGE_BOTH, CHANGE_COPY, CHANGE_BOTH, CHANGE_DONE)}));
}

static void test_a_file_is_lost(void **state)
{
    (void)state;
    static const char *const losers[] = {"a", "b", "c", "d"};
    for (size_t i = 0; i < sizeof losers / sizeof *losers; i++)
        assert_false(search((struct model){.before = "abc",
                                           .after = "abd",
                                           .write_level = CL_QUORUM,
                                           .read_level = CL_QUORUM,
                                           .loser = losers[i],
                                           PLAIN}));
}

static void test_rules_are_needed(void **state)
{
    (void)state;
    static const struct model cases[] = {
        {.before = "abc", .after = "abd", .without = RULE_SYNC},
        {.before = "abc", .after = "abd", .without = RULE_AFTER},
        {.before = "abc", .after = "abd", .without = RULE_FENCE},
        {.before = "abc", .after = "a", .without = RULE_ABSENT},
        {.before = "abc", .after = "abd", .loser = "c", .without = RULE_LACKING},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct model m = cases[i], plain = {PLAIN};
        memcpy(m.steps, plain.steps, sizeof m.steps);
        m.steps_count = plain.steps_count;
        m.write_level = m.read_level = CL_QUORUM;
        if (!search(m))
            fail_msg("without rule %d nothing is missed", (int)m.without);
    }
    assert_true(search((struct model){.before = "abc",
                                      .after = "abd",
                                      .write_level = CL_ONE,
                                      .read_level = CL_ALL,
                                      .without = RULE_LEAVING,
                                      PLAIN}));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_no_write_is_missed),
        cmocka_unit_test(test_steps_back),
        cmocka_unit_test(test_a_file_is_lost),
        cmocka_unit_test(test_rules_are_needed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
