/* Which indexes a store has, which of them are ready for searches, and the phases of their builds
 * (index_priv.h). */
#include "storage/index/find.h"
#include "storage/index/index_priv.h"

#include <stdlib.h>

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
    if (x->calls->close)
        x->calls->close(s, x);
    index_build_free(&x->build);
    free(x);
    s->indexes->by_slot[slot] = NULL;
}

void store_indexes_close(struct store *s)
{
    struct index_state *state = s->indexes;
    for (uint32_t slot = 0; slot < state->cap; slot++)
        remove_status(s, slot);
    for (size_t kind = 0; kind < INDEX_KINDS; kind++)
        if (index_kinds[kind]->close_store)
            index_kinds[kind]->close_store(s);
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

/* --- The schema ------------------------------------------------------------------------------- */

static void add_status(struct store *s, const struct index *x, uint32_t leaves, bool is_stored)
{
    struct index_state *state = s->indexes;
    const struct index_calls *calls = index_calls_of(x);
    if (calls == NULL)
        return;
    if (x->slot >= state->cap) {
        state->by_slot = xrealloc(state->by_slot, (x->slot + 1) * sizeof *state->by_slot);
        while (state->cap <= x->slot)
            state->by_slot[state->cap++] = NULL;
    }
    remove_status(s, x->slot);
    struct index_status *status = state->by_slot[x->slot] = xmalloc(sizeof *status);
    *status = (struct index_status){.calls = calls, .entries_id = x->entries->id, .leaves = leaves};
    calls->open(s, status, x, is_stored);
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
                       lacks_entries ? 0 : index_stored_leaves(&s->tables, t->indexes[k].entries),
                       true);
    }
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
        add_status(s, &is->indexes[i], in_memory || in_level ? 0 : TREE_LEAVES, false);
    }
}

/* --- The phases of a build -------------------------------------------------------------------- */

void index_build_begin(struct store *s, struct index_status *x, enum build_phase phase)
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
    if (x->build.is_refresh || x->calls->builds_afresh) {
        x->build.renewal = x->renewal;
        x->renewal = RENEW_NOTHING;
        x->wants_refresh = false;
    }
}

void index_build_begin_scan(struct store *s, struct index_status *x)
{
    bool in_memory, in_level;
    store_holds(s, index_status_table(s, x)->base, &in_memory, &in_level);
    index_build_begin(s, x, in_memory ? BUILD_FLUSH_ROWS : BUILD_SCAN);
}

void index_build_advance(struct store *s, struct index_status *x)
{
    x->build.is_frozen = false;
    if (x->build.phase == BUILD_FLUSH_ROWS)
        x->build.phase = BUILD_SCAN;
    else
        x->calls->advance(s, x);
}

void store_indexes_look(struct store *s)
{
    struct index_status *x;
    s->indexes->phases = 0;
    s->indexes->wants_flush = false;
    for (uint32_t slot = 0; (x = index_status_next(s, &slot));) {
        x->calls->look(s, x);
        if (x->build.phase != BUILD_NONE)
            s->indexes->phases |= 1u << x->build.phase;
    }
}

void index_want_refresh(struct index_status *x, enum store_renewal renewal)
{
    x->wants_refresh = true;
    x->renewal = renewal > x->renewal ? renewal : x->renewal;
}

void store_refresh_indexes(struct store *s, const struct table *t, enum store_renewal renewal)
{
    struct index_status *x;
    for (uint32_t slot = 0; (x = index_status_next(s, &slot));)
        if (t == NULL || uuid_equal(&index_status_table(s, x)->base->id, &t->id))
            x->calls->refresh(s, x, renewal);
    store_indexes_look(s);
}

void store_rebuild_index(struct store *s, uint32_t slot)
{
    struct index_status *x = index_status_at(s, slot);
    if (x == NULL)
        return;
    x->calls->rebuild(s, x);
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
