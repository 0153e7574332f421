/* The files of backups: a piece goes with the last backup that has it, and never because a manifest
 * cannot be read. */
#include "server/backup/files/backups.h"

#include <pthread.h>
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

static const char *path_of(struct place *p, const char *name)
{
    return arena_cstr(&p->arena, arena_printf(&p->arena, "%s/%s", p->directory, name));
}

/* A backup of one piece. */
static void make(struct place *p, const char *tag, const char *rows)
{
    char name[BACKUP_PIECE_NAME + 1];
    bool written;
    assert_int_equal(backups_put(p->directory, bytes_str(rows), name, &written, &p->fail), OK);
    json_t *m =
        json_pack("{s:i,s:[{s:s,s:[s]}]}", "version", 1, "tables", "table", "ks.t", "pieces", name);
    assert_int_equal(
        backups_end(p->directory, tag, m, bytes_str("CREATE"), bytes_str("binary"), &p->fail), OK);
    json_decref(m);
}

static void assert_listed(const struct place *p, size_t count)
{
    json_t *list = backups_list(p->directory);
    assert_int_equal(json_array_size(list), count);
    json_decref(list);
}

static void pieces_go_with_their_last_backup(void **state)
{
    (void)state;
    struct place p;
    uint64_t removed;
    open_place(&p);
    make(&p, "a", "shared");
    make(&p, "b", "shared");
    make(&p, "c", "its own");
    assert_int_equal(backups_remove(p.directory, "a", &removed, &p.fail), OK);
    assert_int_equal(removed, 0);
    assert_int_equal(backups_remove(p.directory, "c", &removed, &p.fail), OK);
    assert_int_equal(removed, 1);
    assert_int_equal(backups_remove(p.directory, "c", &removed, &p.fail), ERR_NOT_FOUND);
    assert_listed(&p, 1);
    close_place(&p);
}

static void damaged_manifests_keep_their_pieces(void **state)
{
    (void)state;
    struct place p;
    uint64_t removed;
    open_place(&p);
    make(&p, "a", "one");
    make(&p, "b", "two");
    assert_int_equal(truncate(path_of(&p, "a/manifest.json"), 20), 0);
    assert_listed(&p, 1);
    assert_int_equal(backups_remove(p.directory, "b", &removed, &p.fail), ERR_CORRUPT);
    assert_listed(&p, 1);
    assert_int_equal(backups_remove(p.directory, "a", &removed, &p.fail), OK);
    assert_int_equal(removed, 1);
    assert_int_equal(backups_remove(p.directory, "b", &removed, &p.fail), OK);
    assert_int_equal(removed, 1);
    close_place(&p);
}

static void names_that_are_no_text_are_passed_over(void **state)
{
    (void)state;
    struct place p;
    open_place(&p);
    make(&p, "a", "one");
    make(&p, "b", "two");
    assert_int_equal(rename(path_of(&p, "a"), path_of(&p, "\xe9t\xe9")), 0);
    assert_listed(&p, 1);
    close_place(&p);
}

/* Two backups that write the same piece at once do not write into one file. */
static void pieces_that_are_written_twice_are_whole(void **state)
{
    (void)state;
    struct place p;
    char name[BACKUP_PIECE_NAME + 1];
    struct buf rows = {0};
    bool written;
    uint64_t removed;
    open_place(&p);
    make(&p, "a", "shared");
    assert_int_equal(backups_put(p.directory, bytes_str("shared"), name, &written, &p.fail), OK);
    const char *piece =
        path_of(&p, arena_cstr(&p.arena, arena_printf(&p.arena, "pieces/%.2s/%s", name, name)));
    const char *other = arena_cstr(&p.arena, arena_printf(&p.arena, "%s.new", piece));
    assert_int_equal(unlink(piece), 0);
    FILE *f = fopen(other, "w");
    assert_non_null(f);
    assert_int_equal(backups_put(p.directory, bytes_str("shared"), name, &written, &p.fail), OK);
    assert_true(written);
    assert_true(fputs("what comes later", f) >= 0);
    assert_int_equal(fclose(f), 0);
    assert_int_equal(backups_get(p.directory, name, &rows, &p.fail), OK);
    buf_free(&rows);
    assert_int_equal(backups_remove(p.directory, "a", &removed, &p.fail), OK);
    assert_int_equal(removed, 1);
    close_place(&p);
}

struct maker {
    const char *directory;
    const char *text; /* of all its files */
    pthread_barrier_t *start;
    err_t err;
};

static void *end_backup(void *arg)
{
    struct maker *x = arg;
    struct arena a;
    arena_init(&a, 0);
    json_t *m = json_pack("{s:s,s:[]}", "cluster", x->text, "tables");
    pthread_barrier_wait(x->start);
    x->err = backups_end(x->directory, "same", m, bytes_str(x->text), bytes_str(x->text),
                         &(struct fail){.arena = &a});
    json_decref(m);
    arena_free(&a);
    return NULL;
}

static void of_two_backups_of_one_tag_one_is_kept_whole(void **state)
{
    (void)state;
    for (int round = 0; round < 10; round++) {
        struct place p;
        pthread_t thread;
        pthread_barrier_t start;
        struct bytes schema;
        open_place(&p);
        struct maker x[] = {{p.directory, "one", &start, OK}, {p.directory, "two", &start, OK}};
        pthread_barrier_init(&start, NULL, 2);
        assert_int_equal(pthread_create(&thread, NULL, end_backup, &x[0]), 0);
        end_backup(&x[1]);
        pthread_join(thread, NULL);
        pthread_barrier_destroy(&start);
        int kept = x[0].err != OK;
        assert_int_equal(x[kept].err, OK);
        assert_int_equal(x[!kept].err, ERR_ALREADY_EXISTS);
        assert_int_equal(backups_schema(p.directory, "same", &p.arena, &schema, &p.fail), OK);
        assert_true(bytes_equal_str(schema, x[kept].text));
        json_t *list = backups_list(p.directory);
        assert_string_equal(json_string_value(json_object_get(json_array_get(list, 0), "cluster")),
                            x[kept].text);
        json_decref(list);
        close_place(&p);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(pieces_go_with_their_last_backup),
        cmocka_unit_test(damaged_manifests_keep_their_pieces),
        cmocka_unit_test(names_that_are_no_text_are_passed_over),
        cmocka_unit_test(pieces_that_are_written_twice_are_whole),
        cmocka_unit_test(of_two_backups_of_one_tag_one_is_kept_whole),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
