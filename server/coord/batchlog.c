/* The batchlog's side of a write: which nodes keep a logged batch until it is written everywhere it
 * must be, storing it there, taking it out again. Source of the choice: Cassandra's
 * ReplicaPlans.forBatchlogWrite and filterBatchlogEndpoints: two live nodes of the local datacenter
 * but this one, of different racks and not of this node's where there are enough; of a datacenter
 * of one node that node itself.
 *
 * No batch depends on one particular keeper. When one of the two is late or fails a spare is asked,
 * and any two suffice. The spare may be in this node's rack. Nodes that lag or are full come last,
 * behind this node itself: with it and one other a batch is as safe as where only one other is up.
 *
 * The level does not say when a batch may go: at ONE a mutation can be on its coordinator alone, as
 * a row and as hints, and be lost with it while the others stay. It goes when each mutation is
 * *settled*, that is on all its replicas or on two nodes. What does not come so far is left to the
 * keepers, who replay it. */
#include "server/coord/write_priv.h"

#include "cql/data/consistency.h"
#include "repair/local.h"
#include "server/coord/outcome.h"

/* The spare is asked after twice what keepers took lately, within these bounds. */
enum { SPARE_US_MIN = 5 * 1000, SPARE_US_MAX = 100 * 1000 };

/* Nodes that may keep it: indexes into the view's members. */
struct keepers {
    uint16_t *nodes;
    size_t count;
};

static struct bytes rack_of(const struct spread *s, uint16_t node)
{
    return s->view->members[node].rack;
}

static void add_keeper(struct spread *s, uint16_t node)
{
    const struct member *m = &s->view->members[node];
    s->batch.nodes[s->batch.chosen++] =
        (struct batch_keeper){.member = m->number, .address = m->internode};
}

static size_t below(struct spread *s, size_t n)
{
    return n > 1 && s->o.env->random ? prng_below(s->o.env->random, n) : 0;
}

static void shuffle(struct spread *s, struct keepers *k)
{
    for (size_t i = k->count; i > 1; i--) {
        size_t other = below(s, i);
        uint16_t x = k->nodes[i - 1];
        k->nodes[i - 1] = k->nodes[other];
        k->nodes[other] = x;
    }
}

/* Others of this datacenter that are alive; *all counts those that are not, and this node, too. Who
 * comes or goes keeps nothing for others, and is not counted: so the last one that stays keeps its
 * batches itself. */
static struct keepers live_others(struct spread *s, size_t *all)
{
    const struct view *v = s->view;
    struct keepers k = {.nodes = arena_alloc(s->o.arena, sizeof *k.nodes * v->members_count)};
    *all = 0;
    for (uint32_t i = 0; i < v->members_count; i++) {
        const struct member *m = &v->members[i];
        if (!m->is_local_dc || (i != v->self && (m->is_joining || m->is_leaving)))
            continue;
        ++*all;
        if (i != v->self && m->up)
            k.nodes[k.count++] = (uint16_t)i;
    }
    return k;
}

/* If other racks have two nodes, moves the nodes of this rack to the end and returns them. */
static struct keepers split_off_own_rack(const struct spread *s, struct keepers *k)
{
    struct bytes own = rack_of(s, (uint16_t)s->view->self);
    size_t others = 0, kept = 0, all = k->count;
    for (size_t i = 0; i < all; i++)
        others += !bytes_equal(rack_of(s, k->nodes[i]), own);
    if (others < 2)
        return (struct keepers){0};
    for (size_t i = 0; i < all; i++) {
        uint16_t node = k->nodes[i];
        if (bytes_equal(rack_of(s, node), own))
            continue;
        k->nodes[i] = k->nodes[kept];
        k->nodes[kept++] = node;
    }
    k->count = kept;
    return (struct keepers){k->nodes + kept, all - kept};
}

static bool is_fit(const struct spread *s, uint16_t node)
{
    const struct member *m = &s->view->members[node];
    return !spread_avoids(s, m) && !member_has(m, TROUBLE_FULL);
}

/* Moves those that are not fit to the end, and returns them. If all are so, none is. */
static struct keepers split_off_unfit(const struct spread *s, struct keepers *k)
{
    size_t fit = 0, all = k->count;
    for (size_t i = 0; i < all; i++) {
        uint16_t node = k->nodes[i];
        if (!is_fit(s, node))
            continue;
        k->nodes[i] = k->nodes[fit];
        k->nodes[fit++] = node;
    }
    k->count = fit ? fit : all;
    return (struct keepers){k->nodes + k->count, all - k->count};
}

/* Makes the second one a node of another rack than the first, if there is any. */
static void spread_over_racks(const struct spread *s, struct keepers *k)
{
    for (size_t i = 1; i < k->count; i++) {
        uint16_t node = k->nodes[i];
        if (bytes_equal(rack_of(s, node), rack_of(s, k->nodes[0])))
            continue;
        k->nodes[i] = k->nodes[1];
        k->nodes[1] = node;
        return;
    }
}

static void add_keepers(struct spread *s, struct keepers k)
{
    for (size_t i = 0; i < k.count && s->batch.chosen <= s->batch.count; i++)
        add_keeper(s, k.nodes[i]);
}

err_t batchlog_choose(struct spread *s, struct fail *fail)
{
    size_t all;
    uint16_t self = (uint16_t)s->view->self;
    struct keepers k = live_others(s, &all);
    bool is_own = all <= 1 || (k.count == 0 && s->o.cl == CL_ANY);
    if (k.count == 0 && !is_own)
        return outcome_unavailable(CL_ONE, s->o.mutations[0].table->ks, BYTES_NULL, 1, 0, fail);
    if (is_own || k.count == 1) {
        s->batch.count = 1;
        add_keeper(s, is_own ? self : k.nodes[0]);
        return OK;
    }
    s->batch.count = 2;
    struct keepers unfit = split_off_unfit(s, &k);
    struct keepers own_rack = split_off_own_rack(s, &k);
    shuffle(s, &k);
    spread_over_racks(s, &k);
    add_keepers(s, k);
    add_keepers(s, own_rack);
    const struct member *here = view_self(s->view);
    struct keepers own = {&self, here && !here->is_joining && !here->is_leaving};
    bool is_own_fit = own.count && is_fit(s, self);
    add_keepers(s, is_own_fit ? own : unfit);
    add_keepers(s, is_own_fit ? unfit : own);
    return OK;
}

/* Sends a mutation of the batchlog to one of its nodes. */
static void send_to_keeper(struct coord_write *w, uint8_t which, enum spread_role role,
                           struct bytes mutation, struct message_queue *out)
{
    struct spread *s = w->spread;
    struct spread_write *x = arena_new(s->o.arena, struct spread_write);
    x->role = (uint8_t)role;
    x->member = which;
    x->message =
        (struct message_write){.mutation = mutation,
                               .token = token_of_key(bytes_of(s->batch.id, sizeof s->batch.id)),
                               .log = true,
                               .kind = WRITE_LOCAL};
    spread_send(w, x, s->batch.nodes[which].member, out);
}

static void ask_next(struct coord_write *w, struct message_queue *out)
{
    struct spread *s = w->spread;
    w->due.us = 0;
    if (s->batch.asked < s->batch.chosen)
        send_to_keeper(w, s->batch.asked++, ROLE_BATCH, s->batch.row, out);
}

void batchlog_store(struct coord_write *w, struct message_queue *out)
{
    struct spread *s = w->spread;
    coord_timeuuid(s->o.env, s->batch.id);
    struct bytes *mutations = arena_alloc(s->o.arena, sizeof *mutations * s->o.count);
    size_t bytes = 256;
    for (size_t i = 0; i < s->o.count; i++) {
        mutations[i] = s->o.mutations[i].bytes;
        bytes += mutations[i].n + 64;
    }
    struct buf b = buf_in(s->o.arena);
    buf_reserve(&b, bytes);
    batch_put(&b, local_batches_table(s->view->schema), s->batch.id, mutations, s->o.count,
              s->o.env->now.wall, s->o.arena);
    s->batch.row = buf_bytes(&b);
    while (s->batch.asked < s->batch.count)
        ask_next(w, out);
    int64_t us = SPARE_US_MIN + 2 * s->o.env->keeper_us;
    s->asked_at = s->o.env->now.mono;
    if (s->batch.chosen > s->batch.count)
        w->due.us = s->asked_at.us + (s->o.env->keeper_us && us < SPARE_US_MAX ? us : SPARE_US_MAX);
}

void batchlog_ask_spare(struct coord_write *w, struct message_queue *out)
{
    const struct spread *s = w->spread;
    member_number late = s->batch.nodes[s->batch.nodes[0].has_answered].member;
    /* Where neither has answered it may be this node that is late. */
    if (s->batch.acked && late != view_own_number(s->view))
        spread_note_overtaken(s, late);
    ask_next(w, out);
}

err_t batchlog_reply(struct coord_write *w, uint8_t which, err_t err, struct message_queue *out)
{
    struct spread *s = w->spread;
    s->batch.nodes[which].has_answered = true;
    s->batch.nodes[which].err = err;
    if (s->batch.stored)
        return ERR_BUSY;
    s->batch.acked += err == OK;
    s->batch.failed += err != OK;
    if (s->decided) /* given up: what was stored of it will be replayed */
        return ERR_BUSY;
    if (err == OK && which < s->batch.count)
        spread_note_trip(s, &s->o.env->keeper_us);
    if (err == OK)
        return s->batch.acked == s->batch.count ? OK : ERR_BUSY;
    if (s->batch.chosen - s->batch.failed < s->batch.count)
        return ERR_LOST;
    ask_next(w, out);
    return ERR_BUSY;
}

/* --- When it may go --------------------------------------------------------------------------- */

static bool has_applied_here(const struct part *p)
{
    for (uint16_t i = 0; i < p->all.count; i++)
        if (p->all.nodes[i] == p->all.view->self)
            return p->acked >> i & 1;
    return false;
}

/* True if all these replicas have the mutation, or two nodes do. Hints are on this node, which
 * counts once, or on a stand-in. */
static bool outlives_a_node(const struct part *p, uint32_t replicas)
{
    bool has_hints_apart = p->kept || (p->hinted && !has_applied_here(p));
    return (replicas & ~(p->acked | p->refused)) == 0 ||
           __builtin_popcount(p->acked & replicas) + has_hints_apart >= 2;
}

static bool is_kept_here(const struct spread *s)
{
    const struct member *self = view_self(s->view);
    return s->o.replay || (self && s->batch.nodes[0].member == self->number);
}

/* While a range changes its replicas either set may be the one that stays. A keeper may also
 * exchange its own copy for hints to all who lack the mutation: it is on as many nodes then as
 * before. Without gc_grace_seconds nothing would ever be replayed. */
static bool is_settled(const struct spread *s, const struct part *p)
{
    return (outlives_a_node(p, p->all.before) && outlives_a_node(p, p->all.after)) ||
           (is_kept_here(s) && (p->acked | p->hinted | p->refused) == replicas_all(&p->all)) ||
           p->mutation->table->options.gc_grace_seconds <= 0;
}

bool coord_write_is_settled(struct coord_write *w)
{
    struct spread *s = w->spread;
    while (s->batch.settled_count < s->parts_count &&
           is_settled(s, &s->parts[s->batch.settled_count]))
        s->batch.settled_count++;
    return s->batch.settled_count == s->parts_count;
}

void batchlog_remove(struct coord_write *w, struct message_queue *out)
{
    struct spread *s = w->spread;
    s->batch.removed = true;
    struct buf b = buf_in(s->o.arena);
    batch_put_removal(&b, local_batches_table(s->view->schema), s->batch.id, s->o.env->now.wall);
    for (uint8_t i = 0; i < s->batch.asked; i++)
        send_to_keeper(w, i, ROLE_UNBATCH, buf_bytes(&b), out);
}
