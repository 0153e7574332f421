/* See ask.h. */
#include "tools/pod/ask.h"

#include "server/os/whole_file.h"
#include "tools/nodetool/http.h"
#include "tools/pod/plan.h"

#include <errno.h>

#define ACCOUNT "/var/run/secrets/kubernetes.io/serviceaccount/"

enum { ADMIN_PORT = 7199, LIMIT_MS = 5000, FILE_BYTES_MAX = 1 << 20 /* that of a Secret */ };

err_t ask_file(const char *path, const char **out, struct fail *fail)
{
    struct buf text = buf_in(fail->arena);
    *out = NULL;
    if (whole_file_read(path, FILE_BYTES_MAX + 1, &text) != OK)
        return fail_set(fail, errno == ENOENT ? ERR_NOT_FOUND : ERR_IO, "cannot read %s: %s", path,
                        strerror(errno));
    if (text.n > FILE_BYTES_MAX)
        return fail_set(fail, ERR_IO, "%s is larger than %d bytes", path, FILE_BYTES_MAX);
    *out = (const char *)text.p;
    return OK;
}

static err_t exchange(const char *host, uint16_t port, const struct tls_trust *trust,
                      const struct http_request *q, json_t **out, struct fail *fail)
{
    struct http_connection c = {
        .host = host, .port = port, .connect_ms = LIMIT_MS, .answer_ms = LIMIT_MS};
    struct http_answer answer;
    *out = NULL;
    TRY(http_connect(&c, fail));
    err_t err = trust ? http_secure(&c, trust, fail) : OK;
    if (err == OK)
        err = http_ask(&c, q, fail->arena, &answer, fail);
    http_close(&c);
    TRY(err);
    json_t *body = json_loadb((const char *)answer.body.p, answer.body.n, 0, NULL);
    if (answer.status == 200 && json_is_object(body)) {
        *out = body;
        return OK;
    }
    switch (answer.status) {
    case 401:
    case 403: err = ERR_UNAUTHORIZED; break;
    case 404: err = ERR_NOT_FOUND; break;
    case 409: err = ERR_BUSY; break;
    default: err = ERR_UNAVAILABLE; break;
    }
    fail_set(fail, err, "%s %.*s: status %u: %s", q->method, BYTES_FMT(q->target), answer.status,
             json_text(body, "message"));
    json_decref(body);
    return err;
}

static err_t request(enum kind kind, const char *name, const char *body, json_t **out,
                     struct fail *fail)
{
    static const char *const plurals[] = {[KIND_CONFIG_MAP] = "configmaps",
                                          [KIND_NODE] = "nodes",
                                          [KIND_POD] = "pods",
                                          [KIND_STATEFUL_SET] = "statefulsets"};
    const char *host = getenv("KUBERNETES_SERVICE_HOST"), *port = getenv("KUBERNETES_SERVICE_PORT");
    const char *namespace, *token; /* read each time, as the kubelet renews it */
    struct buf target = buf_in(fail->arena);
    *out = NULL;
    if (host == NULL || port == NULL)
        return fail_set(fail, ERR_CONFIG, "KUBERNETES_SERVICE_HOST or _PORT is not set");
    if (ask_file(ACCOUNT "namespace", &namespace, fail) != OK ||
        ask_file(ACCOUNT "token", &token, fail) != OK)
        return ERR_IO;
    buf_put_str(&target, kind == KIND_STATEFUL_SET ? "/apis/apps/v1" : "/api/v1");
    if (kind != KIND_NODE)
        buf_printf(&target, "/namespaces/%s", namespace);
    buf_printf(&target, "/%s/", plurals[kind]);
    http_put_encoded(&target, name);
    struct http_request q = {.method = body ? "PUT" : "GET",
                             .target = buf_bytes(&target),
                             .body = body ? bytes_str(body) : BYTES_NULL,
                             .allowed = arena_printf(fail->arena, "Bearer %s", token),
                             .is_last = true};
    return exchange(host, (uint16_t)strtoul(port, NULL, 10),
                    &(struct tls_trust){.file = ACCOUNT "ca.crt"}, &q, out, fail);
}

err_t ask_kubernetes(enum kind kind, const char *name, json_t **out, struct fail *fail)
{
    return request(kind, name, NULL, out, fail);
}

err_t ask_kubernetes_to_store(enum kind kind, const json_t *object, struct fail *fail)
{
    char *body = json_dumps(object, JSON_COMPACT);
    json_t *stored;
    ensure(body != NULL);
    err_t err =
        request(kind, json_words(json_at(object, "metadata", "name", NULL)), body, &stored, fail);
    json_decref(stored);
    free(body);
    return err;
}

json_t *ask_node(const char *command, struct arena *a)
{
    struct fail fail = {.arena = a};
    struct http_request q = {
        .method = "GET", .target = arena_printf(a, "/api/v1/%s", command), .is_last = true};
    json_t *answer;
    return exchange("127.0.0.1", ADMIN_PORT, NULL, &q, &answer, &fail) == OK ? answer : NULL;
}
