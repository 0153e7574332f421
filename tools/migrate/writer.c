/* See writer.h. */
#include "tools/migrate/writer.h"

#include "tools/migrate/rows.h"

#include <ev.h>

enum {
    IN_FLIGHT_MAX = 256,
    BATCH_MAX = 20000, /* statements, but for those that must stay together */
    BATCH_UNLOGGED = 1,
    BATCH_COUNTER = 2,
    FIRST_TAG = 1, /* that of the number 0 */
};
#define LOOK_S 0.2 /* how often a wait looks at the clock */

static void set_failure(struct writer *w, err_t err, struct bytes why)
{
    if (w->err != OK)
        return;
    w->err = err;
    snprintf(w->why, sizeof w->why, "%.*s", BYTES_FMT(why));
}

static void on_answer(void *context, struct connection *c, const struct connection_answer *a)
{
    struct writer *w = context;
    if (a->tag < FIRST_TAG || a->tag - FIRST_TAG > UINT32_MAX)
        return;
    w->in_flight--;
    w->answered_ns = clock_mono_ns();
    if (a->lost) {
        const struct fail *failure = connection_failure(c);
        set_failure(w, ERR_LOST, failure ? failure->message : bytes_str("the connection was lost"));
        return;
    }
    uint32_t number = (uint32_t)(a->tag - FIRST_TAG);
    if (a->envelope.opcode != OPCODE_ERROR) {
        w->owner.answered(w->owner.context, number, BYTES_NULL);
        return;
    }
    struct arena arena;
    arena_init(&arena, 0);
    struct fail fail = {.arena = &arena};
    struct response r;
    err_t err = response_decode(&a->envelope, a->body, &arena, &r, &fail);
    if (err == OK && r.error.err == ERR_INVALID)
        w->owner.answered(w->owner.context, number,
                          r.error.message.n ? r.error.message : bytes_str(err_text(ERR_INVALID)));
    else
        set_failure(w, err == OK ? r.error.err : err, err == OK ? r.error.message : fail.message);
    arena_free(&arena);
}

err_t writer_open(struct writer *w, const struct server *s, struct net *n, uint32_t turn,
                  const _Atomic bool *cancelled, struct fail *fail)
{
    if (w->connection)
        return OK;
    *w = (struct writer){.owner = w->owner, .server = s, .net = n, .cancelled = cancelled};
    return server_connect(s, n, turn, (struct connection_owner){w, on_answer}, &w->connection,
                          fail);
}

void writer_close(struct writer *w)
{
    net_close(w->connection);
    w->connection = NULL;
    w->table = NULL;
}

void writer_set_table(struct writer *w, const struct table *t, struct arena *a)
{
    w->table = t;
    w->statements = a;
    w->prepared = arena_array(a, struct response *, table_statements(t));
}

static void wake_writer(struct ev_loop *loop, ev_timer *timer, int events)
{
    (void)loop;
    (void)timer;
    (void)events;
}

/* Waits until at most so many writes are under way. */
static err_t wait_for(struct writer *w, uint32_t most, struct fail *fail)
{
    if (w->in_flight > most) {
        ev_timer timer;
        ev_timer_init(&timer, wake_writer, LOOK_S, LOOK_S);
        ev_timer_start(net_loop(w->net), &timer);
        w->answered_ns = clock_mono_ns();
        net_flush(w->connection);
        while (w->in_flight > most && w->err == OK && !*w->cancelled) {
            ev_run(net_loop(w->net), EVRUN_ONCE);
            if ((double)(clock_mono_ns() - w->answered_ns) / 1e9 > w->server->timeout_s)
                set_failure(w, ERR_CLIENT_TIMEOUT, bytes_str("no answer to writes"));
        }
        ev_timer_stop(net_loop(w->net), &timer);
    }
    if (w->err != OK)
        return fail_set(fail, w->err, "%s: %s", w->server->label, w->why);
    return *w->cancelled ? fail_set(fail, ERR_CANCELLED, "stopped") : OK;
}

static err_t prepare(struct writer *w, const struct change *c, const struct response **out,
                     struct fail *fail)
{
    struct response **slot =
        &w->prepared[table_statement_number(w->table, c->statement, c->column)];
    if (!*slot) {
        struct buf text = buf_in(w->statements);
        struct response *r = arena_new(w->statements, struct response);
        table_put_statement(w->table, c->statement, c->column, &text);
        TRY(net_prepare(w->connection, buf_bytes(&text), w->server->timeout_s, w->statements, r,
                        fail));
        if (r->opcode == OPCODE_ERROR)
            return fail_set(fail, r->error.err, "%s: %.*s", w->server->label,
                            BYTES_FMT(r->error.message));
        *slot = r;
    }
    *out = *slot;
    return OK;
}

/* Waiting for half of the answers lets many writes share a system call. */
err_t writer_wait_for_room(struct writer *w, struct fail *fail)
{
    return wait_for(w, w->in_flight < IN_FLIGHT_MAX ? IN_FLIGHT_MAX : IN_FLIGHT_MAX / 2, fail);
}

static err_t begin_write(struct writer *w, uint8_t opcode, uint32_t number, struct buf **out,
                         struct fail *fail)
{
    *out = connection_begin(net_machine(w->connection), opcode, 0, (uint64_t)number + FIRST_TAG);
    return *out ? OK : fail_set(fail, ERR_LOST, "%s: the connection was lost", w->server->label);
}

static void end_write(struct writer *w)
{
    connection_end(net_machine(w->connection));
    net_flush(w->connection);
    w->in_flight++;
    w->since_drain++;
}

static err_t send(struct writer *w, const struct diff *d, uint32_t first, uint32_t count,
                  uint32_t number, struct fail *fail)
{
    const struct response **statements = arena_array(d->arena, const struct response *, count);
    for (uint32_t i = 0; i < count; i++)
        TRY(prepare(w, &d->changes[first + i], &statements[i], fail));
    uint8_t version = connection_version(net_machine(w->connection));
    struct query_params p = query_params_of(w->server->consistency);
    struct buf *out;
    TRY(begin_write(w, count == 1 ? OPCODE_EXECUTE : OPCODE_BATCH, number, &out, fail));
    if (count == 1) {
        p.values = d->changes[first].values;
        p.values_count = d->changes[first].values_count;
        request_put_execute(out, statements[0]->prepared_id, statements[0]->result_metadata_id, &p,
                            version);
    } else {
        struct request_batch b = {.type = w->table->counters ? BATCH_COUNTER : BATCH_UNLOGGED,
                                  .count = (uint16_t)count,
                                  .params = p};
        b.items = arena_array(d->arena, struct batch_item, count);
        for (uint32_t i = 0; i < count; i++)
            b.items[i] = (struct batch_item){.prepared = true,
                                             .text_or_id = statements[i]->prepared_id,
                                             .values_count = d->changes[first + i].values_count,
                                             .values = d->changes[first + i].values};
        request_put_batch(out, &b, version);
    }
    end_write(w);
    return OK;
}

err_t writer_put(struct writer *w, const struct diff *d, uint32_t number, struct fail *fail)
{
    for (uint32_t first = 0, end; first < d->count; first = end) {
        end = first + 1;
        while (end < d->count && (d->changes[end].joined || end - first < BATCH_MAX))
            end++;
        TRY(writer_wait_for_room(w, fail));
        TRY(send(w, d, first, end - first, number, fail));
    }
    return OK;
}

err_t writer_import(struct writer *w, struct bytes head, struct bytes rest, uint32_t number,
                    struct fail *fail)
{
    struct buf *out;
    TRY(begin_write(w, OPCODE_IMPORT, number, &out, fail));
    buf_put_bytes(out, head);
    buf_put_bytes(out, rest);
    end_write(w);
    return OK;
}

err_t writer_drain(struct writer *w, struct fail *fail)
{
    w->since_drain = 0;
    return wait_for(w, 0, fail);
}
