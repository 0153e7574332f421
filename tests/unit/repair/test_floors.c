// Floors against an array with one time for each token, and bytes that are no floors.
#include "cql/base/prng.h"
#include "repair/floors.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { TOKENS = 24 };

static err_t merge_other(struct floors *into, const struct floors *other, bool *has_changed)
{
    struct buf b = {0};
    floors_put(&b, other);
    err_t err = floors_merge(into, buf_bytes(&b), has_changed);
    buf_free(&b);
    return err;
}

static void the_highest_floor_of_each_token_counts(void **state)
{
    (void)state;
    struct prng random;
    prng_init(&random, 1);
    for (int run = 0; run < 500; run++) {
        struct floors f = {.fence_s = 9};
        int64_t model[TOKENS] = {0};
        for (int step = 0; step < 8; step++) {
            struct floors other = {.fence_s = 9};
            bool has_changed = false, must_change = false;
            for (int64_t i = 0, s = 0; i < TOKENS; i++) {
                s = prng_below(&random, 4) ? s : (int64_t)prng_below(&random, 10) - 5;
                if (s > 0)
                    token_times_append(&other.times, (struct token_time){{i - 1}, {i}, s});
                must_change |= s > model[i];
                model[i] = s > model[i] ? s : model[i];
            }
            assert_int_equal(merge_other(&f, &other, &has_changed), OK);
            assert_int_equal(has_changed, must_change);
            for (int64_t i = 0; i < TOKENS; i++)
                assert_true(token_times_least(&f.times, (struct token){i - 1}, (struct token){i}) ==
                            (model[i] ? model[i] : INT64_MIN));
            token_times_free(&other.times);
        }
        token_times_free(&f.times);
    }
}

static void malformed_floors_change_nothing(void **state)
{
    (void)state;
    struct token_time wrong[][2] = {
        {{{0}, {5}, 1}, {{4}, {9}, 2}}, // overlapping
        {{{0}, {5}, 1}, {{7}, {7}, 2}}, // empty
        {{{0}, {5}, 1}, {{5}, {9}, 0}},
        {{{0}, {5}, 1}, {{5}, {9}, 4}}, // above the fence
    };
    struct floors f = {0};
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        assert_int_equal(merge_other(&f, &(struct floors){3, {wrong[i], 2, 2}}, NULL), ERR_CORRUPT);
    assert_int_equal(merge_other(&f, &(struct floors){.fence_s = INT64_MAX}, NULL), ERR_CORRUPT);
    assert_int_equal(floors_merge(&f, bytes_str("\3cut"), NULL), ERR_CORRUPT);
    assert_true(f.fence_s == 0 && f.times.count == 0);
}

static void their_number_is_limited(void **state)
{
    (void)state;
    struct floors f = {.fence_s = 3};
    struct token_time one = {{-9}, {-8}, 3};
    for (int64_t i = 0; i < FLOORS_MAX; i++)
        token_times_append(&f.times, (struct token_time){{i}, {i + 1}, 1 + i % 2});
    assert_int_equal(merge_other(&f, &f, NULL), OK);
    assert_int_equal(merge_other(&f, &(struct floors){3, {&one, 1, 1}}, NULL), ERR_FULL);
    one.to = TOKEN_MAX;
    assert_int_equal(merge_other(&f, &(struct floors){3, {&one, 1, 1}}, NULL), OK);
    assert_int_equal(f.times.count, 1);
    token_times_free(&f.times);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_highest_floor_of_each_token_counts),
        cmocka_unit_test(malformed_floors_change_nothing),
        cmocka_unit_test(their_number_is_limited),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
