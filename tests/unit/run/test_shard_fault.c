/* A shard's file that is damaged such that LMDB faults: the process notes it and exits, and the
 * next start sets the file aside. */
#include "tests/unit/storage/fixture.h"

#include "server/run/shard_fault.h"
#include "storage/kv/kv.h"
#include "tests/tree_pages.h"
#include "tests/wrap.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>

enum { ROWS = 4000 };

static void path_of(const struct node *n, const char *name, char out[600])
{
    snprintf(out, 600, "%.500s/%s", n->directory, name);
}

static bool exists(const struct node *n, const char *name)
{
    char path[600];
    struct stat st;
    path_of(n, name, path);
    return stat(path, &st) == 0;
}

static void fill(struct node *n, const struct table *t, int64_t ts)
{
    static const char value[200];
    for (uint32_t i = 0; i < ROWS; i++) {
        uint8_t key[4];
        store_be32(key, i);
        put_simple(n, t, bytes_of(key, 4), bytes_of("", 0), ts, bytes_of(value, sizeof value));
    }
    node_flush(n);
}

static err_t read_all(struct node *n, const struct table *t, size_t *rows)
{
    struct read_command cmd = {.table = t,
                               .now_s = wall_s(n->now.wall),
                               .slices = &slice_all,
                               .slices_count = 1,
                               .is_range = true,
                               .start = TOKEN_MIN,
                               .end = TOKEN_MAX};
    struct buf out = {0};
    err_t err = node_read(n, &cmd, 1000, &out);
    *rows = err == OK ? count_rows(buf_bytes(&out)) : 0;
    buf_free(&out);
    return err;
}

static struct store_options options_of(struct node *n, uint32_t shard)
{
    return (struct store_options){.shard = shard,
                                  .directory = n->directory,
                                  .map_bytes = (size_t)1 << 30,
                                  .memtable_bytes_max = 8 << 20,
                                  .hash_seed = 42};
}

static void open_shard(struct node *n, uint32_t shard, err_t expected)
{
    struct fail f = {.arena = &n->arena};
    struct store_options o = options_of(n, shard);
    err_t err = shard_fault_open(&o, &n->store, &f);
    if (err != expected)
        check_ok(err, &f, "open");
    if (err == OK)
        store_set_schema(n->store, n->schema);
}

/* Garbage over the headers of all pages but the first ones (the metas): whatever is met, it leads
 * nowhere. */
static void spoil_pages(const struct node *n)
{
    char path[600];
    struct stat st;
    path_of(n, "data.mdb", path);
    int fd = open(path, O_RDWR);
    assert_true(fd >= 0 && fstat(fd, &st) == 0);
    uint8_t garbage[24];
    memset(garbage, 0xA5, sizeof garbage);
    for (off_t at = 4096 * 2; at < st.st_size; at += 4096)
        assert_int_equal(pwrite(fd, garbage, sizeof garbage, at + 8), sizeof garbage);
    close(fd);
}

static void cut(const struct node *n)
{
    char path[600];
    path_of(n, "data.mdb", path);
    assert_int_equal(truncate(path, 4096 * 4), 0);
}

/* The file is damaged under a running process. */
static void run(void (*damage)(const struct node *n), uint32_t shard)
{
    struct node n;
    size_t rows;
    node_init(&n, 64 << 20);
    const struct table *t = node_plain_table(&n, "t");
    node_close(&n);
    remove_directory(n.directory);
    open_shard(&n, shard, OK);
    fill(&n, t, 1);
    node_close(&n);
    pid_t child = fork();
    assert_true(child >= 0);
    if (child == 0) {
        shard_fault_watch();
        open_shard(&n, shard, OK);
        damage(&n);
        err_t err = read_all(&n, t, &rows);
        _exit(err == OK ? 0 : 100); /* a senseless page may also be told by LMDB as an error */
    }
    int status;
    assert_int_equal(waitpid(child, &status, 0), child);
    /* No wrong answer, and a note. */
    assert_false(WIFEXITED(status) && WEXITSTATUS(status) == 0);
    assert_true(exists(&n, KV_FAULT_NOTE));
    if (shard == SHARD_OF_STATE) {
        open_shard(&n, shard, ERR_CORRUPT);
        assert_true(exists(&n, "data.mdb"));
        n.store = NULL;
        node_free(&n);
        return;
    }
    open_shard(&n, shard, OK);
    assert_false(exists(&n, KV_FAULT_NOTE));
    assert_true(exists(&n, "data.mdb.damaged-1"));
    assert_true(store_is_rebuilding(n.store));
    assert_int_equal(read_all(&n, t, &rows), ERR_CORRUPT);
    fill(&n, t, 2); /* writes, and what a repair brings */
    assert_int_equal(read_all(&n, t, &rows), ERR_CORRUPT);
    node_close(&n);
    open_shard(&n, shard, OK);
    assert_true(store_is_rebuilding(n.store));
    check_ok(store_rebuilt(n.store, NULL, 0), NULL, "rebuilt");
    check_ok(read_all(&n, t, &rows), NULL, "read");
    assert_int_equal(rows, ROWS);
    node_close(&n);
    open_shard(&n, shard, OK);
    assert_false(store_is_rebuilding(n.store));
    check_ok(read_all(&n, t, &rows), NULL, "read");
    assert_int_equal(rows, ROWS);
    node_free(&n);
}

static void test_spoiled(void **state)
{
    (void)state;
    run(spoil_pages, 3);
}

static void test_cut(void **state)
{
    (void)state;
    run(cut, 0);
}

static void test_node_state(void **state)
{
    (void)state;
    run(cut, SHARD_OF_STATE);
}

static void crash(void)
{
    abort();
}

/* The flag is atomic because ThreadSanitizer delivers signals only at operations that it sees. */
static void loop(void)
{
    for (atomic_bool goes_on = true; atomic_load(&goes_on);)
        ;
}

/* Runs a process that fails so, within a write transaction or after it. */
static void fail_on(struct node *n, void (*failure)(void), bool is_writing)
{
    int status;
    pid_t child = fork();
    assert_true(child >= 0);
    if (child == 0) {
        struct kv_env *env;
        struct kv_txn *txn;
        setrlimit(RLIMIT_CORE, &(struct rlimit){0});
        shard_fault_watch();
        shard_fault_watch_thread(200);
        open_shard(n, 1, OK);
        node_close(n);
        struct kv_options o = {
            .directory = n->directory, .map_bytes = 1 << 30, .slots_max = 1 << 14};
        assert_int_equal(kv_open(&o, &env, &(struct fail){.arena = &n->arena}), OK);
        assert_int_equal(kv_write_begin(env, &txn), OK);
        if (!is_writing)
            kv_write_abort(txn);
        failure();
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(failure == loop ? WIFEXITED(status) && WEXITSTATUS(status) == 4
                                : WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT);
}

static bool starts_rebuilding(struct node *n)
{
    open_shard(n, 1, OK);
    bool is_rebuilding = store_is_rebuilding(n->store);
    node_close(n);
    return is_rebuilding;
}

/* The file can be opened each time. */
static void test_two_failures_in_a_row_set_a_file_aside(void **state)
{
    (void)state;
    struct node n;
    node_init(&n, 64 << 20);
    const struct table *t = node_plain_table(&n, "t");
    node_close(&n);
    remove_directory(n.directory);
    open_shard(&n, 1, OK);
    fill(&n, t, 1);
    node_close(&n);
    for (int i = 0; i < 2; i++) { /* not in a row, or not on the file */
        fail_on(&n, crash, true);
        fail_on(&n, crash, false);
        fail_on(&n, crash, false);
    }
    assert_false(starts_rebuilding(&n));
    fail_on(&n, crash, true);
    fail_on(&n, loop, true);
    assert_true(starts_rebuilding(&n) && exists(&n, "data.mdb.damaged-1"));
    fail_on(&n, crash, true); /* the first failure on the new file */
    assert_true(starts_rebuilding(&n) && !exists(&n, "data.mdb.damaged-2"));
    node_free(&n);
}

/* A note about a file that is whole goes; a file that is cut while nobody has it open is found
 * without one. */
static void test_start(void **state)
{
    (void)state;
    struct node n;
    size_t rows;
    char path[600];
    node_init(&n, 64 << 20);
    const struct table *t = node_plain_table(&n, "t");
    node_close(&n);
    remove_directory(n.directory);
    open_shard(&n, 1, OK);
    fill(&n, t, 1);
    node_close(&n);
    path_of(&n, KV_FAULT_NOTE, path);
    close(open(path, O_WRONLY | O_CREAT, 0600));
    open_shard(&n, 1, OK);
    assert_false(exists(&n, KV_FAULT_NOTE));
    assert_false(store_is_rebuilding(n.store));
    check_ok(read_all(&n, t, &rows), NULL, "read");
    assert_int_equal(rows, ROWS);
    node_close(&n);
    cut(&n);
    open_shard(&n, 1, OK);
    assert_true(store_is_rebuilding(n.store));
    /* What the log still has of it need not begin with the first record. */
    struct buf m = {0}, ops = {0};
    mutation_begin(&m, t, n.now.wall, bytes_str("p"));
    op_simple_row(&ops, t, bytes_of("", 0), 5, bytes_str("v"));
    buf_put_bytes(&m, buf_bytes(&ops));
    check_ok(store_replay(n.store, 4711, buf_bytes(&m)), NULL, "replay");
    check_ok(store_replay(n.store, 4712, buf_bytes(&m)), NULL, "replay");
    assert_int_equal(store_replay(n.store, 4714, buf_bytes(&m)), ERR_CORRUPT);
    buf_free(&m);
    buf_free(&ops);
    node_free(&n);
}

/* The disk cannot read the page at this offset of a file, unless that is 0. */
static off_t bad_offset;
static size_t pages_read;

WRAPS(pread);
ssize_t __wrap_pread(int fd, void *p, size_t n, off_t at)
{
    pages_read += n / 4096;
    if (bad_offset == 0 || at != bad_offset)
        return __real_pread(fd, p, n, at);
    errno = EIO;
    return -1;
}

/* Runs a process that faults on the mapped page. */
static void fault_at(struct node *n, off_t offset)
{
    int status;
    char path[600];
    path_of(n, "data.mdb", path);
    pid_t child = fork();
    if (child == 0) {
        shard_fault_watch();
        volatile uint8_t *map =
            mmap(NULL, 2 * 4096, PROT_NONE, MAP_SHARED, open(path, O_RDONLY), offset - 4096);
        _exit(map[4096]);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFEXITED(status) && WEXITSTATUS(status) == 4);
}

/* Two of them in a row do not cost the file. */
static void test_unreadable_pages_become_holes(void **state)
{
    (void)state;
    struct node n;
    size_t rows;
    struct prng r;
    uint64_t value[125];
    node_init(&n, 64 << 20);
    const struct table *t = node_plain_table(&n, "t");
    prng_init(&r, 1);
    for (uint32_t i = 0; i < ROWS; i++) {
        for (size_t k = 0; k < sizeof value / sizeof *value; k++)
            value[k] = prng_u64(&r);
        put_simple(&n, t, bytes_of(&i, 4), bytes_of("", 0), 1, bytes_of(value, sizeof value));
    }
    node_flush(&n);
    struct tree_pages pages = tree_pages_of(n.directory);
    const struct tree_page *leaf = pages.items;
    while (leaf->slot != 1 || leaf->height != 1)
        leaf++;
    for (size_t i = 2; i <= 3; i++) {
        node_close(&n);
        fault_at(&n, bad_offset = (off_t)leaf[i].number * 4096);
        pages_read = 0;
        open_shard(&n, 0, OK);
        bad_offset = 0;
        assert_in_range(pages_read, 1, 300); /* of more than 1,000 */
        assert_false(store_is_rebuilding(n.store));
    }
    assert_int_equal(read_all(&n, t, &rows), ERR_CORRUPT);
    node_purge(&n);
    assert_int_equal(store_take_patched(n.store), 2);
    assert_true(store_has_holes(n.store, t));
    free(pages.items);
    node_free(&n);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_spoiled),
        cmocka_unit_test(test_cut),
        cmocka_unit_test(test_node_state),
        cmocka_unit_test(test_start),
        cmocka_unit_test(test_unreadable_pages_become_holes),
        cmocka_unit_test(test_two_failures_in_a_row_set_a_file_aside)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
