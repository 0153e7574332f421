/* COPY ks.table (columns) FROM|TO 'file' WITH NAME = value AND …: the statement taken apart, and
 * its options with those of configuration files as numbers, texts and a CSV dialect. Pure. */
#ifndef CLIENT_COPY_STATEMENT_H
#define CLIENT_COPY_STATEMENT_H

#include "client/copy/csv.h"
#include "client/copy/encoding.h"

struct copy_setting {
    struct bytes name; /* in lower case */
    struct bytes value;
};
struct copy_statement {
    bool from;
    struct bytes keyspace; /* null: the current one */
    struct bytes table;
    struct bytes *columns;
    uint32_t columns_count; /* 0: all */
    struct bytes file;      /* null: STDIN, STDOUT */
    struct copy_setting *settings;
    uint32_t settings_count;
};
/* Everything is in a. ERR_SYNTAX "Improper COPY command." */
err_t copy_statement_parse(struct bytes text, struct arena *a, struct copy_statement *out,
                           struct fail *fail) MUST_USE;

enum copy_option {
#define X(name, direction, kind, text) COPY_##name,
#include "client/copy/options.def"
#undef X
    COPY_OPTION_COUNT
};
/* The name in capitals. */
const char *copy_option_name(enum copy_option option);

struct copy_options {
    struct bytes text[COPY_OPTION_COUNT]; /* as given, or the default; never null */
    bool given[COPY_OPTION_COUNT];
    int64_t number[COPY_OPTION_COUNT]; /* INT; BOOL: 0 or 1 */
    double report_frequency_s;
    struct csv_dialect dialect;
    enum encoding encoding; /* of files without a byte-order mark */
    struct bytes bool_true, bool_false;
    bool has_begin_token, has_end_token;
    int64_t begin_token, end_token;
};
/* The options of all settings; of several the last one wins, so configuration files come first.
 * ERR_INVALID names what is wrong: an unknown option ("Unrecognized COPY FROM options: foo, bar"),
 * a value that is no number, and so on. */
err_t copy_options_parse(const struct copy_setting *settings, uint32_t count, bool from,
                         struct arena *a, struct copy_options *out, struct fail *fail) MUST_USE;

#endif
