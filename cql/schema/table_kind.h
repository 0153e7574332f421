/* The kind of a table, and what follows from it. A kind is derived from the table's definition, and
 * is not stored. Code that treats several kinds alike asks table_traits() instead of listing them,
 * so that a new row of table_kinds.def needs no other change. */
#ifndef CQL_SCHEMA_TABLE_KIND_H
#define CQL_SCHEMA_TABLE_KIND_H

#include <stdbool.h>

enum __attribute__((packed)) table_kind {
#define X(kind, ...) TABLE_KIND_##kind,
#include "cql/schema/table_kinds.def"
#undef X
    TABLE_KINDS_END
};

struct table_traits {
    /* What operators see as the label of such a table, and the end of a sentence "ks.t is ...". */
    const char *name, *phrase;
    /* Clients can name it in their statements. */
    bool is_visible;
    /* Clients can write to it. */
    bool is_written;
    /* It is created and written as a side effect of another table. */
    bool is_derived;
    /* The guardrail on the number of tables counts it. */
    bool is_counted;
    /* The snapshots that an operator takes contain it. */
    bool is_in_snapshots;
    /* Backups and automatic snapshots contain it, and a restore can create it. */
    bool is_in_backups;
    /* SSTables can be imported into it. */
    bool takes_imports;
    /* nodetool forcecompact works on it. */
    bool takes_forced_purges;
    /* Repair and streaming cover it, if its keyspace is placed on the ring. */
    bool is_repaired;
    /* The cluster creates and drops it by itself, which must not fail a repair. */
    bool may_vanish;
    /* A replica that has missed writes to it is repaired at once. Paxos brings its own state up to
     * date, and a repair itself writes to system tables. */
    bool catches_up;
    /* A node that was down for too long for its tombstone_gc does not start (server/run/alive.h).
     * That protects the rows that clients have deleted, which no other kind has. */
    bool may_bar_start;
};
extern const struct table_traits table_kinds[TABLE_KINDS_END];

#endif
