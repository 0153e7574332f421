/* Commands that show or change how the node works, until its next start. */
#include "tools/nodetool/commands.h"

#include "cql/base/amount.h"

#include <stdio.h>
#include <stdlib.h>

/* GET settings: {"binary", "gossip", "handoff", "handoff_paused": bool, "hints_disabled_dcs":
 * ["dc"], "max_hint_window_ms", "trace_probability", "stream_throughput_bytes": a second, 0 without
 * bound, "logging": [{"name", "level"}]} */
static json_t *settings(struct nodetool *n)
{
    return nodetool_ask(n, NODETOOL_GET, "settings", NULL);
}

static int show_status(struct nodetool *n, const char *key)
{
    json_t *a = settings(n);
    if (a == NULL)
        return n->status;
    buf_printf(n->out, "%s\n", json_flag(a, key) ? "running" : "not running");
    json_decref(a);
    return EXIT_FINE;
}

int command_statusbinary(struct nodetool *n)
{
    return show_status(n, "binary");
}

int command_statusgossip(struct nodetool *n)
{
    return show_status(n, "gossip");
}

int command_statusbackup(struct nodetool *n)
{
    buf_put_str(n->out, "not running\n"); /* there are none */
    return EXIT_FINE;
}

int command_statushandoff(struct nodetool *n)
{
    json_t *a = settings(n), *v;
    if (a == NULL)
        return n->status;
    size_t i;
    bool on = json_flag(a, "handoff");
    buf_printf(n->out, "Hinted handoff is %s\n", on ? "running" : "not running");
    if (on)
        json_array_foreach(json_object_get(a, "hints_disabled_dcs"), i, v)
            buf_printf(n->out, "Data center %s is disabled\n", json_string_value(v));
    if (json_flag(a, "handoff_paused"))
        buf_put_str(n->out, "Delivery of hints is paused\n");
    json_decref(a);
    return EXIT_FINE;
}

int command_disablebinary(struct nodetool *n)
{
    json_t *force = nodetool_has(n, "-f") ? json_pack("{s:b}", "force", 1) : NULL;
    return nodetool_post(n, "disablebinary", force);
}

int command_enablebinary(struct nodetool *n)
{
    return nodetool_post(n, "enablebinary", NULL);
}

int command_disablegossip(struct nodetool *n)
{
    return nodetool_post(n, "disablegossip", NULL);
}

int command_enablegossip(struct nodetool *n)
{
    return nodetool_post(n, "enablegossip", NULL);
}

int command_reloadssl(struct nodetool *n)
{
    return nodetool_post(n, "reloadssl", NULL);
}

int command_acceptroles(struct nodetool *n)
{
    return nodetool_post(n, "acceptroles", NULL);
}

int command_releaseformats(struct nodetool *n)
{
    return nodetool_post(n, "releaseformats", NULL);
}

int command_loadpartitiondenylist(struct nodetool *n)
{
    json_t *a = nodetool_ask(n, NODETOOL_POST, "loadpartitiondenylist", NULL);
    if (a)
        buf_printf(n->out, "Denylisted partitions on this node: %lld\n",
                   (long long)json_int(a, "keys"));
    json_decref(a);
    return n->status;
}

int command_disablehintsfordc(struct nodetool *n)
{
    return nodetool_post(n, "disablehintsfordc",
                         json_pack("{s:s}", "datacenter", nodetool_word(n, 0)));
}

int command_enablehintsfordc(struct nodetool *n)
{
    return nodetool_post(n, "enablehintsfordc",
                         json_pack("{s:s}", "datacenter", nodetool_word(n, 0)));
}

/* --- Numbers ---------------------------------------------------------------------------------- */

/* The whole number that word i is; false after a refusal. */
static bool number(struct nodetool *n, uint32_t i, const char *what, int64_t least, int64_t most,
                   int64_t *out)
{
    const char *text = nodetool_word(n, i);
    char *end;
    long long v = strtoll(text, &end, 10);
    if (*end || end == text || v < least || v > most) {
        nodetool_refuse(n, "%s: can not convert \"%s\" to a number from %lld to %lld", what, text,
                        (long long)least, (long long)most);
        return false;
    }
    *out = v;
    return true;
}

/* The commands that do nothing but change one setting. */
#define SWITCH(command, name, on)                \
    int command_##command(struct nodetool *n)    \
    {                                            \
        return nodetool_post(n, #command, NULL); \
    }
#define AMOUNT(command, name, word, argument, times)                                    \
    int command_##command(struct nodetool *n)                                           \
    {                                                                                   \
        int64_t v;                                                                      \
        if (!number(n, 0, word, 0, INT32_MAX, &v))                                      \
            return n->status;                                                           \
        return nodetool_post(n, #command, json_pack("{s:I}", argument, (json_int_t)v)); \
    }
#include "server/shard/settings.def"

int command_getdefaultrf(struct nodetool *n)
{
    json_t *a = settings(n);
    if (a == NULL)
        return n->status;
    buf_printf(n->out, "%lld\n", (long long)json_int(a, "default_rf"));
    json_decref(a);
    return EXIT_FINE;
}

int command_setdefaultrf(struct nodetool *n)
{
    int64_t rf;
    if (!number(n, 0, "value", 1, INT32_MAX, &rf))
        return n->status;
    return nodetool_post(n, "setdefaultrf", json_pack("{s:I}", "value", (json_int_t)rf));
}

int command_getmaxhintwindow(struct nodetool *n)
{
    json_t *a = settings(n);
    if (a == NULL)
        return n->status;
    buf_printf(n->out, "Current max hint window: %lld ms\n",
               (long long)json_int(a, "max_hint_window_ms"));
    json_decref(a);
    return EXIT_FINE;
}

/* Returns the option of a timeout that only the configuration sets; NULL of any other type. */
static const char *fixed_timeout(const char *type)
{
    static const char *const options[][2] = {
        {"internodeconnect", "internode_tcp_connect_timeout_in_ms"},
        {"internodeuser", "internode_tcp_user_timeout_in_ms"},
        {"internodestreaminguser", "internode_streaming_tcp_user_timeout_in_ms"}};
    for (size_t i = 0; i < sizeof options / sizeof *options; i++)
        if (strcmp(type, options[i][0]) == 0)
            return options[i][1];
    return NULL;
}

/* GET gettimeout?type=: {"ms"} */
int command_gettimeout(struct nodetool *n)
{
    const char *type = nodetool_word(n, 0);
    if (fixed_timeout(type))
        return nodetool_show_option(
            n, arena_cstr(n->arena, arena_printf(n->arena, "Current timeout for type %s: ", type)),
            fixed_timeout(type), "0", " ms\n");
    json_t *a = nodetool_ask(n, NODETOOL_GET, "gettimeout", json_pack("{s:s}", "type", type));
    if (a == NULL)
        return n->status;
    buf_printf(n->out, "Current timeout for type %s: %lld ms\n", type,
               (long long)json_int(a, "ms"));
    json_decref(a);
    return EXIT_FINE;
}

int command_settimeout(struct nodetool *n)
{
    int64_t ms;
    if (!number(n, 1, "timeout_in_ms", 0, INT32_MAX, &ms))
        return n->status;
    if (fixed_timeout(nodetool_word(n, 0))) {
        nodetool_note(n,
                      "nothing was changed: internode timeouts are set only in the configuration");
        return EXIT_FINE;
    }
    return nodetool_post(n, "settimeout",
                         json_pack("{s:s,s:I}", "type", nodetool_word(n, 0), "ms", (json_int_t)ms));
}

int command_gettraceprobability(struct nodetool *n)
{
    json_t *a = settings(n);
    if (a == NULL)
        return n->status;
    char text[32];
    double p = json_number(a, "trace_probability");
    snprintf(text, sizeof text, "%.17g", p);
    for (int digits = 1; digits < 17; digits++) { /* the shortest that is the same number */
        snprintf(text, sizeof text, "%.*g", digits, p);
        if (strtod(text, NULL) == p)
            break;
    }
    buf_printf(n->out, "Current trace probability: %s%s\n", text, strpbrk(text, ".e") ? "" : ".0");
    json_decref(a);
    return EXIT_FINE;
}

int command_settraceprobability(struct nodetool *n)
{
    const char *text = nodetool_word(n, 0);
    char *end;
    double p = strtod(text, &end);
    if (*end || end == text || !(p >= 0 && p <= 1))
        return nodetool_refuse(n, "Trace probability must be between 0 and 1");
    return nodetool_post(n, "settraceprobability", json_pack("{s:f}", "probability", p));
}

/* --- Logging ---------------------------------------------------------------------------------- */

int command_getlogginglevels(struct nodetool *n)
{
    json_t *a = settings(n), *v;
    if (a == NULL)
        return n->status;
    size_t i;
    buf_printf(n->out, "\n%-50s%10s\n", "Logger Name", "Log Level");
    json_array_foreach(json_object_get(a, "logging"), i, v)
        buf_printf(n->out, "%-50s%10s\n", json_text(v, "name"), json_text(v, "level"));
    json_decref(a);
    return EXIT_FINE;
}

int command_setlogginglevel(struct nodetool *n)
{
    const char *component = nodetool_word(n, 0), *level = nodetool_word(n, 1);
    json_t *args = json_object();
    if (component)
        json_object_set_new(args, "component", json_string(component));
    if (level)
        json_object_set_new(args, "level", json_string(level));
    return nodetool_post(n, "setlogginglevel", args);
}

/* --- Throughput ------------------------------------------------------------------------------- */

static int show_throughput(struct nodetool *n, const char *what, const char *setting)
{
    if (nodetool_without(n, "-e", "Helenus does not stream entire SSTables"))
        return n->status;
    json_t *a = settings(n);
    if (a == NULL)
        return n->status;
    double bytes = json_number(a, setting), megabits = bytes * 8 / 1e6;
    buf_printf(n->out, "Current %s throughput: ", what);
    if (bytes == 0)
        buf_put_str(n->out, "unlimited\n");
    else if (nodetool_has(n, "-m"))
        buf_printf(n->out, "%.15g MiB/s\n", bytes / (1024 * 1024));
    else if (nodetool_has(n, "-d"))
        buf_printf(n->out, "%.15g Mb/s\n", megabits);
    else
        buf_printf(n->out, "%.0f Mb/s\n", megabits);
    json_decref(a);
    return n->status;
}

int command_getstreamthroughput(struct nodetool *n)
{
    return show_throughput(n, "stream", "stream_throughput_bytes");
}

int command_getinterdcstreamthroughput(struct nodetool *n)
{
    return show_throughput(n, "inter-datacenter stream", "inter_dc_throughput_bytes");
}

static int set_throughput(struct nodetool *n)
{
    int64_t v;
    if (nodetool_without(n, "-e", "Helenus does not stream entire SSTables") ||
        !number(n, 0, "value_in_mb", 0, INT32_MAX, &v))
        return n->status;
    int64_t bytes = nodetool_has(n, "-m") ? v * 1024 * 1024 : v * 1000 * 1000 / 8;
    return nodetool_post(n, n->options->command->name,
                         json_pack("{s:I}", "bytes", (json_int_t)bytes));
}

int command_setstreamthroughput(struct nodetool *n)
{
    return set_throughput(n);
}

int command_setinterdcstreamthroughput(struct nodetool *n)
{
    return set_throughput(n);
}

/* --- Guardrails ------------------------------------------------------------------------------- */

/* A guardrail that was asked for by its name is shown without it, unless names are expanded. */
static bool put_guardrail(struct nodetool *n, struct table *t, const char *name, const char *value)
{
    const char *wanted = nodetool_word(n, 0);
    if (wanted && strcmp(wanted, name) == 0)
        buf_printf(n->out, "%s\n", value);
    else if (wanted == NULL)
        table_row(t, name, value, NULL);
    return wanted && strcmp(wanted, name) == 0;
}

/* As Cassandra writes sizes and durations: in the largest unit that needs no fraction. */
static void put_amount(char *out, size_t n, int64_t amount, const char *unit)
{
    const struct amount_unit *least = amount_unit(unit);
    const char *name = least && least->factor ? amount_shorten(&amount, least) : "";
    if (amount < 0)
        snprintf(out, n, unit[0] ? "null" : "-1");
    else
        snprintf(out, n, "%lld%s", (long long)amount, name);
}

/* "tables": {"warn": 1, "fail": 2} as "tables_threshold [2, 1]", or expanded as two rows. */
static bool put_threshold(struct nodetool *n, struct table *t, const char *name, const json_t *v)
{
    static const char *const ends[] = {"fail", "warn"};
    char full[96], value[64], amounts[2][24];
    const char *wanted = nodetool_word(n, 0), *unit = json_text(v, "unit");
    for (int i = 0; i < 2; i++)
        put_amount(amounts[i], sizeof amounts[i], json_int(v, ends[i]), unit ? unit : "");
    snprintf(full, sizeof full, "%s_threshold", name);
    snprintf(value, sizeof value, "[%s, %s]", amounts[0], amounts[1]);
    if (!nodetool_has(n, "--expand"))
        return put_guardrail(n, t, full, value);
    bool is_wanted = wanted && strcmp(wanted, full) == 0;
    for (int i = 0; i < 2 && (is_wanted || wanted == NULL); i++) {
        snprintf(full, sizeof full, "%s_%s_threshold", name, ends[i]);
        table_row(t, full, amounts[i], NULL);
    }
    return is_wanted;
}

static const char *list_text(struct nodetool *n, const json_t *list)
{
    struct buf b = buf_in(n->arena);
    size_t i;
    const json_t *v;
    json_array_foreach(list, i, v) buf_printf(&b, "%s%s", i ? ", " : "", json_string_value(v));
    return arena_cstr(n->arena, arena_printf(n->arena, "[%.*s]", BYTES_FMT(buf_bytes(&b))));
}

/* GET guardrails: {"flags": {"group_by_enabled": bool}, "thresholds": {"tables": {"warn",
 * "fail"}}, "values": {"table_properties_warned": [text]}} */
int command_getguardrailsconfig(struct nodetool *n)
{
    const char *category = nodetool_option(n->options, "-c"), *name;
    bool known = category == NULL, found = nodetool_word(n, 0) == NULL;
    static const char *const categories[] = {"values", "thresholds", "flags", "others"};
    for (int i = 0; i < 4; i++)
        known |= category && strcmp(category, categories[i]) == 0;
    if (!known)
        return nodetool_refuse(n,
                               "Illegal value for -c/--category used: '%s'. Supported values "
                               "are values,thresholds,flags,others.",
                               category);
    if (nodetool_word(n, 1))
        return nodetool_refuse(n, "Specify only one guardrail name to get the configuration of or "
                                  "no name to get the configuration of all of them.");
    json_t *a = nodetool_ask(n, NODETOOL_GET, "guardrails", NULL), *v;
    if (a == NULL)
        return n->status;
    struct table t = table_new(n->arena, 2);
    if (category == NULL || strcmp(category, "flags") == 0)
        json_object_foreach(json_object_get(a, "flags"), name, v) found |=
            put_guardrail(n, &t, name, json_is_true(v) ? "true" : "false");
    if (category == NULL || strcmp(category, "thresholds") == 0)
        json_object_foreach(json_object_get(a, "thresholds"), name, v) found |=
            put_threshold(n, &t, name, v);
    if (category == NULL || strcmp(category, "values") == 0)
        json_object_foreach(json_object_get(a, "values"), name, v) found |=
            put_guardrail(n, &t, name, list_text(n, v));
    if (category == NULL || strcmp(category, "others") == 0)
        json_object_foreach(json_object_get(a, "others"), name, v)
        {
            char size[24];
            put_amount(size, sizeof size, (long long)json_integer_value(v), "B");
            found |= put_guardrail(n, &t, name, size);
        }
    table_print(&t, " ", n->out);
    json_decref(a);
    return found ? EXIT_FINE : nodetool_refuse(n, "Guardrail %s not found.", nodetool_word(n, 0));
}

int command_setguardrailsconfig(struct nodetool *n)
{
    json_t *values = json_array();
    const char *name = nodetool_word(n, 0), *value;
    for (uint32_t i = 1; (value = nodetool_word(n, i)); i++)
        json_array_append_new(values, json_string(value));
    if (name)
        return nodetool_post(n, "setguardrails",
                             json_pack("{s:s,s:o}", "name", name, "values", values));
    json_decref(values);
    return nodetool_refuse(n, "No arguments.");
}
