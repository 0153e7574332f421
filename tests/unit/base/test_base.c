/* The base library: buffers and cursors on hostile bytes, arena, map, checksums, generator. */
#include "cql/base/amount.h"
#include "cql/base/arena.h"
#include "cql/base/buf.h"
#include "cql/base/hash.h"
#include "cql/base/map.h"
#include "cql/base/md5.h"
#include "cql/base/prng.h"
#include "cql/base/sha256.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static void test_crc32c_of_the_check_string(void **state)
{
    (void)state;
    /* The check value of CRC-32C in the catalogue of parametrised CRC algorithms. */
    assert_int_equal(crc32c(0, "123456789", 9), 0xE3069283);
    uint32_t in_two = crc32c(crc32c(0, "1234", 4), "56789", 5);
    assert_int_equal(in_two, 0xE3069283);
    uint8_t bytes[2000];
    uint32_t by_one = 0;
    /* However many bytes are taken together, and however long the tail is. */
    for (size_t n = 0; n < sizeof bytes; n++) {
        assert_int_equal(crc32c(0, bytes, n), by_one);
        bytes[n] = (uint8_t)(n * 71 + 13);
        by_one = crc32c(by_one, bytes + n, 1);
    }
}

static void test_varints_round_trip(void **state)
{
    (void)state;
    struct prng r;
    prng_init(&r, 1);
    struct buf b = {0};
    uint64_t values[200];
    for (int i = 0; i < 200; i++) {
        values[i] = prng_u64(&r) >> prng_below(&r, 64);
        buf_varint(&b, values[i]);
        buf_zigzag(&b, (int64_t)values[i]);
        buf_zigzag(&b, -(int64_t)(values[i] >> 1));
    }
    struct cur c = cur_of(buf_bytes(&b));
    for (int i = 0; i < 200; i++) {
        assert_true(cur_varint(&c) == values[i]);
        assert_true(cur_zigzag(&c) == (int64_t)values[i]);
        assert_true(cur_zigzag(&c) == -(int64_t)(values[i] >> 1));
    }
    assert_true(cur_ok(&c) && cur_at_end(&c));
    buf_free(&b);
}

/* Whether there is room behind a number to read it at once or not, and wherever it is cut. */
static void test_varints_at_the_end(void **state)
{
    (void)state;
    for (unsigned bits = 0; bits < 64; bits++) {
        uint64_t v = UINT64_MAX >> bits;
        struct buf b = {0};
        buf_varint(&b, v);
        for (size_t behind = 0; behind < 10; behind++) {
            uint8_t *exact = malloc(b.n + behind);
            memcpy(exact, b.p, b.n);
            memset(exact + b.n, behind & 1 ? 0xff : 0, behind);
            struct cur c = cur_of(bytes_of(exact, b.n + behind));
            assert_true(cur_varint(&c) == v);
            assert_int_equal(cur_left(&c), behind);
            c = cur_of(bytes_of(exact, b.n - 1));
            assert_true(cur_varint(&c) == 0 && !cur_ok(&c));
            free(exact);
        }
        buf_free(&b);
    }
}

static void test_bytes_are_ordered_as_by_memcmp(void **state)
{
    (void)state;
    struct prng r;
    prng_init(&r, 3);
    for (int i = 0; i < 20000; i++) {
        uint8_t a[20], b[20];
        size_t an = prng_below(&r, 21), bn = prng_below(&r, 21), n = an < bn ? an : bn;
        for (size_t k = 0; k < 20; k++) {
            a[k] = (uint8_t)prng_below(&r, 256);
            b[k] = prng_below(&r, 12) ? a[k] : (uint8_t)prng_below(&r, 256);
        }
        int c = memcmp(a, b, n), got = bytes_compare(bytes_of(a, an), bytes_of(b, bn));
        if (c == 0)
            c = (an > bn) - (an < bn);
        assert_int_equal((got > 0) - (got < 0), (c > 0) - (c < 0));
    }
}

static void test_cursor_stays_in_bounds(void **state)
{
    (void)state;
    static const uint8_t endless[11] = {0xff, 0xff, 0xff, 0xff, 0xff, 0xff,
                                        0xff, 0xff, 0xff, 0xff, 0xff};
    struct cur c = cur_of(bytes_of(endless, sizeof endless));
    cur_varint(&c);
    assert_false(cur_ok(&c));
    static const uint8_t lying[2] = {200, 1};
    c = cur_of(bytes_of(lying, sizeof lying));
    assert_true(bytes_is_null(cur_lstr(&c)));
    assert_false(cur_ok(&c));
    assert_int_equal(cur_be32(&c), 0);
    assert_true(cur_at_end(&c));
}

static void test_arena_keeps_what_it_gave(void **state)
{
    (void)state;
    struct arena a;
    arena_init(&a, 512);
    for (int round = 0; round < 3; round++) {
        struct bytes kept[100];
        char text[600];
        for (int i = 0; i < 100; i++) {
            int n = snprintf(text, sizeof text, "%d:%0*d", i, i * 5, i);
            kept[i] = arena_dup(&a, bytes_of(text, (size_t)n));
            assert_int_equal((uintptr_t)kept[i].p % 16, 0);
        }
        for (int i = 0; i < 100; i++) {
            int n = snprintf(text, sizeof text, "%d:%0*d", i, i * 5, i);
            assert_true(bytes_equal(kept[i], bytes_of(text, (size_t)n)));
        }
        arena_reset(&a);
        assert_int_equal(arena_bytes(&a), 0);
    }
    assert_true(bytes_is_null(arena_dup(&a, BYTES_NULL)));
    assert_false(bytes_is_null(arena_dup(&a, bytes_of("", 0))));
    arena_free(&a);
}

static void test_map_against_an_array(void **state)
{
    (void)state;
    struct prng r;
    prng_init(&r, 7);
    struct map m = {.seed = 3};
    static uint32_t keys[500];
    static void *values[500];
    for (int i = 0; i < 500; i++)
        keys[i] = (uint32_t)i;
    for (int step = 0; step < 20000; step++) {
        size_t k = prng_below(&r, 500);
        struct bytes key = bytes_of(&keys[k], sizeof keys[k]);
        switch (prng_below(&r, 3)) {
        case 0:
            assert_ptr_equal(map_put(&m, key, &keys[step % 500]), values[k]);
            values[k] = &keys[step % 500];
            break;
        case 1:
            assert_ptr_equal(map_del(&m, key), values[k]);
            values[k] = NULL;
            break;
        default: assert_ptr_equal(map_get(&m, key), values[k]);
        }
    }
    size_t count = 0, i = 0;
    for (struct map_slot *s; (s = map_next(&m, &i));)
        count++;
    assert_int_equal(count, m.count);
    map_free(&m);
}

static void test_error_messages(void **state)
{
    (void)state;
    struct arena a;
    arena_init(&a, 0);
    struct fail f = {.arena = &a};
    assert_int_equal(fail_set(&f, ERR_INVALID, "no %s at %d", "x", 7), ERR_INVALID);
    assert_true(bytes_equal_str(f.message, "no x at 7"));
    assert_int_equal(err_protocol_code(ERR_ALREADY_EXISTS), 0x2400);
    assert_int_equal(err_protocol_code(ERR_CORRUPT), 0);
    arena_free(&a);
}

/* RFC 1321, appendix A.5. */
static void test_md5(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        {"", "d41d8cd98f00b204e9800998ecf8427e"},
        {"abc", "900150983cd24fb0d6963f7d28e17f72"},
        {"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789",
         "d174ab98d277d9f5a5611c2c9f419d9f"},
        {"12345678901234567890123456789012345678901234567890123456789012345678901234567890",
         "57edf4a22be3c955ac49da2e2107b67a"}};
    for (size_t i = 0; i < 4; i++) {
        uint8_t digest[16];
        char hex[33];
        md5(bytes_str(cases[i][0]), digest);
        for (int j = 0; j < 16; j++)
            snprintf(hex + 2 * j, 3, "%02x", digest[j]);
        assert_string_equal(hex, cases[i][1]);
    }
}

static void assert_digest(const uint8_t digest[SHA256_BYTES], const char *expected)
{
    char hex[2 * SHA256_BYTES + 1];
    for (int i = 0; i < SHA256_BYTES; i++)
        snprintf(hex + 2 * i, 3, "%02x", digest[i]);
    assert_string_equal(hex, expected);
}

/* The examples of FIPS 180-4, and each length at which the padding needs a block more: the digests
 * of 55, 56, 63, 64 and 65 times "a" are sha256sum's. */
static void test_sha256(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        size_t n;
        const char *digest;
    } cases[] = {
        {"", 0, "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"},
        {"abc", 3, "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad"},
        {"abcdbcdecdefdefgefghfghighijhijkijkljklmklmnlmnomnopnopq", 56,
         "248d6a61d20638b8e5c026930c3e6039a33ce45964ff2167f6ecedd419db06c1"},
        {NULL, 55, "9f4390f8d30c2dd92ec9f095b65e2b9ae9b0a925a5258e241c9f1e910f734318"},
        {NULL, 56, "b35439a4ac6f0948b6d6f9e3c6af0f5f590ce20f1bde7090ef7970686ec6738a"},
        {NULL, 63, "7d3e74a05d7db15bce4ad9ec0658ea98e3f06eeecf16b4c6fff2da457ddc2f34"},
        {NULL, 64, "ffe054fe7ae0cb6dc65c3af9b61d5209f439851db43d0ba5997337df154668eb"},
        {NULL, 65, "635361c48bb9eab14198e76ea8ab7f1a41685d6ad62aa9146d301d4f17eb0ae0"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        uint8_t digest[SHA256_BYTES];
        char text[128];
        memset(text, 'a', sizeof text);
        struct bytes b = bytes_of(cases[i].text ? cases[i].text : text, cases[i].n);
        for (size_t cut = 0; cut <= b.n; cut++) {
            sha256_of_parts((struct bytes[]){bytes_of(b.p, cut), bytes_skip(b, cut)}, 2, digest);
            assert_digest(digest, cases[i].digest);
        }
        sha256(b, digest);
        assert_digest(digest, cases[i].digest);
    }
}

/* RFC 4231, test cases 1, 2 and 6 (a key longer than a block). */
static void test_hmac_sha256(void **state)
{
    (void)state;
    uint8_t digest[SHA256_BYTES], key[131];
    memset(key, 0x0b, 20);
    hmac_sha256(bytes_of(key, 20), bytes_str("Hi There"), digest);
    assert_digest(digest, "b0344c61d8db38535ca8afceaf0bf12b881dc200c9833da726e9376c2e32cff7");
    hmac_sha256(bytes_str("Jefe"), bytes_str("what do ya want for nothing?"), digest);
    assert_digest(digest, "5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843");
    memset(key, 0xaa, sizeof key);
    hmac_sha256(bytes_of(key, sizeof key),
                bytes_str("Test Using Larger Than Block-Size Key - Hash Key First"), digest);
    assert_digest(digest, "60e431591ee0b67f0d8a26aacbf5b77f8e0bc6213728c5140546040f0ee37f54");
}

static void test_secrets_equal(void **state)
{
    (void)state;
    uint8_t a[19] = {0}, b[19] = {0};
    assert_true(secrets_equal(bytes_of(a, sizeof a), bytes_of(b, sizeof b)));
    assert_false(secrets_equal(bytes_of(a, sizeof a), bytes_of(b, sizeof b - 1)));
    for (size_t i = 0; i < sizeof b; b[i++] = 0) {
        b[i] = 0x80;
        assert_false(secrets_equal(bytes_of(a, sizeof a), bytes_of(b, sizeof b)));
    }
}

static void test_amounts(void **state)
{
    (void)state;
    const struct amount_unit *s = amount_unit("s 1..60");
    int64_t n, least = 0, most = 9;
    assert_true(amount_parse(bytes_str("2h"), s, NULL, 1, &n) && n == 7200000000);
    assert_true(amount_parse(bytes_str("120"), s, "s", s->factor, &n) && n == 120);
    assert_string_equal(amount_shorten(&n, s), "m");
    assert_int_equal(n, 2);
    assert_true(amount_parse(bytes_str("2500ns"), amount_unit("ns"), NULL, 1, &n) && n == 2);
    static const char *const wrong[] = {"", "s", "1", "-1s", "1ms", "1B", "1s ", "999999999d"};
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        assert_false(amount_parse(bytes_str(wrong[i]), s, NULL, 1, &n));
    assert_null(amount_unit("1..60"));
    amount_bounds("ms -1..", &least, &most);
    assert_true(least == -1 && most == 9);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_amounts),
        cmocka_unit_test(test_md5),
        cmocka_unit_test(test_sha256),
        cmocka_unit_test(test_hmac_sha256),
        cmocka_unit_test(test_secrets_equal),
        cmocka_unit_test(test_crc32c_of_the_check_string),
        cmocka_unit_test(test_varints_round_trip),
        cmocka_unit_test(test_varints_at_the_end),
        cmocka_unit_test(test_bytes_are_ordered_as_by_memcmp),
        cmocka_unit_test(test_cursor_stays_in_bounds),
        cmocka_unit_test(test_arena_keeps_what_it_gave),
        cmocka_unit_test(test_map_against_an_array),
        cmocka_unit_test(test_error_messages),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
