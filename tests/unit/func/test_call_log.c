/* Recorded calls are replayed only for the same function and arguments. */
#include "cql/func/call_log.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

static void add(struct call_log *l, const char *function, struct bytes arg, struct bytes result)
{
    call_log_add(l, &(struct logged_call){bytes_str(function), &arg, 1, result, 7});
}

static bool replay(struct call_log *l, const char *function, struct bytes arg, struct bytes *result)
{
    struct logged_call c = {.function = bytes_str(function), .args = &arg, .args_count = 1};
    bool is_replayed = call_log_replay(l, &c);
    *result = c.result;
    return is_replayed;
}

static void a_call_that_differs_does_not_disturb_the_next(void **state)
{
    (void)state;
    struct call_log l = {.is_recording = true};
    struct bytes empty = bytes_str(""), result;
    for (int i = 0; i < 3; i++)
        add(&l, "f", empty, empty);
    add(&l, "f", BYTES_NULL, BYTES_NULL);
    assert_false(replay(&l, "f", empty, &result));
    l.at = 0;
    assert_false(replay(&l, "g", empty, &result));
    assert_false(replay(&l, "f", BYTES_NULL, &result));
    assert_true(replay(&l, "f", empty, &result) && !bytes_is_null(result));
    assert_true(replay(&l, "f", BYTES_NULL, &result) && bytes_is_null(result));
    assert_false(replay(&l, "f", BYTES_NULL, &result));
    buf_free(&l.bytes);
}

static void recording_ends_at_the_limit(void **state)
{
    (void)state;
    struct call_log l = {.is_recording = true};
    uint8_t *large = calloc(1, CALL_LOG_BYTES_MAX / 3);
    for (int i = 0; i < 10; i++)
        add(&l, "f", bytes_of(large, CALL_LOG_BYTES_MAX / 3), BYTES_NULL);
    assert_false(l.is_recording);
    assert_in_range(l.bytes.n, CALL_LOG_BYTES_MAX / 2, CALL_LOG_BYTES_MAX);
    free(large);
    buf_free(&l.bytes);
}

static void a_malformed_log_is_not_read_beyond_its_end(void **state)
{
    (void)state;
    struct call_log l = {.is_recording = true};
    struct bytes arg = bytes_str("argument"), result;
    add(&l, "f", arg, bytes_str("first"));
    add(&l, "f", arg, bytes_str("second"));
    for (size_t bit = 0; bit < 8 * l.bytes.n; bit++) {
        l.bytes.p[bit / 8] ^= (uint8_t)(1 << bit % 8);
        l.at = 0;
        while (l.at < l.bytes.n)
            if (replay(&l, "f", arg, &result) && !bytes_is_null(result))
                assert_true(result.p + result.n <= l.bytes.p + l.bytes.n);
        l.bytes.p[bit / 8] ^= (uint8_t)(1 << bit % 8);
    }
    buf_free(&l.bytes);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_call_that_differs_does_not_disturb_the_next),
        cmocka_unit_test(recording_ends_at_the_limit),
        cmocka_unit_test(a_malformed_log_is_not_read_beyond_its_end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
