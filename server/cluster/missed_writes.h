/* Writes that a replica may lack and that no hint will bring. One record of fixed size stands for
 * any number of them. server/control/missed-writes.md follows a record from the coordinator to the
 * repair that ends it. All times are those of the wall clock. */
#ifndef SERVER_CLUSTER_MISSED_WRITES_H
#define SERVER_CLUSTER_MISSED_WRITES_H

#include "cql/base/buf.h"
#include "cql/schema/schema.h"

struct missed_writes {
    uint16_t member;
    /* A set of missed_keyspace() bits. Keyspaces that share a bit are repaired together. */
    uint64_t keyspaces;
    /* When the first and the last write were missed. since_us is 0 once they have been repaired. */
    int64_t since_us, until_s;
};
#define MISSED_ALL_KEYSPACES UINT64_MAX

/* True if writes that a replica misses of this table are recorded and repaired at once. */
bool table_catches_up(const struct table *t);
/* Returns the keyspace's bit, which is the same on all nodes and in all releases. */
uint64_t missed_keyspace(struct bytes name);
/* True if a repair for `a` is also one for `b`. */
bool missed_covers(const struct missed_writes *a, const struct missed_writes *b);
/* Extends `into` to cover `m`. If `into` has been repaired, it is replaced. */
void missed_merge(struct missed_writes *into, const struct missed_writes *m);
/* Corrects the times that are later than last_s, which a wrong clock has given. */
void missed_end_by(struct missed_writes *m, int64_t last_s);
void missed_put(struct buf *out, const struct missed_writes *m);
/* Returns false at the end of the bytes, or if they are malformed. */
bool missed_read(struct cur *in, struct missed_writes *out);

/* At most one record for each member. A zeroed list is empty, and its owner frees `items`. */
struct missed_list {
    struct missed_writes *items;
    uint32_t count;
};
/* Returns NULL if the member has no record. */
struct missed_writes *missed_find(const struct missed_list *l, uint16_t member);
void missed_add(struct missed_list *l, const struct missed_writes *m);

/* A node's own record, and the rounds of repair that it starts for it. */
struct catch_up {
    struct missed_writes missed;
    /* The present round repairs what has not been repaired after this second. 0: there is none. */
    int64_t round_until_s;
    /* When the next round begins, or the last one began. */
    int64_t round_s;
    /* The least time from that round to the one after it. */
    int64_t pause_s;
};
enum {
    /* A round waits so long for hints and for the other coordinators' records. */
    CATCH_UP_DELAY_S = 20,
    /* The pause doubles with each round. */
    CATCH_UP_PAUSE_S_MIN = 60,
    CATCH_UP_PAUSE_S_MAX = 4 * 3600,
    /* It is reset if no write is missed during a pause and for so long after it. */
    CATCH_UP_QUIET_S = 3600,
};
/* Takes a coordinator's record about this node, and plans a round unless one will cover it. */
void catch_up_take(struct catch_up *c, const struct missed_writes *m, int64_t now_s);
/* Begins the round if it is due. Times from a clock that has been set back are corrected. */
void catch_up_tick(struct catch_up *c, int64_t now_s);
/* Ends the record if all that it covers is among what has been repaired. */
void catch_up_repaired(struct catch_up *c, const struct missed_writes *repaired);

#endif
