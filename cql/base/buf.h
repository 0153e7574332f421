/* A growing byte buffer, and the cursor that reads what one wrote. Big-endian integers as in the
 * native protocol, varints (LEB128) and zigzag varints as in our own formats. */
#ifndef CQL_BASE_BUF_H
#define CQL_BASE_BUF_H

#include "cql/base/arena.h"
#include "cql/base/err.h"

/* With arena == NULL the memory is malloc'ed and buf_free() frees it; else it lives in the arena
 * (old blocks are left behind when it grows, so give a capacity when the size is known). A zeroed
 * struct is an empty malloc'ed buffer. */
struct buf {
    uint8_t *p;
    size_t n, cap;
    struct arena *arena;
};

static inline struct buf buf_in(struct arena *a)
{
    return (struct buf){.arena = a};
}
void buf_free(struct buf *b);
/* Room for n more bytes. */
void buf_reserve_slow(struct buf *b, size_t n);
static inline void buf_reserve(struct buf *b, size_t n)
{
    if (__builtin_expect(b->cap - b->n < n, 0))
        buf_reserve_slow(b, n);
}
/* Appends n uninitialised bytes and returns where they start; valid until the next append. */
static inline uint8_t *buf_extend(struct buf *b, size_t n)
{
    buf_reserve(b, n);
    uint8_t *p = b->p + b->n;
    b->n += n;
    return p;
}
static inline PURE struct bytes buf_bytes(const struct buf *b)
{
    return (struct bytes){b->p ? b->p : (const uint8_t *)"", b->n};
}
static inline void buf_u8(struct buf *b, uint8_t v)
{
    *buf_extend(b, 1) = v;
}
static inline void buf_be16(struct buf *b, uint16_t v)
{
    store_be16(buf_extend(b, 2), v);
}
static inline void buf_be32(struct buf *b, uint32_t v)
{
    store_be32(buf_extend(b, 4), v);
}
static inline void buf_be64(struct buf *b, uint64_t v)
{
    store_be64(buf_extend(b, 8), v);
}
static inline void buf_put(struct buf *b, const void *p, size_t n)
{
    if (n)
        memcpy(buf_extend(b, n), p, n);
}
static inline void buf_put_bytes(struct buf *b, struct bytes v)
{
    buf_put(b, v.p, v.n);
}
static inline void buf_put_str(struct buf *b, const char *s)
{
    buf_put(b, s, strlen(s));
}
void buf_printf(struct buf *b, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Appends text between two quotes, with each quote in it doubled, as CQL and YAML write it. */
void buf_put_quoted(struct buf *b, uint8_t quote, struct bytes text);
/* LEB128, at most 10 bytes. */
static inline void buf_varint(struct buf *b, uint64_t v)
{
    buf_reserve(b, 10);
    uint8_t *p = b->p + b->n;
    while (v >= 0x80) {
        *p++ = (uint8_t)(v | 0x80);
        v >>= 7;
    }
    *p++ = (uint8_t)v;
    b->n = (size_t)(p - b->p);
}
static inline void buf_zigzag(struct buf *b, int64_t v)
{
    buf_varint(b, ((uint64_t)v << 1) ^ (uint64_t)(v >> 63));
}
/* varint length, then the bytes. */
static inline void buf_lstr(struct buf *b, struct bytes v)
{
    buf_varint(b, v.n);
    buf_put_bytes(b, v);
}

/* The same where there is room; returns the end. */
static inline uint8_t *lstr_store(uint8_t *p, struct bytes v)
{
    size_t n = v.n;
    for (; n >= 0x80; n >>= 7)
        *p++ = (uint8_t)(n | 0x80);
    *p++ = (uint8_t)n;
    if (v.n)
        memcpy(p, v.p, v.n);
    return p + v.n;
}

/* Reads from bytes that may be hostile: after the first read past the end `bad` is set, every read
 * gives zero, and the cursor stays at its end. Check cur_ok() once after a group of reads. */
struct cur {
    const uint8_t *p, *end;
    bool bad;
};

static inline struct cur cur_of(struct bytes b)
{
    return (struct cur){b.p, b.p + b.n, false};
}
static inline bool cur_ok(const struct cur *c)
{
    return !c->bad;
}
static inline size_t cur_left(const struct cur *c)
{
    return (size_t)(c->end - c->p);
}
static inline bool cur_at_end(const struct cur *c)
{
    return c->p == c->end;
}
static inline bool cur_need(struct cur *c, size_t n)
{
    if (__builtin_expect((size_t)(c->end - c->p) < n, 0)) {
        c->bad = true;
        c->p = c->end;
        return false;
    }
    return true;
}
static inline uint8_t cur_u8(struct cur *c)
{
    return cur_need(c, 1) ? *c->p++ : 0;
}
static inline uint16_t cur_be16(struct cur *c)
{
    if (!cur_need(c, 2))
        return 0;
    c->p += 2;
    return load_be16(c->p - 2);
}
static inline uint32_t cur_be32(struct cur *c)
{
    if (!cur_need(c, 4))
        return 0;
    c->p += 4;
    return load_be32(c->p - 4);
}
static inline uint64_t cur_be64(struct cur *c)
{
    if (!cur_need(c, 8))
        return 0;
    c->p += 8;
    return load_be64(c->p - 8);
}
/* The next n bytes; {NULL, 0} and bad when there are fewer. */
static inline struct bytes cur_take(struct cur *c, size_t n)
{
    if (!cur_need(c, n))
        return BYTES_NULL;
    c->p += n;
    return (struct bytes){c->p - n, n};
}
static inline void cur_skip_spaces(struct cur *c)
{
    while (c->p < c->end && *c->p == ' ')
        c->p++;
}
/* Skips spaces, and takes the next character if it is this one. */
static inline bool cur_take_char(struct cur *c, char ch)
{
    cur_skip_spaces(c);
    if (c->p == c->end || *c->p != (uint8_t)ch)
        return false;
    c->p++;
    return true;
}
/* A varint and where it ends; next is NULL, and value 0, if it is cut or has too many bytes. */
struct varint {
    const uint8_t *next;
    uint64_t value;
};
struct varint varint_load(const uint8_t *p, const uint8_t *end);
/* Does that without a loop where it can: for up to eight bytes, as timestamps in microseconds have,
 * if eight may be looked at. */
static inline struct varint varint_load_at_once(const uint8_t *p, const uint8_t *end)
{
    uint64_t x = end - p >= 8 ? load_le64(p) : UINT64_MAX, ends = ~x & 0x8080808080808080;
    if (ends == 0)
        return (struct varint){0};
    x &= (ends ^ (ends - 1)) & 0x7f7f7f7f7f7f7f7f;
    x = (x & 0x007f007f007f007f) | (x & 0x7f007f007f007f00) >> 1;
    x = (x & 0x00003fff00003fff) | (x & 0x3fff00003fff0000) >> 2;
    x = (x & 0x000000000fffffff) | (x & 0x0fffffff00000000) >> 4;
    return (struct varint){p + ((unsigned)__builtin_ctzll(ends) >> 3) + 1, x};
}
/* Gives no function the cursor's address, so that it stays in registers where it is read from. */
static inline uint64_t cur_varint(struct cur *c)
{
    if (__builtin_expect(c->p != c->end && *c->p < 0x80, 1))
        return *c->p++;
    struct varint v = varint_load(c->p, c->end);
    c->bad |= v.next == NULL;
    c->p = v.next ? v.next : c->end;
    return v.value;
}
/* The same for one that mostly has several bytes: no call, and more code. */
static inline __attribute__((always_inline)) uint64_t cur_wide_varint(struct cur *c)
{
    struct varint v = varint_load_at_once(c->p, c->end);
    if (__builtin_expect(v.next == NULL, 0))
        return cur_varint(c);
    c->p = v.next;
    return v.value;
}
/* Past a varint whose value nobody needs. */
static inline void cur_skip_varint(struct cur *c)
{
    uint64_t ends = 0;
    if (cur_left(c) >= 8)
        ends = ~load_le64(c->p) & 0x8080808080808080;
    if (ends)
        c->p += ((unsigned)__builtin_ctzll(ends) >> 3) + 1;
    else
        cur_varint(c);
}
static inline int64_t cur_zigzag(struct cur *c)
{
    uint64_t v = cur_varint(c);
    return (int64_t)(v >> 1) ^ -(int64_t)(v & 1);
}
static inline struct bytes cur_lstr(struct cur *c)
{
    uint64_t n = cur_varint(c);
    if (n > cur_left(c)) {
        c->bad = true;
        c->p = c->end;
        return BYTES_NULL;
    }
    return cur_take(c, (size_t)n);
}

/* Returns a copy that the caller must free(); null stays null. */
struct bytes bytes_malloc(struct bytes b);

#endif
