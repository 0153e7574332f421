/* Trains a codebook on a sample of vectors, with two levels of k-means: first the groups, and then
 * the centroids within each. The result depends only on the seed and the sample.
 *
 * One thread at a time uses a training. */
#ifndef STORAGE_VECTORS_TRAINING_H
#define STORAGE_VECTORS_TRAINING_H

#include "storage/vectors/codebook.h"

/* A list is trained on so many vectors if the sample has them, and on half as many at least. */
enum { TRAINING_VECTORS_PER_LIST = 32 };

struct training;

/* The sample will have at most vectors_max vectors, which take a byte for each dimension. */
struct training *training_new(enum similarity similarity, uint32_t dimension, uint64_t seed,
                              uint32_t vectors_max);
void training_free(struct training *t);
/* Adds the value of a vector to the sample, unless that is full or the vector is unusable. */
void training_add(struct training *t, struct bytes value);
/* Ends the sample. An empty one gives a codebook with one list. */
void training_begin(struct training *t, uint32_t lists, uint32_t copies);
/* Works for about so many microseconds. Returns true at the end, and moves the codebook to *out. */
bool training_step(struct training *t, int64_t budget_us, struct codebook *out);

#endif
