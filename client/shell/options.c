/* See options.h. An unknown option is refused (cqlsh takes it for a host name). */
#include "client/shell/options.h"

#include "client/options/options.h"

#include <errno.h>
#include <stdlib.h>

static const struct option_row options[] = {
#define X(field, short_name, long_name, metavar, help) \
    {long_name, short_name, OPTION_TEXT,               \
     metavar,   help,       .offset = offsetof(struct arguments, field)},
#include "client/shell/options.def"
    /* Without a name, as --help has no abbreviations. */
    {.letter = 'h', .kind = OPTION_FLAG, .offset = offsetof(struct arguments, help)},
};
enum { OPTIONS_COUNT = sizeof options / sizeof *options, HELP_COLUMN = 24, HELP_WIDTH = 79 };

bool parse_int(const char *text, long min, long max, long *out)
{
    char *end;
    errno = 0;
    long v = strtol(text, &end, 10);
    if (end == text || *end != 0 || errno != 0 || v < min || v > max)
        return false;
    *out = v;
    return true;
}

static void put_option_help(const struct option_row *o, struct buf *out)
{
    const char *blank = o->value ? " " : "", *value = o->value ? o->value : "";
    size_t at = out->n;
    buf_put_str(out, "  ");
    if (o->letter != 0)
        buf_printf(out, "-%c%s%s, ", o->letter, blank, value);
    buf_printf(out, "--%s%s%s", o->name, blank, value);
    if (out->n - at > HELP_COLUMN - 2)
        buf_printf(out, "\n%*s", HELP_COLUMN, "");
    else
        buf_printf(out, "%*s", (int)(HELP_COLUMN - (out->n - at)), "");
    options_put_text(out, o->help, HELP_COLUMN, HELP_WIDTH);
    buf_u8(out, '\n');
}

void arguments_usage(struct buf *out)
{
    buf_put_str(out, "usage: Usage: cqlsh [options] [host [port]]\n");
}

void arguments_help(struct buf *out)
{
    static const struct option_row help = {"help", 'h', .help = "show this help and exit"};
    arguments_usage(out);
    buf_put_str(out, "\nThe CQL shell of Helenus, for Helenus and Apache Cassandra\n\noptions:\n");
    put_option_help(&help, out);
    for (size_t i = 0; i < OPTIONS_COUNT; i++)
        if (options[i].help != NULL)
            put_option_help(&options[i], out);
    buf_put_str(out, "\nWithout a host it connects to 127.0.0.1, port 9042, or to $CQLSH_HOST and\n"
                     "$CQLSH_PORT.\n");
}

/* argparse takes "-", negative numbers and a text with a blank for values, unless the text starts
 * as an option. */
static bool is_word(const char *s)
{
    for (size_t k = 0; s[1] != 0 && k < OPTIONS_COUNT; k++)
        if (options[k].name != NULL && options[k].letter == s[1])
            return false;
    return memchr(s, ' ', strcspn(s, "=")) != NULL || s[1 + strspn(s + 1, "0123456789.")] == 0;
}

static const struct options_syntax syntax = {
    .rows = options,
    .rows_count = OPTIONS_COUNT,
    .style = OPTIONS_ARGPARSE,
    .has_end = true,
    .is_word = is_word,
    .unknown = "unrecognized arguments: $A",
    .ambiguous = "ambiguous option: $W could match $T",
    .takes_none = "argument $L$N: ignored explicit argument '$T'",
    .missing = "argument $L$N: expected one argument",
};

static err_t take_argument(struct options_parser *p, struct arguments *out)
{
    out->help =
        !p->is_ended && bytes_equal_str(bytes_of(*p->next, strcspn(*p->next, "=")), "--help");
    if (out->help)
        return OK;
    TRY(options_next(p));
    if (p->option == NULL && out->port != NULL)
        return fail_set(p->fail, ERR_CONFIG, "unrecognized arguments: %s", p->arg);
    if (p->option == NULL)
        *(out->host == NULL ? &out->host : &out->port) = p->arg;
    else if (p->option->offset == offsetof(struct arguments, no_color))
        out->color = NULL; /* of --color and --no-color the later one counts */
    else if (out->color != NULL)
        out->no_color = NULL;
    return OK;
}

bool arguments_parse(int argc, const char *const *argv, struct arguments *out, struct buf *error)
{
    struct arena a;
    arena_init(&a, 0);
    struct fail fail = {.arena = &a};
    *out = (struct arguments){0};
    struct options_parser p = options_begin(&syntax, argc, argv, out, &fail);
    err_t err = OK;
    while (err == OK && !out->help && out->show_version == NULL && options_remain(&p))
        err = take_argument(&p, out);
    buf_put_bytes(error, fail.message);
    arena_free(&a);
    return err == OK;
}
