/* Rates and percentiles of MBeans follow recent events. */
#include "server/admin/metrics/mbeans.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static struct histogram latency;

/* Records requests for some minutes, and updates the owner every ten seconds. */
static const double *serve(struct mbean_owner *o, int minutes, uint32_t per_second, int64_t us)
{
    static const struct snapshot snapshot;
    for (int i = 0; i < 6 * minutes; i++) {
        histogram_record(&latency, us, 10 * per_second);
        mbean_owner_update(o, &(struct mbean_source){.snapshot = &snapshot, .latency = &latency},
                           (struct mono_us){o->updated.us + 10000000});
    }
    const struct mbean_row *row = mbean_rows;
    while (strcmp(row->name, "Latency") != 0)
        row++;
    return mbean_values(o, row);
}

static void test_an_incident_shows_and_passes(void **state)
{
    (void)state;
    struct mbean_owner *o =
        mbean_owner_new((struct mbean_key){OF_REQUEST, "", "", "Read"}, (struct mono_us){1});
    const double *v = serve(o, 600, 100, 1000);
    assert_in_range(v[MBEAN_RATE_15], 99, 100);
    assert_in_range(v[MBEAN_P99], 930, 1070);

    v = serve(o, 1, 200, 100000);
    assert_in_range(v[MBEAN_RATE_1], 162, 164);
    assert_in_range(v[MBEAN_RATE_5], 117, 119);
    assert_in_range(v[MBEAN_MIN], 930, 1070);
    assert_in_range(v[MBEAN_P50], 93000, 107000);

    v = serve(o, 8, 100, 1000);
    assert_in_range(v[MBEAN_P99], 930, 1070);
    assert_in_range(v[MBEAN_MAX], 93000, 107000);

    v = serve(o, 20, 0, 0);
    assert_true(v[MBEAN_MAX] == 0 && v[MBEAN_RATE_1] < 0.001);
    assert_true(v[MBEAN_NUMBER] == (double)latency.count);

    latency = (struct histogram){0}; /* as when a table is dropped and created again */
    v = serve(o, 1, 10, 1000);
    assert_in_range(v[MBEAN_RATE_1], 5, 7);
    assert_in_range(v[MBEAN_MAX], 930, 1070);
    mbean_owner_free(o);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_an_incident_shows_and_passes)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
