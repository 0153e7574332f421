/* Tokens for a new node. A node owns the ranges before its own tokens, and those of the nodes that
 * it replicates. Each datacenter places its replicas by itself, so only the nodes of the new one's
 * datacenter count. If that has as many racks as replicas, each rack holds one copy of everything,
 * and only the nodes of the new one's rack count.
 *
 * Among these nodes the new one is due the same share of the ring as it has of the tokens. It takes
 * that from those that own more than they will be due, by cutting the largest of their ranges: the
 * front of a range goes to the new token. Several such choices are drawn, and the one that spreads
 * replicas most evenly is kept. */
#include "server/cluster/metadata/metadata_priv.h"
#include "server/cluster/ring/ring.h"

#include <math.h>
#include <stdlib.h>

/* Choices drawn, and tokens looked at for them at most. */
enum { CHOICES = 24, LOOKED_AT_MAX = 40 * 1000 };

#define WHOLE 18446744073709551616.0 /* all tokens */

struct range {
    struct token end; /* it is (end - size, end] */
    double size;      /* of WHOLE */
    double rank;
    uint32_t owner;
};

struct owner {
    double owned, due, excess;
    uint32_t tokens;
    uint32_t cuts;
};

struct allocation {
    struct range *ranges;
    size_t ranges_count;
    struct owner *owners;
    size_t owners_count;
    const struct metadata_member **members; /* of the owners */
    const struct metadata_member *all;
    size_t all_count;
};

static int by_end(const void *a, const void *b)
{
    const struct range *x = a, *y = b;
    return (x->end.value > y->end.value) - (x->end.value < y->end.value);
}

static int by_owner_and_rank(const void *a, const void *b)
{
    const struct range *x = a, *y = b;
    if (x->owner != y->owner)
        return x->owner < y->owner ? -1 : 1;
    if (x->rank != y->rank)
        return x->rank > y->rank ? -1 : 1;
    return by_end(a, b);
}

static int by_value(const void *a, const void *b)
{
    const struct token *x = a, *y = b;
    return (x->value > y->value) - (x->value < y->value);
}

/* --- Who shares with whom -------------------------------------------------------------------- */

static size_t racks_count(const struct metadata_member *members, size_t count, struct bytes dc,
                          struct bytes rack)
{
    size_t racks = 1; /* the new node's */
    for (size_t i = 0; i < count; i++) {
        if (!bytes_equal(members[i].dc, dc) || bytes_equal(members[i].rack, rack))
            continue;
        size_t k = 0;
        while (!(bytes_equal(members[k].dc, dc) && bytes_equal(members[k].rack, members[i].rack)))
            k++;
        racks += k == i;
    }
    return racks;
}

static bool is_taken(const struct allocation *a, struct token t)
{
    for (size_t i = 0; i < a->all_count; i++)
        if (bsearch(&t, a->all[i].tokens, a->all[i].tokens_count, sizeof t, by_value))
            return true;
    return false;
}

static bool is_in(const struct token *tokens, size_t count, struct token t)
{
    for (size_t i = 0; i < count; i++)
        if (tokens[i].value == t.value)
            return true;
    return false;
}

/* The next token from t on that nobody has. */
static struct token free_token(const struct allocation *a, const struct token *mine, size_t count,
                               struct token t)
{
    while (t.value == INT64_MIN || is_in(mine, count, t) || is_taken(a, t))
        t.value = (int64_t)((uint64_t)t.value + 1);
    return t;
}

static void gather(struct allocation *a, struct bytes dc, struct bytes rack, bool by_rack)
{
    size_t tokens = 0;
    for (size_t i = 0; i < a->all_count; i++) {
        const struct metadata_member *m = &a->all[i];
        if (bytes_equal(m->dc, dc) && (!by_rack || bytes_equal(m->rack, rack))) {
            a->members[a->owners_count++] = m;
            tokens += m->tokens_count;
        }
    }
    a->ranges = xcalloc(tokens + 1, sizeof *a->ranges);
    a->owners = xcalloc(a->owners_count + 1, sizeof *a->owners);
    for (uint32_t i = 0; i < a->owners_count; i++) {
        a->owners[i].tokens = a->members[i]->tokens_count;
        for (uint32_t j = 0; j < a->members[i]->tokens_count; j++)
            a->ranges[a->ranges_count++] =
                (struct range){.end = a->members[i]->tokens[j], .owner = i};
    }
    qsort(a->ranges, a->ranges_count, sizeof *a->ranges, by_end);
    for (size_t i = 0; i < a->ranges_count; i++) {
        const struct range *before = &a->ranges[i ? i - 1 : a->ranges_count - 1];
        uint64_t size = (uint64_t)a->ranges[i].end.value - (uint64_t)before->end.value;
        a->ranges[i].size = size ? (double)size / WHOLE : 1; /* one token owns all */
        a->owners[a->ranges[i].owner].owned += a->ranges[i].size;
    }
}

/* --- Cutting --------------------------------------------------------------------------------- */

/* What each gives, and how much the new node gets. */
static void settle_dues(struct allocation *a, uint32_t count)
{
    double tokens = count, excess = 0;
    for (size_t i = 0; i < a->owners_count; i++)
        tokens += a->owners[i].tokens;
    for (size_t i = 0; i < a->owners_count; i++) {
        struct owner *o = &a->owners[i];
        o->due = o->tokens / tokens;
        o->excess = o->owned > o->due ? o->owned - o->due : 0;
        excess += o->excess;
    }
    double scale = excess > 0 ? count / tokens / excess : 0;
    for (size_t i = 0; i < a->owners_count; i++)
        a->owners[i].excess *= scale;
}

/* The cuts, as evenly as what is to be given; what does not divide goes by lot to those who give
 * most. */
static void share_cuts(struct allocation *a, uint32_t count, struct prng *random)
{
    for (size_t i = 0; i < a->owners_count; i++)
        a->owners[i].cuts = 0;
    for (uint32_t k = 0; k < count; k++) {
        struct owner *best = NULL;
        double most = -1;
        for (size_t i = 0; i < a->owners_count; i++) {
            struct owner *o = &a->owners[i];
            double lot = 1 + 0.01 * (double)prng_below(random, 16);
            double piece = o->excess / (o->cuts + 1) * lot;
            if (o->cuts < o->tokens && piece > most) {
                best = o;
                most = piece;
            }
        }
        /* Fewer ranges than tokens wanted: the rest is drawn */
        if (best == NULL)
            return;
        best->cuts++;
    }
}

/* Cuts what `o` gives out of its ranges, the largest first. */
static size_t cut_owner(struct allocation *a, const struct owner *o, const struct range *ranges,
                        struct token *out, size_t have)
{
    double left = o->excess;
    for (uint32_t k = 0; k < o->cuts; k++) {
        double piece = left / (o->cuts - k), most = ranges[k].size * 0.9;
        if (piece > most)
            piece = most;
        left -= piece;
        uint64_t keep = (uint64_t)((ranges[k].size - piece) * WHOLE);
        struct token t = {(int64_t)((uint64_t)ranges[k].end.value - keep)};
        out[have] = free_token(a, out, have, t);
        have++;
    }
    return have;
}

static struct token draw_token(struct prng *random)
{
    return (struct token){(int64_t)prng_u64(random)};
}

/* One choice; out ascending. */
static void choose(struct allocation *a, uint32_t count, struct prng *random, struct range *ranges,
                   struct token *out)
{
    size_t have = 0;
    share_cuts(a, count, random);
    memcpy(ranges, a->ranges, a->ranges_count * sizeof *ranges);
    for (size_t i = 0; i < a->ranges_count; i++)
        ranges[i].rank = ranges[i].size * (1 + 0.02 * (double)prng_below(random, 16));
    qsort(ranges, a->ranges_count, sizeof *ranges, by_owner_and_rank);
    size_t at = 0;
    for (size_t i = 0; i < a->owners_count; i++) {
        have = cut_owner(a, &a->owners[i], ranges + at, out, have);
        at += a->owners[i].tokens;
    }
    for (; have < count; have++)
        out[have] = free_token(a, out, have, draw_token(random));
    qsort(out, count, sizeof *out, by_value);
}

/* The first of its datacenter (or rack): evenly, from a drawn place. */
static void choose_first(const struct allocation *a, uint32_t count, struct prng *random,
                         struct token *out)
{
    uint64_t start = prng_u64(random), step = UINT64_MAX / count;
    for (uint32_t i = 0; i < count; i++) {
        struct token t = {(int64_t)(start + i * step)};
        out[i] = free_token(a, out, i, t);
    }
    qsort(out, count, sizeof *out, by_value);
}

/* --- Which choice is best -------------------------------------------------------------------- */

/* How far what the datacenter's nodes hold is from what they should: the largest relation of the
 * two. */
static double unevenness(const struct ring *ring, struct bytes dc, uint32_t factor)
{
    struct replication_dc rdc = {.dc = dc, .factor = (int32_t)factor};
    struct replication r = {.class = REPLICATION_NETWORK_TOPOLOGY, .dcs = &rdc, .dcs_count = 1};
    struct ring *shared = ring_ref((struct ring *)ring);
    struct placement *p = placement_new(shared, &r);
    double *held = xcalloc(ring->nodes_count, sizeof *held);
    double all = 0, tokens = 0, worst = 0;
    for (uint32_t i = 0; i < ring->tokens_count; i++) {
        const struct ring_token *before = &ring->tokens[i ? i - 1 : ring->tokens_count - 1];
        uint64_t size = (uint64_t)ring->tokens[i].token.value - (uint64_t)before->token.value;
        for (uint16_t k = 0; k < p->counts[i]; k++) {
            held[p->nodes[(size_t)i * p->width + k]] += (double)size / WHOLE;
            all += (double)size / WHOLE;
        }
    }
    for (uint32_t i = 0; i < ring->nodes_count; i++)
        tokens += ring->nodes[i].tokens_count;
    for (uint32_t i = 0; i < ring->nodes_count; i++) {
        double due = all * ring->nodes[i].tokens_count / tokens;
        double off = held[i] > due ? held[i] / due : due / (held[i] > 0 ? held[i] : 1e-9);
        worst = off > worst ? off : worst;
    }
    free(held);
    placement_unref(p);
    ring_unref(shared);
    return worst;
}

static double judge(const struct allocation *a, struct bytes dc, struct bytes rack,
                    const struct token *mine, uint32_t count, uint32_t factor)
{
    size_t n = 0;
    struct ring_node *nodes = xcalloc(a->all_count + 1, sizeof *nodes);
    for (size_t i = 0; i < a->all_count; i++)
        if (bytes_equal(a->all[i].dc, dc))
            nodes[n++] = (struct ring_node){.host_id = a->all[i].host_id,
                                            .dc = dc,
                                            .rack = a->all[i].rack,
                                            .tokens = a->all[i].tokens,
                                            .tokens_count = a->all[i].tokens_count};
    nodes[n++] = (struct ring_node){.dc = dc, .rack = rack, .tokens = mine, .tokens_count = count};
    struct ring *ring;
    double worst = INFINITY;
    if (ring_new(nodes, n, &ring, NULL) == OK) {
        worst = unevenness(ring, dc, factor);
        ring_unref(ring);
    }
    free(nodes);
    return worst;
}

static void choose_best(struct allocation *a, struct bytes dc, struct bytes rack, uint32_t count,
                        uint32_t factor, struct prng *random, struct token *out)
{
    size_t tokens = count;
    for (size_t i = 0; i < a->all_count; i++)
        tokens += bytes_equal(a->all[i].dc, dc) ? a->all[i].tokens_count : 0;
    size_t choices = LOOKED_AT_MAX / tokens;
    choices = choices < 1 ? 1 : choices > CHOICES ? CHOICES : choices;
    struct token *mine = xcalloc(count, sizeof *mine);
    struct range *ranges = xcalloc(a->ranges_count + 1, sizeof *ranges);
    double best = INFINITY;
    settle_dues(a, count);
    for (size_t i = 0; i < choices; i++) {
        choose(a, count, random, ranges, mine);
        double worst = choices == 1 ? 0 : judge(a, dc, rack, mine, count, factor);
        if (i == 0 || worst < best) {
            best = worst;
            memcpy(out, mine, count * sizeof *out);
        }
    }
    free(ranges);
    free(mine);
}

void tokens_allocate(const struct metadata_member *members, size_t members_count, struct bytes dc,
                     struct bytes rack, uint32_t count, uint32_t local_factor, struct prng *random,
                     struct token *out)
{
    ensure(count > 0 && count <= METADATA_TOKENS_MAX);
    struct allocation a = {.all = members, .all_count = members_count};
    a.members = xcalloc(members_count + 1, sizeof(struct metadata_member *));
    bool by_rack =
        local_factor > 1 && racks_count(members, members_count, dc, rack) == local_factor;
    if (local_factor)
        gather(&a, dc, rack, by_rack);
    if (a.owners_count) {
        choose_best(&a, dc, rack, count, local_factor, random, out);
    } else if (local_factor) {
        choose_first(&a, count, random, out);
    } else {
        for (uint32_t i = 0; i < count; i++)
            out[i] = free_token(&a, out, i, draw_token(random));
        qsort(out, count, sizeof *out, by_value);
    }
    free(a.ranges);
    free(a.owners);
    free(a.members);
}
