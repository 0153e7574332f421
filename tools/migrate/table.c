/* See table.h. */
#include "tools/migrate/table.h"

#include <stdlib.h>

static int compare(const void *a, const void *b)
{
    const struct column *x = a, *y = b;
    if (x->kind != y->kind)
        return x->kind < y->kind ? -1 : 1;
    if (x->kind <= COLUMN_CLUSTERING)
        return (x->position > y->position) - (x->position < y->position);
    return bytes_compare(x->name, y->name);
}

void table_arrange(struct table *t)
{
    qsort(t->columns, t->count, sizeof *t->columns, compare);
    t->partition_count = t->keys_count = t->statics_count = 0;
    t->selected[FROM] = t->selected[TO] = 0;
    for (uint16_t i = 0; i < t->count; i++) {
        struct column *c = &t->columns[i];
        t->partition_count += c->kind == COLUMN_PARTITION;
        t->keys_count += c->kind <= COLUMN_CLUSTERING;
        t->statics_count += c->kind == COLUMN_STATIC;
        t->counters = t->counters || bytes_equal_str(c->type_text, "counter");
        for (enum side side = FROM; side < SIDES; side++) {
            c->at[side] = t->selected[side];
            t->selected[side] += column_has_time(c, side) ? 3 : 1;
        }
    }
}

void table_columns(const struct table *t, enum column_kind kind, uint16_t *first, uint16_t *count)
{
    uint16_t statics_end = t->keys_count + t->statics_count;
    switch (kind) {
    case COLUMN_PARTITION: *first = 0, *count = t->partition_count; return;
    case COLUMN_CLUSTERING:
        *first = t->partition_count, *count = t->keys_count - t->partition_count;
        return;
    case COLUMN_STATIC: *first = t->keys_count, *count = t->statics_count; return;
    case COLUMN_REGULAR: *first = statics_end, *count = t->count - statics_end; return;
    }
}

const struct column *table_find_column(const struct table *t, struct bytes name)
{
    for (uint16_t i = 0; i < t->count; i++)
        if (bytes_equal(t->columns[i].name, name))
            return &t->columns[i];
    return NULL;
}

static void put_table(const struct table *t, struct buf *out)
{
    identifier_print(t->keyspace, out);
    buf_u8(out, '.');
    identifier_print(t->name, out);
}

static void put_where(const struct table *t, bool partition_only, struct buf *out)
{
    uint16_t n = partition_only ? t->partition_count : t->keys_count;
    for (uint16_t i = 0; i < n; i++) {
        buf_put_str(out, i ? " AND " : " WHERE ");
        identifier_print(t->columns[i].name, out);
        buf_put_str(out, " = ?");
    }
}

static void put_token(const struct table *t, struct buf *out)
{
    buf_put_str(out, "token(");
    for (uint16_t i = 0; i < t->partition_count; i++) {
        buf_put_str(out, i ? ", " : "");
        identifier_print(t->columns[i].name, out);
    }
    buf_u8(out, ')');
}

void table_put_select(const struct table *t, enum side side, struct buf *out)
{
    buf_put_str(out, "SELECT ");
    for (uint16_t i = 0; i < t->count; i++) {
        const struct column *c = &t->columns[i];
        buf_put_str(out, i ? ", " : "");
        identifier_print(c->name, out);
        if (!column_has_time(c, side))
            continue;
        buf_put_str(out, ", WRITETIME(");
        identifier_print(c->name, out);
        buf_put_str(out, "), TTL(");
        identifier_print(c->name, out);
        buf_u8(out, ')');
    }
    buf_put_str(out, " FROM ");
    put_table(t, out);
    buf_put_str(out, " WHERE ");
    put_token(t, out);
    buf_put_str(out, " > ? AND ");
    put_token(t, out);
    buf_put_str(out, " <= ?");
}

static void put_insert(const struct table *t, bool key_only, struct buf *out)
{
    uint16_t marks = 0;
    buf_put_str(out, "INSERT INTO ");
    put_table(t, out);
    for (uint16_t i = 0; i < t->count; i++) {
        const struct column *c = &t->columns[i];
        if (c->kind > COLUMN_CLUSTERING &&
            (key_only || c->kind != COLUMN_REGULAR || !column_is_plain(c)))
            continue;
        buf_put_str(out, marks++ ? ", " : " (");
        identifier_print(c->name, out);
    }
    for (uint16_t i = 0; i < marks; i++)
        buf_put_str(out, i ? ", ?" : ") VALUES (?");
    buf_put_str(out, key_only ? ") USING TIMESTAMP ?" : ") USING TIMESTAMP ? AND TTL ?");
}

static void put_update(const struct table *t, enum column_kind kind, struct buf *out)
{
    uint16_t first, count, marks = 0;
    table_columns(t, kind, &first, &count);
    buf_put_str(out, "UPDATE ");
    put_table(t, out);
    buf_put_str(out, " USING TIMESTAMP ? AND TTL ? SET ");
    for (uint16_t i = first; i < first + count; i++)
        if (column_is_plain(&t->columns[i])) {
            buf_put_str(out, marks++ ? ", " : "");
            identifier_print(t->columns[i].name, out);
            buf_put_str(out, " = ?");
        }
    put_where(t, kind == COLUMN_STATIC, out);
}

/* "c = c + ?", or each field of a user type. */
static void put_add(const struct column *c, char sign, struct buf *out)
{
    if (c->type && c->type->id == TYPE_UDT) {
        for (uint16_t i = 0; i < c->type->params_count; i++) {
            buf_put_str(out, i ? ", " : "");
            identifier_print(c->name, out);
            buf_u8(out, '.');
            identifier_print(c->type->field_names[i], out);
            buf_put_str(out, " = ?");
        }
        return;
    }
    identifier_print(c->name, out);
    buf_put_str(out, " = ");
    identifier_print(c->name, out);
    buf_printf(out, " %c ?", sign);
}

static void put_of_column(const struct table *t, enum statement s, const struct column *c,
                          struct buf *out)
{
    if (s == STATEMENT_CLEAR) {
        buf_put_str(out, "DELETE ");
        identifier_print(c->name, out);
        buf_put_str(out, " FROM ");
        put_table(t, out);
        buf_put_str(out, t->counters ? "" : " USING TIMESTAMP ?");
    } else {
        buf_put_str(out, "UPDATE ");
        put_table(t, out);
        buf_put_str(out, s == STATEMENT_ADD      ? " USING TIMESTAMP ? AND TTL ? SET "
                         : s == STATEMENT_REMOVE ? " USING TIMESTAMP ? SET "
                                                 : " SET ");
        put_add(c, s == STATEMENT_REMOVE ? '-' : '+', out);
    }
    put_where(t, c->kind == COLUMN_STATIC, out);
}

void table_put_statement(const struct table *t, enum statement s, uint16_t column, struct buf *out)
{
    switch (s) {
    case STATEMENT_INSERT: put_insert(t, false, out); return;
    case STATEMENT_INSERT_KEY: put_insert(t, true, out); return;
    case STATEMENT_UPDATE: put_update(t, COLUMN_REGULAR, out); return;
    case STATEMENT_UPDATE_STATIC: put_update(t, COLUMN_STATIC, out); return;
    case STATEMENT_DELETE:
        buf_put_str(out, "DELETE FROM ");
        put_table(t, out);
        buf_put_str(out, " USING TIMESTAMP ?");
        put_where(t, false, out);
        return;
    case STATEMENT_ADD:
    case STATEMENT_REMOVE:
    case STATEMENT_CLEAR:
    case STATEMENT_COUNT: put_of_column(t, s, &t->columns[column], out); return;
    }
}

uint32_t table_statement_number(const struct table *t, enum statement s, uint16_t column)
{
    (void)t;
    return s < STATEMENT_ADD ? s : STATEMENT_ADD + 4u * column + (uint32_t)(s - STATEMENT_ADD);
}

uint32_t table_statements(const struct table *t)
{
    return STATEMENT_ADD + 4u * t->count;
}
