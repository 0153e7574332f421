/* Commands that show the cluster: its nodes, its ring, what they say of themselves. */
#include "tools/nodetool/commands.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

static json_t *keyspace_args(const struct nodetool *n, const char *ks)
{
    (void)n;
    return ks ? json_pack("{s:s}", "keyspace", ks) : json_object();
}

/* The object's size as text, "?" when it is not known. */
static const char *size_or_unknown(struct nodetool *n, const json_t *node, const char *key)
{
    const json_t *v = json_object_get(node, key);
    if (!json_is_number(v))
        return "?";
    struct buf b = buf_in(n->arena);
    print_size(&b, json_number_value(v));
    return arena_cstr(n->arena, buf_bytes(&b));
}

static const char *percent(struct nodetool *n, double x)
{
    char text[64];
    snprintf(text, sizeof text, "%.1f%%", x);
    return arena_cstr(n->arena, bytes_str(text));
}

/* The datacenters of a list of nodes, each once, in its order. */
static size_t datacenters(struct nodetool *n, const json_t *nodes, const char ***out)
{
    size_t i, count = 0;
    json_t *node;
    const char **list = arena_array(n->arena, const char *, json_array_size(nodes) + 1);
    json_array_foreach((json_t *)nodes, i, node)
    {
        const char *dc = json_text(node, "dc");
        bool seen = false;
        for (size_t k = 0; k < count && !seen; k++)
            seen = strcmp(list[k], dc) == 0;
        if (!seen)
            list[count++] = dc;
    }
    *out = list;
    return count;
}

/* --- status ----------------------------------------------------------------------------------- */

static void status_header(struct table *t, bool effective)
{
    table_row(t, "--", "Address", "Load", "Tokens", effective ? "Owns (effective)" : "Owns",
              "Host ID", "Rack", NULL);
}

static void status_row(struct nodetool *n, struct table *t, const json_t *node)
{
    const json_t *owns = json_object_get(node, "owns");
    const char *state = json_text(node, "state");
    table_cell(t, "%c%c", json_flag(node, "up") ? 'U' : 'D', *state ? *state : 'N');
    table_cell(t, "%s", print_address(n, json_text(node, "address")));
    table_cell(t, "%s", size_or_unknown(n, node, "load_bytes"));
    table_cell(t, "%lld", (long long)json_int(node, "tokens_count"));
    table_cell(t, "%s", json_is_number(owns) ? percent(n, 100 * json_number_value(owns)) : "?");
    table_cell(t, "%s", json_text(node, "host_id"));
    table_cell(t, "%s", json_text(node, "rack"));
}

/* Below the table, whose columns scripts know. */
static void status_troubles(struct nodetool *n, const json_t *node)
{
    const char *name;
    json_t *cause;
    json_object_foreach(json_object_get(node, "troubles"), name, cause)
    {
        buf_printf(n->out, "Note: /%s is %s: %s\n", print_address(n, json_text(node, "address")),
                   name, json_is_string(cause) ? json_string_value(cause) : "?");
    }
}

/* GET ring?keyspace=&tokens=: {"nodes": [{"address": "ip:port", "dc", "rack", "up", "state":
 * "NORMAL", "load_bytes": null when unknown, "host_id", "owns": 0 … 1 or more, "tokens_count",
 * "missed": text or null, "troubles": {name: cause}, "tokens": ["…"] when asked for}], "effective":
 * bool, "note": why not, ""} */
int command_status(struct nodetool *n)
{
    json_t *answer = nodetool_ask(n, NODETOOL_GET, "ring", keyspace_args(n, nodetool_word(n, 0)));
    if (answer == NULL)
        return n->status;
    const json_t *nodes = json_object_get(answer, "nodes");
    bool effective = json_flag(answer, "effective");
    const char **dcs;
    size_t count = datacenters(n, nodes, &dcs), i;
    struct table t = table_new(n->arena, 7);
    uint32_t *ends = arena_array(n->arena, uint32_t, count + 1);
    json_t *node;
    for (size_t d = 0; d < count; d++) {
        status_header(&t, effective);
        json_array_foreach((json_t *)nodes, i, node) if (strcmp(json_text(node, "dc"), dcs[d]) == 0)
            status_row(n, &t, node);
        ends[d] = t.count / t.columns;
    }
    for (size_t d = 0; d < count; d++) {
        buf_printf(n->out, "%sDatacenter: %s\n", d ? "\n" : "", dcs[d]);
        for (size_t k = 0; k < print_width(bytes_str(dcs[d])) + 12; k++)
            buf_u8(n->out, '=');
        buf_put_str(n->out, "\nStatus=Up/Down\n|/ State=Normal/Leaving/Joining/Moving\n");
        table_print_rows(&t, d ? ends[d - 1] : 0, ends[d], "  ", n->out);
    }
    buf_u8(n->out, '\n');
    if (*json_text(answer, "note"))
        buf_printf(n->out, "Note: %s\n", json_text(answer, "note"));
    json_array_foreach((json_t *)nodes, i,
                       node) if (json_is_string(json_object_get(node, "missed")))
        buf_printf(n->out, "Note: /%s has missed ranges: %s\n",
                   print_address(n, json_text(node, "address")), json_text(node, "missed"));
    json_array_foreach((json_t *)nodes, i, node) status_troubles(n, node);
    json_decref(answer);
    return EXIT_FINE;
}

/* --- ring ------------------------------------------------------------------------------------- */

struct ring_row {
    int64_t token;
    const json_t *node;
};

static int by_token(const void *a, const void *b)
{
    int64_t x = ((const struct ring_row *)a)->token, y = ((const struct ring_row *)b)->token;
    return (x > y) - (x < y);
}

/* A cell of the ring, and blanks up to the width. */
static void put_ring_cell(struct nodetool *n, const char *text, size_t width)
{
    size_t used = print_width(bytes_str(text));
    buf_printf(n->out, "%s%*s", text, used < width ? (int)(width - used) : 0, "");
}

/* Of the columns whose names are the user's. */
struct ring_widths {
    size_t address, rack;
};

static void put_ring_row(struct nodetool *n, const struct ring_widths *widths,
                         const struct ring_row *r)
{
    static const char *const states[][2] = {
        {"LEAVING", "Leaving"}, {"LEFT", "Left"}, {"JOINING", "Joining"}, {"MOVING", "Moving"}};
    const char *state = json_text(r->node, "state"), *shown = "Normal";
    for (size_t i = 0; i < 4; i++)
        if (strcmp(state, states[i][0]) == 0)
            shown = states[i][1];
    char owns[32] = "?";
    const json_t *share = json_object_get(r->node, "owns");
    if (json_is_number(share))
        snprintf(owns, sizeof owns, "%.2f%%", 100 * json_number_value(share));
    put_ring_cell(n, print_address(n, json_text(r->node, "address")), widths->address);
    put_ring_cell(n, json_text(r->node, "rack"), widths->rack);
    buf_printf(n->out, "%-7s%-8s%-16s%-20s%-44lld\n", json_flag(r->node, "up") ? "Up" : "Down",
               shown, size_or_unknown(n, r->node, "load_bytes"), owns, (long long)r->token);
}

static void put_ring_dc(struct nodetool *n, const struct ring_widths *widths, const json_t *nodes,
                        const char *dc)
{
    size_t i, k, total = 0, count = 0;
    json_t *node, *token;
    json_array_foreach((json_t *)nodes, i, node) total +=
        json_array_size(json_object_get(node, "tokens"));
    struct ring_row *rows = arena_array(n->arena, struct ring_row, total + 1);
    json_array_foreach((json_t *)nodes, i, node)
    {
        if (strcmp(json_text(node, "dc"), dc) != 0)
            continue;
        json_array_foreach(json_object_get(node, "tokens"), k, token)
        {
            const char *text = json_string_value(token);
            rows[count++] = (struct ring_row){text ? strtoll(text, NULL, 10) : 0, node};
        }
    }
    qsort(rows, count, sizeof *rows, by_token);
    buf_printf(n->out, "Datacenter: %s\n==========\n", dc);
    put_ring_cell(n, "Address", widths->address);
    put_ring_cell(n, "Rack", widths->rack);
    buf_printf(n->out, "%-7s%-8s%-16s%-20s%-44s\n", "Status", "State", "Load", "Owns", "Token");
    if (count)
        buf_printf(n->out, "%*s%-44lld\n", (int)(widths->address + widths->rack) + 51, "",
                   (long long)rows[count - 1].token);
    for (size_t r = 0; r < count; r++)
        put_ring_row(n, widths, &rows[r]);
    buf_u8(n->out, '\n');
}

int command_ring(struct nodetool *n)
{
    json_t *args = keyspace_args(n, nodetool_word(n, 0));
    json_object_set_new(args, "tokens", json_string("true"));
    json_t *answer = nodetool_ask(n, NODETOOL_GET, "ring", args);
    if (answer == NULL)
        return n->status;
    const json_t *nodes = json_object_get(answer, "nodes");
    const char **dcs;
    size_t count = datacenters(n, nodes, &dcs), i, total = 0;
    struct ring_widths widths = {.rack = 12};
    json_t *node;
    json_array_foreach((json_t *)nodes, i, node)
    {
        size_t address = 7 + strlen(print_address(n, json_text(node, "address"))),
               rack = 1 + print_width(bytes_str(json_text(node, "rack")));
        widths.address = address > widths.address ? address : widths.address;
        widths.rack = rack > widths.rack ? rack : widths.rack;
        total += json_array_size(json_object_get(node, "tokens"));
    }
    buf_u8(n->out, '\n');
    for (size_t d = 0; d < count; d++)
        put_ring_dc(n, &widths, nodes, dcs[d]);
    if (total > json_array_size(nodes))
        buf_put_str(
            n->out,
            "  Warning: \"nodetool ring\" is used to output all the tokens of a node.\n"
            "  To view status related info of a node use \"nodetool status\" instead.\n\n\n");
    buf_put_str(n->out, "  ");
    if (*json_text(answer, "note"))
        buf_printf(n->out, "Note: %s\n", json_text(answer, "note"));
    json_decref(answer);
    return EXIT_FINE;
}

/* --- info, version ---------------------------------------------------------------------------- */

static void info_line(struct nodetool *n, const char *name, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
static void info_line(struct nodetool *n, const char *name, const char *fmt, ...)
{
    char text[1024];
    va_list args;
    va_start(args, fmt);
    vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    buf_printf(n->out, "%-23s: %s\n", name, text);
}

static const char *yes(const json_t *o, const char *key)
{
    return json_flag(o, key) ? "true" : "false";
}

static double mib(const json_t *o, const char *key)
{
    return json_number(o, key) / (1024.0 * 1024.0);
}

static void info_tokens(struct nodetool *n, const json_t *answer)
{
    const json_t *tokens = json_object_get(answer, "tokens");
    size_t i;
    json_t *token;
    if (nodetool_has(n, "-T") || json_array_size(tokens) == 1) {
        json_array_foreach((json_t *)tokens, i, token)
            info_line(n, "Token", "%s", json_string_value(token));
    } else if (json_flag(answer, "bootstrapped")) {
        info_line(n, "Token", "(invoke with -T/--tokens to see all %zu tokens)",
                  json_array_size(tokens));
    } else {
        info_line(n, "Token", "(node is not joined to the cluster)");
    }
}

/* GET info: see server/admin/commands/route_node.c.
 * Memory: what of this process is in memory, of what the
 * machine has; what of the files is mapped. There are no caches to tell of. */
int command_info(struct nodetool *n)
{
    static const char none[] = "entries 0, size 0 bytes, capacity 0 bytes, 0 hits, 0 requests, NaN "
                               "recent hit rate, 0 save period in seconds";
    if (nodetool_without(n, "-O", "requests for tokens of other nodes are not counted"))
        return n->status;
    json_t *a = nodetool_ask(n, NODETOOL_GET, "info", NULL);
    if (a == NULL)
        return n->status;
    const json_t *repaired = json_object_get(a, "percent_repaired");
    bool native = json_object_get(a, "native_transport_enabled")
                      ? json_flag(a, "native_transport_enabled")
                      : json_flag(a, "native_transport_active");
    info_line(n, "ID", "%s", json_text(a, "id"));
    info_line(n, "Gossip active", "%s", yes(a, "gossip_active"));
    info_line(n, "Native Transport active", "%s", native ? "true" : "false");
    info_line(n, "Load", "%s", size_or_unknown(n, a, "load_bytes"));
    info_line(n, "Uncompressed load", "%s", size_or_unknown(n, a, "load_bytes"));
    info_line(n, "Generation No", "%lld", (long long)json_int(a, "generation"));
    info_line(n, "Uptime (seconds)", "%lld", (long long)json_int(a, "uptime_s"));
    info_line(n, "Heap Memory (MB)", "%.2f / %.2f", mib(a, "rss_bytes"), mib(a, "memory_bytes"));
    info_line(n, "Off Heap Memory (MB)", "%.2f", mib(a, "load_bytes"));
    info_line(n, "Data Center", "%s", json_text(a, "data_center"));
    info_line(n, "Rack", "%s", json_text(a, "rack"));
    info_line(n, "Exceptions", "%lld", (long long)json_int(a, "corrupt_values"));
    info_line(n, "Key Cache", "%s", none);
    info_line(n, "Row Cache", "%s", none);
    info_line(n, "Counter Cache", "%s", none);
    info_line(n, "Network Cache", "size 0 bytes, overflow size: 0 bytes, capacity 0 bytes");
    if (json_is_number(repaired))
        info_line(n, "Percent Repaired", "%.1f%%", json_number_value(repaired));
    else
        info_line(n, "Percent Repaired", "NaN");
    info_tokens(n, a);
    info_line(n, "Bootstrap state", "%s",
              json_flag(a, "bootstrapped") ? "COMPLETED"
              : json_flag(a, "joins")      ? "IN_PROGRESS"
                                           : "NEEDS_BOOTSTRAP");
    info_line(n, "Bootstrap failed", "false");
    info_line(n, "Decommissioning", "false");
    info_line(n, "Decommission failed", "false");
    json_decref(a);
    return EXIT_FINE;
}

int command_version(struct nodetool *n)
{
    json_t *a = nodetool_ask(n, NODETOOL_GET, "version", NULL);
    if (a == NULL)
        return n->status;
    buf_printf(n->out, "ReleaseVersion: %s\n", json_text(a, "release_version"));
    if (nodetool_has(n, "-v"))
        buf_printf(n->out, "Helenus: %s\n", json_text(a, "version"));
    json_decref(a);
    return EXIT_FINE;
}

/* --- describecluster, gossipinfo, failuredetector --------------------------------------------- */

/* "[a, b]". */
static void put_addresses(struct nodetool *n, const json_t *list, bool with_port)
{
    size_t i;
    json_t *v;
    buf_u8(n->out, '[');
    json_array_foreach((json_t *)list, i, v)
    {
        const char *address = json_string_value(v) ? json_string_value(v) : "";
        buf_printf(n->out, "%s%s", i ? ", " : "", with_port ? address : print_address(n, address));
    }
    buf_u8(n->out, ']');
}

static void put_keyspaces(struct nodetool *n, const json_t *keyspaces)
{
    size_t i;
    json_t *ks, *v;
    const char *key;
    buf_put_str(n->out, "\nKeyspaces:\n");
    json_array_foreach((json_t *)keyspaces, i, ks)
    {
        bool first = true;
        buf_printf(n->out, "\t%s -> Replication class: %s {", json_text(ks, "name"),
                   json_text(ks, "class"));
        json_object_foreach(json_object_get(ks, "options"), key, v)
        {
            buf_printf(n->out, "%s%s=%s", first ? "" : ", ", key, json_string_value(v));
            first = false;
        }
        buf_put_str(n->out, "}\n");
    }
}

static void put_versions(struct nodetool *n, const char *of, json_t *versions)
{
    const char *version;
    json_t *nodes;
    buf_printf(n->out, "\n%s versions:\n", of);
    json_object_foreach(versions, version, nodes)
    {
        buf_printf(n->out, "\t%s: ", version);
        put_addresses(n, nodes, true);
        buf_u8(n->out, '\n');
    }
}

/* GET describecluster: {"name", "snitch", "dynamic_snitch": bool, "partitioner", "schema_versions":
 * {uuid: ["ip:port"]}, "unreachable": ["ip:port"], "live", "joining", "moving", "leaving": n,
 * "datacenters": [{"name", "nodes", "down"}], "release_versions": {version: ["ip:port"]},
 * "keyspaces": [{"name", "class", "options": {name: text}}]} */
int command_describecluster(struct nodetool *n)
{
    json_t *a = nodetool_ask(n, NODETOOL_GET, "describecluster", NULL), *v;
    if (a == NULL)
        return n->status;
    const json_t *unreachable = json_object_get(a, "unreachable");
    const char *key;
    size_t i;
    buf_printf(n->out,
               "Cluster Information:\n\tName: %s\n\tSnitch: %s\n\tDynamicEndPointSnitch: %s\n"
               "\tPartitioner: %s\n\tSchema versions:\n",
               json_text(a, "name"), json_text(a, "snitch"),
               json_flag(a, "dynamic_snitch") ? "enabled" : "disabled",
               json_text(a, "partitioner"));
    json_object_foreach(json_object_get(a, "schema_versions"), key, v)
    {
        buf_printf(n->out, "\t\t%s: ", key);
        put_addresses(n, v, false);
        buf_put_str(n->out, "\n\n");
    }
    if (json_array_size(unreachable)) {
        buf_put_str(n->out, "\t\tUNREACHABLE: ");
        put_addresses(n, unreachable, false);
        buf_put_str(n->out, "\n\n");
    }
    buf_printf(n->out,
               "Stats for all nodes:\n\tLive: %lld\n\tJoining: %lld\n\tMoving: %lld\n\tLeaving: "
               "%lld\n\tUnreachable: %zu\n\nData Centers: \n",
               (long long)json_int(a, "live"), (long long)json_int(a, "joining"),
               (long long)json_int(a, "moving"), (long long)json_int(a, "leaving"),
               json_array_size(unreachable));
    json_array_foreach(json_object_get(a, "datacenters"), i, v)
        buf_printf(n->out, "\t%s #Nodes: %lld #Down: %lld\n", json_text(v, "name"),
                   (long long)json_int(v, "nodes"), (long long)json_int(v, "down"));
    put_versions(n, "Database", json_object_get(a, "release_versions"));
    put_keyspaces(n, json_object_get(a, "keyspaces"));
    put_versions(n, "Helenus", json_object_get(a, "versions"));
    json_decref(a);
    return EXIT_FINE;
}

/* GET gossipinfo: {"nodes": [{"address": "ip:port", "generation", "heartbeat", "values": [{"name",
 * "version", "value"}]}]} */
int command_gossipinfo(struct nodetool *n)
{
    json_t *a = nodetool_ask(n, NODETOOL_GET, "gossipinfo", NULL), *node, *v;
    if (a == NULL)
        return n->status;
    size_t i, k;
    json_array_foreach(json_object_get(a, "nodes"), i, node)
    {
        const char *address = print_address(n, json_text(node, "address"));
        buf_printf(n->out, "%s%s\n  generation:%lld\n  heartbeat:%lld\n",
                   nodetool_has(n, "-r") ? "" : "/", address,
                   (long long)json_int(node, "generation"), (long long)json_int(node, "heartbeat"));
        json_array_foreach(json_object_get(node, "values"), k, v)
            buf_printf(n->out, "  %s:%lld:%s\n", json_text(v, "name"),
                       (long long)json_int(v, "version"), json_text(v, "value"));
    }
    buf_u8(n->out, '\n');
    json_decref(a);
    return EXIT_FINE;
}

/* GET failuredetector: {"nodes": [{"address": "ip:port", "phi"}]}: of the others. */
int command_failuredetector(struct nodetool *n)
{
    json_t *a = nodetool_ask(n, NODETOOL_GET, "failuredetector", NULL), *v;
    if (a == NULL)
        return n->status;
    size_t i;
    buf_printf(n->out, "%10s,%16s\n", "Endpoint", "Phi");
    json_array_foreach(json_object_get(a, "nodes"), i, v) buf_printf(
        n->out, "/%s,%16.8f\n", print_address(n, json_text(v, "address")), json_number(v, "phi"));
    json_decref(a);
    return EXIT_FINE;
}

/* Prints a line for each keyspace that needs the node. Returns true if there is any. Sets
 * *is_always_needed if one of them would need the node even if all nodes were healthy. */
static bool put_dependent_keyspaces(struct nodetool *n, const json_t *groups, const char *address,
                                    bool *is_always_needed)
{
    const json_t *group, *ks;
    bool is_needed = false;
    size_t i, k;
    json_array_foreach(groups, i, group)
    {
        if (json_at(group, "needed", address, NULL) == NULL)
            continue;
        const json_t *reason = json_at(group, "always_needed", address, NULL);
        is_needed = true;
        *is_always_needed |= reason != NULL;
        json_array_foreach(json_object_get(group, "keyspaces"), k, ks)
        {
            buf_printf(n->out, "Do not stop %s: keyspace %s would have too few ",
                       print_address(n, address), json_words(ks));
            if (reason)
                buf_printf(n->out,
                           "replicas for LOCAL_QUORUM even if all nodes were healthy: it %s\n",
                           json_words(reason));
            else
                buf_put_str(n->out, "healthy replicas for LOCAL_QUORUM\n");
        }
    }
    return is_needed;
}

/* GET canstop: see route_canstop(). */
int command_canstop(struct nodetool *n)
{
    json_t *nodes = json_array(), *keyspaces = json_array(), *node;
    const struct nodetool_options *o = n->options;
    bool is_text = true;
    size_t i;
    for (i = 0; i < o->words_count; i++)
        is_text &= json_array_append_new(nodes, json_string(o->words[i])) == 0;
    for (i = 0; i < o->given_count; i++)
        if (strcmp(o->given[i].option->name, "-k --keyspace") == 0)
            is_text &= json_array_append_new(keyspaces, json_string(o->given[i].value)) == 0;
    json_t *args = json_pack("{s:o,s:o}", "nodes", nodes, "keyspaces", keyspaces);
    if (!is_text) {
        json_decref(args);
        return nodetool_refuse(n, "an argument is not valid UTF-8");
    }
    json_t *a = nodetool_ask(n, NODETOOL_GET, "canstop", args);
    if (a == NULL)
        return n->status;
    struct buf names = buf_in(n->arena);
    bool is_needed = false, is_always_needed = false;
    json_array_foreach(json_object_get(a, "stopping"), i, node)
    {
        is_needed |= put_dependent_keyspaces(n, json_object_get(a, "groups"), json_words(node),
                                             &is_always_needed);
        buf_printf(&names, "%s%s", i ? ", " : "", print_address(n, json_words(node)));
    }
    /* Scripts look for the words "Waiting will not help". */
    if (is_always_needed)
        buf_printf(n->out,
                   "Waiting will not help: %schange the replication, or name the keyspaces that "
                   "must stay available with -k\n",
                   o->words_count > 1 ? "stop fewer nodes at once, " : "");
    if (!is_needed)
        buf_printf(n->out, "%.*s can be stopped without losing LOCAL_QUORUM\n",
                   BYTES_FMT(buf_bytes(&names)));
    json_decref(a);
    return is_needed ? EXIT_REFUSED : EXIT_FINE;
}

/* The nodes that gossip knows and the ring does not, and the other way round: nothing is printed
 * when they agree. */
int command_checktokenmetadata(struct nodetool *n)
{
    json_t *gossip = nodetool_ask(n, NODETOOL_GET, "gossipinfo", NULL);
    json_t *ring = gossip ? nodetool_ask(n, NODETOOL_GET, "ring", NULL) : NULL, *x, *y;
    size_t i, k;
    for (int side = 0; ring && side < 2; side++) {
        const json_t *these = json_object_get(side ? ring : gossip, "nodes");
        const json_t *those = json_object_get(side ? gossip : ring, "nodes");
        json_array_foreach((json_t *)these, i, x)
        {
            bool found = false;
            json_array_foreach((json_t *)those, k, y) found =
                found || strcmp(json_text(x, "address"), json_text(y, "address")) == 0;
            if (!found)
                buf_printf(n->out, "%s is known to %s only\n",
                           print_address(n, json_text(x, "address")), side ? "the ring" : "gossip");
        }
    }
    buf_u8(n->out, '\n');
    json_decref(gossip);
    json_decref(ring);
    return n->status;
}

/* --- describering, getendpoints, getseeds ----------------------------------------------------- */

/* GET describering?keyspace=: {"schema_version", "ranges": [{"start", "end", "endpoints":
 * [{"address": "ip:port", "rpc_address": "ip:port", "dc", "rack"}]}]} */
int command_describering(struct nodetool *n)
{
    json_t *a =
               nodetool_ask(n, NODETOOL_GET, "describering", keyspace_args(n, nodetool_word(n, 0))),
           *range, *e;
    if (a == NULL)
        return n->status;
    size_t i, k;
    buf_printf(n->out, "Schema Version:%s\nTokenRange: \n", json_text(a, "schema_version"));
    json_array_foreach(json_object_get(a, "ranges"), i, range)
    {
        const json_t *endpoints = json_object_get(range, "endpoints");
        static const char *const kinds[] = {"endpoints", "rpc_endpoints"}, *const keys[] = {
                                                                               "address",
                                                                               "rpc_address"};
        buf_printf(n->out, "\tTokenRange(start_token:%s, end_token:%s", json_text(range, "start"),
                   json_text(range, "end"));
        for (int kind = 0; kind < 2; kind++) {
            buf_printf(n->out, ", %s:[", kinds[kind]);
            json_array_foreach((json_t *)endpoints, k, e) buf_printf(
                n->out, "%s%s", k ? ", " : "", print_address(n, json_text(e, keys[kind])));
            buf_u8(n->out, ']');
        }
        buf_put_str(n->out, ", endpoint_details:[");
        json_array_foreach((json_t *)endpoints, k, e) buf_printf(
            n->out, "%sEndpointDetails(host:%s, datacenter:%s, rack:%s)", k ? ", " : "",
            print_address(n, json_text(e, "address")), json_text(e, "dc"), json_text(e, "rack"));
        buf_put_str(n->out, "])\n");
    }
    json_decref(a);
    return EXIT_FINE;
}

/* GET getendpoints?keyspace=&table=&key=: {"endpoints": ["ip:port"]} */
int command_getendpoints(struct nodetool *n)
{
    json_t *a = nodetool_ask(n, NODETOOL_GET, "getendpoints",
                             json_pack("{s:s,s:s,s:s}", "keyspace", nodetool_word(n, 0), "table",
                                       nodetool_word(n, 1), "key", nodetool_word(n, 2))),
           *v;
    if (a == NULL)
        return n->status;
    size_t i;
    json_array_foreach(json_object_get(a, "endpoints"), i, v)
        buf_printf(n->out, "%s\n", print_address(n, json_string_value(v)));
    json_decref(a);
    return EXIT_FINE;
}

/* GET getseeds: {"seeds": ["ip:port"]}, without this node. */
int command_getseeds(struct nodetool *n)
{
    json_t *a = nodetool_ask(n, NODETOOL_GET, "getseeds", NULL), *v;
    if (a == NULL)
        return n->status;
    size_t i;
    const json_t *seeds = json_object_get(a, "seeds");
    if (json_array_size(seeds) == 0) {
        buf_put_str(n->out, "Seed node list does not contain any remote node IPs\n");
    } else {
        buf_put_str(n->out, "Current list of seed node IPs, excluding the current node's IP:");
        json_array_foreach((json_t *)seeds, i, v) buf_printf(n->out, " /%s", json_string_value(v));
        buf_u8(n->out, '\n');
    }
    json_decref(a);
    return EXIT_FINE;
}

/* --- health ----------------------------------------------------------------------------------- */

/* GET health: {"status": "ok" | "warn" | "error", "items": [{"name", "status", "text", "action"}]}:
 * see server/admin/health/health.h. Exit status 1 when something is wrong. */
int command_health(struct nodetool *n)
{
    json_t *a = nodetool_ask(n, NODETOOL_GET, "health", NULL), *v;
    if (a == NULL)
        return n->status;
    size_t i;
    const char *status = json_text(a, "status");
    buf_printf(n->out, "Health: %s\n", status);
    json_array_foreach(json_object_get(a, "items"), i, v)
    {
        buf_printf(n->out, "  %-5s %s: %s\n", json_text(v, "status"), json_text(v, "name"),
                   json_text(v, "text"));
        if (*json_text(v, "action"))
            buf_printf(n->out, "        -> %s\n", json_text(v, "action"));
    }
    bool fine = strcmp(status, "ok") == 0;
    json_decref(a);
    return fine ? EXIT_FINE : EXIT_REFUSED;
}
