/* See purged.h. */
#include "cql/schema/purged.h"

#include "cql/schema/rounds.h"

#define SECOND      INT64_C(1000000)
#define NEVER       INT64_MIN
#define CAUSE(name) (1u << PURGE_##name)

/* A source with none of these fields set is exposed to every cause. */
static const struct source_rule {
    enum source_guard guard;
    /* Unless it is 0, only these causes count. */
    unsigned only;
    /* The data comes with the tombstones that hide it. */
    bool is_current;
    /* The mode immediate with a default TTL declares that data only expires. Such a table takes the
     * source for gc_grace_seconds, instead of never. */
    bool trusts_ttl;
    /* If the node is the only replica, this is the last copy of the data, and is kept. */
    bool needs_other_replicas;
    /* This may be the last copy of an acknowledged write. So in the mode repair it is written if
     * this replica's own last repair shows that it still has the tombstones. */
    bool trusts_repairs;
    /* Nothing can be deleted from a transactional partition while the data is on its way. */
    bool blocks_transactions;
    /* The data may not have obeyed an earlier TTL limit of the table. */
    bool is_foreign;
    /* The data counts as too old this much before the grace period ends. */
    int grace_eighths_kept;
} rules[SOURCES_END] = {
#define X(name, its_guard, ...) [SOURCE_##name] = {.guard = its_guard, __VA_ARGS__},
#include "cql/schema/data_sources.def"
#undef X
};

enum source_guard source_guard_of(enum data_source source)
{
    ensure(source > SOURCE_UNNAMED && source < SOURCES_END);
    return rules[source].guard;
}

/* --- Causes: each returns the microsecond before which data is at risk, or NEVER -------------- */

struct question {
    const struct table *table;
    const struct old_data *data;
    const struct source_rule *rule;
    int64_t now_us;
};

static int64_t less_grace(const struct question *q, int64_t us)
{
    int64_t grace_s = q->table->options.gc_grace_seconds;
    return us - (grace_s - grace_s * q->rule->grace_eighths_kept / 8) * SECOND;
}

static int64_t after_repair(const struct question *q)
{
    int64_t repaired_s = q->rule->trusts_repairs ? q->data->repaired_s : 0;
    bool is_earlier = repaired_s > 0 && repaired_s < q->now_us / SECOND &&
                      replication_factor_total(&q->table->ks->replication) > 1;
    return less_grace(q, is_earlier ? repaired_s * SECOND : q->now_us);
}

static enum purge_cause cause_of_mode(const struct question *q)
{
    static const enum purge_cause causes[TOMBSTONE_GC_MODES_END] = {
#define X(name, stored, cause, ...) [stored] = PURGE_##cause,
#include "cql/schema/gc_modes.def"
#undef X
    };
    return causes[q->table->options.tombstone_gc.mode];
}

static int64_t by_repair(const struct question *q)
{
    return cause_of_mode(q) == PURGE_REPAIR ? after_repair(q) : NEVER;
}

/* An outlived atom hides only data that has expired or that table_takes_ttl() refuses. So while the
 * limit stands, the risk is the same as in the mode repair. */
static int64_t by_ttl(const struct question *q)
{
    return cause_of_mode(q) == PURGE_TTL ? after_repair(q) : NEVER;
}

static int64_t by_timeout(const struct question *q)
{
    return cause_of_mode(q) == PURGE_TIMEOUT ? less_grace(q, q->now_us) : NEVER;
}

/* Nothing is ever deleted from a change log. */
static int64_t by_immediate(const struct question *q)
{
    const struct table *t = q->table;
    if (cause_of_mode(q) != PURGE_IMMEDIATE)
        return NEVER;
    bool only_expires = t->kind == TABLE_KIND_CHANGE_LOG ||
                        (q->rule->trusts_ttl && t->options.default_time_to_live > 0);
    return only_expires ? less_grace(q, q->now_us) : q->now_us;
}

/* The record's margin for clocks would refuse the hints of the minute after the ALTER TABLE. */
static int64_t by_lowered(const struct question *q)
{
    int64_t until_s = q->table->purged.until_s;
    int64_t margin_s = q->rule->guard == GUARD_FLOOR ? 0 : ROUNDS_CLOCKS_S;
    int64_t until_us = until_s ? (until_s - margin_s) * SECOND : NEVER;
    int64_t outlived_us = q->rule->is_foreign ? q->table->purged.outlived_s * SECOND : 0;
    return outlived_us && outlived_us > until_us ? outlived_us : until_us;
}

static int64_t by_force(const struct question *q)
{
    if (q->data->token == ANY_TOKEN)
        return table_forced_count(q->table) ? q->table->purged.last_fence_us : NEVER;
    int64_t fence_s = table_forced_purge(q->table, q->data->token).fence_s;
    return fence_s == INT64_MIN ? NEVER : fence_s * SECOND;
}

/* Versions without floors did not record a lowered grace period. Rows that are missing after a much
 * later repair have either reached no replica, or have been deleted. */
static int64_t by_older_release(const struct question *q)
{
    const struct old_data *d = q->data;
    if (q->rule->guard != GUARD_FLOOR || d->floor_s > 0 || d->repaired_s <= 0 ||
        bytes_starts_with(d->rounds->options.comment, bytes_str(ROUNDS_COMMENT)))
        return NEVER;
    return d->repaired_s < INT64_MAX / SECOND ? (d->repaired_s - ROUNDS_AGAIN_S) * SECOND : NEVER;
}

static const struct {
    int64_t (*until_us)(const struct question *q);
    const char *text;
} causes[PURGE_CAUSES_END] = {
#define X(name, until, text) [PURGE_##name] = {until, text},
#include "cql/schema/purge_causes.def"
#undef X
};

const char *purge_cause_text(enum purge_cause cause)
{
    return causes[cause].text;
}

/* --- The answer ------------------------------------------------------------------------------- */

static bool is_exempt(const struct table *t, const struct source_rule *rule)
{
    return rule->is_current || (rule->blocks_transactions && table_is_transactional(t)) ||
           (rule->needs_other_replicas && replication_factor_total(&t->ks->replication) <= 1);
}

enum purge_cause purge_may_uncover(const struct table *t, const struct old_data *data,
                                   struct wall_us now)
{
    struct question q = {t, data, &rules[data->source], now.us};
    if (source_guard_of(data->source) == GUARD_FLOOR) {
        /* Only the purges from before floors held them back count. They spared recent writes,
         * except on a replica that had no votes yet in a reserved table. There, a proposal that is
         * not late is like any plain write that is on its way. */
        int64_t floored_us = data->rounds->purged.floored_s * SECOND;
        int64_t spared_s = rounds_began_reserved(data->rounds) ? ROUNDS_LATE_S : ROUNDS_AGAIN_S;
        if (floored_us && floored_us < q.now_us)
            q.now_us = floored_us;
        if (data->created.us >= q.now_us - spared_s * SECOND)
            return PURGE_NONE;
    }
    if (is_exempt(t, q.rule))
        return PURGE_NONE;
    for (enum purge_cause cause = PURGE_NONE + 1; cause < PURGE_CAUSES_END; cause++)
        if ((q.rule->only == 0 || q.rule->only >> cause & 1) &&
            data->created.us < causes[cause].until_us(&q))
            return cause;
    return PURGE_NONE;
}
