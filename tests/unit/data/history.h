// Replicas of one small table, each of which has seen some of the same mutations in some order.
#ifndef TESTS_UNIT_DATA_HISTORY_H
#define TESTS_UNIT_DATA_HISTORY_H

#include "cql/base/prng.h"
#include "cql/data/read.h"

enum { HISTORY_REPLICAS = 4, HISTORY_PKS = 3, HISTORY_NOW_S = 100 };

struct history {
    struct prng random;
    struct table table;
    struct bytes keys[HISTORY_PKS];
    struct read_command cmd;
    uint32_t replicas_count;
    struct buf replicas[HISTORY_REPLICAS]; // each: a result with tombstones, canonical
};

void history_init(struct history *h, uint64_t seed);
void history_free(struct history *h);
// Puts a result's content over a replica's.
void history_apply(struct history *h, uint32_t replica, struct bytes result);
void history_merge_all(struct history *h, struct buf *out);
// Every atom as text: equal where the content is.
void history_print(struct bytes result, struct buf *out);

#endif
