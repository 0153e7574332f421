/* See output.h. */
#include "server/session/output.h"

#include "cql/wire/frame.h"

#include <stdlib.h>

enum { KEPT_BYTES_MAX = 64 * 1024 };

struct output_piece {
    struct output_piece *next;
    struct buf bytes;
};

static void add_piece(struct output *o, struct buf *b)
{
    if (b->n == 0)
        return;
    struct output_piece *p = xmalloc(sizeof *p);
    *p = (struct output_piece){.bytes = *b};
    *(o->first ? &o->newest->next : &o->first) = p;
    o->newest = p;
    o->pieces_bytes += b->n;
    *b = (struct buf){0};
}

static void drop_piece(struct output *o)
{
    struct output_piece *p = o->first;
    o->first = p->next;
    o->pieces_bytes -= p->bytes.n;
    buf_free(&p->bytes);
    free(p);
}

static void empty(struct buf *b)
{
    if (b->cap > KEPT_BYTES_MAX)
        buf_free(b);
    b->n = 0;
}

void output_free(struct output *o)
{
    while (o->first)
        drop_piece(o);
    buf_free(&o->last);
    buf_free(&o->unframed);
}

void output_take(struct output *o, struct buf *b)
{
    add_piece(o, &o->last);
    add_piece(o, b);
}

struct bytes output_next(struct output *o, bool lz4)
{
    if (o->unframed.n) {
        frame_encode_envelopes(buf_bytes(&o->unframed), lz4, &o->last);
        empty(&o->unframed);
    }
    return bytes_skip(buf_bytes(o->first ? &o->first->bytes : &o->last), o->sent);
}

bool output_sent(struct output *o, size_t n)
{
    size_t size = o->first ? o->first->bytes.n : o->last.n;
    o->sent += n;
    ensure(o->sent <= size);
    if (o->sent < size) {
        /* A client that is always behind would else keep all that it was ever sent. */
        if (o->first == NULL && o->sent > KEPT_BYTES_MAX)
            add_piece(o, &o->last);
        return false;
    }
    if (o->first)
        drop_piece(o);
    else
        empty(&o->last);
    o->sent = 0;
    return o->first == NULL && o->last.n == 0;
}
