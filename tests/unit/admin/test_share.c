/* How the token ranges of a backup's task are split, and how many parts a node runs at once. */
#include "server/backup/commands/share.h"

#include "cql/base/prng.h"
#include "server/backup/commands/step.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

/* Splits the share as far as it goes, and frees it. The parts must have each token of the ranges
 * exactly once. Returns their number. */
static size_t count_parts(struct share *s, const struct backup_range *ranges, size_t count)
{
    size_t parts = 0, at = 0;
    struct token next = ranges[0].after;
    for (struct share *rest; s; s = rest, parts++) {
        rest = share_split(s);
        assert_null(share_split(s));
        assert_true(s->left.ranges_count > 0 && !(rest && rest->left.at.begun));
        if (s->left.at.begun)
            assert_true(token_of_key(buf_bytes(&s->left.at.pk)).value <= s->left.ranges->to.value);
        for (const struct backup_range *r = s->left.ranges; s->left.ranges_count--; r++) {
            assert_true(at < count && r->after.value == next.value);
            assert_true(r->after.value < r->to.value && r->to.value <= ranges[at].to.value);
            next = r->to.value == ranges[at].to.value && ++at < count ? ranges[at].after : r->to;
        }
        share_free(s);
    }
    assert_int_equal(at, count);
    return parts;
}

static void test_parts_cover_the_ranges(void **state)
{
    (void)state;
    enum { SLOTS = 16 };
    struct prng r;
    prng_init(&r, 1);
    for (int round = 0; round < 5000; round++) {
        struct backup_range ranges[SLOTS];
        size_t count = 0;
        /* Ends lie on the grid, next to it, or anywhere. */
        for (int64_t i = -SLOTS / 2; i < SLOTS / 2; i++) {
            int64_t first = i * (1ll << 60), last = first + ((1ll << 60) - 1);
            unsigned shift = prng_u64(&r) % 2 ? 63 : 6;
            if (prng_u64(&r) % 2 || (count == 0 && i == SLOTS / 2 - 1))
                ranges[count++] = (struct backup_range){{first + (int64_t)(prng_u64(&r) >> shift)},
                                                        {last - (int64_t)(prng_u64(&r) >> shift)}};
        }
        struct share *s =
            share_new(&(struct backup_share){.ranges = ranges, .ranges_count = count});
        buf_be32(&s->left.at.pk, (uint32_t)round);
        int64_t token = token_of_key(buf_bytes(&s->left.at.pk)).value;
        s->left.at.begun = token > ranges->after.value && token <= ranges->to.value;
        s->grid_bits = (uint8_t)(round % 8);
        double cells = share_part_left(s) * (1 << s->grid_bits);
        double parts = (double)count_parts(s, ranges, count);
        assert_true(parts >= cells / 1.5 && parts <= 2 * cells + 1);
    }
}

static void test_the_grid_follows_the_size_of_the_table(void **state)
{
    (void)state;
    static const struct {
        uint64_t table_mib;
        uint32_t nodes;
        size_t parts;
    } cases[] = {{0, 1, 1},     {31, 1, 1},        {33, 1, 2},
                 {1100, 1, 64}, {4 << 20, 1, 512}, {4 << 20, 3, 1024}};
    struct token first = {INT64_MIN + (1ll << 44)}; /* a byte up to here for each MiB */
    const struct backup_range ranges[] = {{TOKEN_MIN, first}, {first, TOKEN_MAX}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct share *s = share_new(&(struct backup_share){.ranges = ranges, .ranges_count = 2});
        struct backup_share left = {.ranges = ranges + 1, .ranges_count = 1};
        share_advance(s, &left, cases[i].table_mib, cases[i].nodes);
        share_advance(s, &left, 1 << 30, cases[i].nodes); /* later steps depend on timing */
        assert_int_equal(count_parts(s, ranges + 1, 1), cases[i].parts);
    }
}

static uint32_t uploads(uint16_t loops, uint64_t memory_mib)
{
    struct admin a = {.options = {.lanes = loops + 1, .memory_bytes = memory_mib << 20}};
    return backup_uploads_max(&a);
}

static void test_uploads_follow_loops_and_memory(void **state)
{
    (void)state;
    assert_int_equal(uploads(2, 4096), 8);
    assert_int_equal(uploads(2, 1024), 5);
    assert_int_equal(uploads(2, 100), STEPS_MIN);
    assert_int_equal(uploads(16, 2048), 10);
    assert_int_equal(uploads(64, 256 * 1024), STEPS_MAX);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_parts_cover_the_ranges),
        cmocka_unit_test(test_uploads_follow_loops_and_memory),
        cmocka_unit_test(test_the_grid_follows_the_size_of_the_table),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
