/* A walk over the entries of a table's level, whatever they are and in whatever state, for hash
 * trees, checks and repair. It uses one cursor and goes in the order of (token, partition key,
 * kind, clustering key). What cannot be read does not end the walk: it is returned as an entry of
 * its own. A hole ends it with ERR_CORRUPT, unless the view passes holes.
 *
 * The thread is that of the view's transaction. */
#ifndef STORAGE_LEVEL_ENTRY_SCAN_H
#define STORAGE_LEVEL_ENTRY_SCAN_H

#include "storage/blocks/times.h"
#include "storage/level/level_priv.h"

enum scan_state {
    SCAN_GOOD,
    /* Its key is known, but its value cannot be read. For a chunk of long keys, ck is a long key of
     * that group that sorts where the chunk stands and that nothing has. */
    SCAN_DAMAGED,
    /* Its partition is not known either: only token says where it is. */
    SCAN_NAMELESS,
    /* Only of a walk that merges several sources: it has passed this key, which has no entry. */
    SCAN_GONE,
};

struct scan_entry {
    enum scan_state state;
    struct token token;
    /* The walk's own memory, until the next partition. */
    struct bytes pk;
    enum level_kind kind;
    /* Valid until the next call. */
    struct bytes ck, payload;
    /* True for the first entry that is returned of a partition. */
    bool new_partition;
};

struct entry_scan {
    const struct level_view *view;
    struct token to;
    /* The walk may skip pieces that have no recent entries. The caller sets this after the walk is
     * begun, and reads how many pieces were skipped. */
    struct recency recent;
    uint64_t skipped;
    bool begun, done, in_partition, fresh;
    /* Of the partition in hand, or the last one. */
    struct token token;
    struct buf pk;
    struct level_prefix prefix;
    /* After a resume: entries of the partition up to this one are passed over. */
    bool skipping;
    enum level_kind skip_kind;
    struct buf skip_ck;
    /* The chunk in hand. */
    struct level_entry *chunk;
    size_t chunk_count, chunk_cap, chunk_at;
    enum level_kind chunk_kind;
    /* The last key met in a chunk of this group. */
    struct buf last;
};

/* Begins a walk over the entries of (after, to]. */
void entry_scan_begin(struct entry_scan *s, const struct level_view *v, struct token after,
                      struct token to);
/* Begins a walk behind an entry, stored or not, up to the token `to`. pk and ck are copied. */
void entry_scan_resume(struct entry_scan *s, const struct level_view *v, struct token token,
                       struct bytes pk, enum level_kind kind, struct bytes ck, struct token to);
/* Returns the next entry, ERR_NOT_FOUND at the end, or ERR_IO. */
err_t entry_scan_next(struct entry_scan *s, struct scan_entry *out) MUST_USE;
/* Frees what the walk holds. */
void entry_scan_end(struct entry_scan *s);

/* Adds the atoms of a good entry to sums. keep chooses cells as in atom_sum_body(). Returns
 * ERR_CORRUPT when its checksum is right and its content is not. */
struct bucket_sums;
struct atom_partition;
err_t scan_entry_sum(const struct scan_entry *e, const struct atom_partition *p,
                     bool (*keep)(const void *ctx, uint32_t column_id, int64_t ts), const void *ctx,
                     struct bucket_sums *sums) MUST_USE;

#endif
