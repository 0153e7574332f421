/* Checks that a thread never sleeps on work. A lost wakeup seldom fails another check, because
 * the next message or periodic tick ends the sleep: it only makes a request slow.
 *
 * After a turn that has left nothing, no machine of the thread may have work that it could do now,
 * and the thread's timer must fire no later than the deadline of any of them. */
#include "tests/sim/sim.h"

static void expect_idle(const struct sim_thread *t, bool has_work, const char *what)
{
    if (has_work)
        sim_fail(t->node->sim, "node %u: thread %u sleeps although work is waiting in %s",
                 t->node->index, t->turn.thread, what);
}

/* A timer that is already due covers every deadline. */
static void expect_timer(const struct sim_thread *t, struct mono_us timer, struct mono_us deadline,
                         const char *what)
{
    if (timer.us > deadline.us && timer.us > t->turn.now.mono.us)
        sim_fail(t->node->sim, "node %u: thread %u sleeps beyond the deadline of %s, in %lld us",
                 t->node->index, t->turn.thread, what,
                 (long long)(deadline.us - t->turn.now.mono.us));
}

static void check_shard(const struct sim_thread *t, const struct shard *s)
{
    expect_idle(t, s->out.head, "the output of a shard");
    expect_idle(t, shard_wants_log(s) && list_empty(&s->log_item), "the log buffer of a shard");
    /* A poll does not tick the shards, so only `due` covers this deadline. */
    expect_timer(t, t->turn.due, shard_deadline(s), "a shard");
    expect_idle(t, s->cold.total && s->cold.count == 0, "the queue of parked reads");
    if (s->cold.count)
        expect_timer(t, turn_deadline(&t->turn), s->cold.due, "a parked read");
}

static void check_loop(const struct sim_thread *t)
{
    const struct turn *turn = &t->turn;
    const struct machines *m = turn->machines;
    expect_idle(t, m->gates[turn->thread].count, "the gate");
    /* Batches may wait for those that the log has, because its replies wake the thread. */
    expect_idle(t, !list_empty(&turn->log_line) && list_empty(&turn->log_out), "the log line");
    for (uint32_t i = turn->thread; i < m->node->topology.shards; i += m->loops_count)
        check_shard(t, &m->shards[i]);
}

static void check_control(const struct sim_thread *t)
{
    struct control *c = t->turn.machines->control;
    expect_idle(t, control_out(c)->head, "the output of control");
    expect_idle(t, t->turn.lane && lane_has_news(t->turn.lane), "the lane's reports to control");
    expect_timer(t, t->turn.due, control_deadline(c), "control");
    expect_timer(t, t->turn.due, sim_admin_deadline(t->node), "the admin interface");
}

static void check_log_writer(const struct sim_thread *t)
{
    const struct log_writer *w = &t->turn.machines->log_writer;
    /* A batch that needs a new segment waits for the sync of the old one, whose end wakes the
     * thread. */
    bool is_syncing = w->syncs_begun != w->syncs_ended;
    expect_idle(t, w->out.head || (w->arrived.head && !is_syncing), "the log writer");
    expect_timer(t, t->turn.due, log_writer_deadline(w), "the log writer");
}

static void check_jobs(const struct sim_thread *t)
{
    const struct jobs *j = turn_jobs(&t->turn);
    expect_idle(t, j->out.head, "the output of the jobs");
    expect_timer(t, t->turn.due, jobs_deadline(j), "the jobs");
}

static void check_passwords(const struct sim_thread *t)
{
    const struct machines *m = t->turn.machines;
    const struct passwords *p = &m->passwords[t->turn.thread - turn_first_passwords(m)];
    expect_idle(t, p->out.head, "the output of password hashing");
    expect_timer(t, t->turn.due, passwords_deadline(p), "password hashing");
}

void check_deadlines(const struct sim_thread *t)
{
    expect_idle(t, turn_local(&t->turn)->head, "its own queue");
    if (t->turn.lane)
        expect_timer(t, t->turn.due, lane_deadline(t->turn.lane), "its lane");
    switch (t->turn.kind) {
    case TURN_LOOP: check_loop(t); break;
    case TURN_CONTROL:
        if (!t->node->sim->options.oracle) /* the oracle replaces control */
            check_control(t);
        break;
    case TURN_LOG: check_log_writer(t); break;
    case TURN_JOBS: check_jobs(t); break;
    case TURN_PASSWORDS: check_passwords(t); break;
    }
}
