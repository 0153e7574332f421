/* Compares the dead stretches (cql/data/stretch.h) of a read unit's answers, and decides what the
 * replicas leave out when these differ.
 *
 * Nothing is merged or repaired within a stretch. Where the stretches differ, the replicas are
 * therefore asked again, to leave out less, until what they leave out is equal. The difference is
 * then among the tombstones of this chunk or a later one, and is repaired as any other. */
#include "server/coord/read_unit_priv.h"

#include "cql/data/stretch.h"

/* Returns the bound at which the last stretch of a list ends, in the order of the read. */
static struct bytes far_end(const struct read_command *cmd, struct bytes list)
{
    struct cur c = cur_of(list);
    struct bytes end = BYTES_NULL;
    for (struct stretch s; stretch_next(&c, &s); end = s.span.upper)
        if (cmd->reversed)
            return s.span.lower;
    return end;
}

/* A replica that has missed deletions has live rows where the others have a stretch. Its own
 * stretches end there, so the others are to end there too. */
static void leave_out_less(struct unit *u, const struct bytes *lists, size_t count)
{
    struct stretch_ask *ask = &u->budget.stretch;
    struct bytes bound = BYTES_NULL;
    for (size_t i = 0; i < count; i++) {
        if (lists[i].n == 0 || ask->level >= STRETCH_LAST) {
            *ask = (struct stretch_ask){.level = ask->level < STRETCH_LAST ? STRETCH_LAST : 0};
            return;
        }
        struct bytes end = far_end(&u->command, lists[i]);
        if (i == 0 || (bytes_compare(end, bound) > 0) == u->command.reversed)
            bound = end;
    }
    if (ask->level++ > STRETCH_FIRST)
        return;
    u->stretch_bound.n = 0;
    buf_put_bytes(&u->stretch_bound, bound);
    ask->bound = bound.n ? buf_bytes(&u->stretch_bound) : BYTES_NULL;
}

bool unit_stretches_agree(struct unit *u, struct replica_answer *answers, const struct bytes *lists,
                          size_t count, struct buf *rests)
{
    bool agree;
    if (stretches_compare(&u->command, answers, lists, count, u->horizon_s, rests, &agree) != OK) {
        u->budget.stretch = (struct stretch_ask){0}; /* the merge finds out whose answer it is */
        return false;
    }
    if (!agree)
        leave_out_less(u, lists, count);
    for (size_t i = 0; agree && i < count; i++)
        answers[i].result = buf_bytes(&rests[i]);
    return agree;
}
