/* The files of backups: a piece goes with the last backup that has it, and never because a manifest
 * cannot be read. */
#include "server/backup/commands/backup_io.h"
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
    struct backup_io io;
};

static struct backup_io io_of(const struct place *p, const char *run)
{
    return (struct backup_io){
        .place = {.location = p->directory}, .host = run, .run = run, .now_ms = 1};
}

static void open_place(struct place *p)
{
    snprintf(p->directory, sizeof p->directory, "/tmp/helenus-test-XXXXXX");
    assert_non_null(mkdtemp(p->directory));
    arena_init(&p->arena, 0);
    p->io = io_of(p, "0000000000000001");
}

static void close_place(struct place *p)
{
    char command[128];
    snprintf(command, sizeof command, "rm -r %s", p->directory);
    assert_int_equal(system(command), 0);
    arena_free(&p->arena);
    backup_io_free(&p->io);
}

static const char *path_of(struct place *p, const char *name)
{
    return arena_cstr(&p->arena, arena_printf(&p->arena, "%s/%s", p->directory, name));
}

static err_t work(struct backup_io *io, enum backup_task task, const char *tag)
{
    backup_io_reset(io);
    io->task = task;
    io->tag = tag;
    backups_work(io);
    return io->err;
}

static void put(struct backup_io *io, const char *rows)
{
    io->bytes.n = 0;
    buf_put_str(&io->bytes, rows);
    io->put = (struct io_put){0};
    assert_int_equal(work(io, IO_PUT, NULL), OK);
}

/* Of the piece that was put last. Its cluster and its schema are the text. */
static err_t commit(struct backup_io *io, const char *tag, const char *text)
{
    struct io_put last = io->put;
    struct manifest_table table = {.table.name = "ks.t", .files.count = 1};
    names_add(&table.files.pieces, bytes_str(last.name));
    io->manifest = &(struct manifest){.version = MANIFEST_VERSION,
                                      .head.cluster = {text, "c1"},
                                      .product = "",
                                      .tables = &table,
                                      .tables_count = 1,
                                      .schema = bytes_str(text),
                                      .run.tag = tag};
    err_t err = work(io, IO_COMMIT, tag);
    names_free(&table.files.pieces);
    io->put = last;
    return err;
}

/* A backup of one piece. */
static void make(struct place *p, const char *tag, const char *rows)
{
    put(&p->io, rows);
    assert_int_equal(commit(&p->io, tag, "text"), OK);
}

static void assert_listed(struct place *p, size_t complete, size_t unreadable)
{
    struct catalog *c = p->io.catalog = arena_new(&p->arena, struct catalog);
    assert_int_equal(work(&p->io, IO_CATALOG, NULL), OK);
    assert_int_equal(c->count, complete + unreadable);
    catalog_for_each (b, c)
        complete -= b->state == BACKUP_COMPLETE;
    assert_int_equal(complete, 0);
    arena_free(&c->arena);
}

static void assert_removes(struct place *p, const char *tag, uint64_t pieces)
{
    assert_int_equal(work(&p->io, IO_REMOVE, tag), OK);
    assert_int_equal(p->io.removed_count, pieces);
}

static void pieces_go_with_their_last_backup(void **state)
{
    (void)state;
    struct place p;
    open_place(&p);
    make(&p, "a", "shared");
    make(&p, "b", "shared");
    make(&p, "c", "its own");
    assert_removes(&p, "a", 0);
    assert_removes(&p, "c", 1);
    assert_int_equal(work(&p.io, IO_REMOVE, "c"), ERR_NOT_FOUND);
    assert_listed(&p, 1, 0);
    close_place(&p);
}

static void an_unsure_time_abandons_no_backup(void **state)
{
    (void)state;
    struct place p;
    open_place(&p);
    make(&p, "a", "one");
    struct backup_io other = io_of(&p, "0000000000000002");
    other.manifest = &(struct manifest){.version = MANIFEST_VERSION,
                                        .head.cluster = {"text", "c1"},
                                        .product = "",
                                        .schema = bytes_str("text"),
                                        .run.tag = "b"};
    assert_int_equal(work(&other, IO_RECORD, NULL), OK);
    p.io.now_ms += INT64_C(30) * 24 * 3600 * 1000;
    p.io.time_is_unsure = true;
    assert_int_equal(work(&p.io, IO_REMOVE, "a"), ERR_BUSY);
    p.io.time_is_unsure = false;
    assert_removes(&p, "a", 1);
    backup_io_free(&other);
    close_place(&p);
}

static void damaged_manifests_keep_their_pieces(void **state)
{
    (void)state;
    struct place p;
    open_place(&p);
    make(&p, "a", "one");
    make(&p, "b", "two");
    assert_int_equal(truncate(path_of(&p, "a/manifest.json"), 20), 0);
    assert_listed(&p, 1, 1);
    assert_int_equal(work(&p.io, IO_REMOVE, "b"), ERR_CORRUPT);
    assert_listed(&p, 1, 1);
    assert_removes(&p, "a", 1);
    assert_removes(&p, "b", 1);
    close_place(&p);
}

static void names_that_are_no_text_are_unreadable(void **state)
{
    (void)state;
    struct place p;
    open_place(&p);
    make(&p, "a", "one");
    make(&p, "b", "two");
    assert_int_equal(rename(path_of(&p, "a"), path_of(&p, "\xe9t\xe9")), 0);
    assert_listed(&p, 1, 1);
    close_place(&p);
}

/* Two backups that write the same piece at once do not write into one file. */
static void pieces_that_are_written_twice_are_whole(void **state)
{
    (void)state;
    struct place p;
    open_place(&p);
    make(&p, "a", "shared");
    const char *name = arena_cstr(&p.arena, bytes_str(p.io.put.name));
    const char *piece =
        path_of(&p, arena_cstr(&p.arena, arena_printf(&p.arena, "pieces/%.2s/%s", name, name)));
    const char *other = arena_cstr(&p.arena, arena_printf(&p.arena, "%s.new", piece));
    assert_int_equal(unlink(piece), 0);
    FILE *f = fopen(other, "w");
    assert_non_null(f);
    put(&p.io, "shared");
    assert_true(p.io.put.stored_bytes > 0);
    assert_true(fputs("what comes later", f) >= 0);
    assert_int_equal(fclose(f), 0);
    p.io.get.name = name;
    assert_int_equal(work(&p.io, IO_GET, NULL), OK);
    assert_removes(&p, "a", 1);
    close_place(&p);
}

struct maker {
    struct backup_io io;
    const char *text;
    pthread_barrier_t *start;
};

static void *end_backup(void *arg)
{
    struct maker *x = arg;
    pthread_barrier_wait(x->start);
    commit(&x->io, "same", x->text);
    return NULL;
}

static void of_two_backups_of_one_tag_one_is_kept_whole(void **state)
{
    (void)state;
    for (int round = 0; round < 10; round++) {
        struct place p;
        pthread_t thread;
        pthread_barrier_t start;
        open_place(&p);
        struct maker x[] = {{io_of(&p, "000000000000000a"), "one", &start},
                            {io_of(&p, "000000000000000b"), "two", &start}};
        put(&x[0].io, "rows");
        put(&x[1].io, "rows");
        pthread_barrier_init(&start, NULL, 2);
        assert_int_equal(pthread_create(&thread, NULL, end_backup, &x[0]), 0);
        end_backup(&x[1]);
        pthread_join(thread, NULL);
        pthread_barrier_destroy(&start);
        int kept = x[0].io.err != OK;
        assert_int_equal(x[kept].io.err, OK);
        assert_int_equal(x[!kept].io.err, ERR_ALREADY_EXISTS);
        struct manifest *m = p.io.manifest = arena_new(&p.arena, struct manifest);
        assert_int_equal(work(&p.io, IO_OPEN, "same"), OK);
        assert_true(bytes_equal_str(m->schema, x[kept].text));
        assert_string_equal(m->head.cluster.name, x[kept].text);
        manifest_free(m);
        backup_io_free(&x[0].io);
        backup_io_free(&x[1].io);
        close_place(&p);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(pieces_go_with_their_last_backup),
        cmocka_unit_test(an_unsure_time_abandons_no_backup),
        cmocka_unit_test(damaged_manifests_keep_their_pieces),
        cmocka_unit_test(names_that_are_no_text_are_unreadable),
        cmocka_unit_test(pieces_that_are_written_twice_are_whole),
        cmocka_unit_test(of_two_backups_of_one_tag_one_is_kept_whole),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
