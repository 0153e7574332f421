/* Skipping pieces by their times (storage/level/skip.h), against replicas that do not skip.
 *
 * Three replicas get the same time series, with mixed TTLs, deletions of every kind, overwrites,
 * large rows and long keys. One has pieces without times, one skips dead pieces when it reads, and
 * one is purged by early passes. The grace period changes on the way. Half of the seeds have runs.
 * The linker wraps two functions: one to plant bugs, and one to start an early pass. */
/* Tiers: quick, and rest with sanitizers. */
#include "tests/unit/storage/fixture.h"

#include "cql/data/digest.h"
#include "storage/horizon.h"
#include "storage/jobs/mortal.h"
#include "tests/unit/schema/old_schema.h"

enum { SEEDS = 6, ROUNDS = 14, SERIES = 3, READS = 3, CK_BYTES_MAX = 600 };
enum { OLD, SKIPPING, PURGED, REPLICAS };

static enum plant {
    NO_PLANT,
    /* Whatever has expired is skipped. */
    SKIPS_BY_CLOCK,
    /* The horizon does not wait for memtables and runs. */
    SKIPS_BEFORE_MERGE,
} plant;
static bool is_reading, is_much_due;

int64_t __real_horizon_for_purge(const struct horizons *h, const struct table *t,
                                 struct token token, int64_t merged_s, int64_t now_s);
int64_t __wrap_horizon_for_purge(const struct horizons *h, const struct table *t,
                                 struct token token, int64_t merged_s, int64_t now_s);
int64_t __wrap_horizon_for_purge(const struct horizons *h, const struct table *t,
                                 struct token token, int64_t merged_s, int64_t now_s)
{
    if (is_reading && plant == SKIPS_BY_CLOCK)
        return now_s;
    bool waits = !is_reading || plant != SKIPS_BEFORE_MERGE;
    return __real_horizon_for_purge(h, t, token, waits ? merged_s : now_s, now_s);
}

uint64_t __wrap_mortal_due_bytes(const struct mortal *m, int64_t now_s);
uint64_t __wrap_mortal_due_bytes(const struct mortal *m, int64_t now_s)
{
    (void)m;
    (void)now_s;
    return is_much_due ? UINT64_MAX : 0;
}

struct world {
    struct node nodes[REPLICAS];
    struct horizons *horizons;
    struct prng random;
    uint64_t seed;
    int64_t now_s;
    /* The number of places that each series has used. */
    uint32_t length;
    /* True once a write was older than the grace period. A purge then changes what is read. */
    bool has_stale_write;
    /* NULL, or the first check that has failed. */
    const char *failure;
};

/* These are summed over all seeds. */
static uint64_t entries_read[REPLICAS], rows_purged_early;

static const struct bytes series[SERIES] = {
    {(const uint8_t *)"a", 1}, {(const uint8_t *)"b", 1}, {(const uint8_t *)"c", 1}};

static uint32_t below(struct world *w, uint32_t n)
{
    return (uint32_t)prng_below(&w->random, n);
}

static void expect(struct world *w, bool holds, const char *what)
{
    if (!holds && w->failure == NULL)
        w->failure = what;
}

static const struct table *table_of(const struct node *n)
{
    return node_find(n, "t");
}

/* --- Writes ----------------------------------------------------------------------------------- */

/* Some seeds have descending series. A few keys are too long for LMDB. */
static struct bytes key_of(struct world *w, uint32_t place)
{
    uint8_t *key = arena_array(&w->nodes[OLD].arena, uint8_t, CK_BYTES_MAX);
    store_be32(key, w->seed % 3 ? place : (1u << 20) - place);
    return bytes_of(key, place % 211 == 7 ? CK_BYTES_MAX : 4);
}

static struct slice slice_of(struct world *w, uint32_t from, uint32_t to)
{
    struct bytes a = key_of(w, from), b = key_of(w, to);
    return w->seed % 3 ? (struct slice){a, b} : (struct slice){b, a};
}

static void write_ops(struct world *w, struct bytes pk, struct buf *ops)
{
    for (struct node *n = w->nodes; n < w->nodes + REPLICAS; n++)
        check_ok(node_write(n, table_of(n), pk, ops), NULL, "write");
    buf_free(ops);
}

/* A TTL of 0 is none, and a negative one deletes the row. */
static void write_row(struct world *w, struct bytes pk, uint32_t place, int32_t ttl_s,
                      int64_t late_s)
{
    static const uint8_t value[3000];
    int64_t ts = (w->now_s - late_s) * 1000000;
    int64_t expiry_s = ttl_s > 0 ? w->now_s + ttl_s : LOCAL_DELETION_NEVER;
    struct buf body = {0}, ops = {0};
    struct row_builder b;
    if (ttl_s < 0) {
        row_begin(&b, &body, ts, LIVENESS_NONE, (struct deletion){ts, w->now_s});
    } else {
        struct liveness marker = {ts, ttl_s, expiry_s, NULL};
        row_begin(&b, &body, ts, below(w, 4) ? marker : LIVENESS_NONE, DELETION_NONE);
        row_put_cell(&b, &(struct cell){column_id(table_of(w->nodes), below(w, 2) ? "v1" : "v2"),
                                        ttl_s ? CELL_EXPIRING : 0, ttl_s, ts, expiry_s,
                                        .value = bytes_of(value, below(w, 100) ? 20 : 3000)});
    }
    op_put_row(&ops, key_of(w, place), buf_bytes(&body));
    buf_free(&body);
    write_ops(w, pk, &ops);
}

static int32_t draw_ttl(struct world *w)
{
    static const int32_t ttls[] = {-1, -1, 0, 5, 60, 60, 300, 300, 1000};
    return ttls[below(w, sizeof ttls / sizeof *ttls)];
}

static void write_deletion(struct world *w, struct bytes pk)
{
    struct buf ops = {0};
    struct deletion d = {w->now_s * 1000000 - 1, w->now_s};
    uint32_t from = below(w, w->length);
    struct slice range = slice_of(w, from, from + 1 + below(w, 30));
    if (below(w, 10))
        op_put_range_tombstone(&ops, range.lower, range.upper, d);
    else
        op_put_partition_deletion(&ops, d);
    write_ops(w, pk, &ops);
}

static void write_round(struct world *w, bool may_be_stale)
{
    uint32_t first = w->length;
    w->length += 1 + below(w, 200);
    for (const struct bytes *pk = series; pk < series + SERIES; pk++) {
        int32_t ttl_s = draw_ttl(w);
        for (uint32_t place = first; place < w->length; place++)
            write_row(w, *pk, place, ttl_s, 0);
        for (uint32_t i = below(w, 3); i > 0; i--)
            write_row(w, *pk, below(w, w->length), draw_ttl(w), 0);
        for (uint32_t i = 0; may_be_stale && i < 5; i++)
            write_row(w, *pk, below(w, w->length), 0, 100000);
        if (below(w, 3) == 0)
            write_deletion(w, *pk);
    }
    w->has_stale_write |= may_be_stale;
}

/* --- Reads ------------------------------------------------------------------------------------ */

/* What a replica has answered. The digests go by the horizon that is given to read_all(). */
struct answer {
    struct buf merged, chunk_digests;
    uint8_t digest[DIGEST_BYTES];
};

static struct answer read_all(struct world *w, int replica, struct read_command cmd,
                              const struct read_budget *budget, int64_t horizon_s)
{
    struct node *n = &w->nodes[replica];
    struct arena *a = &w->nodes[OLD].arena;
    struct answer x = {buf_in(a), buf_in(a), {0}};
    struct buf chunks = buf_in(a);
    struct read_position at = {0};
    uint64_t seq, before = store_entries_read(n->store);
    cmd.table = table_of(n);
    struct bucket_rule buckets = table_buckets(cmd.table);
    is_reading = true;
    for (bool more = true; more;) {
        struct buf chunk = buf_in(a);
        check_ok(store_read(n->store, &cmd, &at, budget, a, &chunk, &more, &seq), NULL, "read");
        struct bytes result = buf_bytes(&chunk);
        check_ok(result_digest(result, more ? &at : NULL, horizon_s, buckets,
                               buf_extend(&x.chunk_digests, DIGEST_BYTES)),
                 NULL, "digest");
        buf_put(&chunks, &result, sizeof result);
    }
    is_reading = false;
    entries_read[replica] += store_entries_read(n->store) - before;
    check_ok(result_merge((void *)chunks.p, chunks.n / sizeof(struct bytes), &cmd, &x.merged), NULL,
             "merge");
    check_ok(result_digest(buf_bytes(&x.merged), NULL, horizon_s, buckets, x.digest), NULL,
             "digest");
    return x;
}

static struct read_budget budget_of(uint32_t rows_max, uint32_t scanned_max, int64_t horizon_s)
{
    return (struct read_budget){.rows_max = rows_max,
                                .bytes_max = SIZE_MAX,
                                .scanned_max = scanned_max,
                                .horizon_s = horizon_s};
}

static void check_live_rows(struct world *w, struct read_command cmd)
{
    struct read_budget whole = budget_of(UINT32_MAX, UINT32_MAX, 0);
    struct read_budget small = budget_of(1 + below(w, 100), 3 + below(w, 200), 0);
    struct answer expected = read_all(w, OLD, cmd, &whole, INT64_MIN);
    for (int i = SKIPPING; i <= (w->has_stale_write ? SKIPPING : PURGED); i++) {
        struct answer got = read_all(w, i, cmd, &small, INT64_MIN);
        expect(w, memcmp(expected.digest, got.digest, DIGEST_BYTES) == 0, "the live rows differ");
    }
}

/* Even if the coordinator's horizon is the clock, only what a purge would remove is left out. */
static void check_tombstones(struct world *w, struct read_command cmd)
{
    struct node *n = &w->nodes[SKIPPING];
    int64_t merged_s = store_purge_time_s(n->store, w->now_s);
    int64_t horizon_s = horizon_for_purge(w->horizons, table_of(n), TOKEN_MAX, merged_s, w->now_s);
    struct read_budget budget = budget_of(1 + below(w, 100), 3 + below(w, 200), w->now_s);
    struct answer expected = read_all(w, OLD, cmd, &budget, horizon_s);
    struct answer got = read_all(w, SKIPPING, cmd, &budget, horizon_s);
    expect(w, memcmp(expected.digest, got.digest, DIGEST_BYTES) == 0, "a tombstone is missing");
}

/* The budget allows so many unsure rows that these end no chunk. */
static void check_chunks(struct world *w, struct read_command cmd)
{
    int64_t horizon_s = horizon_at(w->horizons, table_of(w->nodes), TOKEN_MAX, w->now_s);
    struct read_budget budget = budget_of(1 + below(w, 100), 400 + below(w, 400), horizon_s);
    struct answer expected = read_all(w, OLD, cmd, &budget, horizon_s);
    for (int i = SKIPPING; i <= (w->has_stale_write ? SKIPPING : PURGED); i++) {
        struct answer got = read_all(w, i, cmd, &budget, horizon_s);
        expect(w, bytes_equal(buf_bytes(&expected.chunk_digests), buf_bytes(&got.chunk_digests)),
               "the digests of the chunks differ");
    }
}

static void check_read(struct world *w)
{
    uint32_t from = below(w, w->length);
    struct slice slice = below(w, 2) ? slice_all : slice_of(w, from, from + 1 + below(w, 800));
    struct read_command cmd = below(w, 4)
                                  ? read_command_of_partition(NULL, &series[below(w, SERIES)], 0)
                                  : read_command_of_table(NULL, 0);
    cmd.now_s = w->now_s;
    cmd.slices = &slice;
    cmd.reversed = below(w, 2);
    check_live_rows(w, cmd);
    cmd.with_tombstones = true;
    check_tombstones(w, cmd);
    if (!cmd.is_range)
        check_chunks(w, cmd);
}

/* --- Purges ----------------------------------------------------------------------------------- */

/* An early pass leaves nothing for a whole walk, and keeps the hash tree exact. */
static void purge_early(struct world *w, struct node *n)
{
    struct fail f = {.arena = &n->arena};
    uint64_t before = node_check(n, table_of(n)).entries;
    is_much_due = true;
    do {
        struct purge_job *j = store_purge_begin(n->store, n->now, INT32_MAX);
        bool done;
        is_much_due = false;
        check_ok(purge_job_step(j, 0, &done, &f), &f, "early pass");
        check_ok(store_purge_end(n->store, j), NULL, "end");
    } while (store_wants_walk(n->store, n->now));
    struct check_result early = node_check(n, table_of(n));
    store_purge_rewind(n->store);
    node_purge(n);
    expect(w, early.leaves_wrong + early.heads_wrong == 0, "a leaf or a head is wrong");
    expect(w, node_check(n, table_of(n)).bytes == early.bytes, "the early pass has left something");
    rows_purged_early += before - early.entries;
}

/* --- The run ---------------------------------------------------------------------------------- */

static void pass_time(struct world *w, int64_t seconds)
{
    w->now_s += seconds;
    for (struct node *n = w->nodes; n < w->nodes + REPLICAS; n++) {
        n->now = (struct now){{n->now.mono.us + seconds * 1000000}, {w->now_s * 1000000}};
        store_tell_time(n->store, n->now);
    }
}

static void shorten_grace(struct node *n)
{
    struct fail f = {.arena = &n->arena};
    struct schema_property grace = {.name = bytes_str("gc_grace_seconds"), .text = bytes_str("40")};
    struct schema_change change = {0};
    check_ok(schema_alter_table_options(n->schema, table_of(n),
                                        &(struct schema_properties){&grace, 1}, n->now.wall,
                                        &change, &f),
             &f, "alter");
    node_use_schema(n, change.schema);
}

static void start(struct world *w)
{
    for (int i = 0; i < REPLICAS; i++) {
        struct node *n = &w->nodes[i];
        struct form form = FORM_BLOCKS;
        form.piece_bytes = w->seed % 2 ? 200 : 0;
        node_init_as(n, 64 << 20, form);
        node_table(n, "t", "gc_grace_seconds", "200");
        if (w->seed % 5 == 0)
            node_use_schema(n, old_schema_without_credit(n->schema));
        if (w->seed % 4 >= 2)
            node_allow_runs(n, RUNS_ALWAYS);
        store_set_horizons(n->store, w->horizons);
    }
    w->now_s = wall_s(w->nodes[OLD].now.wall);
}

/* Returns NULL, or the check that has failed. */
static const char *run(uint64_t seed)
{
    struct world w = {.seed = seed, .horizons = horizons_new()};
    prng_init(&w.random, seed);
    start(&w);
    for (int round = 0; round < ROUNDS && w.failure == NULL; round++) {
        bool flushes = below(&w, 4), sweeps = below(&w, 2);
        write_round(&w, round >= ROUNDS - 3);
        for (struct node *n = w.nodes; n < w.nodes + REPLICAS; n++) {
            if (round == ROUNDS / 2)
                shorten_grace(n);
            if (flushes)
                node_flush(n);
            if (sweeps)
                node_sweep(n);
        }
        store_make_old(w.nodes[OLD].store, OLD_WITHOUT_TIMES);
        pass_time(&w, 1 + below(&w, 300));
        purge_early(&w, &w.nodes[PURGED]);
        for (int i = 0; i < READS; i++)
            check_read(&w);
    }
    for (struct node *n = w.nodes; n < w.nodes + REPLICAS; n++)
        node_free(n);
    horizons_free(w.horizons);
    return w.failure;
}

static void test_replicas_agree(void **state)
{
    (void)state;
    uint64_t seeds = getenv("SEEDS") ? strtoull(getenv("SEEDS"), NULL, 10) : SEEDS;
    for (uint64_t seed = 1; seed <= seeds; seed++) {
        const char *failure = run(seed);
        if (failure)
            fail_msg("seed %d: %s", (int)seed, failure);
    }
    assert_in_range(entries_read[SKIPPING], 1, entries_read[OLD] - entries_read[OLD] / 5);
    assert_true(rows_purged_early > 500 * seeds);
}

static void test_planted_bugs_are_found(void **state)
{
    (void)state;
    for (plant = SKIPS_BY_CLOCK; plant <= SKIPS_BEFORE_MERGE; plant++) {
        const char *failure = NULL;
        for (uint64_t seed = 1; seed <= SEEDS && failure == NULL; seed++)
            failure = run(seed);
        assert_non_null(failure);
        assert_string_equal(failure, "a tombstone is missing");
    }
    plant = NO_PLANT;
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_replicas_agree),
                                       cmocka_unit_test(test_planted_bugs_are_found)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
