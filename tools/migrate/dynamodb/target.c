/* See target.h. server/execute/execute_import_item.c defines the request and its answers. */
#include "tools/migrate/dynamodb/target.h"

#include "cql/data/consistency.h"
#include "cql/item/export.h"
#include "cql/types/value.h"
#include "tools/migrate/replicas.h"
#include "tools/migrate/rows.h"
#include "tools/migrate/say.h"

enum { NAME_BYTES_MIN = 3, NAME_BYTES_MAX = 255, ID_BYTES = 16, COLUMNS = 3 };

static bool is_table_name(struct bytes name, struct arena *a)
{
    static const char allowed[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-";
    return name.n >= NAME_BYTES_MIN && name.n <= NAME_BYTES_MAX &&
           strspn(arena_cstr(a, name), allowed) == name.n;
}

struct bytes target_head(const struct target *t, bool overwrites, bool allows_expiry,
                         struct arena *a)
{
    struct buf head = buf_in(a);
    buf_be16(&head, IMPORT_ITEM);
    wire_put_string(&head, bytes_str(DYNAMODB_KEYSPACE));
    wire_put_string(&head, t->cql_name);
    buf_u8(&head,
           (overwrites ? IMPORT_OVERWRITES : 0) | (allows_expiry ? IMPORT_ALLOWS_EXPIRY : 0));
    if (t->identity.n)
        buf_put_bytes(&head, t->identity);
    return buf_bytes(&head);
}

err_t target_find(struct schema *s, struct bytes name, struct target *out, struct fail *fail)
{
    struct response answer;
    struct bytes row[COLUMNS];
    if (!is_table_name(name, s->arena))
        return fail_set(fail, ERR_INVALID,
                        "\"%.*s\" is not a table name, which has 3 to 255 letters, digits, dots, "
                        "hyphens and underscores",
                        BYTES_FMT(name));
    *out = (struct target){.name = name, .cql_name = item_table_cql_name(name, s->arena)};
    struct bytes question = target_head(out, false, s->options->allow_expiry, s->arena);
    TRY(server_import(s->servers[TO], s->connections[TO], question, s->arena, &answer, fail));
    if (answer.metadata.columns_count != COLUMNS || !server_row(&answer, row))
        return OK;
    if (row[0].n < ID_BYTES)
        return fail_set(fail, ERR_PROTOCOL, "TO: its description of the table is malformed");
    out->identity = row[0];
    return item_table_parse(row[1], out->cql_name, s->arena, &out->table, fail);
}

err_t target_ask_clock(const struct target *t, const struct run *r, struct net_connection *c,
                       int64_t *ahead_us_out, struct fail *fail)
{
    struct target unknown = {.cql_name = t->cql_name};
    struct response answer;
    struct bytes row[COLUMNS];
    struct bytes question = target_head(&unknown, false, r->options->allow_expiry, fail->arena);
    TRY(server_import(r->servers[TO], c, question, fail->arena, &answer, fail));
    if (answer.metadata.columns_count != COLUMNS || !server_row(&answer, row) || row[2].n != 8)
        return fail_set(fail, ERR_CONFIG, "TO: the table was deleted during the import");
    *ahead_us_out = (int64_t)((uint64_t)value_i64(row[2]) - (uint64_t)(clock_mono_ns() / 1000));
    return OK;
}

static struct buf begin_statement(const char *words, const struct target *t, struct arena *a)
{
    struct buf text = buf_in(a);
    buf_printf(&text, "%s " DYNAMODB_KEYSPACE ".", words);
    buf_put_quoted(&text, '"', t->cql_name);
    return text;
}

err_t target_create(struct schema *s, const struct described *d, struct target *t,
                    struct fail *fail)
{
    struct buf text = begin_statement("CREATE TABLE", t, s->arena);
    struct response answer;
    item_table_put_cql(&d->table, true, &text);
    TRY(replicas_create_keyspace(s, DYNAMODB_KEYSPACE, fail));
    TRY(server_query(s->servers[TO], s->connections[TO], buf_bytes(&text), s->arena, &answer,
                     fail));
    say("created the table %.*s without %s%sTTL and tags: set them after the import",
        BYTES_FMT(t->name), d->has_stream ? "stream, " : "",
        d->is_protected ? "deletion protection, " : "");
    TRY(target_find(s, t->name, t, fail));
    return t->identity.p ? OK : fail_set(fail, ERR_NOT_FOUND, "TO: the new table has been deleted");
}

static bool keys_equal(const struct item_key_schema *a, const struct item_key_schema *b)
{
    bool are_equal = a->count == b->count && a->hash_count == b->hash_count;
    for (size_t i = 0; are_equal && i < a->count; i++)
        are_equal = a->attributes[i].type == b->attributes[i].type &&
                    bytes_equal(a->attributes[i].name, b->attributes[i].name);
    return are_equal;
}

err_t target_compare(const struct target *t, const struct described *d, struct fail *fail)
{
    if (!keys_equal(item_table_key(&t->table), item_table_key(&d->table)))
        return fail_set(fail, ERR_INVALID,
                        "the table %.*s exists, and its key has other attributes, types or another "
                        "order than the described one",
                        BYTES_FMT(t->name));
    for (size_t i = 0; i < d->table.indexes_count; i++) {
        const struct item_key_schema *key = d->table.indexes[i].key;
        const struct item_index *x = item_table_index(&t->table, key->index);
        if (x == NULL || !keys_equal(x->key, key))
            say("the table %.*s exists without the described index %.*s, which is not added",
                BYTES_FMT(t->name), BYTES_FMT(key->index));
    }
    return OK;
}

err_t target_check_empty(struct schema *s, const struct target *t, struct fail *fail)
{
    struct buf text = begin_statement("SELECT size FROM", t, s->arena);
    struct response answer;
    buf_put_str(&text, " LIMIT 1");
    TRY(server_query_at(s->servers[TO], s->connections[TO], CL_QUORUM, buf_bytes(&text), s->arena,
                        &answer, fail));
    return answer.rows_count == 0
               ? OK
               : fail_set(fail, ERR_INVALID,
                          "the table %.*s has items, and the state file records no import into it. "
                          "A full export needs an empty table: truncate it, choose another with "
                          "--table, or give the --state of the earlier runs",
                          BYTES_FMT(t->name));
}
