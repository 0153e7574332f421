/* The arithmetic of vector indexes: the rotation, codes and their scans, the selection of the least
 * values, and the order of candidates. */
#include "cql/base/hash.h"
#include "cql/base/prng.h"
#include "cql/data/nearest.h"
#include "cql/schema/index.h"
#include "storage/vectors/code.h"
#include "storage/vectors/least.h"
#include "storage/vectors/space.h"

#include <float.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

/* The checksum of the results of space_point(), code_make(), code_table_of() and the scans. It must
 * be the same on every processor. After changing one of these functions, enter the value that the
 * failing test prints. Stored codes are invalid after a change of the first two, so VERSION in
 * cache_file.c must then change too. */
#define RESULTS_CRC 0xd24b5d05u

static const uint32_t dimensions[] = {1,    2,    3,    7,    8,    9,    63,   64,  65,
                                      100,  127,  128,  129,  192,  320,  384,  768, 1000,
                                      1536, 2047, 2048, 2049, 3072, 4097, 8191, 8192};
enum { DIMENSIONS = sizeof dimensions / sizeof *dimensions };

static struct arena arena;
static struct prng random_numbers;

static int setup(void **state)
{
    (void)state;
    arena_init(&arena, 0);
    prng_init(&random_numbers, 1);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    arena_free(&arena);
    return 0;
}

/* The numbers are from -1 to 1, and need no rounding. */
static float *random_vector(uint32_t dimension)
{
    float *v = arena_array(&arena, float, dimension);
    for (uint32_t i = 0; i < dimension; i++)
        v[i] = (float)prng_below(&random_numbers, 1 << 21) / (1 << 20) - 1;
    return v;
}

static float *point_of(const struct vector_space *s, const float *vector)
{
    float *point = arena_array(&arena, float, s->width);
    space_point(s, vector, 1, point);
    return point;
}

static double distance(const float *a, const float *b, uint32_t count)
{
    double sum = 0;
    for (uint32_t i = 0; i < count; i++)
        sum += ((double)a[i] - (double)b[i]) * ((double)a[i] - (double)b[i]);
    return sqrt(sum);
}

static void assert_close(double a, double b)
{
    assert_true(fabs(a - b) <= 1e-5 * b);
}

static void the_rotation_keeps_lengths_and_distances(void **state)
{
    static const float origin[NEAR_DIMENSION_MAX];
    (void)state;
    for (const uint32_t *d = dimensions; d < dimensions + DIMENSIONS; d++) {
        struct vector_space s;
        space_init(&s, SIMILARITY_EUCLIDEAN, *d, *d);
        float *a = random_vector(*d), *b = random_vector(*d);
        assert_close(distance(point_of(&s, a), origin, s.width), distance(a, origin, *d));
        memcpy(s.center, random_vector(*d), *d * sizeof(float));
        assert_close(distance(point_of(&s, a), origin, s.width), distance(a, s.center, *d));
        assert_close(distance(point_of(&s, a), point_of(&s, b), s.width), distance(a, b, *d));
        space_free(&s);
    }
}

/* Checks a block against its single codes, and adds all results to the checksum. */
static void scan_both_ways(uint32_t dimension, uint32_t *crc)
{
    struct vector_space s;
    space_init(&s, SIMILARITY_EUCLIDEAN, dimension, dimension);
    uint32_t width = s.width;
    float *centroid = point_of(&s, random_vector(dimension));
    float *query = point_of(&s, random_vector(dimension));
    uint8_t *block = arena_array(&arena, uint8_t, code_block_bytes(width));
    uint8_t *bits = arena_array(&arena, uint8_t, width / 8);
    struct code_table table = code_table_of(query, width, &arena);
    struct code_scan scan = code_scan_of(&table, (float)dimension, 2);
    float singles[CODE_LANES], bounds[CODE_LANES];
    for (uint32_t lane = 0; lane < CODE_LANES; lane++) {
        float *point = lane == 0 ? centroid : point_of(&s, random_vector(dimension));
        struct code_factors f = code_make(point, centroid, width, bits);
        code_block_put(block, width, lane, bits, f);
        singles[lane] = code_scan_one(&scan, bits, f);
    }
    float limit = singles[prng_below(&random_numbers, CODE_LANES)];
    uint32_t within = code_scan_block(&scan, block, limit, bounds);
    assert_memory_equal(bounds, singles, sizeof bounds);
    for (uint32_t lane = 0; lane < CODE_LANES; lane++)
        assert_int_equal(within >> lane & 1, bounds[lane] <= limit);
    *crc = crc32c(*crc, query, width * sizeof *query);
    *crc = crc32c(*crc, block, code_block_bytes(width));
    *crc = crc32c(*crc, bounds, sizeof bounds);
    space_free(&s);
    arena_reset(&arena);
}

static void scans_give_the_same_results_everywhere(void **state)
{
    uint32_t crc = 0;
    (void)state;
    for (const uint32_t *d = dimensions; d < dimensions + DIMENSIONS; d++)
        scan_both_ways(*d, &crc);
    for (uint32_t d = 64; d <= NEAR_DIMENSION_MAX; d += 64) /* every width */
        scan_both_ways(d, &crc);
    if (crc != RESULTS_CRC)
        fail_msg("RESULTS_CRC would be 0x%08xu", crc);
}

/* Returns the dot product, which point_dots() must compute alike in each of its places. */
static int32_t point_dot(const int16_t *a, const int8_t *b, uint32_t width)
{
    int32_t dots[POINT_DOTS];
    point_dots(a, (const int8_t *[POINT_DOTS]){b, b, b, b}, width, dots);
    for (int i = 1; i < POINT_DOTS; i++)
        assert_int_equal(dots[i], dots[0]);
    return dots[0];
}

/* If all numbers of a point are equal, every table has its largest value for the same bits. */
static void the_largest_sums_do_not_overflow(void **state)
{
    enum { WIDTH = NEAR_DIMENSION_MAX };
    static float point[WIDTH], origin[WIDTH];
    static uint8_t bits[WIDTH / 8];
    static int16_t fine[WIDTH];
    static int8_t coarse[WIDTH];
    float bounds[CODE_LANES];
    (void)state;
    for (uint32_t i = 0; i < WIDTH; i++)
        point[i] = 1;
    uint8_t *block = arena_array(&arena, uint8_t, code_block_bytes(WIDTH));
    struct code_factors f = code_make(point, origin, WIDTH, bits);
    struct code_table table = code_table_of(point, WIDTH, &arena);
    struct code_scan scan = code_scan_of(&table, WIDTH, 0);
    for (uint32_t lane = 0; lane < CODE_LANES; lane++)
        code_block_put(block, WIDTH, lane, bits, f);
    assert_int_equal(code_scan_block(&scan, block, INFINITY, bounds), UINT32_MAX);
    for (uint32_t lane = 0; lane < CODE_LANES; lane++)
        assert_true(bounds[lane] == code_scan_one(&scan, bits, f) && fabsf(bounds[lane]) < 1);
    float scale = point_round_finely(point, WIDTH, fine) * point_round(point, WIDTH, coarse).scale;
    assert_close((double)scale * point_dot(fine, coarse, WIDTH), WIDTH);
}

static void dot_products_of_rounded_points_are_exact(void **state)
{
    static int16_t fine[NEAR_DIMENSION_MAX];
    static int8_t coarse[NEAR_DIMENSION_MAX];
    (void)state;
    for (uint32_t width = 128; width <= NEAR_DIMENSION_MAX; width += 64) {
        int32_t sum = 0;
        point_round_finely(random_vector(width), width, fine);
        point_round(random_vector(width), width, coarse);
        for (uint32_t i = 0; i < width; i++)
            sum += fine[i] * coarse[i];
        assert_int_equal(point_dot(fine, coarse, width), sum);
    }
}

static int by_value_and_id(const void *a, const void *b)
{
    const struct valued *x = a, *y = b;
    return x->value != y->value ? (x->value < y->value ? -1 : 1) : x->id < y->id ? -1 : 1;
}

static void the_least_values_are_those_of_a_sort(void **state)
{
    (void)state;
    for (uint32_t round = 0; round < 600; round++) {
        uint32_t count = (uint32_t)prng_below(&random_numbers, 2000);
        uint32_t wanted = 1 + (uint32_t)prng_below(&random_numbers, round % 7 ? 30 : 3000);
        struct valued *all = arena_array(&arena, struct valued, count + 1);
        struct least l = least_in(&arena, wanted);
        for (uint32_t i = 0; i < count; i++) {
            float any = *random_vector(1), place = (float)i;
            const float shapes[] = {any,    floorf(3 * any),       place,
                                    -place, fabsf(place - 1000.f), any < -0.9f ? -INFINITY : 0};
            all[i] = (struct valued){shapes[round % 6], i};
            least_add(&l, all[i].value, i);
        }
        least_sort(&l);
        qsort(all, count, sizeof *all, by_value_and_id);
        assert_int_equal(l.count, count < wanted ? count : wanted);
        assert_memory_equal(l.items, all, l.count * sizeof *all);
        assert_true(l.limit == (count < wanted ? INFINITY : all[wanted - 1].value));
        arena_reset(&arena);
    }
}

static void candidates_sort_by_descending_bound(void **state)
{
    static const float bounds[] = {INFINITY, FLT_MAX,       2,     1,  0.5f,     FLT_TRUE_MIN, 0,
                                   -0.f,     -FLT_TRUE_MIN, -0.5f, -1, -FLT_MAX, -INFINITY};
    struct bytes before = bytes_str("");
    struct candidate c;
    (void)state;
    for (size_t i = 0; i < sizeof bounds / sizeof *bounds; i++) {
        struct bytes key = bytes_str(i % 2 ? "" : "\xff\xff");
        struct buf b = buf_in(&arena);
        candidate_put(&b, (struct candidate){bounds[i], key});
        assert_true(bytes_compare(before, buf_bytes(&b)) < 0);
        before = buf_bytes(&b);
        assert_int_equal(candidate_read(before, &c), OK);
        assert_true(c.bound == bounds[i] && bytes_equal(c.key, key));
    }
    assert_int_equal(candidate_read(bytes_str("abc"), &c), ERR_CORRUPT);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(the_rotation_keeps_lengths_and_distances),
        TEST(scans_give_the_same_results_everywhere),
        TEST(the_largest_sums_do_not_overflow),
        TEST(dot_products_of_rounded_points_are_exact),
        TEST(the_least_values_are_those_of_a_sort),
        TEST(candidates_sort_by_descending_bound),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
