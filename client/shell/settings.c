/* See settings.h. Which section says what, and which wins, is cqlsh 6.2's. */
#include "client/shell/settings.h"

#include "client/shell/files.h"
#include "cql/data/consistency.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

struct loader {
    const struct arguments *arguments;
    struct arena *a;
    struct settings *s;
    bool failed; /* a message was printed */
    int status;
};

/* As argparse ends: usage, why, status 2. */
static void fail_usage(struct loader *l, const char *format, const char *value)
{
    if (l->failed)
        return;
    fputs("usage: Usage: cqlsh [options] [host [port]]\ncqlsh: error: ", stderr);
    struct buf text = {0};
    while (*format != 0) {
        if (*format == '@')
            buf_put_str(&text, value);
        else
            buf_u8(&text, (uint8_t)*format);
        format++;
    }
    fprintf(stderr, "%.*s\n", BYTES_FMT(buf_bytes(&text)));
    buf_free(&text);
    l->failed = true;
    l->status = 2;
}

static void fail_config(struct loader *l, const char *section, const char *name, const char *why)
{
    if (l->failed)
        return;
    fprintf(stderr, "cqlsh: error: %s: [%s] %s: %s\n", l->s->cqlshrc_path, section, name, why);
    l->failed = true;
    l->status = 1;
}

static const char *cstr(struct loader *l, struct bytes b)
{
    return b.p == NULL ? NULL : arena_cstr(l->a, b);
}

static const char *config(struct loader *l, const char *section, const char *name)
{
    return cstr(l, ini_get(&l->s->cqlshrc, section, name, l->a));
}

static bool config_bool(struct loader *l, const char *section, const char *name, bool otherwise)
{
    const char *v = config(l, section, name);
    bool out = otherwise;
    if (v != NULL && !ini_bool(bytes_str(v), &out))
        fail_config(l, section, name, "not a boolean");
    return out;
}

static long config_int(struct loader *l, const char *section, const char *name, long min, long max,
                       long otherwise)
{
    const char *v = config(l, section, name);
    long out = otherwise;
    if (v != NULL && !parse_int(v, min, max, &out))
        fail_config(l, section, name, "not a whole number that can be used here");
    return out;
}

static void load_ini(struct loader *l, const char *path, struct ini *out)
{
    struct bytes text;
    if (!file_read(path, l->a, &text))
        return;
    struct fail fail = {.arena = l->a};
    if (ini_parse(text, l->a, out, &fail) != OK && !l->failed) {
        fprintf(stderr, "cqlsh: error: %s: %.*s\n", path, BYTES_FMT(fail.message));
        l->failed = true;
        l->status = 1;
    }
}

static void load_cqlshrc(struct loader *l)
{
    const char *given = l->arguments->cqlshrc;
    l->s->cqlshrc_path = path_expand(bytes_str(given ? given : "~/.cassandra/cqlshrc"), l->a);
    if (given && access(l->s->cqlshrc_path, R_OK) != 0) /* the defaults may name another cluster */
        fail_usage(l, "argument --cqlshrc: cannot read '@'", given);
    load_ini(l, l->s->cqlshrc_path, &l->s->cqlshrc);
    const char *history = getenv("CQL_HISTORY");
    l->s->history_path =
        history != NULL ? history : path_expand(bytes_str("~/.cassandra/cqlsh_history"), l->a);
}

static void load_ui(struct loader *l)
{
    struct settings *s = l->s;
    struct bytes format = ini_raw(&s->cqlshrc, "ui", "time_format");
    s->timestamp_format = cstr(l, format);
    const char *default_format = getenv("CQLSH_DEFAULT_TIMESTAMP_FORMAT");
    if (s->timestamp_format == NULL && default_format != NULL && *default_format != 0)
        s->timestamp_format = default_format;
    s->float_precision = (int)config_int(l, "ui", "float_precision", 0, 100, 5);
    s->double_precision = (int)config_int(l, "ui", "double_precision", 0, 100, 5);
    s->timezone = config(l, "ui", "timezone");
    const char *key = config(l, "ui", "completekey");
    if (key != NULL && !bytes_equal_nocase(bytes_str(key), bytes_str("tab")))
        fail_config(l, "ui", "completekey", "only tab is supported as the completion key");
    static const char *const unused[] = {"date_format", "nanotime_format"};
    for (size_t i = 0; i < 2; i++)
        if (config(l, "ui", unused[i]) != NULL)
            fprintf(stderr, "Warning: [ui] %s in cqlshrc has no effect\n", unused[i]);

    const char *encoding =
        l->arguments->encoding != NULL ? l->arguments->encoding : config(l, "ui", "encoding");
    if (encoding != NULL && !bytes_equal_nocase(bytes_str(encoding), bytes_str("utf-8")) &&
        !bytes_equal_nocase(bytes_str(encoding), bytes_str("utf8")))
        fail_usage(l, "unknown encoding: @ (only utf-8 is supported)", encoding);

    const char *term = getenv("TERM");
    bool can = isatty(STDOUT_FILENO) && term != NULL && *term != 0 && strcmp(term, "dumb") != 0;
    s->color = config_bool(l, "ui", "color", l->arguments->file != NULL ? false : can);
    if (l->arguments->color != NULL)
        s->color = true;
    if (l->arguments->no_color != NULL)
        s->color = false;
    s->tty = l->arguments->tty != NULL || config_bool(l, "ui", "tty", isatty(STDIN_FILENO));
}

static void load_connection(struct loader *l)
{
    struct settings *s = l->s;
    const struct arguments *arg = l->arguments;
    const char *host = config(l, "connection", "hostname"), *port = config(l, "connection", "port");
    const char *env = getenv("CQLSH_HOST");
    host = arg->host != NULL ? arg->host : env != NULL ? env : host != NULL ? host : "127.0.0.1";
    env = getenv("CQLSH_PORT");
    port = arg->port != NULL ? arg->port : env != NULL ? env : port != NULL ? port : "9042";
    s->host = host;

    long n = config_int(l, "connection", "timeout", 1, 1000000, 5);
    if (arg->connect_timeout != NULL && !parse_int(arg->connect_timeout, 1, 1000000, &n))
        fail_usage(l, "\"@\" is not a valid connect timeout.", arg->connect_timeout);
    s->connect_timeout_s = (double)n;
    n = config_int(l, "connection", "request_timeout", 1, 1000000, 10);
    if (arg->request_timeout != NULL && !parse_int(arg->request_timeout, 1, 1000000, &n))
        fail_usage(l, "\"@\" is not a valid request timeout.", arg->request_timeout);
    s->request_timeout_s = (double)n;
    n = config_int(l, "protocol", "version", 3, 5, 0);
    if (arg->protocol_version != NULL && !parse_int(arg->protocol_version, 0, 127, &n))
        fail_usage(l, "argument --protocol-version: invalid int value: '@'", arg->protocol_version);
    else if (arg->protocol_version != NULL && (n < 3 || n > 5))
        fail_usage(l, "argument --protocol-version: @ is not supported: 3, 4 or 5",
                   arg->protocol_version);
    s->protocol_version = (int)n;
    if (!parse_int(port, 1, 65535, &n))
        fail_usage(l, "'@' is not a valid port number.", port);
    s->port = (uint16_t)n;

    s->cql_version = arg->cqlversion != NULL ? arg->cqlversion : config(l, "cql", "version");
    if (s->cql_version != NULL) {
        struct bytes full = bytes_str(s->cql_version);
        for (unsigned dots = 0;;) {
            dots = 0;
            for (size_t i = 0; i < full.n; i++)
                dots += full.p[i] == '.';
            if (dots >= 2)
                break;
            full = arena_printf(l->a, "%.*s.0", BYTES_FMT(full));
        }
        s->cql_version = cstr(l, full);
        if (s->cql_version[0] < '3' || s->cql_version[0] > '9' || s->cql_version[1] != '.')
            fail_usage(l, "'@' is not a supported CQL version.", s->cql_version);
    }

    const char *wait = config(l, "tracing", "max_trace_wait");
    s->max_trace_wait_s = 10;
    if (wait != NULL) {
        char *end;
        s->max_trace_wait_s = strtod(wait, &end);
        if (end == wait || *end != 0 || !(s->max_trace_wait_s >= 0 && s->max_trace_wait_s < 1e6))
            fail_config(l, "tracing", "max_trace_wait", "not a number of seconds");
    }
}

static void load_tls(struct loader *l)
{
    struct settings *s = l->s;
    s->ssl = l->arguments->ssl != NULL || config_bool(l, "connection", "ssl", false);
    if (!s->ssl)
        return;
    const char *v = getenv("SSL_VALIDATE");
    if (v == NULL)
        v = config(l, "ssl", "validate");
    s->tls_verify = v == NULL || !bytes_equal_nocase(bytes_str(v), bytes_str("false"));
    if (getenv("SSL_VERSION") != NULL || config(l, "ssl", "version") != NULL)
        fputs("Warning: Explicit SSL and TLS versions in the cqlshrc file or in SSL_VERSION "
              "environment property are ignored as the protocol is auto-negotiated.\n\n",
              stderr);
    v = getenv("SSL_CERTFILE");
    /* Names of options are in lower case. */
    if (v == NULL) {
        char *host = arena_cstr(l->a, bytes_str(s->host));
        for (char *p = host; *p != 0; p++)
            if (*p >= 'A' && *p <= 'Z')
                *p |= 0x20;
        v = config(l, "certfiles", host);
    }
    if (v == NULL)
        v = config(l, "ssl", "certfile");
    if (v == NULL && s->tls_verify && !l->failed) {
        fprintf(stderr,
                "Validation is enabled; SSL transport factory requires a valid certfile to be "
                "specified. Please provide path to the certfile in [ssl] section as 'certfile' "
                "option in %s (or use [certfiles] section) or set SSL_CERTFILE environment "
                "variable.\n",
                s->cqlshrc_path);
        l->failed = true;
        l->status = 1;
    }
    s->tls_ca_file = v != NULL ? path_expand(bytes_str(v), l->a) : NULL;
    v = config(l, "ssl", "usercert");
    s->tls_cert_file = v != NULL && *v != 0 ? path_expand(bytes_str(v), l->a) : NULL;
    v = config(l, "ssl", "userkey");
    s->tls_key_file = v != NULL && *v != 0 ? path_expand(bytes_str(v), l->a) : NULL;
}

static void warn_of_password_in_cqlshrc(const char *path, bool has_password)
{
    if (has_password && !file_is_secure(path))
        fputs("\nWarning: Password is found in an insecure cqlshrc file. The file is owned or "
              "readable by other users on the system.",
              stderr);
    fputs("\nNotice: Credentials in the cqlshrc file is deprecated and will be ignored in the "
          "future.\nPlease use a credentials file to specify the username and password.\n\n",
          stderr);
}

static const char *raw(struct loader *l, const struct ini *ini, const char *section,
                       const char *name)
{
    return cstr(l, ini_raw(ini, section, name));
}

/* The credentials file, when it is the user's alone. */
static void load_credentials(struct loader *l, struct ini *out)
{
    struct settings *s = l->s;
    const char *path = l->arguments->credentials;
    if (path == NULL)
        path = config(l, "authentication", "credentials");
    if (path == NULL) {
        const char *slash = strrchr(s->cqlshrc_path, '/');
        int n = slash != NULL ? (int)(slash + 1 - s->cqlshrc_path) : 0;
        path = cstr(l, arena_printf(l->a, "%.*scredentials", n, s->cqlshrc_path));
    }
    path = path_expand(bytes_str(path), l->a);
    if (file_is_secure(path))
        load_ini(l, path, out);
    else
        fprintf(stderr,
                "\nWarning: Credentials file '%s' exists but is not used, because:"
                "\n  a. the file owner is not the current user; or"
                "\n  b. the file is readable by group or other."
                "\nPlease ensure the file is owned by the current user and is not readable by "
                "group or other."
                "\nOn a Linux or UNIX-like system, you often can do this by using the `chown` and "
                "`chmod` commands:"
                "\n  chown YOUR_USERNAME credentials"
                "\n  chmod 600 credentials\n\n",
                path);
}

/* [auth_provider] of cqlshrc and its section in the credentials file, where no legacy option says
 * otherwise. */
static void load_provider(struct loader *l, const struct ini *credentials)
{
    struct settings *s = l->s;
    const char *module = config(l, "auth_provider", "module");
    const char *class_name = config(l, "auth_provider", "classname");
    if ((module == NULL) != (class_name == NULL))
        return;
    if (module != NULL && (strcmp(module, "cassandra.auth") != 0 ||
                           strcmp(class_name, "PlainTextAuthProvider") != 0)) {
        fail_config(l, "auth_provider", class_name,
                    "only cassandra.auth PlainTextAuthProvider is supported");
        return;
    }
    static const char section[] = "PlainTextAuthProvider";
    const char *user = raw(l, credentials, section, "username");
    const char *password = raw(l, credentials, section, "password");
    if (config(l, "auth_provider", "password") != NULL)
        warn_of_password_in_cqlshrc(s->cqlshrc_path, true);
    if (user == NULL)
        user = config(l, "auth_provider", "username");
    if (password == NULL)
        password = config(l, "auth_provider", "password");
    if (s->username == NULL)
        s->username = user;
    if (s->password == NULL)
        s->password = password;
}

static void load_login(struct loader *l)
{
    struct settings *s = l->s;
    const char *user = config(l, "authentication", "username");
    const char *password = raw(l, &s->cqlshrc, "authentication", "password");
    if (user != NULL || password != NULL)
        warn_of_password_in_cqlshrc(s->cqlshrc_path, password != NULL);
    struct ini credentials = {0};
    load_credentials(l, &credentials);

    const char *v = raw(l, &credentials, "plain_text_auth", "username");
    s->username = l->arguments->username != NULL && *l->arguments->username != 0
                      ? l->arguments->username
                  : v != NULL ? v
                              : user;
    v = raw(l, &credentials, "plain_text_auth", "password");
    if (l->arguments->password != NULL && *l->arguments->password != 0) {
        s->password = l->arguments->password;
        if (l->arguments->insecure_password_without_warning == NULL)
            fputs("\nWarning: Using a password on the command line interface can be insecure."
                  "\nRecommendation: use the credentials file to securely provide the "
                  "password.\n\n",
                  stderr);
    } else {
        s->password = v != NULL ? v : password;
    }
    load_provider(l, &credentials);
    s->keyspace = l->arguments->keyspace != NULL ? l->arguments->keyspace
                                                 : config(l, "authentication", "keyspace");
}

static void load_level(struct loader *l, const char *name, bool serial, uint16_t *out)
{
    enum consistency level;
    if (name == NULL)
        return;
    if (!consistency_parse(bytes_str(name), &level) ||
        (serial && level != CL_SERIAL && level != CL_LOCAL_SERIAL))
        fail_usage(l,
                   serial ? "'@' is not a serial consistency level."
                          : "'@' is not a consistency level.",
                   name);
    else
        *out = (uint16_t)level;
}

err_t settings_load(const struct arguments *arguments, struct arena *a, struct settings *out,
                    int *exit_status)
{
    *out = (struct settings){.consistency = CL_ONE, .serial_consistency = CL_SERIAL};
    struct loader l = {.arguments = arguments, .a = a, .s = out};
    load_cqlshrc(&l);
    if (!l.failed && arguments->browser != NULL)
        fail_usage(&l, "argument --browser: not supported; HELP prints its topics itself", "");
    if (!l.failed && arguments->coverage != NULL)
        fail_usage(
            &l, "argument --coverage: not supported; it measures the shell written in Python", "");
    load_ui(&l);
    load_login(&l);
    load_connection(&l);
    load_tls(&l);
    load_level(&l, arguments->consistency_level, false, &out->consistency);
    load_level(&l, arguments->serial_consistency_level, true, &out->serial_consistency);
    if (arguments->output != NULL && !output_parse(bytes_str(arguments->output), &out->output))
        fail_usage(&l, "argument --output: '@' is not table, csv or json", arguments->output);
    out->pager = config(&l, "ui", "pager");
    out->debug = arguments->debug != NULL;
    out->no_file_io = arguments->no_file_io != NULL;
    out->stop_on_error = arguments->stop_on_error != NULL;
    out->history_disabled =
        arguments->disable_history != NULL || config_bool(&l, "history", "disabled", false);
    out->file = arguments->file;
    if (arguments->execute != NULL && *arguments->execute != 0)
        out->execute = arguments->execute;
    if (out->file != NULL || out->execute != NULL)
        out->tty = false;
    *exit_status = l.status;
    return l.failed ? ERR_INVALID : OK;
}
