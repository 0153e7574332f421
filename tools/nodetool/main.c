/* nodetool: asks a node's admin interface and prints what it says. Exit status: 0; 1 refused, or no
 * connection; 2 failed on the way. */
#include "cql/base/sha256.h"
#include "cql/base/utf8.h"
#include "tools/nodetool/commands.h"
#include "tools/nodetool/http.h"
#include "tools/nodetool/login.h"

#include <errno.h>
#include <netdb.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

enum { CONNECT_MS = 5000, ANSWER_MS = 120 * 1000, MEANWHILE_MS = 5000 };

/* The output quotes clients and files, whose text must not control the operator's terminal. */
static void write_all(int fd, struct buf *b, int *error)
{
    struct buf shown = {0};
    utf8_put_lines(&shown, buf_bytes(b));
    for (size_t at = 0; at < shown.n;) {
        ssize_t n = write(fd, shown.p + at, shown.n - at);
        if (n < 0 && errno != EINTR) {
            *error = errno;
            break;
        }
        at += n > 0 ? (size_t)n : 0;
    }
    buf_free(&shown);
    b->n = 0;
}

static int output_error; /* why not all of the output was written */

static void flush(struct nodetool *n)
{
    int ignored;
    write_all(STDOUT_FILENO, n->out, &output_error);
    write_all(STDERR_FILENO, n->err, &ignored);
}

static void pause_ms(struct nodetool *n, int64_t ms)
{
    (void)n;
    struct timespec t = {.tv_sec = ms / 1000, .tv_nsec = ms % 1000 * 1000000};
    nanosleep(&t, NULL);
}

static int64_t now_ms(struct nodetool *n)
{
    (void)n;
    struct timespec t;
    clock_gettime(CLOCK_REALTIME, &t);
    return t.tv_sec * 1000LL + t.tv_nsec / 1000000;
}

static const char *name_of(struct nodetool *n, const char *ip)
{
    struct addrinfo hints = {.ai_flags = AI_NUMERICHOST}, *list;
    char name[256];
    if (getaddrinfo(ip, NULL, &hints, &list) != 0)
        return NULL;
    int code =
        getnameinfo(list->ai_addr, list->ai_addrlen, name, sizeof name, NULL, 0, NI_NAMEREQD);
    freeaddrinfo(list);
    return code == 0 ? arena_cstr(n->arena, bytes_str(name)) : NULL;
}

/* --- The token -------------------------------------------------------------------------------- */

/* Asks the node where its token is, and what a proof begins with. */
static err_t ask_for_file(struct nodetool *n, struct http_connection *c, const char **path,
                          struct bytes *nonce, struct fail *fail)
{
    struct http_request q = {.method = "GET", .target = bytes_str("/api/v1/tokenfile")};
    struct http_answer answer;
    TRY(http_ask(c, &q, n->arena, &answer, fail));
    json_t *v = json_loadb((const char *)answer.body.p, answer.body.n, 0, NULL);
    *path = arena_cstr(n->arena, bytes_str(json_text(v, "file")));
    *nonce = arena_dup(n->arena, bytes_str(json_text(v, "nonce")));
    json_decref(v);
    return OK;
}

/* The node says where its token is; whoever can read that file may use it. Only of a node on this
 * machine, and only a file that looks like one: a stranger's server could name any. For the same
 * reason the token is not sent, but a proof that is good for this request at this address alone:
 * see server/admin/http.h. */
static err_t prove(struct nodetool *n, struct http_connection *c, const struct http_request *q,
                   struct bytes *out, struct fail *fail)
{
    static const char name[] = "/admin.token";
    const char *path;
    struct bytes nonce, token;
    TRY(ask_for_file(n, c, &path, &nonce, fail));
    size_t length = strlen(path);
    if (!c->is_local || length < sizeof name || path[0] != '/' ||
        strcmp(path + length - (sizeof name - 1), name) != 0)
        return fail_set(fail, ERR_UNAUTHORIZED,
                        "%s:%u is on another machine: log in with -u and --ssl, or pass its admin "
                        "token with -pw or -pwf",
                        c->host, c->port);
    if (!login_is_token(nonce))
        return fail_set(
            fail, ERR_UNAUTHORIZED,
            "%s:%u does not accept a proof of its token. -pwf %s sends it the token itself",
            c->host, c->port, path);
    TRY(login_read_file(path, "the admin token in", n->arena, &token, fail));
    if (!login_is_token(token))
        return fail_set(fail, ERR_UNAUTHORIZED, "%s does not contain an admin token", path);
    struct buf message = buf_in(n->arena), proof = buf_in(n->arena);
    uint8_t digest[SHA256_BYTES];
    buf_printf(&message, "%.*s\n%s\n%s\n%.*s\n", BYTES_FMT(nonce), c->dialled, q->method,
               BYTES_FMT(q->target));
    buf_put_bytes(&message, q->body);
    hmac_sha256(token, buf_bytes(&message), digest);
    buf_put_str(&proof, "Helenus-Proof ");
    for (size_t i = 0; i < sizeof digest; i++)
        buf_printf(&proof, "%02x", digest[i]);
    *out = buf_bytes(&proof);
    return OK;
}

/* --- Asking ----------------------------------------------------------------------------------- */

static void put_query(struct buf *out, const char *key, const json_t *value, bool *first)
{
    size_t i;
    json_t *e;
    if (json_is_array(value)) {
        json_array_foreach((json_t *)value, i, e) put_query(out, key, e, first);
        return;
    }
    buf_put_str(out, *first ? "?" : "&");
    *first = false;
    http_put_encoded(out, key);
    buf_u8(out, '=');
    if (json_is_string(value))
        http_put_encoded(out, json_string_value(value));
    else if (json_is_integer(value))
        buf_printf(out, "%lld", (long long)json_integer_value(value));
    else
        buf_put_str(out, json_is_true(value) ? "true" : "false");
}

static int put_json(const char *p, size_t n, void *ctx)
{
    buf_put(ctx, p, n);
    return 0;
}

static err_t put_arguments(struct nodetool *n, const json_t *args, struct http_request *q,
                           const char *command, struct fail *fail)
{
    struct buf target = buf_in(n->arena), body = buf_in(n->arena);
    buf_printf(&target, "/api/v1/%s", command);
    if (strcmp(q->method, "GET") == 0) {
        bool first = true;
        const char *key;
        json_t *e;
        json_object_foreach((json_t *)args, key, e) put_query(&target, key, e, &first);
    } else {
        buf_put_str(&body, args ? "" : "{}");
        if (args && json_dump_callback(args, put_json, &body, JSON_COMPACT) != 0)
            return fail_set(fail, ERR_INVALID, "the arguments are not valid UTF-8");
        q->body = buf_bytes(&body);
    }
    q->target = buf_bytes(&target);
    return OK;
}

static void on_silence(void *ctx)
{
    struct nodetool *n = ctx;
    n->meanwhile(n);
}

static err_t ask_node(struct nodetool *n, enum nodetool_method method, const char *command,
                      const json_t *args, struct http_answer *out, struct fail *fail)
{
    struct http_request q = {
        .method = method == NODETOOL_POST ? "POST" : "GET", .body = BYTES_NULL, .is_last = true};
    struct http_connection c = {.host = n->options->host,
                                .port = n->options->port,
                                .connect_ms = CONNECT_MS,
                                .answer_ms = ANSWER_MS};
    TRY(put_arguments(n, args, &q, command, fail));
    bool is_password;
    TRY(login_of_options(n->options, n->arena, &q.allowed, &is_password, fail));
    TRY(http_connect(&c, fail));
    if (n->stops_if_interrupted)
        http_reset_at_end(&c);
    err_t err = OK;
    struct tls_trust trust = login_trust(n->arena);
    if (n->options->wants_tls && !c.is_local) /* on one machine nobody listens in between */
        err = http_secure(&c, &trust, fail);
    else if (is_password && !c.is_local)
        err =
            fail_set(fail, ERR_UNAUTHORIZED,
                     "%s is on another machine: a password is sent to it only with --ssl", c.host);
    if (err == OK && method == NODETOOL_POST && bytes_is_null(q.allowed))
        err = prove(n, &c, &q, &q.allowed, fail);
    if (err == OK && method == NODETOOL_GET_KEYS && bytes_is_null(q.allowed) && c.is_local)
        (void)prove(n, &c, &q, &q.allowed, &(struct fail){.arena = n->arena});
    if (method == NODETOOL_POST) { /* answered when all of it is done, which may take hours */
        c.answer_ms = n->meanwhile ? MEANWHILE_MS : INT32_MAX;
        c.on_silence = n->meanwhile ? on_silence : NULL;
        c.ctx = n;
    }
    if (err == OK)
        err = http_ask(&c, &q, n->arena, out, fail);
    http_close(&c);
    return err;
}

static err_t ask_admin(struct nodetool *n, enum nodetool_method method, const char *command,
                       json_t *args, json_t **out, struct fail *fail)
{
    struct http_answer answer = {0};
    json_error_t error;
    err_t err = ask_node(n, method, command, args, &answer, fail);
    json_decref(args);
    TRY(err);
    json_t *v = json_loadb((const char *)answer.body.p, answer.body.n, JSON_ALLOW_NUL, &error);
    /* Health answers with 503 when something is wrong: an answer like any other. */
    if (v && (answer.status == 200 || (json_is_object(v) && !json_object_get(v, "error")))) {
        *out = v;
        return OK;
    }
    if (answer.status == 200)
        return fail_set(fail, ERR_PROTOCOL, "the node's response is not valid JSON: %s",
                        error.text);
    const char *words = json_text(v, "error");
    err = *words ? fail_set(fail, ERR_INVALID, "%s", words)
                 : fail_set(fail, ERR_INVALID, "the node answers with status %u", answer.status);
    json_decref(v);
    return err;
}

int main(int argc, char **argv)
{
    struct arena arena;
    struct buf out = {0}, errors = {0};
    struct nodetool_options options;
    arena_init(&arena, 64 * 1024);
    struct fail fail = {.arena = &arena};
    struct nodetool n = {.options = &options,
                         .arena = &arena,
                         .out = &out,
                         .err = &errors,
                         .flush = flush,
                         .pause = pause_ms,
                         .now_ms = now_ms,
                         .name_of = name_of,
                         .ask = ask_admin};
    int status;
    if (nodetool_options_parse(argc - 1, argv + 1, &arena, &options, &fail) != OK)
        status = nodetool_refuse(&n, "%.*s", BYTES_FMT(fail.message));
    else
        status = nodetool_run(&n);
    flush(&n);
    if (output_error)
        status = nodetool_error(&n, "the output is incomplete: %s", strerror(output_error));
    flush(&n);
    buf_free(&out);
    buf_free(&errors);
    arena_free(&arena);
    return status;
}
