/* Which indexes a store has, which of them are ready for searches, and the phases of their builds
 * (index_priv.h). */
#include "cql/types/words.h"
#include "storage/index/find.h"
#include "storage/index/index_priv.h"

#include <stdlib.h>

/* Fewer stale entries are not worth a refresh: in all, and for the rows that it has to scan. */
enum { STALE_ENTRIES_MIN = 1000, ROWS_PER_STALE_ENTRY_MAX = 16 };

struct index_state *index_state_new(void)
{
    struct index_state *state = xcalloc(1, sizeof *state);
    arena_init(&state->scratch, INDEX_SCRATCH_BYTES);
    return state;
}

void index_build_free(struct index_build *b)
{
    buf_free(&b->pk);
    buf_free(&b->ck);
}

static void remove_status(struct store *s, uint32_t slot)
{
    struct index_status *x = s->indexes->by_slot[slot];
    if (x == NULL)
        return;
    if (x->vectors) {
        s->indexes->has_stale_record |= x->vectors->recorded_count || x->vectors->in_flush_count;
        vectors_leave_all(s, x);
        s->indexes->vector_indexes--;
    }
    index_build_free(&x->build);
    free(x->vectors);
    free(x);
    s->indexes->by_slot[slot] = NULL;
}

void store_indexes_close(struct store *s)
{
    struct index_state *state = s->indexes;
    for (uint32_t slot = 0; slot < state->cap; slot++)
        remove_status(s, slot);
    vector_state_unref(state->vector_state);
    free(state->by_slot);
    buf_free(&state->ops);
    arena_free(&state->scratch);
    free(state);
}

struct index_status *index_status_next(const struct store *s, uint32_t *slot)
{
    struct index_status *x = NULL;
    while (x == NULL && *slot < s->indexes->cap)
        x = s->indexes->by_slot[(*slot)++];
    return x;
}

const struct table *index_status_table(const struct store *s, const struct index_status *x)
{
    return schema_table_by_id(s->schema, &x->entries_id);
}

void store_allow_index_runs(struct store *s)
{
    s->indexes->may_have_runs = true;
}

bool store_indexes_may_have_runs(const struct store *s)
{
    return s->indexes->may_have_runs;
}

/* --- The schema ------------------------------------------------------------------------------- */

/* Until a scan has counted them, the stored entries are taken as true, as far as they can be. */
static double guess_entries_per_row(const struct store *s, const struct index *x)
{
    uint64_t rows = catalogue_rows(&s->tables, x->entries->base);
    double ratio = rows ? (double)catalogue_rows(&s->tables, x->entries) / (double)rows : 1;
    bool has_one = x->engine == INDEX_VIEW || x->target == INDEX_FULL ||
                   (x->target == INDEX_VALUE && x->split == SPLIT_NONE);
    return has_one && ratio > 1 ? 1 : ratio;
}

static void add_status(struct store *s, const struct index *x, uint32_t leaves)
{
    struct index_state *state = s->indexes;
    bool has_codes = index_has_codes(x->entries->base, x);
    if (index_is_of_vectors(x->entries->base, x) && !has_codes)
        return;
    if (x->slot >= state->cap) {
        state->by_slot = xrealloc(state->by_slot, (x->slot + 1) * sizeof *state->by_slot);
        while (state->cap <= x->slot)
            state->by_slot[state->cap++] = NULL;
    }
    remove_status(s, x->slot);
    struct index_status *status = state->by_slot[x->slot] = xmalloc(sizeof *status);
    state->vector_indexes += has_codes;
    *status =
        (struct index_status){.vectors = has_codes ? xcalloc(1, sizeof *status->vectors) : NULL,
                              .entries_id = x->entries->id,
                              .leaves = has_codes ? TREE_LEAVES : leaves,
                              .entries_per_row = guess_entries_per_row(s, x)};
}

void store_indexes_open(struct store *s)
{
    const struct table *t;
    if (!(s->schema->marks & SCHEMA_HAS_INDEXES))
        return;
    for (size_t i = 0; (t = schema_next_table(s->schema, NULL, &i));) {
        bool lacks_entries = !s->indexes->runs_had_entries && store_has_runs(s, t);
        for (size_t k = 0; k < t->lists_count; k++)
            add_status(s, &t->indexes[k],
                       lacks_entries ? 0 : index_stored_leaves(&s->tables, t->indexes[k].entries));
    }
    struct index_status *x;
    for (uint32_t slot = 0; (x = index_status_next(s, &slot));)
        x->wants_refresh = !x->vectors && index_refresh_is_stored(s, index_status_table(s, x));
}

void store_indexes_changed(struct store *s, const struct table *was, const struct table *is)
{
    bool is_same = was && !table_is_lost(was, is), in_memory, in_level;
    for (size_t i = 0; was && i < was->lists_count; i++) {
        const struct index *x = &was->indexes[i];
        const struct index_status *status = index_status_at(s, x->slot);
        s->to_empty |= store_slot_needs_emptying(s, x->slot);
        if (is_same && table_index_at(is, x->slot))
            continue;
        memtable_drop_table(s->active, x->slot);
        if (status && uuid_equal(&status->entries_id, &x->entries->id))
            remove_status(s, x->slot);
    }
    for (size_t i = 0; is && i < is->lists_count; i++) {
        if (is_same && table_index_at(was, is->indexes[i].slot))
            continue;
        store_holds(s, is, &in_memory, &in_level);
        add_status(s, &is->indexes[i], in_memory || in_level ? 0 : TREE_LEAVES);
    }
}

/* --- The phases of a build -------------------------------------------------------------------- */

static void begin_build(struct store *s, struct index_status *x, enum build_phase phase)
{
    /* The renewal of an abandoned refresh is still owed. */
    if (x->build.phase != BUILD_NONE && x->build.renewal > x->renewal) {
        x->renewal = x->build.renewal;
        x->wants_refresh = true;
    }
    index_build_free(&x->build);
    x->build = (struct index_build){.phase = phase,
                                    .stamp = ++s->indexes->stamp,
                                    .is_refresh = x->leaves == TREE_LEAVES,
                                    .token = tree_leaf_after(x->leaves % TREE_LEAVES)};
    x->deletions = 0;
    if (x->build.is_refresh || x->vectors) {
        x->build.renewal = x->renewal;
        x->renewal = RENEW_NOTHING;
        x->wants_refresh = false;
    }
}

static void begin_scan(struct store *s, struct index_status *x)
{
    bool in_memory, in_level;
    store_holds(s, index_status_table(s, x)->base, &in_memory, &in_level);
    begin_build(s, x, in_memory ? BUILD_FLUSH_ROWS : BUILD_SCAN);
}

static void begin_drop(struct store *s, struct index_status *x)
{
    x->leaves = x->frozen_leaves = 0;
    if (x->build.phase != BUILD_DROP)
        begin_build(s, x, BUILD_DROP);
}

void index_build_advance(struct store *s, struct index_status *x)
{
    struct index_build *b = &x->build;
    b->is_frozen = false;
    switch (b->phase) {
    case BUILD_NONE:
    case BUILD_DROP: begin_scan(s, x); break;
    case BUILD_FLUSH_ROWS: b->phase = BUILD_SCAN; break;
    case BUILD_SCAN:
        if (x->vectors) {
            vectors_incomplete(x)->is_complete = true;
            b->phase = BUILD_AWAIT;
            break;
        }
        x->leaves = TREE_LEAVES;
        x->entries_per_row = b->rows ? (double)b->entries / (double)b->rows : 1;
        index_build_free(b);
        b->phase = BUILD_FLUSH_ENTRIES;
        break;
    case BUILD_FLUSH_ENTRIES:
        /* Rows that could not be read need their old entries. */
        b->phase = b->is_refresh && !b->met_damage ? BUILD_PURGE : BUILD_NONE;
        if (b->phase == BUILD_PURGE)
            b->sweep = store_sweep_ask(s, index_status_table(s, x), NULL);
        break;
    case BUILD_PURGE:
    case BUILD_AWAIT: b->phase = BUILD_NONE; break;
    }
}

/* True if about half of the entries are stale. Each write then pays for a constant part of a
 * refresh, and a table that only grows never needs one. */
static bool has_many_stale(const struct store *s, const struct index_status *x,
                           const struct table *entries)
{
    double rows = (double)catalogue_rows(&s->tables, entries->base);
    double all = (double)catalogue_rows(&s->tables, entries);
    double live_rows = rows > (double)x->deletions ? rows - (double)x->deletions : 0;
    double stale = all - live_rows * x->entries_per_row;
    return 2 * stale >= all && stale >= STALE_ENTRIES_MIN &&
           stale * ROWS_PER_STALE_ENTRY_MAX >= rows;
}

static bool needs_build(const struct store *s, const struct index_status *x,
                        const struct table *entries)
{
    if (x->leaves < TREE_LEAVES || x->renewal != RENEW_NOTHING)
        return true;
    return !store_walk_awaits_indexes(s) && s->disk_pressures == 0 &&
           (x->wants_refresh || (!x->build.met_damage && has_many_stale(s, x, entries)));
}

static void look_at_entries(struct store *s, struct index_status *x)
{
    const struct table *entries = index_status_table(s, x);
    const struct level_table *record = catalogue_record(&s->tables, entries);
    if (record && record->blocks.damages > record->blocks.healed)
        begin_drop(s, x);
    if (x->build.phase == BUILD_NONE && needs_build(s, x, entries))
        index_build_advance(s, x);
}

static void begin_generation(struct store *s, struct index_status *x)
{
    bool in_memory, in_level;
    store_holds(s, index_status_table(s, x)->base, &in_memory, &in_level);
    x->leaves = vectors_are_built(x) ? TREE_LEAVES : 0;
    x->vectors->built_id = vectors_incomplete(x)->set->generation->id;
    x->vectors->is_fresh = true;
    begin_scan(s, x);
    if (!in_memory && !in_level)
        index_build_advance(s, x);
}

static bool has_built_generation(const struct shard_vectors *v)
{
    for (size_t i = 0; i < v->count; i++)
        if (v->parts[i].set->generation->id == v->built_id)
            return true;
    return false;
}

/* The renewal is still owed, and a step that is under way comes to nothing. */
static void abandon_generation(struct store *s, struct index_status *x)
{
    x->wants_refresh |= x->build.renewal != RENEW_NOTHING;
    x->renewal = x->build.renewal > x->renewal ? x->build.renewal : x->renewal;
    x->vectors->built_id = 0;
    index_build_free(&x->build);
    x->build = (struct index_build){.phase = BUILD_AWAIT, .stamp = ++s->indexes->stamp};
}

static void look_at_vectors(struct store *s, struct index_status *x)
{
    struct index_build *b = &x->build;
    if (vectors_follow(s, x))
        begin_generation(s, x);
    else if (b->phase != BUILD_NONE && !has_built_generation(x->vectors) && x->vectors->built_id)
        abandon_generation(s, x);
    x->leaves = vectors_are_built(x) ? TREE_LEAVES : 0;
    if (b->phase == BUILD_NONE || b->phase == BUILD_AWAIT)
        b->phase = vectors_are_settled(s, x) ? BUILD_NONE : BUILD_AWAIT;
    if (b->phase == BUILD_NONE)
        b->renewal = RENEW_NOTHING;
    s->indexes->vectors_want_flush |= vectors_want_flush(s, x);
    vectors_publish(s, x);
}

void store_indexes_look(struct store *s)
{
    struct index_status *x;
    s->indexes->phases = 0;
    s->indexes->vectors_want_flush = false;
    for (uint32_t slot = 0; (x = index_status_next(s, &slot));) {
        if (x->vectors == NULL)
            look_at_entries(s, x);
        else if (s->indexes->vector_state)
            look_at_vectors(s, x);
        if (x->build.phase != BUILD_NONE)
            s->indexes->phases |= 1u << x->build.phase;
    }
}

/* The refresh of a vector index is one of all shards, so it serves the walks of all. */
static void ask_for_refresh(struct store *s, struct index_status *x, enum store_renewal renewal)
{
    if (x->vectors && renewal == RENEW_NOTHING && x->vectors->is_fresh) {
        x->vectors->is_fresh = false;
        return;
    }
    x->wants_refresh = true;
    x->renewal = renewal > x->renewal ? renewal : x->renewal;
    if (renewal != RENEW_NOTHING && x->leaves == TREE_LEAVES && x->vectors == NULL)
        begin_scan(s, x);
}

void store_refresh_indexes(struct store *s, const struct table *t, enum store_renewal renewal)
{
    struct index_status *x;
    for (uint32_t slot = 0; (x = index_status_next(s, &slot));)
        if (t == NULL || uuid_equal(&index_status_table(s, x)->base->id, &t->id))
            ask_for_refresh(s, x, renewal);
    store_indexes_look(s);
}

void store_rebuild_index(struct store *s, uint32_t slot)
{
    struct index_status *x = index_status_at(s, slot);
    if (x == NULL)
        return;
    if (x->vectors)
        ask_for_refresh(s, x, RENEW_DICTIONARIES);
    else
        begin_drop(s, x);
    store_indexes_look(s);
}

/* --- Readiness -------------------------------------------------------------------------------- */

bool store_builds_indexes(const struct store *s)
{
    const struct index_status *x;
    for (uint32_t slot = 0; (x = index_status_next(s, &slot));)
        if (x->leaves < TREE_LEAVES)
            return true;
    return false;
}

/* The table may be of a newer schema than the store's. */
const struct index *find_index(const struct store *s, const struct table *t, uint32_t slot)
{
    const struct index *x = table_index_at(t, slot);
    const struct index_status *status = index_status_at(s, slot);
    if (x == NULL || s->schema == NULL || schema_table_by_id(s->schema, &x->entries->id) == NULL)
        return NULL;
    return status == NULL || status->leaves == TREE_LEAVES ? x : NULL;
}
