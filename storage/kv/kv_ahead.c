/* See kv_ahead.h. */
#include "storage/kv/kv_ahead.h"

#include "storage/kv/kv_priv.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/statfs.h>
#include <unistd.h>

/* Waits in a transaction that make asking worth its price, and how many transactions ask then
 * before one is tried without. */
enum { WAITS_MIN = 8, ASKING_TXNS = 32 };
/* The largest request for pages. Cloud disks count this much as one operation. */
enum { REQUEST_BYTES_MAX = 256 << 10 };
/* The most that is fetched around a missing page. */
enum { AROUND_BYTES_MAX = 128 << 10 };
/* A scan looks so many values ahead, and twice as far, to see whether it has to ask again. */
enum { PROBE_VALUES = 8 };

static size_t memory_of_all = SIZE_MAX, memory_of_file = SIZE_MAX;
/* Linux cuts a request short at the larger of the device's max_sectors_kb and read_ahead_kb, and
 * does not report that. kv_ahead_probe() lowers this to the limit. */
static size_t request_bytes = REQUEST_BYTES_MAX;
/* A page fault reads read_ahead_kb around its page. kv_ahead_probe() lowers this to that size. */
static size_t around_bytes = AROUND_BYTES_MAX;
/* The bytes that all files have asked for or written. Atomic. */
static uint64_t turnover_bytes;
static uint8_t next_phase; /* atomic */

void kv_ahead_open(struct kv_txn *t, uint32_t slot, struct kv_ahead *out)
{
    struct kv_tree tree;
    *out = (struct kv_ahead){0};
    /* A tree's only page is touched at once. */
    if (kv_txn_tree(t, slot, NULL, &tree) == OK && tree.depth >= 2)
        *out = (struct kv_ahead){.file = &t->env->file, .root = tree.root, .depth = tree.depth};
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
    struct kv_env *e = t->env;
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
    const uint8_t *map = __atomic_load_n(&e->sealed_names, __ATOMIC_ACQUIRE) ? e->file.map : NULL;
    if (map && madvise((void *)(uintptr_t)map, info->me_mapsize, MADV_RANDOM) == 0)
        __atomic_store_n(&e->is_large, true, __ATOMIC_RELAXED);
}

void kv_ahead_share_memory(size_t bytes, uint32_t files)
{
    memory_of_all = bytes;
    memory_of_file = bytes / files;
    turnover_bytes = 0;
    next_phase = 0;
}

void kv_cache_note_turnover(uint64_t bytes)
{
    __atomic_fetch_add(&turnover_bytes, bytes, __ATOMIC_RELAXED);
}

uint64_t kv_cache_turnover_eighths(uint8_t phase)
{
    uint64_t eighth = memory_of_all / 8 + 1;
    return (__atomic_load_n(&turnover_bytes, __ATOMIC_RELAXED) + eighth / 256 * phase) / eighth;
}

uint8_t kv_cache_next_phase(void)
{
    enum { GOLDEN_SECTION = 159 }; /* of 256 */
    return __atomic_fetch_add(&next_phase, GOLDEN_SECTION, __ATOMIC_RELAXED);
}

void kv_ahead_look_at_size(struct kv_env *e)
{
    MDB_envinfo info;
    if (!__atomic_load_n(&e->is_large, __ATOMIC_RELAXED) && mdb_env_info(e->env, &info) == 0 &&
        info.me_last_pgno * e->file.page_bytes > memory_of_file)
        stop_reading_around(e, &info);
}

void kv_ahead_end(struct kv_txn *t)
{
    struct kv_env *e = t->env;
    MDB_envinfo info;
    struct kv_waits now = waits_so_far();
    if (__atomic_load_n(&e->is_large, __ATOMIC_RELAXED)) {
        if (now.count - e->waits.count >= WAITS_MIN)
            e->asking = ASKING_TXNS;
        return;
    }
    e->read_bytes += now.bytes - e->waits.bytes;
    if (now.bytes > e->waits.bytes && mdb_env_info(e->env, &info) == 0 &&
        e->read_bytes > info.me_last_pgno * e->file.page_bytes)
        stop_reading_around(e, &info);
}

static const uint8_t *page_at(const struct kv_ahead *a, uint64_t number)
{
    return number > 0 && number < kv_file_pages(a->file)
               ? a->file->map + number * a->file->page_bytes
               : NULL;
}

/* Finds the branch page that leads to the key's page. False: it cannot be told. */
static bool find_parent(const struct kv_ahead *a, struct bytes key, struct kv_place *out)
{
    struct kv_path p;
    kv_path_begin(&p, a->file, (struct kv_tree){a->root, a->depth, KV_TREE_SLOT});
    return a->file && kv_path_parent(&p, key, out) == OK;
}

static uint64_t child_at(const struct kv_place *parent, size_t i)
{
    return kv_node_child(kv_page_node(parent->page, i));
}

/* The number of the key's page; 0: it cannot be told. */
static uint64_t find_page(const struct kv_ahead *a, struct bytes key)
{
    struct kv_place parent;
    return find_parent(a, key, &parent) ? child_at(&parent, parent.at) : 0;
}

/* The system's pages may be larger than the file's: LMDB's are at most 32 KiB, and a file keeps the
 * size that it was made with on another machine. */
static uint8_t *system_page_of(const uint8_t *at)
{
    return (uint8_t *)((uintptr_t)at & ~((uintptr_t)getpagesize() - 1));
}

static void advise(const uint8_t *at, size_t bytes, int advice)
{
    uint8_t *start = system_page_of(at);
    (void)!madvise(start, (size_t)(at - start) + bytes, advice);
}

/* Where it fails, the pages are read when they are touched. */
void kv_pages_ask(const struct kv_file *f, uint64_t number, uint64_t count)
{
    const uint8_t *first = f->map + number * f->page_bytes;
    size_t bytes = count * f->page_bytes;
    for (size_t at = 0; at < bytes; at += request_bytes)
        advise(first + at, bytes - at < request_bytes ? bytes - at : request_bytes, MADV_WILLNEED);
    kv_cache_note_turnover(bytes);
}

/* Returns an empty file that has no name, or -1. */
static int open_unnamed(const char *directory)
{
    char path[KV_FILE_PATH_BYTES];
    int fd = open(directory, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    if (fd >= 0)
        return fd;
    /* Not every file system has O_TMPFILE. */
    kv_path_of(path, directory, "readahead-probe");
    fd = open(path, O_CREAT | O_TRUNC | O_RDWR | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (fd >= 0)
        (void)unlink(path);
    return fd;
}

/* Returns how much of a mapped range of at most REQUEST_BYTES_MAX is in the page cache. */
static size_t bytes_in_memory(uint8_t *start, size_t bytes)
{
    unsigned char in_memory[REQUEST_BYTES_MAX / KV_MAP_PAGE_BYTES];
    size_t page_bytes = (size_t)getpagesize(), found = 0;
    if (mincore(start, bytes, in_memory) != 0)
        return 0;
    for (size_t i = 0; i < bytes / page_bytes; i++)
        found += in_memory[i] & 1 ? page_bytes : 0;
    return found;
}

/* Requests the first part of a file that is one large hole, and touches a page of the second part.
 * A file system fills the pages of a hole with zeros before it returns, so the results do not
 * depend on the speed of the disk. No other reader can fetch a page of this file. */
static bool measure_limits(uint8_t *map)
{
    uint8_t *second = map + REQUEST_BYTES_MAX;
    errno = 0;
    advise(map, REQUEST_BYTES_MAX, MADV_WILLNEED);
    size_t granted = bytes_in_memory(map, REQUEST_BYTES_MAX);
    if (granted == 0) /* requests keep their full size, because they may fill ZFS's own cache */
        return false;
    request_bytes = granted;
    (void)*(volatile uint8_t *)(second + AROUND_BYTES_MAX / 2);
    around_bytes = bytes_in_memory(second, AROUND_BYTES_MAX);
    return true;
}

bool kv_ahead_probe(const char *directory)
{
    enum { FILE_BYTES = REQUEST_BYTES_MAX + AROUND_BYTES_MAX };
    struct statfs fs;
    request_bytes = REQUEST_BYTES_MAX;
    around_bytes = AROUND_BYTES_MAX;
    /* tmpfs does not fill holes, but it fetches all requested pages that are in swap. */
    if (statfs(directory, &fs) == 0 && fs.f_type == TMPFS_MAGIC)
        return true;
    int fd = open_unnamed(directory);
    if (fd < 0)
        return false;
    void *map = ftruncate(fd, FILE_BYTES) == 0
                    ? mmap(NULL, FILE_BYTES, PROT_READ, MAP_SHARED, fd, 0)
                    : MAP_FAILED;
    close(fd);
    if (map == MAP_FAILED)
        return false;
    bool works = measure_limits(map);
    munmap(map, FILE_BYTES);
    return works;
}

uint64_t kv_pages_around(const struct kv_file *f)
{
    return around_bytes > f->page_bytes ? around_bytes / f->page_bytes : 1;
}

/* Linux 6.3 and later ignore accesses through a map with MADV_RANDOM when they choose what to
 * evict, but count MADV_POPULATE_READ as a use. The second use moves a page to the active list.
 * Linux before 5.14 rejects the call, and does not need it. */
void kv_page_mark_used(const struct kv_file *f, uint64_t number)
{
    for (int uses = 0; uses < 2; uses++)
        advise(f->map + number * f->page_bytes, f->page_bytes, MADV_POPULATE_READ);
}

/* Joins adjacent pages into one request. */
struct stretch {
    const struct kv_file *file;
    uint64_t first, count;
};

static void stretch_end(struct stretch *s)
{
    kv_pages_ask(s->file, s->first, s->count);
}

/* Ignores page 0, and pages outside the file. */
static void stretch_add(struct stretch *s, uint64_t number, uint64_t count)
{
    if (number == 0 || number + count > kv_file_pages(s->file))
        return;
    if (number != s->first + s->count) {
        stretch_end(s);
        *s = (struct stretch){s->file, number, 0};
    }
    s->count += count;
}

bool kv_page_is_in_memory(const struct kv_file *f, uint64_t number)
{
    unsigned char in = 0;
    return mincore(system_page_of(f->map + number * f->page_bytes), 1, &in) != 0 || (in & 1);
}

static bool is_in_memory(const struct kv_ahead *a, uint64_t number)
{
    return page_at(a, number) && kv_page_is_in_memory(a->file, number);
}

uint32_t kv_ahead_scan(struct kv_txn *t, uint32_t slot, struct bytes key, uint32_t window)
{
    struct kv_ahead a;
    struct kv_place parent;
    if (!__atomic_load_n(&t->env->is_large, __ATOMIC_RELAXED))
        return KV_SCAN_PAGES;
    kv_ahead_open(t, slot, &a);
    if (!find_parent(&a, key, &parent))
        return KV_SCAN_PAGES;
    size_t next = parent.at + 1, end = parent.count;
    end = end < next + window ? end : next + window;
    if (next >= end)
        return 0;
    /* Two tell for all. */
    if (is_in_memory(&a, child_at(&parent, next)) && is_in_memory(&a, child_at(&parent, end - 1)))
        return (uint32_t)(end - next);
    struct stretch s = {.file = a.file};
    for (size_t i = next; i < end; i++)
        stretch_add(&s, child_at(&parent, i), 1);
    stretch_end(&s);
    return (uint32_t)(end - next);
}

/* Returns the number of the value's first page; 0: it has none of its own, or not in the file. */
static uint64_t page_of_value(const struct kv_ahead *a, struct bytes value)
{
    const struct kv_file *f = a->file;
    uint64_t number = ((uintptr_t)value.p - (uintptr_t)f->map) / f->page_bytes;
    return value.n > f->page_bytes / 2 && number < kv_file_pages(f) ? number : 0;
}

void kv_ahead_value(struct kv_ahead *a, struct bytes value)
{
    uint64_t page = a->file ? page_of_value(a, value) : 0;
    if (page && page != a->last)
        kv_pages_ask(a->file, a->last = page, 1);
}

void kv_ahead_whole_value(struct kv_txn *t, struct bytes value)
{
    const struct kv_file *f = &t->env->file;
    uintptr_t offset = (uintptr_t)value.p - (uintptr_t)f->map;
    uint64_t first = offset / f->page_bytes, last = (offset + value.n - 1) / f->page_bytes;
    if (__atomic_load_n(&t->env->is_large, __ATOMIC_RELAXED) && first < last &&
        last < kv_file_pages(f) && !kv_page_is_in_memory(f, last))
        kv_pages_ask(f, first, last - first + 1);
}

/* A merge that works in short slices would otherwise ask for a few new pages in each. */
static bool next_values_are_in_memory(const struct kv_ahead *a, struct kv_cursor *c,
                                      struct bytes key, uint32_t count, struct bytes *middle)
{
    struct bytes value;
    err_t err = kv_seek(c, key, &key, &value);
    for (size_t i = 1; err == OK && i <= count; i++) {
        err = kv_next_quietly(c, &key, &value);
        *middle = err == OK && i <= count / 2 ? key : *middle;
        uint64_t number = err == OK ? page_of_value(a, value) : 0;
        if ((i % PROBE_VALUES == 0 || i == count) && !is_in_memory(a, number))
            return false;
    }
    return err == OK;
}

uint32_t kv_ahead_values(struct kv_txn *t, uint32_t slot, struct bytes key, uint32_t window,
                         struct buf *until)
{
    const struct kv_ahead a = {.file = &t->env->file};
    struct kv_cursor *c;
    struct bytes value;
    if (!__atomic_load_n(&t->env->is_large, __ATOMIC_RELAXED) || kv_cursor_new(t, slot, &c) != OK)
        return KV_SCAN_PAGES;
    bool is_short = window < 2 * PROBE_VALUES;
    struct bytes next = key;
    until->n = 0;
    if (next_values_are_in_memory(&a, c, key, is_short ? window : 2 * PROBE_VALUES, &next)) {
        buf_put_bytes(until, next);
        kv_cursor_free(c);
        return is_short ? window * 3 / 4 : PROBE_VALUES;
    }
    struct stretch s = {.file = a.file};
    err_t err = kv_seek(c, key, &key, &value);
    /* After a seek the block at hand is missing too, and comes in the same I/O. */
    if (err == OK && kv_value_pages(a.file, value.n) == 1)
        stretch_add(&s, page_of_value(&a, value), 1);
    uint32_t values = 0;
    for (uint64_t pages = is_short ? 0 : s.count;
         err == OK && pages < window && kv_next_quietly(c, &key, &value) == OK; values++) {
        uint64_t count = kv_value_pages(a.file, value.n);
        stretch_add(&s, page_of_value(&a, value), count < KV_SCAN_PAGES ? count : KV_SCAN_PAGES);
        pages += count;
        next = pages <= window * 3 / 4 ? key : next;
    }
    buf_put_bytes(until, next);
    stretch_end(&s);
    kv_cursor_free(c);
    return values * 3 / 4;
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
    kv_pages_ask(a->file, page, 1);
}
