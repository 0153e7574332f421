/* A node that was away for too long for what its tables purge by time. */
#include "server/run/alive.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/time.h>
#include <unistd.h>

#include <cmocka.h>

static void test_file(void **state)
{
    (void)state;
    char directory[] = "/tmp/helenus-alive-XXXXXX", path[64];
    int64_t s;
    assert_non_null(mkdtemp(directory));
    snprintf(path, sizeof path, "%s/alive", directory);
    alive_read(directory, &s);
    assert_true(s == INT64_MIN);
    assert_true(alive_write(directory, 1700000000));
    assert_true(alive_write(directory, 1700000060));
    alive_read(directory, &s);
    assert_int_equal(s, 1700000060);
    FILE *f = fopen(path, "w");
    fputs("17000", f); /* cut */
    fclose(f);
    assert_int_equal(utimes(path, (struct timeval[]){{1600000000, 0}, {1600000000, 0}}), 0);
    alive_read(directory, &s);
    assert_int_equal(s, 1600000000);
    f = fopen(path, "w");
    fputs("0000000001700000001\n", f); /* of an older program */
    fclose(f);
    alive_read(directory, &s);
    assert_int_equal(s, 1700000001);
    /* No flipped bit gives another time than the file's own. */
    for (int bit = 0; bit < 36 * 8; bit++) {
        assert_true(alive_write(directory, 1700000000));
        f = fopen(path, "r+");
        fseek(f, bit / 8, SEEK_SET);
        int byte = fgetc(f);
        fseek(f, bit / 8, SEEK_SET);
        fputc(byte ^ 1 << bit % 8, f);
        fclose(f);
        assert_int_equal(utimes(path, (struct timeval[]){{1600000000, 0}, {1600000000, 0}}), 0);
        alive_read(directory, &s);
        assert_int_equal(s, 1600000000);
    }
    unlink(path);
    rmdir(directory);
    assert_false(alive_write(directory, 1));
}

static void test_stale(void **state)
{
    (void)state;
    struct schema *s = schema_initial();
    struct keyspace *ks = schema_keyspace(s, bytes_str("system_auth"));
    struct table *roles = schema_table(s, ks->name, bytes_str("roles")),
                 *members = schema_table(s, ks->name, bytes_str("role_members"));
    ks->replication.factor = 3;
    roles->kind = members->kind = TABLE_KIND_USER;
    roles->options.gc_grace_seconds = 100;
    members->options.gc_grace_seconds = 50;
    assert_null(alive_stale_table(s, 1000, 100000)); /* they purge by repairs */
    roles->options.tombstone_gc.mode = TOMBSTONE_GC_TIMEOUT;
    assert_null(alive_stale_table(s, 1000, 1088));
    assert_ptr_equal(alive_stale_table(s, 1000, 1089), roles);
    assert_null(alive_stale_table(s, INT64_MIN, 1101)); /* nobody knows */
    members->options.tombstone_gc.mode = TOMBSTONE_GC_TIMEOUT;
    assert_ptr_equal(alive_stale_table(s, 1000, 1045), members);
    ks->replication.factor = 1; /* nobody else deleted anything */
    assert_null(alive_stale_table(s, 1000, 100000));
    members->options.tombstone_gc.mode = TOMBSTONE_GC_REPAIR; /* all schemas share it */
    schema_unref(s);
}

/* Earlier releases have stored the mode timeout for request tokens, so the options do not count. */
static void test_only_the_tables_of_users_bar_a_start(void **state)
{
    (void)state;
    struct schema *s = schema_initial();
    struct keyspace *ks = schema_keyspace(s, bytes_str("system_auth"));
    struct table *t = schema_table(s, ks->name, bytes_str("roles"));
    ks->replication.factor = 3;
    t->options.gc_grace_seconds = 3 * 3600;
    t->options.tombstone_gc.mode = TOMBSTONE_GC_TIMEOUT;
    for (enum table_kind kind = 0; kind < TABLE_KINDS_END; kind++) {
        t->kind = kind;
        bool bars = kind == TABLE_KIND_USER || kind == TABLE_KIND_ITEMS;
        assert_ptr_equal(alive_stale_table(s, 1000, INT32_MAX), bars ? t : NULL);
    }
    schema_unref(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_file), cmocka_unit_test(test_stale),
                                       cmocka_unit_test(test_only_the_tables_of_users_bar_a_start)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
