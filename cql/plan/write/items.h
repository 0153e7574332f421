/* Transactions whose steps are actions on items (cql/item/action.h). Every write of DynamoDB's API
 * is one, and PutItem has a single step. They are judged like any other transaction
 * (transaction.h): all steps see the old items, and nothing is written unless all are accepted. */
#ifndef CQL_PLAN_WRITE_ITEMS_H
#define CQL_PLAN_WRITE_ITEMS_H

#include "cql/item/action.h"
#include "cql/plan/write/transaction.h"

struct item_step {
    const struct table *table;
    struct item_action action; /* bound to the table's keys */
    /* The result is to have the whole item before and after. */
    bool wants_images;
    /* It is the only step, and deletes an item whose TTL has passed. The change log tells so. */
    bool is_expiry;
    /* The statement of item_step_put_statement(), compiled against the same table. */
    const struct statement *statement;
};

static inline bool item_step_writes(const struct item_step *s)
{
    return s->action.kind != ITEM_CHECK && s->action.kind != ITEM_GET;
}
/* An expiry has a condition on its TTL attribute, for which this is the placeholder. */
#define ITEM_EXPIRY_NAME "#t"
/* Appends the statement that stands for an action of this kind: an INSERT, a DELETE, or a SELECT of
 * `item` and `size`. Its first bind variables are the primary key. */
void item_step_put_statement(const struct table *t, enum item_action_kind kind, struct buf *out);

/* Does what cas_begin() does. The steps must outlive the run. Returns ERR_INVALID if two of them
 * name the same item. */
err_t items_begin(const struct item_step *steps, size_t count, const struct exec_env *env,
                  struct cas_run **run) MUST_USE;
/* Returns the number of steps of a run, which is 0 for a run of statements. */
size_t items_steps(const struct cas_run *r, const struct item_step **steps_out);

/* The rows of the verdict are one result for each step. */
struct item_result {
    enum item_reason reason;
    struct bytes message, returned; /* see struct item_outcome */
    /* The item_size() before and after. It is 0 if there is no item. */
    uint32_t old_size, new_size;
    struct bytes old_item, new_item; /* null without wants_images */
};
/* Reads the next result. Returns false if it is malformed, as that of another node may be. */
bool item_result_read(struct cur *rows, struct item_result *out) MUST_USE;

#endif
