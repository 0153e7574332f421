/* How alike two vectors of floats are: one computation for the functions similarity_…, for ORDER BY
 * … ANN OF, and for the search that finds what it orders. More alike is more: cosine and dot
 * product give (1 + x) / 2, euclidean 1 / (1 + d²). */
#ifndef CQL_TYPES_SIMILARITY_H
#define CQL_TYPES_SIMILARITY_H

#include "cql/base/bytes.h"
#include "cql/base/err.h"

enum similarity { SIMILARITY_COSINE, SIMILARITY_DOT_PRODUCT, SIMILARITY_EUCLIDEAN };

/* A vector that others are compared with. */
struct probe {
    enum similarity similarity;
    uint32_t dimension;
    const float *floats;
    float squares; /* of all floats, added */
};

/* Reads the floats of a vector's value into out, which has room for v.n / 4. */
void vector_floats(struct bytes v, float *out);
float floats_dot(const float *a, const float *b, uint32_t n);

/* Makes a probe. floats must outlive it. */
struct probe probe_of(enum similarity similarity, const float *floats, uint32_t dimension);
/* Returns how alike the value v is, which must have the probe's dimension. With cosine a vector of
 * zeros, which has no direction, gives 0. NaN where some float is none. Differs between machines in
 * the last digits only. */
float similarity_to(const struct probe *p, struct bytes v);

bool vector_is_zero(struct bytes v);
/* True if an index with that function can rank the value. It cannot if an element is NaN, infinite
 * or so large that sums overflow, nor by cosine if the squares of all are zeros. */
bool vector_is_rankable(struct bytes v, enum similarity similarity);
/* Returns ERR_INVALID and says why, unless the value is rankable or empty. */
err_t vector_check_rankable(struct bytes v, enum similarity similarity, struct fail *fail) MUST_USE;

#endif
