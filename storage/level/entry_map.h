/* A table's database as the ordered map of its entries, whatever blocks (storage/blocks) they lie
 * in. A value of one entry, as files without blocks have them, is read as a block.
 *
 * A reader unpacks the pieces that it comes to. A writer keeps those that it changes in memory, and
 * LMDB stays as it is until entry_map_finish() packs them and lays them into blocks.
 *
 * A piece that cannot be read is a *hole*: nobody knows which keys it had. A writer replaces it by
 * an empty one that says so and collects what is written there, until the table's holes are closed.
 *
 * Keys have 1 … KV_KEY_MAX bytes and begin with a token. Everything here is for the thread of the
 * transaction, and may return ERR_IO. */
#ifndef STORAGE_LEVEL_ENTRY_MAP_H
#define STORAGE_LEVEL_ENTRY_MAP_H

#include "storage/blocks/piece.h"
#include "storage/kv/kv_ahead.h"

/* No entry's key is less. Before it stand the map's own values, each under ten zeros, a zero, a
 * letter and what else tells it apart. */
#define MAP_FIRST_KEY bytes_of("\0\0\0\0\0\0\0\0\0\0\1", 11)

/* What is kept of a table's blocks, in its record. */
struct map_state {
    /* How new pieces are packed. PACK_NONE until a writer has begun on the table. */
    struct packing packing;
    /* Of all blocks and extents, and of the keys and payloads in them. */
    uint64_t block_bytes, entry_bytes;
    /* True once it has had an extent (entry_map_extents.c). */
    bool has_extents;
    /* True if no piece is older than version 7 of the file, or none will be when the repacking has
     * ended. */
    bool is_converted;
    /* Ids of the dictionary for new pieces, and of the one before while pieces have it; 0: none. */
    uint32_t dictionary, old_dictionary;
    /* True while some entries may be packed in another way; and how many of 255 parts are done. */
    bool repacks;
    uint8_t repacked;
    /* True if that is only for a new dictionary, so that pieces which have it may stay. */
    bool repacks_for_dictionary;
    /* When a dictionary was last trained, with or without gain: the wall second, block_bytes, and
     * the fewest block_bytes for 1,000 entry_bytes since. */
    int64_t trained_s;
    uint64_t trained_bytes;
    uint16_t best_ratio;
    /* True if something was deleted since then, of which the dictionary may hold bits; and if it is
     * to go for that. */
    bool has_deleted, renews;
    /* How often damage was met, and up to which time its holes are closed. */
    uint32_t damages, healed;
    /* Of the open holes: how many entries they had, as far as that is known, and the first eight
     * bytes, as numbers, of two keys between which they lie. */
    uint64_t lost, holes_from, holes_to;
};

/* Counts so many entries as lost between keys that begin with these numbers. */
void map_state_count_loss(struct map_state *s, uint64_t from, uint64_t to, uint32_t lost);

/* The pieces in hand and the dictionaries of one reader, for all its tables, or of one writer. */
struct map_memory;
/* Frees it; m may be NULL. */
void map_memory_free(struct map_memory *m);
struct map_memory *map_memory_new(void);
/* To be called when the reader lets go of its snapshot. */
void map_memory_forget(struct map_memory *m);

/* Where a hole or a damaged entry is that has just been met. */
struct map_damage {
    uint32_t slot;
    /* Its bound. */
    uint16_t key_n;
    uint8_t key[KV_KEY_MAX];
};
/* Returns the last damaged piece that was met, once, or NULL. */
const struct map_damage *map_memory_damage(struct map_memory *m);

struct entry_map {
    struct kv_txn *txn;
    uint32_t slot;
    struct kv_cursor *kv;
    const struct map_state *state;
    struct map_memory *memory;
    /* False: who comes to a hole gets ERR_CORRUPT. True: it has what was written there since. */
    bool passes_holes;
    /* Unless it is 0, holes from this number on are not passed (see map_state.damages). */
    uint32_t first_barred_hole;
    /* True if a writer stores large values of cells as extents. */
    bool makes_extents;
};

/* Each of the three stands where it was led last, in whatever table of the memory. A walk begins
 * with a seek, and again after a put or del. The key and payload of an entry are valid until its
 * cursor has returned two more. */
enum map_cursor { MAP_ROWS, MAP_RANGES, MAP_GETS, MAP_CURSORS };

/* Each returns the key that the cursor has come to, or ERR_NOT_FOUND: the first one >= key, the
 * last one < key, the next one, the one before. */
err_t entry_map_seek(const struct entry_map *m, enum map_cursor c, struct bytes key,
                     struct bytes *out) MUST_USE;
err_t entry_map_seek_before(const struct entry_map *m, enum map_cursor c, struct bytes key,
                            struct bytes *out) MUST_USE;
err_t entry_map_next(const struct entry_map *m, enum map_cursor c, struct bytes *out) MUST_USE;
err_t entry_map_prev(const struct entry_map *m, enum map_cursor c, struct bytes *out) MUST_USE;
/* Returns the key that it stands on, after one of these was OK. */
struct bytes entry_map_key(const struct entry_map *m, enum map_cursor c);
/* If the next entry is in another piece, returns a key that it is greater than; else BYTES_NULL.
 * Who wants no greater ones saves unpacking it. */
struct bytes entry_map_piece_end(const struct entry_map *m, enum map_cursor c);
/* Returns the stored times of the piece that it stands in (storage/blocks/times.h). They are empty
 * if the piece is a hole, or the writer has changed it. */
struct bytes entry_map_times(const struct entry_map *m, enum map_cursor c);
/* Returns how many entries follow in the same piece and are less than limit, and where they are.
 * Who takes some from there has the cursor pass them before he moves it. Only those that are
 * ENTRY_GOOD have their payloads. */
size_t entry_map_run(const struct entry_map *m, enum map_cursor c, struct bytes limit,
                     const struct block_entry **out);
void entry_map_pass(const struct entry_map *m, enum map_cursor c, size_t count);
/* Returns the payload of the entry that it stands on. With ERR_CORRUPT it is damaged, and *out is
 * what it has collected since. */
err_t entry_map_payload(const struct entry_map *m, enum map_cursor c, struct bytes *out) MUST_USE;
/* True if it stands on a large entry, which is only read when its payload is asked for. */
bool entry_map_is_large(const struct entry_map *m, enum map_cursor c);
/* Of such an entry that is a row: true if reading its payload is cheaper than a pick. */
bool entry_map_is_cheaper_whole(const struct entry_map *m, enum map_cursor c,
                                const struct row_pick *pick);
/* Appends what row_pick() makes of such an entry. That counts as one that the cursor returns. */
err_t entry_map_pick(const struct entry_map *m, enum map_cursor c, const struct row_pick *pick,
                     struct buf *out) MUST_USE;
/* Does what entry_map_payload() does for a key, or returns ERR_NOT_FOUND. It moves MAP_GETS. */
err_t entry_map_get(const struct entry_map *m, struct bytes key, struct bytes *out) MUST_USE;
/* Has the page of the key read, if that is worth it: see kv_ahead.h. */
void entry_map_ask(const struct entry_map *m, struct kv_ahead *a, struct bytes key);
/* For a reader: returns the first block that may have keys from this one on, without a look at it;
 * or ERR_NOT_FOUND. The key begins with a token. A search that comes soon, for that key or a later
 * one of the token, need not find the block again. */
err_t entry_map_find_ahead(const struct entry_map *m, struct bytes key, struct bytes *out) MUST_USE;
/* Returns a copy that is valid until two more were made. */
struct bytes entry_map_keep(const struct entry_map *m, struct bytes b);

/* --- Writing --- */

/* Makes m, of which txn and slot are set, a writer's, which changes *state. New pieces
 * have about piece_bytes, and are packed so, which is not PACK_NONE. entry_map_end()
 * follows in any case. */
err_t entry_map_begin(struct entry_map *m, struct map_state *state, struct packing packing,
                      size_t piece_bytes) MUST_USE;
/* Adds or replaces an entry; both are copied. is_marked: it is damaged, and collects. */
err_t entry_map_put(const struct entry_map *m, struct bytes key, struct bytes payload,
                    bool is_marked) MUST_USE;
/* Deletes an entry, or returns ERR_NOT_FOUND. */
err_t entry_map_del(const struct entry_map *m, struct bytes key) MUST_USE;
/* Deletes the entry that the cursor stands on, and the `count` that follow it in its piece
 * (entry_map_run()). Returns the key of the next one, or ERR_NOT_FOUND. */
err_t entry_map_del_run(const struct entry_map *m, enum map_cursor c, size_t count,
                        struct bytes *out) MUST_USE;
/* Counts a damaged entry, whose key is known, as the table's damage. The table is then repaired as
 * if it had a hole there. */
void entry_map_count_loss(const struct entry_map *m, struct bytes key);
/* Does the same for the entries whose extents, if any, had keys of LMDB in [from, to) and are lost.
 * An empty `to` is no limit. */
void entry_map_count_lost_extents(const struct entry_map *m, struct bytes from, struct bytes to);
/* Returns the first eight bytes, as a number, of a key that is not above the holes that this writer
 * has made. False: it made none. */
bool entry_map_made_holes(const struct entry_map *m, uint64_t *from);
/* Entries that a writer has found lost. */
struct map_loss {
    /* The first eight bytes, as numbers, of two keys between which they lay. */
    uint64_t from, to;
};
/* Returns how many losses this writer has met. *out is valid until it meets another, or ends. */
size_t entry_map_losses(const struct entry_map *m, const struct map_loss **out);
/* Returns how many stored blocks this writer has changed so far. */
uint64_t entry_map_changed_blocks(const struct entry_map *m);
/* Has a writer also rewrite up to gap_max unchanged blocks between changed ones. LMDB then frees
 * whole stretches of pages, and writes whole stretches when it uses them again. `gap` such blocks
 * count against the transaction's size for each changed one. */
void entry_map_keep_together(const struct entry_map *m, uint32_t gap, uint32_t gap_max);
/* Stores the changes. The map is not read or changed after that. */
err_t entry_map_finish(const struct entry_map *m) MUST_USE;
void entry_map_end(struct entry_map *m);

/* --- Upkeep: dictionaries, and entries that are packed in another way --- */

/* True if entry_map_keep_up() has something to do for a table that is to be packed so. */
bool map_state_wants_upkeep(const struct map_state *s, struct packing packing);
/* Does one step of it, with about bytes_max of entries, as the only change of a writer. */
err_t entry_map_keep_up(const struct entry_map *m, int64_t now_s, size_t bytes_max) MUST_USE;
/* Has the upkeep go over all entries, from the first one on. */
err_t entry_map_repack(const struct entry_map *m) MUST_USE;

#endif
