/* Bugs, planted to prove that the checks find them. Production code knows nothing of this: the
 * linker puts these functions in front of the real ones (--wrap, see CMakeLists.txt), in this
 * program only, and each passes on unless its bug is set. */
#include "cql/data/reconcile.h"
#include "repair/hints.h"
#include "tests/sim/sim.h"

static const char *const names[] = {
#define X(name, text, seed) text,
#include "tests/sim/plants.def"
#undef X
};
static const uint64_t seeds[] = {
#define X(name, text, seed) seed,
#include "tests/sim/plants.def"
#undef X
};
static int planted = -1, sought = -1;

bool plant_is(enum plant bug)
{
    return planted == (int)bug;
}

bool plant_is_sought(enum plant bug)
{
    return sought == (int)bug;
}

bool plant_is_any(void)
{
    return sought >= 0;
}

bool plant_is_of_edges(void)
{
    return sought >= PLANT_EXPIRY_BY_OWN_CLOCK && sought <= PLANT_OUTDATED_TAKEN;
}

/* Three replicas, which are often cut off from each other, and nothing but requests mends them. */
static void drift_apart(struct sim_options *o)
{
    o->nodes_count = o->factor[0] = 3;
    o->dcs_count = 1;
    o->factor[1] = o->factor[2] = 0;
    for (uint32_t i = 0; i < 3; i++) {
        o->node_dc[i] = 0;
        o->node_shards[i] = o->node_loops[i] = 1;
    }
    o->late_nodes = o->going = o->dying = 0;
    o->oracle = o->hints = o->by_time = o->repairs_at_end = o->auto_repair = o->clients_in_one_dc =
        false;
    o->repair_us = o->move_us = o->away_us = o->gc_grace_s = 0;
    o->read_repair = o->monotonic = true;
    o->write_level = o->read_level = CL_QUORUM;
    o->weak_percent = 40;
    o->partition_us = o->pause_us = o->reset_us = 1000000;
}

/* Only who moves replicas finds these: all clusters do. */
static void move_replicas(struct sim_options *o)
{
    if (o->nodes_count == 1 || o->by_time || o->gc_grace_s)
        return;
    o->oracle = true; /* members neither come nor go */
    o->late_nodes = o->going = o->dying = 0;
    o->auto_repair = o->repairs_at_end = false;
    o->repair_us = 0;
    o->move_us = 50000;
    o->operations = 1000;
    for (uint32_t d = 0; d < o->dcs_count; d++)
        o->factor[d] -= o->factor[d] > 1;
}

/* One write in two is on one replica only, until it is read: one that leaves perhaps. */
static void leave_with_few_copies(struct sim_options *o)
{
    if (o->going == 0)
        return;
    o->dying = 0;
    o->hints = o->repairs_at_end = o->auto_repair = false;
    o->repair_us = o->gc_grace_s = 0;
    o->write_level = CL_ONE;
    o->read_level = CL_ALL;
    o->clients_in_one_dc = false;
    o->partition_us = 500000;
}

/* Nodes join, and miss writes meanwhile that nothing but hints brings them. */
static void miss_writes(struct sim_options *o)
{
    uint32_t most = o->nodes_count - o->dcs_count;
    if (most == 0 || o->by_time)
        return;
    o->oracle = false;
    o->going = o->dying = 0;
    o->late_nodes = most < 3 ? most : 3;
    for (uint32_t d = 0; d < o->dcs_count; d++) {
        uint32_t nodes = (o->nodes_count - o->late_nodes + o->dcs_count - 1 - d) / o->dcs_count;
        o->factor[d] = o->factor[d] > nodes ? nodes : o->factor[d];
    }
    o->hints = true;
    o->repairs_at_end = o->auto_repair = o->read_repair = o->monotonic = false;
    o->repair_us = o->gc_grace_s = 0;
    o->move_us = o->kill_us = o->disk_error_us = o->disk_full_us = o->slow_disk_us = 0;
    o->jump_us = o->skew_us_max = o->pause_us = 0;
    o->partition_us = o->reset_us = 2000000;
    o->operations = 1500;
    o->think_us = 3000;
}

/* Only nodes die, often and for long; nothing but hints brings them what they missed, and those are
 * held back. */
static void come_back_behind(struct sim_options *o)
{
    o->pause_us = o->jump_us = o->slow_disk_us = o->disk_error_us = o->disk_full_us = o->reset_us =
        o->partition_us = o->clog_us = 0;
    o->late_nodes = o->going = o->dying = 0;
    o->repairs_at_end = o->auto_repair = o->read_repair = o->monotonic = false;
    o->repair_us = o->gc_grace_s = 0;
    o->weak_percent = 0;
    o->kill_us = 5000000;
    o->holds_hints = true;
}

/* Datacenters are cut off from each other, and nothing brings them level but the sync of new
 * votes. */
static void vote_apart(struct sim_options *o)
{
    o->hints = o->repairs_at_end = o->auto_repair = o->read_repair = o->monotonic = false;
    o->repair_us = o->gc_grace_s = 0;
    o->kill_us = 0;
    o->partition_us = 2000000;
    o->weak_percent = 0;
}

/* A small datacenter with three replicas, in which nothing goes wrong by chance, and reads mend
 * nothing: what a planted bug does there stays to be seen. */
static void keep_quiet(struct sim_options *o, uint32_t nodes)
{
    o->nodes_count = nodes;
    o->dcs_count = 1;
    o->factor[0] = 3;
    o->num_tokens = 4;
    for (uint32_t i = 0; i < nodes; i++) {
        o->node_dc[i] = o->node_rack[i] = 0;
        o->node_shards[i] = o->node_loops[i] = 1;
    }
    o->pause_us = o->jump_us = o->slow_disk_us = o->disk_error_us = o->disk_full_us = o->reset_us =
        o->partition_us = o->clog_us = o->kill_us = o->repair_us = o->away_us = o->skew_us_max = 0;
    o->late_nodes = o->going = o->dying = o->replaced = o->weak_percent = 0;
    o->gc_grace_s = 0;
    o->oracle = o->by_time = o->wrecks = o->cancels = o->alters = o->clients_in_one_dc = false;
    o->hints = o->repairs_at_end = o->auto_repair = o->read_repair = o->monotonic = false;
    o->write_level = o->read_level = CL_QUORUM;
    o->clients_count = 2;
}

/* One node leaves, and sim_conspire() sees to it that a write is on it and on another one only,
 * which is away. With a token each there are some that gain nothing, for which nobody waits. */
static void leave_with_the_newest(struct sim_options *o)
{
    keep_quiet(o, 6);
    o->num_tokens = 1;
    o->wrecks = o->plots = true;
    o->going = 1;
    o->kill_us = 600000000;
    o->clients_count = SIM_CLIENTS_MAX;
    o->operations = 5000;
    o->think_us = 50000;
}

/* One node leaves while another is away, which then lacks nothing but what it was to get. */
static void leave_one_out(struct sim_options *o)
{
    keep_quiet(o, 6);
    o->hints = o->leaves_out = true;
    o->going = 1;
    o->pass_over_us = 2000000;
    o->write_level = CL_ALL;
    o->read_level = CL_ONE;
    o->operations = 800;
    o->think_us = 100000;
}

/* Deletions are forgotten within seconds, while replicas change: they do so several times, or a
 * node joins that is away meanwhile. */
static void forget_soon(struct sim_options *o)
{
    keep_quiet(o, 4);
    o->hints = o->auto_repair = true;
    o->gc_grace_s = 5;
    o->propagation_delay_s = 2;
    o->repair_us = 2000000;
    o->operations = 700;
    o->think_us = 200000;
    o->alters = sought == PLANT_NOT_EMPTIED;
    if (o->alters)
        return;
    o->strands = true;
    o->late_nodes = 1;
    o->late_us = 15000000;
}

/* Writes are still on their way to a replica when their table is emptied. */
static void empty_tables(struct sim_options *o)
{
    keep_quiet(o, 3);
    o->hints = true;
    o->clog_us = 200000;
    o->operations = 600;
    o->think_us = 50000;
}

/* A node dies with a batch of which it is one of two replicas, the other being out of reach. */
static void orphan_batches(struct sim_options *o)
{
    keep_quiet(o, 5);
    o->factor[0] = 2;
    o->hints = o->orphans = true;
    o->going = 1;
    o->dying = 1 << o->going;
    o->clients_count = SIM_CLIENTS_MAX;
    o->operations = 1000;
    o->think_us = 100000;
}

/* Many clients on the same rows, in a small cluster whose messages are held up. */
static void contend(struct sim_options *o)
{
    *o = (struct sim_options){.nodes_count = 4,
                              .dcs_count = 1,
                              .oracle = true,
                              .factor = {3},
                              .node_shards = {1, 1, 1, 1},
                              .node_loops = {1, 1, 1, 1},
                              .num_tokens = 2,
                              .sync_mode = SYNC_GROUP,
                              .memtable_bytes_max = 1 << 20,
                              .segment_bytes = 1 << 18,
                              .log_bytes_max = 1 << 21,
                              .clients_count = SIM_CLIENTS_MAX,
                              .operations = 800,
                              .think_us = o->think_us / 4,
                              .protocol_version = 5,
                              .write_level = CL_QUORUM,
                              .read_level = CL_QUORUM,
                              .skew_us_max = o->skew_us_max,
                              .latency_us_min = 50,
                              .latency_us_max = 3000,
                              .sync_us_max = o->sync_us_max,
                              .kill_us = o->kill_us / 4,
                              .reset_us = 50000,
                              .clog_us = o->clog_us / 8};
}

void plant_options(struct sim_options *o)
{
    if (sought >= PLANT_INTENT_OVERTAKEN && sought <= PLANT_LEFTOVERS_STAY)
        contend(o);
    if (sought == PLANT_OLD_DECISION_SKIPPED || sought == PLANT_NOT_WRITTEN_BACK ||
        sought == PLANT_OUTDATED_TAKEN || sought == PLANT_MENDED_WITHOUT_LOG)
        drift_apart(o);
    if (sought == PLANT_EMPTIED_AT_LEVEL)
        orphan_batches(o);
    if (sought == PLANT_HORIZON_MOVES || sought == PLANT_NOT_EMPTIED)
        forget_soon(o);
    if (sought == PLANT_INCARNATION_UNCHECKED)
        empty_tables(o);
    if (sought == PLANT_MISSED_COUNTS)
        leave_one_out(o);
    if (sought == PLANT_LACKING_PRESENT || sought == PLANT_DROPPED_EARLY)
        leave_with_the_newest(o);
    o->counts |= sought == PLANT_COUNTER_ID_KEPT || sought == PLANT_COUNTER_SENT_AGAIN;
    if (sought == PLANT_COUNTER_ID_KEPT)
        sim_options_forget(o);
    if (sought == PLANT_LEAVING_UNSYNCED)
        leave_with_few_copies(o);
    if (sought == PLANT_NO_FENCE || sought == PLANT_LANE_EPOCH || sought == PLANT_OLD_SET_ONLY)
        move_replicas(o);
    sim_searches |= sought == PLANT_FOUND_BY_FIRST || sought == PLANT_ENTRIES_KEPT;
    if (sought == PLANT_HINTS_TO_OLD)
        miss_writes(o);
    if (sought == PLANT_BEHIND_IGNORED)
        come_back_behind(o);
    if (sought == PLANT_OLD_VOTES_DROPPED)
        vote_apart(o);
    if (sought == PLANT_DIGEST_WITHOUT_TOMBSTONES && o->gc_grace_s == 0) {
        /* Only reads bring replicas level. */
        o->hints = o->repairs_at_end = o->auto_repair = false;
        o->repair_us = 0;
    }
}

bool plant_set(const char *name, bool harmless)
{
    for (int i = 0; i < PLANT_COUNT; i++)
        if (strcmp(name, names[i]) == 0) {
            sought = i;
            planted = harmless ? -1 : i;
            sim_sloppy |= i == PLANT_HOME_STANDS_IN || i == PLANT_BEHIND_IGNORED ||
                          i == PLANT_OLD_VOTES_DROPPED;
            sim_access = i >= PLANT_PERMITTED_FOR_GOOD && i <= PLANT_NO_MAJORITY;
            sim_pressure = i >= PLANT_LIMIT_FROM_PARSING && i <= PLANT_SILENCE_UNSEEN;
            sim_transactions |= i >= PLANT_INTENT_OVERTAKEN && i <= PLANT_OUTDATED_TAKEN;
            sim_space |= i >= PLANT_ROWS_BEFORE_DROPS && i <= PLANT_COPY_FALLS_BEHIND;
            sim_changes = i >= PLANT_LACKING_PRESENT && i <= PLANT_DROPPED_EARLY;
            sim_logs = i >= PLANT_LOG_ROWS_STRANDED && i <= PLANT_RESENT_LOGGED_TWICE;
            sim_changes |= i == PLANT_LOG_ROWS_STRANDED || i == PLANT_LOG_NOT_AWAITED;
            return true;
        }
    return false;
}

uint64_t plant_seed(void)
{
    return seeds[sought];
}

const char *plant_name(uint32_t i)
{
    return i < PLANT_COUNT ? names[i] : NULL;
}

/* --- The log says it is synced, and is not ---------------------------------------------------- */

err_t __real_commitlog_sync(struct commitlog *l, struct fail *fail);
err_t __wrap_commitlog_sync(struct commitlog *l, struct fail *fail);
err_t __wrap_commitlog_sync(struct commitlog *l, struct fail *fail)
{
    return planted == PLANT_LOG_NOT_SYNCED ? OK : __real_commitlog_sync(l, fail);
}

/* --- A write is acknowledged before the log is synced ----------------------------------------- */

uint64_t __real_store_synced_seq(const struct store *s);
uint64_t __wrap_store_synced_seq(const struct store *s);
uint64_t __wrap_store_synced_seq(const struct store *s)
{
    return planted == PLANT_ACK_BEFORE_SYNC ? UINT64_MAX : __real_store_synced_seq(s);
}

/* --- The log forgets what is not in the level yet, or nothing at all -------------------------- */

err_t __real_commitlog_trim(struct commitlog *l, const uint64_t *flushed_seq, struct fail *fail);
err_t __wrap_commitlog_trim(struct commitlog *l, const uint64_t *flushed_seq, struct fail *fail);
err_t __wrap_commitlog_trim(struct commitlog *l, const uint64_t *flushed_seq, struct fail *fail)
{
    uint64_t all[SIM_SHARDS_MAX];
    if (planted == PLANT_LOG_NOT_TRIMMED)
        return OK;
    memset(all, 0xff, sizeof all);
    return __real_commitlog_trim(l, planted == PLANT_LOG_TRIMMED_EARLY ? all : flushed_seq, fail);
}

/* --- Replay leaves records out ---------------------------------------------------------------- */

err_t __real_store_replay(struct store *s, uint64_t seq, struct bytes mutation);
err_t __wrap_store_replay(struct store *s, uint64_t seq, struct bytes mutation);
err_t __wrap_store_replay(struct store *s, uint64_t seq, struct bytes mutation)
{
    if (planted == PLANT_REPLAY_DROPS && seq % 16 == 7)
        return OK;
    return __real_store_replay(s, seq, mutation);
}

/* --- Range tombstones get lost ---------------------------------------------------------------- */

void __real_range_list_add(struct range_list *l, struct arena *a, struct range_tombstone t);
void __wrap_range_list_add(struct range_list *l, struct arena *a, struct range_tombstone t);
void __wrap_range_list_add(struct range_list *l, struct arena *a, struct range_tombstone t)
{
    if (planted != PLANT_RANGE_TOMBSTONE_DROPPED)
        __real_range_list_add(l, a, t);
}

/* --- Of two cells with one timestamp the smaller value wins ----------------------------------- */

/* The one live cell of a row that has nothing else. */
static bool lone_cell(struct bytes body, struct cell *out)
{
    struct row r;
    struct cell more;
    if (body.n == 0 || row_decode(body, &r) != OK || r.marker.timestamp != TIMESTAMP_NONE)
        return false;
    struct cell_iter it = row_cells(&r);
    return cell_next(&it, out) && !(out->flags & (CELL_TOMBSTONE | CELL_EXPIRING)) &&
           !cell_next(&it, &more);
}

err_t __real_row_merge(struct bytes a, struct bytes b, struct deletion covering, struct buf *out,
                       bool *out_empty);
err_t __wrap_row_merge(struct bytes a, struct bytes b, struct deletion covering, struct buf *out,
                       bool *out_empty);
err_t __wrap_row_merge(struct bytes a, struct bytes b, struct deletion covering, struct buf *out,
                       bool *out_empty)
{
    struct cell x, y;
    if (planted == PLANT_TIE_REVERSED && lone_cell(a, &x) && lone_cell(b, &y) &&
        x.timestamp == y.timestamp)
        return bytes_compare(x.value, y.value) < 0
                   ? __real_row_merge(a, BYTES_NULL, covering, out, out_empty)
                   : __real_row_merge(b, BYTES_NULL, covering, out, out_empty);
    return __real_row_merge(a, b, covering, out, out_empty);
}

/* --- Hints are thrown away -------------------------------------------------------------------- */

bool __real_hint_is_useless(const struct schema *s, struct bytes mutation, struct wall_us now);
bool __wrap_hint_is_useless(const struct schema *s, struct bytes mutation, struct wall_us now);
bool __wrap_hint_is_useless(const struct schema *s, struct bytes mutation, struct wall_us now)
{
    return planted == PLANT_HINT_DROPPED || __real_hint_is_useless(s, mutation, now);
}

/* --- A hint is deleted that its target calls too old ------------------------------------------ */

enum hint_outcome __real_hint_outcome_of(err_t err);
enum hint_outcome __wrap_hint_outcome_of(err_t err);
enum hint_outcome __wrap_hint_outcome_of(err_t err)
{
    bool drops = planted == PLANT_STALE_DELETES_HINT && err == ERR_STALE;
    return drops ? HINT_DROPPED : __real_hint_outcome_of(err);
}

/* --- The batchlog lets a batch go as soon as its level is reached ----------------------------- */

bool __real_coord_write_is_settled(struct coord_write *w);
bool __wrap_coord_write_is_settled(struct coord_write *w);
bool __wrap_coord_write_is_settled(struct coord_write *w)
{
    return planted == PLANT_EMPTIED_AT_LEVEL || __real_coord_write_is_settled(w);
}

/* --- What a dead coordinator left of a batch is thrown away ----------------------------------- */

err_t __real_batch_of_row(const struct table *batches, struct bytes body, struct buf *out);
err_t __wrap_batch_of_row(const struct table *batches, struct bytes body, struct buf *out);
err_t __wrap_batch_of_row(const struct table *batches, struct bytes body, struct buf *out)
{
    return planted == PLANT_BATCH_NOT_REPLAYED ? OK : __real_batch_of_row(batches, body, out);
}

/* --- A node that was away for too long starts as if nothing were ------------------------------ */

const struct table *__real_alive_stale_table(const struct schema *s, int64_t alive_s,
                                             int64_t now_s);
const struct table *__wrap_alive_stale_table(const struct schema *s, int64_t alive_s,
                                             int64_t now_s);
const struct table *__wrap_alive_stale_table(const struct schema *s, int64_t alive_s, int64_t now_s)
{
    return planted == PLANT_BACK_LATE_UNTOLD ? NULL : __real_alive_stale_table(s, alive_s, now_s);
}

/* --- A replica that was asked, and did not apply the write, is left no hint ------------------- */

static bool is_hint(const struct message *m)
{
    return !m->is_reply && m->node == 0 && m->verb == VERB_WRITE && m->to == m->from &&
           container_of((struct message *)m, struct message_write, head)->kind == WRITE_LOCAL;
}

enum coord_progress __real_coord_write_reply(struct coord_write *w, struct message *m,
                                             struct message_queue *out);
enum coord_progress __wrap_coord_write_reply(struct coord_write *w, struct message *m,
                                             struct message_queue *out);
enum coord_progress __wrap_coord_write_reply(struct coord_write *w, struct message *m,
                                             struct message_queue *out)
{
    struct message_queue sent = {0};
    plant_counter_reply(m);
    if (planted != PLANT_NO_ANSWER_NO_HINT || m->err == OK)
        return __real_coord_write_reply(w, m, out);
    enum coord_progress progress = __real_coord_write_reply(w, m, &sent);
    for (struct message *x; (x = message_pop(&sent));)
        if (is_hint(x))
            message_reply(out, x, OK);
        else
            message_push(out, x);
    return progress;
}

/* --- A write is acknowledged one answer short of its level ------------------------------------ */

bool __real_level_reached(uint16_t cl, const struct replicas *all, uint32_t acked, bool hinted);
bool __wrap_level_reached(uint16_t cl, const struct replicas *all, uint32_t acked, bool hinted);
bool __wrap_level_reached(uint16_t cl, const struct replicas *all, uint32_t acked, bool hinted)
{
    if (planted == PLANT_ACK_ONE_SHORT && acked)
        acked |= ~acked & -~acked & ((1u << all->count) - 1);
    return __real_level_reached(cl, all, acked, hinted);
}

/* --- Replicas take what was judged by an older view ------------------------------------------- */

bool __real_view_refuses(const struct view *v, uint64_t epoch, const struct uuid *table_id);
bool __wrap_view_refuses(const struct view *v, uint64_t epoch, const struct uuid *table_id);
bool __wrap_view_refuses(const struct view *v, uint64_t epoch, const struct uuid *table_id)
{
    return planted != PLANT_NO_FENCE && __real_view_refuses(v, epoch, table_id);
}

/* --- A message says the epoch of the lane that sends it, not of the view that judges it ------- */

void __real_lane_send(struct lane *l, struct now now, struct message *m, struct message_queue *out);
void __wrap_lane_send(struct lane *l, struct now now, struct message *m, struct message_queue *out);
void __wrap_lane_send(struct lane *l, struct now now, struct message *m, struct message_queue *out)
{
    if (planted == PLANT_LANE_EPOCH)
        m->epoch = 0;
    __real_lane_send(l, now, m, out);
}

/* --- While replicas move only the old ones judge ---------------------------------------------- */

void __real_replicas_in(const struct view *v, const struct keyspace *ks, struct token token,
                        struct replicas *out);
void __wrap_replicas_in(const struct view *v, const struct keyspace *ks, struct token token,
                        struct replicas *out);
void __wrap_replicas_in(const struct view *v, const struct keyspace *ks, struct token token,
                        struct replicas *out)
{
    __real_replicas_in(v, ks, token, out);
    if (plant_is(PLANT_HINTS_TO_OLD))
        plant_note_replicas(token, out);
    if (planted == PLANT_OLD_SET_ONLY)
        out->after = out->before;
}
