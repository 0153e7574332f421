/* Growing byte buffers: see buf.h. */
#include "cql/base/buf.h"

#include <stdio.h>
#include <stdlib.h>

void buf_free(struct buf *b)
{
    if (b->arena == NULL)
        free(b->p);
    *b = (struct buf){.arena = b->arena};
}

void buf_reserve_slow(struct buf *b, size_t n)
{
    size_t cap = b->cap ? b->cap : 32;
    ensure(b->n + n >= n);
    while (cap < b->n + n)
        cap *= 2;
    if (b->arena) {
        uint8_t *p = arena_alloc(b->arena, cap);
        if (b->n)
            memcpy(p, b->p, b->n);
        b->p = p;
    } else {
        b->p = xrealloc(b->p, cap);
    }
    b->cap = cap;
}

void buf_printf(struct buf *b, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    int n = vsnprintf(NULL, 0, fmt, args);
    va_end(args);
    ensure(n >= 0);
    buf_reserve(b, (size_t)n + 1);
    va_start(args, fmt);
    vsnprintf((char *)b->p + b->n, (size_t)n + 1, fmt, args);
    va_end(args);
    b->n += (size_t)n;
}

void buf_put_quoted(struct buf *b, uint8_t quote, struct bytes text)
{
    buf_u8(b, quote);
    for (size_t i = 0; i < text.n; i++) {
        if (text.p[i] == quote)
            buf_u8(b, quote);
        buf_u8(b, text.p[i]);
    }
    buf_u8(b, quote);
}

struct varint varint_load(const uint8_t *p, const uint8_t *end)
{
    struct varint at_once = varint_load_at_once(p, end);
    if (at_once.next)
        return at_once;
    uint64_t v = 0;
    for (unsigned shift = 0; shift < 64 && p != end; shift += 7) {
        uint8_t x = *p++;
        v |= (uint64_t)(x & 0x7f) << shift;
        if (x < 0x80)
            return (struct varint){p, v};
    }
    return (struct varint){0};
}

struct bytes bytes_malloc(struct bytes b)
{
    if (bytes_is_null(b))
        return BYTES_NULL;
    uint8_t *p = xmalloc(b.n + 1);
    memcpy(p, b.p, b.n);
    return bytes_of(p, b.n);
}
