/* A reader's cursor stands where its steps have led, by whatever way, within pages and from one to
 * the next; beside a sorted list. */
#include "tests/unit/storage/fixture.h"

#include "cql/base/prng.h"
#include "storage/kv/kv_ahead.h"
#include "storage/kv/kv_priv.h"

#include <fcntl.h>
#include <sys/mman.h>

enum { KEYS = 3000, SLOT = 3, STEPS = 100000 };

struct world {
    char directory[256];
    struct kv_env *env;
    struct kv_txn *reader;
    struct kv_cursor *cursor;
    struct prng random;
    int at; /* of the cursor */
};

/* Every third one is there. Some values are larger than a page. */
static bool is_there(int i)
{
    return i >= 0 && i < KEYS && i % 3 == 1;
}

static struct bytes key_of(int i, uint8_t *to)
{
    size_t n = 4 + (size_t)(i * 7 % 90);
    memset(to, 'k', n);
    store_be32(to, (uint32_t)i);
    return bytes_of(to, n);
}

static struct bytes value_of(int i, uint8_t *to)
{
    size_t n = i % 50 == 1 ? 9000 : (size_t)(i * 13 % 300);
    memset(to, i & 0xFF, n);
    return bytes_of(to, n);
}

static void write_entries(struct kv_env *e, bool again)
{
    struct kv_txn *t;
    uint8_t key[200], value[9000];
    assert_int_equal(kv_write_begin(e, &t), OK);
    assert_int_equal(kv_slot_create(t, SLOT), OK);
    for (int i = 0; i < KEYS; i++) {
        int number = i * 1009 % KEYS; /* pages are split, and have holes */
        struct bytes k = key_of(number, key);
        if (!again)
            assert_int_equal(kv_put(t, SLOT, k, value_of(number, value)), OK);
        else if (!is_there(number))
            assert_int_equal(kv_del(t, SLOT, k), OK);
    }
    assert_int_equal(kv_write_commit(t), OK);
}

static int setup(void **state)
{
    struct world *w = calloc(1, sizeof *w);
    struct fail fail = {0};
    make_directory(w->directory, sizeof w->directory);
    struct kv_options o = {.directory = w->directory, .map_bytes = 64 << 20, .slots_max = 8};
    assert_int_equal(kv_open(&o, &w->env, &fail), OK);
    write_entries(w->env, false);
    write_entries(w->env, true);
    assert_int_equal(kv_reader_new(w->env, &w->reader), OK);
    assert_int_equal(kv_reader_renew(w->reader), OK);
    assert_int_equal(kv_cursor_new(w->reader, SLOT, &w->cursor), OK);
    prng_init(&w->random, 1);
    *state = w;
    return 0;
}

static int teardown(void **state)
{
    struct world *w = *state;
    kv_cursor_free(w->cursor);
    kv_reader_free(w->reader);
    kv_close(w->env);
    remove_directory(w->directory);
    free(w);
    return 0;
}

/* Returns the next entry that is there, in the direction of the step, or -1. */
static int next_of(int i, int step)
{
    for (i += step; i >= 0 && i < KEYS; i += step)
        if (is_there(i))
            return i;
    return -1;
}

static void check(struct world *w, err_t err, struct bytes key, struct bytes value, int expected)
{
    uint8_t k[200], v[9000];
    if (expected < 0) {
        assert_int_equal(err, ERR_NOT_FOUND);
        return;
    }
    assert_int_equal(err, OK);
    assert_true(bytes_equal(key, key_of(expected, k)));
    assert_true(bytes_equal(value, value_of(expected, v)));
    w->at = expected;
}

static void seek(struct world *w)
{
    uint8_t k[200];
    struct bytes key, value;
    int to = (int)prng_below(&w->random, KEYS - 3);
    err_t err = kv_seek(w->cursor, key_of(to, k), &key, &value);
    check(w, err, key, value, is_there(to) ? to : next_of(to, 1));
}

static void test_a_cursor_goes_anywhere(void **state)
{
    struct world *w = *state;
    struct bytes key, value;
    err_t err;
    seek(w);
    for (int i = 0; i < STEPS; i++) {
        uint64_t drawn = prng_below(&w->random, 100);
        int step = (i / 200) % 2 ? 1 : -1;
        if (drawn == 0) {
            seek(w);
        } else if (drawn == 1) {
            err = kv_last(w->cursor, &key, &value);
            check(w, err, key, value, next_of(KEYS, -1));
        } else if (drawn == 3) {
            kv_reader_reset(w->reader);
            assert_int_equal(kv_reader_renew(w->reader), OK);
            seek(w);
        } else {
            step = drawn < 10 ? -step : step;
            err = step > 0 ? kv_next(w->cursor, &key, &value) : kv_prev(w->cursor, &key, &value);
            check(w, err, key, value, next_of(w->at, step));
            if (err != OK)
                seek(w);
        }
    }
}

/* Each key's page is known without touching it, whatever the writer has done since the commit. */
static void test_pages_are_known_ahead(void **state)
{
    struct world *w = *state;
    struct kv_txn *writer;
    struct kv_ahead of_reader, of_writer;
    struct bytes found, value;
    uint8_t key[200];
    assert_int_equal(kv_write_begin(w->env, &writer), OK);
    for (int i = 0; i < KEYS / 2; i++)
        if (is_there(i))
            assert_int_equal(kv_del(writer, SLOT, key_of(i, key)), OK);
    kv_ahead_open(w->reader, SLOT, &of_reader);
    kv_ahead_open(writer, SLOT, &of_writer);
    for (int i = 0; i < KEYS; i++) {
        struct bytes k = key_of(i, key);
        const uint8_t *page = kv_ahead_page(&of_reader, k);
        assert_non_null(page);
        assert_ptr_equal(page, kv_ahead_page(&of_writer, k));
        kv_ahead_ask(&of_reader, k);
        if (!is_there(i))
            continue;
        assert_int_equal(kv_seek(w->cursor, k, &found, &value), OK);
        assert_ptr_equal(page, found.p - (uintptr_t)found.p % of_reader.file->page_bytes);
    }
    kv_write_abort(writer);
    kv_ahead_open(w->reader, SLOT + 1, &of_reader);
    assert_null(kv_ahead_page(&of_reader, bytes_str("none")));
}

/* An environment on a disk that is taken for larger than memory, and has nothing there. */
static struct kv_env *cold_env(char *directory, size_t n)
{
    struct kv_env *e;
    struct fail fail = {0};
    snprintf(directory, n, "helenus-test-XXXXXX"); /* where the test runs */
    assert_non_null(mkdtemp(directory));
    struct kv_options o = {.directory = directory, .map_bytes = 64 << 20, .slots_max = 8};
    assert_int_equal(kv_open(&o, &e, &fail), OK);
    write_entries(e, false);
    kv_close(e);
    char path[300];
    snprintf(path, sizeof path, "%s/data.mdb", directory);
    int fd = open(path, O_RDONLY);
    assert_true(fd >= 0);
    assert_int_equal(posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED), 0);
    close(fd);
    kv_ahead_share_memory(4096, 1);
    assert_int_equal(kv_open(&o, &e, &fail), OK);
    kv_ahead_share_memory(SIZE_MAX, 1);
    assert_true(e->is_large); /* before anything is written, or read in vain */
    return e;
}

static bool is_in_memory(struct kv_txn *t, int i)
{
    struct kv_ahead a;
    uint8_t key[200];
    unsigned char in = 0;
    kv_ahead_open(t, SLOT, &a);
    const uint8_t *page = kv_ahead_page(&a, key_of(i, key));
    assert_non_null(page);
    assert_int_equal(mincore((void *)(uintptr_t)page, a.file->page_bytes, &in), 0);
    return in & 1;
}

/* Pages that nobody has touched yet come to memory; the system may take its time. */
static void check_read_ahead(struct kv_txn *t, int i)
{
    for (int tries = 0; !is_in_memory(t, i); tries++) {
        assert_true(tries < 10000);
        usleep(1000);
    }
}

enum { FAR = 150 }; /* an entry some pages behind the first ones, and before the 64th */

static void test_walks_read_ahead(void **state)
{
    (void)state;
    char directory[64];
    struct kv_env *e = cold_env(directory, sizeof directory);
    struct kv_txn *t;
    struct kv_cursor *c;
    struct bytes key, value;
    uint8_t first[200];
    assert_int_equal(kv_write_begin(e, &t), OK);
    if (!is_in_memory(t, FAR)) {
        assert_int_equal(kv_cursor_new(t, SLOT, &c), OK);
        kv_cursor_walks(c);
        assert_int_equal(kv_seek(c, key_of(0, first), &key, &value), OK);
        check_read_ahead(t, FAR);
        kv_cursor_free(c);
    }
    kv_write_abort(t);
    kv_close(e);
    remove_directory(directory);
}

static void test_copies_read_ahead(void **state)
{
    (void)state;
    char directory[64];
    struct kv_env *e = cold_env(directory, sizeof directory);
    struct kv_txn *t;
    struct kv_copy *copy;
    struct fail fail = {0};
    bool done;
    assert_int_equal(kv_reader_new(e, &t), OK);
    assert_int_equal(kv_reader_renew(t), OK);
    if (!is_in_memory(t, FAR)) {
        assert_int_equal(kv_copy_begin(e, NULL, &copy, &fail), OK);
        assert_int_equal(kv_copy_step(copy, 20000, &done), OK);
        assert_false(done);
        check_read_ahead(t, FAR);
        kv_close(kv_copy_end(copy, false));
    }
    kv_reader_free(t);
    kv_close(e);
    remove_directory(directory);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_a_cursor_goes_anywhere, setup, teardown),
        cmocka_unit_test_setup_teardown(test_pages_are_known_ahead, setup, teardown),
        cmocka_unit_test(test_walks_read_ahead),
        cmocka_unit_test(test_copies_read_ahead),
    };
    /* qemu-user does not pass MADV_WILLNEED on to the kernel. */
    if (getenv("HELENUS_EMULATED"))
        cmocka_set_skip_filter("*_read_ahead");
    return cmocka_run_group_tests(tests, NULL, NULL);
}
