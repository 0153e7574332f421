/* Checks the body of a row (row.h) that comes from a disk or a peer. Pure. */
#ifndef CQL_DATA_ROW_CHECK_H
#define CQL_DATA_ROW_CHECK_H

#include "cql/data/row.h"

/* Returns ERR_CORRUPT unless the body is canonical and its counters are well-formed. With is_update
 * it must consist of counter deltas (counter.h). The schema is not known, so values may be of no
 * type. */
err_t body_validate(struct bytes body, bool is_update) MUST_USE;

#endif
