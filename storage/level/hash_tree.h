/* The stored Merkle trees (hash trees) of a shard, and the writer with which flush and purge keep
 * them current in their own transactions. For each table and leaf of the token space there is one
 * record with the sums of its atoms' hashes (cql/data/atom_hash.h). FORMAT.md specifies the bytes.
 *
 * The table's record (struct level_table) says with which buckets its tree was made, and
 * how many leaves, from the first one on, are there: all, or fewer while it is being built. A leaf
 * of which something could not be subtracted, or that holds what cannot be read, is *untrusted*: it
 * differs from every other node's until a check has recomputed it.
 *
 * The thread is that of the transaction. Errors are ERR_IO, and those of kv_put(). */
#ifndef STORAGE_LEVEL_HASH_TREE_H
#define STORAGE_LEVEL_HASH_TREE_H

#include "cql/data/atom_hash.h"
#include "storage/level/leaves.h"
#include "storage/level/level.h"

/* True if the stored table has a whole tree, with the buckets that t asks for. */
static inline bool level_table_has_tree(const struct level_table *stored, const struct table *t)
{
    return stored->tree_leaves == TREE_LEAVES &&
           bucket_rule_equal(stored->tree_buckets, table_buckets(t));
}

/* Replaces what out has, but for its rule, by the sums of a leaf's record. A leaf without a record
 * gives empty sums and is trusted; one with a damaged record gives empty sums and is not. */
err_t hash_tree_get(struct kv_txn *txn, uint32_t table_slot, uint32_t leaf, struct bucket_sums *out,
                    bool *trusted) MUST_USE;
/* Stores a leaf's record, or deletes it when the sums are empty and trusted. Buckets whose sum is
 * zero are dropped from sums. The record keeps its newest stamp. */
err_t hash_tree_put(struct kv_txn *txn, uint32_t table_slot, uint32_t leaf,
                    struct bucket_sums *sums, bool trusted) MUST_USE;
enum { HASH_TREE_KEY_BYTES = 6 };
/* Returns the table's first leaf whose record would have a key in [from, to), or TREE_LEAVES. An
 * empty `to` is no limit. */
uint32_t hash_tree_first_between(uint32_t table_slot, struct bytes from, struct bytes to);
/* Deletes all records of a table. */
err_t hash_tree_drop(struct kv_txn *txn, uint32_t table_slot) MUST_USE;

/* As the leaf to seek: the record behind the one that the cursor stands on. */
#define HASH_TREE_NEXT UINT32_MAX
/* Returns the table's first record at or behind a leaf, or ERR_NOT_FOUND. cursor is one over
 * LEVEL_TREE_SLOT. */
err_t hash_tree_seek(struct kv_cursor *cursor, uint32_t table_slot, uint32_t leaf, uint32_t *found,
                     struct bucket_sums *out, bool *trusted) MUST_USE;

/* Finds out whether all that was written to these leaves has stamps (entry_times.h) before a time.
 * It does not see what was written while no stamps were recorded, so it is only a hint. */
err_t hash_tree_is_older(struct kv_cursor *cursor, uint32_t table_slot, uint32_t first,
                         uint32_t last, int64_t since_us, bool *is_older) MUST_USE;

/* Do what hash_tree_seek() and hash_tree_put() do, with any payload. An empty one stands for a
 * record that is damaged, or is to be deleted. */
err_t hash_tree_find(struct kv_cursor *cursor, uint32_t table_slot, uint32_t leaf, uint32_t *found,
                     struct bytes *payload) MUST_USE;
err_t hash_tree_store(struct kv_txn *txn, uint32_t table_slot, uint32_t leaf,
                      struct bytes payload) MUST_USE;
/* The stored form of sums. Adding returns false if it is malformed. */
size_t hash_tree_stored_bytes(const struct bucket_sums *sums);
void hash_tree_put_stored(const struct bucket_sums *sums, struct buf *out);
bool hash_tree_add_stored(struct bytes stored, struct bucket_sums *sums);

/* Collects what changes, one leaf at a time. hash_tree_partition(), _body() and _deletion() take a
 * NULL writer, and do nothing then. */
struct hash_tree_writer {
    struct kv_txn *txn;
    struct level_table *table;
    uint32_t leaf;
    /* active: the leaf in hand is one that the tree has. */
    bool has_leaf, active;
    bool untrusted, changed;
    /* The stamp_unit() of the newest entry that was added to the leaf in hand. */
    uint32_t newest;
    /* How many records were written. */
    uint64_t puts;
    struct bucket_sums delta, stored;
    struct atom_partition partition;
};
/* Has the table's record name these buckets. If the tree was made with others, it keeps only the
 * leaves before the first one in which anything can be purged, and *puts is raised. The rest is to
 * be built anew. */
err_t hash_tree_follow(struct kv_txn *txn, struct level_table *table, struct bucket_rule buckets,
                       uint64_t *puts) MUST_USE;
/* Begins to write the tree of a table, after doing what hash_tree_follow() does. */
err_t hash_tree_begin(struct hash_tree_writer *w, struct kv_txn *txn, struct level_table *table,
                      struct bucket_rule buckets) MUST_USE;
/* Says of which partition the following changes are. It is cheap when partitions come in the order
 * of their tokens. */
err_t hash_tree_partition(struct hash_tree_writer *w, struct token token, struct bytes pk) MUST_USE;
/* Subtracts a row or static row as it was read, or adds it as it is written. */
void hash_tree_body(struct hash_tree_writer *w, enum level_kind kind, struct bytes ck,
                    struct bytes body, bool subtract);
/* Does the same for a partition's deletion, with ck and upper null, or a range tombstone. */
void hash_tree_deletion(struct hash_tree_writer *w, enum level_kind kind, struct bytes ck,
                        struct deletion d, struct bytes upper, bool subtract);
/* Adds the sum of some atoms of one bucket to the token's leaf, which becomes the one in hand.
 * `newest` is that of their piece. */
err_t hash_tree_add(struct hash_tree_writer *w, struct token token, struct bucket_sum sum,
                    uint32_t newest) MUST_USE;
/* Notes that something in the leaf in hand cannot be read. */
void hash_tree_distrust(struct hash_tree_writer *w);
/* Notes that the leaf in hand has no entries any more, whatever its record says. */
err_t hash_tree_clear(struct hash_tree_writer *w) MUST_USE;
/* Writes the leaf in hand and frees what the writer holds. If err is an error already, nothing is
 * written and err is returned. */
err_t hash_tree_end(struct hash_tree_writer *w, err_t err) MUST_USE;

#endif
