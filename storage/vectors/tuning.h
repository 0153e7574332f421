/* Chooses the reach of searches (search.h), from searches whose true neighbors are known. It also
 * tells their recall, and whether the lists still fit the vectors that are written. */
#ifndef STORAGE_VECTORS_TUNING_H
#define STORAGE_VECTORS_TUNING_H

#include "storage/vectors/search.h"

enum { TUNING_SAMPLES = 256 };

/* One measured search. */
struct tuning_sample {
    /* For each neighbor: the reach that it takes to meet it. */
    float reaches[NEIGHBORS];
    /* A search with the reach of the time was tried if `lists` is not 0. It has scanned so many
     * lists and this share of the codes, and has found so many of the neighbors. The share is of
     * the geometric mean of the codes now and at the training: after a refresh, lists would also
     * have grown by the root of the growth. */
    uint32_t lists;
    float share;
    uint16_t count, found;
};

/* A zeroed one has no samples. It is stored as it is. */
struct tuning {
    /* The most recent samples of each kind. */
    struct tuning_ring {
        struct tuning_sample samples[TUNING_SAMPLES];
        uint64_t added, tried;
    } kinds[SEARCH_KINDS];
    /* The median share of the first searches for stored vectors, or 0. */
    double first_share;
};

void tuning_add(struct tuning *t, enum search_kind kind, const struct tuning_sample *s);

struct tuned {
    /* 0 if too little is known. */
    float reach;
    /* The mean of the samples that were tried, or 0. */
    uint32_t lists;
    /* How many neighbors these had, and have found. */
    uint32_t neighbors, found;
};
/* What the samples of each kind say by themselves. A zeroed one goes with a zeroed tuning. */
struct tuned_kinds {
    struct tuned of[SEARCH_KINDS];
};
/* Returns what gives this recall with a margin, by the samples of one kind. */
struct tuned tuning_result(const struct tuning *t, enum search_kind kind, float recall);
/* Returns what a search of that kind is to use. Its samples may all be of a few easy queries, so it
 * has at least the reach of the searches for stored vectors. A reach takes `enough` samples. */
struct tuned tuning_choose(const struct tuning *t, const struct tuned_kinds *results,
                           enum search_kind kind, uint32_t enough);
/* True if the latest searches of that kind have scanned several times as large a share of the
 * index as its first searches for stored vectors. */
bool tuning_is_costly(const struct tuning *t, enum search_kind kind);

#endif
