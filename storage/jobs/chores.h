/* What is done for tables' blocks before a walk goes on: damaged pieces that readers have met
 * become holes, dictionaries are trained, and entries are packed as their table asks. The shard's
 * side of it is in store.h, "Blocks". */
#ifndef STORAGE_JOBS_CHORES_H
#define STORAGE_JOBS_CHORES_H

#include "storage/catalogue.h"
#include "storage/store.h"

/* What the shard's thread wants done. Zeroed: nothing. */
struct chores_asks {
    bool has_damage;
    struct map_damage damage;
    /* Of tables that are to be packed anew, whatever they are like: be32 each. */
    struct buf slots;
    /* Of a job: tables before this slot need nothing. */
    uint32_t looked_at;
};
/* Asks for the damage that a reader or writer has met, if any. memory may be NULL. */
void chores_take_damage(struct chores_asks *asks, struct map_memory *memory);
/* True if a walk has some of that to do. Takes note of damage that readers have met. */
bool chores_are_wanted(struct store *s);
/* Gives the store back what a job has not done of them, and zeroes *asks. */
void chores_give_back(struct store *s, struct chores_asks *asks);

/* Runs one transaction, with about bytes_max of entries, if there is something to do: *did. Small
 * tables share one. tables are the job's own records, and are changed also by a step that fails. */
err_t chores_step(const struct store *s, const struct schema *schema, struct catalogue *tables,
                  struct chores_asks *asks, int64_t now_s, size_t bytes_max, bool *did) MUST_USE;

/* To be called when a walk has purged all of a table, of which t is the record or that of an index.
 * It has the upkeep renew what was asked for, and also a dictionary that is old and may hold bits
 * of what was deleted. True if t has changed. */
bool chores_purged(struct level_table *t, const struct table *table, enum store_renewal renewal,
                   int64_t now_s);

#endif
