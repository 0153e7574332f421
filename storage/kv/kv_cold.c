/* See kv_cold.h, and kv_reader_leave_cold() in kv.h. */
#include "storage/kv/kv_cold.h"

#include "storage/kv/kv_ahead.h"
#include "storage/kv/kv_priv.h"

#include <stdlib.h>
#include <sys/mman.h>

enum {
    /* The most that is fetched of one value. Cloud disks count this much as one request. */
    VALUE_BYTES_MAX = 256 << 10,
    /* Other processes evict pages, too. */
    REMEMBERED_S_MAX = 300,
    /* A smaller bitmap gets no memory map of its own, as a node may have very many runs. This is a
     * multiple of any page size, for madvise(). */
    MAPPED_BYTES = 64 << 10,
};

static size_t bitmap_bytes(uint64_t pages)
{
    uint64_t sum_pages = pages * sizeof(uint32_t) / KV_MAP_PAGE_BYTES + 1;
    size_t bytes = ((pages + sum_pages) / 64 + 1) * sizeof(uint64_t);
    return bytes < MAPPED_BYTES ? bytes : (bytes / MAPPED_BYTES + 1) * MAPPED_BYTES;
}

/* Returns a number that grows whenever the bitmap is due to be cleared. */
static uint64_t current_period(const struct kv_cold *c)
{
    uint64_t shifted_s = (uint64_t)c->env->forgotten_s + REMEMBERED_S_MAX * c->phase / 256u;
    return kv_cache_turnover_eighths(c->phase) + shifted_s / REMEMBERED_S_MAX;
}

bool kv_cold_begin(struct kv_cold *c, struct kv_env *e)
{
    size_t bytes = bitmap_bytes(e->pages_max);
    void *bits = bytes < MAPPED_BYTES ? xcalloc(1, bytes)
                                      : mmap(NULL, bytes, PROT_READ | PROT_WRITE,
                                             MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (bits == MAP_FAILED)
        return false;
    if (bytes >= MAPPED_BYTES)
        (void)madvise(bits, bytes, MADV_NOHUGEPAGE);
    *c = (struct kv_cold){
        .env = e, .phase = kv_cache_next_phase(), .pages = e->pages_max, .recent = bits};
    c->period = current_period(c);
    return true;
}

void kv_cold_end(struct kv_cold *c)
{
    if (bitmap_bytes(c->pages) < MAPPED_BYTES)
        free(c->recent);
    else
        munmap(c->recent, bitmap_bytes(c->pages));
}

static bool is_large(const struct kv_cold *c)
{
    return __atomic_load_n(&c->env->is_large, __ATOMIC_RELAXED);
}

void kv_reader_age(struct kv_txn *t)
{
    struct kv_cold *c = &t->cold;
    if (c->pages == 0 || !is_large(c))
        return;
    uint64_t period = current_period(c);
    if (period == c->period)
        return;
    if (bitmap_bytes(c->pages) < MAPPED_BYTES)
        memset(c->recent, 0, bitmap_bytes(c->pages));
    else
        (void)madvise(c->recent, bitmap_bytes(c->pages), MADV_DONTNEED);
    c->period = period;
    /* LMDB reads these without asking, at least once a second. */
    for (uint64_t i = 0; t->txn && i < KV_META_PAGES; i++)
        if (kv_page_is_in_memory(&c->env->file, i))
            kv_page_mark_used(&c->env->file, i);
}

/* Asks the system for a page of f, unless its bit is set, and sets the bit if it is there. */
static bool find_page(struct kv_cold *c, const struct kv_file *f, uint64_t number, uint64_t bit,
                      bool was_fetched)
{
    if (kv_cold_has_bit(c, bit))
        return true;
    if (!kv_page_is_in_memory(f, number))
        return false;
    if (!was_fetched && is_large(c))
        kv_page_mark_used(f, number);
    c->recent[bit / 64] |= (uint64_t)1 << bit % 64;
    return true;
}

/* The checksums of a large file are too many to stay in memory by themselves. Returns false if the
 * page's checksum needs no attention; otherwise *sum_page is the page of *sums that has it. */
static bool locate_sum(const struct kv_cold *c, uint64_t number, struct kv_file *sums,
                       uint64_t *sum_page)
{
    const struct kv_file *f = &c->env->file;
    if (!is_large(c) || number >= __atomic_load_n(&f->sums.count, __ATOMIC_ACQUIRE))
        return false;
    *sums = (struct kv_file){.map = (const uint8_t *)f->sums.entries, .page_bytes = f->page_bytes};
    *sum_page = number * sizeof *f->sums.entries / f->page_bytes;
    return true;
}

/* True if the page and its checksum are in memory. A page outside the file counts as such: whoever
 * reads it reports the damage. */
static bool is_in_memory(struct kv_cold *c, uint64_t number, bool was_fetched)
{
    struct kv_file sums;
    uint64_t sum_page;
    if (number >= kv_file_pages(&c->env->file) || number >= c->pages)
        return true;
    if (locate_sum(c, number, &sums, &sum_page) &&
        !find_page(c, &sums, sum_page, c->pages + sum_page, was_fetched))
        return false;
    return find_page(c, &c->env->file, number, number, was_fetched);
}

bool kv_cold_check(struct kv_cold *c, uint64_t number, uint64_t count)
{
    if (is_in_memory(c, number, false))
        return true;
    c->missed = number;
    c->missed_count = count;
    return false;
}

static void fetch_sum(const struct kv_cold *c, uint64_t number)
{
    struct kv_file sums;
    uint64_t sum_page;
    if (locate_sum(c, number, &sums, &sum_page) && !kv_cold_has_bit(c, c->pages + sum_page))
        kv_pages_ask(&sums, sum_page, 1);
}

uint64_t kv_reader_fetch(struct kv_txn *t)
{
    struct kv_cold *c = &t->cold;
    const struct kv_file *f = &t->env->file;
    uint64_t most = VALUE_BYTES_MAX / f->page_bytes;
    uint64_t first = c->missed, end = first + (c->missed_count < most ? c->missed_count : most);
    uint64_t last = end - 1;
    fetch_sum(c, first);
    if (last != first)
        fetch_sum(c, last);
    /* A file that fits in memory is fetched in aligned stretches, as page faults would do it. */
    if (!is_large(c)) {
        uint64_t stretch = kv_pages_around(f);
        first -= first % stretch;
        end += (stretch - end % stretch) % stretch;
    }
    end = end < kv_file_pages(f) ? end : kv_file_pages(f);
    kv_pages_ask(f, first, end - first);
    kv_reader_age(t);
    return last;
}

bool kv_reader_knows_warm(const struct kv_txn *t, const uint8_t *at)
{
    const struct kv_file *f = &t->env->file;
    return kv_cold_is_recent(&t->cold, (uint64_t)(at - f->map) >> __builtin_ctzl(f->page_bytes));
}

bool kv_reader_has_missed(const struct kv_txn *t)
{
    return t->cold.missed_count != 0;
}

bool kv_reader_has_fetched(struct kv_txn *t, uint64_t page)
{
    return t->cold.pages == 0 || is_in_memory(&t->cold, page, true);
}
