/* Permits: lent by a majority, one holder a slot, most urgent first, given back, ended by
 * themselves; whatever bytes come. (Under faults, with repairs: test_schedule.c.) */
#include "repair/permits.h"

#include "cql/base/prng.h"
#include "repair/windows.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { NODES = 5 };
static const int64_t second_us = 1000000;

struct cluster {
    struct permits *of[NODES + 1];
    bool up[NODES + 1], fresh;
    uint32_t slots;
    struct now now;
};

static void tell(struct cluster *c)
{
    struct permits_member all[NODES];
    for (uint16_t i = 1; i <= NODES; i++)
        all[i - 1] = (struct permits_member){i, c->up[i]};
    for (int i = 1; i <= NODES; i++)
        permits_set_members(c->of[i], all, NODES, c->slots);
}

static struct permits *new_node(struct cluster *c, uint16_t self)
{
    return permits_new(&(struct permits_options){.self = self,
                                                 .lease_us = 60 * second_us,
                                                 .retry_us = 10 * second_us,
                                                 .request_us = 5 * second_us,
                                                 .fresh = c->fresh,
                                                 .seed = self},
                       c->now);
}

static void init(struct cluster *c, uint32_t slots)
{
    *c = (struct cluster){.slots = slots, .now.mono.us = 5000 * second_us};
    for (uint16_t i = 1; i <= NODES; i++) {
        c->of[i] = new_node(c, i);
        c->up[i] = true;
    }
    tell(c);
    c->now.mono.us += 60 * second_us;
}

static void done(struct cluster *c)
{
    for (int i = 1; i <= NODES; i++)
        permits_free(c->of[i]);
}

/* Carries everything that any of them has to say, at once; what goes to a node that is down is
 * lost. */
static void carry(struct cluster *c)
{
    for (bool any = true; any;) {
        any = false;
        for (uint16_t i = 1; i <= NODES; i++) {
            struct permits_send s;
            while (c->up[i] && permits_next_send(c->of[i], c->now, &s)) {
                uint8_t memory[64];
                struct buf reply = {.p = memory, .cap = sizeof memory};
                err_t err = c->up[s.to]
                                ? permits_request(c->of[s.to], c->now, i,
                                                  bytes_of(s.request, sizeof s.request), &reply)
                                : ERR_LOST;
                permits_reply(c->of[i], c->now, s.id, err, buf_bytes(&reply));
                any = true;
            }
        }
    }
}

static void wait_s(struct cluster *c, int64_t s)
{
    for (; s > 0; s--) {
        c->now.mono.us += second_us;
        carry(c);
    }
}

static bool held(const struct cluster *c, int node, uint32_t handle)
{
    return permits_state(c->of[node], handle) == PERMIT_HELD;
}

static void test_slots(void **state)
{
    (void)state;
    struct cluster c;
    init(&c, 2);
    uint32_t a = permits_want(c.of[3], c.now, 1), b = permits_want(c.of[4], c.now, 1);
    carry(&c);
    assert_true(held(&c, 3, a) && held(&c, 4, b));
    uint32_t d = permits_want(c.of[5], c.now, 1);
    wait_s(&c, 300); /* those that hold renew */
    assert_true(held(&c, 3, a) && held(&c, 4, b) && !held(&c, 5, d));
    for (int i = 1; i <= NODES; i++)
        assert_int_equal(permits_lent(c.of[i], c.now), 2);
    permits_release(c.of[3], c.now, a);
    carry(&c);
    /* At once */
    for (int i = 1; i <= NODES; i++)
        assert_int_equal(permits_lent(c.of[i], c.now), 1);
    wait_s(&c, 13);
    assert_true(held(&c, 5, d));
    /* Fewer of them: those held stay, and no more are lent. */
    c.slots = 1;
    tell(&c);
    a = permits_want(c.of[3], c.now, 1);
    wait_s(&c, 100);
    assert_true(held(&c, 4, b) && held(&c, 5, d) && !held(&c, 3, a));
    permits_release(c.of[4], c.now, b);
    permits_release(c.of[5], c.now, d);
    wait_s(&c, 13);
    assert_true(held(&c, 3, a));
    done(&c);
}

static void test_urgency(void **state)
{
    (void)state;
    struct cluster c;
    init(&c, 1);
    uint32_t a = permits_want(c.of[2], c.now, 5);
    carry(&c);
    uint32_t low = permits_want(c.of[3], c.now, 1), high = permits_want(c.of[4], c.now, 9),
             mid = permits_want(c.of[5], c.now, 3);
    wait_s(&c, 30);
    permits_set_urgency(c.of[5], mid, 8);
    wait_s(&c, 30);
    permits_release(c.of[2], c.now, a);
    wait_s(&c, 14);
    assert_true(held(&c, 4, high));
    permits_release(c.of[4], c.now, high);
    wait_s(&c, 14);
    assert_true(held(&c, 5, mid) && !held(&c, 3, low));
    /* One that no longer waits is not waited for. */
    high = permits_want(c.of[4], c.now, 9);
    carry(&c);
    permits_release(c.of[5], c.now, mid);
    permits_release(c.of[4], c.now, high);
    wait_s(&c, 13);
    assert_true(held(&c, 3, low));
    done(&c);
}

/* The first one dies: what was lent stays lent, and others lend. */
static void test_death_of_the_first(void **state)
{
    (void)state;
    struct cluster c;
    init(&c, 1);
    uint32_t a = permits_want(c.of[3], c.now, 1);
    carry(&c);
    c.up[1] = false;
    tell(&c);
    uint32_t b = permits_want(c.of[4], c.now, 9);
    wait_s(&c, 200);
    assert_true(held(&c, 3, a) && !held(&c, 4, b));
    /* It is back and has forgotten: it lends nothing for a minute, then it knows again. */
    permits_free(c.of[1]);
    c.of[1] = new_node(&c, 1);
    c.up[1] = true;
    tell(&c);
    for (int i = 0; i < 200; i++) {
        wait_s(&c, 1);
        assert_true(held(&c, 3, a) && !held(&c, 4, b));
    }
    permits_release(c.of[3], c.now, a);
    wait_s(&c, 20);
    assert_true(held(&c, 4, b));
    done(&c);
}

/* All but the holder forget: they lend nothing until its permit would have ended. */
static void test_restart(void **state)
{
    (void)state;
    struct cluster c;
    init(&c, 1);
    uint32_t a = permits_want(c.of[5], c.now, 1);
    carry(&c);
    c.up[5] = false; /* cut off, and still at it */
    for (uint16_t i = 1; i <= 4; i++) {
        permits_free(c.of[i]);
        c.of[i] = new_node(&c, i);
    }
    tell(&c);
    uint32_t b = permits_want(c.of[2], c.now, 1);
    int64_t ended = 0, begun = 0;
    for (int i = 0; i < 200; i++) {
        wait_s(&c, 1);
        permits_tick(c.of[5], c.now);
        if (!ended && permits_state(c.of[5], a) == PERMIT_LOST)
            ended = c.now.mono.us;
        if (!begun && held(&c, 2, b))
            begun = c.now.mono.us;
    }
    assert_true(ended && begun && begun - ended >= 10 * second_us);
    permits_release(c.of[5], c.now, a);
    done(&c);
}

/* Whoever never was a member lends at once. */
static void test_first_start(void **state)
{
    (void)state;
    for (int fresh = 0; fresh < 2; fresh++) {
        struct cluster c;
        init(&c, 1);
        c.fresh = fresh != 0;
        for (uint16_t i = 1; i <= NODES; i++) {
            permits_free(c.of[i]);
            c.of[i] = new_node(&c, i);
        }
        tell(&c);
        uint32_t a = permits_want(c.of[3], c.now, 1);
        carry(&c);
        assert_int_equal(held(&c, 3, a), fresh);
        done(&c);
    }
}

static void test_no_majority(void **state)
{
    (void)state;
    struct cluster c;
    init(&c, 3);
    c.up[1] = c.up[2] = c.up[3] = false;
    tell(&c);
    uint32_t a = permits_want(c.of[4], c.now, 1);
    wait_s(&c, 200);
    assert_false(held(&c, 4, a));
    c.up[1] = true;
    tell(&c);
    wait_s(&c, 14);
    assert_true(held(&c, 4, a));
    done(&c);
}

static void test_hostile(void **state)
{
    (void)state;
    struct cluster c;
    struct prng random;
    init(&c, 2);
    prng_init(&random, 1);
    for (int i = 0; i < 20000; i++) {
        uint8_t request[24], memory[64];
        struct buf reply = {.p = memory, .cap = sizeof memory};
        size_t n = prng_below(&random, sizeof request + 1);
        for (size_t k = 0; k < n; k++)
            request[k] = (uint8_t)prng_u64(&random);
        if (prng_below(&random, 2)) {
            n = 16;
            request[0] = 1;
            request[1] = (uint8_t)prng_below(&random, 4);
        }
        err_t err = permits_request(c.of[1], c.now, (uint16_t)prng_below(&random, 8),
                                    bytes_of(request, n), &reply);
        assert_true(err == OK || err == ERR_PROTOCOL);
        assert_true(permits_lent(c.of[1], c.now) <= 2);
        uint32_t a = permits_want(c.of[2], c.now, 1);
        struct permits_send s;
        while (permits_next_send(c.of[2], c.now, &s))
            permits_reply(c.of[2], c.now, s.id, OK, bytes_of(request, n));
        permits_release(c.of[2], c.now, a);
        while (permits_next_send(c.of[2], c.now, &s))
            permits_reply(c.of[2], c.now, s.id, OK, bytes_of(request, n));
    }
    done(&c);
}

/* --- Windows of the week --- */

static bool open_at(const char *text, int64_t monday_minute)
{
    struct windows w;
    assert_int_equal(windows_parse(bytes_str(text), &w, NULL), OK);
    /* 2023-11-13 was a Monday. */
    return windows_open(&w, (struct wall_us){(1699833600 + monday_minute * 60) * second_us});
}

static void test_windows(void **state)
{
    (void)state;
    enum { HOUR = 60, DAY = 24 * 60 };
    assert_true(open_at("", 77) && open_at("always", 77));
    assert_true(open_at("22:00-06:00", 23 * HOUR) && open_at("22:00-06:00", 5 * HOUR + 59));
    assert_false(open_at("22:00-06:00", 6 * HOUR) || open_at("22:00-06:00", 22 * HOUR - 1));
    const char *both = "sat,sun 00:00-24:00; mon-wed 1:30-2:00";
    assert_true(open_at(both, 5 * DAY) && open_at(both, 7 * DAY - 1) && open_at(both, HOUR + 30));
    assert_false(open_at(both, 5 * DAY - 1) || open_at(both, 2 * HOUR) ||
                 open_at(both, 3 * DAY + HOUR + 45));
    assert_true(open_at("Fri-Mon 23:00-01:00", DAY) && open_at("sun 23:00-01:00", 0));
    assert_false(open_at("Fri-Mon 23:00-01:00", DAY + 23 * HOUR));
    struct windows w;
    static const char *const wrong[] = {"x",
                                        "mon",
                                        "mon 1-2",
                                        "25:00-26:00",
                                        "1:60-2:00",
                                        "1:00-2:00,",
                                        "mon- 1:00-2:00",
                                        "24:00-01:00",
                                        "1:00-2:00 3:00-4:00",
                                        "24:01-01:00",
                                        ";"};
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        assert_int_equal(windows_parse(bytes_str(wrong[i]), &w, NULL), ERR_INVALID);
    assert_int_equal(windows_parse(bytes_str("tue 10:00-12:00"), &w, NULL), OK);
    struct wall_us monday = {1699833600 * second_us};
    assert_int_equal(windows_change_us(&w, monday), (DAY + 10 * HOUR) * 60 * second_us);
    monday.us += (DAY + 11 * HOUR) * 60 * second_us + 30 * second_us;
    assert_int_equal(windows_change_us(&w, monday), 3600 * second_us - 30 * second_us);
}

/* Of many members a few are asked, and most of those suffice. */
static void test_many_members(void **state)
{
    (void)state;
    enum { MEMBERS = 1000, SELF = 500 };
    struct permits_member all[MEMBERS];
    struct now now = {{1000000}, {1000000}};
    struct permits_options o = {.self = SELF,
                                .lease_us = 60000000,
                                .retry_us = 1000000,
                                .request_us = 1000000,
                                .fresh = true};
    for (uint16_t i = 0; i < MEMBERS; i++)
        all[i] = (struct permits_member){.number = i + 1, .up = i >= 300};
    struct permits *asker = permits_new(&o, now);
    permits_set_members(asker, all, MEMBERS, 30);
    uint32_t permit = permits_want(asker, now, 1), asked = 0;
    for (struct permits_send s; permits_next_send(asker, now, &s); asked++) {
        struct buf reply = {0};
        o.self = s.to;
        struct permits *lender = permits_new(&o, now);
        permits_set_members(lender, all, MEMBERS, 30);
        err_t err =
            permits_request(lender, now, SELF, bytes_of(s.request, sizeof s.request), &reply);
        permits_reply(asker, now, s.id, err, buf_bytes(&reply));
        buf_free(&reply);
        permits_free(lender);
    }
    assert_int_equal(permits_state(asker, permit), PERMIT_HELD);
    assert_in_range(asked, PERMIT_LENDERS_MAX / 2 + 1, PERMIT_LENDERS_MAX);
    permits_free(asker);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_slots),
        cmocka_unit_test(test_urgency),
        cmocka_unit_test(test_death_of_the_first),
        cmocka_unit_test(test_restart),
        cmocka_unit_test(test_first_start),
        cmocka_unit_test(test_no_majority),
        cmocka_unit_test(test_hostile),
        cmocka_unit_test(test_many_members),
        cmocka_unit_test(test_windows),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
