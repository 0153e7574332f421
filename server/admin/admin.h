/* The admin interface's machine: one request from its command and arguments to its answer. On
 * control's thread, so a route reads control's gossip, metadata and view directly; what the shards
 * know it asks for with VERB_ADMIN (server/shard/admin_call.h).
 *
 * How a command is added: a row in routes.def and its function in the folder commands. The
 * function either answers at once (admin_answer(), admin_refuse()), or asks (admin_ask_shards() and
 * its kin) and answers from what it gave as `then`, which may ask again:
 *
 *   void route_flush(struct admin_request *r)
 *   {
 *       const char *ks = admin_text(r, "keyspace");
 *       if (ks == NULL)
 *           return admin_refuse(r, 400, "keyspace is required");
 *       admin_ask_shards(r, ADMIN_FLUSH, json_pack("{s:s}", "keyspace", ks), route_flush_done);
 *   }
 *
 * What it answers with is a JSON object, laid out in a comment above the function. A request is
 * answered exactly once. */
#ifndef SERVER_ADMIN_ADMIN_H
#define SERVER_ADMIN_ADMIN_H

#include "server/admin/command.h"
#include "server/control/control.h"
#include "server/execute/log_files.h"
#include "server/shard/admin_call.h"

struct snapshot_list;
struct snapshot_manifest;
struct snapshot_tables;

/* What only the driver can tell of the process and its disk. */
struct admin_process {
    double cpu_s;     /* user and system */
    double started_s; /* wall clock */
    uint64_t rss_bytes, virtual_bytes;
    uint64_t fds, fds_max;
    /* Of the file system of the data directory; both are 0 when they are not known. */
    uint64_t disk_bytes, disk_free_bytes;
    /* Files of the audit log and the full query log that archive_command has failed for, and their
     * bytes. Of these audit_left are not tried again. */
    uint64_t audit_failed, audit_failed_bytes, audit_left;
};

/* What is done with the files of this node's snapshots. Each function is explained in
 * server/backup/files/snapshots.h. */
struct admin_snapshots {
    err_t (*begin)(void *ctx, const char *tag, const struct snapshot_tables *tables,
                   const char **out, struct fail *fail);
    err_t (*end)(void *ctx, const char *directory, const struct snapshot_manifest *manifest,
                 struct bytes cql, struct bytes schema, const char **out, struct fail *fail);
    err_t (*sync_dumps)(const char *directory, struct fail *fail);
    err_t (*sync_places)(void *ctx, const struct snapshot_manifest *manifest, struct fail *fail);
    err_t (*remove)(void *ctx, const char *directory, struct fail *fail);
    bool (*has_trash)(void *ctx, struct arena *a);
    err_t (*empty_trash)(void *ctx, struct fail *fail);
    err_t (*supersede)(void *ctx, const char *directory, struct fail *fail);
    err_t (*remove_tables)(void *ctx, const struct snapshot_manifest *part, struct fail *fail);
    struct snapshot_list (*list)(void *ctx, struct arena *a);
    err_t (*check_listed)(void *ctx, const char *tag, struct fail *fail);
    err_t (*schema)(const char *directory, struct arena *a, struct bytes *out, struct fail *fail);
};

struct admin_query_log_work {
    enum query_log_change { QUERY_LOG_ENABLE, QUERY_LOG_DISABLE, QUERY_LOG_RESET } change;
    struct log_files files;
    void *ctx; /* the driver's */
    int error; /* the result: 0, or an errno */
};

/* What only the driver can do. */
struct admin_driver {
    /* Runs work on a thread that may wait for as long as it likes, and then replies to m, which is
     * control's: for files on disks that may hang. */
    void (*aside)(void *ctx, void (*work)(void *arg), void *arg, struct message *m);
    /* Takes clients again (on), and has control say so once the port is open; or no more. Then it
     * lets go those who are connected: at once (force), or when nothing of theirs is under way. */
    void (*serve_clients)(void *ctx, bool on, bool force);
    /* Puts a line into the log, as a warning or an error. */
    void (*say)(void *ctx, bool is_error, const char *text);
    /* Likewise, as information. */
    void (*inform)(void *ctx, const char *text);
    /* Ends the process as SIGTERM would. */
    void (*stop)(void *ctx);
    /* The node has started, or had nothing to do for ten seconds: memory that this took, or that it
     * keeps for work, can go. */
    void (*rest)(void *ctx);
    /* Sets how much the log tells of a component; "root" stands for those that have no level of
     * their own. A level of NULL means what the configuration says. False when there is no such
     * level, or no room for another component. */
    bool (*set_log_level)(void *ctx, const char *component, const char *level);
    /* Returns [{"name", "level"}]: root first, then each component with a level of its own. */
    json_t *(*log_levels)(void *ctx);
    /* Returns the data directory as an absolute path, which lives as long as the process. */
    const char *(*directory)(void *ctx);
    /* Reads the key and certificates for clients anew. ERR_CONFIG and ERR_INVALID with a message.
     * */
    err_t (*reload_tls)(void *ctx, struct fail *fail);
    /* Returns when the first of these certificates ends, in seconds of the wall clock; INT64_MAX
     * when there are none. */
    int64_t (*tls_end_s)(void *ctx);
    const struct admin_snapshots *snapshots; /* NULL: it keeps none */
    /* Does the task of a struct backup_io (server/backup/commands/backup_io.h), for aside(). */
    void (*backups)(void *io);
    const struct admin_sstables *sstables; /* sstable_work.h; NULL: it reads none */
    /* Does a struct admin_query_log_work, for aside(). */
    void (*change_query_log)(void *work);
    /* Returns how many records the full query log has lost since it was enabled. */
    uint64_t (*queries_lost)(void);
    /* Returns the round-trip time to a member, or -1 if no connection to it is open. */
    int64_t (*round_trip_us)(void *ctx, member_number peer);
};

struct admin_options {
    struct control *control;
    uint16_t lanes;        /* of the node; control's own is the last */
    uint64_t memory_bytes; /* that the process may use */
    /* Gets the replies to what is in admin.out, and calls admin_message() with them. */
    struct sender *sender;
    /* Fills *out. NULL: nothing is known of the process. */
    void (*process)(void *ctx, struct admin_process *out);
    /* May be NULL, and so may each of its functions: what needs it is refused then. */
    const struct admin_driver *driver;
    void *ctx; /* of all these functions */
    /* Where the interface listens, for links from the pages of other nodes. NULL: nowhere. */
    const char *address;
    uint16_t port;
    int64_t auto_snapshot_ttl_us;
    bool lacks_reflinks;         /* snapshots may use them, but the file system has none */
    const struct s3_options *s3; /* only the driver looks into them */
    /* For a continuous backup: where the commit log is, on which disk (NULL: the real one), and how
     * often it is sent. */
    const char *log_directory;
    struct disk *log_disk;
    int64_t log_interval_us;
    /* full_query_logging_options */
    struct log_files query_log;
    bool nodetool_may_archive;
};

struct admin {
    struct admin_options options;
    const struct node *node;
    struct control *control;
    struct message_queue out; /* VERB_ADMIN for the node's endpoints, which the driver carries */
    struct now now;
    struct mono_us started;
    struct list requests;  /* all that are not freed, answered or not */
    size_t requests_bytes; /* the sum of their charged_bytes */
    /* NULL until the first request for MBeans. */
    struct mbean_server *mbeans;
    struct hour *hour;
    struct mono_us hour_due;
    bool hour_busy;                      /* a sample is being taken */
    bool sampled;                        /* there was one */
    uint64_t served;                     /* requests, rows and writes up to the last one */
    bool at_rest;                        /* it was the first, or there were none since */
    const struct guardrails *guardrails; /* those in force */
    struct arena guardrails_in;
    struct mono_us disk_told[2]; /* when the log was last told of a stuffed, and of a full disk */
    json_t *settings;            /* what GET settings tells of the shards: route_settings.c */
    bool clients_off, drained;
    struct mono_us cidr_log_due; /* see cidr_filter_log_line() */
    /* They are off because the node is about to leave its cluster. */
    bool let_go;
    struct mono_us load_due; /* load.c */
    /* The attempts to take the pending automatic snapshots: auto_snapshot.c. */
    struct {
        bool is_running;
        struct mono_us began, retry_due;
        struct buf failure; /* why the last one has left some pending; or empty */
    } attempt;
    /* The shards may keep too much, because the snapshots could not be listed. */
    bool kept_is_untold;
    struct mono_us snapshot_due; /* when the next snapshot expires, or it is to be found out */
    /* The rate limiter of server/backup/commands/pace.h. */
    struct mono_us backup_busy_until;
    /* The backup commands that run here, the steps that this node does for any node's commands,
     * and a counter by which the steps take turns among the shards. */
    struct list backup_jobs;
    uint32_t backup_steps_count, backup_turn;
    /* NULL: there is no continuous backup. It was last looked at in the view of that epoch. */
    struct continuous *continuous;
    uint64_t continuous_epoch;
    /* The options with which the full query log was last enabled, and their memory. */
    struct log_files query_log;
    struct arena query_log_in;
    bool is_changing_query_log;
    /* health_lost_quorums() of this view, which is a reference. Both are NULL at first. */
    json_t *lost_quorums;
    struct view *quorums_view;
    bool is_stopping; /* see admin_stop() */
};

/* Who has sent a request. It is zeroed for the node's own requests. */
struct admin_caller {
    bool is_client;
    bool is_node;   /* a member has relayed the request */
    bool has_token; /* it has sent the admin token, or a proof of it */
    struct address address;
    /* ROLE_NOBODY and no name, unless the client has logged in. The name is in the request's
     * arena. */
    uint32_t role;
    struct bytes name;
};

struct admin_request {
    struct list item;
    struct admin *admin;
    /* What is asked. The connection sets these. */
    enum admin_method method;
    /* An object. A query gives strings, and arrays of strings where a name comes twice; a body
     * gives any JSON. */
    json_t *args;
    /* What a proof of the token begins with that comes next on the same connection; NULL: no
     * connection has asked. See http.h. */
    const char *nonce;
    /* Is called once, when the request is answered. The callee frees it, now or later. */
    void (*done)(void *ctx, struct admin_request *r);
    void *ctx;
    /* NULL, or the password that came with it is being checked: see login.h. */
    struct admin_login *login;
    size_t charged_bytes; /* see arguments.h */
    /* It comes from a role whose permissions are limited. */
    bool is_restricted;
    struct admin_caller caller;
    /* admin_begin() sets it, if the name and the method are right. */
    const struct admin_command *command;
    /* The arguments as they were logged, until the command's end is logged: see command_log.h. */
    struct bytes logged_text;
    /* The answer. */
    bool answered;
    uint32_t status;
    const char *content_type;
    struct buf body;
    /* Tells the user how the arguments were understood. If it is not empty, it is added to the
     * answer as "_note", or to the message of a refusal. */
    struct buf note;
    /* What belongs to the route. */
    struct arena arena;
    void *state; /* of any kind, in the arena for example */
    /* `then` is called though nobody waits any more, as there is something to end. */
    bool goes_on;
    json_t *kept; /* a reference that is dropped with the request */
    /* NULL, or it is called before the request is freed, to free what the state holds. */
    admin_route *clean_up;
    struct relay *relay; /* belongs to relay.h */
    /* These belong to directories.h. */
    struct directory_steps *directory_steps;
    bool holds_directories;
    /* The question that is being asked, or was last. There are answers_count answers when `then` is
     * called, in the order of the endpoints. */
    struct message_admin *answers;
    uint32_t answers_count;
    struct gather asked;
    admin_route *then;
    struct mono_us sleeps_until; /* see admin_sleep(); 0: it does not sleep */
    uint32_t delivering;         /* admin_message() is within `then` */
};

void admin_init(struct admin *a, const struct admin_options *o, struct now now);
/* Ends all requests without an answer. It may be called when nothing is lent out any more, or when
 * nobody is left who could touch it. */
void admin_free(struct admin *a);
/* Is told that the node stops. Backup commands and their steps end, and give the driver no further
 * work. */
void admin_stop(struct admin *a);
/* At a clean stop, the continuous backup gets the rest of the commit log. The driver calls
 * admin_keep_archiving() before admin_stop(), and admin_close_archive() when no more writes can
 * arrive. It then waits while admin_is_archiving(), for at most ADMIN_CLOSE_ARCHIVE_US. These are
 * in server/backup/commands/continuous.c. */
enum { ADMIN_CLOSE_ARCHIVE_US = 10 * 1000 * 1000 };
void admin_keep_archiving(struct admin *a);
void admin_close_archive(struct admin *a, struct now now);
bool admin_is_archiving(const struct admin *a);
/* Does what is due: samples, snapshots that expire, the load for gossip, requests that sleep. It
 * must be called at admin_deadline() at the latest. */
void admin_tick(struct admin *a, struct now now);
/* Lets the clients go when control says that the node is about to leave its cluster, and takes them
 * again when it stays after all. */
void admin_see_to_clients(struct admin *a, struct now now);
/* Follows the setting of the continuous backup, and notes when the schema changes. It is called in
 * each turn, and is in server/backup/commands/continuous.c. */
void admin_see_to_backup(struct admin *a, struct now now);
/* Logs the quorums that a new view has lost or regained. It is called in each turn. */
void admin_see_to_quorums(struct admin *a);
/* Returns the reply to ADMIN_RECOVERY (server/shard/admin_recovery.h). */
struct bytes admin_recovery_window(struct admin *a, struct now now, struct arena *arena);
struct mono_us admin_deadline(const struct admin *a);
/* Calls then() at the given time, as it would be called after a question. The sleep ends early when
 * the client goes away, and at admin_wake() or admin_wake_all(). */
void admin_sleep(struct admin_request *r, struct mono_us until, admin_route *then);
void admin_wake(struct admin_request *r);
void admin_wake_all(struct admin *a);
/* Takes the reply to a message that came from a->out, or a VERB_BACKUP or VERB_RELAY of any
 * node. */
void admin_message(struct admin *a, struct now now, struct message *m);

/* Is control_listener.check_loss. The driver carries what is in a->out afterwards. */
bool admin_check_loss(struct admin *a, struct now now, const struct schema *was,
                      const struct schema *is, struct message_change *m);

/* Returns an empty request, in which the caller fills in method, args (which belong to the request
 * from then on), done and ctx. */
struct admin_request *admin_request_new(struct admin *a);
/* Returns a request that no client waits for, and that is never answered. It takes over the
 * reference to args, and lives until admin_request_free(). */
struct admin_request *admin_request_of_own(struct admin *a, json_t *args, admin_route *clean_up);
/* Runs a command of routes.def. The request's done() is called within this call, or later. A name
 * that is unknown and a wrong method are answered with an error. */
void admin_begin(struct admin_request *r, struct now now, struct bytes command);
/* Says that nobody waits for the request any more: done() is not called after this. Its memory is
 * freed at once, or when nothing of it is lent any more. */
void admin_request_free(struct admin_request *r);

/* --- For routes ------------------------------------------------------------------------------- */

/* Answers 200 with that object, whose reference is taken over. NULL, which means that there was no
 * memory for it, is answered with 500. */
void admin_answer(struct admin_request *r, json_t *object);
/* Answers the same way with another status. */
void admin_answer_status(struct admin_request *r, uint32_t status, json_t *object);
/* Answers with r->body as it stands. The content type must be a static string. */
void admin_answer_text(struct admin_request *r, uint32_t status, const char *content_type);
/* Answers {"error": "one line"}. The status is 400 for what the asker did wrong, 404 for what is
 * not there, 409 for what excludes it now, 501 for what is not built yet, 503 for what may come
 * right by itself, and else 500. */
void admin_refuse(struct admin_request *r, uint32_t status, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* Refuses with the status that follows from err. The message is that of its struct fail, and may be
 * empty. */
void admin_refuse_err(struct admin_request *r, err_t err, struct bytes message);

/* Returns an argument as text, which lives as long as r. NULL when it is not there (or a JSON
 * null), or not a text; a number or bool of a JSON body counts as its text. */
const char *admin_text(struct admin_request *r, const char *name);
/* True if the argument is true, "true", "1", "yes" or the empty text ("?full"). */
bool admin_flag(struct admin_request *r, const char *name);
/* Sets *out to a number, or to fallback when the argument is not there. When it is no number, or
 * not within least … most, the request is refused, and false returned. */
bool admin_number(struct admin_request *r, const char *name, int64_t fallback, int64_t least,
                  int64_t most, int64_t *out);
/* Sets *out, in r's arena, to the texts of a list; one text is a list of one. Returns their
 * count. */
size_t admin_list(struct admin_request *r, const char *name, const char *const **out);

/* These ask endpoints, one shard or all shards, one question at a time. The reference to args,
 * which may be NULL, is taken over, and each endpoint gets a copy. then() is called when all have
 * answered. Their answers are in r->answers until the next question or the end of the request. */
void admin_ask(struct admin_request *r, const uint16_t *endpoints, uint32_t count,
               enum admin_call_kind call, json_t *args, admin_route *then);
void admin_ask_shard(struct admin_request *r, uint16_t shard, enum admin_call_kind call,
                     json_t *args, admin_route *then);
void admin_ask_shards(struct admin_request *r, enum admin_call_kind call, json_t *args,
                      admin_route *then);
/* Adds data to each of the questions that have just been asked. It must live as long as r. */
void admin_lend(struct admin_request *r, struct bytes data);
/* Has the driver run work, aside from control's thread; then() is called when that is done. arg
 * belongs to the work meanwhile. */
void admin_do_aside(struct admin_request *r, void (*work)(void *arg), void *arg, admin_route *then);
/* Likewise for each element of an array, all at the same time. */
void admin_do_aside_each(struct admin_request *r, void (*work)(void *arg), void *first,
                         size_t bytes, uint32_t count, admin_route *then);
/* True if an endpoint has answered the last question with an error. The first one is then the
 * answer to the request. */
bool admin_refuse_failed(struct admin_request *r);
/* The last step of a route that returns no result: answers {}, unless admin_refuse_failed(). */
void admin_answer_done(struct admin_request *r);
/* Returns the sum of a number over the results of all answers, which are objects; where it is
 * missing it counts as 0. */
json_int_t admin_sum(const struct admin_request *r, const char *name);

#endif
