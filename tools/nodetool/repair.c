/* Repair, its commands on this node, and its scheduler. The node repairs by itself: this starts a
 * command, shows what it says until it is over, and tells how it ended. */
#include "tools/nodetool/commands.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum { POLL_MS = 100, FIRST_POLLS = 20, FIRST_POLL_MS = 10, TRIES_MAX = 10 };

/* --- repair ----------------------------------------------------------------------------------- */

static void put_flag(json_t *o, const char *name, bool on)
{
    json_object_set_new(o, name, json_string(on ? "true" : "false"));
}

/* The values of an option that may be repeated, with commas between them; NULL when it is not
 * given. */
static const char *list_of(struct nodetool *n, const char *option)
{
    struct buf b = buf_in(n->arena);
    for (uint32_t i = 0; i < n->options->given_count; i++) {
        const struct nodetool_given *g = &n->options->given[i];
        size_t length = strcspn(g->option->name, " ");
        if (length == strlen(option) && memcmp(g->option->name, option, length) == 0)
            buf_printf(&b, "%s%s", b.n ? "," : "", g->value);
    }
    return b.n ? arena_cstr(n->arena, buf_bytes(&b)) : NULL;
}

/* Of -local: this node's datacenter. NULL after a failure. */
static const char *local_dc(struct nodetool *n)
{
    json_t *info = nodetool_ask(n, NODETOOL_GET, "info", NULL);
    const char *dc = info ? arena_cstr(n->arena, bytes_str(json_text(info, "data_center"))) : NULL;
    json_decref(info);
    return dc;
}

/* As Cassandra's nodetool makes them: repair/options.h takes them apart. NULL after a refusal. */
static json_t *repair_options(struct nodetool *n)
{
    bool full = nodetool_has(n, "-full"), preview = nodetool_has(n, "-prv"),
         validate = nodetool_has(n, "-vd"), local = nodetool_has(n, "-local");
    const char *start = nodetool_option(n->options, "-st"),
               *end = nodetool_option(n->options, "-et"), *hosts = list_of(n, "-hosts"),
               *dcs = local ? local_dc(n) : list_of(n, "-dc"),
               *threads = nodetool_option(n->options, "-j");
    if (local && dcs == NULL)
        return NULL;
    if (nodetool_has(n, "-seq") && nodetool_has(n, "-dcpar")) {
        nodetool_refuse(n, "-seq and -dcpar cannot be used together");
        return NULL;
    }
    json_t *o = json_object();
    json_object_set_new(o, "parallelism",
                        json_string(nodetool_has(n, "-seq")     ? "sequential"
                                    : nodetool_has(n, "-dcpar") ? "dc_parallel"
                                                                : "parallel"));
    json_object_set_new(o, "previewKind",
                        json_string(validate          ? "REPAIRED"
                                    : preview && full ? "ALL"
                                    : preview         ? "UNREPAIRED"
                                                      : "NONE"));
    put_flag(o, "primaryRange", nodetool_has(n, "-pr"));
    put_flag(o, "incremental", !full && !nodetool_has(n, "-paxos-only"));
    put_flag(o, "trace", nodetool_has(n, "-tr"));
    put_flag(o, "pullRepair", nodetool_has(n, "-pl"));
    put_flag(o, "forceRepair", nodetool_has(n, "-force"));
    put_flag(o, "optimiseStreams", nodetool_has(n, "-os"));
    put_flag(o, "ignoreUnreplicatedKeyspaces", nodetool_has(n, "-iuk"));
    put_flag(o, "repairPaxos", !nodetool_has(n, "-skip-paxos") && !preview && !validate);
    put_flag(o, "paxosOnly", nodetool_has(n, "-paxos-only"));
    json_object_set_new(o, "jobThreads", json_string(threads ? threads : "1"));
    if (start || end)
        json_object_set_new(o, "ranges", json_sprintf("%s:%s", start ? start : "", end ? end : ""));
    if (dcs)
        json_object_set_new(o, "dataCenters", json_string(dcs));
    if (hosts)
        json_object_set_new(o, "hosts", json_string(hosts));
    return o;
}

/* Shows what a command says until it is over: see admin_repair_status(). One that ends as the
 * keyspace has got other replicas has not failed, if *again is true; else that is made false. */
static int follow(struct nodetool *n, int64_t command, bool *again)
{
    int64_t since = 0;
    for (uint32_t polls = 0;; polls++) {
        json_t *a = nodetool_ask(n, NODETOOL_GET, "repair_status",
                                 json_pack("{s:I,s:I}", "command", (json_int_t)command, "since",
                                           (json_int_t)since)),
               *line;
        size_t i;
        if (a == NULL)
            return n->status;
        if (*again && json_flag(a, "moved")) {
            print_event(n, n->now_ms ? n->now_ms(n) : 0,
                        "The replicas have changed: restarting the repair");
            json_decref(a);
            return n->status;
        }
        json_array_foreach(json_object_get(a, "lines"), i, line)
            print_event(n, json_int(line, "time_ms"), json_text(line, "text"));
        since = json_int(a, "next");
        const char *state = json_text(a, "state");
        bool over = strcmp(state, "running") != 0 && since >= json_int(a, "lines_said");
        if (over && strcmp(state, "completed") != 0)
            nodetool_error(n,
                           "Repair job has failed with the error message: %s. Check the logs on "
                           "the repair participants for further details",
                           *json_text(a, "error") ? json_text(a, "error") : state);
        json_decref(a);
        if (n->flush)
            n->flush(n);
        if (over) {
            *again = false;
            return n->status;
        }
        if (n->pause)
            n->pause(n, polls < FIRST_POLLS ? FIRST_POLL_MS : POLL_MS);
    }
}

/* again: as follow() takes it. */
static int repair_once(struct nodetool *n, json_t *args, bool *again)
{
    json_t *a = nodetool_ask(n, NODETOOL_POST, "repair", json_incref(args));
    if (a == NULL)
        return n->status;
    int64_t command = json_int(a, "command");
    if (command == 0)
        print_event(n, n->now_ms ? n->now_ms(n) : 0, json_text(a, "message"));
    json_decref(a);
    *again &= command != 0;
    return command ? follow(n, command, again) : n->status;
}

/* Who raises a keyspace's replication repairs it next, and means the new replicas. A repair
 * that leaves out replicas anyway must still work while a node is down. */
int nodetool_repair(struct nodetool *n, json_t *args)
{
    const char *ks = json_text(args, "keyspace");
    const json_t *options = json_object_get(args, "options");
    bool is_partial = nodetool_has(n, "-force") || json_object_get(options, "dataCenters") ||
                      json_object_get(options, "hosts");
    bool again = true;
    for (int tries = 1; again && n->status == EXIT_FINE; tries++) {
        again = tries < TRIES_MAX;
        if (tries > 1 && n->pause)
            n->pause(n, tries * POLL_MS);
        if (nodetool_await_replicas(n, ks, is_partial) == EXIT_FINE)
            repair_once(n, args, &again);
    }
    json_decref(args);
    return n->status;
}

static int repair_keyspace(struct nodetool *n, const char *ks, const json_t *options)
{
    json_t *args = json_pack("{s:s}", "keyspace", ks);
    json_object_update_new(args, nodetool_tables(n));
    json_object_set(args, "options", (json_t *)options);
    return nodetool_repair(n, args);
}

/* All keyspaces of users, and of the system those that are replicated; system_distributed only when
 * it is named, as in Cassandra. */
static int repair_all(struct nodetool *n, const json_t *options)
{
    json_t *a = nodetool_ask(n, NODETOOL_GET, "describecluster", NULL), *ks;
    size_t i;
    if (a == NULL)
        return n->status;
    json_array_foreach(json_object_get(a, "keyspaces"), i, ks)
    {
        if (strcmp(json_text(ks, "class"), "LocalStrategy") == 0 ||
            strcmp(json_text(ks, "name"), "system_distributed") == 0)
            continue;
        if (repair_keyspace(n, json_text(ks, "name"), options) != EXIT_FINE)
            break;
    }
    json_decref(a);
    return n->status;
}

int command_repair(struct nodetool *n)
{
    json_t *options = repair_options(n);
    if (options == NULL)
        return n->status;
    if (nodetool_word(n, 0))
        repair_keyspace(n, nodetool_word(n, 0), options);
    else
        repair_all(n, options);
    json_decref(options);
    return n->status;
}

/* --- repair_admin ----------------------------------------------------------------------------- */

static const char *admin_state(const char *state)
{
    if (strcmp(state, "running") == 0)
        return "REPAIRING";
    return strcmp(state, "completed") == 0 ? "FINALIZED" : "FAILED";
}

/* GET repair_list: see admin_repair_list(). Of the last two columns of Cassandra's, participants,
 * the keyspace and how far it is stand here: a command is about many ranges, each with replicas of
 * its own. */
static int repair_list(struct nodetool *n)
{
    json_t *a = nodetool_ask(n, NODETOOL_GET, "repair_list", NULL), *v;
    struct table t = table_new(n->arena, 6);
    size_t i, shown = 0;
    int64_t now = n->now_ms ? n->now_ms(n) : 0;
    if (a == NULL)
        return n->status;
    table_row(&t, "id", "state", "last activity", "coordinator", "keyspace", "progress", NULL);
    json_array_foreach(json_object_get(a, "repairs"), i, v)
    {
        const char *state = json_text(v, "state");
        bool running = strcmp(state, "running") == 0;
        if (!running && !nodetool_has(n, "-a"))
            continue;
        int64_t age = running ? 0 : (now - json_int(v, "ended_ms")) / 1000;
        table_cell(&t, "%s", json_text(v, "id"));
        table_cell(&t, "%s", admin_state(state));
        table_cell(&t, "%lld (s)", (long long)(age > 0 ? age : 0));
        table_cell(&t, "/%s", json_text(a, "address"));
        table_cell(&t, "%s", json_text(v, "keyspace"));
        table_cell(&t, "%lld%%", (long long)json_int(json_object_get(v, "progress"), "percent"));
        shown++;
    }
    json_array_foreach(json_object_get(a, "sessions"), i, v)
    {
        table_cell(&t, "%s", json_text(v, "id"));
        table_cell(&t, "REPAIRING");
        table_cell(&t, "%lld (s)", (long long)json_int(v, "age_s"));
        table_cell(&t, "/%s", json_text(v, "coordinator"));
        table_cell(&t, "%s.%s", json_text(v, "keyspace"), json_text(v, "table"));
        table_cell(&t, "-");
        shown++;
    }
    if (shown)
        table_print(&t, " | ", n->out);
    else
        buf_put_str(n->out, "no sessions\n");
    json_decref(a);
    return EXIT_FINE;
}

int command_repair_admin(struct nodetool *n)
{
    const char *what = nodetool_word(n, 0);
    if (what == NULL || strcmp(what, "list") == 0) {
        static const char all[] = "the list cannot be filtered by token range";
        if (nodetool_without(n, "-st", all) || nodetool_without(n, "-et", all))
            return n->status;
        return repair_list(n);
    }
    if (strcmp(what, "cancel") == 0) {
        const char *session = nodetool_option(n->options, "-s");
        if (session == NULL)
            return nodetool_refuse(n, "Required option 'session' is missing");
        return nodetool_post(n, "repair_cancel", json_pack("{s:s}", "id", session));
    }
    if (strcmp(what, "cleanup") == 0) {
        buf_put_str(n->out, "repair_admin cleanup: nothing to do, because a finished session "
                            "leaves no state behind\n");
        return EXIT_FINE;
    }
    if (strncmp(what, "summarize-", 10) == 0)
        return nodetool_refuse(n, "%s: autorepairstatus shows when ranges were repaired", what);
    return nodetool_refuse(n, "Found unexpected parameters: [%s]", what);
}

/* --- The scheduler ---------------------------------------------------------------------------- */

/* There is one scheduler, which repairs incrementally, and in full where it must: both types mean
 * it. */
static bool refuse_type(struct nodetool *n)
{
    const char *type = nodetool_option(n->options, "-t");
    if (type == NULL || strcmp(type, "full") == 0 || strcmp(type, "incremental") == 0)
        return false;
    nodetool_refuse(n, "repair type: full or incremental (one scheduler does both), not %s", type);
    return true;
}

static void put_time(struct table *t, const json_t *unit, const char *key)
{
    const json_t *v = json_object_get(unit, key);
    struct tm tm;
    time_t s = (time_t)json_integer_value(v);
    if (!json_is_integer(v)) {
        table_cell(t, "never");
        return;
    }
    localtime_r(&s, &tm);
    table_cell(t, "%04d-%02d-%02d %02d:%02d:%02d", tm.tm_year + 1900, tm.tm_mon + 1, tm.tm_mday,
               tm.tm_hour, tm.tm_min, tm.tm_sec);
}

/* What is never due comes last. */
static int64_t due_of(const json_t *unit)
{
    const json_t *v = json_object_get(unit, "due_at");
    return json_is_integer(v) ? json_integer_value(v) : INT64_MAX;
}

/* Users' tables come first, then the hidden tables of their keyspaces, then system tables. */
static int rank_of(const json_t *unit)
{
    return json_flag(unit, "system") ? 2 : json_object_get(unit, "label") != NULL;
}

static int by_rank_and_due(const void *a, const void *b)
{
    const json_t *first = *(json_t *const *)a, *second = *(json_t *const *)b;
    int64_t x = due_of(first), y = due_of(second);
    return rank_of(first) != rank_of(second) ? rank_of(first) - rank_of(second) : (x > y) - (x < y);
}

/* True if another node or an operator has repaired the unit after this node's last attempt. */
static bool is_repaired_since(const json_t *unit)
{
    return json_int(unit, "repaired_at") > json_int(unit, "ended_at");
}

static void put_units(struct nodetool *n, const json_t *units, bool running)
{
    struct table t = table_new(n->arena, running ? 5 : 7);
    size_t count = json_array_size(units);
    const json_t **sorted = arena_array(n->arena, const json_t *, count);
    for (size_t i = 0; i < count; i++)
        sorted[i] = json_array_get(units, i);
    if (count > 1)
        qsort(sorted, count, sizeof *sorted, by_rank_and_due);
    if (running)
        table_row(&t, "Keyspace", "Table", "Ranges", "State", "Began", NULL);
    else
        table_row(&t, "Keyspace", "Table", "Ranges", "State", "Repaired", "Due", "Error", NULL);
    for (size_t i = 0; i < count; i++) {
        const json_t *u = sorted[i];
        bool runs = strcmp(json_text(u, "state"), "running") == 0;
        if (runs != running)
            continue;
        table_cell(&t, "%s", json_text(u, "keyspace"));
        if (json_object_get(u, "label"))
            table_cell(&t, "(%s)", json_text(u, "label"));
        else
            table_cell(&t, "%s", json_text(u, "table"));
        table_cell(&t, "%zu", json_array_size(json_object_get(u, "ranges")));
        table_cell(&t, "%s%s", json_text(u, "state"), json_flag(u, "overdue") ? ", overdue" : "");
        put_time(&t, u, running ? "began_at" : "repaired_at");
        if (running)
            continue;
        put_time(&t, u, "due_at");
        table_cell(&t, "%s", is_repaired_since(u) ? "" : json_text(u, "error"));
    }
    if (t.count > t.columns)
        table_print(&t, " ", n->out);
    else
        buf_put_str(n->out, "NONE\n");
}

/* GET autorepairstatus?units=true&keyspace=: see admin_auto_status(). */
int command_autorepairstatus(struct nodetool *n)
{
    static const char *const counts[][2] = {{"due", "Due now"},
                                            {"overdue", "Overdue"},
                                            {"backing_off", "Waiting for a retry"},
                                            {"replica_down", "Waiting for a replica that is down"},
                                            {"disabled", "Not repaired automatically"},
                                            {"started", "Started"},
                                            {"succeeded", "Succeeded"},
                                            {"failed", "Failed"}};
    if (refuse_type(n))
        return n->status;
    json_t *a =
        nodetool_ask(n, NODETOOL_GET, "autorepairstatus",
                     json_pack("{s:s,s:s*}", "units", "true", "keyspace", nodetool_word(n, 0)));
    if (a == NULL)
        return n->status;
    const json_t *units = json_object_get(a, "units"),
                 *oldest = json_object_get(a, "oldest_unrepaired_s");
    buf_put_str(n->out, "Active Repairs\n");
    put_units(n, units, true);
    buf_printf(n->out, "\nScheduler: %s\n",
               !json_flag(a, "enabled")          ? "disabled"
               : json_flag(a, "paused")          ? "paused"
               : !json_flag(a, "in_window")      ? "outside its windows"
               : json_flag(a, "held_by_latency") ? "throttled because client latency is high"
                                                 : "running");
    if (nodetool_word(n, 0))
        buf_put_str(n->out, "The following counts are for all keyspaces.\n");
    for (size_t i = 0; i < sizeof counts / sizeof *counts; i++)
        buf_printf(n->out, "%s: %lld\n", counts[i][1], (long long)json_int(a, counts[i][0]));
    if (json_is_integer(oldest))
        buf_printf(n->out, "Longest without a repair: %lld s\n",
                   (long long)json_integer_value(oldest));
    buf_put_str(n->out, "\nPlan\n");
    put_units(n, units, false);
    if (json_flag(a, "omitted"))
        buf_printf(n->out, "Only %zu rows are shown. system_views.auto_repair has all of them.\n",
                   json_array_size(units));
    json_decref(a);
    return EXIT_FINE;
}

/* GET getautorepairconfig: {"settings": [{"name", "value", "help"}], "paused"} */
int command_getautorepairconfig(struct nodetool *n)
{
    json_t *a = nodetool_ask(n, NODETOOL_GET, "getautorepairconfig", NULL), *v;
    size_t i;
    if (a == NULL)
        return n->status;
    buf_put_str(n->out, "repair scheduler configuration:\n");
    json_array_foreach(json_object_get(a, "settings"), i, v)
        buf_printf(n->out, "\t%s: %s\n", json_text(v, "name"), json_text(v, "value"));
    buf_printf(n->out, "\tpaused: %s\n", json_flag(a, "paused") ? "true" : "false");
    json_decref(a);
    return EXIT_FINE;
}

int command_setautorepairconfig(struct nodetool *n)
{
    if (refuse_type(n))
        return n->status;
    return nodetool_post(
        n, "setautorepairconfig",
        json_pack("{s:s,s:s}", "name", nodetool_word(n, 0), "value", nodetool_word(n, 1)));
}

/* POST autorepair {"action": "pause", "resume" or "force", "keyspace", "table"} */
int command_autorepair(struct nodetool *n)
{
    const char *action = nodetool_word(n, 0);
    bool forces = strcmp(action, "force") == 0, cancels = strcmp(action, "cancel") == 0;
    bool is_everywhere = nodetool_option(n->options, "--cluster") != NULL;
    if (!forces && !cancels && strcmp(action, "pause") != 0 && strcmp(action, "resume") != 0)
        return nodetool_refuse(n, "Found unexpected parameters: [%s]", action);
    if (is_everywhere && !forces && !cancels && nodetool_word(n, 1))
        return nodetool_refuse(n, "%s applies to all keyspaces: do not name one", action);
    json_t *args = json_pack("{s:s,s:s*,s:s*}", "action", action, "keyspace", nodetool_word(n, 1),
                             "table", nodetool_word(n, 2));
    if (is_everywhere)
        json_object_update_new(args, json_pack("{s:s,s:b}", "run_on", "all", "primary", forces));
    json_t *a = nodetool_ask(n, NODETOOL_POST, "autorepair", args);
    if (a && (forces || cancels))
        buf_printf(n->out, "%lld %s\n", (long long)json_int(a, "units"),
                   forces ? "due now" : "cancelled");
    json_decref(a);
    return n->status;
}
