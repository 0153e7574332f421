/* See tail.h. */
#include "storage/vectors/tail.h"

#include "cql/base/heap.h"
#include "cql/base/order.h"

#include <stdatomic.h>

enum { CHUNK_BYTES_MAX = 32 << 10 };

struct tail_chunk {
    /* Places, and the chunk before this one. */
    atomic_uint refs;
    /* Both are stored with release, after what they publish. `used` is final once `next` is set. */
    atomic_size_t used;
    struct tail_chunk *_Atomic next;
    size_t cap;
    uint64_t data[];
};

void tail_entry_put(struct buf *out, const struct codebook *b, const struct coded *c,
                    struct bytes key, uint64_t seq)
{
    struct tail_entry e = {.seq = seq,
                           .key_bytes = (uint32_t)key.n,
                           .code_bytes = (uint16_t)(b->space.width / 8),
                           .count = (uint16_t)c->count};
    size_t end = out->n + tail_entry_bytes(&e);
    memcpy(e.lists, c->lists, sizeof e.lists);
    memcpy(e.factors, c->factors, sizeof e.factors);
    buf_put(out, &e, sizeof e);
    buf_put(out, c->bits, (size_t)e.count * e.code_bytes);
    buf_put_bytes(out, key);
    while (out->n < end)
        buf_u8(out, 0);
}

const struct tail_entry *tail_entry_take(struct bytes *entries, const struct codebook *b)
{
    const struct tail_entry *e = (const void *)entries->p;
    if (entries->n < sizeof *e || entries->n < tail_entry_bytes(e) || e->count > b->copies ||
        e->code_bytes != b->space.width / 8)
        return NULL;
    for (uint32_t copy = 0; copy < e->count; copy++)
        if (e->lists[copy] > codebook_uncoded_list(b))
            return NULL;
    *entries = bytes_skip(*entries, tail_entry_bytes(e));
    return e;
}

static struct tail_chunk *chunk_new(size_t cap)
{
    struct tail_chunk *c = xmalloc(sizeof *c + cap);
    *c = (struct tail_chunk){.refs = 1, .cap = cap};
    return c;
}

struct tail_place tail_new(uint64_t number)
{
    return (struct tail_place){.chunk = chunk_new(0), .number = number};
}

struct tail_place tail_ref(struct tail_place p)
{
    atomic_fetch_add_explicit(&p.chunk->refs, 1, memory_order_relaxed);
    return p;
}

void tail_unref(struct tail_place p)
{
    for (struct tail_chunk *c = p.chunk, *next;
         c && atomic_fetch_sub_explicit(&c->refs, 1, memory_order_acq_rel) == 1; c = next) {
        next = atomic_load_explicit(&c->next, memory_order_acquire);
        free(c);
    }
}

void tail_append(struct tail_place *end, const struct tail_entry *e)
{
    size_t bytes = tail_entry_bytes(e);
    if (end->offset + bytes > end->chunk->cap) {
        struct tail_place full = *end;
        end->chunk = chunk_new(bytes + min_u64(2 * full.chunk->cap, CHUNK_BYTES_MAX));
        end->offset = 0;
        atomic_store_explicit(&full.chunk->next, tail_ref(*end).chunk, memory_order_release);
        tail_unref(full);
    }
    memcpy((uint8_t *)end->chunk->data + end->offset, e, bytes);
    end->offset += bytes;
    end->bytes += bytes;
    end->number++;
    atomic_store_explicit(&end->chunk->used, end->offset, memory_order_release);
}

const struct tail_entry *tail_next(struct tail_place *p)
{
    for (;;) {
        struct tail_chunk *next = atomic_load_explicit(&p->chunk->next, memory_order_acquire);
        if (p->offset < atomic_load_explicit(&p->chunk->used, memory_order_acquire))
            break;
        if (next == NULL)
            return NULL;
        p->chunk = next;
        p->offset = 0;
    }
    const struct tail_entry *e = (const void *)((const uint8_t *)p->chunk->data + p->offset);
    size_t bytes = tail_entry_bytes(e);
    p->offset += bytes;
    p->bytes += bytes;
    p->number++;
    return e;
}
