/* See restore_check.h. */
#include "server/backup/commands/restore_check.h"

#include "cql/schema/compact.h"
#include "server/admin/route_tools.h"
#include "server/backup/commands/permissions.h"
#include "server/backup/commands/restore_items.h"
#include "storage/jobs/restore_map.h"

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

/* Dropping a column is a later deletion, which only a restore with --time is meant to undo. */
err_t restore_check_table(struct admin_request *r, const struct table *saved, const char *into,
                          json_t *warnings, uint32_t *shortfalls, struct fail *fail)
{
    const struct schema *is = control_view(r->admin->control)->schema;
    const struct table *t = admin_find_table(is, into);
    struct restore_map map;
    TRY(permissions_check_restore(r, saved, into, fail));
    if (t == NULL)
        return OK;
    err_t err = restore_map_init(&map, saved, t, fail);
    restore_map_free(&map);
    TRY(err);
    TRY(restore_items_check_target(t, fail));
    for (uint16_t i = 0; i < saved->columns_count; i++) {
        const struct column *c = &saved->columns[i], *now = table_column(t, c->name);
        const char *problem = NULL;
        if (column_is_hidden(saved, c))
            continue;
        if (now == NULL && admin_text(r, "time"))
            return fail_set(fail, ERR_INVALID,
                            "%s lacks the column %.*s that it had at that time: drop the table "
                            "first, or use --into",
                            into, BYTES_FMT(c->name));
        if (now == NULL && !was_dropped(t, c->name)) {
            problem = "does not exist, so its values are not restored";
            ++*shortfalls;
        } else if (now == NULL || now->dropped_us > c->dropped_us) {
            problem = "was dropped, so its earlier values are not restored";
            *shortfalls += admin_text(r, "time") != NULL;
        } else if (!now->mask && !uuid_equal(&t->id, &saved->id) &&
                   permissions_mask_of_copy(is, saved, c)) {
            TRY(restore_check_unmasked(r, t, c->name, fail));
            problem = "has no mask, although its source has one";
        }
        if (problem)
            json_array_append_new(warnings,
                                  json_of(arena_printf(&r->arena, "the column %.*s of %s %s",
                                                       BYTES_FMT(c->name), into, problem)));
    }
    return OK;
}
