/* Rewrites the tables of a store as older releases wrote them, for the tests of readers and
 * migrations. No job may be running. Real files of those releases are in tests/e2e/directories. */
#ifndef TESTS_UNIT_STORAGE_OLD_FORMATS_H
#define TESTS_UNIT_STORAGE_OLD_FORMATS_H

#include "storage/store_priv.h"

enum old_format {
    OLD_NONE,
    /* Each entry is a value of LMDB, as in a file of version 1. */
    OLD_VALUES,
    /* The heads of blocks have no times and no newest stamps, as before version 7. */
    OLD_WITHOUT_TIMES,
};

/* Appends the table's entries as keys and values. */
static inline err_t old_values(struct kv_txn *txn, struct level_table *t, struct buf *out)
{
    struct entry_map m = {.txn = txn, .slot = t->kv_slot};
    struct bytes key, payload;
    struct buf value = {0};
    err_t err = entry_map_begin(&m, &t->blocks, t->blocks.packing, PIECE_BYTES_DEFAULT);
    if (err == OK)
        err = entry_map_seek(&m, MAP_ROWS, MAP_FIRST_KEY, &key);
    while (err == OK && (err = entry_map_payload(&m, MAP_ROWS, &payload)) == OK) {
        value.n = 0;
        value_encode(&value, key, payload, false);
        buf_lstr(out, key);
        buf_lstr(out, buf_bytes(&value));
        err = entry_map_next(&m, MAP_ROWS, &key);
    }
    uint64_t from;
    if (entry_map_made_holes(&m, &from))
        err = ERR_CORRUPT;
    entry_map_end(&m);
    buf_free(&value);
    t->blocks = (struct map_state){0};
    t->filter = (struct level_filter){0};
    return err == ERR_NOT_FOUND ? kv_slot_empty(txn, t->kv_slot) : err;
}

/* Appends the table's blocks as keys and values, with heads that say nothing of times. */
static inline err_t old_blocks(struct kv_txn *txn, struct level_table *t, struct buf *out)
{
    static uint8_t bounds[BLOCK_PIECES_MAX][ENTRY_KEY_MAX];
    struct kv_cursor *c;
    struct bytes key, value;
    struct block b;
    TRY(kv_cursor_new(txn, t->kv_slot, &c));
    err_t err = kv_seek(c, MAP_FIRST_KEY, &key, &value);
    for (; err == OK; err = kv_next(c, &key, &value)) {
        if (!value_is_block(value) || !block_parse(key, value, &b))
            continue;
        for (size_t i = 0; i < b.count; i++) {
            b.pieces[i].own = block_bound(&b, i, bounds[i]);
            b.pieces[i].times = BYTES_NULL;
            b.pieces[i].newest = 0;
        }
        struct buf block = {0};
        block_put(b.pieces, b.count, &block);
        t->blocks.block_bytes += block.n - value.n;
        buf_lstr(out, key);
        buf_lstr(out, buf_bytes(&block));
        buf_free(&block);
    }
    kv_cursor_free(c);
    t->blocks.is_converted = false;
    return err == ERR_NOT_FOUND ? OK : err;
}

static inline err_t table_make_old(struct store *s, struct level_table *t, enum old_format format)
{
    struct kv_txn *txn;
    struct level_table changed = *t;
    struct buf values = {0};
    TRY(kv_write_begin(s->env, &txn));
    err_t err = (format == OLD_VALUES ? old_values : old_blocks)(txn, &changed, &values);
    for (struct cur c = cur_of(buf_bytes(&values)); err == OK && !cur_at_end(&c);) {
        struct bytes key = cur_lstr(&c);
        err = kv_put(txn, t->kv_slot, key, cur_lstr(&c));
    }
    buf_free(&values);
    TRY(kv_write_end(txn, err == OK ? level_table_put(txn, &changed) : err));
    *t = changed;
    return OK;
}

/* Leaves out what the old format cannot hold: tables with damage, and values in a table with runs.
 * The file keeps its version. */
static inline void store_make_old(struct store *s, enum old_format format)
{
    store_reader_reset(s);
    for (uint32_t i = 0; format != OLD_NONE && i < s->tables.cap; i++) {
        struct level_table *t = s->tables.by_slot[i];
        if (t == NULL || t->blocks.packing.way == PACK_NONE || t->blocks.damages ||
            (format == OLD_VALUES && run_lists_find(&s->tables.runs, t->kv_slot)))
            continue;
        err_t err = table_make_old(s, t, format);
        ensure(err == OK || err == ERR_CORRUPT || err == ERR_NOT_FOUND);
    }
    store_upkeep_look(s);
}

#endif
