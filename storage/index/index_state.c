/* What a store knows of its indexes: which are ready for searches, and which need a flush or a
 * walk. */
#include "storage/index/entries.h"
#include "storage/index/find.h"

#include <stdlib.h>

struct index_state {
    /* Of the entries in memory (entries.h), and its value when the active memtable was begun. */
    uint64_t entries_clock, entries_before_active;
    /* Indexes of which a memtable lacks entries, as they were made after it had rows. */
    struct late_index {
        uint32_t slot;
        bool in_active; /* false: only in the frozen one */
    } * late;
    size_t late_count;
    /* True if the level has rows that an index does not know yet. */
    bool unbuilt;
    /* Entries that searches found to be untrue since the last freeze. */
    uint32_t dead_entries;
    /* Slots of indexes whose entries are to be dropped and made anew. */
    uint32_t *rebuilds;
    size_t rebuilds_count;
};

struct index_state *index_state_new(void)
{
    return xcalloc(1, sizeof(struct index_state));
}

void index_state_free(struct index_state *x)
{
    free(x->late);
    free(x->rebuilds);
    free(x);
}

/* So many stale entries are noted until a flush, which is asked for then. */
enum { DEAD_MAX = 100000 };

bool store_has_dead_entries(const struct store *s)
{
    return s->indexes->dead_entries >= DEAD_MAX;
}

err_t store_bury_entry(struct store *s, const struct index *x, struct bytes term, struct bytes pk,
                       struct bytes ck)
{
    s->indexes->dead_entries++;
    return entries_bury(s->active, x, term, pk, ck, &s->indexes->entries_clock);
}

uint64_t store_active_entries(const struct store *s)
{
    return s->indexes->entries_clock - s->indexes->entries_before_active;
}

bool store_indexes_want_flush(const struct store *s)
{
    return s->indexes->late_count || store_has_dead_entries(s);
}

bool store_indexes_want_walk(const struct store *s)
{
    return s->indexes->unbuilt || s->indexes->rebuilds_count;
}

static void is_late(struct store *s, const struct table *t, const struct index *x)
{
    bool in_active = store_memtable_holds(s->active, t);
    if (!in_active && !store_memtable_holds(s->frozen, t))
        return;
    s->indexes->late =
        xrealloc(s->indexes->late, (s->indexes->late_count + 1) * sizeof *s->indexes->late);
    s->indexes->late[s->indexes->late_count++] = (struct late_index){x->slot, in_active};
}

void store_index_mutation(struct store *s, const struct table *t, const struct mutation *m)
{
    if (s->vectors.count)
        store_vectors_write(s, t, m);
    if (entries_of_mutation(s->active, t, m, &s->indexes->entries_clock) == OK)
        return;
    for (size_t i = 0; i < t->lists_count; i++)
        is_late(s, t, &t->indexes[i]);
}

static const struct index *index_of_slot(const struct table *t, uint32_t slot)
{
    for (size_t i = 0; t && i < t->lists_count; i++)
        if (t->indexes[i].slot == slot)
            return &t->indexes[i];
    return NULL;
}

void store_indexes_changed(struct store *s, const struct table *was, const struct table *is)
{
    for (size_t i = 0; was && i < was->lists_count; i++) {
        uint32_t slot = was->indexes[i].slot;
        if (table_is_lost(was, is) || index_of_slot(is, slot) == NULL) {
            memtable_drop_table(s->active, slot);
            vectors_forget(&s->vectors, slot);
        }
        s->to_empty |= store_slot_needs_emptying(s, slot);
    }
    for (size_t i = 0; is && i < is->lists_count; i++)
        if (index_of_slot(was, is->indexes[i].slot) == NULL)
            is_late(s, is, &is->indexes[i]);
}

void store_indexes_frozen(struct store *s)
{
    s->indexes->dead_entries = 0;
    s->indexes->entries_before_active = s->indexes->entries_clock;
    for (size_t i = 0; i < s->indexes->late_count; i++)
        s->indexes->late[i].in_active = false;
}

void store_indexes_flushed(struct store *s)
{
    size_t kept = 0;
    for (size_t i = 0; i < s->indexes->late_count; i++)
        if (s->indexes->late[i].in_active)
            s->indexes->late[kept++] = s->indexes->late[i];
    s->indexes->late_count = kept;
}

void store_indexes_look(struct store *s)
{
    s->indexes->unbuilt = s->schema && s->schema->marks & SCHEMA_HAS_INDEXES &&
                          entries_find_unbuilt(&s->tables, s->schema) != NULL;
}

bool store_builds_indexes(const struct store *s)
{
    for (size_t i = 0; i < s->tables.runs.count; i++) {
        const struct table *t = store_table_of_runs(s, &s->tables.runs.items[i]);
        if (t && t->lists_count && store_has_runs(s, t))
            return true;
    }
    return store_indexes_want_walk(s);
}

static bool is_rebuilt(const struct store *s, uint32_t slot)
{
    for (size_t i = 0; i < s->indexes->rebuilds_count; i++)
        if (s->indexes->rebuilds[i] == slot)
            return true;
    return false;
}

void store_rebuild_index(struct store *s, uint32_t slot)
{
    if (is_rebuilt(s, slot))
        return;
    s->indexes->rebuilds = xrealloc(s->indexes->rebuilds, (s->indexes->rebuilds_count + 1) *
                                                              sizeof *s->indexes->rebuilds);
    s->indexes->rebuilds[s->indexes->rebuilds_count++] = slot;
}

uint32_t store_next_index_rebuild(const struct store *s)
{
    return s->indexes->rebuilds_count ? s->indexes->rebuilds[0] : 0;
}

void store_end_index_rebuild(struct store *s)
{
    memmove(s->indexes->rebuilds, s->indexes->rebuilds + 1,
            --s->indexes->rebuilds_count * sizeof *s->indexes->rebuilds);
}

/* True if every row has its entries. A snapshot of the schema may be newer than the store's. */
static bool is_ready(const struct store *s, const struct index *x)
{
    for (size_t i = 0; i < s->indexes->late_count; i++)
        if (s->indexes->late[i].slot == x->slot)
            return false;
    return !is_rebuilt(s, x->slot) && s->schema && schema_table_by_id(s->schema, &x->entries->id) &&
           entries_are_built(&s->tables, x);
}

const struct index *find_index(const struct store *s, const struct table *t, uint32_t slot)
{
    const struct index *x = index_of_slot(t, slot);
    return x && is_ready(s, x) && !store_has_runs(s, t) ? x : NULL;
}
