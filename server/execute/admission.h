/* The rules that keep careless clients from stopping others, for the connections of all protocols
 * together:
 *
 * - A connection is a *newcomer* until it has logged in or, on a node without an authenticator, has
 *   sent its first request. Their number is limited (newcomers.h), and a login has a time limit.
 * - A connection holds memory while a request arrives, and until its answers are sent. It is *slow*
 *   if it moves too few bytes for that memory. Slow connections are ended when others lack memory.
 *
 * The sockets' side, which reserves file descriptors, is server/run/listener.h. */
#ifndef SERVER_EXECUTE_ADMISSION_H
#define SERVER_EXECUTE_ADMISSION_H

#include "server/execute/caller.h"

/* Why clients are turned away. */
enum shortage {
    SHORT_OF_MEMORY,      /* a request was refused */
    SHORT_OF_DESCRIPTORS, /* a connection was refused */
    SHORT_OF_CONNECTIONS, /* likewise, by native_transport_max_concurrent_connections */
    SHORTAGES
};

/* What the threads of a node share. It is zeroed at first. */
struct node_admission {
    _Atomic bool is_ready;              /* control_is_serving(), after control's last turn */
    _Atomic int64_t wanted_us;          /* when a request last waited for memory, or found none */
    _Atomic int64_t last_us[SHORTAGES]; /* when a client was last turned away; 0: never */
};

/* Any thread may call these. `a` may be NULL, for a host without a node. */
void admission_note(struct node_admission *a, enum shortage what, struct mono_us now);
/* True if clients were turned away for that reason in the last ten seconds. */
bool admission_is_short(const struct node_admission *a, enum shortage what, struct mono_us now);
bool admission_is_ready(const struct node_admission *a);

/* Makes a caller that has just connected a newcomer. If they are too many, one is ended. */
void admission_greet(struct caller *c);
/* Notes that the caller is not a newcomer any more. */
static inline void admission_know(struct caller *c)
{
    newcomers_remove(&c->host->newcomers, &c->newcomer);
}
/* Notes that a request waits for memory, or that it is refused for lack of it. */
void admission_note_waiting(struct execute_host *h);
void admission_note_refusal(struct execute_host *h);
/* Ends newcomers whose time is over, and slow connections that starve others. */
void admission_tick(struct execute_host *h);

#endif
