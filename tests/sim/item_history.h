/* The model of items that are put, updated and deleted, and whose tables have streams.
 *
 * Each request has a number, which it stores in the items that it writes. An item's records in the
 * stream then say in which order its versions came about, and everything that clients have seen
 * must agree with that order and with real time. So one check proves that the items are
 * linearizable and that the stream is exact. */
#ifndef TESTS_SIM_ITEM_HISTORY_H
#define TESTS_SIM_ITEM_HISTORY_H

#include "tests/sim/sim_http.h"

/* The first keys are of the table without a sort key. The others fill two partitions. */
enum { ITEM_TABLES = 2, PLAIN_KEYS = 4, KEYS_PER_PARTITION = 3 };
enum { HISTORY_KEYS = PLAIN_KEYS + 2 * KEYS_PER_PARTITION, HISTORY_MAX = 4096, ANY_VERSION = -1 };

static inline int table_of_key(int key)
{
    return key >= PLAIN_KEYS;
}
static inline int partition_of_key(int key)
{
    return key < PLAIN_KEYS ? key : PLAIN_KEYS + (key - PLAIN_KEYS) / KEYS_PER_PARTITION;
}
static inline const char *name_of_table(int table)
{
    return table ? "sorted" : "plain";
}
/* Returns the text of a partition key. It depends on the seed, so that the tokens vary. */
const char *partition_text(const struct sim *s, int partition);
/* Returns the key of an item, or of the Keys of a record. */
int key_of_item(struct sim *s, const struct json *item);

/* The attributes of an item, which are 0 if absent. All are 0 if there is no item. */
struct image {
    int64_t version;      /* w: the number of the request that has written it */
    int64_t group, value; /* g and v: the keys of the indexes */
    int64_t expires_s;    /* t */
    int64_t updates;      /* n: since the last put */
};
struct image image_of(const struct json *item);
static inline bool image_equal(struct image a, struct image b)
{
    return memcmp(&a, &b, sizeof a) == 0;
}

/* What one request does to one item. */
struct item_access {
    enum { ACCESS_GET, ACCESS_CHECK, ACCESS_PUT, ACCESS_UPDATE, ACCESS_DELETE } kind;
    int key;
    int64_t request;
    int64_t condition;  /* the version that the item must have, or ANY_VERSION */
    struct image given; /* an update keeps the value, and counts itself */
    /* The item before the request, if the answer has shown it. */
    bool has_seen;
    struct image seen;
    bool is_recorded;
};

struct item_record {
    int key;
    char number[41];
    struct image before, after;
    bool is_expiry;
};

struct item_history {
    struct attempts requests[HISTORY_MAX]; /* by number, from 1 */
    int64_t requests_count;
    struct item_access accesses[HISTORY_MAX];
    size_t accesses_count;
    /* The whole streams, as they are read at the end. */
    struct item_record records[HISTORY_MAX];
    size_t records_count;
};

/* workload_items.c: returns the history of the run. */
struct item_history *item_history_of(struct sim *s);
/* Checks the records against all requests. */
void item_history_judge(struct sim *s, struct item_history *h);

#endif
