/* What a role that has logged in may do through the admin interface. Reading needs SELECT on ALL
 * MBEANS and changing needs EXECUTE, as in Cassandra's JMX. A request without a role passes these
 * checks, because http.h has already decided on it. All errors are ERR_UNAUTHORIZED. */
#ifndef SERVER_ADMIN_AUTHORIZE_H
#define SERVER_ADMIN_AUTHORIZE_H

#include "server/admin/admin.h"

/* Checks the caller's address, its access to this datacenter, and its permissions for the method
 * and for r->command, if that is set. */
err_t admin_authorize(struct admin_request *r, struct fail *fail) MUST_USE;
/* Returns the argument "reader" for a question whose answer has keys: see
 * server/shard/shown_key.h. */
static inline json_int_t admin_reader(const struct admin_request *r)
{
    return r->caller.has_token ? ROLE_OWNER : r->caller.role;
}
/* Checks one more permission. `why` is NULL, or a clause that explains why it is needed. */
err_t admin_need(struct admin_request *r, enum permission p, struct bytes resource, const char *why,
                 struct fail *fail) MUST_USE;

#endif
