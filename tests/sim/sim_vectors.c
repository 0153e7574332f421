/* See sim_vectors.h. */
#include "tests/sim/sim_vectors.h"

#include "storage/index/indexes.h"
#include "storage/vectors/search.h"
#include "tests/vector_entries.h"
#include "tests/wrap.h"

#include <stdio.h>

#define DIRECTORY "vectors"
enum { SETTLED_WITHIN_US = 60 * 1000 * 1000, LOOK_US = 100 * 1000, RESUMED_MAX = 256 };

/* --- The policy ------------------------------------------------------------------------------- */

/* A node builds an approximate generation, with two copies and a tuning, from a third of so many
 * vectors on. */
enum { FEW_EXACT_VECTORS = 300, FEWEST_EXACT_VECTORS = 60 };

static bool is_approximate;

bool sim_vectors_are_approximate(const struct sim *s)
{
    return s->seed % 4 == 2;
}

void sim_vectors_boot(struct sim_node *n)
{
    const struct sim *s = n->sim;
    struct prng r;
    if (!sim_has(s, MIX(VECTORS)))
        return;
    prng_init(&r, s->seed * SIM_NODES_FEW + n->index);
    struct vector_policy p = vector_policy_default(0);
    p.pack_entries = (uint64_t)1 << sim_between(&r, 0, 7);
    p.train_entries = (uint64_t)sim_between(&r, 8, 150);
    p.samples = (uint32_t)sim_between(&r, 4, 16);
    p.refresh_pause_us = sim_between(&r, 0, 3000000);
    if (s->seed % 4 == 0)
        p.exact_vectors = FEW_EXACT_VECTORS;
    is_approximate = sim_vectors_are_approximate(s);
    if (is_approximate)
        p.exact_vectors = FEWEST_EXACT_VECTORS;
    n->machines.vectors = (struct vector_options){.policy = p, .directory = DIRECTORY};
    if (sim_has(s, MIX(COLD_PAGES)))
        disk_sim_set_cold(n->disk);
}

/* Only exact searches show a row that the index has lost. So most runs ignore the tuning. */
WRAPS(search_effort);
struct search_effort __wrap_search_effort(float recall, float reach, uint32_t lists)
{
    if (is_approximate && reach > 0)
        coverage_reach(SITUATION_VECTORS_APPROXIMATE);
    return __real_search_effort(recall, is_approximate ? reach : 0, lists);
}

/* --- Files ------------------------------------------------------------------------------------ */

struct choice {
    struct prng *random; /* NULL: the files are only counted */
    size_t count;
    char path[80];
};

static void offer_file(void *ctx, const char *name)
{
    struct choice *c = ctx;
    c->count += strstr(name, ".tuning") == NULL || c->random;
    if (c->random && prng_below(c->random, c->count) == 0)
        snprintf(c->path, sizeof c->path, DIRECTORY "/%s", name);
}

void sim_vectors_damage(struct sim_node *n)
{
    struct sim *s = n->sim;
    struct disk *d = disk_sim_disk(n->disk);
    struct choice c = {.random = &s->faults};
    if (!sim_has(s, MIX(VECTORS)) || !sim_chance(&s->faults, sim_has(s, MIX(DAMAGE)) ? 50 : 15) ||
        d->ops->list(d, DIRECTORY, offer_file, &c) != OK || c.count == 0)
        return;
    struct bytes held = disk_sim_content(n->disk, c.path);
    sim_trace(s, "node %u: %s is damaged or lost", n->index, c.path);
    if (held.n && sim_chance(&s->faults, 50))
        ((uint8_t *)held.p)[prng_below(&s->faults, held.n)] ^= 1;
    else
        ensure(d->ops->unlink(d, c.path) == OK);
}

/* --- Situations ------------------------------------------------------------------------------- */

/* The generations with which the latest starts have gone on. */
static uint64_t resumed[RESUMED_MAX];
static size_t resumed_count;
/* What the latest search has begun with. */
static struct {
    bool has_segments, is_trained, has_copies, has_successor, is_resumed;
} asked;
static uint64_t answers;

WRAPS(store_resume_vectors);
void __wrap_store_resume_vectors(struct store *s, struct vector_state *state)
{
    for (size_t i = 0; i < state->count; i++)
        resumed[resumed_count++ % RESUMED_MAX] = state->indexes[i].current->generation->id;
    __real_store_resume_vectors(s, state);
}

/* Only the searches of clients call this function and the next one. */
WRAPS(store_vector_sets);
struct vector_sets __wrap_store_vector_sets(struct store *s, const struct table *entries)
{
    struct vector_sets sets = __real_store_vector_sets(s, entries);
    const struct generation *g = sets.current ? sets.current->generation : NULL;
    if (g == NULL)
        return sets;
    asked.has_segments = sets.current->segments_count > 0;
    asked.is_trained = codebook_uncoded_list(&g->book) > 1;
    asked.has_copies = g->book.copies > 1;
    asked.has_successor = sets.successor != NULL;
    asked.is_resumed = false;
    for (size_t i = 0; i < RESUMED_MAX; i++)
        asked.is_resumed |= resumed[i] == g->id;
    return sets;
}

WRAPS(candidate_put);
void __wrap_candidate_put(struct buf *out, struct candidate c)
{
    answers++;
    if (asked.has_segments)
        coverage_reach(SITUATION_VECTORS_IN_SEGMENTS);
    if (asked.is_trained)
        coverage_reach(SITUATION_VECTORS_TRAINED);
    if (asked.has_copies)
        coverage_reach(SITUATION_VECTORS_IN_TWO_LISTS);
    if (asked.has_successor)
        coverage_reach(SITUATION_VECTORS_REFRESHING);
    if (asked.is_resumed)
        coverage_reach(SITUATION_VECTORS_RESUMED);
    __real_candidate_put(out, c);
}

uint64_t sim_vectors_answers(void)
{
    return answers;
}

/* --- Checks ----------------------------------------------------------------------------------- */

struct indexes {
    size_t next_table;
    const struct table *table;
    const struct index *index;
    struct vector_sets sets;
};

/* Moves to the node's next vector index. A table of the simulator has at most one. */
static bool next_index(struct sim_node *n, struct indexes *it)
{
    const struct shard *first = &n->machines.shards[0];
    while ((it->table = schema_next_table(first->host.schema, NULL, &it->next_table)))
        for (size_t i = 0; i < it->table->indexes_count; i++) {
            it->index = &it->table->indexes[i];
            if (!index_has_codes(it->table, it->index))
                continue;
            it->sets = __real_store_vector_sets(first->store, it->index->entries);
            return true;
        }
    return false;
}

static bool is_searchable(const struct vector_set *set)
{
    return set && !set->generation->is_broken &&
           generation_totals(set->generation).all & SHARD_IS_SEARCHABLE;
}

void check_vector_entries(struct sim_node *n)
{
    /* A read would find damage sooner than the node does. */
    if (n->node.vector_upkeep == NULL || n->is_damaged)
        return;
    for (struct indexes it = {0}; next_index(n, &it);) {
        struct buf rows = {0};
        struct arena a;
        if (!is_searchable(it.sets.current))
            continue;
        arena_init(&a, 0);
        for (uint16_t k = 0; k < n->node.topology.shards; k++)
            if (vector_rows_read(n->machines.shards[k].store, it.table,
                                 wall_s(sim_node_now(n).wall), &a, &rows) != OK)
                sim_fail(n->sim, "node %u: a vector index is searchable, and its table is not",
                         n->index);
        size_t missing = vector_entries_missing(it.sets.current, it.index, buf_bytes(&rows), &a);
        if (missing)
            sim_fail(n->sim, "node %u: the vector index of %.*s lacks %zu entries", n->index,
                     BYTES_FMT(it.table->name), missing);
        buf_free(&rows);
        arena_free(&a);
    }
}

static bool lacks_rows(const struct sim_node *n, const struct table *t)
{
    for (uint16_t k = 0; k < n->node.topology.shards; k++)
        if (store_lacks(n->machines.shards[k].store, t) ||
            store_has_holes(n->machines.shards[k].store, t))
            return true;
    return false;
}

/* Returns NULL if nothing is. */
static const char *what_is_unsettled(struct sim_node *n)
{
    struct disk *d = disk_sim_disk(n->disk);
    struct choice files = {0};
    size_t used = 0;
    for (struct indexes it = {0}; next_index(n, &it);) {
        if (it.sets.current == NULL ||
            (!is_searchable(it.sets.current) && !lacks_rows(n, it.table)))
            return "a vector index is not searchable";
        if (it.sets.successor)
            return "the refresh of a vector index does not end";
        used += 1 + it.sets.current->segments_count;
    }
    for (uint16_t k = 0; k < n->node.topology.shards; k++)
        if (store_index_work(n->machines.shards[k].store) != INDEX_WORK_NONE)
            return "the build of an index does not end";
    ensure(d->ops->list(d, DIRECTORY, offer_file, &files) == OK);
    return files.count == used ? NULL : "it has other files than those of its vector indexes";
}

void check_vectors_settle(struct sim *s)
{
    int64_t deadline_us = s->now_us + SETTLED_WITHIN_US;
    for (struct sim_node *n = s->nodes; n < s->nodes + s->options.nodes_count; n++) {
        for (const char *what; n->up && n->node.vector_upkeep && (what = what_is_unsettled(n));) {
            if (s->now_us > deadline_us)
                sim_fail(s, "node %u has healed, and %s", n->index, what);
            for (int64_t until_us = s->now_us + LOOK_US; s->now_us < until_us;)
                sim_step(s);
        }
        if (n->up)
            check_vector_entries(n);
    }
}
