/* auto_repair of helenus.yaml: what automatic repair begins with
 * (server/repairer/auto_repair.h). */
#include "server/config/config.h"
#include "server/config/config_values.h"

/* What cannot be a setting is refused where it was given. */
static err_t set_text(struct config_values *v, struct config *c, const char *option,
                      const char *setting, struct bytes value)
{
    struct fail fail = {.arena = v->a};
    if (auto_repair_setting_set(&c->auto_repair, bytes_str(setting), value, NULL, &fail) == OK)
        return OK;
    return config_wrong(v, option, arena_cstr(v->a, fail.message));
}

static err_t set_ignored_dcs(struct config_values *v, struct config *c)
{
    const char *name = "auto_repair.global_settings.ignore_dcs";
    size_t count;
    struct bytes *dcs = config_yaml_list(config_value(v, name), v->a, &count);
    struct buf b = buf_in(v->a);
    for (size_t i = 0; i < count; i++)
        buf_printf(&b, "%s%.*s", i ? "," : "", BYTES_FMT(dcs[i]));
    return set_text(v, c, name, "ignore_dcs", buf_bytes(&b));
}

err_t config_set_auto_repair(struct config_values *v, struct config *c)
{
    struct auto_repair_settings *s = &c->auto_repair;
    s->enabled = config_number(v, "auto_repair.enabled") &&
                 config_number(v, "auto_repair.global_settings.enabled");
    s->latency_factor_tenths =
        (int64_t)(config_value(v, "auto_repair.repair_latency_factor")->real * 10 + 0.5);
    TRY(set_ignored_dcs(v, c));
    const char *windows = "auto_repair.repair_windows", *text = config_text(v, windows);
    return set_text(v, c, windows, "repair_windows", bytes_str(text ? text : ""));
}
