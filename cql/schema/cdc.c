/* The table option cdc = {…}: checked with ScyllaDB's words, and kept in extensions with its bytes,
 * which its libraries read: a count, then each key and value behind its length, all numbers of four
 * bytes and little-endian. */
#include "cql/schema/cdc.h"

#include "cql/schema/describe/describe.h"
#include "cql/schema/options/options_priv.h"

static const struct cdc_option defaults = {.is_given = true, .ttl_s = 86400};

static bool is_word(struct bytes text, const char *word)
{
    return bytes_equal_nocase(text, bytes_str(word));
}

static bool read_bool(struct bytes text, bool *out)
{
    *out = is_word(text, "true") || is_word(text, "1");
    return *out || is_word(text, "false") || is_word(text, "0");
}

static err_t take_pair(struct option_pair p, struct cdc_option *o, struct fail *fail)
{
    bool good, yes;
    int64_t ttl_s;
    if (is_word(p.key, "enabled")) {
        good = read_bool(p.value, &o->enabled);
    } else if (is_word(p.key, "postimage")) {
        good = read_bool(p.value, &o->postimage);
    } else if (is_word(p.key, "preimage")) {
        bool is_full = is_word(p.value, "full");
        good = read_bool(p.value, &yes) || is_full;
        o->preimage = is_full ? CDC_PREIMAGE_FULL : yes ? CDC_PREIMAGE_CHANGED : CDC_PREIMAGE_NONE;
    } else if (is_word(p.key, "delta")) {
        o->keys_only = is_word(p.value, "keys");
        good = o->keys_only || is_word(p.value, "full");
    } else if (is_word(p.key, "ttl")) {
        good = option_long(p.value, &ttl_s);
        if (good && (ttl_s < 0 || ttl_s > INT32_MAX))
            return fail_set(fail, ERR_CONFIG, "Invalid CDC option: ttl %s",
                            ttl_s < 0 ? "must be >= 0" : "too large");
        o->ttl_s = good ? (int32_t)ttl_s : 0;
    } else {
        return fail_set(fail, ERR_CONFIG, "Invalid CDC option: %.*s", BYTES_FMT(p.key));
    }
    return good ? OK
                : fail_set(fail, ERR_CONFIG, "Invalid value for CDC option \"%.*s\": %.*s",
                           BYTES_FMT(p.key), BYTES_FMT(p.value));
}

static struct option_map cdc_option_map(const struct cdc_option *o, struct arena *a)
{
    static const char *const preimages[] = {"false", "true", "full"};
    struct option_map m = {0};
    option_map_put_str(a, &m, "delta", o->keys_only ? "keys" : "full");
    option_map_put_str(a, &m, "enabled", o->enabled ? "true" : "false");
    option_map_put_str(a, &m, "postimage", o->postimage ? "true" : "false");
    option_map_put_str(a, &m, "preimage", preimages[o->preimage]);
    option_map_put(a, &m, bytes_str("ttl"), arena_printf(a, "%d", o->ttl_s));
    return m;
}

static void put_length(struct buf *out, size_t n)
{
    buf_be32(out, __builtin_bswap32((uint32_t)n));
}

static void write_option(struct arena *a, struct option_map *extensions, const struct cdc_option *o)
{
    struct option_map m = cdc_option_map(o, a);
    struct buf b = buf_in(a);
    put_length(&b, m.count);
    for (size_t i = 0; i < m.count; i++) {
        put_length(&b, m.items[i].key.n);
        buf_put_bytes(&b, m.items[i].key);
        put_length(&b, m.items[i].value.n);
        buf_put_bytes(&b, m.items[i].value);
    }
    option_map_put(a, extensions, bytes_str("cdc"), buf_bytes(&b));
}

static struct bytes take_text(struct cur *c)
{
    return cur_take(c, __builtin_bswap32(cur_be32(c)));
}

void cdc_option_decode(struct bytes stored, struct table_options *options)
{
    struct cdc_option o = defaults;
    options->changes = (struct cdc_option){0};
    if (stored.n < 4)
        return;
    for (struct cur c = cur_of(bytes_skip(stored, 4)); !cur_at_end(&c);) {
        struct option_pair p = {.key = take_text(&c)};
        p.value = take_text(&c);
        if (!cur_ok(&c) || take_pair(p, &o, NULL) != OK)
            return;
    }
    options->changes = o;
}

void cdc_option_print(const struct table *t, struct buf *out)
{
    struct arena a;
    if (!t->options.changes.is_given)
        return;
    arena_init(&a, 0);
    struct option_map m = cdc_option_map(&t->options.changes, &a);
    describe_map(&m, out);
    arena_free(&a);
}

err_t cdc_option_apply(struct arena *a, const struct schema_properties *p, bool is_new,
                       struct table_options *options, struct fail *fail)
{
    const struct schema_property *given = properties_find(p, "cdc");
    struct cdc_option o = defaults;
    bool says_enabled = false;
    if (given == NULL || !given->is_map) {
        bool keeps_segments = false;
        TRY(properties_bool(p, "cdc", &keeps_segments, fail));
        return keeps_segments ? fail_set(fail, ERR_CONFIG,
                                         "cdc = true is not supported, because no commit log "
                                         "segments are kept for change data capture. To log a "
                                         "table's changes, use cdc = {'enabled': true}")
                              : OK;
    }
    for (size_t i = 0; i < given->map.count; i++) {
        TRY(take_pair(given->map.items[i], &o, fail));
        says_enabled |= is_word(given->map.items[i].key, "enabled");
    }
    if (says_enabled)
        write_option(a, &options->extensions, &o);
    else if (!is_new)
        return fail_set(fail, ERR_INVALID,
                        "Altering CDC options requires specifying \"enabled\" flag");
    return OK;
}

/* The extension's bytes: format version 1, and whether the base table has or had masks. */
void cdc_mark_log(struct arena *a, struct table *log, bool has_masked_values)
{
    uint8_t v[2] = {1, has_masked_values};
    option_map_put(a, &log->options.extensions, bytes_str("cdc_log"), bytes_of(v, sizeof v));
}

bool cdc_is_marked_log(const struct table *t)
{
    struct bytes v = option_map_get_str(&t->options.extensions, "cdc_log");
    return v.n == 2 && v.p[0] == 1 && t->name.n > strlen(CDC_LOG_SUFFIX);
}

bool cdc_logs_masked(const struct table *t)
{
    return cdc_is_marked_log(t) && option_map_get_str(&t->options.extensions, "cdc_log").p[1];
}
