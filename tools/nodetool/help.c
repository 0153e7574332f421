/* Help, laid out as Cassandra's nodetool does: made from commands.def, so that what is printed is
 * what is parsed. */
#include "tools/nodetool/options.h"

#include <stdlib.h>
#include <strings.h>

enum {
    WIDTH = 80,
    /* The synopsis is broken at another width: its first indentation does not count. */
    SYNOPSIS_WIDTH = 88,
    INDENT = 8,
    COMMAND_COLUMN = 36,
    OPTIONS_MAX = 64,
};

static void put_paragraph(struct buf *out, int indent, const char *text)
{
    buf_printf(out, "%*s", indent, "");
    options_put_text(out, text, indent, WIDTH);
    buf_u8(out, '\n');
}

/* --- Options ---------------------------------------------------------------------------------- */

static const char *bare(const struct option_row *o)
{
    return o->name + strspn(o->name, "-");
}

static int by_name(const void *a, const void *b)
{
    const struct option_row *x = *(const struct option_row *const *)a,
                            *y = *(const struct option_row *const *)b;
    size_t n = strcspn(bare(x), " "), m = strcspn(bare(y), " ");
    int order = strncasecmp(bare(x), bare(y), n < m ? n : m);
    if (order == 0)
        order = (n > m) - (n < m);
    return order ? order : (bare(x)[0] < bare(y)[0]) - (bare(x)[0] > bare(y)[0]);
}

/* All options that may be given with c, sorted. */
static uint32_t options_of(const struct nodetool_command *c, bool common,
                           const struct option_row **out)
{
    uint32_t n = 0;
    for (const struct option_row *o = nodetool_common_options; common && o->name; o++)
        out[n++] = o;
    for (uint32_t i = 0; i < c->options_count; i++)
        out[n++] = &c->options[i];
    ensure(n <= OPTIONS_MAX);
    qsort(out, n, sizeof *out, by_name);
    return n;
}

/* "-t <tag>, --tag <tag>" or "-t <tag> | --tag <tag>". */
static void put_names(struct buf *out, const struct option_row *o, const char *between)
{
    for (const char *p = o->name; p;) {
        size_t n = strcspn(p, " ");
        buf_put(out, p, n);
        if (o->value)
            buf_printf(out, " <%s>", o->value);
        p = p[n] ? p + n + 1 : NULL;
        if (p)
            buf_put_str(out, between);
    }
}

/* "[(-t <tag> | --tag <tag>)]": one word as lines are broken. */
static void put_usage(struct buf *out, const struct option_row *o)
{
    bool many = strchr(o->name, ' ') != NULL, needed = o->kind == TAKES_REQUIRED;
    buf_put_str(out, needed ? "" : "[");
    buf_put_str(out, many ? "(" : "");
    put_names(out, o, " | ");
    buf_put_str(out, many ? ")" : "");
    buf_put_str(out, o->kind == TAKES_LIST ? "..." : "");
    buf_put_str(out, needed ? "" : "]");
}

static void put_usages(struct buf *out, const struct option_row **options, uint32_t count)
{
    struct buf one = {0};
    for (uint32_t i = 0; i < count; i++) {
        one.n = 0;
        put_usage(&one, options[i]);
        options_put_word(out, buf_bytes(&one), 2 * INDENT, SYNOPSIS_WIDTH);
    }
    buf_free(&one);
}

void nodetool_help_synopsis(struct buf *out, const struct nodetool_command *c)
{
    const struct option_row *options[OPTIONS_MAX];
    uint32_t n = options_of(c, false, options);
    buf_put_str(out, c->name);
    for (uint32_t i = 0; i < n; i++) {
        buf_u8(out, ' ');
        put_usage(out, options[i]);
    }
    if (*c->words)
        buf_printf(out, " [--] %s", c->words);
}

/* --- What is printed -------------------------------------------------------------------------- */

static void put_synopsis(struct buf *out, const struct nodetool_command *c)
{
    const struct option_row *options[OPTIONS_MAX], *common[OPTIONS_MAX];
    struct nodetool_command none = {0};
    uint32_t n = options_of(c, false, options), m = options_of(&none, true, common);
    buf_printf(out, "\nSYNOPSIS\n%*snodetool", INDENT, "");
    put_usages(out, common, m);
    options_put_text(out, c->name, 2 * INDENT, SYNOPSIS_WIDTH);
    put_usages(out, options, n);
    if (*c->words) {
        options_put_text(out, "[--]", 2 * INDENT, SYNOPSIS_WIDTH);
        options_put_text(out, c->words, 2 * INDENT, SYNOPSIS_WIDTH);
    }
    buf_u8(out, '\n');
}

void nodetool_help_command(struct buf *out, const struct nodetool_command *c)
{
    const struct option_row *options[OPTIONS_MAX];
    buf_printf(out, "NAME\n%*snodetool %s -", INDENT, "", c->name);
    options_put_text(out, c->help, INDENT, WIDTH);
    buf_u8(out, '\n');
    put_synopsis(out, c);
    buf_put_str(out, "\nOPTIONS\n");
    uint32_t n = options_of(c, true, options);
    for (uint32_t i = 0; i < n; i++) {
        buf_printf(out, "%*s", INDENT, "");
        put_names(out, options[i], ", ");
        buf_u8(out, '\n');
        put_paragraph(out, INDENT + 4, options[i]->help);
        buf_u8(out, '\n');
    }
    if (*c->words) {
        buf_printf(out, "%*s--\n", INDENT, "");
        put_paragraph(out, INDENT + 4,
                      "Marks the end of the options; everything after it is an argument");
        buf_u8(out, '\n');
    }
    if (c->how == COMMAND_WORKS)
        return;
    buf_put_str(out, "NOTE\n");
    put_paragraph(out, INDENT,
                  c->how == COMMAND_NEEDLESS  ? "This command has no effect:"
                  : c->how == COMMAND_NOMINAL ? "The value that this command shows has no effect:"
                                              : "This command is not supported:");
    put_paragraph(out, INDENT, c->why);
    buf_u8(out, '\n');
}

void nodetool_help_all(struct buf *out)
{
    buf_put_str(out, "usage: nodetool [(-h <host> | --host <host>)] [(-p <port> | --port <port>)]\n"
                     "        [(-pwf <passwordFilePath> | --password-file <passwordFilePath>)]\n"
                     "        [(-pp | --print-port)] [(-u <username> | --username <username>)]\n"
                     "        [(-pw <password> | --password <password>)] <command> [<args>]\n\n"
                     "The most commonly used nodetool commands are:\n");
    for (uint32_t i = 0, n = nodetool_commands_count(); i < n; i++) {
        const struct nodetool_command *c = nodetool_command_at(i);
        buf_printf(out, "    %-*s%s%s\n", COMMAND_COLUMN, c->name, c->help,
                   c->how == COMMAND_WORKS     ? ""
                   : c->how == COMMAND_MISSING ? " [not supported]"
                                               : " [no effect]");
    }
    buf_put_str(out,
                "\nSee 'nodetool help <command>' for more information on a specific command.\n\n");
}
