/* The steps of run jobs, on the job's thread: each is one transaction, of a run that is being
 * written or of the level. A job is done when it holds no slice that is written only in part. */
#include "storage/jobs/flush_priv.h"
#include "storage/runs/run_losses.h"

/* A transaction takes no further slice unless it can expect to finish it, and may then do so much
 * more work than its budget. */
enum { WORK_TIMES = 4 };
/* Few gaps between changed blocks are longer than so many times the average. */
enum { GAP_TIMES = 4 };

static bool has_room_for_slice(const struct level_writer *w, uint64_t work, uint64_t work_max,
                               uint64_t pages_before)
{
    uint64_t pages = kv_write_pages(w->view.map.txn);
    return merge_has_room(w, work, work_max) && pages + 2 * (pages - pages_before) < TXN_PAGES_MAX;
}

/* --- Compaction ------------------------------------------------------------------------------- */

static bool is_at_end(const struct run_place *p)
{
    return p->done.value == INT64_MAX;
}

static err_t compact_slices(struct run_job *j, struct run_compaction *c, uint64_t work_max)
{
    struct run_writer *w = &c->writer;
    bool goes_on = j->slices.memtable == NULL, is_written;
    uint64_t pages;
    do {
        pages = kv_write_pages(w->txn);
        if (j->slices.memtable == NULL)
            TRY(run_slices_next(&j->slices, &c->place, TOKEN_MAX));
        TRY(run_writer_add(w, &j->slices.walk, NULL, WORK_TIMES * work_max, &is_written));
        if (is_written)
            run_slices_drop(&j->slices);
    } while (goes_on && is_written && !is_at_end(&c->place) &&
             has_room_for_slice(&w->level, w->work, work_max, pages));
    return OK;
}

static err_t compact(struct run_job *j, uint64_t work_max)
{
    struct run_compaction *c = j->store->runs.compaction;
    struct run_writer *w = &c->writer;
    j->slices.list = &j->list;
    if (w->draft == NULL)
        TRY(run_writer_open(w, j->store, c->bytes, c->partitions));
    err_t err = run_writer_begin(w, j->store, j->table);
    if (err == OK)
        err = compact_slices(j, c, work_max);
    TRY(run_writer_commit(w, err));
    if (j->slices.memtable || !is_at_end(&c->place))
        return OK;
    TRY(run_writer_finish(w));
    j->written_bytes = w->run.identity.bytes;
    c->is_written = true;
    return OK;
}

static err_t replace(struct run_job *j)
{
    struct kv_txn *txn;
    struct run_list *l = catalogue_runs(&j->tables, j->table);
    run_list_replace(l, &j->store->runs.compaction->writer.run);
    TRY(store_write_begin(j->store, &txn));
    return kv_write_end(txn, run_lists_store(&j->tables.runs, txn, l));
}

/* --- Sweep ------------------------------------------------------------------------------------ */

/* A span that is emptied loses its nameless partitions too, or repair would bring their rows back.
 * One is returned only if it is behind the span, or if no more work is allowed. */
static err_t find_in_span(struct level_writer *w, const struct merge_rules *rules,
                          struct token last, uint64_t work_max, uint64_t *work,
                          struct level_partition *p)
{
    if (!rules->drops_all)
        return purge_find_partition(&w->view, p->token, p->pk, p);
    TRY(purge_find_any(&w->view, p->token, p->pk, p));
    while (bytes_is_null(p->pk) && p->token.value <= last.value &&
           merge_has_room(w, *work, work_max)) {
        TRY(purge_nameless(w, p->token, work_max, work));
        TRY(purge_find_any(&w->view, p->token, BYTES_NULL, p));
    }
    return OK;
}

/* Purges the level in a span, as far as the work allows. span->to is set to the last token that is
 * done. horizons NULL: rules.horizon_s holds for all tokens. */
static err_t purge_span(struct table_merge *m, struct merge_rules rules,
                        const struct horizons *horizons, uint64_t work_max, uint64_t *work,
                        struct token_span *span)
{
    struct merge_position position = {0};
    struct level_partition p = {.token = {span->after.value + 1}, .pk = BYTES_NULL};
    struct buf pk = {0};
    bool is_done = true;
    err_t err = find_in_span(&m->w, &rules, span->to, work_max, work, &p);
    while (err == OK && p.token.value <= span->to.value) {
        pk.n = 0;
        buf_put_bytes(&pk, p.pk);
        p = (struct level_partition){.token = p.token, .pk = buf_bytes(&pk)};
        position.phase = MERGE_BEGIN;
        if (horizons)
            rules.horizon_s =
                horizon_for_purge(horizons, rules.table, p.token, rules.merged_s, rules.now_s);
        is_done = merge_has_room(&m->w, *work, work_max);
        if (is_done)
            err = purge_partition(&m->w, &rules, &p, &position, work_max, work, &is_done);
        if (!is_done)
            span->to.value = p.token.value - 1;
        else if (err == OK)
            err = find_in_span(&m->w, &rules, span->to, work_max, work, &p);
    }
    buf_free(&pk);
    buf_free(&position.ck);
    return err == ERR_NOT_FOUND ? OK : err;
}

err_t run_steps_empty(struct table_merge *m, uint64_t work_max, struct token_span *span)
{
    struct merge_rules rules = m->rules;
    uint64_t work = 0;
    rules.horizon_s = INT64_MAX;
    rules.drops_all = true;
    return purge_span(m, rules, NULL, work_max, &work, span);
}

/* Purges the tokens of the slice that was just merged. What does not fit into the transaction is
 * left to the walk. */
static err_t purge_swept(struct run_job *j, struct table_merge *m, uint64_t work_max,
                         uint64_t *work)
{
    const struct level_table *t = m->w.table;
    struct token_span span = {j->purged_to, j->place.done};
    struct merge_rules rules = m->rules;
    uint64_t rows = level_table_entries(t), before = *work;
    if (j->horizons == NULL || span.after.value >= span.to.value)
        return OK;
    j->purged_to = span.to;
    rules.now_s = j->wall_s;
    rules.merged_s = j->purge_time_s;
    rules.runs = &j->list;
    rules.mortal = NULL;
    rules.skips = true;
    rules.purged = &j->purged_atoms;
    TRY(purge_span(m, rules, j->horizons, work_max, work, &span));
    j->purge_work += *work - before;
    j->purged_rows += rows - level_table_entries(t);
    j->purged_bytes += (rows - level_table_entries(t)) * (t->blocks.entry_bytes / (rows + 1));
    return OK;
}

/* The lost tokens become a hole of the table, which repair closes. What the other files have there
 * may have been deleted by the lost part, even in a later run: a row can arrive after its
 * tombstone. */
static err_t pass_damage(struct run_job *j, struct table_merge *m, struct token to)
{
    struct run_list *l = j->slices.list;
    struct run_damage d = run_slices_find_damage(&j->slices, &j->place, to);
    for (size_t i = 0; i < l->count; i++) {
        struct token_set own = token_set_of(d.lost.after, d.ends[i]);
        run_list_void_one(l, i, &own);
        token_set_free(&own);
    }
    struct token_set lost = token_set_of(d.lost.after, d.lost.to);
    m->w.table->blocks.lost += m->w.table->blocks.lost > 0; /* the first one is counted below */
    (void)runs_hide(j->store, j->table, l, LOST_OF_RUN, &lost);
    runs_count_loss(m->w.table, l, &lost);
    token_set_free(&lost);
    j->place.in_token = false; /* the part of a partition that was swept may be hidden now */
    j->corrupt_values++;
    return runs_note_judged(j->store, m->w.view.map.txn, j->table, m->w.table);
}

/* Reads the next slice, unless the sweep is at the end of its tokens or meets damage. Damage gets a
 * transaction of its own. */
static err_t read_slice(struct run_job *j, struct table_merge *m, uint64_t work)
{
    struct token_span span;
    if (!token_set_next(&j->sweep->tokens, j->place.done, &span)) {
        /* If the store does not learn that all is void now, the sweep begins anew. */
        j->place.done = TOKEN_MIN;
        return OK;
    }
    j->place.done = span.after;
    err_t err = run_slices_next(&j->slices, &j->place, span.to);
    if (err == ERR_CORRUPT && work == 0)
        return pass_damage(j, m, span.to);
    return err == ERR_CORRUPT ? OK : err;
}

/* *swept: all tokens up to this one are in the level. */
static err_t sweep_slices(struct run_job *j, struct table_merge *m, uint64_t work_max,
                          struct token *swept)
{
    bool is_sequential = j->block_gap < SEQUENTIAL_GAP_MAX;
    struct merge_watch watch = {.corrupt = &j->corrupt_values, .asks_ahead = !is_sequential};
    bool goes_on = j->slices.memtable == NULL, is_written;
    uint64_t work = 0, pages;
    uint32_t gap = j->block_gap < REWRITING_GAP_MAX ? (uint32_t)j->block_gap : 0;
    if (is_sequential)
        kv_cursor_walks(m->w.view.map.kv);
    do {
        pages = kv_write_pages(m->w.view.map.txn);
        if (j->slices.memtable == NULL)
            TRY(read_slice(j, m, work));
        if (j->slices.memtable == NULL)
            return OK;
        entry_map_keep_together(&m->w.view.map, gap, GAP_TIMES * (gap + 1));
        TRY(merge_partitions(&m->w, &m->rules, &j->slices.walk, &watch, WORK_TIMES * work_max,
                             &work, &is_written));
        if (!is_written)
            return OK;
        run_slices_drop(&j->slices);
        *swept = j->place.done;
        /* The blocks that the purge changes lie in gaps that have been counted. */
        entry_map_keep_together(&m->w.view.map, 0, GAP_TIMES * (gap + 1));
        TRY(purge_swept(j, m, WORK_TIMES * work_max, &work));
        work++;
    } while (goes_on && has_room_for_slice(&m->w, work, work_max, pages));
    return OK;
}

static err_t void_swept(struct run_job *j, struct kv_txn *txn, struct token swept)
{
    struct token_set tokens = token_set_of(TOKEN_MIN, swept);
    token_set_change(TOKENS_OF_BOTH, &tokens, &j->sweep->tokens);
    (void)run_list_void(j->slices.list, j->sweep->last, &tokens);
    token_set_free(&tokens);
    return run_lists_store(&j->tables.runs, txn, j->slices.list);
}

/* The step has made a hole, and may have merged rows into it that the runs had to hide. So its
 * transaction is dropped, and only the loss is stored. The next job begins where this one did.
 * before: the table's record as it is committed. */
static err_t keep_only_loss(struct run_job *j, struct kv_txn *txn, struct level_table before)
{
    struct level_table *t = catalogue_record(&j->tables, j->table);
    kv_write_abort(txn);
    map_state_count_loss(&before.blocks, t->blocks.holes_from, t->blocks.holes_to, 1);
    before.blocks.damages++;
    *t = before;
    run_slices_drop(&j->slices);
    run_place_copy(&j->place, &j->sweep->place);
    TRY(store_write_begin(j->store, &txn));
    err_t err = level_table_put(txn, t);
    if (err == OK)
        err = runs_note_judged(j->store, txn, j->table, t);
    return kv_write_end(txn,
                        err == OK ? run_lists_store(&j->tables.runs, txn, j->slices.list) : err);
}

/* The merge itself purges nothing. It tells the walk what there is to purge. */
static err_t sweep(struct run_job *j, uint64_t work_max)
{
    struct kv_txn *txn;
    struct token swept = TOKEN_MIN;
    uint64_t purged = 0, written = kv_written_bytes(j->store->env);
    uint64_t stretches = kv_written_stretches(j->store->env);
    struct table_merge m = {.rules = {.table = j->table,
                                      .horizon_s = INT64_MIN,
                                      .buckets = table_buckets(j->table),
                                      .purged = &purged,
                                      .mortal = &j->mortal}};
    j->slices.list = catalogue_runs(&j->tables, j->table);
    if (j->slices.list == NULL) { /* the last step has made all void */
        run_slices_drop(&j->slices);
        return OK;
    }
    struct level_table before = *catalogue_record(&j->tables, j->table);
    m.runs = &j->tables.runs;
    TRY(store_write_begin(j->store, &txn));
    err_t err = table_merge_begin(&m, j->store, txn, catalogue_record(&j->tables, j->table));
    if (err == OK)
        err = sweep_slices(j, &m, work_max, &swept);
    if (err == OK)
        j->changed_blocks += entry_map_changed_blocks(&m.w.view.map);
    err = table_merge_end(&m, txn, err);
    if (err == OK && m.has_hidden)
        return keep_only_loss(j, txn, before);
    TRY(kv_write_end(txn, err == OK ? void_swept(j, txn, swept) : err));
    j->written_bytes += kv_written_bytes(j->store->env) - written;
    j->written_stretches += kv_written_stretches(j->store->env) - stretches;
    return OK;
}

/* --- All -------------------------------------------------------------------------------------- */

err_t run_job_step(struct run_job *j, int64_t budget_us, bool *done, struct fail *fail)
{
    const struct store *s = j->store;
    uint64_t work_max = step_work_max(budget_us);
    if (j->kind == RUN_REMOVE) {
        run_file_free(j->files.items[--j->files.count], s->runs.directory);
        *done = j->files.count == 0;
        return OK;
    }
    /* What writes the level here lets files go. */
    struct reserve *reserve = run_job_writes_level(j) ? s->options.reserve : NULL;
    reserve_lend(reserve, RESERVE_FOR_JOB);
    err_t err = j->kind == RUN_COMPACT ? compact(j, work_max)
                : j->kind == RUN_SWEEP ? sweep(j, work_max)
                : j->kind == RUN_SUM   ? run_sums_step(j, work_max)
                : j->kind == RUN_HIDE  ? run_hiding_step(j, WORK_TIMES * work_max)
                                       : replace(j);
    reserve_take_back(reserve);
    *done = err == OK && j->slices.memtable == NULL && j->sums.lacking == 0;
    if (err == OK)
        return OK;
    /* A new run that cannot be written does no harm to what is stored. */
    bool is_of_draft = j->kind == RUN_COMPACT;
    return fail_set(fail, is_of_draft && err == ERR_IO ? ERR_UNAVAILABLE : err,
                    "%s the runs of %.*s.%.*s in shard %u: %s: %s",
                    j->kind == RUN_SWEEP  ? "sweeping"
                    : j->kind == RUN_SUM  ? "summing"
                    : j->kind == RUN_HIDE ? "hiding rows in"
                                          : "compacting",
                    BYTES_FMT(j->table->keyspace), BYTES_FMT(j->table->name), s->options.shard,
                    err_name(err), is_of_draft ? err_text(err) : kv_error_text(s->env));
}
