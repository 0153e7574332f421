/* A cursor over the rows of a shard's store. It reads a chunk at a time, and owns the chunk and the
 * position behind it. Everything on the shard's thread that reads its own store does so with one;
 * only a VERB_READ, whose position travels with the message, calls store_read() itself.
 *
 *     struct cursor c = {0};
 *     cursor_aim(&c, store, read_command_of_table(t, now_s), budget, CURSOR_ALL);
 *     while (cursor_next(&c))
 *         use(c.row.pk, c.row.op.ck, c.row.op.body);
 *     return cursor_close(&c);
 *
 * A walk that takes many turns keeps its cursor, and aims it again in each: the position stays, but
 * the command must have the table of the current schema. */
#ifndef STORAGE_CURSOR_H
#define STORAGE_CURSOR_H

#include "storage/store.h"

#define CURSOR_ALL UINT32_MAX

/* Zeroed, it stands before the first row. */
struct cursor {
    struct store *store;
    struct read_command command;
    struct read_budget budget; /* of each chunk */
    uint32_t chunks_left;

    /* The last one read, as cql/data/read.h has it. It may be given an arena: buf_in(). */
    struct buf chunk;
    struct result_ops row; /* the row of it that cursor_next() has moved to */
    bool more;             /* there may be rows behind the chunk */
    uint64_t seq;          /* the highest log sequence number whose data was read since the aim */
    err_t err;             /* of store_read(), or ERR_CORRUPT; it ends the reading */

    struct read_position at; /* behind the chunk */
    struct arena arenas[2];  /* the position is in one while the next is made in the other */
    uint8_t side;
};

/* Says what to read from the cursor's position on, and in how many chunks at most. Whatever the
 * command points to must live while the cursor reads. */
void cursor_aim(struct cursor *c, struct store *s, struct read_command command,
                struct read_budget budget, uint32_t chunks_max);
/* Moves to the next row; static rows and tombstones are passed over. Returns false behind the last
 * row, behind the last chunk allowed (then c->more is true), and on an error. */
bool cursor_next(struct cursor *c);
/* Reads the next chunk, for callers that want more than rows. Returns false as cursor_next(). */
bool cursor_next_chunk(struct cursor *c);
/* Moves the cursor before the first row. It keeps its memory. */
void cursor_rewind(struct cursor *c);
/* Moves a cursor that was aimed to a position, whose bytes are copied. It may be that from before
 * the last chunk. */
void cursor_seek(struct cursor *c, struct read_position at);
/* Frees the cursor's memory and zeroes it. Returns its error. */
err_t cursor_close(struct cursor *c);

#endif
