/* Guardrails that are changed while the node runs, by the names and in the words of Cassandra's
 * `nodetool setguardrailsconfig`: see guardrails.h. */
#include "cql/base/amount.h"
#include "cql/data/consistency.h"
#include "server/execute/execute_priv.h"
#include "server/execute/guardrails.h"

static const char *const flags[GUARD_FLAGS] = {
#define FLAG(id, option, ...) [GUARD_##id] = #option,
#include "server/execute/guardrails.def"
};
static const struct {
    const char *name;
    bool is_least;
} bounds[GUARD_BOUNDS] = {
#define MOST(id, option, ...)  [GUARD_##id] = {#option, false},
#define LEAST(id, option, ...) [GUARD_##id] = {#option, true},
#include "server/execute/guardrails.def"
};
static const char *const values[GUARD_VALUES] = {
#define VALUES(id, option, ...) [GUARD_##id] = #option,
#include "server/execute/guardrails.def"
};

static struct guardrail_list copy_list(const struct guardrail_list *l, struct arena *a)
{
    struct guardrail_list out = {arena_array(a, struct bytes, l->count + 1), l->count};
    for (size_t i = 0; i < l->count; i++)
        out.items[i] = arena_dup(a, l->items[i]);
    return out;
}

struct guardrails *guardrails_copy(const struct guardrails *g, struct arena *a)
{
    struct guardrails *out = arena_new(a, struct guardrails);
    if (g == NULL) {
        for (int i = 0; i < GUARD_BOUNDS; i++)
            out->bounds[i] = (struct guardrail_thresholds){-1, -1};
        return out;
    }
    *out = *g;
    for (int i = 0; i < GUARD_VALUES; i++) {
        const struct guardrail_lists *l = &g->values[i];
        out->values[i] = (struct guardrail_lists){
            copy_list(&l->warned, a), copy_list(&l->disallowed, a), copy_list(&l->ignored, a)};
    }
    return out;
}

/* True if a bound is looked at elsewhere than with each statement. */
static bool is_apart(int bound)
{
    return bound == GUARD_PARTITION_SIZE || bound == GUARD_PARTITION_TOMBSTONES ||
           bound == GUARD_DATA_DISK_USAGE || bound == GUARD_SAI_FROZEN_TERM_SIZE ||
           bound == GUARD_SAI_STRING_TERM_SIZE || bound == GUARD_SAI_VECTOR_TERM_SIZE;
}

void guardrails_settle(struct guardrails *g)
{
    bool any = g->refuses_use || g->refuses_drop_compact || g->rows_warn || g->rows_fail ||
               g->warns_of_zero_ttl;
    g->looks_into_writes = false;
    for (int i = 0; i < GUARD_FLAGS; i++)
        any |= g->refused[i];
    for (int i = 0; i < GUARD_BOUNDS; i++) {
        /* checks_write() always looks at that threshold. */
        bool fails = g->bounds[i].fail > 0 && i != GUARD_MAXIMUM_TIMESTAMP;
        bool is_set = !is_apart(i) && (g->bounds[i].warn > 0 || fails);
        any |= is_set;
        g->looks_into_writes |=
            is_set && (i == GUARD_COLUMN_VALUE_SIZE || i == GUARD_ITEMS_PER_COLLECTION ||
                       i == GUARD_COLLECTION_SIZE);
    }
    for (int i = 0; i < GUARD_VALUES; i++)
        any |= g->values[i].warned.count || g->values[i].disallowed.count ||
               g->values[i].ignored.count;
    g->any = any;
}

/* --- Numbers ---------------------------------------------------------------------------------- */

const char *guardrails_unit(enum guardrail_bound bound)
{
    switch (bound) {
    case GUARD_COLLECTION_SIZE:
    case GUARD_COLUMN_VALUE_SIZE:
    case GUARD_PARTITION_SIZE:
    case GUARD_SAI_FROZEN_TERM_SIZE:
    case GUARD_SAI_STRING_TERM_SIZE:
    case GUARD_SAI_VECTOR_TERM_SIZE: return "B";
    case GUARD_MAXIMUM_TIMESTAMP:
    case GUARD_MINIMUM_TIMESTAMP: return "us";
    default: return NULL;
    }
}

/* unit: of the number, "B" or "us"; NULL: it has none, and may be -1. */
static err_t number_of(struct bytes text, const char *unit, struct arena *a, int64_t *out,
                       struct fail *fail)
{
    const char *s = arena_cstr(a, text);
    *out = -1;
    if (strcmp(s, "null") == 0 || (unit && *s == 0))
        return OK;
    if (unit == NULL)
        return amount_take_number(&text, true, out) && text.n == 0 && *out == (int32_t)*out
                   ? OK
                   : fail_set(fail, ERR_INVALID, "For input string: \"%s\"", s);
    if (amount_parse(text, amount_unit(unit), NULL, 1, out))
        return OK;
    return fail_set(fail, ERR_INVALID,
                    "Invalid %s: %s Accepted units:[%s] where case matters and only non-negative "
                    "values are accepted",
                    *unit == 'B' ? "data storage" : "duration", s,
                    *unit == 'B' ? "BYTES, KIBIBYTES, MEBIBYTES, GIBIBYTES"
                                 : "MICROSECONDS, MILLISECONDS, SECONDS, MINUTES, HOURS, DAYS");
}

static err_t set_bound(struct guardrails *g, int i, const struct bytes *given, struct arena *a,
                       struct fail *fail)
{
    const char *unit = guardrails_unit((enum guardrail_bound)i), *name = bounds[i].name;
    struct guardrail_thresholds t;
    if (unit == NULL)
        TRY(number_of(given[0], unit, a, &t.fail, fail));
    TRY(number_of(given[1], unit, a, &t.warn, fail));
    TRY(number_of(given[0], unit, a, &t.fail, fail));
    for (int k = 0; k < 2; k++) {
        int64_t n = k ? t.fail : t.warn;
        if (n == 0)
            return fail_set(fail, ERR_INVALID,
                            "Invalid value for %s_%s_threshold: 0 is not allowed; if attempting to "
                            "disable use %s",
                            name, k ? "fail" : "warn", unit ? "an empty value" : "-1");
        if (n < -1)
            return fail_set(fail, ERR_INVALID,
                            "Invalid value %lld for %s_%s_threshold: negative values are not "
                            "allowed, outside of -1 which disables the guardrail",
                            (long long)n, name, k ? "fail" : "warn");
        if (i == GUARD_DATA_DISK_USAGE && n > 100)
            return fail_set(fail, ERR_INVALID,
                            "Invalid value %lld for %s_%s_threshold: maximum allowed value is 100",
                            (long long)n, name, k ? "fail" : "warn");
    }
    if (t.warn > 0 && t.fail > 0 && (bounds[i].is_least ? t.warn < t.fail : t.warn > t.fail))
        return fail_set(fail, ERR_INVALID,
                        "The warn threshold %.*s for %s_warn_threshold should be %s than the fail "
                        "threshold %.*s",
                        BYTES_FMT(given[1]), name, bounds[i].is_least ? "greater" : "lower",
                        BYTES_FMT(given[0]));
    g->bounds[i] = t;
    return OK;
}

/* --- Lists ------------------------------------------------------------------------------------ */

/* The values may come one by one, or with commas between them; "null" and "[]" are none. */
static err_t set_list(struct guardrail_list *out, bool are_levels, const struct bytes *given,
                      size_t count, struct arena *a, struct fail *fail)
{
    struct guardrail_list l = {0};
    size_t most = count;
    for (size_t i = 0; i < count; i++)
        for (size_t k = 0; k < given[i].n; k++)
            most += given[i].p[k] == ',';
    l.items = arena_array(a, struct bytes, most + 1);
    for (size_t i = 0; i < count; i++) {
        struct bytes rest = given[i];
        if (count == 1 && (bytes_equal_str(rest, "null") || bytes_equal_str(rest, "[]")))
            break;
        while (rest.n) {
            const uint8_t *comma = memchr(rest.p, ',', rest.n);
            size_t n = comma ? (size_t)(comma - rest.p) : rest.n;
            enum consistency level;
            if (are_levels && !consistency_parse(bytes_of(rest.p, n), &level))
                return fail_set(fail, ERR_INVALID,
                                "No enum constant org.apache.cassandra.db.ConsistencyLevel.%.*s",
                                BYTES_FMT(bytes_of(rest.p, n)));
            if (n)
                l.items[l.count++] = arena_dup(a, bytes_of(rest.p, n));
            rest = bytes_skip(rest, comma ? n + 1 : n);
        }
    }
    *out = l;
    return OK;
}

/* --- By name ---------------------------------------------------------------------------------- */

static bool is_named(struct bytes name, const char *guardrail, const char *end)
{
    size_t n = strlen(guardrail);
    return name.n == n + strlen(end) && memcmp(name.p, guardrail, n) == 0 &&
           memcmp(name.p + n, end, strlen(end)) == 0;
}

static err_t set_flag(bool *refused, struct bytes given, struct fail *fail)
{
    if (!bytes_equal_str(given, "true") && !bytes_equal_str(given, "false"))
        return fail_set(fail, ERR_INVALID, "Use 'true' or 'false' values for booleans");
    *refused = bytes_equal_str(given, "false");
    return OK;
}

static err_t expect(struct bytes name, size_t wanted, size_t count, struct fail *fail)
{
    return count == wanted ? OK
                           : fail_set(fail, ERR_CONFIG,
                                      "%.*s is expecting %zu argument values. Getting %zu instead.",
                                      BYTES_FMT(name), wanted, count);
}

static err_t set_by_name(struct guardrails *g, struct bytes name, const struct bytes *given,
                         size_t count, struct arena *a, struct fail *fail)
{
    for (int i = 0; i < GUARD_FLAGS; i++)
        if (bytes_equal_str(name, flags[i])) {
            TRY(expect(name, 1, count, fail));
            return set_flag(&g->refused[i], given[0], fail);
        }
    for (int i = 0; i < GUARD_BOUNDS; i++)
        if (is_named(name, bounds[i].name, "_threshold")) {
            TRY(expect(name, 2, count, fail));
            return set_bound(g, i, given, a, fail);
        }
    for (int i = 0; i < GUARD_VALUES; i++) {
        struct guardrail_lists *l = &g->values[i];
        bool are_levels = i != GUARD_TABLE_PROPERTIES;
        struct guardrail_list *one = is_named(name, values[i], "_warned")       ? &l->warned
                                     : is_named(name, values[i], "_disallowed") ? &l->disallowed
                                     : !are_levels && is_named(name, values[i], "_ignored")
                                         ? &l->ignored
                                         : NULL;
        if (one) {
            TRY(expect(name, 1, count ? 1 : 0, fail));
            return set_list(one, are_levels, given, count, a, fail);
        }
    }
    if (bytes_equal_str(name, "data_disk_usage_max_disk_size")) {
        int64_t n;
        TRY(expect(name, 1, count, fail));
        TRY(number_of(given[0], "B", a, &n, fail));
        g->disk_bytes_max = n > 0 ? n : 0;
        return OK;
    }
    return fail_set(fail, ERR_CONFIG, "Guardrail %.*s not found.", BYTES_FMT(name));
}

err_t guardrails_set(struct guardrails *g, struct bytes name, const struct bytes *given,
                     size_t count, struct arena *a, struct fail *fail)
{
    struct buf text = buf_in(a);
    err_t err = set_by_name(g, name, given, count, a, fail);
    if (err != ERR_INVALID)
        return err;
    buf_printf(&text, "Error occured when setting the config for setter %.*s with arguments [",
               BYTES_FMT(name));
    for (size_t i = 0; i < count; i++)
        buf_printf(&text, "%s%.*s", i ? ", " : "", BYTES_FMT(given[i]));
    buf_printf(&text, "]: %.*s", BYTES_FMT(fail->message));
    return fail_set(fail, ERR_CONFIG, "%.*s", BYTES_FMT(buf_bytes(&text)));
}

/* --- In a shard ------------------------------------------------------------------------------- */

void execute_guardrails_changed(struct execute_host *h)
{
    list_for_each(it, &h->callers)
    {
        struct caller *c = container_of(it, struct caller, link);
        c->guarded |= h->access->guardrails->any && c->role != ROLE_OWNER;
        c->allowed_epoch = UINT64_MAX; /* what was permitted is looked at again */
    }
}
