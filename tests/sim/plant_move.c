/* Planted bugs of ranges that change their replicas: see plant.c. */
#include "repair/local.h"
#include "server/cluster/metadata/change.h"
#include "server/repairer/rebuild.h"
#include "server/repairer/streaming/move_plan.h"
#include "storage/horizon.h"
#include "storage/jobs/emptying.h"
#include "tests/sim/sim.h"
#include "tests/wrap.h"

/* --- Who has lost a file counts as if it had everything --------------------------------------- */

WRAPS(move_plan_counts);
bool __wrap_move_plan_counts(const struct view *v, const struct keyspace *ks,
                             const struct repair_group *g, uint64_t lacking, uint64_t full)
{
    return plant_is(PLANT_LACKING_PRESENT) || __real_move_plan_counts(v, ks, g, lacking, full);
}

/* --- Who gives up ranges drops them before others have all of it ------------------------------ */

static struct token_set leaving_tokens(const struct view *v, const struct placement *p)
{
    struct token_set out = {0};
    struct token after, to;
    for (uint32_t i = 0; i <= p->ring->tokens_count; i++) {
        uint16_t count;
        if (!ring_piece(p->ring, i, &after, &to))
            continue;
        const uint16_t *nodes = placement_replicas(p, to, &count);
        struct placement_sets sets = placement_sets(p, to);
        for (uint16_t r = 0; r < count; r++)
            if (nodes[r] == v->self && ((sets.before & ~sets.after) >> r & 1))
                token_set_add(&out, after, to);
    }
    return out;
}

static void flush(struct shard *s)
{
    struct flush_job *j = store_flush_begin(s->store, s->host.now);
    err_t err = OK;
    for (bool done = j == NULL; !done && err == OK;)
        err = flush_job_step(j, 1000000, &done, NULL);
    if (j)
        store_flush_end(s->store, j, err);
}

static void drop_early(struct shard *s)
{
    const struct view *v = s->host.coord.view;
    const struct view_keyspace *k = view_keyspace(v, bytes_str("ks"));
    if (v->changes.step != CHANGE_BOTH || k == NULL || k->placement == NULL ||
        k->placement->sets == NULL || s->file.writer)
        return;
    struct token_map tokens = {0};
    token_map_set(&tokens, k->name, leaving_tokens(v, k->placement));
    bool done = false, in_memory = false;
    if (store_has_tokens(s->store, &tokens, &in_memory) && in_memory)
        flush(s);
    struct emptying *e = emptying_new(s->store);
    if (tokens.count && emptying_begin(e, &tokens)) {
        while (!done && emptying_step(e, 1000000, &done, NULL) == OK)
            ;
        done = emptying_end(e) == OK;
    }
    emptying_free(e);
    token_map_free(&tokens);
}

WRAPS(rebuild_tell);
void __wrap_rebuild_tell(struct shard *s, uint8_t *told)
{
    if (plant_is(PLANT_DROPPED_EARLY))
        drop_early(s);
    if (!plant_is(PLANT_LACKING_PRESENT))
        __real_rebuild_tell(s, told);
}

/* --- Deletions are forgotten while ranges are copied ------------------------------------------ */

WRAPS(horizons_stand);
void __wrap_horizons_stand(struct horizons *h, int64_t since_s)
{
    __real_horizons_stand(h, plant_is(PLANT_HORIZON_MOVES) ? INT64_MAX : since_s);
}

/* --- What was written before a TRUNCATE is applied after it ----------------------------------- */

/* What some store has heard of. */
static struct emptied {
    struct uuid id;
    uint64_t incarnation;
} emptied[256];

static struct emptied *emptied_of(const struct uuid *id)
{
    return &emptied[id->b[0] ^ id->b[1] ^ id->b[2] ^ id->b[3]];
}

WRAPS(store_set_schema);
void __wrap_store_set_schema(struct store *s, struct schema *schema)
{
    const struct table *t;
    __real_store_set_schema(s, schema);
    for (size_t i = 0; plant_is(PLANT_INCARNATION_UNCHECKED) && schema &&
                       (t = schema_next_table(schema, NULL, &i));)
        if (!t->ks->is_system)
            *emptied_of(&t->id) = (struct emptied){t->id, t->incarnation};
}

/* The mutation as if it were of the table's present incarnation; b holds it when it is another. */
static struct bytes renewed(struct bytes mutation, struct buf *b)
{
    struct mutation m;
    if (!plant_is(PLANT_INCARNATION_UNCHECKED) || mutation_decode(mutation, &m) != OK)
        return mutation;
    const struct emptied *t = emptied_of(&m.table_id);
    if (memcmp(&t->id, &m.table_id, sizeof t->id) != 0 || t->incarnation <= m.incarnation)
        return mutation;
    struct cur c = cur_of(mutation);
    cur_u8(&c);
    cur_lstr(&c);
    cur_lstr(&c);
    cur_take(&c, sizeof m.table_id.b);
    buf_put_bytes(b, bytes_of(mutation.p, mutation.n - cur_left(&c)));
    cur_varint(&c);
    buf_varint(b, t->incarnation);
    buf_put_bytes(b, bytes_of(c.p, cur_left(&c)));
    return buf_bytes(b);
}

WRAPS(store_write_as);
err_t __wrap_store_write_as(struct store *s, struct bytes mutation, struct write_options how,
                            uint64_t *seq, struct row_loss *loss)
{
    struct buf b = {0};
    err_t err = __real_store_write_as(s, renewed(mutation, &b), how, seq, loss);
    if (err == OK && loss && sim_level_writer())
        sim_thread_works(sim_level_writer()->sim->options.write_entries);
    buf_free(&b);
    return err;
}
