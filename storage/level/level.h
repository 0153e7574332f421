/* The level: the rows of a shard that are flushed, in LMDB. Each table has a database of ordered
 * entries there. FORMAT.md specifies keys, values and chunks; this is the code that knows them.
 *
 * An entry is (partition, kind, clustering key) → payload. Short clustering keys are part of a key
 * of their own in the table's map (entry_map.h); entries whose clustering keys are too long for
 * that share chunks of about 32 KiB. Iterators and get, put and del hide the difference.
 *
 * All functions that read return ERR_CORRUPT for what is damaged, never ERR_NOT_FOUND; and ERR_IO
 * when LMDB fails. What they return is valid as entry_map.h says: rows and partitions come by
 * MAP_ROWS, range tombstones by MAP_RANGES, what is looked up by MAP_GETS.
 *
 * Everything here is for the thread of the transaction that the view or writer has. */
#ifndef STORAGE_LEVEL_LEVEL_H
#define STORAGE_LEVEL_LEVEL_H

#include "cql/data/bucket.h"
#include "cql/data/mutation.h"
#include "cql/data/reconcile.h"
#include "storage/level/entry_map.h"

/* Where in the LMDB key a short partition key stands: behind token and length. */
#define LEVEL_PK_AT 10
/* The longest partition key that is stored in the LMDB key as it is. */
#define LEVEL_PK_INLINE_MAX 255
/* Of a longer one its first bytes are, with a 128-bit hash and a number among equal hashes. */
#define LEVEL_PK_PREFIX   128
#define LEVEL_CHUNK_BYTES (32 << 10)
/* The database of tables' records, the flushed position and the node's state. */
#define LEVEL_META_SLOT 0
#define LEVEL_SLOTS_MAX 16384
/* The database of hash trees (hash_tree.h). */
#define LEVEL_TREE_SLOT 4095
/* True for the databases that tables may have. */
static inline bool level_is_slot_of_table(uint32_t kv_slot)
{
    return kv_slot > LEVEL_META_SLOT && kv_slot < LEVEL_SLOTS_MAX && kv_slot != LEVEL_TREE_SLOT;
}

/* Returns the token of a key whose first eight bytes are this number. */
static inline struct token level_token(uint64_t first_bytes)
{
    return (struct token){(int64_t)(first_bytes ^ (uint64_t)1 << 63)};
}

enum level_kind { LEVEL_HEADER = 1, LEVEL_STATIC, LEVEL_RANGE, LEVEL_ROW };

/* The LMDB key of a partition, without kind. */
struct level_prefix {
    uint16_t n;
    bool is_long;
    uint8_t b[8 + 2 + LEVEL_PK_INLINE_MAX + 1];
};

enum { LEVEL_ORDINAL_BYTES = 8 };

/* Returns the length of the longest clustering key that is stored in the LMDB key itself, for this
 * partition. */
static inline size_t level_ck_inline_max(const struct level_prefix *p)
{
    return KV_KEY_MAX - p->n - 1 - LEVEL_ORDINAL_BYTES;
}

static inline bool level_ck_is_long(const struct level_prefix *p, struct bytes ck)
{
    return ck.n > level_ck_inline_max(p);
}

/* The state of a table's Bloom filter (level_filter.h). */
struct level_filter {
    /* An outdated filter is valid, but all of its pieces are to be replaced. */
    enum filter_state { FILTER_NONE, FILTER_BUILT, FILTER_BUILDING, FILTER_OUTDATED } state;
    /* Of a build: the first byte of its last key. */
    uint32_t progress;
    /* About how many keys the last build has found, and how many were added since it began. Those
     * of crowded pieces count several times. */
    uint64_t keys, added_keys;
};

/* What the level knows of one table: its record in the meta slot. The counts let a read skip what
 * cannot be there. */
struct level_table {
    /* The table's slot in the schema, and its database. */
    uint32_t slot;
    uint32_t kv_slot;
    struct uuid id;
    uint64_t incarnation;
    /* deletions: of partitions. */
    uint64_t rows, statics, deletions, ranges, long_pks;
    /* With which its hash tree was made. */
    struct bucket_rule tree_buckets;
    /* How many leaves the tree has, from the first one on; the others are not counted yet. */
    uint32_t tree_leaves;
    struct map_state blocks;
    struct level_filter filter;
};

static inline uint64_t level_table_entries(const struct level_table *t)
{
    return t->rows + t->statics + t->deletions + t->ranges;
}

/* Where entries are read. */
struct level_view {
    const struct level_table *table;
    struct entry_map map;
    uint64_t hash_seed;
    /* True if reads of single keys ask the table's filter first. */
    bool uses_filter;
};

/* --- One partition --- */

/* Makes the prefix of a partition. A long key is looked up among those that hash alike. *found (may
 * be NULL) is false if nothing of it is stored; for short keys it is always true, as only a look at
 * the entries would tell. */
err_t level_prefix_find(const struct level_view *v, struct token token, struct bytes pk,
                        struct level_prefix *out, bool *found) MUST_USE;
/* Returns the partition that a key belongs to. False if the key ends before its kind. */
bool level_prefix_of_key(struct bytes key, struct level_prefix *out);

/* Has the page of the partition's first row read, if that is worth it: see kv_ahead.h. */
void level_ask(const struct level_view *v, struct kv_ahead *a, struct token token, struct bytes pk);
/* Does what entry_map_find_ahead() does for the rows of a partition from ck on. If ck is empty, it
 * does so for the whole partition. */
err_t level_find_ahead(const struct level_view *v, struct token token, struct bytes pk,
                       struct bytes ck, struct bytes *block) MUST_USE;

/* The header entry of a partition: its deletion, and its whole key when that is long. */
struct level_header {
    struct deletion deletion;
    /* BYTES_NULL unless the key is long. */
    struct bytes pk;
};
/* Appends its payload. */
void level_header_encode(const struct level_header *h, struct buf *out);
/* Returns the header, or ERR_NOT_FOUND. */
err_t level_header_get(const struct level_view *v, const struct level_prefix *p,
                       struct level_header *out) MUST_USE;
/* Returns the payload of one entry (a body, or a range tombstone's), or ERR_NOT_FOUND. */
err_t level_get(const struct level_view *v, const struct level_prefix *p, enum level_kind kind,
                struct bytes ck, struct bytes *payload) MUST_USE;

/* --- Partitions in the order of partition_compare() --- */

struct level_partition {
    struct level_prefix prefix;
    struct token token;
    /* Of a short key it points into prefix. */
    struct bytes pk;
    /* Of its first entry: the kinds before it are not there. LEVEL_HEADER when that is not
     * known. */
    enum level_kind first_kind;
    /* True if MAP_ROWS stands on that first entry. */
    bool at_cursor;
};
/* Returns the first partition with token >= from, or ERR_NOT_FOUND at the end. */
err_t level_partition_seek(const struct level_view *v, struct token from,
                           struct level_partition *out) MUST_USE;
/* Returns the partition whose first entry, of that key, MAP_ROWS stands on. */
err_t level_partition_here(const struct level_view *v, struct bytes key,
                           struct level_partition *out) MUST_USE;
/* Returns the row of a partition that holds nothing else, for a table without clustering columns:
 * there a partition whose first entry is a row is that row. ERR_NOT_FOUND: the partition is of
 * another kind, the row is large, or the cursor does not stand on it. */
err_t level_partition_lone_row(const struct level_view *v, const struct level_partition *p,
                               struct bytes *body) MUST_USE;
/* Returns the partition behind one that level_partition_lone_row() returned OK for, if MAP_ROWS
 * was not moved since; or ERR_NOT_FOUND at the end. */
err_t level_partition_next(const struct level_view *v, struct level_partition *out) MUST_USE;
/* Returns the partition behind (token, pk), which need not be stored, or ERR_NOT_FOUND at the end.
 * pk may point into *out. */
err_t level_partition_after(const struct level_view *v, struct token token, struct bytes pk,
                            struct level_partition *out) MUST_USE;

/* --- Entries of one partition and kind --- */

struct level_entry {
    struct bytes ck, payload;
};
/* A walk over the entries with lower <= ck < upper, ascending or descending. */
struct level_iter {
    const struct level_view *view;
    enum map_cursor cursor;
    const struct level_prefix *prefix;
    enum level_kind kind;
    struct bytes lower, upper;
    bool reversed, begun, done;
    /* Set by the caller, for all walks: a large entry comes with a null payload, and the cursor
     * stands on it (entry_map_is_large()). */
    bool leaves_large;
    /* The cursor stands on the partition's first entry, which saves a search. */
    bool at_first;
    /* No key fits between its entry and `upper`, which saves an ascending walk a step. */
    bool at_last;
    /* Entries behind the cursor's that are within the bounds, and how many of them were
     * returned. */
    const struct block_entry *run;
    size_t run_count, run_at;
    /* The chunk in hand, and how many of its entries were returned. */
    struct level_entry *chunk;
    size_t chunk_count, chunk_cap;
    size_t chunk_at;
    /* At the end of an ascending walk: the entry behind the kind's last one, if it was met; else
     * beyond.n is 0. */
    struct bytes beyond;
};
/* Begins a walk. *it is zeroed, or was used before. lower, upper and p must outlive the walk. at:
 * NULL, or the partition with at_cursor set. */
void level_iter_begin(struct level_iter *it, const struct level_view *v, enum map_cursor cursor,
                      const struct level_prefix *p, enum level_kind kind, struct bytes lower,
                      struct bytes upper, bool reversed, const struct level_partition *at);
/* The two parts of level_iter_next(): one takes an entry that is at hand, or returns false; the
 * other moves the cursor. */
static inline bool level_iter_step(struct level_iter *it, struct level_entry *out)
{
    if (it->run_at == it->run_count)
        return false;
    const struct block_entry *e = &it->run[it->run_at];
    if (e->state != ENTRY_GOOD || e->key_n == KV_KEY_MAX) /* or a chunk */
        return false;
    it->run_at++;
    *out = (struct level_entry){bytes_skip(entry_key(e), it->prefix->n + 1u), entry_payload(e)};
    return true;
}
err_t level_iter_search(struct level_iter *it, struct level_entry *out) MUST_USE;
/* Returns the next entry, or ERR_NOT_FOUND at the end. After ERR_CORRUPT the next call goes on
 * behind the damaged entry or chunk. */
MUST_USE static inline err_t level_iter_next(struct level_iter *it, struct level_entry *out)
{
    return level_iter_step(it, out) ? OK : level_iter_search(it, out);
}
/* Frees what the walk holds. */
void level_iter_end(struct level_iter *it);

/* Append and decode the payload of a LEVEL_RANGE entry, whose key is its lower bound. */
void level_range_encode(const struct range_tombstone *r, struct buf *out);
err_t level_range_decode(struct bytes lower, struct bytes payload,
                         struct range_tombstone *out) MUST_USE;
/* Returns the deletion in the payload of a header or of a range tombstone. */
err_t level_deletion_decode(enum level_kind kind, struct bytes payload,
                            struct deletion *out) MUST_USE;
/* Returns the deletion of the range tombstone that covers ck, or DELETION_NONE. */
err_t level_range_at(const struct level_view *v, const struct level_prefix *p, struct bytes ck,
                     struct deletion *out) MUST_USE;

/* --- Writing --- */

/* Changes entries of one table in a write transaction, and the counts of its record, which the
 * caller stores by level_table_put(). */
struct level_writer {
    struct level_view view;
    struct level_table *table;
    struct buf chunk;
    /* How the table was packed at the begin. */
    struct packing packing;
    /* Work done, for budgets. */
    uint64_t puts, put_bytes;
    /* Told of every change by who makes it (merge.c); NULL: none. */
    struct hash_tree_writer *tree;
    /* NULL, or is called for each entry that is put. */
    void (*sees_entry)(struct level_writer *w, enum level_kind kind, struct bytes payload);
    /* For the filter: see level_setup.index; and the keys that it is to get, each behind its
     * length. */
    const struct index *index;
    struct buf filter_keys;
    size_t last_key_n;
};
/* How a shard writes a table. */
struct level_setup {
    uint64_t hash_seed;
    /* True if large values of cells are stored apart from their rows. */
    bool makes_extents;
    struct packing packing;
    size_t piece_bytes;
    /* NULL, or the index whose entries the table has. */
    const struct index *index;
};
/* *w is zeroed. level_writer_end() follows in any case. */
err_t level_writer_begin(struct level_writer *w, struct kv_txn *txn, struct level_table *t,
                         const struct level_setup *setup) MUST_USE;
/* Stores the changes if err is OK, frees what the writer holds, and returns the first error. The
 * transaction goes on. Where damage was met the table's hash tree ends before it from now on, and
 * puts is raised for that, and for a new way of packing. */
err_t level_writer_end(struct level_writer *w, err_t err) MUST_USE;
/* Adds an entry or replaces it. is_new: the caller has looked, and it is not there. damaged: what
 * was there could not be read; readers go on getting ERR_CORRUPT for the entry while it collects
 * what is written since. */
err_t level_put(struct level_writer *w, const struct level_prefix *p, enum level_kind kind,
                struct bytes ck, struct bytes payload, bool is_new, bool damaged) MUST_USE;
/* Deletes an entry, which must be there. */
err_t level_del(struct level_writer *w, const struct level_prefix *p, enum level_kind kind,
                struct bytes ck) MUST_USE;
/* Stores a header. old: the one that is there, or NULL. damaged as in level_put(). */
err_t level_header_put(struct level_writer *w, const struct level_prefix *p,
                       const struct level_header *h, const struct level_header *old,
                       bool damaged) MUST_USE;
/* Deletes the header. old: the one that is there. */
err_t level_header_del(struct level_writer *w, const struct level_prefix *p,
                       const struct level_header *old) MUST_USE;
/* Adds a range tombstone. No entry with its lower bound is there, or, if damaged, one that cannot
 * be read. */
err_t level_range_put(struct level_writer *w, const struct level_prefix *p,
                      const struct range_tombstone *r, bool damaged) MUST_USE;
/* Returns what a damaged entry has collected since, which may be nothing. ERR_NOT_FOUND: it is not
 * damaged. Not for entries in chunks. */
err_t level_get_damaged(const struct level_view *v, const struct level_prefix *p,
                        enum level_kind kind, struct bytes ck, struct bytes *payload) MUST_USE;
/* *out is true if the partition has no entry but its header. */
err_t level_partition_is_empty(const struct level_view *v, const struct level_prefix *p,
                               bool *out) MUST_USE;

/* Deletes all entries of some tokens, a piece of a block at a time, without looking at their rows.
 * The caller sees to the hash tree. The table must have no long partition keys, whose headers would
 * go before their rows. */
struct level_cut {
    /* Greater than all keys that are to go. */
    uint8_t limit[9];
    /* The next key. */
    struct bytes key;
    /* How many partitions it has met, and the last one. They are kept by level_cut_begin(). */
    uint64_t partitions;
    struct level_prefix prefix;
};
/* Begins with the tokens (after, to]. Both return ERR_NOT_FOUND when no entry is left. */
err_t level_cut_begin(struct level_writer *w, struct token after, struct token to,
                      struct level_cut *cut) MUST_USE;
/* ERR_CORRUPT: the next entry is damaged, and stays. */
err_t level_cut_next(struct level_writer *w, struct level_cut *cut) MUST_USE;

/* --- Records in the meta slot --- */

enum { LEVEL_TABLE_KEY_BYTES = 5 };
/* Writes the key of the record of the table in that slot of the schema, and returns it. */
struct bytes level_table_key(uint8_t out[LEVEL_TABLE_KEY_BYTES], uint32_t slot);
err_t level_table_put(struct kv_txn *t, const struct level_table *table) MUST_USE;
err_t level_table_del(struct kv_txn *t, uint32_t slot) MUST_USE;
/* The same for a table that is kept though the schema has it no more. */
err_t level_kept_put(struct kv_txn *t, const struct level_table *table) MUST_USE;
err_t level_kept_del(struct kv_txn *t, const struct level_table *table) MUST_USE;
/* Decodes either record. */
err_t level_table_decode(struct bytes key, struct bytes value, struct level_table *out) MUST_USE;
err_t level_meta_put(struct kv_txn *t, struct bytes key, struct bytes payload) MUST_USE;
/* Returns the payload, or ERR_NOT_FOUND. */
err_t level_meta_get(struct kv_txn *t, struct bytes key, struct bytes *payload) MUST_USE;

/* The key of the file's format, and its versions. Each may have what those before it have. Programs
 * refuse a file whose version they do not know. */
#define LEVEL_KEY_FORMAT "format"
enum {
    LEVEL_FORMAT_VALUES = 1,
    LEVEL_FORMAT_BLOCKS,
    LEVEL_FORMAT_RUNS,
    LEVEL_FORMAT_EXTENTS,
    LEVEL_FORMAT_INDEX_RUNS,
    LEVEL_FORMAT_FILTERS,
    LEVEL_FORMAT_COLUMNS,
    LEVEL_FORMAT_CORRECTIONS,
    /* The version that every cluster can read, and which a file gets with its first job. */
    LEVEL_FORMAT_WRITTEN = LEVEL_FORMAT_CORRECTIONS,
    LEVEL_FORMAT_NEWEST = LEVEL_FORMAT_CORRECTIONS
};

#endif
