/* What has to be written at TO for a row to be what it is at FROM, cell by cell: the write with the
 * later time stays. Pure.
 *
 *   only FROM has the cell             it is written, with its time and what is left of its TTL
 *   both, FROM's is later              the same
 *   both, of one time, other values    the same: which of them wins is TO's to say
 *   both, TO's is later                it stays
 *   only TO has it                     it stays: it was deleted at FROM, or TO's clients wrote it.
 *                                      If TO is to mirror FROM it is deleted, with its own time, so
 *                                      that no later write is lost
 *
 * A counter is counted to what FROM has, unless TO counted later and is no mirror.
 *
 * Elements of lists have no name. A list is written in as many appends as its elements have times,
 * where TO has none. Where TO has another one, that is deleted first, and elements that are not
 * later than this are written a microsecond after it. */
#ifndef TOOLS_MIGRATE_DIFF_H
#define TOOLS_MIGRATE_DIFF_H

#include "tools/migrate/table.h"

struct diff_rules {
    /* TO mirrors FROM: what only TO has and was written until then goes. INT64_MIN: it stays */
    int64_t mirror_us;
    /* The write time for what FROM reports none of: a row that is only a key, and the columns that
     * are `timeless`. It is later than the one of any earlier run. */
    int64_t timeless_us;
    int32_t age_s; /* since FROM's row was read: its cells have so much less left */
};

/* What was found, as bits. */
enum {
    FOUND_MISSING = 1, /* only FROM has it */
    FOUND_OLDER = 2,   /* TO has an earlier write */
    FOUND_OTHER = 4,   /* of the same time, and yet another value */
    FOUND_EXTRA = 8,   /* only TO has it */
    FOUND_NEWER = 16,  /* TO has a later write, which stays */
};

struct change {
    enum statement statement;
    uint16_t column;
    bool joined; /* must be in one batch with the change before it */
    uint16_t values_count;
    const struct bytes *values;
};
struct diff {
    struct arena *arena; /* of changes and what they point to, beside the rows */
    struct change *changes;
    uint32_t count, room;
    unsigned found;
    /* NULL, or where the differing columns are named: " a is older," */
    struct buf *text;
};

/* Adds what is to be done. from, to: a row of table_put_select() each, one of them may be NULL. For
 * statics any row of the partition does. */
void diff_row(const struct table *t, const struct diff_rules *rules, const struct bytes *from,
              const struct bytes *to, struct diff *out);
void diff_statics(const struct table *t, const struct diff_rules *rules, const struct bytes *from,
                  const struct bytes *to, struct diff *out);

#endif
