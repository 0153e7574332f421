/* Checks of a level against itself, and healing. See repair_view.h; leaf_check.h does the work. */
#include "storage/jobs/leaf_check.h"
#include "storage/runs/run_losses.h"
#include "storage/store_priv.h"

#include <stdlib.h>

enum { ENTRY_US = 2, WORK_MIN = 256, HEAL_ENTRIES_MAX = 20000 };

struct check_job {
    struct store *store;
    struct schema *schema;
    const struct table *table;
    struct leaf_check walk;
    uint64_t heals; /* of the store, when the leaf in hand was begun */
    bool only_looks, has_begun;
    struct run_lists runs;
};

/* If the check has written, how many leaves a tree has may have changed. */
static err_t give_turn(struct store *s, bool has_written)
{
    store_give_turn(s);
    return has_written ? store_tables_load(s) : OK;
}

struct check_job *store_check_begin(struct store *s, const struct table *t, struct token after,
                                    struct token to, struct now now)
{
    (void)now;
    const struct table *own = s->schema ? schema_table_by_id(s->schema, &t->id) : NULL;
    if (store_is_busy(s) || !own)
        return NULL;
    struct check_job *j = xcalloc(1, sizeof *j);
    j->store = s;
    j->schema = schema_ref(s->schema);
    j->table = own;
    j->runs = run_lists_copy(&s->tables.runs);
    if (after.value < to.value) {
        j->walk.leaf = tree_leaf((struct token){after.value + 1});
        j->walk.to = tree_leaf(to) + 1;
    }
    store_take_turn(s);
    kv_forget_checks(s->env);
    return j;
}

static err_t read_record(struct kv_txn *txn, const struct table *t, struct level_table *out)
{
    struct bytes value;
    uint8_t key[5] = {'t'};
    store_be32(key + 1, t->slot);
    TRY(kv_get(txn, LEVEL_META_SLOT, bytes_of(key, sizeof key), &value));
    TRY(level_table_decode(bytes_of(key, sizeof key), value, out));
    return record_is_of(out, &t->id, t->incarnation) ? OK : ERR_NOT_FOUND;
}

static err_t check_some(struct check_job *j, struct kv_txn *txn, uint64_t work_max)
{
    struct level_table record;
    struct level_writer w = {0};
    err_t err = read_record(txn, j->table, &record);
    if (err == ERR_NOT_FOUND) {
        j->walk.leaf = j->walk.to; /* nothing is stored */
        return OK;
    }
    TRY(err);
    /* The transaction keeps others from healing. */
    uint64_t heals = __atomic_load_n(&j->store->heals, __ATOMIC_RELAXED);
    if (heals != j->heals)
        leaf_check_restart(&j->walk);
    j->heals = heals;
    struct level_setup setup = store_setup(j->store, j->table);
    uint64_t known = j->has_begun ? record.blocks.lost : 0;
    j->has_begun = true;
    err = level_writer_begin(&w, txn, &record, &setup);
    if (err == OK)
        err = leaf_check_some(&j->walk, &w, j->table, work_max);
    err = runs_end_writer(j->store, j->table, &j->runs, &w, err, NULL);
    j->walk.puts += w.puts;
    j->walk.result.lost += record.blocks.lost - known;
    return err == OK ? level_table_put(txn, &record) : err;
}

err_t check_job_step(struct check_job *j, int64_t budget_us, bool *done, struct fail *fail)
{
    uint64_t work_max = (uint64_t)(budget_us > 0 ? budget_us : 0) / ENTRY_US;
    struct kv_txn *txn;
    uint64_t puts = j->walk.puts;
    err_t err = store_write_begin(j->store, &txn);
    if (err == OK) {
        err = check_some(j, txn, work_max < WORK_MIN ? WORK_MIN : work_max);
        /* Nothing is to be synced */
        if (err != OK || j->only_looks || j->walk.puts == puts)
            kv_write_abort(txn);
        else
            err = kv_write_commit(txn);
    }
    *done = j->walk.leaf >= j->walk.to;
    if (err != OK)
        return fail_set(fail, err, "check of shard %u: %s: %s", j->store->options.shard,
                        err_name(err), kv_error_text(j->store->env));
    return OK;
}

void check_job_only_look(struct check_job *j)
{
    j->only_looks = true;
}

err_t store_check_end(struct store *s, struct check_job *j, struct check_result *out)
{
    err_t err = give_turn(s, j->walk.puts > 0);
    leaf_check_restart(&j->walk);
    j->walk.result.entries += j->walk.result.lost;
    j->walk.result.damaged += j->walk.result.lost;
    if (out)
        *out = j->walk.result;
    leaf_check_free(&j->walk);
    run_lists_free(&j->runs);
    schema_unref(j->schema);
    free(j);
    return err;
}

bool store_tree_wanted(struct store *s, const struct table **out)
{
    for (uint32_t i = 0; s->schema && i < s->tables.cap; i++) {
        const struct level_table *t = s->tables.by_slot[i];
        const struct table *table =
            t ? schema_live_base_table(s->schema, &t->id, t->incarnation, t->slot) : NULL;
        if (table && !level_table_has_tree(t, table)) {
            *out = table;
            return true;
        }
    }
    return false;
}

/* --- Healing ---------------------------------------------------------------------------------- */

/* What a damaged entry has collected since it was marked; empty: nothing that can be kept. */
static err_t collected(struct level_writer *w, const struct level_prefix *p,
                       const struct tree_entry *key, struct buf *out)
{
    struct bytes payload = BYTES_NULL;
    struct level_header h = {.deletion = DELETION_NONE};
    struct range_tombstone r;
    struct row row;
    err_t err = level_get_damaged(&w->view, p, (enum level_kind)key->kind, key->ck, &payload);
    if (err != OK && err != ERR_NOT_FOUND)
        return err;
    bool good = err == OK;
    switch ((enum level_kind)key->kind) {
    case LEVEL_HEADER:
        good = good && level_header_decode(payload, &h) == OK;
        /* A long key stands in its header only. */
        if (p->is_long && (!good || !bytes_equal(h.pk, key->pk))) {
            buf_u8(out, 2);
            buf_lstr(out, key->pk);
            return OK;
        }
        break;
    case LEVEL_RANGE: good = good && level_range_decode(key->ck, payload, &r) == OK; break;
    case LEVEL_STATIC:
    case LEVEL_ROW: good = good && row_decode(payload, &row) == OK; break;
    }
    if (good)
        buf_put_bytes(out, payload);
    return OK;
}

/* All damaged chunks of the group that a long key belongs to: their rows stand beside them, or
 * nobody has them. */
static err_t heal_chunks(struct level_writer *w, const struct level_prefix *p,
                         const struct tree_entry *key)
{
    const struct entry_map *map = &w->view.map;
    struct level_key group;
    struct bytes found, payload;
    level_key_make(&group, p, (enum level_kind)key->kind, key->ck);
    err_t err = entry_map_seek(map, MAP_ROWS, level_key_bytes(&group), &found);
    while (err == OK && found.n >= group.n && memcmp(found.p, group.b, group.n) == 0) {
        struct level_entry *entries = NULL;
        size_t count = 0, cap = 0;
        bool good =
            found.n == group.n || (entry_map_payload(map, MAP_ROWS, &payload) == OK &&
                                   level_chunk_parse(payload, &entries, &count, &cap) == OK);
        free(entries);
        struct level_key at = {.n = found.n};
        memcpy(at.b, found.p, found.n);
        if (!good)
            TRY(entry_map_del(map, level_key_bytes(&at)));
        err = good ? entry_map_next(map, MAP_ROWS, &found)
                   : entry_map_seek(map, MAP_ROWS, level_key_bytes(&at), &found);
    }
    return err == ERR_NOT_FOUND ? OK : err;
}

/* The table's counts stay as they are, as a job at work has its own: too high they only cost a
 * look. */
static err_t heal_one(struct level_writer *w, const struct tree_entry *key)
{
    struct level_prefix p;
    struct bytes payload;
    bool found;
    struct buf kept = {0};
    err_t err = level_prefix_find(&w->view, key->token, key->pk, &p, &found);
    if (err != OK && !(err == ERR_CORRUPT && p.is_long && key->kind == LEVEL_HEADER))
        return err == ERR_CORRUPT ? OK : err; /* its header comes first */
    if (level_ck_is_long(&p, key->ck))
        return heal_chunks(w, &p, key);
    err = level_get(&w->view, &p, (enum level_kind)key->kind, key->ck, &payload);
    if (err != ERR_CORRUPT)
        return err == ERR_NOT_FOUND ? OK : err;
    err = collected(w, &p, key, &kept);
    if (err == OK) {
        struct level_key k;
        level_key_make(&k, &p, (enum level_kind)key->kind, key->ck);
        err = kept.n ? entry_map_put(&w->view.map, level_key_bytes(&k), buf_bytes(&kept), false)
                     : entry_map_del(&w->view.map, level_key_bytes(&k));
    }
    buf_free(&kept);
    return err;
}

/* The leaves of what was healed are computed anew, unless they are large: then they stay untrusted
 * until the next check. */
static err_t heal_leaves(struct level_writer *w, const struct table *t,
                         const struct tree_entry *keys, size_t count)
{
    uint32_t done = UINT32_MAX;
    for (size_t i = 0; i < count; i++) {
        uint32_t leaf = tree_leaf(keys[i].token);
        struct leaf_check c = {.leaf = leaf, .to = leaf + 1};
        if (leaf == done || leaf >= w->table->tree_leaves)
            continue;
        done = leaf;
        err_t err = leaf_check_some(&c, w, t, HEAL_ENTRIES_MAX);
        if (err == OK && c.leaf == leaf) {
            bool trusted;
            err = hash_tree_get(w->view.map.txn, t->slot, leaf, &c.stored, &trusted);
            if (err == OK)
                err = hash_tree_put(w->view.map.txn, t->slot, leaf, &c.stored, false);
        }
        leaf_check_free(&c);
        TRY(err);
    }
    return OK;
}

err_t store_heal(struct store *s, const struct table *t, const struct tree_entry *keys,
                 size_t count)
{
    struct kv_txn *txn;
    struct level_table record;
    struct level_writer w = {0};
    TRY(store_write_begin(s, &txn));
    __atomic_add_fetch(&s->heals, 1, __ATOMIC_RELAXED);
    stretch_memory_forget(&s->stretches, &t->id, TOKEN_MIN, TOKEN_MAX);
    err_t err = read_record(txn, t, &record);
    /* The record is not stored here, so the packing cannot change. A table that has none yet gets
     * one from its next flush or walk, and keeps its marks until the repair after that. */
    if (err != OK || record.blocks.packing.way == PACK_NONE) {
        kv_write_abort(txn);
        return err == ERR_NOT_FOUND ? OK : err;
    }
    struct level_setup setup = store_setup(s, t);
    uint32_t damages = record.blocks.damages;
    setup.packing = record.blocks.packing;
    err = level_writer_begin(&w, txn, &record, &setup);
    for (size_t i = 0; i < count && err == OK; i++)
        err = heal_one(&w, &keys[i]);
    /* With other buckets than the tree was made with, it is to be built anew anyway. */
    if (err == OK && bucket_rule_equal(record.tree_buckets, table_buckets(t)))
        err = heal_leaves(&w, t, keys, count);
    err = level_writer_end(&w, err);
    store_reader_reset(s);
    if (err == OK && record.blocks.damages != damages)
        err = ERR_CORRUPT; /* a hole is for a job to make, which stores the record */
    return kv_write_end(txn, err);
}
