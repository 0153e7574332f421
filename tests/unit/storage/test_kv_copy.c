/* A copy beside writers is exactly what the original is at its last step. */
#include "tests/unit/storage/fixture.h"

enum { SLOTS = 6, KEYS = 600, SEEDS = 12 };

/* Any that LMDB can be asked for; one transaction in five is aborted. */
static void write_some(struct kv_env *e, struct prng *r, uint32_t slots, int count)
{
    static uint8_t value[5000];
    struct kv_txn *t;
    uint8_t key[4];
    assert_int_equal(kv_write_begin(e, &t), OK);
    for (int i = 0; i < count; i++) {
        uint32_t slot = (uint32_t)prng_below(r, slots);
        uint64_t draw = prng_below(r, 1000);
        struct bytes k = bytes_of(key, 4), v = bytes_of(value, draw % 97 ? 8 + draw % 200 : 5000);
        store_be32(key, (uint32_t)prng_below(r, KEYS));
        store_be64(value, prng_u64(r));
        err_t err = kv_slot_create(t, slot);
        if (err == OK)
            err = draw < 1     ? kv_slot_empty(t, slot)
                  : draw < 4   ? kv_slot_cut(t, slot, 2000)
                  : draw < 250 ? kv_del(t, slot, k)
                               : kv_put(t, slot, k, v);
        assert_true(err == OK || err == ERR_NOT_FOUND);
    }
    if (prng_below(r, 5))
        assert_int_equal(kv_write_commit(t), OK);
    else
        kv_write_abort(t);
}

static struct buf content_of(struct kv_env *e, uint32_t first, uint32_t end)
{
    struct buf all = {0};
    struct kv_txn *t;
    assert_int_equal(kv_reader_new(e, &t), OK);
    assert_int_equal(kv_reader_renew(t), OK);
    for (uint32_t slot = first; slot < end; slot++) {
        struct kv_cursor *c;
        struct bytes key, value;
        if (kv_cursor_new(t, slot, &c) != OK)
            continue;
        buf_be32(&all, slot);
        for (err_t err = kv_seek(c, bytes_of("", 1), &key, &value); err == OK;
             err = kv_next(c, &key, &value)) {
            buf_lstr(&all, key);
            buf_lstr(&all, value);
        }
        kv_cursor_free(c);
    }
    kv_reader_free(t);
    return all;
}

static void test_beside_writers(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        char directory[512];
        struct kv_env *e;
        struct kv_copy *copy;
        struct fail fail = {0};
        struct prng r;
        bool done = false, only_one = seed % 3 == 0;
        prng_init(&r, seed);
        make_directory(directory, sizeof directory);
        struct kv_options o = {.directory = directory, .map_bytes = 64 << 20, .slots_max = SLOTS};
        assert_int_equal(kv_open(&o, &e, &fail), OK);
        for (int i = 0; i < 10; i++)
            write_some(e, &r, SLOTS - 2, 200);
        assert_int_equal(kv_copy_begin(e, NULL, &copy, &fail), OK);
        if (only_one)
            kv_copy_only(copy, 2, NULL);
        for (int after = 0; after < 3; after += done) {
            write_some(e, &r, done ? SLOTS : SLOTS - 1, seed == 1 && after == 1 ? 20000 : 50);
            assert_int_equal(kv_copy_step(copy, 8000, &done), OK);
        }
        struct buf is = content_of(e, only_one ? 2 : 0, only_one ? 3 : SLOTS),
                   copied = content_of(kv_copy_env(copy), 0, SLOTS);
        assert_true(is.n > 0 && bytes_equal(buf_bytes(&is), buf_bytes(&copied)));
        buf_free(&is);
        buf_free(&copied);
        kv_close(kv_copy_end(copy, false));
        write_some(e, &r, SLOTS, 50);
        kv_close(e);
        remove_directory(directory);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_beside_writers)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
