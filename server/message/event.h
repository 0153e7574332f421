/* Events: the lines of the server log from which an operator reconstructs an incident. Control
 * collects them (server/control/node_events.h), and shards send it theirs. */
#ifndef SERVER_MESSAGE_EVENT_H
#define SERVER_MESSAGE_EVENT_H

#include "server/message/message.h"

/* X(NAME, name): the name is the component in the server log, and the kind in the timeline. */
#define EVENT_KINDS(X)            \
    X(NODE, "node")               \
    X(HINTS, "hints")             \
    X(REPAIR, "repair")           \
    X(REPLICATION, "replication") \
    X(DELETION, "deletion")       \
    X(CLUSTER, "cluster")

enum event_kind {
#define X(kind, name) EVENT_##kind,
    EVENT_KINDS(X)
#undef X
        EVENT_KINDS_COUNT
};

enum event_level {
    EVENT_WARN,
    EVENT_INFO,
    /* It happens all the time in a healthy cluster, so the timeline leaves it out. */
    EVENT_ROUTINE,
    EVENT_LEVELS_COUNT
};

/* Longer texts are cut. */
enum { EVENT_TEXT_BYTES = 600 };

/* VERB_EVENT, one way from a shard to control. */
struct message_event {
    struct message head;
    enum event_kind kind;
    enum event_level level;
    char text[EVENT_TEXT_BYTES];
};

/* Sends an event from the endpoint `from`. Control limits the rate only after the message has
 * arrived, so this is not for what can happen with every request. */
void send_event(struct message_queue *out, uint16_t from, enum event_kind kind,
                enum event_level level, const char *fmt, ...) __attribute__((format(printf, 5, 6)));

#endif
