/* Control's part in automatic snapshots. It tells the shards, with each view, which tables are
 * pending (server/cluster/metadata/metadata_losses.h). The admin interface then takes the snapshots
 * (server/backup/commands/auto_snapshot.c).
 *
 * The node confirms a DROP or TRUNCATE when the first attempt has ended, or after 5 s. So the
 * snapshot normally exists when the statement returns. While formats are held, the view itself
 * waits for that long, because release 0.2.4 can take a snapshot only if the shards still have its
 * tables. Thread: control's. */
#ifndef SERVER_CONTROL_CONTROL_LOSSES_H
#define SERVER_CONTROL_CONTROL_LOSSES_H

#include "server/cluster/metadata/metadata_losses.h"
#include "server/control/control.h"

struct store;

/* Tells the stores of the pending tables, before they get the schema of control_view(). */
err_t control_losses_boot(struct control *c, struct store **stores, struct fail *fail) MUST_USE;

/* Returns the losses whose snapshots can be taken now, the oldest first, and NULL behind the last.
 * They are borrowed until control is called again. */
const struct metadata_loss *control_due_loss(const struct control *c, size_t i);
/* True if a loss is due for which no attempt has ended yet. */
bool control_has_new_loss(const struct control *c);
/* True if the shards still have the loss's tables, and take writes to them. */
bool control_holds_loss(const struct control *c, const struct metadata_loss *x);
/* True if a flush that is asked for now comes before the drain of a node that stops. */
bool control_delays_drain(const struct control *c);
/* Returns a reference to the view as it was before the loss. */
struct view *control_view_before(struct control *c, const struct metadata_loss *x);
/* Does what metadata_loss_forget() does, and tells the shards. */
err_t control_forget_loss(struct control *c, struct now now, uint64_t epoch,
                          bool (*is_done)(void *ctx, const struct table *t), void *ctx) MUST_USE;
/* Is told that an attempt has ended for all losses up to the one of that epoch. */
void control_losses_tried(struct control *c, struct now now, uint64_t epoch);

#endif
