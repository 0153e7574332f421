/* See kv_sums.h. Entries are read through a map and written with pwrite(), which reports a full
 * disk as an error and not as a signal. */
#include "storage/kv/kv_sums.h"

#include "cql/base/hash.h"
#include "storage/kv/kv_priv.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    ENTRY_BYTES = 4,
    CHANGE_BYTES = 8,
    /* Entries are allocated and written in groups of one disk block. */
    GROUP_ENTRIES = 1024,
    RECORD_HEAD_BYTES = 8 + sizeof(struct kv_metas),
    /* The log starts again when it is larger than this, and than a 16th of the entries. */
    LOG_BYTES_MIN = 32 << 10,
    LOG_SHARE = 16,
};

static bool write_all(int fd, const void *p, size_t n, uint64_t offset)
{
    return pwrite(fd, p, n, (off_t)offset) == (ssize_t)n;
}

static uint64_t file_bytes(int fd)
{
    struct stat st;
    return fstat(fd, &st) == 0 ? (uint64_t)st.st_size : 0;
}

/* Some entry is out of date and cannot be corrected: none is used until the next open, which finds
 * no log and forgets them all. */
static void give_up(struct kv_sums *s)
{
    __atomic_store_n(&s->count, 0, __ATOMIC_RELEASE);
    s->count_max = 0;
    (void)!ftruncate(s->log_fd, 0);
}

/* Pages for which the disk has no room stay without a checksum. */
static void grow(struct kv_sums *s, uint64_t pages)
{
    uint64_t count = (pages + GROUP_ENTRIES - 1) / GROUP_ENTRIES * GROUP_ENTRIES;
    count = count < s->count_max ? count : s->count_max;
    if (count > s->count && posix_fallocate(s->fd, (off_t)(s->count * ENTRY_BYTES),
                                            (off_t)((count - s->count) * ENTRY_BYTES)) == 0)
        __atomic_store_n(&s->count, count, __ATOMIC_RELEASE);
}

static uint64_t page_of(const uint8_t *change)
{
    return load_be64(change) >> KV_SUM_BITS;
}

/* Writes changes, which are sorted by page, with one call for each group that they change. */
static bool write_entries(const struct kv_sums *s, struct bytes changes)
{
    uint8_t group[GROUP_ENTRIES * ENTRY_BYTES], entry[ENTRY_BYTES];
    const uint8_t *c = changes.p, *end = c + changes.n;
    while (c < end && page_of(c) < s->count) {
        uint64_t first = page_of(c) / GROUP_ENTRIES * GROUP_ENTRIES;
        bool differs = false;
        if (pread(s->fd, group, sizeof group, (off_t)(first * ENTRY_BYTES)) != sizeof group)
            return false;
        for (; c < end && page_of(c) - first < GROUP_ENTRIES; c += CHANGE_BYTES) {
            uint8_t *at = group + (page_of(c) - first) * ENTRY_BYTES;
            store_be32(entry, kv_sums_entry(load_be64(c) & ((1u << KV_SUM_BITS) - 1)));
            differs |= memcmp(at, entry, ENTRY_BYTES) != 0;
            memcpy(at, entry, ENTRY_BYTES);
        }
        if (differs && !write_all(s->fd, group, sizeof group, first * ENTRY_BYTES))
            return false;
    }
    return true;
}

void kv_sums_adopt(const struct kv_sums *s, uint64_t page, uint32_t sum)
{
    uint8_t entry[ENTRY_BYTES];
    store_be32(entry, kv_sums_entry(sum));
    /* If this fails, or a writer of the same group undoes it, the next reader adopts it again. */
    if (page < __atomic_load_n(&s->count, __ATOMIC_ACQUIRE))
        (void)write_all(s->fd, entry, sizeof entry, page * ENTRY_BYTES);
}

/* --- The log ---------------------------------------------------------------------------------- */

static bool log_append(struct kv_sums *s, const struct kv_metas *metas, struct bytes changes)
{
    struct buf record = {0};
    buf_be32(&record, 0);
    buf_be32(&record, (uint32_t)(changes.n / CHANGE_BYTES));
    buf_put(&record, metas, sizeof *metas);
    buf_put_bytes(&record, changes);
    s->log_crc = crc32c(s->log_bytes ? s->log_crc : 0, record.p + 4, record.n - 4);
    store_be32(record.p, s->log_crc);
    bool is_written = write_all(s->log_fd, record.p, record.n, s->log_bytes);
    s->log_bytes = is_written ? s->log_bytes + record.n : 0;
    s->log_is_synced = false;
    buf_free(&record);
    return is_written;
}

/* Each record's checksum continues that of the one before, so older records that follow a new first
 * one are not valid. */
static void log_start_again(struct kv_sums *s, const struct kv_metas *metas)
{
    s->log_bytes = 0;
    (void)log_append(s, metas, bytes_str(""));
}

static bool replay(struct kv_sums *s, struct bytes log, struct kv_metas *last)
{
    for (struct cur c = cur_of(log);;) {
        const uint8_t *record = c.p;
        uint32_t crc = cur_be32(&c), count = cur_be32(&c);
        struct bytes metas = cur_take(&c, sizeof *last);
        struct bytes changes = cur_take(&c, (size_t)count * CHANGE_BYTES);
        if (!cur_ok(&c) || crc != crc32c(s->log_crc, record + 4, RECORD_HEAD_BYTES - 4 + changes.n))
            return s->log_bytes > 0;
        if (!write_entries(s, changes))
            return false;
        memcpy(last, metas.p, sizeof *last);
        s->log_crc = crc;
        s->log_bytes += RECORD_HEAD_BYTES + changes.n;
    }
}

static int open_in(const char *directory, const char *name)
{
    char path[KV_FILE_PATH_BYTES];
    kv_path_of(path, directory, name);
    return open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
}

bool kv_sums_open(struct kv_sums *s, const char *directory, struct kv_metas *last)
{
    *s = (struct kv_sums){.fd = open_in(directory, KV_SUMS_FILE),
                          .log_fd = open_in(directory, KV_SUMS_LOG_FILE)};
    s->count = file_bytes(s->fd) / ENTRY_BYTES / GROUP_ENTRIES * GROUP_ENTRIES;
    /* A log is never much larger than its share, however large a damaged file may be. */
    size_t n = file_bytes(s->log_fd), n_max = (64u << 20) + s->count * ENTRY_BYTES / LOG_SHARE;
    uint8_t *log = xmalloc((n = n < n_max ? n : n_max) + 1);
    bool is_known =
        n && pread(s->log_fd, log, n, 0) == (ssize_t)n && replay(s, bytes_of(log, n), last);
    free(log);
    return is_known;
}

/* If the original has given its entries up, the clone gets no log, and so forgets them too. */
bool kv_sums_clone(const struct kv_sums *s, const char *directory, const struct kv_metas *metas)
{
    struct kv_sums to = {.fd = open_in(directory, KV_SUMS_FILE),
                         .log_fd = open_in(directory, KV_SUMS_LOG_FILE)};
    bool is_made = to.fd >= 0 && to.log_fd >= 0 &&
                   (s->fd < 0 || (ioctl(to.fd, FICLONE, s->fd) == 0 && fsync(to.fd) == 0));
    if (is_made && __atomic_load_n(&s->count, __ATOMIC_ACQUIRE))
        is_made = log_append(&to, metas, bytes_str(""));
    int error = errno;
    kv_sums_close(&to);
    errno = error;
    return is_made;
}

int kv_sums_open_in_memory(struct kv_sums *s)
{
    *s = (struct kv_sums){.fd = memfd_create(KV_SUMS_FILE, MFD_CLOEXEC),
                          .log_fd = memfd_create(KV_SUMS_LOG_FILE, MFD_CLOEXEC)};
    return s->fd < 0 || s->log_fd < 0 ? errno : 0;
}

void kv_sums_map(struct kv_sums *s, uint64_t pages_max)
{
    if (s->entries)
        munmap((void *)(uintptr_t)s->entries, s->mapped_bytes);
    s->count_max = (pages_max + GROUP_ENTRIES - 1) / GROUP_ENTRIES * GROUP_ENTRIES;
    s->count = s->count < s->count_max ? s->count : s->count_max;
    s->mapped_bytes = s->count_max * ENTRY_BYTES;
    void *map = mmap(NULL, s->mapped_bytes, PROT_READ, MAP_SHARED, s->fd, 0);
    s->entries = map == MAP_FAILED ? NULL : map;
    if (s->entries == NULL || s->log_fd < 0)
        give_up(s);
}

void kv_sums_reset(struct kv_sums *s, const struct kv_metas *metas, uint64_t pages)
{
    s->count = 0;
    /* The old entries must be gone for good before a log says that the entries are current. */
    if (file_bytes(s->fd) && (ftruncate(s->fd, 0) != 0 || fdatasync(s->fd) != 0))
        give_up(s);
    if (s->count_max == 0)
        return;
    (void)!ftruncate(s->log_fd, 0);
    grow(s, pages);
    log_start_again(s, metas);
    s->log_is_synced = true; /* it has nothing to lose */
}

static int compare_changes(const void *a, const void *b)
{
    return memcmp(a, b, CHANGE_BYTES);
}

void kv_sums_commit(struct kv_sums *s, const struct kv_metas *metas, uint64_t pages,
                    struct buf *changes)
{
    if (s->count_max == 0)
        return;
    if (changes->n)
        qsort(changes->p, changes->n / CHANGE_BYTES, CHANGE_BYTES, compare_changes);
    grow(s, pages);
    bool is_full =
        s->log_bytes > LOG_BYTES_MIN && s->log_bytes > s->count * ENTRY_BYTES / LOG_SHARE;
    if (!write_entries(s, buf_bytes(changes)))
        give_up(s);
    else if (s->log_bytes && !is_full && log_append(s, metas, buf_bytes(changes)))
        return;
    else if (fdatasync(s->fd) == 0)
        log_start_again(s, metas);
    else
        give_up(s);
}

void kv_sums_sync(struct kv_sums *s)
{
    if (s->log_bytes && !s->log_is_synced && fdatasync(s->log_fd) != 0)
        s->log_bytes = 0;
    s->log_is_synced = true;
}

void kv_sums_close(struct kv_sums *s)
{
    if (s->entries)
        munmap((void *)(uintptr_t)s->entries, s->mapped_bytes);
    if (s->fd >= 0)
        close(s->fd);
    if (s->log_fd >= 0)
        close(s->log_fd);
}
