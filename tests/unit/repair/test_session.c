/* Repair sessions over replicas that have missed some writes, with everything that can go wrong on
 * the way: after them all have the same, which is the merge of all that was ever written, and a
 * second session moves nothing. */
/* Tiers: rest, and long with sanitizers. */
#include "tests/unit/repair/repair_cluster.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static struct repair_outcome run(struct cluster *w)
{
    struct repair_session_options o = cluster_options(w);
    return cluster_repair(w, &o);
}

static struct repair_outcome run_ok(struct cluster *w)
{
    struct repair_outcome out = run(w);
    if (out.err != OK)
        fail_msg("%s: %s", err_name(out.err), out.text);
    return out;
}

static void expect_quiet(struct cluster *w)
{
    struct repair_outcome out = run_ok(w);
    assert_int_equal(out.progress.rows_moved, 0);
    assert_int_equal(out.progress.leaves_differed, 0);
    assert_int_equal(out.progress.bytes_moved, 0);
}

static void a_handover_names_who_has_met_damage(void **state)
{
    (void)state;
    struct cluster w;
    cluster_init(&w, 1, 3);
    struct repair_session_options o = cluster_options(&w);
    o.all_replicas = false;
    o.hands_over = true;
    w.replicas[1].has_late_hole = true;
    struct repair_outcome out = cluster_repair(&w, &o);
    assert_int_equal(out.err, OK);
    assert_int_equal(out.lacking, 1 << 1);
    cluster_free(&w);
}

static void replicas_become_equal_and_a_second_session_moves_nothing(void **state)
{
    (void)state;
    uint64_t moved = 0;
    for (uint64_t seed = 0; seed < 150; seed++) {
        struct cluster w;
        cluster_init(&w, seed, 2 + seed % 4);
        cluster_random_fill(&w, 1 + seed % 150, (uint32_t)(seed * 7 % 101));
        struct repair_outcome out = run_ok(&w);
        cluster_expect_equal(&w);
        moved += out.progress.rows_moved;
        assert_int_equal(out.progress.percent, 100);
        expect_quiet(&w);
        for (size_t i = 0; i < w.replicas_count; i++) {
            assert_int_equal(w.replicas[i].holds, 0);
            assert_true(w.replicas[i].frozen_fact_s >= 1700000000);
        }
        cluster_free(&w);
    }
    assert_true(moved > 5000);
}

static void a_record_that_is_refused_fails_the_session(void **state)
{
    (void)state;
    struct cluster w;
    cluster_init(&w, 1, 3);
    w.replicas[2].has_full_disk = true;
    struct repair_outcome out = run(&w);
    assert_int_equal(out.err, ERR_DISK_FULL);
    assert_int_equal(out.participant, w.replicas[2].member);
    assert_string_equal(out.text, "has no space left on its disk while recording the repair");
    w.replicas[2].has_full_disk = false;
    expect_quiet(&w);
    cluster_free(&w);
}

static void little_memory_and_large_rows_are_enough(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 20; seed++) {
        struct cluster w;
        cluster_init(&w, seed, 3);
        cluster_random_fill(&w, 300, 50);
        struct buf ops = {0}, body = {0}, value = {0};
        memset(buf_extend(&value, 60000), 'v', 60000);
        for (int i = 0; i < 20; i++) {
            char ck[16];
            struct row_builder b;
            ops.n = body.n = 0;
            row_begin(&b, &body, 1000 + i, LIVENESS_NONE, DELETION_NONE);
            row_put_cell(&b, &(struct cell){.column_id = 4,
                                            .timestamp = 1000 + i,
                                            .local_deletion_s = LOCAL_DELETION_NEVER,
                                            .value = buf_bytes(&value)});
            snprintf(ck, sizeof ck, "big%d", i);
            op_put_row(&ops, bytes_str(ck), buf_bytes(&body));
            w.track = false;
            cluster_put(&w, (size_t)i % 3, bytes_str("key1"), buf_bytes(&ops), true);
        }
        buf_free(&ops);
        buf_free(&body);
        buf_free(&value);
        struct repair_session_options o = cluster_options(&w);
        o.memory_max = 64 << 10;
        struct repair_outcome out = cluster_repair(&w, &o);
        assert_int_equal(out.err, OK);
        cluster_expect_equal(&w);
        expect_quiet(&w);
        cluster_free(&w);
    }
}

/* --- Failures --------------------------------------------------------------------------------- */

static uint64_t die_at;
static size_t who_dies;

static void die(struct cluster *w)
{
    if (w->delivered == die_at)
        w->replicas[who_dies].down = true;
}

static void a_participant_that_dies_is_named_and_nothing_is_lost(void **state)
{
    (void)state;
    uint64_t failures = 0, resumed = 0;
    for (uint64_t at = 1;; at += at < 60 ? 1 : 4) {
        struct cluster w;
        cluster_init(&w, at % 5, 3);
        cluster_random_fill(&w, 120, 60);
        who_dies = 1 + at % 2;
        die_at = at;
        w.on_message = die;
        struct repair_outcome out = run(&w);
        bool died = w.delivered >= at;
        if (out.err != OK) {
            assert_int_equal(out.err, ERR_LOST);
            assert_int_equal(out.participant, w.replicas[who_dies].member);
            assert_non_null(strstr(out.text, "died while"));
            failures++;
        }
        /* The others were told, and let go. */
        for (size_t i = 0; i < w.replicas_count; i++)
            assert_true(i == who_dies || w.replicas[i].holds == 0);
        cluster_restart(&w, who_dies);
        w.on_message = NULL;
        uint64_t before = out.progress.rows_moved;
        out = run_ok(&w);
        cluster_expect_equal(&w);
        resumed += before > 0 && out.progress.rows_moved > 0;
        expect_quiet(&w);
        cluster_free(&w);
        if (!died)
            break;
    }
    assert_true(failures > 40 && resumed > 5);
}

static void what_was_moved_before_a_failure_is_not_moved_again(void **state)
{
    (void)state;
    uint64_t all, moved = 0;
    struct cluster w;
    cluster_init(&w, 3, 3);
    cluster_random_fill(&w, 600, 60);
    all = run_ok(&w).progress.rows_moved;
    cluster_free(&w);
    cluster_init(&w, 3, 3);
    cluster_random_fill(&w, 600, 60);
    w.on_message = die;
    struct repair_outcome out;
    who_dies = 2;
    do {
        die_at = w.delivered + 40;
        out = run(&w);
        moved += out.progress.rows_moved;
        cluster_restart(&w, who_dies);
        die_at += 1000000;
        /* Enough of that */
        if (out.err != OK && w.delivered > 5000)
            w.on_message = NULL;
    } while (out.err != OK);
    cluster_expect_equal(&w);
    assert_true(moved < all * 3 / 2);
    cluster_free(&w);
}

static void lost_messages_end_a_session_and_the_next_goes_on(void **state)
{
    (void)state;
    uint64_t failures = 0;
    for (uint64_t seed = 0; seed < 60; seed++) {
        struct cluster w;
        cluster_init(&w, seed, 3);
        cluster_random_fill(&w, 100, 60);
        w.loss_permille = 10;
        struct repair_outcome out = {.err = ERR_LOST};
        for (int tries = 0; out.err != OK; tries++) {
            /* A participant that was not reached by END lets go when its lease is over. */
            w.now.mono.us += 61000000;
            out = run(&w);
            assert_true(out.err == OK || out.err == ERR_LOST);
            failures += out.err != OK;
            if (tries == 10)
                w.loss_permille = 0;
            assert_true(tries < 20);
        }
        cluster_expect_equal(&w);
        cluster_free(&w);
    }
    assert_true(failures > 10);
}

static void leases_of_a_coordinator_that_is_gone_end(void **state)
{
    (void)state;
    struct cluster w;
    cluster_init(&w, 1, 3);
    cluster_random_fill(&w, 100, 60);
    struct repair_session_options o = cluster_options(&w);
    cluster_begin(&w, &o);
    while (w.delivered < 30)
        cluster_step(&w);
    /* It is never heard of again. */
    cluster_session_forget(&w, 0);
    o = cluster_options(&w);
    struct repair_outcome out = cluster_repair(&w, &o);
    assert_int_equal(out.err, ERR_OVERLAPS);
    int64_t until = w.now.mono.us + 70000000;
    while (w.now.mono.us < until && cluster_step(&w))
        ;
    for (size_t i = 0; i < 3; i++)
        assert_int_equal(w.replicas[i].holds, 0);
    run_ok(&w);
    cluster_expect_equal(&w);
    cluster_free(&w);
}

static void sessions_of_one_range_exclude_each_other(void **state)
{
    (void)state;
    int refused = 0;
    for (uint64_t seed = 0; seed < 50; seed++) {
        struct cluster w;
        cluster_init(&w, seed, 3);
        cluster_random_fill(&w, 100, 60);
        struct repair_session_options o = cluster_options(&w);
        struct repair_range left = {TOKEN_MIN, {seed % 2 ? 0 : 5}}, right = {{0}, TOKEN_MAX};
        o.ranges = &left;
        size_t a = cluster_begin(&w, &o);
        struct repair_session_options o2 = cluster_options(&w);
        o2.ranges = &right;
        size_t b = cluster_begin(&w, &o2);
        cluster_run(&w);
        err_t first = w.sessions[a].outcome.err, second = w.sessions[b].outcome.err;
        if (seed % 2) { /* they touch: no harm */
            assert_int_equal(first, OK);
            assert_int_equal(second, OK);
            cluster_expect_equal(&w);
        } else {
            assert_true(first == ERR_OVERLAPS || second == ERR_OVERLAPS);
            refused++;
        }
        for (size_t i = 0; i < 3; i++)
            assert_int_equal(w.replicas[i].holds, 0);
        cluster_free(&w);
    }
    assert_true(refused > 0);
}

static uint64_t cancel_at;

static void cancel(struct cluster *w)
{
    if (w->delivered == cancel_at)
        repair_session_cancel(w->sessions[0].machine);
}

static void a_session_can_be_cancelled_at_any_time(void **state)
{
    (void)state;
    for (cancel_at = 1;; cancel_at += 7) {
        struct cluster w;
        cluster_init(&w, cancel_at % 3, 3);
        cluster_random_fill(&w, 80, 60);
        w.on_message = cancel;
        struct repair_outcome out = run(&w);
        bool cancelled = w.delivered >= cancel_at;
        assert_true(out.err == OK || out.err == ERR_CANCELLED);
        for (size_t i = 0; i < 3; i++)
            assert_int_equal(w.replicas[i].holds, 0);
        w.on_message = NULL;
        run_ok(&w);
        cluster_expect_equal(&w);
        cluster_free(&w);
        if (!cancelled)
            break;
    }
}

/* --- What it does and does not touch ---------------------------------------------------------- */

static void write_now_and_then(struct cluster *w)
{
    if (prng_below(&w->random, 4) == 0)
        cluster_random_write(w, 70, prng_below(&w->random, 2));
}

static void writes_go_on_meanwhile(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 60; seed++) {
        struct cluster w;
        cluster_init(&w, seed, 3);
        cluster_random_fill(&w, 100, 60);
        w.on_message = write_now_and_then;
        run_ok(&w);
        w.on_message = NULL;
        run_ok(&w);
        cluster_expect_equal(&w);
        expect_quiet(&w);
        cluster_free(&w);
    }
}

static struct bytes row_ops(struct buf *ops, const char *ck, int64_t timestamp, const char *value)
{
    struct buf body = {0};
    struct row_builder b;
    ops->n = 0;
    row_begin(&b, &body, timestamp, LIVENESS_NONE, DELETION_NONE);
    row_put_cell(&b, &(struct cell){.column_id = 4,
                                    .timestamp = timestamp,
                                    .local_deletion_s = LOCAL_DELETION_NEVER,
                                    .value = bytes_str(value)});
    op_put_row(ops, bytes_str(ck), buf_bytes(&body));
    buf_free(&body);
    return buf_bytes(ops);
}

static struct repair_range asked_of;
static bool asked_beyond;

static void watch_ranges(struct cluster *w, size_t replica, const struct repair_ask *ask)
{
    (void)w;
    (void)replica;
    if (ask->kind == ASK_SUMS)
        asked_beyond |= ask->bounds[0].value < asked_of.after.value ||
                        ask->bounds[ask->bounds_count - 1].value > asked_of.to.value;
    if (ask->kind == ASK_ENTRIES)
        asked_beyond |=
            ask->after.value < asked_of.after.value || ask->to.value > asked_of.to.value;
    if (ask->kind == ASK_ROWS || ask->kind == ASK_HEAL)
        asked_beyond |=
            ask->token.value <= asked_of.after.value || ask->token.value > asked_of.to.value;
}

/* Up to and with the token of one key, from behind that of another. True: just these became
 * level. */
static bool sub_range(bool plant)
{
    struct cluster w;
    struct buf ops = {0};
    char pk[16];
    int64_t tokens[100];
    cluster_init(&w, 1, 2);
    w.track = false;
    w.forgets_last_token = plant;
    for (int i = 0; i < 100; i++) {
        snprintf(pk, sizeof pk, "k%d", i);
        tokens[i] = token_of_key(bytes_str(pk)).value;
        cluster_put(&w, 0, bytes_str(pk), row_ops(&ops, "c", 5, "v"), true);
    }
    struct repair_range range = {{tokens[3]}, {tokens[3]}};
    for (int i = 0; i < 100; i++)
        if (tokens[i] > range.to.value)
            range.to.value = tokens[i];
    asked_of = range;
    asked_beyond = false;
    w.on_ask = watch_ranges;
    struct repair_session_options o = cluster_options(&w);
    o.ranges = &range;
    struct repair_outcome out = cluster_repair(&w, &o);
    assert_int_equal(out.err, OK);
    assert_false(asked_beyond);
    cluster_flush(&w, 1);
    bool good = true;
    size_t within = 0;
    for (int i = 0; i < 100; i++) {
        bool in = tokens[i] > range.after.value && tokens[i] <= range.to.value, has = false;
        within += in;
        for (size_t k = 0; k < w.replicas[1].count; k++)
            has |= w.replicas[1].parts[k].token.value == tokens[i];
        good &= in == has;
    }
    assert_true(within > 10 && within < 99);
    buf_free(&ops);
    cluster_free(&w);
    return good;
}

static void a_sub_range_touches_just_its_keys(void **state)
{
    (void)state;
    assert_true(sub_range(false));
    assert_false(sub_range(true)); /* the planted bug shows */
}

static void a_tombstone_that_is_not_sent_shows(void **state)
{
    (void)state;
    struct cluster w;
    cluster_init(&w, 1, 3);
    w.sends_no_tombstones = true;
    cluster_random_fill(&w, 200, 50);
    run(&w);
    assert_false(cluster_is_equal(&w));
    cluster_free(&w);
}

static void a_preview_counts_and_moves_nothing(void **state)
{
    (void)state;
    struct cluster w;
    cluster_init(&w, 1, 3);
    cluster_random_fill(&w, 200, 50);
    struct repair_session_options o = cluster_options(&w);
    o.preview = true;
    struct repair_outcome out = cluster_repair(&w, &o);
    assert_int_equal(out.err, OK);
    assert_true(out.progress.rows_differed > 50 && out.progress.leaves_differed > 10);
    assert_int_equal(out.progress.rows_moved, 0);
    assert_false(cluster_is_equal(&w));
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(w.replicas[i].frozen_fact_s, 0);
        assert_int_equal(w.replicas[i].asked[ASK_ROWS], 0);
    }
    uint64_t differed = out.progress.rows_differed;
    out = run_ok(&w);
    assert_int_equal(out.progress.rows_differed, differed);
    out = cluster_repair(&w, &o);
    assert_int_equal(out.progress.rows_differed, 0);
    cluster_free(&w);
}

static void some_replicas_alone_make_no_fact(void **state)
{
    (void)state;
    struct cluster w;
    cluster_init(&w, 1, 3);
    cluster_random_fill(&w, 50, 50);
    struct repair_session_options o = cluster_options(&w);
    uint16_t two[] = {w.replicas[0].member, w.replicas[1].member};
    o.participants = two;
    o.participants_count = 2;
    o.all_replicas = false;
    assert_int_equal(cluster_repair(&w, &o).err, OK);
    for (size_t i = 0; i < 3; i++)
        assert_int_equal(w.replicas[i].frozen_fact_s, 0);
    for (size_t i = 0; i < 16; i++)
        assert_int_equal(w.replicas[2].asked[i], 0);
    cluster_free(&w);
}

static void what_one_has_purged_does_not_come_back(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 60; seed++) {
        struct cluster w;
        cluster_init(&w, seed, 3);
        cluster_random_fill(&w, 200, 50);
        run_ok(&w);
        cluster_expect_equal(&w);
        /* Far later all of it may go; one has let it go already. */
        w.now.wall.us += 20000 * 1000000ll;
        int64_t horizon = wall_s(w.now.wall) - CLUSTER_GC_GRACE_S;
        cluster_purge(&w, 0, horizon);
        assert_false(cluster_is_equal(&w));
        /* The others do not know of that horizon. */
        w.replicas[0].horizon_s = horizon;
        expect_quiet(&w);
        cluster_purge(&w, 1, horizon);
        cluster_purge(&w, 2, horizon);
        w.track = false;
        cluster_expect_equal(&w);
        cluster_free(&w);
    }
}

static void differing_rows_alone_cost_something(void **state)
{
    (void)state;
    struct cluster w;
    struct buf ops = {0};
    char pk[16];
    bool slow = getenv("REPAIR_TEST_ROWS") == NULL;
#ifdef HELENUS_SANITIZED
    int rows = slow ? 20000 : 1000000;
#else
    int rows = slow ? 100000 : 1000000;
#endif
    cluster_init(&w, 1, 2);
    w.track = false;
    for (int i = 0; i < rows; i++) {
        snprintf(pk, sizeof pk, "%08d", i);
        row_ops(&ops, "c", 5, "a value of the usual length, or so");
        cluster_fill(&w, 0, bytes_str(pk), buf_bytes(&ops));
        cluster_fill(&w, 1, bytes_str(pk), buf_bytes(&ops));
    }
    cluster_sort(&w);
    expect_quiet(&w);
    struct repair_session_options o = cluster_options(&w);
    w.sessions_count = 0;
    cluster_begin(&w, &o);
    cluster_run(&w);
    struct cluster_session *s = &w.sessions[0];
    assert_true(s->requests < 20);
    assert_true(s->request_bytes + s->reply_bytes < 500);
    cluster_session_free(&w, 0);
    for (int i = 0; i < 100; i++) {
        snprintf(pk, sizeof pk, "%08d", i * (rows / 100) + i % 7);
        cluster_put(&w, (size_t)i % 2, bytes_str(pk), row_ops(&ops, "c", 9, "newer"), true);
    }
    w.sessions_count = 0;
    o = cluster_options(&w);
    cluster_begin(&w, &o);
    cluster_run(&w);
    assert_int_equal(s->outcome.err, OK);
    assert_int_equal(s->outcome.progress.rows_moved, 100);
    assert_int_equal(s->outcome.progress.rows_differed, 100);
    assert_true(s->outcome.progress.bytes_moved < 20000);
    if (s->request_bytes + s->reply_bytes >= 500000)
        fail_msg("%lu bytes", (unsigned long)(s->request_bytes + s->reply_bytes));
    cluster_session_free(&w, 0);
    cluster_expect_equal(&w);
    buf_free(&ops);
    cluster_free(&w);
}

static void moving_rows_is_throttled_and_leases_live_on(void **state)
{
    (void)state;
    struct cluster w;
    cluster_init(&w, 1, 3);
    cluster_random_fill(&w, 400, 50);
    struct repair_session_options o = cluster_options(&w);
    int64_t begun = w.now.mono.us;
    size_t session = cluster_begin(&w, &o);
    repair_session_set_rate(w.sessions[session].machine, 80);
    cluster_run(&w);
    struct repair_outcome out = w.sessions[session].outcome;
    cluster_session_free(&w, session);
    assert_int_equal(out.err, OK);
    double seconds = (double)(w.now.mono.us - begun) / 1e6;
    if (seconds <= 120) /* two leases */
        fail_msg("%g s, %lu bytes", seconds, (unsigned long)out.progress.bytes_moved);
    assert_true((double)out.progress.bytes_moved / seconds < 200);
    cluster_expect_equal(&w);
    cluster_free(&w);
}

/* --- Damage ----------------------------------------------------------------------------------- */

static void damaged_entries_are_healed_from_others(void **state)
{
    (void)state;
    uint64_t healed = 0;
    for (uint64_t seed = 0; seed < 100; seed++) {
        struct cluster w;
        cluster_init(&w, seed, 3);
        cluster_random_fill(&w, 150, 60);
        run_ok(&w);
        cluster_expect_equal(&w);
        /* Of different entries: each has a good version somewhere. */
        for (uint64_t i = 0; i < 12; i++)
            cluster_damage(&w, seed % 3, prng_u64(&w.random));
        size_t count = cluster_damaged(&w);
        struct repair_outcome out = run_ok(&w);
        assert_int_equal(cluster_damaged(&w), 0);
        assert_int_equal(out.progress.rows_healed, count);
        healed += count;
        assert_int_equal(out.text[0], 0);
        cluster_expect_equal(&w);
        expect_quiet(&w);
        cluster_free(&w);
    }
    assert_true(healed > 500);
}

static void an_entry_that_all_have_damaged_is_told_and_stays(void **state)
{
    (void)state;
    struct cluster w;
    struct buf ops = {0};
    cluster_init(&w, 1, 3);
    w.track = false;
    for (size_t i = 0; i < 3; i++) {
        cluster_put(&w, i, bytes_str("one"), row_ops(&ops, "c", 5, "v"), true);
        assert_true(cluster_damage(&w, i, 0));
    }
    struct repair_outcome out = run_ok(&w);
    assert_non_null(strstr(out.text, "lost"));
    assert_int_equal(cluster_damaged(&w), 3);
    buf_free(&ops);
    cluster_free(&w);
}

static void leaves_whose_sums_are_wrong_are_checked(void **state)
{
    (void)state;
    for (int full = 0; full < 2; full++) {
        struct cluster w;
        cluster_init(&w, 1, 3);
        cluster_random_fill(&w, 200, 50);
        run_ok(&w);
        w.replicas[1].leaf_wrong = calloc(TREE_LEAVES, 1);
        for (size_t i = 0; i < 20; i++)
            w.replicas[1].leaf_wrong[prng_below(&w.random, TREE_LEAVES)] = 1;
        struct repair_session_options o = cluster_options(&w);
        o.full = full;
        o.incremental = !full;
        struct repair_outcome out = cluster_repair(&w, &o);
        assert_int_equal(out.err, OK);
        assert_int_equal(out.progress.rows_moved, 0);
        assert_true(full ? out.progress.leaves_differed == 0 : out.progress.leaves_differed > 10);
        assert_true(w.replicas[1].checks > 0);
        expect_quiet(&w);
        cluster_free(&w);
    }
}

/* --- Copies ----------------------------------------------------------------------------------- */

static void fill_one(struct cluster *w, uint64_t seed)
{
    cluster_init(w, seed, 2);
    cluster_random_fill(w, 300, 60);
    struct cluster_replica *r = &w->replicas[0];
    cluster_flush(w, 0);
    while (r->count)
        buf_free(&r->parts[--r->count].slice);
    free(r->leaf_valid);
    free(r->leaf);
    r->leaf = NULL;
    r->leaf_valid = NULL;
    w->track = false;
}

static void what_only_the_other_has_is_copied_in_bulk(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 40; seed++) {
        struct cluster w;
        fill_one(&w, seed);
        struct repair_session_options o = cluster_options(&w);
        o.memory_max = seed % 2 ? 64 << 10 : 4 << 20;
        struct repair_outcome out = cluster_repair(&w, &o);
        assert_true(out.progress.rows_moved > 50);
        cluster_expect_equal(&w);
        assert_true(w.replicas[1].asked[ASK_LEAVES] > 0);
        assert_int_equal(w.replicas[1].asked[ASK_ROWS], 0);
        expect_quiet(&w);
        cluster_free(&w);
    }
}

/* Then it is moved entry by entry, all but what is damaged. */
static void a_copy_of_what_is_damaged_goes_by_entries(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 20; seed++) {
        struct cluster w;
        fill_one(&w, seed);
        assert_true(cluster_damage(&w, 1, prng_u64(&w.random)));
        run_ok(&w);
        assert_true(w.replicas[1].asked[ASK_LEAVES] > 0);
        assert_true(w.replicas[1].asked[ASK_ENTRIES] > 0);
        cluster_expect_equal(&w);
        expect_quiet(&w);
        cluster_free(&w);
    }
}

/* There may be more of such ranges than a request has, also when one lane has met damage and others
 * go on. */
static void a_copy_of_many_ranges_goes_on_after_damage(void **state)
{
    (void)state;
    enum { RANGES = 256, LEAVES_OF_RANGE = TREE_LEAVES / RANGES, COMMON = 1500, ALL = 12000 };
    struct repair_range ranges[RANGES];
    struct cluster w;
    struct buf ops = {0};
    char pk[16];
    cluster_init(&w, 1, 2);
    w.track = false;
    for (int i = 0; i < ALL; i++) {
        snprintf(pk, sizeof pk, "p%d", i);
        for (size_t k = i < COMMON ? 0 : 1; k < 2; k++)
            cluster_put(&w, k, bytes_str(pk), row_ops(&ops, "c", 5, "v"), false);
    }
    cluster_flush(&w, 0);
    cluster_flush(&w, 1);
    assert_true(cluster_damage(&w, 1, ALL * 3 / 10)); /* all lanes are under way by then */
    for (uint32_t i = 0; i < RANGES; i++)             /* a leaf lies between two */
        ranges[i] = (struct repair_range){tree_leaf_last(i * LEAVES_OF_RANGE),
                                          tree_leaf_last((i + 1) * LEAVES_OF_RANGE - 1)};
    struct repair_session_options o = cluster_options(&w);
    o.ranges = ranges;
    o.ranges_count = RANGES;
    struct repair_outcome out = cluster_repair(&w, &o);
    if (out.err != OK)
        fail_msg("%s: %s", err_name(out.err), out.text);
    assert_true(w.replicas[1].asked[ASK_LEAVES] > 10);
    assert_true(w.replicas[1].asked[ASK_ENTRIES] > 0);
    assert_true(out.progress.rows_moved > (ALL - COMMON) / 2);
    buf_free(&ops);
    cluster_free(&w);
}

/* --- Hostile participants --------------------------------------------------------------------- */

static uint64_t mangle_kind, mangle_how, mangled;

static void mangle(struct cluster *w, size_t replica, enum repair_ask_kind kind, struct buf *reply)
{
    if (replica != 1 || (uint64_t)kind != mangle_kind || prng_below(&w->random, 3) == 0)
        return;
    mangled++;
    switch (mangle_how) {
    case 0: reply->n = reply->n ? prng_below(&w->random, reply->n) : 0; break;
    case 1: buf_be64(reply, prng_u64(&w->random)); break;
    case 2:
        if (reply->n)
            reply->p[prng_below(&w->random, reply->n)] ^= (uint8_t)(1 << prng_below(&w->random, 8));
        break;
    case 3:
        reply->n = 0;
        for (uint64_t n = prng_below(&w->random, 300); n; n--)
            buf_u8(reply, (uint8_t)prng_u64(&w->random));
        break;
    default: reply->n = 0; break;
    }
}

static void no_answer_is_trusted(void **state)
{
    (void)state;
    uint64_t refused = 0;
    mangled = 0;
    for (uint64_t seed = 0; seed < 300; seed++) {
        struct cluster w;
        if (seed % 11 == ASK_LEAVES)
            fill_one(&w, seed);
        else
            cluster_init(&w, seed, 3);
        cluster_random_fill(&w, 100, 60);
        w.track = false; /* a flipped bit in a value is a value */
        mangle_kind = seed % 11;
        mangle_how = seed / 11 % 5;
        w.mangle = mangle;
        w.now.mono.us += 1;
        struct repair_outcome out = run(&w);
        refused += out.err != OK;
        if (out.err != OK && out.err != ERR_CORRUPT)
            fail_msg("%s: %s", err_name(out.err), out.text);
        if (out.err == ERR_CORRUPT)
            assert_int_equal(out.participant, w.replicas[1].member);
        w.mangle = NULL;
        run_ok(&w);
        cluster_expect_equal(&w);
        cluster_free(&w);
    }
    assert_true(mangled > 500 && refused > 100);
}

/* Distance costs a repair as many round trips as it has steps, not one for each row. */
static void a_thousand_rows_cost_few_round_trips(void **state)
{
    (void)state;
    enum { ROWS = 20000, MISSING = 1000, ROUND_TRIP_US = 300000 };
    struct cluster w;
    cluster_init(&w, 1, 4);
    w.track = false;
    w.far[2] = w.far[3] = true;
    w.far_us = ROUND_TRIP_US / 2;
    w.latency_us_max = 200;
    struct buf ops = {0}, body = {0};
    struct row_builder b;
    row_begin(&b, &body, 1000, (struct liveness){1000, 0, LOCAL_DELETION_NEVER, NULL},
              DELETION_NONE);
    op_put_row(&ops, bytes_str("c"), buf_bytes(&body));
    for (int i = 0; i < ROWS; i++) {
        char pk[16];
        snprintf(pk, sizeof pk, "key%d", i);
        for (size_t r = 0; r < 4; r++)
            if (r != 2 || i % (ROWS / MISSING))
                cluster_fill(&w, r, bytes_str(pk), buf_bytes(&ops));
    }
    cluster_sort(&w);
    buf_free(&ops);
    buf_free(&body);
    int64_t begun = w.now.mono.us;
    struct repair_session_options o = cluster_options(&w);
    o.leaf_entries = 0;
    o.since_us[0] = 1; /* all rows are recent */
    o.memory_max = 16 << 20;
    struct repair_outcome out = cluster_repair(&w, &o);
    assert_int_equal(out.err, OK);
    assert_int_equal(out.progress.rows_moved, MISSING);
    int64_t trips = (w.now.mono.us - begun) / ROUND_TRIP_US;
    printf("1,000 rows, %d ms away: %lld round trips\n", ROUND_TRIP_US / 1000, (long long)trips);
    assert_in_range(trips, 8, 22);
    cluster_expect_equal(&w);
    cluster_free(&w);
}

static size_t most_parts_asked;

static void note_parts(struct cluster *w, size_t replica, const struct repair_ask *ask)
{
    (void)w;
    (void)replica;
    size_t parts = 0;
    for (size_t i = 1; ask->kind == ASK_SUMS && i < ask->bounds_count; i++)
        parts += tree_leaf_last(tree_leaf(ask->bounds[i])).value != ask->bounds[i].value;
    most_parts_asked = parts > most_parts_asked ? parts : most_parts_asked;
}

/* A participant reads every entry of these parts before it answers. */
static void few_parts_of_large_leaves_are_summed_at_once(void **state)
{
    (void)state;
    struct cluster w;
    cluster_init(&w, 1, 3);
    cluster_random_fill(&w, 200, 70);
    struct repair_session_options o = cluster_options(&w);
    o.leaf_entries = 32 * 64 * 1024;
    o.since_us[0] = 0;
    w.on_ask = note_parts;
    (void)cluster_repair(&w, &o);
    cluster_expect_equal(&w);
    assert_in_range(most_parts_asked, 1, 10);
    cluster_free(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(replicas_become_equal_and_a_second_session_moves_nothing),
        cmocka_unit_test(a_handover_names_who_has_met_damage),
        cmocka_unit_test(a_record_that_is_refused_fails_the_session),
        cmocka_unit_test(little_memory_and_large_rows_are_enough),
        cmocka_unit_test(a_participant_that_dies_is_named_and_nothing_is_lost),
        cmocka_unit_test(what_was_moved_before_a_failure_is_not_moved_again),
        cmocka_unit_test(lost_messages_end_a_session_and_the_next_goes_on),
        cmocka_unit_test(leases_of_a_coordinator_that_is_gone_end),
        cmocka_unit_test(sessions_of_one_range_exclude_each_other),
        cmocka_unit_test(a_session_can_be_cancelled_at_any_time),
        cmocka_unit_test(writes_go_on_meanwhile),
        cmocka_unit_test(a_sub_range_touches_just_its_keys),
        cmocka_unit_test(a_tombstone_that_is_not_sent_shows),
        cmocka_unit_test(a_preview_counts_and_moves_nothing),
        cmocka_unit_test(some_replicas_alone_make_no_fact),
        cmocka_unit_test(what_one_has_purged_does_not_come_back),
        cmocka_unit_test(differing_rows_alone_cost_something),
        cmocka_unit_test(few_parts_of_large_leaves_are_summed_at_once),
        cmocka_unit_test(moving_rows_is_throttled_and_leases_live_on),
        cmocka_unit_test(damaged_entries_are_healed_from_others),
        cmocka_unit_test(an_entry_that_all_have_damaged_is_told_and_stays),
        cmocka_unit_test(leaves_whose_sums_are_wrong_are_checked),
        cmocka_unit_test(what_only_the_other_has_is_copied_in_bulk),
        cmocka_unit_test(a_copy_of_what_is_damaged_goes_by_entries),
        cmocka_unit_test(a_copy_of_many_ranges_goes_on_after_damage),
        cmocka_unit_test(no_answer_is_trusted),
        cmocka_unit_test(a_thousand_rows_cost_few_round_trips),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
