/* Extents: the large values of cells, each in a value of LMDB apart from its row's piece. A writer
 * packs the whole row as usual, and leaves an extent alone if that has the same bytes already. So a
 * change of another cell does not write it again.
 *
 * The key of an extent begins with that of its entry. Whatever becomes of the entry's piece, its
 * extents can therefore be found and deleted. */
#include "storage/level/entry_map_priv.h"

enum {
    EXTENT_KEY_AT = OWN_KEY_AT + 1,
    ID_BYTES = 8,
    OWNER_MAX = KV_KEY_MAX - EXTENT_KEY_AT - ID_BYTES
};

/* Returns what the keys of the entry's extents begin with. */
static struct bytes extent_prefix(uint8_t key[KV_KEY_MAX], struct bytes owner)
{
    size_t n = owner.n < OWNER_MAX ? owner.n : OWNER_MAX;
    memcpy(key, EXTENTS_PREFIX.p, EXTENT_KEY_AT);
    memcpy(key + EXTENT_KEY_AT, owner.p, n);
    return bytes_of(key, EXTENT_KEY_AT + n);
}

static struct bytes extent_key(uint8_t key[KV_KEY_MAX], struct bytes owner, uint64_t id)
{
    size_t n = extent_prefix(key, owner).n;
    store_be64(key + n, id);
    return bytes_of(key, n + ID_BYTES);
}

/* The piece has the checksum of the extent, so that of the value is not computed. */
static err_t read_extent(const struct extent_reader *r, uint64_t id, struct bytes *out)
{
    const struct entry_map *m = r->map;
    uint8_t space[KV_KEY_MAX];
    struct bytes wanted = extent_key(space, r->owner, id), key, value;
    m->memory->kv_at = NULL;
    err_t err = kv_seek(m->kv, wanted, &key, &value);
    if (err == ERR_NOT_FOUND || (err == OK && !bytes_equal(key, wanted)))
        return ERR_CORRUPT;
    TRY(err);
    TRY(kv_reader_may_touch(m->txn, value));
    value = kv_cursor_checked(m->kv, key, value);
    if (value.n < VALUE_HEAD_BYTES)
        return ERR_CORRUPT;
    *out = bytes_skip(value, VALUE_HEAD_BYTES);
    return OK;
}

bool extent_get(void *reader, uint64_t id, struct bytes *out)
{
    struct extent_reader *r = reader;
    r->err = read_extent(r, id, out);
    return r->err == OK;
}

static bool is_stored(const struct entry_map *m, struct bytes key, struct bytes packed,
                      size_t *old_bytes)
{
    struct bytes value, payload;
    *old_bytes = 0;
    if (!m->state->has_extents || kv_get(m->txn, m->slot, key, &value) != OK)
        return false;
    *old_bytes = value.n;
    return value_decode(key, value, &payload) == OK && bytes_equal(payload, packed);
}

bool extent_put(void *writer, struct bytes owner, uint64_t id, struct bytes packed)
{
    struct extent_writer *w = writer;
    struct map_memory *y = w->map->memory;
    uint8_t space[KV_KEY_MAX];
    size_t old_bytes, bytes = VALUE_HEAD_BYTES + packed.n;
    struct bytes key = extent_key(space, owner, id);
    if (owner.n > OWNER_MAX || map_get(&w->kept, key)) /* two elements may have one id */
        return false;
    key = arena_dup(&y->arena, key);
    map_put(&w->kept, key, w);
    if (is_stored(w->map, key, packed, &old_bytes))
        return true;
    struct buf value = {.p = arena_alloc(&y->arena, bytes), .cap = bytes};
    value_encode(&value, key, packed, false);
    map_note_change(w->changes, key, buf_bytes(&value));
    y->state->block_bytes = map_less(y->state->block_bytes, old_bytes) + bytes;
    return true;
}

err_t extents_collect(struct extent_writer *w, struct bytes first, struct bytes last,
                      bool has_first)
{
    const struct entry_map *m = w->map;
    struct map_state *state = m->memory->state;
    uint8_t space[KV_KEY_MAX];
    struct bytes key = extent_prefix(space, first), value, all = bytes_of(space, EXTENT_KEY_AT);
    err_t err = kv_seek(m->kv, key, &key, &value);
    for (; err == OK && bytes_starts_with(key, all); err = kv_next(m->kv, &key, &value)) {
        struct bytes rest = bytes_skip(key, EXTENT_KEY_AT);
        struct bytes owner = bytes_of(rest.p, map_less(rest.n, ID_BYTES));
        if (bytes_compare(rest, last) > 0 && !bytes_starts_with(rest, last))
            break;
        if (bytes_compare(owner, first) < 0 || (!has_first && bytes_equal(owner, first)) ||
            bytes_compare(owner, last) > 0 || map_get(&w->kept, key))
            continue;
        key = arena_dup(&m->memory->arena, key);
        map_put(&w->kept, key, w); /* so that it is not deleted twice */
        map_note_change(w->changes, key, BYTES_NULL);
        state->block_bytes = map_less(state->block_bytes, value.n);
    }
    return err == ERR_NOT_FOUND ? OK : err;
}
