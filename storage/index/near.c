/* A vector search without the index. It reads all rows of a range, and returns only those that are
 * at least as similar as the asker wants (struct near). The asker raises that threshold with each
 * chunk, so of N rows about k × log(N / k) are sent.
 *
 * It serves while the index is not ready, and for coordinators of releases without candidates
 * (cql/data/nearest.h). */
#include "cql/data/nearest.h"
#include "storage/store_priv.h"

#include <math.h>

/* A chunk takes about a millisecond. */
enum { CHUNK_BYTES = 1 << 20 };

struct filter {
    const struct near *near;
    const struct column *column;
    float least;
    struct buf *out, *marks;
    size_t begin;
    bool is_open;
};

static bool is_near(const struct filter *f, struct bytes body)
{
    struct vector_cells cells = vector_cells_of(f->column, body);
    for (struct bytes value; vector_cells_next(&cells, &value);)
        if (!(similarity_to(&f->near->probe, value) < f->least))
            return true;
    return false;
}

static void put_row(struct filter *f, struct bytes pk, const struct op *row)
{
    if (!f->is_open && f->marks) {
        struct read_mark mark = {.token = token_of_key(pk), .at = (uint32_t)(f->out->n - f->begin)};
        buf_put(f->marks, &mark, sizeof mark);
    }
    if (!f->is_open)
        result_begin_partition(f->out, pk);
    f->is_open = true;
    op_put_row(f->out, row->ck, row->body);
}

static err_t put_near_rows(struct filter *f, struct bytes rows)
{
    struct result_ops it = result_ops(rows);
    while (result_next_op(&it)) {
        if (it.op.kind == OP_ROW && is_near(f, it.op.body))
            put_row(f, it.pk, &it.op);
        if (it.op.kind == OP_END && f->is_open)
            op_put_end(f->out);
        f->is_open &= it.op.kind != OP_END;
    }
    return it.err;
}

/* Returns NULL if rows cannot be left out. */
static const struct column *column_of(const struct read_command *cmd, const struct near *near)
{
    const struct index *x = table_index_at(cmd->table, near->slot);
    if (x == NULL || !index_has_codes(cmd->table, x) || !cmd->is_range || cmd->with_tombstones ||
        cmd->want_static || cmd->static_only || cmd->partition_limit)
        return NULL;
    const struct column *c = table_column_by_id(cmd->table, x->column_id);
    return c->type->dimension == near->probe.dimension ? c : NULL;
}

err_t store_read_near(struct store *s, const struct read_command *cmd, struct read_position *pos,
                      const struct read_budget *budget, struct arena *a, struct buf *out,
                      bool *more, uint64_t *seq_used)
{
    const struct near *near = cmd->find->near;
    struct filter f = {near, column_of(cmd, near), near_least(near), out, budget->marks, out->n,
                       false};
    struct read_command all = *cmd;
    all.find = NULL;
    if (f.column == NULL && cmd->find->or_fail)
        return ERR_UNINDEXED;
    if (f.column == NULL || f.least == -INFINITY)
        return store_read(s, &all, pos, budget, a, out, more, seq_used);
    struct read_budget larger = *budget;
    struct buf rows = {0};
    all.bodies_unneeded = false;
    larger.rows_max = UINT32_MAX;
    larger.bytes_max = CHUNK_BYTES;
    larger.marks = NULL;
    f.least -= 1e-5f * (1 + fabsf(f.least)); /* older releases may round differently */
    err_t err = store_read(s, &all, pos, &larger, a, &rows, more, seq_used);
    if (err == OK)
        err = put_near_rows(&f, buf_bytes(&rows));
    buf_free(&rows);
    return err;
}
