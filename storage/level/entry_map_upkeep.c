/* A table's dictionaries, and the walk that packs its entries anew. See entry_map.h.
 *
 * A table has at most two dictionaries. A new one is stored before a piece names it, and makes the
 * walk begin. Writers use the new one only, so no piece has the old one when the walk has come to
 * its end: then it goes, and another one may be trained. The walk's place is a value of the map. */
#include "storage/level/entry_map_priv.h"

#include <stdlib.h>

enum {
    /* A smaller table would not earn the pages of a dictionary. */
    TRAINED_BYTES_MIN = 512 << 10,
    SAMPLES_BYTES = 1 << 20,
    SAMPLE_BYTES_MAX = 4096,
    /* Samples come from among so many blocks at most, as all their keys are passed. */
    SAMPLED_BLOCKS_MAX = 1 << 16,
    /* Each so many samples one is not trained on, and tells what the dictionary gains. */
    TRIED_EACH = 8,
};

static struct bytes own_key(uint8_t key[OWN_KEY_BYTES], char letter, uint32_t id, uint8_t copy)
{
    memset(key, 0, OWN_KEY_AT);
    key[OWN_KEY_AT] = (uint8_t)letter;
    store_be32(key + OWN_KEY_AT + 1, id);
    key[OWN_KEY_AT + 5] = copy;
    return bytes_of(key, OWN_KEY_BYTES);
}

err_t map_own_get(const struct entry_map *m, struct bytes key, struct bytes *payload)
{
    struct bytes value;
    TRY(kv_get(m->txn, m->slot, key, &value));
    return value_decode(key, value, payload);
}

err_t map_own_put(const struct entry_map *m, struct bytes key, struct bytes payload)
{
    struct buf value = {0};
    ensure(m->memory->open.count == 0 || m->memory->is_finished);
    map_memory_forget(m->memory);
    value_encode(&value, key, payload, false);
    err_t err = bytes_is_null(payload) ? kv_del(m->txn, m->slot, key)
                                       : kv_put(m->txn, m->slot, key, buf_bytes(&value));
    buf_free(&value);
    return err == ERR_NOT_FOUND ? OK : err;
}

/* --- Dictionaries ----------------------------------------------------------------------------- */

struct bytes map_dictionary_key(uint8_t key[OWN_KEY_BYTES], uint32_t id, uint8_t copy)
{
    return own_key(key, 'd', id, copy);
}

static err_t dictionary_put(const struct entry_map *m, uint32_t id, struct bytes content)
{
    uint8_t key[OWN_KEY_BYTES];
    for (uint8_t copy = 0; copy < DICTIONARY_COPIES; copy++)
        TRY(map_own_put(m, map_dictionary_key(key, id, copy), content));
    return OK;
}

static err_t dictionary_get(const struct entry_map *m, uint32_t id, struct bytes *content)
{
    uint8_t key[OWN_KEY_BYTES];
    for (uint8_t copy = 0; copy < DICTIONARY_COPIES; copy++) {
        err_t err = map_own_get(m, map_dictionary_key(key, id, copy), content);
        if (err != ERR_CORRUPT && err != ERR_NOT_FOUND)
            return err;
    }
    return ERR_CORRUPT;
}

/* An id is a checksum, so what is known holds in every snapshot. */
err_t map_dictionary(const struct entry_map *m, uint32_t id, struct dictionary **out)
{
    struct map_memory *y = m->memory;
    struct known_dictionary *k = y->dictionaries, *oldest = k;
    for (; k < y->dictionaries + DICTIONARIES_MAX; k++) {
        if (k->dictionary.id == id && k->slot == m->slot)
            break;
        oldest = k->used < oldest->used ? k : oldest;
    }
    if (k == y->dictionaries + DICTIONARIES_MAX) {
        struct bytes content;
        TRY(dictionary_get(m, id, &content));
        k = oldest;
        dictionary_free(&k->dictionary);
        k->slot = m->slot;
        k->dictionary.id = id;
        buf_put_bytes(&k->dictionary.bytes, content);
    }
    k->used = ++y->dictionaries_used;
    *out = &k->dictionary;
    return OK;
}

/* What compressors got of some pieces: those to train on, and those to try. */
struct samples {
    struct buf bytes[2], sizes[2];
    size_t count;
};

static void sample_block(const struct entry_map *m, const struct block *b, struct samples *s)
{
    struct unpacked u = {0};
    uint8_t space[KV_KEY_MAX];
    for (size_t i = 0; i < b->count && b->pieces[i].kind < PIECE_VALUE; i++) {
        const struct block_piece *p = &b->pieces[i];
        struct bytes bound = block_bound(b, i, space);
        struct block_entry e = {bound.p, p->stored.p, (uint32_t)p->stored.n, (uint16_t)bound.n, 0};
        struct packed packed;
        /* To read an extent would move the cursor. */
        if (p->bytes > SAMPLES_BYTES / 16 || !piece_peek(p->stored, &packed) || packed.extents.n ||
            map_unpack_large(m, &e, &u) != OK)
            continue;
        size_t n = u.sample.n < SAMPLE_BYTES_MAX ? u.sample.n : SAMPLE_BYTES_MAX;
        bool is_tried = ++s->count % TRIED_EACH == 0;
        buf_put(&s->bytes[is_tried], u.sample.p, n);
        buf_put(&s->sizes[is_tried], &n, sizeof n);
    }
    unpacked_free(&u);
}

static err_t take_samples(const struct entry_map *m, struct samples *s)
{
    struct bytes key, value;
    struct block b;
    uint64_t blocks = m->state->block_bytes / BLOCK_BYTES + 1;
    blocks = blocks < SAMPLED_BLOCKS_MAX ? blocks : SAMPLED_BLOCKS_MAX;
    err_t err = kv_seek(m->kv, MAP_FIRST_KEY, &key, &value);
    for (uint64_t i = 1; err == OK && i <= blocks; i++, err = kv_next(m->kv, &key, &value))
        if (s->bytes[0].n < SAMPLES_BYTES * i / blocks &&
            block_parse(key, kv_cursor_checked(m->kv, key, value), &b))
            sample_block(m, &b, s);
    return err == ERR_NOT_FOUND ? OK : err;
}

/* Returns what the samples that are tried take with a dictionary. With as_stored, a sample that
 * shrinks by less than an eighth counts whole, because such a piece is stored uncompressed. */
static size_t try_dictionary(const struct entry_map *m, const struct samples *s, struct bytes words,
                             bool as_stored)
{
    struct packer p = {.packing = m->state->packing, .dictionary = words};
    struct buf packed = {0};
    struct cur c = cur_of(buf_bytes(&s->bytes[1]));
    size_t bytes = 0;
    for (const size_t *n = (const void *)s->sizes[1].p; !cur_at_end(&c); n++, packed.n = 0)
        bytes += packer_pack(&p, cur_take(&c, *n), *n - (as_stored ? *n / 8 : 0), &packed)
                     ? packed.n
                     : *n;
    packer_free(&p);
    buf_free(&packed);
    return bytes;
}

/* True if the samples have enough in common for training to be worth its time: packed as one they
 * take a twelfth less than each alone, and shrink by the eighth that a piece must save. */
static bool have_much_in_common(const struct entry_map *m, const struct samples *s)
{
    struct packer p = {.packing = m->state->packing};
    struct buf packed = {0};
    size_t alone = try_dictionary(m, s, bytes_str(""), false);
    size_t most = alone - alone / 12, of_piece = s->bytes[1].n - s->bytes[1].n / 8;
    bool do_so =
        packer_pack(&p, buf_bytes(&s->bytes[1]), most < of_piece ? most : of_piece, &packed);
    packer_free(&p);
    buf_free(&packed);
    return do_so;
}

/* Sets *out to a new dictionary, if that saves a twentieth beside the one in use, and more than it
 * takes itself. */
static err_t find_better(const struct entry_map *m, struct buf *out)
{
    const struct map_state *state = m->state;
    struct samples s = {0};
    struct bytes in_use = bytes_str("");
    err_t err = take_samples(m, &s);
    if (err == OK && state->dictionary && !state->renews &&
        dictionary_get(m, state->dictionary, &in_use) != OK)
        in_use = bytes_str("");
    if (err == OK && s.count >= TRIED_EACH && have_much_in_common(m, &s) &&
        dictionary_train(buf_bytes(&s.bytes[0]), (const void *)s.sizes[0].p,
                         s.sizes[0].n / sizeof(size_t), out)) {
        size_t before = try_dictionary(m, &s, in_use, true),
               after = try_dictionary(m, &s, buf_bytes(out), true);
        /* Blocks with a dictionary that is to go are as small as they would be with the new one. */
        size_t as_now = state->dictionary && state->renews ? after : before;
        if (after + before / 20 >= before ||
            state->block_bytes * (before - after) / as_now < DICTIONARY_COPIES * DICTIONARY_BYTES)
            out->n = 0;
    }
    for (size_t i = 0; i < 2; i++) {
        buf_free(&s.bytes[i]);
        buf_free(&s.sizes[i]);
    }
    return err;
}

static uint64_t ratio_of(const struct map_state *s)
{
    return s->entry_bytes ? s->block_bytes * 1000 / s->entry_bytes : 0;
}

static bool may_train(const struct map_state *s)
{
    uint64_t bytes = s->dictionary ? s->entry_bytes / 2 : s->block_bytes;
    return s->packing.way >= PACK_LZ4 && bytes >= TRAINED_BYTES_MIN;
}

static bool wants_training(const struct map_state *s)
{
    if (s->dictionary)
        return s->renews || (may_train(s) && ratio_of(s) > s->best_ratio + s->best_ratio / 4u + 1);
    return may_train(s) && s->block_bytes >= 4 * s->trained_bytes;
}

/* The walk's place; null: it is at the first key. */
static err_t place_put(const struct entry_map *m, struct bytes place)
{
    uint8_t key[OWN_KEY_BYTES];
    return map_own_put(m, own_key(key, 'p', 0, 0), place);
}

err_t entry_map_repack(const struct entry_map *m)
{
    m->memory->state->repacks = true;
    m->memory->state->repacked = 0;
    m->memory->state->repacks_for_dictionary = false;
    m->memory->state->is_converted = true;
    return place_put(m, BYTES_NULL);
}

static err_t train(const struct entry_map *m, int64_t now_s)
{
    struct map_state *s = m->memory->state;
    struct buf words = {0};
    err_t err = may_train(s) ? find_better(m, &words) : OK;
    uint32_t id = words.n ? dictionary_id(buf_bytes(&words)) : 0;
    bool changes = id != s->dictionary && (id || s->renews);
    if (err == OK && id)
        err = dictionary_put(m, id, buf_bytes(&words));
    buf_free(&words);
    TRY(err);
    if (id || s->renews || s->dictionary == 0) {
        s->trained_s = now_s;
        s->has_deleted = false;
    }
    /* A table that loses its dictionary grows, and may be worth another one then. */
    s->trained_bytes = changes && id == 0 ? 0 : s->block_bytes;
    s->best_ratio = ratio_of(s) < UINT16_MAX ? (uint16_t)ratio_of(s) : UINT16_MAX;
    s->renews = false;
    if (!changes)
        return OK;
    s->old_dictionary = s->dictionary;
    s->dictionary = id;
    bool has_other_cause = s->repacks;
    err = entry_map_repack(m);
    s->repacks_for_dictionary = id && !has_other_cause;
    return err;
}

/* --- The walk --------------------------------------------------------------------------------- */

/* A large entry that cannot be read is marked so. */
static err_t open_large(const struct entry_map *m, struct block_entry *e)
{
    struct unpacked u = {0};
    err_t err = map_unpack_large(m, e, &u);
    struct bytes payload = err == OK ? arena_dup(&m->memory->arena, u.laid) : bytes_str("");
    unpacked_free(&u);
    *e = (struct block_entry){e->key, payload.p, (uint32_t)payload.n, e->key_n,
                              err == OK ? ENTRY_GOOD : ENTRY_MARKED};
    return err == ERR_CORRUPT ? OK : err;
}

/* While a table grows fast, most pieces ahead of the walk were written after it began. */
static bool may_stay(const struct entry_map *m, const struct cursor *c)
{
    const struct block_piece *head = &c->block.pieces[c->piece_at];
    struct packed packed;
    return m->state->repacks_for_dictionary && head->kind == PIECE_ENTRIES && head->times.n &&
           piece_peek(head->stored, &packed) && packed.dictionary_id == m->state->dictionary;
}

/* Opens the pieces behind the place, and returns the bound of the last one. ERR_NOT_FOUND: there is
 * none behind that. */
static err_t open_some(const struct entry_map *m, struct bytes *place, size_t bytes_max)
{
    struct cursor *c = &m->memory->cursors[MAP_ROWS];
    TRY(map_locate(m, c, *place));
    if (bytes_equal(piece_bound(c->piece), *place))
        TRY(map_step(m, c, 1));
    for (size_t bytes = 0; bytes < bytes_max;) {
        struct unpacked *u = &c->piece->unpacked;
        if (!may_stay(m, c))
            map_open(m, c);
        for (size_t i = 0; i < u->count; i++) {
            if (u->entries[i].state == ENTRY_PACKED)
                TRY(open_large(m, &u->entries[i]));
            bytes += u->entries[i].key_n + u->entries[i].payload_n;
        }
        bytes += sizeof *c->piece;
        *place = arena_dup(&m->memory->arena, piece_bound(c->piece));
        TRY(map_step(m, c, 1));
    }
    return OK;
}

/* An old bound may be the key of a deleted entry, or a part of one. The new ones are all made of
 * keys that are there now. */
static err_t repack_some(const struct entry_map *m, size_t bytes_max)
{
    struct map_state *s = m->memory->state;
    uint8_t key[OWN_KEY_BYTES];
    struct bytes place;
    err_t err = map_own_get(m, own_key(key, 'p', 0, 0), &place);
    if (err == ERR_NOT_FOUND || err == ERR_CORRUPT || (err == OK && place.n > KV_KEY_MAX))
        place = bytes_str("");
    else
        TRY(err);
    kv_cursor_walks(m->kv);
    m->memory->renews_bounds = true;
    err = open_some(m, &place, bytes_max);
    if (err != OK && err != ERR_NOT_FOUND)
        return err;
    TRY(entry_map_finish(m));
    if (err == OK) {
        s->repacked = place.p[0];
        return place_put(m, place);
    }
    if (s->old_dictionary)
        TRY(dictionary_put(m, s->old_dictionary, BYTES_NULL));
    s->old_dictionary = 0;
    s->repacks = s->repacks_for_dictionary = false;
    return place_put(m, BYTES_NULL);
}

bool map_state_wants_upkeep(const struct map_state *s, struct packing packing)
{
    return memcmp(&packing, &s->packing, sizeof packing) != 0 || s->repacks || wants_training(s);
}

err_t entry_map_keep_up(const struct entry_map *m, int64_t now_s, size_t bytes_max)
{
    const struct map_state *s = m->state;
    if (s->old_dictionary == 0 && wants_training(s))
        return train(m, now_s);
    return s->repacks ? repack_some(m, bytes_max) : OK;
}
