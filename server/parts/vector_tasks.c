/* See vector_tasks.h. */
#include "server/parts/vector_tasks.h"

#include "server/parts/own_request.h"
#include "server/shard/admin_metrics.h"
#include "storage/vectors/upkeep.h"

#include <stdlib.h>

enum { LOOK_US = 10 * 1000 };

struct lane_task {
    struct vector_tasks *owner;
    struct vector_task *task; /* NULL: the lane is free */
    struct file_job job;
    struct own_request request;
};

struct vector_tasks {
    struct part part;
    struct shard *shard;
    struct lane_task lanes[VECTOR_LANES];
    struct mono_us due;
    /* Job threads read it. */
    atomic_bool is_cancelled;
};

static struct vector_tasks *tasks_of(const struct part *p)
{
    return container_of(p, struct vector_tasks, part);
}

static void go_on(struct lane_task *l, err_t err);

/* --- Steps and reads -------------------------------------------------------------------------- */

static err_t step(struct file_job *j, int64_t budget_us, bool *done, struct fail *fail)
{
    struct lane_task *l = container_of(j, struct lane_task, job);
    (void)fail; /* the upkeep reports its errors itself */
    return l->owner->is_cancelled ? ERR_CANCELLED : vector_task_step(l->task, budget_us, done);
}

static void end_steps(struct file_job *j, err_t err)
{
    go_on(container_of(j, struct lane_task, job), err);
}

static const struct file_job_calls job_calls = {
    .class = JOB_CLASS_VECTORS, .step = step, .end = end_steps};

static err_t consume(void *task, struct bytes result, bool more, bool *want_more)
{
    *want_more = more;
    return vector_task_take_rows(task, result);
}

static uint32_t rows_wanted(void *task)
{
    (void)task;
    return UINT32_MAX;
}

static void end_read(struct own_request *r, err_t err)
{
    own_request_reset(r);
    go_on(container_of(r, struct lane_task, request), err);
}

static void go_on(struct lane_task *l, err_t err)
{
    struct shard *s = l->owner->shard;
    switch (vector_task_next(l->task, s->is_drained ? ERR_CANCELLED : err)) {
    case TASK_WORKS: file_job_send(&l->job, JOB_SHARE_HALF); break;
    case TASK_READS:
        own_request_read(
            &l->request,
            (struct coord_read_options){
                .cl = CL_ONE,
                .command = vector_task_command(l->task, wall_s(s->host.now.wall)),
                .this_node_only = true,
                .any_tombstones = true,
                .sink = {.ctx = l->task, .consume = consume, .rows_wanted = rows_wanted}},
            end_read);
        break;
    case TASK_HAS_ENDED:
        l->task = NULL;
        l->owner->due = s->host.now.mono;
        break;
    }
}

/* --- The part --------------------------------------------------------------------------------- */

static void tick(struct part *p)
{
    struct vector_tasks *v = tasks_of(p);
    struct shard *s = v->shard;
    struct vector_upkeep *u = s->node->vector_upkeep;
    v->due = MONO_NEVER;
    if (!s->is_drained && vector_upkeep_look(u, s->host.schema, s->host.now.mono))
        v->due.us = s->host.now.mono.us + LOOK_US;
    for (enum vector_lane lane = 0; lane < VECTOR_LANES; lane++) {
        struct lane_task *l = &v->lanes[lane];
        own_request_tick(&l->request);
        if (l->task == NULL && !s->is_drained && (l->task = vector_task_begin(u, lane)))
            go_on(l, OK);
    }
    struct buf news = vector_upkeep_take_news(u);
    if (news.n)
        shard_say(s, true, &news);
}

static void view_changed(struct part *p)
{
    struct vector_tasks *v = tasks_of(p);
    v->due = v->shard->host.now.mono;
}

static struct mono_us deadline(const struct part *p)
{
    const struct vector_tasks *v = tasks_of(p);
    struct mono_us read = own_request_deadline(&v->lanes[LANE_STUDY].request);
    return read.us < v->due.us ? read : v->due;
}

static void drain(struct part *p)
{
    struct vector_tasks *v = tasks_of(p);
    v->is_cancelled = true;
    for (enum vector_lane lane = 0; lane < VECTOR_LANES; lane++)
        own_request_drain(&v->lanes[lane].request);
}

static bool is_idle(const struct part *p)
{
    for (enum vector_lane lane = 0; lane < VECTOR_LANES; lane++)
        if (tasks_of(p)->lanes[lane].task)
            return false;
    return true;
}

static void metrics(const struct part *p, struct shard_metrics *out)
{
    out->vectors_bytes = vector_upkeep_bytes(tasks_of(p)->shard->node->vector_upkeep);
}

static void vector_tasks_free(struct part *p)
{
    struct vector_tasks *v = tasks_of(p);
    for (struct lane_task *l = v->lanes; l < v->lanes + VECTOR_LANES; l++) {
        if (l->task)
            (void)vector_task_next(l->task, ERR_CANCELLED);
        own_request_free(&l->request);
    }
    free(v);
}

static const struct part_calls calls = {.view_changed = view_changed,
                                        .tick = tick,
                                        .deadline = deadline,
                                        .drain = drain,
                                        .is_idle = is_idle,
                                        .metrics = metrics,
                                        .free = vector_tasks_free};

void vector_tasks_new(struct shard *s)
{
    struct vector_tasks *v = xcalloc(1, sizeof *v);
    v->part.calls = &calls;
    v->shard = s;
    for (struct lane_task *l = v->lanes; l < v->lanes + VECTOR_LANES; l++) {
        l->owner = v;
        file_job_init(&l->job, &s->file, &job_calls);
        own_request_init(&l->request, s);
    }
    shard_add_part(s, &v->part);
}
