/* Base64 (RFC 4648) without its padding, for which each caller has its own rules. */
#ifndef CQL_BASE_BASE64_H
#define CQL_BASE_BASE64_H

#include "cql/base/bytes.h"

enum base64_alphabet { BASE64_STANDARD, BASE64_FOR_URLS };

static inline size_t base64_digits_for(size_t bytes)
{
    return (bytes * 4 + 2) / 3;
}
static inline size_t base64_bytes_in(size_t digits)
{
    return digits * 3 / 4;
}

/* Writes base64_digits_for(data.n) digits. */
void base64_encode(enum base64_alphabet alphabet, struct bytes data, char *out);
/* Writes base64_bytes_in(digits.n) bytes. Returns digits.n, or stops at the first character that is
 * not a digit and returns its index. */
size_t base64_decode(enum base64_alphabet alphabet, struct bytes digits, uint8_t *out);

#endif
