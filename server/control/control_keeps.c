/* Members that lack rows. Of some others keep hints that they should have had by now. Each shard
 * tells control for whom it does, control tells the other nodes (GOSSIP_KEEPS, a member number be16
 * each), and every node marks these members in its view: reads ask them last. Others have lost a
 * file, and say so themselves (GOSSIP_LACKS): they are no source of what it held. */
#include "server/control/control_priv.h"

#include <stdlib.h>

static bool keeps_for(const struct control *c, member_number member, bool is_behind)
{
    for (uint32_t s = 0; s < c->node->topology.shards; s++)
        for (uint16_t i = 0; i < (is_behind ? c->keeps[s].behind_count : c->keeps[s].count); i++)
            if (c->keeps[s].members[i] == member)
                return true;
    return false;
}

bool keeps_none_for(const struct control *c, member_number member)
{
    for (uint32_t s = 0; s < c->node->topology.shards; s++)
        if (!c->keeps[s].has_scanned)
            return false;
    return !keeps_for(c, member, false);
}

void keeps_take(struct control *c, const struct message_keeps *m)
{
    struct buf value = {0};
    if (c->keeps == NULL)
        c->keeps = xcalloc(c->node->topology.shards, sizeof *c->keeps);
    c->keeps[m->head.from].count = m->count;
    c->keeps[m->head.from].behind_count = m->behind_count;
    c->keeps[m->head.from].has_scanned = m->has_scanned;
    memcpy(c->keeps[m->head.from].members, m->members, sizeof m->members);
    for (uint32_t i = 0; c->view && i < c->view->members_count; i++)
        if (keeps_for(c, c->view->members[i].number, true))
            buf_be16(&value, c->view->members[i].number);
    if (!bytes_equal(buf_bytes(&value), gossip_value(c->gossip, &c->node->host_id, GOSSIP_KEEPS))) {
        gossip_announce(c->gossip, GOSSIP_KEEPS, buf_bytes(&value));
        c->view_is_old = true;
    }
    buf_free(&value);
}

void lacks_take(struct control *c, const struct message_lacks *m)
{
    uint32_t shards = c->node->topology.shards;
    uint8_t most = LACKS_NOTHING;
    if (c->lacks == NULL)
        c->lacks = xcalloc(shards, 1);
    c->lacks[m->head.from] = m->lacks;
    for (uint32_t i = 0; i < shards; i++)
        most = c->lacks[i] > most ? c->lacks[i] : most;
    gossip_announce(c->gossip, GOSSIP_LACKS, bytes_of(&most, 1));
    c->view_is_old |= !view_is_alone(c->view); /* else it matters to nobody */
}

static enum member_lacks lacks_of(struct bytes said)
{
    return said.n == 0                      ? LACKS_NOTHING
           : said.p[0] == LACKS_NOTHING     ? LACKS_NOTHING
           : said.p[0] == LACKS_ONLY_COPIES ? LACKS_ONLY_COPIES
                                            : LACKS_ROWS;
}

void keeps_note(const struct control *c, struct member *m)
{
    m->keeps_hints = gossip_value(c->gossip, &m->host_id, GOSSIP_KEEPS).n > 0;
    missed_note_member(c, m);
    m->lacks = lacks_of(gossip_value(c->gossip, &m->host_id, GOSSIP_LACKS));
}

static int by_number(const void *number, const void *member)
{
    return *(const member_number *)number - ((const struct member *)member)->number;
}

void keeps_mark(const struct control *c, struct member *members, size_t count)
{
    for (size_t i = 0; i < count; i++)
        members[i].lacks_hints = members[i].lacks_lost_hints = false;
    for (size_t i = 0; i < count; i++) {
        if (!members[i].keeps_hints)
            continue;
        struct bytes v = gossip_value(c->gossip, &members[i].host_id, GOSSIP_KEEPS);
        for (size_t k = 0; k + 2 <= v.n; k += 2) {
            member_number number = load_be16(v.p + k);
            struct member *m = bsearch(&number, members, count, sizeof *members, by_number);
            if (m) {
                m->lacks_hints |= members[i].up;
                m->lacks_lost_hints |= !members[i].up;
            }
        }
    }
}
