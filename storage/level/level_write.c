/* Writing the level: entries one by one, whole spans of tokens, and the records of the meta
 * slot. */
#include "storage/level/leaves.h"
#include "storage/level/level_filter.h"
#include "storage/level/level_priv.h"

#include <stdlib.h>

/* Versions of a table's record: each has more behind what the one before has. */
enum {
    RECORD_FIRST = 1,
    RECORD_WITH_TREE,
    RECORD_WITH_BLOCKS,
    RECORD_WITH_FILTER,
    /* This one has the fields of the one before, with or without a filter. A dump has no version of
     * its own, so this is what makes older releases refuse it. */
    RECORD_WITH_COLUMNS
};
enum { SHIFT_WITH_CREDIT = 0x80 };
enum {
    BLOCKS_REPACK = 1,
    BLOCKS_DELETED = 2,
    BLOCKS_RENEW = 4,
    BLOCKS_EXTENTS = 8,
    BLOCKS_CONVERTED = 16,
    BLOCKS_FOR_DICTIONARY = 32
};

err_t level_writer_begin(struct level_writer *w, struct kv_txn *txn, struct level_table *t,
                         const struct level_setup *setup)
{
    w->table = t;
    w->index = setup->index;
    w->packing = t->blocks.packing;
    w->view = (struct level_view){
        .table = t,
        .map = {.txn = txn, .slot = t->kv_slot, .makes_extents = setup->makes_extents},
        .hash_seed = setup->hash_seed};
    return entry_map_begin(&w->view.map, &t->blocks, setup->packing, setup->piece_bytes);
}

err_t level_writer_end(struct level_writer *w, err_t err)
{
    uint64_t from;
    if (err == OK && kv_has_met_damage(w->view.map.txn))
        err = ERR_CORRUPT;
    if (err == OK)
        err = entry_map_finish(&w->view.map);
    if (err == OK)
        err = level_filter_finish(w);
    /* What was lost cannot be taken out of the leaves' sums: they are made anew. */
    if (err == OK && entry_map_made_holes(&w->view.map, &from)) {
        if (tree_leaf(level_token(from)) < w->table->tree_leaves)
            w->table->tree_leaves = tree_leaf(level_token(from));
        w->puts++;
    }
    if (err == OK)
        w->puts += memcmp(&w->packing, &w->table->blocks.packing, sizeof(struct packing)) != 0;
    entry_map_end(&w->view.map);
    buf_free(&w->chunk);
    buf_free(&w->filter_keys);
    return err;
}

static void count(struct level_table *t, enum level_kind kind, int64_t n)
{
    switch (kind) {
    case LEVEL_STATIC: t->statics += (uint64_t)n; break;
    case LEVEL_RANGE: t->ranges += (uint64_t)n; break;
    case LEVEL_ROW: t->rows += (uint64_t)n; break;
    case LEVEL_HEADER: break;
    }
}

err_t level_put(struct level_writer *w, const struct level_prefix *p, enum level_kind kind,
                struct bytes ck, struct bytes payload, bool is_new, bool damaged)
{
    if (is_new)
        count(w->table, kind, 1);
    if (w->sees_entry)
        w->sees_entry(w, kind, payload);
    if (w->table->filter.state != FILTER_NONE && (is_new || kind != LEVEL_ROW))
        level_filter_note(w, p, ck);
    if (level_ck_is_long(p, ck))
        return level_chunk_put(w, p, kind, ck, payload);
    struct level_key key;
    level_key_make(&key, p, kind, ck);
    w->puts++;
    w->put_bytes += payload.n;
    return entry_map_put(&w->view.map, level_key_bytes(&key), payload, damaged);
}

err_t level_del(struct level_writer *w, const struct level_prefix *p, enum level_kind kind,
                struct bytes ck)
{
    count(w->table, kind, -1);
    w->puts++;
    if (level_ck_is_long(p, ck))
        return level_chunk_del(w, p, kind, ck);
    struct level_key key;
    level_key_make(&key, p, kind, ck);
    return entry_map_del(&w->view.map, level_key_bytes(&key));
}

void level_header_encode(const struct level_header *h, struct buf *out)
{
    bool has_deletion = !deletion_is_none(h->deletion);
    buf_u8(out, (uint8_t)((has_deletion ? 1 : 0) | (bytes_is_null(h->pk) ? 0 : 2)));
    if (has_deletion) {
        buf_zigzag(out, h->deletion.timestamp);
        buf_varint(out, (uint64_t)h->deletion.local_deletion_s);
    }
    if (!bytes_is_null(h->pk))
        buf_lstr(out, h->pk);
}

err_t level_header_put(struct level_writer *w, const struct level_prefix *p,
                       const struct level_header *h, const struct level_header *old, bool damaged)
{
    bool had_deletion = old && !deletion_is_none(old->deletion);
    bool has_deletion = !deletion_is_none(h->deletion);
    w->table->deletions += (uint64_t)has_deletion - (uint64_t)had_deletion;
    if (p->is_long && !old)
        w->table->long_pks++;
    struct buf payload = {0};
    level_header_encode(h, &payload);
    err_t err = level_put(w, p, LEVEL_HEADER, BYTES_NULL, buf_bytes(&payload), false, damaged);
    buf_free(&payload);
    return err;
}

err_t level_header_del(struct level_writer *w, const struct level_prefix *p,
                       const struct level_header *old)
{
    if (!deletion_is_none(old->deletion))
        w->table->deletions--;
    if (p->is_long)
        w->table->long_pks--;
    return level_del(w, p, LEVEL_HEADER, BYTES_NULL);
}

void level_range_encode(const struct range_tombstone *r, struct buf *out)
{
    buf_lstr(out, r->upper);
    buf_zigzag(out, r->deletion.timestamp);
    buf_varint(out, (uint64_t)r->deletion.local_deletion_s);
}

err_t level_range_put(struct level_writer *w, const struct level_prefix *p,
                      const struct range_tombstone *r, bool damaged)
{
    struct buf payload = {0};
    level_range_encode(r, &payload);
    err_t err = level_put(w, p, LEVEL_RANGE, r->lower, buf_bytes(&payload), !damaged, damaged);
    buf_free(&payload);
    return err;
}

/* --- Cutting out tokens --------------------------------------------------------------------- */

/* err is that of the move to cut->key. */
static err_t cut_goes_on(const struct level_cut *cut, err_t err)
{
    TRY(err);
    return bytes_compare(cut->key, bytes_of(cut->limit, sizeof cut->limit)) < 0 ? OK
                                                                                : ERR_NOT_FOUND;
}

err_t level_cut_begin(struct level_writer *w, struct token after, struct token to,
                      struct level_cut *cut)
{
    uint8_t first[8];
    token_store((struct token){after.value + 1}, first);
    token_store(to, cut->limit);
    cut->limit[8] = 0xFF; /* the length of a short key begins with 0 */
    return cut_goes_on(
        cut, entry_map_seek(&w->view.map, MAP_ROWS, bytes_of(first, sizeof first), &cut->key));
}

/* Takes so many entries of a key out of the table's counts. False if the key makes no sense. */
static bool uncount(struct level_table *t, struct level_cut *cut, struct bytes key, size_t entries)
{
    struct level_prefix p;
    if (!level_prefix_of_key(key, &p) || p.is_long)
        return false;
    enum level_kind kind = key.p[p.n];
    if (kind < LEVEL_HEADER || kind > LEVEL_ROW)
        return false;
    if (!bytes_equal(bytes_of(p.b, p.n), bytes_of(cut->prefix.b, cut->prefix.n))) {
        cut->prefix = p;
        cut->partitions++;
    }
    t->deletions -= kind == LEVEL_HEADER; /* a short key has a header for nothing else */
    count(t, kind, -(int64_t)entries);
    return true;
}

static err_t count_in_chunk(const struct entry_map *m, size_t *out)
{
    struct bytes payload;
    struct level_entry *entries = NULL;
    size_t cap = 0;
    *out = 0;
    TRY(entry_map_payload(m, MAP_ROWS, &payload));
    err_t err = level_chunk_parse(payload, &entries, out, &cap);
    free(entries);
    return err;
}

err_t level_cut_next(struct level_writer *w, struct level_cut *cut)
{
    const struct entry_map *m = &w->view.map;
    const struct block_entry *e;
    size_t entries = 1, taken = 0;
    size_t following = entry_map_run(m, MAP_ROWS, bytes_of(cut->limit, sizeof cut->limit), &e);
    if (cut->key.n == KV_KEY_MAX)
        TRY(count_in_chunk(m, &entries));
    if (e[-1].state == ENTRY_MARKED || !uncount(w->table, cut, cut->key, entries))
        return ERR_CORRUPT;
    while (taken < following && e[taken].state != ENTRY_MARKED && e[taken].key_n < KV_KEY_MAX &&
           uncount(w->table, cut, entry_key(&e[taken]), 1))
        taken++;
    w->puts++;
    return cut_goes_on(cut, entry_map_del_run(m, MAP_ROWS, taken, &cut->key));
}

/* --- The meta slot -------------------------------------------------------------------------- */

err_t level_meta_put(struct kv_txn *t, struct bytes key, struct bytes payload)
{
    struct buf value = {0};
    value_encode(&value, key, payload, false);
    err_t err = kv_put(t, LEVEL_META_SLOT, key, buf_bytes(&value));
    buf_free(&value);
    return err;
}

err_t level_meta_get(struct kv_txn *t, struct bytes key, struct bytes *payload)
{
    struct bytes value;
    TRY(kv_get(t, LEVEL_META_SLOT, key, &value));
    return value_decode(key, value, payload);
}

struct bytes level_table_key(uint8_t out[LEVEL_TABLE_KEY_BYTES], uint32_t slot)
{
    out[0] = 't';
    store_be32(out + 1, slot);
    return bytes_of(out, LEVEL_TABLE_KEY_BYTES);
}

/* Several incarnations of a table may be kept, each in a kv slot of its own. */
static struct bytes kept_key(uint8_t key[9], const struct level_table *t)
{
    key[0] = 'k';
    store_be32(key + 1, t->slot);
    store_be32(key + 5, t->kv_slot);
    return bytes_of(key, 9);
}

static void put_blocks(const struct map_state *s, struct buf *b)
{
    buf_u8(b, s->packing.way);
    buf_u8(b, (uint8_t)s->packing.level);
    buf_u8(b, (s->repacks ? BLOCKS_REPACK : 0) | (s->has_deleted ? BLOCKS_DELETED : 0) |
                  (s->renews ? BLOCKS_RENEW : 0) | (s->has_extents ? BLOCKS_EXTENTS : 0) |
                  (s->is_converted ? BLOCKS_CONVERTED : 0) |
                  (s->repacks_for_dictionary ? BLOCKS_FOR_DICTIONARY : 0));
    buf_u8(b, s->repacked);
    const uint64_t numbers[] = {
        s->block_bytes,   s->entry_bytes, s->dictionary, s->old_dictionary, (uint64_t)s->trained_s,
        s->trained_bytes, s->best_ratio,  s->damages,    s->healed,         s->lost,
        s->holes_from,    s->holes_to};
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
        buf_varint(b, numbers[i]);
}

static void take_blocks(struct cur *c, struct map_state *s)
{
    s->packing.way = cur_u8(c);
    s->packing.level = (int8_t)cur_u8(c);
    uint8_t flags = cur_u8(c);
    s->repacks = flags & BLOCKS_REPACK;
    s->has_deleted = flags & BLOCKS_DELETED;
    s->renews = flags & BLOCKS_RENEW;
    s->has_extents = flags & BLOCKS_EXTENTS;
    s->is_converted = flags & BLOCKS_CONVERTED;
    s->repacks_for_dictionary = flags & BLOCKS_FOR_DICTIONARY;
    s->repacked = cur_u8(c);
    s->block_bytes = cur_varint(c);
    s->entry_bytes = cur_varint(c);
    s->dictionary = (uint32_t)cur_varint(c);
    s->old_dictionary = (uint32_t)cur_varint(c);
    s->trained_s = (int64_t)cur_varint(c);
    s->trained_bytes = cur_varint(c);
    s->best_ratio = (uint16_t)cur_varint(c);
    s->damages = (uint32_t)cur_varint(c);
    s->healed = (uint32_t)cur_varint(c);
    s->lost = cur_varint(c);
    s->holes_from = cur_varint(c);
    s->holes_to = cur_varint(c);
    c->bad |= s->packing.way == PACK_NONE || s->packing.way > PACK_ZSTD;
}

static void put_filter(const struct level_filter *f, struct buf *b)
{
    buf_u8(b, (uint8_t)f->state);
    buf_u8(b, (uint8_t)f->progress);
    buf_varint(b, f->keys);
    buf_varint(b, f->added_keys);
}

static void take_filter(struct cur *c, bool is_optional, struct level_filter *f)
{
    f->state = cur_u8(c);
    f->progress = cur_u8(c);
    f->keys = cur_varint(c);
    f->added_keys = cur_varint(c);
    c->bad |= (f->state == FILTER_NONE && !is_optional) || f->state > FILTER_OUTDATED;
}

static err_t put_record(struct kv_txn *t, struct bytes key, const struct level_table *table)
{
    struct buf b = {0};
    bool has_blocks = table->blocks.packing.way != PACK_NONE;
    buf_u8(&b, has_blocks ? RECORD_WITH_COLUMNS : RECORD_WITH_TREE);
    buf_be32(&b, table->kv_slot);
    buf_put(&b, table->id.b, 16);
    buf_be64(&b, table->incarnation);
    buf_be64(&b, table->rows);
    buf_be64(&b, table->statics);
    buf_be64(&b, table->deletions);
    buf_be64(&b, table->ranges);
    buf_be64(&b, table->long_pks);
    buf_u8(&b, table->tree_buckets.shift | (table->tree_buckets.credit_s ? SHIFT_WITH_CREDIT : 0));
    if (table->tree_buckets.credit_s)
        buf_be32(&b, (uint32_t)table->tree_buckets.credit_s);
    buf_be32(&b, table->tree_leaves);
    if (has_blocks) {
        put_blocks(&table->blocks, &b);
        put_filter(&table->filter, &b);
    }
    err_t err = level_meta_put(t, key, buf_bytes(&b));
    buf_free(&b);
    return err;
}

err_t level_table_put(struct kv_txn *t, const struct level_table *table)
{
    uint8_t key[LEVEL_TABLE_KEY_BYTES];
    return put_record(t, level_table_key(key, table->slot), table);
}

err_t level_kept_put(struct kv_txn *t, const struct level_table *table)
{
    uint8_t key[9];
    return put_record(t, kept_key(key, table), table);
}

err_t level_kept_del(struct kv_txn *t, const struct level_table *table)
{
    uint8_t key[9];
    return kv_del(t, LEVEL_META_SLOT, kept_key(key, table));
}

err_t level_table_del(struct kv_txn *t, uint32_t slot)
{
    uint8_t key[LEVEL_TABLE_KEY_BYTES];
    return kv_del(t, LEVEL_META_SLOT, level_table_key(key, slot));
}

err_t level_table_decode(struct bytes key, struct bytes value, struct level_table *out)
{
    struct bytes payload;
    if (!(key.n == 5 && key.p[0] == 't') && !(key.n == 9 && key.p[0] == 'k'))
        return ERR_CORRUPT;
    TRY(value_decode(key, value, &payload));
    struct cur c = cur_of(payload);
    *out = (struct level_table){.slot = load_be32(key.p + 1)};
    uint8_t version = cur_u8(&c);
    out->kv_slot = cur_be32(&c);
    struct bytes id = cur_take(&c, 16);
    if (id.n == 16)
        memcpy(out->id.b, id.p, 16);
    out->incarnation = cur_be64(&c);
    out->rows = cur_be64(&c);
    out->statics = cur_be64(&c);
    out->deletions = cur_be64(&c);
    out->ranges = cur_be64(&c);
    out->long_pks = cur_be64(&c);
    if (version >= RECORD_WITH_TREE) {
        uint8_t shift = cur_u8(&c);
        out->tree_buckets.shift = shift & (SHIFT_WITH_CREDIT - 1);
        out->tree_buckets.credit_s = shift & SHIFT_WITH_CREDIT ? (int32_t)cur_be32(&c) : 0;
        out->tree_leaves = cur_be32(&c);
    }
    if (version >= RECORD_WITH_BLOCKS)
        take_blocks(&c, &out->blocks);
    if (version >= RECORD_WITH_FILTER)
        take_filter(&c, version == RECORD_WITH_COLUMNS, &out->filter);
    return cur_ok(&c) && cur_at_end(&c) && version >= RECORD_FIRST &&
                   version <= RECORD_WITH_COLUMNS && level_is_slot_of_table(out->kv_slot) &&
                   out->tree_leaves <= TREE_LEAVES
               ? OK
               : ERR_CORRUPT;
}
