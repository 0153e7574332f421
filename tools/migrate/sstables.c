/* See sstables.h. */
#include "tools/migrate/sstables.h"

#include "client/shell/files.h"
#include "cql/base/hash.h"
#include "cql/base/map.h"
#include "cql/sstable/files.h"
#include "cql/types/value.h"
#include "tools/migrate/rows.h"
#include "tools/migrate/sender.h"
#include "tools/migrate/state_file.h"

#include <errno.h>
#include <sys/stat.h>
#include <time.h>

#define HEADING "helenus-migrate 1 sstables\n"
#define BEGAN   "began "

/* TO keeps an imported deletion for at least a day. */
enum { DELETIONS_KEPT_S = 24 * 60 * 60, RESUME_WITHIN_S = DELETIONS_KEPT_S / 2 };

/* --- The state -------------------------------------------------------------------------------- */

/* A line without its position. */
static void put_identity(const struct found_file *f, struct buf *out)
{
    buf_u8(out, ' ');
    uuid_print(f->table->id, out);
    buf_printf(out, " %llu %lld ", (unsigned long long)f->bytes, (long long)f->modified_s);
    for (const char *p = f->path; *p; p++)
        buf_u8(out, *p == '\n' ? '?' : (uint8_t)*p);
    buf_u8(out, '\n');
}

static void take_positions(struct sending *all, char *lines, struct arena *a)
{
    struct map by_identity = {0};
    for (size_t i = 0; i < all->count; i++) {
        struct buf identity = buf_in(a);
        put_identity(all->parcels[i].file, &identity);
        map_put(&by_identity, buf_bytes(&identity), &all->parcels[i]);
    }
    for (char *end, *rest; (end = strchr(lines, '\n')); lines = end + 1) {
        uint64_t position = strtoull(lines, &rest, 10);
        struct parcel *p =
            rest < end ? map_get(&by_identity, bytes_of(rest, (size_t)(end + 1 - rest))) : NULL;
        if (p == NULL)
            continue;
        p->position = position;
        p->share = position == POSITION_DONE;
        all->run->resumed = true;
    }
    map_free(&by_identity);
}

static err_t load_state(struct sending *all, const char *path, struct arena *a, struct fail *fail)
{
    struct bytes text;
    struct stat st;
    if (stat(path, &st) != 0)
        return OK;
    if (!file_read(path, a, &text))
        return fail_set(fail, ERR_IO, "%s cannot be read", path);
    if (!bytes_starts_with(text, bytes_str(HEADING)))
        return fail_set(fail, ERR_CORRUPT, "%s is not a state file of helenus-migrate --sstables",
                        path);
    if (text.n > strlen(HEADING) && st.st_mtime < time(NULL) - RESUME_WITHIN_S) {
        run_say(all->run, stderr,
                "the last run stopped more than 12 hours ago, and TO may purge the deletions that "
                "it imported: starting again");
        return OK;
    }
    char *lines = arena_cstr(a, bytes_skip(text, strlen(HEADING)));
    take_positions(all, lines, a);
    if (all->run->resumed && strncmp(lines, BEGAN, strlen(BEGAN)) == 0)
        all->began_s = strtoll(lines + strlen(BEGAN), NULL, 10);
    return OK;
}

/* A run that has reached its end begins anew the next time. */
static void save_state(struct sending *all, const char *path, bool has_ended)
{
    struct arena a;
    arena_init(&a, 0);
    struct buf text = buf_in(&a);
    buf_put_str(&text, HEADING);
    if (!has_ended)
        buf_printf(&text, BEGAN "%lld\n", (long long)all->began_s);
    pthread_mutex_lock(&all->run->lock);
    for (size_t i = 0; i < all->count && !has_ended; i++) {
        if (all->parcels[i].position == 0 || all->parcels[i].has_refusals)
            continue;
        buf_printf(&text, "%llu", (unsigned long long)all->parcels[i].position);
        put_identity(all->parcels[i].file, &text);
    }
    pthread_mutex_unlock(&all->run->lock);
    if (!file_write_private(path, buf_bytes(&text), &a))
        run_fail(all->run, arena_printf(&a, "%s cannot be written", path));
    arena_free(&a);
}

/* --- Progress --------------------------------------------------------------------------------- */

struct tally {
    size_t done, failed;
    double percent, seconds;
    unsigned long long rows;
};

static struct tally tally_of(struct sending *all)
{
    struct tally t = {.seconds = (double)(clock_mono_ns() - all->started_ns) / 1e9};
    double bytes = 1, done_bytes = 0;
    pthread_mutex_lock(&all->run->lock);
    for (size_t i = 0; i < all->count; i++) {
        const struct parcel *p = &all->parcels[i];
        t.done += p->position == POSITION_DONE;
        t.failed += p->has_failed;
        bytes += (double)p->file->bytes;
        done_bytes += (double)p->file->bytes * (p->has_failed ? 1 : p->share);
    }
    t.rows = all->run->totals.rows;
    pthread_mutex_unlock(&all->run->lock);
    t.percent = 100 * done_bytes / bytes;
    return t;
}

static void each_second(void *context, int64_t second)
{
    struct sending *all = context;
    if (!all->has_warned && all->began_s < time(NULL) - DELETIONS_KEPT_S / 2) {
        run_say(all->run, stderr,
                "the import began more than 12 hours ago. If it will take more than a day, "
                "raise gc_grace_seconds at TO now, so that the imported deletions are kept");
        all->has_warned = true;
    }
    if (second == 0)
        return;
    save_state(all, all->run->state_path, false);
    struct tally t = tally_of(all);
    run_say_progress(all->run, second, "%.0f %%, %zu of %zu SSTables; %llu rows, %.0f rows/s",
                     t.percent, t.done, all->count, t.rows, (double)t.rows / t.seconds);
}

/* --- The run ---------------------------------------------------------------------------------- */

/* The largest come first, so that no sender is left with one at the end. */
static int compare_parcels(const void *a, const void *b)
{
    const struct found_file *x = ((const struct parcel *)a)->file,
                            *y = ((const struct parcel *)b)->file;
    return x->bytes != y->bytes ? (x->bytes > y->bytes ? -1 : 1) : strcmp(x->path, y->path);
}

/* The rows of a view come with those of its table. */
static void plan(struct sending *all, const struct found *f, struct arena *a)
{
    all->parcels = arena_array(a, struct parcel, f->files_count);
    for (size_t i = 0; i < f->files_count; i++)
        if (f->files[i].table->is_at_to)
            all->parcels[all->count++].file = &f->files[i];
    qsort(all->parcels, all->count, sizeof *all->parcels, compare_parcels);
}

static int finish(struct sending *all, const struct found *f, const char *path)
{
    struct run *r = all->run;
    struct tally t = tally_of(all);
    bool has_ended = t.done + t.failed == all->count;
    bool is_late = has_ended && all->began_s < time(NULL) - DELETIONS_KEPT_S;
    save_state(all, path, has_ended);
    run_say(r, stderr, "%llu rows in %.1f s; %zu of %zu SSTables are at TO", t.rows, t.seconds,
            t.done, all->count);
    if (t.failed + f->problems)
        run_say(r, stderr, "%zu could not be read or imported: each is listed above",
                t.failed + f->problems);
    refusals_say(r, "rows");
    if (r->failure[0])
        run_say(r, stderr, "helenus-migrate: %s", r->failure);
    if (!has_ended)
        run_say(r, stderr, "the copy is incomplete: run the same command again to resume it");
    if (is_late)
        run_say(
            r, stderr,
            "the import has taken more than a day, so deleted rows may have reappeared, unless you "
            "have raised gc_grace_seconds at TO. Otherwise raise it, and run the command again");
    return t.done < all->count || f->problems || r->failure[0] || is_late || r->refusals.count;
}

/* A file that cannot be opened is reported when its turn comes. */
static int64_t oldest_write_us(const struct found *f, const struct found_table *t, struct arena *a)
{
    int64_t oldest_us = INT64_MAX;
    for (const struct found_file *x = f->files; x < f->files + f->files_count; x++) {
        int64_t us = x->table == t ? sstable_files_oldest_us(x->path, a) : INT64_MAX;
        oldest_us = us < oldest_us ? us : oldest_us;
    }
    return oldest_us;
}

static err_t check_purges_of(struct schema *s, const struct found_table *t, int64_t oldest_us,
                             struct fail *fail)
{
    struct buf body = buf_in(s->arena);
    struct response answer;
    buf_be16(&body, IMPORT_CHECK);
    wire_put_string(&body, t->keyspace);
    wire_put_string(&body, t->name);
    buf_be64(&body, (uint64_t)oldest_us);
    return server_import(s->servers[TO], s->connections[TO], buf_bytes(&body), s->arena, &answer,
                         fail);
}

/* For a run that resumes another one, only the purges since that one's check count. */
static err_t check_purges(const struct sending *all, struct schema *s, const struct found *f,
                          struct fail *fail)
{
    const struct run *r = all->run;
    struct connection *to = net_machine(s->connections[TO]);
    if (r->options->allow_reappearing_rows ||
        bytes_is_null(connection_supported(to, "HELENUS_IMPORT_CHECK")))
        return OK;
    for (size_t i = 0; i < f->tables_count; i++) {
        const struct found_table *t = f->tables[i];
        if (t->is_at_to)
            TRY(check_purges_of(
                s, t, r->resumed ? all->began_s * 1000000 : oldest_write_us(f, t, s->arena), fail));
    }
    return OK;
}

err_t sstables_run(struct run *r, struct schema *s, int *status, struct fail *fail)
{
    const struct migrate_options *o = r->options;
    struct arena *a = s->arena;
    struct sending all = {.run = r};
    struct found f;
    char *real = realpath(o->sstables, NULL);
    if (real == NULL)
        return fail_set(fail, ERR_NOT_FOUND, "%s: %s", o->sstables, strerror(errno));
    const char *directory = arena_cstr(a, bytes_str(real));
    free(real);
    TRY(found_below(directory, o, a, &f, fail));
    TRY(schema_connect_for_import(s, "HELENUS_IMPORT", "SSTables", fail));
    struct bytes from = arena_printf(a, "sstables-%08x", crc32c(0, directory, strlen(directory)));
    const char *path = r->state_path = state_file_path(o, (const char *)from.p, a);
    TRY(state_file_lock(path, a, fail));
    TRY(schema_make_found(s, &f, fail));
    TRY(schema_check_refused(s, fail));
    if (o->schema_only) {
        *status = f.problems > 0;
        return OK;
    }
    plan(&all, &f, a);
    all.began_s = time(NULL);
    TRY(load_state(&all, path, a, fail));
    TRY(check_purges(&all, s, &f, fail));
    TRY(refusals_begin(r, (struct refusals){0}, a, fail));
    all.lists_refusals = !bytes_is_null(
        connection_supported(net_machine(s->connections[TO]), "HELENUS_IMPORT_REFUSALS"));
    if (r->resumed)
        run_say(r, stderr, "the last run did not finish: resuming it");
    /* Several tags can hold both the input and the output of a compaction, which must not be added
     * to each other. Files with local shards are then refused. */
    err_t err = o->tag && strchr(o->tag, ',') ? OK : found_sum_local_shards(&f, &r->stop, fail);
    if (err == OK) {
        all.started_ns = clock_mono_ns();
        run_threads(r, sender_work, &all, each_second, &all);
        *status = finish(&all, &f, path);
    }
    for (size_t i = 0; i < f.tables_count; i++)
        buf_free(&f.tables[i]->local_shards.all);
    return err;
}
