/* Blocks as a damaged disk could give them, with checksums that are right all the same: they are
 * refused or unpacked without harm. And entries made of the input come back as they were, however
 * they are packed. */
#include "cql/base/hash.h"
#include "cql/data/bucket.h"
#include "storage/blocks/piece.h"
#include "storage/blocks/times.h"

#include <stdlib.h>

#define REQUIRE(x)   \
    do {             \
        if (!(x))    \
            abort(); \
    } while (0)

enum { KEY_BYTES = 12, ENTRIES_MAX = 300, LAID_BYTES_MAX = 1 << 20 };

/* Makes the payloads of a piece in columns: first that of one entry, as a read does, and then all.
 * Both ways must give that entry the same bytes. */
static bool make_payloads(struct unpacked *u)
{
    if (u->count == 0 || u->entries->state != ENTRY_PENDING)
        return true;
    size_t index = u->laid.n % u->count;
    const struct block_entry *e = &u->entries[index];
    bool has_one = columns_take_payloads(&u->pending, index, index + 1, u->entries);
    uint32_t sum = crc32c(0, e->payload, e->payload_n);
    if (!columns_take_payloads(&u->pending, 0, u->count, u->entries))
        return false;
    REQUIRE(has_one && sum == crc32c(0, e->payload, e->payload_n));
    return true;
}

/* Returns a sum of all that was unpacked, so that each byte is looked at. */
static uint32_t unpack(const struct block *b, size_t i, struct dictionary *d, struct unpacked *u)
{
    uint8_t space[ENTRY_KEY_MAX];
    struct unpacker with = {0};
    struct packed p;
    uint32_t sum = 0;
    u->count = 0;
    if (piece_peek(b->pieces[i].stored, &p) && p.laid_bytes <= LAID_BYTES_MAX &&
        piece_unpack(&p, &with, p.dictionary_id ? d : NULL, u) &&
        piece_take(&p, &b->pieces[i], block_bound(b, i, space), u) && make_payloads(u))
        for (const struct block_entry *e = u->entries; e < u->entries + u->count; e++)
            sum = crc32c(crc32c(sum, e->key, e->key_n), e->payload, e->payload_n);
    unpacker_free(&with);
    return sum;
}

static void read_times(struct bytes stored)
{
    struct piece_times t = times_take(stored);
    struct second_range ends = times_bucket_ends(&t, &(struct bucket_rule){864000, 12});
    REQUIRE(times_include(&t, &t) && ends.least_s <= ends.greatest_s);
}

static void read_block(struct bytes key, struct bytes input, struct dictionary *d)
{
    struct buf value = {0};
    struct block b;
    struct unpacked u = {0};
    buf_put_bytes(&value, input);
    size_t head = value.n < 7 ? SIZE_MAX : 7u + load_be16(value.p + 5);
    if (head <= value.n)
        store_be32(value.p, crc32c(crc32c(0, key.p, key.n), value.p + 4, head - 4));
    if (block_parse(key, buf_bytes(&value), &b)) {
        block_parse_newest(&b);
        REQUIRE(block_find(&b, key) < b.count);
        for (size_t i = 0; i < b.count; i++) {
            read_times(b.pieces[i].times);
            unpack(&b, i, d, &u);
        }
    }
    unpacked_free(&u);
    buf_free(&value);
}

/* Packs entries, reads them, and reads them again with one byte changed. */
static void pack_and_read(struct cur *c, struct dictionary *d)
{
    static uint8_t keys[ENTRIES_MAX][KEY_BYTES];
    static struct block_entry entries[ENTRIES_MAX];
    uint8_t how = cur_u8(c), width = cur_u8(c), change = cur_u8(c);
    size_t at = cur_be16(c), count = 0;
    struct piece_maker m = {.packer.packing.way = (uint8_t)(PACK_PLAIN + how % 3),
                            .bytes = how & 4 ? 64 : PIECE_BYTES_DEFAULT};
    if (how & 8) {
        m.dictionary_id = d->id;
        m.packer.dictionary = buf_bytes(&d->bytes);
    }
    for (; count < ENTRIES_MAX && cur_left(c) > width; count++) {
        struct bytes payload = cur_take(c, how & 16 ? width : *c->p % (width + 1u));
        store_be32(keys[count] + 8, (uint32_t)count * how + (uint32_t)count);
        entries[count] =
            (struct block_entry){keys[count], payload.p, (uint32_t)payload.n, KEY_BYTES, 0};
    }
    if (count == 0)
        return;
    struct layout l = piece_choose(&m, entries, count);
    /* The maker rarely finds that arbitrary bytes are better in columns, so they are forced. */
    struct buf fields = {0};
    struct layout columns = columns_choose(entries, how & 64 ? count : 0, m.bytes, &fields);
    if (columns.count && m.packer.packing.way != PACK_PLAIN)
        l = columns;
    struct buf stored = {0}, value = {0};
    struct block_piece p = {.own = entry_key(&entries[l.count - 1]), .count = (uint32_t)l.count};
    struct block b;
    struct unpacked u = {0};
    for (size_t i = 0; i < l.count; i++)
        p.bytes += KEY_BYTES + entries[i].payload_n;
    piece_put(&m, &l, entries, p.own, &stored);
    p.stored = buf_bytes(&stored);
    block_put(&p, 1, &value);
    REQUIRE(value.n == block_bytes(&p, 1) && block_parse(p.own, buf_bytes(&value), &b));
    unpack(&b, 0, d, &u);
    REQUIRE(u.count == l.count);
    for (size_t i = 0; i < l.count; i++)
        REQUIRE(bytes_equal(entry_key(&u.entries[i]), entry_key(&entries[i])) &&
                bytes_equal(entry_payload(&u.entries[i]), entry_payload(&entries[i])));
    value.p[at % value.n] ^= change;
    read_block(p.own, buf_bytes(&value), d);
    unpacked_free(&u);
    piece_maker_free(&m);
    buf_free(&fields);
    buf_free(&stored);
    buf_free(&value);
}

/* The extents of the row in hand. */
static struct buf extents;

static bool put_extent(void *ctx, struct bytes bound, uint64_t id, struct bytes packed)
{
    (void)ctx;
    (void)bound;
    buf_be64(&extents, id);
    buf_lstr(&extents, packed);
    return true;
}

static bool get_extent(void *ctx, uint64_t id, struct bytes *packed)
{
    (void)ctx;
    for (struct cur c = cur_of(buf_bytes(&extents)); !cur_at_end(&c);) {
        uint64_t found = cur_be64(&c);
        *packed = cur_lstr(&c);
        if (found == id)
            return true;
    }
    return false;
}

/* Returns what is picked of a piece, in out. False: it is refused. */
static bool pick_from(struct bytes stored, const struct row_pick *pick, struct buf *out)
{
    struct unpacker with = {0};
    struct unpacked u = {0};
    struct packed p;
    bool is_read = piece_peek(stored, &p) && p.laid_bytes <= LAID_BYTES_MAX;
    p.get_extent = get_extent;
    if (is_read && p.outline.n)
        outline_bytes_of(p.outline, pick);
    is_read = is_read && piece_pick(&p, &with, NULL, pick, &u, out) == OK &&
              piece_unpack(&p, &with, NULL, &u);
    unpacked_free(&u);
    unpacker_free(&with);
    return is_read;
}

/* Makes a row of the input, and picks elements from its sections, also with one byte changed. */
static void pick_sections(struct cur *c)
{
    uint8_t how = cur_u8(c), change = cur_u8(c), from = cur_u8(c), to = cur_u8(c);
    size_t at = cur_be16(c);
    struct piece_maker m = {.packer.packing.way = (uint8_t)(PACK_PLAIN + how % 3),
                            .bytes = how & 8 ? 1 : 8,
                            .put_extent = put_extent};
    struct cell_span span = span_of_elements(1, bytes_of(&from, 1), bytes_of(&to, 1));
    struct row_pick pick = {&span, 1, how & 4 ? 3 : 0};
    struct buf row = {0}, stored = {0}, got = {0}, expected = {0};
    struct row_builder b;
    row_begin(&b, &row, 0, LIVENESS_NONE, DELETION_NONE);
    for (uint8_t i = 0; i < 200 && !cur_at_end(c); i++)
        row_put_cell(&b, &(struct cell){1, CELL_HAS_PATH, .path = bytes_of(&i, 1),
                                        .value = cur_take(c, 1 + *c->p % 40u)});
    piece_put(&m, NULL, &(struct block_entry){.payload = row.p, .payload_n = (uint32_t)row.n},
              bytes_str("key"), &stored);
    REQUIRE(pick_from(buf_bytes(&stored), &pick, &got));
    REQUIRE(row_pick(buf_bytes(&row), &pick, &expected) == OK);
    REQUIRE(bytes_equal(buf_bytes(&got), buf_bytes(&expected)));
    stored.p[at % stored.n] ^= change;
    pick_from(buf_bytes(&stored), &pick, &got);
    piece_maker_free(&m);
    buf_free(&row);
    buf_free(&stored);
    buf_free(&got);
    buf_free(&expected);
    buf_free(&extents);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct dictionary d = {.id = 1};
    struct cur c = cur_of(bytes_of(data, size));
    buf_put_str(&d.bytes, "words that rows have in common, and that pieces refer to");
    read_block(bytes_str("a key of a block"), bytes_of(data, size), &d);
    read_times(bytes_of(data, size));
    pack_and_read(&c, &d);
    c = cur_of(bytes_of(data, size));
    pick_sections(&c);
    dictionary_free(&d);
    return 0;
}
