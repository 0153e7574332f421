// Columns that keep siblings, and writes that can be repeated: the rules of context.h and
// request_id.h, on a table in memory. Values of one column are given as CQL texts them.
#include "tests/unit/plan/select_fixture.h"

#include "cql/types/value.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static struct data d;

static int open_schema(void **state)
{
    (void)state;
    static const char *const ddl[] = {
        "CREATE TABLE carts (id int PRIMARY KEY, items frozen<set<text>>, best int, note text) "
        "WITH siblings = 'items, best' AND gc_grace_seconds = 3600",
        "CREATE TABLE rows (k int, c int, s int static, v text, PRIMARY KEY (k, c)) WITH siblings "
        "= 'v'",
        "CREATE TABLE o (k int PRIMARY KEY, v int, u uuid, l list<int>)",
        "CREATE TABLE keyed (k uuid PRIMARY KEY, t timeuuid, l list<int>)",
        "CREATE TABLE n (k int PRIMARY KEY, v counter)",
        "CREATE TABLE brief (k int PRIMARY KEY, v int) WITH gc_grace_seconds = 0",
        NULL,
    };
    data_open(&d, ddl);
    return 0;
}

static int close_schema(void **state)
{
    (void)state;
    data_close(&d);
    return 0;
}

static int clear(void **state)
{
    (void)state;
    data_clear(&d);
    d.f.warnings.n = 0;
    return 0;
}

#define READS(cql, expected)  assert_string_equal(query(&d, cql), expected)
#define REFUSED(cql, message) assert_string_equal(run(&d.f, cql), "INVALID " message)
#define ITEMS(expected)       READS("SELECT siblings(items) FROM carts WHERE id = 1", expected)
#define ONE_WARNING(expected) assert_string_equal(warnings(), expected)
#define ID                    "04afc000-833b-11ee-8001-000000000002" // at NOW_S

// What the last query warned of, parted by slashes.
static const char *warnings(void)
{
    static char text[1000];
    struct cur c = cur_of(buf_bytes(&d.f.warnings));
    size_t n = 0;
    text[0] = 0;
    while (!cur_at_end(&c)) {
        struct bytes one = cur_take(&c, cur_be32(&c));
        if (n)
            text[n++] = '/';
        assert_true(one.p && n + one.n < sizeof text);
        memcpy(text + n, one.p, one.n);
        n += one.n;
        text[n] = 0;
    }
    d.f.warnings.n = 0;
    return text;
}

static void read_context(const char *select, char *out, size_t n)
{
    const char *text = query(&d, select), *context = strrchr(text, '|');
    assert_non_null(context);
    (void)snprintf(out, n, "%s", context + 1);
}

// Sets items of cart 1 to a set of one text with this context.
static void put(const char *context, const char *item, int timestamp)
{
    char cql[8000];
    (void)snprintf(cql, sizeof cql,
                   "UPDATE carts USING CONTEXT %s AND TIMESTAMP %d SET items = {%s} WHERE id = 1",
                   context, timestamp, item);
    data_write(&d, cql);
}

static const char both[] = "SELECT siblings(items), context(items) FROM carts WHERE id = 1";

static void concurrent_values_are_kept_until_merged(void **state)
{
    (void)state;
    char context[4000];
    put("null", "'milk'", 10);
    put("null", "'eggs'", 20);
    ITEMS("[{'milk'}, {'eggs'}]");
    READS("SELECT items, id FROM carts", "{'eggs'}|1");
    ONE_WARNING("1 row has concurrent values of items");
    read_context(both, context, sizeof context);
    put(context, "'eggs', 'milk'", 30);
    ITEMS("[{'eggs', 'milk'}]");
    READS("SELECT * FROM carts", "1|null|{'eggs', 'milk'}|null");
    ONE_WARNING("");
}

// Histories 1, 2 and 4: what was not read stays, and what was read goes whatever the clocks say.
static void a_write_removes_what_it_names(void **state)
{
    (void)state;
    char context[4000];
    put("null", "'milk'", 100);
    read_context(both, context, sizeof context);
    put("null", "'unseen'", 50); // older than what was read
    put(context, "'bread'", 7);  // by a clock that is behind
    ITEMS("[{'bread'}, {'unseen'}]");
    put(context, "'again'", 8); // the same context once more
    ITEMS("[{'bread'}, {'again'}, {'unseen'}]");
}

static void null_and_delete_leave_nothing_behind(void **state)
{
    (void)state;
    char context[4000], cql[5000];
    put("null", "'milk'", 100);
    read_context(both, context, sizeof context);
    (void)snprintf(cql, sizeof cql, "DELETE items FROM carts USING CONTEXT %s WHERE id = 1",
                   context);
    data_write(&d, cql);
    ITEMS("");
    data_write(&d, "INSERT INTO carts (id, note) VALUES (1, 'x')");
    READS(both, "[]|0x01cc9a9f19cea3a59c0200");
    READS("SELECT siblings(best), context(best) FROM carts WHERE id = 2", "");
}

// History 5: the replaced value has a tombstone of its own.
static void an_expired_value_brings_nothing_back(void **state)
{
    (void)state;
    char context[4000], cql[5000];
    put("null", "'old'", 10);
    read_context(both, context, sizeof context);
    (void)snprintf(cql, sizeof cql,
                   "UPDATE carts USING CONTEXT %s AND TTL 5 SET items = {'new'} WHERE id = 1",
                   context);
    data_write(&d, cql);
    data_write(&d, "INSERT INTO carts (id, note) VALUES (1, 'x')");
    ITEMS("[{'new'}]");
    d.now_s += 6;
    ITEMS("[]");
    d.now_s -= 6;
}

// History 6.
static void writes_without_context_do_not_compile(void **state)
{
    (void)state;
    static const char wanted[] =
        "INVALID Column items keeps siblings: say what is replaced, USING CONTEXT ?";
    assert_string_equal(prepare(&d.f, "UPDATE carts SET items = ? WHERE id = ?"), wanted);
    assert_string_equal(prepare(&d.f, "INSERT INTO carts (id, items) VALUES (?, ?)"), wanted);
    assert_string_equal(prepare(&d.f, "DELETE items FROM carts WHERE id = ?"), wanted);
    assert_string_equal(prepare(&d.f, "UPDATE carts USING CONTEXT ? SET items = ? WHERE id = ?"),
                        "OK [context]:blob items:frozen<set<text>> id:int pk=2");
    REFUSED("UPDATE carts USING CONTEXT null SET note = 'x' WHERE id = 1",
            "USING CONTEXT says what is replaced of columns that keep siblings, and none is "
            "written here");
    REFUSED("BEGIN BATCH USING CONTEXT null DELETE FROM carts WHERE id = 1 APPLY BATCH",
            "Context must be set on individual statements rather than on the BATCH");
    assert_string_equal(run(&d.f, "DELETE FROM carts WHERE id = 1"),
                        "OK carts(1): partition-@1000");
}

// History 7.
static void a_context_names_no_more_than_is_given(void **state)
{
    (void)state;
    static char context[8000];
    char item[20];
    for (int i = 0; i < 130; i++) {
        (void)snprintf(item, sizeof item, "'i%03d'", i);
        put("null", item, i + 1);
    }
    read_context(both, context, sizeof context);
    ONE_WARNING("Of more than 100 concurrent values in a row only the newest 100 are given");
    put(context, "'merged'", 1000);
    const char *left = query(&d, "SELECT siblings(items) FROM carts WHERE id = 1");
    assert_non_null(strstr(left, "[{'i000'}, {'i001'}"));
    assert_non_null(strstr(left, "{'i029'}, {'merged'}]"));
    READS("SELECT collection_count(siblings(items)) FROM carts", "31");
}

// History 8, and bytes that are no context.
static void contexts_of_others_are_refused(void **state)
{
    (void)state;
    char context[4000], cql[5000];
    put("null", "'milk'", 100);
    read_context(both, context, sizeof context);
    (void)snprintf(cql, sizeof cql, "UPDATE carts USING CONTEXT %s SET items = {} WHERE id = 2",
                   context);
    REFUSED(cql, "The context is of another row");
    (void)snprintf(cql, sizeof cql, "UPDATE carts USING CONTEXT %s SET best = 1 WHERE id = 1",
                   context);
    REFUSED(cql, "The context does not cover column best: read it with context(best)");
    static const char *const bad[] = {"0x",
                                      "0x01",
                                      "0x02cc9a9f19cea3a59c0200",
                                      "0x01cc9a9f19cea3a59c02",
                                      "0x01cc9a9f19cea3a59c02ff",
                                      "0x01cc9a9f19cea3a59c020101",
                                      "0x01cc9a9f19cea3a59c02010100",
                                      "0x01cc9a9f19cea3a59c02ffffffffffffffffff01"};
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        (void)snprintf(cql, sizeof cql, "UPDATE carts USING CONTEXT %s SET items = {} WHERE id = 1",
                       bad[i]);
        REFUSED(cql, "Invalid context: it must be what context() gave");
    }
}

static void several_columns_have_one_context(void **state)
{
    (void)state;
    char context[4000], cql[5000];
    data_write(&d, "INSERT INTO carts (id, items, best) VALUES (1, {'a'}, 3) USING CONTEXT null");
    data_write(&d, "INSERT INTO carts (id, items, best) VALUES (1, {'b'}, 9) USING CONTEXT null "
                   "AND TIMESTAMP 5");
    READS("SELECT collection_max(siblings(best)), best, writetime(best) FROM carts", "9|3|1000");
    read_context("SELECT siblings(best), siblings(items), context(items, best) FROM carts", context,
                 sizeof context);
    (void)snprintf(cql, sizeof cql,
                   "UPDATE carts USING CONTEXT %s SET items = {'c'}, best = 4 WHERE id = 1",
                   context);
    data_write(&d, cql);
    READS("SELECT siblings(best), siblings(items) FROM carts", "[4]|[{'c'}]");
}

static void the_select_clause_is_checked(void **state)
{
    (void)state;
    READS(
        "SELECT context(items) FROM carts",
        "INVALID: context(items) is of no use without siblings(items) beside it: a write replaces "
        "all that its context names");
    READS("SELECT siblings(note) FROM carts",
          "INVALID: siblings() requires a column with siblings, and note has none: see the "
          "option 'siblings' of table ks.carts");
    READS("SELECT siblings(nosuch) FROM carts",
          "INVALID: Undefined column name nosuch in table ks.carts");
    READS("SELECT siblings(1) FROM carts",
          "INVALID: siblings() requires a column with siblings, not 1");
    READS("SELECT siblings() FROM carts", "INVALID: siblings() takes one column");
    assert_string_equal(query_columns(&d, "SELECT siblings(items), context(items) FROM carts"),
                        "siblings(items) list<frozen<set<text>>>, context(items) blob");
}

// All else sees one row with the newest value.
static void other_queries_see_the_newest_value(void **state)
{
    (void)state;
    for (int c = 0; c < 4; c++)
        for (int i = 0; i < 3 - c % 2 * 2; i++) {
            char cql[200];
            (void)snprintf(cql, sizeof cql,
                           "INSERT INTO rows (k, c, s, v) VALUES (1, %d, 7, 'v%d') USING CONTEXT "
                           "null AND TIMESTAMP %d",
                           c, i, 10 + i);
            data_write(&d, cql);
        }
    READS("SELECT c, v FROM rows WHERE k = 1", "0|'v2'; 1|'v0'; 2|'v2'; 3|'v0'");
    ONE_WARNING("2 rows have concurrent values of v");
    READS("SELECT count(*) FROM rows", "4");
    READS("SELECT c FROM rows WHERE v = 'v2' ALLOW FILTERING", "0; 2");
    READS("SELECT c FROM rows WHERE v = 'v1' ALLOW FILTERING", "");
    warnings();
    READS("SELECT max(v) FROM rows WHERE k = 1", "'v2'");
    ONE_WARNING("2 rows have concurrent values of v");
    assert_string_equal(query_pages(&d, "SELECT c FROM rows WHERE k = 1 LIMIT 3", 2), "0; 1 / 2");
    READS("SELECT c, siblings(v) FROM rows WHERE k = 1 AND c < 2",
          "0|['v0', 'v1', 'v2']; 1|['v0']");
    ONE_WARNING("");
}

// A value of before the option has no path, and counts as one.
static void old_values_count(void **state)
{
    (void)state;
    char context[4000], cql[5000];
    struct fixture *f = &d.f;
    data_write(&d, "INSERT INTO o (k, v) VALUES (1, 5)");
    fixture_ddl(f, "ALTER TABLE o WITH siblings = 'v'");
    d.partitions[0].table = schema_table(f->schema, bytes_str("ks"), bytes_str("o"));
    data_write(&d, "UPDATE o USING CONTEXT null AND TIMESTAMP 2000 SET v = 6 WHERE k = 1");
    READS("SELECT siblings(v), v FROM o", "[5, 6]|6");
    read_context("SELECT siblings(v), context(v) FROM o", context, sizeof context);
    (void)snprintf(cql, sizeof cql, "UPDATE o USING CONTEXT %s SET v = 7 WHERE k = 1", context);
    data_write(&d, cql);
    READS("SELECT siblings(v) FROM o", "[7]");
}

// Nothing is numbered: who has lost all that he knew, his clock's place too, names no old value.
static void a_writer_that_begins_anew(void **state)
{
    (void)state;
    char context[4000], cql[5000];
    int64_t ticks = d.f.timeuuid.last_ticks;
    uint64_t node = d.f.timeuuid.clock_seq_node;
    data_write(&d, "INSERT INTO carts (id, items) VALUES (1, {'a'}) USING CONTEXT null");
    read_context("SELECT siblings(items), context(items) FROM carts", context, sizeof context);
    d.f.timeuuid.last_ticks = ticks;
    d.f.timeuuid.clock_seq_node = node ^ 1; /* as each start draws it */
    data_write(&d, "INSERT INTO carts (id, items) VALUES (1, {'b'}) USING CONTEXT null");
    d.f.timeuuid.clock_seq_node = node;
    (void)snprintf(cql, sizeof cql,
                   "INSERT INTO carts (id, items) VALUES (1, {'a', 'c'}) USING CONTEXT %s",
                   context);
    data_write(&d, cql);
    READS("SELECT siblings(items) FROM carts", "[{'b'}, {'a', 'c'}]");
}

// A column that is dropped and made again: a context names cells, not what has their column's name.
static void a_column_that_is_made_again(void **state)
{
    (void)state;
    char context[4000], cql[5000];
    struct fixture *f = &d.f;
    data_write(&d, "INSERT INTO rows (k, c, s, v) VALUES (1, 1, 7, 'old') USING CONTEXT null AND "
                   "TIMESTAMP 10");
    read_context("SELECT siblings(v), context(v) FROM rows", context, sizeof context);
    fixture_ddl(f, "ALTER TABLE rows DROP v USING TIMESTAMP 20");
    fixture_ddl(f, "ALTER TABLE rows ADD v text");
    d.partitions[0].table = schema_table(f->schema, bytes_str("ks"), bytes_str("rows"));
    data_write(&d,
               "UPDATE rows USING CONTEXT null AND TIMESTAMP 30 SET v = 'new' WHERE k = 1 AND c "
               "= 1");
    (void)snprintf(cql, sizeof cql,
                   "UPDATE rows USING CONTEXT %s AND TIMESTAMP 40 SET v = 'late' WHERE k = 1 AND c "
                   "= 1",
                   context);
    data_write(&d, cql);
    READS("SELECT siblings(v) FROM rows", "['new', 'late']");
}

// --- Request ids

static struct buf copy_of(const char *cql)
{
    struct buf copy = {0};
    buf_put_bytes(&copy, mutation_of(&d.f, cql));
    return copy;
}

static bool same(const char *a, const char *b)
{
    struct buf one = copy_of(a), two = copy_of(b);
    bool equal = bytes_equal(buf_bytes(&one), buf_bytes(&two));
    buf_free(&one);
    buf_free(&two);
    return equal;
}

// Histories 10 and 11. What an attempt draws from the shard goes on between the two.
static void attempts_make_the_same_cells(void **state)
{
    (void)state;
#define BOTH(before, after)                              \
    assert_true(same(before ID after, before ID after)); \
    assert_false(same(before ID after, before "04afc001-833b-11ee-8001-000000000002" after))
    BOTH("INSERT INTO keyed (k, t, l) VALUES (uuid(), now(), [1, 2]) USING REQUEST_ID ", "");
    BOTH("UPDATE o USING TTL 50 AND REQUEST_ID ", " SET l = l + [1, 2], u = uuid() WHERE k = 1");
    BOTH("UPDATE o USING REQUEST_ID ", " SET l = [9] + l WHERE k = 1");
#undef BOTH
    assert_true(same("DELETE FROM o USING REQUEST_ID " ID " WHERE k = 1",
                     "DELETE FROM o USING REQUEST_ID " ID " WHERE k = 1"));
    assert_false(same("INSERT INTO keyed (k) VALUES (uuid()) USING REQUEST_ID " ID,
                      "INSERT INTO keyed (k) VALUES ( uuid()) USING REQUEST_ID " ID));
}

static void ids_are_checked(void **state)
{
    (void)state;
    assert_string_equal(run(&d.f, "UPDATE o USING REQUEST_ID 018bcfe5-6800-7000-8000-000000000005 "
                                  "SET u = null WHERE k = 1"),
                        "OK o(1): row(){ u-@1700000000000000 }");
    REFUSED("UPDATE o USING REQUEST_ID 6ba7b810-9dad-41d1-80b4-00c04fd430c8 SET u = null WHERE k = "
            "1",
            "A request id must be a UUID of version 1 or 7");
    REFUSED("INSERT INTO carts (id) VALUES (1) USING REQUEST_ID "
            "a252c180-8332-11ee-8001-000000000002",
            "The request id is older than gc_grace_seconds of ks.carts (3600): what it wrote may "
            "have been deleted since, and that forgotten");
    REFUSED("INSERT INTO carts (id) VALUES (1) USING REQUEST_ID "
            "290b9c80-833b-11ee-8001-000000000002",
            "The request id is 61 s ahead of this node's clock");
    REFUSED("UPDATE o USING REQUEST_ID " ID " SET l[0] = 1 WHERE k = 1",
            "REQUEST_ID for list[index], and for column + value of text and numbers, is not "
            "implemented yet");
    REFUSED("DELETE FROM n USING REQUEST_ID " ID " WHERE k = 1",
            "REQUEST_ID for counters is not implemented yet");
    REFUSED("BEGIN BATCH UPDATE o USING REQUEST_ID " ID " SET u = null WHERE k = 1 APPLY BATCH",
            "Request id must be set on the BATCH rather than on individual statements");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(concurrent_values_are_kept_until_merged, clear),
        cmocka_unit_test_setup(a_write_removes_what_it_names, clear),
        cmocka_unit_test_setup(null_and_delete_leave_nothing_behind, clear),
        cmocka_unit_test_setup(an_expired_value_brings_nothing_back, clear),
        cmocka_unit_test_setup(writes_without_context_do_not_compile, clear),
        cmocka_unit_test_setup(a_context_names_no_more_than_is_given, clear),
        cmocka_unit_test_setup(contexts_of_others_are_refused, clear),
        cmocka_unit_test_setup(several_columns_have_one_context, clear),
        cmocka_unit_test_setup(the_select_clause_is_checked, clear),
        cmocka_unit_test_setup(other_queries_see_the_newest_value, clear),
        cmocka_unit_test_setup(attempts_make_the_same_cells, clear),
        cmocka_unit_test_setup(ids_are_checked, clear),
        cmocka_unit_test_setup(a_writer_that_begins_anew, clear),
        cmocka_unit_test_setup(a_column_that_is_made_again, clear),
        cmocka_unit_test_setup(old_values_count, clear),
    };
    return cmocka_run_group_tests(tests, open_schema, close_schema);
}
