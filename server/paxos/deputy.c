/* See deputy.h. */
#include "server/paxos/deputy.h"

bool offer_basis_holds(const struct offer_basis *b, const struct round_reply *r, struct bytes rows)
{
    return !r->refused && ballot_is_none(r->accepted.ballot) &&
           ballot_compare(r->committed.ballot, b->decision) == 0 && bytes_equal(rows, b->rows) &&
           r->receipts.n == 0 && r->earliest_us <= b->earliest_us;
}

static bool are_enough(const struct deputy *d, uint32_t voters)
{
    return (uint32_t)__builtin_popcount(voters) >= d->needed;
}

static void take_failure(struct deputy *d, uint32_t voter, const struct round_reply *r)
{
    d->failed |= UINT32_C(1) << voter;
    if (r == NULL || !r->refused)
        return;
    d->refusal = ballot_max(d->refusal, r->bound);
    d->is_claimed |= r->is_claimed;
}

uint32_t deputy_take_promise(struct deputy *d, uint32_t voter, const struct round_reply *r,
                             struct bytes rows, struct mono_us now)
{
    if (r == NULL || !offer_basis_holds(&d->basis, r, rows)) {
        take_failure(d, voter, r);
        return 0;
    }
    d->agreed |= UINT32_C(1) << voter;
    if (d->has_majority)
        return UINT32_C(1) << voter;
    if (!are_enough(d, d->agreed))
        return 0;
    /* After the limit, the client may have been told of a timeout, and have read from voters that
     * had not promised yet that its update is absent. */
    d->has_majority = now.us < d->limit.us;
    if (!d->has_majority)
        d->failed = d->voters;
    return d->has_majority ? d->agreed : 0;
}

void deputy_take_acceptance(struct deputy *d, uint32_t voter, const struct round_reply *r)
{
    if (r && !r->refused)
        d->accepted |= UINT32_C(1) << voter;
    else
        take_failure(d, voter, r);
}

bool deputy_can_report(const struct deputy *d)
{
    return are_enough(d, d->accepted) || !are_enough(d, d->voters & ~d->failed);
}
