/* A node's events (server/message/event.h), on their way to the server log and the dashboard's
 * timeline. Each pair of a kind and a level has its own rate limit and its own memory, so that a
 * flood of one sort hides no other. Nothing is stored on disk. Thread: control's. */
#ifndef SERVER_CONTROL_NODE_EVENTS_H
#define SERVER_CONTROL_NODE_EVENTS_H

#include "server/message/event.h"

enum {
    /* So many events of one kind and level are logged at once, and then one in each period. A
     * further event says how many were left out. */
    EVENTS_BURST = 200,
    EVENTS_PERIOD_US = 5 * 1000 * 1000,
    /* The timeline has so many of each kind and level. */
    EVENTS_KEPT = 50,
};

struct event {
    struct wall_us at;
    enum event_kind kind;
    enum event_level level;
    char text[];
};

/* Zeroed: empty. */
struct node_events {
    struct event_stream {
        struct mono_us busy_until; /* each logged event adds a period */
        uint64_t left_out;
        struct event *kept[EVENTS_KEPT]; /* a ring; NULL where it is not filled yet */
        uint32_t next;
    } streams[EVENT_KINDS_COUNT][EVENT_LEVELS_COUNT];
    struct buf unwritten; /* pointers to copies of events */
};

const char *name_of_event_kind(enum event_kind kind);
void node_events_add(struct node_events *l, struct now now, enum event_kind kind,
                     enum event_level level, const char *text);
/* Adds an event that must not be left out. It does not count toward the rate. */
void node_events_add_always(struct node_events *l, struct now now, enum event_kind kind,
                            enum event_level level, const char *text);
/* Reports the events that were left out, once the rate allows it. */
void node_events_tick(struct node_events *l, struct now now);
/* Calls write() for each event that was added since the last call, the oldest first. */
void node_events_drain(struct node_events *l, void (*write)(void *ctx, const struct event *e),
                       void *ctx);
/* Calls visit() for each event of the timeline, in no particular order. */
void node_events_visit(const struct node_events *l, void (*visit)(void *ctx, const struct event *e),
                       void *ctx);
void node_events_free(struct node_events *l);

#endif
