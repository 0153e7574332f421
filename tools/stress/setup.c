/* Schema and ring: see setup.h. */
#include "tools/stress/setup.h"

#include "tools/stress/workload.h"

#include <unistd.h>

/* Schema changes may take longer than requests do. */
enum { SETUP_TIMEOUT_S = 60, AGREEMENT_TRIES = 200, AGREEMENT_PAUSE_US = 50000 };

struct net_options setup_net_options(const struct stress_options *o, uint32_t host)
{
    static const enum compression compressions[] = {COMPRESSION_NONE, COMPRESSION_LZ4,
                                                    COMPRESSION_SNAPPY};
    double timeout_s = (double)o->timeout / 1e9;
    return (struct net_options){.host = o->hosts[host].name,
                                .port = o->hosts[host].port,
                                .connect_timeout_s = timeout_s < 5 ? 5 : timeout_s,
                                .tls = o->ssl,
                                .tls_ca_file = o->ssl_ca,
                                .tls_verify = true,
                                .tls_hostname = o->hosts[host].name,
                                .connection = {
                                    .version = (uint8_t)o->protocol_version,
                                    .compression = compressions[o->compression],
                                    .username = o->username ? bytes_str(o->username) : BYTES_NULL,
                                    .password = o->password   ? bytes_str(o->password)
                                                : o->username ? bytes_str("")
                                                              : BYTES_NULL,
                                    .driver_name = "helenus-stress",
                                    .driver_version = HELENUS_VERSION,
                                    .throw_on_overload = o->allow_overloaded,
                                }};
}

static void ignore(void *context, struct connection *c, const struct connection_answer *a)
{
    (void)context;
    (void)c;
    (void)a;
}

static err_t query(struct net_connection *c, struct bytes text, struct arena *a,
                   struct response *out, struct fail *fail)
{
    struct query_params p = query_params_of(CL_ONE);
    TRY(net_query(c, text, &p, false, SETUP_TIMEOUT_S, NULL, a, out, fail));
    if (out->opcode == OPCODE_ERROR)
        return fail_set(fail, out->error.err, "%.*s", BYTES_FMT(out->error.message));
    return OK;
}

/* Runs work on one connection to each host in turn, the first one only when !all. */
typedef err_t host_fn(const struct stress_options *o, uint32_t host, struct net_connection *c,
                      struct arena *a, void *context, struct fail *fail);

static err_t on_hosts(const struct stress_options *o, bool all, host_fn *work, void *context,
                      struct fail *fail)
{
    struct net *n = net_new(NULL);
    struct arena a;
    arena_init(&a, 0);
    err_t err = OK;
    for (uint32_t host = 0; err == OK && host < (all ? o->hosts_count : 1); host++) {
        struct net_options options = setup_net_options(o, host);
        struct connection_owner owner = {NULL, ignore};
        struct net_connection *c;
        err = net_connect(n, &options, owner, &c, fail);
        if (err == OK) {
            err = work(o, host, c, &a, context, fail);
            net_close(c);
        }
    }
    arena_free(&a);
    net_free(n);
    return err;
}

static err_t create(const struct stress_options *o, uint32_t host, struct net_connection *c,
                    struct arena *a, void *context, struct fail *fail)
{
    (void)host;
    (void)context;
    struct response r;
    struct buf text = buf_in(a);
    workload_put_create_keyspace(o, &text);
    TRY(query(c, buf_bytes(&text), a, &r, fail));
    text = buf_in(a);
    workload_put_create_table(o, &text);
    return query(c, buf_bytes(&text), a, &r, fail);
}

/* context: the version that all hosts should show, null at first; and whether they do. */
struct agreement {
    uint8_t version[16];
    bool known, agreed;
};

static err_t look_at_version(const struct stress_options *o, uint32_t host,
                             struct net_connection *c, struct arena *a, void *context,
                             struct fail *fail)
{
    (void)o;
    (void)host;
    struct agreement *g = context;
    struct response r;
    struct bytes v;
    TRY(query(c, bytes_str("SELECT schema_version FROM system.local"), a, &r, fail));
    if (r.metadata.columns_count != 1 || !row_next(&r.rows, 1, &v) || v.n != 16)
        return fail_set(fail, ERR_PROTOCOL, "system.local has no schema_version");
    if (g->known && memcmp(g->version, v.p, 16) != 0)
        g->agreed = false;
    memcpy(g->version, v.p, 16);
    g->known = true;
    return OK;
}

err_t setup_create(const struct stress_options *o, struct fail *fail)
{
    TRY(on_hosts(o, false, create, NULL, fail));
    return setup_await_agreement(o, fail);
}

err_t setup_await_agreement(const struct stress_options *o, struct fail *fail)
{
    for (int i = 0; o->hosts_count > 1 && i < AGREEMENT_TRIES; i++) {
        struct agreement g = {.agreed = true};
        TRY(on_hosts(o, true, look_at_version, &g, fail));
        if (g.agreed)
            return OK;
        usleep(AGREEMENT_PAUSE_US);
    }
    return o->hosts_count > 1
               ? fail_set(fail, ERR_SERVER, "the hosts do not agree about the schema")
               : OK;
}

static err_t drop(const struct stress_options *o, uint32_t host, struct net_connection *c,
                  struct arena *a, void *context, struct fail *fail)
{
    (void)host;
    (void)context;
    struct response r;
    struct buf text = buf_in(a);
    workload_put_drop(o, &text);
    return query(c, buf_bytes(&text), a, &r, fail);
}

err_t setup_drop(const struct stress_options *o, struct fail *fail)
{
    return on_hosts(o, false, drop, NULL, fail);
}

/* A set<text> of tokens. */
static void add_tokens(struct ring *ring, struct bytes set, uint32_t host)
{
    struct cur c = cur_of(set);
    uint32_t count = bytes_is_null(set) ? 0 : cur_be32(&c);
    for (uint32_t i = 0; i < count && cur_ok(&c); i++) {
        struct bytes text = wire_bytes(&c);
        (void)ring_add(ring, text, host); /* what is no Murmur3 token cannot be routed by */
    }
}

static err_t add_host(const struct stress_options *o, uint32_t host, struct net_connection *c,
                      struct arena *a, void *context, struct fail *fail)
{
    (void)o;
    struct response r;
    struct bytes v;
    TRY(query(c, bytes_str("SELECT tokens FROM system.local"), a, &r, fail));
    if (r.metadata.columns_count == 1 && row_next(&r.rows, 1, &v))
        add_tokens(context, v, host);
    return OK;
}

static err_t add_peers(const struct stress_options *o, uint32_t host, struct net_connection *c,
                       struct arena *a, void *context, struct fail *fail)
{
    (void)o;
    (void)host;
    struct response r;
    struct bytes v;
    TRY(query(c, bytes_str("SELECT tokens FROM system.peers"), a, &r, fail));
    for (uint32_t i = 0; r.metadata.columns_count == 1 && i < r.rows_count; i++)
        if (row_next(&r.rows, 1, &v))
            add_tokens(context, v, RING_NO_HOST);
    return OK;
}

err_t setup_ring(const struct stress_options *o, struct ring *ring, struct fail *fail)
{
    TRY(on_hosts(o, true, add_host, ring, fail));
    TRY(on_hosts(o, false, add_peers, ring, fail));
    ring_sort(ring);
    return OK;
}
