/* LMDB's two meta pages. A commit overwrites the older one, and the newer one leads to all trees:
 *
 *   meta = header of a page, magic u32, version u32, address u64, bytes of the map u64,
 *          record of the tree of free pages, whose first u32 is the size of a page,
 *          record of the tree of names, number of the last page u64, number of the commit u64 */
#ifndef STORAGE_KV_KV_META_H
#define STORAGE_KV_KV_META_H

#include "storage/kv/kv_tree.h"

enum { KV_META_FREE = 40, KV_META_NAMES = 88, KV_META_LAST_PAGE = 136, KV_META_COMMIT = 144 };

static inline uint64_t kv_meta_commit(const uint8_t *meta)
{
    return kv_u64(meta + KV_META_COMMIT);
}

static inline uint64_t kv_meta_pages(const uint8_t *meta)
{
    return kv_u64(meta + KV_META_LAST_PAGE) + 1;
}

static inline struct kv_tree kv_meta_tree(const uint8_t *meta, enum kv_tree_kind kind)
{
    return kv_tree_of_record(meta + (kind == KV_TREE_FREE ? KV_META_FREE : KV_META_NAMES), kind);
}

static inline const uint8_t *kv_metas_newer(const struct kv_metas *m)
{
    return m->page[kv_meta_commit(m->page[1]) > kv_meta_commit(m->page[0])];
}

/* Checks the meta pages of a data file before LMDB opens it. `known` is NULL, or the copy from the
 * last commit whose checksums are stored; a meta page that was damaged or lost since is written
 * again from it. *is_known: the file is at that commit or at the next. A file that is missing or
 * empty passes. Returns ERR_CORRUPT or ERR_IO. */
err_t kv_metas_check(const char *path, const struct kv_metas *known, bool *is_known,
                     struct fail *fail) MUST_USE;

#endif
