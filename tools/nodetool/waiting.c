/* A command that waits for members or replicas to change says what it waits for. It does so on
 * stderr, as scripts read Cassandra's output from stdout, and again whenever the reason changes.
 * A command that waits for long work on the files shows its progress there, too. */
#include "tools/nodetool/commands.h"

enum { POLL_MS = 100, TELL_MS = 2000 };

/* GET netstats: "waits". These need an operator, or a node that comes back. */
static void put_obstacles(const json_t *netstats, struct buf *out)
{
    size_t i;
    json_t *w;
    json_array_foreach(json_object_get(netstats, "waits"), i, w)
    {
        const char *text = json_text(w, "text");
        if (out->n == 0 || memmem(out->p, out->n, text, strlen(text)) == NULL)
            buf_printf(out, "%s%s. %s", out->n ? "; " : "", text, json_text(w, "action"));
    }
}

/* GET moves: the step that is under way. */
static void put_step(struct nodetool *n, const json_t *moves, struct buf *out)
{
    json_t *nodes = json_object_get(moves, "waits_for"), *address;
    size_t i;
    if (json_array_size(json_object_get(moves, "changes")) == 0) {
        buf_put_str(out, "waits for this node to catch up: see nodetool health");
        return;
    }
    if (json_array_size(nodes) == 0) {
        buf_put_str(out,
                    "waits for the metadata voters to commit the next step: see nodetool metadata");
        return;
    }
    buf_put_str(out, "waits for ");
    json_array_foreach(nodes, i, address) buf_printf(
        out, "%s%s", i ? ", " : "",
        json_is_string(address) ? print_address(n, json_string_value(address)) : "a new node");
    buf_printf(out, " to %s: nodetool netstats there shows the progress",
               strcmp(json_text(moves, "step"), "COPY") == 0 ? "copy ranges"
                                                             : "synchronize old and new replicas");
}

/* A node that cannot answer is no error here: the command's own next request shows it. */
json_t *nodetool_ask_quietly(struct nodetool *n, const char *command)
{
    json_t *out = NULL;
    struct fail fail = {.arena = n->arena};
    return n->ask(n, NODETOOL_GET, command, NULL, &out, &fail) == OK ? out : NULL;
}

static void tell(struct nodetool *n, struct nodetool_wait *w)
{
    struct buf why = {0};
    json_t *netstats = nodetool_ask_quietly(n, "netstats");
    put_obstacles(netstats, &why);
    json_decref(netstats);
    json_t *moves = why.n ? NULL : nodetool_ask_quietly(n, "moves");
    if (moves)
        put_step(n, moves, &why);
    json_decref(moves);
    if (why.n == 0)
        buf_put_str(&why, "waits for this node to join the cluster: its server log shows why");
    if (!bytes_equal(buf_bytes(&why), w->told)) {
        w->told = arena_dup(n->arena, buf_bytes(&why));
        nodetool_note(n, arena_cstr(n->arena, w->told));
    }
    buf_free(&why);
}

void nodetool_wait(struct nodetool *n, struct nodetool_wait *w)
{
    w->waited_ms += POLL_MS;
    if (w->waited_ms % TELL_MS == 0)
        tell(n, w);
    if (n->flush)
        n->flush(n);
    if (n->pause)
        n->pause(n, POLL_MS);
}

/* GET compactionstats: "active". */
void nodetool_tell_progress(struct nodetool *n)
{
    json_t *stats = nodetool_ask_quietly(n, "compactionstats"),
           *active = json_object_get(stats, "active");
    json_t *task;
    struct buf line = {0};
    size_t i;
    json_array_foreach(active, i, task)
    {
        const char *table = json_text(task, "table");
        double total = json_number(task, "total");
        buf_printf(&line, "%sshard %lld: %s%s%s", i ? "; " : "", (long long)json_int(task, "shard"),
                   json_text(task, "kind"), *table ? " of " : "", table);
        if (total > 0)
            buf_printf(&line, ", %.0f%%", 100 * json_number(task, "completed") / total);
    }
    if (stats && line.n == 0)
        buf_put_str(&line, "waits for a flush or another job: see nodetool compactionstats");
    if (line.n)
        nodetool_note(n, arena_cstr(n->arena, buf_bytes(&line)));
    if (n->flush)
        n->flush(n);
    buf_free(&line);
    json_decref(stats);
}
