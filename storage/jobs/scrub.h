/* The background scrub. Each purge walk reads all rows, and so finds their damage. About once a day
 * it ends with these steps, which read what it does not: the entries of indexes and views, dropped
 * tables that are kept, runs, the hash trees, the meta slot, and the disk's copy of the level's
 * pages that are in the system's cache. */
#ifndef STORAGE_JOBS_SCRUB_H
#define STORAGE_JOBS_SCRUB_H

#include "storage/catalogue.h"

enum { SCRUB_PERIOD_S = 24 * 3600 };

/* Where a scrub is. Zeroed at its start. */
struct scrub {
    enum {
        SCRUB_INDEXES,
        SCRUB_KEPT,
        SCRUB_RUNS,
        SCRUB_TREES,
        SCRUB_META,
        SCRUB_CACHE,
        SCRUB_DONE
    } part;
    uint32_t index;
    /* The key to go on at; empty: the first one. */
    uint8_t key[KV_KEY_MAX];
    size_t key_n;
    uint64_t page;
    /* The first flush of the run in hand, and the last flush of its table that is to be read. */
    uint64_t run, last_run;
    /* Found so far: pages that were written again; the slot of a damaged index, or 0. */
    uint64_t rewritten;
    uint32_t damaged_index;
    /* NULL, or a damaged run. The caller takes it before it gives up the turn to write. */
    struct run_file *damaged_run;
};

/* Reads about so many bytes, or up to a damaged index or run. ERR_CORRUPT: a page of a tree or a
 * value of the meta slot is damaged. */
err_t scrub_step(struct scrub *s, struct kv_env *env, const struct schema *schema,
                 const struct catalogue *tables, size_t bytes) MUST_USE;

/* False if a value of a table's slot holds rows and fails a checksum. Snapshots check what they
 * copy with it. */
bool scrub_rows_are_sound(struct bytes key, struct bytes value);

#endif
