/* When a store wants a flush. */
#include "storage/store_priv.h"

#include "storage/jobs/flush_state.h"

#include <stdlib.h>

struct flush_state *flush_state_new(void)
{
    struct flush_state *f = xmalloc(sizeof *f);
    *f = (struct flush_state){.active_since = MONO_NEVER};
    return f;
}

void flush_state_free(struct flush_state *f)
{
    buf_free(&f->copied_spare);
    free(f);
}

void store_flush_for_purge(struct store *s)
{
    s->flush->purge_waits = true;
}

static void note_all_periods(struct store *s)
{
    struct memtable_table m;
    s->period_ms = 0;
    s->period_is_stale = false;
    for (size_t i = 0; memtable_table_next(s->active, &i, &m);) {
        const struct table *t = schema_table_by_id(s->schema, &m.table_id);
        if (t)
            store_note_period(s, t);
    }
}

/* A flush takes out the rows that deletions in memory cover. That is worth it once reads have spent
 * as much on passing these as it costs: it writes at most a page for each entry. Reads that pass
 * thousands of them are too slow to wait for that, and most entries may be those very rows. */
static bool covers_much(const struct store *s)
{
    enum { ROWS_MIN = 100000, ROWS_OF_PAGE = 100 };
    if (s->covered_read < ROWS_MIN)
        return false;
    uint64_t entries = memtable_entries(s->active);
    return s->covered_read >= ROWS_OF_PAGE * entries || s->covered_in_bulk >= entries;
}

bool store_flush_wanted(struct store *s, struct now now)
{
    if (!s->schema || store_is_busy(s))
        return false;
    if (s->frozen || store_has_pressure(s, DISK_FAILED_FLUSH) ||
        (s->to_empty && !s->flush->is_releasing) || store_indexes_want_flush(s) ||
        memtable_pool_wants(s->pool, s->member))
        return true;
    /* Walks of all shards may begin together. */
    if (s->flush->purge_waits && !memtable_pool_is_busy(s->pool))
        return true;
    if (memtable_is_empty(s->active))
        return false;
    if (s->runs.must_flush_suspects) /* later writes would be hidden with them */
        return true;
    if (__builtin_expect(store_room_wants_flush(s) || covers_much(s), 0) &&
        !memtable_pool_is_busy(s->pool))
        return true;
    if (s->period_is_stale)
        note_all_periods(s);
    int64_t period = s->period_ms;
    if (period == 0)
        return false;
    if (s->flush->active_since.us == MONO_NEVER.us)
        s->flush->active_since = now.mono;
    return now.mono.us - s->flush->active_since.us >= period * 1000;
}

bool store_copied_is_due(const struct store *s)
{
    return s->copied.n >= s->options.copied_bytes || s->flush->releases_more;
}

bool store_flush_is_unfinished(const struct store *s)
{
    return s->frozen != NULL;
}

bool store_is_releasing(const struct store *s)
{
    return s->flush->is_releasing;
}

void store_release_more(struct store *s)
{
    s->flush->releases_more = s->flush->is_releasing;
}

bool store_is_filling(const struct store *s)
{
    return memtable_pool_is_filling(s->pool, s->member);
}
