/* See permissions.h. */
#include "server/backup/commands/permissions.h"

#include "server/admin/authorize.h"

/* Anyone who may create tables can reuse a name, and with CREATE TABLE WITH ID even an id. Such a
 * table differs in the upper half of its incarnation, which TRUNCATE does not change. */
const struct table *permissions_original_of(const struct schema *is, const struct table *saved)
{
    const struct table *t = schema_table(is, saved->keyspace, saved->name);
    return t && uuid_equal(&t->id, &saved->id) && t->incarnation >> 32 == saved->incarnation >> 32
               ? t
               : NULL;
}

/* --- What the caller may do ------------------------------------------------------------------- */

static const struct schema *schema_of(const struct admin_request *r)
{
    return control_view(r->admin->control)->schema;
}

static err_t need_to_read(struct admin_request *r, const struct table *t, struct fail *fail)
{
    struct bytes resource = resource_data(&r->arena, t->keyspace, t->name);
    TRY(admin_need(r, PERMISSION_SELECT, resource, NULL, fail));
    return t->has_masks ? admin_need(r, PERMISSION_UNMASK, resource, NULL, fail) : OK;
}

static err_t need_to_read_all(struct admin_request *r, const char *why, struct fail *fail)
{
    TRY(admin_need(r, PERMISSION_SELECT, bytes_str("data"), why, fail));
    return admin_need(r, PERMISSION_UNMASK, bytes_str("data"), why, fail);
}

static bool allow_unless(struct admin_request *r, err_t err, const struct fail *fail)
{
    if (err != OK)
        admin_refuse_err(r, err, fail->message);
    return err == OK;
}

/* A resumed backup names no keyspaces, so it counts as one of all tables. */
static err_t check_backup(struct admin_request *r, struct fail *fail)
{
    const char *const *keyspaces;
    size_t count = admin_list(r, "keyspaces", &keyspaces);
    const struct table *t;
    if (admin_flag(r, "continuous") || admin_flag(r, "base"))
        TRY(need_to_read_all(r, "a continuous backup includes future tables", fail));
    for (size_t i = 0; (t = schema_next_table(schema_of(r), NULL, &i));) {
        bool is_asked = count == 0;
        for (size_t k = 0; k < count && !is_asked; k++)
            is_asked = bytes_equal_str(t->keyspace, keyspaces[k]);
        if (is_asked && table_traits(t)->is_in_backups)
            TRY(need_to_read(r, t, fail));
    }
    return admin_need(r, PERMISSION_SELECT, bytes_str("data/system_auth/roles"),
                      "a backup contains all roles and their password hashes", fail);
}

bool permissions_allow_backup(struct admin_request *r)
{
    struct fail fail = {.arena = &r->arena};
    return allow_unless(r, check_backup(r, &fail), &fail);
}

/* System tables can only be restored into themselves, so they reveal nothing. */
bool permissions_allow_snapshot(struct admin_request *r, const struct snapshot_tables *tables)
{
    struct fail fail = {.arena = &r->arena};
    err_t err = OK;
    for (size_t i = 0; err == OK && i < tables->count; i++) {
        const struct table *t = admin_find_table(schema_of(r), tables->items[i].name);
        if (table_traits(t)->is_in_backups)
            err = need_to_read(r, t, &fail);
    }
    return allow_unless(r, err, &fail);
}

bool permissions_allow_import(struct admin_request *r, const struct table *into)
{
    struct fail fail = {.arena = &r->arena};
    err_t err = admin_need(r, PERMISSION_MODIFY,
                           resource_data(&r->arena, into->keyspace, into->name), NULL, &fail);
    if (err == OK)
        err = need_to_read_all(r, "the files on the node can be of any table", &fail);
    return allow_unless(r, err, &fail);
}

err_t permissions_check_restore(struct admin_request *r, const struct table *saved,
                                const char *into, struct fail *fail)
{
    const struct table *original = permissions_original_of(schema_of(r), saved);
    struct bytes keyspace = bytes_of(into, strcspn(into, "."));
    if (original) {
        TRY(need_to_read(r, original, fail));
        TRY(need_to_read(r, saved, fail));
    } else {
        struct bytes why = arena_printf(
            &r->arena, "the saved table %.*s.%.*s has been dropped or is of another cluster",
            BYTES_FMT(saved->keyspace), BYTES_FMT(saved->name));
        TRY(need_to_read_all(r, (const char *)why.p, fail));
    }
    return admin_need(r, PERMISSION_MODIFY,
                      resource_data(&r->arena, keyspace, bytes_str(into + keyspace.n + 1)), NULL,
                      fail);
}

/* The creator of a keyspace may create anything in it, and the creator of a table may alter it.
 * The creator may also grant permissions, so the restored grants need no check. */
err_t permissions_check_statements(struct admin_request *r, const struct statements *s,
                                   struct fail *fail)
{
    const struct restore_statement *x;
    for (size_t i = 0; (x = statements_at(s, i)); i++) {
        if (bytes_is_null(x->adds_to))
            continue;
        struct bytes keyspace = resource_keyspace(x->adds_to), table = resource_table(x->adds_to);
        if (table.p && schema_table(s->is, keyspace, table))
            TRY(admin_need(r, PERMISSION_ALTER, x->adds_to, NULL, fail));
        else if (!table.p && (!keyspace.p || schema_keyspace(s->is, keyspace)))
            TRY(admin_need(r, PERMISSION_CREATE, x->adds_to, NULL, fail));
    }
    return OK;
}

struct bytes permissions_replaceable_role(const struct admin *a, const struct access *saved)
{
    enum { FIRST_ROLE = 1 };
    const struct access_role *now = access_role(control_view(a->control)->access, FIRST_ROLE),
                             *then = now ? access_role_named(saved, now->name) : NULL;
    bool is_initial = now && now->changed_s == 0 && now->login && now->superuser;
    return is_initial && then && then->hash.n && !bytes_equal(then->hash, now->hash) ? then->name
                                                                                     : BYTES_NULL;
}

/* --- How a copy is protected ------------------------------------------------------------------ */

/* A table of the same name counts even if it is not the original, because a restore gives a dropped
 * table a new id. Its masks never replace saved ones, as somebody else may have chosen them. */
const struct column_mask *
permissions_mask_of_copy(const struct schema *is, const struct table *saved, const struct column *c)
{
    static const struct column_mask of_any_type = {
        .function = {(const uint8_t *)"mask_default", sizeof "mask_default" - 1}};
    const struct table *t = schema_table(is, saved->keyspace, saved->name);
    const struct column *now = permissions_original_of(is, saved) ? table_column_by_id(t, c->id)
                               : t && !c->mask                    ? table_column(t, c->name)
                                                                  : NULL;
    if (now == NULL || now->mask == NULL)
        return c->mask;
    return type_equal(now->type, c->type) ? now->mask : &of_any_type;
}

const struct user_function *permissions_function_of_copy(const struct schema *is,
                                                         const struct user_function *saved)
{
    const struct user_function *now = schema_function_signed(is, saved->keyspace, saved->signature);
    const struct keyspace *ks = schema_keyspace(is, saved->keyspace);
    const struct table *t;
    for (size_t i = 0; now && (t = schema_next_table(is, ks, &i));)
        for (uint16_t k = 0; t->has_user_masks && k < t->columns_count; k++)
            if (column_mask_function(is, t->keyspace, &t->columns[k]) == now)
                return now;
    return saved;
}

/* Only tables have ids. Anything else is the original if its keyspace has an original table. */
static bool is_original(const struct statements *s, struct bytes resource)
{
    struct bytes keyspace = resource_keyspace(resource), name = resource_table(resource);
    const struct keyspace *ks = schema_keyspace(s->was, keyspace);
    const struct table *t = name.p ? schema_table(s->was, keyspace, name) : NULL;
    if (t)
        return permissions_original_of(s->is, t) != NULL;
    for (size_t i = 0; ks && (t = schema_next_table(s->was, ks, &i));)
        if (permissions_original_of(s->is, t))
            return true;
    return false;
}

/* What only has the original's name can take permissions away, but not add any. */
uint32_t permissions_of_copy(const struct statements *s, struct bytes resource, uint32_t saved,
                             uint32_t present)
{
    return is_original(s, resource) ? present : saved & present;
}
