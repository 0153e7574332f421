/* See arguments.h. */
#include "server/admin/arguments.h"

#include "cql/base/ascii.h"

enum {
    ARGS_MAX = 256, /* of a query */
    /* Estimates: a request with its arena, and a JSON value without its text. */
    REQUEST_BYTES = 6 << 10,
    VALUE_BYTES = 200,
    SMALL_REQUEST_BYTES_MAX = 32 << 10,
};

/* --- The target ------------------------------------------------------------------------------- */

/* Returns the path of "/path?query#fragment". */
static struct bytes split_target(struct bytes url, struct bytes *query_out)
{
    const uint8_t *fragment = memchr(url.p, '#', url.n);
    if (fragment)
        url.n = (size_t)(fragment - url.p);
    const uint8_t *mark = memchr(url.p, '?', url.n);
    struct bytes path = mark ? bytes_of(url.p, (size_t)(mark - url.p)) : url;
    *query_out = mark ? bytes_skip(url, path.n + 1) : BYTES_NULL;
    return path;
}

static bool is_jolokia(struct bytes path)
{
    return bytes_equal_str(path, ADMIN_JOLOKIA) ||
           bytes_starts_with(path, bytes_str(ADMIN_JOLOKIA "/"));
}

/* The page and what lies at the root are commands too, so that one table knows all. */
struct bytes arguments_command(const struct http_message *m)
{
    static const char prefix[] = "/api/v1/";
    struct bytes query, path = split_target(buf_bytes(&m->url), &query);
    if (bytes_starts_with(path, bytes_str(prefix)))
        return bytes_skip(path, sizeof prefix - 1);
    if (bytes_equal_str(path, "/health")) /* beside /metrics, where it is looked for */
        return bytes_skip(path, 1);
    return is_jolokia(path) ? bytes_of(path.p, strlen(ADMIN_JOLOKIA)) : path;
}

/* --- Memory ----------------------------------------------------------------------------------- */

/* Returns at least the number of values in a JSON text, which may be malformed. An empty array or
 * object counts twice. */
static size_t count_values(struct bytes json)
{
    size_t count = 1;
    bool in_string = false;
    for (size_t i = 0; i < json.n; i++) {
        if (json.p[i] == '"')
            in_string = !in_string;
        else if (in_string)
            i += json.p[i] == '\\';
        else
            count += json.p[i] == ',' || json.p[i] == '[' || json.p[i] == '{';
    }
    return count;
}

static size_t count_pairs(struct bytes query)
{
    size_t count = 1;
    for (size_t i = 0; i < query.n && count < ARGS_MAX; i++)
        count += query.p[i] == '&';
    return count;
}

static bool charge(struct admin_request *r, size_t bytes, bool may_fill_all)
{
    size_t mib_max = may_fill_all ? ADMIN_REQUESTS_MIB_MAX : ADMIN_REQUESTS_MIB_MAX / 2;
    if (r->admin->requests_bytes + bytes > mib_max << 20) {
        admin_refuse(r, 503, "the waiting admin requests would exceed %zu MiB; try again later",
                     mib_max);
        return false;
    }
    r->admin->requests_bytes += bytes;
    r->charged_bytes += bytes;
    return true;
}

bool arguments_admit(struct admin_request *r, bool has_password)
{
    return charge(r, REQUEST_BYTES, !has_password);
}

/* --- Arguments -------------------------------------------------------------------------------- */

/* A name or value of a query, decoded; NULL: not a text. */
static json_t *decode(struct bytes b, struct buf *scratch)
{
    scratch->n = 0;
    for (size_t i = 0; i < b.n; i++) {
        uint8_t x = b.p[i];
        if (x == '%') {
            if (i + 2 >= b.n || hex_digit(b.p[i + 1]) < 0 || hex_digit(b.p[i + 2]) < 0)
                return NULL;
            x = (uint8_t)(hex_digit(b.p[i + 1]) << 4 | hex_digit(b.p[i + 2]));
            i += 2;
        } else if (x == '+') {
            x = ' ';
        }
        if (x == 0)
            return NULL;
        buf_u8(scratch, x);
    }
    struct bytes text = buf_bytes(scratch);
    return json_stringn((const char *)text.p, text.n);
}

static bool put_arg(json_t *args, struct bytes pair, struct buf *scratch)
{
    const uint8_t *equals = pair.n ? memchr(pair.p, '=', pair.n) : NULL;
    size_t n = equals ? (size_t)(equals - pair.p) : pair.n;
    json_t *name = decode(bytes_of(pair.p, n), scratch);
    json_t *value = name ? decode(equals ? bytes_skip(pair, n + 1) : bytes_str(""), scratch) : NULL;
    const char *key = json_string_value(name);
    json_t *there = key ? json_object_get(args, key) : NULL;
    bool ok = value != NULL;
    if (ok && there == NULL)
        json_object_set(args, key, value);
    else if (ok && json_is_array(there))
        json_array_append(there, value);
    else if (ok)
        json_object_set_new(args, key, json_pack("[O,O]", there, value));
    json_decref(name);
    json_decref(value);
    return ok;
}

static bool put_query(json_t *args, struct bytes query)
{
    struct buf scratch = {0};
    bool ok = true;
    for (size_t count = 0; ok && query.n; count++) {
        const uint8_t *end = memchr(query.p, '&', query.n);
        size_t n = end ? (size_t)(end - query.p) : query.n;
        if (n)
            ok = count < ARGS_MAX && put_arg(args, bytes_of(query.p, n), &scratch);
        query = bytes_skip(query, end ? n + 1 : n);
    }
    buf_free(&scratch);
    return ok;
}

/* Of a POST with a body: it is a JSON object, and wins over the query. */
static bool put_body(json_t *args, struct bytes body)
{
    if (body.n == 0)
        return true;
    json_t *object = json_loadb((const char *)body.p, body.n, JSON_REJECT_DUPLICATES, NULL);
    bool ok = json_is_object(object) && json_object_update(args, object) == 0;
    json_decref(object);
    return ok;
}

/* Adds the arguments of route_jolokia(). */
static bool put_jolokia(json_t *args, const struct http_message *m, struct bytes path)
{
    struct bytes body = buf_bytes(&m->body), rest = bytes_skip(path, strlen(ADMIN_JOLOKIA));
    if (m->method == METHOD_POST)
        return json_object_set_new(args, "body",
                                   json_loadb((const char *)body.p, body.n, 0, NULL)) == 0;
    struct buf scratch = {0};
    bool ok = rest.n <= 1 || json_object_set_new(args, "p", decode(rest, &scratch)) == 0;
    buf_free(&scratch);
    return ok;
}

bool arguments_parse(struct admin_request *r, const struct http_message *m)
{
    struct bytes query, path = split_target(buf_bytes(&m->url), &query);
    struct bytes body = m->method == METHOD_POST ? buf_bytes(&m->body) : BYTES_NULL;
    size_t values = count_values(body);
    if (values > ADMIN_JSON_VALUES_MAX) {
        admin_refuse(r, 413, "the body has more than %d JSON values", ADMIN_JSON_VALUES_MAX);
        return false;
    }
    size_t bytes = m->url.n + body.n + (values + count_pairs(query)) * VALUE_BYTES;
    if (!charge(r, bytes, bytes <= SMALL_REQUEST_BYTES_MAX))
        return false;
    r->args = json_object();
    if (put_query(r->args, query) &&
        (is_jolokia(path) ? put_jolokia(r->args, m, path) : put_body(r->args, body)))
        return true;
    admin_refuse(r, 400, "the query string or the body is malformed");
    return false;
}
