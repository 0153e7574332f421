/* Sessions that compare recent writes first: what they save, and that no hint makes them wrong. The
 * sessions of test_session.c get random hints as well. */
/* Tiers: quick, and rest with sanitizers. */
#include "tests/unit/repair/repair_cluster.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum { OLD_US = 1000, REPAIRED_US = 2000, MISSED_US = 3000, SERIES = 8, OLD_ROWS = 200, ALL = 7 };

/* Writes a row to the replicas whose bits are set. */
static void put(struct cluster *w, unsigned replicas, int series, int row, int64_t timestamp)
{
    char pk[16], ck[16];
    struct buf ops = {0}, body = {0};
    struct row_builder b;
    snprintf(pk, sizeof pk, "series%d", series);
    snprintf(ck, sizeof ck, "%05d", row);
    row_begin(&b, &body, timestamp, (struct liveness){timestamp, 0, LOCAL_DELETION_NEVER, NULL},
              DELETION_NONE);
    op_put_row(&ops, bytes_str(ck), buf_bytes(&body));
    for (size_t i = 0; i < w->replicas_count; i++)
        if (replicas >> i & 1)
            cluster_put(w, i, bytes_str(pk), buf_bytes(&ops), true);
    buf_free(&ops);
    buf_free(&body);
}

static uint64_t whole_lists, second_lists;
static int next_row;
static bool is_loaded;

/* Under load, some write is in flight in every series whenever a replica is asked. */
static void on_ask(struct cluster *w, size_t replica, const struct repair_ask *ask)
{
    whole_lists += ask->kind == ASK_ENTRIES && ask->recent.since_us == 0;
    second_lists += ask->kind == ASK_ENTRIES && ask->recent.since_us == REPAIRED_US;
    for (int s = 0; is_loaded && ask->kind == ASK_SUMS && s < SERIES; s++)
        put(w, 1u << replica, s, next_row++, MISSED_US + 1);
}

static void start(struct cluster *w)
{
    cluster_init(w, 1, 3);
    w->track = is_loaded = false;
    w->on_ask = on_ask;
    whole_lists = second_lists = 0;
    next_row = 2 * OLD_ROWS;
    for (int i = 0; i < SERIES * OLD_ROWS; i++)
        put(w, ALL, i % SERIES, i / SERIES, OLD_US);
}

static struct repair_progress repair(struct cluster *w, uint32_t leaf_entries)
{
    struct repair_session_options o = cluster_options(w);
    o.since_us[0] = MISSED_US;
    o.since_us[1] = REPAIRED_US;
    o.leaf_entries = leaf_entries;
    struct repair_outcome out = cluster_repair(w, &o);
    assert_int_equal(out.err, OK);
    return out.progress;
}

static void a_leaf_is_listed_whole_only_if_an_older_write_is_missing(void **state)
{
    (void)state;
    static const struct {
        int row;
        int64_t timestamp;
        uint64_t passes;
    } missed[] = {
        {OLD_ROWS, MISSED_US, 1},     {0, MISSED_US, 1}, /* an insert and an overwrite */
        {OLD_ROWS, MISSED_US - 1, 2}, {0, REPAIRED_US, 2}, {OLD_ROWS, REPAIRED_US - 1, 3},
        {0, OLD_US + 1, 3},           {OLD_ROWS, -5, 3},   {OLD_ROWS, INT64_MAX, 1},
    };
    for (size_t i = 0; i < 2 * sizeof missed / sizeof *missed; i++) {
        struct cluster w;
        start(&w);
        put(&w, 3, 0, missed[i / 2].row, missed[i / 2].timestamp);
        struct repair_progress p = repair(&w, i % 2 * 400);
        uint64_t passes = missed[i / 2].passes;
        cluster_expect_equal(&w);
        assert_int_equal(p.rows_moved, 1);
        assert_int_equal(p.leaves_differed, 1);
        assert_int_equal(second_lists > 0, passes >= 2);
        assert_int_equal(whole_lists > 0, passes == 3);
        cluster_free(&w);
    }
}

/* A pass that finds nothing must not count, and one that finds everything must count fully. Only a
 * second comparison shows that an overwrite was all that a leaf lacked. A few wide partitions are
 * listed long before their rows are moved. */
static void progress_follows_the_rows_whichever_pass_finds_them(void **state)
{
    (void)state;
    enum { ROWS = 1500 };
    static const int64_t timestamps[] = {MISSED_US, REPAIRED_US, OLD_US + 1};
    for (int i = 0; i < 12; i++) {
        struct cluster w;
        struct repair_progress p = {0};
        bool overwrites = i % 2;
        int partitions = i < 6 ? ROWS : 15;
        cluster_init(&w, 1, 3);
        w.track = false;
        for (int k = 0; k < ROWS; k++) {
            put(&w, ALL, k % partitions, k, OLD_US);
            put(&w, 3, k % partitions, overwrites ? k : ROWS + k, timestamps[i / 2 % 3]);
        }
        struct repair_session_options o = cluster_options(&w);
        o.since_us[0] = MISSED_US;
        o.since_us[1] = REPAIRED_US;
        struct cluster_session *s = &w.sessions[cluster_begin(&w, &o)];
        while (cluster_step(&w) && !s->over) {
            int before = p.percent;
            repair_session_progress(s->machine, &p);
            int moved = (int)(100 * p.rows_moved / ROWS);
            assert_in_range(p.percent, before, moved + 15);
            assert_true(p.percent >= (overwrites ? moved / 2 : moved) - 5);
        }
        assert_int_equal(s->outcome.progress.rows_moved, ROWS);
        cluster_free(&w);
    }
}

static void leaves_that_never_agree_under_load_are_not_listed_whole(void **state)
{
    (void)state;
    struct cluster w;
    start(&w);
    is_loaded = true;
    put(&w, 3, 0, 0, MISSED_US);
    assert_int_equal(repair(&w, 0).leaves_differed, SERIES);
    assert_int_equal(whole_lists, 0);
    assert_true(second_lists > 0);
    cluster_free(&w);
}

static void a_replica_that_is_behind_saves_a_flush(void **state)
{
    (void)state;
    for (int is_behind = 0; is_behind < 2; is_behind++) {
        struct cluster w;
        start(&w);
        put(&w, 3, 0, OLD_ROWS, MISSED_US);
        struct repair_session_options o = cluster_options(&w);
        o.since_us[0] = MISSED_US;
        o.is_behind = is_behind;
        assert_int_equal(cluster_repair(&w, &o).err, OK);
        cluster_expect_equal(&w);
        assert_int_equal(w.replicas[0].flushes, 2 - is_behind);
        cluster_free(&w);
    }
}

static void delete_range(struct cluster *w, const char *lower, const char *upper, int64_t timestamp)
{
    struct buf ops = {0};
    op_put_range_tombstone(&ops, bytes_str(lower), bytes_str(upper),
                           (struct deletion){timestamp, wall_s(w->now.wall)});
    cluster_put(w, 0, bytes_str("cut"), buf_bytes(&ops), true);
    buf_free(&ops);
}

static const char *const *cut;

static void cut_before_rows(struct cluster *w, size_t replica, const struct repair_ask *ask)
{
    if (cut && replica == 0 && ask->kind == ASK_ROWS) {
        delete_range(w, cut[0], cut[1], MISSED_US + 1);
        cut = NULL;
    }
}

/* A newer tombstone is flushed between the list and the request for the listed one. */
static void the_remainder_of_a_cut_range_tombstone_is_delivered(void **state)
{
    (void)state;
    static const char *const cuts[][2] = {{"a", "d"}, {"c", "d"}, {"d", "e"}};
    for (size_t i = 0; i < 2 * sizeof cuts / sizeof *cuts; i++) {
        struct cluster w;
        start(&w);
        delete_range(&w, "c", "x", MISSED_US);
        cut = cuts[i / 2];
        w.on_ask = cut_before_rows;
        struct repair_session_options o = cluster_options(&w);
        o.since_us[0] = i % 2 ? MISSED_US : 0;
        o.since_us[1] = 0;
        assert_int_equal(cluster_repair(&w, &o).err, OK);
        assert_null(cut);
        cluster_expect_equal(&w);
        cluster_free(&w);
    }
}

static bool believes_hints;

struct lane;
void __real_recent_end_leaf(struct repair_session *s, const struct lane *l);
void __wrap_recent_end_leaf(struct repair_session *s, const struct lane *l);
void __wrap_recent_end_leaf(struct repair_session *s, const struct lane *l)
{
    if (!believes_hints)
        __real_recent_end_leaf(s, l);
}

static void write_often(struct cluster *w)
{
    if (prng_below(&w->random, 2) == 0)
        cluster_random_write(w, 40, true);
}

/* The timestamps of random writes are in no order, and a row's may be before or after its base.
 * Returns true if one session has delivered all that was written before it. */
static bool delivers_all(uint64_t seed, bool is_planted)
{
    struct cluster w;
    cluster_init(&w, seed, 2 + seed % 3);
    cluster_random_fill(&w, 60, 85);
    struct repair_session_options o = cluster_options(&w);
    o.since_us[0] = w.now.wall.us - (int64_t)(seed % 50);
    o.since_us[1] = seed % 2 ? o.since_us[0] - 10 : 0;
    o.is_behind = seed % 5 < 2;
    believes_hints = is_planted;
    w.leaps_miss = seed % 4 < 2;
    w.keeps_writes = true;
    w.on_message = write_often;
    assert_int_equal(cluster_repair(&w, &o).err, OK);
    cluster_deliver_kept(&w);
    bool is_equal = cluster_is_equal(&w);
    cluster_free(&w);
    return is_equal;
}

static void no_hint_and_no_later_write_hides_a_difference(void **state)
{
    (void)state;
    int found = 0;
    for (uint64_t seed = 0; seed < 150; seed++)
        assert_true(delivers_all(seed, false));
    for (uint64_t seed = 0; seed < 20; seed++)
        found += !delivers_all(seed, true);
    assert_true(found > 10);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_leaf_is_listed_whole_only_if_an_older_write_is_missing),
        cmocka_unit_test(progress_follows_the_rows_whichever_pass_finds_them),
        cmocka_unit_test(leaves_that_never_agree_under_load_are_not_listed_whole),
        cmocka_unit_test(a_replica_that_is_behind_saves_a_flush),
        cmocka_unit_test(the_remainder_of_a_cut_range_tombstone_is_delivered),
        cmocka_unit_test(no_hint_and_no_later_write_hides_a_difference),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
