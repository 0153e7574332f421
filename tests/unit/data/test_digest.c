// Digests of replicas that saw the same mutations in other orders, or not all of them: equal where
// the content is, and nowhere else.
#include "cql/data/digest.h"

#include "cql/data/resolve.h"
#include "tests/unit/data/history.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static void digest_of(struct bytes result, const struct read_position *end, int64_t purge,
                      uint8_t *out)
{
    assert_int_equal(result_digest(result, end, purge, (struct bucket_rule){.shift = 0}, out), OK);
}

static void equal_where_the_content_is(void **state)
{
    (void)state;
    uint32_t same = 0, other = 0, other_bytes = 0;
    for (uint64_t seed = 0; seed < 3000; seed++) {
        struct history h;
        history_init(&h, seed);
        struct buf text[2] = {0};
        uint8_t digest[2][DIGEST_BYTES];
        for (int i = 0; i < 2; i++) {
            history_print(buf_bytes(&h.replicas[i]), &text[i]);
            digest_of(buf_bytes(&h.replicas[i]), NULL, INT64_MIN, digest[i]);
        }
        bool equal = bytes_equal(buf_bytes(&text[0]), buf_bytes(&text[1]));
        if (equal != (memcmp(digest[0], digest[1], DIGEST_BYTES) == 0))
            fail_msg("seed %lu: contents are %s, digests not\n%.*s--\n%.*s", (unsigned long)seed,
                     equal ? "equal" : "different", BYTES_FMT(buf_bytes(&text[0])),
                     BYTES_FMT(buf_bytes(&text[1])));
        same += equal;
        other += !equal;
        other_bytes += equal && !bytes_equal(buf_bytes(&h.replicas[0]), buf_bytes(&h.replicas[1]));
        buf_free(&text[0]);
        buf_free(&text[1]);
        history_free(&h);
    }
    // The cases that matter all came up.
    if (same < 300 || other < 300 || other_bytes < 30)
        fail_msg("%u same, %u of them of other bytes, %u not", same, other_bytes, other);
}

static void says_where_it_ends(void **state)
{
    (void)state;
    struct read_position ends[] = {
        {.set = true, .pk = bytes_str("a")},
        {.set = true, .pk = bytes_str("a"), .partition_done = true},
        {.set = true, .pk = bytes_str("a"), .rows_begun = true, .ck = bytes_str("c")},
        {.set = true, .pk = bytes_str("a"), .rows_begun = true, .ck = bytes_str("d")},
        {.set = true, .pk = bytes_str("ac"), .rows_begun = true, .ck = bytes_str("")},
    };
    enum { ENDS = sizeof ends / sizeof *ends };
    uint8_t digests[ENDS + 1][DIGEST_BYTES];
    for (int i = 0; i < ENDS; i++)
        digest_of(BYTES_NULL, &ends[i], INT64_MIN, digests[i]);
    digest_of(BYTES_NULL, NULL, INT64_MIN, digests[ENDS]);
    for (int i = 0; i <= ENDS; i++)
        for (int j = 0; j < i; j++)
            assert_memory_not_equal(digests[i], digests[j], DIGEST_BYTES);
}

// A replica that purged and one that did not yet.
static void leaves_out_what_may_be_purged(void **state)
{
    (void)state;
    struct buf kept = {0}, purged = {0}, body = {0};
    struct row_builder b;
    row_begin(&b, &body, 5, (struct liveness){5, 0, LOCAL_DELETION_NEVER, NULL}, DELETION_NONE);
    result_begin_partition(&purged, bytes_str("p"));
    op_put_row(&purged, bytes_str("b"), buf_bytes(&body));
    op_put_end(&purged);
    result_begin_partition(&kept, bytes_str("o"));
    op_put_partition_deletion(&kept, (struct deletion){9, 40});
    op_put_end(&kept);
    result_begin_partition(&kept, bytes_str("p"));
    op_put_partition_deletion(&kept, (struct deletion){1, 40});
    op_put_range_tombstone(&kept, bytes_str("d"), bytes_str("e"), (struct deletion){3, 40});
    op_put_row(&kept, bytes_str("b"), buf_bytes(&body));
    body.n = 0;
    row_begin(&b, &body, 5, LIVENESS_NONE, (struct deletion){4, 40});
    op_put_row(&kept, bytes_str("c"), buf_bytes(&body));
    op_put_end(&kept);
    uint8_t x[DIGEST_BYTES], y[DIGEST_BYTES];
    digest_of(buf_bytes(&kept), NULL, 41, x);
    digest_of(buf_bytes(&purged), NULL, 41, y);
    assert_memory_equal(x, y, DIGEST_BYTES);
    digest_of(buf_bytes(&kept), NULL, 40, x);
    assert_memory_not_equal(x, y, DIGEST_BYTES);
    // By whole buckets, here of 16 s.
    assert_int_equal(result_digest(buf_bytes(&kept), NULL, 47, (struct bucket_rule){.shift = 4}, x),
                     OK);
    assert_memory_not_equal(x, y, DIGEST_BYTES);
    assert_int_equal(result_digest(buf_bytes(&kept), NULL, 48, (struct bucket_rule){.shift = 4}, x),
                     OK);
    assert_memory_equal(x, y, DIGEST_BYTES);
    buf_free(&kept);
    buf_free(&purged);
    buf_free(&body);
}

// Nodes of other versions compare them too: answers of all sizes have the digests that they had.
static void stays_what_it_was(void **state)
{
    static const uint8_t before[DIGEST_BYTES] = {0xb7, 0x90, 0x6f, 0xc9, 0xd1, 0x6c, 0x01, 0x11,
                                                 0xd5, 0xad, 0x26, 0xac, 0xbb, 0xe8, 0xb4, 0x6e};
    uint8_t all[DIGEST_BYTES] = {0}, one[DIGEST_BYTES], key[4000];
    struct buf result = {0}, body = {0};
    struct row_builder b;
    (void)state;
    for (size_t i = 0; i < sizeof key; i++)
        key[i] = (uint8_t)(i * 7 + i / 256);
    row_begin(&b, &body, 5, (struct liveness){5, 0, LOCAL_DELETION_NEVER, NULL}, DELETION_NONE);
    for (size_t n = 0; n < sizeof key; n += 13) {
        result.n = 0;
        result_begin_partition(&result, bytes_str("p"));
        op_put_row(&result, bytes_of(key, n / 3), buf_bytes(&body));
        op_put_row(&result, bytes_of(key + 1, n), buf_bytes(&body));
        op_put_end(&result);
        digest_of(buf_bytes(&result), NULL, INT64_MIN, one);
        for (size_t i = 0; i < sizeof all; i++)
            all[i] = (uint8_t)(all[i] * 31 + one[i]);
    }
    assert_memory_equal(all, before, sizeof all);
    buf_free(&result);
    buf_free(&body);
}

static void refuses_what_is_malformed(void **state)
{
    (void)state;
    uint8_t digest[DIGEST_BYTES];
    for (uint64_t seed = 0; seed < 50; seed++) {
        struct history h;
        history_init(&h, seed);
        struct bytes all = buf_bytes(&h.replicas[0]);
        // A partition that is cut is refused; one that is whole is an answer.
        for (size_t n = 0; n < all.n; n++) {
            struct result_iter it = result_iter(bytes_of(all.p, n));
            struct bytes pk;
            struct cur ops;
            bool whole = true;
            while (whole && result_next(&it, &pk, &ops))
                whole = result_skip(&it, &ops) == OK;
            whole &= !it.cur.bad;
            uint8_t *copy = malloc(n ? n : 1); // the sanitizer sees a step too far
            memcpy(copy, all.p, n);
            err_t err = result_digest(bytes_of(copy, n), NULL, INT64_MIN,
                                      (struct bucket_rule){.shift = 0}, digest);
            assert_int_equal(err, whole ? OK : ERR_CORRUPT);
            free(copy);
        }
        history_free(&h);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(equal_where_the_content_is),    cmocka_unit_test(says_where_it_ends),
        cmocka_unit_test(leaves_out_what_may_be_purged), cmocka_unit_test(stays_what_it_was),
        cmocka_unit_test(refuses_what_is_malformed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
