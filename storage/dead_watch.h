/* Finds long sequences of dead rows while a read (read.c) passes them, so that the store can sum
 * them up afterwards (read_stretches.h).
 *
 * The last few dozen rows of a sequence are not reported. In a queue these are the newest
 * deletions, which may not have reached all replicas yet, and which are written again most often.
 * The thread is the store's. */
#ifndef STORAGE_DEAD_WATCH_H
#define STORAGE_DEAD_WATCH_H

#include "cql/data/read.h"

/* It is zeroed at first. A bound is a key of struct slice. */
struct dead_watch {
    /* True if it has seen a dead row since dead_watch_reset(). */
    bool is_used;
    /* Set by the caller while its read leaves out a stretch. A replica that has flushed has no rows
     * that a partition or range tombstone covers, so these count only then. */
    bool counts_covered;
    /* Of the sequence in hand: its dead rows, and the live rows of the partition before it. */
    uint32_t length, live_rows;
    /* Its first bound, the one up to which it is reported, and the next candidate for that. */
    struct buf from, to, next_to;
    /* The sequences that have ended, each as from lstr, to lstr; and their dead rows. */
    struct buf found;
    uint32_t found_rows;
};

struct dead_place {
    /* Of a dead row, or the lower bound of a range tombstone. */
    struct bytes ck;
    uint32_t live_rows;
    /* Null, or the bound at which the slice began, if it has had no live row. */
    struct bytes slice_from;
};
/* Notes a place. Returns true if so much was found that the read should stop, and begin again when
 * that has been summed up. */
bool dead_watch_note(struct dead_watch *w, bool reversed, const struct dead_place *at);
/* True if a read that has come to so many live rows is inside a sequence that will be reported. */
bool dead_watch_is_inside(const struct dead_watch *w, uint32_t live_rows);
/* Ends the sequence in hand. */
void dead_watch_close(struct dead_watch *w);
void dead_watch_reset(struct dead_watch *w);
void dead_watch_free(struct dead_watch *w);

#endif
