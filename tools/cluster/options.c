/* The command line: see options.h. Options may stand before and behind the command; behind cqlsh
 * and nodetool everything from the first word that is not an option of ours is theirs. */
#include "tools/cluster/options.h"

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

static const struct option {
    const char *name;
    char letter;
    const char *value, *commands, *help;
} options[] = {
#define OPTION(name, letter, value, commands, help) {name, letter, value, commands, help},
#include "tools/cluster/options.def"
};
enum { OPTIONS_COUNT = sizeof options / sizeof *options, HELP_COLUMN = 27 };

const char *cluster_command_name(enum cluster_command c)
{
    return commands[c].name;
}

/* What is being parsed. */
struct parse {
    int left;
    char *const *next;
    bool command_given;
    struct arena *a;
    struct cluster_options *out;
    struct fail *fail;
};

static err_t number(const char *option, const char *text, uint32_t max, uint32_t *out,
                    struct fail *fail)
{
    char *end;
    unsigned long v = text[0] >= '0' && text[0] <= '9' ? strtoul(text, &end, 10) : 0;
    if (v == 0 || v > max || *end)
        return fail_set(fail, ERR_CONFIG, "--%s %s: a number from 1 to %u is wanted", option, text,
                        max);
    *out = (uint32_t)v;
    return OK;
}

static err_t take_option(struct parse *p, const struct option *o, const char *value)
{
    struct cluster_options *out = p->out;
    const char *name = o->name;
    if (strcmp(name, "name") == 0)
        out->name = value;
    else if (strcmp(name, "directory") == 0)
        out->directory = value;
    else if (strcmp(name, "helenusd") == 0)
        out->helenusd = value;
    else if (strcmp(name, "no-start") == 0)
        out->no_start = true;
    else if (strcmp(name, "follow") == 0)
        out->follow = true;
    else if (strcmp(name, "racks") == 0)
        return number(name, value, PLAN_NODES_MAX, &out->racks, p->fail);
    else if (strcmp(name, "timeout") == 0)
        return number(name, value, 86400, &out->timeout_s, p->fail);
    else if (strcmp(name, "set") == 0)
        out->settings[out->settings_count++] = value;
    else if (strcmp(name, "dc") == 0) {
        if (out->dcs_count == PLAN_DCS_MAX)
            return fail_set(p->fail, ERR_CONFIG, "more than %d datacenters are too many",
                            PLAN_DCS_MAX);
        return plan_parse_dc(value, p->a, &out->dcs[out->dcs_count++], p->fail);
    } else {
        ensure(strcmp(name, "base") == 0);
        out->base_given = true;
        return plan_parse_base(value, &out->base, p->fail);
    }
    return OK;
}

/* The option that arg names; *value is what stands behind its '=', or directly behind its letter,
 * or NULL. */
static const struct option *find(const char *arg, const char **value)
{
    *value = NULL;
    if (arg[1] != '-') {
        for (int i = 0; i < OPTIONS_COUNT; i++)
            if (options[i].letter && options[i].letter == arg[1]) {
                *value = arg[2] ? arg + 2 : NULL;
                return &options[i];
            }
        return NULL;
    }
    size_t n = strcspn(arg + 2, "=");
    if (arg[2 + n])
        *value = arg + 2 + n + 1;
    for (int i = 0; i < OPTIONS_COUNT; i++)
        if (strlen(options[i].name) == n && strncmp(options[i].name, arg + 2, n) == 0)
            return &options[i];
    return NULL;
}

static err_t unknown_option(const char *arg, struct fail *fail)
{
    const char *names[OPTIONS_COUNT];
    for (int i = 0; i < OPTIONS_COUNT; i++)
        names[i] = options[i].name;
    const char *nearest = arg[1] == '-' ? plan_nearest(arg + 2, names, OPTIONS_COUNT) : NULL;
    if (nearest)
        return fail_set(fail, ERR_CONFIG, "%s is no option; is it --%s that is meant?", arg,
                        nearest);
    return fail_set(fail, ERR_CONFIG, "%s is no option; --help lists them", arg);
}

static err_t option(struct parse *p)
{
    const char *arg = *p->next, *value;
    const struct option *o = find(arg, &value);
    if (!o)
        return unknown_option(arg, p->fail);
    p->next++;
    p->left--;
    if (!o->value && value)
        return fail_set(p->fail, ERR_CONFIG, "--%s takes no value", o->name);
    if (o->value && !value) {
        if (!p->left)
            return fail_set(p->fail, ERR_CONFIG, "--%s: a value is missing (%s)", o->name,
                            o->value);
        value = *p->next++;
        p->left--;
    }
    return take_option(p, o, value);
}

static err_t command(struct parse *p, const char *word)
{
    const char *names[CLUSTER_COMMANDS];
    for (int i = 0; i < CLUSTER_COMMANDS; i++) {
        names[i] = commands[i].name;
        if (strcmp(word, names[i]) == 0) {
            p->out->command = (enum cluster_command)i;
            p->command_given = true;
            return OK;
        }
    }
    const char *nearest = plan_nearest(word, names, CLUSTER_COMMANDS);
    if (nearest)
        return fail_set(p->fail, ERR_CONFIG, "\"%s\" is no command; is it %s that is meant?", word,
                        nearest);
    return fail_set(p->fail, ERR_CONFIG, "\"%s\" is no command; --help lists them", word);
}

/* Whether the words from here on are another program's: all that is not an option which every
 * command takes. */
static bool passes_on(const struct parse *p)
{
    if (!p->command_given || commands[p->out->command].words < SHELL)
        return false;
    const char *value, *arg = *p->next;
    const struct option *o = arg[0] == '-' && arg[1] ? find(arg, &value) : NULL;
    return p->out->words_count || !o || o->commands;
}

static bool has_word(const char *list, const char *word)
{
    size_t n = strlen(word);
    for (const char *p = list; (p = strstr(p, word)); p += n)
        if ((p == list || p[-1] == ' ') && (p[n] == ' ' || !p[n]))
            return true;
    return false;
}

/* An option that another command takes was mistaken, not meant. */
static err_t check_options(int args_count, char *const *args, struct parse *p)
{
    const char *name = commands[p->out->command].name;
    int ours =
        args_count - (commands[p->out->command].words >= SHELL ? (int)p->out->words_count : 0);
    for (int i = 0; i < ours; i++) {
        const char *value;
        const struct option *o = args[i][0] == '-' && args[i][1] ? find(args[i], &value) : NULL;
        if (!o)
            continue;
        if (o->commands && !has_word(o->commands, name))
            return fail_set(p->fail, ERR_CONFIG, "--%s is for %s, not for %s", o->name, o->commands,
                            name);
        if (o->value && !value)
            i++;
    }
    return OK;
}

static err_t check(int args_count, char *const *args, struct parse *p)
{
    struct cluster_options *o = p->out;
    if (!p->command_given)
        return fail_set(p->fail, ERR_CONFIG, "a command is missing; --help lists them");
    const char *name = commands[o->command].name;
    TRY(check_options(args_count, args, p));
    if (o->name && o->directory)
        return fail_set(p->fail, ERR_CONFIG, "--name and --directory: one of the two is enough");
    switch (commands[o->command].words) {
    case NONE:
        if (o->words_count)
            return fail_set(p->fail, ERR_CONFIG, "%s takes no \"%s\"", name, o->words[0]);
        break;
    case NODE:
        if (o->words_count != 1)
            return fail_set(p->fail, ERR_CONFIG, "%s is of one node: helenus-cluster %s NODE", name,
                            name);
        break;
    case DCS:
    case SOME:
        if (!o->words_count)
            return fail_set(p->fail, ERR_CONFIG, "%s what? helenus-cluster %s %s", name, name,
                            commands[o->command].words == DCS ? "us-east:2" : "NODE");
        break;
    case REST:
        if (!o->words_count)
            return fail_set(p->fail, ERR_CONFIG, "%s is of one node: helenus-cluster %s NODE …",
                            name, name);
        break;
    default: break;
    }
    if (o->name)
        TRY(plan_check_name("cluster", o->name, p->fail));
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
    struct parse p = {args_count, args, false, a, out, fail};
    while (p.left) {
        const char *arg = *p.next;
        if (passes_on(&p)) {
            for (; p.left; p.left--)
                out->words[out->words_count++] = *p.next++;
            break;
        }
        if (strcmp(arg, "--help") == 0 || strcmp(arg, "-h") == 0 ||
            (!p.command_given && strcmp(arg, "help") == 0)) {
            out->help = true;
            return OK;
        }
        if (arg[0] == '-' && arg[1]) {
            TRY(option(&p));
            continue;
        }
        p.next++;
        p.left--;
        if (!p.command_given)
            TRY(command(&p, arg));
        else
            out->words[out->words_count++] = arg;
    }
    return check(args_count, args, &p);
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
    buf_put_str(out, "helenus-cluster COMMAND [OPTION]...: Helenus clusters on this machine, each "
                     "node on a loopback address of its own\n\n"
                     "  helenus-cluster create --dc us-east:3 --dc eu-west:3\n"
                     "  helenus-cluster kill 127.0.1.2\n\nCommands:\n");
    for (int i = 0; i < CLUSTER_COMMANDS; i++) {
        size_t at = out->n;
        buf_printf(out, "  %s%s", commands[i].name, words[commands[i].words]);
        buf_printf(out, "%*s%s\n", (int)(HELP_COLUMN - (out->n - at)), "", commands[i].help);
    }
    buf_put_str(out,
                "\nA NODE is an address (127.0.1.2), its end (1.2), or a datacenter: all of its "
                "nodes.\n\nOptions:\n");
    for (int i = 0; i < OPTIONS_COUNT; i++) {
        const struct option *o = &options[i];
        size_t at = out->n;
        if (o->letter)
            buf_printf(out, "  -%c, --%s", o->letter, o->name);
        else
            buf_printf(out, "      --%s", o->name);
        if (o->value)
            buf_printf(out, " %s", o->value);
        size_t n = out->n - at;
        buf_printf(out, "%*s", n < HELP_COLUMN ? (int)(HELP_COLUMN - n) : 1, "");
        if (o->commands)
            buf_printf(out, "%s: ", o->commands);
        buf_printf(out, "%s\n", o->help);
    }
    buf_put_str(out, "\nExit status: 0 done; 1 something failed, said on standard error; 2 the "
                     "command line.\n");
}
