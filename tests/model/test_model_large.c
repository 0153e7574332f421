/* Large rows, which lie in layers in memtables and in sections in the level, against one flat body
 * that gets the same writes by row_merge(). Reads with random picks must give the wanted cells of
 * that body, and the row if anything in it lives. */
/* Tiers: quick, and long with sanitizers. */
#include "tests/unit/storage/fixture.h"

#include "storage/memory/body.h"

enum { ELEMENTS = 1500, SEEDS = 14, STEPS = 90 };

struct world {
    struct prng random;
    struct node node;
    const struct table *table;
    uint32_t ids[3]; /* of v1, v2 and m, ascending */
    uint32_t map_id;
    int64_t time;
    /* The row as flat bytes, and the deletion of its partition. */
    struct buf flat;
    struct deletion covering;
    struct arena arena;
};

/* In the order of their numbers. Some share more than a section's key may have. */
static struct bytes path_of(struct world *w, uint32_t number)
{
    return arena_printf(&w->arena, "%02u%0*u", number / 100, number / 100 == 7 ? 300 : 3, number);
}

static struct cell random_cell(struct world *w, uint32_t id, int64_t time, size_t bytes)
{
    struct prng *r = &w->random;
    int64_t now_s = wall_s(w->node.now.wall);
    struct cell c = {.column_id = id, .timestamp = time, .local_deletion_s = LOCAL_DELETION_NEVER};
    uint8_t *value = arena_alloc(&w->arena, bytes + 1);
    bool repeats = prng_below(r, 2);
    for (size_t i = 0; i < bytes; i++)
        value[i] = (uint8_t)prng_below(r, repeats ? 2 : 256);
    c.value = bytes_of(value, bytes);
    switch (prng_below(r, 8)) {
    case 0: return (struct cell){id, CELL_TOMBSTONE, .timestamp = time, .local_deletion_s = now_s};
    case 1:
        c.flags = CELL_EXPIRING;
        c.ttl = 5;
        c.local_deletion_s = now_s + (int64_t)prng_below(r, 2);
    }
    return c;
}

static void put_elements(struct world *w, struct row_builder *b, int64_t time)
{
    struct prng *r = &w->random;
    int64_t now_s = wall_s(w->node.now.wall);
    struct cell dead = {w->map_id, CELL_COMPLEX_DELETION, .timestamp = time - 1,
                        .local_deletion_s = now_s};
    if (prng_below(r, 25) == 0)
        row_put_cell(b, &dead);
    static const uint32_t steps[] = {2, 20, 300, ELEMENTS, ELEMENTS, ELEMENTS};
    uint32_t step = steps[prng_below(r, 6)];
    /* A queue: the first elements are deleted, so that another one must show that the row lives. */
    bool takes_first = prng_below(r, 12) == 0;
    for (uint32_t i = takes_first ? 0 : (uint32_t)prng_below(r, step);
         i < (takes_first ? 60 : ELEMENTS); i += 1 + (takes_first ? 0 : prng_below(r, step))) {
        struct cell c = random_cell(w, w->map_id, time, prng_below(r, 30));
        if (takes_first)
            c = (struct cell){w->map_id, CELL_TOMBSTONE, .timestamp = time,
                              .local_deletion_s = now_s};
        c.flags |= CELL_HAS_PATH;
        c.path = path_of(w, i);
        row_put_cell(b, &c);
    }
}

/* Often older than what it meets. */
static struct bytes random_body(struct world *w)
{
    struct prng *r = &w->random;
    struct buf out = buf_in(&w->arena);
    struct row_builder b;
    int64_t time = (w->time += 2) - (int64_t)(prng_below(r, 3) ? 0 : prng_below(r, 40));
    struct liveness marker = LIVENESS_NONE;
    struct deletion deletion = DELETION_NONE;
    if (prng_below(r, 60) == 0)
        marker.timestamp = time;
    if (prng_below(r, 30) == 0)
        deletion = (struct deletion){time - 2, wall_s(w->node.now.wall)};
    row_begin(&b, &out, time, marker, deletion);
    for (size_t i = 0; i < 3; i++) {
        if (w->ids[i] == w->map_id) {
            put_elements(w, &b, time);
        } else if (prng_below(r, 12) == 0) {
            struct cell c = random_cell(w, w->ids[i], time, prng_below(r, 2) ? 9 : 20000);
            row_put_cell(&b, &c);
        }
    }
    return buf_bytes(&out);
}

static void merge_flat(struct buf *flat, struct bytes body, struct deletion covering)
{
    struct buf merged = {0};
    bool is_empty;
    assert_int_equal(row_merge(buf_bytes(flat), body, covering, &merged, &is_empty), OK);
    buf_free(flat);
    *flat = merged;
}

static void write_some(struct world *w)
{
    struct buf ops = buf_in(&w->arena);
    struct bytes body = random_body(w);
    if (prng_below(&w->random, 50) == 0) {
        struct deletion d = {w->time - 20, wall_s(w->node.now.wall)};
        w->covering = deletion_max(w->covering, d);
        op_put_partition_deletion(&ops, d);
    }
    op_put_row(&ops, bytes_str("c"), body);
    check_ok(node_write(&w->node, w->table, bytes_str("p"), &ops), NULL, "write");
    merge_flat(&w->flat, body, w->covering);
}

static int span_order(const void *a, const void *b)
{
    return cell_key_compare(a, b);
}

static struct row_pick random_pick(struct world *w)
{
    struct prng *r = &w->random;
    struct cell_span *spans = arena_array(&w->arena, struct cell_span, 8);
    size_t count = 0;
    for (size_t i = 0; i < 3; i++)
        if (prng_below(r, 6) == 0)
            spans[count++] = span_of_column(w->ids[i]);
    spans[count++] = span_of_deletion(w->map_id);
    for (size_t n = prng_below(r, 4); n > 0; n--) {
        struct bytes from = path_of(w, (uint32_t)prng_below(r, ELEMENTS)), to = from;
        if (prng_below(r, 4) == 0)
            to = prng_below(r, 4) ? path_of(w, (uint32_t)prng_below(r, ELEMENTS)) : BYTES_NULL;
        spans[count++] = span_of_elements(w->map_id, prng_below(r, 12) ? from : BYTES_NULL, to);
    }
    qsort(spans, count, sizeof *spans, span_order);
    return (struct row_pick){spans, count, 0};
}

static bool is_picked(const struct row_pick *p, const struct cell *c)
{
    struct cell_key key = {c->column_id, c->flags & CELL_HAS_PATH ? RANK_ELEMENT : RANK_VALUE,
                           c->path};
    for (size_t i = 0; p && i < p->count; i++)
        if (cell_key_compare(&p->spans[i].from, &key) <= 0 &&
            cell_key_compare(&key, &p->spans[i].to) <= 0)
            return true;
    return p == NULL;
}

/* Returns what a reader sees of the picked cells, in one form whatever the base timestamp is. */
static struct bytes seen(struct world *w, struct bytes body, const struct row_pick *p)
{
    struct buf out = buf_in(&w->arena);
    struct row row;
    struct row_builder b;
    bool lives = false;
    int64_t now_s = wall_s(w->node.now.wall);
    if (body.n)
        assert_int_equal(row_is_live(body, now_s, &lives), OK);
    if (!lives)
        return bytes_str("");
    assert_int_equal(row_decode(body, &row), OK);
    row_begin(&b, &out, 0, row.marker, DELETION_NONE);
    struct cell_iter it = row_cells(&row);
    for (struct cell c; cell_next(&it, &c);)
        if (cell_is_live(&c, now_s) && is_picked(p, &c))
            row_put_cell(&b, &c);
    return buf_bytes(&out);
}

/* Reads the row; *body is empty if there is none. */
static err_t read_body(struct world *w, const struct row_pick *p, bool by_key, struct bytes *body)
{
    struct read_command cmd = read_command_of_table(w->table, wall_s(w->node.now.wall));
    struct bytes pk = bytes_str("p");
    struct buf result = buf_in(&w->arena);
    struct cur ops;
    struct op op = {.body = bytes_str("")};
    cmd.projection.pick = p;
    cmd.is_range = !by_key;
    cmd.keys = &pk;
    cmd.keys_count = 1;
    TRY(node_read(&w->node, &cmd, 10, &result));
    struct result_iter it = result_iter(buf_bytes(&result));
    if (result_next(&it, &pk, &ops))
        assert_int_equal(op_next(&ops, &op), OK);
    *body = op.body;
    return OK;
}

/* Returns true if the answer was much shorter than the row. */
static bool check_read(struct world *w)
{
    struct row_pick pick = random_pick(w), *p = prng_below(&w->random, 8) ? &pick : NULL;
    struct bytes body;
    check_ok(read_body(w, p, prng_below(&w->random, 2), &body), NULL, "read");
    assert_true(bytes_equal(seen(w, body, p), seen(w, buf_bytes(&w->flat), p)));
    return body.n > 0 && body.n < w->flat.n / 20;
}

static int id_order(const void *a, const void *b)
{
    return (int)*(const uint32_t *)a - (int)*(const uint32_t *)b;
}

static void world_init(struct world *w, uint64_t seed, struct form form)
{
    *w = (struct world){.time = 100, .covering = DELETION_NONE};
    prng_init(&w->random, seed);
    arena_init(&w->arena, 0);
    node_init_as(&w->node, 64 << 20, form);
    w->table = node_table(&w->node, "t", NULL, NULL);
    w->ids[0] = column_id(w->table, "v1");
    w->ids[1] = column_id(w->table, "v2");
    w->ids[2] = w->map_id = column_id(w->table, "m");
    qsort(w->ids, 3, sizeof *w->ids, id_order);
}

static void world_free(struct world *w)
{
    node_free(&w->node);
    buf_free(&w->flat);
    arena_free(&w->arena);
}

static void finish_flush(struct world *w, struct flush_job *job)
{
    struct fail f = {.arena = &w->arena};
    for (bool done = false; !done;)
        check_ok(flush_job_step(job, 100000, &done, &f), &f, "flush");
    store_flush_end(w->node.store, job, OK);
}

static void picks_give_what_the_flat_row_has(void **state)
{
    (void)state;
    size_t short_answers = 0;
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct world w;
        struct flush_job *job = NULL;
        world_init(&w, seed, form_of_seed(seed));
        for (int step = 0; step < STEPS; step++, arena_reset(&w.arena)) {
            write_some(&w);
            if (prng_below(&w.random, 10) == 0) {
                node_sync(&w.node);
                if (job)
                    finish_flush(&w, job);
                job = job ? NULL : store_flush_begin(w.node.store, w.node.now);
            }
            for (int i = 0; i < 3; i++)
                short_answers += check_read(&w);
        }
        if (job)
            finish_flush(&w, job);
        world_free(&w);
    }
    assert_true(short_answers > SEEDS * STEPS / 2);
}

/* A write loses in layers where it would in the flat row. */
static void conflicts_are_those_of_the_flat_row(void **state)
{
    (void)state;
    struct world w;
    struct arena memory;
    world_init(&w, 1, FORM_BLOCKS);
    arena_init(&memory, 0);
    struct body_memory m = {.arena = &memory};
    struct body body = {0};
    size_t lost_in_layers = 0;
    for (int step = 0; step < 600; step++, arena_reset(&w.arena)) {
        struct bytes added = random_body(&w);
        struct body_conflicts got = {0};
        struct row_loss loss;
        bool has_layers = body_layers(&body) != NULL;
        assert_int_equal(body_merge(&m, &body, added, &got), OK);
        assert_int_equal(got.count, row_conflicts(buf_bytes(&w.flat), added, &loss, NULL));
        assert_int_equal(got.loss.met_us, loss.met_us);
        lost_in_layers += has_layers && got.count;
        merge_flat(&w.flat, added, DELETION_NONE);
    }
    assert_true(lost_in_layers > 20);
    body_memory_free(&m);
    arena_free(&memory);
    world_free(&w);
}

/* One changed bit fails the reads that need its section, and no read answers wrongly. */
static void damage_is_told_by_section(void **state)
{
    (void)state;
    struct world w;
    size_t failed = 0, answered = 0;
    world_init(&w, 2, FORM_BLOCKS);
    while (w.flat.n < 60000)
        write_some(&w);
    node_flush(&w.node);
    for (size_t at = 30; node_flip_byte(&w.node, 1, at); at += at < 300 ? 37 : 2999) {
        struct bytes body;
        assert_int_equal(read_body(&w, NULL, true, &body), ERR_CORRUPT);
        for (int i = 0; i < 8; i++, arena_reset(&w.arena)) {
            struct row_pick p = random_pick(&w);
            err_t err = read_body(&w, &p, true, &body);
            failed += err == ERR_CORRUPT;
            answered += err == OK;
            assert_true(err == ERR_CORRUPT ||
                        bytes_equal(seen(&w, body, &p), seen(&w, buf_bytes(&w.flat), &p)));
        }
        assert_true(node_flip_byte(&w.node, 1, at));
    }
    assert_true(failed > 10 && answered > 10);
    world_free(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(picks_give_what_the_flat_row_has),
        cmocka_unit_test(conflicts_are_those_of_the_flat_row),
        cmocka_unit_test(damage_is_told_by_section),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
