/* What a proposer asks a voter, and the answer, as bytes of VERB_PAXOS.
 *
 *   request = token be64, ask u8, table id 16 bytes, incarnation varint, key lstr,
 *             with 0x40 in ask: who be64, since us zigzag, holds us varint, finishes u8,
 *             with 0x80 in ask: id of the table of rounds 16 bytes, ballot asked about,
 *                               most bytes of rows varint,
 *             LOOK: [ballot, [read command (cql/data/read_wire.h)]];
 *             PREPARE: ballot, with 0x08 in ask: wants a pin u8, ids of receipts lstr,
 *                      [read command];
 *             ACCEPT: proposal lstr, base lstr; COMMIT: proposal lstr; FORGET: nothing;
 *             SETTLE, WITHDRAW: ballot
 *   reply   = flags u8 (1 refused, 2 for a claim, 4 witnessed, 8 pinned, 16 older pins,
 *             32 receipts),
 *             bound ballot, promised ballot, accepted lstr, committed lstr,
 *             if pinned: earliest us be64, [receipts lstr], rows to the end
 *
 * The bit 0x20 of ask is is_for_read, and 0x10 is is_recent. */
#ifndef SERVER_PAXOS_ASK_H
#define SERVER_PAXOS_ASK_H

#include "cql/data/read.h"
#include "server/paxos/claims.h"
#include "server/paxos/round.h"

/* The most that an operation may read. */
enum { ASK_ROWS_BYTES_MAX = 64 * 1024 * 1024 };
/* One for each operation of a round. */
enum { ASK_RECEIPTS_MAX = 128 };

struct ask {
    uint8_t what; /* enum round_ask */
    struct token token;
    struct uuid table_id;
    uint64_t incarnation;
    struct bytes key;
    /* Of PREPARE. Of LOOK: the voter refuses all up to there from now on, for any partition. None:
     * it need not. Of SETTLE and WITHDRAW: see pins.h. */
    struct ballot ballot;
    struct bytes command; /* encoded; empty: no rows are wanted */
    struct proposal proposal, base;
    struct claim claim;
    /* Who asks has nothing new to write: it reads, or finishes what others have left. */
    bool is_for_read;
    /* The decision that it tells of was not too old when the proposer looked, so nobody has copied
     * its rows. The voter writes it, however late the question arrives. */
    bool is_recent;
    /* Of PREPARE: see pins.h, and the ids of receipts.h. */
    bool wants_pin;
    struct bytes receipts;
    /* It is of a transaction over several partitions. Then the table of rounds is named, as votes
     * outlast the partition's own table, and the incarnation says nothing. */
    bool is_joint;
    struct uuid rounds_id;
    /* The transaction whose witness PREPARE asks for, or FORGET deletes; it may be none. */
    struct ballot about;
    size_t rows_bytes_max;
};
static inline bool ask_is_release(uint8_t what)
{
    return what == ROUND_SETTLE || what == ROUND_WITHDRAW;
}
/* Returns the ballot of the decision that a question tells of, or none. */
static inline struct ballot ask_decision(const struct ask *a)
{
    return a->what == ROUND_ACCEPT ? a->base.ballot : a->proposal.ballot;
}
void ask_put(struct buf *out, const struct ask *a);
/* Decodes a request, which may be hostile; *out points into b. Mutations in it are valid, and of
 * that key and table. Returns ERR_CORRUPT. */
err_t ask_get(struct bytes b, struct ask *out) MUST_USE;

/* The members of struct ask with which every request begins. */
struct ask_head {
    uint8_t what, flags;
    struct token token;
    struct uuid table_id;
    uint64_t incarnation;
    struct bytes key;
};
/* Decodes them without checking their values. Returns false if the request is too short. */
bool ask_get_head(struct cur *c, struct ask_head *out) MUST_USE;

void ask_put_reply(struct buf *out, const struct round_reply *r, struct bytes rows);
/* Returns ERR_CORRUPT when the reply is malformed. */
err_t ask_get_reply(struct bytes b, struct round_reply *out, struct bytes *rows) MUST_USE;

#endif
