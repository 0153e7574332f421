/* Histories that try the rules of cql/schema/expiry.h, before the profile `deletions` turns to its
 * target. Each has a *witness*: a row that comes back, or is lost, if a rule is broken. */
#include "cql/schema/expiry.h"
#include "storage/repair_view.h"
#include "storage/runs/runs.h"
#include "tests/sim/deletions_priv.h"
#include "tests/sim/faults.h"
#include "tests/wrap.h"

enum { PARTITION = 1, ROUNDS_MAX = 6 };

static void for_all_nodes(struct hunt *h, const char *command)
{
    uint32_t nodes = ALL_NODES;
    for (struct sim_node *n; (n = hunt_take_node(h, &nodes));)
        operator_command(n, command, json_object());
}

static void repair_all(struct hunt *h)
{
    struct arena a;
    struct repair_options o;
    uint32_t nodes = ALL_NODES;
    arena_init(&a, 0);
    repair_options_init(&o, &a);
    for (struct sim_node *n; (n = hunt_take_node(h, &nodes));)
        sim_repair_run(n, &o);
    arena_free(&a);
}

static uint32_t write_witness(struct hunt *h, int64_t ttl_s)
{
    uint32_t row = rows_add(h, PARTITION);
    rows_write(h, (struct row_write){.row = row, .level = CL_ALL, .ttl_s = ttl_s});
    return row;
}

/* Returns the age at which a tombstone is outlived, if the first limit is in force. */
static int64_t outlived_s(const struct hunt *h)
{
    const struct grace *g = &h->first_grace;
    return g->default_ttl_s * 33 / 32 + g->seconds / 32 + g->delay_s + NODES_APART_S;
}

/* A replica misses the deletion and its hints, and is down while the others try to purge. */
static void miss_deletion(struct hunt *h, uint32_t row, int64_t absence_s)
{
    uint32_t replicas = hunt_replicas(h, PARTITION);
    struct sim_node *absent = hunt_take_node(h, &replicas);
    operator_stop(absent);
    if (hunt_chance(h, 50))
        rows_delete(h, row);
    else
        rows_overwrite(h, row, hunt_between(h, 1, MINUTE_S));
    operator_wait(h->sim, 3 * SECOND_US);
    for_all_nodes(h, "truncatehints");
    operator_skip_time(h->sim, absence_s);
    for (struct sim_node *n; (n = hunt_take_node(h, &replicas));)
        step_nodetool(h, n, "garbagecollect");
    operator_start(absent);
    rows_check_table(h, "ks.t", &h->sets);
}

/* --- The credit ------------------------------------------------------------------------------- */

void expiry_rebuild_replicas(struct hunt *h)
{
    uint32_t replicas = hunt_replicas(h, PARTITION);
    if (!hunt_chance(h, 10) && !plant_is_sought(PLANT_CREDIT_TOO_LONG))
        return;
    write_witness(h, 4 * (h->grace.seconds + h->grace.delay_s));
    operator_skip_time(h->sim, 2 * (h->grace.seconds + h->grace.delay_s));
    for (struct sim_node *n; (n = hunt_take_node(h, &replicas));) {
        repair_all(h);
        step_lose_files(h, n);
    }
    rows_check_table(h, "ks.t", &h->sets);
}

/* --- The limit -------------------------------------------------------------------------------- */

static bool is_settled(struct hunt *h)
{
    const struct schema *s = hunt_draw_node(h, ALL_NODES)->machines.shards[0].host.schema;
    return table_ttl_stage(schema_table(s, bytes_str("ks"), bytes_str("t"))) == TTL_SETTLED;
}

/* Lets that much time pass, and does what a limit may be waiting for. Nodes look at their data at
 * least every ten minutes. */
static void help_limit(struct hunt *h, int64_t skipped_s)
{
    operator_wait(h->sim, 4 * SECOND_US);
    operator_skip_time(h->sim, skipped_s);
    repair_all(h);
    operator_skip_time(h->sim, 11 * MINUTE_S);
    operator_wait(h->sim, 8 * SECOND_US);
}

/* The witness is deleted then, so a value without a TTL in the level has its tombstone in a run. */
static bool awaits_limit;

WRAPS(store_sums_ask);
uint64_t __wrap_store_sums_ask(struct store *s, const struct table *t,
                               const struct token_set *tokens, const struct uuid *session,
                               bool again)
{
    if (awaits_limit && table_ttl_stage(t) == TTL_AWAITS_BOUND && store_has_runs(s, t) &&
        store_tree_expiry(s, t, 0, TREE_LEAVES, &(int64_t){0}, &(uint32_t){0}) == TREE_UNDYING)
        coverage_reach(SITUATION_TTL_LIMIT_SWEEPS);
    return __real_store_sums_ask(s, t, tokens, session, again);
}

static void await_limit(struct hunt *h)
{
    awaits_limit = true;
    for (int i = 0; !is_settled(h); i++) {
        if (i == ROUNDS_MAX)
            hunt_fail(h, "the TTL limit never comes into force");
        rows_check_table(h, "ks.t", &h->sets);
        help_limit(h, (2 * h->grace.seconds + h->grace.delay_s) << i);
    }
    awaits_limit = false;
    operator_await_agreement(h->sim);
}

static struct grace with_limit(const struct hunt *h, int64_t limit_s)
{
    struct grace g = h->first_grace;
    g.mode = limit_s == NO_TTL ? "repair" : "ttl";
    g.default_ttl_s = limit_s == NO_TTL ? g.default_ttl_s : limit_s;
    return g;
}

static int64_t draw_long_ttl(struct hunt *h)
{
    return coverage_seeks(SITUATION_TTL_LIMIT_SWEEPS) || hunt_chance(h, 50)
               ? NO_TTL
               : 4 * (h->grace.seconds + h->grace.default_ttl_s);
}

static void delete_within_limit(struct hunt *h)
{
    miss_deletion(h, write_witness(h, 0), hunt_between(h, outlived_s(h) / 2, outlived_s(h)));
}

static void exceed_limit(struct hunt *h)
{
    miss_deletion(h, write_witness(h, draw_long_ttl(h)), outlived_s(h));
}

/* The witness is from before the table had its limit. It is deleted at any stage of the change. */
static void lower_limit(struct hunt *h)
{
    int64_t ttl_s = draw_long_ttl(h);
    step_set_grace(h, with_limit(h, ttl_s == NO_TTL || hunt_chance(h, 70) ? NO_TTL : ttl_s));
    uint32_t row = write_witness(h, ttl_s);
    step_set_grace(h, h->first_grace);
    if (hunt_chance(h, 70))
        help_limit(h, h->grace.seconds + h->grace.delay_s + h->grace.seconds / 32);
    /* This is when a row with a long TTL seems to be within the limit, if the credit is
     * overlooked. */
    if (ttl_s != NO_TTL && hunt_chance(h, 70))
        operator_skip_time(h->sim, ttl_s - 2 * h->grace.seconds + ttl_s / 32);
    operator_wait(h->sim, 4 * SECOND_US);
    miss_deletion(h, row, outlived_s(h));
    await_limit(h);
}

/* The witness is only in hints, or in memtables, while the table enters the mode. */
static void enter_with_late_write(struct hunt *h)
{
    uint32_t row = rows_add(h, PARTITION);
    step_set_grace(h, with_limit(h, NO_TTL));
    operator_skip_time(h->sim, 2 * (h->grace.seconds + outlived_s(h)));
    repair_all(h);
    for_all_nodes(h, "garbagecollect");
    step_hold_hints(h, true);
    rows_write(h, (struct row_write){.row = row,
                                     .level = CL_ONE,
                                     .ttl_s = NO_TTL,
                                     .loss.nodes = h->is_transactional ? 0 : ALL_NODES});
    lost_messages_end();
    step_set_grace(h, h->first_grace);
    operator_wait(h->sim, 10 * SECOND_US);
    operator_skip_time(h->sim, h->grace.delay_s);
    step_hold_hints(h, false);
    operator_wait(h->sim, 12 * SECOND_US);
    miss_deletion(h, row, outlived_s(h));
    await_limit(h);
}

/* A replica that is cut off goes on purging by the old limit. Only it gets the deletion. */
static void raise_while_cut_off(struct hunt *h)
{
    struct sim_node *apart = hunt_draw_node(h, hunt_replicas(h, PARTITION));
    struct sim_node *other = hunt_draw_node(h, ~(1u << apart->index));
    struct grace raised = with_limit(h, 4 * outlived_s(h));
    uint32_t row = rows_add(h, PARTITION);
    struct sim_op alter = {0}, deletion = {0};
    sim_op_say(&alter, "ALTER TABLE ks.t WITH " GRACE_FORMAT, GRACE_FMT(raised));
    sim_op_say(&deletion, "DELETE FROM ks.t WHERE p = %u AND c = %u", h->first_key + PARTITION,
               row);
    sim_cut_off(apart, 3600 * SECOND_US);
    operator_execute(other, CL_ONE, alter.text, NULL);
    rows_write(h, (struct row_write){.row = row,
                                     .coordinator = other,
                                     .level = CL_QUORUM,
                                     .ttl_s = hunt_chance(h, 50) ? raised.default_ttl_s : 0});
    h->sets.present &= ~ROW(row);
    if (operator_execute(apart, CL_ONE, deletion.text, NULL))
        h->sets.deleted |= ROW(row);
    operator_wait(h->sim, 3 * SECOND_US);
    operator_command(apart, "truncatehints", json_object());
    operator_jump_time(h->sim, outlived_s(h));
    step_nodetool(h, apart, "garbagecollect");
    sim_cut_off(apart, 1);
    operator_await_agreement(h->sim);
    rows_check_table(h, "ks.t", &h->sets);
    step_set_grace(h, h->first_grace);
    await_limit(h);
}

void expiry_try_limit(struct hunt *h)
{
    static const struct {
        void (*run)(struct hunt *h);
        enum plant finds[2];
    } histories[] = {{delete_within_limit, {PLANT_OUTLIVED_BY_OWN_TTL}},
                     {exceed_limit, {PLANT_LONG_TTL_TAKEN}},
                     {raise_while_cut_off, {PLANT_RAISE_UNCONFIRMED}},
                     {lower_limit, {PLANT_LIMIT_WITHOUT_LOOK, PLANT_BOUND_WITHOUT_CREDIT}},
                     {enter_with_late_write, {PLANT_LOOK_TOO_SOON}}};
    enum { COUNT = sizeof histories / sizeof *histories };
    int64_t chosen = hunt_between(h, 0, COUNT + 1);
    for (int i = 0; i < COUNT; i++)
        for (int k = 0; k < 2; k++)
            if (histories[i].finds[k] && plant_is_sought(histories[i].finds[k]))
                chosen = i;
    if (coverage_seeks(SITUATION_TTL_LIMIT_SWEEPS))
        lower_limit(h);
    else if (chosen < COUNT)
        histories[chosen].run(h);
}
