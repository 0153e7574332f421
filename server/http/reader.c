/* See reader.h. llhttp 8 and 9 differ in what they tolerate, and version 8 lacks most of the
 * lenient flags. So llhttp gets the input a line at a time, and feed_piece() makes the exceptions
 * for all versions. llhttp has no size limits of its own. */
#include "server/http/reader.h"

#include "cql/base/ascii.h"

#include <llhttp.h>
#include <stdlib.h>
#include <string.h>

enum {
    /* Limits a head, a chunk's size line or the trailers as they are sent. Unlike
     * HTTP_HEAD_BYTES_MAX, it includes blank lines, white space and chunk extensions. */
    FRAMING_BYTES_MAX = 80 << 10,
};

enum section {
    SECTION_START, /* up to the end of the target */
    SECTION_HEADERS,
    SECTION_CHUNK_SIZE,
    SECTION_CHUNK_EXTENSIONS, /* the rest of a size line, up to its CR */
    SECTION_BODY,
    SECTION_TRAILERS,
};

struct http_reader {
    llhttp_t parser;
    struct http_message *message;
    size_t body_bytes_max;
    bool (*check_head)(void *ctx);
    void *ctx;
    enum section section;
    uint8_t last_byte;
    size_t head_bytes;       /* of the target, and of all header names and values */
    size_t framing_bytes;    /* since the last end of a head, of a size line or of body data */
    size_t name_bytes;       /* of the header or trailer that is being read */
    bool name_ended;         /* its value has begun */
    size_t value_at;         /* in the message's fields */
    enum http_header header; /* known when its name has ended */
};

static const struct bytes header_names[HEADERS] = {
#define NAME(text) {(const uint8_t *)text, sizeof text - 1}
    [HEADER_HOST] = NAME("host"),
    [HEADER_ORIGIN] = NAME("origin"),
    [HEADER_AUTHORIZATION] = NAME("authorization"),
    [HEADER_EXPECT] = NAME("expect"),
    [HEADER_CONTENT_TYPE] = NAME("content-type"),
    [HEADER_TRANSFER_ENCODING] = NAME("transfer-encoding"),
    [HEADER_DATE] = NAME("date"),
    [HEADER_AMZ_DATE] = NAME("x-amz-date"),
    [HEADER_AMZ_TARGET] = NAME("x-amz-target"),
    [HEADER_INVOCATION_ID] = NAME("amz-sdk-invocation-id"),
    [HEADER_PHP_INVOCATION_ID] = NAME("aws-sdk-invocation-id"),
    [HEADER_SDK_REQUEST] = NAME("amz-sdk-request"),
    [HEADER_SDK_RETRY] = NAME("amz-sdk-retry"),
    [HEADER_PHP_RETRY] = NAME("aws-sdk-retry"),
#undef NAME
};

/* Keeps the first reason. Returns the value with which a callback stops llhttp. */
static int refuse(struct http_reader *r, uint32_t status, const char *text)
{
    if (!r->message->refused) {
        r->message->refused = status;
        r->message->refusal = text;
    }
    return -1;
}

static int refuse_malformed(struct http_reader *r)
{
    return refuse(r, 400, "this is not HTTP");
}

static int refuse_repeated(struct http_reader *r)
{
    return refuse(r, 400, "a header is given twice");
}

/* --- llhttp's callbacks ----------------------------------------------------------------------- */

static int count_head(struct http_reader *r, size_t n)
{
    r->head_bytes += n;
    if (r->head_bytes > HTTP_HEAD_BYTES_MAX)
        return refuse(r, 431, "the request line and headers are too long");
    return 0;
}

static int on_begin(llhttp_t *p)
{
    struct http_reader *r = p->data;
    struct http_message *m = r->message;
    m->begun = true;
    m->method = METHOD_OTHER;
    m->url.n = m->fields.n = m->body.n = 0;
    memset(m->seen, 0, sizeof m->seen);
    r->head_bytes = r->name_bytes = 0;
    r->name_ended = false;
    return 0;
}

static int on_url(llhttp_t *p, const char *at, size_t n)
{
    struct http_reader *r = p->data;
    if (count_head(r, n))
        return -1;
    buf_put(&r->message->url, at, n);
    return 0;
}

static int on_url_complete(llhttp_t *p)
{
    struct http_reader *r = p->data;
    r->section = SECTION_HEADERS;
    return 0;
}

/* White space after a value is not part of it (RFC 9110, 5.5), but llhttp passes it on. */
static int end_value(struct http_reader *r)
{
    struct buf *fields = &r->message->fields;
    if (r->name_ended && r->section == SECTION_HEADERS) {
        while (fields->n > r->value_at &&
               (fields->p[fields->n - 1] == ' ' || fields->p[fields->n - 1] == '\t'))
            fields->n--;
        buf_u8(fields, 0);
        const char *text = (const char *)fields->p;
        if (r->header == HEADER_CONTENT_TYPE &&
            strcmp(text + r->value_at, text + r->message->value_at[r->header]) != 0)
            return refuse_repeated(r);
    }
    if (r->name_ended)
        r->name_bytes = 0;
    r->name_ended = false;
    return 0;
}

static int on_field(llhttp_t *p, const char *at, size_t n)
{
    struct http_reader *r = p->data;
    if (end_value(r) || count_head(r, n))
        return -1;
    r->name_bytes += n;
    if (r->section != SECTION_HEADERS)
        return 0;
    struct buf *fields = &r->message->fields;
    size_t from = fields->n;
    buf_put(fields, at, n);
    for (size_t i = from; i < fields->n; i++)
        fields->p[i] = ascii_lower(fields->p[i]);
    return 0;
}

static int begin_value(struct http_reader *r)
{
    struct http_message *m = r->message;
    struct bytes name = bytes_skip(buf_bytes(&m->fields), m->fields.n - r->name_bytes);
    r->header = HEADER_OTHER;
    for (int h = HEADER_OTHER + 1; h < HEADERS; h++)
        if (bytes_equal(name, header_names[h]))
            r->header = (enum http_header)h;
    buf_u8(&m->fields, 0);
    r->value_at = m->fields.n;
    if (r->header == HEADER_OTHER)
        return 0;
    /* Jolokia's Java client sends Content-Type twice. end_value() checks that the two are equal. */
    if (m->seen[r->header])
        return r->header == HEADER_CONTENT_TYPE ? 0 : refuse_repeated(r);
    m->seen[r->header] = true;
    m->value_at[r->header] = (uint32_t)r->value_at;
    return 0;
}

/* llhttp calls it at least once for each header, also if the value is empty. */
static int on_value(llhttp_t *p, const char *at, size_t n)
{
    struct http_reader *r = p->data;
    struct buf *fields = &r->message->fields;
    bool is_first_part = !r->name_ended;
    if (r->name_bytes == 0) /* llhttp 8 accepts a header without a name */
        return refuse_malformed(r);
    r->name_ended = true;
    if (r->section != SECTION_HEADERS)
        return count_head(r, n);
    if (is_first_part && begin_value(r))
        return -1;
    /* A signature's Authorization header lists any number of other headers. */
    if (r->header != HEADER_OTHER && r->header != HEADER_AUTHORIZATION &&
        fields->n - r->value_at + n >= HTTP_VALUE_BYTES_MAX)
        return refuse(r, 431, "a header is too long");
    if (count_head(r, n))
        return -1;
    buf_put(fields, at, n);
    return 0;
}

static int on_head(llhttp_t *p)
{
    struct http_reader *r = p->data;
    struct http_message *m = r->message;
    m->method = p->method == HTTP_GET    ? METHOD_GET
                : p->method == HTTP_HEAD ? METHOD_HEAD
                : p->method == HTTP_POST ? METHOD_POST
                                         : METHOD_OTHER;
    if (end_value(r))
        return -1;
    m->version_major = p->http_major;
    m->version_minor = p->http_minor;
    m->content_length = p->flags & F_CONTENT_LENGTH ? p->content_length : 0;
    /* Some versions of llhttp take an empty Transfer-Encoding for none. */
    if (m->seen[HEADER_TRANSFER_ENCODING] && !(p->flags & F_CHUNKED))
        return refuse_malformed(r);
    r->section = p->flags & F_CHUNKED ? SECTION_CHUNK_SIZE : SECTION_BODY;
    r->framing_bytes = 0;
    /* An offer of another protocol, such as HTTP/2, is ignored (RFC 9110, 7.8), so the bytes that
     * follow are still HTTP/1.x. */
    p->upgrade = 0;
    return r->check_head(r->ctx) ? 0 : -1;
}

static int on_chunk_header(llhttp_t *p)
{
    struct http_reader *r = p->data;
    r->framing_bytes = 0;
    r->section = p->content_length ? SECTION_BODY : SECTION_TRAILERS;
    return 0;
}

static int on_chunk_complete(llhttp_t *p)
{
    struct http_reader *r = p->data;
    r->section = SECTION_CHUNK_SIZE;
    return 0;
}

static int on_body(llhttp_t *p, const char *at, size_t n)
{
    struct http_reader *r = p->data;
    if (r->message->body.n + n > r->body_bytes_max)
        return refuse(r, 413, "the body is too long");
    buf_put(&r->message->body, at, n);
    r->framing_bytes = 0;
    return 0;
}

static int on_complete(llhttp_t *p)
{
    struct http_reader *r = p->data;
    r->message->begun = false;
    r->message->keep_alive = llhttp_should_keep_alive(p) != 0;
    r->section = SECTION_START;
    r->framing_bytes = 0;
    return HPE_PAUSED; /* the next request waits until this one is answered */
}

static const llhttp_settings_t settings = {
    .on_message_begin = on_begin,
    .on_url = on_url,
    .on_url_complete = on_url_complete,
    .on_header_field = on_field,
    .on_header_value = on_value,
    .on_headers_complete = on_head,
    .on_chunk_header = on_chunk_header,
    .on_chunk_complete = on_chunk_complete,
    .on_body = on_body,
    .on_message_complete = on_complete,
};

/* --- Input ------------------------------------------------------------------------------------ */

/* Returns the number of bytes that llhttp has used, which is less than b.n only if a request ends
 * within b. */
static size_t execute(struct http_reader *r, struct bytes b)
{
    r->framing_bytes += b.n;
    llhttp_errno_t error = llhttp_execute(&r->parser, (const char *)b.p, b.n);
    if (error == HPE_PAUSED)
        return (size_t)(llhttp_get_error_pos(&r->parser) - (const char *)b.p);
    if (error != HPE_OK)
        refuse_malformed(r);
    return b.n;
}

/* curl sends UTF-8 in a query without percent-encoding, which llhttp refuses. It is given an
 * underscore instead, which is valid in a target but not in a method. llhttp passes it to on_url()
 * before it returns, so the real byte can then take its place. */
static void feed_non_ascii(struct http_reader *r, uint8_t byte)
{
    struct buf *url = &r->message->url;
    execute(r, bytes_str("_"));
    if (!r->message->refused && url->n)
        url->p[url->n - 1] = byte;
}

/* llhttp does not see chunk extensions or the padding of a size, because it refuses some valid
 * ones, and which ones depends on its version. Returns the number of bytes skipped. */
static size_t skip_extensions(struct http_reader *r, struct bytes b)
{
    size_t n = 0;
    while (n < b.n && b.p[n] != '\r' && b.p[n] != '\n')
        n++;
    r->framing_bytes += n;
    r->section = n < b.n ? SECTION_CHUNK_SIZE : SECTION_CHUNK_EXTENSIONS;
    return n;
}

static bool starts_extensions(const struct http_reader *r, uint8_t byte)
{
    return r->section == SECTION_CHUNK_SIZE && (byte == ';' || byte == ' ');
}

static bool is_non_ascii_target(const struct http_reader *r, uint8_t byte)
{
    return r->section == SECTION_START && byte > 127;
}

/* Feeds the start of b, which is not empty: one LF, bytes without an LF, or a body of known
 * length. A head, a size line and a chunk therefore end where a piece ends. Returns the number of
 * bytes used. */
static size_t feed_piece(struct http_reader *r, struct bytes b)
{
    uint8_t first = b.p[0];
    bool in_fields = r->section == SECTION_HEADERS || r->section == SECTION_TRAILERS;
    if (r->section == SECTION_BODY && !(r->parser.flags & F_CHUNKED))
        return execute(
            r, bytes_of(b.p, b.n < r->parser.content_length ? b.n : r->parser.content_length));
    if (r->section == SECTION_CHUNK_EXTENSIONS ||
        (starts_extensions(r, first) && r->last_byte != '\r'))
        return skip_extensions(r, b);
    if (first == '\n') {
        bool lacks_cr = (in_fields || r->section == SECTION_START) && r->last_byte != '\r';
        execute(r, bytes_str(lacks_cr ? "\r\n" : "\n"));
        return 1;
    }
    if (is_non_ascii_target(r, first)) {
        feed_non_ascii(r, first);
        return 1;
    }
    if (in_fields && r->last_byte == '\n' && (first == ' ' || first == '\t')) {
        refuse_malformed(r); /* a folded line (RFC 9112, 5.2), which only some versions refuse */
        return 1;
    }
    if (in_fields) {
        const uint8_t *end = memchr(b.p, '\n', b.n);
        return execute(r, bytes_of(b.p, end ? (size_t)(end - b.p) : b.n));
    }
    size_t n = 1;
    while (n < b.n && b.p[n] != '\n' && !is_non_ascii_target(r, b.p[n]) &&
           !starts_extensions(r, b.p[n]))
        n++;
    return execute(r, bytes_of(b.p, n));
}

enum http_progress http_reader_feed(struct http_reader *r, struct bytes *in)
{
    while (in->n) {
        size_t used = feed_piece(r, *in);
        if (used)
            r->last_byte = in->p[used - 1];
        *in = bytes_skip(*in, used);
        if (r->framing_bytes > FRAMING_BYTES_MAX)
            refuse(r, 400, "the head, or the framing of a chunk, is longer than 80 KiB");
        if (r->message->refused)
            return HTTP_READ_REFUSED;
        if (llhttp_get_errno(&r->parser) == HPE_PAUSED) {
            llhttp_reset(&r->parser);
            return HTTP_READ_COMPLETE;
        }
    }
    return HTTP_READ_INCOMPLETE;
}

struct http_reader *http_reader_new(struct http_message *message, size_t body_bytes_max,
                                    bool (*check_head)(void *ctx), void *ctx)
{
    struct http_reader *r = xcalloc(1, sizeof *r);
    r->message = message;
    r->body_bytes_max = body_bytes_max;
    r->check_head = check_head;
    r->ctx = ctx;
    llhttp_init(&r->parser, HTTP_REQUEST, &settings);
    /* A higher minor version is to be served as HTTP/1.1 (RFC 9110, 2.5). llhttp 8.1 declares no
     * setter for this flag. */
    r->parser.lenient_flags = LENIENT_VERSION;
    r->parser.data = r;
    return r;
}

void http_reader_free(struct http_reader *r)
{
    buf_free(&r->message->url);
    buf_free(&r->message->fields);
    buf_free(&r->message->body);
    free(r);
}

/* --- Headers ---------------------------------------------------------------------------------- */

/* The new value follows the headers that were sent, behind an empty name. */
void http_override_header(struct http_message *m, enum http_header h, struct bytes value)
{
    buf_u8(&m->fields, 0);
    m->value_at[h] = (uint32_t)m->fields.n;
    buf_put_bytes(&m->fields, value);
    buf_u8(&m->fields, 0);
}

bool http_next_field(const struct http_message *m, size_t *at, struct http_field *out)
{
    if (*at == m->fields.n || m->fields.p[*at] == 0)
        return false;
    out->name = bytes_str((const char *)m->fields.p + *at);
    out->value = bytes_str((const char *)out->name.p + out->name.n + 1);
    *at += out->name.n + out->value.n + 2;
    return true;
}
