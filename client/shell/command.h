/* What a statement of the input is to the shell: a command of its own with its arguments, or CQL
 * for the server. Pure. */
#ifndef CLIENT_SHELL_COMMAND_H
#define CLIENT_SHELL_COMMAND_H

#include "client/shell/split.h"

enum command_kind {
    COMMAND_CQL, /* all that is not below, SELECT and USE too */
    COMMAND_IMPROPER,
    COMMAND_DESCRIBE, /* what: the word after it, in lower case */
    COMMAND_CONSISTENCY,
    COMMAND_SERIAL,
    COMMAND_SHOW_VERSION,
    COMMAND_SHOW_HOST,
    COMMAND_SHOW_SESSION,  /* argument: the id */
    COMMAND_SHOW_REPLICAS, /* argument: the token; argument2: keyspace or null */
    COMMAND_SOURCE,        /* argument: the file */
    COMMAND_CAPTURE,       /* argument: the file, or null; or off */
    COMMAND_COPY,
    COMMAND_FOLLOW, /* argument: the table; argument2: keyspace or null; what: LIMIT or null */
    COMMAND_LOGIN,  /* argument: the user; argument2: the password or null */
    COMMAND_DEBUG,
    COMMAND_HELP, /* tokens [topics, topics_end) */
    COMMAND_TRACING,
    COMMAND_REPORT,
    COMMAND_TIMING,
    COMMAND_PAGER,
    COMMAND_OUTPUT, /* argument: the format, or null */
    COMMAND_EXPAND,
    COMMAND_PAGING,
    COMMAND_EXIT,
    COMMAND_CLEAR,
    COMMAND_HISTORY,
    COMMAND_UNICODE,
};
struct command {
    enum command_kind kind;
    struct bytes word; /* as it was typed ("help" for "?") */
    struct bytes text; /* the statement without its end, and with it: */
    struct bytes text_with_end;
    struct bytes what; /* DESCRIBE, FOLLOW */
    struct bytes argument,
        argument2; /* unquoted; null when not given; level, switch, number, file … */
    bool off;      /* CAPTURE OFF */
    size_t topics, topics_end;
};
/* Strings are in a or in the splitter's text. */
void command_parse(const struct splitter *s, const struct statement *st, struct arena *a,
                   struct command *out);

/* The keyspace that a SELECT names in FROM, or null. */
struct bytes command_select_keyspace(const struct splitter *s, const struct statement *st,
                                     struct arena *a);
/* Must this statement stay out of the history? It holds a password: LOGIN with one, PASSWORD =
 * '…', or a CREATE ACCESS KEY with more than its role. */
bool command_is_secret(const struct splitter *s, const struct statement *st);

#endif
