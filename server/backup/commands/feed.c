/* See feed.h. */
#include "server/backup/commands/feed.h"

enum { TASK_PIECES = 16 };

/* Small backups get small tasks, so that all nodes have some. */
static size_t task_pieces(const struct job *j)
{
    double each = j->total / (2.0 * j->admin->control->view->members_count + 1);
    return each < 1 ? 1 : each < TASK_PIECES ? (size_t)each : TASK_PIECES;
}

static void add_task(struct feed *f, struct job *j, const json_t *table)
{
    json_t *pieces = json_array(), *name;
    uint64_t first = f->index;
    for (; json_array_size(pieces) < task_pieces(j) && (name = json_array_get(f->names, f->at));
         f->at++, f->index++) {
        if (f->index >= f->skipped &&
            !(f->left_out && name_set_has(f->left_out, json_string_value(name))))
            json_array_append(pieces, name);
        else
            j->done++;
        first += json_array_size(pieces) == 0;
    }
    json_t *step = json_copy(json_object_get(table, "step"));
    json_object_set_new(step, "pieces", pieces);
    if (json_array_size(pieces))
        job_add_task(j, step, first);
    else
        json_decref(step);
}

bool feed_add_tasks(struct feed *f, struct job *j, job_function *then)
{
    for (const json_t *table;
         job_wants_tasks(j) && (table = json_array_get(f->tables, f->table));) {
        const json_t *list = json_array_get(json_object_get(table, "lists"), f->list);
        if (f->names == NULL)
            f->names = json_incref(json_object_get(table, "pieces"));
        if (f->at < json_array_size(f->names)) {
            add_task(f, j, table);
        } else if (list) {
            memcpy(j->io.name, json_string_value(list), sizeof j->io.name);
            job_do(j, IO_GET_LIST, NULL, then);
            return true;
        } else {
            feed_free(f);
            f->table++;
            f->list = f->at = 0;
        }
    }
    return false;
}

void feed_take_list(struct feed *f, struct job *j)
{
    json_decref(f->names);
    f->names = j->io.err == OK ? json_incref(j->io.result) : json_array();
    f->list++;
    f->at = 0;
}

bool feed_take_reply(struct job *j, struct job_task *t, const json_t *reply)
{
    json_t *pieces = json_object_get(t->step, "pieces");
    for (json_int_t n = number_at(reply, "done"); n > 0 && json_array_remove(pieces, 0) == 0; n--) {
        t->index++;
        j->done++;
    }
    return json_array_size(pieces) == 0;
}

uint64_t feed_first_undone(const struct feed *f, const struct job *j)
{
    if (!list_empty(&j->tasks))
        return container_of(j->tasks.next, struct job_task, item)->index;
    return f->index > f->skipped ? f->index : f->skipped;
}

double feed_total(const json_t *tables)
{
    double total = 0;
    for (size_t i = 0; i < json_array_size(tables); i++)
        total += (double)number_at(json_array_get(tables, i), "files");
    return total;
}

void feed_free(struct feed *f)
{
    json_decref(f->names);
    f->names = NULL;
}
