/* The values of the options in options.def, and the checks across them: see options.h. */
#include "tools/stress/options.h"

#include "client/options/options.h"
#include "cql/wire/envelope.h"

#include <stddef.h>
#include <stdlib.h>

enum {
    FLAG = OPTION_FLAG,
    COUNT = OPTION_OWN,
    DURATION,
    SPAN,
    SPLIT,
    DISTRIBUTION,
    CHOICE,
    TEXT,
    CONSISTENCY,
    PIDS
};

static const struct option_row options[] = {
#define SECTION(title) {.help = title},
#define X(field, letter, kind, least, most, fallback, what, help)                \
    {#field,   letter, kind, what, help, offsetof(struct stress_options, field), \
     fallback, least,  most, NULL},
#include "tools/stress/options.def"
};
enum { HELP_COLUMN = 40 };

static const struct {
    const char *name, *help;
} commands[STRESS_COMMANDS] = {
    [STRESS_WRITE] = {"write", "write rows, after creating the keyspace and table"},
    [STRESS_OVERWRITE] = {"overwrite", "overwrite existing rows with new values"},
    [STRESS_READ] = {"read", "read one row"},
    [STRESS_MIXED] = {"mixed", "read and overwrite rows in the proportion given by --ratio"},
    [STRESS_SLICE] =
        {"slice", "read --slice-rows rows of a partition (--rows is the size of the partition)"},
    [STRESS_SCAN] = {"scan",
                     "page through the whole table by token ranges, or through one partition"},
    [STRESS_COUNT] = {"count", "run SELECT COUNT(*)"},
    [STRESS_LWT] = {"lwt", "overwrite existing rows with lightweight transactions (IF EXISTS)"},
    [STRESS_COUNTER_WRITE] = {"counter_write",
                              "increment each counter of a row, after creating the table"},
    [STRESS_COUNTER_READ] = {"counter_read", "read one row of counters"},
    [STRESS_SETUP] = {"setup", "create the keyspace and table"},
    [STRESS_DROP] = {"drop", "drop the keyspace"},
    [STRESS_REPLAY] = {"replay",
                       "replay the full query logs (files or directories) that follow this word"},
};

const char *stress_command_name(enum stress_command c)
{
    return commands[c].name;
}

/* --- Values ----------------------------------------------------------------------------------- */

/* Decimal digits, then perhaps k, M or G. */
static bool parse_count(struct bytes text, uint64_t *out)
{
    static const struct {
        char letter;
        uint64_t factor;
    } factors[] = {{'k', 1000}, {'K', 1000}, {'m', 1000000}, {'M', 1000000}, {'G', 1000000000}};
    uint64_t value = 0, factor = 1;
    for (size_t i = 0; text.n > 0 && i < 5; i++)
        if (text.p[text.n - 1] == (uint8_t)factors[i].letter) {
            factor = factors[i].factor;
            text.n--;
            break;
        }
    if (text.n == 0)
        return false;
    for (size_t i = 0; i < text.n; i++) {
        if (text.p[i] < '0' || text.p[i] > '9' ||
            __builtin_mul_overflow(value, (uint64_t)10, &value) ||
            __builtin_add_overflow(value, (uint64_t)(text.p[i] - '0'), &value))
            return false;
    }
    return !__builtin_mul_overflow(value, factor, out);
}

static bool parse_duration(const char *text, int64_t *ns_out)
{
    static const struct {
        const char *unit;
        double ns;
    } units[] = {{"us", 1e3}, {"ms", 1e6}, {"s", 1e9}, {"m", 60e9}, {"h", 3600e9}, {"", 1e9}};
    if (!(*text >= '0' && *text <= '9'))
        return false;
    char *end;
    double value = strtod(text, &end);
    for (size_t i = 0; i < sizeof units / sizeof *units; i++)
        if (strcmp(end, units[i].unit) == 0 && value * units[i].ns < 9e18) {
            *ns_out = (int64_t)(value * units[i].ns);
            return true;
        }
    return false;
}

/* Cut at sep; false when it is not there. */
static bool cut(struct bytes text, const char *sep, struct bytes *a, struct bytes *b)
{
    const uint8_t *at = memmem(text.p, text.n, sep, strlen(sep));
    if (!at)
        return false;
    *a = bytes_of(text.p, (size_t)(at - text.p));
    *b = bytes_skip(text, a->n + strlen(sep));
    return true;
}

static err_t parse_span(const struct option_row *o, struct bytes text, struct stress_span *out,
                        struct fail *fail)
{
    struct bytes a, b;
    bool keys = strcmp(o->name, "keys") == 0, fine;
    if (cut(text, "..", &a, &b))
        fine = parse_count(a, &out->first) && parse_count(b, &out->last);
    else if (keys) {
        out->first = 0;
        fine = parse_count(text, &out->last) && out->last-- > 0;
    } else {
        fine = parse_count(text, &out->first);
        out->last = out->first;
    }
    if (!fine || out->first > out->last || out->last > o->most)
        return fail_set(fail, ERR_CONFIG, "\"%.*s\" is no range A..B up to %llu", BYTES_FMT(text),
                        (unsigned long long)o->most);
    return OK;
}

static err_t parse_choice(const struct option_row *o, struct bytes text, int *out,
                          struct fail *fail)
{
    struct bytes rest = bytes_str(o->value), word, next;
    for (int i = 0; rest.n; i++) {
        if (!cut(rest, "|", &word, &next)) {
            word = rest;
            next = BYTES_NULL;
        }
        if (bytes_equal_nocase(word, text)) {
            *out = i;
            return OK;
        }
        rest = next;
    }
    return fail_set(fail, ERR_CONFIG, "\"%.*s\" is not one of %s", BYTES_FMT(text), o->value);
}

static err_t parse_pids(struct bytes text, struct stress_pids *out, struct fail *fail)
{
    out->count = 0;
    for (bool more = true; more;) {
        struct bytes one = text, rest = BYTES_NULL;
        more = cut(text, ",", &one, &rest);
        uint64_t pid;
        if (!parse_count(one, &pid) || pid == 0 || pid > INT32_MAX)
            return fail_set(fail, ERR_CONFIG, "\"%.*s\" is no process id", BYTES_FMT(one));
        if (out->count == STRESS_PIDS_MAX)
            return fail_set(fail, ERR_CONFIG, "more than %d processes", STRESS_PIDS_MAX);
        out->pids[out->count++] = (int32_t)pid;
        text = rest;
    }
    return OK;
}

static err_t parse_value(struct options_parser *p, void *field)
{
    const struct option_row *o = p->option;
    const char *given = p->value;
    struct fail *fail = p->fail;
    struct bytes text = bytes_str(given), a, b;
    switch (o->kind) {
    case COUNT: {
        uint64_t v;
        if (!parse_count(text, &v) || v < o->least || v > o->most)
            return fail_set(fail, ERR_CONFIG, "\"%s\" is not a whole number from %llu to %llu",
                            given, (unsigned long long)o->least, (unsigned long long)o->most);
        *(uint64_t *)field = v;
        return OK;
    }
    case DURATION: {
        int64_t ns;
        if (!parse_duration(given, &ns) || ns < (int64_t)o->least * 1000000 ||
            ns > (int64_t)o->most * 1000000)
            return fail_set(fail, ERR_CONFIG,
                            "\"%s\" is no time such as 500ms, 10s, 2m from %llu ms to %llu ms",
                            given, (unsigned long long)o->least, (unsigned long long)o->most);
        *(int64_t *)field = ns;
        return OK;
    }
    case SPAN: return parse_span(o, text, field, fail);
    case SPLIT: {
        struct stress_split *s = field;
        if (!cut(text, ":", &a, &b) || !parse_count(a, &s->reads) || !parse_count(b, &s->writes) ||
            s->reads > 1000000 || s->writes > 1000000 || s->reads + s->writes == 0)
            return fail_set(fail, ERR_CONFIG, "\"%s\" is no ratio such as 3:1", given);
        return OK;
    }
    case DISTRIBUTION: return distribution_parse(text, field, fail);
    case CHOICE: return parse_choice(o, text, field, fail);
    case TEXT:
        if (!*given)
            return fail_set(fail, ERR_CONFIG, "an empty text");
        *(const char **)field = given;
        return OK;
    case CONSISTENCY:
        return consistency_parse(text, field)
                   ? OK
                   : fail_set(fail, ERR_CONFIG, "\"%s\" is no consistency level", given);
    default: return parse_pids(text, field, fail);
    }
}

/* --- The whole -------------------------------------------------------------------------------- */

static const struct options_syntax syntax = {
    .rows = options,
    .rows_count = sizeof options / sizeof *options,
    .take = parse_value,
    .unknown = "$A is no option; --help lists them",
    .takes_none = "$N: takes no value",
    .missing = "$N: a value is missing",
    .wrong = "$N: $T",
};

/* "host[:port]" or "[v6]:port". */
static err_t parse_host(struct bytes text, struct arena *a, const struct stress_options *o,
                        struct stress_host *out, struct fail *fail)
{
    struct bytes name = text, port = BYTES_NULL, rest;
    uint64_t number = o->port;
    bool fine = true;
    if (text.n && text.p[0] == '[') {
        fine = cut(bytes_skip(text, 1), "]", &name, &rest) && (rest.n == 0 || rest.p[0] == ':');
        if (fine && rest.n)
            port = bytes_skip(rest, 1);
    } else {
        const uint8_t *first = memchr(text.p, ':', text.n), *last = memrchr(text.p, ':', text.n);
        if (first && first == last) { /* several: an IPv6 address without port */
            name.n = (size_t)(first - text.p);
            port = bytes_skip(text, name.n + 1);
        }
    }
    if (!bytes_is_null(port))
        fine = fine && parse_count(port, &number) && number >= 1 && number <= 65535;
    if (!fine || name.n == 0)
        return fail_set(fail, ERR_CONFIG, "--host: \"%.*s\" is no HOST[:PORT]", BYTES_FMT(text));
    *out = (struct stress_host){arena_cstr(a, name), (uint16_t)number};
    return OK;
}

static err_t parse_hosts(struct stress_options *o, struct arena *a, struct fail *fail)
{
    struct bytes rest = bytes_str(o->host), one, next;
    uint32_t commas = 0;
    for (const char *p = o->host; *p; p++)
        commas += *p == ',';
    o->hosts = arena_array(a, struct stress_host, commas + 1);
    for (bool more = true; more; rest = next) {
        one = rest;
        next = BYTES_NULL;
        more = cut(rest, ",", &one, &next);
        TRY(parse_host(one, a, o, &o->hosts[o->hosts_count++], fail));
    }
    return OK;
}

/* Names go into statements as they are given: unquoted, so that they mean what a user would
 * type. */
static err_t check_name(const char *option, const char *name, struct fail *fail)
{
    size_t n = strlen(name), good = strspn(name, "abcdefghijklmnopqrstuvwxyz"
                                                 "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_");
    if (good != n || n > 48 || strchr("0123456789_", name[0]))
        return fail_set(fail, ERR_CONFIG,
                        "--%s: \"%s\" is no plain name of letters, digits and _ (48 at most)",
                        option, name);
    return OK;
}

static err_t check(struct stress_options *o, bool distribution_given, struct arena *a,
                   struct fail *fail)
{
    TRY(check_name("keyspace", o->keyspace, fail));
    TRY(check_name("table", o->table, fail));
    TRY(parse_hosts(o, a, fail));
    if (o->threads > o->connections)
        return fail_set(fail, ERR_CONFIG,
                        "%llu --threads need as many --connections at least, %llu are given",
                        (unsigned long long)o->threads, (unsigned long long)o->connections);
    if (o->connections * o->hosts_count > 1000000 ||
        o->connections * o->hosts_count * o->in_flight > STRESS_IN_FLIGHT_MAX)
        return fail_set(fail, ERR_CONFIG,
                        "--connections x hosts x --in-flight is more than %d requests",
                        STRESS_IN_FLIGHT_MAX);
    if (o->command == STRESS_SLICE && o->slice_rows > o->rows)
        return fail_set(fail, ERR_CONFIG,
                        "a slice of %llu rows needs partitions with that many rows: set --rows",
                        (unsigned long long)o->slice_rows);
    if (o->command == STRESS_SLICE && o->rows < 2)
        return fail_set(fail, ERR_CONFIG, "a slice needs partitions of several --rows");
    bool walks = o->command == STRESS_SCAN || o->command == STRESS_COUNT;
    if (walks && o->rate)
        return fail_set(fail, ERR_CONFIG, "--rate is not for scan and count");
    if (walks && o->ranges && o->partition != UINT64_MAX)
        return fail_set(fail, ERR_CONFIG, "--ranges cut a table, not a --partition");
    if (!walks && o->partition != UINT64_MAX)
        return fail_set(fail, ERR_CONFIG, "--partition is for scan and count");
    if (o->compression == COMPRESSION_SNAPPY && o->protocol_version == 5)
        return fail_set(
            fail, ERR_CONFIG,
            "protocol version 5 does not support snappy: use lz4, or protocol version 4");
    if (o->password && !o->username)
        return fail_set(fail, ERR_CONFIG, "a --password without --username");
    if (o->ssl_ca && !o->ssl)
        return fail_set(fail, ERR_CONFIG, "--ssl-ca without --ssl");
    uint64_t items = o->keys.last - o->keys.first + 1, rows;
    if (__builtin_mul_overflow(items, o->rows, &rows))
        return fail_set(fail, ERR_CONFIG, "--keys x --rows is too much");
    if (stress_has_counters(o) && strcmp(o->table, "data") == 0)
        o->table = "counters";
    if (!distribution_given) {
        bool in_order = o->command == STRESS_WRITE || walks;
        o->distribution.kind = in_order ? DISTRIBUTION_SEQUENTIAL : DISTRIBUTION_UNIFORM;
    }
    distribution_init(&o->distribution, items, o->seed);
    if (walks && !o->ranges)
        o->ranges = o->command == STRESS_COUNT || o->partition != UINT64_MAX
                        ? 1
                        : o->connections * o->hosts_count * o->in_flight;
    if (o->operations || o->duration || o->command == STRESS_REPLAY)
        return OK;
    if (o->command == STRESS_WRITE)
        o->operations = rows;
    else if (walks)
        o->operations = 1;
    else
        o->duration = 10 * (int64_t)1000000000;
    return OK;
}

static err_t parse_command(const char *arg, struct stress_options *out, bool *given,
                           struct fail *fail)
{
    if (*given)
        return fail_set(fail, ERR_CONFIG, "\"%s\": one command is enough", arg);
    for (int i = 0; i < STRESS_COMMANDS; i++)
        if (strcmp(arg, commands[i].name) == 0) {
            out->command = (enum stress_command)i;
            *given = true;
            return OK;
        }
    return fail_set(fail, ERR_CONFIG, "\"%s\" is not a command; --help lists them", arg);
}

static bool is_listed(const char *name, const char *list, struct arena *a)
{
    return strstr(list, (const char *)arena_printf(a, " %s ", name).p) != NULL;
}

/* A log has its own keyspaces, consistency levels and values, so replay takes only some options. */
static err_t check_replay(struct stress_options *o, const bool *given, struct arena *a,
                          struct fail *fail)
{
    static const char own[] = " pace unordered replay_ddl_statements ";
    static const char shared[] = " operations duration connections in_flight host port username "
                                 "password ssl ssl_ca compression timeout max_errors "
                                 "allow_overloaded interval json ";
    bool replays = o->command == STRESS_REPLAY, has_host = false;
    for (size_t i = 0; i < syntax.rows_count; i++) {
        if (!given[i])
            continue;
        char *name = arena_cstr(a, bytes_str(options[i].name));
        has_host |= strcmp(name, "host") == 0;
        if (is_listed(name, shared, a) || is_listed(name, own, a) == replays)
            continue;
        for (char *c; (c = strchr(name, '_'));)
            *c = '-';
        return fail_set(fail, ERR_CONFIG, "--%s is %s for replay", name, replays ? "not" : "only");
    }
    if (!replays)
        return OK;
    o->protocol_version = STRESS_REPLAY_VERSION;
    /* The default host could be the very node that has recorded the log. */
    return o->logs_count && has_host
               ? OK
               : fail_set(fail, ERR_CONFIG, "replay needs the paths of logs, and --host");
}

err_t stress_options_parse(int args_count, char *const *args, struct arena *a,
                           struct stress_options *out, struct fail *fail)
{
    *out = (struct stress_options){.partition = UINT64_MAX, .distribution.theta = 0.99};
    bool command = false, distribution = false, given[sizeof options / sizeof *options] = {0};
    out->logs = arena_array(a, const char *, (size_t)args_count);
    struct options_parser p =
        options_begin(&syntax, args_count, (const char *const *)args, out, fail);
    out->help = options_mention(&p, "--help help");
    if (out->help)
        return OK;
    while (options_remain(&p)) {
        TRY(options_next(&p));
        if (p.option)
            given[p.option - options] = true;
        else if (out->command == STRESS_REPLAY)
            out->logs[out->logs_count++] = p.arg;
        else
            TRY(parse_command(p.arg, out, &command, fail));
        distribution |= p.option && p.option->kind == DISTRIBUTION;
    }
    if (!command)
        return fail_set(fail, ERR_CONFIG, "a command is missing; --help lists them");
    TRY(check_replay(out, given, a, fail));
    return check(out, distribution, a, fail);
}

void stress_options_help(struct buf *out)
{
    buf_put_str(out, "helenus-stress COMMAND [OPTION]...: a load generator for any CQL server\n\n"
                     "Commands:\n");
    for (int i = 0; i < STRESS_COMMANDS; i++)
        buf_printf(out, "  %-14s %s\n", commands[i].name, commands[i].help);
    options_put_help(out, &syntax, HELP_COLUMN);
    buf_put_str(out,
                "\nExit status: 0 on success, 1 after errors, wrong values or an interruption, 2 "
                "for an invalid\ncommand line, 3 if there is no connection, table or log.\n");
}
