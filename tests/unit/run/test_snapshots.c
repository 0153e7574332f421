/* The files of snapshots: whole ones are listed, others are swept away, and what somebody else put
 * there does no harm. */
#include "server/backup/files/snapshots.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

struct place {
    char directory[64];
    struct arena arena;
    struct fail fail;
};

static void open_place(struct place *p)
{
    snprintf(p->directory, sizeof p->directory, "/tmp/helenus-test-XXXXXX");
    assert_non_null(mkdtemp(p->directory));
    arena_init(&p->arena, 0);
    p->fail = (struct fail){.arena = &p->arena};
}

static void close_place(struct place *p)
{
    char command[128];
    snprintf(command, sizeof command, "rm -r %s", p->directory);
    assert_int_equal(system(command), 0);
    arena_free(&p->arena);
}

static bool is_there(const struct place *p, const char *path)
{
    char full[512];
    struct stat st;
    snprintf(full, sizeof full, "%s/%s", p->directory, path);
    return stat(full, &st) == 0;
}

static void put_file(const struct place *p, const char *path, const char *content)
{
    char full[512];
    snprintf(full, sizeof full, "%s/%s", p->directory, path);
    FILE *f = fopen(full, "w");
    assert_non_null(f);
    fputs(content, f);
    fclose(f);
}

static struct snapshot_table entries[] = {{.name = "ks.t"}, {.name = "ks.u"}};
static const struct snapshot_tables tables = {entries, 2};

static const char *begin(struct place *p, const char *tag)
{
    const char *directory;
    assert_int_equal(snapshots_begin(p->directory, tag, &tables, &directory, &p->fail), OK);
    return directory;
}

static const char *make(struct place *p, const char *tag)
{
    const char *whole, *directory = begin(p, tag);
    struct snapshot_manifest m = {.version = 1, .tag = tag, .product = "p", .tables = tables};
    /* An automatic snapshot has no links, which would be listed in place of a bad manifest. */
    m.is_kept = true;
    assert_int_equal(snapshots_end(p->directory, directory, &m, bytes_str("CREATE"),
                                   bytes_str("binary"), &whole, &p->fail),
                     OK);
    return whole;
}

static void assert_listed(struct place *p, size_t count)
{
    assert_int_equal(snapshots_list(p->directory, &p->arena).count, count);
}

static void test_life(void **state)
{
    (void)state;
    struct place p;
    struct bytes schema;
    open_place(&p);
    assert_listed(&p, 0);
    const char *directory = begin(&p, "half");
    assert_true(is_there(&p, "snapshots/.new-half/ks/u"));
    assert_listed(&p, 0);
    const char *first = make(&p, "a"), *second = make(&p, "a");
    assert_string_equal(strrchr(first, '/'), "/a");
    assert_string_equal(strrchr(second, '/'), "/a~2");
    assert_true(is_there(&p, "snapshots/a/schema.cql"));
    assert_listed(&p, 2);
    assert_int_equal(snapshots_schema(first, &p.arena, &schema, &p.fail), OK);
    assert_true(bytes_equal_str(schema, "binary"));

    snapshots_sweep(p.directory);
    assert_false(is_there(&p, "snapshots/.new-half"));
    assert_listed(&p, 2);
    assert_int_equal(snapshots_remove(p.directory, directory, &p.fail), OK); /* gone already */

    struct snapshot_manifest part = {.tag = "a", .directory = first, .tables = {entries, 1}};
    assert_int_equal(snapshots_remove_tables(p.directory, &part, &p.fail), OK);
    assert_false(is_there(&p, "snapshots/a/ks/t"));
    assert_true(is_there(&p, "snapshots/a/ks/u"));
    assert_int_equal(snapshots_remove(p.directory, first, &p.fail), OK);
    assert_int_equal(snapshots_remove(p.directory, second, &p.fail), OK);
    assert_listed(&p, 0);
    assert_true(snapshots_have_trash(p.directory, &p.arena));
    assert_int_equal(snapshots_empty_trash(p.directory, &p.fail), OK);
    assert_false(snapshots_have_trash(p.directory, &p.arena));
    close_place(&p);
}

/* A manifest names directories: it must not name others. */
static void test_strange_ones(void **state)
{
    (void)state;
    static const char *const manifests[] = {
        "",
        "{",
        "[]",
        "{\"tag\": \"a\"}",
        "{\"tag\": 1, \"tables\": []}",
        "{\"tag\": \"a\", \"tables\": [{}]}",
        "{\"tag\": \"a\", \"tables\": [{\"table\": \"t\"}]}",
        "{\"tag\": \"a\", \"tables\": [{\"table\": \"../..\"}]}",
        "{\"tag\": \"a\", \"tables\": [{\"table\": \"ks.t/../..\"}]}",
    };
    struct place p;
    open_place(&p);
    make(&p, "good");
    make(&p, "strange");
    for (size_t i = 0; i < sizeof manifests / sizeof *manifests; i++) {
        put_file(&p, "snapshots/strange/manifest.json", manifests[i]);
        assert_listed(&p, 1);
    }
    put_file(&p, "snapshots/file", "no directory");
    assert_listed(&p, 1);
    close_place(&p);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_life),
                                       cmocka_unit_test(test_strange_ones)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
