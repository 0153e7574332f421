/* See options.h. */
#include "client/options/options.h"

/* Cuts the first word off a list. */
static struct bytes next_word(const char **list)
{
    struct bytes word = bytes_of(*list, strcspn(*list, " "));
    *list += word.n + strspn(*list + word.n, " ");
    return word;
}

bool options_has_word(const char *list, struct bytes word)
{
    while (*list)
        if (bytes_equal(next_word(&list), word))
            return true;
    return false;
}

bool options_mention(const struct options_parser *p, const char *list)
{
    for (const char *const *arg = p->next; arg < p->end; arg++)
        if (options_has_word(list, bytes_str(*arg)))
            return true;
    return false;
}

/* --- Names ------------------------------------------------------------------------------------ */

static void put_name(struct buf *out, const struct option_row *o)
{
    buf_put_str(out, "--");
    for (const char *c = o->name; *c; c++)
        buf_u8(out, *c == '_' ? '-' : (uint8_t)*c);
}

/* The part of an argument that names an option: "--name" of "--name=1", "-n" of "-n1". */
static struct bytes name_in(const struct options_parser *p, const char *arg)
{
    if (strncmp(arg, "--", 2) == 0)
        return bytes_of(arg, strcspn(arg, "="));
    return bytes_of(arg, p->syntax->style == OPTIONS_AIRLINE ? strlen(arg) : strnlen(arg, 2));
}

/* True if name, which has two dashes, is the beginning of the option's name or all of it. */
static bool begins(const struct option_row *o, struct bytes name)
{
    for (size_t i = 2; o->name && i < name.n; i++)
        if (name.p[i] != (o->name[i - 2] == '_' ? '-' : o->name[i - 2]))
            return false;
    return o->name != NULL;
}

static bool is_named(const struct options_parser *p, const struct option_row *o, struct bytes name)
{
    if (p->syntax->style == OPTIONS_AIRLINE)
        return options_has_word(o->name, name);
    if (name.p[1] != '-')
        return name.p[1] == o->letter;
    return begins(o, name) && o->name[name.n - 2] == 0;
}

const struct option_row *options_find(const struct options_parser *p, const char *arg)
{
    struct bytes name = name_in(p, arg);
    size_t own = p->command_rows_count;
    for (size_t i = 0; arg[0] == '-' && arg[1] && i < own + p->syntax->rows_count; i++) {
        const struct option_row *o = i < own ? &p->command_rows[i] : &p->syntax->rows[i - own];
        if (is_named(p, o, name))
            return o;
    }
    return NULL;
}

/* --- Parsing ---------------------------------------------------------------------------------- */

/* Fails with one of the syntax's messages. detail is its $T. */
static err_t refuse(const struct options_parser *p, const char *message, struct bytes detail)
{
    struct buf b = {0};
    for (const char *c = message; *c; c++)
        switch (*c == '$' ? *++c : 0) {
        case 'A': buf_put_str(&b, p->arg); break;
        case 'W': buf_put_bytes(&b, name_in(p, p->arg)); break;
        case 'N': put_name(&b, p->option); break;
        case 'L':
            buf_put(&b, (char[]){'-', p->option->letter, '/'}, p->option->letter ? 3 : 0);
            break;
        case 'V': buf_put_str(&b, p->option->value); break;
        case 'T': buf_put_bytes(&b, detail); break;
        default: buf_u8(&b, (uint8_t)*c);
        }
    err_t err = fail_set(p->fail, ERR_CONFIG, "%.*s", BYTES_FMT(buf_bytes(&b)));
    buf_free(&b);
    return err;
}

static err_t store(struct options_parser *p, const char *value)
{
    void *field = (char *)p->out + p->option->offset;
    p->value = value;
    if (p->option->kind == OPTION_TEXT)
        *(const char **)field = value;
    else if (p->option->kind == OPTION_FLAG)
        *(bool *)field = true;
    else if (p->syntax->take(p, field) != OK)
        return refuse(p, p->syntax->wrong, p->fail ? p->fail->message : BYTES_NULL);
    return OK;
}

struct options_parser options_begin(const struct options_syntax *syntax, int args_count,
                                    const char *const *args, void *out, struct fail *fail)
{
    struct options_parser p = {syntax, args, args + args_count, out, .fail = fail};
    for (p.option = syntax->rows; p.option < syntax->rows + syntax->rows_count; p.option++)
        ensure(p.option->fallback == NULL || store(&p, p.option->fallback) == OK);
    p.option = NULL;
    return p;
}

bool options_remain(struct options_parser *p)
{
    if (p->next < p->end && p->syntax->has_end && !p->is_ended && strcmp(*p->next, "--") == 0) {
        p->is_ended = true;
        p->next++;
    }
    return p->next < p->end;
}

static bool is_option(const struct options_parser *p, const char *arg)
{
    return !p->is_ended && arg[0] == '-' && !(p->syntax->is_word && p->syntax->is_word(arg));
}

/* attached: the value that stands in the option's own argument, or NULL. */
static err_t take_option(struct options_parser *p, const char *attached)
{
    const struct options_syntax *s = p->syntax;
    if (p->option == NULL)
        return refuse(p, s->unknown, BYTES_NULL);
    if (p->option->value == NULL)
        return attached ? refuse(p, s->takes_none, bytes_str(attached)) : store(p, "");
    if (!attached &&
        (p->next == p->end || (s->style == OPTIONS_ARGPARSE && is_option(p, *p->next))))
        return refuse(p, s->missing, BYTES_NULL);
    return store(p, attached ? attached : *p->next++);
}

/* Each letter is an option. The first one that takes a value takes the rest. */
static err_t take_letters(struct options_parser *p)
{
    for (const char *c = p->arg + 1; *c; c++) {
        p->option = options_find(p, (char[]){'-', *c, 0});
        if (p->option && p->option->value)
            return take_option(p, c[1] ? c + 1 + (c[1] == '=') : NULL);
        TRY(take_option(p, NULL));
    }
    return OK;
}

/* Finds the option whose name begins so. Fails if there are several. */
static err_t find_abbreviated(struct options_parser *p, struct bytes name)
{
    struct buf names = {0};
    unsigned matches = 0;
    for (size_t i = 0; i < p->syntax->rows_count; i++)
        if (begins(&p->syntax->rows[i], name)) {
            p->option = &p->syntax->rows[i];
            buf_put_str(&names, matches++ ? ", " : "");
            put_name(&names, p->option);
        }
    err_t err = matches > 1 ? refuse(p, p->syntax->ambiguous, buf_bytes(&names)) : OK;
    buf_free(&names);
    return err;
}

err_t options_next(struct options_parser *p)
{
    p->arg = *p->next++;
    p->option = NULL;
    if (!is_option(p, p->arg))
        return OK;
    bool is_long = p->arg[1] == '-', is_argparse = p->syntax->style == OPTIONS_ARGPARSE;
    if (is_argparse && !is_long)
        return take_letters(p);
    struct bytes name = name_in(p, p->arg);
    p->option = options_find(p, p->arg);
    if (is_argparse && p->option == NULL)
        TRY(find_abbreviated(p, name));
    return take_option(p, p->arg[name.n] ? p->arg + name.n + is_long : NULL);
}

/* --- Help ------------------------------------------------------------------------------------- */

void options_put_help(struct buf *out, const struct options_syntax *syntax, int column)
{
    for (const struct option_row *o = syntax->rows; o < syntax->rows + syntax->rows_count; o++) {
        size_t at = out->n;
        if (o->help && !o->name)
            buf_printf(out, "\n%s:\n", o->help);
        if (!o->help || !o->name)
            continue;
        buf_printf(out, o->letter ? "  -%c, " : "      ", o->letter);
        put_name(out, o);
        if (o->value)
            buf_printf(out, " %s", o->value);
        int gap = column - (int)(out->n - at);
        buf_printf(out, "%*s", gap > 0 ? gap : 1, "");
        if (o->commands)
            buf_printf(out, "%s: ", o->commands);
        buf_printf(out, o->fallback ? "%s [%s]\n" : "%s\n", o->help, o->fallback);
    }
}

void options_put_word(struct buf *out, struct bytes word, int indent, size_t width)
{
    const uint8_t *newline = memrchr(out->p, '\n', out->n);
    size_t column = (size_t)(out->p + out->n - (newline ? newline + 1 : out->p));
    if (out->p[out->n - 1] != ' ') { /* a line's first word stands behind blanks already */
        if (column + 1 + word.n > width)
            buf_printf(out, "\n%*s", indent, "");
        else
            buf_u8(out, ' ');
    }
    buf_put_bytes(out, word);
}

void options_put_text(struct buf *out, const char *text, int indent, size_t width)
{
    while (*text)
        options_put_word(out, next_word(&text), indent, width);
}
