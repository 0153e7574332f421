/* Guardrails: what they are, and others until the next start. Control keeps the ones in force, and
 * gives each shard a copy. */
#include "server/admin/admin_priv.h"
#include "server/admin/route_tools.h"
#include "server/execute/guardrails.h"

static json_t *guardrail_list(const struct guardrail_list *l)
{
    json_t *a = json_array();
    for (size_t i = 0; i < l->count; i++)
        json_array_append_new(a, json_stringn((const char *)l->items[i].p, l->items[i].n));
    return a;
}

static json_t *guardrail_thresholds(const struct guardrail_thresholds *t, const char *unit)
{
    return json_pack("{s:I,s:I,s:s?}", "warn", (json_int_t)t->warn, "fail", (json_int_t)t->fail,
                     "unit", unit);
}

/* {"flags": {"allow_filtering_enabled": bool, …}, "thresholds": {"tables": {"warn", "fail", "unit":
 * "B", "us" or null}, …}, "values": {"table_properties_warned": [text, …], …}, "others":
 * {"data_disk_usage_max_disk_size": bytes}}: -1 is no threshold */
void route_guardrails(struct admin_request *r)
{
    const struct guardrails *g = r->admin->guardrails;
    json_t *flags = json_object(), *thresholds = json_object(), *values = json_object();
#define FLAG(id, option, ...) \
    json_object_set_new(flags, #option, json_boolean(!g->refused[GUARD_##id]));
#define MOST(id, option, ...) \
    json_object_set_new(      \
        thresholds, #option,  \
        guardrail_thresholds(&g->bounds[GUARD_##id], guardrails_unit(GUARD_##id)));
#define LEAST MOST
#define VALUES(id, option, ...)                                             \
    json_object_set_new(values, #option "_disallowed",                      \
                        guardrail_list(&g->values[GUARD_##id].disallowed)); \
    json_object_set_new(values, #option "_warned", guardrail_list(&g->values[GUARD_##id].warned));
#include "server/execute/guardrails.def"
    json_object_set_new(values, "table_properties_ignored",
                        guardrail_list(&g->values[GUARD_TABLE_PROPERTIES].ignored));
    admin_answer(r, json_pack("{s:o,s:o,s:o,s:{s:I}}", "flags", flags, "thresholds", thresholds,
                              "values", values, "others", "data_disk_usage_max_disk_size",
                              (json_int_t)(g->disk_bytes_max ? g->disk_bytes_max : -1)));
}

/* --- Others ----------------------------------------------------------------------------------- */

static void take_guardrails(struct admin *a, const struct guardrails *g)
{
    struct arena fresh;
    arena_init(&fresh, 1024);
    a->guardrails = guardrails_copy(g, &fresh);
    arena_free(&a->guardrails_in);
    a->guardrails_in = fresh;
}

void admin_begin_guardrails(struct admin *a)
{
    arena_init(&a->guardrails_in, 0);
    take_guardrails(a, a->node->access.guardrails);
}

/* name=, values=[…]: as `nodetool setguardrailsconfig` has them */
void route_setguardrails(struct admin_request *r)
{
    const char *name = admin_text(r, "name");
    const char *const *list;
    size_t count = admin_list(r, "values", &list);
    struct bytes *given = arena_array(&r->arena, struct bytes, count + 1);
    struct fail fail = {.arena = &r->arena};
    for (size_t i = 0; i < count; i++)
        given[i] = bytes_str(list[i]);
    struct guardrails *g = guardrails_copy(r->admin->guardrails, &r->arena);
    err_t err = guardrails_set(g, bytes_str(name ? name : ""), given, count, &r->arena, &fail);
    if (err != OK) {
        admin_refuse(r, 400, "%.*s", BYTES_FMT(fail.message));
        return;
    }
    guardrails_settle(g);
    take_guardrails(r->admin, g);
    r->admin->load_due = r->admin->now.mono; /* disks are looked at by the new ones */
    admin_ask_shards(r, ADMIN_GUARDRAILS, NULL, admin_answer_done);
    admin_lend(r, bytes_of(g, sizeof *g));
}

/* POST → {"keys": how many partitions are refused} */
void route_loadpartitiondenylist(struct admin_request *r)
{
    admin_ask_shard(r, 0, ADMIN_DENYLIST_LOAD, NULL, pass_on);
}
