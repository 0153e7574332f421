/* Commands about what only the configuration sets, or what has no effect here. Scripts cut values
 * out of what they print, so that is laid out as Cassandra's, with what the node was given. */
#include "tools/nodetool/commands.h"

#define COUNT(array) (sizeof(array) / sizeof *(array))

/* GET options: {name: text or null} */
static json_t *options(struct nodetool *n)
{
    return nodetool_ask(n, NODETOOL_GET, "options", NULL);
}

static const char *option_of(struct nodetool *n, const json_t *all, const char *prefix,
                             const char *name)
{
    return json_text(all, arena_cstr(n->arena, arena_printf(n->arena, "%s%s", prefix, name)));
}

int nodetool_show_option(struct nodetool *n, const char *before, const char *option,
                         const char *fallback, const char *after)
{
    json_t *a = options(n);
    if (a)
        buf_printf(n->out, "%s%s%s", before,
                   *json_text(a, option) ? json_text(a, option) : fallback, after);
    json_decref(a);
    return n->status;
}

/* --- One value -------------------------------------------------------------------------------- */

int command_getbatchlogreplaythrottle(struct nodetool *n)
{
    return nodetool_show_option(n, "Batchlog replay throttle: ", "batchlog_replay_throttle_in_kb",
                                "0", " KB/s\n");
}

int command_getcolumnindexsize(struct nodetool *n)
{
    return nodetool_show_option(
        n, "Current value for column_index_size: ", "column_index_size_in_kb", "-1", " KiB\n");
}

int command_getconcurrentcompactors(struct nodetool *n)
{
    return nodetool_show_option(n, "Current concurrent compactors in the system is: \n",
                                "concurrent_compactors", "1", "\n");
}

int command_getconcurrentviewbuilders(struct nodetool *n)
{
    return nodetool_show_option(n,
                                "Current number of concurrent view builders in the system is: \n",
                                "concurrent_materialized_view_builders", "1", "\n");
}

int command_getsnapshotthrottle(struct nodetool *n)
{
    buf_put_str(n->out, "Snapshot throttle is disabled\n");
    return EXIT_FINE;
}

int command_gcstats(struct nodetool *n)
{
    json_t *a = nodetool_ask(n, NODETOOL_GET, "info", NULL);
    if (a == NULL)
        return n->status;
    buf_printf(n->out, "%20s%20s%20s%20s%20s%20s%25s\n", "Interval (ms)", "Max GC Elapsed (ms)",
               "Total GC Elapsed (ms)", "Stdev GC Elapsed (ms)", "GC Reclaimed (MB)", "Collections",
               "Direct Memory Bytes");
    buf_printf(n->out, "%20lld%20d%20d%20d%20d%20d%25lld\n",
               (long long)json_int(a, "uptime_s") * 1000, 0, 0, 0, 0, 0,
               (long long)json_int(a, "rss_bytes"));
    json_decref(a);
    return EXIT_FINE;
}

int command_reloadseeds(struct nodetool *n)
{
    return command_getseeds(n);
}

/* --- Threads and caches ----------------------------------------------------------------------- */

int command_getconcurrency(struct nodetool *n)
{
    static const char *const stages[][2] = {
        {"CounterMutationStage", "concurrent_counter_writes"},
        {"MutationStage", "concurrent_writes"},
        {"ReadStage", "concurrent_reads"},
        {"ViewMutationStage", "concurrent_materialized_view_writes"}};
    json_t *a = options(n);
    if (a == NULL)
        return n->status;
    buf_printf(n->out, "%-25s%16s%16s\n", "Stage", "CorePoolSize", "MaximumPoolSize");
    for (size_t i = 0; i < COUNT(stages); i++) {
        bool is_asked = n->options->words_count == 0;
        for (uint32_t k = 0; k < n->options->words_count; k++)
            is_asked |= strcmp(nodetool_word(n, k), stages[i][0]) == 0;
        const char *size = json_text(a, stages[i][1]);
        if (is_asked)
            buf_printf(n->out, "%-25s%16s%16s\n", stages[i][0], size, size);
    }
    json_decref(a);
    return EXIT_FINE;
}

int command_getauthcacheconfig(struct nodetool *n)
{
    static const char *const caches[][2] = {{"CredentialsCache", "credentials_"},
                                            {"JmxPermissionsCache", "permissions_"},
                                            {"NetworkPermissionsCache", "roles_"},
                                            {"PermissionsCache", "permissions_"},
                                            {"RolesCache", "roles_"}};
    const char *name = nodetool_option(n->options, "--cache-name"), *of = NULL;
    for (size_t i = 0; i < COUNT(caches); i++)
        of = strcmp(name, caches[i][0]) == 0 ? caches[i][1] : of;
    if (of == NULL)
        return nodetool_refuse(n, "Unknown cache name: %s", name);
    json_t *a = options(n);
    if (a == NULL)
        return n->status;
    const char *validity = option_of(n, a, of, "validity_in_ms"),
               *interval = option_of(n, a, of, "update_interval_in_ms");
    buf_printf(n->out,
               "Validity Period: %s\nUpdate Interval: %s\nMax Entries: %s\nActive Update: %s\n",
               validity, *interval ? interval : validity, option_of(n, a, of, "cache_max_entries"),
               option_of(n, a, of, "cache_active_update"));
    json_decref(a);
    return EXIT_FINE;
}

/* --- Compaction of tables --------------------------------------------------------------------- */

/* GET compactionoptions: {"keyspace.table": {name: text}} */
int command_getcompactionthreshold(struct nodetool *n)
{
    json_t *a = nodetool_ask(n, NODETOOL_GET, "compactionoptions", nodetool_tables(n));
    if (a == NULL)
        return n->status;
    const json_t *o = json_object_iter_value(json_object_iter(a));
    const char *least = json_text(o, "min_threshold"), *most = json_text(o, "max_threshold");
    buf_printf(n->out, "Current compaction thresholds for %s/%s: \n min = %s,  max = %s\n",
               nodetool_word(n, 0), nodetool_word(n, 1), *least ? least : "4", *most ? most : "32");
    json_decref(a);
    return EXIT_FINE;
}

/* --- The audit log ---------------------------------------------------------------------------- */

#define AUDIT "audit_logging_options."

static bool audits(struct nodetool *n, const json_t *a)
{
    return strcmp(option_of(n, a, AUDIT, "enabled"), "true") == 0 &&
           strstr(option_of(n, a, AUDIT, "logger.class_name"), "NoOpAuditLogger") == NULL;
}

int command_getauditlog(struct nodetool *n)
{
    /* What follows a dot in a name is not shown. */
    const char *names = "logger.class_name audit_logs_dir archive_command roll_cycle block "
                        "max_log_size max_queue_weight max_archive_retries included_keyspaces "
                        "excluded_keyspaces included_categories excluded_categories "
                        "included_users excluded_users";
    json_t *a = options(n);
    struct table t = table_new(n->arena, 2);
    if (a == NULL)
        return n->status;
    table_row(&t, "enabled", audits(n, a) ? "true" : "false", NULL);
    for (size_t length; (length = strcspn(names, " ")); names += length + (names[length] == ' ')) {
        table_cell(&t, "%.*s", (int)strcspn(names, ". "), names);
        table_cell(&t, "%s", option_of(n, a, AUDIT, arena_cstr(n->arena, bytes_of(names, length))));
    }
    table_print(&t, " ", n->out);
    json_decref(a);
    return EXIT_FINE;
}

/* Ends well only if the audit log is as it is asked to be. */
static int want_audit(struct nodetool *n, bool on)
{
    json_t *a = options(n);
    if (a == NULL)
        return n->status;
    bool is_so = audits(n, a) == on && n->options->given_count == 0;
    json_decref(a);
    if (is_so)
        return EXIT_FINE;
    nodetool_note(
        n, "configure the audit log in helenus.yaml (audit_logging_options) and restart the node");
    return EXIT_REFUSED;
}

int command_enableauditlog(struct nodetool *n)
{
    return want_audit(n, true);
}

int command_disableauditlog(struct nodetool *n)
{
    return want_audit(n, false);
}
