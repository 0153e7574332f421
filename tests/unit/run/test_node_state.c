/* Where a node keeps what it is: a directory of its own, what older directories have in shard 0,
 * and no new identity for old data. */
#include "tests/unit/storage/fixture.h"

#include "server/run/node_state.h"

#include <sys/stat.h>

static void put(struct store *s, const char *key, const char *value)
{
    check_ok(store_state_put(s, bytes_str(key), bytes_str(value)), NULL, "put");
}

static void expect(struct node *n, struct store *s, const char *key, const char *value)
{
    struct bytes got;
    check_ok(store_state_get(s, bytes_str(key), &n->arena, &got), NULL, key);
    assert_true(bytes_equal(got, bytes_str(value)));
}

static struct store *open_state(struct node *n, err_t expected)
{
    struct store *state = NULL;
    struct fail f = {.arena = &n->arena};
    err_t err = node_state_open(n->directory, NULL, &n->store, 1, &state, &f);
    if (err != expected)
        check_ok(err, &f, "open");
    assert_true((state != NULL) == (expected == OK));
    return state;
}

static void test_new(void **unused)
{
    (void)unused;
    struct node n;
    node_init(&n, 1 << 20);
    for (int i = 0; i < 2; i++) {
        struct store *state = open_state(&n, OK);
        if (i == 0)
            put(state, "host_id", "one");
        expect(&n, state, "host_id", "one");
        store_close(state);
    }
    node_free(&n);
}

/* Taken over once, as a whole; what shard 0 says later counts no more. */
static void test_of_before(void **unused)
{
    (void)unused;
    struct node n;
    node_init(&n, 1 << 20);
    put(n.store, "host_id", "old");
    put(n.store, "metadata/state", "members");
    for (int i = 0; i < 2; i++) {
        struct store *state = open_state(&n, OK);
        expect(&n, state, "host_id", "old");
        expect(&n, state, "metadata/state", "members");
        store_close(state);
        put(n.store, "host_id", "older");
    }
    node_free(&n);
}

static void test_missing(void **unused)
{
    (void)unused;
    struct node n;
    node_init(&n, 1 << 20);
    const struct table *t = node_plain_table(&n, "t");
    put_simple(&n, t, bytes_str("p"), bytes_of("", 0), 1, bytes_str("v"));
    node_flush(&n);
    open_state(&n, ERR_CORRUPT);
    node_free(&n);
}

static uint64_t random_words;

static uint64_t next_word(void)
{
    return ++random_words * 0x9e3779b97f4a7c15;
}

/* What was drawn stays, whatever the configuration says later. */
static void test_identity(void **unused)
{
    static const struct token given[] = {{7}, {-5}, {3}};
    struct node_identity first, again;
    struct node n;
    (void)unused;
    node_init(&n, 1 << 20);
    struct fail f = {.arena = &n.arena};
    struct store *state = open_state(&n, OK);
    check_ok(node_state_identity(state, given, 3, next_word, &n.arena, &first, &f), &f, "draw");
    assert_int_equal(first.tokens_count, 3);
    assert_int_equal(first.tokens[0].value, -5);
    assert_int_equal(first.tokens[2].value, 7);
    assert_int_equal(first.host_id.b[6] >> 4, 4); /* a random UUID */
    check_ok(node_state_identity(state, NULL, 16, next_word, &n.arena, &again, &f), &f, "read");
    assert_int_equal(again.tokens_count, 3);
    assert_memory_equal(&again.host_id, &first.host_id, sizeof first.host_id);
    assert_memory_equal(&again.directory_id, &first.directory_id, sizeof first.directory_id);
    store_close(state);
    node_free(&n);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_new), cmocka_unit_test(test_of_before),
                                       cmocka_unit_test(test_missing),
                                       cmocka_unit_test(test_identity)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
