/* DESCRIBE: plan makes all rows at once; pages are cut here. The paging state is a version byte,
 * the schema's version and the next row's number: when the schema changed between two pages the
 * client is told to begin again, as Cassandra does. */
#include "server/execute/execute_priv.h"

enum { STATE_VERSION = 1, STATE_BYTES = 1 + 16 + 4 };

static err_t first_row(struct request *r, struct bytes state, uint32_t *out)
{
    *out = 0;
    if (bytes_is_null(state))
        return OK;
    if (state.n != STATE_BYTES || state.p[0] != STATE_VERSION)
        return fail_set(&r->fail, ERR_PROTOCOL, "Invalid value for the paging state");
    if (memcmp(state.p + 1, r->host->schema->version.b, 16) != 0)
        return fail_set(&r->fail, ERR_INVALID,
                        "The schema has changed since the previous page of the DESCRIBE statement "
                        "result. Please retry the DESCRIBE "
                        "statement.");
    *out = load_be32(state.p + 17);
    return OK;
}

static struct bytes next_state(struct request *r, uint32_t row)
{
    uint8_t *p = arena_alloc(&r->arena, STATE_BYTES);
    p[0] = STATE_VERSION;
    memcpy(p + 1, r->host->schema->version.b, 16);
    store_be32(p + 17, row);
    return bytes_of(p, STATE_BYTES);
}

/* --- CLUSTER: which nodes hold the ranges of a keyspace --------------------------------------- */

/* As Cassandra writes an endpoint; null of a member that has not been heard of. */
static struct bytes endpoint_text(const struct member *m, struct arena *a)
{
    char text[ADDRESS_TEXT_MAX];
    if (address_is_none(m->internode))
        return BYTES_NULL;
    address_format(m->internode, text);
    return arena_printf(a, "/%s", text);
}

/* Every token ends a range, which the nodes of the placement hold, its primary replica first. */
static void cluster_ranges(void *ctx, struct bytes keyspace, struct arena *a,
                           struct describe_range **out, size_t *count)
{
    const struct view *v = ctx;
    const struct view_keyspace *ks = view_keyspace(v, keyspace);
    if (ks == NULL || ks->placement == NULL)
        return;
    const struct placement *p = ks->placement;
    struct bytes *texts = arena_array(a, struct bytes, v->members_count);
    for (uint32_t i = 0; i < v->members_count; i++)
        texts[i] = endpoint_text(&v->members[i], a);
    struct describe_range *ranges = arena_array(a, struct describe_range, p->ring->tokens_count);
    for (uint32_t i = 0; i < p->ring->tokens_count; i++) {
        struct bytes *endpoints = arena_array(a, struct bytes, p->counts[i]);
        size_t n = 0;
        for (uint16_t k = 0; k < p->counts[i]; k++) {
            struct bytes text = texts[p->nodes[(size_t)i * p->width + k]];
            if (!bytes_is_null(text))
                endpoints[n++] = text;
        }
        ranges[i] = (struct describe_range){
            .end = arena_printf(a, "%lld", (long long)p->ring->tokens[i].token.value),
            .endpoints = endpoints,
            .endpoints_count = n};
    }
    *out = ranges;
    *count = p->ring->tokens_count;
}

static err_t describe(struct request *r, const struct query_params *p, struct bytes keyspace)
{
    struct describe_result d;
    struct describe_env env = *r->host->describe;
    env.ranges = cluster_ranges;
    env.ctx = r->host->coord.view;
    TRY(plan_describe(r->statement->ast, r->host->schema, keyspace, &env, &r->arena, &d, &r->fail));
    uint32_t first, count;
    TRY(first_row(r, p->paging_state, &first));
    if (first > d.rows_count)
        first = (uint32_t)d.rows_count;
    count = (uint32_t)d.rows_count - first;
    bool more = p->page_size > 0 && count > (uint32_t)p->page_size;
    if (more)
        count = (uint32_t)p->page_size;
    execute_respond_rows(r, &d, first, count, more ? next_state(r, first + count) : BYTES_NULL);
    return OK;
}

void describe_execute(struct request *r, const struct query_params *p, struct bytes keyspace)
{
    err_t err = describe(r, p, keyspace);
    if (err != OK)
        request_fail(r, err);
    request_done(r);
}
