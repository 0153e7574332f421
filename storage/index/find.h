/* What the files of the search in a store's indexes share: find.c and find_terms.c. */
#ifndef STORAGE_INDEX_FIND_H
#define STORAGE_INDEX_FIND_H

#include "cql/data/terms.h"
#include "storage/store_priv.h"

/* Returns the table's index of that slot; NULL if there is none, or rows may lack their entries. */
const struct index *find_index(const struct store *s, const struct table *t, uint32_t slot);

/* A search for find's ranges of terms. from, to: what may stand behind the term of an entry. */
struct terms_search {
    struct store *store;
    const struct table *table;
    const struct index *index;
    const struct find *find;
    int64_t now_s;
    struct bytes from, to;
    bool leaves_cold;
};
/* Gives the first `wanted` entries in the order of rows, without their terms and each once, as an
 * answer of one partition. *more: there are others behind them. ERR_UNINDEXED if so many match that
 * a scan costs less. */
err_t find_terms(const struct terms_search *x, size_t wanted, struct buf *out, bool *more) MUST_USE;

/* --- find_true.c --- */

/* Notes as dead which entries of a term, of rows in one partition, are not true any more. answer:
 * what a read gave for them. */
err_t find_bury(struct store *s, const struct table *t, const struct index *x, struct bytes term,
                const struct bytes *cks, size_t count, struct bytes pk, struct bytes answer,
                bool leaves_cold, struct arena *a) MUST_USE;
/* Does the same for one entry of a search for many terms, whose row it reads. */
void find_bury_entry(const struct terms_search *x, struct bytes term, struct bytes rest,
                     struct arena *a);

#endif
