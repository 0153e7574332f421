/* See leftover_rows.h. */
#include "server/paxos/leftover_rows.h"

#include "server/paxos/cells.h"

static const struct bytes key = {(const uint8_t *)"leftovers", sizeof "leftovers" - 1};

err_t leftover_rows_write(struct leftover_rows *r, struct bytes name, bool deletes)
{
    const struct table *t = cells_own_table(r->shard->host.schema);
    struct wall_us now = r->shard->host.now.wall;
    struct uuid id = {0};
    struct row_builder b;
    uint64_t seq;
    arena_reset(&r->arena);
    struct buf body = buf_in(&r->arena), mutation = buf_in(&r->arena);
    store_be64(id.b + 8, (uint64_t)token_of_key(name).value);
    r->stamp = now.us > r->stamp ? now.us : r->stamp + 1;
    row_begin(&b, &body, r->stamp, LIVENESS_NONE,
              deletes ? (struct deletion){r->stamp, CELLS_LONG_AGO_S} : DELETION_NONE);
    if (!deletes) {
        struct cell cell = cells_make(t, "proposal", r->stamp, name);
        row_put_cell(&b, &cell);
    }
    mutation_begin(&mutation, t, now, key);
    op_put_row(&mutation, cells_state_ck(t, &id, &r->arena), buf_bytes(&body));
    /* A read may have to finish a transaction when the disk is full. */
    struct write_options how = {deletes ? WRITE_CLASS_CONTINUED : WRITE_CLASS_FOR_READ_CONTINUED,
                                true};
    return store_write_as(r->shard->store, buf_bytes(&mutation), how, &seq, NULL);
}

struct read_command leftover_rows_command(const struct leftover_rows *r)
{
    return read_command_of_partition(cells_own_table(r->shard->host.schema), &key, 0);
}

err_t leftover_rows_name(struct leftover_rows *r, struct bytes body, struct bytes *out)
{
    struct row row;
    struct cell cell;
    TRY(row_decode(body, &row));
    struct cell_iter cells = row_cells(&row);
    if (!cell_next(&cells, &cell) || cell.timestamp > INT64_MAX / 2)
        return ERR_CORRUPT;
    r->stamp = cell.timestamp > r->stamp ? cell.timestamp : r->stamp;
    *out = cell.value;
    return OK;
}
