/* What the shell was told: command line over environment over cqlshrc over defaults, and the
 * credentials. */
#ifndef CLIENT_SHELL_SETTINGS_H
#define CLIENT_SHELL_SETTINGS_H

#include "client/shell/ini.h"
#include "client/shell/options.h"
#include "client/shell/rows.h"

struct settings {
    struct ini cqlshrc;
    const char *cqlshrc_path, *history_path;
    const char *host;
    uint16_t port;
    const char *username, *password; /* NULL: none */
    const char *keyspace, *file, *cql_version, *timezone;
    const char *execute; /* its last statement may lack the ";" */
    int protocol_version;
    double connect_timeout_s, request_timeout_s, max_trace_wait_s;
    bool ssl, tls_verify;
    const char *tls_ca_file, *tls_cert_file, *tls_key_file;
    bool color, tty, debug, history_disabled, no_file_io, stop_on_error;
    const char *timestamp_format; /* NULL: the default */
    const char *pager;            /* NULL: cqlshrc names none */
    enum output output;
    int float_precision, double_precision;
    uint16_t consistency, serial_consistency;
};

/* Reads the files that there are; all strings are in a or in the arguments. Warnings go to standard
 * error. Not OK: *exit_status is what the program ends with, after the message was printed. */
err_t settings_load(const struct arguments *arguments, struct arena *a, struct settings *out,
                    int *exit_status) MUST_USE;

#endif
