/* See shard_fault.h. The handler finds out whose a fault is from /proc/self/maps, which is right at
 * any time: files are exchanged while the node runs. It makes system calls only. */
#include "server/run/shard_fault.h"

#include "server/os/log.h"
#include "storage/level/kv.h"
#include "storage/level/level.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <time.h>
#include <ucontext.h>
#include <unistd.h>

enum { EXIT_FAULTED = 4, LINE_BYTES = 4608 };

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

static bool covers(const char *line, uintptr_t address)
{
    uintptr_t from = hex(&line);
    if (*line++ != '-')
        return false;
    return address >= from && address < hex(&line);
}

static const char level_file[] = "/data.mdb", note_file[] = "/" KV_FAULT_NOTE;

/* The path of a line that maps a level's file: its directory ends where *end is. */
static char *level_path(char *line, char **end)
{
    char *path = strchr(line, '/');
    size_t n = path ? strlen(path) : 0, file = sizeof level_file - 1;
    if (n <= file || memcmp(path + n - file, level_file, file) != 0)
        return NULL;
    *end = path + n - file;
    return path;
}

static void leave_note(char *path, char *end)
{
    memcpy(end, note_file, sizeof note_file); /* not longer than what stood there */
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    if (fd >= 0) {
        (void)!fsync(fd);
        close(fd);
    }
    static const char text[] = "helenusd: a shard's data file is damaged: ";
    (void)!write(STDERR_FILENO, text, sizeof text - 1);
    (void)!write(STDERR_FILENO, path, strlen(path));
    (void)!write(STDERR_FILENO, "\n", 1);
}

/* Notes the file that the address lies in; all: every level's. Returns whether there was one;
 * *in_lmdb: the address is of LMDB's code. */
static bool note_faulted(uintptr_t address, bool all, bool *in_lmdb)
{
    struct maps m = {.fd = open("/proc/self/maps", O_RDONLY | O_CLOEXEC)};
    bool found = false;
    while (m.fd >= 0 && next_line(&m)) {
        char *end = NULL, *path = level_path(m.line, &end);
        bool here = covers(m.line, address);
        *in_lmdb |= here && strstr(m.line, "/liblmdb") != NULL;
        if (path && (here || all)) {
            leave_note(path, end);
            found = true;
        }
    }
    if (m.fd >= 0)
        close(m.fd);
    return found;
}

static uintptr_t program_counter(const void *context)
{
    const ucontext_t *c = context;
#if defined(__x86_64__)
    return (uintptr_t)c->uc_mcontext.gregs[REG_RIP];
#elif defined(__aarch64__)
    return (uintptr_t)c->uc_mcontext.pc;
#else
    (void)c;
    return 0;
#endif
}

static void on_fault(int sig, siginfo_t *info, void *context)
{
    bool in_lmdb = false, ignored = false;
    if (note_faulted((uintptr_t)info->si_addr, false, &ignored))
        _exit(EXIT_FAULTED);
    /* A senseless number of a page leads anywhere: then each file is examined. */
    (void)note_faulted(program_counter(context), false, &in_lmdb);
    if (in_lmdb && note_faulted(0, true, &ignored))
        _exit(EXIT_FAULTED);
    signal(sig, SIG_DFL); /* not ours: it faults again, and dies of it */
}

void shard_fault_watch(void)
{
    struct sigaction a = {.sa_sigaction = on_fault, .sa_flags = SA_SIGINFO};
    sigemptyset(&a.sa_mask);
    if (sigaction(SIGSEGV, &a, NULL) != 0 || sigaction(SIGBUS, &a, NULL) != 0)
        log_warn("start", "cannot watch for damaged files");
}

/* --- The start -------------------------------------------------------------------------------- */

/* In a child, as it may fault. */
static bool is_whole(const struct store_options *o)
{
    pid_t child = fork();
    if (child == 0) {
        struct kv_options kv = {
            .directory = o->directory, .map_bytes = o->map_bytes, .slots_max = LEVEL_SLOTS_MAX};
        struct arena a;
        arena_init(&a, 0);
        struct fail fail = {.arena = &a};
        signal(SIGSEGV, SIG_DFL);
        signal(SIGBUS, SIG_DFL);
        _exit(kv_examine(&kv, &fail) == OK ? 0 : 1);
    }
    int status = 1;
    while (child > 0 && waitpid(child, &status, 0) < 0 && errno == EINTR)
        ;
    return child > 0 && WIFEXITED(status) && WEXITSTATUS(status) == 0;
}

static err_t set_aside(const struct store_options *o, struct fail *fail)
{
    if (o->shard == SHARD_OF_STATE)
        return fail_set(fail, ERR_CORRUPT,
                        "%s/data.mdb is damaged. It holds what this node is (host id, tokens, "
                        "metadata log), so the node cannot start without it: replace the node by a "
                        "new one",
                        o->directory);
    TRY(kv_set_aside(o->directory, (int64_t)time(NULL), fail));
    log_error("start",
              "shard %u: its data file is damaged and was set aside (%s/data.mdb.damaged-*). The "
              "shard takes "
              "writes and fails reads until repairs have brought back what it held, which need no "
              "operator",
              o->shard, o->directory);
    return OK;
}

err_t shard_fault_open(const struct store_options *o, struct store **out, struct fail *fail)
{
    if (kv_fault_is_noted(o->directory)) {
        if (is_whole(o))
            TRY(kv_fault_forget(o->directory, fail));
        else
            TRY(set_aside(o, fail));
    }
    err_t err = store_open(o, out, fail);
    if (err != ERR_CORRUPT)
        return err;
    TRY(set_aside(o, fail));
    return store_open(o, out, fail);
}
