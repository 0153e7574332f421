/* Points at which long background work offers its core to other threads. The kernel lets a busy
 * thread finish its time slice of some milliseconds, and a request that shares the core would wait
 * for that. The code that does the work only marks the points. Its thread decides what happens at
 * them, and by default nothing does. */
#ifndef CQL_BASE_GIVE_WAY_H
#define CQL_BASE_GIVE_WAY_H

#include <stdint.h>

/* A unit is about the work of merging one row. */
enum { GIVE_WAY_UNITS = 64 };

struct give_way {
    /* Called after each GIVE_WAY_UNITS of work, unless it is NULL. */
    void (*yield)(void *ctx);
    void *ctx;
    uint32_t units;
};
extern _Thread_local struct give_way give_way_of_thread;

/* Notes that so many units of work were done. */
static inline void give_way(uint32_t units)
{
    struct give_way *g = &give_way_of_thread;
    if ((g->units += units) < GIVE_WAY_UNITS)
        return;
    g->units = 0;
    if (g->yield)
        g->yield(g->ctx);
}

#endif
