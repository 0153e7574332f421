/* The jobs that work on the shards' files, and the commands that control compaction. */
#include "server/admin/admin_priv.h"
#include "server/admin/metrics/snapshot.h"
#include "server/admin/route_tools.h"

static void compactionstats_answer(struct admin_request *r)
{
    if (admin_refuse_failed(r))
        return;
    json_t *o = kept(r), *active = json_array(), *task;
    json_int_t pending = json_integer_value(json_object_get(o, "pending"));
    for (uint32_t i = 0; i < r->answers_count; i++) {
        size_t k;
        json_array_foreach(r->answers[i].result, k, task)
        {
            json_object_set_new(task, "shard", json_integer(i));
            json_array_append(active, task);
            pending += !json_is_true(json_object_get(task, "of_runs")); /* these were counted */
        }
    }
    json_object_set_new(o, "pending", json_integer(pending));
    json_object_set_new(o, "active", active);
    admin_answer(r, json_incref(o));
}

static void compactionstats_counted(struct admin_request *r)
{
    const struct admin *a = r->admin;
    const struct shard_metrics *x = &((const struct snapshot *)r->state)->shards;
    const struct run_stats *runs = &x->store.runs;
    uint64_t merged_bytes = runs->compaction_written_bytes + runs->sweep_written_bytes;
    const struct {
        const char *name;
        uint64_t value;
    } numbers[] = {
        {"concurrent", a->node->job_threads.merge},
        {"pending", x->flushes_active + x->purges_active + runs->pending},
        {"completed", x->store.flushes + runs->compactions + runs->sweeps},
        {"aborted", runs->aborted},
        {"uptime_s", (uint64_t)(a->now.mono.us - a->started.us) / 1000000},
        {"runs", runs->count},
        {"runs_bytes", runs->bytes},
        {"flushed_bytes", runs->flushed_bytes},
        {"written_bytes", runs->flush_written_bytes + merged_bytes},
        {"parked_reads", x->coord.parked_reads},
    };
    keep(r, json_object());
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
        json_object_set_new(kept(r), numbers[i].name, json_integer((json_int_t)numbers[i].value));
    admin_ask_shards(r, ADMIN_UPKEEP, NULL, compactionstats_answer);
}

/* {"concurrent": merge threads, "pending": jobs that are due or under way, "completed": flushes,
 * compactions and sweeps, "aborted", "uptime_s", "runs", "runs_bytes", "flushed_bytes": of
 * mutations that flushes have stored, "written_bytes": to data files and runs for these,
 * "parked_reads", "active": [{"shard", "kind", "table", "completed", "total", "unit"}, as
 * admin_upkeep() tells]} */
void route_compactionstats(struct admin_request *r)
{
    snapshot_take(r, SNAPSHOT_NO_WRITERS, compactionstats_counted);
}

static void compactionhistory_answer(struct admin_request *r)
{
    if (admin_refuse_failed(r))
        return;
    json_t *all = json_array();
    for (uint32_t i = 0; i < r->answers_count; i++)
        json_array_extend(all, r->answers[i].result);
    admin_answer(r, json_pack("{s:o}", "compactions", all));
}

/* {"compactions": those of admin_compaction_history(), shard by shard} */
void route_compactionhistory(struct admin_request *r)
{
    admin_ask_shards(r, ADMIN_COMPACTION_HISTORY, NULL, compactionhistory_answer);
}

/* All shards say the same. */
static void autocompaction_answer(struct admin_request *r)
{
    if (!admin_refuse_failed(r))
        admin_answer(r, json_incref(r->answers[0].result));
}

/* enabled: a reference is taken over; it may be NULL. */
static void ask_autocompaction(struct admin_request *r, json_t *enabled)
{
    if (!request_check_tables(r)) {
        json_decref(enabled);
        return;
    }
    admin_ask_shards(r, ADMIN_AUTOCOMPACTION,
                     json_pack("{s:o,s:b,s:o*}", "tables", request_tables(r), "all",
                               admin_text(r, "keyspace") == NULL, "enabled", enabled),
                     autocompaction_answer);
}

/* keyspace, tables: all without → {"keyspace.table": whether compactions and sweeps run} */
void route_statusautocompaction(struct admin_request *r)
{
    ask_autocompaction(r, NULL);
}

/* Likewise, until the node is restarted. */
void route_enableautocompaction(struct admin_request *r)
{
    ask_autocompaction(r, json_true());
}

void route_disableautocompaction(struct admin_request *r)
{
    ask_autocompaction(r, json_false());
}

/* shard=: only this one → {}. It is no error to stop what does not exist. */
void route_stopcompaction(struct admin_request *r)
{
    int64_t shard;
    if (!admin_number(r, "shard", -1, 0, INT32_MAX, &shard))
        return;
    if (shard < 0)
        admin_ask_shards(r, ADMIN_STOP_COMPACTION, NULL, admin_answer_done);
    else if (shard < r->admin->node->topology.shards)
        admin_ask_shard(r, (uint16_t)shard, ADMIN_STOP_COMPACTION, NULL, admin_answer_done);
    else
        admin_answer(r, json_object());
}
