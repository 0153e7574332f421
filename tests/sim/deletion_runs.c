/* Histories in which a row and its tombstone are in different files of a replica when the horizon
 * passes. The commands that the causes use sweep first, so these histories repair, and then wait
 * for the background purge. They use partition 1, and need the feature `runs`. */
#include "storage/repair_view.h"
#include "storage/runs/run_file.h"
#include "tests/sim/deletions_priv.h"
#include "tests/wrap.h"

#include <stdio.h>
#include <unistd.h>

enum { PARTITION = 1, HINTS_S = 12, GRACE_S = 5 * MINUTE_S };

static void command_all(struct hunt *h, uint32_t nodes, const char *name)
{
    for (struct sim_node *n; (n = hunt_take_node(h, &nodes));)
        step_nodetool(h, n, name);
}

static void pass_horizon(struct hunt *h)
{
    operator_skip_time(h->sim, 2 * GRACE_S);
    operator_repair(hunt_draw_node(h, hunt_replicas(h, PARTITION)), hunt_token(h, PARTITION),
                    REPAIR_OF_BOTH);
}

/* The tombstone is in the level, and a hint puts the row into a run. */
static void purge_above_run(struct hunt *h, uint32_t row, uint32_t replicas)
{
    step_hold_hints(h, true);
    rows_write(h, (struct row_write){.row = row,
                                     .level = CL_QUORUM,
                                     .loss.nodes = 1u << hunt_draw_node(h, replicas)->index});
    lost_messages_end();
    rows_delete(h, row);
    command_all(h, replicas, "compact");
    step_hold_hints(h, false);
    operator_wait(h->sim, HINTS_S * SECOND_US);
    command_all(h, replicas, "flush");
    pass_horizon(h);
    operator_wait(h->sim, h->sim->nodes[0].node.purge_period_us);
}

static void delete_into_run(struct hunt *h, uint32_t row, uint32_t replicas)
{
    rows_write(h, (struct row_write){.row = row, .level = CL_ALL});
    command_all(h, replicas, "compact");
    rows_delete(h, row);
    command_all(h, replicas, "flush");
    pass_horizon(h);
}

/* The row is in the level, and its tombstone is in a run and behind the cut-off of a stream. The
 * other replicas then purge their tombstones, which would hide a row that was sent. */
static void stream_below_run(struct hunt *h, uint32_t row, uint32_t replicas)
{
    delete_into_run(h, row, replicas);
    step_lose_files(h, hunt_draw_node(h, replicas));
    command_all(h, replicas, "garbagecollect");
}

/* While find_run() looks: the token, and the first run that may have it. */
static const struct token *sought;
static const struct run *found;

WRAPS(run_reader_begin);
err_t __wrap_run_reader_begin(struct run_reader *r, const struct run *run, uint64_t hash_seed)
{
    TRY(__real_run_reader_begin(r, run, hash_seed));
    if (sought && found == NULL && !run_excludes(run, *sought, false))
        found = run;
    return OK;
}

/* Returns false if no run of the node has the partition. A list of entries opens all runs. */
static bool find_run(struct hunt *h, const struct sim_node *n, char *path, size_t bytes)
{
    struct token token = hunt_token(h, PARTITION);
    sought = &token;
    found = NULL;
    for (uint16_t i = 0; i < n->node.topology.shards && found == NULL; i++) {
        const struct shard *s = &n->machines.shards[i];
        const struct table *t = schema_table(s->host.schema, bytes_str("ks"), bytes_str("t"));
        struct tree_position pos = {0};
        struct buf out = {0};
        ensure(store_tree_entries(s->store, t, token_before(token), token, INT64_MIN, ALL_ENTRIES,
                                  0, 1, &pos, &out, &(bool){0}) == OK);
        tree_position_free(&pos);
        buf_free(&out);
        if (found)
            snprintf(path, bytes, "%s/%u/" KV_RUNS_DIRECTORY "/%s", n->directory, i,
                     found->file->name);
    }
    sought = NULL;
    return found != NULL;
}

/* The run with the tombstone is lost after the other replicas have purged theirs. */
static void lose_run(struct hunt *h, uint32_t row, uint32_t replicas)
{
    struct sim_node *n = hunt_draw_node(h, replicas);
    char path[400];
    delete_into_run(h, row, replicas);
    command_all(h, replicas & ~(1u << n->index), "garbagecollect");
    bool has_run = find_run(h, n, path, sizeof path);
    step_stop_for_loss(h, n);
    if (has_run && unlink(path) == 0)
        sim_trace(h->sim, "node %u: a run of ks.t is lost", n->index);
    operator_start(n);
    operator_wait(h->sim, 5 * SECOND_US);
    operator_await_changes(h->sim);
}

void runs_take_history(struct hunt *h)
{
    static void (*const histories[])(struct hunt *, uint32_t,
                                     uint32_t) = {purge_above_run, stream_below_run, lose_run};
    if (h->rows_count == ROWS_MAX || h->first_grace.default_ttl_s || hunt_nodes_down(h))
        return;
    sim_trace(h->sim, "--- a row and its tombstone in different files");
    step_set_grace(h, (struct grace){"repair", GRACE_S, 2, 0});
    uint64_t chosen = plant_is_sought(PLANT_PURGE_IGNORES_RUNS)  ? 0
                      : plant_is_sought(PLANT_CUT_OFF_FIRST)     ? 1
                      : plant_is_sought(PLANT_LOST_RUN_UNCOVERS) ? 2
                                                                 : prng_below(&h->sim->work, 3);
    histories[chosen](h, rows_add(h, PARTITION), hunt_replicas(h, PARTITION));
    rows_verify(h);
}

/* Runs then outlive the skips of time, and however small the table is, they are never dense. */
void runs_let_live(struct sim_options *o)
{
    o->runs.age_max_s = 1000 * DAY_S;
    o->runs.dense_permille = 1000 * 1000;
    o->runs.dense_block_bytes = 1 << 20;
}
