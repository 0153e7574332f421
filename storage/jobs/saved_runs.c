/* See saved_runs.h. */
#include "storage/jobs/saved_runs.h"

#include "storage/jobs/file_check.h"
#include "storage/kv/kv_links.h"
#include "storage/kv/kv_sections.h"
#include "storage/store_priv.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define LIST_FILE "list" SAVED_RUNS_SUFFIX
enum { LENGTH_BYTES = 4 };

struct saved_runs {
    char *directory;
    /* Its runs have no files. */
    struct run_list list;
    struct kv_link links[RUNS_MAX];
    bool checks, is_listed;
    /* The run that is being copied or checked. */
    size_t at;
    struct file_check check;
};

/* The numbers of runs are used again after a restart, and backup tools take files of the same name
 * for the same file. So the name has the run's stamp. */
static const char *name_of(const struct run *r, char out[RUN_NAME_BYTES])
{
    snprintf(out, RUN_NAME_BYTES, "%" PRIu64 "-%08" PRIx32 SAVED_RUNS_SUFFIX, r->last,
             r->identity.stamp);
    return out;
}

static const char *list_path(const char *directory, struct arena *a)
{
    return arena_cstr(a, arena_printf(a, "%s/" LIST_FILE, directory));
}

static char *copy_text(const char *text)
{
    size_t n = strlen(text) + 1;
    return memcpy(xmalloc(n), text, n);
}

/* --- Saving ----------------------------------------------------------------------------------- */

static bool is_damaged(const struct run_list *l)
{
    for (size_t i = 0; i < l->count; i++)
        if (run_file_is_damaged(l->runs[i].file))
            return true;
    return l->lost.count > 0;
}

bool store_has_damaged_runs(const struct store *s, const struct table *t)
{
    const struct run_list *l = catalogue_runs(&s->tables, t);
    return l && is_damaged(l);
}

err_t saved_runs_begin(const struct store *s, uint32_t kv_slot, const char *directory, bool checks,
                       struct saved_runs **out)
{
    const struct run_list *l = run_lists_find(&s->tables.runs, kv_slot);
    ensure(!store_is_busy(s));
    *out = NULL;
    if (l == NULL)
        return OK;
    if (is_damaged(l))
        return ERR_CORRUPT;
    struct saved_runs *r = xcalloc(1, sizeof *r);
    r->directory = copy_text(directory);
    r->list = run_list_copy(l);
    r->checks = checks;
    err_t err = OK;
    for (size_t i = 0; err == OK && i < l->count; i++) {
        char name[RUN_NAME_BYTES];
        r->list.runs[i].file = NULL;
        err = kv_link_begin(
            &r->links[i], (struct kv_name){s->runs.directory, l->runs[i].file->name},
            (struct kv_name){directory, name_of(&l->runs[i], name)}, s->options.clones_tables);
    }
    if (err == OK)
        *out = r;
    else
        saved_runs_end(r, false);
    return err;
}

/* The void tokens have no limit, so the list may need several sections. */
static err_t write_list(struct saved_runs *r)
{
    struct arena a = {0};
    struct buf encoded = buf_in(&a);
    err_t err = OK;
    buf_be32(&encoded, 0);
    run_list_encode(&r->list, &encoded);
    store_be32(encoded.p, (uint32_t)encoded.n);
    for (size_t at = 0; err == OK && at < encoded.n; at += KV_SECTION_BODY_BYTES_MAX) {
        size_t left = encoded.n - at;
        err = kv_section_append(
            list_path(r->directory, &a), (uint32_t)(at / KV_SECTION_BODY_BYTES_MAX),
            bytes_of(encoded.p + at,
                     left < KV_SECTION_BODY_BYTES_MAX ? left : KV_SECTION_BODY_BYTES_MAX),
            &(struct fail){.arena = &a});
    }
    arena_free(&a);
    return err;
}

/* Opening a file checks its size and its footer. */
static err_t check_some(struct saved_runs *r, size_t bytes_max)
{
    const struct run *run = &r->list.runs[r->at];
    char name[RUN_NAME_BYTES];
    struct bytes filter;
    bool done = true;
    r->check.slot = RUN_KV_SLOT;
    if (r->check.env == NULL)
        TRY(kv_immutable_open(r->directory, name_of(run, name), run->identity, &r->check.env,
                              &filter));
    if (r->checks)
        TRY(file_check_step(&r->check, bytes_max, &done));
    if (done) {
        file_check_end(&r->check);
        r->at++;
    }
    return OK;
}

err_t saved_runs_step(struct saved_runs *r, size_t bytes_max, bool *done)
{
    *done = r->at == r->list.count;
    if (!*done)
        return r->links[r->at].is_copying ? kv_link_step(&r->links[r->at], bytes_max)
                                          : check_some(r, bytes_max);
    if (r->is_listed)
        return OK;
    r->is_listed = true;
    return write_list(r);
}

uint64_t saved_runs_bytes(const struct saved_runs *r)
{
    uint64_t bytes = 0;
    for (size_t i = 0; r && i < r->list.count; i++)
        bytes += r->list.runs[i].identity.bytes;
    return bytes;
}

void saved_runs_end(struct saved_runs *r, bool stays)
{
    char name[RUN_NAME_BYTES];
    if (r == NULL)
        return;
    file_check_end(&r->check);
    for (size_t i = 0; i < r->list.count; i++) {
        kv_link_end(&r->links[i]);
        if (!stays)
            kv_immutable_remove(r->directory, name_of(&r->list.runs[i], name));
    }
    if (!stays)
        kv_immutable_remove(r->directory, LIST_FILE);
    run_list_free(&r->list);
    free(r->directory);
    free(r);
}

/* --- Reading ---------------------------------------------------------------------------------- */

static err_t read_list(const char *directory, struct run_list *out, struct fail *fail)
{
    const char *path = list_path(directory, fail->arena);
    struct buf encoded = {0};
    err_t err = OK;
    for (uint32_t i = 0;
         err == OK && (encoded.n < LENGTH_BYTES || encoded.n < load_be32(encoded.p)); i++)
        err = kv_section_read(path, i, &encoded, fail);
    if (err == OK)
        err = run_list_decode(out, bytes_skip(buf_bytes(&encoded), LENGTH_BYTES));
    buf_free(&encoded);
    return err == ERR_CORRUPT ? fail_set(fail, err, "%s is damaged", path) : err;
}

err_t saved_runs_open(struct store *copy, const struct table *t, const char *directory,
                      struct fail *fail)
{
    const struct level_table *record = catalogue_record(&copy->tables, t);
    if (record == NULL || copy->tables.runs.count)
        return fail_set(fail, ERR_CORRUPT, "%s has no copy of the table", directory);
    struct run_list *l = run_lists_get(&copy->tables.runs, record->kv_slot);
    TRY(read_list(directory, l, fail));
    /* The store opens the files that it has been given under these names. */
    struct run_files *files = &copy->runs.listed;
    files->items = xrealloc(files->items, (l->count + 1) * sizeof *files->items);
    for (; files->count < l->count; files->count++) {
        const struct run *r = &l->runs[files->count];
        struct run_file *f = files->items[files->count] = run_file_new(r->first, r->last);
        (void)name_of(r, f->name);
    }
    free(copy->runs.directory);
    copy->runs.directory = copy_text(directory);
    store_runs_look(copy);
    for (size_t i = 0; i < l->count; i++) {
        const struct run_file *f = l->runs[i].file;
        if (f->err != OK)
            return fail_set(fail, f->err, "%s/%s %s", directory, f->name,
                            f->err == ERR_CORRUPT ? "is missing or damaged" : "cannot be opened");
    }
    return OK;
}
