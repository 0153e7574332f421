/* Read repair writes (*mends*), which give a replica the data that other replicas have. Reads use
 * them, and so do operations that run Paxos rounds.
 *
 * A write must never be stored without its change log rows (cql/data/attached.h). If the table has
 * a change log, those rows are therefore first read from the replicas that have the write, and are
 * sent with it in one mutation. */
#ifndef SERVER_COORD_MEND_H
#define SERVER_COORD_MEND_H

#include "server/coord/replicas.h"
#include "server/message/message.h"

struct mend {
    struct coord_env *env;
    struct view *view; /* whose members `all` are */
    const struct replicas *all;
    const struct table *table;
    struct token token;
    /* The replica that is mended, as an index into all->nodes; and those that have the data. */
    uint16_t target;
    uint32_t sources;
    struct mono_us deadline;
    /* NULL, or the call that is to name the member that the repair waits for, or that has made it
     * fail: a source, or the target. It must live as long as the write. */
    struct plan_call *call;
};

/* Writes w->mutation to the target. The caller has set that, and the sender and part of w->head; w
 * comes back to the sender once, with the outcome. m is copied, and so is what it points to. */
void mend_send(const struct mend *m, struct message_write *w, struct message_queue *out);

/* Does the same with what the first of the sources has now of the rows of a command. That is of one
 * key and with tombstones, and must live until w is back. */
void mend_copy(const struct mend *m, const struct read_command *rows, struct message_write *w,
               struct message_queue *out);

#endif
