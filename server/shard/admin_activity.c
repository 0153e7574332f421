/* What a shard's clients do, for the node's page: who they are, and what was slow. The answer stays
 * small however many are connected. */
#include "server/execute/caller.h"
#include "server/shard/admin_call.h"
#include "server/shard/shard.h"

enum { GROUPS_MAX = 64, NAME_BYTES_MAX = 80 };

/* Connections of one address, role and driver. */
struct group {
    struct client_info first;
    uint64_t connections, requests;
};

struct groups {
    struct group all[GROUPS_MAX];
    uint32_t count;
    uint64_t others; /* connections of groups for which there is no room */
};

static bool is_alike(const struct client_info *a, const struct client_info *b)
{
    return strcmp(a->address, b->address) == 0 && bytes_equal(a->role, b->role) &&
           bytes_equal(a->driver_name, b->driver_name) &&
           bytes_equal(a->driver_version, b->driver_version) && a->is_dynamodb == b->is_dynamodb &&
           !a->tls_protocol == !b->tls_protocol;
}

static void add_client(void *ctx, const struct client_info *i)
{
    struct groups *g = ctx;
    uint32_t at = 0;
    while (at < g->count && !is_alike(&g->all[at].first, i))
        at++;
    if (at == GROUPS_MAX) {
        g->others++;
        return;
    }
    if (at == g->count)
        g->all[g->count++].first = *i;
    g->all[at].connections++;
    g->all[at].requests += i->requests;
}

/* Cut between two characters. "?" for what is no UTF-8. */
static json_t *text_of(struct bytes b, size_t bytes_max)
{
    size_t n = b.n < bytes_max ? b.n : bytes_max;
    while (n && n < b.n && (b.p[n] & 0xc0) == 0x80)
        n--;
    json_t *text = json_stringn(n ? (const char *)b.p : "", n);
    return text ? text : json_string("?");
}

static json_t *group_json(const struct group *g)
{
    const struct client_info *i = &g->first;
    return json_pack("{s:s,s:o,s:o,s:o,s:b,s:b,s:I,s:I}", "address", i->address, "user",
                     text_of(i->role, NAME_BYTES_MAX), "driver_name",
                     text_of(i->driver_name, NAME_BYTES_MAX), "driver_version",
                     text_of(i->driver_version, NAME_BYTES_MAX), "tls", i->tls_protocol != NULL,
                     "dynamodb", (int)i->is_dynamodb, "connections", (json_int_t)g->connections,
                     "requests", (json_int_t)g->requests);
}

static void add_slow(void *ctx, const struct slow_statement *i)
{
    json_array_append_new(ctx,
                          json_pack("{s:o,s:o,s:b,s:I,s:I,s:I}", "text", text_of(i->text, SIZE_MAX),
                                    "keyspace", text_of(i->keyspace, SIZE_MAX), "in_batch",
                                    (int)i->in_batch, "count", (json_int_t)i->count, "max_us",
                                    (json_int_t)i->max_us, "ago_us", (json_int_t)i->ago_us));
}

/* {"clients": [{"address": "ip", "user", "driver_name", "driver_version": each may be empty, "tls",
 * "dynamodb", "connections", "requests": of these}], "other_connections": those that are not among
 * them, "slow": [{"text", "keyspace", "in_batch", "count", "max_us", "ago_us"}], "slow_us": the
 * bound; 0: none} */
void admin_activity(struct shard *s, struct message_admin *m)
{
    struct groups *g = arena_new(&m->arena, struct groups);
    json_t *clients = json_array(), *slow = json_array();
    caller_list_clients(&s->host, add_client, g);
    for (uint32_t i = 0; i < g->count; i++)
        json_array_append_new(clients, group_json(&g->all[i]));
    execute_list_slow(&s->host, add_slow, slow);
    m->result = json_pack("{s:o,s:I,s:o,s:I}", "clients", clients, "other_connections",
                          (json_int_t)g->others, "slow", slow, "slow_us",
                          (json_int_t)s->host.limits->slow_us);
    message_reply(&s->out, &m->head, OK);
}
