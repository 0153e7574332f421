/* What the admin interface has a shard do besides answering clients: work by other settings, flush,
 * tell its clients. Settings last until the node's next start. */
#include "server/shard/admin_settings.h"

#include "server/execute/caller.h"
#include "server/execute/guardrails.h"
#include "server/shard/admin_call.h"

#include "cql/base/amount.h"

#include <stdlib.h>

/* --- Settings --------------------------------------------------------------------------------- */

/* A value by the type of its setting. */
#define tell_BOOL(on)     json_boolean(on)
#define tell_DOUBLE(x)    json_real(x)
#define tell_DURATION(us) json_integer((us) / 1000)
#define tell_INT(n)       json_integer(n)
#define tell_SIZE         tell_INT
#define tell_RATE         tell_INT

static json_t *text(struct bytes b)
{
    json_t *s = json_stringn(b.n ? (const char *)b.p : "", b.n);
    return s ? s : json_string("?");
}

static json_t *tell_list(const struct bytes *list, size_t count)
{
    json_t *a = json_array();
    for (size_t i = 0; i < count; i++)
        json_array_append_new(a, text(list[i]));
    return a;
}

json_t *settings_of_node(const struct node *n)
{
    json_t *o = json_object();
#define SETTING(name, type, field) json_object_set_new(o, #name, tell_##type(n->field));
#define LIST(name, field) json_object_set_new(o, #name, tell_list(n->field, n->field##_count));
#include "server/shard/settings.def"
    return o;
}

/* What is not there, or of another type, changes nothing. */
#define take_BOOL(v, on)     (json_is_boolean(v) ? json_is_true(v) : (on))
#define take_DOUBLE(v, x)    (json_is_number(v) ? json_number_value(v) : (x))
#define take_DURATION(v, us) (json_is_integer(v) ? json_integer_value(v) * 1000 : (us))
#define take_INT(v, n)       (json_is_integer(v) ? json_integer_value(v) : (int64_t)(n))
#define take_SIZE            take_INT
#define take_RATE            take_INT

/* The shard's own lists are one block each: the texts lie behind their array. */
static void free_list(const struct bytes *list, const struct bytes *of_node)
{
    if (list != of_node)
        free((void *)list);
}

static void take_list(const json_t *v, const struct bytes **list, size_t *count,
                      const struct bytes *of_node)
{
    if (!json_is_array(v))
        return;
    size_t n = json_array_size(v), size = (n + 1) * sizeof(struct bytes);
    for (size_t i = 0; i < n; i++)
        size += json_string_length(json_array_get(v, i));
    struct bytes *own = xmalloc(size);
    uint8_t *p = (uint8_t *)(own + n + 1);
    for (size_t i = 0; i < n; i++) {
        const json_t *one = json_array_get(v, i);
        own[i] = bytes_of(p, json_string_length(one));
        if (own[i].n)
            memcpy(p, json_string_value(one), own[i].n);
        p += own[i].n;
    }
    free_list(*list, of_node);
    *list = own;
    *count = n;
}

void shard_settings_free(struct shard *s)
{
    arena_free(&s->shown);
    arena_free(&s->guards);
    if (s->host.limits == &s->limits) {
#define LIST(name, field) free_list(s->field, s->node->field);
#include "server/shard/settings.def"
    }
}

/* --- What system_views.settings shows --------------------------------------------------------- */

static void show(struct setting *all, size_t count, const char *option, struct bytes value)
{
    for (size_t i = 0; i < count; i++)
        if (bytes_equal_str(all[i].name, option))
            all[i].value = value;
}

/* An option that was changed: in the smallest unit that it allows, and under its older names. */
static void show_changed(struct setting *all, size_t count, struct arena *a, const char *option,
                         bool is_flag, const char *allowed, long long n)
{
    static const char *const older[][3] = {
#define ALIAS(old, new, unit) {#old, #new, unit},
#include "server/config/options.def"
    };
    const struct amount_unit *u = amount_unit(allowed);
    struct bytes value = is_flag ? bytes_str(n ? "true" : "false")
                         : u     ? arena_printf(a, "%lld%s", n / u->factor, u->name)
                                 : arena_printf(a, "%lld", n);
    show(all, count, option, value);
    for (size_t i = 0; i < sizeof older / sizeof *older; i++)
        if (strcmp(older[i][1], option) == 0) {
            u = amount_unit(older[i][2]);
            show(all, count, older[i][0], u ? arena_printf(a, "%lld", n / u->factor) : value);
        }
}

/* One that is not as the configuration has it. */
static void show_threshold(struct setting *all, size_t count, struct arena *a, const char *option,
                           const char *unit, int64_t is, int64_t was)
{
    if (is != was)
        show(all, count, option,
             is < 0 ? bytes_str(unit ? "null" : "-1")
                    : arena_printf(a, "%lld%s", (long long)is, unit ? unit : ""));
}

static struct bytes list_text(const struct guardrail_list *l, struct arena *a)
{
    struct buf out = buf_in(a);
    buf_u8(&out, '[');
    for (size_t i = 0; i < l->count; i++)
        buf_printf(&out, "%s%.*s", i ? ", " : "", BYTES_FMT(l->items[i]));
    buf_u8(&out, ']');
    return buf_bytes(&out);
}

static void show_guardrails(struct setting *all, size_t count, struct arena *a,
                            const struct guardrails *is, const struct guardrails *was)
{
#define FLAG(id, option, ...)                                \
    if (is->refused[GUARD_##id] != was->refused[GUARD_##id]) \
        show(all, count, #option, bytes_str(is->refused[GUARD_##id] ? "false" : "true"));
#define MOST(id, option, ...)                                                             \
    show_threshold(all, count, a, #option "_warn_threshold", guardrails_unit(GUARD_##id), \
                   is->bounds[GUARD_##id].warn, was->bounds[GUARD_##id].warn);            \
    show_threshold(all, count, a, #option "_fail_threshold", guardrails_unit(GUARD_##id), \
                   is->bounds[GUARD_##id].fail, was->bounds[GUARD_##id].fail);
#define LEAST MOST
#define VALUES(id, option, ...)                                                        \
    show(all, count, #option "_warned", list_text(&is->values[GUARD_##id].warned, a)); \
    show(all, count, #option "_disallowed", list_text(&is->values[GUARD_##id].disallowed, a));
#include "server/execute/guardrails.def"
    show(all, count, "table_properties_ignored",
         list_text(&is->values[GUARD_TABLE_PROPERTIES].ignored, a));
    if (is->disk_bytes_max != was->disk_bytes_max)
        show(all, count, "data_disk_usage_max_disk_size",
             is->disk_bytes_max ? arena_printf(a, "%lldB", (long long)is->disk_bytes_max)
                                : bytes_str("null"));
}

/* What nobody has changed stays as the configuration has it written. */
void shard_show_settings(struct shard *s)
{
    const struct node *n = s->node;
    struct arena *a = &s->shown;
    arena_reset(a);
    struct setting *all = arena_array(a, struct setting, n->settings_count + 1);
    for (size_t i = 0; i < n->settings_count; i++)
        all[i] = n->settings[i];
#define LIVE(option, type, allowed, default, field, ...) \
    if (s->field != n->field)                            \
        show_changed(all, n->settings_count, a, #option, !strcmp(#type, "BOOL"), allowed, s->field);
#include "server/config/options.def"
    if (s->host.access == &s->access)
        show_guardrails(all, n->settings_count, a, guardrails_copy(s->access.guardrails, a),
                        guardrails_copy(n->access.guardrails, a));
    shard_each_part(p, s, settings_changed) p->calls->settings_changed(p, all);
}

/* args: any of the settings of settings.def; checked by who sends them. From now on the shard goes
 * by limits of its own. No result. */
void admin_settings(struct shard *s, struct message_admin *m)
{
    if (s->host.limits != &s->limits) {
        s->limits = *s->host.limits;
        s->coord_limits = *s->host.coord.limits;
        s->host.limits = &s->limits;
        s->host.coord.limits = &s->coord_limits;
    }
#define SETTING(name, type, field) \
    s->field = take_##type(json_object_get(m->args, #name), s->field);
#define LIST(name, field) \
    take_list(json_object_get(m->args, #name), &s->field, &s->field##_count, s->node->field);
#include "server/shard/settings.def"
    execute_host_trace(&s->host, s->limits.trace_share);
    if (json_object_get(m->args, "compaction_throughput_bytes"))
        shard_runs_limit_changed(s);
    shard_show_settings(s);
    message_reply(&s->out, &m->head, OK);
}

/* --- Flush, clients --------------------------------------------------------------------------- */

/* Answered when all that was written before is in the level or in runs. No result. */
void admin_flush(struct shard *s, struct message_admin *m)
{
    s->flush_now = true;
    shard_flush(s, &m->head);
}

static void put_client(void *ctx, const struct client_info *i)
{
    bool v6 = strchr(i->address, ':') != NULL;
    json_array_append_new(
        ctx,
        json_pack("{s:o,s:i,s:b,s:o,s:o,s:I,s:o,s:o,s:b,s:s?,s:s?}", "address",
                  json_sprintf("%s%s%s:%u", v6 ? "[" : "", i->address, v6 ? "]" : "", i->port),
                  "protocol", (int)i->protocol_version, "dynamodb", (int)i->is_dynamodb, "user",
                  text(bytes_is_null(i->role) ? bytes_str("anonymous") : i->role), "keyspace",
                  text(i->keyspace), "requests", (json_int_t)i->requests, "driver_name",
                  text(i->driver_name), "driver_version", text(i->driver_version), "ready",
                  (int)i->ready, "tls_protocol", i->tls_protocol, "tls_cipher", i->tls_cipher));
}

/* [{"address": "ip:port", "protocol", "dynamodb": bool, "user", "keyspace", "requests",
 * "driver_name", "driver_version", "ready": bool, "tls_protocol", "tls_cipher": null without
 * TLS}] */
void admin_clients(struct shard *s, struct message_admin *m)
{
    m->result = json_array();
    caller_list_clients(&s->host, put_client, m->result);
    message_reply(&s->out, &m->head, OK);
}
