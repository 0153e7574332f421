/* Statements as they may be kept: without the passwords in them, or without any value. */
#ifndef CQL_LANG_REDACT_H
#define CQL_LANG_REDACT_H

#include "cql/base/arena.h"

/* Returns text, or, when a password may follow in it, a copy in a that ends with "PASSWORD *******"
 * (so does Cassandra's audit log). The text may be anything: also a statement that cannot be parsed
 * is kept in traces and logs. Statements about data stay whole, whatever their columns are called.
 * Costs one pass. */
struct bytes cql_redact(struct bytes text, struct arena *a);

/* Returns a statement, in a, with "?" for each of its constants, without its comments, and with one
 * blank where it has any. Of a list of values eight are shown. One that is longer than about
 * bytes_max, or cannot be cut into tokens, ends with "…" there. It reads no more than some thousand
 * bytes of the text. */
struct bytes cql_without_values(struct bytes text, size_t bytes_max, struct arena *a);

#endif
