/* Guardrails of helenus.yaml: struct guardrails. */
#include "server/config/config.h"
#include "server/config/config_values.h"
#include "server/execute/guardrails.h"

static const char *const flags[GUARD_FLAGS] = {
#define FLAG(id, option, ...) [GUARD_##id] = #option,
#include "server/execute/guardrails.def"
};
static const struct {
    const char *warn, *fail;
    bool is_least;
} bounds[GUARD_BOUNDS] = {
#define MOST(id, option, ...) \
    [GUARD_##id] = {#option "_warn_threshold", #option "_fail_threshold", false},
#define LEAST(id, option, ...) \
    [GUARD_##id] = {#option "_warn_threshold", #option "_fail_threshold", true},
#include "server/execute/guardrails.def"
};
static const struct {
    const char *warned, *disallowed;
} values[GUARD_VALUES] = {
#define VALUES(id, option, what) [GUARD_##id] = {#option "_warned", #option "_disallowed"},
#include "server/execute/guardrails.def"
};

static int64_t threshold(struct config_values *v, const char *name)
{
    return config_text(v, name) ? config_number(v, name) : -1;
}

static err_t set_bound(struct config_values *v, int i, struct guardrail_thresholds *out)
{
    int64_t warn = threshold(v, bounds[i].warn), fail = threshold(v, bounds[i].fail);
    if (i == GUARD_MAXIMUM_TIMESTAMP && fail == 0) /* it has a default, and no duration is -1 */
        fail = -1;
    if (warn == 0 || fail == 0)
        return config_wrong(v, warn == 0 ? bounds[i].warn : bounds[i].fail,
                            "0 is not allowed; -1 disables the guardrail");
    if (fail > 0 && warn > 0 && (bounds[i].is_least ? warn < fail : warn > fail))
        return config_wrong(v, bounds[i].warn,
                            bounds[i].is_least ? "it must not be below the fail threshold"
                                               : "it must not be above the fail threshold");
    *out = (struct guardrail_thresholds){warn, fail};
    return OK;
}

static struct guardrail_list list_of(struct config_values *v, const char *name)
{
    struct guardrail_list l = {0};
    if (config_text(v, name))
        l.items = config_yaml_list(config_value(v, name), v->a, &l.count);
    return l;
}

static err_t check_levels(struct config_values *v, const char *name, const struct guardrail_list *l)
{
    enum consistency level;
    for (size_t i = 0; i < l->count; i++)
        if (!consistency_parse(l->items[i], &level))
            return config_wrong(v, name, "a list of consistency levels is expected");
    return OK;
}

static int64_t size_of(struct config_values *v, const char *name)
{
    return config_text(v, name) ? config_number(v, name) : 0;
}

err_t config_set_guardrails(struct config_values *v, struct config *c)
{
    struct guardrails *g = arena_new(v->a, struct guardrails);
    for (int i = 0; i < GUARD_FLAGS; i++)
        g->refused[i] = config_number(v, flags[i]) == 0;
    for (int i = 0; i < GUARD_BOUNDS; i++)
        TRY(set_bound(v, i, &g->bounds[i]));
    for (int i = 0; i < GUARD_VALUES; i++) {
        struct guardrail_lists *l = &g->values[i];
        l->warned = list_of(v, values[i].warned);
        l->disallowed = list_of(v, values[i].disallowed);
        if (i == GUARD_TABLE_PROPERTIES) {
            l->ignored = list_of(v, "table_properties_ignored");
        } else {
            TRY(check_levels(v, values[i].warned, &l->warned));
            TRY(check_levels(v, values[i].disallowed, &l->disallowed));
        }
    }
    g->warns_of_zero_ttl = config_value(v, "zero_ttl_on_twcs_warned")->where &&
                           config_number(v, "zero_ttl_on_twcs_warned") != 0;
    g->refuses_use = config_number(v, "use_statements_enabled") == 0;
    g->refuses_drop_compact = config_value(v, "drop_compact_storage_enabled")->where &&
                              config_number(v, "drop_compact_storage_enabled") == 0;
    g->disk_bytes_max = size_of(v, "data_disk_usage_max_disk_size");
    if (config_number(v, "read_thresholds_enabled")) {
        c->coord_limits.read_bytes_warn = size_of(v, "local_read_size_warn_threshold");
        c->coord_limits.read_bytes_max = size_of(v, "local_read_size_fail_threshold");
        g->rows_warn = size_of(v, "coordinator_read_size_warn_threshold");
        g->rows_fail = size_of(v, "coordinator_read_size_fail_threshold");
    }
    guardrails_settle(g);
    c->access.guardrails = g;
    return OK;
}
