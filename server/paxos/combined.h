/* The rows of one partition, on which operations that go together are judged one after another,
 * each on what those before it write; and the one mutation of all of them. Pure. */
#ifndef SERVER_PAXOS_COMBINED_H
#define SERVER_PAXOS_COMBINED_H

#include "cql/data/read.h"
#include "server/paxos/state.h"

/* Returns one encoded command that reads all that these do, which are of the same partition. It is
 * empty if there are none. pick: NULL for whole rows. */
struct bytes combined_command(const struct read_command *const *commands, size_t count,
                              const struct row_pick *pick, struct arena *a);
/* Makes the command that reads, with tombstones, the rows that a mutation of that table writes. It
 * lives in a. ERR_CORRUPT. */
err_t combined_command_of(const struct table *t, struct bytes mutation, struct arena *a,
                          struct read_command *out) MUST_USE;
/* Restricts that command to the cells that the mutation writes, and to what may hide them. */
err_t combined_pick_written(struct bytes mutation, struct arena *a,
                            struct read_command *c) MUST_USE;
/* True if these voters, at least one, have told the same rows. */
bool combined_are_equal(const struct bytes *told, uint32_t voters);
/* Merges what these voters have told: told[i] is of voter i. ERR_CORRUPT. */
err_t combined_merge(const struct bytes *told, uint32_t voters, struct bytes key, struct arena *a,
                     struct bytes *rows) MUST_USE;

/* The caller sets the first three, and zeroes the others. */
struct combined {
    struct arena *arena;
    struct bytes key, rows;
    /* What is written so far, and how large that is: the only mutation, or all as rows. */
    const struct table *table;
    struct bytes only, written;
    size_t bytes;
    /* All that was attached to them (cql/data/attached.h), which counts in `bytes`. */
    struct buf attached;
};
/* Adds a mutation of that table, which may be NULL if another one follows. It must stay until
 * combined_mutation(). is_read: the rows are to show it. ERR_CORRUPT. */
err_t combined_add(struct combined *c, const struct table *t, struct bytes mutation,
                   bool is_read) MUST_USE;
/* Makes one mutation in `a` of all that were added; it is empty if none was. That of a
 * transactional table is created at `now`, by which a point-in-time restore cuts. ERR_CORRUPT. */
err_t combined_mutation(const struct combined *c, struct wall_us now, struct arena *a,
                        struct bytes *out) MUST_USE;
/* Returns `now`, or the time just after the creation of an earlier proposal if a clock that is a
 * little ahead has created that. A restore then has no transaction without the one before it. */
struct wall_us combined_time_after(struct wall_us now, const struct proposal *earlier);

#endif
