/* The entries that an index has under many terms, in the order of rows (see find.h).
 *
 * They lie by terms, so all of them are looked at, and the first ones in the order of rows are
 * kept. Where so many match that reading the rows from the first on finds enough sooner, the search
 * is given up: it costs m looks, and a scan of n rows finds w of them after w * n / m. Some rows
 * are read first, as m may be so large that no look is worth it. */
#include "storage/index/find.h"

#include "cql/base/order.h"
#include "storage/catalogue.h"

#include <stdlib.h>

/* Bounds of what is looked at and kept at a time. A row that is scanned costs about 1.5 looks. */
enum { LOOKS_MIN = 1024, LOOKS_MAX = 32768, ROWS_AT_ONCE = 1024, KEPT_BYTES_MAX = 4 << 20 };
/* The most entries that one search checks for being stale. */
enum { VALIDATED_MAX = 4096 };
/* Rows that tell how many looks there are, and how many of them one partition may have. */
enum { SAMPLE_ROWS = 128, SAMPLE_BYTES = 256 << 10, SAMPLE_OF_PARTITION = 4 };
/* Dead entries are no sign that a scan would find rows soon. They count only to bound the time. */
enum { DEAD_PER_LOOK = 16 };
/* Fewer tell nothing. */
enum { SAMPLE_ROWS_MIN = 64, SAMPLE_FOUND_MIN = 4 };

struct place {
    size_t at;
    /* The entry's term follows these n bytes. */
    uint32_t n, term_n;
};

/* What stands behind the terms of the entries that are kept. */
struct kept {
    struct buf bytes, other;
    struct place *places;
    size_t count, cap;
    size_t most;
    /* Some were left out: all behind the last of the first `most`. */
    bool cut;
};

static struct bytes bytes_at(const struct buf *b, const struct place *p)
{
    return bytes_of(b->p + p->at, p->n);
}

static int compare(const void *a, const void *b, void *bytes)
{
    return bytes_compare(bytes_at(bytes, a), bytes_at(bytes, b));
}

/* Sorts them, and leaves out what is there twice or not needed. */
static void shrink(struct kept *k)
{
    struct buf swap = k->bytes;
    size_t count = 0;
    if (k->count > 1)
        qsort_r(k->places, k->count, sizeof *k->places, compare, &k->bytes);
    k->other.n = 0;
    for (size_t i = 0; i < k->count; i++) {
        struct bytes b = bytes_at(&k->bytes, &k->places[i]);
        if (count && bytes_equal(b, bytes_at(&k->other, &k->places[count - 1])))
            continue;
        if (count == k->most || (count && k->other.n + b.n > KEPT_BYTES_MAX)) {
            k->cut = true;
            k->most = count;
            break;
        }
        uint32_t term_n = k->places[i].term_n;
        k->places[count++] = (struct place){k->other.n, (uint32_t)b.n, term_n};
        buf_put(&k->other, b.p, b.n + term_n);
    }
    k->count = count;
    k->bytes = k->other;
    k->other = swap;
}

static void keep(struct kept *k, struct bytes term, struct bytes rest)
{
    if (k->cut && bytes_compare(rest, bytes_at(&k->bytes, &k->places[k->most - 1])) >= 0)
        return;
    if (k->count == k->cap) {
        k->cap = k->cap ? 2 * k->cap : 64;
        k->places = xrealloc(k->places, k->cap * sizeof *k->places);
    }
    k->places[k->count++] = (struct place){k->bytes.n, (uint32_t)rest.n, (uint32_t)term.n};
    buf_put_bytes(&k->bytes, rest);
    buf_put_bytes(&k->bytes, term);
    if (k->count >= 2 * k->most || k->bytes.n > 2 * KEPT_BYTES_MAX)
        shrink(k);
}

/* A term that was cut may go on with anything. */
static bool has_part(struct bytes term, struct bytes part)
{
    return part.n == 0 || term.n >= TERM_BYTES_MAX ||
           memmem(term.p, term.n, part.p, part.n) != NULL;
}

static uint64_t root(uint64_t n)
{
    uint64_t low = 0, high = UINT32_MAX;
    while (low < high) {
        uint64_t middle = (low + high + 1) / 2;
        if (middle * middle <= n)
            low = middle;
        else
            high = middle - 1;
    }
    return low;
}

uint64_t store_count_rows(const struct store *s, const struct table *t)
{
    return catalogue_rows(&s->tables, t) + memtable_entries(s->active) +
           (s->frozen ? memtable_entries(s->frozen) : 0);
}

/* How many may match, for a search to cost less than a scan. */
static uint64_t looks_max(uint64_t rows, size_t wanted)
{
    uint64_t most = root(rows * wanted + rows * wanted / 2);
    return most < LOOKS_MIN ? LOOKS_MIN : most > LOOKS_MAX ? LOOKS_MAX : most;
}

/* --- A sample --------------------------------------------------------------------------------- */

/* True if the row has an entry that is to be looked at. */
static bool is_looked_at(const struct find *f, const struct terms *terms)
{
    for (size_t i = 0; i < terms->count; i++)
        for (size_t k = 0; k < f->ranges_count; k++)
            if (bytes_compare(f->ranges[k].lower, terms->items[i]) <= 0 &&
                bytes_compare(terms->items[i], f->ranges[k].upper) < 0)
                return true;
    return false;
}

/* How many of the rows from x->from on have such entries, of how many. */
static err_t sample(const struct terms_search *x, struct arena *a, struct buf *page,
                    uint64_t *found, uint64_t *of)
{
    struct read_sources sources = {0};
    struct read_command cmd = read_command_of_table(x->table, x->now_s);
    cmd.start = token_load(x->from.p);
    cmd.want_static = true;
    cmd.partition_limit = SAMPLE_OF_PARTITION;
    struct read_budget budget = {.rows_max = SAMPLE_ROWS,
                                 .bytes_max = SAMPLE_BYTES,
                                 .scanned_max = 4 * SAMPLE_ROWS,
                                 .leaves_cold = x->leaves_cold};
    struct read_position pos = {0};
    uint64_t seq;
    bool more;
    page->n = 0;
    *found = *of = 0;
    TRY(store_read_sources(x->store, &sources, &cmd, &pos, &budget, a, page, &more, &seq));
    struct result_ops it = result_ops(buf_bytes(page));
    while (result_next_op(&it)) {
        struct terms terms;
        bool is_static = it.op.kind == OP_STATIC_ROW;
        if (it.op.kind != OP_ROW && !is_static)
            continue;
        TRY(terms_of_row(x->table, x->index, it.pk, is_static, is_static ? bytes_str("") : it.op.ck,
                         it.op.body, a, &terms));
        *found += is_looked_at(x->find, &terms);
        ++*of;
    }
    return it.err;
}

/* --- The search ------------------------------------------------------------------------------- */

/* Takes the entries of an answer of read_sources(). */
static err_t take_entries(const struct terms_search *x, const struct buf *page, struct kept *k)
{
    struct result_ops it = result_ops(buf_bytes(page));
    while (result_next_row(&it)) {
        size_t n = term_bytes(x->table, x->index, it.op.ck);
        struct bytes rest = bytes_skip(it.op.ck, n);
        if (bytes_compare(rest, x->from) >= 0 && bytes_compare(rest, x->to) < 0 &&
            has_part(bytes_of(it.op.ck.p, n), x->find->part))
            keep(k, bytes_of(it.op.ck.p, n), rest);
    }
    return it.err;
}

static err_t look_up_entries(const struct terms_search *x, struct arena *a, struct buf *page,
                             struct kept *k)
{
    struct read_sources sources = {0};
    struct bytes key = bytes_str("");
    struct read_command cmd = {.table = x->index->entries,
                               .now_s = x->now_s,
                               .keys = &key,
                               .keys_count = 1,
                               .slices = x->find->ranges,
                               .slices_count = x->find->ranges_count,
                               .bodies_unneeded = true};
    struct read_budget budget = {.rows_max = ROWS_AT_ONCE,
                                 .bytes_max = SIZE_MAX,
                                 .scanned_max = 2 * ROWS_AT_ONCE,
                                 .leaves_cold = x->leaves_cold};
    struct read_position pos = {0};
    uint64_t seq, rows = store_count_rows(x->store, x->table), most = looks_max(rows, k->most),
                  found, of;
    bool more = true;
    if (rows > 2 * most) {
        TRY(sample(x, a, page, &found, &of));
        if (of >= SAMPLE_ROWS_MIN && found >= SAMPLE_FOUND_MIN && found * rows > 2 * most * of)
            return ERR_UNINDEXED;
    }
    while (more) {
        page->n = 0;
        TRY(store_read_sources(x->store, &sources, &cmd, &pos, &budget, a, page, &more, &seq));
        TRY(take_entries(x, page, k));
        if (more && sources.rows_read + sources.tombstones_read / DEAD_PER_LOOK > most)
            return ERR_UNINDEXED;
    }
    return OK;
}

err_t find_terms(const struct terms_search *x, size_t wanted, struct buf *out, bool *more)
{
    struct kept k = {.most = wanted};
    struct arena a;
    arena_init(&a, 0);
    err_t err = look_up_entries(x, &a, out, &k);
    out->n = 0;
    shrink(&k);
    /* Also if there are too many, since they may all be stale. A row stays in the list in any case:
     * it may have another of the terms. */
    for (size_t i = 0; i < k.count && i < VALIDATED_MAX && (err == OK || err == ERR_UNINDEXED);
         i++) {
        struct bytes rest = bytes_at(&k.bytes, &k.places[i]);
        arena_reset(&a);
        find_bury_entry(x, bytes_of(rest.p + rest.n, k.places[i].term_n), rest, &a);
    }
    if (err == OK) {
        result_begin_partition(out, bytes_str(""));
        for (size_t i = 0; i < k.count; i++)
            op_put_row(out, bytes_at(&k.bytes, &k.places[i]), bytes_str(""));
        op_put_end(out);
        *more = k.cut;
    }
    buf_free(&k.bytes);
    buf_free(&k.other);
    free(k.places);
    arena_free(&a);
    return err;
}

/* Sets *count to the number of entries for a search, if that is lower. */
static err_t count_entries(struct store *s, const struct index *index, const struct find *f,
                           bool leaves_cold, uint32_t *count)
{
    struct arena a;
    struct buf page = {0};
    struct read_sources sources = {0};
    struct bytes key = bytes_str("");
    struct slice one = {0};
    struct read_budget budget = {.rows_max = *count,
                                 .bytes_max = SIZE_MAX,
                                 .scanned_max = 2 * *count,
                                 .leaves_cold = leaves_cold};
    struct read_position pos = {0};
    uint64_t seq;
    bool more;
    arena_init(&a, 0);
    if (f->ranges_count == 0)
        one = terms_alike(f->term, &a);
    struct read_command cmd = {.table = index->entries,
                               .keys = &key,
                               .keys_count = 1,
                               .slices = f->ranges_count ? f->ranges : &one,
                               .slices_count = f->ranges_count ? f->ranges_count : 1,
                               .bodies_unneeded = true};
    err_t err = store_read_sources(s, &sources, &cmd, &pos, &budget, &a, &page, &more, &seq);
    if (s->has_writer || err != OK)
        store_reader_reset(s);
    buf_free(&page);
    arena_free(&a);
    if (err == OK && !more && sources.rows_read < *count)
        *count = (uint32_t)sources.rows_read;
    return err;
}

uint32_t store_count_found(struct store *s, const struct table *t, const struct find *f,
                           uint32_t most)
{
    const struct index *index = find_index(s, t, f->slot);
    uint32_t count = most;
    return index && most && count_entries(s, index, f, false, &count) == OK ? count : most;
}

err_t store_check_view(struct store *s, const struct read_command *cmd, bool leaves_cold)
{
    const struct table *base = cmd->table->base;
    const struct index *x = find_index(s, base, cmd->find->slot);
    struct find any = {.slot = cmd->find->slot, .term = TERM_ANY};
    uint32_t count = 1;
    if (x == NULL || x->engine != INDEX_VIEW || x->slot != cmd->table->slot || store_lacks(s, base))
        return ERR_UNINDEXED;
    err_t err = count_entries(s, x, &any, leaves_cold, &count);
    return err == ERR_WOULD_BLOCK ? err : count ? ERR_UNINDEXED : OK;
}
