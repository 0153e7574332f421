/* See chores.h. */
#include "storage/jobs/chores.h"

#include "storage/jobs/flush_priv.h"
#include "storage/jobs/purge_state.h"
#include "storage/level/level_filter.h"
#include "storage/runs/run_losses.h"

/* So often at most a dictionary goes by its age. */
enum { RENEW_S_MIN = 24 * 3600 };
/* The build of a filter only reads, so its step covers so many times more. */
enum { FILTER_SCALE = 4 };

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
                                      const struct catalogue *tables, struct chores_asks *asks,
                                      enum chore *chore)
{
    bool has_damage = asks->has_damage;
    asks->has_damage = false;
    *chore = MAKE_HOLE;
    for (uint32_t i = 0; has_damage && i < tables->cap; i++)
        if (record_table(schema, tables->by_slot[i]) &&
            tables->by_slot[i]->kv_slot == asks->damage.slot)
            return tables->by_slot[i];
    *chore = PACK_ANEW;
    while (asks->slots.n) {
        struct level_table *t =
            catalogue_find(tables, load_be32(asks->slots.p + (asks->slots.n -= 4)));
        if (record_table(schema, t))
            return t;
    }
    *chore = KEEP_UP;
    for (; asks->looked_at < tables->cap; asks->looked_at++) {
        struct level_table *t = tables->by_slot[asks->looked_at];
        if (store_wants_upkeep(s, t, record_table(schema, t)))
            return t;
    }
    return NULL;
}

static err_t do_table(const struct store *s, const struct table *table, struct kv_txn *txn,
                      struct run_lists *runs, struct level_table *t, enum chore chore,
                      const struct map_damage *damage, int64_t now_s, size_t bytes_max)
{
    struct level_writer w = {0};
    struct level_setup setup = store_setup(s, table);
    bool is_for_filter = chore == KEEP_UP && !map_state_wants_upkeep(&t->blocks, setup.packing);
    TRY(kv_slot_create(txn, t->kv_slot));
    err_t err = level_writer_begin(&w, txn, t, &setup);
    if (err == OK)
        err = is_for_filter ? level_filter_build(&w, FILTER_SCALE * bytes_max)
                            : do_chore(&w.view.map, chore, damage, now_s, bytes_max);
    TRY(runs_end_writer(s, table, runs, &w, err, NULL));
    return level_table_put(txn, t);
}

err_t chores_step(const struct store *s, const struct schema *schema, struct catalogue *tables,
                  struct chores_asks *asks, int64_t now_s, size_t bytes_max, bool *did)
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
        err = do_table(s, record_table(schema, t), txn, &tables->runs, t, chore, &asks->damage,
                       now_s, left);
    } while (err == OK && chore == KEEP_UP && bytes < bytes_max &&
             kv_write_pages(txn) < TXN_PAGES_MAX &&
             (t = next_chore(s, schema, tables, asks, &chore)) != NULL);
    return kv_write_end(txn, err);
}

bool chores_purged(struct level_table *t, const struct table *table, enum store_renewal renewal,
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
    s->repacks_for_dictionary &= !repacks;
    s->repacked = repacks ? 0 : s->repacked;
    /* The bounds of a filter's pieces are keys, which may have been purged. */
    bool refilters = renewal == RENEW_BLOCKS && t->filter.state != FILTER_NONE;
    if (refilters)
        t->filter = (struct level_filter){.state = FILTER_OUTDATED};
    return renews || repacks || refilters;
}

/* --- The shard's side ------------------------------------------------------------------------- */

void chores_give_back(struct store *s, struct chores_asks *asks)
{
    if (asks->has_damage) {
        s->purge->asks.has_damage = true;
        s->purge->asks.damage = asks->damage;
    }
    buf_put_bytes(&s->purge->asks.slots, buf_bytes(&asks->slots));
    buf_free(&asks->slots);
    s->purge->anew_out = false;
    *asks = (struct chores_asks){0};
}

void chores_take_damage(struct chores_asks *asks, struct map_memory *memory)
{
    const struct map_damage *damage = memory ? map_memory_damage(memory) : NULL;
    if (damage) {
        asks->has_damage = true;
        asks->damage = *damage;
    }
}

bool chores_are_wanted(struct store *s)
{
    chores_take_damage(&s->purge->asks, s->memory);
    return s->purge->needs_upkeep || s->purge->asks.has_damage || s->purge->asks.slots.n ||
           s->purge->anew_out || store_has_damaged_page(s);
}
