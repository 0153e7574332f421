/* Change data capture (CDC): tables WITH cdc = {'enabled': true}, and their change logs, in
 * ScyllaDB's layout. Each write to such a *base* table adds rows to <name>_scylla_cdc_log, which is
 * an ordinary table except for its partition key (cql/data/streams.h).
 *
 * Code that writes a change log does not need its schema: the ids of the table and of its columns
 * are derived from those of the base table. */
#ifndef CQL_SCHEMA_CDC_H
#define CQL_SCHEMA_CDC_H

#include "cql/schema/cdc_names.h"
#include "cql/schema/change.h"

/* The ids of the columns that every log has. All column ids of a log are stored in its rows, so
 * none of the numbers here may change (storage/FORMAT.md, "Change logs"). */
enum {
    CDC_COLUMN_STREAM_ID = 1,
    CDC_COLUMN_TIME = 2,
    CDC_COLUMN_SEQUENCE = 3,
    CDC_COLUMN_OPERATION = 4,
    CDC_COLUMN_TTL = 5,
    CDC_COLUMN_END = 6,
    CDC_COLUMNS_END
};
/* What a log may have for a column c: c, cdc$deleted_c, and cdc$deleted_elements_c. */
enum cdc_aspect { CDC_VALUE = 0, CDC_DELETED = 1, CDC_DELETED_ELEMENTS = 2, CDC_ASPECTS };
/* The ids from the first on belong to the base table's columns: so many to each. */
#define CDC_BASE_IDS_FIRST 7
#define CDC_BASE_IDS_EACH  3
_Static_assert(CDC_COLUMNS_END <= CDC_BASE_IDS_FIRST && CDC_ASPECTS <= CDC_BASE_IDS_EACH,
               "a new column of change logs needs an id that no stored column has");
static inline uint32_t cdc_column_id(uint32_t base_column_id, enum cdc_aspect aspect)
{
    return CDC_BASE_IDS_FIRST + (base_column_id - 1) * CDC_BASE_IDS_EACH + aspect;
}

/* Returns the id of a table's log, and for that of a log the base table's. */
static inline struct uuid cdc_other_id(struct uuid id)
{
    store_be32(id.b + 12, ~load_be32(id.b + 12));
    return id;
}
/* Returns the log of a table, also while nothing is written to it; NULL if it has none. */
static inline const struct table *cdc_log_of(const struct schema *s, const struct table *base)
{
    struct uuid id = cdc_other_id(base->id);
    const struct table *log = schema_table_by_id(s, &id);
    return log && log->kind == TABLE_KIND_CHANGE_LOG && log->dropped_items == NULL ? log : NULL;
}
/* Returns the name of t, or that of its base table if t is a log. */
static inline struct bytes cdc_base_name(const struct table *t)
{
    return bytes_of(t->name.p,
                    t->name.n - (t->kind == TABLE_KIND_CHANGE_LOG ? strlen(CDC_LOG_SUFFIX) : 0));
}
/* True of those two tables of system_distributed. They are made, not stored, and are listed in
 * system_schema once some table has the option. */
static inline bool table_tells_streams(const struct table *t)
{
    return t->kind == TABLE_KIND_VIRTUAL && bytes_equal_str(t->keyspace, "system_distributed");
}
/* True if a write to the table must read the rows that it changes. */
static inline bool cdc_has_images(const struct table *t)
{
    const struct cdc_option *o = &t->options.changes;
    return o->enabled && (o->preimage != CDC_PREIMAGE_NONE || o->postimage);
}

/* Makes, changes and drops logs as their base tables demand that were changed between `before` and
 * `after`. step->schema is NULL if there is nothing to do. Returns ERR_INVALID for a table that can
 * have no log, and for a change that a log cannot have; ERR_UNAUTHORIZED if one in use was
 * dropped. */
err_t cdc_follow_tables(const struct schema *before, const struct schema *after,
                        struct schema_change *step, struct fail *fail) MUST_USE;

#endif
