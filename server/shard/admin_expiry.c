/* See admin_expiry.h. */
#include "server/shard/admin_expiry.h"

#include "server/shard/admin_call.h"
#include "server/shard/shard_priv.h"
#include "server/shard/shown_key.h"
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

/* Values without a TTL are reported at once, because the user must do something about them. *leaf
 * is then the one that has them. */
static enum expiry_wait look(struct shard *s, const struct table *t, uint32_t first,
                             int64_t *expiry_s, uint32_t *leaf)
{
    enum tree_expiry found =
        store_tree_expiry(s->store, t, first, first + EXPIRY_LEAVES, expiry_s, leaf);
    if (found == TREE_UNDYING)
        return EXPIRY_AWAITS_DELETION;
    if (!has_all_older_writes(s, t))
        return EXPIRY_AWAITS_REPAIR;
    return found == TREE_EXPIRES && store_runs_expire(s->store, t, expiry_s) ? EXPIRY_BOUNDED
                                                                             : EXPIRY_AWAITS_TREE;
}

/* Returns the row's primary key with colons between its parts, or else its token. */
static const char *row_text(const struct shard *s, uint32_t reader, const struct table *t,
                            const struct tree_entry *row, struct arena *a)
{
    struct bytes key = shown_row(s, reader, t, row->pk, row->ck, a);
    struct bytes text =
        key.n && key.n <= EXPIRY_KEY_BYTES_MAX
            ? arena_printf(a, "the row %.*s", BYTES_FMT(key))
            : arena_printf(a, "a row with the token %lld", (long long)row->token.value);
    return (const char *)text.p;
}

/* Anybody may read health, so only the log has the key where clients must log in. */
static void name_row(struct shard *s, const struct table *t, uint32_t leaf, struct message_admin *m)
{
    struct tree_entry row;
    bool is_new;
    err_t err = store_find_undying(s->store, t, leaf, &row, &is_new);
    json_object_set_new(m->result, "is_searching", json_boolean(err == ERR_BUSY));
    if (err != OK)
        return;
    json_object_set_new(m->result, "row",
                        json_string(row_text(s, ROLE_NOBODY, t, &row, &m->arena)));
    if (!is_new)
        return;
    struct buf text = {0};
    buf_printf(&text, "the TTL limit of %.*s.%.*s waits for %s, which has data without a TTL",
               BYTES_FMT(t->keyspace), BYTES_FMT(t->name),
               row_text(s, ROLE_OWNER, t, &row, &m->arena));
    shard_say(s, false, &text);
}

void admin_expiry(struct shard *s, struct message_admin *m)
{
    const struct table *t = admin_find_table(s->host.schema, text_at(m->args, "table"));
    int64_t expiry_s = 0;
    uint32_t first = (uint32_t)number_at(m->args, "leaf"), leaf = 0;
    enum expiry_wait wait = t ? look(s, t, first, &expiry_s, &leaf) : EXPIRY_AWAITS_TREE;
    m->result = json_pack("{s:i,s:I}", "wait", (int)wait, "expiry_s", (json_int_t)expiry_s);
    if (wait == EXPIRY_AWAITS_DELETION)
        name_row(s, t, leaf, m);
    message_reply(&s->out, &m->head, OK);
}
