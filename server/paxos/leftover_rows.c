/* See leftover_rows.h. */
#include "server/paxos/leftover_rows.h"

#include "server/paxos/cells.h"

static const struct bytes key = {(const uint8_t *)"leftovers", sizeof "leftovers" - 1};

void leftover_rows_free(struct leftover_rows *r)
{
    arena_free(&r->arena);
    buf_free(&r->spare);
}

/* A null name deletes the row. */
static err_t write_row(struct leftover_rows *r, uint64_t number, struct bytes name)
{
    bool deletes = bytes_is_null(name);
    const struct table *t = cells_own_table(r->shard->host.schema);
    struct wall_us now = r->shard->host.now.wall;
    struct uuid id = {0};
    struct row_builder b;
    arena_reset(&r->arena);
    struct buf body = buf_in(&r->arena), mutation = buf_in(&r->arena);
    store_be64(id.b + 8, number);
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
                                true, .source = SOURCE_NEW};
    return store_write_as(r->shard->store, buf_bytes(&mutation), how, &r->seq, NULL);
}

err_t leftover_rows_write(struct leftover_rows *r, struct bytes name, uint64_t *number)
{
    size_t taken = r->spare.n ? sizeof *number : 0;
    *number = taken ? load_be64(r->spare.p + r->spare.n - taken) : prng_u64(&r->shard->host.random);
    TRY(write_row(r, *number, name));
    r->spare.n -= taken;
    return OK;
}

void leftover_rows_release(struct leftover_rows *r, uint64_t number)
{
    buf_be64(&r->spare, number);
}

void leftover_rows_delete_spare(struct leftover_rows *r)
{
    struct cur c = cur_of(buf_bytes(&r->spare));
    while (!cur_at_end(&c) && write_row(r, cur_be64(&c), BYTES_NULL) == OK)
        ;
    r->spare.n = 0;
}

struct read_command leftover_rows_command(const struct leftover_rows *r)
{
    return read_command_of_partition(cells_own_table(r->shard->host.schema), &key, 0);
}

err_t leftover_rows_read(struct leftover_rows *r, const struct op *op, struct bytes *name,
                         uint64_t *number)
{
    struct row row;
    struct cell cell;
    struct uuid id;
    arena_reset(&r->arena);
    TRY(cells_id_of_ck(cells_own_table(r->shard->host.schema), op->ck, &r->arena, &id));
    TRY(row_decode(op->body, &row));
    struct cell_iter cells = row_cells(&row);
    if (!cell_next(&cells, &cell) || cell.timestamp > INT64_MAX / 2)
        return ERR_CORRUPT;
    r->stamp = cell.timestamp > r->stamp ? cell.timestamp : r->stamp;
    *name = cell.value;
    *number = load_be64(id.b + 8);
    return OK;
}
