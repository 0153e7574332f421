/* See corrections.h. */
#include "storage/runs/corrections.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

/* The records are keyed like the tree of a table in a slot that the schema does not have. */
static uint32_t slot_of(uint32_t kv_slot)
{
    return 1u << 31 | kv_slot;
}

/* --- Stretches -------------------------------------------------------------------------------- */

/* Returns true if the set has all of a leaf, and lowers *end to the first leaf of which that is
 * different, or perhaps earlier. */
static bool has_leaf(const struct token_set *set, uint32_t leaf, uint32_t *end)
{
    struct token_span x;
    if (!token_set_next(set, tree_leaf_after(leaf), &x))
        return false;
    bool has =
        x.after.value == tree_leaf_after(leaf).value && x.to.value >= tree_leaf_last(leaf).value;
    uint32_t next = !has                      ? tree_leaf((struct token){x.after.value + 1})
                    : x.to.value == INT64_MAX ? TREE_LEAVES
                                              : tree_leaf((struct token){x.to.value + 1});
    next = next > leaf ? next : leaf + 1;
    *end = next < *end ? next : *end;
    return has;
}

struct leaf_stretch leaf_stretch_at(const struct run_list *l, size_t runs_count, uint32_t leaf,
                                    uint32_t end)
{
    struct leaf_stretch s = {.end = end};
    for (size_t i = 0; i < runs_count; i++)
        if (!has_leaf(&l->runs[i].void_tokens, leaf, &s.end))
            *(has_leaf(&l->runs[i].summed, leaf, &s.end) ? &s.summed : &s.unsummed) |= 1ull << i;
    return s;
}

/* --- Corrections as bytes --------------------------------------------------------------------- */

/* Returns the bit of the run that has the next correction, and that correction's sums. */
static uint64_t take_correction(struct cur *c, const struct run_list *l, struct bytes *sums)
{
    uint64_t flush = cur_varint(c);
    size_t i = 0;
    *sums = cur_lstr(c);
    while (i < l->count && l->runs[i].last < flush)
        i++;
    return 1ull << (i < l->count && l->runs[i].first <= flush ? i : RUNS_MAX);
}

uint64_t corrections_owners(struct bytes corrections, const struct run_list *l)
{
    uint64_t owners = 0;
    struct bytes sums;
    for (struct cur c = cur_of(corrections); cur_ok(&c) && !cur_at_end(&c);)
        owners |= take_correction(&c, l, &sums);
    return owners;
}

void corrections_add(struct bytes corrections, const struct run_list *l, uint64_t runs,
                     struct bucket_sums *sums)
{
    struct bytes own;
    for (struct cur c = cur_of(corrections); cur_ok(&c) && !cur_at_end(&c);)
        if (take_correction(&c, l, &own) & runs)
            (void)hash_tree_add_stored(own, sums);
}

void corrections_put(struct buf *corrections, const struct run *r, struct bucket_sums *sums)
{
    bucket_sums_trim(sums);
    buf_varint(corrections, r->last);
    buf_varint(corrections, hash_tree_stored_bytes(sums));
    hash_tree_put_stored(sums, corrections);
}

/* --- Records ---------------------------------------------------------------------------------- */

uint64_t corrections_basis(const struct table *t, const struct bucket_sums *level)
{
    struct tree_sum all = level->undying;
    for (size_t i = 0; i < level->count; i++)
        tree_sum_add(&all, level->items[i].sum);
    uint64_t dropped = t->dropped_count;
    for (size_t i = 0; i < t->dropped_count; i++)
        dropped += (uint64_t)t->dropped[i].dropped_us;
    struct bucket_rule rule = table_buckets(t);
    uint8_t b[32];
    store_be64(b, all.high);
    store_be64(b + 8, all.low);
    store_be64(b + 16, dropped);
    store_be32(b + 24, rule.shift);
    store_be32(b + 28, (uint32_t)rule.credit_s);
    return XXH3_64bits(b, sizeof b);
}

err_t corrections_store(struct kv_txn *txn, uint32_t kv_slot, uint32_t leaf, uint64_t basis,
                        struct bytes corrections)
{
    struct buf payload = {0};
    if (corrections.n)
        buf_be64(&payload, basis);
    buf_put_bytes(&payload, corrections);
    err_t err = hash_tree_store(txn, slot_of(kv_slot), leaf, buf_bytes(&payload));
    buf_free(&payload);
    return err;
}

err_t corrections_drop(struct kv_txn *txn, uint32_t kv_slot)
{
    return hash_tree_drop(txn, slot_of(kv_slot));
}

/* --- The walk --------------------------------------------------------------------------------- */

static err_t or_end(err_t err, uint32_t *leaf)
{
    if (err == ERR_NOT_FOUND || *leaf > TREE_LEAVES)
        *leaf = TREE_LEAVES;
    return err == ERR_NOT_FOUND ? OK : err;
}

/* Each moves its cursor to a leaf, or to the next record with HASH_TREE_NEXT. */
static err_t move_tree(struct leaf_walk *w, uint32_t leaf)
{
    return or_end(hash_tree_seek(w->tree, w->table->slot, leaf, &w->tree_leaf, &w->tree_sums,
                                 &w->tree_is_trusted),
                  &w->tree_leaf);
}

static err_t move_records(struct leaf_walk *w, uint32_t leaf)
{
    return or_end(w->records ? hash_tree_find(w->records, slot_of(w->kv_slot), leaf,
                                              &w->record_leaf, &w->record)
                             : ERR_NOT_FOUND,
                  &w->record_leaf);
}

static void take_leaf(struct leaf_walk *w)
{
    w->leaf = w->tree_leaf < w->record_leaf ? w->tree_leaf : w->record_leaf;
    bucket_sums_clear(&w->sums);
    w->is_trusted = w->tree_leaf != w->leaf || w->tree_is_trusted;
    if (w->tree_leaf == w->leaf) {
        struct bucket_sums empty = w->sums;
        w->sums = w->tree_sums;
        w->tree_sums = empty;
    }
    bool has_record = w->record_leaf == w->leaf && w->leaf < TREE_LEAVES;
    w->is_outdated =
        has_record && (w->record.n <= 8 || !w->is_trusted ||
                       load_be64(w->record.p) != corrections_basis(w->table, &w->sums));
    w->corrections = has_record && !w->is_outdated ? bytes_skip(w->record, 8) : BYTES_NULL;
}

err_t leaf_walk_seek(struct leaf_walk *w, uint32_t leaf)
{
    w->sums.rule = w->tree_sums.rule = table_buckets(w->table);
    TRY(move_tree(w, leaf));
    TRY(move_records(w, leaf));
    take_leaf(w);
    return OK;
}

err_t leaf_walk_next(struct leaf_walk *w)
{
    if (w->tree_leaf == w->leaf)
        TRY(move_tree(w, HASH_TREE_NEXT));
    if (w->record_leaf == w->leaf)
        TRY(move_records(w, HASH_TREE_NEXT));
    take_leaf(w);
    return OK;
}

void leaf_walk_free(struct leaf_walk *w)
{
    bucket_sums_free(&w->sums);
    bucket_sums_free(&w->tree_sums);
}
