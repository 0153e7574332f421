/* A table's map of entries against a sorted array: puts and deletes in any order, in each way of
 * packing, while that way and the dictionary change; and with a byte of the file spoiled. */
/* Tiers: rest, and long with sanitizers. */
#include "tests/model/column_reads.h"
#include "tests/unit/storage/fixture.h"

enum { SLOT = 1, KEYS = 3000, KEY_BYTES_MAX = 80 };

struct world {
    char directory[512];
    struct prng random;
    struct kv_env *env;
    struct map_state state;
    struct packing packing;
    size_t piece_bytes;
    /* By key. */
    struct buf payloads[KEYS];
    bool is_there[KEYS];
    struct entry_map map;
    uint64_t seed;
};

#define CHECK(w, x) check(w, x, #x, __LINE__)
static void check(const struct world *w, bool holds, const char *what, int line)
{
    if (!holds)
        fail_msg("seed %llu, line %d: %s", (unsigned long long)w->seed, line, what);
}

/* Ascending. The first third are partitions of one row, the others have a few hundred each; the
 * very first is of the least token, as entries of indexes are. */
static struct bytes key_of(size_t i, uint8_t *out)
{
    size_t partition = i < KEYS / 3 ? i : i / 250 * 250, n = 10 + partition % 5 * 9;
    memset(out, 0, n);
    store_be32(out, (uint32_t)partition * 1299709);
    out[n] = LEVEL_ROW;
    store_be32(out + n + 1, (uint32_t)(i - partition) * 10007);
    return bytes_of(out, n + 5);
}

static void make_payload(struct world *w, size_t i, struct buf *out)
{
    static const char *const words[] = {"replica ", "token ", "the ", "of a ", "partition "};
    uint64_t kind = prng_below(&w->random, 200);
    size_t n = kind < 3 ? 3000 + prng_below(&w->random, 9000) : prng_below(&w->random, 300);
    out->n = 0;
    if (i >= KEYS * 3 / 4 && kind > 0) { /* rows of a number, which some lack */
        struct row_builder b;
        row_begin(&b, out, (int64_t)(i * 1000 + n), LIVENESS_NONE, DELETION_NONE);
        if (kind % 9)
            row_put_cell(&b, &(struct cell){1, .value = bytes_of(&kind, sizeof kind)});
        return;
    }
    if (i >= KEYS / 2 && kind > 0) { /* a time series */
        buf_printf(out, "at %06zu is %d%s", i * 10, (int)(kind % 7), kind % 9 ? "" : " or so");
        return;
    }
    while (out->n < n)
        if (kind % 4 == 0)
            buf_be64(out, prng_u64(&w->random));
        else if (kind % 4 == 1) /* cells of numbers */
            buf_printf(out, "%c....%c..", (int)(out->n / 8 % 90 + 32),
                       (int)prng_below(&w->random, 9) + 48);
        else
            buf_put_str(out, words[prng_below(&w->random, 5)]);
}

static void begin_writing(struct world *w)
{
    struct kv_txn *txn;
    CHECK(w, kv_write_begin(w->env, &txn) == OK && kv_slot_create(txn, SLOT) == OK);
    w->map = (struct entry_map){.txn = txn, .slot = SLOT};
    CHECK(w, entry_map_begin(&w->map, &w->state, w->packing, w->piece_bytes) == OK);
}

static void end_writing(struct world *w)
{
    struct kv_txn *txn = w->map.txn;
    CHECK(w, entry_map_finish(&w->map) == OK);
    entry_map_end(&w->map);
    CHECK(w, kv_write_commit(txn) == OK);
}

/* With a memory of its own, so that no dictionary is known. */
static void begin_reading(struct world *w)
{
    w->map = (struct entry_map){.slot = SLOT, .state = &w->state, .memory = map_memory_new()};
    CHECK(w, kv_reader_new(w->env, &w->map.txn) == OK && kv_reader_renew(w->map.txn) == OK);
    CHECK(w, kv_cursor_new(w->map.txn, SLOT, &w->map.kv) == OK);
}

static void end_reading(struct world *w)
{
    struct kv_txn *txn = w->map.txn;
    entry_map_end(&w->map);
    kv_reader_free(txn);
}

/* Returns the first key that is there from i on, going so; -1 or KEYS if there is none. */
static int find_there(const struct world *w, int i, int step)
{
    while (i >= 0 && i < KEYS && !w->is_there[i])
        i += step;
    return i;
}

static void check_place(struct world *w, err_t err, struct bytes key, int i)
{
    uint8_t space[KEY_BYTES_MAX];
    struct bytes payload;
    CHECK(w, err == (i < 0 || i == KEYS ? ERR_NOT_FOUND : OK));
    if (err != OK)
        return;
    CHECK(w, bytes_equal(key, key_of((size_t)i, space)));
    CHECK(w, entry_map_payload(&w->map, MAP_ROWS, &payload) == OK);
    CHECK(w, bytes_equal(payload, buf_bytes(&w->payloads[i])));
}

/* Returns whether the key's entry could be read. It is never a wrong one, and never missing. */
static bool check_get(struct world *w, size_t i)
{
    uint8_t space[KEY_BYTES_MAX];
    struct bytes payload;
    err_t err = entry_map_get(&w->map, key_of(i, space), &payload);
    CHECK(w, err == ERR_CORRUPT || err == (w->is_there[i] ? OK : ERR_NOT_FOUND));
    CHECK(w, err != OK || bytes_equal(payload, buf_bytes(&w->payloads[i])));
    return err != ERR_CORRUPT;
}

static void check_walk(struct world *w, int from, int step, int steps)
{
    uint8_t space[KEY_BYTES_MAX];
    struct bytes key = key_of((size_t)from, space);
    int i = find_there(w, step > 0 ? from : from - 1, step);
    err_t err = step > 0 ? entry_map_seek(&w->map, MAP_ROWS, key, &key)
                         : entry_map_seek_before(&w->map, MAP_ROWS, key, &key);
    for (check_place(w, err, key, i); err == OK && steps--; check_place(w, err, key, i)) {
        if (prng_below(&w->random, 16) == 0)
            CHECK(w, check_get(w, prng_below(&w->random, KEYS)));
        i = find_there(w, i + step, step);
        err = step > 0 ? entry_map_next(&w->map, MAP_ROWS, &key)
                       : entry_map_prev(&w->map, MAP_ROWS, &key);
    }
}

static void check_all(struct world *w)
{
    begin_reading(w);
    check_walk(w, 0, 1, KEYS);
    check_walk(w, KEYS - 1, -1, KEYS / 8);
    for (size_t i = prng_below(&w->random, 5); i < KEYS; i += 5)
        CHECK(w, check_get(w, i));
    end_reading(w);
}

static void change(struct world *w, size_t i, bool deletes)
{
    uint8_t space[KEY_BYTES_MAX];
    if (deletes) {
        CHECK(w, entry_map_del(&w->map, key_of(i, space)) == (w->is_there[i] ? OK : ERR_NOT_FOUND));
    } else {
        make_payload(w, i, &w->payloads[i]);
        CHECK(w, entry_map_put(&w->map, key_of(i, space), buf_bytes(&w->payloads[i]), false) == OK);
    }
    w->is_there[i] = !deletes;
}

/* Some stretches, some single keys, and looks at both in between. */
static void write_some(struct world *w)
{
    begin_writing(w);
    for (uint64_t n = 1 + prng_below(&w->random, 12); n--;) {
        size_t from = prng_below(&w->random, KEYS), step = 1 + prng_below(&w->random, 3);
        size_t count = prng_below(&w->random, 3) ? 1 : prng_below(&w->random, 500);
        bool deletes = prng_below(&w->random, 4) == 0;
        for (size_t i = from; i < KEYS && count--; i += step)
            change(w, i, deletes);
        check_walk(w, (int)from, prng_below(&w->random, 2) ? 1 : -1, 30);
    }
    end_writing(w);
}

/* Fills the new map as a release without blocks did. */
static void write_values(struct world *w)
{
    struct kv_txn *txn;
    struct buf value = {0};
    uint8_t space[KEY_BYTES_MAX];
    CHECK(w, kv_write_begin(w->env, &txn) == OK && kv_slot_create(txn, SLOT) == OK);
    for (size_t i = 0; i < KEYS; i += 1 + prng_below(&w->random, 3)) {
        make_payload(w, i, &w->payloads[i]);
        w->is_there[i] = true;
        value.n = 0;
        value_encode(&value, key_of(i, space), buf_bytes(&w->payloads[i]), false);
        CHECK(w, kv_put(txn, SLOT, key_of(i, space), buf_bytes(&value)) == OK);
    }
    CHECK(w, kv_write_commit(txn) == OK);
    buf_free(&value);
    check_all(w);
}

static void keep_up(struct world *w, size_t bytes)
{
    begin_writing(w);
    CHECK(w, entry_map_keep_up(&w->map, 1, bytes) == OK);
    end_writing(w);
}

/* Returns how many values of the file are blocks, or neither blocks nor of the map's own. The
 * state's count of their bytes must be right. */
static size_t count_values(struct world *w, bool blocks)
{
    struct bytes key, value;
    size_t count = 0, bytes = 0;
    begin_reading(w);
    err_t err = kv_seek(w->map.kv, bytes_of("\0\0\0\0\0\0\0\0\0\0\1", 11), &key, &value);
    for (; err == OK; err = kv_next(w->map.kv, &key, &value)) {
        count += value_is_block(value) == blocks;
        bytes += value_is_block(value) ? value.n : 0;
    }
    end_reading(w);
    CHECK(w, bytes == w->state.block_bytes);
    return count;
}

static struct world *world_new(uint64_t seed, enum pack_way way)
{
    struct world *w = calloc(1, sizeof *w);
    struct fail fail = {0};
    make_directory(w->directory, sizeof w->directory);
    struct kv_options o = {.directory = w->directory, .map_bytes = 256 << 20, .slots_max = 4};
    assert_int_equal(kv_open(&o, &w->env, &fail), OK);
    prng_init(&w->random, w->seed = seed);
    w->packing.way = (uint8_t)way;
    w->piece_bytes = seed % 2 ? 64 : PIECE_BYTES_DEFAULT;
    return w;
}

static void world_free(struct world *w)
{
    for (size_t i = 0; i < KEYS; i++)
        buf_free(&w->payloads[i]);
    kv_close(w->env);
    remove_directory(w->directory);
    free(w);
}

static uint64_t seeds(uint64_t usual)
{
    return getenv("SEEDS") ? strtoull(getenv("SEEDS"), NULL, 10) : usual;
}

static void test_random(void **state)
{
    (void)state;
    static const struct packing ways[] = {
        {PACK_PLAIN, 0}, {PACK_LZ4, 0}, {PACK_LZ4, 3}, {PACK_ZSTD, 1}};
    for (uint64_t seed = 1; seed <= seeds(8); seed++) {
        struct world *w = world_new(seed, (enum pack_way)(PACK_PLAIN + seed / 2 % 3));
        if (seed % 4 == 0)
            write_values(w);
        for (int round = 0; round < 30; round++) {
            uint64_t what = prng_below(&w->random, 20);
            if (what == 0 && round > 5)
                w->packing = ways[prng_below(&w->random, 4)];
            if (what < 4 && map_state_wants_upkeep(&w->state, w->packing))
                keep_up(w, 30000);
            else
                write_some(w);
            if (round % 3 == 0)
                check_all(w);
        }
        while (map_state_wants_upkeep(&w->state, w->packing))
            keep_up(w, 100000);
        CHECK(w, count_values(w, false) == 0);
        check_all(w);
        world_free(w);
    }
    assert_true(column_reads > 1000);
}

/* --- Dictionaries ----------------------------------------------------------------------------- */

/* Texts of a few hundred words, of which a piece has too few twice. */
static void write_texts(struct world *w, uint64_t language)
{
    uint8_t space[KEY_BYTES_MAX];
    begin_writing(w);
    for (size_t i = 0; i < KEYS; i++) {
        struct buf *text = &w->payloads[i];
        for (text->n = 0; text->n < 400;)
            buf_printf(text, "%llx ",
                       (unsigned long long)((prng_below(&w->random, 300) + language) *
                                            0x9E3779B97F4A7C15));
        w->is_there[i] = true;
        CHECK(w, entry_map_put(&w->map, key_of(i, space), buf_bytes(text), false) == OK);
    }
    end_writing(w);
}

/* Changes a byte of the value at that place of the file, or with by 0 zeroes all. Returns its
 * length. */
static size_t spoil(struct world *w, size_t place, size_t at, uint8_t by)
{
    struct kv_txn *txn;
    struct kv_cursor *c;
    struct bytes key, value;
    struct buf copy = {0};
    CHECK(w, kv_write_begin(w->env, &txn) == OK);
    CHECK(w, kv_cursor_new(txn, SLOT, &c) == OK);
    CHECK(w, kv_seek(c, bytes_of("", 1), &key, &value) == OK);
    while (place--)
        CHECK(w, kv_next(c, &key, &value) == OK);
    kv_cursor_free(c);
    buf_put_bytes(&copy, key);
    buf_put_bytes(&copy, value);
    if (by)
        copy.p[key.n + at % value.n] ^= by;
    else
        memset(copy.p + key.n, 0, value.n);
    CHECK(w, kv_put(txn, SLOT, bytes_of(copy.p, key.n), bytes_of(copy.p + key.n, value.n)) == OK);
    CHECK(w, kv_write_commit(txn) == OK);
    buf_free(&copy);
    return value.n;
}

static size_t count_unreadable(struct world *w)
{
    size_t count = 0;
    begin_reading(w);
    for (size_t i = 0; i < KEYS; i++)
        count += !check_get(w, i);
    end_reading(w);
    return count;
}

static void test_dictionaries(void **state)
{
    (void)state;
    for (enum pack_way way = PACK_LZ4; way <= PACK_ZSTD; way++) {
        struct world *w = world_new(2 * way, way);
        write_texts(w, 0);
        uint64_t without = w->state.block_bytes;
        while (map_state_wants_upkeep(&w->state, w->packing))
            keep_up(w, 300000);
        uint32_t first = w->state.dictionary;
        CHECK(w, first != 0 && w->state.block_bytes < without / 2);

        /* Other words need another one. The old one stays while the walk goes, between writes. */
        write_texts(w, 1000);
        keep_up(w, 0);
        CHECK(w, w->state.old_dictionary == first && w->state.dictionary != first);
        while (map_state_wants_upkeep(&w->state, w->packing)) {
            keep_up(w, 300000);
            check_all(w);
        }
        CHECK(w, w->state.old_dictionary == 0 && w->state.block_bytes < without / 2);

        /* The file begins with its two copies, and has no other. One of them is enough. */
        CHECK(w, spoil(w, 0, 100, 1) > BLOCK_BYTES && count_unreadable(w) == 0);
        CHECK(w, spoil(w, 1, 100, 1) > BLOCK_BYTES && count_unreadable(w) == KEYS);
        CHECK(w, spoil(w, 2, 100, 1) <= BLOCK_BYTES);
        world_free(w);
    }
}

/* --- Damage ----------------------------------------------------------------------------------- */

/* A walk that is not to pass holes ends at them with an error, whichever way it goes. */
static void check_walks_fail(struct world *w)
{
    struct bytes key, payload;
    begin_reading(w);
    err_t err = entry_map_seek(&w->map, MAP_ROWS, bytes_of("", 1), &key);
    while (err == OK && (err = entry_map_payload(&w->map, MAP_ROWS, &payload)) == OK)
        err = entry_map_next(&w->map, MAP_ROWS, &key);
    CHECK(w, err == ERR_CORRUPT);
    err = entry_map_seek_before(&w->map, MAP_ROWS, bytes_str("\xFF\xFF"), &key);
    while (err == OK && (err = entry_map_payload(&w->map, MAP_ROWS, &payload)) == OK)
        err = entry_map_prev(&w->map, MAP_ROWS, &key);
    CHECK(w, err == ERR_CORRUPT);
    end_reading(w);
}

static void test_damage(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= seeds(24); seed++) {
        struct world *w = world_new(seed, (enum pack_way)(PACK_PLAIN + seed % 3));
        bool is_lost[KEYS];
        begin_writing(w);
        for (size_t i = 0; i < KEYS; i += 1 + i % 2)
            change(w, i, false);
        end_writing(w);
        /* Of the head, of anything, or a page of zeros. */
        spoil(w, prng_below(&w->random, count_values(w, true)),
              prng_below(&w->random, seed % 4 ? BLOCK_BYTES : 12),
              seed % 5 ? (uint8_t)(1 << seed % 8) : 0);
        begin_reading(w);
        for (size_t i = 0; i < KEYS; i++)
            is_lost[i] = !check_get(w, i);
        end_reading(w);
        size_t lost = count_unreadable(w);
        CHECK(w, lost > 0 && lost < KEYS / 3);
        check_walks_fail(w);

        /* Writes beside it and a walk that packs all anew do not hide it. */
        begin_writing(w);
        for (size_t i = 0; i < KEYS; i += 3)
            if (!is_lost[i])
                change(w, i, i % 2);
        end_writing(w);
        CHECK(w, count_unreadable(w) >= lost);
        w->packing = (struct packing){PACK_LZ4, 1};
        while (map_state_wants_upkeep(&w->state, w->packing))
            keep_up(w, 50000);
        CHECK(w, count_unreadable(w) >= lost);
        check_walks_fail(w);

        /* What is written into it is there once the holes are closed. */
        begin_writing(w);
        for (size_t i = 0; i < KEYS; i++)
            if (is_lost[i] && w->is_there[i])
                change(w, i, false);
        end_writing(w);
        CHECK(w, w->state.damages == 0 || count_unreadable(w) >= lost);
        w->state.healed = w->state.damages;
        check_all(w);
        world_free(w);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_random),
        cmocka_unit_test(test_dictionaries),
        cmocka_unit_test(test_damage),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
