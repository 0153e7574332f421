/* See sstables.h. */
#include "server/run/sstables.h"

#include "cql/sstable/files.h"
#include "server/os/whole_file.h"
#include "server/run/snapshot_links.h"

enum { SCHEMA_BYTES_MAX = 4 << 20, ID_DIGITS = 32 };

static const char *join(struct arena *a, const char *directory, const char *name)
{
    return (const char *)arena_printf(a, "%s/%s", directory, name).p;
}

/* --- Finding ---------------------------------------------------------------------------------- */

static err_t add_files(struct sstable_search *x, const char *directory)
{
    const char **names;
    size_t count;
    TRY(sstable_files_list(directory, &x->arena, &names, &count, &x->fail));
    for (size_t i = 0; i < count; i++)
        if (sstable_is_named(bytes_str(names[i])) &&
            json_array_append_new(x->found, json_string(join(&x->arena, directory, names[i]))))
            return fail_set(&x->fail, ERR_INVALID, "the name of a file in %s is not UTF-8",
                            directory);
    return OK;
}

/* The table's directory is <table>-<id>. One that was copied from Cassandra has another id. */
static err_t add_own_files(struct sstable_search *x)
{
    const char *keyspace = snapshot_links_keyspace(x->data_directory, x->keyspace, &x->arena);
    const char **names;
    size_t count, n = strlen(x->table);
    struct buf place = buf_in(&x->arena);
    buf_printf(&place, "%s/%s-", keyspace, x->table);
    for (size_t i = 0; i < sizeof x->id.b; i++)
        buf_printf(&place, "%02x", x->id.b[i]);
    x->place = arena_cstr(&x->arena, buf_bytes(&place));
    err_t err = sstable_files_list(keyspace, &x->arena, &names, &count, &x->fail);
    for (size_t i = 0; i < count && err == OK; i++)
        if (strncmp(names[i], x->table, n) == 0 && names[i][n] == '-' &&
            strlen(names[i]) == n + 1 + ID_DIGITS)
            err = add_files(x, join(&x->arena, keyspace, names[i]));
    return err == ERR_NOT_FOUND ? OK : err;
}

static void find(void *arg)
{
    struct sstable_search *x = arg;
    x->found = json_array();
    x->err = x->directories_count ? OK : add_own_files(x);
    for (size_t i = 0; i < x->directories_count && x->err == OK; i++)
        x->err = add_files(x, x->directories[i]);
}

/* --- One file --------------------------------------------------------------------------------- */

/* A snapshot's schema.cql lies beside its files. */
static err_t open_file(struct sstable_work *w)
{
    struct bytes directory = bytes_of(w->path, (size_t)(strrchr(w->path, '/') - w->path));
    arena_init(&w->arena, 0);
    w->fail.arena = &w->arena;
    struct buf schema = buf_in(&w->arena);
    const char *schema_path = join(&w->arena, arena_cstr(&w->arena, directory), "schema.cql");
    if (whole_file_read(schema_path, SCHEMA_BYTES_MAX, &schema) != OK)
        schema.n = 0;
    w->files = arena_new(&w->arena, struct sstable_files);
    struct sstable_options o = {.schema = buf_bytes(&schema), .position = w->position};
    TRY(sstable_files_open(w->path, o, w->files, &w->fail));
    for (bool done = !w->verifies; !done;)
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
    return OK;
}

static void work(void *arg)
{
    struct sstable_work *w = arg;
    switch (w->task) {
    case SSTABLE_READ: w->err = read_pieces(w); return;
    case SSTABLE_REMOVE: w->err = sstable_files_remove(w->path, &w->fail); return;
    case SSTABLE_CLOSE:
        sstable_files_close(w->files);
        for (size_t i = 0; i < SSTABLE_WORK_PIECES; i++)
            buf_free(&w->pieces[i]);
        arena_free(&w->arena);
        return;
    }
}

const struct admin_sstables server_sstables = {.find = find, .work = work};
