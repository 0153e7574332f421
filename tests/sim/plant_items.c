/* Planted bugs of DynamoDB's API: see plant.c. */
#include "cql/data/item_pick.h"
#include "cql/data/streams.h"
#include "cql/plan/write/items.h"
#include "server/dynamodb/streams.h"
#include "server/paxos/receipts.h"
#include "server/paxos/seals.h"
#include "tests/sim/sim.h"
#include "tests/wrap.h"

/* --- Requests --------------------------------------------------------------------------------- */

WRAPS(call_fail_as);
err_t __wrap_call_fail_as(struct call *c, const struct request *r)
{
    err_t err = __real_call_fail_as(c, r);
    if (plant_is(PLANT_UNKNOWN_AS_REFUSED) && c->error == API_INTERNAL)
        c->error = API_UNAVAILABLE;
    return err;
}

WRAPS(call_select);
void __wrap_call_select(struct request *r, struct statement *s, struct query_params *p)
{
    if (plant_is(PLANT_ITEM_READ_AT_ONE) && p->consistency == CL_SERIAL)
        p->consistency = CL_ONE;
    __real_call_select(r, s, p);
}

/* Only an expiry has names for attributes, and only a token has a digest. */
WRAPS(item_action_read);
err_t __wrap_item_action_read(enum item_action_kind kind, const struct json *parameters,
                              struct arena *a, struct item_action *out, struct fail *fail)
{
    TRY(__real_item_action_read(kind, parameters, a, out, fail));
    if ((plant_is(PLANT_ITEM_CONDITION_IGNORED) && kind == ITEM_CHECK) ||
        (plant_is(PLANT_TOKEN_IGNORED) && json_get(json_get(parameters, "Item"), "digest")) ||
        (plant_is(PLANT_EXPIRY_UNCONDITIONAL) && json_get(parameters, "ExpressionAttributeNames")))
        out->condition = NULL;
    return OK;
}

WRAPS(receipt_recall);
bool __wrap_receipt_recall(const struct schema *s, struct message_cas *c, struct bytes found,
                           struct bytes attached)
{
    return !plant_is(PLANT_RECEIPT_IGNORED) && __real_receipt_recall(s, c, found, attached);
}

/* It goes to the replica's own table, as before the feature. */
WRAPS(receipt_attach);
void __wrap_receipt_attach(const struct execute_host *h, struct message_cas *c)
{
    uint32_t features = h->coord.view->features;
    if (plant_is(PLANT_RECEIPT_STAYS))
        h->coord.view->features = FEATURE_SPARES - 1;
    __real_receipt_attach(h, c);
    h->coord.view->features = features;
}

/* --- Streams ---------------------------------------------------------------------------------- */

static bool reads_old_generation;

WRAPS(streams_at);
const struct stream_generation *__wrap_streams_at(const struct streams *all, int64_t us)
{
    bool is_old = reads_old_generation;
    reads_old_generation = false;
    return is_old ? all->generations : __real_streams_at(all, us);
}

WRAPS(shard_iterator_read);
err_t __wrap_shard_iterator_read(struct call *c, struct bytes text, struct shard_iterator *out)
{
    TRY(__real_shard_iterator_read(c, text, out));
    reads_old_generation = plant_is(PLANT_GENERATION_KEPT) && c->host->coord.view->streams;
    /* The position is taken for that of the last record, instead of the next. */
    if (plant_is(PLANT_RECORD_SKIPPED) && out->next.rest)
        out->next.row++;
    return OK;
}

WRAPS(leftovers_expect);
err_t __wrap_leftovers_expect(struct leftovers *l, struct leftover x)
{
    bool is_skipped = plant_is(PLANT_PROPOSAL_LEFT_OPEN) && ballot_is_none(x.id);
    return is_skipped ? OK : __real_leftovers_expect(l, x);
}

WRAPS(leftovers_pin);
err_t __wrap_leftovers_pin(struct leftovers *l, struct leftover x, struct pin pin, uint64_t *seq,
                           bool *has_older)
{
    *seq = 0;
    if (plant_is(PLANT_PROMISE_UNPINNED) || plant_is(PLANT_PROPOSAL_LEFT_OPEN))
        return OK;
    return __real_leftovers_pin(l, x, pin, seq, has_older);
}

WRAPS(seals_earliest);
err_t __wrap_seals_earliest(struct seals *s, uint64_t epoch, int64_t *us)
{
    TRY(__real_seals_earliest(s, epoch, us));
    if (plant_is(PLANT_SEAL_IGNORED))
        *us = 0;
    return OK;
}

/* --- Indexes and expiry ----------------------------------------------------------------------- */

/* Neither an index nor the expiry finds its attribute in an item that was updated. */
WRAPS(item_load_scalar);
bool __wrap_item_load_scalar(struct bytes text, struct bytes name, enum item_type type,
                             struct arena *a, struct item_value *out)
{
    bool overlooks = (plant_is(PLANT_ITEM_NOT_INDEXED) && bytes_equal_str(name, "g")) ||
                     (plant_is(PLANT_EXPIRY_OVERLOOKS) && bytes_equal_str(name, "t"));
    return !(overlooks && __real_item_load_scalar(text, bytes_str("n"), ITEM_N, a, out)) &&
           __real_item_load_scalar(text, name, type, a, out);
}

/* Replicas keep only the key attributes of large items, although the index projects others. */
WRAPS(item_pick_of);
struct row_pick __wrap_item_pick_of(const struct table *t, const struct bytes *names, size_t count,
                                    struct arena *a)
{
    enum { KEY_ATTRIBUTES = 4 };
    return __real_item_pick_of(t, names, plant_is(PLANT_INCLUDED_LOST) ? KEY_ATTRIBUTES : count, a);
}

WRAPS(execute_items);
void __wrap_execute_items(struct request *r, struct item_step *steps, size_t count,
                          struct request_loan *loan)
{
    steps[0].is_expiry &= !plant_is(PLANT_EXPIRY_UNMARKED);
    __real_execute_items(r, steps, count, loan);
}
