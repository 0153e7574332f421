/* See nearest.h. */
#include "cql/data/nearest.h"

/* Turns the bits of a float into a number that sorts in the opposite order, and back. */
static uint32_t descending(uint32_t bits)
{
    return bits >> 31 ? bits : bits ^ INT32_MAX;
}

void candidate_put(struct buf *out, struct candidate c)
{
    uint32_t bits;
    memcpy(&bits, &c.bound, sizeof bits);
    buf_be32(out, descending(bits));
    buf_put_bytes(out, c.key);
}

err_t candidate_read(struct bytes b, struct candidate *out)
{
    if (b.n < sizeof out->bound)
        return ERR_CORRUPT;
    uint32_t bits = descending(load_be32(b.p));
    memcpy(&out->bound, &bits, sizeof bits);
    out->key = bytes_skip(b, sizeof bits);
    return OK;
}

void row_key_put(struct buf *out, struct bytes pk, struct bytes ck)
{
    buf_lstr(out, pk);
    buf_put_bytes(out, ck);
}

err_t row_key_read(struct bytes key, struct bytes *pk, struct bytes *ck)
{
    struct cur c = cur_of(key);
    *pk = cur_lstr(&c);
    *ck = cur_take(&c, cur_left(&c));
    return cur_ok(&c) && pk->n <= MUTATION_PK_MAX && ck->n <= MUTATION_CK_MAX ? OK : ERR_CORRUPT;
}

struct vector_cells vector_cells_of(const struct column *c, struct bytes body)
{
    struct row row;
    if (row_decode(body, &row) != OK)
        return (struct vector_cells){0};
    return (struct vector_cells){row_cells(&row), c, INT64_MIN};
}

bool vector_cells_next(struct vector_cells *it, struct bytes *value)
{
    struct cell c;
    while (it->column && cell_next(&it->cells, &c) && c.column_id <= it->column->id) {
        *value = c.value;
        if (c.column_id == it->column->id && cell_is_live(&c, it->now_s) &&
            c.value.n == sizeof(float) * it->column->type->dimension)
            return true;
    }
    return false;
}
