/* Times, sizes and rates as options write them: a whole number and a unit, as "10s" or "32MiB". */
#ifndef CQL_BASE_AMOUNT_H
#define CQL_BASE_AMOUNT_H

#include "cql/base/bytes.h"

/* factor: microseconds, bytes, or bytes a second; 0 for "ns". The larger units of the same kind
 * follow each in memory, up to one without a name. */
struct amount_unit {
    const char *name;
    int64_t factor;
};

/* Returns the unit that is the first word of text, or NULL. */
const struct amount_unit *amount_unit(const char *text);
/* Sets *least and *most by a word "least..most" of text, as far as it has them. */
void amount_bounds(const char *text, int64_t *least, int64_t *most);
/* Takes the digits off the start of *text, behind a "-" if is_signed. False if there are none, or
 * too many for 64 bits. */
bool amount_take_number(struct bytes *text, bool is_signed, int64_t *out);
/* Reads a number with the unit `least` or a larger one; a number alone has the unit `bare`, unless
 * that is NULL. *out counts units of the factor `per`. False if text is none such, or too large. */
bool amount_parse(struct bytes text, const struct amount_unit *least, const char *bare, int64_t per,
                  int64_t *out);
/* Returns the largest unit that needs no fraction for *n, and turns *n from `least` into it. */
const char *amount_shorten(int64_t *n, const struct amount_unit *least);

#endif
