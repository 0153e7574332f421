/* See run_losses.h. */
#include "storage/runs/run_losses.h"

#include "storage/horizon.h"
#include "storage/store_priv.h"

static bool is_replicated(const struct table *t)
{
    return t->base == NULL && !table_is_local(t) &&
           replication_factor_total(&t->ks->replication) > 1;
}

void store_runs_tell_others(struct store *s, int64_t now_s,
                            bool (*is_alone)(void *ctx, const struct keyspace *ks), void *ctx)
{
    if (s->schema == NULL || s->runs.told_s == now_s)
        return;
    const struct keyspace *asked = NULL;
    uint64_t alone[ALONE_WORDS] = {0};
    bool answer = false;
    for (size_t i = 0; i < s->tables.runs.count; i++) {
        const struct run_list *l = &s->tables.runs.items[i];
        const struct table *t = store_table_of_runs(s, l);
        if (t == NULL || !is_replicated(t))
            continue;
        if (t->ks != asked)
            answer = is_alone(ctx, asked = t->ks);
        alone[l->kv_slot / 64] |= (uint64_t)answer << l->kv_slot % 64;
    }
    for (size_t i = 0; i < ALONE_WORDS; i++)
        __atomic_store_n(&s->runs.alone[i], alone[i], __ATOMIC_RELAXED);
    __atomic_store_n(&s->runs.told_s, now_s, __ATOMIC_RELAXED);
}

int64_t runs_others_horizon_s(const struct store *s, const struct table *t, uint32_t kv_slot)
{
    int64_t now_s = __atomic_load_n(&s->runs.told_s, __ATOMIC_RELAXED);
    uint64_t alone = __atomic_load_n(&s->runs.alone[kv_slot / 64], __ATOMIC_RELAXED);
    if (!is_replicated(t) || (alone >> kv_slot % 64 & 1))
        return INT64_MIN;
    return now_s ? horizon_of_anyone(t, now_s) : INT64_MAX - 1;
}

/* The caller frees the set. */
static struct token_set doubted_tokens(const struct store *s, const struct table *t,
                                       const struct entry_map *m)
{
    struct token_set tokens = {0};
    const struct map_loss *losses;
    size_t count = entry_map_losses(m, &losses);
    int64_t horizon_s = count ? runs_others_horizon_s(s, t, m->slot) : INT64_MIN;
    for (size_t i = 0; i < count && horizon_s != INT64_MIN; i++)
        if (losses[i].first_deletion_s <= horizon_s)
            token_set_include(&tokens, token_before(level_token(losses[i].from)),
                              level_token(losses[i].to));
    return tokens;
}

/* Intact pieces may share the first and the last token with the hole. Reads must fail there too,
 * so the tokens count as lost. */
static err_t give_up(struct run_lists *runs, const struct level_writer *w,
                     const struct token_set *tokens, bool *gave_up)
{
    struct run_list *l = run_lists_find(runs, w->table->kv_slot);
    if (l == NULL || !run_list_void(l, UINT64_MAX, tokens))
        return OK;
    if (gave_up)
        *gave_up = true;
    token_set_change(TOKENS_OF_EITHER, &l->lost, tokens);
    return run_lists_store(runs, w->view.map.txn, l);
}

err_t runs_end_writer(const struct store *s, const struct table *t, struct run_lists *runs,
                      struct level_writer *w, err_t err, bool *gave_up)
{
    /* Packing may meet more damage. After a damaged page, the writer cannot commit. */
    if (err != OK || kv_has_met_damage(w->view.map.txn) ||
        (err = entry_map_finish(&w->view.map)) != OK)
        return level_writer_end(w, err);
    struct token_set tokens = doubted_tokens(s, t, &w->view.map);
    struct run_lists stored = {0};
    if (tokens.count && runs == NULL)
        err = run_lists_load(runs = &stored, w->view.map.txn, w->table->kv_slot);
    if (tokens.count && err == OK)
        err = give_up(runs, w, &tokens, gave_up);
    run_lists_free(&stored);
    token_set_free(&tokens);
    return level_writer_end(w, err);
}
