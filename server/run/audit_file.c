/* See audit_file.h. */
#include "server/run/audit_file.h"

#include "server/os/log.h"
#include "server/run/thread.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define ONE_NAME "audit.log"

enum { TELL_US = 10 * 1000 * 1000 };

static const struct {
    int64_t period_s;
    int digits; /* of the time, in its name */
} cycles[] = {{60, 13}, {3600, 11}, {86400, 8}};

int audit_file_is_one(const struct dirent *e)
{
    return strncmp(e->d_name, "audit-", 6) == 0;
}

void audit_file_directory(const struct audit_options *o, const char *data_directory, char *out)
{
    const char *d = o->directory;
    snprintf(out, AUDIT_PATH_BYTES, "%s%s%s", *d == '/' ? "" : data_directory, *d == '/' ? "" : "/",
             d);
}

void audit_file_name(const struct audit_options *o, int64_t wall_s, char *out)
{
    char stamp[64];
    struct tm tm;
    time_t at = wall_s;
    gmtime_r(&at, &tm);
    strftime(stamp, sizeof stamp, "%Y%m%d-%H%M", &tm);
    snprintf(out, AUDIT_NAME_BYTES, "audit-%.*s.log", cycles[o->cycle].digits, stamp);
}

/* The names sort by time. The file that was begun last stays. */
static void drop_oldest(const char *directory, int64_t bytes_max)
{
    struct dirent **names;
    int64_t bytes = 0;
    int count = scandir(directory, &names, audit_file_is_one, alphasort);
    for (int i = count - 1; i >= 0; i--) {
        char path[AUDIT_PATH_BYTES + AUDIT_NAME_BYTES];
        struct stat s;
        snprintf(path, sizeof path, "%s/%s", directory, names[i]->d_name);
        bytes += stat(path, &s) == 0 ? s.st_size : 0;
        if (bytes > bytes_max && i < count - 1)
            (void)unlink(path);
        free(names[i]);
    }
    if (count >= 0)
        free(names);
}

void audit_file_set_aside(const struct audit_options *o, const char *data_directory)
{
    char directory[AUDIT_PATH_BYTES], path[AUDIT_PATH_BYTES + AUDIT_NAME_BYTES], aside[sizeof path];
    struct stat s;
    audit_file_directory(o, data_directory, directory);
    snprintf(path, sizeof path, "%s/" ONE_NAME, directory);
    if (!o->enabled || !o->has_one_name || lstat(path, &s) != 0 || s.st_nlink > 1)
        return;
    snprintf(aside, sizeof aside, "%s/" ONE_NAME ".%lld", directory, (long long)s.st_mtime);
    if (rename(path, aside) != 0)
        log_warn("audit", "cannot rename %s: %s", path, strerror(errno));
}

/* Gives the newest file its second name, a hard link: to a collector that is a file which was
 * rotated. A loop whose clock was read before the period ended may come after one that has begun
 * the next file, so it looks at the clock again. */
static void name_newest(const struct thread *t, const char *directory)
{
    const struct audit_options *o = &t->server->config->audit;
    char name[AUDIT_NAME_BYTES], named[AUDIT_NAME_BYTES] = "";
    char path[AUDIT_PATH_BYTES + AUDIT_NAME_BYTES], own[sizeof path], one[sizeof path];
    snprintf(own, sizeof own, "%s/." ONE_NAME ".%u", directory, (unsigned)t->turn.thread);
    snprintf(one, sizeof one, "%s/" ONE_NAME, directory);
    for (;; memcpy(named, name, sizeof name)) {
        audit_file_name(o, wall_s(thread_clocks().wall), name);
        (void)unlink(own); /* rename(2) leaves it where both are one file already */
        if (strcmp(name, named) == 0)
            return;
        snprintf(path, sizeof path, "%s/%s", directory, name);
        if ((link(path, own) != 0 || rename(own, one) != 0) && errno != ENOENT)
            log_warn("audit", "cannot make %s: %s", one, strerror(errno));
    }
}

static bool open_file(struct thread *t)
{
    const struct audit_options *o = &t->server->config->audit;
    struct audit_file *f = &t->audit;
    time_t now = wall_s(t->turn.now.wall);
    int64_t period = now / cycles[o->cycle].period_s;
    if (f->period == period)
        return true;
    char directory[AUDIT_PATH_BYTES], name[AUDIT_NAME_BYTES];
    char path[AUDIT_PATH_BYTES + AUDIT_NAME_BYTES];
    audit_file_directory(o, t->server->directory, directory);
    audit_file_name(o, now, name);
    snprintf(path, sizeof path, "%s/%s", directory, name);
    (void)mkdir(directory, 0700);
    int fd = open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0)
        return false;
    audit_file_close(f);
    f->fd = fd;
    f->period = period;
    if (o->has_one_name)
        name_newest(t, directory);
    bool others_take_them = o->archive_command && *o->archive_command;
    if (t->turn.thread == 0 && !others_take_them)
        drop_oldest(directory, o->bytes_max);
    return true;
}

/* Of what the disk took, the line that it took in part is written again as a whole, on a line of
 * its own: whichever thread is next ends the other one first. */
static size_t whole_lines(const struct buf *lines, size_t done)
{
    while (done > 0 && lines->p[done - 1] != '\n')
        done--;
    return done;
}

static bool end_cut_line(struct thread *t)
{
    bool *is_cut = &t->server->audit_is_cut;
    if (!__atomic_exchange_n(is_cut, false, __ATOMIC_RELAXED) || write(t->audit.fd, "\n", 1) == 1)
        return true;
    __atomic_store_n(is_cut, true, __ATOMIC_RELAXED);
    return false;
}

static bool write_lines(struct thread *t, struct buf *lines)
{
    if (!open_file(t) || !end_cut_line(t))
        return false;
    size_t done = 0;
    while (done < lines->n) {
        ssize_t n = write(t->audit.fd, lines->p + done, lines->n - done);
        if (n < 0 && errno == EINTR)
            continue;
        if (n <= 0)
            break;
        done += (size_t)n;
    }
    size_t whole = whole_lines(lines, done);
    if (whole < done)
        __atomic_store_n(&t->server->audit_is_cut, true, __ATOMIC_RELAXED);
    done = whole;
    if (done < lines->n)
        memmove(lines->p, lines->p + done, lines->n - done);
    lines->n -= done;
    return lines->n == 0;
}

static void tell(struct thread *t, const struct execute_host *h)
{
    if (t->turn.now.mono.us < t->audit.told_us + TELL_US && t->audit.told_us)
        return;
    t->audit.told_us = t->turn.now.mono.us;
    log_error("audit", "the audit log cannot be written: %s; %s (%llu lines lost so far)",
              strerror(errno),
              t->server->config->audit.session.block
                  ? "clients are disconnected until it can be written again"
                  : "audit records are being lost",
              (unsigned long long)h->unaudited);
}

bool audit_file_write(struct thread *t)
{
    bool all = true;
    for (uint32_t i = 0; i < t->turn.awake_count; i++) {
        struct execute_host *h = &t->turn.awake[i]->host;
        if (h->audited.n == 0 || write_lines(t, &h->audited))
            continue;
        tell(t, h);
        all = false;
        if (t->server->config->audit.session.block)
            continue;
        h->audited.n = 0;
        h->unaudited++;
    }
    return all || !t->server->config->audit.session.block;
}

void audit_file_close(struct audit_file *f)
{
    if (f->period)
        close(f->fd);
    f->period = 0;
}
