/* Which requests must succeed. The simulator notes for each node until when a fault has troubled
 * it; of a link that is cut, clogged or reset it notes one end, so that the others are fully
 * connected. A node is well for a request if it has had no trouble from SIM_CALM_US before the
 * request began until it ended. A request must succeed if its coordinator is well, and the replicas
 * that are well reach its level in every range, wherever the others' tokens are.
 *
 * Each exception below is one that the manual lists (troubleshooting.md). */
#include "tests/sim/tables.h"

enum {
    /* So many iterations of ks.plus() fit into a round, and are not rehearsed. */
    SHORT_CALL_LOOPS = 512,
    CAS_TIMEOUT_US = 1800 * 1000,  /* cas_contention_timeout */
    WRITE_TIMEOUT_US = 2000 * 1000 /* write_request_timeout */
};

void sim_trouble(struct sim_node *n, int64_t us)
{
    int64_t until = n->sim->now_us + us;
    n->troubled_until = until > n->troubled_until ? until : n->troubled_until;
}

bool sim_is_calm_since(const struct sim_node *n, int64_t since_us)
{
    return n->troubled_until == 0 || n->troubled_until + SIM_CALM_US <= since_us;
}

void sim_trouble_all(struct sim *s, int64_t us)
{
    for (uint32_t i = 0; i < s->options.nodes_count; i++)
        sim_trouble(&s->nodes[i], us);
}

static bool is_down(const struct sim_node *n)
{
    return !n->up && n->kills && !n->is_gone;
}

static bool is_well(const struct sim_node *n, const struct sim_op *op)
{
    return !is_down(n) && !n->replaces && sim_is_calm_since(n, op->start_us);
}

bool sim_is_calm(const struct sim *s, const struct sim_op *op)
{
    for (uint32_t i = 0; i < s->nodes_made; i++)
        if (!is_well(&s->nodes[i], op))
            return false;
    return true;
}

bool sim_level_is_met(const struct sim_options *o, uint16_t level, uint32_t local_dc,
                      const uint32_t *lacking)
{
    uint32_t all = 0, left = 0;
    bool each_quorum = true, local_quorum = false, local_one = false;
    for (uint32_t d = 0; d < o->dcs_count; d++) {
        uint32_t here = o->factor[d] > lacking[d] ? o->factor[d] - lacking[d] : 0;
        all += o->factor[d];
        left += here;
        each_quorum &= 2 * here > o->factor[d];
        local_quorum |= d == local_dc && 2 * here > o->factor[d];
        local_one |= d == local_dc && here > 0;
    }
    switch (level) {
    case CL_ANY:
    case CL_ONE: return left > 0;
    case CL_LOCAL_ONE: return local_one;
    case CL_LOCAL_QUORUM: return local_quorum;
    case CL_EACH_QUORUM: return each_quorum;
    case CL_SERIAL:
    case CL_QUORUM: return 2 * left > all;
    default: return left == all;
    }
}

/* True if it goes through rounds of votes, or may. */
static bool takes_rounds(const struct sim *s, const struct sim_op *op)
{
    struct sim_table *t;
    for (uint32_t i = 0; (t = sim_table_of(s, op, &i));)
        if (t->ever & MIX(TRANSACTIONAL))
            return true;
    return op->may_contend;
}

/* Others lead conditional updates, transactions and updates of counters, and keep the batchlog. A
 * sloppy read, also that of an image for the log, may ask all replicas that seem to be up. */
static bool depends_on_one(const struct sim *s, const struct sim_op *op)
{
    return takes_rounds(s, op) || op->is_counter_update || op->is_logged_batch ||
           (op->is_sloppy && (!op->is_write || (sim_table_named(s, "orders")->ever & MIX(IMAGES))));
}

/* As in Cassandra, a logged batch is kept by another node of the datacenter, if that has any. */
static bool lacks_batchlog(const struct sim *s, const struct sim_op *op)
{
    const struct sim_options *o = &s->options;
    bool has_others = false;
    for (uint32_t i = 0; i < o->nodes_count && op->is_logged_batch; i++) {
        if (i == op->node || o->node_dc[i] != o->node_dc[op->node])
            continue;
        /* Who comes or goes keeps nothing for others. */
        if (is_well(&s->nodes[i], op) && i < o->nodes_count - o->late_nodes - o->going)
            return false;
        has_others = true;
    }
    return has_others;
}

bool sim_must_succeed(const struct sim *s, const struct sim_op *op)
{
    const struct sim_options *o = &s->options;
    uint32_t lacking[SIM_DCS_MAX] = {0}, local_dc = o->node_dc[op->node];
    if (sim_is_calm(s, op))
        return true;
    /* The options no longer say what a quorum is. */
    if (!is_well(&s->nodes[op->node], op) || s->replication_is_altered || lacks_batchlog(s, op))
        return false;
    for (uint32_t i = 0; i < s->nodes_made; i++) {
        const struct sim_node *n = &s->nodes[i];
        bool is_known_down = is_down(n) && n->killed_us + SIM_CALM_US <= op->start_us;
        if (!is_well(n, op) && !is_known_down && depends_on_one(s, op))
            return false;
        /* A node that a change has left out counts only when it has streamed its new ranges. */
        lacking[o->node_dc[i]] +=
            !is_well(n, op) || (n == s->left_out && sim_has_missed_ranges(s, n));
    }
    return sim_level_is_met(o, op->level, local_dc, lacking) &&
           (!takes_rounds(s, op) || sim_level_is_met(o, CL_SERIAL, local_dc, lacking));
}

/* True if distance alone explains that time was up: who updates a partition that others want may
 * need a dozen trips to its replicas and back, and three more when these change meanwhile. With
 * sim_move.c they do so every third trip: far away that can use up the time of a read, too. */
static bool is_far(const struct sim *s, const struct sim_op *op, uint16_t code)
{
    const struct sim_options *o = &s->options;
    bool change = o->late_nodes || o->going || s->counts.gone || s->replication_is_altered;
    bool moves = sim_has(s, MIX(MOVES));
    int64_t us = o->dcs_count > 1 ? (change ? 30 : 24) * o->dc_latency_us : 0;
    if (!takes_rounds(s, op))
        return false;
    if (op->call_loops > SHORT_CALL_LOOPS) /* long calls make it wait for its turn twice */
        us *= 2;
    /* Transactions that want the same partitions through different queues take turns. */
    if (op->workload != &workload_cas)
        return moves || 3 * us > CAS_TIMEOUT_US;
    if (code == CODE_READ_TIMEOUT) /* replicas that stay different are read again and again */
        return (moves || !o->read_repair) && us > CAS_TIMEOUT_US;
    return moves || us > CAS_TIMEOUT_US;
}

uint64_t sim_mismatches(const struct sim_node *n)
{
    uint64_t count = 0;
    for (uint32_t i = 0; n->up && i < n->node.topology.shards; i++)
        count += n->machines.shards[i].host.coord.metrics.digest_mismatches;
    return count;
}

/* True if distance alone explains that a write with images has timed out. The reads of its
 * partitions may have to repair replicas along with their change logs. */
static bool reads_far(const struct sim *s, const struct sim_op *op)
{
    enum { READ_TRIPS = 8 };
    struct sim_table *t;
    int64_t trips = 1;
    if (s->options.dcs_count == 1 || level_is_local(op->level) || !s->options.read_repair ||
        !op->is_write || sim_mismatches(&s->nodes[op->node]) == op->mismatches)
        return false;
    for (uint32_t i = 0; (t = sim_table_of(s, op, &i));)
        trips = t->ever & MIX(IMAGES) ? 1 + READ_TRIPS : trips;
    return trips * 2 * s->options.dc_latency_us > WRITE_TIMEOUT_US;
}

/* A write that is under way when its table gets or loses its mode or its log may time out. */
static bool meets_alter(const struct sim *s, const struct sim_op *op)
{
    struct sim_table *t;
    for (uint32_t i = 0; (t = sim_table_of(s, op, &i));)
        if (sim_table_is_in_doubt(s, t, MIX(TRANSACTIONAL) | TABLE_LOG, op))
            return true;
    return false;
}

/* A table with a log refuses a timestamp that has been on its way for seconds, or seems so. */
static bool is_late_for_log(const struct sim *s, const struct sim_op *op, const char *error)
{
    return strstr(error, "cdc: ") && op->has_timestamp &&
           (!sim_is_calm(s, op) || s->options.skew_us_max > 2000000);
}

/* The paging states of a view hold its masked key, and are encrypted while it has the mask. */
static bool has_lost_its_page(const struct sim *s, const struct sim_op *op, const char *error)
{
    struct sim_table *t;
    for (uint32_t i = 0; (t = sim_table_of(s, op, &i));)
        if ((t->altered & MIX(MASKED)) && strstr(error, "has got or lost its mask"))
            return true;
    return false;
}

void check_liveness(struct sim *s, const struct sim_op *op, const struct sim_answer *a)
{
    bool is_late = a->code == CODE_WRITE_TIMEOUT || a->code == CODE_READ_TIMEOUT ||
                   a->code == CODE_CAS_UNKNOWN;
    bool is_of_fault = is_late || a->code == CODE_UNAVAILABLE || a->code == CODE_OVERLOADED ||
                       a->code == CODE_TRUNCATE || a->code == CODE_READ_FAILURE ||
                       a->code == CODE_WRITE_FAILURE;
    if (!a->failed) {
        if (!a->lost && !op->is_change && !sim_is_calm(s, op) && sim_must_succeed(s, op))
            coverage_reach(SITUATION_SERVED_BY_QUORUM);
        return;
    }
    /* A statement is prepared on all shards of its node, of which one may be stuck. */
    is_of_fault |= sim_has(s, MIX(STUCK)) && !is_well(&s->nodes[op->node], op) &&
                   strcmp(a->error, "Operation timed out") == 0;
    if (op->is_change || (a->code == CODE_INVALID && is_late_for_log(s, op, a->error)) ||
        (a->code >= CODE_SYNTAX && op->may_be_refused) || has_lost_its_page(s, op, a->error))
        return;
    if (!is_of_fault)
        sim_fail(s, "an error that nothing explains: %04x %s for: %s", a->code, a->error, op->text);
    if (sim_must_succeed(s, op) &&
        !(is_late && (is_far(s, op, a->code) || reads_far(s, op) || meets_alter(s, op))))
        sim_fail(s, "%s at %s through node %u fails though %s well: %04x %s", op->text,
                 consistency_name(op->level), op->node,
                 sim_is_calm(s, op) ? "all nodes are" : "enough replicas are", a->code, a->error);
}
