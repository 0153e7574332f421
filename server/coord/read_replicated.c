/* A read in a cluster: cut into units (keys, or pieces of the ring with the same replicas), a few
 * of them under way at once, consumed in order. See coord_read.h; what happens within a unit is in
 * read_unit.c.
 *
 * How many pieces of the ring are read at once is guessed from how many rows each gave so far, as
 * Cassandra's RangeCommandIterator does: a page that the first piece fills should not cost all the
 * others.
 *
 * Of ranges a few are read at a time (range_limit.h), the others wait for their turn, in their
 * order: a thousand that share a machine would all be out of time together. One that hears nothing
 * for a while, as a node is silent, stops no other. */
#include "server/coord/outcome.h"
#include "server/coord/read_priv.h"

#include "cql/base/order.h"
#include "cql/data/expiry.h"

#include <stdlib.h>

enum { TURN_POLL_US = 2 * 1000, SILENCE_US = 500 * 1000 };

static struct range_limit *limit_of(struct coord_env *e)
{
    return e->limits && e->limits->ranges ? e->limits->ranges : &e->own_ranges;
}

static void run(struct replicated *r)
{
    range_limit_count(limit_of(r->o.env), 1);
    r->running = true;
    r->heard = r->o.env->now.mono;
}

/* It counts no more as running, or waiting. */
static void leave(struct replicated *r)
{
    if (r->running)
        range_limit_count(limit_of(r->o.env), -1);
    r->o.env->ranges_waiting -= r->waiting;
    r->running = r->waiting = false;
}

static void end_unpaged(struct replicated *r, err_t err)
{
    struct mono_us now = r->o.env->now.mono;
    bool is_informative = now.us >= r->o.deadline.us ? r->has_chunks : err == OK && r->told_end;
    range_limit_end_unpaged(limit_of(r->o.env), r->unpaged,
                            is_informative && !r->o.has_short_timeout, now);
}

void replicated_stop(struct replicated *r, err_t err)
{
    if (r->stopped)
        return;
    leave(r);
    if (r->unpaged)
        end_unpaged(r, err);
    r->err = err;
    r->stopped = true;
}

/* --- Planning --------------------------------------------------------------------------------- */

/* True if the same nodes are in the same sets. */
static bool same_nodes(const struct replicas *a, const struct replicas *b)
{
    if (a->count != b->count || a->before != b->before || a->after != b->after)
        return false;
    if (memcmp(a->nodes, b->nodes, a->count * sizeof *a->nodes) == 0)
        return true;
    if (a->before != a->after)
        return false;
    uint16_t x[REPLICAS_MAX], y[REPLICAS_MAX];
    memcpy(x, a->nodes, sizeof x);
    memcpy(y, b->nodes, sizeof y);
    qsort(x, a->count, sizeof *x, order_u16);
    qsort(y, b->count, sizeof *y, order_u16);
    return memcmp(x, y, a->count * sizeof *x) == 0;
}

struct token replicated_piece_end(const struct coord_env *e, const struct keyspace *ks,
                                  struct token after, struct replicas *all)
{
    const struct ring *ring = e->view->ring;
    struct token t = {after.value + 1};
    replicas_of(e, ks, t, all);
    if (ring->tokens_count == 0)
        return TOKEN_MAX;
    uint32_t i = ring_find(ring, t);
    for (; i < ring->tokens_count && ring->tokens[i].token.value >= t.value; i++) {
        struct replicas next;
        if (ring->tokens[i].token.value == INT64_MAX)
            return TOKEN_MAX;
        replicas_of(e, ks, (struct token){ring->tokens[i].token.value + 1}, &next);
        if (!same_nodes(all, &next))
            return ring->tokens[i].token;
    }
    return TOKEN_MAX;
}

static struct unit *unit_new(struct replicated *r)
{
    struct unit **p = &r->free_units;
    while (*p && (*p)->out)
        p = &(*p)->next;
    struct unit *u = *p;
    if (u) {
        *p = u->next;
        uint32_t round = u->round;
        struct buf pk = u->pk, ck = u->ck, chunk = u->chunk;
        struct buf start_pk = u->start_pk, start_ck = u->start_ck, bound = u->stretch_bound;
        struct found *found = u->found;
        pk.n = ck.n = chunk.n = 0;
        *u = (struct unit){.round = round,
                           .pk = pk,
                           .ck = ck,
                           .chunk = chunk,
                           .start_pk = start_pk,
                           .start_ck = start_ck,
                           .stretch_bound = bound,
                           .found = found};
    } else {
        u = arena_new(r->o.arena, struct unit);
    }
    u->r = r;
    u->command = *r->o.command;
    u->command.bodies_unneeded = false;
    u->view = view_ref(r->o.env->view);
    u->speculate_at = MONO_NEVER;
    return u;
}

/* c: of one key. */
static struct unit *key_unit(struct replicated *r, const struct read_command *c)
{
    struct unit *u = unit_new(r);
    u->keyed = true;
    u->command = *c;
    u->command.bodies_unneeded = false;
    u->command.find = NULL; /* see unit_search_key() */
    u->token = token_of_key(c->keys[0]);
    replicas_of(r->o.env, r->ks, u->token, &u->all);
    level_note(r->o.cl, &u->all);
    return u;
}

/* The first piece of the range (after, to]. */
static struct unit *range_unit(struct replicated *r, struct token after, struct token to)
{
    struct unit *u = unit_new(r);
    struct token end = replicated_piece_end(r->o.env, r->ks, after, &u->all);
    u->command.is_range = true;
    u->command.start = after;
    u->command.start_inclusive = u->command.end_exclusive = false;
    u->command.end = u->token = end.value < to.value ? end : to;
    return u;
}

static void add_unit(struct replicated *r, struct unit *u, struct message_queue *out)
{
    u->next = NULL;
    *r->units_end = u;
    r->units_end = &u->next;
    r->units_count++;
    unit_read(u, out);
}

/* Where the read begins in the partition that comes first. */
static struct read_position first_position(const struct replicated *r, struct bytes key)
{
    const struct read_position *from = r->o.position;
    bool is_inside = from->set && !from->partition_done && bytes_equal(from->pk, key);
    return is_inside ? *from : (struct read_position){0};
}

static void plan_key(struct replicated *r, struct message_queue *out)
{
    const struct read_command *c = r->o.command;
    struct read_command one = read_command_of_key(c, r->next_key);
    struct unit *u = key_unit(r, &one);
    u->is_ahead = r->reads_ahead;
    if (!r->started)
        u->position = first_position(r, c->keys[r->next_key]);
    if (__builtin_expect(c->find != NULL, 0) && !read_position_is_first(&u->position))
        unit_search_key(u);
    r->started = true;
    r->planned_all = ++r->next_key == c->keys_count;
    add_unit(r, u, out);
}

static void plan_range(struct replicated *r, struct message_queue *out)
{
    const struct read_command *c = r->o.command;
    const struct read_position *from = r->o.position;
    struct token last = {c->end_exclusive ? c->end.value - 1 : c->end.value};
    struct unit *u = range_unit(r, r->next_token, last);
    if (!r->started && from->set)
        u->position = *from;
    r->started = true;
    r->next_token = u->command.end;
    r->planned_all = r->next_token.value >= last.value;
    add_unit(r, u, out);
}

/* --- Planning anew ---------------------------------------------------------------------------- */

static void release(struct replicated *r, struct unit *u)
{
    unit_drop_contacts(u);
    u->round++;
    view_unref(u->view);
    u->view = NULL;
    u->next = r->free_units;
    r->free_units = u;
}

/* What of u's range lies behind `after`. It is planned when there is room for it, or all before it
 * is done. */
static struct unit *rest_unit(struct replicated *r, const struct unit *u, struct token after)
{
    struct unit *rest = unit_new(r);
    rest->command.start = after;
    rest->command.start_inclusive = rest->command.end_exclusive = false;
    rest->command.end = rest->token = u->command.end;
    rest->phase = UNIT_REST;
    return rest;
}

void replicated_plan_anew(struct replicated *r, struct unit *u, struct message_queue *out)
{
    struct unit **at = &r->units, *first;
    if (schema_table_by_id(r->o.env->view->schema, &u->command.table->id) == NULL) {
        replicated_stop(r, outcome_table_is_gone(false, &r->fail));
        return;
    }
    if (u->keyed) {
        first = key_unit(r, &u->command);
        first->is_ahead = u->is_ahead;
    } else {
        struct token after = u->command.start;
        int64_t before = u->position.set ? token_of_key(u->position.pk).value - 1 : INT64_MIN;
        if (before > after.value)
            after.value = before;
        first = range_unit(r, after, u->command.end);
    }
    first->position = u->position;
    if (u->position.set) {
        buf_put_bytes(&first->pk, u->position.pk);
        buf_put_bytes(&first->ck, u->position.ck);
        first->position.pk = buf_bytes(&first->pk);
        first->position.ck = buf_bytes(&first->ck);
    }
    while (*at != u)
        at = &(*at)->next;
    struct unit *last = first;
    if (first->command.end.value < u->command.end.value && !u->keyed) {
        last = first->next = rest_unit(r, u, first->command.end);
        r->units_count++;
    }
    last->next = u->next;
    *at = first;
    if (last->next == NULL)
        r->units_end = &last->next;
    release(r, u);
    unit_read(first, out);
}

static uint32_t wanted(const struct replicated *r)
{
    return r->o.sink.rows_wanted(r->o.sink.ctx);
}

/* The first unit tells whether other datacenters are asked. */
static void maybe_widen(struct replicated *r)
{
    const struct unit *u = r->units;
    bool far = false;
    for (const struct contact *c = u->contacts; c; c = c->next)
        far |= !u->view->members[u->all.nodes[c->replica]].is_local_dc;
    if (!far && r->has_several_keys)
        read_ahead_begin(r);
    if (!far)
        return;
    uint32_t rows = wanted(r);
    r->window = FAR_WINDOW;
    if (r->concurrency > 1)
        r->concurrency = rows < FAR_WINDOW ? rows : FAR_WINDOW;
}

/* The chunks of concurrent units are small, but each is at least a row. After a large row, fewer
 * units are therefore read at once, and one more for each unit that has had none. */
static bool has_room_beside(const struct replicated *r, uint32_t units)
{
    return units < r->concurrency && (units * r->excess_bytes <= CHUNK_BYTES_MAX / 2 ||
                                      units < r->finished - r->finished_at_excess);
}

static void note_excess(struct replicated *r, const struct unit *u)
{
    if (u->chunk.n < u->budget.bytes_max + FAR_CHUNK_BYTES_MIN)
        return;
    r->excess_bytes = u->chunk.n - u->budget.bytes_max;
    r->finished_at_excess = r->finished;
    if (r->has_several_keys)
        read_ahead_pause(r);
}

void replicated_plan(struct replicated *r, struct message_queue *out)
{
    if (r->reads_ahead && !read_ahead_refill(r))
        return;
    /* Postponed keys may fill the list beyond the window, so only the units before one count. */
    uint32_t before = 0;
    for (struct unit **at = &r->units; *at && !r->stopped; at = &(*at)->next, before++)
        if ((*at)->phase == UNIT_REST &&
            (before == 0 || has_room_beside(r, (*at)->keyed ? before : r->units_count)))
            replicated_plan_anew(r, *at, out);
    while (!r->stopped && !r->planned_all && has_room_beside(r, r->units_count)) {
        bool first = !r->started;
        if (r->o.command->is_range)
            plan_range(r, out);
        else
            plan_key(r, out);
        if (first && !r->planned_all && !r->stopped)
            maybe_widen(r);
    }
}

/* Of keys a window, but no more than rows are wanted: each has one at least, or costs next to
 * nothing. */
static void begin_keys(struct replicated *r)
{
    const struct read_command *c = r->o.command;
    const struct read_position *from = r->o.position;
    uint32_t keys = c->keys_count > 1 ? read_keys_at_once(&r->o, 0) : 1;
    size_t key = 0;
    while (from->set && key < c->keys_count && !bytes_equal(c->keys[key], from->pk))
        key++;
    if (from->set && key < c->keys_count)
        r->next_key = key + from->partition_done;
    r->planned_all = r->next_key >= c->keys_count;
    r->has_several_keys = c->keys_count > 1;
    r->window = KEYS_WINDOW;
    r->concurrency = keys < KEYS_WINDOW ? keys : KEYS_WINDOW;
    if (r->concurrency == 0 || r->next_key + 1 == c->keys_count) /* one has the memory of all */
        r->concurrency = 1;
}

static void begin_range(struct replicated *r)
{
    const struct read_command *c = r->o.command;
    const struct read_position *from = r->o.position;
    r->next_token = c->start;
    if (c->start_inclusive && c->start.value > INT64_MIN)
        r->next_token.value--;
    if (from->set) {
        int64_t before = token_of_key(from->pk).value - 1;
        if (before > r->next_token.value)
            r->next_token.value = before;
    }
    /* Empty: as (start, end) of neighbours, or a page that ended with the range. */
    r->planned_all =
        r->next_token.value >= c->end.value - (c->end_exclusive && c->end.value > INT64_MIN);
    r->window = RANGES_WINDOW;
    r->concurrency = wanted(r) == UINT32_MAX ? RANGES_WINDOW : 1;
}

/* --- Consuming -------------------------------------------------------------------------------- */

static void feed(struct replicated *r, struct bytes chunk, bool more)
{
    bool want = true;
    uint32_t before = wanted(r);
    r->told_end = !more;
    err_t err = r->o.sink.consume(r->o.sink.ctx, chunk, more, &want);
    uint32_t after = wanted(r);
    if (after < before)
        r->returned += before - after;
    if (err != OK || !want || !more)
        replicated_stop(r, err);
}

/* Called when a unit has finished. The mean is misleading where rows are unevenly distributed: a
 * page that lacks one row would read empty ranges one by one. So at least as many units are read as
 * there have been consecutive sparse ones, which doubles their number with each round trip. */
static void guess_concurrency(struct replicated *r)
{
    if (r->concurrency >= r->window)
        return;
    if (!r->o.command->is_range) {
        uint64_t keys = r->planned_all ? 0 : read_keys_at_once(&r->o, r->finished);
        r->concurrency = (uint32_t)max_u64(r->concurrency, min_u64(keys, r->window));
        return;
    }
    uint64_t left = wanted(r), rows = r->returned - r->returned_before;
    r->returned_before = r->returned;
    r->sparse = 2 * rows * r->finished < r->returned ? r->sparse + 1 : 0;
    uint64_t units =
        r->returned == 0 ? r->window : (left * r->finished + r->returned / 2) / r->returned;
    if (units < r->sparse)
        units = r->sparse;
    r->concurrency = units < 1 ? 1 : units > r->window ? r->window : (uint32_t)units;
}

static void remove_unit(struct replicated *r, struct unit *u)
{
    struct unit **p = &r->units;
    while (*p != u)
        p = &(*p)->next;
    *p = u->next;
    if (*p == NULL)
        r->units_end = p;
    r->units_count--;
    r->ready_count--;
    r->finished++;
    release(r, u);
}

/* Of the first unit, or of any where the order is all the same. */
static struct unit *next_ready(const struct replicated *r)
{
    for (struct unit *u = r->units; u && r->ready_count; u = u->next) {
        if (u->phase == UNIT_READY)
            return u;
        if (!r->o.sink.any_order)
            return NULL;
    }
    return NULL;
}

static uint32_t rows_of(struct bytes result)
{
    uint32_t rows = 0;
    for (struct result_ops it = result_ops(result); result_next_row(&it);)
        rows++;
    return rows;
}

/* True if an answer in one chunk has fewer rows than it should, as one replica has some that
 * another knows to be deleted. Then all are read. */
static bool falls_short(const struct replicated *r, const struct unit *u)
{
    const struct coord_whole *w = &r->o.whole;
    return w->rows_max && u->more && !u->lone && !r->whole_again &&
           rows_of(buf_bytes(&u->chunk)) < (w->may_be_short ? 1 : w->rows_max);
}

static void begin_again(struct replicated *r, struct unit *u, struct message_queue *out)
{
    u->position = first_position(r, *u->command.keys);
    unit_read_again(u, out);
}

static int64_t near_expiry(const struct unit *u, int64_t after_s)
{
    const struct coord_whole *w = &u->r->o.whole;
    if (w->near_s == 0 || u->is_timely)
        return INT64_MAX;
    int64_t first_s = result_first_expiry(buf_bytes(&u->chunk), after_s);
    return first_s <= w->near_s ? first_s : INT64_MAX;
}

/* True if the chunk of u is not to be fed before the caller has told what was decided. */
static bool waits_for_caller(const struct unit *u)
{
    const struct coord_whole *w = &u->r->o.whole;
    return u->is_merged || w->is_unvoted || near_expiry(u, w->agreed_s) != INT64_MAX;
}

static void advance(struct replicated *r, struct message_queue *out)
{
    struct unit *u;
    while (!r->stopped && (u = next_ready(r)) != NULL) {
        if (__builtin_expect(r->o.whole.can_ask, 0) && waits_for_caller(u))
            return;
        bool last = !u->more && r->units_count == 1 && r->planned_all;
        if (__builtin_expect(falls_short(r, u), 0)) {
            r->whole_again = true;
            u->command.partition_limit = 0;
            begin_again(r, u, out);
            continue;
        }
        note_excess(r, u);
        if (u->chunk.n || last)
            feed(r, buf_bytes(&u->chunk), !last);
        else if (u->more && read_may_end_early(&r->o) &&
                 r->o.sink.ends_at(r->o.sink.ctx, &u->position))
            replicated_stop(r, OK);
        if (r->stopped)
            return;
        u->chunk.n = 0;
        if (u->more) {
            r->has_chunks = true;
            unit_read(u, out);
            continue;
        }
        remove_unit(r, u);
        guess_concurrency(r);
        replicated_plan(r, out);
    }
}

/* --- The machine ------------------------------------------------------------------------------ */

static bool admits_range(struct replicated *r)
{
    struct coord_env *e = r->o.env;
    if (!r->o.is_unpaged)
        return true;
    struct unpaged_scan *x = arena_new(r->o.arena, struct unpaged_scan);
    *x = (struct unpaged_scan){r->o.command->table->slot, e->now.mono, r->o.deadline};
    if (range_limit_begin_unpaged(limit_of(e), x)) {
        r->unpaged = x;
        return true;
    }
    e->metrics.refused_by_limit++;
    r->is_refused = true;
    replicated_stop(r, fail_set(&r->fail, ERR_OVERLOADED,
                                "Too many scans without paging are in progress to finish within "
                                "range_request_timeout; retry later"));
    return false;
}

void replicated_start(struct coord_read *read, const struct coord_read_options *o,
                      struct message_queue *out)
{
    struct replicated *r = arena_alloc(o->arena, sizeof *r);
    *r = (struct replicated){.read = read, .o = *o, .ks = o->command->table->ks};
    r->units_end = &r->units;
    replica_plan_init(&r->plan, o->arena, o->earlier_plan);
    r->fail.arena = o->arena;
    coord_read_set_replicated(read, r);
    if (o->command->is_range)
        begin_range(r);
    else
        begin_keys(r);
    struct bytes looked;
    if (r->planned_all)
        feed(r, BYTES_NULL, false);
    else if (__builtin_expect(o->whole.looked.p != NULL, 0) && read_looked_rows(o, &looked))
        feed(r, looked, false);
    if (r->stopped)
        return;
    if (o->command->is_range) {
        if (!admits_range(r))
            return;
        if (o->env->ranges_waiting || !range_limit_has_room(limit_of(o->env))) {
            r->waiting = true;
            o->env->ranges_waiting++;
            return;
        }
        run(r);
    }
    replicated_plan(r, out);
}

static void take_turn(struct replicated *r, struct message_queue *out)
{
    if (r->waiting && range_limit_has_room(limit_of(r->o.env))) {
        leave(r);
        run(r);
        replicated_plan(r, out);
    } else if (r->running && r->heard.us + SILENCE_US <= r->o.env->now.mono.us) {
        leave(r);
    }
}

enum coord_progress replicated_progress(const struct replicated *r)
{
    if (!r->stopped)
        return COORD_WAIT;
    return r->out ? COORD_DECIDED : COORD_ENDED;
}

/* Once decided, only the end is news. */
static enum coord_progress progress_since(const struct replicated *r, bool decided_before)
{
    enum coord_progress p = replicated_progress(r);
    return p == COORD_DECIDED && decided_before ? COORD_WAIT : p;
}

enum coord_progress replicated_reply(struct replicated *r, struct message *m,
                                     struct message_queue *out)
{
    bool decided_before = r->stopped;
    r->out--;
    r->heard = r->o.env->now.mono;
    if (m->verb == VERB_WRITE) {
        struct repair_write *w =
            container_of((struct message_write *)m, struct repair_write, message);
        unit_repair_reply(w->unit, w, out);
    } else {
        struct contact *c = container_of((struct message_read *)m, struct contact, message);
        r->come_bytes += c->message.result.cap;
        unit_reply(c->unit, c, out);
    }
    advance(r, out);
    return progress_since(r, decided_before);
}

enum coord_progress replicated_tick(struct replicated *r, struct message_queue *out)
{
    bool decided_before = r->stopped;
    take_turn(r, out);
    for (struct unit *u = r->units, *next; u && !r->stopped; u = next) {
        next = u->next; /* u may be planned anew, and so be released */
        unit_tick(u, out);
    }
    advance(r, out);
    return progress_since(r, decided_before);
}

bool replicated_asks(const struct replicated *r)
{
    const struct unit *u = r->o.whole.can_ask && !r->stopped ? next_ready(r) : NULL;
    return u && waits_for_caller(u);
}

int64_t replicated_expiry(const struct replicated *r, int64_t after_s)
{
    return near_expiry(next_ready(r), after_s);
}

enum coord_progress replicated_told(struct replicated *r, const struct coord_decision *d,
                                    struct message_queue *out)
{
    bool decided_before = r->stopped;
    const struct coord_decision was = r->o.whole.decided;
    if (replicated_asks(r)) {
        struct unit *u = next_ready(r);
        struct coord_whole *w = &r->o.whole;
        bool is_same =
            d && d->is_known && was.is_known && d->us == was.us && d->proposer == was.proposer;
        bool is_true = d && (is_same || !(u->is_merged || w->is_unvoted)) &&
                       near_expiry(u, w->agreed_s) > d->time_s;
        u->is_outrun |= u->is_merged && !is_same;
        u->is_merged = false;
        u->is_timely = true;
        w->is_unvoted &= d == NULL;
        w->decided = d ? *d : (struct coord_decision){0};
        if (w->agreed_s && w->agreed_s < w->decided.time_s)
            w->agreed_s = w->decided.time_s;
        if (!is_true) {
            r->disagreed = 0;
            begin_again(r, u, out);
        }
        advance(r, out);
    }
    return progress_since(r, decided_before);
}

struct mono_us replicated_deadline(struct replicated *r)
{
    struct mono_us d = MONO_NEVER;
    if (r->waiting)
        d.us = r->o.env->now.mono.us + TURN_POLL_US;
    else if (r->running)
        d.us = r->heard.us + SILENCE_US;
    if (r->stopped)
        return d;
    struct mono_us first = MONO_NEVER;
    for (const struct unit *u = r->units; u && first.us > r->earliest.us; u = u->next)
        if (u->speculate_at.us < first.us)
            first = u->speculate_at;
    r->earliest = first;
    return first.us < d.us ? first : d;
}

size_t replicated_bytes(struct replicated *r)
{
    if (r->units_count > KEYS_WINDOW && r->come_bytes < SHARED_CHUNK_BYTES_MAX)
        return r->counted_bytes + r->come_bytes;
    size_t n = 0;
    for (const struct unit *u = r->units; u; u = u->next) {
        n += u->chunk.cap;
        for (const struct contact *c = u->contacts; c; c = c->next)
            if (!c->out)
                n += c->message.result.cap;
    }
    r->counted_bytes = n;
    r->come_bytes = 0;
    return n;
}

static void free_unit(struct unit *u)
{
    unit_drop_contacts(u);
    buf_free(&u->pk);
    buf_free(&u->ck);
    buf_free(&u->chunk);
    buf_free(&u->start_pk);
    buf_free(&u->start_ck);
    if (__builtin_expect(u->stretch_bound.p != NULL, 0))
        buf_free(&u->stretch_bound);
    unit_found_free(u);
    if (u->view)
        view_unref(u->view);
}

void replicated_end(struct replicated *r)
{
    ensure(r->out == 0);
    replicated_stop(r, OK);
    r->o.env->reads_ahead -= r->has_read_ahead;
    r->has_read_ahead = false;
    for (struct unit *u = r->units; u; u = u->next)
        free_unit(u);
    for (struct unit *u = r->free_units; u; u = u->next)
        free_unit(u);
    for (struct contact *c = r->free_contacts; c; c = c->next)
        read_give_back(r->o.spares, &c->message);
    r->units = r->free_units = NULL;
    r->free_contacts = NULL;
}
