/* Composes the lines of the full query log, one for each statement or batch that has succeeded. The
 * driver writes them.
 *
 * No password can reach the log, because it has no failed request, no statement that changes roles
 * or permissions, and no statement on the tables of system_auth. */
#ifndef SERVER_EXECUTE_QUERY_LOG_H
#define SERVER_EXECUTE_QUERY_LOG_H

#include "server/execute/request.h"

static inline bool query_log_is_on(const struct execute_host *h)
{
    return __builtin_expect(h->limits->query_log_bytes_max != 0, 0);
}

/* These set r->logged, if the request belongs in the log. Its statements must be compiled, and its
 * values bound. */
void query_log_begin(struct request *r, const struct query_params *p, bool is_prepared);
void query_log_begin_batch(struct request *r, const struct request_batch *b);
/* Appends the line of r->logged to the lines of the host. */
void query_log_succeeded(struct request *r);

#endif
