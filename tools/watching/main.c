/* Writes the Grafana dashboard and the Prometheus alerts that are installed. Run by the build.
 *
 *   helenus-watching dashboard|alerts FILE
 *
 * Both are made of the server's own lists, so that they name no metric and no item of /health that
 * is not there, and miss none. */
#include <ctype.h>
#include <jansson.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

enum type { counter, gauge, histogram };

static const struct metric {
    const char *name;
    enum type type;
    const char *help;
} metrics[] = {
#define X(name, type, help) {#name, type, help},
#include "server/admin/metrics/metrics.def"
#undef X
};
static const struct {
    const char *name, *summary;
} items[] = {
#define X(name, summary) {#name, summary},
#include "server/admin/health/health.def"
#undef X
};
#define COUNT(a) (sizeof(a) / sizeof *(a))

/* --- alerts ----------------------------------------------------------------------------------- */

/* "disk_full" as "DiskFull" */
static void put_camel(const char *name)
{
    bool start = true;
    for (; *name; name++) {
        if (*name != '_')
            putchar(start ? toupper((unsigned char)*name) : *name);
        start = *name == '_';
    }
}

static void put_alert(const char *name, const char *summary, int value, const char *severity,
                      const char *patience)
{
    fputs("      - alert: Helenus", stdout);
    put_camel(name);
    printf("\n"
           "        expr: helenus_health{item=\"%s\"} == %d\n"
           "        for: %s\n"
           "        labels:\n"
           "          severity: %s\n"
           "        annotations:\n"
           "          summary: \"%s (seen by {{ $labels.instance }})\"\n"
           "          description: \"nodetool health says there what is wrong and what to do\"\n",
           name, value, patience, severity, summary);
}

static void put_alerts(void)
{
    fputs(
        "# Alerts for each item of nodetool health. The job of the scrape configuration is called "
        "helenus.\n"
        "groups:\n"
        "  - name: helenus\n"
        "    rules:\n"
        "      - alert: HelenusDown\n"
        "        expr: up{job=\"helenus\"} == 0\n"
        "        for: 1m\n"
        "        labels:\n"
        "          severity: critical\n"
        "        annotations:\n"
        "          summary: \"{{ $labels.instance }} does not answer Prometheus\"\n"
        "          description: \"Look whether the node runs, and at its log\"\n"
        "      - alert: HelenusBackupStale\n"
        "        expr: helenus_backup_restorable_age_seconds > 900\n"
        "        for: 5m\n"
        "        labels:\n"
        "          severity: critical\n"
        "        annotations:\n"
        "          summary: \"The writes of the last 15 minutes cannot be restored\"\n"
        "          description: \"nodetool backupstatus shows the cause\"\n"
        "      - alert: HelenusBackupBaseOld\n"
        "        expr: helenus_backup_base_age_seconds > 2 * helenus_backup_base_interval_seconds\n"
        "        for: 5m\n"
        "        labels:\n"
        "          severity: warning\n"
        "        annotations:\n"
        "          summary: \"The newest base backup is more than two intervals old\"\n"
        "          description: \"nodetool backupstatus shows the cause\"\n",
        stdout);
    for (size_t i = 0; i < COUNT(items); i++) {
        put_alert(items[i].name, items[i].summary, 1, "warning", "5m");
        put_alert(items[i].name, items[i].summary, 2, "critical", "1m");
    }
}

/* --- dashboard -------------------------------------------------------------------------------- */

enum { PANEL_WIDTH = 8, PANEL_HEIGHT = 7, GRID = 24 };

/* A row has the metrics whose names begin so; the first that fits counts. */
static const struct {
    const char *title, *beginnings;
} rows[] = {
    {"Health", "helenus_health helenus_member helenus_ready helenus_schema helenus_clock "},
    {"Requests", "helenus_coordinator helenus_request helenus_quorum helenus_speculative "
                 "helenus_lost_writes helenus_digest helenus_read_repair "},
    {"Clients", "helenus_client helenus_prepared "},
    {"DynamoDB's API", "helenus_dynamodb "},
    {"Tables", "helenus_table "},
    {"Hints and batches", "helenus_hint helenus_batches "},
    {"Repair", "helenus_repair helenus_autorepair "},
    {"Backups", "helenus_backup "},
    {"Between nodes and threads", "helenus_internode helenus_dropped helenus_mailbox "},
    {"Process and disk", "process helenus_disk helenus_info "},
    {"Storage", ""},
};

static size_t row_of(const char *name)
{
    for (size_t i = 0; i + 1 < COUNT(rows); i++)
        for (const char *p = rows[i].beginnings; *p; p += strcspn(p, " ") + 1)
            if (strncmp(name, p, strcspn(p, " ")) == 0)
                return i;
    return COUNT(rows) - 1;
}

static bool ends_with(const char *name, const char *end)
{
    size_t n = strlen(name), m = strlen(end);
    return n > m && strcmp(name + n - m, end) == 0;
}

static const char *unit_of(const struct metric *m)
{
    if (ends_with(m->name, "_timestamp_seconds") || ends_with(m->name, "_time_seconds"))
        return "dateTimeFromNow";
    if (ends_with(m->name, "_cpu_seconds_total"))
        return "percentunit";
    if (ends_with(m->name, "_seconds"))
        return "s";
    if (strstr(m->name, "_bytes"))
        return m->type == counter ? "Bps" : "bytes";
    if (ends_with(m->name, "_ratio"))
        return "percentunit";
    return m->type == counter ? "cps" : "short";
}

/* "helenus_hints_stored_total" as "Hints stored" */
static json_t *title_of(const struct metric *m)
{
    static const char *const ends[] = {"_total", "_timestamp_seconds", "_seconds", "_bytes",
                                       "_ratio"};
    char title[128];
    const char *name = m->name;
    if (strncmp(name, "helenus_", 8) == 0)
        name += 8;
    if (strncmp(name, "dynamodb_", 9) == 0) /* the title of the row says it */
        name += 9;
    snprintf(title, sizeof title, "%s", name);
    for (size_t i = 0; i < COUNT(ends); i++)
        if (ends_with(title, ends[i]))
            title[strlen(title) - strlen(ends[i])] = 0;
    for (char *p = title; *p; p++)
        if (*p == '_')
            *p = ' ';
    title[0] = (char)toupper((unsigned char)title[0]);
    return json_string(title);
}

/* pattern: with the metric's name for '@' */
static json_t *target(char id, const char *legend, const char *pattern, const char *name)
{
    char query[512];
    size_t n = strcspn(pattern, "@");
    snprintf(query, sizeof query, "%.*s%s%s", (int)n, pattern, name, pattern + n + 1);
    return json_pack("{s:s%,s:s,s:s,s:{s:s,s:s}}", "refId", &id, (size_t)1, "expr", query,
                     "legendFormat", legend, "datasource", "type", "prometheus", "uid",
                     "${datasource}");
}

static json_t *targets_of(const struct metric *m)
{
#define OF "{instance=~\"$instance\"}"
    bool of_table = strncmp(m->name, "helenus_table_", 14) == 0;
#define QUANTILE(id, name, q, label)                                            \
    target(id, name " {{" label "}}",                                           \
           "histogram_quantile(" q ", sum by (le, " label ") (rate(@_bucket" OF \
           "[$__rate_interval])))",                                             \
           metric)
#define QUANTILES(label) \
    json_pack("[o,o]", QUANTILE('A', "p99", "0.99", label), QUANTILE('B', "p50", "0.5", label))
    const char *metric = m->name;
    bool of_api = strncmp(metric, "helenus_dynamodb_", 17) == 0;
    if (m->type == histogram)
        return of_api ? QUANTILES("operation") : QUANTILES("kind");
    if (m->type == counter && of_api)
        return json_pack(
            "[o]", target('A', "{{operation}} {{error}}",
                          "sum by (operation, error) (rate(@" OF "[$__rate_interval]))", metric));
    const char *query =
        m->type == counter ? of_table ? "topk(10, sum by (keyspace, table) (rate(@" OF
                                        "[$__rate_interval])))"
                                      : "sum by (instance) (rate(@" OF "[$__rate_interval]))"
        : of_table         ? "topk(10, sum by (keyspace, table) (@" OF "))"
        : strcmp(m->name, "helenus_health") == 0   ? "max by (item) (@" OF ") > 0"
        : ends_with(m->name, "_timestamp_seconds") ? "1000 * min by (instance) (@" OF ")"
        : ends_with(m->name, "_time_seconds")      ? "1000 * @" OF
                                                   : "@" OF;
    return json_pack("[o]", target('A', "__auto", query, m->name));
#undef QUANTILES
#undef QUANTILE
#undef OF
}

static json_t *panel(const struct metric *m, int id, int x, int y)
{
    return json_pack("{s:i,s:s,s:o,s:s,s:{s:i,s:i,s:i,s:i},s:{s:s,s:s},s:{s:{s:s},s:[]},s:o}", "id",
                     id, "type", "timeseries", "title", title_of(m), "description", m->help,
                     "gridPos", "x", x, "y", y, "w", PANEL_WIDTH, "h", PANEL_HEIGHT, "datasource",
                     "type", "prometheus", "uid", "${datasource}", "fieldConfig", "defaults",
                     "unit", unit_of(m), "overrides", "targets", targets_of(m));
}

/* The first two rows are open. */
static json_t *panels(void)
{
    json_t *all = json_array();
    int id = 1, y = 0;
    for (size_t r = 0; r < COUNT(rows); r++) {
        bool open = r < 2;
        json_t *inner = json_array();
        int x = 0, top = y++;
        for (size_t i = 0; i < COUNT(metrics); i++) {
            if (row_of(metrics[i].name) != r)
                continue;
            json_array_append_new(inner, panel(&metrics[i], id++, x, y));
            x += PANEL_WIDTH;
            if (x == GRID) {
                x = 0;
                y += PANEL_HEIGHT;
            }
        }
        y += x ? PANEL_HEIGHT : 0;
        json_array_append_new(
            all, json_pack("{s:i,s:s,s:s,s:b,s:{s:i,s:i,s:i,s:i},s:o}", "id", id++, "type", "row",
                           "title", rows[r].title, "collapsed", !open, "gridPos", "x", 0, "y", top,
                           "w", GRID, "h", 1, "panels", open ? json_array() : json_incref(inner)));
        if (open)
            json_array_extend(all, inner);
        else
            y = top + 1;
        json_decref(inner);
    }
    return all;
}

static void put_dashboard(void)
{
    json_t *variables = json_pack(
        "[{s:s,s:s,s:s,s:s},{s:s,s:s,s:s,s:{s:s,s:s},s:s,s:b,s:b,s:i,s:{s:b,s:s,s:s}}]", "name",
        "datasource", "label", "Prometheus", "type", "datasource", "query", "prometheus", "name",
        "instance", "label", "Node", "type", "query", "datasource", "type", "prometheus", "uid",
        "${datasource}", "query", "label_values(helenus_info, instance)", "multi", 1, "includeAll",
        1, "refresh", 2, "current", "selected", 1, "text", "All", "value", "$__all");
    json_t *dashboard = json_pack("{s:s,s:s,s:[s],s:i,s:s,s:b,s:{s:s,s:s},s:{s:o},s:o}", "uid",
                                  "helenus", "title", "Helenus", "tags", "helenus", "schemaVersion",
                                  37, "refresh", "30s", "editable", 1, "time", "from", "now-1h",
                                  "to", "now", "templating", "list", variables, "panels", panels());
    json_dumpf(dashboard, stdout, JSON_INDENT(1));
    putchar('\n');
    json_decref(dashboard);
}

int main(int args_count, char **args)
{
    bool alerts = args_count == 3 && strcmp(args[1], "alerts") == 0;
    if (args_count != 3 || (!alerts && strcmp(args[1], "dashboard") != 0)) {
        fputs("usage: helenus-watching dashboard|alerts FILE\n", stderr);
        return 2;
    }
    if (!freopen(args[2], "w", stdout)) {
        perror(args[2]);
        return 1;
    }
    (alerts ? put_alerts : put_dashboard)();
    return fclose(stdout) == 0 ? 0 : 1;
}
