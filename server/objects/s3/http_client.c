/* See http_client.h. */
#include "server/objects/s3/http_client.h"

#include "cql/base/ascii.h"
#include "cql/base/backoff.h"
#include "server/objects/s3/xml.h"
#include "server/os/monotonic.h"

#define CURL_DISABLE_TYPECHECK
#include <curl/curl.h>
#include <dlfcn.h>
#include <pthread.h>
#include <stdio.h>
#include <strings.h>
#include <sys/random.h>
#include <time.h>

enum {
    ATTEMPTS_MAX = 8,
    ERROR_DOCUMENT_BYTES_MAX = 8192,
    CONNECT_S = 10,
    LOCAL_TIMEOUT_S = 5,
    /* A transfer is given up if it moves less than a kilobyte a second for this long. */
    STALL_S = 30,
    /* As many as the uploads of a backup on the largest machine. */
    IDLE_MAX = 512,
    NAP_US = 100 * 1000,
};

/* --- The library ------------------------------------------------------------------------------ */

#define FUNCTIONS(X)  \
    X(global_init)    \
    X(easy_init)      \
    X(easy_reset)     \
    X(easy_setopt)    \
    X(easy_perform)   \
    X(easy_getinfo)   \
    X(easy_cleanup)   \
    X(easy_strerror)  \
    X(slist_append)   \
    X(slist_free_all) \
    X(version_info)

static struct {
#define X(name) __typeof__(curl_##name) *name;
    FUNCTIONS(X)
#undef X
} curl;

/* These guard `curl` and the handles, each of which keeps its connection. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static bool is_loaded;
static CURL *idle[IDLE_MAX];
static size_t idle_count;
static _Atomic bool has_given_up;

/* Version 7.88 is the oldest that has been tested. */
static bool load(void)
{
    void *library = dlopen("libcurl.so.4", RTLD_NOW | RTLD_LOCAL);
    bool has_all = library != NULL;
#define X(name) has_all = has_all && (*(void **)&curl.name = dlsym(library, "curl_" #name));
    FUNCTIONS(X)
#undef X
    return has_all && curl.version_info(CURLVERSION_NOW)->version_num >= 0x075800 &&
           curl.global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK;
}

static CURL *take_handle(void)
{
    pthread_mutex_lock(&lock);
    is_loaded = is_loaded || load();
    CURL *h = idle_count ? idle[--idle_count] : is_loaded ? curl.easy_init() : NULL;
    pthread_mutex_unlock(&lock);
    return h;
}

static void give_back(CURL *h)
{
    curl.easy_reset(h); /* it forgets the credentials, and keeps the connection */
    pthread_mutex_lock(&lock);
    bool is_kept = idle_count < IDLE_MAX;
    if (is_kept)
        idle[idle_count++] = h;
    pthread_mutex_unlock(&lock);
    if (!is_kept)
        curl.easy_cleanup(h);
}

void http_close_idle(void)
{
    if (pthread_mutex_trylock(&lock) != 0) /* the library may be loading */
        return;
    while (idle_count)
        curl.easy_cleanup(idle[--idle_count]);
    pthread_mutex_unlock(&lock);
}

void http_give_up(void)
{
    has_given_up = true;
}

/* --- One attempt ------------------------------------------------------------------------------ */

static size_t take_body(char *p, size_t size, size_t n, void *ctx)
{
    struct http_call *c = ctx;
    if (c->response->n + size * n > c->response_bytes_max) {
        if (c->status != 200 || c->spill == NULL || !c->spill(c))
            return 0;
        c->spilled_bytes += c->response->n;
        c->response->n = 0;
    }
    buf_put(c->response, p, size * n);
    return size * n;
}

static size_t take_header(char *p, size_t size, size_t n, void *ctx)
{
    static const char name[] = "x-amz-bucket-region:";
    struct http_call *c = ctx;
    if (bytes_starts_with(bytes_of(p, size * n), bytes_str("HTTP/"))) /* for take_body() */
        c->status = memmem(p, size * n < 12 ? size * n : 12, " 200", 4) ? 200 : 0;
    if (size * n >= sizeof name && strncasecmp(p, name, sizeof name - 1) == 0) {
        struct bytes value =
            ascii_trim(bytes_skip(bytes_of(p, size * n), sizeof name - 1), " \t\r\n");
        snprintf(c->bucket_region, sizeof c->bucket_region, "%.*s", BYTES_FMT(value));
    }
    return size * n;
}

/* libcurl calls this at least once a second. */
static int should_abort(void *ctx, curl_off_t down_total, curl_off_t down, curl_off_t up_total,
                        curl_off_t up)
{
    (void)ctx, (void)down_total, (void)down, (void)up_total, (void)up;
    return has_given_up;
}

static bool prepare(CURL *h, struct http_call *c, struct curl_slist *headers, char *error)
{
    bool ok = true;
#define SET(option, value) ok &= curl.easy_setopt(h, CURLOPT_##option, value) == CURLE_OK
    SET(URL, c->url);
    SET(PROTOCOLS_STR, "http,https");
    SET(HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    SET(NOSIGNAL, 1L);
    SET(CONNECTTIMEOUT, (long)CONNECT_S);
    SET(LOW_SPEED_LIMIT, 1024L);
    SET(LOW_SPEED_TIME, (long)STALL_S);
    SET(BUFFERSIZE, 256 * 1024L);
    SET(USERAGENT, "Helenus");
    SET(HTTPHEADER, headers);
    SET(ERRORBUFFER, error);
    SET(WRITEFUNCTION, take_body);
    SET(WRITEDATA, c);
    SET(HEADERFUNCTION, take_header);
    SET(HEADERDATA, c);
    SET(XFERINFOFUNCTION, should_abort);
    SET(NOPROGRESS, 0L);
    if (!bytes_is_null(c->body)) {
        SET(POSTFIELDSIZE_LARGE, (curl_off_t)c->body.n);
        SET(POSTFIELDS, c->body.p);
    }
    if (strcmp(c->method, "HEAD") == 0)
        SET(NOBODY, 1L);
    else
        SET(CUSTOMREQUEST, c->method);
    if (c->ca_file) {
        SET(CAINFO, c->ca_file);
        SET(CAPATH, NULL);
    }
    if (c->is_local) {
        SET(PROXY, "");
        SET(TIMEOUT, (long)LOCAL_TIMEOUT_S);
    }
#undef SET
    return ok;
}

static err_t check_root_is_error(void *ctx, const struct xml_element *e)
{
    (void)ctx;
    return *e->parent || strcmp(e->name, "Error") == 0 ? OK : ERR_NOT_FOUND;
}

/* S3 may send the status 200 before it knows the outcome. No object of a backup is XML, so even a
 * response to GetObject cannot be mistaken for such an error. */
static bool is_error(const struct http_call *c)
{
    return c->status / 100 != 2 ||
           (c->response->n && c->response->n <= ERROR_DOCUMENT_BYTES_MAX &&
            xml_visit(buf_bytes(c->response), check_root_is_error, NULL) == OK);
}

/* STS has the code Throttling, and S3 passes on KMS.ThrottlingException. */
static bool asks_to_slow_down(long status, const char *code)
{
    return status == 503 || status == 429 ||
           (status != 403 && (strcmp(code, "SlowDown") == 0 || strstr(code, "Throttling")));
}

static bool asks_for_retry(long status, const char *code)
{
    static const char *const codes[] = {"RequestTimeout", "ConditionalRequestConflict",
                                        "OperationAborted", "IDPCommunicationError"};
    if (status != 400 && status != 409)
        return status / 100 == 2 || status == 408 || (status >= 500 && status != 501);
    for (size_t i = 0; i < sizeof codes / sizeof *codes; i++)
        if (strcmp(code, codes[i]) == 0)
            return true;
    return false;
}

/* Returns "https://host", without the path. */
static struct bytes server_of(const char *url)
{
    struct bytes host = http_authority(url);
    return bytes_of(url, (size_t)((const char *)host.p - url) + host.n);
}

static err_t judge_response(const struct http_call *c, struct bytes server, struct fail *fail)
{
    char code[64];
    if (!is_error(c))
        return OK;
    xml_first(buf_bytes(c->response), "Code", code, sizeof code);
    bool is_throttled = asks_to_slow_down(c->status, code);
    if (!is_throttled && !asks_for_retry(c->status, code))
        return OK;
    err_t err = fail_set(fail, ERR_TIMED_OUT, "%.*s keeps answering with status %ld%s%s",
                         BYTES_FMT(server), c->status, *code ? " and the error " : "", code);
    return is_throttled && monotonic_ms() < c->deadline_ms ? ERR_OVERLOADED : err;
}

/* ERR_OVERLOADED: like ERR_TIMED_OUT, but the attempt was throttled and does not count. */
static err_t attempt(CURL *h, struct http_call *c, char *error, struct fail *fail)
{
    struct bytes server = server_of(c->url);
    c->response->n = c->spilled_bytes = 0;
    *error = 0;
    CURLcode code = curl.easy_perform(h);
    const char *why = *error ? error : curl.easy_strerror(code);
    curl.easy_getinfo(h, CURLINFO_RESPONSE_CODE, &c->status);
    switch (code) {
    case CURLE_OK: break;
    case CURLE_PEER_FAILED_VERIFICATION:
    case CURLE_SSL_CACERT_BADFILE:
        return fail_set(
            fail, ERR_CONFIG,
            "the certificate of %.*s is not trusted (see backup_s3_ca_file on a node, or "
            "AWS_CA_BUNDLE): %s",
            BYTES_FMT(server), why);
    case CURLE_URL_MALFORMAT:
        return fail_set(fail, ERR_CONFIG, "%.*s is not a valid address: %s", BYTES_FMT(server),
                        why);
    case CURLE_WRITE_ERROR:
        return fail_set(fail, c->status == 200 ? ERR_CORRUPT : ERR_IO,
                        "%.*s sent a response of more than %zu MiB", BYTES_FMT(server),
                        c->response_bytes_max >> 20);
    default: return fail_set(fail, ERR_TIMED_OUT, "cannot reach %.*s: %s", BYTES_FMT(server), why);
    }
    return judge_response(c, server, fail);
}

/* --- Retries ---------------------------------------------------------------------------------- */

/* The jitter keeps the nodes from returning to an overloaded store all at once. */
static void pause_after(uint32_t attempts)
{
    uint32_t random = 0;
    int64_t us = backoff_after_us((struct backoff){50 * 1000, 5000 * 1000, false}, attempts - 1);
    ensure(getentropy(&random, sizeof random) == 0);
    us = us / 2 + random % (us / 2);
    for (; us > 0 && !has_given_up; us -= NAP_US)
        nanosleep(&(struct timespec){0, (us < NAP_US ? us : NAP_US) * 1000}, NULL);
}

static err_t attempt_repeatedly(CURL *h, struct http_call *c, char *error, struct fail *fail)
{
    int64_t until_ms = monotonic_ms() + HTTP_RETRY_MS;
    uint32_t attempts_left = c->attempts_max ? c->attempts_max : ATTEMPTS_MAX;
    for (uint32_t attempts = 1;; attempts++) {
        err_t err = attempt(h, c, error, fail);
        if (err != ERR_TIMED_OUT && err != ERR_OVERLOADED)
            return err;
        attempts_left -= err == ERR_TIMED_OUT;
        if (attempts_left == 0 || has_given_up || monotonic_ms() >= until_ms)
            return ERR_TIMED_OUT;
        pause_after(attempts);
    }
}

err_t http_call(struct http_call *c, struct fail *fail)
{
    char error[CURL_ERROR_SIZE];
    struct curl_slist *headers = NULL;
    CURL *h = take_handle();
    if (h == NULL)
        return fail_set(fail, ERR_CONFIG,
                        "S3 needs libcurl 7.88 or later (libcurl.so.4); "
                        "tools/image --s3 puts it into the container image");
    for (const char *const *line = c->headers; *line; line++)
        ensure((headers = curl.slist_append(headers, *line)) != NULL);
    err_t err = prepare(h, c, headers, error)
                    ? attempt_repeatedly(h, c, error, fail)
                    : fail_set(fail, ERR_CONFIG, "libcurl lacks support for HTTPS");
    give_back(h);
    curl.slist_free_all(headers);
    return err;
}

/* --- URLs ------------------------------------------------------------------------------------- */

struct bytes http_authority(const char *url)
{
    const char *host = strstr(url, "//") + 2;
    return bytes_of(host, strcspn(host, "/?#"));
}

void http_put_escaped(struct buf *out, struct bytes text, bool keeps_slashes)
{
    for (size_t i = 0; i < text.n; i++) {
        uint8_t c = text.p[i], lower = ascii_lower(c);
        if ((lower >= 'a' && lower <= 'z') || (c >= '0' && c <= '9') || (c && strchr("-._~", c)) ||
            (c == '/' && keeps_slashes))
            buf_u8(out, c);
        else
            buf_printf(out, "%%%02X", c);
    }
}

/* The message does not quote the URL, which may contain a password. */
err_t http_check_endpoint(const char *setting, const char *url, struct fail *fail)
{
    size_t scheme = strncmp(url, "https://", 8) == 0 ? 8 : strncmp(url, "http://", 7) == 0 ? 7 : 0;
    if (scheme && url[scheme] && url[scheme] != '/' && strpbrk(url, "@?# \t\r\n") == NULL)
        return OK;
    return fail_set(fail, ERR_CONFIG,
                    "%s must be a URL such as https://s3.example.com:9000, without a user name",
                    setting);
}
