/* A change put through by a voter that has a majority of the voters near it. Where this node's
 * datacenter has too few of them, each round of Paxos takes the whole way there and back; so it
 * makes the entry on the newest state that it knows, and lends it to one of theirs, which takes
 * both rounds among its neighbours and tells everybody: one round trip in all.
 *
 * Nothing depends on it. The entry is this node's proposal like any other, known by its bytes
 * whoever has it decided; it is for one epoch, so it is decided then or never. If another change
 * came first, the voter is busy, does not answer or does not know the request, this node goes the
 * long way (metadata_propose.c). A refusal by a state that may be old means nothing: it is looked
 * at again there. */
#include "server/cluster/metadata/metadata_priv.h"

#include <stdlib.h>

enum { SILENT_US = 60 * 1000 * 1000 };

static bool has_majority(struct metadata *m, struct bytes dc)
{
    const struct metadata_state *s = m->state;
    uint8_t living = 0;
    for (uint8_t i = 0; i < s->voters_count; i++) {
        const struct metadata_member *v = metadata_state_member(s, s->voters[i]);
        living += bytes_equal(v->dc, dc) && metadata_host_get(m, &v->host_id)->up;
    }
    return living > s->voters_count / 2;
}

/* A living voter of another datacenter where a majority of them lives, or NULL. */
static const struct metadata_member *near_the_voters(struct metadata *m)
{
    const struct metadata_state *s = m->state;
    const struct metadata_member *self = metadata_state_member(s, metadata_self(m)), *found = NULL;
    uint32_t count = 0;
    for (uint8_t i = 0; self && i < s->voters_count; i++) {
        const struct metadata_member *v = metadata_state_member(s, s->voters[i]);
        const struct host *h = metadata_host_get(m, &v->host_id);
        if (bytes_equal(v->dc, self->dc) || !h->up || !metadata_is_due(m, h->lend_again) ||
            !has_majority(m, v->dc))
            continue;
        if (prng_below(&m->random, ++count) == 0)
            found = v;
    }
    return found;
}

bool metadata_lend(struct metadata *m, struct proposal *p)
{
    struct attempt *t = &m->attempt;
    if (p->kind != METADATA_SCHEMA || p->is_borrowed || p->was_lent || p->made_on)
        return false;
    const struct metadata_member *to = near_the_voters(m);
    if (to == NULL)
        return false;
    p->was_lent = true;
    if (!metadata_proposal_try(m, p))
        return false;
    struct metadata_request r = {.kind = REQ_LEND,
                                 .cluster_id = m->state->cluster_id,
                                 .from = metadata_self(m),
                                 .epoch = m->state->epoch + 1,
                                 .value = buf_bytes(&p->value)};
    struct buf b = {0};
    metadata_wire_put_request(&r, &b);
    struct pending *x = metadata_send_request(
        m, FOR_LENDING, metadata_member_address(m, &to->host_id), &b, m->o.attempt_us);
    if (x == NULL)
        return false;
    p->offered = true;
    t->number++;
    t->epoch = r.epoch;
    t->phase = PHASE_LENT;
    t->until = metadata_after_us(m, m->o.attempt_us);
    x->host_id = to->host_id;
    x->attempt = t->number;
    return true;
}

void metadata_lend_reply(struct metadata *m, const struct pending *p,
                         const struct metadata_answer *w)
{
    struct attempt *t = &m->attempt;
    if (w && w->status == ANS_NEWS) {
        /* A failure shows in that this node stays behind. */
        err_t err = metadata_log_learn(m, &w->news);
        (void)err;
    }
    /* An older program, or it is out of reach. */
    if (w == NULL)
        metadata_host_get(m, &p->host_id)->lend_again = metadata_after_us(m, SILENT_US);
    /* Taken: the entry comes with what all members are told. */
    bool is_taken = w && w->status == ANS_AT;
    if (p->attempt == t->number && t->phase == PHASE_LENT && !is_taken)
        t->phase = PHASE_IDLE;
}

static bool is_busy(const struct metadata *m)
{
    const struct acceptor *a = &m->acceptor;
    const struct proposal *p =
        list_empty(&m->queue) ? NULL : container_of(m->queue.next, struct proposal, link);
    return (p && p->offered) || (a->epoch == m->state->epoch + 1 && a->accepted.round) ||
           m->attempt.phase == PHASE_ACCEPT || m->attempt.phase == PHASE_LENT ||
           m->queue_count >= METADATA_PROPOSALS_MAX;
}

void metadata_borrow(struct metadata *m, const struct metadata_request *r, struct buf *scratch,
                     struct metadata_answer *out)
{
    uint64_t epoch = m->state ? m->state->epoch : 0;
    struct metadata_state *outcome = NULL;
    if (m->state && r->epoch <= epoch) {
        metadata_turn_denied(m, r->from);
        *out = (struct metadata_answer){.status = ANS_NEWS,
                                        .news = metadata_log_news(m, r->epoch - 1, scratch)};
        return;
    }
    if (m->state == NULL || r->epoch != epoch + 1 || !metadata_is_voter(m) ||
        !metadata_marks_are_checked(m) || is_busy(m) || !metadata_turn_is_of(m, r->from) ||
        metadata_state_apply(m->state, r->value, &outcome, NULL) != OK) {
        *out = (struct metadata_answer){.status = ANS_LATER,
                                        .text = bytes_str("another change is being made")};
        return;
    }
    metadata_state_unref(outcome);
    struct proposal *p = metadata_proposal_new(m, METADATA_SCHEMA);
    p->is_borrowed = true;
    p->made_on = r->epoch;
    buf_put_bytes(&p->value, r->value);
    list_push_front(&m->queue, &p->link);
    m->queue_count++;
    *out = (struct metadata_answer){.status = ANS_AT, .epoch = epoch};
}
