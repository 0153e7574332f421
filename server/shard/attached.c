/* See attached.h. */
#include "server/shard/attached.h"

#include "cql/data/streams.h"
#include "repair/local.h"
#include "server/shard/shard.h"

/* How this shard stands to the partition of a mutation. */
struct standing {
    /* It stores the partition, or the store passes over the mutation anyway. */
    bool is_own;
    /* This node is a replica only before or only after the change of replicas that is under way,
     * so it may lose its copy. */
    bool is_passing;
    struct replicas all; /* none if this node is alone, or the table is unknown */
};

static void find_standing(const struct shard *s, const struct mutation *m, struct standing *x)
{
    const struct coord_env *e = &s->host.coord;
    const struct table *t =
        view_is_alone(e->view) ? NULL : schema_table_by_id(e->view->schema, &m->table_id);
    bool is_replica = t == NULL;
    x->is_passing = false;
    x->all.count = 0;
    if (t)
        replicas_with_spares(e, t->ks, m->token, &x->all);
    for (uint16_t i = 0; i < x->all.count; i++) {
        if (x->all.nodes[i] != e->view->self)
            continue;
        is_replica = true;
        x->is_passing = e->view->ring_after && ((x->all.before ^ x->all.after) >> i & 1);
    }
    x->is_own = is_replica && topology_shard(e->topology, m->token) == s->id;
}

/* A coordinator that was cut off may not have heard of the generation that has begun, and nobody
 * reads the streams that it knows any more. Returns true in that case, and sets key to the right
 * stream. The rows also stay in the old stream, where replicas that were cut off store them. */
static bool is_misdirected(const struct shard *s, struct bytes change, const struct mutation *rows,
                           uint8_t *key)
{
    const struct streams *streams = s->host.coord.view->streams;
    struct cur ops = cur_of(rows->ops);
    struct mutation m;
    struct op op;
    struct row row;
    if (streams == NULL || streams->count == 1 || op_next(&ops, &op) != OK || op.kind != OP_ROW ||
        row_decode(op.body, &row) != OK || mutation_decode(change, &m) != OK)
        return false;
    const struct stream_generation *g = streams_at(streams, row.base_timestamp);
    if (g)
        stream_key_for(g, m.token, key);
    return g && !bytes_equal(rows->pk, bytes_of(key, STREAM_ID_BYTES));
}

/* What a replica stores in place of the attached rows. Both are in the arena. */
struct placing {
    struct arena arena;
    struct buf list; /* as attached_list() returns it */
    struct buf owed; /* struct bytes: the mutations that it keeps for their other replicas */
};

static void owe(struct placing *p, struct bytes mutation)
{
    buf_put(&p->owed, &mutation, sizeof mutation);
}

/* Adds a copy of the rows for the stream with that key. Other replicas of the change may not know
 * that stream either, so the copy is also owed. */
static void put_redirected(struct shard *s, struct mutation rows, const uint8_t *key,
                           struct placing *p)
{
    const struct table log = {.id = rows.table_id, .incarnation = rows.incarnation};
    struct buf copy = buf_in(&p->arena);
    rows.token = mutation_begin(&copy, &log, rows.created, bytes_of(key, STREAM_ID_BYTES));
    buf_put_bytes(&copy, rows.ops);
    struct standing x;
    find_standing(s, &rows, &x);
    if (x.is_own)
        buf_lstr(&p->list, buf_bytes(&copy));
    owe(p, buf_bytes(&copy));
}

/* Adds the logged batch that delivers what is owed. */
static void put_batch(struct shard *s, struct placing *p)
{
    struct coord_env *e = &s->host.coord;
    struct buf batch = buf_in(&p->arena);
    uint8_t id[LOCAL_ID_BYTES];
    coord_timeuuid(e, id);
    batch_put(&batch, local_batches_table(e->view->schema), id, (const void *)p->owed.p,
              p->owed.n / sizeof(struct bytes), e->now.wall, &p->arena);
    buf_lstr(&p->list, buf_bytes(&batch));
}

struct bytes shard_place_attached(struct shard *s, struct bytes mutation)
{
    struct bytes had = attached_list(mutation), bytes;
    struct mutation change, rows;
    struct placing p;
    uint8_t key[STREAM_ID_BYTES];
    arena_init(&p.arena, 0);
    p.list = p.owed = buf_in(&p.arena);
    const uint8_t *taken = had.p; /* what is before this is in the list */
    struct cur c = cur_of(had);
    struct standing x;
    bool may_lose_change = false, is_all_owed = false;
    if (s->host.coord.view->ring_after && mutation_decode(mutation, &change) == OK) {
        find_standing(s, &change, &x);
        may_lose_change = x.is_passing;
        /* While ranges move, the rows may have all the replicas of their change and further ones.
         * These get them from nobody if the coordinator fails, unless the others owe them too. */
        is_all_owed = may_lose_change ||
                      (x.all.count && replicas_lack_attached(&x.all, change.token, mutation));
    }
    for (const uint8_t *at = c.p; attached_next(&c, &bytes, &rows); at = c.p) {
        const struct table *t = schema_table_by_id(s->host.schema, &rows.table_id);
        if (t && t->kind != TABLE_KIND_CHANGE_LOG) /* a receipt has the token of its write */
            continue;
        find_standing(s, &rows, &x);
        bool is_owed = is_all_owed || x.is_passing;
        bool is_stored = x.is_own, is_copied = is_misdirected(s, mutation, &rows, key);
        if (is_stored && !is_owed && !is_copied)
            continue;
        buf_put(&p.list, taken, (size_t)((is_stored ? c.p : at) - taken));
        taken = c.p;
        if (!is_stored || is_owed)
            owe(&p, bytes);
        if (is_copied)
            put_redirected(s, rows, key, &p);
    }
    if (p.owed.n == 0)
        return mutation;
    buf_put(&p.list, taken, (size_t)(had.p + had.n - taken));
    if (may_lose_change) {
        struct buf alone = buf_in(&p.arena);
        attached_put(&alone, mutation, bytes_str(""));
        owe(&p, buf_bytes(&alone));
    }
    put_batch(s, &p);
    buf_free(&s->placed);
    attached_put(&s->placed, mutation, buf_bytes(&p.list));
    arena_free(&p.arena);
    return buf_bytes(&s->placed);
}
