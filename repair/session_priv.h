/* The inside of a repair session, for its own files: session.c (phases, requests, the outcome),
 * session_sums.c (which leaves differ), session_leaves.c (those that are empty here, copied in
 * bulk), session_entries.c (which entries of them), session_rows.c
 * (their rows, merged and written), session_recent.c (passes over recent entries), session_floors.c
 * (Paxos floors). */
#ifndef REPAIR_SESSION_PRIV_H
#define REPAIR_SESSION_PRIV_H

#include "repair/floors.h"
#include "repair/session.h"
#include "storage/token_map.h"

enum phase {
    PHASE_PREPARE,
    PHASE_FLOORS,
    PHASE_FENCE,
    PHASE_FLUSH,
    PHASE_HOLD,
    PHASE_TABLES,
    PHASE_SUMS,
    PHASE_LEAVES,
    PHASE_FLUSH_AGAIN,
    PHASE_SUMS_AGAIN,
    PHASE_PARTS,
    PHASE_ROWS,
    PHASE_FLUSH_ROWS, /* what was written is durable, and damage may be taken for healed */
    PHASE_HEAL,
    PHASE_CHECK,
    PHASE_DAMAGE,
    PHASE_REFILL_FAILED,
    PHASE_SETTLE,
    PHASE_CONFIRM,
    PHASE_RAISE,
    PHASE_ERASE,
    PHASE_END,
    PHASE_OVER
};

enum slot_owner {
    OWNER_PHASE, /* the step of the phase, of every participant */
    OWNER_ALIVE,
    OWNER_SUMS,
    OWNER_LANE_SUMS,
    OWNER_ENTRIES,
    OWNER_ROWS,
    OWNER_WRITE,
    OWNER_HEAL,
    OWNER_LEAVES,
    OWNER_TAKE
};
enum slot_state { SLOT_FREE, SLOT_READY, SLOT_OUT };

struct slot {
    enum slot_state state;
    enum slot_owner owner;
    uint16_t part;  /* index of the participant */
    uint32_t index; /* of the owner: batch, lane, work, heal */
    uint32_t attempts;
    bool is_write;
    struct token token;
    struct mono_us due; /* READY: not before */
    struct buf body;
};

enum ask_state { ASK_NONE, ASK_TODO, ASK_OUT, ASK_DONE };

struct part {
    uint16_t member;
    enum ask_state step;
    struct mono_us due, since; /* of the step: next try, first try */
    int64_t backoff_us;
    struct mono_us said; /* when something was sent last: the lease */
    uint32_t out;        /* requests */
    bool alive_out;
    bool prepared;  /* PREPARE was sent: END must be */
    bool wrote;     /* since its last flush */
    uint64_t round; /* of its last flush that was answered */
    int64_t horizon_s, frozen_s;
    int64_t clock_s; /* in its last reply to FLOORS */
    bool lacks;      /* it has lost rows of the ranges */
    bool is_full;    /* it gets no more rows: see spares_full */
    /* Its reply to DAMAGE. */
    struct token_set lost, holes, hidden;
};

struct spans {
    struct repair_range *items;
    size_t count, cap;
};

struct sums_batch {
    bool used;
    size_t count; /* of sums */
    /* One for each sum. It is empty for a sum that only lies between others. */
    struct repair_range *ranges;
    struct tree_sum *sums; /* of participant i: at i * count */
    uint64_t got;          /* a bit a participant */
};

struct stream {
    struct buf chunk, position;
    struct buf pk, ck; /* of `last`, when its chunk is gone */
    struct tree_entry_iter it;
    struct tree_entry cur, last;
    bool has, more, out, any;
};

struct lane {
    bool used;
    size_t leaf, leaf_end; /* in s->leaves: the one under way, and behind the last */
    bool leaf_differs;
    struct token after, to;
    struct stream *streams;
    /* In a pass over recent entries: for each leaf from first_leaf on and each participant, the low
     * half of the leaf's sum less the hashes that were listed. sums_out replies are missing. */
    uint64_t *unlisted;
    size_t first_leaf, sums_out;
    uint32_t filling;  /* work that is filled, or NONE */
    uint32_t newest;   /* the work that it has begun last, which may have ended */
    bool waits;        /* there was no room for a work, … */
    uint64_t waits_at; /* … when works_moved was this */
    struct buf pk,
        carry; /* of the partition that was written last: what covers its later rows everywhere */
};

enum { FROM_NOBODY = -1, FROM_DAMAGED = -2, NONE = UINT32_MAX };

struct work_key {
    uint8_t kind;
    struct bytes ck;
    /* of each participant: whose version is the same as its own; or the above */
    const int8_t *from;
    /* Of a range tombstone: the hash that each participant has listed. */
    const uint64_t *hashes;
};

struct row_source {
    size_t asked; /* keys before are answered */
    size_t have;  /* answered, not used */
    bool out;
    struct buf rows;
    struct cur cur;
    struct buf slice;  /* what the participant has of the keys under way */
    size_t slice_head; /* bytes of it before the first operation of its own */
};

enum work_state { WORK_FREE, WORK_FILLING, WORK_ROWS, WORK_WRITING };

/* Differing entries of one partition. */
struct work {
    enum work_state state;
    uint32_t lane;
    struct arena arena;
    struct bytes pk;
    struct token token;
    struct work_key *keys;
    size_t count, cap, at; /* at: written up to there */
    bool begun;            /* slices are */
    size_t written_from;   /* those of the write under way begin there */
    size_t bytes, reserved;
    uint32_t writes_out;
    struct row_source *sources;
    struct buf carry;
};

struct heal {
    uint16_t part;
    size_t count;
    struct bytes pk, keys; /* in bytes */
    uint8_t bytes[];
};

/* What is on the way at once is bounded by memory, not by these: a repair takes as many round trips
 * as it has steps, however far its participants are. */
enum {
    SUMS_WINDOW = 64,
    SUMS_OUT_MAX = 16 * 1024,      /* sums asked for and not answered */
    SUMS_ENTRIES_MAX = 512 * 1024, /* that are read for those */
    GAP_LEAVES = 256,
    FAN_OUT = 64,
    LANES_MAX = 32,
    LANE_LEAVES = 256,
    /* Each shard lists from the first leaf of a lane that it has. If those are large, all but one
     * shard's list is thrown away. */
    LANE_ENTRIES = 16 * 1024,
    WORKS_MAX = 512,
    WORK_KEYS_MAX = 512,
    HEALS_WINDOW = 8,
    LEAVES_LANES_MAX = 16,
    TURN_ENTRIES = 4096, /* about 0.3 ms */
    ENTRIES_PER_ROW = 64 /* that merging and writing a row takes as long as */
};

/* A bit for each work. */
struct work_set {
    uint64_t words[WORKS_MAX / 64];
};

/* Copies a part of the other participant after another. */
struct leaves_lane {
    bool used, more, asks;
    bool part_is_known; /* the participant has said which one it goes on with */
    uint32_t takes;     /* mutations that are being written */
    struct buf position;
    double passed; /* the share of the ring in the ranges up to its last row */
};

/* How far the current pass over the leaves is. */
struct pass_progress {
    /* The leaves that it has listed and settled. One with differing entries that may still differ
     * afterwards counts half. */
    double leaves;
    /* The entries that it has found to differ, and those of them whose rows it has merged. */
    uint64_t found, merged;
    double share; /* the highest estimate so far, from 0 to 1 */
};

struct repair_session {
    struct repair_session_options o;
    struct part *parts;
    size_t parts_count;
    enum phase phase;
    uint64_t round;
    int64_t cutoff_s, frozen_s;
    struct slot *slots;
    size_t slots_count, slots_used, slots_out, slots_ready, slot_hint;
    size_t ready_from; /* no ready slot is before */
    bool failed, cancelled;
    /* The other tables, and their sums as the first to answer has them. */
    struct repair_table *others;
    struct tree_sum *others_sums;
    /* Sums: the level under way, of which spans[at …] and in it from `next` are still to be asked
     * for. */
    struct spans level, below, leaves, suspects;
    size_t level_at;
    struct token sub;    /* in level.items[level_at]: where the next part begins */
    uint32_t leaf_parts; /* that a leaf is divided into before its entries are asked for */
    bool sub_begun, leaves_only,
        phase_first; /* phase_first: the ranges themselves, not yet parts of them */
    struct sums_batch batches[SUMS_WINDOW];
    size_t sums_out;
    /* The number of passes that have ended, and what the one under way compares. */
    size_t passes_done;
    struct recency recent;
    /* The leaves of that pass that may still differ afterwards. */
    struct spans unsettled;
    /* Ranges of which only the other participant has something. They are copied in bulk, unless it
     * is found that some of it cannot be read there. */
    struct spans empty;
    size_t empty_first, empty_next; /* under way: from the first on, up to the next */
    /* The share of the ring that differs, and about how much of that has been repaired in bulk or
     * by the passes that have ended. */
    double differing_share, repaired_share;
    struct pass_progress pass;
    /* The first part of the participant that no lane has; not known while one asks for it. */
    uint32_t source_part;
    bool source_part_is_known, source_parts_end;
    bool in_bulk;
    struct leaves_lane leaves_lanes[LEAVES_LANES_MAX];
    size_t leaves_lanes_count;
    /* Rows. */
    size_t leaf_next;      /* of leaves, not given to a lane yet */
    uint32_t span_entries; /* about how many entries each of `leaves` has */
    struct lane lanes[LANES_MAX];
    size_t lanes_count;
    struct work works[WORKS_MAX];
    /* The works that are in use, that can go on, and that wait for the throttle. */
    struct work_set works_used, works_due, works_stalled;
    size_t works_busy;    /* that fetch or write rows */
    uint64_t works_moved; /* raised when one ends */
    size_t rows_reserved, rows_max, chunk_bytes;
    size_t row_bytes;         /* that a row took lately */
    int64_t bytes_per_s;      /* of rows moved; 0: not throttled */
    struct mono_us throttled; /* no rows are asked for before */
    size_t row_asks_out;      /* requests for rows that await their answer */
    size_t prepaid_bytes;     /* what the throttle has counted in advance */
    bool throttle_waits;
    /* What one turn may do, in entries compared: the node's clients wait meanwhile. */
    uint32_t spent;
    bool tired, /* that is used up … */
        more;   /* … and there is more to do */
    struct heal **heals;
    size_t heals_count, heals_cap, heals_at, heals_done, heal_bytes;
    size_t suspects_at; /* checked up to there */
    uint64_t lost;
    /* The floors of all participants, and the bytes that the current phase sends. */
    struct floors floors;
    struct buf floors_sent;
    /* What it says. */
    struct repair_progress progress;
    struct repair_outcome outcome;
};

/* session.c */
struct slot *repair_session_slot(struct repair_session *s, enum slot_owner owner, size_t part,
                                 uint32_t index);
struct slot *repair_session_send(struct repair_session *s, enum slot_owner owner, size_t part,
                                 uint32_t index, struct repair_message *m);
/* part: index, or SIZE_MAX for nobody in particular. text follows "Endpoint <address> ". */
void repair_session_fail(struct repair_session *s, size_t part, err_t err, const char *text);
void repair_session_begin_phase(struct repair_session *s, enum phase phase);
void repair_session_advance(struct repair_session *s);
/* Counts work done in this turn. */
void repair_session_spend(struct repair_session *s, uint32_t entries);
void spans_add(struct spans *l, struct token after, struct token to);
/* Returns the first of the ascending ranges that ends at or behind the token, or count. */
size_t ranges_find(const struct repair_range *ranges, size_t count, struct token token);
void spans_sort(struct spans *l);
void spans_free(struct spans *l);

/* session_sums.c. `leaves`: of single leaves, none is divided further. */
void sums_begin(struct repair_session *s, struct spans *of, bool leaves);
/* Leaves that differed and none of whose parts does: their stored sums are not those of their
 * entries. */
void sums_suspect(struct repair_session *s);
void sums_pump(struct repair_session *s);
void sums_reply(struct repair_session *s, uint32_t batch, size_t part, struct bytes body);
void sums_free(struct repair_session *s);

/* session_recent.c */
/* Sets s->recent for the next pass over s->leaves. */
void recent_begin_pass(struct repair_session *s);
/* Asks for the sums of a new lane's leaves, and takes one participant's. */
void recent_ask_sums(struct repair_session *s, struct lane *l);
void recent_sums_reply(struct repair_session *s, uint32_t lane, size_t part, struct bytes body);
/* Notes an entry that a participant has listed in the lane's current leaf. */
void recent_note_listed(const struct repair_session *s, struct lane *l, size_t part, uint64_t hash);
/* Ends the lane's current leaf. If it may still differ, keeps it for the next pass and returns
 * false. */
bool recent_end_leaf(struct repair_session *s, const struct lane *l);
/* Has the next pass compare the leaf of that token again. Any pass may call it. */
void recent_repeat_leaf(struct repair_session *s, struct token token);
/* Ends the pass. Returns true if another one must follow, whose leaves are then in s->leaves. */
bool recent_end_pass(struct repair_session *s);
/* Updates the estimate of the current pass from its counts. */
void recent_note_progress(struct repair_session *s);
/* Returns about how much of the difference has been repaired, from 0 to 1. It never falls. */
double recent_progress(const struct repair_session *s);

/* session_floors.c */
/* The replicas are equal now: begins SETTLE if the floors are to rise, else END. */
void floors_settle_or_end(struct repair_session *s);
/* Takes a reply to FLOORS. Returns as floors_merge(). */
err_t floors_reply(struct repair_session *s, struct part *p, struct bytes body) MUST_USE;
void floors_begin_fence(struct repair_session *s);
void floors_begin_raise(struct repair_session *s);

/* session_leaves.c */
void leaves_begin(struct repair_session *s);
void leaves_pump(struct repair_session *s, struct now now);
void leaves_reply(struct repair_session *s, struct now now, uint32_t lane, struct bytes body);
void leaves_taken(struct repair_session *s, uint32_t lane);
/* Some of it cannot be read at its participant: all is compared once more, and moved by entries. */
void leaves_unreadable(struct repair_session *s, uint32_t lane);
void leaves_free(struct repair_session *s);

/* session_entries.c */
void entries_begin(struct repair_session *s);
void entries_pump(struct repair_session *s);
void entries_reply(struct repair_session *s, uint32_t lane, size_t part, struct bytes body);
bool entries_done(const struct repair_session *s);
void entries_free(struct repair_session *s);

/* session_rows.c */
/* So many bytes were moved: for how long no others are asked for. */
void repair_session_throttle(struct repair_session *s, struct now now, size_t bytes);
/* A work to be filled, of a partition of lane; NONE: no room now, or one of the same partition is
 * under way. */
uint32_t work_new(struct repair_session *s, uint32_t lane, const struct tree_entry *first);
void work_add(struct repair_session *s, uint32_t work, uint8_t kind, struct bytes ck,
              const int8_t *from);
bool work_is_full(const struct work *w);
void work_start(struct repair_session *s, uint32_t work);
/* Goes on with every work, then with the lanes; ends the phase when nothing is left or healing is
 * due. */
void rows_pump(struct repair_session *s, struct now now);
void rows_reply(struct repair_session *s, struct now now, uint32_t work, size_t part,
                struct bytes body);
void write_reply(struct repair_session *s, uint32_t work, size_t part);
void works_free(struct repair_session *s);
void heals_pump(struct repair_session *s);
void heals_free(struct repair_session *s);

#endif
