/* See backups.h. The tasks that concern whole backups are here. */
#include "server/backup/files/backups.h"

#include "server/backup/files/backups_priv.h"
#include "server/backup/files/risky_paths.h"
#include "server/os/monotonic.h"

#include <stdlib.h>

int64_t repository_now_ms(const struct repository *r)
{
    return r->io->now_ms + monotonic_ms() - r->began_ms;
}

const char *repository_key(struct repository *r, const char *folder, const char *name)
{
    return (const char *)arena_printf(r->fail->arena, "%s/%s", folder, name).p;
}

err_t repository_get_number(struct repository *r, const char *key, int64_t *out)
{
    char digits[24] = "";
    err_t err = r->objects->calls->get(r->objects, key, &r->stored);
    if (err == OK && r->stored.n < sizeof digits)
        memcpy(digits, buf_bytes(&r->stored).p, r->stored.n);
    *out = strtoll(digits, NULL, 10);
    return err == ERR_NOT_FOUND ? OK : err;
}

err_t repository_put_number(struct repository *r, const char *key, int64_t n)
{
    return r->objects->calls->put(r->objects, key,
                                  arena_printf(r->fail->arena, "%lld\n", (long long)n), false);
}

/* --- Beginning a backup ----------------------------------------------------------------------- */

static err_t write_record(struct repository *r)
{
    struct manifest *record = r->io->manifest;
    record->run.host = r->io->host;
    record->run.id = r->io->run;
    record->run.recorded_ms = r->io->now_ms;
    return document_write(r, repository_key(r, RECORDS_FOLDER, r->io->run), record_members, record,
                          false);
}

static err_t remove_record(struct repository *r, const char *run)
{
    return r->objects->calls->remove(r->objects,
                                     (const char *[]){repository_key(r, RECORDS_FOLDER, run)}, 1);
}

static err_t fail_exists(struct repository *r, const char *tag)
{
    return fail_set(r->fail, ERR_ALREADY_EXISTS, "%s/%s already exists", r->objects->location, tag);
}

/* All backups of a location have the same key, or none: a forgotten --key-file must not leave rows
 * in the clear. The first manifest that can be read decides, and ERR_CANCELLED ends the search. */
static err_t check_key(struct repository *r, const struct manifest_entry *e, void *ctx)
{
    (void)r;
    (void)ctx;
    return e->manifest ? ERR_CANCELLED : e->err == ERR_CONFIG ? e->err : OK;
}

static err_t check_location(struct repository *r)
{
    struct objects *o = r->objects;
    bool is_directory = !location_scheme(r->io->place.location)->is_shared;
    r->io->is_in_data_directory =
        is_directory && r->io->data_directory && path_is_inside(o->location, r->io->data_directory);
    if (is_directory && path_is_in_private_tmp(o->location))
        return fail_set(r->fail, ERR_INVALID,
                        "%s is in the service's private temporary directory, which nobody else "
                        "sees and which a restart deletes: use a directory such as "
                        "/var/lib/helenus/backups",
                        o->location);
    err_t err = manifests_visit(r, check_key, NULL);
    return err == ERR_CANCELLED ? OK : err;
}

static err_t begin_archive(struct repository *r)
{
    TRY(check_location(r));
    return r->objects->calls->put(r->objects,
                                  archive_key(r, r->io->send.cluster_id, "settings", r->io->run),
                                  bytes_str(""), false);
}

static err_t begin(struct repository *r)
{
    const char *tag = r->io->manifest->run.tag;
    struct objects *o = r->objects;
    TRY(check_location(r));
    err_t err = o->calls->get(o, repository_key(r, tag, "manifest.json"), NULL);
    if (err != ERR_NOT_FOUND)
        return err == OK ? fail_exists(r, tag) : err;
    if (r->io->task == IO_BEGIN)
        TRY(turns_take(r));
    TRY(write_record(r));
    err = removal_check_none(r);
    if (err == ERR_BUSY)
        TRY(remove_record(r, r->io->run));
    return err;
}

struct interrupted {
    const char *key;
    int64_t recorded_ms;
};

static err_t find_interrupted(struct repository *r, const struct manifest_entry *e, void *ctx)
{
    struct interrupted *newest = ctx;
    const char *asked = r->io->tag;
    if (e->err != OK)
        return backup_is_damage(e->err) ? OK : e->err;
    if (strcmp(e->manifest->head.cluster.id, r->io->manifest->head.cluster.id) == 0 &&
        (asked == NULL || strcmp(e->tag, asked) == 0) && !record_is_expired(r, e->manifest) &&
        e->manifest->run.recorded_ms >= newest->recorded_ms)
        *newest = (struct interrupted){e->key, e->manifest->run.recorded_ms};
    return OK;
}

static err_t resume(struct repository *r)
{
    struct backup_io *io = r->io;
    struct manifest *record = io->manifest;
    struct interrupted found = {0};
    TRY(records_visit(r, find_interrupted, &found));
    if (found.key == NULL)
        return fail_set(r->fail, ERR_NOT_FOUND,
                        "there is no interrupted backup%s%s of this cluster in %s",
                        io->tag ? " " : "", io->tag ? io->tag : "", r->objects->location);
    manifest_free(record);
    TRY(document_read(r, found.key, record_members, &record->arena, record));
    if (record_is_running(r, record))
        return fail_set(r->fail, ERR_BUSY,
                        "the backup %s seems to be running still. If its node has died, resume it "
                        "there, or wait for two minutes",
                        record->run.tag);
    record->run.is_stopped = false;
    TRY(begin(r));
    return r->objects->calls->remove(r->objects, &found.key, 1);
}

/* --- Completing it ---------------------------------------------------------------------------- */

/* Also removes the records of earlier attempts with this tag, and expired ones. */
static err_t drop_needless_record(struct repository *r, const struct manifest_entry *e, void *ctx)
{
    (void)ctx;
    bool is_needless =
        e->tag && (strcmp(e->key + sizeof RECORDS_FOLDER, r->io->run) == 0 ||
                   record_is_expired(r, e->manifest) ||
                   (strcmp(e->tag, r->io->tag) == 0 && !record_is_running(r, e->manifest)));
    return is_needless ? r->objects->calls->remove(r->objects, &e->key, 1) : OK;
}

static err_t commit(struct repository *r)
{
    struct backup_io *io = r->io;
    struct objects *o = r->objects;
    TRY(write_record(r));
    TRY(removal_check_none(r));
    TRY(backup_pieces_check(r, io->manifest->tables, io->manifest->tables_count));
    TRY(turns_end(r));
    err_t err = document_write(r, repository_key(r, io->tag, "manifest.json"), manifest_members,
                               io->manifest, true);
    if (err != OK)
        return err == ERR_ALREADY_EXISTS ? fail_exists(r, io->tag) : err;
    if (!r->key.is_set)
        TRY(o->calls->put(o, repository_key(r, io->tag, "schema.cql"), buf_bytes(&io->bytes),
                          false));
    TRY(turns_note_latest(r));
    return records_visit(r, drop_needless_record, NULL);
}

/* --- Looking at backups ----------------------------------------------------------------------- */

static err_t probe(struct repository *r)
{
    const struct backup_io *io = r->io;
    return r->objects->calls->get(r->objects,
                                  io->run ? repository_key(r, RECORDS_FOLDER, io->run)
                                          : repository_key(r, io->tag, "manifest.json"),
                                  NULL);
}

static struct catalog_entry summary_of(struct repository *r, const struct manifest_entry *e,
                                       struct arena *a)
{
    const struct manifest *m = e->manifest;
    struct catalog_entry s = {
        .tag = arena_cstr(a, bytes_str(e->tag)), .state = BACKUP_UNREADABLE, .err = e->err};
    /* A folder may have been renamed to something that no command can name. */
    if (!utf8_is_well_formed(bytes_str(e->tag)))
        s.err = fail_set(r->fail, ERR_CORRUPT, "the name of its folder is not UTF-8");
    if (s.err != OK) {
        s.problem = arena_cstr(a, r->fail->message);
        return s;
    }
    s.state = !e->is_record             ? BACKUP_COMPLETE
              : record_is_running(r, m) ? BACKUP_RUNNING
                                        : BACKUP_INTERRUPTED;
    s.totals = manifest_totals(m);
    s.head = m->head;
    s.head.cluster = backup_cluster_copy(&m->head.cluster, a);
    s.head.left_out = names_copy(&m->head.left_out, a);
    s.head.keyspaces = names_copy(&m->head.keyspaces, a);
    return s;
}

static err_t add_summary(struct repository *r, const struct manifest_entry *e, void *entries)
{
    struct catalog *c = r->io->catalog;
    if (e->err == ERR_CONFIG)
        return e->err;
    if (e->tag == NULL || (e->is_record && record_is_expired(r, e->manifest)))
        return OK;
    struct catalog_entry summary = summary_of(r, e, &c->arena);
    size_t at = c->count++;
    buf_extend(entries, sizeof summary);
    c->entries = (void *)((struct buf *)entries)->p;
    for (; at && c->entries[at - 1].head.created_ms > summary.head.created_ms; at--)
        c->entries[at] = c->entries[at - 1];
    c->entries[at] = summary;
    return OK;
}

static err_t catalog(struct repository *r)
{
    struct catalog *c = r->io->catalog;
    struct buf entries = buf_in(&c->arena);
    arena_free(&c->arena);
    c->count = 0;
    TRY(manifests_visit(r, add_summary, &entries));
    return records_visit(r, add_summary, &entries);
}

static err_t open_backup(struct repository *r)
{
    struct manifest *m = r->io->manifest;
    struct objects *o = r->objects;
    const char *tag = r->io->tag;
    manifest_free(m);
    err_t err =
        document_read(r, repository_key(r, tag, "manifest.json"), manifest_members, &m->arena, m);
    if (err != OK)
        manifest_free(m);
    if (err == ERR_NOT_FOUND)
        return fail_set(r->fail, err, "there is no backup %s in %s", tag, o->location);
    if (err != OK || m->version > 1)
        return err;
    TRY(o->calls->get(o, repository_key(r, tag, "schema"), &r->stored));
    m->schema = arena_dup(&m->arena, buf_bytes(&r->stored));
    return OK;
}

static err_t open_latest(struct repository *r)
{
    struct manifest *m = r->io->latest.found;
    const char *tag;
    TRY(turns_find_latest(r, r->io->latest.record, &tag));
    err_t err =
        document_read(r, repository_key(r, tag, "manifest.json"), manifest_members, &m->arena, m);
    if (err != OK)
        manifest_free(m);
    return err;
}

/* --- Tasks ------------------------------------------------------------------------------------ */

static err_t open_location(struct repository *r)
{
    static err_t (*const constructors[])(const char *, const struct s3_options *, struct objects **,
                                         struct fail *) = {
#define X(prefix, constructor, ...) constructor,
#include "server/backup/documents/schemes.def"
#undef X
    };
    const struct backup_place *p = &r->io->place;
    return constructors[location_scheme(p->location) - location_schemes](p->location, p->s3,
                                                                         &r->objects, r->fail);
}

static err_t run(struct repository *r)
{
    struct backup_io *io = r->io;
    const struct backup_place *p = &io->place;
    TRY(open_location(r));
    if (p->key_file)
        TRY(seal_read_key(p->key_file, &r->key, r->fail));
    /* Every task compares the key, because its file may be replaced during a backup. */
    char id[KEY_ID_BYTES + 1];
    seal_key_id(&r->key, id);
    if (*io->key_id && strcmp(id, io->key_id) != 0)
        return fail_set(r->fail, ERR_CONFIG,
                        "the key file does not hold the key with which the command began");
    memcpy(io->key_id, id, sizeof id);
    switch (io->task) {
    case IO_BEGIN: return begin(r);
    case IO_RESUME: return resume(r);
    case IO_RECORD: return write_record(r);
    case IO_COMMIT: return commit(r);
    case IO_PROBE: return probe(r);
    case IO_PUT: return backup_piece_put(r);
    case IO_GET: return backup_piece_get(r, io->get.name, &io->bytes);
    case IO_VERIFY: return backup_piece_verify(r);
    case IO_REUSE: return backup_piece_reuse(r);
    case IO_GET_LIST: return backup_piece_get_list(r, io->get.name, io->get.list);
    case IO_CATALOG: return catalog(r);
    case IO_OPEN: return open_backup(r);
    case IO_OPEN_LATEST: return open_latest(r);
    case IO_CHECK: return backup_pieces_check(r, io->check.tables, io->check.count);
    case IO_REMOVE: return removal_run(r);
    case IO_NOTE_DAMAGE: return turns_note_damage(r, io->is_damaged);
    case IO_ARCHIVE_BEGIN: return begin_archive(r);
    case IO_SEND_STATE: return archive_send_state(r);
    case IO_READ_LOG: return archive_read_log(r);
    case IO_SEND_CHUNK: return archive_send_chunk(r);
    case IO_ARCHIVE_SURVEY: return archive_survey(r);
    case IO_GET_LOG: return archive_get_log(r);
    }
    return ERR_INVALID;
}

void backups_work(void *arg)
{
    struct backup_io *io = arg;
    struct repository r = {
        .io = io, .fail = &io->fail, .began_ms = monotonic_ms(), .stored = io->stored};
    io->err = run(&r);
    explicit_bzero(&r.key, sizeof r.key);
    if (io->task != IO_PUT && io->task != IO_GET && io->task != IO_REUSE &&
        io->task != IO_SEND_CHUNK)
        buf_free(&r.stored);
    io->stored = r.stored;
}
