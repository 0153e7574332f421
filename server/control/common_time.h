/* A node's time. No single clock decides what others must believe: a timestamp from a clock that is
 * two hours ahead would win against all writes of the next two hours.
 *
 * So the time is the monotonic clock plus an offset, which this machine decides. The offset follows
 * the system's clock while that is less than half a second away. A larger step counts when most of
 * the members that are heard, this one among them, have a clock nearer to the new time than to the
 * old; in a cluster of one or two it counts after 10 s. A node whose time is more than 10 s from
 * that of most members, as after a start with a wrong clock, takes theirs.
 *
 * What members compare are the clocks of their systems, which each gossip message tells: when all
 * are set at once, or wake from a sleep together, all follow. */
#ifndef SERVER_CONTROL_COMMON_TIME_H
#define SERVER_CONTROL_COMMON_TIME_H

#include "cql/base/time.h"
#include "server/cluster/view.h"

/* Here a clock is given as its offset: what it shows, less this node's monotonic clock. */
struct heard_clock {
    struct address peer;
    bool is_member;
    /* The greatest offset of this window, and of the one before or INT64_MIN. Both are less than
     * the truth by what the fastest message took on its way. */
    int64_t offset_us, offset_before_us;
    struct mono_us first, window, heard; /* `first`: the oldest reading since a long pause */
};

struct common_time {
    int64_t offset_us; /* of the node's time */
    int64_t system_us; /* of the system's clock, at the last look */
    /* When the system's clock stepped; 0: it has not, or that was dealt with. */
    struct mono_us stepped_at;
    /* Since when most members have had another time; 0: they have not. */
    struct mono_us outvoted_at;
    /* When members were last heard, at most half of all clocks agreed with the node's time. */
    bool is_contested;
    /* The time was judged, but no other member has been heard since the start. */
    bool is_uncompared, was_compared;
    struct heard_clock *clocks;
    uint32_t clocks_count, clocks_cap;
};

/* The node begins with the time of its system. */
void common_time_init(struct common_time *t, struct now system);
void common_time_free(struct common_time *t);
/* Takes what a peer's clock showed when a message left that has come now. Any value may come. */
void common_time_hear(struct common_time *t, struct mono_us now, struct address peer,
                      bool is_member, uint64_t departure_us);
/* Takes a look at the system's clocks. A step that is too small to matter is followed at once. */
void common_time_see(struct common_time *t, struct now system);

struct common_time_role {
    uint32_t members_count;
    /* The node takes no clients yet: it goes over to the others' time without waiting. */
    bool starts;
    /* It is new to the cluster: its own clock has no vote. */
    bool is_new;
};
/* Decides the offset by what was seen and heard. */
void common_time_judge(struct common_time *t, struct mono_us now, struct common_time_role role);
/* True if some member that was heard lately has a clock far from this node's time. */
bool common_time_is_disputed(const struct common_time *t, struct mono_us now);

/* Finds out how far the system's clock of the peer at that address is behind this node's: negative
 * if it is ahead, and too much by what the fastest message took. False if the peer was not heard
 * in the last minutes, or seems to be behind by messages that may all have been delayed. */
bool common_time_behind_us(const struct common_time *t, struct mono_us now, struct address peer,
                           int64_t *out);

#endif
