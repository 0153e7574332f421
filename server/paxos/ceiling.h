/* The durable ceiling above the promises that a voter keeps in memory: see recall.h. It is a row of
 * the shard's own system.paxos, written once for some seconds of promises. It is also above what a
 * SERIAL read has had the voter refuse for all partitions. */
#ifndef SERVER_PAXOS_CEILING_H
#define SERVER_PAXOS_CEILING_H

#include "server/paxos/state.h"
#include "server/shard/shard.h"

/* A ceiling is so far above the promise for which it is written, and so far ahead of the clock at
 * most. */
#define CEILING_ABOVE_US     (INT64_C(4) * 1000000)
#define CEILING_AHEAD_US_MAX (PROMISE_AHEAD_US_MAX + CEILING_ABOVE_US)

struct ceiling {
    struct shard *shard;
    bool is_read;
    struct mono_us read_at;
    int64_t stamp; /* the row's newest timestamp */
    /* What was promised before this process began may be as high. */
    struct ballot floor;
    int64_t lost_us; /* that of a shard whose file was set aside */
    struct ballot refused;
    struct mono_us refused_at;
    /* The newest ceiling and the one before; each is durable when the log is synced up to seq. */
    struct {
        int64_t us;
        uint64_t seq;
    } last, before;
};

/* To be called at the shard's start: one whose file was set aside has lost its ceiling, too, and
 * takes a floor above all that it can have promised until then. */
void ceiling_begin(struct ceiling *c, struct shard *s);
/* Reads the floor, the first time. */
err_t ceiling_floor(struct ceiling *c, struct ballot *floor) MUST_USE;
/* Returns whether a promise may be kept in memory: not where it is far ahead of the clock, as the
 * floor would then keep all partitions from being decided. */
bool ceiling_covers(const struct ceiling *c, struct ballot promise);
/* Sees to it that the ceiling is above a promise. That is durable when the log is synced up to
 * *seq. */
err_t ceiling_raise(struct ceiling *c, struct ballot promise, uint64_t *seq) MUST_USE;

/* Refuses ballots up to b from now on, unless that is far ahead of the clock. */
err_t ceiling_refuse(struct ceiling *c, struct ballot b) MUST_USE;
/* Returns up to where ballots are refused. */
struct ballot ceiling_refused(struct ceiling *c);
/* Returns up to where the log must be synced before others may rely on it that this shard refuses
 * what is below a promise, or below what it was told to refuse. */
uint64_t ceiling_seq(const struct ceiling *c, struct ballot b);

#endif
