/* See block.h. */
#include "storage/blocks/block.h"

#include "storage/blocks/block_priv.h"
#include "storage/blocks/times.h"

enum {
    /* The byte behind a value's checksum. */
    IS_GOOD = 0,
    IS_MARKED = 1,
    /* The three forms of a block: the times of its pieces are unknown, they are in each head, or
     * all atoms are undying. */
    IS_BLOCK = 2,
    IS_BLOCK_WITH_TIMES = 3,
    IS_UNDYING_BLOCK = 4,
    BLOCK_HEAD_AT = VALUE_HEAD_BYTES + 2,
    /* Below a piece's count, in the head. */
    HEAD_LARGE = 1,
    HEAD_HOLE = 2,
};

/* --- Values ----------------------------------------------------------------------------------- */

void value_encode(struct buf *out, struct bytes key, struct bytes payload, bool is_marked)
{
    uint8_t *p = buf_extend(out, VALUE_HEAD_BYTES + payload.n);
    p[4] = is_marked ? IS_MARKED : IS_GOOD;
    if (payload.n)
        memcpy(p + VALUE_HEAD_BYTES, payload.p, payload.n);
    store_be32(p, block_checksum(key, p, VALUE_HEAD_BYTES + payload.n));
}

err_t value_decode(struct bytes key, struct bytes value, struct bytes *payload)
{
    if (value.n < VALUE_HEAD_BYTES || value.p[4] != IS_GOOD ||
        load_be32(value.p) != block_checksum(key, value.p, value.n))
        return ERR_CORRUPT;
    *payload = bytes_skip(value, VALUE_HEAD_BYTES);
    return OK;
}

bool value_is_block(struct bytes value)
{
    return value.n >= VALUE_HEAD_BYTES && value.p[4] >= IS_BLOCK && value.p[4] <= IS_UNDYING_BLOCK;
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

static bool parse_piece(struct cur *head, struct cur *rest, struct bytes key, uint8_t form,
                        struct block_piece *p)
{
    uint64_t stored = take_number(head), count = take_number(head), bytes = take_number(head);
    uint64_t hole = count & HEAD_HOLE ? cur_varint(head) : 0;
    struct bytes times =
        form == IS_BLOCK_WITH_TIMES ? cur_lstr(head) : bytes_of(TIMES_UNDYING.p, form != IS_BLOCK);
    bool is_last = stored == cur_left(rest), is_large = count & HEAD_LARGE;
    uint64_t shared = is_last ? key.n : cur_varint(head);
    *p = (struct block_piece){.own = is_last ? bytes_str("") : cur_lstr(head),
                              .stored = cur_take(rest, stored),
                              .shared = (uint16_t)shared,
                              .kind = is_large ? PIECE_LARGE : PIECE_ENTRIES,
                              .count = (uint32_t)(count >> 2),
                              .bytes = (uint32_t)bytes,
                              .hole = (uint32_t)hole,
                              .times = times};
    return cur_ok(head) && cur_ok(rest) && stored >= PIECE_HEAD_BYTES && shared <= key.n &&
           shared + p->own.n <= ENTRY_KEY_MAX && (!is_large || p->count == 1);
}

bool block_parse(struct bytes key, struct bytes value, struct block *out)
{
    out->key = key;
    out->count = 0;
    out->newest = bytes_str("");
    if (value.n < VALUE_HEAD_BYTES || value.p[4] > IS_UNDYING_BLOCK || key.n > ENTRY_KEY_MAX)
        return false;
    if (value.p[4] < IS_BLOCK) {
        out->pieces[out->count++] =
            (struct block_piece){.stored = bytes_skip(value, VALUE_HEAD_BYTES),
                                 .own = bytes_str(""),
                                 .shared = (uint16_t)key.n,
                                 .kind = value.p[4] ? PIECE_MARKED_VALUE : PIECE_VALUE,
                                 .count = 1};
        return load_be32(value.p) == block_checksum(key, value.p, value.n);
    }
    struct cur rest = cur_of(bytes_skip(value, VALUE_HEAD_BYTES));
    struct bytes head_bytes = cur_take(&rest, cur_be16(&rest));
    if (!cur_ok(&rest) ||
        load_be32(value.p) != block_checksum(key, value.p, BLOCK_HEAD_AT + head_bytes.n))
        return false;
    struct cur head = cur_of(head_bytes);
    while (!cur_at_end(&rest))
        if (out->count == BLOCK_PIECES_MAX ||
            !parse_piece(&head, &rest, key, value.p[4], &out->pieces[out->count++]))
            return false;
    out->newest = bytes_of(head.p, cur_left(&head));
    return out->count > 0 && (value.p[4] != IS_BLOCK || cur_at_end(&head));
}

void block_parse_newest(struct block *b)
{
    struct cur c = cur_of(b->newest);
    uint32_t newest = 0;
    for (size_t i = 0; i < b->count && !cur_at_end(&c); i++) {
        uint32_t step = (uint32_t)take_number(&c);
        newest += step >> 1 ^ -(step & 1);
        b->pieces[i].newest = cur_ok(&c) ? newest : 0;
    }
}

static uint32_t add_to_version(uint32_t version, const uint8_t *piece)
{
    return version * 0x9E3779B1u + load_be32(piece);
}

uint32_t block_version(struct bytes value, const struct block *b)
{
    uint32_t version = load_be32(value.p);
    for (size_t i = 0; i < b->count; i++)
        version = add_to_version(version, b->pieces[i].stored.p);
    return version;
}

uint32_t value_version(struct bytes value)
{
    if (value.n < BLOCK_HEAD_AT || !value_is_block(value))
        return value.n < 4 ? 0 : load_be32(value.p);
    uint32_t version = load_be32(value.p);
    struct cur rest = cur_of(bytes_skip(value, VALUE_HEAD_BYTES));
    struct cur head = cur_of(cur_take(&rest, cur_be16(&rest)));
    while (cur_ok(&head) && cur_ok(&rest) && cur_left(&rest) >= PIECE_HEAD_BYTES) {
        version = add_to_version(version, rest.p);
        uint64_t stored = take_number(&head);
        if (stored >= cur_left(&rest))
            break;
        rest.p += stored;
        uint64_t count = take_number(&head);
        take_number(&head);
        if (count & HEAD_HOLE)
            cur_skip_varint(&head);
        if (value.p[4] == IS_BLOCK_WITH_TIMES)
            cur_lstr(&head);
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

/* Returns the zigzag of the difference between a piece's `newest` and that of the piece before. */
static uint32_t newest_in_head(const struct block_piece *pieces, const struct block_piece *p)
{
    uint32_t step = p->newest - (p > pieces ? p[-1].newest : 0);
    return step << 1 ^ -(step >> 31);
}

static uint8_t form_of(const struct block_piece *pieces, size_t count)
{
    bool is_undying = times_are_undying(pieces[0].times);
    for (size_t i = 0; i < count; i++)
        if (is_undying ? !times_are_undying(pieces[i].times) : pieces[i].times.n > 0)
            return IS_BLOCK_WITH_TIMES;
    return is_undying ? IS_UNDYING_BLOCK : IS_BLOCK;
}

size_t block_bytes(const struct block_piece *pieces, size_t count)
{
    size_t n = BLOCK_HEAD_AT;
    uint8_t form = form_of(pieces, count);
    for (const struct block_piece *p = pieces, *last = p + count - 1; p <= last; p++) {
        n += form == IS_BLOCK_WITH_TIMES ? varint_bytes(p->times.n) + p->times.n : 0;
        n += form != IS_BLOCK ? varint_bytes(newest_in_head(pieces, p)) : 0;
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
    uint8_t form = form_of(pieces, count);
    buf_extend(out, BLOCK_HEAD_AT)[4] = form;
    for (const struct block_piece *p = pieces; p <= last; p++) {
        buf_varint(out, p->stored.n);
        buf_varint(out, count_in_head(p));
        buf_varint(out, p->bytes);
        if (p->hole)
            buf_varint(out, p->hole);
        if (form == IS_BLOCK_WITH_TIMES)
            buf_lstr(out, p->times);
        if (p == last)
            break;
        size_t shared = layout_shared(p->own, last->own);
        buf_varint(out, shared);
        buf_lstr(out, bytes_skip(p->own, shared));
    }
    for (const struct block_piece *p = pieces; form != IS_BLOCK && p <= last; p++)
        buf_varint(out, newest_in_head(pieces, p));
    store_be16(out->p + at + VALUE_HEAD_BYTES, (uint16_t)(out->n - at - BLOCK_HEAD_AT));
    store_be32(out->p + at, block_checksum(last->own, out->p + at, out->n - at));
    for (const struct block_piece *p = pieces; p <= last; p++)
        buf_put_bytes(out, p->stored);
}
