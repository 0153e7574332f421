/* See kv_page.h. Each value of a slot has checksums of its own, which tell which part of it is
 * damaged. So the checksum of a page covers only the version of such a value, and damage within a
 * value does not condemn the leaf that it lies in. */
#include "storage/kv/kv_page.h"

#include "cql/base/hash.h"
#include "storage/blocks/block.h"

enum { PAGE_NUMBER_BYTES = 8 };

static bool is_in_file(const struct kv_file *f, uint64_t number, uint64_t count)
{
    uint64_t pages = kv_file_pages(f);
    return number >= KV_META_PAGES && number < pages && count <= pages - number;
}

/* Returns the bytes of what follows the key in a leaf's node. */
static size_t data_bytes(const uint8_t *node)
{
    return kv_u16(node + 4) & KV_NODE_OVERFLOWS ? PAGE_NUMBER_BYTES : kv_u32(node);
}

static bool is_well_formed_entry(const struct kv_file *f, const uint8_t *node,
                                 enum kv_tree_kind kind)
{
    struct bytes key = kv_node_key(node);
    uint16_t flags = kv_u16(node + 4);
    size_t n = kv_u32(node);
    if (kind == KV_TREE_NAMES)
        return key.n && flags == KV_NODE_IS_RECORD && n == KV_RECORD_BYTES &&
               kv_u16(key.p + key.n + KV_RECORD_FLAGS) == 0;
    if (kind == KV_TREE_FREE && (key.n != PAGE_NUMBER_BYTES || n < PAGE_NUMBER_BYTES))
        return false;
    return key.n && (flags == 0 || (flags == KV_NODE_OVERFLOWS &&
                                    is_in_file(f, kv_node_overflow(node), kv_value_pages(f, n))));
}

const uint8_t *kv_page_well_formed(const struct kv_file *f, uint64_t number,
                                   enum kv_page_flags flags, enum kv_tree_kind kind)
{
    if (!is_in_file(f, number, 1))
        return NULL;
    const uint8_t *page = f->map + number * f->page_bytes;
    size_t lower = kv_u16(page + KV_AT_LOWER), upper = kv_u16(page + KV_AT_UPPER), used = 0;
    if (kv_u64(page) != number || kv_u16(page + KV_AT_FLAGS) != flags || lower <= KV_PAGE_HEAD ||
        lower % 2 || lower > upper || upper > f->page_bytes)
        return NULL;
    for (size_t i = 0, count = kv_page_count(page); i < count; i++) {
        const uint8_t *node = kv_page_node(page, i);
        size_t at = (size_t)(node - page);
        if (at < upper || at % 2 || at + KV_NODE_HEAD > f->page_bytes)
            return NULL;
        size_t key_n = kv_node_key(node).n;
        size_t n = KV_NODE_HEAD + key_n + (flags == KV_LEAF ? data_bytes(node) : 0);
        if (key_n > KV_KEY_MAX || at + n > f->page_bytes ||
            !(flags == KV_LEAF ? is_well_formed_entry(f, node, kind)
                               : is_in_file(f, kv_node_child(node), 1)))
            return NULL;
        used += n + n % 2;
    }
    return used == f->page_bytes - upper ? page : NULL; /* LMDB leaves no gaps between nodes */
}

static uint32_t mix(uint64_t a, uint64_t b)
{
    return (uint32_t)((a * 0x9E3779B97F4A7C15u + b) * 0xC2B2AE3D27D4EB4Fu >> 32);
}

static uint32_t shorten(uint32_t sum)
{
    return sum >> (32 - KV_SUM_BITS);
}

uint32_t kv_page_sum(const struct kv_file *f, const uint8_t *page, enum kv_tree_kind kind)
{
    size_t upper = kv_u16(page + KV_AT_UPPER), count = kv_page_count(page), i = 0;
    uint32_t sum = crc32c(0, page + KV_AT_FLAGS, kv_u16(page + KV_AT_LOWER) - KV_AT_FLAGS);
    bool may_have_values = kind == KV_TREE_SLOT && kv_u16(page + KV_AT_FLAGS) == KV_LEAF;
    while (may_have_values && i < count && kv_node_overflow(kv_page_node(page, i)))
        i++;
    if (!may_have_values || i == count)
        return shorten(crc32c(sum, page + upper, f->page_bytes - upper));
    for (i = 0; i < count; i++) {
        const uint8_t *node = kv_page_node(page, i);
        size_t n = KV_NODE_HEAD + kv_node_key(node).n;
        if (kv_node_overflow(node))
            sum = crc32c(sum, node, n + PAGE_NUMBER_BYTES);
        else
            sum = mix(crc32c(sum, node, n), value_version(kv_node_value(f, node)));
    }
    return shorten(sum);
}

uint32_t kv_version_sum(uint64_t pages, uint32_t version)
{
    return shorten(mix(pages, version));
}

uint32_t kv_value_sum(struct bytes value, enum kv_tree_kind kind)
{
    uint64_t pages = kv_u32(value.p - KV_PAGE_HEAD + KV_AT_OVERFLOW_PAGES);
    return kv_version_sum(pages, kind == KV_TREE_SLOT ? value_version(value)
                                                      : crc32c(0, value.p, value.n));
}

static bool is_in_order(const uint8_t *page, enum kv_tree_kind kind)
{
    size_t first = kv_u16(page + KV_AT_FLAGS) == KV_BRANCH;
    for (size_t i = first + 1; i < kv_page_count(page); i++) {
        struct bytes a = kv_node_key(kv_page_node(page, i - 1));
        struct bytes b = kv_node_key(kv_page_node(page, i));
        if (kind != KV_TREE_FREE ? bytes_compare(a, b) >= 0
                                 : a.n != 8 || b.n != 8 || kv_u64(a.p) >= kv_u64(b.p))
            return false;
    }
    return true;
}

static void mark_checked(struct kv_file *f, uint64_t number)
{
    __atomic_fetch_or(&f->checked[number / 64], (uint64_t)1 << number % 64, __ATOMIC_RELAXED);
}

const uint8_t *kv_page_check_now(struct kv_file *f, uint64_t number, enum kv_page_flags flags,
                                 enum kv_tree_kind kind)
{
    const uint8_t *page = kv_page_well_formed(f, number, flags, kind);
    if (page == NULL)
        return NULL;
    uint32_t sum = kv_page_sum(f, page, kind), expected = kv_sums_get(&f->sums, number);
    if (expected == KV_SUM_UNKNOWN && is_in_order(page, kind))
        kv_sums_adopt(&f->sums, number, sum);
    else if (sum != expected)
        return NULL;
    mark_checked(f, number);
    return page;
}

bool kv_value_is_current(struct kv_file *f, uint64_t number, struct bytes value,
                         enum kv_tree_kind kind, const uint32_t *version)
{
    const uint8_t *page = value.p - KV_PAGE_HEAD;
    uint32_t expected = kv_sums_get(&f->sums, number);
    if (kv_u64(page) != number || kv_u16(page + KV_AT_FLAGS) != KV_OVERFLOW)
        return false;
    /* A list of free pages may be long, and each write transaction asks for it. */
    if (kind == KV_TREE_FREE &&
        __atomic_load_n(&f->checked[number / 64], __ATOMIC_RELAXED) >> number % 64 & 1)
        return true;
    uint32_t pages = kv_u32(page + KV_AT_OVERFLOW_PAGES);
    uint32_t sum = version ? kv_version_sum(pages, *version) : kv_value_sum(value, kind);
    if (expected == KV_SUM_UNKNOWN && pages >= kv_value_pages(f, value.n) &&
        is_in_file(f, number, pages))
        kv_sums_adopt(&f->sums, number, sum);
    else if (sum != expected)
        return false;
    if (kind == KV_TREE_FREE)
        mark_checked(f, number);
    return true;
}

void kv_page_forget(struct kv_file *f, uint64_t number)
{
    __atomic_fetch_and(&f->checked[number / 64], ~((uint64_t)1 << number % 64), __ATOMIC_RELAXED);
}

void kv_pages_forget(struct kv_file *f)
{
    for (uint64_t i = 0, count = (kv_file_pages(f) + 63) / 64; i < count; i++)
        if (__atomic_load_n(&f->checked[i], __ATOMIC_RELAXED))
            __atomic_store_n(&f->checked[i], 0, __ATOMIC_RELAXED);
}
