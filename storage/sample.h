/* What one table holds in this shard, found by looking at some of it: partitions, their sizes and
 * cells, tombstones that could go. It is for statistics: nothing is counted for them while data is
 * written. */
#ifndef STORAGE_SAMPLE_H
#define STORAGE_SAMPLE_H

#include "storage/store.h"

struct sample_options {
    /* How many partitions are looked at, spread over the tokens. */
    uint32_t partitions_max;
    /* How many rows and the like of all of them. A partition that has more than its share of these
     * counts as what was seen of it. */
    uint32_t entries_max;
    int64_t now_s;
    /* This shard. */
    struct token_owner owner;
};

struct table_sample {
    /* Exact, in pages. */
    uint64_t disk_bytes;
    /* Estimates of all that is there. Partitions both in memory and stored count twice. */
    uint64_t partitions;
    uint64_t memtable_cells, memtable_bytes;
    /* Of the partitions looked at. Droppable tombstones are those that a purge may take. */
    uint64_t cells, tombstones_droppable;
    uint32_t count;
    /* In the arena. */
    struct sample_partition {
        uint64_t bytes, cells;
    } *list;
};

/* Returns the bytes of the pages that the table's entries take; 0 when nothing of it is stored, or
 * it cannot be read. */
uint64_t store_table_bytes(struct store *s, const struct table *t);

/* Fills *out, whose list is in a. Damaged entries are passed over. Returns ERR_IO. It takes about a
 * microsecond a partition and 0.2 an entry. */
err_t store_sample(struct store *s, const struct table *t, const struct sample_options *o,
                   struct arena *a, struct table_sample *out) MUST_USE;

/* Adds only the estimates of the memtables to *out. It reads no page, and lists no partitions. */
void store_sample_memtables(const struct store *s, const struct table *t,
                            const struct sample_options *o, struct table_sample *out);

/* Returns about how many partitions the table has with after < token <= to. owner: this shard.
 * Exact where there are few; it takes at most some sixty look-ups. Those both in memory and stored
 * count twice. */
err_t store_count_partitions(struct store *s, const struct table *t,
                             const struct token_owner *owner, struct token after, struct token to,
                             uint64_t *out) MUST_USE;

#endif
