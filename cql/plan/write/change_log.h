/* The rows by which a mutation is told in the log of its table (cql/schema/cdc.h). They are made of
 * the mutation, and not of the statement: so batches, conditional updates and transactions need no
 * rules of their own. */
#ifndef CQL_PLAN_WRITE_CHANGE_LOG_H
#define CQL_PLAN_WRITE_CHANGE_LOG_H

#include "cql/data/streams.h"
#include "cql/plan/write/modify.h"

/* The rows of a partition as they were read before it is changed. */
struct change_before {
    /* Returns the body of a row, of the static row if ck is null; null if there was none. */
    struct bytes (*body)(const void *ctx, const struct table *t, struct bytes pk, struct bytes ck);
    const void *ctx;
};

/* Attaches to m the rows that tell of it, if its table has a log (cql/data/attached.h). `before` is
 * only asked where the log has images. *room is how many bytes they may take, and is lowered by
 * these. Returns ERR_INVALID if they take more, and for a timestamp that readers would miss. */
err_t change_log_attach(struct built_mutation *m, const struct change_before *before, size_t *room,
                        struct exec_env *env) MUST_USE;

#endif
