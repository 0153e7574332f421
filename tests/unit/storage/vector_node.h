/* A node for the tests of vector indexes: several stores and one upkeep of vector indexes, on a
 * simulated disk. Each function takes one step of one of the node's threads, so the caller decides
 * their order, and may crash the node between any two. */
#ifndef TESTS_UNIT_STORAGE_VECTOR_NODE_H
#define TESTS_UNIT_STORAGE_VECTOR_NODE_H

#include "tests/unit/storage/fixture.h"

#include "storage/index/index_priv.h"
#include "storage/vectors/upkeep.h"
#include "tests/vector_entries.h"

#define DIRECTORY "vectors"
enum { SHARDS_MAX = 3 };

struct vector_shard {
    /* Its schema may be older than the node's. */
    struct node node;
    /* The jobs that are under way. */
    struct flush_job *flush;
    struct purge_job *walk;
};

struct vector_lane_task {
    struct vector_task *task;
    enum task_need need;
};

struct vector_node {
    struct prng random;
    struct arena arena;
    struct now now;
    struct schema *schema;
    struct vector_shard shards[SHARDS_MAX];
    uint32_t count;
    struct disk_sim *disk;
    struct vector_policy policy;
    struct vector_upkeep *upkeep;
    struct vector_lane_task lanes[VECTOR_LANES];
    bool walk_has_failed;
};

#define each_shard(s, n) \
    for (struct vector_shard *s = (n)->shards; s < (n)->shards + (n)->count; s++)

static inline uint64_t draw(struct vector_node *n, uint64_t below)
{
    return prng_below(&n->random, below);
}

static inline const struct table *table_in(const struct schema *schema)
{
    return schema_table(schema, bytes_str("ks"), bytes_str("t"));
}

static inline struct vector_shard *shard_of(struct vector_node *n, struct bytes pk)
{
    return &n->shards[(uint64_t)token_of_key(pk).value % n->count];
}

static inline void pass_time(struct vector_node *n, int64_t us)
{
    n->now.mono.us += us;
    n->now.wall.us += us;
    each_shard(s, n) s->node.now = n->now;
}

/* --- The schema ------------------------------------------------------------------------------- */

static inline struct schema *schema_with_table(struct vector_node *n, uint32_t dimension)
{
    struct fail f = {.arena = &n->arena};
    struct schema_env env = {.nodes_count = 1, .new_table_id = {{0xAB, 1}}};
    const struct type *blob = type_native(TYPE_BLOB);
    struct schema_column_def columns[] = {
        {bytes_str("p"), blob, false},
        {bytes_str("c"), blob, false},
        {bytes_str("v1"), type_vector(&n->arena, type_native(TYPE_FLOAT), dimension), false}};
    struct bytes pk = bytes_str("p"), ck = bytes_str("c");
    struct schema_table_def table = {.keyspace = bytes_str("ks"),
                                     .name = bytes_str("t"),
                                     .columns = columns,
                                     .columns_count = 3,
                                     .pk = &pk,
                                     .pk_count = 1,
                                     .ck = &ck,
                                     .ck_count = 1};
    struct schema_change change = {0};
    check_ok(schema_create_table(n->schema, &table, &env, &change, &f), &f, "table");
    return change.schema;
}

static inline struct schema *schema_with_index(struct vector_node *n, const char *similarity,
                                               uint8_t serial)
{
    struct fail f = {.arena = &n->arena};
    struct schema_env env = {.nodes_count = 1, .new_table_id = {{0xAC, serial}}};
    struct schema_index_target target = {bytes_str("v1"), INDEX_VALUE};
    struct option_pair pair = {bytes_str("similarity_function"), bytes_str(similarity)};
    struct schema_property options = {
        .name = bytes_str("options"), .is_map = true, .map = {&pair, 1}};
    struct schema_index_def index = {.keyspace = bytes_str("ks"),
                                     .table = bytes_str("t"),
                                     .name = bytes_str("x"),
                                     .is_custom = true,
                                     .class_name = bytes_str("sai"),
                                     .targets = &target,
                                     .targets_count = 1,
                                     .with = {&options, 1}};
    struct schema_change change = {0};
    check_ok(schema_create_index(n->schema, &index, &env, &change, &f), &f, "index");
    return change.schema;
}

/* --- The shards ------------------------------------------------------------------------------- */

static inline void step_follow(struct vector_node *n, struct vector_shard *s)
{
    if (s->node.schema != n->schema)
        node_use_schema(&s->node, schema_ref(n->schema));
    store_tell_time(s->node.store, n->now);
    (void)store_follow_vectors(s->node.store);
}

static inline void end_flush(struct vector_shard *s, err_t err)
{
    store_flush_end(s->node.store, s->flush, err);
    s->flush = NULL;
}

static inline void end_turn_of_walk(struct vector_shard *s)
{
    check_ok(store_purge_end(s->node.store, s->walk), NULL, "end of a walk's turn");
    s->walk = NULL;
}

static inline void step_flush(struct vector_node *n, struct vector_shard *s, bool is_forced)
{
    struct fail f = {.arena = &n->arena};
    bool done;
    if (s->flush == NULL) {
        if (is_forced || store_flush_wanted(s->node.store, n->now))
            s->flush = store_flush_begin(s->node.store, n->now);
        return;
    }
    if (store_synced_seq(s->node.store) < flush_job_freeze_seq(s->flush))
        node_sync(&s->node);
    check_ok(flush_job_step(s->flush, draw(n, 2) ? 0 : 100000, &done, &f), &f, "flush");
    if (done)
        end_flush(s, OK);
}

/* A flush that is under way, or has failed, has an older memtable. */
static inline void flush_all(struct vector_node *n, struct vector_shard *s)
{
    for (int flushes = 0; flushes < 2; flushes++)
        do
            step_flush(n, s, true);
        while (s->flush);
}

/* A turn ends in a later step than its work, so that the shard can change in between. */
static inline void step_walk(struct vector_node *n, struct vector_shard *s, bool is_forced)
{
    struct fail f = {.arena = &n->arena};
    bool done;
    if (s->walk) {
        end_turn_of_walk(s);
        return;
    }
    if (is_forced || store_wants_walk(s->node.store, n->now))
        s->walk = store_purge_begin(s->node.store, n->now, 0);
    while (s->walk) {
        err_t err = purge_job_step(s->walk, draw(n, 2) ? 0 : 2000, &done, &f);
        if (err != store_vectors_failure(s->node.store)) /* a walk that waits for them fails too */
            check_ok(err, &f, "walk");
        n->walk_has_failed |= err != OK;
        if (err != OK || !purge_job_keeps_turn(s->walk))
            return;
    }
}

static inline void step_runs(struct vector_shard *s)
{
    if (!store_is_busy(s->node.store))
        (void)node_run_job(&s->node);
}

/* --- The upkeep ------------------------------------------------------------------------------- */

static inline void step_look(struct vector_node *n)
{
    (void)vector_upkeep_look(n->upkeep, n->shards[0].node.schema, n->now.mono);
}

static inline err_t read_for_task(struct vector_node *n, struct vector_task *t)
{
    const struct read_command *command = vector_task_command(t, wall_s(n->now.wall));
    struct buf rows = {0};
    err_t err = OK;
    each_shard(s, n)
    {
        if (err == OK && s->node.schema == n->shards[0].node.schema)
            err = node_read(&s->node, command, UINT32_MAX, &rows);
    }
    if (err == OK)
        err = vector_task_take_rows(t, buf_bytes(&rows));
    buf_free(&rows);
    return err == ERR_CORRUPT ? ERR_UNAVAILABLE : err;
}

static inline void go_on(struct vector_lane_task *l, err_t err)
{
    if ((l->need = vector_task_next(l->task, err)) == TASK_HAS_ENDED)
        l->task = NULL;
}

static inline void step_task(struct vector_node *n, enum vector_lane lane)
{
    struct vector_lane_task *l = &n->lanes[lane];
    bool done;
    if (l->task == NULL) {
        step_look(n);
        if ((l->task = vector_task_begin(n->upkeep, lane)))
            go_on(l, OK);
    } else if (l->need == TASK_READS) {
        go_on(l, read_for_task(n, l->task));
    } else {
        err_t err = vector_task_step(l->task, draw(n, 4) ? 1000 : 1, &done);
        if (err != OK || done)
            go_on(l, err);
    }
}

/* --- Starting and stopping -------------------------------------------------------------------- */

static inline void open_stores(struct vector_node *n)
{
    each_shard(s, n)
    {
        node_use_schema(&s->node, schema_ref(n->schema));
        node_open_store(&s->node);
    }
}

/* The stores are open. */
static inline void start(struct vector_node *n)
{
    struct store *stores[SHARDS_MAX];
    struct vector_options o = {n->policy, disk_sim_disk(n->disk), DIRECTORY, NULL,
                               prng_u64(&n->random)};
    each_shard(s, n) stores[s - n->shards] = s->node.store;
    n->upkeep = vector_upkeep_open(&o, n->schema, stores, n->count);
    each_shard(s, n) node_replay(&s->node);
    vector_upkeep_replayed(n->upkeep, stores);
    each_shard(s, n)(void) store_follow_vectors(s->node.store);
}

/* Writes that were not synced are lost. */
static inline void crash(struct vector_node *n, bool loses_power)
{
    struct disk_sim *after = loses_power ? disk_sim_power_loss(n->disk, &n->random) : NULL;
    disk_sim_fail_at(n->disk, 0, ERR_IO, true); /* so that cancelled tasks leave their files */
    for (struct vector_lane_task *l = n->lanes; l < n->lanes + VECTOR_LANES; l++)
        if (l->task)
            go_on(l, ERR_CANCELLED);
    each_shard(s, n)
    {
        if (s->flush)
            end_flush(s, ERR_IO);
        if (s->walk)
            end_turn_of_walk(s);
        node_close(&s->node);
    }
    vector_upkeep_free(n->upkeep);
    disk_sim_fail_at(n->disk, UINT64_MAX, OK, false);
    if (after) {
        disk_sim_free(n->disk);
        n->disk = after;
    }
}

/* Makes a node that is down, and has a keyspace. */
static inline void vector_node_init(struct vector_node *n, uint64_t seed)
{
    struct node first;
    node_init(&first, 1 << 20);
    *n = (struct vector_node){.now = first.now,
                              .schema = schema_ref(first.schema),
                              .disk = disk_sim_new(),
                              .policy = vector_policy_default(0)};
    node_free(&first);
    prng_init(&n->random, seed);
    arena_init(&n->arena, 0);
    n->count = 1 + (uint32_t)draw(n, SHARDS_MAX);
    n->policy.pack_entries = (uint64_t)1 << draw(n, 7);
    n->policy.train_entries = 10 + draw(n, 200);
    n->policy.exact_vectors = draw(n, 3) ? 100000 : 100;
    n->policy.samples = 4;
    n->policy.refresh_pause_us = 1000000;
    bool has_runs = draw(n, 3) == 0;
    each_shard(s, n)
    {
        s->node = (struct node){.form = form_of_seed(seed),
                                .shard = (uint32_t)(s - n->shards),
                                .memtable_bytes_max = 8 << 20,
                                .map_bytes = 256 << 20,
                                .now = n->now};
        if (has_runs)
            s->node.runs = RUNS_ALWAYS;
        arena_init(&s->node.arena, 0);
        make_directory(s->node.directory, sizeof s->node.directory);
    }
}

static inline void vector_node_free(struct vector_node *n)
{
    crash(n, false);
    each_shard(s, n) node_free(&s->node);
    disk_sim_free(n->disk);
    schema_unref(n->schema);
    arena_free(&n->arena);
}

#endif
