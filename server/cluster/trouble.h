/* What a node that is up suffers from. The node finds that out itself (control/control_troubles.c)
 * and tells it by gossip; views have it of each member. Troubles change whom others ask first,
 * never who counts for a consistency level.
 *
 *   GOSSIP_PULSE = { trouble u8, since when in seconds be64, cause lstr }
 *
 * Troubles that this program does not know are passed over. */
#ifndef SERVER_CLUSTER_TROUBLE_H
#define SERVER_CLUSTER_TROUBLE_H

#include "cql/base/buf.h"

/* The numbers are those on the wire. */
enum trouble {
    TROUBLE_SLOW,  /* a thread takes long to answer, or did not answer a moment ago */
    TROUBLE_STUCK, /* a thread does not answer */
    TROUBLE_OVER,  /* a shard has more work than it can do in time */
    TROUBLE_FULL,  /* a shard has no room for writes */
    TROUBLE_CLOCK, /* the node does not go by the clock of its machine */
    TROUBLES_COUNT
};
enum { TROUBLE_CAUSE_MAX = 160 };

/* A zeroed one has none. */
struct troubles {
    uint8_t set; /* a bit for each enum trouble */
    struct {
        int64_t since_s;
        /* For operators, behind the node's address and a colon: "its disk is full". */
        char cause[TROUBLE_CAUSE_MAX];
    } of[TROUBLES_COUNT];
};

static inline bool troubles_have(const struct troubles *t, enum trouble which)
{
    return t->set >> which & 1;
}
/* Adds a trouble and its cause, which is cut if it is too long. Of several the first counts. */
void troubles_add(struct troubles *t, enum trouble which, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* Returns the word that operators know it by: "stuck". */
const char *trouble_name(enum trouble which);

void troubles_put(struct buf *out, const struct troubles *t);
/* Reads as much of a value as makes sense. */
void troubles_get(struct bytes value, struct troubles *out);

#endif
