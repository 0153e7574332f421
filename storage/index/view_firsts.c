/* See view_firsts.h. The entries are read in steps. A step that ends in a partition that has
 * reached its limit is followed by a seek behind that partition. Steps grow while partitions are
 * small, so that these need no seek each. */
#include "storage/index/view_firsts.h"

#include "cql/base/order.h"
#include "cql/data/terms.h"
#include "storage/store_priv.h"

struct firsts {
    uint32_t limit, kept;
    struct buf *out;
    size_t begin; /* of the answer in out */
    struct view_entry_counter counter;
    struct buf answer, prefix; /* of the last step; holds counter.prefix between steps */
    struct read_sources met;
};

/* Appends the entries of the last step that are within the limit. */
static err_t keep(struct firsts *f)
{
    struct result_ops it = result_ops(buf_bytes(&f->answer));
    while (result_next_row(&it)) {
        if (view_entry_count(&f->counter, it.op.ck) > f->limit)
            continue;
        if (f->kept++ == 0)
            result_begin_partition(f->out, it.pk);
        op_put_row(f->out, it.op.ck, it.op.body);
    }
    if (f->counter.prefix.p != f->prefix.p) {
        f->prefix.n = 0;
        buf_put_bytes(&f->prefix, f->counter.prefix);
        f->counter.prefix = buf_bytes(&f->prefix);
    }
    return it.err;
}

/* Moves *pos behind the partition of the last entry, unless stale entries have led it there. */
static void skip_partition(const struct firsts *f, struct arena *a, struct read_position *pos)
{
    struct buf behind = buf_in(a);
    buf_put_bytes(&behind, f->counter.prefix);
    buf_put_bytes(&behind, slice_all.upper);
    if (bytes_compare(pos->ck, buf_bytes(&behind)) < 0)
        pos->ck = buf_bytes(&behind);
}

/* Reads a step. All steps together count as one read. */
static err_t read_step(struct store *s, struct firsts *f, const struct read_command *cmd,
                       struct read_position *pos, const struct read_budget *budget, struct arena *a,
                       bool *more, uint64_t *seq_used)
{
    struct read_sources met = {0}, *outer = s->uncounted;
    uint64_t seq = 0;
    f->answer.n = 0;
    s->uncounted = &met;
    err_t err = store_read(s, cmd, pos, budget, a, &f->answer, more, &seq);
    s->uncounted = outer;
    TRY(err);
    s->reads--;
    *seq_used = seq > *seq_used ? seq : *seq_used;
    f->met.scanned += met.scanned;
    f->met.rows_read += met.rows_read;
    f->met.tombstones_read += met.tombstones_read;
    return keep(f);
}

static err_t read_steps(struct store *s, struct firsts *f, const struct read_command *cmd,
                        struct read_position *pos, const struct read_budget *budget,
                        struct arena *a, bool *more, uint64_t *seq_used)
{
    struct read_command all = *cmd;
    struct read_budget step = *budget;
    all.partition_limit = 0;
    for (uint64_t rows = f->limit;;) {
        uint32_t before = f->kept;
        step.rows_max = (uint32_t)min_u64(rows, budget->rows_max - f->kept);
        step.bytes_max = budget->bytes_max - (f->out->n - f->begin);
        TRY(read_step(s, f, &all, pos, &step, a, more, seq_used));
        if (!*more)
            return OK;
        bool is_at_limit = f->kept > before && f->counter.count >= f->limit;
        if (is_at_limit)
            skip_partition(f, a, pos);
        if (f->kept >= budget->rows_max || f->out->n - f->begin >= budget->bytes_max ||
            f->met.scanned + f->met.tombstones_read >= budget->scanned_max)
            return OK;
        rows = is_at_limit ? f->limit : min_u64(2 * rows, budget->rows_max);
    }
}

err_t store_read_first_entries(struct store *s, const struct read_command *cmd,
                               struct read_position *pos, const struct read_budget *budget,
                               struct arena *a, struct buf *out, bool *more, uint64_t *seq_used)
{
    struct firsts f = {.limit = cmd->partition_limit, .out = out, .begin = out->n};
    struct read_position from = *pos;
    if (cmd->reversed)
        return ERR_CORRUPT;
    *seq_used = 0;
    err_t err = read_steps(s, &f, cmd, pos, budget, a, more, seq_used);
    if (err != OK) {
        *pos = from;
        out->n = f.begin;
    } else {
        if (f.kept)
            op_put_end(out);
        s->reads++;
        store_count_read(s, cmd->table, &f.met);
    }
    buf_free(&f.answer);
    buf_free(&f.prefix);
    return err;
}
