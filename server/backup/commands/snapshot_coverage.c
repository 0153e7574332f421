/* See snapshot_coverage.h. A part is {"keyspace", "tables": {"keyspace.table": true}, or none if it
 * stands for all, "needed": so many parts for each token, "tokens": [after, to, after, to, …]}. */
#include "server/backup/commands/snapshot_coverage.h"

#include "server/admin/route_tools.h"

#include <stdlib.h>

json_t *snapshot_coverage_part(const struct snapshot_manifest *m,
                               const struct snapshot_ranges *ranges)
{
    json_t *tokens = json_array(), *tables = NULL;
    for (size_t i = 0; i < ranges->tokens.count; i++) {
        json_array_append_new(tokens, json_integer(ranges->tokens.spans[i].after.value));
        json_array_append_new(tokens, json_integer(ranges->tokens.spans[i].to.value));
    }
    /* An automatic snapshot does not list the tables of which the node had no rows. */
    if (!snapshot_is_of_dropped_keyspace(m, bytes_str(ranges->keyspace))) {
        tables = json_object();
        snapshot_tables_for_each (t, &m->tables)
            if (bytes_equal_str(snapshot_table_keyspace(t), ranges->keyspace))
                json_object_set_new(tables, t->name, json_true());
    }
    json_int_t needed = (ranges->replicas_count + 1) / 2;
    return json_pack("{s:s,s:o*,s:I,s:o}", "keyspace", ranges->keyspace, "tables", tables, "needed",
                     needed, "tokens", tokens);
}

static bool has_table(const json_t *part, const char *table)
{
    const json_t *tables = json_object_get(part, "tables");
    const char *keyspace = text_at(part, "keyspace");
    return tables ? json_object_get(tables, table) != NULL
                  : keyspace && bytes_equal_str(bytes_of(table, strcspn(table, ".")), keyspace);
}

/* Where a span begins or ends. */
struct edge {
    int64_t token, step;
};

static int by_token(const void *a, const void *b)
{
    const struct edge *x = a, *y = b;
    return (x->token > y->token) - (x->token < y->token);
}

enum snapshot_coverage snapshot_coverage_of(const json_t *parts, const char *table)
{
    struct buf list = {0};
    int64_t needed = 1, depth = 0, reached = TOKEN_MIN.value;
    for (size_t i = 0; i < json_array_size(parts); i++) {
        const json_t *part = json_array_get(parts, i), *tokens = json_object_get(part, "tokens");
        if (!has_table(part, table))
            continue;
        needed = number_at(part, "needed") > needed ? number_at(part, "needed") : needed;
        for (size_t k = 0; k < json_array_size(tokens); k++) {
            struct edge e = {json_integer_value(json_array_get(tokens, k)), k % 2 ? -1 : 1};
            buf_put(&list, &e, sizeof e);
        }
    }
    struct edge *edges = (void *)list.p;
    size_t count = list.n / sizeof *edges;
    if (count)
        qsort(edges, count, sizeof *edges, by_token);
    bool has_gaps = false, may_be_stale = false;
    for (size_t i = 0; i < count; i++) {
        has_gaps |= edges[i].token != reached && depth == 0;
        may_be_stale |= edges[i].token != reached && depth > 0 && depth < needed;
        reached = edges[i].token;
        depth += edges[i].step;
    }
    buf_free(&list);
    if (may_be_stale)
        return COVERAGE_MAY_BE_STALE;
    return has_gaps || reached != TOKEN_MAX.value ? COVERAGE_HAS_GAPS : COVERAGE_WHOLE;
}
