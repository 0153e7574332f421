/* See file_job.h. */
#include "server/shard/file_job.h"

#include "server/shard/node.h"

const struct job_rules job_rules[JOB_CLASSES] = {
    /* Each flush frees memory only when it is done. */
    [JOB_CLASS_FLUSH] = {.has_priority = true, .runs_to_end = true},
    /* Flushes must not queue behind their reads, and a sweep keeps the file for its whole slice. */
    [JOB_CLASS_MERGE] = {.runs_to_end = true, .uses_merge_threads = true},
    [JOB_CLASS_COPY] = {.writes_other_file = true},
    [JOB_CLASS_MAINTENANCE] = {0},
    /* Searches get slower while a tail waits, so it must not wait for a whole compaction. */
    [JOB_CLASS_VECTORS] = {.has_priority = true,
                           .uses_merge_threads = true,
                           .writes_other_file = true},
};

static bool has_priority(const struct file_job *j)
{
    return job_rules[j->calls->class].has_priority;
}

static void job_returned(struct sender *sender, struct message *m)
{
    struct file_scheduler *f = container_of(sender, struct file_scheduler, sender);
    struct file_job *j = container_of(m, struct file_job, head);
    job_pace_leave_thread(f->node->job_pace, j->thread - ENDPOINT_JOBS);
    f->flush_thread_jobs -= !job_rules[j->calls->class].uses_merge_threads;
    j->thread = 0;
    f->out_count--;
    j->calls->end(j, m->err);
    if (f->writer == j)
        f->writer = NULL;
}

void file_scheduler_init(struct file_scheduler *f, uint16_t shard, struct message_queue *out,
                         const struct node *node)
{
    *f = (struct file_scheduler){
        .sender.reply = job_returned, .shard = shard, .out = out, .node = node};
    list_init(&f->queue);
}

/* Jobs with and without priority alternate. Returns NULL if none waits. */
static struct file_job *next_writer(const struct file_scheduler *f)
{
    struct file_job *oldest = NULL;
    list_for_each(at, &f->queue)
    {
        struct file_job *j = container_of(at, struct file_job, item);
        if (has_priority(j) != f->last_had_priority)
            return j;
        oldest = oldest ? oldest : j;
    }
    return oldest;
}

void file_scheduler_dispatch(struct file_scheduler *f)
{
    for (struct file_job *j; f->writer == NULL && (j = next_writer(f)) && !file_job_is_out(j);) {
        list_remove(&j->item);
        f->writer = j;
        if (j->calls->begin(j))
            f->last_had_priority = has_priority(j);
        else
            f->writer = NULL;
    }
    list_for_each(at, &f->queue)
    {
        if (f->writer && container_of(at, struct file_job, item)->is_urgent)
            file_job_set_urgent(f->writer, true);
    }
}

bool file_scheduler_is_idle(const struct file_scheduler *f)
{
    return f->writer == NULL && list_empty(&f->queue) && f->out_count == 0;
}

void file_scheduler_check_invariants(const struct file_scheduler *f)
{
    const struct file_job *next = next_writer(f);
    ensure(f->writer || next == NULL || file_job_is_out(next));
    if (f->writer == NULL)
        return;
    ensure(list_empty(&f->writer->item));
    /* Only a flush holds the file before it is sent, while it waits for the commit log. */
    ensure(file_job_is_out(f->writer) ? f->out_count > 0 : has_priority(f->writer));
}

void file_job_init(struct file_job *j, struct file_scheduler *f, const struct file_job_calls *calls)
{
    *j = (struct file_job){.calls = calls, .scheduler = f};
    list_init(&j->item);
}

void file_job_ask(struct file_job *j, bool is_urgent)
{
    file_job_set_urgent(j, is_urgent);
    if (list_empty(&j->item))
        list_push_back(&j->scheduler->queue, &j->item);
}

void file_job_withdraw(struct file_job *j)
{
    list_remove(&j->item);
}

static uint32_t choose_thread(const struct file_scheduler *f, uint32_t first, uint32_t count)
{
    const struct node *n = f->node;
    if (n->room && room_is_tight(n->room, job_threads_count(n->job_threads)))
        return first;
    return job_pace_choose_thread(n->job_pace, first, count, f->shard);
}

static uint32_t take_thread(struct file_scheduler *f, const struct file_job *j)
{
    struct job_threads all = f->node->job_threads;
    if (job_rules[j->calls->class].uses_merge_threads)
        return choose_thread(f, all.flush, all.merge);
    if (f->flush_thread_jobs++ == 0)
        f->flush_thread = choose_thread(f, 0, all.flush);
    return f->flush_thread;
}

void file_job_send(struct file_job *j, uint32_t share)
{
    struct file_scheduler *f = j->scheduler;
    ensure(!file_job_is_out(j));
    uint32_t index = take_thread(f, j);
    job_pace_enter_thread(f->node->job_pace, index);
    j->thread = (uint16_t)(ENDPOINT_JOBS + index);
    j->share = share;
    j->began = MONO_NEVER;
    j->head = (struct message){.sender = &f->sender,
                               .from = f->shard,
                               .to = j->thread,
                               .verb = VERB_JOB,
                               .needs_reply = true};
    f->out_count++;
    message_push(f->out, &j->head);
}
