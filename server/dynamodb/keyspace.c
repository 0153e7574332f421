/* See keyspace.h. */
#include "server/dynamodb/keyspace.h"

#include "cql/schema/automatic_replication.h"

static err_t take_outcome(struct call *c, const struct request *r,
                          const struct request_result *answer)
{
    return answer->kind == ANSWER_ERROR ? call_fail_as(c, r) : OK;
}

err_t keyspace_ensure(struct call *c, err_t (*then)(struct call *c))
{
    const struct view *v = c->host->coord.view;
    uint32_t nodes_count = 0;
    if (schema_keyspace(c->schema, bytes_str(DYNAMODB_KEYSPACE)))
        return then(c);
    for (const struct member *m = v->members; m < v->members + v->members_count; m++)
        nodes_count += m->is_local_dc && !m->is_joining && !m->is_leaving && !m->is_dead;
    struct request *r = call_request(c, 0);
    struct buf text = buf_in(&r->arena);
    buf_put_str(&text, "CREATE KEYSPACE IF NOT EXISTS " DYNAMODB_KEYSPACE);
    automatic_replication_put(c->host->topology->local_dc,
                              automatic_replication_factor(nodes_count), &text);
    c->take = take_outcome;
    c->then = then;
    execute_query(r, &(struct request_query){buf_bytes(&text), query_params_of(CL_QUORUM)});
    return OK;
}

/* SimpleStrategy places its replicas without regard to datacenters. */
static bool has_local_replicas(const struct call *c, const struct replication *r)
{
    return r->class == REPLICATION_NETWORK_TOPOLOGY
               ? replication_factor_of_dc(r, c->host->topology->local_dc) > 0
               : c->host->coord.view->ring->dcs_count == 1;
}

/* While the replication changes, a level must be met among the old and the new replicas. */
uint16_t keyspace_read_level(const struct call *c)
{
    const struct keyspace *ks = schema_keyspace(c->host->schema, bytes_str(DYNAMODB_KEYSPACE));
    return ks && has_local_replicas(c, &ks->replication) &&
                   has_local_replicas(c, keyspace_shown_replication(ks))
               ? CL_LOCAL_QUORUM
               : CL_QUORUM;
}
