/* The C library's allocation functions, for memory that a program cannot go on without: they abort
 * instead of returning NULL. Sizes that come from outside are checked against their limits first.
 * The caller frees with free(). */
#ifndef CQL_BASE_HEAP_H
#define CQL_BASE_HEAP_H

#include <stdlib.h>
#include <string.h>

_Noreturn void heap_failed(const char *file, int line);

static inline void *heap_checked(void *p, const char *file, int line)
{
    if (__builtin_expect(p == NULL, 0))
        heap_failed(file, line);
    return p;
}

#define xmalloc(bytes)        heap_checked(malloc(bytes), __FILE__, __LINE__)
#define xcalloc(count, bytes) heap_checked(calloc(count, bytes), __FILE__, __LINE__)
#define xrealloc(p, bytes)    heap_checked(realloc(p, bytes), __FILE__, __LINE__)
#define xstrdup(s)            ((char *)heap_checked(strdup(s), __FILE__, __LINE__))
#define xstrndup(s, max)      ((char *)heap_checked(strndup(s, max), __FILE__, __LINE__))

#endif
