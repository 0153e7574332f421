/* How the events of several nodes are merged. */
#include "server/admin/route_tools.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static json_t *event(const char *kind, const char *text, int at_s)
{
    return json_pack("{s:i,s:i,s:s,s:s,s:s}", "at_ms", at_s * 1000, "nodes_count", 1, "level",
                     "warn", "kind", kind, "text", text);
}

/* Takes over the array, and returns the merged events. */
static const json_t *merge(json_t *sum, json_t *events)
{
    json_t *answer = json_pack("{s:o}", "events", events);
    events_merge(sum, answer);
    json_decref(answer);
    return json_object_get(sum, "events");
}

static void test_each_outage_of_a_flapping_node_is_shown_once(void **state)
{
    (void)state;
    json_t *sum = json_object();
    const json_t *all = NULL;
    for (int node = 0; node < 100; node++)
        all = merge(sum, json_pack("[o,o,o]", event("node", "x is down", 10 + node % 3),
                                   event("node", "x is down", 20 + node % 3),
                                   event("node", "x is down", 500 + node % 3)));
    assert_int_equal(json_array_size(all), 3);
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(number_at(json_array_get(all, i), "nodes_count"), 100);
        assert_int_equal(number_at(json_array_get(all, i), "at_ms"),
                         ((int[]){500000, 20000, 10000})[i]);
    }
    json_decref(sum);
}

/* Of three outages, one node has seen all, and two others any subset. They differ by up to 2 s. */
static void test_a_node_is_counted_in_the_outages_that_it_has_seen(void **state)
{
    (void)state;
    for (int seen = 0; seen < 1 << 6; seen++)
        for (int full = 0; full < 2; full++)
            for (int skew = -1; skew <= 1; skew++) {
                json_t *sum = json_object();
                const json_t *all = NULL;
                int masks[] = {seen & 7, seen & 7, seen >> 3}, counts[3] = {0};
                masks[full] = 7;
                for (int node = 0; node < 3; node++) {
                    json_t *events = json_array();
                    for (int i = 0; i < 3; i++)
                        if (masks[node] >> i & 1) {
                            counts[i]++;
                            json_array_append_new(
                                events, event("node", "x is down", 10 + 10 * i + skew * node));
                        }
                    all = merge(sum, events);
                }
                assert_int_equal(json_array_size(all), 3);
                for (size_t i = 0; i < 3; i++)
                    assert_int_equal(number_at(json_array_get(all, 2 - i), "nodes_count"),
                                     counts[i]);
                json_decref(sum);
            }
}

static void test_many_events_of_one_kind_leave_room_for_others(void **state)
{
    (void)state;
    json_t *sum = json_object();
    const json_t *all = merge(sum, json_pack("[o]", event("node", "x is down", 1)));
    for (int node = 1; node <= 100; node++)
        all = merge(sum, json_pack("[o]", event("cluster", "this node is stuck", 100 + node)));
    assert_int_equal(json_array_size(all), EVENTS_KEPT + 1);
    assert_int_equal(number_at(json_array_get(all, 0), "at_ms"), 200 * 1000);
    assert_string_equal(text_at(json_array_get(all, EVENTS_KEPT), "text"), "x is down");
    json_decref(sum);
}

static void test_malformed_events_are_left_out(void **state)
{
    (void)state;
    json_t *sum = json_object();
    assert_int_equal(json_array_size(merge(sum, json_integer(1))), 0);
    assert_int_equal(json_array_size(merge(sum, json_pack("[n,{},{s:s},o]", "text", "x",
                                                          event("node", "x is down", -1)))),
                     0);
    json_decref(sum);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_outage_of_a_flapping_node_is_shown_once),
        cmocka_unit_test(test_a_node_is_counted_in_the_outages_that_it_has_seen),
        cmocka_unit_test(test_many_events_of_one_kind_leave_room_for_others),
        cmocka_unit_test(test_malformed_events_are_left_out),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
