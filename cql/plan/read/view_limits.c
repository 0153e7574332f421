/* How much a read of a view asks for and holds, and when it scans the base table instead. Apart
 * from view_partition_is_complete() and partition_most, these are estimates that only affect the
 * cost: a read that has asked for too little asks again. */
#include "cql/plan/read/view_read.h"

#include "cql/base/order.h"

/* So many bytes of rows are held at a time: where there are no pages, and beyond what a page has
 * room for. */
enum { HELD_BYTES_MAX = 32 << 20, HELD_BYTES_MORE = 64 << 10 };
/* What a row costs beyond its bytes, if it is scanned and if it is read by its key. The unit is the
 * cost of one stored byte. */
enum { SCANNED_ROW_COST = 64, LOOK_COST = 1024 };
/* The most entries of one search, and how many more it asks for for each one that was of no use. */
enum { ENTRIES_MAX = 4096, ENTRIES_GROWTH = 8 };
/* So many rows are read by their entries before they count as a sample. */
enum { SAMPLE_LOOKS = 512 };

/* Returns the fewest rows that complete a partition, or UINT64_MAX. A group ends with the first row
 * of the next one. */
static uint64_t partition_rows(const struct select_run *r)
{
    const struct select *q = r->select;
    if (select_shows_first_rows(q))
        return 1;
    if (q->is_aggregate || r->per_partition == UINT64_MAX || (q->groups && q->group_ck == 0))
        return UINT64_MAX;
    return r->per_partition + q->groups;
}

void view_limits_init(struct select_run *r)
{
    struct view_read *v = r->view_read;
    const struct select *q = r->select;
    uint64_t rows = partition_rows(r);
    bool is_exact =
        (!q->groups || select_shows_first_rows(q)) && v->filters.count == r->filters.count;
    v->partition_most = is_exact ? rows : UINT64_MAX;
    if (r->command.is_range && q->table->ck_count && rows < ENTRIES_MAX)
        v->search.quota = (uint32_t)rows;
    v->begun = r->position.set ? token_of_key(r->position.pk) : r->command.start;
}

bool view_partition_is_complete(const struct select_run *r)
{
    return r->in_partition && (r->partition_skip || (select_shows_first_rows(r->select) &&
                                                     r->select->groups && r->group_open));
}

/* Returns how many more result rows are wanted, or UINT64_MAX. */
static uint64_t results_left(const struct select_run *r)
{
    if (r->select->is_aggregate || r->select->post_order)
        return UINT64_MAX;
    return select_results_left(r);
}

void view_limits_set(struct select_run *r)
{
    struct view_read *v = r->view_read;
    v->most = r->select->groups ? SIZE_MAX : (size_t)min_u64(results_left(r), SIZE_MAX);
    v->most_bytes = HELD_BYTES_MAX;
    if (r->page_end != SIZE_MAX)
        v->most_bytes = HELD_BYTES_MORE + (r->page_end > r->rows->n ? r->page_end - r->rows->n : 0);
}

/* Returns about how many more rows of the view are needed, or UINT64_MAX. */
static uint64_t rows_left(const struct select_run *r)
{
    uint64_t results = results_left(r);
    if (results > INT32_MAX)
        return UINT64_MAX;
    if (!r->select->groups)
        return results;
    uint64_t group_rows = r->view_read->search.taken / (r->emitted + 1ull) + 1;
    return (results + 1) * min_u64(group_rows, INT32_MAX);
}

/* Returns how many more rows the entries probably name. Those of one partition may end at any
 * time. Partitions are spread evenly over a range, so the part that has been passed is a sample. */
static uint64_t looks_ahead(const struct select_run *r)
{
    const struct view_read *v = r->view_read;
    const struct view_search *s = &v->search;
    struct token at;
    if (!r->command.is_range || s->looks < SAMPLE_LOOKS || s->is_inside ||
        !view_search_token(s, &at) || at.value == v->begun.value)
        return s->looks;
    uint64_t passed = (uint64_t)at.value - (uint64_t)v->begun.value;
    uint64_t rest = (uint64_t)r->command.end.value - (uint64_t)at.value;
    return s->looks * min_u64(max_u64(rest / passed, 1), INT32_MAX);
}

bool view_scan_is_cheaper(const struct select_run *r)
{
    const struct view_read *v = r->view_read;
    const struct view_search *s = &v->search;
    const struct select *q = r->select;
    uint64_t rows = v->options.base_rows, wanted = rows_left(r), found = s->count - s->next, left;
    bool reads_on = r->command.is_range && s->quota == 0;
    if (s->source == SOURCE_NONE ||
        (reads_on && (q->is_aggregate || (!r->paged && r->limit_left == UINT64_MAX))))
        return true;
    if (rows == 0 || s->looks == 0 || s->source != SOURCE_LOCAL)
        return false;
    /* As many rows as were looked at for each one that was of use, until a page is full. */
    if (s->taken && wanted > v->most_bytes * s->taken / (s->taken_bytes + 1))
        wanted = v->most_bytes * s->taken / (s->taken_bytes + 1);
    left = wanted < rows ? wanted * s->looks / (s->taken + 1) : rows;
    if (!s->more && left > found)
        left = found;
    if (!reads_on)
        left = min_u64(left, looks_ahead(r) + found);
    if (left < min_u64(found, s->batch_rows)) /* the next batch is read as a whole */
        left = min_u64(found, s->batch_rows);
    uint64_t row_bytes = v->options.base_bytes / rows;
    return left * (LOOK_COST + row_bytes) > rows * (SCANNED_ROW_COST + row_bytes);
}

uint32_t select_view_rows_wanted(const struct select_run *r)
{
    const struct view_search *s = &r->view_read->search;
    if (s->reading != VIEW_ENTRIES)
        return ENTRIES_MAX;
    uint64_t rows = min_u64(rows_left(r), ENTRIES_MAX);
    uint64_t useless = s->looks - min_u64(s->taken, s->looks);
    if ((!r->command.is_range || s->is_inside) && partition_rows(r) != UINT64_MAX) {
        rows = min_u64(rows, partition_rows(r));
        useless = s->passed;
    } else if (r->filters.count) {
        rows = ENTRIES_MAX;
    } else if (s->quota) {
        rows *= 2; /* see view_search_begin() */
    }
    return (uint32_t)min_u64(rows + rows / 64 + 1 + ENTRIES_GROWTH * useless, ENTRIES_MAX);
}
