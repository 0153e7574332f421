/* Checks the invariants of the product's state machines after each of their events. */
#include "cql/base/hash.h"
#include "server/paxos/ask.h"
#include "server/paxos/voter.h"
#include "tests/sim/sim.h"
#include "tests/wrap.h"

/* --- Reads ------------------------------------------------------------------------------------ */

WRAPS(coord_read_reply);
enum coord_progress __wrap_coord_read_reply(struct coord_read *r, struct message *m,
                                            struct message_queue *out)
{
    enum coord_progress p = __real_coord_read_reply(r, m, out);
    coord_read_check_invariants(r);
    return p;
}

WRAPS(coord_read_tick);
enum coord_progress __wrap_coord_read_tick(struct coord_read *r, struct message_queue *out)
{
    enum coord_progress p = __real_coord_read_tick(r, out);
    coord_read_check_invariants(r);
    return p;
}

/* --- Jobs on the data file, and writes that wait ---------------------------------------------- */

WRAPS(shard_end_turn);
void __wrap_shard_end_turn(struct shard *s)
{
    __real_shard_end_turn(s);
    shard_check_invariants(s);
}

/* --- Control, and the acceptor of the metadata log -------------------------------------------- */

WRAPS(control_message);
void __wrap_control_message(struct control *c, struct now now, struct message *m)
{
    __real_control_message(c, now, m);
    control_check_invariants(c);
}

WRAPS(control_tick);
void __wrap_control_tick(struct control *c, struct now now)
{
    __real_control_tick(c, now);
    control_check_invariants(c);
}

/* --- The acceptor of lightweight transactions ----------------------------------------------------
 *
 * Its state is spread over its table, its memory and its ceiling, so it is judged by its replies.
 * It must promise only ballots above its last vote, and accept none below. A restart may lose a
 * vote that was not sent yet, and a new epoch may take the range away, so both begin a new
 * record. */

enum { VOTES = 4096 };

static struct last_vote {
    uint64_t id; /* a hash of the voter and the partition */
    struct ballot ballot;
} votes[VOTES];
static const struct message_bytes *question;

void check_invariants_begin(void)
{
    memset(votes, 0, sizeof votes);
}

static void check_vote(const struct sim_node *n, const struct ask *a, const struct round_reply *r)
{
    const uint64_t voter[] = {n->index, n->life,
                              n->machines.shards[question->head.to].host.coord.view->epoch,
                              load_be64(a->table_id.b), load_be64(a->table_id.b + 8)};
    uint64_t id = hash_bytes(a->key, hash_bytes(bytes_of(voter, sizeof voter), 0));
    struct last_vote *last = &votes[id % VOTES];
    bool is_promise = a->what == ROUND_PREPARE;
    struct ballot ballot = is_promise ? a->ballot : a->proposal.ballot;
    if (ballot_compare(r->bound, ballot) < 0)
        sim_fail(n->sim, "node %u votes for a ballot, and reports a lower bound", n->index);
    if (last->id == id && ballot_compare(ballot, last->ballot) < (is_promise ? 1 : 0))
        sim_fail(n->sim, "node %u %s ballot %lld after its vote for %lld", n->index,
                 is_promise ? "promises" : "accepts", (long long)ballot.us,
                 (long long)last->ballot.us);
    *last = (struct last_vote){id, ballot};
}

WRAPS(voter_serve);
bool __wrap_voter_serve(struct voter *v, struct message *m)
{
    question = container_of(m, struct message_bytes, head);
    return __real_voter_serve(v, m);
}

WRAPS(ask_put_reply);
void __wrap_ask_put_reply(struct buf *out, const struct round_reply *r, struct bytes rows)
{
    struct ask a;
    ensure(out == &question->reply && ask_get(buf_bytes(&question->request), &a) == OK);
    if ((a.what == ROUND_PREPARE || a.what == ROUND_ACCEPT) && !r->refused &&
        !sim_level_writer()->ghost)
        check_vote(sim_level_writer(), &a, r);
    __real_ask_put_reply(out, r, rows);
}
