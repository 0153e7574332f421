/* LIST ROLES, USERS, SUPERUSERS, ACCESS KEYS and PERMISSIONS: see access_change.h. */
#include "cql/plan/access/access_change.h"

#include "cql/types/value.h"

#include <stdlib.h>

struct list {
    const struct ast_statement *s;
    const struct schema *schema;
    const struct requester *who;
    struct arena *a;
    struct describe_result *out;
    struct fail *fail;
    size_t cap;
};

static bool may_see_all(const struct list *l)
{
    return !l->who->checks_permissions ||
           access_permits(l->who->access, l->who->role, PERMISSION_DESCRIBE, bytes_str("roles"));
}

static void set_columns(struct list *l, const char *table, const char *const *names, size_t count)
{
    const struct type *text = type_native(TYPE_TEXT);
    struct column_spec *specs = arena_array(l->a, struct column_spec, count);
    for (size_t i = 0; i < count; i++) {
        bool is_flag = strcmp(names[i], "super") == 0 || strcmp(names[i], "login") == 0;
        specs[i] =
            (struct column_spec){bytes_str("system_auth"), bytes_str(table), bytes_str(names[i]),
                                 is_flag ? type_native(TYPE_BOOLEAN) : text};
        if (strcmp(names[i], "options") == 0)
            specs[i].type = type_map(l->a, text, text, false);
        if (strcmp(names[i], "created") == 0)
            specs[i].type = type_native(TYPE_TIMESTAMP);
    }
    l->out->columns = specs;
    l->out->columns_count = (uint16_t)count;
}

static struct bytes *add_row(struct list *l)
{
    struct describe_result *d = l->out;
    size_t width = d->columns_count;
    if (d->rows_count == l->cap) {
        struct bytes *before = d->values;
        l->cap = l->cap ? 2 * l->cap : 16;
        d->values = arena_array(l->a, struct bytes, l->cap * width);
        if (d->rows_count)
            memcpy(d->values, before, d->rows_count * width * sizeof *before);
    }
    return &d->values[d->rows_count++ * width];
}

static struct bytes flag(bool on)
{
    return bytes_of(on ? "\1" : "\0", 1);
}

/* --- Roles ------------------------------------------------------------------------------------ */

static int by_name(const void *a, const void *b)
{
    const struct access_role *const *x = a, *const *y = b;
    size_t n = (*x)->name.n < (*y)->name.n ? (*x)->name.n : (*y)->name.n;
    int order = memcmp((*x)->name.p, (*y)->name.p, n);
    return order ? order : ((*x)->name.n > (*y)->name.n) - ((*x)->name.n < (*y)->name.n);
}

static struct bytes datacenters_of(const struct list *l, const struct access_role *r)
{
    if (l->who->has_network_authorizer && !r->login)
        return bytes_str("n/a");
    struct buf text = buf_in(l->a);
    for (uint32_t i = 0; i < r->datacenters_count; i++)
        buf_printf(&text, "%s%.*s", i ? ", " : "", BYTES_FMT(r->datacenters[i]));
    return r->datacenters_count ? buf_bytes(&text) : bytes_str("ALL");
}

static struct bytes options_of(const struct list *l, const struct access_role *r)
{
    const struct {
        const char *name;
        uint32_t value;
    } all[] = {{"max_connections", r->connections_max},
               {"max_requests_per_second", r->requests_per_second_max},
               {"shares", r->shares}};
    struct buf map = buf_in(l->a);
    collection_begin(&map, (all[0].value != 0) + (all[1].value != 0) + (all[2].value != 0));
    for (int i = 0; i < 3; i++) {
        if (all[i].value == 0)
            continue;
        value_put(&map, bytes_str(all[i].name));
        value_put(&map, arena_printf(l->a, "%u", all[i].value));
    }
    return buf_bytes(&map);
}

static void add_role(struct list *l, const struct access_role *r)
{
    bool users = l->s->kind == AST_LIST_USERS;
    if (users && !r->login)
        return;
    struct bytes *row = add_row(l);
    *row++ = r->name;
    *row++ = flag(users ? access_is_superuser(l->who->access, r->id) : r->superuser);
    if (!users) {
        *row++ = flag(r->login);
        *row++ = options_of(l, r);
    }
    *row = datacenters_of(l, r);
}

/* The role and those that it was granted; itself alone in the closure's first place. */
static const struct access_role **roles_of(const struct list *l, uint32_t id, bool recursive,
                                           uint32_t *count)
{
    const struct access *a = l->who->access;
    if (recursive)
        return access_closure(a, id, l->a, count);
    const struct access_role *r = access_role(a, id), **out;
    *count = 0;
    if (r == NULL)
        return NULL;
    out = arena_array(l->a, const struct access_role *, (size_t)r->member_of_count + 1);
    out[(*count)++] = r;
    for (uint32_t i = 0; i < r->member_of_count; i++)
        out[(*count)++] = access_role(a, r->member_of[i]);
    return out;
}

static bool has_role(const struct list *l, uint32_t id)
{
    uint32_t count;
    const struct access_role **all = access_closure(l->who->access, l->who->role, l->a, &count);
    for (uint32_t i = 0; i < count; i++)
        if (all[i]->id == id)
            return true;
    return false;
}

static err_t list_roles(struct list *l)
{
    static const char *const roles[] = {"role", "super", "login", "options", "datacenters"},
                             *const users[] = {"name", "super", "datacenters"};
    const struct access *a = l->who->access;
    struct bytes name = l->s->kind == AST_LIST_ROLES ? l->s->list_roles.of.text : BYTES_NULL;
    /* Without OF, Cassandra goes no further than the roles that were granted directly. */
    bool is_list = l->s->kind == AST_LIST_ROLES,
         recursive = is_list && !l->s->list_roles.norecursive;
    const struct access_role *of = access_role_named(a, name), **found = NULL;
    uint32_t count = 0;
    if (is_list)
        set_columns(l, "roles", roles, 5);
    else
        set_columns(l, "users", users, 3);
    if (!bytes_is_null(name) && of == NULL)
        return fail_set(l->fail, ERR_INVALID, "<role %.*s> doesn't exist", BYTES_FMT(name));
    if (of && !may_see_all(l) && !has_role(l, of->id))
        return fail_set(l->fail, ERR_UNAUTHORIZED,
                        "You are not authorized to view roles granted to %.*s ", BYTES_FMT(name));
    if (of == NULL && may_see_all(l)) {
        count = a ? a->roles_count : 0;
        found = arena_array(l->a, const struct access_role *, count);
        for (uint32_t i = 0; i < count; i++)
            found[i] = &a->roles[i];
    } else {
        found = roles_of(l, of ? of->id : l->who->role, recursive, &count);
    }
    if (count)
        qsort(found, count, sizeof *found, by_name);
    for (uint32_t i = 0; i < count; i++)
        add_role(l, found[i]);
    return OK;
}

static err_t list_superusers(struct list *l)
{
    static const char *const names[] = {"role"};
    const struct access *a = l->who->access;
    uint32_t count = 0, all = a ? a->roles_count : 0;
    const struct access_role **found = arena_array(l->a, const struct access_role *, all + 1);
    if (!may_see_all(l))
        return fail_set(l->fail, ERR_UNAUTHORIZED,
                        "You are not authorized to view superuser details");
    set_columns(l, "roles", names, 1);
    for (uint32_t i = 0; i < all; i++)
        if (access_is_superuser(a, a->roles[i].id))
            found[count++] = &a->roles[i];
    qsort(found, count, sizeof *found, by_name);
    for (uint32_t i = 0; i < count; i++)
        *add_row(l) = found[i]->name;
    return OK;
}

/* --- Access keys ------------------------------------------------------------------------------ */

static void add_keys(struct list *l, const struct access_role *r)
{
    for (uint32_t i = 0; i < r->keys_count; i++) {
        struct bytes *row = add_row(l);
        struct buf created = buf_in(l->a);
        buf_be64(&created, (uint64_t)r->keys[i].created_s * 1000);
        row[0] = access_key_id(&r->keys[i]);
        row[1] = r->name;
        row[2] = buf_bytes(&created);
    }
}

/* Without FOR, it lists the keys that the requester may drop. */
static err_t list_keys(struct list *l)
{
    static const char *const names[] = {"access_key_id", "role", "created"};
    const struct access *a = l->who->access;
    struct bytes name = l->s->access_key.role.text;
    set_columns(l, "access_keys", names, 3);
    if (ast_name_present(l->s->access_key.role)) {
        const struct access_role *r = access_role_named(a, name);
        TRY(needs_check_keys(name, l->who, l->fail));
        if (r == NULL)
            return fail_set(l->fail, ERR_INVALID, "Role %.*s doesn't exist", BYTES_FMT(name));
        add_keys(l, r);
        return OK;
    }
    uint32_t count = 0, all = a ? a->roles_count : 0;
    const struct access_role **found = arena_array(l->a, const struct access_role *, all + 1);
    for (uint32_t i = 0; i < all; i++)
        if (a->roles[i].keys_count && needs_check_keys(a->roles[i].name, l->who, NULL) == OK)
            found[count++] = &a->roles[i];
    qsort(found, count, sizeof *found, by_name);
    for (uint32_t i = 0; i < count; i++)
        add_keys(l, found[i]);
    return OK;
}

/* --- Permissions ------------------------------------------------------------------------------ */

/* Whether grants on `of` are to be told when LIST names `resource`. */
static bool is_wanted(const struct list *l, struct bytes resource, struct bytes of)
{
    struct buf scratch = buf_in(l->a);
    if (bytes_is_null(resource))
        return true;
    do
        if (bytes_equal(resource, of))
            return true;
    while (!l->s->permissions.norecursive && resource_parent(&resource, &scratch));
    return false;
}

static void add_grants(struct list *l, const struct access_role *r, struct bytes resource)
{
    for (uint32_t i = 0; i < r->grants_count; i++) {
        const struct access_grant *g = &r->grants[i];
        if (!is_wanted(l, resource, g->resource))
            continue;
        struct buf text = buf_in(l->a);
        needs_print_resource(g->resource, l->schema, &text);
        for (int p = 0; p < PERMISSION_COUNT; p++) {
            if (!(g->permissions & l->s->permissions.permissions & 1u << p))
                continue;
            struct bytes *row = add_row(l);
            row[0] = row[1] = r->name;
            row[2] = buf_bytes(&text);
            row[3] = bytes_str(permission_name((enum permission)p));
        }
    }
}

static bool may_see(const struct list *l, const struct access_role *of)
{
    const struct requester *w = l->who;
    return access_is_superuser(w->access, w->role) || may_see_all(l) ||
           (of && (has_role(l, of->id) || access_permits(w->access, w->role, PERMISSION_DESCRIBE,
                                                         resource_role(l->a, of->name))));
}

static err_t list_permissions(struct list *l)
{
    static const char *const names[] = {"role", "username", "resource", "permission"};
    const struct ast_permissions *p = &l->s->permissions;
    const struct access *a = l->who->access;
    struct bytes resource = needs_resource(&p->resource, l->schema, l->who->keyspace, l->a);
    const struct access_role *of = access_role_named(a, p->role.text), **found;
    uint32_t count = 0;
    set_columns(l, "permissions", names, 4);
    if (!bytes_is_null(resource) && !needs_resource_exists(resource, l->schema, a)) {
        struct buf text = buf_in(l->a);
        resource_print(resource, &text);
        return fail_set(l->fail, ERR_INVALID, "%.*s doesn't exist", BYTES_FMT(buf_bytes(&text)));
    }
    if (ast_name_present(p->role) && of == NULL)
        return fail_set(l->fail, ERR_INVALID, "<role %.*s> doesn't exist", BYTES_FMT(p->role.text));
    if (!may_see(l, of))
        return fail_set(l->fail, ERR_UNAUTHORIZED,
                        "You are not authorized to view %.*s's permissions",
                        BYTES_FMT(of ? of->name : bytes_str("everyone")));
    if (of) {
        found = access_closure(a, of->id, l->a, &count);
    } else {
        count = a ? a->roles_count : 0;
        found = arena_array(l->a, const struct access_role *, count);
        for (uint32_t i = 0; i < count; i++)
            found[i] = &a->roles[i];
    }
    if (count)
        qsort(found, count, sizeof *found, by_name);
    for (uint32_t i = 0; i < count; i++)
        add_grants(l, found[i], resource);
    return OK;
}

err_t plan_access_list(const struct ast_statement *s, const struct schema *schema,
                       const struct requester *who, struct arena *a, struct describe_result *out,
                       struct fail *fail)
{
    struct list l = {.s = s, .schema = schema, .who = who, .a = a, .out = out, .fail = fail};
    *out = (struct describe_result){0};
    if (s->kind == AST_LIST_SUPERUSERS)
        return list_superusers(&l);
    if (s->kind == AST_LIST_ACCESS_KEYS)
        return list_keys(&l);
    return s->kind == AST_LIST_PERMISSIONS ? list_permissions(&l) : list_roles(&l);
}
