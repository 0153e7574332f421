/* The loop of the shell: input, statements, output; see shell_priv.h. */
#include "client/shell/shell.h"

#include "client/edit/complete.h"
#include "client/edit/suggest.h"
#include "client/io/output.h"
#include "client/shell/files.h"
#include "client/shell/shell_priv.h"
#include "cql/base/utf8.h"
#include "cql/lang/redact.h"
#include "cql/types/zone.h"

#include <errno.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>
#include <utf8proc.h>

/* --- output ----------------------------------------------------------------------------------- */

/* Whoever read the output has gone, or the disk is full. */
static void check_written(void)
{
    if (ferror(stdout))
        exit(output_end("cqlsh", 1, errno));
}

void shell_put(struct shell *s, struct bytes text)
{
    FILE *to = s->capture != NULL ? s->capture : s->pager != NULL ? s->pager : stdout;
    if (text.n > 0 && fwrite(text.p, 1, text.n, to) != text.n && s->capture != NULL)
        s->capture_error = errno;
    check_written();
}

void shell_put_data(struct shell *s, struct bytes text)
{
    if (s->capture != NULL || !isatty(STDOUT_FILENO)) {
        shell_put(s, text);
        return;
    }
    struct buf shown = {0};
    utf8_put_lines(&shown, text);
    shell_put(s, buf_bytes(&shown));
    buf_free(&shown);
}

void shell_put_aside(struct shell *s, struct bytes text)
{
    if (s->session.output == OUTPUT_TABLE) {
        shell_put(s, text);
        return;
    }
    fflush(stdout);
    fprintf(stderr, "%.*s", BYTES_FMT(text));
}

/* What a statement had for CAPTURE must be in its file when the next one runs. */
static void check_captured(struct shell *s)
{
    if (s->capture != NULL && fflush(s->capture) != 0)
        s->capture_error = errno;
    if (s->capture_error != 0)
        shell_error(s, "Could not write to %.*s: %s", BYTES_FMT(buf_bytes(&s->capture_name)),
                    strerror(s->capture_error));
    s->capture_error = 0;
}

void shell_end_capture(struct shell *s)
{
    if (s->capture != NULL && fclose(s->capture) != 0)
        s->capture_error = errno;
    s->capture = NULL;
    check_captured(s);
}

void shell_print(struct shell *s, const char *format, ...)
{
    (void)s;
    va_list args;
    va_start(args, format);
    vprintf(format, args);
    va_end(args);
    check_written();
}

void shell_print_bytes(struct bytes text)
{
    if (text.n > 0)
        fwrite(text.p, 1, text.n, stdout);
    check_written();
}

struct format_options shell_format(const struct shell *s)
{
    struct format_options o = s->format;
    o.color = o.color && s->capture == NULL;
    return o;
}

void shell_error(struct shell *s, const char *format, ...)
{
    pager_end(s);
    s->error_seen = true;
    struct buf text = {0};
    struct format_options o = shell_format(s);
    buf_put_str(&text, format_color(&o, FORMAT_ERROR));
    const struct input *in = s->input;
    if (in != NULL && !in->tty)
        buf_printf(&text, "%s:%zu:", in->name, in->line);
    va_list args;
    char *message;
    va_start(args, format);
    int n = vasprintf(&message, format, args);
    va_end(args);
    ensure(n >= 0);
    utf8_put_lines(&text, bytes_of(message, (size_t)n));
    free(message);
    buf_put_str(&text, format_reset(&o));
    buf_u8(&text, '\n');
    fflush(stdout);
    fwrite(text.p, 1, text.n, stderr);
    buf_free(&text);
}

void shell_set_keyspace(struct shell *s, struct bytes keyspace)
{
    buf_set(&s->session.keyspace, keyspace);
    s->session.has_keyspace = true;
}

/* --- the terminal ----------------------------------------------------------------------------- */

static void put_prompt(const struct shell *s, struct buf *out)
{
    const char *custom = getenv("CQLSH_PROMPT");
    if (s->username.n > 0)
        buf_printf(out, "%.*s@", BYTES_FMT(buf_bytes(&s->username)));
    if (custom != NULL && *custom != 0)
        buf_printf(out, "%s\n", custom);
    struct bytes ks = shell_keyspace(s);
    if (ks.p != NULL)
        buf_printf(out, "cqlsh:%.*s> ", BYTES_FMT(ks));
    else
        buf_put_str(out, "cqlsh> ");
}

static void put_continuation(const struct shell *s, struct buf *out)
{
    struct bytes ks = shell_keyspace(s);
    buf_printf(out, "%*s", ks.p != NULL ? (int)format_width(ks) + 1 : 0, "");
    buf_put_str(out, "   ... ");
}

/* Asked at the end of each line: what was lexed for the lines before is not lexed again. */
static bool is_complete(void *context, struct bytes text)
{
    struct splitter *t = &((struct shell *)context)->typed;
    if (!bytes_starts_with(text, buf_bytes(&t->text)))
        splitter_reset(t);
    splitter_feed(t, bytes_skip(text, t->text.n));
    enum split_state state = splitter_feed(t, bytes_str("\n"));
    if (state != SPLIT_INCOMPLETE)
        splitter_reset(t);
    return state != SPLIT_INCOMPLETE;
}

static void highlight(void *context, struct bytes text, size_t cursor, struct buf *out)
{
    (void)context;
    highlight_cql(text, cursor, out);
}

static void candidates(void *context, struct bytes text, size_t cursor, size_t *word_at,
                       struct edit_candidates *out)
{
    struct shell *s = context;
    struct complete_schema schema = {s, names_candidates};
    /* Queries of the schema take memory of the statement that is yet to come. */
    complete_candidates(&schema, text, cursor, word_at, out);
}

void shell_suggest(struct shell *s, struct bytes statement, const struct response *error)
{
    if (s->terminal == NULL || !s->input->tty)
        return;
    struct complete_schema schema = {s, names_candidates};
    struct suggestion found = {0};
    if (error == NULL || error->error.err == ERR_SYNTAX)
        found = suggest_keyword(statement, &s->arena);
    else if (error->error.err == ERR_INVALID)
        found = suggest_name(&schema, statement, error->error.message, &s->arena);
    if (found.meant.n > 0)
        shell_error(s, "Did you mean %.*s instead of %.*s?", BYTES_FMT(found.meant),
                    BYTES_FMT(found.written));
}

static void history_load(struct shell *s)
{
    struct bytes content;
    if (file_read(s->settings->history_path, &s->arena, &content))
        edit_history_load(terminal_edit(s->terminal), content);
}

static void history_save(struct shell *s)
{
    if (s->terminal == NULL || s->settings->history_disabled)
        return;
    struct buf content = {0};
    edit_history_save(terminal_edit(s->terminal), &content);
    if (!directory_make_for(s->settings->history_path, &s->arena) ||
        !file_write_private(s->settings->history_path, buf_bytes(&content), &s->arena))
        fprintf(stderr, "\nWarning: cannot save the history in %s: %s\n", s->settings->history_path,
                strerror(errno));
    buf_free(&content);
}

/* Judges text that the splitter could not cut into statements. */
static bool may_have_password(const struct splitter *t)
{
    for (size_t i = 0; i < t->tokens_count; i++)
        if (bytes_equal_nocase(splitter_token(t, i), bytes_str("login")))
            return true;
    return cql_mentions_password(buf_bytes(&t->text));
}

/* Statements with a password are not kept; nor is text that cannot be cut into tokens, if it speaks
 * of one. */
static void history_add(struct shell *s, const struct splitter *t, struct bytes text)
{
    for (size_t i = 0; i < t->statements_count; i++)
        if (command_is_secret(t, &t->statements[i]))
            return;
    if (t->bad && may_have_password(t))
        return;
    while (text.n > 0 && (text.p[text.n - 1] == '\n' || text.p[text.n - 1] == ' '))
        text.n--;
    if (text.n > 0)
        edit_history_add(terminal_edit(s->terminal), text);
}

/* --- input ------------------------------------------------------------------------------------ */

/* A line with its line feed, if it has one. False at the end. */
static bool read_raw_line(struct shell *s, struct buf *line)
{
    struct input *in = s->input;
    line->n = 0;
    if (in->is_stdin) {
        static char *text;
        static size_t cap;
        ssize_t n = getline(&text, &cap, stdin);
        if (n <= 0)
            return false;
        buf_put(line, text, (size_t)n);
    } else {
        if (in->text.n == 0)
            return false;
        const uint8_t *nl = memchr(in->text.p, '\n', in->text.n);
        size_t n = nl != NULL ? (size_t)(nl - in->text.p) + 1 : in->text.n;
        buf_put(line, in->text.p, n);
        in->text = bytes_skip(in->text, n);
    }
    in->line++;
    return true;
}

bool shell_read_line(struct shell *s, struct buf *line)
{
    if (s->settings->execute != NULL && s->input->below == NULL)
        s->input->is_stdin = true; /* COPY FROM STDIN in -e: the lines come from standard input */
    if (s->input->tty) {
        shell_print(s, "[copy] ");
        fflush(stdout);
    }
    if (!read_raw_line(s, line))
        return false;
    if (line->n > 0 && line->p[line->n - 1] == '\n')
        line->n--;
    return !bytes_equal_str(buf_bytes(line), "\\.");
}

/* The next piece of input for the splitter; false at its end. */
static bool next_piece(struct shell *s, struct buf *piece, bool *interrupted)
{
    struct input *in = s->input;
    *interrupted = false;
    if (!in->is_stdin || !in->tty)
        return read_raw_line(s, piece);
    struct buf prompt = {0}, continuation = {0};
    put_prompt(s, &prompt);
    put_continuation(s, &continuation);
    bool more;
    if (s->terminal != NULL) {
        /* Lines of a prompt before its last one are no business of the editor's. */
        struct bytes last = buf_bytes(&prompt);
        const uint8_t *nl = memrchr(last.p, '\n', last.n);
        size_t above = nl != NULL ? (size_t)(nl + 1 - last.p) : 0;
        shell_print_bytes(bytes_of(last.p, above));
        enum terminal_result r =
            terminal_read(s->terminal, bytes_skip(last, above), buf_bytes(&continuation), piece);
        *interrupted = r == TERMINAL_INTERRUPT;
        more = r != TERMINAL_EOF;
        buf_u8(piece, '\n');
    } else {
        const struct buf *p = in->splitter.text.n > 0 ? &continuation : &prompt;
        shell_print(s, "%.*s", BYTES_FMT(buf_bytes(p)));
        fflush(stdout);
        more = read_raw_line(s, piece);
    }
    buf_free(&prompt);
    buf_free(&continuation);
    return more;
}

/* Returns the character at which the splitter has stopped if a reader cannot see it, or else 0. */
static uint32_t invisible_character(const struct splitter *t)
{
    uint32_t c;
    if (utf8_read(t->text.p + t->lexed, t->text.n - t->lexed, &c) == 0)
        return 0;
    utf8proc_category_t category = utf8proc_category((utf8proc_int32_t)c);
    return category == UTF8PROC_CATEGORY_ZS || category == UTF8PROC_CATEGORY_CF ? c : 0;
}

static void print_bad(struct shell *s, const struct splitter *t)
{
    size_t next_line = s->input->line;
    uint32_t invisible = invisible_character(t);
    if (invisible) {
        /* Other errors have the number of the next line, as in cqlsh 6.2. This one can be found
         * only by its position. The text of -e is not read line by line. */
        s->input->line = next_line > 1 ? next_line - 1 : t->bad_line;
        shell_error(s, "Invalid syntax at char %zu: %s (U+%04X) is not allowed outside quotes",
                    t->bad_char, invisible == 0xA0 ? "a no-break space" : "an invisible character",
                    invisible);
    } else if (s->input->tty)
        shell_error(s, "Invalid syntax at char %zu", t->bad_char);
    else
        shell_error(s, "Invalid syntax at line %zu, char %zu", t->bad_line, t->bad_char);
    const uint8_t *p = t->text.p, *end = p + t->text.n;
    for (size_t line = 1; line < t->bad_line; line++)
        p = (const uint8_t *)memchr(p, '\n', (size_t)(end - p)) + 1;
    const uint8_t *nl = memchr(p, '\n', (size_t)(end - p));
    if (s->input->tty || !may_have_password(t)) {
        shell_error(s, "  %.*s", (int)((nl != NULL ? nl : end) - p), p);
        shell_error(s, " %*s^", (int)t->bad_char, "");
    }
    s->input->line = next_line;
}

static bool stops_at_error(const struct shell *s)
{
    return s->error_seen && s->settings->stop_on_error;
}

/* Runs the statements if they are whole, and forgets them. */
static void run_statements(struct shell *s, enum split_state state)
{
    struct input *in = s->input;
    struct splitter *t = &in->splitter;
    s->error_seen &= !in->tty;
    if (state == SPLIT_BAD)
        print_bad(s, t);
    else if (state == SPLIT_INCOMPLETE)
        shell_error(s, "Incomplete statement at end of file");
    s->interrupted = false;
    for (size_t i = 0; state == SPLIT_COMPLETE && i < t->statements_count; i++) {
        if (in->stop || stops_at_error(s))
            break;
        struct command c;
        command_parse(t, &t->statements[i], &s->arena, &c);
        command_run(s, &t->statements[i], &c);
        fflush(stdout);
        check_written();
        check_captured(s);
        if (s->interrupted) {
            shell_print(s, "\n");
            break;
        }
    }
    in->stop |= stops_at_error(s) && !in->tty;
    splitter_reset(t);
    arena_reset(&s->arena);
}

static void end_of_input(struct shell *s)
{
    struct input *in = s->input;
    if (in->tty && s->terminal == NULL)
        shell_print(s, "\n");
    /* A shell command on a last line without line feed. */
    run_statements(s, splitter_feed(&in->splitter, bytes_str("\n")));
}

/* Runs the present input to its end. */
static void run_input(struct shell *s)
{
    struct input *in = s->input;
    struct buf piece = {0};
    while (!in->stop) {
        bool interrupted;
        if (!next_piece(s, &piece, &interrupted)) {
            end_of_input(s);
            break;
        }
        if (interrupted) {
            splitter_reset(&in->splitter);
            continue;
        }
        enum split_state state = splitter_feed(&in->splitter, buf_bytes(&piece));
        if (in->tty && s->terminal != NULL && state != SPLIT_EMPTY)
            history_add(s, &in->splitter, buf_bytes(&piece));
        if (state != SPLIT_INCOMPLETE)
            run_statements(s, state);
    }
    buf_free(&piece);
    splitter_free(&in->splitter);
}

/* The settings that the file changes, its keyspace and its CAPTURE end with it (cqlsh 6.2 runs it
 * in a shell of its own). */
void shell_source(struct shell *s, const char *name, struct bytes text)
{
    struct session before = s->session;
    struct buf keyspace = {0};
    buf_set(&keyspace, buf_bytes(&before.keyspace));
    bool captured = s->capture != NULL;
    struct arena arena = s->arena; /* of the statement that called */
    arena_init(&s->arena, 0);
    struct input in = {.below = s->input, .name = name, .text = text, .line = 1};
    s->input = &in;
    run_input(s);
    s->input = in.below;
    arena_free(&s->arena);
    s->arena = arena;
    s->interrupted = false;
    if (!captured)
        shell_end_capture(s);
    struct bytes now = shell_keyspace(s);
    bool same = before.has_keyspace == s->session.has_keyspace &&
                (now.p == NULL || bytes_equal(now, buf_bytes(&keyspace)));
    buf_free(&s->session.keyspace);
    s->session = before;
    s->session.keyspace = keyspace;
    /* a connection cannot leave its keyspace; the next one is made in the right one */
    if (!same)
        connect_drop(s);
}

/* --- start and end ---------------------------------------------------------------------------- */

static int zone_offset(const void *zone, int64_t time_ms)
{
    (void)zone;
    time_t t = (time_t)(time_ms / 1000 - (time_ms % 1000 < 0));
    struct tm local;
    return localtime_r(&t, &local) != NULL ? (int)local.tm_gmtoff : 0;
}

static const char *zone_name(const void *zone, int64_t time_ms)
{
    (void)zone;
    time_t t = (time_t)(time_ms / 1000 - (time_ms % 1000 < 0));
    struct tm local;
    return localtime_r(&t, &local) != NULL ? local.tm_zone : "UTC";
}

static bool zone_known(const char *zone)
{
    struct arena a;
    const struct zone *ignored;
    arena_init(&a, 0);
    const char *name = *zone == ':' ? zone + 1 : zone;
    const char *folder = getenv("TZDIR");
    folder = *name == '/' ? "" : folder && *folder ? folder : "/usr/share/zoneinfo";
    const char *path = (const char *)arena_printf(&a, "%s/%s", folder, name).p;
    struct stat st;
    bool known = *name == 0 || strcmp(name, "UTC") == 0 || strcmp(name, "Etc/UTC") == 0 ||
                 strcmp(name, "GMT") == 0 || strcmp(name, "/etc/localtime") == 0 ||
                 (strstr(name, "..") == NULL && stat(path, &st) == 0 && S_ISREG(st.st_mode)) ||
                 zone_of_rule(bytes_str(zone), &a, &ignored);
    arena_free(&a);
    return known;
}

/* $TZ, else cqlshrc's zone, else the system's. The C library takes an unknown zone for UTC, so COPY
 * would store wrong times: then this returns false, with a message. */
static bool set_zone(const struct settings *settings)
{
    const char *tz = getenv("TZ"), *zone = tz != NULL ? tz : settings->timezone;
    if (zone != NULL && !zone_known(zone)) {
        fprintf(stderr,
                "cqlsh: error: %s names the unknown time zone '%s': correct the name, install the "
                "package tzdata, or set TZ=UTC\n",
                tz != NULL ? "TZ" : "cqlshrc", zone);
        return false;
    }
    if (tz == NULL && zone != NULL && *zone != 0)
        setenv("TZ", zone, 1);
    tzset();
    return true;
}

static void set_format(struct shell *s)
{
    const struct settings *settings = s->settings;
    s->format = format_options_default();
    s->format.color = settings->color;
    s->format.float_precision = settings->float_precision;
    s->format.double_precision = settings->double_precision;
    if (settings->timestamp_format != NULL)
        s->format.timestamp_format = bytes_str(settings->timestamp_format);
    s->format.zone_offset_s = zone_offset;
    s->format.zone_name = zone_name;
}

static int start(struct shell *s, struct bytes script)
{
    const struct settings *settings = s->settings;
    if (settings->debug)
        fprintf(stderr,
                "Using CQL driver: Helenus' own\nUsing connect timeout: %.0f seconds\n"
                "Using 'utf-8' encoding\nUsing ssl: %s\n",
                settings->connect_timeout_s, settings->ssl ? "True" : "False");
    if (settings->username != NULL) {
        buf_put_str(&s->username, settings->username);
        if (settings->password != NULL && *settings->password != 0)
            buf_put_str(&s->password, settings->password);
        else if (!connect_ask_password(s, &s->password))
            return 1;
    }
    struct fail fail = {.arena = &s->arena};
    if (connect_start(s, &fail) != OK) {
        fprintf(stderr, "Connection error: %.*s\n", BYTES_FMT(fail.message));
        return 1;
    }
    struct input in = {.name = settings->file != NULL ? settings->file : "<stdin>",
                       .tty = settings->tty,
                       .line = 1};
    s->input = &in;
    if (settings->file != NULL) {
        in.text = script;
    } else if (settings->execute == NULL) {
        in.is_stdin = true;
        if (in.tty)
            s->terminal =
                terminal_open(net_loop(s->net),
                              (struct edit_owner){s, is_complete,
                                                  s->format.color ? highlight : NULL, candidates});
    }
    if (s->terminal != NULL)
        history_load(s);
    if (in.tty) {
        shell_show_host(s);
        shell_show_version(s);
        shell_print(s, "Use HELP for help.\n");
    }
    if (settings->execute != NULL) {
        /* All of it at once, as cqlsh does. */
        run_statements(s, splitter_feed_all(&in.splitter, bytes_str(settings->execute)));
        splitter_free(&in.splitter);
    } else {
        run_input(s);
    }
    history_save(s);
    shell_end_capture(s);
    return !in.tty && s->error_seen ? 2 : 0;
}

static void end(struct shell *s)
{
    terminal_close(s->terminal);
    splitter_free(&s->typed);
    connect_drop(s);
    net_free(s->net);
    names_free(&s->names);
    struct buf *bufs[] = {&s->username, &s->password,   &s->release,      &s->cql,
                          &s->cluster,  &s->datacenter, &s->capture_name, &s->session.keyspace};
    for (size_t i = 0; i < sizeof(bufs) / sizeof(bufs[0]); i++)
        buf_free(bufs[i]);
    arena_free(&s->arena);
}

static int run(const struct settings *settings, struct arena *a)
{
    struct bytes script = BYTES_NULL;
    if (settings->file != NULL && !file_read(settings->file, a, &script)) {
        int error = errno;
        struct bytes name = quote_as_python(bytes_str(settings->file), a);
        fprintf(stderr, "Can't open %.*s: [Errno %d] %s: %.*s\n", BYTES_FMT(name), error,
                strerror(error), BYTES_FMT(name));
        return 1;
    }
    if (!set_zone(settings))
        return 1;
    terminal_signals(!settings->tty);
    struct shell s = {.settings = settings,
                      .net = net_new(NULL),
                      .session = {.consistency = settings->consistency,
                                  .serial_consistency = settings->serial_consistency,
                                  .page_size = PAGE_SIZE_DEFAULT,
                                  .paging = true,
                                  .pager = settings->pager != NULL && *settings->pager != 0 &&
                                           !settings->no_file_io,
                                  .output = settings->output},
                      .history_shown = HISTORY_SHOWN_DEFAULT};
    arena_init(&s.arena, 0);
    arena_init(&s.names.arena, 0);
    set_format(&s);
    int status = start(&s, script);
    end(&s);
    return status;
}

int shell_main(int argc, char **argv)
{
    struct arguments arguments;
    struct buf text = {0};
    int status = 0;
    if (!arguments_parse(argc - 1, (const char *const *)argv + 1, &arguments, &text)) {
        struct buf usage = {0};
        arguments_usage(&usage);
        fprintf(stderr, "%.*scqlsh: error: %.*s\n", BYTES_FMT(buf_bytes(&usage)),
                BYTES_FMT(buf_bytes(&text)));
        buf_free(&usage);
        status = 2;
    } else if (arguments.help) {
        arguments_help(&text);
        fwrite(text.p, 1, text.n, stdout);
    } else if (arguments.show_version != NULL) {
        puts("cqlsh " SHELL_VERSION);
    } else {
        struct arena a;
        arena_init(&a, 0);
        struct settings settings;
        if (settings_load(&arguments, &a, &settings, &status) == OK)
            status = run(&settings, &a);
        arena_free(&a);
    }
    buf_free(&text);
    return output_end("cqlsh", status, 0);
}
