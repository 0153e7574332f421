/* upgradesstables and recompress_sstables. A node packs rows as their tables ask by itself: these
 * commands follow that to the end. */
#include "tools/nodetool/commands.h"

enum { POLL_MS = 50, TELL_MS = 2000 };

static void put_progress(struct nodetool *n, const json_t *a)
{
    double bytes = json_number(a, "bytes"), left = json_number(a, "bytes_left");
    buf_put_str(n->out, "Packing: ");
    print_size(n->out, left < bytes ? left : bytes);
    buf_put_str(n->out, " of ");
    print_size(n->out, bytes);
    buf_put_str(n->out, " left\n");
}

/* POST upgradesstables {"keyspace", "tables", "anew"} → {"bytes", "bytes_left"} */
static int follow_packing(struct nodetool *n, bool anew)
{
    json_t *a = NULL;
    double before = -1;
    if (nodetool_refuse_jobs(n))
        return n->status;
    for (int64_t waited_ms = 0;; waited_ms += POLL_MS) {
        json_t *args = nodetool_tables(n);
        if (anew && waited_ms == 0)
            json_object_set_new(args, "anew", json_true());
        json_decref(a);
        if ((a = nodetool_ask(n, NODETOOL_POST, "upgradesstables", args)) == NULL)
            return n->status;
        if (before < 0)
            before = json_int(a, "bytes_left") ? json_number(a, "bytes") : 0;
        if (json_int(a, "bytes_left") == 0 || n->pause == NULL)
            break;
        if (waited_ms && waited_ms % TELL_MS == 0)
            put_progress(n, a);
        if (n->flush)
            n->flush(n);
        n->pause(n, POLL_MS);
    }
    if (before > 0) {
        buf_put_str(n->out, "Packed ");
        print_size(n->out, before);
        buf_put_str(n->out, " into ");
        print_size(n->out, json_number(a, "bytes"));
        buf_put_str(n->out, "\n");
    }
    json_decref(a);
    return n->status;
}

int command_upgradesstables(struct nodetool *n)
{
    return follow_packing(n, nodetool_has(n, "-a"));
}

int command_recompress_sstables(struct nodetool *n)
{
    return follow_packing(n, false);
}
