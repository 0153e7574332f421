/* Which requests must succeed. The simulator notes for each node until when a fault has troubled
 * it; of a link that is cut, clogged or reset it notes one end, so that the others are fully
 * connected. A node is well for a request if it has had no trouble from SIM_CALM_US before the
 * request began until it ended. A request must succeed if its coordinator is well, and the replicas
 * that are well reach its level in every range, wherever the others' tokens are.
 *
 * exemptions.def lists the exceptions. */
#include "tests/sim/tables.h"

enum {
    /* So many iterations of ks.plus() fit into a round, and are not rehearsed. */
    SHORT_CALL_LOOPS = 512,
    /* Round trips: prepare, accept and commit. */
    PAXOS_TRIPS = 3,
    /* A ballot can be refused without contention: another node's clock is ahead, or a read has made
     * the voters refuse older ballots for all partitions. The operation then needs a second
     * attempt, and before that two trips of waiting and two to reach a leader. */
    UNCONTENDED_TRIPS = 2 * PAXOS_TRIPS + 4,
    CONTENDED_TRIPS = 12,
    /* The rounds start again if the replicas change, or a table becomes outdated. */
    CHANGE_TRIPS = PAXOS_TRIPS,
    /* After its answer an operation still commits on distant replicas. */
    COMMIT_TRIPS = 1,
    /* Replicas begin to finish what a failed operation has left within this time (leftovers.h). */
    LEFTOVER_US = 3000 * 1000,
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

uint64_t sim_mismatches(const struct sim_node *n)
{
    uint64_t count = 0;
    for (uint32_t i = 0; n->up && i < n->node.topology.shards; i++)
        count += n->machines.shards[i].host.coord.metrics.digest_mismatches;
    return count;
}

uint64_t sim_tables_epoch(const struct sim_node *n)
{
    const struct view *v = n->up ? n->machines.shards[0].host.coord.view : NULL;
    const struct keyspace *ks;
    uint64_t epoch = 0;
    for (size_t i = 0; v && (ks = schema_next_keyspace(v->schema, &i));) {
        const struct view_keyspace *k = view_keyspace(v, ks->name);
        if (k && k->tables_epoch > epoch)
            epoch = k->tables_epoch;
    }
    return epoch;
}

/* --- The rule --------------------------------------------------------------------------------- */

/* True if a table of the operation has had the feature at some time. */
static bool may_have(const struct sim *s, const struct sim_op *op, mix_set feature)
{
    struct sim_table *t;
    for (uint32_t i = 0; (t = sim_table_of(s, op, &i));)
        if (t->ever & feature)
            return true;
    return false;
}

/* True if it goes through rounds of votes, or may. */
static bool takes_rounds(const struct sim *s, const struct sim_op *op)
{
    return op->may_contend || may_have(s, op, MIX(TRANSACTIONAL));
}

/* True if the coordinator and enough replicas are well. `without` is NULL, or a node that does not
 * count as a replica. */
static bool has_enough_nodes(const struct sim *s, const struct sim_op *op,
                             const struct sim_node *without)
{
    const struct sim_options *o = &s->options;
    uint32_t lacking[SIM_DCS_MAX] = {0}, local_dc = o->node_dc[op->node];
    if (sim_is_calm(s, op))
        return true;
    for (uint32_t i = 0; i < s->nodes_made; i++)
        lacking[o->node_dc[i]] += !is_well(&s->nodes[i], op) || &s->nodes[i] == without;
    return is_well(&s->nodes[op->node], op) && sim_level_is_met(o, op->level, local_dc, lacking) &&
           (!takes_rounds(s, op) || sim_level_is_met(o, CL_SERIAL, local_dc, lacking));
}

/* --- Exemptions while a node is in trouble ---------------------------------------------------- */

/* A request that has just ended. */
struct outcome {
    const struct sim *sim;
    const struct sim_op *op;
    const struct sim_answer *answer;
};

static bool has_undetected_failure(const struct outcome *x)
{
    for (uint32_t i = 0; i < x->sim->nodes_made; i++) {
        const struct sim_node *n = &x->sim->nodes[i];
        bool is_known_down = is_down(n) && n->killed_us + SIM_CALM_US <= x->op->start_us;
        if (!is_well(n, x->op) && !is_known_down)
            return true;
    }
    return false;
}

/* Other nodes lead LWTs, transactions and counter updates, and store the batchlog. */
static bool may_lack_leader(const struct outcome *x)
{
    return (takes_rounds(x->sim, x->op) || x->op->is_counter_update || x->op->is_logged_batch) &&
           has_undetected_failure(x);
}

/* A sloppy read, also that of an image for the log, may ask all replicas that seem to be up. */
static bool may_ask_failed_replica(const struct outcome *x)
{
    return x->op->is_sloppy && (!x->op->is_write || may_have(x->sim, x->op, MIX(IMAGES))) &&
           has_undetected_failure(x);
}

/* As in Cassandra, a logged batch is kept by another node of the datacenter, if that has any. */
static bool lacks_batchlog(const struct outcome *x)
{
    const struct sim_options *o = &x->sim->options;
    const struct sim_op *op = x->op;
    bool has_others = false;
    for (uint32_t i = 0; i < o->nodes_count && op->is_logged_batch; i++) {
        if (i == op->node || o->node_dc[i] != o->node_dc[op->node])
            continue;
        /* Who comes or goes keeps nothing for others. */
        if (is_well(&x->sim->nodes[i], op) && i < o->nodes_count - o->late_nodes - o->going)
            return false;
        has_others = true;
    }
    return has_others && !sim_is_calm(x->sim, op);
}

/* A node that a change has left out counts only when it has streamed its new ranges. */
static bool needs_missed_ranges(const struct outcome *x)
{
    const struct sim_node *n = x->sim->left_out;
    return n && sim_has_missed_ranges(x->sim, n) && !has_enough_nodes(x->sim, x->op, n);
}

/* The options no longer say what a quorum is. */
static bool has_unknown_quorum(const struct outcome *x)
{
    return x->sim->replication_is_altered && !sim_is_calm(x->sim, x->op);
}

/* --- Exemptions for timeouts ------------------------------------------------------------------ */

static int64_t round_trip_us(const struct sim *s)
{
    return s->options.dcs_count > 1 ? 2 * s->options.dc_latency_us : 0;
}

static uint32_t workload_index(const struct sim *s, const struct sim_op *op)
{
    uint32_t i = 0;
    while (s->workloads[i] != op->workload)
        i++;
    return i;
}

/* Notes until when the nodes may work on the partitions of an operation that has just ended. */
static void note_partitions(struct sim *s, const struct sim_op *op, const struct sim_answer *a)
{
    int64_t *busy_until = s->partition_busy_until[workload_index(s, op)];
    int64_t until =
        s->now_us + (sim_answer_is_ok(a) ? COMMIT_TRIPS * round_trip_us(s)
                                         : LEFTOVER_US + PAXOS_TRIPS * round_trip_us(s));
    for (int i = 0; i < SIM_PARTITIONS; i++)
        if ((op->partitions >> i & 1) && busy_until[i] < until)
            busy_until[i] = until;
}

/* True if another operation on one of its partitions has overlapped it. */
static bool is_contended(const struct sim *s, const struct sim_op *op)
{
    const int64_t *busy_until = s->partition_busy_until[workload_index(s, op)];
    for (int i = 0; i < SIM_PARTITIONS; i++)
        if ((op->partitions >> i & 1) && busy_until[i] > op->start_us)
            return true;
    for (uint32_t i = 0; i < s->options.clients_count; i++) {
        const struct sim_op *other = &s->clients[i].op;
        if (s->clients[i].busy && other != op && other->workload == op->workload &&
            (other->partitions & op->partitions))
            return true;
    }
    return false;
}

/* Returns how long so many round trips of Paxos take. */
static int64_t rounds_us(const struct outcome *x, int64_t trips)
{
    const struct sim *s = x->sim;
    bool changes = s->options.late_nodes || s->options.going || s->counts.gone ||
                   s->replication_is_altered || sim_has(s, MIX(TOKEN_MOVES));
    bool is_outdated = sim_tables_epoch(&s->nodes[x->op->node]) > x->op->tables_epoch;
    return (trips + (changes + is_outdated) * CHANGE_TRIPS) * round_trip_us(s);
}

/* Returns how long an LWT may take on a partition that others want. Long function calls make it
 * wait for its turn twice. */
static int64_t contended_us(const struct outcome *x)
{
    return rounds_us(x, CONTENDED_TRIPS) * (x->op->call_loops > SHORT_CALL_LOOPS ? 2 : 1);
}

/* True for a SERIAL read that meets only LWTs, and no transactions. */
static bool is_read_among_lwts(const struct outcome *x)
{
    return x->op->workload == &workload_cas && x->answer->code == CODE_READ_TIMEOUT;
}

static bool contends_far(const struct outcome *x)
{
    /* Transactions that want the same partitions through different queues take turns. */
    int64_t turns = x->op->workload == &workload_cas ? 1 : 3;
    /* Such a read is repeated only while its replicas stay different. */
    if (is_read_among_lwts(x) && x->sim->options.read_repair)
        return false;
    return takes_rounds(x->sim, x->op) && is_contended(x->sim, x->op) &&
           turns * contended_us(x) > CAS_TIMEOUT_US;
}

/* sim_move.c changes the replicas every third round trip, and each change restarts the rounds. */
static bool meets_move(const struct outcome *x)
{
    const struct sim *s = x->sim;
    return takes_rounds(s, x->op) && (s->move_step || s->moved_us > x->op->start_us) &&
           (!is_read_among_lwts(x) || contended_us(x) > CAS_TIMEOUT_US);
}

static bool is_too_far(const struct outcome *x)
{
    return takes_rounds(x->sim, x->op) && !is_read_among_lwts(x) &&
           rounds_us(x, UNCONTENDED_TRIPS) > CAS_TIMEOUT_US;
}

/* True if distance alone explains that a write with images has timed out. The reads of its
 * partitions may have to repair replicas along with their change logs. */
static bool reads_far(const struct outcome *x)
{
    enum { READ_TRIPS = 8 };
    const struct sim *s = x->sim;
    const struct sim_op *op = x->op;
    return op->is_write && may_have(s, op, MIX(IMAGES)) && !level_is_local(op->level) &&
           s->options.read_repair && sim_mismatches(&s->nodes[op->node]) != op->mismatches &&
           (1 + READ_TRIPS) * round_trip_us(s) > WRITE_TIMEOUT_US;
}

/* A write that is under way when its table gets or loses its mode or its log may time out. */
static bool meets_alter(const struct outcome *x)
{
    struct sim_table *t;
    if (x->op->workload == &workload_ended_streams)
        return ended_streams_in_doubt(x->sim, x->op);
    for (uint32_t i = 0; (t = sim_table_of(x->sim, x->op, &i));)
        if (sim_table_is_in_doubt(x->sim, t, MIX(TRANSACTIONAL) | TABLE_LOG, x->op))
            return true;
    return false;
}

/* --- Exemptions for other errors -------------------------------------------------------------- */

/* A statement is prepared on all shards of its node, of which one may be stuck. */
static bool prepares_on_stuck_shard(const struct outcome *x)
{
    return sim_has(x->sim, MIX(STUCK)) && !is_well(&x->sim->nodes[x->op->node], x->op) &&
           strcmp(x->answer->error, "Operation timed out") == 0;
}

/* A table with a log refuses a timestamp that has been on its way for seconds, or seems so. */
static bool is_late_for_log(const struct outcome *x)
{
    return x->answer->code == CODE_INVALID && strstr(x->answer->error, "cdc: ") &&
           x->op->has_timestamp &&
           (!sim_is_calm(x->sim, x->op) || x->sim->options.skew_us_max > 2000000);
}

/* The paging states of a view hold its masked key, and are encrypted while it has the mask. */
static bool has_lost_its_page(const struct outcome *x)
{
    struct sim_table *t;
    for (uint32_t i = 0; (t = sim_table_of(x->sim, x->op, &i));)
        if ((t->altered & MIX(MASKED)) && strstr(x->answer->error, "has got or lost its mask"))
            return true;
    return false;
}

/* --- The check -------------------------------------------------------------------------------- */

/* Classes of errors, as bits. Faults cause only the first two. */
enum errors { TIMEOUT = 1, FAILURE = 2, OTHER = 4, ANY_FAULT = TIMEOUT | FAILURE };

static enum errors class_of(uint16_t code)
{
    switch (code) {
    case CODE_WRITE_TIMEOUT:
    case CODE_READ_TIMEOUT:
    case CODE_CAS_UNKNOWN: return TIMEOUT;
    case CODE_UNAVAILABLE:
    case CODE_OVERLOADED:
    case CODE_TRUNCATE:
    case CODE_READ_FAILURE:
    case CODE_WRITE_FAILURE: return FAILURE;
    default: return OTHER;
    }
}

/* Returns the first exemption that excuses such an error, or EXEMPTION_COUNT. */
static enum exemption find_exemption(const struct outcome *x, enum errors error)
{
    static const struct {
        bool (*applies)(const struct outcome *x);
        enum errors errors;
    } all[EXEMPTION_COUNT] = {
#define X(name, function, errors, ceiling, text) {function, errors},
#include "tests/sim/exemptions.def"
#undef X
    };
    enum exemption e = 0;
    while (e < EXEMPTION_COUNT && !((all[e].errors & error) && all[e].applies(x)))
        e++;
    return e;
}

static void check_error(struct sim *s, const struct sim_op *op, const struct sim_answer *a)
{
    enum errors error = class_of(a->code);
    if (error == OTHER ? a->code >= CODE_SYNTAX && op->may_be_refused
                       : !has_enough_nodes(s, op, NULL))
        return;
    enum exemption e = find_exemption(&(struct outcome){s, op, a}, error);
    if (e < EXEMPTION_COUNT)
        coverage_excuse(e);
    else if (error == OTHER)
        sim_fail(s, "an error that nothing explains: %04x %s for: %s", a->code, a->error, op->text);
    else
        sim_fail(s, "%s at %s through node %u fails though %s well: %04x %s", op->text,
                 consistency_name(op->level), op->node,
                 sim_is_calm(s, op) ? "all nodes are" : "enough replicas are", a->code, a->error);
}

void check_liveness(struct sim *s, const struct sim_op *op, const struct sim_answer *a)
{
    if (op->is_change)
        return;
    if (a->failed)
        check_error(s, op, a);
    else if (!a->lost && !sim_is_calm(s, op) && has_enough_nodes(s, op, NULL) &&
             find_exemption(&(struct outcome){s, op, a}, FAILURE) == EXEMPTION_COUNT)
        coverage_reach(SITUATION_SERVED_BY_QUORUM);
    if (s->options.dcs_count > 1 && takes_rounds(s, op) &&
        sim_tables_epoch(&s->nodes[op->node]) > op->tables_epoch)
        coverage_reach_if(SITUATION_ROUNDS_OUTDATED, sim_is_changing(s));
    note_partitions(s, op, a);
}
