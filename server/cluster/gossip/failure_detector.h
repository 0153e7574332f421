/* The failure detector: decides from the arrival times of a node's heartbeats whether it is alive.
 * This is the phi-accrual detector (Hayashibara et al. 2004) as in Cassandra, with the exponential
 * distribution. phi = log10(e) × silence ÷ mean of the last 1,000 intervals. A phi of 8 means that
 * such a silence occurs by chance once in 10^8. Intervals above a maximum count as outages and are
 * not recorded, because each outage would otherwise delay the detection of the next one.
 *
 * Helenus adds two rules. The mean is never shorter than the interval at which heartbeats are
 * generated, because a burst of delayed heartbeats would otherwise make the detector convict every
 * node. Also, a silence of a given length convicts regardless of phi, which sets an upper bound.
 *
 * If this process was itself paused (no check for much longer than the interval), no node is
 * convicted for a while, because the silence was only local. */
#ifndef SERVER_CLUSTER_GOSSIP_FAILURE_DETECTOR_H
#define SERVER_CLUSTER_GOSSIP_FAILURE_DETECTOR_H

#include "cql/base/time.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { ARRIVALS_MAX = 1000 };

struct failure_detector {
    int64_t interval_us; /* at which heartbeats are made */
    /* Longer intervals, above twice that one, are not recorded. A window begins with this as its
     * estimate. */
    int64_t interval_us_max;
    double phi_threshold;
    /* This process had paused if it looks later than this after the last time (4 intervals), and
     * then convicts nobody for so long (10 intervals). */
    int64_t pause_us_max, grace_us;
    struct mono_us looked, paused;
    bool was_paused;
};

void failure_detector_init(struct failure_detector *d, int64_t interval_us, double phi_threshold,
                           struct mono_us now);
/* Must be called before nodes are judged, at least once an interval. False if nobody may be
 * convicted now. */
bool failure_detector_look(struct failure_detector *d, struct mono_us now);
/* Begins as after a pause, as nobody was looking on purpose: gossip was disabled. */
void failure_detector_resume(struct failure_detector *d, struct mono_us now);

/* The heartbeats of one node. A zeroed struct has none; a full one takes 4 kB. */
struct arrivals {
    uint32_t *intervals_us; /* a ring of the last ones */
    uint16_t count, capacity, at;
    int64_t sum_us;
    struct mono_us last; /* when the newest came */
    /* When the node is known to have lived. That is before `last` if others passed the heartbeat
     * on. */
    struct mono_us alive;
    bool any;
};

void arrivals_free(struct arrivals *a);
/* Records a newer heartbeat, which left its node age_us ago. */
void arrivals_add(struct arrivals *a, const struct failure_detector *d, struct mono_us now,
                  int64_t age_us);
/* Returns the mean of the recorded intervals; 0 before the first heartbeat. */
int64_t arrivals_mean_us(const struct arrivals *a);
/* Returns how long ago the node is known to have lived; 0 before the first heartbeat. */
int64_t arrivals_silence_us(const struct arrivals *a, struct mono_us now);
/* Returns phi of the time since the last heartbeat came, as the intervals are those between
 * arrivals; 0 before the first. */
double arrivals_phi(const struct arrivals *a, const struct failure_detector *d, struct mono_us now);

#endif
