/* Deletions that some replica has missed: with tombstone_gc repair they are kept until a repair
 * with all replicas, so nothing comes back; what that repair recorded outlives the process. Three
 * whole nodes, see repair_world.h. */
/* Tiers: rest, and long with sanitizers. */
#include "repair/record.h"
#include "storage/horizon.h"
#include "tests/unit/repairer/repair_world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define SECOND INT64_C(1000000)
enum { ROWS = 20, DELETED = 5 };

static const struct table *table_of(struct repair_world *r, int node)
{
    return schema_table(r->views[node]->schema, bytes_str("k"), bytes_str("t"));
}

static void walk(struct repair_world *r)
{
    for (int i = 0; i < REPAIR_NODES; i++)
        for (int k = 0; k < WORLD_SHARDS; k++)
            r->nodes[i].shards[k].purge_due.us = 1;
    repair_world_advance(r, 10 * SECOND);
}

/* Every node flushes, then walks its level. */
static void purge(struct repair_world *r)
{
    for (int i = 0; i < REPAIR_NODES; i++)
        for (int k = 0; k < WORLD_SHARDS; k++)
            r->nodes[i].shards[k].flush_now = true;
    repair_world_advance(r, 2 * SECOND);
    walk(r);
}

static uint64_t purged(struct repair_world *r, int node)
{
    uint64_t n = 0;
    for (int k = 0; k < WORLD_SHARDS; k++) {
        struct store_table_stats s;
        store_table_stats(r->nodes[node].shards[k].store, table_of(r, node), &s);
        n += s.atoms_purged;
    }
    return n;
}

static size_t live(struct repair_world *r, int node, const char *where)
{
    char text[256];
    snprintf(text, sizeof text, "SELECT * FROM k.t %s USING CONSISTENCY ALL", where);
    client_query_send(&r->clients[node], text);
    repair_world_advance(r, SECOND / 10);
    struct answer a = client_receive(&r->clients[node]);
    assert_true(a.arrived && a.e.opcode == OPCODE_RESULT);
    return answer_rows(&a);
}

/* Rows on all nodes, of which the first ones are deleted on two of them, in every way. */
static void miss_deletions(struct repair_world *r, const char *mode)
{
    repair_world_start(r, 3);
    repair_world_query(r, 0,
                       "ALTER TABLE k.t WITH gc_grace_seconds = 60 AND tombstone_gc = {'mode': "
                       "'%s', 'propagation_delay_in_seconds': '5'}",
                       mode);
    repair_world_views(r, false);
    for (int i = 0; i < ROWS; i++)
        repair_world_query(r, 0, "INSERT INTO k.t (a, b, v) VALUES (%d, 1, 'x')", i);
    purge(r);
    repair_world_only(r, 3);
    for (int i = 0; i < DELETED; i++)
        repair_world_query(r, 0,
                           i % 3 == 0   ? "DELETE FROM k.t WHERE a = %d"
                           : i % 3 == 1 ? "DELETE FROM k.t WHERE a = %d AND b = 1"
                                        : "DELETE FROM k.t WHERE a = %d AND b >= 0 AND b < 9",
                           i);
    repair_world_advance(r, 3600 * SECOND);
    purge(r);
    repair_world_heal(r);
}

static void test_repair_mode(void **state)
{
    (void)state;
    struct repair_world r;
    miss_deletions(&r, "repair");
    /* An hour later, with a grace of a minute, nothing of it is forgotten. */
    assert_int_equal(purged(&r, 0) + purged(&r, 1), 0);
    assert_int_equal(live(&r, 2, ""), ROWS - DELETED);
    assert_int_equal(live(&r, 0, ""), ROWS - DELETED);

    /* The repair makes all level; what it froze is young, so nothing goes yet. */
    struct repair_end e = repair_world_repair(&r, 1, "");
    assert_int_equal(e.info.state, REPAIR_COMMAND_COMPLETED);
    assert_true(e.info.all_replicas);
    assert_true(repair_world_is_level(&r, "t"));
    const struct table *t = table_of(&r, 0);
    int64_t now_s = wall_s(r.nodes[0].now.wall), frozen_s;
    for (int i = 0; i < REPAIR_NODES; i++)
        for (int k = 0; k < WORLD_SHARDS; k++) {
            int64_t horizon_s = horizon_of_range(r.nodes[i].shards[k].horizons, t, TOKEN_MIN,
                                                 TOKEN_MAX, now_s, &frozen_s);
            assert_true(frozen_s > now_s - 60 && frozen_s <= now_s);
            assert_true(horizon_s == frozen_s - 65);
        }
    purge(&r);
    for (int i = 0; i < REPAIR_NODES; i++)
        assert_true(purged(&r, i) >= DELETED);
    for (int i = 0; i < REPAIR_NODES; i++)
        assert_int_equal(live(&r, i, ""), ROWS - DELETED);
    assert_true(repair_world_is_level(&r, "t"));
    repair_world_stop(&r);
}

/* What a repair of some of the replicas found says nothing of the others. */
static void test_partial_repair(void **state)
{
    (void)state;
    struct repair_world r;
    miss_deletions(&r, "repair");
    r.down[2] = true;
    r.cut[2] = true;
    repair_world_views(&r, false);
    repair_world_repair(&r, 0, "");
    purge(&r);
    assert_int_equal(purged(&r, 0) + purged(&r, 1), 0);
    repair_world_stop(&r);
}

/* The mode that Cassandra has: the deletion is forgotten, the row comes back. Here to show that the
 * test above can fail. */
static void test_timeout_mode(void **state)
{
    (void)state;
    struct repair_world r;
    miss_deletions(&r, "timeout");
    assert_true(purged(&r, 0) >= DELETED);
    assert_int_equal(live(&r, 0, ""), ROWS);
    repair_world_stop(&r);
}

/* The late write stands for a hint, which the longer grace period has let in. */
static void test_shorter_grace_waits_for_a_flush(void **state)
{
    (void)state;
    struct repair_world r;
    repair_world_start(&r, 3);
    for (int i = 0; i < REPAIR_NODES; i++)
        r.nodes[i].node.purge_lag_s = 86400;
    repair_world_query(&r, 0,
                       "ALTER TABLE k.t WITH tombstone_gc = {'propagation_delay_in_seconds': 0}");
    repair_world_views(&r, false);
    repair_world_query(&r, 0, "DELETE FROM k.t WHERE a = 1 AND b = 1");
    repair_world_advance(&r, 5 * SECOND);
    repair_world_repair(&r, 0, "");
    repair_world_query(&r, 0, "INSERT INTO k.t (a, b) VALUES (1, 1) USING TIMESTAMP 1");
    repair_world_advance(&r, 2 * SECOND);
    repair_world_query(&r, 0, "ALTER TABLE k.t WITH gc_grace_seconds = 1");
    repair_world_views(&r, false);
    for (int i = 0; i < 5; i++)
        walk(&r);
    assert_int_equal(live(&r, 0, ""), 0);
    purge(&r);
    assert_int_equal(purged(&r, 0), 1);
    assert_int_equal(live(&r, 0, ""), 0);
    repair_world_stop(&r);
}

static size_t facts_of(const struct shard *s)
{
    size_t n = 0;
    for (size_t i = 0; repair_records_next(s->records, NULL, &i);)
        n++;
    return n;
}

/* What was recorded, and synced, is there when the power comes back; of a table that is truncated,
 * or dropped, nothing. */
static void test_records_last(void **state)
{
    (void)state;
    struct world w;
    struct client c;
    world_start(&w);
    client_open(&c, &w, 1, 4);
    client_query(&c, "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', "
                     "'replication_factor': 2}");
    client_query(&c, "CREATE TABLE k.t (a int PRIMARY KEY)");
    client_query(&c, "CREATE TABLE k.u (a int PRIMARY KEY)");
    const char *names[] = {"t", "u"};
    struct uuid ids[2];
    for (int i = 0; i < 2; i++) {
        const struct table *t = schema_table(control_view(w.machines.control)->schema,
                                             bytes_str("k"), bytes_str(names[i]));
        ids[i] = t->id;
        struct repair_fact f = {.table_id = t->id,
                                .incarnation = t->incarnation,
                                .after = TOKEN_MIN,
                                .to = TOKEN_MAX,
                                .frozen_s = 5000000};
        for (int k = 0; k < WORLD_SHARDS; k++) {
            uint64_t seq;
            shard_begin_turn(&w.shards[k], w.now);
            assert_int_equal(shard_record_repaired(&w.shards[k], &f, 1, &seq), OK);
            assert_true(seq > 0);
            assert_int_equal(shard_record_repaired(&w.shards[k], &f, 1, &seq), OK);
        }
    }
    world_advance(&w, SECOND);
    client_close(&c);
    world_power_loss(&w, 7);
    client_open(&c, &w, 1, 4);
    for (int k = 0; k < WORLD_SHARDS; k++) {
        assert_int_equal(facts_of(&w.shards[k]), 2);
        const struct table *t =
            schema_table_by_id(control_view(w.machines.control)->schema, &ids[0]);
        assert_true(horizon_at(w.shards[k].horizons, t, (struct token){3}, 0) ==
                    5000000 - 864000 - 3600);
    }
    client_query(&c, "TRUNCATE k.t");
    client_query(&c, "DROP TABLE k.u");
    world_advance(&w, SECOND);
    for (int again = 0; again < 2; again++) {
        for (int k = 0; k < WORLD_SHARDS; k++)
            assert_int_equal(facts_of(&w.shards[k]), 0);
        client_close(&c);
        world_power_loss(&w, 8);
        client_open(&c, &w, 1, 4);
    }
    client_close(&c);
    world_stop(&w);
}

/* Otherwise a busy node repeats repairs that succeeded, and its rebuild may never end. */
static void test_full_memtables_take_a_record(void **state)
{
    (void)state;
    struct world w;
    world_start(&w);
    struct shard *s = &w.shards[0];
    struct repair_records *filler = repair_records_new();
    struct repair_fact f = {.after = TOKEN_MIN, .to = TOKEN_MAX, .frozen_s = 5000000};
    struct buf mutation = {0};
    uint64_t seq;
    err_t err = OK;
    shard_begin_turn(s, w.now);
    for (uint32_t i = 0; err == OK; i++) {
        memcpy(f.table_id.b, &i, sizeof i);
        mutation.n = 0;
        repair_records_put(filler, repair_records_table(s->host.schema), &f, w.now.wall, &mutation);
        err = store_write(s->store, buf_bytes(&mutation), true, &seq);
    }
    assert_int_equal(err, ERR_OVERLOADED);
    assert_int_equal(shard_record_repaired(s, &f, 1, &seq), OK);
    assert_true(seq > 0);
    buf_free(&mutation);
    repair_records_free(filler);
    world_advance(&w, SECOND);
    world_stop(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_repair_mode),  cmocka_unit_test(test_partial_repair),
        cmocka_unit_test(test_timeout_mode), cmocka_unit_test(test_shorter_grace_waits_for_a_flush),
        cmocka_unit_test(test_records_last), cmocka_unit_test(test_full_memtables_take_a_record),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
