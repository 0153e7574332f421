/* The commands for CIDR groups. server/admin/commands/route_cidrs.c describes the node's
 * answers. */
#include "cql/base/utf8.h"
#include "tools/nodetool/commands.h"

/* Sends the first word under that name, and the others as "cidrs". */
static json_t *ask(struct nodetool *n, enum nodetool_method method, const char *command,
                   const char *name)
{
    const char *word;
    for (uint32_t i = 0; (word = nodetool_word(n, i)); i++)
        if (!utf8_is_well_formed(bytes_str(word))) {
            n->status = nodetool_refuse(n, "argument %u is not valid UTF-8", i + 1);
            return NULL;
        }
    json_t *cidrs = nodetool_word(n, 1) ? json_array() : NULL;
    for (uint32_t i = 1; (word = nodetool_word(n, i)); i++)
        json_array_append_new(cidrs, json_string(word));
    return nodetool_ask(n, method, command,
                        json_pack("{s:s*,s:o*}", name, nodetool_word(n, 0), "cidrs", cidrs));
}

static int change(struct nodetool *n, const char *command)
{
    json_t *answer = ask(n, NODETOOL_POST, command, "group");
    nodetool_put_warnings(n, answer);
    json_decref(answer);
    return n->status;
}

int command_updatecidrgroup(struct nodetool *n)
{
    return change(n, "updatecidrgroup");
}

int command_dropcidrgroup(struct nodetool *n)
{
    if (change(n, "dropcidrgroup") == EXIT_FINE)
        buf_printf(n->out, "Deleted CIDR group %s\n", nodetool_word(n, 0));
    return n->status;
}

/* Takes over the answer, which may be NULL. */
static int print_list(struct nodetool *n, json_t *answer)
{
    if (answer == NULL)
        return n->status;
    const json_t *cidrs = json_object_get(answer, "cidrs"),
                 *list = cidrs ? cidrs : json_object_get(answer, "groups");
    struct table t = table_new(n->arena, 1);
    table_row(&t, cidrs ? "CIDRs: " : "CIDR Groups: ", NULL);
    for (size_t i = 0; i < json_array_size(list); i++)
        table_cell(&t, "%s", json_words(json_array_get(list, i)));
    table_print(&t, " ", n->out);
    json_decref(answer);
    return EXIT_FINE;
}

int command_listcidrgroups(struct nodetool *n)
{
    return print_list(n, ask(n, NODETOOL_GET, "listcidrgroups", "group"));
}

int command_getcidrgroupsofip(struct nodetool *n)
{
    return print_list(n, ask(n, NODETOOL_GET, "getcidrgroupsofip", "ip"));
}

int command_cidrfilteringstats(struct nodetool *n)
{
    static const char *const columns[] = {"name", "p50th", "p95th", "p99th", "p999th", "max"};
    json_t *answer = nodetool_ask(n, NODETOOL_GET, "cidrfilteringstats", NULL), *value;
    if (answer == NULL)
        return n->status;
    struct table counts = table_new(n->arena, 2),
                 latencies = table_new(n->arena, sizeof columns / sizeof *columns);
    const char *name;
    table_row(&counts, "name", "value", NULL);
    json_object_foreach(json_object_get(answer, "counts"), name, value)
    {
        table_cell(&counts, "%s", name);
        table_cell(&counts, "%lld", (long long)json_integer_value(value));
    }
    for (uint32_t i = 0; i < latencies.columns; i++)
        table_cell(&latencies, "%s", columns[i]);
    json_object_foreach(json_object_get(answer, "latencies"), name, value)
    {
        table_cell(&latencies, "%s", name);
        for (uint32_t i = 1; i < latencies.columns; i++)
            table_cell(&latencies, "%.1f", json_number(value, columns[i]));
    }
    buf_put_str(n->out, "cidr_filtering_metrics_counts: \n");
    table_print(&counts, " ", n->out);
    buf_put_str(n->out, "\ncidr_filtering_metrics_latencies: \n");
    table_print(&latencies, " ", n->out);
    buf_put_str(n->out, "\n");
    json_decref(answer);
    return EXIT_FINE;
}
