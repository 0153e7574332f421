/* The settings of automatic repair by name: see auto_repair_settings.def. */
#include "server/repairer/auto_repair.h"

#include "cql/base/amount.h"

#include <stddef.h>

enum setting_kind { BOOL, NUMBER, DURATION, BYTES, TENTHS, DCS, WINDOWS };

static const struct setting_kind_of {
    const char *name;
    enum setting_kind kind;
    int64_t least, most, initial;
    const char *text, *aliases, *help;
    size_t offset;
} kinds[] = {
#define X(field, name, kind, least, most, initial, aliases, help) \
    {name,    kind,    least,                                     \
     most,    initial, NULL,                                      \
     aliases, help,    offsetof(struct auto_repair_settings, field)},
#define TEXT(field, name, check, initial, aliases, help) \
    {name, check, 0, 0, 0, initial, aliases, help, offsetof(struct auto_repair_settings, field)},
#include "server/repairer/auto_repair_settings.def"
#undef TEXT
#undef X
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

void auto_repair_settings_init(struct auto_repair_settings *s)
{
    *s = (struct auto_repair_settings){0};
    for (size_t i = 0; i < KINDS; i++)
        if (kinds[i].text == NULL)
            *number_of(s, &kinds[i]) = kinds[i].initial;
}

/* --- Reading ---------------------------------------------------------------------------------- */

static bool has_word(const char *words, struct bytes word)
{
    while (*words) {
        size_t n = strcspn(words, " ");
        if (bytes_equal(bytes_of(words, n), word))
            return true;
        words += n + (words[n] == ' ');
    }
    return false;
}

static const struct setting_kind_of *find_setting(struct bytes name)
{
    for (size_t i = 0; i < KINDS; i++)
        if (bytes_equal_str(name, kinds[i].name) || has_word(kinds[i].aliases, name))
            return &kinds[i];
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
    case NUMBER: return amount_take_number(&v, false, out) && v.n == 0;
    case DURATION: return amount_parse(v, amount_unit("s"), "s", 1000000, out);
    case BYTES: return amount_parse(v, amount_unit("B"), "B", 1, out);
    default: return read_tenths(v, out);
    }
}

static const char *const expected[] = {
    [BOOL] = "true or false",
    [NUMBER] = "a number",
    [DURATION] = "a duration such as 90s, 5m, 3h or 10d",
    [BYTES] = "a size such as 512KiB or 8MiB",
    [TENTHS] = "a number such as 2 or 1.5",
    [DCS] = "names set apart by commas",
    [WINDOWS] = "windows of the week",
};

static err_t set_text(struct auto_repair_settings *s, const struct setting_kind_of *k,
                      struct bytes value, struct fail *fail)
{
    struct windows w;
    if (value.n >= AUTO_REPAIR_TEXT_MAX || memchr(value.p, '\n', value.n) ||
        memchr(value.p, 0, value.n))
        return fail_set(fail, ERR_INVALID, "%s: at most %d characters of one line are expected",
                        k->name, AUTO_REPAIR_TEXT_MAX - 1);
    if (k->kind == WINDOWS)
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
                            "%s has no meaning here: every table's ranges are repaired by "
                            "themselves, when they are due",
                            without_use[i]);
    struct bytes splitter = bytes_str("token_range_splitter");
    if (name.n >= splitter.n && memcmp(name.p, splitter.p, splitter.n) == 0)
        return fail_set(fail, ERR_INVALID,
                        "token_range_splitter has no meaning here: ranges with the same replicas "
                        "are repaired together");
    return fail_set(fail, ERR_INVALID, "\"%.*s\" is not a setting of automatic repair",
                    BYTES_FMT(name));
}

err_t auto_repair_setting_set(struct auto_repair_settings *s, struct bytes name, struct bytes value,
                              const char **name_out, struct fail *fail)
{
    const struct setting_kind_of *k = find_setting(name);
    int64_t n = 0;
    if (k == NULL)
        return fail_unknown(name, fail);
    if (name_out)
        *name_out = k->name;
    if (k->text)
        return set_text(s, k, value, fail);
    if (!read_number(k->kind, value, &n) || n < k->least || n > k->most)
        return fail_set(fail, ERR_INVALID, "%s: %s is expected%s, not \"%.*s\"", k->name,
                        expected[k->kind], n < k->least || n > k->most ? " within its bounds" : "",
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
    *name = k->name;
    *help = k->help;
    if (k->text == NULL)
        memcpy(&n, at, sizeof n);
    switch (k->kind) {
    case BOOL: buf_put_str(value, n ? "true" : "false"); break;
    case NUMBER: buf_printf(value, "%lld", (long long)n); break;
    case DURATION: put_in_units(value, n, "s"); break;
    case BYTES: put_in_units(value, n, "B"); break;
    case TENTHS: buf_printf(value, "%lld.%lld", (long long)n / 10, (long long)n % 10); break;
    default: buf_put_str(value, at);
    }
    return true;
}
