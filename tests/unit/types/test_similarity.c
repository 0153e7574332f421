/* Which vectors an index can rank. */
#include "cql/types/similarity.h"

#include <math.h>
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { DIMENSION = 19 };

/* Some places are read eight at a time, and the last ones singly. */
static void one_element_decides_at_any_place(void **state)
{
    static const struct {
        float element;
        bool by_cosine, by_others;
    } cases[] = {{-1, true, true},      {1e17f, true, true},   {-0.0f, false, true},
                 {1e-30f, false, true}, {2e17f, false, false}, {-INFINITY, false, false},
                 {NAN, false, false}};
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        for (size_t place = 0; place < DIMENSION; place++) {
            uint8_t value[4 * DIMENSION] = {0};
            struct bytes v = bytes_of(value, sizeof value);
            uint32_t bits;
            memcpy(&bits, &cases[i].element, sizeof bits);
            store_be32(value + 4 * place, bits);
            assert_int_equal(vector_is_zero(v), cases[i].element == 0);
            assert_int_equal(vector_is_rankable(v, SIMILARITY_COSINE), cases[i].by_cosine);
            assert_int_equal(vector_is_rankable(v, SIMILARITY_EUCLIDEAN), cases[i].by_others);
        }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(one_element_decides_at_any_place)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
