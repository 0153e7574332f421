/* The disk under a node's level, which is a real LMDB file and cannot break by itself: for a while
 * or once nothing can be committed to it. What a failed commit leaves is what was there before. Nor
 * does a process that is gone write its state any more. The seed also decides which pages are in
 * memory. The linker puts this in front of the real functions, as it does with planted bugs
 * (plant.c). */
#include "storage/kv/kv_ahead.h"
#include "storage/store.h"
#include "tests/sim/sim.h"
#include "tests/wrap.h"

static struct sim_node *writer; /* whose thread has its turn */

/* With `cold-pages` the files are larger than memory. Each time that a reader asks for a page, the
 * page is in memory by this chance. A page that was missed is there for sure after FETCH_US. */
enum { FETCH_US = 5000, FETCHES_MAX = 1024 };
static uint32_t in_memory_percent;
static struct prng residence;
static const int64_t *now_us;
static struct fetch {
    uint64_t page;
    int64_t arrives_us; /* 0: none is under way */
} fetches[SIM_NODES_FEW][FETCHES_MAX];

void sim_level_begin(const struct sim *s)
{
    bool is_cold = sim_has(s, MIX(COLD_PAGES));
    now_us = &s->now_us;
    memset(fetches, 0, sizeof fetches);
    prng_init(&residence, s->seed ^ 0xc01d);
    in_memory_percent = is_cold ? (uint32_t)sim_between(&residence, 25, 90) : 100;
    kv_ahead_share_memory(is_cold ? (size_t)1 << sim_between(&residence, 18, 22) : SIZE_MAX, 32);
}

WRAPS(kv_page_is_in_memory);
bool __wrap_kv_page_is_in_memory(const struct kv_file *f, uint64_t number)
{
    (void)f;
    struct fetch *x = &fetches[writer ? writer->index % SIM_NODES_FEW : 0][number % FETCHES_MAX];
    if (x->page != number || x->arrives_us == 0)
        *x = (struct fetch){number, *now_us + FETCH_US};
    bool is_there = sim_chance(&residence, in_memory_percent) || x->arrives_us <= *now_us;
    if (is_there)
        x->arrives_us = 0;
    return is_there;
}

bool __real_extent_get(void *reader, uint64_t id, struct bytes *out);
bool __wrap_extent_get(void *reader, uint64_t id, struct bytes *out);
bool __wrap_extent_get(void *reader, uint64_t id, struct bytes *out)
{
    coverage_reach(SITUATION_EXTENT_READ);
    return __real_extent_get(reader, id, out);
}

void sim_level_turn(struct sim_node *n)
{
    writer = n;
}

struct sim_node *sim_level_writer(void)
{
    return writer;
}

WRAPS(kv_write_commit);
err_t __wrap_kv_write_commit(struct kv_txn *t)
{
    if (writer)
        sim_thread_works(writer->sim->options.commit_entries);
    if (writer && writer->disk_bytes)
        return sim_space_commit(writer, t, __real_kv_write_commit);
    bool full = writer && writer->level_full_until > writer->sim->now_us;
    if (!full && !(writer && writer->level_fails))
        return __real_kv_write_commit(t);
    writer->level_fails = false;
    sim_trouble(writer, 0);
    sim_trace(writer->sim, "node %u: a commit fails, the disk is %s", writer->index,
              full ? "full" : "broken");
    kv_write_abort(t);
    return full ? ERR_DISK_FULL : ERR_IO;
}

WRAPS(store_state_put);
err_t __wrap_store_state_put(struct store *s, struct bytes key, struct bytes value)
{
    if (plant_is(PLANT_STATE_NOT_WRITTEN) || (writer && writer->ghost))
        return OK;
    return __real_store_state_put(s, key, value);
}
