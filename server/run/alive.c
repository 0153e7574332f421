/* See alive.h. */
#include "server/run/alive.h"

#include "cql/schema/purged.h"
#include "server/os/checked_text.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { PATH_BYTES_MAX = 4096, TEXT_BYTES_MAX = 64 };

static int open_file(const char *directory, int flags)
{
    char path[PATH_BYTES_MAX];
    int n = snprintf(path, sizeof path, "%s/alive", directory);
    if (n < 0 || (size_t)n >= sizeof path)
        return -1;
    return open(path, flags | O_CLOEXEC, 0640);
}

static struct bytes text_of(int64_t wall_s, struct arena *a)
{
    return arena_printf(a, "%019lld\n", (long long)wall_s);
}

void alive_read(const char *directory, int64_t *wall_s)
{
    char text[TEXT_BYTES_MAX];
    struct arena a;
    struct stat st;
    *wall_s = INT64_MIN;
    int fd = open_file(directory, O_RDONLY);
    if (fd < 0)
        return;
    ssize_t got = read(fd, text, sizeof text - 1);
    size_t n = got > 0 ? (size_t)got : 0;
    text[n] = 0;
    int64_t value = strtoll(text, NULL, 10);
    arena_init(&a, 256);
    /* An older program overwrites the number and leaves the checksum, which looks like damage. */
    if (checked_text_compare(bytes_of(text, n), text_of(value, &a), &a) != TEXT_DAMAGED)
        *wall_s = value;
    else if (fstat(fd, &st) == 0)
        *wall_s = st.st_mtim.tv_sec;
    arena_free(&a);
    close(fd);
}

bool alive_write(const char *directory, int64_t wall_s)
{
    struct arena a;
    int fd = open_file(directory, O_WRONLY | O_CREAT);
    if (fd < 0)
        return false;
    arena_init(&a, 256);
    struct bytes text = checked_text_of(text_of(wall_s, &a), &a);
    bool ok = write(fd, text.p, text.n) == (ssize_t)text.n && ftruncate(fd, (off_t)text.n) == 0;
    arena_free(&a);
    return close(fd) == 0 && ok;
}

const struct table *alive_stale_table(const struct schema *s, int64_t alive_s, int64_t now_s)
{
    const struct table *least = NULL, *t;
    if (alive_s == INT64_MIN)
        return NULL;
    int64_t stopped_s = alive_s < 0 ? 0 : alive_s < now_s ? alive_s : now_s;
    struct old_data rows = {SOURCE_RETURNING_NODE, ANY_TOKEN, .created = {stopped_s * 1000000}};
    for (size_t i = 0; (t = schema_next_table(s, NULL, &i));)
        if (table_traits(t)->may_bar_start &&
            purge_may_uncover(t, &rows, (struct wall_us){now_s * 1000000}) &&
            (!least || t->options.gc_grace_seconds < least->options.gc_grace_seconds))
            least = t;
    return least;
}
