/* The state's file reads back, refuses what is damaged, and its ranges cover every token once. */
#include "tools/migrate/options.h"
#include "tools/migrate/pace.h"
#include "tools/migrate/rows.h"
#include "tools/migrate/state.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void test_ranges(void **state)
{
    (void)state;
    assert_int_equal(state_range_after(0), INT64_MIN);
    assert_int_equal(state_range_last(STATE_RANGES - 1), INT64_MAX);
    for (uint32_t i = 1; i < STATE_RANGES; i++) {
        assert_int_equal(state_range_after(i), state_range_last(i - 1));
        assert_true(state_range_after(i) > state_range_after(i - 1));
    }
}

static void test_file(void **state)
{
    (void)state;
    struct state s = {.hosts = {bytes_str("a b"), bytes_str("c")}}, back = {0};
    struct buf text = {0}, again = {0};
    uint8_t id[16] = {1, 2, 3}, other[16] = {9};
    struct state_table *t = state_find(&s, bytes_str("ks"), bytes_str("t"), id);
    assert_true(state_is_new(t));
    t = state_find(&s, bytes_str("ks"), bytes_str("u"), id);
    t->reached[3] += 77;
    t->timeless_us = 1234;
    state_print(&s, &text);
    assert_int_equal(state_parse(buf_bytes(&text), &back, NULL), OK);
    state_print(&back, &again);
    assert_true(bytes_equal(buf_bytes(&text), buf_bytes(&again)));
    assert_true(back.count == 2 && !state_is_new(&back.tables[1]));
    t = state_find(&back, bytes_str("ks"), bytes_str("u"), id);
    assert_int_equal(t->reached[3], state_range_after(3) + 77);
    assert_int_equal(t->timeless_us, 1234);

    assert_true(state_hosts_overlap(back.hosts[FROM], bytes_str("b d")));
    assert_false(state_hosts_overlap(back.hosts[FROM], bytes_str("ab c")));

    back.mirrors = true;
    again.n = 0;
    state_print(&back, &again);
    state_free(&back);
    assert_int_equal(state_parse(buf_bytes(&again), &back, NULL), OK);
    assert_true(back.mirrors && back.count == 2);

    /* A table that was made again knows nothing of the one before. */
    t = state_find(&back, bytes_str("ks"), bytes_str("u"), other);
    assert_true(back.count == 2 && state_is_new(t) && t->timeless_us == 0);
    state_free(&back);

    /* Cut anywhere but behind a line, it is refused. */
    for (size_t n = 0; n < text.n; n++) {
        bool whole = n >= strlen("helenus-migrate 2\nfrom a b\nto c\n") && text.p[n - 1] == '\n';
        err_t err = state_parse(bytes_of(text.p, n), &back, NULL);
        assert_int_equal(err, whole ? OK : ERR_CORRUPT);
        state_free(&back);
    }
    buf_free(&text);
    buf_free(&again);
    state_free(&s);
}

/* Each run is later than the one before it. Only the first run and a mirror follow the clock. */
static void test_time(void **state)
{
    (void)state;
    struct state_table t = {0};
    state_advance_time(&t, false, 5000000);
    assert_int_equal(t.timeless_us, 5000000);
    state_advance_time(&t, false, 6000000);
    assert_int_equal(t.timeless_us, 5001000);
    state_advance_time(&t, true, 7000000);
    assert_int_equal(t.timeless_us, 7000000);
    state_advance_time(&t, true, 1000000); /* the clock was set back */
    assert_int_equal(t.timeless_us, 7001000);
}

/* Earlier releases wrote no time. */
static void test_file_without_time(void **state)
{
    (void)state;
    struct state s = {0};
    struct buf text = {0};
    buf_put_str(&text, "helenus-migrate 1\nks t 01020300-0000-0000-0000-000000000000");
    for (uint32_t i = 0; i < STATE_RANGES; i++)
        buf_printf(&text, " %lld", (long long)state_range_last(i));
    buf_u8(&text, '\n');
    assert_int_equal(state_parse(buf_bytes(&text), &s, NULL), OK);
    assert_true(s.count == 1 && s.tables[0].timeless_us == 0 && !state_is_new(&s.tables[0]));
    buf_free(&text);
    state_free(&s);
}

/* Fewer readers while the source is slow, then pauses; all of it is taken back. */
static void test_pace(void **state)
{
    (void)state;
    _Atomic bool stop = false;
    struct pace p;
    pace_init(&p, 0, 10, 8, &stop);
    for (int i = 0; i < 3; i++)
        pace_judge(&p, 10001);
    assert_true(p.readers_max == 1 && p.pause_us == 0);
    for (int i = 0; i < 20; i++)
        pace_judge(&p, INT64_MAX);
    assert_true(p.readers_max == 1 && p.pause_us == 5000000);
    for (int i = 0; i < 20; i++)
        pace_judge(&p, 10000);
    assert_true(p.readers_max == 8 && p.pause_us == 0);
    assert_int_equal(pace_begin(&p, 500), 500);
    pace_end(&p, 0);
    p.rate = 300;
    assert_int_equal(pace_begin(&p, 500), 300);
    int64_t until_us = p.limited_until.us;
    pace_end(&p, 270);
    assert_int_equal(until_us - p.limited_until.us, 900000);
    /* The next page waits for the 30 rows that were read. */
    until_us = p.limited_until.us;
    assert_int_equal(pace_begin(&p, 30), 30);
    assert_true(clock_mono_ns() / 1000 >= until_us);
    assert_true(p.limited_until.us >= until_us + 100000);
}

static void test_options(void **state)
{
    (void)state;
    struct arena a;
    arena_init(&a, 0);
    struct migrate_options o;
    struct fail fail = {.arena = &a};
    const char *args[] = {"helenus-migrate",
                          "--to-username=you",
                          "-u",
                          "me",
                          "one",
                          "--rate",
                          "5",
                          "two:1",
                          "ks",
                          "--verify",
                          NULL};
    assert_int_equal(migrate_options_parse(10, args, &a, &o, &fail), OK);
    assert_string_equal(o.login[FROM].username, "me");
    assert_string_equal(o.login[TO].username, "you");
    assert_string_equal(o.hosts[TO], "two:1");
    assert_true(o.rate == 5 && o.verify && o.keyspaces_count == 1 && o.threads == 8);
    assert_int_equal(migrate_options_parse(5, args, &a, &o, &fail), ERR_CONFIG);
    assert_int_equal(migrate_options_parse(7, args, &a, &o, &fail), ERR_CONFIG);
    args[5] = "--from-rate"; /* not of one server */
    assert_int_equal(migrate_options_parse(10, args, &a, &o, &fail), ERR_CONFIG);
    args[5] = "--threads";
    args[6] = "0";
    assert_int_equal(migrate_options_parse(10, args, &a, &o, &fail), ERR_CONFIG);
    arena_free(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_ranges), cmocka_unit_test(test_file),
        cmocka_unit_test(test_pace),   cmocka_unit_test(test_options),
        cmocka_unit_test(test_time),   cmocka_unit_test(test_file_without_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
