/* proc(5), fork, signals: see process.h. */
#include "tools/cluster/process.h"

#include <arpa/inet.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/pidfd.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

/* At most size - 1 bytes, ended by a 0; -1 when there is no such file. */
static ssize_t slurp(const char *path, char *out, size_t size)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return -1;
    size_t n = 0;
    for (ssize_t got; n < size - 1 && (got = read(fd, out + n, size - 1 - n)) > 0;)
        n += (size_t)got;
    close(fd);
    out[n] = 0;
    return (ssize_t)n;
}

static void boot_id(char out[PROCESS_BOOT_BYTES])
{
    if (slurp("/proc/sys/kernel/random/boot_id", out, PROCESS_BOOT_BYTES) < 0)
        out[0] = 0;
    out[strcspn(out, "\n")] = 0;
}

struct stat_line {
    char state;
    int threads;
    uint64_t start_ticks;
    int64_t pages;
};
static bool read_stat_of(const char *path, struct stat_line *out)
{
    char text[1024];
    if (slurp(path, text, sizeof text) < 0)
        return false;
    char *p = strrchr(text, ')'); /* the name before may hold spaces and brackets */
    unsigned long long start;
    long long pages;
    /* Behind the name: state, fields 4 … 19, num_threads, 21, starttime, vsize, rss. */
    if (!p || sscanf(p + 1,
                     " %c %*d %*d %*d %*d %*d %*u %*u %*u %*u %*u %*u %*u %*d %*d %*d %*d %d %*d "
                     "%llu %*u %lld",
                     &out->state, &out->threads, &start, &pages) != 4)
        return false;
    out->start_ticks = start;
    out->pages = pages;
    return true;
}

static bool read_stat(int32_t pid, struct stat_line *out)
{
    char path[48];
    /* The first thread has the same fields. For /proc/PID/stat, qemu-user makes up the start of
     * the process that asks. */
    snprintf(path, sizeof path, "/proc/%d/task/%d/stat", (int)pid, (int)pid);
    return read_stat_of(path, out);
}

static int64_t boot_s(void)
{
    char text[8192];
    if (slurp("/proc/stat", text, sizeof text) < 0)
        return 0;
    char *p = strstr(text, "btime ");
    return p ? strtoll(p + 6, NULL, 10) : 0;
}

/* Its line of /proc/PID/stat, when it is this very process and not yet a zombie. One that was
 * killed shows its first thread as a zombie while others, and with them its ports and files, are
 * still there. */
static bool is_alive(const struct process_id *id, struct stat_line *s)
{
    char boot[PROCESS_BOOT_BYTES];
    if (id->pid <= 0)
        return false;
    (void)waitpid(id->pid, NULL, WNOHANG); /* it may be our own child */
    boot_id(boot);
    return strcmp(boot, id->boot) == 0 && read_stat(id->pid, s) &&
           s->start_ticks == id->start_ticks &&
           ((s->state != 'Z' && s->state != 'X') || s->threads > 1);
}

void process_look(const struct process_id *id, struct process_sample *out)
{
    struct stat_line s;
    *out = (struct process_sample){.state = PROCESS_GONE};
    if (!is_alive(id, &s))
        return;
    out->is_ending = s.state == 'Z' || s.state == 'X';
    out->state = s.state == 'T' || s.state == 't' ? PROCESS_PAUSED : PROCESS_RUNS;
    out->resident_bytes = (uint64_t)s.pages * (uint64_t)sysconf(_SC_PAGESIZE);
    out->started_s = boot_s() + (int64_t)(s.start_ticks / (uint64_t)sysconf(_SC_CLK_TCK));
}

uint64_t process_progress(const struct process_id *id)
{
    enum { UNIT_BYTES = 16 << 20 };
    char path[64], text[512];
    unsigned long long written;
    snprintf(path, sizeof path, "/proc/%d/io", (int)id->pid);
    bool is_known =
        slurp(path, text, sizeof text) > 0 && sscanf(text, "rchar: %*u wchar: %llu", &written) == 1;
    return is_known ? written / UNIT_BYTES : 0;
}

bool process_is_still(const struct process_id *id)
{
    char path[64];
    bool runs = false;
    struct stat_line s;
    snprintf(path, sizeof path, "/proc/%d/task", (int)id->pid);
    DIR *d = opendir(path);
    for (struct dirent *e; d && !runs && (e = readdir(d)) != NULL;) {
        int32_t thread = (int32_t)strtol(e->d_name, NULL, 10);
        snprintf(path, sizeof path, "/proc/%d/task/%d/stat", (int)id->pid, (int)thread);
        runs = thread > 0 && read_stat_of(path, &s) && strchr("RSD", s.state);
    }
    if (d)
        closedir(d);
    return !runs;
}

void process_put(const struct process_id *id, struct buf *out)
{
    buf_printf(out, "%d %llu %s\n", (int)id->pid, (unsigned long long)id->start_ticks, id->boot);
}

err_t process_parse(struct bytes text, struct process_id *out)
{
    char line[128], boot[PROCESS_BOOT_BYTES] = "";
    int pid;
    unsigned long long start;
    *out = (struct process_id){0};
    if (text.n >= sizeof line)
        return ERR_CORRUPT;
    memcpy(line, text.p, text.n);
    line[text.n] = 0;
    if (sscanf(line, "%d %llu %39s", &pid, &start, boot) != 3 || pid <= 0)
        return ERR_CORRUPT;
    out->pid = pid;
    out->start_ticks = start;
    memcpy(out->boot, boot, sizeof boot);
    return OK;
}

/* --- Start ------------------------------------------------------------------------------------ */

static err_t write_record(const char *path, struct process_id *id)
{
    struct stat_line s;
    id->pid = getpid();
    if (!read_stat(id->pid, &s))
        return ERR_IO;
    id->start_ticks = s.start_ticks;
    boot_id(id->boot);
    struct buf b = {0};
    process_put(id, &b);
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
    bool good = fd >= 0 && write(fd, b.p, b.n) == (ssize_t)b.n;
    if (fd >= 0)
        good = close(fd) == 0 && good;
    buf_free(&b);
    return good ? OK : ERR_IO;
}

/* In the child. What it tells the parent through the pipe: what it is, or the errno of what
 * failed. */
struct told {
    struct process_id id;
    int error;
};
static _Noreturn void become(const char *program, const char *config, const char *log,
                             const char *record, int pipe_fd)
{
    struct told told = {0};
    setsid();
    close_range(3, ~0u, CLOSE_RANGE_CLOEXEC);
    int in = open("/dev/null", O_RDONLY), out = open(log, O_WRONLY | O_CREAT | O_APPEND, 0644);
    sigset_t none;
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    signal(SIGPIPE, SIG_DFL);
    errno = 0;
    if (in >= 0 && out >= 0 && dup2(in, 0) == 0 && dup2(out, 1) == 1 && dup2(out, 2) == 2 &&
        write_record(record, &told.id) == OK && chdir("/") == 0) {
        close(in);
        close(out);
        (void)!write(pipe_fd, &told, sizeof told);
        execl(program, program, "--config", config, (char *)NULL);
    }
    told.error = errno ? errno : EIO;
    (void)!write(pipe_fd, &told, sizeof told);
    _exit(127);
}

err_t process_start(const char *program, const char *config, const char *log, const char *record,
                    struct process_id *out, struct fail *fail)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0)
        return fail_set(fail, ERR_IO, "no pipe: %s", strerror(errno));
    pid_t pid = fork();
    if (pid == 0)
        become(program, config, log, record, ends[1]);
    int error = pid < 0 ? errno : 0;
    close(ends[1]);
    struct told told = {0};
    /* The end of the pipe comes with exec, or with the child's own end. */
    while (pid > 0 && read(ends[0], &told, sizeof told) == (ssize_t)sizeof told)
        error = told.error;
    close(ends[0]);
    *out = told.id;
    if (error) {
        if (pid > 0)
            waitpid(pid, NULL, 0);
        return fail_set(fail, ERR_IO, "cannot start %s: %s", program, strerror(error));
    }
    return OK;
}

bool process_signal(const struct process_id *id, int sig)
{
    struct stat_line s;
    int fd = id->pid > 0 ? pidfd_open(id->pid, 0) : -1;
    /* Looked at once the descriptor holds the process: the id cannot become another's in
     * between. */
    bool ours = is_alive(id, &s);
    bool sent = ours && (fd >= 0 ? pidfd_send_signal(fd, sig, NULL, 0) : kill(id->pid, sig)) == 0;
    if (fd >= 0)
        close(fd);
    return sent;
}

/* --- Others ----------------------------------------------------------------------------------- */

/* Calls each with the number of every process there is. */
static void each_process(void (*each)(int32_t pid, void *context), void *context)
{
    DIR *d = opendir("/proc");
    if (!d)
        return;
    for (struct dirent *e; (e = readdir(d));) {
        char *end;
        long pid = strtol(e->d_name, &end, 10);
        if (!*end && pid > 0)
            each((int32_t)pid, context);
    }
    closedir(d);
}

/* The inode of the socket that listens on address:port (or on all addresses), from /proc/net/tcp;
 * 0: none. */
static unsigned long listener_inode(const char *address, uint16_t port)
{
    FILE *f = fopen("/proc/net/tcp", "re");
    if (!f)
        return 0;
    struct in_addr wanted = {0};
    inet_pton(AF_INET, address, &wanted);
    char line[512];
    unsigned long found = 0;
    while (!found && fgets(line, sizeof line, f)) {
        unsigned ip, p, state;
        unsigned long inode;
        if (sscanf(line, " %*d: %x:%x %*x:%*x %x %*x:%*x %*x:%*x %*x %*u %*d %lu", &ip, &p, &state,
                   &inode) == 4 &&
            state == 0x0a && p == port && (ip == wanted.s_addr || ip == 0))
            found = inode;
    }
    fclose(f);
    return found;
}

struct owner_search {
    char link[40]; /* socket:[123] */
    struct buf *out;
    bool found;
};
static void look_for_owner(int32_t pid, void *context)
{
    struct owner_search *s = context;
    char path[64 + 256], target[64];
    snprintf(path, sizeof path, "/proc/%d/fd", (int)pid);
    DIR *d = s->found ? NULL : opendir(path);
    if (!d)
        return;
    for (struct dirent *e; !s->found && (e = readdir(d));) {
        snprintf(path, sizeof path, "/proc/%d/fd/%s", (int)pid, e->d_name);
        ssize_t n = readlink(path, target, sizeof target - 1);
        target[n > 0 ? n : 0] = 0;
        s->found = strcmp(target, s->link) == 0;
    }
    closedir(d);
    if (!s->found)
        return;
    snprintf(path, sizeof path, "/proc/%d/comm", (int)pid);
    if (slurp(path, target, sizeof target) < 0)
        target[0] = 0;
    target[strcspn(target, "\n")] = 0;
    buf_printf(s->out, "process %d (%s)", (int)pid, target);
}

void process_put_listener(const char *address, uint16_t port, struct buf *out)
{
    unsigned long inode = listener_inode(address, port);
    if (!inode)
        return;
    struct owner_search s = {.out = out};
    snprintf(s.link, sizeof s.link, "socket:[%lu]", inode);
    each_process(look_for_owner, &s);
}

static void look_at_command_line(int32_t pid, void *context)
{
    struct buf *out = context;
    char path[48], text[8192];
    snprintf(path, sizeof path, "/proc/%d/cmdline", (int)pid);
    ssize_t n = slurp(path, text, sizeof text);
    for (char *p = text; n > 0 && p < text + n; p += strlen(p) + 1) {
        char *value = p + strlen(p) + 1;
        if (strcmp(p, "--config") != 0 || value >= text + n)
            continue;
        size_t value_bytes = strlen(value), tail = strlen("/helenus.yaml");
        if (value_bytes > tail && strcmp(value + value_bytes - tail, "/helenus.yaml") == 0) {
            buf_put(out, value, value_bytes - tail);
            buf_u8(out, 0);
        }
        return;
    }
}

void process_put_config_directories(struct buf *out)
{
    each_process(look_at_command_line, out);
}
