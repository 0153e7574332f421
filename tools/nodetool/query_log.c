/* The commands of the full query log. The node answers each with {"enabled", "lost"} and the names
 * of full_query_logging_options. */
#include "tools/nodetool/commands.h"

/* Takes over the answer, which may be NULL. */
static int tell_lost(struct nodetool *n, json_t *answer)
{
    long long lost = json_int(answer, "lost");
    if (lost)
        buf_printf(n->err,
                   "nodetool: %lld requests are missing from the full query log, because they were "
                   "too large, its queue was full, or it could not be written\n",
                   lost);
    json_decref(answer);
    return n->status;
}

int command_enablefullquerylog(struct nodetool *n)
{
    static const char *const options[] = {
        "--archive-command",  "--blocking", "--max-archive-retries", "--max-log-size",
        "--max-queue-weight", "--path",     "--roll-cycle"};
    json_t *args = json_object();
    for (size_t i = 0; i < sizeof options / sizeof *options; i++) {
        const char *value = nodetool_option(n->options, options[i]);
        if (value && json_object_set_new(args, options[i] + 2, json_string(value)) != 0) {
            json_decref(args);
            return nodetool_refuse(n, "the value of %s is not valid UTF-8", options[i]);
        }
    }
    return nodetool_post(n, "enablefullquerylog", args);
}

int command_disablefullquerylog(struct nodetool *n)
{
    return tell_lost(n, nodetool_ask(n, NODETOOL_POST, "disablefullquerylog", NULL));
}

int command_resetfullquerylog(struct nodetool *n)
{
    return nodetool_post(n, "resetfullquerylog", NULL);
}

int command_getfullquerylog(struct nodetool *n)
{
    static const char *const rows[] = {
        "enabled", "log_dir",      "archive_command",  "roll_cycle",
        "block",   "max_log_size", "max_queue_weight", "max_archive_retries"};
    json_t *a = nodetool_ask(n, NODETOOL_GET, "getfullquerylog", NULL);
    struct table t = table_new(n->arena, 2);
    if (a == NULL)
        return n->status;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        const json_t *v = json_object_get(a, rows[i]);
        table_cell(&t, "%s", rows[i]);
        if (json_is_integer(v))
            table_cell(&t, "%lld", (long long)json_integer_value(v));
        else if (json_is_boolean(v))
            table_cell(&t, "%s", json_is_true(v) ? "true" : "false");
        else
            table_cell(&t, "%s", json_text(a, rows[i]));
    }
    table_print(&t, " ", n->out);
    return tell_lost(n, a);
}
