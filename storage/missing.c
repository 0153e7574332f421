/* What a shard lacks whose damaged file was set aside, and cannot answer for. See store.h.
 *
 * All of it until it is rebuilt; afterwards the tables that nobody else had a replica of: their ids
 * and incarnations are kept in the level, so that a table which is truncated, or dropped and made
 * again, is a new one. */
#include "storage/kv/kv_patch.h"
#include "storage/store_priv.h"

#include <stdlib.h>

enum { LOST_BYTES = 24 };
static const char lost_key[] = "lost_tables";

bool store_is_rebuilding(const struct store *s)
{
    return s->rebuilding;
}

int64_t store_damaged_s(const struct store *s)
{
    return s->damaged_s;
}

bool store_is_damaged(const struct store *s)
{
    return kv_is_damaged(s->env);
}

bool store_has_damaged_page(const struct store *s)
{
    return kv_wants_patch(s->env);
}

uint64_t store_take_patched(struct store *s)
{
    return kv_take_patches(s->env);
}

bool store_has_met_damage(const struct store *s)
{
    return s->corrupt_values || s->holes_mark;
}

uint64_t store_table_damage(const struct store *s, const struct table *t)
{
    const struct table_counter *c = t->slot < s->counters.cap ? s->counters.by_slot[t->slot] : NULL;
    return c ? c->damaged_reads : 0;
}

static bool is_lost(const struct store *s, const struct table *t)
{
    for (size_t i = 0; i < s->lost_count; i++) {
        const uint8_t *l = s->lost + i * LOST_BYTES;
        if (memcmp(l, t->id.b, sizeof t->id.b) == 0)
            return load_be64(l + sizeof t->id.b) == t->incarnation;
    }
    return false;
}

bool store_lacks(const struct store *s, const struct table *t)
{
    return !table_is_local(t) && (s->rebuilding || is_lost(s, t));
}

static void lost_take(struct store *s, struct bytes list)
{
    free(s->lost);
    s->lost = NULL;
    s->lost_count = list.n / LOST_BYTES;
    if (s->lost_count == 0)
        return;
    s->lost = xmalloc(list.n);
    memcpy(s->lost, list.p, list.n);
}

err_t store_lost_load(struct store *s)
{
    struct arena a;
    struct bytes list;
    arena_init(&a, 0);
    err_t err = store_state_get(s, bytes_str(lost_key), &a, &list);
    if (err == OK)
        lost_take(s, list);
    arena_free(&a);
    return err == ERR_NOT_FOUND ? OK : err;
}

static err_t lost_put(struct store *s, struct bytes list)
{
    TRY(store_state_put(s, bytes_str(lost_key), list));
    lost_take(s, list);
    return OK;
}

err_t store_begin_rebuild(struct store *s, int64_t now_s)
{
    TRY(kv_set_rebuilding(s->env, now_s));
    s->rebuilding = true;
    s->damaged_s = now_s;
    return OK;
}

err_t store_rebuilt(struct store *s, const struct table *const *lost, size_t count)
{
    struct buf list = {0};
    for (size_t i = 0; i < count; i++) {
        buf_put(&list, lost[i]->id.b, sizeof lost[i]->id.b);
        buf_be64(&list, lost[i]->incarnation);
    }
    /* Before the mark goes: at no time may it seem that there is nothing. */
    err_t err = count ? lost_put(s, buf_bytes(&list)) : OK;
    buf_free(&list);
    TRY(err);
    TRY(store_forget_lost_writes(s));
    TRY(kv_rebuilt(s->env));
    s->rebuilding = false;
    return OK;
}

bool store_next_lost(const struct store *s, size_t *i, const struct table **out)
{
    while (*i < s->lost_count) {
        struct uuid id;
        memcpy(id.b, s->lost + (*i)++ * LOST_BYTES, sizeof id.b);
        *out = s->schema ? schema_table_by_id(s->schema, &id) : NULL;
        if (*out && is_lost(s, *out))
            return true;
    }
    return false;
}

err_t store_accept_loss(struct store *s)
{
    return s->lost_count ? lost_put(s, bytes_str("")) : OK;
}

/* --- A node that was rolled back drops what other nodes have ---------------------------------- */

/* Under another id, the record is that of a dropped table. Flushes remove those in pieces, so the
 * start does not wait for all their pages to be read. */
static err_t disown_record(struct store *s, struct level_table t)
{
    struct kv_txn *txn;
    t.id.b[0] ^= 0xFF;
    s->to_empty = true;
    TRY(store_write_begin(s, &txn));
    err_t err = level_table_put(txn, &t);
    if (err != OK) {
        kv_write_abort(txn);
        return err;
    }
    return kv_write_commit(txn);
}

static err_t discard_table(struct store *s, const struct table *table)
{
    struct level_table *t = catalogue_record(&s->tables, table);
    memtable_drop_table(s->active, table->slot);
    stretch_memory_forget(&s->stretches, &table->id, TOKEN_MIN, TOKEN_MAX);
    return t ? disown_record(s, *t) : OK;
}

err_t store_discard(struct store *s, int64_t now_s)
{
    ensure(s->schema && s->frozen == NULL);
    /* Before anything goes: at no time may it seem that there is nothing. */
    TRY(store_begin_rebuild(s, now_s));
    const struct table *t;
    for (size_t i = 0; (t = schema_next_table(s->schema, NULL, &i));)
        /* An only replica has the only rows, old as they are. */
        if (!table_is_local(t) && replication_factor_total(&t->ks->replication) > 1)
            TRY(discard_table(s, t));
    return store_tables_load(s);
}
