// Reads between nodes: what is encoded comes back, and nothing else is taken.
#include "cql/base/prng.h"
#include "cql/data/nearest.h"
#include "cql/data/read_wire.h"
#include "cql/schema/index.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static struct table table = {.id = {{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16}},
                             .incarnation = 300};
static struct table entries = {.id = {{17}}, .base = &table};

struct fixture {
    struct arena arena;
    struct prng prng;
    struct schema schema;
};

static int setup(void **state)
{
    struct fixture *f = calloc(1, sizeof *f);
    arena_init(&f->arena, 0);
    prng_init(&f->prng, 7);
    table_index_put(&f->schema.by_id, &table);
    table_index_put(&f->schema.by_id, &entries);
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    table_index_free(&f->schema.by_id);
    arena_free(&f->arena);
    free(f);
    return 0;
}

static struct bytes random_bytes(struct fixture *f, size_t max)
{
    size_t n = prng_below(&f->prng, max + 1);
    uint8_t *p = arena_alloc(&f->arena, n);
    for (size_t i = 0; i < n; i++)
        p[i] = (uint8_t)prng_below(&f->prng, 256);
    return bytes_of(p, n);
}

static bool coin(struct fixture *f)
{
    return prng_below(&f->prng, 2);
}

static struct probe random_probe(struct fixture *f)
{
    uint32_t dimension = 1 + (uint32_t)prng_below(&f->prng, 20);
    float *floats = arena_array(&f->arena, float, dimension);
    for (uint32_t i = 0; i < dimension; i++)
        floats[i] = (float)prng_below(&f->prng, 1000) / 7;
    return probe_of((enum similarity)prng_below(&f->prng, 3), floats, dimension);
}

static struct find *random_near(struct fixture *f)
{
    struct find *find = arena_new(&f->arena, struct find);
    struct near *near = arena_new(&f->arena, struct near);
    near->probe = random_probe(f);
    near->slot = (uint32_t)prng_u64(&f->prng);
    near_set_least(near, (float)prng_below(&f->prng, 100) / 9);
    *find = (struct find){.slot = near->slot, .near = near, .or_fail = coin(f)};
    return find;
}

/* Makes the command a question to a vector index, and returns the question. */
static struct nearest *ask_for_nearest(struct fixture *f, struct read_command *c)
{
    static const struct bytes key = {(const uint8_t *)"", 0};
    struct find *find = arena_new(&f->arena, struct find);
    struct nearest *n = arena_new(&f->arena, struct nearest);
    n->probe = random_probe(f);
    n->wanted = 1 + (uint32_t)prng_below(&f->prng, NEAREST_WANTED_MAX);
    n->first.value = (int64_t)prng_u64(&f->prng);
    n->last.value = (int64_t)prng_u64(&f->prng);
    n->slices = c->slices;
    n->slices_count = c->slices_count;
    find->nearest = n;
    *c = read_command_of_partition(&entries, &key, c->now_s);
    c->find = find;
    return n;
}

/* Conditions like the search f. */
static struct find *random_conditions(struct fixture *f, const struct find *like)
{
    uint8_t count = (uint8_t)(1 + prng_below(&f->prng, FIND_CONDITIONS_MAX));
    struct find *all = arena_array(&f->arena, struct find, count + 1), *search = &all[count];
    for (uint8_t i = 0; i < count; i++) {
        all[i] = *like;
        all[i].slot += i;
    }
    *search = (struct find){.or_fail = coin(f),
                            .conditions = all,
                            .conditions_count = count,
                            .usable = (uint8_t)prng_below(&f->prng, 1u << count)};
    *search = find_led_by(search, (unsigned)prng_below(&f->prng, count));
    return search;
}

/* Gives each key the command's slices. */
static void slice_each_key(struct fixture *f, struct read_command *c)
{
    struct slice *slices = arena_array(&f->arena, struct slice, c->keys_count * c->slices_count);
    uint32_t *starts = arena_array(&f->arena, uint32_t, c->keys_count + 1);
    for (size_t i = 0; i < c->keys_count; i++) {
        size_t count = 1 + prng_below(&f->prng, c->slices_count);
        memcpy(slices + starts[i], c->slices, count * sizeof *slices);
        starts[i + 1] = starts[i] + (uint32_t)count;
    }
    c->slices = slices;
    c->slices_count = starts[c->keys_count];
    c->key_slices = starts;
}

static struct read_command random_command(struct fixture *f)
{
    struct read_command c = {
        .table = &table,
        .now_s = (int64_t)prng_u64(&f->prng) >> 20,
        .is_range = coin(f),
        .start_inclusive = coin(f),
        .end_exclusive = coin(f),
        .reversed = coin(f),
        .static_only = coin(f),
        .want_static = coin(f),
        .with_tombstones = coin(f),
        .partition_limit = (uint32_t)prng_u64(&f->prng),
    };
    if (c.is_range) {
        c.start.value = (int64_t)prng_u64(&f->prng);
        c.end.value = (int64_t)prng_u64(&f->prng);
    } else {
        c.keys_count = prng_below(&f->prng, 5);
        struct bytes *keys = arena_array(&f->arena, struct bytes, c.keys_count);
        for (size_t i = 0; i < c.keys_count; i++)
            keys[i] = random_bytes(f, 20);
        c.keys = keys;
    }
    c.slices_count = 1 + prng_below(&f->prng, 3);
    struct slice *slices = arena_array(&f->arena, struct slice, c.slices_count);
    for (size_t i = 0; i < c.slices_count; i++) {
        slices[i].lower = arena_printf(&f->arena, "%02zu", 2 * i);
        slices[i].upper = arena_printf(&f->arena, "%02zu", 2 * i + 1 + coin(f));
    }
    c.slices = slices;
    if (coin(f)) {
        struct find *find = arena_new(&f->arena, struct find);
        *find = (struct find){.slot = (uint32_t)prng_u64(&f->prng), .term = random_bytes(f, 20)};
        if (coin(f)) {
            find->ranges = slices;
            find->ranges_count = prng_below(&f->prng, c.slices_count + 1);
            find->part = random_bytes(f, 5);
            find->or_fail = find->ranges_count == 0 || coin(f);
        }
        c.find = coin(f)                 ? find
                 : c.is_range && coin(f) ? random_conditions(f, find)
                                         : random_near(f);
        c.bodies_unneeded = find_lists(c.find) && !c.with_tombstones && coin(f);
    } else if (c.keys_count && coin(f)) {
        slice_each_key(f, &c);
    } else if (coin(f)) {
        struct row_pick *pick = arena_new(&f->arena, struct row_pick);
        struct cell_span *spans = arena_array(&f->arena, struct cell_span, 2);
        spans[0] = span_of_column((uint32_t)prng_u64(&f->prng));
        spans[1] = span_of_elements(7, random_bytes(f, 9), random_bytes(f, 9));
        *pick = (struct row_pick){.spans = spans, .count = prng_below(&f->prng, 3)};
        c.projection.pick = pick;
        c.shares_pick = true;
    } else if (coin(f)) {
        ask_for_nearest(f, &c);
    }
    return c;
}

static void same_probe(const struct probe *a, const struct probe *b)
{
    assert_true(a->similarity == b->similarity && a->squares == b->squares);
    assert_int_equal(a->dimension, b->dimension);
    assert_memory_equal(a->floats, b->floats, a->dimension * sizeof *a->floats);
}

static void same_slices(const struct slice *x, const struct slice *y, size_t count)
{
    for (size_t i = 0; i < count; i++)
        assert_true(bytes_equal(x[i].lower, y[i].lower) && bytes_equal(x[i].upper, y[i].upper));
}

static void same_nearest(const struct nearest *x, const struct nearest *y)
{
    same_probe(&x->probe, &y->probe);
    assert_int_equal(x->wanted, y->wanted);
    assert_true(x->first.value == y->first.value && x->last.value == y->last.value);
    assert_int_equal(x->slices_count, y->slices_count);
    same_slices(x->slices, y->slices, x->slices_count);
}

static void same_find(const struct find *x, const struct find *y)
{
    assert_true((x == NULL) == (y == NULL));
    if (x == NULL)
        return;
    assert_true(x->slot == y->slot && x->or_fail == y->or_fail);
    assert_true((x->near == NULL) == (y->near == NULL));
    if (x->near) {
        assert_true(near_least(x->near) == near_least(y->near));
        same_probe(&x->near->probe, &y->near->probe);
    }
    assert_true((x->nearest == NULL) == (y->nearest == NULL));
    if (x->nearest)
        same_nearest(x->nearest, y->nearest);
    assert_true(bytes_equal(x->term, y->term) && bytes_equal(x->part, y->part));
    assert_int_equal(x->ranges_count, y->ranges_count);
    same_slices(x->ranges, y->ranges, x->ranges_count);
    assert_true(x->leading == y->leading && x->usable == y->usable);
    assert_int_equal(x->conditions_count, y->conditions_count);
    for (uint8_t i = 0; i < x->conditions_count; i++)
        same_find(&x->conditions[i], &y->conditions[i]);
}

static void same_command(const struct read_command *x, const struct read_command *y)
{
    assert_ptr_equal(x->table, y->table);
    assert_true(x->now_s == y->now_s && x->is_range == y->is_range);
    assert_true(x->start_inclusive == y->start_inclusive && x->end_exclusive == y->end_exclusive);
    assert_true(x->reversed == y->reversed && x->static_only == y->static_only);
    assert_true(x->want_static == y->want_static && x->with_tombstones == y->with_tombstones);
    assert_int_equal(x->partition_limit, y->partition_limit);
    assert_true(x->start.value == y->start.value && x->end.value == y->end.value);
    assert_int_equal(x->keys_count, y->keys_count);
    for (size_t i = 0; i < x->keys_count; i++)
        assert_true(bytes_equal(x->keys[i], y->keys[i]));
    assert_true(x->shares_pick == y->shares_pick);
    const struct row_pick *a = x->projection.pick, *b = y->projection.pick;
    assert_true(!x->shares_pick || a->count == b->count);
    for (size_t i = 0; x->shares_pick && i < a->count; i++)
        assert_true(cell_key_compare(&a->spans[i].from, &b->spans[i].from) == 0 &&
                    cell_key_compare(&a->spans[i].to, &b->spans[i].to) == 0);
    assert_int_equal(x->slices_count, y->slices_count);
    same_slices(x->slices, y->slices, x->slices_count);
    assert_true(x->bodies_unneeded == y->bodies_unneeded && !x->key_slices == !y->key_slices);
    if (x->key_slices)
        assert_memory_equal(x->key_slices, y->key_slices, (x->keys_count + 1) * sizeof(uint32_t));
    same_find(x->find, y->find);
}

static void commands_come_back(void **state)
{
    struct fixture *f = *state;
    for (int round = 0; round < 500; round++) {
        struct read_command c = random_command(f), d;
        struct buf b = {0};
        read_command_encode(&c, &b);
        assert_int_equal(read_command_decode(buf_bytes(&b), &f->schema, &f->arena, &d), OK);
        same_command(&c, &d);
        /* Cut anywhere, or with more behind it, it is refused. */
        for (size_t n = 0; n < b.n; n++) {
            uint8_t *cut = malloc(n + 1);
            memcpy(cut, b.p, n);
            assert_int_equal(read_command_decode(bytes_of(cut, n), &f->schema, &f->arena, &d),
                             ERR_CORRUPT);
            free(cut);
        }
        buf_u8(&b, 0);
        assert_int_equal(read_command_decode(buf_bytes(&b), &f->schema, &f->arena, &d),
                         ERR_CORRUPT);
        buf_free(&b);
        arena_reset(&f->arena);
    }
}

static err_t recode(struct fixture *f, const struct read_command *c)
{
    struct read_command d;
    struct buf b = {0};
    read_command_encode(c, &b);
    err_t err = read_command_decode(buf_bytes(&b), &f->schema, &f->arena, &d);
    buf_free(&b);
    return err;
}

static void nonsense_is_refused(void **state)
{
    struct fixture *f = *state;
    struct slice whole = {bytes_str(""), bytes_str("\xff")};
    struct read_command c = {
        .table = &table, .is_range = true, .slices = &whole, .slices_count = 1};
    assert_int_equal(recode(f, &c), OK);

    struct slice backwards = {bytes_str("b"), bytes_str("a")};
    c.slices = &backwards;
    assert_int_equal(recode(f, &c), ERR_CORRUPT);
    struct slice overlapping[] = {{bytes_str("a"), bytes_str("c")},
                                  {bytes_str("b"), bytes_str("d")}};
    c.slices = overlapping;
    c.slices_count = 2;
    assert_int_equal(recode(f, &c), ERR_CORRUPT);
    c.slices_count = 0;
    assert_int_equal(recode(f, &c), ERR_CORRUPT);

    c.slices = &whole;
    c.slices_count = 1;
    struct table truncated = table, unknown = table;
    truncated.incarnation++;
    c.table = &truncated;
    assert_int_equal(recode(f, &c), ERR_NOT_FOUND);
    unknown.id.b[0] = 99;
    c.table = &unknown;
    assert_int_equal(recode(f, &c), ERR_NOT_FOUND);
}

static void a_wrong_question_to_a_vector_index_is_refused(void **state)
{
    static const float floats[NEAR_DIMENSION_MAX + 1];
    struct fixture *f = *state;
    struct slice backwards = {bytes_str("b"), bytes_str("a")};
    for (int flaw = 0; flaw <= 9; flaw++) {
        struct read_command c = {.slices = &slice_all, .slices_count = 1};
        struct nearest *n = ask_for_nearest(f, &c);
        n->wanted = NEAREST_WANTED_MAX;
        n->probe = probe_of(SIMILARITY_EUCLIDEAN, floats, NEAR_DIMENSION_MAX);
        switch (flaw) {
        case 1: n->wanted = 0; break;
        case 2: n->wanted++; break;
        case 3: n->probe.dimension = 0; break;
        case 4: n->probe.dimension++; break;
        case 5: n->probe.similarity++; break;
        case 6: n->slices = &backwards; break;
        case 7: c.is_range = true; break;
        case 8: c.keys_count = 0; break;
        case 9: c.table = &table; break;
        }
        assert_int_equal(recode(f, &c), flaw ? ERR_CORRUPT : OK);
    }
}

static void positions_and_budgets_come_back(void **state)
{
    struct fixture *f = *state;
    for (int round = 0; round < 500; round++) {
        struct read_position p = {.set = coin(f),
                                  .pk = random_bytes(f, 30),
                                  .partition_done = coin(f),
                                  .rows_begun = coin(f),
                                  .ck = random_bytes(f, 30),
                                  .partition_rows = (uint32_t)prng_u64(&f->prng),
                                  .static_again = coin(f)},
                             q;
        struct read_budget budget = {.rows_max = (uint32_t)prng_u64(&f->prng),
                                     .bytes_max = prng_below(&f->prng, 1 << 30),
                                     .scanned_max = (uint32_t)prng_u64(&f->prng)},
                           got;
        struct buf b = {0};
        read_position_encode(&p, &b);
        read_budget_encode(&budget, &b);
        struct cur c = cur_of(buf_bytes(&b));
        assert_int_equal(read_position_decode(&c, &q), OK);
        assert_int_equal(read_budget_decode(&c, &got), OK);
        assert_true(cur_at_end(&c));
        assert_true(p.set == q.set && p.partition_done == q.partition_done);
        assert_true(p.rows_begun == q.rows_begun && p.static_again == q.static_again);
        assert_true(bytes_equal(p.pk, q.pk) && bytes_equal(p.ck, q.ck));
        assert_int_equal(p.partition_rows, q.partition_rows);
        assert_int_equal(budget.rows_max, got.rows_max);
        assert_int_equal(budget.bytes_max, got.bytes_max);
        assert_int_equal(budget.scanned_max, got.scanned_max);
        c = cur_of(bytes_of(b.p, prng_below(&f->prng, b.n)));
        assert_true(read_position_decode(&c, &q) == ERR_CORRUPT ||
                    read_budget_decode(&c, &got) == ERR_CORRUPT);
        buf_free(&b);
        arena_reset(&f->arena);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(commands_come_back, setup, teardown),
        cmocka_unit_test_setup_teardown(nonsense_is_refused, setup, teardown),
        cmocka_unit_test_setup_teardown(a_wrong_question_to_a_vector_index_is_refused, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(positions_and_budgets_come_back, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
