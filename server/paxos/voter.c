/* See voter.h.
 *
 * Each question is answered in one turn: the state of the rounds is read, changed and written, and
 * with it the rows that a decision brings, these first. Repair brings states from other replicas,
 * apart from their rows. So a decision that this shard does not remember to have written is written
 * once more before it promises anything, unless it is so old that repair must have brought it.
 *
 * An ACCEPT needs only the ballots of the state, which are recalled from the PREPARE before it; and
 * a COMMIT needs nothing, as storage keeps the newer of two decisions by itself. */
#include "server/paxos/voter.h"

#include "cql/base/hash.h"
#include "cql/data/read_wire.h"
#include "cql/schema/rounds.h"
#include "server/cluster/features.h"
#include "server/paxos/ask.h"
#include "server/paxos/ceiling.h"
#include "server/paxos/cells.h"
#include "server/paxos/recall.h"

#include <stdlib.h>

enum {
    READ_BYTES_MAX = 64 * 1024 * 1024,
    /* More is not kept for the next question. */
    KEEP_BYTES = 64 * 1024,
};

struct voter {
    struct shard *shard;
    uint64_t seed; /* of the hashes of partitions */
    struct recall recall;
    struct ceiling ceiling;
    struct arena arena; /* of the question at hand */
    struct buf rows, bytes;
};

struct voter *voter_new(struct shard *s)
{
    struct voter *v = calloc(1, sizeof *v);
    ensure(v != NULL);
    v->shard = s;
    ceiling_begin(&v->ceiling, s);
    v->seed = prng_u64(&s->host.random);
    arena_init(&v->arena, 0);
    return v;
}

void voter_free(struct voter *v)
{
    if (v == NULL)
        return;
    arena_free(&v->arena);
    buf_free(&v->rows);
    buf_free(&v->bytes);
    recall_free(&v->recall);
    free(v);
}

static void end_question(struct voter *v)
{
    arena_reset(&v->arena);
    if (v->rows.cap > KEEP_BYTES)
        buf_free(&v->rows);
    if (v->bytes.cap > KEEP_BYTES)
        buf_free(&v->bytes);
}

/* One question, the partition and what is known of it. */
struct vote {
    struct voter *voter;
    struct ask ask;
    const struct table *table, *rounds;
    uint64_t partition; /* its hash */
    struct bytes ck;    /* of its row among the rounds */
    struct round_state state;
    uint64_t seq; /* what is read and written is synced up to here before it is answered */
};

/* --- Storage ---------------------------------------------------------------------------------- */

static void note_seq(struct vote *x, uint64_t seq)
{
    if (seq > x->seq)
        x->seq = seq;
}

static err_t read_rows(struct vote *x, const struct read_command *c, struct buf *out)
{
    struct read_budget budget = {
        .rows_max = UINT32_MAX, .bytes_max = READ_BYTES_MAX, .scanned_max = UINT32_MAX};
    struct read_position position = {0};
    bool more;
    uint64_t seq = 0;
    out->n = 0;
    TRY(store_read(x->voter->shard->store, c, &position, &budget, &x->voter->arena, out, &more,
                   &seq));
    note_seq(x, seq);
    return more ? ERR_READ_FAILURE : OK;
}

static err_t take_cell(void *ctx, const struct cell *cell)
{
    struct vote *x = ctx;
    const struct column *c = table_column_by_id(x->rounds, cell->column_id);
    struct bytes value = arena_dup(&x->voter->arena, cell->value);
    if (c == NULL || !cell_is_live(cell, 0))
        return OK;
    if (bytes_equal_str(c->name, "accepted"))
        return proposal_decode(value, &x->state.accepted);
    if (bytes_equal_str(c->name, "committed"))
        return proposal_decode(value, &x->state.committed);
    struct cur cur = cur_of(value);
    x->state.promised = ballot_decode(&cur);
    return cur_ok(&cur) ? OK : ERR_CORRUPT;
}

/* Says which state it is. */
static void find_state(struct vote *x)
{
    struct buf ck = buf_in(&x->voter->arena);
    const struct column *c = table_ck(x->rounds, 0);
    type_key_encode(c->type, bytes_of(x->ask.table_id.b, sizeof x->ask.table_id.b), c->desc, &ck);
    x->ck = buf_bytes(&ck);
    x->partition = hash_bytes(x->ask.key, x->voter->seed ^ load_be64(x->ask.table_id.b));
}

static err_t read_state(struct vote *x)
{
    struct buf behind = buf_in(&x->voter->arena);
    buf_put_bytes(&behind, x->ck);
    buf_u8(&behind, 0xFF);
    struct slice slice = {x->ck, buf_bytes(&behind)};
    struct read_command command = {.table = x->rounds,
                                   .keys = &x->ask.key,
                                   .keys_count = 1,
                                   .slices = &slice,
                                   .slices_count = 1};
    TRY(read_rows(x, &command, &x->voter->bytes));
    return cells_read(buf_bytes(&x->voter->bytes), take_cell, x);
}

static struct cell cell_of(const struct table *t, const char *name, int64_t us, struct bytes value)
{
    return (struct cell){.column_id = table_column(t, bytes_str(name))->id,
                         .timestamp = us,
                         .local_deletion_s = LOCAL_DELETION_NEVER,
                         .value = value};
}

static int compare_cells(const void *a, const void *b)
{
    const struct cell *x = a, *y = b;
    return (x->column_id > y->column_id) - (x->column_id < y->column_id);
}

static struct bytes bytes_of_proposal(const struct proposal *p, struct arena *a)
{
    struct buf b = buf_in(a);
    proposal_encode(&b, p);
    return buf_bytes(&b);
}

/* Writes the members of the state that are others than before. */
static err_t write_state(struct vote *x, const struct round_state *before)
{
    struct arena *a = &x->voter->arena;
    const struct round_state *s = &x->state;
    struct buf body = buf_in(a), promised = buf_in(a), *out = &x->voter->bytes;
    struct row_builder b;
    uint64_t seq = 0;
    int64_t base = round_state_bound(s).us;
    struct cell cells[3];
    size_t count = 0;
    ballot_encode(&promised, s->promised);
    if (ballot_compare(s->promised, before->promised) != 0)
        cells[count++] = cell_of(x->rounds, "promised", s->promised.us, buf_bytes(&promised));
    if (ballot_compare(s->accepted.ballot, before->accepted.ballot) != 0)
        cells[count++] = cell_of(x->rounds, "accepted", s->accepted.ballot.us,
                                 bytes_of_proposal(&s->accepted, a));
    if (ballot_compare(s->committed.ballot, before->committed.ballot) != 0)
        cells[count++] = cell_of(x->rounds, "committed", s->committed.ballot.us,
                                 bytes_of_proposal(&s->committed, a));
    if (count == 0)
        return OK;
    qsort(cells, count, sizeof *cells, compare_cells);
    row_begin(&b, &body, base, LIVENESS_NONE, DELETION_NONE);
    for (size_t i = 0; i < count; i++)
        row_put_cell(&b, &cells[i]);
    out->n = 0;
    mutation_begin(out, x->rounds, x->voter->shard->host.now.wall, x->ask.key);
    op_put_row(out, x->ck, buf_bytes(&body));
    /* It may hold two mutations, each of which was small enough. */
    TRY(store_write_again(x->voter->shard->store, buf_bytes(out), true, &seq));
    note_seq(x, seq);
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
    x->state.refused = ceiling_refused(&x->voter->ceiling);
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
    x->state.refused = ceiling_refused(c);
    note_seq(x, ceiling_seq(c, ballot_max(x->state.promised, x->state.refused)));
}

/* Keeps a new promise, in memory if that may be: older programs do not know the ceiling. */
static err_t keep_promise(struct vote *x, const struct round_state *before)
{
    struct voter *v = x->voter;
    struct recalled *r = recall_add(&v->recall, x->partition, v->shard->host.now);
    recalled_take(r, &x->state);
    r->is_stored = false;
    if (v->shard->host.coord.view->features >= FEATURE_PROMISES &&
        ceiling_covers(&v->ceiling, x->state.promised))
        return ceiling_raise(&v->ceiling, x->state.promised, &x->seq);
    TRY(write_state(x, before));
    r->is_stored = true;
    return OK;
}

/* --- Decisions -------------------------------------------------------------------------------- */

/* Writes what was decided. A table that was truncated or dropped since does not want it. */
static err_t write_decision(struct vote *x, const struct proposal *p)
{
    uint64_t seq = 0;
    err_t err = OK;
    if (p->mutation.n)
        err = store_write(x->voter->shard->store, p->mutation, true, &seq);
    if (err != OK && err != ERR_NOT_FOUND)
        return err;
    if (seq)
        shard_count_write(x->voter->shard, x->table, seq);
    note_seq(x, seq);
    recall_note_written(&x->voter->recall, x->partition, p->ballot);
    return OK;
}

/* As for hints: what is older could bring back what was deleted, and purged, since. But others
 * build on a decision while it is new, so the few replicas that have written it cannot be all:
 * nothing is purged so soon (cql/schema/rounds.h). */
static bool is_too_old(const struct vote *x, const struct proposal *p)
{
    struct mutation m;
    if (p->mutation.n == 0 || mutation_decode(p->mutation, &m) != OK)
        return true;
    int64_t age_us = x->voter->shard->host.now.wall.us - m.created.us;
    return age_us > table_grace_us(x->table) && age_us > (int64_t)ROUNDS_AGAIN_S * 1000000;
}

static err_t write_committed(struct vote *x)
{
    const struct proposal *p = &x->state.committed;
    if (ballot_is_none(p->ballot) || recall_was_written(&x->voter->recall, x->partition, p->ballot))
        return OK;
    if (!is_too_old(x, p))
        return write_decision(x, p);
    recall_note_written(&x->voter->recall, x->partition, p->ballot);
    return OK;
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

static err_t look_at_vote(struct vote *x, struct round_reply *r)
{
    struct read_command command;
    tell(x, r);
    if (x->ask.what == ROUND_LOOK) {
        refuse_older(x);
        return OK;
    }
    int64_t ahead = x->ask.ballot.us - BALLOT_AHEAD_US_MAX;
    if (ahead > x->voter->shard->host.now.wall.us && ahead > round_state_bound(&x->state).us)
        return ERR_INVALID;
    r->refused = !round_state_promise(&x->state, x->ask.ballot);
    if (r->refused || x->ask.command_bytes.n == 0)
        return OK;
    TRY(read_command_decode(x->ask.command_bytes, x->voter->shard->host.schema, &x->voter->arena,
                            &command));
    if (command.table != x->table || command.keys_count != 1 ||
        !bytes_equal(command.keys[0], x->ask.key))
        return ERR_CORRUPT;
    shard_count_read(x->voter->shard, x->table);
    return read_rows(x, &command, &x->voter->rows);
}

static err_t accept(struct vote *x, struct round_reply *r)
{
    struct ballot committed = x->state.committed.ballot;
    r->refused = !round_state_accept(&x->state, &x->ask.proposal, &x->ask.base);
    if (r->refused || ballot_compare(x->state.committed.ballot, committed) == 0)
        return OK;
    return write_committed(x);
}

static err_t answer_accept(struct vote *x, struct round_reply *r)
{
    struct recalled *known = recall_find(&x->voter->recall, x->partition);
    if (known) {
        x->state = recalled_state(known);
        x->state.refused = ceiling_refused(&x->voter->ceiling);
    } else {
        TRY(read_state(x));
        TRY(write_committed(x));
        TRY(recall_promises(x));
    }
    const struct round_state before = x->state;
    TRY(accept(x, r));
    r->bound = round_state_bound(&x->state);
    if (r->refused)
        return OK;
    TRY(write_state(x, &before));
    if (known)
        recalled_take(known, &x->state);
    return OK;
}

static err_t answer_commit(struct vote *x, struct round_reply *r)
{
    const struct round_state none = {0};
    struct recalled *known = recall_find(&x->voter->recall, x->partition);
    TRY(write_decision(x, &x->ask.proposal));
    x->state.committed = x->ask.proposal;
    r->bound = x->state.committed.ballot;
    TRY(write_state(x, &none));
    if (known)
        known->committed = ballot_max(known->committed, x->state.committed.ballot);
    return OK;
}

static err_t answer(struct vote *x, struct round_reply *r)
{
    x->voter->rows.n = 0;
    find_state(x);
    if (x->ask.what == ROUND_ACCEPT)
        return answer_accept(x, r);
    if (x->ask.what == ROUND_COMMIT)
        return answer_commit(x, r);
    TRY(read_state(x));
    TRY(write_committed(x));
    TRY(recall_promises(x));
    const struct round_state before = x->state;
    TRY(look_at_vote(x, r));
    r->bound = round_state_bound(&x->state);
    return ballot_compare(before.promised, x->state.promised) == 0 ? OK : keep_promise(x, &before);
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
    if (open == NULL && ballot_compare(before.promised, before.committed.ballot) <= 0)
        return OK;
    if (open == NULL && ballot_compare(stored, before.committed.ballot) <= 0)
        return close_promise(x);
    struct proposal closing = open ? *open : before.committed;
    if (open)
        TRY(write_decision(x, open));
    closing.ballot =
        (struct ballot){round_state_bound(&before).us + 1, prng_u64(&x->voter->shard->host.random)};
    closing.mutation = BYTES_NULL;
    round_state_commit(&x->state, &closing);
    TRY(write_state(x, &before));
    struct recalled *known = recall_find(&x->voter->recall, x->partition);
    if (known)
        recalled_take(known, &x->state);
    return OK;
}

err_t voter_close(struct voter *v, const struct table *t, struct token token, struct bytes key,
                  uint64_t *seq)
{
    struct vote x = {.voter = v,
                     .ask = {.token = token, .table_id = t->id, .key = key},
                     .table = t,
                     .rounds = rounds_of(v->shard->host.schema, t->keyspace)};
    find_state(&x);
    err_t err = read_state(&x);
    if (err == OK)
        err = write_committed(&x);
    const struct ballot stored = x.state.promised;
    if (err == OK)
        err = recall_promises(&x);
    if (err == OK)
        err = close_open(&x, stored);
    if (x.seq > *seq)
        *seq = x.seq;
    end_question(v);
    return err;
}

/* The tables, and whether this shard has a vote on the partition by who asks and by its own
 * view. */
static err_t find_tables(struct vote *x, const struct message *m)
{
    const struct session_host *h = &x->voter->shard->host;
    struct replicas all;
    x->table = schema_table_by_id(h->schema, &x->ask.table_id);
    if (x->table == NULL || x->table->incarnation != x->ask.incarnation)
        return ERR_NOT_FOUND;
    x->rounds = rounds_of(h->schema, x->table->keyspace);
    if (x->rounds == NULL)
        return ERR_NOT_FOUND;
    replicas_of(&h->coord, x->table->ks, x->ask.token, &all);
    for (uint16_t i = 0; i < all.count; i++)
        if (all.nodes[i] == all.view->self)
            return view_refuses(h->coord.view, m->epoch, &x->ask.table_id) ? ERR_STALE_EPOCH : OK;
    return ERR_STALE_EPOCH;
}

void voter_serve(struct voter *v, struct message *m)
{
    struct message_bytes *b = container_of(m, struct message_bytes, head);
    struct vote x = {.voter = v};
    struct round_reply r = {0};
    err_t err = ask_get(buf_bytes(&b->request), &x.ask);
    if (err == OK)
        err = find_tables(&x, m);
    if (err == OK)
        err = answer(&x, &r);
    if (err == OK) {
        b->reply.n = 0;
        ask_put_reply(&b->reply, &r, buf_bytes(&v->rows));
        shard_answer_synced(v->shard, m, x.seq);
    } else {
        message_reply(&v->shard->out, m, err);
    }
    end_question(v);
}
