/* A store's reads: its reader of the level, and which sources or index a command is given to. */
#include "storage/index/view_firsts.h"
#include "storage/read_stretches.h"
#include "storage/store_priv.h"

#include <stdlib.h>

enum { LARGE_ANSWER_BYTES = 768 * 1024 };

void store_reader_reset(struct store *s)
{
    if (!s->reader_open)
        return;
    kv_reader_reset(s->reader);
    map_memory_forget(s->memory);
    s->reader_open = false;
}

void store_reader_close(struct store *s)
{
    store_reader_reset(s);
    for (uint32_t i = 0; i < s->cursors_count; i++)
        kv_cursor_free(s->cursors[i]);
    map_memory_free(s->memory);
    s->memory = NULL;
    free(s->cursors);
    s->cursors = NULL;
    s->cursors_count = 0;
    kv_cursor_free(s->tree_cursor);
    kv_cursor_free(s->corrections_cursor);
    s->tree_cursor = s->corrections_cursor = NULL;
    kv_reader_free(s->reader);
    s->reader = NULL;
}

void store_reader_open(struct store *s)
{
    ensure(kv_reader_new(s->env, &s->reader) == OK); /* of 16 places, one was just freed */
}

static struct kv_cursor **cursor_of(struct store *s, uint32_t kv_slot)
{
    if (kv_slot >= s->cursors_count) {
        uint32_t n = s->cursors_count ? s->cursors_count : 32;
        while (n <= kv_slot)
            n *= 2;
        s->cursors = xrealloc(s->cursors, n * sizeof *s->cursors);
        memset(s->cursors + s->cursors_count, 0, (n - s->cursors_count) * sizeof *s->cursors);
        s->cursors_count = n;
    }
    return &s->cursors[kv_slot];
}

err_t store_level_view(struct store *s, const struct table *t, struct level_view *out, bool *has)
{
    const struct level_table *stored = catalogue_record(&s->tables, t);
    *has = stored != NULL;
    if (!*has)
        return OK;
    if (!s->reader_open) {
        TRY(kv_reader_renew(s->reader));
        s->reader_open = true;
        s->memory = s->memory ? s->memory : map_memory_new();
    }
    struct kv_cursor **cursor = cursor_of(s, stored->kv_slot);
    if (*cursor == NULL)
        TRY(kv_cursor_new(s->reader, stored->kv_slot, cursor));
    *out =
        (struct level_view){.table = stored,
                            .map = {.txn = s->reader,
                                    .slot = stored->kv_slot,
                                    .kv = *cursor,
                                    .state = &stored->blocks,
                                    .memory = s->memory},
                            .hash_seed = s->hash_seed,
                            .uses_filter = s->exceeds_cache && stored->filter.state != FILTER_NONE};
    return OK;
}

/* A chunk is never cut short at a cold page, because replicas must end theirs at the same place. */
static err_t read_unless_cold(struct store *s, struct read_sources *sources,
                              const struct read_command *cmd, struct read_position *pos,
                              const struct read_budget *budget, struct arena *a, struct buf *out,
                              bool *more, uint64_t *seq_used)
{
    struct read_position from = *pos;
    size_t out_n = out->n, marks_n = budget->marks ? budget->marks->n : 0;
    kv_reader_leave_cold(s->reader, true);
    err_t err = read_sources(sources, cmd, pos, budget, a, out, more, seq_used);
    kv_reader_leave_cold(s->reader, false);
    if (__builtin_expect(err != ERR_WOULD_BLOCK, 1))
        return err;
    *pos = from;
    out->n = out_n;
    if (budget->marks)
        budget->marks->n = marks_n;
    return err;
}

/* Reads a table that has runs, and so a level. */
static __attribute__((noinline)) err_t read_with_runs(
    struct store *s, const struct run_list *l, struct read_sources *sources,
    const struct read_command *cmd, struct read_position *pos, const struct read_budget *budget,
    struct arena *a, struct buf *out, bool *more, uint64_t *seq_used)
{
    const struct run_reader *runs[RUNS_MAX];
    struct bytes from = pos->set ? pos->pk : BYTES_NULL;
    uint64_t covered = sources->covered_read, tombstones = sources->tombstones_read;
    err_t err =
        store_runs_for_read(s, l, cmd, pos, budget->leaves_cold, runs, &sources->runs_count);
    sources->runs = runs;
    if (err == OK)
        err = budget->leaves_cold
                  ? read_unless_cold(s, sources, cmd, pos, budget, a, out, more, seq_used)
                  : read_sources(sources, cmd, pos, budget, a, out, more, seq_used);
    if (err == ERR_WOULD_BLOCK)
        store_runs_note_miss(s, runs, sources->runs_count);
    sources->runs = NULL;
    sources->runs_count = 0;
    if (cmd->table->base && sources->tombstones_read > tombstones)
        store_note_dead_entries(s, cmd->table, sources->tombstones_read - tombstones);
    if (err != OK || sources->covered_read == covered)
        return err;
    /* A flush would only put the deletion into another run. */
    struct token last = *more           ? token_of_key(pos->pk)
                        : cmd->is_range ? cmd->end
                                        : token_of_key(cmd->keys[cmd->keys_count - 1]);
    struct token first = !cmd->is_range ? last : from.p ? token_of_key(from) : cmd->start;
    store_runs_note_covered(s, cmd->table, first, last, sources->covered_read - covered);
    return OK;
}

void store_leave_cold(struct store *s, bool is_on)
{
    kv_reader_leave_cold(s->reader, is_on);
    s->runs.leaves_cold = is_on;
    if (is_on) /* store_fetch() is called after it is turned off */
        s->runs.missed = NULL;
}

uint64_t store_fetch(struct store *s)
{
    return s->runs.missed ? store_runs_fetch(s) : kv_reader_fetch(s->reader);
}

bool store_has_fetched(struct store *s, uint64_t fetch)
{
    if (fetch >> RUN_FETCH_SHIFT)
        return store_runs_have_fetched(s, fetch);
    return s->reader == NULL || kv_reader_has_fetched(s->reader, fetch);
}

static inline __attribute__((always_inline)) err_t read_merged(
    struct store *s, struct read_sources *sources, struct level_view *view,
    const struct read_command *cmd, struct read_position *pos, const struct read_budget *budget,
    struct arena *a, struct buf *out, bool *more, uint64_t *seq_used)
{
    const struct run_list *runs = NULL;
    bool has_level;
    TRY(store_level_view(s, cmd->table, view, &has_level));
    sources->memtables[0] = s->active;
    sources->memtables[1] = s->frozen;
    sources->level = has_level ? view : NULL;
    sources->scratch = &s->scratch;
    if (__builtin_expect(s->tables.runs.count, 0) && has_level) {
        runs = run_lists_find(&s->tables.runs, view->table->kv_slot);
        s->runs.missed = NULL;
    }
    return runs ? read_with_runs(s, runs, sources, cmd, pos, budget, a, out, more, seq_used)
           : has_level && budget->leaves_cold
               ? read_unless_cold(s, sources, cmd, pos, budget, a, out, more, seq_used)
               : read_sources(sources, cmd, pos, budget, a, out, more, seq_used);
}

err_t store_read_sources(struct store *s, struct read_sources *sources,
                         const struct read_command *cmd, struct read_position *pos,
                         const struct read_budget *budget, struct arena *a, struct buf *out,
                         bool *more, uint64_t *seq_used)
{
    struct level_view view;
    err_t err = read_merged(s, sources, &view, cmd, pos, budget, a, out, more, seq_used);
    sources->level = NULL;
    if (err == ERR_WOULD_BLOCK)
        map_memory_forget(s->memory);
    if (err == ERR_CORRUPT && cmd->table->base)
        store_rebuild_index(s, cmd->table->slot);
    return err;
}

err_t store_read(struct store *s, const struct read_command *cmd, struct read_position *pos,
                 const struct read_budget *budget, struct arena *a, struct buf *out, bool *more,
                 uint64_t *seq_used)
{
    struct level_view view;
    if (__builtin_expect(cmd->find != NULL, 0) && cmd->table->base && cmd->partition_limit)
        return store_read_first_entries(s, cmd, pos, budget, a, out, more, seq_used);
    if (__builtin_expect(s->rebuilding || s->lost_count, 0) && store_lacks(s, cmd->table))
        return ERR_CORRUPT;
    struct read_sources sources = {.store = s};
    size_t begin = out->n;
    if (__builtin_expect(cmd->find != NULL, 0) && cmd->table->base) {
        TRY(store_check_view(s, cmd, budget->leaves_cold));
    } else if (__builtin_expect(cmd->find != NULL, 0) && cmd->find->near) {
        return store_read_near(s, cmd, pos, budget, a, out, more, seq_used);
    } else if (__builtin_expect(cmd->find != NULL, 0)) {
        err_t err = store_find(s, cmd, pos, budget, a, out, more, seq_used);
        if (err != ERR_UNINDEXED || cmd->find->or_fail) {
            s->reads += err != ERR_WOULD_BLOCK;
            return err;
        }
    }
    s->reads++;
    bool takes_stretches = read_takes_stretches(cmd, budget);
    bool has_stretches = __builtin_expect(s->stretches.count != 0, 0) && takes_stretches;
    if (takes_stretches && budget->stretch.level == STRETCH_FIRST)
        sources.watch = &s->watch;
    err_t err = OK;
    if (!has_stretches)
        err = read_merged(s, &sources, &view, cmd, pos, budget, a, out, more, seq_used);
    if (__builtin_expect(has_stretches || s->watch.is_used, 0)) {
        struct stretch_read x = {s, &sources, cmd, pos, budget, a, out, begin, more, seq_used};
        err = has_stretches ? read_around_stretches(&x) : read_learn_stretches(&x, err);
    }
    if (__builtin_expect(cmd->table->base != NULL, 0) && cmd->find && err == OK)
        err = store_keep_true(s, cmd, budget->leaves_cold, out, begin);
    /* While nobody writes, the snapshot stays the newest and holds no page back. A parked read
     * keeps it too, because renewing it touches LMDB's meta page, which may have been evicted. */
    if (s->has_writer || (err != OK && err != ERR_WOULD_BLOCK && err != ERR_BUSY))
        store_reader_reset(s);
    if (__builtin_expect(err == ERR_WOULD_BLOCK || err == ERR_BUSY, 0)) {
        if (err == ERR_BUSY)
            store_count_stopped_read(s, cmd->table, &sources);
        else if (s->reader_open)
            map_memory_forget(s->memory);
        s->reads--; /* it is counted when it is served */
        return err;
    }
    if (__builtin_expect(out->n - begin > LARGE_ANSWER_BYTES, 0) && s->reader_open)
        map_memory_forget(s->memory); /* or each shard keeps a copy of its largest row */
    store_count_read(s, cmd->table, &sources);
    if (__builtin_expect(err == ERR_CORRUPT, 0)) {
        s->corrupt_values++;
        table_counters_of(&s->counters, cmd->table->slot)->damaged_reads++;
    }
    if (__builtin_expect(err == ERR_CORRUPT, 0) && cmd->table->base)
        store_rebuild_index(s, cmd->table->slot);
    return err == ERR_NOT_FOUND || err == ERR_FULL ? ERR_IO : err;
}

err_t store_read_whole(struct store *s, const struct read_command *cmd, struct read_position *pos,
                       const struct read_budget *budget, struct arena *a, struct buf *out,
                       bool *more, uint64_t *seq_used)
{
    struct read_position from = *pos;
    struct read_sources met = {0};
    size_t out_n = out->n, marks_n = budget->marks ? budget->marks->n : 0;
    s->uncounted = &met;
    err_t err = store_read(s, cmd, pos, budget, a, out, more, seq_used);
    s->uncounted = NULL;
    if (err != OK)
        return err;
    if (!*more || met.rows_read >= budget->rows_max) {
        store_count_read(s, cmd->table, &met);
        return OK;
    }
    s->reads--;
    *pos = from;
    out->n = out_n;
    if (budget->marks)
        budget->marks->n = marks_n;
    return ERR_FULL;
}

bool store_keep_cell(const void *table, uint32_t column_id, int64_t timestamp)
{
    const struct table *t = table;
    const struct column *c = table_column_by_id(t, column_id);
    if (c)
        return timestamp > c->dropped_us;
    for (size_t i = 0; i < t->dropped_count; i++)
        if (t->dropped[i].id == column_id && timestamp <= t->dropped[i].dropped_us)
            return false;
    return true;
}
