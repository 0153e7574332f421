/* Making at TO what FROM describes: see schema.h. */
#include "tools/migrate/schema_priv.h"

#include "tools/migrate/create.h"
#include "tools/migrate/legacy.h"
#include "tools/migrate/say.h"

/* Each kind of change is reported once in a run, since most apply to every table. */
static struct bytes without_legacy_options(struct schema *s, struct bytes statement)
{
    unsigned told = s->legacy_changes;
    statement = legacy_adapt(statement, s->arena, &s->legacy_changes);
    for (unsigned change = 1; change <= s->legacy_changes; change <<= 1)
        if (s->legacy_changes & ~told & change)
            say("note: %s", legacy_explain(change));
    return statement;
}

/* Returns the value of a table's option cdc, as DESCRIBE prints it, or null. */
static struct bytes cdc_of(struct bytes statement)
{
    static const char option[] = "AND cdc = ";
    const uint8_t *at = memmem(statement.p, statement.n, option, strlen(option));
    struct bytes rest =
        at ? bytes_skip(statement, (size_t)(at - statement.p) + strlen(option)) : bytes_str("");
    const uint8_t *end =
        bytes_starts_with(rest, bytes_str("{")) ? memchr(rest.p, '}', rest.n) : NULL;
    return end ? bytes_of(rest.p, (size_t)(end - rest.p) + 1)
           : bytes_starts_with(rest, bytes_str("true")) ? bytes_str("true")
                                                        : BYTES_NULL;
}

/* Helenus has nothing for Cassandra's cdc = true. A table with a change log takes old write times
 * only from SSTables. Sets the statement to null if the table must not be created without it. */
static err_t leave_out_cdc(struct schema *s, struct bytes keyspace, struct bytes name,
                           struct bytes *statement, struct fail *fail)
{
    struct bytes value = cdc_of(*statement);
    bool is_flag = bytes_equal_str(value, "true"), exists;
    if (bytes_is_null(value) || (!is_flag && s->options->sstables))
        return OK;
    TRY(schema_has_table(s, keyspace, name, &exists, fail));
    create_without_property(*statement, bytes_str("cdc"), s->arena, statement);
    if (exists || !memmem(value.p, value.n, "true", strlen("true")))
        return OK;
    value = is_flag ? bytes_str("{'enabled': true}") : value;
    schema_refuse(s, "table", keyspace, name,
                  arena_printf(s->arena,
                               "its option cdc cannot be copied. After the last run, turn a change "
                               "log on at TO: ALTER TABLE ... WITH cdc = %.*s",
                               BYTES_FMT(value)));
    if (!s->options->leave_out)
        *statement = BYTES_NULL;
    return OK;
}

err_t schema_create(struct schema *s, const char *what, struct bytes keyspace, struct bytes name,
                    struct bytes statement, struct fail *fail)
{
    struct buf text = buf_in(s->arena);
    if (strcmp(what, "table") == 0) {
        TRY(leave_out_cdc(s, keyspace, name, &statement, fail));
        if (bytes_is_null(statement))
            return OK;
    }
    if (!create_if_not_exists(without_legacy_options(s, statement), &text)) {
        schema_refuse(s, what, keyspace, name, bytes_str("FROM has no statement that creates it"));
        return OK;
    }
    for (struct bytes now = buf_bytes(&text);;) {
        struct response r;
        struct fail why = {.arena = s->arena};
        err_t err = server_query(s->servers[TO], s->connections[TO], now, s->arena, &r, &why);
        if (err == OK || err == ERR_ALREADY_EXISTS)
            return OK;
        if (err == ERR_LOST || err == ERR_CLIENT_TIMEOUT)
            return fail_set(fail, err, "%.*s", BYTES_FMT(why.message));
        schema_refuse(s, what, keyspace, name, why.message);
        struct bytes property = create_unknown_property(why.message);
        /* Once the table exists, a later run would not notice that the property is lost. */
        if (!s->options->leave_out || bytes_is_null(property) ||
            !create_without_property(now, property, s->arena, &now))
            return OK;
    }
}

/* As schema_describe(), but uses DESCRIBE if FROM has it. */
static err_t describe(struct schema *s, struct bytes keyspace, struct made **out, size_t *count,
                      struct fail *fail)
{
    struct response r;
    struct bytes row[4];
    struct buf name = buf_in(s->arena);
    identifier_print(keyspace, &name);
    err_t err =
        schema_ask(s, FROM, &r, fail, "DESCRIBE KEYSPACE %.*s", BYTES_FMT(buf_bytes(&name)));
    if (err == ERR_SYNTAX || (err == OK && r.metadata.columns_count != 4))
        return schema_describe(s, keyspace, out, count, fail);
    TRY(err);
    *out = arena_array(s->arena, struct made, r.rows_count);
    for (*count = 0; server_row(&r, row);) {
        char *what = arena_cstr(s->arena, row[1]);
        for (char *p = what; (p = strchr(p, '_'));)
            *p = ' ';
        (*out)[(*count)++] =
            (struct made){.what = what, .keyspace = keyspace, .name = row[2], .statement = row[3]};
    }
    return OK;
}

static err_t copy_statement(struct schema *s, struct made m, struct fail *fail)
{
    bool is_keyspace = strcmp(m.what, "keyspace") == 0, is_table = strcmp(m.what, "table") == 0;
    if (is_keyspace && s->options->replication)
        m.statement = create_with_replication(m.statement, s->options->replication, s->arena);
    if (is_table && bytes_starts_with(m.statement, bytes_str("ALTER TABLE "))) /* of a log */
        return OK;
    /* DESCRIBE puts a table WITH COMPACT STORAGE into a comment, as a snapshot does. */
    struct made *uncovered;
    if (is_table && bytes_starts_with(m.statement, bytes_str("/*")) &&
        schema_file_read(m.statement, s->arena, &uncovered) == 1)
        m.statement = uncovered->statement;
    return schema_create(s, m.what, m.keyspace, is_keyspace ? BYTES_NULL : m.name, m.statement,
                         fail);
}

err_t schema_copy(struct schema *s, struct fail *fail)
{
    for (uint32_t i = 0; i < s->keyspaces_count; i++) {
        struct made *all = NULL;
        size_t count = 0;
        struct fail why = {.arena = s->arena};
        err_t err = describe(s, s->keyspaces[i], &all, &count, &why);
        if (err == ERR_LOST || err == ERR_CLIENT_TIMEOUT)
            return fail_set(fail, err, "%.*s", BYTES_FMT(why.message));
        if (err != OK)
            schema_refuse(s, "keyspace", s->keyspaces[i], BYTES_NULL, why.message);
        for (size_t k = 0; k < count; k++)
            TRY(copy_statement(s, all[k], fail));
    }
    return OK;
}
