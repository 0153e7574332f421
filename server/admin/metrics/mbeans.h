/* This node's figures in the shape of Cassandra's MBeans, which mbeans.def lists.
 *
 * An owner is what MBeans are about: the node, a kind of request, a table. Each row of mbeans.def
 * that applies to an owner is one MBean, and the row's kind determines its attributes.
 *
 * Rates and percentiles favour recent events, as in Cassandra. They are derived from the change of
 * cumulative counts between two updates, so they cost nothing on a node that nobody asks. */
#ifndef SERVER_ADMIN_METRICS_MBEANS_H
#define SERVER_ADMIN_METRICS_MBEANS_H

#include "server/admin/metrics/snapshot.h"

enum mbean_owners {
    OF_NODE = 1,
    OF_REQUEST = 2,
    OF_MESSAGE = 4,
    OF_POOL = 8,
    OF_TABLE = 16,
    OF_KEYSPACE = 32,
    OF_ALL_TABLES = 64,
    OF_SUMS = OF_KEYSPACE | OF_ALL_TABLES,
    /* A table has it, but it is updated only from a sample of the stored partitions. */
    OF_SAMPLE = 128,
};

enum mbean_kind {
    MBEAN_GAUGE = 1,
    MBEAN_REAL_GAUGE = 2,
    MBEAN_COUNTER = 4,
    MBEAN_METER = 8,
    MBEAN_HISTOGRAM = 16,
    MBEAN_TIMER = 32, /* in microseconds */
    MBEAN_ENDPOINTS = 64,
    /* In Cassandra this is an array, which only Instaclustr's and Criteo's exporters read. Only
     * the percentiles that they derive from it are served. */
    MBEAN_ESTIMATES = 128,
};

enum mbean_value {
    MBEAN_NUMBER, /* the value or count; the number of nodes that are up */
    MBEAN_DOWN,
    MBEAN_SUM,
    MBEAN_RATE_1,
    MBEAN_RATE_5,
    MBEAN_RATE_15,
    MBEAN_RATE_MEAN,
    MBEAN_MEAN,
    MBEAN_DEVIATION,
    MBEAN_MIN,
    MBEAN_P50,
    MBEAN_P75,
    MBEAN_P95,
    MBEAN_P98,
    MBEAN_P99,
    MBEAN_P999,
    MBEAN_MAX,
    MBEAN_VALUES
};

struct mbean_attribute {
    const char *name, *java_type;
    unsigned kinds; /* that have it */
    enum mbean_value value;
    const char *text; /* if not NULL, this constant is the value */
};
enum { MBEAN_ATTRIBUTES = 22 };
extern const struct mbean_attribute mbean_attributes[MBEAN_ATTRIBUTES];

struct mbean_row {
    unsigned owners;
    enum mbean_kind kind;
    const char *type, *name, *instaclustr;
};
enum {
    MBEAN_ROWS = 0
#define X(...) +1 /* NOLINT(bugprone-macro-parentheses) */
#include "server/admin/metrics/mbeans.def"
#undef X
};
extern const struct mbean_row mbean_rows[MBEAN_ROWS];

/* The texts are the key properties of the MBeans' names, and are empty where there is none. They
 * consist of letters, digits, underscores and hyphens, so that no format needs to escape them. */
struct mbean_key {
    enum mbean_owners owner;
    const char *path, *keyspace, *scope;
};

struct mbean_owner {
    struct mbean_key key;
    struct mono_us created, updated;
    struct mono_us sample_due; /* 0 until the table has stored rows */
    struct mbean *by_row[MBEAN_ROWS];
    struct arena arena;
};

/* All owners, each as of its last update. */
struct mbeans {
    struct mbean_owner **owners;
    size_t count;
};

/* What mbeans.def takes figures from. Only the snapshot is needed for all kinds of owners. */
struct mbean_source {
    const struct snapshot *snapshot;
    const struct view *view;
    uint64_t dropped;
    const struct histogram *latency;
    uint64_t failures[FAILURE_CLASSES];
    const struct snapshot_pool *pool;
    const struct table_figures *tables;
    double repaired_share, partition_bytes_max;
    const struct table_figures *sample; /* if not NULL, only the rows OF_SAMPLE are updated */
};

/* Returns an owner whose counts were zero at the given time. The key is copied. */
struct mbean_owner *mbean_owner_new(struct mbean_key key, struct mono_us created);
void mbean_owner_free(struct mbean_owner *o);
void mbean_owner_update(struct mbean_owner *o, const struct mbean_source *s, struct mono_us now);

/* Returns the values by enum mbean_value, or NULL if the owner has no such MBean. */
const double *mbean_values(const struct mbean_owner *o, const struct mbean_row *row);
const char *mbean_domain(const struct mbean_row *row);
const char *mbean_type(const struct mbean_row *row, enum mbean_owners owner);

#endif
