/* The statements that create roles and grant permissions. See statements.h. */
#include "server/backup/commands/statements.h"

#include "cql/plan/access/needs.h"
#include "cql/schema/describe/describe.h"
#include "server/backup/commands/permissions.h"

#include <stdlib.h>

static void put_qualified(struct buf *out, const char *what, struct bytes keyspace)
{
    buf_put_str(out, what);
    identifier_print(keyspace, out);
}

struct bytes statements_function(const struct statements *s, const struct user_function *f,
                                 struct bytes keyspace)
{
    struct buf out = buf_in(s->arena);
    put_qualified(&out, "FUNCTION ", keyspace);
    buf_u8(&out, '.');
    describe_function_name(f, &out);
    return buf_bytes(&out);
}

struct bytes statements_resource(const struct statements *s, struct bytes resource,
                                 struct bytes keyspace, struct bytes table)
{
    struct buf out = buf_in(s->arena);
    struct bytes signature = resource_signature(resource), role = resource_role_name(resource);
    bool is_data = bytes_starts_with(resource, bytes_str("data")),
         is_function = bytes_starts_with(resource, bytes_str("functions"));
    const struct user_function *f =
        signature.p ? schema_function_signed(s->was, resource_keyspace(resource), signature) : NULL;
    if (signature.p && f == NULL && s->is) /* a mask that is newer than the backup */
        f = schema_function_signed(s->is, resource_keyspace(resource), signature);
    if (!bytes_is_null(table)) {
        put_qualified(&out, "TABLE ", keyspace);
        put_qualified(&out, ".", table);
    } else if (f) {
        return statements_function(s, f, keyspace);
    } else if (signature.p) {
        return BYTES_NULL;
    } else if (!bytes_is_null(keyspace)) {
        put_qualified(&out,
                      is_function                         ? "ALL FUNCTIONS IN KEYSPACE "
                      : resource.p[resource.n - 1] == '*' ? "ALL TABLES IN KEYSPACE "
                                                          : "KEYSPACE ",
                      keyspace);
    } else if (!bytes_is_null(role)) {
        buf_put_str(&out, "ROLE ");
        describe_string(role, &out);
    } else if (bytes_starts_with(resource, bytes_str("mbean/"))) {
        buf_put_str(&out, "MBEANS ");
        describe_string(bytes_skip(resource, strlen("mbean/")), &out);
    } else {
        buf_put_str(&out, is_data                              ? "ALL KEYSPACES"
                          : is_function                        ? "ALL FUNCTIONS"
                          : bytes_equal_str(resource, "roles") ? "ALL ROLES"
                                                               : "ALL MBEANS");
    }
    return buf_bytes(&out);
}

static void add(struct statements *s, const struct buf *text, struct bytes purpose)
{
    statements_append(s, (struct restore_statement){{buf_bytes(text), .about_roles = true},
                                                    .purpose = arena_cstr(s->arena, purpose)});
}

/* --- Roles ------------------------------------------------------------------------------------ */

static void put_limits(const struct access_role *role, struct buf *out)
{
    const char *const names[] = {"max_requests_per_second", "max_connections", "shares"};
    const uint32_t values[] = {role->requests_per_second_max, role->connections_max, role->shares};
    size_t count = 0;
    for (size_t i = 0; i < sizeof values / sizeof *values; i++)
        if (values[i])
            buf_printf(out, "%s'%s': '%u'", count++ ? ", " : " AND OPTIONS = {", names[i],
                       values[i]);
    buf_put_str(out, count ? "}" : "");
}

static void put_names(const char *clause, const struct bytes *names, uint32_t count,
                      struct buf *out)
{
    for (uint32_t i = 0; i < count; i++) {
        buf_put_str(out, i ? ", " : clause);
        describe_string(names[i], out);
    }
    buf_put_str(out, count ? "}" : "");
}

/* A missing group that an existing role names was dropped, and would readmit that role. */
static void add_cidr_groups(struct statements *s, const struct access *was, const struct access *is)
{
    for (uint32_t i = 0; i < was->cidr_groups_count; i++) {
        const struct cidr_group *g = &was->cidr_groups[i];
        if (access_cidr_group(is, g->name) || access_cidr_group_user(is, g->name))
            continue;
        struct bytes purpose = arena_printf(s->arena, "the CIDR group %.*s", BYTES_FMT(g->name));
        statements_append(s, (struct restore_statement){{.about_roles = true, .cidr_group = g},
                                                        .purpose = arena_cstr(s->arena, purpose)});
    }
}

static void add_role(struct statements *s, const char *verb, const struct access_role *role)
{
    struct buf text = buf_in(s->arena);
    buf_put_str(&text, verb);
    describe_string(role->name, &text);
    buf_printf(&text, " WITH LOGIN = %s AND SUPERUSER = %s", role->login ? "true" : "false",
               role->superuser ? "true" : "false");
    if (!bytes_is_null(role->hash)) {
        buf_put_str(&text, " AND HASHED PASSWORD = ");
        describe_string(role->hash, &text);
    }
    put_limits(role, &text);
    put_names(" AND ACCESS TO DATACENTERS {", role->datacenters, role->datacenters_count, &text);
    put_names(" AND ACCESS FROM CIDRS {", role->cidr_groups, role->cidr_groups_count, &text);
    add(s, &text, arena_printf(s->arena, "the role %.*s", BYTES_FMT(role->name)));
}

static const char *created_as(const struct statements *s, struct bytes resource)
{
    return json_string_value(json_object_get(s->created, arena_cstr(s->arena, resource)));
}

static bool is_new(const struct statements *s, const struct access_role *role)
{
    return created_as(s, resource_role(s->arena, role->name)) != NULL;
}

/* The role may be NULL. */
static bool is_member(const struct access *all, const struct access_role *role, struct bytes of)
{
    const struct access_role *granted = access_role_named(all, of);
    for (uint32_t i = 0; role && granted && i < role->member_of_count; i++)
        if (role->member_of[i] == granted->id)
            return true;
    return false;
}

static void add_memberships(struct statements *s, const struct access *was, const struct access *is,
                            const struct access_role *role)
{
    const struct access_role *present = access_role_named(is, role->name);
    for (uint32_t i = 0; i < role->member_of_count; i++) {
        const struct access_role *granted = access_role(was, role->member_of[i]);
        if (is_member(is, present, granted->name) || (!is_new(s, role) && !is_new(s, granted)))
            continue;
        struct buf text = buf_in(s->arena);
        buf_put_str(&text, "GRANT ");
        describe_string(granted->name, &text);
        buf_put_str(&text, " TO ");
        describe_string(role->name, &text);
        add(s, &text, buf_bytes(&text));
    }
}

/* --- Permissions ------------------------------------------------------------------------------ */

static bool exists(const struct statements *s, struct bytes resource)
{
    struct bytes keyspace = resource_keyspace(resource), table = resource_table(resource),
                 signature = resource_signature(resource);
    if (table.p)
        return schema_table(s->is, keyspace, table) || schema_view(s->is, keyspace, table);
    if (signature.p)
        return schema_function_signed(s->is, keyspace, signature) != NULL;
    return bytes_is_null(keyspace) || schema_keyspace(s->is, keyspace);
}

static struct bytes own_name(const struct statements *s, struct bytes resource)
{
    return statements_resource(s, resource, resource_keyspace(resource), resource_table(resource));
}

/* True if the resource exists, and the statements create it again under another name. */
static bool is_copied(const struct statements *s, struct bytes resource)
{
    const char *target = created_as(s, resource);
    return target && exists(s, resource) && !bytes_equal_str(own_name(s, resource), target);
}

/* Returns null if the backup's grant is not to be restored. */
static struct bytes target_of(const struct statements *s, const struct access_role *role,
                              struct bytes resource)
{
    if (is_copied(s, resource) && !is_new(s, role))
        return BYTES_NULL;
    if (created_as(s, resource))
        return bytes_str(created_as(s, resource));
    return is_new(s, role) && exists(s, resource) ? own_name(s, resource) : BYTES_NULL;
}

static void add_grant(struct statements *s, const struct access_role *role, uint32_t permissions,
                      struct bytes target)
{
    struct buf text = buf_in(s->arena);
    for (int p = 0; p < PERMISSION_COUNT; p++)
        if (permissions >> p & 1)
            buf_printf(&text, "%s%s", text.n ? ", " : "GRANT ", permission_name(p));
    buf_printf(&text, " ON %.*s TO ", BYTES_FMT(target));
    describe_string(role->name, &text);
    add(s, &text, buf_bytes(&text));
}

static int compare_grant(const void *resource, const void *grant)
{
    return bytes_compare(*(const struct bytes *)resource,
                         ((const struct access_grant *)grant)->resource);
}

/* Returns the permissions that were granted on exactly this resource. The role may be NULL. */
static uint32_t granted_on(const struct access_role *role, struct bytes resource)
{
    const struct access_grant *g =
        role && role->grants_count
            ? bsearch(&resource, role->grants, role->grants_count, sizeof *g, compare_grant)
            : NULL;
    return g ? g->permissions : 0;
}

static void add_grants_on_copies(struct statements *s, const struct access *was,
                                 const struct access_role *present)
{
    const struct access_role *saved = access_role_named(was, present->name);
    for (uint32_t i = 0; i < present->grants_count; i++) {
        const struct access_grant *g = &present->grants[i];
        if (!is_copied(s, g->resource))
            continue;
        uint32_t permissions =
            permissions_of_copy(s, g->resource, granted_on(saved, g->resource), g->permissions);
        if (permissions)
            add_grant(s, present, permissions, bytes_str(created_as(s, g->resource)));
    }
}

/* Returns the snapshot that has the grants on a resource from when it was dropped, or NULL. */
static const struct snapshot_manifest *drop_of(const struct statements *s, struct bytes resource)
{
    struct bytes keyspace = resource_keyspace(resource);
    const struct restore_drop *drop =
        s->is && keyspace.p && !is_copied(s, resource)
            ? restore_drops_find(s->drops, s->was, keyspace, resource_table(resource))
            : NULL;
    return drop ? drop->manifest : NULL;
}

static void add_grants_of_drops(struct statements *s, const struct access *is)
{
    const char *resource;
    json_t *target;
    json_object_foreach(s->created, resource, target)
    {
        const struct snapshot_manifest *m = drop_of(s, bytes_str(resource));
        for (size_t i = 0; m && i < m->grants_count; i++) {
            const struct access_role *role = access_role(is, m->grants[i].role);
            if (role && strcmp(m->grants[i].resource, resource) == 0)
                add_grant(s, role, m->grants[i].permissions, bytes_str(json_string_value(target)));
        }
    }
}

/* Decides on a saved grant to a role whose name exists. */
static bool takes_saved_grant(struct statements *s, const struct access_role *saved,
                              const struct access_role *now, struct bytes resource)
{
    if (s->is == NULL || is_new(s, saved) || bytes_is_null(resource_keyspace(resource)))
        return true;
    if (drop_of(s, resource) || s->old_grants == OLD_GRANTS_LEFT_OUT)
        return false;
    if (!s->has_own_roles || s->old_grants == OLD_GRANTS_GIVEN)
        return true;
    if (now->id != saved->id)
        return false;
    struct bytes object = own_name(s, resource);
    if (s->drops->is_copy_outdated && !now->superuser && s->conflict == NULL)
        s->conflict = (const char *)arena_printf(
                          s->arena,
                          "the grant on %.*s to %.*s may have been revoked since the backup, and "
                          "this node has no snapshot of the DROP that tells. Choose --grants none, "
                          "or --grants backup to give such grants again",
                          BYTES_FMT(object), BYTES_FMT(saved->name))
                          .p;
    return true;
}

size_t statements_add_access(struct statements *s, const struct access *was,
                             const struct access *is, bool with_roles)
{
    const struct access_role *replaced =
        s->replaced_role.p ? access_role_named(was, s->replaced_role) : NULL;
    size_t absent_count = 0;
    uint32_t count = was ? was->roles_count : 0;
    if (with_roles && was)
        add_cidr_groups(s, was, is);
    for (uint32_t i = 0; with_roles && i < count; i++) {
        const struct access_role *role = &was->roles[i];
        struct bytes resource = resource_role(s->arena, role->name);
        if (statements_creates(s, resource,
                               statements_resource(s, resource, BYTES_NULL, BYTES_NULL),
                               role != replaced && access_role_named(is, role->name) != NULL) &&
            role != replaced)
            add_role(s, "CREATE ROLE IF NOT EXISTS ", role);
    }
    for (uint32_t i = 0; i < count; i++) {
        const struct access_role *role = &was->roles[i], *now = access_role_named(is, role->name);
        bool is_absent = !is_new(s, role) && now == NULL, has_grants = false;
        if (with_roles)
            add_memberships(s, was, is, role);
        for (uint32_t k = 0; k < role->grants_count; k++) {
            struct bytes target = target_of(s, role, role->grants[k].resource);
            has_grants |= !bytes_is_null(target);
            if (!bytes_is_null(target) && !is_absent &&
                takes_saved_grant(s, role, now, role->grants[k].resource))
                add_grant(s, role, role->grants[k].permissions, target);
        }
        absent_count += is_absent && has_grants;
    }
    for (uint32_t i = 0; is && i < is->roles_count; i++)
        add_grants_on_copies(s, was, &is->roles[i]);
    if (is)
        add_grants_of_drops(s, is);
    /* This comes last, because it changes the password that the caller needs for a retry. */
    if (replaced)
        add_role(s, "ALTER ROLE ", replaced);
    return absent_count;
}

/* --- Differences ------------------------------------------------------------------------------ */

/* True if the other role has each grant of this one whose resource exists on the other's side. */
static bool shares_grants(const struct access_role *role, const struct access_role *other,
                          const struct schema *others_schema, const struct access *others_roles)
{
    for (uint32_t i = 0; i < role->grants_count; i++) {
        const struct access_grant *g = &role->grants[i];
        if (granted_on(other, g->resource) != g->permissions &&
            needs_resource_exists(g->resource, others_schema, others_roles))
            return false;
    }
    return true;
}

static bool are_same_names(const struct bytes *a, uint32_t a_count, const struct bytes *b,
                           uint32_t b_count)
{
    bool is_same = a_count == b_count;
    for (uint32_t i = 0; is_same && i < a_count; i++)
        is_same = bytes_equal(a[i], b[i]);
    return is_same;
}

static void put_difference(struct buf *out, const char *what, bool is_same)
{
    if (!is_same)
        buf_printf(out, "%s%s", out->n ? ", " : "", what);
}

struct bytes statements_compare_role(const struct statements *s, const struct access *was,
                                     const struct access *is, const struct access_role *saved)
{
    const struct access_role *now = access_role_named(is, saved->name);
    struct buf out = buf_in(s->arena);
    if (now == NULL) /* its statement has failed, which has been reported */
        return bytes_str("");
    bool has_roles = now->member_of_count == saved->member_of_count;
    for (uint32_t i = 0; has_roles && i < saved->member_of_count; i++)
        has_roles = is_member(is, now, access_role(was, saved->member_of[i])->name);
    put_difference(&out, "password", bytes_equal(now->hash, saved->hash));
    put_difference(&out, "LOGIN", now->login == saved->login);
    put_difference(&out, "SUPERUSER", now->superuser == saved->superuser);
    put_difference(&out, "OPTIONS",
                   now->requests_per_second_max == saved->requests_per_second_max &&
                       now->connections_max == saved->connections_max &&
                       now->shares == saved->shares);
    put_difference(&out, "datacenters",
                   are_same_names(now->datacenters, now->datacenters_count, saved->datacenters,
                                  saved->datacenters_count));
    put_difference(&out, "CIDR groups",
                   are_same_names(now->cidr_groups, now->cidr_groups_count, saved->cidr_groups,
                                  saved->cidr_groups_count));
    put_difference(&out, "granted roles", has_roles);
    /* The grants of a superuser have no effect, and those of a new role may be on a copy. */
    put_difference(
        &out, "permissions",
        now->superuser || is_new(s, saved) ||
            (shares_grants(saved, now, s->is, is) && shares_grants(now, saved, s->was, was)));
    return buf_bytes(&out);
}
