// The bytes of a client of DynamoDB's API that knows the id of an access key, but not its secret.
// Whatever they are, no operation is served, and no response shows the secret.
#include "server/dynamodb/connection.h"

#include "cql/access/access.h"
#include "server/execute/admission.h"
#include "tests/fuzz/guarded_host.h"

#define SECRET "made-up-secret-made-up-secret-made-up-40"
#define NOW_S  1440938160 /* 20150830T123600Z, as in the corpus */

static struct dynamodb_connections connections;

static void begin(void)
{
    struct access_key key = {.has_secret = true};
    struct access *access = access_copy(NULL);
    struct access_role *role = access_add_role(access, bytes_str("app"));
    memcpy(key.id, "MADEUPKEYMADEUPKEY20", sizeof key.id);
    memcpy(key.secret, SECRET, sizeof key.secret);
    role->login = true;
    require(access_add_key(access, role, &key, NULL) == OK && access_finish(access, NULL) == OK);
    static struct node_admission node = {.is_ready = true};
    limits.admission = &node;
    make_host(access);
    access_unref(access);
    host.now.wall.us = NOW_S * INT64_C(1000000);
    dynamodb_init(&connections, &host, (struct http_hosts){0});
}

static size_t count(struct bytes in, const char *text)
{
    size_t found = 0;
    for (const uint8_t *at; in.n && (at = memmem(in.p, in.n, text, strlen(text))); found++)
        in = bytes_skip(in, (size_t)(at - in.p) + 1);
    return found;
}

/* Only the health check succeeds. Errors may quote the client, but not with line breaks. */
static void check_output(struct dynamodb_connection *c)
{
    for (struct bytes said; (said = dynamodb_output(c)).n; dynamodb_sent(c, said.n))
        require(count(said, " 200 OK\r\n") == count(said, "Content-Type: text/plain\r\n") &&
                count(said, SECRET) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);
int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    if (host.limits == NULL)
        begin();
    if (count(bytes_of(p, n), SECRET)) /* a fuzzer learns it from the comparisons */
        return 0;
    struct dynamodb_connection *c = dynamodb_open(&connections, "127.0.0.1", 1, NULL);
    for (size_t half = 0; half < 2 && dynamodb_wants_input(c); half++) {
        dynamodb_receive(c, half ? bytes_of(p + n / 2, n - n / 2) : bytes_of(p, n / 2));
        check_output(c);
    }
    require(out.head == NULL && host.requests_count == 0);
    dynamodb_close(c);
    require(host.callers_bytes == 0);
    return 0;
}
