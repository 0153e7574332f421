/* What can be switched and set while the node runs. A change is for all shards: they are told, and
 * when all have it the asker is answered. It lasts until the next start. */
#include "server/admin/admin_priv.h"
#include "server/admin/route_tools.h"
#include "server/execute/guardrails.h"

/* {"binary", "gossip", "drained": bool, "logging": [{"name", "level"}]}, and the settings of
 * server/shard/settings.def */
void route_settings(struct admin_request *r)
{
    const struct admin *a = r->admin;
    const struct admin_driver *d = a->options.driver;
    json_t *o = json_deep_copy(a->settings);
    bool binary = control_is_ready(a->control) && !a->clients_off;
    json_object_set_new(o, "binary", json_boolean(binary));
    json_object_set_new(o, "gossip", json_boolean(gossip_is_enabled(control_gossip(a->control))));
    json_object_set_new(o, "drained", json_boolean(a->drained));
    if (d && d->log_levels)
        json_object_set_new(o, "logging", d->log_levels(a->options.ctx));
    admin_answer(r, o);
}

/* {name: text or null}, as the node was started: the options that nodetool shows. Others stay with
 * system_views.settings, which asks for a login. */
void route_options(struct admin_request *r)
{
    static const char *const shown[] = {"audit_logging_options.",
                                        "full_query_logging_options.",
                                        "batchlog_replay_",
                                        "column_index_size",
                                        "compaction_throughput",
                                        "concurrent_",
                                        "credentials_",
                                        "permissions_",
                                        "roles_",
                                        "internode_tcp_",
                                        "internode_streaming_"};
    const struct node *n = r->admin->node;
    json_t *o = json_object();
    for (size_t i = 0; i < n->settings_count; i++)
        for (size_t k = 0; k < sizeof shown / sizeof *shown; k++)
            if (bytes_starts_with(n->settings[i].name, bytes_str(shown[k])))
                json_object_set_new(o, arena_cstr(&r->arena, n->settings[i].name),
                                    json_of(n->settings[i].value));
    admin_answer(r, o);
}

/* ?keyspace=&tables=: {"keyspace.table": {name: text}}: the option `compaction` of tables */
void route_compactionoptions(struct admin_request *r)
{
    if (!request_check_tables(r))
        return;
    json_t *names = request_tables(r), *all = json_object(), *v;
    size_t i;
    json_array_foreach(names, i, v)
    {
        const char *name = json_string_value(v);
        const struct table *t = admin_find_table(control_view(r->admin->control)->schema, name);
        json_t *o = json_object();
        for (size_t k = 0; t && k < t->options.compaction.count; k++) {
            const struct option_pair *x = &t->options.compaction.items[k];
            json_object_set_new(o, arena_cstr(&r->arena, x->key), json_of(x->value));
        }
        json_object_set_new(all, name, o);
    }
    json_decref(names);
    admin_answer(r, all);
}

/* --- What shards have ------------------------------------------------------------------------- */

/* change: a reference is taken over. */
static void tell_shards(struct admin_request *r, json_t *change)
{
    struct control *c = r->admin->control;
    const json_t *truncate = json_object_get(change, "truncate_ms");
    json_object_update(r->admin->settings, change);
    if (truncate)
        control_set_truncate_timeout(c, json_integer_value(truncate) * 1000);
    /* No backup waits any longer for what it wrote under the old limit. */
    if (json_object_get(change, "backup_bytes_per_s")) {
        r->admin->backup_busy_until.us = 0;
        admin_wake_all(r->admin);
    }
    admin_ask_shards(r, ADMIN_SETTINGS, change, admin_answer_done);
}

/* Sets a number to `times` the argument, which must be there. */
static void set_amount(struct admin_request *r, const char *setting, const char *argument,
                       int64_t most, int64_t times)
{
    int64_t v;
    if (!admin_number(r, argument, -1, 0, most, &v))
        return;
    if (v < 0)
        admin_refuse(r, 400, "%s: a number is expected", argument);
    else
        tell_shards(r, json_pack("{s:I}", setting, (json_int_t)(v * times)));
}

/* Their arguments are told there. */
#define SWITCH(command, name, on)                      \
    void route_##command(struct admin_request *r)      \
    {                                                  \
        tell_shards(r, json_pack("{s:b}", #name, on)); \
    }
#define AMOUNT(command, name, word, argument, times)      \
    void route_##command(struct admin_request *r)         \
    {                                                     \
        set_amount(r, #name, argument, INT32_MAX, times); \
    }
#include "server/shard/settings.def"

/* bytes=: in a second; 0 is no bound */
void route_setstreamthroughput(struct admin_request *r)
{
    set_amount(r, "stream_throughput_bytes", "bytes", INT64_MAX, 1);
}

/* Likewise. */
void route_setinterdcstreamthroughput(struct admin_request *r)
{
    set_amount(r, "inter_dc_throughput_bytes", "bytes", INT64_MAX, 1);
}

/* value= */
void route_setdefaultrf(struct admin_request *r)
{
    const struct guardrails *g = r->admin->guardrails;
    int64_t least = g ? g->bounds[GUARD_MINIMUM_REPLICATION_FACTOR].fail : -1;
    int64_t most = g ? g->bounds[GUARD_MAXIMUM_REPLICATION_FACTOR].fail : -1, rf;
    if (!admin_number(r, "value", 0, 1, INT32_MAX, &rf))
        return;
    if (rf == 0)
        admin_refuse(r, 400, "value is required");
    else if (rf < least || (most >= 0 && rf > most))
        admin_refuse(r, 400, "%lld violates %s_replication_factor_fail_threshold, which is %lld",
                     (long long)rf, rf < least ? "minimum" : "maximum",
                     (long long)(rf < least ? least : most));
    else
        tell_shards(r, json_pack("{s:I}", "default_rf", (json_int_t)rf));
}

/* The datacenters without hints, with or without one more. */
static void change_dcs(struct admin_request *r, bool disabled)
{
    const char *dc = admin_text(r, "datacenter");
    if (dc == NULL) {
        admin_refuse(r, 400, "datacenter is required");
        return;
    }
    json_t *list = json_array(), *one;
    size_t i;
    json_array_foreach(json_object_get(r->admin->settings, "hints_disabled_dcs"), i,
                       one) if (strcmp(json_string_value(one), dc) != 0)
        json_array_append(list, one);
    if (disabled)
        json_array_append_new(list, json_string(dc));
    tell_shards(r, json_pack("{s:o}", "hints_disabled_dcs", list));
}

/* datacenter= */
void route_enablehintsfordc(struct admin_request *r)
{
    change_dcs(r, false);
}

/* datacenter=: the name is not checked, as in Cassandra: one that comes later has none either */
void route_disablehintsfordc(struct admin_request *r)
{
    change_dcs(r, true);
}

/* probability=: 0 … 1 */
void route_settraceprobability(struct admin_request *r)
{
    const char *text = admin_text(r, "probability");
    char *end = NULL;
    double p = text ? strtod(text, &end) : -1;
    if (text == NULL || *end || end == text || !(p >= 0 && p <= 1))
        admin_refuse(r, 400, "Trace probability must be between 0 and 1");
    else
        tell_shards(r, json_pack("{s:f}", "trace_probability", p));
}

/* --- Timeouts --------------------------------------------------------------------------------- */

/* The setting of a type of timeout; NULL after a refusal. */
static const char *timeout_key(struct admin_request *r)
{
    static const char *const known[] = {"read",     "range", "write",        "counterwrite",
                                        "truncate", "misc",  "cascontention"};
    static const char *const others[] = {"internodeconnect", "internodeuser",
                                         "internodestreaminguser"};
    const char *type = admin_text(r, "type");
    for (size_t i = 0; type && i < sizeof known / sizeof *known; i++)
        if (strcmp(type, known[i]) == 0)
            return arena_cstr(&r->arena, arena_printf(&r->arena, "%s_ms", type));
    for (size_t i = 0; type && i < sizeof others / sizeof *others; i++)
        if (strcmp(type, others[i]) == 0) {
            admin_refuse(r, 501, "the timeout %s cannot be changed while the node runs", type);
            return NULL;
        }
    admin_refuse(r, 400,
                 "timeout_type: read, range, write, counterwrite, cascontention, truncate or misc "
                 "is expected, not \"%s\"",
                 type ? type : "");
    return NULL;
}

/* ?type=: {"ms"} */
void route_gettimeout(struct admin_request *r)
{
    const char *key = timeout_key(r);
    if (key)
        admin_answer(r, json_pack("{s:O}", "ms", json_object_get(r->admin->settings, key)));
}

/* type=, ms=: 0 is no timeout, which is one of a year here */
void route_settimeout(struct admin_request *r)
{
    static const json_int_t year_ms = 365ll * 24 * 3600 * 1000;
    int64_t v;
    const char *key = timeout_key(r);
    if (key == NULL || !admin_number(r, "ms", -1, 0, INT32_MAX, &v))
        return;
    if (v < 0)
        admin_refuse(r, 400, "ms is required");
    else
        tell_shards(r, json_pack("{s:I}", key, v ? (json_int_t)v : year_ms));
}

/* --- Clients, gossip, log, process ------------------------------------------------------------ */

static void serve_clients(struct admin *a, bool on, bool force)
{
    const struct admin_driver *d = a->options.driver;
    /* First the peers, whose clients then look elsewhere */
    if (!on)
        control_serve(a->control, a->now, false);
    if (d && d->serve_clients)
        d->serve_clients(a->options.ctx, on, force);
    a->clients_off = !on;
}

void admin_see_to_clients(struct admin *a, struct now now)
{
    bool go = control_refuses(a->control, REFUSAL_LEAVING) || control_is_superseded(a->control);
    if (go == a->let_go || (go && a->clients_off))
        return;
    a->now = now;
    a->let_go = go;
    serve_clients(a, !go, false);
}

static void binary_told(struct admin_request *r)
{
    struct admin *a = r->admin;
    if (control_is_ready(a->control) && !a->clients_off)
        control_serve(a->control, a->now, true);
    admin_answer_done(r);
}

/* Answered when every loop has heard it: what was sent to a shard before is done before. Whoever is
 * told that clients are taken, by the answer or by an event, can connect at once. */
static void binary_changed(struct admin_request *r)
{
    r->goes_on = true;
    admin_ask_shards(r, ADMIN_SETTINGS, json_object(), binary_told);
}

void route_enablebinary(struct admin_request *r)
{
    if (r->admin->drained) {
        admin_refuse(r, 409, "this node is drained: restart it to accept clients again");
        return;
    }
    if (control_is_superseded(r->admin->control)) {
        admin_refuse(r, 409, "this node is in the wrong cluster: see nodetool health");
        return;
    }
    if (r->admin->clients_off)
        serve_clients(r->admin, true, false);
    binary_changed(r);
}

/* force=: requests that have begun are cut off */
void route_disablebinary(struct admin_request *r)
{
    if (!r->admin->clients_off)
        serve_clients(r->admin, false, admin_flag(r, "force"));
    binary_changed(r);
}

static void enable_gossip(struct admin_request *r, bool on)
{
    struct control *c = r->admin->control;
    gossip_enable(control_gossip(c), r->admin->now, on);
    control_tick(c, r->admin->now); /* says it */
}

void route_enablegossip(struct admin_request *r)
{
    if (r->admin->drained) {
        admin_refuse(r, 409, "this node is drained: restart it to enable gossip again");
        return;
    }
    enable_gossip(r, true);
    admin_answer(r, json_object());
}

void route_disablegossip(struct admin_request *r)
{
    enable_gossip(r, false);
    admin_answer(r, json_object());
}

/* component=, level=: neither: everything as the configuration says; a component alone: that one */
void route_setlogginglevel(struct admin_request *r)
{
    const struct admin_driver *d = r->admin->options.driver;
    const char *component = admin_text(r, "component"), *level = admin_text(r, "level");
    if (d == NULL || d->set_log_level == NULL)
        admin_refuse(r, 501, "this node has no server log");
    else if (!d->set_log_level(r->admin->options.ctx, component, level))
        admin_refuse(r, 400,
                     "%s: the levels are ERROR, WARN, INFO, DEBUG and OFF; at most 32 components, "
                     "with names of up to 31 characters, can have their own level",
                     level       ? level
                     : component ? component
                                 : "");
    else
        admin_answer(r, json_object());
}

static void drain_flush(struct admin_request *r)
{
    if (!admin_refuse_failed(r))
        admin_ask_shards(r, ADMIN_FLUSH, NULL, admin_answer_done);
}

/* No clients, no gossip (so nobody sends writes), no hints delivered; then everything is flushed.
 * The node then waits to be stopped. */
void route_drain(struct admin_request *r)
{
    struct admin *a = r->admin;
    a->drained = true;
    if (!a->clients_off)
        serve_clients(a, false, false);
    enable_gossip(r, false);
    json_object_set_new(a->settings, "handoff_paused", json_true());
    admin_ask_shards(r, ADMIN_SETTINGS, json_pack("{s:b}", "handoff_paused", 1), drain_flush);
}

void route_stopdaemon(struct admin_request *r)
{
    const struct admin_driver *d = r->admin->options.driver;
    if (d == NULL || d->stop == NULL) {
        admin_refuse(r, 501, "this node cannot be stopped");
        return;
    }
    d->stop(r->admin->options.ctx);
    admin_answer(r, json_object());
}

/* New connections have the key and certificates that the files have now. */
void route_reloadssl(struct admin_request *r)
{
    const struct admin_driver *d = r->admin->options.driver;
    struct fail fail = {.arena = &r->arena};
    if (d == NULL || d->reload_tls == NULL) {
        admin_refuse(r, 501, "TLS is not configured on this node");
        return;
    }
    err_t err = d->reload_tls(r->admin->options.ctx, &fail);
    if (err == OK)
        admin_answer(r, json_object());
    else
        admin_refuse_err(r, err, fail.message);
}

/* {"file": where the token lies, absolute, "nonce": what the next proof on this connection begins
 * with}: who can read that file may change things */
void route_tokenfile(struct admin_request *r)
{
    const struct admin_driver *d = r->admin->options.driver;
    if (d == NULL || d->directory == NULL)
        admin_refuse(r, 501, "this node has no data directory");
    else
        admin_answer(r,
                     json_pack("{s:o,s:s?}", "file",
                               json_sprintf("%s/admin.token", d->directory(r->admin->options.ctx)),
                               "nonce", r->nonce));
}
