/* Files that are damaged or lost while their node is down: see faults.h. What the node does about
 * it is the code of server/run (shard_fault.h, lost_files.h). One node is affected at a time, and
 * only where each acknowledged write is on another one, too. */
#include "server/os/log.h"
#include "server/run/lost_files.h"
#include "storage/kv/kv_patch.h"
#include "storage/level/level.h"
#include "tests/sim/faults.h"
#include "tests/tree_pages.h"
#include "tests/wrap.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    SECTOR_BYTES = 512,
    PAGE_BYTES = 4096,
    SECTORS_MAX = 3,
    LOOK_US = 200000,
    /* A node that has run for so long has walked and scrubbed all of its files. */
    SCRUBBED_US = 45000000,
};

/* --- Until the node is whole again ------------------------------------------------------------ */

static bool lacks_data(const struct sim_node *n)
{
    for (uint16_t k = 0; n->up && k < n->node.topology.shards; k++) {
        const struct store *store = n->machines.shards[k].store;
        if (store_is_rebuilding(store) || store_has_holes(store, NULL) || store_is_damaged(store) ||
            store_has_damaged_page(store))
            return true;
    }
    return !n->up;
}

bool sim_is_wrecked(const struct sim *s)
{
    for (uint32_t i = 0; i < s->options.nodes_count; i++)
        if (s->nodes[i].loses_file || s->nodes[i].wrecked)
            return true;
    return false;
}

static void look(struct sim *s, void *ctx, uint64_t ignored)
{
    struct sim_node *n = ctx;
    (void)ignored;
    n->is_damaged &= !n->up || s->now_us - n->booted_us < SCRUBBED_US;
    n->wrecked &= !n->is_gone && (n->is_damaged || lacks_data(n));
    if (!n->wrecked)
        return;
    if (lacks_data(n))
        s->lacked_us = s->now_us;
    sim_trouble(n, LOOK_US);
    sim_in(s, LOOK_US, look, n, 0);
}

static void wreck(struct sim_node *n, mix_set fault)
{
    struct sim *s = n->sim;
    n->wrecked = true;
    s->counts.wrecks++;
    sim_struck(s, fault);
    sim_note_loss(s, n, false);
    sim_trouble(n, LOOK_US);
    sim_in(s, LOOK_US, look, n, 0);
}

/* --- Loss ------------------------------------------------------------------------------------- */

void sim_lose_file(struct sim_node *n, struct store **stores)
{
    struct sim *s = n->sim;
    struct store *lost = stores[prng_below(&s->faults, n->node.topology.shards)];
    struct now now = sim_node_now(n);
    struct fail fail = {.arena = &n->arena};
    n->loses_file = false;
    wreck(n, MIX(LOST_FILES));
    sim_trace(s, "node %u: a shard has lost its file", n->index);
    if (store_discard(lost, wall_s(now.wall)) != OK || boot_flush(lost, now, &fail) != OK)
        sim_fail(s, "node %u: losing a file fails: %.*s", n->index, BYTES_FMT(fail.message));
}

WRAPS(kv_set_aside);

/* A start does the same when it finds a file missing: see lost_files_check(). */
void sim_remove_data_files(struct sim_node *n)
{
    struct fail fail = {.arena = &n->arena};
    wreck(n, 0);
    sim_trace(n->sim, "node %u: its data files are lost", n->index);
    for (uint32_t i = 0; i < n->node.topology.shards; i++) {
        char directory[128];
        snprintf(directory, sizeof directory, "%s/%u", n->directory, i);
        ensure(__real_kv_set_aside(directory, wall_s(sim_node_now(n).wall), &fail) == OK);
    }
}

/* --- Damage ----------------------------------------------------------------------------------- */

/* A bit flips, or the sector is zeroed. Most of what matters in a page is near its two ends. */
static void damage_sector(struct sim *s, uint8_t *sector)
{
    if (sim_chance(&s->faults, 30))
        memset(sector, 0, SECTOR_BYTES);
    else
        sector[prng_below(&s->faults, SECTOR_BYTES)] ^= (uint8_t)(1 << prng_below(&s->faults, 8));
}

static void damage_shard(struct sim_node *n)
{
    struct sim *s = n->sim;
    char directory[128], path[160];
    uint8_t sector[SECTOR_BYTES];
    struct stat st;
    snprintf(directory, sizeof directory, "%s/%u", n->directory,
             (unsigned)prng_below(&s->faults, n->node.topology.shards));
    snprintf(path, sizeof path, "%s/data.mdb", directory);
    int fd = open(path, O_RDWR | O_CLOEXEC);
    ensure(fd >= 0 && fstat(fd, &st) == 0);
    /* Damage to both meta pages costs the whole file, which random damage to a large one seldom
     * does. */
    if (sim_chance(&s->faults, s->options.plots ? 50 : 10)) {
        static const uint8_t zeros[2 * PAGE_BYTES];
        ensure(pwrite(fd, zeros, sizeof zeros, 0) == sizeof zeros);
    }
    /* Many of a small file's pages are free, so most damage is aimed at its trees. */
    struct tree_pages trees = tree_pages_of(directory);
    /* An aimed run damages only the tables, so that the file is kept. */
    for (size_t i = trees.count; s->options.plots && i-- > 0;)
        if (trees.items[i].slot <= LEVEL_META_SLOT || trees.items[i].slot == LEVEL_TREE_SLOT)
            trees.items[i] = trees.items[--trees.count];
    for (uint64_t left = 1 + prng_below(&s->faults, SECTORS_MAX); left > 0; left--) {
        uint64_t page = trees.count && sim_chance(&s->faults, 70)
                            ? trees.items[prng_below(&s->faults, trees.count)].number
                            : prng_below(&s->faults, (uint64_t)st.st_size / PAGE_BYTES);
        off_t at = (off_t)page * PAGE_BYTES;
        at += sim_chance(&s->faults, 50) ? PAGE_BYTES - SECTOR_BYTES : 0;
        ensure(pread(fd, sector, sizeof sector, at) == sizeof sector);
        damage_sector(s, sector);
        ensure(pwrite(fd, sector, sizeof sector, at) == sizeof sector);
        sim_trace(s, "node %u: %s is damaged at %lld", n->index, path + strlen(n->directory) + 1,
                  (long long)at);
    }
    free(trees.items);
    close(fd);
}

static int is_run(const struct dirent *e)
{
    return strstr(e->d_name, ".mdb") != NULL;
}

/* Damages a sector of a run, or removes the run. False if the node has none. */
static bool damage_run(struct sim_node *n)
{
    struct sim *s = n->sim;
    struct dirent **names = NULL;
    char directory[128], path[400];
    uint8_t sector[SECTOR_BYTES];
    struct stat st;
    int count = 0;
    for (uint32_t i = 0; count <= 0 && i < n->node.topology.shards; i++) {
        free(names);
        names = NULL;
        snprintf(directory, sizeof directory, "%s/%u/" KV_RUNS_DIRECTORY, n->directory, i);
        count = scandir(directory, &names, is_run, alphasort);
    }
    if (count > 0)
        snprintf(path, sizeof path, "%s/%s", directory,
                 names[prng_below(&s->faults, (uint64_t)count)]->d_name);
    for (int i = 0; i < count; i++)
        free(names[i]);
    free(names);
    if (count <= 0)
        return false;
    int fd = open(path, O_RDWR | O_CLOEXEC);
    ensure(fd >= 0 && fstat(fd, &st) == 0);
    off_t at = (off_t)prng_below(&s->faults, (uint64_t)st.st_size / PAGE_BYTES + 1) * PAGE_BYTES;
    if (pread(fd, sector, sizeof sector, at) == sizeof sector) {
        damage_sector(s, sector);
        ensure(pwrite(fd, sector, sizeof sector, at) == sizeof sector);
    } else {
        ensure(unlink(path) == 0);
    }
    close(fd);
    sim_trace(s, "node %u: %s is damaged at %lld", n->index, path + strlen(n->directory) + 1,
              (long long)at);
    return true;
}

struct newest {
    char name[64];
};

static void take_segment(void *ctx, const char *name)
{
    struct newest *x = ctx;
    if (strncmp(name, "commitlog-", 10) == 0 && strcmp(name, x->name) > 0)
        snprintf(x->name, sizeof x->name, "%s", name);
}

/* In the first half of what the newest segment holds: damage to the last sync before a crash cannot
 * be told from a write that was cut short. False if it holds too little for that. */
static bool damage_log(struct sim_node *n)
{
    struct disk *d = disk_sim_disk(n->disk);
    struct newest newest = {""};
    char path[80];
    ensure(d->ops->list(d, "log", take_segment, &newest) == OK);
    snprintf(path, sizeof path, "log/%s", newest.name);
    struct bytes held = disk_sim_content(n->disk, path);
    while (held.n && held.p[held.n - 1] == 0)
        held.n--;
    if (held.n < 4 * PAGE_BYTES || sim_has(n->sim, MIX(LARGE_ROWS)))
        return false;
    size_t at = prng_below(&n->sim->faults, held.n / 2 / SECTOR_BYTES) * SECTOR_BYTES;
    damage_sector(n->sim, (uint8_t *)held.p + at);
    sim_trace(n->sim, "node %u: %s is damaged at %zu", n->index, path, at);
    return true;
}

void sim_note_damage(struct sim_node *n)
{
    n->is_damaged = true;
    wreck(n, 0);
}

int64_t strike_damage(struct sim *s)
{
    struct sim_node *n = sim_draw_node(s);
    if (!n->up || !sim_may_lose(s))
        return 0;
    sim_node_kill(n, false);
    bool is_done = sim_has(s, MIX(RUNS)) && sim_chance(&s->faults, 60) && damage_run(n);
    if (!is_done && (!sim_chance(&s->faults, 50) || !damage_log(n)))
        damage_shard(n);
    n->is_damaged = true;
    wreck(n, MIX(DAMAGE));
    return 0;
}

/* --- In front of what server/run calls -------------------------------------------------------- */

/* What one replica has acknowledged since the damage goes with the file. */
err_t __wrap_kv_set_aside(const char *directory, int64_t now_s, struct fail *fail)
{
    struct sim_node *n = sim_booting();
    (void)now_s;
    if (!n->is_damaged)
        sim_fail(n->sim, "node %u sets a file aside that nobody has damaged", n->index);
    sim_note_loss(n->sim, n, false);
    coverage_reach(SITUATION_FILE_SET_ASIDE);
    return __real_kv_set_aside(directory, wall_s(sim_node_now(n).wall), fail);
}

WRAPS(kv_patch);
err_t __wrap_kv_patch(struct kv_txn *t, const struct kv_loss *loss, const struct kv_entry *entries,
                      size_t count)
{
    /* Planted: the placeholder lies before the lost rows, so they seem never to have existed. */
    struct kv_entry first = {.key = bytes_of("", 1)};
    bool is_planted = plant_is(PLANT_PATCH_WITHOUT_HOLE) && count == 1 && loss->from.n == 0 &&
                      loss->slot != LEVEL_TREE_SLOT;
    coverage_reach(SITUATION_PAGE_PATCHED);
    return __real_kv_patch(t, loss, is_planted ? &first : entries, count);
}

/* Planted: a shard serves with what is left to it. */
WRAPS(lost_log_settle);
err_t __wrap_lost_log_settle(const struct lost_log *x, struct commitlog *log,
                             const struct replay_loss *losses, struct fail *fail)
{
    TRY(__real_lost_log_settle(x, log, losses, fail));
    for (uint32_t i = 0; plant_is(PLANT_DAMAGE_NOT_REBUILT) && i < x->directory->shards; i++)
        if (store_is_rebuilding(x->stores[i]))
            TRY(store_rebuilt(x->stores[i], NULL, 0));
    return OK;
}

WRAPS(log_line);
__attribute__((format(printf, 3, 4))) void
__wrap_log_line(enum log_level level, const char *component, const char *fmt, ...)
{
    char text[512];
    va_list args;
    (void)level;
    va_start(args, fmt);
    vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    sim_trace(sim_booting()->sim, "node %u says: %s: %s", sim_booting()->index, component, text);
}
