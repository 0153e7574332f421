/* See signature.h. */
#include "server/objects/s3/signature.h"

#include "cql/base/ascii.h"
#include "server/http/sigv4.h"

#include <stdio.h>
#include <stdlib.h>

/* The headers are signed in the order of their names. */
PURE static struct bytes name_of(const char *header)
{
    return bytes_of(header, strcspn(header, ":"));
}

static int compare_names(const void *a, const void *b)
{
    return bytes_compare(name_of(*(const char *const *)a), name_of(*(const char *const *)b));
}

/* Returns the host and port, without the default port, which a proxy might remove. */
PURE static struct bytes host_of(const char *url)
{
    struct bytes host = http_authority(url);
    const char *usual = strncmp(url, "https:", 6) == 0 ? ":443" : ":80";
    if (host.n > strlen(usual) && bytes_equal_str(bytes_skip(host, host.n - strlen(usual)), usual))
        host.n -= strlen(usual);
    return host;
}

/* Fills in the rest of r, and signs it. */
static void sign(const struct http_call *call, const char *const *headers, const char *secret,
                 struct sigv4_request *r, char out[SIGV4_DIGITS])
{
    struct bytes authority = http_authority(call->url);
    struct buf lines = {0};
    struct hmac_key key;
    for (; *headers; headers++)
        buf_printf(&lines, "%s\n", *headers);
    r->method = bytes_str(call->method);
    r->query = bytes_str((const char *)authority.p + authority.n);
    r->path = ascii_cut(&r->query, '?');
    r->headers = buf_bytes(&lines);
    sigv4_derive_key(bytes_str(secret), r->scope, &key);
    sigv4_sign(r, &key, out);
    explicit_bzero(&key, sizeof key);
    explicit_bzero(lines.p, lines.n);
    buf_free(&lines);
}

/* Sorts the call's headers and the other signed ones into out->lines, and returns their count. */
static size_t gather_headers(const struct http_call *call, bool has_token,
                             struct s3_signed_headers *out)
{
    size_t count = 0;
    out->lines[count++] = out->host;
    out->lines[count++] = out->date;
    out->lines[count++] = out->hash;
    if (has_token)
        out->lines[count++] = out->token;
    for (const char *const *header = call->headers; *header; header++) {
        ensure(count + 1 < S3_HEADERS_MAX);
        out->lines[count++] = *header;
    }
    out->lines[count] = NULL;
    qsort(out->lines, count, sizeof *out->lines, compare_names);
    return count;
}

void s3_sign(const struct http_call *call, const struct s3_credentials *c, const char *region,
             time_t now, struct s3_signed_headers *out)
{
    char date[17], scope[96], body_hash[SIGV4_DIGITS + 1] = {0}, signature[SIGV4_DIGITS];
    struct buf names = {0};
    strftime(date, sizeof date, "%Y%m%dT%H%M%SZ", gmtime_r(&now, &(struct tm){0}));
    sigv4_hash(call->body, body_hash);
    snprintf(out->host, sizeof out->host, "host:%.*s", BYTES_FMT(host_of(call->url)));
    snprintf(out->date, sizeof out->date, "x-amz-date:%s", date);
    snprintf(out->hash, sizeof out->hash, "x-amz-content-sha256:%s", body_hash);
    snprintf(out->token, sizeof out->token, "x-amz-security-token:%s", c->token);
    size_t count = gather_headers(call, *c->token, out);
    for (size_t i = 0; i < count; i++)
        buf_printf(&names, "%s%.*s", i ? ";" : "", BYTES_FMT(name_of(out->lines[i])));

    snprintf(scope, sizeof scope, "%.8s/%s/s3/aws4_request", date, region);
    sign(call, out->lines, c->secret,
         &(struct sigv4_request){.names = buf_bytes(&names),
                                 .body_hash = bytes_str(body_hash),
                                 .time = bytes_str(date),
                                 .scope = bytes_str(scope)},
         signature);
    snprintf(out->authorization, sizeof out->authorization,
             "Authorization: " SIGV4_ALGORITHM
             " Credential=%s/%s, SignedHeaders=%.*s, Signature=%.*s",
             c->key_id, scope, BYTES_FMT(buf_bytes(&names)), SIGV4_DIGITS, signature);
    out->lines[count] = out->authorization;
    out->lines[count + 1] = NULL;
    buf_free(&names);
}
