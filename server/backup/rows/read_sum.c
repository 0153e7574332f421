/* See read_sum.h. */
#include "server/backup/rows/read_sum.h"

#include "cql/data/reconcile.h"
#include "storage/horizon.h"
#include "storage/level/level.h"

/* Replicas may purge what lies behind the cut-off at different times, or skip it in a read. */
struct backup_sum backup_sum_begin(const struct table *t, int64_t now_s)
{
    return (struct backup_sum){.cutoff_s = table_cap_horizon(t, horizon_of_anyone(t, now_s), now_s),
                               .until_s = INT64_MAX};
}

static void end_by(struct backup_sum *sum, int64_t until_s)
{
    sum->until_s = until_s < sum->until_s ? until_s : sum->until_s;
}

void read_sum_begin(struct read_sum *s, const struct table *t, int64_t now_s,
                    struct backup_sum *sum)
{
    *s =
        (struct read_sum){.table = t, .now_s = now_s, .sum = sum, .buckets.rule = table_buckets(t)};
    sum->from_s = now_s > sum->from_s ? now_s : sum->from_s;
    /* Live atoms may be behind the cut-off by another clock, or after an ALTER TABLE. */
    if (sum->cutoff_s > table_cap_horizon(t, now_s, now_s))
        end_by(sum, 0);
}

void read_sum_end(struct read_sum *s)
{
    struct tree_sum total;
    if (bucket_sums_total(&s->buckets, s->sum->cutoff_s, &total))
        tree_sum_add(&s->sum->atoms, total);
}

void read_sum_free(struct read_sum *s)
{
    bucket_sums_free(&s->buckets);
    buf_free(&s->lower);
    buf_free(&s->upper);
    buf_free(&s->live);
}

void read_sum_begin_partition(struct read_sum *s, struct bytes pk)
{
    s->partition = atom_partition_of(&s->table->id, pk);
    s->deletion = DELETION_NONE;
}

static void add_last_range(struct read_sum *s, bool subtracts)
{
    struct atom_entry e = atom_entry_of(&s->partition, LEVEL_RANGE, buf_bytes(&s->lower));
    atom_sum_deletion(&s->buckets, &e, s->deletion, buf_bytes(&s->upper), subtracts);
}

/* The end of a chunk cuts a range tombstone, which is stored as one. */
static void add_range(struct read_sum *s, const struct op *op)
{
    if (op->deletion.timestamp == s->deletion.timestamp &&
        op->deletion.local_deletion_s == s->deletion.local_deletion_s &&
        bytes_compare(op->lower, buf_bytes(&s->upper)) <= 0) {
        add_last_range(s, true);
    } else {
        s->lower.n = 0;
        buf_put_bytes(&s->lower, op->lower);
    }
    s->deletion = op->deletion;
    s->upper.n = 0;
    buf_put_bytes(&s->upper, op->upper);
    add_last_range(s, false);
}

err_t read_sum_add(struct read_sum *s, const struct op *op)
{
    struct atom_entry e;
    if (op->kind == OP_RANGE_TOMBSTONE) {
        add_range(s, op);
        return OK;
    }
    if (op->kind == OP_PARTITION_DELETION) {
        e = atom_entry_of(&s->partition, LEVEL_HEADER, BYTES_NULL);
        atom_sum_deletion(&s->buckets, &e, op->deletion, BYTES_NULL, false);
        return OK;
    }
    e = op->kind == OP_ROW ? atom_entry_of(&s->partition, LEVEL_ROW, op->ck)
                           : atom_entry_of(&s->partition, LEVEL_STATIC, BYTES_NULL);
    return atom_sum_body(&s->buckets, &e, op->body, false, NULL, NULL);
}

static err_t note_expiry(struct backup_sum *sum, struct bytes live)
{
    struct row row;
    struct cell c;
    TRY(row_decode(live, &row));
    if (row.marker.timestamp != TIMESTAMP_NONE)
        end_by(sum, row.marker.local_deletion_s);
    struct cell_iter it = row_cells(&row);
    while (cell_next(&it, &c))
        end_by(sum, c.local_deletion_s);
    return it.cur.bad ? ERR_CORRUPT : OK;
}

err_t read_sum_keep_live(struct read_sum *s, struct bytes *body)
{
    struct row_filter f = {.now_s = s->now_s, .horizon_s = INT64_MIN, .live_only = true};
    bool is_empty;
    if (row_is_plain(*body, LOCAL_DELETION_NEVER))
        return OK;
    s->live.n = 0;
    TRY(row_clean(*body, &f, &s->live, &is_empty));
    *body = buf_bytes(&s->live);
    return is_empty ? OK : note_expiry(s->sum, *body);
}
