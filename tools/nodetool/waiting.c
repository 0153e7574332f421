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

void nodetool_pause(struct nodetool *n, int ms)
{
    if (n->flush)
        n->flush(n);
    if (n->pause)
        n->pause(n, ms);
}

void nodetool_wait(struct nodetool *n, struct nodetool_wait *w)
{
    w->waited_ms += POLL_MS;
    if (w->waited_ms % TELL_MS == 0)
        tell(n, w);
    nodetool_pause(n, POLL_MS);
}

/* Removes the first task, and those of other shards that have the same kind and table. Describes
 * them as one, so that the line stays short on a node with many shards. */
static void take_similar_tasks(json_t *tasks, struct buf *line)
{
    json_t *first = json_incref(json_array_get(tasks, 0));
    const char *kind = json_text(first, "kind"), *table = json_text(first, "table");
    double completed = 0, total = 0;
    size_t count = 0;
    for (size_t i = json_array_size(tasks); i-- > 0;) {
        const json_t *task = json_array_get(tasks, i);
        if (strcmp(json_text(task, "kind"), kind) != 0 ||
            strcmp(json_text(task, "table"), table) != 0)
            continue;
        completed += json_number(task, "completed");
        total += json_number(task, "total");
        count++;
        json_array_remove(tasks, i);
    }
    if (count == 1)
        buf_printf(line, "shard %lld", (long long)json_int(first, "shard"));
    else
        buf_printf(line, "%zu shards", count);
    buf_printf(line, ": %s%s%s", kind, *table ? " of " : "", table);
    if (total > 0)
        buf_printf(line, ", %.0f%%", 100 * completed / total);
    json_decref(first);
}

/* GET compactionstats: "active". */
void nodetool_tell_progress(struct nodetool *n)
{
    json_t *stats = nodetool_ask_quietly(n, "compactionstats"),
           *active = json_object_get(stats, "active");
    struct buf line = {0};
    while (json_array_size(active)) {
        buf_put_str(&line, line.n ? "; " : "");
        take_similar_tasks(active, &line);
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
