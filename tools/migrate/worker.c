/* See worker.h. */
#include "tools/migrate/worker.h"

#include "tools/migrate/diff.h"
#include "tools/migrate/rows.h"
#include "tools/migrate/writer.h"

enum { CHECKPOINT_WRITES = 2000, CHECKPOINT_MS = 500 };

struct worker {
    struct run *run;
    uint32_t number, turn;
    uint32_t page_rows; /* that FROM may send */
    pthread_t thread;
    struct net *net;
    struct net_connection *from;
    struct writer writer; /* with the connection to TO */
    struct job *job;      /* whose statements are prepared */
    uint32_t range;
    int64_t last; /* token of the range */
    struct rows rows[SIDES];
    struct arena statements, arena; /* arena: of one row */
    struct totals totals;           /* since the last checkpoint */
    int64_t checkpoint_ns;
    uint32_t tries;
    struct buf text;
};

static uint32_t before_page(void *context, uint32_t wanted)
{
    struct worker *w = context;
    w->page_rows = pace_begin(&w->run->pace, wanted);
    return w->page_rows;
}

static void after_page(void *context, uint32_t rows)
{
    struct worker *w = context;
    w->totals.rows += rows;
    pace_end(&w->run->pace, w->page_rows > rows ? w->page_rows - rows : 0);
}

/* --- connections and statements --------------------------------------------------------------- */

static void disconnect(struct worker *w)
{
    net_close(w->from);
    w->from = NULL;
    writer_close(&w->writer);
    w->job = NULL;
    w->turn++;
}

static err_t prepare_side(struct worker *w, enum side side, struct net_connection *c,
                          struct fail *fail)
{
    struct rows *r = &w->rows[side];
    struct buf text = buf_in(&w->statements);
    struct response answer;
    const struct server *server = w->run->servers[side];
    table_put_select(w->job->table, side, &text);
    TRY(net_prepare(c, buf_bytes(&text), server->timeout_s, &w->statements, &answer, fail));
    if (answer.opcode == OPCODE_ERROR)
        return fail_set(fail, answer.error.err, "%s: %.*s", server->label,
                        BYTES_FMT(answer.error.message));
    r->server = server;
    r->connection = c;
    r->table = w->job->table;
    r->side = side;
    r->id = answer.prepared_id;
    r->result_metadata_id = answer.result_metadata_id;
    r->cancelled = &w->run->stop;
    return OK;
}

static err_t ready(struct worker *w, struct job *job, struct fail *fail)
{
    if (!w->from)
        TRY(server_connect(w->run->servers[FROM], w->net, w->number + w->turn,
                           (struct connection_owner){0}, &w->from, fail));
    TRY(writer_open(&w->writer, w->run->servers[TO], w->net, w->number + w->turn, &w->run->stop,
                    fail));
    if (w->job == job)
        return OK;
    arena_reset(&w->statements);
    w->job = job;
    writer_set_table(&w->writer, job->table, &w->statements);
    err_t err = prepare_side(w, FROM, w->from, fail);
    if (err == OK)
        err = prepare_side(w, TO, w->writer.connection, fail);
    if (err != OK)
        w->job = NULL;
    return err;
}

/* --- rows ------------------------------------------------------------------------------------- */

static void name_row(struct worker *w, const struct bytes *row, bool partition_only,
                     const char *what)
{
    const struct table *t = w->job->table;
    struct buf key = buf_in(&w->arena);
    for (uint16_t i = 0; i < (partition_only ? t->partition_count : t->keys_count); i++) {
        buf_put_str(&key, i ? " AND " : "");
        identifier_print(t->columns[i].name, &key);
        buf_put_str(&key, " = ");
        type_to_literal(t->columns[i].type, row[i], &key);
    }
    run_say(w->run, stdout, "%.*s.%.*s %.*s: %s%.*s", BYTES_FMT(t->keyspace), BYTES_FMT(t->name),
            BYTES_FMT(buf_bytes(&key)), what, BYTES_FMT(buf_bytes(&w->text)));
}

static struct diff_rules rules(const struct worker *w)
{
    int64_t time_us = w->job->state->timeless_us;
    return (struct diff_rules){
        .mirror_us = w->run->options->mirror ? time_us : INT64_MIN,
        .timeless_us = time_us,
        .age_s = (int32_t)((clock_mono_ns() - w->rows[FROM].read_ns) / 1000000000),
    };
}

/* What a row, or a partition's static columns, need. from or to may be NULL. */
static err_t settle(struct worker *w, const struct bytes *from, const struct bytes *to,
                    bool statics, struct fail *fail)
{
    const struct table *t = w->job->table;
    struct diff_rules r = rules(w);
    bool verify = w->run->options->verify;
    arena_reset(&w->arena);
    w->text.n = 0;
    struct diff d = {.arena = &w->arena, .text = verify ? &w->text : NULL};
    (statics ? diff_statics : diff_row)(t, &r, from, to, &d);
    if (!d.found)
        return OK;
    w->totals.written += (d.found & (FOUND_MISSING | FOUND_OLDER | FOUND_OTHER)) != 0;
    w->totals.extra += (d.found & FOUND_EXTRA) != 0;
    w->totals.newer += (d.found & FOUND_NEWER) != 0;
    if (!verify)
        return writer_put(&w->writer, &d, fail);
    name_row(w, from ? from : to, statics,
             statics || (from && to) ? ""
             : from                  ? "missing at TO"
                                     : "only at TO");
    return OK;
}

/* The partition that is next on one side or on both. */
static err_t go_through_partition(struct worker *w, struct fail *fail)
{
    struct rows *from = &w->rows[FROM], *to = &w->rows[TO];
    const struct table *t = w->job->table;
    struct arena a;
    arena_init(&a, 0);
    struct bytes key =
        arena_dup(&a, buf_bytes(rows_compare_partition(from, to) <= 0 ? &from->key : &to->key));
    err_t err = OK;
    if (t->statics_count)
        err = settle(w, rows_in(from, key) ? from->row : NULL, rows_in(to, key) ? to->row : NULL,
                     true, fail);
    while (err == OK && (rows_in(from, key) || rows_in(to, key))) {
        struct bytes *f = rows_in(from, key) ? from->row : NULL,
                     *g = rows_in(to, key) ? to->row : NULL;
        int order = !f ? 1 : !g ? -1 : rows_compare_clustering(t, f, g);
        f = order <= 0 ? f : NULL;
        g = order >= 0 ? g : NULL;
        if (!rows_is_static_only(t, f ? f : g))
            err = settle(w, f, g, false, fail);
        if (err == OK && f)
            err = rows_next(from, fail);
        if (err == OK && g)
            err = rows_next(to, fail);
    }
    arena_free(&a);
    return err;
}

static err_t checkpoint(struct worker *w, struct token reached, struct fail *fail)
{
    TRY(writer_drain(&w->writer, fail));
    run_reached(w->run, w->job, w->range, reached.value, &w->totals);
    w->checkpoint_ns = clock_mono_ns();
    w->tries = 0;
    return OK;
}

static err_t go_through_range(struct worker *w, struct job *job, struct fail *fail)
{
    TRY(ready(w, job, fail));
    struct token after = {job->state->reached[w->range]}, last = {w->last};
    struct rows *from = &w->rows[FROM], *to = &w->rows[TO];
    TRY(rows_begin(from, after, last, fail));
    TRY(rows_begin(to, after, last, fail));
    while (from->row || to->row) {
        struct token t = rows_compare_partition(from, to) <= 0 ? from->token : to->token;
        TRY(go_through_partition(w, fail));
        if (w->run->stop)
            return fail_set(fail, ERR_CANCELLED, "stopped");
        if (w->writer.since_drain >= CHECKPOINT_WRITES ||
            clock_mono_ns() - w->checkpoint_ns > CHECKPOINT_MS * INT64_C(1000000))
            TRY(checkpoint(w, t, fail));
    }
    return checkpoint(w, last, fail);
}

/* --- the thread ------------------------------------------------------------------------------- */

/* False: the run is over. */
static bool try_again(struct worker *w, const struct job *job, err_t err, const struct fail *fail)
{
    const struct table *t = job->table;
    disconnect(w);
    return run_try_again(w->run, &w->tries, err,
                         arena_printf(fail->arena, "%.*s.%.*s: %.*s", BYTES_FMT(t->keyspace),
                                      BYTES_FMT(t->name), BYTES_FMT(fail->message)));
}

static void *work(void *context)
{
    struct worker *w = context;
    struct job *job;
    bool going = true;
    while (going && run_take(w->run, &job, &w->range, &w->last)) {
        for (bool again = true; again;) {
            struct arena a;
            arena_init(&a, 0);
            struct fail fail = {.arena = &a};
            err_t err = go_through_range(w, job, &fail);
            w->totals = (struct totals){0};
            again = err != OK && try_again(w, job, err, &fail);
            going = err == OK || again;
            arena_free(&a);
        }
    }
    disconnect(w);
    pthread_mutex_lock(&w->run->lock);
    w->run->workers--;
    pthread_mutex_unlock(&w->run->lock);
    return NULL;
}

struct worker *worker_start(struct run *run, uint32_t number)
{
    struct worker *w = xcalloc(1, sizeof *w);
    w->run = run;
    w->number = number;
    w->net = net_new(NULL);
    w->rows[FROM].before_page = before_page;
    w->rows[FROM].after_page = after_page;
    w->rows[FROM].context = w;
    w->checkpoint_ns = clock_mono_ns();
    arena_init(&w->statements, 0);
    arena_init(&w->arena, 0);
    for (int side = FROM; side < SIDES; side++)
        arena_init(&w->rows[side].page, 0);
    ensure(pthread_create(&w->thread, NULL, work, w) == 0);
    return w;
}

void worker_join(struct worker *w)
{
    pthread_join(w->thread, NULL);
    net_free(w->net);
    for (int side = FROM; side < SIDES; side++)
        rows_free(&w->rows[side]);
    arena_free(&w->statements);
    arena_free(&w->arena);
    buf_free(&w->text);
    free(w);
}
