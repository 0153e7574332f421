/* Two replicas get the same writes and deletions in one wide partition, and flush and purge at
 * other times. Read with tombstones, under one budget, their chunks must end at the same places and
 * have the same digests; and all chunks together must say what a single one does. */
/* Tiers: quick, and long with sanitizers. */
#include "tests/unit/storage/fixture.h"

#include "cql/data/bucket.h"
#include "cql/data/digest.h"

enum { PLACES = 3000, WRITES = 2500, READS = 20, SEEDS = 6, GRACE_S = 1000 };

struct pair {
    struct node nodes[2];
    struct prng random;
    uint64_t seed;
    int64_t now_s;
    uint8_t keys[PLACES + 1][2];
};

static struct bytes key_of(struct pair *p, uint64_t place)
{
    return bytes_of(p->keys[place < PLACES ? place : PLACES], 2);
}

static uint32_t below(struct pair *p, uint32_t n)
{
    return (uint32_t)prng_below(&p->random, n);
}

/* Old deletions may be purged. They are older than all rows, so it makes no difference. */
static void random_op(struct pair *p, int64_t ts, bool is_old, struct buf *ops)
{
    uint32_t place = below(p, PLACES), what = below(p, is_old ? 8 : 10);
    struct deletion d = {ts, is_old ? p->now_s - 10 * GRACE_S : p->now_s};
    struct buf body = {0};
    struct row_builder b;
    if (what < 4) {
        uint32_t length = 1 + below(p, below(p, 100) ? 3 : 200);
        op_put_range_tombstone(ops, key_of(p, place), key_of(p, place + length), d);
    } else if (what < 8) {
        row_begin(&b, &body, ts, LIVENESS_NONE, d);
        op_put_row(ops, key_of(p, place), buf_bytes(&body));
    } else {
        op_simple_row(ops, node_find(&p->nodes[0], "t"), key_of(p, place), ts, bytes_str("v"));
    }
    buf_free(&body);
}

static void write_all(struct pair *p, int64_t first_ts, bool is_old)
{
    for (int64_t ts = first_ts; ts < first_ts + WRITES; ts++) {
        struct buf ops = {0};
        random_op(p, ts, is_old, &ops);
        for (int i = 0; i < 2; i++) {
            struct node *n = &p->nodes[i];
            if (is_old && i == 1 && p->seed % 2) /* it has purged them */
                continue;
            check_ok(node_write(n, node_find(n, "t"), bytes_str("p"), &ops), NULL, "write");
            if (!is_old && i == 1 && below(p, 1000) == 0)
                node_flush(n);
        }
        buf_free(&ops);
    }
}

static void digest_of(const struct read_budget *b, struct bytes result,
                      const struct read_position *end, uint8_t *out)
{
    assert_int_equal(result_digest(result, end, b->horizon_s,
                                   (struct bucket_rule){.shift = 3 /* that of GRACE_S */}, out),
                     OK);
}

/* Reads to the end. *merged: all chunks as one. *digests: those of each, one behind the other. */
static void read_all(struct node *n, struct read_command cmd, const struct read_budget *budget,
                     struct buf *merged, struct buf *digests)
{
    struct arena a;
    struct buf chunks = {0};
    struct read_position position = {0};
    arena_init(&a, 0);
    cmd.table = node_find(n, "t");
    for (bool more = true; more;) {
        struct buf chunk = buf_in(&a);
        uint64_t seq;
        assert_true(digests->n < 2 * PLACES * DIGEST_BYTES);
        check_ok(store_read(n->store, &cmd, &position, budget, &a, &chunk, &more, &seq), NULL,
                 "read");
        struct bytes result = buf_bytes(&chunk);
        digest_of(budget, result, more ? &position : NULL, buf_extend(digests, DIGEST_BYTES));
        buf_put(&chunks, &result, sizeof result);
    }
    assert_int_equal(
        result_merge((const void *)chunks.p, chunks.n / sizeof(struct bytes), &cmd, merged), OK);
    buf_free(&chunks);
    arena_free(&a);
}

static void check_read(struct pair *p)
{
    static const struct bytes pk = {(const uint8_t *)"p", 1};
    uint32_t at = below(p, PLACES / 2);
    struct slice slices[] = {{key_of(p, at), key_of(p, at + 1 + below(p, 600))},
                             {key_of(p, at + 700), key_of(p, at + 701 + below(p, 600))}};
    bool is_whole = below(p, 2);
    struct read_command cmd = {.now_s = p->now_s,
                               .keys = &pk,
                               .keys_count = 1,
                               .slices = is_whole ? &slice_all : slices,
                               .slices_count = is_whole ? 1 : 2,
                               .reversed = below(p, 2),
                               .with_tombstones = true};
    struct read_budget one = {.rows_max = UINT32_MAX,
                              .bytes_max = SIZE_MAX,
                              .scanned_max = UINT32_MAX,
                              .horizon_s = p->now_s - GRACE_S},
                       some = one, tiny = one;
    some.rows_max = 1 + below(p, 200);
    some.scanned_max = 300 + below(p, 1000);
    tiny.scanned_max = 1 + below(p, 60);
    tiny.bytes_max = below(p, 200);
    const struct read_budget *budgets[] = {&one, &some, &some, &tiny};
    struct buf merged[4] = {0}, digests[4] = {0};
    uint8_t whole[4][DIGEST_BYTES];
    for (int i = 0; i < 4; i++) {
        read_all(&p->nodes[i / 2], cmd, budgets[i], &merged[i], &digests[i]);
        digest_of(&one, buf_bytes(&merged[i]), NULL, whole[i]);
        if (memcmp(whole[0], whole[i], DIGEST_BYTES) != 0)
            fail_msg("seed %d: chunks of budget %d say something else", (int)p->seed, i);
    }
    if (!bytes_equal(buf_bytes(&digests[1]), buf_bytes(&digests[2])))
        fail_msg("seed %d: digests differ, reversed %d", (int)p->seed, cmd.reversed);
    for (int i = 0; i < 4; i++) {
        buf_free(&merged[i]);
        buf_free(&digests[i]);
    }
}

static void replicas_end_at_the_same_places(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct pair p = {.seed = seed};
        prng_init(&p.random, seed);
        for (uint16_t i = 0; i <= PLACES; i++)
            store_be16(p.keys[i], i);
        for (int i = 0; i < 2; i++) {
            node_init(&p.nodes[i], 64 << 20);
            node_table(&p.nodes[i], "t", "gc_grace_seconds", "1000");
        }
        p.now_s = wall_s(p.nodes[0].now.wall);
        write_all(&p, 1, true);
        write_all(&p, 1 + WRITES, false);
        for (int i = 0; i < READS; i++)
            check_read(&p);
        node_free(&p.nodes[0]);
        node_free(&p.nodes[1]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(replicas_end_at_the_same_places)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
