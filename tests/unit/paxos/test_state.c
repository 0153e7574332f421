// The times of ballots, whatever clocks say.
#include "server/paxos/state.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { NOW = 1000000 };
static const int64_t year_2100 = INT64_C(4102444800) * 1000000;

static void ballots_rise(void **state)
{
    (void)state;
    assert_int_equal(ballot_next_us(NOW, 0, 0, false), NOW);
    assert_int_equal(ballot_next_us(NOW, NOW, 0, false), NOW + 1);
    assert_int_equal(ballot_next_us(NOW, NOW + 5, NOW + 9, false), NOW + 10);
}

static void a_clock_that_was_wrong_is_not_followed(void **state)
{
    (void)state;
    assert_int_equal(ballot_next_us(year_2100, 0, 0, false), year_2100);
    assert_int_equal(ballot_next_us(NOW, year_2100, 0, true), NOW); // it is right again
    assert_int_equal(ballot_next_us(NOW, 0, year_2100, false), NOW);
    assert_int_equal(ballot_next_us(NOW, 0, year_2100, true), year_2100 + 1);
    assert_int_equal(ballot_next_us(NOW, 0, INT64_MAX, true), NOW);
}

/* A proposal without a time has the bytes that older versions wrote. */
static void a_proposal_keeps_its_time(void **state)
{
    (void)state;
    size_t without = 0;
    for (int64_t time_s = 0; time_s < INT64_C(1) << 33; time_s += UINT32_MAX) {
        struct proposal p = {.ballot = {7, 1}, .chosen_count = CHOSEN_MAX, .time_s = time_s}, q;
        struct buf b = {0};
        p.mutation = bytes_str("rows");
        proposal_encode(&b, &p);
        assert_int_equal(b.n, proposal_bytes(&p));
        assert_int_equal(b.p[16], CHOSEN_MAX | (time_s ? 0x40 : 0));
        without = time_s ? without : b.n;
        assert_int_equal(b.n, without + (time_s ? 8 : 0));
        assert_int_equal(proposal_decode(buf_bytes(&b), &q), OK);
        assert_int_equal(q.time_s, time_s);
        assert_true(bytes_equal(q.mutation, p.mutation));
        assert_int_equal(proposal_decode(bytes_of(b.p, b.n - 5), &q), ERR_CORRUPT);
        buf_free(&b);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(ballots_rise),
        cmocka_unit_test(a_proposal_keeps_its_time),
        cmocka_unit_test(a_clock_that_was_wrong_is_not_followed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
