/* COPY TO and COPY FROM: files, standard streams and many connections' worth of requests in flight,
 * around the pure parts of client/copy (CSV, conversion of values, options). */
#ifndef CLIENT_SHELL_COPY_H
#define CLIENT_SHELL_COPY_H

#include "client/format/format.h"
#include "client/io/net.h"

/* What the shell gives to a COPY. */
struct copy_context {
    const struct net_options *options; /* of its connection: COPY opens its own ones with them */
    struct net_connection *connection; /* for schema queries */
    struct bytes keyspace;             /* current one, or null */
    uint16_t consistency, serial_consistency;
    double request_timeout_s;
    const struct format_options *format; /* timestamp format, precisions of cqlshrc */
    /* cqlshrc's sections [copy], [copy-to], [copy-from], [copy:ks.table] …: the value of an option
     * or null. */
    struct bytes (*setting)(void *context, const char *section, const char *name);
    void *context;
    const _Atomic bool *cancelled; /* ctrl-C */
    bool tty;                      /* standard output is a terminal */
    /* Output of the shell: 1 as results, 2 as errors, 3 as warnings. */
    void (*print)(void *context, int stream, struct bytes text);
    /* STDIN: more lines of the shell's input; false at its end ("\." alone or end of file). NULL
     * bytes are not used. */
    bool (*read_line)(void *context, struct buf *line);
};

/* Runs it. False when it failed or rows were lost (the shell's exit code is then 2 in batch mode,
 * as cqlsh's); the messages have been printed. */
bool copy_run(const struct copy_context *c, struct bytes text);

#endif
