/* Rows of the node's own tables system.hints and system.batches: how a hint and a batch are
 * written, read and taken out again. Both are ordinary rows in an ordinary store, so they are as
 * durable as any write; what is special is only who writes them (coordinators) and who reads them
 * (server/parts/hinter.h). Pure functions; a: scratch. */
#ifndef REPAIR_LOCAL_H
#define REPAIR_LOCAL_H

#include "cql/data/read.h"

/* The id of a hint or a batch is a version 1 UUID. */
enum { LOCAL_ID_BYTES = 16 };

/* The tables, or NULL in a schema without them. */
const struct table *local_hints_table(const struct schema *s);
const struct table *local_batches_table(const struct schema *s);

/* A hint: a mutation that one replica missed. Hints of one target are a partition, in the order of
 * their time UUIDs. */
struct hint {
    struct uuid target;     /* the replica's host id */
    const uint8_t *id;      /* LOCAL_ID_BYTES long */
    struct bytes mutation;  /* as the replica would have got it */
    struct wall_us created; /* of the row, not of the mutation */
    int32_t ttl_s;          /* gc_grace of the mutation's table: nobody would apply it later. > 0 */
};
void hint_put(struct buf *out, const struct table *hints, const struct hint *h, struct arena *a);
/* From a row of a read's answer: *mutation, and the timestamp at which it was written. ERR_CORRUPT
 * when it is no hint. */
err_t hint_of_row(const struct table *hints, struct bytes body, struct bytes *mutation,
                  int64_t *timestamp) MUST_USE;
/* Writes the id of the hint with that encoded clustering key into id. Returns ERR_CORRUPT if the
 * key has none. */
err_t hint_id_of_row(const struct table *hints, struct bytes ck, uint8_t *id) MUST_USE;
/* The mutation that takes out the hints from row first to row last (encoded clustering keys),
 * written at timestamp at the latest. */
void hint_put_removal(struct buf *out, const struct table *hints, const struct uuid *target,
                      struct bytes first, struct bytes last, int64_t timestamp, struct wall_us now,
                      struct arena *a);
/* All of a target's. */
void hint_put_removal_all(struct buf *out, const struct table *hints, const struct uuid *target,
                          int64_t timestamp, struct wall_us now);

/* A logged batch: its mutations, until all of them are written. */
void batch_put(struct buf *out, const struct table *batches, const uint8_t *id,
               const struct bytes *mutations, size_t count, struct wall_us now, struct arena *a);
void batch_put_removal(struct buf *out, const struct table *batches, const uint8_t *id,
                       struct wall_us now);
/* From the row of a read's answer: appends struct bytes of each mutation to out (they point into
 * body). ERR_CORRUPT when it is no batch of a version known here, or a mutation in it is
 * malformed. */
err_t batch_of_row(const struct table *batches, struct bytes body, struct buf *out) MUST_USE;
/* When the batch (or hint) with that id was begun. */
struct wall_us local_id_time(const uint8_t *id);

#endif
