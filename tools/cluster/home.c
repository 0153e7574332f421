/* Directories and files: see home.h. */
#include "tools/cluster/home.h"

#include "cql/tls/node_key.h"
#include "tools/cluster/state.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

enum { STATE_BYTES_MAX = 1 << 20 };

static err_t io_fail(struct fail *fail, const char *what, const char *path)
{
    return fail_set(fail, errno == ENOENT ? ERR_NOT_FOUND : ERR_IO, "cannot %s %s: %s", what, path,
                    strerror(errno));
}

/* --- Files ------------------------------------------------------------------------------------ */

err_t home_read(const char *path, size_t bytes_max, struct arena *a, struct bytes *out,
                struct fail *fail)
{
    struct stat s;
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &s) != 0) {
        err_t err = io_fail(fail, "read", path);
        if (fd >= 0)
            close(fd);
        return err;
    }
    size_t size = (size_t)s.st_size, n = size < bytes_max ? size : bytes_max, at = 0;
    uint8_t *p = arena_alloc(a, n);
    for (ssize_t got; at < n && (got = pread(fd, p + at, n - at, (off_t)(size - n + at))) > 0;)
        at += (size_t)got;
    close(fd);
    *out = bytes_of(p, at);
    return OK;
}

static err_t write_file(const char *path, struct bytes text, mode_t mode, struct fail *fail)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, mode);
    if (fd < 0)
        return io_fail(fail, "write", path);
    ssize_t n = write(fd, text.p, text.n);
    if (n == (ssize_t)text.n)
        errno = 0;
    else if (n >= 0)
        errno = ENOSPC;
    if (close(fd) != 0 || errno)
        return io_fail(fail, "write", path);
    return OK;
}

/* With all directories above it. */
static err_t make_directories(const char *path, struct arena *a, struct fail *fail)
{
    char *p = arena_cstr(a, bytes_str(path));
    for (char *slash = p + 1; (slash = strchr(slash, '/')); slash++) {
        *slash = 0;
        if (mkdir(p, 0755) != 0 && errno != EEXIST)
            return io_fail(fail, "make", p);
        *slash = '/';
    }
    if (mkdir(p, 0755) != 0 && errno != EEXIST)
        return io_fail(fail, "make", p);
    return OK;
}

static int delete_entry(const char *path, const struct stat *s, int type, struct FTW *where)
{
    (void)s;
    (void)type;
    (void)where;
    return remove(path) == 0 || errno == ENOENT ? 0 : -1;
}

static err_t delete_tree(const char *path, struct fail *fail)
{
    if (nftw(path, delete_entry, 16, FTW_DEPTH | FTW_PHYS | FTW_MOUNT) != 0 && errno != ENOENT)
        return io_fail(fail, "delete", path);
    return OK;
}

/* --- Finding ---------------------------------------------------------------------------------- */

static err_t names_root(struct arena *a, const char **out, struct fail *fail)
{
    const char *state = getenv("XDG_STATE_HOME"), *user = getenv("HOME");
    if (state && state[0] == '/')
        *out = arena_cstr(a, arena_printf(a, "%s/helenus/clusters", state));
    else if (user && user[0] == '/')
        *out = arena_cstr(a, arena_printf(a, "%s/.local/state/helenus/clusters", user));
    else
        return fail_set(fail, ERR_CONFIG, "HOME is not set: specify --directory");
    return OK;
}

err_t home_of_name(const char *name, struct arena *a, const char **out, struct fail *fail)
{
    const char *root;
    TRY(names_root(a, &root, fail));
    *out = arena_cstr(a, arena_printf(a, "%s/%s", root, name));
    return OK;
}

static int compare_names(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

err_t home_names(struct arena *a, const char ***out, size_t *count, struct fail *fail)
{
    const char *root;
    enum { NAMES_MAX = 1000 };
    *count = 0;
    *out = arena_array(a, const char *, NAMES_MAX);
    TRY(names_root(a, &root, fail));
    DIR *d = opendir(root);
    if (!d)
        return OK;
    for (struct dirent *e; *count < NAMES_MAX && (e = readdir(d));) {
        const char *path = arena_cstr(a, arena_printf(a, "%s/%s/cluster.json", root, e->d_name));
        if (e->d_name[0] != '.' && access(path, F_OK) == 0)
            (*out)[(*count)++] = arena_cstr(a, bytes_str(e->d_name));
    }
    closedir(d);
    qsort(*out, *count, sizeof **out, compare_names);
    return OK;
}

static struct bytes joined(const char **names, size_t count, struct arena *a)
{
    struct buf b = buf_in(a);
    for (size_t i = 0; i < count; i++)
        buf_printf(&b, "%s%s", i ? ", " : "", names[i]);
    return buf_bytes(&b);
}

static err_t no_such_name(const char *name, const char **names, size_t count, struct arena *a,
                          struct fail *fail)
{
    const char *nearest = plan_nearest(name, names, count);
    if (!count)
        return fail_set(fail, ERR_NOT_FOUND,
                        "there is no cluster %s: create it with helenus-cluster create --name %s "
                        "--dc NAME:NODES",
                        name, name);
    if (nearest)
        return fail_set(fail, ERR_NOT_FOUND, "there is no cluster %s; did you mean %s?", name,
                        nearest);
    return fail_set(fail, ERR_NOT_FOUND, "there is no cluster %s; existing clusters: %s", name,
                    arena_cstr(a, joined(names, count, a)));
}

static err_t find_name(const char *name, struct arena *a, struct home *out, struct fail *fail)
{
    const char **names;
    size_t count;
    TRY(home_names(a, &names, &count, fail));
    if (!name && !count)
        return fail_set(
            fail, ERR_NOT_FOUND,
            "there is no cluster yet: create one with helenus-cluster create --dc NAME:NODES");
    if (!name && count > 1)
        return fail_set(fail, ERR_NOT_FOUND,
                        "there are several clusters: specify --name with one of %s",
                        arena_cstr(a, joined(names, count, a)));
    if (!name)
        name = names[0];
    bool found = false;
    for (size_t i = 0; i < count; i++)
        found = found || strcmp(names[i], name) == 0;
    if (!found)
        return no_such_name(name, names, count, a, fail);
    out->named = true;
    return home_of_name(name, a, &out->directory, fail);
}

err_t home_open(const char *name, const char *directory, struct arena *a, struct home *out,
                struct fail *fail)
{
    *out = (struct home){.lock_fd = -1};
    if (directory) {
        char *real = realpath(directory, NULL);
        if (!real)
            return fail_set(fail, ERR_NOT_FOUND, "there is no cluster in %s: %s", directory,
                            strerror(errno));
        out->directory = arena_cstr(a, bytes_str(real));
        free(real);
    } else {
        TRY(find_name(name, a, out, fail));
    }
    return home_look(out, a, fail);
}

err_t home_look(struct home *h, struct arena *a, struct fail *fail)
{
    const char *path = arena_cstr(a, arena_printf(a, "%s/cluster.json", h->directory));
    struct bytes text;
    err_t err = home_read(path, STATE_BYTES_MAX, a, &text, fail);
    if (err == ERR_NOT_FOUND)
        return fail_set(fail, err, "there is no cluster in %s: it has no cluster.json",
                        h->directory);
    TRY(err);
    err = state_decode(text, a, &h->plan, fail);
    if (err != OK)
        return fail_set(fail, err, "%s: %.*s", path, BYTES_FMT(fail->message));
    return OK;
}

/* --- Making, locking, removing ---------------------------------------------------------------- */

const char *home_path(const struct home *h, uint32_t node, const char *file, struct arena *a)
{
    return arena_cstr(a,
                      arena_printf(a, "%s/%s/%s", h->directory, h->plan.nodes[node].address, file));
}

void home_process(const struct home *h, uint32_t node, struct arena *a, struct process_id *out)
{
    struct bytes text;
    struct fail ignored = {.arena = a};
    *out = (struct process_id){0};
    if (home_read(home_path(h, node, "process", a), 128, a, &text, &ignored) != OK ||
        process_parse(text, out) != OK)
        *out = (struct process_id){0};
}

err_t home_lock(struct home *h, struct arena *a, struct fail *fail)
{
    const char *path = arena_cstr(a, arena_printf(a, "%s/lock", h->directory));
    h->lock_fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0644);
    int locked = -1;
    while (h->lock_fd >= 0 && (locked = flock(h->lock_fd, LOCK_EX)) != 0 && errno == EINTR)
        ;
    return locked == 0 ? OK : io_fail(fail, "lock", path);
}

void home_close(struct home *h)
{
    if (h->lock_fd >= 0)
        close(h->lock_fd);
    h->lock_fd = -1;
}

static bool is_empty(const char *directory)
{
    DIR *d = opendir(directory);
    if (!d)
        return errno == ENOENT;
    bool empty = true;
    for (struct dirent *e; empty && (e = readdir(d));)
        empty = strcmp(e->d_name, ".") == 0 || strcmp(e->d_name, "..") == 0;
    closedir(d);
    return empty;
}

/* In place of the one before, whole or not at all. */
static err_t write_plan(const struct home *h, struct arena *a, struct fail *fail)
{
    const char *path = arena_cstr(a, arena_printf(a, "%s/cluster.json", h->directory));
    const char *fresh = arena_cstr(a, arena_printf(a, "%s/cluster.json.new", h->directory));
    struct buf text = buf_in(a);
    TRY(state_encode(&h->plan, &text, fail));
    TRY(write_file(fresh, buf_bytes(&text), 0644, fail));
    return rename(fresh, path) == 0 ? OK : io_fail(fail, "write", path);
}

err_t home_make(struct home *h, const struct plan_wish *w, struct arena *a, struct fail *fail)
{
    const char *json = arena_cstr(a, arena_printf(a, "%s/cluster.json", h->directory));
    if (access(json, F_OK) == 0)
        return fail_set(
            fail, ERR_ALREADY_EXISTS,
            "cluster %s exists already (%s): start it, remove it, or choose another --name",
            h->plan.name, h->directory);
    if (!is_empty(h->directory))
        return fail_set(fail, ERR_ALREADY_EXISTS, "%s is not empty", h->directory);
    TRY(make_directories(h->directory, a, fail));
    TRY(home_lock(h, a, fail));
    if (access(json, F_OK) == 0)
        return fail_set(fail, ERR_ALREADY_EXISTS, "another helenus-cluster has just created %s",
                        h->directory);
    long processors = sysconf(_SC_NPROCESSORS_ONLN);
    struct buf text = {0};
    err_t err = OK;
    for (uint32_t i = 0; err == OK && i < h->plan.nodes_count; i++) {
        const char *data = home_path(h, i, "data", a);
        text.n = 0;
        plan_put_yaml(&h->plan, w, i, data, processors > 0 ? (uint32_t)processors : 1, &text);
        err = make_directories(data, a, fail);
        if (err == OK)
            err = write_file(home_path(h, i, "helenus.yaml", a), buf_bytes(&text), 0644, fail);
    }
    buf_free(&text);
    return err == OK ? write_plan(h, a, fail) : err;
}

/* The node of the same datacenter, or any, that is not new: its options are the cluster's. */
static uint32_t model_for(const struct plan *p, const bool *added, uint32_t node)
{
    uint32_t any = node;
    for (uint32_t i = p->nodes_count; i-- > 0;) {
        if (added[i])
            continue;
        any = i;
        if (strcmp(p->nodes[i].dc, p->nodes[node].dc) == 0)
            return i;
    }
    return any;
}

err_t home_grow(struct home *h, const struct plan *plan, const bool *added, struct arena *a,
                struct fail *fail)
{
    h->plan = *plan;
    for (uint32_t i = 0; i < plan->nodes_count; i++) {
        struct buf text = buf_in(a), seeded = buf_in(a);
        struct bytes other;
        if (!added[i])
            continue;
        const char *data = home_path(h, i, "data", a);
        TRY(home_read(home_path(h, model_for(plan, added, i), "helenus.yaml", a), STATE_BYTES_MAX,
                      a, &other, fail));
        plan_put_yaml_like(other, &plan->nodes[i], data, &text);
        plan_put_with_seeds(buf_bytes(&text), plan, added, &seeded);
        TRY(make_directories(data, a, fail));
        TRY(write_file(home_path(h, i, "helenus.yaml", a), buf_bytes(&seeded), 0644, fail));
    }
    return write_plan(h, a, fail);
}

err_t home_shrink(struct home *h, uint32_t node, struct arena *a, struct fail *fail)
{
    const char *path =
        arena_cstr(a, arena_printf(a, "%s/%s", h->directory, h->plan.nodes[node].address));
    plan_take_out(&h->plan, node);
    TRY(write_plan(h, a, fail));
    return delete_tree(path, fail);
}

/* What one of the nodes has; else a new one. */
static err_t find_key(const struct home *h, struct arena *a, struct bytes *out, struct fail *fail)
{
    for (uint32_t i = 0; i < h->plan.nodes_count; i++) {
        err_t err =
            home_read(home_path(h, i, "data/internode.key", a), STATE_BYTES_MAX, a, out, fail);
        if (err != ERR_NOT_FOUND)
            return err;
    }
    struct buf text = buf_in(a);
    if (node_key_draw(&text) != OK)
        return fail_set(fail, ERR_SERVER, "OpenSSL cannot generate the internode key");
    *out = buf_bytes(&text);
    /* Otherwise the nodes would take the key for that of an earlier cluster. */
    for (uint32_t i = 0; i < h->plan.nodes_count; i++)
        TRY(write_file(home_path(h, i, "data/create-cluster", a), bytes_str(""), 0600, fail));
    return OK;
}

err_t home_share_key(const struct home *h, struct arena *a, struct fail *fail)
{
    struct bytes key;
    for (uint32_t i = 0; i < h->plan.nodes_count; i++)
        TRY(make_directories(home_path(h, i, "data", a), a, fail));
    TRY(find_key(h, a, &key, fail));
    for (uint32_t i = 0; i < h->plan.nodes_count; i++) {
        const char *path = home_path(h, i, "data/internode.key", a);
        if (access(path, F_OK) != 0)
            TRY(write_file(path, key, 0600, fail));
    }
    return OK;
}

err_t home_remove(struct home *h, struct arena *a, struct fail *fail)
{
    for (uint32_t i = 0; i < h->plan.nodes_count; i++) {
        const char *address = h->plan.nodes[i].address;
        TRY(delete_tree(arena_cstr(a, arena_printf(a, "%s/%s", h->directory, address)), fail));
    }
    TRY(delete_tree(arena_cstr(a, arena_printf(a, "%s/cluster.json", h->directory)), fail));
    TRY(delete_tree(arena_cstr(a, arena_printf(a, "%s/lock", h->directory)), fail));
    if (rmdir(h->directory) != 0 && errno != ENOENT && errno != ENOTEMPTY && errno != EEXIST)
        return io_fail(fail, "delete", h->directory);
    return OK;
}

err_t home_renew(struct home *h, uint32_t node, struct arena *a, const char **aside,
                 struct fail *fail)
{
    static const char option[] = "replace_address_first_boot";
    const char *data = home_path(h, node, "data", a), *yaml = home_path(h, node, "helenus.yaml", a);
    const char *place;
    struct bytes text;
    struct buf b = buf_in(a);
    *aside = home_path(h, node, "data.replaced", a);
    TRY(home_read(yaml, STATE_BYTES_MAX, a, &text, fail));
    TRY(make_directories(*aside, a, fail));
    /* Of a node whose replacement did not get as far, each has its place. */
    unsigned number = 0;
    do
        place = arena_cstr(a, arena_printf(a, "%s/%u", *aside, ++number));
    while (access(place, F_OK) == 0);
    if (rename(data, place) != 0 && errno != ENOENT)
        return io_fail(fail, "move", data);
    TRY(make_directories(data, a, fail));
    bool itself[PLAN_NODES_MAX] = {0};
    itself[node] = true;
    plan_put_with_seeds(text, &h->plan, itself, &b);
    if (strstr(arena_cstr(a, text), option) == NULL)
        buf_printf(&b, "%s%s: %s\n", text.n && text.p[text.n - 1] != '\n' ? "\n" : "", option,
                   h->plan.nodes[node].address);
    return write_file(yaml, buf_bytes(&b), 0644, fail);
}

err_t home_delete(const char *aside, struct fail *fail)
{
    return delete_tree(aside, fail);
}
