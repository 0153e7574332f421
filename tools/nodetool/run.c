/* Runs one command: see commands.h. */
#include "tools/nodetool/commands.h"

#include <stdarg.h>
#include <stdio.h>

__attribute__((format(printf, 3, 0))) static void put_line(struct buf *out, const char *start,
                                                           const char *fmt, va_list args)
{
    char text[4096];
    vsnprintf(text, sizeof text, fmt, args);
    buf_printf(out, "%s%s\n", start, text);
}

int nodetool_refuse(struct nodetool *n, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    put_line(n->err, "nodetool: ", fmt, args);
    va_end(args);
    buf_put_str(n->err, "See 'nodetool help' or 'nodetool help <command>'.\n");
    return n->status = EXIT_REFUSED;
}

int nodetool_error(struct nodetool *n, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    put_line(n->err, "error: ", fmt, args);
    va_end(args);
    return n->status = EXIT_FAILED;
}

/* Prints how the node has understood the arguments, and returns the answer without that note. */
static json_t *take_note(struct nodetool *n, json_t *answer)
{
    const char *note = json_text(answer, "_note");
    if (*note && !n->has_shown_note) {
        nodetool_note(n, note);
        n->has_shown_note = true;
    }
    json_object_del(answer, "_note");
    return answer;
}

json_t *nodetool_ask(struct nodetool *n, enum nodetool_method method, const char *command,
                     json_t *args)
{
    struct fail fail = {.arena = n->arena};
    json_t *out = NULL;
    err_t err = n->ask(n, method, command, args, &out, &fail);
    if (err == OK)
        return take_note(n, out);
    static const char unknown[] = "unknown command";
    if (err == ERR_INVALID && fail.message.n >= sizeof unknown - 1 &&
        memcmp(fail.message.p, unknown, sizeof unknown - 1) == 0) {
        buf_printf(n->err, "nodetool: %s: this node does not support this command\n",
                   n->options->command->name);
        n->status = EXIT_REFUSED;
    } else if (err == ERR_INVALID) {
        nodetool_refuse(n, "%.*s", BYTES_FMT(fail.message));
    } else {
        buf_printf(n->err, "nodetool: %.*s\n", BYTES_FMT(fail.message));
        n->status = EXIT_REFUSED;
    }
    return NULL;
}

int nodetool_post(struct nodetool *n, const char *command, json_t *args)
{
    json_t *answer = nodetool_ask(n, NODETOOL_POST, command, args);
    json_decref(answer);
    return n->status;
}

void nodetool_put_warnings(struct nodetool *n, const json_t *answer)
{
    const json_t *warnings = json_object_get(answer, "warnings");
    for (size_t i = 0; i < json_array_size(warnings); i++)
        if (json_is_string(json_array_get(warnings, i)))
            buf_printf(n->out, "Warning: %s\n", json_string_value(json_array_get(warnings, i)));
}

void nodetool_note(struct nodetool *n, const char *why)
{
    buf_printf(n->err, "nodetool: %s: %s\n", n->options->command->name, why);
}

bool nodetool_without(struct nodetool *n, const char *option, const char *why)
{
    if (!nodetool_has(n, option))
        return false;
    nodetool_refuse(n, "%s of %s: %s", option, n->options->command->name, why);
    return true;
}

const char *nodetool_word(const struct nodetool *n, uint32_t i)
{
    return i < n->options->words_count ? n->options->words[i] : NULL;
}

bool nodetool_has(const struct nodetool *n, const char *option)
{
    return nodetool_option(n->options, option) != NULL;
}

/* help [<command>...]. */
int command_help(struct nodetool *n)
{
    if (n->options->words_count == 0) {
        nodetool_help_all(n->out);
        return EXIT_FINE;
    }
    const struct nodetool_command *c = nodetool_command(nodetool_word(n, 0));
    if (c == NULL) {
        buf_printf(n->out, "Unknown command %s\n", nodetool_word(n, 0));
        return EXIT_FINE;
    }
    nodetool_help_command(n->out, c);
    return EXIT_FINE;
}

int nodetool_run(struct nodetool *n)
{
    const struct nodetool_command *c = n->options->command;
    if (c == NULL) {
        nodetool_help_all(n->out);
        return EXIT_FINE;
    }
    int status = c->function                 ? c->function(n)
                 : c->how == COMMAND_MISSING ? EXIT_REFUSED
                                             : EXIT_FINE;
    if (c->why && (c->function == NULL || status == EXIT_FINE))
        nodetool_note(n, c->why);
    return status;
}
