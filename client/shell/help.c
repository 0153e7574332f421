/* HELP: the shell's commands (help.def), and CQL (help_cql.def). */
#include "client/shell/shell_priv.h"

enum { HELP_WIDTH = 79, USAGE_INDENT = 2, INDENT = 4 };

static const struct topic {
    const char *name, *usage, *text, *example;
} commands[] =
    {
#define X(name, usage, text) {#name, usage, text, NULL},
#include "client/shell/help.def"
#undef X
    },
  statements[] = {
#define X(name, usage, text, example) {#name, usage, text, example},
#include "client/shell/help_cql.def"
#undef X
  };
#define COUNT(a) (sizeof(a) / sizeof((a)[0]))

static void list(void)
{
    struct bytes names[COUNT(statements) > COUNT(commands) ? COUNT(statements) : COUNT(commands)];
    struct buf out = {0};
    buf_put_str(&out, "\nDocumented shell commands:\n===========================\n");
    for (size_t i = 0; i < COUNT(commands); i++)
        names[i] = bytes_str(commands[i].name);
    columnize(names, COUNT(commands), HELP_WIDTH, &out);
    buf_put_str(&out, "\nCQL help topics:\n================\n");
    for (size_t i = 0; i < COUNT(statements); i++)
        names[i] = bytes_str(statements[i].name);
    columnize(names, COUNT(statements), HELP_WIDTH, &out);
    buf_u8(&out, '\n');
    shell_print_bytes(buf_bytes(&out));
    buf_free(&out);
}

static void put_lines(struct buf *out, int indent, const char *lines)
{
    for (const char *p = lines; *p != 0;) {
        int n = (int)strcspn(p, "\n");
        buf_printf(out, "%*s%.*s\n", n ? indent : 0, "", n, p);
        p += n + (p[n] == '\n');
    }
}

static void explain(const struct topic *t)
{
    struct buf out = {0};
    buf_u8(&out, '\n');
    put_lines(&out, USAGE_INDENT, t->usage);
    size_t column = HELP_WIDTH;
    for (const char *p = t->text; *p != 0;) {
        size_t n = strcspn(p, " ");
        if (column + 1 + n > HELP_WIDTH) {
            buf_printf(&out, "\n%*s", INDENT, "");
            column = INDENT;
        } else {
            buf_u8(&out, ' ');
            column++;
        }
        buf_put(&out, p, n);
        column += n;
        p += n + (p[n] == ' ');
    }
    buf_put_str(&out, "\n\n");
    if (t->example) {
        put_lines(&out, USAGE_INDENT, "Example:");
        put_lines(&out, INDENT, t->example);
        buf_u8(&out, '\n');
    }
    shell_print_bytes(buf_bytes(&out));
    buf_free(&out);
}

static const struct topic *find(struct bytes name)
{
    for (size_t i = 0; i < COUNT(commands); i++)
        if (bytes_equal_nocase(name, bytes_str(commands[i].name)))
            return &commands[i];
    for (size_t i = 0; i < COUNT(statements); i++)
        if (bytes_equal_nocase(name, bytes_str(statements[i].name)))
            return statements[i].usage ? &statements[i] : find(bytes_str(statements[i].text));
    return NULL;
}

/* The topic that most words from *at on name together, as CREATE TABLE; they are passed. */
static const struct topic *take_topic(struct shell *s, const struct splitter *t, size_t *at,
                                      size_t end)
{
    const struct topic *found = NULL;
    struct buf name = buf_in(&s->arena);
    const size_t first = (*at)++;
    for (size_t i = first; i < end && i < first + 3; i++) {
        buf_printf(&name, "%s%.*s", i > first ? "_" : "", BYTES_FMT(splitter_token(t, i)));
        if (find(buf_bytes(&name)) != NULL) {
            found = find(buf_bytes(&name));
            *at = i + 1;
        }
    }
    return found;
}

void help_topics(struct shell *s, const struct splitter *t, const struct command *c)
{
    if (c->topics == c->topics_end)
        list();
    for (size_t i = c->topics; i < c->topics_end;) {
        const struct topic *topic = take_topic(s, t, &i, c->topics_end);
        if (topic != NULL)
            explain(topic);
        else
            shell_error(s, "*** No help on %.*s", BYTES_FMT(splitter_token(t, i - 1)));
    }
}

void help_unicode(void)
{
    explain(find(bytes_str("UNICODE")));
}
