/* See admin_purged.h. */
#include "server/shard/admin_purged.h"

#include "server/shard/shard.h"
#include "storage/jobs/kept.h"

static const char *const reasons[KEPT_REASONS] = {[KEPT_DISABLED] = "disabled",
                                                  [KEPT_GRACE] = "grace",
                                                  [KEPT_GRACE_REPAIR] = "grace_and_repair",
                                                  [KEPT_REPAIR] = "repair",
                                                  [KEPT_STANDING] = "membership",
                                                  [KEPT_VOTES] = "transactions",
                                                  [KEPT_FLOOR] = "paxos_floor",
                                                  [KEPT_HELD] = "repair_running",
                                                  [KEPT_TTL] = "ttl",
                                                  [KEPT_RUNS] = "runs",
                                                  [KEPT_RECENT] = "recent"};

json_t *admin_purged_json(const struct shard *s, struct bytes kept)
{
    const struct kept_count *counts = (const void *)kept.p;
    json_t *all = json_object();
    const struct table *t;
    for (size_t i = 0; (t = schema_next_table(s->host.schema, NULL, &i));) {
        struct store_table_stats stats;
        store_table_stats(s->store, t, &stats);
        if (stats.atoms_purged)
            json_object_set_new(json_of_table_in(all, t), "purged",
                                json_integer((json_int_t)stats.atoms_purged));
    }
    for (size_t i = 0; i < kept.n / sizeof *counts; i++) {
        const struct kept_count *x = &counts[i];
        t = schema_table_by_id(s->host.schema, &x->table_id);
        if (t)
            json_array_append_new(json_member(json_of_table_in(all, t), "kept", json_array),
                                  json_pack("{s:s,s:I,s:I}", "reason", reasons[x->cause.reason],
                                            "count", (json_int_t)x->count, "until_s",
                                            (json_int_t)x->cause.until_s));
    }
    return all;
}

/* Tells what the last completed walk has kept. */
void admin_purged(struct shard *s, struct message_admin *m)
{
    m->result = admin_purged_json(s, store_kept(s->store));
    message_reply(&s->out, &m->head, OK);
}
