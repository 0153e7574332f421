/* The voter's side of Paxos (Lamport, "Paxos Made Simple", 2001): promise, accept, and what to say
 * to whoever is ahead or behind. What is said is durable before. One record, of the epoch after the
 * newest, as earlier ones are decided:
 *
 *     paxos = epoch promised accepted value          ballots as round member; no value: round 0 */
#include "server/cluster/metadata/metadata_priv.h"

void metadata_acceptor_forget(struct metadata *m)
{
    struct acceptor *a = &m->acceptor;
    buf_free(&a->value);
    metadata_state_unref(a->outcome);
    *a = (struct acceptor){.since = MONO_NEVER};
}

err_t metadata_acceptor_load(struct metadata *m, struct bytes value, struct fail *fail)
{
    struct cur c = cur_of(value);
    struct acceptor a = {.epoch = cur_varint(&c)};
    a.promised = ballot_read(&c);
    a.accepted = ballot_read(&c);
    struct bytes accepted = cur_lstr(&c);
    uint64_t next = m->state ? m->state->epoch + 1 : 0;
    if (!cur_ok(&c) || !cur_at_end(&c) || a.epoch > next)
        return fail_set(fail, ERR_CORRUPT, "The metadata log on disk is damaged: bad vote");
    /* Decided since */
    if (a.epoch < next)
        return OK;
    a.since = a.accepted.round ? m->now.mono : MONO_NEVER;
    buf_put_bytes(&a.value, accepted);
    m->acceptor = a;
    return OK;
}

static err_t persist(struct metadata *m, const struct acceptor *a, struct bytes value)
{
    struct buf b = {0};
    buf_varint(&b, a->epoch);
    ballot_put(&b, a->promised);
    ballot_put(&b, a->accepted);
    buf_lstr(&b, value);
    err_t err = metadata_persist(m, "metadata/paxos", buf_bytes(&b));
    buf_free(&b);
    return err;
}

static void answer_later(struct metadata_answer *out, const char *text)
{
    *out = (struct metadata_answer){.status = ANS_LATER, .text = bytes_str(text)};
}

static void prepare(struct metadata *m, struct ballot ballot, struct metadata_answer *out)
{
    struct acceptor *a = &m->acceptor;
    if (ballot_compare(ballot, a->promised) != 0) {
        struct acceptor next = *a;
        next.promised = ballot;
        if (persist(m, &next, buf_bytes(&a->value)) != OK) {
            answer_later(out, "the voter's disk refused");
            return;
        }
        a->promised = ballot;
    }
    *out = (struct metadata_answer){.status = ANS_PROMISED};
    if (a->accepted.round) {
        out->has_value = true;
        out->ballot = a->accepted;
        out->value = buf_bytes(&a->value);
    }
}

static void accept(struct metadata *m, struct ballot ballot, struct bytes value,
                   struct metadata_answer *out)
{
    struct acceptor *a = &m->acceptor;
    *out = (struct metadata_answer){.status = ANS_ACCEPTED};
    /* Heard before: a ballot has one value */
    if (ballot_compare(ballot, a->accepted) == 0)
        return;
    bool is_same = a->accepted.round && bytes_equal(buf_bytes(&a->value), value);
    struct metadata_state *outcome = is_same ? a->outcome : NULL;
    if (outcome) {
        metadata_state_ref(outcome);
    } else if (metadata_state_apply(m->state, value, &outcome, NULL) != OK ||
               metadata_features_fit(m, outcome, NULL) != OK) {
        metadata_state_unref(outcome);
        answer_later(out, "the voter cannot apply the change");
        return;
    }
    struct acceptor next = {
        .epoch = a->epoch, .promised = ballot, .accepted = ballot, .since = m->now.mono};
    if (persist(m, &next, value) != OK) {
        metadata_state_unref(outcome);
        answer_later(out, "the voter's disk refused");
        return;
    }
    buf_put_bytes(&next.value, value);
    next.outcome = outcome;
    metadata_acceptor_forget(m);
    *a = next;
}

void metadata_acceptor_answer(struct metadata *m, const struct metadata_request *r,
                              struct buf *scratch, struct metadata_answer *out)
{
    uint64_t epoch = m->state ? m->state->epoch : 0;
    if (r->epoch > epoch + 1 || m->state == NULL) {
        *out = (struct metadata_answer){.status = ANS_BEHIND, .epoch = epoch};
        return;
    }
    if (r->epoch <= epoch) {
        metadata_turn_denied(m, r->from);
        *out = (struct metadata_answer){.status = ANS_NEWS,
                                        .news = metadata_log_news(m, r->epoch - 1, scratch)};
        return;
    }
    if (!metadata_is_voter(m)) {
        answer_later(out, "this node does not vote");
        return;
    }
    if (!metadata_marks_are_checked(m)) {
        answer_later(out, "the voter may have forgotten votes");
        return;
    }
    struct acceptor *a = &m->acceptor;
    if (a->epoch != r->epoch) {
        metadata_acceptor_forget(m);
        a->epoch = r->epoch;
    }
    if (ballot_compare(r->ballot, a->promised) < 0) {
        *out = (struct metadata_answer){.status = ANS_REJECTED, .ballot = a->promised};
        metadata_turn_denied(m, r->from);
    } else if (r->kind == REQ_ACCEPT) {
        accept(m, r->ballot, r->value, out);
    } else if (metadata_turn_is_of(m, r->from)) {
        prepare(m, r->ballot, out);
    } else {
        answer_later(out, "it is another node's turn");
    }
}

void metadata_acceptor_check_invariants(const struct metadata *m)
{
    const struct acceptor *a = &m->acceptor;
    ensure(ballot_compare(a->accepted, a->promised) <= 0);
    ensure((a->accepted.round != 0) == (a->value.n != 0));
    /* Its votes are about the next epoch only. */
    ensure(a->promised.round == 0 || (m->state && a->epoch == m->state->epoch + 1));
    ensure(a->outcome == NULL || (a->accepted.round && a->outcome->epoch == a->epoch));
}
