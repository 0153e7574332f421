/* See backups.h. The tasks that concern whole backups are here. */
#include "server/backup/files/backups.h"

#include "server/backup/files/backups_priv.h"
#include "server/backup/files/private_tmp.h"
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

/* --- Beginning a backup ----------------------------------------------------------------------- */

static err_t write_record(struct repository *r, json_t *record)
{
    json_object_set_new(record, "host", json_string(r->io->host));
    json_object_set_new(record, "run", json_string(r->io->run));
    json_object_set_new(record, "recorded_ms", json_integer(r->io->now_ms));
    return manifest_write(r, repository_key(r, RECORDS_FOLDER, r->io->run), record, false);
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
    if (!backup_is_in_s3(o->location) && private_tmp_holds(o->location))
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
    return r->objects->calls->put(r->objects, archive_key(r, "settings", r->io->run), bytes_str(""),
                                  false);
}

static err_t begin(struct repository *r, const char *tag, json_t *record)
{
    struct objects *o = r->objects;
    TRY(check_location(r));
    err_t err = o->calls->get(o, repository_key(r, tag, "manifest.json"), NULL);
    if (err != ERR_NOT_FOUND)
        return err == OK ? fail_exists(r, tag) : err;
    TRY(write_record(r, record));
    err = removal_check_none(r);
    if (err == ERR_BUSY)
        TRY(remove_record(r, r->io->run));
    return err;
}

static err_t find_interrupted(struct repository *r, const struct manifest_entry *e, void *ctx)
{
    struct backup_io *io = ctx;
    if (e->err == ERR_CONFIG)
        return e->err;
    if (!backup_is_tag(e->tag) || (io->tag && strcmp(e->tag, io->tag) != 0) ||
        !backup_is_digits(text_at(e->manifest, "run"), RUN_ID_BYTES) ||
        record_is_expired(r, e->manifest) ||
        (io->result &&
         number_at(io->result, "recorded_ms") > number_at(e->manifest, "recorded_ms")))
        return OK;
    json_decref(io->result);
    io->result = json_incref(e->manifest);
    return OK;
}

static err_t resume(struct repository *r)
{
    struct backup_io *io = r->io;
    TRY(records_visit(r, find_interrupted, io));
    if (io->result == NULL)
        return fail_set(r->fail, ERR_NOT_FOUND, "there is no interrupted backup%s%s in %s",
                        io->tag ? " " : "", io->tag ? io->tag : "", r->objects->location);
    const char *tag = text_at(io->result, "tag"),
               *before = arena_cstr(r->fail->arena, bytes_str(text_at(io->result, "run")));
    if (record_is_running(r, io->result))
        return fail_set(r->fail, ERR_BUSY,
                        "the backup %s seems to be running still. If its node has died, resume it "
                        "there, or wait for two minutes",
                        tag);
    json_object_del(io->result, "stopped");
    TRY(begin(r, tag, io->result));
    return remove_record(r, before);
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

static json_t *manifest_of_record(const struct repository *r)
{
    static const char *const of_records[] = {"tag", "host", "run", "recorded_ms", "asked"};
    const struct backup_io *io = r->io;
    json_t *manifest = json_deep_copy(io->json), *tables = json_object_get(manifest, "tables");
    for (size_t i = 0; i < json_array_size(tables); i++)
        json_object_del(json_array_get(tables, i), "left");
    for (size_t i = 0; i < sizeof of_records / sizeof *of_records; i++)
        json_object_del(manifest, of_records[i]);
    manifest_add_schema(r, manifest);
    return manifest;
}

static err_t commit(struct repository *r)
{
    struct backup_io *io = r->io;
    struct objects *o = r->objects;
    TRY(write_record(r, io->json));
    TRY(removal_check_none(r));
    TRY(backup_pieces_check(r, json_object_get(io->json, "tables")));
    json_t *manifest = manifest_of_record(r);
    err_t err = manifest_write(r, repository_key(r, io->tag, "manifest.json"), manifest, true);
    json_decref(manifest);
    if (err != OK)
        return err == ERR_ALREADY_EXISTS ? fail_exists(r, io->tag) : err;
    if (!r->key.is_set)
        TRY(o->calls->put(o, repository_key(r, io->tag, "schema.cql"), buf_bytes(&io->cql), false));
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

static json_t *summary_of(const json_t *manifest)
{
    static const char *const copied[] = {"created_ms", "finished_ms", "cluster",
                                         "keyspaces",  "cluster_id",  "is_base"};
    const json_t *tables = json_object_get(manifest, "tables");
    json_t *summary = json_pack("{s:I,s:i,s:i}", "tables", (json_int_t)json_array_size(tables),
                                "rows", 0, "bytes", 0);
    for (size_t i = 0; i < sizeof copied / sizeof *copied; i++)
        json_object_set(summary, copied[i], json_object_get(manifest, copied[i]));
    for (size_t i = 0; i < json_array_size(tables); i++) {
        add_at(summary, "rows", number_at(json_array_get(tables, i), "rows"));
        add_at(summary, "bytes", number_at(json_array_get(tables, i), "bytes"));
    }
    return summary;
}

static err_t add_summary(struct repository *r, const struct manifest_entry *e, void *list)
{
    if (e->err == ERR_CONFIG)
        return e->err;
    if (e->tag == NULL || (e->is_record && record_is_expired(r, e->manifest)))
        return OK;
    /* A folder may have been renamed to something that no command can name. */
    json_t *tag = json_string(e->tag), *summary = summary_of(e->manifest);
    bool is_readable = e->manifest && tag;
    const char *state = !is_readable                        ? "unreadable"
                        : !e->is_record                     ? "complete"
                        : record_is_running(r, e->manifest) ? "running"
                                                            : "interrupted";
    json_object_set_new(summary, "tag", tag ? tag : json_of_text(bytes_str(e->tag)));
    json_object_set_new(summary, "state", json_string(state));
    if (!is_readable)
        json_object_set_new(summary, "problem",
                            json_of_text(tag ? r->fail->message
                                             : bytes_str("the name of its folder is not UTF-8")));
    size_t at = json_array_size(list);
    while (at &&
           number_at(json_array_get(list, at - 1), "created_ms") > number_at(summary, "created_ms"))
        at--;
    json_array_insert_new(list, at, summary);
    return OK;
}

static err_t catalog(struct repository *r)
{
    r->io->result = json_array();
    TRY(manifests_visit(r, add_summary, r->io->result));
    return records_visit(r, add_summary, r->io->result);
}

static err_t open_backup(struct repository *r)
{
    struct backup_io *io = r->io;
    struct objects *o = r->objects;
    const char *key = repository_key(r, io->tag, "manifest.json");
    err_t err = manifest_read(r, key, &io->result);
    if (err == ERR_NOT_FOUND)
        return fail_set(r->fail, err, "there is no backup %s in %s", io->tag, o->location);
    TRY(err);
    io->roles.n = 0;
    if (number_at(io->result, "version") == 1)
        return o->calls->get(o, repository_key(r, io->tag, "schema"), &io->schema);
    return manifest_take_schema(r, key, io->result);
}

/* --- Tasks ------------------------------------------------------------------------------------ */

static err_t run(struct repository *r)
{
    struct backup_io *io = r->io;
    const struct backup_place *p = &io->place;
    if (backup_is_in_s3(p->location))
        TRY(objects_in_s3(p->location, p->s3, &r->objects, r->fail));
    else
        r->objects = objects_in_directory(p->location, r->fail);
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
    case IO_BEGIN: return begin(r, io->tag, io->json);
    case IO_RESUME: return resume(r);
    case IO_RECORD: return write_record(r, io->json);
    case IO_COMMIT: return commit(r);
    case IO_PROBE: return probe(r);
    case IO_PUT: return backup_piece_put(r);
    case IO_GET: return backup_piece_get(r, io->name, &io->bytes);
    case IO_VERIFY: return backup_piece_verify(r);
    case IO_GET_LIST: return backup_piece_get_list(r, io->name, &io->result);
    case IO_CATALOG: return catalog(r);
    case IO_OPEN: return open_backup(r);
    case IO_CHECK: return backup_pieces_check(r, io->json);
    case IO_REMOVE: return removal_run(r);
    case IO_ARCHIVE_BEGIN: return begin_archive(r);
    case IO_SEND_STATE: return archive_send_state(r);
    case IO_SEND_LOG: return archive_send_log(r);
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
    if (io->task != IO_PUT && io->task != IO_GET && io->task != IO_SEND_LOG)
        buf_free(&r.stored);
    io->stored = r.stored;
}
