/* A *call* is one request of the API, from its body to its response.
 *
 * An operation (operations.def) is a function that checks the parameters, and then either writes
 * the response to `out`, or starts requests of the executor with call_request(). In that case it
 * sets `take`, which gets each answer, and `then`, which runs when all have come. `then` is a step
 * like the operation itself, and may start further requests. */
#ifndef SERVER_DYNAMODB_CALL_H
#define SERVER_DYNAMODB_CALL_H

#include "cql/item/refusal.h"
#include "cql/schema/items.h"
#include "cql/types/json_tree.h"
#include "server/dynamodb/api.h"
#include "server/execute/request.h"

struct call {
    struct request_loan loan; /* the call itself, and its arena */
    struct caller *caller;
    struct execute_host *host;
    struct schema *schema; /* the host's when the call began; a reference */
    struct wall_us began;
    struct mono_us began_mono;
    struct arena arena;
    struct buf body;
    const struct json *parameters; /* they have the operation's shape (shapes.h) */
    struct bytes endpoint, region; /* as the client names them */
    /* An SDK sends the same with all attempts. It may be empty, and is valid in call_begin(). */
    struct bytes invocation_id;
    uint8_t attempt; /* as in struct request */

    /* Neither needs to be set. `take` gets errors too, and may return call_fail_as(). An error of
     * either ends the call, once no answer is pending. */
    err_t (*take)(struct call *c, const struct request *r, const struct request_result *result);
    err_t (*then)(struct call *c);
    void *state;
    uint32_t pending;
    bool has_requests; /* it has started any */

    struct fail fail;
    err_t err;
    enum api_error error;
    struct bytes error_members; /* further members of the error, each behind a comma */
    struct buf out;             /* on the heap; if it stays empty, the response is {} */
    uint32_t status;            /* 0 until `out` is the response */
};

#define X(service, operation, function) err_t serve_##function(struct call *c) MUST_USE;
#include "server/dynamodb/operations.def"
#undef X

/* --- For the connection ----------------------------------------------------------------------- */

/* Returns a call with one holder. It takes over the body. */
struct call *call_new(struct caller *caller, struct buf *body);
/* Parses the body, and runs the operation, which is api_operation_of() the target. */
err_t call_begin(struct call *c, enum api_operation operation, struct bytes target) MUST_USE;
/* Writes the audit log's line for a call that has its response, unless its requests have lines. */
void call_audit(struct call *c);
void call_take(struct call *c, const struct request *r, const struct request_result *result);
/* Takes the outcome of a step, and runs further steps until the call waits or has its response. */
void call_continue(struct call *c, err_t err);
static inline size_t call_bytes(const struct call *c)
{
    return c->body.cap + arena_bytes(&c->arena) + c->out.cap;
}
void api_error_put(enum api_error e, struct bytes message, struct bytes members, struct buf *out);

/* --- For operations --------------------------------------------------------------------------- */

/* Sets the call's error, and returns a value other than OK. Operations may also return the
 * ERR_INVALID and ERR_SYNTAX of cql/item, described in c->fail. */
err_t call_fail(struct call *c, enum api_error e, const char *format, ...)
    __attribute__((format(printf, 3, 4))) MUST_USE;
#define call_invalid(c, ...) fail_set(&(c)->fail, ERR_INVALID, __VA_ARGS__)
/* Returns err, and gives the message of an ERR_INVALID the prefix that DynamoDB has in some of its
 * checks, unless it has one. */
err_t call_count_error(struct call *c, err_t err) MUST_USE;
/* Returns the API's error for a request that has failed. call_fail_as() makes it the call's. */
enum api_error api_error_of(const struct request *r);
err_t call_fail_as(struct call *c, const struct request *r) MUST_USE;
/* True of the errors that SDKs retry. */
static inline bool api_error_is_transient(enum api_error e)
{
    return e == API_THROTTLING || e == API_INTERNAL || e == API_UNAVAILABLE;
}

/* Returns a request whose answer goes to c->take with this tag. It must be executed at once. */
struct request *call_request(struct call *c, int32_t tag);
/* Executes a SELECT of own_statement(), and copies the values. p may be changed. */
void call_select(struct request *r, struct statement *s, struct query_params *p);

/* Returns the table with this name or ARN in a schema, or NULL. */
const struct table *call_table_in(struct call *c, const struct schema *s, struct bytes name);
/* Finds it in the call's schema, or fails with ResourceNotFoundException. The second function's
 * message names the table, as those of the operations on tables do. */
err_t call_find_table(struct call *c, struct bytes name, const struct table **out) MUST_USE;
err_t call_find_named_table(struct call *c, const struct table **out) MUST_USE;
/* Returns the table name in an ARN, or the text itself if it is not an ARN. */
struct bytes arn_table_name(struct bytes arn);
/* Returns the ARN of a table or, if `kind` is not NULL, of its "index" or "stream". */
struct bytes call_arn(struct call *c, const struct item_table *t, const char *kind,
                      struct bytes name);

/* Appends "name": to an object that has begun in `out`, behind a comma unless it is the first. */
void put_member(struct buf *out, struct bytes name);
#define put_name(out, literal) put_member(out, bytes_str(literal))
/* Appends the comma before an element of a list, unless it is the first. */
void put_separator(struct buf *out);
/* Makes the response an object with one member. */
err_t call_respond_with(struct call *c, const char *name, const struct json *value);

#endif
