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

/* A coordinator that was cut off may not have heard of the generation that has begun, and nobody
 * reads the streams that it knows any more. True if key is that of the right one then. */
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

/* Returns what the store is to apply for one that is attached to a change: that itself, or another
 * one in a. is_owed: has_more_replicas() of the change. */
static struct bytes place(struct shard *s, struct bytes change, struct bytes bytes,
                          struct mutation rows, bool is_owed, struct arena *a)
{
    struct coord_env *e = &s->host.coord;
    struct buf moved = buf_in(a), batch = buf_in(a);
    uint8_t key[STREAM_ID_BYTES], id[16];
    if (is_misdirected(s, change, &rows, key)) {
        const struct table log = {.id = rows.table_id, .incarnation = rows.incarnation};
        rows.token = mutation_begin(&moved, &log, rows.created, bytes_of(key, sizeof key));
        buf_put_bytes(&moved, rows.ops);
        bytes = buf_bytes(&moved);
    }
    if (is_own(s, &rows) && !is_owed)
        return bytes;
    coord_timeuuid(e, id);
    batch_put(&batch, local_batches_table(e->view->schema), id, &bytes, 1, e->now.wall, a);
    return buf_bytes(&batch);
}

struct bytes shard_place_attached(struct shard *s, struct bytes mutation)
{
    struct bytes had = attached_list(mutation), bytes;
    struct mutation rows;
    struct arena a;
    arena_init(&a, 0);
    struct buf list = buf_in(&a);
    const uint8_t *taken = had.p; /* what is before this is in the list */
    struct cur c = cur_of(had);
    bool is_owed = has_more_replicas(s, mutation);
    for (const uint8_t *at = c.p; attached_next(&c, &bytes, &rows); at = c.p) {
        struct bytes placed = place(s, mutation, bytes, rows, is_owed, &a);
        if (placed.p == bytes.p)
            continue;
        buf_put(&list, taken, (size_t)(at - taken));
        buf_lstr(&list, placed);
        taken = c.p;
    }
    if (list.n == 0)
        return mutation;
    buf_put(&list, taken, (size_t)(had.p + had.n - taken));
    buf_free(&s->placed);
    attached_put(&s->placed, mutation, buf_bytes(&list));
    arena_free(&a);
    return buf_bytes(&s->placed);
}
