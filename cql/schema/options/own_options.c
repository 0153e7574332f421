/* See own_options_priv.h. Each value that is encoded here begins with the format version 1. */
#include "cql/schema/items.h"
#include "cql/schema/options/options_priv.h"

#include <stdio.h>

/* --- tombstone_gc ----------------------------------------------------------------------------- */

const struct gc_traits gc_modes[TOMBSTONE_GC_MODES_END] = {
#define X(name, stored, cause, word, follows, has_grace, limits_ttl) \
    [stored] = {word, follows, has_grace, limits_ttl},
#include "cql/schema/gc_modes.def"
#undef X
};

static err_t read_gc_mode(struct bytes word, enum tombstone_gc_mode *out, struct fail *fail)
{
    char allowed[128] = "";
    for (int mode = 0, n = 0; mode < TOMBSTONE_GC_MODES_END; mode++) {
        *out = (enum tombstone_gc_mode)mode;
        if (bytes_equal_nocase(word, bytes_str(gc_modes[mode].word)))
            return OK;
        const char *joint = mode == 0 ? "" : mode + 1 < TOMBSTONE_GC_MODES_END ? ", " : " and ";
        n +=
            snprintf(allowed + n, sizeof allowed - (size_t)n, "%s'%s'", joint, gc_modes[mode].word);
    }
    return fail_set(fail, ERR_CONFIG,
                    "Invalid value '%.*s' for tombstone_gc sub-option 'mode': only %s are allowed",
                    BYTES_FMT(word), allowed);
}

/* The version is followed by the mode, and by the delay as a big-endian int. The mode ttl has
 * max_ttl_s behind that. */
static void tombstone_gc_decode(struct bytes v, struct table_options *o)
{
    o->tombstone_gc = (struct tombstone_gc){TOMBSTONE_GC_REPAIR, 3600, 0};
    if (v.n < 6 || v.p[0] != 1 || v.p[1] >= TOMBSTONE_GC_MODES_END ||
        v.n != (gc_modes[v.p[1]].limits_ttl ? 10 : 6))
        return;
    uint32_t delay_s = load_be32(v.p + 2), max_ttl_s = v.n == 10 ? load_be32(v.p + 6) : 0;
    if (delay_s <= INT32_MAX && max_ttl_s <= TTL_MAX_S)
        o->tombstone_gc = (struct tombstone_gc){(enum tombstone_gc_mode)v.p[1], (int32_t)delay_s,
                                                (int32_t)max_ttl_s};
}

void tombstone_gc_write(struct arena *a, struct option_map *extensions, struct tombstone_gc gc)
{
    if (gc.mode == TOMBSTONE_GC_REPAIR && gc.propagation_delay_s == 3600) {
        option_map_del(extensions, bytes_str("tombstone_gc"));
        return;
    }
    uint8_t v[10] = {1, (uint8_t)gc.mode};
    store_be32(v + 2, (uint32_t)gc.propagation_delay_s);
    store_be32(v + 6, (uint32_t)gc.max_ttl_s);
    option_map_put(a, extensions, bytes_str("tombstone_gc"),
                   bytes_of(v, gc_modes[gc.mode].limits_ttl ? 10 : 6));
}

static err_t tombstone_gc_option(struct arena *a, const struct schema_properties *p, bool is_new,
                                 struct table_options *options, struct fail *fail)
{
    (void)is_new;
    const struct option_map *m;
    TRY(properties_map(p, "tombstone_gc", &m, fail));
    if (!m)
        return OK;
    struct tombstone_gc gc = {TOMBSTONE_GC_REPAIR, 3600, 0};
    for (size_t i = 0; i < m->count; i++) {
        struct bytes key = m->items[i].key, value = m->items[i].value;
        if (bytes_equal_str(key, "mode")) {
            TRY(read_gc_mode(value, &gc.mode, fail));
        } else if (bytes_equal_str(key, "propagation_delay_in_seconds")) {
            if (!option_int(value, &gc.propagation_delay_s) || gc.propagation_delay_s < 0)
                return fail_set(fail, ERR_CONFIG,
                                "Invalid value '%.*s' for tombstone_gc sub-option "
                                "'propagation_delay_in_seconds': it must be "
                                "a number of seconds of 0 or more",
                                BYTES_FMT(value));
        } else if (bytes_equal_str(key, "max_ttl_in_seconds")) {
            if (!option_int(value, &gc.max_ttl_s) || gc.max_ttl_s < 1 || gc.max_ttl_s > TTL_MAX_S)
                return fail_set(fail, ERR_CONFIG,
                                "Invalid value '%.*s' for tombstone_gc sub-option "
                                "'max_ttl_in_seconds': it must be a number from 1 to %d",
                                BYTES_FMT(value), TTL_MAX_S);
        } else {
            return fail_set(fail, ERR_CONFIG,
                            "Invalid tombstone_gc sub-option '%.*s': only 'mode', "
                            "'max_ttl_in_seconds' and 'propagation_delay_in_seconds' are allowed",
                            BYTES_FMT(key));
        }
    }
    if (gc.max_ttl_s && !gc_modes[gc.mode].limits_ttl)
        return fail_set(fail, ERR_CONFIG,
                        "The tombstone_gc sub-option 'max_ttl_in_seconds' needs the mode 'ttl'");
    tombstone_gc_write(a, &options->extensions, gc);
    return OK;
}

static void tombstone_gc_print(const struct table *t, struct buf *out)
{
    struct tombstone_gc gc = t->options.tombstone_gc;
    buf_u8(out, '{');
    if (gc.max_ttl_s)
        buf_printf(out, "'max_ttl_in_seconds': '%d', ", gc.max_ttl_s);
    buf_printf(out, "'mode': '%s', 'propagation_delay_in_seconds': '%d'}", gc_modes[gc.mode].word,
               gc.propagation_delay_s);
}

/* --- Cassandra 5.1's auto_repair -------------------------------------------------------------- */

/* The version is followed by `enabled`, and by the priority as a big-endian int. */
static void auto_repair_decode(struct bytes v, struct table_options *o)
{
    o->auto_repair = (struct auto_repair_option){true, 0};
    if (v.n == 6 && v.p[0] == 1 && v.p[1] <= 1)
        o->auto_repair = (struct auto_repair_option){v.p[1], (int32_t)load_be32(v.p + 2)};
}

static void auto_repair_write(struct arena *a, struct option_map *extensions,
                              struct auto_repair_option o)
{
    if (o.enabled && o.priority == 0) {
        option_map_del(extensions, bytes_str("auto_repair"));
        return;
    }
    uint8_t v[6] = {1, o.enabled};
    store_be32(v + 2, (uint32_t)o.priority);
    option_map_put(a, extensions, bytes_str("auto_repair"), bytes_of(v, sizeof v));
}

static err_t fail_auto_repair(struct bytes key, struct bytes value, const char *what,
                              struct fail *fail)
{
    return fail_set(fail, ERR_CONFIG,
                    "Invalid value '%.*s' for auto_repair sub-option '%.*s': %s is expected",
                    BYTES_FMT(value), BYTES_FMT(key), what);
}

/* Of Cassandra's kinds of automatic repair there is one here, which does what its full and its
 * incremental one do: it is off where both are. What previews would tell is told by every
 * repair. */
static err_t auto_repair_option(struct arena *a, const struct schema_properties *p, bool is_new,
                                struct table_options *options, struct fail *fail)
{
    (void)is_new;
    static const char *const names[] = {"enabled", "full_enabled", "incremental_enabled",
                                        "preview_repaired_enabled"};
    const struct option_map *m;
    bool on[] = {true, true, true, true};
    struct auto_repair_option o = {true, 0};
    TRY(properties_map(p, "auto_repair", &m, fail));
    if (!m)
        return OK;
    for (size_t i = 0; i < m->count; i++) {
        struct bytes key = m->items[i].key, value = m->items[i].value;
        size_t k = 0;
        while (k < sizeof names / sizeof *names && !bytes_equal_str(key, names[k]))
            k++;
        if (k < sizeof names / sizeof *names) {
            on[k] = bytes_equal_nocase(value, bytes_str("true"));
            if (!on[k] && !bytes_equal_nocase(value, bytes_str("false")))
                return fail_auto_repair(key, value, "true or false", fail);
        } else if (!bytes_equal_str(key, "priority")) {
            return fail_set(fail, ERR_CONFIG, "Unknown auto_repair sub-option '%.*s'",
                            BYTES_FMT(key));
        } else if (!option_int(value, &o.priority)) {
            return fail_auto_repair(key, value, "an integer", fail);
        }
    }
    o.enabled = on[0] && (on[1] || on[2]);
    auto_repair_write(a, &options->extensions, o);
    return OK;
}

static void auto_repair_print(const struct table *t, struct buf *out)
{
    struct auto_repair_option o = t->options.auto_repair;
    buf_printf(out, "{'enabled': '%s', 'priority': '%d'}", o.enabled ? "true" : "false",
               o.priority);
}

/* --- ScyllaDB's per_partition_rate_limit ------------------------------------------------------ */

/* The version is followed by the reads and the writes as big-endian ints. */
static void rate_limit_decode(struct bytes v, struct table_options *o)
{
    o->rate_limit = (struct rate_limit){0};
    if (v.n == 9 && v.p[0] == 1 && load_be32(v.p + 1) <= RATE_LIMIT_MAX &&
        load_be32(v.p + 5) <= RATE_LIMIT_MAX)
        o->rate_limit = (struct rate_limit){load_be32(v.p + 1), load_be32(v.p + 5)};
}

static void rate_limit_write(struct arena *a, struct option_map *extensions,
                             struct rate_limit limit)
{
    uint8_t v[9] = {1};
    store_be32(v + 1, limit.reads);
    store_be32(v + 5, limit.writes);
    if (limit.reads || limit.writes)
        option_map_put(a, extensions, bytes_str("per_partition_rate_limit"), bytes_of(v, sizeof v));
    else
        option_map_del(extensions, bytes_str("per_partition_rate_limit"));
}

static err_t rate_limit_option(struct arena *a, const struct schema_properties *p, bool is_new,
                               struct table_options *options, struct fail *fail)
{
    (void)is_new;
    const struct option_map *m;
    struct rate_limit limit = {0};
    TRY(properties_map(p, "per_partition_rate_limit", &m, fail));
    if (!m)
        return OK;
    for (size_t i = 0; i < m->count; i++) {
        struct bytes key = m->items[i].key, value = m->items[i].value;
        bool is_of_reads = bytes_equal_str(key, "max_reads_per_second");
        int32_t most;
        if (!is_of_reads && !bytes_equal_str(key, "max_writes_per_second"))
            return fail_set(fail, ERR_CONFIG,
                            "Invalid per_partition_rate_limit sub-option '%.*s': only "
                            "'max_reads_per_second' and 'max_writes_per_second' are allowed",
                            BYTES_FMT(key));
        if (!option_int(value, &most) || most < 1 || most > RATE_LIMIT_MAX)
            return fail_set(fail, ERR_CONFIG,
                            "Invalid value '%.*s' for per_partition_rate_limit sub-option '%.*s': "
                            "it must be a number from 1 to %d",
                            BYTES_FMT(value), BYTES_FMT(key), RATE_LIMIT_MAX);
        *(is_of_reads ? &limit.reads : &limit.writes) = (uint32_t)most;
    }
    rate_limit_write(a, &options->extensions, limit);
    return OK;
}

static void rate_limit_print(const struct table *t, struct buf *out)
{
    struct rate_limit limit = t->options.rate_limit;
    buf_u8(out, '{');
    if (limit.reads)
        buf_printf(out, "'max_reads_per_second': '%u'%s", limit.reads, limit.writes ? ", " : "");
    if (limit.writes)
        buf_printf(out, "'max_writes_per_second': '%u'", limit.writes);
    buf_u8(out, '}');
}

/* --- dynamodb --------------------------------------------------------------------------------- */

/* The text is stored as it is, without a version. items_follow_tables() validates it. */
static err_t items_option(struct arena *a, const struct schema_properties *p, bool is_new,
                          struct table_options *options, struct fail *fail)
{
    struct bytes text;
    (void)is_new;
    TRY(properties_text(p, ITEMS_OPTION, &text, fail));
    if (text.p)
        option_map_put(a, &options->extensions, bytes_str(ITEMS_OPTION), text);
    return OK;
}

static void items_print(const struct table *t, struct buf *out)
{
    buf_put_quoted(out, '\'', option_map_get_str(&t->options.extensions, ITEMS_OPTION));
}

/* --- The list --------------------------------------------------------------------------------- */

static const struct own_option {
    const char *name, *words;
    enum { VALUE_BOOLEAN, VALUE_ENUM, VALUE_MAP, VALUE_TEXT } value;
    enum { VIEWS_YES, VIEWS_NO, VIEWS_ONLY_DEFAULT } views;
    uint32_t mark;
    enum option_place place;
    /* Where struct table_options has the bool or the enum. */
    size_t field_offset, field_size;
    /* How an error lists the words of an enum, if not in their own order. */
    const char *allowed;
    /* Validates the property, and stores it in o->extensions. */
    err_t (*parse)(struct arena *a, const struct schema_properties *p, bool is_new,
                   struct table_options *o, struct fail *fail);
    /* Sets the option's field from its stored bytes, which may be null or damaged. */
    void (*decode)(struct bytes stored, struct table_options *o);
    /* Appends the value as CQL. If it appends nothing, DESCRIBE omits the option. */
    void (*print)(const struct table *t, struct buf *out);
} own_options[] = {
#define FIELD(f)                                       \
    .field_offset = offsetof(struct table_options, f), \
    .field_size = sizeof((struct table_options *)0)->f
#define OPTION(option, value, words, views, mark, ...) \
    {.name = #option, words, VALUE_##value, VIEWS_##views, mark, __VA_ARGS__},
#include "cql/schema/options/table_options.def"
    {0},
};

/* --- Booleans and enums ----------------------------------------------------------------------- */

/* The value of such an option is a *choice*: the position of one of its words. Choice 0 is not
 * stored. True is stored as the version alone, and an enum as the version and the choice. */
static bool is_choice(const struct own_option *x)
{
    return x->value == VALUE_BOOLEAN || x->value == VALUE_ENUM;
}

/* Returns an empty word if there is no such choice. */
static struct bytes word_of(const struct own_option *x, unsigned choice)
{
    const char *p = x->words;
    for (; choice && *p; p++)
        choice -= *p == ' ';
    return bytes_of(p, strcspn(p, " "));
}

static unsigned stored_choice(const struct own_option *x, struct bytes v)
{
    if (x->value == VALUE_BOOLEAN)
        return v.n == 1 && v.p[0] == 1;
    return v.n == 2 && v.p[0] == 1 && word_of(x, v.p[1]).n ? v.p[1] : 0;
}

static err_t parse_enum(const struct own_option *x, struct arena *a,
                        const struct schema_properties *p, uint8_t *choice_out, struct fail *fail)
{
    struct bytes text, word;
    struct buf allowed = buf_in(a);
    TRY(properties_text(p, x->name, &text, fail));
    for (uint8_t i = 0; (word = word_of(x, i)).n; i++) {
        *choice_out = i;
        if (bytes_equal_nocase(text, word))
            return OK;
        buf_put_str(&allowed, i == 0 ? "" : word_of(x, i + 1).n ? ", " : " and ");
        buf_put_quoted(&allowed, '\'', word);
    }
    return fail_set(fail, ERR_CONFIG, "Invalid value %.*s for option '%s': only %s are allowed",
                    BYTES_FMT(text), x->name,
                    x->allowed ? x->allowed : arena_cstr(a, buf_bytes(&allowed)));
}

static err_t parse_choice(const struct own_option *x, struct arena *a,
                          const struct schema_properties *p, struct option_map *extensions,
                          struct fail *fail)
{
    uint8_t v[2] = {1, 0};
    bool is_true = false;
    if (x->value == VALUE_BOOLEAN)
        TRY(properties_bool(p, x->name, &is_true, fail));
    else
        TRY(parse_enum(x, a, p, &v[1], fail));
    if (is_true || v[1])
        option_map_put(a, extensions, bytes_str(x->name), bytes_of(v, is_true ? 1 : 2));
    else
        option_map_del(extensions, bytes_str(x->name));
    return OK;
}

static void set_field(const struct own_option *x, unsigned choice, struct table_options *o)
{
    void *field = (char *)o + x->field_offset;
    ensure(x->field_size == (x->value == VALUE_BOOLEAN ? sizeof(bool) : sizeof choice));
    if (x->value == VALUE_BOOLEAN)
        *(bool *)field = choice;
    else
        memcpy(field, &choice, sizeof choice);
}

/* --- All options ------------------------------------------------------------------------------ */

bool own_option_exists(struct bytes name)
{
    for (const struct own_option *x = own_options; x->name; x++)
        if (bytes_equal_str(name, x->name))
            return true;
    return false;
}

err_t own_options_apply(struct arena *a, const struct schema_properties *p, bool is_new,
                        struct table_options *o, struct fail *fail)
{
    for (const struct own_option *x = own_options; x->name; x++) {
        if (x->parse)
            TRY(x->parse(a, p, is_new, o, fail));
        else if (is_choice(x) && properties_find(p, x->name))
            TRY(parse_choice(x, a, p, &o->extensions, fail));
    }
    own_options_decode(o);
    return OK;
}

err_t own_options_check_view(const struct schema_properties *p, struct fail *fail)
{
    for (const struct own_option *x = own_options; x->name; x++) {
        const struct schema_property *given = properties_find(p, x->name);
        if (given == NULL || x->views == VIEWS_YES)
            continue;
        if (x->views == VIEWS_NO || !bytes_equal_nocase(given->text, word_of(x, 0)))
            return fail_set(fail, ERR_CONFIG,
                            "Option '%s' is one of tables: a materialized view has what its base "
                            "table holds",
                            x->name);
    }
    return OK;
}

void own_options_decode(struct table_options *o)
{
    for (const struct own_option *x = own_options; x->name; x++) {
        struct bytes stored = option_map_get_str(&o->extensions, x->name);
        if (x->decode)
            x->decode(stored, o);
        else if (is_choice(x))
            set_field(x, stored_choice(x, stored), o);
    }
}

uint32_t own_options_marks(const struct table_options *o)
{
    uint32_t marks = 0;
    for (const struct own_option *x = own_options; x->name; x++)
        if (option_map_get_str(&o->extensions, x->name).p)
            marks |= x->mark;
    return marks;
}

void own_options_describe(const struct table *t, enum option_place place, struct buf *out)
{
    for (const struct own_option *x = own_options; x->name; x++) {
        struct bytes stored = option_map_get_str(&t->options.extensions, x->name);
        struct buf value = {0};
        if (x->place != place || stored.p == NULL)
            continue;
        if (x->print)
            x->print(t, &value);
        else if (x->value == VALUE_ENUM)
            buf_put_quoted(&value, '\'', word_of(x, stored_choice(x, stored)));
        else
            buf_put_bytes(&value, word_of(x, stored_choice(x, stored)));
        if (value.n)
            buf_printf(out, "\n    AND %s = %.*s", x->name, BYTES_FMT(buf_bytes(&value)));
        buf_free(&value);
    }
}
