/* The share of the time for compactions and cleanups follows the clients' latency. */
#include "server/shard/job_pace.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { USUAL_US = 2000, REQUESTS = 1000 };

static struct job_pace pace;

/* Returns the share after so many seconds in which jobs worked beside clients. */
static uint32_t share_after(int seconds, int64_t p99_us)
{
    for (int i = 0; i < seconds; i++) {
        (void)job_pace_share(&pace, true);
        assert_true(job_pace_note_latency(&pace, p99_us, REQUESTS, true));
    }
    return job_pace_share(&pace, true);
}

static void test_share(void **state)
{
    (void)state;
    job_pace_init(&pace);
    assert_int_equal(share_after(10, USUAL_US), JOB_SHARE_HALF);
    assert_true(job_pace_note_latency(&pace, USUAL_US, REQUESTS, true));
    assert_false(job_pace_note_latency(&pace, USUAL_US, REQUESTS, true));
    assert_int_equal(share_after(5, USUAL_US), JOB_SHARE_ALL);
    assert_int_equal(share_after(1, 3 * USUAL_US), JOB_SHARE_HALF);
    assert_int_equal(share_after(100, 3 * USUAL_US), JOB_SHARE_LEAST);
    assert_int_equal(job_rest_us(1000, JOB_SHARE_LEAST), 3000);
    assert_int_equal(job_pace_share(&pace, false), JOB_SHARE_ALL);
    assert_int_equal(share_after(10, USUAL_US), JOB_SHARE_ALL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_share)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
