/* Ranges of IP addresses in CIDR notation (RFC 4632). An IPv4-mapped IPv6 address (RFC 4291,
 * 2.5.5.2) counts as its IPv4 address, so no IPv6 range contains an IPv4 client. */
#ifndef CQL_ACCESS_CIDR_H
#define CQL_ACCESS_CIDR_H

#include "cql/base/buf.h"

/* All bits behind the prefix are 0, so equal ranges have equal bytes. A single address is a range
 * with the longest prefix. */
struct cidr {
    uint8_t ip[16];
    uint8_t ip_bytes; /* 4 or 16; 0 for an unknown address, which is in no range */
    uint8_t prefix_bits;
};

/* Returns the address that has these bytes. It is unknown unless there are 4 or 16. */
struct cidr cidr_of_ip(struct bytes ip);
/* Returns the address in a text such as "10.1.2.3". It is unknown if the text is anything else. */
struct cidr cidr_of_text(const char *address);
/* Parses a text such as "10.1.0.0/16", and clears the bits behind the prefix. */
bool cidr_parse(const char *text, struct cidr *out);
/* Returns the range around c that has this prefix, which must not be longer than that of c. */
struct cidr cidr_widen(struct cidr c, unsigned prefix_bits);
void cidr_print_ip(struct cidr c, struct buf *out);
void cidr_print(struct cidr c, struct buf *out);
/* For qsort(). The order is that of CQL's tuple<inet, smallint>. */
int cidr_order(const void *a, const void *b);

#endif
