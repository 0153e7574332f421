/* The responses of S3, and of the services that give credentials. The first byte of the input
 * chooses an operation. Each line after it is a response: a byte that chooses its status, and its
 * body. The linker replaces http_call(), so no request is sent. */
#include "server/objects/objects.h"
#include "server/objects/s3/credentials.h"
#include "server/objects/s3/http_client.h"
#include "server/objects/s3_options.h"

#include <stdlib.h>

#define ENDPOINT "http://127.0.0.1:0"

enum operation { GET, HEAD, PUT, REMOVE, LIST, LIST_FOLDERS, STS, CONTAINER, INSTANCE, OPERATIONS };

static struct bytes responses;

err_t __wrap_http_call(struct http_call *c, struct fail *fail);
err_t __wrap_http_call(struct http_call *c, struct fail *fail)
{
    static const long statuses[] = {200, 204, 301, 400, 403, 404, 412, 501};
    /* No response may redirect a later request, or add a line to it. */
    ensure(bytes_starts_with(bytes_str(c->url), bytes_str(ENDPOINT)) && !strpbrk(c->url, " \r\n"));
    for (const char *const *header = c->headers; *header; header++)
        ensure(!strpbrk(*header, "\r\n"));
    if (responses.n == 0)
        return fail_set(fail, ERR_TIMED_OUT, "no response");
    c->status = statuses[responses.p[0] % (sizeof statuses / sizeof *statuses)];
    responses = bytes_skip(responses, 1);
    const uint8_t *end = memchr(responses.p, '\n', responses.n);
    c->response->n = 0;
    buf_put(c->response, responses.p, end ? (size_t)(end - responses.p) : responses.n);
    responses = bytes_skip(responses, c->response->n + (end != NULL));
    return OK;
}

static err_t check_name(void *ctx, const char *name)
{
    (void)ctx;
    ensure(strncmp(name, "f/", 2) == 0);
    return OK;
}

static err_t use_bucket(enum operation operation, struct fail *fail)
{
    static const struct s3_options options = {.endpoint = ENDPOINT, .addressing_style = "path"};
    struct objects *o;
    struct buf out = buf_in(fail->arena);
    setenv("AWS_ACCESS_KEY_ID", "key-id", 1);
    setenv("AWS_SECRET_ACCESS_KEY", "secret", 1);
    ensure(objects_in_s3("s3://bucket/p", &options, &o, fail) == OK);
    switch (operation) {
    case PUT: return o->calls->put(o, "f/a", bytes_str("body"), true);
    case REMOVE: return o->calls->remove(o, (const char *[]){"f/a", "f/b"}, 2);
    case LIST: return o->calls->list(o, "f", check_name, NULL);
    case LIST_FOLDERS: return o->calls->list_folders(o, "f", check_name, NULL);
    default: return o->calls->get(o, "f/a", operation == GET ? &out : NULL);
    }
}

static err_t find_credentials(enum operation operation, struct fail *fail)
{
    struct s3_identity who = {.region = "r", .uses_instance_profile = true, .is_expired = true};
    struct s3_credentials c;
    setenv("AWS_ENDPOINT_URL", ENDPOINT, 1);
    setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", ENDPOINT, 1);
    setenv("AWS_ROLE_ARN", "role", 1);
    if (operation == STS)
        setenv("AWS_WEB_IDENTITY_TOKEN_FILE", "/dev/null", 1);
    if (operation == CONTAINER)
        setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", ENDPOINT, 1);
    TRY(s3_credentials_find(&who, &c, fail));
    ensure(*c.key_id && *c.secret && !strpbrk(c.key_id, "\r\n") && !strpbrk(c.token, "\r\n"));
    return OK;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0)
        return 0;
    struct arena a;
    struct fail fail = {.arena = &a};
    enum operation operation = data[0] % OPERATIONS;
    arena_init(&a, 0);
    clearenv(); /* the credentials of the user are not read */
    responses = bytes_of(data + 1, size - 1);
    err_t err = (operation < STS ? use_bucket : find_credentials)(operation, &fail);
    ensure(err == OK || err == ERR_ALREADY_EXISTS || fail.message.n > 0);
    ensure(size == 1 || responses.n < size - 1);
    arena_free(&a);
    return 0;
}
