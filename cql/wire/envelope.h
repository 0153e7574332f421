/* Envelopes are the messages of the native protocol, v3 to v5 (native_protocol_v5.spec section 2).
 * This file reads and writes their headers, and compresses their bodies. It is pure, and shared by
 * server and client. */
#ifndef CQL_WIRE_ENVELOPE_H
#define CQL_WIRE_ENVELOPE_H

#include "cql/wire/notation.h"

enum opcode {
#define X(name, code, client) OPCODE_##name = code,
#include "cql/wire/opcodes.def"
#undef X
};
/* In place of the consistency level of an IMPORT: it only asks whether the import is safe. */
enum { IMPORT_CHECK = 0xffff };
/* Likewise: it is about a record of a DynamoDB export. */
enum { IMPORT_ITEM = 0xfffe };

enum {
    ENVELOPE_HEADER_BYTES = 9,
    ENVELOPE_COMPRESSED = 0x01,
    ENVELOPE_TRACING = 0x02,
    ENVELOPE_PAYLOAD = 0x04,
    ENVELOPE_WARNING = 0x08,
    ENVELOPE_BETA = 0x10,
    ENVELOPE_RESPONSE = 0x80, /* in the version byte */
};
/* Served to clients that set ENVELOPE_BETA in every request; its bytes are those of 5 so far. */
#define PROTOCOL_VERSION_BETA 6

struct envelope {
    uint8_t version; /* without the direction bit */
    bool response;
    uint8_t flags;
    int16_t stream;
    uint8_t opcode;
    uint32_t length; /* of the body as it travels */
};

/* Decodes the ENVELOPE_HEADER_BYTES bytes at p. It checks nothing: any bytes give an envelope. */
struct envelope envelope_decode(const uint8_t *p);
void envelope_encode(uint8_t *p, const struct envelope *e);
/* Returns an opcode's name, such as "QUERY"; NULL for an unknown code. */
const char *opcode_name(uint8_t opcode);
bool opcode_is_request(uint8_t opcode);

/* Starts an envelope in out with length 0 and returns its offset; envelope_end() fills the length
 * in. ENVELOPE_BETA is set where the version wants it. */
size_t envelope_begin(struct buf *out, uint8_t version, uint8_t flags, int16_t stream,
                      uint8_t opcode, bool response);
void envelope_end(struct buf *out, size_t at);
/* Does so for a body of which so many more bytes will be sent from elsewhere. */
void envelope_end_with(struct buf *out, size_t at, size_t more);

/* What bodies of v3 and v4, and frames of v5, may be compressed with. */
enum compression { COMPRESSION_NONE, COMPRESSION_LZ4, COMPRESSION_SNAPPY };
/* False: there is none of that name, or its library is not installed. */
bool compression_parse(struct bytes name, enum compression *out);
/* Compresses a body of v3 or v4 and appends it to out. With lz4 its uncompressed length stands
 * before it, as a big-endian i32. */
void compression_deflate(enum compression c, struct bytes body, struct buf *out);
/* Undoes compression_deflate() and appends the body to out. Returns ERR_PROTOCOL when it is
 * damaged, or would be longer than bytes_max. */
err_t compression_inflate(enum compression c, struct bytes body, size_t bytes_max,
                          struct buf *out) MUST_USE;

#endif
