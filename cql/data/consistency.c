/* Names of consistency levels: see consistency.h. */
#include "cql/data/consistency.h"

static const char *const names[] = {
#define X(name, number) [number] = #name,
#include "cql/data/consistency.def"
#undef X
};

const char *consistency_name(enum consistency cl)
{
    if ((size_t)cl < sizeof names / sizeof *names)
        return names[cl];
    return cl == CL_UNSET ? "UNSET" : "UNKNOWN";
}

bool consistency_parse(struct bytes name, enum consistency *out)
{
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (bytes_equal_nocase(name, bytes_str(names[i]))) {
            *out = (enum consistency)i;
            return true;
        }
    return false;
}
