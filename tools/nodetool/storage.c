/* Commands on what is stored: flush, drain, snapshots, checks. */
#include "tools/nodetool/commands.h"

#include <stdio.h>
#include <stdlib.h>

json_t *nodetool_tables(const struct nodetool *n)
{
    json_t *args = json_object(), *tables = json_array();
    for (uint32_t i = 1; i < n->options->words_count; i++)
        json_array_append_new(tables, json_string(nodetool_word(n, i)));
    if (nodetool_word(n, 0))
        json_object_set_new(args, "keyspace", json_string(nodetool_word(n, 0)));
    json_object_set_new(args, "tables", tables);
    return args;
}

int command_flush(struct nodetool *n)
{
    return nodetool_post(n, "flush", nodetool_tables(n));
}

int command_drain(struct nodetool *n)
{
    return nodetool_post(n, "drain", NULL);
}

int command_stopdaemon(struct nodetool *n)
{
    if (nodetool_post(n, "stopdaemon", NULL) == EXIT_FINE)
        buf_put_str(n->out, "Cassandra has shutdown.\n");
    return n->status;
}

/* GET datapaths?name=…: {"keyspaces": [{"name", "tables": [{"name", "paths": ["…"]}]}]} */
int command_datapaths(struct nodetool *n)
{
    json_t *names = json_array(), *ks, *t, *v, *shown = json_object();
    size_t i, k, p;
    for (uint32_t w = 0; w < n->options->words_count; w++)
        json_array_append_new(names, json_string(nodetool_word(n, w)));
    json_t *a = nodetool_ask(n, NODETOOL_GET, "datapaths", json_pack("{s:o}", "name", names));
    if (a == NULL) {
        json_decref(shown);
        return n->status;
    }
    json_array_foreach(json_object_get(a, "keyspaces"), i, ks)
    {
        json_t *tables = json_object();
        json_array_foreach(json_object_get(ks, "tables"), k, t)
            json_object_set(tables, json_text(t, "name"), json_object_get(t, "paths"));
        json_object_set_new(shown, json_text(ks, "name"), tables);
    }
    if (print_formatted(n, shown))
        goto out;
    json_array_foreach(json_object_get(a, "keyspaces"), i, ks)
    {
        buf_printf(n->out, "Keyspace: %s\n", json_text(ks, "name"));
        json_array_foreach(json_object_get(ks, "tables"), k, t)
        {
            buf_printf(n->out, "\tTable: %s\n\tPaths:\n", json_text(t, "name"));
            json_array_foreach(json_object_get(t, "paths"), p, v)
                buf_printf(n->out, "\t\t%s\n", json_string_value(v));
            buf_u8(n->out, '\n');
        }
    }
out:
    json_decref(shown);
    json_decref(a);
    return n->status;
}

/* --- Walks over what is stored ---------------------------------------------------------------- */

bool nodetool_refuse_jobs(struct nodetool *n)
{
    const char *jobs = nodetool_option(n->options, "-j");
    if (jobs == NULL || (*jobs && jobs[strspn(jobs, "0123456789")] == 0))
        return false;
    nodetool_refuse(n, "jobs: can not convert \"%s\" to a number", jobs);
    return true;
}

int command_acceptloss(struct nodetool *n)
{
    return nodetool_post(n, "acceptloss", NULL);
}

/* POST cleanup {"keyspace", "tables"} → {"partitions"} */
int command_cleanup(struct nodetool *n)
{
    if (nodetool_refuse_jobs(n) ||
        nodetool_await_replicas(n, nodetool_word(n, 0), true) != EXIT_FINE)
        return n->status;
    json_t *a = nodetool_ask(n, NODETOOL_POST, "cleanup", nodetool_tables(n));
    if (a == NULL)
        return n->status;
    buf_printf(n->out, "Dropped %lld partitions that belong to other nodes\n",
               (long long)json_int(a, "partitions"));
    json_decref(a);
    return n->status;
}

/* Lines on what is wrong with a table; how many of its entries are damaged. */
static int64_t put_checked(struct nodetool *n, const json_t *t, bool healed)
{
    int64_t damaged = json_int(t, "damaged"), wrong = json_int(t, "leaves_wrong"),
            dropped = json_int(t, "dropped"), heads = json_int(t, "heads_wrong");
    if (damaged)
        buf_printf(n->out, "%s: %lld of %lld entries cannot be read\n", json_text(t, "name"),
                   (long long)damaged, (long long)json_int(t, "entries"));
    if (dropped)
        buf_printf(n->out, "%s: %lld damaged entries dropped\n", json_text(t, "name"),
                   (long long)dropped);
    if (wrong)
        buf_printf(n->out, "%s: %lld of %lld hashes in the Merkle tree %s wrong%s\n",
                   json_text(t, "name"), (long long)wrong, (long long)json_int(t, "leaves"),
                   healed ? "were" : "are", healed ? ", and have been corrected" : "");
    if (heads)
        buf_printf(n->out, "%s: %lld block headers %s wrong expiry times%s\n", json_text(t, "name"),
                   (long long)heads, healed ? "had" : "have",
                   healed ? ", and have been corrected" : "");
    return damaged - dropped;
}

/* POST verify, scrub {"keyspace", "tables"} → {"tables": [{"name", "entries", "damaged", "leaves",
 * "leaves_wrong", "bytes", "dropped", "heads_wrong"}]} */
static int check_tables(struct nodetool *n, const char *command, bool heal, json_t *args)
{
    json_t *a = nodetool_ask(n, NODETOOL_POST, command, args), *v;
    int64_t damaged = 0, wrong = 0, heads = 0, entries = 0;
    double bytes = 0;
    size_t i, count;
    if (a == NULL)
        return n->status;
    json_array_foreach(json_object_get(a, "tables"), i, v)
    {
        damaged += put_checked(n, v, heal);
        wrong += json_int(v, "leaves_wrong");
        heads += json_int(v, "heads_wrong");
        entries += json_int(v, "entries");
        bytes += json_number(v, "bytes");
    }
    count = json_array_size(json_object_get(a, "tables"));
    buf_printf(n->out, "Checked %zu table%s, %lld entries, ", count, count == 1 ? "" : "s",
               (long long)entries);
    print_size(n->out, bytes);
    buf_put_str(n->out, damaged || ((wrong || heads) && !heal) ? "\n" : ": no errors found\n");
    json_decref(a);
    if (damaged)
        return nodetool_error(n,
                              "damaged entries: 'nodetool repair --full' restores them from other "
                              "replicas; if there are none, 'nodetool scrub -s' drops them");
    if (wrong && !heal)
        return nodetool_error(n, "a Merkle tree is wrong: 'nodetool scrub' corrects it");
    if (heads && !heal)
        return nodetool_error(n, "a block header is wrong: 'nodetool scrub' corrects it");
    return n->status;
}

int command_scrub(struct nodetool *n)
{
    if (nodetool_refuse_jobs(n))
        return n->status;
    /* -n, -ns and -r ask for what holds anyway: types are not checked, no snapshot is made, and no
     * lifetime has run over. */
    json_t *args = nodetool_tables(n);
    if (nodetool_has(n, "-s"))
        json_object_set_new(args, "drop_damaged", json_true());
    return check_tables(n, "scrub", true, args);
}

int command_verify(struct nodetool *n)
{
    static const char all[] = "all stored data is always checked against its checksum";
    if (!nodetool_has(n, "-f")) {
        buf_put_str(n->out, "verify is disabled unless a [-f|--force] override flag is provided. "
                            "See CASSANDRA-9947 and CASSANDRA-17017 for details.\n");
        return EXIT_REFUSED;
    }
    if (nodetool_without(n, "-c", all) ||
        nodetool_without(n, "-d", "damaged values are left in place") ||
        nodetool_without(n, "-q", all) || nodetool_without(n, "-r", "use nodetool scrub instead") ||
        nodetool_without(n, "-t", all))
        return n->status;
    return check_tables(n, "verify", false, nodetool_tables(n));
}

/* --- Snapshots -------------------------------------------------------------------------------- */

/* "[a, b]" of the words; "[all keyspaces]" without. */
static struct bytes word_list(struct nodetool *n)
{
    struct buf b = buf_in(n->arena);
    buf_u8(&b, '[');
    for (uint32_t i = 0; i < n->options->words_count; i++)
        buf_printf(&b, "%s%s", i ? ", " : "", nodetool_word(n, i));
    buf_put_str(&b, n->options->words_count ? "]" : "all keyspaces]");
    return buf_bytes(&b);
}

static json_t *word_array(const struct nodetool *n)
{
    json_t *list = json_array();
    for (uint32_t i = 0; i < n->options->words_count; i++)
        json_array_append_new(list, json_string(nodetool_word(n, i)));
    return list;
}

/* Of "a.b, c.d". */
static json_t *table_list(const char *text)
{
    json_t *tables = json_array();
    for (const char *p = text; p && *(p += strspn(p, ", "));) {
        size_t length = strcspn(p, ", ");
        json_array_append_new(tables, json_stringn(p, length));
        p += length;
    }
    return tables;
}

/* An empty list, as an unset shell variable gives it, would otherwise select all tables. */
static bool refuse_empty_list(struct nodetool *n)
{
    const char *list = nodetool_option(n->options, "-kt");
    if (list == NULL || list[strspn(list, ", ")])
        return false;
    nodetool_refuse(n, "-kt needs at least one keyspace.table");
    return true;
}

/* POST snapshot {"tag", "keyspaces", "tables": ["keyspace.table"], "skip_flush", "ttl"} →
 * {"tag"} */
int command_snapshot(struct nodetool *n)
{
    if (refuse_empty_list(n))
        return n->status;
    const char *tag = nodetool_option(n->options, "-t"),
               *ttl = nodetool_option(n->options, "--ttl"),
               *one = nodetool_option(n->options, "-cf"),
               *list = nodetool_option(n->options, "-kt");
    bool skip = nodetool_has(n, "-sf");
    json_t *tables = table_list(list);
    if (one && n->options->words_count != 1) {
        json_decref(tables);
        return nodetool_refuse(
            n,
            "When specifying the table for a snapshot, you must specify one and only one keyspace");
    }
    if (list && n->options->words_count) {
        json_decref(tables);
        return nodetool_refuse(n, "When specifying the Keyspace table list (using "
                                  "-kt,--kt-list,-kc,--kc.list), you must not also specify "
                                  "keyspaces to snapshot");
    }
    if (one)
        json_array_append_new(tables, json_sprintf("%s.%s", nodetool_word(n, 0), one));
    json_t *args = json_pack("{s:o,s:o,s:b}", "keyspaces", word_array(n), "tables", tables,
                             "skip_flush", (int)skip);
    if (tag)
        json_object_set_new(args, "tag", json_string(tag));
    if (ttl)
        json_object_set_new(args, "ttl", json_string(ttl));
    json_t *a = nodetool_ask(n, NODETOOL_POST, "snapshot", args);
    if (a == NULL)
        return n->status;
    struct bytes what = word_list(n);
    buf_printf(n->out,
               "Requested creating snapshot(s) for %s with snapshot name [%s] and options "
               "{skipFlush=%s%s%s}\n",
               arena_cstr(n->arena, list ? arena_printf(n->arena, "[%s]", list) : what),
               json_text(a, "tag"), skip ? "true" : "false", ttl ? ", ttl=" : "", ttl ? ttl : "");
    buf_printf(n->out, "Snapshot directory: %s\n", json_text(a, "tag"));
    json_decref(a);
    return n->status;
}

/* GET listsnapshots: {"snapshots": [{"tag", "keyspace", "table", "true_bytes", "disk_bytes",
 * "created", "expires": text}], "true_bytes"} */
int command_listsnapshots(struct nodetool *n)
{
    json_t *args = nodetool_has(n, "-nt") ? json_pack("{s:s}", "no_ttl", "true") : NULL, *v;
    json_t *a = nodetool_ask(n, NODETOOL_GET, "listsnapshots", args);
    if (a == NULL)
        return n->status;
    const json_t *list = json_object_get(a, "snapshots");
    size_t i;
    struct table t = table_new(n->arena, 7);
    buf_put_str(n->out, "Snapshot Details: \n");
    if (json_array_size(list) == 0) {
        buf_put_str(n->out, "There are no snapshots\n");
        json_decref(a);
        return n->status;
    }
    table_row(&t, "Snapshot name", "Keyspace name", "Column family name", "True size",
              "Size on disk", "Creation time", "Expiration time", NULL);
    json_array_foreach((json_t *)list, i, v)
    {
        struct buf true_size = buf_in(n->arena), disk = buf_in(n->arena);
        print_size(&true_size, json_number(v, "true_bytes"));
        print_size(&disk, json_number(v, "disk_bytes"));
        table_cell(&t, "%s", json_text(v, "tag"));
        table_cell(&t, "%s", json_text(v, "keyspace"));
        table_cell(&t, "%s", json_text(v, "table"));
        table_cell(&t, "%.*s", BYTES_FMT(buf_bytes(&true_size)));
        table_cell(&t, "%.*s", BYTES_FMT(buf_bytes(&disk)));
        table_cell(&t, "%s", json_text(v, "created"));
        table_cell(&t, "%s", json_text(v, "expires"));
    }
    table_print(&t, " ", n->out);
    buf_put_str(n->out, "\nTotal TrueDiskSpaceUsed: ");
    print_size(n->out, json_number(a, "true_bytes"));
    buf_put_str(n->out, "\n\n");
    json_decref(a);
    return n->status;
}

/* POST clearsnapshot {"tag" or "all", "keyspaces", "older_than", "older_than_timestamp"} */
int command_clearsnapshot(struct nodetool *n)
{
    const char *tag = nodetool_option(n->options, "-t");
    bool all = nodetool_has(n, "--all");
    const char *older = nodetool_option(n->options, "--older-than"),
               *before = nodetool_option(n->options, "--older-than-timestamp");
    if (!tag && !all && !older && !before)
        return nodetool_refuse(n, "Specify snapshot name or --all");
    if (tag && all)
        return nodetool_refuse(n, "Specify only one of snapshot name or --all");
    json_t *args = json_pack("{s:o}", "keyspaces", word_array(n));
    if (tag)
        json_object_set_new(args, "tag", json_string(tag));
    if (all)
        json_object_set_new(args, "all", json_true());
    if (older)
        json_object_set_new(args, "older_than", json_string(older));
    if (before)
        json_object_set_new(args, "older_than_timestamp", json_string(before));
    if (nodetool_post(n, "clearsnapshot", args) != EXIT_FINE)
        return n->status;
    struct bytes what = word_list(n);
    buf_printf(n->out, "Requested clearing snapshot(s) for %.*s with %s%s%s\n", BYTES_FMT(what),
               tag ? "snapshot name [" : "",
               tag   ? tag
               : all ? "[all snapshots]"
                     : "[older snapshots]",
               tag ? "]" : "");
    return n->status;
}

/* POST restoresnapshot {"tag", "keyspaces", "tables": ["keyspace.table"], "consistency",
 * "all_ranges", "local"} → {"tables": ["keyspace.table"], "made": likewise, "rows", "snapshots",
 * "sent", "shortfalls", "warnings"} */
int command_restoresnapshot(struct nodetool *n)
{
    if (refuse_empty_list(n))
        return n->status;
    const char *tag = nodetool_option(n->options, "-t");
    json_t *args = json_pack("{s:s,s:o,s:o}", "tag", tag, "keyspaces", word_array(n), "tables",
                             table_list(nodetool_option(n->options, "-kt")));
    if (nodetool_has(n, "-cl"))
        json_object_set_new(args, "consistency", json_string(nodetool_option(n->options, "-cl")));
    if (nodetool_has(n, "--all-ranges"))
        json_object_set_new(args, "all_ranges", json_true());
    if (nodetool_has(n, "--local"))
        json_object_set_new(args, "local", json_true());
    nodetool_add_allowed_risks(n, args);
    json_t *a = nodetool_ask(n, NODETOOL_POST, "restoresnapshot", args), *v;
    size_t i;
    if (a == NULL)
        return n->status;
    json_array_foreach(json_object_get(a, "made"), i, v)
        buf_printf(n->out, "Made table %s\n", json_string_value(v));
    json_array_foreach(json_object_get(a, "tables"), i, v)
        buf_printf(n->out, "%s%s", i ? ", " : "Restored ", json_string_value(v));
    if (json_array_size(json_object_get(a, "tables")) == 0)
        buf_printf(n->out, "Snapshot %s has no rows of these tables\n", tag);
    else
        buf_printf(n->out, " from snapshot %s: %lld rows\n", tag, (long long)json_int(a, "rows"));
    if (json_int(a, "snapshots") > 1 && json_flag(a, "sent"))
        buf_printf(n->out, "That is the sum over %lld snapshots, which may have the same rows\n",
                   (long long)json_int(a, "snapshots"));
    if (json_flag(a, "sent"))
        buf_put_str(n->out, "Rows were sent to their current replicas\n");
    nodetool_put_warnings(n, a);
    if (json_int(a, "shortfalls"))
        nodetool_error(n, "the restore is incomplete: see the warnings");
    if (json_object_get(a, "snapshots") == NULL && !nodetool_has(n, "--local"))
        nodetool_error(n, "this node's release restores only its own snapshot: run the command on "
                          "each other node, with --local");
    json_decref(a);
    return n->status;
}
