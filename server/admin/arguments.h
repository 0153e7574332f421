/* Parses the target and the body of an HTTP request into a command and its arguments.
 *
 * A tree of JSON values can be 80 times the size of its text, and a request can outlive its
 * connection. So the memory is estimated before parsing, and charged to a budget of the node until
 * the request is freed. Large requests and unchecked passwords may fill only half of the budget, so
 * that they cannot keep out the commands of the node's owner. */
#ifndef SERVER_ADMIN_ARGUMENTS_H
#define SERVER_ADMIN_ARGUMENTS_H

#include "server/admin/admin.h"
#include "server/http/reader.h"

enum { ADMIN_JSON_VALUES_MAX = 50000, ADMIN_REQUESTS_MIB_MAX = 64 };

#define ADMIN_JOLOKIA "/jolokia"

/* Returns the name of the command, which is a part of the target. */
struct bytes arguments_command(const struct http_message *m);
/* Charges the request itself. False if it has been refused. */
bool arguments_admit(struct admin_request *r, bool has_password);
/* Charges the arguments, and sets r->args. False if the request has been refused. */
bool arguments_parse(struct admin_request *r, const struct http_message *m);

#endif
