/* How a shard stores its secondary indexes (including SAI and SASI) and materialized views: as
 * entries (cql/data/terms.h), which are the rows of one hidden table for each index.
 *
 * In the level the entries are exactly what the stored rows have: whoever changes a row there
 * changes its entries in the same transaction. A memtable has an entry for each value that was
 * written into it, also where that lost against another one or was overwritten since: a search
 * looks at the row, and notes what it found to be untrue as a *dead* entry, a row deletion that
 * hides older ones. A flush writes no entries of the memtable: it makes those of the rows.
 *
 * Each entry in memory has the time of a counter, so that of a dead one and a later living one the
 * later counts; those in the level have the time 0. */
#ifndef STORAGE_INDEX_ENTRIES_H
#define STORAGE_INDEX_ENTRIES_H

#include "cql/data/terms.h"
#include "storage/level/level.h"
#include "storage/memory/memtable.h"

struct catalogue;
struct store;

/* --- In memory --- */

/* Puts the entries of all that a mutation writes into the memtable. *clock counts. The mutation was
 * applied before. */
err_t entries_of_mutation(struct memtable *m, const struct table *t, const struct mutation *write,
                          uint64_t *clock) MUST_USE;

/* Notes that a row lacks a term now. */
err_t entries_bury(struct memtable *m, const struct index *x, struct bytes term, struct bytes pk,
                   struct bytes ck, uint64_t *clock) MUST_USE;

/* --- In the level --- */

struct entries_of_index {
    const struct index *index;
    struct level_writer writer;
    struct level_prefix prefix;
};
/* Keeps the entries of one table current in a transaction. */
struct entries_writer {
    const struct table *table;
    struct entries_of_index *indexes;
    size_t count;
    struct arena arena;
    /* Of the partition in hand. */
    struct token token;
    struct bytes pk;
    /* What is to be written once nothing points into the transaction any more. */
    struct entry_change {
        struct entries_of_index *of;
        struct bytes entry;
        bool is_new;
    } * changes;
    size_t changes_count, changes_cap;
    /* Entries written or deleted, each in a page of its own, as a rule. */
    uint64_t puts;
    /* The slot of an index in which a row that was checked has no entry; 0: none was met. */
    uint32_t lacking;
};
/* Begins to write the entries of t's indexes. Records that are missing are made in the catalogue if
 * is_fresh says what they are: of a table that has stored nothing before, or of one whose rows
 * entries_build() must still go over. is_fresh NULL: what has no record has no entries. */
err_t entries_open(struct entries_writer *e, struct kv_txn *txn, struct catalogue *tables,
                   const struct table *t, const struct level_setup *setup,
                   const bool *is_fresh) MUST_USE;
/* Says of which partition the following rows are. pk must stay until the next call. */
static inline void entries_partition(struct entries_writer *e, struct token token, struct bytes pk)
{
    e->token = token;
    e->pk = pk;
}
/* Notes the difference between a row as it is stored and as it will be; either may be BYTES_NULL.
 * Neither is looked at later. */
err_t entries_note(struct entries_writer *e, enum level_kind kind, struct bytes ck,
                   struct bytes stored, struct bytes body) MUST_USE;
/* Looks whether a stored row has its entries. */
err_t entries_check(struct entries_writer *e, enum level_kind kind, struct bytes ck,
                    struct bytes body) MUST_USE;
/* Writes what was noted. */
err_t entries_write(struct entries_writer *e) MUST_USE;
/* Stores the records, unless err is an error, which is returned then, and frees what the writer
 * holds. */
err_t entries_close(struct entries_writer *e, err_t err) MUST_USE;

/* How far the building of a table's indexes has come within a leaf. Zeroed at first. */
struct entries_build {
    struct uuid table_id;
    uint32_t leaf;
    bool in_leaf;
    enum level_kind kind;
    struct token token;
    struct buf pk, ck;
};
void entries_build_free(struct entries_build *b);
/* Returns a table of the schema of which some index lacks entries of stored rows, or NULL. */
const struct table *entries_find_unbuilt(const struct catalogue *tables,
                                         const struct schema *schema);
/* Goes on with that table, in a transaction, until about work_max rows were looked at. */
err_t entries_build(struct entries_build *b, struct kv_txn *txn, struct catalogue *tables,
                    const struct table *t, const struct level_setup *setup,
                    uint64_t work_max) MUST_USE;

/* True if all that the level stores of the table has its entries. */
bool entries_are_built(const struct catalogue *tables, const struct index *x);

#endif
