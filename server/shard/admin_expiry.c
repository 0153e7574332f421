/* See admin_expiry.h. */
#include "server/shard/admin_expiry.h"

#include "server/shard/admin_call.h"
#include "server/shard/shard_priv.h"
#include "storage/horizon.h"
#include "storage/repair_view.h"

static bool has_passed(const struct shard *s, const struct table *t, int64_t merged_s)
{
    const struct view *v = s->host.coord.view;
    const struct view_keyspace *placed = view_keyspace(v, t->keyspace);
    if (placed == NULL || placed->placement == NULL)
        return false;
    for (struct own_piece x = {0}; placement_next_own(placed->placement, v->self, &x);)
        if (!horizon_has_passed(s->horizons, t, x.after, x.to, merged_s, t->purged.ttl.confirmed_s))
            return false;
    return true;
}

/* True if all writes from before the limit are flushed, in all of this node's ranges. If only
 * a flush is missing for that, it is requested. */
static bool has_all_older_writes(struct shard *s, const struct table *t)
{
    int64_t now_s = wall_s(s->host.now.wall);
    if (has_passed(s, t, store_purge_time_s(s->store, now_s)))
        return true;
    if (has_passed(s, t, now_s))
        store_flush_for_purge(s->store);
    return false;
}

/* Values without a TTL are reported at once, because the user must do something about them. */
static enum expiry_wait look(struct shard *s, const struct table *t, uint32_t leaf,
                             int64_t *expiry_s)
{
    enum tree_expiry found = store_tree_expiry(s->store, t, leaf, leaf + EXPIRY_LEAVES, expiry_s);
    if (found == TREE_UNDYING)
        return EXPIRY_AWAITS_DELETION;
    if (!has_all_older_writes(s, t))
        return EXPIRY_AWAITS_REPAIR;
    return found == TREE_EXPIRES && store_runs_expire(s->store, t, expiry_s) ? EXPIRY_BOUNDED
                                                                             : EXPIRY_AWAITS_TREE;
}

void admin_expiry(struct shard *s, struct message_admin *m)
{
    const struct table *t = admin_find_table(s->host.schema, text_at(m->args, "table"));
    int64_t expiry_s = 0;
    enum expiry_wait wait =
        t ? look(s, t, (uint32_t)number_at(m->args, "leaf"), &expiry_s) : EXPIRY_AWAITS_TREE;
    m->result = json_pack("{s:i,s:I}", "wait", (int)wait, "expiry_s", (json_int_t)expiry_s);
    message_reply(&s->out, &m->head, OK);
}
