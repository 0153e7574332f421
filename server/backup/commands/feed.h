/* Deals out the pieces of a manifest's tables as the tasks of a job. It reads the lists of a large
 * table one at a time. */
#ifndef SERVER_BACKUP_COMMANDS_FEED_H
#define SERVER_BACKUP_COMMANDS_FEED_H

#include "server/backup/commands/job.h"
#include "server/backup/commands/name_set.h"

/* It begins zeroed, but for the first three fields. */
struct feed {
    /* Entries of a manifest, which are borrowed. The steps for each have a copy of its member
     * "step". */
    const json_t *tables;
    /* The pieces are numbered in the order in which they come. So many of the first are left out,
     * and so are those in the set, which may be NULL. */
    uint64_t skipped;
    const struct name_set *left_out;

    uint64_t index; /* of the next piece */
    size_t table, list, at;
    json_t *names; /* of the table or of its list, in which `at` is the next */
};

/* Adds tasks while the job wants some. Their index is the number of their first piece. Returns true
 * if it has begun to read a list with job_do(); then() must pass that to feed_take_list(). */
bool feed_add_tasks(struct feed *f, struct job *j, job_function *then);
/* After an error the list counts as empty. */
void feed_take_list(struct feed *f, struct job *j);
/* Drops the pieces that the reply reports as done from the task. True if none is left. */
bool feed_take_reply(struct job *j, struct job_task *t, const json_t *reply);
/* Returns the number of the first piece that is not done. */
uint64_t feed_first_undone(const struct feed *f, const struct job *j);
/* Returns how many pieces the tables have. */
double feed_total(const json_t *tables);
void feed_free(struct feed *f);

#endif
