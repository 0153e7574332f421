/* After quiet, the replicas of a key hold the same, tombstones included, and nobody else holds any
 * of it. Read from each shard's store directly: no coordinator stands between. */
#include "cql/data/bucket.h"
#include "cql/data/digest.h"
#include "cql/data/result_diff.h"
#include "cql/schema/cdc.h"
#include "cql/schema/purged.h"
#include "cql/schema/rounds.h"
#include "storage/horizon.h"
#include "tests/sim/tables.h"

#include <stdio.h>
#include <stdlib.h>

enum { PARTITIONS_MAX = 16384 };

struct held { /* by one node */
    struct bytes pk, ops;
    struct bytes whole; /* with its key, as result_digest() takes it */
    struct token token;
    uint32_t node;
    uint8_t digest[DIGEST_BYTES]; /* of the atoms: the bytes may differ */
};
struct collected {
    struct arena arena;
    struct held all[PARTITIONS_MAX];
    size_t count;
};

static void collect(struct sim_node *n, uint16_t shard, const struct table *t, struct collected *c)
{
    static const uint8_t above[] = {0xff};
    struct slice whole = {.lower = bytes_str(""), .upper = bytes_of(above, 1)};
    struct read_command cmd = {.table = t,
                               .now_s = wall_s(sim_node_now(n).wall),
                               .is_range = true,
                               .start_inclusive = true,
                               .start = {INT64_MIN},
                               .end = {INT64_MAX},
                               .slices = &whole,
                               .slices_count = 1,
                               .want_static = true,
                               .with_tombstones = true};
    struct read_position pos = {0};
    struct read_budget budget = {
        .rows_max = 1000000, .bytes_max = 64 << 20, .scanned_max = 10000000};
    struct buf out = buf_in(&c->arena);
    bool more;
    uint64_t seq;
    if (store_read(n->machines.shards[shard].store, &cmd, &pos, &budget, &c->arena, &out, &more,
                   &seq) != OK ||
        more)
        sim_fail(n->sim, "node %u, shard %u: reading all of %.*s fails", n->index, shard,
                 BYTES_FMT(t->name));
    struct result_iter it = result_iter(buf_bytes(&out));
    struct bytes pk;
    struct cur ops;
    for (const uint8_t *whole_at = it.cur.p; result_next(&it, &pk, &ops); whole_at = it.cur.p) {
        const uint8_t *start = ops.p;
        if (result_skip(&it, &ops) != OK || c->count == PARTITIONS_MAX)
            sim_fail(n->sim, "node %u, shard %u: what was read does not decode", n->index, shard);
        c->all[c->count++] =
            (struct held){.pk = pk,
                          .ops = bytes_of(start, (size_t)(it.cur.p - start)),
                          .whole = bytes_of(whole_at, (size_t)(it.cur.p - whole_at)),
                          .token = token_of_key(pk),
                          .node = n->index};
    }
}

static int by_key(const void *a, const void *b)
{
    const struct held *x = a, *y = b;
    int c = bytes_compare(x->pk, y->pk);
    return c ? c : (x->node > y->node) - (x->node < y->node);
}

static void hex(struct bytes b, char *out, size_t n)
{
    size_t i = 0;
    for (; i < b.n && 2 * i + 3 < n; i++) {
        out[2 * i] = "0123456789abcdef"[b.p[i] >> 4];
        out[2 * i + 1] = "0123456789abcdef"[b.p[i] & 15];
    }
    out[2 * i] = 0;
}

static uint32_t node_of(const struct sim *s, const struct view *v, uint16_t member)
{
    uint32_t i = 0;
    while (memcmp(&s->nodes[i].node.host_id, &v->members[member].host_id, sizeof(struct uuid)) != 0)
        i++;
    return i;
}

/* The highest horizon of any replica: what is behind it may be gone from one and not from
 * another. */
static int64_t horizon_of(const struct sim *s, const struct table *t, struct token token)
{
    int64_t highest = INT64_MIN;
    for (uint32_t i = 0; i < s->options.nodes_count; i++) {
        const struct sim_node *n = &s->nodes[i];
        uint32_t k = token_shard(token, n->node.topology.shards, n->node.topology.ignore_msb);
        int64_t h =
            horizon_at(n->machines.shards[k].horizons, t, token, wall_s(sim_node_now(n).wall));
        highest = h > highest ? h : highest;
    }
    return highest;
}

/* A node that was away for too long, and was started all the same, brings back deleted rows. Repair
 * does not compare tombstones that may be purged. A replica that still has such a tombstone
 * therefore drops the row, and gets it only from a repair after its purge. Between repairs, what
 * was written before that absence may differ. Returns the newest such timestamp, or 0. */
static int64_t resurrected_until_us(const struct sim *s)
{
    int64_t since_us = 0;
    for (uint32_t i = 0; i < s->options.nodes_count && s->phase == SIM_HEAL; i++)
        since_us = s->nodes[i].long_absence_us > since_us ? s->nodes[i].long_absence_us : since_us;
    int64_t ago_us = s->now_us - since_us;
    return since_us ? sim_true_wall_us(s) - ago_us + s->options.skew_us_max : 0;
}

/* Returns the partition, in `merged`, without what was written until then. That is covered by a
 * deletion, which is too old to count for a digest. */
static struct bytes newer_than(const struct table *t, const struct held *x, int64_t until_us,
                               struct buf *merged)
{
    struct buf cover = {0};
    result_begin_partition(&cover, x->pk);
    op_put_partition_deletion(&cover, (struct deletion){.timestamp = until_us});
    op_put_end(&cover);
    struct bytes both[] = {x->whole, buf_bytes(&cover)};
    merged->n = 0;
    ensure(result_merge(both, 2, &(struct read_command){.table = t, .is_range = true}, merged) ==
           OK);
    buf_free(&cover);
    return buf_bytes(merged);
}

/* Those of which nothing is left but what may be purged are as good as absent. */
static size_t digest_all(struct sim *s, const struct table *t, struct held *all, size_t count)
{
    uint8_t none[DIGEST_BYTES];
    int64_t horizon_s = horizon_of(s, t, all->token);
    struct bucket_rule buckets = table_buckets(t);
    int64_t until_us = horizon_s > 0 ? resurrected_until_us(s) : 0;
    if (table_forced_purge(t, all->token.value).horizon_s > horizon_s) {
        horizon_s = table_forced_purge(t, all->token.value).horizon_s;
        buckets = (struct bucket_rule){0};
    }
    struct buf newer = {0};
    size_t kept = 0;
    if (sim_true_digest(bytes_of("", 0), horizon_s, buckets, none) != OK)
        sim_fail(s, "no digest");
    for (size_t i = 0; i < count; i++) {
        struct bytes whole = until_us ? newer_than(t, &all[i], until_us, &newer) : all[i].whole;
        if (sim_true_digest(whole, horizon_s, buckets, all[i].digest) != OK)
            sim_fail(s, "node %u: no digest", all[i].node);
        if (memcmp(all[i].digest, none, sizeof none) != 0)
            all[kept++] = all[i];
    }
    buf_free(&newer);
    return kept;
}

/* Leaves out those that are no replicas, which only nodes may hold whose ranges have moved. */
static size_t of_replicas(struct sim *s, const struct table *t, const struct view *v,
                          const uint16_t *nodes, uint16_t replicas, struct held *all, size_t count)
{
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        uint16_t k = 0;
        while (k < replicas && node_of(s, v, nodes[k]) != all[i].node)
            k++;
        if (k == replicas && !sim_has(s, mix_of_kind(KIND_MEMBERS)))
            sim_fail(s, "node %u holds a key of %.*s of which it is no replica", all[i].node,
                     BYTES_FMT(t->name));
        if (k < replicas)
            all[kept++] = all[i];
    }
    return kept;
}

/* Skips the rows and tombstones at the start of both partitions that are the same. */
static void skip_equal_ops(struct bytes *a, struct bytes *b)
{
    struct op op;
    for (struct cur c = cur_of(*a); op_next(&c, &op) == OK && op.kind != OP_END; c = cur_of(*a)) {
        size_t n = a->n - cur_left(&c);
        if (n > b->n || memcmp(a->p, b->p, n) != 0)
            return;
        *a = bytes_skip(*a, n);
        *b = bytes_skip(*b, n);
    }
}

static void check_key(struct sim *s, const struct table *t, const struct view *v,
                      const struct view_keyspace *ks, struct held *all, size_t count)
{
    uint16_t replicas;
    const uint16_t *nodes = placement_replicas(ks->placement, all->token, &replicas);
    count = digest_all(s, t, all, count);
    count = of_replicas(s, t, v, nodes, replicas, all, count);
    if (count == 0)
        return;
    char key[64], first[400], other[400];
    hex(all->pk, key, sizeof key);
    hex(all[0].ops, first, sizeof first);
    for (size_t i = 0; i < count; i++) {
        if (memcmp(all[i].digest, all[0].digest, DIGEST_BYTES) == 0)
            continue;
        struct bytes a = all[0].ops, b = all[i].ops;
        skip_equal_ops(&a, &b);
        hex(a, first, sizeof first);
        hex(b, other, sizeof other);
        sim_fail(s, "replicas differ after quiet: key %s of %.*s\n    node %u: %s\n    node %u: %s",
                 key, BYTES_FMT(t->name), all[0].node, first, all[i].node, other);
    }
    if (count != replicas)
        sim_fail(s, "only %zu of %u replicas hold key %s of %.*s after quiet\n    node %u: %s",
                 count, replicas, key, BYTES_FMT(t->name), all[0].node, first);
}

static void check_table(struct sim *s, const struct view *v, const struct table *t)
{
    static struct collected collected, *c = &collected;
    c->count = 0;
    arena_init(&c->arena, 0);
    const struct view_keyspace *ks = view_keyspace(v, t->keyspace);
    for (uint32_t i = 0; i < s->options.nodes_count; i++)
        for (uint16_t k = 0; k < s->nodes[i].node.topology.shards; k++)
            collect(&s->nodes[i], k, t, c);
    qsort(c->all, c->count, sizeof *c->all, by_key);
    for (size_t i = 0, end; i < c->count; i = end) {
        for (end = i + 1; end < c->count && bytes_equal(c->all[end].pk, c->all[i].pk); end++) {
        }
        check_key(s, t, v, ks, c->all + i, end - i);
    }
    arena_free(&c->arena);
}

/* In the mode `full` a read at ALL asks a majority. A write that fails as its table gets a mode or
 * a log is left no hints: it was planned for a table that is no more. Hints of a table that is
 * truncated go, and take along their rows of its log. No client can scan a directory. */
static bool must_be_equal(const struct sim *s, const struct table *t, enum sim_mending by)
{
    char name[64];
    struct bytes base = cdc_base_name(t);
    snprintf(name, sizeof name, "%.*s", BYTES_FMT(base));
    const struct sim_table *own = sim_table_named(s, name);
    if (by == BY_READS)
        return t->options.transactional_mode != TRANSACTIONAL_FULL &&
               t->kind != TABLE_KIND_DIRECTORY;
    return by == BY_REPAIR || (own ? !(own->altered & (MIX(TRANSACTIONAL) | TABLE_LOG))
                                   : t->kind != TABLE_KIND_CHANGE_LOG);
}

void check_convergence_of(struct sim *s, const char *table)
{
    const struct view *v = s->nodes[0].machines.shards[0].host.coord.view;
    const struct table *t = schema_table(v->schema, bytes_str("ks"), bytes_str(table));
    if (s->options.nodes_count > 1 && must_be_equal(s, t, BY_READS))
        check_table(s, v, t);
}

/* Votes are left out: a replica need not have one that the others have outvoted. */
void check_convergence(struct sim *s, enum sim_mending by)
{
    const struct view *v = s->nodes[0].machines.shards[0].host.coord.view;
    const struct keyspace *ks = schema_keyspace(v->schema, bytes_str("ks"));
    const struct table *t;
    for (size_t i = 0; s->options.nodes_count > 1 && (t = schema_next_table(v->schema, ks, &i));)
        if (!table_is_rounds(t) && must_be_equal(s, t, by))
            check_table(s, v, t);
}
