/* The command line of helenus-migrate as a struct. Pure: neither prints nor exits. */
#ifndef TOOLS_MIGRATE_OPTIONS_H
#define TOOLS_MIGRATE_OPTIONS_H

#include "client/shell/options.h"
#include "cql/base/err.h"

enum side { FROM, TO, SIDES };

struct migrate_options {
    bool help;
    const char *hosts[SIDES]; /* "HOST[:PORT],…"; FROM is NULL if the source is files */
    const char **keyspaces;   /* as they are in the schema; none: all that are the users' */
    uint32_t keyspaces_count;
    struct arguments login[SIDES]; /* as cqlsh takes them */
    struct arguments both;         /* what was given for both servers; login has it too */

    bool verify, schema_only, leave_out, mirror;
    bool allow_reappearing_rows, allow_unmasked_values, allow_changed_expiry;
    const char *sstables, *tag, *replication, *state, *consistency; /* NULL: not given */
    const char *dynamodb_export, *describe_table, *table;
    bool overwrite, allow_expiry;
    int64_t threads, rate, latency, interval;
    bool has_latency; /* it was given */
};

/* args: with the program's name. What out points to is in args or in a. ERR_CONFIG with a message
 * for the user. */
err_t migrate_options_parse(int args_count, const char *const *args, struct arena *a,
                            struct migrate_options *out, struct fail *fail) MUST_USE;
/* The text of --help. */
void migrate_options_help(struct buf *out);

#endif
