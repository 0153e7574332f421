/* A read as a statement, for warnings. It is what the replicas were asked for, so it has a LIMIT
 * where there are pages, and always ALLOW FILTERING. The partition key has its values; the other
 * relations stand as they were written. */
#include "cql/plan/read/select_priv.h"

#include "cql/data/mutation.h"

/* A warning's length is a [short]; keys, names and lists may be longer. */
enum { TEXT_BYTES_MAX = 8192 };

static void put_columns(const struct select *q, struct buf *out)
{
    size_t count = 0;
    for (uint16_t i = q->table->pk_count + q->table->ck_count;
         i < q->table->columns_count && !q->wildcard; i++) {
        if (!q->needed[i])
            continue;
        buf_put_str(out, count++ ? ", " : "");
        identifier_print(q->table->columns[i].name, out);
    }
    buf_put_str(out, count ? "" : "*");
}

/* Null if the command names no such partition. */
static struct bytes key_of(const struct read_command *c, struct token token)
{
    for (size_t i = 0; !c->is_range && i < c->keys_count; i++)
        if (token_of_key(c->keys[i]).value == token.value)
            return c->keys[i];
    return BYTES_NULL;
}

static void put_where(const struct select_run *r, struct bytes key, struct buf *out)
{
    const struct table *t = r->select->table;
    const struct ast_select *ast = &r->statement->ast->select;
    struct bytes *values = arena_array(r->env->arena, struct bytes, t->pk_count);
    uint8_t id[STREAM_ID_BYTES];
    key = t->kind == TABLE_KIND_CHANGE_LOG ? stream_id_of_key(key, id) : key;
    bool has_key = !bytes_is_null(key) && pk_decode(key, t->pk_count, values);
    size_t count = 0;
    for (uint16_t i = 0; has_key && i < t->pk_count; i++) {
        buf_put_str(out, count++ ? " AND " : " WHERE ");
        identifier_print(table_pk(t, i)->name, out);
        buf_put_str(out, " = ");
        type_to_literal(table_pk(t, i)->type, values[i], out);
    }
    for (size_t i = 0; i < ast->where_count; i++) {
        const struct ast_relation *x = &ast->where[i];
        const struct column *c = x->columns_count ? table_column(t, x->columns[0].text) : NULL;
        if ((has_key && c && c->kind == COLUMN_PARTITION_KEY) ||
            (x->of_between && x->op == AST_OP_LTE))
            continue;
        buf_put_str(out, count++ ? " AND " : " WHERE ");
        buf_put_bytes(out, x->source);
    }
}

static void put_order_and_limits(const struct select_run *r, struct buf *out)
{
    const struct table *t = r->select->table;
    for (uint16_t i = 0; r->command.reversed && i < t->ck_count; i++) {
        buf_put_str(out, i ? ", " : " ORDER BY ");
        identifier_print(table_ck(t, i)->name, out);
        buf_put_str(out, table_ck(t, i)->desc ? " ASC" : " DESC");
    }
    uint64_t left = r->page_left < r->limit_left ? r->page_left : r->limit_left;
    if (left != UINT64_MAX)
        buf_printf(out, " LIMIT %llu", (unsigned long long)(left + r->emitted));
    if (r->select->per_partition_limit && r->per_partition != UINT64_MAX)
        buf_printf(out, " PER PARTITION LIMIT %llu", (unsigned long long)r->per_partition);
}

const struct read_command *select_asked(const struct select_run *r)
{
    return &r->command;
}

void select_put_text(const struct select_run *r, struct token token, struct buf *out)
{
    const struct table *t = r->select->table;
    struct bytes key = key_of(&r->command, token);
    size_t end = out->n + TEXT_BYTES_MAX;
    buf_put_str(out, "SELECT ");
    put_columns(r->select, out);
    buf_put_str(out, " FROM ");
    identifier_print(t->keyspace, out);
    buf_u8(out, '.');
    identifier_print(t->name, out);
    put_where(r, key, out);
    if (out->n > end) {
        while ((out->p[end] & 0xC0) == 0x80) /* not within a character */
            end--;
        out->n = end;
        buf_put_str(out, "...");
    }
    put_order_and_limits(r, out);
    buf_put_str(out, " ALLOW FILTERING");
    if (!bytes_is_null(key))
        buf_printf(out, "; token %lld", (long long)token.value);
}
