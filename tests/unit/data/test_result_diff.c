// What a replica lacks of the merge, put over what it has, gives the merge; a replica that has it
// all lacks nothing.
/* Tiers: rest, and long with sanitizers. */
#include "cql/data/result_diff.h"

#include "cql/data/bucket.h"
#include "cql/data/digest.h"
#include "cql/data/resolve.h"
#include "tests/unit/data/history.h"
#include "tests/unit/data/mutation_result.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { CREATED_US = 77000000 };

static void expect_same(uint64_t seed, struct bytes a, struct bytes b)
{
    struct buf x = {0}, y = {0};
    history_print(a, &x);
    history_print(b, &y);
    if (!bytes_equal(buf_bytes(&x), buf_bytes(&y)))
        fail_msg("seed %lu\n%.*s--\n%.*s", (unsigned long)seed, BYTES_FMT(buf_bytes(&x)),
                 BYTES_FMT(buf_bytes(&y)));
    buf_free(&x);
    buf_free(&y);
}

static void resolve(struct history *h, struct resolution *out)
{
    struct replica_answer answers[HISTORY_REPLICAS] = {0};
    for (uint32_t i = 0; i < h->replicas_count; i++)
        answers[i].result = buf_bytes(&h->replicas[i]);
    assert_int_equal(
        result_resolve(&h->cmd, &(struct read_position){0}, answers, h->replicas_count, out), OK);
}

// Rows in descending order.
static void reverse(struct buf *result)
{
    struct buf out = {0};
    struct result_iter it = result_iter(buf_bytes(result));
    struct bytes pk;
    struct cur ops;
    while (result_next(&it, &pk, &ops)) {
        struct op all[64], op;
        size_t rows = 0;
        result_begin_partition(&out, pk);
        for (const uint8_t *from = ops.p;; from = ops.p) {
            assert_int_equal(op_next(&ops, &op), OK);
            if (op.kind == OP_END)
                break;
            if (op.kind == OP_ROW)
                all[rows++] = op;
            else
                buf_put(&out, from, (size_t)(ops.p - from));
        }
        while (rows--)
            op_put_row(&out, all[rows].ck, all[rows].body);
        op_put_end(&out);
        result_leave(&it, &ops);
    }
    buf_free(result);
    *result = out;
}

static void applied_it_makes_replicas_equal(void **state)
{
    (void)state;
    uint32_t repaired = 0, untouched = 0;
    for (uint64_t seed = 0; seed < 3000; seed++) {
        struct history h;
        struct arena a;
        arena_init(&a, 0);
        history_init(&h, seed);
        if (seed % 3 == 0) {
            h.cmd.reversed = true;
            for (uint32_t i = 0; i < h.replicas_count; i++)
                reverse(&h.replicas[i]);
        }
        struct buf merged = {0};
        history_merge_all(&h, &merged);
        struct resolution out = {
            .repairs_arena = &a, .created = {CREATED_US}, .horizon_s = INT64_MIN};
        resolve(&h, &out);
        assert_false(out.more);
        bool lacking[HISTORY_REPLICAS] = {0};
        uint8_t digests[2][DIGEST_BYTES];
        assert_int_equal(
            result_digest(buf_bytes(&merged), NULL, INT64_MIN, (struct bucket_rule){0}, digests[0]),
            OK);
        for (uint32_t i = 0; i < h.replicas_count; i++) {
            assert_int_equal(result_digest(buf_bytes(&h.replicas[i]), NULL, INT64_MIN,
                                           (struct bucket_rule){0}, digests[1]),
                             OK);
            lacking[i] = memcmp(digests[0], digests[1], DIGEST_BYTES) != 0;
        }
        bool told[HISTORY_REPLICAS] = {0};
        for (size_t i = 0; i < out.repairs_count; i++) {
            struct mutation m;
            struct buf as_result = {0};
            assert_int_equal(mutation_decode(out.repairs[i].mutation, &m), OK);
            assert_int_equal(m.created.us, CREATED_US);
            assert_int_equal(m.token.value, out.repairs[i].token.value);
            put_mutation_result(out.repairs[i].mutation, &as_result);
            told[out.repairs[i].answer] = true;
            history_apply(&h, out.repairs[i].answer, buf_bytes(&as_result));
            buf_free(&as_result);
        }
        for (uint32_t i = 0; i < h.replicas_count; i++) {
            assert_int_equal(told[i], lacking[i]);
            expect_same(seed, buf_bytes(&h.replicas[i]), buf_bytes(&merged));
            repaired += told[i];
            untouched += !told[i];
        }
        // Twice changes nothing.
        struct resolution again = {.repairs_arena = &a, .horizon_s = INT64_MIN};
        resolve(&h, &again);
        assert_int_equal(again.repairs_count, 0);
        assert_true(bytes_equal(buf_bytes(&again.live), buf_bytes(&out.live)));
        buf_free(&again.live);
        buf_free(&out.live);
        buf_free(&merged);
        arena_free(&a);
        history_free(&h);
    }
    assert_true(repaired > 500 && untouched > 500);
}

static bool stays(struct deletion d, int64_t horizon_s)
{
    return !bucket_is_purgeable(d.local_deletion_s, 0, (struct bucket_rule){0}, horizon_s);
}

// What a purge leaves of a replica.
static void purge(struct buf *replica, int64_t horizon_s)
{
    struct buf out = {0}, body = {0};
    struct row_filter f = {.now_s = HISTORY_NOW_S, .horizon_s = horizon_s};
    struct result_iter it = result_iter(buf_bytes(replica));
    struct bytes pk;
    struct cur ops;
    while (result_next(&it, &pk, &ops)) {
        size_t start = out.n;
        result_begin_partition(&out, pk);
        size_t content = out.n;
        for (struct op op;;) {
            assert_int_equal(op_next(&ops, &op), OK);
            if (op.kind == OP_END)
                break;
            bool empty = false;
            body.n = 0;
            if (op.kind == OP_ROW || op.kind == OP_STATIC_ROW)
                assert_int_equal(row_clean(op.body, &f, &body, &empty), OK);
            if (op.kind == OP_PARTITION_DELETION && stays(op.deletion, horizon_s))
                op_put_partition_deletion(&out, op.deletion);
            else if (op.kind == OP_RANGE_TOMBSTONE && stays(op.deletion, horizon_s))
                op_put_range_tombstone(&out, op.lower, op.upper, op.deletion);
            else if (op.kind == OP_STATIC_ROW && !empty)
                op_put_static_row(&out, buf_bytes(&body));
            else if (op.kind == OP_ROW && !empty)
                op_put_row(&out, op.ck, buf_bytes(&body));
        }
        if (out.n == content)
            out.n = start;
        else
            op_put_end(&out);
        result_leave(&it, &ops);
    }
    buf_free(&body);
    buf_free(replica);
    *replica = out;
}

// Replicas that purged up to other horizons, each no later than the one that all vouch for: what is
// sent makes them agree on what lives and on all behind the horizon, and where they agree already
// nothing is sent.
static void behind_a_horizon_only_what_matters_is_sent(void **state)
{
    (void)state;
    uint32_t sent = 0, sent_without = 0;
    for (uint64_t seed = 0; seed < 6000; seed++) {
        struct history h;
        struct arena a;
        struct prng r;
        arena_init(&a, 0);
        prng_init(&r, seed);
        history_init(&h, seed);
        h.table.options.gc_grace_seconds = 60; // buckets of a second
        int64_t horizon_s = (int64_t)prng_below(&r, HISTORY_NOW_S);
        for (uint32_t i = 0; i < h.replicas_count; i++)
            if (prng_below(&r, 2))
                purge(&h.replicas[i], horizon_s - (int64_t)prng_below(&r, 2) * 10);
        struct resolution out = {.repairs_arena = &a, .horizon_s = INT64_MIN};
        resolve(&h, &out);
        sent_without += (uint32_t)out.repairs_count;
        buf_free(&out.live);
        out = (struct resolution){.repairs_arena = &a, .horizon_s = horizon_s};
        resolve(&h, &out);
        sent += (uint32_t)out.repairs_count;
        for (size_t i = 0; i < out.repairs_count; i++) {
            struct buf as_result = {0};
            put_mutation_result(out.repairs[i].mutation, &as_result);
            history_apply(&h, out.repairs[i].answer, buf_bytes(&as_result));
            buf_free(&as_result);
        }
        uint8_t digests[2][DIGEST_BYTES];
        for (uint32_t i = 0; i < h.replicas_count; i++) {
            struct resolution alone = {.horizon_s = horizon_s};
            struct replica_answer answer = {.result = buf_bytes(&h.replicas[i])};
            assert_int_equal(result_resolve(&h.cmd, &(struct read_position){0}, &answer, 1, &alone),
                             OK);
            expect_same(seed, buf_bytes(&alone.live), buf_bytes(&out.live));
            buf_free(&alone.live);
            assert_int_equal(result_digest(buf_bytes(&h.replicas[i]), NULL, horizon_s,
                                           (struct bucket_rule){0}, digests[i > 0]),
                             OK);
            if (memcmp(digests[0], digests[i > 0], DIGEST_BYTES) != 0)
                fail_msg("seed %lu: replica %u differs behind the horizon", (unsigned long)seed, i);
        }
        struct resolution again = {.repairs_arena = &a, .horizon_s = horizon_s};
        resolve(&h, &again);
        if (again.repairs_count)
            fail_msg("seed %lu: not at rest", (unsigned long)seed);
        buf_free(&again.live);
        buf_free(&out.live);
        arena_free(&a);
        history_free(&h);
    }
    assert_true(sent > 500 && sent_without > sent + 500);
}

// Only the atoms that are not there are sent: one cell of two, a range but for its middle.
static void sends_no_more_than_is_missing(void **state)
{
    (void)state;
    struct table t = {0};
    struct read_command cmd = {.table = &t, .is_range = true, .end = TOKEN_MAX};
    struct buf merged = {0}, own = {0}, both = {0}, one = {0}, out = {0}, result = {0}, text = {0};
    struct row_builder b;
    struct cell c = {.column_id = 1,
                     .timestamp = 5,
                     .local_deletion_s = LOCAL_DELETION_NEVER,
                     .value = bytes_str("v")};
    row_begin(&b, &one, 7, (struct liveness){5, 0, LOCAL_DELETION_NEVER, NULL}, DELETION_NONE);
    row_put_cell(&b, &c);
    row_begin(&b, &both, 5, (struct liveness){5, 0, LOCAL_DELETION_NEVER, NULL}, DELETION_NONE);
    row_put_cell(&b, &c);
    c.column_id = 2;
    row_put_cell(&b, &c);
    result_begin_partition(&own, bytes_str("p"));
    op_put_range_tombstone(&own, bytes_str("c"), bytes_str("d"), (struct deletion){3, 1});
    op_put_range_tombstone(&own, bytes_str("d"), bytes_str("e"), (struct deletion){2, 1});
    op_put_row(&own, bytes_str("r"), buf_bytes(&one));
    op_put_row(&own, bytes_str("s"), buf_bytes(&one));
    op_put_end(&own);
    result_begin_partition(&merged, bytes_str("p"));
    op_put_range_tombstone(&merged, bytes_str("a"), bytes_str("f"), (struct deletion){3, 1});
    op_put_row(&merged, bytes_str("r"), buf_bytes(&both));
    op_put_row(&merged, bytes_str("s"), buf_bytes(&one));
    op_put_end(&merged);
    assert_int_equal(
        result_diff(&cmd, (struct wall_us){1}, buf_bytes(&merged), buf_bytes(&own), &out), OK);
    put_mutation_result(buf_bytes(&out), &result);
    history_print(buf_bytes(&result), &text);
    buf_u8(&text, 0);
    assert_string_equal((char *)text.p, "partition 'p' \n"
                                        "  deleted 3/1 'a' 'c' \n"
                                        "  deleted 3/1 'd' 'f' \n"
                                        "  'r' [2 0 5 0 9223372036854775807 '' 'v' ] \n");
    struct buf *all[] = {&merged, &own, &both, &one, &out, &result, &text};
    for (size_t i = 0; i < sizeof all / sizeof *all; i++)
        buf_free(all[i]);
}

// A cleared vote is valid only beside its decision, even if the replica has that already.
static void sends_a_row_of_paxos_state_whole(void **state)
{
    (void)state;
    struct table t = {.kind = TABLE_KIND_ROUNDS};
    struct read_command cmd = {.table = &t, .is_range = true, .end = TOKEN_MAX};
    struct buf merged = {0}, own = {0}, both = {0}, one = {0}, rebased = {0};
    struct buf out = {0}, result = {0}, text = {0};
    struct row_builder b;
    struct cell c = {.column_id = 1,
                     .timestamp = 5,
                     .local_deletion_s = LOCAL_DELETION_NEVER,
                     .value = bytes_str("v")};
    row_begin(&b, &one, 5, LIVENESS_NONE, DELETION_NONE);
    row_put_cell(&b, &c);
    row_begin(&b, &rebased, 7, LIVENESS_NONE, DELETION_NONE);
    row_put_cell(&b, &c);
    row_begin(&b, &both, 5, LIVENESS_NONE, DELETION_NONE);
    row_put_cell(&b, &c);
    c.column_id = 2;
    row_put_cell(&b, &c);
    result_begin_partition(&own, bytes_str("p"));
    op_put_row(&own, bytes_str("r"), buf_bytes(&one));
    op_put_row(&own, bytes_str("s"), buf_bytes(&rebased));
    op_put_end(&own);
    result_begin_partition(&merged, bytes_str("p"));
    op_put_row(&merged, bytes_str("r"), buf_bytes(&both));
    op_put_row(&merged, bytes_str("s"), buf_bytes(&one));
    op_put_end(&merged);
    assert_int_equal(
        result_diff(&cmd, (struct wall_us){1}, buf_bytes(&merged), buf_bytes(&own), &out), OK);
    put_mutation_result(buf_bytes(&out), &result);
    history_print(buf_bytes(&result), &text);
    buf_u8(&text, 0);
    assert_string_equal((char *)text.p, "partition 'p' \n"
                                        "  'r' [1 0 5 0 9223372036854775807 '' 'v' ] "
                                        "[2 0 5 0 9223372036854775807 '' 'v' ] \n");
    struct buf *all[] = {&merged, &own, &both, &one, &rebased, &out, &result, &text};
    for (size_t i = 0; i < sizeof all / sizeof *all; i++)
        buf_free(all[i]);
}

static void refuses_what_is_malformed(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 200; seed++) {
        struct history h;
        history_init(&h, seed);
        struct bytes all = buf_bytes(&h.replicas[0]);
        for (int round = 0; all.n && round < 30; round++) {
            struct arena a;
            arena_init(&a, 0);
            size_t n = prng_below(&h.random, all.n);
            uint8_t *copy = malloc(n ? n : 1);
            memcpy(copy, all.p, n);
            if (n && round % 2)
                copy[prng_below(&h.random, n)] ^= (uint8_t)(1 << prng_below(&h.random, 8));
            struct replica_answer answers[2] = {{.result = bytes_of(copy, n)},
                                                {.result = buf_bytes(&h.replicas[1])}};
            struct resolution out = {.repairs_arena = &a, .horizon_s = INT64_MIN};
            err_t err = result_resolve(&h.cmd, &(struct read_position){0}, answers, 2, &out);
            assert_true(err == OK || err == ERR_CORRUPT);
            buf_free(&out.live);
            free(copy);
            arena_free(&a);
        }
        history_free(&h);
    }
}

// An answer that does not get on, or ends where nothing was asked, would be asked for ever.
static void refuses_an_end_that_stands_still(void **state)
{
    (void)state;
    struct history h;
    history_init(&h, 1);
    struct read_position start = {.set = true, .pk = h.keys[1], .partition_done = true};
    struct replica_answer answer = {.more = true, .end = start};
    struct resolution out = {.horizon_s = INT64_MIN};
    assert_int_equal(result_resolve(&h.cmd, &start, &answer, 1, &out), ERR_CORRUPT);
    answer.end.pk = h.keys[0];
    assert_int_equal(result_resolve(&h.cmd, &start, &answer, 1, &out), ERR_CORRUPT);
    answer.end.pk = h.keys[2];
    assert_int_equal(result_resolve(&h.cmd, &start, &answer, 1, &out), OK);
    assert_true(out.more && bytes_equal(out.end.pk, h.keys[2]));
    h.cmd.end = token_of_key(h.keys[1]);
    assert_int_equal(result_resolve(&h.cmd, &start, &answer, 1, &out), ERR_CORRUPT);
    history_free(&h);
}

// Of one key, with rows that nothing can change: it goes on as it is, if it is all that was asked
// for.
static void passes_on_what_is_as_seen(void **state)
{
    (void)state;
    struct buf answer = {0}, row = {0}, deleted = {0};
    struct row_builder b;
    struct bytes key = bytes_str("p");
    struct read_command cmd = {.keys = &key, .keys_count = 1, .now_s = 100};
    row_begin(&b, &row, 5, (struct liveness){5, 0, LOCAL_DELETION_NEVER, NULL}, DELETION_NONE);
    row_begin(&b, &deleted, 5, LIVENESS_NONE, (struct deletion){4, 40});
    result_begin_partition(&answer, key);
    op_put_row(&answer, bytes_str("a"), buf_bytes(&row));
    size_t one = answer.n;
    op_put_row(&answer, bytes_str("b"), buf_bytes(&row));
    op_put_end(&answer);
    struct replica_answer a = {.result = buf_bytes(&answer)};
    struct read_position start = {0};
    struct resolution out = {.horizon_s = INT64_MIN};
    assert_int_equal(result_resolve(&cmd, &start, &a, 1, &out), OK);
    assert_true(bytes_equal(buf_bytes(&out.live), a.result) && !out.more);
    // Its limit, and a row that is deleted.
    out.live.n = 0;
    cmd.partition_limit = 1;
    assert_int_equal(result_resolve(&cmd, &start, &a, 1, &out), OK);
    assert_int_equal(out.live.n, one + 1);
    out.live.n = cmd.partition_limit = 0;
    answer.n = one;
    op_put_row(&answer, bytes_str("b"), buf_bytes(&deleted));
    op_put_end(&answer);
    a.result = buf_bytes(&answer);
    assert_int_equal(result_resolve(&cmd, &start, &a, 1, &out), OK);
    assert_int_equal(out.live.n, one + 1);
    // Cut, or of another key.
    out.live.n = 0;
    a.result.n = one;
    assert_int_equal(result_resolve(&cmd, &start, &a, 1, &out), ERR_CORRUPT);
    a.result = buf_bytes(&answer);
    key = bytes_str("q");
    assert_int_equal(result_resolve(&cmd, &start, &a, 1, &out), ERR_CORRUPT);
    buf_free(&out.live);
    buf_free(&answer);
    buf_free(&row);
    buf_free(&deleted);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(applied_it_makes_replicas_equal),
        cmocka_unit_test(behind_a_horizon_only_what_matters_is_sent),
        cmocka_unit_test(sends_no_more_than_is_missing),
        cmocka_unit_test(sends_a_row_of_paxos_state_whole),
        cmocka_unit_test(refuses_what_is_malformed),
        cmocka_unit_test(passes_on_what_is_as_seen),
        cmocka_unit_test(refuses_an_end_that_stands_still),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
