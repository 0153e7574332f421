/* A text taken apart, as the analyzers of SASI do it. Pure. */
#ifndef CQL_TYPES_WORDS_H
#define CQL_TYPES_WORDS_H

#include "cql/base/bytes.h"

/* How a text is split: by one of these, or at the delimiter that has this code point. */
enum { SPLIT_NONE = 0, SPLIT_WORDS = -1 };

/* Returns the split at a delimiter, or SPLIT_NONE unless that is one character other than NUL. */
int32_t words_split_at(struct bytes delimiter);
/* Takes the next word, which is never empty, off the front of rest. False if there is none. */
bool words_next(int32_t split, struct bytes *rest, struct bytes *out);

#endif
