/* Keeps the generations in step with the schema and with the shards, and publishes them. See
 * upkeep.h. */
#include "storage/vectors/upkeep_priv.h"

#include "cql/base/hash.h"
#include "cql/base/heap.h"
#include "cql/base/order.h"

enum { MEMORY_BYTES_MIN = 32 << 20 };
/* The recall is measured once more whenever the index has grown by this part. */
enum { GROWTH_PER_SAMPLE = 40 };
/* The pause before the next search is measured, in multiples of the time that the last one took.
 * It has a limit, because the node may have been suspended meanwhile. */
enum { MEASURE_PAUSE_TIMES = 50, MEASURE_PAUSE_US_MAX = 600 * 1000 * 1000 };
/* The recall of a kind of search is reported once it has been tried on this part of the samples. */
enum { REPORTED_PARTS = 8 };
enum { NEW_VECTORS_PARTS = 4 };
/* This part of the rows is held out. A drawn one may be gone, so a sample has so many tries. */
enum { HELD_OUT_PARTS = 16, DRAWS_PER_SAMPLE = 8 };

struct vector_policy vector_policy_default(size_t memory_bytes)
{
    return (struct vector_policy){.pack_entries = 8192,
                                  .train_entries = 4096,
                                  .exact_vectors = 100000,
                                  .samples = 200,
                                  .refresh_pause_us = 60 * 1000 * 1000,
                                  .memory_bytes = memory_bytes < MEMORY_BYTES_MIN ? MEMORY_BYTES_MIN
                                                                                  : memory_bytes};
}

uint64_t upkeep_vectors(struct generation_totals t)
{
    return min_u64(t.entries, t.rows);
}

/* --- Generations ------------------------------------------------------------------------------ */

struct kept_generation *kept_generation_new(struct vector_set *set)
{
    struct kept_generation *k = xcalloc(1, sizeof *k);
    k->set = set;
    return k;
}

void kept_generation_free(struct kept_generation *k)
{
    if (k == NULL)
        return;
    vector_set_unref(k->set);
    free(k);
}

void upkeep_tune(struct kept_generation *k, enum search_kind kind)
{
    k->tuned.of[kind] = tuning_result(&k->tuning, kind, kept_generation(k)->recall);
}

struct tuned upkeep_tuned(const struct vector_upkeep *u, const struct kept_generation *k,
                          enum search_kind kind)
{
    return tuning_choose(&k->tuning, &k->tuned, kind, u->policy.samples / 2);
}

bool upkeep_needs_samples(const struct vector_upkeep *u, const struct kept_generation *k)
{
    return kept_generation(k)->book.copies > 1 && k->set->segments_count &&
           k->tuning.kinds[SEARCH_OF_ROW].added < u->policy.samples &&
           k->draws < DRAWS_PER_SAMPLE * u->policy.samples;
}

bool upkeep_is_held_out(const struct generation *g, struct bytes pk, struct bytes ck)
{
    return hash_bytes(ck, hash_bytes(pk, g->id)) % HELD_OUT_PARTS == 0;
}

bool upkeep_has_new_vectors(const struct generation *g)
{
    return generation_totals(g).entries >= g->trained + g->trained / NEW_VECTORS_PARTS;
}

struct kept_index *upkeep_find_index(struct vector_upkeep *u, const struct generation *g)
{
    for (struct kept_index *x = u->indexes; x < u->indexes + u->count; x++)
        if (generation_is_of(g, x->index->entries))
            return x;
    return NULL;
}

static bool is_kept_in(const struct kept_generation *k, const struct generation *g)
{
    return k && kept_generation(k) == g;
}

struct kept_generation *upkeep_find(struct vector_upkeep *u, const struct generation *g)
{
    const struct kept_index *x = upkeep_find_index(u, g);
    if (x == NULL)
        return NULL;
    return is_kept_in(x->current, g)     ? x->current
           : is_kept_in(x->successor, g) ? x->successor
                                         : NULL;
}

void upkeep_trash(struct vector_upkeep *u, const struct generation *g, struct cache_name name,
                  struct segment *segment)
{
    u->trash = xrealloc(u->trash, (u->trash_count + 1) * sizeof *u->trash);
    u->trash[u->trash_count++] = (struct trash){name, segment, g->index_id, g->order};
}

void upkeep_retire(struct vector_upkeep *u, struct kept_generation **k)
{
    if (*k == NULL)
        return;
    const struct vector_set *set = (*k)->set;
    struct generation *g = set->generation;
    g->is_retired = true;
    upkeep_trash(u, g, codebook_name(g), NULL);
    upkeep_trash(u, g, tuning_name(g), NULL);
    for (size_t i = 0; i < set->segments_count; i++)
        upkeep_trash(u, g, set->segments[i]->file.name, segment_ref(set->segments[i]));
    kept_generation_free(*k);
    *k = NULL;
}

/* --- The schema ------------------------------------------------------------------------------- */

static void add_index(struct vector_upkeep *u, const struct index *index, struct kept_index *old,
                      size_t old_count)
{
    struct kept_index x = {0};
    for (struct kept_index *o = old; o < old + old_count; o++) {
        const struct table *entries = o->index->entries;
        if (!uuid_equal(&entries->id, &index->entries->id) ||
            entries->incarnation != index->entries->incarnation)
            continue;
        x = *o;
        o->current = o->successor = NULL;
    }
    x.index = index;
    u->indexes = xrealloc(u->indexes, (u->count + 1) * sizeof *u->indexes);
    u->indexes[u->count++] = x;
}

void upkeep_take_schema(struct vector_upkeep *u, struct schema *schema)
{
    struct kept_index *old = u->indexes;
    size_t old_count = u->count;
    const struct table *t;
    u->indexes = xcalloc(1, sizeof *u->indexes);
    u->count = 0;
    for (size_t i = 0;
         schema->marks & SCHEMA_HAS_INDEXES && (t = schema_next_table(schema, NULL, &i));)
        for (const struct index *x = t->indexes; x < t->indexes + t->indexes_count; x++)
            if (index_has_codes(t, x))
                add_index(u, x, old, old_count);
    for (size_t i = 0; i < old_count; i++) {
        upkeep_retire(u, &old[i].current);
        upkeep_retire(u, &old[i].successor);
    }
    free(old);
    schema_unref(u->schema);
    u->schema = schema_ref(schema);
}

/* --- Publishing ------------------------------------------------------------------------------- */

static err_t failure(const struct vector_upkeep *u)
{
    for (const struct lane *l = u->lanes; l < u->lanes + VECTOR_LANES; l++)
        if (l->failure != OK)
            return l->failure;
    return OK;
}

void upkeep_publish(struct vector_upkeep *u)
{
    struct vector_state *s = xmalloc(sizeof *s + u->count * sizeof *s->indexes);
    uint64_t share = u->policy.memory_bytes / u->shards;
    *s =
        (struct vector_state){.refs = 1,
                              .tail_bytes_max = share < MEMORY_BYTES_MIN ? MEMORY_BYTES_MIN : share,
                              .failure = failure(u)};
    for (const struct kept_index *x = u->indexes; x < u->indexes + u->count; x++)
        if (x->current)
            s->indexes[s->count++] =
                (struct vector_sets){vector_set_ref(x->current->set),
                                     x->successor ? vector_set_ref(x->successor->set) : NULL};
    if (u->state)
        u->state->next = vector_state_ref(s);
    vector_state_unref(u->state);
    u->state = s;
}

/* --- Looking ---------------------------------------------------------------------------------- */

static bool is_broken(const struct kept_generation *k)
{
    return k && kept_generation(k)->is_broken;
}

static bool can_take_over(const struct vector_upkeep *u, const struct kept_generation *k)
{
    return k && generation_totals(kept_generation(k)).all & SHARD_IS_DURABLE &&
           !upkeep_needs_samples(u, k) &&
           (k->tuned.of[SEARCH_OF_ROW].reach == 0 || k->saved.of[SEARCH_OF_ROW].reach > 0);
}

/* Returns true if the generations have changed. */
static bool replace_generations(struct vector_upkeep *u, struct kept_index *x)
{
    bool has_broken = is_broken(x->current) || is_broken(x->successor);
    if (has_broken)
        buf_printf(&u->news,
                   "%sThe vector index %.*s.%.*s is damaged, or could not be written. It is built "
                   "again.",
                   u->news.n ? " " : "", BYTES_FMT(x->index->entries->keyspace),
                   BYTES_FMT(x->index->name));
    if (is_broken(x->successor))
        upkeep_retire(u, &x->successor);
    if (!is_broken(x->current) && !can_take_over(u, x->successor))
        return has_broken;
    upkeep_retire(u, &x->current);
    x->current = x->successor;
    x->successor = NULL;
    return true;
}

static bool has_earlier_files(const struct vector_upkeep *u, const struct generation *g)
{
    for (const struct trash *t = u->trash; t < u->trash + u->trash_count; t++)
        if (t->order < g->order && uuid_equal(&t->index_id, &g->index_id))
            return true;
    return false;
}

/* By the clock, because a measurement may have waited for the disk. A kind with few samples does
 * not wait. */
static uint32_t wanted_kinds(const struct vector_upkeep *u, struct kept_generation *k)
{
    uint32_t kinds = 0;
    if (k->is_measuring)
        return 0;
    if (k->measure_began.us) {
        int64_t pause_us = MEASURE_PAUSE_TIMES * (u->now.us - k->measure_began.us + 1000);
        k->measure_due.us =
            max_i64(k->measure_due.us, u->now.us + min_i64(pause_us, MEASURE_PAUSE_US_MAX));
    }
    k->measure_began.us = 0;
    for (enum search_kind kind = 0; kind < SEARCH_KINDS; kind++)
        if (u->now.us >= k->measure_due.us || (kept_generation(k)->book.copies > 1 &&
                                               k->tuning.kinds[kind].added < u->policy.samples / 2))
            kinds |= 1u << kind;
    return kinds;
}

static float recall_of(struct tuned t)
{
    return t.neighbors ? (float)t.found / (float)t.neighbors : 1;
}

/* Of the clients' searches, or until enough of these are measured, that for stored vectors. */
static enum search_kind worst_kind(const struct vector_upkeep *u, const struct kept_generation *k)
{
    enum search_kind worst = SEARCH_OF_ROW;
    for (enum search_kind kind = 0; kind < SEARCH_KINDS; kind++)
        if (k->tuning.kinds[kind].tried > u->policy.samples / REPORTED_PARTS &&
            (worst == SEARCH_OF_ROW ||
             recall_of(k->tuned.of[kind]) < recall_of(k->tuned.of[worst])))
            worst = kind;
    return worst;
}

static void tell_generation(const struct vector_upkeep *u, const struct kept_index *x)
{
    struct kept_generation *k = x->current;
    struct generation *g = kept_generation(k);
    struct generation_totals t = generation_totals(g);
    bool is_small = upkeep_vectors(t) < u->policy.exact_vectors;
    for (enum search_kind kind = 0; kind < SEARCH_KINDS; kind++) {
        struct tuned tuned = is_small ? (struct tuned){0} : upkeep_tuned(u, k, kind);
        g->reaches[kind] = tuned.reach;
        g->lists_scanned[kind] = tuned.lists;
    }
    enum search_kind worst = worst_kind(u, k);
    g->worst_kind = worst;
    g->measured_recall = recall_of(k->tuned.of[worst]);
    g->measured_neighbors = k->tuned.of[worst].neighbors;
    g->offer_period = g->book.copies > 1 && !x->successor ? 1 + t.entries / GROWTH_PER_SAMPLE : 0;
    g->wanted_kinds = wanted_kinds(u, k);
    g->is_alone = g->is_alone || !has_earlier_files(u, g);
}

bool vector_upkeep_look(struct vector_upkeep *u, struct schema *schema, struct mono_us now)
{
    bool has_changed = schema != u->schema, is_building = false;
    u->now = now;
    cache_directory_tell_time(&u->directory, now);
    if (has_changed)
        upkeep_take_schema(u, schema);
    for (struct kept_index *x = u->indexes; x < u->indexes + u->count; x++) {
        has_changed |= replace_generations(u, x);
        if (x->current == NULL)
            continue;
        tell_generation(u, x);
        is_building |= x->successor ||
                       !(generation_totals(kept_generation(x->current)).all & SHARD_IS_COMPLETE);
    }
    if (has_changed || failure(u) != u->state->failure)
        upkeep_publish(u);
    return is_building && failure(u) == OK;
}

static size_t bytes_in_memory(const struct kept_generation *k)
{
    if (k == NULL)
        return 0;
    const struct generation *g = kept_generation(k);
    uint64_t tails = generation_totals(g).bytes;
    for (uint32_t i = 0; i < g->shards_count; i++)
        tails -= min_u64(tails, k->set->tails[i].bytes);
    return codebook_bytes(&g->book) + tails;
}

size_t vector_upkeep_bytes(const struct vector_upkeep *u)
{
    size_t bytes = 0;
    for (const struct kept_index *x = u->indexes; x < u->indexes + u->count; x++)
        bytes += bytes_in_memory(x->current) + bytes_in_memory(x->successor);
    return bytes;
}

struct buf vector_upkeep_take_news(struct vector_upkeep *u)
{
    struct buf news = u->news;
    u->news = (struct buf){0};
    return news;
}

void vector_upkeep_free(struct vector_upkeep *u)
{
    if (u == NULL)
        return;
    for (struct kept_index *x = u->indexes; x < u->indexes + u->count; x++) {
        kept_generation_free(x->current);
        kept_generation_free(x->successor);
    }
    for (size_t i = 0; i < u->trash_count; i++)
        segment_unref(u->trash[i].segment);
    vector_state_unref(u->state);
    schema_unref(u->schema);
    cache_directory_free(&u->directory);
    buf_free(&u->news);
    free(u->indexes);
    free(u->trash);
    free(u);
}
