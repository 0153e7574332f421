/* See kv_cold.h, and kv_reader_leave_cold() in kv.h. */
#include "storage/level/kv_cold.h"

#include "storage/level/kv_ahead.h"
#include "storage/level/kv_priv.h"

#include <sys/mman.h>

enum {
    /* The most that is fetched of one value. Cloud disks count this much as one request. */
    VALUE_BYTES_MAX = 256 << 10,
    /* A file that fits in memory is fetched in aligned stretches, as page faults would do it. */
    STRETCH_BYTES = 128 << 10,
    IMMUTABLE_GENERATION_S = 4,
};

static size_t bitmap_bytes(uint64_t pages)
{
    enum { UNIT = 64 << 10 }; /* a multiple of any page size, for madvise() */
    return (pages / 8 / UNIT + 1) * UNIT;
}

bool kv_cold_begin(struct kv_cold *c, struct kv_env *e)
{
    size_t bytes = bitmap_bytes(e->pages_max);
    uint8_t *bits = mmap(NULL, 2 * bytes, PROT_READ | PROT_WRITE,
                         MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (bits == MAP_FAILED)
        return false;
    (void)madvise(bits, 2 * bytes, MADV_NOHUGEPAGE);
    *c = (struct kv_cold){
        .env = e, .pages = e->pages_max, .recent = (void *)bits, .older = (void *)(bits + bytes)};
    return true;
}

void kv_cold_end(struct kv_cold *c)
{
    if (c->pages)
        munmap(c->recent < c->older ? c->recent : c->older, 2 * bitmap_bytes(c->pages));
}

static bool is_large(const struct kv_cold *c)
{
    return __atomic_load_n(&c->env->is_large, __ATOMIC_RELAXED);
}

static bool generation_is_over(const struct kv_cold *c, uint64_t written)
{
    const struct kv_env *e = c->env;
    if (e->immutable_bytes)
        return (uint64_t)(e->forgotten_s - c->begun_s) >= IMMUTABLE_GENERATION_S;
    return c->fetched + written - c->written_before > kv_ahead_memory() / 2 / e->file.page_bytes;
}

void kv_cold_age(struct kv_cold *c)
{
    if (c->pages == 0 || !is_large(c))
        return;
    uint64_t written = __atomic_load_n(&c->env->written_pages, __ATOMIC_RELAXED);
    if (!generation_is_over(c, written))
        return;
    uint64_t *emptied = c->older;
    (void)madvise(emptied, bitmap_bytes(c->pages), MADV_DONTNEED);
    c->older = c->recent;
    c->recent = emptied;
    c->fetched = 0;
    c->written_before = written;
    c->begun_s = c->env->forgotten_s;
}

/* A page outside the file counts as ready: whoever reads it reports the damage. */
static bool is_in_memory(struct kv_cold *c, uint64_t number)
{
    if (number >= kv_file_pages(&c->env->file) || number >= c->pages)
        return true;
    uint64_t bit = (uint64_t)1 << number % 64;
    if (!(c->older[number / 64] & bit) && !kv_page_is_in_memory(&c->env->file, number))
        return false;
    c->recent[number / 64] |= bit;
    return true;
}

bool kv_cold_check(struct kv_cold *c, uint64_t number, uint64_t count)
{
    if (is_in_memory(c, number))
        return true;
    c->missed = number;
    c->missed_count = count;
    return false;
}

uint64_t kv_reader_fetch(struct kv_txn *t)
{
    struct kv_cold *c = &t->cold;
    const struct kv_file *f = &t->env->file;
    uint64_t most = VALUE_BYTES_MAX / f->page_bytes, stretch = STRETCH_BYTES / f->page_bytes;
    uint64_t first = c->missed, end = first + (c->missed_count < most ? c->missed_count : most);
    uint64_t last = end - 1;
    if (!is_large(c)) {
        first -= first % stretch;
        end += (stretch - end % stretch) % stretch;
    }
    end = end < kv_file_pages(f) ? end : kv_file_pages(f);
    kv_pages_ask(f, first, end - first);
    c->fetched += end - first;
    kv_cold_age(c);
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
    return t->cold.pages == 0 || is_in_memory(&t->cold, page);
}
