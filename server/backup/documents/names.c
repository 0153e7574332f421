/* See names.h. */
#include "server/backup/documents/names.h"

#include <stdlib.h>

enum { SHOWN_MAX = 10 };

const char *names_next(const struct names *n, const char *previous)
{
    const char *first = (const char *)buf_bytes(&n->packed).p,
               *next = previous ? previous + strlen(previous) + 1 : first;
    return next < first + n->packed.n ? next : NULL;
}

void names_add(struct names *n, struct bytes name)
{
    buf_put_bytes(&n->packed, name);
    buf_u8(&n->packed, 0);
    n->count++;
}

void names_add_all(struct names *n, const struct names *more)
{
    buf_put_bytes(&n->packed, buf_bytes(&more->packed));
    n->count += more->count;
}

struct names names_copy(const struct names *n, struct arena *a)
{
    struct names copy = names_in(a);
    names_add_all(&copy, n);
    return copy;
}

void names_drop(struct names *n, size_t count)
{
    size_t bytes = 0;
    ensure(count <= n->count);
    for (size_t i = 0; i < count; i++)
        bytes += strlen((const char *)n->packed.p + bytes) + 1;
    n->count -= count;
    n->packed.n -= bytes;
    if (n->count)
        memmove(n->packed.p, n->packed.p + bytes, n->packed.n);
}

static int compare_names(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

void names_sort(struct names *n)
{
    struct names copy = {0};
    const char **order = xcalloc(n->count + 1, sizeof *order), **next = order;
    names_add_all(&copy, n);
    names_for_each (name, &copy)
        *next++ = name;
    qsort(order, copy.count, sizeof *order, compare_names);
    names_drop(n, n->count);
    for (size_t i = 0; i < copy.count; i++)
        names_add(n, bytes_str(order[i]));
    free(order);
    names_free(&copy);
}

bool names_have(const struct names *n, struct bytes name)
{
    names_for_each (other, n) {
        if (bytes_equal_str(name, other))
            return true;
    }
    return false;
}

bool names_have_all(const struct names *n, const struct names *wanted)
{
    names_for_each (name, wanted)
        if (!names_have(n, bytes_str(name)))
            return false;
    return true;
}

const char *names_text(const struct names *n, struct arena *a)
{
    struct buf text = buf_in(a);
    const char *name = NULL;
    for (size_t i = 0; i < SHOWN_MAX && (name = names_next(n, name)); i++)
        buf_printf(&text, "%s%s", i ? ", " : "", name);
    if (n->count > SHOWN_MAX)
        buf_printf(&text, " and %zu more", n->count - SHOWN_MAX);
    return arena_cstr(a, buf_bytes(&text));
}

void names_free(struct names *n)
{
    buf_free(&n->packed);
    n->count = 0;
}
