/* Overload beside the workloads: see faults.h. For some seconds reads take time, and another
 * application sends several times as many as the replicas of one key can serve. Its answers are
 * not looked at; workload_pressure.c judges how well an overload is shed. */
#include "tests/sim/faults.h"
#include "tests/sim/tables.h"

#include <stdlib.h>

enum { LINES = 6, ENTRY_US = 10000, APART_US = 2000 };

struct sim_flood {
    struct flood_line {
        struct sim_conn *conn; /* NULL: there is none */
        struct connection *cql;
    } lines[LINES];
    int64_t until_us;
    uint64_t asked;
};

static void flush(struct flood_line *l)
{
    for (struct bytes out; (out = connection_output(l->cql)).n;) {
        sim_send(l->conn, 0, out);
        connection_sent(l->cql, out.n);
    }
}

static void on_answer(void *ctx, struct connection *cql, const struct connection_answer *answer)
{
    (void)ctx, (void)cql, (void)answer;
}

static void on_closed(struct sim *s, void *ctx)
{
    struct flood_line *l = ctx;
    (void)s;
    connection_free(l->cql);
    *l = (struct flood_line){0};
}

static void hang_up(struct sim *s, struct flood_line *l)
{
    if (l->conn == NULL)
        return;
    sim_close(l->conn, 0);
    on_closed(s, l);
}

/* A login may be refused, as the node is overloaded. */
static void on_bytes(struct sim *s, void *ctx, struct bytes in)
{
    struct flood_line *l = ctx;
    if (connection_receive(l->cql, in) == OK)
        flush(l);
    else
        hang_up(s, l);
}

static void open_line(struct sim *s, struct flood_line *l)
{
    struct connection_options o = {.version = 4};
    l->conn = sim_node_connect(sim_draw_node(s), (struct sim_end){l, on_bytes, on_closed, NULL});
    if (l->conn == NULL)
        return;
    if (sim_has(s, MIX(ACCESS)))
        access_log_in_as_admin(&o);
    l->cql = connection_new(&o, (struct connection_owner){l, on_answer});
    flush(l);
}

static void ask(struct sim *s, void *ctx, uint64_t ignored)
{
    struct sim_flood *f = ctx;
    struct flood_line *l = &f->lines[++f->asked % LINES];
    struct query_params params = query_params_of(CL_QUORUM);
    (void)ignored;
    if (s->now_us >= f->until_us) {
        for (int i = 0; i < LINES; i++)
            hang_up(s, &f->lines[i]);
        s->options.entry_us = 0;
        return;
    }
    if (l->conn && connection_state(l->cql) == CONNECTION_READY) {
        struct buf *body = connection_begin(l->cql, OPCODE_QUERY, 0, f->asked);
        request_put_query(body, bytes_str("SELECT * FROM ks.flooded WHERE k = 0"), &params, 4);
        connection_end(l->cql);
        flush(l);
    }
    sim_in(s, APART_US, ask, f, 0);
}

int64_t strike_overload(struct sim *s)
{
    int64_t us = sim_between(&s->faults, 500000, 4000000);
    if (s->flood == NULL)
        s->flood = calloc(1, sizeof *s->flood);
    ensure(s->flood != NULL);
    s->flood->until_us = s->now_us + us;
    s->options.entry_us = ENTRY_US;
    sim_struck(s, MIX(OVERLOAD));
    sim_trouble_all(s, us);
    sim_trace(s, "overload for %lld ms", (long long)us / 1000);
    for (int i = 0; i < LINES; i++)
        open_line(s, &s->flood->lines[i]);
    ask(s, s->flood, 0);
    return us + 4 * s->options.every_us[MIX_OVERLOAD];
}

static void end(struct sim *s)
{
    free(s->flood);
}

static const struct sim_table_kind tables[] = {{.name = "flooded", .columns = "k int", .key = "k"},
                                               {0}};

const struct sim_workload workload_flood = {.feature = MIX(OVERLOAD), .tables = tables, .end = end};
