/* See codec.h. */
#include "server/backup/documents/codec.h"

#include "cql/base/ascii.h"
#include "cql/base/base64.h"
#include "server/admin/route_tools.h"

#include <stdlib.h>

/* --- Documents -------------------------------------------------------------------------------- */

json_t *codec_encode(codec_members *members, const void *value)
{
    struct codec c = {.value = json_object()};
    members(&c, (void *)value);
    return c.value;
}

const char *codec_decode(codec_members *members, json_t *json, struct arena *a, void *out)
{
    struct codec c = {.value = json, .arena = a, .key = ""};
    members(&c, out);
    return c.bad_key;
}

void codec_write(codec_members *members, const void *value, struct buf *out)
{
    json_t *json = codec_encode(members, value);
    ensure(json_put(out, json, JSON_COMPACT));
    json_decref(json);
}

bool codec_read(codec_members *members, struct bytes text, struct arena *a, void *out)
{
    json_t *json = json_loadb((const char *)text.p, text.n, 0, NULL);
    bool is_valid = json && codec_decode(members, json, a, out) == NULL;
    json_decref(json);
    return is_valid;
}

/* --- Members ---------------------------------------------------------------------------------- */

static json_t *get(const struct codec *c, const char *key)
{
    return key ? json_object_get(c->value, key) : c->value;
}

/* Takes over the reference. */
static void set(struct codec *c, const char *key, json_t *v)
{
    ensure(v != NULL);
    if (key) {
        json_object_set_new(c->value, key, v);
    } else {
        json_decref(c->value);
        c->value = v;
    }
}

bool codec_has(const struct codec *c, const char *key, bool is_set)
{
    return codec_is_decoding(c) ? get(c, key) && !json_is_null(get(c, key)) : is_set;
}

bool codec_has_noted(const struct codec *c, const char *key, bool *is_set)
{
    if (codec_is_decoding(c))
        *is_set = codec_has(c, key, false);
    return *is_set;
}

bool codec_require(struct codec *c, const char *key, bool condition)
{
    if (!condition && c->bad_key == NULL)
        c->bad_key = key ? key : c->key;
    return condition;
}

void codec_null(struct codec *c, const char *key)
{
    if (!codec_is_decoding(c))
        set(c, key, json_null());
}

/* --- Numbers and booleans --------------------------------------------------------------------- */

void codec_int(struct codec *c, const char *key, int64_t *n, int64_t least, int64_t most)
{
    const json_t *v = get(c, key);
    int64_t found = json_integer_value(v);
    if (!codec_is_decoding(c))
        set(c, key, json_integer(*n));
    else if (codec_require(c, key, json_is_integer(v) && found >= least && found <= most))
        *n = found;
}

void codec_any_int(struct codec *c, void *value)
{
    codec_int(c, NULL, value, INT64_MIN, INT64_MAX);
}

void codec_time(struct codec *c, const char *key, int64_t *ms)
{
    codec_int(c, key, ms, 0, CODEC_TIME_MS_MAX);
}

void codec_count(struct codec *c, const char *key, uint64_t *n)
{
    codec_int(c, key, (int64_t *)n, 0, INT64_MAX);
}

void codec_bits(struct codec *c, const char *key, uint64_t *n)
{
    codec_int(c, key, (int64_t *)n, INT64_MIN, INT64_MAX);
}

void codec_u32(struct codec *c, const char *key, uint32_t *n)
{
    int64_t wide = *n;
    codec_int(c, key, &wide, 0, UINT32_MAX);
    if (codec_is_decoding(c))
        *n = (uint32_t)wide;
}

void codec_bool(struct codec *c, const char *key, bool *b)
{
    if (!codec_is_decoding(c))
        set(c, key, json_boolean(*b));
    else if (codec_require(c, key, json_is_boolean(get(c, key))))
        *b = json_is_true(get(c, key));
}

void codec_flag(struct codec *c, const char *key, bool *b)
{
    if (codec_has(c, key, *b))
        codec_bool(c, key, b);
}

/* --- Texts ------------------------------------------------------------------------------------ */

/* Returns the empty text in place of a malformed one, so that later checks need no test for it. */
static struct bytes text_of(struct codec *c, const char *key, const json_t *v, codec_check *check)
{
    const char *text = json_string_value(v);
    bool is_valid = text && (check == NULL || check(text));
    codec_require(c, key, is_valid);
    return bytes_str(is_valid ? text : "");
}

void codec_text(struct codec *c, const char *key, const char **text, codec_check *check)
{
    if (codec_is_decoding(c))
        *text = arena_cstr(c->arena, text_of(c, key, get(c, key), check));
    else
        set(c, key, json_of_text(bytes_str(*text)));
}

void codec_optional_text(struct codec *c, const char *key, const char **text, codec_check *check)
{
    if (codec_has(c, key, *text != NULL))
        codec_text(c, key, text, check);
}

void codec_names(struct codec *c, const char *key, struct names *n, codec_check *check)
{
    if (!codec_is_decoding(c)) {
        json_t *list = json_array();
        names_for_each (name, n)
            json_array_append_new(list, json_of_text(bytes_str(name)));
        set(c, key, list);
        return;
    }
    const json_t *list = get(c, key);
    codec_require(c, key, json_is_array(list));
    *n = names_in(c->arena);
    for (size_t i = 0; i < json_array_size(list); i++)
        names_add(n, text_of(c, key, json_array_get(list, i), check));
}

void codec_uuid(struct codec *c, const char *key, struct uuid *id)
{
    if (codec_is_decoding(c))
        codec_require(c, key, uuid_parse(text_of(c, key, get(c, key), NULL), id->b));
    else
        set(c, key, json_of_uuid(id));
}

void codec_base64(struct codec *c, const char *key, struct bytes *b)
{
    if (!codec_is_decoding(c)) {
        size_t length = (b->n + 2) / 3 * 4;
        char *text = memset(xmalloc(length + 1), '=', length);
        base64_encode(BASE64_STANDARD, *b, text);
        set(c, key, json_stringn(text, length));
        free(text);
        return;
    }
    struct bytes digits = text_of(c, key, get(c, key), NULL);
    codec_require(c, key, digits.n % 4 == 0);
    for (int i = 0; i < 2 && digits.n && digits.p[digits.n - 1] == '='; i++)
        digits.n--;
    uint8_t *p = arena_alloc(c->arena, base64_bytes_in(digits.n));
    if (codec_require(c, key, base64_decode(BASE64_STANDARD, digits, p) == digits.n))
        *b = bytes_of(p, base64_bytes_in(digits.n));
}

static bool is_hex(const char *text)
{
    return strlen(text) % 2 == 0 && text[strspn(text, "0123456789abcdef")] == 0;
}

void codec_hex(struct codec *c, const char *key, struct buf *b, size_t bytes_max)
{
    if (!codec_is_decoding(c)) {
        set(c, key, json_of_hex(buf_bytes(b)));
        return;
    }
    struct bytes digits = text_of(c, key, get(c, key), is_hex);
    *b = buf_in(c->arena);
    if (codec_require(c, key, digits.n / 2 <= bytes_max))
        for (size_t i = 0; i < digits.n; i += 2)
            buf_u8(b, (uint8_t)(hex_digit(digits.p[i]) * 16 + hex_digit(digits.p[i + 1])));
}

/* --- Objects and arrays ----------------------------------------------------------------------- */

void codec_json(struct codec *c, const char *key, json_t **object)
{
    if (!codec_is_decoding(c))
        set(c, key, json_incref(*object));
    else if (codec_require(c, key, json_is_object(get(c, key))))
        *object = json_incref(get(c, key));
}

static void decode_child(struct codec *c, const char *key, codec_members *members, json_t *v,
                         void *out)
{
    struct codec child = {v, c->arena, key ? key : c->key, c->bad_key};
    members(&child, out);
    c->bad_key = child.bad_key;
}

void codec_object(struct codec *c, const char *key, codec_members *members, void *value)
{
    if (!codec_is_decoding(c))
        set(c, key, codec_encode(members, value));
    else if (codec_require(c, key, json_is_object(get(c, key))))
        decode_child(c, key, members, get(c, key), value);
}

static json_t *encode_items(codec_members *members, const uint8_t *first, size_t item_bytes,
                            size_t count, bool is_map)
{
    json_t *all = is_map ? json_object() : json_array();
    for (size_t i = 0; i < count; i++) {
        const void *item = first + i * item_bytes;
        if (is_map)
            json_object_set_new(all, *(const char *const *)item, codec_encode(members, item));
        else
            json_array_append_new(all, codec_encode(members, item));
    }
    return all;
}

/* The array grows with the valid items, so a long list of malformed ones takes no memory. */
void codec_items(struct codec *c, const char *key, codec_members *members, void *items,
                 size_t item_bytes, size_t *count, bool is_map)
{
    if (!codec_is_decoding(c)) {
        set(c, key, encode_items(members, *(void **)items, item_bytes, *count, is_map));
        return;
    }
    json_t *all = get(c, key);
    void *entry = json_object_iter(all);
    struct buf decoded = {0};
    size_t wanted = is_map ? json_object_size(all) : json_array_size(all);
    codec_require(c, key, is_map ? json_is_object(all) : json_is_array(all));
    for (*count = 0; *count < wanted && c->bad_key == NULL; ++*count) {
        void *item = memset(buf_extend(&decoded, item_bytes), 0, item_bytes);
        if (is_map)
            *(const char **)item = arena_cstr(c->arena, bytes_str(json_object_iter_key(entry)));
        decode_child(c, key, members,
                     is_map ? json_object_iter_value(entry) : json_array_get(all, *count), item);
        entry = json_object_iter_next(all, entry);
    }
    *(void **)items = memcpy(arena_alloc(c->arena, decoded.n), buf_bytes(&decoded).p, decoded.n);
    buf_free(&decoded);
}

void codec_u32_element(struct codec *c, void *n)
{
    codec_u32(c, NULL, n);
}
