/* Entries come back from columns byte for byte, whatever their values and shapes, and whichever of
 * them a reader asks for first. Damaged columns are refused or read without harm. Typical tables
 * reach their sizes. */
#include "tests/unit/storage/fixture.h"

#include <float.h>
#include <math.h>

enum { ROWS = 200, CELLS_MAX = 8, WIDE_CELLS = 120 };
#define COUNT_OF(array) (sizeof(array) / sizeof *(array))

static const int64_t epoch_us = INT64_C(1772323200000000);

struct table_rows {
    struct prng random;
    struct arena arena;
    struct block_entry entries[ROWS];
    size_t count;
};

static uint64_t below(struct table_rows *t, uint64_t n)
{
    return prng_below(&t->random, n);
}

static void rows_init(struct table_rows *t, uint64_t seed)
{
    t->count = 0;
    prng_init(&t->random, seed);
    arena_init(&t->arena, 0);
}

/* Each key and payload has memory of its own under the sanitizers, so that overruns are found. */
static void add_entry(struct table_rows *t, struct buf *key, struct buf *payload)
{
    struct bytes k = arena_dup(&t->arena, buf_bytes(key)),
                 p = arena_dup(&t->arena, buf_bytes(payload));
    t->entries[t->count++] =
        (struct block_entry){k.p, p.p, (uint32_t)p.n, (uint16_t)k.n, ENTRY_GOOD};
    buf_free(key);
    buf_free(payload);
}

static uint64_t double_bits(double x)
{
    uint64_t bits;
    memcpy(&bits, &x, sizeof x);
    return bits;
}

static uint32_t float_bits(float x)
{
    uint32_t bits;
    memcpy(&bits, &x, sizeof x);
    return bits;
}

/* --- Random tables ---------------------------------------------------------------------------- */

enum value_kind { DOUBLES, FLOATS, INTEGERS, STEPS, FEW_NUMBERS, NOISE, FEW_TEXTS, TEXTS, TYPES };

struct column_plan {
    enum value_kind type;
    size_t width;
    uint64_t base, step, spread;
    double scale;
    /* One value in this many is an extreme one, and one cell in this many is odd; 0: none. */
    uint64_t extreme_each, odd_each;
};

static uint64_t extreme_of(struct table_rows *t, const struct column_plan *c)
{
    static const double doubles[] = {0.0,       -0.0,       INFINITY, -INFINITY,    NAN,
                                     DBL_MAX,   -DBL_MAX,   DBL_MIN,  DBL_TRUE_MIN, -DBL_TRUE_MIN,
                                     0x1p52,    0x1p52 - 1, -0x1p53,  0x1p63,       -0x1p63,
                                     0.1 + 0.2, 0.0005};
    static const float floats[] = {0.0f,         -0.0f,         INFINITY, -INFINITY,
                                   NAN,          FLT_MAX,       -FLT_MAX, FLT_MIN,
                                   FLT_TRUE_MIN, -FLT_TRUE_MIN, 0x1p24f,  0x1p63f};
    uint64_t top = UINT64_C(1) << (8 * c->width - 1), integers[] = {0, 1, top - 1, top, UINT64_MAX};
    /* These NaNs have any sign and payload, and half of them are signalling ones. */
    if (c->type <= FLOATS && below(t, 4) == 0)
        return prng_u64(&t->random) |
               (c->type == DOUBLES ? UINT64_C(0x7FF0000000000001) : 0x7F800001);
    if (c->type == DOUBLES)
        return double_bits(doubles[below(t, COUNT_OF(doubles))]);
    if (c->type == FLOATS)
        return float_bits(floats[below(t, COUNT_OF(floats))]);
    return integers[below(t, COUNT_OF(integers))];
}

static bool one_in(struct table_rows *t, uint64_t each)
{
    return each && below(t, each) == 0;
}

static uint64_t number_of(struct table_rows *t, struct column_plan *c, size_t row)
{
    if (one_in(t, c->extreme_each))
        return extreme_of(t, c);
    uint64_t noise = below(t, c->spread);
    double decimal = (double)((int64_t)(c->base % 2000) - 1000 + (int64_t)noise) / c->scale;
    switch (c->type) {
    case DOUBLES: return double_bits(decimal);
    case FLOATS: return float_bits((float)decimal);
    case INTEGERS: return c->base + c->step * row + noise * 1000;
    case STEPS: return c->base += c->step + noise;
    default: return c->base * (noise % 18);
    }
}

static void put_value(struct table_rows *t, struct column_plan *c, size_t row, struct buf *out)
{
    uint8_t number[8];
    if (c->type <= FEW_NUMBERS) {
        store_be64(number, number_of(t, c, row));
        buf_put(out, number + 8 - c->width, c->width);
    } else if (c->type == NOISE) {
        for (size_t i = 0; i < c->step % 24; i++)
            buf_u8(out, (uint8_t)(c->base >> i & 1 ? below(t, 256) : i));
    } else {
        uint64_t choice = below(t, c->type == FEW_TEXTS ? 1 + c->base % 18 : 1000);
        for (size_t i = 0; i < choice * c->width % (c->type == FEW_TEXTS ? 150 : 40); i++)
            buf_u8(out, (uint8_t)('a' + (choice + i) % 26));
    }
}

static struct column_plan draw_column(struct table_rows *t)
{
    static const double scales[] = {1, 10, 100, 1000, 10000, 3};
    enum value_kind type = (enum value_kind)below(t, TYPES);
    struct column_plan c = {.type = type};
    c.width = type == DOUBLES ? 8 : type == FLOATS ? 4 : 1 + below(t, 8);
    c.base = prng_u64(&t->random);
    c.base >>= below(t, 64);
    c.step = prng_u64(&t->random);
    c.step >>= below(t, 64);
    c.spread = UINT64_C(1) << below(t, 62) / (1 + 3 * (c.base & 1));
    c.scale = scales[below(t, COUNT_OF(scales))];
    c.extreme_each = below(t, 3) ? 0 : 1 + below(t, 60);
    c.odd_each = below(t, 4) ? 0 : 1 + below(t, 30);
    return c;
}

/* An odd cell is missing, null, empty, of another time or TTL, or part of a collection. */
static void put_random_cell(struct table_rows *t, struct column_plan *c, struct cell cell,
                            struct row_builder *b)
{
    struct buf value = {0};
    put_value(t, c, t->count, &value);
    cell.value = buf_bytes(&value);
    uint64_t oddity = one_in(t, c->odd_each) ? 1 + below(t, 6) : 0;
    if (oddity == 2)
        cell.flags = CELL_TOMBSTONE;
    if (oddity == 3)
        cell.value.n = 0;
    if (oddity == 4)
        cell.timestamp -= (int64_t)below(t, 1 << 20);
    if (oddity == 5)
        cell.ttl = 1 + (int32_t)below(t, 200);
    if (oddity == 6) {
        row_put_cell(b, &(struct cell){cell.column_id, CELL_COMPLEX_DELETION, .timestamp = 1});
        cell.flags |= CELL_HAS_PATH | CELL_FORM;
        cell.path = cell.form = cell.value;
    }
    if (oddity != 1)
        row_put_cell(b, &cell);
    buf_free(&value);
}

static void put_random_row(struct table_rows *t, uint64_t seed, struct column_plan *columns,
                           size_t count, struct buf *out)
{
    static const int64_t times[] = {INT64_MIN + 1, -1, 0, INT64_MAX};
    int64_t time = epoch_us + (int64_t)(t->count * 10000000 + below(t, 50000));
    int64_t expiry = time / 1000000 + 86400;
    bool is_odd = seed % 5 == 0 && below(t, 10) == 0, expires = seed % 2;
    time = is_odd && below(t, 2) ? times[below(t, COUNT_OF(times))] : time;
    struct liveness marker = {time, expires ? 86400 : 0, expiry, NULL};
    struct row_builder b;
    row_begin(&b, out, time, seed % 3 == 0 || (is_odd && below(t, 2)) ? LIVENESS_NONE : marker,
              is_odd && below(t, 2) ? (struct deletion){time - 1, expiry} : DELETION_NONE);
    for (size_t i = 0; i < count; i++)
        put_random_cell(t, &columns[i],
                        (struct cell){(uint32_t)(i + seed % 4 * 42), expires ? CELL_EXPIRING : 0,
                                      86400, time < 0 ? 0 : time, .local_deletion_s = expiry},
                        &b);
    /* Some payloads are no rows at all. */
    if (is_odd && below(t, 2))
        out->n = below(t, out->n);
    if (is_odd && out->n && below(t, 2))
        out->p[below(t, out->n)] ^= 0x80;
}

static void draw_table(struct table_rows *t, uint64_t seed)
{
    struct column_plan columns[CELLS_MAX];
    rows_init(t, seed);
    struct column_plan clustering = draw_column(t);
    size_t count = below(t, CELLS_MAX + 1), of_partition = below(t, 2) ? ROWS : 1 + below(t, 12);
    for (size_t i = 0; i < count; i++)
        columns[i] = draw_column(t);
    while (t->count < ROWS) {
        struct buf key = {0}, payload = {0};
        buf_be64(&key, t->count / of_partition * UINT64_C(0x123456789ABCDF));
        if (!one_in(t, clustering.odd_each))
            put_value(t, &clustering, t->count, &key);
        put_random_row(t, seed, columns, count, &payload);
        add_entry(t, &key, &payload);
    }
}

/* --- Round trips ------------------------------------------------------------------------------ */

static void check_entry(const struct block_entry *got, const struct block_entry *wanted,
                        uint64_t seed)
{
    if (got->state != ENTRY_GOOD || !bytes_equal(entry_key(got), entry_key(wanted)) ||
        !bytes_equal(entry_payload(got), entry_payload(wanted)))
        fail_msg("seed %llu: an entry has changed", (unsigned long long)seed);
}

/* Reads a random part of the entries. Returns false if the bytes are refused. */
static bool take_part(struct table_rows *t, struct bytes laid, struct bytes bound, size_t count,
                      const struct block_entry *wanted, uint64_t seed)
{
    struct block_entry got[COLUMN_ROWS_MAX];
    struct column_payloads payloads;
    struct buf made = {0};
    size_t first = below(t, 3) ? below(t, count) : 0;
    size_t end = below(t, 2) ? first + 1 : count - below(t, count - first) * below(t, 2);
    bool is_taken = columns_take_keys(laid, bound, got, count, &made, &payloads) &&
                    columns_take_payloads(&payloads, first, end, got);
    for (size_t i = first; is_taken && i < end; i++) {
        assert_true(got[i].key_n <= ENTRY_KEY_MAX && got[i].payload >= made.p &&
                    got[i].payload + got[i].payload_n <= made.p + made.n);
        if (wanted)
            check_entry(&got[i], &wanted[i], seed);
    }
    assert_true(made.n <= 74 << 10);
    buf_free(&made);
    return is_taken;
}

static uint64_t seeds_count(void)
{
    return getenv("SEEDS") ? strtoull(getenv("SEEDS"), NULL, 10) : 600;
}

static void test_any_entries_come_back(void **state)
{
    (void)state;
    size_t in_columns = 0, refused = 0, damaged = 0;
    for (uint64_t seed = 1; seed <= seeds_count(); seed++) {
        struct table_rows t;
        struct buf fields = {0};
        draw_table(&t, seed);
        for (size_t at = 0, count; at < ROWS; at += count ? count : COLUMN_ROWS_MIN) {
            const struct block_entry *e = t.entries + at;
            struct layout l = columns_choose(e, ROWS - at, (size_t)256 << below(&t, 6), &fields);
            if ((count = l.count) == 0)
                continue;
            struct bytes bound = entry_key(&e[count - 1]);
            struct buf laid = {0};
            columns_put_entries(&l, e, bound, &laid);
            struct bytes exact = arena_dup(&t.arena, buf_bytes(&laid));
            for (int i = 0; i < 6; i++)
                assert_true(take_part(&t, exact, bound, count, e, seed));
            assert_false(
                take_part(&t, bytes_of(exact.p, below(&t, exact.n)), bound, count, NULL, seed));
            for (int i = 0; i < 4; i++, damaged++) {
                laid.p[below(&t, laid.n)] = (uint8_t)below(&t, 256);
                refused +=
                    !take_part(&t, arena_dup(&t.arena, buf_bytes(&laid)), bound, count, NULL, seed);
            }
            in_columns += count;
            buf_free(&laid);
        }
        buf_free(&fields);
        arena_free(&t.arena);
    }
    assert_true(in_columns > seeds_count() * ROWS * 3 / 4);
    assert_true(refused > 0 && refused < damaged);
}

/* These results are part of the format, and must be the same on every processor. */
static void test_decimals_are_exact(void **state)
{
    (void)state;
    assert_int_equal(decimal_bits(3, 1, 8), UINT64_C(0x3FD3333333333333));
    assert_int_equal(decimal_bits((uint64_t)-12345, 3, 8), UINT64_C(0xC028B0A3D70A3D71));
    assert_int_equal(decimal_bits(213, 1, 4), 0x41AA6666);
    unsigned places;
    uint64_t integers[2], values[] = {double_bits(21.5), double_bits(-0.25)};
    assert_true(decimals_find(values, 2, 8, &places, integers));
    assert_true(places == 2 && integers[0] == 2150 && integers[1] == (uint64_t)-25);
    static const double others[] = {-0.0, NAN, INFINITY, DBL_TRUE_MIN, DBL_MAX, 0.1 + 0.2, 0.0005};
    for (size_t i = 0; i < COUNT_OF(others); i++) {
        values[1] = double_bits(others[i]);
        assert_false(decimals_find(values, 2, 8, &places, integers));
    }
}

/* --- Sizes ------------------------------------------------------------------------------------ */

enum sample { POINTS, EXPIRING_POINTS, POINTS_WITH_NULLS, WIDE_ROWS, RANDOM_BYTES };

static void make_sample(struct table_rows *t, enum sample sample)
{
    rows_init(t, 1);
    for (int64_t i = 0; i < ROWS; i++) {
        struct buf key = {0}, payload = {0};
        struct row_builder b;
        uint8_t value[104];
        int64_t time = epoch_us + i * 10000000 + (int64_t)below(t, 50000);
        int32_t ttl = sample == EXPIRING_POINTS ? 86400 : 0;
        int64_t expiry = time / 1000000 + ttl + (int64_t)below(t, 2);
        buf_put_str(&key, "a token, and the name of a series");
        buf_be64(&key, (uint64_t)(epoch_us / 1000 + i * 10000));
        row_begin(&b, &payload, time, (struct liveness){time, ttl, expiry, NULL}, DELETION_NONE);
        size_t cells = sample == WIDE_ROWS ? WIDE_CELLS : sample == RANDOM_BYTES ? 1 : 2;
        for (uint32_t id = 1; id <= cells; id++) {
            bool is_null = sample == POINTS_WITH_NULLS && id == 1 && below(t, 10) == 0;
            for (size_t at = 0; at < sizeof value; at += 8)
                store_be64(value + at, prng_u64(&t->random));
            if (sample != RANDOM_BYTES)
                store_be64(value, double_bits((double)(200 + below(t, 16)) / 10));
            if (!is_null)
                row_put_cell(&b, &(struct cell){
                                     id, ttl ? CELL_EXPIRING : 0, ttl, time, expiry,
                                     .value = {value, sample == RANDOM_BYTES ? sizeof value : 8}});
        }
        add_entry(t, &key, &payload);
    }
}

/* Packs a sample and reads it again. Returns the bytes for a row, in tenths, and counts the rows
 * that were in columns. */
static size_t pack_sample(enum sample sample, size_t *in_columns_out)
{
    struct table_rows t;
    struct piece_maker m = {.packer.packing.way = PACK_LZ4, .bytes = PIECE_BYTES_DEFAULT};
    struct buf stored = {0};
    struct unpacked u = {0};
    size_t bytes = 0;
    make_sample(&t, sample);
    *in_columns_out = 0;
    for (const struct block_entry *e = t.entries; e < t.entries + ROWS;
         e += u.count, stored.n = 0) {
        struct layout l = piece_choose(&m, e, (size_t)(t.entries + ROWS - e));
        struct block_piece head = {.count = (uint32_t)l.count, .own = entry_key(&e[l.count - 1])};
        struct packed p;
        for (size_t i = 0; i < l.count; i++)
            head.bytes += e[i].key_n + e[i].payload_n;
        piece_put(&m, &l, e, head.own, &stored);
        assert_true(piece_check(buf_bytes(&stored), head.own, &p) &&
                    piece_unpack(&p, &(struct unpacker){0}, NULL, &u) &&
                    piece_take(&p, &head, head.own, &u));
        for (size_t i = 0; i < l.count; i++) {
            assert_true(u.entries[i].state == ENTRY_GOOD || piece_make_payload(&u, i, i));
            check_entry(&u.entries[i], &e[i], sample);
        }
        assert_false(p.in_planes);
        *in_columns_out += p.in_columns ? l.count : 0;
        bytes += stored.n;
    }
    unpacked_free(&u);
    buf_free(&stored);
    piece_maker_free(&m);
    arena_free(&t.arena);
    return bytes * 10 / ROWS;
}

static void test_numbers_take_few_bytes(void **state)
{
    (void)state;
    /* A write time has 16 random bits, an expiry has 1, and each value has 4. */
    static const size_t tenths_max[] = {
        [POINTS] = 40, [EXPIRING_POINTS] = 47, [POINTS_WITH_NULLS] = 43, [WIDE_ROWS] = 1300};
    size_t in_columns;
    for (enum sample sample = POINTS; sample <= WIDE_ROWS; sample++) {
        assert_in_range(pack_sample(sample, &in_columns), 30, tenths_max[sample]);
        assert_int_equal(in_columns, ROWS);
    }
}

static void test_rows_are_kept_where_columns_gain_little(void **state)
{
    (void)state;
    size_t in_columns;
    pack_sample(RANDOM_BYTES, &in_columns);
    assert_int_equal(in_columns, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_any_entries_come_back),
        cmocka_unit_test(test_decimals_are_exact),
        cmocka_unit_test(test_numbers_take_few_bytes),
        cmocka_unit_test(test_rows_are_kept_where_columns_gain_little),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
