/* Making at TO what FROM describes: see schema.h. */
#include "tools/migrate/schema_priv.h"

#include "tools/migrate/create.h"

err_t schema_create(struct schema *s, const char *what, struct bytes keyspace, struct bytes name,
                    struct bytes statement, struct fail *fail)
{
    struct buf text = buf_in(s->arena);
    if (!create_if_not_exists(statement, &text)) {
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
        if (bytes_is_null(property) || !create_without_property(now, property, s->arena, &now))
            return OK;
    }
}

/* A table that logs its changes takes no writes with old times: it is made without its log. */
static struct bytes without_log(struct schema *s, struct bytes keyspace, struct bytes name,
                                struct bytes statement)
{
    static const char option[] = "AND cdc = {";
    const uint8_t *at = memmem(statement.p, statement.n, option, strlen(option)),
                  *end = at ? memchr(at, '}', (size_t)(statement.p + statement.n - at)) : NULL;
    if (end == NULL)
        return statement;
    fprintf(stderr,
            "table %.*s.%.*s: its change log is not copied. After the last run, run this at TO: "
            "ALTER TABLE ... WITH %.*s\n",
            BYTES_FMT(keyspace), BYTES_FMT(name), (int)(end - at - 3), (const char *)at + 4);
    create_without_property(statement, bytes_str("cdc"), s->arena, &statement);
    return statement;
}

err_t schema_copy(struct schema *s, struct fail *fail)
{
    for (uint32_t i = 0; i < s->keyspaces_count; i++) {
        struct response r;
        struct bytes row[4];
        struct buf name = buf_in(s->arena);
        identifier_print(s->keyspaces[i], &name);
        struct fail why = {.arena = s->arena};
        err_t err =
            schema_ask(s, FROM, &r, &why, "DESCRIBE KEYSPACE %.*s", BYTES_FMT(buf_bytes(&name)));
        if (err == ERR_LOST || err == ERR_CLIENT_TIMEOUT)
            return fail_set(fail, err, "%.*s", BYTES_FMT(why.message));
        if (err != OK || r.metadata.columns_count != 4) {
            schema_refuse(
                s, "keyspace", s->keyspaces[i], BYTES_NULL,
                bytes_str("FROM does not support DESCRIBE: create its tables at TO manually"));
            continue;
        }
        while (server_row(&r, row)) {
            char what[32];
            snprintf(what, sizeof what, "%.*s", BYTES_FMT(row[1]));
            for (char *p = what; *p; p++)
                if (*p == '_')
                    *p = ' ';
            bool keyspace = strcmp(what, "keyspace") == 0;
            if (keyspace && s->options->replication)
                row[3] = create_with_replication(row[3], s->options->replication, s->arena);
            bool table = strcmp(what, "table") == 0;
            if (table && bytes_starts_with(row[3], bytes_str("ALTER TABLE "))) /* of a log */
                continue;
            if (table)
                row[3] = without_log(s, s->keyspaces[i], row[2], row[3]);
            TRY(schema_create(s, what, s->keyspaces[i], keyspace ? BYTES_NULL : row[2], row[3],
                              fail));
        }
    }
    return OK;
}
