/* See room.h. All numbers that change are atomics without order: they say how much there is,
 * about. */
#include "storage/room.h"

#include "cql/base/order.h"

#include <stdio.h>
#include <stdlib.h>

enum { PATH_BYTES = 1024, RESERVE_BYTES_MAX = 64 << 20 };
/* What a flush may rewrite for one entry: a page of rows and one of a hash tree, with their
 * parents; which is so many times what a small row has. */
enum { ENTRY_BYTES = 4 * 4096, ENTRY_TIMES = 128 };

struct room {
    struct room_options options;
    char directory[PATH_BYTES];
    struct reserve *shares[SHARES];
    /* As of the last look; what all shards claim of that; what the log can take. */
    uint64_t disk_bytes, claimed, log_bytes;
    /* How many shards refuse writes. */
    uint32_t refusing;
    struct room_refusals refusals;
    bool compacts, wants_blocks;
    /* By shard: what it needs beyond its free pages. */
    uint64_t claims[];
};

static uint64_t load(const uint64_t *x)
{
    return __atomic_load_n(x, __ATOMIC_RELAXED);
}

static uint64_t beyond(uint64_t a, uint64_t b)
{
    return a > b ? a - b : 0;
}

/* A disk that does not say has room: a flush will tell otherwise. */
static uint64_t look_at_disk(struct room *r)
{
    struct disk *d = r->options.disk;
    uint64_t bytes;
    if (d->ops->free_bytes(d, r->directory, &bytes) != OK || bytes > UINT64_MAX / 4)
        bytes = UINT64_MAX / 4;
    __atomic_store_n(&r->disk_bytes, bytes, __ATOMIC_RELAXED);
    return bytes;
}

struct room *room_open(const struct room_options *o)
{
    enum { STATE_STEPS_MAX = 256 };
    struct room *r = xcalloc(1, sizeof *r + o->shards * sizeof r->claims[0]);
    char directory[PATH_BYTES + 16];
    r->options = *o;
    snprintf(r->directory, sizeof r->directory, "%s", o->directory);
    snprintf(directory, sizeof directory, "%s/reserve", r->directory);
    uint64_t state_bytes = o->reserve_bytes ? o->step_bytes : 0;
    r->shares[SHARE_STATE] =
        reserve_open(&(struct reserve_options){.disk = o->disk,
                                               .directory = directory,
                                               .name = "state",
                                               .bytes = state_bytes,
                                               .bytes_max = STATE_STEPS_MAX * state_bytes});
    r->shares[SHARE_LEVELS] =
        reserve_open(&(struct reserve_options){.disk = o->disk,
                                               .directory = directory,
                                               .name = "levels",
                                               .bytes = o->reserve_bytes,
                                               .portion_bytes = o->step_bytes});
    look_at_disk(r);
    return r;
}

void room_close(struct room *r)
{
    for (int i = 0; r && i < SHARES; i++)
        reserve_close(r->shares[i]);
    free(r);
}

size_t room_map_bytes(uint32_t shards, uint64_t disk_bytes)
{
    const uint64_t gib = (uint64_t)1 << 30, each_min = 64 * gib, all_max = 32768 * gib;
    uint64_t bytes = min_u64(disk_bytes, all_max / 4) * 4 / shards / gib * gib;
    return bytes > each_min ? bytes : each_min;
}

uint64_t room_reserve_bytes(uint32_t shards, uint64_t disk_bytes)
{
    uint64_t bytes =
        min_u64(min_u64((uint64_t)shards * ROOM_STEP_BYTES, RESERVE_BYTES_MAX), disk_bytes / 50);
    return bytes > ROOM_STEP_BYTES ? bytes : ROOM_STEP_BYTES;
}

struct reserve *room_share(const struct room *r, enum room_share share)
{
    return r ? r->shares[share] : NULL;
}

/* The snapshot of the metadata, a log entry and a vote may each hold the whole schema, and the
 * pages of an overwritten value are free only two commits later. */
void room_note_state(struct room *r, size_t value_bytes)
{
    enum { COPIES = 8 };
    if (r == NULL)
        return;
    uint64_t step = r->options.step_bytes, unit = step / 4;
    reserve_enlarge(r->shares[SHARE_STATE], step + COPIES * (uint64_t)value_bytes / unit * unit);
}

/* --- Shards ----------------------------------------------------------------------------------- */

static uint64_t reserve_lacking(const struct room *r)
{
    return reserve_lacks(r->shares[SHARE_STATE]) + reserve_lacks(r->shares[SHARE_LEVELS]);
}

static struct room_verdict weigh(const struct room_use *use, enum room_lack lack,
                                 uint64_t free_bytes, uint64_t needed_bytes)
{
    needed_bytes += use->refuses ? needed_bytes / 4 : 0;
    return (struct room_verdict){.lack = free_bytes < needed_bytes ? lack : ROOM_ENOUGH,
                                 .free_bytes = free_bytes,
                                 .needed_bytes = needed_bytes};
}

struct room_verdict room_judge(struct room *r, uint32_t shard, const struct room_use *use)
{
    const struct room_options *o = &r->options;
    uint64_t disk = look_at_disk(r), pages = beyond(use->file_bytes, use->used_bytes);
    /* Pages are not full; and those that a transaction changes are free only after the next. */
    uint64_t rows = use->memtable_bytes + use->memtable_bytes / 2 + use->run_bytes +
                    use->run_bytes / 4,
             flush = rows + min_u64(min_u64(use->used_bytes, 2 * o->step_bytes),
                                    use->memtable_entries * ENTRY_BYTES);
    uint64_t claimed = beyond(flush, pages);
    uint64_t of_others =
        __atomic_add_fetch(&r->claimed, claimed - r->claims[shard], __ATOMIC_RELAXED) - claimed;
    r->claims[shard] = claimed;
    struct room_verdict of_level =
                            weigh(use, ROOM_LEVEL_FULL, beyond(use->map_bytes, use->used_bytes),
                                  rows + o->step_bytes / 4),
                        of_disk = weigh(use, ROOM_DISK_FULL, pages + beyond(disk, of_others),
                                        flush + o->step_bytes / 2 + reserve_lacking(r) / o->shards);
    if (of_disk.lack)
        __atomic_store_n(&r->wants_blocks, true, __ATOMIC_RELAXED);
    struct room_verdict v = of_level.lack ? of_level : of_disk;
    if (!v.lack && room_log_is_full(r))
        v = (struct room_verdict){
            .lack = ROOM_DISK_FULL, .free_bytes = disk, .needed_bytes = o->segment_bytes};
    v.is_scarce = use->memtable_bytes >= o->step_bytes / 4 &&
                  (of_level.free_bytes < 2 * of_level.needed_bytes ||
                   of_disk.free_bytes < 2 * of_disk.needed_bytes + of_others + o->segment_bytes);
    v.look_bytes =
        (int64_t)min_u64(o->step_bytes / 16, beyond(of_disk.free_bytes, of_disk.needed_bytes) /
                                                 o->shards / ENTRY_TIMES);
    return v;
}

uint64_t room_spare_bytes(struct room *r)
{
    return beyond(look_at_disk(r), load(&r->claimed) + reserve_lacking(r));
}

bool room_is_tight(const struct room *r, uint32_t transactions)
{
    return load(&r->disk_bytes) < transactions * r->options.step_bytes;
}

bool room_begin_refusing(struct room *r, struct mono_us now)
{
    if (__atomic_fetch_add(&r->refusing, 1, __ATOMIC_RELAXED))
        return false;
    __atomic_store_n(&r->refusals.since.us, now.us, __ATOMIC_RELAXED);
    return true;
}

bool room_end_refusing(struct room *r, uint64_t count, struct room_refusals *all)
{
    __atomic_add_fetch(&r->refusals.count, count, __ATOMIC_RELAXED);
    /* As with a reference count, the last shard sees `since` and the counts of all the others. */
    if (__atomic_sub_fetch(&r->refusing, 1, __ATOMIC_ACQ_REL))
        return false;
    all->since.us = __atomic_load_n(&r->refusals.since.us, __ATOMIC_RELAXED);
    all->count = __atomic_exchange_n(&r->refusals.count, 0, __ATOMIC_RELAXED);
    return true;
}

bool room_begin_compaction(struct room *r)
{
    return !__atomic_exchange_n(&r->compacts, true, __ATOMIC_RELAXED);
}

void room_end_compaction(struct room *r)
{
    __atomic_store_n(&r->compacts, false, __ATOMIC_RELAXED);
}

/* --- The log ---------------------------------------------------------------------------------- */

bool room_note_log(struct room *r, uint64_t bytes)
{
    __atomic_store_n(&r->log_bytes, bytes, __ATOMIC_RELAXED);
    return bytes < r->options.segment_bytes && load(&r->disk_bytes) < r->options.segment_bytes;
}

bool room_log_is_full(const struct room *r)
{
    return load(&r->log_bytes) < r->options.segment_bytes / 2 &&
           load(&r->disk_bytes) < r->options.segment_bytes;
}

bool room_wants_blocks(struct room *r)
{
    return __atomic_load_n(&r->wants_blocks, __ATOMIC_RELAXED) &&
           __atomic_exchange_n(&r->wants_blocks, false, __ATOMIC_RELAXED);
}
