/* Purging and cleaning up on demand. */
#include "server/admin/admin_priv.h"
#include "server/admin/route_tools.h"

/* A walk leaves what has expired since the last flush. Where this one has failed, as on a full
 * disk, it frees what it can all the same. */
static void purge_flushed(struct admin_request *r)
{
    admin_ask_shards(r, ADMIN_PURGE, NULL, admin_answer_done);
}

/* {} when tombstones and expired data that may go are gone from the level of every shard.
 * Arguments: keyspace, tables: checked; the walk takes in all of them, as it costs one look at the
 * level either way. */
void route_garbagecollect(struct admin_request *r)
{
    if (request_check_tables(r))
        admin_ask_shards(r, ADMIN_SWEEP, json_pack("{s:o}", "tables", request_tables(r)),
                         purge_flushed);
}

static void cleaned(struct admin_request *r)
{
    if (!admin_refuse_failed(r))
        admin_answer(r, json_pack("{s:I}", "partitions", admin_sum(r, "partitions")));
}

/* keyspace=: only this one → {"partitions": so many dropped} when the node holds nothing any more
 * that it is no replica of */
void route_cleanup(struct admin_request *r)
{
    const char *const *tables, *keyspace = admin_text(r, "keyspace");
    if (!request_check_tables(r))
        return;
    if (admin_list(r, "tables", &tables))
        admin_refuse(r, 400, "cleanup works on whole keyspaces: do not specify tables");
    else
        admin_ask_shards(r, ADMIN_CLEANUP,
                         keyspace ? json_pack("{s:s}", "keyspace", keyspace) : NULL, cleaned);
}
