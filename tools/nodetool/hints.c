/* Hints that wait on the node. */
#include "tools/nodetool/commands.h"

/* A table of pending hints: times as Cassandra shows them, "2026-11-23 14:42:03,356", are told by
 * the node. */
static void put_hints(struct nodetool *n, const json_t *list, bool partial)
{
    struct table t = table_new(n->arena, 8);
    bool more = false;
    size_t i;
    json_t *v;
    table_row(&t, "Host ID", "Address", "Rack", "DC", "Status", "Total hints", "Newest", "Oldest",
              NULL);
    json_array_foreach((json_t *)list, i, v)
    {
        table_cell(&t, "%s", json_text(v, "host_id"));
        table_cell(&t, "%s", print_address(n, json_text(v, "address")));
        table_cell(&t, "%s", json_text(v, "rack"));
        table_cell(&t, "%s", json_text(v, "dc"));
        table_cell(&t, "%s", json_text(v, "status"));
        table_cell(&t, "%lld%s", (long long)json_int(v, "hints"),
                   json_is_true(json_object_get(v, "more")) ? "+" : "");
        more |= json_is_true(json_object_get(v, "more"));
        table_cell(&t, "%s", json_text(v, "newest"));
        table_cell(&t, "%s", json_text(v, "oldest"));
    }
    table_print(&t, " ", n->out);
    buf_u8(n->out, '\n');
    if (more)
        buf_put_str(n->out, "+: there are more hints than were counted\n");
    if (partial)
        buf_put_str(n->out, "There may be hints for other nodes, too\n");
}

/* GET listpendinghints: {"hints": [{"host_id", "address": "ip:port", "rack", "dc", "status": "UP" |
 * "DOWN" | "UNKNOWN", "hints", "more": bool, "newest", "oldest": text}], "partial": bool} */
int command_listpendinghints(struct nodetool *n)
{
    json_t *a = nodetool_ask(n, NODETOOL_GET, "listpendinghints", NULL);
    if (a == NULL)
        return n->status;
    const json_t *list = json_object_get(a, "hints");
    if (json_array_size(list))
        put_hints(n, list, json_is_true(json_object_get(a, "partial")));
    else
        buf_put_str(n->out, "This node does not have any pending hints\n");
    json_decref(a);
    return EXIT_FINE;
}

int command_truncatehints(struct nodetool *n)
{
    json_t *endpoints = json_array();
    for (uint32_t i = 0; i < n->options->words_count; i++)
        json_array_append_new(endpoints, json_string(nodetool_word(n, i)));
    return nodetool_post(n, "truncatehints", json_pack("{s:o}", "endpoints", endpoints));
}
