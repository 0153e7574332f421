/* Moves rows between the level and hidden runs: see run_losses.h.
 *
 *   the level's tokens are noted ──▶ copied into a run ──▶ that is listed ──▶ the level is emptied
 *
 * The copy begins again after a crash. Nothing adds rows to the level at these tokens meanwhile, so
 * it needs no snapshot. */
#include "storage/jobs/flush_priv.h"
#include "storage/level/bloom.h"

#include <stdlib.h>

enum { UNHIDDEN_ROWS_MAX = 1024 };

/* --- Hiding: the shard's side ----------------------------------------------------------------- */

/* Returns the part of an amount of the level that is at its hidden tokens. */
static uint64_t hidden_part(const struct run_list *l, uint64_t amount)
{
    struct token_set all = token_set_of(TOKEN_MIN, TOKEN_MAX);
    struct run run = {.void_tokens =
                          token_set_combine(TOKENS_OF_FIRST_ALONE, &all, &l->hidden.in_level)};
    amount = run_live_part(&run, amount);
    token_set_free(&all);
    token_set_free(&run.void_tokens);
    return amount;
}

uint64_t store_hiding_lacks_bytes(const struct store *s, const struct table *t)
{
    const struct run_list *l = catalogue_runs(&s->tables, t);
    if (!run_list_is_hiding(l) || l->hidden.is_copied || s->options.room == NULL || s->runs.hiding)
        return 0;
    uint64_t needed = 2 * hidden_part(l, catalogue_record(&s->tables, t)->blocks.block_bytes);
    uint64_t spare = room_spare_bytes(s->options.room);
    return needed > spare ? needed - spare : 0;
}

bool runs_begin_hiding(struct store *s, const struct table *t, const struct run_list *l)
{
    const struct level_table *record = catalogue_record(&s->tables, t);
    if (store_hiding_lacks_bytes(s, t))
        return false;
    struct run_hiding *h = s->runs.hiding = xcalloc(1, sizeof *h);
    h->table_id = t->id;
    h->incarnation = t->incarnation;
    h->tokens = token_set_copy(&l->hidden.in_level);
    h->level = *record;
    h->partitions = hidden_part(l, level_table_entries(record)) + 1;
    h->writer.run.first = h->writer.run.last = s->runs.next_number++;
    return true;
}

void runs_end_hiding(struct store *s)
{
    struct run_hiding *h = s->runs.hiding;
    if (h == NULL)
        return;
    s->runs.hiding = NULL;
    store_runs_retire(s, run_writer_abandon(&h->writer));
    token_set_free(&h->tokens);
    buf_free(&h->next_key);
    free(h);
}

/* --- Hiding: the steps ------------------------------------------------------------------------ */

/* Finds the first entry at one of the tokens, from the cursor's entry on. */
static err_t skip_to_tokens(const struct entry_map *m, const struct token_set *tokens,
                            struct bytes *key)
{
    struct token_span span;
    uint8_t first[8];
    while (!token_set_has(tokens, token_load(key->p))) {
        if (!token_set_next(tokens, token_load(key->p), &span))
            return ERR_NOT_FOUND;
        token_store((struct token){span.after.value + 1}, first);
        TRY(entry_map_seek(m, MAP_ROWS, bytes_of(first, sizeof first), key));
    }
    return OK;
}

/* True if the entry's partition has a long key, and its header is lost. Nothing can read it. */
static bool is_nameless(struct run_hiding *h, struct bytes key)
{
    struct level_prefix p;
    if (!level_prefix_of_key(key, &p))
        return true;
    if (p.is_long && key.p[p.n] == LEVEL_HEADER)
        h->named = p;
    return p.is_long && !bytes_equal(bytes_of(p.b, p.n), bytes_of(h->named.b, h->named.n));
}

/* A new run that cannot be written does no harm to what is stored. */
static err_t of_draft(err_t err)
{
    return err == ERR_IO ? ERR_UNAVAILABLE : err;
}

/* A damaged entry stays in the level, where repair heals it. */
static err_t copy_entry(struct run_hiding *h, const struct entry_map *from, struct bytes key)
{
    struct run_writer *w = &h->writer;
    struct bytes payload;
    err_t err = entry_map_payload(from, MAP_ROWS, &payload);
    w->work++;
    if (err != OK || is_nameless(h, key))
        return err == ERR_CORRUPT && !kv_has_met_damage(from->txn) ? OK : err;
    bloom_add(&w->filter, token_load(key.p));
    w->level.put_bytes += payload.n;
    w->run.partitions = 1;
    return of_draft(entry_map_put(&w->level.view.map, key, payload, false));
}

/* Returns ERR_NOT_FOUND after the last entry. */
static err_t copy_entries(struct run_hiding *h, const struct entry_map *from, uint64_t work_max)
{
    struct run_writer *w = &h->writer;
    struct bytes key;
    uint8_t first[8];
    token_store(h->tokens.spans[0].after, first);
    struct bytes start = h->next_key.n ? buf_bytes(&h->next_key) : bytes_of(first, sizeof first);
    TRY(entry_map_seek(from, MAP_ROWS, start, &key));
    do {
        TRY(skip_to_tokens(from, &h->tokens, &key));
        TRY(copy_entry(h, from, key));
        TRY(entry_map_next(from, MAP_ROWS, &key));
    } while (merge_has_room(&w->level, w->work, work_max));
    h->next_key.n = 0;
    buf_put_bytes(&h->next_key, key);
    return OK;
}

/* Readers only ask whether a count is 0, so those of the whole level serve. */
static err_t list_copy(struct run_hiding *h, struct run_list *l)
{
    struct run *r = &h->writer.run;
    struct map_state blocks = r->content.blocks;
    r->content = h->level;
    r->content.blocks = blocks;
    if (r->partitions) {
        TRY(of_draft(run_writer_finish(&h->writer)));
        run_list_add_hidden(l, r);
    }
    /* More damage may have been found since the copy began. */
    struct token_set more =
        token_set_combine(TOKENS_OF_FIRST_ALONE, &l->hidden.in_level, &h->tokens);
    l->hidden.is_copied = more.count == 0;
    token_set_free(&more);
    h->is_over = true;
    return OK;
}

static err_t copy_some(struct run_job *j, struct table_merge *m, struct run_list *l,
                       uint64_t work_max)
{
    struct run_hiding *h = j->store->runs.hiding;
    struct run_writer *w = &h->writer;
    if (w->draft == NULL)
        TRY(of_draft(run_writer_open(w, j->store, h->level.blocks.entry_bytes, h->partitions)));
    err_t err = of_draft(run_writer_begin(w, j->store, j->table));
    w->level.sees_entry = NULL; /* its times stay unknown */
    if (err == OK)
        err = copy_entries(h, &m->w.view.map, work_max);
    bool is_done = err == ERR_NOT_FOUND;
    err_t written = of_draft(run_writer_commit(w, is_done ? OK : err));
    if (err != OK && !is_done)
        return err;
    return written == OK && is_done ? list_copy(h, l) : written;
}

static err_t empty_some(struct run_job *j, struct table_merge *m, struct run_list *l,
                        uint64_t work_max)
{
    struct token_span span = l->hidden.in_level.spans[0];
    TRY(run_steps_empty(m, work_max, &span));
    struct token_set done = token_set_of(span.after, span.to);
    token_set_change(TOKENS_OF_FIRST_ALONE, &l->hidden.in_level, &done);
    token_set_free(&done);
    j->store->runs.hiding->is_over = l->hidden.in_level.count == 0;
    return OK;
}

static struct table_merge merge_without_purge(const struct table *t, struct run_lists *runs,
                                              uint64_t *purged)
{
    return (struct table_merge){.rules = {.table = t,
                                          .horizon_s = INT64_MIN,
                                          .buckets = table_buckets(t),
                                          .purged = purged},
                                .runs = runs};
}

err_t run_hiding_step(struct run_job *j, uint64_t work_max)
{
    struct kv_txn *txn;
    struct run_list *l = catalogue_runs(&j->tables, j->table);
    struct table_merge m = merge_without_purge(j->table, &j->tables.runs, &j->purged_atoms);
    TRY(store_write_begin(j->store, &txn));
    err_t err = table_merge_begin(&m, j->store, txn, catalogue_record(&j->tables, j->table));
    if (err == OK)
        err = (l->hidden.is_copied ? empty_some : copy_some)(j, &m, l, work_max);
    err = table_merge_end(&m, txn, err);
    return kv_write_end(txn, err == OK ? run_lists_store(&j->tables.runs, txn, l) : err);
}

/* --- Unhiding --------------------------------------------------------------------------------- */

static err_t merge_slice(struct store *s, struct catalogue *tables, struct run_slices *slices)
{
    uint64_t purged = 0;
    struct merge_watch watch = {.corrupt = &s->corrupt_values};
    for (bool is_merged = false; !is_merged;) {
        struct kv_txn *txn;
        struct table_merge m = merge_without_purge(slices->table, &tables->runs, &purged);
        TRY(store_write_begin(s, &txn));
        err_t err = table_merge_begin(&m, s, txn, catalogue_record(tables, slices->table));
        if (err == OK)
            err = merge_partitions(&m.w, &m.rules, &slices->walk, &watch, UINT32_MAX,
                                   &(uint64_t){0}, &is_merged);
        TRY(kv_write_end(txn, table_merge_end(&m, txn, err)));
    }
    return OK;
}

/* Merges the next slice of the run, and moves the place behind it, or behind damage. */
static err_t unhide_slice(struct store *s, const struct table *t, struct catalogue *tables,
                          const struct run *r, struct run_place *place)
{
    struct run_list one = {0};
    struct run_slices *slices = xmalloc(sizeof *slices);
    *slices = (struct run_slices){.table = t,
                                  .list = &one,
                                  .last = UINT64_MAX,
                                  .hash_seed = s->hash_seed,
                                  .rows_max = UNHIDDEN_ROWS_MAX};
    arena_init(&slices->arena, 0);
    run_list_add(&one, r);
    err_t err = run_slices_next(slices, place, TOKEN_MAX);
    if (err == OK) {
        err = merge_slice(s, tables, slices);
    } else if (err == ERR_CORRUPT) {
        place->done = run_slices_find_damage(slices, place, TOKEN_MAX).lost.to;
        place->in_token = false;
        err = OK;
    }
    run_slices_free(slices);
    free(slices);
    run_list_free(&one);
    return err;
}

static err_t store_list(struct store *s, struct catalogue *tables, struct run_list *l)
{
    struct kv_txn *txn;
    TRY(store_write_begin(s, &txn));
    return kv_write_end(txn, run_lists_store(&tables->runs, txn, l));
}

static err_t unhide_some(struct store *s, const struct table *t, struct catalogue *tables)
{
    struct run_unhiding *u = &s->runs.unhiding;
    struct run_list *l = catalogue_runs(tables, t);
    if (run_list_is_hiding(l)) { /* the rest stays where it is */
        if (s->runs.hiding && uuid_equal(&s->runs.hiding->table_id, &t->id))
            runs_end_hiding(s);
        token_set_free(&l->hidden.in_level);
        return store_list(s, tables, l);
    }
    const struct run *r = &l->hidden.runs[0];
    uint32_t damages = catalogue_record(tables, t)->blocks.damages;
    if (u->first != r->first || u->last != r->last || u->damages != damages) {
        run_place_free(&u->place);
        *u = (struct run_unhiding){r->first, r->last, damages, {.done = TOKEN_MIN}};
    }
    err_t err = unhide_slice(s, t, tables, r, &u->place);
    bool is_done = u->place.done.value == INT64_MAX;
    if (err != OK || is_done)
        u->first = 0;
    /* More of the run may have been hidden by damage that the slice has met. */
    if (err != OK || !is_done || catalogue_record(tables, t)->blocks.damages != damages)
        return err;
    run_list_drop_hidden(l, 0);
    return store_list(s, tables, l);
}

err_t store_unhide_some(struct store *s, const struct table *t, bool *more)
{
    const struct run_list *l = catalogue_runs(&s->tables, t);
    *more = l && (l->hidden.count || run_list_is_hiding(l));
    if (!*more)
        return OK;
    if (store_is_busy(s))
        return ERR_BUSY;
    struct catalogue tables = {0};
    catalogue_copy(&tables, &s->tables);
    store_reader_reset(s);
    err_t err = unhide_some(s, t, &tables);
    catalogue_free(&tables);
    err_t load_err = store_tables_load(s);
    return err == OK ? load_err : err;
}
