/* See run.h. */
#include "tools/migrate/run.h"

#include "client/shell/files.h"
#include "cql/base/backoff.h"
#include "tools/migrate/baseline.h"
#include "tools/migrate/dynamodb/import.h"
#include "tools/migrate/replicas.h"
#include "tools/migrate/rows.h"
#include "tools/migrate/say.h"
#include "tools/migrate/sstables.h"
#include "tools/migrate/state_file.h"
#include "tools/migrate/worker.h"

#include <signal.h>
#include <stdarg.h>
#include <time.h>
#include <unistd.h>

enum { TICK_MS = 250, SAVE_TICKS = 4, SMALL_ROWS = 1000, USAGE = 2 };
enum { TRIES = 20 /* without any progress */ };
static const struct backoff backoff = {.first_us = 100000, .max_us = 10000000};

static struct run *signalled; /* the process has one run */

static void on_signal(int signal)
{
    (void)signal;
    signalled->stop = true;
}

static int64_t clock_wall_us(void)
{
    struct timespec t;
    clock_gettime(CLOCK_REALTIME, &t);
    return (int64_t)t.tv_sec * 1000000 + t.tv_nsec / 1000;
}

/* --- for the workers -------------------------------------------------------------------------- */

bool run_take(struct run *r, struct job **job, uint32_t *range, int64_t *last)
{
    bool found = false;
    pthread_mutex_lock(&r->lock);
    for (uint32_t i = 0; !found && !r->stop && i < r->jobs_count; i++)
        while (!found && r->jobs[i].taken < STATE_RANGES) {
            *job = &r->jobs[i];
            *range = (*job)->taken;
            (*job)->taken = (*job)->small ? STATE_RANGES : *range + 1;
            *last = r->revisits ? (*job)->resumed_at[*range] : state_range_last((*job)->taken - 1);
            found = (*job)->state->reached[*range] < *last;
            (*job)->done += !found;
        }
    pthread_mutex_unlock(&r->lock);
    return found;
}

void run_reached(struct run *r, struct job *job, uint32_t range, int64_t token,
                 struct totals *totals)
{
    pthread_mutex_lock(&r->lock);
    if (token > job->state->reached[range]) {
        job->state->reached[range] = token;
        job->done += token == (r->revisits ? job->resumed_at[range] : state_range_last(range));
    }
    r->totals.left += totals->left;
    r->totals.doubtful += totals->doubtful;
    r->totals.rows += totals->rows;
    r->totals.written += totals->written;
    r->totals.extra += totals->extra;
    r->totals.newer += totals->newer;
    pthread_mutex_unlock(&r->lock);
    *totals = (struct totals){0};
}

void run_say(struct run *r, FILE *f, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    pthread_mutex_lock(&r->lock);
    if (r->line)
        fputs("\r\033[K", stderr);
    r->line = false;
    say_to(f, format, args);
    pthread_mutex_unlock(&r->lock);
    va_end(args);
}

void run_fail(struct run *r, struct bytes why)
{
    pthread_mutex_lock(&r->lock);
    if (!r->failure[0])
        snprintf(r->failure, sizeof r->failure, "%.*s", BYTES_FMT(why));
    pthread_mutex_unlock(&r->lock);
    r->stop = true;
}

static bool may_pass(err_t err)
{
    switch (err) {
    case ERR_SERVER:
    case ERR_UNAVAILABLE:
    case ERR_OVERLOADED:
    case ERR_BOOTSTRAPPING:
    case ERR_WRITE_TIMEOUT:
    case ERR_CAS_WRITE_UNKNOWN:
    case ERR_READ_TIMEOUT:
    case ERR_READ_FAILURE:
    case ERR_WRITE_FAILURE:
    case ERR_UNPREPARED:
    case ERR_CLIENT_TIMEOUT:
    case ERR_LOST:
    case ERR_IO:
    case ERR_FULL: return true;
    default: return false;
    }
}

bool run_try_again(struct run *r, uint32_t *tries, err_t err, struct bytes why)
{
    if (r->stop)
        return false;
    if (!may_pass(err) || ++*tries == TRIES) {
        run_fail(r, why);
        return false;
    }
    if (*tries == 3) /* what passes at once is nobody's concern */
        run_say(r, stderr, "%.*s; retrying", BYTES_FMT(why));
    for (int64_t us = backoff_after_us(backoff, *tries); us > 0 && !r->stop; us -= 100000)
        nanosleep(&(struct timespec){.tv_nsec = 100000000}, NULL);
    return true;
}

void run_leave(struct run *r)
{
    pthread_mutex_lock(&r->lock);
    r->workers--;
    pthread_mutex_unlock(&r->lock);
}

static bool has_workers(struct run *r)
{
    pthread_mutex_lock(&r->lock);
    bool left = r->workers > 0;
    pthread_mutex_unlock(&r->lock);
    return left;
}

/* --- for imports of files --------------------------------------------------------------------- */

void run_threads(struct run *r, void *(*work)(void *), void *shared,
                 void (*each_second)(void *context, int64_t second), void *context)
{
    enum { LOOK_NS = 10 * 1000 * 1000, SECOND_NS = 1000 * 1000 * 1000 };
    uint32_t count = r->workers = (uint32_t)r->options->threads;
    pthread_t *threads = xcalloc(count, sizeof *threads);
    int64_t started_ns = clock_mono_ns();
    for (uint32_t i = 0; i < count; i++)
        ensure(pthread_create(&threads[i], NULL, work, shared) == 0);
    for (int64_t second = 0; second == 0 || has_workers(r);) {
        if (clock_mono_ns() - started_ns >= second * SECOND_NS)
            each_second(context, second++);
        nanosleep(&(struct timespec){.tv_nsec = LOOK_NS}, NULL);
    }
    for (uint32_t i = 0; i < count; i++)
        pthread_join(threads[i], NULL);
    free(threads);
}

void run_say_progress(struct run *r, int64_t second, const char *format, ...)
{
    bool is_terminal = isatty(STDERR_FILENO);
    va_list args;
    if (!is_terminal && second % r->options->interval)
        return;
    va_start(args, format);
    pthread_mutex_lock(&r->lock);
    fputs(is_terminal ? "\r\033[K" : "", stderr);
    vfprintf(stderr, format, args);
    fputs(is_terminal ? "" : "\n", stderr);
    r->line = is_terminal;
    pthread_mutex_unlock(&r->lock);
    va_end(args);
}

/* --- progress --------------------------------------------------------------------------------- */

struct progress {
    bool terminal;
    int64_t started_ns, said_ns, interval_ns;
    uint64_t rows; /* when it was said last */
};

/* How much of the table's tokens is done, in percent. */
static double job_percent(const struct job *j)
{
    double done = 0;
    for (uint32_t i = 0; i < STATE_RANGES; i++)
        done += ((double)j->state->reached[i] - (double)state_range_after(i)) /
                ((double)state_range_last(i) - (double)state_range_after(i));
    return 100 * done / STATE_RANGES;
}

static void say_progress(struct run *r, struct progress *p)
{
    int64_t now_ns = clock_mono_ns();
    if (now_ns - p->said_ns < p->interval_ns)
        return;
    pthread_mutex_lock(&r->lock);
    uint32_t tables = 0;
    while (tables + 1 < r->jobs_count && r->jobs[tables].done == STATE_RANGES)
        tables++;
    const struct job *j = &r->jobs[tables];
    double seconds = (double)(now_ns - p->said_ns) / 1e9;
    fprintf(
        stderr,
        "%s%.*s.%.*s %.0f %%, table %u of %u; %llu rows, %.0f rows/s, %llu %s; %u of %u readers%s",
        p->terminal ? "\r\033[K" : "", BYTES_FMT(j->table->keyspace), BYTES_FMT(j->table->name),
        job_percent(j), tables + 1, r->jobs_count, (unsigned long long)r->totals.rows,
        (double)(r->totals.rows - p->rows) / seconds, (unsigned long long)r->totals.written,
        r->options->verify ? "differ" : "written", r->pace.readers_max, r->pace.threads,
        p->terminal ? "" : "\n");
    r->line = p->terminal;
    p->rows = r->totals.rows;
    pthread_mutex_unlock(&r->lock);
    p->said_ns = now_ns;
}

static void say_end(struct run *r, const struct progress *p)
{
    const struct totals *t = &r->totals;
    const struct migrate_options *o = r->options;
    run_say(r, stderr, "%llu rows read in %.1f s; %llu %s, %llu %s, %llu newer at TO",
            (unsigned long long)t->rows, (double)(clock_mono_ns() - p->started_ns) / 1e9,
            (unsigned long long)t->written, o->verify ? "missing or older at TO" : "written",
            (unsigned long long)t->extra, o->mirror ? "deleted" : "only at TO",
            (unsigned long long)t->newer);
}

/* --- the file of the state -------------------------------------------------------------------- */

static void save_state(struct run *r, const struct state *s)
{
    struct arena a;
    arena_init(&a, 0);
    struct buf text = buf_in(&a);
    pthread_mutex_lock(&r->lock);
    state_print(s, &text);
    pthread_mutex_unlock(&r->lock);
    if (!r->options->verify && !file_write_private(r->state_path, buf_bytes(&text), &a))
        run_fail(r, arena_printf(&a, "%s cannot be written", r->state_path));
    arena_free(&a);
}

/* --- the run ---------------------------------------------------------------------------------- */

/* Whether the table has at least so many rows on that side. */
static err_t has_rows(struct schema *s, enum side side, const struct table *t, uint32_t rows,
                      bool *out, struct fail *fail)
{
    struct buf text = buf_in(s->arena);
    struct response r;
    buf_put_str(&text, "SELECT ");
    identifier_print(t->columns[0].name, &text);
    buf_put_str(&text, " FROM ");
    identifier_print(t->keyspace, &text);
    buf_u8(&text, '.');
    identifier_print(t->name, &text);
    buf_printf(&text, " LIMIT %u", rows);
    TRY(server_query(s->servers[side], s->connections[side], buf_bytes(&text), s->arena, &r, fail));
    *out = r.rows_count == rows;
    return OK;
}

/* A baseline is valid only together with the table's line in the state file. */
static err_t plan_baseline(struct run *r, struct schema *s, const struct schema_table *t,
                           bool is_recorded, struct job *job, struct fail *fail)
{
    bool filled;
    TRY(has_rows(s, TO, &t->table, 1, &filled, fail));
    job->was_empty = !filled;
    job->baseline = baseline_directory(r->state_path, t->id, s->arena);
    TRY(baseline_prepare(job->baseline, !is_recorded, fail));
    if (!is_recorded && !filled)
        TRY(baseline_set_complete(job->baseline, fail));
    job->is_partial = !baseline_is_complete(job->baseline, s->arena);
    if (job->is_partial && !r->options->mirror)
        say("%.*s.%.*s: TO has rows that no earlier run has recorded, so their deletion at FROM is "
            "not detected",
            BYTES_FMT(t->table.keyspace), BYTES_FMT(t->table.name));
    return OK;
}

/* A job for each table; one that was copied in part goes on. */
static err_t plan(struct run *r, struct schema *s, struct state *state, struct fail *fail)
{
    r->jobs = arena_array(s->arena, struct job, s->tables_count + 1);
    uint32_t *entries = arena_array(s->arena, uint32_t, s->tables_count + 1);
    for (uint32_t i = 0; i < s->tables_count; i++) {
        const struct schema_table *t = &s->tables[i];
        struct state_table *e = state_find(state, t->table.keyspace, t->table.name, t->id);
        bool large = true, fresh = state_is_new(e);
        if (fresh)
            TRY(has_rows(s, FROM, &t->table, SMALL_ROWS, &large, fail));
        bool has_hosts = !bytes_is_null(state->hosts[FROM]);
        if (!r->options->verify)
            TRY(plan_baseline(r, s, t, has_hosts && e->timeless_us != 0, &r->jobs[i], fail));
        r->jobs[i].resumes_version_1 = !fresh && !has_hosts;
        memcpy(r->jobs[i].resumed_at, e->reached, sizeof e->reached);
        state_advance_time(e, r->options->mirror, r->started_us);
        r->resumed |= !fresh;
        r->jobs[i].small = !large;
        entries[i] = (uint32_t)(e - state->tables);
    }
    memcpy(state->hosts, s->hosts, sizeof s->hosts);
    /* The entries lie still from here on. */
    r->jobs_count = s->tables_count;
    for (uint32_t i = 0; i < s->tables_count; i++) {
        r->jobs[i].table = &s->tables[i].table;
        r->jobs[i].state = &state->tables[entries[i]];
    }
    if (r->resumed)
        run_say(r, stderr, "the last run did not finish: resuming it");
    return OK;
}

/* How long FROM takes for one row of its own. */
static void watch_latency(struct run *r, struct schema *s)
{
    struct arena a;
    arena_init(&a, 0);
    struct fail fail = {.arena = &a};
    struct response answer;
    int64_t before_ns = clock_mono_ns();
    err_t err = OK;
    if (!s->connections[FROM])
        err = server_connect(s->servers[FROM], s->net, 0, (struct connection_owner){0},
                             &s->connections[FROM], &fail);
    if (err == OK)
        err = server_query(s->servers[FROM], s->connections[FROM],
                           bytes_str("SELECT key FROM system.local"), &a, &answer, &fail);
    if (err == ERR_LOST || err == ERR_CLIENT_TIMEOUT) {
        net_close(s->connections[FROM]);
        s->connections[FROM] = NULL;
    }
    pace_judge(&r->pace, err == OK ? (clock_mono_ns() - before_ns) / 1000 : INT64_MAX);
    arena_free(&a);
}

/* Until every range is through, or the run is ended. */
static void go_through(struct run *r, struct schema *s, const struct state *state,
                       struct progress *p)
{
    save_state(r, state); /* the times of this run, before it writes with them */
    r->workers = (uint32_t)r->options->threads;
    struct worker **workers = arena_array(s->arena, struct worker *, r->workers);
    for (uint32_t i = 0; i < (uint32_t)r->options->threads; i++)
        workers[i] = worker_start(r, i);
    for (unsigned tick = 1; has_workers(r); tick++) {
        nanosleep(&(struct timespec){.tv_nsec = tick < 10 ? 1000000 * tick : TICK_MS * 1000000},
                  NULL);
        if (!r->stop)
            watch_latency(r, s);
        pthread_cond_broadcast(&r->pace.changed);
        say_progress(r, p);
        if (tick % SAVE_TICKS == 0)
            save_state(r, state);
    }
    for (uint32_t i = 0; i < (uint32_t)r->options->threads; i++)
        worker_join(workers[i]);
}

/* A resumed run first copies the rest. FROM may have changed since the interruption, so it then
 * compares the part that had been copied. */
static void go(struct run *r, struct schema *s, const struct state *state)
{
    struct progress p = {.terminal = isatty(STDERR_FILENO), .started_ns = clock_mono_ns()};
    p.said_ns = p.started_ns;
    p.interval_ns = p.terminal ? 1000000000 : r->options->interval * 1000000000;
    go_through(r, s, state, &p);
    if (r->resumed && !r->stop) {
        run_say(r, stderr, "looking for changes to the rows that the last run had copied");
        r->revisits = true;
        for (struct job *j = r->jobs; j < r->jobs + r->jobs_count; j++) {
            state_rewind(j->state);
            j->taken = j->done = 0;
            j->small = j->resumes_version_1 = false;
        }
        go_through(r, s, state, &p);
    }
    struct fail fail = {.arena = s->arena};
    for (uint32_t i = 0; r->options->mirror && !r->stop && i < r->jobs_count; i++)
        if (r->jobs[i].is_partial && baseline_set_complete(r->jobs[i].baseline, &fail) != OK)
            run_fail(r, fail.message);
    say_end(r, &p);
}

static int finish(struct run *r, const struct state *state)
{
    const struct totals *t = &r->totals;
    /* What is whole begins anew the next time. */
    for (uint32_t i = 0; i < r->jobs_count && !r->stop; i++)
        state_rewind(r->jobs[i].state);
    save_state(r, state);
    if (r->failure[0])
        say("helenus-migrate: %s", r->failure);
    if (t->doubtful)
        say("helenus-migrate: %llu rows %s, because they have no value without a TTL, and FROM "
            "does not report when such a row expires. Import SSTables, or accept that with "
            "--allow-changed-expiry",
            (unsigned long long)t->doubtful,
            r->options->verify ? "could not be fully compared" : "were not copied");
    if (r->options->verify)
        return r->stop || t->doubtful || t->written || t->extra || t->newer;
    if (t->left)
        say("helenus-migrate: %llu rows could not be copied, and are listed on standard output. "
            "Correct them at TO%s",
            (unsigned long long)t->left,
            r->options->mirror ? "" : ", or run with --mirror if no client has written to TO yet");
    refusals_say(r, "rows");
    if (r->stop)
        fprintf(stderr, "the copy is incomplete: run the same command again to resume it\n");
    return r->stop || t->left || t->doubtful || r->refusals.count;
}

static err_t prepare(struct run *r, struct schema *s, struct state *state, struct fail *fail)
{
    const struct migrate_options *o = r->options;
    for (int side = FROM; side < SIDES; side++)
        TRY(server_connect(r->servers[side], s->net, 0, (struct connection_owner){0},
                           &s->connections[side], fail));
    TRY(schema_check_servers(s, fail));
    TRY(schema_find_keyspaces(s, fail));
    if (!o->verify && !o->schema_only)
        TRY(state_file_open(o, s->hosts, s->arena, &r->state_path, state, fail));
    if (!o->verify) {
        TRY(replicas_check(s, fail));
        TRY(schema_copy(s, fail));
    }
    TRY(schema_find_tables(s, fail));
    TRY(schema_check_refused(s, fail));
    if (r->state_path)
        TRY(refusals_begin(r, (struct refusals){0}, s->arena, fail));
    return o->schema_only ? OK : plan(r, s, state, fail);
}

/* Like sstables_run(). */
static err_t copy(struct run *r, struct schema *s, int *status, struct fail *fail)
{
    struct state state = {0};
    err_t err = prepare(r, s, &state, fail);
    if (err == OK && r->jobs_count) {
        go(r, s, &state);
        *status = finish(r, &state);
    } else if (err == OK) {
        *status = 0;
        if (s->tables_count == 0)
            run_say(r, stderr, "FROM has no table to copy");
    }
    state_free(&state);
    return err;
}

int migrate_run(const struct migrate_options *o)
{
    struct run r = {.options = o, .started_us = clock_wall_us()};
    struct server servers[SIDES];
    struct arena a;
    arena_init(&a, 0);
    struct fail fail = {.arena = &a};
    int status = USAGE;
    pthread_mutex_init(&r.lock, NULL);
    pace_init(&r.pace, o->rate, o->latency, (uint32_t)o->threads, &r.stop);
    err_t err = !o->hosts[FROM] ? OK : server_load(o, FROM, &a, &servers[FROM], &fail);
    if (err == OK)
        err = server_load(o, TO, &a, &servers[TO], &fail);
    if (err == OK) {
        signalled = &r;
        signal(SIGINT, on_signal);
        signal(SIGTERM, on_signal);
        struct schema s = {.options = o, .arena = &a, .net = net_new(NULL)};
        for (int side = o->hosts[FROM] ? FROM : TO; side < SIDES; side++)
            s.servers[side] = r.servers[side] = &servers[side];
        status = 1;
        err = (o->sstables          ? sstables_run
               : o->dynamodb_export ? import_run
                                    : copy)(&r, &s, &status, &fail);
        if (err == OK && o->schema_only)
            say("the schema was created at TO, and no rows were copied");
        if (err == OK && s.lacks_rows)
            say("helenus-migrate: the tables that are listed above were left out");
        if (s.lacks_rows || (s.refused && !o->leave_out))
            status = 1;
        net_free(s.net);
    }
    if (err != OK)
        say("helenus-migrate: %.*s", BYTES_FMT(fail.message));
    arena_free(&a);
    return status;
}
