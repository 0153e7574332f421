/* See peers.h. */
#include "server/paxos/peers.h"

#include <stdlib.h>

enum { AVOIDED_US = 5 * 1000 * 1000, AVOIDED_US_MAX = 60 * 1000 * 1000 };

void peers_free(struct peers *p)
{
    free(p->known);
}

struct known_peer *peers_find(struct peers *p, member_number member)
{
    if (p->known == NULL)
        p->known = xcalloc(PEERS_KNOWN_MAX, sizeof *p->known);
    struct known_peer *k = &p->known[member % PEERS_KNOWN_MAX];
    if (k->member != member)
        *k = (struct known_peer){.member = member};
    return k;
}

void peers_take_clock(struct peers *p, member_number member, const uint8_t *clock)
{
    peer_clock_take(&peers_find(p, member)->clock, clock, execute_read_clock(&p->shard->host).mono);
}

void peers_avoid(struct peers *p, member_number member)
{
    struct avoided_peer *oldest = &p->avoided[0];
    for (size_t i = 0; i < PEERS_AVOIDED_MAX; i++) {
        struct avoided_peer *a = &p->avoided[i];
        if (a->member == member) {
            oldest = a;
            break;
        }
        if (a->until.us < oldest->until.us)
            oldest = a;
    }
    int64_t now_us = p->shard->host.now.mono.us, us = AVOIDED_US;
    if (oldest->member == member && oldest->until.us > now_us)
        us = oldest->for_us;
    else if (oldest->member == member && oldest->until.us &&
             now_us - oldest->until.us < AVOIDED_US_MAX)
        us = 2 * oldest->for_us < AVOIDED_US_MAX ? 2 * oldest->for_us : AVOIDED_US_MAX;
    *oldest = (struct avoided_peer){member, {now_us + us}, us};
}

void peers_readmit(struct peers *p, member_number member)
{
    for (size_t i = 0; i < PEERS_AVOIDED_MAX; i++)
        if (p->avoided[i].member == member)
            p->avoided[i].until.us = 0;
}

bool peers_avoids(const struct peers *p, member_number member)
{
    for (size_t i = 0; i < PEERS_AVOIDED_MAX; i++)
        if (p->avoided[i].member == member && p->avoided[i].until.us > p->shard->host.now.mono.us)
            return true;
    return false;
}
