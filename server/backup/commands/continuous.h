/* A node's part in a continuous backup, whose setting is in the metadata log. Two loops run on
 * admin requests of their own: one sends the commit log and the states of the cluster
 * (continuous_log.c), and one takes base backups and removes expired ones (continuous_bases.c). See
 * server/backup/FORMAT.md. */
#ifndef SERVER_BACKUP_COMMANDS_CONTINUOUS_H
#define SERVER_BACKUP_COMMANDS_CONTINUOUS_H

#include "server/admin/admin.h"
#include "server/backup/commands/backup_io.h"
#include "server/backup/documents/progress.h"
#include "server/backup/documents/setting.h"
#include "server/shard/admin_recovery.h"

/* Returns the cluster's setting in the arena, or NULL if it has none. */
const struct backup_setting *continuous_setting(const struct admin *a, struct arena *arena);

struct continuous_health {
    const struct backup_setting *setting;
    /* The newest moment to which all keyspaces can be restored, and when the newest base with all
     * of them began. Both are 0 before the first base. */
    int64_t restorable_ms, base_ms;
    /* It ends with the newest moment that the logs cover, and has no gap in any node's log. */
    struct recovery_window window;
    const char *problem; /* on any node; NULL if all is well */
};
/* Returns false if the cluster has no continuous backup. */
bool continuous_health(const struct admin *a, struct arena *arena, struct continuous_health *out);
/* Returns {"directory", "keep_s", "base_interval_s", "by_volume", "sent_ms": up to when this node's
 * log is sent, "unsent_bytes", "restorable_ms", "base_ms", "problem"}, or null. */
json_t *continuous_status(const struct admin *a, struct arena *arena);

/* True if the keyspace has tables, and too few replicas are up to read all of it at that level. */
bool continuous_is_unavailable(const struct admin *a, struct bytes keyspace, enum consistency cl);
/* Is told that a command on this node has completed a base. */
void continuous_note_base(struct admin *a, const char *location, const struct manifest_head *base);
/* True if this node is sending its log for the setting with that id. */
bool continuous_is_sending(const struct admin *a, const char *id);
/* True if this node knows a schema that it is about to archive. */
bool continuous_is_sending_state(const struct admin *a);

/* Has the log sent now. Returns up to when it has been sent, or INT64_MAX if waiting is useless
 * because there is no continuous backup, or the location fails. */
int64_t continuous_hurry(struct admin *a);

/* --- For the two loops ------------------------------------------------------------------------ */

/* The state of the cluster at an epoch, until it is sent. */
struct noted_state {
    struct list item;
    uint64_t epoch;
    int64_t ms;
    struct cluster_state value;
    struct arena arena;
};

struct continuous_loop {
    struct admin_request *request; /* NULL: it has ended */
    struct backup_io io;
    json_t *problem; /* NULL: its last attempt succeeded */
};

struct continuous {
    struct admin *admin;
    /* NULL: it has been turned off, or another one has taken its place, and the loops end. */
    const struct backup_setting *setting;
    struct bytes encoded_setting;
    const char *host;
    /* It also keeps the earlier versions of the setting, because a running task may use them. */
    struct arena arena;
    struct continuous_loop log, bases;

    struct archive_progress progress;
    struct list states;
    size_t states_bytes;
    /* The round that is being sent goes to this position and time; 0: there is none. */
    struct commitlog_position round_end;
    int64_t round_ms, asked_ms; /* the second: when the commit log was last asked for its end */
    bool is_lost;               /* the log cannot be sent from where it is */
    json_int_t unsent_bytes;
    /* For the chunks that are sent at once: backup_uploads_max() of them. */
    struct backup_io *chunks;
    /* If the node stops, the log is sent until this time. */
    struct mono_us sends_until;
    /* When the stopping node took its last write at the latest, or zero. */
    struct now closed;

    /* At the last epoch: the keyspaces whose tables had no durable writes, and the host ids of the
     * nodes that were down while too few replicas of some range were up. */
    struct names unlogged, awaited;

    struct catalog catalog;
    struct names left_out; /* of the newest complete base */
    struct mono_us bases_due;
    struct admin_request *command; /* NULL, or the backup or removal that is running */
    bool command_failed;
};

/* True if the loop has ended, because the setting is gone or the node stops. */
bool continuous_has_ended(struct continuous *c, struct continuous_loop *loop);
/* Prepares any backup_io for a task in the location of the setting. */
void continuous_prepare_io(const struct continuous *c, struct backup_io *io, enum backup_task task);
void continuous_do(struct continuous *c, struct continuous_loop *loop, enum backup_task task,
                   admin_route *then);
/* Takes over the reference, which may be NULL. A new problem goes into the server log. */
void continuous_set_problem(struct continuous *c, struct continuous_loop *loop, json_t *problem);

/* continuous_health.c: tells the other nodes of the progress and the problem. */
void continuous_announce(struct continuous *c);
/* Returns the size of the logs that all members have archived since the newest base. */
uint64_t continuous_log_bytes(const struct continuous *c);
/* Returns the first moment from which no member knows of a gap in its log, or 0 without a base. */
int64_t continuous_earliest_ms(const struct continuous *c);
/* Is called at each epoch. True if the logs will never have all writes since the last base,
 * although no node has lost a part of its own. */
bool continuous_is_broken_by_epoch(struct continuous *c);

/* continuous_log.c */
void continuous_log_begin(struct continuous *c);
/* Returns the placement of a keyspace whose writes are archived. Returns NULL for a system
 * keyspace, and for one without tables or without durable writes. */
const struct placement *continuous_logged_placement(const struct view *v,
                                                    const struct keyspace *ks);
/* Notes the state of the present view. */
void continuous_log_note_state(struct continuous *c);
void continuous_log_free(struct continuous *c);
/* Has the commit log delete all that it keeps for a backup. */
void continuous_log_release(struct admin *a);

/* continuous_bases.c */
void continuous_bases_begin(struct continuous *c);

#endif
