/* Automatic repair in a node, on its shard 0: it carries what repair/schedule.h decides. It makes
 * units of the view (a table, and ranges of it with the same replicas), reads when they were last
 * repaired from this node's own records, starts commands at the repairer (repairer.h), and takes
 * the requests for permits to other nodes and back (VERB_REPAIR, whose first byte is
 * AUTO_REPAIR_REQUEST).
 *
 * It begins with the settings of helenus.yaml. What an operator changes is kept in the node's
 * state, and wins at the next start. Thread: shard 0's. */
#ifndef SERVER_REPAIRER_AUTO_REPAIR_H
#define SERVER_REPAIRER_AUTO_REPAIR_H

#include "repair/schedule.h"
#include "repair/session.h"
#include "server/shard/admin_call.h"

struct shard;
struct repairer;
struct auto_repair;

enum { AUTO_REPAIR_REQUEST = 0x80, AUTO_REPAIR_TEXT_MAX = 512 };

/* What the rows REPAIR of server/config/options.def set. */
struct auto_repair_settings {
    int64_t enabled, threads, parallel_count, parallel_percent, max_retries;
    int64_t check_interval_s, task_min_s, min_interval_s, start_delay_s, session_timeout_s,
        retry_backoff_s;
    int64_t throughput, latency_factor_tenths;
    char ignore_dcs[AUTO_REPAIR_TEXT_MAX], windows[AUTO_REPAIR_TEXT_MAX];
};
/* Sets all to what holds without a configuration. */
void auto_repair_settings_init(struct auto_repair_settings *s);
/* Sets one by its name or an alias of it, and *name_out (may be NULL) to its first name.
 * ERR_INVALID: there is no such setting, or the value does not fit it; *fail says which. */
err_t auto_repair_setting_set(struct auto_repair_settings *s, struct bytes name, struct bytes value,
                              const char **name_out, struct fail *fail) MUST_USE;
/* Returns setting i (0, 1, …), its value appended as auto_repair_setting_set() takes it. False if
 * there are no more. */
bool auto_repair_setting_show(const struct auto_repair_settings *s, size_t i, const char **name,
                              const char **help, struct buf *value);

/* Makes the automatic repair of a node's shard 0, and adds it to the shard's parts, behind r. */
void auto_repair_new(struct shard *s, struct repairer *r);
/* Returns the shard's automatic repair, or NULL if it is not shard 0. */
struct auto_repair *auto_repair_of(const struct shard *s);
/* True for a VERB_REPAIR that automatic repair answers, and not the repairer. */
bool auto_repair_serves(const struct message *m);

/* --- What an operator does -------------------------------------------------------------------- */

/* admin_auto.c: answers a question of the admin interface. False if it is not about automatic
 * repair. */
bool auto_repair_admin(struct auto_repair *a, struct shard *s, struct message_admin *m);
/* admin_ages.c: answers ADMIN_REPAIR_AGES. */
void auto_repair_ages(const struct auto_repair *a, struct shard *s, struct message_admin *m);

const struct auto_repair_settings *auto_repair_settings(const struct auto_repair *a);
/* Changes a setting now and for the next starts. Errors are those of auto_repair_setting_set(), and
 * what the disk says: then the setting is changed, but not kept. */
err_t auto_repair_change(struct auto_repair *a, struct bytes name, struct bytes value,
                         struct fail *fail) MUST_USE;
/* Pauses or resumes, now and for the next starts. Errors are what the disk says. */
err_t auto_repair_pause(struct auto_repair *a, bool paused) MUST_USE;
/* Calls schedule_force(), and sets *count to the number of units: those of a table, of all tables
 * of the keyspace if `table` is empty, or all there are if `keyspace` is empty too. */
err_t auto_repair_force(struct auto_repair *a, struct bytes keyspace, struct bytes table,
                        enum schedule_forcing which, size_t *count, struct fail *fail) MUST_USE;

struct auto_repair_unit {
    uint64_t key;
    /* It is of all tables of its keyspace: the id is horizon_keyspace_id(), and the name "*". */
    bool is_whole;
    /* It is of the table of rounds, which has units even where this node is the only replica. */
    bool is_rounds;
    struct uuid table_id;
    struct bytes keyspace, table;
    struct repair_range *ranges;
    size_t ranges_count;
    /* Ascending. */
    member_number *replicas;
    size_t replicas_count;
};
/* Tells the schedule of the repairs that operators and other nodes have recorded here. This also
 * happens by itself, once in each repair_check_interval. */
void auto_repair_refresh(struct auto_repair *a);
/* Says how automatic repair is doing. False while this node is no member: then only the settings
 * count. */
bool auto_repair_stats(const struct auto_repair *a, struct schedule_stats *out);
/* Returns the second from which a table that was never repaired counts as unrepaired. */
int64_t auto_repair_born_s(const struct auto_repair *a, const struct table *t);
/* Calls `each` for all units of this node. */
void auto_repair_list(const struct auto_repair *a,
                      void (*each)(void *ctx, const struct auto_repair_unit *u,
                                   const struct schedule_shown *x),
                      void *ctx);

/* --- auto_repair_units.c: pure, of a view ----------------------------------------------------- */

/* Returns when the table was created, or 0 if its id is no time UUID. A table of rounds that was
 * reserved counts from its first use. */
int64_t auto_repair_created_s(const struct table *t);

struct auto_repair_plan {
    struct auto_repair_unit *units;
    /* As many as units. repaired_s is left to the caller. */
    struct schedule_unit *of_schedule;
    size_t count;
    /* How many tables they are of. */
    size_t tables;
};
/* Makes all units that this node replicates, in the arena. Nodes of the datacenters ignored_dcs
 * (names set apart by commas) begin none. since_s says when automatic repair was first on here:
 * nothing counts as unrepaired for longer. With is_scheduled, a keyspace of more than
 * AUTO_REPAIR_TABLES_FEW tables has units of them all, unless a table is not to be repaired; only
 * those that are more urgent than most have units of their own besides. Without it, there are no
 * units that have only one replica. */
enum { AUTO_REPAIR_TABLES_FEW = 32 };
void auto_repair_plan_make(const struct view *v, const char *ignored_dcs, int64_t since_s,
                           bool is_scheduled, struct arena *a, struct auto_repair_plan *out);

#endif
