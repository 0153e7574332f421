// Settings that are changed while a node runs: each shard goes by what it was told last, and what
// nobody changed stays as the configuration has it.
#include "server/shard/admin_settings.h"

#include "server/shard/admin_call.h"
#include "tests/unit/node/world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static void change(struct world *w, const char *json)
{
    json_t *args = json_loads(json, 0, NULL);
    assert_non_null(args);
    for (int i = 0; i < WORLD_SHARDS; i++) {
        struct shard *s = &w->shards[i];
        struct message_admin m = {.head = {.verb = VERB_ADMIN, .needs_reply = true},
                                  .call = ADMIN_SETTINGS,
                                  .args = args};
        shard_begin_turn(s, w->now);
        shard_message(s, &m.head);
        assert_ptr_equal(message_pop(&s->out), &m.head);
        assert_int_equal(m.head.err, OK);
    }
    json_decref(args);
}

static void test_each_can_be_changed(void **state)
{
    (void)state;
    struct world w;
    world_start(&w);
    const struct shard *s = &w.shards[1];
    int64_t write_us = w.node.limits.write_timeout_us;
    change(&w, "{\"read_ms\": 7, \"handoff\": true, \"hints_disabled_dcs\": [\"a\", \"b, c\"], "
               "\"trace_probability\": 1, \"hints_bytes_per_s\": 1024, \"nosuch\": 1, "
               "\"range_ms\": \"x\"}");
    assert_int_equal(s->host.limits->read_timeout_us, 7000);
    assert_int_equal(s->host.limits->range_timeout_us, w.node.limits.range_timeout_us);
    assert_true(s->host.coord.limits->hinted_handoff_enabled);
    assert_int_equal(s->host.coord.limits->hints_disabled_dcs_count, 2);
    assert_true(bytes_equal_str(s->host.coord.limits->hints_disabled_dcs[1], "b, c"));
    assert_true(s->host.trace_share == UINT64_MAX);
    assert_int_equal(s->hints_bytes_per_s, 1024);
    change(&w, "{\"hints_disabled_dcs\": [], \"handoff_paused\": true, \"max_hint_window_ms\": 5, "
               "\"trace_probability\": 0}");
    assert_int_equal(s->host.coord.limits->hints_disabled_dcs_count, 0);
    assert_true(s->host.coord.limits->hints_paused && s->host.coord.limits->hinted_handoff_enabled);
    assert_int_equal(s->host.coord.limits->max_hint_window_us, 5000);
    assert_true(s->host.trace_share == 0);
    assert_int_equal(s->host.limits->read_timeout_us, 7000);
    assert_int_equal(s->host.limits->write_timeout_us, write_us);
    world_stop(&w);
}

/* What is told of a node is what its shards take, every setting of it. */
static void test_what_is_told_is_taken(void **state)
{
    (void)state;
    static const struct bytes dcs[] = {{(const uint8_t *)"dc2", 3}};
    struct world w;
    world_start(&w);
    struct node other = w.node;
    other.limits.read_timeout_us = 1000;
    other.limits.trace_share = 0.5;
    other.coord_limits.hints_disabled_dcs = dcs;
    other.coord_limits.hints_disabled_dcs_count = 1;
    other.stream_bytes_per_s = 77;
    other.inter_dc_bytes_per_s = 55;
    json_t *settings = settings_of_node(&other);
    char *text = json_dumps(settings, JSON_SORT_KEYS);
    change(&w, text);
    const struct shard *s = &w.shards[0];
    struct node now = w.node;
    now.limits = s->limits;
    now.coord_limits = s->coord_limits;
    now.stream_bytes_per_s = s->stream_bytes_per_s;
    now.inter_dc_bytes_per_s = s->inter_dc_bytes_per_s;
    json_t *again = settings_of_node(&now);
    assert_true(json_equal(settings, again));
    json_decref(settings);
    json_decref(again);
    free(text);
    world_stop(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_can_be_changed),
        cmocka_unit_test(test_what_is_told_is_taken),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
