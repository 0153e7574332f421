/* The scheduler of a busy event loop: decides in which order it serves reads, and writes that have
 * to wait. The shards of a loop compete for its thread, so they share one gate.
 *
 * A loop that keeps up serves each read on arrival, and the gate costs it a few comparisons.
 * Otherwise reads are queued here, so that writes and replies can overtake them. The loop is busy
 * after a turn with many rows, or after a long turn. The next read is chosen in three steps:
 *
 * 1. The role that has used the least time in proportion to its shares goes next (start-time fair
 *    queueing: Goyal, Vin and Cheng, 1996). A role that is idle saves up nothing.
 * 2. Within that role, short reads go before long ones. Long reads still get a ninth of its time.
 * 3. Short reads have a line for each shard, and these take turns. Long reads have one line.
 *
 * Nobody knows in advance whether a read is short. It is tried with a small budget, and moves to
 * the line of long reads if that is not enough. A long request is a sequence of *slices*: the
 * chunks that a replica reads, the large replies that its coordinator processes, and the time for
 * its functions (server/execute/slices.h). The slices of up to GATE_LONG_REQUESTS requests take
 * turns, or of fewer if their chunks are large or they need much time. Further requests wait before
 * their first slice, so that an overload neither makes all requests time out together nor exhausts
 * the memory.
 *
 * Each line decides for itself which reads it refuses (gate_line.h). An overload therefore hits the
 * roles that ask for more than their share, and long reads do not get short ones refused.
 *
 * Writes are queued while they have to wait for room (storage/admission.h), and while a role with
 * other than the default shares is active. They have a line for each shard, which takes turns with
 * those of short reads, and they are never refused. When flushes cannot keep up, the limit is the
 * room in the memtables and not the time. The last of that room is therefore kept for the role with
 * the most shares, and the others get only their proportion of the bytes that it writes. Paxos
 * votes wait for room elsewhere, and take turns with the writes here (shard_owes_room()).
 *
 * What repair reads is not queued here, but the loop's shards share its time: after a slice of it
 * the turn ends, and repair rests for as long as it has been asked to.
 *
 * Pure. Thread: the loop's. */
#ifndef SERVER_SHARD_GATE_H
#define SERVER_SHARD_GATE_H

#include "cql/base/list.h"
#include "server/shard/gate_line.h"

enum {
    /* A loop is behind when a read has waited, or a turn has lasted, for longer. */
    GATE_BEHIND_US = 50 * 1000,
    /* The default of gate.short_entries, and the bytes that cost as much as one entry. */
    GATE_SHORT_ENTRIES = 256,
    GATE_ENTRY_BYTES = 128,
    /* For each role. */
    GATE_LONG_REQUESTS = 8,
};

/* The most shares that a role had which was active lately. */
struct gate_top {
    uint32_t shares;
    struct mono_us until;
};

struct gate {
    /* So many messages are in all lines, without those of writes that wait for room. */
    uint32_t count;
    /* Until then reads are queued although the lines are empty, because a burst that is served on
     * arrival makes a long turn. */
    struct mono_us wary_until;
    /* Until then all reads and writes of roles are queued, because their shares differ. */
    struct mono_us shares_until;
    struct gate_top top, top_writer;
    /* What the top writers have written while room was short: see gate_role.written. */
    int64_t written;
    /* A short read looks at no more rows and tombstones, and returns no more bytes. */
    uint32_t short_entries, short_bytes;
    /* The loop has every `loops`th shard, and up to `shards` of them. */
    uint16_t loops, shards;
    /* As the last gate_put() had them: see struct gate_ask. */
    int64_t limit_us;
    size_t memory_bytes;
    /* The roles that have had reads lately, and those of them that have some now. */
    struct list roles, busy;
    /* What the role that was served last had used: see gate_role.used. */
    int64_t used;
    /* What was read on arrival in the turn that began at heavy_at, without the short reads. */
    uint64_t heavy_entries;
    struct mono_us heavy_at;
    /* Repair reads nothing in a turn that began by repair_rests_until. Since its last rest it has
     * worked for so long, and earned so much rest. */
    struct mono_us repair_rests_until;
    int64_t repair_worked_us, repair_rest_us;
};

/* Makes the gate of one of so many loops, of a node with so many shards. short_entries 0: the
 * default. */
void gate_init(struct gate *g, uint32_t loops, uint32_t shards, uint32_t short_entries);
/* The lines must be empty. */
void gate_free(struct gate *g);

/* True if a read that comes now is to be queued. */
static inline bool gate_holds(const struct gate *g, const struct message *m, struct mono_us at)
{
    return g->count || at.us < g->wary_until.us ||
           (at.us - m->came.us > GATE_BEHIND_US && m->came.us);
}
/* Notes a read or a reply that is not short, of so many entries, and that was not queued. */
void gate_met_long(struct gate *g, uint64_t entries, struct mono_us turn_began);
/* Notes how long a turn of the loop has taken. */
void gate_turn_ended(struct gate *g, struct mono_us began, struct mono_us now);
/* Notes that repair has worked for so long until now, and is to rest for rest_us in return. */
void gate_repair_worked(struct gate *g, int64_t us, int64_t rest_us, struct mono_us turn_began,
                        struct mono_us now);
/* Forgets the roles that have been idle for long. */
void gate_tick(struct gate *g, struct mono_us now);

/* What the gate is told about a message. */
struct gate_ask {
    uint32_t role, shares;
    bool is_long, may_be_refused;
    int64_t limit_us;    /* read_request_timeout */
    size_t memory_bytes; /* the node's for requests; 0: any amount */
};
/* Queues a message for the shard m->to. A write is neither long nor may it be refused. */
void gate_put(struct gate *g, struct message *m, const struct gate_ask *ask, struct mono_us now);

/* A message that was taken out. */
struct gate_pick {
    struct message *message;
    struct gate_role *role;
    struct gate_line *line;
    /* It comes from line->fresh. No other message may be refused. */
    bool is_fresh;
    bool is_write;
    /* It is to be tried with a budget of so many entries; 0: it is served whole. */
    uint32_t trial_entries;
    /* A role with more shares is active. Its next requests may be waiting in the sockets, so the
     * turn is to end soon. */
    bool yields;
    /* Whoever serves it sets this. */
    enum gate_outcome { GATE_DROPPED, GATE_SERVED, GATE_WAS_LONG } outcome;
    /* And this, if it has read a chunk. */
    size_t chunk_bytes;
    /* The gate's own. */
    uint32_t weight;
};
/* Takes out the message whose turn it is. Returns false if there is none, or if that would be a
 * slice and takes_long is false. */
bool gate_next(struct gate *g, struct mono_us now, bool takes_long, struct gate_pick *out);
/* Notes how long the pick has taken. It does not touch the message. */
void gate_worked(struct gate *g, const struct gate_pick *p, int64_t us, struct mono_us now);

/* These are for a pick that is a write. */

/* Asks for room while that is short. Returns false if the role has had its part. */
bool gate_takes_room(struct gate *g, const struct gate_pick *p, size_t bytes, struct mono_us now);
/* Puts the write back, instead of gate_worked(). Its line is left out until
 * gate_resume_writes(). */
void gate_hold_writes(struct gate *g, const struct gate_pick *p);
void gate_resume_writes(struct gate *g, uint16_t shard);
/* Returns how many writes of the shard are in lines that are left out. */
uint32_t gate_held_writes(const struct gate *g, uint16_t shard);

#endif
