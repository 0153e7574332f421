/* Cassandra's SSTables: import, refresh. The node reads the files, about two seconds' worth for
 * each request (server/backup/commands/route_import.c). */
#include "tools/nodetool/commands.h"

enum { PROGRESS_MS = 10 * 1000 };

struct import {
    struct nodetool *n;
    bool verifies, checks, removes, has_one_file;
    bool is_first; /* the node has found that nothing was ever written to the table */
    int64_t began_ms, said_ms;
    const char *purged, *outlasted; /* NULL, or the first such message of the node */
    long long rows, files, failed;
};

static json_t *of_table(const struct nodetool *n)
{
    json_t *args =
        json_pack("{s:s,s:s}", "keyspace", nodetool_word(n, 0), "table", nodetool_word(n, 1));
    nodetool_add_allowed_risks(n, args);
    return args;
}

static void say_progress(struct import *x, const char *path, bool checks, const json_t *answer)
{
    struct nodetool *n = x->n;
    int64_t now_ms = n->now_ms ? n->now_ms(n) : 0;
    if (now_ms - x->said_ms < PROGRESS_MS)
        return;
    x->said_ms = now_ms;
    buf_printf(n->out, "%s: %.0f %% %s\n", path,
               100 * json_number(answer, "position") / json_number(answer, "length"),
               checks ? "checked" : "imported");
    if (n->flush)
        n->flush(n);
}

static void keep_first(struct nodetool *n, const char *text, const char **kept)
{
    if (*text && *kept == NULL)
        *kept = arena_cstr(n->arena, bytes_str(text));
}

/* POST import: {"position", "length", "rows", "problem", "warning", "purged", "outlasted"}. Goes
 * through a file once; false if it has a problem, which is named, or the node has refused. */
static bool go_through(struct import *x, const char *path, bool checks, long long *rows)
{
    struct nodetool *n = x->n;
    bool is_done = false, has_warned = checks;
    *rows = 0;
    for (json_int_t position = 0; !is_done;) {
        json_t *args = of_table(n);
        json_object_update_new(args, json_pack("{s:s,s:I,s:b,s:b,s:b,s:b}", "file", path,
                                               "position", position, "verify",
                                               x->verifies && position == 0, "check", checks,
                                               "remove", x->removes, "only_file", x->has_one_file));
        if (x->is_first)
            json_object_set_new(args, "first", json_true());
        int64_t running_ms = n->now_ms ? n->now_ms(n) - x->began_ms : 0;
        json_object_set_new(args, "running_ms", json_integer(running_ms > 0 ? running_ms : 0));
        json_t *a = nodetool_ask(n, NODETOOL_POST, "import", args);
        if (a == NULL)
            return false;
        bool has_problem = *json_text(a, "problem"), warns = *json_text(a, "warning");
        position = json_int(a, "position");
        is_done = position >= json_int(a, "length");
        *rows += json_int(a, "rows");
        if (has_problem)
            buf_printf(n->err, "%s: %s\n", path, json_text(a, "problem"));
        else if (warns && !has_warned)
            buf_printf(n->out, "Warning: %s: %s\n", path, json_text(a, "warning"));
        has_warned |= warns;
        keep_first(n, json_text(a, "purged"), &x->purged);
        keep_first(n, json_text(a, "outlasted"), &x->outlasted);
        if (!has_problem && !is_done)
            say_progress(x, path, checks, a);
        json_decref(a);
        if (has_problem)
            return false;
    }
    return true;
}

static void import_file(struct import *x, const char *path)
{
    struct nodetool *n = x->n;
    long long rows;
    if ((x->checks && !go_through(x, path, true, &rows)) || !go_through(x, path, false, &rows)) {
        x->failed++;
        return;
    }
    x->files++;
    x->rows += rows;
    buf_printf(n->out, "%s: %lld rows\n", path, rows);
    if (n->flush)
        n->flush(n);
}

/* POST sstables: {"files", "notes", "place", "first"} */
static int import_all(struct import *x)
{
    struct nodetool *n = x->n;
    json_t *args = of_table(n), *directories = json_array();
    for (uint32_t i = 2; i < n->options->words_count; i++)
        json_array_append_new(directories, json_string(nodetool_word(n, i)));
    json_object_set_new(args, "directories", directories);
    json_object_set_new(args, "remove", json_boolean(x->removes));
    json_t *a = nodetool_ask(n, NODETOOL_POST, "sstables", args);
    if (a == NULL)
        return n->status;
    const json_t *files = json_object_get(a, "files"), *notes = json_object_get(a, "notes");
    for (size_t i = 0; i < json_array_size(notes); i++)
        if (json_is_string(json_array_get(notes, i)))
            buf_printf(n->out, "Warning: %s\n", json_string_value(json_array_get(notes, i)));
    x->is_first = json_flag(a, "first");
    x->has_one_file = json_array_size(files) == 1;
    x->began_ms = x->said_ms = n->now_ms ? n->now_ms(n) : 0;
    for (size_t i = 0; i < json_array_size(files) && n->status == EXIT_FINE; i++)
        if (json_is_string(json_array_get(files, i)))
            import_file(x, json_string_value(json_array_get(files, i)));
    if (json_array_size(files))
        buf_printf(n->out, "Imported %lld of %zu SSTables into %s.%s: %lld rows\n", x->files,
                   json_array_size(files), nodetool_word(n, 0), nodetool_word(n, 1), x->rows);
    else
        buf_printf(n->out, "No new SSTables were found for %s/%s%s%s\n", nodetool_word(n, 0),
                   nodetool_word(n, 1), *json_text(a, "place") ? " in " : "",
                   json_text(a, "place"));
    json_decref(a);
    if (x->purged && nodetool_has(n, "--allow-reappearing-rows"))
        buf_printf(n->out, "Warning: %s\n", x->purged);
    else if (x->purged)
        n->status = nodetool_error(n, "%s", x->purged);
    if (x->outlasted)
        n->status = nodetool_error(n, "%s", x->outlasted);
    return x->failed && n->status == EXIT_FINE ? (n->status = EXIT_REFUSED) : n->status;
}

/* The other options of Cassandra's ask for what is so anyway: see commands.def. */
int command_import(struct nodetool *n)
{
    bool is_quick = nodetool_has(n, "-q");
    if (nodetool_without(
            n, "-ri",
            "Cassandra's index files are not read: rows are indexed as they are imported"))
        return n->status;
    return import_all(&(struct import){.n = n,
                                       .verifies = !is_quick && !nodetool_has(n, "-v"),
                                       .checks = !is_quick && nodetool_has(n, "-e"),
                                       .removes = !nodetool_has(n, "-cd")});
}

int command_refresh(struct nodetool *n)
{
    return import_all(&(struct import){.n = n, .verifies = true, .removes = true});
}
