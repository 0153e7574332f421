/* How the native protocol writes strings, byte strings and types (native_protocol_v5.spec, sections
 * 3 and 4.2.5.2). Nodes use this notation among themselves too, to describe result columns. */
#ifndef CQL_WIRE_NOTATION_H
#define CQL_WIRE_NOTATION_H

#include "cql/base/buf.h"
#include "cql/types/type.h"

#define PROTOCOL_VERSION_MIN 3
#define PROTOCOL_VERSION_MAX 5

/* These read the primitives of bodies: a [string], a [long string], a [short bytes]. What is longer
 * than the rest of the body sets c->bad, and the result is then empty. */
struct bytes wire_string(struct cur *c);
struct bytes wire_long_string(struct cur *c);
struct bytes wire_short_bytes(struct cur *c);
/* Reads a [bytes]. A negative length gives null; one longer than the rest sets c->bad. */
struct bytes wire_bytes(struct cur *c);
void wire_put_string(struct buf *b, struct bytes s); /* s.n <= 65535, cut there */
void wire_put_cstring(struct buf *b, const char *s);
void wire_put_long_string(struct buf *b, struct bytes s);
void wire_put_short_bytes(struct buf *b, struct bytes s);
void wire_put_bytes(struct buf *b, struct bytes v);

/* Appends a type as an [option] (section 4.2.5.2). One that the version does not know goes out as a
 * custom class name. */
void wire_put_type(struct buf *out, const struct type *t, uint8_t version);

#endif
