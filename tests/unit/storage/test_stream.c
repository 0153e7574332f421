/* Streams from one store to another: whole pieces, and the mutations for all else. */
/* Tiers: quick, and rest with sanitizers. */
#include "tests/unit/storage/index_fixture.h"
#include "tests/unit/storage/moving_fixture.h"

#include "storage/jobs/purge_state.h"
#include "storage/level/whole_piece.h"
#include "storage/store_priv.h"
#include "storage/stream_take.h"
#include "tests/wrap.h"

enum { MEMTABLE_BYTES = 64 << 20, NOW_S = 1700000000, TTL_S = 100000 };

static const struct stream_receiver one_shard = {.shards = 1};

/* How many pieces were adopted, how many were merged by a flush, and how many became mutations when
 * they arrived. */
static struct {
    size_t adopted, merged, converted;
} pieces;

/* The planted bug: an adoption does not look for stored keys. */
static bool is_planted, is_adopting;
static bool fails_next_commit;

struct cursor;
err_t __real_map_locate(const struct entry_map *m, struct cursor *c, struct bytes key);
err_t __wrap_map_locate(const struct entry_map *m, struct cursor *c, struct bytes key);
err_t __wrap_map_locate(const struct entry_map *m, struct cursor *c, struct bytes key)
{
    return is_planted && is_adopting ? ERR_NOT_FOUND : __real_map_locate(m, c, key);
}

WRAPS(kv_write_commit);
err_t __wrap_kv_write_commit(struct kv_txn *txn)
{
    if (!fails_next_commit)
        return __real_kv_write_commit(txn);
    fails_next_commit = false;
    kv_write_abort(txn);
    return ERR_FULL;
}

WRAPS(level_adopt);
err_t __wrap_level_adopt(struct level_writer *w, const struct offered_piece *p, bool *is_adopted)
{
    assert_true(p->head.times.n && p->head.newest); /* a check does not miss unknown ones */
    is_adopting = true;
    err_t err = __real_level_adopt(w, p, is_adopted);
    is_adopting = false;
    pieces.adopted += *is_adopted;
    pieces.merged += !*is_adopted;
    return err;
}

static const struct table *table_of(const struct node *n)
{
    return node_find(n, "t");
}

static void begin(struct node *n, struct form form)
{
    node_init_as(n, MEMTABLE_BYTES, form);
    node_table(n, "t", NULL, NULL);
    pieces.adopted = pieces.merged = pieces.converted = 0;
}

static void alter(struct node *n, struct schema_property property)
{
    struct fail f = {.arena = &n->arena};
    struct schema_change change = {0};
    check_ok(schema_alter_table_options(n->schema, table_of(n),
                                        &(struct schema_properties){&property, 1},
                                        (struct wall_us){0}, &change, &f),
             &f, "alter");
    node_use_schema(n, change.schema);
}

static void drop_v1(struct node *n)
{
    struct fail f = {.arena = &n->arena};
    struct schema_change change = {0};
    struct bytes name = bytes_str("v1");
    check_ok(schema_drop_columns(n->schema, table_of(n), &name, 1, false, 1000, &change, &f), &f,
             "drop");
    node_use_schema(n, change.schema);
}

static struct store_table_stats stats_of(const struct node *n)
{
    struct store_table_stats s;
    store_table_stats(n->store, table_of(n), &s);
    return s;
}

static const struct map_state *blocks_of(const struct node *n)
{
    return &catalogue_record(&n->store->tables, table_of(n))->blocks;
}

/* --- Streaming -------------------------------------------------------------------------------- */

static void stream_all(struct node *from, struct node *to)
{
    struct buf items = {0};
    items_of(from, TOKEN_MIN, TOKEN_MAX, INT64_MIN, one_shard, &items);
    pieces.converted += take_items(to, buf_bytes(&items));
    buf_free(&items);
}

/* Both have the same entries, hash tree and counts, and the first one agrees with itself. */
static void assert_same(struct node *n, struct node *m, int64_t horizon_s)
{
    struct node *both[] = {n, m};
    struct buf entries[2] = {0};
    struct tree_sum sums[2] = {0};
    for (int i = 0; i < 2; i++) {
        struct store *s = both[i]->store;
        struct tree_position pos = {0}, at = {0};
        for (bool more = true; more;)
            check_ok(store_tree_entries(s, table_of(both[i]), TOKEN_MIN, TOKEN_MAX, horizon_s,
                                        ALL_ENTRIES, 7, SIZE_MAX, &pos, &entries[i], &more),
                     NULL, "entries");
        for (bool more = true; more;)
            check_ok(store_tree_sums(s, table_of(both[i]), (struct token[]){TOKEN_MIN, TOKEN_MAX},
                                     1, horizon_s, 0, UINT64_MAX, &at, &sums[i], &more),
                     NULL, "sums");
        tree_position_free(&pos);
        tree_position_free(&at);
    }
    assert_true(bytes_equal(buf_bytes(&entries[0]), buf_bytes(&entries[1])));
    assert_true(tree_sum_equal(sums[0], sums[1]));
    struct check_result check = node_check(n, table_of(n));
    assert_int_equal(check.damaged + check.leaves_wrong + check.heads_wrong, 0);
    if (horizon_s == INT64_MIN) {
        assert_int_equal(stats_of(n).level_rows, stats_of(m).level_rows);
        assert_int_equal(stats_of(n).level_static_rows, stats_of(m).level_static_rows);
    }
    buf_free(&entries[0]);
    buf_free(&entries[1]);
}

/* --- Rows ------------------------------------------------------------------------------------- */

static struct bytes key_of(struct node *n, uint64_t i)
{
    return arena_printf(&n->arena, "%05u", (unsigned)i);
}

/* A cell of v1, or a static one. It expires if expiry_s is not 0. */
static void op_cell(struct buf *ops, const struct table *t, struct bytes ck, int64_t ts,
                    int64_t expiry_s, struct bytes value)
{
    struct buf body = {0};
    struct row_builder b;
    row_begin(&b, &body, ts, LIVENESS_NONE, DELETION_NONE);
    row_put_cell(&b, &(struct cell){.column_id = column_id(t, bytes_is_null(ck) ? "s" : "v1"),
                                    .flags = expiry_s ? CELL_EXPIRING : 0,
                                    .ttl = expiry_s ? TTL_S : 0,
                                    .timestamp = ts,
                                    .local_deletion_s = expiry_s ? expiry_s : LOCAL_DELETION_NEVER,
                                    .value = value});
    if (bytes_is_null(ck))
        op_put_static_row(ops, buf_bytes(&body));
    else
        op_put_row(ops, ck, buf_bytes(&body));
    buf_free(&body);
}

/* Its rows expire an hour apart. */
static void put_series(struct node *n, size_t series, size_t points)
{
    for (size_t i = 0; i < series; i++) {
        struct buf ops = {0};
        for (size_t k = 0; k < points; k++)
            op_cell(&ops, table_of(n), key_of(n, k), 100 + (int64_t)k,
                    NOW_S + TTL_S + 3600 * (int64_t)k, key_of(n, k % 7));
        check_ok(node_write(n, table_of(n), key_of(n, i), &ops), NULL, "write");
        buf_free(&ops);
    }
    node_flush(n);
}

/* Writes the same random changes to two nodes. One in `rarely` is of a kind that no streamed piece
 * may have. */
static void change(struct node *n, struct node *also, struct prng *r, size_t count, uint64_t rarely)
{
    static const uint8_t filler[70000] = {1};
    const struct table *t = table_of(n);
    for (; count; count--) {
        struct buf ops = {0};
        bool is_wide = prng_below(r, 2);
        struct bytes pk = key_of(n, prng_below(r, is_wide ? 4 : 400));
        uint64_t first = prng_below(r, 300), odd = prng_below(r, 5 * rarely);
        struct deletion d = {(int64_t)prng_below(r, 100), NOW_S};
        int64_t expiry_s = prng_below(r, 3) ? 0 : NOW_S + TTL_S;
        for (uint64_t k = 0; k < (is_wide ? 12 : 1); k++)
            op_cell(&ops, t, prng_below(r, 20) ? key_of(n, first + k) : BYTES_NULL,
                    (int64_t)prng_below(r, 100), expiry_s, key_of(n, prng_below(r, 50)));
        if (odd == 0)
            op_put_partition_deletion(&ops, d);
        if (odd == 1)
            op_put_range_tombstone(&ops, key_of(n, first), key_of(n, first + 100), d);
        if (odd == 2)
            pk = bytes_of(filler, 300 + first % 2);
        if (odd == 3)
            op_cell(&ops, t, bytes_of(filler, 600 + first), 5, 0, pk);
        if (odd == 4)
            op_cell(&ops, t, key_of(n, first + 20), 5, 0,
                    bytes_of(filler, first % 2 ? 5000 : 70000));
        check_ok(node_write(n, t, pk, &ops), NULL, "write");
        check_ok(node_write(also, table_of(also), pk, &ops), NULL, "write");
        buf_free(&ops);
    }
}

static size_t rows_of(struct node *n, struct bytes pk)
{
    struct read_command cmd = {.table = table_of(n),
                               .now_s = NOW_S,
                               .keys = &pk,
                               .keys_count = 1,
                               .slices = &slice_all,
                               .slices_count = 1};
    struct buf out = {0};
    check_ok(node_read(n, &cmd, 100000, &out), NULL, "read");
    size_t rows = count_rows(buf_bytes(&out));
    buf_free(&out);
    return rows;
}

/* --- Tests ------------------------------------------------------------------------------------ */

static struct token eighth(uint64_t i)
{
    return i == 8 ? TOKEN_MAX : level_token(i << 61);
}

/* Takes the eighths of the ring in any order, and some of them twice, while it is written to. */
static void stream_with_changes(struct node *from, struct node *to, struct node *model,
                                struct prng *r)
{
    uint64_t first = prng_below(r, 8), step = 2 * prng_below(r, 4) + 1;
    struct stream_receiver receiver = {(uint16_t)(1 + prng_below(r, 2)), 3};
    for (uint64_t i = 0; i < 10; i++) {
        struct buf items = {0};
        uint64_t part = (first + i * step) % 8;
        items_of(from, eighth(part), eighth(part + 1), INT64_MIN, receiver, &items);
        for (uint64_t times = 1 + (prng_below(r, 6) == 0); times; times--)
            pieces.converted += take_items(to, buf_bytes(&items));
        change(to, model, r, prng_below(r, 3), 2);
        buf_free(&items);
        if (prng_below(r, 4) == 0)
            node_flush(to);
        else if (prng_below(r, 4) == 0)
            flush_copied(to, 1 + prng_below(r, 3));
        to->store->options.copied_bytes = (size_t)1 << (8 + prng_below(r, 10));
    }
}

/* The receiver ends as a node does that got all writes directly. It has rows and tombstones of its
 * own in its memtable, runs and level, and each node packs in its own way. */
static void test_against_a_model(void **state)
{
    (void)state;
    size_t adopted = 0, merged = 0;
    for (uint64_t seed = 0; seed < 60; seed++) {
        struct node from, to, model;
        struct prng r;
        prng_init(&r, seed);
        begin(&from, form_of_seed(seed));
        begin(&to, form_of_seed(seed % 3 ? seed : prng_below(&r, 1000)));
        begin(&model, FORM_BLOCKS);
        if (seed % 4 == 0)
            node_allow_runs(&to, RUNS_ALWAYS);
        change(&from, &model, &r, 400, 10);
        node_flush(&from);
        change(&to, &model, &r, prng_below(&r, 20), 2);
        node_flush(&to);
        if (seed % 4 == 0)
            node_purge(&to); /* which builds its Bloom filter */
        stream_with_changes(&from, &to, &model, &r);
        if (seed % 5 == 0) { /* a crash loses a part of the stream */
            flush_copied(&to, 1);
            node_sync(&to);
            node_close(&to);
            node_open(&to);
            stream_with_changes(&from, &to, &model, &r);
        }
        node_flush(&to);
        node_flush(&model);
        node_sweep(&to);
        assert_same(&to, &model, INT64_MIN);
        for (size_t i = 0; i < 400; i += 7)
            assert_int_equal(rows_of(&to, key_of(&to, i)), rows_of(&model, key_of(&to, i)));
        adopted += pieces.adopted;
        merged += pieces.merged;
        node_free(&from);
        node_free(&to);
        node_free(&model);
    }
    assert_true(adopted > 1000 && merged > 1000);
}

static void test_a_series_arrives_as_it_is_stored(void **state)
{
    (void)state;
    struct node from, to;
    struct buf items = {0};
    begin(&from, FORM_BLOCKS);
    begin(&to, FORM_BLOCKS);
    to.store->options.copied_bytes = 16 << 10;
    put_series(&from, 5, 2000);
    assert_int_equal(items_of(&from, TOKEN_MIN, TOKEN_MAX, INT64_MIN, one_shard, &items), 10000);
    assert_true(items.n < 2 * stats_of(&from).block_bytes);
    pieces.converted += take_items(&to, buf_bytes(&items));
    node_flush(&to);
    assert_same(&to, &from, INT64_MIN);
    assert_true(pieces.adopted > 50 && pieces.merged + pieces.converted == 0);
    assert_int_equal(stats_of(&to).entry_bytes, stats_of(&from).entry_bytes);
    assert_true(stats_of(&to).block_bytes <= stats_of(&from).block_bytes * 101 / 100);
    assert_int_equal(mortal_due_bytes(&to.store->purge->mortal, INT64_MAX),
                     stats_of(&from).entry_bytes);
    assert_int_equal(mortal_due_bytes(&to.store->purge->mortal, NOW_S + TTL_S), 0);
    buf_free(&items);
    node_free(&from);
    node_free(&to);
}

static void test_nothing_behind_the_cut_off_is_sent(void **state)
{
    (void)state;
    struct node from, to;
    struct buf items = {0};
    int64_t horizon_s = NOW_S + TTL_S + 3600 * 500;
    begin(&from, FORM_BLOCKS);
    begin(&to, FORM_BLOCKS);
    put_series(&from, 2, 1000);
    size_t rows = items_of(&from, TOKEN_MIN, TOKEN_MAX, horizon_s, one_shard, &items);
    pieces.converted += take_items(&to, buf_bytes(&items));
    node_flush(&to);
    assert_true(pieces.adopted > 0);
    assert_in_range(rows, 900, 1100);
    buf_free(&items);
    assert_int_equal(
        items_of(&from, TOKEN_MIN, TOKEN_MAX, horizon_s, (struct stream_receiver){0}, &items),
        rows);
    assert_int_equal(stats_of(&to).level_rows, rows);
    assert_same(&to, &from, horizon_s);
    buf_free(&items);
    node_free(&from);
    node_free(&to);
}

/* Returns the timestamp of the first cell of a row. */
static int64_t written_at(struct node *n, struct bytes pk, struct bytes ck)
{
    struct tree_entry key = {.token = token_of_key(pk), .pk = pk, .kind = LEVEL_ROW, .ck = ck};
    struct buf ops = {0};
    struct op op;
    struct row row;
    struct cell cell;
    size_t done;
    check_ok(store_tree_rows(n->store, table_of(n), &key, 1, INT64_MIN, SIZE_MAX, &ops, &done),
             NULL, "rows");
    struct cur c = cur_of(buf_bytes(&ops));
    assert_true(op_next(&c, &op) == OK && op.kind == OP_ROW && row_decode(op.body, &row) == OK);
    struct cell_iter cells = row_cells(&row);
    assert_true(cell_next(&cells, &cell));
    buf_free(&ops);
    return cell.timestamp;
}

/* Only the piece that meets the write is merged. The planted bug loses the write. */
static void test_a_newer_write_stays(void **state)
{
    (void)state;
    for (int plants = 0; plants < 2; plants++) {
        struct node from, to;
        begin(&from, FORM_BLOCKS);
        begin(&to, FORM_BLOCKS);
        to.store->options.copied_bytes = 1 << 20;
        put_series(&from, 1, 1000);
        put_simple(&to, table_of(&to), key_of(&to, 0), key_of(&to, 555), 5000, bytes_str("new"));
        node_flush(&to);
        is_planted = plants;
        stream_all(&from, &to);
        node_flush(&to);
        is_planted = false;
        assert_int_equal(pieces.merged, !plants);
        assert_int_equal(written_at(&to, key_of(&to, 0), key_of(&to, 555)) == 5000, !plants);
        node_free(&from);
        node_free(&to);
    }
}

/* A transaction finds no room, and the step is repeated in smaller ones. */
static void test_a_step_that_fails_is_repeated(void **state)
{
    (void)state;
    struct node from, to;
    begin(&from, FORM_BLOCKS);
    begin(&to, FORM_BLOCKS);
    to.store->options.copied_bytes = 1 << 20;
    put_series(&from, 3, 500);
    put_series(&to, 1, 100);
    stream_all(&from, &to);
    fails_next_commit = true;
    node_flush(&to);
    assert_true(!fails_next_commit && pieces.adopted > 0 && pieces.merged > 0);
    assert_same(&to, &from, INT64_MIN);
    node_free(&from);
    node_free(&to);
}

/* The tombstones stand before the keys of all pieces but the first. */
static void test_stored_tombstones_cover_pieces(void **state)
{
    (void)state;
    struct node from, to;
    struct buf whole = {0}, range = {0};
    begin(&from, FORM_BLOCKS);
    begin(&to, FORM_BLOCKS);
    put_series(&from, 3, 1000);
    op_put_partition_deletion(&whole, (struct deletion){100 + 899, NOW_S});
    op_put_range_tombstone(&range, key_of(&to, 100), key_of(&to, 900),
                           (struct deletion){5000, NOW_S});
    check_ok(node_write(&to, table_of(&to), key_of(&to, 0), &whole), NULL, "write");
    check_ok(node_write(&to, table_of(&to), key_of(&to, 1), &range), NULL, "write");
    node_flush(&to);
    stream_all(&from, &to);
    node_flush(&to);
    assert_true(pieces.adopted > 0);
    assert_int_equal(stats_of(&to).level_rows, 100 + 200 + 1000);
    buf_free(&whole);
    buf_free(&range);
    node_free(&from);
    node_free(&to);
}

/* The schema changes before the pieces arrive, or while they wait for the flush. */
static void test_schema_changes(void **state)
{
    (void)state;
    struct option_pair zstd = {bytes_str("class"), bytes_str("ZstdCompressor")};
    for (int i = 0; i < 6; i++) {
        struct node from, to;
        begin(&from, FORM_BLOCKS);
        begin(&to, FORM_BLOCKS);
        to.store->options.copied_bytes = 1 << 20;
        put_series(&from, 2, 500);
        if (i % 2)
            stream_all(&from, &to);
        for (struct node *n = &to; n; n = n == &to ? &from : NULL)
            if (i / 2 == 0)
                drop_v1(n);
            else if (i / 2 == 1)
                alter(n, (struct schema_property){.name = bytes_str("gc_grace_seconds"),
                                                  .text = bytes_str("1000")});
            else
                alter(n, (struct schema_property){.name = bytes_str("compression"),
                                                  .is_map = true,
                                                  .map = {.items = &zstd, .count = 1}});
        if (i % 2 == 0)
            stream_all(&from, &to);
        node_flush(&to);
        if (i / 2 == 0)
            assert_int_equal(stats_of(&to).level_rows, 0);
        else
            assert_same(&to, &from, INT64_MIN);
        node_free(&from);
        node_free(&to);
    }
}

static void test_an_index_gets_the_rows(void **state)
{
    (void)state;
    struct node from, to;
    struct buf keys = {0};
    begin(&from, FORM_BLOCKS);
    begin(&to, FORM_BLOCKS);
    node_index(&to, "x", "v1", INDEX_VALUE);
    put_series(&from, 2, 70);
    stream_all(&from, &to);
    node_flush(&to);
    assert_true(pieces.converted > 0 && pieces.adopted == 0);
    check_ok(node_search(&to, &table_of(&to)->indexes[0], key_of(&to, 3), &keys), NULL, "search");
    assert_int_equal(keys.n, 2 * 10 * key_of(&to, 0).n);
    buf_free(&keys);
    node_free(&from);
    node_free(&to);
}

/* The receiver trains its own dictionary after the first half. Its walk then leaves the pieces of
 * the second half as they are. */
static void test_pieces_with_a_dictionary_are_packed_once(void **state)
{
    (void)state;
    struct node from, to;
    struct prng r;
    struct fail f = {0};
    struct buf text = {0}, items = {0};
    prng_init(&r, 1);
    begin(&from, FORM_BLOCKS);
    begin(&to, FORM_BLOCKS);
    to.store->options.copied_bytes = 256 << 10;
    for (size_t i = 0; i < 8000; i++) {
        for (text.n = 0; text.n < 300;)
            buf_printf(&text, "%llx ",
                       (unsigned long long)prng_below(&r, 300) * 0x9E3779B97F4A7C15);
        put_simple(&from, table_of(&from), key_of(&from, i), bytes_str("c"), 1, buf_bytes(&text));
    }
    node_flush(&from);
    node_purge(&from);
    assert_true(blocks_of(&from)->dictionary != 0);
    items_of(&from, TOKEN_MIN, eighth(3), INT64_MIN, one_shard, &items);
    pieces.converted += take_items(&to, buf_bytes(&items));
    node_flush(&to);
    for (bool done; blocks_of(&to)->dictionary == 0;) {
        struct purge_job *j = store_purge_begin(to.store, to.now, 0);
        check_ok(purge_job_step(j, 0, &done, &f), &f, "step");
        check_ok(store_purge_end(to.store, j), NULL, "end");
        assert_false(done);
    }
    assert_true(blocks_of(&to)->repacks_for_dictionary);
    items.n = 0;
    items_of(&from, eighth(3), TOKEN_MAX, INT64_MIN, one_shard, &items);
    pieces.converted += take_items(&to, buf_bytes(&items));
    node_flush(&to);
    node_purge(&to);
    assert_true(pieces.adopted > 0 && pieces.merged == 0 && !blocks_of(&to)->repacks);
    assert_true(stats_of(&to).block_bytes < stats_of(&from).block_bytes * 11 / 10);
    assert_same(&to, &from, INT64_MIN);
    buf_free(&text);
    buf_free(&items);
    node_free(&from);
    node_free(&to);
}

/* --- What is refused -------------------------------------------------------------------------- */

enum flaw {
    FLAW_NONE,
    FLAW_ORDER,
    FLAW_SAME_KEY,
    FLAW_TOKEN_OF_KEY,
    FLAW_KIND,
    FLAW_BODY,
    FLAW_MARKED,
    FLAW_BOUND,
    FLAW_FIRST,
    FLAW_LAST,
    FLAW_COUNT,
    FLAW_BYTES,
    FLAW_CHECKSUM,
    FLAW_OWNER,
    FLAWS
};

/* Offers a piece of two rows, whose checksum is right unless that is its flaw. */
static err_t offer(struct node *n, enum flaw flaw)
{
    struct token token = token_of_key(bytes_str("p"));
    uint8_t keys[2][13] = {{[9] = 1, 'p', LEVEL_ROW, 'a'}, {[9] = 1, 'p', LEVEL_ROW, 'b'}};
    uint8_t body[] = {ROW_MARKER, 2, 0, 0xFF};
    token.value += flaw == FLAW_TOKEN_OF_KEY;
    token_store(token, keys[0]);
    token_store(token, keys[1]);
    keys[0][12] = flaw == FLAW_ORDER ? 'c' : flaw == FLAW_SAME_KEY ? 'b' : 'a';
    keys[0][11] = flaw == FLAW_KIND ? LEVEL_RANGE : LEVEL_ROW;
    struct block_entry e[] = {{keys[0], body, 3, 13, flaw == FLAW_MARKED},
                              {keys[1], body, 3 + (flaw == FLAW_BODY), 13, ENTRY_GOOD}};
    struct stream_piece p = {.first = {token.value - (flaw == FLAW_FIRST)},
                             .last = {token.value + (flaw == FLAW_LAST)},
                             .head = {.own = entry_key(&e[flaw != FLAW_BOUND]),
                                      .count = 2 + (flaw == FLAW_COUNT),
                                      .bytes = 29 + e[1].payload_n + (flaw == FLAW_BYTES)}};
    struct buf laid = {0}, item = {0};
    struct piece_taker taker = {0};
    layout_put(e, 2, p.head.own, &laid);
    stream_piece_begin(&item, &p);
    piece_put_plain(buf_bytes(&laid), false, p.head.own, &item);
    item.p[item.n - 2] ^= (flaw == FLAW_CHECKSUM) * 4;
    struct token_owner owner = {token_shard(token, 2, 0) ^ (flaw == FLAW_OWNER), 2, 0};
    err_t err =
        store_take_piece(n->store, table_of(n), buf_bytes(&item), &owner, n->now.wall, &taker);
    piece_taker_free(&taker);
    buf_free(&laid);
    buf_free(&item);
    return err;
}

static void test_flawed_pieces_are_refused(void **state)
{
    (void)state;
    struct node n;
    begin(&n, FORM_BLOCKS);
    for (enum flaw flaw = FLAW_NONE + 1; flaw < FLAWS; flaw++)
        if (offer(&n, flaw) != ERR_CORRUPT || n.store->copied.n)
            fail_msg("flaw %d was not refused", flaw);
    store_set_pressure(n.store, DISK_FAILED_FLUSH, true);
    assert_int_equal(offer(&n, FLAW_NONE), ERR_DISK_FULL);
    store_set_pressure(n.store, DISK_FAILED_FLUSH, false);
    assert_int_equal(offer(&n, FLAW_NONE), OK);
    node_flush(&n);
    assert_int_equal(rows_of(&n, bytes_str("p")), 2);
    node_free(&n);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_against_a_model),
        cmocka_unit_test(test_a_series_arrives_as_it_is_stored),
        cmocka_unit_test(test_nothing_behind_the_cut_off_is_sent),
        cmocka_unit_test(test_a_newer_write_stays),
        cmocka_unit_test(test_a_step_that_fails_is_repeated),
        cmocka_unit_test(test_stored_tombstones_cover_pieces),
        cmocka_unit_test(test_schema_changes),
        cmocka_unit_test(test_an_index_gets_the_rows),
        cmocka_unit_test(test_pieces_with_a_dictionary_are_packed_once),
        cmocka_unit_test(test_flawed_pieces_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
