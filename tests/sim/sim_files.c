/* Keeps the real file system out of a history. Paths appear in messages between nodes, so the run's
 * directory becomes the working directory, and nodes never see its name. File systems list a
 * directory in different orders, so its entries are sorted. */
#include "tests/sim/sim.h"
#include "tests/unit/storage/remove_directory.h"
#include "tests/wrap.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* --- The run's directory ---------------------------------------------------------------------- */

static int former_directory = -1;

static void name_directory(pid_t pid, char path[PATH_MAX])
{
    const char *parent = getenv("HELENUS_SIM_DIRECTORY");
    if (parent == NULL)
        parent = access("/dev/shm", W_OK) == 0 ? "/dev/shm" : "/tmp";
    snprintf(path, PATH_MAX, "%s/helenus-sim-%d", parent, pid);
}

void sim_files_remove(pid_t pid)
{
    char path[PATH_MAX];
    name_directory(pid, path);
    remove_directory(path);
}

void sim_files_begin(void)
{
    char path[PATH_MAX];
    name_directory(getpid(), path);
    remove_directory(path);
    former_directory = open(".", O_PATH | O_CLOEXEC);
    if (former_directory < 0 || mkdir(path, 0700) != 0 || chdir(path) != 0) {
        perror(path);
        exit(2);
    }
}

void sim_files_end(void)
{
    ensure(fchdir(former_directory) == 0);
    close(former_directory);
    sim_files_remove(getpid());
}

/* --- The order of entries --------------------------------------------------------------------- */

/* A directory that is being read. */
static struct listing {
    struct listing *next;
    DIR *directory;
    struct dirent **entries;
    int count, at;
} *listings;

static struct listing **find_listing(const DIR *d)
{
    struct listing **l = &listings;
    while (*l && (*l)->directory != d)
        l = &(*l)->next;
    return l;
}

WRAPS(readdir);
struct dirent *__wrap_readdir(DIR *d)
{
    struct listing **l = find_listing(d);
    if (*l == NULL) {
        int error = errno; /* callers tell the end from a failure by it */
        struct dirent **entries;
        int count = scandirat(dirfd(d), ".", &entries, NULL, alphasort);
        if (count < 0)
            return NULL;
        errno = error;
        *l = xmalloc(sizeof **l);
        **l = (struct listing){.directory = d, .entries = entries, .count = count};
    }
    return (*l)->at < (*l)->count ? (*l)->entries[(*l)->at++] : NULL;
}

WRAPS(closedir);
int __wrap_closedir(DIR *d)
{
    struct listing **at = find_listing(d), *l = *at;
    if (l) {
        *at = l->next;
        for (int i = 0; i < l->count; i++)
            free(l->entries[i]);
        free(l->entries);
        free(l);
    }
    return __real_closedir(d);
}
