/* What the repairer's files share: repairer.c (messages), repairer_gather.c (asks of this node's
 * shards), repairer_pace.c (how fast these are answered), repairer_command.c (commands and what
 * they say), repairer_history.c (rows of system_distributed), admin_repair.c and vtables_repair.c
 * (what operators see). */
#ifndef SERVER_REPAIRER_REPAIRER_PRIV_H
#define SERVER_REPAIRER_REPAIRER_PRIV_H

#include "cql/base/list.h"
#include "repair/pace.h"
#include "server/coord/coord.h"
#include "server/repairer/repair_plan.h"
#include "server/repairer/repair_shard.h"
#include "server/repairer/repairer.h"
#include "server/shard/admin_call.h"
#include "server/shard/admin_metrics.h"
#include "server/shard/shard.h"

struct repair_history;

struct repairer {
    struct part part;
    struct shard *shard;
    struct repair_replica *replica;
    struct list gathers;  /* struct merged_ask */
    struct list sessions; /* struct repair_run */
    struct list commands; /* struct command, newest first */
    uint32_t commands_count, active_count, sessions_count, last_number;
    uint32_t late_count; /* sessions that wait for another repair to end */
    /* VERB_REPAIR for which this node was not ready, until it is or head.seq has come: whoever is
     * far away need not ask again and again. */
    struct message_queue waiting;
    struct repair_history *history;
    struct repairer_stats stats;
    /* See repairer_pace.c. Answers are made, of which none is begun before `rest`; `resting` wait
     * for that. */
    struct pace pace;
    bool members_change;
    uint32_t answering;
    struct mono_us rest;
    struct message_queue resting;
};

struct command;

/* A session under way. */
struct repair_run {
    struct list item; /* of repairer.sessions */
    struct repairer *repairer;
    struct repair_session *machine;
    struct command *command;
    /* Indices into the command's plan, and how many tables behind that one it compares too. */
    size_t group, table, others;
    /* Its piece of the group began behind `after`. */
    struct token after, end;
    uint8_t grid_bits;
    /* Of the first of the sessions that have followed each other: the history has one row for
     * all. */
    struct uuid first_id;
    /* Requests that wait for others to be answered first: struct send. */
    struct list held;
    /* The number of requests on their way; asking: of them those that are not rows, by
     * participant. */
    uint32_t out;
    uint32_t asking[REPLICAS_MAX];
    /* True if the session goes on at the end of the turn: it is new, was answered, has waited long
     * enough, or was cancelled. */
    bool due;
    struct uuid id;
    /* A static text that says why it was cancelled, or NULL if its outcome says it. */
    const char *why;
};

/* A request of a session, held or on its way. */
struct send {
    struct sender sender;
    struct list held; /* of repair_run.held */
    struct repair_run *run;
    struct repair_request request;
    union {
        struct message_bytes bytes; /* its request is the session's memory */
        struct message_write write;
    };
};

/* repairer.c */
static inline struct coord_env *repairer_env(const struct repairer *r)
{
    return &r->shard->host.coord;
}
/* Answers a VERB_REPAIR, and takes over the reply, which is freed if `to` is NULL. */
void repairer_answer(struct repairer *r, struct message_bytes *to, err_t err, struct buf *reply);
/* Looks whether those who wait can be answered now. */
void repairer_serve_waiting(struct repairer *r);
/* Returns the grid (repair_plan.h) that keeps this node's data in a session within
 * repair_session_size; 0 if the ranges need no division, or the table is gone. */
uint8_t repairer_grid_bits(const struct repairer *r, const struct uuid *table_id,
                           const struct repair_range *ranges, size_t count);
/* Makes a session, which asks for the first time at the end of this turn or the next. */
struct repair_run *repair_run_start(struct repairer *r, struct command *c, size_t group,
                                    size_t table, size_t others, const struct repair_piece *piece);
/* Cancels a session, which ends when all that it has sent has come back. why: see repair_run. */
void repair_run_cancel(struct repair_run *x, const char *why);

/* admin_repair.c: answers a question of the admin interface. False if it is not about repairs. */
bool repairer_admin(struct repairer *r, struct message_admin *m);

/* vtables_repair.c: adds the tables of system_views that tell of repairs. */
void vtables_add_repairs(struct shard *s);

/* repairer_gather.c: puts an ask to the shards that it concerns, and when all have answered sends
 * the merged answer to `to`; the replica machine is told instead if that is NULL. The ask is
 * copied. */
void gather_start(struct repairer *r, const struct repair_ask *ask, struct message_bytes *to);

/* repairer_pace.c */
void repairer_pace_init(struct repairer *r);
void repairer_pace_view_changed(struct repairer *r);
/* True if m, which wants this ask of the shards, is kept until repairer_pace_next() returns it.
 * Else repairer_pace_answered() must follow, with the size of the answer. */
bool repairer_pace_keeps(struct repairer *r, const struct repair_ask *ask, struct message_bytes *m);
void repairer_pace_answered(struct repairer *r, const struct repair_ask *ask, size_t bytes);
/* Returns the next VERB_REPAIR that may go on by now, or NULL. */
struct message *repairer_pace_next(struct repairer *r);
struct mono_us repairer_pace_deadline(const struct repairer *r);

/* repairer_command.c */
/* Tells the command that a session of it has ended. x is no longer among the repairer's sessions,
 * and is freed afterwards. */
void command_session_over(struct command *c, struct repair_run *x,
                          const struct repair_outcome *outcome);
const struct repair_plan *command_plan(const struct command *c);
const struct repair_options *command_options(const struct command *c);
const struct view *command_view(const struct command *c);
enum move_kind command_move(const struct command *c);
int64_t command_floor_age_s(const struct command *c);
struct wall_us command_equal_until(const struct command *c);
bool command_has_few_rows(const struct command *c);
/* True if the command's sessions are recorded as one. Then *frozen_s is the earliest freeze of
 * those that have ended, and *is_last says whether all others have, and well. */
bool command_is_whole(const struct command *c, bool *is_last, int64_t *frozen_s);
struct uuid command_id(const struct command *c);
/* Returns how many bytes a second each of its sessions may move now; 0: any. Those that run share
 * what the node and the command may. */
int64_t command_session_rate(const struct command *c);
/* Returns the memory that one session of that group may take. */
size_t command_session_memory(const struct command *c, size_t group);
/* Returns repair_session_options.is_gentle for it. */
bool command_is_gentle(const struct command *c, size_t group);
struct bytes command_keyspace(const struct command *c);
/* Begins sessions again that another repair was in the way of, and says when the next is due. */
void commands_tick(struct repairer *r);
struct mono_us commands_deadline(const struct repairer *r);
/* Cancels the commands and sessions whose tables or replicas are no longer what they were. */
void commands_view_changed(struct repairer *r);
/* Cancels all commands. */
void commands_drain(struct repairer *r);
/* Forgets the oldest commands that have ended, but for REPAIR_COMMANDS_KEPT. */
void commands_trim(struct repairer *r);
void commands_free(struct repairer *r);

/* repairer_recent.c: sets the hints in *o. equal_until is that of the session's command. */
void repairer_choose_hints(const struct repairer *r, struct wall_us equal_until,
                           struct repair_session_options *o);

/* repairer_log.c: logs the result of a command that has ended. */
void repairer_log_result(struct repairer *r, const struct repair_command_info *info);

/* repairer_history.c: writes what became of commands and sessions into system_distributed. As in
 * Cassandra, what cannot be written is lost. */
struct repair_history *history_new(struct repairer *r);
void history_free(struct repair_history *h);
/* True if no write is under way. */
bool history_is_idle(const struct repair_history *h);
void history_command_began(struct repair_history *h, const struct command *c);
/* error says why the command failed; NULL if it completed. */
void history_command_ended(struct repair_history *h, const struct command *c, const char *error);
void history_session_began(struct repair_history *h, const struct command *c, size_t group,
                           size_t table, const struct uuid *id);
/* error: likewise. */
void history_session_ended(struct repair_history *h, const struct command *c, size_t table,
                           const struct uuid *id, const char *error);

#endif
