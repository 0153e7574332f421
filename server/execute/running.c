/* The statements that run, for system_views.queries. */
#include "server/execute/execute_priv.h"

static const char *kind_name(const struct statement *s)
{
    static const char *const names[] = {[STATEMENT_SELECT] = "SELECT",
                                        [STATEMENT_MODIFY] = "MODIFY",
                                        [STATEMENT_BATCH] = "BATCH",
                                        [STATEMENT_USE] = "USE",
                                        [STATEMENT_TRUNCATE] = "TRUNCATE",
                                        [STATEMENT_DDL] = "SCHEMA CHANGE",
                                        [STATEMENT_DESCRIBE] = "DESCRIBE",
                                        [STATEMENT_ACCESS] = "ROLE CHANGE",
                                        [STATEMENT_TRANSACTION] = "TRANSACTION",
                                        [STATEMENT_ACCESS_LIST] = "LIST"};
    return names[s->kind];
}

void execute_list_running(struct execute_host *h,
                          void (*row)(void *ctx, const struct running_request *i), void *ctx)
{
    struct buf task = {0};
    list_for_each(it, &h->requests)
    {
        const struct request *r = container_of(it, struct request, link);
        if (r->statement == NULL || r->caller == NULL || r->answered)
            continue;
        const struct table *t = r->statement->table;
        task.n = 0;
        buf_put_str(&task, kind_name(r->statement));
        if (t)
            buf_printf(&task, " %.*s.%.*s", BYTES_FMT(t->keyspace), BYTES_FMT(t->name));
        row(ctx, &(struct running_request){.started = r->started,
                                           .caller = r->caller->id,
                                           .tag = r->tag,
                                           .task = buf_bytes(&task)});
    }
    buf_free(&task);
}
