/* Traces of requests, from system_traces: waited for as the Python driver does (3 ms, doubled each
 * time, up to [tracing] max_trace_wait), printed by format_trace(). */
#include "client/shell/shell_priv.h"

#include "cql/data/consistency.h"
#include "cql/types/value.h"

#include <ev.h>
#include <time.h>

static void on_timer(struct ev_loop *loop, ev_timer *w, int events)
{
    (void)w;
    (void)events;
    ev_break(loop, EVBREAK_ONE);
}

/* Lets the connections run meanwhile; ctrl-C ends it. */
static void wait_s(struct shell *s, double seconds)
{
    ev_timer timer;
    ev_timer_init(&timer, on_timer, seconds, 0);
    ev_timer_start(net_loop(s->net), &timer);
    while (ev_is_active(&timer) && !terminal_cancelled)
        ev_run(net_loop(s->net), EVRUN_ONCE);
    ev_timer_stop(net_loop(s->net), &timer);
}

static int64_t int_of(struct bytes v, int64_t otherwise)
{
    if (v.p == NULL || (v.n != 4 && v.n != 8))
        return otherwise;
    return v.n == 4 ? (int32_t)load_be32(v.p) : (int64_t)load_be64(v.p);
}

struct trace {
    struct shell *s;
    struct trace_session session;
    bool found;
    struct trace_event *events;
    size_t count, cap;
};

static void session_row(void *context, const struct response *r, const struct bytes *values)
{
    struct trace *t = context;
    struct bytes started = query_value(r, values, "started_at");
    t->found = true;
    t->session.request = query_value(r, values, "request");
    t->session.coordinator = query_value(r, values, "coordinator");
    t->session.client = query_value(r, values, "client");
    t->session.started_at_us = int_of(started, 0) * 1000;
    t->session.duration_us =
        started.p == NULL ? -1 : (int32_t)int_of(query_value(r, values, "duration"), -1);
}

static void event_row(void *context, const struct response *r, const struct bytes *values)
{
    struct trace *t = context;
    struct bytes id = query_value(r, values, "event_id");
    if (t->count == t->cap) {
        size_t cap = t->cap == 0 ? 64 : t->cap * 2;
        struct trace_event *events = arena_array(&t->s->arena, struct trace_event, cap);
        if (t->count > 0)
            memcpy(events, t->events, t->count * sizeof(*events));
        t->events = events;
        t->cap = cap;
    }
    t->events[t->count++] = (struct trace_event){
        .activity = query_value(r, values, "activity"),
        .source = query_value(r, values, "source"),
        .event_us = id.n == 16 ? format_trace_event_us(id) : 0,
        .source_elapsed_us = (int32_t)int_of(query_value(r, values, "source_elapsed"), -1),
        .thread = query_value(r, values, "thread"),
    };
}

static struct bytes select_of(struct trace *t, const char *table)
{
    return arena_printf(&t->s->arena, "SELECT * FROM system_traces.%s WHERE session_id = %s", table,
                        uuid_text(t->session.id.p, &t->s->arena));
}

static int local_offset_s(void)
{
    time_t now = time(NULL);
    struct tm local;
    return localtime_r(&now, &local) != NULL ? (int)local.tm_gmtoff : 0;
}

/* Waits for the session, and unless partial for its end. False: it did not come in time. */
static bool wait_for_session(struct trace *t, double limit_s, bool partial)
{
    double started = ev_time(), pause_s = 0.003;
    for (;;) {
        t->found = false;
        if (!query_rows(t->s, select_of(t, "sessions"), true, session_row, t))
            return false;
        if (t->found && (partial || t->session.duration_us >= 0))
            return true;
        double left = limit_s - (ev_time() - started);
        if (left <= 0 || terminal_cancelled)
            return false;
        wait_s(t->s, pause_s < left ? pause_s : left);
        pause_s *= 2;
    }
}

static bool print_trace(struct shell *s, struct bytes id, double limit_s, bool partial)
{
    struct trace t = {.s = s, .session = {.id = id, .duration_us = -1}};
    if (!wait_for_session(&t, limit_s, partial) ||
        !query_rows(s, select_of(&t, "events"), true, event_row, &t))
        return false;
    t.session.local_offset_s = local_offset_s();
    if (t.count == 0) {
        shell_error(s, "No rows for session %s found.", uuid_text(id.p, &s->arena));
        return true;
    }
    struct buf out = {0};
    struct format_options o = shell_format(s);
    format_trace(&o, &t.session, t.events, t.count, s->input->tty, &s->arena, &out);
    shell_put(s, buf_bytes(&out));
    buf_free(&out);
    return true;
}

void trace_show(struct shell *s, struct bytes id, bool partial)
{
    /* The driver's own limit for a trace that is asked for by its id. */
    if (!connect_ensure(s))
        return;
    terminal_cancelled = false;
    if (!print_trace(s, id, 2, partial))
        shell_error(s, "Session %s wasn't found.", uuid_text(id.p, &s->arena));
}

void trace_after_statement(struct shell *s, const struct bytes *ids, size_t count)
{
    double limit_s = s->settings->max_trace_wait_s;
    for (size_t i = 0; i < count; i++) {
        if (print_trace(s, ids[i], limit_s, false))
            continue;
        if (terminal_cancelled) {
            s->interrupted = true;
            return;
        }
        struct format_options o = shell_format(s);
        struct bytes text = arena_printf(
            &s->arena,
            "%sStatement trace did not complete within %.0f seconds; trace data may be "
            "incomplete.%s\n",
            format_color(&o, FORMAT_ERROR), limit_s, format_reset(&o));
        shell_put(s, text);
        for (size_t k = 0; k < count; k++)
            trace_show(s, ids[k], true);
        return;
    }
}
