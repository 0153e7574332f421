/* Statements for the server and what they answer: pages, warnings, traces, errors. */
#include "client/shell/shell_priv.h"

#include "cql/base/utf8.h"
#include "cql/data/consistency.h"
#include "cql/lang/redact.h"

#include <time.h>

/* A statement under way. */
struct run {
    struct shell *s;
    struct bytes text;
    bool traced;
    struct arena page; /* of the last answer */
    struct buf paging_state, warnings;
    bool more;
    uint64_t rows;
    double waited_ms;     /* for the server */
    struct buf trace_ids; /* 16 bytes each */
    struct buf reports;
};

void query_print_failure(struct shell *s, err_t err, const struct fail *fail)
{
    struct bytes host = connect_host(s, &s->arena);
    const uint8_t *blank = memchr(host.p, ' ', host.n);
    int n = blank != NULL ? (int)(blank - host.p) : (int)host.n;
    switch (err) {
    case ERR_CANCELLED: s->interrupted = true; break;
    case ERR_CLIENT_TIMEOUT:
        shell_error(s,
                    "OperationTimedOut: errors={'%.*s': 'Client request timeout. See "
                    "Session.execute[_async](timeout)'}, last_host=%.*s",
                    n, host.p, n, host.p);
        break;
    case ERR_LOST:
        shell_error(s,
                    "NoHostAvailable: ('Unable to complete the operation against any hosts', "
                    "{<Host: %.*s>: ConnectionShutdown('Connection to %.*s was closed')})",
                    BYTES_FMT(host), n, host.p);
        connect_drop(s);
        break;
    default: shell_error(s, "%.*s", BYTES_FMT(fail->message)); break;
    }
}

struct bytes query_value(const struct response *r, const struct bytes *values, const char *name)
{
    for (uint32_t i = 0; i < r->metadata.columns_count; i++)
        if (bytes_equal_str(r->metadata.columns[i].name, name))
            return values[i];
    return BYTES_NULL;
}

struct bytes query_quote(struct arena *a, struct bytes text)
{
    struct buf out = buf_in(a);
    buf_put_quoted(&out, '\'', text);
    return buf_bytes(&out);
}

bool query_page(struct shell *s, struct bytes text, const struct query_params *params, bool loud,
                double timeout_s, struct response *out)
{
    if (s->connection == NULL || connection_state(net_machine(s->connection)) != CONNECTION_READY) {
        if (!loud || !connect_ensure(s))
            return false;
    }
    struct query_params p = params != NULL ? *params : query_params_of(CL_LOCAL_ONE);
    struct fail fail = {.arena = &s->arena};
    err_t err = net_query(s->connection, text, &p, false, timeout_s,
                          loud ? &terminal_cancelled : NULL, &s->arena, out, &fail);
    if (err != OK) {
        if (loud)
            query_print_failure(s, err, &fail);
        return false;
    }
    if (out->opcode == OPCODE_ERROR) {
        struct buf message = buf_in(&s->arena);
        format_error(out, &message);
        if (loud)
            shell_error(s, "%.*s", BYTES_FMT(buf_bytes(&message)));
        return false;
    }
    return true;
}

bool query_rows(struct shell *s, struct bytes text, bool loud, query_row_fn *row, void *context)
{
    struct query_params p = query_params_of(CL_ONE);
    p.page_size = 1000;
    for (;;) {
        struct response r;
        if (!query_page(s, text, &p, loud, loud ? s->settings->request_timeout_s : 1, &r))
            return false;
        if (r.kind != RESULT_ROWS)
            return true;
        struct bytes *values = arena_array(&s->arena, struct bytes, r.metadata.columns_count + 1);
        for (uint32_t i = 0; i < r.rows_count; i++)
            if (row_next(&r.rows, r.metadata.columns_count, values))
                row(context, &r, values);
        if (r.metadata.paging_state.p == NULL)
            return true;
        p.paging_state = r.metadata.paging_state;
    }
}

static void format_table(struct run *run, const struct response *r, bool heading, struct buf *out)
{
    struct shell *s = run->s;
    struct format_options options = shell_format(s);
    struct format_table t = {
        .options = &options,
        .columns = r->metadata.columns,
        .columns_count = r->metadata.columns_count,
        .kind = options.color ? names_column_kind : NULL,
        .kind_context = &s,
        .expand = s->session.expand,
        .rows_before = (uint32_t)run->rows,
        .with_heading = heading,
        .tty = s->input->tty,
    };
    format_page(&t, r->rows, r->rows_count, &run->page, out);
}

static void show_page(struct run *run, const struct response *r, bool first)
{
    struct shell *s = run->s;
    struct buf out = {0};
    if (s->session.output == OUTPUT_CSV) {
        rows_as_csv(r, first, &run->page, &out);
    } else if (s->session.output == OUTPUT_JSON) {
        rows_as_json(r, &run->page, &out);
    } else {
        buf_put_str(&out, first ? "\n" : "");
        format_table(run, r, first || s->input->tty, &out);
    }
    if (first)
        pager_begin(s, buf_bytes(&out), run->more);
    (s->session.output == OUTPUT_TABLE ? shell_put : shell_put_data)(s, buf_bytes(&out));
    buf_free(&out);
    run->rows += r->rows_count;
}

static double now_ms(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (double)t.tv_sec * 1e3 + (double)t.tv_nsec / 1e6;
}

static void keep_warnings(struct run *run, const struct response *r)
{
    for (uint16_t i = 0; i < r->warnings_count; i++) {
        struct bytes w = r->warnings[i];
        utf8_put_lines(&run->warnings, w);
        buf_put_str(&run->warnings, "\n\n");
    }
}

/* A report is a JSON object: each of its members becomes a line. */
static void keep_report(struct run *run, const struct response *r)
{
    struct bytes text = response_payload(r, "report");
    int depth = 0;
    bool quoted = false;
    for (size_t i = 0; i < text.n; i++) {
        uint8_t c = text.p[i];
        quoted ^= c == '"' && (i == 0 || text.p[i - 1] != '\\');
        depth += quoted ? 0 : (c == '{' || c == '[') - (c == '}' || c == ']');
        if ((c == '{' && depth == 1) || (c == '}' && depth == 0) || c == '\n')
            continue;
        if (c == ',' && depth == 1 && !quoted) {
            buf_u8(&run->reports, '\n');
            i += i + 1 < text.n && text.p[i + 1] == ' ';
            continue;
        }
        buf_u8(&run->reports, c);
    }
    if (text.n)
        buf_put_str(&run->reports, "\n\n");
}

/* The errors of a script often go to a log. Of a syntax error that quotes the statement, this keeps
 * only the "line 1:20" with which it may begin. */
static struct bytes without_quote(struct bytes message, struct arena *a)
{
    const char *text = arena_cstr(a, message);
    size_t n = strncmp(text, "line ", 5) == 0 ? 5 + strspn(text + 5, "0123456789:-") : 0;
    if (n == 0 && !bytes_starts_with(message, bytes_str("Failed parsing statement")))
        return message;
    return arena_printf(a, "%.*s%s(the details are hidden, because they may quote a password)",
                        (int)n, text, n ? " " : "");
}

/* One page of answer; false when there is none (and the error is printed). */
static bool next_page(struct run *run, struct response *r)
{
    struct shell *s = run->s;
    struct query_params p = query_params_of(s->session.consistency);
    p.serial_consistency = s->session.serial_consistency;
    if (s->session.paging && s->session.page_size > 0)
        p.page_size = (int32_t)s->session.page_size;
    if (run->more)
        p.paging_state = buf_bytes(&run->paging_state);
    struct fail fail = {.arena = &s->arena};
    arena_reset(&run->page);
    unsigned asks = (run->traced ? NET_TRACE : 0u) | (s->session.report ? NET_REPORT : 0u);
    double began_ms = now_ms();
    err_t err = net_query(s->connection, run->text, &p, asks, s->settings->request_timeout_s,
                          &terminal_cancelled, &run->page, r, &fail);
    run->waited_ms += now_ms() - began_ms;
    if (err != OK) {
        query_print_failure(s, err, &fail);
        return false;
    }
    keep_report(run, r);
    if (r->opcode == OPCODE_ERROR) {
        struct buf message = buf_in(&s->arena);
        if (r->error.err == ERR_SYNTAX && !s->input->tty && cql_mentions_password(run->text))
            r->error.message = without_quote(r->error.message, &s->arena);
        format_error_at(r, (const char *)arena_cstr(&s->arena, connect_host(s, &s->arena)),
                        &message);
        shell_error(s, "%.*s", BYTES_FMT(buf_bytes(&message)));
        shell_suggest(s, run->text, r);
        return false;
    }
    keep_warnings(run, r);
    if (r->tracing_id.p != NULL && r->tracing_id.n == 16)
        buf_put_bytes(&run->trace_ids, r->tracing_id);
    run->more = r->kind == RESULT_ROWS && r->metadata.paging_state.p != NULL;
    if (run->more)
        buf_set(&run->paging_state, r->metadata.paging_state);
    return true;
}

/* A SELECT or LIST: all pages, then how many rows they were. False: an error or ctrl-C ended it. */
static bool show_result(struct run *run, struct response *r)
{
    struct shell *s = run->s;
    bool tty = s->input->tty;
    for (bool first = true;; first = false) {
        if (r->rows_count > 0 || first)
            show_page(run, r, first);
        if (!run->more)
            break;
        if (s->pager != NULL && (fflush(s->pager) != 0 || ferror(s->pager)))
            return false; /* the user has left it */
        if (tty && s->pager == NULL && s->capture == NULL && s->terminal != NULL &&
            !terminal_more(s->terminal, "---MORE---")) {
            s->interrupted = true;
            return false;
        }
        if (!next_page(run, r))
            return false;
        if (r->kind != RESULT_ROWS)
            break;
    }
    struct buf count = buf_in(&s->arena);
    if (s->session.output == OUTPUT_TABLE)
        format_row_count(run->rows, tty, &count);
    shell_put(s, buf_bytes(&count));
    return true;
}

static bool starts_with_word(struct bytes text, const char *word)
{
    size_t n = strlen(word);
    return text.n >= n && bytes_equal_nocase(bytes_of(text.p, n), bytes_str(word));
}

static bool show_answer(struct run *run, struct response *r)
{
    struct shell *s = run->s;
    if (r->kind == RESULT_SET_KEYSPACE)
        shell_set_keyspace(s, r->keyspace);
    if (r->kind == RESULT_SCHEMA_CHANGE)
        names_forget(&s->names);
    if (r->kind != RESULT_ROWS)
        return true;
    if (starts_with_word(run->text, "select") || starts_with_word(run->text, "list"))
        return show_result(run, r);
    if (r->rows_count > 0) /* of a conditional statement */
        show_page(run, r, true);
    return true;
}

void query_run(struct shell *s, struct bytes text, bool traced)
{
    if (!connect_ensure(s))
        return;
    struct run run = {.s = s, .text = text, .traced = traced};
    struct response r;
    arena_init(&run.page, 0);
    terminal_cancelled = false;
    bool ok = next_page(&run, &r) && show_answer(&run, &r);
    pager_end(s);
    if (ok && run.warnings.n > 0) {
        shell_put_aside(s, bytes_str("\nWarnings :\n"));
        shell_put_aside(s, buf_bytes(&run.warnings));
    }
    if (run.reports.n > 0) { /* of an error, too */
        shell_put_aside(s, bytes_str("\nReport :\n"));
        shell_put_aside(s, buf_bytes(&run.reports));
    }
    if (s->session.timing)
        shell_put_aside(s, arena_printf(&s->arena, "Time: %.3f ms\n", run.waited_ms));
    size_t traces = run.trace_ids.n / 16;
    if (ok && traces > 0) {
        struct bytes *ids = arena_array(&s->arena, struct bytes, traces);
        for (size_t i = 0; i < traces; i++)
            ids[i] = bytes_of(run.trace_ids.p + i * 16, 16);
        trace_after_statement(s, ids, traces);
    }
    buf_free(&run.paging_state);
    buf_free(&run.warnings);
    buf_free(&run.trace_ids);
    buf_free(&run.reports);
    arena_free(&run.page);
}
