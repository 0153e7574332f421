/* Frames out: see link_queue.h. */
#include "server/internode/link_queue.h"

#include "cql/base/hash.h"
#include "server/internode/link.h"

#include <lz4.h>
#include <stdlib.h>

enum {
    FRAME_TARGET = 64 * 1024, /* messages share a frame up to here */
    READY_TARGET = 256 * 1024,
    COMPRESS_MIN = 256,
    KEEP_BYTES = 512 * 1024,
    MOVE_MIN = 64 * 1024,
};

void frame_put_header(uint8_t *at, uint8_t flags, struct bytes payload)
{
    store_be32(at, (uint32_t)flags << 24 | (uint32_t)payload.n);
    uint32_t crc = crc32c(0, at, 4);
    store_be32(at + 4, crc);
    store_be32(at + 8, crc32c(crc, payload.p, payload.n));
}

static void *grown(void *items, size_t *cap, size_t item_bytes)
{
    *cap = *cap ? *cap * 2 : 16;
    void *p = xrealloc(items, *cap * item_bytes);
    return p;
}

void link_queue_free(struct link_queue *q)
{
    buf_free(&q->out);
    buf_free(&q->scratch);
    free(q->frames);
    free(q->messages);
    *q = (struct link_queue){0};
}

void link_queue_clear(struct link_queue *q)
{
    ensure(!q->begun);
    if (q->out.cap > KEEP_BYTES)
        buf_free(&q->out);
    if (q->scratch.cap > KEEP_BYTES)
        buf_free(&q->scratch);
    q->out.n = q->sent = q->ready = 0;
    q->frames_head = q->frames_count = 0;
    q->messages_head = q->messages_count = 0;
    q->skipping = false;
}

/* --- Appending -------------------------------------------------------------------------------- */

static struct queued_frame *new_frame(struct link_queue *q, size_t at, uint8_t flags)
{
    if (q->frames_count == q->frames_cap)
        q->frames = grown(q->frames, &q->frames_cap, sizeof *q->frames);
    struct queued_frame *f = &q->frames[q->frames_count++];
    *f = (struct queued_frame){.at = at, .flags = flags};
    return f;
}

/* What was sent is moved out of the way once it is more than what is left. */
static void compact(struct link_queue *q)
{
    if (q->sent < MOVE_MIN || q->sent < q->out.n - q->sent)
        return;
    memmove(q->out.p, q->out.p + q->sent, q->out.n - q->sent);
    for (size_t i = q->frames_head; i < q->frames_count; i++)
        q->frames[i].at -= q->sent;
    q->out.n -= q->sent;
    q->ready -= q->sent;
    q->sent = 0;
    memmove(q->frames, q->frames + q->frames_head,
            (q->frames_count - q->frames_head) * sizeof *q->frames);
    q->frames_count -= q->frames_head;
    q->frames_head = 0;
    memmove(q->messages, q->messages + q->messages_head,
            (q->messages_count - q->messages_head) * sizeof *q->messages);
    q->messages_count -= q->messages_head;
    q->messages_head = 0;
}

struct buf *link_queue_begin(struct link_queue *q, struct mono_us deadline, size_t bytes_expected)
{
    ensure(!q->begun);
    compact(q);
    struct queued_frame *f =
        q->frames_count > q->frames_head ? &q->frames[q->frames_count - 1] : NULL;
    if (f == NULL || f->flags || f->payload_bytes + bytes_expected > FRAME_TARGET) {
        new_frame(q, q->out.n, 0);
        buf_extend(&q->out, FRAME_HEADER);
    }
    q->begun = true;
    q->begun_at = q->out.n;
    q->begun_deadline = deadline;
    buf_reserve(&q->out, MESSAGE_HEADER + bytes_expected);
    q->out.n += MESSAGE_HEADER;
    return &q->out;
}

/* Makes room for n bytes at `at`. */
static void insert_room(struct buf *b, size_t at, size_t n)
{
    buf_extend(b, n);
    memmove(b->p + at + n, b->p + at, b->n - n - at);
}

/* The message alone in the last frame is too long for one: it becomes parts. Its four bytes of
 * length are the total length of the first. */
static void cut_in_parts(struct link_queue *q)
{
    struct queued_frame *f = &q->frames[q->frames_count - 1];
    size_t at = f->at + FRAME_HEADER, n = q->out.n - at;
    size_t parts = (n + LINK_FRAME_MAX - 1) / LINK_FRAME_MAX;
    buf_extend(&q->out, (parts - 1) * FRAME_HEADER);
    for (size_t i = parts - 1; i > 0; i--) {
        size_t from = at + i * LINK_FRAME_MAX;
        size_t bytes = i == parts - 1 ? n - i * LINK_FRAME_MAX : LINK_FRAME_MAX;
        memmove(q->out.p + from + i * FRAME_HEADER, q->out.p + from, bytes);
    }
    f->flags = FRAME_FIRST_PART;
    f->payload_bytes = LINK_FRAME_MAX;
    for (size_t i = 1; i < parts; i++) {
        struct queued_frame *p =
            new_frame(q, at - FRAME_HEADER + i * (LINK_FRAME_MAX + FRAME_HEADER), FRAME_NEXT_PART);
        p->payload_bytes =
            (uint32_t)(i == parts - 1 ? n - i * LINK_FRAME_MAX : (size_t)LINK_FRAME_MAX);
    }
}

bool link_queue_end(struct link_queue *q, size_t bytes_max)
{
    ensure(q->begun);
    q->begun = false;
    size_t n = q->out.n - q->begun_at;
    struct queued_frame *f = &q->frames[q->frames_count - 1];
    if (n - MESSAGE_HEADER > bytes_max) {
        q->out.n = q->begun_at;
        if (f->messages_count == 0) {
            q->out.n = f->at;
            q->frames_count--;
        }
        if (q->out.cap > KEEP_BYTES && q->out.n == 0)
            link_queue_clear(q);
        return false;
    }
    if (f->payload_bytes + n > LINK_FRAME_MAX && f->messages_count) {
        insert_room(&q->out, q->begun_at, FRAME_HEADER);
        f = new_frame(q, q->begun_at, 0);
        q->begun_at += FRAME_HEADER;
    }
    store_be32(q->out.p + q->begun_at, (uint32_t)(n - MESSAGE_HEADER));
    f->payload_bytes += (uint32_t)n;
    f->messages_count++;
    if (q->messages_count == q->messages_cap)
        q->messages = grown(q->messages, &q->messages_cap, sizeof *q->messages);
    q->messages[q->messages_count++] = (struct queued_message){q->begun_deadline, (uint32_t)n};
    if (f->payload_bytes > LINK_FRAME_MAX)
        cut_in_parts(q);
    return true;
}

/* --- Sending ---------------------------------------------------------------------------------- */

/* Takes what is out of time out of the frame; the others move together. */
static void drop_expired(struct link_queue *q, struct queued_frame *f, struct mono_us now)
{
    const struct queued_message *m = &q->messages[q->messages_head];
    size_t expired = 0;
    for (uint32_t i = 0; i < f->messages_count; i++)
        expired += m[i].deadline.us <= now.us;
    if (expired == 0)
        return;
    uint8_t *to = q->out.p + f->at + FRAME_HEADER, *from = to;
    for (uint32_t i = 0; i < f->messages_count; i++) {
        if (m[i].deadline.us > now.us) {
            memmove(to, from, m[i].bytes);
            to += m[i].bytes;
        }
        from += m[i].bytes;
    }
    f->payload_bytes = (uint32_t)(to - (q->out.p + f->at + FRAME_HEADER));
}

/* The payload in LZ4, in its place, if that is shorter. */
static bool compress_frame(struct link_queue *q, struct queued_frame *f)
{
    if (f->payload_bytes < COMPRESS_MIN)
        return false;
    uint8_t *payload = q->out.p + f->at + FRAME_HEADER;
    int max = (int)f->payload_bytes - 5;
    q->scratch.n = 0;
    char *to = (char *)buf_extend(&q->scratch, (size_t)max);
    int n = LZ4_compress_default((const char *)payload, to, (int)f->payload_bytes, max);
    if (n <= 0)
        return false;
    store_be32(payload, f->payload_bytes);
    memcpy(payload + 4, to, (size_t)n);
    f->payload_bytes = (uint32_t)n + 4;
    return true;
}

/* Closes the first frame. False: nothing is left of it to be sent. */
static bool close_frame(struct link_queue *q, struct mono_us now, bool compress)
{
    struct queued_frame f = q->frames[q->frames_head++];
    if (f.flags == 0) {
        drop_expired(q, &f, now);
        q->messages_head += f.messages_count;
        if (f.payload_bytes && compress && compress_frame(q, &f))
            f.flags = FRAME_LZ4;
    } else {
        if (f.flags == FRAME_FIRST_PART)
            q->skipping = q->messages[q->messages_head++].deadline.us <= now.us;
        if (q->skipping)
            f.payload_bytes = 0;
    }
    if (f.payload_bytes == 0)
        return false;
    uint8_t *at = q->out.p + f.at;
    frame_put_header(at, f.flags, bytes_of(at + FRAME_HEADER, f.payload_bytes));
    if (q->ready == q->sent)
        q->sent = f.at;
    q->ready = f.at + FRAME_HEADER + f.payload_bytes;
    return true;
}

struct bytes link_queue_output(struct link_queue *q, struct mono_us now, bool compress)
{
    ensure(!q->begun);
    /* Frames that were made shorter leave gaps: one piece ends there. */
    while (q->frames_head < q->frames_count && q->ready - q->sent < READY_TARGET &&
           (q->ready == q->sent || q->frames[q->frames_head].at == q->ready)) {
        if (q->ready == q->sent)
            q->sent = q->ready = q->frames[q->frames_head].at;
        close_frame(q, now, compress);
    }
    if (q->ready == q->sent && q->frames_head == q->frames_count && q->out.n)
        link_queue_clear(q);
    return bytes_of(q->out.p ? q->out.p + q->sent : (const uint8_t *)"", q->ready - q->sent);
}

void link_queue_sent(struct link_queue *q, size_t n)
{
    ensure(n <= q->ready - q->sent);
    q->sent += n;
    if (q->sent == q->ready && q->frames_head == q->frames_count)
        link_queue_clear(q);
}
