/* Converts between structs and JSON. One function lists the members of a struct, and serves as both
 * its encoder and its validating decoder, so the two cannot disagree:
 *
 *   static void span_members(struct codec *c, void *value)
 *   {
 *       struct span *s = value;
 *       codec_time(c, "from_ms", &s->from_ms);
 *       if (codec_has(c, "to_ms", s->to_ms != 0))
 *           codec_time(c, "to_ms", &s->to_ms);
 *   }
 *
 * A member is required unless codec_has() guards it. Unknown members are ignored, because a later
 * version may have added them. The key NULL stands for the value itself, which is how the elements
 * of an array can be numbers or arrays. Encoding does not change the struct. */
#ifndef SERVER_BACKUP_DOCUMENTS_CODEC_H
#define SERVER_BACKUP_DOCUMENTS_CODEC_H

#include "server/backup/documents/names.h"
#include "server/shard/admin_call.h"

/* No time is later than this, so sums and differences of times cannot overflow. */
#define CODEC_TIME_MS_MAX (INT64_C(1) << 50)

struct codec {
    json_t *value;
    struct arena *arena; /* for decoded values; NULL while encoding */
    const char *key;     /* of the value in its parent */
    const char *bad_key; /* the first member that was missing or malformed */
};
typedef void codec_members(struct codec *c, void *value);
typedef bool codec_check(const char *text);

/* Returns a new reference. */
json_t *codec_encode(codec_members *members, const void *value);
/* Fills *out, whose absent optional members stay as they are. The JSON may be NULL. Returns NULL,
 * or the key of the first member that is missing or malformed. */
const char *codec_decode(codec_members *members, json_t *json, struct arena *a, void *out) MUST_USE;
/* These do the same with compact text. codec_read() returns true if the text is valid. */
void codec_write(codec_members *members, const void *value, struct buf *out);
bool codec_read(codec_members *members, struct bytes text, struct arena *a, void *out) MUST_USE;

/* --- For the functions that list members ------------------------------------------------------ */

static inline bool codec_is_decoding(const struct codec *c)
{
    return c->arena != NULL;
}
/* While encoding, returns is_set. While decoding, tells whether the member exists and is not
 * null. */
bool codec_has(const struct codec *c, const char *key, bool is_set);
/* Does the same for a struct that keeps the answer in a field. */
bool codec_has_noted(const struct codec *c, const char *key, bool *is_set);
/* Rejects the member while decoding, unless the condition holds. Returns the condition. */
bool codec_require(struct codec *c, const char *key, bool condition);

/* Encodes null. Decoding treats null like an absent member, so it does nothing. */
void codec_null(struct codec *c, const char *key);
void codec_int(struct codec *c, const char *key, int64_t *n, int64_t least, int64_t most);
void codec_time(struct codec *c, const char *key, int64_t *ms);
void codec_count(struct codec *c, const char *key, uint64_t *n);
void codec_u32(struct codec *c, const char *key, uint32_t *n);
/* Any 64 bits, stored as a signed number. */
void codec_bits(struct codec *c, const char *key, uint64_t *n);
void codec_bool(struct codec *c, const char *key, bool *b);
/* An optional member that is stored only if it is true. */
void codec_flag(struct codec *c, const char *key, bool *b);
/* The check may be NULL. */
void codec_text(struct codec *c, const char *key, const char **text, codec_check *check);
void codec_optional_text(struct codec *c, const char *key, const char **text, codec_check *check);
void codec_names(struct codec *c, const char *key, struct names *n, codec_check *check);
void codec_uuid(struct codec *c, const char *key, struct uuid *id);
void codec_base64(struct codec *c, const char *key, struct bytes *b);
void codec_hex(struct codec *c, const char *key, struct buf *b, size_t bytes_max);
/* An object that the caller interprets. Decoding makes a new reference, also if another member is
 * malformed. */
void codec_json(struct codec *c, const char *key, json_t **object);
void codec_object(struct codec *c, const char *key, codec_members *members, void *value);

/* The members of an array of uint32_t. */
codec_members codec_u32_element;

/* An array of structs. `items` is the address of the pointer to the first. */
#define codec_array(c, key, members, items, count) \
    codec_items(c, key, members, items, sizeof **(items), count, false)
/* An object with any keys, as an array of structs whose first field is the key (const char *). */
#define codec_map(c, key, members, items, count) \
    codec_items(c, key, members, items, sizeof **(items), count, true)
void codec_items(struct codec *c, const char *key, codec_members *members, void *items,
                 size_t item_bytes, size_t *count, bool is_map);
/* The members of an int64_t. */
codec_members codec_any_int;

#endif
