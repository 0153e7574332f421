/* When something in the answer to a read expires. */
#ifndef CQL_DATA_EXPIRY_H
#define CQL_DATA_EXPIRY_H

#include "cql/data/read.h"

/* Returns the first second after after_s at which a marker or cell of the answer expires, or
 * INT64_MAX if there is none. The answer has no projected rows. What is malformed is passed over:
 * whoever reads the answer finds that. */
int64_t result_first_expiry(struct bytes result, int64_t after_s);

#endif
