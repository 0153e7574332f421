/* Read-ahead for queries of many keys in a cluster. With a sliding window of KEYS_WINDOW keys,
 * nearly every read wakes a node for itself. If each key is expected to return little, up to
 * AHEAD_WINDOW keys are therefore requested at once, and the lane sends those for the same node as
 * one request (server/internode/lane_batch.c).
 *
 * A chunk has at least one row, however large that is. To keep memory bounded, a replica refuses to
 * return a large chunk that is read ahead. The query then continues with the sliding window, and so
 * do later queries of that table for a while. */
#include "cql/base/order.h"
#include "server/coord/read_unit_priv.h"

/* How long a table is not read ahead after it has returned a large chunk. */
enum { PAUSE_US = 60 * 1000 * 1000 };

static struct table_metrics *table_of(const struct replicated *r)
{
    return table_metrics_of(&r->o.env->tables, r->o.command->table->slot);
}

/* Returns how many keys should be in progress. */
static uint32_t keys_wanted(const struct replicated *r)
{
    size_t keys = r->units_count + r->o.command->keys_count - r->next_key;
    keys = min_u64(keys, r->o.sink.rows_wanted(r->o.sink.ctx));
    return keys < KEYS_WINDOW ? KEYS_WINDOW : (uint32_t)min_u64(keys, AHEAD_WINDOW);
}

void read_ahead_begin(struct replicated *r)
{
    const struct read_command *c = r->o.command;
    struct coord_env *e = r->o.env;
    /* Otherwise the first partition may fill the page, and the others would be read in vain. */
    bool names_rows = c->key_slices || c->table->ck_count == 0;
    if (!names_rows || keys_wanted(r) == KEYS_WINDOW || windows_any(e) ||
        e->reads_ahead == AHEAD_READS_MAX || e->now.mono.us < table_of(r)->read_ahead_after.us)
        return;
    e->reads_ahead++;
    r->has_read_ahead = r->reads_ahead = true;
    r->concurrency = keys_wanted(r);
}

static void fall_back(struct replicated *r)
{
    if (r->reads_ahead)
        r->concurrency = KEYS_WINDOW;
    r->reads_ahead = false;
}

bool read_ahead_refill(struct replicated *r)
{
    if (windows_any(r->o.env)) {
        fall_back(r);
        return true;
    }
    r->concurrency = keys_wanted(r);
    return r->units_count <= r->concurrency / 2;
}

uint32_t read_ahead_limit(const struct unit *u)
{
    return u->is_ahead ? (uint32_t)u->budget.bytes_max + FAR_CHUNK_BYTES_MIN : 0;
}

void read_ahead_pause(struct replicated *r)
{
    table_of(r)->read_ahead_after.us = r->o.env->now.mono.us + PAUSE_US;
    fall_back(r);
}
