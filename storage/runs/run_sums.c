/* See run_sums.h. The job goes from one leaf that needs work to the next: one in which an unsummed
 * run has entries, or whose record is outdated. The leaves between are only marked as summed. */
#include "storage/runs/run_sums.h"

#include "cql/base/order.h"
#include "storage/jobs/flush_priv.h"

/* So many leaves that need no work count as one entry. */
enum { LEAVES_OF_ENTRY = 8 };

/* What one step has at hand. */
struct summing {
    struct run_job *job;
    struct run_sums *state;
    struct kv_txn *txn;
    struct run_list *list;
    struct level_view level;
    struct merged_view view;
    struct leaf_walk walk;
    /* The runs that the job was asked for are the first so many. */
    size_t asked_count;
    /* For each run, a leaf before which it has no entries that are still to be summed. */
    uint32_t next_leaf[RUNS_MAX];
    struct token_set passed;
    uint64_t work, work_max, puts;
};

void run_sums_free(struct run_sums *s)
{
    buf_free(&s->corrections);
    run_delta_free(&s->delta);
}

/* --- One leaf --------------------------------------------------------------------------------- */

static void begin_next_run(struct summing *x)
{
    run_delta_begin(&x->state->delta, x->job->table, tree_leaf_after(x->state->leaf));
}

/* Keeps the corrections of the runs that are summed, unless the level has changed. */
static err_t begin_leaf(struct summing *x, uint32_t leaf, struct leaf_stretch runs)
{
    struct run_sums *s = x->state;
    struct leaf_walk *w = &x->walk;
    struct bucket_sums sums = {0};
    TRY(leaf_walk_seek(w, leaf));
    bool is_stored = w->leaf == leaf, is_outdated = is_stored && w->is_outdated;
    struct bytes stored = is_stored ? w->corrections : BYTES_NULL;
    uint64_t owners = corrections_owners(stored, x->list);
    s->leaf = leaf;
    s->basis = corrections_basis(x->job->table, is_stored ? &w->sums : &sums);
    s->lacking = runs.unsummed | (is_outdated ? runs.summed : 0);
    s->corrections.n = 0;
    for (size_t i = 0; i < x->list->count; i++) {
        if (!(owners & runs.summed & 1ull << i))
            continue;
        bucket_sums_clear(&sums);
        corrections_add(stored, x->list, 1ull << i, &sums);
        corrections_put(&s->corrections, &x->list->runs[i], &sums);
    }
    bucket_sums_free(&sums);
    begin_next_run(x);
    return is_stored && !w->is_trusted ? ERR_CORRUPT : OK;
}

/* Stores the record, unless some run is still lacking when the work is used up. */
static err_t sum_leaf(struct summing *x)
{
    struct run_sums *s = x->state;
    for (; s->lacking; s->lacking &= s->lacking - 1, begin_next_run(x)) {
        size_t run = (size_t)__builtin_ctzll(s->lacking);
        err_t err = x->next_leaf[run] > s->leaf
                        ? ERR_NOT_FOUND
                        : run_delta_some(&s->delta, &x->view, run + 1, tree_leaf_last(s->leaf),
                                         x->work_max, &x->work);
        if (err != ERR_NOT_FOUND)
            return err;
        if (s->delta.has_entries)
            corrections_put(&s->corrections, &x->list->runs[run], &s->delta.sums);
    }
    x->puts++;
    x->work += 1 + s->corrections.n / WORK_BYTES;
    return corrections_store(x->txn, x->list->kv_slot, s->leaf, s->basis,
                             buf_bytes(&s->corrections));
}

/* --- Finding the next leaf -------------------------------------------------------------------- */

/* Lowers *end to the first leaf from `leaf` on in which one of these runs has an entry. */
static err_t find_entries(struct summing *x, uint64_t runs, uint32_t leaf, uint32_t *end)
{
    for (; runs; runs &= runs - 1) {
        size_t run = (size_t)__builtin_ctzll(runs);
        struct scan_entry from = {.token = tree_leaf_after(leaf), .pk = BYTES_NULL};
        struct source_scan scan = {0};
        err_t err = OK;
        if (x->next_leaf[run] <= leaf) {
            source_scan_begin(&scan, &x->view, run + 1, &from, TOKEN_MAX);
            err = source_scan_next(&scan);
            /* Damage may be anywhere from here on, and each leaf finds out for itself. */
            x->next_leaf[run] = err == OK              ? tree_leaf(scan.entry.token)
                                : err == ERR_NOT_FOUND ? TREE_LEAVES
                                                       : leaf;
            entry_scan_end(&scan.scan);
        }
        if (err == ERR_IO)
            return err;
        *end = x->next_leaf[run] < *end ? x->next_leaf[run] : *end;
    }
    return OK;
}

/* Lowers *end to the first leaf from `leaf` on whose record has anything but valid corrections of
 * summed runs. */
static err_t find_outdated(struct summing *x, uint64_t summed, uint32_t leaf, uint32_t *end)
{
    struct leaf_walk *w = &x->walk;
    if (leaf >= *end)
        return OK;
    TRY(leaf_walk_seek(w, leaf));
    while (w->leaf < *end && !w->is_outdated &&
           !(corrections_owners(w->corrections, x->list) & ~summed))
        TRY(leaf_walk_next(w));
    *end = w->leaf < *end ? w->leaf : *end;
    return OK;
}

/* A later run than the job's is left alone, unless another job has summed it. */
static struct leaf_stretch stretch_at(const struct summing *x, uint32_t leaf, uint32_t end)
{
    struct leaf_stretch s = leaf_stretch_at(x->list, x->list->count, leaf, end);
    uint64_t asked = (1ull << x->asked_count) - 1;
    if (x->job->sweep->sums_again) {
        s.unsummed |= s.summed & asked;
        s.summed &= ~asked;
    }
    s.unsummed &= asked;
    return s;
}

static void pass(struct summing *x, uint32_t leaf, uint32_t end)
{
    if (leaf == end)
        return;
    token_set_add(&x->passed, tree_leaf_after(leaf), tree_leaf_last(end - 1));
    x->job->place.done = tree_leaf_last(end - 1);
    x->state->leaves += end - leaf;
    x->work += 1 + (end - leaf) / LEAVES_OF_ENTRY;
}

/* Goes on with the leaves of a span, up to and with the next one that needs work. */
static err_t sum_next(struct summing *x, struct token_span span)
{
    struct run_sums *s = x->state;
    if (s->lacking == 0) {
        uint32_t leaf = s->leaf = tree_leaf((struct token){span.after.value + 1});
        uint64_t most = leaf + 1 + (x->work_max - x->work) * LEAVES_OF_ENTRY;
        struct leaf_stretch runs =
            stretch_at(x, leaf, (uint32_t)min_u64(tree_leaf(span.to) + 1, most));
        uint32_t next = runs.end;
        TRY(find_entries(x, runs.unsummed, leaf, &next));
        TRY(find_outdated(x, runs.summed, leaf, &next));
        pass(x, leaf, next);
        if (next == runs.end)
            return OK;
        s->leaf = next;
        TRY(begin_leaf(x, next, runs));
    }
    TRY(sum_leaf(x));
    if (s->lacking == 0)
        pass(x, s->leaf, s->leaf + 1);
    return OK;
}

/* --- The transaction -------------------------------------------------------------------------- */

/* Lookups that hit one in so many blocks cost as much as reading all of them. */
static bool reads_sequentially(const struct summing *x)
{
    const struct sweep *w = x->job->sweep;
    uint64_t blocks = x->level.table->blocks.block_bytes / BLOCK_BYTES;
    return w->level_lookups * SEQUENTIAL_GAP_MAX > blocks * w->summed_leaves / TREE_LEAVES;
}

static err_t open_sources(struct summing *x)
{
    struct run_job *j = x->job;
    const struct level_table *record = catalogue_record(&j->tables, j->table);
    x->level = (struct level_view){.table = record,
                                   .map = {.txn = x->txn,
                                           .slot = record->kv_slot,
                                           .state = &record->blocks,
                                           .memory = map_memory_new()},
                                   .hash_seed = j->slices.hash_seed,
                                   .uses_filter = record->filter.state != FILTER_NONE};
    x->view = (struct merged_view){.table = j->table, .level = &x->level};
    x->walk = (struct leaf_walk){.table = j->table, .kv_slot = record->kv_slot};
    TRY(kv_slot_create(x->txn, LEVEL_TREE_SLOT));
    TRY(kv_cursor_new(x->txn, record->kv_slot, &x->level.map.kv));
    TRY(kv_cursor_new(x->txn, LEVEL_TREE_SLOT, &x->walk.tree));
    TRY(kv_cursor_new(x->txn, LEVEL_TREE_SLOT, &x->walk.records));
    if (reads_sequentially(x))
        kv_cursor_walks(x->level.map.kv);
    for (size_t i = 0; i < x->list->count; i++) {
        TRY(run_reader_begin(&j->slices.readers[i], &x->list->runs[i], j->slices.hash_seed));
        x->view.runs[x->view.runs_count++] = &j->slices.readers[i];
        x->asked_count += x->list->runs[i].first <= j->sweep->last;
    }
    return OK;
}

static void close_sources(struct summing *x)
{
    kv_cursor_free(x->level.map.kv);
    kv_cursor_free(x->walk.tree);
    kv_cursor_free(x->walk.records);
    map_memory_free(x->level.map.memory);
    leaf_walk_free(&x->walk);
}

/* A step that has continued a leaf begins no other, so that the job can end. */
static err_t sum_some(struct summing *x)
{
    struct run_job *j = x->job;
    bool goes_on = x->state->lacking == 0;
    struct token_span span;
    do {
        if (!token_set_next(&j->sweep->tokens, j->place.done, &span)) {
            j->place.done = TOKEN_MAX;
            break;
        }
        TRY(sum_next(x, span));
    } while (goes_on && x->work < x->work_max && kv_write_pages(x->txn) < TXN_PAGES_MAX);
    return OK;
}

/* Commits unless nothing has changed. */
static err_t commit(struct summing *x)
{
    struct run_job *j = x->job;
    if (!run_list_set_summed(x->list, x->asked_count, &x->passed) && x->puts == 0) {
        kv_write_abort(x->txn);
        return OK;
    }
    uint64_t written = kv_written_bytes(j->store->env);
    err_t err = store_format_raise(j->store, x->txn, LEVEL_FORMAT_CORRECTIONS);
    TRY(kv_write_end(x->txn, err == OK ? run_lists_store(&j->tables.runs, x->txn, x->list) : err));
    j->written_bytes += kv_written_bytes(j->store->env) - written;
    return OK;
}

/* A sweep deals with damage, and frees what a large deletion covers. A run that cannot be opened
 * may have anything. */
static struct token_span tokens_to_sweep(const struct summing *x, err_t err)
{
    const struct run_sums *s = x->state;
    struct token token = s->delta.partition.token;
    if (x->view.runs_count < x->list->count)
        return (struct token_span){TOKEN_MIN, TOKEN_MAX};
    return err == ERR_FULL ? (struct token_span){token_before(token), token}
                           : (struct token_span){tree_leaf_after(s->leaf), tree_leaf_last(s->leaf)};
}

err_t run_sums_step(struct run_job *j, uint64_t work_max)
{
    struct summing x = {.job = j,
                        .state = &j->sums,
                        .list = catalogue_runs(&j->tables, j->table),
                        .work_max = work_max};
    struct token done = j->place.done;
    TRY(kv_write_begin(j->store->env, &x.txn));
    err_t err = open_sources(&x);
    if (err == OK)
        err = sum_some(&x);
    close_sources(&x);
    if (err == OK)
        err = commit(&x);
    else
        kv_write_abort(x.txn);
    token_set_free(&x.passed);
    if (err != ERR_CORRUPT && err != ERR_FULL)
        return err;
    j->sums.to_sweep = tokens_to_sweep(&x, err);
    j->sums.lacking = 0;
    j->place.done = done;
    return OK;
}
