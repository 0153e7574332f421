/* The sum of what a backup reads, as the hash tree of a replica with the same data has it
 * (cql/data/atom_hash.h). It is computed from the rows that go into the pieces, and from the
 * tombstones between them. A replica that has this sum later therefore has the rows of the pieces,
 * whatever was written while they were read.
 *
 * A tombstone may be counted twice where a piece ends inside a partition. No replica then has the
 * sum, and the next backup reads the rows again. */
#ifndef SERVER_BACKUP_ROWS_READ_SUM_H
#define SERVER_BACKUP_ROWS_READ_SUM_H

#include "cql/data/atom_hash.h"

struct backup_sum {
    /* Buckets that end by this second are left out. They have only dead atoms. */
    int64_t cutoff_s;
    struct tree_sum atoms;
    /* The rows that were live for the read are the live ones while from_s <= time < until_s. */
    int64_t from_s, until_s;
};

/* Returns the sum of nothing, for reads of the table that begin at that time. */
struct backup_sum backup_sum_begin(const struct table *t, int64_t now_s);

/* The state of one read. */
struct read_sum {
    const struct table *table;
    int64_t now_s;
    struct backup_sum *sum;
    struct bucket_sums buckets;
    struct atom_partition partition;
    /* The partition's last range tombstone, which the next chunk may continue. */
    struct deletion deletion;
    struct buf lower, upper;
    struct buf live;
};

/* Begins a read that adds to *sum, at read_sum_end(). */
void read_sum_begin(struct read_sum *s, const struct table *t, int64_t now_s,
                    struct backup_sum *sum);
void read_sum_end(struct read_sum *s);
/* It may be zeroed. */
void read_sum_free(struct read_sum *s);

void read_sum_begin_partition(struct read_sum *s, struct bytes pk);
/* Adds an op of that partition. ERR_CORRUPT: its body is malformed. */
err_t read_sum_add(struct read_sum *s, const struct op *op) MUST_USE;
/* Replaces a body by its live atoms, which are valid until the next call. It is empty if there are
 * none. */
err_t read_sum_keep_live(struct read_sum *s, struct bytes *body) MUST_USE;

#endif
