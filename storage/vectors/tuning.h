/* Chooses how many lists a search scans, from searches whose true neighbors are known. */
#ifndef STORAGE_VECTORS_TUNING_H
#define STORAGE_VECTORS_TUNING_H

#include "storage/vectors/search.h"

enum { TUNING_SAMPLES = 128 };

/* One measured search. */
struct tuning_sample {
    /* For each neighbor: how many lists a search must scan to meet it. */
    uint32_t depths[PROBES_ROWS];
    uint8_t count;
    /* How many of them a search with the `probes` of the time was tried on, and has found. */
    uint8_t tried, found;
};

/* The most recent samples. A zeroed one has none. It is stored as it is. */
struct tuning {
    struct tuning_sample samples[TUNING_SAMPLES];
    uint64_t added;
};

void tuning_add(struct tuning *t, const struct tuning_sample *s);
/* Returns the number of lists that gives this recall with a margin, or 0 without samples. */
uint32_t tuning_probes(const struct tuning *t, float recall);
/* Returns the share of the neighbors that the searches have found, or 1 if none was tried. */
float tuning_recall(const struct tuning *t);

#endif
