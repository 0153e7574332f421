/* See pending.h. */
#include "storage/store_priv.h"

#include <stdlib.h>

const struct pending_entry *pending_list_find(const struct pending_list *l, const struct uuid *id,
                                              uint64_t incarnation)
{
    struct kept_table key = {*id, incarnation};
    return l->count ? bsearch(&key, l->entries, l->count, sizeof *l->entries, kept_table_compare)
                    : NULL;
}

struct pending_list pending_list_copy(const struct pending_list *l)
{
    struct pending_list copy = *l;
    copy.entries = xcalloc(l->count + 1, sizeof *copy.entries);
    for (size_t i = 0; i < l->count; i++) {
        copy.entries[i] = l->entries[i];
        schema_ref(copy.entries[i].schema);
    }
    return copy;
}

void pending_list_free(struct pending_list *l)
{
    for (size_t i = 0; i < l->count; i++)
        schema_unref(l->entries[i].schema);
    free(l->entries);
    *l = (struct pending_list){0};
}

static bool memtable_has(const struct memtable *m, const struct pending_entry *e)
{
    struct memtable_table x;
    return m && (memtable_table_find(m, e->memtable_slot, &x) || store_memtable_holds(m, e->table));
}

static bool is_in_memory(const struct store *s, const struct pending_entry *e)
{
    return memtable_has(s->active, e) || memtable_has(s->frozen, e);
}

void store_set_pending(struct store *s, const struct pending_table *tables, size_t count)
{
    struct pending_list was = s->pending, *l = &s->pending;
    if (count == 0 && was.count == 0)
        return;
    *l = (struct pending_list){xcalloc(count + 1, sizeof *l->entries), count, was.slots_used};
    for (size_t i = 0; i < count; i++) {
        const struct table *t = tables[i].table;
        const struct pending_entry *old = pending_list_find(&was, &t->id, t->incarnation);
        l->entries[i] = (struct pending_entry){
            .key = {t->id, t->incarnation},
            .schema = schema_ref(tables[i].schema),
            .table = t,
            .memtable_slot = old ? old->memtable_slot : SCHEMA_SLOTS_MAX + l->slots_used++};
    }
    qsort(l->entries, count, sizeof *l->entries, kept_table_compare);
    for (const struct pending_entry *e = was.entries; e && e < was.entries + was.count; e++) {
        if (pending_list_find(l, &e->key.id, e->key.incarnation) || !is_in_memory(s, e))
            continue;
        s->lost_seq = s->seq;
        memtable_drop_table(s->active, e->memtable_slot);
    }
    pending_list_free(&was);
    store_note_kept(s);
}

static uint64_t stored_bytes(struct store *s, const struct level_table *record)
{
    const struct run_list *runs = run_lists_find(&s->tables.runs, record->kv_slot);
    uint64_t bytes = 0;
    for (size_t i = 0; runs && i < runs->count; i++)
        bytes += runs->runs[i].identity.bytes;
    if (level_table_entries(record) == 0)
        return bytes;
    store_reader_reset(s);
    if (kv_reader_renew(s->reader) == OK) {
        bytes += kv_slot_bytes(s->reader, record->kv_slot);
        kv_reader_reset(s->reader);
    }
    return bytes ? bytes : 1;
}

bool store_pending_holds(struct store *s, struct kept_table t, bool *memory, uint64_t *disk_bytes)
{
    const struct pending_entry *e = pending_list_find(&s->pending, &t.id, t.incarnation);
    if (e == NULL)
        return false;
    const struct level_table *record = store_kept_record(s, e->table);
    *memory = is_in_memory(s, e);
    *disk_bytes = record ? stored_bytes(s, record) : 0;
    return true;
}

err_t store_replay_pending(struct store *s, struct bytes mutation, uint64_t seq)
{
    struct mutation m;
    TRY(mutation_decode(mutation, &m));
    const struct pending_entry *e = pending_list_find(&s->pending, &m.table_id, m.incarnation);
    if (e == NULL)
        return OK;
    struct table moved = *e->table;
    moved.slot = e->memtable_slot;
    err_t err = memtable_apply(s->active, &moved, &m, seq);
    store_charge_memtable(s);
    return err;
}
