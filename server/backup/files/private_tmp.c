/* See private_tmp.h. Such a directory is a bind mount of .../systemd-private-<id>/tmp. */
#include "server/backup/files/private_tmp.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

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

/* A line of mountinfo begins: id, parent, device, root, mount point. See proc(5). */
bool private_tmp_holds(const char *path)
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
