/* See private_routes.h. Nodes are dialled seldom, so a list under a lock is enough. */
#include "server/run/private_routes.h"

#include <pthread.h>
#include <stdlib.h>

/* Nodes that are gone are not removed, so the oldest route gives way beyond this. */
enum { ROUTES_MAX = 2 * MEMBERS_MAX };

struct private_routes {
    pthread_mutex_t lock;
    struct route {
        struct address known, at;
    } *all;
    size_t count;
};

struct private_routes *private_routes_new(void)
{
    struct private_routes *r = xcalloc(1, sizeof *r);
    pthread_mutex_init(&r->lock, NULL);
    return r;
}

void private_routes_free(struct private_routes *r)
{
    if (r == NULL)
        return;
    pthread_mutex_destroy(&r->lock);
    free(r->all);
    free(r);
}

static size_t find(const struct private_routes *r, struct address known)
{
    size_t i = 0;
    while (i < r->count && !address_equal(r->all[i].known, known))
        i++;
    return i;
}

void private_routes_note(void *ctx, struct address known, struct address at)
{
    struct private_routes *r = ctx;
    pthread_mutex_lock(&r->lock);
    size_t i = find(r, known);
    if (i == ROUTES_MAX && !address_is_none(at))
        i = 0;
    if (i < r->count)
        memmove(r->all + i, r->all + i + 1, (--r->count - i) * sizeof *r->all);
    if (!address_is_none(at)) {
        r->all = xrealloc(r->all, (r->count + 1) * sizeof *r->all);
        r->all[r->count++] = (struct route){known, at};
    }
    pthread_mutex_unlock(&r->lock);
}

struct address private_routes_find(struct private_routes *r, struct address known)
{
    if (r == NULL)
        return known;
    pthread_mutex_lock(&r->lock);
    size_t i = find(r, known);
    struct address at = i < r->count ? r->all[i].at : known;
    pthread_mutex_unlock(&r->lock);
    return at;
}
