/* Damaged files of vector indexes give ERR_CORRUPT or the right data. Wrong bytes that have a right
 * checksum at least do not crash a reader. */
#include "tests/unit/storage/vector_fixture.h"

#include "cql/base/hash.h"

enum { DIMENSION = 12 };

static struct vector_fixture f;
static const struct cache_name segment_file = {"segment"};

static int setup(void **state)
{
    (void)state;
    vectors_begin(&f, 1);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    vectors_end(&f);
    return 0;
}

static struct bytes stored(void)
{
    return disk_sim_content(f.disk, VECTORS_PATH "/segment");
}

static void flip(struct bytes b, size_t at)
{
    ((uint8_t *)(uintptr_t)b.p)[at] ^= (uint8_t)(1 << at % 8);
}

static void overwrite(const char *path, struct bytes content)
{
    struct disk *disk = disk_sim_disk(f.disk);
    struct disk_file *file;
    assert_int_equal(disk->ops->open(disk, path, true, &file), OK);
    assert_int_equal(content.n ? disk->ops->write(file, 0, content) : OK, OK);
    disk->ops->close(file);
}

/* Returns the next place to damage: all near the ends of a file, and some in each page. */
static size_t next_place(size_t at, size_t size)
{
    enum { END_BYTES = 300, STEP = 97 };
    return at < END_BYTES || at + END_BYTES + STEP >= size ? at + 1 : at + STEP;
}

/* --- Cache files ------------------------------------------------------------------------------ */

static err_t load(const struct cache_name *name, struct bytes expected)
{
    struct cache_file file;
    err_t err = cache_file_load(&f.directory, name, &file);
    assert_true(err != OK || bytes_equal(file.content, expected));
    cache_file_close(&file);
    return err;
}

static struct bytes save_random(size_t size)
{
    uint8_t *p = arena_alloc(&f.arena, size + 1);
    for (size_t i = 0; i < size; i++)
        p[i] = (uint8_t)prng_u64(&f.random);
    assert_int_equal(cache_file_save(&f.directory, &segment_file, bytes_of(p, size)), OK);
    assert_int_equal(load(&segment_file, bytes_of(p, size)), OK);
    return bytes_of(p, size);
}

static void a_damaged_or_cut_file_is_refused(void **state)
{
    static const size_t sizes[] = {
        0, 1, 500, CACHE_PAGE_BYTES - 1, CACHE_PAGE_BYTES, 2 * CACHE_PAGE_BYTES + 1};
    (void)state;
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        struct bytes content = save_random(sizes[i]), whole = arena_dup(&f.arena, stored());
        for (size_t at = 0; at < whole.n; at = next_place(at, whole.n)) {
            flip(stored(), at);
            assert_int_equal(load(&segment_file, content), ERR_CORRUPT);
            flip(stored(), at);
        }
        for (size_t n = 0; n < whole.n; n = next_place(n, whole.n)) {
            overwrite(VECTORS_PATH "/segment", bytes_of(whole.p, n));
            assert_int_equal(load(&segment_file, content), ERR_CORRUPT);
        }
    }
}

static void damage_affects_only_its_page(void **state)
{
    enum { PAGES = 4 };
    struct cache_file file;
    (void)state;
    size_t size = save_random((size_t)PAGES * CACHE_PAGE_BYTES).n;
    for (size_t bad = 0; bad < PAGES; bad++) {
        flip(stored(), bad * CACHE_PAGE_BYTES);
        assert_int_equal(cache_file_open(&f.directory, &segment_file, &file), OK);
        for (size_t page = 0; page < PAGES; page++)
            assert_int_equal(
                cache_file_need(&file, page * CACHE_PAGE_BYTES, CACHE_PAGE_BYTES, true),
                page == bad ? ERR_CORRUPT : OK);
        assert_int_equal(cache_file_need(&file, size, 1, true), ERR_CORRUPT);
        assert_int_equal(cache_file_need(&file, 1, UINT64_MAX, true), ERR_CORRUPT);
        cache_file_close(&file);
        flip(stored(), bad * CACHE_PAGE_BYTES);
    }
}

static void a_file_is_valid_only_under_its_name(void **state)
{
    (void)state;
    struct bytes content = save_random(100);
    overwrite(VECTORS_PATH "/other", arena_dup(&f.arena, stored()));
    assert_int_equal(load(&(struct cache_name){"other"}, content), ERR_CORRUPT);
}

/* --- Segments and codebooks ------------------------------------------------------------------- */

static float query[DIMENSION] = {1, 2, 3};

/* Leaves the segment's file closed. */
static void index_rows(enum similarity similarity, uint32_t count)
{
    struct bytes *values = arena_array(&f.arena, struct bytes, count);
    float floats[DIMENSION];
    for (uint32_t row = 0; row < count; row++) {
        for (uint32_t i = 0; i < DIMENSION; i++)
            floats[i] = row == 1 ? NAN : vectors_number(&f);
        values[row] = vectors_value(&f, floats, DIMENSION);
    }
    vectors_index(&f, &(struct vector_rows){similarity, values, count, 6, 2, count});
    vector_set_unref(f.set);
    f.set = NULL;
}

/* Opens the segment and searches all its lists. Gives a checksum of the candidates. */
static err_t search_segment(uint32_t *crc)
{
    struct segment *segment;
    f.generation->is_broken = false;
    TRY(segment_open(&f.directory, &segment_file, &f.generation->book, 1, &segment));
    struct vector_set *set = vector_set_of_segments(f.generation, &segment, 1);
    struct nearest question = vectors_question(SIMILARITY_COSINE, query, DIMENSION, 10);
    struct vector_search *s = vector_search_begin(set, &question, search_effort(1, 0, 0));
    err_t err = vectors_finish(s);
    struct candidates found = err == OK ? vector_search_result(s) : (struct candidates){0};
    assert_int_equal(f.generation->is_broken, err != OK);
    *crc = 0;
    for (size_t i = 0; i < found.count; i++) {
        *crc = crc32c(*crc, &found.items[i].bound, sizeof(float));
        *crc = crc32c(*crc, found.items[i].key.p, found.items[i].key.n);
    }
    vector_search_free(s);
    vector_set_unref(set);
    segment_unref(segment);
    return err;
}

static void a_damaged_or_cut_segment_is_refused(void **state)
{
    uint32_t crc, again;
    (void)state;
    index_rows(SIMILARITY_COSINE, 700);
    struct bytes whole = arena_dup(&f.arena, stored());
    assert_true(whole.n > 3 * CACHE_PAGE_BYTES);
    assert_int_equal(search_segment(&crc), OK);
    for (size_t at = 0; at < whole.n; at = next_place(at, whole.n)) {
        flip(stored(), at);
        assert_int_equal(search_segment(&again), ERR_CORRUPT);
        flip(stored(), at);
    }
    assert_true(search_segment(&again) == OK && again == crc);
    for (size_t n = 0; n < whole.n; n = next_place(n, whole.n)) {
        overwrite(VECTORS_PATH "/segment", bytes_of(whole.p, n));
        assert_int_equal(search_segment(&again), ERR_CORRUPT);
    }
}

static void search_wrong_content(struct bytes content)
{
    uint32_t crc;
    assert_int_equal(cache_file_save(&f.directory, &segment_file, content), OK);
    err_t err = search_segment(&crc);
    assert_true(err == OK || err == ERR_CORRUPT);
}

static void a_wrong_segment_with_right_checksums_is_harmless(void **state)
{
    struct cache_file file;
    (void)state;
    index_rows(SIMILARITY_COSINE, 40);
    assert_int_equal(cache_file_load(&f.directory, &segment_file, &file), OK);
    struct bytes content = arena_dup(&f.arena, file.content);
    cache_file_close(&file);
    for (size_t at = 0; at < content.n; at++) {
        flip(content, at);
        search_wrong_content(content);
        flip(content, at);
        search_wrong_content(bytes_of(content.p, at));
    }
}

/* A codebook that is accepted must be usable. */
static err_t decode_and_use(struct bytes encoded, struct buf *again)
{
    struct codebook book = {0};
    struct cur c = cur_of(encoded);
    struct probe probe = probe_of(SIMILARITY_DOT_PRODUCT, query, DIMENSION);
    struct codebook_query q;
    space_init(&book.space, probe.similarity, DIMENSION, f.generation->id);
    err_t err = codebook_decode(&c, &book);
    if (err == OK) {
        struct coded coded = codebook_code(&book, vectors_value(&f, query, DIMENSION), &f.arena);
        assert_true(coded.count > 0 && coded.lists[0] < book.centroids.count);
        assert_true(codebook_query(&book, &probe, &f.arena, &q));
        struct least lists = codebook_rank(&q, 2, &f.arena);
        for (uint32_t i = 0; i < lists.count; i++)
            assert_true(lists.items[i].id < book.centroids.count);
        again->n = 0;
        codebook_encode(&book, again);
    }
    codebook_free(&book);
    arena_reset(&f.arena);
    return err;
}

static void a_damaged_codebook_is_refused_or_harmless(void **state)
{
    struct buf encoded = {0}, again = {0};
    (void)state;
    index_rows(SIMILARITY_DOT_PRODUCT, 400);
    codebook_encode(&f.generation->book, &encoded);
    assert_int_equal(decode_and_use(buf_bytes(&encoded), &again), OK);
    assert_true(bytes_equal(buf_bytes(&encoded), buf_bytes(&again)));
    for (size_t at = 0; at < encoded.n; at++) {
        const uint8_t right = encoded.p[at], wrong[] = {0, 0x7f, 0xff, right ^ 1};
        assert_int_equal(decode_and_use(bytes_of(encoded.p, at), &again), ERR_CORRUPT);
        for (size_t i = 0; i < sizeof wrong; i++) {
            encoded.p[at] = wrong[i];
            err_t err = decode_and_use(buf_bytes(&encoded), &again);
            assert_true(err == OK || err == ERR_CORRUPT);
        }
        encoded.p[at] = right;
    }
    buf_free(&encoded);
    buf_free(&again);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_damaged_or_cut_file_is_refused),
        TEST(damage_affects_only_its_page),
        TEST(a_file_is_valid_only_under_its_name),
        TEST(a_damaged_or_cut_segment_is_refused),
        TEST(a_wrong_segment_with_right_checksums_is_harmless),
        TEST(a_damaged_codebook_is_refused_or_harmless),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
