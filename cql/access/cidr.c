/* See cidr.h. */
#include "cql/access/cidr.h"

#include "cql/types/type.h"

#include <arpa/inet.h>
#include <stdlib.h>

static const uint8_t mapped_prefix[12] = {[10] = 0xff, 0xff};

struct cidr cidr_of_ip(struct bytes ip)
{
    if (ip.n != 4 && ip.n != 16)
        return (struct cidr){0};
    if (bytes_starts_with(ip, bytes_of(mapped_prefix, sizeof mapped_prefix)))
        ip = bytes_skip(ip, sizeof mapped_prefix);
    struct cidr c = {.ip_bytes = (uint8_t)ip.n, .prefix_bits = (uint8_t)(8 * ip.n)};
    memcpy(c.ip, ip.p, ip.n);
    return c;
}

/* The parser of the type inet is too lenient here: it reads "10.1" as 10.0.0.1. */
struct cidr cidr_of_text(const char *address)
{
    uint8_t ip[16];
    bool is_v6 = strchr(address, ':') != NULL;
    if (inet_pton(is_v6 ? AF_INET6 : AF_INET, address, ip) != 1)
        return (struct cidr){0};
    return cidr_of_ip(bytes_of(ip, is_v6 ? 16 : 4));
}

bool cidr_parse(const char *text, struct cidr *out)
{
    char address[INET6_ADDRSTRLEN] = "";
    size_t length = strcspn(text, "/");
    if (text[length] == 0 || length >= sizeof address)
        return false;
    memcpy(address, text, length);
    const char *digits = text + length + 1;
    struct cidr c = cidr_of_text(address);
    if (c.ip_bytes == 0 || *digits == 0 || digits[strspn(digits, "0123456789")])
        return false;
    long bits = strtol(digits, NULL, 10);
    if (c.ip_bytes == 4 && strchr(address, ':'))
        bits -= 8 * (long)sizeof mapped_prefix;
    if (bits < 0 || bits > c.prefix_bits)
        return false;
    *out = cidr_widen(c, (unsigned)bits);
    return true;
}

struct cidr cidr_widen(struct cidr c, unsigned prefix_bits)
{
    for (unsigned i = prefix_bits / 8; i < sizeof c.ip; i++)
        c.ip[i] &= (uint8_t)(i == prefix_bits / 8 ? 0xff00 >> prefix_bits % 8 : 0);
    c.prefix_bits = (uint8_t)prefix_bits;
    return c;
}

void cidr_print_ip(struct cidr c, struct buf *out)
{
    if (c.ip_bytes)
        type_to_text(type_native(TYPE_INET), bytes_of(c.ip, c.ip_bytes), out);
}

void cidr_print(struct cidr c, struct buf *out)
{
    cidr_print_ip(c, out);
    buf_printf(out, "/%u", c.prefix_bits);
}

int cidr_order(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct cidr));
}
