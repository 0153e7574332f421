/* See unavailable.h. A series keeps its slot until it ends. If new series replaced old ones, many
 * keyspaces that fail in turn would erase each other's counts. */
#include "server/coord/unavailable.h"

#include <stdio.h>

static struct unavailable_series *slot_for(struct unavailable_table *t,
                                           const struct unavailable_series *s)
{
    struct unavailable_series *unused = NULL;
    if (s->keyspace[0] == '\0')
        return &t->others;
    for (struct unavailable_series *x = t->series; x < t->series + UNAVAILABLE_SERIES_MAX; x++) {
        if (x->count && x->cl == s->cl && strcmp(x->keyspace, s->keyspace) == 0)
            return x;
        if (x->count == 0 && unused == NULL)
            unused = x;
    }
    return unused ? unused : &t->others;
}

static void merge(struct unavailable_series *into, const struct unavailable_series *from)
{
    uint64_t count = into->count + from->count;
    if (from->count && (into->count == 0 || from->last.us >= into->last.us))
        *into = *from;
    into->count = count;
}

static void expire(struct unavailable_series *s, struct mono_us now)
{
    if (now.us - s->last.us >= UNAVAILABLE_KEPT_US)
        s->count = 0;
}

void unavailable_expire(struct unavailable_table *t, struct mono_us now)
{
    for (int i = 0; i < UNAVAILABLE_SERIES_MAX; i++)
        expire(&t->series[i], now);
    expire(&t->others, now);
}

void unavailable_note(struct unavailable_table *t, struct bytes keyspace, const struct fail *fail,
                      bool has_down, struct mono_us now)
{
    struct unavailable_series s = {.count = 1,
                                   .last = now,
                                   .cl = fail->consistency,
                                   .required = fail->required,
                                   .alive = fail->alive,
                                   .had_down = has_down};
    if (keyspace.n)
        snprintf(s.keyspace, sizeof s.keyspace, "%.*s", BYTES_FMT(keyspace));
    unavailable_expire(t, now);
    merge(slot_for(t, &s), &s);
}

void unavailable_add(struct unavailable_table *into, const struct unavailable_table *from)
{
    for (int i = 0; i < UNAVAILABLE_SERIES_MAX; i++)
        if (from->series[i].count)
            merge(slot_for(into, &from->series[i]), &from->series[i]);
    merge(&into->others, &from->others);
}

uint64_t unavailable_count(const struct unavailable_table *t)
{
    uint64_t count = t->others.count;
    for (int i = 0; i < UNAVAILABLE_SERIES_MAX; i++)
        count += t->series[i].count;
    return count;
}
