/* What a coordinator lets an overloaded shard owe it. */
#include "server/coord/window.h"
#include "tests/unit/coord/cluster.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { MS = 1000, READS_MAX = 64 };

struct test {
    struct cluster c;
    struct read_command command;
    struct message_read reads[READS_MAX];
};

/* Of two shards, the second. */
static const struct window_key hot = {.member = 2, .token = {5}};

static void answer(struct test *t, struct message_read *m, err_t err, bool is_marked)
{
    m->head.err = err;
    m->load = (struct read_load){true, is_marked, 0, 2, err == OK ? 10 * MS : 0};
    window_answered(&t->c.env, hot, m);
}

static struct message_read *ask(struct test *t, int i)
{
    t->reads[i] = (struct message_read){.head.deadline = {t->c.env.now.mono.us + 3200 * MS},
                                        .command = &t->command,
                                        .may_be_refused = true};
    window_asked(&t->c.env, hot, &t->reads[i]);
    return &t->reads[i];
}

/* Asks for as many as there is room for, and has all answered so. */
static int round_of(struct test *t, err_t err, bool is_marked)
{
    int n = 0;
    while (n < READS_MAX && window_admits(&t->c.env, hot, t->c.table))
        ask(t, n++);
    for (int i = 0; i < n; i++)
        answer(t, &t->reads[i], err, is_marked);
    return n;
}

static void follows_the_marks(void **state)
{
    (void)state;
    static struct test t;
    struct coord_env *e = &t.c.env;
    cluster_init(&t.c, "dc1/r1 dc1/r1 dc1/r1", "SimpleStrategy replication_factor 3");
    t.command.table = t.c.table;
    e->now.mono.us = 1000 * MS;
    assert_int_equal(round_of(&t, OK, false), READS_MAX);
    assert_false(windows_any(e));

    answer(&t, ask(&t, 0), OK, true);
    assert_true(window_is_open(e, hot));
    assert_false(window_is_open(e, (struct window_key){.member = 2, .token = {-5}}));
    assert_false(window_is_open(e, (struct window_key){.member = 3, .token = {5}}));
    assert_false(window_is_open(e, (struct window_key){.member = 2, .is_range = true}));
    assert_int_equal(round_of(&t, OK, true), 10);
    assert_int_equal(round_of(&t, ERR_BUSY, true), 8);
    assert_int_equal(round_of(&t, ERR_BUSY, true), 1); /* one always goes */
    int n = 0;
    for (int i = 0; i < 40; i++)
        n = round_of(&t, OK, false);
    assert_true(n > 10);

    /* What is owed to a window that has closed is not counted in a new one. */
    struct message_read *slow = ask(&t, READS_MAX - 1);
    e->now.mono.us += 400 * MS;
    assert_false(window_is_open(e, hot));
    answer(&t, slow, OK, true);
    assert_int_equal(round_of(&t, OK, false), 8);
    e->now.mono.us += 400 * MS;
    assert_int_equal(round_of(&t, OK, false), READS_MAX);
    assert_false(windows_any(e));
    windows_free(e);
    tables_metrics_free(&e->tables);
    cluster_free(&t.c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(follows_the_marks)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
