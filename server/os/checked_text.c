/* See checked_text.h. */
#include "server/os/checked_text.h"

#include "cql/base/hash.h"

enum { LINE_BYTES = sizeof "crc32c 01234567\n" - 1 };

struct bytes checked_text_of(struct bytes text, struct arena *a)
{
    return arena_printf(a, "%.*scrc32c %08x\n", BYTES_FMT(text), crc32c(0, text.p, text.n));
}

enum checked_text checked_text_compare(struct bytes file, struct bytes text, struct arena *a)
{
    if (bytes_equal(file, text))
        return TEXT_UNCHECKED;
    return bytes_equal(file, checked_text_of(text, a)) ? TEXT_CHECKED : TEXT_DAMAGED;
}

bool checked_text_is_valid(struct bytes file, struct arena *a)
{
    return file.n > LINE_BYTES &&
           checked_text_compare(file, bytes_of(file.p, file.n - LINE_BYTES), a) == TEXT_CHECKED;
}
