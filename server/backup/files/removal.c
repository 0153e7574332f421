/* Removes a backup, and the pieces that no other backup uses. server/backup/FORMAT.md explains how
 * a removal and a backup on different nodes stay out of each other's way. */
#include "server/backup/files/backups_priv.h"

#include "cql/base/map.h"

#include <stdlib.h>

enum {
    /* A removal rewrites its marker at this age, and gives up if that has not happened in time. */
    RENEW_MS = 30 * 1000,
    GIVE_UP_MS = 5 * 60 * 1000,
    /* Others ignore a marker of this age. */
    STALE_MS = 15 * 60 * 1000,
};

/* --- Markers ---------------------------------------------------------------------------------- */

static err_t check_marker(void *ctx, const char *key)
{
    struct repository *r = ctx;
    int64_t marked_ms;
    /* This node does not back up while it removes, so its own marker is left from a crash. */
    if (strcmp(key + sizeof REMOVALS_FOLDER, r->io->host) == 0 || strstr(key, ".new"))
        return OK;
    TRY(repository_get_number(r, key, &marked_ms));
    return marked_ms && marked_ms > repository_now_ms(r) - STALE_MS
               ? fail_set(r->fail, ERR_BUSY,
                          "node %s is removing a backup from %s: try again when that has finished",
                          key + sizeof REMOVALS_FOLDER, r->objects->location)
               : OK;
}

err_t removal_check_none(struct repository *r)
{
    return r->objects->calls->list(r->objects, REMOVALS_FOLDER, check_marker, r);
}

struct removal {
    struct repository *repository;
    const char *marker;
    int64_t marked_ms;
    struct name_set used;
    /* The keys that are removed next, and their memory. */
    const char *doomed[OBJECTS_REMOVED_MAX];
    size_t doomed_count;
    struct arena arena;
    /* Of const char *: the manifest and the records of the tag, and expired records. */
    struct buf documents;
    bool is_found;
    /* By the id of a cluster, the time (int64_t) at which its oldest remaining base began. */
    struct map bases;
};

static err_t mark(struct removal *x)
{
    struct repository *r = x->repository;
    int64_t now_ms = repository_now_ms(r), last_ms = x->marked_ms;
    if (last_ms && now_ms - last_ms < RENEW_MS)
        return OK;
    TRY(repository_put_number(r, x->marker, now_ms));
    x->marked_ms = now_ms;
    return last_ms && repository_now_ms(r) - last_ms > GIVE_UP_MS
               ? fail_set(r->fail, ERR_TIMED_OUT,
                          "the removal was held up for more than %d minutes: run it again",
                          GIVE_UP_MS / 60000)
               : OK;
}

/* --- What the other backups use --------------------------------------------------------------- */

static err_t note_used(void *ctx, const char *name)
{
    struct removal *x = ctx;
    name_set_add(&x->used, name);
    return mark(x);
}

/* No restore needs the lists of sections, but the next backup does. */
static void note_sections(struct removal *x, const struct manifest *m)
{
    for (size_t i = 0; i < m->tables_count; i++)
        for (size_t k = 0; k < m->tables[i].sections_count; k++)
            name_set_add(&x->used, m->tables[i].sections[k].list);
}

static err_t fail_unclear(struct repository *r, err_t err)
{
    if (!backup_is_damage(err))
        return err;
    return fail_set(r->fail, ERR_CORRUPT,
                    "%.*s, and that backup may need files that would be removed: remove it first",
                    BYTES_FMT(r->fail->message));
}

static void note_base(struct removal *x, const struct manifest_head *base)
{
    struct arena *a = x->repository->fail->arena;
    int64_t *oldest_ms = map_get(&x->bases, bytes_str(base->cluster.id));
    if (oldest_ms && *oldest_ms <= base->created_ms)
        return;
    oldest_ms = arena_new(a, int64_t);
    *oldest_ms = base->created_ms;
    map_put(&x->bases, arena_dup(a, bytes_str(base->cluster.id)), oldest_ms);
}

static err_t look_at(struct repository *r, const struct manifest_entry *e, void *ctx)
{
    struct removal *x = ctx;
    bool is_asked = e->tag && strcmp(e->tag, r->io->tag) == 0;
    if (e->is_record && e->manifest && record_is_running(r, e->manifest))
        return fail_set(r->fail, ERR_BUSY,
                        "the backup %s is running and needs the files in %s: try again when it has "
                        "finished",
                        e->tag, r->objects->location);
    /* A damaged record cannot be resumed. */
    bool is_useless =
        e->is_record && (e->manifest ? record_is_expired(r, e->manifest) : e->err == ERR_CORRUPT);
    if (e->err != ERR_CONFIG && (is_asked || is_useless)) {
        x->is_found |= is_asked;
        buf_put(&x->documents, &e->key, sizeof e->key);
        return OK;
    }
    if (e->manifest && e->manifest->head.is_base)
        note_base(x, &e->manifest->head);
    if (e->manifest)
        note_sections(x, e->manifest);
    err_t err = e->manifest ? backup_pieces_visit(r, e->manifest->tables, e->manifest->tables_count,
                                                  note_used, x)
                            : e->err;
    return err == OK ? OK : fail_unclear(r, err);
}

/* --- Removing --------------------------------------------------------------------------------- */

static err_t remove_doomed(struct removal *x)
{
    struct objects *o = x->repository->objects;
    TRY(mark(x));
    if (x->doomed_count)
        TRY(o->calls->remove(o, x->doomed, x->doomed_count));
    x->doomed_count = 0;
    arena_reset(&x->arena);
    return OK;
}

static err_t doom(void *ctx, const char *key)
{
    struct removal *x = ctx;
    x->doomed[x->doomed_count++] = arena_cstr(&x->arena, bytes_str(key));
    return x->doomed_count == OBJECTS_REMOVED_MAX ? remove_doomed(x) : OK;
}

bool removal_is_leftover(const char *key)
{
    const char *suffix = strrchr(key, '.');
    return suffix && strncmp(suffix, ".new", 4) == 0 &&
           (suffix[4] == 0 || backup_is_digits(suffix + 4, 16));
}

static err_t sweep_piece(void *ctx, const char *key)
{
    struct removal *x = ctx;
    struct backup_io *io = x->repository->io;
    const char *name = backup_piece_name_in(key);
    bool is_unused = name && !name_set_has(&x->used, name);
    __atomic_add_fetch(&io->files_seen, 1, __ATOMIC_RELAXED);
    io->removed_count += is_unused;
    return is_unused || removal_is_leftover(key) ? doom(x, key) : mark(x);
}

static err_t sweep_leftover(void *ctx, const char *key)
{
    return removal_is_leftover(key) ? doom(ctx, key) : OK;
}

static err_t sweep_archive(void *ctx, const char *folder)
{
    struct removal *x = ctx;
    struct repository *r = x->repository;
    const char *cluster_id = folder + sizeof ARCHIVE_FOLDER;
    const int64_t *oldest_ms = map_get(&x->bases, bytes_str(cluster_id));
    return archive_visit_needless(
        r, cluster_id, oldest_ms ? *oldest_ms - ARCHIVE_NEAR_MS : r->io->now_ms, doom, x);
}

/* The records are read before the manifests: a backup that completes meanwhile writes its manifest
 * before it removes its record, so one of the two is seen. */
static err_t remove_backup(struct removal *x)
{
    struct repository *r = x->repository;
    struct objects *o = r->objects;
    const char *tag = r->io->tag;
    TRY(records_visit(r, look_at, x));
    TRY(manifests_visit(r, look_at, x));
    if (!x->is_found)
        return fail_set(r->fail, ERR_NOT_FOUND, "there is no backup %s/%s", o->location, tag);
    const char *const *documents = (const void *)x->documents.p;
    for (size_t i = 0; i < x->documents.n / sizeof *documents; i++)
        TRY(o->calls->remove(o, &documents[i], 1));
    TRY(doom(x, repository_key(r, tag, "schema.cql")));
    TRY(doom(x, repository_key(r, tag, "schema")));
    TRY(o->calls->list(o, tag, sweep_leftover, x));
    TRY(o->calls->list(o, RECORDS_FOLDER, sweep_leftover, x));
    TRY(o->calls->list(o, PIECES_FOLDER, sweep_piece, x));
    if (x->used.count == 0)
        TRY(o->calls->list(o, TURNS_FOLDER, doom, x));
    TRY(o->calls->list_folders(o, ARCHIVE_FOLDER, sweep_archive, x));
    return remove_doomed(x);
}

static err_t note_any(void *ctx, const char *name)
{
    *(bool *)ctx |= *name != '.' || strcmp(name, RECORDS_FOLDER) == 0;
    return OK;
}

err_t removal_run(struct repository *r)
{
    struct objects *o = r->objects;
    bool has_any = false;
    /* A mistyped directory is not created for the marker. */
    TRY(o->calls->list_folders(o, "", note_any, &has_any));
    if (!has_any)
        return fail_set(r->fail, ERR_NOT_FOUND, "there is no backup %s/%s", o->location,
                        r->io->tag);
    struct removal *x = arena_new(r->fail->arena, struct removal);
    x->repository = r;
    x->marker = repository_key(r, REMOVALS_FOLDER, r->io->host);
    x->documents = buf_in(r->fail->arena);
    r->io->removed_count = 0;
    TRY(mark(x));
    err_t err = remove_backup(x);
    map_free(&x->bases);
    struct fail first = *r->fail;
    err_t unmarked = o->calls->remove(o, &x->marker, 1);
    if (err != OK)
        *r->fail = first;
    name_set_free(&x->used);
    arena_free(&x->arena);
    return err != OK ? err : unmarked;
}
