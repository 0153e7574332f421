/* Who asks the admin interface by a role's name and password (RFC 7617, Basic), where clients must
 * log in. Passwords are checked where those of clients are (server/node/passwords.h), and as slowly
 * when they are wrong. */
#ifndef SERVER_ADMIN_LOGIN_H
#define SERVER_ADMIN_LOGIN_H

#include "server/admin/admin.h"

/* Has the password checked, and then calls then(). `encoded` is what follows "Basic". Returns false
 * and does nothing if that is not a name and a password. */
bool admin_login_begin(struct admin_request *r, struct bytes encoded, admin_route *then);
/* For then(): sets the caller's role and name. ERR_UNAUTHORIZED if the login has failed, and
 * ERR_OVERLOADED if it was not checked. */
err_t admin_login_end(struct admin_request *r, struct fail *fail) MUST_USE;
/* Returns the request that waits for a reply of VERB_PASSWORD. */
struct admin_request *admin_login_request(const struct message *m);

#endif
