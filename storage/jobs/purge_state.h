/* What a store keeps between the turns of its purge. It is only for purge.c, chores.c, kept.c and
 * packing.c. */
#ifndef STORAGE_JOBS_PURGE_STATE_H
#define STORAGE_JOBS_PURGE_STATE_H

#include "storage/jobs/chores.h"
#include "storage/jobs/merge.h"

struct purge_state {
    /* Where the next walk of the purge begins; not known before the first. */
    struct purge_place {
        uint32_t walk, slot;
        struct token token;
    } place;
    /* Where the walk was when its last turn ended. */
    struct purge_place at;
    bool place_is_known;
    /* From when on a walk ends with a scrub; see store_take_rewritten(). */
    struct mono_us scrub_due;
    uint64_t pages_rewritten;
    /* For the walk: true if a table's blocks need upkeep; what else it is to do for them; true
     * while it has asks to pack tables anew; and what the next one is to renew. */
    bool needs_upkeep;
    struct chores_asks asks;
    bool anew_out;
    enum store_renewal renewal;
    /* What flushes have written for later walks to purge; true while an early pass is under way
     * for that; and the bytes of all entries. */
    struct mortal mortal;
    bool is_early;
    uint64_t stored_bytes;
    /* The wall second at which the last early pass began, or 0. */
    int64_t early_s;
    /* True from store_purge_rewind() until the end of the next walk, which has no early pass. */
    bool is_rewound;
    /* See store_walk_awaits_indexes(). It changes only between turns. */
    bool awaits_indexes;
    struct walk_numbers numbers;
    struct buf kept; /* by the last completed walk: see kept.h */
    /* The purge that runs, or waits to go on. */
    struct purge_job *job;
};

#endif
