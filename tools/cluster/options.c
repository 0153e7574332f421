/* The command line: see options.h. Options may stand before and behind the command; behind cqlsh
 * and nodetool everything from the first word that is not an option of ours is theirs. */
#include "tools/cluster/options.h"

#include "client/options/options.h"

#include <stdlib.h>

enum words {
    NONE,
    NODES,
    NODE,
    DCS,
    SOME,
    SHELL,
    REST
}; /* from SHELL on: also for another program */

static const struct command {
    const char *name;
    enum words words;
    const char *help;
} commands[CLUSTER_COMMANDS] = {
#define COMMAND(name, constant, words, help) {name, words, help},
#include "tools/cluster/options.def"
};

enum { OPTION_DC = OPTION_OWN, OPTION_RACKS, OPTION_SETTING, OPTION_BASE, OPTION_SECONDS };

static const struct option_row options[] = {
#define OPTION(name, letter, kind, field, value, of, help)                                       \
    {name,          letter, OPTION_##kind, value, help, offsetof(struct cluster_options, field), \
     .commands = of},
#include "tools/cluster/options.def"
};
enum { OPTIONS_COUNT = sizeof options / sizeof *options, HELP_COLUMN = 27 };

const char *cluster_command_name(enum cluster_command c)
{
    return commands[c].name;
}

/* What is being parsed. */
struct parse {
    struct options_parser parser; /* first, so that take_value() finds the rest */
    struct arena *a;
    bool command_given;
    const struct option_row **given;
    uint32_t given_count;
};

static err_t number(const struct options_parser *p, uint32_t max, uint32_t *out)
{
    char *end;
    unsigned long v = p->value[0] >= '0' && p->value[0] <= '9' ? strtoul(p->value, &end, 10) : 0;
    if (v == 0 || v > max || *end)
        return fail_set(p->fail, ERR_CONFIG, "--%s %s: a number from 1 to %u is expected",
                        p->option->name, p->value, max);
    *out = (uint32_t)v;
    return OK;
}

static err_t take_value(struct options_parser *p, void *field)
{
    struct cluster_options *out = p->out;
    switch (p->option->kind) {
    case OPTION_RACKS: return number(p, PLAN_NODES_MAX, field);
    case OPTION_SECONDS: return number(p, 86400, field);
    case OPTION_SETTING: out->settings[out->settings_count++] = p->value; return OK;
    case OPTION_BASE: out->base_given = true; return plan_parse_base(p->value, field, p->fail);
    }
    if (out->dcs_count == PLAN_DCS_MAX)
        return fail_set(p->fail, ERR_CONFIG, "at most %d datacenters are allowed", PLAN_DCS_MAX);
    return plan_parse_dc(p->value, ((struct parse *)p)->a, &out->dcs[out->dcs_count++], p->fail);
}

static bool is_dash(const char *arg)
{
    return arg[1] == 0;
}

static const struct options_syntax syntax = {
    .rows = options,
    .rows_count = OPTIONS_COUNT,
    .is_word = is_dash,
    .take = take_value,
    .unknown = "$A is not an option; --help lists the options",
    .takes_none = "$N takes no value",
    .missing = "$N: a value is missing ($V)",
    .wrong = "$T",
};

/* Replaces the message about an unknown option, if arg is close to a known one. */
static err_t suggest_option(const char *arg, struct fail *fail)
{
    const char *names[OPTIONS_COUNT];
    for (int i = 0; i < OPTIONS_COUNT; i++)
        names[i] = options[i].name;
    const char *nearest = arg[1] == '-' ? plan_nearest(arg + 2, names, OPTIONS_COUNT) : NULL;
    if (nearest)
        return fail_set(fail, ERR_CONFIG, "%s is not an option; did you mean --%s?", arg, nearest);
    return ERR_CONFIG;
}

static err_t command(const char *word, struct cluster_options *out, struct fail *fail)
{
    const char *names[CLUSTER_COMMANDS];
    for (int i = 0; i < CLUSTER_COMMANDS; i++) {
        names[i] = commands[i].name;
        if (strcmp(word, names[i]) == 0) {
            out->command = (enum cluster_command)i;
            return OK;
        }
    }
    const char *nearest = plan_nearest(word, names, CLUSTER_COMMANDS);
    if (nearest)
        return fail_set(fail, ERR_CONFIG, "\"%s\" is not a command; did you mean %s?", word,
                        nearest);
    return fail_set(fail, ERR_CONFIG, "\"%s\" is not a command; --help lists the commands", word);
}

/* Whether the words from here on are another program's: all that is not an option which every
 * command takes. */
static bool passes_on(const struct parse *p, const struct cluster_options *out)
{
    if (!p->command_given || commands[out->command].words < SHELL)
        return false;
    const struct option_row *o = options_find(&p->parser, *p->parser.next);
    return out->words_count || !o || o->commands;
}

static err_t check(const struct parse *p, const struct cluster_options *o, struct fail *fail)
{
    if (!p->command_given)
        return fail_set(fail, ERR_CONFIG, "a command is missing; --help lists the commands");
    const char *name = commands[o->command].name;
    /* An option that another command takes was mistaken, not meant. */
    for (uint32_t i = 0; i < p->given_count; i++)
        if (p->given[i]->commands && !options_has_word(p->given[i]->commands, bytes_str(name)))
            return fail_set(fail, ERR_CONFIG, "--%s is for %s, not for %s", p->given[i]->name,
                            p->given[i]->commands, name);
    if (o->name && o->directory)
        return fail_set(fail, ERR_CONFIG, "--name and --directory cannot be used together");
    switch (commands[o->command].words) {
    case NONE:
        if (o->words_count)
            return fail_set(fail, ERR_CONFIG, "%s takes no \"%s\"", name, o->words[0]);
        break;
    case NODE:
        if (o->words_count != 1)
            return fail_set(fail, ERR_CONFIG, "%s needs exactly one node: helenus-cluster %s NODE",
                            name, name);
        break;
    case DCS:
    case SOME:
        if (!o->words_count)
            return fail_set(fail, ERR_CONFIG, "%s needs an argument: helenus-cluster %s %s", name,
                            name, commands[o->command].words == DCS ? "us-east:2" : "NODE");
        break;
    case REST:
        if (!o->words_count)
            return fail_set(fail, ERR_CONFIG, "%s needs a node: helenus-cluster %s NODE …", name,
                            name);
        break;
    default: break;
    }
    if (o->name)
        TRY(plan_check_name("cluster", o->name, fail));
    return OK;
}

err_t cluster_options_parse(int args_count, char *const *args, struct arena *a,
                            struct cluster_options *out, struct fail *fail)
{
    *out = (struct cluster_options){
        .racks = 1,
        .timeout_s = 60,
        .dcs = arena_array(a, struct plan_dc, PLAN_DCS_MAX),
        .settings = arena_array(a, const char *, (size_t)args_count + 1),
        .words = arena_array(a, const char *, (size_t)args_count + 1),
    };
    struct parse p = {options_begin(&syntax, args_count, (const char *const *)args, out, fail), a,
                      .given = arena_array(a, const struct option_row *, (size_t)args_count + 1)};
    while (options_remain(&p.parser)) {
        const char *arg = *p.parser.next;
        if (passes_on(&p, out)) {
            out->words[out->words_count++] = *p.parser.next++;
            continue;
        }
        out->help =
            options_has_word(p.command_given ? "--help -h" : "--help -h help", bytes_str(arg));
        if (out->help)
            return OK;
        if (options_next(&p.parser) != OK)
            return p.parser.option ? ERR_CONFIG : suggest_option(arg, fail);
        if (p.parser.option) {
            p.given[p.given_count++] = p.parser.option;
        } else if (p.command_given) {
            out->words[out->words_count++] = arg;
        } else {
            TRY(command(arg, out, fail));
            p.command_given = true;
        }
    }
    return check(&p, out, fail);
}

void cluster_options_help(struct buf *out)
{
    static const char *const words[] = {[NONE] = "",
                                        [NODES] = " [NODE...]",
                                        [NODE] = " NODE",
                                        [SHELL] = " [NODE] [ARG...]",
                                        [DCS] = " NAME:NODES...",
                                        [SOME] = " NODE...",
                                        [REST] = " NODE [ARG...]"};
    buf_put_str(out, "helenus-cluster COMMAND [OPTION]...: runs Helenus clusters on this machine, "
                     "with a separate loopback address for each node\n\n"
                     "  helenus-cluster create --dc us-east:3 --dc eu-west:3\n"
                     "  helenus-cluster kill 127.0.1.2\n\nCommands:\n");
    for (int i = 0; i < CLUSTER_COMMANDS; i++) {
        size_t at = out->n;
        buf_printf(out, "  %s%s", commands[i].name, words[commands[i].words]);
        buf_printf(out, "%*s%s\n", (int)(HELP_COLUMN - (out->n - at)), "", commands[i].help);
    }
    buf_put_str(out, "\nA NODE is an address (127.0.1.2), its last two parts (1.2), or a "
                     "datacenter name for all its nodes.\n\nOptions:\n");
    options_put_help(out, &syntax, HELP_COLUMN);
    buf_put_str(out, "\nExit status: 0 on success, 1 on failure (see standard error), 2 for an "
                     "invalid command line.\n");
}
