/* Finds the candidates (cql/data/nearest.h) for a query in one generation of a vector index. It
 * reads only codes, and no rows. A search takes as many steps as it needs, on any one thread at a
 * time. */
#ifndef STORAGE_VECTORS_SEARCH_H
#define STORAGE_VECTORS_SEARCH_H

#include "cql/data/nearest.h"
#include "storage/vectors/generation.h"

/* The number of rows for which `probes` is calibrated. */
enum { PROBES_ROWS = 10 };

struct search_effort {
    /* How many lists to scan for PROBES_ROWS rows; 0: all. */
    uint32_t probes;
    /* How many standard deviations a bound is above its estimate. */
    float sigmas;
};
/* Returns the effort with which an index reaches its recall. probes: as above. */
struct search_effort search_effort(float recall, uint32_t probes);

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
/* Returns how many codes it has scanned so far. */
uint64_t vector_search_scanned(const struct vector_search *s);

/* The best first. If `more` is set, there is at least one. They live as long as the search. */
struct candidates {
    const struct candidate *items;
    size_t count;
    bool more;
};
struct candidates vector_search_result(struct vector_search *s);
/* s may be NULL. */
void vector_search_free(struct vector_search *s);

#endif
