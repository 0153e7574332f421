/* What was written and is not in the level yet: one memtable a shard, for all its tables.
 *
 * It is two ordered maps inside one another: a table's partitions by (token, length of pk, pk), and
 * a partition's rows by clustering key. Writes merge into what is there (row_merge()). Nothing is
 * ever removed but whole tables, so a row that a tombstone covers may still be there: *who reads
 * applies the tombstones of all sources to the rows of all sources*, as must be done anyway for a
 * tombstone in memory over a row in the level.
 *
 * Memory comes from an arena that the memtable owns. Everything that it returns points into that,
 * and is valid until the next memtable_apply() or memtable_drop_table() of this memtable; once it
 * is frozen (no longer written), until memtable_free().
 *
 * One thread writes and reads; when it writes no more, any number of threads may read. A memtable
 * needs no store: the rows of made tables are put in one and read by the same merge. */
#ifndef STORAGE_MEMORY_MEMTABLE_H
#define STORAGE_MEMORY_MEMTABLE_H

#include "cql/data/mutation.h"
#include "cql/data/reconcile.h"
#include "storage/memory/body.h"
#include "storage/memory/tree.h"

struct memtable;

/* Returns an empty memtable, never NULL. It takes a few hundred bytes until something is
 * applied. */
struct memtable *memtable_new(void);
void memtable_free(struct memtable *m);
/* Sets who gives huge pages (arena.h), while the memtable is empty. With them a large memtable
 * waits less for address translation, which is a quarter of what a read or write of a random key
 * costs. */
void memtable_take_huge(struct memtable *m, void *(*take)(void));
/* Returns the memory in use for content, bookkeeping included. O(1). */
size_t memtable_bytes(const struct memtable *m);
/* True if nothing was applied since it was made; what was dropped counts as applied. */
bool memtable_is_empty(const struct memtable *m);
/* Returns the number of partitions, rows and range tombstones, those of dropped tables too. */
size_t memtable_entries(const struct memtable *m);

/* Merges in a mutation of t, whose ops are valid, or at least safe to decode. seq is its log
 * sequence number: each entry remembers the highest that touched it. If the memtable holds an older
 * incarnation of the table, that content is dropped first; an older mutation is ignored. Returns
 * ERR_CORRUPT when the ops do not decode; what came before the bad one is applied. Takes about 1 us
 * a row with a million rows in memory. */
err_t memtable_apply(struct memtable *m, const struct table *t, const struct mutation *mutation,
                     uint64_t seq) MUST_USE;
struct memtable_counts {
    /* Rows written, static ones too. */
    uint64_t rows;
    /* Those of them that lost to what was in this memtable. */
    struct body_conflicts conflicts;
};
/* Does the same for a write of a client, and adds to *counts, which may be NULL. */
err_t memtable_apply_counted(struct memtable *m, const struct table *t,
                             const struct mutation *mutation, uint64_t seq,
                             struct memtable_counts *counts) MUST_USE;
/* Forgets what is in a slot; its memory stays until memtable_free(). Not for a frozen memtable: its
 * readers compare memtable_table.incarnation instead. */
void memtable_drop_table(struct memtable *m, uint32_t slot);
/* Moves what is in a slot to a higher one that is empty. Not for a frozen memtable. */
void memtable_move_table(struct memtable *m, uint32_t slot, uint32_t to);

struct memtable_table {
    uint32_t slot;
    struct uuid table_id;
    uint64_t incarnation;
    size_t partitions_count;
    /* Of the keys and ops that were applied, including those that were overwritten since. */
    size_t applied_bytes;
};
/* Returns the tables that have content, by ascending slot, one a call; *i is 0 at first. False at
 * the end. */
bool memtable_table_next(const struct memtable *m, size_t *i, struct memtable_table *out);
/* False if nothing of the slot is here. */
bool memtable_table_find(const struct memtable *m, uint32_t slot, struct memtable_table *out);

struct memtable_partition {
    struct token token;
    struct bytes pk;
    /* DELETION_NONE: there is none. */
    struct deletion deletion;
    /* Never NULL. Those that the partition deletion covers are gone. */
    const struct range_list *ranges;
    /* The highest that touched deletion, static row or ranges; 0: none did. Rows have their own. */
    uint64_t seq;
    size_t rows_count;
    const struct memtable_entry *entry;
};

/* Returns one partition; false if it is not here. O(log n). */
bool memtable_find(const struct memtable *m, uint32_t slot, struct token token, struct bytes pk,
                   struct memtable_partition *out);
/* Begins to ask memory for what that would look at. False: there is nothing, and *out is at its
 * end. */
bool memtable_ahead(const struct memtable *m, uint32_t slot, struct token token,
                    struct tree_ahead *out);

/* A place between two partitions of a slot. */
struct memtable_cursor {
    struct tree_pos pos;
};
/* Stands before the first partition with a token >= the given one; before all for TOKEN_MIN. */
void memtable_seek(const struct memtable *m, uint32_t slot, struct token token,
                   struct memtable_cursor *c);
/* Stands before the first partition >= (token, pk), or, if after is set, behind that very one. */
void memtable_seek_partition(const struct memtable *m, uint32_t slot, struct token token,
                             struct bytes pk, bool after, struct memtable_cursor *c);
/* Moves over the next partition and returns it; false at the end of the slot. */
bool memtable_next(struct memtable_cursor *c, struct memtable_partition *out);

struct memtable_row {
    /* body is null where the row has layers (body.h). */
    struct bytes ck, body;
    uint64_t seq;
    const struct layer *layers;
};
/* Gives a row its body if it has layers; that is valid until the scratch is used again. Returns
 * ERR_CORRUPT. */
MUST_USE static inline err_t memtable_row_whole(struct memtable_row *row, struct body_scratch *s)
{
    return row->layers ? layers_read(row->layers, NULL, s, &row->body) : OK;
}
/* Returns the static row, without clustering key; false if there is none. */
bool memtable_static_row(const struct memtable_partition *p, struct memtable_row *out);
/* Returns the row of a partition that holds one row and nothing else; else false. */
bool memtable_lone_row(const struct memtable_partition *p, struct memtable_row *out);

/* A walk over the rows of a partition with lower <= ck < upper, ascending or descending. */
struct memtable_rows {
    struct tree_pos pos;
    bool reversed;
    /* Upper, or lower when reversed. */
    struct bytes bound;
};
/* The bounds must outlive the walk. */
void memtable_rows_begin(const struct memtable_partition *p, struct bytes lower, struct bytes upper,
                         bool reversed, struct memtable_rows *it);
/* False at the end of the bounds. */
bool memtable_rows_next(struct memtable_rows *it, struct memtable_row *out);
/* Returns the row with exactly this clustering key; false if there is none. */
bool memtable_row_find(const struct memtable_partition *p, struct bytes ck,
                       struct memtable_row *out);

#endif
