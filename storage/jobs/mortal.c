/* See mortal.h. */
#include "storage/jobs/mortal.h"

#include <string.h>

static void remove_groups(struct mortal *m, size_t at, size_t count)
{
    m->count -= count;
    memmove(m->groups + at, m->groups + at + count, (m->count - at) * sizeof *m->groups);
}

/* Returns the byte-seconds by which a group would be delayed if it joined the next one. */
static double delay_of(const struct mortal_group *g)
{
    return (double)g->bytes * ((double)g[1].due_s - (double)g->due_s);
}

static void join_cheapest(struct mortal *m)
{
    size_t best = 0;
    for (size_t i = 1; i + 1 < m->count; i++)
        if (delay_of(&m->groups[i]) < delay_of(&m->groups[best]))
            best = i;
    m->groups[best + 1].bytes += m->groups[best].bytes;
    remove_groups(m, best, 1);
}

void mortal_add(struct mortal *m, int64_t due_s, uint64_t bytes)
{
    size_t at = m->count;
    while (at > 0 && m->groups[at - 1].due_s >= due_s)
        at--;
    if (at < m->count && m->groups[at].due_s == due_s) {
        m->groups[at].bytes += bytes;
        return;
    }
    memmove(m->groups + at + 1, m->groups + at, (m->count++ - at) * sizeof *m->groups);
    m->groups[at] = (struct mortal_group){due_s, bytes};
    if (m->count > MORTAL_GROUPS_MAX)
        join_cheapest(m);
}

void mortal_add_all(struct mortal *m, const struct mortal *more)
{
    for (size_t i = 0; i < more->count; i++)
        mortal_add(m, more->groups[i].due_s, more->groups[i].bytes);
}

uint64_t mortal_due_bytes(const struct mortal *m, int64_t now_s)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < m->count && m->groups[i].due_s <= now_s; i++)
        bytes += m->groups[i].bytes;
    return bytes;
}

void mortal_remove_due(struct mortal *m, int64_t now_s)
{
    size_t count = 0;
    while (count < m->count && m->groups[count].due_s <= now_s)
        count++;
    remove_groups(m, 0, count);
}

void mortal_remove(struct mortal *m, uint64_t bytes, int64_t now_s)
{
    uint64_t due_bytes = mortal_due_bytes(m, now_s);
    size_t count = 0;
    bytes = bytes < due_bytes ? bytes : due_bytes;
    while (count < m->count && m->groups[count].bytes <= bytes)
        bytes -= m->groups[count++].bytes;
    remove_groups(m, 0, count);
    if (m->count)
        m->groups[0].bytes -= bytes;
}
