/* See line.h. */
#include "tests/sim/line.h"

static void flush(struct sim_line *l)
{
    for (struct bytes out; (out = connection_output(l->cql)).n;) {
        sim_send(l->conn, 0, out);
        connection_sent(l->cql, out.n);
    }
}

static void on_bytes(struct sim *s, void *ctx, struct bytes in)
{
    struct sim_line *l = ctx;
    if (connection_receive(l->cql, in) != OK)
        sim_fail(s, "a connection fails: %.*s", BYTES_FMT(connection_failure(l->cql)->message));
    flush(l);
}

static void on_closed(struct sim *s, void *ctx)
{
    (void)ctx;
    if (s->phase != SIM_END)
        sim_fail(s, "a connection is closed");
}

static void on_answer(void *ctx, struct connection *cql, const struct connection_answer *answer)
{
    struct sim_line *l = ctx;
    struct arena arena;
    struct response r = {0};
    struct fail fail = {.arena = &arena};
    (void)cql;
    arena_init(&arena, 0);
    if (answer->lost || response_decode(&answer->envelope, answer->body, &arena, &r, &fail) != OK)
        sim_fail(l->sim, "an answer is lost, or does not decode");
    l->answered(l->sim, answer->tag, &r);
    arena_free(&arena);
}

void sim_line_open(struct sim_line *l, struct sim_node *n, const struct connection_options *o,
                   void (*answered)(struct sim *s, uint64_t tag, const struct response *r))
{
    *l = (struct sim_line){.sim = n->sim, .level = CL_QUORUM, .answered = answered};
    l->conn = sim_node_connect(n, (struct sim_end){l, on_bytes, on_closed, NULL});
    ensure(l->conn != NULL);
    l->cql = connection_new(o, (struct connection_owner){l, on_answer});
    flush(l);
}

void sim_line_ask(struct sim_line *l, const char *text, uint64_t tag)
{
    struct query_params params = query_params_of(l->level);
    if (l->level == CL_LOCAL_QUORUM)
        params.serial_consistency = CL_LOCAL_SERIAL;
    struct buf *body = connection_begin(l->cql, OPCODE_QUERY, 0, tag);
    if (body == NULL)
        sim_fail(l->sim, "a connection has no stream left");
    request_put_query(body, bytes_str(text), &params, connection_version(l->cql));
    connection_end(l->cql);
    flush(l);
}

void sim_line_free(struct sim_line *l)
{
    connection_free(l->cql);
}
