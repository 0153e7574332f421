/* See say.h. */
#include "tools/migrate/say.h"

#include "cql/base/utf8.h"

#include <stdlib.h>

void say_to(FILE *f, const char *format, va_list args)
{
    struct buf line = {0};
    char *text;
    int n = vasprintf(&text, format, args);
    ensure(n >= 0);
    utf8_put_line(&line, bytes_of(text, (size_t)n));
    buf_u8(&line, '\n');
    fwrite(line.p, 1, line.n, f);
    buf_free(&line);
    free(text);
}

void say(const char *format, ...)
{
    va_list args;
    va_start(args, format);
    say_to(stderr, format, args);
    va_end(args);
}
