/* The tables of system_distributed in which readers of logs of changes find their streams
 * (cql/data/streams.h). Each node makes them of the metadata log: there is nothing to publish or to
 * repair, and a generation shows with all its streams at once. */
#include "cql/data/streams.h"
#include "cql/schema/cdc.h"
#include "server/views/vtables_make.h"

#include <stdlib.h>

static int by_id(const void *a, const void *b)
{
    return memcmp(a, b, STREAM_ID_BYTES);
}

static void put_range(struct maker *mk, const struct table *t, const struct stream_generation *g,
                      uint32_t range)
{
    struct made_row r = row_new(t, &mk->arena);
    struct buf streams = buf_in(r.a);
    uint8_t *ids = arena_alloc(r.a, (size_t)g->shards * STREAM_ID_BYTES);
    for (size_t i = 0; i < g->shards; i++)
        stream_id_of(g, range, (uint32_t)i, ids + i * STREAM_ID_BYTES);
    qsort(ids, g->shards, STREAM_ID_BYTES, by_id);
    collection_begin(&streams, g->shards);
    for (size_t i = 0; i < g->shards; i++)
        value_put(&streams, bytes_of(ids + i * STREAM_ID_BYTES, STREAM_ID_BYTES));
    set(&r, "time", value_of_i64(r.a, g->begins_ms));
    set(&r, "range_end", value_of_i64(r.a, g->ends[range].value));
    set(&r, "streams", buf_bytes(&streams));
    vtables_put_row(mk, t, r.values);
}

static void put_time(struct maker *mk, const struct table *t, const struct stream_generation *g)
{
    struct made_row r = row_new(t, &mk->arena);
    set_str(&r, "key", "timestamps");
    set(&r, "time", value_of_i64(r.a, g->begins_ms));
    vtables_put_row(mk, t, r.values);
}

void vtables_make_streams(struct maker *mk, const struct table *t, const struct streams *all,
                          struct bytes time)
{
    for (uint32_t i = 0; all && i < all->count; i++) {
        const struct stream_generation *g = &all->generations[i];
        if (bytes_equal_str(t->name, CDC_TIMES_TABLE))
            put_time(mk, t, g);
        else if (bytes_is_null(time) || (time.n == 8 && value_i64(time) == g->begins_ms))
            for (uint32_t range = 0; range < g->ranges_count; range++)
                put_range(mk, t, g, range);
    }
}
