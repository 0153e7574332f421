// What threads share outside of messages, used by several at once. Each test checks its results,
// and gives the thread sanitizer nothing but the code under test to order the threads by.
#include "server/run/aside.h"
#include "server/run/thread.h"
#include "storage/kv/kv.h"
#include "storage/log/disk.h"
#include "tests/unit/storage/remove_directory.h"

#include <errno.h>
#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { THREADS = 3 };

static char directory[] = "/tmp/sharing-XXXXXX";

// Each thread gets its number. Threads use ensure(), as cmocka's assertions are the main thread's.
static void on_threads(void *(*run)(void *number))
{
    pthread_t ids[THREADS];
    for (uintptr_t i = 0; i < THREADS; i++)
        assert_int_equal(pthread_create(&ids[i], NULL, run, (void *)i), 0);
    for (int i = 0; i < THREADS; i++)
        pthread_join(ids[i], NULL);
}

// --- A disk ---

static struct disk disk;

static void *fail_to_open(void *number)
{
    char path[64];
    struct disk_file *file;
    snprintf(path, sizeof path, "%s/missing-%d", directory, (int)(uintptr_t)number);
    ensure(disk.ops->open(&disk, path, false, &file) == ERR_NOT_FOUND && disk.error == ENOENT);
    return NULL;
}

static void test_a_disk_fails_on_several_threads(void **state)
{
    (void)state;
    disk_real_init(&disk);
    on_threads(fail_to_open);
    assert_int_equal(disk.error, ENOENT);
}

// --- Work aside ---

struct piece {
    struct message head;
    int number, square;
};

static void square(void *piece)
{
    struct piece *p = piece;
    p->square = p->number * p->number;
}

static void on_wake(struct ev_loop *ev, ev_async *w, int events)
{
    (void)ev, (void)w, (void)events;
}

static void test_work_aside_comes_back(void **state)
{
    (void)state;
    enum { PIECES = 50 };
    struct piece pieces[PIECES] = {0};
    struct thread t = {.ev = ev_loop_new(EVFLAG_NOENV | EVBACKEND_EPOLL)};
    struct message_queue back = {0};
    ev_async_init(&t.wake, on_wake);
    ev_async_start(t.ev, &t.wake);
    for (int i = 0; i < PIECES; i++) {
        pieces[i].number = i;
        aside_run(&t, square, &pieces[i], &pieces[i].head);
    }
    for (uint32_t count = 0; (count += mailbox_take(&t.mailbox, &back)) < PIECES;)
        ev_run(t.ev, EVRUN_ONCE);
    for (int i = 0; i < PIECES; i++)
        assert_true(pieces[i].head.is_reply && pieces[i].square == i * i);
    while (aside_count())
        sched_yield();
    ev_loop_destroy(t.ev);
}

// --- A data file ---

// Each commit replaces all pages, so the writer soon uses those again that no reader holds.
enum { COMMITS = 60, KEYS = 100, VALUE_BYTES = 200 };

static struct kv_env *env;

static void write_version(uint8_t version)
{
    struct kv_txn *t;
    uint8_t value[VALUE_BYTES];
    memset(value, version, sizeof value);
    ensure(kv_write_begin(env, &t) == OK && kv_slot_create(t, 0) == OK);
    for (uint8_t key = 0; key < KEYS; key++)
        ensure(kv_put(t, 0, bytes_of(&key, 1), bytes_of(value, sizeof value)) == OK);
    ensure(kv_write_commit(t) == OK);
}

// Returns the version that all keys have; 0 before the first commit.
static uint8_t read_version(struct kv_txn *t)
{
    uint8_t version = 0;
    ensure(kv_reader_renew(t) == OK);
    for (uint8_t key = 0; key < KEYS; key++) {
        struct bytes value;
        err_t err = kv_get(t, 0, bytes_of(&key, 1), &value);
        if (err == ERR_NOT_FOUND && key == 0)
            break;
        ensure(err == OK && value.n == VALUE_BYTES);
        version = key ? version : value.p[0];
        ensure(value.p[0] == version && value.p[VALUE_BYTES - 1] == version);
    }
    kv_reader_reset(t);
    return version;
}

static void *write_or_read(void *number)
{
    struct kv_txn *t;
    if (number == NULL) {
        for (int version = 1; version <= COMMITS; version++)
            write_version((uint8_t)version);
        return NULL;
    }
    ensure(kv_reader_new(env, &t) == OK);
    for (uint8_t seen = 0, version; seen < COMMITS; seen = version) {
        version = read_version(t);
        ensure(version >= seen);
        sched_yield();
    }
    kv_reader_free(t);
    return NULL;
}

static void test_readers_see_whole_commits(void **state)
{
    (void)state;
    struct arena a;
    arena_init(&a, 0);
    struct kv_options o = {.directory = directory, .map_bytes = 64 << 20, .slots_max = 1};
    assert_int_equal(kv_open(&o, &env, &(struct fail){.arena = &a}), OK);
    on_threads(write_or_read);
    assert_false(kv_is_damaged(env));
    kv_close(env);
    arena_free(&a);
}

static int setup(void **state)
{
    (void)state;
    return mkdtemp(directory) == NULL;
}

static int teardown(void **state)
{
    (void)state;
    return remove_directory(directory);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_disk_fails_on_several_threads),
        cmocka_unit_test(test_work_aside_comes_back),
        cmocka_unit_test(test_readers_see_whole_commits),
    };
    return cmocka_run_group_tests(tests, setup, teardown);
}
