/* How many automatic repairs may run at once in the whole cluster: permits. A permit is a numbered
 * slot that a majority of the members has lent to one repair, each for a time that its holder
 * renews. Two majorities have a member in common, and a member lends a slot to one holder at a
 * time: so never more repairs than slots, whoever dies, however the network is split, without a
 * leader to be agreed on. A member that was just started has forgotten what it lent, and lends
 * nothing until that must have ended, unless it never was a member before.
 *
 *   who wants one ──any slot?──▶ the lowest living member (the first to be asked: it keeps the order, most urgent first)
 *                 ◀──slot k, or: wait──
 *                 ──slot k?──▶ all other living members ──a majority of all agrees──▶ held, renewed, given back
 *
 * Being first is no office: if two nodes think differently of who it is, one of them finds the
 * slots taken and tries again.
 *
 * Of more than PERMIT_LENDERS_MAX members only so many lend, spread evenly over their numbers. When
 * members come or go these are others, and for one lease more repairs than slots may run.
 *
 * A machine: the driver carries requests and answers (server/repairer/auto_repair.h). Clocks may
 * show any time but must run equally fast: a holder trusts its lease for three quarters of it, so
 * by a quarter. */
#ifndef REPAIR_PERMITS_H
#define REPAIR_PERMITS_H

#include "cql/base/buf.h"
#include "cql/base/time.h"

struct permits;

enum { PERMIT_SLOTS_MAX = 1024, PERMIT_LENDERS_MAX = 11, PERMIT_REQUEST_BYTES = 16 };

struct permits_options {
    uint16_t self;      /* member number */
    int64_t lease_us;   /* the same on all nodes; 60 s */
    int64_t retry_us;   /* between two asks of one that waits; 10 s */
    int64_t request_us; /* time limit of a request */
    bool fresh;         /* this node was never a member before: it has lent nothing */
    uint64_t seed;
};

struct permits *permits_new(const struct permits_options *o, struct now now);
/* No request may be out. */
void permits_free(struct permits *p);

struct permits_member {
    uint16_t number;
    bool up;
};
/* All members, ascending, this node among them; slots: how many permits there are, at most
 * PERMIT_SLOTS_MAX. */
void permits_set_members(struct permits *p, const struct permits_member *members, size_t count,
                         uint32_t slots);

/* --- As a member --- */

/* Answers a request of the member `from`. ERR_PROTOCOL: malformed. */
err_t permits_request(struct permits *p, struct now now, uint16_t from, struct bytes request,
                      struct buf *reply) MUST_USE;

/* --- As one who wants a permit --- */

/* Begins to ask; the higher the urgency, the sooner it has one. Returns its handle, never 0. */
uint32_t permits_want(struct permits *p, struct now now, uint32_t urgency);
/* Of one that still waits: from its next ask on. */
void permits_set_urgency(struct permits *p, uint32_t handle, uint32_t urgency);
/* Gives it back, or no longer wants it. The handle is gone. */
void permits_release(struct permits *p, struct now now, uint32_t handle);
enum permit_state {
    PERMIT_WANTED,
    PERMIT_HELD,
    PERMIT_LOST /* it could not be renewed: what it was for must end, and it must be released */
};
/* As of the last permits_tick() or permits_next_send(). */
enum permit_state permits_state(const struct permits *p, uint32_t handle);

struct permits_send {
    uint32_t id;
    uint16_t to;
    uint8_t request[PERMIT_REQUEST_BYTES];
    struct mono_us deadline;
};
/* The next request to carry, until false; every one gets a reply (ERR_LOST, ERR_TIMED_OUT, … when
 * there was none). */
bool permits_next_send(struct permits *p, struct now now, struct permits_send *out);
void permits_reply(struct permits *p, struct now now, uint32_t id, err_t err, struct bytes reply);
void permits_tick(struct permits *p, struct now now);
/* When permits_next_send() and permits_state() may have something new though nothing came. */
struct mono_us permits_deadline(const struct permits *p);

/* Slots lent out as this member knows. */
uint32_t permits_lent(const struct permits *p, struct now now);

#endif
