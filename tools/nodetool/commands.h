/* The functions of the commands, and what they share: asking the node, refusing, printing. A
 * command asks through n->ask, so that tests answer from recorded JSON. */
#ifndef TOOLS_NODETOOL_COMMANDS_H
#define TOOLS_NODETOOL_COMMANDS_H

#include "tools/nodetool/json.h"
#include "tools/nodetool/options.h"

/* NODETOOL_GET_KEYS is a GET that proves the admin token if this user can read it. */
enum nodetool_method { NODETOOL_GET, NODETOOL_GET_KEYS, NODETOOL_POST };
/* Exit statuses, which are Cassandra's. REFUSED is for a command or node that refuses, FAILED for
 * what goes wrong on the way. */
enum { EXIT_FINE, EXIT_REFUSED, EXIT_FAILED };

struct nodetool {
    const struct nodetool_options *options;
    struct arena *arena;
    struct buf *out; /* what goes to stdout */
    struct buf *err; /* what goes to stderr, in whole lines */
    /* Writes out what out and err hold, so that a long command shows how it gets on. NULL when
     * nobody waits for that. */
    void (*flush)(struct nodetool *n);
    /* Waits. NULL when there is nothing to wait for. */
    void (*pause)(struct nodetool *n, int64_t ms);
    /* NULL, or set by a command: ask() calls it every few seconds while a POST is not answered. */
    void (*meanwhile)(struct nodetool *n);
    void *meanwhile_state;
    /* Set by a command whose work on the node is to stop when nodetool is interrupted. */
    bool stops_if_interrupted;
    /* Returns the wall clock's time. NULL: it is always 0. */
    int64_t (*now_ms)(struct nodetool *n);
    /* Asks the node, and sets *out to its answer, which belongs to the caller. args is an object of
     * strings and arrays of strings, or NULL; a reference to it is taken over. ERR_INVALID when the
     * node refuses, with its words; ERR_UNAVAILABLE when it cannot be reached. */
    err_t (*ask)(struct nodetool *n, enum nodetool_method method, const char *command, json_t *args,
                 json_t **out, struct fail *fail);
    /* Returns the name of the host with that IP address, or NULL when it has none. It may be NULL
     * itself: then no host has a name. */
    const char *(*name_of)(struct nodetool *n, const char *ip);
    void *ctx;           /* belongs to ask */
    int status;          /* the exit status of a command that had an error: see nodetool_ask() */
    bool has_shown_note; /* of the node, which repeats it to a command that polls */
};

/* Runs the command of the options and returns the exit status. */
int nodetool_run(struct nodetool *n);

/* Asks the node as n->ask does, and returns its answer. When something went wrong it tells the
 * user, sets n->status and returns NULL. */
json_t *nodetool_ask(struct nodetool *n, enum nodetool_method method, const char *command,
                     json_t *args);
/* Tells the user what is his to mend, as "nodetool: words" and where to read on. Returns
 * EXIT_REFUSED. */
int nodetool_refuse(struct nodetool *n, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Tells the user what went wrong, as "error: words". Returns EXIT_FAILED. */
int nodetool_error(struct nodetool *n, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Tells the user, on stderr, of something that is no failure. */
void nodetool_note(struct nodetool *n, const char *why);
/* True if that option was given, which is then refused for that reason. */
bool nodetool_without(struct nodetool *n, const char *option, const char *why);
/* Returns the command's word i, or NULL when there are not so many. */
const char *nodetool_word(const struct nodetool *n, uint32_t i);
/* True if that option was given. */
bool nodetool_has(const struct nodetool *n, const char *option);
/* Asks the node to change something, and prints nothing of its answer. Returns the exit status. */
int nodetool_post(struct nodetool *n, const char *command, json_t *args);
/* Prints the "warnings" of an answer, a line each. */
void nodetool_put_warnings(struct nodetool *n, const json_t *answer);

/* Returns {"keyspace", "tables"} of the words "[<keyspace> <tables>...]". In storage.c. */
json_t *nodetool_tables(const struct nodetool *n);
/* True if -j is no number, and was refused. Shards are walked over one after another, which keeps
 * any bound that it sets. In storage.c. */
bool nodetool_refuse_jobs(struct nodetool *n);
/* Waits while ALTER KEYSPACE moves the data of that keyspace, or of any with NULL. If that change
 * is blocked, the command is refused, or only gets a note if it `accepts_old` replicas. Returns the
 * exit status. In topology.c. */
int nodetool_await_replicas(struct nodetool *n, const char *keyspace, bool accepts_old);
/* Runs a repair with {"keyspace", "tables", "options"}, whose reference is taken over, and shows
 * its progress. Returns the exit status. In repair.c. */
int nodetool_repair(struct nodetool *n, json_t *args);
/* Shows the output so far, and sleeps. In waiting.c. */
void nodetool_pause(struct nodetool *n, int ms);
/* A command's wait for members or replicas to change. Zeroed at first. */
struct nodetool_wait {
    int64_t waited_ms;
    struct bytes told; /* the reason that the user was given last */
};
/* Pauses before the command's next poll, and now and then tells the user what the cluster waits
 * for. In waiting.c. */
void nodetool_wait(struct nodetool *n, struct nodetool_wait *w);
/* Returns the answer to a GET, or NULL without a word to the user. In waiting.c. */
json_t *nodetool_ask_quietly(struct nodetool *n, const char *command);
/* Tells the user how far the node's shards are with what they were asked to do. It is meant for
 * n->meanwhile. In waiting.c. */
void nodetool_tell_progress(struct nodetool *n);
/* Has the node recover the metadata log, and prints the outcome. Returns the exit status. In
 * metadata.c. */
int nodetool_recover(struct nodetool *n, bool force);
/* Prints the value of an option of the node between two texts. In nominal.c. */
int nodetool_show_option(struct nodetool *n, const char *before, const char *option,
                         const char *fallback, const char *after);

/* --- Reading answers -------------------------------------------------------------------------- */

/* --- Printing (print.c) ----------------------------------------------------------------------- */

/* Appends a size in Cassandra's way: "0 bytes", "120.19 KiB". */
void print_size(struct buf *out, double bytes);
/* Returns how many characters UTF-8 has. */
size_t print_width(struct bytes text);
/* Returns an address, which the node tells as "ip:port" or "[ip]:port", as the user wants to see
 * it: with the port only if -pp asks for it, and with -r as the host's name where it has one. */
const char *print_address(struct nodetool *n, const char *address);
/* Prints what happened at a time: "[2026-11-23 14:42:03,356] text", in local time as everywhere in
 * nodetool. */
void print_event(struct nodetool *n, int64_t ms, const char *text);
/* Appends a wall second as "2026-11-23T14:42:03Z". */
void print_utc(struct buf *out, int64_t second);
/* These append a value as Cassandra prints it with -F json and -F yaml. */
void print_json(struct buf *out, const json_t *v);
void print_yaml(struct buf *out, const json_t *v);
/* False if -F was not given. Else the value is printed in that format, or a wrong format refused
 * (n->status). */
bool print_formatted(struct nodetool *n, const json_t *v);

/* A table whose columns are as wide as their widest cell, the last one too. */
struct table {
    struct arena *arena;
    struct bytes *cells; /* rows × columns */
    uint32_t columns, count, capacity;
};
struct table table_new(struct arena *a, uint32_t columns);
/* Adds a row. There must be as many cells as the table has columns, and NULL behind them. */
void table_row(struct table *t, const char *first, ...) __attribute__((sentinel));
/* Adds one cell. A row is full when it has as many as the table has columns. */
void table_cell(struct table *t, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Appends all rows, with the separator between columns. */
void table_print(const struct table *t, const char *separator, struct buf *out);
/* Appends the rows from first to end - 1. The widths are those of the whole table. */
void table_print_rows(const struct table *t, uint32_t first, uint32_t end, const char *separator,
                      struct buf *out);

#define COMMAND(name, words, least, most, help)      nodetool_function command_##name;
#define NOMINAL(name, words, least, most, help, why) nodetool_function command_##name;
#include "tools/nodetool/commands.def"

/* Adds the options --allow-reappearing-rows and --allow-unmasked-values to the arguments of a
 * restore or import. A node that does not know them refuses neither risk. In backup.c. */
void nodetool_add_allowed_risks(const struct nodetool *n, json_t *args);

#endif
