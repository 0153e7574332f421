/* Schemas as earlier releases have stored them, for the tests of their readers and migrations. */
#ifndef TESTS_UNIT_SCHEMA_OLD_SCHEMA_H
#define TESTS_UNIT_SCHEMA_OLD_SCHEMA_H

#include "cql/schema/index.h"
#include "cql/schema/schema_priv.h"

/* Returns a new reference to s without the credit of expiring atoms: see schema_give_credit(). */
static inline struct schema *old_schema_without_credit(const struct schema *s)
{
    const struct table *t;
    struct schema *old = schema_clone(s);
    for (size_t i = 0; (t = schema_next_table(s, NULL, &i));)
        if (t->kind == TABLE_KIND_USER)
            option_map_del(&schema_edit_table(old, t)->options.extensions,
                           bytes_str("purged_credit"));
    schema_finish(old);
    return old;
}

/* Likewise with t's first index from before approximate search, which lacks a hidden option. */
static inline struct schema *old_schema_without_recall(const struct schema *s,
                                                       const struct table *t)
{
    struct schema *old = schema_clone(s);
    option_map_del(&schema_edit_table(old, t)->indexes->options, bytes_str(INDEX_DEFAULT_RECALL));
    schema_finish(old);
    return old;
}

#endif
