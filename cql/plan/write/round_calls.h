/* The calls of users' functions in an operation that is judged in rounds.
 *
 * Judging cannot pause, so its calls get a small budget. If that is not enough, the operation fails
 * with ERR_LONG_CALLS, and has done nothing. Its coordinator then *rehearses* it: it judges the
 * same rows outside a round, in slices, and records the calls. In the next round they are answered
 * from that record. Calls whose arguments have changed meanwhile do block the thread, and share the
 * limit of one call.
 *
 * A node that judges for another one gets the record with the operation, also that of the calls in
 * its keys and conditions. Pure.
 *
 *   record = judging_at + 1 as a varint, log (call_log.h) */
#ifndef CQL_PLAN_WRITE_ROUND_CALLS_H
#define CQL_PLAN_WRITE_ROUND_CALLS_H

#include "cql/func/call_log.h"
#include "cql/func/func.h"
#include "cql/plan/statement.h"

struct round_calls {
    struct func_slices slices;
    /* NULL, or the slices of the request that is running. */
    struct func_slices *outer;
    struct call_log log;
    /* Where in the log the calls of judging begin. SIZE_MAX: they have not been rehearsed. */
    size_t judging_at;
    /* The small budget does not apply any more. */
    bool may_block;
    uint64_t steps_max;
    struct fail *fail;
    /* The rows on which the budget ran out: buf_lstr() for each partition. */
    struct buf rows;
};

/* Makes the calls of env go through the result, which lives in env's arena. Until the first
 * round_calls_judge() they use the slices that env had, or else the small budget. record: empty, or
 * another node's. */
struct round_calls *round_calls_new(struct exec_env *env, struct bytes record);
void round_calls_put(const struct round_calls *c, struct buf *record);
/* Returns the rows on which the budget ran out. */
struct bytes round_calls_rows(const struct round_calls *c);
/* Takes such rows from the node that has judged. False if the one rehearsal is over. An earlier
 * verdict of this node does not matter: an operation is forwarded only if none can be applied. */
bool round_calls_take_rows(struct round_calls *c, struct bytes rows);
/* Prepares for judging within a round. */
void round_calls_judge(struct round_calls *c);
/* Prepares for the rehearsal, of which there is at most one. */
void round_calls_rehearse(struct round_calls *c, struct func_slices *outer);

#endif
