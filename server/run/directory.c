/* The data directory: see directory.h. */
#include "server/run/directory.h"

#include "server/os/checked_text.h"
#include "server/os/log.h"
#include "server/os/whole_file.h"
#include "storage/log/commitlog.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

enum { FORMAT_BYTES_MAX = 4096 };
static const char format_name[] = "format", copy_name[] = "format.copy";

static const char *path_of(const struct directory *d, const char *name, struct arena *a)
{
    return arena_cstr(a, arena_printf(a, "%s/%s", d->path, name));
}

static err_t io(struct fail *fail, const char *what, const char *path)
{
    return fail_set(fail, ERR_CONFIG, "cannot %s %s: %s", what, path, strerror(errno));
}

static err_t make_dir(const char *path, struct fail *fail)
{
    if (mkdir(path, 0750) == 0 || errno == EEXIST)
        return OK;
    return io(fail, "make directory", path);
}

/* Makes missing parents too, as mkdir -p. */
static err_t make_dirs(const char *path, struct fail *fail)
{
    char *copy = arena_cstr(fail->arena, bytes_str(path));
    for (char *p = copy + 1; *p; p++) {
        if (*p != '/')
            continue;
        *p = 0;
        TRY(make_dir(copy, fail));
        *p = '/';
    }
    return make_dir(copy, fail);
}

static err_t lock(struct directory *d, struct fail *fail)
{
    const char *path = path_of(d, "lock", fail->arena);
    d->lock_fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0640);
    if (d->lock_fd < 0)
        return io(fail, "open", path);
    if (flock(d->lock_fd, LOCK_EX | LOCK_NB) == 0)
        return OK;
    if (errno == EWOULDBLOCK)
        return fail_set(fail, ERR_CONFIG, "directory %s is in use by another process", d->path);
    return io(fail, "lock", path);
}

/* --- What is there ---------------------------------------------------------------------------- */

/* True if the name of an entry is the prefix and a digit, and whatever follows. */
static bool has_numbered(const char *path, const char *prefix)
{
    DIR *dir = opendir(path);
    size_t n = strlen(prefix);
    bool found = false;
    for (const struct dirent *e; dir && !found && (e = readdir(dir));)
        found = strncmp(e->d_name, prefix, n) == 0 && e->d_name[n] >= '0' && e->d_name[n] <= '9';
    if (dir)
        closedir(dir);
    return found;
}

/* A file that cannot be looked at is not missing: opening it will say what is wrong. */
static bool is_absent(const char *path)
{
    return access(path, F_OK) != 0 && errno == ENOENT;
}

bool directory_lacks_file(const struct directory *d, const char *name, struct arena *a)
{
    struct stat st;
    return stat(path_of(d, name, a), &st) == 0 ? st.st_size == 0 : errno == ENOENT;
}

struct directory_content directory_content(const struct directory *d, struct arena *a)
{
    const char *log = path_of(d, "commitlog", a), *shards = path_of(d, "shards", a);
    bool has_segments = has_numbered(log, "commitlog-");
    return (struct directory_content){
        .has_log_directory = !is_absent(log),
        .has_log =
            has_segments || !is_absent(path_of(d, "commitlog/" COMMITLOG_CHECKPOINT_NAME, a)),
        .has_segments = has_segments,
        .has_shards = has_numbered(shards, "") || (access(shards, R_OK) != 0 && errno != ENOENT),
        .has_node = !directory_lacks_file(d, "node/data.mdb", a)};
}

err_t directory_make_subdirs(const struct directory *d, struct fail *fail)
{
    TRY(make_dir(path_of(d, "commitlog", fail->arena), fail));
    return make_dir(path_of(d, "shards", fail->arena), fail);
}

/* --- The format file -------------------------------------------------------------------------- */

struct format {
    enum { FORMAT_MISSING, FORMAT_DAMAGED, FORMAT_UNCHECKED, FORMAT_CHECKED } state;
    unsigned version, shards, ignore_msb;
};

static struct bytes text_of(struct format f, struct arena *a)
{
    return arena_printf(a, "helenus version %u\nshards %u\nignore_msb %u\n", f.version, f.shards,
                        f.ignore_msb);
}

static err_t write_format(const struct directory *d, const char *name, struct fail *fail)
{
    struct arena *a = fail->arena;
    struct format f = {.version = d->version, .shards = d->shards, .ignore_msb = d->ignore_msb};
    return whole_file_write(&(struct whole_file){.path = path_of(d, name, a), .mode = 0640},
                            checked_text_of(text_of(f, a), a), fail);
}

/* Another version may have other lines. Its number is believed unless a checksum contradicts. */
static bool is_of_other_version(struct bytes file, unsigned version, struct arena *a)
{
    return (version < DIRECTORY_VERSION_FIRST || version > DIRECTORY_VERSION_LAST) &&
           (checked_text_is_valid(file, a) || !strstr((const char *)file.p, "crc32c"));
}

static err_t read_format(const struct directory *d, const char *name, struct format *out,
                         struct fail *fail)
{
    struct arena *a = fail->arena;
    struct buf file = buf_in(a);
    const char *path = path_of(d, name, a);
    err_t err = whole_file_read(path, FORMAT_BYTES_MAX, &file);
    *out = (struct format){.state = err == ERR_NOT_FOUND ? FORMAT_MISSING : FORMAT_DAMAGED};
    if (err == ERR_NOT_FOUND && errno != ENOENT)
        return io(fail, "read", path);
    if (err != OK)
        return OK;
    int n = sscanf((const char *)file.p, "helenus version %u\nshards %u\nignore_msb %u\n",
                   &out->version, &out->shards, &out->ignore_msb);
    if (n >= 1 && is_of_other_version(buf_bytes(&file), out->version, a))
        return fail_set(fail, ERR_CONFIG,
                        "directory %s has format version %u; this program reads versions %d to %d",
                        d->path, out->version, DIRECTORY_VERSION_FIRST, DIRECTORY_VERSION_LAST);
    enum checked_text text = checked_text_compare(buf_bytes(&file), text_of(*out, a), a);
    if (text != TEXT_DAMAGED && out->shards >= 1 && out->shards <= 4096 && out->ignore_msb <= 32)
        out->state = text == TEXT_CHECKED ? FORMAT_CHECKED : FORMAT_UNCHECKED;
    return OK;
}

static err_t make_format(struct directory *d, struct fail *fail)
{
    d->fresh = d->has_checksum = true;
    d->version = DIRECTORY_VERSION_FIRST;
    TRY(directory_make_subdirs(d, fail)); /* they are synced with the file's name */
    return write_format(d, format_name, fail);
}

static bool is_empty(const struct directory *d, struct arena *a)
{
    struct directory_content c = directory_content(d, a);
    return !c.has_segments && !c.has_shards && !c.has_node;
}

/* Reads the format file, or its copy if it is lost; in a new directory it is made. */
static err_t load_format(struct directory *d, struct fail *fail)
{
    struct format f, copy;
    const char *path = path_of(d, format_name, fail->arena);
    TRY(read_format(d, format_name, &f, fail));
    TRY(read_format(d, copy_name, &copy, fail));
    if (f.state == FORMAT_MISSING && is_empty(d, fail->arena) && copy.state == FORMAT_MISSING)
        return make_format(d, fail);
    /* Only the version ever changes, also when an older program writes the file. */
    bool agrees = f.shards == copy.shards && f.ignore_msb == copy.ignore_msb;
    if (f.state == FORMAT_UNCHECKED && copy.state == FORMAT_CHECKED && !agrees)
        f.state = FORMAT_DAMAGED;
    bool is_lost = f.state == FORMAT_MISSING || f.state == FORMAT_DAMAGED;
    const char *what = f.state == FORMAT_MISSING ? "missing" : "damaged";
    if (is_lost && copy.state != FORMAT_CHECKED)
        return fail_set(fail, ERR_CONFIG,
                        "%s is %s, or this is not a Helenus data directory: restore that file from "
                        "a copy of this directory, or empty the directory and replace the node "
                        "(replace_address_first_boot)",
                        path, what);
    d->is_complete = copy.state != FORMAT_MISSING;
    d->format_is_current = f.state == FORMAT_CHECKED && copy.state == FORMAT_CHECKED && agrees &&
                           f.version == copy.version;
    if (is_lost) {
        log_warn("start", "%s is %s: restoring it from %s", path, what, copy_name);
        f = copy;
    }
    d->has_checksum = f.state == FORMAT_CHECKED;
    d->version = f.version;
    d->shards = f.shards;
    d->ignore_msb = f.ignore_msb;
    return is_lost ? write_format(d, format_name, fail) : OK;
}

err_t directory_keep_features(const char *path, uint32_t features, struct fail *fail)
{
    struct directory d = {.path = path, .lock_fd = -1};
    TRY(load_format(&d, fail));
    if (d.version > features)
        return OK;
    d.version = 1 + features;
    TRY(write_format(&d, format_name, fail));
    return d.is_complete ? write_format(&d, copy_name, fail) : OK;
}

/* --- Open and close --------------------------------------------------------------------------- */

err_t directory_open(const char *path, uint32_t shards, uint32_t ignore_msb, struct directory *out,
                     struct fail *fail)
{
    *out =
        (struct directory){.path = path, .lock_fd = -1, .shards = shards, .ignore_msb = ignore_msb};
    TRY(make_dirs(path, fail));
    TRY(lock(out, fail));
    TRY(load_format(out, fail));
    return out->fresh ? OK : whole_file_sync_directory(path, fail);
}

/* Calls `each` for every shard's file. */
static err_t with_shard_files(const struct directory *d, int (*each)(int fd), struct fail *fail)
{
    for (uint32_t i = 0; i < d->shards; i++) {
        const char *path = arena_cstr(
            fail->arena, arena_printf(fail->arena, "%s/shards/%03u/data.mdb", d->path, i));
        int fd = open(path, O_RDONLY | O_CLOEXEC);
        err_t err = fd >= 0 && each(fd) == 0 ? OK : io(fail, "sync", path);
        if (fd >= 0)
            close(fd);
        TRY(err);
    }
    return OK;
}

/* So that the syncs share one commit of the file system's journal. It is only a hint. */
static int begin_writing(int fd)
{
    (void)sync_file_range(fd, 0, 0, SYNC_FILE_RANGE_WRITE);
    return 0;
}

/* A new shard's file is made without a sync. Were a power loss to take it back, it would count as
 * lost. */
static err_t sync_new_files(const struct directory *d, struct fail *fail)
{
    struct arena *a = fail->arena;
    TRY(with_shard_files(d, begin_writing, fail));
    TRY(with_shard_files(d, fdatasync, fail));
    for (uint32_t i = 0; i < d->shards; i++)
        TRY(whole_file_sync_directory(arena_cstr(a, arena_printf(a, "%s/shards/%03u", d->path, i)),
                                      fail));
    TRY(whole_file_sync_directory(path_of(d, "shards", a), fail));
    return whole_file_sync_directory(path_of(d, "node", a), fail);
}

err_t directory_complete(const struct directory *opened, struct fail *fail)
{
    struct directory d = *opened;
    if (d.format_is_current)
        return OK;
    TRY(load_format(&d, fail)); /* the version may have changed meanwhile */
    if (!d.is_complete)
        TRY(sync_new_files(&d, fail));
    if (!d.has_checksum)
        TRY(write_format(&d, format_name, fail));
    return write_format(&d, copy_name, fail);
}

void directory_close(struct directory *d)
{
    if (d->lock_fd >= 0)
        close(d->lock_fd);
}
