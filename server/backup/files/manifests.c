/* The manifests of complete backups, and the records of unfinished ones. See backups_priv.h. */
#include "server/backup/files/backups_priv.h"

#include <openssl/evp.h>
#include <stdlib.h>

#define ENVELOPE "encrypted_manifest"

enum { RUNNING_MS = 12 * RECORD_PERIOD_MS, EXPIRED_MS = 7 * 24 * 3600 * 1000 };

/* --- Bytes in JSON ---------------------------------------------------------------------------- */

static json_t *manifest_blob(struct bytes b)
{
    uint8_t *text = xmalloc((b.n + 2) / 3 * 4 + 1);
    json_t *blob = json_stringn((char *)text, (size_t)EVP_EncodeBlock(text, b.p, (int)b.n));
    free(text);
    return blob;
}

static bool manifest_unblob(const json_t *blob, struct buf *out)
{
    const uint8_t *text = (const uint8_t *)json_string_value(blob);
    size_t length = json_string_length(blob);
    out->n = 0;
    if (length == 0 || length % 4)
        return text && length == 0;
    buf_reserve(out, length / 4 * 3);
    if (EVP_DecodeBlock(out->p, text, (int)length) != (int)(length / 4 * 3))
        return false;
    out->n = length / 4 * 3 - (text[length - 1] == '=') - (text[length - 2] == '=');
    return true;
}

void manifest_add_schema(const struct repository *r, json_t *manifest)
{
    json_object_set_new(manifest, "schema", manifest_blob(buf_bytes(&r->io->schema)));
    json_object_set_new(manifest, "roles", manifest_blob(buf_bytes(&r->io->roles)));
}

err_t manifest_take_schema(struct repository *r, const char *key, const json_t *manifest)
{
    return manifest_unblob(json_object_get(manifest, "schema"), &r->io->schema) &&
                   manifest_unblob(json_object_get(manifest, "roles"), &r->io->roles)
               ? OK
               : fail_set(r->fail, ERR_CORRUPT, "%s/%s is damaged", r->objects->location, key);
}

static void dump(const json_t *v, size_t flags, struct buf *out)
{
    out->n = 0;
    ensure(json_put(out, v, flags));
}

static json_t *parse(struct bytes text)
{
    if (bytes_starts_with(text, bytes_str("\xef\xbb\xbf")))
        text = bytes_skip(text, 3);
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
    json_t *envelope = json_pack("{s:i,s:o}", "version", MANIFEST_VERSION, ENVELOPE,
                                 manifest_blob(buf_bytes(&r->stored)));
    dump(envelope, JSON_INDENT(1), text);
    json_decref(envelope);
    return OK;
}

err_t manifest_write(struct repository *r, const char *key, json_t *manifest, bool is_exclusive)
{
    struct objects *o = r->objects;
    struct buf text = {0};
    char checksum[PIECE_NAME_BYTES + 1];
    compute_checksum(manifest, checksum);
    json_object_set_new(manifest, "checksum", json_string(checksum));
    dump(manifest, JSON_INDENT(1), &text);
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

/* Replaces the envelope with its contents. */
static err_t decrypt(struct repository *r, json_t **manifest)
{
    struct buf text = {0};
    err_t err = manifest_unblob(json_object_get(*manifest, ENVELOPE), &r->stored)
                    ? unseal(&r->key, &r->stored, &text)
                    : ERR_CORRUPT;
    json_decref(*manifest);
    *manifest = err == OK ? parse(buf_bytes(&text)) : NULL;
    buf_free(&text);
    return err;
}

static bool has_its_checksum(json_t *manifest)
{
    char computed[PIECE_NAME_BYTES + 1];
    json_t *given = json_incref(json_object_get(manifest, "checksum"));
    if (given)
        compute_checksum(manifest, computed);
    bool is_same = json_is_string(given) && strcmp(json_string_value(given), computed) == 0;
    json_object_set_new(manifest, "checksum", given);
    return is_same;
}

/* Version 1 has no lists, and names its keyspaces with its CREATE statements. */
static void upgrade(json_t *manifest)
{
    json_t *keyspaces = json_array(), *v;
    size_t i;
    json_array_foreach(json_object_get(manifest, "schema"), i, v)
    {
        json_t *name = json_object_get(v, "keyspace");
        if (!json_equal(name, json_array_get(keyspaces, json_array_size(keyspaces) - 1)))
            json_array_append(keyspaces, name ? name : json_null());
    }
    json_object_del(manifest, "schema");
    json_object_set_new(manifest, "keyspaces", keyspaces);
    json_array_foreach(json_object_get(manifest, "tables"), i, v)
    {
        add_at(v, "files", (json_int_t)json_array_size(json_object_get(v, "pieces")));
        json_object_set_new(v, "lists", json_array());
    }
}

static bool is_well_formed(const json_t *manifest)
{
    json_t *tables = json_object_get(manifest, "tables"),
           *keyspaces = json_object_get(manifest, "keyspaces"), *v;
    size_t i;
    json_array_foreach(keyspaces, i, v)
    {
        if (!json_is_string(v))
            return false;
    }
    json_array_foreach(tables, i, v)
    {
        const char *name = text_at(v, "table");
        if (name == NULL || strchr(name, '.') == NULL ||
            !backup_are_names(json_object_get(v, "pieces")) ||
            !backup_are_names(json_object_get(v, "lists")))
            return false;
    }
    return json_is_array(tables) && json_is_array(keyspaces);
}

static err_t interpret(struct repository *r, const char *key, json_t **manifest)
{
    const char *at = r->objects->location;
    json_int_t version = number_at(*manifest, "version");
    bool is_encrypted = json_object_get(*manifest, ENVELOPE) != NULL;
    if (version > MANIFEST_VERSION)
        return fail_set(r->fail, ERR_CONFIG, "%s/%s cannot be read by this version of Helenus", at,
                        key);
    if (version > 0 && is_encrypted != r->key.is_set)
        return fail_set(r->fail, ERR_CONFIG,
                        is_encrypted ? "%s/%s is encrypted: give its key with --key-file"
                                     : "%s/%s is not encrypted: omit --key-file, or use another "
                                       "location for encrypted backups",
                        at, key);
    if (version > 0 && is_encrypted && decrypt(r, manifest) == ERR_CONFIG)
        return fail_set(r->fail, ERR_CONFIG, "%s/%s was encrypted with another key than that in %s",
                        at, key, r->io->place.key_file);
    bool is_old = version == 1 && !is_encrypted && json_object_get(*manifest, "checksum") == NULL;
    if (is_old)
        upgrade(*manifest);
    return (is_old || has_its_checksum(*manifest)) && is_well_formed(*manifest)
               ? OK
               : fail_set(r->fail, ERR_CORRUPT, "%s/%s is damaged", at, key);
}

err_t manifest_read(struct repository *r, const char *key, json_t **out)
{
    *out = NULL;
    TRY(r->objects->calls->get(r->objects, key, &r->stored));
    json_t *manifest = parse(buf_bytes(&r->stored));
    err_t err = interpret(r, key, &manifest);
    if (err == OK)
        *out = manifest;
    else
        json_decref(manifest);
    return err;
}

/* --- All of them ------------------------------------------------------------------------------ */

struct found {
    struct repository *repository;
    struct buf names; /* of const char * */
};

static void add_name(struct found *f, const char *name)
{
    const char *copy = arena_cstr(f->repository->fail->arena, bytes_str(name));
    buf_put(&f->names, &copy, sizeof copy);
}

static err_t note_folder(void *ctx, const char *name)
{
    if (*name != '.' && strcmp(name, PIECES_FOLDER) != 0)
        add_name(ctx, name);
    return OK;
}

static err_t note_record(void *ctx, const char *key)
{
    if (backup_is_digits(key + sizeof RECORDS_FOLDER, RUN_ID_BYTES))
        add_name(ctx, key);
    return OK;
}

static int compare_names(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static err_t visit_found(struct found *f, bool are_records, manifest_visitor *visit, void *ctx)
{
    struct repository *r = f->repository;
    const char **names = (void *)f->names.p;
    size_t count = f->names.n / sizeof *names;
    if (count)
        qsort(names, count, sizeof *names, compare_names);
    for (size_t i = 0; i < count; i++) {
        struct manifest_entry e = {.key = names[i], .tag = names[i], .is_record = are_records};
        if (!are_records)
            e.key = repository_key(r, e.tag, "manifest.json");
        e.err = manifest_read(r, e.key, &e.manifest);
        if (are_records)
            e.tag = text_at(e.manifest, "tag");
        err_t err = e.err == ERR_NOT_FOUND   ? OK
                    : e.err == ERR_TIMED_OUT ? e.err
                                             : visit(r, &e, ctx);
        json_decref(e.manifest);
        TRY(err);
    }
    return OK;
}

err_t manifests_visit(struct repository *r, manifest_visitor *visit, void *ctx)
{
    struct found f = {r, buf_in(r->fail->arena)};
    TRY(r->objects->calls->list_folders(r->objects, "", note_folder, &f));
    return visit_found(&f, false, visit, ctx);
}

err_t records_visit(struct repository *r, manifest_visitor *visit, void *ctx)
{
    struct found f = {r, buf_in(r->fail->arena)};
    TRY(r->objects->calls->list(r->objects, RECORDS_FOLDER, note_record, &f));
    return visit_found(&f, true, visit, ctx);
}

/* A node knows which of its own backups are running. */
bool record_is_running(const struct repository *r, const json_t *record)
{
    const char *host = text_at(record, "host"), *run = text_at(record, "run");
    if (host && strcmp(host, r->io->host) == 0)
        return run && json_object_get(r->io->runs, run);
    return !json_is_true(json_object_get(record, "stopped")) &&
           number_at(record, "recorded_ms") > repository_now_ms(r) - RUNNING_MS;
}

bool record_is_expired(const struct repository *r, const json_t *record)
{
    return number_at(record, "recorded_ms") < repository_now_ms(r) - EXPIRED_MS;
}
