/* Planted bugs of transactions: see plant.c. */
#include "cql/types/value.h"
#include "server/cluster/view.h"
#include "server/coord/mend.h"
#include "server/paxos/ask.h"
#include "server/paxos/joint.h"
#include "server/paxos/proposer.h"
#include "server/paxos/write_back.h"
#include "tests/sim/faults.h"
#include "tests/wrap.h"

/* --- What leaders and finishers hear ---------------------------------------------------------- */

static void hide_witness(struct ballot id, struct round_reply *r)
{
    r->is_witnessed = false;
    for (uint32_t i = 0; i < r->committed.chosen_count; i++)
        r->committed.chosen[i].proposer ^= ballot_compare(r->committed.chosen[i], id) == 0;
}

WRAPS(joint_answer);
void __wrap_joint_answer(struct joint *j, uint32_t attempt, uint32_t part, uint32_t voter,
                         const struct round_reply *a)
{
    struct round_reply r = a ? *a : (struct round_reply){0};
    bool finishes = !ballot_is_none(j->id);
    /* Large transactions time out, and nothing else goes wrong. */
    if (plant_is(PLANT_FOURTH_PARTITION_UNHEARD) && part == 3)
        return;
    if (plant_is(PLANT_INTENT_OVERTAKEN) && !finishes && proposal_is_intent(&r.accepted))
        r.accepted = (struct proposal){0};
    if (plant_is(PLANT_NO_WITNESS) && finishes)
        hide_witness(j->id, &r);
    if (plant_is(PLANT_LOOKS_ONCE) && !finishes && j->step == JOINT_CONFIRM) {
        r.accepted = r.committed = (struct proposal){0};
        r.refused = false;
    }
    __real_joint_answer(j, attempt, part, voter, a ? &r : NULL);
}

static bool are_the_same(struct joint *j, uint32_t part)
{
    (void)j, (void)part;
    return true;
}

WRAPS(joint_attempt);
void __wrap_joint_attempt(struct joint *j)
{
    static struct joint_calls bent;
    if (plant_is(PLANT_AGAIN_AT_ONCE) && j->leads && !j->is_decided)
        j->id = (struct ballot){0};
    if (plant_is(PLANT_LOOKS_ONCE)) {
        bent = *j->calls;
        bent.has_same_rows = are_the_same;
        j->calls = &bent;
    }
    __real_joint_attempt(j);
}

/* --- An IF takes an intent along -------------------------------------------------------------- */

WRAPS(round_answer);
void __wrap_round_answer(struct round *r, uint32_t attempt, uint32_t voter,
                         const struct round_reply *a)
{
    struct round_reply bent = a ? *a : (struct round_reply){0};
    if (plant_is(PLANT_INTENT_CARRIED))
        bent.accepted.parts = BYTES_NULL;
    __real_round_answer(r, attempt, voter, a ? &bent : NULL);
}

/* --- What voters are asked -------------------------------------------------------------------- */

WRAPS(ask_put);
void __wrap_ask_put(struct buf *out, const struct ask *a)
{
    struct ask bent = *a;
    bool is_intent = a->what == ROUND_ACCEPT && proposal_is_intent(&a->proposal);
    if (a->what == ROUND_COMMIT && sim_level_writer())
        sim_commit_is_sent(sim_level_writer());
    if (a->what == ROUND_LOOK || a->what == ROUND_ACCEPT || a->what == ROUND_COMMIT)
        sim_delay_messages(sim_level_writer(), MOMENT_PAXOS);
    if (plant_is(PLANT_READS_UNLOCKED) && is_intent && a->proposal.mutation.n == 0)
        bent.what = ROUND_LOOK;
    if (plant_is(PLANT_WRITTEN_AT_ONCE) && is_intent) { /* as a decision just before it */
        bent.base.ballot = (struct ballot){a->proposal.ballot.us, a->proposal.ballot.proposer - 1};
        bent.base.mutation = a->proposal.mutation;
    }
    __real_ask_put(out, &bent);
}

/* --- Only who meets an intent has it finished ------------------------------------------------- */

WRAPS(proposer_finish);
void __wrap_proposer_finish(struct proposer *p, const struct proposal *intent)
{
    /* A ballot has the number of its node in its highest bits. */
    const struct view *v = sim_level_writer()->machines.shards[0].host.coord.view;
    if (v->self < v->members_count && intent->ballot.proposer >> 48 != v->members[v->self].number)
        coverage_reach(SITUATION_FINISHED_BY_OTHER);
    if (!plant_is(PLANT_LEFTOVERS_STAY))
        __real_proposer_finish(p, intent);
}

/* --- Time ------------------------------------------------------------------------------------- */

WRAPS(proposal_decode);
err_t __wrap_proposal_decode(struct bytes b, struct proposal *out)
{
    TRY(__real_proposal_decode(b, out));
    if (plant_is(PLANT_EXPIRY_BY_OWN_CLOCK))
        out->time_s = 0;
    return OK;
}

int64_t __real_modify_element_ticks(struct bytes uuid);
int64_t __wrap_modify_element_ticks(struct bytes uuid);
int64_t __wrap_modify_element_ticks(struct bytes uuid)
{
    return plant_is(PLANT_PREPENDED_BY_CLOCK) ? uuid_ticks(uuid)
                                              : __real_modify_element_ticks(uuid);
}

/* --- What was read, or decided long ago, stays on the replicas that have it ------------------- */

WRAPS(write_back_take);
uint32_t __wrap_write_back_take(struct write_back *w, uint32_t voter,
                                const struct round_reply *reply)
{
    if (plant_is(PLANT_OLD_DECISION_SKIPPED))
        w->copied = UINT32_MAX;
    if (!plant_is(PLANT_NOT_WRITTEN_BACK))
        return __real_write_back_take(w, voter, reply);
    w->replies[voter] = memcpy(arena_new(w->arena, struct round_reply), reply, sizeof *reply);
    w->held |= UINT32_C(1) << voter;
    w->is_stable = true;
    return 0;
}

WRAPS(mend_copy);
void __wrap_mend_copy(const struct mend *m, const struct read_command *rows,
                      struct message_write *w, struct message_queue *out)
{
    coverage_reach(SITUATION_OLD_DECISION_COPIED);
    __real_mend_copy(m, rows, w, out);
}

/* --- Replicas take what was planned with an outdated table ------------------------------------ */

WRAPS(view_refuses_outdated);
bool __wrap_view_refuses_outdated(const struct view *v, uint64_t epoch, const struct uuid *table_id)
{
    return coverage_reach_if(SITUATION_OUTDATED_WRITE,
                             !plant_is(PLANT_OUTDATED_TAKEN) &&
                                 !plant_is(PLANT_DIRECTORY_UNFENCED) &&
                                 !plant_is(PLANT_EXPIRY_BY_OLD_SCHEMA) &&
                                 __real_view_refuses_outdated(v, epoch, table_id));
}
