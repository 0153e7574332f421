/* Base64 in both alphabets. */
#include "cql/base/base64.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define ALPHANUMERICS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"

static const char *const alphabets[] = {[BASE64_STANDARD] = ALPHANUMERICS "+/",
                                        [BASE64_FOR_URLS] = ALPHANUMERICS "-_"};

/* RFC 4648, section 10. */
static void test_vectors(void **state)
{
    (void)state;
    static const char *const encoded[] = {"", "Zg", "Zm8", "Zm9v", "Zm9vYg", "Zm9vYmE", "Zm9vYmFy"};
    for (size_t n = 0; n <= 6; n++) {
        char digits[9] = {0};
        uint8_t data[7] = {0};
        base64_encode(BASE64_STANDARD, bytes_of("foobar", n), digits);
        assert_string_equal(digits, encoded[n]);
        assert_int_equal(base64_decode(BASE64_STANDARD, bytes_str(digits), data), strlen(digits));
        assert_true(bytes_equal_str(bytes_of("foobar", n), (const char *)data));
    }
}

static void test_each_character_at_each_position(void **state)
{
    (void)state;
    for (enum base64_alphabet alphabet = 0; alphabet <= BASE64_FOR_URLS; alphabet++) {
        for (size_t i = 0; i < 256 * 8; i++) {
            char digits[] = "Zm9vYmFy", again[8];
            uint8_t data[6];
            digits[i % 8] = (char)(i / 8);
            bool is_digit = memchr(alphabets[alphabet], digits[i % 8], 64);
            assert_int_equal(base64_decode(alphabet, bytes_of(digits, 8), data),
                             is_digit ? 8 : i % 8);
            if (is_digit) {
                base64_encode(alphabet, bytes_of(data, 6), again);
                assert_memory_equal(again, digits, 8);
            }
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_vectors),
        cmocka_unit_test(test_each_character_at_each_position),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
