/* See run_delta.h. A partition takes two steps: the run's tombstones are applied to what the older
 * sources have, and then its rows are merged into the result. */
#include "storage/runs/run_delta.h"

#include "cql/base/give_way.h"

/* The first step cannot be resumed, so it may take only so many searches. */
enum { TOMBSTONE_WORK_MAX = 32768 };

/* The run is the last part of the partition, and the older sources are the `older` before it. */
struct step {
    struct merged_partition *p;
    size_t older;
    struct atom_partition hash;
    struct bucket_sums *sums;
};

void run_delta_free(struct run_delta *d)
{
    bucket_sums_free(&d->sums);
    buf_free(&d->pk);
    buf_free(&d->ck);
    merged_partition_free(&d->partition);
}

void run_delta_begin(struct run_delta *d, const struct table *t, struct token after)
{
    bucket_sums_clear(&d->sums);
    d->sums.rule = table_buckets(t);
    d->has_entries = false;
    d->done = (struct scan_entry){.token = after, .pk = BYTES_NULL};
}

/* Changes the sums from the older sources' row under one covering to that under another, with the
 * run's body, which may be null. */
static err_t change_row(const struct step *s, enum level_kind kind, struct bytes ck,
                        struct deletion before, struct deletion after, struct bytes body)
{
    struct merged_partition *p = s->p;
    struct atom_entry atom = atom_entry_of(&s->hash, (uint8_t)kind, ck);
    TRY(merged_get_body(p, s->older, kind, ck, before));
    if (p->body.n)
        TRY(atom_sum_body(s->sums, &atom, p->body, true, NULL, NULL));
    TRY(merged_add_body(p, p->parts[s->older].source, body, after));
    return p->body.n ? atom_sum_body(s->sums, &atom, p->body, false, NULL, NULL) : OK;
}

/* --- Tombstones ------------------------------------------------------------------------------- */

/* Adds or subtracts the partition's deletion and the range tombstones of so many parts. */
static err_t sum_tombstones(const struct step *s, size_t count, bool subtracts)
{
    struct deletion d = merged_deletion(s->p, count);
    struct atom_entry atom = atom_entry_of(&s->hash, LEVEL_HEADER, BYTES_NULL);
    struct range_tombstone r = {.upper = slice_all.lower};
    err_t err;
    if (!deletion_is_none(d))
        atom_sum_deletion(s->sums, &atom, d, BYTES_NULL, subtracts);
    while ((err = merged_next_range(s->p, 0, count, r.upper, TOMBSTONE_WORK_MAX, &r)) == OK) {
        atom = atom_entry_of(&s->hash, LEVEL_RANGE, r.lower);
        if (merged_range_counts(&r, d))
            atom_sum_deletion(s->sums, &atom, r.deletion, r.upper, subtracts);
        if (s->p->work > TOMBSTONE_WORK_MAX)
            return ERR_FULL;
    }
    return err == ERR_NOT_FOUND ? OK : err;
}

static err_t cover_row(const struct step *s, enum level_kind kind, struct bytes ck)
{
    struct deletion before, after;
    TRY(merged_covering(s->p, s->older, kind, ck, &before));
    TRY(merged_covering(s->p, s->older + 1, kind, ck, &after));
    return change_row(s, kind, ck, before, after, BYTES_NULL);
}

/* Finds the first row of the older sources in [lower, upper), or returns ERR_NOT_FOUND. */
static err_t find_row(const struct step *s, struct bytes lower, struct bytes upper, struct buf *ck)
{
    bool has_row = false;
    for (const struct merged_part *x = s->p->parts; x < s->p->parts + s->older; x++) {
        struct level_iter it = {.leaves_large = true};
        struct level_entry e;
        s->p->work++;
        level_iter_begin(&it, x->view, MAP_ROWS, &x->prefix, LEVEL_ROW, lower, upper, false, NULL);
        err_t err = level_iter_next(&it, &e);
        if (err == OK && (!has_row || bytes_compare(e.ck, buf_bytes(ck)) < 0)) {
            ck->n = 0;
            buf_put_bytes(ck, e.ck);
            has_row = true;
        }
        level_iter_end(&it);
        if (err != ERR_NOT_FOUND)
            TRY(err);
    }
    return has_row ? OK : ERR_NOT_FOUND;
}

static err_t cover_rows(const struct step *s, struct bytes lower, struct bytes upper)
{
    struct buf ck = {0}, behind = {0};
    err_t err;
    while ((err = find_row(s, lower, upper, &ck)) == OK) {
        err = s->p->work > TOMBSTONE_WORK_MAX ? ERR_FULL : cover_row(s, LEVEL_ROW, buf_bytes(&ck));
        if (err != OK)
            break;
        behind.n = 0;
        buf_put_bytes(&behind, buf_bytes(&ck));
        buf_u8(&behind, 0);
        lower = buf_bytes(&behind);
    }
    buf_free(&ck);
    buf_free(&behind);
    return err == ERR_NOT_FOUND ? OK : err;
}

static err_t apply_tombstones(const struct step *s)
{
    const struct merged_part *run = &s->p->parts[s->older];
    struct range_tombstone r = {.upper = slice_all.lower};
    err_t err;
    if (deletion_is_none(run->deletion) && !run->has_ranges)
        return OK;
    TRY(sum_tombstones(s, s->older, true));
    TRY(sum_tombstones(s, s->older + 1, false));
    if (run->deletion.timestamp > merged_deletion(s->p, s->older).timestamp) {
        TRY(cover_row(s, LEVEL_STATIC, BYTES_NULL));
        return cover_rows(s, slice_all.lower, slice_all.upper);
    }
    while ((err = merged_next_range(s->p, s->older, s->older + 1, r.upper, UINT64_MAX, &r)) == OK)
        TRY(cover_rows(s, r.lower, r.upper));
    return err == ERR_NOT_FOUND ? OK : err;
}

/* --- The run's entries ------------------------------------------------------------------------ */

static err_t enter(struct run_delta *d, const struct merged_view *v, size_t source,
                   const struct scan_entry *e, struct step *s)
{
    struct merged_partition *p = &d->partition;
    bool is_begun = !bytes_is_null(d->done.pk) && bytes_equal(d->done.pk, e->pk);
    merged_begin(p, v, e->token, e->pk);
    TRY(merged_find(p, source));
    *s = (struct step){p, p->count, atom_partition_of(&v->table->id, e->pk), &d->sums};
    d->level_lookups += p->count && p->parts->source == 0;
    TRY(merged_add(p, source));
    if (p->count == s->older)
        return ERR_CORRUPT;
    return is_begun ? OK : apply_tombstones(s);
}

static void set_done(struct run_delta *d, const struct scan_entry *e)
{
    d->pk.n = d->ck.n = 0;
    buf_put_bytes(&d->pk, e->pk);
    buf_put_bytes(&d->ck, e->ck);
    d->done = (struct scan_entry){
        .token = e->token, .pk = buf_bytes(&d->pk), .kind = e->kind, .ck = buf_bytes(&d->ck)};
}

static err_t take_entries(struct run_delta *d, const struct merged_view *v, size_t source,
                          struct source_scan *scan, uint64_t work_max, uint64_t *work)
{
    const struct scan_entry *e = &scan->entry;
    struct step s = {0};
    do {
        struct deletion covering;
        TRY(source_scan_next(scan));
        d->has_entries = true;
        d->partition.work = 0;
        if (e->new_partition)
            TRY(enter(d, v, source, e, &s));
        if (e->kind == LEVEL_STATIC || e->kind == LEVEL_ROW) {
            TRY(merged_covering(s.p, s.p->count, e->kind, e->ck, &covering));
            TRY(change_row(&s, e->kind, e->ck, covering, covering, e->payload));
        }
        give_way(1);
        *work += 1 + d->partition.work;
    } while (*work < work_max);
    set_done(d, e);
    return OK;
}

err_t run_delta_some(struct run_delta *d, const struct merged_view *v, size_t source,
                     struct token to, uint64_t work_max, uint64_t *work)
{
    struct source_scan scan = {0};
    source_scan_begin(&scan, v, source, &d->done, to);
    err_t err = take_entries(d, v, source, &scan, work_max, work);
    entry_scan_end(&scan.scan);
    return err;
}
