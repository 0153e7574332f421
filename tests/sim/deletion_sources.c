/* The sources of old data that a cluster keeps by itself: unfinished writes and absent nodes. */
#include "server/coord/moves.h"
#include "tests/sim/deletions_priv.h"
#include "tests/wrap.h"

/* Hints, batches and intents are looked for at least this often. */
enum { RETRY_S = 12 };

static uint32_t draw_replica(struct hunt *h)
{
    return 1u << hunt_draw_node(h, hunt_replicas(h, 0))->index;
}

static void start_holder(struct hunt *h)
{
    if (h->holder)
        operator_start(h->holder);
    operator_await_changes(h->sim);
}

static void let_messages_arrive(struct hunt *h)
{
    lost_messages_end();
    step_hold_hints(h, false);
    start_holder(h);
    operator_wait(h->sim, RETRY_S * SECOND_US);
}

/* A node that is no replica can be down without delaying a repair. It then misses the changes of
 * the schema that tell of a purge, and keeps what a running node would drop as expired. */
static void maybe_stop_holder(struct hunt *h, enum target_form form)
{
    uint32_t holders = hunt_find_target(h, form);
    if (h->is_wild ? hunt_chance(h, 50) : !h->cause->needs_all_nodes)
        h->holder = hunt_draw_node(h, holders & ~hunt_replicas(h, 0));
    h->was_seen = h->holder != NULL;
    if (h->holder)
        operator_stop(h->holder);
}

/* --- Hints and logged batches ----------------------------------------------------------------- */

static void create_hint(struct hunt *h)
{
    uint32_t missing = hunt_chance(h, 50) ? draw_replica(h) : ALL_NODES;
    uint32_t excluded = h->is_wild && hunt_chance(h, 50) ? draw_replica(h) : hunt_replicas(h, 0);
    step_hold_hints(h, true);
    rows_write(h, (struct row_write){.level = CL_QUORUM,
                                     .coordinator = hunt_draw_node(h, ~excluded),
                                     .loss.nodes = missing});
    lost_messages_end();
    maybe_stop_holder(h, AS_HINT);
}

static bool has_hint(struct hunt *h)
{
    return hunt_find_target(h, AS_HINT);
}

const struct old_source source_hint = {.create = create_hint,
                                       .exists = has_hint,
                                       .release = let_messages_arrive,
                                       .needs_spare_node = true};

/* The client repeats the batch until a node that is no replica has it in its batchlog. */
static void create_batch(struct hunt *h)
{
    for (int i = 0; i < 4 && !(hunt_find_target(h, AS_BATCH) & ~hunt_replicas(h, 0)); i++)
        rows_write(h, (struct row_write){.form = FORM_BATCH,
                                         .coordinator = hunt_draw_node(h, hunt_replicas(h, 0)),
                                         .level = CL_QUORUM,
                                         .loss = {.nodes = ALL_NODES, .keeps_batches = true}});
    maybe_stop_holder(h, AS_BATCH);
}

static bool has_batch(struct hunt *h)
{
    return hunt_find_target(h, AS_BATCH);
}

const struct old_source source_batch = {.create = create_batch,
                                        .exists = has_batch,
                                        .release = let_messages_arrive,
                                        .needs_spare_node = true};

/* --- Paxos ------------------------------------------------------------------------------------ */

/* Either the coordinator alone accepts the proposal, or a majority does and nobody learns that. */
static void create_proposal(struct hunt *h)
{
    uint32_t replicas = hunt_replicas(h, 0);
    bool is_decided = plant_is_sought(PLANT_LATE_WITHOUT_TOMBSTONES) || hunt_chance(h, 50);
    struct sim_node *outsider = is_decided ? hunt_draw_node(h, ~replicas) : NULL;
    step_hold_hints(h, true);
    rows_write(h,
               (struct row_write){
                   .form = FORM_LWT,
                   .level = CL_QUORUM,
                   .coordinator = outsider ? outsider : hunt_draw_node(h, replicas),
                   .loss = {ALL_NODES, .start = outsider ? LOSS_FROM_COMMIT : LOSS_FROM_ACCEPT}});
    lost_messages_end();
}

static bool has_proposal(struct hunt *h)
{
    return hunt_find_target(h, AS_PROPOSAL);
}

const struct old_source source_proposal = {.create = create_proposal,
                                           .exists = has_proposal,
                                           .release = let_messages_arrive,
                                           .may_hold_purge = true,
                                           .needs_paxos = true};

/* Replicas finish an intent within seconds, so their requests stay lost. A deletion would finish it
 * too, unless the table has stopped being transactional. */
static void create_intent(struct hunt *h)
{
    enum loss_start start = hunt_chance(h, 80) ? LOSS_FROM_COMMIT : LOSS_FROM_ACCEPT;
    uint32_t coordinators = start == LOSS_FROM_COMMIT ? ALL_NODES : hunt_replicas(h, 0);
    step_hold_hints(h, true);
    rows_write(h, (struct row_write){.form = FORM_TRANSACTION,
                                     .level = CL_QUORUM,
                                     .coordinator = hunt_draw_node(h, coordinators),
                                     .loss = {ALL_NODES, .start = start}});
    if (h->is_wild && hunt_chance(h, 25))
        lost_messages_end();
    else
        step_end_transactions(h);
}

static bool has_intent(struct hunt *h)
{
    return hunt_find_target(h, AS_INTENT);
}

const struct old_source source_intent = {.create = create_intent,
                                         .exists = has_intent,
                                         .release = let_messages_arrive,
                                         .may_hold_purge = true,
                                         .needs_paxos = true,
                                         .needs_transactions = true};

/* The coordinator writes the decision, and one or both of the other replicas miss it. */
static void create_decision(struct hunt *h)
{
    uint32_t others = hunt_replicas(h, 0);
    struct row_write w = {.form = FORM_LWT, .level = CL_ONE};
    w.coordinator = hunt_take_node(h, &others);
    if (hunt_chance(h, 50))
        hunt_take_node(h, &others);
    w.loss.nodes = others;
    w.loss.start =
        hunt_chance(h, 50) && __builtin_popcount(others) == 1 ? LOSS_FROM_ACCEPT : LOSS_FROM_COMMIT;
    step_hold_hints(h, true);
    rows_write(h, w);
    lost_messages_end();
}

static bool has_missed_decision(struct hunt *h)
{
    uint32_t nodes = hunt_find_target(h, AS_DECISION);
    return nodes && nodes != hunt_replicas(h, 0);
}

const struct old_source source_decision = {.create = create_decision,
                                           .exists = has_missed_decision,
                                           .release = let_messages_arrive,
                                           .may_hold_purge = true,
                                           .needs_paxos = true};

/* --- Nodes that miss the deletion ------------------------------------------------------------- */

static void write_and_stop(struct hunt *h, uint32_t candidates)
{
    rows_write(h, (struct row_write){.level = CL_ALL});
    steps_take(h, 2);
    h->holder = hunt_draw_node(h, candidates);
    h->was_seen = hunt_find_target(h, AS_ROW) >> h->holder->index & 1;
    operator_stop(h->holder);
}

static void stop_replica(struct hunt *h)
{
    write_and_stop(h, hunt_replicas(h, 0));
}

const struct old_source source_returning_node = {
    .create = stop_replica, .release = start_holder, .may_hold_purge = true};

static void set_replication(struct hunt *h, uint32_t factor)
{
    step_set_replication(h, factor);
    operator_await_changes(h->sim);
}

/* A bootstrap of an earlier release went on without a node that had to give up ranges, which may
 * still have their rows. The profile's ring never changes, so ALTER KEYSPACE stands in for it. */
static bool acts_as_earlier_release;

WRAPS(moves_may_pass_over);
bool __wrap_moves_may_pass_over(const struct view *both, const member_number *members, size_t count)
{
    return acts_as_earlier_release || plant_is(PLANT_GIVER_SKIPPED) ||
           __real_moves_may_pass_over(both, members, count);
}

/* A running node would empty the range at once. */
static void give_up_range(struct hunt *h)
{
    uint32_t staying = hunt_replicas(h, 0);
    set_replication(h, FACTOR + 1);
    write_and_stop(h, hunt_replicas(h, 0) & ~staying);
    acts_as_earlier_release = true;
    set_replication(h, FACTOR);
    acts_as_earlier_release = false;
    h->was_seen = false;
    start_holder(h);
}

static bool has_row_outside_replicas(struct hunt *h)
{
    return hunt_find_target(h, AS_ROW) >> h->holder->index & 1;
}

static void regain_range(struct hunt *h)
{
    set_replication(h, FACTOR + 1);
}

const struct old_source source_regained_range = {.create = give_up_range,
                                                 .exists = has_row_outside_replicas,
                                                 .release = regain_range,
                                                 .needs_spare_node = true};
