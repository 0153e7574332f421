/* With MIX_SPACE nodes have a room and a reserve, and files that are compacted as soon as they are
 * partly free. A node's disk may get a size: log and reserve lie on it, and its levels count with
 * the sizes of their files. A commit fails if the file would grow by more than is free: the system
 * sees to that, by a limit. The bugs that prove the checks of workload_space.c are here too. */
#include "storage/jobs/copy_job.h"
#include "storage/kv/kv.h"
#include "storage/kv/kv_immutable.h"
#include "tests/sim/sim.h"
#include "tests/wrap.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/resource.h>
#include <unistd.h>

enum { STEP_BYTES = 96 << 10 };
static const uint64_t unbounded = UINT64_MAX / 8;

/* Of the write transaction that was begun last. */
static struct kv_env *written;

static uint64_t free_bytes(struct sim_node *n)
{
    struct disk *d = disk_sim_disk(n->disk);
    uint64_t bytes = 0;
    return d->ops->free_bytes(d, "", &bytes) == OK ? bytes : 0;
}

/* Of log and reserve. It leaves the disk without a size. */
static uint64_t files_bytes(struct sim_node *n)
{
    disk_sim_set_capacity(n->disk, unbounded);
    return unbounded - free_bytes(n);
}

void sim_space_limit(struct sim_node *n, uint64_t bytes)
{
    uint64_t taken = files_bytes(n);
    n->disk_bytes = bytes == UINT64_MAX ? 0 : taken + bytes;
    if (n->disk_bytes)
        disk_sim_set_capacity(n->disk, n->disk_bytes);
}

/* Half of the reserve must hold the unflushed rows of the other workloads, or the commit log cannot
 * discard those of the large table. The reserve is scaled down here, but pages are not, and each
 * table needs some in each shard. */
static uint64_t reserve_bytes(const struct sim_node *n)
{
    uint64_t steps = 4;
    mix_set others = n->sim->options.mix & mix_of_kind(KIND_WORKLOAD) & ~MIX(SPACE);
    for (; others; others &= others - 1)
        steps += n->node.topology.shards;
    return steps * STEP_BYTES;
}

void sim_space_boot(struct sim_node *n)
{
    if (n->disk_bytes)
        disk_sim_set_capacity(n->disk, n->disk_bytes);
    n->node.auto_compact_bytes = STEP_BYTES / 2;
    n->node.auto_compact_us = 300000;
    n->node.room = room_open(&(struct room_options){.disk = disk_sim_disk(n->disk),
                                                    .directory = "data",
                                                    .shards = n->node.topology.shards,
                                                    .step_bytes = STEP_BYTES,
                                                    .segment_bytes = n->sim->options.segment_bytes,
                                                    .reserve_bytes = reserve_bytes(n)});
}

bool sim_space_has_reserve(const struct sim_node *n)
{
    return reserve_lacks(room_share(n->node.room, SHARE_LEVELS)) <= reserve_bytes(n) / 4 * 3;
}

WRAPS(kv_write_begin);
err_t __wrap_kv_write_begin(struct kv_env *e, struct kv_txn **out)
{
    written = e;
    return __real_kv_write_begin(e, out);
}

err_t sim_space_commit(struct sim_node *n, struct kv_txn *t, err_t (*commit)(struct kv_txn *t))
{
    uint64_t left = free_bytes(n), before = kv_bytes(written);
    struct rlimit any, bounded;
    signal(SIGXFSZ, SIG_IGN);
    ensure(getrlimit(RLIMIT_FSIZE, &any) == 0);
    bounded = (struct rlimit){before + left, any.rlim_max};
    ensure(setrlimit(RLIMIT_FSIZE, &bounded) == 0);
    err_t err = commit(t);
    ensure(setrlimit(RLIMIT_FSIZE, &any) == 0);
    if (err != OK) {
        sim_trace(n->sim, "node %u: a commit finds no room", n->index);
        return ERR_DISK_FULL; /* LMDB calls a write that is cut short an error of the disk */
    }
    uint64_t grown = kv_bytes(written) - before;
    sim_space_limit(n, grown < left ? left - grown : 0);
    return OK;
}

/* Of the file and its copy one is left. */
WRAPS(store_copy_end);
err_t __wrap_store_copy_end(struct store *s, struct copy_job *j, bool wanted,
                            struct copy_result *out, struct fail *fail)
{
    struct sim_node *n = sim_level_writer();
    struct store_stats before;
    size_t copied, total;
    store_stats(s, &before);
    copy_job_progress(j, &copied, &total);
    err_t err = __real_store_copy_end(s, j, wanted, out, fail);
    if (!sim_has(n->sim, MIX(SNAPSHOTS))) /* their copies end here too */
        coverage_reach(SITUATION_FILE_COMPACTED);
    sim_trace(n->sim, "node %u: a file of %zu bytes is copied to %zu", n->index, before.level_bytes,
              out->bytes_after);
    if (n->disk_bytes && before.level_bytes + copied > out->bytes_after)
        sim_space_limit(n, free_bytes(n) + before.level_bytes + copied - out->bytes_after);
    return err;
}

/* Returns what the commits of a run have taken from the disk: its pages up to the last one that
 * either meta page names, but not these two. A commit that failed has taken nothing. */
static uint64_t committed_bytes(const char *path)
{
    enum { PAGE_BYTES = 4096, LAST_PAGE_AT = 136 };
    uint64_t last = 1, one;
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    for (off_t at = LAST_PAGE_AT; fd >= 0 && at < 2 * PAGE_BYTES; at += PAGE_BYTES)
        if (pread(fd, &one, sizeof one, at) == sizeof one && one > last)
            last = one;
    if (fd >= 0)
        close(fd);
    return (last - 1) * PAGE_BYTES;
}

WRAPS(kv_immutable_remove);
void __wrap_kv_immutable_remove(const char *directory, const char *name)
{
    struct sim_node *n = sim_level_writer();
    char path[256];
    snprintf(path, sizeof path, "%s/%s", directory, name);
    if (n && n->disk_bytes)
        sim_space_limit(n, free_bytes(n) + committed_bytes(path));
    __real_kv_immutable_remove(directory, name);
}

/* --- Planted bugs ----------------------------------------------------------------------------- */

/* A table is emptied in one transaction with the rows that found no room. */
WRAPS(kv_slot_empty);
err_t __wrap_kv_slot_empty(struct kv_txn *t, uint32_t slot)
{
    struct sim_node *n = sim_level_writer();
    bool is_bent = plant_is(PLANT_ROWS_BEFORE_DROPS) && n && n->up && n->disk_bytes;
    for (uint16_t i = 0; is_bent && i < n->node.topology.shards; i++)
        if (n->machines.shards[i].flush_retry.us &&
            store_flush_is_unfinished(n->machines.shards[i].store))
            return ERR_DISK_FULL;
    return __real_kv_slot_empty(t, slot);
}

/* Every flush may use all of the reserve. */
WRAPS(reserve_is_enough);
bool __wrap_reserve_is_enough(const struct reserve *r, uint64_t bytes)
{
    return plant_is(PLANT_RESERVE_FOR_ALL) || __real_reserve_is_enough(r, bytes);
}

WRAPS(reserve_lend);
void __wrap_reserve_lend(struct reserve *r, enum reserve_purpose purpose)
{
    __real_reserve_lend(r, plant_is(PLANT_RESERVE_FOR_ALL) ? RESERVE_FOR_DROP : purpose);
}

/* A copy does not hear of what is written beside it. */
void __real_kv_copy_note(struct kv_copy *c, uint32_t slot, struct bytes key);
void __wrap_kv_copy_note(struct kv_copy *c, uint32_t slot, struct bytes key);
void __wrap_kv_copy_note(struct kv_copy *c, uint32_t slot, struct bytes key)
{
    if (!plant_is(PLANT_COPY_FALLS_BEHIND))
        __real_kv_copy_note(c, slot, key);
}
