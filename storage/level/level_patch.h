/* Chooses the entries that take the place of a damaged page (kv_patch.h).
 *
 * They are *placeholders*: entries with an empty value, which all code reads as a damaged one.
 * Among blocks a placeholder therefore becomes a hole. Among the pieces of a Bloom filter it
 * matches every key, and in a hash tree it is an untrusted leaf. A lost extent needs none, because
 * its row names it. Compression dictionaries are salvaged, as all blocks of the table may depend on
 * them.
 *
 * Both functions end with kv_patch(), and return its errors. */
#ifndef STORAGE_LEVEL_LEVEL_PATCH_H
#define STORAGE_LEVEL_LEVEL_PATCH_H

#include "storage/kv/kv_patch.h"
#include "storage/level/level.h"

/* For the slot of this table. Returns ERR_CORRUPT if it has no blocks yet, and so can have no
 * hole. */
err_t level_patch_table(struct kv_txn *txn, const struct kv_loss *loss,
                        const struct level_table *t) MUST_USE;
/* For LEVEL_TREE_SLOT. A leaf without a record counts as empty, so the caller must have ended each
 * table's tree at hash_tree_first_between() the keys of the loss. */
err_t level_patch_trees(struct kv_txn *txn, const struct kv_loss *loss) MUST_USE;

#endif
