/* Conditional updates: see operations.h. Where a partition has one replica they happen there, also
 * when another node's client asks (forward.h): what is read, judged and written in one turn needs
 * no agreement with anybody, as no other write comes between. Where it has several, or gets others,
 * they are the proposer's (proposer.h), and this shard votes on those of its partitions (voter.h).
 * What was voted on before only one was left is finished first.
 *
 * A client hears of nothing that is not synced, whatever the sync mode: neither of what was written
 * nor, where conditions did not hold, of that by which they did not. */
#include "server/paxos/operations.h"

#include "cql/schema/items.h"
#include "cql/schema/rounds.h"
#include "server/execute/cas.h"
#include "server/paxos/ask.h"
#include "server/paxos/deputies.h"
#include "server/paxos/forward.h"
#include "server/paxos/proposer.h"
#include "server/paxos/receipts.h"
#include "server/paxos/settler.h"
#include "server/paxos/voter.h"
#include "server/shard/attached.h"
#include "server/shard/sampler.h"
#include "storage/cursor.h"

#include <stdlib.h>

enum {
    /* What one operation may read. */
    READ_BYTES_MAX = 64 * 1024 * 1024,
    /* Rows that are looked at for the first one that an answer shows. */
    FIRST_ROWS_MAX = 4096,
    /* Operations that found the memtables full look again. */
    PARKED_US = 2 * 1000,
    /* Of the rows of one operation more is not kept for the next one. */
    KEEP_BYTES = 64 * 1024,
};

struct operations {
    struct part part;
    struct shard *shard;
    /* Operations, and questions to the voter, that found the memtables full. */
    struct message_queue parked;
    struct cursor rows;
    struct peers peers;
    struct forwards *forwards;
    struct deputies deputies;
    struct proposer *proposer;
    struct leftovers *leftovers;
    struct voter *voter;
    struct floor_store floors;
};

static struct operations *of_part(const struct part *p)
{
    return container_of(p, struct operations, part);
}

/* --- One operation ---------------------------------------------------------------------------- */

/* Reads the answer to a command on one partition, up to rows_max rows, into o->rows.chunk. */
static err_t read_rows(struct operations *o, const struct read_command *c, uint32_t rows_max,
                       uint64_t *seq)
{
    struct read_budget budget = {.rows_max = rows_max,
                                 .bytes_max = READ_BYTES_MAX,
                                 .scanned_max = UINT32_MAX,
                                 .leaves_cold = shard_may_park(o->shard)};
    cursor_rewind(&o->rows);
    cursor_aim(&o->rows, o->shard->store, *c, budget, 1);
    if (!cursor_next_chunk(&o->rows))
        return o->rows.err;
    shard_count_read(o->shard, c->table);
    if (o->rows.seq > *seq)
        *seq = o->rows.seq;
    return o->rows.more && rows_max == UINT32_MAX ? ERR_OVERLOADED : OK;
}

/* Sets *is_found_out if the operation has its verdict from a receipt. */
static err_t recall(struct operations *o, struct message_cas *c, uint64_t *seq, bool *is_found_out)
{
    const struct schema *schema = o->shard->host.schema;
    struct read_command reads[RECEIPT_PLACES];
    struct buf found = buf_in(&c->answer);
    size_t count =
        receipt_commands(schema, c->table->keyspace, c->token, &c->receipt, &c->answer, reads);
    for (size_t i = 0; i < count; i++) {
        TRY(read_rows(o, &reads[i], 1, seq));
        TRY(receipt_put_found(&found, &c->receipt, buf_bytes(&o->rows.chunk)));
    }
    *is_found_out = receipt_recall(schema, c, buf_bytes(&found), BYTES_NULL);
    return OK;
}

/* True if the verdict's change log rows would reach their replicas later than its rows. */
static bool has_records_apart(const struct operations *o, const struct message_cas *c)
{
    const struct coord_env *e = &o->shard->host.coord;
    struct replicas all;
    if (view_is_alone(e->view) || c->verdict.logged_count == 0)
        return false;
    replicas_with_spares(e, c->table->ks, c->token, &all);
    return replicas_lack_attached(&all, c->token, c->verdict.mutation.bytes);
}

/* Returns ERR_BUSY if it has seen something expired that only a round can record, or if it needs a
 * pin (pins.h). */
static err_t judge(struct operations *o, struct message_cas *c, const struct row_pick *pick,
                   uint64_t *seq)
{
    struct execute_host *h = &o->shard->host;
    int64_t time_s = cas_time(h, c->decided.time_s);
    struct cas_moment m = cas_moment_of(h, time_s, &c->answer);
    struct read_command command = *cas_command(c->run);
    command.projection.pick = pick;
    command.shares_pick = pick != NULL;
    m.rows = pick ? CAS_ROWS_PICKED : CAS_ROWS_WHOLE;
    bool is_streamed = items_have_stream(c->table);
    if (is_streamed)
        TRY(seals_earliest(voter_seals(o->voter), h->coord.view->epoch, &m.earliest_us));
    err_t err = read_rows(o, &command, UINT32_MAX, seq);
    if (err == ERR_OVERLOADED)
        return fail_set(&c->fail, ERR_INVALID,
                        "The rows of a conditional update are too large: a conditional update or "
                        "transaction may read at most %d bytes",
                        READ_BYTES_MAX);
    TRY(err);
    if (!view_is_alone(h->coord.view) &&
        cas_must_record(buf_bytes(&o->rows.chunk), time_s, c->decided.time_s))
        return ERR_BUSY;
    TRY(cas_judge(c->run, &m, arena_dup(&c->answer, buf_bytes(&o->rows.chunk)), &c->verdict));
    if (c->verdict.wants_whole)
        return judge(o, c, NULL, seq);
    if (is_streamed && has_records_apart(o, c))
        return ERR_BUSY;
    if (!c->verdict.wants_first)
        return OK;
    bool found;
    TRY(read_rows(o, cas_first_command(c->run), FIRST_ROWS_MAX, seq));
    return cas_show_first(c->run, &m, buf_bytes(&o->rows.chunk), &c->verdict, &found);
}

static void have_voted(struct operations *o, struct message_cas *c)
{
    if (rounds_of(o->shard->host.schema, c->table->keyspace))
        proposer_take(o->proposer, c);
    else /* nobody can vote yet */
        message_reply(&o->shard->out, &c->head, ERR_STALE_EPOCH);
}

/* Judges it here and now. False: there is no room until a flush has gone on. */
static bool try_here(struct operations *o, struct message_cas *c)
{
    struct shard *s = o->shard;
    struct message *m = &c->head;
    uint64_t seq = 0, written = 0;
    err_t err = OK;
    /* Pointers are written between judging and writing, so these cannot be one turn. */
    if (c->run && cas_current_table(c, s->host.schema)->has_directories)
        err = ERR_BUSY;
    else if (voter_may_have_state(o->voter, rounds_of(s->host.schema, c->table->keyspace)))
        err = voter_close(o->voter, c, &seq);
    if (err == ERR_OVERLOADED)
        return false;
    bool is_repeated = false;
    if (err == OK && c->has_receipt)
        err = recall(o, c, &seq, &is_repeated);
    if (err == OK && c->run && !is_repeated)
        err = judge(o, c, cas_pick(c->run), &seq);
    if (err == OK && c->has_receipt)
        receipt_attach(&s->host, c);
    if (err == ERR_WOULD_BLOCK) {
        arena_reset(&c->answer);
        cold_reads_park(s, m);
        return true;
    }
    if (err == ERR_BUSY || (err == OK && c->wanted_s > c->decided.time_s)) {
        c->verdict = (struct cas_verdict){0};
        have_voted(o, c); /* by a majority of one */
        return true;
    }
    const struct built_mutation *built = &c->verdict.mutation;
    if (err == OK && c->verdict.applied && built->bytes.n) {
        struct row_loss loss; /* there is none: it is newer than all that was read */
        err =
            store_write_as(s->store, shard_mutation(s, built->bytes),
                           (struct write_options){WRITE_CLASS_NEW, built->table->ks->durable_writes,
                                                  .source = SOURCE_NEW},
                           &written, &loss);
        if (err == ERR_OVERLOADED) {
            arena_reset(&c->answer);
            return false;
        }
        if (err == OK)
            shard_count_write(s, built->table, written);
    }
    seq = written > seq ? written : seq;
    if (err != OK)
        message_reply(&s->out, m, err);
    else if (!proposer_awaits_logs(o->proposer, c, seq))
        shard_answer_synced(s, m, seq);
    if (o->rows.chunk.cap > KEEP_BYTES)
        cursor_close(&o->rows);
    return true;
}

/* Has those decide whose partition it is. False: it is this shard alone, which has no room. */
static bool try_operation(struct operations *o, struct message_cas *c)
{
    struct shard *s = o->shard;
    struct coord_env *e = &s->host.coord;
    struct replicas all;
    if (c->head.deadline.us <= s->host.now.mono.us || cas_is_outdated(c, s->host.schema)) {
        message_reply(&s->out, &c->head, ERR_TIMED_OUT);
        return true;
    }
    c->taken_epoch = e->view->epoch;
    if (cas_is_joint(c)) {
        proposer_take(o->proposer, c);
        return true;
    }
    if (view_is_alone(e->view))
        return try_here(o, c);
    replicas_with_spares(e, c->table->ks, c->token, &all);
    const struct member *sole = cas_sole_replica(&all);
    if (sole && sole == view_self(all.view))
        return try_here(o, c);
    if (sole && forwards_can(o->forwards, c, sole))
        forwards_send(o->forwards, c, sole, true);
    else
        have_voted(o, c);
    return true;
}

static void take_operation(void *ctx, struct message_cas *c)
{
    struct operations *o = ctx;
    if (o->parked.head || !try_operation(o, c))
        message_push(&o->parked, &c->head);
}

/* --- The part --------------------------------------------------------------------------------- */

/* Rows that a voter tells count for nodetool toppartitions as those of any read. */
static void sample_read(struct shard *s, struct message *m)
{
    struct ask a;
    if (ask_get(buf_bytes(&container_of(m, struct message_bytes, head)->request), &a) != OK)
        return;
    const struct read_command c = {
        .table = schema_table_by_id(s->host.schema, &a.table_id), .keys = &a.key, .keys_count = 1};
    if (a.command.n && c.table)
        sampler_note_read(s->sampler, &(struct message_read){.command = &c});
}

static bool take_message(struct part *p, struct message *m)
{
    struct operations *o = of_part(p);
    bool is_seal = m->verb == VERB_SEAL || m->verb == VERB_SEAL_SHARD;
    if (m->verb != VERB_CAS && m->verb != VERB_PAXOS && m->verb != VERB_JUDGE &&
        m->verb != VERB_OFFER && !is_seal)
        return false;
    if (shard_keeps_early(o->shard, m))
        return true;
    if (__builtin_expect(o->shard->sampler != NULL, 0) && m->verb == VERB_PAXOS)
        sample_read(o->shard, m);
    if (m->verb == VERB_CAS)
        take_operation(o, container_of(m, struct message_cas, head));
    else if (m->verb == VERB_JUDGE)
        forwards_serve(o->forwards, m);
    else if (m->verb == VERB_OFFER)
        deputies_serve(&o->deputies, m);
    else if (is_seal)
        seals_serve(voter_seals(o->voter), m);
    else if (!voter_serve(o->voter, m))
        message_push(&o->parked, m);
    return true;
}

static uint32_t ahead(struct part *p, struct bytes request, struct store_ahead *out)
{
    return voter_ahead(of_part(p)->voter, request, out);
}

static err_t copied(struct part *p, struct bytes mutation)
{
    return leftovers_expect_copy(of_part(p)->leftovers, mutation);
}

static void view_changed(struct part *p)
{
    floor_store_forget(&of_part(p)->floors, of_part(p)->shard->host.schema);
    voter_see_view(of_part(p)->voter);
}

static void end_turn(struct part *p)
{
    struct operations *o = of_part(p);
    bool yields = shard_owes_room(o->shard);
    while (o->parked.head &&
           (!yields || o->parked.head->deadline.us <= o->shard->host.now.mono.us)) {
        struct message *m = message_pop(&o->parked);
        if (m->verb == VERB_PAXOS ? voter_serve(o->voter, m)
                                  : try_operation(o, container_of(m, struct message_cas, head))) {
            o->shard->writes_go_first = o->shard->queued_writes > 0;
            continue;
        }
        message_push_first(&o->parked, m);
        return;
    }
}

/* A ballot of a clock that is far ahead would hold up its partition for all proposers. A node
 * that joins counts as unsure until it is done, but has taken the time of the members, and its pins
 * hold back the readers of streams. */
static bool may_finish_leftovers(const struct operations *o)
{
    const struct view *v = o->shard->host.coord.view;
    return !v->changes.time_is_unsure || (view_self(v) && view_self(v)->is_joining);
}

static struct mono_us deadline(const struct part *p)
{
    const struct operations *o = of_part(p);
    struct mono_us due = proposer_deadline(o->proposer), slow = forwards_deadline(o->forwards);
    if (slow.us < due.us)
        due = slow;
    if (may_finish_leftovers(o) && leftovers_deadline(o->leftovers).us < due.us)
        due = leftovers_deadline(o->leftovers);
    int64_t parked = o->shard->host.now.mono.us + PARKED_US;
    return o->parked.head && parked < due.us ? (struct mono_us){parked} : due;
}

static void tick(struct part *p)
{
    if (may_finish_leftovers(of_part(p)))
        leftovers_tick(of_part(p)->leftovers);
    proposer_tick(of_part(p)->proposer);
    forwards_tick(of_part(p)->forwards);
}

static void drain(struct part *p)
{
    struct operations *o = of_part(p);
    for (struct message *m; (m = message_pop(&o->parked));)
        message_reply(&o->shard->out, m, ERR_TIMED_OUT);
    proposer_drain(o->proposer);
}

static bool is_idle(const struct part *p)
{
    const struct operations *o = of_part(p);
    return o->parked.head == NULL && proposer_is_idle(o->proposer) &&
           forwards_are_idle(o->forwards) && o->deputies.count == 0 &&
           leftovers_are_idle(o->leftovers) && voter_seals(o->voter)->gatherings == 0;
}

static void free_part(struct part *p)
{
    struct operations *o = of_part(p);
    ensure(is_idle(p));
    proposer_free(o->proposer);
    forwards_free(o->forwards);
    peers_free(&o->peers);
    voter_free(o->voter);
    floor_store_free(&o->floors);
    leftovers_free(o->leftovers);
    cursor_close(&o->rows);
    free(o);
}

static const struct part_calls operations_calls = {
    .message = take_message,
    .ahead = ahead,
    .copied = copied,
    .view_changed = view_changed,
    .tick = tick,
    .deadline = deadline,
    .end_turn = end_turn,
    .drain = drain,
    .is_idle = is_idle,
    .may_leave_hints = true,
    .free = free_part,
};

struct operations *operations_new(struct shard *s)
{
    struct operations *o = xcalloc(1, sizeof *o);
    o->part.calls = &operations_calls;
    o->shard = s;
    o->peers.shard = o->deputies.shard = s;
    o->forwards = forwards_new(s, &o->peers, take_operation, o);
    o->proposer = proposer_new(s, o->forwards, &o->peers);
    o->leftovers = leftovers_new(s, o->proposer);
    floor_store_init(&o->floors, s->store, s->horizons, s->host.schema);
    o->voter = voter_new(s, o->leftovers, &o->floors);
    shard_add_part(s, &o->part);
    settler_new(s, o->voter, o->proposer, &o->floors);
    return o;
}
