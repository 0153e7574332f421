/* What a shard knows about the other nodes that work for its operations, as leaders (forward.h) or
 * as deputies (offers.h): their clocks, how long they take, and which of them to avoid. */
#ifndef SERVER_PAXOS_PEERS_H
#define SERVER_PAXOS_PEERS_H

#include "server/paxos/peer_clock.h"
#include "server/shard/shard.h"

enum { PEERS_KNOWN_MAX = 512, PEERS_AVOIDED_MAX = 8 };

struct known_peer {
    member_number member;
    struct peer_clock clock;
    /* As a leader. took_us is the longest recent time of an operation. */
    int64_t took_us;
    struct mono_us answered, alive_until;
    /* As a deputy: the longest recent time of an offer; and 0, or when it was first asked after its
     * last answer. */
    int64_t offer_us;
    struct mono_us silent_since;
};

/* Zeroed at first, but for the shard. */
struct peers {
    struct shard *shard;
    struct known_peer *known; /* NULL, or by number, modulo PEERS_KNOWN_MAX */
    struct avoided_peer {
        member_number member;
        struct mono_us until;
        int64_t for_us;
    } avoided[PEERS_AVOIDED_MAX];
};

void peers_free(struct peers *p);
/* Returns what is known of a member. It is valid until the next call. */
struct known_peer *peers_find(struct peers *p, member_number member);
/* Takes the PEER_CLOCK_BYTES with which an answer begins. */
void peers_take_clock(struct peers *p, member_number member, const uint8_t *clock);

/* Avoids a member that has not answered: for 5 s, and twice as long each time that it recurs. */
void peers_avoid(struct peers *p, member_number member);
/* Ends that, as it has answered after all. */
void peers_readmit(struct peers *p, member_number member);
bool peers_avoids(const struct peers *p, member_number member);

/* Returns the longest recent time, given the last such value and a new measurement. */
static inline int64_t peers_longest_us(int64_t longest_us, int64_t took_us)
{
    longest_us -= longest_us / 8;
    return took_us > longest_us ? took_us : longest_us;
}

#endif
