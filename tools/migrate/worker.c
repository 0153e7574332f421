/* See worker.h. */
#include "tools/migrate/worker.h"

#include "tools/migrate/baseline.h"
#include "tools/migrate/diff.h"
#include "tools/migrate/rows.h"
#include "tools/migrate/writer.h"

#include <time.h>

enum { CHECKPOINT_WRITES = 2000, CHECKPOINT_BYTES = 1 << 20, CHECKPOINT_MS = 500 };

/* A row that has been compared, until TO has answered its writes. */
struct pending_row {
    struct bytes key, before, after; /* in the baseline */
    const struct bytes *values;      /* of its key, if it has writes */
    bool statics, counts_as_written;
    struct bytes refusal;
};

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
    int64_t reached, last; /* the tokens that are left: reached < token <= last */
    struct baseline baseline;
    struct buf pending; /* struct pending_row each; a row's place is the number of its writes */
    struct arena pending_arena;
    struct buf key;           /* of the current row in the baseline */
    bool has_unconfirmed;     /* there were writes since the last checkpoint */
    bool needs_check, checks; /* the second reading of worker.h */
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

static struct bytes row_name(struct worker *w, const struct bytes *row, bool partition_only)
{
    const struct table *t = w->job->table;
    struct buf key = buf_in(&w->arena);
    buf_printf(&key, "%.*s.%.*s ", BYTES_FMT(t->keyspace), BYTES_FMT(t->name));
    for (uint16_t i = 0; i < (partition_only ? t->partition_count : t->keys_count); i++) {
        buf_put_str(&key, i ? " AND " : "");
        identifier_print(t->columns[i].name, &key);
        buf_put_str(&key, " = ");
        type_to_literal(t->columns[i].type, row[i], &key);
    }
    return buf_bytes(&key);
}

static void name_row(struct worker *w, const struct bytes *row, bool partition_only,
                     const char *what)
{
    struct bytes name = row_name(w, row, partition_only);
    run_say(w->run, stdout, "%.*s: %s%.*s", BYTES_FMT(name), what, BYTES_FMT(buf_bytes(&w->text)));
}

static struct diff_rules rules(const struct worker *w)
{
    int64_t time_us = w->job->state->timeless_us;
    return (struct diff_rules){
        .mirror_us = w->run->options->mirror && !w->checks ? time_us : INT64_MIN,
        .timeless_us = time_us,
        .age_s = (int32_t)((clock_mono_ns() - w->rows[FROM].read_ns) / 1000000000),
        .now_s = time(NULL),
        .is_partial = w->job->is_partial && !w->job->resumes_version_1,
        .repeats = w->baseline.was_interrupted || w->job->resumes_version_1,
        .verifies = w->run->options->verify,
    };
}

/* Returns a key that sorts as the servers sort rows, with the static columns first. */
static struct bytes key_of(struct worker *w, const struct rows *r, bool statics)
{
    const struct table *t = r->table;
    w->key.n = 0;
    baseline_put_token(&w->key, r->token.value);
    type_key_encode(type_native(TYPE_BLOB), buf_bytes(&r->key), false, &w->key);
    for (uint16_t i = t->partition_count; !statics && i < t->keys_count && r->row[i].p; i++) {
        const struct type *type = t->columns[i].type;
        if (type_validate(type, r->row[i], &(struct fail){.arena = &w->arena}) != OK)
            type = type_native(TYPE_BLOB);
        type_key_encode(type, r->row[i], t->columns[i].descending, &w->key);
    }
    return buf_bytes(&w->key);
}

static uint32_t pending_count(const struct worker *w)
{
    return (uint32_t)(w->pending.n / sizeof(struct pending_row));
}

static struct pending_row *pending_at(struct worker *w, uint32_t number)
{
    return (struct pending_row *)w->pending.p + number;
}

static void forget_pending(struct worker *w)
{
    w->pending.n = 0;
    arena_reset(&w->pending_arena);
}

static void take_answer(void *context, uint32_t number, struct bytes refusal)
{
    struct worker *w = context;
    if (refusal.n)
        pending_at(w, number)->refusal = arena_dup(&w->pending_arena, refusal);
}

static bool counts_as_written(const struct diff *d)
{
    return d->found & (FOUND_MISSING | FOUND_OLDER | FOUND_OTHER);
}

static void add_pending(struct worker *w, struct bytes key, struct bytes before,
                        const struct diff *d, const struct bytes *row, bool statics)
{
    struct arena *a = &w->pending_arena;
    struct pending_row p = {.key = arena_dup(a, key),
                            .after = arena_dup(a, d->baseline),
                            .statics = statics,
                            .counts_as_written = counts_as_written(d)};
    if (d->count) {
        struct bytes *values = arena_array(a, struct bytes, w->job->table->keys_count);
        for (uint16_t i = 0; i < w->job->table->keys_count; i++)
            values[i] = arena_dup(a, row[i]);
        p.values = values;
        p.before = arena_dup(a, before);
    }
    buf_put(&w->pending, &p, sizeof p);
}

/* Waits until TO has answered all writes, and records them in the baseline. A refused row keeps its
 * old record, or else the next run would take its absence for a deletion at TO. */
static err_t confirm(struct worker *w, struct fail *fail)
{
    TRY(writer_drain(&w->writer, fail));
    for (uint32_t i = 0; i < pending_count(w); i++) {
        const struct pending_row *p = pending_at(w, i);
        struct bytes record = p->refusal.n ? p->before : p->after;
        if (p->refusal.n) {
            refusals_add(w->run, row_name(w, p->values, p->statics), p->refusal);
            w->totals.written -= p->counts_as_written;
        }
        if (record.n)
            baseline_put(&w->baseline, p->key, record);
    }
    forget_pending(w);
    w->has_unconfirmed = false;
    return w->job->baseline ? baseline_commit(&w->baseline, fail) : OK;
}

static void report(struct worker *w, const struct diff_rules *r, const struct diff *d,
                   const struct bytes *row, bool statics)
{
    /* A mirror lists rows only in the second reading. Otherwise that reading skips the rows that
     * the first one has listed: their baseline has not changed since. */
    bool mirror = w->run->options->mirror;
    bool is_new = w->checks ? mirror || !bytes_equal(d->baseline, r->baseline) : !mirror;
    bool is_left = d->is_undecided ? is_new : w->checks && d->keeps;
    if (is_left || (r->verifies && d->found))
        name_row(w, row, statics, w->text.n ? "" : "changed or deleted at TO");
    w->totals.left += is_left;
    w->totals.written += counts_as_written(d);
    w->totals.extra += (d->found & FOUND_EXTRA) != 0;
    w->totals.newer += (d->found & FOUND_NEWER) != 0;
}

/* What a row, or a partition's static columns, need. from or to may be NULL. */
static err_t settle(struct worker *w, const struct bytes *from, const struct bytes *to,
                    bool statics, struct fail *fail)
{
    struct diff_rules r = rules(w);
    arena_reset(&w->arena);
    w->text.n = 0;
    struct diff d = {.arena = &w->arena, .text = &w->text};
    struct bytes key = key_of(w, &w->rows[from ? FROM : TO], statics);
    if (!r.verifies)
        TRY(baseline_get(&w->baseline, key, &r.baseline, fail));
    (statics ? diff_statics : diff_row)(w->job->table, &r, from, to, &d);
    if (d.has_unknown_expiry && !w->run->options->allow_changed_expiry) {
        w->totals.doubtful++;
        d = r.verifies ? d : (struct diff){.baseline = r.baseline};
    }
    report(w, &r, &d, from ? from : to, statics);
    if (r.verifies)
        return OK;
    if (w->checks)
        d = (struct diff){.baseline = r.baseline};
    /* A client's deletion can hide what a mirror writes. A table that has become empty was more
     * likely truncated for a new copy than emptied by clients. */
    w->needs_check |= w->run->options->mirror ? d.keeps || d.overrides || d.is_undecided
                                              : d.keeps && !to && w->job->was_empty;
    w->has_unconfirmed |= d.count > 0;
    add_pending(w, key, r.baseline, &d, from ? from : to, statics);
    TRY(writer_put(&w->writer, &d, pending_count(w) - 1, fail));
    return w->pending.n + arena_bytes(&w->pending_arena) < CHECKPOINT_BYTES ? OK : confirm(w, fail);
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

static err_t checkpoint(struct worker *w, int64_t reached, struct fail *fail)
{
    TRY(confirm(w, fail));
    if (w->checks)
        w->totals = (struct totals){.left = w->totals.left};
    run_reached(w->run, w->job, w->range, w->checks ? INT64_MIN : reached, &w->totals);
    w->tries = reached > w->reached ? 0 : w->tries;
    w->reached = reached;
    w->checkpoint_ns = clock_mono_ns();
    return OK;
}

/* The rows up to the end of w->range. */
static err_t go_through_range(struct worker *w, struct fail *fail)
{
    struct rows *from = &w->rows[FROM], *to = &w->rows[TO];
    const char *directory = w->job->baseline;
    int64_t last = state_range_last(w->range) < w->last ? state_range_last(w->range) : w->last;
    if (directory)
        TRY(baseline_open(&w->baseline, directory, w->range, w->reached, fail));
    while (from->row || to->row) {
        struct token t = rows_compare_partition(from, to) <= 0 ? from->token : to->token;
        if (t.value > last)
            break;
        if (t.value > w->reached &&
            (w->writer.since_drain >= CHECKPOINT_WRITES ||
             clock_mono_ns() - w->checkpoint_ns > CHECKPOINT_MS * INT64_C(1000000)))
            TRY(checkpoint(w, t.value - 1, fail));
        TRY(go_through_partition(w, fail));
        if (w->run->stop)
            return fail_set(fail, ERR_CANCELLED, "stopped");
    }
    TRY(checkpoint(w, last, fail));
    return directory ? baseline_finish(&w->baseline, last, fail) : OK;
}

/* The tokens that are left. For a small table, they span all ranges. */
static err_t go_through_tokens(struct worker *w, struct job *job, struct fail *fail)
{
    TRY(ready(w, job, fail));
    for (int side = FROM; side < SIDES; side++)
        TRY(rows_begin(&w->rows[side], (struct token){w->reached}, (struct token){w->last}, fail));
    for (w->range = 0; w->reached < w->last; w->range++)
        if (w->reached < state_range_last(w->range))
            TRY(go_through_range(w, fail));
    return OK;
}

/* --- the thread ------------------------------------------------------------------------------- */

/* False: the run is over. */
static bool try_again(struct worker *w, const struct job *job, err_t err, const struct fail *fail)
{
    const struct table *t = job->table;
    /* An increment without an answer may still arrive after it has been sent again. */
    w->needs_check |= t->counters && w->has_unconfirmed;
    baseline_close(&w->baseline);
    disconnect(w);
    forget_pending(w);
    return run_try_again(w->run, &w->tries, err,
                         arena_printf(fail->arena, "%.*s.%.*s: %.*s", BYTES_FMT(t->keyspace),
                                      BYTES_FMT(t->name), BYTES_FMT(fail->message)));
}

/* Goes through the tokens from `after` to w->last, with retries. False: the run is over. */
static bool persist(struct worker *w, struct job *job, int64_t after)
{
    err_t err = OK;
    w->reached = after;
    for (bool again = true; again;) {
        struct arena a;
        arena_init(&a, 0);
        struct fail fail = {.arena = &a};
        err = go_through_tokens(w, job, &fail);
        w->totals = (struct totals){0};
        again = err != OK && try_again(w, job, err, &fail);
        arena_free(&a);
    }
    return err == OK;
}

static void *work(void *context)
{
    struct worker *w = context;
    struct job *job;
    while (run_take(w->run, &job, &w->range, &w->last)) {
        int64_t after = job->state->reached[w->range];
        w->checks = w->needs_check = false;
        w->checks = persist(w, job, after) && w->needs_check;
        if (w->checks)
            persist(w, job, after);
    }
    disconnect(w);
    run_leave(w->run);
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
    arena_init(&w->pending_arena, 0);
    w->writer.owner = (struct writer_owner){w, take_answer};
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
    arena_free(&w->pending_arena);
    buf_free(&w->pending);
    buf_free(&w->text);
    buf_free(&w->key);
    free(w);
}
