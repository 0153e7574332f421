/* Text in the encodings that files come in, as UTF-8. Pure and streaming; threads: any. */
#ifndef CLIENT_COPY_ENCODING_H
#define CLIENT_COPY_ENCODING_H

#include "cql/base/buf.h"

enum encoding {
    ENCODING_UTF8,
    ENCODING_UTF16LE,
    ENCODING_UTF16BE,
    ENCODING_UTF32LE,
    ENCODING_UTF32BE,
    ENCODING_LATIN1,
    ENCODING_CP1252, /* Windows' form of Latin-1 */
};

/* "UTF-16", as messages name it. */
const char *encoding_name(enum encoding e);
/* By one of the names that Python has for it, in any case, with - or _ or neither ("utf16" is the
 * little endian one, as Windows writes it). False when there is none. */
bool encoding_by_name(struct bytes name, enum encoding *out);
/* What the byte-order mark at the start of a file says, and its length; UTF-8 and 0 when there is
 * none. start: four bytes, or all of the file. */
enum encoding encoding_by_mark(struct bytes start, size_t *mark_bytes);
/* Appends text to out as UTF-8, but for a character at its end that is not whole. Returns how many
 * of text's bytes were taken. What is no character becomes U+FFFD, and *bad true. Not for UTF-8. */
size_t encoding_decode(enum encoding e, struct bytes text, struct buf *out, bool *bad);
/* These return what a file is if it is not CSV, such as "a spreadsheet", or else NULL. They judge
 * by its first bytes, and by the end of its name. */
const char *encoding_other_format(struct bytes start);
const char *encoding_other_format_of_name(struct bytes name);
/* How many bytes at the start of text are valid UTF-8. */
size_t encoding_valid_utf8(struct bytes text);

#endif
