/* The sources of old data that are commit logs: a node's own, and those of a continuous backup. A
 * log is harmless if it has the deletion too. So the target is written once more after its
 * deletion, with its old timestamp, into a later part of the log. */
#include "cql/types/calendar.h"
#include "server/backup/documents/catalog.h"
#include "tests/sim/deletions_priv.h"

/* --- The late write --------------------------------------------------------------------------- */

static void write_target(struct hunt *h)
{
    /* The tombstone must still exist when the snapshot is restored. */
    bool may_restore =
        strcmp(h->grace.mode, "immediate") != 0 && !plant_is_sought(PLANT_HINT_NOT_NOTED);
    h->late_write = may_restore && hunt_chance(h, 40) ? LATE_RESTORE : LATE_HINT;
    if (h->late_write == LATE_RESTORE) {
        source_snapshot.create(h);
        return;
    }
    h->holder = hunt_draw_node(h, hunt_replicas(h, 0));
    uint32_t missing = 1u << h->holder->index;
    /* The mode immediate drops hints, so the log can only have the first write. */
    if (!h->is_wild && strcmp(h->grace.mode, "immediate") == 0)
        missing = 0;
    step_hold_hints(h, true);
    rows_write(h, (struct row_write){.level = CL_QUORUM,
                                     .coordinator = hunt_draw_node(h, ~missing),
                                     .loss.nodes = missing});
    lost_messages_end();
}

/* A restore replays the logs from a minute before its base. The tombstone outlasts this delay. */
static void delay_late_write(struct hunt *h)
{
    if (!hunt_is_direct() && hunt_chance(h, 30))
        return;
    operator_wait(h->sim, 5 * SECOND_US);
    operator_skip_time(h->sim, hunt_between(h, MINUTE_S, h->grace.seconds / 2));
}

static void write_target_again(struct hunt *h)
{
    step_hold_hints(h, false);
    if (h->late_write == LATE_RESTORE)
        source_snapshot.release(h);
    for (int i = 0; i < 15 && hunt_find_target(h, AS_HINT); i++)
        operator_wait(h->sim, SECOND_US);
}

/* --- A node's own log ------------------------------------------------------------------------- */

/* A compaction ends the segment that has the deletion. */
static void log_late_write(struct hunt *h)
{
    if (h->late_write != LATE_HINT || hunt_find_target(h, AS_HINT))
        step_nodetool(h, h->holder, "compact");
    delay_late_write(h);
    write_target_again(h);
    if (!h->is_wild || (!hunt_is_direct() && hunt_chance(h, 40)))
        return;
    /* The others can purge after this repair, and the holder starts without knowing that. */
    step_repair(h, REPAIR_OF_BOTH);
    step_stop_for_loss(h, h->holder);
}

static void rebuild_holder(struct hunt *h)
{
    step_lose_files(h, h->holder);
}

const struct old_source source_commit_log = {
    .create = write_target, .after_deletion = log_late_write, .release = rebuild_holder};

/* --- The logs of a continuous backup ---------------------------------------------------------- */

static json_t *continuous_backup(void)
{
    return json_pack("{s:b,s:s,s:s,s:s}", "continuous", true, "keep", "300d", "base_interval",
                     "100d", "directory", SIM_BACKUPS);
}

/* Returns a moment at which no statement runs, by any clock. */
static struct moment quiet_moment(struct hunt *h)
{
    int64_t margin_us = BASE_MARGIN_MS * 1000 + SECOND_US + h->sim->options.skew_us_max;
    operator_wait(h->sim, margin_us);
    struct moment m = {sim_true_wall_us(h->sim) / 1000, h->sets};
    operator_wait(h->sim, margin_us);
    return m;
}

static void archive_target(struct hunt *h)
{
    copies_command(h, "backup", continuous_backup());
    write_target(h);
    h->before_deletion = quiet_moment(h);
}

static void base_done(struct sim_command *c, uint32_t status, const char *answer)
{
    sim_trace(c->node->sim, "operator: the slow base has ended: %u %s", status, answer);
}

/* A slow base begins before the late write, and reads the table after the purge. */
static void archive_late_write(struct hunt *h)
{
    delay_late_write(h);
    if (hunt_chance(h, 70)) {
        sim_trace(h->sim, "operator: a slow base begins");
        h->sim->stalls_backups = true;
        h->base = (struct sim_command){.node = h->holder, .name = "backup", .done = base_done};
        sim_admin_post(&h->base, continuous_backup());
        operator_wait(h->sim, 5 * SECOND_US);
    }
    write_target_again(h);
}

static uint64_t restore_moment(struct hunt *h, struct moment m, const char *into)
{
    struct buf time = {0};
    timestamp_print(m.wall_ms, &time);
    copies_command(h, "restorebackup",
                   json_pack("{s:[s],s:s,s:s,s:s%}", "keyspaces", "ks.t", "into", into,
                             "consistency", "ALL", "time", time.p, time.n));
    buf_free(&time);
    /* The one documented exception is a restore that has written old rows during the base. */
    if (h->late_write == LATE_RESTORE && strstr(operator_answer(), "reappear"))
        m.sets.may_return |= h->copied & m.sets.deleted;
    return rows_check_table(h, into, &m.sets);
}

static void restore_moments(struct hunt *h)
{
    h->sim->stalls_backups = false;
    while (h->base.request)
        sim_step(h->sim);
    if (hunt_chance(h, 20))
        copies_command(h, "backup", continuous_backup());
    restore_moment(h, quiet_moment(h), "ks.after_purge");
    h->was_seen |= (restore_moment(h, h->before_deletion, "ks.before_deletion") & ROW(TARGET)) != 0;
    operator_command(h->holder, "disablecontinuousbackup", json_pack("{s:b}", "force", true));
}

const struct old_source source_archived_log = {
    .create = archive_target, .after_deletion = archive_late_write, .release = restore_moments};
