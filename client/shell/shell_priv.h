/* What the files of the shell share.
 *
 * An input (the terminal, standard input, -e, a file) is cut into statements (split.h). A statement
 * is a command of the shell (commands.c, describe.c, help.c, copy.c) or goes to the server
 * (query.c) over the one connection (connect.c), which is made anew when it was lost. Everything
 * happens on one thread, one statement at a time; the arena is reset between inputs. */
#ifndef CLIENT_SHELL_SHELL_PRIV_H
#define CLIENT_SHELL_SHELL_PRIV_H

#include "client/format/format.h"
#include "client/io/net.h"
#include "client/shell/command.h"
#include "client/shell/names.h"
#include "client/shell/settings.h"
#include "client/shell/terminal.h"

#include <stdio.h>

#define SHELL_VERSION "6.2.2" /* of the cqlsh that this one is like; tools look at it */
enum { PAGE_SIZE_DEFAULT = 100, HISTORY_SHOWN_DEFAULT = 50 };

/* Where statements come from; SOURCE puts one on top of another. */
struct input {
    struct input *below;
    const char *name;  /* in front of errors */
    struct bytes text; /* what is left of a file */
    bool is_stdin;     /* lines come from standard input instead */
    bool tty;          /* prompts, no line numbers in errors */
    size_t line;       /* of the next line, from 1 */
    struct splitter splitter;
    bool stop;
};

/* What SOURCE puts back when its file is done. */
struct session {
    struct buf keyspace; /* has_keyspace: the current one */
    bool has_keyspace;
    uint16_t consistency, serial_consistency;
    uint32_t page_size;
    bool paging, tracing, report, expand, timing, pager;
    enum output output;
};

struct shell {
    const struct settings *settings;
    struct arena arena;
    struct net *net;
    struct net_connection *connection; /* NULL: not connected */
    struct net_options net_options;
    struct buf username, password; /* of the login; empty: none */
    struct buf release, cql, cluster, datacenter;
    struct session session;
    struct input *input;
    struct terminal *terminal; /* NULL when standard input is no terminal */
    struct splitter typed;     /* what is under edit there, as far as it was looked at */
    struct names names;
    struct format_options format;

    FILE *pager;   /* takes the result that is being shown; NULL: none does */
    FILE *capture; /* NULL: results go to standard output */
    struct buf capture_name;
    int capture_error; /* errno of what it could not take */
    bool error_seen;   /* in a script: since its start; else in the present line */
    bool interrupted;  /* ctrl-C ended the statement: the rest of the input line is dropped */
    unsigned history_shown;
};

/* --- output (shell.c) --- */

/* To the results: standard output, the pager, or the file that CAPTURE names. */
void shell_put(struct shell *s, struct bytes text);
/* The same for text that holds users' data unescaped, such as CSV or a CREATE statement. Files and
 * pipes get it as it is; a terminal gets its control characters as escapes. */
void shell_put_data(struct shell *s, struct bytes text);
/* What is told beside a result: where that goes, but to standard error unless OUTPUT is TABLE. */
void shell_put_aside(struct shell *s, struct bytes text);
/* To standard output, whatever CAPTURE says. */
void shell_print(struct shell *s, const char *format, ...) __attribute__((format(printf, 2, 3)));
void shell_print_bytes(struct bytes text);
/* Ends CAPTURE, if there is one. */
void shell_end_capture(struct shell *s);
/* An error: "file:line:text" in a script, in red where there is color. The exit status will be
 * 2. */
void shell_error(struct shell *s, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* On a terminal, prints the keyword or name that a failed statement has probably misspelled.
 * `error` is the server's answer, or NULL if the shell itself could not parse the statement. */
void shell_suggest(struct shell *s, struct bytes statement, const struct response *error);
/* Runs a script on top of the present input. */
void shell_source(struct shell *s, const char *name, struct bytes text);
/* Color of results now: not while they go to a file. */
struct format_options shell_format(const struct shell *s);
/* A line of the present input for COPY FROM STDIN, without its line feed; false at its end. */
bool shell_read_line(struct shell *s, struct buf *line);
static inline struct bytes shell_keyspace(const struct shell *s)
{
    return s->session.has_keyspace ? buf_bytes(&s->session.keyspace) : BYTES_NULL;
}
void shell_set_keyspace(struct shell *s, struct bytes keyspace);
static inline void buf_set(struct buf *b, struct bytes v)
{
    b->n = 0;
    buf_put_bytes(b, v);
}

/* --- pager.c --- */

/* Sets s->pager if PAGER is on, and the result that begins so is too large for the screen. */
void pager_begin(struct shell *s, struct bytes first_page, bool more);
/* Waits until the user has left the pager, if there is one. */
void pager_end(struct shell *s);

/* --- connection (connect.c) --- */

/* Connects as the settings say and asks the server for its version. The message is what comes after
 * "Connection error: ". */
err_t connect_start(struct shell *s, struct fail *fail) MUST_USE;
/* Makes sure that there is a connection; prints the error when there is none. */
bool connect_ensure(struct shell *s);
void connect_drop(struct shell *s);
/* LOGIN: a new connection takes the place of the old one when it can be made. */
void connect_login(struct shell *s, struct bytes username, struct bytes password);
/* Asks for a password without showing it. False: none was given. */
bool connect_ask_password(struct shell *s, struct buf *out);
err_t connect_read_versions(struct shell *s, struct fail *fail) MUST_USE;
/* "127.0.0.1:9042 datacenter1", as the driver names a host. */
struct bytes connect_host(const struct shell *s, struct arena *a);

/* --- statements (query.c) --- */

/* Sends a statement as the user's and prints what comes back. */
void query_run(struct shell *s, struct bytes text, bool traced);
/* One page for the shell itself; params may be NULL (LOCAL_ONE). What cannot be had is printed as
 * an error when loud. */
bool query_page(struct shell *s, struct bytes text, const struct query_params *params, bool loud,
                double timeout_s, struct response *out);
/* Every row of a query of the shell's own, page by page. row() gets the columns of the response. */
typedef void query_row_fn(void *context, const struct response *r, const struct bytes *values);
bool query_rows(struct shell *s, struct bytes text, bool loud, query_row_fn *row, void *context);
/* The value of a column, null when there is none of that name. */
struct bytes query_value(const struct response *r, const struct bytes *values,
                         const char *name) PURE;
/* Prints the failure of a request that has no answer. */
void query_print_failure(struct shell *s, err_t err, const struct fail *fail);
/* 'x', quotes doubled. */
struct bytes query_quote(struct arena *a, struct bytes text);

/* --- commands --- */

void command_run(struct shell *s, const struct statement *st,
                 const struct command *c);                    /* commands.c */
void describe_run(struct shell *s, const struct command *c);  /* describe.c */
void replicas_show(struct shell *s, const struct command *c); /* replicas.c */
void follow_run(struct shell *s, const struct command *c);    /* follow.c */
void help_topics(struct shell *s, const struct splitter *t, const struct command *c); /* help.c */
void help_unicode(void);
void shell_copy(struct shell *s, struct bytes text); /* commands.c */
void shell_show_host(struct shell *s);
void shell_show_version(struct shell *s);
/* The trace of a request (trace.c). partial: do not wait for its end. Prints an error when there is
 * none. */
void trace_show(struct shell *s, struct bytes id, bool partial);
void trace_after_statement(struct shell *s, const struct bytes *ids, size_t count);
/* Names in columns as Python's cmd.columnize lays them out (describe.c). */
void columnize(const struct bytes *names, size_t count, size_t width, struct buf *out);

#endif
