/* Nodes that leave the cluster, move in it, are removed from it, or do not get in after all. The
 * cluster does it by itself: each command asks for it, and waits until it is done, as Cassandra's
 * do. */
#include "tools/nodetool/commands.h"

#include <stdlib.h>

enum { POLL_MS = 100, UNDECIDED_MS = 2000 };

/* Asks for a change; what the node refuses is told behind `prefix`, as an error of Cassandra's
 * server if there is none. NULL after a refusal. */
static json_t *ask_for(struct nodetool *n, const char *command, json_t *args, const char *prefix)
{
    struct fail fail = {.arena = n->arena};
    json_t *out = NULL;
    err_t err = n->ask(n, NODETOOL_POST, command, args, &out, &fail);
    if (err == OK)
        return out;
    if (prefix)
        nodetool_refuse(n, "%s%.*s", prefix, BYTES_FMT(fail.message));
    else
        nodetool_error(n, "%.*s", BYTES_FMT(fail.message));
    return NULL;
}

/* GET moves, again and again until the request that got this answer is over. NULL after an error,
 * or if the node has stopped as the answer said it would. */
static json_t *outcome(struct nodetool *n, const json_t *answer)
{
    int64_t asked = json_int(answer, "asked");
    bool stops = json_flag(answer, "stops");
    for (int64_t waited_ms = 0;; waited_ms += POLL_MS) {
        json_t *moves =
            stops ? nodetool_ask_quietly(n, "moves") : nodetool_ask(n, NODETOOL_GET, "moves", NULL);
        if (moves == NULL && stops)
            nodetool_note(n,
                          "the node has stopped: it needs an empty data directory to join again");
        if (moves == NULL || json_int(moves, "asked") != asked) {
            if (moves && !json_flag(moves, "done")) {
                nodetool_error(n, "%s", json_text(moves, "outcome"));
                json_decref(moves);
                return NULL;
            }
            return moves;
        }
        json_decref(moves);
        if (waited_ms == UNDECIDED_MS)
            nodetool_note(
                n, "waits for the metadata voters to commit the change: see nodetool metadata");
        if (n->flush)
            n->flush(n);
        if (n->pause)
            n->pause(n, POLL_MS);
    }
}

static const json_t *change_of(const json_t *moves, const char *host_id)
{
    size_t i;
    json_t *x;
    json_array_foreach(json_object_get(moves, "changes"), i,
                       x) if (strcmp(json_text(x, "host_id"), host_id) == 0) return x;
    return NULL;
}

/* Asks for a change, and waits until it is decided; with `until_over` until it is done, too. */
static int change(struct nodetool *n, const char *command, json_t *args, const char *prefix,
                  bool until_over)
{
    json_t *asked = ask_for(n, command, args, prefix);
    if (asked == NULL)
        return n->status;
    const char *id = arena_cstr(n->arena, bytes_str(json_text(asked, "host_id")));
    json_t *moves = outcome(n, asked);
    json_decref(asked);
    struct nodetool_wait wait = {0};
    while (moves && until_over && !json_flag(moves, "left") && change_of(moves, id)) {
        json_decref(moves);
        nodetool_wait(n, &wait);
        moves = nodetool_ask(n, NODETOOL_GET, "moves", NULL);
    }
    json_decref(moves);
    return n->status;
}

/* GET moves until this node has left. */
static int wait_until_left(struct nodetool *n)
{
    for (struct nodetool_wait wait = {0};; nodetool_wait(n, &wait)) {
        json_t *moves = nodetool_ask(n, NODETOOL_GET, "moves", NULL);
        if (moves == NULL)
            return n->status;
        bool left = json_flag(moves, "left"), leaves = json_flag(moves, "leaves");
        json_decref(moves);
        if (left)
            return n->status;
        if (!leaves)
            return nodetool_error(n,
                                  "The decommission was aborted: this node stays in the cluster");
    }
}

/* POST decommission, then GET moves. One that is under way is waited for, too: whoever asks again
 * may delete the node's data when this ends well. */
int command_decommission(struct nodetool *n)
{
    json_t *moves = nodetool_ask(n, NODETOOL_GET, "moves", NULL);
    if (moves == NULL)
        return n->status;
    bool left = json_flag(moves, "left"), leaves = json_flag(moves, "leaves");
    json_decref(moves);
    if (left || leaves) {
        buf_put_str(n->out, left ? "Node was already decommissioned.\n"
                                 : "This node is still decommissioning.\n");
        if (n->flush)
            n->flush(n);
        return wait_until_left(n);
    }
    json_t *args = json_pack("{s:b}", "force", (int)nodetool_has(n, "--force"));
    if (change(n, "decommission", args, "Unsupported operation: ", true) != EXIT_FINE)
        return n->status;
    return wait_until_left(n);
}

/* --- move ------------------------------------------------------------------------------------- */

/* GET info. A move that is no longer queued was either completed or aborted. */
static int check_moved(struct nodetool *n, const char *target)
{
    json_t *info = nodetool_ask(n, NODETOOL_GET, "info", NULL);
    const char *own = json_string_value(json_array_get(json_object_get(info, "tokens"), 0));
    if (info && (own == NULL || strtoll(own, NULL, 10) != strtoll(target, NULL, 10)))
        nodetool_error(n, "The move was aborted: this node keeps its token");
    json_decref(info);
    return n->status;
}

/* GET moves until this node's move is over. The cluster resumes a move by itself. */
static int await_move(struct nodetool *n, const char *target)
{
    for (struct nodetool_wait wait = {0};; nodetool_wait(n, &wait)) {
        json_t *moves = nodetool_ask(n, NODETOOL_GET, "moves", NULL);
        if (moves == NULL)
            return n->status;
        bool is_moving = *json_text(moves, "moves_to");
        if (is_moving && target == NULL)
            target = arena_cstr(n->arena, bytes_str(json_text(moves, "moves_to")));
        json_decref(moves);
        if (!is_moving)
            return target ? check_moved(n, target)
                          : nodetool_refuse(
                                n, "This node is not moving: nodetool info shows its token");
    }
}

int command_move(struct nodetool *n)
{
    const char *target = nodetool_word(n, 0);
    if ((target != NULL) == nodetool_has(n, "--resume"))
        return nodetool_refuse(n, "move requires either <new token> or --resume");
    if (target && change(n, "move", json_pack("{s:s}", "token", target), NULL, false) != EXIT_FINE)
        return n->status;
    return await_move(n, target);
}

/* --- removenode ------------------------------------------------------------------------------- */

static int show_removal(struct nodetool *n)
{
    json_t *moves = nodetool_ask(n, NODETOOL_GET, "moves", NULL), *x;
    size_t i;
    if (moves == NULL)
        return n->status;
    buf_put_str(n->out, "RemovalStatus: ");
    json_array_foreach(json_object_get(moves, "changes"), i, x)
    {
        if (strcmp(json_text(x, "kind"), "REMOVE") != 0)
            continue;
        size_t k;
        json_t *address;
        buf_printf(n->out, "Removing token (%s). Waiting for replication confirmation from [",
                   json_text(x, "token"));
        json_array_foreach(json_object_get(moves, "waits_for"), k, address)
            buf_printf(n->out, "%s/%s", k ? "," : "", print_address(n, json_string_value(address)));
        buf_put_str(n->out, "].\n");
        json_decref(moves);
        return EXIT_FINE;
    }
    buf_put_str(n->out, "No token removals in process.\n");
    json_decref(moves);
    return EXIT_FINE;
}

/* One removal after another, until there is none left that waits. */
static int force_removals(struct nodetool *n)
{
    for (bool more = true; more && n->status == EXIT_FINE;) {
        json_t *asked = ask_for(n, "removenode_force", NULL, NULL);
        more = asked && json_is_integer(json_object_get(asked, "asked"));
        json_decref(more ? outcome(n, asked) : NULL);
        json_decref(asked);
    }
    return n->status;
}

int command_removenode(struct nodetool *n)
{
    const char *word = nodetool_word(n, 0);
    bool force = strcmp(word, "force") == 0;
    if (!force && strcmp(word, "status") != 0)
        return change(n, "removenode", json_pack("{s:s}", "host_id", word), NULL, true);
    int status = show_removal(n);
    return force && status == EXIT_FINE ? force_removals(n) : status;
}

int command_assassinate(struct nodetool *n)
{
    return change(n, "assassinate", json_pack("{s:s}", "address", nodetool_word(n, 0)), NULL,
                  false);
}

/* --- removedatacenter ------------------------------------------------------------------------- */

/* Does this side's part of a step that the node has answered with. Returns the exit status. */
static int follow_step(struct nodetool *n, const json_t *answer, struct nodetool_wait *wait)
{
    const char *step = json_text(answer, "step");
    if (strcmp(step, "recover") == 0) {
        int status = nodetool_recover(n, false);
        nodetool_wait(n, wait);
        return status;
    }
    if (strcmp(step, "ask") == 0) {
        buf_printf(n->out, "%s\n", json_text(answer, "text"));
        json_decref(outcome(n, answer));
    } else {
        nodetool_wait(n, wait);
    }
    return n->status;
}

/* POST removedatacenter until it is done: see server/admin/commands/route_datacenter.c. */
int command_removedatacenter(struct nodetool *n)
{
    const char *dc = nodetool_word(n, 0);
    struct nodetool_wait wait = {0};
    for (bool is_first = true;; is_first = false) {
        json_t *args = json_pack("{s:s,s:b}", "dc", dc, "force", (int)nodetool_has(n, "--force"));
        json_t *answer = nodetool_ask(n, NODETOOL_POST, "removedatacenter", args);
        if (answer == NULL)
            return n->status;
        bool is_done = strcmp(json_text(answer, "step"), "done") == 0;
        int status = is_done ? EXIT_FINE : follow_step(n, answer, &wait);
        json_decref(answer);
        if (is_done && is_first)
            return nodetool_refuse(n, "the cluster has no datacenter %s", dc);
        if (is_done)
            buf_printf(n->out, "Datacenter %s is removed\n", dc);
        if (is_done || status != EXIT_FINE)
            return status;
    }
}

/* --- Data that is on its way ------------------------------------------------------------------ */

/* True if ALTER KEYSPACE moves the data of that keyspace; of any, with NULL. */
static bool is_placing(const json_t *moves, const char *keyspace)
{
    size_t i;
    json_t *name;
    json_array_foreach(json_object_get(moves, "placing"), i, name)
    {
        if (keyspace == NULL ||
            (json_is_string(name) && strcmp(json_string_value(name), keyspace) == 0))
            return true;
    }
    return false;
}

static void wait_for_data(struct nodetool *n, struct nodetool_wait *wait)
{
    if (wait->waited_ms == 0)
        print_event(n, n->now_ms ? n->now_ms(n) : 0,
                    "Waiting until the data has been streamed to its new replicas: see "
                    "nodetool netstats and nodetool health");
    nodetool_wait(n, wait);
}

int nodetool_await_replicas(struct nodetool *n, const char *keyspace, bool accepts_old)
{
    for (struct nodetool_wait wait = {0};; wait_for_data(n, &wait)) {
        json_t *moves = nodetool_ask(n, NODETOOL_GET, "moves", NULL);
        bool waits = is_placing(moves, keyspace) && !json_flag(moves, "left");
        const char *obstacle = json_text(moves, "placing_obstacle");
        if (waits && *obstacle) {
            const char *text = arena_cstr(
                n->arena,
                arena_printf(
                    n->arena,
                    "the replication that ALTER KEYSPACE asked for is not in effect yet: %s",
                    obstacle));
            if (accepts_old)
                nodetool_note(n, text);
            else
                nodetool_refuse(n, "%s", text);
            waits = false;
        }
        json_decref(moves);
        if (!waits)
            return n->status;
    }
}

/* Waits for all that this node is to get, whoever is down. */
static int await_own_ranges(struct nodetool *n, const char *keyspace)
{
    for (struct nodetool_wait wait = {0};; wait_for_data(n, &wait)) {
        json_t *moves = nodetool_ask(n, NODETOOL_GET, "moves", NULL);
        bool left = json_flag(moves, "left");
        bool waits = is_placing(moves, keyspace) || json_flag(moves, "lacks_ranges") ||
                     *json_text(moves, "moves_to");
        json_decref(moves);
        if (left)
            return nodetool_refuse(n, "this node was decommissioned and owns no ranges");
        if (!waits)
            return n->status;
    }
}

/* GET ring. False after a refusal. */
static bool check_names(struct nodetool *n, const char *dc, const char *keyspace)
{
    json_t *a = nodetool_ask(n, NODETOOL_GET, "ring",
                             keyspace ? json_pack("{s:s}", "keyspace", keyspace) : NULL),
           *node;
    bool is_known = dc == NULL;
    size_t i;
    json_array_foreach(json_object_get(a, "nodes"), i, node) is_known |=
        dc && strcmp(json_text(node, "dc"), dc) == 0;
    if (a && !is_known)
        nodetool_refuse(n, "Provided datacenter '%s' is not a valid datacenter", dc);
    json_decref(a);
    return n->status == EXIT_FINE;
}

/* The last step of adding a datacenter. Nodes copy by themselves, so it only tells when they
 * have. */
int command_rebuild(struct nodetool *n)
{
    const char *keyspace = nodetool_option(n->options, "-ks");
    if (!check_names(n, nodetool_word(n, 0), keyspace))
        return n->status;
    if (await_own_ranges(n, keyspace) == EXIT_FINE)
        nodetool_note(n, "this node already has all its ranges, which it streams automatically "
                         "from replicas that it chooses; repair -full compares them");
    return n->status;
}

/* --- Back again ------------------------------------------------------------------------------- */

static int abort_change(struct nodetool *n, const char *command)
{
    const char *node = nodetool_option(n->options, "--node"),
               *ip = nodetool_option(n->options, "--ip");
    if (node && ip)
        return nodetool_refuse(n, "--node and --ip cannot be used together");
    json_t *args = node || ip ? json_pack("{s:s}", "node", node ? node : ip) : NULL;
    return change(n, command, args, NULL, false);
}

int command_abortbootstrap(struct nodetool *n)
{
    return abort_change(n, "abortbootstrap");
}

int command_abortmove(struct nodetool *n)
{
    return abort_change(n, "abortmove");
}

int command_abortdecommission(struct nodetool *n)
{
    return abort_change(n, "abortdecommission");
}
