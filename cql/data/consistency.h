/* Consistency levels as the protocol numbers them, and their names. Shared by statements (USING
 * CONSISTENCY) and the coordinator. */
#ifndef CQL_DATA_CONSISTENCY_H
#define CQL_DATA_CONSISTENCY_H

#include "cql/base/bytes.h"

enum consistency {
#define X(name, number) CL_##name = number,
#include "cql/data/consistency.def"
#undef X
    CL_COUNT,
    CL_UNSET = 0xFFFF,
};
/* Returns the name as it is written in CQL, such as "LOCAL_QUORUM". */
const char *consistency_name(enum consistency cl);
/* Reads a name in any case; false for what is none. */
bool consistency_parse(struct bytes name, enum consistency *out);

#endif
