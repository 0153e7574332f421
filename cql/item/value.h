/* The values of DynamoDB's API: attribute values, and items, which are maps of them.
 *
 * A value is read from DynamoDB JSON, such as {"N":"1.50"}, validated and normalized. It is written
 * as canonical text: no spaces, names and the members of sets in order, numbers in plain notation
 * without leading or trailing zeros. Equal values have equal texts. An item is stored as that text,
 * so the text is a format on disk. It can be far longer than the item's size: 1E+125 has 126
 * digits, and counts as 2 bytes. Values are immutable, and live in an arena.
 *
 * All of cql/item reports a ValidationException as ERR_INVALID and a SerializationException as
 * ERR_SYNTAX, with DynamoDB's messages. */
#ifndef CQL_ITEM_VALUE_H
#define CQL_ITEM_VALUE_H

#include "cql/types/json.h"

enum {
#define X(name, value) name = (value),
#include "cql/item/limits.def"
#undef X
};

/* The numbers of the first three are stored in schemas. */
enum item_type {
    ITEM_S,
    ITEM_N,
    ITEM_B,
    ITEM_BOOL,
    ITEM_NULL,
    ITEM_SS,
    ITEM_NS,
    ITEM_BS,
    ITEM_L,
    ITEM_M,
    ITEM_TYPES
};

/* Returns "S", "BOOL" and so on. item_type_named() returns ITEM_TYPES for an unknown name. */
const char *item_type_name(enum item_type type);
enum item_type item_type_named(struct bytes name);

struct item_member;

struct item_value {
    uint8_t type; /* enum item_type */
    bool truth;
    uint32_t count; /* of elements or members */
    union {
        struct bytes bytes;                /* S: UTF-8; N: canonical text; B: the decoded bytes */
        const struct item_value *elements; /* L; sets: scalars in order, without duplicates */
        const struct item_member *members; /* M: in the order of their names' bytes */
    };
};

struct item_member {
    struct bytes name;
    struct item_value value;
};

/* Reads an attribute value of a request. The JSON tree and its text must outlive the result. */
err_t item_value_read(const struct json *j, struct arena *a, struct item_value *out,
                      struct fail *fail) MUST_USE;
/* Reads a map from names to attribute values, such as Item or Key, as a value of type M. */
err_t item_read(const struct json *j, struct arena *a, struct item_value *out,
                struct fail *fail) MUST_USE;
/* Reads the stored text of an item, which must outlive the result. Returns ERR_CORRUPT if it is not
 * one. */
err_t item_load(struct bytes text, struct arena *a, struct item_value *out) MUST_USE;
/* Reads one top-level attribute of a stored item without building the others. Returns false unless
 * it exists and has this type, which is S, N or B. Accepts any bytes as text. */
bool item_load_scalar(struct bytes text, struct bytes name, enum item_type type, struct arena *a,
                      struct item_value *out);
/* Appends the text of an item with only those top-level attributes that `keeps` accepts. It gets
 * each name as the text has it, in quotes. Accepts any bytes as text, and returns false if they do
 * not look like an item. */
bool item_text_keep(struct bytes text, bool (*keeps)(const void *ctx, struct bytes quoted),
                    const void *ctx, struct buf *out);

/* These append canonical text: {"S":"x"} for a value, and {"a":{"S":"x"}} for an item. */
void item_value_put(struct buf *out, const struct item_value *v);
void item_put(struct buf *out, const struct item_value *item);

/* Returns the member of a map, or NULL. */
const struct item_value *item_get(const struct item_value *map, struct bytes name);
/* Returns a map of these members, which it sorts in place. Their names must differ. */
struct item_value item_of_members(struct item_member *members, size_t count);
/* These return sizes by DynamoDB's rules. An item lacks the overhead of a nested map. */
size_t item_value_size(const struct item_value *v);
size_t item_size(const struct item_value *item);
bool item_value_equal(const struct item_value *a, const struct item_value *b);
/* Compares two values that have the same type, which is S, N or B. */
int item_scalar_compare(const struct item_value *a, const struct item_value *b);

#endif
