/* What a connection has heard of changed statements: from when it counts, and that it takes bounded
 * memory. */
#include "server/execute/execute_priv.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct request_limits limits = {.memory_bytes_max = 1 << 20};
static struct execute_host host = {.limits = &limits};

/* One request at a time: whoever was refused knows. */
static void test_one_at_a_time(void **state)
{
    (void)state;
    struct caller s = {.host = &host};
    assert_false(heard_knows(&s, 1));
    assert_false(heard_was_refused(&s, 1));
    heard_refused(&s, 1);
    assert_true(heard_knows(&s, 1));
    assert_true(heard_was_refused(&s, 1));
    assert_false(heard_knows(&s, 2));
    heard_prepared(&s, 2, s.drained);
    assert_false(heard_knows(&s, 2)); /* what comes before the answer has left */
    s.drained++;
    assert_true(heard_knows(&s, 2));
    assert_false(heard_was_refused(&s, 2));
    heard_free(&s);
    assert_int_equal(host.callers_bytes, 0);
}

/* Several requests at once: after a refusal a second PREPARE counts, if its client can have read
 * the answer to the first. */
static void test_many_at_once(void **state)
{
    (void)state;
    struct caller s = {.host = &host, .overlaps = true, .drained = 5};
    heard_refused(&s, 1);
    assert_false(heard_knows(&s, 1));
    heard_prepared(&s, 1, 5);
    heard_prepared(&s, 1, 5); /* was on its way */
    s.drained++;
    assert_false(heard_knows(&s, 1));
    heard_prepared(&s, 1, 5); /* so was this */
    s.drained++;
    assert_false(heard_knows(&s, 1));
    heard_prepared(&s, 1, 7);
    assert_false(heard_knows(&s, 1));
    s.drained++;
    assert_true(heard_knows(&s, 1));
    heard_prepared(&s, 1, 8); /* who knows it does so while he hears it again */
    assert_true(heard_knows(&s, 1));
    /* Who prepares unasked knows why. */
    heard_prepared(&s, 2, 8);
    s.drained++;
    assert_true(heard_knows(&s, 2));
    heard_free(&s);
}

/* A client that is refused again and again costs no more than that, and what it heard last
 * counts. */
static void test_bounded(void **state)
{
    (void)state;
    struct caller s = {.host = &host};
    size_t most = 0;
    for (uint64_t i = 1; i <= 100000; i++) {
        heard_refused(&s, i << 40 | i);
        assert_true(heard_knows(&s, i << 40 | i));
        most = host.callers_bytes > most ? host.callers_bytes : most;
    }
    assert_in_range(most, 64 * 1024, 128 * 1024);
    /* The shard has no room: it does without. */
    heard_free(&s);
    host.requests_bytes = limits.memory_bytes_max;
    for (uint64_t i = 1; i <= 1000; i++)
        heard_refused(&s, i);
    assert_true(heard_knows(&s, 1000));
    assert_true(host.callers_bytes < 1024);
    heard_free(&s);
    host.requests_bytes = 0;
    assert_int_equal(host.callers_bytes, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_one_at_a_time),
        cmocka_unit_test(test_many_at_once),
        cmocka_unit_test(test_bounded),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
