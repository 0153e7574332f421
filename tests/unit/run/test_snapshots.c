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

static const char *begin(struct place *p, const char *tag)
{
    const char *directory;
    json_t *tables = json_pack("[ss]", "ks.t", "ks.u");
    assert_int_equal(snapshots_begin(p->directory, tag, tables, &directory, &p->fail), OK);
    json_decref(tables);
    return directory;
}

static const char *make(struct place *p, const char *tag)
{
    const char *whole, *directory = begin(p, tag);
    json_t *m =
        json_pack("{s:s,s:[{s:s},{s:s}]}", "tag", tag, "tables", "table", "ks.t", "table", "ks.u");
    assert_int_equal(snapshots_end(p->directory, directory, m, bytes_str("CREATE"),
                                   bytes_str("binary"), &whole, &p->fail),
                     OK);
    json_decref(m);
    return whole;
}

static void assert_listed(const struct place *p, size_t count)
{
    json_t *list = snapshots_list(p->directory);
    assert_int_equal(json_array_size(list), count);
    json_decref(list);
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

    json_t *gone = json_pack("[s]", "ks.t"),
           *left = json_pack("{s:s,s:[{s:s}]}", "tag", "a", "tables", "table", "ks.u");
    assert_int_equal(snapshots_remove_tables(p.directory, first, gone, left, &p.fail), OK);
    assert_false(is_there(&p, "snapshots/a/ks/t"));
    assert_true(is_there(&p, "snapshots/a/ks/u"));
    json_decref(gone);
    json_decref(left);
    assert_int_equal(snapshots_remove(p.directory, first, &p.fail), OK);
    assert_int_equal(snapshots_remove(p.directory, second, &p.fail), OK);
    assert_listed(&p, 0);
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
