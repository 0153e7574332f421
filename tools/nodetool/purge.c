/* The commands that purge tombstones, and their report of what was purged and what was kept. */
#include "tools/nodetool/commands.h"

#include <stdlib.h>

/* The time, if the node gives one, follows the text. */
static const struct {
    const char *name, *text;
} reasons[] = {
    {"disabled", "the table's tombstone_gc is disabled"},
    {"grace", "within gc_grace_seconds; all can be purged after "},
    {"grace_and_repair",
     "within gc_grace_seconds; all can be purged once they are repaired after "},
    {"repair", "a replica may still lack them, but reads no longer count them; all can be purged "
               "with nodetool forcecompact, or once they are repaired after "},
    {"ttl", "older values may not have expired yet; all can be purged after "},
    {"membership",
     "until replicas have stopped changing, and this node has compared its clock with the others"},
    {"transactions",
     "a lightweight transaction could write the rows again; all can be purged after "},
    {"paxos_floor", "a lightweight transaction could write the rows again; all can be purged once "
                    "a repair has raised the Paxos floor to "},
    {"repair_running", "until the repair that compares them has ended"},
    {"runs", "the table's sorted runs may hold the deleted rows; merge them with nodetool "
             "garbagecollect, and run this command again"},
    {"recent", "too recent for this run of the command; run it again"},
};

static void put_kept(struct nodetool *n, const char *reason, const json_t *kept)
{
    for (size_t i = 0; i < sizeof reasons / sizeof *reasons; i++)
        if (strcmp(reasons[i].name, reason) == 0)
            reason = reasons[i].text;
    buf_printf(n->out, "  kept %lld: %s", (long long)json_int(kept, "count"), reason);
    if (json_int(kept, "until_s"))
        print_utc(n->out, json_int(kept, "until_s"));
    buf_u8(n->out, '\n');
}

/* answer: NULL, or with "tombstones" as route_garbagecollect() describes them. */
static void put_report(struct nodetool *n, const json_t *answer)
{
    json_t *tables = json_object_get(answer, "tombstones"), *t, *kept;
    const char *reason;
    size_t i;
    json_array_foreach(tables, i, t)
    {
        long long purged = json_int(t, "purged");
        buf_printf(n->out, "%s: purged %lld tombstone%s\n", json_text(t, "name"), purged,
                   purged == 1 ? "" : "s");
        json_object_foreach(json_object_get(t, "kept"), reason, kept) put_kept(n, reason, kept);
    }
}

/* POST compact {"keyspace", "tables"} → {"bytes_before", "bytes_after": of all files,
 * "tombstones"} */
int command_compact(struct nodetool *n)
{
    static const char whole[] = "a data file is always rewritten as a whole";
    if (nodetool_without(n, "-st", whole) || nodetool_without(n, "-et", whole) ||
        nodetool_without(n, "--partition", whole) || nodetool_without(n, "-s", whole) ||
        nodetool_without(n, "--user-defined", "there are no SSTables"))
        return n->status;
    n->meanwhile = nodetool_tell_progress;
    json_t *a = nodetool_ask(n, NODETOOL_POST, "compact", nodetool_tables(n));
    if (a == NULL)
        return n->status;
    double before = json_number(a, "bytes_before"), after = json_number(a, "bytes_after");
    buf_put_str(n->out, "Rewrote ");
    print_size(n->out, before);
    buf_put_str(n->out, " as ");
    print_size(n->out, after);
    buf_put_str(n->out, ": ");
    print_size(n->out, before > after ? before - after : 0);
    buf_put_str(n->out, " freed\n");
    put_report(n, a);
    json_decref(a);
    return n->status;
}

int command_garbagecollect(struct nodetool *n)
{
    const char *granularity = nodetool_option(n->options, "-g");
    if (granularity && strcmp(granularity, "ROW") != 0 && strcmp(granularity, "CELL") != 0)
        return nodetool_refuse(n, "granularity: ROW or CELL, not %s", granularity);
    if (nodetool_refuse_jobs(n))
        return n->status;
    n->meanwhile = nodetool_tell_progress;
    json_t *a = nodetool_ask(n, NODETOOL_POST, "garbagecollect", nodetool_tables(n));
    put_report(n, a);
    json_decref(a);
    return n->status;
}

/* --- forcecompact: server/parts/forced_purges.h has the steps --------------------------------- */

static json_t *ask_force(struct nodetool *n, json_t *tokens, bool is_check)
{
    return nodetool_ask(n, NODETOOL_POST, "forcecompact",
                        json_pack("{s:s,s:s,s:O,s:b}", "keyspace", nodetool_word(n, 0), "table",
                                  nodetool_word(n, 1), "tokens", tokens, "check", is_check));
}

static json_t *tokens_of_keys(struct nodetool *n)
{
    json_t *tokens = json_array();
    for (uint32_t i = 2; n->status == EXIT_FINE && nodetool_word(n, i); i++) {
        json_t *a =
            nodetool_ask(n, NODETOOL_GET, "getendpoints",
                         json_pack("{s:s,s:s,s:s}", "keyspace", nodetool_word(n, 0), "table",
                                   nodetool_word(n, 1), "key", nodetool_word(n, i)));
        json_array_append_new(tokens, json_integer(strtoll(json_text(a, "token"), NULL, 10)));
        json_decref(a);
    }
    return tokens;
}

static void wait_for_writes(struct nodetool *n, int64_t seconds)
{
    for (; seconds > 0; seconds -= 10) {
        buf_printf(n->out, "Waiting %lld s for writes that may still be on their way\n",
                   (long long)seconds);
        nodetool_pause(n, 1000 * (int)(seconds < 10 ? seconds : 10));
    }
}

static void repair_tokens(struct nodetool *n, const json_t *tokens)
{
    struct buf ranges = buf_in(n->arena);
    size_t i;
    json_t *v;
    json_array_foreach(tokens, i, v) buf_printf(&ranges, "%s%lld:%lld", i ? "," : "",
                                                json_integer_value(v) - 1, json_integer_value(v));
    nodetool_repair(n, json_pack("{s:s,s:[s],s:{s:s%,s:s}}", "keyspace", nodetool_word(n, 0),
                                 "tables", nodetool_word(n, 1), "options", "ranges", ranges.p,
                                 ranges.n, "repairPaxos", "false"));
}

/* The replica that the command waits for. */
struct awaited {
    const char *name, *host_id; /* host_id is NULL for this node */
    int64_t purged_before;
};

static json_t *ask_status(struct nodetool *n, const struct awaited *x)
{
    json_t *out = NULL, *args = json_pack("{s:s,s:s,s:s*}", "keyspace", nodetool_word(n, 0),
                                          "table", nodetool_word(n, 1), "run_on", x->host_id);
    err_t err = n->ask(n, NODETOOL_GET, "forcecompact_status", args, &out,
                       &(struct fail){.arena = n->arena});
    return err == OK ? out : NULL;
}

static void tell_purging(struct nodetool *n)
{
    const struct awaited *x = n->meanwhile_state;
    json_t *a = ask_status(n, x);
    struct bytes line =
        json_object_get(a, "purged") == NULL ? arena_printf(n->arena, "%s: still purging", x->name)
        : json_int(a, "waiting_for_paxos")
            ? arena_printf(n->arena, "%s: waiting for a Paxos repair", x->name)
            : arena_printf(n->arena, "%s: %lld tombstones purged, partitions left: %lld", x->name,
                           (long long)(json_int(a, "purged") - x->purged_before),
                           (long long)json_int(a, "partitions_left"));
    nodetool_note(n, arena_cstr(n->arena, line));
    nodetool_pause(n, 0);
    json_decref(a);
}

static void await_replica(struct nodetool *n, const char *name, const char *host_id)
{
    struct awaited *x = n->meanwhile_state = arena_new(n->arena, struct awaited);
    *x = (struct awaited){name, host_id, 0};
    json_t *status = ask_status(n, x);
    x->purged_before = json_int(status, "purged");
    json_decref(status);
    n->meanwhile = tell_purging;
    nodetool_pause(n, 0);
}

/* Tombstones that clients have written since the command began are no failure. */
static bool falls_short(const json_t *kept)
{
    return json_object_size(kept) > (json_object_get(kept, "recent") != NULL);
}

/* Returns true if the replica has kept tombstones that were to go. */
static bool finish_on(struct nodetool *n, json_t *tokens, const json_t *replica)
{
    const char *address = json_text(replica, "address"), *host_id = json_text(replica, "host_id"),
               *reason;
    await_replica(n, address, host_id);
    json_t *a =
        nodetool_ask(n, NODETOOL_POST, "forcecompact_finish",
                     json_pack("{s:s,s:s,s:O,s:s}", "keyspace", nodetool_word(n, 0), "table",
                               nodetool_word(n, 1), "tokens", tokens, "run_on", host_id));
    json_t *kept = json_object_get(a, "kept"), *part;
    bool is_short = falls_short(kept);
    if (a)
        buf_printf(n->out, "%s has finished\n", address);
    json_object_foreach(kept, reason, part) put_kept(n, reason, part);
    json_decref(a);
    return is_short;
}

/* All replicas purge at the same time. The command waits for one after another. */
static void purge_tokens(struct nodetool *n, json_t *tokens, const json_t *others)
{
    buf_put_str(n->out,
                "Purging on all replicas. The figures at the end are those of this node.\n");
    await_replica(n, "this node", NULL);
    json_t *a = ask_force(n, tokens, false);
    const json_t *kept =
        json_object_get(json_array_get(json_object_get(a, "tombstones"), 0), "kept");
    bool is_short = falls_short(kept);
    for (size_t i = 0; n->status == EXIT_FINE && i < json_array_size(others); i++)
        is_short |= finish_on(n, tokens, json_array_get(others, i));
    put_report(n, a);
    if (a && kept == NULL)
        buf_put_str(n->out, "These partitions have no tombstones\n");
    if (is_short)
        nodetool_error(n, "some tombstones cannot be purged yet");
    json_decref(a);
}

int command_forcecompact(struct nodetool *n)
{
    json_t *tokens = tokens_of_keys(n);
    json_t *plan = n->status == EXIT_FINE ? ask_force(n, tokens, true) : NULL;
    wait_for_writes(n, json_int(plan, "wait_s"));
    if (json_flag(plan, "needs_repair"))
        repair_tokens(n, tokens);
    if (n->status == EXIT_FINE)
        purge_tokens(n, tokens, json_object_get(plan, "other_replicas"));
    json_decref(plan);
    json_decref(tokens);
    return n->status;
}
