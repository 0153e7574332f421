/* The bodies of a memtable's rows, and what a write does to one.
 *
 * A small body is its bytes, and a write merges into them. A large one is kept as *layers*: bodies
 * whose merge is the row, each under a quarter of the one below. A write becomes the top layer, and
 * is merged with those that are not four times as large. So an element that is added to a large
 * collection is copied some times for each of log n layers, and does not cost a copy of them all.
 * Each layer has an outline (cql/data/pick.h), so that a reader finds single cells by search.
 *
 * Memory comes from an arena, in growing size classes. What a body leaves is used again, so that
 * overwriting one row for ever takes no more of it. One thread writes; reading changes nothing. */
#ifndef STORAGE_MEMORY_BODY_H
#define STORAGE_MEMORY_BODY_H

#include "cql/data/conflict.h"
#include "cql/data/pick.h"

/* A body of so many bytes has layers from the start. */
enum { BODY_LARGE_BYTES = 4096, BODY_SIZE_CLASSES = 60 };
/* Bodies that could not be stored; far above what a mutation can hold. */
#define BODY_BYTES_MAX (1u << 30)

struct layer;

/* A zeroed struct is no body. */
struct body {
    union {
        uint8_t *p;
        /* Where cap is 0 and n is not. */
        struct layer *top;
    };
    /* The bytes of all layers together; what p has room for. */
    uint32_t n, cap;
};

/* Returns NULL if the body is the n bytes at p. */
static inline const struct layer *body_layers(const struct body *b)
{
    return b->cap == 0 ? b->top : NULL;
}

/* In which layers are merged. Zeroed at first. */
struct body_scratch {
    struct buf merged[2], picked;
};
void body_scratch_free(struct body_scratch *s);
size_t body_scratch_bytes(const struct body_scratch *s);

/* Zeroed but for the arena. */
struct body_memory {
    struct arena *arena;
    struct spare_bytes *spare[BODY_SIZE_CLASSES];
    struct body_scratch scratch;
    struct buf spans;
};
void body_memory_free(struct body_memory *m);
/* Returns what it holds beside the arena. */
size_t body_memory_bytes(const struct body_memory *m);
/* Returns memory of the arena, which takes larger chunks the more it has. */
void *body_memory_take(struct body_memory *m, size_t n);

/* Writes that lost to what they met. */
struct body_conflicts {
    /* How many had row_conflicts(), and the first loss. */
    uint64_t count;
    struct row_loss loss;
    /* NULL, or what has won is appended: see row_conflicts(). */
    struct buf *won;
};

/* Merges `added` into a body. conflicts may be NULL. Returns ERR_CORRUPT, and leaves the body as it
 * was, when either is found to be malformed, or the two are beyond BODY_BYTES_MAX. */
err_t body_merge(struct body_memory *m, struct body *b, struct bytes added,
                 struct body_conflicts *conflicts) MUST_USE;

/* Returns the merge of layers, which is in them or in the scratch: all of it if pick is NULL, else
 * its header and the picked cells, which is empty if these say nothing. Returns ERR_CORRUPT. */
err_t layers_read(const struct layer *top, const struct row_pick *pick, struct body_scratch *s,
                  struct bytes *out) MUST_USE;
/* True if reading all of it is cheaper than such a pick. */
bool layers_are_cheaper_whole(const struct layer *top, const struct row_pick *pick);

#endif
