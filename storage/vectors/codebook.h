/* A codebook divides the space (space.h) into *lists*, each around a centroid. A search scans only
 * the lists near its query. The centroids are themselves in groups, and have codes (code.h)
 * relative to the centers of these, so that the nearest ones are found without reading them all.
 *
 * A codebook is immutable, and any thread may use it. */
#ifndef STORAGE_VECTORS_CODEBOOK_H
#define STORAGE_VECTORS_CODEBOOK_H

#include "cql/base/buf.h"
#include "cql/base/err.h"
#include "storage/vectors/code.h"
#include "storage/vectors/least.h"
#include "storage/vectors/space.h"

enum { CODEBOOK_COPIES_MAX = 2 };

/* Rounded points, one after another. */
struct points {
    uint32_t count;
    int8_t *numbers;
    struct rounded *sizes;
};
struct points points_new(uint32_t count, uint32_t width);
void points_free(struct points *p);
static inline int8_t *points_at(const struct points *p, uint32_t i, uint32_t width)
{
    return p->numbers + (size_t)i * width;
}

/* A point that is compared with many of those: see point_round_finely(). */
struct fine_point {
    const int16_t *numbers;
    uint32_t width;
    float scale, squares;
};
/* Computes its dot products with the points that `which` names, or with the first ones. */
void points_dots(const struct points *p, struct fine_point x, const struct valued *which,
                 uint32_t count, float *out);

struct codebook {
    struct vector_space space;
    /* In how many lists a vector is. A second one lets a search scan far fewer of them, but is of
     * no use to an exact search. */
    uint32_t copies;
    /* The typical length of the vectors; 0: it is unknown. */
    float length;
    struct points groups, centroids;
    /* The first centroid of each group, and then the number of all. */
    uint32_t *firsts;

    /* codebook_finish() derives these. */
    uint8_t *blocks; /* the codes of the groups' centers, and then those of each group */
    uint32_t *first_blocks;
    /* For the dot product, minus each centroid's squared length before it was centered. */
    float *biases;
};

/* Completes a codebook whose other members are set. */
void codebook_finish(struct codebook *b);
void codebook_free(struct codebook *b);
size_t codebook_bytes(const struct codebook *b);
void codebook_encode(const struct codebook *b, struct buf *out);
/* b has only its space. It must be freed also after ERR_CORRUPT. */
err_t codebook_decode(struct cur *c, struct codebook *b) MUST_USE;

/* The list of the vectors that have no code, because they cannot be computed with or could not be
 * read. Every search returns these. It follows the lists of the centroids. */
static inline uint32_t codebook_uncoded_list(const struct codebook *b)
{
    return b->centroids.count;
}

/* What an index stores of a vector. */
struct coded {
    uint32_t count;
    uint32_t lists[CODEBOOK_COPIES_MAX];
    struct code_factors factors[CODEBOOK_COPIES_MAX];
    uint8_t *bits; /* of one copy after the other */
};
/* Codes the value of a vector, which may be null. All memory comes from the arena. */
struct coded codebook_code(const struct codebook *b, struct bytes value, struct arena *a);

/* A query. The estimates of codes are *distances* from it: the less, the more similar. */
struct codebook_query {
    const struct codebook *book;
    float *point;
    struct code_table table;
    /* What the vector was multiplied by, and the sum of its squares after that. */
    float factor, squares;
};
/* Returns false if the vector cannot be computed with. */
bool codebook_query(const struct codebook *b, const struct probe *p, struct arena *a,
                    struct codebook_query *out) MUST_USE;
/* Returns so many lists, the most promising first, or fewer if distances overflow. */
struct least codebook_rank(const struct codebook_query *q, uint32_t count, struct arena *a);
/* Returns the squared distance of the query from a list's centroid. */
float codebook_distance(const struct codebook_query *q, uint32_t list);
/* Returns the highest result of similarity_to() that a row at this distance can have. */
float codebook_similarity(const struct codebook_query *q, float distance);

#endif
