/* Tables of items, which hold the data of DynamoDB's API:
 *
 *     CREATE TABLE dynamodb."Orders"
 *         (pk text, sk decimal, item text, size int, PRIMARY KEY (pk, sk))
 *         WITH transactional_mode = 'mixed_reads' AND dynamodb = '{"TableName": ...}'
 *
 * `item` is the canonical text of the whole item, and `size` its item_size(). The option `dynamodb`
 * is the definition (cql/item/table.h). Each index in it is a materialized view, which is created
 * and dropped together with the change of the definition. The key columns of such a view are
 * *computed* from `item`, unless they are in the table's key. */
#ifndef CQL_SCHEMA_ITEMS_H
#define CQL_SCHEMA_ITEMS_H

#include "cql/item/table.h"
#include "cql/schema/change.h"

/* Each keyspace with tables of items has one hidden table of items for the ClientRequestTokens of
 * transactions. No user's table can have a hyphen in its name. */
#define ITEMS_TOKENS_TABLE "request-tokens"
enum { ITEMS_TOKEN_TTL_S = 600 };

/* False for a copy in another keyspace, or with too short a name: the API cannot refer to it. */
static inline bool items_are_served(const struct table *t)
{
    return bytes_equal_str(t->keyspace, DYNAMODB_KEYSPACE) && t->name.n >= 3;
}

static inline bool items_have_stream(const struct table *t)
{
    return t->items && t->items->stream_view_type.n;
}

static inline bool items_have_stream_in(const struct schema *s, const struct uuid *table_id)
{
    const struct table *t = s->marks & SCHEMA_HAS_ITEMS ? schema_table_by_id(s, table_id) : NULL;
    return t && items_have_stream(t);
}

/* The regular columns, in the order of their names. */
static inline const struct column *items_text_column(const struct table *t)
{
    return &t->columns[t->columns_count - 2];
}
static inline const struct column *items_size_column(const struct table *t)
{
    return &t->columns[t->columns_count - 1];
}
/* Returns the name of the column that has an attribute of a key, in the table or in an index's
 * view. */
const char *items_key_column(const struct item_table *t, const struct item_key_schema *key,
                             size_t place);

/* Reads the definition of t into a. Returns ERR_INVALID if there is none, or if the columns of t do
 * not fit it. */
err_t items_read(const struct table *t, struct arena *a, const struct item_table **out,
                 struct fail *fail) MUST_USE;

/* A computed column of a view's key. */
struct computed_key {
    uint32_t id; /* no column of the base table has it */
    struct bytes name;
    struct item_key_attribute attribute;
    uint16_t bytes_max;
};
/* Appends one to the list that is stored with the view's entries (index.computed). */
void computed_key_put(struct buf *list, const struct computed_key *k);
/* Returns false if the view, which may be NULL, has no computed column with that id. */
bool view_computed_key(const struct index *view, uint32_t id, struct computed_key *out);
/* Returns the value of the column, given the cell `item`. If it is null, the row is not in the
 * view. Entries, pointers and reads of the view all use this function. */
static inline struct bytes computed_key_value(const struct computed_key *k, struct bytes item,
                                              struct arena *a)
{
    return item_index_value(item, &k->attribute, k->bytes_max, a);
}

/* Checks the tables of items that differ between `before` and `after`, and gives them their views.
 * `sets_options` is true if the statement may change such a table at all. step->schema is NULL if
 * there is nothing to do. Returns ERR_ALREADY_EXISTS for a change of an outdated definition. */
err_t items_follow_tables(const struct schema *before, const struct schema *after,
                          bool sets_options, const struct schema_env *env,
                          struct schema_change *step, struct fail *fail) MUST_USE;
/* The table on which a node has based a change. That node's schema may be outdated. */
struct items_basis {
    struct uuid id;
    struct bytes name, definition;
};
/* Returns that of a table of items, with copies in the arena. */
const struct items_basis *items_basis_of(const struct table *t, struct arena *a);
/* Returns ERR_ALREADY_EXISTS unless s has that table with that definition. basis may be NULL. */
err_t items_check_basis(const struct schema *s, const struct items_basis *basis,
                        struct fail *fail) MUST_USE;

/* The extension of a table that is deleting. Each DROP TABLE gives it another value. DESCRIBE omits
 * it, so that a restored table is not dropped again. */
#define ITEMS_DELETING "dynamodb_deleting"
struct bytes items_deleting_mark(const struct table *t);
/* Returns ERR_INVALID, with a message that says that t is deleting. */
err_t items_refuse_deleting(const struct table *t, struct fail *fail);
/* Drops a table of items with its views. Its streams stay (kept_logs.h). If it has any, and
 * env->defers_drops is set, it is only marked as deleting: see server/parts/item_drops.h. */
err_t items_drop_table(const struct schema *s, const struct table *t, const struct schema_env *env,
                       struct schema_change *change, struct fail *fail) MUST_USE;

#endif
