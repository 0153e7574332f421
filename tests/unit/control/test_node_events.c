/* The rate limit and the memory of the event log. */
#include "server/control/node_events.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

struct seen {
    uint64_t lines, events, left_out, of_nodes;
};

static void see(void *ctx, const struct event *e)
{
    struct seen *s = ctx;
    const char *count = strstr(e->text, "because of their rate: ");
    s->lines++;
    s->events += count == NULL;
    s->left_out += count ? strtoull(strchr(count, ':') + 1, NULL, 10) : 0;
    s->of_nodes += e->kind == EVENT_NODE;
}

static struct now at_s(int64_t s)
{
    return (struct now){.mono = {s * 1000000}, .wall = {s * 1000000}};
}

static void test_a_flood_is_limited_and_counted_and_hides_nothing_else(void **state)
{
    (void)state;
    enum { FLOOD_S = 3600, EACH_S = 50 };
    struct node_events l = {0};
    struct seen written = {0}, kept = {0};
    for (int s = 1; s <= FLOOD_S + 60; s++) {
        for (int i = 0; s <= FLOOD_S && i < EACH_S; i++)
            node_events_add(&l, at_s(s), EVENT_REPAIR, EVENT_WARN, "a repair has failed");
        if (s == 100)
            node_events_add(&l, at_s(s), EVENT_NODE, EVENT_WARN, "a node is down");
        node_events_tick(&l, at_s(s));
        node_events_drain(&l, see, &written);
    }
    uint64_t periods = FLOOD_S * 1000000LL / EVENTS_PERIOD_US;
    assert_in_range(written.lines, periods, periods + EVENTS_BURST + 10);
    assert_true(written.events > written.lines * 3 / 4);
    assert_int_equal(written.events + written.left_out, FLOOD_S * EACH_S + 1);
    node_events_visit(&l, see, &kept);
    assert_int_equal(kept.lines, EVENTS_KEPT + 1);
    assert_int_equal(kept.of_nodes, 1);
    node_events_free(&l);
}

static void test_routine_events_are_only_written(void **state)
{
    (void)state;
    struct node_events l = {0};
    struct seen written = {0}, kept = {0};
    node_events_add(&l, at_s(1), EVENT_REPAIR, EVENT_ROUTINE, "no rows differed");
    node_events_drain(&l, see, &written);
    node_events_visit(&l, see, &kept);
    assert_int_equal(written.lines, 1);
    assert_int_equal(kept.lines, 0);
    node_events_free(&l);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_flood_is_limited_and_counted_and_hides_nothing_else),
        cmocka_unit_test(test_routine_events_are_only_written),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
