/* A baseline has what was committed last for each key, however its passes are interrupted. */
#include "tools/migrate/baseline.h"

#include "cql/base/prng.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

enum { KEYS = 30, FIRST_TOKEN = -15 };

/* Checks and replaces the values of some keys. In the model, 0 means that there is no record. */
static bool pass(const char *directory, uint8_t *model, bool was_interrupted, struct prng *r,
                 struct fail *fail)
{
    struct baseline b = {0};
    uint8_t next[KEYS];
    int first = (int)prng_below(r, KEYS),
        last = first + (int)prng_below(r, (uint64_t)(KEYS - first));
    bool finishes = prng_below(r, 2);
    memcpy(next, model, KEYS);
    assert_int_equal(baseline_open(&b, directory, 0, FIRST_TOKEN + first - 1, fail), OK);
    assert_int_equal(b.was_interrupted, was_interrupted);
    for (int k = first; k <= last; k++) {
        struct buf key = buf_in(fail->arena);
        struct bytes value;
        baseline_put_token(&key, FIRST_TOKEN + k);
        assert_int_equal(baseline_get(&b, buf_bytes(&key), &value, fail), OK);
        assert_int_equal(value.n ? value.p[0] : 0, model[k]);
        next[k] = (uint8_t)prng_below(r, 5);
        if (next[k])
            baseline_put(&b, buf_bytes(&key), bytes_of(&next[k], 1));
        if ((next[k] && prng_below(r, 4) == 0) || (finishes && k == last)) {
            assert_int_equal(baseline_commit(&b, fail), OK);
            memcpy(model, next, KEYS);
        }
    }
    if (finishes)
        assert_int_equal(baseline_finish(&b, FIRST_TOKEN + last, fail), OK);
    else if (b.pending.n) /* a torn record */
        fwrite(b.pending.p, 1, prng_below(r, 18), b.new);
    baseline_close(&b);
    return !finishes;
}

static void test_interrupted_passes(void **state)
{
    (void)state;
    char directory[] = "baseline-XXXXXX";
    uint8_t model[KEYS] = {0};
    struct arena a;
    struct prng r;
    struct fail fail = {.arena = &a};
    bool was_interrupted = false;
    arena_init(&a, 0);
    prng_init(&r, 1);
    assert_non_null(mkdtemp(directory));
    for (int i = 0; i < 200; i++)
        was_interrupted = pass(directory, model, was_interrupted, &r, &fail);
    assert_int_equal(baseline_prepare(directory, true, &fail), OK);
    assert_int_equal(rmdir(directory), 0);
    arena_free(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_interrupted_passes)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
