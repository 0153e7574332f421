/* See files.h. */
#include "cql/sstable/files.h"

#include "cql/base/list.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

static struct bytes name_of(const char *path)
{
    const char *slash = strrchr(path, '/');
    return bytes_str(slash ? slash + 1 : path);
}

/* What the paths of all its files begin with. */
static err_t find_stem(const char *path, struct bytes *out, struct fail *fail)
{
    if (!sstable_is_named(name_of(path)))
        return fail_set(fail, ERR_INVALID, "it is not the Data.db of an SSTable");
    *out = bytes_of(path, strlen(path) - strlen(component_names[COMPONENT_DATA]));
    return OK;
}

static err_t read_at(const struct components *files, enum component which, uint64_t at, size_t n,
                     uint8_t *to, struct fail *fail)
{
    const struct sstable_files *f = container_of(files, struct sstable_files, components);
    for (size_t done = 0; done < n;) {
        ssize_t got = pread(f->fds[which], to + done, n - done, (off_t)(at + done));
        if (got > 0)
            done += (size_t)got;
        else if (got == 0 || errno != EINTR)
            return fail_set(fail, ERR_IO, "%s cannot be read: %s", component_names[which],
                            got ? strerror(errno) : "it has become shorter");
    }
    return OK;
}

/* A file that is not there is no error yet. A named pipe is not waited for. */
static err_t open_one(struct sstable_files *f, struct bytes stem, enum component which,
                      struct fail *fail)
{
    const char *name = component_names[which];
    struct bytes path = arena_printf(fail->arena, "%.*s%s", BYTES_FMT(stem), name);
    struct stat s;
    f->fds[which] = open((const char *)path.p, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (f->fds[which] < 0 && errno == ENOENT)
        return OK;
    if (f->fds[which] < 0 || fstat(f->fds[which], &s) != 0)
        return fail_set(fail, ERR_IO, "%s cannot be read: %s", name, strerror(errno));
    f->components.bytes[which] = s.st_size;
    return S_ISREG(s.st_mode) ? OK : fail_set(fail, ERR_IO, "%s is no file", name);
}

err_t sstable_files_open(const char *path, struct sstable_options o, struct sstable_files *out,
                         struct fail *fail)
{
    struct bytes stem = BYTES_NULL;
    *out = (struct sstable_files){.components.read = read_at};
    for (int i = 0; i < COMPONENTS; i++)
        out->components.bytes[i] = out->fds[i] = -1;
    TRY(find_stem(path, &stem, fail));
    for (int i = 0; i < COMPONENTS; i++)
        TRY(open_one(out, stem, (enum component)i, fail));
    o.name = name_of(path);
    return sstable_open(&out->components, &o, &out->reader, fail);
}

void sstable_files_close(struct sstable_files *f)
{
    sstable_close(&f->reader);
    for (int i = 0; i < COMPONENTS; i++)
        if (f->fds[i] >= 0)
            close(f->fds[i]);
}

int64_t sstable_files_oldest_us(const char *path, struct arena *a)
{
    struct sstable_files f;
    err_t err =
        sstable_files_open(path, (struct sstable_options){0}, &f, &(struct fail){.arena = a});
    int64_t oldest_us = err == OK ? f.reader.layout.least_timestamp : INT64_MAX;
    sstable_files_close(&f);
    return oldest_us;
}

static int compare_names(const void *a, const void *b)
{
    return strverscmp(*(const char *const *)a, *(const char *const *)b);
}

err_t sstable_files_list(const char *directory, struct arena *a, const char ***out, size_t *count,
                         struct fail *fail)
{
    struct buf names = buf_in(a);
    DIR *d = opendir(directory);
    int error = d ? 0 : errno;
    while (d) {
        errno = 0;
        const struct dirent *e = readdir(d);
        if (e == NULL) {
            error = errno;
            closedir(d);
            break;
        }
        const char *name = arena_cstr(a, bytes_str(e->d_name));
        if (*name != '.')
            buf_put(&names, &name, sizeof name);
    }
    *out = (void *)names.p;
    *count = names.n / sizeof **out;
    if (error)
        return fail_set(fail, error == ENOENT ? ERR_NOT_FOUND : ERR_IO, "%s cannot be read: %s",
                        directory, strerror(error));
    if (*count)
        qsort(*out, *count, sizeof **out, compare_names);
    return OK;
}

err_t sstable_files_remove(const char *path, struct fail *fail)
{
    struct arena *a = fail->arena;
    struct bytes stem = BYTES_NULL;
    const char **names;
    size_t count;
    TRY(find_stem(path, &stem, fail));
    const char *directory = arena_cstr(a, bytes_of(path, strlen(path) - name_of(path).n));
    TRY(sstable_files_list(*directory ? directory : ".", a, &names, &count, fail));
    int failed = unlink(path);
    for (size_t i = 0; i < count && (failed == 0 || errno == ENOENT); i++) {
        struct bytes other = arena_printf(a, "%s%s", directory, names[i]);
        failed = bytes_starts_with(other, stem) ? unlink((const char *)other.p) : 0;
    }
    return failed == 0 || errno == ENOENT
               ? OK
               : fail_set(fail, ERR_IO, "it cannot be removed: %s", strerror(errno));
}
