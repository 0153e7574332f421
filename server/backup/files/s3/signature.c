/* See signature.h. */
#include "server/backup/files/s3/signature.h"

#include "cql/base/sha256.h"
#include "cql/types/ops.h"
#include "server/backup/files/seal.h"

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

/* Without a key, the name of a piece is its SHA-256 in hexadecimal digits. */
static void hash_text(struct bytes b, char out[PIECE_NAME_BYTES + 1])
{
    seal_name(&(struct seal_key){0}, b.p ? b : bytes_str(""), out);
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

static void hash_request(const struct http_call *call, const char *const *headers,
                         struct bytes names, const char *body_hash, char out[PIECE_NAME_BYTES + 1])
{
    struct bytes authority = http_authority(call->url);
    const char *path = (const char *)authority.p + authority.n, *query = strchr(path, '?');
    struct buf text = {0};
    buf_printf(&text, "%s\n%.*s\n%s\n", call->method, (int)strcspn(path, "?"), path,
               query ? query + 1 : "");
    for (; *headers; headers++)
        buf_printf(&text, "%s\n", *headers);
    buf_printf(&text, "\n%.*s\n%s", BYTES_FMT(names), body_hash);
    hash_text(buf_bytes(&text), out);
    explicit_bzero(text.p, text.n);
    buf_free(&text);
}

/* The key is derived from the secret and from each part of the scope. */
static void put_signature(const struct s3_credentials *c, const char *scope, const char *text,
                          struct buf *out)
{
    char key[sizeof c->secret + 4];
    uint8_t digest[SHA256_BYTES];
    size_t key_bytes = (size_t)snprintf(key, sizeof key, "AWS4%s", c->secret);
    while (*scope) {
        size_t n = strcspn(scope, "/");
        hmac_sha256(bytes_of(key, key_bytes), bytes_of(scope, n), digest);
        key_bytes = sizeof digest;
        memcpy(key, digest, key_bytes);
        scope += n + (scope[n] == '/');
    }
    hmac_sha256(bytes_of(key, key_bytes), bytes_str(text), digest);
    explicit_bzero(key, sizeof key);
    hex_print(bytes_of(digest, sizeof digest), out);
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
    char date[17], scope[96], text[256];
    char body_hash[PIECE_NAME_BYTES + 1], request_hash[PIECE_NAME_BYTES + 1];
    struct buf names = {0}, signature = {0};
    strftime(date, sizeof date, "%Y%m%dT%H%M%SZ", gmtime_r(&now, &(struct tm){0}));
    hash_text(call->body, body_hash);
    snprintf(out->host, sizeof out->host, "host:%.*s", BYTES_FMT(host_of(call->url)));
    snprintf(out->date, sizeof out->date, "x-amz-date:%s", date);
    snprintf(out->hash, sizeof out->hash, "x-amz-content-sha256:%s", body_hash);
    snprintf(out->token, sizeof out->token, "x-amz-security-token:%s", c->token);
    size_t count = gather_headers(call, *c->token, out);
    for (size_t i = 0; i < count; i++)
        buf_printf(&names, "%s%.*s", i ? ";" : "", BYTES_FMT(name_of(out->lines[i])));

    hash_request(call, out->lines, buf_bytes(&names), body_hash, request_hash);
    snprintf(scope, sizeof scope, "%.8s/%s/s3/aws4_request", date, region);
    snprintf(text, sizeof text, "AWS4-HMAC-SHA256\n%s\n%s\n%s", date, scope, request_hash);
    put_signature(c, scope, text, &signature);
    snprintf(out->authorization, sizeof out->authorization,
             "Authorization: AWS4-HMAC-SHA256 Credential=%s/%s, SignedHeaders=%.*s, Signature=%.*s",
             c->key_id, scope, BYTES_FMT(buf_bytes(&names)), BYTES_FMT(buf_bytes(&signature)));
    out->lines[count] = out->authorization;
    out->lines[count + 1] = NULL;
    buf_free(&names);
    buf_free(&signature);
}
