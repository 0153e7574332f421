/* The settings of automatic repair by name: the rows REPAIR of server/config/options.def. */
#include "server/repairer/auto_repair.h"

#include "cql/base/amount.h"

#include <stddef.h>

/* A DURATION is kept in seconds, a DOUBLE in tenths. The LIST has datacenters, the STRING
 * windows. */
enum setting_kind { BOOL, INT, DURATION, SIZE, DOUBLE, LIST, STRING };

static const struct setting_kind_of {
    const char *option;
    enum setting_kind kind;
    const char *allowed, *initial, *alias, *help;
    size_t offset;
} kinds[] = {
#define REPAIR(name, type, allowed, initial, field, help, place, alias, told) \
    [place] = {#name,                                                         \
               type,                                                          \
               allowed,                                                       \
               initial,                                                       \
               alias,                                                         \
               told ? told : help,                                            \
               offsetof(struct auto_repair_settings, field)},
#include "server/config/options.def"
};
enum { KINDS = sizeof kinds / sizeof *kinds };

static int64_t *number_of(struct auto_repair_settings *s, const struct setting_kind_of *k)
{
    return (int64_t *)(void *)((char *)s + k->offset);
}

static char *text_of(struct auto_repair_settings *s, const struct setting_kind_of *k)
{
    return (char *)s + k->offset;
}

static const char *name_of(const struct setting_kind_of *k)
{
    return strrchr(k->option, '.') + 1;
}

/* --- Reading ---------------------------------------------------------------------------------- */

static const struct setting_kind_of *find_setting(struct bytes name)
{
    for (const struct setting_kind_of *k = kinds; name.n && k < kinds + KINDS; k++)
        if (bytes_equal_str(name, name_of(k)) || bytes_equal_str(name, k->alias))
            return k;
    return NULL;
}

static bool read_tenths(struct bytes v, int64_t *out)
{
    int64_t whole, tenth = 0;
    if (!amount_take_number(&v, false, &whole) || whole > 1000000)
        return false;
    if (v.n && v.p[0] == '.') {
        v = bytes_skip(v, 1);
        size_t digits = v.n;
        if (!amount_take_number(&v, false, &tenth) || digits != 1)
            return false;
    }
    *out = whole * 10 + tenth;
    return v.n == 0;
}

static bool read_number(enum setting_kind kind, struct bytes v, int64_t *out)
{
    switch (kind) {
    case BOOL:
        *out = bytes_equal_nocase(v, bytes_str("true"));
        return *out || bytes_equal_nocase(v, bytes_str("false"));
    case INT: return amount_take_number(&v, false, out) && v.n == 0;
    case DURATION: return amount_parse(v, amount_unit("s"), "s", 1000000, out);
    case SIZE: return amount_parse(v, amount_unit("B"), "B", 1, out);
    default: return read_tenths(v, out);
    }
}

void auto_repair_settings_init(struct auto_repair_settings *s)
{
    *s = (struct auto_repair_settings){0};
    for (const struct setting_kind_of *k = kinds; k < kinds + KINDS; k++)
        if (k->kind < LIST)
            ensure(read_number(k->kind, bytes_str(k->initial), number_of(s, k)));
}

static const char *const expected[] = {
    [BOOL] = "true or false",
    [INT] = "a number",
    [DURATION] = "a duration such as 90s, 5m, 3h or 10d",
    [SIZE] = "a size such as 512KiB or 8MiB",
    [DOUBLE] = "a number such as 2 or 1.5",
};

static err_t set_text(struct auto_repair_settings *s, const struct setting_kind_of *k,
                      struct bytes value, struct fail *fail)
{
    struct windows w;
    if (value.n >= AUTO_REPAIR_TEXT_MAX || memchr(value.p, '\n', value.n) ||
        memchr(value.p, 0, value.n))
        return fail_set(fail, ERR_INVALID, "%s: at most %d characters of one line are expected",
                        name_of(k), AUTO_REPAIR_TEXT_MAX - 1);
    if (k->kind == STRING)
        TRY(windows_parse(value, &w, fail));
    memcpy(text_of(s, k), value.p, value.n);
    text_of(s, k)[value.n] = 0;
    return OK;
}

/* Cassandra's that have nothing to act on here. */
static const char *const without_use[] = {
    "sstable_upper_threshold",
    "table_max_repair_time",
    "priority_hosts",
    "forcerepair_hosts",
    "history_clear_delete_hosts_buffer_interval",
    "repair_primary_token_range_only",
    "allow_parallel_replica_repair",
    "allow_parallel_repair_across_schedules",
    "allow_parallel_replica_repair_across_schedules",
    "materialized_view_repair_enabled",
    "repair_by_keyspace",
    "mixed_major_version_repair_enabled",
    "force_repair_new_node",
};

static err_t fail_unknown(struct bytes name, struct fail *fail)
{
    for (size_t i = 0; i < sizeof without_use / sizeof *without_use; i++)
        if (bytes_equal_str(name, without_use[i]))
            return fail_set(fail, ERR_INVALID,
                            "%s does not apply to Helenus: the ranges of every table are repaired "
                            "independently when they are due",
                            without_use[i]);
    struct bytes splitter = bytes_str("token_range_splitter");
    if (name.n >= splitter.n && memcmp(name.p, splitter.p, splitter.n) == 0)
        return fail_set(fail, ERR_INVALID,
                        "token_range_splitter does not apply to Helenus: ranges with the same "
                        "replicas are repaired together");
    return fail_set(fail, ERR_INVALID, "\"%.*s\" is not a setting of automatic repair",
                    BYTES_FMT(name));
}

err_t auto_repair_setting_set(struct auto_repair_settings *s, struct bytes name, struct bytes value,
                              const char **name_out, struct fail *fail)
{
    const struct setting_kind_of *k = find_setting(name);
    int64_t n = 0, least = 0, most = INT64_MAX;
    if (k == NULL)
        return fail_unknown(name, fail);
    if (name_out)
        *name_out = name_of(k);
    if (k->kind >= LIST)
        return set_text(s, k, value, fail);
    amount_bounds(k->allowed, &least, &most);
    if (k->kind == DOUBLE)
        least *= 10, most *= 10;
    if (!read_number(k->kind, value, &n) || n < least || n > most)
        return fail_set(fail, ERR_INVALID, "%s: %s is expected%s, not \"%.*s\"", name_of(k),
                        expected[k->kind], n < least || n > most ? " within the allowed range" : "",
                        BYTES_FMT(value));
    *number_of(s, k) = n;
    return OK;
}

/* --- Showing ---------------------------------------------------------------------------------- */

static void put_in_units(struct buf *out, int64_t n, const char *unit)
{
    unit = amount_shorten(&n, amount_unit(unit));
    buf_printf(out, "%lld%s", (long long)n, unit);
}

bool auto_repair_setting_show(const struct auto_repair_settings *s, size_t i, const char **name,
                              const char **help, struct buf *value)
{
    if (i >= KINDS)
        return false;
    const struct setting_kind_of *k = &kinds[i];
    const char *at = (const char *)s + k->offset;
    int64_t n = 0;
    *name = name_of(k);
    *help = k->help;
    if (k->kind < LIST)
        memcpy(&n, at, sizeof n);
    switch (k->kind) {
    case BOOL: buf_put_str(value, n ? "true" : "false"); break;
    case INT: buf_printf(value, "%lld", (long long)n); break;
    case DURATION: put_in_units(value, n, "s"); break;
    case SIZE: put_in_units(value, n, "B"); break;
    case DOUBLE: buf_printf(value, "%lld.%lld", (long long)n / 10, (long long)n % 10); break;
    default: buf_put_str(value, at);
    }
    return true;
}
