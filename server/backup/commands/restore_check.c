/* See restore_check.h. */
#include "server/backup/commands/restore_check.h"

#include "cql/schema/compact.h"
#include "server/admin/route_tools.h"
#include "server/backup/commands/permissions.h"
#include "server/backup/commands/restore_items.h"
#include "storage/jobs/restore_map.h"

#define MASKS_ADVICE \
    "Create the table with its masks first, or accept that with --allow-unmasked-values"

static bool was_dropped(const struct table *t, struct bytes column)
{
    for (size_t i = 0; i < t->dropped_count; i++)
        if (bytes_equal(t->dropped[i].name, column))
            return true;
    return false;
}

err_t restore_check_unmasked(struct admin_request *r, const struct table *t, struct bytes column,
                             struct fail *fail)
{
    if (admin_flag(r, "allow_unmasked_values"))
        return OK;
    return fail_set(fail, ERR_INVALID,
                    "the column %.*s of %.*s.%.*s has no mask, although its source has one, so the "
                    "values would be exposed. Mask the column, use a new table, or accept that "
                    "with --allow-unmasked-values",
                    BYTES_FMT(column), BYTES_FMT(t->keyspace), BYTES_FMT(t->name));
}

/* Returns why the saved values of a column would not be in the table, or NULL. Values that are
 * older than a drop of their column stay hidden if it is added again. */
static const char *loss_of(const struct table *t, const struct column *c)
{
    const struct column *now = table_column(t, c->name);
    if (now == NULL)
        return was_dropped(t, c->name) ? "was dropped" : "does not exist";
    return now->dropped_us > c->dropped_us ? "was dropped and added again" : NULL;
}

/* Returns a saved column without a mask that the table of that name in the schema has dropped
 * since, or NULL. Its last mask is recorded nowhere. */
static const struct column *find_dropped(const struct schema *later, const struct table *saved)
{
    const struct table *t = schema_table(later, saved->keyspace, saved->name);
    for (uint16_t i = 0; t && i < saved->columns_count; i++) {
        const struct column *c = &saved->columns[i];
        if (!permissions_mask_of_copy(later, saved, c) && was_dropped(t, c->name) && loss_of(t, c))
            return c;
    }
    return NULL;
}

static err_t check_later_masks(struct admin_request *r, const struct statements *s,
                               const struct table *saved, struct fail *fail)
{
    if (!s->drops->is_copy_outdated || !r->admin->node->access.authorizes ||
        !control_options(r->admin->control)->masks_enabled ||
        admin_flag(r, "allow_unmasked_values"))
        return OK;
    const struct restore_drop *drop =
        restore_drops_find(s->drops, s->was, saved->keyspace, saved->name);
    if (drop == NULL && !permissions_original_of(s->is, saved))
        return fail_set(fail, ERR_INVALID,
                        "%.*s.%.*s may have got masks since the copy was made, and this node has "
                        "no snapshot of the last DROP of that name that tells. " MASKS_ADVICE,
                        BYTES_FMT(saved->keyspace), BYTES_FMT(saved->name));
    const struct column *c = find_dropped(s->is, saved);
    if (c == NULL && drop)
        c = find_dropped(drop->schema, saved);
    if (c == NULL)
        return OK;
    return fail_set(fail, ERR_INVALID,
                    "the column %.*s of %.*s.%.*s was dropped after the copy was made, and may "
                    "have had a mask by then. " MASKS_ADVICE,
                    BYTES_FMT(c->name), BYTES_FMT(saved->keyspace), BYTES_FMT(saved->name));
}

static err_t check_column(struct admin_request *r, const struct statements *s,
                          const struct table *saved, const struct column *c, const struct table *t,
                          bool is_masked, struct fail *fail)
{
    const char *loss = loss_of(t, c);
    struct bytes name = arena_printf(&r->arena, "the column %.*s of %.*s.%.*s", BYTES_FMT(c->name),
                                     BYTES_FMT(t->keyspace), BYTES_FMT(t->name));
    if (loss && !admin_flag(r, ALLOW_MISSING_COLUMNS))
        return fail_set(fail, ERR_INVALID,
                        "%.*s %s, so its values cannot be restored there. Drop the table first, "
                        "restore a backup with --into, or go on without these values with "
                        "--allow-missing-columns",
                        BYTES_FMT(name), loss);
    if (loss) {
        json_array_append_new(s->warnings, json_sprintf("%.*s %s, so its values are not restored",
                                                        BYTES_FMT(name), loss));
    } else if (is_masked && !table_column(t, c->name)->mask && !uuid_equal(&t->id, &saved->id)) {
        TRY(restore_check_unmasked(r, t, c->name, fail));
        json_array_append_new(s->warnings, json_sprintf("%.*s has no mask, although its source "
                                                        "has one",
                                                        BYTES_FMT(name)));
    }
    return OK;
}

err_t restore_check_table(struct admin_request *r, const struct statements *s,
                          const struct table *saved, const char *into, struct fail *fail)
{
    const struct table *t = admin_find_table(s->is, into);
    struct restore_map map;
    TRY(permissions_check_restore(r, saved, into, fail));
    if (t == NULL)
        return check_later_masks(r, s, saved, fail);
    err_t err = restore_map_init(&map, saved, t, fail);
    restore_map_free(&map);
    TRY(err);
    TRY(restore_items_check_target(t, fail));
    const struct schema *last =
        restore_drops_schema(s->drops, s->was, saved->keyspace, saved->name);
    for (const struct column *c = saved->columns; c < saved->columns + saved->columns_count; c++) {
        bool is_masked =
            permissions_mask_of_copy(last, saved, c) || permissions_mask_of_copy(s->is, saved, c);
        if (!column_is_hidden(saved, c))
            TRY(check_column(r, s, saved, c, t, is_masked, fail));
    }
    return OK;
}
