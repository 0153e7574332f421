/* See merged_scan.h. Each source is walked on its own, and the least of their entries comes next.
 * A partition that one source has alone needs no lookup. */
#include "storage/runs/merged_scan.h"

#include "cql/base/order.h"
#include "storage/level/entry_times.h"

#include <stdlib.h>

/* --- One source ------------------------------------------------------------------------------- */

/* Moves *after behind the void tokens that follow it, and sets s->live_to. */
static void find_live(struct source_scan *s, struct token *after)
{
    struct token_span x;
    s->live_to = s->to;
    while (s->run && token_set_next(&s->run->void_tokens, *after, &x) &&
           x.after.value < s->to.value) {
        if (x.after.value > after->value) {
            s->live_to = x.after;
            break;
        }
        *after = x.to;
    }
    s->is_live = after->value < s->live_to.value;
}

static void begin_behind_token(struct source_scan *s, struct token after)
{
    uint64_t skipped = s->scan.skipped;
    find_live(s, &after);
    if (s->is_live)
        entry_scan_begin(&s->scan, s->view, after, s->live_to);
    s->scan.skipped = skipped;
}

void source_scan_begin(struct source_scan *s, const struct merged_view *v, size_t source,
                       const struct scan_entry *behind, struct token to)
{
    struct token before = token_before(behind->token);
    s->view = merged_source(v, source);
    s->run = source ? v->runs[source - 1]->run : NULL;
    s->to = to;
    s->is_taken = true;
    if (bytes_is_null(behind->pk) ||
        (s->run && token_set_has(&s->run->void_tokens, behind->token))) {
        begin_behind_token(s, behind->token);
        return;
    }
    find_live(s, &before);
    entry_scan_resume(&s->scan, s->view, behind->token, behind->pk, behind->kind, behind->ck,
                      s->live_to);
}

err_t source_scan_next(struct source_scan *s)
{
    for (; s->is_live; begin_behind_token(s, s->live_to)) {
        s->scan.recent = s->recent;
        err_t err = entry_scan_next(&s->scan, &s->entry);
        if (err != ERR_NOT_FOUND)
            return err == OK && s->run && s->entry.state != SCAN_GOOD ? ERR_CORRUPT : err;
    }
    return ERR_NOT_FOUND;
}

/* --- The beginning and the end ---------------------------------------------------------------- */

/* A run is older if the next one was made before that time. Timestamps are mostly older than the
 * arrival, and a search for recent entries may miss some. */
static bool is_older(const struct merged_view *v, size_t source, int64_t since_us)
{
    if (source == 0)
        return v->level_is_older;
    return source < v->runs_count && v->runs[source]->run->made_s < since_us / 1000000;
}

void merged_scan_begin(struct merged_scan *s, const struct merged_view *v,
                       const struct scan_entry *behind, struct token to, struct recency recent)
{
    s->view = v;
    s->count = 1 + v->runs_count;
    s->sources = xcalloc(s->count, sizeof *s->sources);
    s->is_recent = recent.since_us != 0;
    s->resumes = !bytes_is_null(behind->pk);
    s->first = *behind;
    for (size_t i = 0; i < s->count; i++) {
        s->sources[i].recent = recent;
        if (!s->is_recent || !is_older(v, i, recent.since_us))
            source_scan_begin(&s->sources[i], v, i, behind, to);
    }
}

uint64_t merged_scan_skipped(const struct merged_scan *s)
{
    uint64_t skipped = 0;
    for (size_t i = 0; i < s->count; i++)
        skipped += s->sources[i].scan.skipped;
    return skipped;
}

void merged_scan_end(struct merged_scan *s)
{
    for (size_t i = 0; i < s->count; i++)
        entry_scan_end(&s->sources[i].scan);
    free(s->sources);
    merged_partition_free(&s->partition);
}

/* --- Merging ---------------------------------------------------------------------------------- */

/* What has no key but its token sorts first there. */
static int compare(const struct scan_entry *a, const struct scan_entry *b)
{
    if (a->token.value != b->token.value)
        return a->token.value < b->token.value ? -1 : 1;
    if (a->state == SCAN_NAMELESS || b->state == SCAN_NAMELESS)
        return (b->state == SCAN_NAMELESS) - (a->state == SCAN_NAMELESS);
    int order = partition_compare(a->token, a->pk, b->token, b->pk);
    return order                ? order
           : a->kind != b->kind ? (int)a->kind - (int)b->kind
                                : bytes_compare(a->ck, b->ck);
}

static bool is_in(const struct source_scan *x, struct token token, struct bytes pk)
{
    return x->has_entry && x->entry.token.value == token.value && x->entry.state != SCAN_NAMELESS &&
           bytes_equal(x->entry.pk, pk);
}

/* Finds the source with the least entry, the oldest of equal ones. */
static err_t find_least(struct merged_scan *s, struct source_scan **least)
{
    *least = NULL;
    for (struct source_scan *x = s->sources; x < s->sources + s->count; x++) {
        if (x->is_taken) {
            err_t err = source_scan_next(x);
            if (err != OK && err != ERR_NOT_FOUND)
                return err;
            x->has_entry = err == OK;
            x->is_taken = false;
        }
        if (x->has_entry && (*least == NULL || compare(&x->entry, &(*least)->entry) < 0))
            *least = x;
    }
    return *least ? OK : ERR_NOT_FOUND;
}

/* is_whole: no source has passed or skipped anything of the partition, so their entries tell which
 * of them have it. The partition gets no parts if its entries can be passed on as they are. */
static err_t enter(struct merged_scan *s, const struct scan_entry *e, bool is_whole)
{
    struct merged_partition *p = &s->partition;
    size_t count = 0;
    merged_begin(p, s->view, e->token, e->pk);
    s->in_partition = s->is_new = true;
    for (size_t i = 1; i < s->count; i++) {
        bool has = is_in(&s->sources[i], e->token, e->pk);
        if (!is_whole)
            TRY(run_reader_may_have(s->view->runs[i - 1], e->token, &has));
        count += has;
    }
    if (count == 0 || (is_whole && count == 1 && !is_in(s->sources, e->token, e->pk) &&
                       s->view->table->dropped_count == 0))
        return OK;
    if (!is_whole)
        return merged_find(p, s->count);
    for (size_t i = 0; i < s->count; i++)
        if (is_in(&s->sources[i], e->token, e->pk))
            TRY(merged_add(p, i));
    return OK;
}

static err_t resume(struct merged_scan *s)
{
    struct merged_partition *p = &s->partition;
    struct range_tombstone r;
    s->resumes = false;
    TRY(enter(s, &s->first, false));
    s->in_ranges = s->first.kind == LEVEL_RANGE && p->has_run_tombstones;
    if (!s->in_ranges)
        return OK;
    err_t err = merged_next_range(p, 0, p->count, s->first.ck, UINT64_MAX, &r);
    s->ranges_from = err != OK                           ? slice_all.upper
                     : bytes_equal(r.lower, s->first.ck) ? r.upper
                                                         : r.lower;
    return err == ERR_NOT_FOUND ? OK : err;
}

static void tell(struct merged_scan *s, enum level_kind kind, struct bytes ck, struct bytes payload,
                 struct scan_entry *out)
{
    *out = (struct scan_entry){.state = payload.n ? SCAN_GOOD : SCAN_GONE,
                               .token = s->partition.token,
                               .pk = buf_bytes(&s->partition.pk),
                               .kind = kind,
                               .ck = ck,
                               .payload = payload};
}

/* After the last one it moves the sources behind their own, and returns ERR_NOT_FOUND. */
static err_t next_range(struct merged_scan *s, struct scan_entry *out)
{
    struct merged_partition *p = &s->partition;
    struct range_tombstone r;
    err_t err = merged_next_range(p, 0, p->count, s->ranges_from, UINT64_MAX, &r);
    if (err == OK) {
        s->ranges_from = r.upper;
        tell(s, LEVEL_RANGE, r.lower, merged_range_payload(p, &r), out);
    }
    if (err != ERR_NOT_FOUND)
        return err;
    s->in_ranges = false;
    tell(s, LEVEL_RANGE, slice_all.upper, BYTES_NULL, out);
    for (size_t i = 0; i < s->count; i++)
        if (s->sources[i].is_live &&
            (s->sources[i].is_taken || is_in(&s->sources[i], out->token, out->pk)))
            source_scan_begin(&s->sources[i], s->view, i, out, s->sources[i].to);
    return ERR_NOT_FOUND;
}

/* Takes the entries with the key of the least one, and returns how many they are. */
static size_t take_equal(struct merged_scan *s, struct source_scan *least)
{
    size_t count = 0;
    for (struct source_scan *x = least; x < s->sources + s->count; x++)
        count += x->is_taken = x->has_entry && compare(&x->entry, &least->entry) == 0;
    return count;
}

static err_t merge_taken(struct merged_scan *s, const struct scan_entry *e, struct scan_entry *out)
{
    struct merged_partition *p = &s->partition;
    struct bytes payload = BYTES_NULL;
    struct deletion covering;
    if (s->is_recent || e->kind == LEVEL_HEADER) {
        err_t err = merged_get(p, e->kind, e->ck, &payload);
        tell(s, e->kind, e->ck, err == OK ? payload : BYTES_NULL, out);
        return err == ERR_NOT_FOUND ? OK : err;
    }
    TRY(merged_covering(p, p->count, e->kind, e->ck, &covering));
    p->body = BYTES_NULL;
    for (size_t i = 0; i < s->count; i++)
        if (s->sources[i].is_taken)
            TRY(merged_add_body(p, i, s->sources[i].entry.payload, covering));
    tell(s, e->kind, e->ck, p->body, out);
    return OK;
}

static bool is_recent(const struct merged_scan *s, const struct scan_entry *e)
{
    for (const struct source_scan *x = s->sources; x < s->sources + s->count; x++)
        if (x->is_taken && entry_stamp(e->kind, x->entry.payload) >= x->recent.since_us)
            return true;
    return false;
}

/* Sets *is_told unless the range tombstones of the partition are to be merged first. */
static err_t next_of_sources(struct merged_scan *s, struct scan_entry *out, bool *is_told)
{
    struct merged_partition *p = &s->partition;
    struct source_scan *least;
    TRY(find_least(s, &least));
    const struct scan_entry *e = &least->entry;
    size_t count = take_equal(s, least);
    *out = *e;
    *is_told = true;
    if (e->state == SCAN_NAMELESS)
        return OK;
    bool is_new = !s->in_partition || !is_in(least, p->token, buf_bytes(&p->pk));
    if (s->is_recent && e->state == SCAN_GOOD && e->kind != LEVEL_RANGE && !is_recent(s, e)) {
        out->state = SCAN_GONE;
        return OK;
    }
    if (is_new)
        TRY(enter(s, e, !s->is_recent));
    if (e->kind == LEVEL_RANGE && p->has_run_tombstones) {
        s->in_ranges = true;
        s->ranges_from = slice_all.lower;
        *is_told = false;
        return OK;
    }
    s->is_of_level = least == s->sources && count == 1 && !p->has_run_tombstones && !s->is_recent;
    return p->count == 0 || s->is_of_level || e->state != SCAN_GOOD || e->kind == LEVEL_RANGE
               ? OK
               : merge_taken(s, e, out);
}

err_t merged_scan_next(struct merged_scan *s, struct scan_entry *out)
{
    s->is_of_level = s->count == 1;
    if (s->count == 1) {
        TRY(source_scan_next(s->sources));
        *out = s->sources->entry;
        return OK;
    }
    if (s->resumes)
        TRY(resume(s));
    for (bool is_told = false; !is_told;) {
        err_t err = s->in_ranges ? next_range(s, out) : ERR_NOT_FOUND;
        is_told = err == OK;
        if (err != OK)
            TRY(err == ERR_NOT_FOUND ? next_of_sources(s, out, &is_told) : err);
    }
    out->new_partition = s->is_new;
    s->is_new = false;
    return OK;
}

bool merged_scan_is_of_level(const struct merged_scan *s, const struct scan_entry *last)
{
    for (size_t i = 1; i < s->count; i++)
        if (s->sources[i].has_entry && compare(&s->sources[i].entry, last) <= 0)
            return false;
    return s->is_of_level;
}
