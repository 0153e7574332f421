/* See kv_links.h. */
#include "storage/kv/kv_links.h"

#include "storage/kv/kv_priv.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { CHUNK_BYTES = 1 << 20, UNSYNCED_BYTES_MAX = 16 << 20 };

struct paths {
    char from[KV_FILE_PATH_BYTES], to[KV_FILE_PATH_BYTES];
};

/* Returns false with errno. */
static bool prepare(struct kv_name from, struct kv_name to, struct paths *out)
{
    if (strlen(from.directory) >= KV_PATH_BYTES || strlen(to.directory) >= KV_PATH_BYTES) {
        errno = ENAMETOOLONG;
        return false;
    }
    kv_path_of(out->from, from.directory, from.name);
    kv_path_of(out->to, to.directory, to.name);
    return mkdir(to.directory, 0700) == 0 || errno == EEXIST;
}

err_t kv_link_begin(struct kv_link *l, struct kv_name from, struct kv_name to, bool may_share)
{
    struct paths p;
    *l = (struct kv_link){0};
    if (!prepare(from, to, &p))
        return kv_of_errno(errno);
    if (may_share && link(p.from, p.to) == 0)
        return OK;
    if ((l->from_fd = open(p.from, O_RDONLY | O_CLOEXEC)) < 0)
        return errno == ENOENT ? ERR_CORRUPT : kv_of_errno(errno);
    l->is_copying = true;
    l->to_fd = open(p.to, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    return l->to_fd < 0 ? kv_of_errno(errno) : OK;
}

/* Returns how many bytes it has copied, or -1 with errno. */
static ssize_t copy_some(const struct kv_link *l, size_t bytes_max)
{
    size_t most = bytes_max < CHUNK_BYTES ? bytes_max : CHUNK_BYTES;
    uint8_t *chunk = xmalloc(most);
    ssize_t n = pread(l->from_fd, chunk, most, (off_t)l->copied_bytes);
    if (n > 0)
        n = write(l->to_fd, chunk, (size_t)n);
    free(chunk);
    return n;
}

/* It syncs now and then, so that dirty pages do not fill the page cache. */
err_t kv_link_step(struct kv_link *l, size_t bytes_max)
{
    if (!l->is_copying)
        return OK;
    uint64_t syncs = l->copied_bytes / UNSYNCED_BYTES_MAX;
    ssize_t n = copy_some(l, bytes_max);
    if (n < 0)
        return kv_of_errno(errno);
    l->copied_bytes += (uint64_t)n;
    if ((n == 0 || l->copied_bytes / UNSYNCED_BYTES_MAX > syncs) && fdatasync(l->to_fd) != 0)
        return kv_of_errno(errno);
    if (n == 0)
        kv_link_end(l);
    return OK;
}

void kv_link_end(struct kv_link *l)
{
    if (!l->is_copying)
        return;
    close(l->from_fd);
    if (l->to_fd >= 0)
        close(l->to_fd);
    l->is_copying = false;
}

bool kv_link_copy(const char *from, const char *to)
{
    static const char *const names[] = {"data.mdb", KV_SUMS_FILE, KV_SUMS_LOG_FILE};
    struct paths p;
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (!prepare((struct kv_name){from, names[i]}, (struct kv_name){to, names[i]}, &p) ||
            link(p.from, p.to) != 0)
            return false;
    return true;
}

void kv_link_copy_end(const char *to, bool stays)
{
    char note[KV_FILE_PATH_BYTES];
    kv_path_of(note, to, KV_FAULT_NOTE);
    (void)unlink(note);
    kv_copy_remove_files(to, stays);
}
