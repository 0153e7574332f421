// A keyspace's table of rounds, from its reservation to its first use.
#include "cql/schema/purge_records.h"
#include "cql/schema/rounds.h"
#include "server/paxos/electorate.h"
#include "storage/horizon.h"
#include "tests/unit/node/world.h"
#include "tests/wrap.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static struct world w;
static struct client c;
static bool can_record;

WRAPS(schema_use_rounds);
struct schema *__wrap_schema_use_rounds(const struct schema *s, const struct uuid *id,
                                        struct wall_us now)
{
    return can_record ? __real_schema_use_rounds(s, id, now) : NULL;
}

static const struct schema *schema(void)
{
    return control_view(w.machines.control)->schema;
}

static int start(void **state)
{
    (void)state;
    can_record = false;
    world_start(&w);
    client_open(&c, &w, 1, 4);
    client_query(&c, "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', "
                     "'replication_factor': 1}");
    client_query(&c, "CREATE TABLE k.t (a int PRIMARY KEY, v int) WITH transactional_mode = "
                     "'mixed_reads' AND tombstone_gc = {'mode': 'immediate'}");
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    client_close(&c);
    world_pump(&w);
    world_stop(&w);
    return 0;
}

static bool holds_back_purges(void)
{
    static const uint8_t key[] = {0, 0, 0, 1};
    struct token token = token_of_key(bytes_of(key, sizeof key));
    const struct shard *s = &w.shards[topology_shard(&w.node.topology, token)];
    const struct table *t = schema_table(s->host.schema, bytes_str("k"), bytes_str("t"));
    int64_t now_s = wall_s(w.now.wall);
    /* Also a day later: the shard cannot know since when the others have relied on it. */
    return horizon_at(s->horizons, t, token, now_s + 24 * 3600) < now_s - ROUNDS_AGAIN_S;
}

static void vote(void)
{
    client_query(&c, "BEGIN TRANSACTION INSERT INTO k.t (a, v) VALUES (1, 1); "
                     "INSERT INTO k.t (a, v) VALUES (2, 2); COMMIT TRANSACTION");
}

static void a_reserved_table_comes_and_goes_with_the_others(void **state)
{
    (void)state;
    world_advance(&w, 10 * 1000 * 1000);
    assert_true(table_is_reserved(rounds_of(schema(), bytes_str("k"))));
    assert_false(holds_back_purges());
    client_query(&c, "DROP TABLE k.t");
    assert_null(rounds_of(schema(), bytes_str("k")));
}

static void purges_wait_from_the_first_vote_on(void **state)
{
    (void)state;
    vote();
    assert_null(rounds_in_use(schema(), bytes_str("k")));
    assert_true(holds_back_purges());
    can_record = true;
    world_advance(&w, 1000 * 1000);
    assert_non_null(rounds_in_use(schema(), bytes_str("k")));
    assert_true(holds_back_purges());
    client_query(&c, "DROP TABLE k.t");
    assert_non_null(rounds_in_use(schema(), bytes_str("k")));
}

static void a_start_finds_the_first_vote(void **state)
{
    (void)state;
    vote();
    client_close(&c);
    world_power_loss(&w, 1);
    client_open(&c, &w, 1, 4);
    assert_true(holds_back_purges());
    can_record = true;
    world_advance(&w, 1000 * 1000);
    assert_non_null(rounds_in_use(schema(), bytes_str("k")));
}

/* True if a write at ANY may be acknowledged when these replicas have its rows. */
static bool is_written(const char *table, uint32_t replicas)
{
    const struct execute_host *h = &w.shards[0].host;
    const struct table *t = schema_table(h->schema, bytes_str("k"), bytes_str(table));
    struct asker a = {.serial = CL_SERIAL, .commit = CL_ANY};
    struct electorate e = {.asker = &a, .table_id = t->id};
    replicas_of(&h->coord, t->ks, e.token, &e.all);
    return electorate_is_written(&e, replicas);
}

static void a_write_that_is_soon_too_old_waits_for_a_majority(void **state)
{
    (void)state;
    client_query(&c, "CREATE TABLE k.brief (a int PRIMARY KEY) WITH gc_grace_seconds = 0");
    client_query(&c, "CREATE TABLE k.usual (a int PRIMARY KEY)");
    assert_false(is_written("brief", 0));
    assert_true(is_written("brief", 1));
    assert_true(is_written("usual", 0));
    can_record = true;
    vote();
    world_advance(&w, 1000 * 1000);
    assert_true(is_written("brief", 0));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, start, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_reserved_table_comes_and_goes_with_the_others),
        TEST(purges_wait_from_the_first_vote_on),
        TEST(a_start_finds_the_first_vote),
        TEST(a_write_that_is_soon_too_old_waits_for_a_majority),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
