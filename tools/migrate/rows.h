/* The rows of one side in a token range, in the servers' order, page by page. Waits for the pages:
 * for a thread that has nothing else to do. */
#ifndef TOOLS_MIGRATE_ROWS_H
#define TOOLS_MIGRATE_ROWS_H

#include "cql/data/token.h"
#include "tools/migrate/server.h"
#include "tools/migrate/table.h"

struct rows {
    const struct server *server;
    struct net_connection *connection;
    const struct table *table;
    enum side side;
    struct bytes id, result_metadata_id; /* of the prepared SELECT */
    const _Atomic bool *cancelled;
    /* Called before a page is asked for and when it is there (rows: how many it has). The first one
     * returns how many rows it may have, at most `wanted`. NULL: nobody cares. */
    uint32_t (*before_page)(void *context, uint32_t wanted);
    void (*after_page)(void *context, uint32_t rows);
    void *context;

    struct token after, last; /* the range: after < token <= last */
    struct arena page;
    struct buf paging_state;
    struct response answer;
    uint32_t page_rows; /* to ask for, as large as earlier rows let it be */
    bool last_page;
    int64_t read_ns; /* when the page was asked for */

    /* The row that is looked at; valid until rows_next(). NULL: there is none any more. */
    struct bytes *row;
    struct buf key; /* its partition key, as tokens are made of it */
    struct token token;
};

/* Begins a range, with the first row. What is not set below "the range" must be zero or as an
 * earlier range left it. */
err_t rows_begin(struct rows *r, struct token after, struct token last, struct fail *fail) MUST_USE;
err_t rows_next(struct rows *r, struct fail *fail) MUST_USE;
/* True before a row that is not on this page. */
static inline bool rows_at_page_end(const struct rows *r)
{
    return r->row && r->answer.rows_count == 0;
}
void rows_free(struct rows *r);

/* Orders partitions as both servers do. The side without a row comes last. */
int rows_compare_partition(const struct rows *a, const struct rows *b);
/* Whether the row belongs to the partition key. */
static inline bool rows_in(const struct rows *r, struct bytes key)
{
    return r->row && bytes_equal(buf_bytes(&r->key), key);
}
/* Orders rows of one partition; a row without clustering key, which is there for the static columns
 * only, comes first. */
int rows_compare_clustering(const struct table *t, const struct bytes *a, const struct bytes *b);
bool rows_is_static_only(const struct table *t, const struct bytes *row);

int64_t clock_mono_ns(void);

#endif
