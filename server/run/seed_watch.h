/* Resolves the names of the seeds again, for as long as the node lacks peers. Everything runs on
 * control's thread, except the resolver. */
#ifndef SERVER_RUN_SEED_WATCH_H
#define SERVER_RUN_SEED_WATCH_H

struct server;
struct seed_watch;

/* Returns NULL if no seed is a host name. It is called before control's loop runs. */
struct seed_watch *seed_watch_start(struct server *s);
/* Both take NULL too. A watch is freed when no work is aside any more (aside.h). */
void seed_watch_stop(struct seed_watch *w);
void seed_watch_free(struct seed_watch *w);

#endif
