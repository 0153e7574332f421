/* Faults for a real process, which is started with this library preloaded: the server needs no
 * option for them. They stand in the file that $HELENUS_FAULTS names, and count as soon as a test
 * writes them there (faults.py). A new fault is a member of struct faults, its name in faults.py,
 * and the functions of the C library that it bends. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <semaphore.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

struct faults {
    _Atomic int64_t clock_ahead_s; /* of the wall clock; negative: it is behind */
    _Atomic int64_t stuck_thread;  /* the id of one that does not come back from its poll */
    _Atomic int64_t disk_has_no_size;
    _Atomic int64_t thread_has_stopped; /* set by the stuck thread, for the test to read */
    _Atomic int64_t page_bytes;         /* what the system's pages are said to have */
    _Atomic int64_t readahead_is_ignored;
    _Atomic int64_t lmdb_version;       /* major * 10000 + minor * 100 + patch */
    _Atomic int64_t data_sync_delay_us; /* is added to each fdatasync() of a shard's file */
    _Atomic int64_t trash_is_stuck;     /* remove() waits at the files of removed snapshots */
};

static struct faults none;
static struct faults *faults = &none;

__attribute__((constructor)) static void map_faults(void)
{
    const char *path = getenv("HELENUS_FAULTS");
    int fd = path ? open(path, O_RDWR | O_CLOEXEC) : -1;
    faults = mmap(NULL, sizeof *faults, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (fd < 0 || faults == MAP_FAILED) /* the test would pass without its fault */
        abort();
    close(fd);
}

/* Asks the kernel itself: sanitizers call this before anything could be looked up. */
int clock_gettime(clockid_t clock, struct timespec *t)
{
    int result = (int)syscall(SYS_clock_gettime, clock, t);
    if (result == 0 && (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE))
        t->tv_sec += faults->clock_ahead_s;
    return result;
}

int epoll_wait(int fd, struct epoll_event *events, int count, int timeout_ms)
{
    int result = (int)syscall(SYS_epoll_pwait, fd, events, count, timeout_ms, NULL, 0);
    while (faults->stuck_thread && faults->stuck_thread == syscall(SYS_gettid)) {
        faults->thread_has_stopped = 1;
        usleep(1000);
    }
    return result;
}

static int is_of_a_shard(int fd)
{
    char link[32], path[4096] = "";
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    return readlink(link, path, sizeof path - 1) > 0 && strstr(path, "/shards/");
}

int fdatasync(int fd)
{
    if (faults->data_sync_delay_us && is_of_a_shard(fd))
        usleep((useconds_t)faults->data_sync_delay_us);
    return (int)syscall(SYS_fdatasync, fd);
}

int remove(const char *path)
{
    while (faults->trash_is_stuck && strstr(path, "/snapshots/.old-")) {
        faults->thread_has_stopped = 1;
        usleep(1000);
    }
    return unlink(path) == 0 ? 0 : errno == EISDIR ? rmdir(path) : -1;
}

int gettimeofday(struct timeval *restrict out, void *restrict zone)
{
    struct timespec t;
    (void)zone;
    clock_gettime(CLOCK_REALTIME, &t);
    *out = (struct timeval){t.tv_sec, t.tv_nsec / 1000};
    return 0;
}

/* Some builds of Python wait with this, and the recording scripts run with a changed clock. */
int sem_timedwait(sem_t *restrict semaphore, const struct timespec *restrict until)
{
    struct timespec t = {until->tv_sec - faults->clock_ahead_s, until->tv_nsec};
    return sem_clockwait(semaphore, CLOCK_REALTIME, &t);
}

time_t time(time_t *out)
{
    struct timespec t;
    clock_gettime(CLOCK_REALTIME, &t);
    if (out)
        *out = t.tv_sec;
    return t.tv_sec;
}

long __sysconf(int name); /* the C library's own */

long sysconf(int name)
{
    return name == _SC_PAGESIZE && faults->page_bytes ? faults->page_bytes : __sysconf(name);
}

int getpagesize(void)
{
    return (int)sysconf(_SC_PAGESIZE);
}

/* An address that was rounded down to such a page may belong to another mapping. */
int madvise(void *address, size_t bytes, int advice)
{
    if (faults->page_bytes || (faults->readahead_is_ignored && advice == MADV_WILLNEED))
        return 0;
    return (int)syscall(SYS_madvise, address, bytes, advice);
}

char *mdb_version(int *major, int *minor, int *patch)
{
    __typeof__(mdb_version) *real = dlsym(RTLD_NEXT, "mdb_version");
    char *text = real(major, minor, patch);
    int version = (int)faults->lmdb_version;
    if (version) {
        *major = version / 10000;
        *minor = version / 100 % 100;
        *patch = version % 100;
    }
    return text;
}

/* ramfs reports no blocks at all. */
int statvfs(const char *path, struct statvfs *out)
{
    struct statfs s;
    if (statfs(path, &s) != 0)
        return -1;
    *out = (struct statvfs){.f_bsize = s.f_bsize, .f_frsize = s.f_frsize};
    if (!faults->disk_has_no_size) {
        out->f_blocks = s.f_blocks;
        out->f_bfree = s.f_bfree;
        out->f_bavail = s.f_bavail;
    }
    return 0;
}
