/* The sources of old data that an operator merges into the table: snapshots, backups and SSTables.
 * Their rows may reappear only if the command was first refused for that reason, or warns of it. */
#include "tests/sim/deletions_priv.h"
#include "tests/sim/sim_sstable.h"

enum { TRIES_MAX = 10 };

/* Runs the command again with the option that a refusal names. It takes over args. */
static bool insist(struct hunt *h, struct sim_node *n, const char *name, json_t *args)
{
    bool is_done = operator_command(n, name, json_deep_copy(args));
    if (is_done || !strstr(operator_answer(), "--allow-reappearing-rows")) {
        json_decref(args);
        return is_done;
    }
    h->sets.may_return |= h->copied & h->sets.deleted;
    json_object_set_new(args, "allow_reappearing_rows", json_true());
    return operator_command(n, name, args);
}

void copies_command(struct hunt *h, const char *name, json_t *args)
{
    struct sim_node *n = hunt_draw_node(h, ALL_NODES);
    json_object_set_new(args, "directory", json_string(SIM_BACKUPS));
    for (int i = 0; !insist(h, n, name, json_deep_copy(args)); i++) {
        if (i == TRIES_MAX)
            hunt_fail(h, "%s keeps failing: %s", name, operator_answer());
        operator_wait(h->sim, 3 * SECOND_US);
    }
    json_decref(args);
}

static void write_target(struct hunt *h)
{
    rows_write(h, (struct row_write){.level = CL_ALL});
    steps_take(h, 2);
    h->copied = h->sets.written & ~h->sets.deleted;
}

static void heed_warning(struct hunt *h)
{
    if (strstr(operator_answer(), "reappear"))
        h->sets.may_return |= h->copied & h->sets.deleted;
}

/* The copy has had the target if that is back. Only a read decides whether this was allowed. */
static void note_restore(struct hunt *h)
{
    heed_warning(h);
    h->was_seen |= hunt_find_target(h, AS_ROW) != 0;
}

static void take_snapshot(struct hunt *h)
{
    write_target(h);
    h->holder = hunt_draw_node(h, hunt_replicas(h, 0));
    if (!operator_command(h->holder, "snapshot",
                          json_pack("{s:s,s:[s]}", "tag", "s", "tables", "ks.t")))
        hunt_fail(h, "snapshot fails: %s", operator_answer());
}

static void restore_snapshot(struct hunt *h)
{
    insist(h, h->holder, "restoresnapshot",
           json_pack("{s:s,s:b,s:s}", "tag", "s", "local", true, "consistency", "ONE"));
    note_restore(h);
}

const struct old_source source_snapshot = {.create = take_snapshot, .release = restore_snapshot};

static void take_backup(struct hunt *h)
{
    write_target(h);
    copies_command(h, "backup", json_pack("{s:[s]}", "keyspaces", "ks"));
}

static void restore_backup(struct hunt *h)
{
    copies_command(h, "restorebackup", json_pack("{s:[s]}", "keyspaces", "ks.t"));
    note_restore(h);
}

const struct old_source source_backup = {.create = take_backup, .release = restore_backup};

static void import_sstable(struct hunt *h)
{
    insist(h, hunt_draw_node(h, ALL_NODES), "import",
           json_pack("{s:s,s:s,s:s}", "keyspace", "ks", "table", "t", "file", "/Data.db"));
    if (h->sets.deleted & ROW(TARGET))
        note_restore(h);
}

static void write_sstable(struct hunt *h)
{
    sim_sstable_set((struct sim_sstable_row){.p = h->first_key,
                                             .c = TARGET,
                                             .v = h->rows[TARGET].value,
                                             .timestamp_us = sim_true_wall_us(h->sim) - SECOND_US});
    h->sets.written |= h->copied = ROW(TARGET);
    if (hunt_chance(h, 50))
        import_sstable(h);
}

const struct old_source source_import = {.create = write_sstable, .release = import_sstable};
