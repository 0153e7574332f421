/* See seed_watch.h. */
#include "server/run/seed_watch.h"

#include "server/run/aside.h"
#include "server/run/thread.h"

#include <stdlib.h>

/* A node that has no peer resolves at each look. One that misses only some does so less often: the
 * cluster may have split in two when its addresses changed. */
enum { LOOK_S = 2, LOOKS_WITH_PEERS = 15 };

struct seed_watch {
    struct server *server;
    struct thread *thread;
    ev_timer timer;
    uint32_t looks; /* since the names were last resolved */
    struct sender sender;
    struct message done;
    bool is_resolving;
    struct arena arena;
    struct seeds seeds;
};

static void resolve(void *arg)
{
    struct seed_watch *w = arg;
    w->seeds = seeds_resolve(&w->server->config->seed_names, &w->arena);
}

static void resolved(struct sender *sender, struct message *m)
{
    struct seed_watch *w = container_of(sender, struct seed_watch, sender);
    struct control *c = w->server->machines.control;
    (void)m;
    if (ev_is_active(&w->timer)) {
        control_set_seeds(c, w->thread->turn.now, w->seeds.all, w->seeds.count,
                          w->seeds.is_incomplete);
        turn_route(&w->thread->turn, control_out(c));
    }
    arena_free(&w->arena);
    w->is_resolving = false;
}

static void look(struct ev_loop *ev, ev_timer *timer, int events)
{
    struct seed_watch *w = container_of(timer, struct seed_watch, timer);
    const struct control *c = w->server->machines.control;
    struct control_peers_count peers = control_count_peers(c);
    (void)ev, (void)events;
    bool is_member = metadata_current(control_metadata(c)) != NULL;
    if (w->is_resolving || (is_member && peers.down == 0) ||
        (is_member && peers.up && ++w->looks < LOOKS_WITH_PEERS))
        return;
    w->looks = 0;
    w->is_resolving = true;
    arena_init(&w->arena, 0);
    w->done = (struct message){.sender = &w->sender,
                               .from = ENDPOINT_CONTROL,
                               .to = ENDPOINT_CONTROL,
                               .needs_reply = true};
    aside_run(w->thread, resolve, w, &w->done);
}

struct seed_watch *seed_watch_start(struct server *s)
{
    if (!s->config->has_named_seeds)
        return NULL;
    struct seed_watch *w = xcalloc(1, sizeof *w);
    w->server = s;
    w->thread = server_thread_of(s, ENDPOINT_CONTROL);
    w->sender.reply = resolved;
    ev_timer_init(&w->timer, look, LOOK_S, LOOK_S);
    ev_timer_start(w->thread->ev, &w->timer);
    return w;
}

void seed_watch_stop(struct seed_watch *w)
{
    if (w)
        ev_timer_stop(w->thread->ev, &w->timer);
}

void seed_watch_free(struct seed_watch *w)
{
    free(w);
}
