/* An exact search relies on its bounds: no row may be more similar than its candidate says, and no
 * other row more similar than the last candidate. Bounds are statistical, so a few may fail. */
/* Tiers: quick, and rest with sanitizers. */
#include "tests/unit/storage/vector_fixture.h"

enum { ROWS = 160, QUERIES = 8, PAIRS_PER_MISS = 10000 };

enum shape { PLAIN, CLUSTERED, FAR, TINY, HUGE, ANY_SIZE, DUPLICATES, SPARSE, UNUSUAL, SHAPES };
static const char *const shape_names[SHAPES] = {
    "plain", "clustered", "far", "tiny", "huge", "any size", "duplicates", "sparse", "unusual"};

struct tally {
    uint64_t pairs, misses;
};

static float *draw(struct vector_fixture *f, enum shape shape, uint32_t dimension)
{
    static const float unusual[] = {0, NAN, INFINITY, -INFINITY, 3e38f, 1e-45f};
    float *v = arena_array(&f->arena, float, dimension);
    uint32_t kind = (uint32_t)prng_below(&f->random, 12);
    float size = powf(10, shape == ANY_SIZE ? 24 * vectors_number(f) : (float)kind);
    for (uint32_t i = 0; i < dimension; i++) {
        float x = vectors_number(f), center = sinf((float)((kind + 1) * (i + 1)));
        switch (shape) {
        case CLUSTERED: v[i] = center + x / 100; break;
        case FAR: v[i] = 1e6f + x; break;
        case TINY: v[i] = x * 1e-12f / size; break;
        case HUGE: v[i] = x * 1e9f * size; break;
        case ANY_SIZE: v[i] = x * size; break;
        case DUPLICATES: v[i] = center; break;
        case SPARSE: v[i] = i == kind % dimension ? x : 0; break;
        case UNUSUAL: v[i] = kind < 6 && (kind == 0 || i == 0) ? unusual[kind] : x; break;
        default: v[i] = x;
        }
    }
    return v;
}

static void check_search(struct vector_fixture *f, const struct vector_rows *rows,
                         const struct nearest *question, struct tally *tally)
{
    struct vector_search *s = vector_search_begin(f->set, question, search_effort(1, 0, 0));
    if (s == NULL) { /* the caller then reads all rows */
        float squares = question->probe.squares;
        assert_false(squares > 1e-20f && squares < 1e20f);
        return;
    }
    assert_int_equal(vectors_finish(s), OK);
    struct candidates found = vector_search_result(s);
    bool is_listed[ROWS] = {false};
    float missed_bound = NAN;
    assert_true(found.more ? found.count >= question->wanted : found.count == ROWS);
    for (size_t i = 0; i < found.count; i++) {
        const struct candidate *c = &found.items[i];
        uint32_t row = vectors_row_of(c->key);
        assert_true(!is_listed[row] && c->bound <= (i ? c[-1].bound : INFINITY));
        is_listed[row] = true;
        /* Equal vectors have one code, so their misses are one event. */
        if (similarity_to(&question->probe, rows->values[row]) > c->bound) {
            tally->misses += c->bound != missed_bound;
            missed_bound = c->bound;
        }
    }
    for (uint32_t row = 0; row < ROWS; row++)
        tally->misses += !is_listed[row] && similarity_to(&question->probe, rows->values[row]) >
                                                found.items[found.count - 1].bound;
    tally->pairs += ROWS;
    vector_search_free(s);
}

/* Most queries are like the rows, and some are not. */
static void check_index(struct vector_rows rows, enum shape shape, uint32_t dimension,
                        struct tally *tally)
{
    static uint64_t seed;
    struct vector_fixture f;
    struct bytes values[ROWS];
    vectors_begin(&f, ++seed);
    if (seed % 2)
        disk_sim_set_cold(f.disk);
    for (uint32_t i = 0; i < ROWS; i++)
        values[i] = vectors_value(&f, draw(&f, shape, dimension), dimension);
    rows.values = values;
    vectors_index(&f, &rows);
    for (uint32_t i = 0; i < QUERIES; i++) {
        enum shape of_query = i % 4 == 3 ? prng_below(&f.random, SHAPES) : shape;
        float *floats = draw(&f, of_query, dimension);
        if (i % 4 == 0)
            vector_floats(values[prng_below(&f.random, ROWS)], floats);
        struct nearest q = vectors_question(rows.similarity, floats, dimension, i < 2 ? 5 : ROWS);
        check_search(&f, &rows, &q, tally);
    }
    vectors_end(&f);
}

static void check_similarity(enum similarity similarity)
{
    static const uint32_t dimensions[] = {1, 2, 3, 12, 100, 384, 1536};
    static const uint32_t books[][2] = {{0, 1}, {4, 1}, {5, 2}}; /* lists, copies */
    struct tally all = {0};
    for (enum shape shape = 0; shape < SHAPES; shape++)
        for (size_t d = 0; d < sizeof dimensions / sizeof *dimensions; d++)
            for (size_t b = 0; b < sizeof books / sizeof *books; b++) {
                struct vector_rows rows = {.similarity = similarity,
                                           .count = ROWS,
                                           .lists = books[b][0],
                                           .copies = books[b][1],
                                           .packed = ROWS * 3 / 4};
                uint64_t before = all.misses;
                check_index(rows, shape, dimensions[d], &all);
                if (all.misses > before + 1)
                    print_message("%s, %u dimensions, %u lists: %u misses\n", shape_names[shape],
                                  dimensions[d], rows.lists, (unsigned)(all.misses - before));
            }
    print_message("%u misses in %u pairs\n", (unsigned)all.misses, (unsigned)all.pairs);
    assert_true(all.misses * PAIRS_PER_MISS <= all.pairs);
}

static void cosine(void **state)
{
    (void)state;
    check_similarity(SIMILARITY_COSINE);
}

static void dot_product(void **state)
{
    (void)state;
    check_similarity(SIMILARITY_DOT_PRODUCT);
}

static void euclidean(void **state)
{
    (void)state;
    check_similarity(SIMILARITY_EUCLIDEAN);
}

/* The codes of groups cannot tell those of one tight cluster apart. */
static void writes_find_near_lists_in_tight_clusters(void **state)
{
    enum { COUNT = 32000, DIMENSION = 3, LISTS = 500, TRIES = 1000, NEAR_LISTS = 4 };
    struct vector_fixture f;
    float v[DIMENSION];
    uint32_t near = 0;
    (void)state;
    vectors_begin(&f, 1);
    struct bytes *values = arena_array(&f.arena, struct bytes, COUNT);
    for (uint32_t i = 0; i < COUNT; i++) {
        for (uint32_t k = 0; k < DIMENSION; k++)
            v[k] = vectors_number(&f) + (i % 4 ? 0 : 20);
        values[i] = vectors_value(&f, v, DIMENSION);
    }
    vectors_train(&f, &(struct vector_rows){SIMILARITY_EUCLIDEAN, values, COUNT, LISTS, 1, 0});
    const struct codebook *book = &f.generation->book;
    for (uint32_t i = 0; i < TRIES; i++) {
        struct codebook_query q;
        vector_floats(values[i], v);
        struct probe probe = probe_of(SIMILARITY_EUCLIDEAN, v, DIMENSION);
        assert_true(codebook_query(book, &probe, &f.arena, &q));
        float own = codebook_distance(&q, codebook_code(book, values[i], &f.arena).lists[0]);
        uint32_t nearer = 0;
        for (uint32_t list = 0; list < book->centroids.count; list++)
            nearer += codebook_distance(&q, list) < own;
        near += nearer < NEAR_LISTS;
    }
    assert_in_range(near, TRIES * 99 / 100, TRIES);
    vectors_end(&f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(cosine), cmocka_unit_test(dot_product),
                                       cmocka_unit_test(euclidean),
                                       cmocka_unit_test(writes_find_near_lists_in_tight_clusters)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
