/* Compares a row on both sides, and computes the writes for the columns that are to be copied
 * (decide.h). Pure.
 *
 * A cell is written with its time and what is left of its TTL. A cell that only TO has is deleted
 * with its own time, so that no later write is lost. A counter is incremented by the difference.
 *
 * Elements of lists have no name. A list is written in as many appends as its elements have times,
 * where TO has none. Where TO has another one, that is deleted first, and elements that are not
 * later than this are written a microsecond after it. */
#ifndef TOOLS_MIGRATE_DIFF_H
#define TOOLS_MIGRATE_DIFF_H

#include "tools/migrate/table.h"

struct diff_rules {
    /* TO mirrors FROM: what was written to TO until then is replaced. INT64_MIN: no mirror */
    int64_t mirror_us;
    /* The write time for what FROM reports none of: a row that is only a key, and the columns that
     * are `timeless`. It is later than the one of any earlier run. */
    int64_t timeless_us;
    int32_t age_s; /* since FROM's row was read: its cells have so much less left */
    int64_t now_s;
    /* The row's value in the baseline; null if it has none. */
    struct bytes baseline;
    bool is_partial; /* rows may have been copied that the baseline lacks */
    bool repeats;    /* see struct facts */
    /* Only report all differences. The changes must not be written. */
    bool verifies;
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
    /* The row's value in the baseline once the changes are written; empty if it needs none. */
    struct bytes baseline;
    bool is_undecided; /* there are no changes then */
    bool keeps;        /* a difference stays, because it is a change at TO */
    /* FROM's row has no permanent value. It then lives as long as its key, whose TTL no CQL server
     * reports, so a copy may expire at another time. */
    bool has_unknown_expiry;
    bool overrides; /* a change at TO is replaced */
    /* NULL, or where the differing or undecided columns are named: " a is older," */
    struct buf *text;
};

/* Fills *out, of which only arena and text are set. from, to: a row of table_put_select() each,
 * one of them may be NULL. For statics any row of the partition does. */
void diff_row(const struct table *t, const struct diff_rules *rules, const struct bytes *from,
              const struct bytes *to, struct diff *out);
void diff_statics(const struct table *t, const struct diff_rules *rules, const struct bytes *from,
                  const struct bytes *to, struct diff *out);

#endif
