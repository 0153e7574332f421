/* Whether a store has room for more writes: store_look_at_room() and the like, see store.h. room.h
 * judges; here is what the store tells it, and what follows. */
#include "storage/store_priv.h"

enum { WAIT_US = 1000 * 1000 };

struct room_state {
    struct room_verdict verdict;
    struct mono_us lacks_since;
    uint64_t refused;
    /* Of the level, as of that commit. */
    size_t file_bytes, used_bytes, kept_bytes;
    uint64_t commit;
};

struct room_state *room_state_new(void)
{
    return xcalloc(1, sizeof(struct room_state));
}

bool store_room_wants_flush(const struct store *s)
{
    return s->room->verdict.lack || s->room->verdict.is_scarce;
}

void store_count_refusal(struct store *s)
{
    s->room->refused++;
}

void store_recount_pages(struct store *s)
{
    s->room->commit = 0;
    if (s->room->file_bytes) /* else there was no look yet */
        s->room->file_bytes = kv_bytes(s->env);
}

/* What cannot be read is as it was. */
static void count_pages(struct store *s)
{
    uint64_t commit = kv_last_commit(s->env) + 1;
    if (commit == s->room->commit)
        return;
    store_reader_reset(s);
    if (kv_reader_renew(s->reader) != OK)
        return;
    s->room->commit = s->has_writer ? 0 : commit; /* the catalogue follows at the job's end */
    s->room->used_bytes = kv_slots_bytes(s->reader);
    s->room->kept_bytes = 0;
    for (uint32_t i = 0; i < s->tables.kept_count; i++)
        if (record_is_kept(&s->keep, &s->pending, &s->tables.kept[i]))
            s->room->kept_bytes += kv_slot_bytes(s->reader, s->tables.kept[i].kv_slot);
    for (uint32_t i = 0; s->keep.count + s->pending.count && i < s->tables.cap; i++)
        if (s->tables.by_slot[i] && record_is_kept(&s->keep, &s->pending, s->tables.by_slot[i]))
            s->room->kept_bytes += kv_slot_bytes(s->reader, s->tables.by_slot[i]->kv_slot);
    s->room->file_bytes = kv_bytes(s->env);
    kv_reader_reset(s->reader);
}

static size_t rows_bytes(const struct memtable *m)
{
    return m && !memtable_is_empty(m) ? memtable_bytes(m) : 0;
}

/* The runs of a dropped table go into no level. */
static size_t run_bytes(const struct store *s)
{
    size_t bytes = 0;
    for (size_t i = 0; i < s->tables.runs.count; i++) {
        const struct run_list *l = &s->tables.runs.items[i];
        for (size_t k = 0; k < l->count && (!s->schema || store_table_of_runs(s, l)); k++)
            bytes += run_live_part(&l->runs[k], l->runs[k].content.blocks.block_bytes);
    }
    return bytes;
}

void store_grow_map(struct store *s)
{
    if (s->options.map_times == 0 || store_is_busy(s) || s->is_copied)
        return;
    size_t needed = (kv_bytes(s->env) + run_bytes(s)) * s->options.map_times;
    size_t bytes = kv_map_bytes(s->env);
    if (bytes >= needed)
        return;
    while (bytes < needed)
        bytes *= 2;
    store_reader_close(s);
    (void)kv_grow(s->env, bytes); /* else the store is full at the old limit */
    store_reader_open(s);
}

static void judge(struct store *s)
{
    struct room_use use = {.memtable_bytes = rows_bytes(s->active) + rows_bytes(s->frozen) +
                                             s->copied.n + s->copying.n,
                           .memtable_entries = memtable_entries(s->active) +
                                               (s->frozen ? memtable_entries(s->frozen) : 0),
                           .run_bytes = run_bytes(s),
                           .used_bytes = s->room->used_bytes,
                           .file_bytes = s->room->file_bytes,
                           .map_bytes = kv_map_bytes(s->env),
                           .refuses = store_has_pressure(s, DISK_IS_FULL)};
    struct room_verdict v = s->room->verdict = room_judge(s->options.room, s->options.shard, &use);
    store_set_pressure(s, DISK_IS_SHORT, v.lack != ROOM_ENOUGH);
    s->unjudged_bytes = v.look_bytes;
}

void store_judge_room(struct store *s)
{
    if (s->options.room == NULL) {
        s->unjudged_bytes = INT64_MAX;
        return;
    }
    if (s->room->file_bytes == 0) /* there was no look yet */
        count_pages(s);
    judge(s);
}

void store_look_at_room(struct store *s, struct mono_us now)
{
    if (s->options.room == NULL)
        return;
    count_pages(s);
    judge(s);
    if (!s->room->verdict.lack)
        s->room->lacks_since.us = 0;
    else if (s->room->lacks_since.us == 0)
        s->room->lacks_since = now;
    store_set_pressure(s, DISK_IS_FULL,
                       s->room->verdict.lack && now.us - s->room->lacks_since.us >= WAIT_US);
}

struct store_room store_room(const struct store *s)
{
    const struct room_verdict *v = &s->room->verdict;
    bool refuses = store_is_full(s);
    size_t file_bytes = s->room->file_bytes, used_bytes = s->room->used_bytes;
    return (struct store_room){.shard = s->options.shard,
                               .lack = !refuses  ? ROOM_ENOUGH
                                       : v->lack ? v->lack
                                                 : ROOM_DISK_FULL,
                               .free_bytes = v->free_bytes,
                               .needed_bytes = v->needed_bytes,
                               .used_bytes = used_bytes,
                               .unused_bytes =
                                   file_bytes > used_bytes ? file_bytes - used_bytes : 0,
                               .kept_bytes = s->room->kept_bytes,
                               .refused = s->room->refused};
}
