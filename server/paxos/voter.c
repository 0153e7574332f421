/* See voter.h.
 *
 * Each question is answered in one turn: the state of the rounds is read, changed and written, and
 * with it the rows that a decision brings, these first. Repair brings states from other replicas,
 * apart from their rows. So a decision that this shard does not remember to have written is written
 * once more before it promises anything, unless a tombstone that hides it may be gone.
 *
 * An ACCEPT needs only the ballots of the state, which are recalled from the PREPARE before it; and
 * a COMMIT needs nothing, as storage keeps the newer of two decisions by itself.
 *
 * The witness of an intent is in one mutation with the state that has it as committed: so no
 * failure of power leaves a replica that has gone on and does not know of the transaction. */
#include "server/paxos/voter.h"

#include "cql/base/hash.h"
#include "cql/base/order.h"
#include "cql/data/read_wire.h"
#include "cql/data/result_diff.h"
#include "cql/schema/items.h"
#include "cql/schema/purged.h"
#include "cql/schema/rounds.h"
#include "server/paxos/ask.h"
#include "server/paxos/ceiling.h"
#include "server/paxos/cells.h"
#include "server/paxos/combined.h"
#include "server/paxos/first_votes.h"
#include "server/paxos/recall.h"
#include "server/paxos/receipts.h"
#include "server/shard/attached.h"
#include "storage/ahead.h"
#include "storage/cursor.h"
#include "storage/horizon.h"

#include <stdlib.h>

enum {
    /* More is not kept for the next question. */
    KEEP_BYTES = 64 * 1024,
    /* About what the row of a state has besides its values. */
    ROW_HEADS_BYTES = 64,
    /* A chunk of this size has room for the copies of proposals with values of a few KB. */
    CHUNK_BYTES = 16 * 1024,
};

struct voter {
    struct shard *shard;
    uint64_t seed; /* of the hashes of partitions */
    struct recall recall;
    struct ceiling ceiling;
    struct seals seals;
    struct claims claims;
    struct leftovers *leftovers;
    struct floor_store *floors;
    struct first_votes *first_votes;
    struct arena arena; /* of the question at hand */
    struct cursor cursor;
    struct bytes rows; /* of the answer; they are the cursor's */
    struct buf bytes;
    uint64_t epoch; /* of the last view that it has seen */
    bool was_asked; /* anything, so it may have promises and claims in memory */
};

struct voter *voter_new(struct shard *s, struct leftovers *l, struct floor_store *floors)
{
    struct voter *v = xcalloc(1, sizeof *v);
    v->shard = s;
    v->leftovers = l;
    v->floors = floors;
    v->first_votes = first_votes_new(s);
    ceiling_begin(&v->ceiling, s);
    v->seals = (struct seals){.shard = s, .ceiling = &v->ceiling, .leftovers = l};
    v->seed = prng_u64(&s->host.random);
    arena_init(&v->arena, CHUNK_BYTES);
    return v;
}

struct seals *voter_seals(struct voter *v)
{
    return &v->seals;
}

void voter_free(struct voter *v)
{
    if (v == NULL)
        return;
    arena_free(&v->arena);
    cursor_close(&v->cursor);
    buf_free(&v->bytes);
    recall_free(&v->recall);
    claims_free(&v->claims);
    free(v);
}

static void end_question(struct voter *v)
{
    arena_reset(&v->arena);
    if (v->cursor.chunk.cap > KEEP_BYTES)
        cursor_close(&v->cursor);
    if (v->bytes.cap > KEEP_BYTES)
        buf_free(&v->bytes);
}

/* One question, the partition and what is known of it. */
struct vote {
    struct voter *voter;
    struct ask ask;
    const struct table *table; /* NULL: it was dropped, and a transaction is being finished */
    const struct table *rounds;
    uint64_t partition; /* its hash */
    struct bytes ck;    /* of its row among the rounds */
    struct round_state state;
    const struct proposal *witnessed; /* NULL, or the intent whose witness goes with the state */
    /* True if the question may be parked for a cold page, and is then asked again. */
    bool may_park;
    bool has_written;
    uint64_t seq; /* what is read and written is synced up to here before it is answered */
};

/* --- Storage ---------------------------------------------------------------------------------- */

static void note_seq(struct vote *x, uint64_t seq)
{
    if (seq > x->seq)
        x->seq = seq;
}

/* Reads all that a command gives. *out is valid until the next read. A question that has written
 * waits for the disk, because its answer must wait for the sync of that write. */
static err_t read_rows(struct vote *x, struct read_command command, size_t bytes_max,
                       struct bytes *out)
{
    struct read_budget budget = {.rows_max = UINT32_MAX,
                                 .bytes_max = bytes_max,
                                 .scanned_max = UINT32_MAX,
                                 .leaves_cold = x->may_park && !x->has_written};
    struct cursor *c = &x->voter->cursor;
    cursor_rewind(c);
    cursor_aim(c, x->voter->shard->store, command, budget, 1);
    bool has_read = cursor_next_chunk(c);
    *out = buf_bytes(&c->chunk);
    note_seq(x, c->seq);
    return !has_read ? c->err : c->more ? ERR_READ_FAILURE : OK;
}

/* Reads are to go on when the disk is full, so what they need written may use the reserve. A vote
 * may write a decision and then its state: only the first has to wait for a flush. */
static err_t write_mutation(struct vote *x, struct bytes mutation, enum data_source source,
                            uint64_t *seq)
{
    enum write_class first = x->ask.is_for_read ? WRITE_CLASS_FOR_READ : WRITE_CLASS_REPEATED;
    enum write_class further =
        x->ask.is_for_read ? WRITE_CLASS_FOR_READ_CONTINUED : WRITE_CLASS_CONTINUED;
    struct write_options how = {x->has_written ? further : first, true, source,
                                x->voter->shard->host.now.wall};
    first_votes_note(x->voter->first_votes, x->rounds);
    err_t err = store_write_as(x->voter->shard->store, mutation, how, seq, NULL);
    x->has_written |= err == OK;
    return err;
}

static uint64_t partition_hash(const struct voter *v, const struct uuid *table_id, struct bytes key)
{
    return hash_bytes(key, v->seed ^ load_be64(table_id->b));
}

/* Says which state it is. */
static void find_state(struct vote *x)
{
    x->ck = cells_state_ck(x->rounds, &x->ask.table_id, &x->voter->arena);
    x->partition = partition_hash(x->voter, &x->ask.table_id, x->ask.key);
}

/* Reads the body of a row of the table of rounds; null if there is none. */
static err_t read_row(struct vote *x, struct bytes ck, struct bytes *body)
{
    struct bytes answer;
    TRY(read_rows(x, cells_command(x->rounds, &x->ask.key, ck, &x->voter->arena),
                  ASK_ROWS_BYTES_MAX, &answer));
    struct result_ops it = result_ops(answer);
    *body = result_next_row(&it) ? it.op.body : BYTES_NULL;
    return it.err;
}

static err_t limit_state(struct vote *x)
{
    struct round_limits limits;
    TRY(floor_store_limits(x->voter->floors, x->rounds, x->ask.token, &limits));
    round_state_limit(&x->state, limits);
    return OK;
}

static err_t read_state(struct vote *x)
{
    struct bytes body;
    TRY(read_row(x, x->ck, &body));
    if (body.p)
        TRY(cells_get_state(x->rounds, arena_dup(&x->voter->arena, body), &x->state));
    return limit_state(x);
}

static err_t read_witness(struct vote *x, bool *is_there)
{
    struct bytes body;
    TRY(read_row(x, cells_witness_ck(x->rounds, x->ask.about, &x->voter->arena), &body));
    *is_there |= !bytes_is_null(body);
    return OK;
}

static int compare_cells(const void *a, const void *b)
{
    const struct cell *x = a, *y = b;
    return order_unsigned(x->column_id, y->column_id);
}

static struct bytes bytes_of_proposal(const struct proposal *p, struct arena *a)
{
    struct buf b = buf_in(a);
    proposal_encode(&b, p);
    return buf_bytes(&b);
}

/* Appends the row of a witness, or what deletes it if there is no intent. Both have the time of the
 * id, so the deletion wins whichever comes first. */
static void put_witness(struct vote *x, struct ballot id, const struct proposal *intent,
                        struct buf *out)
{
    struct arena *a = &x->voter->arena;
    struct deletion deletion = {id.us, x->voter->shard->host.now.wall.us / 1000000};
    struct buf body = buf_in(a);
    struct row_builder b;
    row_begin(&b, &body, id.us, LIVENESS_NONE, intent ? DELETION_NONE : deletion);
    if (intent) {
        struct proposal p = {
            .ballot = id, .chosen = {id}, .chosen_count = 1, .parts = intent->parts};
        struct cell cell = cells_make(x->rounds, "committed", id.us, bytes_of_proposal(&p, a));
        row_put_cell(&b, &cell);
    }
    op_put_row(out, cells_witness_ck(x->rounds, id, a), buf_bytes(&body));
}

static struct leftover leftover_of(const struct vote *x, struct ballot id)
{
    return (struct leftover){x->rounds->id, x->ask.key, x->ck, id};
}

/* True if the transaction is old and its witness has been deleted here. The tombstone may be due
 * for a purge, which does not look at the memtables. A witness that was written now would then stay
 * hidden from the leftovers, and appear once they have dropped its note. */
static bool is_long_forgotten(struct vote *x, struct ballot id)
{
    struct arena *a = &x->voter->arena;
    struct bytes answer;
    struct row row;
    if (id.us > x->voter->shard->host.now.wall.us - (int64_t)ROUNDS_AGAIN_S * 1000000)
        return false;
    struct read_command command =
        cells_command(x->rounds, &x->ask.key, cells_witness_ck(x->rounds, id, a), a);
    command.with_tombstones = true;
    x->may_park = false; /* an error is not passed on */
    if (read_rows(x, command, ASK_ROWS_BYTES_MAX, &answer) != OK)
        return false;
    struct result_ops it = result_ops(answer);
    return result_next_row(&it) && row_decode(it.op.body, &row) == OK &&
           row.deletion.timestamp >= id.us;
}

/* All that is needed to see what has changed in a state, which is 25 times as large. */
struct ballots {
    struct ballot promised, accepted, committed;
};

static struct ballots ballots_of(const struct round_state *s)
{
    return (struct ballots){s->promised, s->accepted.ballot, s->committed.ballot};
}

/* Writes the members of the state that are others than before, and the witness. */
static err_t write_state(struct vote *x, struct ballots before)
{
    struct arena *a = &x->voter->arena;
    const struct round_state *s = &x->state;
    struct buf body = buf_in(a), promised = buf_in(a), *out = &x->voter->bytes;
    struct row_builder b;
    uint64_t seq = 0;
    int64_t base = round_state_bound(s).us;
    struct cell cells[3];
    size_t count = 0;
    if (ballot_compare(s->promised, before.promised) != 0) {
        ballot_encode(&promised, s->promised);
        cells[count++] = cells_make(x->rounds, "promised", s->promised.us, buf_bytes(&promised));
    }
    bool has_decision = ballot_compare(s->committed.ballot, before.committed) != 0;
    if (ballot_compare(s->accepted.ballot, before.accepted) != 0)
        cells[count++] = cells_make(x->rounds, "accepted", s->accepted.ballot.us,
                                    bytes_of_proposal(&s->accepted, a));
    else if (has_decision)
        cells[count++] = cells_make(x->rounds, "accepted", s->committed.ballot.us,
                                    cells_cleared(s->committed.ballot, a));
    if (has_decision)
        cells[count++] = cells_make(x->rounds, "committed", s->committed.ballot.us,
                                    bytes_of_proposal(&s->committed, a));
    if (x->witnessed && is_long_forgotten(x, intent_id(x->witnessed)))
        x->witnessed = NULL;
    if (count == 0 && x->witnessed == NULL)
        return OK;
    if (x->witnessed)
        TRY(leftovers_expect(x->voter->leftovers, leftover_of(x, intent_id(x->witnessed))));
    if (count > 1)
        qsort(cells, count, sizeof *cells, compare_cells);
    size_t value_bytes = 0;
    for (size_t i = 0; i < count; i++)
        value_bytes += cells[i].value.n;
    buf_reserve(&body, value_bytes + ROW_HEADS_BYTES);
    row_begin(&b, &body, base, LIVENESS_NONE, DELETION_NONE);
    for (size_t i = 0; i < count; i++)
        row_put_cell(&b, &cells[i]);
    out->n = 0;
    mutation_begin(out, x->rounds, x->voter->shard->host.now.wall, x->ask.key);
    if (x->witnessed)
        put_witness(x, intent_id(x->witnessed), x->witnessed, out);
    if (count)
        op_put_row(out, x->ck, buf_bytes(&body));
    TRY(write_mutation(x, buf_bytes(out), SOURCE_NEW, &seq));
    note_seq(x, seq);
    if (x->witnessed)
        leftovers_note(x->voter->leftovers, leftover_of(x, intent_id(x->witnessed)),
                       (struct ballot){0}, x->witnessed->ballot);
    x->witnessed = NULL;
    return OK;
}

/* --- Promises --------------------------------------------------------------------------------- */

/* Adds to what is stored the promises of this process, and of those before. */
static err_t recall_promises(struct vote *x)
{
    struct now now = x->voter->shard->host.now;
    struct ballot floor, promised = recall_promised(&x->voter->recall, x->partition, now);
    TRY(ceiling_floor(&x->voter->ceiling, &floor));
    x->state.promised = ballot_max(x->state.promised, ballot_max(promised, floor));
    x->state.refused = ballot_max(x->state.refused, ceiling_refused(&x->voter->ceiling));
    return OK;
}

/* Who looks may rely on the bound that it is told, also where repair has brought that. So it lasts,
 * and the next ACCEPT knows it. */
static void refuse_older(struct vote *x)
{
    struct ceiling *c = &x->voter->ceiling;
    struct recalled *known = recall_find(&x->voter->recall, x->partition);
    if (known)
        recalled_take(known, &x->state);
    if (!ballot_is_none(x->ask.ballot)) {
        err_t err = ceiling_refuse(c, x->ask.ballot); /* else it is told a lower bound */
        (void)err;
    }
    x->state.refused = ballot_max(x->state.refused, ceiling_refused(c));
    note_seq(x, ceiling_seq(c, ballot_max(x->state.promised, x->state.refused)));
}

/* Keeps a new promise, in memory if the ceiling can cover it. */
static err_t keep_promise(struct vote *x, struct ballots before)
{
    struct voter *v = x->voter;
    struct recalled *r = recall_add(&v->recall, x->partition, v->shard->host.now);
    recalled_take(r, &x->state);
    r->is_stored = false;
    if (ceiling_covers(&v->ceiling, x->state.promised))
        return ceiling_raise(&v->ceiling, x->state.promised, &x->seq);
    TRY(write_state(x, before));
    r->is_stored = true;
    return OK;
}

/* --- Decisions -------------------------------------------------------------------------------- */

bool proposal_may_be_purged(const struct table *t, const struct proposal *p, struct old_data data,
                            int64_t now_us)
{
    struct mutation m;
    if (p->mutation.n == 0 || mutation_decode(p->mutation, &m) != OK ||
        m.incarnation != t->incarnation)
        return false;
    data.token = m.token.value;
    data.created.us = m.created.us > proposal_origin_us(p) ? m.created.us : proposal_origin_us(p);
    return purge_may_uncover(t, &data, (struct wall_us){now_us});
}

/* A proposer says whether the decision that it tells of is recent. If it is not, the proposer has
 * first given a majority its rows as they are now (write_back.h). */
static enum data_source source_of(const struct vote *x, const struct proposal *p)
{
    bool is_recent = x->ask.is_recent || (x->ask.what == ROUND_COMMIT && !x->ask.is_for_read);
    if (!is_recent || ballot_compare(ask_decision(&x->ask), p->ballot) != 0)
        return SOURCE_DECISION;
    return proposal_is_intent(p) ? SOURCE_INTENT : SOURCE_PROPOSAL;
}

/* Returns ERR_STALE if a tombstone that hides the decision may be gone. The age of a recent
 * decision is taken at its ballot, so that this replica's clock cannot lose it. */
static err_t check_age(struct vote *x, const struct proposal *p, enum data_source source)
{
    const struct shard *s = x->voter->shard;
    struct round_limits limits;
    TRY(floor_store_limits(x->voter->floors, x->rounds, x->ask.token, &limits));
    struct old_data data = {source, .rounds = x->rounds, .floor_s = limits.floor_us / 1000000};
    if (limits.limits_purges)
        return decision_is_below_floor(p, limits.floor_us) ? ERR_STALE : OK;
    data.repaired_s =
        horizon_repaired_s(s->horizons, x->table, token_before(x->ask.token), x->ask.token);
    int64_t now_us = source == SOURCE_DECISION ? s->host.now.wall.us : p->ballot.us;
    return proposal_may_be_purged(x->table, p, data, now_us) ? ERR_STALE : OK;
}

/* How the stored rows differ from a mutation. */
struct stored {
    /* The mutation would change nothing. */
    bool has_all;
    /* A mutation with what those rows have besides, including all that hides the first. It is made
     * only if the first is to be written. */
    struct buf others;
};

static bool need_not_write(const struct vote *x, const struct stored *s, struct bytes mutation)
{
    return s->has_all && (!attached_any(mutation) || store_is_full(x->voter->shard->store));
}

static err_t compare_stored(struct vote *x, struct bytes mutation, struct stored *out)
{
    struct arena *a = &x->voter->arena;
    struct wall_us now = x->voter->shard->host.now.wall;
    struct read_command command;
    struct bytes stored;
    struct buf lacking = buf_in(a), others = buf_in(a);
    TRY(combined_command_of(x->table, mutation, a, &command));
    TRY(combined_pick_written(mutation, a, &command));
    TRY(read_rows(x, command, ASK_ROWS_BYTES_MAX, &stored));
    struct combined with = {.arena = a, .key = x->ask.key, .rows = stored};
    struct combined alone = {.arena = a, .key = x->ask.key, .rows = bytes_str("")};
    TRY(combined_add(&with, NULL, mutation, true));
    TRY(result_diff(&command, now, with.rows, stored, &lacking));
    out->has_all = lacking.n == 0;
    if (need_not_write(x, out, mutation))
        return OK;
    TRY(combined_add(&alone, NULL, mutation, true));
    TRY(result_diff(&command, now, with.rows, alone.rows, &others));
    out->others = others;
    return OK;
}

/* Writes a decision, unless the store is known to have it. The tombstones that hide it are written
 * again beside it, because a purge of the data file does not look at memtables or runs. A table
 * that was truncated or dropped since does not want it. */
static err_t write_rows(struct vote *x, const struct proposal *p, enum data_source source,
                        const struct stored *stored)
{
    uint64_t seq = 0;
    if (need_not_write(x, stored, p->mutation))
        return OK;
    if (stored->others.n)
        TRY(write_mutation(x, buf_bytes(&stored->others), SOURCE_REPLICA, &seq));
    err_t err = write_mutation(x, shard_mutation(x->voter->shard, p->mutation), source, &seq);
    if (seq)
        shard_count_write(x->voter->shard, x->table, seq);
    note_seq(x, seq);
    return err == ERR_NOT_FOUND ? OK : err;
}

/* A replica that cannot read the rows, as during a rebuild, writes the decision as it is. */
static err_t write_if_safe(struct vote *x, const struct proposal *p, enum data_source source)
{
    const struct shard *s = x->voter->shard;
    struct stored stored = {0};
    TRY(check_age(x, p, source));
    bool is_late = proposal_origin_us(p) < s->host.now.wall.us - ROUNDS_LATE_S * 1000000;
    /* After a start each decision is written once more. A full disk has no room for all of them. */
    if ((is_late || store_is_full(s->store)) &&
        compare_stored(x, p->mutation, &stored) == ERR_WOULD_BLOCK)
        return ERR_WOULD_BLOCK;
    return write_rows(x, p, source, &stored);
}

/* A decision that is too old counts as written. */
static err_t write_decision(struct vote *x, const struct proposal *p, enum data_source source)
{
    err_t err = p->mutation.n && x->table ? write_if_safe(x, p, source) : OK;
    if (err != OK && err != ERR_STALE)
        return err;
    recall_note_written(&x->voter->recall, x->partition, p->ballot);
    return OK;
}

static err_t write_committed(struct vote *x)
{
    const struct proposal *p = &x->state.committed;
    if (ballot_is_none(p->ballot) || recall_was_written(&x->voter->recall, x->partition, p->ballot))
        return OK;
    return write_decision(x, p, source_of(x, p));
}

static err_t complete(struct vote *x, const struct proposal *decision)
{
    struct stored stored = {0};
    if (compare_stored(x, decision->mutation, &stored) == ERR_WOULD_BLOCK)
        return ERR_WOULD_BLOCK;
    if (stored.has_all)
        return OK;
    TRY(check_age(x, decision, SOURCE_DECISION));
    return write_rows(x, decision, SOURCE_DECISION, &stored);
}

err_t voter_complete(struct voter *v, const struct table *t, struct bytes key,
                     const struct proposal *decision)
{
    struct vote x = {.voter = v,
                     .ask = {.token = token_of_key(key), .table_id = t->id, .key = key},
                     .table = t,
                     .rounds = rounds_of(v->shard->host.schema, t->keyspace),
                     .may_park = shard_may_park(v->shard)};
    err_t err = decision->mutation.n ? complete(&x, decision) : OK;
    end_question(v);
    return err;
}

static void witness(struct vote *x, const struct proposal *decision)
{
    if (proposal_is_intent(decision))
        x->witnessed = decision;
}

/* Reads the state, and sees to it that what it has as decided is written. Repair may have brought
 * that without its witness, too, which is written again while a deletion would still cover it. */
static err_t read_and_complete(struct vote *x)
{
    const struct proposal *p = &x->state.committed;
    TRY(read_state(x));
    if (proposal_is_intent(p) && !recall_was_written(&x->voter->recall, x->partition, p->ballot) &&
        p->ballot.us > x->voter->shard->host.now.wall.us - (int64_t)ROUNDS_AGAIN_S * 1000000) {
        witness(x, p);
        TRY(write_state(x, ballots_of(&x->state)));
    }
    return write_committed(x);
}

/* --- Questions -------------------------------------------------------------------------------- */

static void tell(const struct vote *x, struct round_reply *r)
{
    const struct proposal *open = round_state_open(&x->state);
    r->promised = x->state.promised;
    r->committed = x->state.committed;
    if (open)
        r->accepted = *open;
}

static err_t promise(struct vote *x, struct round_reply *r)
{
    struct voter *v = x->voter;
    int64_t ahead = x->ask.ballot.us - BALLOT_AHEAD_US_MAX;
    if (ahead > v->shard->host.now.wall.us && ahead > round_state_bound(&x->state).us)
        return ERR_INVALID;
    /* It would not accept, and a promise that stays open is in the way of reads. */
    if (!x->ask.is_for_read && store_is_full(v->shard->store))
        return ERR_DISK_FULL;
    r->is_claimed = !claims_admit(&v->claims, x->partition, &x->ask.claim, v->shard->host.now.mono);
    r->refused = r->is_claimed || !round_state_promise(&x->state, x->ask.ballot);
    return ballot_is_none(x->ask.about) ? OK : read_witness(x, &r->is_witnessed);
}

static err_t read_receipts(struct vote *x, struct round_reply *r)
{
    struct voter *v = x->voter;
    struct buf found = buf_in(&v->arena);
    for (size_t at = 0; at < x->ask.receipts.n; at += sizeof(struct uuid)) {
        struct uuid id;
        struct bytes rows;
        memcpy(id.b, x->ask.receipts.p + at, sizeof id.b);
        struct read_command reads[RECEIPT_PLACES];
        size_t count = receipt_commands(v->shard->host.schema, x->rounds->keyspace, x->ask.token,
                                        &id, &v->arena, reads);
        for (size_t i = 0; i < count; i++) {
            TRY(read_rows(x, reads[i], ASK_ROWS_BYTES_MAX, &rows));
            TRY(receipt_put_found(&found, &id, rows));
        }
    }
    r->receipts = buf_bytes(&found);
    return OK;
}

static err_t look_at_vote(struct vote *x, struct round_reply *r)
{
    struct read_command command;
    tell(x, r);
    if (x->ask.what == ROUND_LOOK)
        refuse_older(x);
    else
        TRY(promise(x, r));
    if (r->refused || x->ask.command.n == 0)
        return OK;
    TRY(read_receipts(x, r));
    TRY(read_command_decode(x->ask.command, x->voter->shard->host.schema, &x->voter->arena,
                            &command));
    if (command.table != x->table || command.keys_count != 1 ||
        !bytes_equal(command.keys[0], x->ask.key))
        return ERR_CORRUPT;
    shard_count_read(x->voter->shard, x->table);
    return read_rows(x, command, x->ask.rows_bytes_max, &x->voter->rows);
}

static err_t accept(struct vote *x, struct round_reply *r)
{
    struct ballot committed = x->state.committed.ballot;
    r->refused = !round_state_accept(&x->state, &x->ask.proposal, &x->ask.base);
    if (r->refused || ballot_compare(x->state.committed.ballot, committed) == 0)
        return OK;
    witness(x, &x->ask.base);
    return write_committed(x);
}

static err_t answer_accept(struct vote *x, struct round_reply *r)
{
    struct recalled *known = recall_find(&x->voter->recall, x->partition);
    if (known) {
        x->state = recalled_state(known);
        x->state.refused = ceiling_refused(&x->voter->ceiling);
        TRY(limit_state(x));
    } else {
        TRY(read_and_complete(x));
        TRY(recall_promises(x));
    }
    const struct ballots before = ballots_of(&x->state);
    TRY(accept(x, r));
    r->bound = round_state_bound(&x->state);
    if (r->refused)
        return OK;
    const struct proposal *p = &x->ask.proposal;
    bool needs_note = leftovers_cover(x->table, p);
    if (needs_note)
        TRY(leftovers_expect(x->voter->leftovers, leftover_of(x, leftover_id(p))));
    TRY(write_state(x, before));
    if (known)
        recalled_take(known, &x->state);
    if (needs_note)
        leftovers_note(x->voter->leftovers, leftover_of(x, leftover_id(p)), p->ballot,
                       (struct ballot){0});
    return OK;
}

static err_t answer_commit(struct vote *x, struct round_reply *r)
{
    struct recalled *known = recall_find(&x->voter->recall, x->partition);
    TRY(write_decision(x, &x->ask.proposal, source_of(x, &x->ask.proposal)));
    witness(x, &x->ask.proposal);
    x->state.committed = x->ask.proposal;
    r->bound = x->state.committed.ballot;
    TRY(write_state(x, (struct ballots){0}));
    if (known)
        known->committed = ballot_max(known->committed, x->state.committed.ballot);
    if (leftovers_cover_table(x->table)) {
        struct leftover any = leftover_of(x, (struct ballot){0});
        leftovers_note(x->voter->leftovers, any, (struct ballot){0}, x->state.committed.ballot);
        leftovers_forget(x->voter->leftovers, any);
    }
    return OK;
}

/* Nobody waits until that is synced: a witness that comes back is found by the leftovers. */
static err_t answer_forget(struct vote *x)
{
    struct buf *out = &x->voter->bytes;
    uint64_t seq;
    if (ballot_is_none(x->ask.about))
        return OK;
    out->n = 0;
    mutation_begin(out, x->rounds, x->voter->shard->host.now.wall, x->ask.key);
    put_witness(x, x->ask.about, NULL, out);
    TRY(write_mutation(x, buf_bytes(out), SOURCE_NEW, &seq));
    leftovers_forget(x->voter->leftovers, leftover_of(x, x->ask.about));
    return OK;
}

/* The time follows the ballot, so that the pins of a busy stream hold its readers back little. */
static err_t pin_promise(struct vote *x, uint64_t epoch, struct round_reply *r)
{
    struct voter *v = x->voter;
    struct now now = v->shard->host.now;
    int64_t us = x->ask.ballot.us < now.wall.us ? x->ask.ballot.us : now.wall.us, sealed_us;
    uint64_t seq;
    TRY(seals_earliest(&v->seals, epoch, &sealed_us));
    r->earliest_us = us > sealed_us ? us : sealed_us;
    TRY(leftovers_pin(v->leftovers, leftover_of(x, (struct ballot){0}),
                      (struct pin){x->ask.ballot, r->earliest_us, now.mono, false}, &seq,
                      &r->has_older_pins));
    note_seq(x, seq);
    return OK;
}

static err_t vote(struct vote *x, uint64_t epoch, struct round_reply *r)
{
    if (ask_is_release(x->ask.what)) {
        leftovers_release(x->voter->leftovers, leftover_of(x, (struct ballot){0}),
                          x->ask.what == ROUND_SETTLE ? pins_settle : pins_withdraw, x->ask.ballot);
        return OK;
    }
    if (x->ask.what == ROUND_FORGET)
        return answer_forget(x);
    if (x->ask.what == ROUND_ACCEPT)
        return answer_accept(x, r);
    if (x->ask.what == ROUND_COMMIT)
        return answer_commit(x, r);
    TRY(read_and_complete(x));
    TRY(recall_promises(x));
    const struct ballots before = ballots_of(&x->state);
    TRY(look_at_vote(x, r));
    r->bound = round_state_bound(&x->state);
    if (ballot_compare(before.promised, x->state.promised) == 0)
        return OK;
    TRY(keep_promise(x, before));
    return x->ask.wants_pin ? pin_promise(x, epoch, r) : OK;
}

/* What is only promised, and not in the file, needs nothing to be written: no proposer has the
 * ballot that takes the promise's place. */
static err_t close_promise(struct vote *x)
{
    struct recalled *known = recall_find(&x->voter->recall, x->partition);
    if (known == NULL || recalled_may_go(known))
        return OK;
    known->promised.proposer = UINT64_MAX;
    note_seq(x, ceiling_seq(&x->voter->ceiling, known->promised));
    return OK;
}

static err_t close_open(struct vote *x, struct ballot stored)
{
    const struct round_state before = x->state;
    const struct proposal *open = round_state_open(&x->state);
    if ((open && (proposal_is_intent(open) || x->table->has_directories)) ||
        claims_have(&x->voter->claims, x->partition, x->voter->shard->host.now.mono))
        return ERR_BUSY;
    if (open == NULL && ballot_compare(before.promised, before.committed.ballot) <= 0)
        return OK;
    if (open == NULL && ballot_compare(stored, before.committed.ballot) <= 0)
        return close_promise(x);
    struct proposal closing = proposal_behind(open ? open : &before.committed);
    if (open)
        TRY(write_decision(x, open, SOURCE_DECISION));
    closing.ballot =
        (struct ballot){round_state_bound(&before).us + 1, prng_u64(&x->voter->shard->host.random)};
    round_state_commit(&x->state, &closing);
    TRY(write_state(x, ballots_of(&before)));
    struct recalled *known = recall_find(&x->voter->recall, x->partition);
    if (known)
        recalled_take(known, &x->state);
    return OK;
}

bool voter_may_have_state(const struct voter *v, const struct table *rounds)
{
    bool in_memory, in_level;
    if (rounds == NULL || v->was_asked || !table_is_reserved(rounds))
        return rounds != NULL;
    store_holds(v->shard->store, rounds, &in_memory, &in_level);
    return in_memory || in_level;
}

err_t voter_close(struct voter *v, struct message_cas *c, uint64_t *seq)
{
    const struct table *t = cas_current_table(c, v->shard->host.schema);
    struct vote x = {
        .voter = v,
        .ask = {.token = c->token, .table_id = t->id, .key = c->key, .is_for_read = c->run == NULL},
        .table = t,
        .rounds = rounds_of(v->shard->host.schema, t->keyspace),
        .may_park = shard_may_park(v->shard)};
    find_state(&x);
    err_t err = read_and_complete(&x);
    const struct ballot stored = x.state.promised;
    if (err == OK)
        err = recall_promises(&x);
    if (err == OK)
        err = close_open(&x, stored);
    if (x.seq > *seq)
        *seq = x.seq;
    c->decided.time_s = cas_believe_time(&v->shard->host, x.state.committed.time_s);
    end_question(v);
    return err;
}

/* Stores an open promise, which a new replica gets with the votes and turns into a pin. */
static err_t hand_over_pins(struct voter *v, const struct table *rounds, const struct leftover *at)
{
    struct vote x = {.voter = v,
                     .ask = {.token = token_of_key(at->key), .key = at->key},
                     .rounds = rounds,
                     .has_written = true};
    TRY(cells_id_of_ck(rounds, at->ck, &v->arena, &x.ask.table_id));
    find_state(&x);
    TRY(read_state(&x));
    const struct ballots before = ballots_of(&x.state);
    TRY(recall_promises(&x));
    x.state.promised = (struct ballot){round_state_bound(&x.state).us + 1, 0};
    return write_state(&x, before);
}

void voter_see_view(struct voter *v)
{
    const struct view *view = v->shard->host.coord.view;
    const struct leftover *at;
    const struct table *t;
    bool has_moved = false;
    for (size_t i = 0; v->epoch && view->schema->marks & SCHEMA_HAS_ITEMS && !has_moved &&
                       v->epoch < view->epoch && (t = schema_next_table(view->schema, NULL, &i));)
        has_moved = items_have_stream(t) && view_is_copying(view, t->ks) &&
                    view_refuses(view, v->epoch, &t->id);
    seals_see_view(&v->seals, has_moved);
    for (size_t i = 0; v->epoch && (at = leftovers_next_pinned(v->leftovers, &i));) {
        if (!view_refuses(view, v->epoch, &at->rounds_id))
            continue;
        /* If that fails, the pin is still closed here within seconds. */
        err_t err = hand_over_pins(v, schema_table_by_id(view->schema, &at->rounds_id), at);
        (void)err;
        end_question(v);
    }
    v->epoch = view->epoch;
}

/* The tables, and whether this shard has a vote on the partition by who asks and by its own
 * view. */
static err_t find_tables(struct vote *x, const struct message *m)
{
    const struct execute_host *h = &x->voter->shard->host;
    struct replicas all;
    bool is_release = ask_is_release(x->ask.what);
    x->table = schema_table_by_id(h->schema, &x->ask.table_id);
    if (x->ask.is_joint)
        x->rounds = schema_table_by_id(h->schema, &x->ask.rounds_id);
    else if (x->table && (x->table->incarnation == x->ask.incarnation || is_release))
        x->rounds = rounds_of(h->schema, x->table->keyspace);
    if (x->rounds == NULL || !table_is_rounds(x->rounds))
        return ERR_NOT_FOUND;
    replicas_with_spares(&h->coord, x->rounds->ks, x->ask.token, &all);
    if (replicas_refuse(&all, m->epoch, &x->rounds->id))
        return ERR_STALE_EPOCH;
    if (x->ask.what == ROUND_COMMIT &&
        view_refuses_without_pointers(h->coord.view, m->epoch, &x->ask.table_id))
        return ERR_STALE_EPOCH;
    bool is_decided = x->ask.what == ROUND_COMMIT || x->ask.what == ROUND_FORGET || is_release;
    return !is_decided && view_refuses_outdated(h->coord.view, m->epoch, &x->rounds->id)
               ? ERR_STALE_EPOCH
               : OK;
}

bool voter_serve(struct voter *v, struct message *m)
{
    struct message_bytes *b = container_of(m, struct message_bytes, head);
    struct vote x = {.voter = v, .may_park = shard_may_park(v->shard)};
    struct round_reply r = {0};
    err_t err = ask_get(buf_bytes(&b->request), &x.ask);
    if (err == OK)
        err = find_tables(&x, m);
    bool has_vote = err == OK;
    if (has_vote) {
        v->was_asked = true;
        v->rows = BYTES_NULL;
        find_state(&x);
        err = vote(&x, m->epoch, &r);
    }
    bool waits = err == ERR_OVERLOADED && m->deadline.us > v->shard->host.now.mono.us;
    /* A question that waits for a flush or a cold page keeps its claim until it is answered.
     * Otherwise the next PREPARE would overtake it. */
    if (has_vote && x.ask.what != ROUND_PREPARE && !ask_is_release(x.ask.what) && !waits &&
        err != ERR_WOULD_BLOCK)
        claims_release(&v->claims, x.partition, &x.ask.claim);
    if (err == OK) {
        b->reply.n = 0;
        ask_put_reply(&b->reply, &r, v->rows);
        shard_answer_synced(v->shard, m, x.seq);
    } else if (err == ERR_WOULD_BLOCK) {
        cold_reads_park(v->shard, m);
    } else if (!waits) {
        message_reply(&v->shard->out, m, err);
    }
    end_question(v);
    return !waits;
}

uint32_t voter_ahead(struct voter *v, struct bytes request, struct store_ahead *out)
{
    const struct schema *schema = v->shard->host.schema;
    struct store *store = v->shard->store;
    struct cur c = cur_of(request);
    struct ask_head h;
    const struct table *t = ask_get_head(&c, &h) ? schema_table_by_id(schema, &h.table_id) : NULL;
    const struct table *rounds = t ? rounds_of(schema, t->keyspace) : NULL;
    if (rounds == NULL || ask_is_release(h.what))
        return 0;
    recall_ahead(&v->recall, partition_hash(v, &h.table_id, h.key));
    if (h.what == ROUND_LOOK || h.what == ROUND_PREPARE) {
        uint32_t count = store_ahead_read(store, rounds, h.key, BYTES_NULL, out);
        return count + store_ahead_read(store, t, h.key, BYTES_NULL, out + count);
    }
    uint32_t count = store_ahead_write_at(store, rounds, h.token, out);
    return count + (h.what == ROUND_COMMIT && store_ahead_write_at(store, t, h.token, out + count));
}
