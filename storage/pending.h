/* The pending tables of a store: see store_set_pending().
 *
 * After a TRUNCATE, the next incarnation needs the table's slot in the memtable. The rows of a
 * pending table therefore move to a slot that no schema uses. In a memtable that was frozen before,
 * they stay where they are. A flush finds them by id and incarnation, and merges them into the
 * table's kept record. */
#ifndef STORAGE_PENDING_H
#define STORAGE_PENDING_H

#include "storage/catalogue.h"

/* A zeroed struct is an empty list. */
struct pending_list {
    struct pending_entry {
        struct kept_table key; /* first, as the entries are sorted by kept_table_compare() */
        struct schema *schema; /* a reference */
        const struct table *table;
        uint32_t memtable_slot;
    } *entries;
    size_t count;
    uint32_t slots_used;
};

/* Returns NULL if that incarnation of the table is not pending. */
const struct pending_entry *pending_list_find(const struct pending_list *l, const struct uuid *id,
                                              uint64_t incarnation);
struct pending_list pending_list_copy(const struct pending_list *l);
void pending_list_free(struct pending_list *l);

/* True if the rows of a record stay although the schema has lost its table. */
static inline bool record_is_kept(const struct kept_list *keep, const struct pending_list *pending,
                                  const struct level_table *t)
{
    return kept_list_has(keep, t) || pending_list_find(pending, &t->id, t->incarnation);
}

/* Applies a record of the commit log to the memtable if its table is pending. */
err_t store_replay_pending(struct store *s, struct bytes mutation, uint64_t seq) MUST_USE;

#endif
