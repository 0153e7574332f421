/* The operations on point-in-time recovery. A cluster has at most one continuous backup, which
 * nodetool starts and which covers all tables. These operations report it, and succeed only if it
 * already does what they ask for. Their errors are ValidationExceptions, because Terraform retries
 * ContinuousBackupsUnavailableException for 20 minutes. */
#include "cql/types/value.h"
#include "server/dynamodb/changes.h"
#include "server/execute/own_statements.h"

enum { DAY_S = 86400 };
static const char period_name[] = "RecoveryPeriodInDays";

struct recovery {
    const struct table *table;
    /* The row of system_views.continuous_backup. keep_s is 0 if there is none. */
    int64_t keep_s, earliest_ms, latest_ms;
};

static bool is_covered(const struct recovery *x)
{
    return x->keep_s > 0 && x->table->ks->durable_writes;
}

/* Returns a whole second at which the table existed. Unlike CreationDateTime, the id of a restored
 * table has the time of the restore. It is drawn shortly before the table is created. */
static int64_t existed_s(const struct table *t)
{
    bool has_time = t->id.b[6] >> 4 == 1;
    return has_time ? uuid_time_ms(bytes_of(t->id.b, sizeof t->id.b)) / 1000 + 2 : 0;
}

static void set_window(struct arena *a, struct json *out, const struct recovery *x)
{
    int64_t days = x->keep_s / DAY_S, earliest_s = (x->earliest_ms + 999) / 1000,
            latest_s = x->latest_ms / 1000;
    if (days > 0)
        json_set(a, out, period_name, json_of_integer(a, days));
    if (earliest_s < existed_s(x->table))
        earliest_s = existed_s(x->table);
    if (x->latest_ms == 0 || latest_s < earliest_s)
        return;
    json_set(a, out, "EarliestRestorableDateTime", json_of_integer(a, earliest_s));
    json_set(a, out, "LatestRestorableDateTime", json_of_integer(a, latest_s));
}

static err_t respond(struct call *c, const struct recovery *x)
{
    struct arena *a = &c->arena;
    struct json *out = json_new(a, JSON_MAP), *recovery = json_new(a, JSON_MAP);
    json_set(a, recovery, "PointInTimeRecoveryStatus",
             json_of_text(a, bytes_str(is_covered(x) ? "ENABLED" : "DISABLED")));
    if (is_covered(x))
        set_window(a, recovery, x);
    json_set(a, out, "ContinuousBackupsStatus", json_of_text(a, bytes_str("ENABLED")));
    json_set(a, out, "PointInTimeRecoveryDescription", recovery);
    return call_respond_with(c, "ContinuousBackupsDescription", out);
}

static int64_t take_number(struct cur *row)
{
    struct bytes value = value_take(row);
    return value.n ? value_i64(value) : 0;
}

static err_t take_backup(struct call *c, const struct request *r,
                         const struct request_result *answer)
{
    struct recovery *x = c->state;
    struct cur row = cur_of(answer->rows);
    if (answer->kind == ANSWER_ERROR)
        return call_fail_as(c, r);
    if (answer->rows_count) {
        x->keep_s = take_number(&row);
        x->earliest_ms = take_number(&row);
        x->latest_ms = take_number(&row);
    }
    return OK;
}

static err_t read_backup(struct call *c, err_t (*then)(struct call *c))
{
    struct recovery *x = c->state = arena_new(&c->arena, struct recovery);
    struct bytes name = json_get_text(c->parameters, "TableName");
    struct query_params p = query_params_of(CL_LOCAL_ONE);
    struct statement *s;
    x->table = call_table_in(c, c->schema, name);
    if (x->table == NULL)
        return call_fail(c, API_TABLE_NOT_FOUND, "Table not found: %.*s", BYTES_FMT(name));
    TRY(own_statement(
        c->host,
        bytes_str("SELECT keep_seconds, earliest, latest FROM system_views.continuous_backup"), &s,
        &c->fail));
    c->take = take_backup;
    c->then = then;
    call_select(call_request(c, 0), s, &p);
    return OK;
}

static err_t describe(struct call *c)
{
    return respond(c, c->state);
}

err_t serve_describe_continuous_backups(struct call *c)
{
    return read_backup(c, describe);
}

/* days is 0 if no period is asked for. */
static err_t check_wish(struct call *c, const struct recovery *x, bool enables, int64_t days)
{
    if (!enables && days)
        return call_invalid(c, "%s cannot be given when point-in-time recovery is disabled",
                            period_name);
    if (!enables && is_covered(x))
        return call_invalid(c, "Point-in-time recovery cannot be disabled for one table, because "
                               "the cluster's continuous backup covers all. To end it for all "
                               "tables, run: nodetool disablecontinuousbackup");
    if (enables && x->keep_s == 0)
        return call_invalid(c, "Point-in-time recovery needs a continuous backup of the cluster. "
                               "To start one, run: nodetool backup --continuous LOCATION");
    if (enables && !is_covered(x))
        return call_invalid(c, "Point-in-time recovery needs the commit log. To turn it on, run: "
                               "ALTER KEYSPACE " DYNAMODB_KEYSPACE " WITH durable_writes = true");
    if (days && days != x->keep_s / DAY_S)
        return call_invalid(c,
                            "The cluster's continuous backup keeps all tables for %lld days, and "
                            "a table cannot have another %s. Leave it out, or run: nodetool backup "
                            "--continuous --keep %lldd LOCATION",
                            (long long)(x->keep_s / DAY_S), period_name, (long long)days);
    return OK;
}

/* The definition is written, so that the caller needs the permission ALTER. That also removes the
 * period that release 0.2.4 has stored in it. */
static err_t update(struct call *c)
{
    const struct recovery *x = c->state;
    const struct json *wish = json_get(c->parameters, "PointInTimeRecoverySpecification");
    TRY(check_wish(c, x, json_get_truth(wish, "PointInTimeRecoveryEnabled", false),
                   json_get_integer(wish, period_name, 0)));
    struct json *definition = table_change_begin(c, x->table, NULL)->definition;
    json_set(&c->arena, definition, period_name, NULL);
    TRY(table_change_read(c));
    TRY(respond(c, x)); /* an error of the change replaces it */
    return table_change_apply(c);
}

err_t serve_update_continuous_backups(struct call *c)
{
    return read_backup(c, update);
}
