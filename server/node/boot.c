/* See boot.h. */
#include "server/node/boot.h"

#include "server/backup/rows/backup.h"
#include "server/backup/rows/comparisons.h"
#include "server/control/control_losses.h"
#include "server/parts/batch_replay.h"
#include "server/parts/counters.h"
#include "server/parts/damage.h"
#include "server/parts/directory_build.h"
#include "server/parts/directory_steps.h"
#include "server/parts/forced_purges.h"
#include "server/parts/guards.h"
#include "server/parts/handover.h"
#include "server/parts/hinter.h"
#include "server/parts/item_drops.h"
#include "server/parts/item_expiry.h"
#include "server/parts/partition_denylist.h"
#include "server/parts/ranges_given_up.h"
#include "server/parts/space.h"
#include "server/parts/stale_pointers.h"
#include "server/parts/upkeep.h"
#include "server/parts/vector_searches.h"
#include "server/parts/vector_tasks.h"
#include "server/parts/view_teller.h"
#include "server/shard/sampler.h"
#include "server/views/vtables.h"

#include <stdlib.h>

enum { GOSSIP_INTERVAL_US = 500 * 1000, FLUSH_STEP_US = 250 * 1000 };

/* --- What the node keeps of itself ------------------------------------------------------------ */

err_t boot_state_get(struct store *state, const char *key, struct arena *a, struct bytes *out,
                     struct fail *fail)
{
    err_t err = store_state_get(state, bytes_str(key), a, out);
    if (err == OK || err == ERR_NOT_FOUND)
        return err;
    return fail_set(fail, err, "cannot read the node's state (%s): %s", key, err_name(err));
}

/* Of a directory that was made before there was a metadata log; NULL: there is none. */
static err_t load_schema(struct store *state, struct arena *a, struct schema **out,
                         struct fail *fail)
{
    struct bytes b;
    *out = NULL;
    err_t err = boot_state_get(state, "schema", a, &b, fail);
    if (err == ERR_NOT_FOUND)
        return OK;
    TRY(err);
    return schema_decode(b, out, fail);
}

/* A value that is not there is empty. */
static err_t get_optional(struct store *state, const char *key, struct arena *a, struct bytes *out,
                          struct fail *fail)
{
    *out = BYTES_NULL;
    err_t err = boot_state_get(state, key, a, out, fail);
    return err == ERR_NOT_FOUND ? OK : err;
}

/* The generation of the last process that kept METADATA_BEFORE_LOSS_KEY up to date. Releases before
 * 0.2.4 give the shards newer schemas and leave that state on disk, but they do change
 * "generation". The state is therefore valid only while the two generations are equal. Release
 * 0.2.4 checks that too, so without this key a rollback would lose an automatic snapshot. */
#define KEEPER_KEY "before_loss_generation"

static err_t put_generation(struct store *state, struct bytes value)
{
    const struct store_state both[] = {{bytes_str("generation"), value},
                                       {bytes_str(KEEPER_KEY), value}};
    return store_state_put_all(state, both, 2);
}

/* Sets o->generation and stores it. It erases a state before a loss that is not valid any more. */
static err_t next_generation(struct store *state, struct arena *a, struct now now,
                             struct control_options *o, struct fail *fail)
{
    struct bytes last, keeper, before_loss;
    TRY(get_optional(state, "generation", a, &last, fail));
    TRY(get_optional(state, KEEPER_KEY, a, &keeper, fail));
    TRY(get_optional(state, METADATA_BEFORE_LOSS_KEY, a, &before_loss, fail));
    o->generation = gossip_next_generation(last.n == 4 ? load_be32(last.p) : 0, now.wall);
    uint8_t value[4];
    store_be32(value, o->generation);
    err_t err = OK;
    if (before_loss.n && !bytes_equal(keeper, last))
        err = store_state_put(state, bytes_str(METADATA_BEFORE_LOSS_KEY), bytes_str(""));
    if (err == OK)
        err = put_generation(state, bytes_of(value, 4));
    return err == OK ? OK : fail_set(fail, err, "cannot write the node's state: %s", err_name(err));
}

/* Called on control's thread, which alone uses the state once the turns have begun. */
static err_t persist(void *ctx, struct bytes key, struct bytes value)
{
    const struct machines *m = ctx;
    room_note_state(m->node->room, value.n);
    return bytes_equal_str(key, "generation") ? put_generation(m->state, value)
                                              : store_state_put(m->state, key, value);
}

static err_t keep_features(void *ctx, uint32_t features)
{
    const struct machines *m = ctx;
    return m->keep_features ? m->keep_features(m->ctx, features) : OK;
}

static err_t load(void *ctx, struct bytes key, struct arena *a, struct bytes *value)
{
    const struct machines *m = ctx;
    err_t err = store_state_get(m->state, key, a, value);
    if (err == OK)
        room_note_state(m->node->room, value->n);
    if (err != ERR_NOT_FOUND)
        return err;
    *value = BYTES_NULL;
    return OK;
}

/* --- The machines ----------------------------------------------------------------------------- */

static err_t make_control(struct machines *m, const struct control_options *o, struct now now,
                          struct arena *a, struct fail *fail)
{
    struct control_options all = *o;
    struct schema *schema;
    TRY(next_generation(m->state, a, now, &all, fail));
    TRY(load_schema(m->state, a, &schema, fail));
    m->node->gossip_generation = (int32_t)all.generation;
    all.node = m->node;
    all.gossip_interval_us = GOSSIP_INTERVAL_US;
    all.lanes = (uint16_t)(m->loops_count + 1);
    all.seed = m->random(m->ctx);
    for (size_t i = 0; i < sizeof all.secret; i += 8)
        store_be64(all.secret + i, m->random(m->ctx));
    all.persist = persist;
    all.load = load;
    all.keep_features = keep_features;
    all.ctx = m;
    m->control = control_new();
    err_t err = control_init(m->control, &all, schema, now, fail);
    if (schema)
        schema_unref(schema);
    return err;
}

void boot_services(struct machines *m)
{
    const struct node *n = m->node;
    m->passwords = xcalloc(m->passwords_count + 1, sizeof *m->passwords);
    for (uint32_t i = 0; i < m->passwords_count; i++)
        passwords_init(&m->passwords[i], m->random(m->ctx), n->access.credentials_validity_us);
    m->identity = (struct link_identity){.cluster_name = n->cluster_name,
                                         .host_id = n->host_id,
                                         .generation = (uint32_t)n->gossip_generation,
                                         .address = n->internode};
}

err_t boot_control(struct machines *m, const struct control_options *o, struct now now,
                   struct fail *fail)
{
    struct arena a;
    arena_init(&a, 0);
    err_t err = make_control(m, o, now, &a, fail);
    arena_free(&a);
    if (err == OK)
        boot_services(m);
    return err;
}

err_t boot_log(struct machines *m, struct store **stores, struct schema *schema, struct disk *disk,
               const struct commitlog_options *o, const struct replay_threads *threads,
               struct replay_result *out, struct fail *fail)
{
    uint32_t shards = m->node->topology.shards;
    *out = (struct replay_result){0};
    if (m->control)
        TRY(control_losses_boot(m->control, stores, fail));
    for (uint32_t i = 0; i < shards; i++)
        store_set_schema(stores[i], schema);
    if (m->vectors.directory) {
        m->vectors.disk = disk;
        m->vectors.room = m->node->room;
        m->vectors.seed = m->random(m->ctx);
        m->node->vector_upkeep = vector_upkeep_open(&m->vectors, schema, stores, shards);
    }
    struct commitlog_options all = *o;
    all.replay_threads = m->loops_count;
    all.schema = schema;
    const struct metadata_state *state =
        m->control ? metadata_current(control_metadata(m->control)) : NULL;
    all.keeps_unsent = state && state->backup.n;
    TRY(commitlog_open(disk, &all, &m->log, fail));
    return replay_log(m->log, stores, shards, m->loops_count, threads, out, fail);
}

err_t boot_flush(struct store *s, struct now now, struct fail *fail)
{
    struct flush_job *j = store_flush_begin(s, now);
    err_t err = OK;
    for (bool done = j == NULL; !done && err == OK;)
        err = flush_job_step(j, FLUSH_STEP_US, &done, fail);
    if (j)
        store_flush_end(s, j, err);
    return err;
}

void boot_add_parts(struct shard *s)
{
    guards_new(s);
    vtables_new(s);
    hinter_new(s);
    batch_replay_new(s);
    if (s->node->room)
        space_new(s);
    upkeep_new(s);
    ranges_given_up_new(s);
    forced_purges_new(s);
    vector_searches_new(s);
    handover_new(s);
    counters_new(s);
    damage_new(s);
    backup_new(s);
    sampler_new(s);
    stale_pointers_new(s);
    if (s->id == 0) {
        backup_comparisons_new(s);
        directory_build_new(s);
        directory_steps_new(s);
        view_teller_new(s);
        item_drops_new(s);
        item_expiry_new(s);
    }
    if (s->id == 0 && s->node->vector_upkeep)
        vector_tasks_new(s);
    if (s->id == 0 && s->node->denylist)
        partition_denylist_new(s, s->node->denylist);
}

void boot_shards(struct machines *m, struct store **stores, struct view *view,
                 void (*add_parts)(struct shard *s))
{
    const struct node *n = m->node;
    uint32_t shards = n->topology.shards;
    if (n->vector_upkeep)
        vector_upkeep_replayed(n->vector_upkeep, stores);
    m->node->hints_pace = &m->hints_pace;
    m->admission = (struct node_admission){0};
    m->node->limits.admission = &m->admission;
    job_pace_init(&m->job_pace);
    m->node->job_pace = &m->job_pace;
    m->node->gates = m->gates = xcalloc(m->loops_count, sizeof *m->gates);
    m->node->gates_count = m->loops_count;
    for (uint32_t i = 0; i < m->loops_count; i++)
        gate_init(&m->gates[i], m->loops_count, shards, m->short_entries);
    m->shards = xcalloc(shards, sizeof *m->shards);
    uint64_t *flushed = xcalloc(shards, sizeof *flushed);
    for (uint32_t i = 0; i < shards; i++) {
        shard_init(&m->shards[i], n, (uint16_t)i, stores[i], view, m->random(m->ctx));
        boot_add_parts(&m->shards[i]);
        add_parts(&m->shards[i]);
        flushed[i] = store_flushed_seq(stores[i]);
    }
    log_writer_init(&m->log_writer, n, m->log, flushed);
    m->jobs = xcalloc(job_threads_count(n->job_threads), sizeof *m->jobs);
    for (uint32_t i = 0; i < job_threads_count(n->job_threads); i++)
        jobs_init(&m->jobs[i]);
    free(flushed);
}

void machines_free(struct machines *m)
{
    control_free(m->control);
    m->control = NULL;
    for (uint32_t i = 0; i < m->node->topology.shards; i++)
        shard_free(&m->shards[i]);
    free(m->shards);
    vector_upkeep_free(m->node->vector_upkeep);
    m->node->vector_upkeep = NULL;
    for (uint32_t i = 0; i < m->loops_count; i++)
        gate_free(&m->gates[i]);
    free(m->gates);
    log_writer_free(&m->log_writer);
    for (uint32_t i = 0; i < job_threads_count(m->node->job_threads); i++)
        jobs_free(&m->jobs[i]);
    free(m->jobs);
    for (uint32_t i = 0; m->passwords && i < m->passwords_count; i++)
        passwords_free(&m->passwords[i]);
    free(m->passwords);
    commitlog_close(m->log);
}
