/* Patches: taking a damaged branch or leaf page out of a slot's tree.
 *
 * LMDB cannot delete what it cannot read, so a patch is written without it. New pages take the
 * place of the damaged page and of all pages below it. They are appended to the file, together with
 * copies of the pages that lead to them, and the last commit's meta page is then pointed at these
 * copies. A crash leaves the old tree or the new one, and readers keep their snapshots. The old
 * pages are never used again, and only a copy of the file gets rid of them.
 *
 * The environment remembers one damaged page that a reader or writer has met. Others are noticed
 * when they are met again. kv_write_begin() itself patches the tree of free pages, by emptying
 * it. */
#ifndef STORAGE_KV_KV_PATCH_H
#define STORAGE_KV_KV_PATCH_H

#include "storage/kv/kv.h"

struct kv_entry {
    struct bytes key, value;
};

/* What a damaged page has taken with it. The bytes belong to the transaction. */
struct kv_loss {
    uint32_t slot;
    /* The lost keys lie in [from, to). Each is empty at its end of the slot. */
    struct bytes from, to;
    /* The first entry after them, unless `to` is empty. Its value has passed kv_checked(). */
    struct kv_entry next;
    /* A patch needs so many entries to keep the tree balanced. At least as many were lost. */
    size_t entries_min;
};

/* True if a damaged page is remembered, unless kv_is_damaged(). Any thread may ask. */
bool kv_wants_patch(const struct kv_env *e);
/* Describes the remembered page, or the last one of several damaged pages that begin with it.
 * Returns ERR_NOT_FOUND, and forgets the page, once its keys can be read again. t is the writer. */
err_t kv_loss_find(struct kv_txn *t, struct kv_loss *out) MUST_USE;

enum { KV_PATCH_EXTRA_MAX = 4 };
/* Replaces the lost entries by the given ones, durably. There are entries_min of them, and at most
 * KV_PATCH_EXTRA_MAX more. The caller aborts t afterwards. A copy that is under way fails. Returns
 * ERR_CORRUPT unless the keys are ascending and within the loss, ERR_BUSY if the damage is no
 * longer what `loss` says, and the errors of a commit. */
err_t kv_patch(struct kv_txn *t, const struct kv_loss *loss, const struct kv_entry *entries,
               size_t count) MUST_USE;
/* Returns the number of patches since the last call. Any thread may call it. */
uint64_t kv_take_patches(struct kv_env *e);

/* Does what kv_get() does in the commit that t began with, without kv_checked(). It needs only the
 * key's own leaf, while the writer's kv_get() may need the neighbours too. */
err_t kv_get_committed(struct kv_txn *t, uint32_t slot, struct bytes key,
                       struct bytes *value) MUST_USE;
/* Finds a value that has pages of its own, although no tree leads to it any longer, by its key and
 * the CRC32C of its payload. Returns ERR_NOT_FOUND if there is none. It reads the checksums of all
 * pages, and about payload_bytes_max of every 16 million pages. t is the writer. */
err_t kv_salvage(struct kv_txn *t, struct bytes key, uint32_t payload_crc, size_t payload_bytes_max,
                 struct bytes *value) MUST_USE;

#endif
