/* See piece.h. */
#include "storage/blocks/piece.h"

#include "storage/blocks/block_priv.h"

#include <stdlib.h>

enum {
    /* The byte behind a piece's checksum. */
    WAY_MASK = 3,
    IN_PLANES = 4,
    HAS_DICTIONARY = 8,
    HAS_STRIDE = 16,
    IN_SECTIONS = 32,
    HAS_EXTENTS = 64,
    IN_COLUMNS = 128,
    /* A piece in planes or columns with fewer entries than this is small. */
    FEW_ROWS = 32,
    /* A piece costs about this many bytes besides its content: its checksum, flags and head. */
    PIECE_COST_BYTES = 16,
    /* A reader that walks through columns gets this many more payloads at a time, this
     * many times. After that it gets whole pieces. */
    PAYLOADS_AHEAD = 27,
    SHORT_TURNS = 4,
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

/* --- Making pieces ---------------------------------------------------------------------------- */

void piece_maker_free(struct piece_maker *m)
{
    packer_free(&m->packer);
    buf_free(&m->laid);
    buf_free(&m->shuffled);
    buf_free(&m->other);
    buf_free(&m->extents);
    buf_free(&m->fields);
    buf_free(&m->trial);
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

/* Packs rows, a large entry (l is NULL) or a section, if an eighth goes. plain_bytes: what it takes
 * otherwise. */
static bool try_packing(struct piece_maker *m, const struct layout *l, struct bytes laid,
                        size_t plain_bytes, struct buf *out)
{
    size_t at = out->n, most = plain_bytes - plain_bytes / 8;
    bool is_packed = put_packed(m, laid, 0, 0, most < laid.n ? most : laid.n, out);
    bool is_wide = l ? laid.n >= STRIDE_ENTRY_BYTES * l->count : laid.n <= STRIDE_BYTES_MAX;
    uint8_t stride = is_wide ? layout_find_stride(laid) : 0;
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

/* Appends what follows the checksum of a piece of entries. Returns false if it is no smaller than
 * plain rows. */
static bool put_entries(struct piece_maker *m, const struct layout *l, const struct block_entry *e,
                        struct bytes bound, struct buf *out)
{
    m->laid.n = 0;
    if (l->fields.n) {
        columns_put_entries(l, e, bound, &m->laid);
        if (!put_packed(m, buf_bytes(&m->laid), IN_COLUMNS, 0, m->laid.n - m->laid.n / 8, out)) {
            buf_u8(out, PACK_PLAIN | IN_COLUMNS);
            buf_put_bytes(out, buf_bytes(&m->laid));
        }
        return true;
    }
    if (tries(m) && l->count > 0) {
        layout_put(e, l->count, bound, &m->laid);
        if (try_packing(m, l, buf_bytes(&m->laid), l->rows_bytes, out))
            return true;
    }
    buf_u8(out, PACK_PLAIN);
    layout_put(e, l->count, bound, out);
    return false;
}

/* Does the same for one large entry. */
static bool put_large(struct piece_maker *m, struct bytes payload, struct buf *out)
{
    if (tries(m) && try_packing(m, NULL, payload, payload.n, out))
        return true;
    buf_u8(out, PACK_PLAIN);
    buf_put_bytes(out, payload);
    return false;
}

/* Packs a piece on trial, and returns its bytes for 1,024 bytes of plain rows. */
static size_t packed_ratio(struct piece_maker *m, const struct layout *l,
                           const struct block_entry *e)
{
    m->trial.n = 0;
    put_entries(m, l, e, entry_key(&e[l->count - 1]), &m->trial);
    return (m->trial.n + PIECE_COST_BYTES) * 1024 / l->rows_bytes;
}

/* Columns take longer to read than rows, so they must save a quarter of plain rows and an eighth of
 * compressed ones. Wide rows make a large piece, which must save half. A trial packs both forms, so
 * its result is trusted for the next pieces that are like this one. */
static bool are_columns_better(struct piece_maker *m, const struct layout *columns,
                               const struct block_entry *e, size_t bytes)
{
    size_t ratio = columns->fields.n * 1024 / columns->rows_bytes;
    if (m->column_hits % TRIED_EACH && ratio <= m->column_ratio + m->column_ratio / 8)
        return true;
    size_t packed = packed_ratio(m, columns, e);
    if (packed > 1024 * 3 / 4)
        return false;
    struct layout rows = layout_choose(e, columns->count, bytes);
    m->column_ratio = ratio;
    size_t as_rows = packed_ratio(m, &rows, e);
    return packed <= as_rows - as_rows / (columns_are_wide(columns, bytes) ? 2 : 8);
}

/* While nothing shrinks, tries() is already false for most pieces. */
static bool tries_columns(const struct piece_maker *m)
{
    return m->column_misses < MISSES_MAX || m->column_misses % TRIED_EACH == 0 ||
           m->misses >= MISSES_MAX;
}

struct layout piece_choose(struct piece_maker *m, const struct block_entry *e, size_t count)
{
    /* What is not packed gains nothing by size, and a read checks less. Who asks for Zstd wants a
     * small disk more than a cheap read. */
    size_t bytes = m->packer.packing.way == PACK_ZSTD ? 2 * m->bytes : m->bytes;
    if (!tries(m))
        return layout_choose(e, count, m->bytes / 2);
    if (!columns_may_take(e, count, bytes))
        return layout_choose(e, count, bytes);
    struct layout l =
        tries_columns(m) ? columns_choose(e, count, bytes, &m->fields) : (struct layout){0};
    bool is_hit = l.count && are_columns_better(m, &l, e, bytes);
    m->column_hits = is_hit ? m->column_hits + 1 : 0;
    m->column_misses = is_hit ? 0 : m->column_misses + 1;
    return is_hit ? l : layout_choose(e, count, bytes);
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
    store_be32(out->p + at, block_checksum(bound, out->p + at, content_at - at));
    return true;
}

void piece_put(struct piece_maker *m, const struct layout *l, const struct block_entry *e,
               struct bytes bound, struct buf *out)
{
    size_t at = out->n;
    if (l == NULL && put_in_sections(m, entry_payload(e), bound, out))
        return;
    buf_be32(out, 0);
    bool is_packed = l ? put_entries(m, l, e, bound, out) : put_large(m, entry_payload(e), out);
    note_result(m, is_packed, out->n - at);
    store_be32(out->p + at, block_checksum(bound, out->p + at, out->n - at));
}

void piece_put_plain(struct bytes laid, bool in_columns, struct bytes bound, struct buf *out)
{
    size_t at = out->n;
    buf_be32(out, 0);
    buf_u8(out, PACK_PLAIN | (in_columns ? IN_COLUMNS : 0));
    buf_put_bytes(out, laid);
    store_be32(out->p + at, block_checksum(bound, out->p + at, out->n - at));
}

bool piece_is_small(const struct piece_maker *m, const struct block_piece *p)
{
    if (p->kind != PIECE_ENTRIES || p->stored.n < PIECE_HEAD_BYTES)
        return false;
    if (p->stored.p[4] & IN_COLUMNS && p->count < COLUMN_ROWS_MIN)
        return true;
    if (p->stored.n > m->bytes / 4)
        return false;
    if (p->stored.p[4] & (IN_PLANES | IN_COLUMNS))
        return p->count < FEW_ROWS && p->bytes < 4 * m->bytes;
    return p->bytes < m->bytes / 2;
}

/* --- Unpacking -------------------------------------------------------------------------------- */

/* Reads what follows the checksum. */
static bool peek(struct bytes bytes, struct packed *out)
{
    struct cur c = cur_of(bytes);
    uint8_t flags = cur_u8(&c);
    *out = (struct packed){
        .way = flags & WAY_MASK, .in_planes = flags & IN_PLANES, .in_columns = flags & IN_COLUMNS};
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
    unsigned excluded = out->in_columns       ? IN_PLANES | HAS_STRIDE | IN_SECTIONS | HAS_EXTENTS
                        : flags & IN_SECTIONS ? 0
                                              : HAS_EXTENTS;
    return cur_ok(&c) && out->way != PACK_NONE && !(flags & excluded);
}

bool piece_peek(struct bytes stored, struct packed *out)
{
    return stored.n >= PIECE_HEAD_BYTES && peek(bytes_skip(stored, 4), out);
}

bool piece_check(struct bytes stored, struct bytes bound, struct packed *out)
{
    return piece_peek(stored, out) &&
           load_be32(stored.p) ==
               block_checksum(bound, stored.p, stored.n - (out->outline.n ? out->content.n : 0));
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

static bool take_columns(size_t count, struct bytes bound, struct unpacked *out)
{
    if (count > COLUMN_ROWS_MAX)
        return false;
    unpacked_reserve(out, count + 1);
    if (!columns_take_keys(out->laid, bound, out->entries, count, &out->made, &out->pending))
        return false;
    out->count = count;
    return true;
}

bool piece_take(const struct packed *p, const struct block_piece *head, struct bytes bound,
                struct unpacked *out)
{
    if (p->in_columns)
        return take_columns(head->count, bound, out);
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

bool piece_make_payload(struct unpacked *u, size_t index, size_t turn)
{
    size_t left = u->count - index - 1;
    /* A read with a limit of one looks at a second row. Wide rows cost too much for that guess. */
    size_t ahead = turn == 0             ? u->count > 2 * COLUMN_ROWS_MIN
                   : turn <= SHORT_TURNS ? PAYLOADS_AHEAD
                                         : u->count;
    size_t before = index > 0 && u->entries[index - 1].state == ENTRY_PENDING ? ahead : 0;
    size_t behind = left > 0 && u->entries[index + 1].state == ENTRY_PENDING ? ahead : 0;
    return columns_take_payloads(&u->pending, before < index ? index - before : 0,
                                 index + 1 + (behind < left ? behind : left), u->entries);
}

bool piece_make_payloads(struct unpacked *u)
{
    return u->count == 0 || u->entries->state != ENTRY_PENDING ||
           columns_take_payloads(&u->pending, 0, u->count, u->entries);
}
