/* Statements as they may be kept: without the passwords in them, or without any value. */
#ifndef CQL_LANG_REDACT_H
#define CQL_LANG_REDACT_H

#include "cql/base/arena.h"

/* True if the text has the word "password", in any case, or cql_mentions_new_key(). The text may be
 * anything. Quotes and tokens are ignored, because a mistyped statement contains its password all
 * the same. */
bool cql_mentions_password(struct bytes text);
/* True if it has the words CREATE ACCESS KEY, behind which a secret may be in any place. */
bool cql_mentions_new_key(struct bytes text);

/* Returns text, or if it mentions a password, a copy in a that ends with "PASSWORD *******", as in
 * Cassandra's audit log, or with "CREATE ACCESS KEY *******". */
struct bytes cql_redact(struct bytes text, struct arena *a);

/* Returns a valid statement with the same meaning, in which asterisks replace each sequence of
 * comments that mentions a password. The result is text itself, or a copy in a. */
struct bytes cql_redact_comments(struct bytes text, struct arena *a);

/* Returns a statement, in a, with "?" for each of its constants, without its comments, and with one
 * blank where it has any. Of a list of values eight are shown. One that is longer than about
 * bytes_max, or cannot be cut into tokens, ends with "…" there. It reads no more than some thousand
 * bytes of the text. The text must have compiled: in any other, a value may look like a name. */
struct bytes cql_without_values(struct bytes text, size_t bytes_max, struct arena *a);

#endif
