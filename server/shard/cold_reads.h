/* Parked reads: a read whose pages are not in memory waits here while the disk fetches them, so
 * that the shard's thread goes on with other requests, and many disk reads are in flight at once.
 *
 * Nothing announces that a page has arrived, so the shard polls the oldest one. The read is then
 * served again from its position, like a new one. A parked read holds nothing of the store. A page
 * may be late, or be evicted before the poll has seen it. The poll passes over such reads, so that
 * they do not hold up those behind them.
 *
 * Requests that read before they write (counter updates, votes, conditional updates) and the reads
 * of repair are parked in the same way. The shard gets their messages a second time, so they must
 * not have changed anything that a repeated message would not.
 *
 * Thread: the shard's. */
#ifndef SERVER_SHARD_COLD_READS_H
#define SERVER_SHARD_COLD_READS_H

#include "server/shard/gate_line.h"

struct shard;

enum {
    /* The disk reads of a node that are in flight at once. Each shard has an equal share, but at
     * least COLD_FETCHES_MIN. */
    COLD_FETCHES = 128,
    COLD_FETCHES_MIN = 8,
    /* Requesting a page costs as much as several reads from memory. A burst of cold reads is
     * therefore spread over about so many turns, and other requests are served in between. */
    COLD_TURNS = 8,
    /* A read that has been parked so often blocks the thread instead, and so meets any I/O
     * error. */
    COLD_TRIES_MAX = 8,
    /* A page that has not arrived by then is requested again, which counts as a try. */
    COLD_PATIENCE_US = 100 * 1000,
};

/* A zeroed one is empty. */
struct cold_reads {
    /* A ring of the reads whose pages were requested, oldest first. */
    struct cold_read *fetching;
    uint32_t first, count;
    /* Reads that wait for a place in the ring, or for a later turn. */
    struct message_queue queued;
    /* Judges them, but holds none. */
    struct gate_line line;
    /* The reads in the ring and in the queue. */
    uint32_t total;
    /* A step is to request the page of a new read, or to serve a parked one. Each step adds
     * COLD_TURNS to this, and each turn pays off `total`. A shard with few reads thus skips turns,
     * which keeps them short on a loop with many shards. The debt ends when no read is ready. */
    uint32_t debt;
    /* The time of the next poll, if the ring is not empty. */
    struct mono_us due;
    /* How long the last page took to arrive. 0: none has yet. */
    int64_t fetch_us;
    /* How long the quicker pages take lately. It falls at once and rises slowly, so that late pages
     * do not hide each other. */
    int64_t usual_us;
    /* Reads block instead of being parked. The driver sets this before the first turn if the file
     * system ignores requests for pages. It is also set when the shard drains. */
    bool is_off;
    /* How often the message that is being served has been parked. */
    uint32_t tries;
};

/* Parks the message that is being served. The store has just returned ERR_WOULD_BLOCK for it. */
void cold_reads_park(struct shard *s, struct message *m);
/* Serves reads whose pages have arrived. Call it at the end of each turn while any are parked. */
void cold_reads_poll(struct shard *s);
/* True if the last poll has left work for another turn, which should follow at once. */
bool cold_reads_need_turn(const struct shard *s);
/* The node stops: serves all parked reads, and parks no more. */
void cold_reads_drain(struct shard *s);
/* Frees the ring, which must be empty. */
void cold_reads_free(struct cold_reads *c);

#endif
