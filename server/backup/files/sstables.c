/* See sstables.h. */
#include "server/backup/files/sstables.h"

#include "cql/base/ascii.h"
#include "cql/base/utf8.h"
#include "cql/lang/parse.h"
#include "cql/sstable/files.h"
#include "cql/sstable/files_live.h"
#include "server/backup/files/snapshot_links.h"
#include "server/os/whole_file.h"

#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

enum { TEXT_BYTES_MAX = 4 << 20 };

static const char *join(struct arena *a, const char *directory, const char *name)
{
    return (const char *)arena_printf(a, "%s/%s", directory, name).p;
}

/* Reads a snapshot's schema or manifest, without a byte order mark. *out is null if the file does
 * not exist. */
static err_t read_text(const char *path, struct arena *a, struct bytes *out, struct fail *fail)
{
    struct buf text = buf_in(a);
    struct stat st;
    *out = BYTES_NULL;
    if (lstat(path, &st) != 0 && errno == ENOENT)
        return OK;
    if (stat(path, &st) == 0 && (!S_ISREG(st.st_mode) || st.st_size > TEXT_BYTES_MAX))
        return fail_set(fail, ERR_INVALID, "%s must be a file of at most %d MiB", path,
                        TEXT_BYTES_MAX >> 20);
    if (whole_file_read(path, TEXT_BYTES_MAX, &text) != OK)
        return fail_set(fail, ERR_INVALID, "%s cannot be read: %s", path, strerror(errno));
    if (memchr(text.p, 0, text.n))
        return fail_set(fail, ERR_INVALID, "%s is not UTF-8 text", path);
    *out = ascii_skip_bom(buf_bytes(&text));
    return OK;
}

/* --- Finding ---------------------------------------------------------------------------------- */

static void add_note(struct sstable_search *x, struct bytes text)
{
    struct buf line = buf_in(&x->arena);
    utf8_put_line(&line, text);
    json_array_append_new(x->notes, json_stringn((const char *)line.p, line.n));
}

/* A manifest lists the files in all data directories of its node, of which only one has the
 * schema.cql. Another directory with a schema.cql belongs to another node. */
static bool is_in_snapshot(const char *const *directories, size_t count, size_t own,
                           const char *name, struct arena *a)
{
    for (size_t i = 0; i < count; i++)
        if (access(join(a, directories[i], name), F_OK) == 0 &&
            (i == own || access(join(a, directories[i], "schema.cql"), F_OK) != 0))
            return true;
    return false;
}

/* Sets *is_empty if the directory with the index `own` is the snapshot of an empty table. */
static err_t check_manifest(struct sstable_search *x, const char *const *directories, size_t count,
                            size_t own, bool *is_empty)
{
    const char *path = join(&x->arena, directories[own], "manifest.json");
    struct bytes text;
    TRY(read_text(path, &x->arena, &text, &x->fail));
    if (bytes_is_null(text))
        return OK;
    json_t *manifest = json_loadb((const char *)text.p, text.n, 0, NULL), *file;
    err_t err = manifest ? OK : fail_set(&x->fail, ERR_INVALID, "%s is not valid JSON", path);
    size_t i;
    const json_t *files = json_object_get(manifest, "files");
    *is_empty |= json_is_array(files) && json_array_size(files) == 0;
    json_array_foreach(files, i, file)
    {
        const char *name = json_string_value(file);
        if (err == OK && name && !strchr(name, '/') &&
            !is_in_snapshot(directories, count, own, name, &x->arena))
            err = fail_set(&x->fail, ERR_INVALID,
                           "%s is listed in the snapshot's manifest, but does not exist. Nothing "
                           "is imported: restore the file, or delete %s to import the rest",
                           name, path);
    }
    json_decref(manifest);
    return err;
}

/* Cassandra ends the columns of CREATE TABLE with a line that begins with the parenthesis. A schema
 * that cannot be read is reported when its files are imported. */
static void note_masks(struct sstable_search *x, const char *directory)
{
    struct fail ignored = {.arena = &x->arena};
    struct bytes schema;
    struct ast_statement *s;
    if (read_text(join(&x->arena, directory, "schema.cql"), &x->arena, &schema, &ignored) != OK)
        return;
    const char *begin = schema.n ? strstr(arena_cstr(&x->arena, schema), "CREATE TABLE") : NULL,
               *end = begin ? strstr(begin, "\n)") : NULL;
    size_t length = end ? (size_t)(end + 2 - begin) : begin ? strcspn(begin, ";") : 0;
    if (length == 0 || cql_parse(bytes_of(begin, length), &x->arena, &s, &ignored) != OK)
        return;
    for (size_t i = 0; s->kind == AST_CREATE_TABLE && i < s->create_table.columns_count; i++)
        if (s->create_table.columns[i].mask)
            names_add(&x->masked, s->create_table.columns[i].name.text);
}

static err_t add_files(struct sstable_search *x, const char *const *directories, size_t count)
{
    struct live_listing live;
    TRY(live_list(directories, count, &x->arena, &live, &x->fail));
    if (live.missing_count)
        return fail_set(&x->fail, ERR_INVALID,
                        "%s: it is missing. Nothing is imported: restore the file, or delete the "
                        "other files of this SSTable to import the rest",
                        live.missing[0]);
    bool is_empty = false;
    for (size_t i = 0; i < count; i++)
        TRY(check_manifest(x, directories, count, i, &is_empty));
    if (x->directories_count && live.sstables_count + live.leftovers_count == 0 && !is_empty)
        return fail_set(&x->fail, ERR_INVALID,
                        "No SSTables were found in %s; subdirectories are not read",
                        directories[0]);
    for (size_t i = 0; i < live.sstables_count; i++)
        if (json_array_append_new(x->found, json_string(live.sstables[i].path)))
            return fail_set(&x->fail, ERR_INVALID, "the name of a file in %s is not UTF-8",
                            directories[live.sstables[i].directory]);
    /* A file that cannot be opened is reported when it is imported. */
    for (size_t i = 0; i < live.sstables_count; i++) {
        int64_t oldest_us = sstable_files_oldest_us(live.sstables[i].path, &x->arena);
        x->least_timestamp = oldest_us < x->least_timestamp ? oldest_us : x->least_timestamp;
    }
    for (size_t i = 0; live.sstables_count && i < count; i++)
        note_masks(x, directories[i]);
    for (size_t i = 0; i < live.notes_count; i++)
        add_note(x, bytes_str(live.notes[i]));
    /* A manifest that stayed would keep an interrupted import from being repeated. */
    for (size_t i = 0; x->removes_leftovers && live.sstables_count && i < count; i++)
        unlink(join(&x->arena, directories[i], "manifest.json"));
    /* A log that stayed would not fit the files that the import leaves, or those that come next. */
    for (size_t i = 0; x->removes_leftovers && i < live.leftovers_count; i++)
        if (unlink(live.leftovers[i]) != 0 && errno != ENOENT) {
            add_note(x, arena_printf(&x->arena, "%s cannot be removed: %s", live.leftovers[i],
                                     strerror(errno)));
            break;
        }
    return OK;
}

/* Also true if the directory cannot be listed, which add_files() reports. */
static bool has_sstables(const char *directory, struct arena *a)
{
    const char **names;
    size_t count;
    if (sstable_files_list(directory, a, &names, &count, &(struct fail){.arena = a}) != OK)
        return true;
    for (size_t i = 0; i < count; i++)
        if (sstable_is_named(bytes_str(names[i])))
            return true;
    return false;
}

/* The table's directory is <table>-<id>. One with another id was copied from Cassandra, or is that
 * of a dropped table. */
static err_t add_own_files(struct sstable_search *x)
{
    const char *keyspace = snapshot_links_keyspace(x->data_directory, x->keyspace, &x->arena);
    const char **names;
    size_t count, taken = 0;
    struct buf name = buf_in(&x->arena);
    buf_printf(&name, "%s-", x->table);
    for (size_t i = 0; i < sizeof x->id.b; i++)
        buf_printf(&name, "%02x", x->id.b[i]);
    const char *own = arena_cstr(&x->arena, buf_bytes(&name));
    x->place = join(&x->arena, keyspace, own);
    err_t err = sstable_files_list(keyspace, &x->arena, &names, &count, &x->fail);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    const char **directories = arena_array(&x->arena, const char *, count + 1);
    for (size_t i = 0; i < count; i++) {
        const char *path = join(&x->arena, keyspace, names[i]);
        bool is_dropped = false;
        if (!bytes_equal_str(live_table_name(bytes_str(names[i])), x->table))
            continue;
        if (strcmp(names[i], own) != 0 && has_sstables(path, &x->arena))
            TRY(live_check_table(path, own, &is_dropped, &x->fail));
        if (is_dropped)
            add_note(x, arena_printf(&x->arena, "%s: skipped: its table was dropped", path));
        else
            directories[taken++] = path;
    }
    return add_files(x, directories, taken);
}

static void find(void *arg)
{
    struct sstable_search *x = arg;
    x->found = json_array();
    x->notes = json_array();
    x->least_timestamp = INT64_MAX;
    x->masked = names_in(&x->arena);
    x->err = x->directories_count ? add_files(x, x->directories, x->directories_count)
                                  : add_own_files(x);
}

/* --- One file --------------------------------------------------------------------------------- */

/* A snapshot's schema.cql lies beside its files. */
static err_t open_file(struct sstable_work *w)
{
    struct bytes directory = bytes_of(w->path, (size_t)(strrchr(w->path, '/') - w->path));
    arena_init(&w->arena, 0);
    w->fail.arena = &w->arena;
    const char *schema_path = join(&w->arena, arena_cstr(&w->arena, directory), "schema.cql");
    struct sstable_options o = {.position = w->position};
    TRY(read_text(schema_path, &w->arena, &o.schema, &w->fail));
    w->files = arena_new(&w->arena, struct sstable_files);
    /* The node reads one file at a time, so it cannot add up the local shards of several. */
    if (w->is_only_file) {
        o.local_shards = arena_new(&w->arena, struct local_shards);
        local_shards_sum(o.local_shards);
    }
    TRY(sstable_files_open(w->path, o, w->files, &w->fail));
    for (bool done = !w->verifies && w->files->reader.chunks.has_checksums; !done;)
        TRY(sstable_verify(&w->files->reader, &done, &w->fail));
    return OK;
}

static err_t read_pieces(struct sstable_work *w)
{
    if (w->files == NULL)
        TRY(open_file(w));
    struct sstable *s = &w->files->reader;
    for (w->pieces_count = 0; w->pieces_count < SSTABLE_WORK_PIECES && !sstable_is_done(s);) {
        struct buf *piece = &w->pieces[w->pieces_count++];
        piece->n = 0;
        TRY(sstable_next(s, piece, &w->fail));
        if (piece->n > 4 << 20) /* one very large row is enough at a time */
            break;
    }
    w->position = s->position;
    w->length = s->chunks.data_bytes;
    w->rows = s->rows;
    w->least_timestamp = s->layout.least_timestamp;
    return OK;
}

static void work(void *arg)
{
    struct sstable_work *w = arg;
    switch (w->task) {
    case SSTABLE_READ: w->err = read_pieces(w); return;
    case SSTABLE_REMOVE: w->err = sstable_files_remove(w->path, &w->fail); return;
    case SSTABLE_CLOSE:
        if (w->files)
            sstable_files_close(w->files);
        for (size_t i = 0; i < SSTABLE_WORK_PIECES; i++)
            buf_free(&w->pieces[i]);
        arena_free(&w->arena);
        return;
    }
}

const struct admin_sstables server_sstables = {.find = find, .work = work};
