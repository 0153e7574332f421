/* The checks of an execution that depend on its values: guardrails, the denylist, and the
 * thresholds of reads. A statement meets the same ones whichever way it is run: alone, in a batch,
 * with an IF, or in a transaction. (Permissions, and the guardrails that follow from the text
 * alone, are checked before: authorize.c.) There are two steps:
 *
 *   1. The coordinator checks what the statement names, before anything is sent: checks_read() and
 *      checks_write(), in checks.c.
 *   2. What is read and built is checked where that happens, by a struct checks, in checks_rows.c.
 *      For what is judged in rounds this is another shard or another node. So the struct is a copy
 *      of the coordinator's thresholds, which needs no request and can be sent. */
#ifndef SERVER_EXECUTE_CHECKS_H
#define SERVER_EXECUTE_CHECKS_H

#include "cql/base/list.h"
#include "cql/plan/write/modify.h"
#include "server/execute/guardrails.h"

/* Their order is that on the wire. */
enum checked {
    CHECKED_VALUE_BYTES,
    CHECKED_COLLECTION_ITEMS,
    CHECKED_COLLECTION_BYTES,
    CHECKED_STRING_TERM_BYTES,
    CHECKED_FROZEN_TERM_BYTES,
    CHECKED_VECTOR_TERM_BYTES,
    CHECKED_OF_WRITES,
    CHECKED_ANSWER_BYTES = CHECKED_OF_WRITES, /* coordinator_read_size */
    CHECKED_READ_BYTES,                       /* local_read_size */
    CHECKED_TOMBSTONES,
    CHECKED_COUNT
};

struct checks {
    struct exec_guard guard;
    /* A threshold that is not positive is not set. */
    struct guardrail_thresholds thresholds[CHECKED_COUNT];
    struct batch_limits batches;
};

static inline const struct checks *checks_of_guard(const struct exec_guard *g)
{
    return container_of((struct exec_guard *)(uintptr_t)g, struct checks, guard);
}

struct request;

/* --- checks.c: on the coordinator */

/* Checks r->statement, a SELECT whose command is made, or one of its `selects`. Returns
 * ERR_INVALID, or what hot_partitions_check() does. */
err_t checks_read(struct request *r, const struct statement *s, const struct read_command *c,
                  int32_t page_size) MUST_USE;
/* Checks the statements of a write that has begun, with the same errors. */
err_t checks_write(struct request *r, const struct modify_run *run,
                   uint16_t serial_consistency) MUST_USE;
/* Refuses a write of a table that clients cannot write, which table_is_local() tells. */
err_t checks_refuse_table(struct request *r, const struct table *t) MUST_USE;
/* Sets r->env.guard to the checks of r's client, if any of them can apply to these parts. Call it
 * before modify_build(), or before cas_begin(). */
void checks_attach(struct request *r, const struct modify_part *parts, size_t count);
/* Checks what the SELECT r has read. Returns ERR_READ_FAILURE. */
err_t checks_selected(struct request *r, uint32_t rows) MUST_USE;
/* Turns ERR_READ_SIZE and ERR_TOMBSTONES of the guard, whose text is in r->fail, into the error
 * that the client gets. Returns any other one as it is. */
err_t checks_tell(struct request *r, err_t err) MUST_USE;
/* Words the failure of a read that took too many bytes from its replicas. */
void checks_tell_of_bytes(struct request *r);

/* --- checks_rows.c: wherever rows are read or built */

/* Returns checks without any threshold. */
struct checks checks_none(void);
/* True if the table has an index whose terms may be too long. */
bool checks_has_terms(const struct table *t);
/* Returns the warning or error about a read of t that took so many bytes from so many nodes; c may
 * be NULL. */
struct bytes checks_bytes_text(const struct table *t, const struct read_command *c, size_t nodes,
                               uint64_t bytes, bool fails, struct arena *a);
/* Appends which tokens a read of a range wants, in Cassandra's words. */
void read_put_range(const struct read_command *c, struct buf *out);

/* As bytes for another node: a zigzag for each threshold. checks_take() returns false if they are
 * malformed. */
void checks_put(struct buf *out, const struct checks *c);
bool checks_take(struct cur *in, struct checks *out) MUST_USE;

#endif
