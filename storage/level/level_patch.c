/* See level_patch.h. */
#include "storage/level/level_patch.h"

#include "storage/level/entry_map_priv.h"
#include "storage/level/hash_tree.h"

#include <stdlib.h>

_Static_assert(2 * DICTIONARY_COPIES <= KV_PATCH_EXTRA_MAX, "a patch can hold both dictionaries");

struct plan {
    struct kv_txn *txn;
    const struct kv_loss *loss;
    struct arena arena;
    struct kv_entry *entries;
    size_t count;
};

static void plan_begin(struct plan *p, struct kv_txn *txn, const struct kv_loss *loss)
{
    *p = (struct plan){.txn = txn, .loss = loss};
    arena_init(&p->arena, 0);
    p->entries = arena_array(&p->arena, struct kv_entry, loss->entries_min + KV_PATCH_EXTRA_MAX);
}

static void add_entry(struct plan *p, struct bytes key, struct bytes value)
{
    p->entries[p->count++] = (struct kv_entry){arena_dup(&p->arena, key), value};
}

static int compare_entries(const void *a, const void *b)
{
    return bytes_compare(((const struct kv_entry *)a)->key, ((const struct kv_entry *)b)->key);
}

/* Adds the placeholders that the patch still needs, under the least keys of that length. Then
 * writes the patch, and frees the plan. */
static err_t plan_finish(struct plan *p, size_t key_bytes)
{
    uint8_t key[KV_KEY_MAX] = {0};
    memcpy(key, p->loss->from.p, p->loss->from.n);
    while (p->count < p->loss->entries_min) {
        add_entry(p, bytes_of(key, key_bytes), BYTES_NULL);
        for (size_t i = key_bytes; i > 0 && ++key[i - 1] == 0;)
            i--;
    }
    qsort(p->entries, p->count, sizeof *p->entries, compare_entries);
    err_t err = kv_patch(p->txn, p->loss, p->entries, p->count);
    arena_free(&p->arena);
    return err;
}

err_t level_patch_trees(struct kv_txn *txn, const struct kv_loss *loss)
{
    struct plan p;
    plan_begin(&p, txn, loss);
    return plan_finish(&p, HASH_TREE_KEY_BYTES);
}

/* --- Tables ----------------------------------------------------------------------------------- */

/* An id is the checksum of the content, except for its lowest bit. */
static bool find_dictionary(const struct plan *p, uint32_t id, struct bytes *content)
{
    uint8_t space[OWN_KEY_BYTES];
    for (uint8_t copy = 0; copy < DICTIONARY_COPIES; copy++) {
        struct bytes key = map_dictionary_key(space, id, copy), value;
        err_t err = kv_get_committed(p->txn, p->loss->slot, key, &value);
        if (err == ERR_CORRUPT && (kv_salvage(p->txn, key, id, DICTIONARY_BYTES, &value) == OK ||
                                   kv_salvage(p->txn, key, id ^ 1, DICTIONARY_BYTES, &value) == OK))
            err = OK;
        if (err == OK && value_decode(key, value, content) == OK)
            return true;
    }
    return false;
}

/* Reads a dictionary into *out, and adds its lost copies to the patch. *out stays zeroed if there
 * is none. */
static void keep_dictionary(struct plan *p, uint32_t id, struct dictionary *out)
{
    uint8_t space[OWN_KEY_BYTES];
    struct bytes content;
    if (id == 0 || !find_dictionary(p, id, &content))
        return;
    out->id = id;
    buf_put_bytes(&out->bytes, content);
    for (uint8_t copy = 0; copy < DICTIONARY_COPIES; copy++) {
        struct bytes key = map_dictionary_key(space, id, copy);
        struct buf value = buf_in(&p->arena);
        if (bytes_compare(key, p->loss->from) < 0 ||
            (p->loss->to.n && bytes_compare(key, p->loss->to) >= 0))
            continue;
        value_encode(&value, key, content, false);
        add_entry(p, key, buf_bytes(&value));
    }
}

/* Returns the first key in the block after the loss. If the block's first piece is empty or
 * damaged, it returns the bound of that piece. */
static struct bytes first_kept_key(struct plan *p, struct dictionary dictionaries[2])
{
    struct block b;
    struct packed packed;
    struct unpacker unpacker = {0};
    struct unpacked u = {0};
    if (!block_parse(p->loss->next.key, p->loss->next.value, &b))
        return p->loss->next.key;
    struct bytes key = block_bound(&b, 0, arena_alloc(&p->arena, KV_KEY_MAX));
    if (b.pieces[0].kind != PIECE_ENTRIES || !piece_check(b.pieces[0].stored, key, &packed))
        return key;
    uint32_t id = packed.dictionary_id;
    struct dictionary *d = id ? &dictionaries[id != dictionaries[0].id] : NULL;
    if ((d == NULL || d->id == id) && packed.extents.n == 0 &&
        piece_unpack(&packed, &unpacker, d, &u) && piece_take(&packed, b.pieces, key, &u) &&
        u.count > 0)
        key = arena_dup(&p->arena, entry_key(u.entries));
    unpacked_free(&u);
    unpacker_free(&unpacker);
    return key;
}

/* Returns the greatest possible key below the limit. An empty limit is none. */
static struct bytes key_below(struct bytes limit, uint8_t space[KV_KEY_MAX])
{
    memset(space, 0xFF, KV_KEY_MAX);
    memcpy(space, limit.p, limit.n);
    bool ends_with_zero = limit.n && space[limit.n - 1]-- == 0;
    return bytes_of(space, ends_with_zero ? limit.n - 1 : KV_KEY_MAX);
}

/* A block is stored under its upper bound, so the block after the loss has entries below loss->to.
 * The last placeholder must cover all lost entries, and hide none of those. */
err_t level_patch_table(struct kv_txn *txn, const struct kv_loss *loss, const struct level_table *t)
{
    struct plan p;
    struct dictionary dictionaries[2] = {0};
    uint8_t space[KV_KEY_MAX];
    if (t->blocks.packing.way == PACK_NONE)
        return ERR_CORRUPT;
    plan_begin(&p, txn, loss);
    keep_dictionary(&p, t->blocks.dictionary, &dictionaries[0]);
    keep_dictionary(&p, t->blocks.old_dictionary, &dictionaries[1]);
    struct bytes kept = loss->to.n ? first_kept_key(&p, dictionaries) : loss->to;
    add_entry(&p, key_below(bytes_compare(kept, loss->to) < 0 ? kept : loss->to, space),
              BYTES_NULL);
    dictionary_free(&dictionaries[0]);
    dictionary_free(&dictionaries[1]);
    return plan_finish(&p, KV_KEY_MAX);
}
