/* Pieces, and the lists that name them. See backups_priv.h. */
#include "server/backup/files/backups_priv.h"

#include "cql/base/ascii.h"
#include "cql/data/read.h"

#include <stdio.h>

struct piece_key {
    char text[sizeof PIECES_FOLDER "/xx/" + PIECE_NAME_BYTES];
};

static struct piece_key key_of(const char *name)
{
    struct piece_key key;
    snprintf(key.text, sizeof key.text, PIECES_FOLDER "/%.2s/%.*s", name, PIECE_NAME_BYTES, name);
    return key;
}

const char *backup_piece_name_in(const char *key)
{
    const char *name = strrchr(key, '/');
    return name && backup_is_piece_name(++name) && strcmp(key, key_of(name).text) == 0 ? name
                                                                                       : NULL;
}

static err_t fail_damaged(struct repository *r, const char *name)
{
    return fail_set(r->fail, ERR_CORRUPT, "%s/%s is damaged", r->objects->location,
                    key_of(name).text);
}

/* The contents are not compared with the name. */
static err_t read_contents(struct repository *r, const char *name, struct buf *out)
{
    TRY(r->objects->calls->get(r->objects, key_of(name).text, &r->stored));
    return unseal(&r->key, &r->stored, out) == OK ? OK : fail_damaged(r, name);
}

static bool is_its_turn(const char *name, struct piece_check check)
{
    uint32_t bits = 0;
    for (size_t i = 0; i < 8; i++)
        bits = bits << 4 | (uint32_t)hex_digit((uint8_t)name[i]);
    return check.period == 0 || bits % check.period == check.turn % check.period;
}

/* Returns OK if the stored copy of the piece can be reused. */
static err_t check_stored(struct repository *r)
{
    struct backup_io *io = r->io;
    if (!location_scheme(io->place.location)->reads_are_free &&
        !is_its_turn(io->put.name, io->put.check))
        return r->objects->calls->get(r->objects, key_of(io->put.name).text, NULL);
    TRY(read_contents(r, io->put.name, &io->plain));
    return bytes_equal(buf_bytes(&io->plain), buf_bytes(&io->bytes)) ? OK : ERR_CORRUPT;
}

err_t backup_piece_put(struct repository *r)
{
    struct backup_io *io = r->io;
    seal_name(&r->key, buf_bytes(&io->bytes), io->put.name);
    err_t err = check_stored(r);
    io->put.stored_bytes = 0;
    if (err == OK || err == ERR_TIMED_OUT)
        return err;
    TRY(seal(&r->key, buf_bytes(&io->bytes), SEAL_SAVES_EIGHTH, &r->stored, r->fail));
    io->put.stored_bytes = r->stored.n;
    return r->objects->calls->put(r->objects, key_of(io->put.name).text, buf_bytes(&r->stored),
                                  false);
}

err_t backup_piece_get(struct repository *r, const char *name, struct buf *out)
{
    char found[PIECE_NAME_BYTES + 1];
    TRY(read_contents(r, name, out));
    seal_name(&r->key, buf_bytes(out), found);
    return strcmp(name, found) == 0 ? OK : fail_damaged(r, name);
}

err_t backup_piece_reuse(struct repository *r)
{
    const struct io_get *get = &r->io->get;
    return is_its_turn(get->name, get->check)
               ? backup_piece_get(r, get->name, &r->io->bytes)
               : r->objects->calls->get(r->objects, key_of(get->name).text, NULL);
}

static err_t decode_rows(struct bytes piece)
{
    struct result_ops it = result_ops(piece);
    while (result_next_op(&it)) {
        struct row row;
        struct cell cell;
        if (it.op.kind != OP_ROW && it.op.kind != OP_STATIC_ROW)
            continue;
        TRY(row_decode(it.op.body, &row));
        struct cell_iter cells = row_cells(&row);
        while (cell_next(&cells, &cell))
            continue;
        if (cells.cur.bad)
            return ERR_CORRUPT;
    }
    return it.err;
}

err_t backup_piece_verify(struct repository *r)
{
    TRY(backup_piece_get(r, r->io->get.name, &r->io->bytes));
    return decode_rows(buf_bytes(&r->io->bytes)) == OK ? OK : fail_damaged(r, r->io->get.name);
}

err_t backup_piece_get_list(struct repository *r, const char *name, struct names *out)
{
    struct buf text = {0};
    struct names list;
    struct arena a;
    arena_init(&a, 0);
    err_t err = backup_piece_get(r, name, &text);
    if (err == OK && codec_read(piece_list_members, buf_bytes(&text), &a, &list))
        names_add_all(out, &list);
    else if (err == OK)
        err = fail_damaged(r, name);
    buf_free(&text);
    arena_free(&a);
    return err;
}

static err_t visit_names(const struct names *names, objects_visitor *visit, void *ctx)
{
    names_for_each (name, names)
        TRY(visit(ctx, name));
    return OK;
}

static err_t visit_list(struct repository *r, const char *name, objects_visitor *visit, void *ctx)
{
    struct names list = {0};
    TRY(backup_piece_get_list(r, name, &list));
    err_t err = visit_names(&list, visit, ctx);
    names_free(&list);
    return err;
}

err_t backup_pieces_visit(struct repository *r, const struct manifest_table *tables, size_t count,
                          objects_visitor *visit, void *ctx)
{
    for (size_t i = 0; i < count; i++) {
        const struct manifest_files *files = &tables[i].files;
        TRY(visit_names(&files->pieces, visit, ctx));
        TRY(visit_names(&files->lists, visit, ctx));
        names_for_each (list, &files->lists)
            TRY(visit_list(r, list, visit, ctx));
    }
    return OK;
}

/* --- Checking that pieces exist --------------------------------------------------------------- */

/* One request lists a thousand pieces, which is far quicker than asking for each. */
struct check {
    struct repository *repository;
    struct name_set listed;
    uint64_t missing;
    struct piece_key first;
};

static err_t note_listed(void *ctx, const char *key)
{
    struct check *c = ctx;
    const char *name = backup_piece_name_in(key);
    __atomic_add_fetch(&c->repository->io->files_seen, 1, __ATOMIC_RELAXED);
    if (name)
        name_set_add(&c->listed, name);
    return OK;
}

/* The listing of a network mount may be stale, so a piece that it lacks is looked for by name. */
static err_t check_one(void *ctx, const char *name)
{
    struct check *c = ctx;
    struct objects *o = c->repository->objects;
    if (name_set_has(&c->listed, name))
        return OK;
    err_t err = c->missing ? ERR_NOT_FOUND : o->calls->get(o, key_of(name).text, NULL);
    if (err == ERR_NOT_FOUND && c->missing++ == 0)
        c->first = key_of(name);
    return err == ERR_NOT_FOUND ? OK : err;
}

err_t backup_pieces_check(struct repository *r, const struct manifest_table *tables, size_t count)
{
    struct check c = {.repository = r};
    err_t err = r->objects->calls->list(r->objects, PIECES_FOLDER, note_listed, &c);
    if (err == OK)
        err = backup_pieces_visit(r, tables, count, check_one, &c);
    name_set_free(&c.listed);
    TRY(err);
    if (c.missing > 1)
        return fail_set(r->fail, ERR_CORRUPT, "%s/%s and %llu more files of the backup are missing",
                        r->objects->location, c.first.text, (unsigned long long)c.missing - 1);
    return c.missing ? fail_set(r->fail, ERR_CORRUPT, "%s/%s is missing", r->objects->location,
                                c.first.text)
                     : OK;
}
