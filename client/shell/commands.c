/* The commands of the shell itself. */
#include "client/shell/copy.h"
#include "client/shell/files.h"
#include "client/shell/shell_priv.h"

#include "cql/data/consistency.h"

#include <errno.h>
#include <stdarg.h>
#include <unistd.h>

void shell_show_host(struct shell *s)
{
    bool color = shell_format(s).color;
    shell_print(s, "Connected to %s%.*s%s at %s:%u\n", color ? "\033[0;1;34m" : "",
                BYTES_FMT(buf_bytes(&s->cluster)), color ? "\033[0m" : "", s->net_options.host,
                s->net_options.port);
}

void shell_show_version(struct shell *s)
{
    struct bytes cql = buf_bytes(&s->cql);
    unsigned version = s->connection != NULL ? connection_version(net_machine(s->connection)) : 0;
    shell_print(
        s, "[cqlsh " SHELL_VERSION " | Cassandra %.*s | CQL spec %.*s | Native protocol v%u]\n",
        BYTES_FMT(buf_bytes(&s->release)), BYTES_FMT(cql), version);
}

static void show_session(struct shell *s, const struct command *c)
{
    uint8_t id[16];
    size_t n = 0;
    unsigned half = 0;
    for (size_t i = 0; i < c->argument.n && n < 16; i++) {
        uint8_t x = c->argument.p[i];
        if (x == '-')
            continue;
        unsigned v = x <= '9' ? x - (unsigned)'0' : (x | 0x20u) - 'a' + 10u;
        half++;
        if (half % 2 == 1)
            id[n] = (uint8_t)(v << 4);
        else
            id[n++] |= (uint8_t)v;
    }
    if (n == 16)
        trace_show(s, bytes_of(id, 16), false);
}

static void show_version(struct shell *s)
{
    struct fail fail = {.arena = &s->arena};
    if (!connect_ensure(s))
        return;
    err_t err = connect_read_versions(s, &fail);
    if (err != OK)
        query_print_failure(s, err, &fail);
    else
        shell_show_version(s);
}

/* What a setting is, or has become. Where a script's output is for a program it is no part of
 * it. */
__attribute__((format(printf, 2, 3))) static void say(struct shell *s, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    vfprintf(s->session.output == OUTPUT_TABLE || s->input->tty ? stdout : stderr, format, args);
    va_end(args);
}

static void set_level(struct shell *s, const struct command *c, bool serial)
{
    uint16_t *level = serial ? &s->session.serial_consistency : &s->session.consistency;
    const char *what = serial ? "serial consistency" : "consistency";
    enum consistency parsed;
    if (c->argument.p == NULL) {
        say(s, "Current %s level is %s.\n", what, consistency_name(*level));
    } else if (consistency_parse(c->argument, &parsed)) {
        *level = (uint16_t)parsed;
        say(s, "%s level set to %s.\n", serial ? "Serial consistency" : "Consistency",
            consistency_name(parsed));
    } else {
        shell_error(s, "Unknown consistency level %.*s.", BYTES_FMT(c->argument));
    }
}

static void set_switch(struct shell *s, const char *name, struct bytes state, bool *value)
{
    bool on = bytes_equal_nocase(state, bytes_str("ON"));
    if (state.p == NULL) {
        say(s, "%s is %s\n", name, *value ? "ON" : "OFF");
    } else if (on == *value) {
        say(s, "%s is already %s\n", name, on ? "ON" : "OFF");
    } else {
        *value = on;
        say(s, "%s set to %s\n", name, on ? "ON" : "OFF");
    }
}

static void set_paging(struct shell *s, const struct command *c)
{
    struct session *session = &s->session;
    if (c->argument.p != NULL && c->argument.p[0] >= '0' && c->argument.p[0] <= '9') {
        long n;
        if (!parse_int(arena_cstr(&s->arena, c->argument), 0, INT32_MAX, &n)) {
            shell_error(s, "Page size %.*s is out of range.", BYTES_FMT(c->argument));
            return;
        }
        session->paging = true;
        session->page_size = (uint32_t)n;
    } else {
        set_switch(s, "PAGING", c->argument, &session->paging);
    }
    if (session->paging)
        say(s, "Page size: %u\n", session->page_size);
    else
        session->page_size = PAGE_SIZE_DEFAULT;
}

static void set_output(struct shell *s, const struct command *c)
{
    if (c->argument.p != NULL && !output_parse(c->argument, &s->session.output))
        shell_error(s, "OUTPUT must be TABLE, CSV or JSON, not %.*s.", BYTES_FMT(c->argument));
    else if (c->argument.p == NULL || s->input->tty)
        say(s, "OUTPUT is %s\n", output_name(s->session.output));
}

static bool file_io(struct shell *s)
{
    if (s->settings->no_file_io)
        shell_error(s, "No file I/O permitted");
    return !s->settings->no_file_io;
}

static void source(struct shell *s, const struct command *c)
{
    if (!file_io(s))
        return;
    const char *path = path_expand(c->argument, &s->arena);
    struct bytes text;
    unsigned depth = 0;
    for (const struct input *i = s->input; i != NULL; i = i->below)
        depth++;
    if (depth > 50) {
        shell_error(s, "SOURCE is nested too deep");
        return;
    }
    if (file_read(path, &s->arena, &text)) {
        shell_source(s, path, text);
        return;
    }
    int error = errno;
    struct bytes name = quote_as_python(bytes_str(path), &s->arena);
    shell_error(s, "Could not open %.*s: [Errno %d] %s: %.*s", BYTES_FMT(name), error,
                strerror(error), BYTES_FMT(name));
}

static void capture_off(struct shell *s)
{
    if (s->capture == NULL) {
        shell_error(s, "Not currently capturing output.");
        return;
    }
    shell_end_capture(s);
}

static void capture(struct shell *s, const struct command *c)
{
    struct bytes name = quote_as_python(buf_bytes(&s->capture_name), &s->arena);
    if (c->off) {
        capture_off(s);
    } else if (c->argument.p == NULL) {
        if (s->capture != NULL)
            shell_print(s, "Currently capturing query output to %.*s.\n", BYTES_FMT(name));
        else
            shell_print(s, "Currently not capturing query output.\n");
    } else if (s->capture != NULL) {
        shell_error(s, "Already capturing output to %.*s. Use CAPTURE OFF to disable.",
                    BYTES_FMT(buf_bytes(&s->capture_name)));
    } else if (file_io(s)) {
        const char *path = path_expand(c->argument, &s->arena);
        name = quote_as_python(bytes_str(path), &s->arena);
        s->capture = fopen(path, "ae");
        if (s->capture == NULL) {
            int error = errno;
            shell_error(s, "Could not open %.*s for append: [Errno %d] %s: %.*s", BYTES_FMT(name),
                        error, strerror(error), BYTES_FMT(name));
            return;
        }
        buf_set(&s->capture_name, bytes_str(path));
        shell_print(s, "Now capturing query output to %.*s.\n", BYTES_FMT(name));
    }
}

static void login(struct shell *s, const struct command *c)
{
    struct buf password = {0};
    if (c->argument2.p != NULL)
        buf_put_bytes(&password, c->argument2);
    if (c->argument2.p != NULL || connect_ask_password(s, &password))
        connect_login(s, c->argument, buf_bytes(&password));
    else
        shell_error(s, "LOGIN needs a password");
    buf_free(&password);
}

static void history(struct shell *s, const struct command *c)
{
    if (s->terminal == NULL) {
        shell_error(s, "The history is available only at a terminal.");
        return;
    }
    long n;
    if (c->argument.p != NULL && parse_int(arena_cstr(&s->arena, c->argument), 0, 1000000, &n))
        s->history_shown = (unsigned)n;
    const struct edit *edit = terminal_edit(s->terminal);
    size_t count = edit_history_count(edit);
    /* The last entry is this very command. */
    count -= count > 0;
    for (size_t i = count > s->history_shown ? count - s->history_shown : 0; i < count; i++) {
        struct bytes line = edit_history_at(edit, i);
        for (size_t k = 0; k < line.n; k++)
            fputc(line.p[k] == '\n' ? ' ' : line.p[k], stdout);
        fputc('\n', stdout);
    }
}

static struct bytes copy_setting(void *context, const char *section, const char *name)
{
    struct shell *s = context;
    return ini_get(&s->settings->cqlshrc, section, name, &s->arena);
}

static void copy_print(void *context, int stream, struct bytes text)
{
    struct shell *s = context;
    if (stream == 1) {
        shell_print_bytes(text);
        fflush(stdout);
        return;
    }
    if (stream == 3) {
        fwrite(text.p, 1, text.n, stderr);
        return;
    }
    while (text.n > 0 && text.p[text.n - 1] == '\n')
        text.n--;
    shell_error(s, "%.*s", BYTES_FMT(text));
}

static bool copy_read_line(void *context, struct buf *line)
{
    return shell_read_line(context, line);
}

void shell_copy(struct shell *s, struct bytes text)
{
    if (!file_io(s) || !connect_ensure(s))
        return;
    struct net_options options = s->net_options;
    if (s->username.n > 0) {
        options.connection.username = buf_bytes(&s->username);
        options.connection.password = buf_bytes(&s->password);
    }
    options.connection.events = false;
    terminal_cancelled = false;
    struct copy_context c = {
        .options = &options,
        .connection = s->connection,
        .keyspace = shell_keyspace(s),
        .consistency = s->session.consistency,
        .serial_consistency = s->session.serial_consistency,
        .request_timeout_s = s->settings->request_timeout_s,
        .format = &s->format,
        .setting = copy_setting,
        .context = s,
        .cancelled = &terminal_cancelled,
        .tty = isatty(STDOUT_FILENO),
        .print = copy_print,
        .read_line = copy_read_line,
    };
    if (!copy_run(&c, text))
        s->error_seen = true;
}

/* SELECT on system_traces is not traced: it would never end. */
static bool is_traced(struct shell *s, const struct statement *st, const struct command *c)
{
    if (!s->session.tracing)
        return false;
    if (!bytes_equal_nocase(c->word, bytes_str("select")))
        return true;
    struct bytes ks = command_select_keyspace(&s->input->splitter, st, &s->arena);
    if (ks.p == NULL)
        ks = shell_keyspace(s);
    return !bytes_equal_str(ks, "system_traces");
}

static void settings_command(struct shell *s, const struct command *c)
{
    switch (c->kind) {
    case COMMAND_CONSISTENCY: set_level(s, c, false); break;
    case COMMAND_SERIAL: set_level(s, c, true); break;
    case COMMAND_TRACING: set_switch(s, "TRACING", c->argument, &s->session.tracing); break;
    case COMMAND_REPORT: set_switch(s, "REPORT", c->argument, &s->session.report); break;
    case COMMAND_TIMING: set_switch(s, "TIMING", c->argument, &s->session.timing); break;
    case COMMAND_OUTPUT: set_output(s, c); break;
    case COMMAND_PAGER:
        if (file_io(s)) /* pagers open files and run commands */
            set_switch(s, "PAGER", c->argument, &s->session.pager);
        break;
    case COMMAND_EXPAND: set_switch(s, "EXPAND", c->argument, &s->session.expand); break;
    case COMMAND_PAGING: set_paging(s, c); break;
    case COMMAND_CAPTURE: capture(s, c); break;
    case COMMAND_HISTORY: history(s, c); break;
    default: ensure(!"a command");
    }
}

void command_run(struct shell *s, const struct statement *st, const struct command *c)
{
    switch (c->kind) {
    case COMMAND_CQL: query_run(s, c->text_with_end, is_traced(s, st, c)); break;
    case COMMAND_IMPROPER:
        shell_error(s, "Improper %.*s command.", BYTES_FMT(c->word));
        shell_suggest(s, c->text, NULL);
        break;
    case COMMAND_DESCRIBE: describe_run(s, c); break;
    case COMMAND_SHOW_VERSION: show_version(s); break;
    case COMMAND_SHOW_HOST: shell_show_host(s); break;
    case COMMAND_SHOW_SESSION: show_session(s, c); break;
    case COMMAND_SHOW_REPLICAS: replicas_show(s, c); break;
    case COMMAND_SOURCE: source(s, c); break;
    case COMMAND_COPY: shell_copy(s, c->text); break;
    case COMMAND_FOLLOW: follow_run(s, c); break;
    case COMMAND_LOGIN: login(s, c); break;
    case COMMAND_HELP: help_topics(s, &s->input->splitter, c); break;
    case COMMAND_UNICODE: help_unicode(); break;
    case COMMAND_CLEAR: shell_print(s, "\033[H\033[2J\033[3J"); break;
    case COMMAND_EXIT: s->input->stop = true; break;
    case COMMAND_DEBUG:
        shell_error(s, "DEBUG is not supported: it opens Python's debugger, and this cqlsh is not "
                       "written in Python.");
        break;
    default: settings_command(s, c); break;
    }
}
