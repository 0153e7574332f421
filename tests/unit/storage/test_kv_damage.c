/* Whatever happens to a page of an environment, each answer is right or an error, also after more
 * has been written. HELENUS_TRIALS sets how many random damages are tried. */
/* Tiers: rest, and rest with sanitizers. */
#include "tests/unit/storage/fixture.h"

#include "cql/base/prng.h"
#include "storage/kv/kv_meta.h"
#include "storage/kv/kv_patch.h"
#include "storage/kv/kv_priv.h"

#include <fcntl.h>
#include <sys/stat.h>

enum { SLOTS = 3, KEYS = 1500, PAGE = 4096, SECTOR = 512, VALUE_MAX = 9000, FILES = 3 };

static const char *const names[FILES] = {"data.mdb", KV_SUMS_FILE, KV_SUMS_LOG_FILE};

/* The files, and what they hold: for each key how often it was written, or 0. */
struct image {
    struct buf files[FILES];
    uint32_t versions[SLOTS][KEYS];
};

struct world {
    char directory[256];
    struct kv_env *env;
    struct prng random;
    uint32_t writes;
    struct image now;
};

/* Keys are long, so that trees have three levels. */
static struct bytes key_of(uint32_t i, uint8_t *to)
{
    size_t n = 4 + i * 7 % 300;
    store_be32(memset(to, 'k', n), i);
    return bytes_of(to, n);
}

/* Versions of a value have the same length. One in eight has pages of its own. */
static struct bytes payload_of(uint32_t i, uint32_t version, uint8_t *to)
{
    size_t n = i % 64 == 0 ? VALUE_MAX : i % 8 == 0 ? 3000 : 4 + i % 50;
    store_be32(memset(to, (int)version, n), version);
    return bytes_of(to, n);
}

static err_t open_env(struct world *w)
{
    struct arena a;
    arena_init(&a, 0);
    struct fail fail = {.arena = &a};
    struct kv_options o = {.directory = w->directory, .map_bytes = 64 << 20, .slots_max = SLOTS};
    w->env = NULL;
    err_t err = kv_open(&o, &w->env, &fail);
    arena_free(&a);
    return err;
}

static err_t change(struct world *w, struct kv_txn *t, uint32_t slot, uint32_t i, bool deletes)
{
    uint8_t k[KV_KEY_MAX], p[VALUE_MAX];
    struct bytes key = key_of(i, k);
    uint32_t *version = &w->now.versions[slot][i];
    if (deletes) {
        err_t err = kv_del(t, slot, key);
        assert_true(err == ERR_CORRUPT || err == (*version ? OK : ERR_NOT_FOUND));
        *version = 0;
        return err == ERR_NOT_FOUND ? OK : err;
    }
    struct buf value = {0};
    value_encode(&value, key, payload_of(i, *version = ++w->writes, p), false);
    err_t err = kv_put(t, slot, key, buf_bytes(&value));
    buf_free(&value);
    return err;
}

/* One transaction of so many runs of puts or deletes. */
static err_t write_some(struct world *w, size_t runs)
{
    struct kv_txn *t;
    struct image before = w->now;
    TRY(kv_write_begin(w->env, &t));
    err_t err = OK;
    for (uint32_t slot = 0; slot < SLOTS && err == OK; slot++)
        err = kv_slot_create(t, slot);
    for (; runs > 0 && err == OK; runs--) {
        uint32_t slot = (uint32_t)prng_below(&w->random, SLOTS);
        uint32_t i = (uint32_t)prng_below(&w->random, KEYS);
        uint32_t end = i + 1 + (uint32_t)prng_below(&w->random, 60);
        bool deletes = prng_below(&w->random, 4) == 0;
        if (slot == SLOTS - 1 && prng_below(&w->random, 10) == 0) {
            err = kv_slot_empty(t, slot);
            memset(w->now.versions[slot], 0, sizeof w->now.versions[slot]);
        }
        for (; i < end && i < KEYS && err == OK; i++)
            err = change(w, t, slot, i, deletes);
    }
    if (err != OK) {
        kv_write_abort(t);
        w->now = before;
        return err;
    }
    return kv_write_commit(t);
}

/* --- Files ------------------------------------------------------------------------------------ */

static int open_file(const struct world *w, size_t file, int flags)
{
    char path[300];
    snprintf(path, sizeof path, "%s/%s", w->directory, names[file]);
    int fd = open(path, flags, 0600);
    assert_true(fd >= 0);
    return fd;
}

static struct image take_image(const struct world *w)
{
    struct image image = w->now;
    for (size_t i = 0; i < FILES; i++) {
        struct stat st;
        int fd = open_file(w, i, O_RDONLY);
        assert_int_equal(fstat(fd, &st), 0);
        size_t n = (size_t)st.st_size;
        assert_int_equal(read(fd, buf_extend(&image.files[i], n), n), n);
        close(fd);
    }
    return image;
}

static void put_file(const struct world *w, size_t file, struct bytes content)
{
    int fd = open_file(w, file, O_WRONLY | O_CREAT | O_TRUNC);
    assert_int_equal(write(fd, content.p, content.n), content.n);
    close(fd);
}

static void put_image(struct world *w, const struct image *image)
{
    memcpy(w->now.versions, image->versions, sizeof image->versions);
    for (size_t i = 0; i < FILES; i++)
        put_file(w, i, buf_bytes(&image->files[i]));
}

static void image_free(struct image *image)
{
    for (size_t i = 0; i < FILES; i++)
        buf_free(&image->files[i]);
}

static void overwrite(const struct world *w, size_t file, size_t at, const void *p, size_t n)
{
    int fd = open_file(w, file, O_WRONLY);
    assert_int_equal(pwrite(fd, p, n, (off_t)at), n);
    close(fd);
}

/* --- Answers ---------------------------------------------------------------------------------- */

/* Returns 1 for a value that is reported as damaged. */
static size_t check_value(const struct world *w, uint32_t slot, uint32_t i, struct bytes value)
{
    uint8_t k[KV_KEY_MAX], p[VALUE_MAX];
    struct bytes payload;
    assert_int_not_equal(w->now.versions[slot][i], 0);
    if (value_decode(key_of(i, k), value, &payload) != OK)
        return 1;
    assert_true(bytes_equal(payload, payload_of(i, w->now.versions[slot][i], p)));
    return 0;
}

static size_t check_scan(const struct world *w, struct kv_txn *t, uint32_t slot, int step)
{
    uint8_t k[KV_KEY_MAX];
    struct kv_cursor *c = NULL;
    struct bytes key, value;
    size_t errors = 0;
    err_t err = kv_cursor_new(t, slot, &c);
    if (err == OK)
        err = step > 0 ? kv_seek(c, key_of(0, k), &key, &value) : kv_last(c, &key, &value);
    for (uint32_t i = step > 0 ? 0 : KEYS - 1; i < KEYS && err != ERR_CORRUPT;
         i += (uint32_t)step) {
        if (w->now.versions[slot][i] == 0)
            continue;
        assert_int_equal(err, OK);
        assert_true(bytes_equal(key, key_of(i, k)));
        errors += check_value(w, slot, i, kv_cursor_checked(c, key, value));
        err = step > 0 ? kv_next(c, &key, &value) : kv_prev(c, &key, &value);
    }
    assert_true(err == ERR_NOT_FOUND || err == ERR_CORRUPT);
    kv_cursor_free(c);
    return errors + (err == ERR_CORRUPT);
}

static size_t check_slot(const struct world *w, struct kv_txn *t, uint32_t slot)
{
    size_t errors = check_scan(w, t, slot, 1) + check_scan(w, t, slot, -1);
    for (uint32_t i = 0; i < KEYS; i++) {
        uint8_t k[KV_KEY_MAX];
        struct bytes value;
        err_t err = kv_get(t, slot, key_of(i, k), &value);
        if (err == ERR_NOT_FOUND)
            assert_int_equal(w->now.versions[slot][i], 0);
        else
            errors += err == OK ? check_value(w, slot, i, value) : 1;
    }
    return errors;
}

/* Reads all, as a reader or as the writer. Returns how many answers were errors. */
static size_t check_all(const struct world *w, bool as_writer)
{
    struct kv_txn *t;
    size_t errors = 0;
    if (as_writer && kv_write_begin(w->env, &t) != OK)
        return 1;
    if (!as_writer) {
        assert_int_equal(kv_reader_new(w->env, &t), OK);
        assert_int_equal(kv_reader_renew(t), OK);
    }
    for (uint32_t slot = 0; slot < SLOTS; slot++)
        errors += check_slot(w, t, slot);
    (as_writer ? kv_write_abort : kv_reader_free)(t);
    return errors;
}

/* --- The pages in use, by kind ---------------------------------------------------------------- */

enum { OF_META, OF_NAMES, OF_FREE, OF_BRANCH, OF_LEAF, OF_VALUE, KINDS };

struct census {
    struct kv_walk walk;
    struct buf pages[KINDS];
    size_t unknown;
};

static void count_page(struct kv_walk *w, uint64_t number, int kind)
{
    struct census *c = (struct census *)w;
    c->unknown += kv_sums_get(&w->file->sums, number) == KV_SUM_UNKNOWN;
    buf_be64(&c->pages[kind], number);
}

static const uint8_t *on_page(struct kv_walk *w, uint64_t number, enum kv_page_flags flags,
                              enum kv_tree_kind kind)
{
    count_page(w, number,
               kind == KV_TREE_NAMES  ? OF_NAMES
               : kind == KV_TREE_FREE ? OF_FREE
               : flags == KV_LEAF     ? OF_LEAF
                                      : OF_BRANCH);
    return kv_page_check_now(w->file, number, flags, kind);
}

static bool on_value(struct kv_walk *w, uint64_t number, struct bytes value, enum kv_tree_kind kind)
{
    count_page(w, number, kind == KV_TREE_FREE ? OF_FREE : OF_VALUE);
    return kv_value_is_current(w->file, number, value, kind, NULL);
}

/* All pages must pass their checks. */
static struct census take_census(const struct world *w)
{
    struct census c = {
        .walk = {.file = &w->env->file, .page = on_page, .value = on_value, .enters_slots = true}};
    assert_int_equal(kv_walk(&c.walk, kv_sealed_free(w->env)), OK);
    assert_int_equal(kv_walk(&c.walk, kv_sealed_names(w->env)), OK);
    buf_be64(&c.pages[OF_META], 0);
    buf_be64(&c.pages[OF_META], 1);
    return c;
}

static void census_free(struct census *c)
{
    for (size_t i = 0; i < KINDS; i++)
        buf_free(&c->pages[i]);
}

static size_t count_unknown(const struct world *w)
{
    struct census c = take_census(w);
    census_free(&c);
    return c.unknown;
}

/* --- Tests ------------------------------------------------------------------------------------ */

static int setup(void **state)
{
    struct world *w = *state = calloc(1, sizeof *w);
    make_directory(w->directory, sizeof w->directory);
    prng_init(&w->random, 1);
    assert_int_equal(open_env(w), OK);
    assert_int_equal(write_some(w, 80), OK);
    assert_int_equal(write_some(w, 80), OK);
    return 0;
}

static int teardown(void **state)
{
    struct world *w = *state;
    kv_close(w->env);
    remove_directory(w->directory);
    free(w);
    return 0;
}

static void reopen(struct world *w)
{
    kv_close(w->env);
    assert_int_equal(open_env(w), OK);
}

static void test_every_page_gets_its_checksum_at_its_commit(void **state)
{
    struct world *w = *state;
    struct kv_txn *reader = NULL;
    for (int i = 0; i < 300; i++) {
        /* A reader makes the lists of free pages pile up. */
        if (i % 50 == 10) {
            assert_int_equal(kv_reader_new(w->env, &reader), OK);
            assert_int_equal(kv_reader_renew(reader), OK);
        }
        if (i % 50 == 30)
            kv_reader_free(reader);
        if (i % 50 == 45)
            reopen(w);
        assert_int_equal(write_some(w, i % 20 ? 1 + (size_t)i % 5 : 100), OK);
        assert_int_equal(count_unknown(w), 0);
    }
    assert_int_equal(check_all(w, false), 0);
}

/* After a power loss data.sum may lack all that its log has, and the log its last commit. */
static void test_checksums_outlive_a_crash(void **state)
{
    struct world *w = *state;
    struct image synced = take_image(w);
    for (int i = 0; i < 3; i++)
        assert_int_equal(write_some(w, 2), OK);
    struct image logged = take_image(w);
    assert_true(logged.files[2].n > synced.files[2].n);
    assert_int_equal(write_some(w, 2), OK);
    kv_close(w->env);
    put_file(w, 1, buf_bytes(&synced.files[1]));
    put_file(w, 2, buf_bytes(&logged.files[2]));
    assert_int_equal(open_env(w), OK);
    assert_int_equal(count_unknown(w), 0);
    image_free(&synced);
    image_free(&logged);
}

/* As when an older release has written to the file. */
static void test_checksums_that_are_behind_are_made_again(void **state)
{
    struct world *w = *state;
    struct image old = take_image(w);
    for (int i = 0; i < 5; i++)
        assert_int_equal(write_some(w, 40), OK);
    kv_close(w->env);
    for (size_t i = 1; i < FILES; i++)
        put_file(w, i, buf_bytes(&old.files[i]));
    assert_int_equal(open_env(w), OK);
    assert_true(count_unknown(w) > 100);
    reopen(w);
    assert_int_equal(count_unknown(w), 0);
    assert_int_equal(check_all(w, true), 0);
    image_free(&old);
}

static void test_a_lost_meta_page_is_written_again(void **state)
{
    struct world *w = *state;
    for (int i = 0; i < 2; i++) {
        struct image old = take_image(w);
        assert_int_equal(write_some(w, 5), OK);
        kv_close(w->env);
        overwrite(w, 0, 0, old.files[0].p, 2 * PAGE);
        assert_int_equal(open_env(w), OK);
        assert_int_equal(check_all(w, false), 0);
        image_free(&old);
    }
}

/* The page may have been dropped from memory since its check, and read from the disk again. */
static void test_a_check_is_trusted_for_a_while_only(void **state)
{
    struct world *w = *state;
    kv_tell_time(w->env, 1000);
    struct census c = take_census(w);
    size_t at = load_be64(c.pages[OF_LEAF].p) * PAGE + KV_AT_LOWER;
    uint16_t lower = kv_u16(w->env->file.map + at) - 2;
    overwrite(w, 0, at, &lower, sizeof lower);
    kv_tell_time(w->env, 1030);
    assert_true(check_all(w, false) > 0 && kv_wants_patch(w->env));
    census_free(&c);
}

static void test_a_copy_has_checksums_and_copies_no_lost_value(void **state)
{
    struct world *w = *state;
    struct census c = take_census(w);
    struct fail fail = {0};
    struct kv_copy *copy;
    struct buf older = {0};
    uint8_t k[KV_KEY_MAX], p[VALUE_MAX];
    uint32_t i = 0;
    while (i % 8 || w->now.versions[0][i] == 0)
        i++;
    value_encode(&older, key_of(i, k), payload_of(i, w->writes + 1, p), false);
    overwrite(w, 0, load_be64(c.pages[OF_VALUE].p) * PAGE + KV_PAGE_HEAD, older.p, older.n);
    assert_int_equal(kv_copy_begin(w->env, NULL, &copy, &fail), OK);
    for (bool done = false; !done;)
        assert_int_equal(kv_copy_step(copy, 200000, &done), OK);
    assert_int_equal(kv_copy_swap(copy, &w->env), OK);
    kv_close(kv_copy_end(copy, false));
    reopen(w);
    assert_int_equal(count_unknown(w), 0);
    assert_int_equal(check_all(w, false), 3); /* two scans and a get */
    buf_free(&older);
    census_free(&c);
}

/* LMDB frees as many pages as a value's header says, whatever they hold. */
static void test_a_value_with_a_damaged_header_is_deleted(void **state)
{
    struct world *w = *state;
    struct census c = take_census(w);
    struct kv_txn *t;
    uint32_t pages = 40, i = 0;
    while (i % 8 || w->now.versions[0][i] == 0)
        i++;
    overwrite(w, 0, load_be64(c.pages[OF_VALUE].p) * PAGE + KV_AT_OVERFLOW_PAGES, &pages, 4);
    assert_int_equal(kv_write_begin(w->env, &t), OK);
    assert_int_equal(change(w, t, 0, i, true), OK);
    assert_int_equal(kv_write_commit(t), OK);
    for (int k = 0; k < 5; k++)
        assert_int_equal(write_some(w, 40), OK);
    assert_int_equal(check_all(w, false), 0);
    census_free(&c);
}

/* A leaf that becomes nearly empty takes entries of the one before, which no key has led to. */
static void test_a_damaged_neighbour_is_not_copied(void **state)
{
    struct world *w = *state;
    struct kv_txn *t;
    struct kv_path *p;
    uint8_t k[KV_KEY_MAX];
    assert_int_equal(kv_write_begin(w->env, &t), OK);
    assert_int_equal(kv_txn_path(t, 0, &p), OK);
    assert_int_equal(kv_path_seek(p, key_of(0, k)), OK);
    const uint8_t *node;
    do {
        node = kv_path_node(p);
        assert_int_equal(kv_path_step(p, 1), OK);
    } while (kv_path_leaf(p)->at > 0 || kv_path_leaf(p)->count < 10 || kv_path_leaf(p)[-1].at == 0);
    const struct kv_place second = *kv_path_leaf(p);
    kv_write_abort(t);
    struct bytes key = kv_node_key(node);
    assert_true(key.n > 4);
    /* The page has just passed its check, so only the commit can notice. */
    overwrite(w, 0, (size_t)(key.p + key.n - 1 - w->env->file.map), "j", 1);

    assert_int_equal(kv_write_begin(w->env, &t), OK);
    for (uint32_t i = 1; i + 1 < second.count; i++)
        assert_int_equal(
            change(w, t, 0, load_be32(kv_node_key(kv_page_node(second.page, i)).p), true), OK);
    kv_forget_checks(w->env);
    assert_int_equal(kv_write_commit(t), ERR_CORRUPT);
    kv_close(w->env);
    assert_int_equal(open_env(w), ERR_CORRUPT);
}

/* Returns false if the file has not changed. */
static bool damage(struct world *w, const struct image *now, const struct image *old, size_t file,
                   size_t page, size_t used)
{
    static const uint8_t zeros[SECTOR];
    struct bytes is = buf_bytes(&now->files[file]), was = buf_bytes(&old->files[file]);
    size_t at = page + prng_below(&w->random, prng_below(&w->random, 2) ? used : 64);
    uint8_t flipped = is.p[at] ^ (uint8_t)(1 << prng_below(&w->random, 8));
    size_t sector = at / SECTOR * SECTOR;
    switch (prng_below(&w->random, 10)) {
    case 0: put_file(w, file, bytes_of(is.p, at + 1)); return true;
    case 1: overwrite(w, file, sector, zeros, SECTOR); return true;
    case 2:
        if (sector + SECTOR <= was.n)
            overwrite(w, file, sector, was.p + sector, SECTOR);
        return sector + SECTOR <= was.n;
    case 3:
    case 4:
    case 5:
        if (page + PAGE <= was.n)
            overwrite(w, file, page, was.p + page, PAGE);
        return page + PAGE <= was.n;
    default: overwrite(w, file, at, &flipped, 1); return true;
    }
}

static bool damage_any(struct world *w, const struct census *c, const struct image *now,
                       const struct image *old)
{
    size_t kind = prng_below(&w->random, KINDS + 1);
    if (kind == KINDS) {
        size_t file = 1 + prng_below(&w->random, 2);
        return damage(w, now, old, file, 0, now->files[file].n);
    }
    size_t i = prng_below(&w->random, c->pages[kind].n / 8);
    return damage(w, now, old, 0, load_be64(c->pages[kind].p + 8 * i) * PAGE,
                  kind == OF_META ? KV_META_BYTES : PAGE);
}

static void test_no_damage_gives_a_wrong_answer(void **state)
{
    enum { ROUND = 25 };
    struct world *w = *state;
    size_t trials = getenv("HELENUS_TRIALS") ? strtoul(getenv("HELENUS_TRIALS"), NULL, 10) : 400;
    size_t noticed = 0;
    for (size_t done = 0; done < trials;) {
        struct image old = take_image(w);
        for (uint64_t i = prng_below(&w->random, 4); i < 4; i++)
            assert_int_equal(write_some(w, 1 + prng_below(&w->random, 20)), OK);
        struct image now = take_image(w);
        struct census c = take_census(w);
        kv_close(w->env);
        for (size_t end = done + ROUND; done < end; put_image(w, &now)) {
            if (!damage_any(w, &c, &now, &old))
                continue;
            err_t err = open_env(w);
            size_t errors = err != OK;
            if (err == OK && done % 3)
                errors += check_all(w, done % 3 == 1);
            for (int i = 0; i < 2 && err == OK; i++)
                errors += (err = write_some(w, 10)) != OK;
            assert_true(err == OK || err == ERR_CORRUPT);
            /* A commit that fails its seal is in the file, but readers never see it. */
            if (w->env && kv_last_commit(w->env) == w->env->sealed)
                errors += check_all(w, false);
            noticed += errors > 0;
            done++;
            kv_close(w->env);
        }
        assert_int_equal(open_env(w), OK);
        census_free(&c);
        image_free(&old);
        image_free(&now);
    }
    assert_true(noticed > trials / 3);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(test_every_page_gets_its_checksum_at_its_commit),
        TEST(test_checksums_outlive_a_crash),
        TEST(test_checksums_that_are_behind_are_made_again),
        TEST(test_a_lost_meta_page_is_written_again),
        TEST(test_a_check_is_trusted_for_a_while_only),
        TEST(test_a_copy_has_checksums_and_copies_no_lost_value),
        TEST(test_a_value_with_a_damaged_header_is_deleted),
        TEST(test_a_damaged_neighbour_is_not_copied),
        TEST(test_no_damage_gives_a_wrong_answer),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
