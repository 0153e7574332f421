/* auto_repair of helenus.yaml: what automatic repair begins with
 * (server/repairer/auto_repair.h). */
#include "server/config/config.h"
#include "server/config/config_values.h"

/* Returns the value as `nodetool setautorepairconfig` would be given it. */
static struct bytes text_of(struct config_values *v, const char *option, enum option_type type)
{
    const struct option_value *value = config_value(v, option);
    if (type == OPTION_INT)
        return arena_printf(v->a, "%lld", (long long)value->number);
    if (type == OPTION_DOUBLE) {
        int tenths = (int)(value->real * 10 + 0.5);
        return arena_printf(v->a, "%d.%d", tenths / 10, tenths % 10);
    }
    if (type != OPTION_LIST)
        return bytes_str(value->text ? value->text : "");
    size_t count;
    struct bytes *dcs = config_yaml_list(value, v->a, &count);
    struct buf b = buf_in(v->a);
    for (size_t i = 0; i < count; i++)
        buf_printf(&b, "%s%.*s", i ? "," : "", BYTES_FMT(dcs[i]));
    return buf_bytes(&b);
}

/* What cannot be a setting is refused where it was given. */
static err_t set(struct config_values *v, struct config *c, const char *option,
                 enum option_type type)
{
    struct fail fail = {.arena = v->a};
    struct bytes name = bytes_str(strrchr(option, '.') + 1);
    if (auto_repair_setting_set(&c->auto_repair, name, text_of(v, option, type), NULL, &fail) == OK)
        return OK;
    return config_wrong(v, option, arena_cstr(v->a, fail.message));
}

err_t config_set_auto_repair(struct config_values *v, struct config *c)
{
#define REPAIR(name, type, ...) TRY(set(v, c, #name, OPTION_##type));
#include "server/config/options.def"
    c->auto_repair.enabled &= config_number(v, "auto_repair.global_settings.enabled");
    return OK;
}
