/* The scheduler, in virtual weeks: nothing is ever overdue that could have been repaired, never
 * more at once than allowed, the overdue first. */
/* Tiers: rest, and long with sanitizers. */
#include "repair/schedule.h"

#include "tests/unit/repair/schedule_world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { WEEK = 7 };

static struct world_options options(uint64_t seed)
{
    return (struct world_options){.seed = seed,
                                  .nodes = 7,
                                  .units = 84,
                                  .grace_s = 10 * 86400,
                                  .schedule = world_schedule_options(),
                                  .session_us_max = 600 * second_us};
}

static void print(const struct world *w, const char *name)
{
    const struct world_stats *x = &w->stats;
    printf("%s: starts %llu done %llu overlaps %llu failed %llu cancelled %llu deaths %llu cuts "
           "%llu hangs "
           "%llu; "
           "ranks %llu %llu %llu; at once %d, on a node %d, in an hour %llu; overdue %llu, late "
           "%llu\n",
           name, (unsigned long long)x->starts, (unsigned long long)x->done,
           (unsigned long long)x->overlaps, (unsigned long long)x->failed,
           (unsigned long long)x->cancelled, (unsigned long long)x->deaths,
           (unsigned long long)x->cuts, (unsigned long long)x->hangs,
           (unsigned long long)x->by_rank[0], (unsigned long long)x->by_rank[1],
           (unsigned long long)x->by_rank[2], x->most_at_once, x->most_on_node,
           (unsigned long long)x->hour_most, (unsigned long long)x->overdue,
           (unsigned long long)x->late_starts);
}

static void check_bounds(const struct world *w)
{
    assert_true(w->stats.most_at_once <= (int)w->o.schedule.permits_count);
    assert_true(w->stats.most_on_node <= (int)w->o.schedule.sessions_max);
    assert_int_equal(w->stats.overdue, 0);
    assert_int_equal(w->stats.late_starts, 0);
}

/* Nothing goes wrong: each unit about once in four to five days, by the node whose duty it is,
 * spread over the time. */
static void test_quiet(void **state)
{
    (void)state;
    struct world w;
    struct world_options o = options(1);
    world_init(&w, &o);
    world_run(&w, 6 * WEEK * day_us);
    print(&w, "quiet");
    check_bounds(&w);
    assert_int_equal(world_overdue(&w), 0);
    assert_true(w.stats.starts - w.stats.done <= o.schedule.permits_count); /* under way */
    assert_int_equal(w.stats.by_rank[0], w.stats.starts);
    for (int i = 0; i < o.units; i++) /* half of 10 days, less up to a quarter of that */
        assert_in_range(w.units[i].done, 42 / 5, 1 + 42 * 100 / 375);
    assert_true(w.stats.hour_most <= 8); /* the mean is 0.8 */
    world_free(&w);
}

/* Nodes die, hang and are cut off from each other, messages are lost, repairs fail. */
static void test_trouble(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct world w;
        struct world_options o = options(seed);
        o.nodes = seed % 3 == 0 ? 3 : seed % 3 == 1 ? 7 : 9;
        o.schedule.permits_count = 1 + (uint32_t)(seed % 3);
        o.schedule.sessions_max = 1 + (uint32_t)(seed % 2);
        o.fail_percent = 20;
        o.loss_percent = 5;
        o.session_us_max = seed % 2 ? 3600 * second_us : 300 * second_us;
        o.death_us = 40 * hour_us;
        o.cut_us = 50 * hour_us;
        o.hang_us = 50 * hour_us;
        o.away_us = 6 * hour_us;
        world_init(&w, &o);
        world_run(&w, 6 * WEEK * day_us);
        print(&w, "trouble");
        check_bounds(&w);
        assert_true(w.stats.done >= (uint64_t)o.units * 7);
        assert_true(w.stats.done <= (uint64_t)o.units * 16);
        world_free(&w);
    }
}

/* The first one that is asked for permits dies again and again, and others with permits in their
 * hands: none is lost for good. */
static void test_permit_deaths(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 2; seed++) {
        struct world w;
        struct world_options o = options(seed);
        o.nodes = 5;
        o.units = 60;
        o.grace_s = 86400;
        o.schedule.permits_count = 1;
        world_init(&w, &o);
        for (int i = 0; i < 300; i++) {
            world_run(&w, (int64_t)prng_below(&w.random, 2 * 3600) * second_us);
            int n = i % 3 == 0 ? (int)prng_below(&w.random, 5) + 1 : 1 + i % 2;
            if (w.nodes[n].alive)
                world_kill(&w, n, (int64_t)prng_below(&w.random, 600) * second_us);
        }
        print(&w, "permit deaths");
        check_bounds(&w);
        world_free(&w);
    }
}

/* --- After an outage --- */

struct order {
    int overdue_left; /* units that were overdue when the node came back */
    int others;       /* not overdue, begun while some were left */
    bool watching;
};

static void note_order(struct world *w, int node, int unit, bool overdue)
{
    (void)node;
    (void)unit;
    struct order *o = w->ctx;
    if (!o->watching)
        return;
    if (overdue)
        o->overdue_left--;
    else if (o->overdue_left > 0)
        o->others++;
}

static void set_enabled(struct world *w, bool enabled)
{
    w->o.schedule.enabled = enabled;
    for (int n = 1; n <= w->o.nodes; n++)
        if (w->nodes[n].alive)
            schedule_set_options(w->nodes[n].schedule, &w->o.schedule);
}

static void test_outage(void **state)
{
    (void)state;
    struct world w;
    struct world_options o = options(3);
    struct order order = {0};
    o.schedule.permits_count = 1;
    o.session_us_max = 60 * second_us;
    world_init(&w, &o);
    w.started = note_order;
    w.ctx = &order;
    world_run(&w, 2 * WEEK * day_us);
    assert_int_equal(world_overdue(&w), 0);
    world_kill(&w, 3, 12 * day_us);
    world_run(&w, 12 * day_us - hour_us);
    order.overdue_left = world_overdue(&w);
    assert_true(order.overdue_left > 10);
    /* Others come due meanwhile as well, and wait. */
    w.slack_us = 2 * day_us;
    set_enabled(&w, false);
    world_run(&w, day_us);
    set_enabled(&w, true);
    order.overdue_left = world_overdue(&w);
    order.watching = true;
    int64_t began = w.now_us;
    while (world_overdue(&w) > 0 && w.now_us - began < day_us)
        world_run(&w, 60 * second_us);
    printf("outage: %d others before the last overdue one, %lld s\n", order.others,
           (long long)((w.now_us - began) / second_us));
    print(&w, "outage");
    assert_int_equal(world_overdue(&w), 0);
    assert_true(order.others <= 7); /* one a node: whose permit was asked for before */
    check_bounds(&w);
    world_run(&w, 3 * WEEK * day_us);
    check_bounds(&w);
    world_free(&w);
}

/* --- What an operator does --- */

static void test_operator(void **state)
{
    (void)state;
    struct world w;
    struct world_options o = options(4);
    o.grace_s = 4 * 86400;
    world_init(&w, &o);
    for (int i = 0; i < o.units; i++)
        w.units[i].enabled = w.units[i].table != 2;
    world_tell_units(&w);
    world_run(&w, 3 * WEEK * day_us);
    for (int i = 0; i < o.units; i++)
        assert_true(w.units[i].enabled ? w.units[i].done >= 9 : w.units[i].done == 0);
    /* Paused: nothing begins. */
    for (int n = 1; n <= o.nodes; n++)
        schedule_pause(w.nodes[n].schedule, true);
    world_run(&w, hour_us);
    uint64_t starts = w.stats.starts;
    world_run(&w, 3 * day_us);
    assert_int_equal(w.stats.starts, starts);
    for (int n = 1; n <= o.nodes; n++)
        schedule_pause(w.nodes[n].schedule, false);
    world_run(&w, 2 * day_us);
    assert_int_equal(world_overdue(&w), 0);
    /* Forced: one table now, whosever duty it is, and nothing else. */
    struct uuid table = {{1}};
    uint32_t before[UNITS_MAX];
    for (int i = 0; i < o.units; i++)
        before[i] = w.units[i].done;
    size_t forced = schedule_force(w.nodes[2].schedule, &table, SCHEDULE_FORCE_ALL);
    assert_true(forced >= 6);
    world_run(&w, 6 * hour_us);
    size_t done = 0;
    for (int i = 0; i < o.units; i++)
        if (w.units[i].table == 1)
            done += w.units[i].done > before[i];
    assert_true(done >= forced);
    assert_int_equal(w.stats.late_starts, 0);
    /* A table that is no longer there. */
    w.o.units = 40;
    world_tell_units(&w);
    world_run(&w, 5 * day_us);
    struct schedule_stats stats;
    schedule_stats(w.nodes[1].schedule, world_now(&w, 1), &stats);
    assert_true(stats.units < 20);
    world_free(&w);
}

static void note_hour(struct world *w, int node, int unit, bool overdue)
{
    (void)unit;
    (void)overdue;
    int64_t hour = wall_s(world_now(w, node).wall) / 3600 % 24;
    assert_true(hour >= 22 || hour < 2);
}

static void test_window(void **state)
{
    (void)state;
    struct world w;
    struct world_options o = options(5);
    o.session_us_max = 60 * second_us;
    assert_int_equal(windows_parse(bytes_str("22:00-02:00"), &o.schedule.windows, NULL), OK);
    world_init(&w, &o);
    w.started = note_hour;
    world_run(&w, 5 * WEEK * day_us);
    print(&w, "window");
    check_bounds(&w);
    assert_true(w.stats.done > 84 * 6);
    world_free(&w);
}

static void miss_unit(void *schedule, const struct schedule_shown *u)
{
    schedule_unit_missed(schedule, u->key, u->repaired_s);
}

/* A node that has just started repairs at once what it has missed, and only once. With a window,
 * it waits for that. */
static void test_missed(void **state)
{
    (void)state;
    for (int has_window = 0; has_window < 2; has_window++) {
        struct world w;
        struct world_options o = options(6);
        o.nodes = 3;
        o.session_us_max = second_us;
        o.schedule.pace_us = o.schedule.start_delay_us = hour_us;
        if (has_window)
            assert_int_equal(windows_parse(bytes_str("22:00-02:00"), &o.schedule.windows, NULL),
                             OK);
        world_init(&w, &o);
        w.started = has_window ? note_hour : NULL;
        while (has_window && windows_open(&o.schedule.windows, world_now(&w, 1).wall))
            world_run(&w, 5 * hour_us);
        int64_t now_s = wall_s(world_now(&w, 1).wall);
        uint64_t before = w.stats.done;
        for (int i = 0; i < o.units; i++)
            for (int n = 1; n <= o.nodes; n++)
                w.nodes[n].known[i] = w.units[i].repaired_s = now_s - 60;
        world_tell_units(&w);
        schedule_list(w.nodes[1].schedule, world_now(&w, 1), miss_unit, w.nodes[1].schedule);
        world_run(&w, hour_us / 4);
        assert_int_equal(w.stats.done - before, has_window ? 0 : o.units);
        world_run(&w, 2 * day_us);
        assert_int_equal(w.stats.done - before, o.units);
        check_bounds(&w);
        world_free(&w);
    }
}

/* All were repaired at one time (by an operator): they do not come due at one time. */
static void test_spread(void **state)
{
    (void)state;
    struct world w;
    struct world_options o = options(6);
    o.schedule.permits_count = 100;
    o.schedule.sessions_max = 10;
    o.session_us_max = 2 * second_us;
    world_init(&w, &o);
    for (int i = 0; i < o.units; i++)
        for (int n = 1; n <= o.nodes; n++)
            w.nodes[n].known[i] = w.units[i].repaired_s = wall_s(world_now(&w, 1).wall);
    world_tell_units(&w);
    world_run(&w, 375 * day_us / 100 - hour_us);
    assert_int_equal(w.stats.starts, 0);
    world_run(&w, 3 * day_us);
    assert_int_equal(w.stats.done, 84);
    assert_true(w.stats.hour_most <= 10); /* 84 in 30 hours */
    world_free(&w);
}

/* A hung node (it takes no turns): the next replica does it. */
static void test_rank(void **state)
{
    (void)state;
    struct world w;
    struct world_options o = options(7);
    world_init(&w, &o);
    schedule_pause(w.nodes[2].schedule, true);
    schedule_pause(w.nodes[3].schedule, true);
    world_run(&w, 4 * WEEK * day_us);
    check_bounds(&w);
    assert_int_equal(world_overdue(&w), 0);
    assert_true(w.stats.by_rank[1] > 50 && w.stats.by_rank[2] > 5);
    for (int i = 0; i < o.units; i++)
        assert_in_range(w.units[i].done, 28 / 6, 1 + 28 * 100 / 375);
    world_free(&w);
}

/* --- Back-off, latency: one machine --- */

struct alone {
    struct schedule *s;
    struct now now;
};

static void alone_init(struct alone *a, struct schedule_options o)
{
    static const uint16_t replicas[] = {1, 2};
    static const struct permits_member members[] = {{1, true}};
    *a = (struct alone){.now = {{1000}, {1700000000 * second_us}}};
    struct permits_options p = {.self = 1,
                                .lease_us = 60 * second_us,
                                .retry_us = second_us,
                                .request_us = second_us,
                                .seed = 1};
    o.start_delay_us = 0;
    a->s = schedule_new(&o, &p, a->now);
    schedule_set_members(a->s, members, 1);
    schedule_units_begin(a->s);
    for (uint64_t key = 1; key <= 2; key++)
        schedule_unit_put(a->s, &(struct schedule_unit){.key = key,
                                                        .replicas = replicas,
                                                        .replicas_count = 1,
                                                        .gc_grace_s = 864000,
                                                        .born_s = 1700000000 - 6 * 86400,
                                                        .repaired_s = INT64_MIN,
                                                        .priority = key == 2,
                                                        .enabled = true});
    schedule_units_end(a->s);
    a->now.mono.us += 60 * second_us; /* what it may have lent before has ended */
}

/* Whether it begins something within that time. */
static bool begins(struct alone *a, int64_t within_us, uint64_t *key)
{
    int64_t end = a->now.mono.us + within_us;
    struct schedule_action x;
    while (!schedule_next(a->s, a->now, &x)) {
        struct mono_us d = schedule_deadline(a->s);
        int64_t step = d.us - a->now.mono.us;
        if (step < 1)
            step = 1;
        if (a->now.mono.us + step > end) {
            a->now.wall.us += end - a->now.mono.us;
            a->now.mono.us = end;
            return false;
        }
        a->now.mono.us += step;
        a->now.wall.us += step;
    }
    assert_int_equal(x.kind, SCHEDULE_START);
    *key = x.key;
    return true;
}

static void test_back_off(void **state)
{
    (void)state;
    struct alone a;
    struct schedule_options o = world_schedule_options();
    uint64_t key;
    alone_init(&a, o);
    schedule_units_begin(a.s);
    static const uint16_t self = 1;
    schedule_unit_put(a.s, &(struct schedule_unit){.key = 7,
                                                   .replicas = &self,
                                                   .replicas_count = 1,
                                                   .gc_grace_s = 864000,
                                                   .born_s = 1600000000,
                                                   .repaired_s = INT64_MIN,
                                                   .enabled = true});
    schedule_units_end(a.s);
    int64_t expected[] = {30, 60, 120, 3600, 3600};
    for (int i = 0; i < 5; i++) {
        assert_true(begins(&a, 2 * hour_us, &key));
        schedule_ended(a.s, a.now, key, ERR_LOST, 0, "node 2 is lost");
        assert_false(begins(&a, expected[i] * second_us * 3 / 4 - 1, &key));
        struct mono_us at = a.now.mono;
        assert_true(begins(&a, expected[i] * second_us / 2 + second_us, &key));
        assert_true(a.now.mono.us > at.us);
        schedule_ended(a.s, a.now, key, ERR_OVERLAPS, 0, NULL); /* no failure */
        struct schedule_stats x;
        schedule_stats(a.s, a.now, &x);
        assert_int_equal(x.failed, i + 1);
        assert_int_equal(x.backing_off, 1);
    }
    assert_true(begins(&a, 2 * hour_us, &key));
    schedule_ended(a.s, a.now, key, OK, wall_s(a.now.wall), NULL);
    struct schedule_stats x;
    schedule_stats(a.s, a.now, &x);
    assert_int_equal(x.backing_off + x.due + x.overdue, 0);
    assert_false(begins(&a, 3 * day_us, &key));
    schedule_free(a.s);
}

/* Another node was faster: that is no session of this one, and the next unit need not wait. */
static void test_unneeded(void **state)
{
    (void)state;
    struct alone a;
    uint64_t key, next;
    struct schedule_stats x;
    alone_init(&a, world_schedule_options());
    assert_true(begins(&a, hour_us, &key));
    struct mono_us began = a.now.mono;
    schedule_unneeded(a.s, a.now, key, wall_s(a.now.wall));
    schedule_stats(a.s, a.now, &x);
    assert_int_equal(x.started + x.succeeded + x.running, 0);
    assert_int_equal(x.due, 1);
    assert_true(begins(&a, hour_us, &next));
    assert_true(next != key && a.now.mono.us - began.us < second_us);
    /* Another node is at it. */
    schedule_put_off(a.s, a.now, next);
    schedule_stats(a.s, a.now, &x);
    assert_int_equal(x.started + x.failed, 0);
    assert_int_equal(x.excluded, 1);
    assert_false(begins(&a, 20 * second_us, &next));
    assert_true(begins(&a, 30 * second_us, &next));
    schedule_ended(a.s, a.now, next, OK, wall_s(a.now.wall), NULL);
    assert_false(begins(&a, 3 * day_us, &key));
    schedule_free(a.s);
}

/* A session that takes too long is cancelled, once, and counts as failed. */
static void test_session_limit(void **state)
{
    (void)state;
    struct alone a;
    struct schedule_options o = world_schedule_options();
    struct schedule_action x;
    uint64_t key;
    alone_init(&a, o);
    assert_true(begins(&a, hour_us, &key));
    int64_t began = a.now.mono.us;
    while (!schedule_next(a.s, a.now, &x)) {
        struct mono_us d = schedule_deadline(a.s);
        a.now.mono = d.us > a.now.mono.us ? d : (struct mono_us){a.now.mono.us + 1};
    }
    assert_int_equal(x.kind, SCHEDULE_CANCEL);
    assert_int_equal(x.key, key);
    assert_in_range(a.now.mono.us - began, 3 * hour_us, 3 * hour_us + 1);
    assert_false(schedule_next(a.s, a.now, &x));
    schedule_ended(a.s, a.now, key, ERR_CANCELLED, 0, "it took too long");
    struct schedule_stats stats;
    schedule_stats(a.s, a.now, &stats);
    assert_int_equal(stats.failed, 1);
    schedule_free(a.s);
}

static void test_latency(void **state)
{
    (void)state;
    struct alone a;
    struct schedule_options o = world_schedule_options();
    o.latency_factor = 2;
    o.bytes_per_s = 8 << 20;
    o.rate_least = 1 << 20;
    o.pace_us = 0;
    o.sessions_max = 2;
    uint64_t key, second;
    alone_init(&a, o);
    for (int i = 0; i < 20; i++)
        schedule_latency(a.s, 1000, 1000);
    assert_int_equal(schedule_rate(a.s), 8 << 20);
    assert_true(begins(&a, hour_us, &key));
    assert_int_equal(key, 2);          /* by priority: both are due */
    schedule_latency(a.s, 2400, 1000); /* twice and 500 us are allowed */
    assert_int_equal(schedule_rate(a.s), 8 << 20);
    schedule_latency(a.s, 90000, 10); /* too few to say anything */
    assert_int_equal(schedule_rate(a.s), 8 << 20);
    schedule_latency(a.s, 2600, 1000);
    assert_int_equal(schedule_rate(a.s), 4 << 20);
    for (int i = 0; i < 5; i++)
        schedule_latency(a.s, 6000, 1000);
    assert_int_equal(schedule_rate(a.s), 1 << 20);
    assert_false(begins(&a, hour_us, &second)); /* held: the clients suffer still */
    for (int i = 0; i < 30; i++)
        schedule_latency(a.s, 1100, 1000);
    assert_int_equal(schedule_rate(a.s), 8 << 20);
    assert_true(begins(&a, hour_us, &second));
    assert_int_equal(second, 1);
    schedule_free(a.s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_quiet),         cmocka_unit_test(test_trouble),
        cmocka_unit_test(test_outage),        cmocka_unit_test(test_permit_deaths),
        cmocka_unit_test(test_operator),      cmocka_unit_test(test_window),
        cmocka_unit_test(test_missed),        cmocka_unit_test(test_spread),
        cmocka_unit_test(test_rank),          cmocka_unit_test(test_back_off),
        cmocka_unit_test(test_session_limit), cmocka_unit_test(test_unneeded),
        cmocka_unit_test(test_latency),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
