/* See job.h. */
#include "server/backup/commands/job.h"

#include "server/admin/command_log.h"
#include "server/admin/route_tools.h"
#include "server/backup/commands/continuous.h"

#include <stdarg.h>
#include <stdlib.h>

enum { WARNINGS_MAX = 200 };

#define jobs_for_each(j, a)                                                     \
    for (struct job *j = container_of((a)->backup_jobs.next, struct job, item); \
         &j->item != &(a)->backup_jobs; j = container_of(j->item.next, struct job, item))

/* --- The end ---------------------------------------------------------------------------------- */

static void free_job(struct admin_request *r)
{
    struct job *j = r->state;
    list_remove(&j->item);
    if (j->calls->free)
        j->calls->free(j);
    job_free_tasks(j);
    backup_io_free(&j->io);
    json_decref(j->warnings);
    free(j->workers);
}

void job_end(struct job *j, json_t *answer)
{
    struct admin_request *client = j->client;
    list_remove(&j->item);
    json_object_set_new(answer, "shortfalls", json_integer(j->shortfalls));
    if (j->err == OK)
        command_log_answer(j->request, 200, answer);
    else
        command_log_fail(j->request, j->err, j->why);
    if (client) {
        client->state = NULL;
        admin_wake(client);
    }
    if (client && j->err == OK) {
        json_object_set_new(answer, "directory", json_string(j->io.place.location));
        json_object_set(answer, "warnings", j->warnings);
        json_object_set_new(answer, "nodes", json_integer(job_nodes_count(j)));
        admin_answer(client, json_incref(answer));
    } else if (client) {
        admin_refuse_err(client, j->err == ERR_BUSY ? ERR_ALREADY_EXISTS : j->err,
                         j->why); /* both are conflicts */
    }
    json_decref(answer);
    admin_request_free(j->request);
}

__attribute__((format(printf, 2, 0))) static struct bytes format(struct job *j, const char *fmt,
                                                                 va_list args)
{
    char text[2048];
    struct buf valid = buf_in(j->arena);
    vsnprintf(text, sizeof text, fmt, args);
    utf8_put_repaired(&valid, bytes_str(text));
    return buf_bytes(&valid);
}

void job_fail(struct job *j, err_t err, const char *fmt, ...)
{
    va_list args;
    if (j->err != OK)
        return;
    j->err = err;
    va_start(args, fmt);
    j->why = format(j, fmt, args);
    va_end(args);
    admin_wake(j->request);
}

bool job_has_failed(struct job *j)
{
    if (j->io.err != OK)
        job_fail(j, j->io.err, "%.*s", BYTES_FMT(j->io.fail.message));
    if (j->admin->is_stopping)
        job_fail(j, ERR_UNAVAILABLE, "the node is stopping");
    return j->err != OK;
}

bool job_end_if_failed(struct job *j)
{
    bool has_failed = job_has_failed(j);
    if (has_failed)
        job_end(j, NULL);
    return has_failed;
}

void job_warn(struct job *j, const char *fmt, ...)
{
    va_list args;
    size_t count = json_array_size(j->warnings);
    va_start(args, fmt);
    if (count < WARNINGS_MAX)
        json_array_append_new(j->warnings, json_of(format(j, fmt, args)));
    else if (count == WARNINGS_MAX)
        json_array_append_new(j->warnings, json_string("further warnings are left out"));
    va_end(args);
}

/* --- Waiting ---------------------------------------------------------------------------------- */

static void go_on(struct admin_request *r)
{
    struct job *j = r->state;
    j->io.files_seen = 0;
    j->then(j);
}

void job_pause(struct job *j, int64_t us, job_function *then)
{
    j->then = then;
    admin_sleep(j->request, (struct mono_us){j->admin->now.mono.us + us}, go_on);
}

const char *job_new_id(struct job *j)
{
    unsigned long long id = prng_u64(control_random(j->admin->control));
    return (const char *)arena_printf(j->arena, "%016llx", id).p;
}

const char *job_cluster_id(struct job *j)
{
    return uuid_text(control_view(j->admin->control)->cluster_id.b, j->arena);
}

void job_prepare_io(const struct admin *a, struct backup_io *io, enum backup_task task)
{
    backup_io_reset(io);
    io->task = task;
    io->now_ms = a->now.wall.us / 1000;
    io->time_is_unsure = control_time_is_unsure(a->control);
    jobs_for_each(j, a)
    {
        if (j->io.run)
            names_add(&io->runs, bytes_str(j->io.run));
    }
}

void job_do(struct job *j, enum backup_task task, const char *phase, job_function *then)
{
    struct admin *a = j->admin;
    job_prepare_io(a, &j->io, task);
    j->phase = phase ? phase : j->phase;
    if (a->is_stopping) { /* the driver no longer waits for new work */
        j->io.err = fail_set(&j->io.fail, ERR_UNAVAILABLE, "the node is stopping");
        job_pause(j, 0, then);
        return;
    }
    j->then = then;
    admin_do_aside(j->request, a->options.driver->backups, &j->io, go_on);
}

void job_survey(struct job *j, struct survey *v, job_function *then)
{
    j->io.survey = v;
    job_do(j, IO_ARCHIVE_SURVEY, "reading the list of archived commit logs", then);
}

/* The client's request sleeps until job_end() answers it, or until the client goes away. */
static void client_woken(struct admin_request *r)
{
    struct job *j = r->state;
    if (j && r->done) {
        admin_sleep(r, MONO_NEVER, client_woken);
    } else if (j) {
        j->client = NULL;
        if (!j->calls->outlives_client)
            job_fail(j, ERR_CANCELLED, "the client has gone");
    }
}

/* --- The node's state ------------------------------------------------------------------------- */

bool job_state_load(struct admin *a, const char *key, codec_members *members, struct arena *arena,
                    void *out)
{
    const struct control_options *o = control_options(a->control);
    struct bytes text;
    return o->load(o->ctx, bytes_str(key), arena, &text) == OK &&
           codec_read(members, text, arena, out);
}

void job_state_save(struct admin *a, const char *key, codec_members *members, const void *value)
{
    const struct control_options *o = control_options(a->control);
    struct buf text = {0};
    if (value)
        codec_write(members, value, &text);
    else
        buf_put_str(&text, "{}");
    err_t err = o->persist(o->ctx, bytes_str(key), buf_bytes(&text));
    (void)err;
    buf_free(&text);
}

/* --- The beginning ---------------------------------------------------------------------------- */

static bool has_control_character(const char *text)
{
    while (text && (unsigned char)*text >= ' ')
        text++;
    return text && *text;
}

static void check_arguments(struct admin_request *r, enum consistency *cl)
{
    const struct admin_driver *d = r->admin->options.driver;
    const char *location = admin_text(r, "directory"), *tag = admin_text(r, "tag"),
               *key_file = admin_text(r, "key_file"), *level = admin_text(r, "consistency");
    if (d == NULL || d->backups == NULL)
        admin_refuse(r, 501, "this node cannot write backups");
    else if (location == NULL || !backup_is_location(location))
        admin_refuse(r, 400,
                     "the location must be an absolute path on the node's machine, or "
                     "s3://bucket/prefix");
    else if (tag && !backup_is_tag(tag))
        admin_refuse(r, 400,
                     "a tag must have 1 to 200 bytes, and must not contain /, begin with a dot, or "
                     "be \"pieces\"");
    else if (location_scheme(location)->is_shared &&
             (has_control_character(location) || has_control_character(tag)))
        admin_refuse(r, 400,
                     "a location or tag in an object store must not contain control characters");
    else if (key_file && *key_file != '/')
        admin_refuse(r, 400, "the key file must be an absolute path on the node's machine");
    else if (level && !consistency_parse(bytes_str(level), cl))
        admin_refuse(r, 400, "%s is not a consistency level", level);
}

/* Pieces that a job finds may be gone a moment later if a removal runs beside it. */
static void check_others(struct admin_request *r, const struct job_calls *calls)
{
    jobs_for_each(other, r->admin)
    {
        if (calls->needs_no_pieces || other->calls->needs_no_pieces ||
            (!calls->is_exclusive && !other->calls->is_exclusive))
            continue;
        admin_refuse(r, 409,
                     other->calls->is_exclusive
                         ? "a backup is being removed: try again when that has finished"
                         : "a backup or restore is running and needs the backup's files: try again "
                           "when it has finished");
        return;
    }
}

struct job *job_new(struct admin_request *client, const struct job_calls *calls, size_t state_bytes)
{
    struct admin *a = client->admin;
    enum consistency cl = CL_QUORUM;
    check_arguments(client, &cl);
    if (!client->answered)
        check_others(client, calls);
    if (client->answered)
        return NULL;
    struct admin_request *r = admin_request_of_own(a, json_deep_copy(client->args), free_job);
    command_log_hand_over(client, r);
    struct job *j = r->state = arena_new(&r->arena, struct job);
    *j = (struct job){
        .calls = calls,
        .admin = a,
        .request = r,
        .client = client,
        .arena = &r->arena,
        .state = arena_zalloc(&r->arena, 1, state_bytes),
        .cl = cl,
        .asked = names_in(&r->arena),
        .io = {.place = {admin_text(r, "directory"), admin_text(r, "key_file"), a->options.s3},
               .tag = admin_text(r, "tag"),
               .host = uuid_text(a->node->host_id.b, &r->arena)},
        .why = bytes_str(""),
        .warnings = json_array(),
        .began = a->now.mono};
    const char *const *asked;
    for (size_t i = 0, count = admin_list(r, "keyspaces", &asked); i < count; i++)
        names_add(&j->asked, bytes_str(asked[i]));
    list_init(&j->tasks);
    list_push_back(&a->backup_jobs, &j->item);
    client->state = j;
    client->goes_on = true;
    admin_sleep(client, MONO_NEVER, client_woken);
    return j;
}

/* GET → {"jobs": [{"command", "directory", "tag", "phase", "seconds", "rows", "bytes", "nodes",
 * "fraction": from 0 to 1, "files_seen": by a phase that lists the location}]: the backup commands
 * that this node runs, "continuous": see continuous_status(), "revision": it is raised when the
 * backup commands get an argument that must not be ignored} */
void route_backupstatus(struct admin_request *r)
{
    json_t *list = json_array();
    jobs_for_each(j, r->admin)
    {
        json_array_append_new(
            list,
            json_pack("{s:s,s:s,s:s?,s:s,s:I,s:I,s:I,s:i,s:f,s:I}", "command", j->calls->command,
                      "directory", j->io.place.location, "tag", j->io.tag, "phase", j->phase,
                      "seconds", (json_int_t)((r->admin->now.mono.us - j->began.us) / 1000000),
                      "rows", (json_int_t)j->rows, "bytes", (json_int_t)j->bytes, "nodes",
                      (int)job_nodes_count(j), "fraction", j->total > 0 ? j->done / j->total : 0.0,
                      "files_seen",
                      (json_int_t)__atomic_load_n(&j->io.files_seen, __ATOMIC_RELAXED)));
    }
    admin_answer(r, json_pack("{s:i,s:o,s:o}", "revision", 2, "jobs", list, "continuous",
                              continuous_status(r->admin, &r->arena)));
}
