/* Limits of control groups: see machine.h. A group's limits hold for all below it, so the least on
 * the way from the process's own group to the root counts. Inside a container the root is often the
 * container's own group, while /proc/self/cgroup still tells its path on the host: groups that are
 * not there are passed over. */
#include "server/config/machine.h"

#include <errno.h>
#include <limits.h>
#include <sched.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

/* Reads up to two numbers of a file of a group; "max" and what is below zero are no limit. Returns
 * how many came before that. */
static int read_numbers(const char *folder, const char *file, unsigned long long *out)
{
    char path[PATH_MAX], text[64];
    if (snprintf(path, sizeof path, "%s/%s", folder, file) >= (int)sizeof path)
        return 0;
    FILE *f = fopen(path, "re");
    if (f == NULL)
        return 0;
    size_t n = fread(text, 1, sizeof text - 1, f);
    fclose(f);
    text[n] = 0;
    int count = 0;
    for (char *p = text, *end; count < 2; p = end, count++) {
        p += strspn(p, " \n");
        if (*p < '0' || *p > '9')
            break;
        out[count] = strtoull(p, &end, 10);
    }
    return count;
}

static void limit_cores(struct machine *m, unsigned long long quota, unsigned long long period)
{
    if (quota == 0 || period == 0)
        return;
    unsigned long long cores = quota / period + (quota % period != 0);
    if (cores < m->cores)
        m->cores = (uint32_t)cores;
}

/* A folder has the files of one version, or of one controller of version 1. */
static void limit_by_group(struct machine *m, const char *folder)
{
    unsigned long long x[2], period[2];
    if (read_numbers(folder, "cpu.max", x) == 2)
        limit_cores(m, x[0], x[1]);
    if (read_numbers(folder, "cpu.cfs_quota_us", x) &&
        read_numbers(folder, "cpu.cfs_period_us", period))
        limit_cores(m, x[0], period[0]);
    /* Above memory.high the kernel reclaims the group's pages and throttles its processes. */
    static const char *const memory[] = {"memory.max", "memory.high", "memory.limit_in_bytes"};
    for (size_t i = 0; i < sizeof memory / sizeof *memory; i++)
        if (read_numbers(folder, memory[i], x) && x[0] > 0 && x[0] < m->memory_bytes)
            m->memory_bytes = x[0];
}

/* Goes from the group `path` of a hierarchy up to its root. */
static void limit_by_path(struct machine *m, const char *mounted, const char *controller,
                          const char *path)
{
    char folder[PATH_MAX];
    int root =
        snprintf(folder, sizeof folder, "%s%s%s", mounted, *controller ? "/" : "", controller);
    if (root >= (int)sizeof folder)
        return;
    /* A group outside of what the process may see is told as "/../…". */
    bool inside = *path == '/' && strstr(path, "..") == NULL;
    if (inside)
        snprintf(folder + root, sizeof folder - (size_t)root, "%s", path);
    for (char *slash; (slash = strrchr(folder + root, '/')); *slash = 0)
        limit_by_group(m, folder);
    limit_by_group(m, folder);
}

static bool has_word(const char *list, const char *word)
{
    size_t n = strlen(word);
    for (const char *p = list; (p = strstr(p, word)); p += n)
        if ((p == list || p[-1] == ',') && (p[n] == ',' || p[n] == 0))
            return true;
    return false;
}

void machine_limit(struct machine *m, const char *mounted, const char *own)
{
    /* Each line is "number:controllers:path"; version 2 names no controllers. */
    char *line = NULL;
    size_t room = 0;
    FILE *f = fopen(own, "re");
    while (f && getline(&line, &room, f) > 0) {
        line[strcspn(line, "\n")] = 0;
        char *controllers = strchr(line, ':'),
             *path = controllers ? strchr(controllers + 1, ':') : NULL;
        if (path == NULL)
            continue;
        *path++ = 0;
        controllers++;
        if (*controllers == 0)
            limit_by_path(m, mounted, "", path);
        if (has_word(controllers, "cpu"))
            limit_by_path(m, mounted, "cpu", path);
        if (has_word(controllers, "memory"))
            limit_by_path(m, mounted, "memory", path);
    }
    free(line);
    if (f)
        fclose(f);
}

struct machine machine_of_process(void)
{
    cpu_set_t set;
    long cores = sched_getaffinity(0, sizeof set, &set) == 0
                     ? CPU_COUNT(&set)
                     : sysconf(_SC_NPROCESSORS_ONLN); /* more than the set has room for */
    struct machine m = {.cores = cores > 0 ? (uint32_t)cores : 1,
                        .memory_bytes =
                            (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE)};
    machine_limit(&m, "/sys/fs/cgroup", "/proc/self/cgroup");
    return m;
}

uint64_t machine_disk_bytes(const char *directory)
{
    char path[PATH_MAX];
    struct statvfs v;
    if (snprintf(path, sizeof path, "%s", directory) >= (int)sizeof path)
        return UINT64_MAX;
    while (statvfs(path, &v) != 0) {
        char *slash = strrchr(path, '/');
        if (errno != ENOENT || !strcmp(path, "/") || !strcmp(path, "."))
            return UINT64_MAX;
        if (slash == NULL)
            memcpy(path, ".", 2);
        else
            slash[slash == path] = 0;
    }
    return v.f_blocks ? (uint64_t)v.f_blocks * v.f_frsize : UINT64_MAX;
}

uint32_t machine_maps_max(void)
{
    enum { LINUX_DEFAULT = 65530 };
    unsigned long long numbers[2];
    return read_numbers("/proc/sys/vm", "max_map_count", numbers) ? (uint32_t)numbers[0]
                                                                  : LINUX_DEFAULT;
}
