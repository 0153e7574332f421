/* See feed.h. */
#include "server/backup/commands/feed.h"

enum { TASK_PIECES = 16 };

struct feed_source feed_source_of_archive(const struct survey *s)
{
    return (struct feed_source){.files = {.pieces = s->chunks, .count = s->chunks.count},
                                .work = {.kind = STEP_REPLAY,
                                         .table.name = "the commit log",
                                         .at_ms = s->asked.at_ms,
                                         .replay.cluster_id = s->asked.cluster_id}};
}

/* Small backups get small tasks, so that all nodes have some. */
static size_t task_pieces(const struct job *j)
{
    double each = j->total / (2.0 * control_view(j->admin->control)->members_count + 1);
    return each < 1 ? 1 : each < TASK_PIECES ? (size_t)each : TASK_PIECES;
}

static const char *next_piece(const struct feed *f)
{
    return names_next(f->list ? &f->listed : &f->sources[f->source].files.pieces, f->last);
}

static void add_task(struct feed *f, struct job *j)
{
    struct step_work work = f->sources[f->source].work;
    uint64_t first = f->index;
    for (const char *name; work.files.count < task_pieces(j) && (name = next_piece(f));
         f->index++) {
        f->last = name;
        if (f->index >= f->skipped && !(f->left_out && name_set_has(f->left_out, name)))
            names_add(&work.files, bytes_str(name));
        else
            j->done++;
        first += work.files.count == 0;
    }
    if (work.files.count)
        job_add_task(j, work, first);
}

bool feed_add_tasks(struct feed *f, struct job *j, job_function *then)
{
    while (job_wants_tasks(j) && f->source < f->sources_count) {
        if (next_piece(f)) {
            add_task(f, j);
            continue;
        }
        names_free(&f->listed);
        f->last = NULL;
        f->list = names_next(&f->sources[f->source].files.lists, f->list);
        if (f->list) {
            j->io.get = (struct io_get){.name = f->list, .list = &f->listed};
            job_do(j, IO_GET_LIST, NULL, then);
            return true;
        }
        f->source++;
    }
    return false;
}

bool feed_take_reply(struct job *j, struct job_task *t, const struct step_reply *reply)
{
    names_drop(&t->work.files, reply->done);
    t->index += reply->done;
    j->done += (double)reply->done;
    return t->work.files.count == 0;
}

uint64_t feed_first_undone(const struct feed *f, const struct job *j)
{
    if (!list_empty(&j->tasks))
        return container_of(j->tasks.next, struct job_task, item)->index;
    return f->index > f->skipped ? f->index : f->skipped;
}

uint64_t feed_total(const struct feed *f)
{
    uint64_t total = 0;
    for (size_t i = 0; i < f->sources_count; i++)
        total += f->sources[i].files.count;
    return total;
}

void feed_free(struct feed *f)
{
    names_free(&f->listed);
}
