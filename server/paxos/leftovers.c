/* See leftovers.h. A note says only where to look: it stays until the rows there show nothing of
 * its transaction any more. */
#include "server/paxos/leftovers.h"

#include "cql/base/map.h"
#include "cql/schema/items.h"
#include "cql/schema/rounds.h"
#include "server/paxos/cells.h"
#include "server/paxos/leftover_rows.h"
#include "storage/cursor.h"
#include "storage/horizon.h"

#include <stdlib.h>

enum {
    /* Each running write to a stream has a note, and readers wait if one has no room. */
    NOTES_BYTES_MAX = 16 * 1024 * 1024,
    LEFT_US = 2 * 1000 * 1000,
    TURNS_US = 1000 * 1000,
    /* A transaction that could not be finished is tried again after twice as long, up to this. */
    AGAIN_US_MAX = 8 * 1000 * 1000,
    /* Notes are looked at so often, and so many at a time; the walk takes a step. */
    LOOK_US = 50 * 1000,
    LOOKS_MAX = 64,
    /* A closing has pins too. Too many at once would be slow enough to cause further ones. */
    CLOSINGS_MAX = 128,
    STEP_ROWS = 256,
    STEP_BYTES = 1024 * 1024,
};

struct note {
    struct mono_us due;
    int64_t waits_us;
    uint64_t row, seq; /* its number, and when that is synced */
    struct token token;
    struct pins pins;
    struct leftover what;
    struct ballot accepted, committed; /* the highest */
    struct bytes name;                 /* behind this struct: all of `what`, which points into it */
};

struct leftovers {
    struct shard *shard;
    struct proposer *proposer;
    struct map notes;
    size_t notes_bytes;
    struct mono_us due;
    struct buf name;
    struct leftover_rows rows;
    /* Whether all that the shard stores has a stored note, and whether a row says so. */
    enum { NOTES_UNSURE, NOTES_COMPLETE, NOTES_MARKED } coverage;
    /* The walk reads the stored notes, and then the tables of rounds unless those are complete. */
    enum { WALK_NONE, WALK_NOTES, WALK_ROUNDS } walk;
    bool has_missed;      /* another walk is needed */
    struct uuid table_id; /* none: the first table */
    struct cursor cursor;
    struct mono_us walked;
    uint32_t closings; /* that are under way */
};

struct leftovers *leftovers_new(struct shard *s, struct proposer *p)
{
    struct leftovers *l = xcalloc(1, sizeof *l);
    l->shard = l->rows.shard = s;
    arena_init(&l->rows.arena, 0);
    l->has_missed = true;
    l->proposer = p;
    l->due = MONO_NEVER;
    return l;
}

void leftovers_free(struct leftovers *l)
{
    size_t i = 0;
    for (struct map_slot *slot; (slot = map_next(&l->notes, &i));)
        free(slot->value);
    map_free(&l->notes);
    buf_free(&l->name);
    leftover_rows_free(&l->rows);
    cursor_close(&l->cursor);
    free(l);
}

/* --- Notes ------------------------------------------------------------------------------------ */

bool leftovers_cover(const struct table *t, const struct proposal *p)
{
    return proposal_is_intent(p) || (p->mutation.n && leftovers_cover_table(t));
}

static struct bytes name_of(struct leftovers *l, const struct leftover *x)
{
    l->name.n = 0;
    buf_put(&l->name, x->rounds_id.b, sizeof x->rounds_id.b);
    ballot_encode(&l->name, x->id);
    buf_lstr(&l->name, x->ck);
    buf_put_bytes(&l->name, x->key);
    return buf_bytes(&l->name);
}

/* *out points into the name. Returns false if that is malformed. */
static bool parse_name(struct bytes name, struct leftover *out)
{
    struct cur c = cur_of(name);
    struct bytes id = cur_take(&c, sizeof out->rounds_id.b);
    out->id = ballot_decode(&c);
    out->ck = cur_lstr(&c);
    out->key = cur_take(&c, cur_left(&c));
    if (cur_ok(&c))
        memcpy(out->rounds_id.b, id.p, id.n);
    return cur_ok(&c) && out->key.n > 0;
}

/* Takes a stored note into memory. If there is no room, it returns NULL and a later walk does. */
static struct note *remember(struct leftovers *l, struct bytes name, uint64_t row)
{
    if (l->notes.seed == 0)
        l->notes.seed = prng_u64(&l->shard->host.random) | 1;
    if (l->notes_bytes > NOTES_BYTES_MAX) {
        l->has_missed = true;
        return NULL;
    }
    struct note *n = xcalloc(1, sizeof *n + name.n);
    n->name = bytes_of(memcpy(n + 1, name.p, name.n), name.n);
    if (!parse_name(n->name, &n->what)) {
        free(n);
        return NULL;
    }
    n->row = row;
    n->seq = l->rows.seq;
    n->token = token_of_key(n->what.key);
    n->waits_us = LEFT_US + (int64_t)prng_below(&l->shard->host.random, TURNS_US);
    n->due.us = l->shard->host.now.mono.us + n->waits_us;
    l->notes_bytes += sizeof *n + name.n;
    map_put(&l->notes, n->name, n);
    if (n->due.us < l->due.us)
        l->due = n->due;
    return n;
}

/* *out is NULL if the note is stored, but has no room in memory. */
static err_t find_or_store(struct leftovers *l, const struct leftover *x, struct note **out)
{
    struct bytes name = name_of(l, x);
    uint64_t row;
    if ((*out = map_get(&l->notes, name)))
        return OK;
    TRY(leftover_rows_write(&l->rows, name, &row));
    *out = remember(l, name, row);
    return OK;
}

err_t leftovers_expect(struct leftovers *l, struct leftover x)
{
    struct note *n;
    return find_or_store(l, &x, &n);
}

void leftovers_note(struct leftovers *l, struct leftover x, struct ballot accepted,
                    struct ballot committed)
{
    struct note *n = map_get(&l->notes, name_of(l, &x));
    if (n == NULL)
        return;
    n->accepted = ballot_max(n->accepted, accepted);
    n->committed = ballot_max(n->committed, committed);
}

static void drop_note(struct leftovers *l, struct note *n)
{
    leftover_rows_release(&l->rows, n->row);
    map_del(&l->notes, n->name);
    l->notes_bytes -= sizeof *n + n->name.n;
    free(n);
}

static bool is_open(const struct note *n)
{
    return ballot_compare(n->committed, n->accepted) < 0;
}

static void drop_if_done(struct leftovers *l, struct note *n)
{
    if (n && !is_open(n) && n->pins.count == 0)
        drop_note(l, n);
}

void leftovers_forget(struct leftovers *l, struct leftover x)
{
    drop_if_done(l, map_get(&l->notes, name_of(l, &x)));
}

/* --- Pins ------------------------------------------------------------------------------------- */

err_t leftovers_pin(struct leftovers *l, struct leftover x, struct pin pin, uint64_t *seq_out,
                    bool *has_older_out)
{
    struct note *n;
    TRY(find_or_store(l, &x, &n));
    *seq_out = n ? n->seq : l->rows.seq;
    *has_older_out = n == NULL || n->pins.count || l->has_missed || l->walk != WALK_NONE;
    if (n) {
        pins_see_promise(&n->pins, pin.ballot);
        pins_add(&n->pins, pin);
    }
    return OK;
}

/* Pins what an earlier process or another replica has promised. No proposer will release that. */
static void pin_unknown(struct leftovers *l, struct note *n, struct ballot b)
{
    if (n == NULL)
        return;
    pins_add(&n->pins, (struct pin){.ballot = b, .is_merged = true});
    l->due = n->due = l->shard->host.now.mono;
}

void leftovers_release(struct leftovers *l, struct leftover x,
                       void (*release)(struct pins *p, struct ballot b), struct ballot b)
{
    struct note *n = map_get(&l->notes, name_of(l, &x));
    if (n)
        release(&n->pins, b);
    drop_if_done(l, n);
}

const struct leftover *leftovers_next_pinned(const struct leftovers *l, size_t *i)
{
    for (struct map_slot *slot; (slot = map_next(&l->notes, i));)
        if (((struct note *)slot->value)->pins.count)
            return &((struct note *)slot->value)->what;
    return NULL;
}

/* A proposal whose promise was not pinned here may have any time. An overdue pin counts as earlier
 * than the seal, because its write may have been answered: the stream must not end without it. */
static int64_t earliest_us(const struct note *n, const struct seal_request *r, struct mono_us now)
{
    int64_t us = is_open(n) && !pins_have(&n->pins, n->accepted) ? 0 : pins_earliest_us(&n->pins);
    bool is_overdue = pins_oldest(&n->pins).us <= now.us - LEFT_US;
    return is_overdue && r->until_us > 0 && us >= r->until_us ? r->until_us - 1 : us;
}

err_t leftovers_earliest(struct leftovers *l, const struct seal_request *r, int64_t *us_out)
{
    const struct execute_host *h = &l->shard->host;
    const struct table *t = schema_table_by_id(h->schema, &r->table_id),
                       *rounds = t ? rounds_of(h->schema, t->keyspace) : NULL;
    struct replicas all;
    struct arena a;
    size_t i = 0;
    *us_out = INT64_MAX;
    if (rounds == NULL)
        return OK;
    if (l->has_missed || l->walk != WALK_NONE) {
        *us_out = 0;
        return l->has_missed && l->walked.us ? ERR_BUSY : OK;
    }
    arena_init(&a, 0);
    struct bytes ck = cells_state_ck(rounds, &t->id, &a);
    for (struct map_slot *slot; (slot = map_next(&l->notes, &i));) {
        const struct note *n = slot->value;
        int64_t us = earliest_us(n, r, h->now.mono);
        if (n->token.value < r->first.value || n->token.value > r->last.value ||
            !ballot_is_none(n->what.id) || us >= *us_out || !bytes_equal(n->what.ck, ck))
            continue;
        replicas_of(&h->coord, t->ks, n->token, &all);
        if (replicas_have(&all, all.view->self))
            *us_out = us;
    }
    arena_free(&a);
    return OK;
}

/* --- Proposals for one partition -------------------------------------------------------------- */

struct closing {
    struct leftovers *leftovers;
    struct sender sender;
    struct arena arena;
    struct message_cas read;
};

/* Whatever the outcome is, the note's next look reads the state again. */
static void closing_ended(struct sender *sender, struct message *m)
{
    struct closing *c = container_of(sender, struct closing, sender);
    (void)m;
    c->leftovers->closings--;
    schema_unref(c->read.schema);
    arena_free(&c->arena);
    free(c);
}

/* Returns a level whose quorums intersect those of any level that a client may have used. */
static enum consistency closing_level(const struct leftovers *l, const struct table *t,
                                      struct bytes key)
{
    struct replicas all;
    replicas_of(&l->shard->host.coord, t->ks, token_of_key(key), &all);
    bool are_all_local = level_voters(CL_LOCAL_SERIAL, &all) == replicas_all(&all);
    return are_all_local || table_is_transactional(t) ? CL_SERIAL : CL_ALL;
}

static void close_partition(struct leftovers *l, const struct table *t, struct bytes key)
{
    struct closing *c = xmalloc(sizeof *c);
    *c = (struct closing){.leftovers = l, .sender.reply = closing_ended};
    arena_init(&c->arena, 0);
    c->read = proposer_closing_read(l->proposer, &c->sender, t, arena_dup(&c->arena, key),
                                    closing_level(l, t, key), &c->arena);
    c->read.closes = true;
    l->closings++;
    proposer_take(l->proposer, &c->read);
}

bool leftovers_are_idle(const struct leftovers *l)
{
    return l->closings == 0;
}

/* --- What is stored --------------------------------------------------------------------------- */

struct search {
    struct leftovers *leftovers;
    const struct table *rounds;
    struct arena arena;
    /* NULL: all that is found is noted. Else that transaction is finished if it is found. */
    const struct ballot *id;
    bool is_found, has_row;
};

static err_t take_row(struct search *s, struct bytes key, struct bytes ck, struct bytes body)
{
    struct round_state state = {0};
    TRY(cells_get_state(s->rounds, body, &state));
    s->has_row = true;
    const struct proposal *p = round_state_open(&state);
    if (p == NULL && cells_is_witness(s->rounds, ck, &state, &s->arena))
        p = &state.committed;
    struct ballot newest = ballot_max(state.promised, state.accepted.ballot);
    bool is_undecided = ballot_compare(newest, state.committed.ballot) > 0;
    if (p == NULL && !is_undecided)
        return OK;
    const struct table *t =
        cells_table_of_ck(s->leftovers->shard->host.schema, s->rounds, ck, &s->arena);
    if (s->id == NULL && is_undecided && t && items_have_stream(t)) {
        struct note *n;
        TRY(find_or_store(s->leftovers, &(struct leftover){s->rounds->id, key, ck, {0}}, &n));
        pin_unknown(s->leftovers, n, newest);
    }
    if (p == NULL || !leftovers_cover(t, p))
        return OK;
    struct leftover x = {s->rounds->id, key, ck, leftover_id(p)};
    if (s->id == NULL) {
        TRY(leftovers_expect(s->leftovers, x));
        leftovers_note(s->leftovers, x, p->ballot, (struct ballot){0});
    } else if (ballot_compare(x.id, *s->id) == 0) {
        s->is_found = true;
        if (proposal_is_intent(p))
            proposer_finish(s->leftovers->proposer, p);
        else
            close_partition(s->leftovers, t, key);
    }
    return OK;
}

err_t leftovers_expect_copy(struct leftovers *l, struct bytes mutation)
{
    struct mutation m;
    struct op op;
    TRY(mutation_decode(mutation, &m));
    struct search s = {.leftovers = l,
                       .rounds = schema_table_by_id(l->shard->host.schema, &m.table_id)};
    if (s.rounds == NULL || !table_is_rounds(s.rounds))
        return OK;
    err_t err = OK;
    arena_init(&s.arena, 0);
    for (struct cur c = cur_of(m.ops); err == OK && !cur_at_end(&c);)
        if ((err = op_next(&c, &op)) == OK && op.kind == OP_ROW)
            err = take_row(&s, m.pk, op.ck, op.body);
    arena_free(&s.arena);
    return err;
}

static const struct read_budget step_budget = {
    .rows_max = STEP_ROWS, .bytes_max = STEP_BYTES, .scanned_max = 4 * STEP_ROWS};

/* Searches the cursor's next chunk. */
static err_t search_rows(struct search *s, struct read_command command, struct cursor *c)
{
    cursor_aim(c, s->leftovers->shard->store, command, step_budget, 1);
    while (cursor_next(c))
        TRY(take_row(s, c->row.pk, c->row.op.ck, c->row.op.body));
    return c->err;
}

static err_t search_row(struct search *s, const struct bytes *key, struct bytes ck)
{
    struct cursor c = {0};
    err_t err = search_rows(s, cells_command(s->rounds, key, ck, &s->arena), &c);
    cursor_close(&c);
    return err;
}

/* Has the partition closed if a pin has stayed for long. Returns false if it has no pins. */
static bool look_at_pins(struct search *s, struct note *n)
{
    const struct execute_host *h = &s->leftovers->shard->host;
    const struct table *t = cells_table_of_ck(h->schema, s->rounds, n->what.ck, &s->arena);
    if (t == NULL || n->pins.count == 0)
        return false;
    struct mono_us oldest = pins_oldest(&n->pins);
    if (oldest.us == 0 || oldest.us + LEFT_US <= h->now.mono.us)
        close_partition(s->leftovers, t, n->what.key);
    n->waits_us = LEFT_US / 2 + (int64_t)prng_below(&s->leftovers->shard->host.random, TURNS_US);
    return true;
}

/* Returns true if something may be left. A node that is no replica any more has nothing to do with
 * it, but one that copies ranges may become one. */
static bool finish_what_is_left(struct leftovers *l, struct note *n)
{
    const struct leftover *x = &n->what;
    const struct execute_host *h = &l->shard->host;
    struct search s = {
        .leftovers = l, .rounds = schema_table_by_id(h->schema, &x->rounds_id), .id = &x->id};
    struct replicas all;
    if (s.rounds == NULL)
        return false;
    replicas_of(&h->coord, s.rounds->ks, n->token, &all);
    if (!replicas_have(&all, all.view->self))
        return view_is_copying(h->coord.view, s.rounds->ks);
    arena_init(&s.arena, 0);
    s.is_found = look_at_pins(&s, n);
    err_t err = s.is_found ? OK : search_row(&s, &x->key, x->ck);
    if (err == OK && !s.is_found && !ballot_is_none(x->id))
        err = search_row(&s, &x->key, cells_witness_ck(s.rounds, x->id, &s.arena));
    arena_free(&s.arena);
    /* Rows that a session streams cannot be read before it has flushed them. */
    return err != OK || s.is_found ||
           (!s.has_row && horizons_are_held(l->shard->horizons, &x->rounds_id));
}

static void look_at_notes(struct leftovers *l)
{
    int64_t now_us = l->shard->host.now.mono.us;
    uint32_t looks = 0;
    size_t i = 0;
    for (struct map_slot *slot; (slot = map_next(&l->notes, &i));) {
        struct note *n = slot->value;
        if (n->due.us <= now_us && l->closings < CLOSINGS_MAX && looks++ < LOOKS_MAX) {
            if (!finish_what_is_left(l, n)) {
                drop_note(l, n);
                continue;
            }
            n->due.us = now_us + n->waits_us;
            n->waits_us *= n->waits_us < AGAIN_US_MAX / 2 ? 2 : 1;
        }
        if (n->due.us < l->due.us)
            l->due = n->due;
    }
}

/* --- The walk --------------------------------------------------------------------------------- */

/* Returns the table of rounds with the next higher id, or NULL. */
static const struct table *next_rounds(const struct schema *schema, const struct uuid *after)
{
    const struct table *next = NULL, *t;
    for (size_t i = 0; (t = schema_next_table(schema, NULL, &i)) != NULL;)
        if (table_is_rounds(t) && memcmp(&t->id, after, sizeof *after) > 0 &&
            (next == NULL || memcmp(&t->id, &next->id, sizeof t->id) < 0))
            next = t;
    return next;
}

/* The ballots of a stored note are not known, so only a look or a new decision may drop it. */
static void take_stored(struct leftovers *l, struct bytes name, uint64_t row)
{
    struct note *n = map_get(&l->notes, name);
    if (n && n->row == row)
        return;
    bool is_new = n == NULL;
    if (is_new)
        n = remember(l, name, row);
    else
        leftover_rows_release(&l->rows, row);
    if (n && ballot_is_none(n->what.id))
        pin_unknown(l, n, BALLOT_UNKNOWN);
    else if (n && is_new)
        n->accepted = BALLOT_UNKNOWN;
}

static void step_in_notes(struct leftovers *l)
{
    struct cursor *c = &l->cursor;
    struct bytes name;
    uint64_t row;
    cursor_aim(c, l->shard->store, leftover_rows_command(&l->rows), step_budget, 1);
    while (cursor_next(c) &&
           (c->err = leftover_rows_read(&l->rows, &c->row.op, &name, &row)) == OK) {
        if (name.n == 0)
            l->coverage = NOTES_MARKED;
        else
            take_stored(l, name, row);
    }
    if (c->err == OK && c->more)
        return;
    l->has_missed |= cursor_close(c) != OK;
    l->walk = l->coverage == NOTES_UNSURE ? WALK_ROUNDS : WALK_NONE;
}

static void step_in_rounds(struct leftovers *l)
{
    const struct schema *schema = l->shard->host.schema;
    struct search s = {.leftovers = l,
                       .rounds =
                           l->cursor.at.set ? schema_table_by_id(schema, &l->table_id) : NULL};
    if (s.rounds == NULL) {
        s.rounds = next_rounds(schema, &l->table_id);
        cursor_rewind(&l->cursor);
    }
    if (s.rounds == NULL) {
        l->walk = WALK_NONE;
        l->coverage = l->has_missed ? NOTES_UNSURE : NOTES_COMPLETE;
        return;
    }
    l->table_id = s.rounds->id;
    arena_init(&s.arena, 0);
    err_t err = search_rows(&s, read_command_of_table(s.rounds, 0), &l->cursor);
    l->has_missed |= err != OK; /* as while it is rebuilt */
    if (err != OK || !l->cursor.more)
        cursor_close(&l->cursor);
    arena_free(&s.arena);
}

static void begin_walk_if_wanted(struct leftovers *l)
{
    const struct execute_host *h = &l->shard->host;
    if (!l->has_missed || l->walk != WALK_NONE || h->now.mono.us < l->walked.us + LEFT_US)
        return;
    l->walk = WALK_NOTES;
    l->has_missed = false;
    l->table_id = (struct uuid){0};
    l->walked = l->due = h->now.mono;
}

void leftovers_tick(struct leftovers *l)
{
    const struct execute_host *h = &l->shard->host;
    if (h->schema->marks & SCHEMA_HAS_ROUNDS)
        begin_walk_if_wanted(l);
    if (l->coverage == NOTES_COMPLETE && !l->shard->is_drained &&
        leftover_rows_write(&l->rows, bytes_str(""), &(uint64_t){0}) == OK)
        l->coverage = NOTES_MARKED;
    if (h->now.mono.us < l->due.us)
        return;
    l->due = MONO_NEVER;
    if (l->shard->is_drained)
        return;
    look_at_notes(l);
    leftover_rows_delete_spare(&l->rows); /* the walk would take them for notes */
    if (l->walk != WALK_NONE && l->notes_bytes < NOTES_BYTES_MAX / 2)
        (l->walk == WALK_NOTES ? step_in_notes : step_in_rounds)(l);
    if (l->walk != WALK_NONE || l->due.us < h->now.mono.us + LOOK_US)
        l->due.us = h->now.mono.us + LOOK_US;
}

struct mono_us leftovers_deadline(const struct leftovers *l)
{
    return l->due;
}
