/* What a node counts, under the names that two exporters give Cassandra's numbers: Instaclustr's
 * (cassandra_client_request_timeouts_total) and Criteo's (cassandra_stats{name="org:apache:…"}).
 * Public alerts and dashboards ask for these, and to Prometheus a missing series is silence. So
 * what cannot happen here, as a compaction that waits, is told too, as 0. */
#ifndef SERVER_ADMIN_CASSANDRA_METRICS_H
#define SERVER_ADMIN_CASSANDRA_METRICS_H

#include "server/admin/prometheus.h"
#include "server/admin/snapshot.h"

/* Writes all families. The snapshot has the tables. */
void cassandra_metrics_put(struct prometheus *p, const struct admin *a, const struct snapshot *s);

#endif
