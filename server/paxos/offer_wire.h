/* What a proposer sends a deputy, and the deputy's report, as bytes of VERB_OFFER.
 *
 *   request = token be64, limit (peer_clock.h), [offer]
 *   offer   = count u8, (member be16) *, needed u8, last decision ballot, earliest us be64,
 *             PREPARE lstr, ACCEPT lstr (ask.h), rows to the end
 *   reply   = clock (peer_clock.h), voters that have accepted be32, refusal ballot, is claimed u8
 *
 * A request without an offer is a *probe*, which only asks for the clock. */
#ifndef SERVER_PAXOS_OFFER_WIRE_H
#define SERVER_PAXOS_OFFER_WIRE_H

#include "server/cluster/view.h"
#include "server/paxos/ask.h"
#include "server/paxos/deputy.h"
#include "server/paxos/peer_clock.h"

struct offer {
    struct token token;
    uint8_t count; /* 0: a probe */
    member_number voters[ROUND_VOTERS_MAX];
    uint8_t needed;
    struct offer_basis basis;
    struct bytes prepare, accept;
};
/* Appends an offer with a limit in this node's time, for the deputy with that clock. */
void offer_put(struct buf *out, const struct offer *o, const struct peer_clock *clock,
               struct mono_us limit, struct mono_us now);
/* Decodes a request, which may be hostile; *out points into b. *limit_out is 0 if it was meant for
 * another clock. Returns ERR_CORRUPT. */
err_t offer_get(struct bytes b, struct now now, struct offer *out,
                struct mono_us *limit_out) MUST_USE;

struct offer_report {
    uint32_t accepted; /* bits over offer.voters */
    /* What the others count as having answered, if it is `refused`. */
    struct round_reply refusal;
};
void offer_put_report(struct buf *out, const struct deputy *d, struct now now);
/* Returns ERR_CORRUPT. Otherwise b begins with the deputy's clock. */
err_t offer_get_report(struct bytes b, struct offer_report *out) MUST_USE;

#endif
