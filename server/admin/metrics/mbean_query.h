/* Finds MBeans by a JMX object name, which may be a pattern: "domain:key=value,key=value", with
 * the wildcards * and ? in the domain and in values, and "*" in place of further keys. The MBeans
 * of tables are also found under their old type, ColumnFamily. */
#ifndef SERVER_ADMIN_METRICS_MBEAN_QUERY_H
#define SERVER_ADMIN_METRICS_MBEAN_QUERY_H

#include "server/admin/metrics/mbeans.h"

/* In the order in which Cassandra registers them. */
enum { PROPERTY_TYPE, PROPERTY_PATH, PROPERTY_KEYSPACE, PROPERTY_SCOPE, PROPERTY_NAME, PROPERTIES };

struct mbean_query {
    struct bytes domain, wanted[PROPERTIES]; /* null where the name has no such key */
    bool is_pattern, allows_more_keys, has_unknown_key;
    const struct mbeans *all;
    int64_t *steps_left;
    size_t pass, next_owner; /* there are two passes over the owners for each row */
    /* The MBean that was found last. */
    const struct mbean_row *row;
    const char *properties[PROPERTIES];
    const double *values;
};

/* Returns false if the name is malformed. The name must outlive the query. Comparisons are taken
 * from *steps_left, and the query ends early when that is negative. */
bool mbean_query_begin(struct mbean_query *q, const struct mbeans *all, const char *name,
                       int64_t *steps_left);
/* Moves to the next match, or returns false. The matches of one domain are adjacent. */
bool mbean_query_next(struct mbean_query *q);
/* Appends the match's name without its domain. The canonical order of keys is alphabetical. */
void mbean_query_put_keys(const struct mbean_query *q, bool is_canonical, struct buf *out);

#endif
