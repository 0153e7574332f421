/* What the kinds of change share. */
#ifndef CQL_SCHEMA_CHANGE_CHANGE_PRIV_H
#define CQL_SCHEMA_CHANGE_CHANGE_PRIV_H

#include "cql/schema/change.h"
#include "cql/schema/schema_priv.h"

/* Returns ERR_UNAUTHORIZED with Cassandra's text for a system keyspace. permission is such as
 * "ALTER", resource such as "<keyspace system_auth>". */
err_t change_check_modifiable(struct bytes keyspace, const char *permission, struct bytes resource,
                              struct fail *fail);
/* Returns "<all tables in ks>", in fail's arena. */
struct bytes change_resource_all_tables(struct bytes keyspace, struct fail *fail);
/* True if the name has letters, digits and underscores, and nothing else. */
bool change_is_word(struct bytes name);
/* Returns ERR_CONFIG with Cassandra's text for what cannot be the name of a table or view. */
err_t change_check_table_name(struct bytes keyspace, struct bytes name, struct fail *fail);
/* Finishes next and gives it back in change, or releases it if its content is that of s. */
void change_done(const struct schema *s, struct schema *next, enum schema_event_kind kind,
                 enum schema_target target, struct bytes keyspace, struct bytes name,
                 struct schema_change *change);

/* --- change_table.c */
/* Indexes of columns are 16 bits wide, with room for marks. */
#define TABLE_COLUMNS_MAX 32000
/* Gives the slot of a new table of `next`, which is made of s. ERR_INVALID: there can be no
 * more. */
err_t change_take_slot(const struct schema *s, struct schema *next, uint32_t *slot,
                       struct fail *fail) MUST_USE;

/* --- change_index.c */
/* Returns ERR_INVALID if the column has indexes. what is "Cannot drop" or "Can't rename". */
err_t change_check_indexes(const struct table *t, const struct column *c, const char *what,
                           struct fail *fail) MUST_USE;

/* --- change_items.c */
/* Returns ERR_INVALID if the table has deletion protection, and names it in fail->name. Each change
 * that removes all rows of a table asks this. */
err_t change_check_unprotected(const struct table *t, struct fail *fail) MUST_USE;

/* --- change_function.c */
/* Appends the names of functions that have the type, or of aggregates that have it in INITCOND. */
void change_functions_using(const struct schema *s, const struct user_type *ut, bool in_initcond,
                            struct buf *out);
/* Puts udt in the place of ut wherever functions have it, by means of replace(). */
void change_types_of_functions(const struct schema *s, struct schema *next,
                               const struct user_type *ut, const struct type *udt,
                               const struct type *(*replace)(struct arena *a, const struct type *t,
                                                             const struct type *udt));

/* --- change_compact.c */
/* Gives a new dense table without a value (compact.h) its hidden column. t is being edited. */
void change_add_dense_value(struct schema *next, struct table *t);
/* Returns ERR_INVALID if the column cannot go, as the rows of a COMPACT STORAGE table are held by
 * it. t may be being edited. */
err_t change_check_compact_drop(const struct table *t, struct bytes name, struct fail *fail);

/* Drops the directories of a view, or empties those of all views of a table. next is the schema
 * that is being made of s. */
void change_drop_directories(const struct schema *s, struct schema *next, const struct index *view);
void change_truncate_directories(const struct schema *s, struct schema *next,
                                 const struct table *base);

#endif
