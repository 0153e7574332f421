/* Executes compiled INSERT, UPDATE, DELETE and BATCH statements: bound values become mutations, one
 * for each partition of each table. */
#ifndef CQL_PLAN_WRITE_MODIFY_H
#define CQL_PLAN_WRITE_MODIFY_H

#include "cql/plan/statement.h"

struct modify_run;

struct built_mutation {
    const struct table *table;
    struct token token;
    struct bytes bytes; /* a whole mutation (cql/data/mutation.h), in the arena */
    size_t data_bytes;  /* as Cassandra counts what a batch holds */
};

/* A part of a batch: a statement of its own (prepared or text, one MODIFY each) with its values. A
 * MODIFY or BATCH statement that is executed alone is one part. */
struct modify_part {
    const struct statement *statement;
    const struct bytes *values;
    uint16_t values_count;
};

/* True if any of the parts calls a user's function. */
static inline bool modify_calls_functions(const struct modify_part *parts, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (parts[i].statement->functions)
            return true;
    return false;
}

/* Tells whether the parts form a batch message, and of which kind. A BATCH statement is one part
 * and MODIFY_ALONE, as it knows its own kind. */
enum modify_batch {
    MODIFY_ALONE = 0,
    MODIFY_BATCH_LOGGED = 1,
    MODIFY_BATCH_UNLOGGED = 2,
    MODIFY_BATCH_COUNTER = 3
};

/* The largest TTL is 20 years. */
#define MODIFY_TTL_MAX 630720000
/* One statement may name so many rows at most, and the changes of one request may take so many
 * bytes together. */
#define MODIFY_ROWS_MAX  1000000
#define MODIFY_BYTES_MAX ((size_t)256 << 20)

/* Begins an execution: evaluates values, keys and clustering ranges. env and the statements must
 * outlive the run. Returns ERR_INVALID with Cassandra's texts. */
err_t modify_begin(const struct modify_part *parts, size_t count, enum modify_batch batch,
                   struct exec_env *env, struct modify_run **run) MUST_USE;

/* What one INSERT, UPDATE or DELETE of a run is about to write. */
struct modify_target {
    const struct table *table;
    const struct bytes *keys; /* of its partitions */
    size_t keys_count;
    int64_t timestamp;
    bool is_timed;   /* the timestamp is that of a USING TIMESTAMP */
    bool deletes;    /* it is a DELETE */
    bool reads_list; /* it names elements of a list by index or value */
};
/* Describes statement number `index` of the run. Returns false if there are no more. */
bool modify_target(const struct modify_run *r, size_t index, struct modify_target *out);

/* Returns the reads that must be answered before mutations can be built, as elements of lists are
 * named by index or value: their number, usually 0, and a command for each, of one partition. */
size_t modify_reads(const struct modify_run *r, const struct read_command **commands);
/* Takes the answer to read `index`, whole and live rows only, and copies it. Returns ERR_CORRUPT
 * when it is malformed. */
err_t modify_read_answer(struct modify_run *r, size_t index, struct bytes result) MUST_USE;

/* True if some statement of the run has a later timestamp than that. */
bool modify_is_later(const struct modify_run *r, int64_t timestamp);
/* True if some statement of the run says its timestamp (USING TIMESTAMP). */
bool modify_is_timed(const struct modify_run *r);

/* Builds the mutations, in the order in which their partitions first appear; changes to one
 * partition of one table are merged into one. It is called once a run. */
err_t modify_build(struct modify_run *r, struct built_mutation **out, size_t *count) MUST_USE;

#endif
