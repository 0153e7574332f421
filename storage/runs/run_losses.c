/* See run_losses.h. */
#include "storage/runs/run_losses.h"

#include "storage/jobs/flush_state.h"
#include "storage/store_priv.h"

/* A value of the store's state, with a `struct noted_loss` for each table that has not hidden its
 * rows since writes were lost. */
static const char lost_writes_key[] = "lost_writes";
struct noted_loss {
    struct uuid table_id;
    uint8_t part; /* enum lost_part */
};

/* Another one, with runs.restored_seq (be64). */
static const char restored_key[] = "restored";

void store_runs_tell_others(struct store *s, int64_t now_s, is_only_replica *is_alone,
                            const void *ctx)
{
    if (s->schema == NULL || s->runs.told_s == now_s)
        return;
    const struct keyspace *asked = NULL;
    uint64_t alone[ALONE_WORDS] = {0};
    bool answer = false;
    for (size_t i = 0; i < s->tables.runs.count; i++) {
        const struct run_list *l = &s->tables.runs.items[i];
        const struct table *t = store_table_of_runs(s, l);
        if (t == NULL || t->base)
            continue;
        if (t->ks != asked)
            answer = is_alone(ctx, asked = t->ks);
        alone[l->kv_slot / 64] |= (uint64_t)answer << l->kv_slot % 64;
    }
    for (size_t i = 0; i < ALONE_WORDS; i++)
        __atomic_store_n(&s->runs.alone[i], alone[i], __ATOMIC_RELAXED);
    s->runs.told_s = now_s;
}

/* --- Hiding ----------------------------------------------------------------------------------- */

static enum remaining_rows rows_of(const struct run *r)
{
    return r->file && __atomic_load_n(&r->file->is_unrepaired, __ATOMIC_RELAXED)
               ? ROWS_IN_UNREPAIRED_RUN
               : ROWS_IN_RUN;
}

static bool was_told_alone(const struct store *s, uint32_t kv_slot)
{
    return __atomic_load_n(&s->runs.alone[kv_slot / 64], __ATOMIC_RELAXED) >> kv_slot % 64 & 1;
}

bool runs_hide(const struct store *s, const struct table *t, struct run_list *l,
               enum lost_part lost, const struct token_set *tokens)
{
    bool is_alone = was_told_alone(s, l->kv_slot);
    bool hides = loss_may_uncover(t, lost, ROWS_IN_LEVEL, is_alone);
    if (hides)
        run_list_hide_level(l, tokens);
    for (size_t i = 0; i < l->count; i++)
        if (loss_may_uncover(t, lost, rows_of(&l->runs[i]), is_alone))
            hides |= run_list_hide_one(l, i, tokens);
    return hides;
}

/* How much the rules hide, so that holes can be judged again when the rules get stricter. */
enum strictness { HIDES_NOTHING, SPARES_UNREPAIRED, HIDES_ALL };

static enum strictness strictness_of(const struct table *t, bool is_alone)
{
    return loss_may_uncover(t, LOST_OF_RUN, ROWS_IN_UNREPAIRED_RUN, is_alone) ? HIDES_ALL
           : loss_may_uncover(t, LOST_OF_RUN, ROWS_IN_LEVEL, is_alone)        ? SPARES_UNREPAIRED
                                                                              : HIDES_NOTHING;
}

/* A value of the store's state: the least strictness by which a table's open holes were judged. */
struct judgement {
    uint8_t healed[4]; /* of the table's record, be32. It tells these holes from earlier ones */
    uint8_t strictness;
};
struct judgement_key {
    char name[7];
    struct uuid table_id;
};

static struct judgement_key judgement_key(const struct table *t)
{
    return (struct judgement_key){{'j', 'u', 'd', 'g', 'e', 'd', '/'}, t->id};
}

static enum strictness strictness_in(struct bytes stored, const struct level_table *record,
                                     enum strictness otherwise)
{
    const struct judgement *j = (const void *)stored.p;
    return stored.n == sizeof *j && load_be32(j->healed) == record->blocks.healed ? j->strictness
                                                                                  : otherwise;
}

static err_t put_judgement(struct kv_txn *txn, const struct table *t,
                           const struct level_table *record, enum strictness strictness)
{
    struct judgement_key key = judgement_key(t);
    struct judgement j = {.strictness = strictness};
    store_be32(j.healed, record->blocks.healed);
    return store_state_put_in(txn, bytes_of(&key, sizeof key), bytes_of(&j, sizeof j));
}

err_t runs_note_judged(const struct store *s, struct kv_txn *txn, const struct table *t,
                       const struct level_table *record)
{
    struct judgement_key key = judgement_key(t);
    struct bytes stored = BYTES_NULL;
    err_t err = store_state_get_in(txn, bytes_of(&key, sizeof key), &stored);
    enum strictness now = strictness_of(t, was_told_alone(s, record->kv_slot));
    if (t->base || (err == OK && strictness_in(stored, record, HIDES_ALL + 1) <= now))
        return OK;
    return err == OK || err == ERR_NOT_FOUND ? put_judgement(txn, t, record, now) : err;
}

static uint64_t key_number(struct token t)
{
    return (uint64_t)t.value ^ (uint64_t)1 << 63;
}

void runs_count_loss(struct level_table *record, struct run_list *l, const struct token_set *tokens)
{
    token_set_change(TOKENS_OF_EITHER, &l->lost, tokens);
    map_state_count_loss(&record->blocks, key_number(tokens->spans[0].after),
                         key_number(tokens->spans[tokens->count - 1].to), record->blocks.lost == 0);
    record->blocks.damages++;
}

/* --- The level has lost entries --------------------------------------------------------------- */

/* Writers meet the same damage until one of them stores its hole. What the runs have by then at
 * hidden tokens was written after the loss. The caller frees the set. */
static struct token_set new_losses(const struct entry_map *m, const struct run_list *l)
{
    struct token_set tokens = {0};
    const struct map_loss *losses;
    for (size_t i = entry_map_losses(m, &losses); i-- > 0;)
        token_set_include(&tokens, token_before(level_token(losses[i].from)),
                          level_token(losses[i].to));
    if (tokens.count)
        token_set_change(TOKENS_OF_FIRST_ALONE, &tokens, &l->hidden.tokens);
    return tokens;
}

err_t runs_end_writer(const struct store *s, const struct table *t, struct run_lists *runs,
                      struct level_writer *w, err_t err, bool *has_hidden)
{
    /* Packing may meet more damage. After a damaged page, the writer cannot commit. */
    if (err != OK || kv_has_met_damage(w->view.map.txn) ||
        (err = entry_map_finish(&w->view.map)) != OK)
        return level_writer_end(w, err);
    const struct map_loss *losses;
    if (t && entry_map_losses(&w->view.map, &losses) &&
        (err = runs_note_judged(s, w->view.map.txn, t, w->table)) != OK)
        return level_writer_end(w, err);
    struct run_list *l = runs ? run_lists_find(runs, w->table->kv_slot) : NULL;
    struct token_set tokens = l ? new_losses(&w->view.map, l) : (struct token_set){0};
    /* Intact pieces may share the first and the last token with the hole. Reads must fail there
     * too. */
    if (tokens.count && runs_hide(s, t, l, LOST_OF_LEVEL, &tokens)) {
        runs_count_loss(w->table, l, &tokens);
        w->puts++;
        if (has_hidden)
            *has_hidden = true;
        err = run_lists_store(runs, w->view.map.txn, l);
    }
    token_set_free(&tokens);
    return level_writer_end(w, err);
}

/* --- Rows that were in memory ----------------------------------------------------------------- */

struct suspect {
    uint32_t slot;
    /* The rows arrived after so many of the table's damages. */
    uint32_t older_damages;
};

/* Returns the table's record, unless a lost part cannot have covered its rows in memory. A shard
 * that has lost writes flushes the older ones before it serves. */
static const struct level_table *record_of_suspect(const struct store *s, const struct table *t)
{
    const struct level_table *record = t && !s->rebuilding ? catalogue_record(&s->tables, t) : NULL;
    return record && strictness_of(t, was_told_alone(s, record->kv_slot)) == HIDES_ALL ? record
                                                                                       : NULL;
}

bool runs_defer_late_write(const struct store *s, const struct table *t, struct token token)
{
    if (s->rebuilding)
        return strictness_of(t, false) == HIDES_ALL;
    if (!store_has_holes(s, t) || !record_of_suspect(s, t))
        return false;
    struct store_holes h = store_holes(s, t);
    return h.from.value <= token.value && token.value <= h.to.value;
}

void runs_note_suspects(struct store *s)
{
    const struct table *t;
    for (size_t i = 0; (t = schema_next_table(s->schema, NULL, &i));) {
        bool is_active = store_memtable_holds(s->active, t);
        if (!store_has_holes(s, t) || !record_of_suspect(s, t))
            continue;
        table_counters_of(&s->counters, t->slot)->suspect_flushes =
            s->flushes + (s->frozen != NULL) + is_active;
        s->runs.must_flush_suspects |= is_active;
    }
}

void runs_plan_suspects(struct store *s, struct buf *out)
{
    struct memtable_table m;
    for (size_t i = 0; memtable_table_next(s->frozen, &i, &m);) {
        const struct table *t = schema_live_table(s->schema, &m.table_id, m.incarnation);
        const struct level_table *record = record_of_suspect(s, t);
        if (record == NULL || t->slot != m.slot)
            continue;
        bool is_older = s->holes_changed ||
                        s->flushes < table_counters_of(&s->counters, t->slot)->suspect_flushes;
        struct suspect x = {t->slot, is_older ? record->blocks.healed : record->blocks.damages};
        buf_put(out, &x, sizeof x);
    }
}

/* This counts as no new damage. A repair that refills the holes begins with such a flush. */
err_t runs_hide_suspects(const struct run_flush *f, struct kv_txn *txn, struct catalogue *tables)
{
    const struct suspect *all = (const void *)f->suspects.p;
    for (size_t i = 0; i < f->suspects.n / sizeof *all; i++) {
        const struct level_table *record = catalogue_find(tables, all[i].slot);
        const struct map_state *b = &record->blocks;
        if (b->damages <= all[i].older_damages)
            continue;
        struct token_set tokens =
            token_set_of(token_before(level_token(b->holes_from)), level_token(b->holes_to));
        struct run_list *l = run_lists_get(&tables->runs, record->kv_slot);
        if (run_flush_has(f, all[i].slot))
            (void)run_list_hide_one(l, l->count - 1, &tokens);
        else
            run_list_hide_level(l, &tokens);
        token_set_change(TOKENS_OF_EITHER, &l->lost, &tokens);
        token_set_free(&tokens);
        TRY(run_lists_store(&tables->runs, txn, l));
    }
    return OK;
}

/* --- The commit log has lost writes ----------------------------------------------------------- */

static err_t get_lost_writes(struct store *s, struct arena *a, struct bytes *out)
{
    *out = bytes_str("");
    err_t err = store_state_get(s, bytes_str(lost_writes_key), a, out);
    return err == ERR_NOT_FOUND ? OK : err;
}

err_t runs_note_restored(struct store *s)
{
    uint8_t seq[8];
    if (s->runs.restored_seq > (s->frozen ? s->flush->frozen_seq : s->flushed_seq))
        return OK;
    store_be64(seq, s->seq + 1);
    TRY(store_state_put(s, bytes_str(restored_key), bytes_of(seq, sizeof seq)));
    s->runs.restored_seq = s->seq + 1;
    return OK;
}

static bool may_lack_restored(struct store *s, struct arena *a)
{
    struct bytes seq;
    err_t err = store_state_get(s, bytes_str(restored_key), a, &seq);
    return err == OK ? seq.n != 8 || load_be64(seq.p) > s->flushed_seq : err != ERR_NOT_FOUND;
}

err_t store_note_lost_writes(struct store *s, const struct schema *schema, enum lost_part lost,
                             is_only_replica *is_alone, const void *ctx)
{
    struct arena a;
    struct bytes noted;
    const struct table *t;
    arena_init(&a, 0);
    struct buf all = buf_in(&a);
    if (may_lack_restored(s, &a))
        lost = LOST_OF_RUN;
    for (size_t i = 0; (t = schema_next_table(schema, NULL, &i));)
        if (!table_is_local(t) && !is_alone(ctx, t->ks))
            buf_put(&all, &(struct noted_loss){t->id, (uint8_t)lost}, sizeof(struct noted_loss));
    err_t err = get_lost_writes(s, &a, &noted);
    buf_put_bytes(&all, noted);
    if (err == OK)
        err = store_state_put(s, bytes_str(lost_writes_key), buf_bytes(&all));
    s->runs.has_judged_losses = false;
    arena_free(&a);
    return err;
}

err_t store_forget_lost_writes(struct store *s)
{
    return store_state_put(s, bytes_str(lost_writes_key), bytes_str(""));
}

/* Sorts the noted tables into those that must hide their rows, by the present schema, and the
 * others. Both buffers are in one arena. */
static err_t judge_lost_writes(struct store *s, struct arena *a, struct buf *due, struct buf *rest)
{
    struct bytes noted;
    struct noted_loss x;
    *due = buf_in(a);
    *rest = buf_in(a);
    TRY(get_lost_writes(s, a, &noted));
    for (size_t at = 0; at + sizeof x <= noted.n; at += sizeof x) {
        memcpy(&x, noted.p + at, sizeof x);
        const struct table *t = schema_table_by_id(s->schema, &x.table_id);
        if (t && loss_may_uncover(t, (enum lost_part)x.part, ROWS_IN_LEVEL, false))
            buf_put(due, &t, sizeof t);
        else
            buf_put(rest, &x, sizeof x);
    }
    return OK;
}

bool store_must_hide(struct store *s)
{
    struct arena a;
    struct buf due, rest;
    if (!s->rebuilding || s->runs.has_judged_losses || s->schema == NULL)
        return false;
    arena_init(&a, 0);
    s->runs.has_judged_losses = judge_lost_writes(s, &a, &due, &rest) == OK && due.n == 0;
    arena_free(&a);
    return !s->runs.has_judged_losses;
}

/* The writer gives the record the fields that count damage, if it is from an old release. */
static err_t hide_table(struct store *s, struct catalogue *tables, struct kv_txn *txn,
                        const struct table *t, const struct token_set *tokens)
{
    struct level_table *record = catalogue_record(tables, t);
    if (record == NULL)
        return OK;
    struct table_merge m = {.rules = {.table = t, .buckets = table_buckets(t)}};
    struct run_list *l = run_lists_get(&tables->runs, record->kv_slot);
    run_list_hide_level(l, tokens);
    for (size_t i = 0; i < l->count; i++)
        (void)run_list_hide_one(l, i, tokens);
    runs_count_loss(record, l, tokens);
    TRY(run_lists_store(&tables->runs, txn, l));
    TRY(put_judgement(txn, t, record, strictness_of(t, false)));
    return table_merge_end(&m, txn, table_merge_begin(&m, s, txn, record));
}

/* rest: the new note of lost writes, or NULL. */
static err_t hide_tables(struct store *s, const struct table *const *due, size_t count,
                         const struct token_set *tokens, const struct buf *rest)
{
    struct kv_txn *txn;
    struct catalogue tables = {0};
    store_reader_reset(s);
    TRY(store_write_begin(s, &txn));
    catalogue_copy(&tables, &s->tables);
    err_t err = rest ? store_state_put_in(txn, bytes_str(lost_writes_key), buf_bytes(rest)) : OK;
    for (size_t i = 0; err == OK && i < count; i++)
        err = hide_table(s, &tables, txn, due[i], tokens);
    catalogue_free(&tables);
    TRY(kv_write_end(txn, err));
    return store_tables_load(s);
}

err_t store_hide_after_lost_writes(struct store *s)
{
    struct arena a;
    struct buf due, rest;
    if (!store_must_hide(s))
        return OK;
    if (store_is_busy(s))
        return ERR_BUSY;
    arena_init(&a, 0);
    struct token_set all = token_set_of(TOKEN_MIN, TOKEN_MAX);
    err_t err = judge_lost_writes(s, &a, &due, &rest);
    if (err == OK)
        err = hide_tables(s, (const void *)due.p, due.n / sizeof(struct table *), &all, &rest);
    token_set_free(&all);
    arena_free(&a);
    return err;
}

/* --- Holes that were judged by laxer rules ---------------------------------------------------- */

/* The holes of release 0.2.4 have no judgement. The runs may have been swept since the loss, so
 * nothing is spared. */
static err_t judge_again(struct store *s, const struct table *t, enum strictness needed)
{
    struct arena a;
    struct bytes stored = BYTES_NULL;
    struct judgement_key key = judgement_key(t);
    arena_init(&a, 0);
    err_t err = store_state_get(s, bytes_of(&key, sizeof key), &a, &stored);
    bool is_due = strictness_in(stored, catalogue_record(&s->tables, t), HIDES_NOTHING) < needed;
    arena_free(&a);
    if (err != ERR_NOT_FOUND)
        TRY(err);
    if (!is_due)
        return OK;
    if (store_is_busy(s))
        return ERR_BUSY;
    struct store_holes h = store_holes(s, t);
    struct token_set holes = token_set_of(token_before(h.from), h.to);
    err = hide_tables(s, &t, 1, &holes, NULL);
    token_set_free(&holes);
    return err;
}

err_t store_judge_holes_again(struct store *s, uint64_t epoch, is_only_replica *is_alone,
                              const void *ctx)
{
    const struct table *t;
    if (s->holes_mark == 0)
        return OK;
    const uint64_t now[] = {epoch, s->schema->epoch, s->holes_mark};
    if (memcmp(now, s->runs.judged_at, sizeof now) == 0)
        return OK;
    for (size_t i = 0; (t = schema_next_table(s->schema, NULL, &i));)
        if (store_has_holes(s, t))
            TRY(judge_again(s, t, strictness_of(t, is_alone(ctx, t->ks))));
    memcpy(s->runs.judged_at, now, sizeof now);
    return OK;
}

/* --- For repair ------------------------------------------------------------------------------- */

struct token_set store_hidden_tokens(const struct store *s, const struct table *t)
{
    const struct run_list *l = catalogue_runs(&s->tables, t);
    return l ? token_set_copy(&l->hidden.tokens) : (struct token_set){0};
}

bool store_has_hidden_rows(const struct store *s, const struct table *t)
{
    const struct run_list *l = catalogue_runs(&s->tables, t);
    return l && l->hidden.tokens.count;
}

bool store_note_refill_failed(struct store *s, const struct table *t)
{
    bool is_new = !store_refill_has_failed(s, t);
    table_counters_of(&s->counters, t->slot)->failed_refill = t->incarnation + 1;
    return is_new;
}

bool store_refill_has_failed(struct store *s, const struct table *t)
{
    return table_counters_of(&s->counters, t->slot)->failed_refill == t->incarnation + 1;
}
