/* The commands that rebuild indexes and materialized views, and show how far that is. */
#include "tools/nodetool/commands.h"

enum { POLL_MS = 500 };

/* Waits until a view's new directory has replaced the old one. Returns the exit status. */
static int await_directory(struct nodetool *n, const char *view)
{
    for (const char *told = "";; nodetool_pause(n, POLL_MS)) {
        json_t *a =
            nodetool_ask(n, NODETOOL_GET, "viewbuildstatus",
                         json_pack("{s:s,s:s}", "keyspace", nodetool_word(n, 0), "view", view));
        const json_t *directory = json_object_get(a, "directory");
        const char *work = json_string_value(json_object_get(directory, "work"));
        bool is_over = work == NULL || json_is_true(json_object_get(directory, "waits_for_nodes"));
        if (work && is_over)
            n->status = nodetool_error(
                n, "%s: %s. The cluster goes on by itself when they are back", view, work);
        else if (work && strcmp(work, told) != 0)
            nodetool_note(n, told = arena_cstr(n->arena, bytes_str(work)));
        json_decref(a);
        if (is_over)
            return n->status;
    }
}

int command_rebuild_index(struct nodetool *n)
{
    json_t *indexes = json_array();
    for (uint32_t i = 2; i < n->options->words_count; i++)
        json_array_append_new(indexes, json_string(nodetool_word(n, i)));
    int status = nodetool_post(n, "rebuild_index",
                               json_pack("{s:s,s:s,s:o}", "keyspace", nodetool_word(n, 0), "table",
                                         nodetool_word(n, 1), "indexes", indexes));
    for (uint32_t i = 2; status == 0 && i < n->options->words_count; i++)
        status = await_directory(n, nodetool_word(n, i));
    return status;
}

/* GET viewbuildstatus {"keyspace", "view"} → {"nodes": [{"address", "status"}], "directory"} */
int command_viewbuildstatus(struct nodetool *n)
{
    const char *keyspace = nodetool_word(n, 0), *view = nodetool_word(n, 1),
               *dot = strchr(keyspace, '.');
    if (view == NULL && dot == NULL)
        return nodetool_refuse(n, "viewbuildstatus requires keyspace and view name arguments");
    if (view == NULL) {
        view = dot + 1;
        keyspace = arena_cstr(n->arena, bytes_of(keyspace, (size_t)(dot - keyspace)));
    }
    json_t *a = nodetool_ask(n, NODETOOL_GET, "viewbuildstatus",
                             json_pack("{s:s,s:s}", "keyspace", keyspace, "view", view)),
           *node;
    if (a == NULL)
        return n->status;
    struct table t = table_new(n->arena, 2);
    const json_t *directory = json_object_get(a, "directory");
    const char *work = json_string_value(json_object_get(directory, "work"));
    bool built = !json_is_true(json_object_get(directory, "missing"));
    size_t i;
    table_row(&t, "Host", "Info", NULL);
    json_array_foreach(json_object_get(a, "nodes"), i, node)
    {
        const char *status = json_text(node, "status");
        built &= strcmp(status, "SUCCESS") == 0;
        table_cell(&t, "/%s", print_address(n, json_text(node, "address")));
        table_cell(&t, "%s", status);
    }
    buf_printf(n->out, "%s.%s has %s\n", keyspace, view,
               built ? "finished building" : "not finished building; node status is below.\n");
    if (!built)
        table_print(&t, " ", n->out);
    if (directory)
        buf_printf(n->out, "Directory: %s%s%s\n",
                   json_is_true(json_object_get(directory, "in_use")) ? "in use" : "not in use",
                   work ? "; " : "", work ? work : "");
    json_decref(a);
    return built ? 0 : 1;
}
