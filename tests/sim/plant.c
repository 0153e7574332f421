/* Bugs, planted to prove that the checks find them. Production code knows nothing of this: the
 * linker puts these functions in front of the real ones (--wrap, see CMakeLists.txt), in this
 * program only, and each passes on unless its bug is set. */
#include "cql/data/reconcile.h"
#include "cql/schema/patch.h"
#include "repair/hints.h"
#include "repair/local.h"
#include "server/run/alive.h"
#include "tests/sim/check_copies.h"
#include "tests/sim/deletions.h"
#include "tests/sim/faults.h"
#include "tests/sim/lost_messages.h"
#include "tests/wrap.h"

static const struct {
    const char *name;
    const char *mix;
} plants[] = {
#define X(name, text, tier, seed, mix) {text, mix},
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

bool plant_set(const char *name, bool harmless, struct mix_wish *wish)
{
    for (sought = 0; sought < PLANT_COUNT && strcmp(name, plants[sought].name) != 0;)
        sought++;
    if (sought == PLANT_COUNT)
        return false;
    planted = harmless ? -1 : sought;
    wish->only = true;
    for (const char *at = plants[sought].mix; *at; at += strspn(at, " ")) {
        size_t n = strcspn(at, " ");
        ensure(mix_wish_add(wish, bytes_of(at, n)) || deletion_pairs_choose(bytes_of(at, n)));
        at += n;
    }
    struct mix_wish small = *wish;
    small.forced |= MIX(SMALL);
    if (mix_is_possible(&small))
        *wish = small;
    return true;
}

const char *plant_name(uint32_t i)
{
    return i < PLANT_COUNT ? plants[i].name : NULL;
}

/* --- The log says it is synced, and is not ---------------------------------------------------- */

WRAPS(commitlog_sync);
err_t __wrap_commitlog_sync(struct commitlog *l, struct fail *fail)
{
    return planted == PLANT_LOG_NOT_SYNCED ? OK : __real_commitlog_sync(l, fail);
}

/* --- A write is acknowledged before the log is synced ----------------------------------------- */

WRAPS(store_synced_seq);
uint64_t __wrap_store_synced_seq(const struct store *s)
{
    return planted == PLANT_ACK_BEFORE_SYNC ? UINT64_MAX : __real_store_synced_seq(s);
}

/* --- The log forgets what is not in the level yet, or nothing at all -------------------------- */

WRAPS(commitlog_trim);
err_t __wrap_commitlog_trim(struct commitlog *l, const uint64_t *flushed_seq, struct fail *fail)
{
    uint64_t all[SIM_SHARDS_MAX];
    if (planted == PLANT_LOG_NOT_TRIMMED)
        return OK;
    memset(all, 0xff, sizeof all);
    return __real_commitlog_trim(l, planted == PLANT_LOG_TRIMMED_EARLY ? all : flushed_seq, fail);
}

/* --- Replay leaves records out ---------------------------------------------------------------- */

WRAPS(store_replay);
err_t __wrap_store_replay(struct store *s, uint64_t seq, struct bytes mutation)
{
    deletions_note_replay(s, mutation);
    if (planted == PLANT_REPLAY_DROPS && seq % 16 == 7)
        return OK;
    return __real_store_replay(s, seq, mutation);
}

/* --- Range tombstones get lost ---------------------------------------------------------------- */

WRAPS(range_list_add);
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

WRAPS(row_merge);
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

WRAPS(hint_is_useless);
bool __wrap_hint_is_useless(const struct schema *s, struct bytes mutation, struct wall_us now)
{
    return planted == PLANT_HINT_DROPPED || __real_hint_is_useless(s, mutation, now);
}

/* --- A hint is deleted that its target calls too old ------------------------------------------ */

WRAPS(hint_outcome_of);
enum hint_outcome __wrap_hint_outcome_of(err_t err)
{
    bool drops = planted == PLANT_STALE_DELETES_HINT && err == ERR_STALE;
    return drops ? HINT_DROPPED : __real_hint_outcome_of(err);
}

/* --- The batchlog lets a batch go as soon as its level is reached ----------------------------- */

WRAPS(coord_write_is_settled);
bool __wrap_coord_write_is_settled(struct coord_write *w)
{
    if (lost_messages_keep_batches())
        return false;
    return planted == PLANT_EMPTIED_AT_LEVEL || __real_coord_write_is_settled(w);
}

/* --- What a dead coordinator left of a batch is thrown away ----------------------------------- */

WRAPS(batch_of_row);
err_t __wrap_batch_of_row(const struct table *batches, struct bytes body, struct buf *out)
{
    return planted == PLANT_BATCH_NOT_REPLAYED ? OK : __real_batch_of_row(batches, body, out);
}

/* --- A node that was away for too long starts as if nothing were ------------------------------ */

WRAPS(alive_stale_table);
const struct table *__wrap_alive_stale_table(const struct schema *s, int64_t alive_s, int64_t now_s)
{
    if (planted == PLANT_TOKENS_BAR_START)
        return plant_stale_tokens(s, alive_s, now_s);
    return planted == PLANT_BACK_LATE_UNTOLD ? NULL : __real_alive_stale_table(s, alive_s, now_s);
}

/* --- A replica that was asked, and did not apply the write, is left no hint ------------------- */

static bool is_hint(const struct message *m)
{
    return !m->is_reply && m->node == 0 && m->verb == VERB_WRITE && m->to == m->from &&
           container_of((struct message *)m, struct message_write, head)->kind == WRITE_LOCAL;
}

WRAPS(coord_write_reply);
static bool judges_write;

static enum coord_progress reply_to_write(struct coord_write *w, struct message *m,
                                          struct message_queue *out)
{
    judges_write = true;
    enum coord_progress progress = __real_coord_write_reply(w, m, out);
    judges_write = false;
    return progress;
}

enum coord_progress __wrap_coord_write_reply(struct coord_write *w, struct message *m,
                                             struct message_queue *out)
{
    struct message_queue sent = {0};
    plant_counter_reply(m);
    if (planted != PLANT_NO_ANSWER_NO_HINT || m->err == OK)
        return reply_to_write(w, m, out);
    enum coord_progress progress = reply_to_write(w, m, &sent);
    for (struct message *x; (x = message_pop(&sent));)
        if (is_hint(x))
            message_reply(out, x, OK);
        else
            message_push(out, x);
    return progress;
}

/* --- A write is acknowledged one answer short of its level ------------------------------------ */

WRAPS(level_reached);
bool __wrap_level_reached(uint16_t cl, const struct replicas *all, uint32_t acked, bool hinted)
{
    if (planted == PLANT_ACK_ONE_SHORT && acked)
        acked |= ~acked & -~acked & ((1u << all->count) - 1);
    bool is_reached = __real_level_reached(cl, all, acked, hinted);
    if (is_reached && judges_write)
        check_copies(cl, all, acked);
    return is_reached;
}

/* --- Replicas take what was judged by an older view ------------------------------------------- */

WRAPS(view_refuses);
bool __wrap_view_refuses(const struct view *v, uint64_t epoch, const struct uuid *table_id)
{
    return coverage_reach_if(SITUATION_FENCED,
                             planted != PLANT_NO_FENCE && __real_view_refuses(v, epoch, table_id));
}

/* --- A message says the epoch of the lane that sends it, not of the view that judges it ------- */

WRAPS(lane_send);
void __wrap_lane_send(struct lane *l, struct now now, struct message *m, struct message_queue *out)
{
    sim_trace_message(m);
    if (m->verb == VERB_WRITE && !m->is_reply)
        sim_delay_messages(sim_level_writer(), MOMENT_WRITE);
    if (planted == PLANT_LANE_EPOCH)
        m->epoch = 0;
    if (!lost_messages_include(m))
        return __real_lane_send(l, now, m, out);
    const struct message_write *w = container_of(m, struct message_write, head);
    for (uint16_t i = 0; m->verb == VERB_WRITE && i < w->forward_count; i++)
        message_reply(out, &w->forward[i]->head, ERR_TIMED_OUT);
    message_reply(out, m, ERR_TIMED_OUT);
}

/* --- While replicas move only the old ones judge ---------------------------------------------- */

WRAPS(replicas_in);
void __wrap_replicas_in(const struct view *v, const struct keyspace *ks, struct token token,
                        struct replicas *out)
{
    __real_replicas_in(v, ks, token, out);
    if (plant_is(PLANT_HINTS_TO_OLD))
        plant_note_replicas(token, out);
    if (planted == PLANT_OLD_SET_ONLY)
        out->after = out->before;
}

/* --- The epoch goes on, and the change of the schema is not made ------------------------------ */

WRAPS(schema_patch_apply);
err_t __wrap_schema_patch_apply(const struct schema *base, struct bytes patch, struct schema **out,
                                struct fail *fail)
{
    static uint32_t applied;
    TRY(__real_schema_patch_apply(base, patch, out, fail));
    if (planted != PLANT_SCHEMA_FORKED || ++applied % 8 != 0)
        return OK;
    struct buf b = {0};
    uint64_t epoch = (*out)->epoch;
    uint32_t next_slot = (*out)->next_slot;
    schema_unref(*out);
    schema_encode(base, &b);
    err_t err = schema_decode(buf_bytes(&b), out, fail);
    buf_free(&b);
    if (err == OK) {
        (*out)->epoch = epoch;
        (*out)->next_slot = next_slot;
    }
    return err;
}
