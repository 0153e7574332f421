/* A leaf: header; the places of its entries, in the order of their keys; free space; the entries.
 *
 *   page  = number u64, u16, flags u16, lower u16, upper u16, places u16 up to `lower`
 *   entry = bytes of the value u32, flags u16, bytes of the key u16, key, value
 *
 * All in the byte order of the machine. See storage/level/kv_walk.h. */
#include "storage/level/kv_walk.h"

#include <string.h>

enum { AT_FLAGS = 10, AT_LOWER = 12, PLACES = 16, IS_LEAF = 2, ENTRY_HEAD = 8 };

static uint16_t u16_at(const uint8_t *p)
{
    uint16_t v;
    memcpy(&v, p, sizeof v);
    return v;
}

static uint16_t place_of(const struct kv_walk *w, uint16_t entry)
{
    return u16_at(w->page + PLACES + 2 * entry);
}

void kv_walk_begin(struct kv_walk *w, size_t page_bytes, const uint8_t *key)
{
    *w = (struct kv_walk){0};
    if (page_bytes == 0 || page_bytes > 1 << 15)
        return;
    size_t place = ((uintptr_t)key & (page_bytes - 1)) - ENTRY_HEAD;
    const uint8_t *page = key - ENTRY_HEAD - place;
    uint16_t lower = u16_at(page + AT_LOWER);
    if (u16_at(page + AT_FLAGS) != IS_LEAF || lower < PLACES || lower > page_bytes)
        return;
    struct kv_walk found = {.page = page,
                            .page_bytes = (uint16_t)page_bytes,
                            .count = (uint16_t)((lower - PLACES) / 2)};
    while (found.at < found.count && place_of(&found, found.at) != place)
        found.at++;
    if (found.at < found.count)
        *w = found;
}

bool kv_walk_step(struct kv_walk *w, int step, struct bytes *key, struct bytes *value)
{
    uint16_t to = (uint16_t)(w->at + step); /* before the first one: more than there are */
    if (w->page == NULL || to >= w->count)
        return false;
    size_t place = place_of(w, to);
    if (place + ENTRY_HEAD > w->page_bytes)
        return false;
    const uint8_t *entry = w->page + place;
    uint32_t value_bytes;
    memcpy(&value_bytes, entry, sizeof value_bytes);
    size_t key_bytes = u16_at(entry + 6), left = w->page_bytes - place - ENTRY_HEAD;
    if (u16_at(entry + 4) != 0 || key_bytes > left || value_bytes > left - key_bytes)
        return false;
    w->at = to;
    *key = bytes_of(entry + ENTRY_HEAD, key_bytes);
    *value = bytes_of(entry + ENTRY_HEAD + key_bytes, value_bytes);
    return true;
}

struct bytes kv_walk_key(const struct kv_walk *w)
{
    const uint8_t *entry = w->page + place_of(w, w->at);
    return bytes_of(entry + ENTRY_HEAD, u16_at(entry + 6));
}
