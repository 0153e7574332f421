/* Cursors. See kv.h. A reader's cursor is a path in the committed tree; a writer's is LMDB's. */
#include "storage/kv/kv_ahead.h"
#include "storage/kv/kv_priv.h"

#include <stdlib.h>

struct kv_cursor {
    struct kv_txn *txn;
    uint32_t slot;
    /* Of one that goes forward: how many pages of entries to come are in memory, or were asked for;
     * and how many values that have pages of their own. */
    uint32_t ahead, values_ahead;
    /* How many pages it has stepped over since its last seek; and see kv_cursor_set_scans(). */
    uint64_t passed;
    bool scans;
    /* Of a walk in a large file: the key at which values_ahead runs out. A seek may get there in
     * one move. */
    struct buf ahead_key;
    /* See kv_cursor_walks(); and the page in memory of the last entry, by number. */
    bool walks;
    uintptr_t page;
    /* Of a writer. */
    MDB_cursor *cursor;
    /* Of a reader, with the renewal that the path belongs to. */
    uint64_t renewals;
    struct kv_path path;
};

static err_t begin_path(struct kv_cursor *c, struct kv_cold *cold)
{
    struct kv_tree tree;
    TRY(kv_txn_tree(c->txn, c->slot, cold, &tree));
    kv_path_begin(&c->path, &c->txn->env->file, tree);
    c->renewals = c->txn->renewals;
    return OK;
}

err_t kv_cursor_new(struct kv_txn *t, uint32_t slot, struct kv_cursor **out)
{
    MDB_dbi dbi;
    struct kv_cursor c = {.txn = t, .slot = slot};
    if (t->is_writer && !kv_slot_dbi(t, slot, &dbi))
        return ERR_NOT_FOUND;
    TRY(t->is_writer ? kv_translate(t->env, mdb_cursor_open(t->txn, dbi, &c.cursor))
                     : begin_path(&c, NULL));
    *out = xmalloc(sizeof c);
    **out = c;
    return OK;
}

void kv_cursor_free(struct kv_cursor *c)
{
    if (c && c->cursor)
        mdb_cursor_close(c->cursor);
    if (c)
        buf_free(&c->ahead_key);
    free(c);
}

struct bytes kv_cursor_checked(struct kv_cursor *c, struct bytes key, struct bytes value)
{
    return kv_checked(c->txn, c->slot, key, value);
}

err_t kv_reader_may_touch(struct kv_txn *t, struct bytes value)
{
    struct kv_cold *cold = t->leaves_cold;
    const struct kv_file *f = &t->env->file;
    if (cold == NULL)
        return OK;
    /* A value in a leaf has no pages of its own, and the leaf has been checked. */
    int shift = __builtin_ctzl(f->page_bytes);
    uint64_t first = (uint64_t)(value.p - f->map) >> shift;
    uint64_t count = (KV_PAGE_HEAD + value.n + f->page_bytes - 1) >> shift;
    return value.n == 0 || kv_cold_is_ready(cold, first, count) ? OK : ERR_WOULD_BLOCK;
}

void kv_cursor_walks(struct kv_cursor *c)
{
    c->walks = true;
}

void kv_cursor_end_walk(struct kv_cursor *c)
{
    c->walks &= c->txn->is_writer;
}

void kv_cursor_set_scans(struct kv_cursor *c, bool scans)
{
    c->scans = scans;
}

/* A cursor asks for as many pages as it has passed, so a short slice fetches at most about twice
 * what it needs. */
static uint32_t window_of(const struct kv_cursor *c)
{
    return c->walks || c->scans || c->passed > KV_SCAN_PAGES ? KV_SCAN_PAGES : (uint32_t)c->passed;
}

/* A walk has come to this entry. Pages that the transaction has written lie elsewhere, each in one
 * or two of memory: there it may ask too early. */
static void ask_ahead(struct kv_cursor *c, struct bytes key, struct bytes value)
{
    uintptr_t page = (uintptr_t)key.p / KV_MAP_PAGE_BYTES;
    if (value.n > KV_MAP_PAGE_BYTES / 2) {
        c->passed += value.n / KV_MAP_PAGE_BYTES + 1;
        if (c->values_ahead-- == 0)
            c->values_ahead = kv_ahead_values(c->txn, c->slot, key, window_of(c), &c->ahead_key);
    }
    if (page == c->page)
        return;
    c->page = page;
    c->passed++;
    /* A leaf that leads to values of a page each lasts longer than a whole window of these. */
    if (c->ahead-- == 0)
        c->ahead =
            kv_ahead_scan(c->txn, c->slot, key, value.n > KV_MAP_PAGE_BYTES / 2 ? 1 : window_of(c));
}

/* The pages around the entry that it comes to are checked at once, for the next step. */
static err_t move_writer(struct kv_cursor *c, MDB_cursor_op op, struct bytes key,
                         struct bytes *key_out, struct bytes *value_out)
{
    uint8_t greatest[KV_KEY_MAX];
    MDB_val k = kv_val_of(key), v = {0, NULL};
    if (op == MDB_LAST)
        key = bytes_of(memset(greatest, 0xFF, sizeof greatest), sizeof greatest);
    if (key.n)
        TRY(kv_guard_read(c->txn, c->slot, key));
    int rc = mdb_cursor_get(c->cursor, &k, &v, op);
    if (rc != MDB_SUCCESS)
        return rc == MDB_NOTFOUND ? ERR_NOT_FOUND : kv_translate(c->txn->env, rc);
    *key_out = kv_bytes_of(&k);
    *value_out = kv_bytes_of(&v);
    return kv_guard_read(c->txn, c->slot, *key_out);
}

static inline err_t move(struct kv_cursor *c, MDB_cursor_op op, struct bytes key,
                         struct bytes *key_out, struct bytes *value_out)
{
    struct kv_path *p = &c->path;
    if (c->cursor)
        return move_writer(c, op, key, key_out, value_out);
    if (c->renewals != c->txn->renewals)
        TRY(begin_path(c, c->txn->leaves_cold));
    p->cold = c->txn->leaves_cold;
    TRY(kv_of_path(c->txn, c->slot, p,
                   op == MDB_SET_RANGE ? kv_path_seek(p, key)
                   : op == MDB_LAST    ? kv_path_edge(p, -1)
                                       : kv_path_step(p, op == MDB_NEXT ? 1 : -1)));
    const uint8_t *node = kv_path_node(p);
    *key_out = kv_node_key(node);
    *value_out = kv_node_value(p->file, node);
    return OK;
}

err_t kv_seek(struct kv_cursor *c, struct bytes key, struct bytes *key_out, struct bytes *value_out)
{
    TRY(move(c, MDB_SET_RANGE, key, key_out, value_out));
    if (c->walks) {
        if (c->ahead_key.n && bytes_compare(*key_out, buf_bytes(&c->ahead_key)) > 0)
            c->values_ahead = 0;
        ask_ahead(c, *key_out, *value_out);
    } else { /* most read no more than this page, and perhaps the next */
        c->ahead = c->values_ahead = 1;
        c->passed = 0;
        c->page = (uintptr_t)key_out->p / KV_MAP_PAGE_BYTES;
    }
    return OK;
}

err_t kv_last(struct kv_cursor *c, struct bytes *key_out, struct bytes *value_out)
{
    return move(c, MDB_LAST, BYTES_NULL, key_out, value_out);
}

err_t kv_next_quietly(struct kv_cursor *c, struct bytes *key_out, struct bytes *value_out)
{
    return move(c, MDB_NEXT, BYTES_NULL, key_out, value_out);
}

err_t kv_next(struct kv_cursor *c, struct bytes *key_out, struct bytes *value_out)
{
    TRY(kv_next_quietly(c, key_out, value_out));
    if (c->walks || !c->txn->is_writer)
        ask_ahead(c, *key_out, *value_out);
    return OK;
}

err_t kv_prev(struct kv_cursor *c, struct bytes *key_out, struct bytes *value_out)
{
    return move(c, MDB_PREV, BYTES_NULL, key_out, value_out);
}

err_t kv_seek_before(struct kv_cursor *c, struct bytes key, struct bytes *key_out,
                     struct bytes *value_out)
{
    err_t err = kv_seek(c, key, key_out, value_out);
    if (err == ERR_NOT_FOUND)
        return kv_last(c, key_out, value_out);
    TRY(err);
    return kv_prev(c, key_out, value_out);
}
