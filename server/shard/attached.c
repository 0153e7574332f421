/* See attached.h. */
#include "server/shard/attached.h"

#include "cql/data/streams.h"
#include "repair/local.h"
#include "server/shard/shard.h"

/* True if this shard is one that stores the partition of m, or the store passes over m anyway. */
static bool is_own(const struct shard *s, const struct mutation *m)
{
    const struct coord_env *e = &s->host.coord;
    struct replicas all;
    if (topology_shard(e->topology, m->token) != s->id)
        return false;
    const struct table *t =
        view_is_alone(e->view) ? NULL : schema_table_by_id(e->view->schema, &m->table_id);
    if (t)
        replicas_of(e, t->ks, m->token, &all);
    return t == NULL || replicas_have(&all, e->view->self);
}

/* While ranges move, the rows of a log may have all the replicas of their change and further ones.
 * These get them from nobody if the coordinator fails, unless the others owe them too. */
static bool has_more_replicas(const struct shard *s, struct bytes change)
{
    const struct coord_env *e = &s->host.coord;
    struct mutation m;
    struct replicas all;
    if (e->view->ring_after == NULL || mutation_decode(change, &m) != OK)
        return false;
    const struct table *t = schema_table_by_id(e->view->schema, &m.table_id);
    if (t)
        replicas_of(e, t->ks, m.token, &all);
    return t && replicas_lack_attached(&all, m.token, change);
}

/* True if this node is a replica of the partition only before or only after the change of replicas
 * that is under way, so that it may lose its copy. */
static bool is_passing(const struct shard *s, const struct mutation *m)
{
    const struct coord_env *e = &s->host.coord;
    const struct table *t =
        e->view->ring_after ? schema_table_by_id(e->view->schema, &m->table_id) : NULL;
    struct replicas all;
    if (t == NULL)
        return false;
    replicas_of(e, t->ks, m->token, &all);
    for (uint16_t i = 0; i < all.count; i++)
        if (all.nodes[i] == e->view->self)
            return (all.before ^ all.after) >> i & 1;
    return false;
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
    if (is_own(s, &rows))
        buf_lstr(&p->list, buf_bytes(&copy));
    owe(p, buf_bytes(&copy));
}

/* Adds the logged batch that delivers what is owed. */
static void put_batch(struct shard *s, struct placing *p)
{
    struct coord_env *e = &s->host.coord;
    struct buf batch = buf_in(&p->arena);
    uint8_t id[16];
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
    bool may_lose_change = s->host.coord.view->ring_after &&
                           mutation_decode(mutation, &change) == OK && is_passing(s, &change);
    bool is_all_owed = may_lose_change || has_more_replicas(s, mutation);
    for (const uint8_t *at = c.p; attached_next(&c, &bytes, &rows); at = c.p) {
        bool is_owed = is_all_owed || is_passing(s, &rows);
        bool is_stored = is_own(s, &rows), is_copied = is_misdirected(s, mutation, &rows, key);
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
