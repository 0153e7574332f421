/* See base64.h. */
#include "cql/base/base64.h"

static const char *const alphabets[] = {
    [BASE64_STANDARD] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/",
    [BASE64_FOR_URLS] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"};

void base64_encode(enum base64_alphabet alphabet, struct bytes data, char *out)
{
    for (size_t i = 0; i < base64_digits_for(data.n); i++) {
        size_t at = i * 6 / 8;
        unsigned pair = (unsigned)data.p[at] << 8 | (at + 1 < data.n ? data.p[at + 1] : 0);
        out[i] = alphabets[alphabet][pair >> (10 - i * 6 % 8) & 63];
    }
}

size_t base64_decode(enum base64_alphabet alphabet, struct bytes digits, uint8_t *out)
{
    uint32_t bits = 0;
    for (size_t i = 0; i < digits.n; i++) {
        const char *digit = memchr(alphabets[alphabet], digits.p[i], 64);
        if (digit == NULL)
            return i;
        bits = bits << 6 | (uint32_t)(digit - alphabets[alphabet]);
        if (i % 4)
            *out++ = (uint8_t)(bits >> (6 - i % 4 * 2));
    }
    return digits.n;
}
