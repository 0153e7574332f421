/* See upkeep.h, and "Blocks" in store.h. */
#include "storage/jobs/upkeep.h"

#include "cql/schema/compression.h"
#include "storage/jobs/flush_priv.h"
#include "storage/sample.h"

/* So often at most a dictionary goes by its age. */
enum { RENEW_S_MIN = 24 * 3600 };

struct level_setup store_setup(const struct store *s, const struct table *t)
{
    static const uint8_t ways[] = {
        [COMPRESSED_NOT] = PACK_PLAIN, [COMPRESSED_LZ4] = PACK_LZ4, [COMPRESSED_ZSTD] = PACK_ZSTD};
    struct level_setup setup = {.hash_seed = s->hash_seed,
                                .has_blocks = __atomic_load_n(&s->has_blocks, __ATOMIC_RELAXED),
                                .piece_bytes = s->options.piece_bytes};
    struct table_compression c = compression_of(t);
    if (setup.has_blocks)
        setup.packing =
            (struct packing){ways[c.kind], (int8_t)(c.level < INT8_MIN ? INT8_MIN : c.level)};
    return setup;
}

/* Returns the table whose rows the record is of, or NULL if they are to go. */
static const struct table *table_of(const struct schema *schema, const struct level_table *t)
{
    const struct table *table = t && schema ? flush_live_table(schema, t) : NULL;
    return table && table->incarnation == t->incarnation ? table : NULL;
}

static bool wants_upkeep(const struct store *s, const struct level_table *t,
                         const struct table *table)
{
    return table && map_state_wants_upkeep(&t->blocks, store_setup(s, table).packing);
}

/* --- The job's side --------------------------------------------------------------------------- */

enum chore { MAKE_HOLE, PACK_ANEW, KEEP_UP };

static err_t do_chore(const struct entry_map *m, enum chore chore, const struct map_damage *damage,
                      int64_t now_s, size_t bytes_max)
{
    struct bytes payload;
    if (chore != MAKE_HOLE)
        return chore == PACK_ANEW ? entry_map_repack(m) : entry_map_keep_up(m, now_s, bytes_max);
    err_t err = entry_map_get(m, bytes_of(damage->key, damage->key_n), &payload);
    if (err == ERR_CORRUPT)
        entry_map_count_loss(m, bytes_of(damage->key, damage->key_n));
    return err == ERR_NOT_FOUND || err == ERR_CORRUPT ? OK : err;
}

static struct level_table *next_chore(const struct store *s, const struct schema *schema,
                                      const struct catalogue *tables, struct upkeep_asks *asks,
                                      enum chore *chore)
{
    bool has_damage = asks->has_damage;
    asks->has_damage = false;
    *chore = MAKE_HOLE;
    for (uint32_t i = 0; has_damage && i < tables->cap; i++)
        if (table_of(schema, tables->by_slot[i]) &&
            tables->by_slot[i]->kv_slot == asks->damage.slot)
            return tables->by_slot[i];
    *chore = PACK_ANEW;
    while (asks->slots.n) {
        struct level_table *t =
            catalogue_find(tables, load_be32(asks->slots.p + (asks->slots.n -= 4)));
        if (table_of(schema, t))
            return t;
    }
    *chore = KEEP_UP;
    for (; asks->looked_at < tables->cap; asks->looked_at++) {
        struct level_table *t = tables->by_slot[asks->looked_at];
        if (wants_upkeep(s, t, table_of(schema, t)))
            return t;
    }
    return NULL;
}

static err_t do_table(const struct store *s, const struct table *table, struct kv_txn *txn,
                      struct level_table *t, enum chore chore, const struct map_damage *damage,
                      int64_t now_s, size_t bytes_max)
{
    struct level_writer w = {0};
    struct level_setup setup = store_setup(s, table);
    TRY(kv_slot_create(txn, t->kv_slot));
    err_t err = level_writer_begin(&w, txn, t, &setup);
    if (err == OK)
        err = do_chore(&w.view.map, chore, damage, now_s, bytes_max);
    TRY(level_writer_end(&w, err));
    return level_table_put(txn, t);
}

err_t upkeep_step(const struct store *s, const struct schema *schema, struct catalogue *tables,
                  struct upkeep_asks *asks, int64_t now_s, size_t bytes_max, bool *did)
{
    enum chore chore;
    struct kv_txn *txn;
    struct level_table *t = next_chore(s, schema, tables, asks, &chore);
    *did = t != NULL;
    if (t == NULL)
        return OK;
    TRY(store_write_begin(s, &txn));
    err_t err;
    uint64_t bytes = 0;
    do {
        size_t left = bytes_max - bytes;
        bytes += TABLE_WORK * WORK_BYTES + t->blocks.entry_bytes + kv_slot_bytes(txn, t->kv_slot);
        err = do_table(s, table_of(schema, t), txn, t, chore, &asks->damage, now_s, left);
    } while (err == OK && chore == KEEP_UP && bytes < bytes_max &&
             kv_write_pages(txn) < TXN_PAGES_MAX &&
             (t = next_chore(s, schema, tables, asks, &chore)) != NULL);
    if (err == OK)
        return kv_write_commit(txn);
    kv_write_abort(txn);
    return err;
}

bool upkeep_purged(struct level_table *t, const struct table *table, enum store_renewal renewal,
                   int64_t now_s)
{
    struct map_state *s = &t->blocks;
    int64_t age_s = 2 * (int64_t)table->options.gc_grace_seconds;
    bool is_old = now_s - s->trained_s >= (age_s > RENEW_S_MIN ? age_s : RENEW_S_MIN);
    bool renews = s->dictionary && !s->renews &&
                  (renewal >= RENEW_DICTIONARIES || (s->has_deleted && is_old));
    /* It begins at the first key: a walk finishes all upkeep before it purges. */
    bool repacks = renewal == RENEW_BLOCKS && s->block_bytes > 0;
    s->renews |= renews;
    s->repacks |= repacks;
    s->repacked = repacks ? 0 : s->repacked;
    return renews || repacks;
}

/* --- The shard's side ------------------------------------------------------------------------- */

void upkeep_give_back(struct store *s, struct upkeep_asks *asks)
{
    if (asks->has_damage) {
        s->asks.has_damage = true;
        s->asks.damage = asks->damage;
    }
    buf_put_bytes(&s->asks.slots, buf_bytes(&asks->slots));
    buf_free(&asks->slots);
    s->anew_out = false;
    *asks = (struct upkeep_asks){0};
}

void store_upkeep_look(struct store *s)
{
    uint64_t damages = 0;
    s->needs_upkeep = false;
    s->stored_bytes = 0;
    for (uint32_t i = 0; i < s->tables.cap; i++) {
        const struct level_table *t = s->tables.by_slot[i];
        const struct table *table = table_of(s->schema, t);
        if (table == NULL)
            continue;
        s->needs_upkeep = s->needs_upkeep || wants_upkeep(s, t, table);
        s->stored_bytes += t->blocks.entry_bytes;
        if (t->blocks.damages > t->blocks.healed && table->base == NULL)
            damages += (uint64_t)t->blocks.damages << 32 | (t->slot + 1);
    }
    s->holes_changed |= damages != s->holes_mark;
    s->holes_mark = damages;
}

void store_table_may_need_upkeep(struct store *s, const struct table *table)
{
    const struct level_table *t = catalogue_record(&s->tables, table);
    s->needs_upkeep |= t && wants_upkeep(s, t, table);
}

void store_allow_blocks(struct store *s)
{
    if (s->has_blocks)
        return;
    __atomic_store_n(&s->has_blocks, true, __ATOMIC_RELAXED);
    store_reader_reset(s);
    store_upkeep_look(s);
}

void upkeep_take_damage(struct upkeep_asks *asks, struct map_memory *memory)
{
    const struct map_damage *damage = memory ? map_memory_damage(memory) : NULL;
    if (damage) {
        asks->has_damage = true;
        asks->damage = *damage;
    }
}

bool upkeep_is_wanted(struct store *s)
{
    upkeep_take_damage(&s->asks, s->memory);
    return s->needs_upkeep || s->asks.has_damage || s->asks.slots.n || s->anew_out;
}

void store_renew(struct store *s, enum store_renewal renewal)
{
    s->renewal = renewal > s->renewal ? renewal : s->renewal;
}

void store_pack_anew(struct store *s, const struct table *t)
{
    buf_be32(&s->asks.slots, t->slot);
}

uint64_t store_bytes_to_pack(struct store *s, const struct table *table)
{
    const struct level_table *t = catalogue_record(&s->tables, table);
    bool is_asked = false;
    for (size_t at = 0; at < s->asks.slots.n; at += 4)
        is_asked |= load_be32(s->asks.slots.p + at) == table->slot;
    if (t == NULL || !(is_asked || s->anew_out || wants_upkeep(s, t, table)))
        return 0;
    uint64_t bytes = store_table_bytes(s, table);
    return bytes - (t->blocks.repacks ? bytes / 256 * t->blocks.repacked : 0) + 1;
}
