/* What a session has for its socket: some buffers in a row, of which the last one is appended to.
 * Mostly there is only that one. */
#ifndef SERVER_SESSION_OUTPUT_H
#define SERVER_SESSION_OUTPUT_H

#include "cql/base/buf.h"

/* Zeroed at first. */
struct output {
    /* v5: envelopes that become frames when they are to be sent. */
    struct buf unframed;
    struct buf last;
    /* The buffers before it, and the bytes in them. */
    struct output_piece *first, *newest;
    size_t pieces_bytes;
    /* Of the very first buffer. */
    size_t sent;
};
void output_free(struct output *o);

/* Returns how much is not sent yet. */
static inline size_t output_bytes(const struct output *o)
{
    return o->pieces_bytes + o->last.n - o->sent + o->unframed.n;
}
/* Appends a malloc'ed buffer itself, and leaves an empty one in its place. */
void output_take(struct output *o, struct buf *b);
/* Returns what is to be sent next; frames are compressed with `lz4`. */
struct bytes output_next(struct output *o, bool lz4);
/* Removes so many bytes of that. True if nothing is left. */
bool output_sent(struct output *o, size_t n);

#endif
