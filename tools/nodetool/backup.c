/* Backups of the cluster: backup, restorebackup, verifybackup, listbackups, clearbackup,
 * backupstatus and disablecontinuousbackup. */
#include "tools/nodetool/commands.h"

#include "cql/base/amount.h"
#include "cql/base/utf8.h"

#include <time.h>

static const char *time_text(struct nodetool *n, int64_t ms)
{
    struct buf text = buf_in(n->arena);
    print_utc(&text, ms / 1000);
    return ms ? arena_cstr(n->arena, buf_bytes(&text)) : "-";
}

static const char *exact_time_text(struct nodetool *n, int64_t ms)
{
    const char *text = time_text(n, ms);
    return ms % 1000 ? (const char *)arena_printf(n->arena, "%.19s.%03dZ", text, (int)(ms % 1000)).p
                     : text;
}

/* --- Progress --------------------------------------------------------------------------------- */

/* An element of "jobs" of GET backupstatus. */
static void put_progress(struct buf *out, const json_t *job)
{
    buf_put_str(out, json_text(job, "phase"));
    if (json_int(job, "files_seen")) {
        buf_printf(out, ", %lld files so far", (long long)json_int(job, "files_seen"));
        return;
    }
    if (json_number(job, "fraction") > 0)
        buf_printf(out, ", %.0f%%", 100 * json_number(job, "fraction"));
    if (json_int(job, "rows"))
        buf_printf(out, ", %lld rows", (long long)json_int(job, "rows"));
    if (json_int(job, "bytes")) {
        buf_put_str(out, ", ");
        print_size(out, json_number(job, "bytes"));
        buf_printf(out, " by %lld nodes", (long long)json_int(job, "nodes"));
    }
}

static void tell_progress(struct nodetool *n)
{
    json_t *status = nodetool_ask_quietly(n, "backupstatus"), *job;
    size_t i;
    json_array_foreach(json_object_get(status, "jobs"), i, job)
    {
        struct buf line = buf_in(n->arena);
        if (strcmp(json_text(job, "directory"), nodetool_word(n, 0)) != 0 ||
            strcmp(json_text(job, "command"), n->options->command->name) != 0)
            continue;
        put_progress(&line, job);
        nodetool_note(n, arena_cstr(n->arena, buf_bytes(&line)));
    }
    if (n->flush)
        n->flush(n);
    json_decref(status);
}

static void put_duration(struct buf *out, int64_t s)
{
    const char *unit = amount_shorten(&s, amount_unit("s"));
    buf_printf(out, "%lld%s", (long long)s, unit);
}

static void put_continuous(struct nodetool *n, const json_t *c)
{
    if (!json_is_object(c)) {
        buf_put_str(n->out, "Continuous backup: off\n");
        return;
    }
    buf_printf(n->out, "Continuous backup: %s, kept for ", json_text(c, "directory"));
    put_duration(n->out, json_int(c, "keep_s"));
    buf_put_str(n->out, json_is_true(json_object_get(c, "by_volume"))
                            ? ", with a base when the logs reach half its size, or after "
                            : ", with a base every ");
    put_duration(n->out, json_int(c, "base_interval_s"));
    buf_printf(n->out, "\nThe commit log of this node is archived up to %s; ",
               time_text(n, json_int(c, "sent_ms")));
    print_size(n->out, json_number(c, "unsent_bytes"));
    buf_put_str(n->out, " of older segments wait\n");
    if (json_int(c, "base_ms"))
        buf_printf(n->out,
                   "The cluster can be restored up to %s; its newest base with all keyspaces began "
                   "at %s\n",
                   time_text(n, json_int(c, "restorable_ms")),
                   time_text(n, json_int(c, "base_ms")));
    if (*json_text(c, "problem"))
        buf_printf(n->out, "Problem: %s\n", json_text(c, "problem"));
}

/* GET backupstatus: {"continuous": null or {"directory", "keep_s", "base_interval_s", "sent_ms",
 * "unsent_bytes", "restorable_ms", "base_ms", "problem"}, "jobs": [{"command", "directory", "tag",
 * "phase", "seconds", "rows", "bytes", "nodes", "fraction", "files_seen"}]} */
int command_backupstatus(struct nodetool *n)
{
    json_t *a = nodetool_ask(n, NODETOOL_GET, "backupstatus", NULL), *job;
    size_t i;
    if (a)
        put_continuous(n, json_object_get(a, "continuous"));
    json_array_foreach(json_object_get(a, "jobs"), i, job)
    {
        const char *tag = json_text(job, "tag");
        buf_printf(n->out, "%s %s%s%s, running for %lld s: ", json_text(job, "command"),
                   json_text(job, "directory"), *tag ? "/" : "", tag,
                   (long long)json_int(job, "seconds"));
        put_progress(n->out, job);
        buf_u8(n->out, '\n');
    }
    if (a && i == 0)
        buf_put_str(n->out, "No backup command is running on this node\n");
    json_decref(a);
    return n->status;
}

/* --- Asking ----------------------------------------------------------------------------------- */

static const struct {
    const char *option, *argument;
    bool is_flag;
} options[] = {
    {"-t", "tag", false},
    {"-cl", "consistency", false},
    {"--key-file", "key_file", false},
    {"--into", "into", false},
    {"--replication", "replication", false},
    {"--roles", "roles", true},
    {"--resume", "resume", true},
    {"--continuous", "continuous", true},
    {"--keep", "keep", false},
    {"--base-interval", "base_interval", false},
    {"--time", "time", false},
    {"--cluster", "cluster", false},
    {"--grants", "grants", false},
};

void nodetool_add_allowed_risks(const struct nodetool *n, json_t *args)
{
    if (nodetool_has(n, "--allow-reappearing-rows"))
        json_object_set_new(args, "allow_reappearing_rows", json_true());
    if (nodetool_has(n, "--allow-unmasked-values"))
        json_object_set_new(args, "allow_unmasked_values", json_true());
    if (nodetool_has(n, "--allow-missing-columns"))
        json_object_set_new(args, "allow_missing_columns", json_true());
}

static json_t *ask(struct nodetool *n, const char *command)
{
    json_t *keyspaces = json_array(), *args = json_pack("{s:o}", "keyspaces", keyspaces);
    bool is_text = json_object_set_new(args, "directory", json_string(nodetool_word(n, 0))) == 0;
    for (uint32_t i = 1; i < n->options->words_count; i++)
        is_text &= json_array_append_new(keyspaces, json_string(nodetool_word(n, i))) == 0;
    for (size_t i = 0; i < sizeof options / sizeof *options; i++) {
        if (!nodetool_has(n, options[i].option))
            continue;
        json_t *value = options[i].is_flag
                            ? json_true()
                            : json_string(nodetool_option(n->options, options[i].option));
        is_text &= json_object_set_new(args, options[i].argument, value) == 0;
    }
    if (!is_text) {
        n->status = nodetool_refuse(n, "the arguments are not valid UTF-8");
        json_decref(args);
        return NULL;
    }
    nodetool_add_allowed_risks(n, args);
    n->meanwhile = tell_progress;
    return nodetool_ask(n, NODETOOL_POST, command, args);
}

static int finish(struct nodetool *n, json_t *answer)
{
    if (json_int(answer, "nodes") > 1)
        buf_printf(n->out, "%lld nodes shared the work\n", (long long)json_int(answer, "nodes"));
    nodetool_put_warnings(n, answer);
    if (json_int(answer, "shortfalls"))
        n->status = nodetool_error(
            n, "the command has finished, but its result is incomplete: see the warnings");
    json_decref(answer);
    return n->status;
}

/* --- The commands ----------------------------------------------------------------------------- */

/* POST backup: {"directory", "tag", "tables", "rows", "bytes", "pieces", "written",
 * "written_bytes", "unread_bytes", "nodes", "warnings"} */
int command_backup(struct nodetool *n)
{
    n->stops_if_interrupted = true;
    json_t *a = ask(n, "backup");
    if (a == NULL)
        return n->status;
    buf_printf(n->out,
               "Backup %s/%s: %lld tables, %lld rows, %lld bytes; %lld of %lld files are new (%lld "
               "bytes)\n",
               json_text(a, "directory"), json_text(a, "tag"), (long long)json_int(a, "tables"),
               (long long)json_int(a, "rows"), (long long)json_int(a, "bytes"),
               (long long)json_int(a, "written"), (long long)json_int(a, "pieces"),
               (long long)json_int(a, "written_bytes"));
    if (json_int(a, "unread_bytes"))
        buf_printf(n->out, "%lld bytes have not changed, and were not read again\n",
                   (long long)json_int(a, "unread_bytes"));
    if (nodetool_has(n, "--continuous"))
        buf_put_str(n->out, "The continuous backup is on: see nodetool backupstatus\n");
    return finish(n, a);
}

/* Of an object with "cluster", and possibly "cluster_id" and "is_own". */
static void put_cluster(struct nodetool *n, const json_t *c)
{
    const char *id = json_text(c, "cluster_id");
    buf_put_str(n->out, "Cluster: \"");
    utf8_put_line(n->out, bytes_str(json_text(c, "cluster")));
    buf_printf(n->out, "\", id %s%s\n", *id ? id : "not recorded",
               json_flag(c, "is_own") ? " (this cluster)" : "");
}

static void put_source(struct nodetool *n, const json_t *a)
{
    put_cluster(n, a);
    if (json_int(a, "at_ms") == 0)
        buf_printf(n->out, "The rows are those of the backup that began at %s\n",
                   exact_time_text(n, json_int(a, "created_ms")));
    else
        buf_printf(n->out,
                   "The commit logs were replayed up to %s: %lld more rows, counting the copy of "
                   "each replica\n",
                   exact_time_text(n, json_int(a, "at_ms")), (long long)json_int(a, "replayed"));
}

/* POST restorebackup: {"directory", "tag", "cluster", "cluster_id", "created_ms", "at_ms",
 * "tables", "rows", "replayed", "skipped", "omitted", "nodes", "warnings", "shortfalls"} */
int command_restorebackup(struct nodetool *n)
{
    json_t *a = ask(n, "restorebackup");
    if (a == NULL)
        return n->status;
    buf_printf(n->out, "Restored %lld tables from %s/%s: %lld rows\n",
               (long long)json_int(a, "tables"), json_text(a, "directory"), json_text(a, "tag"),
               (long long)json_int(a, "rows"));
    put_source(n, a);
    if (json_int(a, "skipped"))
        buf_printf(n->out, "An earlier attempt had restored the rows of %lld more files\n",
                   (long long)json_int(a, "skipped"));
    if (json_int(a, "omitted"))
        n->status = nodetool_error(n, "all rows were restored, but %lld statements failed",
                                   (long long)json_int(a, "omitted"));
    return finish(n, a);
}

static void put_problems(struct nodetool *n, const json_t *backup)
{
    json_t *problems = json_object_get(backup, "problems"), *p;
    int64_t unnamed = json_int(backup, "problems_count") - (int64_t)json_array_size(problems);
    size_t i;
    json_array_foreach(problems, i, p)
    {
        const char *table = json_text(p, "table");
        buf_printf(n->out, "  %s%s%s\n", table, *table ? ": " : "", json_text(p, "problem"));
    }
    if (unnamed > 0)
        buf_printf(n->out, "  and %lld more\n", (long long)unnamed);
}

/* POST verifybackup: {"directory", "backups": [{"tag", "files", "problems_count", "problems":
 * [{"table", "problem"}]}], "nodes", "warnings"} */
int command_verifybackup(struct nodetool *n)
{
    n->stops_if_interrupted = true;
    json_t *a = ask(n, "verifybackup"), *backup;
    size_t i, bad_count = 0;
    json_array_foreach(json_object_get(a, "backups"), i, backup)
    {
        bool is_bad = json_int(backup, "problems_count") > 0;
        buf_printf(n->out, "%s/%s: ", json_text(a, "directory"), json_text(backup, "tag"));
        if (is_bad)
            buf_put_str(n->out, "DAMAGED\n");
        else
            buf_printf(n->out, "all %lld files are intact\n", (long long)json_int(backup, "files"));
        put_problems(n, backup);
        bad_count += is_bad;
    }
    if (bad_count)
        n->status = nodetool_error(n,
                                   "%zu of %zu backups cannot be restored completely. A new backup "
                                   "rewrites the bad files whose rows have not changed",
                                   bad_count, i);
    return a ? finish(n, a) : n->status;
}

static const char *joined(struct nodetool *n, const json_t *names)
{
    struct buf text = buf_in(n->arena);
    for (size_t i = 0; i < json_array_size(names); i++) {
        const char *name = json_string_value(json_array_get(names, i));
        buf_printf(&text, "%s%s", i ? "," : "", name ? name : "");
    }
    return arena_cstr(n->arena, buf_bytes(&text));
}

static void add_backup(struct nodetool *n, struct table *t, const json_t *backup)
{
    struct buf size = buf_in(n->arena);
    const char *keyspaces = joined(n, json_object_get(backup, "keyspaces")),
               *left_out = joined(n, json_object_get(backup, "left_out")),
               *cluster_id = json_text(backup, "cluster_id");
    print_size(&size, json_number(backup, "bytes"));
    table_cell(t, "%s", json_text(backup, "tag"));
    table_cell(t, "%s%s", json_text(backup, "state"), json_flag(backup, "is_base") ? " base" : "");
    table_cell(t, "%s", time_text(n, json_int(backup, "created_ms")));
    table_cell(t, "%s", time_text(n, json_int(backup, "finished_ms")));
    table_cell(t, "%lld", (long long)json_int(backup, "tables"));
    table_cell(t, "%lld", (long long)json_int(backup, "rows"));
    table_cell(t, "%.*s", BYTES_FMT(buf_bytes(&size)));
    table_cell(t, "%s%s%s", *keyspaces ? keyspaces : "-", *left_out ? " without " : "", left_out);
    struct buf name = buf_in(n->arena);
    utf8_put_line(&name, bytes_str(json_text(backup, "cluster")));
    table_cell(t, "%.8s %.*s", *cluster_id ? cluster_id : "-", BYTES_FMT(buf_bytes(&name)));
    if (*json_text(backup, "problem"))
        nodetool_note(n, json_text(backup, "problem"));
}

/* Both ends are rounded inwards. */
static void put_spans(struct nodetool *n, const json_t *spans, const char *cluster_id)
{
    for (size_t i = 0; i < json_array_size(spans); i++) {
        const json_t *span = json_array_get(spans, i);
        const char *keyspace = json_text(span, "keyspace");
        int64_t from_ms = json_int(span, "from_ms"), to_ms = json_int(span, "to_ms");
        if (strcmp(json_text(span, "cluster_id"), cluster_id) != 0)
            continue;
        bool has_whole_second = (from_ms + 999) / 1000 <= to_ms / 1000;
        const char *from =
            has_whole_second ? time_text(n, from_ms + 999) : exact_time_text(n, from_ms);
        const char *to = has_whole_second ? time_text(n, to_ms) : exact_time_text(n, to_ms);
        if (*keyspace)
            buf_printf(n->out, "The keyspace %s alone can be restored from %s to %s\n", keyspace,
                       from, to);
        else
            buf_printf(n->out, "Any time from %s to %s can be restored\n", from, to);
    }
}

/* POST listbackups: {"directory", "backups": [{"tag", "state", "problem", "created_ms",
 * "finished_ms", "keyspaces", "left_out", "tables", "rows", "bytes", "is_base", "cluster_id"}],
 * "clusters": [{"cluster", "cluster_id", "is_own"}], "spans" and "keyspace_spans": [{"cluster_id",
 * "keyspace", "from_ms", "to_ms"}]} */
int command_listbackups(struct nodetool *n)
{
    json_t *a = ask(n, "listbackups"), *backup, *cluster;
    struct table t = table_new(n->arena, 9);
    size_t i;
    table_row(&t, "Tag", "State", "Started", "Finished", "Tables", "Rows", "Size", "Keyspaces",
              "Cluster", NULL);
    json_array_foreach(json_object_get(a, "backups"), i, backup) add_backup(n, &t, backup);
    if (i)
        table_print(&t, "  ", n->out);
    else if (a)
        buf_printf(n->out, "There are no backups in %s\n", json_text(a, "directory"));
    json_array_foreach(json_object_get(a, "clusters"), i, cluster)
    {
        if (json_array_size(json_object_get(a, "clusters")) > 1)
            put_cluster(n, cluster);
        put_spans(n, json_object_get(a, "spans"), json_text(cluster, "cluster_id"));
        put_spans(n, json_object_get(a, "keyspace_spans"), json_text(cluster, "cluster_id"));
    }
    return a ? finish(n, a) : n->status;
}

int command_disablecontinuousbackup(struct nodetool *n)
{
    json_t *args = json_pack("{s:b}", "force", nodetool_has(n, "--force"));
    json_t *a = nodetool_ask(n, NODETOOL_POST, "disablecontinuousbackup", args);
    if (a == NULL)
        return n->status;
    buf_put_str(n->out, "The continuous backup is off: nodetool listbackups shows up to when it "
                        "can be restored\n");
    nodetool_put_warnings(n, a);
    if (json_array_size(json_object_get(a, "warnings")))
        nodetool_error(n, "some writes are not saved: run nodetool backup to save them");
    json_decref(a);
    return n->status;
}

/* POST clearbackup: {"pieces"} */
int command_clearbackup(struct nodetool *n)
{
    json_t *a = ask(n, "clearbackup");
    if (a == NULL)
        return n->status;
    buf_printf(n->out, "Removed the backup and %lld files that no other backup uses\n",
               (long long)json_int(a, "pieces"));
    return finish(n, a);
}
