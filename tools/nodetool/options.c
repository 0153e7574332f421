/* The command line: see options.h. As in Cassandra an option may have several names of one or two
 * dashes ("-st", "--start-token"); "--" ends the options. The common ones are taken before and
 * behind the command, and so is what Cassandra's script takes for itself: --ssl, and settings of
 * the Java machine ("-Dcom.sun.jndi.rmiURLParsing=legacy"), of which there is none here. */
#include "tools/nodetool/options.h"

#include "tools/nodetool/commands.h"

#include <stdlib.h>

enum { WORDS = 1000000 };

/* The table as it stands: options follow their command. */
struct item {
    bool is_option;
    struct nodetool_command command;
    struct nodetool_option option;
};
static const struct item items[] = {
#define COMMAND(n, w, l, m, h)         \
    {.command = {.name = #n,           \
                 .words = w,           \
                 .words_least = l,     \
                 .words_most = m,      \
                 .help = h,            \
                 .how = COMMAND_WORKS, \
                 .function = command_##n}},
#define NEEDLESS(n, w, l, m, h, y)        \
    {.command = {.name = #n,              \
                 .words = w,              \
                 .words_least = l,        \
                 .words_most = m,         \
                 .help = h,               \
                 .how = COMMAND_NEEDLESS, \
                 .why = y}},
#define NOMINAL(n, w, l, m, h, y)        \
    {.command = {.name = #n,             \
                 .words = w,             \
                 .words_least = l,       \
                 .words_most = m,        \
                 .help = h,              \
                 .how = COMMAND_NOMINAL, \
                 .why = y,               \
                 .function = command_##n}},
#define MISSING(n, w, l, m, h, y)        \
    {.command = {.name = #n,             \
                 .words = w,             \
                 .words_least = l,       \
                 .words_most = m,        \
                 .help = h,              \
                 .how = COMMAND_MISSING, \
                 .why = y}},
#define OPTION(n, t, v, h) {.is_option = true},
#include "tools/nodetool/commands.def"
};
static const struct nodetool_option options[] = {
#define COMMAND(n, w, l, m, h)     {0},
#define NEEDLESS(n, w, l, m, h, y) {0},
#define NOMINAL(n, w, l, m, h, y)  {0},
#define MISSING(n, w, l, m, h, y)  {0},
#define OPTION(n, t, v, h)         {n, TAKES_##t, v, h},
#include "tools/nodetool/commands.def"
};
enum { ITEMS = sizeof items / sizeof *items, COMMANDS_MAX = 256 };

const struct nodetool_option nodetool_common_options[] = {
    {"-h --host", TAKES_VALUE, "host", "The node's name or address (127.0.0.1)"},
    {"-p --port", TAKES_VALUE, "port", "Port of its admin interface (7199)"},
    {"-pp --print-port", TAKES_FLAG, NULL, "Show nodes with their ports"},
    {"-pw --password", TAKES_VALUE, "password",
     "The password of -u; or the node's admin token, which is sent. Without, nodetool proves that "
     "it "
     "can read the token's file"},
    {"-pwf --password-file", TAKES_VALUE, "passwordFilePath",
     "A file with a line \"name password\" for -u, or with the admin token"},
    {"-u --username", TAKES_VALUE, "username",
     "A role that may do this: SELECT on ALL MBEANS to read, EXECUTE to change"},
    {0},
};

/* Where command i of the table begins. */
static uint32_t item_of(uint32_t command)
{
    uint32_t seen = 0;
    for (uint32_t i = 0; i < ITEMS; i++)
        if (!items[i].is_option && seen++ == command)
            return i;
    return ITEMS;
}

uint32_t nodetool_commands_count(void)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < ITEMS; i++)
        n += !items[i].is_option;
    return n;
}

const struct nodetool_command *nodetool_command_at(uint32_t index)
{
    static struct nodetool_command made[COMMANDS_MAX];
    uint32_t i = item_of(index);
    ensure(i < ITEMS && index < COMMANDS_MAX);
    made[index] = items[i].command;
    made[index].options = &options[i + 1];
    for (uint32_t k = i + 1; k < ITEMS && items[k].is_option; k++)
        made[index].options_count++;
    return &made[index];
}

const struct nodetool_command *nodetool_command(const char *name)
{
    for (uint32_t i = 0, n = nodetool_commands_count(); i < n; i++)
        if (strcmp(items[item_of(i)].command.name, name) == 0)
            return nodetool_command_at(i);
    return NULL;
}

/* --- Parsing ---------------------------------------------------------------------------------- */

static bool has_name(const struct nodetool_option *o, struct bytes name)
{
    for (const char *p = o->names; p;) {
        size_t n = strcspn(p, " ");
        if (bytes_equal(bytes_of(p, n), name))
            return true;
        p = p[n] ? p + n + 1 : NULL;
    }
    return false;
}

static const struct nodetool_option *find(const struct nodetool_command *c, struct bytes name)
{
    for (uint32_t i = 0; c && i < c->options_count; i++)
        if (has_name(&c->options[i], name))
            return &c->options[i];
    for (const struct nodetool_option *o = nodetool_common_options; o->names; o++)
        if (has_name(o, name))
            return o;
    return NULL;
}

static err_t take_common(struct nodetool_options *out, const struct nodetool_option *o,
                         const char *value, struct fail *fail)
{
    switch (o - nodetool_common_options) {
    case 0: out->host = value; return OK;
    case 1: {
        char *end;
        unsigned long port = strtoul(value, &end, 10);
        if (*end || end == value || port < 1 || port > 65535)
            return fail_set(fail, ERR_CONFIG, "port: can not convert \"%s\" to a port", value);
        out->port = (uint16_t)port;
        return OK;
    }
    case 2: out->print_port = true; return OK;
    case 3: out->password = value; return OK;
    case 4: out->password_file = value; return OK;
    default: out->username = value; return OK;
    }
}

static err_t check(const struct nodetool_options *o, struct fail *fail)
{
    const struct nodetool_command *c = o->command;
    if (o->words_count > c->words_most)
        return fail_set(fail, ERR_CONFIG, "Found unexpected parameters: [%s]",
                        o->words[c->words_most]);
    if (o->words_count < c->words_least)
        return fail_set(fail, ERR_CONFIG, "%s requires %s", c->name, c->words);
    for (uint32_t i = 0; i < c->options_count; i++) {
        const struct nodetool_option *x = &c->options[i];
        bool given = false;
        for (uint32_t k = 0; k < o->given_count; k++)
            given = given || o->given[k].option == x;
        if (x->takes == TAKES_REQUIRED && !given)
            return fail_set(fail, ERR_CONFIG, "Required option '%s' is missing", x->value);
    }
    return OK;
}

err_t nodetool_options_parse(int args_count, char *const *args, struct arena *a,
                             struct nodetool_options *out, struct fail *fail)
{
    *out = (struct nodetool_options){.host = "127.0.0.1", .port = 7199};
    const char **words = arena_array(a, const char *, (size_t)args_count + 1);
    struct nodetool_given *given = arena_array(a, struct nodetool_given, (size_t)args_count + 1);
    bool options_end = false;
    out->words = words;
    out->given = given;
    for (int i = 0; i < args_count; i++) {
        const char *arg = args[i], *value = NULL;
        if (!options_end && strcmp(arg, "--") == 0) {
            options_end = true;
            continue;
        }
        if (!options_end && strncmp(arg, "-D", 2) == 0)
            continue;
        if (!options_end && strcmp(arg, "--ssl") == 0) {
            out->wants_tls = true;
            continue;
        }
        size_t n = strlen(arg);
        const char *equals = !options_end && strncmp(arg, "--", 2) == 0 ? strchr(arg, '=') : NULL;
        if (equals) {
            n = (size_t)(equals - arg);
            value = equals + 1;
        }
        const struct nodetool_option *o =
            options_end || arg[0] != '-' ? NULL : find(out->command, bytes_of(arg, n));
        if (o == NULL) {
            /* A negative number (a token) is a word. */
            bool is_option = !options_end && arg[0] == '-' && !(arg[1] >= '0' && arg[1] <= '9');
            if (is_option || (!out->command && !nodetool_command(arg)))
                return fail_set(fail, ERR_CONFIG, "Found unexpected parameters: [%s]", arg);
            if (!out->command)
                out->command = nodetool_command(arg);
            else
                words[out->words_count++] = arg;
            continue;
        }
        if (o->takes == TAKES_FLAG && value)
            return fail_set(fail, ERR_CONFIG, "%.*s takes no value", (int)n, arg);
        if (o->takes != TAKES_FLAG && !value) {
            if (i + 1 == args_count)
                return fail_set(fail, ERR_CONFIG, "Required values for option '%s' not provided",
                                o->value);
            value = args[++i];
        }
        if (o >= nodetool_common_options && o < nodetool_common_options + 6)
            TRY(take_common(out, o, value, fail));
        else
            given[out->given_count++] = (struct nodetool_given){o, value};
    }
    return out->command ? check(out, fail) : OK;
}

const char *nodetool_option(const struct nodetool_options *o, const char *name)
{
    const char *found = NULL;
    for (uint32_t i = 0; i < o->given_count; i++)
        if (has_name(o->given[i].option, bytes_str(name)))
            found = o->given[i].value ? o->given[i].value : "";
    return found;
}
