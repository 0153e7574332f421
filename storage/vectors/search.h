/* Finds the candidates (cql/data/nearest.h) for a query in one generation of a vector index. It
 * reads only codes, and no rows. A search takes as many steps as it needs, on any one thread at a
 * time.
 *
 * An approximate search scans the lists in the order of their centroids' distances, and decides
 * itself where to stop. Its best rows so far were in lists at some mean distance. A further list
 * takes more *reach* the further it is beyond that, the nearer these rows are, and the more lists
 * came before. The search stops at the first list that takes more than it has. So it goes further
 * when the rows that count are few, or are all far from the query. */
#ifndef STORAGE_VECTORS_SEARCH_H
#define STORAGE_VECTORS_SEARCH_H

#include "cql/data/nearest.h"
#include "storage/vectors/generation.h"

/* An approximate search looks for at least so many rows, and its recall is measured on so many. */
enum { NEIGHBORS = 10 };

struct search_effort {
    /* 0: it scans all lists. So it does with INFINITY, but in their order. */
    float reach;
    /* How many standard deviations a bound is above its estimate. */
    float sigmas;
    /* About how many lists it will scan, or 0. This affects only the cost. */
    uint32_t lists;
    /* True if it goes on far beyond its reach, to find what that misses. */
    bool overshoots;
};
/* Returns the effort with which an index reaches its recall. reach, lists: as above. */
struct search_effort search_effort(float recall, float reach, uint32_t lists);
enum search_kind search_kind_of(const struct nearest *question);

struct vector_search;
/* Takes a reference to the set. The question must outlive the search. Returns NULL if its vector
 * does not fit the index, or cannot be computed with. */
struct vector_search *vector_search_begin(struct vector_set *set, const struct nearest *question,
                                          struct search_effort effort);
/* Works for about so long. Returns ERR_WOULD_BLOCK if it may not wait and needs a page that is not
 * in memory; it has then asked the disk for what it needs next. After ERR_CORRUPT, the generation
 * is broken. */
err_t vector_search_step(struct vector_search *s, int64_t budget_us, bool may_wait,
                         bool *done) MUST_USE;
/* Return how many codes and lists it has scanned so far. */
uint64_t vector_search_scanned(const struct vector_search *s);
uint32_t vector_search_lists(const struct vector_search *s);

/* The best first. If `more` is set, there is at least one. They live as long as the search. */
struct candidates {
    const struct candidate *items;
    /* If the search overshoots: for each item, the reach that it takes to find it. */
    const float *reaches;
    size_t count;
    bool more;
};
struct candidates vector_search_result(struct vector_search *s);
/* s may be NULL. */
void vector_search_free(struct vector_search *s);

#endif
