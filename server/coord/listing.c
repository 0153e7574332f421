/* Lists entries that lie with the rows of their table, and are wanted in an order of their own: the
 * next ones of a view (cql/data/terms.h), or the candidates of a vector index (cql/data/nearest.h).
 * Every shard may have entries of a view, so each is asked for its first ones. Any one shard
 * answers for the vector index. In a cluster each node does that for itself (scan.c), and as many
 * nodes are asked as the level needs for the whole ring, or for one key if the entries are all of
 * that.
 *
 * What comes of several is merged up to the least of their ends. A shard whose share of the entries
 * turns out to be much too small is asked once more. Whoever reads the rows that the entries name
 * sees which of them are true, so there is no repair here. If a response is an error or is overdue,
 * the listing begins again as soon as the replica plan has enough nodes that owe none and have not
 * failed. If an error leaves too few, the caller reads the table without entries.
 *
 * With a partition_limit, only so many first entries of each of the view's partitions are needed.
 * The first ones of all answers together are among the first ones of each. */
#include "server/coord/read_priv.h"

#include "cql/base/order.h"
#include "cql/data/nearest.h"
#include "cql/data/terms.h"

#include <stdlib.h>

enum { FAR_TRIP_US = 100 * 1000, WANTED_GROWTH = 8 };
/* If all entries are on the same nodes after all, it takes so many listings instead of one. */
enum { SPREAD_MAX = 4 };
/* The candidates of all nodes together, and the least share of one. */
enum { CANDIDATES_BYTES_MAX = 8 << 20, CANDIDATES_SHARE_MIN = 128 << 10 };

struct asked {
    struct message_read message;
    struct plan_call call;
    uint16_t node; /* index into view->members */
    bool out;
    bool is_dropped; /* the listing has begun again: this answer counts for nothing */
    bool has_most;   /* a shard that is asked for all wanted entries, instead of its share */
};

struct listing {
    struct coord_read *read;
    struct coord_read_options o;
    struct view *view; /* a reference; NULL: only this node is asked */
    struct asked *asked;
    uint32_t count, out, dropped; /* `out` includes those that are dropped */
    struct replica_plan plan;
    struct mono_us speculate_at;
    int64_t trip_us; /* FAR_TRIP_US, or the time of the slowest late answer */
    struct read_position start;
    uint32_t wanted; /* entries */
    uint32_t spread; /* a node is expected to have one in so many of them */
    size_t held;
    bool stopped;
    err_t err;
};

void listing_stop(struct listing *l, err_t err)
{
    if (l->stopped)
        return;
    l->stopped = true;
    l->err = err;
}

static bool is_of_candidates(const struct listing *l)
{
    return l->o.command->find && l->o.command->find->nearest;
}

static void add(struct listing *l, uint16_t node)
{
    for (uint32_t i = 0; i < l->count; i++)
        if (l->asked[i].node == node)
            return;
    l->asked[l->count++].node = node;
}

/* Returns the replicas that are no substitute for a slow one. */
static uint32_t unusable(const struct listing *l, const struct replicas *all)
{
    uint32_t set = 0;
    for (uint16_t i = 0; i < all->count; i++) {
        const struct member *m = &l->view->members[all->nodes[i]];
        enum doubt d =
            replica_plan_is_empty(&l->plan) ? DOUBT_NONE : replica_plan_doubt(&l->plan, m->number);
        set |= d == DOUBT_READ_FAILED || d == DOUBT_READ_OVERDUE ? bit(i) : 0;
    }
    return set;
}

/* Chooses nodes that satisfy the level wherever entries can be. What a sloppy quorum took may lie
 * with one replica alone: then all rows are read, as sloppy.c has it. */
static err_t choose(struct listing *l)
{
    const struct coord_env *e = l->o.env;
    const struct table *t = l->o.command->table;
    struct bytes key = l->o.command->find->base_key;
    struct token after = {INT64_MIN};
    struct replicas all;
    struct contacts c;
    l->asked = arena_array(l->o.arena, struct asked, l->view->members_count);
    do {
        if (key.n)
            replicas_of(e, t->ks, token_of_key(key), &all);
        else
            after = replicated_piece_end(e, t->ks, after, &all);
        if (t->options.sloppy_quorum && l->o.may_be_sloppy && level_may_be_sloppy(l->o.cl, &all))
            return ERR_UNINDEXED;
        TRY(read_contacts(l->o.cl, e, &all, &l->plan, unusable(l, &all), &c, NULL));
        for (uint8_t i = 0; i < c.count; i++)
            add(l, all.nodes[c.replicas[i]]);
    } while (key.n == 0 && after.value < INT64_MAX);
    /* Every node has the first entries of a large partition of the view. */
    bool is_spread = key.n == 0 && l->o.command->partition_limit == 0 && all.count > 0;
    l->spread = is_spread ? (uint32_t)min_u64(l->view->members_count / all.count, SPREAD_MAX) : 1;
    return OK;
}

static void ask_for_candidates(const struct listing *l, struct message_read *m)
{
    const struct coord_sink *sink = &l->o.sink;
    size_t share =
        sink->bytes_wanted ? sink->bytes_wanted(sink->ctx) : CANDIDATES_BYTES_MAX / l->count;
    m->budget.rows_max = NEAREST_CANDIDATES_MAX;
    m->budget.bytes_max = share < CANDIDATES_SHARE_MIN ? CANDIDATES_SHARE_MIN : share;
    m->head.deadline = l->o.deadline;
    if (l->view)
        return;
    m->head.verb = VERB_NEAREST;
    m->head.to = l->o.env->self;
}

static void ask_for_entries(struct listing *l, uint32_t i, struct message_queue *out)
{
    struct asked *a = &l->asked[i];
    struct message_read *m = &a->message;
    const struct coord_env *e = l->o.env;
    uint32_t wanted = l->wanted;
    if (l->view == NULL)
        wanted = a->has_most ? wanted : read_share(wanted, l->count, 3);
    else if (l->spread > 1) /* nodes own unequal parts of the ring */
        wanted = (uint32_t)min_u64(read_share(wanted + wanted / 8, l->spread, 3), wanted);
    read_borrow(l->o.spares, m);
    m->head = (struct message){.sender = l->o.sender,
                               .part = l->read,
                               .from = e->self,
                               .to = (uint16_t)i,
                               .verb = VERB_READ,
                               .needs_reply = true,
                               .epoch = l->o.epoch ? l->o.epoch : e->view->epoch};
    if (l->view) {
        m->head.verb = VERB_SCAN;
        m->head.deadline = l->o.deadline;
        m->head.to = e->self;
        if (read_may_speculate(&l->o))
            l->speculate_at = read_long_wait(&l->o, l->trip_us);
        if (a->node != l->view->self) {
            m->head.to = ENDPOINT_TOKEN;
            m->head.node = l->view->members[a->node].number;
        }
    }
    m->command = l->o.command;
    m->role = l->o.role;
    m->budget = (struct read_budget){.rows_max = wanted < CHUNK_ROWS_MAX ? wanted : CHUNK_ROWS_MAX,
                                     .bytes_max = CHUNK_BYTES_MAX,
                                     .scanned_max = CHUNK_SCANNED_MAX};
    if (is_of_candidates(l))
        ask_for_candidates(l, m);
    m->position = l->start;
    m->result.n = m->marks.n = 0;
    m->horizon_s = INT64_MIN;
    a->call = (struct plan_call){&l->plan, e->now.mono, CALL_READ,
                                 l->view ? l->view->members[a->node].number : MEMBER_NONE, false};
    a->out = true;
    l->out++;
    message_push(out, &m->head);
}

struct listing *listing_start(struct coord_read *read, const struct coord_read_options *o,
                              bool all_nodes, struct message_queue *out)
{
    struct listing *l = arena_new(o->arena, struct listing);
    l->read = read;
    l->o = *o;
    l->start = *o->position;
    l->wanted = o->sink.rows_wanted(o->sink.ctx);
    replica_plan_init(&l->plan, o->arena, o->earlier_plan);
    l->speculate_at = MONO_NEVER;
    l->trip_us = FAR_TRIP_US;
    if (all_nodes) {
        l->view = view_ref(o->env->view);
        err_t err = choose(l);
        if (err != OK) {
            l->count = 0;
            listing_stop(l, err);
        }
    } else {
        l->count = is_of_candidates(l) ? 1 : o->env->topology->shards;
        l->asked = arena_array(o->arena, struct asked, l->count);
    }
    for (uint32_t i = 0; i < l->count; i++)
        ask_for_entries(l, i, out);
    return l;
}

struct mono_us listing_deadline(const struct listing *l)
{
    return l->stopped ? MONO_NEVER : l->speculate_at;
}

/* Returns false if too few nodes are left to choose from. */
static bool begin_again(struct listing *l, struct message_queue *out)
{
    struct listing anew = *l;
    anew.view = l->o.env->view;
    anew.count = 0;
    if (choose(&anew) != OK)
        return false;
    for (uint32_t i = 0; i < l->count; i++) {
        l->asked[i].is_dropped = true;
        if (!l->asked[i].out)
            read_give_back(l->o.spares, &l->asked[i].message);
    }
    view_ref(anew.view);
    view_unref(l->view);
    *l = anew;
    l->dropped = l->out;
    for (uint32_t i = 0; i < l->count; i++)
        ask_for_entries(l, i, out);
    return true;
}

void listing_tick(struct listing *l, struct message_queue *out)
{
    if (listing_deadline(l).us > l->o.env->now.mono.us)
        return;
    l->speculate_at = MONO_NEVER;
    for (uint32_t i = 0; i < l->count; i++)
        if (l->asked[i].out && l->asked[i].message.head.verb != VERB_AWAIT)
            replica_plan_record(&l->asked[i].call, PLAN_OVERDUE, l->o.env->now.mono);
    if (begin_again(l, out))
        read_count_speculation(&l->o);
}

/* If the response was overdue, plans another try. The others may be just as slow, so the wait grows
 * with the time that this one took. */
static void note_answer(struct listing *l, struct asked *a)
{
    err_t err = a->message.head.err;
    if (a->message.head.verb == VERB_AWAIT)
        return;
    if (err != OK && err != ERR_STALE_EPOCH) {
        replica_plan_record(&a->call, PLAN_FAILED, l->o.env->now.mono);
        return;
    }
    bool was_overdue = a->call.is_overdue;
    replica_plan_record(&a->call, a->is_dropped ? PLAN_ANSWERED_LATE : PLAN_ANSWERED,
                        l->o.env->now.mono);
    if (!was_overdue)
        return;
    int64_t trip_us = l->o.env->now.mono.us - a->call.sent.us;
    if (trip_us > l->trip_us)
        l->trip_us = trip_us;
    l->speculate_at = read_long_wait(&l->o, l->trip_us);
}

/* --- The merge -------------------------------------------------------------------------------- */

struct entries {
    struct bytes *items;
    size_t count, cap;
};

/* Appends those of an answer. */
static err_t take_listed(const struct message_read *m, struct entries *e)
{
    struct result_ops it = result_ops(buf_bytes(&m->result));
    while (result_next_row(&it)) {
        if (e->count == e->cap) {
            e->cap = e->cap ? 2 * e->cap : 256;
            e->items = xrealloc(e->items, e->cap * sizeof *e->items);
        }
        e->items[e->count++] = it.op.ck;
    }
    return it.err;
}

static int descending(const void *a, const void *b)
{
    return order_bytes(b, a);
}

/* Puts them in order, each once, up to the least place at which an answer ended early. That answer
 * is *least, or NULL. Returns how many were put. */
static size_t put(const struct listing *l, struct entries *e, struct buf *out, struct asked **least)
{
    size_t count = 0;
    int (*order)(const void *, const void *) = l->o.command->reversed ? descending : order_bytes;
    const struct bytes *end = NULL;
    uint32_t limit = l->o.command->partition_limit;
    struct view_entry_counter counter = {0};
    *least = NULL;
    for (uint32_t i = 0; i < l->count; i++) {
        const struct message_read *m = &l->asked[i].message;
        if (m->more && (end == NULL || order(&m->position.ck, end) < 0)) {
            end = &m->position.ck;
            *least = &l->asked[i];
        }
    }
    if (e->count > 1)
        qsort(e->items, e->count, sizeof *e->items, order);
    for (size_t i = 0; i < e->count && (end == NULL || order(&e->items[i], end) <= 0); i++) {
        if (i > 0 && bytes_equal(e->items[i - 1], e->items[i]))
            continue;
        if (limit && view_entry_count(&counter, e->items[i]) > limit)
            continue;
        if (out->n == 0)
            result_begin_partition(out, l->o.command->keys[0]);
        op_put_row(out, e->items[i], bytes_str(""));
        count++;
    }
    if (out->n)
        op_put_end(out);
    return count;
}

/* None of the first ones was true: goes on behind them, and asks for more at a time. */
static void ask_again(struct listing *l, const struct read_position *end, struct message_queue *out)
{
    l->start = (struct read_position){.set = true,
                                      .pk = arena_dup(l->o.arena, end->pk),
                                      .rows_begun = true,
                                      .ck = arena_dup(l->o.arena, end->ck)};
    l->wanted = (uint32_t)min_u64((uint64_t)WANTED_GROWTH * l->wanted, CHUNK_ROWS_MAX);
    for (uint32_t i = 0; i < l->count; i++) {
        read_give_back(l->o.spares, &l->asked[i].message);
        ask_for_entries(l, i, out);
    }
}

/* True if the shard's share has ended the listing much too early. The entries of a large partition
 * of the table are all on one shard. The others would read their shares in vain for each of its. */
static bool had_too_small_a_share(const struct listing *l, const struct asked *a, size_t listed)
{
    return l->view == NULL && !a->has_most && l->o.command->partition_limit == 0 &&
           a->message.budget.rows_max < l->wanted && listed < l->wanted / 2;
}

/* Keeps the answers of the other shards. */
static void ask_for_most(struct listing *l, struct asked *a, struct message_queue *out)
{
    a->has_most = true;
    l->held -= a->message.result.cap;
    read_give_back(l->o.spares, &a->message);
    ask_for_entries(l, (uint32_t)(a - l->asked), out);
}

/* All have answered. */
static err_t merge(struct listing *l, struct message_queue *queue, bool *again)
{
    struct entries e = {0};
    struct buf out = {0};
    struct asked *least;
    bool want;
    err_t err = OK;
    *again = false;
    for (uint32_t i = 0; i < l->count && err == OK; i++)
        err = take_listed(&l->asked[i].message, &e);
    if (err == OK) {
        size_t listed = put(l, &e, &out, &least);
        *again = least && (listed == 0 || had_too_small_a_share(l, least, listed));
        if (!*again)
            err = l->o.sink.consume(l->o.sink.ctx, buf_bytes(&out), least != NULL, &want);
        else if (listed)
            ask_for_most(l, least, queue);
        else
            ask_again(l, &least->message.position, queue);
    }
    free(e.items);
    buf_free(&out);
    return err;
}

/* After an error, or a wait for a newer view. Returns false if the listing has failed. */
static bool try_again(struct listing *l, struct asked *a, struct message_queue *out)
{
    struct message *m = &a->message.head;
    if (l->view == NULL || (m->verb == VERB_AWAIT && m->err != OK) ||
        l->o.env->now.mono.us >= l->o.deadline.us)
        return false;
    if (m->err != ERR_STALE_EPOCH || l->o.env->view->epoch > m->epoch)
        return begin_again(l, out);
    message_await(out, m, l->o.sender, l->read, l->o.env->self, m->epoch + 1, l->o.deadline);
    a->out = true;
    l->out++;
    return true;
}

enum coord_progress listing_reply(struct listing *l, struct message *m, struct message_queue *out)
{
    struct asked *a = container_of((struct message_read *)m, struct asked, message);
    bool again;
    a->out = false;
    l->out--;
    l->dropped -= a->is_dropped;
    note_answer(l, a);
    if (a->is_dropped)
        read_give_back(l->o.spares, &a->message);
    else
        l->held += a->message.result.cap;
    if (l->stopped || a->is_dropped)
        return l->out ? COORD_WAIT : COORD_ENDED;
    if (m->err != OK || m->verb == VERB_AWAIT) {
        if (!try_again(l, a, out))
            listing_stop(l, m->err != OK ? m->err : ERR_UNINDEXED);
        return listing_progress(l);
    }
    if (l->out == l->dropped) {
        err_t err = merge(l, out, &again);
        if (!again)
            listing_stop(l, err);
    }
    return listing_progress(l);
}

enum coord_progress listing_progress(const struct listing *l)
{
    return !l->stopped ? COORD_WAIT : l->out ? COORD_DECIDED : COORD_ENDED;
}

size_t listing_bytes(const struct listing *l)
{
    return l->held;
}

const struct replica_plan *listing_plan(const struct listing *l)
{
    return &l->plan;
}

err_t listing_err(const struct listing *l)
{
    return l->err;
}

void listing_check_invariants(const struct listing *l)
{
    uint32_t awaited = 0;
    for (uint32_t i = 0; i < l->count; i++)
        awaited += l->asked[i].out;
    ensure(awaited + l->dropped == l->out && replica_plan_overdue(&l->plan) <= l->out);
    ensure(awaited > 0 || l->stopped);
}

void listing_end(struct listing *l)
{
    ensure(l->out == 0);
    for (uint32_t i = 0; i < l->count; i++)
        read_give_back(l->o.spares, &l->asked[i].message);
    l->count = 0;
    if (l->view)
        view_unref(l->view);
    l->view = NULL;
}
