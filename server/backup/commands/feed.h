/* Deals out the pieces of a manifest's tables as the tasks of a job. It reads the lists of a large
 * table one at a time. */
#ifndef SERVER_BACKUP_COMMANDS_FEED_H
#define SERVER_BACKUP_COMMANDS_FEED_H

#include "server/backup/commands/job.h"
#include "server/backup/commands/name_set.h"

struct feed_source {
    struct manifest_files files;
    struct step_work work; /* each task has a copy of it, with some of the files */
};

/* Returns the source of the chunks that a survey has found. It has no targets. */
struct feed_source feed_source_of_archive(const struct survey *s);

/* It begins zeroed, but for the first four fields. */
struct feed {
    const struct feed_source *sources;
    size_t sources_count;
    /* The pieces are numbered in the order in which they come. So many of the first are left out,
     * and so are those in the set, which may be NULL. */
    uint64_t skipped;
    const struct name_set *left_out;

    uint64_t index; /* of the next piece */
    size_t source;
    /* The list of that source that was read last, or NULL, and its contents. */
    const char *list;
    struct names listed;
    const char *last; /* the piece that was dealt out last, of that list or else of the source */
};

/* Adds tasks while the job wants some. Their index is the number of their first piece. Returns true
 * if it has begun to read a list with job_do(); after an error that list counts as empty. */
bool feed_add_tasks(struct feed *f, struct job *j, job_function *then);
/* Drops the pieces that the reply reports as done from the task. True if none is left. */
bool feed_take_reply(struct job *j, struct job_task *t, const struct step_reply *reply);
/* Returns the number of the first piece that is not done. */
uint64_t feed_first_undone(const struct feed *f, const struct job *j);
/* Returns how many pieces the sources have. */
uint64_t feed_total(const struct feed *f);
void feed_free(struct feed *f);

#endif
