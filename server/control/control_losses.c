/* See control_losses.h. */
#include "server/control/control_losses.h"

#include "server/control/control_priv.h"
#include "storage/store.h"

/* It is below the time for which a schema change waits for the other nodes. */
enum { ATTEMPT_US = 5 * 1000 * 1000 };

/* --- What the shards are told ----------------------------------------------------------------- */

void losses_free(struct control *c)
{
    struct pending_table *all = (void *)c->losses.told.p;
    for (size_t i = 0; i < c->losses.told.n / sizeof *all; i++)
        schema_unref(all[i].schema);
    buf_free(&c->losses.told);
}

err_t losses_prepare_view(struct control *c, uint64_t epoch)
{
    TRY(metadata_losses_prepare_view(c->metadata, epoch));
    losses_free(c);
    const struct metadata_loss *x;
    for (size_t i = 0; (x = metadata_loss_at(c->metadata, i)) && x->before->epoch < epoch; i++)
        for (size_t k = 0; k < x->tables_count; k++) {
            struct pending_table t = {schema_ref(x->before->schema), x->tables[k]};
            buf_put(&c->losses.told, &t, sizeof t);
        }
    return OK;
}

void losses_put(const struct control *c, struct message_view *m)
{
    m->pending = (const void *)c->losses.told.p;
    m->pending_count = c->losses.told.n / sizeof *m->pending;
}

err_t control_losses_boot(struct control *c, struct store **stores, struct fail *fail)
{
    struct message_view m;
    err_t err = losses_prepare_view(c, c->view->epoch);
    if (err != OK)
        return fail_set(fail, err, "cannot write the node's state: %s", err_name(err));
    losses_put(c, &m);
    for (uint32_t i = 0; i < c->node->topology.shards; i++)
        store_set_pending(stores[i], m.pending, m.pending_count);
    return OK;
}

size_t losses_tables_count(const struct control *c)
{
    size_t count = 0;
    const struct metadata_loss *x;
    for (size_t i = 0; (x = metadata_loss_at(c->metadata, i)); i++)
        count += x->tables_count;
    return count;
}

/* --- The wait for the first attempt ----------------------------------------------------------- */

static const struct metadata_loss *first_from(const struct control *c, uint64_t epoch)
{
    const struct metadata_loss *x;
    for (size_t i = 0; (x = metadata_loss_at(c->metadata, i)) && x->before->epoch < epoch; i++)
        continue;
    return x;
}

const struct metadata_loss *losses_awaited(struct control *c)
{
    struct control_losses *l = &c->losses;
    const struct metadata_loss *x = first_from(c, l->awaited_from);
    if (x && l->wait_ends.us == 0)
        l->wait_ends.us = c->now.mono.us + ATTEMPT_US;
    if (x && c->now.mono.us < l->wait_ends.us) {
        control_view_by(c, l->wait_ends);
        return x;
    }
    if (x)
        l->awaited_from = metadata_current(c->metadata)->epoch;
    l->wait_ends.us = 0;
    return NULL;
}

bool losses_hold_view(struct control *c)
{
    return c->losses.holds_view = metadata_losses_allow_rollback(c->metadata) && losses_awaited(c);
}

void control_losses_tried(struct control *c, struct now now, uint64_t epoch)
{
    struct control_losses *l = &c->losses;
    c->now = now;
    if (l->awaited_from <= epoch) {
        l->awaited_from = epoch + 1;
        l->wait_ends.us = 0;
        c->view_is_old = true;
    }
    if (l->untried_from <= epoch)
        l->untried_from = epoch + 1;
    control_settle(c);
}

/* --- For those who take the snapshots --------------------------------------------------------- */

bool control_holds_loss(const struct control *c, const struct metadata_loss *x)
{
    return c->losses.holds_view && x->before->epoch >= c->view->epoch;
}

static bool is_due(const struct control *c, const struct metadata_loss *x)
{
    return x && (x->before->epoch < c->shown_epoch ||
                 (c->shown_epoch == c->view->epoch && control_holds_loss(c, x)));
}

const struct metadata_loss *control_due_loss(const struct control *c, size_t i)
{
    const struct metadata_loss *x = metadata_loss_at(c->metadata, i);
    return is_due(c, x) ? x : NULL;
}

bool control_has_new_loss(const struct control *c)
{
    return is_due(c, first_from(c, c->losses.untried_from));
}

bool control_delays_drain(const struct control *c)
{
    return !list_empty(&c->changes);
}

struct view *control_view_before(struct control *c, const struct metadata_loss *x)
{
    return control_view_of(c, x->before);
}

err_t control_forget_loss(struct control *c, struct now now, uint64_t epoch,
                          bool (*is_done)(void *ctx, const struct table *t), void *ctx)
{
    TRY(metadata_loss_forget(c->metadata, epoch, is_done, ctx));
    c->now = now;
    c->view_is_old = true;
    control_settle(c);
    return OK;
}
