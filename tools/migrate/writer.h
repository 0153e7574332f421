/* Writes to TO, many at a time, for one thread. */
#ifndef TOOLS_MIGRATE_WRITER_H
#define TOOLS_MIGRATE_WRITER_H

#include "tools/migrate/diff.h"
#include "tools/migrate/server.h"

/* Is told the answer to the write with that number: null, or why TO refuses that write alone. Any
 * other error fails the writer. */
struct writer_owner {
    void *context;
    void (*answered)(void *context, uint32_t number, struct bytes refusal);
};

struct writer {
    struct writer_owner owner; /* is set before the first writer_open() */
    const struct server *server;
    struct net_connection *connection; /* NULL: none */
    struct net *net;
    const _Atomic bool *cancelled;
    const struct table *table;
    struct arena *statements;
    struct response **prepared; /* by table_statement_number(); NULL: not yet */

    uint32_t in_flight, since_drain;
    int64_t answered_ns; /* the last answer */
    err_t err;           /* the first write that failed, and why */
    char why[240];
};

/* Connects when it is not connected. */
err_t writer_open(struct writer *w, const struct server *s, struct net *n, uint32_t turn,
                  const _Atomic bool *cancelled, struct fail *fail) MUST_USE;
void writer_close(struct writer *w);
/* Whose statements follow; they are kept in a, which the caller has emptied. */
void writer_set_table(struct writer *w, const struct table *t, struct arena *a);
/* Sends the changes of one row, in one or more writes with that number. Waits while too many writes
 * are under way. */
err_t writer_put(struct writer *w, const struct diff *d, uint32_t number,
                 struct fail *fail) MUST_USE;
err_t writer_wait_for_room(struct writer *w, struct fail *fail) MUST_USE;
/* Sends one IMPORT, whose body is the two parts, at once. Call writer_wait_for_room() first. */
err_t writer_import(struct writer *w, struct bytes head, struct bytes rest, uint32_t number,
                    struct fail *fail) MUST_USE;
/* Waits until every write is acknowledged. */
err_t writer_drain(struct writer *w, struct fail *fail) MUST_USE;

#endif
