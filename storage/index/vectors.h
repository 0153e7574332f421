/* Vector search (near.c) scans the vectors of an index in the form defined here: as short quantized
 * codes, stored contiguously in memory.
 *
 * The rows of a table stand in the order of their keys (entry_put_rest()). A stretch of them is
 * *known* when a search has read it: then the codes of all its vectors are here, and those of all
 * that are written from then on. Some may be of vectors that are gone, so whoever finds a row looks
 * at it. Nothing is stored, so a write costs a code where somebody searches, and nothing elsewhere;
 * a stretch that has collected too many codes is forgotten, and read again by the next search.
 *
 * A code has 4 bits for each dimension (7 where there are few), between the least and the greatest
 * value that the stretch has there. What rounding may change is reckoned with: no row that is as
 * near as wanted is passed over, but for one in some ten thousand.
 *
 * Everything here is for the store's thread. */
#ifndef STORAGE_INDEX_VECTORS_H
#define STORAGE_INDEX_VECTORS_H

#include "cql/data/read.h"
#include "cql/schema/index.h"

enum {
    /* Rows of a stretch when it is read, and codes at which it is forgotten. */
    VECTORS_ROWS = 1024,
    VECTORS_CODES_MAX = 4096,
    /* A shorter stretch is not worth knowing. */
    VECTORS_ROWS_MIN = 64
};

struct vector_part {
    /* The keys of its rows: from <= key < to, and none is greater than last. */
    struct buf from, to, last;
    /* The wall second at which it was read. What had expired by then is not in it. */
    int64_t now_s;
    uint32_t count, cap;
    uint8_t *codes;
    /* Half the sum of squares, where distances need it; and how far the vector lies outside of what
     * codes can say (INFINITY: it has no code). */
    float *halves, *slacks;
    /* Where each key ends in keys. */
    uint32_t *ends;
    struct buf keys;
    /* Of each dimension: what number 0 stands for, and what a step does. */
    float *low, *step, *inverse;
};

struct vector_list {
    uint32_t slot, column_id;
    uint64_t incarnation;
    enum similarity similarity;
    /* width: numbers of a code, zeros at its end included; stride: its bytes. */
    uint32_t dimension, width, stride;
    struct vector_part **parts; /* ascending */
    size_t parts_count;
    /* The wall second of the last search; 0: there was none. */
    int64_t used_s;
};

/* Of a store. A zeroed struct with bytes_max set is ready. */
struct vectors {
    struct vector_list **lists;
    size_t count;
    size_t bytes, bytes_max;
};
void vectors_free(struct vectors *v);
/* Forgets what is known of an index. */
void vectors_forget(struct vectors *v, uint32_t slot);

/* Returns the list of an index, and makes it if there is none. */
struct vector_list *vectors_of(struct vectors *v, const struct table *t, const struct index *x);
/* Returns the part that knows the row of that key, or NULL. *next: the part behind, or NULL. */
struct vector_part *vectors_part(const struct vector_list *l, struct bytes key,
                                 const struct vector_part **next);
/* Notes a vector that is written, unless nobody knows of the row's neighbours. */
void vectors_write(struct vectors *v, struct vector_list *l, struct bytes key, struct bytes value);

/* Returns the number of codes that are in memory for an index. */
uint64_t vectors_count(const struct vectors *v, uint32_t slot);
/* Returns how many rows the next stretch of the list may have, or 0 if memory is full. It forgets
 * idle lists to make room. */
uint32_t vectors_make_room(struct vectors *v, const struct vector_list *l);

/* The vectors of a stretch that was read; ascending. */
struct vector_row {
    struct bytes key, value;
};
/* Makes the stretch known, which overlaps no other one. False: memory is short. */
bool vectors_learn(struct vectors *v, struct vector_list *l, struct bytes from, struct bytes to,
                   struct bytes last, const struct vector_row *rows, size_t count, int64_t now_s);

static inline struct bytes vector_key(const struct vector_part *p, uint32_t i)
{
    uint32_t begin = i ? p->ends[i - 1] : 0;
    return bytes_of(p->keys.p + begin, p->ends[i] - begin);
}
/* Puts into found the numbers of the codes that may be of vectors at least so like the probe; found
 * has room for all. Returns how many there are. */
uint32_t vectors_search(const struct vector_list *l, const struct vector_part *part,
                        const struct probe *probe, float least, uint32_t *found);

#endif
