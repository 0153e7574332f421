/* Commands that show counters. */
#include "tools/nodetool/commands.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

/* "n/a" where the node does not tell. */
static const char *count_or_na(struct nodetool *n, const json_t *o, const char *key)
{
    const json_t *v = json_object_get(o, key);
    return json_is_integer(v) ? arena_cstr(n->arena, arena_printf(n->arena, "%lld",
                                                                  (long long)json_integer_value(v)))
                              : "n/a";
}

/* A number of bytes, as -H wants it. */
static const char *bytes_text(struct nodetool *n, const json_t *o, const char *key)
{
    struct buf b = buf_in(n->arena);
    if (nodetool_has(n, "-H"))
        print_size(&b, json_number(o, key));
    else
        buf_printf(&b, "%lld bytes", (long long)json_int(o, key));
    return arena_cstr(n->arena, buf_bytes(&b));
}

/* As Java prints a part of nothing. */
static const char *percent_text(struct nodetool *n, const json_t *o, const char *key,
                                const char *of)
{
    double all = json_number(o, of);
    if (all == 0)
        return "NaN%";
    return arena_cstr(n->arena, arena_printf(n->arena, "%.2f%%", 100 * json_number(o, key) / all));
}

/* Ranges that come to the node. What Cassandra calls a file is a table of a group of ranges. */
static void put_moves(struct nodetool *n, const json_t *moves)
{
    size_t i;
    json_t *p;
    buf_printf(n->out, "%s %s\n", json_text(moves, "operation"), json_text(moves, "id"));
    json_array_foreach(json_object_get(moves, "peers"), i, p)
        buf_printf(n->out,
                   "    /%s\n        Receiving %lld files, %s total. Already received %lld files "
                   "(%s), %s total (%s)\n",
                   print_address(n, json_text(p, "address")), (long long)json_int(p, "files"),
                   bytes_text(n, p, "bytes_total"), (long long)json_int(p, "files_done"),
                   percent_text(n, p, "files_done", "files"), bytes_text(n, p, "bytes"),
                   percent_text(n, p, "bytes", "bytes_total"));
}

/* GET netstats: {"mode": "NORMAL", "waits": [{"address": or null, "text", "action"}], "streams":
 * [{"session", "keyspace", "rows", "bytes"}], "moves": null or {"operation", "id", "peers":
 * [{"address", "files", "files_done", "bytes", "bytes_total"}]}, "read_repair": {"attempted",
 * "blocking", "background"}, "pools": [{"name", "active": null, "pending", "completed",
 * "dropped"}], "joins": [{"address", "text"}]} */
int command_netstats(struct nodetool *n)
{
    json_t *a = nodetool_ask(n, NODETOOL_GET, "netstats", NULL), *v;
    if (a == NULL)
        return n->status;
    const json_t *rr = json_object_get(a, "read_repair"), *streams = json_object_get(a, "streams"),
                 *moves = json_object_get(a, "moves");
    size_t i;
    buf_printf(n->out, "Mode: %s\n", json_text(a, "mode"));
    json_array_foreach(json_object_get(a, "waits"), i, v)
    {
        if (json_is_string(json_object_get(v, "address")))
            buf_printf(n->out, "/%s", print_address(n, json_text(v, "address")));
        else
            buf_put_str(n->out, "New replication");
        buf_printf(n->out, " %s\n    %s\n", json_text(v, "text"), json_text(v, "action"));
    }
    json_array_foreach(json_object_get(a, "joins"), i, v)
        buf_printf(n->out, "/%s is joining and %s\n", print_address(n, json_text(v, "address")),
                   json_text(v, "text"));
    if (json_is_object(moves))
        put_moves(n, moves);
    else if (json_array_size(streams) == 0)
        buf_put_str(n->out, "Not sending any streams.\n");
    json_array_foreach((json_t *)streams, i, v) buf_printf(
        n->out, "Repair %s\n    %s: %lld rows, %s moved\n", json_text(v, "session"),
        json_text(v, "keyspace"), (long long)json_int(v, "rows"), bytes_text(n, v, "bytes"));
    buf_printf(n->out,
               "Read Repair Statistics:\nAttempted: %lld\nMismatch (Blocking): %lld\nMismatch "
               "(Background): %lld\n",
               (long long)json_int(rr, "attempted"), (long long)json_int(rr, "blocking"),
               (long long)json_int(rr, "background"));
    buf_printf(n->out, "%-25s%10s%10s%15s%10s\n", "Pool Name", "Active", "Pending", "Completed",
               "Dropped");
    json_array_foreach(json_object_get(a, "pools"), i, v) buf_printf(
        n->out, "%-25s%10s%10s%15s%10s\n", json_text(v, "name"), count_or_na(n, v, "active"),
        count_or_na(n, v, "pending"), count_or_na(n, v, "completed"), count_or_na(n, v, "dropped"));
    json_decref(a);
    return EXIT_FINE;
}

/* --- tpstats ---------------------------------------------------------------------------------- */

static json_t *tpstats_formatted(const json_t *a)
{
    static const char *const from[] = {"active", "pending", "completed", "blocked", "all_blocked"};
    static const char *const to[] = {"ActiveTasks", "PendingTasks", "CompletedTasks",
                                     "CurrentlyBlockedTasks", "TotalBlockedTasks"};
    json_t *pools = json_object(), *dropped = json_object(), *waits = json_object(), *v;
    size_t i;
    json_array_foreach(json_object_get(a, "pools"), i, v)
    {
        json_t *pool = json_object();
        for (int k = 0; k < 5; k++)
            json_object_set_new(pool, to[k], json_integer(json_int(v, from[k])));
        json_object_set_new(pools, json_text(v, "name"), pool);
    }
    json_array_foreach(json_object_get(a, "messages"), i, v)
    {
        json_object_set_new(dropped, json_text(v, "name"), json_integer(json_int(v, "dropped")));
        json_object_set_new(waits, json_text(v, "name"),
                            json_pack("{s:f,s:f,s:f,s:f}", "50%", json_number(v, "p50"), "95%",
                                      json_number(v, "p95"), "99%", json_number(v, "p99"), "Max",
                                      json_number(v, "max")));
    }
    return json_pack("{s:o,s:o,s:o}", "ThreadPools", pools, "DroppedMessage", dropped,
                     "WaitLatencies", waits);
}

/* GET tpstats: {"pools": [{"name", "active", "pending", "completed", "blocked", "all_blocked"}],
 * "messages": [{"name", "dropped", "p50", "p95", "p99", "max": µs that messages of the kind
 * waited}]} */
int command_tpstats(struct nodetool *n)
{
    json_t *a = nodetool_ask(n, NODETOOL_GET, "tpstats", NULL), *v;
    if (a == NULL)
        return n->status;
    size_t i;
    json_t *formatted = tpstats_formatted(a);
    if (print_formatted(n, formatted))
        goto out;
    struct table t = table_new(n->arena, 6), m = table_new(n->arena, 6);
    table_row(&t, "Pool Name", "Active", "Pending", "Completed", "Blocked", "All time blocked",
              NULL);
    json_array_foreach(json_object_get(a, "pools"), i, v)
    {
        static const char *const keys[] = {"active", "pending", "completed", "blocked",
                                           "all_blocked"};
        table_cell(&t, "%s", json_text(v, "name"));
        for (int k = 0; k < 5; k++)
            table_cell(&t, "%lld", (long long)json_int(v, keys[k]));
    }
    table_print(&t, " ", n->out);
    buf_put_str(n->out, "\nLatencies waiting in queue (micros) per dropped message types\n");
    table_row(&m, "Message type", "Dropped    ", "50%     ", "95%     ", "99%     ", "Max", NULL);
    json_array_foreach(json_object_get(a, "messages"), i, v)
    {
        static const char *const keys[] = {"p50", "p95", "p99", "max"};
        table_cell(&m, "%s", json_text(v, "name"));
        table_cell(&m, "%lld", (long long)json_int(v, "dropped"));
        for (int k = 0; k < 4; k++)
            if (json_is_number(json_object_get(v, keys[k])))
                table_cell(&m, "%.1f", json_number(v, keys[k]));
            else
                table_cell(&m, "N/A");
    }
    table_print(&m, " ", n->out);
out:
    json_decref(formatted);
    json_decref(a);
    return n->status;
}

/* --- Histograms ------------------------------------------------------------------------------- */

static const char *const percentiles[][2] = {{"50%", "p50"}, {"75%", "p75"}, {"95%", "p95"},
                                             {"98%", "p98"}, {"99%", "p99"}, {"Min", "min"},
                                             {"Max", "max"}};

/* GET proxyhistograms: {"read", "write", "range", "cas_read", "cas_write", "view_write": {"p50",
 * "p75", "p95", "p98", "p99", "min", "max": µs}} */
int command_proxyhistograms(struct nodetool *n)
{
    static const char *const kinds[][2] = {
        {"Read Latency", "read"},           {"Write Latency", "write"},
        {"Range Latency", "range"},         {"CAS Read Latency", "cas_read"},
        {"CAS Write Latency", "cas_write"}, {"View Write Latency", "view_write"}};
    json_t *a = nodetool_ask(n, NODETOOL_GET, "proxyhistograms", NULL);
    if (a == NULL)
        return n->status;
    buf_printf(n->out, "proxy histograms\n%-10s", "Percentile");
    for (int k = 0; k < 6; k++)
        buf_printf(n->out, "%*s", 19, kinds[k][0]);
    buf_printf(n->out, "\n%-10s", "");
    for (int k = 0; k < 6; k++)
        buf_printf(n->out, "%19s", "(micros)");
    buf_u8(n->out, '\n');
    for (size_t p = 0; p < sizeof percentiles / sizeof *percentiles; p++) {
        buf_printf(n->out, "%-10s", percentiles[p][0]);
        for (int k = 0; k < 6; k++)
            buf_printf(n->out, "%19.2f",
                       json_number(json_object_get(a, kinds[k][1]), percentiles[p][1]));
        buf_u8(n->out, '\n');
    }
    buf_u8(n->out, '\n');
    json_decref(a);
    return EXIT_FINE;
}

static void put_table_histogram(struct nodetool *n, const json_t *t)
{
    static const char *const kinds[] = {"read", "write", "sstables", "partition_bytes", "cells"};
    buf_printf(n->out, "%s/%s histograms\n", json_text(t, "keyspace"), json_text(t, "table"));
    buf_printf(n->out, "%-10s%18s%18s%18s%18s%18s\n", "Percentile", "Read Latency", "Write Latency",
               "SSTables", "Partition Size", "Cell Count");
    buf_printf(n->out, "%-10s%18s%18s%18s%18s%18s\n", "", "(micros)", "(micros)", "", "(bytes)",
               "");
    for (size_t p = 0; p < sizeof percentiles / sizeof *percentiles; p++) {
        buf_printf(n->out, "%-10s", percentiles[p][0]);
        for (int k = 0; k < 5; k++) {
            const json_t *kind = json_object_get(t, kinds[k]);
            double v = json_number(kind, percentiles[p][1]);
            if (k >= 3 && !json_is_object(kind))
                buf_printf(n->out, "%18s", "NaN");
            else
                buf_printf(n->out, "%18.*f", k < 3 ? 2 : 0, v);
        }
        buf_u8(n->out, '\n');
    }
    buf_u8(n->out, '\n');
}

/* GET tablehistograms?keyspace=&table=: {"tables": [{"keyspace", "table", "read", "write": µs as
 * above, "sstables", "partition_bytes", "cells": null when not known}]} */
int command_tablehistograms(struct nodetool *n)
{
    const char *ks = nodetool_word(n, 0), *table = nodetool_word(n, 1);
    json_t *args = json_object(), *v;
    size_t i;
    const char *dot = ks && !table ? strchr(ks, '.') : NULL;
    if (ks && !table && !dot) {
        json_decref(args);
        return nodetool_refuse(
            n, "tablehistograms requires <keyspace> <table> or <keyspace.table> format argument.");
    }
    if (dot) {
        table = dot + 1;
        ks = arena_cstr(n->arena, bytes_of(ks, (size_t)(dot - ks)));
    }
    if (ks) {
        json_object_set_new(args, "keyspace", json_string(ks));
        json_object_set_new(args, "table", json_string(table));
    }
    json_t *a = nodetool_ask(n, NODETOOL_GET, "tablehistograms", args);
    if (a == NULL)
        return n->status;
    json_array_foreach(json_object_get(a, "tables"), i, v) put_table_histogram(n, v);
    json_decref(a);
    return EXIT_FINE;
}

/* --- clientstats ------------------------------------------------------------------------------ */

static void put_connections(struct nodetool *n, const json_t *list, bool with_options)
{
    struct table t = table_new(n->arena, with_options ? 11 : 10);
    size_t i;
    json_t *v;
    if (with_options)
        table_row(&t, "Address", "SSL", "Cipher", "Protocol", "Version", "User", "Keyspace",
                  "Requests", "Driver-Name", "Driver-Version", "Client-Options", NULL);
    else
        table_row(&t, "Address", "SSL", "Cipher", "Protocol", "Version", "User", "Keyspace",
                  "Requests", "Driver-Name", "Driver-Version", NULL);
    json_array_foreach((json_t *)list, i, v)
    {
        table_cell(&t, "/%s", json_text(v, "address"));
        const char *cipher = json_text(v, "tls_cipher"), *protocol = json_text(v, "tls_protocol");
        table_cell(&t, *protocol ? "true" : "false");
        table_cell(&t, "%s", *protocol ? cipher : "undefined");
        table_cell(&t, "%s", *protocol ? protocol : "undefined");
        if (json_flag(v, "dynamodb"))
            table_cell(&t, "DynamoDB");
        else
            table_cell(&t, "%lld", (long long)json_int(v, "protocol"));
        table_cell(&t, "%s", json_text(v, "user"));
        table_cell(&t, "%s", json_text(v, "keyspace"));
        table_cell(&t, "%lld", (long long)json_int(v, "requests"));
        table_cell(&t, "%s", json_text(v, "driver_name"));
        table_cell(&t, "%s", json_text(v, "driver_version"));
        if (with_options)
            table_cell(&t, "{DRIVER_NAME=%s, DRIVER_VERSION=%s}", json_text(v, "driver_name"),
                       json_text(v, "driver_version"));
    }
    table_print(&t, " ", n->out);
    buf_u8(n->out, '\n');
}

static void put_users(struct nodetool *n, const json_t *list)
{
    struct table t = table_new(n->arena, 2);
    size_t i;
    json_t *v, *users = json_object();
    const char *user;
    json_array_foreach((json_t *)list, i, v)
    {
        json_int_t seen = json_int(users, json_text(v, "user"));
        json_object_set_new(users, json_text(v, "user"), json_integer(seen + 1));
    }
    table_row(&t, "User", "Connections", NULL);
    json_object_foreach(users, user, v)
    {
        table_cell(&t, "%s", user);
        table_cell(&t, "%lld", (long long)json_integer_value(v));
    }
    table_print(&t, " ", n->out);
    json_decref(users);
}

static void put_protocols(struct nodetool *n, const json_t *list)
{
    struct table t = table_new(n->arena, 3);
    size_t i;
    json_t *v;
    table_row(&t, "Protocol-Version", "IP-Address", "Last-Seen", NULL);
    json_array_foreach((json_t *)list, i, v)
    {
        if (json_flag(v, "dynamodb"))
            table_cell(&t, "DynamoDB");
        else
            table_cell(&t, "%lld/v%lld", (long long)json_int(v, "protocol"),
                       (long long)json_int(v, "protocol"));
        table_cell(&t, "%s", print_address(n, json_text(v, "address")));
        table_cell(&t, "connected");
    }
    buf_put_str(n->out, "Clients by protocol version\n\n");
    table_print(&t, " ", n->out);
    buf_u8(n->out, '\n');
}

/* GET clientstats: {"clients": [{"address": "ip:port", "protocol": 3 … 5, "dynamodb": bool, "user",
 * "keyspace", "requests", "driver_name", "driver_version"}]} */
int command_clientstats(struct nodetool *n)
{
    if (nodetool_without(n, "--clear-history", "disconnected clients are not recorded"))
        return n->status;
    json_t *a = nodetool_ask(n, NODETOOL_GET, "clientstats", NULL);
    if (a == NULL)
        return n->status;
    const json_t *list = json_object_get(a, "clients");
    bool options = nodetool_has(n, "--client-options");
    if (nodetool_has(n, "--by-protocol")) {
        put_protocols(n, list);
        json_decref(a);
        return EXIT_FINE;
    }
    if (json_array_size(list) && (options || nodetool_has(n, "--all")))
        put_connections(n, list, options);
    buf_printf(n->out, "Total connected clients: %zu\n\n", json_array_size(list));
    put_users(n, list);
    json_decref(a);
    return EXIT_FINE;
}
