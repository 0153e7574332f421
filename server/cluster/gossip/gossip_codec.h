/* Gossip's messages as bytes: our own format, made to be refused rather than misread. A message is
 * checked as a whole before anything of it is looked at; after that, going through it cannot fail.
 *
 *   message = version u8 (1), kind u8, sender, then by kind
 *     SYN     flags u8 (1: the digests are of all that the sender knows), digests
 *     ACK     digests (what the sender asks for: everything after these versions), states
 *     STATES  states
 *     BRIEF   flags u8 (1: it answers one), bits u8, 2^bits buckets
 *   sender  = host id 16, generation be32, heartbeat varint, address
 *   digests = count be16, each: host id 16, generation be32 (0: knows nothing of it), version
 *   varint
 *   states  = count be16, each: host id 16, generation be32, since varint, upto varint, heartbeat
 *           varint,
 *             age varint (microseconds since the heartbeat left its node, without the times on the
 *             wire), values
 *   values  = count u8, each: key u8, version varint, lstr     versions ascend, after since and up to upto
 *   bucket  = count varint, each: the low byte of its version, age u8 (GOSSIP_AGE_UNIT_US);
 *           check be64
 *   address = ip_bytes u8 (4 or 16), ip, port be16
 *
 * A state says all that its node changed after `since`, up to `upto`: who knows less than `since`
 * must ask for more before it may take it. */
#ifndef SERVER_CLUSTER_GOSSIP_GOSSIP_CODEC_H
#define SERVER_CLUSTER_GOSSIP_GOSSIP_CODEC_H

#include "cql/base/buf.h"
#include "server/cluster/gossip/gossip.h"

enum {
    GOSSIP_FORMAT = 1,
    GOSSIP_KEYS_MAX = 32, /* keys are below it. Unknown ones are kept and passed on */
    /* A message that counts more is not believed. */
    GOSSIP_DIGESTS_MAX = MEMBERS_MAX,
    GOSSIP_STATES_MAX = MEMBERS_MAX,
    GOSSIP_BUCKET_BITS_MAX = 12,
    GOSSIP_AGE_UNIT_US = 62500,
};
/* Far above what a node can count to, and far from where adding to it overflows. */
#define GOSSIP_VERSION_MAX ((uint64_t)1 << 62)
/* Heartbeats that are older are said to be so old. */
#define GOSSIP_AGE_US_MAX ((uint64_t)3600 * 1000000)

enum gossip_kind { GOSSIP_SYN = 1, GOSSIP_ACK = 2, GOSSIP_STATES = 3, GOSSIP_BRIEF = 4 };

struct gossip_sender {
    struct uuid host_id;
    uint32_t generation; /* > 0 */
    uint64_t heartbeat;
    struct address address;
};
struct gossip_digest {
    struct uuid host_id;
    uint32_t generation;
    uint64_t version;
};
struct gossip_state {
    struct uuid host_id;
    uint32_t generation; /* > 0 */
    uint64_t since, upto, heartbeat, age_us;
    uint8_t values_count;
    struct cur values;
};
struct gossip_entry {
    uint8_t key; /* 1 … GOSSIP_KEYS_MAX - 1 */
    uint64_t version;
    struct bytes value;
};
struct gossip_bucket {
    uint64_t count;
    const uint8_t *beats; /* two bytes each */
    uint64_t check;
};

/* --- Reading ---------------------------------------------------------------------------------- */

struct gossip_message {
    enum gossip_kind kind;
    bool is_complete; /* SYN */
    bool is_answer;   /* BRIEF */
    uint8_t bucket_bits;
    struct gossip_sender sender;
    uint16_t digests_count, states_count;
    struct cur digests, states, buckets; /* into the bytes */
};

/* Checks a message as a whole. ERR_CORRUPT if anything is wrong with it. */
err_t gossip_message_decode(struct bytes in, struct gossip_message *out) MUST_USE;
/* Take the next one off. There must be one. */
struct gossip_digest gossip_take_digest(struct cur *digests);
struct gossip_state gossip_take_state(struct cur *states);
struct gossip_entry gossip_take_entry(struct cur *values);
struct gossip_bucket gossip_take_bucket(struct cur *buckets);

/* --- Writing ---------------------------------------------------------------------------------- */

/* Begins a message. */
void gossip_put_sender(struct buf *out, enum gossip_kind kind, const struct gossip_sender *s);
/* Puts what stands behind the sender in a SYN. */
void gossip_put_flags(struct buf *out, bool is_complete);
/* Puts what stands between the sender and the buckets in a BRIEF. */
void gossip_put_brief(struct buf *out, bool is_answer, uint8_t bucket_bits);
/* Leaves room for a count that is not known yet, and returns where, for gossip_end_count(). */
size_t gossip_begin_count(struct buf *out);
void gossip_end_count(struct buf *out, size_t at, size_t count);
void gossip_put_digest(struct buf *out, const struct gossip_digest *d);
/* Puts the head of a state, behind which values_count entries must follow. */
void gossip_put_state(struct buf *out, const struct gossip_state *s);
void gossip_put_entry(struct buf *out, const struct gossip_entry *e);

#endif
