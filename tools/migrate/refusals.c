/* See refusals.h. */
#include "tools/migrate/refusals.h"

#include "cql/base/utf8.h"
#include "tools/migrate/run.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

enum { SHOWN_MAX = 10 };

err_t refusals_begin(struct run *r, struct refusals kept, struct arena *a, struct fail *fail)
{
    r->refusals = kept;
    const char *path = r->refusals.path =
        arena_cstr(a, arena_printf(a, "%s.refused", r->state_path));
    if ((kept.bytes ? truncate(path, (off_t)kept.bytes) : unlink(path)) != 0 && errno != ENOENT)
        return fail_set(fail, ERR_IO, "%s cannot be written: %s", path, strerror(errno));
    return OK;
}

static bool append(const char *path, struct bytes line)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    bool is_written = fd >= 0 && write(fd, line.p, line.n) == (ssize_t)line.n;
    return fd >= 0 && close(fd) == 0 && is_written;
}

void refusals_add(struct run *r, struct bytes row, struct bytes why)
{
    struct arena a;
    arena_init(&a, 0);
    struct bytes text = arena_printf(&a, "%.*s: %.*s", BYTES_FMT(row), BYTES_FMT(why));
    struct buf line = buf_in(&a);
    utf8_put_line(&line, text);
    buf_u8(&line, '\n');
    pthread_mutex_lock(&r->lock);
    bool is_written = append(r->refusals.path, buf_bytes(&line));
    bool is_shown = ++r->refusals.count <= SHOWN_MAX;
    r->refusals.bytes += line.n;
    pthread_mutex_unlock(&r->lock);
    if (is_shown || !is_written)
        run_say(r, stderr, "refused: %.*s", BYTES_FMT(text));
    if (!is_written)
        run_fail(r, arena_printf(&a, "%s cannot be written", r->refusals.path));
    arena_free(&a);
}

void refusals_say(struct run *r, const char *noun)
{
    if (r->refusals.count)
        run_say(
            r, stderr,
            "helenus-migrate: TO has refused %llu of the %s. Their keys and the reasons are in %s",
            (unsigned long long)r->refusals.count, noun, r->refusals.path);
}
