/* Backups of the cluster: backup, restorebackup, clearbackup. */
#include "tools/nodetool/commands.h"

static json_t *arguments(struct nodetool *n)
{
    const char *tag = nodetool_option(n->options, "-t"), *cl = nodetool_option(n->options, "-cl");
    json_t *keyspaces = json_array(), *args = json_object();
    for (size_t i = 1; i < n->options->words_count; i++)
        json_array_append_new(keyspaces, json_string(nodetool_word(n, i)));
    json_object_set_new(args, "directory", json_string(nodetool_word(n, 0)));
    json_object_set_new(args, "keyspaces", keyspaces);
    if (tag)
        json_object_set_new(args, "tag", json_string(tag));
    if (cl)
        json_object_set_new(args, "consistency", json_string(cl));
    return args;
}

/* POST backup: {"directory", "tag", "tables", "rows", "bytes", "pieces", "written",
 * "written_bytes"} */
int command_backup(struct nodetool *n)
{
    n->stops_if_interrupted = true;
    json_t *a = nodetool_ask(n, NODETOOL_POST, "backup", arguments(n));
    if (a == NULL)
        return n->status;
    buf_printf(n->out,
               "Backup %s/%s: %lld tables, %lld rows, %lld bytes; %lld of %lld files are new (%lld "
               "bytes)\n",
               json_text(a, "directory"), json_text(a, "tag"), (long long)json_int(a, "tables"),
               (long long)json_int(a, "rows"), (long long)json_int(a, "bytes"),
               (long long)json_int(a, "written"), (long long)json_int(a, "pieces"),
               (long long)json_int(a, "written_bytes"));
    json_decref(a);
    return n->status;
}

/* POST restorebackup: {"directory", "tag", "tables", "rows", "warnings"} */
int command_restorebackup(struct nodetool *n)
{
    json_t *a = nodetool_ask(n, NODETOOL_POST, "restorebackup", arguments(n));
    if (a == NULL)
        return n->status;
    buf_printf(n->out, "Restored %lld tables from %s/%s: %lld rows\n",
               (long long)json_int(a, "tables"), json_text(a, "directory"), json_text(a, "tag"),
               (long long)json_int(a, "rows"));
    nodetool_put_warnings(n, a);
    json_decref(a);
    return n->status;
}

/* POST clearbackup: {"pieces"} */
int command_clearbackup(struct nodetool *n)
{
    json_t *a = nodetool_ask(n, NODETOOL_POST, "clearbackup", arguments(n));
    if (a == NULL)
        return n->status;
    buf_printf(n->out, "Removed the backup and %lld files that no other backup uses\n",
               (long long)json_int(a, "pieces"));
    json_decref(a);
    return n->status;
}
