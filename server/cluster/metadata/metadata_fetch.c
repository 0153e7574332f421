/* Fetches the entries that this node lacks from peers that have them.
 *
 * Replicas refuse the requests of a node that lags, so it must not depend on one peer to catch up.
 * It remembers which peers are ahead and asks one of them. It asks the next one when that one
 * fails, brings too little, or is slow. */
#include "server/cluster/metadata/metadata_priv.h"

/* A peer is slow after this part of attempt_us, which leaves a refused write time to succeed. */
enum { PATIENCE_PART = 4 };

static bool is_asked(const struct fetching *f, struct address peer)
{
    for (uint8_t i = 0; i < f->asked_count; i++)
        if (address_equal(f->asked[i], peer))
            return true;
    return false;
}

static void remove_offer(struct fetching *f, int index)
{
    f->offers_count--;
    memmove(f->offers + index, f->offers + index + 1,
            (size_t)(f->offers_count - index) * sizeof *f->offers);
}

/* Returns the index of the newest offer that is worth a request, or -1. */
static int next_offer(const struct metadata *m)
{
    const struct fetching *f = &m->fetching;
    for (int i = f->offers_count - 1; i >= 0 && f->asked_count < FETCHES_MAX; i--)
        if (f->offers[i].epoch > m->state->epoch && !is_asked(f, f->offers[i].peer))
            return i;
    return -1;
}

void metadata_fetch_tick(struct metadata *m)
{
    struct fetching *f = &m->fetching;
    int index = next_offer(m);
    if (index < 0 || m->now.mono.us < f->next.us)
        return;
    struct address peer = f->offers[index].peer;
    struct metadata_request r = {.kind = REQ_FETCH,
                                 .cluster_id = m->state->cluster_id,
                                 .from = metadata_self(m),
                                 .epoch = m->state->epoch};
    struct buf b = {0};
    remove_offer(f, index);
    metadata_wire_put_request(&r, &b);
    if (metadata_send_request(m, FOR_FETCH, peer, &b, m->o.attempt_us * 4))
        f->asked[f->asked_count++] = peer;
    f->next = metadata_after_us(m, m->o.attempt_us / PATIENCE_PART);
}

struct mono_us metadata_fetch_deadline(const struct metadata *m)
{
    return next_offer(m) < 0 ? MONO_NEVER : m->fetching.next;
}

void metadata_catch_up(struct metadata *m, struct now now, struct address peer, uint64_t epoch)
{
    struct fetching *f = &m->fetching;
    m->now = now;
    if (m->state == NULL || epoch <= m->state->epoch)
        return;
    for (int i = f->offers_count - 1; i >= 0; i--) {
        if (!address_equal(f->offers[i].peer, peer))
            continue;
        epoch = f->offers[i].epoch > epoch ? f->offers[i].epoch : epoch;
        remove_offer(f, i);
    }
    if (f->offers_count == OFFERS_MAX)
        remove_offer(f, 0);
    f->offers[f->offers_count++] = (struct offer){peer, epoch};
    metadata_fetch_tick(m);
}

void metadata_fetch_reply(struct metadata *m, const struct pending *p,
                          const struct metadata_answer *w)
{
    struct fetching *f = &m->fetching;
    for (uint8_t i = 0; i < f->asked_count; i++)
        if (address_equal(f->asked[i], p->to))
            f->asked[i] = f->asked[--f->asked_count];
    /* Other peers would bring the same entries that could not be applied. Gossip shows that the
     * node stays behind, and they are then fetched again. */
    if (w && w->status == ANS_NEWS && metadata_log_learn(m, &w->news) != OK)
        f->offers_count = 0;
    f->next = m->now.mono;
    metadata_fetch_tick(m);
}
