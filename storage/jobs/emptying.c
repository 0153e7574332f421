/* See emptying.h. A leaf of the hash tree that goes as a whole is cut out of the blocks without a
 * look at its rows, and its record is deleted. While it is half gone it is untrusted.
 *
 * Everything else goes row by row, by the merge that purges (merge.h): the leaves at the ends of a
 * range, and tables with long partition keys or damage. */
#include "storage/jobs/emptying.h"

#include "storage/jobs/flush_priv.h"
#include "storage/jobs/table_merge.h"

#include <stdlib.h>

struct emptying {
    struct store *store;
    /* Copies, while it has the turn. */
    struct schema *schema;
    struct catalogue tables;
    struct token_map tokens;
    /* The table in hand: its slot and id. */
    uint32_t at;
    struct uuid table_id;
    /* The partition in hand, or the last one done. */
    bool has_position, in_partition;
    struct token token;
    struct buf pk;
    struct merge_position position;
    /* Without a position the walk goes on from this token. */
    struct token from;
    struct level_cut cut;
    /* One more than the leaf in which a cut has met damage; else 0. */
    uint32_t damaged_leaf;
    uint64_t partitions, purged;
    struct buf table_ids; /* see emptying_table_ids() */
};

struct emptying *emptying_new(struct store *s)
{
    struct emptying *e = xcalloc(1, sizeof *e);
    e->store = s;
    e->from = TOKEN_MIN;
    return e;
}

void emptying_free(struct emptying *e)
{
    if (e == NULL)
        return;
    ensure(e->schema == NULL);
    buf_free(&e->pk);
    buf_free(&e->table_ids);
    buf_free(&e->position.ck);
    free(e);
}

bool emptying_begin(struct emptying *e, const struct token_map *tokens)
{
    struct store *s = e->store;
    if (!s->schema || store_is_busy(s))
        return false;
    e->schema = schema_ref(s->schema);
    e->tokens = token_map_copy(tokens);
    catalogue_copy(&e->tables, &s->tables);
    store_take_turn(s);
    return true;
}

static bool is_emptied(const void *emptying, const struct uuid *table_id, struct token token)
{
    const struct emptying *e = emptying;
    const struct table *t = schema_table_by_id(e->schema, table_id);
    const struct token_set *tokens = t ? token_map_find(&e->tokens, t->keyspace) : NULL;
    return tokens && token_set_has(tokens, token);
}

err_t emptying_end(struct emptying *e)
{
    struct store *s = e->store;
    store_give_turn(s);
    stretch_memory_forget_if(&s->stretches, is_emptied, e);
    schema_unref(e->schema);
    e->schema = NULL;
    token_map_free(&e->tokens);
    catalogue_free(&e->tables);
    return store_tables_load(s); /* its counts have changed */
}

uint64_t emptying_partitions(const struct emptying *e)
{
    return e->partitions + e->cut.partitions;
}

const struct uuid *emptying_table_ids(const struct emptying *e, size_t *count_out)
{
    *count_out = e->table_ids.n / sizeof(struct uuid);
    return (const void *)e->table_ids.p;
}

/* --- What has to go --------------------------------------------------------------------------- */

/* Goes on from a partition to the first one, it or behind it, with one of these tokens. */
static err_t first_of(const struct level_view *v, const struct token_set *tokens,
                      struct level_partition *p)
{
    struct token_span span;
    while (p->token.value > INT64_MIN &&
           token_set_next(tokens, (struct token){p->token.value - 1}, &span)) {
        if (span.after.value < p->token.value)
            return OK;
        TRY(purge_find_any(v, (struct token){span.after.value + 1}, BYTES_NULL, p));
    }
    return ERR_NOT_FOUND;
}

static err_t next_partition(const struct emptying *e, const struct level_view *v,
                            const struct token_set *tokens, struct level_partition *p)
{
    if (e->has_position)
        TRY(purge_find_any(v, e->token, buf_bytes(&e->pk), p));
    else
        TRY(purge_find_any(v, e->from, BYTES_NULL, p));
    return first_of(v, tokens, p);
}

static bool memtable_has(const struct memtable *m, const struct table *t,
                         const struct token_set *tokens)
{
    struct memtable_table found;
    struct memtable_cursor c;
    struct memtable_partition p;
    struct token_span span;
    if (m == NULL || !memtable_table_find(m, t->slot, &found) ||
        found.incarnation != t->incarnation)
        return false;
    for (struct token from = TOKEN_MIN; token_set_next(tokens, from, &span);) {
        memtable_seek(m, t->slot, (struct token){span.after.value + 1}, &c);
        if (!memtable_next(&c, &p))
            return false;
        if (p.token.value <= span.to.value)
            return true;
        from.value = p.token.value - 1;
    }
    return false;
}

static bool view_has(const struct level_view *v, const struct token_set *tokens)
{
    struct level_partition p;
    err_t err = purge_find_any(v, TOKEN_MIN, BYTES_NULL, &p);
    return (err == OK ? first_of(v, tokens, &p) : err) != ERR_NOT_FOUND;
}

static bool level_has(struct store *s, const struct table *t, const struct token_set *tokens)
{
    struct level_view v;
    bool has;
    if (store_level_view(s, t, &v, &has) != OK)
        return true;
    v.map.passes_holes = true;
    return has && view_has(&v, tokens);
}

static bool run_has(struct store *s, const struct run *r, const struct token_set *tokens)
{
    struct run_reader reader = {0};
    struct token_set live = token_set_combine(TOKENS_OF_FIRST_ALONE, tokens, &r->void_tokens);
    bool has = live.count &&
               (run_reader_begin(&reader, r, s->hash_seed) != OK || view_has(&reader.view, &live));
    run_reader_end(&reader);
    token_set_free(&live);
    return has;
}

static bool runs_have(struct store *s, const struct table *t, const struct token_set *tokens)
{
    const struct run_list *l = catalogue_runs(&s->tables, t);
    for (size_t i = 0; l && i < l->count; i++)
        if (run_has(s, &l->runs[i], tokens))
            return true;
    return false;
}

bool store_has_tokens(struct store *s, const struct token_map *tokens, bool *in_memory)
{
    bool stored = false;
    *in_memory = false;
    store_reader_reset(s);
    for (size_t i = 0; i < tokens->count; i++) {
        const struct token_set *of = &tokens->entries[i].tokens;
        const struct keyspace *ks = schema_keyspace(s->schema, tokens->entries[i].keyspace);
        const struct table *t;
        for (size_t k = 0; ks && (t = schema_next_table(s->schema, ks, &k));) {
            *in_memory |= memtable_has(s->active, t, of) || memtable_has(s->frozen, t, of) ||
                          store_copied_has(s, t, of);
            stored = stored || level_has(s, t, of) || runs_have(s, t, of);
        }
    }
    store_reader_reset(s);
    return stored || *in_memory;
}

/* --- Steps ------------------------------------------------------------------------------------ */

static void forget_position(struct emptying *e)
{
    e->has_position = e->in_partition = false;
    e->from = TOKEN_MIN;
    e->damaged_leaf = 0;
}

/* The table to go on with; NULL: there is none left. */
static struct level_table *next_table(struct emptying *e, const struct table **table,
                                      const struct token_set **tokens)
{
    for (; e->at < e->tables.cap; e->at++) {
        struct level_table *t = e->tables.by_slot[e->at];
        const struct table *found =
            t ? schema_live_base_table(e->schema, &t->id, t->incarnation, t->slot) : NULL;
        if (found == NULL)
            continue; /* a flush empties it; or it has the entries of another */
        *tokens = token_map_find(&e->tokens, found->ks->name);
        if (*tokens == NULL)
            continue;
        if (!uuid_equal(&e->table_id, &t->id))
            forget_position(e);
        e->table_id = t->id;
        *table = found;
        return t;
    }
    return NULL;
}

/* A nameless partition gives no position, so the walk goes on from its token. */
static err_t take_partition(struct emptying *e, const struct level_view *v,
                            const struct token_set *tokens)
{
    struct level_partition p;
    TRY(next_partition(e, v, tokens, &p));
    e->token = e->from = p.token;
    e->pk.n = 0;
    buf_put_bytes(&e->pk, p.pk);
    e->has_position = e->in_partition = !bytes_is_null(p.pk);
    e->position.phase = MERGE_BEGIN;
    return OK;
}

static bool may_cut(const struct emptying *e, const struct level_writer *w,
                    const struct token_set *tokens)
{
    const struct map_state *blocks = &w->table->blocks;
    uint32_t leaf = tree_leaf(e->token);
    struct token after = tree_leaf_after(leaf);
    struct token_span span;
    return w->table->long_pks == 0 && blocks->damages == blocks->healed &&
           leaf + 1 != e->damaged_leaf && token_set_next(tokens, after, &span) &&
           span.after.value == after.value && span.to.value >= tree_leaf_last(leaf).value;
}

/* Cuts out the leaf of the partition in hand, as far as the transaction has room. */
static err_t cut_leaf(struct emptying *e, struct level_writer *w, uint64_t work_max, uint64_t *work)
{
    uint32_t leaf = tree_leaf(e->token);
    TRY(hash_tree_partition(w->tree, e->token, buf_bytes(&e->pk)));
    hash_tree_distrust(w->tree);
    err_t err = level_cut_begin(w, tree_leaf_after(leaf), tree_leaf_last(leaf), &e->cut);
    for (; err == OK && merge_has_room(w, *work, work_max); ++*work)
        err = level_cut_next(w, &e->cut);
    e->has_position = e->in_partition = false;
    e->from = err == ERR_NOT_FOUND ? tree_leaf_last(leaf) : e->token;
    if (err == ERR_CORRUPT)
        e->damaged_leaf = leaf + 1;
    return err == ERR_NOT_FOUND ? hash_tree_clear(w->tree) : err == ERR_CORRUPT ? OK : err;
}

/* *changed: something has gone. */
static err_t empty_some(struct emptying *e, struct level_writer *w, const struct merge_rules *rules,
                        const struct token_set *tokens, uint64_t work_max, uint64_t *work,
                        bool *table_done, bool *changed)
{
    if (e->in_partition && !token_set_has(tokens, e->token))
        e->in_partition = false; /* this node is a replica of it again */
    kv_cursor_walks(w->view.map.kv);
    while (merge_has_room(w, *work, work_max)) {
        err_t err = e->in_partition ? OK : take_partition(e, &w->view, tokens);
        if (err == ERR_NOT_FOUND) {
            *table_done = true;
            return OK;
        }
        TRY(err);
        struct level_partition p = {.token = e->token, .pk = buf_bytes(&e->pk)};
        bool done;
        *changed = true;
        if (!e->in_partition) {
            TRY(purge_nameless(w, e->token, work_max, work));
            continue;
        }
        if (may_cut(e, w, tokens)) {
            TRY(cut_leaf(e, w, work_max, work));
            continue;
        }
        TRY(purge_partition(w, rules, &p, &e->position, work_max, work, &done));
        e->in_partition = !done;
        e->partitions += done;
    }
    return OK;
}

static err_t empty_in(struct emptying *e, struct kv_txn *txn, struct level_table *t,
                      const struct table *table, const struct token_set *tokens, uint64_t work_max,
                      uint64_t *work, bool *table_done, bool *changed)
{
    struct table_merge m = {.rules = {.table = table,
                                      .horizon_s = INT64_MAX,
                                      .buckets = table_buckets(table),
                                      .purged = &e->purged,
                                      .drops_all = true}};
    m.runs = &e->tables.runs;
    /* First, so that no sweep fills the level again. */
    struct run_list *runs = catalogue_runs(&e->tables, table);
    if (runs && run_list_void(runs, UINT64_MAX, tokens)) {
        *changed = true;
        TRY(run_lists_store(&e->tables.runs, txn, runs));
    }
    err_t err = table_merge_begin(&m, e->store, txn, t);
    if (err == OK)
        err = empty_some(e, &m.w, &m.rules, tokens, work_max, work, table_done, changed);
    err = table_merge_end(&m, txn, err);
    *changed |= m.w.puts > 0;
    return err;
}

static void note_table(struct emptying *e, const struct table *t)
{
    size_t count;
    const struct uuid *ids = emptying_table_ids(e, &count);
    if (count == 0 || !uuid_equal(&ids[count - 1], &t->id))
        buf_put(&e->table_ids, &t->id, sizeof t->id);
}

/* Goes on with the table in hand, and with those behind it while the transaction has room. */
static err_t empty_tables(struct emptying *e, struct kv_txn *txn, uint64_t work_max, bool *done,
                          bool *changed)
{
    for (uint64_t work = 0; work < work_max; work += TABLE_WORK) {
        const struct table *table;
        const struct token_set *tokens;
        struct level_table *t = next_table(e, &table, &tokens);
        bool table_done = false;
        *done = t == NULL;
        if (*done)
            break;
        uint64_t before = emptying_partitions(e);
        TRY(empty_in(e, txn, t, table, tokens, work_max, &work, &table_done, changed));
        if (emptying_partitions(e) > before)
            note_table(e, table);
        if (!table_done)
            break;
        e->at++;
        forget_position(e);
    }
    return OK;
}

static err_t step(struct emptying *e, uint64_t work_max, bool *done)
{
    struct kv_txn *txn;
    bool changed = false;
    TRY(kv_write_begin(e->store->env, &txn));
    err_t err = empty_tables(e, txn, work_max, done, &changed);
    if (err == OK && changed)
        return kv_write_commit(txn);
    kv_write_abort(txn);
    return err;
}

err_t emptying_step(struct emptying *e, int64_t budget_us, bool *done, struct fail *fail)
{
    uint32_t at = e->at;
    reserve_lend(e->store->options.reserve, RESERVE_FOR_JOB);
    err_t err = step(e, walk_work_max(&e->tables, budget_us), done);
    reserve_take_back(e->store->options.reserve);
    if (err == OK)
        return OK;
    /* Nothing of this step is stored. */
    *done = false;
    e->at = at;
    forget_position(e);
    return fail_set(fail, err, "emptying ranges of shard %u: %s: %s", e->store->options.shard,
                    err_name(err), kv_error_text(e->store->env));
}
