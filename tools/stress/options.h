/* The command line of helenus-stress as a struct. Pure: neither prints nor exits. */
#ifndef TOOLS_STRESS_OPTIONS_H
#define TOOLS_STRESS_OPTIONS_H

#include "cql/base/buf.h"
#include "cql/data/consistency.h"
#include "tools/stress/distribution.h"

enum stress_command {
    STRESS_WRITE,
    STRESS_OVERWRITE,
    STRESS_READ,
    STRESS_MIXED,
    STRESS_SLICE,
    STRESS_SCAN,
    STRESS_COUNT,
    STRESS_LWT,
    STRESS_COUNTER_WRITE,
    STRESS_COUNTER_READ,
    STRESS_SETUP,
    STRESS_DROP,
    STRESS_REPLAY,
    STRESS_COMMANDS,
};
/* The first protocol version in which each request can name its keyspace. */
enum { STRESS_REPLAY_VERSION = 5 };
enum { STRESS_BLOB, STRESS_TEXT };
enum { STRESS_ROUTING_TOKEN, STRESS_ROUTING_ROUND_ROBIN };
enum { STRESS_PIDS_MAX = 64, STRESS_IN_FLIGHT_MAX = 4 * 1000 * 1000 };

struct stress_span {
    uint64_t first, last; /* both belong to it */
};
struct stress_split {
    uint64_t reads, writes; /* not both 0 */
};
struct stress_pids {
    int32_t pids[STRESS_PIDS_MAX];
    uint32_t count;
};
struct stress_host {
    const char *name;
    uint16_t port;
};

struct stress_options {
    enum stress_command command;
    bool help; /* asked for; nothing else is checked then */

    /* 0: not given; after stress_options_parse() one of the two is set, except for replay */
    uint64_t operations;
    int64_t duration; /* ns, 0: not given */
    int64_t warmup;   /* ns */
    uint64_t rate;
    uint64_t connections, in_flight, threads;
    struct stress_span keys;
    struct distribution distribution; /* initialised */
    uint64_t rows, slice_rows, columns;
    struct stress_span value_size;
    int value_type;
    struct stress_split ratio;
    uint64_t page_size, ranges;
    uint64_t partition; /* UINT64_MAX: the table */
    uint64_t seed;
    uint64_t pace;
    bool unordered, replay_ddl_statements;
    const char **logs; /* the paths that replay reads */
    uint32_t logs_count;
    const char *host;
    uint64_t port;
    const char *username, *password;
    bool ssl;
    const char *ssl_ca;
    const char *keyspace, *table, *replication, *with;
    enum consistency consistency;
    int routing, compression;
    uint64_t protocol_version;
    int64_t timeout; /* ns */
    bool conditional;
    bool verify;
    uint64_t max_errors;
    bool allow_overloaded;
    struct stress_pids server_pid;
    int64_t interval; /* ns, 0: none */
    const char *json;

    struct stress_host *hosts; /* of host; in the arena */
    uint32_t hosts_count;
};

/* Whether the table's columns are counters. */
static inline bool stress_has_counters(const struct stress_options *o)
{
    return o->command == STRESS_COUNTER_WRITE || o->command == STRESS_COUNTER_READ;
}

const char *stress_command_name(enum stress_command c);
/* args: without the program's name. What out points to is in args or a. ERR_CONFIG with a message
 * for the user. */
err_t stress_options_parse(int args_count, char *const *args, struct arena *a,
                           struct stress_options *out, struct fail *fail) MUST_USE;
/* The text of --help. */
void stress_options_help(struct buf *out);

#endif
