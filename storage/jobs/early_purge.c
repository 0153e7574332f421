/* See early_purge.h. */
#include "storage/jobs/early_purge.h"

#include "storage/level/skip.h"

void early_purge_free(struct early_purge *e)
{
    buf_free(&e->pk);
    buf_free(&e->position.ck);
}

void early_purge_enter(struct early_purge *e, uint32_t slot)
{
    e->slot = slot;
    e->state = EARLY_BEFORE_TOKEN;
    e->token = TOKEN_MIN;
}

/* Enters the next partition, or skips to a later token. A skip goes by the horizon of its first
 * token, so it may leave something to the next pass where a repaired range begins. Returns
 * ERR_NOT_FOUND at the end of the table. */
static err_t advance(struct early_purge *e, const struct level_view *v,
                     const struct merge_rules *rules, const struct horizons *horizons,
                     uint64_t *work)
{
    struct level_partition p;
    struct bytes after = e->state == EARLY_AFTER_PARTITION ? buf_bytes(&e->pk) : BYTES_NULL;
    struct skip kept = {.kind = SKIP_KEPT, .buckets = rules->buckets};
    struct token next;
    TRY(purge_find_partition(v, e->token, after, &p));
    kept.horizon_s =
        horizon_for_purge(horizons, rules->table, p.token, rules->merged_s, rules->now_s);
    TRY(skip_partitions(v, &p, &kept, &next));
    e->token = next;
    if (next.value != p.token.value) {
        *work += 1 + kept.pieces;
        e->state = EARLY_BEFORE_TOKEN;
        return OK;
    }
    e->state = EARLY_IN_PARTITION;
    e->pk.n = 0;
    buf_put_bytes(&e->pk, p.pk);
    e->position.phase = MERGE_BEGIN;
    return OK;
}

err_t early_purge_table(struct early_purge *e, struct level_writer *w, struct merge_rules rules,
                        const struct horizons *horizons, uint64_t work_max, uint64_t *work,
                        bool *table_done)
{
    rules.skips = true;
    kv_cursor_walks(w->view.map.kv);
    while (merge_has_room(w, *work, work_max)) {
        err_t err =
            e->state == EARLY_IN_PARTITION ? OK : advance(e, &w->view, &rules, horizons, work);
        *table_done = err == ERR_NOT_FOUND;
        if (err != OK)
            return *table_done ? OK : err;
        if (e->state != EARLY_IN_PARTITION)
            continue;
        struct level_partition p = {.token = e->token, .pk = buf_bytes(&e->pk)};
        bool done;
        rules.horizon_s =
            horizon_for_purge(horizons, rules.table, p.token, rules.merged_s, rules.now_s);
        TRY(purge_partition(w, &rules, &p, &e->position, work_max, work, &done));
        if (done)
            e->state = EARLY_AFTER_PARTITION;
    }
    return OK;
}
