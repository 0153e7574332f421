/* A compiled statement. A prepared statement is one that PREPARE keeps and EXECUTE binds.
 * AST + schema → statement (once); statement + values → read commands, mutations or a schema change
 * (each execution).
 *
 * Life of one request: cql_parse() → statement_compile() → by kind:
 *   SELECT    select_begin() → read command → (server reads chunks) → select_consume() until it
 *             wants no more → select_finish()
 *   INSERT, UPDATE, DELETE, BATCH   modify_begin() → [reads it needs first, modify_reads()] →
 *                                   modify_build() → mutations
 *   TRANSACTION, and those of them that need rounds   cas_begin() → transaction_judge()
 *   DDL, TRUNCATE   ddl.h → new schema + event;  DESCRIBE: describe.h → rows;  USE: the keyspace
 *   about roles     access_change.h → new roles, or rows
 * needs.h determines which permissions a statement requires.
 * Compiled statements are immutable, own their memory and hold a reference to the schema they were
 * compiled against; a session compiles again when that schema is no longer current. Threads: any
 * may hold and use one (the count is atomic). */
#ifndef CQL_PLAN_STATEMENT_H
#define CQL_PLAN_STATEMENT_H

#include "cql/base/prng.h"
#include "cql/base/time.h"
#include "cql/data/consistency.h"
#include "cql/data/read.h"
#include "cql/lang/ast.h"
#include "cql/schema/schema.h"

/* A result column or a bind variable, as the protocol's metadata lists it. */
struct column_spec {
    struct bytes keyspace, table, name;
    const struct type *type;
};

enum statement_kind {
    STATEMENT_SELECT,
    STATEMENT_MODIFY,
    STATEMENT_BATCH,
    STATEMENT_TRANSACTION,
    STATEMENT_USE,
    STATEMENT_TRUNCATE,
    STATEMENT_DDL,
    STATEMENT_DESCRIBE,
    STATEMENT_ACCESS,      /* changes roles or permissions */
    STATEMENT_ACCESS_LIST, /* LIST */
};

struct zones;  /* cql/types/zone.h */
struct select; /* select_priv.h */
struct modify; /* modify_priv.h */

struct statement {
    struct arena arena;
    int refs; /* atomic */
    /* No other statement of the process has it, or ever had. */
    uint64_t serial;
    enum statement_kind kind;
    struct schema *schema; /* reference held */
    /* SELECT, MODIFY, TRUNCATE; a BATCH's or TRANSACTION's when all of one table, else NULL */
    const struct table *table;
    /* In order of appearance; repeated :x occupy a slot each, as Cassandra does */
    struct column_spec *binds;
    uint16_t binds_count;
    /* v4+: which binds form the partition key in order; NULL when not all do */
    uint16_t *pk_bind_indexes;
    uint16_t pk_bind_count;
    struct column_spec *result; /* SELECT, TRANSACTION */
    uint16_t result_count;
    bool result_wildcard; /* SELECT *: metadata depends on the table's columns */
    /* USING CONSISTENCY and USING TIMEOUT of the text win over the protocol's. */
    enum consistency consistency; /* CL_UNSET */
    bool is_strict;               /* STRICT_QUORUM: no stand-ins (server/coord/sloppy.c) */
    struct term *timeout;         /* NULL; a duration literal or marker */
    struct term *request_id;      /* NULL; see request_id.h */
    bool is_conditional;          /* INSERT, UPDATE, DELETE or a BATCH of them has an IF */
    bool needs_rounds;            /* so, or it is a TRANSACTION, or writes a table that has them */
    bool counts;                  /* it changes a table with counters */
    bool has_masks;               /* it shows, or may show, columns that are masked */
    /* Lives in arena (DDL, DESCRIBE, USE, TRUNCATE work from it) */
    const struct ast_statement *ast;
    struct bytes keyspace;     /* in which ast->text is read; null: in none */
    struct bytes use_keyspace; /* USE */
    /* Each of its tables is written with its keyspace: the text means the same in every session.
     * False for what names no table. */
    bool is_qualified;
    /* Functions of users that it calls, as resources of permissions, each once. */
    struct used_function {
        struct bytes resource; /* empty for those of masks, which need no permission */
        struct used_function *next;
    } *functions;
    struct select *select;
    /* Of a SELECT from a materialized view: the one of its base table; a reference. */
    struct statement *base;
    struct modify **modifies; /* MODIFY: one; BATCH, TRANSACTION: each */
    uint16_t modifies_count;
    enum { BATCH_LOGGED, BATCH_UNLOGGED, BATCH_COUNTER } batch_type;
    struct term *batch_timestamp;
    /* TRANSACTION: its LETs and its SELECT, which are never referenced by themselves. */
    const struct statement **selects;
    uint16_t selects_count;
    const struct transaction *transaction; /* transaction_priv.h */
};

/* Parses and compiles a statement; *out has one reference. keyspace is the session's or the
 * request's, BYTES_NULL when there is none. zones decide what a timestamp without a zone means
 * (NULL: UTC); they must outlive the call only. Returns ERR_SYNTAX, ERR_INVALID, ERR_UNAUTHORIZED
 * or ERR_CONFIG with Cassandra's texts, and ERR_INVALID naming a statement that is not built
 * yet. */
err_t statement_compile(struct bytes text, struct schema *schema, struct bytes keyspace,
                        const struct zones *zones, struct statement **out,
                        struct fail *fail) MUST_USE;
/* The same for a statement that the server has composed, which may use tables that clients can
 * neither name nor write. */
err_t statement_compile_own(struct bytes text, struct schema *schema, struct statement **out,
                            struct fail *fail) MUST_USE;
struct statement *statement_ref(struct statement *s);
void statement_unref(struct statement *s);
/* The memory that the statement holds, without its schema. */
size_t statement_bytes(const struct statement *s);
/* These give the tables of the parts of a MODIFY, BATCH or TRANSACTION, one for each part. */
static inline size_t statement_tables_count(const struct statement *s)
{
    return (size_t)s->modifies_count + s->selects_count;
}
const struct table *statement_table(const struct statement *s, size_t index);
/* True if both read or write the same tables. A table that was dropped and made anew is another
 * one. */
bool statement_same_tables(const struct statement *a, const struct statement *b);
/* True if compiling the statement against that schema would give the same: its tables and the types
 * that it may name are as they were. False also where that is not known. */
bool statement_fits(const struct statement *s, const struct schema *schema);

struct timeuuid_gen {
    int64_t last_ticks;      /* of the previous one: the next is greater */
    uint64_t clock_seq_node; /* drawn at start */
};

/* How large batches may be that change several partitions. Bytes are Cassandra's dataSize(). */
struct batch_limits {
    int64_t bytes_warn, bytes_max;
    int64_t unlogged_partitions_warn;
};
/* Cassandra's own. */
#define BATCH_LIMITS_DEFAULT \
    {.bytes_warn = 5 << 10, .bytes_max = 50 << 10, .unlogged_partitions_warn = 10}

/* user_defined_functions_warn_timeout and …_fail_timeout. */
struct function_limits {
    int64_t warn_us, fail_us;
};

/* What writes to tables that log their changes go by: the newest of both. */
struct change_logs {
    const struct schema *schema;
    const struct streams *streams; /* cql/data/streams.h; may be NULL */
};

struct exec_env;
struct select_run; /* select.h */

/* How much a SELECT has read. */
struct read_extent {
    const struct statement *statement;
    const struct select_run *run;
    uint32_t rows; /* of its answer */
    uint64_t answer_bytes, read_bytes;
    /* Of the partition with the most, which has this token. */
    uint64_t tombstones;
    struct token token;
};

/* The server's checks of what an execution builds and reads. Each may add warnings to env, or
 * refuse: its error ends the execution before anything is written. */
struct exec_guard {
    /* Is called with each mutation that is built. */
    err_t (*write)(const struct exec_guard *g, struct exec_env *env, const struct table *t,
                   struct bytes mutation);
    /* Is called at the end of each SELECT of a transaction. */
    err_t (*read)(const struct exec_guard *g, struct exec_env *env, const struct read_extent *x);
};

/* An execution depends on nothing but this, its statement and the schema. */
struct exec_env {
    struct now now;
    int64_t now_s; /* wall seconds, or the protocol's now_in_seconds */
    /* The client's default timestamp, or the coordinator's (never going back) */
    int64_t timestamp_us;
    struct prng *random;           /* uuid() */
    struct timeuuid_gen *timeuuid; /* now(), list appends */
    /* Of a write that may be tried again: all of the above follows from it (request_id.h). Null
     * when there is none. */
    struct bytes request_id;
    int64_t request_age_us; /* by how much the node's clock is ahead of that id, and so of `now` */
    struct arena *arena;    /* of the request: everything produced lives here */
    const struct bytes *values; /* statement->binds_count of them, already in order */
    uint16_t values_count;
    uint8_t protocol_version;
    const struct batch_limits *batch_limits;
    const struct change_logs *logs; /* of the thread on which mutations are built */
    struct buf *warnings;           /* value_put() each; may be NULL */
    bool masks;                     /* masked columns are not shown as they are: see mask.h */
    bool deletes_expired;           /* the server deletes an item whose TTL has passed */
    bool is_now_given;              /* now_s is the client's now_in_seconds */
    /* The timestamps were chosen by a node, not the client. They may be ahead of `now`: they come
     * from another node's clock, or from this one's before it was set back. */
    bool has_timestamps_of_nodes;
    const struct exec_guard *guard; /* may be NULL; else `warnings` is set */
    uint64_t function_steps;        /* that the calls in its terms share: func_env.steps */
    const struct function_limits *function_limits; /* NULL: a call has only its own steps */
    struct func_slices *slices;                    /* may be NULL */
    struct fail *fail;
};

/* Returns the consistency that counts: the statement's own when it has one. */
static inline enum consistency statement_consistency(const struct statement *s,
                                                     enum consistency from_protocol)
{
    return s->consistency != CL_UNSET ? s->consistency : from_protocol;
}
/* Evaluates the timeout of USING TIMEOUT, in microseconds; it is 0 when there is none. */
err_t statement_timeout_us(const struct statement *s, struct exec_env *env, int64_t *out) MUST_USE;

#endif
