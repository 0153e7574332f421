/* Reads of one slice of one key that leave out dead stretches (cql/data/stretch.h).
 *
 * The stretches that the store remembers (stretch_memory.h) are cut out of the command's slice, and
 * what remains is read as usual. That read reports the dead rows that it had to pass
 * (dead_watch.h). They are read once more, with their tombstones, to be summed up and remembered.
 *
 * The thread is the store's. */
#ifndef STORAGE_READ_STRETCHES_H
#define STORAGE_READ_STRETCHES_H

#include "storage/store_priv.h"

/* The arguments of store_read(), and what counts the read. */
struct stretch_read {
    struct store *store;
    struct read_sources *sources;
    const struct read_command *cmd;
    struct read_position *pos;
    const struct read_budget *budget;
    struct arena *arena;
    struct buf *out;
    /* Where the answer begins in out. */
    size_t begin;
    bool *more;
    uint64_t *seq_used;
};

/* True if the read asks for stretches, and is of a kind that can have them. */
static inline bool read_takes_stretches(const struct read_command *cmd, const struct read_budget *b)
{
    return b->stretch.level && cmd->slices_count == 1 && !cmd->is_range && cmd->keys_count == 1 &&
           !cmd->static_only && cmd->find == NULL && cmd->table->base == NULL;
}

/* store_stats.c: counts the work of a call that has returned ERR_BUSY, which is no read yet. */
void store_count_stopped_read(struct store *s, const struct table *t,
                              const struct read_sources *from);

/* Reads without the stretches that the store remembers, and remembers further ones. */
err_t read_around_stretches(const struct stretch_read *x) MUST_USE;
/* Remembers the stretches of a read that has left none out, and whose outcome was err. Returns its
 * outcome now. */
err_t read_learn_stretches(const struct stretch_read *x, err_t err) MUST_USE;

#endif
