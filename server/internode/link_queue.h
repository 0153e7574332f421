/* What a link has to send: messages, as they will be on the wire, in frames that are closed only
 * when the socket can take them, so that a message which has waited beyond its deadline is left
 * out. One buffer; what was sent is taken off its front. */
#ifndef SERVER_INTERNODE_LINK_QUEUE_H
#define SERVER_INTERNODE_LINK_QUEUE_H

#include "cql/base/buf.h"
#include "cql/base/time.h"

enum {
    FRAME_HEADER = 12,
    MESSAGE_HEADER = 4,
    FRAME_LZ4 = 1,
    FRAME_FIRST_PART = 2,
    FRAME_NEXT_PART = 4,
    FRAME_FLAGS = 7,
};

/* Writes the FRAME_HEADER bytes that stand before a payload. */
void frame_put_header(uint8_t *at, uint8_t flags, struct bytes payload);

struct link_queue {
    struct buf out;
    /* out[sent, ready) are closed frames, which can be written now. */
    size_t sent, ready;
    /* The frames that are not closed yet are frames[frames_head, frames_count). The last one takes
     * more messages. */
    struct queued_frame {
        /* Where its header is in out. */
        size_t at;
        uint32_t payload_bytes, messages_count;
        /* FRAME_FIRST_PART or FRAME_NEXT_PART of a long message. */
        uint8_t flags;
    } *frames;
    size_t frames_head, frames_count, frames_cap;
    /* The messages of these frames, in order. */
    struct queued_message {
        struct mono_us deadline;
        /* With the header. A message in parts counts with its first one. */
        uint32_t bytes;
    } *messages;
    size_t messages_head, messages_count, messages_cap;
    /* A message was begun, and its header is at begun_at. */
    bool begun;
    size_t begun_at;
    struct mono_us begun_deadline;
    /* The next parts are of a message that is out of time, and left out. */
    bool skipping;
    /* For LZ4. */
    struct buf scratch;
};

void link_queue_free(struct link_queue *q);
/* Drops everything, and keeps the memory if it is not much. */
void link_queue_clear(struct link_queue *q);
/* Begins a message, and returns the buffer that it is to be appended to before link_queue_end(). */
struct buf *link_queue_begin(struct link_queue *q, struct mono_us deadline, size_t bytes_expected);
/* Ends the message. False if it is longer than bytes_max, and was taken back. */
bool link_queue_end(struct link_queue *q, size_t bytes_max) MUST_USE;
/* Closes frames, without messages that are out of time, and returns what can be written. Then
 * link_queue_sent() says how much of it was. */
struct bytes link_queue_output(struct link_queue *q, struct mono_us now, bool compress);
void link_queue_sent(struct link_queue *q, size_t n);
/* Returns how many bytes wait to be written. */
static inline size_t link_queue_bytes(const struct link_queue *q)
{
    return q->out.n - q->sent;
}

#endif
