/* A store in a temporary directory, with a schema of one keyspace and what a log would keep: for
 * the tests of storage. */
#ifndef TESTS_UNIT_STORAGE_FIXTURE_H
#define TESTS_UNIT_STORAGE_FIXTURE_H

#include "cql/base/prng.h"
#include "cql/schema/change.h"
#include "storage/level/level.h"
#include "storage/log/log_record.h"
#include "storage/repair_view.h"
#include "storage/runs/runs.h"
#include "storage/store.h"
#include "tests/unit/storage/old_formats.h"
#include "tests/unit/storage/remove_directory.h"

#include <dirent.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#define UNUSED __attribute__((unused))

struct logged {
    uint64_t seq;
    struct buf mutation;
};

/* How a node stores rows. */
struct form {
    /* The class of its tables' compression. */
    const char *compressor;
    size_t piece_bytes;
    /* Each node_close() leaves its tables in this format, as if an older release had run. */
    enum old_format leaves;
};
#define FORM_VALUES ((struct form){"LZ4Compressor", 0, OLD_VALUES})
#define FORM_PLAIN  ((struct form){"NoopCompressor", 0, OLD_NONE})
#define FORM_BLOCKS ((struct form){"LZ4Compressor", 0, OLD_NONE})

/* Each way of packing in turn, half of the time with pieces so small that every boundary is met.
 * Some nodes find an old format at each start. */
UNUSED static struct form form_of_seed(uint64_t seed)
{
    static const char *const compressors[] = {"LZ4Compressor", "ZstdCompressor", "NoopCompressor"};
    return (struct form){compressors[seed / 2 % 3], seed % 2 ? 64 : 0,
                         seed % 7 >= 5   ? OLD_VALUES
                         : seed % 5 == 3 ? OLD_WITHOUT_TIMES
                                         : OLD_NONE};
}

struct node {
    struct form form;
    uint32_t shard;
    char directory[512];
    struct arena arena;
    struct schema *schema;
    struct store *store;
    size_t memtable_bytes_max, map_bytes;
    uint32_t map_times;
    struct reserve *reserve;
    struct room *room;
    /* See node_allow_runs(). shared_runs takes the place of its own, unless it is NULL. */
    struct run_policy runs, *shared_runs;
    struct logged *log; /* what is durable in the log */
    size_t log_count;
    struct now now;
    uint8_t next_table;
};

UNUSED static const uint8_t fixture_top[1] = {0xFF};

UNUSED static void check_ok(err_t err, const struct fail *f, const char *what)
{
    if (err != OK)
        fail_msg("%s: %s: %.*s", what, err_name(err), f ? (int)f->message.n : 0,
                 f && f->message.p ? (const char *)f->message.p : "");
}

UNUSED static void make_directory(char *out, size_t n)
{
    const char *top = getenv("TMPDIR");
    if (!top || !*top)
        top = access("/dev/shm", W_OK) == 0 ? "/dev/shm" : "/tmp";
    snprintf(out, n, "%s/helenus-test-XXXXXX", top);
    assert_non_null(mkdtemp(out));
}

UNUSED static void node_use_schema(struct node *n, struct schema *s)
{
    if (n->schema)
        schema_unref(n->schema);
    n->schema = s;
    if (n->store)
        store_set_schema(n->store, s);
}

UNUSED static void node_open_store(struct node *n)
{
    struct fail f = {.arena = &n->arena};
    struct store_options o = {.shard = n->shard,
                              .directory = n->directory,
                              .map_bytes = n->map_bytes ? n->map_bytes : (size_t)1 << 30,
                              .map_times = n->map_times,
                              .memtable_bytes_max = n->memtable_bytes_max,
                              .copied_bytes = 1000,
                              .reserve = n->reserve,
                              .room = n->room,
                              .runs = n->shared_runs   ? n->shared_runs
                                      : n->runs.fan_in ? &n->runs
                                                       : NULL,
                              .piece_bytes = n->form.piece_bytes,
                              .hash_seed = 42};
    check_ok(store_open(&o, &n->store, &f), &f, "open");
    store_set_schema(n->store, n->schema);
}

UNUSED static void node_replay(struct node *n)
{
    for (size_t i = 0; i < n->log_count; i++)
        check_ok(store_replay(n->store, n->log[i].seq, buf_bytes(&n->log[i].mutation)), NULL,
                 "replay");
}

UNUSED static void node_open(struct node *n)
{
    node_open_store(n);
    node_replay(n);
}

UNUSED static void node_init_as(struct node *n, size_t memtable_bytes_max, struct form form)
{
    *n = (struct node){.form = form, .memtable_bytes_max = memtable_bytes_max};
    arena_init(&n->arena, 0);
    make_directory(n->directory, sizeof n->directory);
    n->now = (struct now){{1000000}, {1700000000ll * 1000000}};

    struct fail f = {.arena = &n->arena};
    struct bytes dc = bytes_str("dc1");
    struct schema_env env = {.datacenters = &dc, .datacenters_count = 1, .nodes_count = 1};
    struct option_map replication = {0};
    struct option_pair pairs[] = {{bytes_str("class"), bytes_str("SimpleStrategy")},
                                  {bytes_str("replication_factor"), bytes_str("1")}};
    replication.items = pairs;
    replication.count = 2;
    struct schema_property property = {
        .name = bytes_str("replication"), .is_map = true, .map = replication};
    struct schema_properties with = {&property, 1};
    struct schema_change change = {0};
    struct schema *s = schema_initial();
    check_ok(schema_create_keyspace(s, bytes_str("ks"), false, &with, &env, &change, &f), &f,
             "keyspace");
    schema_unref(s);
    node_use_schema(n, change.schema);
    node_open(n);
}

UNUSED static void node_init(struct node *n, size_t memtable_bytes_max)
{
    node_init_as(n, memtable_bytes_max, FORM_BLOCKS);
}

UNUSED static void node_close(struct node *n)
{
    if (n->store)
        store_make_old(n->store, n->form.leaves);
    store_close(n->store);
    n->store = NULL;
}

UNUSED static void node_restart(struct node *n)
{
    node_close(n);
    node_open(n);
}

/* Thresholds at which every flush of a table that has a level writes a run, and no job is due for
 * so few runs as a test makes. */
#define RUNS_ALWAYS                                       \
    ((struct run_policy){.dense_permille = 1u << 30,      \
                         .dense_block_bytes = UINT32_MAX, \
                         .fan_in = 100,                   \
                         .slice_rows = 16,                \
                         .age_max_s = INT32_MAX,          \
                         .sweeps_max = 1})

/* Opens the store anew, with this policy. */
UNUSED static void node_allow_runs(struct node *n, struct run_policy policy)
{
    node_close(n);
    n->runs = policy;
    node_open(n);
}

UNUSED static void node_free(struct node *n)
{
    n->form.leaves = OLD_NONE;
    node_close(n);
    schema_unref(n->schema);
    for (size_t i = 0; i < n->log_count; i++)
        buf_free(&n->log[i].mutation);
    free(n->log);
    arena_free(&n->arena);
    remove_directory(n->directory);
}

/* (p blob, c blob, s blob static, v1 blob, v2 blob, m map<blob, blob>, PRIMARY KEY (p, c)) */
UNUSED static const struct table *node_table_in(struct node *n, const char *keyspace,
                                                const char *name, const char *option,
                                                const char *value)
{
    struct fail f = {.arena = &n->arena};
    struct schema_env env = {.nodes_count = 1};
    const struct type *blob = type_native(TYPE_BLOB);
    struct schema_column_def columns[] = {
        {bytes_str("p"), blob, false},
        {bytes_str("c"), blob, false},
        {bytes_str("s"), blob, true},
        {bytes_str("v1"), blob, false},
        {bytes_str("v2"), blob, false},
        {bytes_str("m"), type_map(&n->arena, blob, blob, false), false},
    };
    struct bytes pk = bytes_str("p"), ck = bytes_str("c");
    struct option_pair class = {bytes_str("class"), bytes_str(n->form.compressor)};
    struct schema_property properties[2] = {
        {.name = bytes_str("compression"), .is_map = true, .map = {.items = &class, .count = 1}}};
    if (option)
        properties[1] =
            (struct schema_property){.name = bytes_str(option), .text = bytes_str(value)};
    struct schema_table_def def = {.keyspace = bytes_str(keyspace),
                                   .name = bytes_str(name),
                                   .columns = columns,
                                   .columns_count = 6,
                                   .pk = &pk,
                                   .pk_count = 1,
                                   .ck = &ck,
                                   .ck_count = 1,
                                   .with = {properties, option ? 2 : 1}};
    struct schema_change change = {0};
    env.new_table_id = (struct uuid){{0xAB, ++n->next_table}};
    check_ok(schema_create_table(n->schema, &def, &env, &change, &f), &f, "table");
    node_use_schema(n, change.schema);
    return schema_table(n->schema, def.keyspace, def.name);
}

UNUSED static const struct table *node_table(struct node *n, const char *name, const char *option,
                                             const char *value)
{
    return node_table_in(n, "ks", name, option, value);
}

/* (p blob PRIMARY KEY, v1 blob) */
UNUSED static const struct table *node_plain_table(struct node *n, const char *name)
{
    struct fail f = {.arena = &n->arena};
    struct schema_env env = {.nodes_count = 1};
    const struct type *blob = type_native(TYPE_BLOB);
    struct schema_column_def columns[] = {{bytes_str("p"), blob, false},
                                          {bytes_str("v1"), blob, false}};
    struct bytes pk = bytes_str("p");
    struct option_pair class = {bytes_str("class"), bytes_str(n->form.compressor)};
    struct schema_property compression = {
        .name = bytes_str("compression"), .is_map = true, .map = {.items = &class, .count = 1}};
    struct schema_table_def def = {.keyspace = bytes_str("ks"),
                                   .name = bytes_str(name),
                                   .columns = columns,
                                   .columns_count = 2,
                                   .pk = &pk,
                                   .pk_count = 1,
                                   .with = {&compression, 1}};
    struct schema_change change = {0};
    env.new_table_id = (struct uuid){{0xAB, ++n->next_table}};
    check_ok(schema_create_table(n->schema, &def, &env, &change, &f), &f, "table");
    node_use_schema(n, change.schema);
    return schema_table(n->schema, bytes_str("ks"), bytes_str(name));
}

UNUSED static const struct table *node_find(const struct node *n, const char *name)
{
    return schema_table(n->schema, bytes_str("ks"), bytes_str(name));
}

UNUSED static uint32_t column_id(const struct table *t, const char *name)
{
    const struct column *c = table_column(t, bytes_str(name));
    assert_non_null(c);
    return c->id;
}

/* Everything written so far is durable. */
UNUSED static void node_sync(struct node *n)
{
    uint64_t last;
    struct buf batch = store_log_take(n->store, &last);
    struct cur c = cur_of(buf_bytes(&batch));
    while (!cur_at_end(&c)) {
        const uint8_t *start = c.p;
        (void)cur_be32(&c);
        uint32_t length = cur_be32(&c);
        (void)cur_be32(&c);
        uint64_t seq = cur_be64(&c);
        struct bytes mutation = cur_take(&c, length);
        (void)cur_take(&c, (8 - (size_t)(c.p - start) % 8) % 8);
        assert_true(cur_ok(&c));
        if ((n->log_count & (n->log_count - 1)) == 0) /* doubles: each realloc copies under ASan */
            n->log = realloc(n->log, (2 * n->log_count + 1) * sizeof *n->log);
        n->log[n->log_count] = (struct logged){.seq = seq};
        buf_put_bytes(&n->log[n->log_count++].mutation, mutation);
    }
    buf_free(&batch);
    store_log_synced(n->store, last);
}

UNUSED static void node_flush(struct node *n)
{
    struct fail f = {.arena = &n->arena};
    node_sync(n);
    struct flush_job *j = store_flush_begin(n->store, n->now);
    bool done = j == NULL;
    while (!done)
        check_ok(flush_job_step(j, 100000, &done, &f), &f, "flush");
    if (j)
        store_flush_end(n->store, j, OK);
}

/* Runs the next job of a compaction or a sweep, in the smallest steps. False if there is none. */
UNUSED static bool node_run_job(struct node *n)
{
    struct fail f = {.arena = &n->arena};
    bool waits, done = false;
    struct run_job *j = store_run_job_begin(n->store, n->now, true, &waits);
    while (j && !done)
        check_ok(run_job_step(j, 0, &done, &f), &f, "run job");
    if (j)
        store_run_job_end(n->store, j, OK, n->now);
    return j != NULL;
}

/* Merges all runs into the level. */
UNUSED static void node_sweep(struct node *n)
{
    uint64_t ticket = store_sweep_ask(n->store, NULL, NULL);
    while (node_run_job(n))
        ;
    assert_false(ticket && store_sweep_is_pending(n->store, ticket));
}

/* One whole walk, in turns as a shard gives them. Returns the number of its steps. */
UNUSED static size_t node_purge(struct node *n)
{
    struct fail f = {.arena = &n->arena};
    size_t steps = 0;
    for (bool done = false; !done;) {
        struct purge_job *j = store_purge_begin(n->store, n->now, 0);
        assert_non_null(j);
        do {
            check_ok(purge_job_step(j, 300, &done, &f), &f, "purge");
            steps++;
        } while (purge_job_keeps_turn(j));
        bool is_waiting = purge_job_is_waiting(j);
        check_ok(store_purge_end(n->store, j), NULL, "purge end");
        if (!is_waiting)
            continue;
        n->now.mono.us += 100 * 1000; /* for the throttle */
        store_tell_time(n->store, n->now);
        if (!node_run_job(n) && store_flush_wanted(n->store, n->now))
            node_flush(n);
    }
    return steps;
}

/* Restarts the node with a room on that disk. The level's files do not count against it. The caller
 * closes the room after the node. */
UNUSED static struct room *node_add_room(struct node *n, struct disk_sim *disk, uint64_t step_bytes,
                                         uint64_t reserve_bytes)
{
    node_close(n);
    n->room = room_open(&(struct room_options){.disk = disk_sim_disk(disk),
                                               .directory = "data",
                                               .shards = 1,
                                               .step_bytes = step_bytes,
                                               .segment_bytes = step_bytes,
                                               .reserve_bytes = reserve_bytes});
    n->reserve = room_share(n->room, SHARE_LEVELS);
    node_open(n);
    return n->room;
}

static err_t node_put(struct node *n, const struct table *t, struct bytes pk, const struct buf *ops,
                      bool is_copied)
{
    struct buf b = {0};
    uint64_t seq;
    mutation_begin(&b, t, n->now.wall, pk);
    buf_put_bytes(&b, buf_bytes(ops));
    assert_int_equal(mutation_validate(buf_bytes(&b)), OK);
    err_t err = is_copied ? store_write_copied(n->store, buf_bytes(&b))
                          : store_write(n->store, buf_bytes(&b), true, &seq);
    buf_free(&b);
    return err;
}

UNUSED static err_t node_write(struct node *n, const struct table *t, struct bytes pk,
                               const struct buf *ops)
{
    return node_put(n, t, pk, ops, false);
}

/* As another replica has it: nothing is read of it, or outlives a crash, before the next flush. */
UNUSED static err_t node_copy(struct node *n, const struct table *t, struct bytes pk,
                              const struct buf *ops)
{
    return node_put(n, t, pk, ops, true);
}

UNUSED static struct check_result node_check(struct node *n, const struct table *t)
{
    struct fail f = {.arena = &n->arena};
    struct check_result result;
    struct check_job *j = store_check_begin(n->store, t, TOKEN_MIN, TOKEN_MAX, n->now);
    assert_non_null(j);
    for (bool done = false; !done;)
        check_ok(check_job_step(j, 100, &done, &f), &f, "check");
    check_ok(store_check_end(n->store, j, &result), NULL, "check end");
    return result;
}

/* One row with v1 = value. */
UNUSED static void op_simple_row(struct buf *ops, const struct table *t, struct bytes ck,
                                 int64_t ts, struct bytes value)
{
    struct buf body = {0};
    struct row_builder b;
    struct cell c = {.column_id = column_id(t, "v1"),
                     .timestamp = ts,
                     .local_deletion_s = LOCAL_DELETION_NEVER,
                     .value = value};
    row_begin(&b, &body, ts, (struct liveness){ts, 0, LOCAL_DELETION_NEVER, NULL}, DELETION_NONE);
    row_put_cell(&b, &c);
    op_put_row(ops, ck, buf_bytes(&body));
    buf_free(&body);
}

UNUSED static void put_simple(struct node *n, const struct table *t, struct bytes pk,
                              struct bytes ck, int64_t ts, struct bytes value)
{
    struct buf ops = {0};
    op_simple_row(&ops, t, ck, ts, value);
    check_ok(node_write(n, t, pk, &ops), NULL, "write");
    buf_free(&ops);
}

/* Reads all of cmd in one go or in chunks of rows_max. */
UNUSED static err_t node_read(struct node *n, const struct read_command *cmd, uint32_t rows_max,
                              struct buf *out)
{
    struct arena a;
    arena_init(&a, 0);
    struct read_position pos = {0};
    struct read_budget budget = {
        .rows_max = rows_max, .bytes_max = SIZE_MAX, .scanned_max = UINT32_MAX};
    bool more = true;
    uint64_t seq;
    err_t err = OK;
    while (more && err == OK)
        err = store_read(n->store, cmd, &pos, &budget, &a, out, &more, &seq);
    arena_free(&a);
    return err;
}

UNUSED static size_t count_rows(struct bytes result)
{
    struct result_iter it = result_iter(result);
    struct bytes pk;
    struct cur ops;
    size_t n = 0;
    while (result_next(&it, &pk, &ops)) {
        struct op op;
        do {
            assert_int_equal(op_next(&ops, &op), OK);
            n += op.kind == OP_ROW;
        } while (op.kind != OP_END);
        result_leave(&it, &ops);
    }
    assert_true(cur_at_end(&it.cur) && cur_ok(&it.cur));
    return n;
}

enum spoiling { FLIP_VALUE, FLIP_BYTE, TAKE_AWAY, MARK_VALUE };

/* Behind the store's back: takes the value at that place of a slot of LMDB's away, or changes a bit
 * of it, or of that byte of all its values. MARK_VALUE leaves what a release without blocks made of
 * a damaged value. False: there are not so many. */
UNUSED static bool node_spoil(struct node *n, uint32_t slot, size_t at, enum spoiling how)
{
    struct fail f = {.arena = &n->arena};
    struct kv_options o = {
        .directory = n->directory, .map_bytes = 1 << 30, .slots_max = LEVEL_SLOTS_MAX};
    struct kv_env *env;
    struct kv_txn *txn;
    struct kv_cursor *c;
    struct bytes key, value;
    struct buf good_key = {0}, bad = {0};
    node_close(n);
    check_ok(kv_open(&o, &env, &f), &f, "open");
    check_ok(kv_write_begin(env, &txn), NULL, "begin");
    check_ok(kv_cursor_new(txn, slot, &c), NULL, "cursor");
    err_t err = kv_seek(c, bytes_of("", 1), &key, &value);
    size_t left = at;
    for (; err == OK && left >= (how == FLIP_BYTE ? value.n : 1); err = kv_next(c, &key, &value))
        left -= how == FLIP_BYTE ? value.n : 1;
    kv_cursor_free(c);
    if (err == OK) {
        buf_put_bytes(&good_key, key);
        buf_put_bytes(&bad, value);
        bad.p[how == FLIP_BYTE ? left : at * 7 % bad.n] ^= (uint8_t)(1u << at % 8);
        if (how == MARK_VALUE) {
            bad.n = 0;
            value_encode(&bad, key, bytes_str(""), true);
        }
        if (how == TAKE_AWAY)
            check_ok(kv_del(txn, slot, buf_bytes(&good_key)), NULL, "del");
        else
            check_ok(kv_put(txn, slot, buf_bytes(&good_key), buf_bytes(&bad)), NULL, "put");
    }
    check_ok(kv_write_commit(txn), NULL, "commit");
    kv_close(env);
    node_open(n);
    buf_free(&good_key);
    buf_free(&bad);
    return err == OK;
}

UNUSED static bool node_flip(struct node *n, uint32_t slot, size_t at)
{
    return node_spoil(n, slot, at, FLIP_VALUE);
}

UNUSED static bool node_flip_byte(struct node *n, uint32_t slot, size_t at)
{
    return node_spoil(n, slot, at, FLIP_BYTE);
}

#endif
