/* What the tuning of a vector index concludes from its samples. */
#include "storage/vectors/tuning.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { ENOUGH = 100 };
#define RECALL 0.95f

static struct tuning t;

static int begin(void **state)
{
    (void)state;
    t = (struct tuning){0};
    return 0;
}

/* Their neighbors take the reaches from `most` / 1,000 up to `most`, if they are a hundred. */
static void add(enum search_kind kind, int count, float most, float share)
{
    for (int i = 0; i < count; i++) {
        struct tuning_sample s = {.lists = 7, .share = share, .count = NEIGHBORS, .found = 9};
        for (int k = 0; k < NEIGHBORS; k++)
            s.reaches[k] = most * (float)(k * 100 + i % 100 + 1) / 1000;
        tuning_add(&t, kind, &s);
    }
}

static float reach_of(enum search_kind kind)
{
    struct tuned_kinds results;
    for (enum search_kind each = 0; each < SEARCH_KINDS; each++)
        results.of[each] = tuning_result(&t, each, RECALL);
    return tuning_choose(&t, &results, kind, ENOUGH).reach;
}

static void the_reach_leaves_a_margin(void **state)
{
    (void)state;
    add(SEARCH_PLAIN, ENOUGH - 1, 1, 0.01f);
    assert_true(reach_of(SEARCH_PLAIN) == 0);
    t = (struct tuning){0};
    add(SEARCH_PLAIN, ENOUGH, 1, 0.01f);
    struct tuned x = tuning_result(&t, SEARCH_PLAIN, RECALL);
    assert_float_equal(x.reach, 0.975f, 0.002f);
    assert_true(x.lists == 7 && x.neighbors == 1000 && x.found == 900);
    assert_true(reach_of(SEARCH_WIDE) == 0);
}

static void each_kind_has_at_least_the_reach_of_stored_vectors(void **state)
{
    (void)state;
    add(SEARCH_OF_ROW, ENOUGH, 1, 0.01f);
    add(SEARCH_RESTRICTED, 1, 5, 0.01f);
    add(SEARCH_WIDE, ENOUGH - 1, 0.5f, 0.01f);
    assert_true(reach_of(SEARCH_PLAIN) == reach_of(SEARCH_OF_ROW));
    assert_true(reach_of(SEARCH_RESTRICTED) > 4);
    assert_true(reach_of(SEARCH_WIDE) == reach_of(SEARCH_OF_ROW));
    add(SEARCH_WIDE, 1, 0.5f, 0.01f);
    assert_true(reach_of(SEARCH_WIDE) == reach_of(SEARCH_OF_ROW));
}

static void neighbors_that_take_no_reach_do_not_make_it_exact(void **state)
{
    (void)state;
    add(SEARCH_OF_ROW, ENOUGH, 0, 0.01f);
    assert_true(reach_of(SEARCH_OF_ROW) > 0);
}

static void most_of_the_latest_searches_decide_what_is_costly(void **state)
{
    (void)state;
    add(SEARCH_OF_ROW, ENOUGH, 1, 0.01f);
    add(SEARCH_OF_ROW, 3 * TUNING_SAMPLES, 1, 0.025f);
    add(SEARCH_PLAIN, ENOUGH, 1, 0.5f);
    add(SEARCH_OF_ROW, 7, 1, 0.5f);
    assert_true(tuning_is_costly(&t, SEARCH_PLAIN));
    assert_false(tuning_is_costly(&t, SEARCH_OF_ROW));
    add(SEARCH_OF_ROW, 1, 1, 0.035f);
    assert_true(tuning_is_costly(&t, SEARCH_OF_ROW));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(the_reach_leaves_a_margin, begin),
        cmocka_unit_test_setup(each_kind_has_at_least_the_reach_of_stored_vectors, begin),
        cmocka_unit_test_setup(neighbors_that_take_no_reach_do_not_make_it_exact, begin),
        cmocka_unit_test_setup(most_of_the_latest_searches_decide_what_is_costly, begin),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
