/* The invariant of view directories, checked in the stores between two events: while any node
 * reads a directory, all nodes write it, and it has a live pointer for every row that is live on
 * any replica. This includes the rows of failed writes, which no client can rely on. */
#include "cql/data/terms.h"
#include "server/parts/directory_steps.h"
#include "tests/sim/sim.h"

struct check {
    struct sim *sim;
    const struct view *view;
    struct view_walk of;
    const struct table *directory;
    struct arena arena;
    /* A pointer's view entry and suffix → struct copies */
    struct map pointers;
};

/* One pointer on all nodes. */
struct copies {
    int64_t written, removed, expiry_s;
    uint32_t holders[SIM_DCS_MAX];
};

typedef void row_visitor(struct check *c, const struct sim_node *n, struct bytes pk,
                         const struct op *row);

/* Returns false if some shard cannot be read. */
static bool visit_rows(struct check *c, const struct table *of, int64_t now_s, row_visitor *visit)
{
    for (uint32_t i = 0; i < c->sim->options.nodes_count; i++) {
        const struct sim_node *n = &c->sim->nodes[i];
        for (uint16_t k = 0; k < n->node.topology.shards; k++) {
            const struct shard *shard = &n->machines.shards[k];
            const struct table *t = schema_table_by_id(shard->host.schema, &of->id);
            if (t == NULL)
                sim_fail(c->sim, "%.*s is read, but node %u does not write it", BYTES_FMT(of->name),
                         i);
            struct read_command command = read_command_of_table(t, now_s);
            struct read_budget budget = {
                .rows_max = 1000000, .bytes_max = 64 << 20, .scanned_max = 10000000};
            struct buf out = buf_in(&c->arena);
            command.with_tombstones = t->kind == TABLE_KIND_DIRECTORY;
            if (store_read(shard->store, &command, &(struct read_position){0}, &budget, &c->arena,
                           &out, &(bool){false}, &(uint64_t){0}) != OK)
                return false;
            for (struct result_ops it = result_ops(buf_bytes(&out)); result_next_row(&it);)
                visit(c, n, it.pk, &it.op);
        }
    }
    return true;
}

static bool is_replica(const struct check *c, const struct sim_node *n, struct bytes pk)
{
    struct replicas all;
    replicas_in(c->view, c->of.base->ks, token_of_key(pk), &all);
    for (uint16_t i = 0; i < all.count; i++)
        if (uuid_equal(&c->view->members[all.nodes[i]].host_id, &n->node.host_id))
            return true;
    return false;
}

static void note_pointer(struct check *c, const struct sim_node *n, struct bytes pk,
                         const struct op *op)
{
    struct buf key = buf_in(&c->arena);
    struct row row;
    if (!is_replica(c, n, pk) || row_decode(op->body, &row) != OK)
        return;
    view_entry_begin(&key, pk);
    buf_put_bytes(&key, op->ck);
    struct copies *p = map_get(&c->pointers, buf_bytes(&key));
    if (p == NULL) {
        p = arena_new(&c->arena, struct copies);
        p->written = p->removed = TIMESTAMP_NONE;
        map_put(&c->pointers, buf_bytes(&key), p);
    }
    if (row.marker.timestamp > p->written) {
        p->written = row.marker.timestamp;
        p->expiry_s = row.marker.local_deletion_s;
    }
    if (row.deletion.timestamp > p->removed)
        p->removed = row.deletion.timestamp;
    p->holders[c->sim->options.node_dc[n->index]] += row.marker.timestamp != TIMESTAMP_NONE;
}

static int64_t true_s(const struct sim *s)
{
    return sim_true_wall_us(s) / 1000000;
}

/* A pointer may lack a quorum only if some replica could not be reached. */
static bool has_enough_copies(const struct sim *s, const struct copies *p)
{
    bool is_enough =
        sim_has(s, mix_of_kind(KIND_FAULT) | mix_of_kind(KIND_MISHAP) | mix_of_kind(KIND_SCENE) |
                       mix_of_kind(KIND_MEMBERS) | MIX(SLOPPY));
    for (uint32_t d = 0; d < s->options.dcs_count; d++)
        is_enough |= 2 * p->holders[d] > s->options.factor[d];
    return is_enough;
}

static void check_row(struct check *c, const struct sim_node *n, struct bytes pk,
                      const struct op *op)
{
    struct view_entry e;
    struct map_slot *slot;
    ensure(view_entry_of_row(c->of.base, c->of.view, pk, op->ck, op->body, &c->arena, &e) == OK);
    if (bytes_is_null(e.whole) || !is_replica(c, n, pk))
        return;
    for (size_t i = 0; (slot = map_next(&c->pointers, &i));) {
        const struct copies *p = slot->value;
        if (bytes_starts_with(slot->key, e.whole) && p->written > p->removed &&
            p->expiry_s > true_s(c->sim) && has_enough_copies(c->sim, p))
            return;
    }
    sim_fail(c->sim,
             "node %u has the row k = %u, c = %u, whose pointer under %u is missing from %.*s",
             n->index, load_be32(pk.p), op->ck.p[op->ck.n - 1], load_be32(e.pk.p),
             BYTES_FMT(c->directory->name));
}

/* The stores must all be open, and the replicas known. With a node or a file, the only copy of a
 * pointer may be lost that was written while its other replicas were unreachable. */
static bool can_check(const struct sim *s)
{
    for (uint32_t i = 0; i < s->options.nodes_count; i++) {
        const struct sim_node *n = &s->nodes[i];
        if (!n->up || n->ghost || n->is_damaged)
            return false;
        const struct view *v = n->machines.shards[0].host.coord.view;
        if (view_self(v) == NULL || v->members_count != s->options.nodes_count || v->changes.step)
            return false;
    }
    return s->lost_us == 0 && !sim_is_changing(s);
}

void check_directories(struct sim *s)
{
    uint64_t checked_epoch = 0;
    if (!can_check(s))
        return;
    struct sim_node *writer = sim_level_writer();
    sim_level_turn(NULL);
    for (uint32_t i = 0; i < s->options.nodes_count; i++) {
        struct check c = {.sim = s, .view = s->nodes[i].machines.shards[0].host.coord.view};
        while (c.view->epoch != checked_epoch && schema_next_view_entries(c.view->schema, &c.of)) {
            const struct view_directory *d =
                directories_find(&c.of.view->directories, DIRECTORY_READ);
            if (d == NULL || !bytes_equal_str(c.of.base->name, "lookups"))
                continue;
            c.directory = directory_table(c.view->schema, d);
            c.pointers = (struct map){0};
            arena_init(&c.arena, 0);
            if (visit_rows(&c, c.directory, true_s(s), note_pointer))
                visit_rows(&c, c.of.base, true_s(s), check_row);
            map_free(&c.pointers);
            arena_free(&c.arena);
        }
        checked_epoch = c.view->epoch;
    }
    sim_level_turn(writer);
}

bool sim_directories_are_ready(const struct sim *s)
{
    for (uint32_t i = 0; sim_has(s, MIX(DIRECTORIES)) && i < s->options.nodes_count; i++) {
        const struct sim_node *n = &s->nodes[i];
        if (!n->up || n->ghost)
            return false;
        for (uint16_t k = 0; k < n->node.topology.shards; k++) {
            const struct view *v = n->machines.shards[k].host.coord.view;
            for (struct view_walk w = {0}; schema_next_view_entries(v->schema, &w);)
                if (directory_is_missing(v, w.base, w.view) ||
                    w.view->directories.count != directory_is_wanted(v, w.base, w.view))
                    return false;
        }
    }
    return true;
}
