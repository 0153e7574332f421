/* A job is a backup command that is running on this node. It does the I/O that concerns the whole
 * backup, and divides the rest into tasks. Each task is a series of steps (step.h), which the job
 * sends to the nodes of the cluster:
 *
 *   - A task with token ranges goes to their first replica that can work. Any other task goes to
 *     the node with the least to do.
 *   - A node whose step fails in a way that may pass is avoided for a while, and the task is
 *     retried after a pause.
 *   - A node that fails in another way, for example because it does not see the directory, takes
 *     no further part. If that happens on this node, the job fails.
 *
 * A job runs on an admin request of its own, so it can outlive the client that started it. */
#ifndef SERVER_BACKUP_COMMANDS_JOB_H
#define SERVER_BACKUP_COMMANDS_JOB_H

#include "cql/data/consistency.h"
#include "server/admin/admin.h"
#include "server/backup/commands/backup_io.h"
#include "server/backup/commands/share.h"

struct job;
typedef void job_function(struct job *j);

struct job_task {
    struct list item;
    struct job *job;
    /* What is left to do. The task owns work.files. */
    struct step_work work;
    /* Of a backup; else NULL. The task owns it, and work.backup.share points into it. */
    struct share *share;
    /* Its place in the work, which only the command interprets. */
    uint64_t index;
    bool is_out, is_back;
    uint32_t failures;
    struct mono_us not_before, sent;
    member_number node;
    struct message_bytes message;
};

struct job_calls {
    const char *command;
    /* The job goes on when its client goes away. */
    bool outlives_client;
    /* No other job may run on this node meanwhile, except those that need no pieces. */
    bool is_exclusive, needs_no_pieces;
    /* The following are for job_work(). prepare() adds tasks while job_wants_tasks(). It returns
     * true if it has called job_do() instead, whose `then` calls job_work() again. */
    bool (*prepare)(struct job *j);
    /* May be NULL. It may shorten the step, and move some of the work into a new task. */
    void (*before_step)(struct job *j, struct job_task *t, struct step_request *request);
    /* Takes a reply, and changes the task's work to what is left. Returns true if nothing is. */
    bool (*take_reply)(struct job *j, struct job_task *t, const struct step_reply *reply);
    /* May be NULL. Is called instead of failing the job when a task has been retried in vain, and
     * returns true if the job can do without the task. */
    bool (*give_up)(struct job *j, struct job_task *t);
    /* Is called when no task is left, or when j->err is set and no step is out. */
    job_function *end_work;
    /* Frees what the command's state holds. May be NULL. */
    job_function *free;
};

struct job {
    struct list item; /* in admin.backup_jobs */
    const struct job_calls *calls;
    struct admin *admin;
    /* Its own, with a copy of the client's arguments. */
    struct admin_request *request;
    struct admin_request *client; /* NULL: it has gone */
    struct arena *arena;
    void *state;   /* the command's, zeroed at first */
    void *prelude; /* of a part that runs before the command's own work */
    enum consistency cl;
    struct names asked; /* the keyspaces and tables that the client has named */
    /* place, tag and host are set at first. */
    struct backup_io io;
    job_function *then;
    /* Not OK: the job has failed, and only winds up. */
    err_t err;
    struct bytes why;
    json_t *warnings;
    uint32_t shortfalls; /* see job_fall_short() */

    struct list tasks;
    uint32_t tasks_count, out_count;
    uint32_t more_steps;        /* the sum of those of the workers */
    struct job_worker *workers; /* by member number */
    uint32_t workers_count;
    int64_t limit; /* of backup_throughput, when it was last looked at */
    /* Other nodes get no steps. */
    bool works_alone;
    /* It is worth a warning if another node does not see the directory. */
    bool needs_all;
    bool has_succeeded; /* in a step */
    uint64_t epoch;     /* the highest that a step has reported */

    /* For backupstatus. */
    const char *phase;
    struct mono_us began;
    uint64_t rows, bytes;
    double done, total;
};

/* Makes the job of a request, which then waits for it. The arguments are "directory" (the
 * location), "tag", "keyspaces", "key_file" and "consistency". Returns NULL after a refusal.
 * Otherwise the caller goes on with job_do(). */
struct job *job_new(struct admin_request *client, const struct job_calls *calls,
                    size_t state_bytes);
/* Does the task with j->io, and calls then() afterwards, whatever its outcome. */
void job_do(struct job *j, enum backup_task task, const char *phase, job_function *then);
/* Does IO_ARCHIVE_SURVEY. */
void job_survey(struct job *j, struct survey *v, job_function *then);
/* Calls then() after that time, or earlier if job_fail() is called. */
void job_pause(struct job *j, int64_t us, job_function *then);
/* Sets j->err, unless it is set. */
void job_fail(struct job *j, err_t err, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
/* Fails the job if its last task has failed. True if the job has failed, now or before. */
bool job_has_failed(struct job *j);
void job_warn(struct job *j, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Warns that the result is less than the user has asked for. The job goes on, and nodetool exits
 * with an error in the end. */
#define job_fall_short(j, ...) ((j)->shortfalls++, job_warn(j, __VA_ARGS__))
/* Ends the job and returns true if job_has_failed(). */
bool job_end_if_failed(struct job *j);
/* Ends the job. It answers with j->err if that is set. Otherwise it answers with the object, whose
 * reference is taken over, and adds "directory", "warnings", "shortfalls" and "nodes": how many
 * have worked. */
void job_end(struct job *j, json_t *answer);

/* Returns a random id of RUN_ID_BYTES digits. */
const char *job_new_id(struct job *j);
/* Returns the id of this node's cluster. */
const char *job_cluster_id(struct job *j);
/* Prepares any backup_io for a task. */
void job_prepare_io(const struct admin *a, struct backup_io *io, enum backup_task task);
/* These keep a document in the node's own state. The first returns false if there is no valid one.
 * The second ignores errors, so a caller must be able to go on from an older document. If its value
 * is NULL, it deletes the document. */
bool job_state_load(struct admin *a, const char *key, codec_members *members, struct arena *arena,
                    void *out);
void job_state_save(struct admin *a, const char *key, codec_members *members, const void *value);

/* --- Tasks: job_work.c ------------------------------------------------------------------------ */

struct job_task *job_add_task(struct job *j, struct step_work work, uint64_t index);
bool job_wants_tasks(const struct job *j);
/* Runs the tasks, until it calls end_work(). */
void job_work(struct job *j);
/* Returns the number of nodes that have done steps. */
uint32_t job_nodes_count(const struct job *j);
void job_free_tasks(struct job *j);
/* Takes the reply to a step. */
void job_step_returned(struct message_bytes *m);

#endif
