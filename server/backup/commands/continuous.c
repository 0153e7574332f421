/* See continuous.h. */
#include "server/backup/commands/continuous.h"

#include "server/admin/route_tools.h"
#include "server/backup/commands/job.h"

#include <stdlib.h>

/* A clone of a cluster has its setting, and must not write into its archive. */
const struct backup_setting *continuous_setting(const struct admin *a, struct arena *arena)
{
    const struct metadata_state *s = metadata_current(control_metadata(a->control));
    if (s == NULL || s->backup.n == 0)
        return NULL;
    struct backup_setting *setting = arena_new(arena, struct backup_setting);
    bool is_ours = codec_read(backup_setting_members, s->backup, arena, setting) &&
                   strcmp(setting->cluster_id, uuid_text(s->cluster_id.b, arena)) == 0;
    return is_ours ? setting : NULL;
}

/* --- The loops -------------------------------------------------------------------------------- */

static void free_loop(struct admin_request *r)
{
    struct continuous *c = r->state;
    struct continuous_loop *loop = r == c->log.request ? &c->log : &c->bases;
    backup_io_free(&loop->io);
    json_decref(loop->problem);
    *loop = (struct continuous_loop){0};
    if (c->log.request || c->bases.request)
        return;
    if (c->admin->continuous == c)
        c->admin->continuous = NULL;
    continuous_log_free(c);
    arena_free(&c->catalog.arena);
    names_free(&c->left_out);
    names_free(&c->unlogged);
    names_free(&c->awaited);
    arena_free(&c->arena);
    free(c);
}

bool continuous_has_ended(struct continuous *c, struct continuous_loop *loop)
{
    bool outlasts_stop = loop == &c->log && c->admin->now.mono.us < c->sends_until.us;
    bool has_ended = c->setting == NULL || (c->admin->is_stopping && !outlasts_stop);
    if (has_ended)
        admin_request_free(loop->request);
    return has_ended;
}

void continuous_prepare_io(const struct continuous *c, struct backup_io *io, enum backup_task task)
{
    const struct admin *a = c->admin;
    const struct backup_setting *s = c->setting;
    job_prepare_io(a, io, task);
    io->place = (struct backup_place){s->location, s->key_file, a->options.s3};
    snprintf(io->key_id, sizeof io->key_id, "%s", s->key_id);
    io->run = s->id;
    io->host = c->host;
}

void continuous_do(struct continuous *c, struct continuous_loop *loop, enum backup_task task,
                   admin_route *then)
{
    continuous_prepare_io(c, &loop->io, task);
    admin_do_aside(loop->request, c->admin->options.driver->backups, &loop->io, then);
}

void continuous_set_problem(struct continuous *c, struct continuous_loop *loop, json_t *problem)
{
    const struct admin_options *o = &c->admin->options;
    if (problem && loop->problem == NULL && o->driver->say)
        o->driver->say(o->ctx, false, json_string_value(problem));
    json_decref(loop->problem);
    loop->problem = problem;
    continuous_announce(c);
}

static void take_setting(struct continuous *c)
{
    c->encoded_setting =
        arena_dup(&c->arena, metadata_current(control_metadata(c->admin->control))->backup);
    c->setting = continuous_setting(c->admin, &c->arena);
}

static void begin(struct admin *a)
{
    struct continuous *c = a->continuous = xcalloc(1, sizeof *c);
    c->admin = a;
    take_setting(c);
    c->host = uuid_text(a->node->host_id.b, &c->arena);
    c->log.request = admin_request_of_own(a, NULL, free_loop);
    c->bases.request = admin_request_of_own(a, NULL, free_loop);
    c->log.request->state = c->bases.request->state = c;
    continuous_log_begin(c);
    continuous_bases_begin(c);
}

static void end(struct continuous *c)
{
    c->setting = NULL;
    c->admin->continuous = NULL;
    admin_wake_all(c->admin);
}

void admin_see_to_backup(struct admin *a, struct now now)
{
    const struct metadata_state *s = metadata_current(control_metadata(a->control));
    if (s == NULL || a->continuous_epoch == control_view(a->control)->epoch ||
        a->options.log_directory == NULL)
        return;
    a->now = now;
    struct arena arena;
    arena_init(&arena, 0);
    const struct backup_setting *setting = continuous_setting(a, &arena);
    struct continuous *c = a->continuous;
    /* Segments may be left from before this start. */
    bool may_have_kept = c || a->continuous_epoch == 0;
    a->continuous_epoch = control_view(a->control)->epoch;
    if (c && (setting == NULL || strcmp(setting->id, c->setting->id) != 0)) {
        end(c);
    } else if (c && !bytes_equal(s->backup, c->encoded_setting)) {
        take_setting(c);
        c->bases_due = now.mono;
    }
    if (setting && a->continuous == NULL && !a->is_stopping)
        begin(a);
    if (admin_is_archiving(a))
        continuous_log_note_state(a->continuous);
    else if (may_have_kept && !a->is_stopping)
        continuous_log_release(a);
    arena_free(&arena);
}

/* --- A clean stop ----------------------------------------------------------------------------- */

bool admin_is_archiving(const struct admin *a)
{
    return a->continuous && a->continuous->log.request;
}

void admin_keep_archiving(struct admin *a)
{
    if (admin_is_archiving(a))
        a->continuous->sends_until = MONO_NEVER;
}

void admin_close_archive(struct admin *a, struct now now)
{
    struct continuous *c = a->continuous;
    if (!admin_is_archiving(a))
        return;
    a->now = c->closed = now;
    c->sends_until.us = now.mono.us + ADMIN_CLOSE_ARCHIVE_US;
    admin_wake(c->log.request);
}

/* --- For commands ----------------------------------------------------------------------------- */

bool continuous_is_sending(const struct admin *a, const char *id)
{
    const struct continuous *c = a->continuous;
    return c && strcmp(c->setting->id, id) == 0 && c->progress.from_ms > 0;
}

int64_t continuous_hurry(struct admin *a)
{
    struct continuous *c = a->continuous;
    if (!admin_is_archiving(a) || a->is_stopping)
        return INT64_MAX;
    admin_wake(c->log.request);
    return c->log.problem ? INT64_MAX : c->progress.from_ms;
}

bool continuous_is_sending_state(const struct admin *a)
{
    const struct continuous *c = a->continuous;
    return c && !list_empty(&c->states) && c->log.problem == NULL;
}
