/* See step.h. A step works in batches of pieces, whose files are read or written at the same time.
 * It is an admin request of its own, to which no client listens. */
#include "server/backup/commands/step.h"

#include "server/admin/route_tools.h"
#include "server/backup/commands/backup_io.h"
#include "server/backup/commands/pace.h"
#include "server/backup/rows/comparisons.h"

#include <stdlib.h>

enum {
    STEP_US = 2 * 1000 * 1000,
    /* A node refuses more steps than so many backups would send, which bounds its memory. */
    BACKUPS_MAX = 4,
    /* A loop reads a batch in about a quarter of the time that a distant store takes for it. */
    UPLOADS_PER_LOOP = 4,
    /* The steps of one command take at most an eighth of the node's memory. */
    STEP_MEMORY_BYTES = 24 * 1024 * 1024,
    MEMORY_PART = 8,
    BATCH_PIECES = 8,
    BATCH_BYTES = 8 * 1024 * 1024,
    /* The sizes of pieces that are to be read are not known, and may be 8 MB each. */
    BATCH_PIECES_READ = 4,
};

struct step {
    struct message_bytes *message;
    struct step_request request; /* its files are dropped when they are done */
    struct step_reply reply;
    struct mono_us until;
    /* The batch. */
    struct backup_io io[BATCH_PIECES];
    uint32_t count;
    uint64_t rows;
    struct backup_read read;
    struct backup_comparison comparison;
    struct names unchecked; /* of a section's list */
    struct backup_write writes[BATCH_PIECES_READ];
    size_t replayed; /* how many pieces of the chunk are written */
};

static uint32_t steps_of_loops(const struct admin *a, uint32_t each)
{
    uint64_t steps = (a->options.lanes - 1u) * each;
    uint64_t fitting = a->options.memory_bytes / MEMORY_PART / STEP_MEMORY_BYTES;
    steps = steps < fitting ? steps : fitting;
    return steps < STEPS_MIN ? STEPS_MIN : steps < STEPS_MAX ? (uint32_t)steps : STEPS_MAX;
}

uint32_t backup_uploads_max(const struct admin *a)
{
    return steps_of_loops(a, UPLOADS_PER_LOOP);
}

static void free_step(struct admin_request *r)
{
    struct step *x = r->state;
    for (size_t i = 0; i < BATCH_PIECES; i++)
        backup_io_free(&x->io[i]);
    backup_read_free(&x->read);
    names_free(&x->unchecked);
    r->admin->backup_steps_count--;
}

/* --- The end ---------------------------------------------------------------------------------- */

static void reply(struct admin_request *r)
{
    struct step *x = r->state;
    x->reply.epoch = control_view(r->admin->control)->epoch;
    x->reply.steps = x->request.work.kind == STEP_BACKUP ? backup_uploads_max(r->admin)
                                                         : steps_of_loops(r->admin, 1);
    codec_write(step_reply_members, &x->reply, &x->message->reply);
    message_reply(&r->admin->out, &x->message->head, OK);
    admin_request_free(r);
}

static void fail_step(struct admin_request *r, err_t err, struct bytes message, bool may_pass)
{
    struct step *x = r->state;
    x->reply.error = message.n ? arena_cstr(&r->arena, message) : err_text(err);
    x->reply.may_pass = may_pass;
    x->reply.is_unavailable = err == ERR_UNAVAILABLE;
    reply(r);
}

/* These are true if they have ended the step. */
static bool has_io_failed(struct admin_request *r, const struct backup_io *io)
{
    if (io->err != OK)
        fail_step(r, io->err, io->fail.message, io->err == ERR_TIMED_OUT);
    return io->err != OK;
}

static bool has_shard_failed(struct admin_request *r)
{
    for (uint32_t i = 0; i < r->answers_count; i++) {
        err_t err = r->answers[i].head.err;
        if (err == OK)
            continue;
        fail_step(r, err, r->answers[i].fail.message, err != ERR_INVALID && err != ERR_CORRUPT);
        return true;
    }
    return false;
}

static bool has_stopped(struct admin_request *r)
{
    if (!r->admin->is_stopping)
        return false;
    fail_step(r, ERR_CANCELLED, bytes_str("the node is stopping"), true);
    return true;
}

/* True if the step goes on now. Otherwise it has ended, or again() is called later. */
static bool may_go_on(struct admin_request *r, size_t bytes, admin_route *again)
{
    const struct step *x = r->state;
    const struct admin *a = r->admin;
    if (has_stopped(r))
        return false;
    if (a->now.mono.us < x->until.us || a->backup_busy_until.us <= a->now.mono.us)
        return backup_pace_allows(r, bytes, x->until, again);
    reply(r);
    return false;
}

static void start_io(struct admin_request *r, enum backup_task task, admin_route *then)
{
    struct step *x = r->state;
    for (uint32_t i = 0; i < x->count; i++) {
        backup_io_reset(&x->io[i]);
        x->io[i].task = task;
    }
    admin_do_aside_each(r, r->admin->options.driver->backups, x->io, sizeof *x->io, x->count, then);
}

static size_t batch_bytes(const struct step *x)
{
    size_t bytes = 0;
    for (uint32_t i = 0; i < x->count; i++)
        bytes += x->io[i].bytes.n;
    return bytes;
}

/* Under a limit a batch has one piece, so that the rate is even. */
static bool is_limited(const struct admin_request *r)
{
    const struct step *x = r->state;
    return backup_pace_limit(r->admin) > 0 || x->request.bytes_max > 0;
}

static uint16_t next_shard(struct admin *a)
{
    return (uint16_t)(a->backup_turn++ % a->node->topology.shards);
}

static admin_route begin_batch;

static void end_batch(struct admin_request *r, bool is_complete)
{
    struct step *x = r->state;
    uint64_t bytes_max = x->request.bytes_max;
    x->reply.has_progress = true;
    x->reply.rows += x->rows;
    x->reply.bytes += batch_bytes(x);
    if (is_complete || r->admin->now.mono.us >= x->until.us ||
        (bytes_max > 0 && x->reply.bytes >= bytes_max))
        reply(r);
    else
        begin_batch(r);
}

/* --- Backing up ------------------------------------------------------------------------------- */

static void batch_stored(struct admin_request *r)
{
    struct step *x = r->state;
    for (uint32_t i = 0; i < x->count; i++)
        if (has_io_failed(r, &x->io[i]))
            return;
    for (uint32_t i = 0; i < x->count; i++) {
        const struct io_put *put = &x->io[i].put;
        names_add(&x->reply.pieces, bytes_str(put->name));
        x->reply.written += put->stored_bytes > 0;
        x->reply.written_bytes += put->stored_bytes;
    }
    x->reply.left.ranges = x->read.ranges + x->read.range;
    x->reply.left.ranges_count = x->read.ranges_count - x->read.range;
    backup_position_copy(&x->reply.left.at, &x->read.at);
    x->reply.has_sum = x->request.work.backup.has_sum;
    x->reply.sum = x->request.work.backup.sum;
    end_batch(r, x->reply.left.ranges_count == 0);
}

static void store_batch(struct admin_request *r)
{
    struct step *x = r->state;
    if (x->count == 0)
        batch_stored(r);
    else if (may_go_on(r, batch_bytes(x), store_batch))
        start_io(r, IO_PUT, batch_stored);
}

static admin_route piece_came;

static void ask_piece(struct admin_request *r)
{
    struct step *x = r->state;
    admin_ask_shard(r, next_shard(r->admin), ADMIN_BACKUP_READ, NULL, piece_came);
    r->answers[0].data = bytes_of(&x->read, sizeof x->read);
}

static void piece_came(struct admin_request *r)
{
    struct step *x = r->state;
    if (has_shard_failed(r))
        return;
    if (x->read.rows.n) {
        struct buf spare = x->io[x->count].bytes;
        x->io[x->count].put.check = x->request.work.backup.check;
        x->io[x->count++].bytes = x->read.rows;
        x->read.rows = spare;
        x->rows += x->read.rows_count;
    }
    if (x->read.range < x->read.ranges_count && x->count < BATCH_PIECES &&
        batch_bytes(x) < BATCH_BYTES && !is_limited(r))
        ask_piece(r);
    else
        store_batch(r);
}

/* --- Checking a section of an earlier backup -------------------------------------------------- */

/* True if it has ended the step. The rows are read again unless the store is only away. */
static bool has_check_failed(struct admin_request *r, const struct backup_io *io)
{
    struct step *x = r->state;
    if (io->err == OK || io->err == ERR_TIMED_OUT)
        return has_io_failed(r, io);
    x->reply.is_unchanged = false;
    reply(r);
    return true;
}

static admin_route check_batch;

static void pace_checked(struct admin_request *r)
{
    struct step *x = r->state;
    uint64_t bytes_max = x->request.bytes_max;
    if (!may_go_on(r, batch_bytes(x), pace_checked))
        return;
    if (r->admin->now.mono.us >= x->until.us || (bytes_max && x->reply.checked_bytes >= bytes_max))
        reply(r);
    else
        check_batch(r);
}

static void batch_checked(struct admin_request *r)
{
    struct step *x = r->state;
    for (uint32_t i = 0; i < x->count; i++)
        if (has_check_failed(r, &x->io[i]))
            return;
    names_drop(&x->unchecked, x->count);
    x->reply.checked += x->count;
    x->reply.checked_bytes += batch_bytes(x);
    pace_checked(r);
}

static void check_batch(struct admin_request *r)
{
    struct step *x = r->state;
    x->count = 0;
    for (const char *name = NULL;
         x->count < BATCH_PIECES && (name = names_next(&x->unchecked, name));) {
        x->io[x->count].bytes.n = 0;
        x->io[x->count++].get =
            (struct io_get){.name = name, .check = x->request.work.backup.check};
    }
    if (x->count)
        start_io(r, IO_REUSE, batch_checked);
    else
        reply(r);
}

static void list_came(struct admin_request *r)
{
    struct step *x = r->state;
    uint64_t checked = x->request.work.backup.checked;
    if (has_stopped(r) || has_check_failed(r, &x->io[0]))
        return;
    x->reply.is_unchanged = checked < x->unchecked.count;
    names_drop(&x->unchecked, x->reply.is_unchanged ? checked : x->unchecked.count);
    check_batch(r);
}

static void read_list(struct admin_request *r)
{
    struct step *x = r->state;
    x->io[0].get = (struct io_get){.name = x->request.work.backup.list, .list = &x->unchecked};
    start_io(r, IO_GET_LIST, list_came);
}

static void compared(struct admin_request *r)
{
    const struct step *x = r->state;
    if (has_stopped(r) || has_shard_failed(r))
        return;
    if (x->comparison.is_unchanged)
        read_list(r);
    else
        reply(r);
}

/* Only the first step compares the sums. Later writes need not be in this backup. */
static void check_section(struct admin_request *r)
{
    struct step *x = r->state;
    const struct step_backup *w = &x->request.work.backup;
    if (has_stopped(r))
        return;
    if (w->checked) {
        read_list(r);
        return;
    }
    x->comparison = (struct backup_comparison){.table = x->request.work.table.id,
                                               .cl = (uint16_t)x->request.cl,
                                               .run = strtoull(x->request.run, NULL, 16),
                                               .ranges = w->share->ranges,
                                               .ranges_count = w->share->ranges_count,
                                               .sum = w->sum};
    admin_ask_shard(r, 0, ADMIN_BACKUP_COMPARE, NULL, compared);
    r->answers[0].data = bytes_of(&x->comparison, sizeof x->comparison);
}

/* --- Restoring and verifying ------------------------------------------------------------------ */

static void end_pieces(struct admin_request *r)
{
    struct step *x = r->state;
    x->reply.done += x->count;
    names_drop(&x->request.work.files, x->count);
    end_batch(r, x->request.work.files.count == 0);
}

static admin_route replay_some;

static void batch_written(struct admin_request *r)
{
    struct step *x = r->state;
    if (has_shard_failed(r))
        return;
    for (uint32_t i = 0; i < r->answers_count; i++)
        x->rows += x->writes[i].rows_count;
    if (x->request.work.kind == STEP_REPLAY)
        replay_some(r);
    else
        end_pieces(r);
}

static void ask_writes(struct admin_request *r, uint32_t count)
{
    struct step *x = r->state;
    uint16_t shards[BATCH_PIECES_READ] = {0};
    for (uint32_t i = 0; i < count; i++) {
        shards[i] = next_shard(r->admin);
        x->writes[i].cl = (uint16_t)x->request.cl;
        x->writes[i].renews_deletions = x->request.work.at_ms != 0;
    }
    admin_ask(r, shards, count, ADMIN_BACKUP_WRITE, NULL, batch_written);
    for (uint32_t i = 0; i < count; i++)
        r->answers[i].data = bytes_of(&x->writes[i], sizeof x->writes[i]);
}

static void write_batch(struct admin_request *r)
{
    struct step *x = r->state;
    for (uint32_t i = 0; i < x->count; i++)
        if (has_io_failed(r, &x->io[i]))
            return;
    if (!may_go_on(r, batch_bytes(x), write_batch))
        return;
    const struct step_work *w = &x->request.work;
    if (w->kind == STEP_REPLAY) {
        replay_some(r);
        return;
    }
    for (uint32_t i = 0; i < x->count; i++)
        x->writes[i] = (struct backup_write){
            .table = w->table.id, .map = &w->map, .rows = buf_bytes(&x->io[i].bytes)};
    ask_writes(r, x->count);
}

/* The batch of a replay is one chunk, which has pieces of several tables. */
static void replay_some(struct admin_request *r)
{
    struct step *x = r->state;
    const struct backup_io *io = &x->io[0];
    uint32_t count = 0;
    x->reply.may_uncover |= io->get.log.may_uncover;
    while (count < BATCH_PIECES_READ && x->replayed < io->get.log.pieces_count) {
        const struct replay_piece *p = &io->get.log.pieces[x->replayed++];
        if (backup_find_table(control_view(r->admin->control)->schema, &p->target->table) == NULL) {
            fail_step(r, ERR_NOT_FOUND, bytes_str("a table has been dropped"), true);
            return;
        }
        x->writes[count++] =
            (struct backup_write){.table = p->target->table.id,
                                  .map = &p->target->map,
                                  .rows = bytes_of(io->bytes.p + p->offset, p->bytes)};
    }
    if (count)
        ask_writes(r, count);
    else
        end_pieces(r);
}

static void pace_verified(struct admin_request *r)
{
    if (may_go_on(r, batch_bytes(r->state), pace_verified))
        end_pieces(r);
}

static void batch_verified(struct admin_request *r)
{
    struct step *x = r->state;
    for (uint32_t i = 0; i < x->count; i++) {
        const struct backup_io *io = &x->io[i];
        if (backup_is_damage(io->err))
            x->reply.problems[x->reply.problems_count++] =
                (struct step_problem){arena_cstr(&r->arena, bytes_str(io->get.name)),
                                      arena_cstr(&r->arena, io->fail.message)};
        else if (has_io_failed(r, io))
            return;
    }
    pace_verified(r);
}

static void read_batch(struct admin_request *r)
{
    struct step *x = r->state;
    const struct step_work *w = &x->request.work;
    size_t most = is_limited(r) || w->kind == STEP_REPLAY ? 1 : BATCH_PIECES_READ;
    for (const char *name = NULL; x->count < most && (name = names_next(&w->files, name));) {
        x->io[x->count].bytes.n = 0;
        x->io[x->count++].get = (struct io_get){.name = name, .log.work = w};
    }
    x->replayed = 0;
    if (w->kind == STEP_REPLAY)
        start_io(r, IO_GET_LOG, w->replay.targets_count ? write_batch : batch_verified);
    else if (w->kind == STEP_RESTORE)
        start_io(r, IO_GET, write_batch);
    else
        start_io(r, IO_VERIFY, batch_verified);
}

/* --- The beginning ---------------------------------------------------------------------------- */

static void begin_batch(struct admin_request *r)
{
    struct step *x = r->state;
    x->count = 0;
    x->rows = 0;
    if (!may_go_on(r, 0, begin_batch))
        return;
    if (x->request.work.kind == STEP_BACKUP)
        ask_piece(r);
    else
        read_batch(r);
}

static void probed(struct admin_request *r)
{
    struct step *x = r->state;
    x->reply.is_unseen = x->io[0].err == ERR_NOT_FOUND;
    x->until.us = r->admin->now.mono.us + STEP_US;
    if (has_io_failed(r, &x->io[0]))
        return;
    if (x->request.work.kind == STEP_BACKUP && x->request.work.backup.list)
        check_section(r);
    else
        begin_batch(r);
}

static void prepare_backup(struct admin_request *r, struct step *x)
{
    struct step_work *w = &x->request.work;
    x->read = (struct backup_read){.table = w->table.id,
                                   .cl = (uint16_t)x->request.cl,
                                   .keeps_tombstones = w->backup.keeps_tombstones,
                                   .sum = w->backup.has_sum ? &w->backup.sum : NULL,
                                   .ranges = w->backup.share->ranges,
                                   .ranges_count = w->backup.share->ranges_count};
    backup_position_copy(&x->read.at, &w->backup.share->at);
    x->reply.pieces = names_in(&r->arena);
    x->reply.left.at.pk = x->reply.left.at.ck = buf_in(&r->arena);
}

/* A node writes pieces only where it sees the record of a backup. */
static void probe(struct admin_request *r, struct step *x)
{
    const struct step_request *q = &x->request;
    struct backup_io io = {
        .place = {q->location, q->key_file, r->admin->options.s3}, .run = q->run, .tag = q->tag};
    snprintf(io.key_id, sizeof io.key_id, "%s", q->key_id);
    for (size_t i = 0; i < BATCH_PIECES; i++)
        x->io[i] = io;
    x->reply.kind = q->work.kind;
    x->reply.problems = arena_array(&r->arena, struct step_problem, q->work.files.count);
    if (q->work.kind == STEP_BACKUP)
        prepare_backup(r, x);
    x->count = 1;
    start_io(r, IO_PROBE, probed);
}

void backup_step_begin(struct admin *a, struct message_bytes *m)
{
    const struct admin_driver *d = a->options.driver;
    if (d == NULL || d->backups == NULL || a->is_stopping ||
        a->backup_steps_count == BACKUPS_MAX * backup_uploads_max(a)) {
        message_reply(&a->out, &m->head, ERR_OVERLOADED);
        return;
    }
    struct admin_request *r = admin_request_of_own(a, NULL, free_step);
    struct step *x = r->state = arena_new(&r->arena, struct step);
    x->message = m;
    a->backup_steps_count++;
    if (!codec_read(step_request_members, buf_bytes(&m->request), &r->arena, &x->request)) {
        message_reply(&a->out, &m->head, ERR_CORRUPT);
        admin_request_free(r);
    } else if (x->request.work.table.name &&
               !backup_find_table(control_view(a->control)->schema, &x->request.work.table)) {
        fail_step(r, ERR_NOT_FOUND, bytes_str("the table has been dropped"), true);
    } else {
        probe(r, x);
    }
}
