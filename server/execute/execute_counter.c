/* What is different about statements that change counters: their levels, time limit and figures.
 * They are updates, which server/coord/counter.c sends to a leader. */
#include "cql/data/consistency.h"
#include "server/execute/execute_priv.h"

err_t execute_counter_begin(struct request *r, const struct statement *s)
{
    r->write_type = "COUNTER";
    r->measured = LATENCY_COUNTER;
    if (r->is_batch || s->kind == STATEMENT_BATCH)
        return OK;
    if (r->consistency == CL_ANY)
        return fail_set(&r->fail, ERR_INVALID,
                        "Consistency level ANY is not yet supported for counter table %.*s",
                        BYTES_FMT(s->table->name));
    if (r->consistency == CL_SERIAL || r->consistency == CL_LOCAL_SERIAL)
        return fail_set(&r->fail, ERR_INVALID,
                        "Counter operations are inherently non-serializable");
    return OK;
}

void execute_counter_measure(struct request *r, size_t partitions)
{
    bool is_batch = r->is_batch || r->statement->kind == STATEMENT_BATCH;
    if (is_batch)
        histogram_record(&r->host->counters.batches[2], (int64_t)partitions, 1);
}
