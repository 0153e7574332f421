/* See request_log_archive.h. The command runs without a shell: its words are separated by spaces,
 * and %path in them is the file's. No loop waits for it. */
#include "server/run/request_log_archive.h"

#include "cql/base/buf.h"
#include "server/os/log.h"
#include "server/run/thread.h"

#include <dirent.h>
#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    LOOK_S = 10,
    AGAIN_S = 300, /* after a failure, as Cassandra */
    WORDS_MAX = 64,
};

/* A finished file that is there. */
struct file {
    struct dirent *entry;
    bool is_done;   /* the command has taken it, but let it be, or it is not tried again */
    int64_t tries;  /* that have failed */
    int64_t due_us; /* of the next one; monotonic */
};

static struct archive {
    enum request_log log;
    bool is_started;
    struct arena arena; /* for one look at the files */
    struct log_files options;
    struct file *files; /* sorted by name, and so by time */
    size_t count;
    /* The archive's thread writes these, and control's reads them. */
    _Atomic uint64_t files_failed, files_left, bytes_failed;
} archives[REQUEST_LOGS];

static char *replaced(const char *word, const char *path)
{
    struct buf out = {0};
    for (const char *at; (at = strstr(word, "%path")); word = at + 5) {
        buf_put(&out, word, (size_t)(at - word));
        buf_put_str(&out, path);
    }
    buf_put_str(&out, word);
    buf_u8(&out, 0);
    return (char *)out.p;
}

/* The status of the command, as of wait(2); -1: it could not be started. */
static int run(const char *command, const char *path)
{
    char *words[WORDS_MAX + 1] = {0}, *copy = strdup(command), *rest = copy;
    size_t count = 0;
    int status = -1;
    pid_t child;
    ensure(copy != NULL);
    for (char *word; count < WORDS_MAX && (word = strtok_r(rest, " ", &rest));)
        words[count++] = replaced(word, path);
    posix_spawnattr_t as_usual;
    sigset_t none;
    sigemptyset(&none); /* this thread takes no signals */
    posix_spawnattr_init(&as_usual);
    posix_spawnattr_setsigmask(&as_usual, &none);
    posix_spawnattr_setflags(&as_usual, POSIX_SPAWN_SETSIGMASK);
    if (count && posix_spawnp(&child, words[0], NULL, &as_usual, words, environ) == 0)
        while (waitpid(child, &status, 0) < 0 && errno == EINTR)
            ;
    posix_spawnattr_destroy(&as_usual);
    while (count)
        free(words[--count]);
    free(copy);
    return status;
}

static const char *path_of(struct archive *a, const struct file *f)
{
    return (const char *)arena_printf(&a->arena, "%s/%s", a->options.directory, f->entry->d_name).p;
}

static void archive_file(struct archive *a, struct file *f)
{
    const char *path = path_of(a, f), *component = request_log_component(a->log);
    int status = run(a->options.archive_command, path);
    int code = WIFEXITED(status) ? WEXITSTATUS(status) : status;
    if (status == 0) {
        log_debug(component, "archive_command has archived %s", path);
        f->tries = 0;
        f->is_done = true;
    } else if (f->tries++ < a->options.archive_retries_max) {
        log_warn(component, "archive_command failed for %s: status %d; retrying in %d min", path,
                 code, AGAIN_S / 60);
        f->due_us = thread_clocks().mono.us + AGAIN_S * 1000000ll;
    } else {
        log_error(
            component,
            "archive_command failed for %s: status %d; it will not be retried until the next start",
            path, code);
        f->is_done = true;
    }
}

/* What is known of a file stays with it as long as it is there. */
static void look_at_files(struct archive *a)
{
    struct dirent **names;
    arena_reset(&a->arena);
    int found = request_log_finished(a->log, &a->arena, &a->options, &names);
    if (found < 0)
        return;
    struct file *files = xcalloc((size_t)found + 1, sizeof *files);
    size_t count = 0, known = 0;
    for (int i = 0; i < found; i++) {
        int order = -1;
        while (known < a->count &&
               (order = strcmp(a->files[known].entry->d_name, names[i]->d_name)) < 0)
            known++;
        if (known < a->count && order == 0)
            files[count] = a->files[known];
        files[count++].entry = names[i];
    }
    free(names);
    for (size_t i = 0; i < a->count; i++)
        free(a->files[i].entry);
    free(a->files);
    a->files = files;
    a->count = count;
}

static void count_failed(struct archive *a)
{
    uint64_t failed = 0, left = 0, bytes = 0;
    for (size_t i = 0; i < a->count; i++) {
        const struct file *f = &a->files[i];
        struct stat s;
        if (f->tries == 0 || stat(path_of(a, f), &s) != 0)
            continue;
        failed++;
        left += f->is_done;
        bytes += (uint64_t)s.st_size;
    }
    a->files_failed = failed;
    a->files_left = left;
    a->bytes_failed = bytes;
}

/* One that fails keeps no other waiting. */
static void *work(void *archive)
{
    struct archive *a = archive;
    for (;; sleep(LOOK_S)) {
        look_at_files(a);
        for (size_t i = 0; i < a->count; i++)
            if (!a->files[i].is_done && a->files[i].due_us <= thread_clocks().mono.us)
                archive_file(a, &a->files[i]);
        count_failed(a);
    }
    return NULL;
}

void request_log_archive_failures(struct admin_process *out)
{
    const struct archive *a = &archives[AUDIT_LOG], *b = &archives[QUERY_LOG];
    out->audit_failed = a->files_failed + b->files_failed;
    out->audit_left = a->files_left + b->files_left;
    out->audit_failed_bytes = a->bytes_failed + b->bytes_failed;
}

void request_log_archive_start(enum request_log which)
{
    struct archive *a = &archives[which];
    pthread_t id;
    sigset_t all, before;
    if (a->is_started)
        return;
    a->log = which;
    arena_init(&a->arena, 0);
    sigfillset(&all); /* signals are the main thread's */
    pthread_sigmask(SIG_SETMASK, &all, &before);
    int rc = pthread_create(&id, NULL, work, a);
    a->is_started = rc == 0;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (rc == 0)
        pthread_detach(id);
    else
        log_error(request_log_component(which), "cannot create a thread for archive_command: %s",
                  strerror(rc));
}
