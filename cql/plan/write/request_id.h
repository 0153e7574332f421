/* Safe retries: a write that brings an id has one effect, however often and through whichever node
 * it is tried (USING REQUEST_ID, or the payload key `request-id`).
 *
 * Nothing is remembered. All that the execution draws follows from the id: the timestamp, now(),
 * the begin of a TTL, uuid(), the keys of list elements. So each attempt makes the same cells, and
 * they merge into one. What is random in them is a hash of the id, the statements' text and their
 * values: ids that are 100 ns apart, or one id for two statements, do not meet. */
#ifndef CQL_PLAN_WRITE_REQUEST_ID_H
#define CQL_PLAN_WRITE_REQUEST_ID_H

#include "cql/plan/write/modify.h"

/* True if id is a UUID of version 1 or 7. */
bool request_id_is_one(struct bytes id);
/* Makes env follow from env->request_id, or from the first statement's own, which wins and is put
 * there. There must be one of them. Returns ERR_INVALID if it is no UUID of version 1 or 7, is
 * older than the gc_grace_seconds of a table (what it wrote may have been deleted, and that
 * forgotten) or more than a minute ahead of this node's clock; and for what cannot be repeated
 * yet. */
err_t request_id_follow(const struct modify_part *parts, size_t count,
                        struct exec_env *env) MUST_USE;

#endif
