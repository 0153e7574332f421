/* All that is judged in rounds is a transaction: BEGIN TRANSACTION, statements with an IF, and
 * plain writes of transactional tables. cas_begin() (cas.h) begins each of them. It says which
 * partitions it touches and what to read in each; judged on the answers, it gives a mutation for
 * each partition, and what its client is told. cas.h has the short forms for one partition. Pure:
 * whoever reads and writes sees to it that nothing comes between. */
#ifndef CQL_PLAN_WRITE_TRANSACTION_H
#define CQL_PLAN_WRITE_TRANSACTION_H

#include "cql/plan/write/cas.h"

/* cas_begin() refuses more. */
enum { TRANSACTION_PARTITIONS_MAX = 128 };

struct transaction_partition {
    const struct table *table;
    struct bytes key;
    struct token token;
    bool is_written; /* some statement names it that writes */
    /* What to read: slices in order and apart, with tombstones, and the static row. It has no
     * filter and no limit, and is never reversed. Also what is only written is read, as the new
     * cells must be newer than those that are there. */
    struct read_command command;
};

/* Returns NULL if its statements call no users' functions. */
struct round_calls *transaction_calls(const struct cas_run *r);

/* Returns how many partitions it touches, and each once in *out: the same ones in the same order on
 * every node. There is none if an IN is empty, and such a run is sent to no shard. */
size_t transaction_partitions(const struct cas_run *r, const struct transaction_partition **out);

/* Returns its INSERTs, UPDATEs and DELETEs, for modify_target(). */
const struct modify_run *transaction_writes(const struct cas_run *r);
/* Returns what number `index` of the statement's `selects` asks for; NULL if that is nothing. */
const struct read_command *transaction_read(const struct cas_run *r, uint16_t index);

/* False if it has no INSERT, UPDATE or DELETE: no verdict will have anything to write. */
bool transaction_may_write(const struct cas_run *r);
/* True if the run, which may be NULL, deletes an expired item (items.h). */
bool transaction_is_expiry(const struct cas_run *r);
/* True if it does so by an attribute that is not the TTL of its table in s. */
bool transaction_outlives_ttl(const struct cas_run *r, const struct schema *s);

/* Judges it. rows[i] is the whole answer to the command of partition i, merged from its replicas
 * (result_merge()); it may have other rows of that partition besides, and must stay until this
 * returns. mutations[i] becomes what to write there, with a timestamp of that partition's own,
 * newer than all that was met in it; its bytes are empty where that is nothing, as they are
 * everywhere unless out->applied. out->wants_first is set only where there is one partition. It may
 * be asked again, with other answers. What it makes lives in m->arena. Returns ERR_CORRUPT if an
 * answer is malformed, ERR_LONG_CALLS (round_calls.h), and what evaluating the statements does. */
err_t transaction_judge(struct cas_run *r, const struct cas_moment *m, const struct bytes *rows,
                        struct built_mutation *mutations, struct cas_verdict *out) MUST_USE;

/* Follows ERR_LONG_CALLS: runs the functions in these slices, so that they need not run when it is
 * judged again. Returns the errors of transaction_judge(), and those of slices->pause(). */
err_t transaction_rehearse(struct cas_run *r, const struct cas_moment *m,
                           struct func_slices *slices) MUST_USE;

/* Sorts slices and joins those that overlap, in place: for one read that serves several runs.
 * Returns how many are left. */
size_t transaction_join_slices(struct slice *slices, size_t count);

#endif
