/* The pages of LMDB's data file, and their checks. LMDB trusts what it reads, so no page is used,
 * by LMDB or by us, before it has been checked here. The layout is that of LMDB 0.9 on a 64-bit
 * machine, in the machine's byte order:
 *
 *   page   = number u64, u16, flags u16, lower u16, upper u16, offsets of nodes u16 up to `lower`
 *   branch = node*, each: number of the child u48, bytes of the key u16, key
 *   leaf   = node*, each: bytes of the value u32, flags u16, bytes of the key u16, key, and the
 *            value or the number u64 of its first overflow page
 *   value  = number u64, u16, flags u16, count of pages u32, the value
 *   record = (of a tree) u32, flags u16, depth u16, counts of branch, leaf and overflow pages u64
 *            each, count of entries u64, number of the root u64
 *
 * The first key of a branch page is not used: it stands for all that is less. */
#ifndef STORAGE_KV_KV_PAGE_H
#define STORAGE_KV_KV_PAGE_H

#include "storage/kv/kv.h"
#include "storage/kv/kv_sums.h"

enum {
    KV_PAGE_HEAD = 16,
    KV_NODE_HEAD = 8,
    KV_META_PAGES = 2,
    KV_DEPTH_MAX = 16,
    KV_AT_FLAGS = 10,
    KV_AT_LOWER = 12,
    KV_AT_UPPER = 14,
    KV_AT_OVERFLOW_PAGES = 12,
    KV_RECORD_BYTES = 48,
    KV_RECORD_FLAGS = 4,
    KV_RECORD_DEPTH = 6,
    KV_RECORD_COUNTS = 8,
    KV_RECORD_ROOT = 40,
};
enum kv_page_flags { KV_BRANCH = 1, KV_LEAF = 2, KV_OVERFLOW = 4 };
enum kv_node_flags { KV_NODE_OVERFLOWS = 1, KV_NODE_IS_RECORD = 2 };

/* A slot's tree; the one that has the record of each slot, by name; that of the free pages. */
enum kv_tree_kind { KV_TREE_SLOT, KV_TREE_NAMES, KV_TREE_FREE };

/* A mapped data file. */
struct kv_file {
    const uint8_t *map;
    size_t page_bytes;
    /* Pages from this number on are not in use, or not in the file. Atomic. */
    uint64_t pages;
    struct kv_sums sums;
    /* A bit for each page, set if it has passed its check lately. Atomic. */
    uint64_t *checked;
};

static inline uint16_t kv_u16(const uint8_t *p)
{
    uint16_t v;
    memcpy(&v, p, sizeof v);
    return v;
}

static inline uint32_t kv_u32(const uint8_t *p)
{
    uint32_t v;
    memcpy(&v, p, sizeof v);
    return v;
}

static inline uint64_t kv_u64(const uint8_t *p)
{
    uint64_t v;
    memcpy(&v, p, sizeof v);
    return v;
}

static inline uint64_t kv_file_pages(const struct kv_file *f)
{
    return __atomic_load_n(&f->pages, __ATOMIC_RELAXED);
}

static inline uint32_t kv_page_count(const uint8_t *page)
{
    return (uint16_t)(kv_u16(page + KV_AT_LOWER) - KV_PAGE_HEAD) / 2u;
}

static inline const uint8_t *kv_page_node(const uint8_t *page, size_t i)
{
    return page + kv_u16(page + KV_PAGE_HEAD + 2 * i);
}

static inline struct bytes kv_node_key(const uint8_t *node)
{
    return bytes_of(node + KV_NODE_HEAD, kv_u16(node + 6));
}

static inline uint64_t kv_node_child(const uint8_t *node)
{
    return kv_u32(node) | (uint64_t)kv_u16(node + 4) << 32;
}

/* Of a leaf's node: the first overflow page of its value; 0: the value is in the node. */
static inline uint64_t kv_node_overflow(const uint8_t *node)
{
    return kv_u16(node + 4) & KV_NODE_OVERFLOWS ? kv_u64(node + KV_NODE_HEAD + kv_u16(node + 6))
                                                : 0;
}

/* Of a leaf's node. An overflow page is not touched. */
static inline struct bytes kv_node_value(const struct kv_file *f, const uint8_t *node)
{
    uint64_t overflow = kv_node_overflow(node);
    return bytes_of(overflow ? f->map + overflow * f->page_bytes + KV_PAGE_HEAD
                             : node + KV_NODE_HEAD + kv_u16(node + 6),
                    kv_u32(node));
}

/* Returns how many overflow pages a value of n bytes takes. */
static inline uint64_t kv_value_pages(const struct kv_file *f, size_t n)
{
    return (KV_PAGE_HEAD + n + f->page_bytes - 1) / f->page_bytes;
}

/* Returns a branch or leaf page if it has that number and those flags, and all its nodes lie within
 * it and lead to pages of the file; else NULL. Its checksum is not looked at. */
const uint8_t *kv_page_well_formed(const struct kv_file *f, uint64_t number,
                                   enum kv_page_flags flags, enum kv_tree_kind kind);
/* Returns the checksum of such a page. */
uint32_t kv_page_sum(const struct kv_file *f, const uint8_t *page, enum kv_tree_kind kind);
/* Returns that of a value in overflow pages. */
uint32_t kv_value_sum(struct bytes value, enum kv_tree_kind kind);
/* Returns the same from the value's count of pages and its version. */
uint32_t kv_version_sum(uint64_t pages, uint32_t version);

const uint8_t *kv_page_check_now(struct kv_file *f, uint64_t number, enum kv_page_flags flags,
                                 enum kv_tree_kind kind);
/* Returns a branch or leaf page if it is well formed and is the version that was written last;
 * else NULL. If its checksum is unknown, its keys must be in order, and the checksum is adopted.
 * Of a page that has passed lately, only the header is checked. */
static inline const uint8_t *kv_page_checked(struct kv_file *f, uint64_t number,
                                             enum kv_page_flags flags, enum kv_tree_kind kind)
{
    if (number < kv_file_pages(f) &&
        __atomic_load_n(&f->checked[number / 64], __ATOMIC_RELAXED) >> number % 64 & 1) {
        const uint8_t *page = f->map + number * f->page_bytes;
        if (kv_u64(page) == number && kv_u16(page + KV_AT_FLAGS) == flags)
            return page;
    }
    return kv_page_check_now(f, number, flags, kind);
}
/* True if a value that begins in that overflow page is the version that was written last.
 * version is NULL, or the value_version() of a slot's value if the caller has it already. */
bool kv_value_is_current(struct kv_file *f, uint64_t number, struct bytes value,
                         enum kv_tree_kind kind, const uint32_t *version);

/* Has one page, or all, checked again before the next use. */
void kv_page_forget(struct kv_file *f, uint64_t number);
void kv_pages_forget(struct kv_file *f);

#endif
