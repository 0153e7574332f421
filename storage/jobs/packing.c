/* How a store's tables are to be packed into blocks, and which of them are not packed so yet: see
 * "Blocks" in store.h. A walk's chores do the work (chores.h). */
#include "cql/schema/compression.h"
#include "storage/jobs/flush_priv.h"
#include "storage/jobs/purge_state.h"
#include "storage/level/level_filter.h"
#include "storage/sample.h"

struct level_setup store_setup(const struct store *s, const struct table *t)
{
    static const uint8_t ways[] = {
        [COMPRESSED_NOT] = PACK_PLAIN, [COMPRESSED_LZ4] = PACK_LZ4, [COMPRESSED_ZSTD] = PACK_ZSTD};
    struct table_compression c = compression_of(t);
    return (struct level_setup){
        .hash_seed = s->hash_seed,
        .makes_extents = true,
        .packing = {ways[c.kind], (int8_t)(c.level < INT8_MIN ? INT8_MIN : c.level)},
        .piece_bytes = s->options.piece_bytes,
        .index = t->base ? index_of_entries(t) : NULL};
}

const struct table *record_table(const struct schema *schema, const struct level_table *t)
{
    const struct table *table = t && schema ? flush_live_table(schema, t) : NULL;
    return table && table->incarnation == t->incarnation ? table : NULL;
}

static bool wants_filter(const struct store *s, const struct level_table *t,
                         const struct table *table)
{
    if (t->filter.state != FILTER_NONE)
        return level_filter_is_due(&t->filter);
    return s->options.runs && !table_is_local(table) &&
           t->blocks.block_bytes > s->options.runs->filter_bytes_min;
}

bool store_wants_upkeep(const struct store *s, const struct level_table *t,
                        const struct table *table)
{
    return table && (map_state_wants_upkeep(&t->blocks, store_setup(s, table).packing) ||
                     wants_filter(s, t, table));
}

void store_upkeep_look(struct store *s)
{
    uint64_t damages = 0;
    s->purge->needs_upkeep = false;
    s->purge->stored_bytes = 0;
    s->exceeds_cache = s->options.runs && kv_bytes(s->env) > s->options.runs->cached_bytes_max;
    for (uint32_t i = 0; i < s->tables.cap; i++) {
        const struct level_table *t = s->tables.by_slot[i];
        const struct table *table = record_table(s->schema, t);
        if (table == NULL)
            continue;
        s->purge->needs_upkeep = s->purge->needs_upkeep || store_wants_upkeep(s, t, table);
        s->purge->stored_bytes += t->blocks.entry_bytes;
        if (t->blocks.damages > t->blocks.healed && table->base == NULL)
            damages += (uint64_t)t->blocks.damages << 32 | (t->slot + 1);
    }
    if (damages != s->holes_mark)
        stretch_memory_clear(&s->stretches);
    s->holes_changed |= damages != s->holes_mark;
    s->holes_mark = damages;
}

void store_table_may_need_upkeep(struct store *s, const struct table *table)
{
    const struct level_table *t = catalogue_record(&s->tables, table);
    s->purge->needs_upkeep |= t && store_wants_upkeep(s, t, table);
}

void store_renew(struct store *s, enum store_renewal renewal)
{
    s->purge->renewal = renewal > s->purge->renewal ? renewal : s->purge->renewal;
}

void store_pack_anew(struct store *s, const struct table *t)
{
    buf_be32(&s->purge->asks.slots, t->slot);
}

/* True if the table may have been asked for, and its record does not show that yet. */
static bool is_asked(const struct store *s, const struct table *table)
{
    for (size_t at = 0; at < s->purge->asks.slots.n; at += 4)
        if (load_be32(s->purge->asks.slots.p + at) == table->slot)
            return true;
    return s->purge->anew_out;
}

void store_convert(struct store *s, const struct table *table)
{
    const struct level_table *t = catalogue_record(&s->tables, table);
    if (t && t->blocks.block_bytes && !t->blocks.is_converted && !is_asked(s, table))
        store_pack_anew(s, table);
}

uint64_t store_bytes_to_pack(struct store *s, const struct table *table)
{
    const struct level_table *t = catalogue_record(&s->tables, table);
    if (t == NULL || !(is_asked(s, table) || store_wants_upkeep(s, t, table)))
        return 0;
    uint64_t bytes = store_table_bytes(s, table);
    return bytes - (t->blocks.repacks ? bytes / 256 * t->blocks.repacked : 0) + 1;
}
