/* See objects.h: the requests GetObject, HeadObject, PutObject, DeleteObject, DeleteObjects and
 * ListObjectsV2 of the S3 API. No object is large enough to need a multipart upload. */
#include "server/objects/objects.h"

#include "cql/base/list.h"
#include "cql/base/md5.h"
#include "server/objects/s3/credentials.h"
#include "server/objects/s3/http_client.h"
#include "server/objects/s3/signature.h"
#include "server/objects/s3/xml.h"
#include "server/os/monotonic.h"
#include "server/os/whole_file.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <strings.h>
#include <unistd.h>

enum {
    /* A key has at most 1,024 bytes, of which a tag and a file name may take 215. */
    PREFIX_BYTES_MAX = 800,
    /* Of a listing or an error. */
    DOCUMENT_BYTES_MAX = 16 << 20,
    /* Of each request of a download. */
    PART_BYTES = 8 << 20,
    /* A page of a listing may be empty, but not without end. */
    EMPTY_PAGES_MAX = 1000,
};

struct bucket {
    struct objects objects;
    struct s3_identity identity;
    const char *url;    /* of the bucket, without a slash at its end */
    const char *prefix; /* empty, or with a slash at its end */
    bool is_path_style;
    /* The headers that ask for server-side encryption. Either may be NULL. */
    const char *encryption, *kms_key;
};

static struct bucket *bucket_of(struct objects *o)
{
    return container_of(o, struct bucket, objects);
}

/* --- Requests --------------------------------------------------------------------------------- */

struct request {
    const char *method;
    const char *key;   /* NULL: the request is for the bucket */
    const char *query; /* NULL, or in canonical form */
    bool is_exclusive; /* of a PUT */
    const char *range; /* of a GET: NULL, or the header that asks for PART_BYTES */
    int fd;            /* with a range: the file of the download */
    struct bytes body;
    struct buf *response;
    int64_t deadline_ms; /* as in struct http_call; 0: after HTTP_RETRY_MS */

    long status;
    uint64_t spilled_bytes; /* as in struct http_call */
    int write_errno;        /* of the file */
    char code[64];          /* of an error */
    char reason[700];       /* of an error, for the user */
};

static void put_url(const struct bucket *b, const struct request *q, struct buf *out)
{
    buf_printf(out, "%s%s", b->url, q->key || !b->is_path_style ? "/" : "");
    if (q->key) {
        http_put_escaped(out, bytes_str(b->prefix), true);
        http_put_escaped(out, bytes_str(q->key), true);
    }
    if (q->query)
        buf_printf(out, "?%s", q->query);
    buf_u8(out, 0);
}

static void note_error(const struct bucket *b, struct request *q, const struct http_call *call,
                       const struct s3_credentials *c)
{
    struct buf text = {0};
    xml_first(buf_bytes(q->response), "Code", q->code, sizeof q->code);
    s3_describe_error(q->status, buf_bytes(q->response),
                      (const char *[]){c->key_id, c->secret, c->token, NULL}, &text);
    if (*call->bucket_region && strcmp(call->bucket_region, b->identity.region) != 0)
        buf_printf(
            &text,
            " (the bucket is in the region %s: set backup_s3_region on a node, or AWS_REGION)",
            call->bucket_region);
    snprintf(q->reason, sizeof q->reason, "%.*s", BYTES_FMT(buf_bytes(&text)));
    buf_free(&text);
}

struct request_headers {
    const char *lines[6]; /* up to a NULL */
    char checksum[48];
};

/* S3 requires Content-MD5 for DeleteObjects, and for PutObject under a retention period of Object
 * Lock. It refuses the headers for encryption in a request that reads. */
static void make_headers(const struct bucket *b, const struct request *q,
                         struct request_headers *out)
{
    const char **next = out->lines;
    bool is_put = strcmp(q->method, "PUT") == 0;
    uint8_t digest[16];
    *out = (struct request_headers){.checksum = "content-md5:"};
    if (q->range)
        *next++ = q->range;
    if (bytes_is_null(q->body))
        return;
    md5(q->body, digest);
    EVP_EncodeBlock((uint8_t *)out->checksum + strlen(out->checksum), digest, sizeof digest);
    *next++ = out->checksum;
    *next++ = "content-type:application/octet-stream";
    if (q->is_exclusive)
        *next++ = "if-none-match:*";
    if (is_put && b->encryption)
        *next++ = b->encryption;
    if (is_put && b->kms_key)
        *next = b->kms_key;
}

static bool write_part(struct request *q, uint64_t at)
{
    const struct buf *part = q->response;
    for (size_t done = 0; done < part->n;) {
        ssize_t n = pwrite(q->fd, part->p + done, part->n - done, (off_t)(at + done));
        if (n < 0) {
            q->write_errno = errno;
            return false;
        }
        done += (size_t)n;
    }
    return true;
}

static bool spill(const struct http_call *call)
{
    return write_part(call->ctx, call->spilled_bytes);
}

/* The store compares the body with its SHA-256, so what is damaged on the way is refused. */
static err_t send_signed(struct bucket *b, struct request *q, const struct s3_credentials *c)
{
    struct request_headers own;
    struct s3_signed_headers all;
    struct buf url = {0};
    make_headers(b, q, &own);
    put_url(b, q, &url);
    struct http_call call = {.method = q->method,
                             .url = (const char *)url.p,
                             .headers = own.lines,
                             .body = q->body,
                             .ca_file = b->identity.ca_file,
                             .deadline_ms = q->deadline_ms,
                             .response = q->response,
                             .spill = q->range ? spill : NULL,
                             .ctx = q,
                             .response_bytes_max = q->range ? PART_BYTES
                                                   : q->key ? b->objects.bytes_max
                                                            : DOCUMENT_BYTES_MAX};
    s3_sign(&call, c, b->identity.region, time(NULL), &all);
    call.headers = all.lines;
    err_t err = http_call(&call, b->objects.fail);
    q->status = call.status;
    q->spilled_bytes = call.spilled_bytes;
    *q->code = *q->reason = 0;
    if (err == OK && q->status / 100 != 2)
        note_error(b, q, &call, c);
    explicit_bzero(&all, sizeof all);
    buf_free(&url);
    return err;
}

/* Returns OK with any response. */
static err_t exchange(struct bucket *b, struct request *q)
{
    struct s3_credentials c;
    struct s3_identity who = b->identity;
    struct buf ignored = {0};
    bool wants_response = q->response != NULL;
    err_t err;
    if (!wants_response)
        q->response = &ignored;
    if (q->deadline_ms == 0)
        q->deadline_ms = monotonic_ms() + HTTP_RETRY_MS;
    for (;; who.is_expired = true) {
        err = s3_credentials_find(&who, &c, b->objects.fail);
        if (err == OK)
            err = send_signed(b, q, &c);
        if (err != OK || who.is_expired || strcmp(q->code, "ExpiredToken") != 0)
            break;
    }
    explicit_bzero(&c, sizeof c);
    buf_free(&ignored);
    if (!wants_response)
        q->response = NULL;
    return err;
}

static err_t judge(struct bucket *b, const struct request *q, const char *verb, const char *key)
{
    return q->status / 100 == 2 ? OK
                                : fail_set(b->objects.fail, ERR_IO, "cannot %s %s/%s: %s", verb,
                                           b->objects.location, key, q->reason);
}

/* --- Objects ---------------------------------------------------------------------------------- */

static err_t judge_read(struct objects *o, const struct request *q)
{
    if (q->status == 404 && strcmp(q->code, "NoSuchBucket") != 0)
        return fail_set(o->fail, ERR_NOT_FOUND, "%s/%s is missing", o->location, q->key);
    return judge(bucket_of(o), q, "read", q->key);
}

static err_t get(struct objects *o, const char *key, struct buf *out)
{
    struct request q = {.method = out ? "GET" : "HEAD", .key = key, .response = out};
    TRY(exchange(bucket_of(o), &q));
    /* A response to HEAD has no error code, so the reason for a refusal takes a GET. */
    if (out == NULL && (q.status == 400 || q.status == 403)) {
        q.method = "GET";
        TRY(exchange(bucket_of(o), &q));
    }
    return judge_read(o, &q);
}

/* The status 416 says that the range begins at the end, and 200 that the store has ignored the
 * range and sent the whole object (RFC 9110, 14.2). */
static err_t download_parts(struct objects *o, const char *key, int fd, const char *path,
                            struct buf *part)
{
    for (unsigned long long at = 0;; at += PART_BYTES) {
        char range[64];
        snprintf(range, sizeof range, "range:bytes=%llu-%llu", at, at + PART_BYTES - 1);
        struct request q = {
            .method = "GET", .key = key, .range = range, .fd = fd, .response = part};
        err_t err = exchange(bucket_of(o), &q);
        if (err == OK && q.status == 416)
            return OK;
        if (err == OK && (err = judge_read(o, &q)) == OK)
            write_part(&q, q.status == 206 ? at : q.spilled_bytes);
        if (q.write_errno) {
            errno = q.write_errno;
            return whole_file_fail(o->fail, "write", path);
        }
        TRY(err);
        if (q.status != 206 || part->n < PART_BYTES)
            return OK;
    }
}

static err_t download(struct objects *o, const char *key, const char *scratch, int *fd_out)
{
    char *path =
        arena_cstr(o->fail->arena, arena_printf(o->fail->arena, "%s/download-XXXXXX", scratch));
    struct buf part = {0};
    int fd = mkostemp(path, O_CLOEXEC);
    if (fd < 0)
        return whole_file_fail(o->fail, "create", path);
    unlink(path);
    err_t err = download_parts(o, key, fd, path, &part);
    buf_free(&part);
    if (err == OK)
        *fd_out = fd;
    else
        close(fd);
    return err;
}

static err_t put(struct objects *o, const char *key, struct bytes body, bool is_exclusive)
{
    struct request q = {.method = "PUT", .key = key, .body = body, .is_exclusive = is_exclusive};
    TRY(exchange(bucket_of(o), &q));
    if (is_exclusive && q.status == 501) { /* the store has no conditional writes */
        err_t err = get(o, key, NULL);
        return err == ERR_NOT_FOUND ? put(o, key, body, false)
               : err == OK          ? ERR_ALREADY_EXISTS
                                    : err;
    }
    if (is_exclusive && (q.status == 412 || q.status == 304))
        return ERR_ALREADY_EXISTS;
    return judge(bucket_of(o), &q, "write", key);
}

/* The requests of a removal share one deadline, because its caller has a lease to renew. */
struct multi_delete {
    struct bucket *bucket;
    const char *const *keys;
    size_t count;
    int64_t deadline_ms;
    /* From the response to DeleteObjects: its errors, and those that name one of the keys. */
    size_t errors_count, failed_count;
    bool has_failed[OBJECTS_REMOVED_MAX];
};

static err_t remove_each(const struct multi_delete *d, bool only_failed)
{
    for (size_t i = 0; i < d->count; i++) {
        struct request q = {.method = "DELETE", .key = d->keys[i], .deadline_ms = d->deadline_ms};
        if (only_failed && !d->has_failed[i])
            continue;
        TRY(exchange(d->bucket, &q));
        if (q.status != 404)
            TRY(judge(d->bucket, &q, "remove", q.key));
    }
    return OK;
}

static void put_xml_text(struct buf *out, const char *text)
{
    for (; *text; text++)
        if (strchr("<>&'\"", *text))
            buf_printf(out, "&#%d;", *text);
        else
            buf_u8(out, (uint8_t)*text);
}

static err_t note_failed_key(void *ctx, const struct xml_element *e)
{
    struct multi_delete *d = ctx;
    size_t prefix_bytes = strlen(d->bucket->prefix);
    d->errors_count += strcmp(e->name, "Error") == 0;
    if (strcmp(e->parent, "Error") != 0 || strcmp(e->name, "Key") != 0 ||
        strncmp(e->text, d->bucket->prefix, prefix_bytes) != 0)
        return OK;
    for (size_t i = 0; i < d->count; i++)
        if (!d->has_failed[i] && strcmp(e->text + prefix_bytes, d->keys[i]) == 0) {
            d->has_failed[i] = true;
            d->failed_count++;
            return OK;
        }
    return ERR_NOT_FOUND;
}

/* DeleteObjects may fail for single keys, for example with SlowDown. Those are then deleted one by
 * one, with the usual retries and messages. So are all keys if the store lacks DeleteObjects. */
static err_t remove_objects(struct objects *o, const char *const *keys, size_t count)
{
    struct bucket *b = bucket_of(o);
    struct buf body = {0}, response = {0};
    struct multi_delete d = {
        .bucket = b, .keys = keys, .count = count, .deadline_ms = monotonic_ms() + HTTP_RETRY_MS};
    ensure(count <= OBJECTS_REMOVED_MAX);
    if (count <= 1)
        return remove_each(&d, false);
    buf_put_str(&body, "<Delete><Quiet>true</Quiet>");
    for (size_t i = 0; i < count; i++) {
        buf_put_str(&body, "<Object><Key>");
        put_xml_text(&body, b->prefix);
        put_xml_text(&body, keys[i]);
        buf_put_str(&body, "</Key></Object>");
    }
    buf_put_str(&body, "</Delete>");
    struct request q = {
        .method = "POST", .query = "delete=", .body = buf_bytes(&body), .response = &response};
    err_t err = exchange(b, &q);
    if (err == OK) {
        bool knows_failed = q.status == 200 &&
                            xml_visit(buf_bytes(&response), note_failed_key, &d) == OK &&
                            d.failed_count == d.errors_count;
        err = remove_each(&d, knows_failed);
    }
    buf_free(&body);
    buf_free(&response);
    return err;
}

/* --- Listings --------------------------------------------------------------------------------- */

struct listing {
    struct bucket *bucket;
    const char *folder;
    bool wants_folders;
    objects_visitor *visit;
    void *ctx;
    /* Of the page that is being read. */
    struct buf prefix, name, token;
    bool is_listing, is_truncated;
    size_t count;
    err_t visit_err;
};

static err_t take_element(void *ctx, const struct xml_element *e)
{
    struct listing *l = ctx;
    struct bytes text = bytes_str(e->text);
    l->is_listing |= strcmp(e->name, "ListBucketResult") == 0;
    l->is_truncated |= strcmp(e->name, "IsTruncated") == 0 && strcmp(e->text, "true") == 0;
    l->count += strcmp(e->name, "Contents") == 0 || strcmp(e->name, "CommonPrefixes") == 0;
    if (strcmp(e->name, "NextContinuationToken") == 0)
        buf_put_bytes(&l->token, text);
    if (strcmp(e->parent, !l->wants_folders ? "Contents" : "CommonPrefixes") != 0 ||
        strcmp(e->name, !l->wants_folders ? "Key" : "Prefix") != 0 || text.n <= l->prefix.n ||
        !bytes_starts_with(text, buf_bytes(&l->prefix)))
        return OK;
    l->name.n = 0;
    buf_put_bytes(&l->name, bytes_skip(text, strlen(l->bucket->prefix)));
    l->name.n -= l->wants_folders; /* the slash */
    buf_u8(&l->name, 0);
    return l->visit_err = l->visit(l->ctx, (const char *)l->name.p);
}

static err_t read_page(struct listing *l, struct buf *query, struct buf *response)
{
    struct objects *o = &l->bucket->objects;
    const char *folder = l->folder;
    struct buf before = l->token;
    query->n = 0;
    if (before.n) {
        buf_put_str(query, "continuation-token=");
        http_put_escaped(query, buf_bytes(&before), false);
        buf_u8(query, '&');
    }
    buf_put_str(query,
                !l->wants_folders ? "list-type=2&prefix=" : "delimiter=%2F&list-type=2&prefix=");
    http_put_escaped(query, buf_bytes(&l->prefix), false);
    buf_u8(query, 0);
    struct request q = {.method = "GET", .query = (const char *)query->p, .response = response};
    TRY(exchange(l->bucket, &q));
    TRY(judge(l->bucket, &q, "list", folder));
    l->token = (struct buf){0};
    l->is_listing = l->is_truncated = false;
    l->count = 0;
    /* A page that is taken for the last one would make a removal delete pieces that are in use. */
    bool is_sound = xml_visit(buf_bytes(response), take_element, l) == OK && l->is_listing &&
                    (!l->is_truncated ||
                     (l->token.n && !bytes_equal(buf_bytes(&l->token), buf_bytes(&before))));
    buf_free(&before);
    TRY(l->visit_err);
    return is_sound
               ? OK
               : fail_set(o->fail, ERR_IO,
                          "cannot list %s/%s: the response is not a valid ListObjectsV2 result",
                          o->location, folder);
}

static err_t read_pages(struct listing l)
{
    struct objects *o = &l.bucket->objects;
    struct buf query = {0}, response = {0};
    uint32_t empty_pages = 0;
    err_t err;
    buf_printf(&l.prefix, "%s%s%s", l.bucket->prefix, l.folder, *l.folder ? "/" : "");
    do {
        err = read_page(&l, &query, &response);
        empty_pages = l.count ? 0 : empty_pages + 1;
        if (err == OK && empty_pages > EMPTY_PAGES_MAX)
            err =
                fail_set(o->fail, ERR_IO, "cannot list %s: the store sent more than %d empty pages",
                         o->location, EMPTY_PAGES_MAX);
    } while (err == OK && l.is_truncated);
    struct buf *all[] = {&query, &response, &l.prefix, &l.name, &l.token};
    for (size_t i = 0; i < sizeof all / sizeof *all; i++)
        buf_free(all[i]);
    return err;
}

static err_t list(struct objects *o, const char *folder, objects_visitor *visit, void *ctx)
{
    return read_pages(
        (struct listing){.bucket = bucket_of(o), .folder = folder, .visit = visit, .ctx = ctx});
}

static err_t list_folders(struct objects *o, const char *folder, objects_visitor *visit, void *ctx)
{
    return read_pages((struct listing){.bucket = bucket_of(o),
                                       .folder = folder,
                                       .wants_folders = true,
                                       .visit = visit,
                                       .ctx = ctx});
}

/* --- Addresses -------------------------------------------------------------------------------- */

#define HOST_CHARACTERS "abcdefghijklmnopqrstuvwxyz0123456789-"
#define NAME_CHARACTERS HOST_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZ._"

static const char *first_of(const char *option, const char *variable, const char *other)
{
    return option ? option : s3_variable(variable) ? s3_variable(variable) : s3_variable(other);
}

/* The message does not quote the location, which may contain a key. */
static err_t parse_location(const char *location, struct bytes *name, struct bucket *b,
                            struct fail *fail)
{
    struct bytes rest = bytes_str(location + strlen("s3://"));
    while (rest.n && rest.p[rest.n - 1] == '/')
        rest.n--;
    *name = bytes_of(rest.p, strspn((const char *)rest.p, NAME_CHARACTERS));
    if (name->n == 0 || name->n > 255 || *name->p == '.' ||
        (name->n < rest.n && rest.p[name->n] != '/'))
        return fail_set(fail, ERR_INVALID,
                        "the location must be s3://bucket or s3://bucket/prefix; the endpoint and "
                        "the credentials are options of the node, or environment variables");
    const char *path =
        (const char *)arena_printf(fail->arena, "%.*s/", BYTES_FMT(bytes_skip(rest, name->n))).p;
    if (strlen(path) > PREFIX_BYTES_MAX || strstr(path, "//") || strstr(path, "/./") ||
        strstr(path, "/../"))
        return fail_set(fail, ERR_INVALID,
                        "the prefix must have fewer than %d bytes, and no part of it may be empty, "
                        "\".\" or \"..\"",
                        PREFIX_BYTES_MAX);
    b->prefix = path + 1;
    b->objects.location = (const char *)arena_printf(fail->arena, "s3://%.*s", BYTES_FMT(rest)).p;
    return OK;
}

static err_t find_url(struct bucket *b, struct bytes name, const struct s3_options *options,
                      struct fail *fail)
{
    const char *region = b->identity.region, *style = options->addressing_style;
    const char *endpoint = first_of(options->endpoint, "AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL");
    if (strlen(region) > 63 || region[strspn(region, NAME_CHARACTERS)])
        return fail_set(fail, ERR_CONFIG,
                        "backup_s3_region or AWS_REGION must be a name such as eu-west-1");
    /* A name with dots does not match the wildcard certificate of AWS. */
    b->is_path_style = strcasecmp(style, "auto") == 0
                           ? endpoint || strspn((const char *)name.p, HOST_CHARACTERS) < name.n
                           : strcasecmp(style, "path") == 0;
    if (endpoint)
        TRY(http_check_endpoint(options->endpoint ? "backup_s3_endpoint" : "AWS_ENDPOINT_URL",
                                endpoint, fail));
    else
        endpoint = (const char *)arena_printf(fail->arena, "https://s3.%s.amazonaws.com%s", region,
                                              strncmp(region, "cn-", 3) == 0 ? ".cn" : "")
                       .p;
    struct bytes host = bytes_str(strstr(endpoint, "//") + 2),
                 scheme = bytes_of(endpoint, strlen(endpoint) - host.n);
    while (host.p[host.n - 1] == '/')
        host.n--;
    struct bytes first = b->is_path_style ? host : name, second = b->is_path_style ? name : host;
    b->url = (const char *)arena_printf(fail->arena, "%.*s%.*s%c%.*s", BYTES_FMT(scheme),
                                        BYTES_FMT(first), b->is_path_style ? '/' : '.',
                                        BYTES_FMT(second))
                 .p;
    return OK;
}

static const char *header_or_null(struct arena *a, const char *name, const char *value)
{
    return value ? (const char *)arena_printf(a, "%s:%s", name, value).p : NULL;
}

err_t objects_in_s3(const char *location, const struct s3_options *options, struct objects **out,
                    struct fail *fail)
{
    static const struct objects_calls calls = {get,  put,          remove_objects,
                                               list, list_folders, download};
    struct bucket *b = arena_new(fail->arena, struct bucket);
    const char *region = first_of(options->region, "AWS_REGION", "AWS_DEFAULT_REGION");
    struct bytes name;
    b->objects = (struct objects){.calls = &calls, .fail = fail, .bytes_max = OBJECT_BYTES_MAX};
    b->identity = (struct s3_identity){.file = options->credentials_file,
                                       .uses_instance_profile = options->uses_instance_profile,
                                       .region = region ? region : "us-east-1",
                                       .ca_file = options->ca_file ? options->ca_file
                                                                   : s3_variable("AWS_CA_BUNDLE")};
    b->encryption =
        header_or_null(fail->arena, "x-amz-server-side-encryption", options->encryption);
    b->kms_key = header_or_null(fail->arena, "x-amz-server-side-encryption-aws-kms-key-id",
                                options->kms_key_id);
    TRY(parse_location(location, &name, b, fail));
    *out = &b->objects;
    return find_url(b, name, options, fail);
}
