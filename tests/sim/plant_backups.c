/* The planted bugs of backups and snapshots. */
#include "repair/replica.h"
#include "server/backup/commands/restore_items.h"
#include "server/backup/commands/sections.h"
#include "server/backup/files/backups.h"
#include "server/backup/files/seal.h"
#include "server/control/control_losses.h"
#include "server/parts/ranges_given_up.h"
#include "storage/jobs/saved_level.h"
#include "storage/jobs/saved_runs.h"
#include "storage/kv/kv_sections.h"
#include "storage/pending.h"
#include "tests/sim/sim.h"
#include "tests/wrap.h"

#include <unistd.h>

/* The ranges of a step that got no reply are taken as done. */
WRAPS(job_step_returned);
void __wrap_job_step_returned(struct message_bytes *m)
{
    if (plant_is(PLANT_LOST_STEP_SKIPPED) && m->head.err != OK) {
        m->head.err = OK;
        const struct step_work *w = &container_of(m, struct job_task, message)->work;
        struct step_reply all = {.kind = w->kind, .has_progress = true, .done = w->files.count};
        codec_write(step_reply_members, &all, &m->reply);
    }
    __real_job_step_returned(m);
}

/* No table here is large enough to be split, so most shares get a grid without being measured.
 * Planted: what is split off gets no task. */
WRAPS(share_split);
struct share *__wrap_share_split(struct share *s)
{
    if (!s->is_measured) {
        s->grid_bits = (uint8_t)((uint64_t)s->left.ranges->to.value % 4);
        s->is_measured = s->grid_bits > 0;
    }
    struct share *rest = __real_share_split(s);
    if (rest)
        coverage_reach(SITUATION_BACKUP_SPLIT);
    if (!plant_is(PLANT_SPLIT_LOSES_REST))
        return rest;
    share_free(rest);
    return NULL;
}

/* No table here is large enough for sections either. */
WRAPS(section_is_useful);
bool __wrap_section_is_useful(const struct backup_section *s)
{
    struct backup_section large = *s;
    large.bytes <<= 30;
    return __real_section_is_useful(&large);
}

WRAPS(section_take_check);
enum section_check __wrap_section_take_check(struct job_task *t, const struct step_reply *reply)
{
    enum section_check outcome = __real_section_take_check(t, reply);
    if (outcome != SECTION_UNDECIDED)
        coverage_reach(outcome == SECTION_REUSED ? SITUATION_SECTION_REUSED
                                                 : SITUATION_SECTION_CHANGED);
    return outcome;
}

/* The sums that a backup compares lack what is in memtables. */
WRAPS(repair_replica_request);
enum repair_step __wrap_repair_replica_request(struct repair_replica *r, struct now now,
                                               uint16_t from, const struct schema *schema,
                                               struct bytes request, struct repair_ask *ask,
                                               err_t *err, struct buf *reply)
{
    enum repair_step step =
        __real_repair_replica_request(r, now, from, schema, request, ask, err, reply);
    ask->skips_flush |= plant_is(PLANT_BACKUP_SUMS_UNFLUSHED) && ask->is_sessionless;
    return step;
}

static bool is_taken_as_intact(struct backup_io *io)
{
    seal_name(&(struct seal_key){0}, buf_bytes(&io->bytes), io->put.name);
    struct bytes path = arena_printf(&io->arena, "%s/pieces/%.2s/%s", io->place.location,
                                     io->put.name, io->put.name);
    io->put.stored_bytes = 0;
    io->err = OK;
    return access((const char *)path.p, F_OK) == 0;
}

/* A piece is reused because it exists. A restore to a time replays a minute too much. */
WRAPS(backups_work);
void __wrap_backups_work(void *arg)
{
    struct backup_io *io = arg;
    if (plant_is(PLANT_DAMAGED_PIECE_REUSED) && io->task == IO_PUT && is_taken_as_intact(io))
        return;
    static struct step_work late;
    if (plant_is(PLANT_LOG_CUT_LATE) && io->task == IO_GET_LOG) {
        late = *io->get.log.work;
        late.at_ms += 60000;
        io->get.log.work = &late;
    }
    __real_backups_work(io);
    if (io->task == IO_READ_LOG && io->send.log.chunks_count > 2)
        coverage_reach(SITUATION_BACKUP_CHUNKS);
}

/* A snapshot does not flush. */
WRAPS(shard_sweep);
void __wrap_shard_sweep(struct shard *s, struct message *m, const struct sweep_ask *ask)
{
    struct sweep_ask bent = *ask;
    bent.skips_flush |= plant_is(PLANT_SNAPSHOT_UNFLUSHED);
    s->flush_now &= !plant_is(PLANT_SNAPSHOT_UNFLUSHED);
    __real_shard_sweep(s, m, &bent);
}

/* A snapshot succeeds although the node has emptied some of its ranges meanwhile. */
WRAPS(ranges_given_up_since);
bool __wrap_ranges_given_up_since(const struct shard *s, struct mono_us since,
                                  struct bytes keyspace, const struct token_set *tokens)
{
    return __real_ranges_given_up_since(s, since, keyspace, tokens) &&
           !plant_is(PLANT_SNAPSHOT_OF_EMPTIED_RANGES);
}

/* The shards do not keep the rows of a table whose snapshot is pending. */
WRAPS(store_set_pending);
void __wrap_store_set_pending(struct store *s, const struct pending_table *tables, size_t count)
{
    __real_store_set_pending(s, tables, plant_is(PLANT_DROPPED_BEFORE_SNAPSHOT) ? 0 : count);
}

/* Those of its rows are lost that are only in the commit log. */
WRAPS(store_replay_pending);
err_t __wrap_store_replay_pending(struct store *s, struct bytes mutation, uint64_t seq)
{
    return plant_is(PLANT_PENDING_NOT_REPLAYED) ? OK
                                                : __real_store_replay_pending(s, mutation, seq);
}

/* The rows are deleted after the first attempt, even if that has failed. */
WRAPS(control_losses_tried);
void __wrap_control_losses_tried(struct control *c, struct now now, uint64_t epoch)
{
    if (plant_is(PLANT_FAILED_SNAPSHOT_FORGOTTEN) &&
        control_forget_loss(c, now, epoch, NULL, NULL) != OK)
        return;
    __real_control_losses_tried(c, now, epoch);
}

/* A restore reads only the level of a snapshot. */
WRAPS(saved_runs_open);
err_t __wrap_saved_runs_open(struct store *copy, const struct table *t, const char *directory,
                             struct fail *fail)
{
    return plant_is(PLANT_SNAPSHOT_WITHOUT_RUNS) ? OK
                                                 : __real_saved_runs_open(copy, t, directory, fail);
}

/* An earlier copy is linked although a sweep has changed the level. */
WRAPS(saved_level_link);
bool __wrap_saved_level_link(struct saved_level *l, struct bytes fingerprint,
                             const struct level_table *record)
{
    if (!plant_is(PLANT_SNAPSHOT_OF_OLD_LEVEL))
        return __real_saved_level_link(l, fingerprint, record);
    struct arena a = {0};
    struct buf old = buf_in(&a);
    const char *path = arena_cstr(&a, arena_printf(&a, "%s/fingerprint", l->earlier));
    if (kv_section_read(path, 0, &old, &(struct fail){.arena = &a}) == OK)
        (void)__real_saved_level_link(l, buf_bytes(&old), record);
    arena_free(&a);
    return l->check.env != NULL;
}

/* --- Tables of DynamoDB's API ----------------------------------------------------------------- */

WRAPS(restore_items_prepare_copy);
struct restore_items_warnings __wrap_restore_items_prepare_copy(const struct table *saved,
                                                                struct table *copy,
                                                                struct bytes own_name,
                                                                struct arena *a)
{
    return plant_is(PLANT_COPY_KEEPS_TTL)
               ? (struct restore_items_warnings){0}
               : __real_restore_items_prepare_copy(saved, copy, own_name, a);
}

WRAPS(restore_items_check_target);
err_t __wrap_restore_items_check_target(const struct table *t, struct fail *fail)
{
    bool is_copy = t->name.n > 4 && memcmp(t->name.p, "copy", 4) == 0;
    return plant_is(is_copy ? PLANT_COPY_KEEPS_TTL : PLANT_RESTORE_INTO_TTL)
               ? OK
               : __real_restore_items_check_target(t, fail);
}
