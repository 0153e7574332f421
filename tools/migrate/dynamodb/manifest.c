/* See manifest.h. */
#include "tools/migrate/dynamodb/manifest.h"

#include "cql/base/ascii.h"
#include "cql/base/base64.h"
#include "cql/base/md5.h"
#include "cql/types/calendar.h"
#include "cql/types/json_tree.h"

enum { VALUES_MAX = 4096 };
static const int64_t items_max = INT64_C(1) << 50;

static err_t parse(struct bytes text, struct arena *a, const struct json **out, struct fail *fail)
{
    struct json_error error;
    return json_parse_strict(text, VALUES_MAX, a, out, &error)
               ? OK
               : fail_set(fail, ERR_CORRUPT, "it is not JSON: %.*s", BYTES_FMT(error.message));
}

static err_t lacks(const char *member, struct fail *fail)
{
    return fail_set(fail, ERR_CORRUPT, "%s is missing or not valid", member);
}

static err_t read_text(const struct json *j, const char *member, struct bytes *out,
                       struct fail *fail)
{
    *out = json_get_text(j, member);
    return out->n && !memchr(out->p, 0, out->n) ? OK : lacks(member, fail);
}

static err_t read_time(const struct json *j, const char *member, int64_t *ms_out, struct fail *fail)
{
    struct bytes text;
    TRY(read_text(j, member, &text, fail));
    return timestamp_parse(text, NULL, ms_out) && *ms_out > 0 ? OK : lacks(member, fail);
}

static err_t read_count(const struct json *j, uint64_t *out, struct fail *fail)
{
    int64_t count = json_get_integer(j, "itemCount", -1);
    *out = (uint64_t)count;
    return count >= 0 && count <= items_max ? OK : lacks("itemCount", fail);
}

/* Returns what follows the last slash. */
static struct bytes last_part(struct bytes path)
{
    const uint8_t *slash = memrchr(path.p, '/', path.n);
    return slash ? bytes_skip(path, (size_t)(slash + 1 - path.p)) : path;
}

static bool read_md5(struct bytes text, uint8_t out[MD5_BYTES])
{
    size_t digits = base64_digits_for(MD5_BYTES);
    if (text.n == digits + 2 && bytes_equal_str(bytes_skip(text, digits), "=="))
        return base64_decode(BASE64_STANDARD, bytes_of(text.p, digits), out) == digits;
    bool is_hex = text.n == 2 * MD5_BYTES;
    for (size_t i = 0; is_hex && i < MD5_BYTES; i++) {
        int high = hex_digit(text.p[2 * i]), low = hex_digit(text.p[2 * i + 1]);
        is_hex = high >= 0 && low >= 0;
        out[i] = (uint8_t)(high * 16 + low);
    }
    return is_hex;
}

bool manifest_has_checksum(struct bytes text, struct bytes checksum_file)
{
    uint8_t wanted[MD5_BYTES], found[MD5_BYTES];
    md5(text, found);
    return read_md5(ascii_trim_as_java(checksum_file), wanted) &&
           memcmp(wanted, found, MD5_BYTES) == 0;
}

static err_t read_period(const struct json *j, struct table_export *out, struct fail *fail)
{
    struct bytes view = json_get_text(j, "outputView");
    out->has_old_images = bytes_equal_str(view, "NEW_AND_OLD_IMAGES");
    /* The API and the guide spell the other view differently. */
    if (!out->has_old_images && !bytes_equal_str(view, "NEW_IMAGE") &&
        !bytes_equal_str(view, "NEW_IMAGES"))
        return lacks("outputView", fail);
    TRY(read_time(j, "exportFromTime", &out->from_ms, fail));
    TRY(read_time(j, "exportToTime", &out->to_ms, fail));
    return out->from_ms < out->to_ms ? OK : lacks("exportToTime", fail);
}

err_t manifest_read_summary(struct bytes text, struct arena *a, struct table_export *out,
                            struct fail *fail)
{
    const struct json *j;
    struct bytes arn;
    *out = (struct table_export){0};
    TRY(parse(text, a, &j, fail));
    TRY(read_text(j, "outputFormat", &out->format, fail));
    TRY(read_text(j, "tableId", &out->table_id, fail));
    TRY(read_text(j, "tableArn", &arn, fail));
    TRY(read_count(j, &out->items_count, fail));
    out->table_name = last_part(arn);
    /* Exports from before there were incremental ones have no type. */
    struct bytes type = json_get_text(j, "exportType");
    out->is_incremental = bytes_equal_str(type, "INCREMENTAL_EXPORT");
    if (out->is_incremental)
        return read_period(j, out, fail);
    if (type.p ? !bytes_equal_str(type, "FULL_EXPORT") : json_get(j, "exportToTime") != NULL)
        return lacks("exportType", fail);
    return read_time(j, "exportTime", &out->to_ms, fail);
}

/* A key is that of the bucket, of which the export may be a copy. So only its end counts, which
 * also keeps it from naming a file elsewhere. */
static err_t read_file(struct bytes line, struct arena *scratch, struct arena *a,
                       struct listed_file *out, struct fail *fail)
{
    const struct bytes shared = bytes_str("AWSDynamoDB/data/");
    const struct json *j;
    struct bytes key;
    TRY(parse(line, scratch, &j, fail));
    TRY(read_text(j, "dataFileS3Key", &key, fail));
    TRY(read_count(j, &out->items_count, fail));
    struct bytes name = last_part(key), folder = bytes_of(key.p, key.n - name.n);
    if (name.n == 0 || name.p[0] == '.')
        return lacks("dataFileS3Key", fail);
    out->name = arena_cstr(a, name);
    out->is_shared =
        folder.n >= shared.n && bytes_equal(bytes_skip(folder, folder.n - shared.n), shared);
    return read_md5(json_get_text(j, "md5Checksum"), out->md5) ? OK : lacks("md5Checksum", fail);
}

err_t manifest_read_files(struct bytes text, const struct table_export *e, struct arena *a,
                          struct listed_files *out, struct fail *fail)
{
    struct arena *scratch = arena_child(a);
    struct buf files = buf_in(a);
    uint64_t items_count = 0;
    for (size_t number = 1; text.n && items_count <= e->items_count; number++) {
        struct bytes line = ascii_trim_as_java(ascii_cut(&text, '\n'));
        struct listed_file file;
        if (line.n == 0)
            continue;
        if (read_file(line, scratch, a, &file, fail) != OK)
            return fail_set(fail, ERR_CORRUPT, "line %zu: %.*s", number, BYTES_FMT(fail->message));
        buf_put(&files, &file, sizeof file);
        items_count += file.items_count;
        arena_reset(scratch);
    }
    *out = (struct listed_files){(struct listed_file *)files.p, files.n / sizeof *out->at};
    return items_count == e->items_count
               ? OK
               : fail_set(fail, ERR_CORRUPT, "its files have %s than the %llu items of the summary",
                          items_count < e->items_count ? "fewer" : "more",
                          (unsigned long long)e->items_count);
}
