/* A node's part in a continuous backup, whose setting is in the metadata log. Two loops run on
 * admin requests of their own: one sends the commit log and the states of the cluster
 * (continuous_log.c), and one takes base backups and removes expired ones (continuous_bases.c). See
 * server/backup/FORMAT.md. */
#ifndef SERVER_BACKUP_COMMANDS_CONTINUOUS_H
#define SERVER_BACKUP_COMMANDS_CONTINUOUS_H

#include "server/admin/admin.h"
#include "server/backup/commands/backup_io.h"

/* Returns a new reference to the cluster's setting, or NULL if it has none. */
json_t *continuous_setting(const struct admin *a);
/* Returns a text for nodetool health, or NULL if all is well. */
json_t *continuous_problem(const struct admin *a);
/* Returns {"directory", "keep_s", "base_interval_s", "sent_ms": up to when this node's log is sent,
 * "unsent_bytes", "problem"}, or null. */
json_t *continuous_status(const struct admin *a);
/* True if this node is sending its log for the setting with that id. */
bool continuous_is_sending(const struct admin *a, const char *id);

/* --- For the two loops ------------------------------------------------------------------------ */

/* The state of the cluster at an epoch, until it is sent. */
struct noted_state {
    struct list item;
    uint64_t epoch;
    int64_t ms;
    json_t *json;
    struct buf schema, roles;
};

struct continuous_loop {
    struct admin_request *request; /* NULL: it has ended */
    struct backup_io io;
    json_t *setting; /* what io points into */
    json_t *problem; /* NULL: its last attempt succeeded */
};

struct continuous {
    struct admin *admin;
    /* NULL: it has been turned off, or another one has taken its place, and the loops end. */
    json_t *setting;
    json_t *host;
    struct continuous_loop log, bases;

    /* What the node's state keeps: {"id": of the setting, "segment", "offset", "part", "from_ms":
     * how far the log is sent; "epoch": of the last state that is sent; "lacks_state": a later one
     * is not; "gap_ms": the end of the last part of the log that was lost}. */
    json_t *progress;
    struct list states;
    size_t states_bytes;
    /* The round that is being sent goes to this position and time; 0: there is none. */
    struct commitlog_position round_end;
    int64_t round_ms, asked_ms; /* the second: when the commit log was last asked for its end */
    bool is_lost;               /* the log cannot be sent from where it is */
    json_int_t unsent_bytes;

    /* The newest complete base began at this time, as far as this node knows. */
    int64_t base_ms;
    struct mono_us bases_due;
    struct admin_request *command; /* NULL, or the backup or removal that is running */
    bool command_failed;
};

/* True if the loop has ended, because the setting is gone or the node stops. */
bool continuous_has_ended(struct continuous *c, struct continuous_loop *loop);
void continuous_do(struct continuous *c, struct continuous_loop *loop, enum backup_task task,
                   admin_route *then);
/* Takes over the reference, which may be NULL. A new problem goes into the server log. */
void continuous_set_problem(struct continuous *c, struct continuous_loop *loop, json_t *problem);

/* continuous_log.c */
void continuous_log_begin(struct continuous *c);
/* Notes the state of the present view. */
void continuous_log_note_state(struct continuous *c);
void continuous_log_free(struct continuous *c);
/* Has the commit log delete all that it keeps for a backup. */
void continuous_log_release(struct admin *a);

/* continuous_bases.c */
void continuous_bases_begin(struct continuous *c);

#endif
