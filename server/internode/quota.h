/* A limit on memory that holds for all lanes of a node together. Each lane has a share of its own,
 * and borrows what it needs beyond that from a common reserve. So no lane can starve another, and a
 * lane within its share touches nothing that other threads write.
 *
 * A quota belongs to one thread. Threads that borrow at the same moment can each exceed the reserve
 * by one request. */
#ifndef SERVER_INTERNODE_QUOTA_H
#define SERVER_INTERNODE_QUOTA_H

#include <stdbool.h>
#include <stddef.h>

struct quota_reserve {
    size_t bytes_max;
    size_t bytes; /* atomic */
};

struct quota {
    size_t bytes, share_bytes;
    /* NULL if there is none. */
    struct quota_reserve *reserve;
};

/* Returns how much a use of so many bytes needs from the reserve. */
static inline size_t quota_excess(const struct quota *q, size_t bytes)
{
    return bytes > q->share_bytes ? bytes - q->share_bytes : 0;
}

/* True if the use would be within the limit with so many more bytes. */
static inline bool quota_allows(const struct quota *q, size_t more)
{
    size_t excess = quota_excess(q, q->bytes + more);
    if (excess == 0 || q->reserve == NULL)
        return excess == 0;
    size_t of_others =
        __atomic_load_n(&q->reserve->bytes, __ATOMIC_RELAXED) - quota_excess(q, q->bytes);
    return of_others + excess <= q->reserve->bytes_max;
}

/* Sets the bytes in use, whether or not they are within the limit. */
static inline void quota_set(struct quota *q, size_t bytes)
{
    size_t change = quota_excess(q, bytes) - quota_excess(q, q->bytes); /* a decrease wraps */
    if (change && q->reserve)
        __atomic_fetch_add(&q->reserve->bytes, change, __ATOMIC_RELAXED);
    q->bytes = bytes;
}

#endif
