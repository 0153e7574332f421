/* See order.h. */
#include "tools/migrate/dynamodb/order.h"

#include "cql/types/calendar.h"

const char *order_time_text(int64_t ms, struct arena *a)
{
    struct buf text = buf_in(a);
    timestamp_print(ms, &text);
    return arena_cstr(a, buf_bytes(&text));
}

/* Returns an export of another table than the first one is of, or NULL. */
static const struct table_export *find_stranger(const struct exports *all)
{
    for (size_t i = 1; i < all->count; i++)
        if (!bytes_equal(all->at[i].table_id, all->at[0].table_id))
            return &all->at[i];
    return NULL;
}

err_t order_choose_table(struct exports *all, struct bytes name, struct fail *fail)
{
    size_t kept = 0;
    if (find_stranger(all) == NULL)
        return OK;
    for (size_t i = 0; i < all->count; i++)
        if (bytes_equal(all->at[i].table_name, name))
            all->at[kept++] = all->at[i];
    all->count = kept ? kept : all->count;
    const struct table_export *one = all->at, *other = find_stranger(all);
    return other == NULL
               ? OK
               : fail_set(fail, ERR_INVALID,
                          "the exports are of different tables: %s is of %.*s (%.*s), and %s is of "
                          "%.*s (%.*s). Choose with --table, or name the folder of one export",
                          one->folder, BYTES_FMT(one->table_name), BYTES_FMT(one->table_id),
                          other->folder, BYTES_FMT(other->table_name), BYTES_FMT(other->table_id));
}

/* DynamoDB's points in time are seconds, so a user may leave out the milliseconds. */
static bool follows(const struct table_export *e, int64_t reached_ms)
{
    if (reached_ms == 0 || !e->is_incremental)
        return reached_ms == 0 && !e->is_incremental;
    return e->from_ms <= reached_ms && e->from_ms / 1000 == reached_ms / 1000 &&
           e->to_ms > reached_ms;
}

static bool is_readable(const struct table_export *e)
{
    return bytes_equal_str(e->format, "DYNAMODB_JSON");
}

/* Of several, it takes the one that ends last. ends_ms is 0, or the end that it must have. */
static const struct table_export *find_next(struct exports all, int64_t reached_ms, int64_t ends_ms)
{
    const struct table_export *best = NULL;
    for (const struct table_export *e = all.at; e < all.at + all.count; e++)
        if (follows(e, reached_ms) && (ends_ms == 0 || e->to_ms == ends_ms) &&
            (best == NULL || e->to_ms > best->to_ms || (e->to_ms == best->to_ms && is_readable(e))))
            best = e;
    return best;
}

static err_t check_kind(const struct table_export *e, bool overwrites, struct fail *fail)
{
    if (!is_readable(e))
        return fail_set(fail, ERR_INVALID,
                        "%s has the format %.*s, which is not supported: export the table with "
                        "--export-format DYNAMODB_JSON",
                        e->folder, BYTES_FMT(e->format));
    if (e->is_incremental && !e->has_old_images && !overwrites)
        return fail_set(fail, ERR_INVALID,
                        "%s has no old images, so it could undo the writes of clients unnoticed. "
                        "Give --overwrite if no client has written to the table, or export with "
                        "the view NEW_AND_OLD_IMAGES",
                        e->folder);
    return OK;
}

/* e does not follow reached_ms. */
static err_t refuse(const struct table_export *e, int64_t reached_ms, struct fail *fail)
{
    struct arena *a = fail->arena;
    const char *reached = order_time_text(reached_ms, a), *to = order_time_text(e->to_ms, a);
    if (reached_ms == 0)
        return fail_set(fail, ERR_INVALID,
                        "%s is incremental, and the state file records no full export for this "
                        "table: import the full export first, with the same state file",
                        e->folder);
    if (e->to_ms < reached_ms)
        return fail_set(fail, ERR_INVALID,
                        "%s ends at %s, but the table has already been imported up to %s",
                        e->folder, to, reached);
    if (!e->is_incremental)
        return fail_set(fail, ERR_INVALID,
                        "%s is a second full export, which would not remove the items that were "
                        "deleted since %s. Import incremental exports from that time on, or "
                        "truncate the table",
                        e->folder, reached);
    return fail_set(fail, ERR_INVALID,
                    "there is %s: %s begins at %s, but the exports before it end at %s, which the "
                    "next one must have as its ExportFromTime",
                    e->from_ms > reached_ms ? "a gap" : "an overlap", e->folder,
                    order_time_text(e->from_ms, a), reached);
}

/* Returns the export that shows why reached_ms is not the end, or NULL if it is. */
static const struct table_export *find_unreached(struct exports all, int64_t reached_ms)
{
    const struct table_export *later = NULL, *last = all.at;
    for (const struct table_export *e = all.at; e < all.at + all.count; e++) {
        if (e->to_ms > reached_ms && (later == NULL || e->to_ms < later->to_ms))
            later = e;
        last = e->to_ms > last->to_ms ? e : last;
    }
    return later ? later : last->to_ms < reached_ms ? last : NULL;
}

err_t order_exports(struct exports all, const struct position *p, bool overwrites,
                    struct exports *out, struct fail *fail)
{
    int64_t reached_ms = p->reached_ms;
    *out = (struct exports){arena_array(fail->arena, struct table_export, all.count), 0};
    if (p->source.n && !bytes_equal(p->source, all.at->table_id))
        return fail_set(fail, ERR_INVALID,
                        "%s is of another table (%.*s) than the exports that this table has had "
                        "(%.*s)",
                        all.at->folder, BYTES_FMT(all.at->table_id), BYTES_FMT(p->source));
    const struct table_export *e = find_next(all, reached_ms, p->begun_ms);
    if (e == NULL && p->begun_ms)
        return fail_set(fail, ERR_INVALID,
                        "the import of the export that ends at %s is incomplete: finish it first, "
                        "or truncate the table",
                        order_time_text(p->begun_ms, fail->arena));
    for (; e; e = find_next(all, reached_ms, 0)) {
        TRY(check_kind(e, overwrites, fail));
        out->at[out->count++] = *e;
        reached_ms = e->to_ms;
    }
    e = find_unreached(all, reached_ms);
    return e ? refuse(e, reached_ms, fail) : OK;
}
