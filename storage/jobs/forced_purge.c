/* See forced_purge.h. */
#include "storage/jobs/forced_purge.h"

#include "storage/jobs/flush_priv.h"
#include "storage/jobs/kept.h"
#include "storage/jobs/table_merge.h"

#include <stdlib.h>

struct forced_job {
    struct store *store;
    struct uuid table_id;
    struct token token;
    int64_t horizon_s;
    struct buf *kept;
    /* The partition in hand, or the last one done. */
    bool has_key, in_partition;
    struct buf pk;
    struct merge_position position;
    /* These last for one turn. `table` is NULL if it was dropped. */
    struct schema *schema;
    const struct table *table;
    struct catalogue tables;
    struct horizons *horizons;
    struct table_counters counters;
    struct large_list measured;
    int64_t now_s;
};

struct forced_job *forced_job_new(struct store *s, const struct uuid *table_id, struct token token,
                                  int64_t horizon_s, struct buf *kept)
{
    struct forced_job *j = xmalloc(sizeof *j);
    *j = (struct forced_job){.store = s,
                             .table_id = *table_id,
                             .token = token,
                             .horizon_s = horizon_s,
                             .kept = kept,
                             .measured.is_whole = true};
    return j;
}

void forced_job_free(struct forced_job *j)
{
    if (j == NULL)
        return;
    buf_free(&j->pk);
    buf_free(&j->position.ck);
    free(j);
}

void forced_job_begin(struct forced_job *j, int64_t now_s)
{
    struct store *s = j->store;
    j->schema = schema_ref(s->schema);
    j->table = schema_table_by_id(s->schema, &j->table_id);
    j->horizons = flush_horizons(s);
    j->now_s = now_s;
    catalogue_copy(&j->tables, &s->tables);
    store_take_turn(s);
}

err_t forced_job_end(struct forced_job *j)
{
    struct store *s = j->store;
    store_give_turn(s);
    stretch_memory_forget(&s->stretches, &j->table_id, TOKEN_MIN, TOKEN_MAX);
    flush_counters_take(s, &j->counters);
    large_move(&s->large, &j->measured);
    schema_unref(j->schema);
    horizons_free(j->horizons);
    catalogue_free(&j->tables);
    return store_tables_load(s);
}

/* Several keys may have the same token. Returns ERR_NOT_FOUND behind the last. */
static err_t take_partition(struct forced_job *j, const struct level_view *v)
{
    struct level_partition p;
    TRY(purge_find_partition(v, j->token, j->has_key ? buf_bytes(&j->pk) : BYTES_NULL, &p));
    if (p.token.value != j->token.value)
        return ERR_NOT_FOUND;
    j->pk.n = 0;
    buf_put_bytes(&j->pk, p.pk);
    j->has_key = j->in_partition = true;
    j->position.phase = MERGE_BEGIN;
    return OK;
}

static err_t purge_some(struct forced_job *j, struct table_merge *m, uint64_t work_max)
{
    const struct partition_extent *left = &j->position.extent;
    struct merge_rules rules = m->rules;
    uint64_t work = 0;
    bool done;
    if (!j->in_partition)
        TRY(take_partition(j, &m->w.view));
    struct level_partition p = {.token = j->token, .pk = buf_bytes(&j->pk)};
    rules.buckets = (struct bucket_rule){0};
    rules.measures = true;
    rules.runs = catalogue_runs(&j->tables, j->table);
    rules.horizon_s = horizon_forced(j->horizons, j->table, j->token, j->horizon_s, j->now_s);
    TRY(purge_partition(&m->w, &rules, &p, &j->position, work_max, &work, &done));
    j->in_partition = !done;
    if (done)
        large_add(&j->measured, j->table, p.pk, left);
    if (done && left->tombstones)
        kept_add(j->kept, &rules, j->token,
                 horizon_why_limited(j->horizons, j->table, j->token, left->gone_s, j->now_s),
                 left->tombstones);
    return OK;
}

static err_t step(struct forced_job *j, uint64_t work_max)
{
    struct level_table *stored = j->table ? catalogue_record(&j->tables, j->table) : NULL;
    struct kv_txn *txn;
    if (stored == NULL)
        return ERR_NOT_FOUND;
    struct table_merge m = {.rules = flush_rules(j->table, j->now_s, &j->counters)};
    TRY(store_write_begin(j->store, &txn));
    err_t err = table_merge_begin(&m, j->store, txn, stored);
    if (err == OK)
        err = purge_some(j, &m, work_max);
    return kv_write_end(txn, table_merge_end(&m, txn, err));
}

err_t forced_job_step(struct forced_job *j, int64_t budget_us, bool *done, struct fail *fail)
{
    reserve_lend(j->store->options.reserve, RESERVE_FOR_JOB);
    err_t err = step(j, walk_work_max(&j->tables, budget_us));
    reserve_take_back(j->store->options.reserve);
    *done = err == ERR_NOT_FOUND;
    if (err == OK || *done)
        return OK;
    return fail_set(fail, err, "forced purge in shard %u: %s: %s", j->store->options.shard,
                    err_name(err), kv_error_text(j->store->env));
}
