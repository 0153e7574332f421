/* Byte strings: see bytes.h. */
#include "cql/base/bytes.h"

#include "cql/base/ascii.h"

const uint8_t bytes_unset_marker[1] = {0};

bool bytes_equal_nocase(struct bytes a, struct bytes b)
{
    if (a.n != b.n)
        return false;
    for (size_t i = 0; i < a.n; i++)
        if (ascii_lower(a.p[i]) != ascii_lower(b.p[i]))
            return false;
    return true;
}
