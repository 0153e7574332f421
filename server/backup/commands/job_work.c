/* Sends the steps of a job to the nodes, and deals with their failures. See job.h. */
#include "server/backup/commands/job.h"

#include "cql/base/backoff.h"
#include "cql/base/rate.h"
#include "server/admin/route_tools.h"
#include "server/backup/commands/pace.h"
#include "server/backup/commands/step.h"
#include "server/backup/rows/backup.h"
#include "server/coord/replicas.h"

#include <stdlib.h>

enum {
    TASKS_PER_NODE = 4,
    /* A step ends long before this, unless a disk or a mount hangs. */
    STEP_TIMEOUT_US = 600 * 1000 * 1000,
    AVOID_US = 10 * 1000 * 1000,
    /* After so many failures in a row a task runs on this node, and then it is given up. */
    FAILURES_ELSEWHERE = 4,
    FAILURES_MAX = 10,
    TURN_US = 1000 * 1000,
};
static const struct backoff retry_pauses = {100 * 1000, 8 * 1000 * 1000, false};

struct job_worker {
    uint32_t out_count;
    /* How many steps beyond STEPS_MIN it has offered to run at once. */
    uint32_t more_steps;
    bool is_excluded, has_worked;
    struct mono_us avoided_until;
    /* Under this node's backup_throughput, it gets its next step at this time. */
    struct mono_us busy_until;
};

/* This node has the number 0. */
static struct job_worker *worker_of(struct job *j, member_number node)
{
    if (node >= j->workers_count) {
        j->workers = xrealloc(j->workers, (node + 1u) * sizeof *j->workers);
        memset(j->workers + j->workers_count, 0,
               (node + 1u - j->workers_count) * sizeof *j->workers);
        j->workers_count = node + 1u;
    }
    return &j->workers[node];
}

uint32_t job_nodes_count(const struct job *j)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < j->workers_count; i++)
        count += j->workers[i].has_worked;
    return count;
}

/* --- Tasks ------------------------------------------------------------------------------------ */

struct job_task *job_add_task(struct job *j, struct step_work work, uint64_t index)
{
    struct job_task *t = xcalloc(1, sizeof *t);
    *t = (struct job_task){.job = j, .work = work, .index = index};
    list_push_back(&j->tasks, &t->item);
    j->tasks_count++;
    return t;
}

bool job_wants_tasks(const struct job *j)
{
    return j->tasks_count <
           TASKS_PER_NODE * (control_view(j->admin->control)->members_count + 1) + j->more_steps;
}

static void free_task(struct job_task *t)
{
    t->job->tasks_count--;
    list_remove(&t->item);
    names_free(&t->work.files);
    share_free(t->share);
    buf_free(&t->message.request);
    buf_free(&t->message.reply);
    free(t);
}

void job_free_tasks(struct job *j)
{
    list_for_each_safe(it, tmp, &j->tasks) free_task(container_of(it, struct job_task, item));
}

/* --- Choosing a node -------------------------------------------------------------------------- */

static member_number number_of(const struct view *v, uint32_t member)
{
    return member == v->self ? 0 : v->members[member].number;
}

/* A local consistency level means the datacenter of the node that was asked. */
static bool can_work(struct job *j, const struct view *v, uint32_t member)
{
    const struct member *m = &v->members[member];
    const struct job_worker *w = worker_of(j, number_of(v, member));
    return member == v->self || (m->up && !m->is_joining && !member_lags(m) &&
                                 (m->is_local_dc || !level_is_local(j->cl)) && !j->works_alone &&
                                 !w->is_excluded && w->avoided_until.us <= j->admin->now.mono.us);
}

static bool has_room(struct job *j, member_number node)
{
    const struct job_worker *w = worker_of(j, node);
    return w->out_count < (j->limit == 0 ? STEPS_MIN + w->more_steps
                           : node        ? 1
                                         : STEPS_MIN) &&
           w->busy_until.us <= j->admin->now.mono.us;
}

static member_number first_replica(struct job *j, const struct view *v, const struct step_work *w)
{
    const struct table *t = backup_find_table(v->schema, &w->table);
    const struct view_keyspace *ks = t ? view_keyspace(v, t->keyspace) : NULL;
    uint16_t count = 0;
    const uint16_t *replicas =
        ks && ks->placement
            ? placement_replicas(ks->placement, w->backup.share->ranges[0].to, &count)
            : NULL;
    for (uint16_t i = 0; i < count; i++)
        if (can_work(j, v, replicas[i]))
            return number_of(v, replicas[i]);
    return 0;
}

static member_number least_busy(struct job *j, const struct view *v)
{
    member_number best = 0;
    for (uint32_t i = 0; i < v->members_count; i++) {
        member_number node = number_of(v, i);
        if (!can_work(j, v, i) || !has_room(j, node))
            continue;
        uint32_t out_count = worker_of(j, node)->out_count;
        if (!has_room(j, best) || out_count < worker_of(j, best)->out_count)
            best = node;
    }
    return best;
}

static void send_step(struct job *j, struct job_task *t, member_number node)
{
    struct admin *a = j->admin;
    struct step_request request = {.location = j->io.place.location,
                                   .key_file = j->io.place.key_file,
                                   .key_id = j->io.key_id,
                                   .run = j->io.run,
                                   .tag = j->io.tag,
                                   .cl = j->cl,
                                   .bytes_max = node ? (uint64_t)j->limit : 0,
                                   .work = t->work};
    if (j->calls->before_step)
        j->calls->before_step(j, t, &request);
    t->message.request.n = t->message.reply.n = 0;
    codec_write(step_request_members, &request, &t->message.request);
    /* With the epoch, the other node first learns of all tables that this one knows. */
    t->message.head = (struct message){.sender = a->options.sender,
                                       .from = ENDPOINT_CONTROL,
                                       .to = ENDPOINT_CONTROL,
                                       .node = node,
                                       .verb = VERB_BACKUP,
                                       .needs_reply = true,
                                       .epoch = control_view(a->control)->epoch,
                                       .deadline = {a->now.mono.us + STEP_TIMEOUT_US}};
    t->node = node;
    t->sent = a->now.mono;
    t->is_out = true;
    j->out_count++;
    worker_of(j, node)->out_count++;
    message_push(&a->out, &t->message.head);
}

/* Returns when the next task or node has waited for long enough. */
static int64_t send_steps(struct job *j)
{
    const struct view *v = control_view(j->admin->control);
    int64_t now_us = j->admin->now.mono.us, due_us = now_us + TURN_US;
    if (j->limit != backup_pace_limit(j->admin))
        for (uint32_t i = 0; i < j->workers_count; i++)
            j->workers[i].busy_until.us = 0;
    j->limit = backup_pace_limit(j->admin);
    list_for_each(it, &j->tasks)
    {
        struct job_task *t = container_of(it, struct job_task, item);
        if (t->is_out)
            continue;
        bool has_ranges = t->work.kind == STEP_BACKUP;
        member_number node = t->failures >= FAILURES_ELSEWHERE ? 0
                             : has_ranges                      ? first_replica(j, v, &t->work)
                                                               : least_busy(j, v);
        if (t->not_before.us > now_us)
            due_us = t->not_before.us < due_us ? t->not_before.us : due_us;
        else if (has_room(j, node))
            send_step(j, t, node);
        else if (!has_ranges && node == 0 && t->failures < FAILURES_ELSEWHERE)
            break; /* no node has room */
    }
    for (uint32_t i = 0; i < j->workers_count; i++)
        if (j->workers[i].busy_until.us > now_us && j->workers[i].busy_until.us < due_us)
            due_us = j->workers[i].busy_until.us;
    return due_us;
}

/* --- Replies ---------------------------------------------------------------------------------- */

void job_step_returned(struct message_bytes *m)
{
    struct job_task *t = container_of(m, struct job_task, message);
    t->is_back = true;
    if (t->job->then == job_work)
        admin_wake(t->job->request);
}

/* That other nodes do not see a directory is the usual case, and no cause for a warning. */
static void exclude(struct job *j, member_number node, const char *why, bool is_unseen)
{
    const struct member *m = view_member(control_view(j->admin->control), node);
    char address[ADDRESS_TEXT_MAX] = "a node";
    if (m)
        address_format(m->internode, address);
    if (!worker_of(j, node)->is_excluded &&
        (!is_unseen || j->needs_all || location_scheme(j->io.place.location)->is_shared))
        job_warn(j, "other nodes did the work of %s, which failed: %s", address, why);
    worker_of(j, node)->is_excluded = true;
}

static void take_failure(struct job *j, struct job_task *t, const struct step_reply *reply)
{
    /* A cluster that was unavailable from the beginning is not waited for. */
    bool is_hopeless = !j->has_succeeded && reply->is_unavailable;
    int64_t now_us = j->admin->now.mono.us;
    if (!reply->may_pass && t->node) {
        exclude(j, t->node, reply->error, reply->is_unseen);
    } else if (!reply->may_pass) {
        job_fail(j, ERR_IO, "%s", reply->error);
    } else if (t->node == 0 && (is_hopeless || t->failures + 1 >= FAILURES_MAX)) {
        if (j->calls->give_up && j->calls->give_up(j, t))
            free_task(t);
        else
            job_fail(j, ERR_UNAVAILABLE, "%s: %s", t->work.table.name, reply->error);
    } else {
        worker_of(j, t->node)->avoided_until.us = now_us + AVOID_US;
        t->not_before.us = now_us + backoff_after_us(retry_pauses, t->failures++);
    }
}

/* True if the reply reports nothing as done that was not asked for. */
static bool fits_work(const struct step_reply *reply, const struct step_work *w)
{
    if (w->kind != STEP_BACKUP)
        return reply->done <= w->files.count;
    const struct backup_share *asked = w->backup.share;
    size_t count = reply->left.ranges_count;
    return count == 0 || (count <= asked->ranges_count &&
                          memcmp(reply->left.ranges, asked->ranges + asked->ranges_count - count,
                                 count * sizeof *asked->ranges) == 0);
}

/* A lost or malformed reply becomes that of a failed step. */
static struct step_reply decode_reply(const struct job_task *t, struct arena *a)
{
    struct step_reply reply = {.kind = t->work.kind};
    err_t err = t->message.head.err;
    if (err == OK && codec_read(step_reply_members, buf_bytes(&t->message.reply), a, &reply) &&
        fits_work(&reply, &t->work))
        return reply;
    err = err == OK ? ERR_CORRUPT : err;
    return (struct step_reply){
        .kind = t->work.kind, .error = err_text(err), .may_pass = err != ERR_CORRUPT};
}

static void take_reply(struct job *j, struct job_task *t)
{
    struct arena a;
    arena_init(&a, 0);
    struct step_reply reply = decode_reply(t, &a);
    struct job_worker *w = worker_of(j, t->node);
    t->is_out = t->is_back = false;
    j->out_count--;
    w->out_count--;
    if (reply.steps >= STEPS_MIN && reply.steps <= STEPS_MAX) {
        j->more_steps += reply.steps - STEPS_MIN - w->more_steps;
        w->more_steps = reply.steps - STEPS_MIN;
    }
    w->has_worked |= reply.bytes > 0 || reply.checked > 0;
    if (t->node)
        w->busy_until = rate_take(w->busy_until, t->sent,
                                  (uint32_t)(reply.bytes + reply.checked_bytes), j->limit);
    if (reply.bytes || reply.error == NULL) {
        t->failures = 0;
        j->has_succeeded = true;
    }
    j->rows += reply.kind == STEP_REPLAY ? 0 : reply.rows;
    j->bytes += reply.bytes;
    if (reply.bytes && reply.epoch > j->epoch)
        j->epoch = reply.epoch;
    if (j->calls->take_reply(j, t, &reply))
        free_task(t);
    else if (reply.error)
        take_failure(j, t, &reply);
    arena_free(&a);
}

void job_work(struct job *j)
{
    (void)job_has_failed(j);
    list_for_each_safe(it, tmp, &j->tasks)
    {
        struct job_task *t = container_of(it, struct job_task, item);
        if (t->is_back)
            take_reply(j, t);
    }
    if (j->err == OK && j->calls->prepare(j))
        return;
    int64_t now_us = j->admin->now.mono.us,
            due_us = j->err == OK ? send_steps(j) : now_us + TURN_US;
    if (j->err == OK ? j->tasks_count : j->out_count)
        job_pause(j, due_us - now_us, job_work);
    else
        j->calls->end_work(j);
}
