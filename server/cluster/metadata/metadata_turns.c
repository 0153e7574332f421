/* Whose turn it is to change the log. A proposer that is far away loses every race against those
 * that are near the voters: by the time its question comes the entry that it is about is decided.
 * So a voter keeps in mind whom it sent away, and promises the next entry to nobody else until that
 * one has had its turn. Who was served longest ago comes first, which all voters see by the log
 * itself, so they agree without a word.
 *
 * A voter may always refuse a ballot: what is decided stays as safe as without turns. Who is not
 * heard of for a while, or does not come to an end with his turn, loses it. */
#include "server/cluster/metadata/metadata_priv.h"

enum { TURN_ATTEMPTS = 3, NEAR_PART = 8 };

static uint64_t served_epoch(const struct turns *t, member_number member)
{
    for (uint8_t i = 0; i < t->served_count; i++)
        if (t->served[i].member == member)
            return t->served[i].epoch;
    return 0;
}

/* True if a comes before b. */
static bool precedes(const struct turns *t, member_number a, member_number b)
{
    uint64_t x = served_epoch(t, a), y = served_epoch(t, b);
    return x != y ? x < y : a < b;
}

static void note_served(struct turns *t, member_number member, uint64_t epoch)
{
    uint8_t at = 0;
    for (uint8_t i = 0; i < t->served_count; i++) {
        if (t->served[i].member == member) {
            at = i;
            break;
        }
        if (t->served[i].epoch < t->served[at].epoch)
            at = i;
    }
    bool is_known = t->served_count && t->served[at].member == member;
    if (!is_known && t->served_count < SERVED_MAX)
        at = t->served_count++;
    t->served[at].member = member;
    t->served[at].epoch = epoch;
}

static struct contender *contender_of(struct turns *t, member_number member)
{
    for (uint8_t i = 0; i < t->count; i++)
        if (t->contenders[i].member == member)
            return &t->contenders[i];
    return NULL;
}

static void leave(struct turns *t, struct contender *c)
{
    if (c)
        *c = t->contenders[--t->count];
}

/* How long after its last word somebody may be on his way with the next: a node of this voter's own
 * datacenter would have been here long ago. */
static int64_t patience_us(const struct metadata *m, member_number member)
{
    const struct metadata_member *self = metadata_state_member(m->state, metadata_self(m)),
                                 *other = metadata_state_member(m->state, member);
    bool is_near = self && other && bytes_equal(self->dc, other->dc);
    return is_near ? m->o.attempt_us / NEAR_PART : m->o.attempt_us;
}

static bool is_gone(const struct metadata *m, const struct contender *c)
{
    return metadata_state_member(m->state, c->member) == NULL ||
           m->now.mono.us - c->heard.us > patience_us(m, c->member);
}

void metadata_turn_denied(struct metadata *m, member_number member)
{
    struct turns *t = &m->turns;
    struct contender *c = contender_of(t, member);
    if (metadata_state_member(m->state, member) == NULL)
        return;
    for (uint8_t i = t->count; c == NULL && t->count == CONTENDERS_MAX && i--;)
        if (is_gone(m, &t->contenders[i]))
            leave(t, &t->contenders[i]);
    if (c == NULL && t->count == CONTENDERS_MAX)
        return;
    if (c == NULL) {
        c = &t->contenders[t->count++];
        *c = (struct contender){.member = member};
    }
    c->heard = m->now.mono;
}

/* Who comes before that member, or NULL. */
static struct contender *first_before(struct metadata *m, member_number member)
{
    struct turns *t = &m->turns;
    struct contender *best = NULL;
    for (uint8_t i = t->count; i--;)
        if (is_gone(m, &t->contenders[i]))
            leave(t, &t->contenders[i]);
    for (uint8_t i = 0; i < t->count; i++) {
        struct contender *c = &t->contenders[i];
        if (c->member != member && precedes(t, c->member, member) &&
            (best == NULL || precedes(t, c->member, best->member)))
            best = c;
    }
    return best;
}

bool metadata_turn_is_of(struct metadata *m, member_number member)
{
    struct contender *c = first_before(m, member);
    if (c == NULL)
        return true;
    if (c->favoured.us == 0)
        c->favoured = m->now.mono;
    if (m->now.mono.us - c->favoured.us > TURN_ATTEMPTS * m->o.attempt_us) {
        note_served(&m->turns, c->member, m->state->epoch);
        leave(&m->turns, c);
        return true;
    }
    metadata_turn_denied(m, member);
    return false;
}

void metadata_turn_served(struct metadata *m, uint64_t epoch, struct bytes value)
{
    struct turns *t = &m->turns;
    const struct acceptor *a = &m->acceptor;
    struct cur c = cur_of(bytes_skip(value, METADATA_ENTRY_PROPOSER_AT));
    member_number proposer = cur_be16(&c);
    note_served(t, proposer, epoch);
    leave(t, contender_of(t, proposer));
    /* Who put it through for him. */
    if (a->epoch == epoch && a->accepted.round)
        leave(t, contender_of(t, a->accepted.member));
}
