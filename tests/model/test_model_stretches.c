/* Reads that leave out dead stretches, against reads of the same store that leave out none.
 *
 * Two partitions are queues, whose rows are deleted in every way or expire. Meanwhile writes and
 * streams go into their past, jobs run, the table changes, and the clock steps back. Half of the
 * seeds have runs. The linker wraps three functions, to plant bugs. */
/* Tiers: quick, and long with sanitizers. */
#include "tests/unit/storage/fixture.h"

#include "storage/horizon.h"
#include "storage/jobs/emptying.h"
#include "storage/stretch_memory.h"
#include "tests/wrap.h"

enum { SEEDS = 4, ROUNDS = 150, QUEUES = 2, PLACES_MAX = 14000, GRACE_S = 2000 };

static enum plant { NO_PLANT, IGNORES_WRITES, IGNORES_STREAMS, IGNORES_CLOCK } plant;

WRAPS(stretch_memory_note_write);
void __wrap_stretch_memory_note_write(struct stretch_memory *m, const struct mutation *w)
{
    if (plant != IGNORES_WRITES)
        __real_stretch_memory_note_write(m, w);
}

WRAPS(stretch_memory_forget);
void __wrap_stretch_memory_forget(struct stretch_memory *m, const struct uuid *table_id,
                                  struct token first, struct token last)
{
    if (plant != IGNORES_STREAMS || first.value != last.value)
        __real_stretch_memory_forget(m, table_id, first, last);
}

WRAPS(stretch_memory_add);
bool __wrap_stretch_memory_add(struct stretch_memory *m, const struct segment_finder *by,
                               const struct dead_segment *s)
{
    struct dead_segment copy = *s;
    copy.dead_s = plant == IGNORES_CLOCK ? 0 : s->dead_s;
    return __real_stretch_memory_add(m, by, &copy);
}

struct world {
    struct node node;
    struct horizons *horizons;
    struct prng random;
    uint64_t seed;
    int64_t now_s, timestamp;
    uint32_t lengths[QUEUES];
    /* NULL, or the first check that has failed. */
    const char *failure;
};

/* These are summed over all seeds. */
static uint64_t answers_with_stretches, reads_stopped;

static const struct bytes queues[QUEUES] = {{(const uint8_t *)"a", 1}, {(const uint8_t *)"b", 1}};

static uint32_t below(struct world *w, uint32_t n)
{
    return (uint32_t)prng_below(&w->random, n);
}

static void expect(struct world *w, bool holds, const char *what)
{
    if (!holds && w->failure == NULL)
        w->failure = what;
}

static const struct table *table_of(const struct world *w)
{
    return node_find(&w->node, "t");
}

/* --- Writes ----------------------------------------------------------------------------------- */

/* The second queue grows downward. */
static struct bytes key_of(struct world *w, uint32_t queue, uint32_t place)
{
    uint8_t *key = arena_array(&w->node.arena, uint8_t, 4);
    store_be32(key, queue ? (1u << 20) - place : place);
    return bytes_of(key, 4);
}

static struct slice slice_of(struct world *w, uint32_t queue, uint32_t from, uint32_t to)
{
    struct bytes a = key_of(w, queue, from), b = key_of(w, queue, to);
    return queue ? (struct slice){b, a} : (struct slice){a, b};
}

enum kind { LIVE, EXPIRING, ROW_DELETED, CELL_DELETED, RANGE_DELETED, KINDS };

static void write_place(struct world *w, uint32_t queue, uint32_t place, enum kind kind,
                        bool is_streamed)
{
    const struct table *t = table_of(w);
    struct deletion d = {++w->timestamp, w->now_s};
    struct cell cell = {.column_id = column_id(t, "v1"),
                        .timestamp = d.timestamp,
                        .local_deletion_s = LOCAL_DELETION_NEVER,
                        .value = bytes_str("job")};
    struct buf body = {0}, ops = {0};
    struct row_builder b;
    if (kind == EXPIRING) {
        cell.flags = CELL_EXPIRING;
        cell.ttl = 20;
        cell.local_deletion_s = w->now_s + cell.ttl;
    } else if (kind == CELL_DELETED) {
        cell.flags = CELL_TOMBSTONE;
        cell.local_deletion_s = w->now_s;
    }
    row_begin(&b, &body, d.timestamp, LIVENESS_NONE, kind == ROW_DELETED ? d : DELETION_NONE);
    if (kind != ROW_DELETED)
        row_put_cell(&b, &cell);
    struct slice range = slice_of(w, queue, place, place + 1 + below(w, 3));
    if (kind == RANGE_DELETED)
        op_put_range_tombstone(&ops, range.lower, range.upper, d);
    else
        op_put_row(&ops, key_of(w, queue, place), buf_bytes(&body));
    check_ok(node_put(&w->node, t, queues[queue], &ops, is_streamed), NULL, "write");
    buf_free(&body);
    buf_free(&ops);
}

static void lengthen(struct world *w, uint32_t queue)
{
    enum kind kind = (enum kind)(1 + below(w, KINDS - 1));
    uint32_t count = below(w, 12) ? below(w, 200) : below(w, 6000);
    for (; count && w->lengths[queue] < PLACES_MAX; count--)
        write_place(w, queue, w->lengths[queue]++, below(w, 3000) ? kind : LIVE, false);
}

static void delete_partition(struct world *w, uint32_t queue)
{
    struct buf ops = {0};
    op_put_partition_deletion(&ops, (struct deletion){w->timestamp - below(w, 3000), w->now_s});
    check_ok(node_write(&w->node, table_of(w), queues[queue], &ops), NULL, "write");
    buf_free(&ops);
}

/* --- Jobs, time and the schema ---------------------------------------------------------------- */

static void pass_time(struct world *w, int64_t seconds)
{
    struct node *n = &w->node;
    w->now_s += seconds;
    n->now = (struct now){{n->now.mono.us + seconds * 1000000}, {w->now_s * 1000000}};
    store_tell_time(n->store, n->now);
}

/* This changes the buckets of all sums. */
static void lengthen_grace(struct world *w)
{
    struct node *n = &w->node;
    struct fail f = {.arena = &n->arena};
    struct schema_property grace = {
        .name = bytes_str("gc_grace_seconds"),
        .text = arena_printf(&n->arena, "%d", table_of(w)->options.gc_grace_seconds + 1000)};
    struct schema_change change = {0};
    check_ok(schema_alter_table_options(n->schema, table_of(w),
                                        &(struct schema_properties){&grace, 1}, n->now.wall,
                                        &change, &f),
             &f, "alter");
    node_use_schema(n, change.schema);
}

/* The cells that the column has had so far are hidden. */
static void replace_column(struct world *w)
{
    struct node *n = &w->node;
    struct fail f = {.arena = &n->arena};
    struct schema_column_def column = {bytes_str("v1"), type_native(TYPE_BLOB), false};
    struct schema_change dropped = {0}, added = {0};
    check_ok(schema_drop_columns(n->schema, table_of(w), &column.name, 1, false, w->timestamp,
                                 &dropped, &f),
             &f, "drop");
    const struct table *t = schema_table_by_id(dropped.schema, &table_of(w)->id);
    check_ok(schema_add_columns(dropped.schema, t, &column, 1, false, &added, &f), &f, "add");
    schema_unref(dropped.schema);
    node_use_schema(n, added.schema);
}

static void give_up_all_ranges(struct world *w)
{
    struct fail f = {.arena = &w->node.arena};
    struct token_map tokens = {0};
    token_map_set(&tokens, bytes_str("ks"), token_set_of(TOKEN_MIN, TOKEN_MAX));
    node_flush(&w->node);
    node_sweep(&w->node);
    struct emptying *e = emptying_new(w->node.store);
    for (bool done = false; !done;) {
        assert_true(emptying_begin(e, &tokens));
        check_ok(emptying_step(e, 10000, &done, &f), &f, "emptying");
        check_ok(emptying_end(e), NULL, "end");
    }
    emptying_free(e);
    token_map_free(&tokens);
}

static void change_something(struct world *w, uint32_t queue)
{
    uint32_t draw = below(w, 100), place = below(w, w->lengths[queue] + 1);
    if (draw < 35) {
        lengthen(w, queue);
    } else if (draw < 55) {
        write_place(w, queue, place, (enum kind)below(w, KINDS), false);
    } else if (draw < 65) {
        write_place(w, queue, place, (enum kind)below(w, KINDS), true);
        node_flush(&w->node);
    } else if (draw < 85) {
        pass_time(w, below(w, 4) ? below(w, 30) : below(w, GRACE_S));
    } else if (draw < 90) {
        node_flush(&w->node);
    } else if (draw < 95) {
        node_flush(&w->node);
        node_sweep(&w->node);
        node_purge(&w->node);
    } else if (draw < 97) {
        delete_partition(w, queue);
    } else if (draw < 98) {
        replace_column(w);
    } else if (draw < 99) {
        lengthen_grace(w);
    } else {
        give_up_all_ranges(w);
    }
}

/* --- Reads ------------------------------------------------------------------------------------ */

struct chunk {
    struct buf result;
    struct bytes stretches;
    struct read_position end;
    bool more;
};

static void read_chunk(struct world *w, const struct read_command *cmd, struct read_budget budget,
                       struct chunk *c)
{
    uint64_t seq;
    err_t err;
    budget.stretch.list_out = &c->stretches;
    c->result.n = c->stretches.n = 0;
    for (int calls = 0; (err = store_read(w->node.store, cmd, &c->end, &budget, &w->node.arena,
                                          &c->result, &c->more, &seq)) == ERR_BUSY;
         calls++, reads_stopped++)
        assert_in_range(calls, 0, 10);
    check_ok(err, NULL, "read");
}

static struct replica_answer answer_of(const struct chunk *c)
{
    return (struct replica_answer){buf_bytes(&c->result), c->more, c->end};
}

static void expect_same_rows(struct world *w, const struct read_command *cmd,
                             const struct read_position *start, const struct chunk chunks[2])
{
    struct resolution seen[2] = {0};
    for (int i = 0; i < 2; i++) {
        struct replica_answer a = answer_of(&chunks[i]);
        check_ok(result_resolve(cmd, start, &a, 1, &seen[i]), NULL, "resolve");
    }
    expect(w, bytes_equal(buf_bytes(&seen[0].live), buf_bytes(&seen[1].live)), "the rows differ");
    buf_free(&seen[0].live);
    buf_free(&seen[1].live);
}

static void expect_same_atoms(struct world *w, const struct read_command *cmd, int64_t horizon_s,
                              const struct chunk chunks[2])
{
    struct replica_answer answers[] = {answer_of(&chunks[0]), answer_of(&chunks[1])};
    struct bytes lists[] = {chunks[0].stretches, chunks[1].stretches};
    struct buf rests[2] = {0};
    uint8_t digests[2][DIGEST_BYTES], of_rests[2][DIGEST_BYTES];
    bool agree;
    check_ok(stretches_compare(cmd, answers, lists, 2, horizon_s, rests, &agree), NULL, "compare");
    for (int i = 0; i < 2; i++) {
        check_ok(stretches_validate(lists[i]), NULL, "list");
        check_ok(stretch_digest(cmd, answers[i].result, lists[i],
                                chunks[i].more ? &chunks[i].end : NULL, horizon_s, digests[i]),
                 NULL, "digest");
        check_ok(read_digest(cmd, buf_bytes(&rests[i]), NULL, horizon_s, of_rests[i]), NULL,
                 "rest");
        buf_free(&rests[i]);
    }
    expect(w, agree, "the sums differ");
    expect(w, memcmp(digests[0], digests[1], DIGEST_BYTES) == 0, "the digests differ");
    expect(w, memcmp(of_rests[0], of_rests[1], DIGEST_BYTES) == 0, "the other atoms differ");
    answers_with_stretches += lists[0].n > 0;
}

/* Reads a few chunks in both ways. A read whose clock is behind is compared by its rows only, as
 * the store may have purged what that read still counts. */
static void check_read(struct world *w, uint32_t queue)
{
    uint32_t from = below(w, w->lengths[queue] + 1);
    struct slice slice = below(w, 4) ? slice_all : slice_of(w, queue, from, from + below(w, 5000));
    int64_t behind_s = below(w, 6) ? 0 : below(w, 60);
    struct read_command cmd =
        read_command_of_partition(table_of(w), &queues[queue], w->now_s - behind_s);
    cmd.slices = &slice;
    cmd.reversed = below(w, 8) ? queue : !queue;
    cmd.with_tombstones = below(w, 3);
    cmd.partition_limit = below(w, 5) ? 0 : 1 + below(w, 5);
    struct read_budget plain = {
        .rows_max = 1 + below(w, 20),
        .bytes_max = 1 << 20,
        .scanned_max = 1 << 20,
        .horizon_s = horizon_at(w->horizons, cmd.table, token_of_key(queues[queue]), cmd.now_s)};
    struct read_budget skipping = plain;
    skipping.stretch.level = (uint8_t)(below(w, 5) ? STRETCH_FIRST : 2 + below(w, 6));
    if (skipping.stretch.level > STRETCH_FIRST && below(w, 2))
        skipping.stretch.bound = key_of(w, queue, from);
    struct chunk chunks[2] = {0};
    for (int i = 0; i < 3 && (i == 0 || chunks[1].more); i++) {
        struct read_position start = chunks[0].end = chunks[1].end;
        read_chunk(w, &cmd, skipping, &chunks[0]);
        read_chunk(w, &cmd, plain, &chunks[1]);
        expect_same_rows(w, &cmd, &start, chunks);
        if (cmd.with_tombstones && behind_s == 0)
            expect_same_atoms(w, &cmd, plain.horizon_s, chunks);
    }
    buf_free(&chunks[0].result);
    buf_free(&chunks[1].result);
}

/* --- The tests -------------------------------------------------------------------------------- */

static void start(struct world *w, uint64_t seed)
{
    *w = (struct world){.seed = seed, .horizons = horizons_new(), .timestamp = 1000000};
    struct form form = FORM_BLOCKS;
    form.piece_bytes = seed % 2 ? 200 : 0;
    prng_init(&w->random, seed);
    node_init_as(&w->node, 64 << 20, form);
    node_table(&w->node, "t", "gc_grace_seconds", "2000");
    if (seed % 4 >= 2)
        node_allow_runs(&w->node, RUNS_ALWAYS);
    store_set_horizons(w->node.store, w->horizons);
    w->now_s = wall_s(w->node.now.wall);
}

/* Returns NULL, or the check that has failed. */
static const char *finish(struct world *w)
{
    node_free(&w->node);
    horizons_free(w->horizons);
    return w->failure;
}

static const char *run(uint64_t seed)
{
    struct world w;
    start(&w, seed);
    for (int round = 0; round < ROUNDS && w.failure == NULL; round++) {
        uint32_t queue = below(&w, QUEUES);
        change_something(&w, queue);
        check_read(&w, queue);
        check_read(&w, queue);
    }
    return finish(&w);
}

static void test_reads_agree(void **state)
{
    (void)state;
    uint64_t seeds = getenv("SEEDS") ? strtoull(getenv("SEEDS"), NULL, 10) : SEEDS;
    for (uint64_t seed = 1; seed <= seeds; seed++) {
        const char *failure = run(seed);
        if (failure)
            fail_msg("seed %d: %s", (int)seed, failure);
    }
    assert_true(answers_with_stretches > 30 * seeds);
    assert_true(reads_stopped > 0);
}

static void test_planted_bugs_are_found(void **state)
{
    (void)state;
    for (plant = IGNORES_WRITES; plant <= IGNORES_CLOCK; plant++) {
        const char *failure = NULL;
        for (uint64_t seed = 1; seed <= SEEDS && failure == NULL; seed++)
            failure = run(seed);
        assert_non_null(failure);
    }
    plant = NO_PLANT;
}

/* Returns how many entries a read of the first row looks at. */
static uint64_t cost_at_level(struct world *w, uint32_t queue, bool with_tombstones, uint8_t level)
{
    struct read_command cmd = read_command_of_partition(table_of(w), &queues[queue], w->now_s);
    struct read_budget budget = {.rows_max = 1,
                                 .bytes_max = 1 << 20,
                                 .scanned_max = 1 << 15,
                                 .horizon_s = INT64_MIN,
                                 .stretch.level = level};
    struct chunk c = {0};
    uint64_t before = store_entries_read(w->node.store);
    cmd.reversed = queue;
    cmd.with_tombstones = with_tombstones;
    read_chunk(w, &cmd, budget, &c);
    buf_free(&c.result);
    return store_entries_read(w->node.store) - before;
}

static uint64_t cost_of_head(struct world *w, uint32_t queue, bool with_tombstones)
{
    return cost_at_level(w, queue, with_tombstones, STRETCH_FIRST);
}

static void test_what_was_sent_after_a_mismatch_is_summed_up_again(void **state)
{
    (void)state;
    struct world w;
    start(&w, 1);
    for (uint32_t queue = 0; queue < QUEUES; queue++) {
        for (uint32_t place = 0; place <= 3000; place++)
            write_place(&w, queue, place, place < 3000 ? ROW_DELETED : LIVE, false);
        cost_of_head(&w, queue, true);
        assert_in_range(cost_of_head(&w, queue, true), 0, 200);
        assert_in_range(cost_at_level(&w, queue, true, STRETCH_FIRST + 1), 200, 3000);
        assert_in_range(cost_of_head(&w, queue, true), 200, 4000);
        assert_in_range(cost_at_level(&w, queue, true, STRETCH_LAST), 6000, 7000);
        assert_in_range(cost_of_head(&w, queue, true), 6000, 10000);
        assert_in_range(cost_of_head(&w, queue, true), 0, 200);
    }
    finish(&w);
}

/* The queue moves, and now and then a row of its past is written and deleted again. That costs one
 * segment, and leaves no gap behind. */
static void test_a_moving_queue_stays_cheap(void **state)
{
    (void)state;
    for (uint32_t queue = 0; queue < QUEUES; queue++) {
        struct world w;
        start(&w, 1);
        for (uint32_t place = 0; place < 9000; place++) {
            write_place(&w, queue, place, ROW_DELETED, false);
            if (place % 500 == 499) {
                uint32_t past = below(&w, place);
                write_place(&w, queue, past, LIVE, false);
                cost_of_head(&w, queue, true);
                write_place(&w, queue, past, ROW_DELETED, false);
                assert_in_range(cost_of_head(&w, queue, true), 0, 6 * DEAD_SEGMENT_ROWS_MAX);
            }
            if (place % 7 == 0)
                assert_in_range(cost_of_head(&w, queue, place % 2), 0, 600);
        }
        finish(&w);
    }
}

/* The deletions are in the memtable, so the rows that they cover are still there. */
static void test_batches_that_were_deleted_as_ranges_are_cheap(void **state)
{
    (void)state;
    enum { BATCHES = 200, BATCH_ROWS = 50, ROWS = BATCHES * BATCH_ROWS };
    for (uint32_t queue = 0; queue < QUEUES; queue++) {
        struct world w;
        struct buf ops = {0};
        start(&w, 1);
        for (uint32_t place = 1; place <= ROWS + 1; place++)
            write_place(&w, queue, place, LIVE, false);
        node_flush(&w.node);
        for (uint32_t from = 1 - queue; from < ROWS; from += BATCH_ROWS) {
            struct slice batch = slice_of(&w, queue, from, from + BATCH_ROWS);
            ops.n = 0;
            op_put_range_tombstone(&ops, batch.lower, batch.upper,
                                   (struct deletion){++w.timestamp, w.now_s});
            check_ok(node_write(&w.node, table_of(&w), queues[queue], &ops), NULL, "write");
        }
        buf_free(&ops);
        cost_of_head(&w, queue, true); /* finds the stretch of the tombstones */
        cost_of_head(&w, queue, true); /* adds the rows of the last batches */
        assert_in_range(cost_of_head(&w, queue, true), 0, 200);
        assert_in_range(cost_of_head(&w, queue, false), 0, 200);
        finish(&w);
    }
}

/* Many partitions, and one that is larger than the whole memory. */
static void test_the_memory_is_bounded(void **state)
{
    (void)state;
    enum { KEY_BYTES = 1000 };
    struct world w;
    struct stretch_memory m = {0};
    uint8_t keys[2][KEY_BYTES] = {{0}};
    struct dead_segment s = {.span = {{keys[0], KEY_BYTES}, {keys[1], KEY_BYTES}},
                             .high_s = INT64_MAX,
                             .gone_s = INT64_MAX,
                             .rows = DEAD_SEGMENT_ROWS_MAX};
    start(&w, 1);
    struct segment_finder by = {.table = table_of(&w), .span = slice_all};
    for (uint32_t i = 0; i < 20000; i++) {
        store_be32(keys[0], i);
        store_be32(keys[1], i + 1);
        by.pk = i < 10000 ? bytes_of(keys[0], 4) : queues[0];
        assert_true(stretch_memory_add(&m, &by, &s) || (m.count == 1 && i > 13000));
        assert_in_range(m.bytes, 1, STRETCH_MEMORY_BYTES_MAX + STRETCH_MEMORY_BYTES_MAX / 4);
    }
    stretch_memory_clear(&m);
    assert_int_equal(m.bytes, 0);
    finish(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_reads_agree),
        cmocka_unit_test(test_planted_bugs_are_found),
        cmocka_unit_test(test_a_moving_queue_stays_cheap),
        cmocka_unit_test(test_what_was_sent_after_a_mismatch_is_summed_up_again),
        cmocka_unit_test(test_batches_that_were_deleted_as_ranges_are_cheap),
        cmocka_unit_test(test_the_memory_is_bounded)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
