/* The tables of system_auth, made of the roles that the metadata log has. Hashes of passwords are
 * shown to nobody: HASHED PASSWORD takes them over from another cluster's file, not from here. */
#include "server/views/vtables_make.h"

#include "cql/access/access.h"

/* As a set's serialised value; null if it is empty. */
static struct bytes set_of(struct arena *a, const struct bytes *items, uint32_t count)
{
    struct buf b = buf_in(a);
    buf_be32(&b, count);
    for (uint32_t i = 0; i < count; i++)
        value_put(&b, items[i]);
    return count ? buf_bytes(&b) : BYTES_NULL;
}

static int by_text(const void *a, const void *b)
{
    const struct bytes *x = a, *y = b;
    int order = memcmp(x->p, y->p, x->n < y->n ? x->n : y->n);
    return order ? order : (x->n > y->n) - (x->n < y->n);
}

static void put_role(struct maker *mk, const struct table *t, const struct access *all,
                     const struct access_role *role)
{
    struct made_row r = row_new(t, &mk->arena);
    struct bytes *names = arena_array(r.a, struct bytes, role->member_of_count);
    for (uint32_t i = 0; i < role->member_of_count; i++)
        names[i] = access_role(all, role->member_of[i])->name;
    if (role->member_of_count)
        qsort(names, role->member_of_count, sizeof *names, by_text);
    set(&r, "role", role->name);
    set(&r, "can_login", value_of_bool(r.a, role->login));
    set(&r, "is_superuser", value_of_bool(r.a, role->superuser));
    set(&r, "member_of", set_of(r.a, names, role->member_of_count));
    vtables_put_row(mk, t, r.values);
}

static void put_members(struct maker *mk, const struct table *t, const struct access *all,
                        const struct access_role *member)
{
    for (uint32_t i = 0; i < member->member_of_count; i++) {
        struct made_row r = row_new(t, &mk->arena);
        set(&r, "role", access_role(all, member->member_of[i])->name);
        set(&r, "member", member->name);
        vtables_put_row(mk, t, r.values);
    }
}

static void put_permissions(struct maker *mk, const struct table *t, const struct access_role *role)
{
    for (uint32_t i = 0; i < role->grants_count; i++) {
        struct made_row r = row_new(t, &mk->arena);
        struct bytes names[PERMISSION_COUNT];
        uint32_t count = 0;
        for (int p = 0; p < PERMISSION_COUNT; p++)
            if (role->grants[i].permissions & 1u << p)
                names[count++] = bytes_str(permission_name((enum permission)p));
        qsort(names, count, sizeof *names, by_text);
        set(&r, "role", role->name);
        set(&r, "resource", role->grants[i].resource);
        set(&r, "permissions", set_of(r.a, names, count)); /* an index lacks the column */
        vtables_put_row(mk, t, r.values);
    }
}

static void put_datacenters(struct maker *mk, const struct table *t, const struct access_role *role)
{
    struct made_row r = row_new(t, &mk->arena);
    if (role->datacenters_count == 0)
        return;
    set(&r, "role", role->name);
    set(&r, "dcs", set_of(r.a, role->datacenters, role->datacenters_count));
    vtables_put_row(mk, t, r.values);
}

/* As in Cassandra, a role without a restriction has an empty set. */
static void put_cidr_permissions(struct maker *mk, const struct table *t,
                                 const struct access_role *role)
{
    struct made_row r = row_new(t, &mk->arena);
    struct bytes groups = set_of(r.a, role->cidr_groups, role->cidr_groups_count);
    set(&r, "role", role->name);
    set(&r, "cidr_groups", bytes_is_null(groups) ? value_of_i32(r.a, 0) : groups);
    vtables_put_row(mk, t, r.values);
}

static void put_cidr_group(struct maker *mk, const struct table *t, const struct cidr_group *g)
{
    struct made_row r = row_new(t, &mk->arena);
    struct bytes *tuples = arena_array(r.a, struct bytes, g->cidrs_count);
    for (uint32_t i = 0; i < g->cidrs_count; i++) {
        struct buf tuple = buf_in(r.a);
        value_put(&tuple, bytes_of(g->cidrs[i].ip, g->cidrs[i].ip_bytes));
        value_put(&tuple, value_of_i16(r.a, g->cidrs[i].prefix_bits));
        tuples[i] = buf_bytes(&tuple);
    }
    set(&r, "cidr_group", g->name);
    set(&r, "cidrs", set_of(r.a, tuples, g->cidrs_count));
    vtables_put_row(mk, t, r.values);
}

void vtables_make_access(struct maker *mk, const struct table *t, const struct access *all)
{
    for (uint32_t i = 0; all && i < all->roles_count; i++) {
        const struct access_role *role = &all->roles[i];
        if (bytes_equal_str(t->name, "roles"))
            put_role(mk, t, all, role);
        else if (bytes_equal_str(t->name, "role_members"))
            put_members(mk, t, all, role);
        else if (bytes_equal_str(t->name, "role_permissions") ||
                 bytes_equal_str(t->name, "resource_role_permissons_index"))
            put_permissions(mk, t, role);
        else if (bytes_equal_str(t->name, "network_permissions"))
            put_datacenters(mk, t, role);
        else if (bytes_equal_str(t->name, "cidr_permissions"))
            put_cidr_permissions(mk, t, role);
    }
    if (all && bytes_equal_str(t->name, "cidr_groups"))
        for (uint32_t i = 0; i < all->cidr_groups_count; i++)
            put_cidr_group(mk, t, &all->cidr_groups[i]);
}
