/* See scrub.h. */
#include "storage/jobs/scrub.h"

#include "storage/jobs/flush_priv.h"

/* Checks the checksums of a block or value, without unpacking it. */
static bool is_sound(struct bytes key, struct bytes value)
{
    struct block b;
    struct packed packed;
    uint8_t space[KV_KEY_MAX];
    if (!block_parse(key, value, &b))
        return false;
    for (size_t i = 0; i < b.count; i++)
        if (b.pieces[i].kind < PIECE_VALUE &&
            !piece_check(b.pieces[i].stored, block_bound(&b, i, space), &packed))
            return false;
    return true;
}

bool scrub_rows_are_sound(struct bytes key, struct bytes value)
{
    return bytes_compare(key, MAP_FIRST_KEY) < 0 || is_sound(key, value);
}

/* Goes on with a slot. s->key_n is 0 afterwards if the slot is done. Damaged pages of its tree give
 * ERR_CORRUPT, and damaged values set *is_damaged. */
static err_t scrub_slot(struct scrub *s, struct kv_txn *txn, uint32_t slot, size_t *left,
                        bool *is_damaged)
{
    struct kv_cursor *c = NULL;
    struct bytes key, value;
    err_t err = kv_cursor_new(txn, slot, &c);
    if (err == OK) {
        kv_cursor_walks(c);
        err = kv_seek(c, s->key_n ? bytes_of(s->key, s->key_n) : bytes_of("", 1), &key, &value);
    }
    for (; err == OK && *left > 0; err = kv_next(c, &key, &value)) {
        *is_damaged |= !is_sound(key, kv_cursor_checked(c, key, value));
        *left -= key.n + value.n < *left ? key.n + value.n : *left;
    }
    s->key_n = err == OK ? key.n : 0;
    if (err == OK)
        memcpy(s->key, key.p, key.n);
    kv_cursor_free(c);
    return err == ERR_NOT_FOUND ? OK : err;
}

static err_t scrub_indexes(struct scrub *s, struct kv_txn *txn, const struct schema *schema,
                           const struct catalogue *tables, size_t *left)
{
    for (; s->index < tables->cap; s->index++, s->key_n = 0) {
        const struct level_table *t = tables->by_slot[s->index];
        const struct table *table = t ? flush_live_table(schema, t) : NULL;
        bool is_damaged = false;
        if (table == NULL || table->base == NULL)
            continue;
        if (s->damaged_index)
            return OK;
        TRY(scrub_slot(s, txn, t->kv_slot, left, &is_damaged));
        if (is_damaged)
            s->damaged_index = t->slot;
        else if (s->key_n)
            return OK;
    }
    s->part++;
    s->index = 0;
    return OK;
}

/* Damaged rows of these cannot be repaired, and fail the restore that reads them. */
static err_t scrub_kept(struct scrub *s, struct kv_txn *txn, const struct catalogue *tables,
                        size_t *left)
{
    for (bool ignored = false; s->index < tables->kept_count; s->index++) {
        TRY(scrub_slot(s, txn, tables->kept[s->index].kv_slot, left, &ignored));
        if (s->key_n)
            return OK;
    }
    s->key_n = s->index = 0;
    s->part++;
    return OK;
}

/* Goes on with a run. The store knows already of a file that could not be opened. */
static void scrub_run(struct scrub *s, struct run_file *f, size_t *left)
{
    struct kv_txn *txn = NULL;
    bool is_damaged = false;
    err_t err = f->env ? kv_reader_new(f->env, &txn) : ERR_IO;
    if (err == OK && (err = kv_reader_renew(txn)) == OK)
        err = scrub_slot(s, txn, RUN_KV_SLOT, left, &is_damaged);
    kv_reader_free(txn);
    if (is_damaged || err == ERR_CORRUPT)
        s->damaged_run = f;
    if (s->damaged_run || err != OK)
        s->key_n = 0;
}

/* Returns the run to go on with, or NULL. A run that was compacted meanwhile has just been read. */
static const struct run *next_run(struct scrub *s, const struct run_list *l)
{
    if (s->last_run == 0 && l->count)
        s->last_run = l->runs[l->count - 1].last;
    for (const struct run *r = l->runs; r < l->runs + l->count; r++)
        if (r->first >= s->run && r->first <= s->last_run)
            return r;
    return NULL;
}

/* Only the runs of live tables can be swept, and so repaired. */
static void scrub_runs(struct scrub *s, const struct catalogue *tables, size_t *left)
{
    while (s->index < tables->cap) {
        const struct level_table *t = tables->by_slot[s->index];
        const struct run_list *l = t ? run_lists_find(&tables->runs, t->kv_slot) : NULL;
        const struct run *r = l ? next_run(s, l) : NULL;
        if (r == NULL) {
            s->index++;
            s->run = s->last_run = s->key_n = 0;
            continue;
        }
        if (*left == 0 || s->damaged_run)
            return;
        s->key_n = r->first == s->run ? s->key_n : 0;
        scrub_run(s, r->file, left);
        s->run = s->key_n ? r->first : r->last + 1;
    }
    s->part++;
}

static err_t scrub_some(struct scrub *s, struct kv_txn *txn, const struct schema *schema,
                        const struct catalogue *tables, size_t left)
{
    if (s->part == SCRUB_INDEXES)
        TRY(scrub_indexes(s, txn, schema, tables, &left));
    if (s->part == SCRUB_KEPT)
        TRY(scrub_kept(s, txn, tables, &left));
    if (s->part == SCRUB_RUNS)
        scrub_runs(s, tables, &left);
    while ((s->part == SCRUB_TREES || s->part == SCRUB_META) && left > 0) {
        bool is_damaged = false;
        TRY(scrub_slot(s, txn, s->part == SCRUB_TREES ? LEVEL_TREE_SLOT : LEVEL_META_SLOT, &left,
                       &is_damaged));
        /* A damaged record of a hash tree is untrusted, and the next repair computes it again. */
        if (is_damaged && s->part == SCRUB_META)
            return ERR_CORRUPT;
        s->part += s->key_n == 0;
    }
    if (s->part == SCRUB_CACHE && left > 0) {
        TRY(kv_scrub_cached(txn, &s->page, left, &s->rewritten));
        s->part += s->page == 0;
    }
    return OK;
}

err_t scrub_step(struct scrub *s, struct kv_env *env, const struct schema *schema,
                 const struct catalogue *tables, size_t bytes)
{
    struct kv_txn *txn;
    TRY(kv_write_begin(env, &txn));
    err_t err = scrub_some(s, txn, schema, tables, bytes);
    kv_write_abort(txn);
    if (err == ERR_CORRUPT && s->part == SCRUB_META)
        kv_set_damaged(env);
    return err;
}
