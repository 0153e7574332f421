/* Small values that outlive the process: store_state_put() and the like, see store.h. They are in
 * the meta slot of the level, each under 's' and its key. */
#include "storage/store_priv.h"

enum { STATE_KEY_MAX = 255 };

static struct bytes state_key(uint8_t out[STATE_KEY_MAX + 1], struct bytes key)
{
    out[0] = 's';
    if (key.n)
        memcpy(out + 1, key.p, key.n);
    return bytes_of(out, key.n + 1);
}

err_t store_state_put_in(struct kv_txn *txn, struct bytes key, struct bytes value)
{
    uint8_t full[STATE_KEY_MAX + 1];
    return key.n > STATE_KEY_MAX ? ERR_INVALID : level_meta_put(txn, state_key(full, key), value);
}

err_t store_state_get_in(struct kv_txn *txn, struct bytes key, struct bytes *value)
{
    uint8_t full[STATE_KEY_MAX + 1];
    return key.n > STATE_KEY_MAX ? ERR_INVALID : level_meta_get(txn, state_key(full, key), value);
}

static err_t put_state(struct kv_txn *txn, const struct store_state *values, size_t count)
{
    for (size_t i = 0; i < count; i++)
        TRY(store_state_put_in(txn, values[i].key, values[i].value));
    return OK;
}

/* Files of every version may have state, so an older release can still open the file afterwards. */
static err_t commit_state(struct store *s, const struct store_state *values, size_t count)
{
    struct kv_txn *txn;
    store_reader_reset(s);
    TRY(store_write_begin_as(s, LEVEL_FORMAT_VALUES, &txn));
    err_t err = put_state(txn, values, count);
    if (err != OK) {
        kv_write_abort(txn);
        return err;
    }
    return kv_write_commit(txn);
}

err_t store_state_put_all(struct store *s, const struct store_state *values, size_t count)
{
    reserve_lend(s->options.reserve, RESERVE_FOR_STATE);
    err_t err = commit_state(s, values, count);
    reserve_take_back(s->options.reserve);
    return err;
}

err_t store_state_put(struct store *s, struct bytes key, struct bytes value)
{
    return store_state_put_all(s, &(struct store_state){key, value}, 1);
}

err_t store_state_get(struct store *s, struct bytes key, struct arena *a, struct bytes *value)
{
    struct bytes found;
    store_reader_reset(s);
    TRY(kv_reader_renew(s->reader));
    err_t err = store_state_get_in(s->reader, key, &found);
    if (err == OK)
        *value = arena_dup(a, found);
    else if (err == ERR_CORRUPT)
        kv_set_damaged(s->env);
    kv_reader_reset(s->reader);
    return err;
}

/* Checks each value, and copies it unless `to` is NULL. */
static err_t copy_state(struct kv_cursor *from, struct kv_txn *to)
{
    struct bytes key, value, payload;
    err_t err = kv_seek(from, bytes_str("s"), &key, &value);
    for (; err == OK && key.p[0] == 's'; err = kv_next(from, &key, &value)) {
        TRY(value_decode(key, kv_cursor_checked(from, key, value), &payload));
        if (to)
            TRY(level_meta_put(to, key, payload));
    }
    return err == ERR_NOT_FOUND ? OK : err;
}

err_t store_state_check(struct store *s)
{
    struct kv_cursor *c = NULL;
    store_reader_reset(s);
    TRY(kv_reader_renew(s->reader));
    err_t err = kv_cursor_new(s->reader, LEVEL_META_SLOT, &c);
    if (err == OK)
        err = copy_state(c, NULL);
    kv_cursor_free(c);
    kv_reader_reset(s->reader);
    return err == ERR_NOT_FOUND ? OK : err;
}

err_t store_state_copy(struct store *from, struct store *to)
{
    struct kv_cursor *c;
    struct kv_txn *txn;
    store_reader_reset(from);
    TRY(kv_reader_renew(from->reader));
    err_t err = kv_cursor_new(from->reader, LEVEL_META_SLOT, &c);
    if (err == OK) {
        err = store_write_begin_as(to, LEVEL_FORMAT_VALUES, &txn);
        if (err == OK) {
            err = copy_state(c, txn);
            err = kv_write_end(txn, err);
        }
        kv_cursor_free(c);
    }
    kv_reader_reset(from->reader);
    return err;
}
