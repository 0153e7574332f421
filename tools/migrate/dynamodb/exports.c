/* See exports.h. */
#include "tools/migrate/dynamodb/exports.h"

#include "cql/base/md5.h"
#include "server/objects/objects.h"

#include <errno.h>
#include <stdlib.h>

#define TOP     "AWSDynamoDB"
#define SUMMARY "manifest-summary"
#define FILES   "manifest-files"

enum { SUMMARY_BYTES_MAX = 1 << 20, FILES_BYTES_MAX = 64 << 20 };

static bool is_in_s3(const char *location)
{
    return bytes_starts_with(bytes_str(location), bytes_str("s3://"));
}

static err_t objects_at(const char *location, struct objects **out, struct fail *fail)
{
    static const struct s3_options options = {.addressing_style = "auto"};
    return (is_in_s3(location) ? objects_in_s3 : objects_in_directory)(location, &options, out,
                                                                       fail);
}

static const char *joined(struct arena *a, const char *first, const char *second)
{
    return (const char *)arena_printf(a, "%s%s", first, second).p;
}

/* Reads a manifest into *text, which the caller frees, and verifies it. Amazon's guide calls the
 * checksum files both *.md5 and *.checksum. */
static err_t read_manifest(const char *folder, const char *stem, size_t bytes_max, struct buf *text,
                           struct fail *fail)
{
    struct arena *a = fail->arena;
    struct buf checksum = buf_in(a);
    struct objects *o;
    TRY(objects_at(folder, &o, fail));
    o->bytes_max = bytes_max;
    TRY(o->calls->get(o, joined(a, stem, ".json"), text));
    o->bytes_max = SUMMARY_BYTES_MAX;
    err_t err = o->calls->get(o, joined(a, stem, ".md5"), &checksum);
    if (err == ERR_NOT_FOUND)
        err = o->calls->get(o, joined(a, stem, ".checksum"), &checksum);
    if (err == ERR_NOT_FOUND)
        return fail_set(fail, ERR_CORRUPT, "%s has neither %s.md5 nor %s.checksum", folder, stem,
                        stem);
    TRY(err);
    return manifest_has_checksum(buf_bytes(text), buf_bytes(&checksum))
               ? OK
               : fail_set(fail, ERR_CORRUPT, "%s/%s.json does not match its checksum file", folder,
                          stem);
}

static err_t name_manifest(err_t err, const char *folder, const char *stem, struct fail *fail)
{
    return err == OK
               ? OK
               : fail_set(fail, err, "%s/%s.json: %.*s", folder, stem, BYTES_FMT(fail->message));
}

struct search {
    const char *top;
    struct buf found; /* struct table_export each */
    struct fail *fail;
};

/* ERR_NOT_FOUND: the folder has no summary. */
static err_t add_export(struct search *s, const char *folder)
{
    struct buf text = buf_in(s->fail->arena);
    struct table_export e;
    TRY(read_manifest(folder, SUMMARY, SUMMARY_BYTES_MAX, &text, s->fail));
    TRY(name_manifest(manifest_read_summary(buf_bytes(&text), s->fail->arena, &e, s->fail), folder,
                      SUMMARY, s->fail));
    e.folder = folder;
    buf_put(&s->found, &e, sizeof e);
    return OK;
}

/* To pass over an export that is incomplete could leave the table older than the user thinks. */
static err_t visit_folder(void *context, const char *name)
{
    struct search *s = context;
    if (strcmp(name, "data") == 0 || *name == '.')
        return OK;
    const char *folder = (const char *)arena_printf(s->fail->arena, "%s/%s", s->top, name).p;
    err_t err = add_export(s, folder);
    return err != ERR_NOT_FOUND
               ? err
               : fail_set(
                     s->fail, ERR_CORRUPT,
                     "%s has no " SUMMARY ".json, so that export is running, has failed, or "
                     "was copied in part. Wait for it, remove it, or name the folder of one export",
                     folder);
}

err_t exports_find(const char *location, struct exports *out, struct fail *fail)
{
    struct arena *a = fail->arena;
    struct search s = {.found = buf_in(a), .fail = fail};
    struct objects *o;
    if (!is_in_s3(location)) {
        char *real = realpath(location, NULL);
        if (real == NULL)
            return fail_set(fail, ERR_NOT_FOUND, "%s: %s", location, strerror(errno));
        location = arena_cstr(a, bytes_str(real));
        free(real);
    }
    TRY(objects_at(location, &o, fail));
    location = o->location;
    err_t err = add_export(&s, location);
    if (err == ERR_NOT_FOUND) {
        const char *last = strrchr(location, '/');
        s.top = last && strcmp(last + 1, TOP) == 0 ? location : joined(a, location, "/" TOP);
        TRY(objects_at(s.top, &o, fail));
        err = o->calls->list_folders(o, "", visit_folder, &s);
    }
    TRY(err);
    *out = (struct exports){(struct table_export *)s.found.p, s.found.n / sizeof *out->at};
    return out->count ? OK
                      : fail_set(fail, ERR_NOT_FOUND,
                                 "%s has neither a " SUMMARY ".json nor exports in a folder " TOP,
                                 location);
}

err_t exports_read_files(const struct table_export *e, struct listed_files *out,
                         uint8_t md5_out[MD5_BYTES], struct fail *fail)
{
    struct buf text = {0};
    err_t err = read_manifest(e->folder, FILES, FILES_BYTES_MAX, &text, fail);
    if (err == OK)
        err = name_manifest(manifest_read_files(buf_bytes(&text), e, fail->arena, out, fail),
                            e->folder, FILES, fail);
    md5(buf_bytes(&text), md5_out);
    buf_free(&text);
    return err;
}

const char *exports_data_folder(const struct table_export *e, const struct listed_file *f,
                                struct arena *a)
{
    const char *slash = strrchr(e->folder, '/');
    size_t length = f->is_shared && slash ? (size_t)(slash - e->folder) : strlen(e->folder);
    return (const char *)arena_printf(a, "%.*s/data", (int)length, e->folder).p;
}

err_t exports_open(const char *folder, const char *name, const char *scratch, int *fd_out,
                   struct fail *fail)
{
    struct objects *o;
    TRY(objects_at(folder, &o, fail));
    return o->calls->open(o, name, scratch, fd_out);
}
