/* One shard: its sessions, its part of the data, the machine that joins them. Everything that
 * reaches it is a call here, everything it wants is a message in `out` or output of a session; the
 * driver (server/run, or a simulator) carries them.
 *
 * A turn of the driver: shard_begin_turn(now); session_receive() and shard_message() as things
 * arrive, delivering what is in `out` for this thread's own shards meanwhile; shard_end_turn();
 * shard_send_log(), which hands the log what was written; then the outputs are written to
 * sockets. */
#ifndef SERVER_SHARD_SHARD_H
#define SERVER_SHARD_SHARD_H

#include "server/coord/scan.h"
#include "server/dynamodb/connection.h"
#include "server/shard/cold_reads.h"
#include "server/shard/gate.h"
#include "server/shard/node.h"
#include "server/shard/part.h"
#include "server/shard/shard_runs.h"
#include "storage/log/log_bundle.h"

struct horizons;
struct repair_records;
struct sampler;

enum { SHARD_WRITES = 32, SHARD_PARTS_MAX = 40 };

struct shard {
    struct sender log_sender;
    const struct node *node;
    uint16_t id;
    struct store *store;
    struct execute_host host;
    struct sessions sessions;
    struct dynamodb_connections dynamodb;
    struct message_queue out;
    /* One batch is with the log at a time; what comes meanwhile is the next group. If there was no
     * space for it, it is kept and tried again at log_retry, which is 0 otherwise. */
    struct message_log log;
    /* Asks that what is written be synced (periodic mode), while batches go on. */
    struct message_log log_sync;
    /* Which of the two are out: see shard_priv.h. */
    uint8_t log_out;
    /* In turn.log_line or turn.log_out, or alone. */
    struct list log_item;
    struct mono_us log_retry;
    /* The log is to be synced up to sync_seq, whatever the mode; written_seq was given to the
     * system. */
    uint64_t sync_seq, written_seq;
    /* Lent messages that are answered when their seq is safe: see safe_seq(). */
    struct message_queue waiting;
    /* So many of its writes and counter updates wait at the gate, for their turn or for room. */
    uint32_t queued_writes;
    /* Votes and conditional updates wait for room in their own queue. This is set when one of them
     * has had its turn, and until a write at the gate has had one. */
    bool writes_go_first;
    /* The last mutation that shard_place_attached() has made. */
    struct buf placed;
    /* Messages of a later epoch than the shard's view. They wait for that. */
    struct message_queue early;
    /* Where reads wait while the loop is busy. The shards of a loop have the same. */
    struct gate *gate;
    /* The shard has marked or refused reads lately: until when that counts, and how many it has
     * refused. See overload.h. */
    struct shard_overload {
        bool is_on;
        struct mono_us until;
        uint64_t refused;
    } overload;
    /* Reads that wait for the disk. */
    struct cold_reads cold;
    /* Decides which job writes the data file. */
    struct file_scheduler file;
    struct file_job flush;
    struct flush_job *flush_work; /* while the flush is the writer */
    bool flush_of_copied;         /* it writes what was copied, and nothing that others wait for */
    /* Somebody waits for the next flush, which does not spare clients then. */
    bool flush_now;
    /* No flush begins before this time, as the last one failed. */
    struct mono_us flush_retry;
    /* See shard_cannot_go_on(). */
    bool flush_met_damage, damage_is_said;
    struct file_job purge;
    struct purge_job *purge_work; /* while the purge is the writer */
    bool purge_done;              /* its last step has ended the walk */
    struct mono_us purge_due;
    /* The pace of a background walk. */
    struct {
        int64_t whole_us;      /* the time that a whole walk may take */
        struct mono_us latest; /* when the next step is due in order to keep to that */
        uint32_t scale;        /* the factor on the budget of the step under way */
    } walk;
    /* A purge walk has begun and is not over. */
    bool purge_walking;
    /* Of its last step. */
    err_t purge_err;
    /* Messages that wait for the next walk, and for this one. */
    struct message_queue purge_asks, purge_asked;
    /* For shard_job_share(): the last result of job_pace_share(), and when to ask it again. */
    struct {
        uint64_t requests;
        uint32_t share;
        bool has_clients;
        struct mono_us due;
    } pace;
    /* Compactions and sweeps. */
    struct shard_runs runs;
    /* NULL, or an array with the oldest entry first: see compaction_history.h. */
    struct json_t *compaction_history;
    /* The VERB_DRAIN, which is answered when nothing is left to flush. */
    struct message *draining;
    bool is_drained; /* from that message on, only flushes begin; parts begin nothing new */
    /* Say what may be purged; the store reads them. They come from the records, which are
     * durable. */
    struct horizons *horizons;
    struct repair_records *records;
    /* The epoch of the view, by which most requests are judged. 0: each must be looked at. */
    uint64_t plain_epoch;
    /* All parts, those that have end_turn(), and those that have deadline(). Each turn calls these
     * two. The lists end with a NULL. */
    struct part *parts[SHARD_PARTS_MAX + 1];
    struct part *turn_parts[SHARD_PARTS_MAX + 1], *timed_parts[SHARD_PARTS_MAX + 1];
    /* The node's, until they are changed: see settings.def. */
    int64_t stream_bytes_per_s, inter_dc_bytes_per_s, hints_bytes_per_s;
    int64_t compaction_bytes_per_s;
    /* Is told of reads and writes while somebody wants to know (sampler.h); else NULL. */
    struct sampler *sampler;
    /* Serve VERB_SCAN. */
    struct scans scans;
    /* Writes that wait for the log, those of a turn together, for their latency: a ring, whose
     * newest element takes what comes when it is full. */
    struct shard_writes {
        struct mono_us since;
        /* Of the last of them. */
        uint64_t seq;
        uint32_t count;
        /* Of their table. */
        struct histogram *also;
    } writes[SHARD_WRITES];
    uint32_t writes_first, writes_count;
    /* When the batch that is with the log was sent. */
    struct mono_us log_since;
    /* When the store begins its next period: see admin_metrics.c. */
    struct mono_us period_due;
    /* Holds what system_views.settings shows once some were changed. */
    struct arena shown;
    /* Its own limits, once some were changed. */
    struct request_limits limits;
    struct coord_limits coord_limits;
    /* Likewise guardrails, and what they are in. */
    struct execute_access access;
    struct arena guards;
    /* Messages of shard_flush(), each answered when flush number `seq` has ended. */
    struct message_queue flushing;
    uint64_t flushes_begun, flushes_ended;
    /* Lines for the node's log, which the driver takes: 'E' (an error) or 'I', the text, NUL. */
    struct buf said;
    /* The driver's: something reached the shard in this turn. */
    bool awake;
};

/* Makes a shard, in zeroed memory, of a store that is open and replayed, and which it owns from now
 * on. What an idle shard has no use for, its histograms above all, stays untouched, and so takes no
 * memory. It takes a reference to the view, and has no parts yet. seed: randomness. */
void shard_init(struct shard *s, const struct node *node, uint16_t id, struct store *store,
                struct view *view, uint64_t seed);
/* Frees the shard and its parts, and closes the store. Nothing of them may be lent out any more. */
void shard_free(struct shard *s);

/* --- Parts: see part.h ------------------------------------------------------------------------ */

/* True while the fence() of a part has some requests wait, as ranges that the node has again are
 * being emptied. */
bool shard_is_fenced(const struct shard *s);
/* True if m was sent under a later view than the shard has, or while it is fenced: then the shard
 * keeps it, and takes it again when that is over. */
bool shard_keeps_early(struct shard *s, struct message *m);
/* Takes the requests that waited at the fence, if there are any. */
void shard_open_again(struct shard *s);
/* Adds a part to a shard that has not begun its first turn. The shard owns it from now on. */
void shard_add_part(struct shard *s, struct part *p);
/* Returns the part that has these calls, or NULL. */
struct part *shard_part(const struct shard *s, const struct part_calls *calls);
/* Cancels purges, compactions and sweeps for good, as VERB_DRAIN does. */
void shard_drain_jobs(struct shard *s);
/* Drains all parts, as VERB_DRAIN does. */
void shard_drain_parts(struct shard *s);
bool shard_parts_are_idle(const struct shard *s);
/* Go through the parts of a list, or through those of *shard that have this call. */
#define parts_each(p, list) \
    for (struct part *const *p##_at = (list), *p; (p = *p##_at) != NULL; p##_at++)
#define shard_each_part(p, shard, call) parts_each(p, (shard)->parts) if (p->calls->call)

/* --- Turns ------------------------------------------------------------------------------------ */

void shard_begin_turn(struct shard *s, struct now now);
/* Takes a request to this shard, or the reply to one of its own. */
void shard_message(struct shard *s, struct message *m);
void shard_end_turn(struct shard *s);
/* Aborts if an invariant of its jobs or writes is violated. For tests, after shard_end_turn(). */
void shard_check_invariants(const struct shard *s);
/* True if there is something for the log, which has nothing of the shard's now. */
bool shard_wants_log(const struct shard *s);
/* Hands it over, once shard_wants_log() says so. The shards of a thread share the compressor. */
void shard_send_log(struct shard *s, struct log_compressor *compressor);
/* Does what is due by now. */
void shard_tick(struct shard *s);
/* Returns when shard_tick() must be called at the latest. */
struct mono_us shard_deadline(const struct shard *s);
/* Adds the troubles that the shard has now, which all nodes are to know of. It is called twice a
 * second, outside of the shard's turns. */
void shard_tell_troubles(const struct shard *s, struct troubles *out);

/* --- For what lives in it --------------------------------------------------------------------- */

/* Returns which tokens the shard owns. */
static inline struct token_owner shard_owner(const struct shard *s)
{
    return (struct token_owner){s->id, s->node->topology.shards, s->node->topology.ignore_msb};
}
/* Records in the store, then in the horizons, that ranges were repaired with all replicas. The
 * facts are durable when the log is synced up to *seq; 0: they were known. Full memtables are no
 * obstacle. ERR_DISK_FULL, …: this fact and those behind it are not recorded. */
struct repair_fact;
err_t shard_record_repaired(struct shard *s, const struct repair_fact *facts, size_t count,
                            uint64_t *seq) MUST_USE;
/* True if what is written to that table outlives the machine's power once it is acknowledged. */
bool shard_syncs(const struct shard *s, const struct table *t);
/* Counts a read or write that a part has made of its store, as a replica, among those of the table.
 * A write lasts until the log is synced up to seq. */
void shard_count_read(struct shard *s, const struct table *t);
void shard_count_write(struct shard *s, const struct table *t, uint64_t seq);
/* Shows the parts a mutation that repair or streaming is about to write. An error refuses it. */
err_t shard_note_copy(struct shard *s, struct bytes mutation) MUST_USE;
/* Applies a VERB_WRITE of a part's own in this turn. It comes back as any write does; one that was
 * refused has no seq then. False if there is no room until a flush has gone on: then nothing is
 * done. */
bool shard_write(struct shard *s, struct message *m) MUST_USE;
enum shard_read_outcome {
    SHARD_READ_DONE,    /* it was served, or is parked until its pages are in memory */
    SHARD_READ_PUT_OFF, /* it was answered for its epoch or deadline, or waits for a later epoch */
    SHARD_READ_IS_LONG, /* the trial has failed, and nothing was done with it */
};
/* Serves a VERB_READ now. Unless trial_entries is 0, it does so only if the read needs no more
 * than a budget of so many entries (gate.h). */
enum shard_read_outcome shard_read(struct shard *s, struct message_read *r, uint32_t trial_entries);
/* True if the message that is being served may be parked (cold_reads.h): the value for
 * read_budget.leaves_cold. */
static inline bool shard_may_park(const struct shard *s)
{
    return s->cold.tries < COLD_TRIES_MAX && !s->cold.is_off;
}
/* True if the next room in the memtables is to be left to the writes at the gate. */
static inline bool shard_owes_room(const struct shard *s)
{
    return s->queued_writes && s->writes_go_first;
}
/* Tells the commit log what it may forget. */
void shard_trim_log(struct shard *s);
/* Reads the clock anew, as a turn has only one time. */
static inline struct mono_us shard_clock(const struct shard *s)
{
    return s->node->clock ? s->node->clock().mono : s->host.now.mono;
}
/* Says a line in the node's log, and frees the text. */
void shard_say(struct shard *s, bool is_error, struct buf *text);
/* Returns the share of the time (job_pace.h) for the shard's background jobs. */
uint32_t shard_job_share(struct shard *s);
/* Returns the share for background work on the shard's own thread. Clients wait for all of that, in
 * their sockets, where their latency is not measured. So it is the least while there are any. */
uint32_t shard_loop_share(struct shard *s);
/* Returns the share for a pass over the data file: a copy, or a walk that does not pause. It is at
 * least half, because sweeps wait for a copy and searches for an index, so a slower pass would
 * raise the clients' latency. */
uint32_t shard_pass_share(struct shard *s);
/* Answers a lent message when a purge walk that begins from now on is over. */
void shard_purge(struct shard *s, struct message *m);
/* Returns why the walk's last step failed, once, and has it go on now; else OK. */
err_t shard_walk_failure(struct shard *s);
/* True if the shard's file is damaged, and the node is to stop so that its next start sets the file
 * aside. A node that is alone has nowhere to rebuild from: it serves what it can still read, until
 * a flush fails. */
bool shard_cannot_go_on(struct shard *s);
/* Returns a request to control for a schema change that no client has asked for. The caller says
 * what is to change, and sends it. */
struct message_change shard_own_change(const struct shard *s, struct sender *sender,
                                       struct arena *a);
/* Answers a lent message when the log is synced up to seq, whatever the sync mode. */
void shard_answer_synced(struct shard *s, struct message *m, uint64_t seq);
/* Answers a lent message when all that was written before is in the level or in runs, or a flush
 * has failed. Set flush_now for one that does not spare clients. */
void shard_flush(struct shard *s, struct message *m);

#endif
