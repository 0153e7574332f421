/* The tables of the workloads. Each gets its own subset of the run's table features, as far as CQL
 * and its workload's model allow, and workload_alters.c turns these on and off under load. */
#ifndef TESTS_SIM_TABLES_H
#define TESTS_SIM_TABLES_H

#include "tests/sim/sim.h"

/* A table with neither has LZ4. */
#define TABLE_COMPRESSIONS (MIX(ZSTD) | MIX(UNCOMPRESSED))
#define TABLE_LOG          (MIX(LOGGED) | MIX(IMAGES))
/* These take a column: see `value` below. */
#define TABLE_OF_VALUE  (MIX(INDEXED) | MIX(VIEWED) | MIX(MASKED))
#define TABLE_OPTIONS   (MIX(TRANSACTIONAL) | TABLE_LOG | MIX(TTL) | TABLE_COMPRESSIONS)
#define TABLE_ALTERABLE (TABLE_OPTIONS | TABLE_OF_VALUE)

/* All nodes that are well have heard of a change of the schema by then. */
enum { TABLE_HEARD_US = 1000000 };

struct sim_table_kind {
    /* No name begins with another. */
    const char *name;
    /* The columns with their types; the columns of the primary key, of which one is the
     * partition's. */
    const char *columns, *key;
    /* A regular column of one value, for an index, a view and a mask. */
    const char *value;
    const char *options;
    /* It has these features throughout; it may have those. */
    mix_set must, may;
    /* It has all of `may` that these are, if the run does, until an ALTER takes them. */
    mix_set prefers;
    enum {
        GRACE_OF_RUN,
        GRACE_DEFAULT,
        GRACE_NONE_WITH_AGES, /* nothing is deleted from it */
    } grace;
    /* Its clustering column c has the order that the options say. */
    bool has_order;
    /* It stands for tables that its workload makes under load: their names begin with its name. */
    bool is_pattern;
};

struct sim_table {
    const struct sim_table_kind *kind;
    /* As far as acknowledged statements say; what it may have had at some time. */
    mix_set has, ever;
    /* What an ALTER has tried to change; and of that, what may yet change as its fate is
     * unknown. */
    mix_set altered, unsure;
    int64_t altered_us;         /* when the last one ended; SIM_NEVER while one is under way */
    bool is_full;               /* of the two transactional modes */
    bool is_masked_by_function; /* while it has a mask: by ks.zero(), not by the default */
    bool has_directory;         /* while it has a view */
};

/* Returns the workloads that have a table which can have all of these features. */
mix_set sim_workloads_with(mix_set features);

/* Returns table i of the run, or NULL behind the last. */
struct sim_table *sim_table_at(const struct sim *s, uint32_t i);
struct sim_table *sim_table_named(const struct sim *s, const char *name);
/* Returns the next table that a statement names, or whose view or log it does; *i is 0 at first. */
struct sim_table *sim_table_of(const struct sim *s, const struct sim_op *op, uint32_t *i);
/* True if the coordinator of an operation may have had another idea of these features than
 * `has`. */
bool sim_table_is_in_doubt(const struct sim *s, const struct sim_table *t, mix_set features,
                           const struct sim_op *op);

/* Appends the CREATE TABLE for the table as it is now, under that name. */
void sim_table_put_create(const struct sim *s, const struct sim_table *t, const char *name,
                          struct buf *out);
/* Appends the statement that makes one feature of the table as `has` says. */
void sim_table_put_alter(const struct sim_table *t, mix_set feature, mix_set has, struct buf *out);

#endif
