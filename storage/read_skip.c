/* See read_skip.h. */
#include "storage/read_skip.h"

#include "storage/level/skip.h"
#include "storage/read_ranges.h"
#include "storage/store_priv.h"

/* Returns the horizon by which a purge would go, or INT64_MIN. The tombstones of a transactional
 * table also wait for their timestamps (merge.c), which heads do not have. Runs need no
 * look, because a skip ends at their next row. */
static int64_t skip_horizon_s(const struct store *s, const struct table *t, struct token token,
                              int64_t now_s)
{
    if (s->horizons == NULL || t->base || table_is_transactional(t))
        return INT64_MIN;
    int64_t merged_s = store_purge_time_s(s, now_s);
    return horizon_for_purge(s->horizons, t, token, merged_s < now_s ? merged_s : now_s, now_s);
}

/* Returns how far the level, which follows the other sources, may skip. That is the end of its
 * slice, or the next row of another source. */
static struct bytes find_limit(const struct source *others, const struct source *level,
                               struct arena *a)
{
    bool reversed = level->iter.reversed;
    struct bytes limit = reversed ? level->iter.lower : level->iter.upper;
    for (const struct source *s = others; s < level; s++)
        if (s->has_row && reversed == (bytes_compare(s->row.ck, limit) >= 0))
            limit = reversed ? key_just_after(a, s->row.ck) : s->row.ck;
    return limit;
}

/* Continues the level's slice from a new bound. */
static err_t move_level(struct source *level, struct bytes bound)
{
    struct bytes lower = level->iter.reversed ? level->iter.lower : bound;
    struct bytes upper = level->iter.reversed ? bound : level->iter.upper;
    level->has_row = false;
    return bytes_compare(lower, upper) < 0 ? source_begin_rows(level, lower, upper) : OK;
}

err_t read_skip_dead(struct read_skip *skip, struct source *sources, size_t count,
                     struct token token, int64_t digest_horizon_s, struct arena *a,
                     struct bytes *last_ck)
{
    struct source *level = &sources[count - 1];
    const struct read_command *cmd = level->cmd;
    if (skip->store == NULL || level->level == NULL || level->run || !level->has_row)
        return OK;
    struct bytes times = entry_map_times(&level->level->map, MAP_ROWS), bound;
    if (times.n == 0 || times.p == skip->tried)
        return OK;
    skip->tried = times.p;

    /* The command's time comes from the coordinator's clock, which may be ahead or behind. */
    int64_t own_s = wall_s(skip->store->second_began);
    struct skip dead = {.kind = SKIP_DEAD,
                        .buckets = table_buckets(cmd->table),
                        .now_s = cmd->now_s < own_s ? cmd->now_s : own_s};
    dead.horizon_s = skip_horizon_s(skip->store, cmd->table, token, dead.now_s);
    if (cmd->with_tombstones && digest_horizon_s < dead.horizon_s)
        dead.horizon_s = digest_horizon_s;

    uint8_t space[KV_KEY_MAX];
    TRY(skip_rows(&level->iter, find_limit(sources, level, a), &dead, space, &bound));
    if (bytes_is_null(bound) || cmd->reversed != (bytes_compare(bound, level->row.ck) <= 0))
        return OK;
    skip->pieces += dead.pieces;
    *last_ck = arena_dup(a, *last_ck);
    return move_level(level, arena_dup(a, bound));
}
