/* See request_log.h. The audit log has one file for each period of its cycle. The full query log
 * can fill a disk within one period, so it also begins a new file at a certain size. */
#include "server/run/request_log.h"

#include "cql/wire/query_record.h"
#include "server/os/log.h"
#include "server/run/thread.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define ONE_NAME "audit.log"

enum {
    TELL_US = 10 * 1000 * 1000,
    NAME_BYTES = 100,
    /* A file of the full query log has at most this part of max_log_size, and this size. */
    QUERY_FILES_MIN = 8,
    QUERY_FILE_BYTES_MAX = 64 << 20,
    IDLE_BUFFER_BYTES_MAX = 1 << 20,
};

static const struct {
    int64_t period_s;
    int digits; /* of the time in the name of an audit file */
} cycles[ROLL_CYCLES] = {{60, 13}, {3600, 11}, {86400, 8}};

struct writer {
    const char *component, *title;
    int (*is_own)(const struct dirent *e);
    _Atomic uint64_t lost;

    pthread_mutex_t lock; /* guards the rest */
    bool is_enabled, has_one_name;
    struct log_files files; /* its texts are malloc'ed, and its directory is absolute */
    char name[NAME_BYTES];  /* of the open file; empty: there is none */
    int fd;
    int64_t period, bytes;
    bool is_cut;     /* the file ends with a part of a line */
    int64_t told_us; /* when the server log was last told of a failure */
};

static int is_audit_file(const struct dirent *e)
{
    return strncmp(e->d_name, "audit-", 6) == 0;
}

static int is_query_file(const struct dirent *e)
{
    return (e->d_type == DT_REG || e->d_type == DT_UNKNOWN) &&
           fnmatch(QUERY_LOG_FILES, e->d_name, 0) == 0;
}

/* They are static because the archive threads run until the process ends. */
static struct writer writers[REQUEST_LOGS] = {
    {"audit", "audit log", is_audit_file, .lock = PTHREAD_MUTEX_INITIALIZER},
    {"querylog", "full query log", is_query_file, .lock = PTHREAD_MUTEX_INITIALIZER},
};
static struct writer *const audit = &writers[AUDIT_LOG], *const queries = &writers[QUERY_LOG];

/* --- Files ------------------------------------------------------------------------------------ */

struct path {
    char text[PATH_MAX + NAME_MAX + 2]; /* a path that was cut is too long for the kernel */
};

static struct path path_in(const char *directory, const char *name)
{
    struct path p;
    snprintf(p.text, sizeof p.text, "%s%s%s", *name == '/' ? "" : directory,
             *name == '/' ? "" : "/", name);
    return p;
}

static void name_at(const struct writer *w, struct wall_us at, char *out)
{
    char stamp[64];
    struct tm tm;
    gmtime_r(&(time_t){wall_s(at)}, &tm);
    strftime(stamp, sizeof stamp, "%Y%m%d-%H%M%S", &tm);
    if (w == audit)
        snprintf(out, NAME_BYTES, "audit-%.*s.log", cycles[w->files.cycle].digits, stamp);
    else
        snprintf(out, NAME_BYTES, "queries-%s.%06d.log", stamp, (int)(at.us % 1000000));
}

/* Deletes the oldest files until the rest have at most bytes_max. The open file stays. Returns 0,
 * or the errno of a failure. */
static int delete_oldest(const struct writer *w, const char *directory, int64_t bytes_max)
{
    struct dirent **names;
    int64_t bytes = 0;
    int count = scandir(directory, &names, w->is_own, alphasort), error = 0;
    if (count < 0)
        return errno == ENOENT ? 0 : errno;
    while (count-- > 0) {
        struct path path = path_in(directory, names[count]->d_name);
        struct stat s;
        bytes += stat(path.text, &s) == 0 ? s.st_size : 0;
        if (bytes > bytes_max && strcmp(names[count]->d_name, w->name) != 0 &&
            unlink(path.text) != 0 && errno != ENOENT)
            error = errno;
        free(names[count]);
    }
    free(names);
    return error;
}

/* Renames an audit.log that is not a second name of another file, as Cassandra's own is. */
static void set_aside(const char *directory)
{
    struct path one = path_in(directory, ONE_NAME);
    char aside[NAME_BYTES];
    struct stat s;
    if (lstat(one.text, &s) != 0 || s.st_nlink > 1)
        return;
    snprintf(aside, sizeof aside, ONE_NAME ".%lld", (long long)s.st_mtime);
    if (rename(one.text, path_in(directory, aside).text) != 0)
        log_warn("audit", "cannot rename %s: %s", one.text, strerror(errno));
}

/* Gives the newest file its second name, a hard link. To a collector that looks like a rotation. */
static void name_newest(const char *directory, const char *path)
{
    struct path next = path_in(directory, "." ONE_NAME), one = path_in(directory, ONE_NAME);
    (void)unlink(next.text);
    if (link(path, next.text) != 0 || rename(next.text, one.text) != 0)
        log_warn("audit", "cannot make %s: %s", one.text, strerror(errno));
    (void)unlink(next.text); /* rename(2) leaves it if both are one file already */
}

static void close_file(struct writer *w)
{
    if (*w->name)
        close(w->fd);
    *w->name = 0;
    w->is_cut = false;
}

/* Returns the size at which a new file is begun, or 0 if there is no such size. */
static int64_t file_bytes_max(const struct writer *w)
{
    int64_t part = 1 + w->files.bytes_max / QUERY_FILES_MIN;
    return w == audit ? 0 : part < QUERY_FILE_BYTES_MAX ? part : QUERY_FILE_BYTES_MAX;
}

static void close_if_finished(struct writer *w, struct wall_us now)
{
    if (w->period != wall_s(now) / cycles[w->files.cycle].period_s ||
        (file_bytes_max(w) && w->bytes >= file_bytes_max(w)))
        close_file(w);
}

/* The clock is read under the lock, so no loop reopens a file that another has finished. */
static bool open_file(struct writer *w)
{
    const struct log_files *o = &w->files;
    struct wall_us now = thread_clocks().wall;
    char name[NAME_BYTES] = "";
    close_if_finished(w, now);
    if (*w->name)
        return true;
    name_at(w, now, name);
    struct path path = path_in(o->directory, name);
    if (mkdir(o->directory, 0700) != 0 && errno != EEXIST)
        return false;
    w->fd = open(path.text, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | (w == audit ? 0 : O_EXCL),
                 0600);
    if (w->fd < 0)
        return false;
    memcpy(w->name, name, sizeof name);
    w->period = wall_s(now) / cycles[o->cycle].period_s;
    w->bytes = 0;
    if (w->has_one_name)
        name_newest(o->directory, path.text);
    if (*o->archive_command == 0)
        delete_oldest(w, o->directory, o->bytes_max - file_bytes_max(w));
    return true;
}

/* --- Lines ------------------------------------------------------------------------------------ */

/* Removes from `lines` those that it has written whole. A line that the disk took only in part is
 * ended before the next one is written. */
static bool write_lines(struct writer *w, struct buf *lines)
{
    if (!open_file(w) || (w->is_cut && write(w->fd, "\n", 1) != 1))
        return false;
    size_t done = 0;
    while (done < lines->n) {
        ssize_t n = write(w->fd, lines->p + done, lines->n - done);
        if (n < 0 && errno == EINTR)
            continue;
        if (n <= 0)
            break;
        done += (size_t)n;
    }
    w->bytes += (int64_t)done;
    for (w->is_cut = false; done > 0 && lines->p[done - 1] != '\n'; done--)
        w->is_cut = true;
    lines->n -= done;
    memmove(lines->p, lines->p + done, lines->n);
    return lines->n == 0;
}

static void note_failure(struct writer *w, const struct buf *lines, bool keeps)
{
    const char *why = strerror(errno);
    int64_t now_us = thread_clocks().mono.us;
    for (size_t i = 0; !keeps && i < lines->n; i++)
        if (lines->p[i] == '\n')
            w->lost++;
    if (w->told_us && now_us < w->told_us + TELL_US)
        return;
    w->told_us = now_us;
    log_error(
        w->component, "the %s cannot be written: %s; %s (%llu lines lost so far)", w->title, why,
        keeps ? "clients are disconnected until it can be written again" : "records are being lost",
        (unsigned long long)w->lost);
}

/* With `keeps`, the lines that cannot be written stay in the buffer. */
static void take_lines(struct writer *w, struct buf *lines, uint64_t *lost, bool keeps)
{
    pthread_mutex_lock(&w->lock);
    w->lost += *lost;
    *lost = 0;
    if (w->is_enabled && lines->n && !write_lines(w, lines))
        note_failure(w, lines, keeps);
    pthread_mutex_unlock(&w->lock);
    if (!keeps)
        lines->n = 0;
    if (lines->n == 0 && lines->cap > IDLE_BUFFER_BYTES_MAX)
        buf_free(lines);
}

bool request_log_write_audit(struct execute_host *h)
{
    take_lines(audit, &h->audited, &h->unaudited, audit->files.block);
    return h->audited.n == 0;
}

void request_log_write_queries(struct execute_host *h)
{
    take_lines(queries, &h->queries, &h->queries_lost, false);
}

uint64_t request_log_lost(enum request_log which)
{
    return writers[which].lost;
}

/* --- Starting and stopping -------------------------------------------------------------------- */

static void set_files(struct writer *w, const struct log_files *files, const char *data_directory)
{
    free((char *)w->files.directory);
    free((char *)w->files.archive_command);
    w->files = *files;
    w->files.directory = xstrdup(path_in(data_directory, files->directory).text);
    w->files.archive_command = xstrdup(files->archive_command);
    w->lost = 0;
}

void request_log_start_audit(const struct audit_options *o, const char *data_directory)
{
    set_files(audit, &o->files, data_directory);
    audit->is_enabled = o->enabled;
    audit->has_one_name = o->has_one_name;
    if (o->enabled && o->has_one_name)
        set_aside(audit->files.directory);
}

void request_log_stop(enum request_log which)
{
    struct writer *w = &writers[which];
    pthread_mutex_lock(&w->lock);
    w->is_enabled = false;
    close_file(w);
    pthread_mutex_unlock(&w->lock);
}

void request_log_change_queries(struct admin_query_log_work *w, const char *data_directory)
{
    request_log_stop(QUERY_LOG);
    pthread_mutex_lock(&queries->lock);
    if (w->change == QUERY_LOG_ENABLE) {
        set_files(queries, &w->files, data_directory);
        queries->is_enabled = open_file(queries);
        w->error = queries->is_enabled ? 0 : errno;
    } else if (w->change == QUERY_LOG_RESET) {
        w->error = delete_oldest(queries, path_in(data_directory, w->files.directory).text, -1);
    }
    pthread_mutex_unlock(&queries->lock);
}

/* --- For the archive command ------------------------------------------------------------------ */

const char *request_log_component(enum request_log which)
{
    return writers[which].component;
}

int request_log_finished(enum request_log which, struct arena *a, struct log_files *files_out,
                         struct dirent ***names_out)
{
    struct writer *w = &writers[which];
    char unfinished[NAME_BYTES];
    pthread_mutex_lock(&w->lock);
    struct wall_us now = thread_clocks().wall;
    close_if_finished(w, now);
    name_at(w, now, unfinished);
    if (*w->name)
        memcpy(unfinished, w->name, sizeof unfinished);
    *files_out = w->files;
    files_out->directory = arena_cstr(a, bytes_str(w->files.directory));
    files_out->archive_command = arena_cstr(a, bytes_str(w->files.archive_command));
    pthread_mutex_unlock(&w->lock);
    int count = scandir(files_out->directory, names_out, w->is_own, alphasort);
    while (count > 0 && (*files_out->archive_command == 0 ||
                         strcmp((*names_out)[count - 1]->d_name, unfinished) >= 0))
        free((*names_out)[--count]);
    return count;
}
