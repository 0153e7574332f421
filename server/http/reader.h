/* Reads the HTTP/1.x requests of one connection (RFC 9112) with llhttp, from bytes that arrive in
 * pieces of any size. It keeps the target, the headers and the body, and enforces the size
 * limits. Trailers count as headers for the limits and are
 * otherwise ignored, as are chunk extensions.
 *
 * Beyond the RFC's grammar, it accepts lines that end in a bare LF, except in the framing of
 * chunks, and bytes above 127 in the target. It refuses folded header lines. */
#ifndef SERVER_HTTP_READER_H
#define SERVER_HTTP_READER_H

#include "cql/base/buf.h"

enum {
    HTTP_HEAD_BYTES_MAX = 16 << 10,
    HTTP_VALUE_BYTES_MAX = 512, /* of those of enum http_header but Authorization, with a NUL */
};

enum http_method { METHOD_OTHER, METHOD_GET, METHOD_HEAD, METHOD_POST };

/* The headers that are looked up directly. A request may have each of them once, except that it
 * may repeat Content-Type with the same value. */
enum http_header {
    HEADER_OTHER,
    HEADER_HOST,
    HEADER_ORIGIN,
    HEADER_AUTHORIZATION,
    HEADER_EXPECT,
    HEADER_CONTENT_TYPE,
    HEADER_TRANSFER_ENCODING,
    HEADER_DATE,
    HEADER_AMZ_DATE,
    HEADER_AMZ_TARGET,
    HEADER_INVOCATION_ID,
    HEADER_PHP_INVOCATION_ID,
    HEADER_SDK_REQUEST,
    HEADER_SDK_RETRY,
    HEADER_PHP_RETRY,
    HEADERS
};

/* The request that is being read. Its fields stay valid until the next request begins. */
struct http_message {
    bool begun; /* true from its first byte until it is complete */
    enum http_method method;
    uint8_t version_major, version_minor;
    struct buf url, body;
    uint64_t content_length; /* 0 if there is no such header */
    bool seen[HEADERS];
    struct buf fields; /* each header's name in lower case and its value, with a NUL after each */
    uint32_t value_at[HEADERS]; /* the offset in `fields`, if seen */
    bool keep_alive;            /* known when it is complete */
    uint32_t refused;           /* the status of the refusal, or 0 */
    const char *refusal;        /* the reason, a string constant */
};

/* Both return a header's value, which is followed by a NUL. It is empty if there is no such header.
 * */
static inline PURE const char *http_value(const struct http_message *m, enum http_header h)
{
    return m->seen[h] ? (const char *)m->fields.p + m->value_at[h] : "";
}
static inline PURE struct bytes http_header(const struct http_message *m, enum http_header h)
{
    return bytes_str(http_value(m, h));
}
/* Changes what those two return, if the request has the header. The value must not point into
 * `fields`. */
void http_override_header(struct http_message *m, enum http_header h, struct bytes value);

struct http_field {
    struct bytes name, value; /* the name is in lower case */
};
/* Reads the headers as they were sent. *at is 0 at first. Returns false after the last one. */
bool http_next_field(const struct http_message *m, size_t *at, struct http_field *out);

enum http_progress { HTTP_READ_INCOMPLETE, HTTP_READ_COMPLETE, HTTP_READ_REFUSED };

struct http_reader;

/* Returns a reader that fills *message, which must be zeroed and must outlive the reader. The
 * reader calls check_head(ctx) between the headers and the body of each request. That function may
 * edit the target and the headers. To refuse the request, it sets `refused` and `refusal` and
 * returns false. */
struct http_reader *http_reader_new(struct http_message *message, size_t body_bytes_max,
                                    bool (*check_head)(void *ctx), void *ctx);
/* Frees the reader and the buffers of its message. */
void http_reader_free(struct http_reader *r);
/* Reads until a request is complete or refused, or until *in ends, and advances *in past the bytes
 * that it has used. It must not be called again after a refusal. */
enum http_progress http_reader_feed(struct http_reader *r, struct bytes *in);

#endif
