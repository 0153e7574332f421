/* Statements about roles and permissions: what they make of the roles, and what they list. Texts
 * and the order of checks are Cassandra's. Pure. */
#ifndef CQL_PLAN_ACCESS_ACCESS_CHANGE_H
#define CQL_PLAN_ACCESS_ACCESS_CHANGE_H

#include "cql/base/prng.h"
#include "cql/plan/access/needs.h"
#include "cql/plan/ddl/describe.h"
#include "cql/schema/change.h"

/* A password can be changed so often only: hashing takes a while. */
enum { PASSWORD_REST_S = 5 };

/* Makes the next roles of those that who->access has; *out is one reference, or NULL when there is
 * nothing to do. Passwords must have been hashed: see access_password(). new_key has the id and the
 * secret for a CREATE ACCESS KEY, and is NULL for other statements. */
err_t plan_access_change(const struct ast_statement *s, const struct schema *schema,
                         const struct requester *who, const struct schema_env *env,
                         const struct access_key *new_key, struct access **out,
                         struct fail *fail) MUST_USE;
/* Returns the password in the clear that a CREATE or ALTER sets, or null. */
struct bytes access_password(const struct ast_statement *s);
/* Returns ERR_OVERLOADED if the role's password was changed a moment ago. */
err_t access_password_rests(const struct ast_statement *s, const struct access *access,
                            int64_t now_s, struct fail *fail) MUST_USE;
/* True of WITH GENERATED PASSWORD, and of CREATE GENERATED ROLE. */
bool access_generates_password(const struct ast_statement *s);
bool access_generates_name(const struct ast_statement *s);
/* Makes up the name for a CREATE GENERATED ROLE, as its OPTIONS say, in fail's arena. */
err_t access_generate_name(const struct ast_statement *s, struct prng *random, struct bytes *out,
                           struct fail *fail) MUST_USE;
/* Returns the statement's text for the role of that name, with that hash in place of its password,
 * in a. Nothing in it is left to be generated. */
struct bytes access_hashed_text(const struct ast_statement *s, struct bytes name, struct bytes hash,
                                struct arena *a);

/* Reads the id and the secret that a CREATE ACCESS KEY gives. Returns ERR_INVALID, with a message
 * that repeats neither, if they lack the form that generated ones have. */
err_t access_given_key(const struct ast_statement *s, struct access_key *out,
                       struct fail *fail) MUST_USE;
/* Returns the text of such a statement, in a, with asterisks for its secret. An id of the wrong
 * form is replaced too, as it may be the secret. */
struct bytes access_text_without_secret(const struct ast_statement *s, struct arena *a);

/* Makes the rows of LIST. With none of them, Cassandra answers without a result. */
err_t plan_access_list(const struct ast_statement *s, const struct schema *schema,
                       const struct requester *who, struct arena *a, struct describe_result *out,
                       struct fail *fail) MUST_USE;

#endif
