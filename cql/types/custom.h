/* The types that only a class names: LexicalUUIDType, and CompositeType and DynamicCompositeType of
 * natives. Each is a TYPE_CUSTOM whose name says all. Their values are checked and read from
 * literals; otherwise they are blobs. Sets, maps and indexes are stored in the order of blobs. Only
 * the type of a clustering column `is_ordered`, and has Cassandra's order. Pure. */
#ifndef CQL_TYPES_CUSTOM_H
#define CQL_TYPES_CUSTOM_H

#include "cql/types/type.h"

/* Returns the type, with its name written out as drivers expect it; NULL if it is none of these. */
const struct type *custom_type(struct bytes name, struct arena *a);
/* Returns a CUSTOM type as a clustering column has it, in a; any other type as it is. */
const struct type *custom_ordered(const struct type *t, struct arena *a);
/* ERR_INVALID if t is or contains such a type without its order: for those who need that. */
err_t custom_check_order(const struct type *t, struct fail *fail) MUST_USE;
/* Any value is one of a class that is not known. */
err_t custom_validate(const struct type *t, struct bytes v, struct fail *fail);
/* Reads a UUID, "abc:123" of a composite, or "s@abc:i@123" of a dynamic one. ERR_INVALID. */
err_t custom_from_literal(const struct type *t, struct bytes text, struct arena *a,
                          struct bytes *out, struct fail *fail) MUST_USE;

/* The functions of ops.h. */
int custom_compare(const struct type *t, struct bytes a, struct bytes b);
void custom_key_encode(const struct type *t, struct bytes v, struct buf *out);
err_t custom_key_decode(const struct type *t, uint8_t tag, struct cur *c, struct arena *a,
                        struct bytes *out);

#endif
