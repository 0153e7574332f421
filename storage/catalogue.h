/* The catalogue of a shard: which tables its level stores, and in which database of LMDB each is.
 *
 * It is read from the records in the meta slot. The store has one, as of the last flush that ended;
 * a flush and a purge change a copy of their own, with the records, and the store takes it over. A
 * table that the schema has dropped or truncated leaves its place, and is emptied or *kept*: then
 * its rows stay where they are, for a snapshot (store_keep()). */
#ifndef STORAGE_CATALOGUE_H
#define STORAGE_CATALOGUE_H

#include "storage/level/level.h"
#include "storage/runs/run_list.h"
#include "storage/store.h"

/* The schema's slots are below this. */
enum { TABLE_SLOTS_MAX = SCHEMA_SLOTS_MAX };

/* A zeroed struct is an empty catalogue. */
struct catalogue {
    /* By the schema's slot; NULL where nothing is stored. */
    struct level_table **by_slot;
    uint32_t cap;
    struct level_table *kept;
    uint32_t kept_count;
    /* Of live and kept tables. */
    struct run_lists runs;
    /* The databases that are taken, a bit each. */
    uint64_t kv_used[LEVEL_SLOTS_MAX / 64];
};

static inline bool catalogue_is_taken(const struct catalogue *c, uint32_t kv_slot)
{
    return c->kv_used[kv_slot / 64] >> kv_slot % 64 & 1;
}
/* Keeps a database from being given to another table, until catalogue_count_slots(). */
static inline void catalogue_take(struct catalogue *c, uint32_t kv_slot)
{
    c->kv_used[kv_slot / 64] |= (uint64_t)1 << kv_slot % 64;
}

/* Returns the record of the table in this slot, or NULL. It is the catalogue's, until removed. */
struct level_table *catalogue_find(const struct catalogue *c, uint32_t slot);
/* True if the record is of this table and incarnation; false for NULL. */
static inline bool record_is_of(const struct level_table *r, const struct uuid *id,
                                uint64_t incarnation)
{
    return r && r->incarnation == incarnation && uuid_equal(&r->id, id);
}
/* Returns the record of this table and incarnation, or NULL if nothing of it is stored. What an
 * earlier one has left in its slot is emptied by the next flush. */
static inline struct level_table *catalogue_record(const struct catalogue *c, const struct table *t)
{
    struct level_table *r = catalogue_find(c, t->slot);
    return record_is_of(r, &t->id, t->incarnation) ? r : NULL;
}
/* Adds a copy of the record, or replaces the one of its slot. */
void catalogue_set(struct catalogue *c, const struct level_table *t);
/* Returns how many databases are taken. */
uint32_t catalogue_count(const struct catalogue *c);
/* Finds a database for one more table. False if all are taken. */
bool catalogue_find_room(const struct catalogue *c, uint32_t *kv_slot);
/* Forgets the record and frees its database for another table. */
void catalogue_remove(struct catalogue *c, uint32_t slot);
/* Adds a copy of the record to the tables that are kept. */
void catalogue_keep(struct catalogue *c, const struct level_table *t);
/* Returns the record of this incarnation among the tables that are kept, or NULL. */
struct level_table *catalogue_find_kept(const struct catalogue *c, const struct table *t);
/* Sets kv_used to what the records say: databases that were only taken until a job's end are
 * free. */
void catalogue_count_slots(struct catalogue *c);
/* Replaces what `to` has. */
void catalogue_copy(struct catalogue *to, const struct catalogue *from);
/* Replaces what c has by the stored records. Returns ERR_CORRUPT or ERR_IO; then c lacks some. */
err_t catalogue_load(struct catalogue *c, struct kv_txn *reader) MUST_USE;
/* Leaves an empty catalogue. */
void catalogue_free(struct catalogue *c);

/* The tables that are to be kept, as store_keep() was told. */
struct kept_list {
    struct kept_table *tables;
    size_t count;
    bool has_all; /* store_keep_all() */
};
/* Orders two struct kept_table, for qsort() and bsearch(). */
int kept_table_compare(const void *a, const void *b);
/* The list must be empty or come from kept_list_copy(). */
bool kept_list_has(const struct kept_list *l, const struct level_table *t);
/* Returns a sorted copy whose tables the caller frees. */
struct kept_list kept_list_copy(const struct kept_list *l);

#endif
