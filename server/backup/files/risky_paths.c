/* See risky_paths.h. */
#include "server/backup/files/risky_paths.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

/* Resolves the longest part of the path that exists. */
static bool resolve(const char *path, char real[PATH_MAX])
{
    char rest[PATH_MAX];
    snprintf(rest, sizeof rest, "%s", path);
    while (realpath(rest, real) == NULL) {
        char *slash = strrchr(rest, '/');
        if (slash == NULL)
            return false;
        *slash = 0;
    }
    return true;
}

static bool is_below(const char *path, const char *point)
{
    size_t n = strlen(point);
    return strncmp(path, point, n) == 0 && (n == 1 || path[n] == '/' || path[n] == 0);
}

bool path_is_inside(const char *path, const char *directory)
{
    char real[PATH_MAX], top[PATH_MAX];
    struct stat of_real, of_top;
    return resolve(path, real) && realpath(directory, top) && is_below(real, top) &&
           stat(real, &of_real) == 0 && stat(top, &of_top) == 0 && of_real.st_dev == of_top.st_dev;
}

/* Such a directory is a bind mount of .../systemd-private-<id>/tmp. A line of mountinfo begins: id,
 * parent, device, root, mount point. See proc(5). */
bool path_is_in_private_tmp(const char *path)
{
    char real[PATH_MAX], *line = NULL;
    size_t cap = 0, longest = 0;
    bool is_private = false;
    FILE *f = resolve(path, real) ? fopen("/proc/self/mountinfo", "re") : NULL;
    while (f && getline(&line, &cap, f) > 0) {
        char *rest = line, *fields[5];
        for (size_t i = 0; i < 5; i++)
            fields[i] = strsep(&rest, " ");
        if (fields[4] == NULL || !is_below(real, fields[4]) || strlen(fields[4]) < longest)
            continue;
        longest = strlen(fields[4]);
        is_private = strstr(fields[3], "/systemd-private-") != NULL;
    }
    free(line);
    if (f)
        fclose(f);
    return is_private;
}
