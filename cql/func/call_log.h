/* The arguments and results of a sequence of calls of users' functions. If the same calls are made
 * again in the same order, on any node, they are answered from here and do not run. Pure.
 *
 *   log   = call lstr *
 *   call  = function lstr, argument value *, result value, steps varint
 *   value = 0: null, or its length + 1 as a varint and its bytes */
#ifndef CQL_FUNC_CALL_LOG_H
#define CQL_FUNC_CALL_LOG_H

#include "cql/base/buf.h"

enum { CALL_LOG_BYTES_MAX = 4 << 20 };

struct logged_call {
    struct bytes function;
    const struct bytes *args;
    uint16_t args_count;
    struct bytes result;
    uint64_t steps;
};

struct call_log {
    /* It may be another node's, and malformed. */
    struct buf bytes;
    /* Where the call is that is replayed next. */
    size_t at;
    bool is_recording;
};

/* Appends the call if the log is recording, and stays within CALL_LOG_BYTES_MAX. Otherwise the
 * recording ends. */
void call_log_add(struct call_log *l, const struct logged_call *call);
/* Moves past the next call. If that had the same function and arguments, it fills in the result,
 * which is not validated, and the steps, and returns true. */
bool call_log_replay(struct call_log *l, struct logged_call *call);

#endif
