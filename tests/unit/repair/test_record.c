/* Facts of repairs as rows: random facts, written into a memtable as a shard's store would, and
 * read back; against what each token was told. */
#include "repair/record.h"

#include "cql/base/prng.h"
#include "storage/memory/memtable.h"
#include "storage/store.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

enum { TOKENS = 16, TABLES = 2 };

struct world {
    struct schema *schema;
    const struct table *records;
    struct table *tables[TABLES]; /* of the schema, taken for replicated */
    struct keyspace replicated;
    struct memtable *memtable;
    struct repair_records *r;
    struct wall_us now;
    struct prng random;
    int64_t frozen[TABLES][TOKENS + 1];
};

static void world_init(struct world *w, uint64_t seed)
{
    *w = (struct world){.schema = schema_initial(), .now = {1700000000ll * 1000000}};
    prng_init(&w->random, seed);
    w->records = repair_records_table(w->schema);
    assert_non_null(w->records);
    assert_true(w->records->kind == TABLE_KIND_LOCAL && w->records->is_hidden &&
                table_is_local(w->records));
    w->replicated.replication = (struct replication){.class = REPLICATION_SIMPLE, .factor = 3};
    const char *names[] = {"roles", "role_members"};
    for (int i = 0; i < TABLES; i++) {
        w->tables[i] = schema_table(w->schema, bytes_str("system_auth"), bytes_str(names[i]));
        w->tables[i]->options.gc_grace_seconds = 0;
        w->tables[i]->options.tombstone_gc = (struct tombstone_gc){TOMBSTONE_GC_REPAIR, 0, 0};
        for (int k = 0; k <= TOKENS; k++)
            w->frozen[i][k] = INT64_MIN;
    }
    w->memtable = memtable_new();
    w->r = repair_records_new();
}

static void world_free(struct world *w)
{
    repair_records_free(w->r);
    memtable_free(w->memtable);
    schema_unref(w->schema);
}

static void apply(struct world *w, const struct buf *mutation)
{
    struct mutation m;
    if (mutation->n == 0)
        return;
    assert_int_equal(mutation_validate(buf_bytes(mutation)), OK);
    assert_int_equal(mutation_decode(buf_bytes(mutation), &m), OK);
    assert_int_equal(memtable_apply(w->memtable, w->records, &m, 1), OK);
}

static void put(struct world *w, int table, int64_t after, int64_t to, int64_t frozen_s)
{
    struct buf mutation = {0};
    struct repair_fact f = {.table_id = w->tables[table]->id,
                            .incarnation = w->tables[table]->incarnation,
                            .after = {after},
                            .to = {to},
                            .frozen_s = frozen_s,
                            .finished_s = frozen_s + 5,
                            .session = {{9}}};
    if (prng_below(&w->random, 3))
        w->now.us += 1000;
    repair_records_put(w->r, w->records, &f, w->now, &mutation);
    apply(w, &mutation);
    buf_free(&mutation);
    for (int64_t i = after + 1; i <= to && i <= TOKENS; i++)
        if (frozen_s > w->frozen[table][i])
            w->frozen[table][i] = frozen_s;
}

/* A shard that starts: everything is read from the store. */
static void restart(struct world *w)
{
    uint8_t top = 0xFF;
    struct slice all = {bytes_str(""), bytes_of(&top, 1)};
    struct read_command c = {.table = w->records,
                             .now_s = wall_s(w->now),
                             .is_range = true,
                             .start = TOKEN_MIN,
                             .end = TOKEN_MAX,
                             .slices = &all,
                             .slices_count = 1};
    struct read_budget budget = {.rows_max = 3, .bytes_max = 1 << 20, .scanned_max = UINT32_MAX};
    struct read_position position = {0};
    struct arena a;
    struct buf rows = {0};
    arena_init(&a, 0);
    repair_records_free(w->r);
    w->r = repair_records_new();
    for (bool more = true; more;) {
        uint64_t seq;
        rows.n = 0;
        assert_int_equal(read_memtable(w->memtable, &c, &position, &budget, &a, &rows, &more, &seq),
                         OK);
        assert_int_equal(repair_records_load(w->r, w->records, buf_bytes(&rows)), OK);
    }
    buf_free(&rows);
    arena_free(&a);
}

static void check(struct world *w)
{
    struct horizons *h = horizons_new();
    repair_records_teach(w->r, w->schema, h);
    for (int t = 0; t < TABLES; t++) {
        struct table table = *w->tables[t];
        table.ks = &w->replicated;
        for (int64_t i = 1; i <= TOKENS; i++)
            assert_true(horizon_at(h, &table, (struct token){i}, 0) == w->frozen[t][i]);
    }
    horizons_free(h);
}

static size_t count(const struct world *w, int table)
{
    size_t n = 0, i = 0;
    const struct repair_fact *f;
    while ((f = repair_records_next(w->r, &w->tables[table]->id, &i))) {
        assert_int_equal(f->finished_s, f->frozen_s + 5);
        assert_int_equal(f->session.b[0], 9);
        n++;
    }
    return n;
}

static void test_random(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 150; seed++) {
        struct world w;
        world_init(&w, seed);
        for (int i = 0; i < 60; i++) {
            int64_t after = (int64_t)prng_below(&w.random, TOKENS);
            int64_t to = after + 1 + (int64_t)prng_below(&w.random, (uint64_t)(TOKENS - after));
            put(&w, (int)prng_below(&w.random, TABLES), after, to,
                1000 + (int64_t)prng_below(&w.random, 8));
            if (prng_below(&w.random, 4) == 0)
                restart(&w);
            check(&w);
        }
        world_free(&w);
    }
}

/* The same ranges again and again take no more rows. */
static void test_bounded(void **state)
{
    (void)state;
    struct world w;
    world_init(&w, 1);
    for (int64_t round = 0; round < 5; round++)
        for (int64_t i = 0; i < TOKENS; i++)
            put(&w, 0, i, i + 1, 1000 + round);
    assert_int_equal(count(&w, 0), TOKENS);
    put(&w, 0, 0, TOKENS, 2000);
    assert_int_equal(count(&w, 0), 1);
    put(&w, 0, 2, 5, 1500); /* known better */
    assert_int_equal(count(&w, 0), 1);
    restart(&w);
    assert_int_equal(count(&w, 0), 1);
    check(&w);
    for (int64_t i = 0; i < REPAIR_FACTS_MAX + 50; i++)
        put(&w, 0, 100 + 2 * i, 101 + 2 * i, 3000 + i);
    assert_int_equal(count(&w, 0), REPAIR_FACTS_MAX);
    world_free(&w);
}

static void test_forget(void **state)
{
    (void)state;
    struct world w;
    struct buf mutation = {0};
    world_init(&w, 1);
    put(&w, 0, 0, 5, 1000);
    put(&w, 1, 0, 5, 1000);
    assert_false(repair_records_forget(w.r, w.records, w.schema, w.now, &mutation));
    w.tables[0]->incarnation++;
    assert_true(repair_records_forget(w.r, w.records, w.schema, w.now, &mutation));
    apply(&w, &mutation);
    mutation.n = 0;
    assert_false(repair_records_forget(w.r, w.records, w.schema, w.now, &mutation));
    for (int64_t i = 1; i <= 5; i++)
        w.frozen[0][i] = INT64_MIN;
    check(&w);
    restart(&w);
    check(&w);
    put(&w, 0, 1, 2, 1001); /* what is written after it, if at the same microsecond, stays */
    restart(&w);
    check(&w);
    buf_free(&mutation);
    world_free(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_random),
        cmocka_unit_test(test_bounded),
        cmocka_unit_test(test_forget),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
