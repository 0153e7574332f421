/* What the system says of this process: for metrics and health. See admin_http.h. */
#include "server/run/admin_http.h"

#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/statvfs.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

static uint64_t open_fds(void)
{
    uint64_t n = 0;
    DIR *d = opendir("/proc/self/fd");
    if (d == NULL)
        return 0;
    for (struct dirent *e; (e = readdir(d));)
        n += e->d_name[0] != '.';
    closedir(d);
    return n - 1; /* the one that was opened to look */
}

static void read_memory(struct admin_process *out)
{
    unsigned long long size, resident;
    FILE *f = fopen("/proc/self/statm", "re");
    if (f == NULL)
        return;
    if (fscanf(f, "%llu %llu", &size, &resident) == 2) {
        uint64_t page = (uint64_t)sysconf(_SC_PAGESIZE);
        out->virtual_bytes = size * page;
        out->rss_bytes = resident * page;
    }
    fclose(f);
}

/* Wall seconds: the boot's time and the ticks after it at which the process began. */
static double started_s(void)
{
    char text[1024];
    FILE *f = fopen("/proc/self/stat", "re");
    if (f == NULL)
        return 0;
    size_t n = fread(text, 1, sizeof text - 1, f);
    fclose(f);
    text[n] = 0;
    const char *p = strrchr(text, ')'); /* the name before it may hold anything */
    for (int field = 2; p && field < 22; field++)
        p = strchr(p + 1, ' ');
    struct timespec boot, wall;
    clock_gettime(CLOCK_BOOTTIME, &boot);
    clock_gettime(CLOCK_REALTIME, &wall);
    double now = (double)wall.tv_sec + (double)wall.tv_nsec / 1e9,
           up = (double)boot.tv_sec + (double)boot.tv_nsec / 1e9;
    return p ? now - up + strtod(p, NULL) / (double)sysconf(_SC_CLK_TCK) : 0;
}

void admin_http_process(const char *directory, struct admin_process *out)
{
    struct rusage u;
    struct rlimit files;
    struct statvfs disk;
    *out = (struct admin_process){.started_s = started_s(), .fds = open_fds()};
    if (getrusage(RUSAGE_SELF, &u) == 0)
        out->cpu_s = (double)(u.ru_utime.tv_sec + u.ru_stime.tv_sec) +
                     (double)(u.ru_utime.tv_usec + u.ru_stime.tv_usec) / 1e6;
    if (getrlimit(RLIMIT_NOFILE, &files) == 0)
        out->fds_max = files.rlim_cur;
    if (statvfs(directory, &disk) == 0) {
        out->disk_bytes = (uint64_t)disk.f_blocks * disk.f_frsize;
        out->disk_free_bytes = (uint64_t)disk.f_bavail * disk.f_frsize;
    }
    read_memory(out);
}
