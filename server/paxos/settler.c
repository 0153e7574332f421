/* See settler.h.
 *
 * Votes are deleted by ordinary row tombstones, whose timestamp is the floor. Their deletion time
 * is long past, so the next flush or sweep purges them together with the votes, and repair does not
 * compare them. A vote that comes back later is harmless, and the next walk deletes it again. */
#include "server/paxos/settler.h"

#include "cql/base/backoff.h"
#include "cql/schema/rounds.h"
#include "repair/replica.h"
#include "server/paxos/ask.h"
#include "server/paxos/cells.h"
#include "server/paxos/row_copies.h"
#include "storage/cursor.h"
#include "storage/horizon.h"

#include <stdlib.h>

enum {
    TURN_ROWS = 32,
    CHUNK_BYTES = 64 * 1024,
    /* A walk fails when one partition has held it up for so long. */
    WAIT_US_MAX = 30 * 1000 * 1000,
};
static const struct backoff when_held_up = {.first_us = 10 * 1000, .max_us = 500 * 1000};

struct settler {
    struct part part;
    struct shard *shard;
    struct voter *voter;
    struct proposer *proposer;
    struct floor_store *floors;
    struct list walks;
};

struct walk {
    struct list item; /* of settler.walks */
    struct settler *settler;
    struct message_repair *message; /* `range` is how far the walk has come */
    struct cursor cursor;
    struct row_copies copies;
    /* The walk has ended with `err`, and waits only for its copies. */
    bool has_ended;
    err_t err;
    /* When it goes on. MONO_NEVER while it is parked, or waits for `finishing`. */
    struct mono_us due;
    /* The cursor's row is not done yet. It has caused so many pauses since held_since. */
    bool is_at_row;
    uint32_t pauses;
    struct mono_us held_since;
    struct arena arena; /* of one try at a row */
    /* A SERIAL read with all replicas, which finishes what is open in the row's partition. */
    struct sender sender;
    struct message_cas finishing;
};

static const struct part_calls settler_calls;

static struct settler *of_part(const struct part *p)
{
    return container_of(p, struct settler, part);
}

void settler_new(struct shard *s, struct voter *v, struct proposer *p, struct floor_store *floors)
{
    struct settler *x = xmalloc(sizeof *x);
    *x = (struct settler){
        .part.calls = &settler_calls, .shard = s, .voter = v, .proposer = p, .floors = floors};
    list_init(&x->walks);
    shard_add_part(s, &x->part);
}

int64_t settler_floor_s(const struct shard *s, const struct table *rounds, struct token after,
                        struct token to)
{
    const struct floors *f;
    if (floor_store_get(of_part(shard_part(s, &settler_calls))->floors, rounds, &f) != OK)
        return INT64_MIN;
    return token_times_least(&f->times, after, to);
}

static err_t find_rounds(const struct settler *x, const struct repair_ask *a,
                         const struct table **out)
{
    *out = schema_live_table(x->shard->host.schema, &a->table_id, a->incarnation);
    if (x->shard->is_drained)
        return ERR_CANCELLED;
    return *out && table_is_rounds(*out) ? OK : ERR_NOT_FOUND;
}

static err_t exchange_floors(struct settler *x, struct message_repair *m)
{
    const struct repair_ask *a = m->ask;
    const struct table *rounds;
    TRY(find_rounds(x, a, &rounds));
    TRY(floor_store_merge(x->floors, rounds, a->floors));
    return floor_store_put(x->floors, rounds, a->ranges, a->ranges_count, &m->bytes);
}

/* --- One row ---------------------------------------------------------------------------------- */

static void pause_walk(struct walk *w)
{
    struct shard *s = w->settler->shard;
    int64_t us = backoff_after_us(when_held_up, w->pauses++);
    /* All replicas meet the same partition at about the same time. */
    w->due.us = s->host.now.mono.us + us - (int64_t)prng_below(&s->host.random, (uint64_t)us / 2);
}

/* Whatever the outcome is, the row is read again. */
static void round_ended(struct sender *sender, struct message *m)
{
    struct walk *w = container_of(sender, struct walk, sender);
    (void)m;
    schema_unref(w->finishing.schema);
    w->finishing.schema = NULL;
    pause_walk(w);
}

static void finish_round(struct walk *w, const struct table *t, int64_t wanted_s)
{
    w->sender.reply = round_ended;
    w->finishing = proposer_closing_read(w->settler->proposer, &w->sender, t, w->cursor.row.pk,
                                         CL_ALL, &w->arena);
    w->finishing.wanted_s = wanted_s;
    proposer_take(w->settler->proposer, &w->finishing);
}

/* After a pause the cursor's copy of the row is out of date. */
static err_t read_state(struct walk *w, const struct table *rounds, struct round_state *out)
{
    const struct result_ops *row = &w->cursor.row;
    struct read_budget budget = {
        .rows_max = 1, .bytes_max = ASK_ROWS_BYTES_MAX, .scanned_max = UINT32_MAX};
    struct cursor c = {0};
    if (w->pauses == 0)
        return cells_get_state(rounds, row->op.body, out);
    cursor_aim(&c, w->settler->shard->store, cells_command(rounds, &row->pk, row->op.ck, &w->arena),
               budget, 1);
    if (cursor_next(&c))
        c.err = cells_get_state(rounds, arena_dup(&w->arena, c.row.op.body), out);
    return cursor_close(&c);
}

/* Gives this replica the rows of a decision. Clocks only choose where they come from. */
static err_t complete_decision(struct walk *w, const struct table *t,
                               const struct proposal *decision)
{
    err_t err = voter_complete(w->settler->voter, t, w->cursor.row.pk, decision);
    return err == ERR_STALE ? row_copies_add(&w->copies, t, decision->mutation) : err;
}

/* Returns ERR_BUSY while something is unfinished. What is open gets one pause to end by itself. */
static err_t settle_row(struct walk *w, const struct table *rounds, struct round_limits limits)
{
    struct settler *x = w->settler;
    const struct execute_host *h = &x->shard->host;
    int64_t floor_s = w->message->ask->floor_s;
    struct round_state state = {0};
    if (floor_s <= 0 || floor_s > limits.fence_us / 1000000)
        return ERR_CORRUPT;
    TRY(read_state(w, rounds, &state));
    round_state_limit(&state, limits);
    const struct proposal *open = round_state_unsettled(&state, floor_s * 1000000);
    if (open && proposal_is_intent(open)) {
        if (w->pauses)
            proposer_finish(x->proposer, open);
        return ERR_BUSY;
    }
    const struct table *t = cells_table_of_ck(h->schema, rounds, w->cursor.row.op.ck, &w->arena);
    if (t == NULL || !decision_is_below_floor(&state.committed, floor_s * 1000000))
        return OK;
    /* The floor records only its own second. A later one needs a decision above the floor. */
    bool is_later = state.committed.ballot.us <= floor_s * 1000000 &&
                    cas_believe_time(h, state.committed.time_s) > floor_s;
    if (open || is_later) {
        if (w->pauses)
            finish_round(w, t, is_later ? wall_s(h->now.wall) : 0);
        return ERR_BUSY;
    }
    return complete_decision(w, t, &state.committed);
}

/* Witnesses stay until their transaction deletes them. Their tombstones need not. */
static err_t has_old_state(struct walk *w, const struct table *rounds, int64_t floor_us, bool *out)
{
    const struct op *op = &w->cursor.row.op;
    struct round_state state = {0};
    struct row row;
    struct cell cell;
    TRY(row_decode(op->body, &row));
    TRY(cells_get_state(rounds, op->body, &state));
    *out = !deletion_is_none(row.deletion) && row.deletion.timestamp < floor_us &&
           row.deletion.local_deletion_s != CELLS_LONG_AGO_S;
    if (!cells_is_witness(rounds, op->ck, &state, &w->arena))
        for (struct cell_iter cells = row_cells(&row); cell_next(&cells, &cell);)
            *out |= cell.timestamp <= floor_us;
    return OK;
}

static err_t erase_row(struct walk *w, const struct table *rounds, struct round_limits limits)
{
    struct shard *s = w->settler->shard;
    struct buf body = buf_in(&w->arena), mutation = buf_in(&w->arena);
    struct row_builder b;
    uint64_t seq;
    bool is_old;
    TRY(has_old_state(w, rounds, limits.floor_us, &is_old));
    if (!is_old)
        return OK;
    row_begin(&b, &body, limits.floor_us, LIVENESS_NONE,
              (struct deletion){limits.floor_us, CELLS_LONG_AGO_S});
    mutation_begin(&mutation, rounds, s->host.now.wall, w->cursor.row.pk);
    op_put_row(&mutation, w->cursor.row.op.ck, buf_bytes(&body));
    return store_write_as(s->store, buf_bytes(&mutation),
                          (struct write_options){WRITE_CLASS_REPEATED, true, .source = SOURCE_NEW},
                          &seq, NULL);
}

/* --- Walks ------------------------------------------------------------------------------------ */

static err_t read_chunk(struct walk *w, const struct table *rounds)
{
    struct shard *s = w->settler->shard;
    const struct repair_ask *a = w->message->ask;
    struct read_budget budget = {.rows_max = TURN_ROWS,
                                 .bytes_max = CHUNK_BYTES,
                                 .scanned_max = 4 * TURN_ROWS,
                                 .leaves_cold = shard_may_park(s)};
    struct read_command command = read_command_of_table(rounds, 0);
    command.start = a->ranges[w->message->range].after;
    command.start_inclusive = false;
    command.end = a->ranges[w->message->range].to;
    command.with_tombstones = a->kind == ASK_ERASE;
    cursor_aim(&w->cursor, s->store, command, budget, 1);
    if (!cursor_next_chunk(&w->cursor))
        return w->cursor.err;
    if (!w->cursor.more) {
        w->message->range++;
        cursor_rewind(&w->cursor);
    }
    return OK;
}

/* ASK_ERASE comes only when all replicas have stored the floors. */
static err_t end_steps(struct walk *w, const struct table *rounds)
{
    const struct repair_ask *a = w->message->ask;
    if (a->kind != ASK_ERASE || rounds->purged.floored_s == 0 ||
        view_is_copying(w->settler->shard->host.coord.view, rounds->ks))
        return OK;
    return floor_store_share(w->settler->floors, rounds, a->ranges, a->ranges_count);
}

/* Does up to so many rows of the chunk, or reads the next chunk. Sets *is_done behind the last. */
static err_t take_steps(struct walk *w, uint32_t rows, bool *is_done)
{
    struct settler *x = w->settler;
    const struct repair_ask *a = w->message->ask;
    const struct table *rounds;
    TRY(find_rounds(x, a, &rounds));
    if (!horizons_are_held(x->shard->horizons, &rounds->id))
        return ERR_CANCELLED; /* its session has ended */
    while (rows--) {
        struct round_limits limits;
        if (!w->is_at_row && !result_next_row(&w->cursor.row)) {
            TRY(w->cursor.row.err);
            *is_done = w->message->range == a->ranges_count;
            return *is_done ? end_steps(w, rounds) : read_chunk(w, rounds);
        }
        w->is_at_row = true;
        arena_reset(&w->arena);
        TRY(floor_store_limits(x->floors, rounds, token_of_key(w->cursor.row.pk), &limits));
        TRY((a->kind == ASK_SETTLE ? settle_row : erase_row)(w, rounds, limits));
        w->is_at_row = false;
        w->pauses = 0;
    }
    return OK;
}

static void end_walk(struct walk *w, err_t err)
{
    struct shard *s = w->settler->shard;
    w->has_ended = true;
    w->err = err;
    if (w->copies.pending)
        return;
    if (w->copies.has_failed)
        message_reply(&s->out, &w->message->head, ERR_UNAVAILABLE);
    else if (err == OK)
        shard_answer_synced(s, &w->message->head, store_last_seq(s->store));
    else
        message_reply(&s->out, &w->message->head, err);
    list_remove(&w->item);
    cursor_close(&w->cursor);
    arena_free(&w->arena);
    free(w);
}

static void go_on(struct walk *w, uint32_t rows)
{
    struct shard *s = w->settler->shard;
    bool is_done = false;
    bool is_stuck = w->pauses && s->host.now.mono.us > w->held_since.us + WAIT_US_MAX;
    err_t err = is_stuck || w->copies.has_failed ? ERR_UNAVAILABLE : take_steps(w, rows, &is_done);
    if (w->pauses == 0 || err == ERR_OVERLOADED)
        w->held_since = s->host.now.mono;
    w->due = MONO_NEVER;
    if (w->finishing.schema)
        return;
    if (err == ERR_WOULD_BLOCK)
        cold_reads_park(s, &w->message->head);
    else if (err == ERR_BUSY || err == ERR_OVERLOADED)
        pause_walk(w);
    else if (err != OK || is_done)
        end_walk(w, err);
    else
        w->due = s->host.now.mono;
}

/* A parked message comes a second time, and has its walk already. */
static struct walk *walk_of(struct settler *x, struct message_repair *m)
{
    list_for_each(it, &x->walks)
    {
        struct walk *w = container_of(it, struct walk, item);
        if (w->message == m)
            return w;
    }
    struct walk *w = xcalloc(1, sizeof *w);
    w->settler = x;
    w->message = m;
    w->copies.shard = x->shard;
    arena_init(&w->arena, 0);
    list_push_back(&x->walks, &w->item);
    return w;
}

/* --- The part --------------------------------------------------------------------------------- */

static bool take_message(struct part *p, struct message *head)
{
    struct settler *x = of_part(p);
    if (head->verb != VERB_REPAIR_ASK)
        return false;
    struct message_repair *m = container_of(head, struct message_repair, head);
    if (!repair_ask_is_for_paxos(m->ask))
        return false;
    if (!x->shard->is_drained && shard_keeps_early(x->shard, head))
        return true;
    if (m->ask->kind == ASK_FLOORS)
        message_reply(&x->shard->out, head, exchange_floors(x, m));
    else
        go_on(walk_of(x, m), 1);
    return true;
}

static void end_turn(struct part *p)
{
    struct settler *x = of_part(p);
    list_for_each_safe(it, tmp, &x->walks)
    {
        struct walk *w = container_of(it, struct walk, item);
        if (w->has_ended)
            end_walk(w, w->err);
        else if (w->due.us <= x->shard->host.now.mono.us)
            go_on(w, TURN_ROWS + 1);
    }
}

static struct mono_us deadline(const struct part *p)
{
    struct mono_us due = MONO_NEVER;
    list_for_each(it, &of_part(p)->walks)
    {
        const struct walk *w = container_of(it, const struct walk, item);
        due = w->due.us < due.us ? w->due : due;
    }
    return due;
}

static bool is_idle(const struct part *p)
{
    return list_empty(&of_part(p)->walks);
}

static void free_part(struct part *p)
{
    ensure(is_idle(p));
    free(of_part(p));
}

static const struct part_calls settler_calls = {.message = take_message,
                                                .end_turn = end_turn,
                                                .deadline = deadline,
                                                .is_idle = is_idle,
                                                .free = free_part};
