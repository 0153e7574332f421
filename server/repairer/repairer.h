/* Repair in a node, on its shard 0: the commands that `nodetool repair` and the scheduler start,
 * the sessions of each (repair/session.h), and this node's part in the sessions of all
 * (repair/replica.h). It carries what these machines want: requests to the repairers of nodes, this
 * one included (VERB_REPAIR), asks of this node's shards (VERB_REPAIR_ASK), whose answers it
 * merges, and rows (VERB_WRITE).
 *
 *   command ─plan (repair_plan.h)─▶ group × table = a session each, some at a time
 *   session ─request─▶ a node's repairer ─▶ replica machine ─ask─▶ its shards ─merged─▶ reply
 *
 * A command ends by itself: its sessions have ended, were cancelled, or the cluster's placement
 * moved under it. What the last REPAIR_COMMANDS_KEPT commands said is kept for those who ask later.
 * Thread: shard 0's. */
#ifndef SERVER_REPAIRER_REPAIRER_H
#define SERVER_REPAIRER_REPAIRER_H

#include "repair/options.h"
#include "repair/replica.h"
#include "server/message/message.h"
#include "server/repairer/streaming/move_plan.h"

struct repair_plan;
struct shard;
struct repairer;

enum {
    /* So many of operators, and as many of the scheduler. */
    REPAIR_COMMANDS_KEPT = 64,
    REPAIR_COMMANDS_ACTIVE_MAX = 32
};

/* Makes the repairer of a node's shard 0, and adds it to the shard's parts. */
struct repairer *repairer_new(struct shard *s);
/* Returns the shard's repairer, or NULL if it is not shard 0. */
struct repairer *repairer_of(const struct shard *s);

/* --- Commands --------------------------------------------------------------------------------- */

enum repair_command_state {
    REPAIR_COMMAND_RUNNING,
    REPAIR_COMMAND_COMPLETED,
    REPAIR_COMMAND_FAILED,
    REPAIR_COMMAND_CANCELLED
};
struct repair_command_info {
    uint32_t number;
    /* A time UUID, which its sessions name as their parent. */
    struct uuid id;
    struct bytes keyspace;
    const struct repair_options *options;
    const struct repair_plan *plan;
    /* The view that the plan was made of. */
    const struct view *view;
    enum repair_command_state state;
    /* True if the scheduler began it, or the rebuilding of a damaged file. */
    bool automatic;
    /* True if it is part of a change of membership. */
    bool moves;
    /* True if every session has all replicas: when such a command completes, the horizon moves. */
    bool all_replicas;
    err_t err;
    /* One line that says why the command failed or was cancelled; else empty. */
    struct bytes error;
    struct now began, ended;
    size_t tables_count, ranges_count, sessions_count, sessions_ended, sessions_failed;
    /* The sum over its sessions so far. */
    struct repair_progress progress;
    /* The lowest second to which its sessions have raised Paxos floors; 0 if one has raised
     * none. */
    int64_t floor_s;
    /* The number of lines that it has said. */
    uint64_t lines;
};
struct repairer_command {
    struct bytes keyspace;
    /* Copied. */
    const struct repair_options *options;
    bool automatic;
    /* The options name all tables and ranges of the same replicas, and that is recorded as one fact
     * of the keyspace, by the last session: see horizon_keyspace_id(). */
    bool is_whole;
    /* What a change of membership wants; MOVE_NONE: the options say what is repaired. */
    enum move_kind move;
    /* Bounds the rows that the command moves, if that is less than the node may move. 0: no
     * bound. */
    int64_t bytes_per_s;
    /* True if the caller adjusts that bound to the clients' latency. */
    bool has_own_pace;
    /* Pieces of large tables that were repaired after this second are left out. 0: none. */
    int64_t fresh_s;
    /* The replicas were made equal up to this time by an earlier command. 0: that is not known. */
    struct wall_us equal_until;
    /* As in struct repair_session_options. */
    bool has_few_rows;
    /* How old Paxos state must be to be purged, instead of paxos_purge_grace_period. 0: that. */
    int64_t floor_age_s;
    /* Is called when a piece has been repaired, and the next one begins. May be NULL. */
    void (*goes_on)(void *ctx);
    /* Is called when the command is over, never before repairer_start() has returned, and not if
     * that refused it. May start another. */
    void (*over)(void *ctx, const struct repair_command_info *info);
    void *ctx;
};
/* Starts a command, and returns OK with its number. If there is nothing to do (the keyspace is
 * empty, or has one replica) the number is 0, *skipped (in the options' arena) says why, and over()
 * is not called. Errors are those of repair_plan_make(), and ERR_OVERLOADED when too many are under
 * way. */
err_t repairer_start(struct repairer *r, const struct repairer_command *c, uint32_t *number,
                     struct uuid *id, struct bytes *skipped, struct fail *fail) MUST_USE;
/* Tells of a command. False if there is none of that number, or it was forgotten. The pointers in
 * *out are valid until the next call of a function of this header. */
bool repairer_info(const struct repairer *r, uint32_t number, struct repair_command_info *out);
/* Tells of one group of a command's plan: how many of its tables have been repaired, and how many
 * bytes were moved. False if there is no such command or group. */
bool repairer_group_info(const struct repairer *r, uint32_t number, size_t group,
                         size_t *tables_done, uint64_t *bytes_moved);
/* Tells of the newest command whose number is less than *number, and sets *number to its number.
 * False if there is none. Begin with UINT32_MAX. */
bool repairer_list(const struct repairer *r, uint32_t *number, struct repair_command_info *out);

/* As Cassandra's ProgressEventType. */
enum repair_line_kind {
    REPAIR_LINE_START,
    REPAIR_LINE_PROGRESS,
    REPAIR_LINE_NOTIFICATION,
    REPAIR_LINE_ERROR,
    REPAIR_LINE_SUCCESS,
    REPAIR_LINE_COMPLETE
};
struct repair_line {
    struct wall_us at;
    enum repair_line_kind kind;
    struct bytes text;
};
/* Returns line n (0, 1, …) of a command. False if it is not said yet; or if it was forgotten: then
 * *forgotten is set, and the next line may still be there. */
bool repairer_line(const struct repairer *r, uint32_t number, uint64_t n, struct repair_line *out,
                   bool *forgotten);
/* Cancels a command, which is over when all that it has sent has come back. ERR_NOT_FOUND if no
 * command of that number runs. */
err_t repairer_cancel(struct repairer *r, uint32_t number) MUST_USE;
/* Changes the bytes_per_s of a command and of its sessions under way. Does nothing if no command of
 * that number runs. */
void repairer_set_rate(struct repairer *r, uint32_t number, int64_t bytes_per_s);

/* True while a command runs. */
bool repairer_is_active(const struct repairer *r);
/* Notes what clients' requests took lately; quiet: while nothing was moved. Copies for a change of
 * members, from this node and to it, go by that. */
void repairer_note_latency(struct repairer *r, int64_t p99_us, uint64_t requests, bool quiet);

/* --- This node's part in the sessions of all nodes -------------------------------------------- */

/* Writes up to max of the sessions that this node takes part in, and returns how many were
 * written. */
size_t repairer_participations(const struct repairer *r, struct repair_replica_session *out,
                               size_t max);
/* True if a session that this node takes part in has some of these ranges of the table. */
bool repairer_is_busy(const struct repairer *r, const struct uuid *table_id,
                      const struct repair_range *ranges, size_t count);

#endif
