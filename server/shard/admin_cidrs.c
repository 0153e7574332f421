/* See admin_cidrs.h. */
#include "server/shard/admin_cidrs.h"

#include "server/execute/cidr_filter.h"
#include "server/shard/shard.h"

static void add_count(json_t *sum, const char *name, json_int_t count)
{
    if (count)
        add_number(sum, name, count);
}

static const char *count_name(const char *outcome, const char *group, struct arena *a)
{
    return arena_cstr(a, arena_printf(a, "Number of CIDR accesses %s from CIDR group - %s", outcome,
                                      *group ? group : "Undefined"));
}

void admin_cidr_stats(struct shard *s, struct message_admin *m)
{
    const struct cidr_stats *stats = s->host.cidr_stats;
    const struct map_slot *slot;
    m->result = json_object();
    for (size_t i = 0; stats && (slot = map_next(&stats->counts, &i));) {
        const struct cidr_count *c = slot->value;
        add_count(m->result, count_name("accepted", c->group, &m->arena), (json_int_t)c->accepted);
        add_count(m->result, count_name("rejected", c->group, &m->arena), (json_int_t)c->rejected);
    }
    if (stats)
        m->data = arena_dup(&m->arena, bytes_of(&stats->latency, sizeof stats->latency));
    message_reply(&s->out, &m->head, OK);
}

void admin_cidr_add_counts(json_t *sum, json_t *result)
{
    const char *name;
    json_t *count;
    json_object_foreach(result, name, count) add_count(sum, name, json_integer_value(count));
}

void admin_cidr_add_latency(struct histogram *sum, struct bytes data)
{
    struct histogram part;
    if (data.n != sizeof part)
        return;
    memcpy(&part, data.p, sizeof part);
    histogram_add(sum, &part);
}

json_t *admin_cidr_quantiles(const struct histogram *latency)
{
    static const struct {
        const char *name;
        double share;
    } all[] = {{"p50th", 0.5}, {"p95th", 0.95}, {"p99th", 0.99}, {"p999th", 0.999}, {"max", 1}};
    json_t *o = json_object();
    for (size_t i = 0; i < sizeof all / sizeof *all; i++)
        json_object_set_new(o, all[i].name,
                            json_real(1000 * (double)histogram_quantile_us(latency, all[i].share)));
    return o;
}
