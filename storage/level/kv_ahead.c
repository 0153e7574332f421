/* See kv_ahead.h. LMDB has no call that leads to a page without touching it, so this goes down the
 * inner pages itself, as its data files have them since version 0.9.0:
 *
 *   page   = number u64, u16, flags u16, lower u16, upper u16, places u16 up to `lower`
 *   entry  = low 32 bits of the child's number, high 16 bits, bytes of the key u16, key
 *   record = (of a slot) u32, u16, depth u16, four u64, number of the root u64
 *
 * The first key of an inner page is not looked at: it stands for all that is less. */
#include "storage/level/kv_ahead.h"

#include "storage/level/kv_priv.h"

#include <stdio.h>
#include <sys/mman.h>
#include <sys/resource.h>

enum {
    AT_FLAGS = 10,
    AT_LOWER = 12,
    PLACES = 16,
    IS_INNER = 1,
    ENTRY_HEAD = 8,
    RECORD_BYTES = 48,
    RECORD_DEPTH = 6,
    RECORD_ROOT = 40,
    DEPTH_MAX = 16,
};

/* Waits in a transaction that make asking worth its price, and how many transactions ask then
 * before one is tried without. */
enum { WAITS_MIN = 8, ASKING_TXNS = 32 };
/* So many pages a scan asks for at once. */
enum { SCAN_PAGES = 64 };

static size_t memory_of_file = SIZE_MAX;

static uint16_t u16_at(const uint8_t *p)
{
    uint16_t v;
    memcpy(&v, p, sizeof v);
    return v;
}

static uint64_t u64_at(const uint8_t *p)
{
    uint64_t v;
    memcpy(&v, p, sizeof v);
    return v;
}

/* Where the file begins in memory: LMDB does not say, but its first page with a name does. */
static const uint8_t *find_map(struct kv_env *e)
{
    MDB_txn *txn;
    MDB_dbi names;
    MDB_cursor *cursor;
    MDB_val key, value;
    const uint8_t *map = NULL;
    if (mdb_txn_begin(e->env, NULL, MDB_RDONLY, &txn) != 0)
        return NULL;
    if (mdb_dbi_open(txn, NULL, 0, &names) == 0 && mdb_cursor_open(txn, names, &cursor) == 0) {
        if (mdb_cursor_get(cursor, &key, &value, MDB_FIRST) == 0) {
            const uint8_t *p = key.mv_data, *page = p - ((uintptr_t)p & (e->page_bytes - 1));
            map = page - u64_at(page) * e->page_bytes;
        }
        mdb_cursor_close(cursor);
    }
    mdb_txn_abort(txn);
    return map;
}

static const uint8_t *map_of(struct kv_env *e)
{
    const uint8_t *map = __atomic_load_n(&e->map, __ATOMIC_RELAXED);
    if (map == NULL && e->page_bytes)
        __atomic_store_n(&e->map, map = find_map(e), __ATOMIC_RELAXED);
    return map;
}

void kv_ahead_open(struct kv_txn *t, uint32_t slot, struct kv_ahead *out)
{
    struct kv_env *e = kv_txn_env(t);
    MDB_txn *txn = kv_txn_lmdb(t);
    MDB_envinfo info;
    MDB_dbi names;
    char name[16];
    *out = (struct kv_ahead){0};
    if (e->page_bytes == 0 || mdb_env_info(e->env, &info) != 0)
        return;
    const uint8_t *map = map_of(e);
    MDB_val key = {(size_t)snprintf(name, sizeof name, "s%u", slot), name}, value;
    if (map == NULL || mdb_dbi_open(txn, NULL, 0, &names) != 0 ||
        mdb_get(txn, names, &key, &value) != 0 || value.mv_size != RECORD_BYTES)
        return;
    const uint8_t *record = value.mv_data;
    *out = (struct kv_ahead){.map = map,
                             .page_bytes = e->page_bytes,
                             .pages = info.me_last_pgno + 1,
                             .root = u64_at(record + RECORD_ROOT),
                             .depth = u16_at(record + RECORD_DEPTH)};
    if (out->depth < 2 || out->depth > DEPTH_MAX)
        out->map = NULL; /* the only page is touched at once */
}

/* How often this thread has waited for a page, and how many bytes it had the system read. */
static struct kv_waits waits_so_far(void)
{
    struct rusage used;
    if (getrusage(RUSAGE_THREAD, &used) != 0)
        return (struct kv_waits){0};
    return (struct kv_waits){(uint64_t)used.ru_majflt, (uint64_t)used.ru_inblock * 512};
}

void kv_ahead_begin(struct kv_txn *t, uint32_t slot, struct kv_ahead *out)
{
    struct kv_env *e = kv_txn_env(t);
    *out = (struct kv_ahead){0};
    e->waits = waits_so_far();
    if (e->asking == 0)
        return;
    e->asking--;
    kv_ahead_open(t, slot, out);
}

/* From now on the system reads single pages. */
static void stop_reading_around(struct kv_env *e, const MDB_envinfo *info)
{
    const uint8_t *map = map_of(e);
    if (map && madvise((void *)(uintptr_t)map, info->me_mapsize, MADV_RANDOM) == 0)
        __atomic_store_n(&e->is_large, true, __ATOMIC_RELAXED);
}

void kv_ahead_share_memory(size_t bytes)
{
    memory_of_file = bytes;
}

void kv_ahead_look_at_size(struct kv_env *e)
{
    MDB_envinfo info;
    if (!__atomic_load_n(&e->is_large, __ATOMIC_RELAXED) && mdb_env_info(e->env, &info) == 0 &&
        info.me_last_pgno * e->page_bytes > memory_of_file)
        stop_reading_around(e, &info);
}

void kv_ahead_end(struct kv_txn *t)
{
    struct kv_env *e = kv_txn_env(t);
    MDB_envinfo info;
    struct kv_waits now = waits_so_far();
    if (__atomic_load_n(&e->is_large, __ATOMIC_RELAXED)) {
        if (now.count - e->waits.count >= WAITS_MIN)
            e->asking = ASKING_TXNS;
        return;
    }
    e->read_bytes += now.bytes - e->waits.bytes;
    if (now.bytes > e->waits.bytes && mdb_env_info(e->env, &info) == 0 &&
        e->read_bytes > info.me_last_pgno * e->page_bytes)
        stop_reading_around(e, &info);
}

/* How many children an inner page has; 0: it makes no sense. */
static size_t children_of(const uint8_t *page, size_t page_bytes)
{
    uint16_t lower = u16_at(page + AT_LOWER);
    bool is_inner = u16_at(page + AT_FLAGS) == IS_INNER && lower > PLACES && lower <= page_bytes;
    return is_inner ? (lower - PLACES) / 2u : 0;
}

/* The number of a child's page; 0: the entry makes no sense. */
static uint64_t child_at(const uint8_t *page, size_t page_bytes, size_t i)
{
    size_t place = u16_at(page + PLACES + 2 * i);
    if (place + ENTRY_HEAD > page_bytes)
        return 0;
    uint32_t number;
    memcpy(&number, page + place, sizeof number);
    return number | (uint64_t)u16_at(page + place + 4) << 32;
}

/* Which child leads to the key; -1: the page makes no sense. */
static int search(const uint8_t *page, size_t page_bytes, struct bytes key)
{
    size_t low = 0, high = children_of(page, page_bytes);
    while (high > low) { /* the last entry <= key is at low or behind it, and before high */
        size_t mid = (low + high) / 2, place = u16_at(page + PLACES + 2 * mid);
        if (place + ENTRY_HEAD > page_bytes)
            return -1;
        const uint8_t *entry = page + place;
        size_t n = u16_at(entry + 6);
        if (n > page_bytes - place - ENTRY_HEAD)
            return -1;
        if (mid == 0 || bytes_compare(bytes_of(entry + ENTRY_HEAD, n), key) <= 0)
            low = mid + 1;
        else
            high = mid;
    }
    return (int)low - 1;
}

static const uint8_t *page_at(const struct kv_ahead *a, uint64_t number)
{
    return number > 0 && number < a->pages ? a->map + number * a->page_bytes : NULL;
}

/* The inner page that leads to the key's page, and by which of its children; NULL: it cannot be
 * told. */
static const uint8_t *find_parent(const struct kv_ahead *a, struct bytes key, int *child)
{
    const uint8_t *page = a->map ? page_at(a, a->root) : NULL;
    for (uint16_t depth = a->depth; page; depth--) {
        *child = search(page, a->page_bytes, key);
        if (*child < 0)
            return NULL;
        if (depth == 2)
            return page;
        page = page_at(a, child_at(page, a->page_bytes, (size_t)*child));
    }
    return NULL;
}

/* The number of the key's page; 0: it cannot be told. */
static uint64_t find_page(const struct kv_ahead *a, struct bytes key)
{
    int child;
    const uint8_t *parent = find_parent(a, key, &child);
    uint64_t number = parent ? child_at(parent, a->page_bytes, (size_t)child) : 0;
    return number < a->pages ? number : 0;
}

/* Where it fails, the pages are read when they are touched. */
static void ask_for_pages(const struct kv_ahead *a, uint64_t number, uint64_t count)
{
    if (count)
        (void)!madvise((void *)(uintptr_t)(a->map + number * a->page_bytes), count * a->page_bytes,
                       MADV_WILLNEED);
}

static bool is_in_memory(const struct kv_ahead *a, uint64_t number)
{
    unsigned char in = 0;
    const uint8_t *page = page_at(a, number);
    return page && mincore((void *)(uintptr_t)page, a->page_bytes, &in) == 0 && (in & 1);
}

uint32_t kv_ahead_scan(struct kv_txn *t, uint32_t slot, struct bytes key)
{
    struct kv_ahead a;
    int child;
    if (!__atomic_load_n(&kv_txn_env(t)->is_large, __ATOMIC_RELAXED))
        return SCAN_PAGES;
    kv_ahead_open(t, slot, &a);
    const uint8_t *parent = find_parent(&a, key, &child);
    if (parent == NULL)
        return SCAN_PAGES;
    size_t next = (size_t)child + 1, end = children_of(parent, a.page_bytes);
    end = end < next + SCAN_PAGES ? end : next + SCAN_PAGES;
    if (next >= end)
        return 0;
    /* Two tell for all. */
    if (is_in_memory(&a, child_at(parent, a.page_bytes, next)) &&
        is_in_memory(&a, child_at(parent, a.page_bytes, end - 1)))
        return (uint32_t)(end - next);
    uint64_t begin = 0, count = 0;
    for (size_t i = next; i < end; i++) {
        uint64_t number = child_at(parent, a.page_bytes, i);
        if (page_at(&a, number) == NULL)
            continue;
        if (number != begin + count) {
            ask_for_pages(&a, begin, count);
            begin = number;
            count = 0;
        }
        count++;
    }
    ask_for_pages(&a, begin, count);
    return (uint32_t)(end - next);
}

/* Returns the number of the value's first page; 0: it has none of its own, or not in the file. */
static uint64_t page_of_value(const struct kv_ahead *a, struct bytes value)
{
    uint64_t number = ((uintptr_t)value.p - (uintptr_t)a->map) / a->page_bytes;
    return value.n > a->page_bytes / 2 && number < a->pages ? number : 0;
}

void kv_ahead_value(struct kv_ahead *a, struct bytes value)
{
    uint64_t page = a->map ? page_of_value(a, value) : 0;
    if (page && page != a->last)
        ask_for_pages(a, a->last = page, 1);
}

uint32_t kv_ahead_values(struct kv_txn *t, uint32_t slot, struct bytes key)
{
    struct kv_ahead a;
    struct kv_cursor *c;
    struct bytes value;
    if (!__atomic_load_n(&kv_txn_env(t)->is_large, __ATOMIC_RELAXED))
        return SCAN_PAGES;
    kv_ahead_open(t, slot, &a);
    if (a.map == NULL || kv_cursor_new(t, slot, &c) != OK)
        return SCAN_PAGES;
    uint64_t begin = 0, count = 0;
    err_t err = kv_seek(c, key, &key, &value);
    for (size_t i = 0; err == OK && i < SCAN_PAGES && kv_next_quietly(c, &key, &value) == OK; i++) {
        uint64_t number = page_of_value(&a, value);
        if (number && number != begin + count) {
            ask_for_pages(&a, begin, count);
            begin = number;
            count = 0;
        }
        count += number != 0;
    }
    ask_for_pages(&a, begin, count);
    kv_cursor_free(c);
    return SCAN_PAGES;
}

const uint8_t *kv_ahead_page(const struct kv_ahead *a, struct bytes key)
{
    return page_at(a, find_page(a, key));
}

void kv_ahead_ask(struct kv_ahead *a, struct bytes key)
{
    uint64_t page = find_page(a, key);
    if (page == 0 || page == a->last)
        return;
    a->last = page;
    ask_for_pages(a, page, 1);
}
