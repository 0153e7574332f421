/* See shard_fault.h. The handler finds out whose a fault is from /proc/self/maps, which is right at
 * any time: files are exchanged while the node runs. It makes system calls only. */
#include "server/run/shard_fault.h"

#include "server/os/log.h"
#include "server/run/notify.h"
#include "server/run/thread.h"
#include "storage/kv/kv.h"
#include "storage/kv/kv_sums.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

enum { LINE_BYTES = 4608 };

/* --- The handler ------------------------------------------------------------------------------ */

/* One line of /proc/self/maps at a time. */
struct maps {
    int fd;
    char in[4096];
    size_t at, n;
    char line[LINE_BYTES];
};

static bool next_line(struct maps *m)
{
    size_t n = 0;
    for (;;) {
        if (m->at == m->n) {
            ssize_t got = read(m->fd, m->in, sizeof m->in);
            if (got <= 0)
                return false;
            m->at = 0;
            m->n = (size_t)got;
        }
        char c = m->in[m->at++];
        if (c == '\n')
            break;
        if (n < LINE_BYTES - 1)
            m->line[n++] = c;
    }
    m->line[n] = 0;
    return true;
}

static uintptr_t hex(const char **p)
{
    uintptr_t x = 0;
    for (;; ++*p) {
        char c = **p;
        if (c >= '0' && c <= '9')
            x = x << 4 | (uintptr_t)(c - '0');
        else if (c >= 'a' && c <= 'f')
            x = x << 4 | (uintptr_t)(c - 'a' + 10);
        else
            return x;
    }
}

/* True if the line maps the address. *offset is then its place in the file. */
static bool covers(const char *line, uintptr_t address, uint64_t *offset)
{
    uintptr_t from = hex(&line);
    if (*line++ != '-' || address < from || address >= hex(&line))
        return false;
    line += strlen(" r--s ");
    *offset = hex(&line) + (address - from);
    return true;
}

static void say(const char *text)
{
    (void)!write(STDERR_FILENO, text, strlen(text));
}

static void say_stopping(const char *directory, const char *how)
{
    say("helenusd: the node is stopping because it ");
    say(how);
    say(" the data file in ");
    say(directory);
    say("\n");
}

static void blame(const char *directory, const char *how)
{
    kv_fault_note_in(directory);
    say_stopping(directory, how);
}

/* If the line maps a file of that name, returns its directory, which ends where the name began. */
static char *directory_of(char *line, const char *name)
{
    char *path = strchr(line, '/'), *last = strrchr(line, '/');
    if (path == NULL || strcmp(last + 1, name) != 0)
        return NULL;
    *last = 0;
    return path;
}

/* If the line maps a run, returns its directory likewise. */
static char *directory_of_run(char *line)
{
    static const char runs[] = "/" KV_RUNS_DIRECTORY;
    char *path = strchr(line, '/'), *last = strrchr(line, '/');
    if (path == NULL || (size_t)(last - path) < strlen(runs) || strstr(last, ".mdb") == NULL ||
        memcmp(last - strlen(runs), runs, strlen(runs)) != 0)
        return NULL;
    *last = 0;
    return path;
}

/* The next start then begins the checksums anew. */
static void give_up_sums(const char *directory)
{
    int fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    (void)unlinkat(fd, KV_SUMS_LOG_FILE, 0);
    say("helenusd: the node is stopping because it cannot read the checksums in ");
    say(directory);
    say(". The next start recomputes them\n");
}

/* Returns false if the line maps none of a shard's files. */
static bool note_unreadable(char *line, uint64_t offset)
{
    char *directory = directory_of(line, KV_SUMS_FILE);
    if (directory) {
        give_up_sums(directory);
        return true;
    }
    if ((directory = directory_of(line, "data.mdb")))
        kv_fault_note_in(directory);
    else if ((directory = directory_of_run(line)) == NULL)
        return false;
    kv_fault_note_unreadable(directory, directory + strlen(directory) + 1, offset);
    say_stopping(directory, "cannot read");
    return true;
}

/* Notes the file that the address lies in. Returns whether there was one. */
static bool note_faulted(uintptr_t address)
{
    struct maps m = {.fd = open("/proc/self/maps", O_RDONLY | O_CLOEXEC)};
    bool found = false;
    uint64_t offset;
    while (m.fd >= 0 && !found && next_line(&m))
        found = covers(m.line, address, &offset) && note_unreadable(m.line, offset);
    if (m.fd >= 0)
        close(m.fd);
    return found;
}

static void on_fault(int sig, siginfo_t *info, void *context)
{
    const char *directory = kv_work_of_thread().directory;
    (void)context;
    if ((sig == SIGSEGV || sig == SIGBUS) && note_faulted((uintptr_t)info->si_addr))
        _exit(EXIT_SHARD_DAMAGED);
    if (directory)
        blame(directory, "has crashed while working on");
    /* It may be a bug, so the process ends as any crash does, with a core dump. */
    signal(sig, SIG_DFL);
    raise(sig);
}

/* The thread has used another period of processor time. */
static void on_period(int sig)
{
    static __thread uint64_t number_before;
    struct kv_work work = kv_work_of_thread();
    (void)sig;
    if (work.directory && work.number == number_before) {
        blame(work.directory, "is in an endless loop on");
        _exit(EXIT_SHARD_DAMAGED);
    }
    number_before = work.number;
}

static const int faults[] = {SIGSEGV, SIGBUS, SIGABRT, SIGFPE, SIGILL};

void shard_fault_watch(void)
{
    struct sigaction a = {.sa_sigaction = on_fault, .sa_flags = SA_SIGINFO};
    struct sigaction period = {.sa_handler = on_period, .sa_flags = SA_RESTART};
    bool failed = sigaction(SIGVTALRM, &period, NULL) != 0;
    for (size_t i = 0; i < sizeof faults / sizeof *faults; i++)
        failed |= sigaction(faults[i], &a, NULL) != 0;
    if (failed)
        log_warn("start", "cannot watch for damaged files");
}

void shard_fault_watch_thread(int64_t loop_ms)
{
    struct sigevent event = {.sigev_notify = SIGEV_THREAD_ID, .sigev_signo = SIGVTALRM};
    struct timespec period = {loop_ms / 1000, loop_ms % 1000 * 1000000};
    sigset_t wanted;
    timer_t timer;
    sigemptyset(&wanted);
    sigaddset(&wanted, SIGVTALRM);
    for (size_t i = 0; i < sizeof faults / sizeof *faults; i++)
        sigaddset(&wanted, faults[i]);
    pthread_sigmask(SIG_UNBLOCK, &wanted, NULL);
    event._sigev_un._tid = gettid();
    if (loop_ms && (timer_create(CLOCK_THREAD_CPUTIME_ID, &event, &timer) != 0 ||
                    timer_settime(timer, 0, &(struct itimerspec){period, period}, NULL) != 0))
        log_warn("start", "cannot watch for endless loops: %s", strerror(errno));
}

/* --- The start -------------------------------------------------------------------------------- */

static void tell_probing(void)
{
    static time_t told_s;
    time_t now_s = time(NULL);
    if (now_s != told_s)
        notify_status("checking the pages of a data file that the disk could not read");
    told_s = now_s;
}

static void zero_unreadable(const char *directory)
{
    size_t pages = kv_fault_zero_unreadable(directory, tell_probing);
    if (pages)
        log_error("start",
                  "the disk cannot read %zu pages of a data file in %s. They were overwritten, and "
                  "count as damaged; check the disk",
                  pages, directory);
}

static err_t set_aside(const struct store_options *o, struct fail *fail)
{
    if (o->shard == SHARD_OF_STATE)
        return fail_set(
            fail, ERR_CORRUPT,
            "%s/data.mdb is damaged. It holds this node's identity (host id, tokens, metadata "
            "log), so the node cannot start without it: replace the node with a new one",
            o->directory);
    TRY(kv_set_aside(o->directory, (int64_t)time(NULL), fail));
    log_error("start",
              "shard %u: its data file is damaged and was set aside (%s/data.mdb.damaged-*). The "
              "shard accepts writes, but fails reads until repair has rebuilt its data, which "
              "happens automatically",
              o->shard, o->directory);
    return OK;
}

static err_t open_watched(const struct store_options *o, struct store **out, struct fail *fail)
{
    kv_work_begin(o->directory);
    err_t err = store_open(o, out, fail);
    kv_work_end();
    return err;
}

/* The node's own state cannot be rebuilt, so it is given up only if it is found damaged. */
static bool may_stay(const struct store_options *o)
{
    if (o->shard == SHARD_OF_STATE || !kv_fault_is_repeated(o->directory))
        return true;
    log_error("start",
              "shard %u: its data file has damage that cannot be isolated, or the node has failed "
              "on it twice in a row",
              o->shard);
    return false;
}

err_t shard_fault_open(const struct store_options *o, struct store **out, struct fail *fail)
{
    struct bytes runs = arena_printf(fail->arena, "%s/" KV_RUNS_DIRECTORY, o->directory);
    zero_unreadable(o->directory);
    zero_unreadable(arena_cstr(fail->arena, runs));
    TRY(may_stay(o) ? kv_fault_forget(o->directory, fail) : set_aside(o, fail));
    err_t err = open_watched(o, out, fail);
    if (err != ERR_CORRUPT)
        return err;
    log_error("start", "%.*s", BYTES_FMT(fail->message));
    TRY(set_aside(o, fail));
    return open_watched(o, out, fail);
}
