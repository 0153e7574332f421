/* The command line: see options.h. As in Cassandra an option may have several names of one or two
 * dashes ("-st", "--start-token"); "--" ends the options. The common ones are taken before and
 * behind the command, and so is what Cassandra's script takes for itself: --ssl, and settings of
 * the Java machine ("-Dcom.sun.jndi.rmiURLParsing=legacy"), of which there is none here. */
#include "tools/nodetool/options.h"

#include "tools/nodetool/commands.h"

#include <stdlib.h>

enum { WORDS = 1000000 };

/* nodetool_command_at() gives each one its options. */
static struct nodetool_command commands[] = {
#define COMMAND(n, w, l, m, h)     {#n, w, l, m, h, COMMAND_WORKS, .function = command_##n},
#define NEEDLESS(n, w, l, m, h, y) {#n, w, l, m, h, COMMAND_NEEDLESS, .why = y},
#define NOMINAL(n, w, l, m, h, y)  {#n, w, l, m, h, COMMAND_NOMINAL, y, .function = command_##n},
#define MISSING(n, w, l, m, h, y)  {#n, w, l, m, h, COMMAND_MISSING, .why = y},
#include "tools/nodetool/commands.def"
};
/* The options of all commands. An empty row stands before those of each, and at the end. */
static const struct option_row options[] = {
#define COMMAND(n, w, l, m, h)     {0},
#define NEEDLESS(n, w, l, m, h, y) {0},
#define NOMINAL(n, w, l, m, h, y)  {0},
#define MISSING(n, w, l, m, h, y)  {0},
#define OPTION(n, t, v, h)         {n, 0, TAKES_##t, v, .help = h},
#include "tools/nodetool/commands.def"
    {0},
};

#define AT(field) .offset = offsetof(struct nodetool_options, field)
const struct option_row nodetool_common_options[] = {
    {"-h --host", 0, OPTION_TEXT, "host", "Host name or address of the node (default: 127.0.0.1)",
     AT(host)},
    {"-p --port", 0, TAKES_PORT, "port", "Port of the admin interface (default: 7199)", AT(port)},
    {"-pp --print-port", 0, OPTION_FLAG, NULL, "Show nodes with their ports", AT(print_port)},
    {"-pw --password", 0, OPTION_TEXT, "password",
     "Password for -u, or the node's admin token, which is then sent to the node. Without this "
     "option, nodetool proves that it can read the token file",
     AT(password)},
    {"-pwf --password-file", 0, OPTION_TEXT, "passwordFilePath",
     "File with a line \"name password\" for -u, or with the admin token", AT(password_file)},
    {"-u --username", 0, OPTION_TEXT, "username",
     "Role to log in as. It needs SELECT on ALL MBEANS to read, and EXECUTE to make changes",
     AT(username)},
    {0},
};

uint32_t nodetool_commands_count(void)
{
    return sizeof commands / sizeof *commands;
}

const struct nodetool_command *nodetool_command_at(uint32_t index)
{
    ensure(index < nodetool_commands_count());
    struct nodetool_command *c = &commands[index];
    c->options = options;
    for (uint32_t passed = 0; passed <= index; c->options++)
        passed += c->options->name == NULL;
    while (c->options[c->options_count].name)
        c->options_count++;
    return c;
}

const struct nodetool_command *nodetool_command(const char *name)
{
    for (uint32_t i = 0; i < nodetool_commands_count(); i++)
        if (strcmp(commands[i].name, name) == 0)
            return nodetool_command_at(i);
    return NULL;
}

/* --- Parsing ---------------------------------------------------------------------------------- */

static err_t take_value(struct options_parser *p, void *field)
{
    struct nodetool_options *out = p->out;
    if (p->option->kind != TAKES_PORT) {
        out->given[out->given_count++] = (struct nodetool_given){p->option, p->value};
        return OK;
    }
    char *end;
    unsigned long port = strtoul(p->value, &end, 10);
    if (*end || end == p->value || port < 1 || port > 65535)
        return fail_set(p->fail, ERR_CONFIG, "port: can not convert \"%s\" to a port", p->value);
    *(uint16_t *)field = (uint16_t)port;
    return OK;
}

/* Such as a token. */
static bool is_negative_number(const char *arg)
{
    return arg[1] >= '0' && arg[1] <= '9';
}

static const struct options_syntax syntax = {
    .rows = nodetool_common_options,
    .rows_count = sizeof nodetool_common_options / sizeof *nodetool_common_options - 1,
    .style = OPTIONS_AIRLINE,
    .has_end = true,
    .is_word = is_negative_number,
    .take = take_value,
    .unknown = "Found unexpected parameters: [$A]",
    .takes_none = "$W takes no value",
    .missing = "Required values for option '$V' not provided",
    .wrong = "$T",
};

static err_t check(const struct nodetool_options *o, struct fail *fail)
{
    const struct nodetool_command *c = o->command;
    if (o->words_count > c->words_most)
        return fail_set(fail, ERR_CONFIG, "Found unexpected parameters: [%s]",
                        o->words[c->words_most]);
    if (o->words_count < c->words_least)
        return fail_set(fail, ERR_CONFIG, "%s requires %s", c->name, c->words);
    for (uint32_t i = 0; i < c->options_count; i++) {
        const struct option_row *x = &c->options[i];
        bool given = false;
        for (uint32_t k = 0; k < o->given_count; k++)
            given = given || o->given[k].option == x;
        if (x->kind == TAKES_REQUIRED && !given)
            return fail_set(fail, ERR_CONFIG, "Required option '%s' is missing", x->value);
    }
    return OK;
}

err_t nodetool_options_parse(int args_count, char *const *args, struct arena *a,
                             struct nodetool_options *out, struct fail *fail)
{
    *out = (struct nodetool_options){.host = "127.0.0.1", .port = 7199};
    const char **words = arena_array(a, const char *, (size_t)args_count + 1);
    out->words = words;
    out->given = arena_array(a, struct nodetool_given, (size_t)args_count + 1);
    struct options_parser p =
        options_begin(&syntax, args_count, (const char *const *)args, out, fail);
    while (options_remain(&p)) {
        if (!p.is_ended && (strncmp(*p.next, "-D", 2) == 0 || strcmp(*p.next, "--ssl") == 0)) {
            out->wants_tls |= strcmp(*p.next++, "--ssl") == 0;
            continue;
        }
        TRY(options_next(&p));
        if (p.option)
            continue;
        if (out->command) {
            words[out->words_count++] = p.arg;
            continue;
        }
        out->command = nodetool_command(p.arg);
        if (out->command == NULL)
            return fail_set(fail, ERR_CONFIG, "Found unexpected parameters: [%s]", p.arg);
        p.command_rows = out->command->options;
        p.command_rows_count = out->command->options_count;
    }
    return out->command ? check(out, fail) : OK;
}

const char *nodetool_option(const struct nodetool_options *o, const char *name)
{
    const char *found = NULL;
    for (uint32_t i = 0; i < o->given_count; i++)
        if (options_has_word(o->given[i].option->name, bytes_str(name)))
            found = o->given[i].value;
    return found;
}
