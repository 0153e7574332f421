/* What repair asks of one shard: sums of its hash tree, hashes of its entries, entries as
 * operations of mutations; and the job that checks a level against itself. Nothing here looks at
 * memtables: repair flushes first.
 *
 * Sums, entries, rows and streams are those of the level merged with its runs, and so the same
 * wherever a row lies. Only after the merge does the horizon apply. A leaf's sum is found quickly
 * once store_sums_ask() has ended (runs/runs.h). If a run cannot be read, or the level where a run
 * has the same keys, these functions return ERR_CORRUPT and begin a sweep.
 *
 * The tree is a grid of TREE_LEAVES leaves over the token space. Of each leaf a shard keeps one
 * 128-bit sum of the hashes of its undying atoms, and one for each bucket of deletion times
 * (cql/data/atom_hash.h, bucket.h). Sums are added modulo 2^128, so the order of writes does not
 * matter, and those of several shards add up. Flush and purge subtract what they read and add what
 * they write, in the same transaction.
 *
 * horizon_s everywhere: only undying atoms and buckets that end after it count. Ranges of tokens
 * are (after, to] with after < to; TOKEN_MIN as `after` is before all. Everything is for the
 * shard's thread, except the steps of the job, which any one thread may run. All functions may
 * return ERR_IO. */
#ifndef STORAGE_REPAIR_VIEW_H
#define STORAGE_REPAIR_VIEW_H

#include "cql/data/atom_hash.h"
#include "storage/blocks/times.h"
#include "storage/level/leaves.h"
#include "storage/store.h"

/* --- Sums and entries --- */

/* Where sums or entries go on. Zeroed at first, freed at the end. */
struct tree_position {
    bool begun;
    /* Of sums: the index of the range under way, and its sum so far. */
    size_t range;
    struct tree_sum sum;
    /* The partition under way: entries of it behind (kind, ck) come next. */
    struct token token;
    struct buf pk, ck;
    uint8_t kind;
    /* Of entries: the hash with which that entry was listed, or 0. */
    uint64_t hash;
    /* Of entries: how much has been scanned since a call last set *more. */
    uint64_t work;
};
void tree_position_free(struct tree_position *p);

/* Adds to sums[i] what this shard has of (bounds[i], bounds[i + 1]], for count ranges; for a table
 * with nothing stored, nothing. Whole leaves come from the tree. The part of a leaf at a bound that
 * is no leaf's end is summed from its entries, at most work_max of them a call: then *more is set,
 * and the call is repeated with the same arguments. An entry or leaf that cannot be read is no
 * error: it counts as something that no other replica has, which is made of salt, this node's own
 * number. */
err_t store_tree_sums(struct store *s, const struct table *t, const struct token *bounds,
                      size_t count, int64_t horizon_s, uint64_t salt, uint64_t work_max,
                      struct tree_position *pos, struct tree_sum *sums, bool *more) MUST_USE;

/* One entry of the level, by key, with the hash of its atoms that count. */
struct tree_entry {
    struct token token;
    struct bytes pk;
    /* An enum level_kind. The header is the partition's deletion; of a range tombstone ck is the
     * lower bound. */
    uint8_t kind;
    /* True if its value cannot be read: hash is 0, and the entry differs from everything. */
    bool damaged;
    struct bytes ck;
    uint64_t hash;
};
/* Returns the hash with which an entry of that sum is listed. Those of recent entries can be
 * subtracted from the low half of a sum of store_tree_sums(). */
static inline uint64_t tree_entry_hash(struct tree_sum sum, struct recency recent)
{
    return recent.since_us ? sum.low : sum.low ^ sum.high;
}
/* A search for recent entries mostly finds nothing, so a call ends after about so many entries and
 * skipped pieces. */
enum { RECENT_SCANNED_MAX = 512 };
/* Appends the entries of (after, to] in the order of tree_entry_compare(), as tree_entry_put()
 * does, until bytes_max is reached; *more says that there are others. Entries without atoms that
 * count are left out, and a list of recent entries has only those that can be read. After
 * ERR_WOULD_BLOCK, *pos is behind what was appended.
 *
 * Equal range tombstones that touch are stored as one, so a flush between two calls can merge one
 * that is still to be listed into the one at *pos. If that one has changed, a list of all entries
 * therefore continues with a range tombstone that is not stored, and whose hash is salt. The
 * session cannot fetch it, and compares the leaf again. */
err_t store_tree_entries(struct store *s, const struct table *t, struct token after,
                         struct token to, int64_t horizon_s, struct recency recent, uint64_t salt,
                         size_t bytes_max, struct tree_position *pos, struct buf *out,
                         bool *more) MUST_USE;
/* Orders entries by (token, pk, kind, ck): < 0, 0, > 0. */
int tree_entry_compare(const struct tree_entry *a, const struct tree_entry *b);
/* Appends an entry as bytes, which say only what differs from the one before; `before` is NULL at
 * the start of a buffer. Tokens are left out: they follow from pk. */
void tree_entry_put(struct buf *out, const struct tree_entry *before, const struct tree_entry *e);
/* Reads such bytes, which may come from a peer: everything is checked. Zeroed but for cur. */
struct tree_entry_iter {
    struct cur cur;
    struct tree_entry last;
    bool begun;
};
/* False at the end, or when the bytes are malformed: then it->cur.bad is set. *out points into the
 * bytes and into *it. */
bool tree_entry_next(struct tree_entry_iter *it, struct tree_entry *out);

/* Appends what is stored under the keys, which ascend and are of one partition, as one operation of
 * a mutation (row.h) each. A key that is not stored any more, is damaged or has no atoms that count
 * gives OP_END. Atoms that may be purged are left out. It stops after the entry with which
 * bytes_max is reached; *done is how many keys were answered, at least 1. */
err_t store_tree_rows(struct store *s, const struct table *t, const struct tree_entry *keys,
                      size_t count, int64_t horizon_s, size_t bytes_max, struct buf *out,
                      size_t *done) MUST_USE;

/* How the receiver of a stream divides the tokens among its shards (token_shard()). If shards is 0,
 * it takes only mutations. */
struct stream_receiver {
    uint16_t shards;
    uint8_t ignore_msb;
};
/* Appends what is stored in (after, to], from *pos on, as the items of a stream (stream_piece.h),
 * until bytes_max is reached. *more says that there are others, and *rows is raised by the entries
 * that they have. Atoms that may be purged are left out. It is for a replica that has nothing
 * there. Returns ERR_CORRUPT if something cannot be read. */
err_t store_tree_stream(struct store *s, const struct table *t, struct token after, struct token to,
                        int64_t horizon_s, struct wall_us created, struct stream_receiver receiver,
                        size_t bytes_max, struct tree_position *pos, struct buf *out, size_t *rows,
                        bool *more) MUST_USE;

/* Takes the mark of damage off entries whose good versions were written from other replicas, and
 * are synced. What the damaged values had collected since stays. Runs one transaction. */
err_t store_heal(struct store *s, const struct table *t, const struct tree_entry *keys,
                 size_t count) MUST_USE;

/* --- Expiry --- */

enum tree_expiry {
    TREE_EXPIRES,
    /* Some atom has no TTL. */
    TREE_UNDYING,
    /* The tree is being built, or a leaf is untrusted. */
    TREE_UNKNOWN,
};
/* Finds out whether all atoms of the leaves [first, end) expire. If so, *expiry_s is raised to a
 * second by which all of them have. With TREE_UNDYING, *leaf is the first with such an atom. */
enum tree_expiry store_tree_expiry(struct store *s, const struct table *t, uint32_t first,
                                   uint32_t end, int64_t *expiry_s, uint32_t *leaf);
/* After TREE_UNDYING: searches that leaf for a row with such an atom. *out lives until the next
 * call, which tries that row first. *is_new is false if the last call has found it too. Returns
 * ERR_BUSY if the search needs another call, and ERR_NOT_FOUND if it has ended without a row. */
err_t store_find_undying(struct store *s, const struct table *t, uint32_t leaf,
                         struct tree_entry *out, bool *is_new) MUST_USE;

/* --- Checks: begin, steps, end --- */

/* A walk over a table's entries that recomputes its leaves, and counts what cannot be read. Where a
 * leaf's stored sums are not those of its entries they are corrected, so that a repair after it
 * sees what is really there. A check of all tokens also builds the tree of a table that has none:
 * of a directory of before, or after gc_grace_seconds was changed. */
struct check_job;
struct check_result {
    /* leaves: those that were or are not empty. */
    uint64_t entries, damaged, leaves, leaves_wrong, bytes;
    /* Of the damaged ones: those of holes (store_has_holes()), anywhere in the table. */
    uint64_t lost;
    /* The number of pieces whose heads contradict the times of their entries. */
    uint64_t heads_wrong;
};
/* Begins a check of (after, to]; leaves that the range cuts are checked whole. Returns NULL while a
 * flush, purge or check runs. No flush or purge begins before the end. */
struct check_job *store_check_begin(struct store *s, const struct table *t, struct token after,
                                    struct token to, struct now now);
/* Lets the check count what is wrong and change nothing. To be called before the first step. */
void check_job_only_look(struct check_job *j);
err_t check_job_step(struct check_job *j, int64_t budget_us, bool *done,
                     struct fail *fail) MUST_USE;
/* Ends the check, done or not. out may be NULL. */
err_t store_check_end(struct store *s, struct check_job *j, struct check_result *out) MUST_USE;

/* Returns a table whose tree is to be built, of the store's schema; false if there is none. Until
 * it is built its sums are computed from the entries, which is right and slow. */
bool store_tree_wanted(struct store *s, const struct table **out);

#endif
