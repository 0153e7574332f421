/* See kept.h. */
#include "storage/jobs/kept.h"

#include "cql/data/bucket.h"
#include "storage/jobs/flush_priv.h"
#include "storage/jobs/purge_state.h"

void kept_add(struct buf *list, const struct merge_rules *rules, struct token token,
              struct kept_cause cause, uint64_t count)
{
    const struct table *t = rules->table;
    if (cause.reason == KEPT_RECENT && runs_least_us(rules->runs, token) != INT64_MAX)
        cause.reason = KEPT_RUNS;
    struct kept_count *all = (void *)list->p;
    for (size_t i = list->n / sizeof *all; i-- && uuid_equal(&all[i].table_id, &t->id);) {
        if (all[i].cause.reason != cause.reason)
            continue;
        all[i].count += count;
        if (cause.until_s > all[i].cause.until_s)
            all[i].cause = cause;
        return;
    }
    buf_put(list, &(struct kept_count){t->id, cause, count}, sizeof *all);
}

void kept_add_partition(struct buf *list, const struct horizons *h, const struct merge_rules *rules,
                        struct token token, const struct partition_extent *left)
{
    const struct table *t = rules->table;
    int64_t gone_s = left->gone_s, now_s = rules->merged_s;
    if (left->tombstones > left->lapsed) {
        kept_add(list, rules, token, horizon_why_kept(h, t, token, gone_s, false, now_s),
                 left->tombstones - left->lapsed);
        gone_s = bucket_end_s(table_lapsed_s(t, now_s), 0, table_buckets(t));
    }
    if (left->lapsed)
        kept_add(list, rules, token, horizon_why_kept(h, t, token, gone_s, true, now_s),
                 left->lapsed);
}

struct bytes store_kept(const struct store *s)
{
    return buf_bytes(&s->purge->kept);
}
