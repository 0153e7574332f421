/* Small text files that end with a line "crc32c <8 hex digits>", the checksum of all before it.
 *
 * Older programs ignore that line, and write such files without it. So a file without it is
 * accepted only if it is, byte for byte, what they would write: damage to the line itself then
 * cannot make a file pass as an old one. */
#ifndef SERVER_OS_CHECKED_TEXT_H
#define SERVER_OS_CHECKED_TEXT_H

#include "cql/base/arena.h"

/* Returns the text, which ends with a newline, with its checksum line. */
struct bytes checked_text_of(struct bytes text, struct arena *a);

enum checked_text { TEXT_DAMAGED, TEXT_UNCHECKED, TEXT_CHECKED };
/* Compares a file with the text that would be written for the values that were parsed from it. */
enum checked_text checked_text_compare(struct bytes file, struct bytes text, struct arena *a);
/* True if the file ends with a valid checksum line, whatever its text is. */
bool checked_text_is_valid(struct bytes file, struct arena *a);

#endif
