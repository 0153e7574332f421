/* See round_world.h. */
#include "tests/unit/paxos/round_world.h"

#include "cql/base/list.h"
#include "cql/base/prng.h"
#include "server/paxos/recall.h"
#include "server/paxos/round.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    VOTERS = 5,
    SLOTS = 48,
    OPERATIONS = 96,
    MESSAGES = 160,
    ASK_ROWS = ROUND_COMMIT + 1, /* an ordinary read, and its repair */
    ASK_FILL,
    CARRIED_MAX = 6, /* bytes of a mutation */
};

const char *const plant_names[PLANTS] = {
    "none",
    "promise forgotten",
    "accepted below the bound",
    "base not applied",
    "no closing",
    "empty is committed",
    "told early",
    "one majority",
    "moved unsynced",
    "not caught up",
    "judged anew",
    "repaired unapplied",
    "old views",
    "carries any",
    "no room",
    "not all are asked",
    "not refused",
};

struct rows {
    uint8_t slots[SLOTS]; /* 0: nothing */
};

struct voter {
    struct round_state state; /* as it is stored */
    struct rows rows;
    /* What a restart forgets: promises that are not stored, ballots that are, and the newest
     * decision that it knows to have written. */
    struct recalled recalled;
    bool recalls;
    struct ballot written;
    /* What it may have promised in this life, and in those before. */
    struct ballot ceiling, floor;
    struct ballot refused; /* as reads had it */
    uint8_t epoch;
};

struct operation {
    struct round round;
    struct world *world;
    uint8_t x; /* what it appends; 0: it reads */
    bool alive, ended, refuses;
    uint8_t epoch;
    int start, end;
    enum { UNKNOWN, APPLIED, NOT_APPLIED, SEEN } told;
    struct rows seen; /* what it was judged on, or has read */
    struct rows answers[VOTERS];
    /* The ordinary read after the rounds. */
    enum { IN_ROUNDS, IN_ROWS, IN_FILL } phase;
    uint32_t have;
    int since;
    /* What was decided last, if nothing else was under way then; and whether it is looked for again
     * as the rows disagree. */
    struct ballot decided, refused;
    bool is_known, disagrees, again;
};

struct note {
    uint8_t ask, epoch, voter, operation;
    bool is_reply, absent;
    uint32_t attempt;
    struct ballot ballot;
    struct proposal proposal, base;
    struct round_reply reply;
    struct rows rows;
};

struct world {
    struct prng random;
    enum plant plant;
    struct voter voters[VOTERS];
    uint32_t old, new;
    uint8_t epoch; /* 0: old, 1: both count, 2: new */
    bool moves;
    uint32_t cut; /* voters that nothing reaches */
    int time;
    int64_t clock;
    struct operation operations[OPERATIONS];
    uint32_t operations_count;
    struct note notes[MESSAGES];
    uint32_t notes_count;
    /* The sync of a move: what was gathered of whom, and who has it. Rows, then states. */
    struct {
        int kind; /* 0: rows, 1: states */
        uint32_t with, gathered, filled;
        struct voter all;
    } sync;
    const char *violation;
};

/* Mutations are pairs of slot and number. They live as long as the history. */
static uint8_t mutations[1 << 16];
static size_t mutations_bytes;

static struct bytes mutation_of(struct bytes carried, uint8_t slot, uint8_t x)
{
    uint8_t *p = mutations + mutations_bytes;
    mutations_bytes += carried.n + 2;
    ensure(mutations_bytes <= sizeof mutations);
    if (carried.n)
        memcpy(p, carried.p, carried.n);
    p[carried.n] = slot;
    p[carried.n + 1] = x;
    return bytes_of(p, carried.n + 2);
}

static uint64_t below(struct world *w, uint64_t n)
{
    return prng_below(&w->random, n);
}

static void wrong(struct world *w, const char *what)
{
    if (w->violation == NULL)
        w->violation = what;
}

/* --- Voters ----------------------------------------------------------------------------------- */

static void merge_rows(struct world *w, struct rows *into, const struct rows *from)
{
    for (int i = 0; i < SLOTS; i++) {
        if (into->slots[i] && from->slots[i] && into->slots[i] != from->slots[i])
            wrong(w, "two updates of one state");
        if (from->slots[i])
            into->slots[i] = from->slots[i];
    }
}

static void apply(struct world *w, struct rows *rows, struct bytes mutation)
{
    struct rows all = {{0}};
    for (size_t i = 0; i < mutation.n; i += 2)
        all.slots[mutation.p[i]] = mutation.p[i + 1];
    merge_rows(w, rows, &all);
}

static void write_mutation(struct world *w, struct voter *v, const struct proposal *p)
{
    apply(w, &v->rows, p->mutation);
}

static void merge_state(struct round_state *into, const struct round_state *from)
{
    into->promised = ballot_max(into->promised, from->promised);
    if (ballot_compare(from->accepted.ballot, into->accepted.ballot) > 0)
        into->accepted = from->accepted;
    if (ballot_compare(from->committed.ballot, into->committed.ballot) > 0)
        into->committed = from->committed;
}

/* What was decided is written before the voter speaks of it: it may have come by repair. */
static void write_committed(struct world *w, struct voter *v)
{
    if (ballot_compare(v->written, v->state.committed.ballot) == 0)
        return;
    if (w->plant != PLANT_REPAIRED_UNAPPLIED)
        write_mutation(w, v, &v->state.committed);
    v->written = v->state.committed.ballot;
}

static void tell(struct world *w, const struct voter *v, const struct round_state *s,
                 struct note *n)
{
    const struct proposal *open = round_state_open(s);
    n->reply.promised = s->promised;
    n->reply.committed = s->committed;
    n->reply.accepted = open ? *open : (struct proposal){0};
    n->rows = v->rows;
    if (w->plant == PLANT_NO_CLOSING) {
        n->reply.promised = (struct ballot){0};
        if (open && open->mutation.n == 0)
            n->reply.accepted = (struct proposal){0};
    }
    if (w->plant == PLANT_EMPTY_IS_COMMITTED && open && open->mutation.n == 0) {
        n->reply.committed.ballot = open->ballot;
        n->reply.accepted = (struct proposal){0};
    }
}

/* With what was promised in this life and in those before. */
static struct round_state state_of(struct world *w, struct voter *v)
{
    struct round_state s = v->state;
    write_committed(w, v);
    s.refused = v->refused;
    s.promised = ballot_max(s.promised, v->floor);
    if (v->recalls)
        s.promised = ballot_max(s.promised, v->recalled.promised);
    return s;
}

static void keep_promise(struct world *w, struct voter *v, const struct round_state *s)
{
    if (!v->recalls)
        v->recalled = (struct recalled){0};
    v->recalls = true;
    recalled_take(&v->recalled, s);
    v->recalled.is_stored = below(w, 4) == 0;
    if (v->recalled.is_stored)
        v->state.promised = ballot_max(v->state.promised, s->promised);
    else if (v->ceiling.us < s->promised.us + 2)
        v->ceiling = (struct ballot){s->promised.us + (int64_t)below(w, 9), UINT64_MAX};
}

static void promise(struct world *w, struct voter *v, struct note *n)
{
    struct round_state s = state_of(w, v);
    tell(w, v, &s, n);
    if (n->ask == ROUND_LOOK) {
        v->refused = ballot_max(v->refused, n->ballot);
        v->ceiling = ballot_max(v->ceiling, v->refused);
        s.refused = v->refused;
        n->reply.bound = round_state_bound(&s);
        if (w->plant == PLANT_NOT_REFUSED)
            n->reply.bound.us += 1000000;
        if (v->recalls)
            recalled_take(&v->recalled, &s);
        return;
    }
    n->reply.refused = !round_state_promise(&s, n->ballot);
    n->reply.bound = round_state_bound(&s);
    if (!n->reply.refused)
        keep_promise(w, v, &s);
}

static void accept(struct world *w, struct voter *v, struct note *n)
{
    static const struct proposal none;
    struct round_state s = v->recalls ? recalled_state(&v->recalled) : state_of(w, v);
    s.refused = v->refused;
    struct ballot committed = s.committed.ballot;
    const struct proposal *base = w->plant == PLANT_BASE_NOT_APPLIED ? &none : &n->base;
    if (w->plant == PLANT_ACCEPT_BELOW_BOUND) {
        s.promised = s.refused = (struct ballot){0};
        if (ballot_compare(n->proposal.ballot, s.accepted.ballot) < 0)
            s.accepted = v->state.accepted = none;
    }
    n->reply.refused = !round_state_accept(&s, &n->proposal, base);
    n->reply.bound = round_state_bound(&s);
    if (n->reply.refused)
        return;
    struct round_state written = {.accepted = s.accepted};
    if (ballot_compare(committed, s.committed.ballot) != 0) {
        written.committed = s.committed;
        write_mutation(w, v, &s.committed);
        v->written = s.committed.ballot;
    }
    merge_state(&v->state, &written);
    if (v->recalls)
        recalled_take(&v->recalled, &s);
}

static void commit(struct world *w, struct voter *v, const struct proposal *p)
{
    const struct round_state s = {.committed = *p};
    write_mutation(w, v, p);
    v->written = p->ballot;
    merge_state(&v->state, &s);
    if (v->recalls)
        v->recalled.committed = ballot_max(v->recalled.committed, p->ballot);
}

static void serve(struct world *w, struct note *n)
{
    struct voter *v = &w->voters[n->voter];
    n->is_reply = true;
    n->reply = (struct round_reply){0};
    if (n->epoch > v->epoch)
        v->epoch = n->epoch;
    bool is_gone = v->epoch == 2 && !(w->new >> n->voter & 1);
    n->absent = is_gone || (v->epoch > 0 && n->epoch == 0 && w->plant != PLANT_OLD_VIEWS);
    if (n->absent)
        return;
    switch (n->ask) {
    case ROUND_LOOK:
    case ROUND_PREPARE: promise(w, v, n); return;
    case ROUND_ACCEPT: accept(w, v, n); return;
    case ROUND_COMMIT: commit(w, v, &n->proposal); return;
    case ASK_ROWS: n->rows = v->rows; return;
    default: merge_rows(w, &v->rows, &n->rows); return;
    }
}

/* --- Proposers -------------------------------------------------------------------------------- */

static uint32_t replicas(const struct world *w, uint8_t epoch)
{
    return epoch == 0 ? w->old : epoch == 1 ? w->old | w->new : w->new;
}

static bool is_half(uint32_t set, uint32_t of)
{
    return __builtin_popcount(set & of) > __builtin_popcount(of) / 2;
}

static bool majority(const struct world *w, uint8_t epoch, uint32_t set)
{
    if (epoch == 0 || (epoch == 1 && w->plant == PLANT_ONE_MAJORITY))
        return is_half(set, w->old);
    return is_half(set, w->new) && (epoch == 2 || is_half(set, w->old));
}

static struct operation *of_round(const struct round *r)
{
    return container_of((struct round *)r, struct operation, round);
}

static void send(struct operation *o, uint8_t what, uint32_t voters, const struct rows *rows)
{
    struct world *w = o->world;
    const struct round *r = &o->round;
    for (uint8_t i = 0; i < VOTERS; i++) {
        if (!(voters >> i & 1) || w->notes_count == MESSAGES)
            continue;
        struct note *n = &w->notes[w->notes_count++];
        n->ask = what;
        n->epoch = o->epoch;
        n->voter = i;
        n->operation = (uint8_t)(o - w->operations);
        n->is_reply = n->absent = false;
        n->attempt = r->attempt;
        n->ballot = what == ROUND_LOOK ? o->refused : r->ballot;
        if (what == ROUND_ACCEPT || what == ROUND_COMMIT)
            n->proposal = r->proposal;
        if (what == ROUND_ACCEPT)
            n->base = r->base;
        if (rows)
            n->rows = *rows;
    }
}

static void ask(struct round *r, enum round_ask what, uint32_t voters)
{
    send(of_round(r), (uint8_t)what, voters, NULL);
}

static bool is_majority(const struct round *r, uint32_t voters)
{
    const struct operation *o = of_round(r);
    enum plant plant = o->world->plant;
    if (plant == PLANT_TOLD_EARLY && r->step == AT_ACCEPT && voters)
        return true;
    /* catch_up() asks about those that have the newest decision. */
    if (plant == PLANT_NOT_CAUGHT_UP && r->is_read && voters && voters != r->yes &&
        (r->step == AT_LOOK || r->step == AT_PREPARE) && (voters & ~r->yes) == 0)
        return true;
    return majority(o->world, o->epoch, voters);
}

static bool is_written(const struct round *r, uint32_t voters)
{
    const struct operation *o = of_round(r);
    return (o->x & 1) || __builtin_popcount(voters) >= 1; /* ANY, or ONE */
}

static struct ballot next_ballot(struct round *r, struct ballot above)
{
    struct operation *o = of_round(r);
    struct world *w = o->world;
    int64_t us = w->clock + (int64_t)below(w, 9) - (below(w, 10) == 0 ? 9 : 0);
    if (us <= above.us)
        us = above.us + 1;
    if (us > w->clock)
        w->clock = us;
    return (struct ballot){us, prng_u64(&w->random)};
}

static uint32_t list_length(struct world *w, const struct rows *r)
{
    uint32_t n = 0;
    while (n < SLOTS && r->slots[n])
        n++;
    for (uint32_t i = n; i < SLOTS; i++)
        if (r->slots[i])
            wrong(w, "an update is there without the one before");
    return n;
}

static err_t judge(struct round *r, struct bytes *mutation)
{
    struct operation *o = of_round(r);
    o->seen = (struct rows){{0}};
    for (int i = 0; i < VOTERS; i++)
        if (r->yes >> i & 1)
            merge_rows(o->world, &o->seen, &o->answers[i]);
    struct bytes carried = r->carries ? r->open.mutation : BYTES_NULL;
    apply(o->world, &o->seen, carried);
    uint32_t n = list_length(o->world, &o->seen);
    o->refuses = n == SLOTS || below(o->world, 4) == 0;
    if (!o->refuses)
        *mutation = mutation_of(carried, (uint8_t)n, o->x);
    if (mutation->n > CARRIED_MAX + 2)
        wrong(o->world, "a proposal grows without bound");
    return OK;
}

static bool can_carry(struct round *r)
{
    struct world *w = of_round(r)->world;
    return w->plant == PLANT_CARRIES_ANY || r->open.mutation.n <= CARRIED_MAX;
}

static bool can_refuse(struct round *r)
{
    struct operation *o = of_round(r);
    if (ballot_compare(o->refused, r->promised) > 0 || below(o->world, 4) == 0)
        return false;
    o->refused = (struct ballot){r->promised.us + 1, 0};
    return true;
}

static const struct round_calls calls = {ask,       is_majority, is_written, next_ballot,
                                         can_carry, can_refuse,  judge,      NULL};

static void end(struct operation *o, int told)
{
    o->told = (__typeof__(o->told))told;
    o->ended = true;
    o->end = o->world->time;
}

/* What was decided by now is on a majority: an ordinary read finds it, and sees to it that what it
 * shows is found by the next one. */
static void begin_rows(struct operation *o)
{
    o->is_known = ballot_is_none(o->round.ballot);
    o->decided = o->round.base.ballot;
    o->disagrees = false;
    o->phase = IN_ROWS;
    o->have = 0;
    o->since = o->world->time;
    o->round.attempt++;
    o->seen = (struct rows){{0}};
    send(o, ASK_ROWS, replicas(o->world, o->epoch), NULL);
}

static void fill_rows(struct operation *o)
{
    o->phase = IN_FILL;
    o->have = 0;
    o->round.attempt++;
    send(o, ASK_FILL, replicas(o->world, o->epoch), &o->seen);
}

static void find_voters(struct operation *o);

/* Rows that disagree may be of different moments: they count only if nothing was decided since the
 * last look. */
static void look_again(struct operation *o)
{
    uint32_t attempt = o->round.attempt;
    o->round = (struct round){.calls = o->round.calls, .attempt = attempt, .is_read = true};
    o->phase = IN_ROUNDS;
    o->again = true;
    find_voters(o);
    round_begin(&o->round);
}

static void looked_again(struct operation *o)
{
    struct ballot decided = o->decided;
    bool was_known = o->is_known;
    struct rows seen = o->seen;
    o->again = false;
    begin_rows(o);
    if (!was_known || !o->is_known || ballot_compare(decided, o->decided) != 0)
        return;
    o->seen = seen;
    fill_rows(o);
}

static void take_outcome(struct operation *o)
{
    if (o->ended || o->phase != IN_ROUNDS)
        return;
    switch (o->round.outcome) {
    case ROUND_GOES_ON: return;
    case ROUND_JUDGED:
        if (o->x)
            end(o, NOT_APPLIED);
        else if (o->again)
            looked_again(o);
        else
            begin_rows(o);
        return;
    case ROUND_APPLIED:
    case ROUND_COMMIT_LATE: end(o, APPLIED); return;
    case ROUND_NOT_DONE: end(o, o->x ? NOT_APPLIED : UNKNOWN); return;
    case ROUND_UNKNOWN: end(o, UNKNOWN); return;
    }
}

static void take_rows(struct operation *o, const struct note *n)
{
    struct world *w = o->world;
    if (n->attempt != o->round.attempt || n->absent || o->ended)
        return;
    if (o->phase == IN_ROWS) {
        o->disagrees |= o->have && memcmp(&o->seen, &n->rows, sizeof n->rows) != 0;
        merge_rows(w, &o->seen, &n->rows);
    }
    o->have |= 1u << n->voter;
    if (!majority(w, o->epoch, o->have))
        return;
    if (o->phase == IN_FILL) {
        list_length(w, &o->seen);
        end(o, SEEN);
        return;
    }
    if (o->disagrees)
        look_again(o);
    else
        fill_rows(o);
}

static void take_reply(struct world *w, const struct note *n)
{
    struct operation *o = &w->operations[n->operation];
    if (!o->alive)
        return;
    if (n->ask >= ASK_ROWS) {
        take_rows(o, n);
        return;
    }
    bool is_first = !((o->round.yes | o->round.no) >> n->voter & 1);
    if (n->attempt == o->round.attempt && is_first && !n->absent)
        o->answers[n->voter] = n->rows;
    round_answer(&o->round, n->attempt, n->voter, n->absent ? NULL : &n->reply);
    take_outcome(o);
}

/* Half of the operations ask a majority first. */
static void find_voters(struct operation *o)
{
    struct world *w = o->world;
    struct round *r = &o->round;
    r->voters = r->replicas = replicas(w, o->epoch);
    r->everybody = below(w, 8) ? r->voters : 0;
    uint32_t some = r->voters & (uint32_t)below(w, 1u << VOTERS);
    if (w->plant == PLANT_NOT_ALL && majority(w, o->epoch, some))
        r->everybody = r->voters = some;
    r->first = below(w, 2) ? r->voters & (uint32_t)below(w, 1u << VOTERS) : 0;
    if (!majority(w, o->epoch, r->first))
        r->first = 0;
}

static struct operation *begin(struct world *w, bool reads)
{
    struct operation *o = &w->operations[w->operations_count++];
    memset(o, 0, sizeof *o);
    o->world = w;
    o->x = reads ? 0 : (uint8_t)w->operations_count;
    o->alive = true;
    o->epoch = w->epoch && below(w, 5) == 0 ? w->epoch - 1 : w->epoch;
    o->start = o->end = w->time;
    o->round.calls = &calls;
    find_voters(o);
    o->round.is_read = reads;
    round_begin(&o->round);
    return o;
}

/* Time passes for an operation: it tries again, or gives up. */
static void tick(struct operation *o)
{
    struct world *w = o->world;
    if (!o->alive || o->ended)
        return;
    if (o->phase != IN_ROUNDS) {
        if (w->time - o->since < 40)
            return;
        o->epoch = w->epoch;
        begin_rows(o);
        return;
    }
    if (w->time - o->start > 250) {
        round_end(&o->round);
        take_outcome(o);
    } else if (o->round.step == AT_AGAIN) {
        if (w->plant == PLANT_JUDGED_ANEW)
            o->round.mine_count = 0;
        o->epoch = w->epoch;
        find_voters(o);
        o->round.yields = !o->round.is_read && below(w, 2);
        round_again(&o->round);
        take_outcome(o);
    } else if (below(w, 4) == 0) {
        round_widen(&o->round);
    }
}

/* --- What happens ----------------------------------------------------------------------------- */

static void deliver(struct world *w)
{
    uint32_t i = (uint32_t)below(w, w->notes_count);
    struct note *n = &w->notes[i];
    uint64_t dice = below(w, 100);
    if (n->is_reply) {
        struct note copy = *n;
        *n = w->notes[--w->notes_count];
        if (dice < 4) /* it is lost, which is found out */
            copy.absent = true;
        take_reply(w, &copy);
        return;
    }
    if (dice < 4 || (w->cut >> n->voter & 1)) {
        n->is_reply = n->absent = true;
        return;
    }
    if (dice < 10 && w->notes_count < MESSAGES) { /* it comes once more, later */
        struct note *again = &w->notes[w->notes_count++];
        *again = *n;
    }
    serve(w, n);
}

/* A part of the sync of a move, or of a repair: tables are synced one after the other, and each
 * replica at its own time. */
static void sync_step(struct world *w)
{
    uint32_t all = w->old | w->new, left = w->sync.with & ~w->sync.gathered;
    if (w->sync.with == 0) {
        do
            w->sync.with = (uint32_t)below(w, 1u << VOTERS) & all;
        while ((w->sync.with & (w->new ^ w->old)) != (w->new ^ w->old) ||
               !is_half(w->sync.with, w->old) || !is_half(w->sync.with, w->new));
        memset(&w->sync.all, 0, sizeof w->sync.all);
        return;
    }
    bool gathers = left != 0;
    if (!gathers)
        left = w->sync.with & ~w->sync.filled;
    if (left == 0) {
        w->sync.kind++;
        w->sync.with = w->sync.gathered = w->sync.filled = 0;
        return;
    }
    int i = __builtin_ctz(left);
    struct voter *v = &w->voters[i];
    if (v->epoch < w->epoch)
        v->epoch = w->epoch;
    struct voter *from = gathers ? v : &w->sync.all, *to = gathers ? &w->sync.all : v;
    if (w->sync.kind == 0)
        merge_rows(w, &to->rows, &from->rows);
    else if (w->plant != PLANT_MOVED_UNSYNCED)
        merge_state(&to->state, &from->state);
    *(gathers ? &w->sync.gathered : &w->sync.filled) |= 1u << i;
}

static void move(struct world *w)
{
    if (w->epoch == 0 && below(w, 40) == 0)
        w->epoch = 1;
    else if (w->epoch == 1 && w->sync.kind < 2)
        sync_step(w);
    else if (w->epoch == 1)
        w->epoch = 2;
}

/* One replica gets the state of another one, and not its rows. */
static void repair(struct world *w)
{
    struct voter *a = &w->voters[below(w, VOTERS)], *b = &w->voters[below(w, VOTERS)];
    if (w->epoch == 0 || a->epoch == b->epoch)
        merge_state(&a->state, &b->state);
}

static void restart(struct world *w)
{
    struct voter *v = &w->voters[below(w, VOTERS)];
    if (below(w, 2)) { /* it has only no room to recall that partition */
        if (v->recalls && !recalled_may_go(&v->recalled) && w->plant != PLANT_NO_ROOM)
            v->floor = ballot_max(v->floor, (struct ballot){v->recalled.promised.us, UINT64_MAX});
        v->recalls = false;
        return;
    }
    v->recalls = false;
    v->written = (struct ballot){0};
    v->floor = v->ceiling;
    v->refused = (struct ballot){0};
    if (w->plant == PLANT_PROMISE_FORGOTTEN)
        v->floor = v->ceiling = v->state.promised = (struct ballot){0};
}

/* Its client hears of that at once. What it has sent is still on its way. */
static void die(struct operation *o)
{
    o->alive = false;
    if (!o->ended)
        end(o, UNKNOWN);
}

static void step(struct world *w)
{
    uint64_t dice = below(w, 1000);
    w->time++;
    w->clock++;
    if (dice < 35 && w->operations_count < OPERATIONS - 12)
        begin(w, below(w, 10) < 5);
    else if (dice < 40)
        restart(w);
    else if (dice < 45)
        repair(w);
    else if (dice < 51 && w->operations_count) /* a coordinator dies */
        die(&w->operations[below(w, w->operations_count)]);
    else if (dice < 61)
        w->cut = below(w, 3) ? 1u << below(w, VOTERS) | 1u << below(w, VOTERS) : 0;
    else if (dice < 95 && w->moves)
        move(w);
    else if (dice < 190 && w->operations_count)
        tick(&w->operations[below(w, w->operations_count)]);
    else if (w->notes_count)
        deliver(w);
}

/* --- The verdict ------------------------------------------------------------------------------ */

/* Where an operation stands in the order of all, as its client knows it: behind so many updates. 0:
 * not known. */
static uint32_t place_of(struct world *w, const struct operation *o, const struct rows *last,
                         bool *known)
{
    *known = o->ended && o->told != UNKNOWN;
    if (o->told == APPLIED)
        for (uint32_t i = 0; i < SLOTS; i++)
            if (last->slots[i] == o->x)
                return i + 1;
    *known &= o->told == SEEN || (o->told == NOT_APPLIED && o->round.outcome == ROUND_JUDGED);
    return *known ? list_length(w, &o->seen) : 0;
}

static bool has(const struct rows *r, uint8_t x)
{
    return memchr(r->slots, x, SLOTS) != NULL;
}

static void check_one(struct world *w, const struct operation *o, const struct rows *last)
{
    if (o->x && o->ended && o->told == APPLIED && !has(last, o->x))
        wrong(w, "an applied update is lost");
    if (o->x && o->ended && o->told == NOT_APPLIED && has(last, o->x))
        wrong(w, "a refused update is there");
    bool saw = o->ended &&
               (o->told == SEEN || (o->told == NOT_APPLIED && o->round.outcome == ROUND_JUDGED));
    for (uint32_t i = 0; saw && i < SLOTS; i++)
        if (o->seen.slots[i] && o->seen.slots[i] != last->slots[i])
            wrong(w, "what was seen is gone");
}

static void check(struct world *w, const struct rows *last)
{
    for (uint32_t i = 0; i < SLOTS; i++)
        for (uint32_t k = 0; last->slots[i] && k < i; k++)
            if (last->slots[k] == last->slots[i])
                wrong(w, "an update was applied twice");
    for (uint32_t i = 0; i < w->operations_count; i++)
        check_one(w, &w->operations[i], last);
    for (uint32_t i = 0; i < w->operations_count; i++) {
        const struct operation *a = &w->operations[i];
        bool a_known, b_known;
        uint32_t a_place = place_of(w, a, last, &a_known);
        for (uint32_t k = 0; k < w->operations_count; k++) {
            const struct operation *b = &w->operations[k];
            if (!a->ended || a->end >= b->start)
                continue;
            uint32_t b_place = place_of(w, b, last, &b_known);
            if (a_known && b_known && b_place < a_place)
                wrong(w, "an operation does not see one that had ended");
            if (a->x && a->told == UNKNOWN && b_known && b->told != APPLIED && has(last, a->x) &&
                !has(&b->seen, a->x))
                wrong(w, "an update was missing, and came later");
        }
    }
}

/* The world heals: all that is left ends, then a last read tells the order. */
static void heal(struct world *w)
{
    w->cut = 0;
    for (uint32_t i = 0; i < w->operations_count; i++) {
        w->operations[i].alive = false;
        if (!w->operations[i].ended)
            end(&w->operations[i], UNKNOWN);
    }
    while (w->moves && w->epoch == 1)
        move(w);
    for (int turn = 0; turn < 8; turn++) {
        w->time++;
        struct operation *o = begin(w, true);
        for (int i = 0; i < 2000 && !o->ended; i++) {
            w->time++;
            if (w->notes_count)
                deliver(w);
            if (i % 8 == 0)
                tick(o);
        }
        if (o->ended && o->told == SEEN) {
            check(w, &o->seen);
            return;
        }
        o->alive = false;
    }
    wrong(w, "no read ends in a world that is well");
}

struct history history_run(uint64_t seed, enum plant plant)
{
    static struct world w;
    struct history h = {0};
    memset(&w, 0, offsetof(struct world, operations));
    w.operations_count = w.notes_count = 0;
    mutations_bytes = 0;
    memset(&w.sync, 0, sizeof w.sync);
    w.violation = NULL;
    prng_init(&w.random, seed);
    w.plant = plant;
    w.clock = 100;
    static const uint32_t placements[][2] = {{0x07, 0x07}, {0x07, 0x0B}, {0x07, 0x19},
                                             {0x1F, 0x1F}, {0x03, 0x07}, {0x1F, 0x07}};
    const uint32_t *p = placements[below(&w, 6)];
    w.old = p[0];
    w.new = p[1];
    w.moves = w.old != w.new;
    int steps = 100 + (int)below(&w, 700);
    for (int i = 0; i < steps && w.violation == NULL; i++)
        step(&w);
    if (w.violation == NULL)
        heal(&w);
    for (uint32_t i = 0; i < w.operations_count; i++) {
        h.applied += w.operations[i].ended && w.operations[i].told == APPLIED;
        h.reads += w.operations[i].ended && w.operations[i].told == SEEN;
    }
    h.violation = w.violation;
    return h;
}
