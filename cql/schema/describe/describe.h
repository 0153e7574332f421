/* CQL text that makes a keyspace, table, type or function again, byte for byte as the server-side
 * DESCRIBE of Cassandra 5.0 prints it.
 *
 * Appends to out, without a newline at the end. Our own table option tombstone_gc is printed only
 * where it differs from the default, so the text of an ordinary table is Cassandra's. Pure. */
#ifndef CQL_SCHEMA_DESCRIBE_DESCRIBE_H
#define CQL_SCHEMA_DESCRIBE_DESCRIBE_H

#include "cql/schema/index.h"
#include "cql/schema/schema.h"

void describe_keyspace(const struct keyspace *ks, struct buf *out);
/* With with_internals the text has the table's id too, and the drops and additions that led to the
 * columns of now. */
void describe_table(const struct table *t, bool with_internals, struct buf *out);
/* The statement that makes a table WITH COMPACT STORAGE, which describe_table() shows in a comment
 * only, as Cassandra does. */
void describe_compact_table(const struct table *t, struct buf *out);
/* The statement that gives the log of a table its options: describe_table() shows a log in a
 * comment only, as its base table makes it. */
void describe_log_options(const struct table *log, struct buf *out);
void describe_index(const struct table *t, const struct index *x, struct buf *out);
void describe_type(const struct user_type *ut, struct buf *out);

/* keyspace: that of the view and its base table in the text. */
void describe_view(const struct schema *s, const struct mview *v, struct bytes keyspace,
                   struct buf *out);
void describe_function(const struct user_function *f, struct buf *out);
/* Appends "f(int, text)", the name in quotes where it needs them. */
void describe_function_name(const struct user_function *f, struct buf *out);

/* Returns the types of ks in the schema, each after those that it is made of, otherwise by name;
 * *count of them, in a. */
const struct user_type **describe_types_order(const struct schema *s, const struct keyspace *ks,
                                              struct arena *a, size_t *count);

/* Returns the bucket of a column's name in a Java HashMap of count names. Cassandra's texts take
 * them in that order. */
uint32_t describe_name_place(struct bytes name, size_t count);

/* Appends 'text', with every ' doubled. */
void describe_string(struct bytes text, struct buf *out);
/* Appends {'key': 'value', …}. */
void describe_map(const struct option_map *m, struct buf *out);

#endif
