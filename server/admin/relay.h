/* Runs a command of the admin interface on other nodes, and combines their answers. This is how the
 * repair console and nodetool's commands for the whole cluster reach all nodes.
 *
 * A request asks for it with the argument run_on, which is "all" or a host ID. The command's row in
 * routes.def must allow that. The node that gets the request checks the permissions; the others
 * trust it, as they do for a write. Each node logs the command under the user's name. An internal
 * command also gets the user's role, to check permissions on what only its node knows.
 *
 * The answer has "nodes_count", the number of nodes that ran the command. A GET lists the others in
 * "missing": [{"address", "error"}]. A POST fails with 503 unless all have run it, and is not
 * undone on those that have.
 *
 * The request of a VERB_RELAY is the JSON {"command", "args", "user", "role"}, and its reply is the
 * JSON that an HTTP client would get. */
#ifndef SERVER_ADMIN_RELAY_H
#define SERVER_ADMIN_RELAY_H

#include "server/admin/admin.h"

#define RELAY_ARGUMENT "run_on"
/* The reason that relay_failures() gives for a node of an earlier release. */
#define RELAY_UNKNOWN_COMMAND "its release does not have this command"

/* The merge function for answers that consist of counts. */
void relay_add_counts(json_t *sum, json_t *answer);
/* Takes the place of the command's route. */
void relay_begin(struct admin_request *r);
/* Runs a command as one step of another route, and takes over the reference to args. then() reads
 * the result with the next two functions. It may be called at once. */
enum relay_scope { RELAY_TO_ALL, RELAY_TO_SELF };
void relay_ask(struct admin_request *r, const char *command, enum relay_scope scope, json_t *args,
               admin_route *then);
/* Returns the merged answers, which belong to the request. */
const json_t *relay_sum(const struct admin_request *r);
/* True if every node that was meant has run the command. */
bool relay_is_complete(const struct admin_request *r);
/* Returns the nodes that have not run it, with their reasons, in the request's arena. It returns
 * NULL if there are none. With only_asked, those that are down or out of reach do not count. */
const char *relay_failures(struct admin_request *r, bool only_asked);
/* x may be NULL. */
void relay_free(struct relay *x);
/* Takes a node's reply, and returns the request that has waited for it. */
struct admin_request *relay_take_reply(struct message_bytes *m);
/* Runs the command that a node has sent, and replies when it is answered. */
void relay_serve(struct admin *a, struct message_bytes *m);

#endif
