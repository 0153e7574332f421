/* Histories in which a row and its tombstone are in different files of a replica when the horizon
 * passes. The commands that the causes use sweep first, so these histories repair, and then wait
 * for the background purge, or damage the file with the tombstone. They use partition 1, and need
 * the feature `runs`. */
#include "cql/schema/losses.h"
#include "storage/repair_view.h"
#include "storage/runs/run_file.h"
#include "tests/sim/deletions_priv.h"
#include "tests/sim/faults.h"
#include "tests/tree_pages.h"
#include "tests/wrap.h"

#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

enum { PARTITION = 1, HINTS_S = 12, GRACE_S = 5 * MINUTE_S, PAGE_BYTES = 4096 };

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

/* The tombstone is in the level, and a hint puts the row into a run of the late node. */
static void delete_above_run(struct hunt *h, uint32_t row, const struct sim_node *late,
                             void (*hide)(struct hunt *, uint32_t))
{
    uint32_t replicas = hunt_replicas(h, PARTITION);
    step_hold_hints(h, true);
    rows_write(h,
               (struct row_write){.row = row, .level = CL_QUORUM, .loss.nodes = 1u << late->index});
    lost_messages_end();
    hide(h, row);
    command_all(h, replicas, "compact");
    step_hold_hints(h, false);
    operator_wait(h->sim, HINTS_S * SECOND_US);
    command_all(h, replicas, "flush");
}

static void purge_above_run(struct hunt *h, uint32_t row, uint32_t replicas)
{
    delete_above_run(h, row, hunt_draw_node(h, replicas), rows_delete);
    pass_horizon(h);
    operator_wait(h->sim, h->sim->nodes[0].node.purge_period_us);
}

/* The row is in the level, and its tombstone is in a run and behind the cut-off of a stream. The
 * other replicas then purge their tombstones, which would hide a row that was sent. */
static void stream_below_run(struct hunt *h, uint32_t row, uint32_t replicas)
{
    rows_write(h, (struct row_write){.row = row, .level = CL_ALL});
    command_all(h, replicas, "compact");
    rows_delete(h, row);
    command_all(h, replicas, "flush");
    pass_horizon(h);
    step_lose_files(h, hunt_draw_node(h, replicas));
    command_all(h, replicas, "garbagecollect");
}

/* --- A replica loses the tombstone after the others have purged theirs ------------------------ */

struct loss {
    struct sim_node *node;
    uint32_t row;
    /* The rows that were written just before and after the deletion, for the commit log. */
    uint32_t before, after;
    /* The shard's directory, its newest run that may have the row, and the table's database. */
    char directory[160], run[RUN_NAME_BYTES];
    uint32_t kv_slot;
};

static void delete_or_overwrite(struct hunt *h, uint32_t row)
{
    if (hunt_chance(h, 60))
        rows_delete(h, row);
    else
        rows_overwrite(h, row, hunt_between(h, 1, 3 * GRACE_S / 2));
}

static uint32_t write_row(struct hunt *h, uint32_t row)
{
    rows_write(h, (struct row_write){.row = row, .level = CL_ALL});
    return row;
}

/* If the node misses the deletion, a repair puts the tombstone into a run when it is old. */
static void delete_into_run(struct hunt *h, struct loss *x)
{
    uint32_t replicas = hunt_replicas(h, PARTITION), others = ~(1u << x->node->index);
    bool is_missed = !grace_follows_clock(h->grace) && hunt_chance(h, 40);
    write_row(h, x->row);
    command_all(h, replicas, "compact");
    if (is_missed)
        operator_stop(x->node);
    delete_or_overwrite(h, x->row);
    if (is_missed) {
        operator_wait(h->sim, 3 * SECOND_US);
        for (struct sim_node *n; (n = hunt_take_node(h, &others));)
            operator_command(n, "truncatehints", json_object());
        operator_start(x->node);
    }
    command_all(h, replicas, "flush");
    pass_horizon(h);
}

static void delete_into_level(struct hunt *h, struct loss *x)
{
    delete_above_run(h, x->row, x->node, delete_or_overwrite);
    pass_horizon(h);
}

/* A node that runs would flush the tombstone, for a repair or for its own purge. */
static void delete_into_log(struct hunt *h, struct loss *x)
{
    write_row(h, x->row);
    command_all(h, hunt_replicas(h, PARTITION), hunt_chance(h, 50) ? "compact" : "flush");
    x->before = write_row(h, rows_add(h, PARTITION));
    delete_or_overwrite(h, x->row);
    x->after = write_row(h, rows_add(h, PARTITION));
    write_row(h, rows_add(h, PARTITION)); /* damage to the last sync cannot be detected */
    step_stop_for_loss(h, x->node);
    if (hunt_chance(h, 50)) /* the node starts with the old options */
        step_set_grace(h, (struct grace){"immediate", GRACE_S, 2, 0});
    operator_skip_time(h->sim, 2 * GRACE_S);
}

/* While find_files() looks. */
static struct loss *sought;
static struct token sought_token;

WRAPS(run_reader_begin);
err_t __wrap_run_reader_begin(struct run_reader *r, const struct run *run, uint64_t hash_seed)
{
    TRY(__real_run_reader_begin(r, run, hash_seed));
    if (sought && !run_excludes(run, sought_token, false))
        memcpy(sought->run, run->file->name, sizeof sought->run);
    return OK;
}

WRAPS(level_table_decode);
err_t __wrap_level_table_decode(struct bytes key, struct bytes value, struct level_table *out)
{
    TRY(__real_level_table_decode(key, value, out));
    if (sought)
        sought->kv_slot = out->kv_slot;
    return OK;
}

/* A list of entries reads the table's record, and opens all its runs. */
static void find_files(struct hunt *h, struct loss *x)
{
    struct token token = sought_token = hunt_token(h, PARTITION);
    uint16_t shard = topology_shard(&x->node->node.topology, token);
    const struct shard *s = &x->node->machines.shards[shard];
    const struct table *t = schema_table(s->host.schema, bytes_str("ks"), bytes_str("t"));
    struct tree_position pos = {0};
    struct buf out = {0};
    snprintf(x->directory, sizeof x->directory, "%s/%u", x->node->directory, shard);
    x->kv_slot = LEVEL_SLOTS_MAX;
    sought = x;
    ensure(store_tree_entries(s->store, t, token_before(token), token, INT64_MIN, ALL_ENTRIES, 0, 1,
                              &pos, &out, &(bool){0}) == OK);
    sought = NULL;
    tree_position_free(&pos);
    buf_free(&out);
}

static void flip_page(const char *path, uint64_t number)
{
    uint8_t page[PAGE_BYTES];
    int fd = open(path, O_RDWR | O_CLOEXEC);
    ensure(pread(fd, page, sizeof page, (off_t)number * PAGE_BYTES) == sizeof page);
    for (size_t i = 0; i < sizeof page; i++)
        page[i] ^= 1;
    ensure(pwrite(fd, page, sizeof page, (off_t)number * PAGE_BYTES) == sizeof page);
    close(fd);
}

static void damage_run(struct hunt *h, const struct loss *x)
{
    char path[400];
    struct stat st;
    snprintf(path, sizeof path, "%s/" KV_RUNS_DIRECTORY "/%s", x->directory, x->run);
    if (x->run[0] == 0 || stat(path, &st) != 0)
        return;
    sim_trace(h->sim, "node %u: the run %s is damaged", x->node->index, x->run);
    if (hunt_chance(h, 50))
        ensure((hunt_chance(h, 50) ? unlink(path) : truncate(path, st.st_size / 2)) == 0);
    else
        flip_page(path, (uint64_t)hunt_between(h, 2, st.st_size / PAGE_BYTES - 1));
}

static void damage_level(struct hunt *h, const struct loss *x)
{
    char path[400];
    struct tree_pages pages = tree_pages_of(x->directory);
    snprintf(path, sizeof path, "%s/data.mdb", x->directory);
    sim_trace(h->sim, "node %u: the leaves of ks.t are damaged", x->node->index);
    for (const struct tree_page *p = pages.items; p < pages.items + pages.count; p++)
        if (p->slot == (int)x->kv_slot && p->height == 1)
            flip_page(path, p->number);
    free(pages.items);
}

struct log_search {
    struct disk_sim *disk;
    struct bytes from, to;
};

static void damage_segment(void *ctx, const char *name)
{
    const struct log_search *x = ctx;
    char path[80];
    snprintf(path, sizeof path, "log/%s", name);
    struct bytes held = disk_sim_content(x->disk, path);
    uint8_t *from = held.n ? memmem(held.p, held.n, x->from.p, x->from.n) : NULL;
    uint8_t *to = from ? memmem(held.p, held.n, x->to.p, x->to.n) : NULL;
    while (to && from < to)
        *from++ ^= 1;
}

static void damage_log(struct hunt *h, const struct loss *x)
{
    struct disk *d = disk_sim_disk(x->node->disk);
    struct log_search search = {x->node->disk, bytes_str(h->rows[x->before].value),
                                bytes_str(h->rows[x->after].value)};
    sim_trace(h->sim, "node %u: the deletion's log record is damaged", x->node->index);
    ensure(d->ops->list(d, "log", damage_segment, &search) == OK);
}

static const struct {
    void (*delete)(struct hunt *h, struct loss *x);
    void (*damage)(struct hunt *h, const struct loss *x);
    enum plant finds;
} losses[LOST_PARTS] = {
    [LOST_OF_LEVEL] = {delete_into_level, damage_level, PLANT_LOST_PIECE_UNCOVERS},
    [LOST_OF_RUN] = {delete_into_run, damage_run, PLANT_LOST_RUN_UNCOVERS},
    [LOST_OF_LOG] = {delete_into_log, damage_log, PLANT_LOST_LOG_UNCOVERS}};

/* The table may keep its tombstones longer by the time of the damage, which a scrub, a repair or a
 * read finds. */
static void lose_tombstone(struct hunt *h, enum lost_part part)
{
    static const char *const modes[] = {"repair", "repair", "timeout", "immediate", "disabled"};
    uint32_t replicas = hunt_replicas(h, PARTITION);
    struct loss x = {.node = hunt_draw_node(h, replicas), .row = rows_add(h, PARTITION)};
    step_set_grace(h, (struct grace){modes[hunt_between(h, 0, 4)], GRACE_S, 2, 0});
    losses[part].delete(h, &x);
    command_all(h, replicas & ~(1u << x.node->index), "garbagecollect");
    if (hunt_chance(h, 40))
        step_set_grace(h, (struct grace){hunt_chance(h, 70) ? "repair" : "disabled",
                                         hunt_chance(h, 50) ? GRACE_S : DAY_S, 2, 0});
    if (x.node->up)
        find_files(h, &x);
    step_stop_for_loss(h, x.node);
    losses[part].damage(h, &x);
    sim_note_damage(x.node);
    operator_start(x.node);
    write_row(h, rows_add(h, PARTITION));
    if (hunt_chance(h, 50))
        operator_command(x.node, "scrub", json_pack("{s:s}", "keyspace", "ks"));
    if (hunt_chance(h, 50))
        operator_repair(hunt_draw_node(h, replicas), hunt_token(h, PARTITION), REPAIR_OF_TABLES);
    operator_wait(h->sim, 5 * SECOND_US);
    operator_await_changes(h->sim);
}

/* --- All -------------------------------------------------------------------------------------- */

void runs_take_history(struct hunt *h)
{
    enum { PURGE = LOST_PARTS, STREAM, HISTORIES, ROWS_NEEDED = 5 };
    if (h->rows_count + ROWS_NEEDED > ROWS_MAX || h->first_grace.default_ttl_s ||
        hunt_nodes_down(h))
        return;
    sim_trace(h->sim, "--- a row and its tombstone in different files");
    uint64_t chosen = plant_is_sought(PLANT_PURGE_IGNORES_RUNS) ? PURGE
                      : plant_is_sought(PLANT_CUT_OFF_FIRST) ? STREAM
                                                             : prng_below(&h->sim->work, HISTORIES);
    for (enum lost_part part = 0; part < LOST_PARTS; part++)
        chosen = plant_is_sought(losses[part].finds) ? part : chosen;
    if (chosen < LOST_PARTS) {
        lose_tombstone(h, (enum lost_part)chosen);
    } else {
        step_set_grace(h, (struct grace){"repair", GRACE_S, 2, 0});
        (chosen == PURGE ? purge_above_run : stream_below_run)(h, rows_add(h, PARTITION),
                                                               hunt_replicas(h, PARTITION));
    }
    rows_verify(h);
}

/* Runs then outlive the skips of time, and however small the table is, they are never dense. */
void runs_let_live(struct sim_options *o)
{
    o->runs.age_max_s = 1000 * DAY_S;
    o->runs.dense_permille = 1000 * 1000;
    o->runs.dense_block_bytes = 1 << 20;
}
