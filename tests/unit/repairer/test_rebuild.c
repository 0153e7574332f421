/* A shard whose damaged file was set aside gets back what it held from the other replicas; and does
 * not say that there is nothing before. */
#include "server/repairer/rebuild.h"

#include "server/repairer/parts.h"
#include "server/shard/admin_metrics.h"
#include "server/shard/shard.h"
#include "storage/kv/kv.h"
#include "tests/unit/repairer/repair_world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

enum { NODE = 1, SHARD = 2, ROWS = 300 };
static const int64_t second_us = 1000000;

static struct shard *shard_of(struct repair_world *r, uint16_t shard)
{
    return &r->nodes[NODE].shards[shard];
}

/* Shard 0's last part. */
static struct part **rebuilder(struct repair_world *r)
{
    struct part **at = shard_of(r, 0)->parts;
    while (at[1])
        at++;
    return at;
}

static void remove_rebuilder(struct repair_world *r)
{
    struct part **at = rebuilder(r);
    for (struct part **timed = shard_of(r, 0)->timed_parts; *timed; timed++)
        if (*timed == *at)
            *timed = NULL;
    (*at)->calls->free(*at);
    *at = NULL;
}

static void add_rebuilder(struct repair_world *r)
{
    rebuilder_new(shard_of(r, 0), repairer_of(shard_of(r, 0)));
}

static struct rebuild_stats stats_of(struct repair_world *r)
{
    struct shard_metrics x = {0};
    struct part *p = *rebuilder(r);
    p->calls->metrics(p, &x);
    return x.rebuild;
}

/* What a start does with a shard: opens its store, with what is on the disk. */
static void restart_shard(struct repair_world *r, bool damaged)
{
    struct world *w = &r->nodes[NODE];
    struct shard *s = shard_of(r, SHARD);
    struct view *v = view_ref(s->host.coord.view);
    struct fail fail = {.arena = &w->arena};
    struct store *store;
    struct store_options o = {
        .shard = SHARD,
        .directory = arena_cstr(&w->arena, arena_printf(&w->arena, "%s/%u", w->directory, SHARD)),
        .map_bytes = 64 << 20,
        .memtable_bytes_max = 1 << 20,
        .hash_seed = 7,
    };
    shard_free(s);
    memset(s, 0, sizeof *s);
    if (damaged)
        assert_int_equal(kv_set_aside(o.directory, wall_s(w->now.wall), &fail), OK);
    assert_int_equal(store_open(&o, &store, &fail), OK);
    shard_init(s, &w->node, SHARD, store, v, 4711);
    boot_add_parts(s);
    repairer_add_parts(s);
    view_unref(v);
    remove_rebuilder(r); /* shard 0 asks anew, as after a start */
    add_rebuilder(r);
}

static void flush_all(struct repair_world *r)
{
    for (int n = 0; n < REPAIR_NODES; n++)
        for (uint16_t i = 0; i < WORLD_SHARDS; i++)
            r->nodes[n].shards[i].flush_now = true;
    repair_world_advance(r, second_us);
}

static err_t read_key(struct repair_world *r, int32_t a, bool *found)
{
    static const struct slice whole = {{(const uint8_t *)"", 0}, {(const uint8_t *)"\xff", 1}};
    struct shard *s = shard_of(r, SHARD);
    const struct table *t = schema_table(s->host.schema, bytes_str("k"), bytes_str("t"));
    uint8_t key[4];
    store_be32(key, (uint32_t)a);
    struct bytes pk = bytes_of(key, sizeof key);
    struct read_command c = {.table = t,
                             .now_s = wall_s(s->host.now.wall),
                             .keys = &pk,
                             .keys_count = 1,
                             .slices = &whole,
                             .slices_count = 1};
    struct read_position at = {0};
    struct read_budget budget = {.rows_max = 1000, .bytes_max = 1 << 20, .scanned_max = 100000};
    struct arena arena;
    struct buf out = {0};
    bool more;
    uint64_t seq;
    arena_init(&arena, 0);
    err_t err = store_read(s->store, &c, &at, &budget, &arena, &out, &more, &seq);
    *found = err == OK && out.n > 0;
    buf_free(&out);
    arena_free(&arena);
    return err;
}

static int32_t key_of_shard(const struct repair_world *r)
{
    for (int32_t a = 0; a < ROWS; a++) {
        uint8_t key[4];
        store_be32(key, (uint32_t)a);
        if (topology_shard(&r->nodes[NODE].node.topology, token_of_key(bytes_of(key, 4))) == SHARD)
            return a;
    }
    fail_msg("no key of the shard");
    return 0;
}

static void fill(struct repair_world *r)
{
    repair_world_start(r, 3);
    repair_world_scatter(r, 4);
    for (int i = 0; i < ROWS; i++)
        repair_world_query(r, 0, "INSERT INTO k.t (a, b, v) VALUES (%d, 1, 'value%d')", i, i);
    flush_all(r);
    repair_world_advance(r, 5 * second_us);
}

static void test_rebuilt(void **state)
{
    (void)state;
    struct repair_world r;
    bool found;
    fill(&r);
    int32_t a = key_of_shard(&r);
    assert_int_equal(read_key(&r, a, &found), OK);
    assert_true(found);
    /* An older repair says nothing of what the new file holds. */
    struct repair_end e = repair_world_repair(&r, 0, "incremental=true");
    assert_int_equal(e.info.state, REPAIR_COMMAND_COMPLETED);
    repair_world_advance(&r, 2 * second_us);
    r.down[2] = r.cut[2] = true;
    repair_world_views(&r, false);
    restart_shard(&r, true);
    /* Without all replicas it waits: two of them may both have missed a deletion. */
    repair_world_advance(&r, 30 * second_us);
    struct rebuild_stats stats = stats_of(&r);
    assert_int_equal(stats.shards, 1);
    assert_true(stats.missing > 0 && stats.missing <= stats.units);
    assert_non_null(strstr(stats.waits_for, "is down"));
    assert_int_equal(read_key(&r, a, &found), ERR_CORRUPT);
    e = repair_world_repair(&r, 0, "incremental=false forceRepair=true");
    assert_int_equal(e.info.state, REPAIR_COMMAND_COMPLETED);
    assert_int_equal(read_key(&r, a, &found), ERR_CORRUPT);
    r.down[2] = r.cut[2] = false;
    repair_world_views(&r, false);
    repair_world_advance(&r, 30 * second_us);
    assert_int_equal(read_key(&r, a, &found), OK);
    assert_true(found);
    stats = stats_of(&r);
    assert_int_equal(stats.shards, 0);
    assert_non_null(memmem(shard_of(&r, SHARD)->said.p, shard_of(&r, SHARD)->said.n, "answers", 7));
    assert_true(repair_world_is_level(&r, "t"));
    repair_world_stop(&r);
}

/* What was repaired before a restart is not repaired again after it. */
static void test_restart_in_the_middle(void **state)
{
    (void)state;
    struct repair_world r;
    bool found;
    fill(&r);
    int32_t a = key_of_shard(&r);
    restart_shard(&r, true);
    remove_rebuilder(&r);
    repair_world_advance(&r, 2 * second_us);
    struct repair_end e = repair_world_repair(&r, 2, "incremental=false columnFamilies=t");
    assert_int_equal(e.info.state, REPAIR_COMMAND_COMPLETED);
    assert_int_equal(read_key(&r, a, &found), ERR_CORRUPT);
    flush_all(&r);
    add_rebuilder(&r);
    restart_shard(&r, false);
    uint64_t number = 0;
    struct repair_command_info info;
    uint32_t at = UINT32_MAX;
    assert_int_equal(read_key(&r, a, &found), ERR_CORRUPT);
    repair_world_advance(&r, 30 * second_us);
    assert_int_equal(read_key(&r, a, &found), OK);
    assert_true(found);
    while (repairer_list(repair_world_repairer(&r, NODE), &at, &info)) {
        number++;
        assert_true(info.automatic);
        assert_false(bytes_equal_str(info.keyspace, "k") && info.options->tables.count == 1 &&
                     bytes_equal_str(info.options->tables.items[0], "t"));
    }
    assert_true(number > 0);
    repair_world_stop(&r);
}

/* A write that is older than tombstones which others may have purged does not come back from the
 * log. */
static void test_log_of_long_ago(void **state)
{
    (void)state;
    struct repair_world r;
    repair_world_start(&r, 3);
    struct world *w = &r.nodes[NODE];
    struct schema *schema = r.views[NODE]->schema;
    const struct table *t = schema_table(schema, bytes_str("k"), bytes_str("t"));
    struct fail fail = {.arena = &w->arena};
    struct store_options o = {
        .directory = arena_cstr(&w->arena, arena_printf(&w->arena, "%s/other", w->directory)),
        .map_bytes = 64 << 20,
        .memtable_bytes_max = 1 << 20,
    };
    struct store *store;
    struct store_stats stats;
    assert_int_equal(store_open(&o, &store, &fail), OK);
    store_close(store);
    assert_int_equal(kv_set_aside(o.directory, wall_s(w->now.wall), &fail), OK);
    assert_int_equal(store_open(&o, &store, &fail), OK);
    store_set_schema(store, schema);
    int64_t grace_us = t->options.gc_grace_seconds * second_us;
    int64_t ages_us[] = {grace_us + 60 * second_us, grace_us - 60 * second_us};
    for (uint64_t i = 0; i < 2; i++) {
        struct buf m = {0};
        mutation_begin(&m, t, (struct wall_us){w->now.wall.us - ages_us[i]}, bytes_str("abcd"));
        op_put_partition_deletion(&m, (struct deletion){5, 5});
        assert_int_equal(store_replay(store, 7 + i, buf_bytes(&m)), OK);
        buf_free(&m);
        struct store_table_stats x;
        store_table_stats(store, t, &x);
        assert_int_equal(x.writes, i);
    }
    store_stats(store, &stats);
    assert_true(stats.memtable_bytes > 0);
    store_close(store);
    repair_world_stop(&r);
}

static void ignore_reply(struct sender *sender, struct message *m)
{
    (void)sender;
    (void)m;
}

static void test_the_end_waits_for_the_data_file(void **state)
{
    (void)state;
    struct repair_world r;
    struct sender asker = {.reply = ignore_reply};
    struct file_job other = {0};
    fill(&r);
    restart_shard(&r, true);
    remove_rebuilder(&r);
    struct shard *s = shard_of(&r, SHARD);
    struct message_rebuild m = {
        .head = {.sender = &asker, .to = SHARD, .verb = VERB_REBUILD, .needs_reply = true},
        .schema = s->host.schema};
    s->file.writer = &other;
    rebuild_answer(s, &m);
    repair_world_advance(&r, second_us);
    assert_true(!m.head.is_reply && store_is_rebuilding(s->store));
    s->file.writer = NULL;
    repair_world_advance(&r, second_us);
    assert_true(m.head.is_reply && !m.rebuilding && !store_is_rebuilding(s->store));
    repair_world_stop(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_rebuilt),
                                       cmocka_unit_test(test_restart_in_the_middle),
                                       cmocka_unit_test(test_log_of_long_ago),
                                       cmocka_unit_test(test_the_end_waits_for_the_data_file)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
