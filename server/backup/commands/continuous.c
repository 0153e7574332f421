/* See continuous.h. */
#include "server/backup/commands/continuous.h"

#include "server/admin/route_tools.h"
#include "server/backup/commands/job.h"

#include <stdlib.h>

enum { BEHIND_MS = 120 * 1000 };

/* A clone of a cluster has its setting, and must not write into its archive. */
json_t *continuous_setting(const struct admin *a)
{
    const struct metadata_state *s = metadata_current(a->control->metadata);
    if (s == NULL || s->backup.n == 0)
        return NULL;
    json_t *setting = json_loadb((const char *)s->backup.p, s->backup.n, 0, NULL),
           *cluster = json_of_uuid(&s->cluster_id);
    bool is_valid =
        json_equal(cluster, json_object_get(setting, "cluster_id")) &&
        text_at(setting, "directory") && backup_is_digits(text_at(setting, "id"), RUN_ID_BYTES) &&
        text_at(setting, "key_id") && strlen(text_at(setting, "key_id")) <= KEY_ID_BYTES &&
        number_at(setting, "keep_s") > 0 && number_at(setting, "keep_s") <= INT32_MAX &&
        number_at(setting, "base_interval_s") > 0 &&
        number_at(setting, "base_interval_s") <= INT32_MAX;
    json_decref(cluster);
    if (!is_valid)
        json_decref(setting);
    return is_valid ? setting : NULL;
}

/* --- The loops -------------------------------------------------------------------------------- */

static void free_loop(struct admin_request *r)
{
    struct continuous *c = r->state;
    struct continuous_loop *loop = r == c->log.request ? &c->log : &c->bases;
    backup_io_free(&loop->io);
    json_decref(loop->setting);
    json_decref(loop->problem);
    *loop = (struct continuous_loop){0};
    if (c->log.request || c->bases.request)
        return;
    if (c->admin->continuous == c)
        c->admin->continuous = NULL;
    continuous_log_free(c);
    json_decref(c->setting);
    json_decref(c->host);
    free(c);
}

bool continuous_has_ended(struct continuous *c, struct continuous_loop *loop)
{
    bool has_ended = c->setting == NULL || c->admin->is_stopping;
    if (has_ended)
        admin_request_free(loop->request);
    return has_ended;
}

void continuous_do(struct continuous *c, struct continuous_loop *loop, enum backup_task task,
                   admin_route *then)
{
    struct admin *a = c->admin;
    struct backup_io *io = &loop->io;
    json_decref(loop->setting);
    const json_t *s = loop->setting = json_incref(c->setting);
    backup_io_reset(io);
    io->task = task;
    io->place =
        (struct backup_place){text_at(s, "directory"), text_at(s, "key_file"), a->options.s3};
    snprintf(io->key_id, sizeof io->key_id, "%s", text_at(s, "key_id"));
    io->run = text_at(s, "id");
    io->archive.cluster = text_at(s, "cluster_id");
    io->host = json_string_value(c->host);
    io->now_ms = a->now.wall.us / 1000;
    io->runs = job_runs(a);
    admin_do_aside(loop->request, a->options.driver->backups, io, then);
}

void continuous_set_problem(struct continuous *c, struct continuous_loop *loop, json_t *problem)
{
    const struct admin_options *o = &c->admin->options;
    if (problem && loop->problem == NULL && o->driver->say)
        o->driver->say(o->ctx, false, json_string_value(problem));
    json_decref(loop->problem);
    loop->problem = problem;
}

static void begin(struct admin *a, json_t *setting)
{
    struct continuous *c = a->continuous = xcalloc(1, sizeof *c);
    c->admin = a;
    c->setting = json_incref(setting);
    c->host = json_of_uuid(&a->node->host_id);
    c->log.request = admin_request_of_own(a, NULL, free_loop);
    c->bases.request = admin_request_of_own(a, NULL, free_loop);
    c->log.request->state = c->bases.request->state = c;
    continuous_log_begin(c);
    continuous_bases_begin(c);
}

static void end(struct continuous *c)
{
    json_decref(c->setting);
    c->setting = NULL;
    c->admin->continuous = NULL;
    admin_wake(c->log.request);
    admin_wake(c->bases.request);
}

void admin_see_to_backup(struct admin *a, struct now now)
{
    const struct metadata_state *s = metadata_current(a->control->metadata);
    if (s == NULL || a->continuous_epoch == a->control->view->epoch || a->is_stopping ||
        a->options.log_directory == NULL)
        return;
    a->now = now;
    json_t *setting = continuous_setting(a);
    struct continuous *c = a->continuous;
    /* Segments may be left from before this start. */
    bool may_have_kept =
        c || (a->continuous_epoch == 0 && s->features >= FEATURE_CONTINUOUS_BACKUP);
    a->continuous_epoch = a->control->view->epoch;
    if (c && json_equal(json_object_get(setting, "id"), json_object_get(c->setting, "id"))) {
        if (!json_equal(setting, c->setting))
            c->bases_due = now.mono;
        json_decref(c->setting);
        c->setting = json_incref(setting);
    } else if (c) {
        end(c);
    }
    if (setting && a->continuous == NULL)
        begin(a, setting);
    if (setting)
        continuous_log_note_state(a->continuous);
    else if (may_have_kept)
        continuous_log_release(a);
    json_decref(setting);
}

/* --- For operators ---------------------------------------------------------------------------- */

bool continuous_is_sending(const struct admin *a, const char *id)
{
    const struct continuous *c = a->continuous;
    return c && strcmp(text_at(c->setting, "id"), id) == 0 && number_at(c->progress, "from_ms") > 0;
}

json_t *continuous_problem(const struct admin *a)
{
    const struct continuous *c = a->continuous;
    if (c == NULL)
        return NULL;
    int64_t sent_ms = number_at(c->progress, "from_ms"), age_ms = a->now.wall.us / 1000 - sent_ms;
    if (c->log.problem || c->bases.problem)
        return json_copy(c->log.problem ? c->log.problem : c->bases.problem);
    if (number_at(c->progress, "gap_ms") > c->base_ms)
        return json_string("a part of the commit log was not archived, and no base backup has been "
                           "completed since then");
    if (sent_ms && age_ms > BEHIND_MS)
        return json_sprintf("the commit log of the last %lld s is not archived yet",
                            (long long)age_ms / 1000);
    return NULL;
}

json_t *continuous_status(const struct admin *a)
{
    const struct continuous *c = a->continuous;
    if (c == NULL)
        return json_null();
    return json_pack("{s:s,s:I,s:I,s:I,s:I,s:o*}", "directory", text_at(c->setting, "directory"),
                     "keep_s", number_at(c->setting, "keep_s"), "base_interval_s",
                     number_at(c->setting, "base_interval_s"), "sent_ms",
                     number_at(c->progress, "from_ms"), "unsent_bytes", c->unsent_bytes, "problem",
                     continuous_problem(a));
}
