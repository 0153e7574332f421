/* The replica plan of one read request: what the request has learned about the members that it has
 * asked. read_ranking() in replicas.h orders replicas by it, for every choice that the request
 * makes.
 *
 * The plan is keyed by member number, so it holds for all keys and ranges of the request, and in
 * every view. It has entries only for members that were slow or have failed, so a healthy read
 * allocates nothing. Where a request has several reads in turn, each inherits the previous one's
 * doubts. */
#ifndef SERVER_COORD_REPLICA_PLAN_H
#define SERVER_COORD_REPLICA_PLAN_H

#include "cql/base/buf.h"
#include "cql/base/time.h"
#include "server/cluster/view.h"

/* The reasons against asking a replica, the weakest first. They change the order of the replicas,
 * and never how many are needed. */
enum doubt {
    DOUBT_NONE,
    DOUBT_SLOW,           /* gossip reports it as slow */
    DOUBT_READ_LATE,      /* its last read in this request came too late */
    DOUBT_READ_FAILED,    /* that read failed */
    DOUBT_REPAIR_LATE,    /* its last repair succeeded after the request had stopped waiting */
    DOUBT_SILENT,         /* the dynamic snitch has not heard from it */
    DOUBT_BEHIND,         /* it may lack writes: member_is_behind() */
    DOUBT_MISSED,         /* it is known to, and no hints will bring them */
    DOUBT_STUCK,          /* gossip reports it as stuck */
    DOUBT_ABANDONED,      /* an earlier read of this request has ended without its response */
    DOUBT_READ_OVERDUE,   /* it still owes this request the response to an overdue read */
    DOUBT_REPAIR_OVERDUE, /* it is still holding up a repair */
    DOUBT_REPAIR_FAILED,  /* a repair has failed there; this holds until the request ends */
};

struct replica_plan {
    struct buf entries;
};

static inline bool replica_plan_is_empty(const struct replica_plan *p)
{
    return p == NULL || p->entries.n == 0;
}

/* Copies the doubts of an earlier read into an empty plan. They rank a member lower until it has
 * answered again, but do not rule it out as a substitute. */
void replica_plan_inherit(struct replica_plan *p, const struct replica_plan *earlier);

/* `earlier` is the plan of the request's previous read, or NULL. */
static inline void replica_plan_init(struct replica_plan *p, struct arena *a,
                                     const struct replica_plan *earlier)
{
    p->entries = buf_in(a);
    if (!replica_plan_is_empty(earlier))
        replica_plan_inherit(p, earlier);
}

/* A message whose response the request awaits. */
struct plan_call {
    struct replica_plan *plan;
    struct mono_us sent;
    enum plan_call_kind { CALL_READ, CALL_REPAIR, CALL_KINDS } kind;
    member_number member;
    bool is_overdue;
};

enum plan_event {
    PLAN_OVERDUE,       /* the request would rather use another replica than wait longer */
    PLAN_ANSWERED,      /* the response has come while the request needed it */
    PLAN_ANSWERED_LATE, /* it has come after the request had gone on without it */
    PLAN_FAILED,        /* it is an error, or has turned out to be unusable */
};

void replica_plan_record(struct plan_call *c, enum plan_event event, struct mono_us now);
/* Notes that the call now waits for another member. A repair reads change log rows from other
 * replicas before it writes to its target. */
void replica_plan_redirect(struct plan_call *c, member_number member);
/* Returns the strongest doubt that this request's own messages raise about the member. */
enum doubt replica_plan_doubt(const struct replica_plan *p, member_number member);
/* Returns how long the member's last overdue repair took, or 0 if there was none. */
int64_t replica_plan_repair_us(const struct replica_plan *p, member_number member);
/* Returns the number of calls that are overdue. */
uint32_t replica_plan_overdue(const struct replica_plan *p);

#endif
