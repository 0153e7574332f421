/* See name_set.h. The table uses linear probing, and 0 marks a free slot. */
#include "server/backup/commands/name_set.h"

#include "cql/base/ascii.h"
#include "cql/base/heap.h"

#include <stdlib.h>

static uint64_t key_of(const char *name)
{
    uint64_t key = 0;
    for (size_t i = 0; i < 16; i++)
        key = key << 4 | (uint64_t)hex_digit((uint8_t)name[i]);
    return key ? key : 1;
}

static uint64_t *slot_of(const struct name_set *s, uint64_t key)
{
    size_t i = key & (s->cap - 1);
    while (s->slots[i] && s->slots[i] != key)
        i = (i + 1) & (s->cap - 1);
    return &s->slots[i];
}

static void grow(struct name_set *s)
{
    struct name_set old = *s;
    s->cap = old.cap ? 2 * old.cap : 256;
    s->slots = xcalloc(s->cap, sizeof *s->slots);
    for (size_t i = 0; i < old.cap; i++)
        if (old.slots[i])
            *slot_of(s, old.slots[i]) = old.slots[i];
    free(old.slots);
}

void name_set_add(struct name_set *s, const char *name)
{
    if (4 * s->count >= 3 * s->cap)
        grow(s);
    uint64_t key = key_of(name), *slot = slot_of(s, key);
    s->count += *slot == 0;
    *slot = key;
}

bool name_set_has(const struct name_set *s, const char *name)
{
    return s->cap && *slot_of(s, key_of(name)) != 0;
}

void name_set_free(struct name_set *s)
{
    free(s->slots);
    *s = (struct name_set){0};
}
