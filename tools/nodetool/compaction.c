/* Commands that show and control compaction and the other jobs on a node's files. */
#include "tools/nodetool/commands.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <time.h>

static void put_active(struct nodetool *n, const json_t *active)
{
    struct table t = table_new(n->arena, 8);
    size_t i;
    json_t *v;
    table_row(&t, "id", "compaction type", "keyspace", "table", "completed", "total", "unit",
              "progress", NULL);
    json_array_foreach((json_t *)active, i, v)
    {
        const char *name = json_text(v, "table"), *unit = json_text(v, "unit"),
                   *dot = strchr(name, '.');
        double completed = json_number(v, "completed"), total = json_number(v, "total");
        table_cell(&t, "shard-%lld", (long long)json_int(v, "shard"));
        table_cell(&t, "%s", json_text(v, "kind"));
        table_cell(&t, "%.*s", dot ? (int)(dot - name) : 0, name);
        table_cell(&t, "%s", dot ? dot + 1 : "");
        for (int k = 0; k < 2; k++) {
            struct buf b = buf_in(n->arena);
            if (nodetool_has(n, "-H") && strcmp(unit, "bytes") == 0)
                print_size(&b, k ? total : completed);
            else
                buf_printf(&b, "%.0f", k ? total : completed);
            table_cell(&t, "%.*s", BYTES_FMT(buf_bytes(&b)));
        }
        table_cell(&t, "%s", unit);
        if (total > 0)
            table_cell(&t, "%.2f%%", 100 * completed / total);
        else
            table_cell(&t, "n/a");
    }
    table_print(&t, " ", n->out);
}

static void put_runs(struct table *t, const json_t *a)
{
    double flushed = json_number(a, "flushed_bytes");
    table_cell(t, "sorted runs");
    table_cell(t, "%lld", (long long)json_int(a, "runs"));
    table_cell(t, "write amplification");
    table_cell(t, "%.1f", flushed > 0 ? json_number(a, "written_bytes") / flushed : 0.0);
    table_cell(t, "parked reads");
    table_cell(t, "%lld", (long long)json_int(a, "parked_reads"));
}

/* GET compactionstats: see server/admin/commands/route_runs.c. */
int command_compactionstats(struct nodetool *n)
{
    if (nodetool_without(n, "-V", "individual jobs are not listed"))
        return n->status;
    json_t *a = nodetool_ask(n, NODETOOL_GET, "compactionstats", NULL);
    if (a == NULL)
        return n->status;
    struct table t = table_new(n->arena, 2);
    table_cell(&t, "concurrent compactors");
    table_cell(&t, "%lld", (long long)json_int(a, "concurrent"));
    table_cell(&t, "pending tasks");
    table_cell(&t, "%lld", (long long)json_int(a, "pending"));
    table_cell(&t, "compactions completed");
    table_cell(&t, "%lld", (long long)json_int(a, "completed"));
    table_cell(&t, "compactions aborted");
    table_cell(&t, "%lld", (long long)json_int(a, "aborted"));
    double up = json_number(a, "uptime_s");
    table_cell(&t, "mean rate");
    table_cell(&t, "%.2f/hour", up > 0 ? 3600 * json_number(a, "completed") / up : 0.0);
    put_runs(&t, a);
    table_print(&t, " ", n->out);
    if (json_array_size(json_object_get(a, "active")))
        put_active(n, json_object_get(a, "active"));
    json_decref(a);
    return EXIT_FINE;
}

static int newest_first(const void *a, const void *b)
{
    int64_t x = json_int(*(json_t *const *)a, "us"), y = json_int(*(json_t *const *)b, "us");
    return (x < y) - (x > y);
}

/* Returns a compaction with Cassandra's columns, in their order. Merged rows are not counted. */
static json_t *history_row(const json_t *x)
{
    int64_t ms = json_int(x, "us") / 1000;
    char second[32] = "";
    struct tm tm;
    if (localtime_r(&(time_t){ms / 1000}, &tm))
        strftime(second, sizeof second, "%Y-%m-%dT%H:%M:%S", &tm);
    json_t *at = json_sprintf("%s.%03d", second, (int)(ms % 1000));
    json_t *properties = json_sprintf("{compaction_type:%s, shard:%d}", json_text(x, "type"),
                                      (int)json_int(x, "shard"));
    return json_pack("{s:s,s:s,s:s,s:o,s:I,s:I,s:s,s:o}", "id", json_text(x, "id"), "keyspace_name",
                     json_text(x, "keyspace"), "columnfamily_name", json_text(x, "table"),
                     "compacted_at", at, "bytes_in", (json_int_t)json_int(x, "bytes_in"),
                     "bytes_out", (json_int_t)json_int(x, "bytes_out"), "rows_merged", "",
                     "compaction_properties", properties);
}

static void put_history(struct nodetool *n, const json_t *rows)
{
    json_t *first = json_array_get(rows, 0), *value;
    const char *column;
    buf_put_str(n->out, "Compaction History: \n");
    if (first == NULL) {
        buf_put_str(n->out, "There is no compaction history\n");
        return;
    }
    struct table t = table_new(n->arena, (uint32_t)json_object_size(first));
    json_object_foreach(first, column, value) table_cell(&t, "%s", column);
    for (size_t i = 0; i < json_array_size(rows); i++) {
        json_object_foreach(json_array_get(rows, i), column, value)
        {
            if (json_is_string(value))
                table_cell(&t, "%s", json_string_value(value));
            else
                table_cell(&t, "%lld", (long long)json_integer_value(value));
        }
    }
    table_print(&t, " ", n->out);
}

/* GET compactionhistory: see server/admin/commands/route_runs.c. */
int command_compactionhistory(struct nodetool *n)
{
    json_t *a = nodetool_ask(n, NODETOOL_GET, "compactionhistory", NULL);
    if (a == NULL)
        return n->status;
    const json_t *all = json_object_get(a, "compactions");
    size_t count = json_array_size(all);
    json_t **sorted = arena_array(n->arena, json_t *, count + 1), *rows = json_array();
    for (size_t i = 0; i < count; i++)
        sorted[i] = json_array_get(all, i);
    qsort(sorted, count, sizeof *sorted, newest_first);
    for (size_t i = 0; i < count; i++)
        json_array_append_new(rows, history_row(sorted[i]));
    json_t *history = json_pack("{s:o}", "CompactionHistory", rows);
    if (!print_formatted(n, history))
        put_history(n, rows);
    json_decref(history);
    json_decref(a);
    return n->status;
}

int command_getcompactionthroughput(struct nodetool *n)
{
    json_t *a = nodetool_ask(n, NODETOOL_GET, "settings", NULL);
    if (a == NULL)
        return n->status;
    double mib = json_number(a, "compaction_throughput_bytes") / (1024 * 1024);
    buf_put_str(n->out, "Current compaction throughput: ");
    if (!nodetool_has(n, "-d"))
        buf_printf(n->out, "%.0f MB/s\n", mib);
    else
        buf_printf(n->out, mib == (double)(int64_t)mib ? "%.1f MiB/s\n" : "%.15g MiB/s\n", mib);
    json_decref(a);
    return EXIT_FINE;
}

int command_enableautocompaction(struct nodetool *n)
{
    return nodetool_post(n, "enableautocompaction", nodetool_tables(n));
}

int command_disableautocompaction(struct nodetool *n)
{
    return nodetool_post(n, "disableautocompaction", nodetool_tables(n));
}

/* GET statusautocompaction: {"keyspace.table": whether it runs} */
int command_statusautocompaction(struct nodetool *n)
{
    json_t *a = nodetool_ask(n, NODETOOL_GET, "statusautocompaction", nodetool_tables(n));
    json_t *v;
    const char *name;
    size_t running = 0;
    struct table t = table_new(n->arena, 3);
    if (a == NULL)
        return n->status;
    table_row(&t, "Keyspace", "Table", "Status", NULL);
    json_object_foreach(a, name, v)
    {
        size_t dot = strcspn(name, ".");
        table_cell(&t, "%.*s", (int)dot, name);
        table_cell(&t, "%s", name + dot + (name[dot] != 0));
        table_cell(&t, json_is_false(v) ? "not running" : "running");
        running += !json_is_false(v);
    }
    if (nodetool_has(n, "-a"))
        table_print(&t, " ", n->out);
    else
        buf_put_str(n->out, running == json_object_size(a) ? "running\n"
                            : running                      ? "partially running\n"
                                                           : "not running\n");
    json_decref(a);
    return EXIT_FINE;
}

int command_stop(struct nodetool *n)
{
    const char *type = nodetool_word(n, 0), *id = nodetool_option(n->options, "-id");
    unsigned shard;
    char rest;
    if (id && sscanf(id, "shard-%9u%c", &shard, &rest) == 1)
        return nodetool_post(n, "stopcompaction", json_pack("{s:I}", "shard", (json_int_t)shard));
    if (id == NULL && type && strcasecmp(type, "COMPACTION") == 0)
        return nodetool_post(n, "stopcompaction", NULL);
    /* As in Cassandra, it is no error to stop what does not run. */
    nodetool_note(n, id ? "there is no compaction with that id: see nodetool compactionstats"
                        : "only jobs of type COMPACTION can be stopped");
    return n->status;
}
