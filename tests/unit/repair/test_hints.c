/* Delivering hints: against a store of hints in which things go wrong by lot; and the rows of hints
 * and batches. */
#include "repair/hints.h"

#include "cql/base/prng.h"
#include "cql/types/value.h"
#include "repair/local.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

/* --- The machine ------------------------------------------------------------------------------ */

enum { HINTS = 300 };

static const struct hints_options options = {
    .batch_count = 16, .batch_bytes = 2000, .backoff_us_min = 500000, .backoff_us_max = 4000000};

/* A batch on its way, which comes back after a round trip. */
struct travelling {
    struct hints_batch batch;
    uint32_t which[HINTS_BATCH_MAX];
    int64_t back_us;
    bool used;
};

struct model {
    struct prng random;
    struct now now;
    struct hints_delivery d;
    struct {
        uint8_t key[2];
        size_t bytes;
        bool applied, useless, removed;
    } hints[HINTS];
    struct travelling on_way[HINTS_WINDOW_MAX];
    uint32_t next, again; /* the next one to be read; where it goes on after a failure */
    int64_t round_trip_us, bytes_per_s;
    struct hints_pace pace;
    uint64_t bytes_sent;
    uint32_t most_on_way;
};

static void model_init(struct model *m, uint64_t seed)
{
    *m = (struct model){.now = {{1}, {1700000000ll * 1000000}}, .again = HINTS};
    prng_init(&m->random, seed);
    hints_pace_join(&m->pace, 2);
    for (uint32_t i = 0; i < HINTS; i++) {
        store_be16(m->hints[i].key, (uint16_t)i);
        m->hints[i].bytes = 1 + prng_below(&m->random, i % 50 == 7 ? 5000 : 400);
        m->hints[i].useless = prng_below(&m->random, 10) == 0;
    }
}

static bool send_batch(struct model *m)
{
    struct travelling *t = m->on_way;
    while (t->used)
        t++;
    t->batch = (struct hints_batch){0};
    for (; m->next < HINTS && hints_fits(&t->batch, &options, m->hints[m->next].bytes); m->next++) {
        if (m->hints[m->next].removed)
            continue;
        uint32_t slot = hints_add(&t->batch, bytes_of(m->hints[m->next].key, 2), 1000 + m->next,
                                  m->hints[m->next].bytes);
        t->which[slot] = m->next;
    }
    if (t->batch.count == 0)
        return false;
    assert_true(t->batch.count <= options.batch_count);
    assert_true(t->batch.count == 1 || t->batch.bytes <= options.batch_bytes);
    m->bytes_sent += t->batch.bytes;
    t->used = true;
    t->back_us = m->now.mono.us + m->round_trip_us;
    hints_sent(&m->d, hints_pace_take(&m->pace, 2, m->now, t->batch.bytes, m->bytes_per_s, 2));
    if (m->d.on_way > m->most_on_way)
        m->most_on_way = m->d.on_way;
    return true;
}

/* Answers come in any order. */
static void answer_batch(struct model *m, struct travelling *t, uint32_t failures_percent)
{
    uint32_t order[HINTS_BATCH_MAX];
    for (uint32_t i = 0; i < t->batch.count; i++) {
        uint32_t k = (uint32_t)prng_below(&m->random, i + 1);
        order[i] = order[k];
        order[k] = i;
    }
    for (uint32_t i = 0; i < t->batch.count; i++) {
        assert_false(hints_all_answered(&t->batch));
        uint32_t which = t->which[order[i]];
        enum hint_outcome outcome = HINT_DELIVERED;
        if (m->hints[which].useless)
            outcome = HINT_DROPPED;
        else if (prng_below(&m->random, 100) < failures_percent)
            outcome = HINT_FAILED;
        m->hints[which].applied |= outcome == HINT_DELIVERED;
        hints_answer(&m->d, &t->batch, order[i], outcome);
    }
    int64_t timestamp;
    uint32_t good = hints_end(&m->d, &options, m->now, &t->batch, &timestamp);
    for (uint32_t i = 0; i < good; i++) {
        uint32_t which = t->which[i];
        assert_true(m->hints[which].applied || m->hints[which].useless);
        assert_true(1000 + which <= timestamp);
        m->hints[which].removed = true;
    }
    if (good < t->batch.count && t->which[good] < m->again)
        m->again = t->which[good];
    t->used = false;
    if (m->d.on_way == 0 && m->again < HINTS) {
        m->next = m->again;
        m->again = HINTS;
    }
}

/* Until all are delivered; returns how long it took. */
static int64_t run(struct model *m, uint32_t failures_percent)
{
    int64_t start = m->now.mono.us;
    while (m->next < HINTS || m->d.on_way) {
        for (struct travelling *t = m->on_way; t < m->on_way + HINTS_WINDOW_MAX; t++)
            if (t->used && t->back_us <= m->now.mono.us)
                answer_batch(m, t, failures_percent);
        while (hints_may_read(&m->d, m->now) && send_batch(m))
            ;
        int64_t next = m->d.due.us > m->now.mono.us ? m->d.due.us : INT64_MAX;
        for (const struct travelling *t = m->on_way; t < m->on_way + HINTS_WINDOW_MAX; t++)
            if (t->used && t->back_us < next)
                next = t->back_us;
        m->now.mono.us = next < INT64_MAX && next > m->now.mono.us ? next : m->now.mono.us + 1000;
        assert_true(m->now.mono.us < start + 4000ll * 1000000);
    }
    for (uint32_t i = 0; i < HINTS; i++) {
        assert_true(m->hints[i].removed);
        assert_true(m->hints[i].applied || m->hints[i].useless);
    }
    return m->now.mono.us - start;
}

static void test_delivery(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 200; seed++) {
        struct model *m = test_malloc(sizeof *m);
        model_init(m, seed);
        m->bytes_per_s = 100000;
        m->round_trip_us = (int64_t)prng_below(&m->random, 300000);
        uint32_t failures = seed % 3 == 0 ? 0 : seed % 3 == 1 ? 5 : 60;
        int64_t took = run(m, failures);
        int64_t least = (int64_t)m->bytes_sent * 1000000 / m->bytes_per_s;
        assert_true(took > least - 100000);
        if (failures == 0)
            assert_true(took < least + HINTS * 1000 + 8 * m->round_trip_us);
        test_free(m);
    }
}

/* The number on the way doubles in a round trip: distance costs a few of them, whatever there is to
 * be delivered. */
static void test_distance(void **state)
{
    (void)state;
    struct model *m = test_malloc(sizeof *m);
    model_init(m, 1);
    m->round_trip_us = 300000;
    int64_t took = run(m, 0);
    assert_true(m->most_on_way > 8 && m->most_on_way <= HINTS_WINDOW_MAX);
    assert_true(took <= 7 * m->round_trip_us);
    test_free(m);
}

/* Shards share what a node may get, so does everybody who is alive and needs nothing himself. */
static void test_pace(void **state)
{
    (void)state;
    static const struct {
        uint32_t live, nodes, shards;
        int64_t rate;
    } cases[] = {{2, 1, 1, 1000000}, {2, 1, 16, 1000000}, {6, 3, 4, 333333}, {100, 1, 2, 10101}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        static struct hints_pace pace;
        pace = (struct hints_pace){0};
        struct mono_us due[16] = {{0}};
        uint64_t sent = 0, by_first = 0;
        for (uint32_t n = 0; n < cases[i].nodes; n++)
            for (uint32_t k = 0; k < cases[i].shards; k++)
                hints_pace_join(&pace, (uint16_t)(7 + n));
        for (struct now now = {{1}, {0}}; now.mono.us < 20000000; now.mono.us += 1000)
            for (uint32_t k = 0; k < cases[i].shards; k++) {
                if (due[k].us > now.mono.us)
                    continue;
                due[k] = hints_pace_take(&pace, 7, now, 2000, 1000000, cases[i].live);
                sent += 2000;
                by_first += k == 0 ? 2000 : 0;
            }
        assert_in_range(sent, cases[i].rate * 19, cases[i].rate * 21 + 2000 * cases[i].shards);
        assert_in_range(by_first, sent / cases[i].shards * 8 / 10,
                        sent / cases[i].shards * 12 / 10 + 2000);
        for (uint32_t n = 0; n < cases[i].nodes; n++)
            for (uint32_t k = 0; k < cases[i].shards; k++)
                hints_pace_leave(&pace, (uint16_t)(7 + n));
        assert_int_equal(pace.nodes, 0);
    }
}

/* The first failure decides; the pause doubles up to its maximum and begins anew after a
 * success. */
static void test_back_off(void **state)
{
    (void)state;
    struct hints_delivery d = {0};
    struct now now = {{1000}, {0}};
    static const int64_t pauses[] = {500000, 1000000, 2000000, 4000000, 4000000};
    int64_t timestamp;
    for (size_t i = 0; i < sizeof pauses / sizeof *pauses; i++) {
        struct hints_batch b = {0};
        hints_add(&b, bytes_str("a"), 1, 10);
        hints_add(&b, bytes_str("b"), 2, 10);
        hints_sent(&d, now.mono);
        hints_answer(&d, &b, 1, HINT_DELIVERED);
        hints_answer(&d, &b, 0, HINT_FAILED);
        assert_int_equal(hints_end(&d, &options, now, &b, &timestamp), 0);
        now.mono.us += pauses[i] - 1;
        assert_false(hints_may_read(&d, now));
        now.mono.us += 1;
        assert_true(hints_may_read(&d, now));
    }
    struct hints_batch b = {0};
    hints_add(&b, bytes_str("a"), 5, 10);
    hints_add(&b, bytes_str("b"), 3, 10);
    hints_add(&b, bytes_str("c"), 9, 10);
    hints_sent(&d, now.mono);
    hints_answer(&d, &b, 0, HINT_DELIVERED);
    hints_answer(&d, &b, 1, HINT_DROPPED);
    hints_answer(&d, &b, 2, HINT_FAILED);
    assert_int_equal(hints_end(&d, &options, now, &b, &timestamp), 2);
    assert_int_equal(timestamp, 5);
}

static void test_outcomes(void **state)
{
    (void)state;
    assert_int_equal(hint_outcome_of(OK), HINT_DELIVERED);
    assert_int_equal(hint_outcome_of(ERR_STALE), HINT_PUT_OFF);
    static const err_t dropped[] = {ERR_NOT_FOUND, ERR_INVALID, ERR_CORRUPT};
    for (size_t i = 0; i < sizeof dropped / sizeof *dropped; i++)
        assert_int_equal(hint_outcome_of(dropped[i]), HINT_DROPPED);
    static const err_t failed[] = {ERR_TIMED_OUT, ERR_LOST,        ERR_OVERLOADED,
                                   ERR_DISK_FULL, ERR_STALE_EPOCH, ERR_IO};
    for (size_t i = 0; i < sizeof failed / sizeof *failed; i++)
        assert_int_equal(hint_outcome_of(failed[i]), HINT_FAILED);
}

/* --- Rows ------------------------------------------------------------------------------------- */

static struct bytes a_mutation(struct arena *a, const struct table *t, const char *key,
                               struct wall_us created)
{
    struct buf b = buf_in(a);
    mutation_begin(&b, t, created, arena_dup(a, bytes_str(key)));
    return buf_bytes(&b);
}

static struct op the_op(struct bytes bytes, struct mutation *m)
{
    assert_int_equal(mutation_validate(bytes), OK);
    assert_int_equal(mutation_decode(bytes, m), OK);
    struct cur ops = cur_of(m->ops);
    struct op op, end;
    assert_int_equal(op_next(&ops, &op), OK);
    assert_int_equal(op_next(&ops, &end), OK);
    assert_int_equal(end.kind, OP_END);
    return op;
}

static void test_hint_rows(void **state)
{
    (void)state;
    struct arena a;
    arena_init(&a, 0);
    struct schema *s = schema_initial();
    const struct table *hints = local_hints_table(s);
    struct wall_us now = {1700000000ll * 1000000};
    struct bytes inner = a_mutation(&a, hints, "0123456789abcdef", now);
    struct uuid target = {{7, 7}};
    struct bytes keys[3];
    for (int i = 0; i < 3; i++) {
        uint8_t id[16];
        uuid_of_ticks(0x1EE00000000000 + i, 0x8000010000000000, id);
        struct buf b = buf_in(&a);
        hint_put(&b, hints,
                 &(struct hint){
                     .target = target, .id = id, .mutation = inner, .created = now, .ttl_s = 100},
                 &a);
        struct mutation m;
        struct op op = the_op(buf_bytes(&b), &m);
        assert_int_equal(op.kind, OP_ROW);
        assert_memory_equal(m.pk.p, target.b, 16);
        struct bytes mutation;
        int64_t timestamp;
        assert_int_equal(hint_of_row(hints, op.body, &mutation, &timestamp), OK);
        assert_true(bytes_equal(mutation, inner));
        assert_int_equal(timestamp, now.us);
        keys[i] = arena_dup(&a, op.ck);
        if (i)
            assert_true(bytes_compare(keys[i - 1], keys[i]) < 0);
        struct row row;
        struct cell cell;
        assert_int_equal(row_decode(op.body, &row), OK);
        struct cell_iter it = row_cells(&row);
        assert_true(cell_next(&it, &cell));
        assert_true(cell_is_live(&cell, wall_s(now) + 99));
        assert_false(cell_is_live(&cell, wall_s(now) + 100));
    }
    struct buf b = buf_in(&a);
    hint_put_removal(&b, hints, &target, keys[0], keys[1], now.us, now, &a);
    struct mutation m;
    struct op op = the_op(buf_bytes(&b), &m);
    assert_int_equal(op.kind, OP_RANGE_TOMBSTONE);
    for (int i = 0; i < 3; i++)
        assert_int_equal(
            bytes_compare(op.lower, keys[i]) <= 0 && bytes_compare(keys[i], op.upper) < 0, i < 2);
    struct bytes nothing;
    int64_t timestamp;
    assert_int_equal(hint_of_row(hints, bytes_str("\xff\xff"), &nothing, &timestamp), ERR_CORRUPT);
    schema_unref(s);
    arena_free(&a);
}

static void test_batch_rows(void **state)
{
    (void)state;
    struct arena a;
    arena_init(&a, 0);
    struct schema *s = schema_initial();
    const struct table *batches = local_batches_table(s), *hints = local_hints_table(s);
    struct wall_us now = {1700000000ll * 1000000 + 123456};
    enum { COUNT = 300 };
    struct bytes mutations[COUNT];
    for (int i = 0; i < COUNT; i++)
        mutations[i] = a_mutation(&a, hints, arena_cstr(&a, arena_printf(&a, "key%d", i)), now);
    uint8_t id[16];
    uuid_of_ticks(now.us * 10 + 0x01B21DD213814000, 0x8000010000000000, id);
    assert_int_equal(local_id_time(id).us, now.us);
    struct buf b = buf_in(&a), removal = buf_in(&a);
    batch_put(&b, batches, id, mutations, COUNT, now, &a);
    struct mutation m;
    struct op op = the_op(buf_bytes(&b), &m);
    struct buf list = buf_in(&a);
    assert_int_equal(batch_of_row(batches, op.body, &list), OK);
    assert_int_equal(list.n, COUNT * sizeof(struct bytes));
    for (int i = 0; i < COUNT; i++) {
        struct bytes got;
        memcpy(&got, list.p + (size_t)i * sizeof got, sizeof got);
        assert_true(bytes_equal(got, mutations[i]));
    }
    batch_put_removal(&removal, batches, id,
                      (struct wall_us){1}); /* by a clock that is far behind */
    struct row row;
    assert_int_equal(row_decode(op.body, &row), OK);
    op = the_op(buf_bytes(&removal), &m);
    assert_int_equal(op.kind, OP_PARTITION_DELETION);
    assert_true(op.deletion.timestamp >= row.base_timestamp);
    /* A damaged mutation in it spoils the batch: all or nothing. */
    uint8_t *broken = (uint8_t *)(uintptr_t)mutations[5].p;
    broken[0] = 99;
    b.n = 0;
    batch_put(&b, batches, id, mutations, COUNT, now, &a);
    list.n = 0;
    assert_int_equal(batch_of_row(batches, the_op(buf_bytes(&b), &m).body, &list), ERR_CORRUPT);
    schema_unref(s);
    arena_free(&a);
}

/* So whoever leaves can give each hint away as a batch, whatever the limit of a mutation. */
static void test_a_hint_fits_into_a_batch(void **state)
{
    (void)state;
    struct arena a;
    arena_init(&a, 0);
    struct schema *s = schema_initial();
    struct wall_us now = {1700000000ll * 1000000 + 123456};
    struct bytes m = a_mutation(&a, local_hints_table(s), "key", now);
    uint8_t id[16];
    uuid_of_ticks(now.us * 10 + 0x01B21DD213814000, 0x8000010000000000, id);
    struct buf hint = buf_in(&a), batch = buf_in(&a);
    hint_put(&hint, local_hints_table(s),
             &(struct hint){.id = id, .mutation = m, .created = now, .ttl_s = 1}, &a);
    batch_put(&batch, local_batches_table(s), id, &m, 1, now, &a);
    assert_true(batch.n <= hint.n);
    schema_unref(s);
    arena_free(&a);
}

static void test_useless(void **state)
{
    (void)state;
    struct arena a;
    arena_init(&a, 0);
    struct schema *s = schema_initial();
    const struct table *t = schema_table(s, bytes_str("system_traces"), bytes_str("sessions"));
    struct table lasting = *t, newer = *t, unknown = *t;
    int64_t grace = t->options.gc_grace_seconds;
    newer.incarnation++;
    unknown.id.b[3] ^= 1;
    struct wall_us then = {1700000000ll * 1000000};
    struct bytes m = a_mutation(&a, &lasting, "k", then);
    assert_false(hint_is_useless(s, m, (struct wall_us){then.us + grace * 1000000}));
    assert_true(hint_is_useless(s, m, (struct wall_us){then.us + grace * 1000000 + 1}));
    assert_false(hint_is_useless(s, a_mutation(&a, &newer, "k", then), then)); /* we are behind */
    assert_true(hint_is_useless(s, a_mutation(&a, &unknown, "k", then), then));
    assert_true(hint_is_useless(s, bytes_str("garbage"), then));
    schema_unref(s);
    arena_free(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_delivery),   cmocka_unit_test(test_distance),
        cmocka_unit_test(test_pace),       cmocka_unit_test(test_back_off),
        cmocka_unit_test(test_outcomes),   cmocka_unit_test(test_hint_rows),
        cmocka_unit_test(test_batch_rows), cmocka_unit_test(test_a_hint_fits_into_a_batch),
        cmocka_unit_test(test_useless),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
