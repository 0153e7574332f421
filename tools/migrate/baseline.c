/* See baseline.h. */
#include "tools/migrate/baseline.h"

#include "client/shell/files.h"
#include "cql/base/hash.h"
#include "cql/sstable/files.h"
#include "cql/types/value.h"

#include <errno.h>
#include <unistd.h>

enum { HEAD_BYTES = 8, TOKEN_BYTES = 8, RECORD_BYTES_MAX = 64 << 20 };

static err_t failed(const char *path, struct fail *fail)
{
    return fail_set(fail, ERR_CONFIG, "%s: %s", path, strerror(errno));
}

/* --- The directory ---------------------------------------------------------------------------- */

static const char *path_in(const char *directory, const char *name, struct arena *a)
{
    return (const char *)arena_printf(a, "%s/%s", directory, name).p;
}

const char *baseline_directory(const char *state_path, const uint8_t id[16], struct arena *a)
{
    struct buf path = buf_in(a);
    buf_printf(&path, "%s.baseline/", state_path);
    uuid_print(id, &path);
    return arena_cstr(a, buf_bytes(&path));
}

err_t baseline_prepare(const char *directory, bool clears, struct fail *fail)
{
    const char **names;
    size_t count;
    if (!directory_make_for(path_in(directory, "complete", fail->arena), fail->arena))
        return failed(directory, fail);
    TRY(sstable_files_list(directory, fail->arena, &names, &count, fail));
    for (size_t i = 0; clears && i < count; i++)
        if (unlink(path_in(directory, names[i], fail->arena)) != 0)
            return failed(directory, fail);
    return OK;
}

bool baseline_is_complete(const char *directory, struct arena *a)
{
    return access(path_in(directory, "complete", a), F_OK) == 0;
}

err_t baseline_set_complete(const char *directory, struct fail *fail)
{
    const char *path = path_in(directory, "complete", fail->arena);
    return file_write_private(path, bytes_str(""), fail->arena) ? OK : failed(path, fail);
}

/* --- Records ---------------------------------------------------------------------------------- */

void baseline_put_token(struct buf *key, int64_t token)
{
    buf_be64(key, (uint64_t)token ^ (uint64_t)INT64_MIN);
}

static int64_t token_of(struct bytes key)
{
    return (int64_t)(load_be64(key.p) ^ (uint64_t)INT64_MIN);
}

/* Returns false if what follows is neither a record nor the end of the file. */
static bool read_record(struct baseline_reader *r)
{
    r->key = BYTES_NULL;
    r->record.n = 0;
    if (r->file == NULL)
        return true;
    size_t got = fread(buf_extend(&r->record, HEAD_BYTES), 1, HEAD_BYTES, r->file);
    if (got < HEAD_BYTES)
        return got == 0 && !ferror(r->file);
    uint32_t n = load_be32(r->record.p), crc = load_be32(r->record.p + 4);
    if (n > RECORD_BYTES_MAX || fread(buf_extend(&r->record, n), 1, n, r->file) != n ||
        crc32c(0, r->record.p + HEAD_BYTES, n) != crc)
        return false;
    struct cur c = cur_of(bytes_of(r->record.p + HEAD_BYTES, n));
    r->key = cur_lstr(&c);
    r->value = bytes_of(c.p, cur_left(&c));
    return cur_ok(&c) && r->key.n >= TOKEN_BYTES;
}

/* Goes to the next old record. With `keeps`, the current one is copied to the new file. */
static err_t advance(struct baseline *b, bool keeps, struct fail *fail)
{
    if (keeps && fwrite(b->old.record.p, b->old.record.n, 1, b->new) != 1)
        return failed(b->new_path, fail);
    return read_record(&b->old)
               ? OK
               : fail_set(
                     fail, ERR_CORRUPT,
                     "%s is damaged; delete its directory to continue without the table's baseline",
                     b->path);
}

err_t baseline_get(struct baseline *b, struct bytes key, struct bytes *out, struct fail *fail)
{
    while (b->old.key.p && bytes_compare(b->old.key, key) < 0)
        TRY(advance(b, false, fail));
    *out = b->old.key.p && bytes_equal(b->old.key, key) ? b->old.value : BYTES_NULL;
    return OK;
}

void baseline_put(struct baseline *b, struct bytes key, struct bytes value)
{
    size_t at = b->pending.n;
    buf_extend(&b->pending, HEAD_BYTES);
    buf_lstr(&b->pending, key);
    buf_put_bytes(&b->pending, value);
    struct bytes body = bytes_skip(buf_bytes(&b->pending), at + HEAD_BYTES);
    store_be32(b->pending.p + at, (uint32_t)body.n);
    store_be32(b->pending.p + at + 4, crc32c(0, body.p, body.n));
}

err_t baseline_commit(struct baseline *b, struct fail *fail)
{
    if ((b->pending.n && fwrite(b->pending.p, b->pending.n, 1, b->new) != 1) || fflush(b->new) != 0)
        return failed(b->new_path, fail);
    b->pending.n = 0;
    return OK;
}

/* --- Versions of a range ---------------------------------------------------------------------- */

static err_t open_files(struct baseline *b, const char *mode, struct fail *fail)
{
    b->old.file = fopen(b->path, "re");
    if (b->old.file == NULL && errno != ENOENT)
        return failed(b->path, fail);
    b->new = fopen(b->new_path, mode);
    return b->new ? advance(b, false, fail) : failed(b->new_path, fail);
}

void baseline_close(struct baseline *b)
{
    if (b->old.file)
        fclose(b->old.file);
    if (b->new)
        fclose(b->new);
    buf_free(&b->old.record);
    buf_free(&b->pending);
    b->old = (struct baseline_reader){0};
    b->new = NULL;
}

/* Appends the remaining old records to the new file, which then replaces the old one. */
static err_t replace(struct baseline *b, struct fail *fail)
{
    while (b->old.key.p)
        TRY(advance(b, true, fail));
    bool is_empty = ftello(b->new) == 0;
    if (fflush(b->new) != 0 || (!is_empty && fdatasync(fileno(b->new)) != 0) ||
        rename(b->new_path, b->path) != 0 || (is_empty && unlink(b->path) != 0))
        return failed(b->new_path, fail);
    baseline_close(b);
    return OK;
}

/* Completes the new file of an interrupted attempt, whose last record may be torn. */
static err_t recover(struct baseline *b, struct fail *fail)
{
    TRY(open_files(b, "r+e", fail));
    struct baseline_reader r = {.file = b->new};
    off_t end = 0;
    err_t err = OK;
    for (; err == OK && read_record(&r) && r.key.p; end += (off_t)r.record.n)
        while (err == OK && b->old.key.p && bytes_compare(b->old.key, r.key) <= 0)
            err = advance(b, false, fail);
    buf_free(&r.record);
    TRY(err);
    if (ferror(b->new) || fseeko(b->new, end, SEEK_SET) != 0 || ftruncate(fileno(b->new), end) != 0)
        return failed(b->new_path, fail);
    return replace(b, fail);
}

err_t baseline_open(struct baseline *b, const char *directory, uint32_t range, int64_t after,
                    struct fail *fail)
{
    if (snprintf(b->path, PATH_MAX, "%s/%u", directory, range) >= PATH_MAX ||
        snprintf(b->new_path, PATH_MAX, "%s/%u.new", directory, range) >= PATH_MAX)
        return fail_set(fail, ERR_CONFIG, "%s: the path is too long", directory);
    b->was_interrupted = access(b->new_path, F_OK) == 0;
    if (b->was_interrupted)
        TRY(recover(b, fail));
    TRY(open_files(b, "we", fail));
    while (b->old.key.p && token_of(b->old.key) <= after)
        TRY(advance(b, true, fail));
    return OK;
}

err_t baseline_finish(struct baseline *b, int64_t last, struct fail *fail)
{
    while (b->old.key.p && token_of(b->old.key) <= last)
        TRY(advance(b, false, fail));
    return replace(b, fail);
}
