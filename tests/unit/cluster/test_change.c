/* The queue of changes of membership: steps in their order, plans that are out of date, bytes. */
#include "server/cluster/metadata/change.h"

#include "cql/base/prng.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

static err_t step(struct changes *q, enum change_step to, uint64_t epoch, const uint64_t *ids,
                  uint8_t count)
{
    struct change_plan p = {
        .step = to, .changed_epoch = q->changed_epoch, .wall_s = 1000 + (int64_t)epoch};
    memcpy(p.ids, ids, count * sizeof *ids);
    p.count = count;
    return changes_step(q, &p, epoch);
}

static err_t add(struct changes *q, enum change_kind kind, member_number member, uint64_t epoch)
{
    return changes_add(q, &(struct change){.kind = kind, .member = member}, epoch);
}

static void check_bytes(const struct changes *q)
{
    struct buf b = {0}, again = {0};
    struct changes back;
    changes_put(&b, q);
    struct cur c = cur_of(buf_bytes(&b));
    changes_read(&c, &back);
    assert_true(cur_ok(&c) && cur_at_end(&c));
    changes_put(&again, &back);
    assert_true(bytes_equal(buf_bytes(&b), buf_bytes(&again)));
    buf_free(&b);
    buf_free(&again);
}

static void test_a_plan(void **state)
{
    (void)state;
    struct changes q = {0};
    const uint64_t ids[] = {5, 6}, late[] = {5, 6, 9};
    assert_int_equal(add(&q, CHANGE_JOIN, 4, 5), OK);
    assert_int_equal(add(&q, CHANGE_JOIN, 5, 6), OK);
    assert_int_equal(add(&q, CHANGE_JOIN, 5, 7), ERR_INVALID);
    assert_false(change_counts_before(&q, 4) || change_counts_after(&q, 4));
    assert_true(change_counts_before(&q, 1) && change_counts_after(&q, 1));
    assert_int_equal(step(&q, CHANGE_BOTH, 8, ids, 2), ERR_INVALID); /* nothing was copied */
    assert_int_equal(step(&q, CHANGE_COPY, 8, ids, 2), OK);
    assert_true(q.since_epoch == 8 && q.since_s == 1008);
    assert_true(!change_counts_before(&q, 4) && change_counts_after(&q, 4));
    check_bytes(&q);

    /* One comes later, and waits. */
    struct change_plan old = {.step = CHANGE_BOTH, .changed_epoch = q.changed_epoch, .count = 2};
    memcpy(old.ids, ids, sizeof ids);
    assert_int_equal(add(&q, CHANGE_JOIN, 6, 9), OK);
    assert_int_equal(changes_step(&q, &old, 10), ERR_INVALID);
    assert_int_equal(step(&q, CHANGE_BOTH, 10, late, 3), ERR_INVALID);
    assert_int_equal(step(&q, CHANGE_BOTH, 10, ids, 1), ERR_INVALID);
    assert_int_equal(step(&q, CHANGE_BOTH, 10, ids, 2), OK);
    assert_int_equal(step(&q, CHANGE_COPY, 11, ids, 2), OK); /* somebody is down */
    assert_int_equal(step(&q, CHANGE_DONE, 12, ids, 2), ERR_INVALID);
    assert_int_equal(step(&q, CHANGE_BOTH, 12, ids, 2), OK);
    assert_true(q.since_epoch == 8 && q.step_epoch == 12);
    check_bytes(&q);
    assert_int_equal(step(&q, CHANGE_DONE, 13, ids, 2), OK);
    assert_true(change_counts_before(&q, 4) && change_counts_before(&q, 5));
    assert_int_equal(q.count, 1);
    assert_true(q.step == CHANGE_WAITING && q.since_epoch == 0 && q.step_epoch == 0);
    assert_int_equal(step(&q, CHANGE_COPY, 14, late + 2, 1), OK);
    check_bytes(&q);
}

static void test_cancelled(void **state)
{
    (void)state;
    struct changes q = {0};
    const uint64_t ids[] = {1, 2};
    assert_int_equal(add(&q, CHANGE_JOIN, 7, 1), OK);
    assert_int_equal(add(&q, CHANGE_JOIN, 8, 2), OK);
    assert_int_equal(step(&q, CHANGE_COPY, 3, ids, 2), OK);
    assert_int_equal(step(&q, CHANGE_BOTH, 4, ids, 2), OK);
    assert_int_equal(changes_cancel(&q, 9, 5), ERR_NOT_FOUND);
    assert_int_equal(changes_cancel(&q, 1, 5), OK); /* the other's replicas may be others now */
    assert_true(q.step == CHANGE_COPY && q.step_epoch == 5 && q.since_epoch == 3);
    check_bytes(&q);
    assert_int_equal(changes_cancel(&q, 2, 6), OK);
    assert_true(q.step == CHANGE_WAITING && q.since_epoch == 0 && q.count == 0);
}

/* Who goes counts until the plan is done, who comes from then on; of each there is one change. */
static void test_leaving_and_replaced(void **state)
{
    (void)state;
    struct changes q = {0};
    const uint64_t ids[] = {1, 2, 3};
    struct change replace = {.kind = CHANGE_REPLACE, .member = 9, .other = 4};
    assert_int_equal(add(&q, CHANGE_LEAVE, 2, 1), OK);
    assert_int_equal(add(&q, CHANGE_REMOVE, 3, 2), OK);
    assert_int_equal(changes_add(&q, &replace, 3), OK);
    assert_int_equal(add(&q, CHANGE_REMOVE, 4, 4), ERR_INVALID);
    assert_int_equal(add(&q, CHANGE_LEAVE, 9, 4), ERR_INVALID);
    for (member_number i = 2; i < 5; i++)
        assert_true(change_counts_before(&q, i) && change_counts_after(&q, i));
    assert_false(change_counts_before(&q, 9) || change_counts_after(&q, 9));
    assert_int_equal(step(&q, CHANGE_COPY, 5, ids, 3), OK);
    for (member_number i = 2; i < 5; i++)
        assert_true(change_counts_before(&q, i) && !change_counts_after(&q, i));
    assert_true(!change_counts_before(&q, 9) && change_counts_after(&q, 9));
    assert_int_equal(changes_accept_loss(&q, 1, 6), ERR_NOT_FOUND); /* it hands over all it has */
    assert_int_equal(changes_accept_loss(&q, 3, 6), OK);
    check_bytes(&q);
}

static void test_new_replication(void **state)
{
    (void)state;
    struct changes q = {0};
    const uint64_t ids[] = {1, 2};
    assert_int_equal(add(&q, CHANGE_PLACE, MEMBER_NONE, 1), OK);
    assert_int_equal(add(&q, CHANGE_PLACE, MEMBER_NONE, 2), ERR_INVALID);
    assert_int_equal(add(&q, CHANGE_JOIN, 5, 2), OK);
    assert_int_equal(step(&q, CHANGE_COPY, 3, ids, 2), ERR_INVALID); /* it goes alone */
    assert_int_equal(step(&q, CHANGE_COPY, 3, ids, 1), OK);
    assert_int_equal(step(&q, CHANGE_BOTH, 4, ids, 1), OK);
    changes_again(&q, 1, 5); /* another one is asked for meanwhile */
    assert_true(q.step == CHANGE_COPY && q.step_epoch == 5 && q.since_epoch == 3);
    check_bytes(&q);
}

static void test_move(void **state)
{
    (void)state;
    struct changes q = {0};
    const struct token old = {7};
    const uint64_t id = 5;
    assert_int_equal(
        changes_add(&q, &(struct change){.kind = CHANGE_MOVE, .member = 2, .token = {-9}}, id), OK);
    assert_int_equal(add(&q, CHANGE_LEAVE, 2, 6), ERR_INVALID);
    assert_int_equal(change_tokens_after(&q, 2, &old)->value, 7);
    assert_int_equal(step(&q, CHANGE_COPY, 6, &id, 1), OK);
    assert_true(change_counts_before(&q, 2) && change_counts_after(&q, 2));
    assert_true(change_keeps_member(&q, 2));
    assert_int_equal(change_tokens_after(&q, 2, &old)->value, -9);
    assert_int_equal(change_tokens_after(&q, 1, &old)->value, 7);
    check_bytes(&q);
}

static void test_recovered(void **state)
{
    (void)state;
    struct changes q = {0};
    changes_recover(&q, 5, 100);
    assert_int_equal(q.step, CHANGE_WAITING);
    assert_int_equal(add(&q, CHANGE_JOIN, 7, 6), OK);
    changes_recover(&q, 7, 100);
    assert_true(q.step == CHANGE_BOTH && q.items[0].is_planned && q.since_s == 100);
    check_bytes(&q);
}

static void test_full(void **state)
{
    (void)state;
    struct changes q = {0};
    for (int i = 0; i < CHANGES_MAX; i++)
        assert_int_equal(add(&q, CHANGE_JOIN, (member_number)(i + 1), (uint64_t)i + 1), OK);
    assert_int_equal(add(&q, CHANGE_JOIN, 1000, 1000), ERR_INVALID);
    check_bytes(&q);
}

/* What is read is a queue, or is refused. */
static void test_damaged_bytes(void **state)
{
    (void)state;
    struct changes q = {0};
    const uint64_t ids[] = {3, 4};
    struct prng random;
    prng_init(&random, 1);
    for (member_number i = 3; i < 6; i++)
        assert_int_equal(add(&q, CHANGE_JOIN, i, i), OK);
    assert_int_equal(step(&q, CHANGE_COPY, 9, ids, 2), OK);
    struct buf b = {0};
    changes_put(&b, &q);
    for (int i = 0; i < 20000; i++) {
        uint8_t *exact = malloc(b.n);
        memcpy(exact, b.p, b.n);
        exact[prng_below(&random, b.n)] = (uint8_t)prng_u64(&random);
        struct cur c = cur_of(bytes_of(exact, i % 2 ? b.n : prng_below(&random, b.n)));
        struct changes back;
        changes_read(&c, &back);
        if (cur_ok(&c))
            check_bytes(&back);
        free(exact);
    }
    buf_free(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_plan),          cmocka_unit_test(test_cancelled),
        cmocka_unit_test(test_recovered),       cmocka_unit_test(test_full),
        cmocka_unit_test(test_damaged_bytes),   cmocka_unit_test(test_leaving_and_replaced),
        cmocka_unit_test(test_new_replication), cmocka_unit_test(test_move),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
