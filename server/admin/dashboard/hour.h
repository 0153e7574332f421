/* Remembers the last hour of this node for the page: a sample every ten seconds, in memory only. */
#ifndef SERVER_ADMIN_DASHBOARD_HOUR_H
#define SERVER_ADMIN_DASHBOARD_HOUR_H

#include "server/admin/metrics/snapshot.h"

enum { HOUR_SAMPLES = 360, HOUR_PERIOD_US = 10 * 1000 * 1000 };

struct hour;
struct hour *hour_new(void);
void hour_free(struct hour *h);
/* Adds what has happened since the last call, as a sample, and tells the other nodes of it by
 * GOSSIP_VITALS: {"admin_address", "admin_port", "cores", "connections", "rss_mib", "disk_bytes",
 * "data_kib": its stored data without free pages, "join_left_s": only while it joins},
 * and from the second call on {"reads", "writes", "failures": a second, "p99_us": of all requests,
 * "cpu_percent": of one core}. All are rounded, so that a node at rest has nothing new to tell. */
void hour_add(struct admin *a, const struct snapshot *s);
/* Returns {"at_s": [wall seconds], "read" | "range" | "write" | "batch": {"rate": [a second],
 * "p50_us": [], "p99_us": []}, "failures": [a second], "hints": [waiting]}, the oldest sample
 * first. A latency is null where there was no request. */
json_t *hour_json(const struct admin *a);

enum { HOUR_RECENT_S = 300 };
/* What came and went in the last HOUR_RECENT_S seconds, for ratios that a scraper would otherwise
 * have to work out. */
struct hour_recent {
    uint64_t quorum_requests;
    uint64_t quorum_failures; /* without those that were the client's fault */
    uint64_t reads, digest_mismatches;
    uint64_t lost_writes, late_writes; /* as struct coord_metrics has them */
};
struct hour_recent hour_recent(const struct admin *a);
/* Returns a new reference to the vitals that a member has announced, or NULL. */
json_t *hour_vitals_of(const struct control *c, const struct uuid *host_id);

#endif
