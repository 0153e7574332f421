/* The MBeans of mbeans.def in Prometheus's text format, under the names of three exporters:
 *
 *   jmx           cassandra_clientrequest_timeouts_count{clientrequest="Read"}
 *   instaclustr   cassandra_client_request_timeouts_total{operation="read"}
 *   criteo        cassandra_stats{name="org:apache:cassandra:metrics:clientrequest:read:…"}
 *
 * The JMX exporter's names depend on its rules. These are the ones that Grafana's integration
 * queries. The naming "cassandra" combines all three. */
#ifndef SERVER_ADMIN_METRICS_CASSANDRA_METRICS_H
#define SERVER_ADMIN_METRICS_CASSANDRA_METRICS_H

#include "server/admin/metrics/snapshot.h"

/* Returns the set of namings that the text stands for, or 0 if it is unknown. */
unsigned cassandra_metrics_namings(const char *text);
/* Appends their families to r->body, and answers the request. The snapshot has the ages. */
void cassandra_metrics_answer(struct admin_request *r, const struct snapshot *s, unsigned namings);

#endif
