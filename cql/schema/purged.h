/* Decides whether old data can bring back a deleted row. The invariant is:
 *
 *     A tombstone is purged only when nothing that it hides can still arrive. Whatever arrives
 *     later all the same is refused.
 *
 * storage/horizon.h implements the first sentence, and purge_may_uncover() the second. It answers
 * for each source of data (data_sources.def) and each cause of a purge (purge_causes.def). No other
 * code compares the age of data with a grace period, or with the records of purge_records.h. */
#ifndef CQL_SCHEMA_PURGED_H
#define CQL_SCHEMA_PURGED_H

#include "cql/schema/purge_records.h"

/* Every write to a store names one. A store aborts on SOURCE_UNNAMED. */
enum __attribute__((packed)) data_source {
    SOURCE_UNNAMED,
#define X(name, ...) SOURCE_##name,
#include "cql/schema/data_sources.def"
#undef X
    SOURCES_END
};

enum purge_cause {
    PURGE_NONE,
#define X(name, until, text) PURGE_##name,
#include "cql/schema/purge_causes.def"
#undef X
    PURGE_CAUSES_END
};

/* Who keeps a source from bringing back deleted rows. */
enum source_guard {
    /* The store asks for each write, and refuses it. */
    GUARD_STORE,
    /* Purges wait for the Paxos floor. The voter asks about the purges that did not. */
    GUARD_FLOOR,
    /* The operator's command asks. It is refused, leaves the data out, or fails. */
    GUARD_COMMAND,
    /* The data is discarded, whatever its age. */
    GUARD_DISCARD,
    GUARD_NOT_NEEDED,
};
enum source_guard source_guard_of(enum data_source source);

/* For data of many partitions: a forced purge of any of them counts. */
#define ANY_TOKEN INT64_MIN

struct old_data {
    enum data_source source;
    int64_t token; /* or ANY_TOKEN */
    /* When the write was first made, or the copy was begun. It knows of no later deletion. */
    struct wall_us created;
    /* With GUARD_FLOOR: the keyspace's Paxos state; and what this replica knows of the token's
     * floor and of its last repair with all replicas, each 0 or less for nothing. */
    const struct table *rounds;
    int64_t floor_s, repaired_s;
};
/* Returns why a tombstone that hides the data may have been purged by `now`, on any replica.
 * Returns PURGE_NONE if the data can be written. */
enum purge_cause purge_may_uncover(const struct table *t, const struct old_data *data,
                                   struct wall_us now);
/* A shortcut for the path of clients' writes. If it is true, the answer above is PURGE_NONE. */
static inline bool purge_spares_new(const struct table *t, enum data_source source,
                                    struct wall_us created)
{
    return source == SOURCE_NEW && created.us >= t->purged.last_fence_us;
}
/* Returns the clause of purge_causes.def. */
const char *purge_cause_text(enum purge_cause cause);

/* Returns how far apart clocks are taken to be by a purge that does not wait for the whole
 * propagation delay. */
static inline int64_t purge_skew_s(const struct table *t)
{
    int64_t delay_s = t->options.tombstone_gc.propagation_delay_s;
    return delay_s < NODES_APART_S ? delay_s : NODES_APART_S;
}

#endif
