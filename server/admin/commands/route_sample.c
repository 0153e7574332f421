/* toppartitions: what the shards' samplers find (server/shard/sampler.h), together. */
#include "server/admin/admin_priv.h"
#include "server/admin/authorize.h"
#include "server/admin/route_tools.h"
#include "server/shard/sampler.h"

static json_int_t value_at(const json_t *list, size_t i)
{
    return json_integer_value(json_object_get(json_array_get(list, i), "value"));
}

/* No partition is in two shards. */
static void merge(json_t *into, const json_t *list, size_t top)
{
    for (size_t i = 0, at = 0; i < json_array_size(list); i++) {
        while (at < json_array_size(into) && value_at(into, at) >= value_at(list, i))
            at++;
        json_array_insert(into, at, json_array_get(list, i));
        (void)json_array_remove(into, top);
    }
}

static void sampled(struct admin_request *r)
{
    if (admin_refuse_failed(r))
        return;
    json_t *all = json_object(), *list;
    const char *kind;
    for (uint32_t i = 0; i < r->answers_count; i++)
        json_object_foreach(r->answers[i].result, kind, list)
        {
            if (json_object_get(all, kind) == NULL)
                json_object_set_new(all, kind, json_array());
            merge(json_object_get(all, kind), list, (size_t)json_integer_value(kept(r)));
        }
    admin_answer(r, all);
}

/* POST {"keyspace", "tables": [one], "ms", "capacity": partitions that a shard counts, "top": those
 * that are told} → as sampler_new() says, when the time is over. It is a POST as keys are told. */
void route_toppartitions(struct admin_request *r)
{
    const char *const *tables;
    int64_t ms, capacity, top;
    if (!request_check_tables(r) || !admin_number(r, "ms", 10000, 1, SAMPLER_MS_MAX, &ms) ||
        !admin_number(r, "capacity", 256, 2, SAMPLER_CAPACITY_MAX, &capacity) ||
        !admin_number(r, "top", capacity > 10 ? 10 : capacity - 1, 1, capacity - 1, &top))
        return;
    size_t count = admin_list(r, "tables", &tables);
    if (count > 1) {
        admin_refuse(r, 400, "tables: specify one table, or none to sample all tables");
        return;
    }
    keep(r, json_integer(top));
    admin_ask_shards(r, ADMIN_SAMPLE,
                     json_pack("{s:I,s:I,s:I,s:s?,s:s?,s:I}", "ms", (json_int_t)ms, "capacity",
                               (json_int_t)capacity, "top", (json_int_t)top, "keyspace",
                               admin_text(r, "keyspace"), "table", count ? tables[0] : NULL,
                               "reader", admin_reader(r)),
                     sampled);
}
