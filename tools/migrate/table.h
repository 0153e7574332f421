/* A table as both servers have it, and the statements that read and write its rows. Pure. */
#ifndef TOOLS_MIGRATE_TABLE_H
#define TOOLS_MIGRATE_TABLE_H

#include "cql/types/type.h"
#include "tools/migrate/options.h"

enum column_kind { COLUMN_PARTITION, COLUMN_CLUSTERING, COLUMN_STATIC, COLUMN_REGULAR };

struct column {
    struct bytes name, type_text; /* as system_schema has them */
    enum column_kind kind;
    int32_t position;        /* of a key column */
    bool descending;         /* CLUSTERING */
    bool multicell;          /* each element is a cell of its own */
    bool timeless[SIDES];    /* that server does not report the write times of its cells */
    const struct type *type; /* as the answer to PREPARE has it; never says frozen */
    /* The value's index in a row of each server's SELECT. Its write time and TTL follow it, if the
     * server reports them. The keys come first, so they have the same index on both sides. */
    uint16_t at[SIDES];
};

struct table {
    struct bytes keyspace, name;
    struct column *columns; /* by kind, keys by position, else by name */
    uint16_t count, partition_count, keys_count, statics_count;
    uint16_t selected[SIDES]; /* values in a row of the SELECT */
    bool counters, is_compact;
    int32_t default_ttl_s;
};

enum statement {
    STATEMENT_INSERT,        /* keys, plain regular columns, time, TTL */
    STATEMENT_INSERT_KEY,    /* keys, time: a row that is only a key, with the table's own TTL */
    STATEMENT_UPDATE,        /* time, TTL, plain regular columns, keys */
    STATEMENT_UPDATE_STATIC, /* time, TTL, plain static columns, partition key */
    STATEMENT_DELETE,        /* time, keys */
    /* Of one column that has several cells. Keys: the partition key's only when it is static. */
    STATEMENT_ADD,    /* time, TTL, elements (a user type: its fields), keys */
    STATEMENT_REMOVE, /* time, set of elements or of a map's keys, keys */
    STATEMENT_CLEAR,  /* time (not for a counter), keys */
    STATEMENT_COUNT,  /* of one counter: what to add, keys */
};

/* Orders the columns and sets all that follows from them: counts and places. */
void table_arrange(struct table *t);
/* Columns [first, first + count) of a kind. */
void table_columns(const struct table *t, enum column_kind kind, uint16_t *first, uint16_t *count);
/* Returns NULL if the table has no such column. */
const struct column *table_find_column(const struct table *t, struct bytes name);
static inline bool column_has_time(const struct column *c, enum side side)
{
    return c->kind >= COLUMN_STATIC && !c->timeless[side];
}
/* Whether the column is written together with others of its kind. */
static inline bool column_is_plain(const struct column *c)
{
    return c->kind >= COLUMN_STATIC && !c->multicell;
}

/* The SELECT of a token range. Its markers are the token before the first one, and the last one. */
void table_put_select(const struct table *t, enum side side, struct buf *out);
/* column: an index, for statements of one column. */
void table_put_statement(const struct table *t, enum statement s, uint16_t column, struct buf *out);
/* Statements have a number each, below table_statements(). */
uint32_t table_statement_number(const struct table *t, enum statement s, uint16_t column);
uint32_t table_statements(const struct table *t);

#endif
