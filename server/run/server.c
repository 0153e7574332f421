/* Start and stop: see server.h.
 *
 * Start: lock and format (directory.c) → the shards' stores → the node's state and schema
 * (node_state.c) → after an upgrade, the wait of server/control/control_floor.c → replay of the
 * commit log → machines → listening sockets → threads. Stop: no more input → requests in flight end
 * → memtables flushed → threads joined → stores closed. */
#include "server/run/server.h"

#include "server/backup/files/snapshots.h"
#include "server/config/config_address.h"
#include "server/config/machine.h"
#include "server/config/superuser_file.h"
#include "server/objects/s3/http_client.h"
#include "server/os/log.h"
#include "server/os/monotonic.h"
#include "server/repairer/parts.h"
#include "server/run/admin_http.h"
#include "server/run/alive.h"
#include "server/run/aside.h"
#include "server/run/directory.h"
#include "server/run/host_names.h"
#include "server/run/huge_pages.h"
#include "server/run/internode.h"
#include "server/run/internode_keys.h"
#include "server/run/listener.h"
#include "server/run/lost_files.h"
#include "server/run/node_state.h"
#include "server/run/notify.h"
#include "server/run/owner_socket.h"
#include "server/run/private_routes.h"
#include "server/run/request_log_archive.h"
#include "server/run/rolled_back.h"
#include "server/run/seed_watch.h"
#include "server/run/shard_fault.h"
#include "server/run/start_probes.h"
#include "server/run/start_step.h"
#include "server/run/zone_files.h"
#include "storage/kv/kv_ahead.h"
#include "storage/kv/kv_clone.h"
#include "storage/log/disk.h"
#include "storage/memory/memtable_pool.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <helenus_build.h>
#include <malloc.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <time.h>
#include <unistd.h>

/* Of a shard: what it can store between two of its clients' requests without their noticing. */
enum { HINTS_IN_PROGRESS_MAX = 128 };

enum { HELD_MAX = 65536 };
/* Of the log, at start: fewer are not worth a thread. */
enum { REPLAY_THREAD_BYTES_MIN = 128 << 10 };
/* The log tells so often how far a replay or a stop is. */
enum { PROGRESS_LINE_US = 2 * 1000 * 1000 };
enum { STOP_WAIT_US = 5 * 1000 * 1000, DRAIN_WAIT_US = 60 * 1000 * 1000, POLL_US = 2000 };
/* For clients that read, but slowly. */
enum { CLIENTS_WAIT_US = 30 * 1000 * 1000 };

void server_exit(enum exit_code code, const char *component, const char *what)
{
    log_error(component, "%s", what);
    _exit((int)code);
}

void server_die(const char *component, const char *what)
{
    server_exit(EXIT_CANNOT_GO_ON, component, what);
}

static uint64_t random_u64(void)
{
    uint64_t x;
    if (getrandom(&x, sizeof x, 0) != sizeof x)
        server_die("start", "cannot get random bytes from the operating system");
    return x;
}

static uint64_t draw(void *unused)
{
    (void)unused;
    return random_u64();
}

/* A start writes a little here and there: until it is over it has the state's share. */
static void open_room(struct server *s, uint32_t shards)
{
    const struct config *c = s->config;
    struct admin_process process;
    admin_http_process(c->directory, &process);
    disk_real_init(&s->room_disk);
    s->room = room_open(&(struct room_options){
        .disk = &s->room_disk,
        .directory = s->directory,
        .shards = shards,
        .step_bytes = ROOM_STEP_BYTES,
        .segment_bytes = c->log.segment_bytes,
        .reserve_bytes = c->reserve_bytes < 0 ? room_reserve_bytes(shards, process.disk_bytes)
                                              : (uint64_t)c->reserve_bytes});
    reserve_lend(room_share(s->room, SHARE_STATE), RESERVE_FOR_STATE);
}

/* What a client may send may be written, as far as it can go to another node in one message. */
static size_t mutation_bytes_max(const struct config *c)
{
    enum { LEAST = 16 << 20, MOST = LINK_REQUEST_MAX - (4 << 20) };
    size_t bytes = c->limits.frame_bytes_max;
    return bytes < LEAST ? LEAST : bytes > MOST ? MOST : bytes;
}

static err_t open_stores(struct server *s, struct store **stores, const char *path, uint32_t count,
                         struct fail *fail)
{
    struct admin_process process;
    admin_http_process(path, &process);
#ifdef __SANITIZE_THREAD__ /* it leaves too little address space for the maps of a large disk */
    size_t default_bytes = room_map_bytes(count, 0);
#else
    size_t default_bytes = room_map_bytes(count, process.disk_bytes);
#endif
    size_t map_bytes = s->config->level_map_bytes ? s->config->level_map_bytes : default_bytes;
    shard_fault_watch();
    /* Memtables and requests take about a quarter. */
    size_t cache_bytes = (size_t)(s->config->memory_bytes / 4 * 3);
    kv_ahead_share_memory(cache_bytes, count);
    /* A flush into a larger file rewrites its pages at random, even if they are all cached. */
    size_t sparse_bytes = 4 * s->config->memtable_bytes;
    size_t runs_from = (sparse_bytes < cache_bytes ? sparse_bytes : cache_bytes) / count;
    s->run_policy = run_policy_default(
        s->config->runs_from_bytes < 0 ? runs_from : (size_t)s->config->runs_from_bytes);
    if (s->config->runs_from_bytes >= 0)
        s->run_policy.small_age_max_s = 0;
    s->run_policy.cached_bytes_max = cache_bytes / count;
    s->run_policy.maps_max = machine_maps_max();
    struct job_threads jobs = config_job_threads(s->config, count);
    s->run_policy.sweeps_max = jobs.merge;
    s->memtables = memtable_pool_new(s->config->memtable_bytes, count);
    memtable_pool_set_threads(s->memtables, jobs.flush);
    for (uint32_t i = 0; i < count; i++) {
        struct store_options o = {
            .shard = i,
            .directory = arena_cstr(&s->arena, arena_printf(&s->arena, "%s/shards/%03u", path, i)),
            .map_bytes = map_bytes,
            .map_times = s->config->level_map_bytes ? 0 : 2,
            .clones_tables = s->config->snapshot_reflinks,
            .mutation_bytes_max = mutation_bytes_max(s->config),
            .pool = s->memtables,
            .room = s->room,
            .reserve = room_share(s->room, SHARE_LEVELS),
            .runs = &s->run_policy,
            .hash_seed = (uint32_t)random_u64(),
            .take_huge = huge_page_take,
        };
        TRY(shard_fault_open(&o, &stores[i], fail));
        store_runs_pause(stores[i], NULL, !s->config->compacts_from_start);
    }
    return OK;
}

/* --- What the node keeps of itself ------------------------------------------------------------ */

static err_t load_identity(struct server *s, struct fail *fail)
{
    const struct control_options *c = &s->config->control;
    struct node_identity id;
    TRY(node_state_identity(s->machines.state, c->initial_tokens, c->num_tokens, random_u64,
                            &s->arena, &id, fail));
    s->node.host_id = id.host_id;
    s->node.own_tokens = id.tokens;
    s->node.own_tokens_count = id.tokens_count;
    s->directory_id = id.directory_id;
    return OK;
}

static bool is_first_seed(const struct config *c)
{
    return c->control.seeds_count && address_equal(c->control.seeds[0], c->internode_address);
}

/* While this file exists, the first seed may create a cluster whatever its key and create_cluster
 * say. An operator makes it, or the node that generates a key, in case that start fails. */
static const char *founding_file(struct server *s)
{
    return arena_cstr(&s->arena, arena_printf(&s->arena, "%s/create-cluster", s->directory));
}

/* A generated key shows that a cluster was created before this directory was emptied. */
static bool may_not_found(struct server *s)
{
    return access(founding_file(s), F_OK) != 0 &&
           (s->config->control.never_founds || internode_keys_were_drawn(s->keys));
}

/* Returns the path of the key if there is no such file yet, else NULL. */
static const char *begin_keys(struct server *s)
{
    const struct config *c = s->config;
    struct internode_keys_options *o = arena_new(&s->arena, struct internode_keys_options);
    *o = (struct internode_keys_options){
        .path = c->internode_key_file,
        .founds = is_first_seed(c) && control_may_found(&c->control),
        .optional = c->internode_optional,
    };
    if (o->path == NULL)
        o->path = arena_cstr(&s->arena, arena_printf(&s->arena, "%s/internode.key", s->directory));
    bool is_absent = access(o->path, F_OK) != 0 && errno == ENOENT;
    if (is_absent && o->founds) /* if it fails, so does writing the key */
        close(open(founding_file(s), O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
    s->keys = internode_keys_begin(o);
    return is_absent ? o->path : NULL;
}

/* The first seed draws a key when it finds none. If its cluster has other members by then, the key
 * was lost, and none of them would accept the new one. */
static err_t check_new_key(struct server *s, const char *path, struct fail *fail)
{
    if (control_view(s->machines.control)->members_count < 2 ||
        internode_keys_trust(s->keys) != INTERNODE_CLOSED)
        return OK;
    (void)unlink(path);
    return fail_set(fail, ERR_CONFIG,
                    "%s is missing; nodes use it to authenticate each other. Copy it from another "
                    "node of the cluster (mode 600)",
                    path);
}

/* Before the node has an identity: a directory of before nodes had keys has one, and no mark that
 * all members of its cluster have a key by now. A new one gets both together. */
static err_t open_keys(struct server *s, struct fail *fail)
{
    struct store *state = s->machines.state;
    struct bytes value;
    err_t closed = boot_state_get(state, CONTROL_TRUST_KEY, &s->arena, &value, fail),
          known = boot_state_get(state, "host_id", &s->arena, &value, fail);
    if (closed != OK && closed != ERR_NOT_FOUND)
        return closed;
    if (known != OK && known != ERR_NOT_FOUND)
        return known;
    return internode_keys_open(s->keys, known == OK && closed != OK, fail);
}

/* Once control knows what the directory does of the cluster. */
static err_t check_access(void *ctx, const struct metadata_state *state,
                          struct first_superuser *out, struct fail *fail)
{
    struct server *s = ctx;
    const struct config *c = s->config;
    if (state && state->access && c->internode_optional)
        return fail_set(fail, ERR_CONFIG,
                        "server_encryption_options.optional must be false in a cluster that has "
                        "roles: anyone who is accepted as a node could become a superuser");
    bool is_drawn =
        !address_is_loopback(c->rpc_address) && !c->superuser_hash && !c->superuser_password_file;
    /* A node that joins finds roles there, but for a cluster that was open. The first seed may
     * still found one, when it has asked the others, and a name that has no address yet may make
     * this node the first. */
    bool joins = state == NULL && !is_first_seed(c) && !c->control.lacks_seeds;
    if (!c->access.authenticates || (joins && is_drawn) || (state && state->access))
        return OK;
    out->name = bytes_str(c->superuser_name);
    if (c->superuser_hash && *c->superuser_hash)
        out->hash = bytes_str(c->superuser_hash);
    else
        TRY(superuser_file_password(c, s->directory, &s->arena, &out->password, fail));
    return OK;
}

/* Called on the control thread. */
static err_t keep_features(void *ctx, uint32_t features)
{
    const struct server *s = ctx;
    struct arena arena;
    arena_init(&arena, 512);
    struct fail fail = {.arena = &arena};
    reserve_lend(room_share(s->room, SHARE_STATE), RESERVE_FOR_STATE);
    err_t err = directory_keep_features(s->directory, features, &fail);
    reserve_take_back(room_share(s->room, SHARE_STATE));
    if (err != OK)
        log_error("control", "%.*s", BYTES_FMT(fail.message));
    arena_free(&arena);
    return err;
}

static void *apply(void *share)
{
    replay_apply(share);
    return NULL;
}

static void tell_progress(struct replay_progress p)
{
    static struct mono_us told;
    char text[100];
    struct mono_us now = thread_clocks().mono;
    snprintf(text, sizeof text, "replayed %zu of %zu segments of the commit log", p.done, p.all);
    start_step_set(text);
    notify_status(text);
    if (told.us == 0)
        told = now;
    if (told.us + PROGRESS_LINE_US > now.us)
        return;
    told = now;
    log_info("commitlog", "%s", text);
}

static void begin_shares(struct replay_share *shares, uint32_t count)
{
    for (struct replay_share *s = shares; s < shares + count; s++) {
        s->thread = s->bytes >= REPLAY_THREAD_BYTES_MIN ? malloc(sizeof(pthread_t)) : NULL;
        if (s->thread && pthread_create(s->thread, NULL, apply, s) != 0) {
            free(s->thread);
            s->thread = NULL;
        }
    }
}

static void end_shares(struct replay_share *shares, uint32_t count)
{
    for (struct replay_share *s = shares; s < shares + count; s++) {
        if (s->thread)
            pthread_join(*(pthread_t *)s->thread, NULL);
        else
            replay_apply(s);
        free(s->thread);
    }
    tell_progress(replay_progress(shares));
}

static err_t open_log(struct server *s, const struct directory *d, struct store **stores,
                      struct fail *fail)
{
    struct commitlog_options o = s->config->log;
    o.directory = arena_cstr(&s->arena, arena_printf(&s->arena, "%s/commitlog", d->path));
    o.shards = s->node.topology.shards;
    o.directory_id = s->directory_id;
    struct lost_log lost = {.directory = d,
                            .stores = stores,
                            .view = control_view(s->machines.control),
                            .recover = s->config->recover_lost_files,
                            .now = thread_clocks()};
    struct replay_result replayed;
    TRY(lost_log_check(&lost, fail));
    disk_real_init(&s->disk);
    s->machines.vectors = (struct vector_options){
        .policy = vector_policy_default(s->config->vector_index_bytes),
        .directory = arena_cstr(&s->arena, arena_printf(&s->arena, "%s/vectors", d->path))};
    start_step_set("replaying the commit log");
    err_t err = boot_log(&s->machines, stores, lost.view->schema, &s->disk, &o,
                         &(struct replay_threads){begin_shares, end_shares}, &replayed, fail);
    if (err != OK && replayed.losses == NULL)
        return err;
    if (replayed.records)
        log_info("commitlog", "replayed %llu records", (unsigned long long)replayed.records);
    err = lost_log_settle(&lost, s->machines.log, replayed.losses, fail);
    free(replayed.losses);
    return err;
}

/* A node starts on a full disk, too: a later start does this then. */
static err_t complete_directory(const struct directory *d, struct fail *fail)
{
    err_t err = directory_complete(d, fail);
    if (err != ERR_DISK_FULL)
        return err;
    log_warn("start", "%.*s", BYTES_FMT(fail->message));
    *fail = (struct fail){.arena = fail->arena};
    return OK;
}

/* --- Start ------------------------------------------------------------------------------------ */

static struct bytes inet_value(struct arena *a, const char *text)
{
    struct bytes out = BYTES_NULL;
    struct fail ignored = {.arena = a};
    if (type_from_text(type_native(TYPE_INET), bytes_str(text), a, &out, &ignored) != OK)
        return BYTES_NULL;
    return out;
}

/* Each shard has its share, but room for a few of the largest messages whatever the number of
 * shards: the shares may be more than the whole, which is why the node's own bound stands beside
 * them. */
static size_t memory_of_a_shard(const struct config *c, uint32_t shards)
{
    size_t share = c->request_memory_bytes / shards, least = 4 * (size_t)c->limits.frame_bytes_max;
    return share > least ? share : least;
}

/* A scan reads ahead with no more than an eighth of the memory for requests, but with at least the
 * usual chunks. */
static uint32_t ahead_bytes_of_a_shard(const struct config *c, uint32_t shards)
{
    size_t bytes = c->request_memory_bytes / 8 / shards, least = 128 << 10;
    return bytes < least ? (uint32_t)least : bytes < UINT32_MAX ? (uint32_t)bytes : UINT32_MAX;
}

static void fill_node(struct server *s, const struct directory *d)
{
    const struct config *c = s->config;
    struct node *n = &s->node;
    s->request_memory_left = (int64_t)c->request_memory_bytes;
    *n = (struct node){
        .topology = {.shards = (uint16_t)d->shards,
                     .ignore_msb = (uint8_t)d->ignore_msb,
                     .local_dc = bytes_str(c->data_center)},
        .limits = c->limits,
        .coord_limits = c->coord_limits,
        .auto_repair = &c->auto_repair,
        .denylist = &c->denylist,
        .stream_bytes_per_s = c->stream_bytes_per_s,
        .inter_dc_bytes_per_s = c->inter_dc_bytes_per_s,
        .hints_bytes_per_s = c->hints_bytes_per_s,
        .compaction_bytes_per_s = c->compaction_bytes_per_s,
        .loops_wanted = config_loops(c, c->shards),
        .job_threads = config_job_threads(c, d->shards),
        .cluster_name = bytes_str(c->cluster_name),
        .data_center = bytes_str(c->data_center),
        .rack = bytes_str(c->rack),
        .release_version = bytes_str("5.0.0"), /* what drivers and cqlsh decide by */
        .product_version = bytes_str(HELENUS_BUILD),
        .snitch = arena_printf(&s->arena, "org.apache.cassandra.locator.%s", c->snitch),
        .listen_address = inet_value(&s->arena, c->listen_address),
        .broadcast_address = inet_value(&s->arena, c->broadcast_address),
        .rpc_address = inet_value(&s->arena, c->broadcast_rpc_address),
        .native_port = c->native_transport_port,
        .shard_aware_port = c->native_shard_aware_transport_port,
        .storage_port = c->storage_port,
        .internode = c->internode_address,
        .native = c->native_address,
        .sync_mode = c->commitlog_sync,
        .sync_period_us = c->commitlog_sync_period_us,
        .sync_lag_us = c->commitlog_lag_block_us,
        .compress_log_from_bytes = c->compresses_log ? LOG_BUNDLE_BATCH_BYTES_MIN : 0,
        .purge_period_us = 600ll * 1000000,
        .purge_lag_s = 6 * 3600,
        .repair_session_bytes = c->repair_session_bytes,
        .paxos_grace_s = c->paxos_grace_s,
        .top_partitions = c->top_partitions,
        .room = s->room,
        .auto_compact_bytes = 256 << 20,
        .auto_compact_us = c->auto_compact_us,
        .describe = {.cluster_name = bytes_str(c->cluster_name),
                     .partitioner = bytes_str("Murmur3Partitioner"),
                     .snitch = bytes_str(c->snitch)},
        .zones = s->zones,
        .access = c->access,
        .settings_count = c->settings_count,
        .clock = thread_clocks,
    };
    n->settings = config_settings_in_force(c, &n->topology, &s->arena);
    n->dynamodb_hosts = host_names_of(c, c->rpc_address, c->dynamodb_port, &s->arena);
    n->access.datacenter = n->data_center;
    n->access.uses = &s->uses;
    n->access.refuses_default = !address_is_loopback(c->rpc_address);
    n->limits.memory_bytes_max = memory_of_a_shard(c, d->shards);
    n->limits.descriptors_max = listener_descriptors_max(LISTENER_CLIENTS);
    n->limits.memory_left = &s->request_memory_left;
    n->limits.node_memory_bytes = c->request_memory_bytes;
    n->coord_limits.hints_in_progress_max = HINTS_IN_PROGRESS_MAX;
    n->coord_limits.ahead_bytes_max = ahead_bytes_of_a_shard(c, d->shards);
    n->coord_limits.ranges = &s->ranges;
}

static void warn_of_few_shards(const struct server *s)
{
    uint32_t shards = s->node.topology.shards;
    if (s->config->loops > shards)
        log_warn("start",
                 "the data directory has only %u shards, so the node runs %u event loops instead "
                 "of %u; see larger-machines.md in the manual",
                 shards, shards, s->config->loops);
}

/* From any thread. */
static void send_message(struct server *s, struct message *m)
{
    struct message_queue q = {0};
    struct thread *t = server_thread_of(s, m->to);
    message_push(&q, m);
    if (mailbox_push(&t->mailbox, &q))
        thread_wake(t);
}

/* On control's thread, or before it runs: a peer's socket goes to the lane that its hello asks
 * for. */
static void adopt(void *ctx, uint16_t lane, int fd)
{
    struct server *s = ctx;
    if (s->awaits_floor && lane != LINK_LANE_CONTROL) {
        close(fd);
        return;
    }
    struct message_socket *m = xcalloc(1, sizeof *m);
    uint32_t index =
        lane == LINK_LANE_CONTROL ? s->machines.loops_count : lane % s->machines.loops_count;
    m->head = (struct message){.to = (uint16_t)(ENDPOINT_LANE + index), .verb = VERB_CONNECTION};
    m->fd = fd;
    send_message(s, &m->head);
}

static void deliver(void *ctx, struct message_queue *q)
{
    turn_route(ctx, q);
}

/* Where this node listens for others; it dials from there too. */
static struct address listen_address(const struct server *s)
{
    struct address a = {.port = s->config->storage_port};
    struct bytes ip = s->node.listen_address;
    if (ip.n == 4 || ip.n == 16) {
        memcpy(a.ip, ip.p, ip.n);
        a.ip_bytes = (uint8_t)ip.n;
    }
    return a;
}

static bool has_private_address(const struct server *s)
{
    return !address_is_wildcard(s->config->listen_address) &&
           !address_equal(listen_address(s), s->node.internode);
}

static err_t listen_for_nodes(struct server *s, struct fail *fail)
{
    const struct address at[] = {listen_address(s), s->node.internode};
    size_t count = s->config->listen_on_broadcast_address && has_private_address(s) ? 2 : 1;
    for (size_t i = 0; i < count; i++) {
        TRY(internode_listen(at[i], INTERNODE_NEWCOMERS_MAX, adopt, s, &s->internode_listeners[i],
                             fail));
        internode_listener_start(s->internode_listeners[i],
                                 server_thread_of(s, ENDPOINT_CONTROL)->ev);
    }
    return OK;
}

/* Each lane has its part of what all may have the node keep, and what they may queue together. */
static void make_lane(struct server *s, struct thread *t)
{
    size_t lanes = s->machines.loops_count + 1;
    struct lane_options lane = turn_lane_options(&t->turn, s->config->lane);
    lane.reserve_together_max /= lanes;
    lane.received_bytes_max = lane.received_bytes_max / 2 / lanes + 1; /* 0 would be no limit */
    lane.input_reserve = &s->input_reserve;
    lane.serving_reserve = &s->serving_reserve;
    lane.held_max = HELD_MAX;
    struct internode_options o = {
        .ev = t->ev,
        .now = &t->turn.now,
        .lane = lane,
        .bind = listen_address(s),
        .deliver = deliver,
        .ctx = &t->turn,
        .keys = s->keys,
        .routes = s->routes,
        .newcomers_max = INTERNODE_NEWCOMERS_MAX,
    };
    o.bind.port = 0;
    t->internode = internode_new(&o);
    t->turn.lane = internode_lane(t->internode);
    struct message_queue out = {0};
    lane_set_view(t->turn.lane, t->turn.now, control_view(s->machines.control), &out);
    turn_route(&t->turn, &out);
}

static void make_threads(struct server *s)
{
    /* Half of the limit on received requests is divided among the lanes, and half is common. */
    size_t half = s->config->lane.received_bytes_max / 2;
    s->input_reserve.bytes_max = s->serving_reserve.bytes_max =
        half > LANE_RECEIVED_MIN ? half : LANE_RECEIVED_MIN;
    s->threads_count = turn_threads_count(&s->machines);
    s->threads = xcalloc(s->threads_count, sizeof *s->threads);
    for (uint32_t i = 0; i < s->threads_count; i++)
        thread_init(&s->threads[i], s);
    for (uint32_t i = s->machines.loops_count; i < s->threads_count; i++)
        thread_init_turn(&s->threads[i]);
    make_lane(s, server_thread_of(s, ENDPOINT_CONTROL));
}

static void make_loops(struct server *s)
{
    for (uint32_t i = 0; i < s->machines.loops_count; i++) {
        thread_init_turn(&s->threads[i]);
        make_lane(s, &s->threads[i]);
    }
}

static void process_of(void *ctx, struct admin_process *out)
{
    const struct server *s = ctx;
    admin_http_process(s->config->directory, out);
    request_log_archive_failures(out);
}

/* On control's thread: a request may have questions for the shards. */
static void send_questions(void *ctx)
{
    struct server *s = ctx;
    turn_route(&server_thread_of(s, ENDPOINT_CONTROL)->turn, &s->admin.out);
}

static void admin_answered(struct sender *sender, struct message *m)
{
    struct server *s = container_of(sender, struct server, admin_sender);
    admin_message(&s->admin, server_thread_of(s, ENDPOINT_CONTROL)->turn.now, m);
    send_questions(s);
}

static bool check_loss(void *ctx, struct now now, const struct schema *was, const struct schema *is,
                       struct message_change *m)
{
    struct server *s = ctx;
    bool is_checking = admin_check_loss(&s->admin, now, was, is, m);
    send_questions(s);
    return is_checking;
}

static struct bytes snapshots_of(void *ctx, struct arena *a)
{
    struct snapshot_list all = server_admin_driver.snapshots->list(ctx, a);
    return snapshot_list_entries(&all, a);
}

static struct bytes recovery_of(void *ctx, struct now now, struct arena *a)
{
    return admin_recovery_window(&((struct server *)ctx)->admin, now, a);
}

static err_t open_admin(struct server *s, struct fail *fail)
{
    struct thread *t = server_thread_of(s, ENDPOINT_CONTROL);
    struct control *control = s->machines.control;
    s->admin_sender.reply = admin_answered;
    struct admin_options o = {
        .control = control,
        .lanes = (uint16_t)(s->machines.loops_count + 1),
        .memory_bytes = s->config->memory_bytes,
        .sender = &s->admin_sender,
        .process = process_of,
        .driver = &server_admin_driver,
        .ctx = s,
        .address = s->config->admin_port ? s->config->admin_address : NULL,
        .port = s->config->admin_port,
        .auto_snapshot_ttl_us = s->config->auto_snapshot_ttl_us,
        .lacks_reflinks = s->config->snapshot_reflinks && kv_clone_is_unsupported(s->directory),
        .s3 = &s->config->s3,
        .query_log = s->config->query_log,
        .nodetool_may_archive = s->config->nodetool_may_archive,
        .log_directory =
            arena_cstr(&s->arena, arena_printf(&s->arena, "%s/commitlog", s->directory)),
        .log_interval_us = s->config->backup_log_interval_us,
    };
    admin_init(&s->admin, &o, thread_clocks());
    s->machines.admin = &s->admin_sender;
    control_set_listener(control,
                         (struct control_listener){check_loss, snapshots_of, recovery_of, s});
    if (s->admin_http == NULL)
        return OK;
    TRY(admin_http_open(s->admin_http, s->config, &s->admin, send_questions, s, &s->arena, fail));
    admin_http_start(s->admin_http, t->ev, &t->turn.now);
    return OK;
}

/* See alive.h. */
static err_t check_alive(struct server *s, struct fail *fail)
{
    const char *path = s->config->directory;
    int64_t alive_s, now_s = wall_s(thread_clocks().wall);
    alive_read(path, &alive_s);
    const struct table *t =
        alive_stale_table(control_view(s->machines.control)->schema, alive_s, now_s);
    if (t && !s->config->allow_stale_start)
        return fail_set(fail, ERR_CONFIG,
                        "the node was last alive %lld s ago, too long for gc_grace_seconds (%d) of "
                        "%.*s.%.*s, whose tombstone_gc is timeout: rows that were deleted since "
                        "then could reappear. Set allow_stale_start: true to start it anyway",
                        (long long)(now_s - alive_s), t->options.gc_grace_seconds,
                        BYTES_FMT(t->keyspace), BYTES_FMT(t->name));
    if (t)
        log_error("startup",
                  "the node was last alive %lld s ago, too long for gc_grace_seconds (%d) of "
                  "%.*s.%.*s: rows that were deleted since then may reappear (allow_stale_start)",
                  (long long)(now_s - alive_s), t->options.gc_grace_seconds, BYTES_FMT(t->keyspace),
                  BYTES_FMT(t->name));
    s->node.stale = t != NULL;
    return OK;
}

static const char *absolute(struct arena *a, const char *path)
{
    char *real = realpath(path, NULL);
    const char *out = arena_cstr(a, bytes_str(real ? real : path));
    free(real);
    return out;
}

/* Pages of a scan come and go by the hundred a second. Left to itself malloc would give their
 * memory back to the system after each and have it cleared for the next, an eighth of what a scan
 * costs; so it keeps some, and takes blocks of its own only for what is really large. While stores
 * are opened it takes them for less, and keeps no room that they would fit into: LMDB asks for
 * megabytes a shard, and touches few pages. */
static void tune_malloc(bool opens_stores)
{
    mallopt(M_TOP_PAD, opens_stores ? 0 : 128 << 10);
    mallopt(M_MMAP_THRESHOLD, opens_stores ? 32 << 10 : 4 << 20);
    mallopt(M_TRIM_THRESHOLD, 8 << 20);
}

/* After this, the version that wrote the directory can still open it. */
static err_t open_state(struct server *s, struct directory *d, struct store **stores,
                        bool *rolled_back, struct fail *fail)
{
    TRY(lost_files_check(d, s->config->recover_lost_files, thread_clocks(), fail));
    s->directory = absolute(&s->arena, d->path);
    struct machines *m = &s->machines;
    *m = (struct machines){.node = &s->node,
                           .loops_count = config_loops(s->config, d->shards),
                           .passwords_count = s->config->access.passwords_count,
                           .random = draw,
                           .keep_features = keep_features,
                           .ctx = s};
    const char *new_key = begin_keys(s);
    open_room(s, d->shards);
    tune_malloc(true);
    TRY(open_stores(s, stores, d->path, d->shards, fail));
    TRY(node_state_open(d->path, room_share(s->room, SHARE_STATE), stores, d->shards, &m->state,
                        fail));
    tune_malloc(false);
    TRY(rolled_back_check(d->path, s->config->rolled_back_start, m->state, thread_clocks(),
                          rolled_back, fail));
    snapshots_sweep(s->directory);
    snapshots_keep_tables(s->directory, stores, d->shards);
    fill_node(s, d);
    warn_of_few_shards(s);
    TRY(open_keys(s, fail));
    TRY(load_identity(s, fail));
    struct control_options control = s->config->control;
    control.trust = internode_keys_trust(s->keys);
    control.key_mark = internode_keys_mark(s->keys);
    control.never_founds = may_not_found(s);
    struct admin_process process;
    admin_http_process(s->config->directory, &process);
    control.free_bytes = process.disk_free_bytes;
    control.check_access = check_access;
    control.access_ctx = s;
    control.sends_pulses = true;
    control.takes_snapshots = s->config->auto_snapshot;
    if (has_private_address(s))
        control.private_address = listen_address(s);
    if (s->config->prefer_local) {
        control.note_route = private_routes_note;
        control.route_ctx = s->routes = private_routes_new();
    }
    control.trust_settles = !s->config->internode_optional;
    if (control.clones)
        TRY(node_state_prepare_clone(m->state, s->node.cluster_name, stores, d->shards, fail));
    TRY(boot_control(&s->machines, &control, thread_clocks(), fail));
    if (view_self(control_view(m->control)) == NULL && is_first_seed(s->config) &&
        control.never_founds && control_may_found(&s->config->control))
        log_warn("control",
                 "this node does not create a cluster, because its internode key was generated "
                 "for an earlier one. To create one, delete that key or create the file %s, and "
                 "restart the node",
                 founding_file(s));
    if (new_key)
        TRY(check_new_key(s, new_key, fail));
    return check_alive(s, fail);
}

static err_t open_data(struct server *s, struct directory *d, struct store **stores,
                       bool rolled_back, struct fail *fail)
{
    struct machines *m = &s->machines;
    TRY(open_log(s, d, stores, fail));
    TRY(complete_directory(d, fail));
    if (rolled_back)
        TRY(rolled_back_settle(d->path, s->config->rolled_back_start, stores, d->shards,
                               thread_clocks(), fail));
    s->node.rolled_back = rolled_back && s->config->rolled_back_start == ROLLED_BACK_ALLOW;
    boot_shards(m, stores, control_view(m->control), repairer_add_parts);
    s->shard_connections = xcalloc(d->shards, sizeof *s->shard_connections);
    return OK;
}

void server_open(struct server *s)
{
    const struct config *c = s->config;
    s->open = true;
    owner_socket_start(s->owner_socket);
    if (c->audit.enabled && *c->audit.files.archive_command)
        request_log_archive_start(AUDIT_LOG);
    if (!s->threads[0].clients_off)
        listeners_start(s);
    printf("helenusd %s serving CQL on %s:%u, directory %s, shards %u, loops %u\n", HELENUS_BUILD,
           c->rpc_address, c->native_transport_port, c->directory, s->node.topology.shards,
           s->machines.loops_count);
    fflush(stdout);
    (void)unlink(founding_file(s));
    notify_ready();
}

/* Who has a keystore, but did not ask for TLS, has a node all the same when it cannot be read. */
static err_t open_tls(struct server *s, struct fail *fail)
{
    const struct tls_options *o = &s->config->tls;
    err_t err = o->enabled ? tls_files_open(o, &s->tls, fail) : OK;
    if (err == OK || !o->implied)
        return err;
    log_warn("tls", "clients are served without TLS: %.*s", BYTES_FMT(fail->message));
    return OK;
}

/* A parked read would wait in vain on a file system that does not fetch the requested pages. */
static void probe_readahead(struct server *s)
{
    const char *shards = arena_cstr(&s->arena, arena_printf(&s->arena, "%s/shards", s->directory));
    if (kv_ahead_probe(shards))
        return;
    const char *why = errno ? strerror(errno) : "the file system ignores it";
    log_info("start",
             "%s: readahead into the page cache is not available (%s), so a read from disk "
             "blocks its event loop",
             shards, why);
    for (uint32_t i = 0; i < s->node.topology.shards; i++)
        s->machines.shards[i].cold.is_off = true;
}

static err_t open_control(struct server *s, struct fail *fail)
{
    internode_keys_watch(s->keys, server_thread_of(s, ENDPOINT_CONTROL)->ev);
    TRY(listen_for_nodes(s, fail));
    s->seed_watch = seed_watch_start(s);
    return open_admin(s, fail);
}

static void exit_at_once(int signal)
{
    (void)signal;
    _exit(0);
}

/* Runs control, and the threads that check nodetool's passwords, until the cluster has the features
 * that the shards assume. Nothing needs a drain meanwhile. */
static err_t await_floor(struct server *s, struct fail *fail)
{
    sigset_t none, before;
    s->awaits_floor = true;
    make_threads(s);
    TRY(open_control(s, fail));
    for (uint32_t i = turn_first_passwords(&s->machines); i < s->threads_count; i++)
        thread_start(&s->threads[i]);
    thread_start(server_thread_of(s, ENDPOINT_CONTROL));
    signal(SIGTERM, exit_at_once);
    signal(SIGINT, exit_at_once);
    sigemptyset(&none);
    pthread_sigmask(SIG_SETMASK, &none, &before);
    thread_join(server_thread_of(s, ENDPOINT_CONTROL));
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    s->awaits_floor = false;
    return OK;
}

static err_t open_all(struct server *s, struct directory *d, struct fail *fail)
{
    struct store **stores = arena_array(&s->arena, struct store *, 4096);
    bool rolled_back;
    struct admin_http *borrowed = NULL;
    struct start_probes *probes = s->config->probe_port ? start_probes_begin(s->admin_http) : NULL;
    err_t err = open_state(s, d, stores, &rolled_back, fail);
    if (err == OK && control_awaits_floor(s->machines.control)) {
        start_probes_end(probes);
        TRY(await_floor(s, fail));
        /* Control's loop has the probes now, and rests during the replay. */
        borrowed = probes ? admin_http_borrow_probes(s->admin_http) : NULL;
        probes = probes ? start_probes_begin(borrowed) : NULL;
    }
    if (err == OK)
        err = open_data(s, d, stores, rolled_back, fail);
    start_probes_end(probes);
    if (borrowed)
        admin_http_return_probes(borrowed);
    return err;
}

err_t server_start(struct server *s, const struct config *c, struct fail *fail)
{
    *s = (struct server){.config = c, .lock_fd = -1};
    arena_init(&s->arena, 0);
    struct directory d;
    TRY(zone_files_of_machine(&s->zones, fail));
    TRY(open_tls(s, fail));
    TRY(directory_open(c->directory, c->shards, c->shards_ignore_msb, &d, fail));
    s->lock_fd = d.lock_fd;
    TRY(admin_http_new(c, &s->admin_http, fail));
    TRY(open_all(s, &d, fail));
    request_log_start_audit(&c->audit, s->directory);
    for (uint32_t i = 0; i < s->node.topology.shards; i++)
        s->machines.shards[i].host.write_queries = request_log_write_queries;
    probe_readahead(s);
    bool has_waited = s->threads != NULL;
    if (!has_waited)
        make_threads(s);
    make_loops(s);
    if (s->tls)
        tls_files_watch(s->tls, server_thread_of(s, ENDPOINT_CONTROL)->ev);
    TRY(listeners_open(s, fail));
    /* Some file systems, as those of shared folders, have no sockets. */
    if (owner_socket_open(s, &s->owner_socket, fail) != OK)
        log_warn("transport",
                 "%.*s: the owner of the data directory has to log in like any other client",
                 BYTES_FMT(fail->message));
    if (!has_waited)
        TRY(open_control(s, fail));
    reserve_take_back(room_share(s->room, SHARE_STATE));
    struct control *control = s->machines.control;
    control_go_online(control, thread_clocks());
    if (control_begin_running(control)) {
        server_open(s);
        control_serve(control, thread_clocks(), true);
    }
    for (uint32_t i = 0; i < s->threads_count; i++)
        if (!s->threads[i].started)
            thread_start(&s->threads[i]);
    return OK;
}

/* --- Stop ------------------------------------------------------------------------------------- */

static void pause_us(long us)
{
    struct timespec t = {.tv_sec = us / 1000000, .tv_nsec = us % 1000000 * 1000};
    nanosleep(&t, NULL);
}

/* On the shard's thread. */
static void has_drained(struct sender *sender, struct message *m)
{
    struct server *s = container_of(sender, struct server, drain_sender);
    message_free(m);
    __atomic_add_fetch(&s->drained, 1, __ATOMIC_RELEASE);
}

static void send_to(struct server *s, uint16_t endpoint, uint8_t verb)
{
    struct message *m = xcalloc(1, sizeof *m);
    *m = (struct message){.sender = &s->drain_sender,
                          .from = endpoint,
                          .to = endpoint,
                          .verb = verb,
                          .needs_reply = true};
    send_message(s, m);
}

static void send_to_shards(struct server *s, uint8_t verb)
{
    for (uint32_t i = 0; i < s->node.topology.shards; i++)
        send_to(s, (uint16_t)i, verb);
}

/* Nothing comes from other nodes or goes to them any more, and what this node was doing for them
 * has ended. */
static bool stop_lanes(struct server *s, long limit_us)
{
    uint32_t lanes = s->machines.loops_count + 1;
    for (uint32_t i = 0; i < lanes; i++)
        send_to(s, (uint16_t)(ENDPOINT_LANE + i), VERB_STOP);
    for (long waited = 0; waited < limit_us; waited += POLL_US) {
        uint32_t idle = 0;
        for (uint32_t i = 0; i < lanes; i++)
            idle += __atomic_load_n(&s->threads[i].lane_idle, __ATOMIC_ACQUIRE);
        if (idle == lanes)
            return true;
        pause_us(POLL_US);
    }
    return false;
}

/* Waits until every shard has answered, or none has for limit_us. A flush of large memtables to a
 * slow disk may take any time, and tables without durable writes have no commit log to replay. */
static bool wait_for_shards(struct server *s, long limit_us, const char *what)
{
    uint32_t before = 0, all = s->node.topology.shards;
    int64_t progress_us = monotonic_us(), told_us = progress_us;
    for (uint32_t done; (done = __atomic_load_n(&s->drained, __ATOMIC_ACQUIRE)) != all;
         before = done) {
        int64_t now_us = monotonic_us();
        if (done != before)
            progress_us = now_us;
        if (now_us - progress_us > limit_us)
            return false;
        if (progress_us - told_us >= PROGRESS_LINE_US) {
            char text[100];
            snprintf(text, sizeof text, "%u of %u shards have %s", done, all, what);
            notify_status(text);
            log_info("stop", "%s", text);
            told_us = now_us;
        }
        pause_us(POLL_US);
    }
    return true;
}

/* Waits until the clients have read what they were answered. See connections_see_off(). */
static void wait_for_clients(struct server *s)
{
    for (long waited = 0; waited < CLIENTS_WAIT_US; waited += POLL_US) {
        if (__atomic_load_n(&s->connections, __ATOMIC_RELAXED) == 0)
            return;
        pause_us(POLL_US);
    }
}

/* A second VERB_STOP tells control that the commit log gets no more writes. */
static void archive_rest_of_log(struct server *s)
{
    send_to(s, ENDPOINT_CONTROL, VERB_STOP);
    int64_t until_us = monotonic_us() + ADMIN_CLOSE_ARCHIVE_US;
    while (!__atomic_load_n(&s->is_archived, __ATOMIC_ACQUIRE) && monotonic_us() < until_us)
        pause_us(POLL_US);
    if (monotonic_us() < until_us)
        return;
    log_warn(
        "stop",
        "the rest of the commit log is not archived after %d s, and will be sent at the next start",
        ADMIN_CLOSE_ARCHIVE_US / 1000000);
    http_give_up();
}

/* What is lent to it cannot be freed before. */
static bool wait_for_aside(long limit_us)
{
    for (long waited = 0; aside_count() && waited < limit_us; waited += POLL_US)
        pause_us(POLL_US);
    return aside_count() == 0;
}

static struct thread *thread_with_mail(struct server *s)
{
    for (uint32_t i = 0; i < s->threads_count; i++)
        if (!mailbox_is_empty(&s->threads[i].mailbox))
            return &s->threads[i];
    return NULL;
}

/* Each thread ends as soon as it has no work, so another one may still send it a message. It then
 * runs once more, until no message is left anywhere. */
static void stop_threads(struct server *s)
{
    for (uint32_t i = 0; i < s->threads_count; i++) {
        __atomic_store_n(&s->threads[i].stopping, true, __ATOMIC_RELEASE);
        thread_wake(&s->threads[i]);
    }
    for (uint32_t i = 0; i < s->threads_count; i++)
        thread_join(&s->threads[i]);
    for (struct thread *t; (t = thread_with_mail(s));) {
        thread_start(t);
        thread_join(t);
    }
}

void server_stop(struct server *s)
{
    s->drain_sender.reply = has_drained;
    /* Input ends first, so that what is drained stays drained. */
    send_to(s, ENDPOINT_CONTROL, VERB_STOP);
    send_to_shards(s, VERB_STOP);
    bool quiet = wait_for_shards(s, STOP_WAIT_US, "finished their requests");
    __atomic_store_n(&s->drained, 0, __ATOMIC_RELEASE);
    send_to_shards(s, VERB_DRAIN);
    bool drained = wait_for_shards(s, DRAIN_WAIT_US, "flushed");
    if (quiet)
        wait_for_clients(s);
    bool is_cut_off = stop_lanes(s, STOP_WAIT_US);
    archive_rest_of_log(s);
    if (!is_cut_off || !quiet || !drained || !wait_for_aside(STOP_WAIT_US)) {
        /* Nothing acknowledged is in danger: the log holds what is not flushed. */
        log_warn("stop", "%s; the commit log will be replayed at the next start",
                 aside_count() ? "a file operation or a name lookup did not finish in time"
                 : quiet       ? "a flush did not finish in time"
                               : "requests in flight did not finish in time");
        _exit(0);
    }
    stop_threads(s);
    request_log_stop(AUDIT_LOG);
    request_log_stop(QUERY_LOG);
    listeners_close(s);
    owner_socket_free(s->owner_socket);
    internode_listener_free(s->internode_listeners[0]);
    internode_listener_free(s->internode_listeners[1]);
    seed_watch_free(s->seed_watch);
    for (uint32_t i = 0; i <= s->machines.loops_count; i++)
        internode_free(s->threads[i].internode);
    admin_http_free(s->admin_http);
    admin_free(&s->admin);
    tls_files_free(s->tls);
    internode_keys_free(s->keys);
    private_routes_free(s->routes);
    struct fail fail = {.arena = &s->arena};
    if (commitlog_finish(s->machines.log, &fail) != OK)
        log_warn("stop", "%.*s", BYTES_FMT(fail.message));
    machines_free(&s->machines);
    store_close(s->machines.state);
    memtable_pool_free(s->memtables);
    room_close(s->room);
    for (uint32_t i = 0; i < s->threads_count; i++)
        thread_free(&s->threads[i]);
    free(s->threads);
    rate_uses_free(&s->uses);
    free(s->shard_connections);
    close(s->lock_fd);
    arena_free(&s->arena);
}
