/* What a run leaves for the next one, in a file. A run that was killed is resumed from it.
 *
 *   helenus-migrate 2 [mirror]
 *   from HOST_ID…
 *   to HOST_ID…
 *   KEYSPACE TABLE ID REACHED… [TIME]
 *
 * There is one line for each table. ID is that of the table at TO. REACHED is the last token of
 * each range that has been copied. TIME is timeless_us, which files of earlier releases lack.
 * Version 1 has no lines with host IDs. */
#ifndef TOOLS_MIGRATE_STATE_H
#define TOOLS_MIGRATE_STATE_H

#include "cql/base/buf.h"
#include "tools/migrate/options.h"

enum { STATE_RANGES = 64 };

struct state_table {
    struct bytes keyspace, name;
    uint8_t id[16];
    int64_t reached[STATE_RANGES];
    int64_t timeless_us; /* the last run's, see state_advance_time(); 0: not known */
};
struct state {
    struct state_table *tables;
    uint32_t count, room;
    /* The host IDs of each cluster, separated by spaces. They are null in version 1. */
    struct bytes hosts[SIDES];
    bool mirrors; /* what is copied was mirrored */
};

/* The tokens of a range: after < token <= last. */
int64_t state_range_after(uint32_t range);
int64_t state_range_last(uint32_t range);

/* True if two lists of host IDs have one in common, so that they are of the same cluster. */
bool state_hosts_overlap(struct bytes a, struct bytes b);

void state_print(const struct state *s, struct buf *out);
/* ERR_CORRUPT: it is no such text. Names point into text. */
err_t state_parse(struct bytes text, struct state *out, struct fail *fail) MUST_USE;
/* The entry of a table, a new one when there is none or the table at TO is another one. Valid until
 * the next call. */
struct state_table *state_find(struct state *s, struct bytes keyspace, struct bytes name,
                               const uint8_t id[16]);
/* Whether nothing of it is copied. */
bool state_is_new(const struct state_table *t);
/* Makes the next run copy the table from its beginning. */
void state_rewind(struct state_table *t);
/* Chooses the write time that a new run gives to values for which FROM reports none. It must be
 * later than that of all earlier runs, and earlier than the writes of TO's own clients. These have
 * not begun at the first run or at one that mirrors, which therefore use now_us. Any other run
 * stays just after the one before it. */
void state_advance_time(struct state_table *t, bool mirrors, int64_t now_us);
void state_free(struct state *s);

#endif
