/* COPY as the shell runs it: the statement, its options from the statement and from configuration
 * files, the table's columns, connections. One loop of its own moves all of it; the shell's
 * connection is only asked for the schema. copy_from.c and copy_to.c do the work. */
#include "client/shell/copy_priv.h"
#include "client/shell/files.h"
#include "client/shell/hidden.h"
#include "client/shell/ini.h"
#include "cql/base/utf8.h"

#include <errno.h>
#include <ev.h>
#include <fcntl.h>
#include <signal.h>
#include <stdarg.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

struct mono_us copy_now(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (struct mono_us){(int64_t)t.tv_sec * 1000000 + t.tv_nsec / 1000};
}

__attribute__((format(printf, 3, 0))) static void print(struct copy_job *j, int stream,
                                                        const char *fmt, va_list args)
{
    char *text = NULL;
    struct buf shown = {0};
    int n = vasprintf(&text, fmt, args);
    ensure(n >= 0);
    if (stream != 1) /* it may quote a file or the server */
        utf8_put_lines(&shown, bytes_of(text, (size_t)n));
    j->c->print(j->c->context, stream, stream == 1 ? bytes_of(text, (size_t)n) : buf_bytes(&shown));
    buf_free(&shown);
    free(text);
}

void copy_say(struct copy_job *j, const char *fmt, ...)
{
    va_list args;
    if (j->quiet)
        return;
    va_start(args, fmt);
    print(j, 1, fmt, args);
    va_end(args);
}

void copy_fail(struct copy_job *j, const char *fmt, ...)
{
    va_list args;
    j->failed = true;
    va_start(args, fmt);
    print(j, 2, fmt, args);
    va_end(args);
}

void copy_warn(struct copy_job *j, const char *fmt, ...)
{
    va_list args;
    j->c->print(j->c->context, 3, bytes_str("Warning: "));
    va_start(args, fmt);
    print(j, 3, fmt, args);
    va_end(args);
}

static void append_ratefile(struct copy_job *j)
{
    struct bytes path = j->options.text[COPY_RATEFILE];
    if (path.n == 0)
        return;
    int fd = open(path_expand(path, &j->arena), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0666);
    buf_u8(&j->line, '\n');
    if (fd < 0 || write(fd, j->line.p, j->line.n) != (ssize_t)j->line.n) {
        copy_fail(j, "Can't write to RATEFILE %.*s: %s\n", BYTES_FMT(path), strerror(errno));
        j->options.text[COPY_RATEFILE] = bytes_str("");
    }
    j->line.n--;
    if (fd >= 0)
        close(fd);
}

void copy_progress(struct copy_job *j, bool last)
{
    struct mono_us now = copy_now();
    if (!last && !copy_meter_due(&j->meter, now))
        return;
    if (last)
        copy_meter_update(&j->meter, now);
    j->line.n = 0;
    copy_meter_print(&j->meter, now, &j->line);
    append_ratefile(j);
    if (j->c->tty || last) /* in a file only the end is of use */
        copy_say(j, "%s%.*s%s", j->c->tty ? "\r" : "", BYTES_FMT(buf_bytes(&j->line)),
                 last ? "\n" : "\r");
}

void copy_put_name(struct bytes name, struct buf *out)
{
    identifier_print(name, out);
}

void copy_put_table(const struct copy_job *j, struct buf *out)
{
    copy_put_name(j->keyspace, out);
    buf_u8(out, '.');
    copy_put_name(j->table, out);
}

const struct copy_column *copy_find_column(const struct copy_job *j, struct bytes name)
{
    for (uint32_t i = 0; i < j->columns_count; i++)
        if (bytes_equal(j->columns[i].name, name))
            return &j->columns[i];
    return NULL;
}

void copy_put_error(const struct response *r, struct buf *out)
{
    struct buf text = {0};
    format_error(r, &text);
    const uint8_t *colon = memmem(text.p, text.n, ": ", 2);
    size_t n = colon ? (size_t)(colon - text.p) : 0;
    buf_put(out, text.p, n);
    if (n)
        buf_put_str(out, " - ");
    buf_put(out, text.p + n + (n ? 2 : 0), text.n - n - (n ? 2 : 0));
    buf_free(&text);
}

/* --- connections ------------------------------------------------------------------------------ */

static bool open_link(struct copy_job *j, struct copy_link *l, copy_answer_fn *answer,
                      struct fail *fail)
{
    struct connection_owner owner = {.context = l, .answer = answer};
    *l = (struct copy_link){.job = j};
    return net_connect(j->net, j->c->options, owner, &l->connection, fail) == OK;
}

static void on_tick(struct ev_loop *loop, struct ev_timer *w, int events)
{
    (void)loop;
    (void)w;
    (void)events;
}

bool copy_connect(struct copy_job *j, copy_answer_fn *answer)
{
    struct fail fail = {.arena = &j->arena};
    uint32_t n = (uint32_t)j->options.number[COPY_NUMPROCESSES];
    j->net = net_new(NULL);
    j->tick = arena_new(&j->arena, struct ev_timer);
    ev_timer_init(j->tick, on_tick, 0.05, 0.05);
    ev_timer_start(net_loop(j->net), j->tick);
    for (; j->links_count < n; j->links_count++)
        if (!open_link(j, &j->links[j->links_count], answer, &fail)) {
            /* the server's limit of connections: fewer will do */
            if (j->links_count > 0)
                return true;
            copy_fail(j, "%.*s\n", BYTES_FMT(fail.message));
            return false;
        }
    return true;
}

bool copy_reconnect(struct copy_job *j, copy_answer_fn *answer)
{
    struct fail fail = {.arena = &j->arena};
    bool any = false, missing = false;
    for (uint32_t i = 0; i < j->links_count; i++) {
        struct copy_link *l = &j->links[i];
        if (l->connection && connection_state(net_machine(l->connection)) == CONNECTION_FAILED) {
            net_close(l->connection);
            *l = (struct copy_link){.job = j};
        }
        any |= l->connection != NULL;
        missing |= l->connection == NULL;
    }
    if (!missing || copy_now().us < j->reconnect_at.us)
        return true;
    for (uint32_t i = 0; i < j->links_count; i++)
        if (j->links[i].connection == NULL) {
            if (open_link(j, &j->links[i], answer, &fail)) {
                any = true;
                continue;
            }
            j->reconnects++;
            j->reconnect_at.us = copy_now().us + copy_backoff_us(&j->random, j->reconnects);
            break;
        }
    return any || j->reconnects < (uint32_t)j->options.number[COPY_MAXATTEMPTS];
}

struct copy_link *copy_pick(struct copy_job *j, uint32_t in_flight_max)
{
    struct copy_link *best = NULL;
    for (uint32_t i = 0; i < j->links_count; i++) {
        struct copy_link *l = &j->links[i];
        if (l->connection && l->in_flight < in_flight_max &&
            connection_state(net_machine(l->connection)) == CONNECTION_READY &&
            (best == NULL || l->in_flight < best->in_flight))
            best = l;
    }
    return best;
}

void copy_turn(struct copy_job *j)
{
    ev_run(net_loop(j->net), EVRUN_ONCE);
}

bool copy_prepare(struct copy_job *j, struct bytes text, struct response *out)
{
    struct fail fail = {.arena = &j->arena};
    struct copy_link *l = copy_pick(j, UINT32_MAX);
    if (l == NULL)
        return false;
    if (net_prepare(l->connection, text, j->c->request_timeout_s, &j->arena, out, &fail) != OK) {
        copy_fail(j, "%.*s\n", BYTES_FMT(fail.message));
        return false;
    }
    if (out->opcode == OPCODE_RESULT && out->kind == RESULT_PREPARED)
        return true;
    struct buf message = buf_in(&j->arena);
    format_error(out, &message);
    copy_fail(j, "%.*s\n", BYTES_FMT(buf_bytes(&message)));
    return false;
}

/* --- the table -------------------------------------------------------------------------------- */

static void put_literal(struct bytes text, struct buf *out)
{
    type_to_literal(type_native(TYPE_TEXT), text, out);
}

static bool ask_server(struct copy_job *j, struct buf *text, struct response *out)
{
    struct fail fail = {.arena = &j->arena};
    struct query_params p = query_params_of(0x0001); /* ONE */
    if (net_query(j->c->connection, buf_bytes(text), &p, false, j->c->request_timeout_s,
                  j->c->cancelled, &j->arena, out, &fail) != OK) {
        copy_fail(j, "%.*s\n", BYTES_FMT(fail.message));
        return false;
    }
    return true;
}

/* The columns of the table by one of the two schema tables; those of virtual tables are in the
 * other one. */
static bool load_columns(struct copy_job *j, const char *schema)
{
    struct response r;
    struct buf text = buf_in(&j->arena);
    buf_printf(
        &text,
        "SELECT column_name, kind, position, type FROM %s.columns WHERE keyspace_name = ", schema);
    put_literal(j->keyspace, &text);
    buf_put_str(&text, " AND table_name = ");
    put_literal(j->table, &text);
    if (!ask_server(j, &text, &r))
        return false;
    if (r.opcode != OPCODE_RESULT || r.kind != RESULT_ROWS)
        return true;
    j->columns = arena_array(&j->arena, struct copy_column, r.rows_count + 1);
    struct bytes v[4];
    while (j->columns_count < r.rows_count && r.metadata.columns_count == 4 &&
           row_next(&r.rows, 4, v))
        j->columns[j->columns_count++] =
            (struct copy_column){v[0], v[1], v[3], v[2].n == 4 ? (int32_t)load_be32(v[2].p) : -1};
    return true;
}

/* Those that statements cannot name, of a table WITH COMPACT STORAGE. */
static bool leave_hidden_out(struct copy_job *j)
{
    struct response r;
    struct buf text = buf_in(&j->arena);
    struct bytes flags;
    buf_put_str(&text, "SELECT flags FROM system_schema.tables WHERE keyspace_name = ");
    put_literal(j->keyspace, &text);
    buf_put_str(&text, " AND table_name = ");
    put_literal(j->table, &text);
    if (!ask_server(j, &text, &r))
        return false;
    if (r.opcode != OPCODE_RESULT || r.kind != RESULT_ROWS || r.metadata.columns_count != 1 ||
        !row_next(&r.rows, 1, &flags))
        return true; /* a view, or a virtual table */
    enum hidden hidden = hidden_of_flags(flags);
    uint32_t kept = 0;
    for (uint32_t i = 0; i < j->columns_count; i++)
        if (!hidden_has(hidden, j->columns[i].kind, j->columns[i].type))
            j->columns[kept++] = j->columns[i];
    j->columns_count = kept;
    return true;
}

static int column_rank(const struct copy_column *c)
{
    return bytes_equal_str(c->kind, "partition_key") ? 0
           : bytes_equal_str(c->kind, "clustering")  ? 1
                                                     : 2;
}

/* Partition key, clustering columns, then the others by name. */
static int compare_columns(const void *a, const void *b)
{
    const struct copy_column *x = a, *y = b;
    int rank = column_rank(x) - column_rank(y);
    if (rank)
        return rank;
    if (column_rank(x) < 2)
        return (x->position > y->position) - (x->position < y->position);
    return bytes_compare(x->name, y->name);
}

static bool keyspace_exists(struct copy_job *j, bool *exists)
{
    static const char *const schemas[] = {"system_schema", "system_virtual_schema"};
    *exists = false;
    for (int i = 0; i < 2 && !*exists; i++) {
        struct response r;
        struct buf text = buf_in(&j->arena);
        buf_printf(&text,
                   "SELECT keyspace_name FROM %s.keyspaces WHERE keyspace_name = ", schemas[i]);
        put_literal(j->keyspace, &text);
        if (!ask_server(j, &text, &r))
            return false;
        *exists = r.opcode == OPCODE_RESULT && r.kind == RESULT_ROWS && r.rows_count > 0;
    }
    return true;
}

static bool find_table(struct copy_job *j)
{
    if (!load_columns(j, "system_schema") || !leave_hidden_out(j))
        return false;
    if (j->columns_count == 0 && !load_columns(j, "system_virtual_schema"))
        return false;
    if (j->columns_count == 0) {
        bool exists;
        if (!keyspace_exists(j, &exists))
            return false;
        if (exists)
            copy_fail(j, "Column family %.*s not found\n", BYTES_FMT(j->table));
        else
            copy_fail(j, "Keyspace %s not found.\n",
                      arena_cstr(&j->arena, quote_as_python(j->keyspace, &j->arena)));
        return false;
    }
    qsort(j->columns, j->columns_count, sizeof *j->columns, compare_columns);
    for (uint32_t i = 0; i < j->columns_count; i++)
        j->counter |= bytes_equal_str(j->columns[i].type, "counter");
    return true;
}

static bool choose_columns(struct copy_job *j)
{
    j->names = j->statement.columns;
    j->names_count = j->statement.columns_count;
    if (j->names_count == 0) {
        j->names = arena_array(&j->arena, struct bytes, j->columns_count);
        for (; j->names_count < j->columns_count; j->names_count++)
            j->names[j->names_count] = j->columns[j->names_count].name;
    }
    for (uint32_t i = 0; i < j->names_count; i++)
        if (copy_find_column(j, j->names[i]) == NULL) {
            copy_fail(j, "Invalid column name %.*s\n", BYTES_FMT(j->names[i]));
            return false;
        }
    return true;
}

/* --- options ---------------------------------------------------------------------------------- */

struct settings {
    struct copy_setting items[1024];
    uint32_t count;
};

static void add_setting(struct settings *s, struct bytes name, struct bytes value)
{
    if (s->count < sizeof s->items / sizeof *s->items)
        s->items[s->count++] = (struct copy_setting){name, value};
}

static const char *section_name(struct copy_job *j, int i)
{
    const char *direction = j->statement.from ? "from" : "to";
    struct arena *a = &j->arena;
    switch (i) {
    case 0: return "copy";
    case 1: return arena_cstr(a, arena_printf(a, "copy-%s", direction));
    case 2:
        return arena_cstr(
            a, arena_printf(a, "copy:%.*s.%.*s", BYTES_FMT(j->keyspace), BYTES_FMT(j->table)));
    default:
        return arena_cstr(a, arena_printf(a, "copy-%s:%.*s.%.*s", direction, BYTES_FMT(j->keyspace),
                                          BYTES_FMT(j->table)));
    }
}

static void say_section(struct copy_job *j, const char *from, const char *section,
                        const struct settings *s, uint32_t first)
{
    struct buf text = buf_in(&j->arena);
    if (first == s->count)
        return;
    for (uint32_t i = first; i < s->count; i++)
        buf_printf(&text, "%s'%.*s': '%.*s'", i == first ? "" : ", ", BYTES_FMT(s->items[i].name),
                   BYTES_FMT(s->items[i].value));
    copy_say(j, "Reading options from %s%s: {%.*s}\n", from, section, BYTES_FMT(buf_bytes(&text)));
}

/* cqlshrc, by the names that there are. */
static void settings_of_shell(struct copy_job *j, struct settings *s)
{
    for (int i = 0; i < 4 && j->c->setting; i++) {
        const char *section = section_name(j, i);
        uint32_t first = s->count;
        for (int o = 0; o < COPY_OPTION_COUNT; o++) {
            uint8_t name[64];
            size_t n = strlen(copy_option_name((enum copy_option)o));
            for (size_t k = 0; k <= n; k++) {
                uint8_t c = (uint8_t)copy_option_name((enum copy_option)o)[k];
                name[k] = c >= 'A' && c <= 'Z' ? c | 0x20 : c;
            }
            struct bytes value = j->c->setting(j->c->context, section, (const char *)name);
            if (value.p != NULL && o != COPY_CONFIGFILE)
                add_setting(s, arena_dup(&j->arena, bytes_of(name, n)),
                            arena_dup(&j->arena, value));
        }
        say_section(j, "cqlshrc:", arena_cstr(&j->arena, arena_printf(&j->arena, "[%s]", section)),
                    s, first);
    }
}

static bool settings_of_file(struct copy_job *j, struct bytes path, struct settings *s)
{
    struct fail fail = {.arena = &j->arena};
    struct bytes text;
    struct ini ini = {0};
    const char *name = path_expand(path, &j->arena);
    if (!file_read(name, &j->arena, &text)) {
        copy_fail(j, "Can't read CONFIGFILE %.*s: %s\n", BYTES_FMT(path), strerror(errno));
        return false;
    }
    if (ini_parse(text, &j->arena, &ini, &fail) != OK) {
        copy_fail(j, "CONFIGFILE %.*s: %.*s\n", BYTES_FMT(path), BYTES_FMT(fail.message));
        return false;
    }
    for (int i = 0; i < 4; i++) {
        const char *section = section_name(j, i);
        uint32_t first = s->count;
        for (size_t k = 0; k < ini.count; k++)
            if (ini.entries[k].name.n && bytes_equal_str(ini.entries[k].section, section))
                add_setting(s, ini.entries[k].name, ini.entries[k].value);
        say_section(j, name, arena_cstr(&j->arena, arena_printf(&j->arena, ":[%s]", section)), s,
                    first);
    }
    return true;
}

static bool load_options(struct copy_job *j)
{
    struct settings *s = arena_new(&j->arena, struct settings);
    struct fail fail = {.arena = &j->arena};
    struct bytes file = BYTES_NULL;
    for (uint32_t i = 0; i < j->statement.settings_count; i++)
        if (bytes_equal_str(j->statement.settings[i].name, "configfile"))
            file = j->statement.settings[i].value;
    if (file.n == 0)
        settings_of_shell(j, s);
    else if (!settings_of_file(j, file, s))
        return false;
    uint32_t first = s->count;
    for (uint32_t i = 0; i < j->statement.settings_count; i++)
        add_setting(s, j->statement.settings[i].name, j->statement.settings[i].value);
    if (first)
        say_section(j, "the command line", "", s, first);
    if (copy_options_parse(s->items, s->count, j->statement.from, &j->arena, &j->options, &fail) !=
        OK) {
        copy_fail(j, "%.*s\n", BYTES_FMT(fail.message));
        return false;
    }
    if (!j->options.given[COPY_DATETIMEFORMAT])
        j->options.text[COPY_DATETIMEFORMAT] = j->c->format && j->c->format->timestamp_format.n
                                                   ? j->c->format->timestamp_format
                                                   : bytes_str(COPY_TIME_FORMAT);
    return true;
}

/* --- ctrl-C: wherever the shell itself would end by it, a COPY says first how far it came ----- */

static volatile sig_atomic_t interrupted;

static void on_interrupt(int number)
{
    (void)number;
    interrupted = 1;
}

bool copy_cancelled(const struct copy_job *j)
{
    return interrupted || (j->c->cancelled && *j->c->cancelled);
}

/* --- the whole -------------------------------------------------------------------------------- */

static void run(struct copy_job *j, struct bytes text)
{
    struct fail fail = {.arena = &j->arena};
    if (copy_statement_parse(text, &j->arena, &j->statement, &fail) != OK) {
        copy_fail(j, "%.*s\n", BYTES_FMT(fail.message));
        return;
    }
    j->keyspace = j->statement.keyspace.p ? j->statement.keyspace : j->c->keyspace;
    j->table = j->statement.table;
    j->quiet = !j->statement.from && j->statement.file.p == NULL;
    if (j->keyspace.n == 0) {
        copy_fail(j, "Not in any keyspace.\n");
        return;
    }
    if (!find_table(j) || !load_options(j))
        return;
    struct bytes ratefile = j->options.text[COPY_RATEFILE];
    if (ratefile.n)
        unlink(path_expand(ratefile, &j->arena));
    copy_say(j, "Using %lld connections\n", (long long)j->options.number[COPY_NUMPROCESSES]);
    if (!choose_columns(j))
        return;
    copy_meter_init(&j->meter, copy_now(), j->options.report_frequency_s);
    if (j->statement.from)
        copy_from(j);
    else
        copy_to(j);
}

bool copy_run(const struct copy_context *c, struct bytes text)
{
    struct copy_job *j = xcalloc(1, sizeof *j);
    j->c = c;
    j->started = copy_now();
    arena_init(&j->arena, 0);
    prng_init(&j->random, (uint64_t)j->started.us);
    struct sigaction before, action = {.sa_handler = on_interrupt};
    interrupted = 0;
    sigaction(SIGINT, &action, &before);
    run(j, text);
    sigaction(SIGINT, &before, NULL);
    for (uint32_t i = 0; i < j->links_count; i++)
        net_close(j->links[i].connection);
    if (j->net) {
        ev_timer_stop(net_loop(j->net), j->tick);
        net_free(j->net);
    }
    bool ok = !j->failed;
    buf_free(&j->line);
    arena_free(&j->arena);
    free(j);
    return ok;
}
