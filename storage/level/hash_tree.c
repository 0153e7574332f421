/* See hash_tree.h. */
#include "storage/level/hash_tree.h"

#include "storage/level/entry_times.h"

enum { KEY_BYTES = HASH_TREE_KEY_BYTES, SUM_BYTES = 16 };
enum { RECORD_UNTRUSTED = 1, RECORD_HAS_NEWEST = 2, RECORD_FLAGS = 3 };

/* What a record has before its sums. */
struct leaf_head {
    bool is_trusted;
    /* The stamp_unit() of the newest entry that was written to the leaf, or 0. */
    uint32_t newest;
};

static struct bytes key_make(uint8_t out[KEY_BYTES], uint32_t table_slot, uint32_t leaf)
{
    store_be32(out, table_slot);
    store_be16(out + 4, (uint16_t)leaf);
    return bytes_of(out, KEY_BYTES);
}

static struct tree_sum sum_get(struct cur *c)
{
    struct tree_sum s;
    s.high = cur_be64(c);
    s.low = cur_be64(c);
    return s;
}

static void sum_put(uint8_t *out, struct tree_sum s)
{
    store_be64(out, s.high);
    store_be64(out + 8, s.low);
}

size_t hash_tree_stored_bytes(const struct bucket_sums *sums)
{
    return SUM_BYTES + sums->count * (8 + SUM_BYTES);
}

void hash_tree_put_stored(const struct bucket_sums *sums, struct buf *out)
{
    uint8_t *p = buf_extend(out, hash_tree_stored_bytes(sums));
    sum_put(p, sums->undying);
    p += SUM_BYTES;
    for (size_t i = 0; i < sums->count; i++, p += 8 + SUM_BYTES) {
        store_be64(p, (uint64_t)sums->items[i].end_s);
        sum_put(p + 8, sums->items[i].sum);
    }
}

bool hash_tree_add_stored(struct bytes stored, struct bucket_sums *sums)
{
    struct cur c = cur_of(stored);
    tree_sum_add(&sums->undying, sum_get(&c));
    while (!cur_at_end(&c)) {
        int64_t end_s = (int64_t)cur_be64(&c);
        struct tree_sum sum = sum_get(&c);
        if (cur_ok(&c))
            tree_sum_add(bucket_sums_at(sums, end_s), sum);
    }
    return cur_ok(&c);
}

static struct bytes payload_of(struct bytes key, struct bytes value)
{
    struct bytes payload;
    return value_decode(key, value, &payload) == OK ? payload : BYTES_NULL;
}

static struct leaf_head head_take(struct cur *c)
{
    uint8_t flags = cur_u8(c);
    uint32_t newest = flags & RECORD_HAS_NEWEST ? cur_be32(c) : 0;
    c->bad |= flags > RECORD_FLAGS;
    return (struct leaf_head){cur_ok(c) && !(flags & RECORD_UNTRUSTED), newest};
}

static struct leaf_head decode(struct bytes payload, struct bucket_sums *out)
{
    struct cur c = cur_of(payload);
    struct leaf_head head = head_take(&c);
    bucket_sums_clear(out);
    if (cur_ok(&c) && hash_tree_add_stored(cur_take(&c, cur_left(&c)), out))
        return head;
    bucket_sums_clear(out);
    return (struct leaf_head){0};
}

static err_t record_get(struct kv_txn *txn, uint32_t table_slot, uint32_t leaf,
                        struct bucket_sums *out, struct leaf_head *head)
{
    uint8_t k[KEY_BYTES];
    struct bytes key = key_make(k, table_slot, leaf), value;
    bucket_sums_clear(out);
    *head = (struct leaf_head){.is_trusted = true};
    err_t err = kv_get(txn, LEVEL_TREE_SLOT, key, &value);
    if (err == OK)
        *head = decode(payload_of(key, value), out);
    return err == ERR_NOT_FOUND ? OK : err;
}

err_t hash_tree_get(struct kv_txn *txn, uint32_t table_slot, uint32_t leaf, struct bucket_sums *out,
                    bool *trusted)
{
    struct leaf_head head;
    err_t err = record_get(txn, table_slot, leaf, out, &head);
    *trusted = head.is_trusted;
    return err;
}

err_t hash_tree_store(struct kv_txn *txn, uint32_t table_slot, uint32_t leaf, struct bytes payload)
{
    uint8_t k[KEY_BYTES];
    struct bytes key = key_make(k, table_slot, leaf);
    if (payload.n == 0) {
        err_t err = kv_del(txn, LEVEL_TREE_SLOT, key);
        return err == ERR_NOT_FOUND ? OK : err;
    }
    struct buf value = {0};
    value_encode(&value, key, payload, false);
    err_t err = kv_put(txn, LEVEL_TREE_SLOT, key, buf_bytes(&value));
    buf_free(&value);
    return err;
}

static err_t record_put(struct kv_txn *txn, uint32_t table_slot, uint32_t leaf,
                        struct bucket_sums *sums, struct leaf_head head)
{
    struct buf payload = {0};
    bucket_sums_trim(sums);
    if (!head.is_trusted || sums->count || !tree_sum_is_zero(sums->undying)) {
        buf_u8(&payload,
               (head.is_trusted ? 0 : RECORD_UNTRUSTED) | (head.newest ? RECORD_HAS_NEWEST : 0));
        if (head.newest)
            buf_be32(&payload, head.newest);
        hash_tree_put_stored(sums, &payload);
    }
    err_t err = hash_tree_store(txn, table_slot, leaf, buf_bytes(&payload));
    buf_free(&payload);
    return err;
}

err_t hash_tree_put(struct kv_txn *txn, uint32_t table_slot, uint32_t leaf,
                    struct bucket_sums *sums, bool trusted)
{
    struct bucket_sums before = {0};
    struct leaf_head head;
    err_t err = record_get(txn, table_slot, leaf, &before, &head);
    bucket_sums_free(&before);
    head.is_trusted = trusted;
    return err == OK ? record_put(txn, table_slot, leaf, sums, head) : err;
}

static bool of_table(struct bytes key, uint32_t table_slot)
{
    return key.n == KEY_BYTES && load_be32(key.p) == table_slot;
}

uint32_t hash_tree_first_between(uint32_t table_slot, struct bytes from, struct bytes to)
{
    uint8_t k[KEY_BYTES];
    uint32_t leaf = of_table(from, table_slot) ? load_be16(from.p + 4) : 0;
    struct bytes key = key_make(k, table_slot, leaf);
    bool is_between = bytes_compare(from, key) <= 0 && (to.n == 0 || bytes_compare(key, to) < 0);
    return is_between ? leaf : TREE_LEAVES;
}

err_t hash_tree_drop(struct kv_txn *txn, uint32_t table_slot)
{
    struct kv_cursor *c;
    struct bytes key, value;
    err_t err = kv_cursor_new(txn, LEVEL_TREE_SLOT, &c);
    if (err == ERR_NOT_FOUND)
        return OK;
    TRY(err);
    uint8_t k[KEY_BYTES];
    while ((err = kv_seek(c, key_make(k, table_slot, 0), &key, &value)) == OK &&
           of_table(key, table_slot)) {
        uint8_t copy[KEY_BYTES];
        memcpy(copy, key.p, KEY_BYTES);
        err = kv_del(txn, LEVEL_TREE_SLOT, bytes_of(copy, KEY_BYTES));
        if (err != OK)
            break;
    }
    kv_cursor_free(c);
    return err == ERR_NOT_FOUND ? OK : err;
}

err_t hash_tree_find(struct kv_cursor *cursor, uint32_t table_slot, uint32_t leaf, uint32_t *found,
                     struct bytes *payload)
{
    uint8_t k[KEY_BYTES];
    struct bytes key, value;
    TRY(leaf == HASH_TREE_NEXT ? kv_next(cursor, &key, &value)
                               : kv_seek(cursor, key_make(k, table_slot, leaf), &key, &value));
    if (!of_table(key, table_slot))
        return ERR_NOT_FOUND;
    *found = load_be16(key.p + 4);
    *payload = payload_of(key, kv_cursor_checked(cursor, key, value));
    return OK;
}

err_t hash_tree_seek(struct kv_cursor *cursor, uint32_t table_slot, uint32_t leaf, uint32_t *found,
                     struct bucket_sums *out, bool *trusted)
{
    struct bytes payload;
    TRY(hash_tree_find(cursor, table_slot, leaf, found, &payload));
    *trusted = decode(payload, out).is_trusted;
    return OK;
}

err_t hash_tree_is_older(struct kv_cursor *cursor, uint32_t table_slot, uint32_t first,
                         uint32_t last, int64_t since_us, bool *is_older)
{
    struct bytes payload;
    uint32_t leaf;
    err_t err = hash_tree_find(cursor, table_slot, first, &leaf, &payload);
    for (*is_older = true; err == OK && leaf <= last;) {
        struct cur c = cur_of(payload);
        struct leaf_head head = head_take(&c);
        *is_older = head.is_trusted && head.newest < stamp_unit(since_us);
        if (!*is_older || leaf == last)
            break;
        err = hash_tree_find(cursor, table_slot, HASH_TREE_NEXT, &leaf, &payload);
    }
    *is_older &= err != ERR_CORRUPT;
    return err == ERR_NOT_FOUND || err == ERR_CORRUPT ? OK : err;
}

/* --- The writer ------------------------------------------------------------------------------- */

/* Returns the first leaf of the tree that has a bucket, or tree_leaves. */
static err_t find_first_mortal(struct kv_txn *txn, const struct level_table *table, uint32_t *leaf)
{
    struct kv_cursor *records;
    struct bucket_sums sums = {0};
    bool trusted;
    TRY(kv_cursor_new(txn, LEVEL_TREE_SLOT, &records));
    err_t err = hash_tree_seek(records, table->slot, 0, leaf, &sums, &trusted);
    while (err == OK && sums.count == 0)
        err = hash_tree_seek(records, table->slot, HASH_TREE_NEXT, leaf, &sums, &trusted);
    if (err != OK || *leaf > table->tree_leaves)
        *leaf = table->tree_leaves;
    bucket_sums_free(&sums);
    kv_cursor_free(records);
    return err == ERR_NOT_FOUND ? OK : err;
}

err_t hash_tree_follow(struct kv_txn *txn, struct level_table *table, struct bucket_rule buckets,
                       uint64_t *puts)
{
    uint32_t leaves;
    TRY(kv_slot_create(txn, LEVEL_TREE_SLOT));
    if (bucket_rule_equal(table->tree_buckets, buckets))
        return OK;
    TRY(find_first_mortal(txn, table, &leaves));
    table->tree_buckets = buckets;
    table->tree_leaves = leaves;
    ++*puts;
    return OK;
}

err_t hash_tree_begin(struct hash_tree_writer *w, struct kv_txn *txn, struct level_table *table,
                      struct bucket_rule buckets)
{
    *w = (struct hash_tree_writer){.txn = txn, .table = table};
    w->delta.rule = w->stored.rule = buckets;
    return hash_tree_follow(txn, table, buckets, &w->puts);
}

static err_t leave(struct hash_tree_writer *w)
{
    bool changed = w->has_leaf && w->changed, untrusted = w->untrusted;
    uint32_t newest = w->newest;
    struct leaf_head head;
    w->has_leaf = w->changed = w->untrusted = false;
    w->newest = 0;
    if (!changed)
        return OK;
    TRY(record_get(w->txn, w->table->slot, w->leaf, &w->stored, &head));
    bucket_sums_trim(&w->delta);
    if ((!head.is_trusted || !untrusted) && w->delta.count == 0 &&
        tree_sum_is_zero(w->delta.undying)) {
        bucket_sums_clear(&w->delta);
        return OK; /* as it was */
    }
    bucket_sums_add_all(&w->stored, &w->delta);
    bucket_sums_clear(&w->delta);
    w->puts++;
    head.is_trusted &= !untrusted;
    if (newest > head.newest)
        head.newest = newest;
    return record_put(w->txn, w->table->slot, w->leaf, &w->stored, head);
}

static void note_newest(struct hash_tree_writer *w, uint32_t unit)
{
    w->newest = unit > w->newest ? unit : w->newest;
}

static err_t enter(struct hash_tree_writer *w, struct token token)
{
    uint32_t leaf = tree_leaf(token);
    if (!w->has_leaf || leaf != w->leaf)
        TRY(leave(w));
    w->leaf = leaf;
    w->has_leaf = true;
    w->active = leaf < w->table->tree_leaves;
    return OK;
}

err_t hash_tree_partition(struct hash_tree_writer *w, struct token token, struct bytes pk)
{
    if (!w)
        return OK;
    TRY(enter(w, token));
    if (w->active)
        w->partition = atom_partition_of(&w->table->id, pk);
    return OK;
}

void hash_tree_body(struct hash_tree_writer *w, enum level_kind kind, struct bytes ck,
                    struct bytes body, bool subtract)
{
    if (!w || !w->active)
        return;
    struct atom_entry e = atom_entry_of(&w->partition, (uint8_t)kind, ck);
    w->changed = true;
    if (atom_sum_body(&w->delta, &e, body, subtract, NULL, NULL) != OK)
        w->untrusted = true;
    if (!subtract)
        note_newest(w, stamp_unit(entry_stamp(kind, body)));
}

void hash_tree_deletion(struct hash_tree_writer *w, enum level_kind kind, struct bytes ck,
                        struct deletion d, struct bytes upper, bool subtract)
{
    if (!w || !w->active || deletion_is_none(d))
        return;
    struct atom_entry e = atom_entry_of(&w->partition, (uint8_t)kind, ck);
    w->changed = true;
    atom_sum_deletion(&w->delta, &e, d, upper, subtract);
    if (!subtract)
        note_newest(w, stamp_unit(d.timestamp));
}

err_t hash_tree_add(struct hash_tree_writer *w, struct token token, struct bucket_sum sum,
                    uint32_t newest)
{
    TRY(enter(w, token));
    if (!w->active)
        return OK;
    w->changed = true;
    tree_sum_add(bucket_sums_at(&w->delta, sum.end_s), sum.sum);
    note_newest(w, newest);
    return OK;
}

void hash_tree_distrust(struct hash_tree_writer *w)
{
    if (w && w->active)
        w->changed = w->untrusted = true;
}

err_t hash_tree_clear(struct hash_tree_writer *w)
{
    w->changed = w->untrusted = false;
    bucket_sums_clear(&w->delta);
    if (!w->active)
        return OK;
    w->puts++;
    return hash_tree_store(w->txn, w->table->slot, w->leaf, BYTES_NULL);
}

err_t hash_tree_end(struct hash_tree_writer *w, err_t err)
{
    if (err == OK)
        err = leave(w);
    bucket_sums_free(&w->delta);
    bucket_sums_free(&w->stored);
    return err;
}
