/* The numbers of shards and threads. They are final only when the data directory is open, because
 * a directory keeps the shards that it was created with. */
#include "server/config/config.h"

#include "cql/base/order.h"
#include "server/config/config_values.h"

/* An operator may ask for so many threads of a kind even on a node with fewer loops. */
enum { THREADS_ALWAYS_ALLOWED = 4 };

uint32_t config_loops(const struct config *c, uint32_t shards)
{
    return (uint32_t)min_u64(c->loops, shards);
}

/* Earlier releases ignored these options, so no value keeps a node from starting. */
static uint8_t threads_of(int64_t given, uint32_t usual, uint32_t loops)
{
    uint32_t most = loops < THREADS_ALWAYS_ALLOWED ? THREADS_ALWAYS_ALLOWED
                                                   : (uint32_t)min_u64(loops, JOB_THREADS_MAX);
    int64_t wanted = given > 0 ? given : usual;
    return (uint8_t)(wanted < most ? wanted : most);
}

/* Flushing a row that has an index, or merging a row, costs about as much as the loops spend on it.
 * So each may need half of the cores. */
struct job_threads config_job_threads(const struct config *c, uint32_t shards)
{
    uint32_t loops = config_loops(c, shards), half = (loops + 1) / 2;
    return (struct job_threads){
        .flush = threads_of(c->flush_writers, half, loops),
        /* A sweep waits for the disk half of the time, so even two cores gain from a second. */
        .merge = threads_of(c->compactors, loops == 2 ? 2 : half, loops),
        .log = loops > 2,
    };
}

const struct setting *config_settings_in_force(const struct config *c, const struct topology *t,
                                               struct arena *a)
{
    struct job_threads jobs = config_job_threads(c, t->shards);
    const struct {
        const char *name;
        uint32_t value;
    } real[] = {{"shards", t->shards},
                {"shards_ignore_msb", t->ignore_msb},
                {"loops", config_loops(c, t->shards)},
                {"memtable_flush_writers", jobs.flush},
                {"concurrent_compactors", jobs.merge}};
    struct setting *all = arena_array(a, struct setting, c->settings_count);
    memcpy(all, c->settings, c->settings_count * sizeof *all);
    for (size_t i = 0; i < sizeof real / sizeof *real; i++)
        all[option_index(real[i].name)].value = arena_printf(a, "%u", real[i].value);
    return all;
}
