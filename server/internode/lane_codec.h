/* The bodies of messages between nodes, by the kind that verbs.def gives a verb; lane.h has what
 * stands before them.
 *
 *   WRITE     request: kind u8, log u8, forward count varint, (member number be16, id be64) *,
 *             [member number be16: for whom it is kept, of WRITE_KEEP], mutation
 *             reply: empty; or what the write lost to: reason u8, its timestamp zigzag,
 *             that of what won zigzag, the cells that have won as a body
 *   READ      request: options, command (cql/data/read_wire.h)
 *             options: flags u8 (1: digest wanted, 2: marks wanted, 4: a horizon, 8: a limit,
 *             16: stretches), [horizon zigzag], [ahead_bytes_max varint], [level of stretches u8,
 *             and above level 1 their bound lstr, or an empty one], position, budget
 *             batch: count of further reads u8, their ids be64 *, length be32, the first read's
 *             request, and for each further read: options, keys, slices
 *             reply: flags u8 (1: more, 2: a digest, 4: a horizon, 8: tombstones, 16: stretches),
 *             [horizon zigzag], [tombstones varint], [stretches lstr], position, digest (16 bytes)
 *             or result. Marks are made anew from the result: they are offsets, which no peer is
 *             believed
 *   BYTES     request and reply: what the two ends have put there (struct message_bytes)
 *   ONE_WAY   the same without a reply
 *
 * Numbers of verbs and errors on the wire are of their own: those in the program follow the order
 * of lists that grow. */
#ifndef SERVER_INTERNODE_LANE_CODEC_H
#define SERVER_INTERNODE_LANE_CODEC_H

#include "server/message/message.h"

/* The reply to a traced request has notes before its body (trace_wire.h). */
enum wire_kind {
    WIRE_REQUEST = 0,
    WIRE_REPLY = 1,
    WIRE_ONE_WAY = 2,
    WIRE_TRACED_REQUEST = 3,
    WIRE_TRACED_REPLY = 4,
    WIRE_LIMITED_REQUEST = 5,
    WIRE_MARKED_REPLY = 6,
    WIRE_BATCH_REQUEST = 7
};
enum { WIRE_BATCH_READS_MAX = 128 };
enum { WIRE_MAY_BE_REFUSED = 1, WIRE_HAS_ROLE = 2 };

enum { FORWARDS_MAX = 64, FORWARD_BYTES = 10 };

/* What verbs.def says of a verb. It is all zero if the verb does not go between nodes. */
enum wire_body { BODY_NONE, BODY_WRITE, BODY_READ, BODY_BYTES, BODY_ONE_WAY };
enum wire_to { TO_CONTROL, TO_MUTATION, TO_READER, TO_COUNTER, TO_TOKEN, TO_REPAIRER };
struct wire_verb {
    uint8_t number;
    uint8_t body; /* enum wire_body */
    uint8_t to;   /* enum wire_to */
};
extern const struct wire_verb wire_verbs[VERB_COUNT];
/* Returns the verb of that number, or VERB_COUNT if there is none. */
uint8_t wire_verb_decode(uint8_t number);
/* Convert errors to their numbers on the wire and back. Those without a number become
 * ERR_SERVER. */
uint8_t wire_err(err_t err);
err_t wire_err_decode(uint8_t wire);

/* Return about how many bytes the body of m as a request, and of its reply, takes at most. */
size_t wire_request_bytes(const struct message *m);
size_t wire_reply_bytes(const struct message *m);

/* Append the bodies of messages. forward_ids has the id of each message in w->forward. */
void wire_put_write(struct buf *out, const struct message_write *w, const uint64_t *forward_ids);
void wire_put_loss(struct buf *out, const struct write_loss *loss);
/* Decodes the reply to a write: *loss is NULL, or the caller's. Returns ERR_CORRUPT if it
 * cannot. */
err_t wire_get_loss(struct bytes body, struct write_loss **loss) MUST_USE;
void wire_put_read(struct buf *out, const struct message_read *r);
void wire_put_batch(struct buf *out, struct message_read *const *reads, const uint64_t *ids,
                    uint32_t count);
void wire_put_read_reply(struct buf *out, const struct message_read *r);
void wire_put_load(struct buf *out, const struct read_load *load);
/* False if it cannot be decoded. */
bool wire_get_load(struct cur *c, struct read_load *out) MUST_USE;

struct wire_write {
    uint8_t kind;
    bool log;
    member_number keeps_for; /* of WRITE_KEEP */
    uint16_t forward_count;
    /* FORWARD_BYTES for each node that the write is to be sent on to. */
    const uint8_t *forwards;
    /* As it came: nobody has looked at it yet. */
    struct bytes mutation;
};
static inline member_number wire_forward_member(const struct wire_write *w, uint16_t i)
{
    return load_be16(w->forwards + i * FORWARD_BYTES);
}
static inline uint64_t wire_forward_id(const struct wire_write *w, uint16_t i)
{
    return load_be64(w->forwards + i * FORWARD_BYTES + 2);
}
/* Decodes the request of a write. Returns ERR_CORRUPT if it cannot. */
err_t wire_get_write(struct bytes body, struct wire_write *out) MUST_USE;
/* Decodes the request of a read into out's command (which lies in the arena, and points into body),
 * token, position, budget and digest_wanted. Unless is_scan (VERB_SCAN) is set, the command must be
 * for one key. Returns ERR_CORRUPT, or ERR_NOT_FOUND if the schema lacks the table. */
err_t wire_get_read(struct bytes body, bool is_scan, const struct schema *schema, struct arena *a,
                    struct message_read *out) MUST_USE;
/* Decodes a further read of a batch in the same way. It shares the rest of its command with
 * `first`. Returns ERR_CORRUPT if it cannot. */
err_t wire_get_further_read(struct cur *c, const struct read_command *first, struct arena *a,
                            struct message_read *out) MUST_USE;
/* Decodes the reply to a read: appends to r's result and marks, and sets digest, position (copied
 * to r->arena) and more. Returns ERR_CORRUPT if it cannot. */
err_t wire_get_read_reply(struct bytes body, struct message_read *r) MUST_USE;

#endif
