/* The shard's side of compactions and sweeps: which of them exist, whose turn it is, and what
 * follows from a job that has ended. run_steps.c has the steps. */
#include "storage/jobs/flush_priv.h"

#include "cql/schema/expiry.h"
#include "cql/schema/rounds.h"

#include <stdlib.h>

/* Passing so many covered rows costs about as much as a small sweep. */
enum { COVERED_ROWS_MIN = 100000 };

static const struct table *find_table(const struct store *s, const struct uuid *id,
                                      uint64_t incarnation, struct run_list **list)
{
    const struct table *t = schema_live_table(s->schema, id, incarnation);
    *list = t ? catalogue_runs(&s->tables, t) : NULL;
    return *list ? t : NULL;
}

/* False if a file could not be opened, and perhaps can later. */
static bool files_are_known(const struct run_list *l)
{
    for (size_t i = 0; i < l->count; i++)
        if (l->runs[i].file->err == ERR_IO)
            return false;
    return true;
}

/* --- Sweeps ----------------------------------------------------------------------------------- */

static bool counts_as_sweeping(const struct sweep *w)
{
    return w->ticket == 0 && w->is_whole;
}

/* Returns the size of the files of the runs that lie within first..last. */
static uint64_t bytes_of_runs(const struct run_list *l, uint64_t first, uint64_t last)
{
    uint64_t bytes = 0;
    for (const struct run *r = l->runs; r < l->runs + l->count; r++)
        bytes += r->first >= first && r->last <= last ? r->identity.bytes : 0;
    return bytes;
}

/* tokens NULL: all. False if there is nothing to sweep. A sweep lasts at least until the level has
 * no hidden rows, which is how a repair waits for that. */
static bool add_sweep(struct store *s, const struct table *t, const struct token_set *tokens,
                      uint64_t ticket)
{
    const struct run_list *l = catalogue_runs(&s->tables, t);
    if (!run_list_is_hiding(l) &&
        (l == NULL || l->count == 0 || (tokens && !run_list_is_live_in(l, UINT64_MAX, tokens))))
        return false;
    struct sweep *w = xmalloc(sizeof *w);
    *w = (struct sweep){.table_id = t->id,
                        .incarnation = t->incarnation,
                        .last = l->count ? l->runs[l->count - 1].last : 0,
                        .tokens =
                            tokens ? token_set_copy(tokens) : token_set_of(TOKEN_MIN, TOKEN_MAX),
                        .ticket = ticket,
                        .is_whole = tokens == NULL,
                        .place.done = TOKEN_MIN};
    w->file_bytes = bytes_of_runs(l, 0, w->last);
    s->runs.sweeps = xrealloc(s->runs.sweeps, (s->runs.sweeps_count + 1) * sizeof w);
    s->runs.sweeps[s->runs.sweeps_count++] = w;
    if (counts_as_sweeping(w) && s->options.runs)
        __atomic_fetch_add(&s->options.runs->sweeping, 1, __ATOMIC_RELAXED);
    return true;
}

static void remove_sweep(struct store *s, size_t at)
{
    struct sweep *w = s->runs.sweeps[at];
    if (counts_as_sweeping(w) && s->options.runs)
        __atomic_fetch_sub(&s->options.runs->sweeping, 1, __ATOMIC_RELAXED);
    memmove(s->runs.sweeps + at, s->runs.sweeps + at + 1, (--s->runs.sweeps_count - at) * sizeof w);
    token_set_free(&w->tokens);
    run_place_free(&w->place);
    free(w);
}

uint64_t store_sweep_ask(struct store *s, const struct table *t, const struct token_set *tokens)
{
    uint64_t ticket = ++s->runs.last_ticket;
    bool any = false;
    for (size_t i = 0; i < s->tables.runs.count; i++) {
        const struct table *own = store_table_of_runs(s, &s->tables.runs.items[i]);
        if (own && (t ? uuid_equal(&own->id, &t->id) : own->base == NULL))
            any |= add_sweep(s, own, tokens, ticket);
    }
    return any ? ticket : 0;
}

/* A new TTL limit waits while the level has values without a TTL, even if a run deletes them. */
bool repair_must_sweep(const struct store *s, const struct table *t)
{
    return table_is_rounds(t) || store_has_holes(s, t) || store_lacks(s, t) ||
           table_ttl_stage(t) == TTL_AWAITS_BOUND;
}

uint64_t store_sums_ask(struct store *s, const struct table *t, const struct token_set *tokens,
                        const struct uuid *session, bool again)
{
    const struct run_list *l = catalogue_runs(&s->tables, t);
    runs_move_pin(s, session, l && l->count ? l->runs[l->count - 1].last : 0);
    uint64_t ticket = store_sweep_ask(s, t, tokens);
    if (ticket && !repair_must_sweep(s, t)) {
        struct sweep *w = s->runs.sweeps[s->runs.sweeps_count - 1];
        w->only_sums = true;
        w->sums_again = again;
        w->is_whole = false;
    }
    return ticket;
}

bool store_sweep_is_pending(const struct store *s, uint64_t ticket)
{
    for (size_t i = 0; i < s->runs.sweeps_count; i++)
        if (s->runs.sweeps[i]->ticket == ticket)
            return true;
    return s->runs.retired.count || (s->runs.job && s->runs.job->kind == RUN_REMOVE);
}

void store_sweep_cancel(struct store *s, uint64_t ticket)
{
    for (size_t i = 0; i < s->runs.sweeps_count; i++)
        s->runs.sweeps[i]->is_cancelled |= s->runs.sweeps[i]->ticket == ticket;
}

bool store_runs_expire(struct store *s, const struct table *t, int64_t *expiry_s)
{
    const struct run_list *l = catalogue_runs(&s->tables, t);
    int64_t last_s = *expiry_s;
    for (size_t i = 0; l && i < l->count; i++)
        if (l->runs[i].file->times.last_deletion_s > last_s)
            last_s = l->runs[i].file->times.last_deletion_s;
    if (last_s <= INT64_MAX / 1000000)
        *expiry_s = last_s;
    else if (!runs_being_swept(s, t))
        (void)store_sweep_ask(s, t, NULL);
    return *expiry_s == last_s;
}

void store_runs_stop(struct store *s)
{
    store_sweep_cancel(s, 0);
    if (s->runs.compaction)
        s->runs.compaction->is_cancelled = true;
}

void store_runs_sweep_soon(struct store *s, const struct table *t, struct token after,
                           struct token to)
{
    for (size_t i = 0; i < s->runs.sweeps_count; i++)
        if (s->runs.sweeps[i]->ticket == 0 && !s->runs.sweeps[i]->is_whole)
            return;
    struct token_set tokens = token_set_of(after, to);
    (void)add_sweep(s, t, &tokens, 0);
    token_set_free(&tokens);
}

void store_runs_note_covered(struct store *s, const struct table *t, struct token from,
                             struct token to, uint64_t rows)
{
    if ((s->runs.covered_read += rows) < COVERED_ROWS_MIN)
        return;
    s->runs.covered_read = 0;
    store_runs_sweep_soon(s, t, token_before(from), to);
}

/* --- The compaction --------------------------------------------------------------------------- */

/* A store has one compaction at a time, so one that could not advance would block all tables. */
static bool can_compact(const struct store *s, const struct table *t, const struct run_list *l)
{
    return t && files_are_known(l) && !store_runs_are_paused(s, t);
}

/* Sets *out only if the table has a compaction to do. */
static bool plan_compaction(const struct store *s, const struct run_list *l,
                            struct run_compaction *out)
{
    const struct table *t = store_table_of_runs(s, l);
    size_t first, count = can_compact(s, t, l) ? runs_to_compact(s, t, l, &first) : 0;
    if (count == 0)
        return false;
    struct run_compaction c = {.table_id = t->id,
                               .incarnation = t->incarnation,
                               .damages = catalogue_record(&s->tables, t)->blocks.damages,
                               .reported = TOKEN_MIN,
                               .place.done = TOKEN_MIN};
    for (size_t i = 0; i < count; i++) {
        const struct run *r = &l->runs[first + i];
        if (run_file_is_damaged(r->file))
            return false;
        c.bytes += r->content.blocks.entry_bytes;
        c.partitions += r->partitions;
        c.file_bytes += r->identity.bytes;
    }
    if (s->options.room && room_spare_bytes(s->options.room) < 2 * c.file_bytes)
        return false;
    c.first = c.writer.run.first = l->runs[first].first;
    c.last = c.writer.run.last = l->runs[first + count - 1].last;
    *out = c;
    return true;
}

/* The table with the most runs goes first. */
static void add_compaction(struct store *s)
{
    struct run_compaction c = {0};
    size_t most = 0;
    for (size_t i = 0; i < s->tables.runs.count; i++) {
        const struct run_list *l = &s->tables.runs.items[i];
        if (l->count > most && plan_compaction(s, l, &c))
            most = l->count;
    }
    if (most == 0)
        return;
    s->runs.compaction = xmalloc(sizeof c);
    *s->runs.compaction = c;
}

static void remove_compaction(struct store *s)
{
    struct run_compaction *c = s->runs.compaction;
    s->runs.compaction = NULL;
    store_runs_retire(s, run_writer_abandon(&c->writer));
    run_place_free(&c->place);
    free(c);
}

static bool has_inputs(const struct run_list *l, const struct run *output)
{
    for (const struct run *r = l->runs; r < l->runs + l->count; r++)
        if (r->first >= output->first && r->last <= output->last)
            return r->first != output->first || r->last != output->last;
    return false;
}

void store_run_jobs_close(struct store *s)
{
    ensure(s->runs.job == NULL);
    while (s->runs.sweeps_count)
        remove_sweep(s, 0);
    free(s->runs.sweeps);
    if (s->runs.compaction)
        remove_compaction(s);
    runs_end_hiding(s);
}

/* --- What there is to do ---------------------------------------------------------------------- */

/* Without a tree, sums are computed from the entries anyway. */
static bool has_summed(const struct store *s, const struct sweep *w, const struct table *t)
{
    return w->only_sums && (w->place.done.value == INT64_MAX ||
                            !level_table_has_tree(catalogue_record(&s->tables, t), t));
}

static bool is_finished(const struct store *s, const struct sweep *w, const struct table *t,
                        const struct run_list *l)
{
    return !run_list_is_hiding(l) &&
           (has_summed(s, w, t) ||
            !run_list_is_live_in(l, w->only_sums ? UINT64_MAX : w->last, &w->tokens));
}

/* A repair compares these runs only after this. */
static void note_repaired(const struct run_list *l, const struct sweep *w)
{
    for (size_t i = 0; w->only_sums && i < l->count && l->runs[i].first <= w->last; i++)
        __atomic_store_n(&l->runs[i].file->is_unrepaired, false, __ATOMIC_RELAXED);
}

static void remove_finished(struct store *s)
{
    struct run_list *l = NULL;
    const struct run_hiding *h = s->runs.hiding;
    if (h && (h->is_over || !find_table(s, &h->table_id, h->incarnation, &l)))
        runs_end_hiding(s);
    const struct run_compaction *c = s->runs.compaction;
    const struct table *compacted = c ? find_table(s, &c->table_id, c->incarnation, &l) : NULL;
    s->runs.totals.aborted += c && c->is_cancelled;
    if (c && (c->is_cancelled || !can_compact(s, compacted, l) || !has_inputs(l, &c->writer.run) ||
              c->damages != catalogue_record(&s->tables, compacted)->blocks.damages))
        remove_compaction(s);
    for (size_t i = s->runs.sweeps_count; i-- > 0;) {
        const struct sweep *w = s->runs.sweeps[i];
        const struct table *t = find_table(s, &w->table_id, w->incarnation, &l);
        s->runs.totals.aborted += w->is_cancelled && !w->only_sums;
        if (w->is_cancelled || t == NULL || is_finished(s, w, t, l) ||
            (w->ticket == 0 && store_runs_are_paused(s, store_table_of_runs(s, l)))) {
            if (t)
                note_repaired(l, w);
            remove_sweep(s, i);
        }
    }
}

/* A sweep doubles the work of a copy of the file, and makes the replicas of a repair differ. */
static bool may_sweep_now(const struct store *s, const struct table *t, enum sweep_need need)
{
    if (s->is_copied)
        return need >= SWEEP_OVERDUE;
    return need >= (s->horizons && horizons_are_held(s->horizons, &t->id) ? SWEEP_LATE : SWEEP_DUE);
}

static void add_due_sweep(struct store *s, const struct table *t, const struct run_list *l,
                          struct now now)
{
    struct run_compaction *c = s->runs.compaction;
    enum sweep_need need = runs_sweep_need(s, t, l, s->runs.wall_s);
    if (!may_sweep_now(s, t, need))
        return;
    if (need != SWEEP_AT_ONCE && !runs_bid_for_sweep(s, t, l, now)) {
        s->runs.throttle.waits_to_sweep = true;
        return;
    }
    (void)add_sweep(s, t, NULL, 0);
    if (c && uuid_equal(&c->table_id, &t->id)) /* the sweep takes its inputs */
        remove_compaction(s);
}

static void add_due(struct store *s, struct now now)
{
    s->runs.throttle.waits_to_sweep = false;
    for (size_t i = 0; i < s->tables.runs.count; i++) {
        const struct run_list *l = &s->tables.runs.items[i];
        const struct table *t = store_table_of_runs(s, l);
        if (t && run_list_is_hiding(l) && s->runs.hiding == NULL && s->runs.retired.count == 0)
            (void)runs_begin_hiding(s, t, l);
        if (t && !store_runs_are_paused(s, t) && !run_list_is_hiding(l))
            add_due_sweep(s, t, l, now);
    }
    if (s->runs.compaction == NULL && s->runs.retired.count == 0)
        add_compaction(s);
}

/* --- Jobs ------------------------------------------------------------------------------------- */

static struct run_job *job_new(struct store *s, enum run_job_kind kind)
{
    struct run_job *j = s->runs.job = xcalloc(1, sizeof *j);
    j->store = s;
    j->kind = kind;
    j->is_urgent = kind == RUN_REMOVE || s->runs.throttle.must_hurry;
    arena_init(&j->slices.arena, 0);
    return j;
}

static void take_table(struct run_job *j, const struct table *t, uint64_t first, uint64_t last)
{
    struct store *s = j->store;
    j->schema = schema_ref(s->schema);
    j->table = j->slices.table = t;
    j->slices.first = first;
    j->slices.last = last;
    j->slices.hash_seed = s->hash_seed;
    j->slices.rows_max = (s->options.runs ? *s->options.runs : run_policy_default(0)).slice_rows;
    if (!run_job_writes_level(j)) {
        j->list = run_list_copy(catalogue_runs(&s->tables, t));
        return;
    }
    catalogue_copy(&j->tables, &s->tables);
    store_take_turn(s);
}

static uint64_t block_gap(const struct store *s, const struct table *t, const struct run_list *l)
{
    uint64_t blocks = catalogue_record(&s->tables, t)->blocks.block_bytes / BLOCK_BYTES;
    uint64_t rows = 0, spread = store_changed_blocks(s, t);
    for (const struct run *r = l->runs; r < l->runs + l->count; r++) {
        rows += r->content.rows;
        spread = r->partitions > spread ? r->partitions : spread;
    }
    bool is_each_apart = t->ck_count == 0 || t->base; /* else a partition's rows lie together */
    return blocks / ((is_each_apart || rows < spread ? rows : spread) + 1);
}

/* A sweep that rewrites the level anyway saves the walk from doing so again. It must look at all
 * rows that it cannot skip, and stops if they yield too little. Its first tokens tell, as tokens
 * are hashes. */
static bool purges_too(const struct run_job *j)
{
    enum { TRIAL_WORK = 4096, WORK_PER_ROW_MAX = 128 };
    const struct sweep *w = j->sweep;
    return counts_as_sweeping(w) && j->table->base == NULL && j->block_gap < REWRITING_GAP_MAX &&
           w->purge_work < TRIAL_WORK + WORK_PER_ROW_MAX * w->purged_rows;
}

/* True if it is to sum, and has asked for a sweep first. */
static bool awaits_sweep(const struct store *s, const struct sweep *w)
{
    for (size_t i = 0; w->only_sums && i < s->runs.sweeps_count; i++)
        if (s->runs.sweeps[i] != w && s->runs.sweeps[i]->ticket == w->ticket)
            return true;
    return false;
}

static struct run_job *begin_sweep(struct store *s, struct sweep *w, bool may_write, bool *waits)
{
    struct run_list *l;
    const struct table *t = find_table(s, &w->table_id, w->incarnation, &l);
    if (!files_are_known(l) || awaits_sweep(s, w) || run_list_is_hiding(l))
        return NULL;
    /* A copy of the file repeats each change on the thread of the flushes, which wait meanwhile. */
    may_write = may_write && !kv_copy_is_behind(s->env);
    *waits |= !may_write;
    if (!may_write)
        return NULL;
    struct run_job *j = job_new(s, w->only_sums ? RUN_SUM : RUN_SWEEP);
    take_table(j, t, 0, w->last);
    j->sweep = w;
    j->is_urgent |= w->ticket != 0;
    j->block_gap = block_gap(s, t, l);
    /* The blocks that a slice rewrites should fit into one transaction. */
    if (j->block_gap < REWRITING_GAP_MAX)
        j->slices.rows_max = 1 + (j->slices.rows_max - 1) / (1 + (uint32_t)j->block_gap / 2);
    run_place_copy(&j->place, &w->place);
    if (purges_too(j)) {
        j->horizons = flush_horizons(s);
        j->wall_s = s->runs.wall_s;
        j->purge_time_s = store_purge_time_s(s, j->wall_s);
        j->list = run_list_copy(l);
        j->purged_to = w->place.done;
    }
    return j;
}

static struct run_job *begin_compaction(struct store *s, bool may_write, bool *waits)
{
    struct run_list *l;
    const struct run_compaction *c = s->runs.compaction;
    const struct table *t = c ? find_table(s, &c->table_id, c->incarnation, &l) : NULL;
    if (t == NULL)
        return NULL;
    *waits |= c->is_written && !may_write;
    if (c->is_written && !may_write)
        return NULL;
    struct run_job *j = job_new(s, c->is_written ? RUN_REPLACE : RUN_COMPACT);
    take_table(j, t, c->first, c->last);
    return j;
}

static struct run_job *begin_hiding(struct store *s, bool may_write, bool *waits)
{
    struct run_list *l;
    const struct run_hiding *h = s->runs.hiding;
    *waits |= h && !may_write;
    if (h == NULL || !may_write)
        return NULL;
    struct run_job *j = job_new(s, RUN_HIDE);
    take_table(j, find_table(s, &h->table_id, h->incarnation, &l), 0, 0);
    j->is_urgent = true;
    return j;
}

bool store_has_run_work(const struct store *s)
{
    const struct store_runs *r = &s->runs;
    return r->listed.count || r->retired.count || r->sweeps_count || r->compaction ||
           s->tables.runs.count || r->hiding;
}

struct run_job *store_run_job_begin(struct store *s, struct now now, bool may_write, bool *waits)
{
    struct run_job *j = NULL;
    *waits = false;
    if (s->runs.job || s->schema == NULL)
        return NULL;
    s->runs.wall_s = wall_s(now.wall);
    remove_finished(s);
    /* This comes first, as a compaction may use the name of a retired file again. */
    if (s->runs.retired.count) {
        j = job_new(s, RUN_REMOVE);
        j->files = s->runs.retired;
        s->runs.retired = (struct run_files){0};
        return j;
    }
    add_due(s, now);
    runs_judge_backlog(s, now.mono);
    may_write = may_write && !store_is_busy(s);
    size_t count = s->runs.sweeps_count + 2, before = s->runs.turn;
    for (size_t i = 1; i <= count && j == NULL; i++) {
        size_t at = (before + i) % count;
        j = at == 0           ? begin_compaction(s, may_write, waits)
            : at == count - 1 ? begin_hiding(s, may_write, waits)
                              : begin_sweep(s, s->runs.sweeps[at - 1], may_write, waits);
        s->runs.turn = j ? at : before;
    }
    s->runs.throttle.is_on &= j || *waits || s->runs.throttle.waits_to_sweep;
    return j;
}

bool run_job_writes_level(const struct run_job *j)
{
    return j->kind != RUN_REMOVE && j->kind != RUN_COMPACT;
}

bool run_job_is_urgent(const struct run_job *j)
{
    return j->is_urgent;
}

bool run_job_holds_up_flush(const struct run_job *j)
{
    return run_job_writes_level(j) && memtable_pool_wants(j->store->pool, j->store->member);
}

uint64_t run_job_read_bytes(const struct run_job *j)
{
    return j->slices.bytes;
}

static void end_sweep(struct store *s, struct run_job *j, err_t err, struct run_result *result)
{
    struct sweep *w = j->sweep;
    const struct run_list *l = catalogue_runs(&s->tables, j->table);
    s->runs.totals.sweep_written_bytes += j->written_bytes;
    if (j->block_gap < REWRITING_GAP_MAX)
        runs_note_swept(s, j->written_bytes, j->written_stretches);
    s->corrupt_values += j->corrupt_values;
    store_add_mortal(s, &j->mortal);
    /* Other stores get the turn. It begins again later, behind what is void by now. */
    w->is_cancelled |= err != OK && w->ticket == 0;
    if (err != OK)
        return;
    run_place_copy(&w->place, &j->place);
    w->purge_work += j->purge_work;
    w->purged_rows += j->purged_rows;
    table_counters_of(&s->counters, j->table->slot)->atoms_purged += j->purged_atoms;
    store_remove_mortal(s, j->purged_bytes, s->runs.wall_s);
    w->changed_blocks += j->changed_blocks;
    w->written_bytes += j->written_bytes;
    if (l && run_list_is_live_in(l, w->last, &w->tokens))
        return;
    s->runs.totals.sweeps++;
    if (!w->is_whole)
        return;
    table_counters_of(&s->counters, j->table->slot)->changed_blocks = w->changed_blocks;
    *result = (struct run_result){.table = schema_table_by_id(s->schema, &w->table_id),
                                  .is_sweep = true,
                                  .input_bytes = w->file_bytes,
                                  .written_bytes = w->written_bytes};
}

/* If a sweep cannot help, the rest stays unsummed. */
static void end_summing(struct store *s, struct run_job *j)
{
    struct sweep *w = j->sweep;
    struct token_set tokens = token_set_of(j->sums.to_sweep.after, j->sums.to_sweep.to);
    w->place.done = j->place.done;
    w->level_lookups = w->level_lookups / 2 + j->sums.delta.level_lookups;
    w->summed_leaves = w->summed_leaves / 2 + j->sums.leaves;
    if (tokens.count && !w->is_cancelled && !add_sweep(s, j->table, &tokens, w->ticket))
        w->place.done = TOKEN_MAX;
    token_set_free(&tokens);
}

/* A damaged input gets a sweep, which passes over the damage. */
static void end_compaction(struct store *s, struct run_job *j, err_t err)
{
    s->runs.totals.compaction_written_bytes += j->written_bytes;
    s->runs.compaction->reported = s->runs.compaction->place.done;
    s->runs.compaction->is_cancelled |= err != OK;
    if (err == ERR_CORRUPT)
        j->list.runs[j->list.count - 1].file->is_damaged = true;
}

static void end_replacement(struct store *s, struct run_result *result)
{
    const struct run_compaction *c = s->runs.compaction;
    s->runs.totals.compactions++;
    *result = (struct run_result){.table = schema_table_by_id(s->schema, &c->table_id),
                                  .input_bytes = c->file_bytes,
                                  .written_bytes = c->writer.run.identity.bytes};
}

struct run_result store_run_job_end(struct store *s, struct run_job *j, err_t err, struct now now)
{
    struct run_result result = {0};
    ensure(s->runs.job == j);
    s->runs.job = NULL;
    if (run_job_writes_level(j)) {
        store_give_turn(s);
        err_t load_err = store_tables_load(s);
        err = err == OK ? load_err : err;
    }
    if (j->kind == RUN_SWEEP)
        end_sweep(s, j, err, &result);
    if (j->kind == RUN_SUM && err == OK)
        end_summing(s, j);
    if (j->kind == RUN_HIDE && err != OK)
        runs_end_hiding(s);
    if (j->kind == RUN_COMPACT)
        end_compaction(s, j, err);
    if (j->kind == RUN_REPLACE && err == OK)
        end_replacement(s, &result);
    for (size_t i = 0; i < j->files.count; i++)
        store_runs_retire(s, j->files.items[i]);
    s->runs.throttle.job_err = err;
    remove_finished(s);
    runs_judge_backlog(s, now.mono);
    free(j->files.items);
    run_slices_free(&j->slices);
    run_sums_free(&j->sums);
    run_list_free(&j->list);
    catalogue_free(&j->tables);
    run_place_free(&j->place);
    if (j->horizons)
        horizons_free(j->horizons);
    if (j->schema)
        schema_unref(j->schema);
    free(j);
    return result;
}

/* --- For operators ---------------------------------------------------------------------------- */

static struct run_task task_of(const struct table *t, const struct run_list *l, uint64_t first,
                               uint64_t last, struct token done)
{
    struct run_task task = {
        .table = t, .is_sweep = first == 0, .total_bytes = bytes_of_runs(l, first, last)};
    uint64_t passed = (uint64_t)done.value - (uint64_t)INT64_MIN;
    task.done_bytes = (uint64_t)((unsigned __int128)task.total_bytes * passed >> 64);
    return task;
}

bool store_next_run_task(const struct store *s, size_t *i, struct run_task *out)
{
    const struct run_compaction *c = s->runs.compaction;
    const struct table *t;
    struct run_list *l;
    if (*i == 0 && ++*i && c && (t = find_table(s, &c->table_id, c->incarnation, &l))) {
        *out = task_of(t, l, c->first, c->last, c->reported);
        return true;
    }
    while (*i <= s->runs.sweeps_count) {
        const struct sweep *w = s->runs.sweeps[(*i)++ - 1];
        if (!w->only_sums && (t = find_table(s, &w->table_id, w->incarnation, &l))) {
            *out = task_of(t, l, 0, w->last, w->place.done);
            return true;
        }
    }
    return false;
}
