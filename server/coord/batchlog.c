/* The batchlog's side of a write: which nodes keep a logged batch until it is written everywhere it
 * must be, storing it there, taking it out again. Source of the choice: Cassandra's
 * ReplicaPlans.forBatchlogWrite and filterBatchlogEndpoints: two live nodes of the local datacenter
 * but this one, of different racks and not of this node's where there are enough; of a datacenter
 * of one node that node itself.
 *
 * The level does not say when a batch may go: at ONE a mutation can be on its coordinator alone, as
 * a row and as hints, and be lost with it while the others stay. It goes when each mutation is
 * *settled*, that is on all its replicas or on two nodes. What does not come so far is left to the
 * keepers, who replay it. */
#include "server/coord/write_priv.h"

#include "cql/data/consistency.h"
#include "repair/local.h"
#include "server/coord/outcome.h"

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
    s->batch.nodes[s->batch.count++] = (struct batch_keeper){m->number, m->internode};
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

/* Leaves this node's rack out when the others have two nodes. */
static void avoid_own_rack(struct spread *s, struct keepers *k)
{
    struct bytes own = rack_of(s, (uint16_t)s->view->self);
    size_t others = 0;
    for (size_t i = 0; i < k->count; i++)
        others += !bytes_equal(rack_of(s, k->nodes[i]), own);
    if (others < 2)
        return;
    size_t kept = 0;
    for (size_t i = 0; i < k->count; i++)
        if (!bytes_equal(rack_of(s, k->nodes[i]), own))
            k->nodes[kept++] = k->nodes[i];
    k->count = kept;
}

err_t batchlog_choose(struct spread *s, struct fail *fail)
{
    size_t all;
    struct keepers k = live_others(s, &all);
    if (all <= 1 || (k.count == 0 && s->o.cl == CL_ANY)) {
        add_keeper(s, (uint16_t)s->view->self);
        return OK;
    }
    if (k.count == 0)
        return outcome_unavailable(CL_ONE, BYTES_NULL, 1, 0, fail);
    if (k.count > 2)
        avoid_own_rack(s, &k);
    shuffle(s, &k);
    add_keeper(s, k.nodes[0]);
    if (k.count == 1)
        return OK;
    size_t second = 1;
    while (second < k.count && bytes_equal(rack_of(s, k.nodes[second]), rack_of(s, k.nodes[0])))
        second++;
    add_keeper(s, k.nodes[second < k.count ? second : 1]);
    return OK;
}

/* The same mutation of the batchlog to each of its nodes. */
static void send_all(struct coord_write *w, enum spread_role role, struct bytes mutation,
                     struct message_queue *out)
{
    struct spread *s = w->spread;
    struct token token = token_of_key(bytes_of(s->batch.id, sizeof s->batch.id));
    struct spread_write *x = arena_array(s->o.arena, struct spread_write, s->batch.count);
    for (uint8_t i = 0; i < s->batch.count; i++) {
        x[i].role = (uint8_t)role;
        x[i].member = i;
        x[i].message = (struct message_write){
            .mutation = mutation, .token = token, .log = true, .kind = WRITE_LOCAL};
        spread_send(w, &x[i], s->batch.nodes[i].member, out);
    }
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
    send_all(w, ROLE_BATCH, buf_bytes(&b), out);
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
    while (s->batch.settled_count < s->o.count && is_settled(s, &s->parts[s->batch.settled_count]))
        s->batch.settled_count++;
    return s->batch.settled_count == s->o.count;
}

void batchlog_remove(struct coord_write *w, struct message_queue *out)
{
    struct spread *s = w->spread;
    s->batch.removed = true;
    struct buf b = buf_in(s->o.arena);
    batch_put_removal(&b, local_batches_table(s->view->schema), s->batch.id, s->o.env->now.wall);
    send_all(w, ROLE_UNBATCH, buf_bytes(&b), out);
}
