/* See sigv4.h. */
#include "server/http/sigv4.h"

#include "cql/base/ascii.h"

#include <stdlib.h>

/* --- Signatures ------------------------------------------------------------------------------- */

/* Spreads eight nibbles over the bytes of a word, and turns them into digits all at once. */
static void spell(const uint8_t digest[SHA256_BYTES], char out[SIGV4_DIGITS])
{
    const uint64_t ones = 0x0101010101010101;
    for (size_t i = 0; i < SHA256_BYTES; i += 4) {
        uint64_t x = load_be32(digest + i);
        x = (x | x << 16) & 0x0000FFFF0000FFFF;
        x = (x | x << 8) & 0x00FF00FF00FF00FF;
        x = (x | x << 4) & 15 * ones;
        uint64_t letters = (x + 6 * ones) >> 4 & ones;
        store_be64((uint8_t *)out + 2 * i, x + '0' * ones + ('a' - '0' - 10) * letters);
    }
}

void sigv4_derive_key(struct bytes secret, struct bytes scope, struct hmac_key *out)
{
    struct buf first = {0};
    uint8_t digest[SHA256_BYTES];
    buf_reserve(&first, strlen("AWS4") + secret.n);
    buf_put_str(&first, "AWS4");
    buf_put_bytes(&first, secret);
    hmac_key_init(out, buf_bytes(&first));
    explicit_bzero(first.p, first.n);
    buf_free(&first);
    while (scope.n) {
        struct bytes part = ascii_cut(&scope, '/');
        hmac_of_parts(out, &part, 1, digest);
        hmac_key_init(out, bytes_of(digest, sizeof digest));
    }
    explicit_bzero(digest, sizeof digest);
}

void sigv4_hash(struct bytes body, char out[SIGV4_DIGITS])
{
    uint8_t digest[SHA256_BYTES];
    sha256(body, digest);
    spell(digest, out);
}

void sigv4_sign(const struct sigv4_request *r, const struct hmac_key *key, char out[SIGV4_DIGITS])
{
    const struct bytes nl = bytes_str("\n");
    const struct bytes request[] = {r->method,  nl, r->path,  nl, r->query,    nl,
                                    r->headers, nl, r->names, nl, r->body_hash};
    const struct bytes text[] = {bytes_str(SIGV4_ALGORITHM "\n"), r->time, nl, r->scope, nl,
                                 bytes_of(out, SIGV4_DIGITS)};
    uint8_t digest[SHA256_BYTES];
    sha256_of_parts(request, sizeof request / sizeof *request, digest);
    spell(digest, out);
    hmac_of_parts(key, text, sizeof text / sizeof *text, digest);
    spell(digest, out);
}

/* --- Canonical forms -------------------------------------------------------------------------- */

static void put_encoded(struct buf *out, uint8_t c)
{
    if ((c >= '0' && c <= '9') || ((c | 0x20) >= 'a' && (c | 0x20) <= 'z') || c == '-' ||
        c == '.' || c == '_' || c == '~')
        buf_u8(out, c);
    else
        buf_printf(out, "%%%02X", c);
}

/* Empty segments, "." and ".." are resolved (RFC 3986, 5.2.4). */
void sigv4_put_path(struct buf *out, struct bytes path)
{
    size_t root = out->n;
    bool is_directory = path.n && path.p[path.n - 1] == '/';
    while (path.n) {
        struct bytes segment = ascii_cut(&path, '/');
        if (bytes_equal_str(segment, "..")) {
            while (out->n > root && out->p[--out->n] != '/')
                continue;
        } else if (segment.n && !bytes_equal_str(segment, ".")) {
            buf_u8(out, '/');
            for (size_t i = 0; i < segment.n; i++)
                put_encoded(out, segment.p[i]);
        }
    }
    if (out->n == root || is_directory)
        buf_u8(out, '/');
}

struct parameter {
    struct bytes name, value;
};

static int by_name_and_value(const void *a, const void *b)
{
    const struct parameter *x = a, *y = b;
    int order = bytes_compare(x->name, y->name);
    return order ? order : bytes_compare(x->value, y->value);
}

static struct bytes encode_anew(struct bytes text, struct arena *a)
{
    struct buf out = buf_in(a);
    for (size_t i = 0; i < text.n; i++) {
        uint8_t c = text.p[i];
        if (c == '%' && i + 2 < text.n && hex_digit(text.p[i + 1]) >= 0 &&
            hex_digit(text.p[i + 2]) >= 0) {
            c = (uint8_t)(16 * hex_digit(text.p[i + 1]) + hex_digit(text.p[i + 2]));
            i += 2;
        }
        put_encoded(&out, c);
    }
    return out.n ? buf_bytes(&out) : bytes_str("");
}

void sigv4_put_query(struct buf *out, struct bytes query)
{
    struct arena a;
    size_t count = 0;
    if (query.n == 0)
        return;
    arena_init(&a, 0);
    struct parameter *all = arena_array(&a, struct parameter, query.n / 2 + 1);
    while (query.n) {
        struct bytes value = ascii_cut(&query, '&');
        if (value.n == 0)
            continue;
        all[count].name = encode_anew(ascii_cut(&value, '='), &a);
        all[count++].value = encode_anew(value, &a);
    }
    qsort(all, count, sizeof *all, by_name_and_value);
    for (size_t i = 0; i < count; i++)
        buf_printf(out, "%s%.*s=%.*s", i ? "&" : "", BYTES_FMT(all[i].name),
                   BYTES_FMT(all[i].value));
    arena_free(&a);
}

/* Each run of white space becomes one space. */
void sigv4_put_value(struct buf *out, struct bytes value)
{
    if (!memchr(value.p, ' ', value.n) && !memchr(value.p, '\t', value.n)) {
        buf_put_bytes(out, value);
        return;
    }
    bool follows_space = false;
    for (size_t i = 0; i < value.n; i++) {
        bool is_space = value.p[i] == ' ' || value.p[i] == '\t';
        if (!is_space || !follows_space)
            buf_u8(out, is_space ? ' ' : value.p[i]);
        follows_space = is_space;
    }
}
