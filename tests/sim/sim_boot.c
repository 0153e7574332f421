/* The life of a node: made, started from its disks as server/run/server.c does, killed. Its commit
 * log lies on a simulated disk that can lose what was not synced; its level is real LMDB in a
 * directory (in memory), of which a kill leaves the last commit. */
#include "server/backup/files/snapshots.h"
#include "server/parts/hinter.h"
#include "server/repairer/auto_repair.h"
#include "server/repairer/parts.h"
#include "server/repairer/repairer.h"
#include "server/run/alive.h"
#include "server/run/lost_files.h"
#include "server/run/shard_fault.h"
#include "server/shard/admin_metrics.h"
#include "storage/memory/memtable_pool.h"
#include "tests/sim/faults.h"
#include "tests/sim/sim_vectors.h"
#include "tests/unit/storage/remove_directory.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { GHOST_STEPS_MAX = 2000, MAP_BYTES = 64 << 20, TABLES_MAX = 1024 };

static const char *const dc_names[SIM_DCS_MAX] = {"dc1", "dc2", "dc3", "dc4", "dc5"};
static const char *const rack_names[] = {"rack1", "rack2", "rack3"};

static struct token *draw_tokens(struct sim *s, struct arena *a, uint32_t count)
{
    struct token *t = arena_array(a, struct token, count);
    for (uint32_t i = 0; i < count; i++) {
        t[i].value = (int64_t)(prng_u64(&s->schedule) >> 1 << 1);
        for (uint32_t k = i; k > 0 && t[k - 1].value > t[k].value; k--) {
            struct token swap = t[k - 1];
            t[k - 1] = t[k];
            t[k] = swap;
        }
    }
    return t;
}

static struct address address_at(const uint8_t *ip, uint16_t port)
{
    struct address a = {.ip_bytes = 4, .port = port};
    memcpy(a.ip, ip, 4);
    return a;
}

/* NULL: as without a configuration, which within a run repairs only missed writes. */
static const struct auto_repair_settings *often(const struct sim_options *o, struct arena *a)
{
    if (!(o->mix & MIX(AUTO_REPAIR)) && !o->has_no_auto_repair)
        return NULL;
    struct auto_repair_settings *x = arena_new(a, struct auto_repair_settings);
    auto_repair_settings_init(x);
    x->enabled = !o->has_no_auto_repair;
    x->start_delay_s = x->task_min_s = 0;
    x->check_interval_s = x->retry_backoff_s = 1;
    x->min_interval_s = 5;
    return x;
}

/* Consecutive numbers go through all combinations. */
static struct job_threads job_threads_of(const struct sim *s, uint64_t number)
{
    return (struct job_threads){
        .flush = (uint8_t)(1 + number / SIM_MERGES_MAX % SIM_FLUSHES_MAX),
        .merge = (uint8_t)(sim_has(s, MIX(RUNS)) ? 1 + number % SIM_MERGES_MAX : 1),
        .log = number % 2,
    };
}

void sim_node_init(struct sim *s, uint32_t index)
{
    struct sim_node *n = &s->nodes[index];
    const struct sim_options *o = &s->options;
    *n = (struct sim_node){.sim = s, .index = index, .features = SIM_FEATURES};
    if (index < o->nodes_count - o->late_nodes)
        n->features = o->old_features;
    arena_init(&n->arena, 0);
    snprintf(n->directory, sizeof n->directory, "n%u", index);
    if (mkdir(n->directory, 0700) != 0)
        sim_fail(s, "cannot make %s", n->directory);
    n->disk = disk_sim_new();
    n->mono_offset_us = sim_between(&s->schedule, 1, 1000000000);
    n->skew_us = sim_between(&s->schedule, -o->skew_us_max, o->skew_us_max);
    uint8_t *address = arena_alloc(&n->arena, 4);
    memcpy(address,
           (uint8_t[]){127, (uint8_t)((1 + index) >> 8), (uint8_t)(1 + o->node_dc[index]),
                       (uint8_t)(1 + index)},
           4);
    n->node = (struct node){
        .topology = {.shards = o->node_shards[index],
                     .ignore_msb = 8,
                     .local_dc = bytes_str(dc_names[o->node_dc[index]])},
        .limits = {.frame_bytes_max = 1 << 20,
                   .output_bytes_max = 1 << 20,
                   .requests_max = 64,
                   .memory_bytes_max = 4 << 20,
                   .prepared_bytes_max = 256 * 1024,
                   .read_timeout_us = 5000000,
                   .range_timeout_us = 10000000,
                   .write_timeout_us = 2000000,
                   .counter_timeout_us = 5000000,
                   .truncate_timeout_us = 60000000,
                   .batches = BATCH_LIMITS_DEFAULT,
                   .request_timeout_us = 10000000,
                   .functions = {.warn_us = 500000, .fail_us = 1500000},
                   .stream_delay_us = o->stream_delay_us,
                   .expiry_interval_us = o->expiry_interval_us,
                   .trace_ttl_s = 3600},
        .cluster_name = bytes_str("simulated"),
        .data_center = bytes_str(dc_names[o->node_dc[index]]),
        .rack = bytes_str(rack_names[o->node_rack[index]]),
        .release_version = bytes_str("5.0.0"),
        .broadcast_address = bytes_of(address, 4),
        .rpc_address = bytes_of(address, 4),
        .listen_address = bytes_of(address, 4),
        .internode = address_at(address, 7000),
        .native = address_at(address, 9042),
        .coord_limits = {.hinted_handoff_enabled = o->hints,
                         .max_hint_window_us = 3600ll * 1000000,
                         .hints_in_progress_max = 1024,
                         .ahead_bytes_max =
                             sim_has(s, MIX(SLICES)) ? 1u << (s->seed + index) % 10 : 0,
                         .dynamic_badness_threshold = 1.0},
        .storage_port = 7000,
        .native_port = 9042,
        .purge_period_us = 20000000,
        .repair_session_bytes = sim_has(s, MIX(RUNS)) ? (size_t)4096 << s->seed % 4 : 0,
        .paxos_grace_s = o->paxos_grace_s,
        .job_threads = job_threads_of(s, s->seed + index),
        .auto_repair = often(o, &n->arena),
        .sync_mode = o->sync_mode,
        .sync_period_us = 100000,
        .sync_lag_us = 150000,
        .compress_log_from_bytes = o->compress_log_from_bytes,
        .own_tokens = draw_tokens(s, &n->arena, o->num_tokens),
        .own_tokens_count = o->num_tokens,
    };
    for (int i = 0; i < 16; i++)
        n->node.host_id.b[i] = (uint8_t)prng_u64(&s->schedule);
    if (o->read_timeout_us) { /* and room for as many requests as a real node has */
        n->node.limits.read_timeout_us = o->read_timeout_us;
        n->node.limits.requests_max = 1024;
        n->node.limits.memory_bytes_max = 64 << 20;
    }
    if (sim_has(s, MIX(ACCESS) | MIX(SHARES) | MIX(REHEARSAL)))
        n->node.access = (struct execute_access){.authenticates = true,
                                                 .cidr_mode = CIDR_ENFORCE,
                                                 .authorizes = true,
                                                 .datacenter = n->node.data_center,
                                                 .passwords_count = 1,
                                                 .credentials_validity_us = 2000000};
    n->threads_count = o->node_loops[index] + TURN_SERVICES +
                       job_threads_count(n->node.job_threads) + n->node.access.passwords_count;
    for (uint32_t i = 0; i < n->threads_count; i++)
        n->threads[i].node = n;
}

void sim_node_renew(struct sim_node *n)
{
    struct sim *s = n->sim;
    ensure(!n->up);
    sim_trace(s, "node %u: its disks are empty", n->index);
    remove_directory(n->directory);
    if (mkdir(n->directory, 0700) != 0)
        sim_fail(s, "cannot make %s", n->directory);
    disk_sim_free(n->disk);
    n->disk = disk_sim_new();
    n->loses_file = n->wrecked = n->is_damaged = false;
    for (int i = 0; i < 16; i++)
        n->node.host_id.b[i] = (uint8_t)prng_u64(&s->schedule);
}

/* --- Start ------------------------------------------------------------------------------------ */

static void must(struct sim_node *n, const char *what, err_t err, const struct fail *fail)
{
    if (err != OK)
        sim_fail(n->sim, "node %u: %s: %s: %.*s", n->index, what, err_name(err),
                 BYTES_FMT(fail->message));
}

static void open_stores(struct sim_node *n, struct store **stores, struct fail *fail)
{
    uint32_t count = n->node.topology.shards;
    n->memtables = memtable_pool_new(2 * count * n->sim->options.memtable_bytes_max, count);
    memtable_pool_set_threads(n->memtables, n->node.job_threads.flush);
    n->run_policy = n->sim->options.runs;
    n->run_policy.sweeps_max = n->node.job_threads.merge;
    for (uint32_t i = 0; i < count; i++) {
        char directory[128];
        snprintf(directory, sizeof directory, "%s/%u", n->directory, i);
        struct store_options o = {
            .shard = i,
            .directory = directory,
            .map_bytes = MAP_BYTES,
            .map_times = 512, /* so it grows from a file of 128 KiB on */
            .tables_max = TABLES_MAX,
            .pool = n->memtables,
            .room = n->node.room,
            .reserve = room_share(n->node.room, SHARE_LEVELS),
            .runs = sim_has(n->sim, MIX(RUNS)) ? &n->run_policy : NULL,
            .copied_bytes = n->sim->options.memtable_bytes_max / 4,
            .piece_bytes = n->sim->seed % 2 ? 64 : 0,
            .hash_seed = (uint32_t)n->sim->seed,
            .clones_tables = n->sim->seed % 4 != 3,
        };
        must(n, "opening a shard", shard_fault_open(&o, &stores[i], fail), fail);
    }
}

static struct store *open_state(struct sim_node *n, struct fail *fail)
{
    char directory[128];
    struct store *state;
    snprintf(directory, sizeof directory, "%s/node", n->directory);
    struct store_options o = {.shard = SHARD_OF_STATE,
                              .directory = directory,
                              .map_bytes = MAP_BYTES,
                              .tables_max = 16,
                              .reserve = room_share(n->node.room, SHARE_STATE),
                              .memtable_bytes_max = 1 << 16};
    must(n, "opening its state", store_open(&o, &state, fail), fail);
    return state;
}

static void replay(struct sim_node *n, struct store **stores, const struct view *view,
                   struct fail *fail)
{
    const struct sim_options *o = &n->sim->options;
    struct replay_result replayed;
    /* The records of repairs every five seconds would overflow a tiny limit for unsent segments, so
     * that a continuous backup had gaps even without clients and faults. */
    size_t repair_records_bytes = o->mix & MIX(AUTO_REPAIR) ? 1 << 20 : 0;
    struct commitlog_options lo = {.directory = "log",
                                   .segment_bytes = o->segment_bytes,
                                   .total_bytes_max = o->log_bytes_max,
                                   .replay_us_max = o->replay_us_max,
                                   .unsent_bytes_max = o->log_bytes_max + repair_records_bytes,
                                   .shards = n->node.topology.shards,
                                   .directory_id = n->node.host_id};
    struct lost_log lost = {.directory = &(struct directory){.path = "", .shards = lo.shards},
                            .stores = stores,
                            .view = view,
                            .now = sim_node_now(n)};
    err_t err = boot_log(&n->machines, stores, view->schema, disk_sim_disk(n->disk), &lo, NULL,
                         &replayed, fail);
    if (replayed.losses && n->is_damaged)
        coverage_reach(SITUATION_LOG_RECORDS_LOST);
    else
        must(n, "replaying the log", err, fail);
    must(n, "settling its losses", lost_log_settle(&lost, n->machines.log, replayed.losses, fail),
         fail);
    free(replayed.losses);
}

static size_t seeds_count(const struct sim *s)
{
    return s->options.nodes_count < 2 ? 0 : s->options.nodes_count < 4 ? 1 : 2;
}

static void resolve_seeds(struct sim *s, void *ctx, uint64_t life)
{
    struct sim_node *n = ctx;
    if (!n->up || n->life != life)
        return;
    control_set_seeds(n->machines.control, sim_node_now(n), s->seeds, seeds_count(s), false);
    sim_node_route(sim_thread_of(n, ENDPOINT_CONTROL), control_out(n->machines.control));
    coverage_reach(SITUATION_SEEDS_RESOLVE_LATE);
}

static void start_control(struct sim_node *n, struct fail *fail)
{
    struct sim *s = n->sim;
    n->holds_formats = sim_decide_hold(n);
    struct control_options o = {
        .views_enabled = true,
        .masks_enabled = true,
        .functions_enabled = true,
        .seeds = s->seeds,
        .seeds_count = seeds_count(s),
        .holds_features = n->holds_formats,
        .takes_snapshots = sim_has(s, MIX(DROPS)),
        .num_tokens = n->node.own_tokens_count,
        .phi_threshold = 8,
        .pass_over_us = s->options.pass_over_us,
        .generation_delay_us = 10000000,
        .sends_pulses = s->options.pulses,
    };
    /* As in a pod: only the first node may found, and the seeds' names get addresses later. */
    if (s->seed % 5 == 0 && n->index > 0 && !n->is_clone) {
        o.never_founds = o.lacks_seeds = true;
        o.seeds_count = 0;
        sim_in(s, 100000 * (int64_t)(1 + (n->life + n->index) % 5), resolve_seeds, n, n->life);
    }
    if (n->replaces && n->former_id.b[0] % 2 && !sim_has(s, MIX(UPGRADE)))
        o.replaces.host_id = n->former_id;
    else if (n->replaces)
        o.replaces.address = n->node.internode;
    if (sim_has(s, MIX(ACCESS) | MIX(SHARES) | MIX(REHEARSAL))) {
        o.trust = INTERNODE_CLOSED;
        o.superuser.name = bytes_str("admin");
        o.superuser.hash = bytes_str(access_admin_hash());
    }
    must(n, "starting control", boot_control(&n->machines, &o, sim_node_now(n), fail), fail);
}

/* As server/run: who was away for too long does not start, unless its operator, being told why,
 * says so. Here he always does. */
static void check_absence(struct sim_node *n, const struct schema *schema)
{
    int64_t alive_s;
    alive_read(n->directory, &alive_s);
    const struct table *t = alive_stale_table(schema, alive_s, wall_s(sim_node_now(n).wall));
    n->node.stale = t != NULL;
    if (t == NULL)
        return;
    if (t->kind != TABLE_KIND_USER) /* no workload gives another kind the mode timeout */
        sim_fail(n->sim, "node %u refuses to start because of %.*s.%.*s, which is %s", n->index,
                 BYTES_FMT(t->keyspace), BYTES_FMT(t->name), table_traits(t)->phrase);
    n->long_absence_us = n->killed_us ? n->killed_us : n->sim->now_us;
    sim_trace(n->sim, "node %u: was away for too long", n->index);
    coverage_reach(SITUATION_BACK_TOO_LATE);
}

bool sim_was_warned(const struct sim *s)
{
    for (uint32_t i = 0; i < s->options.nodes_count; i++)
        if (s->nodes[i].long_absence_us)
            return true;
    return false;
}

static uint64_t draw(void *ctx)
{
    struct sim *s = ctx;
    return prng_u64(&s->schedule);
}

static struct mono_us read_clock(const struct turn *t)
{
    const struct sim_thread *thread = container_of(t, const struct sim_thread, turn);
    return (struct mono_us){sim_node_now(thread->node).mono.us + thread->worked_us};
}

static void start_thread(struct sim_node *n, uint32_t i, struct view *view)
{
    struct sim *s = n->sim;
    struct sim_thread *t = &n->threads[i];
    turn_init(&t->turn, &n->machines, i, sim_node_now(n), read_clock, NULL);
    t->turn_us = SIM_NEVER;
    t->syncing = false;
    if (i <= n->machines.loops_count)
        sim_lane_start(t, view);
    sim_thread_wake(t, s->now_us + sim_between(&s->schedule, 0, 1000));
}

static struct sim_node *booting;

struct sim_node *sim_booting(void)
{
    return booting;
}

void sim_node_boot(struct sim_node *n)
{
    struct sim *s = n->sim;
    const struct sim_options *o = &s->options;
    ensure(!n->up);
    struct arena a;
    arena_init(&a, 0);
    struct fail fail = {.arena = &a};
    struct store *stores[SIM_SHARDS_MAX];
    booting = n;
    if (n->kills) { /* whoever starts again has been upgraded, at the latest the second time */
        if (!n->is_overlooked || s->phase != SIM_RUN)
            n->features = SIM_FEATURES;
        n->is_overlooked = false;
        sim_trouble(n, 0);
    }
    n->life++;
    n->booted_us = s->now_us;
    n->silent = n->lets_go = false;
    sim_reboot(s, (int)n->index);
    n->paused_until = 0;
    n->uses = (struct rate_uses){0};
    n->node.access.uses = sim_has(s, MIX(FUNCTIONS)) ? &n->uses : NULL;
    if (sim_has(s, MIX(SPACE)))
        sim_space_boot(n);
    open_stores(n, stores, &fail);
    if (sim_has(s, MIX(DROPS)))
        snapshots_keep_tables(n->directory, stores, n->node.topology.shards);
    n->machines = (struct machines){
        .node = &n->node,
        .state = open_state(n, &fail),
        .loops_count = o->node_loops[n->index],
        .passwords_count = n->node.access.passwords_count,
        .short_entries = sim_has(s, MIX(SLICES)) ? 1u << (s->seed + n->index) % 4 : 0,
        .random = draw,
        .ctx = s};
    sim_vectors_boot(n);
    struct view *view;
    if (o->oracle) {
        memset(n->thinks_down, 0, sizeof n->thinks_down);
        view = sim_oracle_view(n, s->schema);
        boot_services(&n->machines);
    } else {
        start_control(n, &fail);
        view = control_view(n->machines.control);
    }
    check_absence(n, view->schema);
    replay(n, stores, view, &fail);
    if (n->loses_file)
        sim_lose_file(n, stores);
    boot_shards(&n->machines, stores, view, repairer_add_parts);
    arena_free(&a);
    n->up = true;
    check_vector_entries(n);
    sim_hold_hints(n, o->holds_hints);
    if (sim_has(s, MIX(BACKUPS) | MIX(SNAPSHOTS) | MIX(NODETOOL) | MIX(DIRECTORIES) |
                       MIX(FORCED_PURGES) | MIX(CIDRS) | MIX(REPAIR_CONSOLE) | MIX(DELETIONS) |
                       MIX(DYNAMODB) | MIX(REHEARSAL) | MIX(DROPS)))
        sim_admin_start(n);
    for (uint32_t i = 0; i < n->threads_count; i++)
        start_thread(n, i, view);
    sim_trace(s, "node %u: up", n->index);
}

/* --- Kill ------------------------------------------------------------------------------------- */

/* The process is gone: nothing of it reaches a disk or a peer any more. What its machines lent each
 * other is handed back, so that they can be freed, which also proves that every message comes
 * back. */
static void ghost_log(struct sim_node *n, struct sim_thread *t)
{
    struct message_queue all = n->machines.log_writer.appended, out = {0};
    n->machines.log_writer.appended = (struct message_queue){0};
    for (struct message *m; (m = message_pop(&n->machines.log_writer.arrived));)
        message_push(&all, m); /* the log failed before they were in it */
    for (struct message *m; (m = message_pop(&n->machines.log_writer.asks));)
        message_push(&all, m);
    for (struct message *m; (m = message_pop(turn_local(&t->turn)));)
        message_push(&all, m);
    for (struct message *m; (m = message_pop(&t->inbox)); t->inbox_count--)
        message_push(&all, m);
    for (struct message *m; (m = message_pop(&all));) {
        if (!m->needs_reply) {
            message_free(m);
            continue;
        }
        if (m->verb == VERB_LOG_APPEND)
            container_of(m, struct message_log, head)->synced = true;
        message_reply(&out, m, OK);
    }
    sim_node_route(t, &n->machines.log_writer.out);
    sim_node_route(t, &out);
}

static void ghost_jobs(struct sim_thread *t)
{
    struct message_queue out = {0};
    struct jobs *j = turn_jobs(&t->turn);
    for (struct message *m; (m = message_pop(&j->priority)) || (m = message_pop(&j->others));)
        message_push(&t->inbox, m);
    for (struct message *m; (m = message_pop(&t->inbox));)
        message_reply(&out, m, ERR_OVERLOADED);
    t->inbox_count = 0;
    sim_node_route(t, &j->out);
    sim_node_route(t, &out);
}

/* Requests that wait for the disk or for a view, which will not come. */
static void ghost_parked(struct sim_node *n)
{
    for (uint16_t i = 0; i < n->node.topology.shards; i++) {
        struct message_queue out = {0};
        cold_reads_drain(&n->machines.shards[i]);
        sim_node_route(sim_thread_of(n, i), &n->machines.shards[i].out);
        /* The view that one shard has from sim_oracle.c no longer comes to the others. */
        for (struct message *m; (m = message_pop(&n->machines.shards[i].early));)
            message_reply(&out, m, ERR_TIMED_OUT);
        sim_node_route(sim_thread_of(n, i), &out);
    }
}

/* Writes wait in the gate for a flush that will not come. They leave it as late ones. */
bool __real_shard_drops_late(struct shard *s, struct message *m);
bool __wrap_shard_drops_late(struct shard *s, struct message *m);
bool __wrap_shard_drops_late(struct shard *s, struct message *m)
{
    if (container_of(s->node, struct sim_node, node)->ghost)
        m->deadline = s->host.now.mono;
    return __real_shard_drops_late(s, m);
}

static bool is_quiet(const struct sim_node *n)
{
    for (uint32_t i = 0; i < n->threads_count; i++)
        if (n->threads[i].inbox.head || turn_local(&n->threads[i].turn)->head ||
            !sim_lane_is_quiet(&n->threads[i]))
            return false;
    for (uint16_t i = 0; i < n->node.topology.shards; i++) {
        const struct shard *s = &n->machines.shards[i];
        if (s->host.requests_count || s->host.requests_bytes || s->log_out ||
            !file_scheduler_is_idle(&s->file) || s->out.head || !shard_runs_are_idle(s) ||
            !shard_parts_are_idle(s))
            return false;
    }
    return n->sim->options.oracle ||
           (control_is_idle(n->machines.control) && sim_admin_is_quiet(n));
}

/* What is_quiet() waits for, for whoever looks for the cause. */
static void describe_lent(const struct sim_node *n)
{
    for (uint32_t i = 0; i < n->threads_count; i++) {
        const struct sim_thread *t = &n->threads[i];
        struct lane_stats st = {0};
        if (t->turn.lane)
            lane_stats(t->turn.lane, &st);
        printf("    thread %u: %s%s lane waits for %zu, serves %zu\n", i,
               t->inbox.head ? "inbox, " : "", turn_local(&t->turn)->head ? "local, " : "",
               st.pending, st.serving);
    }
    for (uint16_t i = 0; i < n->node.topology.shards; i++) {
        const struct shard *s = &n->machines.shards[i];
        printf("    shard %u: %u requests, %zu bytes charged,%s%s%s%s%s%s\n", i,
               s->host.requests_count, s->host.requests_bytes, s->log_out ? " log out" : "",
               s->flush_work ? " flush out" : "", file_scheduler_is_idle(&s->file) ? "" : " jobs",
               s->out.head ? " messages" : "", shard_runs_are_idle(s) ? "" : " runs",
               shard_parts_are_idle(s) ? "" : " parts");
        list_for_each(it, &s->host.requests)
        {
            const struct request *r = container_of(it, struct request, link);
            printf("      request of kind %d, %s, %u messages out\n", r->kind,
                   r->answered ? "answered" : "not answered", r->refs);
        }
    }
    if (!n->sim->options.oracle)
        printf("    control: %s\n", control_is_idle(n->machines.control) ? "idle" : "busy");
}

static void ghost_step(struct sim_node *n)
{
    ghost_parked(n);
    for (uint32_t i = 0; i < n->threads_count; i++) {
        struct sim_thread *t = &n->threads[i];
        switch (t->turn.kind) {
        case TURN_LOG: ghost_log(n, t); break;
        case TURN_JOBS: ghost_jobs(t); break;
        default: sim_thread_turn(t);
        }
    }
}

static void lay_ghost(struct sim_node *n, bool power)
{
    n->ghost = true;
    sim_level_turn(n);
    sim_admin_stop(n);
    for (uint32_t i = 0; i < n->threads_count; i++)
        sim_lane_kill(&n->threads[i], power);
    for (uint16_t i = 0; i < n->node.topology.shards; i++) {
        shard_drain_jobs(&n->machines.shards[i]);
        shard_drain_parts(&n->machines.shards[i]);
    }
    for (int i = 0; !is_quiet(n); i++) {
        if (i > GHOST_STEPS_MAX)
            describe_lent(n);
        if (i > GHOST_STEPS_MAX)
            sim_fail(n->sim, "node %u was stopped, and something lent there never comes back",
                     n->index);
        ghost_step(n);
        if (i % 16 == 15)
            n->ghost_us += 500000;
    }
    sim_level_turn(NULL);
    n->ghost = false;
}

void sim_hold_hints(struct sim_node *n, bool holds)
{
    for (uint32_t i = 0; i < n->node.topology.shards; i++)
        hinter_pause(&n->machines.shards[i], holds);
}

/* What a node's metrics tell of the situations that it has been in. */
static void note_situations(struct sim_node *n)
{
    static struct shard_metrics m;
    for (uint16_t i = 0; i < n->node.topology.shards; i++) {
        shard_metrics_take(&n->machines.shards[i], &m);
        const uint64_t counts[SITUATION_COUNT] = {
            [SITUATION_HINT_DELIVERED] = m.hints.hints_delivered,
            [SITUATION_BATCH_REPLAYED] = m.hints.batches_replayed,
            [SITUATION_READ_REPAIR] = m.coord.read_repairs,
            [SITUATION_SPECULATIVE_RETRY] = m.coord.speculative_retries,
            [SITUATION_REPLICA_REPLACED] = m.coord.replacements,
            [SITUATION_SLOPPY_QUORUM] = m.coord.sloppy,
            [SITUATION_READ_SHED] = m.coord.refused_by_gate + m.coord.refused_by_limit,
            [SITUATION_OFFER_DECIDED] = m.coord.paxos_offers - m.coord.paxos_offers_failed,
            [SITUATION_OFFER_FAILED] = m.coord.paxos_offers_failed,
            [SITUATION_READ_PARKED] = m.coord.parked_reads,
        };
        for (int k = 0; k < SITUATION_COUNT; k++)
            if (counts[k])
                coverage_reach(k);
        n->sim->counts.auto_repairs += m.schedule.succeeded;
        coverage_happen(m.schedule.succeeded ? MIX(AUTO_REPAIR) : 0);
    }
}

bool sim_node_repairs(const struct sim_node *n)
{
    struct repair_replica_session one;
    return repairer_participations(repairer_of(&n->machines.shards[0]), &one, 1) > 0;
}

static void note_kill(const struct sim_node *n)
{
    for (uint16_t i = 0; i < n->node.topology.shards; i++)
        if (n->machines.shards[i].flush_work)
            coverage_reach(SITUATION_KILL_DURING_FLUSH);
    if (sim_node_repairs(n))
        coverage_reach(SITUATION_KILL_DURING_REPAIR);
    if (n->machines.shards[0].host.coord.view->changes.step)
        coverage_reach(SITUATION_KILL_DURING_MOVE);
}

static void halt(struct sim_node *n)
{
    struct store *state = n->machines.state;
    note_situations(n);
    sim_admin_free(n);
    for (uint32_t i = 0; i < n->threads_count; i++) {
        sim_lane_free(&n->threads[i]);
        turn_free(&n->threads[i].turn);
    }
    machines_free(&n->machines);
    store_close(state);
    memtable_pool_free(n->memtables);
    room_close(n->node.room);
    rate_uses_free(&n->uses);
    n->up = false;
}

static void close_sessions(struct sim_node *n)
{
    for (struct sim_session *x = n->sessions; x; x = x->next)
        if (sim_session_is_open(x)) {
            sim_session_end(x);
            sim_break(x->conn);
        }
}

void sim_node_kill(struct sim_node *n, bool power)
{
    struct sim *s = n->sim;
    ensure(n->up);
    sim_trace(s, "node %u: %s", n->index, power ? "loses power" : "killed");
    disk_sim_fail_at(n->disk, UINT64_MAX, OK, false);
    if (!n->disk_bytes) /* or the ghost would refill its reserve beyond the size of the disk */
        disk_sim_set_capacity(n->disk, UINT64_MAX);
    n->level_full_until = 0;
    n->level_fails = false;
    alive_write(n->directory, wall_s(sim_node_now(n).wall));
    struct disk_sim *after = NULL;
    if (power)
        after = disk_sim_power_loss(n->disk, &s->faults);
    note_kill(n);
    n->life++; /* turns that are set are void */
    n->kills++;
    n->killed_us = s->now_us;
    n->has_left = n->machines.control && control_stage(n->machines.control) >= STAGE_DEPARTING;
    s->counts.kills++;
    close_sessions(n);
    lay_ghost(n, power);
    halt(n);
    n->ghost_us = n->time_offset_us = 0;
    n->silent = power;
    if (after) {
        disk_sim_free(n->disk);
        n->disk = after;
    }
    sim_vectors_damage(n);
}

void sim_node_pause(struct sim_node *n, int64_t until_us)
{
    sim_trace(n->sim, "node %u: paused for %lld ms", n->index,
              (long long)(until_us - n->sim->now_us) / 1000);
    n->paused_until = until_us;
    sim_trouble(n, until_us - n->sim->now_us);
}

void sim_node_free(struct sim_node *n)
{
    if (n->up) {
        close_sessions(n);
        lay_ghost(n, false);
        halt(n);
    }
    for (struct sim_session *x; (x = n->sessions);) {
        n->sessions = x->next;
        free(x);
    }
    if (n->view)
        view_unref(n->view);
    disk_sim_free(n->disk);
    arena_free(&n->arena);
    remove_directory(n->directory);
}
