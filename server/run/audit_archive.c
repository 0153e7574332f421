/* See audit_archive.h. The command comes from the configuration only, and runs without a shell: its
 * words are set apart by spaces, and %path in them is the file's. No loop waits for it. */
#include "server/run/audit_archive.h"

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
#include <time.h>
#include <unistd.h>

enum {
    WRITTEN_S = 10, /* after its period a file may have a turn's lines to come */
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

struct archive {
    struct audit_options options; /* of which only what is copied here is used */
    char *command, directory[AUDIT_PATH_BYTES];
    struct file *files; /* sorted by name, and so by time */
    size_t count;
};

/* The archive's thread writes them, control's reads them. */
static _Atomic uint64_t files_failed, files_left, bytes_failed;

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

static const char *path_of(const struct archive *a, const struct file *f, char *out, size_t n)
{
    snprintf(out, n, "%s/%s", a->directory, f->entry->d_name);
    return out;
}

static void archive_file(struct archive *a, struct file *f)
{
    char path[AUDIT_PATH_BYTES + AUDIT_NAME_BYTES];
    int status = run(a->command, path_of(a, f, path, sizeof path));
    int code = WIFEXITED(status) ? WEXITSTATUS(status) : status;
    if (status == 0) {
        log_debug("audit", "archive_command has archived %s", path);
        f->tries = 0;
        f->is_done = true;
    } else if (f->tries++ < a->options.archive_retries_max) {
        log_warn("audit", "archive_command failed for %s: status %d; retrying in %d min", path,
                 code, AGAIN_S / 60);
        f->due_us = thread_clocks().mono.us + AGAIN_S * 1000000ll;
    } else {
        log_error(
            "audit",
            "archive_command failed for %s: status %d; it will not be retried until the next start",
            path, code);
        f->is_done = true;
    }
}

/* What is known of a file stays with it as long as it is there. */
static void look_at_files(struct archive *a)
{
    char now[AUDIT_NAME_BYTES];
    struct dirent **names;
    int found = scandir(a->directory, &names, audit_file_is_one, alphasort);
    if (found < 0)
        return;
    struct file *files = xcalloc((size_t)found + 1, sizeof *files);
    size_t count = 0, known = 0;
    audit_file_name(&a->options, time(NULL) - WRITTEN_S, now);
    for (int i = 0; i < found; i++) {
        int order = -1;
        if (strcmp(names[i]->d_name, now) >= 0) {
            free(names[i]);
            continue;
        }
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

static void count_failed(const struct archive *a)
{
    uint64_t failed = 0, left = 0, bytes = 0;
    for (size_t i = 0; i < a->count; i++) {
        const struct file *f = &a->files[i];
        char path[AUDIT_PATH_BYTES + AUDIT_NAME_BYTES];
        struct stat s;
        if (f->tries == 0 || stat(path_of(a, f, path, sizeof path), &s) != 0)
            continue;
        failed++;
        left += f->is_done;
        bytes += (uint64_t)s.st_size;
    }
    files_failed = failed;
    files_left = left;
    bytes_failed = bytes;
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

void audit_archive_failures(struct admin_process *out)
{
    out->audit_failed = files_failed;
    out->audit_left = files_left;
    out->audit_failed_bytes = bytes_failed;
}

void audit_archive_start(const struct audit_options *o, const char *data_directory)
{
    static struct archive a;
    pthread_t id;
    sigset_t all, before;
    if (!o->enabled || o->archive_command == NULL || *o->archive_command == 0)
        return;
    a.options = *o;
    a.command = xstrdup(o->archive_command);
    audit_file_directory(o, data_directory, a.directory);
    sigfillset(&all); /* signals are the main thread's */
    pthread_sigmask(SIG_SETMASK, &all, &before);
    int rc = pthread_create(&id, NULL, work, &a);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (rc == 0)
        pthread_detach(id);
    else
        log_error("audit", "cannot create a thread for archive_command: %s", strerror(rc));
}
