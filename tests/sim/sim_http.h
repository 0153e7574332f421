/* The clients' side of DynamoDB's API. An operation whose text is a target and a body goes over
 * HTTP to the client's node, instead of over its CQL connection. Some requests are sent in pieces,
 * pipelined with health checks, or abandoned by closing the connection.
 *
 * The answer has the code of the native protocol that means the same, so that the checks of
 * liveness and health apply. A failed condition counts as a success, as it does for an LWT. */
#ifndef TESTS_SIM_SIM_HTTP_H
#define TESTS_SIM_SIM_HTTP_H

#include "cql/types/json_tree.h"
#include "tests/sim/sim.h"

/* The text of an operation begins with one of these. Its JSON has single quotes for double ones. */
#define ITEMS_API(operation)   "DynamoDB_20120810." operation " "
#define STREAMS_API(operation) "DynamoDBStreams_20120810." operation " "

/* Between continents, a change of the schema times out if two others overtake it. The other
 * workloads require theirs to succeed, so the tables of items stay as they are there. */
static inline bool sim_may_change_often(const struct sim *s)
{
    return s->phase == SIM_RUN && (s->options.dcs_count == 1 || s->options.dc_latency_us < 40000);
}

bool sim_op_is_http(const struct sim_op *op);
/* Sends the client's operation. Returns false if its node refuses the connection. */
bool sim_http_send(struct sim_client *c);

/* True if a condition of the request has failed. */
bool sim_http_is_rejected(const struct sim_answer *a);
/* Returns the natural number in an attribute's value, or 0 if that is NULL. */
int64_t sim_value_number(const struct json *value);

/* What a client knows of a request, which it may send several times if it has a token. */
struct attempts {
    enum { ATTEMPTS_REFUSED, ATTEMPTS_UNKNOWN, ATTEMPTS_REJECTED, ATTEMPTS_DONE } outcome;
    bool has_token;
    bool was_unknown; /* an attempt before the first success was lost, or was answered with 500 */
    uint32_t count;
    int64_t start_us, end_us; /* of the first attempt, and of the one that settled the outcome */
};
/* Ends the body of a TransactWriteItems after its last action, mostly with a token. */
void attempts_end_transaction(struct sim *s, struct attempts *x, struct sim_op *op);
/* Mostly gives a write an SDK's invocation id. All have the same, so its text must be unique. */
void attempts_invoke(struct sim *s, struct attempts *x, struct sim_op *op);
/* Notes an answer. Returns true if the operation is to be sent again. */
bool attempts_note(struct sim *s, struct attempts *x, struct sim_op *op,
                   const struct sim_answer *a);

#endif
