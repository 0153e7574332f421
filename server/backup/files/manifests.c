/* The manifests of complete backups, and the records of unfinished ones. See backups_priv.h. */
#include "server/backup/files/backups_priv.h"

#include "cql/base/ascii.h"

enum { RUNNING_MS = 12 * RECORD_PERIOD_MS, EXPIRED_MS = 7 * 24 * 3600 * 1000 };

/* --- The stored form -------------------------------------------------------------------------- */

/* The members that say how to read the rest of a document. */
struct envelope {
    int64_t version;
    const char *checksum;
    struct bytes sealed; /* null: it is not encrypted */
};

static void envelope_members(struct codec *c, void *value)
{
    struct envelope *e = value;
    codec_int(c, "version", &e->version, 1, INT64_MAX);
    codec_optional_text(c, "checksum", &e->checksum, NULL);
    if (codec_has(c, "encrypted_manifest", e->sealed.p != NULL))
        codec_base64(c, "encrypted_manifest", &e->sealed);
}

static void dump(const json_t *v, size_t flags, struct buf *out)
{
    out->n = 0;
    ensure(json_put(out, v, flags));
}

static json_t *parse(struct bytes text)
{
    text = ascii_skip_bom(text);
    return json_loadb((const char *)text.p, text.n, 0, NULL);
}

/* Takes the checksum out, and computes that of the rest. */
static void compute_checksum(json_t *manifest, char out[PIECE_NAME_BYTES + 1])
{
    struct buf text = {0};
    json_object_del(manifest, "checksum");
    dump(manifest, JSON_COMPACT | JSON_SORT_KEYS, &text);
    seal_name(&(struct seal_key){0}, buf_bytes(&text), out);
    buf_free(&text);
}

/* --- Writing ---------------------------------------------------------------------------------- */

static err_t encrypt(struct repository *r, struct buf *text)
{
    TRY(seal(&r->key, buf_bytes(text), SEAL_SAVES_EIGHTH, &r->stored, r->fail));
    json_t *envelope = codec_encode(
        envelope_members, &(struct envelope){MANIFEST_VERSION, NULL, buf_bytes(&r->stored)});
    dump(envelope, JSON_INDENT(1), text);
    json_decref(envelope);
    return OK;
}

err_t document_write(struct repository *r, const char *key, codec_members *members,
                     const void *value, bool is_exclusive)
{
    json_t *manifest = codec_encode(members, value);
    struct objects *o = r->objects;
    struct buf text = {0};
    char checksum[PIECE_NAME_BYTES + 1];
    compute_checksum(manifest, checksum);
    json_object_set_new(manifest, "checksum", json_string(checksum));
    dump(manifest, JSON_INDENT(1), &text);
    json_decref(manifest);
    err_t err = r->key.is_set ? encrypt(r, &text) : OK;
    if (err == OK)
        err = o->calls->put(o, key, buf_bytes(&text), is_exclusive);
    /* An earlier attempt may have succeeded although its response was lost. */
    if (err == ERR_ALREADY_EXISTS && o->calls->get(o, key, &r->stored) == OK &&
        bytes_equal(buf_bytes(&r->stored), buf_bytes(&text)))
        err = OK;
    buf_free(&text);
    return err;
}

/* --- Reading ---------------------------------------------------------------------------------- */

static err_t fail_damaged(struct repository *r, const char *key)
{
    return fail_set(r->fail, ERR_CORRUPT, "%s/%s is damaged", r->objects->location, key);
}

/* Replaces the envelope with its contents. */
static err_t decrypt(struct repository *r, struct bytes sealed, json_t **document)
{
    struct buf text = {0};
    r->stored.n = 0;
    buf_put_bytes(&r->stored, sealed);
    err_t err = unseal(&r->key, &r->stored, &text);
    json_decref(*document);
    *document = err == OK ? parse(buf_bytes(&text)) : NULL;
    buf_free(&text);
    return err;
}

/* Version 1 has no checksum. */
static bool has_its_checksum(json_t *document, const struct envelope *e)
{
    char computed[PIECE_NAME_BYTES + 1];
    if (e->checksum == NULL)
        return e->version == 1 && e->sealed.p == NULL;
    compute_checksum(document, computed);
    return strcmp(e->checksum, computed) == 0;
}

static err_t unwrap(struct repository *r, const char *key, struct arena *a, json_t **document)
{
    const char *at = r->objects->location;
    struct envelope e = {0};
    bool is_malformed = codec_decode(envelope_members, *document, a, &e) != NULL;
    bool is_encrypted = e.sealed.p != NULL;
    if (e.version > MANIFEST_VERSION)
        return fail_set(r->fail, ERR_CONFIG, "%s/%s cannot be read by this version of Helenus", at,
                        key);
    if (is_malformed)
        return fail_damaged(r, key);
    if (is_encrypted != r->key.is_set)
        return fail_set(r->fail, ERR_CONFIG,
                        is_encrypted ? "%s/%s is encrypted: give its key with --key-file"
                                     : "%s/%s is not encrypted: omit --key-file, or use another "
                                       "location for encrypted backups",
                        at, key);
    if (is_encrypted && decrypt(r, e.sealed, document) == ERR_CONFIG)
        return fail_set(r->fail, ERR_CONFIG, "%s/%s was encrypted with another key than that in %s",
                        at, key, r->io->place.key_file);
    if (is_encrypted && codec_decode(envelope_members, *document, a, &e) != NULL)
        return fail_damaged(r, key);
    return has_its_checksum(*document, &e) ? OK : fail_damaged(r, key);
}

err_t document_read(struct repository *r, const char *key, codec_members *members, struct arena *a,
                    void *out)
{
    TRY(r->objects->calls->get(r->objects, key, &r->stored));
    json_t *document = parse(buf_bytes(&r->stored));
    err_t err = unwrap(r, key, a, &document);
    const char *bad_key = err == OK ? codec_decode(members, document, a, out) : NULL;
    json_decref(document);
    return bad_key ? fail_set(r->fail, ERR_CORRUPT,
                              "%s/%s is damaged: its member \"%s\" is missing or malformed",
                              r->objects->location, key, bad_key)
                   : err;
}

/* --- All of them ------------------------------------------------------------------------------ */

static err_t note_folder(void *ctx, const char *name)
{
    if (*name != '.' && strcmp(name, PIECES_FOLDER) != 0)
        names_add(ctx, bytes_str(name));
    return OK;
}

static err_t note_record(void *ctx, const char *key)
{
    if (backup_is_run_id(key + sizeof RECORDS_FOLDER))
        names_add(ctx, bytes_str(key));
    return OK;
}

static err_t visit_found(struct repository *r, struct names *found, bool are_records,
                         manifest_visitor *visit, void *ctx)
{
    names_sort(found);
    names_for_each (name, found) {
        struct manifest_entry e = {.key = name, .tag = name, .is_record = are_records};
        if (!are_records)
            e.key = repository_key(r, e.tag, "manifest.json");
        struct manifest m = {0};
        e.err =
            document_read(r, e.key, are_records ? record_members : manifest_members, &m.arena, &m);
        e.manifest = e.err == OK ? &m : NULL;
        if (are_records)
            e.tag = e.manifest ? m.run.tag : NULL;
        err_t err = e.err == ERR_NOT_FOUND   ? OK
                    : e.err == ERR_TIMED_OUT ? e.err
                                             : visit(r, &e, ctx);
        manifest_free(&m);
        TRY(err);
    }
    return OK;
}

err_t manifests_visit(struct repository *r, manifest_visitor *visit, void *ctx)
{
    struct names found = names_in(r->fail->arena);
    TRY(r->objects->calls->list_folders(r->objects, "", note_folder, &found));
    return visit_found(r, &found, false, visit, ctx);
}

err_t records_visit(struct repository *r, manifest_visitor *visit, void *ctx)
{
    struct names found = names_in(r->fail->arena);
    TRY(r->objects->calls->list(r->objects, RECORDS_FOLDER, note_record, &found));
    return visit_found(r, &found, true, visit, ctx);
}

/* A node knows which of its own backups are running. */
bool record_is_running(const struct repository *r, const struct manifest *record)
{
    const struct manifest_run *run = &record->run;
    if (strcmp(run->host, r->io->host) == 0)
        return names_have(&r->io->runs, bytes_str(run->id));
    return !run->is_stopped &&
           (r->io->time_is_unsure || run->recorded_ms > repository_now_ms(r) - RUNNING_MS);
}

bool record_is_expired(const struct repository *r, const struct manifest *record)
{
    return !r->io->time_is_unsure && record->run.recorded_ms < repository_now_ms(r) - EXPIRED_MS;
}
