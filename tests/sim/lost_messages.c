/* See lost_messages.h. */
#include "tests/sim/lost_messages.h"

#include "server/paxos/ask.h"

static struct message_loss loss;
static bool loses_paxos;

void lost_messages_begin(struct message_loss rule)
{
    loss = rule;
    loses_paxos = false;
}

void lost_messages_end(void)
{
    lost_messages_begin((struct message_loss){0});
}

bool lost_messages_are_on(void)
{
    return loss.nodes != 0;
}

bool lost_messages_keep_batches(void)
{
    return loss.keeps_batches;
}

static bool matches(const struct message *m)
{
    if (m->verb == VERB_WRITE) {
        const struct message_write *w = container_of(m, const struct message_write, head);
        return w->kind != WRITE_LOCAL && w->kind != WRITE_REPAIR &&
               has_marker(w->mutation, loss.marker);
    }
    if ((m->verb != VERB_PAXOS && m->verb != VERB_OFFER) || loss.start == LOSS_OF_WRITES_ONLY)
        return false;
    struct bytes request = buf_bytes(&container_of(m, struct message_bytes, head)->request);
    if (m->verb == VERB_OFFER) {
        /* Nobody accepts an offer that is lost everywhere, so it reaches one deputy. */
        bool was_lost = loses_paxos;
        loses_paxos |= loss.start == LOSS_FROM_ACCEPT && has_marker(request, loss.marker);
        return was_lost;
    }
    struct ask a;
    ensure(ask_get(request, &a) == OK);
    loses_paxos |= a.what == (loss.start == LOSS_FROM_ACCEPT ? ROUND_ACCEPT : ROUND_COMMIT) &&
                   has_marker(a.proposal.mutation, loss.marker);
    return loses_paxos;
}

bool lost_messages_include(const struct message *m)
{
    const struct sim_node *n = sim_level_writer();
    if (loss.nodes == 0 || n == NULL || !m->needs_reply || !matches(m))
        return false;
    const struct view *v = n->machines.shards[0].host.coord.view;
    for (uint32_t i = 0; i < v->members_count; i++)
        if (v->members[i].number == m->node)
            return loss.nodes >> sim_node_at(v->members[i].internode) & 1;
    return false;
}
