/* See block.h. */
#include "storage/blocks/block.h"

#include "cql/base/hash.h"

#include <stdlib.h>

enum {
    /* The byte behind a value's checksum. */
    IS_GOOD = 0,
    IS_MARKED = 1,
    IS_BLOCK = 2,
    BLOCK_HEAD_AT = VALUE_HEAD_BYTES + 2,
    /* Below a piece's count, in the head. */
    HEAD_LARGE = 1,
    HEAD_HOLE = 2,
    /* The byte behind a piece's checksum. */
    WAY_MASK = 3,
    IN_PLANES = 4,
    HAS_DICTIONARY = 8,
    HAS_STRIDE = 16,
    IN_SECTIONS = 32,
    HAS_EXTENTS = 64,
    PIECE_HEAD_BYTES = 5,
    FEW_PLANE_ROWS = 32,
    /* After so many pieces that did not shrink, only each of so many is tried. */
    MISSES_MAX = 4,
    TRIED_EACH = 16,
    /* Entries as long as this, on average, may have a stride. */
    STRIDE_ENTRY_BYTES = 256,
    STRIDE_BYTES_MAX = 64 << 10,
    /* A section has the bytes of so many pieces; a large entry of two or more is stored in such. */
    SECTION_PIECES = 4,
    /* Of a section's end and checksum. */
    PLACE_BYTES = 8,
    /* A cell's value with the bytes of so many pieces is an extent. */
    EXTENT_PIECES = 32,
    /* Of what a piece says of an extent: its section, its id, its length and its checksum. */
    EXTENT_BYTES = 20,
    EXTENT_ID_AT = 4,
    EXTENT_LENGTH_AT = 12,
    EXTENT_SUM_AT = 16,
};

/* --- Values ----------------------------------------------------------------------------------- */

/* Of the key, and of the n bytes at p behind their first four, where it is kept. */
static uint32_t checksum(struct bytes key, const uint8_t *p, size_t n)
{
    return crc32c(crc32c(0, key.p, key.n), p + 4, n - 4);
}

void value_encode(struct buf *out, struct bytes key, struct bytes payload, bool is_marked)
{
    uint8_t *p = buf_extend(out, VALUE_HEAD_BYTES + payload.n);
    p[4] = is_marked ? IS_MARKED : IS_GOOD;
    if (payload.n)
        memcpy(p + VALUE_HEAD_BYTES, payload.p, payload.n);
    store_be32(p, checksum(key, p, VALUE_HEAD_BYTES + payload.n));
}

err_t value_decode(struct bytes key, struct bytes value, struct bytes *payload)
{
    if (value.n < VALUE_HEAD_BYTES || value.p[4] != IS_GOOD ||
        load_be32(value.p) != checksum(key, value.p, value.n))
        return ERR_CORRUPT;
    *payload = bytes_skip(value, VALUE_HEAD_BYTES);
    return OK;
}

bool value_is_block(struct bytes value)
{
    return value.n >= VALUE_HEAD_BYTES && value.p[4] == IS_BLOCK;
}

/* --- Blocks ----------------------------------------------------------------------------------- */

/* Most numbers of a head have two bytes. */
static inline uint64_t take_number(struct cur *c)
{
    if (cur_left(c) < 2 || c->p[0] < 0x80 || c->p[1] >= 0x80)
        return cur_varint(c);
    c->p += 2;
    return (c->p[-2] & 0x7Fu) | (uint64_t)c->p[-1] << 7;
}

static bool parse_piece(struct cur *head, struct cur *rest, struct bytes key, struct block_piece *p)
{
    uint64_t stored = take_number(head), count = take_number(head), bytes = take_number(head);
    uint64_t hole = count & HEAD_HOLE ? cur_varint(head) : 0;
    bool is_last = stored == cur_left(rest), is_large = count & HEAD_LARGE;
    uint64_t shared = is_last ? key.n : cur_varint(head);
    *p = (struct block_piece){.own = is_last ? bytes_str("") : cur_lstr(head),
                              .stored = cur_take(rest, stored),
                              .shared = (uint16_t)shared,
                              .kind = is_large ? PIECE_LARGE : PIECE_ENTRIES,
                              .count = (uint32_t)(count >> 2),
                              .bytes = (uint32_t)bytes,
                              .hole = (uint32_t)hole};
    return cur_ok(head) && cur_ok(rest) && stored >= PIECE_HEAD_BYTES && shared <= key.n &&
           shared + p->own.n <= ENTRY_KEY_MAX && (!is_large || p->count == 1);
}

bool block_parse(struct bytes key, struct bytes value, struct block *out)
{
    out->key = key;
    out->count = 0;
    if (value.n < VALUE_HEAD_BYTES || value.p[4] > IS_BLOCK || key.n > ENTRY_KEY_MAX)
        return false;
    if (value.p[4] != IS_BLOCK) {
        out->pieces[out->count++] =
            (struct block_piece){.stored = bytes_skip(value, VALUE_HEAD_BYTES),
                                 .own = bytes_str(""),
                                 .shared = (uint16_t)key.n,
                                 .kind = value.p[4] ? PIECE_MARKED_VALUE : PIECE_VALUE,
                                 .count = 1};
        return load_be32(value.p) == checksum(key, value.p, value.n);
    }
    struct cur rest = cur_of(bytes_skip(value, VALUE_HEAD_BYTES));
    struct bytes head_bytes = cur_take(&rest, cur_be16(&rest));
    if (!cur_ok(&rest) ||
        load_be32(value.p) != checksum(key, value.p, BLOCK_HEAD_AT + head_bytes.n))
        return false;
    struct cur head = cur_of(head_bytes);
    while (!cur_at_end(&rest))
        if (out->count == BLOCK_PIECES_MAX ||
            !parse_piece(&head, &rest, key, &out->pieces[out->count++]))
            return false;
    return out->count > 0 && cur_at_end(&head);
}

uint32_t value_version(struct bytes value)
{
    if (value.n < BLOCK_HEAD_AT || value.p[4] != IS_BLOCK)
        return value.n < 4 ? 0 : load_be32(value.p);
    uint32_t version = load_be32(value.p);
    struct cur rest = cur_of(bytes_skip(value, VALUE_HEAD_BYTES));
    struct cur head = cur_of(cur_take(&rest, cur_be16(&rest)));
    while (cur_ok(&head) && cur_ok(&rest) && cur_left(&rest) >= PIECE_HEAD_BYTES) {
        version = version * 0x9E3779B1u + load_be32(rest.p);
        uint64_t stored = take_number(&head);
        if (stored >= cur_left(&rest))
            break;
        rest.p += stored;
        uint64_t count = take_number(&head);
        take_number(&head);
        if (count & HEAD_HOLE)
            cur_skip_varint(&head);
        cur_skip_varint(&head);
        cur_lstr(&head);
    }
    return version;
}

size_t block_find(const struct block *b, struct bytes key)
{
    size_t shared = layout_shared(b->key, key), i = 0;
    for (; i + 1 < b->count; i++) {
        const struct block_piece *p = &b->pieces[i];
        /* Where key leaves the block's key earlier than the bound does, it is less than both. */
        if (p->shared > shared || bytes_compare(p->own, bytes_skip(key, p->shared)) >= 0)
            break;
    }
    return i;
}

struct bytes block_bound(const struct block *b, size_t piece, uint8_t space[ENTRY_KEY_MAX])
{
    const struct block_piece *p = &b->pieces[piece];
    memcpy(space, b->key.p, p->shared);
    memcpy(space + p->shared, p->own.p, p->own.n);
    return bytes_of(space, p->shared + p->own.n);
}

static size_t varint_bytes(uint64_t v)
{
    return v < 128 ? 1 : (size_t)(70 - __builtin_clzll(v)) / 7;
}

static uint64_t count_in_head(const struct block_piece *p)
{
    return (uint64_t)p->count << 2 | (p->hole ? HEAD_HOLE : 0) |
           (p->kind == PIECE_LARGE ? HEAD_LARGE : 0);
}

size_t block_bytes(const struct block_piece *pieces, size_t count)
{
    size_t n = BLOCK_HEAD_AT;
    for (const struct block_piece *p = pieces, *last = p + count - 1; p <= last; p++) {
        n += p->stored.n + varint_bytes(p->stored.n) + varint_bytes(count_in_head(p)) +
             varint_bytes(p->bytes) + (p->hole ? varint_bytes(p->hole) : 0);
        size_t shared = layout_shared(p->own, last->own), own = p->own.n - shared;
        n += p < last ? varint_bytes(shared) + varint_bytes(own) + own : 0;
    }
    return n;
}

void block_put(const struct block_piece *pieces, size_t count, struct buf *out)
{
    const struct block_piece *last = pieces + count - 1;
    size_t at = out->n;
    buf_extend(out, BLOCK_HEAD_AT)[4] = IS_BLOCK;
    for (const struct block_piece *p = pieces; p <= last; p++) {
        buf_varint(out, p->stored.n);
        buf_varint(out, count_in_head(p));
        buf_varint(out, p->bytes);
        if (p->hole)
            buf_varint(out, p->hole);
        if (p == last)
            break;
        size_t shared = layout_shared(p->own, last->own);
        buf_varint(out, shared);
        buf_lstr(out, bytes_skip(p->own, shared));
    }
    store_be16(out->p + at + VALUE_HEAD_BYTES, (uint16_t)(out->n - at - BLOCK_HEAD_AT));
    store_be32(out->p + at, checksum(last->own, out->p + at, out->n - at));
    for (const struct block_piece *p = pieces; p <= last; p++)
        buf_put_bytes(out, p->stored);
}

/* --- Making pieces ---------------------------------------------------------------------------- */

void piece_maker_free(struct piece_maker *m)
{
    packer_free(&m->packer);
    buf_free(&m->laid);
    buf_free(&m->shuffled);
    buf_free(&m->other);
    buf_free(&m->extents);
}

bool piece_is_large(const struct piece_maker *m, const struct block_entry *e)
{
    return e->state == ENTRY_PACKED || (e->state == ENTRY_GOOD && e->payload_n >= 2 * m->bytes);
}

static bool tries(const struct piece_maker *m)
{
    return m->packer.packing.way != PACK_PLAIN &&
           (m->misses < MISSES_MAX || m->misses % TRIED_EACH == 0);
}

/* A few bytes never shrink, and say nothing of the others. */
static void note_result(struct piece_maker *m, bool is_packed, size_t bytes)
{
    if (is_packed || bytes >= m->bytes / 4)
        m->misses = is_packed ? 0 : m->misses + 1;
}

struct layout piece_choose(const struct piece_maker *m, const struct block_entry *e, size_t count)
{
    /* What is not packed gains nothing by size, and a read checks less. Who asks for Zstd wants a
     * small disk more than a cheap read. */
    size_t bytes = m->packer.packing.way == PACK_ZSTD ? 2 * m->bytes : m->bytes;
    return layout_choose(e, count, tries(m) ? bytes : m->bytes / 2, tries(m));
}

/* Appends what follows the checksum, unless the content would be more than bytes_max. */
static bool put_packed(struct piece_maker *m, struct bytes laid, uint8_t flags, uint8_t stride,
                       size_t bytes_max, struct buf *out)
{
    size_t at = out->n;
    buf_u8(out, flags | m->packer.packing.way | (m->dictionary_id ? HAS_DICTIONARY : 0) |
                    (stride ? HAS_STRIDE : 0));
    if (m->dictionary_id)
        buf_be32(out, m->dictionary_id);
    if (stride)
        buf_u8(out, stride);
    buf_varint(out, laid.n);
    if (packer_pack(&m->packer, laid, bytes_max, out))
        return true;
    out->n = at;
    return false;
}

/* Packs what is worth it: an eighth must go, or a quarter with planes, which take longer to read.
 * plain_bytes: what it takes otherwise. */
static bool try_packing(struct piece_maker *m, const struct layout *l, struct bytes laid,
                        size_t plain_bytes, struct buf *out)
{
    bool in_planes = l && l->in_planes;
    size_t at = out->n, most = plain_bytes - plain_bytes / (in_planes ? 4 : 8);
    bool is_packed =
        put_packed(m, laid, in_planes ? IN_PLANES : 0, 0, most < laid.n ? most : laid.n, out);
    if (in_planes && !is_packed && laid.n <= most) {
        buf_u8(out, PACK_PLAIN | IN_PLANES);
        buf_put_bytes(out, laid);
        return true;
    }
    bool is_wide = l && !in_planes && laid.n >= STRIDE_ENTRY_BYTES * l->count;
    uint8_t stride = is_wide || (!l && laid.n <= STRIDE_BYTES_MAX) ? layout_find_stride(laid) : 0;
    if (stride == 0)
        return is_packed;
    m->shuffled.n = m->other.n = 0;
    layout_shuffle(laid, stride, &m->shuffled);
    most = is_packed ? out->n - at : most;
    if (!put_packed(m, buf_bytes(&m->shuffled), 0, stride, most - most / 4, &m->other))
        return is_packed;
    out->n = at;
    buf_put_bytes(out, buf_bytes(&m->other));
    return true;
}

/* Appends a section: what follows the checksum of a piece if that is shorter, else its bytes. */
static void put_section(struct piece_maker *m, struct bytes laid, struct buf *out)
{
    size_t at = out->n;
    bool is_packed = tries(m) && try_packing(m, NULL, laid, laid.n, out) && out->n - at < laid.n;
    if (!is_packed) {
        out->n = at;
        buf_put_bytes(out, laid);
    }
    note_result(m, is_packed, laid.n);
}

/* Makes an extent of the value with which a section ends, if that is large. Only the value's bytes
 * stay the same when other cells change: timestamps are relative to the row's. scratch is left as
 * it was. */
static void put_extent(struct piece_maker *m, struct bytes section, size_t index,
                       struct bytes bound, struct buf *scratch)
{
    struct cell_iter cells = {cur_of(section), 0};
    struct cell cell = {0};
    size_t at = scratch->n, least = EXTENT_PIECES * m->bytes;
    if (m->put_extent == NULL || index == 0 || section.n < least)
        return;
    while (!cur_at_end(&cells.cur) && cell_next(&cells, &cell))
        ;
    if (cell.value.n < least)
        return;
    uint64_t id =
        (uint64_t)cell.column_id << 32 | (cell.path.n ? crc32c(0, cell.path.p, cell.path.n) : 0);
    uint32_t misses = m->misses;
    m->misses = 0; /* the same value must give the same bytes */
    put_section(m, cell.value, scratch);
    m->misses = misses;
    struct bytes packed = bytes_skip(buf_bytes(scratch), at);
    scratch->n = at;
    if (!m->put_extent(m->ctx, bound, id, packed))
        return;
    buf_be32(&m->extents, (uint32_t)index);
    buf_be64(&m->extents, id);
    buf_be32(&m->extents, (uint32_t)cell.value.n);
    buf_be32(&m->extents, crc32c(0, packed.p, packed.n));
}

/* Returns by how many bytes an extent shortens a section, and what the piece says of it. */
static size_t find_extent(struct bytes extents, size_t index, const uint8_t **out)
{
    for (size_t low = 0, high = extents.n / EXTENT_BYTES; low < high;) {
        size_t middle = (low + high) / 2;
        *out = extents.p + middle * EXTENT_BYTES;
        if (load_be32(*out) == index)
            return load_be32(*out + EXTENT_LENGTH_AT);
        if (load_be32(*out) < index)
            low = middle + 1;
        else
            high = middle;
    }
    return 0;
}

/* Appends a piece of a very large row. False, with nothing appended, if it is something else. */
static bool put_in_sections(struct piece_maker *m, struct bytes payload, struct bytes bound,
                            struct buf *out)
{
    m->laid.n = 0;
    if (payload.n < 2 * SECTION_PIECES * m->bytes ||
        !row_outline(payload, SECTION_PIECES * m->bytes, &m->laid))
        return false;
    struct bytes outline = buf_bytes(&m->laid);
    size_t at = out->n, count = outline_count(outline, payload.n);
    m->extents.n = 0;
    for (size_t i = 0, begin = 0; i < count; begin = outline_end(outline, i++))
        put_extent(m, bytes_of(payload.p + begin, outline_end(outline, i) - begin), i, bound, out);
    buf_be32(out, 0);
    buf_u8(out, IN_SECTIONS | PACK_PLAIN | (m->dictionary_id ? HAS_DICTIONARY : 0) |
                    (m->extents.n ? HAS_EXTENTS : 0));
    if (m->dictionary_id)
        buf_be32(out, m->dictionary_id);
    buf_varint(out, payload.n);
    buf_lstr(out, outline);
    if (m->extents.n)
        buf_lstr(out, buf_bytes(&m->extents));
    size_t places_at = out->n, content_at = places_at + count * PLACE_BYTES;
    buf_extend(out, count * PLACE_BYTES);
    for (size_t i = 0, begin = 0; i < count; begin = outline_end(outline, i++)) {
        size_t section_at = out->n;
        const uint8_t *extent;
        size_t end = outline_end(outline, i) - find_extent(buf_bytes(&m->extents), i, &extent);
        put_section(m, bytes_of(payload.p + begin, end - begin), out);
        uint8_t *place = out->p + places_at + i * PLACE_BYTES;
        store_be32(place, (uint32_t)(out->n - content_at));
        store_be32(place + 4, crc32c(0, out->p + section_at, out->n - section_at));
    }
    store_be32(out->p + at, checksum(bound, out->p + at, content_at - at));
    return true;
}

void piece_put(struct piece_maker *m, const struct layout *l, const struct block_entry *e,
               struct bytes bound, struct buf *out)
{
    size_t at = out->n;
    bool is_packed = false;
    if (l == NULL && put_in_sections(m, entry_payload(e), bound, out))
        return;
    buf_be32(out, 0);
    if (tries(m) && (l == NULL || l->count > 0)) {
        m->laid.n = 0;
        if (l)
            layout_put(l, e, bound, &m->laid);
        is_packed = try_packing(m, l, l ? buf_bytes(&m->laid) : entry_payload(e),
                                l ? l->rows_bytes : e->payload_n, out);
    }
    if (!is_packed) {
        buf_u8(out, PACK_PLAIN);
        if (l)
            layout_put(&(struct layout){.count = l->count}, e, bound, out);
        else
            buf_put_bytes(out, entry_payload(e));
    }
    note_result(m, is_packed, out->n - at);
    store_be32(out->p + at, checksum(bound, out->p + at, out->n - at));
}

bool piece_is_small(const struct piece_maker *m, const struct block_piece *p)
{
    if (p->kind != PIECE_ENTRIES || p->stored.n > m->bytes / 4)
        return false;
    return p->stored.p[4] & IN_PLANES ? p->count < FEW_PLANE_ROWS : p->bytes < m->bytes / 2;
}

/* --- Unpacking -------------------------------------------------------------------------------- */

/* Reads what follows the checksum. */
static bool peek(struct bytes bytes, struct packed *out)
{
    struct cur c = cur_of(bytes);
    uint8_t flags = cur_u8(&c);
    *out = (struct packed){.way = flags & WAY_MASK, .in_planes = flags & IN_PLANES};
    if (flags & HAS_DICTIONARY)
        out->dictionary_id = cur_be32(&c);
    if (flags & HAS_STRIDE)
        out->stride = cur_u8(&c);
    bool is_as_laid = out->way == PACK_PLAIN && !(flags & IN_SECTIONS);
    out->laid_bytes = is_as_laid ? cur_left(&c) : cur_varint(&c);
    if (flags & IN_SECTIONS) {
        out->outline = cur_lstr(&c);
        if (flags & HAS_EXTENTS)
            out->extents = cur_lstr(&c);
        out->places = cur_take(&c, outline_count(out->outline, out->laid_bytes) * PLACE_BYTES);
        c.bad |= out->places.n == 0;
    }
    out->content = cur_take(&c, cur_left(&c));
    return cur_ok(&c) && out->way != PACK_NONE &&
           flags < 2 * (flags & IN_SECTIONS ? HAS_EXTENTS : IN_SECTIONS);
}

bool piece_peek(struct bytes stored, struct packed *out)
{
    return stored.n >= PIECE_HEAD_BYTES && peek(bytes_skip(stored, 4), out);
}

bool piece_check(struct bytes stored, struct bytes bound, struct packed *out)
{
    return piece_peek(stored, out) &&
           load_be32(stored.p) ==
               checksum(bound, stored.p, stored.n - (out->outline.n ? out->content.n : 0));
}

void unpacked_free(struct unpacked *u)
{
    buf_free(&u->packed);
    buf_free(&u->plain);
    buf_free(&u->made);
    free(u->entries);
    *u = (struct unpacked){0};
}

void unpacked_reserve(struct unpacked *u, size_t count)
{
    if (count <= u->cap)
        return;
    u->cap = count + count / 2;
    u->entries = xrealloc(u->entries, u->cap * sizeof *u->entries);
}

/* Appends to `to` what was packed, and returns it. False: it is damaged. */
static bool unpack_to(const struct packed *p, struct unpacker *with, struct dictionary *d,
                      struct unpacked *u, struct buf *to)
{
    size_t at = to->n;
    struct buf *first = p->stride ? &u->packed : to;
    u->packed.n = 0;
    u->laid = u->sample = p->content;
    if (p->way != PACK_PLAIN) {
        if (!unpacker_unpack(with, p->way, d, p->content, p->laid_bytes, first))
            return false;
        u->laid = u->sample = bytes_skip(buf_bytes(first), p->stride ? 0 : at);
    }
    if (p->stride && u->sample.n) {
        layout_unshuffle(u->sample, p->stride, to);
        u->laid = bytes_skip(buf_bytes(to), at);
    }
    return true;
}

struct section_reader {
    const struct packed *piece;
    struct unpacker *with;
    struct dictionary *dictionary;
    struct unpacked *in;
};

/* Returns the bytes that put_section() got: where they lie, or appended to r->in->plain. */
static err_t read_part(const struct section_reader *r, struct bytes stored, uint32_t sum,
                       size_t bytes, struct bytes *out)
{
    struct packed section;
    *out = stored;
    if (crc32c(0, stored.p, stored.n) != sum)
        return ERR_CORRUPT;
    if (stored.n == bytes)
        return OK;
    if (stored.n > bytes || !peek(stored, &section) || section.way == PACK_PLAIN ||
        section.outline.n || section.laid_bytes != bytes ||
        !unpack_to(&section, r->with, r->dictionary, r->in, &r->in->plain))
        return ERR_CORRUPT;
    *out = r->in->laid;
    return OK;
}

static err_t append_part(const struct section_reader *r, struct bytes stored, uint32_t sum,
                         size_t bytes)
{
    struct bytes part;
    TRY(read_part(r, stored, sum, bytes, &part));
    if (stored.n == bytes)
        buf_put_bytes(&r->in->plain, part);
    return OK;
}

/* Returns a section: where it lies, or appended to r->in->plain. */
static err_t read_section(const struct section_reader *r, size_t index, size_t bytes,
                          struct bytes *out)
{
    const struct packed *p = r->piece;
    const uint8_t *place = p->places.p + index * PLACE_BYTES, *extent = NULL;
    size_t from = index ? load_be32(place - PLACE_BYTES) : 0, to = load_be32(place);
    size_t at = r->in->plain.n, value_bytes = find_extent(p->extents, index, &extent);
    if (from > to || to > p->content.n || value_bytes > bytes)
        return ERR_CORRUPT;
    struct bytes stored = bytes_of(p->content.p + from, to - from);
    if (value_bytes == 0)
        return read_part(r, stored, load_be32(place + 4), bytes, out);
    TRY(append_part(r, stored, load_be32(place + 4), bytes - value_bytes));
    if (p->get_extent == NULL || !p->get_extent(p->ctx, load_be64(extent + EXTENT_ID_AT), &stored))
        return ERR_CORRUPT;
    TRY(append_part(r, stored, load_be32(extent + EXTENT_SUM_AT), value_bytes));
    *out = bytes_skip(buf_bytes(&r->in->plain), at);
    return OK;
}

/* The `get` of struct sections. */
static err_t get_section(void *reader, size_t index, size_t begin, size_t end, struct bytes *out)
{
    const struct section_reader *r = reader;
    r->in->plain.n = 0;
    return read_section(r, index, end - begin, out);
}

/* Where no section is packed they are the payload, as they lie. */
static bool unpack_sections(const struct section_reader *r)
{
    const struct packed *p = r->piece;
    struct buf *all = &r->in->plain;
    bool is_as_laid = p->content.n == p->laid_bytes && p->extents.n == 0;
    for (size_t i = 0, begin = 0, end; i < p->places.n / PLACE_BYTES; i++, begin = end) {
        struct bytes section;
        end = outline_end(p->outline, i);
        if (end < begin || end > p->laid_bytes || read_section(r, i, end - begin, &section) != OK)
            return false;
        if (!is_as_laid && all->n < end)
            buf_put_bytes(all, section);
    }
    r->in->sample = r->in->laid = is_as_laid ? p->content : buf_bytes(all);
    return true;
}

bool piece_unpack(const struct packed *p, struct unpacker *with, struct dictionary *d,
                  struct unpacked *out)
{
#ifdef HELENUS_SANITIZED
    unpacked_free(out); /* so that who still points there is found */
#endif
    out->plain.n = out->count = 0;
    return p->outline.n ? unpack_sections(&(struct section_reader){p, with, d, out})
                        : unpack_to(p, with, d, out, &out->plain);
}

err_t piece_pick(const struct packed *p, struct unpacker *with, struct dictionary *d,
                 const struct row_pick *pick, struct unpacked *scratch, struct buf *out)
{
    struct section_reader r = {p, with, d, scratch};
    if (p->outline.n)
        return row_pick_sections(&(struct sections){p->outline, get_section, &r}, pick, out);
    return piece_unpack(p, with, d, scratch) ? row_pick(scratch->laid, pick, out) : ERR_CORRUPT;
}

bool piece_take(const struct packed *p, const struct block_piece *head, struct bytes bound,
                struct unpacked *out)
{
    /* An entry takes three bytes or a row of planes, and no more than two keys come of nothing. */
    if (p->outline.n || head->count > out->laid.n / 3 + PLANE_ROWS_MAX ||
        head->bytes > out->laid.n + (size_t)head->count * 2 * ENTRY_KEY_MAX)
        return false;
    out->made.n = 0;
    unpacked_reserve(out, head->count + 1);
    struct layout_reader r = {.bound = bound,
                              .entries = out->entries,
                              .count = head->count,
                              .bytes = head->bytes,
                              .made = buf_extend(&out->made, head->bytes + LAYOUT_SLACK)};
    if (!layout_take(&r, p->in_planes, out->laid))
        return false;
    out->count = head->count;
    return true;
}
