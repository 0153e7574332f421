/* When indexes need a flush, and the steps that each kind of index takes in one. */
#include "storage/index/index_priv.h"

#include <stdlib.h>

struct index_flush {
    void *of_kind[INDEX_KINDS];
};

/* --- On the shard's thread -------------------------------------------------------------------- */

/* The builds of many small indexes share the flush that follows the last scan. */
bool store_indexes_want_flush(const struct store *s)
{
    uint32_t phases = s->indexes->phases;
    return s->indexes->dead_entries >= DEAD_ENTRIES_MAX || s->indexes->wants_flush ||
           s->indexes->has_stale_record || phases >> BUILD_FLUSH_ROWS & 1 ||
           (phases >> BUILD_FLUSH_ENTRIES & 1 && store_index_work(s) < INDEX_WORK_REFRESH);
}

void store_indexes_frozen(struct store *s)
{
    struct index_status *x;
    s->indexes->entries = s->indexes->dead_entries = 0;
    s->indexes->wants_flush = s->indexes->has_stale_record = false;
    for (uint32_t slot = 0; (x = index_status_next(s, &slot));) {
        x->frozen_leaves = x->leaves;
        x->build.is_frozen =
            x->build.phase == BUILD_FLUSH_ROWS || x->build.phase == BUILD_FLUSH_ENTRIES;
    }
}

void store_indexes_flushed(struct store *s)
{
    struct index_status *x;
    for (uint32_t slot = 0; (x = index_status_next(s, &slot));) {
        if (x->calls->flushed)
            x->calls->flushed(x);
        if (x->build.is_frozen)
            index_build_advance(s, x);
    }
}

struct index_flush *index_flush_new(struct store *s, const struct memtable *m)
{
    struct index_flush *f = xmalloc(sizeof *f);
    for (size_t kind = 0; kind < INDEX_KINDS; kind++)
        f->of_kind[kind] = index_kinds[kind]->flush_new(s, m);
    return f;
}

void index_flush_free(struct index_flush *f)
{
    for (size_t kind = 0; f && kind < INDEX_KINDS; kind++)
        free(f->of_kind[kind]);
    free(f);
}

/* --- On the flush's thread -------------------------------------------------------------------- */

err_t index_flush_begin(const struct index_flush *f, struct kv_txn *txn, struct catalogue *tables)
{
    for (size_t kind = 0; kind < INDEX_KINDS; kind++)
        if (f->of_kind[kind])
            TRY(index_kinds[kind]->flush_begin(f->of_kind[kind], txn, tables));
    return OK;
}

err_t index_flush_end(const struct index_flush *f, struct kv_txn *txn, struct catalogue *tables)
{
    for (size_t kind = 0; kind < INDEX_KINDS; kind++)
        if (f->of_kind[kind] && index_kinds[kind]->flush_end)
            TRY(index_kinds[kind]->flush_end(f->of_kind[kind], txn, tables));
    return OK;
}
