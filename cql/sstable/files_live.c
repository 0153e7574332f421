/* The SSTables that transaction logs leave live: see files_live.h. */
#include "cql/sstable/files_live.h"

#include "cql/base/map.h"
#include "cql/sstable/files.h"
#include "cql/sstable/txn_log.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { LOG_BYTES_MAX = 16 << 20 };

/* The files of one SSTable in one directory. */
struct group {
    struct bytes stem_path; /* "<directory>/nb-1-big-" */
    size_t directory;
    struct buf paths;     /* const char * */
    const char *data;     /* the path of Data.db, or NULL */
    const char *disowner; /* the name of the log that disowns it, or NULL */
    bool is_replaced;     /* that log is committed */
};

/* One copy of a transaction log. */
struct copy {
    const char *name, *path;
    size_t directory;
    off_t bytes;
};

struct survey {
    const char *const *directories;
    struct arena *arena;
    struct fail *fail;
    struct buf groups; /* struct group * */
    struct buf copies; /* struct copy */
    struct map by_stem_path;
};

/* --- Listing ---------------------------------------------------------------------------------- */

static struct bytes path_in(const struct survey *s, size_t directory, struct bytes name,
                            struct arena *a)
{
    return arena_printf(a, "%s/%.*s", s->directories[directory], BYTES_FMT(name));
}

/* Cassandra deletes temporary files when it starts. */
bool live_is_component(const char *name)
{
    const char *dot = strrchr(name, '.');
    return sstable_is_named(bytes_str(name)) ||
           (strchr(name, '-') == name + 2 && (strstr(name, "-big-") || strstr(name, "-bti-")) &&
            dot && strcmp(dot, ".tmp") != 0);
}

static void add_component(struct survey *s, size_t directory, const char *name, const char *path)
{
    struct bytes stem_path = bytes_of(path, (size_t)(strrchr(path, '-') + 1 - path));
    struct group *g = map_get(&s->by_stem_path, stem_path);
    if (g == NULL) {
        g = arena_new(s->arena, struct group);
        *g = (struct group){stem_path, directory, .paths = buf_in(s->arena)};
        map_put(&s->by_stem_path, stem_path, g);
        buf_put(&s->groups, &g, sizeof g);
    }
    buf_put(&g->paths, &path, sizeof path);
    if (sstable_is_named(bytes_str(name)))
        g->data = path;
}

static err_t list_directory(struct survey *s, size_t directory)
{
    const char **names;
    size_t count;
    TRY(sstable_files_list(s->directories[directory], s->arena, &names, &count, s->fail));
    for (size_t i = 0; i < count; i++) {
        const char *path = (const char *)path_in(s, directory, bytes_str(names[i]), s->arena).p;
        struct stat st;
        if (live_is_component(names[i])) {
            add_component(s, directory, names[i], path);
        } else if (txn_log_is_named(bytes_str(names[i]))) {
            if (stat(path, &st) != 0 || !S_ISREG(st.st_mode) || st.st_size > LOG_BYTES_MAX)
                return fail_set(s->fail, ERR_CORRUPT,
                                "%s: a transaction log must be a file of at most %d MiB", path,
                                LOG_BYTES_MAX >> 20);
            buf_put(&s->copies, &(struct copy){names[i], path, directory, st.st_size},
                    sizeof(struct copy));
        }
    }
    return OK;
}

/* --- One transaction -------------------------------------------------------------------------- */

struct transaction {
    struct survey *survey;
    const struct copy *copies; /* the longest is the last */
    size_t count;
    struct arena arena;
};

static err_t read_copy(struct transaction *t, const struct copy *c, struct buf *out)
{
    int fd = open(c->path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    out->n = 0;
    ssize_t got = fd < 0 ? -1 : read(fd, buf_extend(out, (size_t)c->bytes + 1), (size_t)c->bytes);
    int error = errno;
    if (fd >= 0)
        close(fd);
    out->n = (size_t)c->bytes;
    return got == c->bytes ? OK
                           : fail_set(t->survey->fail, ERR_IO, "%s cannot be read: %s", c->path,
                                      got < 0 ? strerror(error) : "it has become shorter");
}

static err_t undecided(struct transaction *t, struct bytes why)
{
    return fail_set(t->survey->fail, ERR_CORRUPT,
                    "%s: %.*s. It is not known which SSTables are live, so nothing is imported",
                    t->copies[t->count - 1].path, BYTES_FMT(why));
}

/* Records are appended to one copy after the other, so each copy is a prefix of the longest. */
static err_t read_log(struct transaction *t, struct txn_log *out)
{
    struct buf longest = buf_in(&t->arena), other = buf_in(&t->arena);
    struct fail why = {.arena = &t->arena};
    TRY(read_copy(t, &t->copies[t->count - 1], &longest));
    for (size_t i = 0; i + 1 < t->count; i++) {
        TRY(read_copy(t, &t->copies[i], &other));
        if (!bytes_starts_with(buf_bytes(&longest), buf_bytes(&other)))
            return undecided(
                t, arena_printf(&t->arena, "it differs from its copy %s", t->copies[i].path));
    }
    return txn_log_read(buf_bytes(&longest), &t->arena, out, &why) == OK
               ? OK
               : undecided(t, why.message);
}

/* Finds the SSTable of a record in the directories that have the log, from copy *from on. Returns
 * NULL if there is no further one. */
static struct group *next_group(struct transaction *t, const struct txn_record *r, size_t *from)
{
    struct group *g = NULL;
    while (g == NULL && *from < t->count) {
        struct buf key = {0};
        buf_printf(&key, "%s/%.*s", t->survey->directories[t->copies[(*from)++].directory],
                   BYTES_FMT(r->stem));
        g = map_get(&t->survey->by_stem_path, buf_bytes(&key));
        buf_free(&key);
    }
    return g;
}

/* The damaged record may have been the COMMIT. That does not matter while all of the transaction's
 * input is still there. */
static err_t check_torn(struct transaction *t, const struct txn_log *log)
{
    for (const struct txn_record *r = log->records; r < log->records + log->count; r++) {
        const struct group *g = next_group(t, r, &(size_t){0});
        if (r->kind == TXN_REMOVE &&
            (g == NULL || (int64_t)(g->paths.n / sizeof(char *)) < r->files_count))
            return undecided(t, arena_printf(&t->arena,
                                             "its last record is damaged, and files of %.*s are "
                                             "missing",
                                             BYTES_FMT(r->stem)));
    }
    return OK;
}

/* Somebody may have restored the removed SSTables from a backup and left the log there. Cassandra
 * tells that by the times of the files. Copying changes those too, so here they only count if the
 * transaction's output is gone. */
static err_t check_committed(struct transaction *t, const struct txn_log *log)
{
    const char *newer = NULL;
    bool has_added = false;
    for (const struct txn_record *r = log->records; r < log->records + log->count; r++) {
        const struct group *g = next_group(t, r, &(size_t){0});
        struct stat st;
        has_added |= r->kind == TXN_ADD;
        if (g == NULL || g->data == NULL)
            continue;
        if (r->kind == TXN_ADD)
            return OK;
        if (stat(g->data, &st) == 0 && st.st_mtime > r->modified_ms / 1000)
            newer = g->data;
    }
    if (newer == NULL || !has_added)
        return OK;
    return undecided(t, arena_printf(&t->arena,
                                     "it replaces %s, but that file is newer than the log says, "
                                     "and the SSTables that replace it are missing",
                                     newer));
}

static err_t apply(struct transaction *t)
{
    struct txn_log log = {0};
    TRY(read_log(t, &log));
    if (log.count == 0)
        return OK;
    if (log.is_torn)
        TRY(check_torn(t, &log));
    if (log.is_committed)
        TRY(check_committed(t, &log));
    for (const struct txn_record *r = log.records; r < log.records + log.count; r++) {
        if (r->kind != (log.is_committed ? TXN_REMOVE : TXN_ADD))
            continue;
        struct group *g;
        for (size_t from = 0; (g = next_group(t, r, &from));) {
            g->disowner = t->copies->name;
            g->is_replaced = log.is_committed;
        }
    }
    return OK;
}

/* --- All of them ------------------------------------------------------------------------------ */

static int compare_copies(const void *a, const void *b)
{
    const struct copy *x = a, *y = b;
    int by_name = strcmp(x->name, y->name);
    return by_name ? by_name : (x->bytes > y->bytes) - (x->bytes < y->bytes);
}

static err_t apply_all(struct survey *s)
{
    struct copy *copies = (void *)s->copies.p;
    size_t count = s->copies.n / sizeof *copies;
    if (count)
        qsort(copies, count, sizeof *copies, compare_copies);
    for (size_t first = 0, end = 0; first < count; first = end) {
        while (end < count && strcmp(copies[end].name, copies[first].name) == 0)
            end++;
        struct transaction t = {s, copies + first, .count = end - first};
        arena_init(&t.arena, 0);
        err_t err = apply(&t);
        arena_free(&t.arena);
        TRY(err);
    }
    return OK;
}

static const char *note_of(const struct group *g, struct arena *a)
{
    return (const char *)arena_printf(a, "%s: skipped: %s according to %s", g->data,
                                      g->is_replaced ? "obsolete" : "unfinished", g->disowner)
        .p;
}

static void make_listing(const struct survey *s, struct live_listing *out)
{
    struct buf sstables = buf_in(s->arena), leftovers = sstables, notes = sstables,
               missing = sstables;
    struct group *const *groups = (void *)s->groups.p;
    const struct copy *copies = (void *)s->copies.p;
    for (size_t i = 0; i < s->groups.n / sizeof *groups; i++) {
        const struct group *g = groups[i];
        if (g->disowner)
            buf_put_bytes(&leftovers, buf_bytes(&g->paths));
        if (g->data && !g->disowner)
            buf_put(&sstables, &(struct live_sstable){g->data, g->directory},
                    sizeof *out->sstables);
        else if (g->data)
            buf_put(&notes, &(const char *){note_of(g, s->arena)}, sizeof *out->notes);
        else if (!g->disowner)
            buf_put(
                &missing,
                &(const void *){arena_printf(s->arena, "%.*sData.db", BYTES_FMT(g->stem_path)).p},
                sizeof *out->missing);
    }
    for (size_t i = 0; i < s->copies.n / sizeof *copies; i++)
        buf_put(&leftovers, &copies[i].path, sizeof *out->leftovers);
    *out = (struct live_listing){.sstables = (void *)sstables.p,
                                 .sstables_count = sstables.n / sizeof *out->sstables,
                                 .leftovers = (void *)leftovers.p,
                                 .leftovers_count = leftovers.n / sizeof *out->leftovers,
                                 .missing = (void *)missing.p,
                                 .missing_count = missing.n / sizeof *out->missing,
                                 .notes = (void *)notes.p,
                                 .notes_count = notes.n / sizeof *out->notes};
}

err_t live_list(const char *const *directories, size_t count, struct arena *a,
                struct live_listing *out, struct fail *fail)
{
    struct survey s = {directories, a, fail, .groups = buf_in(a), .copies = buf_in(a)};
    err_t err = OK;
    for (size_t i = 0; i < count && err == OK; i++)
        err = list_directory(&s, i);
    if (err == OK)
        err = apply_all(&s);
    if (err == OK)
        make_listing(&s, out);
    map_free(&s.by_stem_path);
    return err;
}
