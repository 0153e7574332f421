/* The steps in which kinds of index differ. The common code keeps the slots, scans the table for a
 * build, and calls these. They run on the shard's thread unless they say otherwise. A call that is
 * marked with ? may be NULL. */
#ifndef STORAGE_INDEX_INDEX_CALLS_H
#define STORAGE_INDEX_INDEX_CALLS_H

#include "cql/schema/index.h"
#include "cql/types/words.h"
#include "storage/index/indexes.h"

struct index_scan;
struct index_status;

struct index_calls {
    /* No build keeps earlier entries, so each also does what a refresh was wanted for. */
    bool builds_afresh;

    /* Completes a new status. is_stored: the index is of the store's first schema. */
    void (*open)(struct store *s, struct index_status *status, const struct index *x,
                 bool is_stored);
    /* ? Frees what open() has made; and what the kind has in the store, after its last index. */
    void (*close)(struct store *s, struct index_status *x);
    void (*close_store)(struct store *s);
    /* Adds the entries of a mutation. seq is 0 unless it is logged. Entries in the memtable are
     * subtracted from bytes_left, which the table's indexes share. */
    void (*write)(struct store *s, struct index_status *status, const struct index *x,
                  const struct mutation *m, uint64_t seq, size_t *bytes_left);

    /* Begins a build if one is due: see store_indexes_look(). */
    void (*look)(struct store *s, struct index_status *x);
    /* See store_refresh_indexes() and store_rebuild_index(). */
    void (*refresh)(struct store *s, struct index_status *x, enum store_renewal renewal);
    void (*rebuild)(struct store *s, struct index_status *x);

    /* ? Returns INDEX_WORK_NONE unless the build waits for something of this kind's own. */
    enum index_work (*awaits)(const struct store *s, const struct index_status *x,
                              bool flush_has_failed);
    /* ? Take and release scan->target, around each step of a build. */
    void (*scan_begin)(const struct index_status *x, struct index_scan *scan);
    void (*scan_end)(struct index_scan *scan);
    /* On the job's thread: appends the entries of a row to x->ops. Returns how many of them will go
     * into the memtable. */
    size_t (*scan_row)(struct index_scan *x, struct token token, struct bytes pk,
                       const struct op *row, struct arena *scratch);
    /* ? The same for a row that cannot be read. */
    void (*scan_damaged)(struct index_scan *x, struct bytes pk, struct bytes ck);
    /* Takes the entries of a step. Returns false if the step has come to nothing. */
    bool (*scan_take)(struct store *s, struct index_status *x, const struct index_scan *scan);
    /* Moves a build to its next phase, from any but BUILD_FLUSH_ROWS. */
    void (*advance)(struct store *s, struct index_status *x);

    /* Returns what a flush has to record about all indexes of the kind, to be released with free();
     * or NULL. m is NULL if the flush has no memtable. */
    void *(*flush_new)(struct store *s, const struct memtable *m);
    /* On the job's thread: see index_flush_begin() and, ?, index_flush_end(). */
    err_t (*flush_begin)(const void *flush, struct kv_txn *txn, struct catalogue *tables);
    err_t (*flush_end)(const void *flush, struct kv_txn *txn, struct catalogue *tables);
    /* ? The flush of a memtable has ended. */
    void (*flushed)(struct index_status *x);
};

extern const struct index_calls term_calls, vector_calls;
static const struct index_calls *const index_kinds[] = {&vector_calls, &term_calls};
enum { INDEX_KINDS = sizeof index_kinds / sizeof *index_kinds };

/* Returns NULL for an index that has no entries. */
static inline const struct index_calls *index_calls_of(const struct index *x)
{
    if (index_has_codes(x->entries->base, x))
        return &vector_calls;
    return index_is_of_vectors(x->entries->base, x) ? NULL : &term_calls;
}

#endif
