/* The runs of one table, as the level's meta slot lists them (storage/FORMAT.md). The lists are
 * part of the catalogue, so they change together with the tables' records and the reader's
 * snapshot. */
#ifndef STORAGE_RUNS_RUN_LIST_H
#define STORAGE_RUNS_RUN_LIST_H

#include "storage/kv/kv_immutable.h"
#include "storage/level/level.h"
#include "storage/token_map.h"

enum {
    /* The most runs of a table in a shard. Further flushes go directly into the level. */
    RUNS_MAX = 48,
    /* So many first bytes are kept of a run's least and greatest clustering key. */
    RUN_BOUND_BYTES = 32,
    /* The database of a run's file that has its entries. */
    RUN_KV_SLOT = 1,
};

struct run_bound {
    uint8_t n, b[RUN_BOUND_BYTES];
};
static inline struct bytes run_bound_bytes(const struct run_bound *b)
{
    return bytes_of(b->b, b->n);
}

struct run {
    /* The numbers of the flushes whose rows it has. They name its file. */
    uint64_t first, last;
    struct kv_identity identity;
    /* The wall second of its first flush. All rows of older runs had arrived by then. */
    int64_t made_s;
    /* For an index, its entries count too. */
    uint64_t partitions;
    /* Only the counts and the sizes of its blocks are used. */
    struct level_table content;
    struct run_bound least_ck, greatest_ck;
    /* Where the run is *void*: its rows there are in the level, or were emptied. Nobody reads it at
     * these tokens. */
    struct token_set void_tokens;
    /* The tokens for which the hash tree has its corrections (corrections.h). */
    struct token_set summed;
    /* The store's open file (run_file.h); NULL in a list that the store has not taken yet. */
    struct run_file *file;
};

struct run_list {
    /* Of the table's record, which may be live or kept. */
    uint32_t kv_slot;
    /* Set by the store: the slot of a live record, or UINT32_MAX. */
    uint32_t slot;
    /* The oldest is first. */
    struct run *runs;
    size_t count;
    /* Where a sweep has passed over a damaged run. Reads fail there as they do in a hole, until the
     * table's holes are closed. */
    struct token_set lost;
    /* The rows that the lost parts may have deleted (run_losses.h). */
    struct hidden_rows {
        /* Where there may be some. These tokens are lost, too. */
        struct token_set tokens;
        /* Each is void except where its rows are hidden. One may share its file with a listed
         * run. */
        struct run *runs;
        size_t count;
        /* Where the level still has some, and whether one of these runs has a copy of those. */
        struct token_set in_level;
        bool is_copied;
    } hidden;
};

/* True while hidden rows are in the level. l may be NULL. */
static inline bool run_list_is_hiding(const struct run_list *l)
{
    return l && l->hidden.in_level.count;
}

struct run_lists {
    struct run_list *items;
    size_t count;
};

/* Returns the list, or NULL. It is valid until a list is added or stored. */
static inline struct run_list *run_lists_find(const struct run_lists *all, uint32_t kv_slot)
{
    for (size_t i = 0; i < all->count; i++)
        if (all->items[i].kv_slot == kv_slot)
            return &all->items[i];
    return NULL;
}
/* Returns the list, which is added if there is none. */
struct run_list *run_lists_get(struct run_lists *all, uint32_t kv_slot);
/* Drops the runs that are void everywhere, and writes the list. An empty one is deleted, also from
 * `all`. The file's format follows. */
err_t run_lists_store(struct run_lists *all, struct kv_txn *txn, struct run_list *l) MUST_USE;
/* Deletes the table's list, if it has one. */
err_t run_lists_drop(struct run_lists *all, struct kv_txn *txn, uint32_t kv_slot) MUST_USE;
/* Adds what a record of the meta slot holds. The kinds of records come in this order. Returns
 * ERR_CORRUPT. */
#define RUN_LIST_KINDS "ruh"
err_t run_lists_decode(struct run_lists *all, struct bytes key, struct bytes value) MUST_USE;
/* Appends the payload of the first kind, which has no hidden rows. */
void run_list_encode(const struct run_list *l, struct buf *out);
/* Fills an empty list from it. Returns ERR_CORRUPT. */
err_t run_list_decode(struct run_list *l, struct bytes payload) MUST_USE;
/* True if the transaction has a record of summed tokens for the list. */
bool run_list_has_summed(const struct run_list *l, struct kv_txn *txn);
/* The caller frees the copies. */
struct run_lists run_lists_copy(const struct run_lists *all);
struct run_list run_list_copy(const struct run_list *l);
void run_lists_free(struct run_lists *all);
void run_list_free(struct run_list *l);

/* Adds a run that is newer than all others. */
void run_list_add(struct run_list *l, const struct run *r);
/* Puts the result of a compaction in the place of its inputs, if any of them is left. */
void run_list_replace(struct run_list *l, const struct run *output);
/* Makes the runs up to flush `last` void at these tokens. True if that changed anything. */
bool run_list_void(struct run_list *l, uint64_t last, const struct token_set *tokens);
/* Does that for one run. No run is summed at these tokens any more. */
void run_list_void_one(struct run_list *l, size_t at, const struct token_set *tokens);
/* Hides the rows of one run at these tokens. True if it was not void at all of them. */
bool run_list_hide_one(struct run_list *l, size_t at, const struct token_set *tokens);
/* Notes that the level's rows at these tokens are to be hidden. */
void run_list_hide_level(struct run_list *l, const struct token_set *tokens);
void run_list_add_hidden(struct run_list *l, const struct run *r);
void run_list_drop_hidden(struct run_list *l, size_t at);
/* Forgets the lost tokens and the hidden rows. */
void run_list_close_holes(struct run_list *l);
/* Notes that so many first runs are summed at these tokens. True if that changed anything. */
bool run_list_set_summed(struct run_list *l, size_t count, const struct token_set *tokens);
/* Notes that no run is summed anywhere. True if that changed anything. */
bool run_list_clear_summed(struct run_list *l);
/* True if one of the runs up to flush `last` is not void at all of these tokens. */
bool run_list_is_live_in(const struct run_list *l, uint64_t last, const struct token_set *tokens);
/* Returns about how many of so many bytes of the run are not void. */
uint64_t run_live_part(const struct run *r, uint64_t bytes);

#endif
